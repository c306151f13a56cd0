--- A backup of a real cluster: the states of its Raft groups, as lines of JSON (src/app/backup.h).
local check = require "vortex.check.core"
local core = require "vortex.core"

local PART = 1 << 20 -- bytes of a state per line
local LIFE = 60 -- seconds until an unfinished download is dropped

local M = {}

local kept -- the newest backup: lines, ticket, and time of the last request

-- The end of the part that begins at `from`, between two characters.
local function part_end(text, from)
  local stop = math.min(from + PART - 1, #text)
  while stop < #text and text:byte(stop + 1) & 0xC0 == 0x80 do
    stop = stop - 1
  end
  return stop
end

local function add_state(lines, name, text)
  local from = 1
  repeat
    local stop = part_end(text, from)
    lines[#lines + 1] = core.encode { group = name, state = text:sub(from, stop) }
    from = stop + 1
  until from > #text
end

--- Takes a backup of each group's current state, with the effects of all answered requests. Returns the ticket for M.line().
---@param cluster string its id
---@param opened table[] vortex.raft's
---@param scripts? string the cluster's scripts, as in the data folder
---@return string
function M.take(cluster, opened, scripts)
  local lines = { core.encode { backup = 1, cluster = cluster, groups = #opened, scripts = scripts } }
  for _, one in ipairs(opened) do
    add_state(lines, one.group:status().name, one.group:read(function(state)
      return (one.head or "") .. check.freeze(one.snapshot and one.snapshot(state) or state, "state")
    end))
  end
  lines[#lines + 1] = core.encode { ["end"] = #lines }
  -- random, so that it never fits a backup of another member
  kept = { lines = lines, ticket = ("%016x"):format(core.random()), used = core.now() }
  return kept.ticket
end

--- A line of a backup; nil after the last one. Raises if the backup was dropped.
function M.line(wanted, number)
  if not kept or kept.ticket ~= wanted then
    core.error(22, "this backup is not kept any more: another one was begun, or nobody asked for a minute")
  end
  kept.used = core.now()
  return kept.lines[number]
end

--- Drops a backup that has not been requested for LIFE seconds.
function M.expire()
  if kept and core.now() - kept.used > LIFE then
    kept = nil
  end
end

return M
