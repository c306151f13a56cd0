--- How a new script reaches a real cluster: by `vortex-lua cluster script`, or as the changed file of a majority.
---
---   vortex.script.file {}  between members: {id, replaces} of a file that waits for a majority; {undecided} while a member finds that out;
---                          {started}, the number of the script whose on_init has returned, or -1. Older versions lack that field
local bundle = require "vortex.upgrade.bundle"
local core = require "vortex.core"
local folder = require "vortex.upgrade.folder"
local host = require "vortex.host"
local native = require "vortex.upgrade.core"
local order = require "vortex.order"
local raft = require "vortex.raft"
local switch = require "vortex.upgrade.switch"
local trial = require "vortex.upgrade.trial"
local upgrade = require "vortex.upgrade"
local versions = require "vortex.upgrade.versions"

local POLL = 0.01 -- seconds
local CHANGE_TIMEOUT = 20 -- seconds; the client waits for a minute, also for the trials
local OTHERS_TIMEOUT = 5 -- seconds for the other members to serve the script that this one serves
local ASK_TIMEOUT = 1 -- seconds for one of them to answer, whatever --rpc-timeout says
local ASK_PERIOD = 0.25 -- seconds between two questions for the files of the others
local EXPECT = 3 -- seconds after a start with a new file, in which requests wait to learn whether it counts
local UNAVAILABLE, MALFORMED, CRASH, PRECONDITION = 11, 12, 13, 22

local M = {}

local group

local function active()
  return upgrade.scripts.active or versions.first
end

local function previous()
  return upgrade.scripts.active and (upgrade.scripts.previous or versions.first)
end

-- Brings upgrade.scripts up to date, or raises.
local function catch_up()
  group:read(function() end)
end

-- A member whose last hello was of an older version; one that has never said hello; whether this one is alone or has met any.
local function survey_versions()
  local known = core.decode(host.describe())
  local older, unmet, has_met = nil, nil, next(known.peers) == nil
  for id in order.sorted_pairs(known.peers) do
    if not host.has_met(id) then
      unmet = id
    else
      older, has_met = not host.knows_scripts(id) and id or older, true
    end
  end
  return older, unmet, has_met
end

-- ---- a change ----

local function obstacle()
  local older, unmet = survey_versions()
  if older then
    return older .. " runs a version of vortex-lua that cannot change scripts: upgrade it first"
  elseif unmet then
    return unmet .. " has never been connected to this member, so its version is not known: start it, or remove it"
  elseif native.has_late_groups() then
    return "the running script declares a Raft group after on_init has waited or sent: stop all members to replace it"
  elseif not folder.kept then
    return "the running script was not read from a regular file"
  end
end

local function await(number)
  local deadline = core.now() + CHANGE_TIMEOUT
  while not upgrade.has_ended(number) or versions.serving.number < upgrade.active_number() or native.stage() == "starting" do
    if core.now() > deadline or select(2, core.sleep(POLL)) then
      core.error("timeout", "the change has begun, but is not done in time. It goes on: see vortex-lua cluster status")
    end
  end
end

local function line_of(words, ids)
  return ids[1] and ("%s: %s\n"):format(words, table.concat(ids, ", ")) or ""
end

local function serves(id, number)
  local reply = core.try_rpc(id, { type = "vortex.script.file" }, { timeout = ASK_TIMEOUT })
  return reply and (reply.started or number) >= number
end

