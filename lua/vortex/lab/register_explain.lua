--- Explains why operations on a register are not linearizable: lists the operations around the one that fits into no order and, if there is
--- a short proof, states it in a sentence.
---
--- An operation that read the value v is impossible if all writes of v that began before its end had been overwritten before its beginning.
--- Two facts prove that. Either a write of another value began after they had ended, and ended before the operation began. Or a process
--- read, before the operation began, a value whose writes all began after they had ended.
local completion = require("vortex.lab.history_pairs").completion
local core = require "vortex.core"
local format = require "vortex.lab.format"
local order = require "vortex.order"

local M = {}

local null = core.null
local WINDOW = 10 -- maximal number of operations shown
local STATES_SHOWN = 8
local NEAR = 20000 -- events before the failure in which witnesses are looked for

local function same(a, b)
  return (a == b and math.type(a) == math.type(b)) or (type(a) == "table" and type(b) == "table" and core.encode(a) == core.encode(b))
end

local function proper(value, keyed)
  if keyed then
    value = value[2]
  end
  return value == nil and null or value
end

-- The value that the operation wrote, and the one that it read; nil = none.
local function effect(op, value, answer)
  if op.f == "write" then
    op.writes = value
  elseif op.f == "cas" then
    op.saw = op.outcome == "ok" and value[1] or nil
    op.writes = value[2]
  elseif op.outcome == "ok" then
    op.saw = answer
  end
  if op.outcome == "fail" then
    op.writes, op.failed_to_write = nil, op.writes
  end
  op.argument = value
end

local function operation(history, start, finish, keyed)
  local event, done = history[start], history[finish]
  local outcome = done and done.type or "info"
  local op = { event = event, done = done, f = event.f, outcome = outcome, start = start }
  op.finish = outcome ~= "info" and finish or math.huge
  effect(op, proper(event.value, keyed), outcome == "ok" and proper(done.value, keyed) or nil)
  return op
end

