--- What a new script breaks in a run with `--upgrade`. Checkers accept a request that ends with an error, so they would not object.
local format = require "vortex.lab.format"

local M = {}

--- Returns the reason why the run is invalid; nil = there is none, or the script was not changed.
---@param history vortex.Event[]
---@param errors table<string, integer> how many operations have ended with each
---@param mistakes vortex.lab.Mistakes
---@return string?
function M.reason(history, errors, mistakes)
  if not errors["not-supported"] and not mistakes.list[1] then
    return nil
  end
  local began, supported = nil, {}
  for _, event in ipairs(history) do
    if event.process == "nemesis" then
      began = event.f == "start-upgrade" and event.time or began
    elseif (type(event.error) == "table" and event.error[1] or event.error) == "not-supported" then
      if began and supported[event.f] ~= false then
        return ("since the change of the script, %s is not supported (first at %s ms)"):format(event.f, format.ms(event.time))
      end
      supported[event.f] = false
    end
  end
  for _, mistake in ipairs(began and mistakes.list or {}) do
    if mistake.time >= began and (mistake.kind == "raised" or mistake.kind == "unsendable") then
      return "since the change of the script: " .. mistake.text
    end
  end
end

return M
