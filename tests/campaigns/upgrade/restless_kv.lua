-- A store in three groups that replaces its own script every few seconds, from any node. Each version adds another number to the values in
-- commands and states. So a client gets a wrong value if a command, a read or a state ever meets the wrong version.
local bundle = require "vortex.upgrade.bundle"
local upgrade = require "vortex.upgrade"
local vortex = require "vortex"

local SHIFT = 0

local function new_group(name, voters)
  return vortex.raft {
    name = name,
    voters = voters,
    snapshot_bytes = 2000,
    tail_entries = 4,
    init = function()
      return { shift = SHIFT, values = {} }
    end,
    migrate = function(state)
      for key, value in pairs(state.values) do -- order-free
        state.values[key] = value - state.shift + SHIFT
      end
      state.shift = SHIFT
      return state
    end,
    apply = function(state, op)
      local value = state.values[op.key]
      if op.type ~= "write" and not value then
        vortex.error("key-does-not-exist")
      elseif op.type == "cas" and value ~= op.from then
        vortex.error("precondition-failed")
      end
      state.values[op.key] = op.to or value
      return { value = value }
    end,
  }
end

local groups = { (new_group "all") }

vortex.on_init(function()
  groups[2] = new_group("first", { table.unpack(vortex.ids, 1, 3) })
  groups[3] = new_group("last", { table.unpack(vortex.ids, #vortex.ids - 2) })
  if SHIFT % 20 == 10 then
    new_group "sometimes"
  end
end)

vortex.on({ "read", "write", "cas" }, function(msg)
  local body, group = msg.body, groups[msg.body.key % 3 + 1]
  if body.type == "read" and group == groups[1] then
    return group:read(function(state)
      return { value = (state.values[body.key] or vortex.error("key-does-not-exist")) - SHIFT }
    end)
  end
  local to = body.value or body.to
  local before = group:propose { type = body.type, key = body.key, from = body.from and body.from + SHIFT, to = to and to + SHIFT }
  return { value = body.type == "read" and before.value - SHIFT or nil }
end)

vortex.sim.expect("a change was aborted", "the fifth change")

vortex.every(0.5, function()
  vortex.sim.sometimes(upgrade.scripts.refusal, "a change was aborted")
  vortex.sim.sometimes(upgrade.active_number() >= 5, "the fifth change")
  if upgrade.scripts.count < 12 and math.random(15) == 1 then
    local files = bundle.unpack(bundle.read(arg[0]))
    files.main.source = files.main.source:gsub("SHIFT = 0", "SHIFT = " .. 10 * math.random(1000), 1)
    pcall(upgrade.begin, bundle.pack(files), upgrade.active_number())
  end
end)
