--- What helps to find a mistake in a run: `--until`, `--node`, and what scripts tell the simulator of themselves (vortex.sim).
local lu = require "luaunit"

local process = require "support.process"
local maelstrom = require "support.maelstrom"
local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

-- ---- vortex.sim ----

local TestSim = suite.case "TestSim"

local ECHO = [[
local vortex = require "vortex"
local count = 0
vortex.on("echo", function(msg)
  count = count + 1
  %s
  return { echo = msg.body.echo }
end)
]]

local function run(code, options, status)
  return trial.run { source = ECHO:format(code), options = "-w echo --node-count 2 " .. (options or ""), status = status or 0 }
end

local function campaign(code, options, head)
  local source = (head or "") .. "\n" .. ECHO:format(code)
  local args = { "test", "-w", "echo", "--node-count", "2", "--jobs", "2" }
  for word in (options or "--seeds 4"):gmatch "%S+" do
    args[#args + 1] = word
  end
  args[#args + 1] = scratch.script(source)
  return trial.command(args)
end

function TestSim.test_always_ends_the_run()
  local t = run('vortex.sim.always(count < 5, "at most %d, not %d", 4, count)', nil, 1)
  suite.assert_words(t.text, "INVALID: n", " ms: what should always hold does not: at most 4, not 5\n")
  local event = t:lines "events.jsonl"
  event = event[#event]
  lu.assertEquals({ event.kind, event.what }, { "always", "at most 4, not 5" })
  lu.assertStrContains(t.text, ("INVALID: %s at"):format(event.who))
  lu.assertStrContains(t.text, ("\ntime         %.1f s virtual"):format(event.time / 1e9)) -- it ended there
  lu.assertNotStrContains(t.text, "echo was not") -- what was under way then is no mistake
  lu.assertNotStrContains(t.text, "error: no ")
end

function TestSim.test_always_that_holds_changes_nothing()
  lu.assertEquals(run('vortex.sim.always(count > 0, "x")').verdict, "VALID")
end

function TestSim.test_always_in_a_state_machine()
  local t = trial.run {
    source = [[
      local vortex = require "vortex"
      local raft = vortex.raft {
        init = function() return { n = 0 } end,
        apply = function(state)
          state.n = state.n + 1
          vortex.sim.always(state.n <= 3, "three at most")
          return { echo = "x" }
        end,
      }
      vortex.on("echo", function(msg) raft:propose {} return { echo = msg.body.echo } end)
    ]],
    options = "-w echo --node-count 3",
    status = 1,
  }
  suite.assert_words(t.text, "INVALID: n", "three at most")
end

function TestSim.test_a_campaign_names_what_it_never_saw()
  local code = [[
    vortex.sim.sometimes(count == 3, "a third echo")
    vortex.sim.sometimes(count < 0, "fewer than none")
    vortex.sim.reachable "the handler"
    if count < 0 then vortex.sim.reachable "nowhere" end
  ]]
  local head = 'require("vortex").sim.expect("the handler", "nowhere", "elsewhere")'
  local p = campaign(code, nil, head)
  local unseen = {}
  for name in p.text:gmatch "warning: never seen in any run: ([^\n]*)" do
    unseen[#unseen + 1] = name
  end
  lu.assertEquals(unseen, { "elsewhere", "fewer than none", "nowhere" })
  lu.assertEquals(p.exit_code, 0)
  lu.assertNotStrContains(campaign('vortex.sim.reachable "here"').text, "never seen")
end

-- Which of 40 places ask for trouble in a run, and how often they do of a hundred times.
local SITES = [[
local vortex = require "vortex"
local ask = {}
for i = 1, 40 do
  ask[i] = load(("\n"):rep(i) .. "return (require('vortex').sim.buggify(...))", "@site.lua")
end
vortex.on_init(function()
  local list = {}
  for i = 1, 40 do
    local n = 0
    for _ = 1, 100 do n = n + (ask[i](%s) and 1 or 0) end
    list[i] = n
  end
  print("sites " .. table.concat(list, " "))
end)
vortex.on("echo", function(msg) return { echo = msg.body.echo } end)
]]

local function sites(options, p)
  local t = trial.run { source = SITES:format(p or ""), options = "-w echo --node-count 1 --time-limit 2 " .. options }
  local enabled, total, text = 0, 0, t:log("n0"):match "sites ([%d ]+)"
  for n in text:gmatch "%d+" do
    enabled = enabled + (tonumber(n) > 0 and 1 or 0)
    total = total + tonumber(n)
  end
  return text, enabled, total / math.max(enabled, 1)
end

function TestSim.test_buggify_wants_a_probability()
  local t = trial.run { source = 'require("vortex").sim.buggify "slow"', options = "-w echo --node-count 1", status = 3 }
  suite.assert_words(t.text, ".lua:1: buggify: a probability from 0 to 1 expected, got a string")
end

function TestSim.test_buggify_is_a_function_of_the_seed_and_the_place()
  local one, enabled, often = sites "--seed 1"
  lu.assertEquals(sites "--seed 1", one)
  local other, more = sites "--seed 2"
  lu.assertNotEquals(one, other)
  lu.assertTrue(enabled + more > 8 and enabled + more < 36, enabled + more) -- of 80, a quarter
  lu.assertTrue(often > 18 and often < 32, often)
  local _, same, always = sites("--seed 1", "1")
  lu.assertEquals({ same, always }, { enabled, 100 })
end

function TestSim.test_a_tail_call_is_a_place_too()
  local t = trial.run {
    source = [[
      local vortex = require "vortex"
      vortex.on("echo", function(msg)
        vortex.spawn(function() return vortex.sim.buggify() end)
        return { echo = msg.body.echo }
      end)
    ]],
    options = "-w echo --node-count 1 --time-limit 5",
  }
  lu.assertNotStrContains(t:log "n0", "error")
end

function TestSim.test_outside_of_the_simulator_nothing_happens()
  local source = [[
    local vortex = require "vortex"
    vortex.sim.always(false, "x")
    vortex.sim.sometimes(false, "x")
    vortex.sim.reachable "x"
    vortex.sim.expect "x"
    local any = false
    for _ = 1, 1000 do any = any or vortex.sim.buggify(1) end
    print("trouble", any)
  ]]
  local p = process.run({ file = maelstrom.binary, args = { scratch.script(source) } }, "", 10)
  lu.assertEquals(p.exit_code, 0)
  suite.assert_words(p.stderr_text, "trouble", "false")
end

function TestSim.test_trouble_is_not_for_state_machines()
  local t = trial.run {
    source = [[
      local vortex = require "vortex"
      local raft = vortex.raft { apply = function() return { x = vortex.sim.buggify() } end }
      vortex.on("echo", function(msg) raft:propose {} return { echo = msg.body.echo } end)
    ]],
    options = "-w echo --node-count 1",
    status = false,
  }
  suite.assert_words(t:log "n0", "apply: ", "differs between replicas")
end

-- ---- --until ----

local TestUntil = suite.case "TestUntil"

local BROADCAST = maelstrom.root .. "/examples/broadcast.lua"
local OPTIONS = "-w broadcast --node-count 3 --rate 20 --time-limit 6 --nemesis partition --nemesis-interval 2"

function TestUntil.test_the_run_is_the_same_up_to_there()
  local whole = trial.run { script = BROADCAST, options = OPTIONS }
  local part = trial.run { script = BROADCAST, options = OPTIONS .. " --until 3.5", status = 2 }
  suite.assert_words(part.text, "UNKNOWN: stopped at 3,500.0 ms, as asked, before the final operations, by which broadcast is judged")
  lu.assertStrContains(part.text, "time         3.5 s virtual")
  local messages, all = part:lines "messages.jsonl", whole:lines "messages.jsonl"
  lu.assertTrue(#messages > 100 and #messages < #all)
  lu.assertEquals(messages[#messages], all[#messages])
  lu.assertTrue(all[#messages + 1].time > 3.5e9)
end

function TestUntil.test_a_run_that_ends_before_is_whole()
  lu.assertEquals(trial.run({ script = BROADCAST, options = OPTIONS .. " --until 60" }).verdict, "VALID")
end

function TestUntil.test_what_is_wrong_by_then_is_told()
  local script = maelstrom.root .. "/tests/campaigns/broken/lin_kv_cached_reads.lua"
  local whole = trial.run { script = script, options = "--seeds 28-28 --nemesis partition", status = 1 }
  local ended = whole.text:match "\n  %->%s+[%d,.]+%s+([%d,.]+)"
  local ms = tonumber((ended:gsub(",", "")))
  local function verdict_at(at)
    local options = ("--seeds 28-28 --nemesis partition --until %.4f"):format(at / 1000)
    return trial.run({ script = script, options = options, status = false }).verdict
  end
  lu.assertEquals(verdict_at(ms + 0.1), "INVALID")
  lu.assertEquals(verdict_at(ms - 0.1), "UNKNOWN")
end

-- ---- --node ----

local TestNode = suite.case "TestNode"

local LOGS = [[
local vortex = require "vortex"
vortex.on("echo", function(msg)
  vortex.log.warn("first\nsecond")
  if vortex.id == "n0" then vortex.send("n1", { type = "hint", of = { 1, 2 } }) end
  return { echo = msg.body.echo }
end)
vortex.on("hint", function() end)
]]

local function view(node, options)
  return trial.run {
    source = LOGS,
    options = ("-w echo --node-count 2 --time-limit 4 --node %s %s"):format(node, options or ""),
    status = false,
  }
end

local function patterns(text, list)
  local at = 1
  for _, pattern in ipairs(list) do
    local _, last = text:find(pattern, at)
    lu.assertNotNil(last, pattern .. " is not in\n" .. text)
    at = last
  end
end

function TestNode.test_one_nodes_view()
  local t = view "n0"
  patterns(t.stderr_text, {
    "^ +ms  n0\n",
    "\n +0%.000  %*%* start\n",
    "  <%- c%d +init #1 +node_id=\"n0\" node_ids=%[\"n0\",\"n1\"%]\n",
    "  <%- c1 +echo #1 +echo=\"Please echo %d+\"\n",
    "  %-%- warn: first\n +second\n",
    "  %-> n1 +hint +of=%[1,2%]\n",
    "  %-> c1 +echo_ok re #1 +echo=\"Please echo %d+\"\n",
  })
  lu.assertNotStrContains(t.stderr_text, "\27") -- no colours in a pipe
  lu.assertNotStrContains(t.stderr_text, "<- n1")
  patterns(view("n1").stderr_text, { "^ +ms  n1\n", "  <%- n0 +hint +of=%[1,2%]\n" })
end

function TestNode.test_it_does_not_change_the_run()
  lu.assertEquals(view("n0").trace, view("n1", "--log-stderr").trace)
end

function TestNode.test_what_does_not_get_there_and_faults()
  local t = view("n1", "--nemesis loss:all,kill:one --nemesis-interval 0.5 --rate 100")
  patterns(t.stderr_text, { "  %*%* loss all: n0 n1", "  %*%* ends: " })
  patterns(t.stderr_text, { "  x%- n0 +hint +lost: of=%[1,2%]\n" })
end

function TestNode.test_raft_is_shown_if_it_is_asked_for()
  local script = maelstrom.root .. "/examples/queue.lua"
  local function shown(node)
    return trial.run({ script = script, options = "--node-count 3 --until 2 --node " .. node, status = 2 }).stderr_text
  end
  lu.assertNotStrContains(shown "n0", " raft_")
  patterns(shown "n0:raft", { " raft_request_vote +group=\"main\" term=1" })
end

function TestNode.test_which_nodes_there_are()
  local t = view "n7"
  lu.assertEquals(t.status, 3)
  lu.assertStrContains(t.text, "--node: there is no node n7; there are n0 to n1 (or ")
  local alone = trial.command { "test", "--node", "n1", "--node-count", "1", "-w", "echo", BROADCAST }
  lu.assertStrContains(alone.text, "--node: there is no node n1; there is only n0 (or ")
  for _, wrong in ipairs { "seven", "n", "n1:", "n1:all" } do
    local p = trial.command { "test", "--node", wrong, BROADCAST }
    lu.assertEquals(p.exit_code, 3)
    suite.assert_words(p.text, "--node: there is no node " .. wrong .. ";", "NODE:raft")
  end
end

-- Two runs at a time would write into each other's lines.
function TestNode.test_a_campaign_has_no_view()
  for _, seeds in ipairs { "--seeds=4", "--budget=1s" } do
    local p = trial.command { "test", "--node", "n0", seeds, BROADCAST }
    lu.assertEquals(p.exit_code, 3)
    suite.assert_words(p.stderr_text, "--node shows one run, and this is a campaign")
  end
  lu.assertStrContains(view("n0", "--seeds 3-3").stderr_text, " ** start\n")
end
