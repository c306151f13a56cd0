--- Finds the completions of invocations in a history.
local M = {}

--- Maps the position of each invocation to that of its completion. There is none if the history ends before.
---@param history vortex.Event[]
---@return table<integer, integer>
function M.completions(history)
  local open, completion = {}, {}
  for i, event in ipairs(history) do
    local process = event.process
    if process == "nemesis" then -- luacheck: ignore 542
      -- its events have no completions
    elseif event.type == "invoke" then
      open[process] = i
    elseif open[process] then
      completion[open[process]] = i
      open[process] = nil
    end
  end
  return completion
end

--- The position of the completion of one invocation, if there is one.
---@param history vortex.Event[]
---@param invoked integer
---@return integer?
function M.completion(history, invoked)
  local process = history[invoked].process
  for i = invoked + 1, #history do
    if history[i].process == process then
      return i
    end
  end
end

--- Returns the `index`es of invocations for given `index`es of invocations or completions, without duplicates, in the order of `named`.
---@param history vortex.Event[]
---@param named integer[]
---@return integer[]
function M.invocations(history, named)
  local completion, invocation, found, taken = M.completions(history), {}, {}, {}
  for i, event in ipairs(history) do
    if event.type == "invoke" then
      local done = history[completion[i]]
      invocation[event.index] = event.index
      invocation[done and done.index or event.index] = event.index
    end
  end
  for _, index in ipairs(named) do
    local begun = invocation[index]
    if begun and not taken[begun] then
      taken[begun] = true
      found[#found + 1] = begun
    end
  end
  return found
end

--- The `index`es of the first `limit` failed invocations that `is_meant` accepts.
---@param history vortex.Event[]
---@param limit integer
---@param is_meant? fun(invoked: vortex.Event): boolean
---@return integer[]
function M.unsuccessful(history, limit, is_meant)
  local completion, found = M.completions(history), {}
  for i, event in ipairs(history) do
    local done = history[completion[i]]
    local failed = event.type == "invoke" and not (done and done.type == "ok")
    if failed and #found < limit and (not is_meant or is_meant(event)) then
      found[#found + 1] = event.index
    end
  end
  return found
end

return M
