#!/usr/bin/env vortex-lua
-- The next version of lin_kv.lua: every key has a revision, which counts its changes. The old state has none, so `migrate` makes the new
-- state of it. Test the change, then give it to a running cluster (docs/upgrades.md):
--
--   vortex-lua test -w lin-kv --node-count 3 --seeds 100 --upgrade examples/lin_kv.lua examples/upgrade/lin_kv_revisions.lua
--   vortex-lua cluster script 127.0.0.1:8000 examples/upgrade/lin_kv_revisions.lua
local vortex = require "vortex"

local function find(state, key)
  return state.entries[key] or vortex.error("key-does-not-exist")
end

local apply = {}

function apply.write(state, op)
  local entry = state.entries[op.key] or { revision = 0 }
  entry.revision, entry.value = entry.revision + 1, op.value
  state.entries[op.key] = entry
end

function apply.cas(state, op)
  if find(state, op.key).value ~= op.from then
    vortex.error("precondition-failed")
  end
  apply.write(state, { key = op.key, value = op.to })
end

local raft = vortex.raft {
  init = function()
    return { format = "revisions", entries = {} }
  end,

  migrate = function(old)
    if old.format == "revisions" then -- migrate runs at every change to a script that has it
      return old
    end
    local entries = {}
    for key, value in pairs(old) do -- order-free: each key by itself
      entries[key] = { value = value, revision = 1 }
    end
    return { format = "revisions", entries = entries }
  end,

  apply = function(state, op)
    return apply[op.type](state, op)
  end,
}

vortex.on({ "write", "cas" }, function(msg)
  return raft:propose(msg.body)
end)

vortex.on("read", function(msg)
  return raft:read(function(state)
    return { value = find(state, msg.body.key).value }
  end)
end)

vortex.on("revision", function(msg)
  return raft:read(function(state)
    return { revision = find(state, msg.body.key).revision }
  end)
end)
