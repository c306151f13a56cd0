--- Linearizability of strings with get, put and append. Each order of concurrent appends makes another string, which is what the search
--- spends its time on. But all strings that no result of a get begins with behave alike, so they become one state.
local check = require "vortex.check"
local model = require("vortex.check.models").strings

local M = {}

-- Returns a function that tells whether some result of a get begins with a text.
local function beginnings(history)
  local results = {}
  for _, event in ipairs(history) do
    if event.f == "get" and event.type == "ok" and type(event.value) == "string" then
      results[#results + 1] = event.value
    end
  end
  table.sort(results)
  return function(text)
    local from, to = 1, #results + 1
    while from < to do
      local middle = (from + to) // 2
      if results[middle] < text then
        from = middle + 1
      else
        to = middle
      end
    end
    return (results[from] or ""):sub(1, #text) == text
  end
end

local UNREAD = { "a string that nobody read" }

--- Gives the verdict of vortex.check.linearizable with the model `strings`.
---@param history vortex.Event[]
---@param test vortex.workload.Test
---@return vortex.ModelResult
function M.linearizable(history, test)
  local is_read = beginnings(history)
  local function step(text, op)
    if type(text) ~= "string" and op.f ~= "put" then
      return op.f == "append"
    end
    local possible, after = model.step(text, op)
    if not after then
      return possible
    end
    return true, is_read(after) and after or UNREAD
  end
  local init = type(test.initial) == "string" and test.initial or model.init
  return check.linearizable({ init = init, key = model.key, read_only = model.read_only, step = step }, history, test)
end

return M
