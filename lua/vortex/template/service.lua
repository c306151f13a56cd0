#!/usr/bin/env vortex-lua
-- A counter, replicated by Raft. `vortex-lua test service.lua` takes the workload and the node count from this line:
--
--   vortex-lua test -w ./workload.lua --node-count 3 --nemesis kill,partition --seeds 20 service.lua
--
-- As a real server:
--
--   vortex-lua serve --id n1 --cluster n1=127.0.0.1:7001 --client 127.0.0.1:8001 --data data service.lua
--   vortex-lua call 127.0.0.1:8001 '{"type":"add","delta":2}'
local vortex = require "vortex"

local raft = vortex.raft {
  init = function()
    return { count = 0 }
  end,

  -- Every node applies the same commands in the same order. Only this function may change the state.
  apply = function(state, command)
    state.count = state.count + command.delta
    return { value = state.count }
  end,
}

-- The table that a handler returns is its reply.
vortex.on("add", function(msg)
  if math.type(msg.body.delta) ~= "integer" then
    vortex.error("malformed-request", "delta must be an integer")
  end
  return raft:propose { delta = msg.body.delta }
end)

vortex.on("read", function()
  return raft:read(function(state)
    return { value = state.count }
  end)
end)
