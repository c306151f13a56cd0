--- Writes results.edn with Maelstrom's keys (its doc/results.md), one on a line: people's scripts search the file with grep.
local core = require "vortex.core"
local edn = require "vortex.lab.edn"
local run_summary = require "vortex.lab.run_summary"

local M = {}

-- The text of a map from a list of keys and their texts.
local function map(list)
  local entries = {}
  for i = 1, #list, 2 do
    local key = ":" .. list[i] .. " "
    entries[#entries + 1] = key .. tostring(list[i + 1]):gsub("\n", "\n " .. (" "):rep(#key))
  end
  return "{" .. table.concat(entries, ",\n ") .. "}"
end

local function add(list, key, text)
  if text then
    table.move({ key, text }, 1, 2, #list + 1, list)
  end
  return list
end

local function validity(valid)
  return valid == "unknown" and ":unknown" or tostring(valid)
end

local function passes(verdict, kind)
  for _, problem in ipairs(verdict.problems) do
    if problem.kind and problem.kind:find(kind, 1, true) then
      return false
    end
  end
  return true
end

local function counted(of, valid)
  return { "valid?", valid, "count", of.completed, "ok-count", of.ok, "fail-count", of.fail, "info-count", of.info }
end

local function stats(counts, verdict)
  local by_f = {}
  for _, f in ipairs(counts.names) do
    add(by_f, f:gsub("[^%w_-]", "-"), map(counted(counts.by_f[f], counts.by_f[f].ok > 0)))
  end
  return map(add(counted(counts, passes(verdict, "no-success")), "by-f", map(by_f)))
end

local function traffic(sent, received, operations)
  local per_operation = operations and (operations > 0 and sent / operations or 0)
  return map(add({ "send-count", sent, "recv-count", received, "msg-count", sent }, "msgs-per-op", per_operation))
end

local function quantiles(values)
  local parts = {}
  for _, q in ipairs(values and { "0", "0.5", "0.95", "0.99", "1" } or {}) do
    parts[#parts + 1] = values[q] and ("%s %d"):format(q, values[q])
  end
  return values and "{" .. table.concat(parts, ", ") .. "}"
end

local function workload(result)
  local list, set = { "valid?", validity(result.valid) }, result.set
  if set then
    for _, name in ipairs { "attempt", "stable", "lost", "stale", "never_read" } do
      local key = name:gsub("_", "-")
      add(list, key .. "-count", set[name .. "_count"])
      add(list, key, set[name] and edn.value(core.array(set[name])))
    end
    add(list, "duplicated-count", set.duplicate_count)
    add(list, "stable-latencies", quantiles(set.stable_latencies))
    add(list, "lost-latencies", quantiles(set.lost_latencies))
  end
  return map(list)
end

--- The text of the file.
---@param run vortex.lab.Run
---@return string
function M.text(run)
  local counts, facts, verdict = run_summary.count(run.history), run.facts, run.verdict
  local fraction = counts.invoked > 0 and counts.ok / counts.invoked or 1
  local list = {
    "stats", stats(counts, verdict),
    "availability", map { "valid?", passes(verdict, "availability"), "ok-fraction", fraction },
    "net", map {
      "all", traffic(facts.sent, facts.delivered, counts.invoked),
      "clients", traffic(facts.sent - facts.server_messages, facts.delivered - facts.server_delivered),
      "servers", traffic(facts.server_messages, facts.server_delivered, counts.invoked),
      "valid?", true,
    },
    "workload", workload(verdict.workload),
  }
  add(list, "reason", verdict.reason ~= "" and edn.value(verdict.reason))
  return map(add(list, "valid?", validity(verdict.valid))) .. "\n"
end

return M
