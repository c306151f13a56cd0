-- Durable writes of a real cluster beside the other systems of systems.lua: the same clients and values, in turns within each round.
-- Each client has one request in flight. They have a connection each, or share three, as the clients in one process can.
local running = require "running"
local systems = require "systems"
local tools = require "tools"

local M = {}

local LOADS = { "1", "64", "256", "64/3", "256/3" } -- clients, or clients/connections
local READ_LOADS = { "64", "64/3" }
local VALUE_BYTES = 100
local SECONDS = 3

local SYSTEMS = {
  { key = "vortex", name = "vortex-lua", promise = "synced on a majority; a new leader has every acknowledged write" },
  { key = "etcd", name = "etcd", promise = "the same" },
  { key = "zookeeper", name = "ZooKeeper", promise = "the same", warm_up = 60 }, -- seconds for the JVM's compiler
  { key = "redis", name = "Redis with WAIT", promise = "synced on the primary and received by a replica; a failover may lose the write" },
  { key = "nats", name = "NATS JetStream", promise = "received by a majority, and synced within two minutes" },
}

local function column(rounds, field)
  local values = {}
  for i, round in ipairs(rounds) do
    values[i] = round[field]
  end
  return values
end

---Medians; of errors the sum, of the longest wait the worst.
local function summary(rounds)
  local found = { errors = 0, max = math.max(table.unpack(column(rounds, "max"))) }
  for _, field in ipairs { "rate", "p50", "p99" } do
    found[field] = tools.median(column(rounds, field))
  end
  for _, round in ipairs(rounds) do
    found.errors = found.errors + round.errors
  end
  return found
end

local function row(name, what, load, found)
  return {
    name, what, (load:gsub("/", " over ")), tools.number(found.rate), tostring(found.errors), tools.number(found.p50 / 1000),
    tools.number(found.p99 / 1000), tools.number(found.max / 1000), tools.number(found.ratio),
  }
end

---What a replicated write cannot be spared, at the better of two moments: other work on the machine must not flatter us.
local function floor_now(o, folder, before)
  local write_us, trip_us = tools.run("%s/floor %s", o.work, folder):match "(%S+) (%S+)"
  return {
    write_us = math.min(tonumber(write_us), before and before.write_us or math.huge),
    trip_us = math.min(tonumber(trip_us), before and before.trip_us or math.huge),
  }
end

local function print_floor(p50_us, floor)
  local times = p50_us / (floor.write_us + 2 * floor.trip_us)
  print(("\nOne client of vortex-lua waits for %.0f us (p50): %.1f times what a bare durable write (%.0f us) and two round trips"
    .. " (%.0f us each) take"):format(p50_us, times, floor.write_us, floor.trip_us))
end

---`o`: vortex (the binary), work (a folder with load, floor and others), quick. Prints a table; returns its figures.
function M.measure(o)
  local folder = tools.run("mktemp -d %s/cluster-XXXXXX", o.work):match "%S+"
  local lines = { { "", "", "clients", "per second", "errors", "p50 ms", "p99 ms", "max ms", "vortex-lua / this" } }
  local results, commands = { floor = floor_now(o, folder), reads = {} }, {}
  local function measure(key, load, seconds, mode)
    return running.load("%s %s %g %d %s", commands[key], load, seconds, VALUE_BYTES, mode)
  end
  for _, system in ipairs(SYSTEMS) do
    tools.note("cluster: starting %s", system.name)
    results[system.key], commands[system.key] = {}, systems[system.key](o, folder)
    measure(system.key, "64/3", system.warm_up or 1, "write")
  end
  for _, load in ipairs(LOADS) do
    tools.note("cluster: %s clients", load)
    local rounds = {}
    for round = 1, o.quick and 1 or 5 do
      for i, system in ipairs(SYSTEMS) do
        rounds[i] = rounds[i] or {}
        rounds[i][round] = measure(system.key, load, SECONDS, "write")
      end
    end
    for i, system in ipairs(SYSTEMS) do
      local found = summary(rounds[i])
      found.ratio = i > 1 and tools.ratio(column(rounds[1], "rate"), column(rounds[i], "rate")) or nil
      results[system.key][load] = found
      lines[#lines + 1] = row(system.name, "writes", load, found)
    end
  end
  for _, load in ipairs(READ_LOADS) do
    results.reads[load] = measure("vortex", load, SECONDS, "read")
    lines[#lines + 1] = row("vortex-lua", "linearizable reads", load, results.reads[load])
  end
  running.stop()
  results.floor = floor_now(o, folder, results.floor)
  tools.run("rm -r %s", folder)
  print(("\nReal clusters: three members on this machine, values of %d bytes; \"over 3\" connections, or one for each client\n")
    :format(VALUE_BYTES))
  tools.print_table(lines, { [4] = true, [5] = true, [6] = true, [7] = true, [8] = true, [9] = true })
  print "\nAn acknowledged write is"
  for _, system in ipairs(SYSTEMS) do
    print(("  %-16s %s"):format(system.name, system.promise))
  end
  print_floor(results.vortex["1"].p50, results.floor)
  return results
end

return M
