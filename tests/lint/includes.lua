-- The modules: which module may include which. Change the table together with the picture in docs/architecture.md.
local source = require "source"

local M = {}

local MODULES = {
  base = {},
  json = { "base" },
  raft = { "base" },
  wal = { "base" },
  check = { "base" },
  node = { "json", "base" },
  replica = { "node", "raft", "wal", "json", "base" },
  script = { "replica", "node", "json", "base" },
  host = { "node", "wal", "json", "base" },
  cluster = { "host", "node", "json", "base" },
  process = { "base" },
  sim = { "node", "wal", "json", "base" },
  ["lab/history"] = { "script", "sim", "json", "base" },
  ["lab/checkers"] = { "lab/history", "script", "check", "json", "base" },
  ["lab/scenario"] = { "lab/checkers", "lab/history", "sim", "json", "base" },
  ["lab/run"] = { "lab/scenario", "lab/checkers", "lab/history", "script", "sim", "process", "replica", "node", "raft", "json", "base" },
  ["lab/pool"] = { "lab/run", "lab/scenario", "lab/checkers", "lab/history", "base" },
  ["lab/shrink"] = { "lab/pool", "lab/run", "lab/scenario", "lab/checkers", "lab/history", "json", "base" },
  ["lab/campaign"] = { "lab/shrink", "lab/pool", "lab/run", "lab/scenario", "lab/checkers", "lab/history", "json", "base" },
  app = { "lab/campaign", "lab/shrink", "lab/pool", "lab/run", "lab/scenario", "lab/checkers", "lab/history", "cluster", "host", "sim",
    "process", "script", "replica", "node", "raft", "wal", "json", "check", "base" },
}

---Headers that reach outside, and the modules that may include them. What pure modules really call is the purity lint's.
local LIBRARIES = {
  { "^lua%.h$", "script", "lab", "app" },
  { "^lauxlib%.h$", "script", "lab", "app" },
  { "^lualib%.h$", "script", "lab", "app" },
  { "^luaconf%.h$", "script", "lab", "app" },
  { "^luv/", "app" },
  { "^uv%.h$", "host", "cluster", "app" },
  { "^sys/socket%.h$", "host", "process", "cluster", "app" },
  { "^netinet/", "host", "cluster", "app" },
  { "^arpa/", "host", "cluster", "app" },
  { "^pthread%.h$", "host", "cluster", "app" },
  { "^threads%.h$", "host", "cluster", "app" },
  { "^time%.h$", "host", "process", "cluster", "script", "lab", "app" },
  { "^sys/time%.h$", "host", "process", "cluster", "lab", "app" },
  { "^fcntl%.h$", "host", "process", "cluster", "lab", "app" },
  { "^unistd%.h$", "host", "process", "cluster", "script", "lab", "app" },
  { "^signal%.h$", "host", "process", "cluster", "script", "lab", "app" },
}

local function contains(list, wanted, from)
  for i = from or 1, #list do
    if list[i] == wanted then
      return true
    end
  end
  return false
end

---What is wrong with one #include, or nil.
local function complaint(module, bracket, header)
  if bracket == '"' then
    local target = header:match "^(.+)/"
    if not target or not MODULES[target] then
      return string.format('write "module/file.h": "%s" names no module', header)
    elseif target ~= module and not contains(MODULES[module], target) then
      return string.format("%s may not include %s (it knows: %s)", module, target, table.concat(MODULES[module], " "))
    end
    return nil
  end
  for _, library in ipairs(LIBRARIES) do
    if header:match(library[1]) and not contains(library, module:match "^%w+", 2) then
      return string.format("%s may not include <%s> (only %s)", module, header, table.concat(library, " ", 2))
    end
  end
  return nil
end

---@param sources source[]
---@param report fun(path: string, line: integer, message: string)
function M.check(sources, report)
  for _, s in ipairs(sources) do
    local module = source.module_of(s.path)
    if module and not MODULES[module] then
      report(s.path, 1, module .. " is no module: add it to tests/lint/includes.lua and docs/architecture.md")
    elseif module then
      for number, line in source.lines(s.text) do
        local bracket, header = line:match '^%s*#%s*include%s*(["<])([^">]+)[">]'
        local message = bracket and complaint(module, bracket, header)
        if message then
          report(s.path, number, message)
        end
      end
    end
  end
end

return M
