--- What befalls a cluster: processes are killed, paused, stopped and restarted; members are replaced; networks are cut, in one or both
--- directions; disks fill up; wall clocks jump; certificates are renewed, and logs rotated.
---
--- Each fault is a function of the trial (run.lua); it returns what was done, for people, and how to undo it; nil if it cannot be done now.
--- A member that has a fault is `struck` until that is undone, and gets no other one.
local json = require "support.json"
local maelstrom = require "support.maelstrom"
local process = require "support.process"
local scratch = require "support.scratch"
local world = require "world"

local M = {}

local END_S = 30 -- for a process that was asked to end
local CHANGE_S = 60 -- for a change of members
local JUNK_BYTES, JUNK_COUNT = 2 * 1024 * 1024, 20 -- writes that need more than one segment, and snapshots

local function members(trial)
  local list = {}
  for i, id in ipairs(trial.cluster.ids) do
    list[i] = trial.cluster[id]
  end
  return list
end

-- Some member without a fault that fits; nil: there is none.
local function pick(trial, fits)
  local free = {}
  for _, m in ipairs(members(trial)) do
    if not m.struck and (not fits or fits(m)) then
      free[#free + 1] = m
    end
  end
  return free[1] and free[trial.random(#free)]
end

local function strike(m)
  m.struck = true
  return m
end

local function restart(m)
  m.log = (m.log or "") .. m.process.stderr_text
  m:restart()
  m.struck = false
end

--- Runs `vortex-lua …` on the member's machine. Returns its first line, or nil and what it said.
function M.command(m, command, ...)
  local words = { table.unpack(m.within or {}) }
  for _, word in ipairs { maelstrom.binary, command, table.unpack(world.admin or {}) } do
    words[#words + 1] = word
  end
  table.move({ ... }, 1, select("#", ...), #words + 1, words)
  local p = process.run({ file = table.remove(words, 1), args = words }, nil, END_S)
  if p.exit_code ~= 0 then
    return nil, p.stderr_text .. table.concat(p.lines, "\n")
  end
  return p.lines[1] or ""
end

--- Where clients on its own machine reach a member.
function M.at(m)
  return "127.0.0.1:" .. m.client_port
end

--- Repeats a command until it is carried out: who has just lost a leader refuses for a while. A removal whose answer came too late is
--- known by the next one, which finds nobody to remove.
function M.insist(m, ...)
  local words, refusal = { ... }, nil
  return process.poll_until(function()
    local line
    line, refusal = M.command(m, table.unpack(words))
    return line or (refusal:find("is no member", 1, true) and refusal)
  end, CHANGE_S, function()
    return table.concat(words, " ") .. ": " .. tostring(refusal)
  end)
end

---- Processes.

function M.kill(trial)
  local m = strike(pick(trial))
  m:kill()
  return "kill " .. m.id, function()
    restart(m)
  end
end

function M.kill_all(trial)
  for _, m in ipairs(members(trial)) do
    strike(m).process:kill "sigkill"
  end
  return "kill all", function()
    for _, m in ipairs(members(trial)) do
      m.process:wait()
      restart(m)
    end
  end
end

function M.pause(trial)
  local m = strike(pick(trial))
  m.process:pause()
  return "pause " .. m.id, function()
    m.process:resume()
    m.struck = false
  end
end

-- Asked to end once it answers: before that, the signal simply kills it.
local function finish(m)
  M.insist(m, "call", M.at(m), '{"type":"vortex.cluster.status"}')
  m.process:kill "sigterm"
  local status, signal = m.process:wait(END_S)
  assert(status == 0 and signal == 0, m.process:about())
end

function M.stop(trial)
  local m = strike(pick(trial))
  finish(m)
  return "stop " .. m.id, function()
    restart(m)
  end
end

--- As for an upgrade: one after the other, each when the one before serves again.
function M.rolling_restart(trial)
  for _, m in ipairs(members(trial)) do
    finish(strike(m))
    restart(m)
    M.insist(m, "call", M.at(m), '{"type":"vortex.cluster.health"}')
  end
  return "rolling restart"
end

---- Members.

local function await_voters(trial, m)
  local wanted = { table.unpack(trial.cluster.ids) }
  table.sort(wanted)
  wanted = table.concat(wanted, " ")
  local seen
  process.poll_until(function()
    local groups = json.decode(M.insist(m, "call", M.at(m), '{"type":"vortex.cluster.status"}')).groups
    for _, group in ipairs(groups) do
      table.sort(group.voters)
      seen = table.concat(group.voters, " ")
      if seen ~= wanted or group.changing then
        return false
      end
    end
    return true
  end, CHANGE_S, function()
    return ("voters %s, not %s"):format(seen, wanted)
  end)
end

--- A new member joins; then another one, that may have been there from the start, is removed.
function M.replace(trial)
  local new = trial.join()
  await_voters(trial, new)
  local old = pick(trial, function(m)
    return m ~= new
  end)
  M.insist(new, "cluster", "remove", M.at(new), old.id)
  local status, signal = old.process:wait(CHANGE_S)
  assert(status == 0 and signal == 0, old.process:about())
  trial.forget(old)
  await_voters(trial, new)
  return ("%s joins, %s is removed"):format(new.id, old.id)
end

---- Network.

local function part(trial, what, is_cut)
  local pairs_cut = {}
  for _, a in ipairs(trial.cluster.ids) do
    for _, b in ipairs(trial.cluster.ids) do
      if a ~= b and is_cut(a, b) then
        world.cut(a, b)
        pairs_cut[#pairs_cut + 1] = { a, b }
      end
    end
  end
  return what, function()
    for _, pair in ipairs(pairs_cut) do
      world.mend(pair[1], pair[2])
    end
  end
end

--- One member is cut off from all others, though not from clients.
function M.partition(trial)
  local id = trial.cluster.ids[trial.random(#trial.cluster.ids)]
  return part(trial, "cut off " .. id, function(a, b)
    return a == id or b == id
  end)
end

--- What one member sends reaches nobody; what others send reaches it.
function M.mute(trial)
  local id = trial.cluster.ids[trial.random(#trial.cluster.ids)]
  return part(trial, "mute " .. id, function(a)
    return a == id
  end)
end

--- Two members do not hear each other, but all others hear both.
function M.bridge(trial)
  local ids = trial.cluster.ids
  local first = trial.random(#ids)
  local one, other = ids[first], ids[first % #ids + 1]
  return part(trial, ("part %s and %s"):format(one, other), function(a, b)
    return a == one and b == other or a == other and b == one
  end)
end

---- Disks.

--- A disk is full while more is written than the log has room for.
function M.full_disk(trial)
  local m = pick(trial, function(m)
    return m.disk
  end)
  if not m then
    return nil
  end
  strike(m)
  for _, other in ipairs(trial.random(2) == 1 and members(trial) or {}) do -- a leader is hit hardest
    M.command(other, "cluster", "transfer", M.at(other), m.id)
  end
  local filler, logged = m.disk .. "/filler", #m:log_text()
  os.execute(("cat /dev/zero >%s 2>/dev/null"):format(filler))
  trial.write_junk(JUNK_BYTES, JUNK_COUNT)
  local noticed = m:log_text():find("the disk is full", logged + 1, true) and " (it noticed)" or ""
  return "fill the disk of " .. m.id .. noticed, function()
    os.remove(filler)
    m.struck = false
  end
end

---- Clocks.

-- As an administrator, or NTP, would set it: a wall clock jumps by a second to some hours, and stays there.
local function jump(trial, direction)
  local m = pick(trial)
  local by_s = direction * math.floor(10 ^ (4 * trial.random()))
  local ahead_s = world.jump(m.id, by_s)
  local earliest = os.time() + ahead_s
  local seen = json.decode(M.insist(m, "call", M.at(m), '{"type":"clock"}')).seconds
  local latest = os.time() + ahead_s
  assert(earliest <= seen and seen <= latest, ("the clock of %s shows %d, not %d to %d"):format(m.id, seen, earliest, latest))
  return ("the clock of %s jumps by %+d s"):format(m.id, by_s)
end

function M.clock_ahead(trial)
  return jump(trial, 1)
end

function M.clock_back(trial)
  return jump(trial, -1)
end

---- Chores.

local NOTES = 400 -- lines that a member logs while its file is rotated
local renewals = 0

--- All members get a new key and certificate. Those that run must show it, and keep their clients.
function M.renew(trial)
  if not world.tls then
    return nil
  end
  renewals = renewals + 1
  local name = ("renewal-%d.test"):format(renewals)
  for _, m in ipairs(members(trial)) do
    world.certify(m.id, name)
    if not m.struck then
      local client = m:connect()
      m.process:kill "sighup"
      M.insist(m, "call", "--tls-name", name, M.at(m), '{"type":"clock"}')
      client:call { type = "clock" }
      client:close()
    end
  end
  return "renew certificates"
end

--- As logrotate does it, while the member logs: each line must be in one of the two files, once.
function M.rotate(trial)
  local m = pick(trial)
  M.insist(m, "call", M.at(m), '{"type":"clock"}')
  local client, old, skipped = m:connect(), m.log_file .. ".1", #m:log_text()
  for i = 1, NOTES do
    if i == NOTES // 4 then
      assert(os.rename(m.log_file, old))
    elseif i == NOTES // 2 then
      m.process:kill "sighup"
    elseif i == NOTES then
      m:expect_log "SIGHUP: reopened"
    end
    assert(client:call({ type = "note", number = i }).type == "note_ok")
  end
  client:close()
  local before, after, count = scratch.read(old), m:log_text(), 0
  m.log = (m.log or "") .. before
  for number in (before:sub(skipped + 1) .. after):gmatch "note (%d+)\n" do
    count = count + 1
    assert(tonumber(number) == count, ("the log of %s has note %s in the place of %d"):format(m.id, number, count))
  end
  assert(count == NOTES and after:find("note " .. NOTES), "the last notes are not in the new log of " .. m.id)
  return "rotate the log of " .. m.id
end

--- Which faults there are here: their functions, and whether they need a cluster without another fault.
function M.deck()
  local deck = {
    { M.kill }, { M.kill }, { M.pause }, { M.pause }, { M.stop }, { M.clock_ahead }, { M.clock_back }, { M.renew }, { M.rotate },
    { M.kill_all, alone = true }, { M.rolling_restart, alone = true }, { M.replace, alone = true },
  }
  if world.isolated then
    for _, fault in ipairs { M.partition, M.partition, M.mute, M.bridge } do
      deck[#deck + 1] = { fault }
    end
    deck[#deck + 1] = { M.full_disk, alone = true }
  end
  return deck
end

return M
