--- Checks a stored history with a workload's checker, after making sure that it is a history of that workload.
local consistency = require "vortex.lab.consistency"
local core = require "vortex.core"
local format = require "vortex.lab.format"
local forms = require "vortex.check.forms"
local order = require "vortex.order"
local run_summary = require "vortex.lab.run_summary"
local verdict = require "vortex.lab.verdict"
local workloads = require "vortex.workload"

local M = {}

M.names = workloads.names

local TRANSACTIONS = { ["txn-list-append"] = true, ["txn-rw-register"] = true }

-- What other tools call the operations of a workload.
local ALIASES = {
  ["lin-kv"] = { get = true, put = true, append = true },
  ["txn-list-append"] = { read = true, write = true },
  ["txn-rw-register"] = { read = true, write = true },
}

local ORDERS = {
  sorted = "order        by the times, not that of the file",
  guessed = "order        by the times; where those of several clients are equal it is a guess",
}

--- Raises, with a suggestion, if the workload or the consistency model does not exist. Returns whether the workload has transactions.
---@param name string
---@param consistency_models? string
---@param initial? string
---@return boolean
function M.find(name, consistency_models, initial)
  workloads.find(name)
  if consistency_models then
    consistency.parse(consistency_models)
  end
  if initial and name ~= "lin-kv" and not workloads.is_path(name) then
    error("--initial is for the registers of lin-kv, not for " .. name, 0)
  end
  return TRANSACTIONS[name] == true
end

-- Raises if the operation is of another workload: a checker ignores operations that it does not know, so such a history would seem valid.
-- The operations of a user's workload are known only to its checker.
local function refuse_other(name, event)
  if workloads.is_path(name) then
    return
  end
  local workload = workloads.find(name)
  local operations = workload.operations or workload.replies
  if not operations[event.f] and not (ALIASES[name] or {})[event.f] then
    local known = {}
    for f in order.sorted_pairs(operations) do
      known[#known + 1] = f
    end
    local text = "this is no history of the workload %s: operation %d is %q, not one of %s"
    error(text:format(workload.name, event.index, event.f, table.concat(known, ", ")), 0)
  end
end

-- Checks that every completion follows an invocation of its process, and that a process has only one operation at a time.
local function pair(event, open)
  local process = event.process
  local begun = open[process]
  if not process then
    error(("operation %d has no process, though others have one"):format(event.index), 0)
  elseif event.type == "invoke" then
    if begun then
      local text = "operation %d is begun by process %d, which has not ended operation %d"
      error(text:format(event.index, process, begun.index), 0)
    end
    open[process] = event
    return
  elseif not begun then
    error(("operation %d ends, but process %d has begun none"):format(event.index, process), 0)
  elseif begun.f ~= event.f then
    error(("operation %d, a %s, ends as a %s in operation %d"):format(begun.index, begun.f, event.f, event.index), 0)
  end
  open[process] = nil
end

-- Refuses what no checker can judge. Returns the numbers of operations, as run_summary.operations takes them, and whether keys have a
-- member of their own. All in one pass, since each pass unpacks the history anew.
local function survey(name, history)
  local open = {} -- open invocations by process
  local counts, has_keys = { invoke = 0, ok = 0, fail = 0, info = 0, by_f = {}, names = {} }, false
  local is_packed = type(history) == "userdata"
  for i = 1, #history do
    local event = is_packed and history(i) or history[i] -- without its value, if that saves time
    if event.process ~= "nemesis" then
      local kind, of_f = event.type, counts.by_f[event.f]
      if not of_f then
        refuse_other(name, event)
        of_f = { invoke = 0, ok = 0, fail = 0, info = 0 }
        counts.by_f[event.f], counts.names[#counts.names + 1] = of_f, event.f
      end
      pair(event, open)
      counts[kind], of_f[kind] = counts[kind] + 1, of_f[kind] + 1
      has_keys = has_keys or (kind == "invoke" and event.key ~= nil and event.key ~= core.null)
    end
  end
  table.sort(counts.names)
  return counts, has_keys
end

-- Returns the history in the form that the workload's checker knows, and its counts. Adds to `opts`.
local function prepare(name, history, opts)
  if TRANSACTIONS[name] then
    history, opts.lacks = forms.transactions(history)
  elseif workloads.is_path(name) then
    history = table.move(history, 1, #history, 1, {}) -- a user's checker may change its events
  end
  local counts, has_keys = survey(name, history)
  if name == "lin-kv" then
    local names = counts.by_f
    has_keys = has_keys and not forms.has_keys_in_values(history)
    opts.has_key_members = has_keys
    opts.infer_initial, opts.strings = opts.initial == nil, names.append ~= nil
    if names.append and (names.read or names.write or names.cas) then
      error("append goes with get and put, not with read, write or cas", 0)
    elseif not names.append and (has_keys or names.get or names.put) then
      history = forms.registers(history, has_keys)
    end
  end
  return history, counts
end

-- The result of the workload's checker, or "unknown" where the file does not bear it out.
local function check(workload, history, opts, counts)
  local result = workload.check(history, opts)
  local needs_real_time = result.kind == "nonlinearizable" or (result.kind or ""):find "%-realtime$"
  if result.valid == true and counts.ok == 0 then
    result.valid, result.reason = "unknown", "no operation succeeded, so nothing can be said"
  elseif result.valid == false and opts.order == "guessed" and needs_real_time then
    result.valid, result.reason = "unknown", "the times are too coarse to order the joined files; in one order, " .. result.reason
  end
  result.events = nil -- for pictures, and there are none
  return result
end

--- Returns the verdict. Raises a line of text if the history cannot belong to this workload.
---@param name string the workload's
---@param history vortex.Event[]
---@param opts { failed: "dropped"|"observed", strict: boolean, consistency_models: string?, initial: any, order: string? }
---@return { valid: vortex.Validity, reason: string, text: string }
function M.judge(name, history, opts)
  local events, counts = prepare(name, history, opts)
  local function checker()
    return check(workloads.find(name), events, opts, counts)
  end
  local ok, result = pcall(verdict.check, { check = checker }, opts, events)
  if not ok then
    -- removes the position in the library from errors of the checkers written in C
    error(type(result) == "string" and result:gsub("^vortex/check%.lua:%d+: ", "") or result, 0)
  end
  local lines = verdict.explain(result.problems, {}, result.warnings)
  local operations = run_summary.operations(counts)
  table.move(operations, 1, #operations, #lines + 1, lines)
  run_summary.findings(result, lines)
  lines[#lines + 1] = ORDERS[opts.order]
  return { valid = result.valid, reason = core.escape(result.reason), text = format.text(lines) }
end

return M
