--- `vortex-lua test --upgrade`: loaded before the script on every simulated node, where it stands in for vortex.cluster and the operator.
--- There are no trials and no file `scripts`: a node always starts with the old script, and learns of the new one from its logs.
local bundle = require "vortex.upgrade.bundle"
local core = require "vortex.core"
local due = require "vortex.upgrade.due" -- returns the new script's path from the moment of the change on (lab/run/lua_nodes.c)
local native = require "vortex.upgrade.core"
local raft = require "vortex.raft"
local sim = require "vortex.sim"
local upgrade = require "vortex.upgrade"
local versions = require "vortex.upgrade.versions"

local PERIOD = 0.1 -- seconds between two tries of the operator
local SERVES = "the new script serves"

local group = raft.new {
  name = "vortex.cluster",
  apply = upgrade.apply,
  snapshot = function(state)
    return state
  end,
  restore = upgrade.restore,
}

versions.first = assert(bundle.read(native.arg[0]))
versions.first.number = 0
sim.expect(SERVES)

upgrade.start(group, function()
  local refusal = upgrade.scripts.refusal or {}
  sim.always(not refusal.is_final, "the new script is refused: %s", refusal.text)
  sim.always(not native.has_late_groups(), "a script that declares a Raft group after on_init has waited or sent cannot be changed")
  sim.sometimes(versions.serving.number > 0, SERVES)
end)

core.every(PERIOD, function()
  local path = due(versions.serving.number > 0)
  if path and group:is_leader() and not upgrade.scripts.active and not upgrade.scripts.change then
    pcall(upgrade.begin, assert(bundle.read(path)), 0)
  end
end)
