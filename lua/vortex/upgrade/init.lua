--- Changes the script of a running cluster: a two-phase commit over the Raft groups of the new script, so that all switch or none does. The
--- group "vortex.cluster" stores how far a change is, and its leader takes the next step; a new leader goes on where the last one stopped.
---
---   begin     all members load the script, without letting it serve, and hold new requests. Each group gets "prepare" (switch.lua)
---   refuse    a group could not migrate, or did not answer. Each prepared group gets "abort" from its own leader
---   decide    all groups are prepared. Each gets "commit"
---   finish    all groups have switched. The handlers and timers of the new script replace the old ones on each member
---
--- Beside this file: bundle (a script as a value), versions and globals (loading it), switch (a group's part), member and folder (a real
--- cluster), simulated (`test --upgrade`).
local bundle = require "vortex.upgrade.bundle"
local core = require "vortex.core"
local native = require "vortex.upgrade.core"
local raft = require "vortex.raft"
local switch = require "vortex.upgrade.switch"
local versions = require "vortex.upgrade.versions"

local PERIOD = 0.25 -- seconds between two checks; entries of a change cause one at once
local HOLD = 0.5 -- seconds for which requests wait for a change; later ones may get error 11
local PATIENCE = 5 -- seconds for a group to apply an entry of a change
local LINGER = 5 -- seconds for which a member stays after a call has failed in on_init
local TIMEOUT, UNAVAILABLE, PRECONDITION = 0, 11, 22

local M = {}

--- The replicated state, as far as this member has applied it.
---@class vortex.Scripts
---@field count integer changes that have begun
---@field active? vortex.Bundle nil = the first script
---@field previous? vortex.Bundle likewise
---@field change? { script: vortex.Bundle, from: string, index: integer, decided: boolean? }
---@field groups? table<string, true> the groups of all scripts so far
---@field refusal? { number: integer, text: string, is_final: boolean } the last one. Not final: the same script may pass later
M.scripts = { count = 0 }

--- While true, requests wait as for a change.
M.is_expected = false

local group, on_check

function M.active_number()
  return M.scripts.active and M.scripts.active.number or 0
end

-- ---- the leader ----

local function is_transient(err)
  return err.code == TIMEOUT or err.code == UNAVAILABLE
end

-- Returns the error if the group does not apply the entry.
local function insist(declared, entry)
  local deadline = core.now() + PATIENCE
  while true do
    local _, err = native.try_switch(declared.group, entry, { timeout = math.max(deadline - core.now(), 0) })
    if not err or not is_transient(err) or err.name == "stopped" or core.now() + 2 * PERIOD >= deadline then
      return err
    end
    core.sleep(PERIOD)
  end
end

-- Proposes an entry to all groups of a version at once. Returns the first failure as a text, and whether it is final.
local function tell_groups(version, entry)
  local task, open, text, is_final = core.task(), #version.groups, nil, nil
  for _, declared in ipairs(version.groups) do
    core.spawn(function()
      local err = insist(declared, entry)
      if err and not is_final then
        text, is_final = ("raft %s: %s"):format(declared.name, err.text), not is_transient(err)
      end
      open = open - 1
      if open == 0 then
        core.unpark(task)
      end
    end)
  end
  if open > 0 then
    core.park()
  end
  return text, is_final
end

local function add_names(names, version)
  for _, declared in ipairs(version and version.groups or {}) do
    names[declared.name] = true
  end
  return names
end

local function propose(step, number, text, is_final, version)
  local groups = add_names(add_names({}, versions.serving), version)
  return group:try_propose { kind = "script", step = step, number = number, text = text, is_final = is_final, groups = groups }
end

-- A member whose state differs from the others' cannot propose to that group.
local function is_excluded()
  for _, declared in ipairs(raft.declared_groups) do
    if (declared.group:status().difference or {}).excluded then
      return true
    end
  end
  return false
end

local function lead(change)
  if is_excluded() and group:try_transfer() then
    return
  end
  local number = change.script.number
  local version, why = versions.get(change.script)
  local is_final = true
  if not change.decided then
    if version then
      why, is_final = tell_groups(version, { kind = "prepare", script = change.script, from = change.from })
    end
    propose(why and "refuse" or "decide", number, why and core.escape(why, "\n"), is_final, version)
  end
  if change.decided and version and not tell_groups(version, { kind = "commit", number = number }) then
    propose("finish", number)
  end
end

-- ---- every member ----

local busy = {}

-- Runs a function in a task, unless the last one of this key still runs.
local function once_at_a_time(key, fn, ...)
  if not busy[key] then
    core.spawn(function(...)
      local ok, err = pcall(fn, ...)
      busy[key] = nil
      assert(ok, err)
    end, ...)
    busy[key] = true
  end
end

-- A change that has ended was refused, or its "commit" stands before this entry in the group's log. Only a group from a backup of one
-- member's folder can lack the "commit" of the active script.
local function settle_ended()
  for _, declared in ipairs(raft.declared_groups) do
    local number = switch.prepared_for(declared.name)
    if number and M.has_ended(number) and declared.group:is_leader() then
      once_at_a_time(declared, insist, declared, { kind = number == M.active_number() and "commit" or "abort", number = number })
    end
  end
