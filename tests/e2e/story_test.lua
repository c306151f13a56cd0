--- What a story and --node tell beside the operations: errors in replies, stale answers of services, and logs.
local lu = require "luaunit"

local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

local SERVICE = [[
local vortex = require "vortex"
local kv = vortex.kv "seq-kv"
local steps = {
  write = function() for i = 1, 40 do kv:write("x", i) end end,
  read = function() kv:read "x" end,
  miss = function() kv:try_read "y" vortex.try_rpc("n2", { type = "book" }) end,
  log = function() print "so far" for i = 1, 20 do vortex.log.error("seat %d is gone", i) end end,
}
vortex.on("book", function() vortex.error("abort", "sold out") end)
vortex.on("echo", function(msg) steps[msg.body.echo]() return { echo = msg.body.echo } end)
]]

-- Lets n1 do the first step and n2 the second.
local function replay(steps, ...)
  local operations = {}
  for i, step in ipairs(steps) do
    operations[i] = ('{"at_ms": %d, "client": %d, "f": "echo", "value": "%s"}'):format(i * 100, i - 1, step)
  end
  local scenario = '{"scenario": 1, "run": {"workload": "echo", "nodes": 3, "time_limit_ms": 500}, "operations": [%s], "messages": []}'
  local args = { "test", "--replay", scratch.script(scenario:format(table.concat(operations, ","))), ... }
  args[#args + 1] = scratch.script(SERVICE)
  return trial.command(args)
end

local TestStory = suite.case "TestStory"

function TestStory.test_errors_have_their_names()
  suite.assert_words(replay({ "miss" }).text, "seq-kv → n1: error key-does-not-exist\n", "n2 → n1: error abort: sold out\n")
end

function TestStory.test_a_stale_read()
  suite.assert_words(replay({ "write", "read" }).text, 'seq-kv answers the read of n2 from an old state: "x" was ', ", and is 40\n")
  suite.assert_no_words(replay({ "write", "miss" }).text, "old state")
end

function TestStory.test_logs_and_their_repetitions()
  local text = replay({ "log", "log" }).text
  suite.assert_words(text, "n1 logs: so far\n", "n1 logs: seat 1 is gone (40 times)\n", "n2 logs: so far\n")
  suite.assert_no_words(text, "seat 2", "starts again")
end

function TestStory.test_several_nodes_and_services()
  local view = replay({ "write", "read" }, "--node", "n2,seq-kv").stderr_text
  suite.assert_words(view, "seq-kv  <- n1     write", "n2      -> seq-kv read", "seq-kv  -- answers the read", "n2      <- seq-kv read_ok")
  suite.assert_no_words(view, "n1      ->")
  suite.assert_words(replay({ "miss" }, "--node", "all").stderr_text, "n3      ** start", "n1      -> n2     book", "n2      <- n1 ")
end

function TestStory.test_names_that_do_not_exist()
  for list, name in pairs { ["n1,seq"] = "seq", ["n1:rat"] = "n1:rat", [","] = "without a name" } do -- order-free
    local p = replay({ "miss" }, "--node", list)
    lu.assertEquals(p.exit_code, 3)
    suite.assert_words(p.text .. p.stderr_text, "there is no node " .. name .. "; ")
  end
end
