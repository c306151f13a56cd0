-- A real cluster of three that takes new keys as fast as it can: how long clients wait at each size, with a table and with a vortex.map as
-- its state. The reference is a cluster that overwrites the same keys, while another program frees a gigabyte, as the child of a
-- snapshot does. A virtual machine may stop its disk while it hands that memory back, so two rows have their files in memory.
local running = require "running"
local tools = require "tools"

local M = {}

local PORT = 23300
local CLIENTS = "64/3"
local STORE = "tests/bench/store.lua " .. (4 << 20)
local BUSY = "while true do end"
local FREES = 'local _ = #("x"):rep(1 << 10):rep(1 << 19); collectgarbage(); require("luv").sleep(60000)'

local function measure(o, row, load)
  tools.note("growth: %s, %d keys", row.name or row.state, row.keys)
  local folder = tools.run("mktemp -d %s/growth-XXXXXX", row.in_memory and "/dev/shm" or o.work):match "%S+"
  local vortex = row.in_memory and ("LD_PRELOAD=%s/sparse.so %s"):format(o.work, o.vortex) or o.vortex
  local ports, pids = running.members({ vortex = vortex }, folder, PORT, 3, STORE .. " " .. row.state)
  tools.run "sleep 3" -- the members zero their first segments
  if row.beside then
    running.start("/dev/null", "lua5.4 -e '%s'", row.beside)
  end
  row.found = running.load("%s/load %s %s %s", o.work, table.concat(ports, ","), CLIENTS, load)
  row.peak_mib = tools.read(("/proc/%s/status"):format(pids[1])):match "VmHWM:%s*(%d+)" / 1024
  running.stop()
  tools.run("rm -r %s", folder)
  return row
end

---`o`: as for cluster.lua. Prints a table; returns its figures.
function M.measure(o)
  local most = o.quick and 1000000 or 3000000
  local rows = {}
  for _, state in ipairs { "table", "map" } do
    for _, keys in ipairs { most // 100, most // 10, most } do
      local text = tools.run("%s tests/bench/key_bytes.lua %s %d </dev/null 2>&1", o.vortex, state, keys)
      rows[#rows + 1] = measure(o, { state = state, keys = keys, bytes = tonumber(text:match "(%d+) bytes a key") }, keys .. " 100 grow")
    end
  end
  for _, row in ipairs {
    { name = "map, a core busy", beside = BUSY },
    { name = "map, files in memory", in_memory = true },
    { name = "map, files in memory, a core busy", in_memory = true, beside = BUSY },
  } do
    row.state, row.keys = "map", most
    rows[#rows + 1] = measure(o, row, most .. " 100 grow")
  end
  rows[#rows + 1] = measure(o, { name = "no growth, 1 GiB freed", state = "table", keys = 1000, beside = FREES }, "20 100 write")
  local lines = { { "state", "keys", "writes/s", "errors", "p99 ms", "longest ms", "bytes a key", "peak MiB" } }
  for i, r in ipairs(rows) do
    lines[i + 1] = {
      r.name or r.state, tostring(r.keys), tools.number(r.found.rate), tostring(r.found.errors), tools.number(r.found.p99 / 1000),
      tools.number(r.found.max / 1000), tostring(r.bytes or "-"), tools.number(r.peak_mib),
    }
  end
  print "\nA growing cluster: 64 clients over 3 connections, keys of 12 bytes, values of 100. Goal for the map: 50 ms\n"
  tools.print_table(lines, { false, true, true, true, true, true, true, true })
  return rows
end

return M
