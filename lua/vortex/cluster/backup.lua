--- A backup of a real cluster: the states of its Raft groups, as lines of JSON (src/app/backup.h).
--- The program keeps it, and answers the requests for its lines (src/cluster/backup_store.h).
local check = require "vortex.check.core"
local core = require "vortex.core"
local host = require "vortex.host"

local POLL = 0.005 -- seconds between two looks at the child

local M = {}

local taking = false

local DONE = setmetatable({}, {
  __close = function()
    taking = false
  end,
})

local function add_state(one)
  local name = one.group:status().name
  local forked = one.group:read(function(state)
    return host.backup_add(name, function()
      return (one.head or "") .. check.freeze(one.snapshot and one.snapshot(state) or state, "state")
    end)
  end)
  if not forked then
    core.error(11, "no process can be forked for the backup: is there enough memory?")
  end
  while host.backup_is_encoding() do
    core.sleep(POLL)
  end
end

--- Takes a backup of each group's current state, with the effects of all answered requests. Returns the ticket for its lines.
---@param cluster string its id
---@param opened table[] vortex.raft's
---@param scripts? string the cluster's scripts, as in the data folder
---@return string
function M.take(cluster, opened, scripts)
  while taking or not host.backup_begin() do
    core.sleep(POLL)
  end
  taking = true
  local _ <close> = DONE
  for _, one in ipairs(opened) do
    add_state(one)
  end
  local ticket = ("%016x"):format(core.random()) -- so that it never fits a backup of another member
  host.backup_finish(core.encode { backup = 1, cluster = cluster, groups = #opened, scripts = scripts }, ticket)
  return ticket
end

--- Refuses a request for a line that the program does not have.
function M.line()
  core.error(22, "this backup is not kept any more: another one was begun, or nobody asked for a minute")
end

--- Drops a backup that has not been requested for a minute.
function M.expire()
  if not taking then
    host.backup_expire()
  end
end

return M
