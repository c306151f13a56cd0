--- Explains anomalies of transactions: the operations involved, and why no order of the transactions is possible.
local core = require "vortex.core"
local history_pairs = require "vortex.lab.history_pairs"
local format = require "vortex.lab.format"

local M = {}

local null = core.null
local OPS_SHOWN = 8      -- operations shown of a transaction
local TXNS_SHOWN = 8     -- transactions shown of a cycle
local LIST_CHARACTERS = 40

local GLOSSES = {
  ["garbage-read"] = "a value that nobody wrote",
  ["duplicate-elements"] = "an element twice in a list",
  ["cyclic-versions"] = "a register's versions in a circle",
  ["incompatible-order"] = "appends in several orders",
  ["G0"] = "dirty writes",
  ["G1a"] = "aborted read",
  ["dirty-update"] = "a write on top of an aborted one",
  ["G1b"] = "intermediate read",
  ["internal"] = "a transaction that contradicts itself",
  ["future-read"] = "a read of a later write",
  ["G1c"] = "circular information flow",
  ["lost-update"] = "two updates of one version",
  ["G-single"] = "read skew",
  ["fractured-read"] = "half of a transaction",
  ["G-nonadjacent"] = "long fork",
  ["G2-item"] = "write skew",
}

--- The anomaly's name with a short definition.
---@param name string
---@return string
function M.title(name)
  local gloss = GLOSSES[name]
  if not gloss then
    local data, order = name:match "^(.*)%-(%a+)$"
    gloss = order == "realtime" and "against the order of real time" or "against the order within a process"
    gloss = data == "G-single" and (order == "realtime" and "stale read" or "a process that went back") or gloss
  end
  return ("%s (%s)"):format(name, gloss)
end

-- For a long list, shows only its end.
local function value_text(value)
  local text = core.encode(value == nil and null or value)
  if #text > LIST_CHARACTERS and type(value) == "table" and core.is_array(value) then
    local from = #value
    text = core.encode(value[from])
    while from > 1 and #text < LIST_CHARACTERS - 10 do
      from = from - 1
      text = core.encode(value[from]) .. "," .. text
    end
    text = "[…," .. text .. "]"
  end
  return format.shortened(text, 60)
end

-- Describes an operation. `is_known`: the result of a read is known.
local function op_text(op, is_known)
  local key = format.value(op[2])
  if op[1] == "r" then
    return is_known and ("read %s: %s"):format(key, value_text(op[3])) or "read " .. key
  elseif op[1] == "append" then
    return ("append %s to %s"):format(format.value(op[3]), key)
  end
  return ("write %s: %s"):format(key, format.value(op[3]))
end

