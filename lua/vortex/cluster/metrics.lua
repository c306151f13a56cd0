--- Metrics of a cluster member for Prometheus (text format 0.0.4).
local core = require "vortex.core"
local host = require "vortex.host"
local order = require "vortex.order"

local M = {}

local function label(value)
  return (value:gsub('[\\"\n]', { ["\\"] = "\\\\", ['"'] = '\\"', ["\n"] = "\\n" }))
end

local function number(value)
  return type(value) == "boolean" and (value and 1 or 0) or value
end

local function add_head(lines, name, kind, help)
  lines[#lines + 1] = ("# HELP vortex_%s %s"):format(name, help)
  lines[#lines + 1] = ("# TYPE vortex_%s %s"):format(name, kind)
end

--- Appends a metric with its help text, its type, and a value for each label.
local function add(lines, name, kind, help, label_name, values)
  add_head(lines, name, kind, help)
  for key, value in order.sorted_pairs(values) do
    local labels = label_name and ('{%s="%s"}'):format(label_name, label(key)) or ""
    lines[#lines + 1] = ("vortex_%s%s %s"):format(name, labels, number(value))
  end
end

local function add_histogram(lines, name, help, histogram)
  add_head(lines, name, "histogram", help)
  for _, bucket in ipairs(histogram.buckets) do
    lines[#lines + 1] = ('vortex_%s_bucket{le="%s"} %d'):format(name, bucket[1], bucket[2])
  end
  lines[#lines + 1] = ("vortex_%s_sum %s"):format(name, histogram.sum)
  lines[#lines + 1] = ("vortex_%s_count %d"):format(name, histogram.buckets[#histogram.buckets][2])
end

-- Counted from 0: rate() misses the first failure of a series that begins with it.
local FAILURES = { "busy", "disk-full", "no-quorum", "temporarily-unavailable", "timeout", "too-large" }

---@param measured table cluster/cluster.h: cluster_measure
local function add_measured(lines, measured)
  add_histogram(lines, "disk_sync_duration_seconds", "time of a durable write to the disk", measured.syncs)
  add_histogram(lines, "raft_proposal_duration_seconds", "time from a proposal of this member to its result", measured.proposals)
  local failed, disk, tls = measured.failed_proposals, measured.disk, measured.tls
  for _, reason in ipairs(FAILURES) do
    failed[reason] = failed[reason] or 0
  end
  add(lines, "raft_proposals_failed_total", "counter", "proposals of this member that ended without a result", "reason", failed)
  add_head(lines, "connections_refused_total", "counter", "connections that this member refused or ended")
  for port, counts in order.sorted_pairs(measured.rejected) do
    for reason, count in order.sorted_pairs(counts) do
      lines[#lines + 1] = ('vortex_connections_refused_total{port="%s",reason="%s"} %d'):format(port, reason, count)
    end
  end
  add(lines, "log_lines_lost_total", "counter", "lines of the log that its reader did not take", nil, { [""] = measured.log_lost })
  if disk then
    add(lines, "disk_free_bytes", "gauge", "free space on the disk of the data folder", nil, { [""] = disk.free })
    add(lines, "disk_size_bytes", "gauge", "size of that disk", nil, { [""] = disk.size })
  end
  if tls then
    add(lines, "certificate_expiry_timestamp_seconds", "gauge", "when the first certificate in use from this file ends", "file",
      { cert = tls.cert, ca = tls.ca })
    add(lines, "certificate_reload_failed", "gauge", "whether the last SIGHUP found unusable files", nil, { [""] = tls.reload_failed })
  end
end

local function add_differences(lines, groups)
  add_head(lines, "raft_differs_at_index", "gauge", "entry at which a member's replica differs")
  for _, status in ipairs(groups) do
    for _, id in ipairs(status.difference and status.difference.members or {}) do
      lines[#lines + 1] = ('vortex_raft_differs_at_index{group="%s",member="%s"} %d'):format(
        label(status.name), label(id), status.difference.entry)
    end
  end
end

local GROUP_METRICS = {
  { "raft_term", "gauge", "Raft term", function(s) return s.term end },
  { "raft_leader", "gauge", "whether this member leads", function(s) return s.role == "leader" end },
  { "raft_has_leader", "gauge", "whether a leader is known", function(s) return type(s.leader) == "string" end },
  { "raft_commit_index", "gauge", "last entry known to be committed", function(s) return s.commit end },
  { "raft_applied_index", "gauge", "last entry applied here", function(s) return s.applied end },
  { "raft_durable_index", "gauge", "last entry durable here", function(s) return s.durable end },
  { "raft_compared_index", "gauge", "last entry at which the replicas were compared", function(s) return s.compared or 0 end },
  { "raft_excluded", "gauge", "whether this replica differs from a majority", function(s) return (s.difference or {}).excluded or 0 end },
  { "raft_log_bytes", "gauge", "bytes of the log in memory", function(s) return s.log_bytes end },
  { "raft_log_full", "gauge", "whether the disk has no space for the log: proposals are refused", function(s) return s.log_full end },
  { "raft_lost", "gauge", "whether the log was damaged and has not come back in full: no votes", function(s) return s.lost end },
  { "raft_snapshot_bytes", "gauge", "bytes of the last snapshot", function(s) return s.snapshot.bytes end },
  { "raft_proposals_in_flight", "gauge", "proposals of this member without a result", function(s) return s.proposals.in_flight end },
  { "raft_proposals_waiting", "gauge", "proposals of this member that wait", function(s) return s.proposals.waiting end },
  { "raft_voters", "gauge", "voters of the group", function(s) return #s.voters end },
}

local PEER_METRICS = {
  { "peer_connected", "gauge", "whether there is a connection to a member", "connected" },
  { "peer_queued_bytes", "gauge", "bytes that wait for a member", "queued" },
  { "peer_dropped_total", "counter", "lines to a member that were dropped", "dropped" },
}

---@param known table cluster/cluster.h: cluster_describe
---@param groups vortex.Raft.Status[]
---@return string
function M.text(known, groups)
  local lines = {}
  add(lines, "starts_total", "counter", "how often this member has started", nil, { [""] = known.incarnation })
  add(lines, "incarnation", "gauge", "number of this start", nil, { [""] = known.incarnation })
  local members = 0
  for _ in pairs(known.members) do -- order-free: it counts
    members = members + 1
  end
  add(lines, "members", "gauge", "members of the cluster", nil, { [""] = members })
  add(lines, "clients", "gauge", "connections of clients", nil, { [""] = known.clients })
  add(lines, "refused_total", "counter", "connections that claimed to be members and were refused", nil, { [""] = known.refused })
  add(lines, "segment_in_hand", "gauge", "0 while there is no next segment for the log", nil, { [""] = known.segment_in_hand })
  for _, metric in ipairs(GROUP_METRICS) do
    local values = {}
    for _, status in ipairs(groups) do
      values[status.name] = metric[4](status)
    end
    add(lines, metric[1], metric[2], metric[3], "group", values)
  end
  for _, metric in ipairs(PEER_METRICS) do
    local values = {}
    for id, peer in pairs(known.peers) do -- order-free
      values[id] = peer[metric[4]]
    end
    add(lines, metric[1], metric[2], metric[3], "member", values)
  end
  add_differences(lines, groups)
  add_measured(lines, core.decode(host.measure()))
  return table.concat(lines, "\n") .. "\n"
end

return M
