--- Creates pictures of a finished run: an SVG diagram or an HTML report.
local diagram = require "vortex.lab.diagram"
local diagram_scope = require "vortex.lab.diagram_scope"

local M = {}

--- Data of a finished run with its verdict.
---@class vortex.lab.Run
---@field test vortex.workload.Test
---@field history vortex.Event[]
---@field facts vortex.lab.Facts with the journal
---@field verdict { valid: vortex.Validity, reason: string, events: integer[]?, proof: string[]?, text: string }

---@class vortex.lab.Picture
---@field form "diagram"|"report"|"results"
---@field about string the run in one line
---@field command string that shows it again
---@field files table<string, string> what lies in src/lab/page, by name

--- Maximal size of a picture: messages in a report, and initially visible marks. A diagram has only the latter.
M.LIMITS = { messages = 10000, story = 200 }

local VERDICT = { [true] = "VALID", [false] = "INVALID", unknown = "UNKNOWN" }

--- The verdict in one line.
---@param verdict { valid: vortex.Validity, reason: string }
---@return string
function M.headline(verdict)
  return VERDICT[verdict.valid] .. (verdict.reason ~= "" and ": " .. verdict.reason or "")
end

--- Returns the text of a picture.
---@param run vortex.lab.Run
---@param how vortex.lab.Picture
---@return string
function M.draw(run, how)
  if how.form == "report" then
    return require("vortex.lab.html_report").write(run, how)
  elseif how.form == "results" then
    return require("vortex.lab.results").text(run)
  end
  return diagram.draw(
    diagram_scope.new(run, { messages = M.LIMITS.story, story = M.LIMITS.story }),
    { style = how.files["diagram.css"], title = { M.headline(run.verdict), how.about, table.unpack(run.verdict.proof or {}) } }
  )
end

return M
