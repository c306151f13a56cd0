--- The scripts that are loaded in this node (src/script/version.h). One of them serves; the others are loaded for their state machines.
local bundle = require "vortex.upgrade.bundle"
local globals = require "vortex.upgrade.globals"
local native = require "vortex.upgrade.core"
local order = require "vortex.order"
local raft = require "vortex.raft"

local CLUSTER_GROUP = "vortex.cluster"

local M = {}

---@class vortex.Version
---@field number integer
---@field handle lightuserdata
---@field groups vortex.Raft.Declaration[]

---@type vortex.Bundle? the cluster's first script
M.first = nil

--- The version that serves: at first the file that the node was started with.
---@type vortex.Version
M.serving = { number = 0, handle = native.file_version, groups = raft.declared_groups }

local loaded = { [0] = M.serving } -- by number
local failures = {} -- by number: why it does not load

--- The node does not run its file.
function M.leave_out_file()
  loaded[0] = nil
end

---@return vortex.Raft.Declaration?
function M.find(version, name)
  for _, declared in ipairs(version.groups) do
    if declared.name == name then
      return declared
    end
  end
end

local function name_twice(version)
  for _, declared in ipairs(version.groups) do
    if declared.name == CLUSTER_GROUP or M.find(version, declared.name) ~= declared then
      return ("raft: there is a group %q already"):format(declared.name)
    end
  end
end

--- Runs a script's main chunk, and its on_init up to the first wait.
---@param script vortex.Bundle
---@param at_origin? boolean it was read on this machine: modules that the bundle lacks are looked for there
---@return vortex.Version?
---@return table|string its files, with the modules that it has found; or why it does not load
function M.load(script, at_origin)
  local files = bundle.unpack(script)
  local env = globals.new(files.modules)
  local chunk, why = bundle.compile(files.main, env)
  if not chunk then
    return nil, why
  end
  rawset(env, "arg", table.move(native.arg, 0, #native.arg, 0, {}))
  if at_origin and native.read(files.main.path) then
    env.arg[0], env.package.path = files.main.path, native.beside(files.main.path) .. env.package.path
  end
  local version, serving_groups = { number = script.number, groups = {} }, raft.declared_groups
  raft.declared_groups = version.groups
  version.handle, why = native.load(script.number, script.name, chunk, table.unpack(native.arg))
  raft.declared_groups = serving_groups
  why = why or name_twice(version)
  return not why and version or nil, why or files
end

--- The version of a script, loaded once.
---@param script? vortex.Bundle nil = the first one
---@return vortex.Version?
---@return string? why it does not load
function M.get(script)
  local number = script and script.number or 0
  script = script or M.first
  if not loaded[number] and not failures[number] then
    local version, why = M.load(script)
    loaded[number] = version
    failures[number] = not version and ("the script %s does not load: %s"):format(bundle.title(script), why) or nil
  end
  return loaded[number], failures[number]
end

--- Opens those of a version's groups that are new to this node.
---@param earlier? table<string, true> the only groups in which this member can have voted before; nil = not known
function M.open_groups(version, earlier)
  for _, declared in ipairs(version.groups) do
    native.open_group(declared.options, declared.group, earlier and not earlier[declared.name])
  end
end

--- Lets a version serve. Groups that it does not declare keep their logs and states, and are not used.
function M.serve(version)
  M.open_groups(version)
  local groups = { (M.find({ groups = raft.declared_groups }, CLUSTER_GROUP)) }
  raft.declared_groups = table.move(version.groups, 1, #version.groups, #groups + 1, groups)
  M.serving = version
  native.serve(version.handle)
end

--- Unloads the versions before the serving one, except those that `is_used` names and one that could not be loaded again.
---@param is_used fun(version: vortex.Version): boolean
function M.sweep(is_used)
  for number, version in order.sorted_pairs(loaded) do
    if number < M.serving.number and (number > 0 or M.first) and not is_used(version) then
      loaded[number] = nil
      native.unload(version.handle)
    end
  end
end

return M