-- The operations on the key that may matter to `failed`, in the order of their invocations. Times are positions in the history. Of those
-- that ended long before it, only the last attempt of each outcome to write its value is kept: a history may have millions.
local function operations(history, failed, key, keyed)
  local by_position, last, starts, invocations = {}, {}, {}, {}
  local function keep(start, finish)
    by_position[start] = operation(history, start, finish, keyed)
  end
  for i = 1, math.min(#history, failed.finish + NEAR) do
    local event = history[i]
    local process = event.process
    local start = starts[process]
    if event.type == "invoke" and process ~= "nemesis" and (not keyed or same(event.value[1], key)) then
      starts[process], invocations[process] = i, event
    elseif start then
      local invoked = invocations[process]
      starts[process], invocations[process] = nil, nil
      if i >= failed.start - NEAR or event.type == "info" then
        keep(start, i)
      elseif invoked.f ~= "read" then
        local value = proper(invoked.value, keyed)
        if same(invoked.f == "cas" and value[2] or value, failed.saw) then
          last[event.type] = { start, i }
        end
      end
    end
  end
  for _, start in pairs(starts) do -- order-free
    keep(start) -- as of unknown outcome
  end
  for _, positions in pairs(last) do -- order-free
    keep(positions[1], positions[2])
  end
  by_position[failed.start] = failed
  local ops = {}
  for _, op in order.sorted_pairs(by_position) do
    ops[#ops + 1] = op
  end
  return ops, by_position
end

local function name_of(op, test, in_brackets)
  local who = format.who(op.event.process, test)
  local by = in_brackets and "(" .. who:gsub(" %((.*)%)", ", %1") .. ")" or "by " .. who
  if op.f == "write" then
    return ("the write of %s %s"):format(format.value(op.argument), by)
  elseif op.f == "cas" then
    return ("the cas from %s to %s %s"):format(format.value(op.argument[1]), format.value(op.argument[2]), by)
  end
  return ("the read of %s %s"):format(format.value(op.saw), by)
end

-- Finds, among the writes of `value` that may precede `op`, the one that ended last. Returns the time and the write; 0 if there is none.
local function last_end(ops, value, op)
  local last, writer = 0, nil
  for _, other in ipairs(ops) do
    if other ~= op and other.writes ~= nil and same(other.writes, value) and other.start < op.finish then
      if other.finish >= last then
        last, writer = other.finish, other
      end
    end
  end
  return last, writer
end

local function overwriter(ops, op, ended)
  local found
  for _, other in ipairs(ops) do
    local overwrites = other.outcome == "ok" and other.writes ~= nil and not same(other.writes, op.saw)
    if overwrites and other.start > ended and other.finish < op.start then
      found = other
    end
  end
  return found
end

-- Whether all writes of the value that `other` read began after `ended`.
local function saw_later_value(ops, other, ended)
  local writers = 0
  for _, writer in ipairs(ops) do
    if writer.writes ~= nil and same(writer.writes, other.saw) and writer.start < other.finish then
      if writer.start < ended then
        return false
      end
      writers = writers + 1
    end
  end
  return writers > 0
end

local function observer(ops, op, ended)
  for i = #ops, 1, -1 do
    local other = ops[i]
    local saw_other = other.saw ~= nil and other.saw ~= null and not same(other.saw, op.saw)
    if saw_other and other.finish < op.start and other.finish > ended and saw_later_value(ops, other, ended) then
      return other
    end
  end
end

local function failed_writer(ops, op)
  for i = #ops, 1, -1 do
    if ops[i].start < op.finish and same(ops[i].failed_to_write, op.saw) then
      return ops[i]
    end
  end
end

local function what_it_saw(op)
  return op.f == "cas" and "needs " .. format.value(op.saw) or "saw " .. format.value(op.saw)
end

local function list_of(states, cut)
  local parts = {}
  for i, state in ipairs(states) do
    if i > STATES_SHOWN then
      cut = true
      break
    end
    parts[i] = format.value(state)
  end
  if cut then
    parts[#parts + 1] = "others"
  end
  return #parts > 0 and table.concat(parts, " or ") or "nothing"
end

-- Returns the sentence of the proof, and the operations mentioned in it.
local function prove(ops, op, failure, test, initial)
  local name = name_of(op, test)
  if op.saw ~= nil then
    local value = format.value(op.saw)
    local ended, writer = last_end(ops, op.saw, op)
    if not writer and op.saw ~= null and not same(op.saw, initial) then
      local failed = failed_writer(ops, op)
      if failed then
        return ("%s %s, but %s had failed"):format(name, what_it_saw(op), name_of(failed, test, true)), { failed }
      end
      return ("%s %s, but nobody had written %s"):format(name, what_it_saw(op), value), {}
    end
    local other = overwriter(ops, op, ended)
    if other then
      local form = "%s began after %s had ended, and no write of %s happened in between"
      return form:format(name, name_of(other, test, true), value), { other, writer }
    end
    other = op.start <= NEAR and observer(ops, op, ended) -- it needs all writes
    if other then
      local form = "%s began after %s had ended, which saw a value that was written after all writes of %s"
      return form:format(name, name_of(other, test, true), value), { other, writer }
    end
  end
  if failure.states_cut and #failure.states == 0 then
    return ("no order fits the operations up to the end of %s"):format(name), {}
  end
  local possible = list_of(failure.states or {}, failure.states_cut)
  return ("no order has a place for %s: before it the value can only be %s"):format(name, possible), {}
end

local OUTCOME = { ok = "ok", fail = "failed", info = "unknown outcome" }

local function row(op, marked, test)
  local asked, got = op.f, OUTCOME[op.outcome]
  if op.f == "write" then
    asked = "write " .. format.value(op.argument)
  elseif op.f == "cas" then
    asked = ("cas %s to %s"):format(format.value(op.argument[1]), format.value(op.argument[2]))
  elseif op.saw ~= nil then
    got = "got " .. format.value(op.saw)
  end
  local finish = op.finish < math.huge and format.ms(op.done.time) or "…"
  return { marked and "->" or "", format.ms(op.event.time), finish, format.who(op.event.process, test), asked, got }
end

-- The operations around the failure, with those of the proof; the latest ones if there are too many.
local function window(failure, by_position, op, witnesses)
  local wanted, chosen = { [op] = true }, { op }
  local function want(other)
    if other and not wanted[other] then
      wanted[other] = true
      chosen[#chosen + 1] = other
    end
  end
  for _, witness in ipairs(witnesses) do
    want(witness)
  end
  local positions = table.move(failure.ops, 1, #failure.ops, 1, {})
  table.sort(positions, function(a, b)
    return a > b
  end)
  for _, position in ipairs(positions) do
    if #chosen < WINDOW then
      want(by_position[position])
    end
  end
  table.sort(chosen, function(a, b)
    return a.start < b.start
  end)
  return chosen
end

-- The operations of the proof in order, with the impossible one last. Without a proof, those around it.
local function events_of(op, witnesses, chosen)
  local events, others = {}, #witnesses > 0 and witnesses or chosen
  table.sort(others, function(a, b)
    return a.start < b.start
  end)
  for _, other in ipairs(others) do
    if other ~= op then
      events[#events + 1] = other.event.index
    end
  end
  events[#events + 1] = op.event.index
  return events
end

--- Appends the explanation of a failure to `lines`. Returns the sentence, and the events that show it (vortex.workload.Result).
---@param history vortex.Event[]
---@param failure vortex.LinearizableFailure
---@param keyed boolean
---@param test vortex.workload.Test
---@param lines string[]
---@param initial any the register's first value
---@return string sentence
---@return integer[] events
function M.explain(history, failure, keyed, test, lines, initial)
  local op = operation(history, failure.op, completion(history, failure.op), keyed)
  local ops, by_position = operations(history, op, failure.key, keyed)
  local sentence, witnesses = prove(ops, op, failure, test, initial)
  if keyed then
    sentence = ("key %s is not linearizable: %s"):format(format.value(failure.key), sentence)
  else
    sentence = "the register is not linearizable: " .. sentence
  end
  if #lines > 0 then
    lines[#lines + 1] = sentence -- the first sentence is the reason of the verdict
  end
  local rows = { { "", "from", "to ms", "", "", "" } }
  local chosen = window(failure, by_position, op, witnesses)
  for _, other in ipairs(chosen) do
    rows[#rows + 1] = row(other, other == op, test)
  end
  for _, line in ipairs(format.table(rows, { [2] = true, [3] = true })) do
    lines[#lines + 1] = line
  end
  return sentence, events_of(op, witnesses, chosen)
end

return M
