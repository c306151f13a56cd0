-- A store for benchmarks. "fill" puts many values into its state at once; "write_many" goes through the log, entry by entry.
-- Arguments: how many bytes the log grows by between two snapshots; "map" for a vortex.map as the state.
local vortex = require "vortex"

local WRITERS = 1000
local PATIENCE = { timeout = 60 }

local raft = vortex.raft {
  snapshot_bytes = math.tointeger(arg[1]),
  init = arg[2] == "map" and vortex.map or nil,
  apply = function(store, op)
    if not op.count then
      store[op.key] = op.value
      return
    end
    for key = op.key, op.key + op.count - 1 do
      store[key] = ("%08d"):format(key):rep(op.bytes // 8)
    end
  end,
}

vortex.on({ "write", "fill" }, function(msg)
  return raft:propose(msg.body, PATIENCE)
end)

vortex.on("write_many", function(msg)
  local value = ("v"):rep(msg.body.bytes)
  local left, working = msg.body.count, WRITERS
  for _ = 1, WRITERS do
    vortex.spawn(function()
      while left > 0 do
        left = left - 1
        raft:propose({ key = left % 100000, value = value }, PATIENCE)
      end
      working = working - 1
      if working == 0 then
        msg:reply {}
      end
    end)
  end
  while working > 0 do
    vortex.sleep(0.1)
  end
end)

vortex.on("read", function(msg)
  return raft:read(function(store)
    return { value = store[msg.body.key] or vortex.error "key-does-not-exist" }
  end)
end)
