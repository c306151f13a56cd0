--- Real processes of examples/lin_kv.lua under faults, and clients whose history must be linearizable:
---
---   tests/campaigns/chaos/run.sh BINARY [--seconds N] [--seed N] [--clients N] [--tls 1|0] [--keep FOLDER]
---
--- A round is every fault (faults.lua) once or twice in some order, up to two at a time, then peace: all must serve again, and every key is
--- read. Each round is judged by `vortex-lua check` as soon as it is over. Rounds go on until the time is up; there is at least one.
--- What a failure leaves (the history, what the members logged) is kept in FOLDER, by default build/chaos; the end of each log is printed.
local here = arg[0]:match "^(.*)/[^/]*$" or "."
package.path = ("%s/?.lua;%s/../../e2e/?.lua;%s"):format(here, here, package.path)

local uv = require "luv"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"

local clients = require "clients"
local faults = require "faults"
local script_change = require "script_change"
local world = require "world"

local PAUSE_MS = 15 -- of each client between operations, on average
local FAULT_S = 2 -- between one fault and the next, on average
local PEACE_S = 30 -- until clients are served again, and until all has been read
local SERVED = 200 -- operations that show it
local CHECK_S = 300
local LOG_SHOWN = 2500 -- bytes of what each member logged last, after a failure

local options = { seconds = 0, seed = os.time(), clients = 10, tls = 1, keep = "build/chaos" }

local function read_arguments()
  maelstrom.binary = assert(uv.fs_realpath(arg[1] or ""), "usage: run.sh BINARY [--seconds|--seed|--clients|--tls N] [--keep FOLDER]")
  maelstrom.root = assert(uv.fs_realpath(here .. "/../../.."))
  for i = 2, #arg, 2 do
    local name, value = arg[i]:match "^%-%-(%l+)$", arg[i + 1]
    local known = options[name]
    assert(known and value, "no such option, or without a value: " .. arg[i])
    options[name] = type(known) == "number" and assert(math.tointeger(tonumber(value)), arg[i] .. ": a number expected") or value
  end
end

---- The trial: what faults see.

local trial = { random = math.random, gone = {} }

local function say(form, ...)
  print(("%7.1f s  " .. form):format((uv.hrtime() - trial.began) / 1e9, ...))
  io.stdout:flush()
end

-- So that a member can be asked what its wall clock shows, and to log a line.
local CLOCK = [[
vortex.on("clock", function()
  return { seconds = os.time() }
end)
vortex.on("note", function(msg)
  print("note " .. msg.body.number)
  return {}
end)
]]

local function start_cluster()
  trial.cluster = members.start { source = scratch.read(maelstrom.root .. "/examples/lin_kv.lua") .. CLOCK, place = world.place }
  trial.last_id = #trial.cluster.ids
end

function trial.join()
  trial.last_id = trial.last_id + 1
  local id = "n" .. trial.last_id
  return members.join(trial.cluster, id, world.place(id), function(m)
    local first = trial.cluster[trial.cluster.ids[1]]
    faults.insist(first, "cluster", "add", faults.at(first), id .. "=" .. m.address)
  end)
end

