--- The file `scripts` of a data folder, one line of JSON. A member starts with the script that it names, not with its own file.
---
---   first     the cluster's first script. No log entry contains it: older versions could not read one
---   hash      the hash of that script which members compare in their hellos
---   active    the script that served last, if it is a later one. The log has it too, but only a majority can tell so
---   changed   a change has begun: the logs have entries that older versions cannot read
---   file      the file of the last start: `id`, and the `paths` of its modules. `replaces`: it is a new script that waits for a majority,
---             as long as the script of this number is active
local bundle = require "vortex.upgrade.bundle"
local core = require "vortex.core"
local native = require "vortex.upgrade.core"
local order = require "vortex.order"
local versions = require "vortex.upgrade.versions"

local host = package.preload["vortex.host"] and require "vortex.host"

local M = {}

--- False if `vortex-lua log` reads the folder.
M.is_member = host ~= nil and host.save_scripts ~= nil

--- The content of the file; nil = there is none.
M.kept = nil

---@type vortex.Bundle? the member's own file; nil = it is a pipe
M.file = nil

--- Whether the main chunk of that file has been run as the cluster's first script.
M.runs_file = true

local function is_bundle(value)
  return type(value) == "table" and math.type(value.number) == "integer" and bundle.pack(bundle.unpack(value)).id == value.id
end

local function parse(text)
  local kept = core.decode(text)
  assert(is_bundle(kept.first) and (kept.active == nil or is_bundle(kept.active)) and type(kept.hash) == "string")
  assert(kept.file == nil or type(kept.file.paths) == "table")
  return kept
end

local function read(path)
  local text, why, is_missing = native.read(path)
  if not text then
    return not is_missing and error(why, 0) or nil
  end
  local ok, kept = pcall(parse, text)
  return ok and kept or error(path .. " is damaged: copy this one file from another member", 0)
end

--- What the folder remembers of a file.
---@param script vortex.Bundle
function M.describe(script)
  local paths = {}
  for name, file in order.sorted_pairs(bundle.unpack(script).modules) do
    paths[name] = utf8.len(name .. file.path) and file.path
  end
  return { id = script.id, paths = paths }
end

-- A file that is missing or has a syntax error ends the start, so that its owner learns of it at once.
local function read_own_file()
  local why
  M.file, why = bundle.read(native.arg[0], M.kept and (M.kept.file or M.describe(M.kept.first)).paths)
  if M.kept then
    why = why or select(2, bundle.compile(bundle.unpack(M.file).main, {}))
    return why and error(why, 0)
  end
end

--- Reads the folder, for script_load(). Returns whether its script runs instead of the file.
function M.open(folder)
  M.kept = read(folder .. "/scripts")
  if M.is_member and M.kept and not M.kept.changed and host.was_downgraded() then -- that version ran any file
    M.forget()
  end
  if M.is_member then
    read_own_file()
  end
  if not M.kept then
    return false
  end
  versions.first = M.kept.first
  native.first_hash(M.kept.hash)
  if M.is_member and M.kept.changed then
    host.refuse_older()
  end
  M.runs_file = not M.kept.active and M.file ~= nil and M.file.id == M.kept.first.id
  if not M.runs_file then
    versions.leave_out_file()
    core.on_init(function()
      versions.serve(assert(versions.get(M.kept.active)))
    end)
  end
  return not M.runs_file
end

--- Makes the running file the cluster's first script, with the modules that it has loaded by now.
function M.found()
  local files = bundle.unpack(M.file)
  for name in pairs(package.loaded) do -- order-free: a set
    local path = type(name) == "string" and not bundle.is_library(name) and not package.preload[name]
      and package.searchpath(name, package.path)
    files.modules[name] = files.modules[name] or (path and bundle.read_file(path)) or nil
  end
  M.file = bundle.pack(files)
  versions.first = bundle.pack(files)
  versions.first.number = 0
  M.kept = { first = versions.first, hash = native.first_hash(), file = M.describe(M.file) }
  M.save()
end

--- Whether the last M.save() has failed.
M.is_unsaved = false

function M.save()
  local why = host.save_scripts(core.encode(M.kept) .. "\n")
  if why and not M.is_unsaved then
    core.log("error", "the script cannot be written into the data folder: " .. why)
  end
  M.is_unsaved = why ~= nil
end

function M.forget()
  M.kept, M.is_unsaved = nil, false
  host.save_scripts(nil)
end

return M
