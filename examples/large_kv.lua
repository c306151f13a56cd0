#!/usr/bin/env vortex-lua
-- A linearizable store for millions of keys: lin_kv.lua with a vortex.map as its state. Each key has a record with a
-- version, and "scan" lists the keys in order, a page at a time.
--
--   vortex-lua test -w lin-kv --node-count 3 --nemesis kill,partition,disk --seeds 100 examples/large_kv.lua
local vortex = require "vortex"

local PAGE = 100 -- keys in a reply to "scan"

local function record_of(store, key)
  return store[key] or vortex.error("key-does-not-exist")
end

local raft = vortex.raft {
  init = vortex.map,

  apply = function(store, op)
    local value = op.value
    if op.type == "cas" then
      if record_of(store, op.key).value ~= op.from then
        vortex.error("precondition-failed")
      end
      value = op.to
    elseif not store[op.key] then
      store[op.key] = { version = 0 }
    end
    local record = store[op.key]
    record.value, record.version = value, record.version + 1
  end,
}

vortex.on({ "write", "cas" }, function(msg)
  return raft:propose(msg.body)
end)

vortex.on("read", function(msg)
  return raft:read(function(store)
    return { value = record_of(store, msg.body.key).value }
  end)
end)

-- { from =, to = }, both optional. If the reply has `next`, that is the `from` of the next page.
vortex.on("scan", function(msg)
  return raft:read(function(store)
    local records = vortex.array {}
    for key, record in store:range(msg.body.from, msg.body.to) do
      if #records == PAGE then
        return { records = records, next = key }
      end
      records[#records + 1] = { key = key, value = record.value, version = record.version }
    end
    return { records = records }
  end)
end)
