--- The part of a real cluster member that is not the user's script. `vortex-lua serve` loads it before the script, on every member.
---
--- The Raft group "vortex.cluster" stores the members, their addresses, and the state of Maelstrom's services. Other groups follow it: if a
--- group's options name no voters, its leader makes all members voters.
---
--- Admin requests, for `vortex-lua cluster`; clients on the same machine may send them, too:
---   vortex.cluster.status {id?}        all that this member knows of the cluster; `met`: whether it has ever met that member
---   vortex.cluster.describe            {text}: the same in words
---   vortex.cluster.health              an error (11) unless each of its groups can serve a read here
---   vortex.cluster.metrics             {text}: for Prometheus
---   vortex.cluster.join  {id, address} adds a new member, never an existing one; the reply has the data that it needs to start
---   vortex.cluster.add   {id, address} the same, or changes the address of an existing member
---   vortex.cluster.enter {id, address} the reply of join for a member added before: the only request accepted from other machines
---   vortex.cluster.remove {id}
---   vortex.cluster.progress {id, change} {text, done}: how far "add" or "remove" is
---   vortex.cluster.accept {id}         readmits a member rejected as a copy: the program answers by itself (cluster/cluster.c)
---   vortex.cluster.transfer {id?}      transfers leadership of all groups that this member leads, and of all in which `id` votes
---   vortex.cluster.script {files} or {previous}  changes the script (vortex.upgrade); answered when the new one serves here
---   vortex.cluster.snapshot            takes snapshots of all groups on this member; answered when they are durable
---   vortex.cluster.backup  {}          {ticket}: keeps the state of all groups here for a minute
---   vortex.cluster.backup  {ticket, number} {line}: one of its lines, from 1; none after the last
local backup = require "vortex.cluster.backup"
local core = require "vortex.core"
local host = require "vortex.host"
local order = require "vortex.order"
local raft = require "vortex.raft"
local script = require "vortex.upgrade.member"
local services = require "vortex.cluster.services"
local upgrade = require "vortex.upgrade"

local PERIOD = 0.25 -- seconds between two checks of members and groups
local ASKED_EVERY = 4 -- checks between two status requests to all members, while a member is leaving
local HAND_OVER_TIMEOUT = 1.0 -- seconds for each group, at shutdown
local SURVEY_TIMEOUT = 0.5 -- seconds for the other members to report their status
local FAREWELLS = 4 -- consecutive checks that do not find this member in the list, until it ends
local LATE = 40 -- checks until a new member that has twice failed to catch up is tried again
local FULL = 4 -- consecutive checks with a full log, until leadership is transferred
local VERSION_BITS = 20 -- for a count of membership changes; the bits above identify the cluster (cluster/membership.h)
local VERSION_MASK = (1 << VERSION_BITS) - 1
local SNAPSHOT_TIMEOUT = 50 -- seconds; the client waits for a minute
local UNAVAILABLE, MALFORMED, CRASH, PRECONDITION = 11, 12, 13, 22

local group
local current -- the state after the last change of members
local published = 0 -- version of the member list that the program has received
local heard = 0 -- … and that the node has received
local voters = {} -- members that should vote in groups that follow the members: all that are not leaving
local leaving = {} -- ids of leaving members

local function changed(state)
  state.version = state.version + 1
  current = state
end

