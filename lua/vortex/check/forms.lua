--- Shows the histories of other tools in the form that the checkers know. The result is a view, which converts an event when it is read.
--- It changes the events that it gets: a stored history makes a new table each time (src/lab/history/packed.h).
local core = require "vortex.core"

local M = {}

local function view(length, event_at)
  return setmetatable({}, {
    __len = function()
      return length
    end,
    __index = function(_, i)
      return math.type(i) == "integer" and i >= 1 and i <= length and event_at(i) or nil
    end,
  })
end

local REGISTER_NAMES = { get = "read", put = "write" }

local function is_pair(value)
  return type(value) == "table" and #value == 2
end

--- Whether every operation on a register has its key in its value, as Maelstrom and the simulator write it.
---@param history vortex.Event[]
---@return boolean
function M.has_keys_in_values(history)
  for _, event in ipairs(history) do
    local value = event.value
    if event.type == "invoke" and event.process ~= "nemesis" then
      if not is_pair(value) or (event.f == "cas" and (is_pair(value[1]) or not is_pair(value[2]))) then
        return false
      end
    end
  end
  return true
end

--- Registers with get and put, or with the key in a member of its own. A completion may leave out the key of its invocation.
---@param history vortex.Event[]
---@param has_keys boolean
---@return vortex.Event[]
function M.registers(history, has_keys)
  local invoked, left_out = {}, {} -- keys by process, and by position
  for i, event in ipairs(has_keys and history or {}) do
    if event.type == "invoke" and event.process ~= "nemesis" and event.key == nil then
      error(("operation %d has no key, though others have one"):format(event.index), 0)
    elseif event.type == "invoke" then
      invoked[event.process] = event.key
    elseif event.key == nil or event.key == core.null then
      left_out[i] = invoked[event.process]
    end
  end
  return view(#history, function(i)
    local event = history[i]
    event.f = REGISTER_NAMES[event.f] or event.f
    if has_keys and event.process ~= "nemesis" then
      event.value = core.array { left_out[i] or event.key, event.value }
    end
    return event
  end)
end

-- What a transaction and its completion have in common.
local function shape(txn)
  for _, op in ipairs(type(txn) == "table" and txn or {}) do
    if type(op) == "table" and op[1] == "r" then
      op[3] = core.null
    end
  end
  return core.encode(txn)
end

-- Gives each transaction a process of its own. A completion belongs to the oldest open invocation with the same operations; if there are
-- several, the times are uncertain.
local function with_processes(history)
  local open, processes, lacks = {}, {}, { "process" }
  for i, event in ipairs(history) do
    if event.process ~= "nemesis" then
      local text = shape(event.value)
      local waiting = open[text] or {}
      if event.type == "invoke" then
        waiting[#waiting + 1], processes[i] = event.index, event.index
      elseif #waiting == 0 then
        error(("operation %d ends, but no such transaction has begun"):format(event.index), 0)
      else
        lacks = #waiting > 1 and { "realtime", "process" } or lacks
        processes[i] = table.remove(waiting, 1)
      end
      open[text] = waiting[1] and waiting
    end
  end
  return view(#history, function(i)
    local event = history[i]
    event.process = processes[i] or event.process
    return event
  end), lacks
end

-- Puts an invocation before each completion.
local function with_invocations(history)
  return view(2 * #history, function(i)
    local event = history[(i + 1) // 2]
    event.process = event.process or event.index
    event.type = i % 2 == 1 and event.process ~= "nemesis" and "invoke" or event.type
    return event
  end)
end

--- Transactions without processes, or without invocations. Also returns the orders that such a history does not show.
---@param history vortex.Event[]
---@return vortex.Event[]
---@return ("realtime"|"process")[]?
function M.transactions(history)
  local has_process, lacks_process = false, false
  for _, event in ipairs(history) do
    if event.type == "invoke" and event.process == nil and not has_process then
      return with_processes(history)
    elseif event.process ~= "nemesis" then
      has_process, lacks_process = has_process or event.process ~= nil, lacks_process or event.process == nil
      if event.type == "invoke" or (has_process and lacks_process) then
        return history
      end
    end
  end
  return with_invocations(history), { "realtime", lacks_process and "process" or nil }
end

return M
