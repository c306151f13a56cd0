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

function TestLongRun.test_polls_of_a_lossy_log_do_not_grow_with_the_run()
  local run = trial.run { script = root .. "tests/campaigns/broken/kafka_not_the_last.lua", status = 1,
    options = "-w kafka --node-count 1 --concurrency 4 --rate 200 --time-limit 30 --max-writes-per-key 4" }
  suite.assert_words(run.text, "unseen message")
  local assigned, all, most = {}, 0, 0
  for _, event in ipairs(run:lines("history.jsonl", '"assign"')) do
    if not event.final then
      most = math.max(most, #event.value)
      for _, key in ipairs(event.value) do
        all, assigned[key] = all + (assigned[key] and 0 or 1), true
      end
    end
  end
  lu.assertTrue(all > 500 and most < all / 3, ("%d of %d keys at once"):format(most, all))
end

-- A service whose first request runs `turn`.
local function with_turn(setup, turn, status)
  return trial.run { options = "-w echo --node-count 1 --time-limit 2 --log-stderr", status = status, source = ([[
    local vortex, done = require "vortex", false
    %s
    vortex.on("echo", function(msg)
      if not done then
        done = true
        print "the turn begins"
        %s
        print "the turn ends"
      end
      return { echo = msg.body.echo }
    end)
  ]]):format(setup, turn) }
end

function TestLongRun.test_a_run_with_a_long_turn_is_made_once()
  local run = with_turn("", "for i = 1, 1000000 do local _ = tostring(i / 7) end")
  for _, text in ipairs { run.stderr_text, run:log "n0" } do
    lu.assertEquals(select(2, text:gsub("the turn begins", "")), 1, text)
    lu.assertEquals(select(2, text:gsub("the turn ends", "")), 1, text)
  end
end

function TestLongRun.test_a_long_turn_counts_the_instructions_of_older_coroutines()
  local run = with_turn([[
    local parts = {}
    for i = 1, 30 do
      parts[i] = coroutine.wrap(function() local x = 1 for k = 1, 1000000 do x = (x * 31 + k) % 1000003 end end)
    end
  ]], "for _, part in ipairs(parts) do part() end", 1)
  suite.assert_words(run.text, "100,000,000 instructions")
end

function TestLongRun.test_a_node_among_500_seldom_collects()
  local p = trial.command { "test", "--seed", "1", "-w", "echo", "--node-count", "500", "--concurrency", "1", "--rate", "200",
    "--time-limit", "5", "--log-stderr", scratch.script [[
      local vortex, requests, collections = require "vortex", 0, 0
      local counter = {}
      function counter.__gc()
        collections = collections + 1
        setmetatable({}, counter)
      end
      setmetatable({}, counter)
      vortex.on("echo", function(msg)
        requests = requests + 1
        if requests == 800 then print("collections: " .. collections) end
        return { echo = msg.body.echo }
      end)
    ]] }
  lu.assertEquals(p.exit_code, 0, p.text)
  local collections = tonumber(p.stderr_text:match "collections: (%d+)")
  lu.assertTrue(collections >= 1 and collections <= 12, tostring(collections))
end
