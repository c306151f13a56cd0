--- Fresh globals and modules for a script that shares its Lua state with others. It must not find what an earlier script has left: a member
--- that has restarted since would not find it.
local bundle = require "vortex.upgrade.bundle"

local M = {}

local FUNCTIONS = [[_VERSION assert collectgarbage error getmetatable ipairs next pairs pcall print rawequal rawget rawlen rawset select
  setmetatable tonumber tostring type warn xpcall load loadfile require]]
local LIBRARIES = "coroutine debug io math os package table utf8" -- not `string`: all strings have one metatable

local function copy(from)
  local to = {}
  for key, value in pairs(from) do -- order-free: a copy
    to[key] = value
  end
  return to
end

-- Taken before any script runs.
local functions, libraries, metatable = { string = string }, {}, getmetatable(_G)
local built_in, searchers = copy(package.preload), copy(package.searchers)
for name in FUNCTIONS:gmatch "%S+" do
  functions[name] = _G[name]
end
for name in LIBRARIES:gmatch "%S+" do
  libraries[name] = copy(_G[name])
end

-- Asks the searchers of a script's `package`. Those of Lua look at the paths of the real one. Returns a loader and its path, or raises.
local function search(name, own)
  local tried = {}
  for _, searcher in ipairs(own.searchers) do
    local path, cpath = package.path, package.cpath
    package.path, package.cpath = own.path, own.cpath
    local ok, loader, found_at = pcall(searcher, name)
    package.path, package.cpath = path, cpath
    if not ok then
      error(loader, 0)
    elseif type(loader) == "function" then
      return loader, found_at
    end
    tried[#tried + 1] = loader
  end
  error(("module '%s' not found:\n\t%s"):format(name, table.concat(tried, "\n\t")), 3)
end

local function new_require(globals, modules)
  local own = globals.package
  own.preload, own.searchers = {}, copy(searchers)
  own.searchers[1] = function(name)
    if own.preload[name] then
      return own.preload[name], ":preload:"
    elseif modules[name] then
      return assert(bundle.compile(modules[name], globals)), modules[name].path
    end
  end
  return function(name)
    if own.loaded[name] then
      return own.loaded[name]
    elseif type(name) ~= "string" or built_in[name] or bundle.is_library(name) then
      return functions.require(name)
    end
    local loader, path = search(name, own)
    if debug.getinfo(loader, "S").what == "main" and select(2, debug.getupvalue(loader, 1)) == _G then -- a file of this machine
      debug.setupvalue(loader, 1, globals)
      modules[name] = type(path) == "string" and bundle.read_file(path) or nil
    end
    local module = loader(name, path)
    if module ~= nil or own.loaded[name] == nil then
      own.loaded[name] = module == nil or module
    end
    return own.loaded[name], path
  end
end

--- Returns the globals for a script.
---@param modules table those of its bundle; others that it requires are added
function M.new(modules)
  local globals, loaded = copy(functions), { string = string }
  for name in LIBRARIES:gmatch "%S+" do
    globals[name] = copy(libraries[name])
    loaded[name] = globals[name]
  end
  globals._G, loaded._G, globals.package.loaded = globals, globals, loaded
  globals.require = new_require(globals, modules)
  function globals.load(chunk, name, mode, ...)
    return functions.load(chunk, name, mode, select("#", ...) == 0 and globals or ...)
  end
  function globals.loadfile(path, mode, ...)
    return functions.loadfile(path, mode, select("#", ...) == 0 and globals or ...)
  end
  function globals.dofile(path)
    return assert(globals.loadfile(path))()
  end
  return setmetatable(globals, metatable)
end

return M