-- Passes the member list to the node, which accepts Raft messages only from members. The program may have a newer list than this group,
-- from another member.
local function tell_node(known)
  if known.version ~= heard then
    heard = known.version
    local ids = {}
    for id in order.sorted_pairs(known.members) do
      ids[#ids + 1] = id
    end
    core.set_members(ids)
  end
end

-- Returns the current members and their version, and passes them to the program and the node. The read is linearizable: while the log is
-- replayed, old members and addresses would cut this node off from the members that know the new ones.
local function current_members(options)
  local members, gone, version = group:read(function(state)
    return core.encode(state.members), core.encode(state.leaving), state.version
  end, options)
  members, gone = core.decode(members), core.decode(gone)
  if version > published then
    published, voters, leaving = version, {}, {}
    for id in order.sorted_pairs(members) do
      local list = gone[id] and leaving or voters
      list[#list + 1] = id
    end
    host.set_members(version, core.encode(members))
    tell_node(core.decode(host.describe()))
  end
  return members, version
end

-- The same for callers that go on without a majority.
local function publish(options)
  local ok, err = pcall(current_members, options)
  if not ok and not core.is_error(err) then
    error(err, 0)
  end
end

local apply = {}

--- Sets the founding members; the first leader proposes them.
function apply.found(state, command)
  if next(state.members) == nil then
    state.members, state.version = command.members, command.version
    changed(state)
  end
end

-- Members can be changed only after the founding members are stored.
local function must_be_founded(state)
  if next(state.members) == nil then
    core.error(UNAVAILABLE, "the cluster is starting")
  end
end

function apply.add(state, command)
  must_be_founded(state)
  state.members[command.id], state.leaving[command.id] = command.address, nil
  changed(state)
end

--- Marks a member as leaving. It loses its votes first, then `remove` deletes it.
function apply.leave(state, command)
  must_be_founded(state)
  local others = 0
  for id in pairs(state.members) do -- order-free: it counts
    others = others + ((id == command.id or state.leaving[id]) and 0 or 1)
  end
  if state.members[command.id] == nil then
    core.error(PRECONDITION, ("%s is no member"):format(command.id))
  elseif others == 0 then
    core.error(PRECONDITION, "the last member cannot be removed")
  end
  state.leaving[command.id] = true
  changed(state)
end

function apply.remove(state, command)
  if state.leaving[command.id] then
    state.members[command.id], state.leaving[command.id] = nil, nil
    changed(state)
  end
end

function apply.service(state, command)
  return services.apply(state.services, command.service, command.request)
end

apply.script = upgrade.apply

group = raft.new {
  name = "vortex.cluster",
  init = function()
    return { version = 0, members = {}, leaving = {}, services = services.new() }
  end,
  apply = function(state, command, index)
    return apply[command.kind](state, command, index)
  end,
  snapshot = function(state)
    return state
  end,
  restore = function(state)
    current = state
    return upgrade.restore(state)
  end,
}
script.start(group)

-- Removes the members from backups: a new cluster that starts from one has others.
raft.declared_groups[#raft.declared_groups].snapshot = function(state)
  return { version = 0, members = {}, leaving = {}, services = state.services, scripts = state.scripts }
end

-- ---- groups follow the members ----

local function has(list, wanted)
  for _, one in ipairs(list) do
    if one == wanted then
      return true
    end
  end
  return false
end

local function same(list, wanted)
  for _, id in ipairs(wanted) do
    if not has(list, id) then
      return false
    end
  end
  return #list == #wanted
end

-- Groups that set their own voters: the status from their leaders, by name, while a member is leaving. This node may not belong to them and
-- then has no status of its own.
local reports, answers, looked = {}, {}, 0

local function take_answer(into, reply)
  for _, status in ipairs(reply and reply.groups or {}) do
    local other = into[status.name]
    if status.role == "leader" and (not other or other.term < status.term) then
      into[status.name] = status
    end
  end
end

-- Reason why a group that sets its own voters keeps a member from leaving; nil = none.
local function keeper(status, name, id)
  if not status then
    return ("%s stays: nobody leads raft %s, which may need it"):format(id, name)
  elseif has(status.voters, id) or has(status.learners, id) then
    return ("%s cannot leave yet: the script sets the members of raft %s and must remove it there"):format(id, name)
  end
end

-- Warnings that were logged. Each is logged once, since only the user or the script can act on it.
local said = {}

local function tell_keepers()
  for _, one in ipairs(raft.declared_groups) do
    for _, id in ipairs(one.follows and {} or leaving) do
      local name = one.group:status().name
      local text = keeper(reports[name], name, id)
      if text and not said[text] then
        core.log("warn", text)
        said[text] = true
      end
    end
  end
end

-- Asks all members for the status of their groups. The answers are used from the next round on, when all members have had time to reply.
local function ask_leaders()
  local wanted = false
  for _, one in ipairs(#leaving > 0 and group:is_leader() and raft.declared_groups or {}) do
    wanted = wanted or not one.follows
  end
  looked = wanted and looked + 1 or 0
  if not wanted then
    reports, answers, said = {}, {}, {}
  elseif looked % ASKED_EVERY == 1 then
    local fresh = {}
    reports, answers = answers, fresh
    if looked > ASKED_EVERY then
      tell_keepers()
    end
    for id in pairs(current.members) do -- order-free: all of them
      core.spawn(function()
        take_answer(fresh, core.try_rpc(id, { type = "vortex.cluster.status" }, { timeout = PERIOD * (ASKED_EVERY - 1) }))
      end)
    end
  end
end

-- Whether a member belongs to no group, `except` aside.
local function is_free(id, except)
  for _, one in ipairs(raft.declared_groups) do
    local status = one.group:status()
    if one.group == except then
      status = { voters = {}, learners = {} }
    elseif not one.follows then
      status = reports[status.name]
    end
    if not status or status.changing or has(status.voters, id) or has(status.learners, id) then
      return false
    end
  end
  return true
end

-- Members that did not catch up in time: late[group][id] is the number of checks until the next try.
local late = {}
local failed = {} -- failed[group][id] = true after a first failure, which costs no delay: an election or a slow first write may cause it

local function wait_for_late(one)
  local waiting = {}
  for id, left in pairs(late[one] or {}) do -- order-free: each by itself
    waiting[id] = left > 1 and left - 1 or nil
  end
  late[one] = waiting
  return waiting
end

-- The voters that a group should have: its present ones that are not leaving, and one new member that is connected to this leader. Only
-- one, since several would wait for each other to catch up. The group vortex.cluster keeps a leaving member until all others have let it
-- go: if it leads another group, it must learn that it has to leave.
local function wanted_voters(one, status, waiting, peers)
  local wanted, new = {}, nil
  for _, id in ipairs(voters) do
    if has(status.voters, id) then
      wanted[#wanted + 1] = id
    elseif not new and not waiting[id] and peers[id] and peers[id].connected then
      new = id
    end
  end
  for _, id in ipairs(one.group == group and leaving or {}) do
    wanted[#wanted + 1] = has(status.voters, id) and not is_free(id, group) and id or nil
  end
  wanted[#wanted + 1] = new
  return wanted, new
end

-- Whether a leaving member is still a learner, after a change begun by another leader.
local function has_leaving(learners)
  for _, id in ipairs(leaving) do
    if has(learners, id) then
      return true
    end
  end
  return false
end

local changing = {} -- changing[group] = true while a change is in progress

-- Changes a group's voters if necessary. Runs in a task, since a change takes long, and fails if the new member does not catch up.
local function reconcile_voters(one, peers)
  local status, waiting = one.group:status(), wait_for_late(one)
  local wanted, new = wanted_voters(one, status, waiting, peers)
  if changing[one] or status.changing or #wanted == 0 or (same(status.voters, wanted) and not has_leaving(status.learners)) then
    return
  end
  core.spawn(function()
    changing[one] = true
    if not one.group:try_change { voters = wanted } and new then
      failed[one] = failed[one] or {}
      late[one][new], failed[one][new] = failed[one][new] and LATE, true
    end
    changing[one] = nil
  end)
end

local function reconcile_groups()
  local peers = core.decode(host.describe()).peers
  for _, one in ipairs(raft.declared_groups) do
    if #voters > 0 and one.follows and one.group:is_leader() then
      reconcile_voters(one, peers)
    end
  end
  for _, id in ipairs(group:is_leader() and leaving or {}) do
    if is_free(id) then
      group:try_propose { kind = "remove", id = id }
    end
  end
end

-- Proposes the founding members if this node leads. Repeated until they are stored, since no member can be added or removed before.
local function propose_bootstrap()
  if group:is_leader() and (current == nil or next(current.members) == nil) then
    local version = (core.random() & 0x7fffffff) << VERSION_BITS
    group:try_propose { kind = "found", members = core.decode(host.describe()).members, version = version }
  end
end

-- Consecutive checks in which this member was not in the list. The members do not accept connections from a removed one, and tell it why
-- (cluster/hello.h). It may be added again soon, so it does not end at once.
local checks_since_removal = 0

local function is_removed(known)
  checks_since_removal = known.members[require("vortex").id] and 0 or checks_since_removal + 1
  return checks_since_removal == FAREWELLS
end

local function leads(status)
  return status.role == "leader"
end

-- Transfers leadership of the groups whose status `suits` accepts, to `to` or the voter with the longest log.
-- Returns the number of these groups, and the errors of failed transfers.
local function transfer_leadership(to, suits)
  local count, failures = 0, {}
  for _, one in ipairs(raft.declared_groups) do
    if suits(one.group:status()) then
      local _, err = one.group:try_transfer(to, { timeout = HAND_OVER_TIMEOUT })
      count = count + 1
      failures[#failures + 1] = err and { name = one.group:status().name, leader = one.group:leader(), err = err }
    end
  end
  return count, failures
end

-- Whether most voters have log space, from the leader's point of view.
local function others_have_space(status)
  local with_space = 0
  for _, id in ipairs(status.voters) do
    local peer = status.peers[id]
    with_space = with_space + (peer and peer.recent and not peer.full and 1 or 0)
  end
  return with_space > #status.voters // 2
end

-- Transfers leadership if this leader's log is full and most other voters have space. A leader without log space rejects all proposals.
local full = 0

local function leave_lead_if_full()
  full = group:status().log_full and full + 1 or 0
  if full == FULL then
    full = 0
    transfer_leadership(nil, function(status)
      return leads(status) and others_have_space(status)
    end)
  end
end

core.every(PERIOD, function()
  local known = core.decode(host.describe())
  tell_node(known) -- first, since the calls below may wait for members that the node does not know yet
  if is_removed(known) then
    core.log("info", "this member has been removed from the cluster: stopping")
    host.leave()
  end
  backup.expire()
  leave_lead_if_full()
  propose_bootstrap()
  if current and current.version ~= published then
    publish()
  end
  ask_leaders()
  reconcile_groups()
end)

group:on_change(function(status)
  if status.role == "leader" then
    core.spawn(propose_bootstrap)
  end
end)

-- ---- requests ----

local function check(body, field, pattern, expected)
  local value = body[field]
  if type(value) ~= "string" or not value:find(pattern) then
    core.error(MALFORMED, ("%s: %s expected"):format(field, expected))
  end
  return value
end

local function check_id(body)
  return check(body, "id", "^[%w_.-]+$", "letters, digits, _ . and -")
end

-- Logs who asks for something. Before it is done: a change may take effect although its request times out.
local function log_request(msg, what)
  core.log("info", ("%s asks %s"):format(host.describe_client(msg.src), what))
end

-- Adds a member or changes its address. Checks first whether the program accepts the new list: if an invalid one were committed, no member
-- could receive any later change. `joins`: the request is for a new member and must not replace an existing one. Returns whether the
-- member is new on the list.
local function add(msg, joins)
  local id = check_id(msg.body)
  local address, why = host.member_address(id, check(msg.body, "address", ":%d+$", "HOST:PORT"))
  if not address then
    core.error(MALFORMED, why)
  end
  local members = current_members()
  must_be_founded { members = members }
  local peer = core.decode(host.describe()).peers[id]
  if joins and members[id] and (members[id] ~= address or (has(leaving, id) and peer and peer.connected)) then
    core.error(PRECONDITION, ("there is a member %s already, at %s: take another id, or move it by `vortex-lua cluster add`"):format(
      id, members[id]))
  end
  local is_there = members[id] == address or (peer and peer.found_at == address) -- members may have exchanged their addresses
  for other, taken in order.sorted_pairs(members) do
    if taken == address and other ~= id and not is_there then
      core.error(MALFORMED, ("address: %s listens at %s"):format(other, address))
    end
  end
  log_request(msg, ((members[id] or address) ~= address and "to move %s to %s" or "to add %s at %s"):format(id, address))
  group:propose { kind = "add", id = id, address = address }
  return members[id] == nil
end

-- Status of all groups on this member, with vortex.cluster.
local function all_status()
  local list = {}
  for i, one in ipairs(raft.declared_groups) do
    list[i] = one.group:status()
  end
  return list
end

-- Asks all connected members. Returns the status of each group's leader by name, and whether any member has ever met the member `id`.
local function survey(id)
  local led, met, open = {}, host.has_met(id), 0
  take_answer(led, { groups = all_status() })
  for other, peer in order.sorted_pairs(core.decode(host.describe()).peers) do
    if peer.connected then
      open = open + 1
      core.spawn(function()
        local ok, reply = pcall(core.rpc, other, { type = "vortex.cluster.status", id = id }, { timeout = SURVEY_TIMEOUT })
        open, met = open - 1, met or (ok and reply.met == true)
        take_answer(led, ok and reply)
      end)
    end
  end
  while open > 0 do
    core.sleep(0.005)
  end
  return led, met
end

-- The program's view of the cluster, with the leaving members, and with new ones that it has not been told yet.
local function describe()
  local known = core.decode(host.describe())
  for id, address in pairs(current and current.version > known.version and current.members or {}) do -- order-free: a copy
    known.members[id] = address
  end
  known.leaving = core.array()
  for id in order.sorted_pairs(current and current.leaving or {}) do
    known.leaving[#known.leaving + 1] = id
  end
  return known
end

-- The reply has the version without the cluster's identifying bits, which only members may know (cluster/membership.h): every client can
-- send this request.
core.on("vortex.cluster.status", function(msg)
  local status = describe()
  status.met = type(msg.body.id) == "string" and host.has_met(msg.body.id) or nil
  status.version = status.version & VERSION_MASK
  status.script = script.status()
  status.groups = core.array(all_status())
  return status
end)

core.on("vortex.cluster.describe", function()
  if group:leader() then -- another member may have just answered a change
    publish { timeout = PERIOD }
  end
  return { text = require("vortex.cluster.describe").text(describe(), all_status()) .. script.describe() }
end)

-- Groups without this node are skipped: no one tells it their leader. A known leader is not enough: it may not hear this member.
core.on("vortex.cluster.health", function()
  local differences = {}
  for _, one in ipairs(raft.declared_groups) do
    local status = one.group:status()
    local difference = status.difference
    if difference and difference.excluded then
      core.error(UNAVAILABLE, difference.text)
    end
    differences[#differences + 1] = difference and difference.text
    local takes_part = one.follows or has(status.voters, status.id) or has(status.learners, status.id)
    if takes_part and not one.group:leader() then
      core.error(UNAVAILABLE, ("raft %s knows no leader"):format(status.name))
    elseif status.lost then
      core.error(UNAVAILABLE, ("the log of raft %s was damaged, and has not come back in full yet"):format(status.name))
    elseif takes_part and not one.group:try_read(function() return true end) then
      core.error(UNAVAILABLE, ("raft %s cannot serve a read: this member does not reach a leader with a majority, or is far behind"):format(
        status.name))
    end
  end
  script.must_serve()
  return { differences = differences[1] and differences }
end)

core.on("vortex.cluster.metrics", function()
  return { text = require("vortex.cluster.metrics").text(core.decode(host.describe()), all_status()) }
end)

core.on("vortex.cluster.add", function(msg)
  local is_new = add(msg)
  publish()
  if is_new and select(2, survey(msg.body.id)) then
    return { text = ("%s was a member before: with an empty folder it is refused, and needs a new id.\n"):format(msg.body.id) }
  end
  return {}
end)

-- The data that a new member needs to start.
local function join_reply(members, version)
  local known = core.decode(host.describe())
  return { cluster = known.cluster, founders = known.founders, members = members, version = version, scripts = script.for_new_member() }
end

-- A member that asks to join has an empty folder. If it had the id of a founding member, it could count as part of a group's first majority
-- without having that majority's log. With the id of any other former member, those that have met that one would refuse it.
local function must_have_unused_id(body)
  local id, known = check_id(body), core.decode(host.describe())
  if has(known.founders, id) then
    core.error(PRECONDITION, ("%s is the id of a founding member, whose data is not in this folder: choose a new id"):format(id))
  end
  local runs = known.peers[id] and known.peers[id].connected -- then it has lost nothing, and keeps its address
  if not runs and body.has_folder ~= true and select(2, survey(id)) then
    core.error(PRECONDITION, ("%s has been a member, whose data is not in this folder: choose a new id%s"):format(
      id, known.members[id] and ", and remove " .. id or ""))
  end
end

core.on("vortex.cluster.join", function(msg)
  must_have_unused_id(msg.body)
  add(msg, true)
  return join_reply(current_members())
end)

core.on("vortex.cluster.enter", function(msg)
  must_have_unused_id(msg.body)
  local members, version = current_members()
  if not members[msg.body.id] or members[msg.body.id] ~= msg.body.address or has(leaving, msg.body.id) then
    core.error(PRECONDITION, "no member of this id and address has been added") -- app/join.c knows this text
  end
  log_request(msg, "to enter as " .. msg.body.id)
  return join_reply(members, version)
end)

--- Answered when the removal is committed. The member ends a little later, when it has left all groups.
core.on("vortex.cluster.remove", function(msg)
  log_request(msg, "to remove " .. check_id(msg.body))
  group:propose { kind = "leave", id = msg.body.id }
  publish()
  return {}
end)

core.on("vortex.cluster.progress", function(msg)
  local id, groups = check_id(msg.body), {}
  local report = require("vortex.cluster.progress")[msg.body.change] or core.error(MALFORMED, "change: add or remove expected")
  local led, met = survey(id)
  for i, one in ipairs(raft.declared_groups) do
    local name = one.group:status().name
    local status = led[name]
    groups[i] = {
      name = name,
      follows = one.follows,
      status = status,
      votes = status and has(status.voters, id),
      learns = status and has(status.learners, id),
    }
  end
  local text, done = report(id, describe(), groups, met)
  return { text = core.escape(text) .. "\n", done = done }
end)

-- The leader of each group, as text.
local function leaders()
  local list = {}
  for i, one in ipairs(raft.declared_groups) do
    list[i] = ("%s is led by %s"):format(one.group:status().name, one.group:leader() or "nobody that it knows")
  end
  return table.concat(list, ", ")
end

core.on("vortex.cluster.transfer", function(msg)
  local to, known = msg.body.id, core.decode(host.describe())
  if to ~= nil and known.members[to] == nil then
    core.error(PRECONDITION, ("%s is no member"):format(to))
  end
  log_request(msg, "to transfer leadership to " .. (to or "another member"))
  local led = to and survey(to) or {}
  local count, failures = transfer_leadership(to, function(status)
    return leads(status) or has((led[status.name] or status).voters, to)
  end)
  if count == 0 and to then
    core.error(PRECONDITION, ("%s votes in no group yet"):format(to))
  elseif count == 0 then
    core.error(PRECONDITION, ("%s leads nothing: %s. Name the member that is to lead"):format(known.node, leaders()))
  elseif failures[1] then
    local first = failures[1]
    local state = first.leader and first.leader .. " still leads" or "no leader is known for"
    core.error(first.err.code, ("%s %s: %s"):format(state, first.name, first.err.text))
  end
  return {}
end)

-- Waits until a snapshot that includes this entry is durable.
local function await_snapshot(one, index, deadline)
  while true do
    local status = one:status()
    if status.snapshot.index >= index then
      return
    elseif not status.snapshot.taking then
      core.error(CRASH, ("raft %s: there is no snapshot of entry %d: the member's log says why"):format(status.name, index))
    elseif core.now() > deadline then
      core.error("timeout", ("raft %s: the snapshot of entry %d is not durable yet"):format(status.name, index))
    end
    core.sleep(0.02)
  end
end

core.on("vortex.cluster.snapshot", function()
  local indexes, notes, deadline = {}, {}, core.now() + SNAPSHOT_TIMEOUT
  for i, one in ipairs(raft.declared_groups) do
    local status = one.group:status()
    indexes[i] = status.applied
    if status.applied <= status.snapshot.index then
      notes[#notes + 1] = ("raft %s: no snapshot taken: nothing was applied here %s\n"):format(
        core.escape(status.name), status.snapshot.index > 0 and "since the last one" or "yet")
    end
    core.raft_snapshot(one.group)
  end
  for i, one in ipairs(raft.declared_groups) do
    await_snapshot(one.group, indexes[i], deadline)
  end
  return { text = notes[1] and table.concat(notes) }
end)

core.on("vortex.cluster.backup", function(msg)
  if msg.body.ticket == nil then
    log_request(msg, "for a backup")
    return script.back_up(function(groups, scripts)
      local warning = script.left_out()
      if warning then
        core.log("warn", warning)
      end
      return { ticket = backup.take(core.decode(host.describe()).cluster, groups, scripts), warning = warning }
    end)
  end
  return { line = backup.line(msg.body.ticket, msg.body.number) }
end)

core.on("vortex.cluster.script", function(msg)
  return {
    text = script.request(msg.body, function(what)
      log_request(msg, what)
    end),
  }
end)

-- Sent by the program when the process is asked to end.
core.on("vortex.leave", function()
  transfer_leadership(nil, leads)
  host.leave()
end)

-- ---- services ----

core.on("vortex.service", function(msg)
  local service, request = msg.body.service, msg.body.request
  local ok, reply = pcall(services.serve, group, service, request)
  if not ok then
    local err = core.is_error(reply) and reply or core.error_new(13, tostring(reply))
    reply = { type = "error", code = err.code, text = err.text }
  end
  reply.in_reply_to = request.msg_id
  core.send(msg.dest, { type = "vortex.served", service = service, reply = reply })
end)
