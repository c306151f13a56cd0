--- Shared by txn-list-append and txn-rw-register: transactions with a few operations on a few keys.
---
--- As in Maelstrom, a transaction has one to `max_txn_length` operations, half of them writes.
local check = require "vortex.check"
local consistency = require "vortex.lab.consistency"
local core = require "vortex.core"
local key_pool = require "vortex.workload.key_pool"
local schema = require "vortex.schema"
local txn_explain = require "vortex.lab.txn_explain"
local format = require "vortex.lab.format"

local M = {}

local LENGTH = 4
local TOLD = 3

local null, array = core.null, core.array

local function models_of(test)
  return consistency.parse(test.consistency_models or "strict-serializable")
end

local function generator(write)
  return function(test)
    models_of(test) -- called here so that an invalid name raises before the run begins
    local length, pool = test.max_txn_length or LENGTH, key_pool.new(test)

    local function operation(rand)
      local key, value = pool:draw(rand)
      return array { value and write or "r", key, value or null }
    end

    return function(_, _, rand)
      local txn = array {}
      for i = 1, 1 + rand(length) do
        txn[i] = operation(rand)
      end
      return { f = "txn", value = txn }
    end
  end
end

local function request(op)
  return { type = "txn", txn = op.value }
end

local function complete(_, body)
  return body.txn == null and array {} or body.txn
end

-- ---- the verdict ----

local function lacks_real_time(test)
  return test.lacks ~= nil and test.lacks[1] == "realtime"
end

