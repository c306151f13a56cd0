-- Logs the resident memory that a key costs, with the keys and values of `load … grow`: vortex-lua key_bytes.lua table|map KEYS
local vortex = require "vortex"

local function resident_bytes()
  collectgarbage()
  local file <close> = assert(io.open "/proc/self/status")
  return 1024 * file:read("a"):match "RssAnon:%s*(%d+)"
end

local store, keys = arg[1] == "map" and vortex.map() or {}, tonumber(arg[2])
local before = resident_bytes()
for i = 1, keys do
  store[("key%09d"):format(i * 618033989 % 1000000000)] = ("v"):rep(100)
end
print(("%.0f bytes a key"):format((resident_bytes() - before) / keys))
assert(store.key618033989)
