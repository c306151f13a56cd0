--- Shared by g-counter and pn-counter: clients add to a counter, and the final reads on all nodes must return the sum.
local check = require "vortex.check"
local schema = require "vortex.schema"
local format = require "vortex.lab.format"
local history_pairs = require "vortex.lab.history_pairs"

local M = {}

local SHOWN = 6

local function request(op)
  if op.f == "read" then
    return { type = "read" }
  end
  return { type = "add", delta = op.value }
end

local function complete(op, body)
  if op.f == "read" then
    return body.value
  end
  return op.value
end

local function final()
  return { f = "read", final = true }
end

local function generator(least)
  return function(_, _, rand)
    while true do
      if rand(2) == 0 then
        return { f = "read" }
      end
      local delta = rand(10) - 5
      if delta >= least then -- Maelstrom's g-counter is its pn-counter without negative additions
        return { f = "add", value = delta }
      end
    end
  end
end

local function sums(history)
  local sum, unsure, least, greatest = 0, 0, 0, 0
  for _, event in ipairs(history) do
    if event.f == "add" and event.type == "ok" then
      sum = sum + event.value
    elseif event.f == "add" and event.type == "info" then
      unsure = unsure + 1
      least = least + math.min(event.value, 0)
      greatest = greatest + math.max(event.value, 0)
    end
  end
  return sum, unsure, least, greatest
end

local function possible(ranges)
  local parts = {}
  for i, range in ipairs(ranges) do
    local low, high = format.count(range[1]), format.count(range[2])
    parts[i] = low == high and low or ("%s to %s"):format(low, high)
    if i == 8 and #ranges > 8 then
      parts[i + 1] = "…"
      break
    end
  end
  return table.concat(parts, ", ")
end

-- Finds the first read that the adds begun before its end cannot explain, and the first that misses an add which had been acknowledged
-- before its beginning. Returns the number of reads, and these two with their bounds.
local function check_bounds(history)
  local begun, acked = { up = 0, down = 0 }, { up = 0, down = 0 } -- sums by sign
  local completion, open, count, stale = history_pairs.completions(history), {}, 0, nil
  for i, event in ipairs(history) do
    local process, value = event.process, event.value
    if event.f == "add" and event.type == "invoke" then
      local sign, done = value < 0 and "down" or "up", history[completion[i]]
      open[process] = value
      begun[sign] = begun[sign] + (done and done.type == "fail" and 0 or value)
    elseif event.f == "add" and event.type == "ok" then
      local sign = open[process] < 0 and "down" or "up"
      acked[sign] = acked[sign] + open[process]
    elseif event.f == "read" and event.type == "invoke" then
      open[process] = { up = acked.up, down = acked.down }
    elseif event.f == "read" and event.type == "ok" then
      count = count + 1
      local low, high = open[process].up + begun.down, open[process].down + begun.up
      if type(value) ~= "number" or value < begun.down or value > begun.up then
        return count, { event = event, begun.down, begun.up }
      elseif value < low or value > high then
        stale = stale or { event = event, low, high }
      end
    end
  end
  return count, nil, stale
end

-- A stale read does not convict: the counter may be eventually consistent, and only a final read would tell.
local function judge_by_bounds(history, test)
  local count, wrong, stale = check_bounds(history)
  local result = { valid = true, reason = "", lines = {}, warnings = {} }
  local read = wrong or stale
  if read then
    local event = read.event
    local text = "a read by %s at %s ms saw %s, possible: %s"
    result.reason = text:format(format.who(event.process, test), format.ms(event.time), format.value(event.value), possible { read })
    result.valid, result.kind, result.events = false, "out-of-bounds", { event.index }
    if not wrong and not test.strict then
      result.valid, result.reason = "unknown", "no final read shows whether the counter caught up: " .. result.reason
    end
  elseif count == 0 then
    result.valid, result.reason = "unknown", "no read was answered, so no value of the counter was judged"
  else
    result.summary = { { "counter", ("no final read; %s within bounds"):format(format.plural(count, "read", "reads")) } }
  end
  return result
end

local function judge(history, test)
  local found = check.counter(history)
  if #found.reads == 0 then
    return judge_by_bounds(history, test)
  end
  if found.valid == true then
    return { valid = true, reason = "", lines = {}, warnings = {} }
  elseif found.valid == "unknown" then
    local reason = "too many adds are of unknown outcome to say what the final reads may see"
    return { valid = "unknown", reason = reason, lines = {}, warnings = {} }
  end
  local sum, unsure, least, greatest = sums(history)
  local lines = { ("the acknowledged adds make %s"):format(format.count(sum)) }
  if unsure > 0 then
    lines[1] = ("%s; %s of unknown outcome may change that by %s to %s"):format(
      lines[1],
      format.plural(unsure, "add", "adds"),
      format.count(least),
      format.count(greatest)
    )
  end
  local shown = {}
  for i, read in ipairs(found.wrong) do
    if i > SHOWN then
      break
    end
    shown[i] = read.index
    lines[#lines + 1] = ("the final read by %s saw %s"):format(format.who(read.process, test), format.count(read.value))
  end
  local first = found.wrong[1]
  local reason = ("%s, possible: %s"):format(
    #found.wrong == 1 and ("a final read saw %s"):format(format.count(first.value))
      or ("%s saw wrong sums, the first %s"):format(
        format.plural(#found.wrong, "final read", "final reads"),
        format.count(first.value)
      ),
    possible(found.ranges)
  )
  lines = format.shorten(lines, #found.wrong + 1)
  return { valid = false, kind = "wrong-sum", reason = reason, events = shown, lines = lines, warnings = {} }
end

--- Creates the workload of a counter with additions from `least` to 4.
---@param name string
---@param least integer
---@return vortex.Workload
function M.workload(name, least)
  return {
    name = name,
    replies = schema.workloads[name],
    reusable = false,
    crashes_on_error = true,
    idempotent = {},
    generator = function()
      return generator(least)
    end,
    final = final,
    request = request,
    complete = complete,
    check = judge,
  }
end

return M
