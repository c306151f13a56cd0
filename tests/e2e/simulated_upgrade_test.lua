--- `vortex-lua test --upgrade`: right changes stay valid, and planted mistakes are found. VORTEX_UPGRADE_SEEDS sets the length of the
--- campaigns, and has their summaries printed (scripts/campaign).
local lu = require "luaunit"

local maelstrom = require "support.maelstrom"
local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

local SEEDS = os.getenv "VORTEX_UPGRADE_SEEDS"
local SANITIZED = os.getenv "VORTEX_E2E_SANITIZED" -- how seldom something shows is the release build's business
local ALL_FAULTS = "kill,partition,partition-oneway,loss,duplicate,pause,slow,clock,disk"
local OLD = maelstrom.root .. "/examples/lin_kv.lua"
local NEW = maelstrom.root .. "/examples/upgrade/lin_kv_revisions.lua"

local TestUpgrade = suite.case "TestUpgrade"

local function test(status, old, new, ...)
  local args = { "test", "--upgrade", old, ... }
  args[#args + 1] = new
  local p = trial.command(args, { timeout_s = SEEDS and 3600 })
  lu.assertEquals(p.exit_code, status, p.text .. p.stderr_text)
  return p.text .. p.stderr_text
end

local function campaign(name, seeds, status, old, new, ...)
  lu.skipIf(SANITIZED and status ~= 0, "the verdict is the same in every build")
  local text = test(status, old, new, "--seeds", SEEDS or tostring(SANITIZED and 3 or seeds), ...)
  lu.assertNotStrContains(text, "the new script serves") -- it is named if no run has seen it
  if SEEDS then
    print(name .. ": " .. text:match "[%d,]+ seeds: [^\n]*")
  end
  return text
end

local function edited(path, pattern, replacement)
  local source, count = scratch.read(path):gsub(pattern, replacement)
  lu.assertEquals(count, 1, pattern)
  return scratch.script(source)
end

function TestUpgrade.test_the_example_is_valid()
  campaign("the example", 10, 0, OLD, NEW)
end

function TestUpgrade.test_a_new_field_without_a_default()
  local new = edited(NEW, "value = value, revision = 1", "value = value")
  suite.assert_words(campaign("a new field without a default", 4, 1, OLD, new), "nil value (field 'revision')")
end

function TestUpgrade.test_a_changed_result()
  local new = edited(NEW, 'vortex.error%("precondition%-failed"%)', "return")
  suite.assert_words(campaign("a changed result", 4, 1, OLD, new), "linearizable")
end

function TestUpgrade.test_a_removed_command()
  local new = edited(NEW, "function apply.cas.-\nend\n", "")
  suite.assert_words(campaign("a removed command", 4, 1, OLD, new), "error in apply: attempt to call a nil value")
end

function TestUpgrade.test_a_removed_handler()
  local new = edited(NEW, '{ "write", "cas" }', '"write"')
  suite.assert_words(campaign("a removed handler", 4, 1, OLD, new), "cas is not supported")
end

function TestUpgrade.test_many_changes_of_several_groups_under_all_faults()
  local restless = maelstrom.root .. "/tests/campaigns/upgrade/restless_kv.lua"
  local text = campaign("many changes", 16, 0, restless, restless, "-w", "lin-kv", "--node-count", "5", "--nemesis", ALL_FAULTS,
    "--nemesis-interval", "3") -- with long faults of all kinds, a run may have no successful read
  if not SANITIZED then
    lu.assertNotStrContains(text, "the fifth change")
    lu.assertNotStrContains(text, "a change was aborted")
  end
end

local CALM = { "--seed", "1", "--nemesis", "none", "--time-limit", "10", "--rate", "40", "--no-shrink" }

function TestUpgrade.test_without_faults_every_request_is_served()
  local text = test(0, maelstrom.root .. "/examples/kafka_raft.lua", maelstrom.root .. "/examples/kafka_raft.lua", "--log-net-send",
    table.unpack(CALM))
  suite.assert_words(text, "upgrade at", '"commit"')
  lu.assertNotStrContains(text, "the script is being changed")
end

function TestUpgrade.test_services_with_step_and_states_that_are_maps()
  local step = maelstrom.root .. "/examples/lin_kv_step.lua"
  for _, script in ipairs {
    step,
    edited(step, "raft = true",
      "raft = { snapshot = function(self) return self.store end, restore = function(self, s) self.store = s end }"),
    edited(OLD, "return {}", "return vortex.map()"),
    edited(OLD, "return {}", "return vortex.map() end, migrate = function(map) map.new = {} map.new.field = 1 return map"),
  } do
    suite.assert_words(test(0, script, script, "--log-stderr", table.unpack(CALM)), "(change 1)")
  end
end

function TestUpgrade.test_a_loop_of_the_old_script_ends()
  local old = scratch.script(scratch.read(OLD) .. [[
    local retired
    vortex.on_exit(function() retired = vortex.now() end)
    vortex.spawn(function()
      local _ <close> = setmetatable({}, { __close = function() print(("ended after %d s"):format((vortex.now() - retired) // 1)) end })
      while true do vortex.sleep(0.1) end
    end)]])
  suite.assert_words(test(0, old, NEW, "--log-stderr", table.unpack(CALM)), "ended after 10 s")
end

function TestUpgrade.test_a_failed_call_in_on_init_ends_the_node()
  local new = scratch.script(scratch.read(NEW) .. "vortex.on_init(function() vortex.kv('lin-kv'):read 'nothing' end)")
  suite.assert_words(test(1, OLD, new, "--log-stderr", table.unpack(CALM)), "on_init has failed: stopping")
end

function TestUpgrade.test_a_refusal_is_a_failure()
  suite.assert_words(test(1, OLD, edited(NEW, "local apply = {}", "error 'a typo'"), table.unpack(CALM)), "does not load", "a typo")
  local new = edited(NEW, "local entries = {}", "vortex.error('abort', 'no way')")
  suite.assert_words(test(1, OLD, new, table.unpack(CALM)), "the new script is refused: raft main", "no way")
end

function TestUpgrade.test_a_failure_is_made_small_and_replayed()
  local new = edited(NEW, "value = value, revision = 1", "value = value")
  local text = test(1, OLD, new, "--seed", "1", "--nemesis", "none", "--time-limit", "5", "--rate", "20", "--keep", scratch.folder())
  suite.assert_words(text, "upgrade all: the new script: begins")
  local scenario = text:match "%-%-replay (%S+)"
  test(1, OLD, new, "--replay", scenario)
  suite.assert_words(trial.command({ "test", "--replay", scenario, new }).stderr_text, "is a run with --upgrade OLD")
end

function TestUpgrade.test_wrong_command_lines()
  suite.assert_words(test(3, "/nowhere.lua", NEW), "--upgrade: /nowhere.lua: No such file")
  suite.assert_words(test(3, OLD, NEW, "--process"), "not for processes")
end
