--- Checks an operation of a scenario against its workload. People edit these files, and src/lab/scenario knows no workloads.
local order = require "vortex.order"
local suggest = require "vortex.suggest"

local M = {}

local MEMBERS = { "at_ms", "after_healing_ms", "client", "nth", "f", "value", "final", "probe", "leaves", "more", "process" }

local function is_list(value, least)
  return type(value) == "table" and #value >= least
end

local function is_steps(value)
  for _, step in ipairs(is_list(value, 1) and value or { false }) do
    if not is_list(step, 3) then
      return false
    end
  end
  return true
end

-- Returns the form that the value must have, if it has another one.
local function wanted_value(workload, f, value)
  if f == "cas" then
    return not (is_list(value, 2) and is_list(value[2], 2)) and "[key, [from, to]]"
  elseif workload == "lin-kv" then
    return not is_list(value, f == "read" and 1 or 2) and "[key, value]"
  elseif f == "txn" or f == "send" then
    return not is_steps(value) and "a list of [name, key, value]"
  elseif f == "assign" then
    return not is_list(value, 0) and "a list of keys"
  elseif f == "add" and workload ~= "g-set" then
    return math.type(value) ~= "integer" and "an integer"
  end
  return value == nil and (f == "add" or f == "broadcast" or f == "echo") and "one"
end

local is_member = {}
for _, name in ipairs(MEMBERS) do
  is_member[name] = true
end

--- Returns the first member of an operation that scenarios do not define, with advice. A user's workload may define it.
---@param op table
---@return string?
function M.unknown_member(op)
  for name in order.sorted_pairs(op) do
    if not is_member[name] then
      return ("%s: an operation has no such member; %s"):format(name, suggest.advice(name, MEMBERS))
    end
  end
end

--- Returns the member that is wrong for a workload of the library, with the reason; nil if there is none.
---@param op table
---@param workload vortex.Workload
---@return string?
function M.wrong_member(op, workload)
  local operations = workload.operations or workload.replies
  if not operations[op.f] then
    local names = {}
    for name in order.sorted_pairs(operations) do
      names[#names + 1] = name
    end
    return ("f: %s has no operation %q; %s"):format(workload.name, op.f, suggest.advice(op.f, names))
  end
  local wanted = wanted_value(workload.name, op.f, op.value)
  return M.unknown_member(op) or wanted and ("value: %s needs %s"):format(op.f, wanted) or nil
end

return M