-- The anomalies, the worst first. Those that need an append of unknown outcome which no read shows are marked as `presumed`, and come last.
-- Those that need an order which a stored history lacks are left out.
local function find_anomalies(history, test, data, thorough)
  local found = check.transactions(history, { data = data, atomic = true, thorough = thorough })
  local certain = #found > 0 and data == "lists" and check.transactions(history, { data = data, thorough = thorough }) or found
  local anomalies, has = {}, {}
  for _, list in ipairs { certain, found } do
    for _, anomaly in ipairs(list) do
      if not has[anomaly.name] and not (lacks_real_time(test) and anomaly.name:find "%-realtime$") then
        has[anomaly.name], anomaly.presumed = true, list ~= certain
        anomalies[#anomalies + 1] = anomaly
      end
    end
  end
  return anomalies
end

-- A node that dies may leave half of a transaction, unless the model forbids that anybody sees such a half.
local function ruled_out_by(anomaly)
  local out = consistency.ruled_out(anomaly.name)
  if anomaly.presumed then
    local atomic, consistent = consistency.ruled_out "fractured-read", consistency.ruled_out "G-single"
    for name in pairs(out) do -- order-free
      out[name] = atomic[name] or consistent[name]
    end
  end
  return out
end

-- The first of the wanted models that an anomaly of this name violates.
local function first_violated(name, wanted)
  local out = consistency.ruled_out(name)
  for _, model in ipairs(wanted) do
    if out[model] then
      return model
    end
  end
end

-- Sorts the anomalies, each of which violates some models. Returns those that violate a wanted model that no worse anomaly violates, with
-- its name as `violates`; the others; and the set of all violated models.
local function weigh(anomalies, wanted)
  local out, violations, others = {}, {}, {}
  for _, anomaly in ipairs(anomalies) do
    local ruled_out, is_new = ruled_out_by(anomaly), false
    for _, name in ipairs(wanted) do
      if ruled_out[name] and not out[name] then
        anomaly.violates = anomaly.violates or name
      end
    end
    for name in pairs(ruled_out) do -- order-free
      is_new = is_new or not out[name]
      out[name] = true
    end
    if is_new then
      local list = anomaly.violates and violations or others
      list[#list + 1] = anomaly
    end
  end
  return out, violations, others
end

local function conclusion(out, violations, others)
  local left = consistency.strongest(out)
  local last = table.remove(left)
  local text = "none of the models"
  if last then
    text = "at most " .. (#left > 0 and table.concat(left, ", ") .. " or " or "") .. last
  end
  if #others > 0 then
    local names = {}
    for i, anomaly in ipairs(others) do
      names[i] = anomaly.name
    end
    local allowed = #violations == 0 and ", and allowed" or " as well"
    text = ("%s; found%s: %s"):format(text, allowed, table.concat(names, ", "))
  end
  return { "consistency", text }
end

local function size(anomaly)
  if anomaly.is_cycle then
    return ("a cycle of %s"):format(format.plural(#anomaly.witnesses, "transaction", "transactions"))
  end
  return format.plural(anomaly.cases, "case", "cases")
end

local function headline(anomaly)
  return ("%s, %s: not %s"):format(txn_explain.title(anomaly.name), size(anomaly), anomaly.violates)
end

local function convict(history, test, violations, result)
  local first = violations[1]
  for i = 1, math.min(#violations, TOLD) do
    local anomaly = violations[i]
    if i > 1 then
      result.lines[#result.lines + 1] = "also " .. headline(anomaly)
    end
    local events = {}
    local proof = txn_explain.explain(history, anomaly, test, result.lines, events)
    if i == 1 then
      result.events, result.proof = events, proof
    end
  end
  result.valid, result.kind = false, first.name
  result.reason = headline(first)
end

local function same(a, b)
  return a == b or (type(a) == "table" and type(b) == "table" and core.encode(a) == core.encode(b))
end

-- Whether two operations are equal apart from the results of reads. The checker reports values that are not operations.
local function is_answered(op, done)
  if type(op) ~= "table" or type(done) ~= "table" then
    return true
  end
  return op[1] == done[1] and same(op[2], done[2]) and (op[1] == "r" or same(op[3], done[3]))
end

-- Whether a node's reply belongs to another transaction than the request.
local function differs(asked, answered)
  if type(asked) ~= "table" or type(answered) ~= "table" then
    return false
  end
  for i = 1, math.max(#asked, #answered) do
    if not asked[i] or not answered[i] or not is_answered(asked[i], answered[i]) then
      return true
    end
  end
  return false
end

local function find_other_answer(history, test)
  local open, succeeded = {}, 0
  for _, event in ipairs(history) do
    local asked = open[event.process]
    open[event.process] = event.type == "invoke" and event or nil
    if event.type == "ok" and asked then
      succeeded = succeeded + 1
      if differs(asked.value, event.value) then
        local lines = {
          ("%s asked at %s ms:"):format(format.who(event.process, test), format.ms(asked.time)),
          "  " .. format.value(asked.value),
          "and was answered:",
          "  " .. format.value(event.value),
        }
        return { kind = "other-transaction", events = { asked.index }, lines = lines }, succeeded
      end
    end
  end
  return nil, succeeded
end

-- A line for the summary if Maelstrom would find a valid history invalid.
local function disagreement(anomalies, wanted)
  for _, anomaly in ipairs(anomalies) do
    if anomaly.presumed and first_violated(anomaly.name, wanted) then
      return { "Maelstrom", ("would report %s: it counts an append of unknown outcome that no read shows as done"):format(anomaly.name) }
    end
  end
end

-- Why a stored history cannot show that a wanted model holds, or nil.
local function lack(test, wanted, anomalies)
  if #anomalies == 0 and not lacks_real_time(test) then
    return nil -- real time includes the order of every process
  end
  for _, order in ipairs(test.lacks or {}) do
    local model = first_violated("G0-" .. order, wanted)
    if model and (lacks_real_time(test) or not first_violated("G0-realtime", { model })) then
      local what = order == "realtime" and "when transactions began" or "which process ran a transaction"
      return ("nothing is wrong, but %s needs to know %s (--consistency-models names another model)"):format(model, what)
    end
  end
end

local function checker(data)
  return function(history, test)
    local wanted = models_of(test)
    local other, succeeded = find_other_answer(history, test)
    if other then
      other.valid, other.warnings = false, {}
      other.reason = "a transaction was answered with another one than was asked for"
      return other
    end
    local result = { valid = true, reason = "", lines = {}, warnings = {}, events = {} }
    local anomalies = find_anomalies(history, test, data, true)
    local out, violations, others = weigh(anomalies, wanted)
    local as_maelstrom = #violations > 0 and select(2, weigh(find_anomalies(history, test, data, false), wanted)) or {}
    if #as_maelstrom > 0 or (#violations > 0 and test.strict) then
      convict(history, test, #as_maelstrom > 0 and as_maelstrom or violations, result)
    elseif #violations > 0 then
      result.warnings[1] = headline(violations[1]) .. ". Maelstrom's checker lets it pass; --strict shows it"
    elseif succeeded == 0 then
      result.valid, result.reason = "unknown", "no transaction succeeded, so nothing can be said"
      return result
    elseif lack(test, wanted, anomalies) then
      result.valid, result.reason = "unknown", lack(test, wanted, anomalies)
    end
    result.summary = { conclusion(out, violations, others), result.valid == true and disagreement(anomalies, wanted) or nil }
    return result
  end
end

--- Creates a workload whose write operation is called `write`.
---@param name string
---@param write "append"|"w"
---@param data "lists"|"registers"
---@return vortex.Workload
function M.workload(name, write, data)
  return {
    name = name,
    replies = schema.workloads[name],
    clients_per_node = 1,
    reusable = true,
    idempotent = {},
    generator = generator(write),
    request = request,
    complete = complete,
    check = checker(data),
  }
end

return M