end

local function activate(script)
  local version, why = versions.get(script)
  if not version then
    core.log("error", why)
    return native.fail()
  end
  versions.serve(version)
  core.log("info", ("the script is %s (change %d)"):format(bundle.title(script), script.number))
end

local failed_at

-- A call that has failed in on_init may succeed at the next start, so the member ends as with its first script. Not at once: the reason may
-- be a later script, of which it has yet to learn.
local function end_if_call_failed()
  failed_at = select(2, native.stage()) and not M.scripts.change and (failed_at or core.now())
  if failed_at and core.now() - failed_at > LINGER then
    core.log("error", "on_init has failed: stopping")
    native.fail()
  end
end

local seen, seen_at = 0, 0 -- the newest change under way, and when this member learnt of it

-- A member whose log was ever damaged may have forgotten votes in a group that it opens later, so it waits for the others there. In a new
-- group it must not, or two such members could never begin one. A group is surely new if its change begins behind this entry.
local whole_at

--- Does what the replicated state asks of this member. After a restart that state is old for a while: no step leads back.
function M.check()
  if not whole_at and not group:status().lost then
    whole_at = group:status().last
  end
  if M.active_number() > versions.serving.number then
    activate(M.scripts.active)
  end
  local change = M.scripts.change
  change = change and change.script.number > versions.serving.number and change
  if change and change.script.number > seen then
    seen, seen_at = change.script.number, core.now()
    local earlier = whole_at and change.index > whole_at and (M.scripts.groups or {})
    versions.open_groups(versions.get(change.script) or { groups = {} }, earlier)
  end
  native.hold_requests(M.is_expected or (change and core.now() - seen_at < HOLD))
  if change and group:is_leader() then
    once_at_a_time(group, lead, change)
  end
  settle_ended()
  end_if_call_failed()
  versions.sweep(switch.uses)
  on_check()
end

function M.has_ended(number)
  return M.scripts.count > number or (M.scripts.count == number and not M.scripts.change)
end

--- Begins a change, or joins one to the same script. Returns its number, or raises.
---@param script vortex.Bundle
---@param replaces integer the number of the script that must be active
function M.begin(script, replaces)
  return group:propose({ kind = "script", step = "begin", script = script, replaces = replaces, from = versions.first.id },
    { timeout = PATIENCE }).number
end

--- Switches the groups that run a script before the active one, as after a restore. Returns whether there were any, or raises.
--- It repeats the entries of the active script's change: a new change would migrate the other groups twice.
function M.switch_stragglers()
  local script, behind = M.scripts.active, { groups = {} }
  for _, declared in ipairs(script and versions.serving.groups or {}) do
    if switch.runs(declared.name) < script.number then
      table.insert(behind.groups, declared)
    end
  end
  if #behind.groups == 0 then
    return false
  end
  local why, is_final = tell_groups(behind, { kind = "prepare", script = script, from = versions.first.id })
  if not why then
    why, is_final = tell_groups(behind, { kind = "commit", number = script.number })
  end
  return not why or core.error(is_final and PRECONDITION or UNAVAILABLE, why)
end

-- ---- the state machine: wire format ----

local steps = {}

function steps.decide(_, change)
  change.decided = true
end

function steps.refuse(scripts, change, command)
  if not change.decided then
    scripts.change, scripts.refusal = nil, { number = command.number, text = command.text, is_final = command.is_final }
  end
end

function steps.finish(scripts, change)
  scripts.change, scripts.active, scripts.previous = nil, change.script, scripts.active
end

local function begin(scripts, command, index)
  local change, active = scripts.change, scripts.active
  if active and active.id == command.script.id and not change then
    return { number = active.number }
  elseif (active and active.number or 0) ~= command.replaces or (change and change.script.id ~= command.script.id) then
    core.error(UNAVAILABLE, "another change of the script has come first")
  elseif not change then
    scripts.count = scripts.count + 1
    command.script.number = scripts.count
    scripts.change = { script = command.script, from = command.from, index = index }
  end
  return { number = scripts.count }
end

--- Takes a state of "vortex.cluster", from its state machine. It has no `scripts` before the first change, as in older versions.
function M.restore(state)
  if state.scripts and group then
    M.scripts = state.scripts
    native.defer(M.check)
  end
  return state
end

--- Applies a command of the kind "script".
function M.apply(state, command, index)
  state.scripts = state.scripts or { count = 0, groups = {} }
  M.restore(state)
  local change = state.scripts.change
  if command.step == "begin" then
    return begin(state.scripts, command, index)
  elseif change and change.script.number == command.number then
    for name in pairs(command.groups) do -- order-free: a set
      state.scripts.groups[name] = true
    end
    steps[command.step](state.scripts, change, command)
  end
end

---@param cluster vortex.Raft the group "vortex.cluster"
---@param after_check fun() called after each check; must not wait
function M.start(cluster, after_check)
  group, on_check = cluster, after_check
  core.every(PERIOD, M.check)
  group:on_change(M.check)
end

return M
