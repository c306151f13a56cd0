--- Checks a stored history with a workload's checker, after making sure that it is a history of that workload.
local consistency = require "vortex.lab.consistency"
local forms = require "vortex.check.forms"
local order = require "vortex.order"
local trial = require "vortex.lab.trial"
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
  sorted = "order        by the times, not that of the file\n",
  guessed = "order        by the times; where those of several clients are equal it is a guess\n",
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

-- Refuses what no checker can judge. Returns the set of all `f`, whether anything succeeded, and whether keys have a member of their own.
local function survey(name, history)
  local open = {} -- open invocations by process
  local names, has_success, has_keys = {}, false, false
  for _, event in ipairs(history) do
    if event.process ~= "nemesis" then
      if not names[event.f] then
        refuse_other(name, event)
        names[event.f] = true
      end
      pair(event, open)
      has_success = has_success or event.type == "ok"
      has_keys = has_keys or event.key ~= nil
    end
  end
  return names, has_success, has_keys
end

-- Returns the history in the form that the workload's checker knows, and whether anything succeeded. Adds to `opts`.
local function prepare(name, history, opts)
  if TRANSACTIONS[name] then
    history, opts.lacks = forms.transactions(history)
  elseif workloads.is_path(name) then
    history = table.move(history, 1, #history, 1, {}) -- a user's checker may change its events
  end
  local names, has_success, has_keys = survey(name, history)
  if name == "lin-kv" then
    opts.infer_initial, opts.strings = opts.initial == nil, names.append
    if names.append and (names.read or names.write or names.cas) then
      error("append goes with get and put, not with read, write or cas", 0)
    elseif not names.append and (has_keys or names.get or names.put) then
      history = forms.registers(history, has_keys)
    end
  end
  return history, has_success
end

local function needs_real_time(kind)
  return kind == "nonlinearizable" or kind:find "%-realtime$"
end

--- Returns the verdict. Raises a line of text if the history cannot belong to this workload.
---@param name string the workload's
---@param history vortex.Event[]
---@param opts { failed: "dropped"|"observed", strict: boolean, consistency_models: string?, initial: any, order: string? }
---@return { valid: vortex.Validity, reason: string, text: string }
function M.judge(name, history, opts)
  local events, has_success = prepare(name, history, opts)
  local ok, result = pcall(trial.judge, name, events, opts)
  if not ok then
    -- removes the position in the library from errors of the checkers written in C
    error(type(result) == "string" and result:gsub("^vortex/check%.lua:%d+: ", "") or result, 0)
  elseif result.valid == true and not has_success then
    result.valid, result.reason = "unknown", "no operation succeeded, so nothing can be said"
  elseif result.valid == false and opts.order == "guessed" and needs_real_time(result.kind or "") then
    result.valid, result.reason = "unknown", "the times are too coarse to order the joined files; in one order, " .. result.reason
  end
  result.text = result.text .. (ORDERS[opts.order] or "")
  return result
end

return M
