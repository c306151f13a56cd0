--- A backup of a real cluster: the states of its Raft groups, as lines of JSON (src/app/backup.h).
--- A forked child encodes each state, and a line is made only when it is asked for, so the member goes on serving.
local check = require "vortex.check.core"
local core = require "vortex.core"
local host = require "vortex.host"

local PART = 1 << 20 -- bytes of a state per line
local LIFE = 60 -- seconds until an unfinished download is dropped
local POLL = 0.005 -- seconds between two looks at the child

local M = {}

local kept -- the newest backup: jobs, lines (a text, or a part of a job's), ticket, and time of the last request
local taking = false

local function drop()
  for _, job in ipairs(kept and kept.jobs or {}) do
    job:free()
  end
  kept = nil
end

-- The end of the part that begins at `from`, between two characters.
local function part_end(job, from)
  local stop = math.min(from + PART - 1, job:size())
  while stop < job:size() and job:sub(stop + 1, stop + 1):byte() & 0xC0 == 0x80 do
    stop = stop - 1
  end
  return stop
end

local function add_state(one)
  local job
  one.group:read(function(state)
    job = host.backup_job(function()
      return (one.head or "") .. check.freeze(one.snapshot and one.snapshot(state) or state, "state")
    end)
  end)
  kept.jobs[#kept.jobs + 1] = job or core.error(11, "no process can be forked for the backup: is there enough memory?")
  while not job:size() do
    core.sleep(POLL)
  end
  local name, from = one.group:status().name, 1
  repeat
    local stop = part_end(job, from)
    kept.lines[#kept.lines + 1] = { group = name, job = job, from = from, stop = stop }
    from = stop + 1
  until from > job:size()
end

local DONE = setmetatable({}, {
  __close = function()
    taking, kept.used = false, core.now()
  end,
})

--- Takes a backup of each group's current state, with the effects of all answered requests. Returns the ticket for M.line().
---@param cluster string its id
---@param opened table[] vortex.raft's
---@param scripts? string the cluster's scripts, as in the data folder
---@return string
function M.take(cluster, opened, scripts)
  while taking do
    core.sleep(POLL)
  end
  drop()
  local lines = { core.encode { backup = 1, cluster = cluster, groups = #opened, scripts = scripts } }
  taking, kept = true, { jobs = {}, lines = lines }
  local _ <close> = DONE
  for _, one in ipairs(opened) do
    add_state(one)
  end
  lines[#lines + 1] = core.encode { ["end"] = #lines }
  kept.ticket = ("%016x"):format(core.random()) -- so that it never fits a backup of another member
  return kept.ticket
end

--- A line of a backup; nil after the last one. Raises if the backup was dropped.
function M.line(wanted, number)
  if not kept or kept.ticket ~= wanted then
    core.error(22, "this backup is not kept any more: another one was begun, or nobody asked for a minute")
  end
  kept.used = core.now()
  local line = kept.lines[number]
  return type(line) == "table" and core.encode { group = line.group, state = line.job:sub(line.from, line.stop) } or line
end

--- Drops a backup that has not been requested for LIFE seconds.
function M.expire()
  if kept and not taking and core.now() - kept.used > LIFE then
    drop()
  end
end

return M
