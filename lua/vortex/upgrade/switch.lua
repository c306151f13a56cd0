--- A Raft group's part in a change of the script: the entries that switch it, and the line of its snapshots that has its script.
--- src/script/switch.c calls this for entries and snapshots, so all of it is wire format, and equal on all replicas.
---
---   {kind = "prepare", script, from}  migrates a copy of the state. If that succeeds, the group refuses all commands until one of these:
---   {kind = "commit", number}         the copy is the state, and the new script applies what follows
---   {kind = "abort", number}          the old script goes on
---
--- Each may come twice, or late. Entries and snapshots contain the script, so a replica never has to ask for one.
local check = require "vortex.check.core"
local core = require "vortex.core"
local native = require "vortex.upgrade.core"
local versions = require "vortex.upgrade.versions"

local HEAD = "script "

local M = {}

-- By name. Replicated: `script` (nil = the first one) and `prepared` (the entry). Of this replica: `migrated`, `head`.
local groups = {}

local function group_of(name)
  groups[name] = groups[name] or {}
  return groups[name]
end

-- A script's state machine for a group; nil = it has none. A script that does not load here may load elsewhere: so the node stops.
local function machine_of(script, name)
  return versions.find(assert(versions.get(script)), name)
end

local function assign(name, state)
  local g = groups[name]
  local machine = machine_of(g.script, name)
  g.head = (g.script or g.prepared) and HEAD .. core.encode { script = g.script, prepared = g.prepared } .. "\n"
  native.assign(name, machine and machine.group, g.prepared ~= nil, g.head or "", state)
end

-- Makes the new machine's state of what the old one keeps.
local function receive(new, kept, from)
  if new.options.migrate then
    kept = new.options.migrate(kept, from)
    if kept == nil then
      error("migrate returned no state", 0)
    end
    check.freeze(kept, "what migrate returned") -- raises if no later snapshot could be taken
  end
  if new.restore then
    return new.restore(kept)
  end
  return kept
end

-- The old state must stay as it is, since the change may be aborted. So it is copied if code of the new script gets it.
local function convert(old, new, state, from)
  if not old and new.options.init then
    return new.options.init()
  elseif not old then
    return {}
  elseif old.keep then
    state = old.keep(state)
  end
  if new.options.migrate or (new.restore and not new.is_by_reference) then
    state = check.thaw(check.freeze(state, "state"))
  end
  return receive(new, state, from)
end

--- The state that a group would have under another machine; or nil, and why it can have none.
---@param new vortex.Raft.Declaration
---@param from string the id of the first script
function M.migrate(new, from)
  local script = group_of(new.name).script
  local old = machine_of(script, new.name)
  return native.migrate(function(state)
    return convert(old, new, state, script and script.id or from)
  end, old and old.group)
end

local function migrate_for(name, entry)
  return M.migrate(machine_of(entry.script, name) or error("the new script does not declare this group on this member", 0), entry.from)
end

--- The number of the script that a group runs here.
function M.runs(name)
  local script = group_of(name).script
  return script and script.number or 0
end

--- The number of the change for which a group is prepared here; nil = none.
function M.prepared_for(name)
  local prepared = group_of(name).prepared
  return prepared and prepared.script.number
end

local apply = {}

-- A later change replaces a prepared one: that one was aborted, or the later one would not have begun.
function apply.prepare(g, name, entry)
  local newest = g.prepared and g.prepared.script or g.script
  if newest and newest.number >= entry.script.number then
    return (newest.number > entry.script.number or newest.id ~= entry.script.id) and "another change has come first" or nil
  end
  local state, why = migrate_for(name, entry)
  if why then
    return why
  end
  g.prepared, g.migrated = entry, state
  assign(name)
end

function apply.commit(g, name, entry)
  if M.prepared_for(name) == entry.number then
    local state = g.migrated or assert(migrate_for(name, g.prepared)) -- again, after a snapshot
    g.script, g.prepared, g.migrated = g.prepared.script, nil, nil
    assign(name, state)
  end
end

function apply.abort(g, name, entry)
  if M.prepared_for(name) == entry.number then
    g.prepared, g.migrated = nil, nil
    assign(name)
  end
end

--- Applies an entry. Returns the reason if it is refused.
function M.apply(name, text)
  local entry = core.decode(text)
  return apply[entry.kind](group_of(name), name, entry)
end

local function read_head(head)
  return head ~= "" and core.decode(head:sub(#HEAD + 1)) or {}
end

--- Takes the first line of a snapshot; "" = it has none. The state follows.
function M.restore(name, head)
  groups[name] = read_head(head)
  assign(name)
end

--- Gives the serving script the snapshot of another. Returns the reason if it refuses it.
function M.adopt(name, snapshot)
  local head, new = snapshot:match("^" .. HEAD .. "[^\n]*\n") or "", versions.find(versions.serving, name)
  local script = read_head(head).script or versions.first
  local state, why = native.migrate(function()
    return receive(new, check.thaw(snapshot:sub(#head + 1)), script and script.id or "")
  end)
  native.assign(name, new.group, false, "", state)
  return why
end

--- The first line of a group's snapshots; nil = none.
function M.head(name)
  return group_of(name).head
end

--- Whether any group runs this version, or is prepared for it.
---@param version vortex.Version
function M.uses(version)
  for _, declared in ipairs(version.groups) do
    local runs = M.runs(declared.name) == version.number and declared.name ~= "vortex.cluster"
    if runs or M.prepared_for(declared.name) == version.number then
      return true
    end
  end
  return false
end

return M
