--- A script with its modules as one value, which log entries, snapshots and the data folder can hold.
local check = require "vortex.check.core"
local core = require "vortex.core"
local native = require "vortex.upgrade.core"
local order = require "vortex.order"

local MAX_BYTES = 2 << 20 -- as JSON: half of what a log entry takes

local M = {}

---@class vortex.Bundle
---@field id string a hash of the sources, wherever they were read
---@field name string the name of the main file
---@field files string { main = file, modules = { name = file } }, file = { path, source }; encoded as a state, since it need not be UTF-8
---@field number? integer of the change that brought it; 0 = the cluster's first script

--- Reads a file. Lua reads CR LF as LF, so both give the same id. Returns nil and the reason if it cannot be read.
function M.read_file(path)
  local source, why = native.read(path)
  return source and { path = path, source = source:byte() == 27 and source or source:gsub("\r\n", "\n") }, why -- 27: compiled
end

--- Whether the program brings this module itself.
function M.is_library(name)
  return name == "vortex" or name:find "^vortex%." ~= nil
end

local function find(name, search_path)
  for pattern in search_path:gmatch "[^;]+" do
    local file = M.read_file((pattern:gsub("%?", { ["?"] = name:gsub("%.", "/") })))
    if file then
      return file
    end
  end
end

-- Adds the modules that a source names behind `require`, also those that it loads late or never.
local function add_named(modules, source, search_path)
  for name in source:gmatch "%f[%w_]require[%s(,]*[\"'%[]+([%w_./%-\128-\255]+)[\"'%]]" do
    local file = not modules[name] and not M.is_library(name) and find(name, search_path)
    if file then
      modules[name] = file
      add_named(modules, file.source, search_path)
    end
  end
end

---@return vortex.Bundle
function M.pack(files)
  local sources = { files.main.source }
  for name, file in order.sorted_pairs(files.modules) do
    sources[name] = file.source
  end
  return {
    id = native.hash(check.freeze(sources, "script")),
    name = core.escape(files.main.path:match "[^/]*$"),
    files = check.freeze(files, "script"),
  }
end

---@param bundle vortex.Bundle
function M.unpack(bundle)
  return check.thaw(bundle.files)
end

--- Reads a script and the modules beside it that it names.
---@param path string
---@param known? table<string, string> more modules, with the paths at which they were found before
---@return vortex.Bundle?
---@return string? why not
function M.read(path, known)
  local main, why = M.read_file(path)
  if not main then
    return nil, why
  end
  local modules, beside = {}, native.beside(path)
  add_named(modules, main.source, beside)
  for name, found_at in order.sorted_pairs(known or {}) do
    modules[name] = modules[name] or find(name, beside) or M.read_file(found_at)
  end
  return M.pack { main = main, modules = modules }
end

--- Compiles a file with these globals. Returns nil and the error if it has one.
function M.compile(file, globals)
  return load(file.source:gsub("^#[^\n]*", ""), "@" .. file.path, "bt", globals)
end

--- Returns the reason if a log entry cannot hold the bundle.
function M.too_large(bundle)
  local size = #core.encode(bundle)
  return size > MAX_BYTES and ("%s and its modules take %d bytes, and the limit is %d"):format(bundle.name, size, MAX_BYTES) or nil
end

--- "kv.lua 1b7e…", for people.
function M.title(bundle)
  return bundle.name .. " " .. bundle.id
end

--- The request of `vortex-lua cluster script FILE`, as JSON. Raises if the file cannot be sent.
function M.request(path)
  local bundle, why = M.read(path)
  why = why or M.too_large(bundle)
  return why and error(why, 0) or core.encode { type = "vortex.cluster.script", files = bundle.files }
end

return M
