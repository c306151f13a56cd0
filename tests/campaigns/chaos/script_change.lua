--- Changes the cluster's script every ten seconds, whatever else befalls it. Each version keeps the values under other keys, and migrates
--- them there: a member that applies an entry with the wrong version loses a write.
local uv = require "luv"
local maelstrom = require "support.maelstrom"
local process = require "support.process"
local scratch = require "support.scratch"

local faults = require "faults"
local world = require "world"

local PERIOD_MS = 10000
local END_S = 90 -- for a command whose member was paused or cut off

local M = {}

local MIGRATE = [[
  migrate = function(old)
    local new = {}
    for key, value in vortex.sorted_pairs(old) do
      new[PREFIX .. tostring(key):match "[^:]*$"] = value
    end
    return new
  end,
]]

local versions = 0

local function next_script(trial)
  versions = versions + 1
  local source, keys = scratch.read(trial.cluster.script):gsub("store%[", "store[PREFIX .. ")
  assert(keys > 0 and source:find "local raft = vortex.raft {\n", "the example has changed")
  return scratch.script((source:gsub("local raft = vortex.raft {\n", ('local PREFIX = "%d:"\n%%0%s'):format(versions, MIGRATE))))
end

local function any_member(trial)
  return trial.cluster[trial.cluster.ids[versions % #trial.cluster.ids + 1]]
end

local function spawn(trial)
  local m = any_member(trial)
  local words = { table.unpack(m.within or {}) }
  for _, word in ipairs { maelstrom.binary, "cluster", "script", faults.at(m), next_script(trial), table.unpack(world.admin or {}) } do
    words[#words + 1] = word
  end
  return process.spawn { file = table.remove(words, 1), args = words }
end

--- Begins the changes; under faults any of them may fail. Returns a function to call when all faults have ended. It stops the changes,
--- makes a last one that must succeed, and returns what was done, for people.
function M.start(trial)
  local timer, commands = uv.new_timer(), {}
  timer:start(PERIOD_MS, PERIOD_MS, function()
    commands[#commands + 1] = spawn(trial)
  end)
  return function()
    timer:close()
    local done = 0
    for _, command in ipairs(commands) do
      local status = command:wait(END_S)
      assert(status == 0 or status == 1, command:about())
      done = done + 1 - status
    end
    local m = any_member(trial)
    faults.insist(m, "cluster", "script", faults.at(m), next_script(trial))
    return ("%d of %d changes of the script were confirmed under faults, and one after them"):format(done, #commands)
  end
end

return M
