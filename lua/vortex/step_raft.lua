--- The Raft group of a service with a `step` function. `network.raft:request` proposes entries; `step` receives them as events of kind
--- "committed", on every node in the same order.
---
--- `step` handles such an event as a state machine, so functions whose results differ between replicas raise. Its replies and further
--- requests are sent after it has returned.
local core = require "vortex.core"
local raft = require "vortex.raft"

local M = {}

---@class vortex.Network.Raft
---@field group vortex.Raft the group itself
---@field private network vortex.Network
local Requests = {}
Requests.__index = Requests

--- Proposes an entry. Every node receives it as an event of kind "committed". If that fails, only this node receives an event of kind
--- "failed" with an error: 11 if the entry will never be committed, 0 if it still may be.
---@param entry any what JSON can say
function Requests:request(entry)
  self.network.later(entry, function(copy)
    core.spawn(function()
      local _, err = self.group:try_propose(copy)
      if err then
        self.network.deliver { kind = "failed", entry = copy, error = err }
      end
    end)
  end)
end

--- Whether this node considers itself the leader.
---@return boolean
function Requests:is_leader()
  return self.group:is_leader()
end

--- Id of the leader, as far as this node knows.
---@return string?
function Requests:leader()
  return self.group:leader()
end

-- Collects the effects of a state machine function; they happen after it has returned.
local function new_outbox()
  local outbox = { applying = false, waiting = {} }

  local function flush()
    local effects = outbox.waiting
    outbox.waiting = {}
    for _, effect in ipairs(effects) do
      local ok, err = xpcall(effect, debug.traceback)
      if not ok then
        core.log("error", "after a committed event: " .. tostring(err))
      end
    end
  end

  function outbox.later(value, fn)
    local text = core.encode(value) -- encoded at once, since the state may change before it is sent
    if not outbox.applying then
      fn(core.decode(text))
      return
    end
    if #outbox.waiting == 0 then
      core.defer(flush)
    end
    table.insert(outbox.waiting, function()
      fn(core.decode(text))
    end)
  end

  return outbox
end

local function no_snapshot()
  core.error("not-supported", "the service's `raft` has neither snapshot nor restore: the log is never shortened")
end

-- Without snapshot and restore, the next script's service gets all fields of this one's.
local function hand_over_fields(declared, self)
  declared.is_by_reference = true
  function declared.keep()
    return self
  end
  function declared.restore(kept)
    for key, value in pairs(kept) do -- order-free: a copy
      self[key] = value
    end
    return self
  end
end

--- Opens the Raft group of a service and sets `network.raft`.
---@param service vortex.Service
---@param network vortex.Network
---@param self any what `step` works on
function M.open(service, network, self)
  local options = {}
  for key, value in pairs(type(service.raft) == "table" and service.raft or {}) do -- order-free
    options[key] = value
  end
  local outbox = new_outbox()
  local ended = setmetatable({}, {
    __close = function()
      outbox.applying = false
    end,
  })

  function options.apply(_, entry, index)
    local guard <close> = ended -- luacheck: ignore guard
    outbox.applying = true
    service.step(self, { kind = "committed", entry = entry, index = index }, network)
  end

  local snapshot, restore = options.snapshot, options.restore
  options.snapshot = snapshot and function()
    return snapshot(self)
  end or no_snapshot
  options.restore = restore and function(kept)
    restore(self, kept)
    return self
  end or no_snapshot
  if (snapshot == nil) ~= (restore == nil) then
    error("a service's `raft`: snapshot and restore belong together: one is missing", 0)
  end
  network.later = outbox.later
  network.raft = setmetatable({ network = network, group = raft.new(options) }, Requests)
  if not snapshot then
    hand_over_fields(raft.declared_groups[#raft.declared_groups], self)
  end
end

return M
