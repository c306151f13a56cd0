-- The verdict of a workload's checker on a history that a test has written.
local core = require "vortex.core"
local format = require "vortex.lab.format"
local run_summary = require "vortex.lab.run_summary"
local verdict = require "vortex.lab.verdict"
local workloads = require "vortex.workload"

local M = {}

function M.judge(name, events, opts)
  local result = verdict.check(workloads.find(name), opts or {}, events)
  local lines = verdict.explain(result.problems, {}, result.warnings)
  for _, line in ipairs(run_summary.operations(run_summary.count(events))) do
    lines[#lines + 1] = line
  end
  run_summary.findings(result, lines)
  local reason, text = core.escape(result.reason), format.text(lines)
  return { valid = result.valid, kind = result.kind, reason = reason, events = result.events, text = text }
end

return M
