--- The progress of `vortex-lua cluster add` and `remove` in words. Each function returns a text, and whether the command may end: because
--- the change is done, or because the next step is the operator's.
---
--- `known` is cluster_describe() of cluster/cluster.h. `groups` has, for each Raft group, its name, whether it `follows` the members, the
--- `status` of its leader (nil = none answers), and whether the member `votes` or `learns` there.
local M = {}

local function count_members(known)
  local count = 0
  for _ in pairs(known.members) do -- order-free: it counts
    count = count + 1
  end
  return ("The cluster has %d member%s"):format(count, count == 1 and "" or "s")
    .. (count % 2 == 0 and (", and survives no more failures than with %d."):format(count - 1) or ".")
end

--- `met`: the member has been connected before.
function M.add(id, known, groups, met)
  local address, peer = known.members[id], known.peers[id]
  if not address then
    return ("%s is not on the member list of %s yet"):format(id, known.node), false
  elseif not (peer and peer.connected) then
    local step = (met or id == known.node) and "unless it listens there, start it with its own data folder and --address %s"
      or "start it: vortex-lua serve --id " .. id .. " --join HOST:PORT --address %s --data DIR SCRIPT"
    return ("%s is on the member list. Next, %s"):format(id, step:format(address)), true
  end
  for _, group in ipairs(groups) do
    local status = group.status
    if group.follows and not status then
      return ("%s waits for a leader of raft %s"):format(id, group.name), false
    elseif group.follows and (status.changing or not group.votes) then
      local match = status.peers[id] and status.peers[id].match or 0
      return ("%s catches up with raft %s: %d%%"):format(id, group.name, 100 * match // math.max(status.last, 1)), false
    end
  end
  return ("%s votes. %s"):format(id, count_members(known)), true
end

function M.remove(id, known, groups)
  if not known.members[id] then
    return ("%s is removed. Its process ends by itself; then delete its data folder. %s"):format(id, count_members(known)), true
  end
  local names = {}
  for _, group in ipairs(groups) do
    if not group.follows and (group.votes or group.learns) then
      return ("%s is leaving. Next, the script has to remove it from raft %s (raft:change)"):format(id, group.name), true
    elseif group.votes or group.learns or not group.status then
      names[#names + 1] = group.name .. (group.status and "" or " (no leader answers)")
    end
  end
  return ("%s is leaving %s"):format(id, names[1] and "raft " .. table.concat(names, ", ") or "the member list"), false
end

return M
