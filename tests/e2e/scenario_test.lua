--- Scenarios that people have edited: what cannot happen is refused with its place.
local lu = require "luaunit"

local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

local SLOW_ECHO = [[
local vortex = require "vortex"
vortex.on("echo", function(msg) vortex.sleep(0.1) return { echo = msg.body.echo } end)
]]

local GOOD = '{"at_ms": 10, "client": 0, "f": "echo", "value": "a"}'

local function scenario(operations, workload, faults)
  local text = '{"scenario": 1, "run": {"workload": "%s", "nodes": 1, "clients": 2, "time_limit_ms": 50},'
  return (text .. '\r\n"operations": [%s], "faults": [%s]}'):format(workload or "echo", operations, faults or "")
end

local function replay(text, status, words)
  local p = trial.command { "test", "--replay", scratch.script(text), scratch.script(SLOW_ECHO) }
  local output = p.text .. p.stderr_text
  lu.assertEquals(p.exit_code, status, output)
  suite.assert_words(output, words)
  suite.assert_no_words(output, "traceback")
end

local TestScenario = suite.case "TestScenario"

function TestScenario.test_times_behind_the_end()
  replay(scenario(GOOD .. "," .. GOOD:gsub("10", "50")), 3, "operations[1].at_ms: 50 is too late: run.time_limit_ms is 50")
  replay(scenario((GOOD:gsub('at_ms": 10', 'after_healing_ms": 20000'))), 3, "operations[0].after_healing_ms: 20000 is too late")
  local kill = '{"fault": "kill", "target": "one", "nodes": ["n1"], "begin_ms": 60}'
  replay(scenario(GOOD, "echo", kill), 3, "faults[0].begin_ms: 60 is too late")
end

function TestScenario.test_an_operation_that_waits_beyond_the_end()
  replay(scenario(GOOD .. "," .. GOOD), 0, "warning: operations[1] of the scenario never began")
end

function TestScenario.test_misspelt_members()
  for _, case in ipairs {
    { "value", "vaule", ".vaule: an operation has no such member; did you mean value?" },
    { "client", "clint", '.clint: "client" expected' },
    { "at_ms", "at", '.at: either "at_ms"' },
    { "echo", "ecko", '.f: echo has no operation "ecko"; did you mean echo?' },
    { ', "value": "a"', "", ".value: echo needs one" },
  } do
    replay(scenario((GOOD:gsub(case[1], case[2]))), 3, "operations[0]" .. case[3])
  end
end

function TestScenario.test_values_of_the_wrong_shape()
  for workload, f in pairs { ["lin-kv"] = "cas", kafka = "send", ["txn-list-append"] = "txn", ["g-counter"] = "add" } do -- order-free
    for _, value in ipairs { "true", '"a"', "[1]" } do
      replay(scenario(GOOD:gsub("echo", f):gsub('"a"', value), workload), 3, "operations[0].value: ")
    end
  end
end

function TestScenario.test_encodings()
  replay("\xEF\xBB\xBF" .. scenario(GOOD), 0, "VALID")
  replay("\xFF\xFE" .. scenario(GOOD):gsub(".", "%0\0"), 0, "VALID")
  replay("\xFE\xFF" .. scenario(GOOD):gsub(".", "\0%0"), 0, "VALID")
end
