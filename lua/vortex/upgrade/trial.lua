--- Tries a script on the members of a real cluster before anything changes. Each loads it and migrates its own states in a forked child,
--- where an endless loop, a crash or os.exit does no harm.
---
---   vortex.script.try {key, script}  between members. Answered at once, and asked again: {}, or at last {result = {why?}}
local bundle = require "vortex.upgrade.bundle"
local core = require "vortex.core"
local host = require "vortex.host"
local native = require "vortex.upgrade.core"
local order = require "vortex.order"
local switch = require "vortex.upgrade.switch"
local versions = require "vortex.upgrade.versions"

local POLL = 0.02 -- seconds
local SILENCE = 3 -- seconds without an answer, after which a member counts as down
local FORK_TIMEOUT = 10 -- seconds that another child, such as that of a snapshot, may keep a trial waiting
local CHILD_SECONDS = 10 -- of processor time
local WORK_SECONDS = 2 -- of processor time for loading, and for a group's migration: the real one blocks the member, and ends it after 4
local REMEMBERED = 10 -- seconds for which a result can be fetched
local GROUPS_MAX = 255 -- NODE_GROUPS_MAX, less vortex.cluster
local UNAVAILABLE, PRECONDITION = 11, 22

local M = {}

-- Calls a function that returns nil and a reason if it fails.
local function must(what, fn, ...)
  local began = os.clock()
  local value, more = fn(...)
  local took = os.clock() - began
  if value == nil then
    error(("%s fails: %s"):format(what, more), 0)
  elseif took > WORK_SECONDS then
    error(("%s takes %.1f s of processor time, and the limit is %d"):format(what, took, WORK_SECONDS), 0)
  end
  return value, more
end

-- The node would end when it opened such a group.
local function check_new_group(declared)
  local known = core.decode(host.describe())
  for _, ids in ipairs { declared.options.voters or {}, declared.options.learners or {} } do
    for _, id in ipairs(ids) do
      if not known.members[id] then
        error(("raft %s: %s is no member of the cluster"):format(declared.name, id), 0)
      end
    end
  end
end

-- Whether this member has a state that the real migration could meet.
local function has_state(declared)
  local status = declared.group:status()
  return switch.runs(declared.name) == versions.serving.number and status.applied > 0 and not (status.difference or {}).excluded
end

local function in_child(script, at_origin)
  script.number = math.maxinteger
  local version, files = must("loading", versions.load, script, at_origin)
  if at_origin then
    return { script = bundle.pack(files) }
  elseif native.is_deaf(version.handle) and not native.is_deaf(versions.serving.handle) then
    error("it has no handler: is this an empty file, or a module?", 0)
  elseif #version.groups > GROUPS_MAX then
    error("it has too many Raft groups", 0)
  end
  for _, declared in ipairs(version.groups) do
    if not versions.find(versions.serving, declared.name) then
      check_new_group(declared)
    elseif has_state(declared) then
      must("the migration of raft " .. declared.name, switch.migrate, declared, versions.first and versions.first.id or "")
    end
  end
  return {}
end

-- Returns {script?}, or {why, code}.
local function try_here(script, at_origin)
  local function work()
    native.begin_trial()
    local ok, result = pcall(in_child, script, at_origin)
    return core.encode(ok and result or { why = core.escape(tostring(result):gsub("\nstack traceback:.*", ""), "\n") })
  end
  local deadline, done, text = core.now() + FORK_TIMEOUT, false, nil
  while not host.begin_trial(work, CHILD_SECONDS) do
    if core.now() > deadline or select(2, core.sleep(POLL)) then
      return { why = "it cannot fork a child now", code = UNAVAILABLE }
    end
  end
  while not done do
    if select(2, core.sleep(POLL)) then
      return { why = "it is stopping", code = UNAVAILABLE }
    end
    done, text = host.trial_result()
  end
  return text and core.decode(text) or { why = "it ends the process, or takes too long to load and migrate" }
end

local function refuse(script, id, result)
  core.error(result.code or PRECONDITION, ("%s is refused, and nothing has changed. On %s, %s"):format(script.name, id, result.why))
end

local trials = {} -- by key: the reply

core.on("vortex.script.try", function(msg)
  local key = msg.body.key
  if not trials[key] then
    local script = msg.body.script or core.error(UNAVAILABLE, "it has restarted")
    trials[key] = {}
    core.spawn(function()
      trials[key].result = try_here(script)
      core.after(REMEMBERED, function()
        trials[key] = nil
      end)
    end)
  end
  return trials[key]
end)

-- Returns the member's result; nil = it is down.
local function try_on(id, script)
  local request = { type = "vortex.script.try", key = ("%x"):format(core.random()), script = script }
  while true do
    local reply = core.try_rpc(id, request, { timeout = SILENCE })
    if not reply or reply.result then
      return reply and reply.result
    end
    request.script = nil
    core.sleep(POLL)
  end
end

--- Returns a script that was read on this machine, with all modules that it loads. Raises if it does not load.
function M.complete(script)
  local result = try_here(script, true)
  result.why = result.why or bundle.too_large(result.script)
  return result.why and refuse(script, require("vortex").id, result) or result.script
end

--- Raises if a member refuses the script. Those that are down have no say.
function M.everywhere(script)
  local known, results = core.decode(host.describe()), {}
  local task, open = core.task(), 0
  for id in order.sorted_pairs(known.members) do
    if id == known.node or (known.peers[id] and known.peers[id].connected) then
      open = open + 1
      core.spawn(function()
        results[id] = id == known.node and try_here(script) or try_on(id, script)
        open = open - 1
        core.unpark(task)
      end)
    end
  end
  while open > 0 do
    core.park()
  end
  for id in order.sorted_pairs(known.members) do
    if results[id] and results[id].why then
      refuse(script, id, results[id])
    end
  end
end

return M