-- Describes a transaction: all operations, or if there are too many, the relevant ones and their neighbours.
local function txn_text(txn, is_known)
  local parts, skipped = {}, false
  for i, op in ipairs(txn.ops) do
    if #txn.ops <= OPS_SHOWN or txn.wanted[i] then
      parts[#parts + 1] = op_text(op, is_known)
      skipped = false
    elseif not skipped then
      parts[#parts + 1] = "…"
      skipped = true
    end
  end
  return table.concat(parts, ", ")
end

-- The transactions of an anomaly without duplicates, by the positions of their invocations.
local function collect(history, anomaly)
  local txns, by_position = {}, {}
  local function add(position)
    local txn = by_position[position]
    if not txn then
      local done = history[history_pairs.completion(history, position)]
      txn = { event = history[position], done = done, name = "T" .. #txns + 1, wanted = {} }
      txn.ops = done and done.type == "ok" and done.value or txn.event.value
      txns[#txns + 1], by_position[position] = txn, txn
    end
    return txn
  end
  for i, witness in ipairs(anomaly.witnesses) do
    local txn = add(witness.txn)
    if witness.op then
      txn.wanted[witness.op] = true
    end
    if witness.next_op then
      local following = anomaly.witnesses[i % #anomaly.witnesses + 1]
      add(following.txn).wanted[witness.next_op] = true
    end
  end
  return txns, by_position
end

local OUTCOMES = { ok = "", fail = " (failed)", info = " (unknown outcome)" }

local function rows_of(txns, test)
  local rows = { { "", "from", "to ms", "", "" } }
  for i, txn in ipairs(txns) do
    if i > TXNS_SHOWN then
      rows[#rows + 1] = { "…", "", "", "", "" }
      break
    end
    local outcome = txn.done and txn.done.type or "info"
    rows[#rows + 1] = {
      txn.name,
      format.ms(txn.event.time),
      outcome == "info" and "…" or format.ms(txn.done.time),
      format.who(txn.event.process, test),
      txn_text(txn, outcome == "ok") .. OUTCOMES[outcome],
    }
  end
  return format.table(rows, { [2] = true, [3] = true })
end

-- ---- reasons for the order of two transactions ----

local LINKS = {}

function LINKS.ww(a, b, op, next_op, witness)
  if witness.unseen then
    local text = "no read shows that %s appended %s to %s, so that came after %s's %s"
    return text:format(b.name, format.value(next_op[3]), format.value(op[2]), a.name, format.value(op[3]))
  elseif op[1] == "append" then
    local text = "%s appended %s to %s, and %s then %s"
    return text:format(a.name, format.value(op[3]), format.value(op[2]), b.name, format.value(next_op[3]))
  end
  local text = "%s read %s as %s had written it, and wrote it"
  return text:format(b.name, format.value(op[2]), a.name)
end

function LINKS.wr(a, b, op)
  local text = op[1] == "append" and "%s saw in %s the %s that %s had appended" or "%s read %s as the %s that %s had written"
  return text:format(b.name, format.value(op[2]), format.value(op[3]), a.name)
end

function LINKS.rw(a, b, op, next_op, witness)
  local key, value = format.value(op[2]), format.value(next_op[3])
  if next_op[1] == "append" then
    local unseen = witness.unseen and ", which no read shows" or ""
    return ("%s did not see in %s the %s that %s appended%s"):format(a.name, key, value, b.name, unseen)
  elseif witness.inferred then
    local text = "%s read %s as %s, which was there before the %s of %s was written or read"
    return text:format(a.name, key, format.value(op[3]), value, b.name)
  end
  return ("%s read %s as it was before %s wrote %s"):format(a.name, key, b.name, value)
end

function LINKS.process(a, b)
  return ("the process of %s went on with %s"):format(a.name, b.name)
end

function LINKS.realtime(a, b)
  return ("%s had ended at %s ms, and %s began at %s ms"):format(
    a.name,
    format.ms(a.done.time),
    b.name,
    format.ms(b.event.time)
  )
end

local function tell_cycle(anomaly, by_position, lines)
  local witnesses = anomaly.witnesses
  for i, witness in ipairs(witnesses) do
    if i > TXNS_SHOWN then
      lines[#lines + 1] = ("… and so on, back to T1 after %d transactions"):format(#witnesses)
      break
    end
    local a, b = by_position[witness.txn], by_position[witnesses[i % #witnesses + 1].txn]
    local op, next_op = witness.op and a.ops[witness.op], witness.next_op and b.ops[witness.next_op]
    local why = LINKS[witness.kind](a, b, op, next_op, witness)
    lines[#lines + 1] = ("%s came before %s: %s"):format(a.name, b.name, why)
  end
end

-- ---- anomalies without a cycle ----

-- `a` and `b` are the transactions, `op` and `other` their operations.
local SENTENCES = {
  ["garbage-read"] = function(a, op)
    return ("nobody wrote all that %s read from %s"):format(a.name, format.value(op[2]))
  end,
  ["duplicate-elements"] = function(a, op, b, other)
    local text = "%s saw %s in %s more than once, and %s appended it once"
    return text:format(a.name, format.value(other[3]), format.value(op[2]), b.name)
  end,
  ["cyclic-versions"] = function(a, op)
    return ("the value of %s that %s wrote over came from the one that it wrote"):format(format.value(op[2]), a.name)
  end,
  ["incompatible-order"] = function(a, op, b, other)
    if other[1] == "append" then
      local text = "%s did not see in %s what %s appended, %s included, in its order"
      return text:format(a.name, format.value(op[2]), b.name, format.value(other[3]))
    end
    return ("what %s read from %s is not how the list began that %s read"):format(a.name, format.value(op[2]), b.name)
  end,
  ["G1a"] = function(a, op, b, other)
    local text = "%s saw in %s the %s of %s, which had failed"
    return text:format(a.name, format.value(op[2]), format.value(other[3]), b.name)
  end,
  ["dirty-update"] = function(a, op, b, other)
    local text = "%s appended %s to %s after the %s of %s, which had failed"
    return text:format(a.name, format.value(op[3]), format.value(op[2]), format.value(other[3]), b.name)
  end,
  ["G1b"] = function(a, op, b, other)
    local text = "%s saw in %s the %s of %s, which then changed it again"
    return text:format(a.name, format.value(op[2]), format.value(other[3]), b.name)
  end,
  ["internal"] = function(a, op, _, other)
    local text = "%s got %s from %s after its own “%s”"
    return text:format(a.name, value_text(op[3]), format.value(op[2]), op_text(other, true))
  end,
  ["future-read"] = function(a, op, _, other)
    return ("%s read %s from %s before it wrote that"):format(a.name, format.value(other[3]), format.value(op[2]))
  end,
  ["lost-update"] = function(a, op, b)
    local text = "%s and %s read the same version of %s, and both wrote it: one did not know of the other"
    return text:format(a.name, b.name, format.value(op[2]))
  end,
  ["fractured-read"] = function(a, op, _, other)
    local text = "%s saw in %s what a transaction wrote, and in %s what was there before the same transaction"
    return text:format(a.name, format.value(op[2]), format.value(other[2]))
  end,
}

--- Appends the explanation of an anomaly to `lines`, and its events to `events`.
---@param history vortex.Event[]
---@param anomaly vortex.TransactionAnomaly
---@param test vortex.workload.Test
---@param lines string[]
---@param events integer[]
---@return string[] proof the sentences among the lines
function M.explain(history, anomaly, test, lines, events)
  local txns, by_position = collect(history, anomaly)
  for _, line in ipairs(rows_of(txns, test)) do
    lines[#lines + 1] = line
  end
  for _, txn in ipairs(txns) do
    events[#events + 1] = txn.event.index
  end
  local rows = #lines
  if anomaly.is_cycle then
    tell_cycle(anomaly, by_position, lines)
  else
    local first, second = anomaly.witnesses[1], anomaly.witnesses[2]
    local a, b = by_position[first.txn], second and by_position[second.txn]
    lines[#lines + 1] = SENTENCES[anomaly.name](a, a.ops[first.op], b, second and b.ops[second.op])
  end
  return table.move(lines, rows + 1, #lines, 1, {})
end

return M