-- The user's next request may go to any member. Returns lines that name those which do not serve this member's script in time.
local function await_others()
  local number, deadline, down, late = versions.serving.number, core.now() + OTHERS_TIMEOUT, {}, {}
  for id, peer in order.sorted_pairs(core.decode(host.describe()).peers) do
    down[#down + 1] = not peer.connected and id or nil
    while peer.connected and not serves(id, number) do
      if core.now() > deadline or select(2, core.sleep(POLL)) then
        late[#late + 1] = id
        break
      end
    end
  end
  return line_of("not reached, and switching on return", down) .. line_of("not serving it (see the log there)", late)
end

local function must_be_possible()
  local why = obstacle()
  return why and core.error(PRECONDITION, why)
end

-- Returns true, or raises.
local function change(script, replaces)
  trial.everywhere(script)
  must_be_possible()
  local number = upgrade.begin(script, replaces)
  await(number)
  local refusal = upgrade.scripts.refusal
  if refusal and refusal.number == number then
    local text = ("%s is refused, and nothing has changed: %s"):format(script.name, refusal.text)
    core.error(refusal.is_final and PRECONDITION or UNAVAILABLE, text)
  elseif upgrade.active_number() ~= number then
    core.error(CRASH, "another change has followed this one: see vortex-lua cluster status")
  end
  return true
end

local function requested(body)
  if body.previous == true then
    return previous() or core.error(PRECONDITION, "there is no script before the active one")
  end
  local ok, script = pcall(function()
    return bundle.pack(bundle.unpack(body))
  end)
  return ok and script or core.error(MALFORMED, "files: a script as `vortex-lua cluster script` sends it expected")
end

--- Carries out the request vortex.cluster.script. Returns the text for the user, or raises.
---@param log fun(what: string) logs who asks for it
function M.request(body, log)
  catch_up()
  upgrade.check()
  must_be_possible()
  local script, old = requested(body), active()
  log("to change the script to " .. bundle.title(script))
  script = body.previous == true and script or trial.complete(script)
  if script.id == old.id and not upgrade.scripts.change then
    return ("%s is active already%s\n"):format(bundle.title(old), upgrade.switch_stragglers() and "; all groups have switched to it" or "")
      .. await_others()
  end
  change(script, old.number)
  local text = ("%s is active; before it: %s\n"):format(bundle.title(script), bundle.title(old))
  if native.stage() == "failed" then
    core.error(CRASH, text .. "But its on_init has failed here (see the log), and no client is served: mend it, or go back with --previous")
  end
  return text .. await_others()
end

-- ---- the member's own file ----

local is_decided = false -- whether folder.kept.file describes the file of this start
local warned = {}

local function warn(text)
  if not warned[text] then
    warned[text] = true
    core.log("warn", text)
  end
end

local function is_file_new()
  local file = folder.kept and folder.kept.file
  return file ~= nil and (file.id ~= folder.file.id or file.replaces ~= nil)
end

core.on("vortex.script.file", function()
  local file = is_decided and folder.kept and folder.kept.file or {}
  local started = native.stage() == "serving" and versions.serving.number or -1
  return { id = file.id, replaces = file.replaces, undecided = not is_decided and is_file_new(), started = started }
end)

-- Whether a majority has started with this file; and whether that may be so in a moment.
local function has_majority(file)
  local known, members, same, undecided = core.decode(host.describe()), 1, 1, 0
  for id, peer in order.sorted_pairs(known.peers) do
    local reply = peer.connected and core.try_rpc(id, { type = "vortex.script.file" }) or {}
    members = members + 1
    same = same + (reply.id == file.id and reply.replaces == file.replaces and 1 or 0)
    undecided = undecided + (reply.undecided and 1 or 0)
  end
  return same > members // 2, same + undecided > members // 2
end

local function remember_file(replaces)
  folder.kept.file = folder.describe(folder.file)
  folder.kept.file.replaces = replaces
  folder.save()
end

-- One step with a new file. Returns whether the matter is settled, or raises. A change that comes in between outdates the file.
local function offer_file()
  if not is_decided then
    catch_up()
    if folder.kept.file.id ~= folder.file.id then
      local last = folder.kept.file
      folder.file = trial.complete(assert(bundle.read(native.arg[0])))
      remember_file(last.id ~= folder.file.id and upgrade.active_number() or last.replaces)
    end
    is_decided = true
  end
  local file = folder.kept.file
  if file.id == active().id or file.replaces ~= upgrade.active_number() then
    return true
  end
  local counts, may_count = has_majority(file)
  local why = not may_count and "it counts once a majority has started with it" or obstacle()
  if why then
    upgrade.is_expected = false
    warn(("%s has changed, but this member runs the cluster's script, %s: %s"):format(native.arg[0], bundle.title(active()), why))
  end
  return counts and not why and change(folder.file, file.replaces)
end

local function follow_file()
  local ok, settled = pcall(offer_file)
  local is_refused = not ok and (not core.is_error(settled) or settled.code == PRECONDITION)
  if is_refused and active().id ~= folder.file.id then -- otherwise another member was faster, and the trial has migrated twice
    core.log("error", core.is_error(settled) and settled.text or tostring(settled))
  elseif not is_refused and not (ok and settled) then
    return core.after(ASK_PERIOD, follow_file)
  end
  remember_file(nil)
  is_decided, upgrade.is_expected = true, false
  upgrade.check()
end

-- ---- the folder ----

local has_started = false -- on_init has ended

-- The folder keeps no script while the cluster could not change it, or before the others have accepted it. The file counts then.
local function settle_first()
  local older, _, has_met = survey_versions()
  local is_possible = not older and not native.has_late_groups()
  if not folder.kept and folder.file and (upgrade.scripts.count > 0 or (is_possible and has_met and has_started)) then
    folder.found()
  elseif folder.kept and not is_possible and upgrade.scripts.count == 0 and folder.runs_file and not is_file_new() then
    folder.forget()
  end
end

local function after_check()
  if not (folder.kept and folder.kept.changed) then
    settle_first()
  end
  local kept = folder.kept
  if not kept then
    return
  end
  local is_newer = upgrade.active_number() > (kept.active and kept.active.number or 0)
  if is_newer or (upgrade.scripts.count > 0 and not kept.changed) then
    host.refuse_older()
    kept.changed, kept.active = true, is_newer and upgrade.scripts.active or kept.active
    folder.save()
  elseif folder.is_unsaved then
    folder.save()
  end
end

local function on_start()
  has_started = true
  if is_file_new() then
    upgrade.is_expected = true
    core.after(EXPECT, function()
      upgrade.is_expected = false
    end)
    core.spawn(follow_file)
  elseif folder.kept then
    local script = folder.kept.active or folder.kept.first
    if not folder.kept.file then
      remember_file(nil)
    end
    if script.id ~= folder.file.id then
      warn(("this member runs the cluster's script, %s, and not %s"):format(bundle.title(script), native.arg[0]))
    end
  end
  upgrade.check()
end

---@param cluster vortex.Raft the group "vortex.cluster"
function M.start(cluster)
  group = cluster
  if folder.is_member then
    upgrade.start(group, after_check)
    core.after(0, on_start)
  end
end

-- ---- for the other requests ----

--- The field `script` of the status; nil = it was read from a pipe.
function M.status()
  local function brief(script)
    return script and { id = script.id, name = script.name }
  end
  local status = brief(folder.kept and folder.kept.active or active() or folder.file)
  if status and upgrade.active_number() >= versions.serving.number then -- not while the log is replayed
    status.previous, status.next = brief(previous()), brief(upgrade.scripts.change and upgrade.scripts.change.script)
    status.waiting = is_file_new() and brief(folder.file) or nil
  end
  return status
end

--- The same as a line of text.
function M.describe()
  local status = M.status()
  local function part(words, script)
    return script and words .. bundle.title(script) or ""
  end
  return status and part("script ", status) .. part("; before it: ", status.previous) .. part("; changing to ", status.next)
    .. part("; waiting for a majority: ", status.waiting) .. "\n" or ""
end

--- Raises unless the script answers requests.
function M.must_serve()
  if native.stage() == "failed" then
    core.error(UNAVAILABLE, "on_init of the script has failed on this member")
  elseif native.stage() == "starting" or upgrade.is_expected then
    core.error(UNAVAILABLE, "the script is starting")
  end
end

--- The file `scripts` for a new member; nil = the script has never changed, and its own file must be the same.
function M.for_new_member()
  local kept = folder.kept
  return kept and kept.changed and core.encode { first = kept.first, hash = kept.hash, active = kept.active, changed = true }
end

--- A warning that names the groups of other scripts, which no backup has; nil = there are none.
function M.left_out()
  local names = {}
  for name in order.sorted_pairs(upgrade.scripts.groups or {}) do
    if not versions.find({ groups = raft.declared_groups }, name) then
      names[#names + 1] = core.escape(name)
    end
  end
  return names[1] and "the backup lacks the groups that the active script leaves out: " .. table.concat(names, ", ")
end

--- Calls `take` with the groups and the file `scripts`, and returns its result. Raises if the states may be of different scripts.
function M.back_up(take)
  catch_up()
  upgrade.check()
  local count, was_changing = upgrade.scripts.count, upgrade.scripts.change
  for _, declared in ipairs(raft.declared_groups) do
    declared.head = declared.group:read(function()
      return switch.head(declared.name)
    end)
  end
  local result = not was_changing and take(raft.declared_groups, folder.kept and core.encode(folder.kept))
  catch_up()
  return upgrade.scripts.count == count and result or core.error(UNAVAILABLE, "the script is being changed: try again")
end

return M
