--- Describes a cluster in words, from the point of view of one member: the output of `vortex-lua cluster status`.
local core = require "vortex.core"
local order = require "vortex.order"

local M = {}

local function plural(n, one)
  return ("%d %s%s"):format(n, one, n == 1 and "" or "s")
end

local function connection(known, id)
  local peer = known.peers[id]
  if id == known.node then
    return "this one"
  elseif not peer then
    return "not known yet"
  elseif peer.found_at then
    return "connected at " .. peer.found_at
  end
  return peer.connected and "connected" or peer.why == "" and "connecting" or "no connection: " .. peer.why
end

local function add_members(lines, known)
  local ids, leaving = {}, {}
  for _, id in ipairs(known.leaving) do
    leaving[id] = ", leaving"
  end
  for id in order.sorted_pairs(known.members) do
    ids[#ids + 1] = id
  end
  lines[#lines + 1] = ("cluster %s, %s; seen by %s, start %d"):format(
    known.cluster, plural(#ids, "member"), known.node, known.incarnation)
  for _, id in ipairs(ids) do
    lines[#lines + 1] = ("  %-8s %-24s %s%s"):format(id, known.members[id], connection(known, id), leaving[id] or "")
  end
end

-- The replication progress of a member, as the leader knows it.
local function progress(status, id)
  local peer = status.peers and status.peers[id]
  if id == status.id then
    return ("%d entries, %d applied"):format(status.last, status.applied)
  elseif not peer then
    return ""
  end
  return ("%d entries%s"):format(peer.match, peer.recent and "" or ", silent")
end

local function add_group(lines, status)
  if #status.voters == 0 then
    lines[#lines + 1] = ("group %s: %s has no part in it"):format(status.name, status.id)
    return
  end
  local leader = type(status.leader) == "string" and "led by " .. status.leader or "WITHOUT A LEADER"
  lines[#lines + 1] = ("group %s: %s in term %d, %d entries committed%s"):format(
    status.name, leader, status.term, status.commit, status.changing and ", members are changing" or "")
  table.sort(status.voters)
  for _, id in ipairs(status.voters) do
    lines[#lines + 1] = ("  %-8s votes   %s"):format(id, progress(status, id))
  end
  for _, id in ipairs(status.learners) do
    lines[#lines + 1] = ("  %-8s learns  %s"):format(id, progress(status, id))
  end
  lines[#lines + 1] = status.difference and "  WARNING: " .. status.difference.text
end

---@param known table cluster/cluster.h: cluster_describe; leaving: ids
---@param groups vortex.Raft.Status[]
---@return string
function M.text(known, groups)
  local lines = {}
  add_members(lines, known)
  for _, status in ipairs(groups) do
    add_group(lines, status)
  end
  if not known.segment_in_hand then
    lines[#lines + 1] = "no next segment for the log: it is being made, or the disk is full"
  end
  for i, line in ipairs(lines) do -- the lines contain text from peers and the script
    lines[i] = core.escape(line)
  end
  return (table.concat(lines, "\n") .. "\n"):gsub(" +\n", "\n")
end

return M
