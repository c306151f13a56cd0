--- The examples inside the simulator and as processes on virtual time. Each of the two worlds tests the other.
local lu = require "luaunit"
local uv = require "luv"

local maelstrom = require "support.maelstrom"
local suite = require "support.suite"
local trial = require "support.trial"

local EXAMPLES = maelstrom.root .. "/examples/"

local TestExamples = suite.case "TestExamples"

function TestExamples.setUp()
  lu.skipIf(uv.os_uname().machine ~= "x86_64" or os.getenv "VORTEX_E2E_SANITIZED", "needs x86-64, and a node without sanitizers")
end

local function messages_per_operation(name, options)
  return tonumber(trial.run({ script = EXAMPLES .. name, options = options }).text:match "([%d.]+) per operation")
end

for name in uv.fs_scandir_next, uv.fs_scandir(EXAMPLES) do
  if name:find "%.lua$" then
    TestExamples["test_" .. name:sub(1, -5)] = function()
      -- At a low rate, the number of batches depends on the random phase of a timer.
      local options = "--time-limit 10 --rate " .. (name == "broadcast_frugal.lua" and 100 or 20)
      local inside = messages_per_operation(name, options)
      lu.assertAlmostEquals(messages_per_operation(name, options .. " --process"), inside, inside * 0.05)
    end
  end
end

function TestExamples.test_options_of_the_node_make_processes()
  local p = trial.command { "test", "-w", "echo", "--bin", maelstrom.binary, "--", "--check=echo", EXAMPLES .. "echo.lua" }
  suite.assert_words(p.text, "processes on virtual time", "\nVALID")
end

function TestExamples.test_a_raft_log_outlasts_kills()
  local options = "--process --nemesis kill:all --nemesis-interval 4 --time-limit 40 --rate 10"
  trial.run { script = EXAMPLES .. "txn_list_append.lua", options = options }
end
