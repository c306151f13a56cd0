--- Failing runs made small, and the scenarios that are left of them: what they hold, that they can be run again, also after changes to the
--- script, and what is refused.
local lu = require "luaunit"

local json = require "support.json"
local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

-- Answers reads from what it has heard of: writes reach the other nodes late, or never.
local COPIES = [[
local vortex = require "vortex"
local values = {}
vortex.on("copy", function(msg) values[msg.body.key] = msg.body.value end)
vortex.on("read", function(msg)
  local value = values[tostring(msg.body.key)]
  if value == nil then
    vortex.error("key-does-not-exist", "there is no such key")
  end
  return { value = value }
end)
vortex.on("write", function(msg)
  local key = tostring(msg.body.key)
  values[key] = msg.body.value
  vortex.broadcast { type = "copy", key = key, value = msg.body.value }
  return {}
end)
vortex.on("cas", function() vortex.error("precondition-failed", "never") end)
]]

local OPTIONS = { "-w", "lin-kv", "--node-count", "3", "--rate", "40", "--time-limit", "10", "--nemesis", "partition,loss",
  "--nemesis-interval", "2" }

local function shrink(script, options, seed, ...)
  local args = { "test", "--seed", tostring(seed or 1) }
  table.move(options, 1, #options, #args + 1, args)
  table.move({ ... }, 1, select("#", ...), #args + 1, args)
  args[#args + 1] = script
  local p = trial.command(args, { env = { TMPDIR = scratch.folder() }, timeout_s = 120 })
  lu.assertEquals({ p.exit_code, p.exit_signal }, { 1, 0 }, p.text .. p.stderr_text)
  p.left, p.all = p.text:match "\nMade smaller: ([%d,]+) of ([%d,]+) operations"
  p.file = p.text:match "%-%-replay (%S+) "
  p.reason = p.text:match "\nINVALID: ([^\n]*)"
  return p
end

local function read(path)
  local file <close> = assert(io.open(path, "r"))
  return file:read "a"
end

local function replay(file, script)
  return trial.command { "test", "--replay", file, script }
end

local TestShrink = suite.case "TestShrink"

function TestShrink.test_a_single_failing_run_is_made_small()
  local p = shrink(scratch.script(COPIES), OPTIONS)
  lu.assertTrue(tonumber((p.all:gsub(",", ""))) > 200, p.text)
  lu.assertTrue(tonumber(p.left) <= 5, p.text)
  suite.assert_words(p.text, "what happened, in ms since the load began:", "asks: write", "gets: ok")
  lu.assertStrContains(p.lines[#p.lines], " test --seed 1 -w lin-kv ")
  local scenario = json.decode(read(p.file))
  lu.assertEquals(scenario.kind, "nonlinearizable")
  lu.assertEquals(#scenario.operations, tonumber(p.left))
end

function TestShrink.test_the_same_seed_gives_the_same_scenario()
  local script = scratch.script(COPIES)
  local one, two = shrink(script, OPTIONS, 2, "--jobs", "1"), shrink(script, OPTIONS, 2, "--jobs", "3")
  lu.assertEquals(read(two.file), read(one.file))
end

-- What such a script says of itself comes with the result.
function TestShrink.test_a_script_that_speaks_to_the_simulator()
  local p = shrink(scratch.script [[
local vortex = require "vortex"
local served = 0
vortex.on("echo", function(msg)
  served = served + 1
  vortex.sim.reachable "a request"
  vortex.sim.always(served < 3, "at most two")
  return { echo = msg.body.echo }
end)
]], { "-w", "echo", "--node-count", "1", "--time-limit", "5" })
  lu.assertEquals(p.left, "3", p.text)
end

function TestShrink.test_not_if_it_is_not_wanted()
  local p = shrink(scratch.script(COPIES), OPTIONS, 1, "--no-shrink")
  lu.assertNil(p.left, p.text)
end

function TestShrink.test_a_kept_run_has_its_scenario_beside_it()
  local keep = scratch.folder() .. "/kept"
  local p = shrink(scratch.script(COPIES), OPTIONS, 1, "--keep", keep)
  lu.assertEquals(p.file, keep .. "/seed-1/scenario.json")
  lu.assertNotNil(json.decode(read(p.file)).operations)
end

function TestShrink.test_campaigns_do_it_on_demand()
  local script = scratch.script(COPIES)
  local args = { "test", "--seeds", "3", "-w", "lin-kv", "--node-count", "3", script }
  lu.assertNil(trial.command(args).text:find "Made smaller")
  table.insert(args, 2, "--shrink")
  local p = trial.command(args, { env = { TMPDIR = scratch.folder() }, timeout_s = 120 })
  lu.assertEquals(p.exit_code, 1)
  suite.assert_words(p.text, "the run to look at first", "Made smaller: ", "--replay ", "3 seeds: ")
end

-- ---- what is not the workload's own verdict ----

-- Each with the words that its verdict keeps, and how many operations may be left.
local FAILURES = {
  crash = {
    source = [[
local vortex = require "vortex"
local asked = 0
vortex.on("echo", function(msg)
  asked = asked + 1
  if asked == 3 then os.exit(1) end
  return { echo = msg.body.echo }
end)]],
    options = { "-w", "echo", "--node-count", "2", "--rate", "20", "--time-limit", "5" },
    words = " ended",
    most = 3,
  },
  availability = {
    source = [[
local vortex = require "vortex"
vortex.on("echo", function(msg)
  vortex.rpc(vortex.peers[1], { type = "ask" })
  return { echo = msg.body.echo }
end)
vortex.on("ask", function() return {} end)]],
    options = { "-w", "unique-ids", "--node-count", "2", "--rate", "20", "--time-limit", "10", "--availability", "total" },
    words = "availability: ",
    most = 1,
  },
  answer = {
    source = [[
local vortex = require "vortex"
local alone, count = false, 0
vortex.on("generate", function()
  count = count + 1
  if alone or count > 1 and not vortex.try_rpc(vortex.peers[1], { type = "ask" }) then
    alone = true
    vortex.error("temporarily-unavailable", "for ever")
  end
  return { id = vortex.unique_id() }
end)
vortex.on("ask", function() return {} end)]],
    options = { "-w", "unique-ids", "--node-count", "2", "--rate", "20", "--time-limit", "10", "--nemesis", "partition",
      "--nemesis-interval", "2" },
    words = "no useful answer after everything had healed",
    most = 3, -- one that succeeds, or that is what is wrong
  },
  raft = {
    source = [[
local vortex = require "vortex"
local served = 0
local raft = vortex.raft {
  init = function() return {} end,
  apply = function(state)
    state.count = (state.count or 0) + 1
    return { id = state.count * 1000 + served % 1000 }
  end,
}
vortex.on("generate", function()
  served = served + 1
  return raft:propose {}
end)]],
    options = { "-w", "unique-ids", "--node-count", "3", "--rate", "20", "--time-limit", "10" },
    words = "raft: ",
    most = 5,
  },
}

for name, failure in pairs(FAILURES) do -- order-free
  TestShrink["test_" .. name] = function()
    local script = scratch.script(failure.source)
    local p = shrink(script, failure.options)
    suite.assert_words(p.reason, failure.words)
    lu.assertNotNil(p.left, p.text)
    lu.assertTrue(tonumber(p.left) <= failure.most, p.text)
    local again = replay(p.file, script)
    lu.assertEquals(again.exit_code, 1, again.text)
    suite.assert_words(again.text:match "\nINVALID: ([^\n]*)", failure.words)
  end
end

-- ---- scenarios ----

local TestReplay = suite.case "TestScenarioReplay"

local function verdict(p)
  lu.assertEquals(p.exit_code, 1, p.text .. p.stderr_text)
  return p.text:match "\nINVALID: ([^\n]*)"
end

function TestReplay.test_it_fails_the_same_way_with_the_same_trace()
  local script = scratch.script(COPIES)
  for seed = 1, 3 do
    local p = shrink(script, OPTIONS, seed)
    local one, two = replay(p.file, script), replay(p.file, script)
    suite.assert_words(p.text, "Made smaller", verdict(one))
    lu.assertEquals(verdict(two), verdict(one))
    lu.assertNotNil(one.text:match "\ntrace +(%x+)")
    lu.assertEquals(two.text:match "\ntrace +(%x+)", one.text:match "\ntrace +(%x+)")
    lu.assertStrContains(one.lines[#one.lines], " test --replay " .. p.file)
  end
end

-- From there on, a seed would give other latencies.
function TestReplay.test_it_survives_messages_of_another_type()
  local chatty = COPIES:gsub("vortex%.broadcast", "vortex.broadcast { type = 'hint' }\n  %0")
    .. "vortex.on('hint', function() vortex.send(vortex.peers[1], { type = 'thanks' }) end)\nvortex.on('thanks', function() end)\n"
  for seed = 1, 5 do
    local p = shrink(scratch.script(COPIES), OPTIONS, seed)
    lu.assertEquals(verdict(replay(p.file, scratch.script(chatty))), verdict(replay(p.file, scratch.script(COPIES))))
  end
end

function TestReplay.test_a_scenario_can_be_made_smaller_itself()
  local script = scratch.script(COPIES)
  local p = shrink(script, OPTIONS)
  local useless = '%0    {"at_ms": 1, "client": 5, "f": "read", "value": [7, null]},\n'
  local padded = scratch.file("padded.json", (read(p.file):gsub('"operations": %[\n', useless, 1)))
  local again = trial.command({ "test", "--shrink", "--replay", padded, script }, { env = { TMPDIR = scratch.folder() } })
  suite.assert_words(again.text, ("Made smaller: %s of %d operations"):format(p.left, tonumber(p.left) + 1))
end

-- A seed would not survive these: the trace is another one, but what happens is the same.
local CHANGES = {
  "-- a remark\n",
  "vortex.log.info 'loaded'\n",
  "local unused = {} for i = 1, 100 do unused[i] = { i } end\n",
  "vortex.on('another', function() return {} end)\n",
  "vortex.on_exit(function() end)\n",
}

function TestReplay.test_it_survives_changes_of_the_script_that_do_not_matter()
  for seed = 1, 3 do
    local p = shrink(scratch.script(COPIES), OPTIONS, seed)
    local before = verdict(replay(p.file, scratch.script(COPIES)))
    for _, change in ipairs(CHANGES) do
      local changed = COPIES:gsub("\n", function() return "\n" .. change end, 1)
      lu.assertEquals(verdict(replay(p.file, scratch.script(changed))), before, change)
    end
  end
end

-- With one copy there is nothing that could be old.
local MENDED = COPIES:gsub("vortex.on%(\"read\", function%(msg%)", [[%0
  if vortex.id ~= "n0" then return vortex.rpc("n0", { type = "read", key = msg.body.key }) end]])
  :gsub("vortex.on%(\"write\", function%(msg%)", [[%0
  if vortex.id ~= "n0" then return vortex.rpc("n0", { type = "write", key = msg.body.key, value = msg.body.value }) end]])

function TestReplay.test_it_passes_when_the_mistake_is_mended()
  for seed = 1, 3 do
    local p = shrink(scratch.script(COPIES), OPTIONS, seed)
    local mended = replay(p.file, scratch.script(MENDED))
    lu.assertNotStrContains(mended.text, "not linearizable")
  end
end

local function assert_refused(args, ...)
  table.insert(args, 1, "test")
  local p = trial.command(args)
  lu.assertEquals({ p.exit_code, p.text }, { 3, "\n" }, p.stderr_text)
  suite.assert_words(p.stderr_text, ...)
end

function TestReplay.test_what_is_refused()
  local script = scratch.script(COPIES)
  local nothing = scratch.folder() .. "/nothing.json"
  assert_refused({ "--replay", nothing, script }, "--replay: " .. nothing .. ": No such file")
  local file = scratch.file("scenario.json", '{"scenario": 1,\n "run": }')
  assert_refused({ "--replay", file, script }, file .. ": line 2, column 9: ")
  file = scratch.file("scenario.json", '{"scenario": 1, "run": {}, "operations": [{"at_ms": 1, "client": 99, "f": "read"}]}')
  assert_refused({ "--replay", file, script }, file .. ": operations[0].client: an integer from 0 to 4 expected, not 99")
  for _, option in ipairs { "--seed=3", "--rate=5", "--nemesis=kill", "--node-count=3", "--seeds=4" } do
    assert_refused({ option, "--replay", file, script }, option .. " cannot be given with --replay")
  end
end
