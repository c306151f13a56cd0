-- Logs in the linearizable store. A send that takes too long is refused with error 11, "temporarily unavailable", which says
-- for certain that nothing was sent; but the store has it in the end.
--
--   vortex-lua test -w kafka --node-count 1 --concurrency 2n --rate 20 --latency 100 --latency-dist exponential \
--     --seeds 5 tests/campaigns/broken/kafka_refused.lua
-- convicted of: aborted read: message
local vortex = require "vortex"

local TIMEOUT = 0.3 -- seconds

local store = vortex.kv "lin-kv"
local logs = {}

vortex.on("send", function(msg)
  local log = logs[msg.body.key] or {}
  logs[msg.body.key] = log
  log[#log + 1] = msg.body.msg
  local offset = #log - 1
  if not store:try_write(("%s at %d"):format(msg.body.key, offset), msg.body.msg, { timeout = TIMEOUT }) then
    vortex.error("temporarily-unavailable", "the store takes too long")
  end
  return { offset = offset }
end)

vortex.on("poll", function(msg)
  local msgs = vortex.object {}
  for key, from in pairs(msg.body.offsets) do -- order-free
    msgs[key] = vortex.array {}
    for offset = from, #(logs[key] or {}) - 1 do
      table.insert(msgs[key], { offset, logs[key][offset + 1] })
    end
  end
  return { msgs = msgs }
end)

-- Who assigns a key begins at its first message: that is allowed.
vortex.on("commit_offsets", function()
  return {}
end)

vortex.on("list_committed_offsets", function()
  return { offsets = vortex.object {} }
end)