--- The member has been removed, and its process has ended.
function trial.forget(m)
  for i, id in ipairs(trial.cluster.ids) do
    if id == m.id then
      table.remove(trial.cluster.ids, i)
      break
    end
  end
  trial.cluster[m.id] = nil
  trial.gone[#trial.gone + 1] = m
  world.run("rm -rf %s", m.data)
end

--- Writes large values that nobody reads, to whoever takes them. Errors are expected.
function trial.write_junk(bytes, count)
  local line = ('{"body":{"type":"write","msg_id":1,"key":"junk","value":"%s"}}' .. "\n"):format(("x"):rep(bytes))
  local taken, client = 0, nil
  for i = 1, count do
    local m = trial.cluster[trial.cluster.ids[i % #trial.cluster.ids + 1]]
    client = client or members.connect(m.client_port, m.host)
    if client then
      client:write(line)
      local reply = client:line()
      if reply and reply.body.type == "write_ok" then
        taken = taken + 1
      else
        client:close()
        client = nil
      end
    end
  end
  say("%d of %d large writes were taken", taken, count)
end

---- A round.

local function shuffled(list)
  for i = #list, 2, -1 do
    local j = trial.random(i)
    list[i], list[j] = list[j], list[i]
  end
  return list
end

local function pass(load, seconds)
  process.let_pass(seconds)
  assert(not load.failure, load.failure)
end

local function undo_all(active)
  while active[1] do
    table.remove(active, 1)()
  end
end

local function torment(load)
  local active, alone = {}, false
  for _, fault in ipairs(shuffled(faults.deck())) do
    if fault.alone or alone then
      undo_all(active)
    elseif #active == 2 then
      table.remove(active, 1)()
    end
    alone = fault.alone
    local what, undo = fault[1](trial)
    if what then
      say("%s", what)
      load:note(what)
      active[#active + 1] = undo
    end
    pass(load, FAULT_S * (0.5 + trial.random()))
  end
  undo_all(active)
end

local function summary(load)
  local parts = {}
  for _, name in ipairs { "read", "write", "cas" } do
    parts[#parts + 1] = ("%s %d ok, %d failed, %d unknown"):format(
      name, load.counts[name .. " ok"] or 0, load.counts[name .. " fail"] or 0, load.counts[name .. " info"] or 0)
  end
  return table.concat(parts, "; ")
end

local function judge(file)
  local p = process.run({ file = maelstrom.binary, args = { "check", "-w", "lin-kv", file } }, nil, CHECK_S)
  assert(p.exit_code == 0, table.concat(p.lines, "\n") .. p.stderr_text)
end

local function all_members()
  local list = {}
  for _, id in ipairs(trial.cluster.ids) do
    list[#list + 1] = trial.cluster[id]
  end
  return list
end

local function round(number)
  local file = scratch.folder() .. "/history.jsonl"
  local load = clients.start {
    members = all_members, count = options.clients, pause_ms = PAUSE_MS, random = trial.random, file = file,
    first_key = trial.last_key or 0,
  }
  trial.load = load
  local end_changes = script_change.start(trial)
  torment(load)
  say("%s", end_changes())
  local before = load.served
  process.wait_until(function()
    return load.served >= before + SERVED
  end, PEACE_S, "service after all faults have ended")
  load:finish()
  process.wait_until(function()
    return load:is_over() or load.failure
  end, PEACE_S, "the last reads")
  load:close()
  assert(not load.failure, load.failure)
  trial.last_key = load.last_key
  say("%s", summary(load))
  judge(file)
  say("round %d: valid", number)
end

---- All of it.

local function keep()
  world.run("mkdir -p %s", options.keep)
  if trial.load then
    trial.load:close()
    world.run("cp %s/history.jsonl %s", scratch.folder(), options.keep)
  end
  for _, list in ipairs { trial.cluster and all_members() or {}, trial.gone } do
    for _, m in ipairs(list) do
      local file <close> = assert(io.open(("%s/%s.log"):format(options.keep, m.id), "w"))
      local log = (m.log or "") .. m:log_text() .. (m.process and m.process.stderr_text or "")
      file:write(log)
      print(("---- %s:\n%s"):format(m.id, log:sub(-LOG_SHOWN)))
    end
  end
end

local function run()
  world.open(options.tls ~= 0)
  start_cluster()
  local number = 0
  repeat
    number = number + 1
    round(number)
  until uv.hrtime() - trial.began > options.seconds * 1e9
  for _, m in ipairs(all_members()) do
    m.process:kill "sigterm"
    assert(m.process:wait(30) == 0, m.process:about())
  end
end

read_arguments()
math.randomseed(options.seed)
trial.began = uv.hrtime()
say("seed %d%s", options.seed, world.isolated and "" or "; no namespaces: without faults of network and disk")
for _, signal in ipairs { "sigint", "sigterm" } do -- the first process of a namespace has to want to end
  uv.new_signal():start(signal, function()
    os.exit(130)
  end)
end
local ok, err = xpcall(run, function(err)
  return type(err) == "string" and err:find "\n" and err or debug.traceback(err)
end)
if not ok then
  say("FAILED: %s", err)
  keep()
  say("history and logs are in %s", options.keep)
end
process.reap()
world.close()
scratch.remove()
os.exit(ok, false)
