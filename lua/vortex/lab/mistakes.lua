--- Collects the mistakes that the nodes notice in their script (struct script_mistake), for the verdict. Clients see only their effects,
--- such as a timeout. The same mistake at the same line is told once, with its count.
local format = require "vortex.lab.format"

local M = {}
M.__index = M

local SHOWN = 5
local TEXT_SHOWN = 300
local RECOVERY = 10 * 1000000000 -- ns for which a fault excuses failed calls after its end: the rest before the final operations

-- The likeliest cause of a failure comes first.
local KINDS = { "raised", "unsendable", "unanswered", "failed", "global" }
local ONCE_PER_NODE = { unanswered = true, global = true }

---@return vortex.lab.Mistakes
function M.new()
  ---@class vortex.lab.Mistakes
  local self = { list = {}, by_place = {}, faults = 0, calm_from = 0 }
  return setmetatable(self, M)
end

--- Notes the beginning or end of a fault.
---@param begins boolean
---@param time integer
function M:fault(begins, time)
  self.faults, self.calm_from = self.faults + (begins and 1 or -1), time + RECOVERY
end

---@param kind string one of KINDS
---@param where string file and line, or ""
---@param text string
---@param node string
---@param time integer
function M:add(kind, where, text, node, time)
  if kind == "failed" and (self.faults > 0 or time < self.calm_from) then
    return
  end
  local place = kind .. where
  local mistake = self.by_place[place]
  if not mistake then
    text = (where ~= "" and where .. ": " or "") .. format.shortened(text, TEXT_SHOWN)
    mistake = { kind = kind, text = text, node = node, time = time, count = 0, nodes = {} }
    self.by_place[place], self.list[#self.list + 1] = mistake, mistake
  end
  if not (ONCE_PER_NODE[kind] and mistake.nodes[node]) then
    mistake.count, mistake.nodes[node] = mistake.count + 1, true
  end
end

local function describe(mistake)
  local count = ONCE_PER_NODE[mistake.kind] and "on " .. format.plural(mistake.count, "node", "nodes")
    or format.plural(mistake.count, "time", "times") .. (mistake.kind == "failed" and " without a fault" or "")
  return ("%s (%s, first on %s at %s ms)"):format(mistake.text, count, mistake.node, format.ms(mistake.time))
end

--- Returns a line for each mistake, and the most serious mistake.
---@return string[] lines
---@return { kind: string, text: string }? first
function M:report()
  local lines, first = {}, nil
  for _, kind in ipairs(KINDS) do
    for _, mistake in ipairs(self.list) do
      if mistake.kind == kind and #lines < SHOWN then
        lines[#lines + 1], first = describe(mistake), first or mistake
      end
    end
  end
  return format.shorten(lines, #self.list), first
end

return M
