--- Workloads of users: those that docs/workloads.md shows, and the ways in which one is named.
local lu = require "luaunit"

local maelstrom = require "support.maelstrom"
local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

local TestWorkloads = suite.case "TestWorkloads"

local root = maelstrom.root

-- The files that the page shows: they begin with their name.
local function shown(name)
  local page = scratch.read(root .. "/docs/workloads.md")
  for block in page:gmatch "```lua\n(.-)```" do
    if block:match "^%-%- ([%w_]+%.lua)" == name then
      return scratch.file(name, block)
    end
  end
  error("docs/workloads.md shows no " .. name)
end

local function run(workload, script, options, status)
  return trial.run { script = script, options = ("-w %s %s"):format(workload, options or ""), status = status or 0 }
end

function TestWorkloads.test_the_first_one_of_the_page()
  local forward = shown "forward.lua"
  lu.assertEquals(run(forward, root .. "/examples/g_counter.lua", "--time-limit 10").verdict, "VALID")
  local options = "--seeds 3-3 --nemesis partition,kill"
  local t = run(forward, root .. "/tests/campaigns/broken/g_counter_lost_update.lua", options, 1)
  suite.assert_words(t.text, "INVALID: process 29 saw 114, and then 113")
end

local BOX = [[
local vortex = require "vortex"
local box
vortex.on("put", function(msg)
  if box then vortex.error "precondition-failed" end
  box = msg.body.value
  return {}
end)
vortex.on("take", function()
  local value = box or vortex.error "key-does-not-exist"
  %s
  return { value = value }
end)
]]

function TestWorkloads.test_the_model_of_the_page()
  local box = shown "box.lua"
  local options = "--node-count 1 --concurrency 3 --rate 50 --time-limit 10"
  lu.assertEquals(run(box, scratch.script(BOX:format "box = nil"), options).verdict, "VALID")
  local t = run(box, scratch.script(BOX:format "vortex.sleep(0.01) box = nil"), options, 1)
  suite.assert_words(t.text, "not linearizable: no order has a place for the take by process")

  local status, text = trial.check(box, t:path "history.jsonl")
  lu.assertEquals(status, 1, text)
  suite.assert_words(text, "invalid: not linearizable: no order has a place for the take by process")
end

function TestWorkloads.test_a_header_names_a_file()
  local folder = scratch.folder()
  scratch.file("named.lua", 'print "loaded" return { generator = function() return function() return { f = "go" } end end, '
    .. 'check = function(history) return #history < 4, "more than three" end }')
  local service = '-- vortex-lua test -w ./named.lua --node-count 1 service.lua\nrequire("vortex").on("go", function() return {} end)'
  local script = scratch.file("service.lua", service)
  local function command(cwd, path)
    local p = trial.command({ "test", "--seed", "1", "--time-limit", "20", path }, { cwd = cwd })
    lu.assertEquals(p.exit_code, 1, p.text .. p.stderr_text)
    suite.assert_words(p.text, "INVALID: more than three")
    suite.assert_words(p.stderr_text, "workload: loaded")
  end
  command("/", script)
  command(folder, "service.lua")
end

function TestWorkloads.test_what_is_no_workload_ends_a_campaign_at_once()
  local wrong = scratch.file("wrong.lua", "return { generator = 1 }")
  local p = trial.command { "test", "--seeds", "500", "-w", wrong, root .. "/examples/echo.lua" }
  lu.assertEquals(p.exit_code, 3)
  suite.assert_words(p.text, "BROKEN: ", "wrong.lua: generator: expected a function, got 1")
  lu.assertTrue(suite.count(p.text, "BROKEN: " .. wrong) < 20)
end

-- A long reason is read once.
function TestWorkloads.test_what_cannot_run_is_said_once()
  local p = trial.command { "test", "-w", "nothing", root .. "/examples/echo.lua" }
  lu.assertEquals(p.exit_code, 3)
  lu.assertEquals(suite.count(p.text, 'no workload "nothing"; there are broadcast, '), 1)
end

function TestWorkloads.test_one_that_runs_for_ever()
  local text = "return { generator = function() return function() while true do end end end, check = print }"
  local workload = scratch.file("endless.lua", text)
  local p = trial.command { "test", "--seed", "1", "-w", workload, root .. "/examples/echo.lua" }
  lu.assertEquals(p.exit_code, 3)
  suite.assert_words(p.text, "endless.lua:1: in upvalue 'generate'", "BROKEN: the workload ran more than 100,000,000 instructions")
end

-- From any folder.
function TestWorkloads.test_the_examples_are_found_by_their_headers()
  for _, name in ipairs { "bank", "queue" } do
    local t = trial.run { script = ("%s/examples/%s.lua"):format(root, name), options = "--time-limit 5 --rate 20", cwd = "/" }
    lu.assertStrContains(t.text, ("seed 1: %s/examples/workloads/%s.lua, 5 nodes"):format(root, name))
  end
end
