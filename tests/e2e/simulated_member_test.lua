--- A simulated node has the troubles of a real one: a clock of its own, a pipe that fills, snapshots, a log that is gone.
local lu = require "luaunit"

local suite = require "support.suite"
local trial = require "support.trial"

local TestMember = suite.case "TestMember"

-- The mistake of a lease with a deadline in the message: right only if both nodes read the same clock.
function TestMember.test_a_time_of_another_node_means_nothing()
  local run = trial.run {
    source = [[
      local vortex = require "vortex"
      vortex.on("lease", function() return { deadline = vortex.now() + 1 } end)
      vortex.on("echo", function(msg)
        local left = vortex.rpc("n0", { type = "lease" }).deadline - vortex.now()
        print(left > 0 and left <= 1 and "plausible" or "absurd")
        return { echo = msg.body.echo }
      end)
    ]],
    options = "-w echo --node-count 2 --time-limit 2 --rate 20",
  }
  for id, words in pairs { n0 = { "plausible", "absurd" }, n1 = { "absurd", "plausible" } } do -- order-free
    lu.assertStrContains(run:log(id), words[1])
    lu.assertNotStrContains(run:log(id), words[2])
  end
end

-- Gossip fills the pipe of a paused node at once. A reply to a request behind it would mute the node.
function TestMember.test_a_full_pipe_does_not_mute_a_paused_node()
  local run = trial.run {
    source = [[
      local vortex = require "vortex"
      vortex.on("gossip", function() end)
      vortex.on("echo", function(msg)
        vortex.send(msg.dest == "n0" and "n1" or "n0", { type = "gossip", text = ("x"):rep(70000) })
        return { echo = msg.body.echo }
      end)
    ]],
    options = "-w echo --node-count 2 --time-limit 100 --rate 1 --nemesis pause:one --nemesis-interval 15",
    status = 1, -- echo allows no timeouts
  }
  lu.assertEquals(run:lines("messages.jsonl", '"refused"'), {})
  lu.assertTrue(#run:lines("messages.jsonl", "vortex.probe") > 0)
  lu.assertStrContains(run:log "n0" .. run:log "n1", "the client may have given up")
end

local COUNTER = [[
  local vortex = require "vortex"
  local raft = vortex.raft { init = function() return { n = 0 } end, apply = function(state) state.n = state.n + 1 end }
  vortex.on("generate", function()
    raft:try_propose(("x"):rep(1000))
    return { id = vortex.unique_id() }
  end)
]]

-- Runs seeds, all of which must be valid, until a node logs the text.
local function find_in_seeds(options, text)
  for seed = 1, 60 do
    local run = trial.run { source = COUNTER, options = ("--seed %d %s"):format(seed, options) }
    if (run:log "n0" .. run:log "n1" .. run:log "n2"):find(text, 1, true) then
      return
    end
  end
  lu.fail("no seed logs: " .. text)
end

function TestMember.test_short_runs_send_snapshots()
  local options = "-w unique-ids --node-count 3 --time-limit 10 --rate 20 --nemesis kill:one --nemesis-interval 3"
  find_in_seeds(options, "installed a snapshot")
end

function TestMember.test_a_missing_log_is_noticed()
  local options = "-w unique-ids --node-count 3 --time-limit 30 --rate 2 --nemesis disk:one --nemesis-interval 1"
  find_in_seeds(options, "the Raft log is missing")
end
