--- Long runs: reads are stored packed and come back as they were, and a limit that is reached is no verdict on the service.
local lu = require "luaunit"

local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

local root = debug.getinfo(1, "S").source:match "^@(.*)tests/e2e/"

-- Runs `code` as the checker of a workload.
local function checking(code, status)
  local workload = scratch.script("return { generator = function() return function() end end, check = function()\n" .. code .. " end }")
  return trial.run { script = root .. "examples/echo.lua", options = "--time-limit 1 -w " .. workload, status = status }
end

local TestLongRun = suite.case "TestLongRun"

function TestLongRun.test_packing_loses_nothing()
  checking [[
    local core, packed = require "vortex.core", require "vortex.lab.packed_reads"
    local function same(how, f, value, packs)
      local event = { f = f, value = value }
      packed[how](event)
      assert((rawget(event, "value") == nil) == packs and core.encode(event.value) == core.encode(value), core.encode(value))
    end
    math.randomseed(1)
    for _ = 1, 300 do
      local list, messages, n = {}, {}, 0
      for i = 1, math.random(33, 200) do
        n = ({ n + 1, n + 1, n + 1, n, n - 1, n + 64, math.maxinteger, math.mininteger, math.random(0) })[math.random(9)]
        list[i], messages[i] = n, { i, n }
      end
      same("set", "read", list, true)
      same("log", "poll", { { "poll", { ["1"] = messages, ["2"] = core.array {}, ["30"] = { { 5, 6 } } } } }, true)
      same("log", "poll", { { "poll", { ["01"] = messages } } }, false)
      local at, other = math.random(#list), ({ 1.0, "1", false, core.null, {} })[math.random(5)]
      list[at], messages[at][2] = other, other
      same("set", "read", list, false)
      same("log", "poll", { { "poll", { ["1"] = messages } } }, false)
    end
    return true
  ]]
end

-- The library's workload, with a checker that also reports the memory in use.
local MEASURING = [[
local workload = {}
for name, value in pairs(require("vortex.workload").find "%s") do workload[name] = value end -- order-free
local check = workload.check
workload.operations, workload.topology = nil
function workload.check(history, test)
  collectgarbage()
  local bytes, result = collectgarbage "count" * 1024, check(history, test)
  result.summary = { { "per event", tostring(math.floor(bytes / #history)) } }
  return result
end
return workload
]]

function TestLongRun.test_memory_per_event_is_small()
  for workload, script in pairs { broadcast = "broadcast", ["g-set"] = "g_set", kafka = "kafka_single" } do -- order-free
    local p = trial.command { "test", "--seed", "1", "--node-count", "1", "--concurrency", "20", "--rate", "500", "--time-limit", "4",
      "-w", scratch.script(MEASURING:format(workload)), root .. "examples/" .. script .. ".lua" }
    lu.assertEquals(p.exit_code, 0, p.text)
    lu.assertTrue(tonumber(p.text:match "per event +(%d+)") < 700, p.text)
  end
end

function TestLongRun.test_a_full_workload_is_unknown()
  suite.assert_words(checking("return #('x'):rep(1 << 30) > 0", 2).text, "UNKNOWN: the workload reached its limit of 1024 MiB of memory")
end
