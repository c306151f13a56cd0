--- Stores long reads in little memory. Each read of a set repeats all elements, so a history grows with the square of its length.
---
--- Each function takes a successful event. If its value is long and has only integers, the event keeps it packed
--- (src/lab/run/packed_list.c), and `event.value` builds an equal value at each use.
local core = require "vortex.core"
local lab = require "vortex.lab.core"

local M = {}

local SHORT = 32 -- up to this many integers stay as they are
local LONG = 1000
local GARBAGE_PERCENT = 3

local array = core.array

local function packer(value_of)
  local meta = {
    __index = function(event, name)
      return name == "value" and value_of(lab.unpack(event.packed)) or nil
    end,
  }
  return function(event, integers)
    event.packed = #integers > SHORT and lab.pack(integers) or nil
    if event.packed then
      event.value = nil
      setmetatable(event, meta)
    end
    -- Long lists are garbage at once. An incremental collector lets them pile up to the size of the history, and the arena keeps that
    -- much for every size of list.
    if #integers > LONG then
      collectgarbage("generational", GARBAGE_PERCENT)
    end
  end
end

local pack_set = packer(array)

--- For reads of a list of elements.
---@param event vortex.Event
function M.set(event)
  if event.f == "read" and type(event.value) == "table" then
    pack_set(event, event.value)
  end
end

-- The integers of a poll are, for each key: the key, the number of its messages, their offsets, and the messages.
local pack_poll = packer(function(integers)
  local msgs, at = core.object {}, 1
  while integers[at] do
    local messages, count = array {}, integers[at + 1]
    for i = 1, count do
      messages[i] = array { integers[at + 1 + i], integers[at + 1 + count + i] }
    end
    msgs[tostring(integers[at])], at = messages, at + 2 + 2 * count
  end
  return array { array { "poll", msgs } }
end)

--- For polls of kafka.
---@param event vortex.Event
function M.log(event)
  if event.f ~= "poll" then
    return
  end
  local integers = {}
  for key, messages in pairs(event.value[1][2]) do -- order-free
    local number = tonumber(key)
    if not number or tostring(number) ~= key or messages == core.null then
      return
    end
    integers[#integers + 1] = number
    integers[#integers + 1] = #messages
    for column = 1, 2 do
      for i = 1, #messages do
        integers[#integers + 1] = messages[i][column]
      end
    end
  end
  pack_poll(event, integers)
end

return M
