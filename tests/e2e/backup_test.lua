--- `vortex-lua cluster backup`, and new clusters that begin with what it wrote.
local lu = require "luaunit"

local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"
local served = require "support.served"
local suite = require "support.suite"

local TestBackup = suite.case "TestBackup"

-- A store, and a second group whose snapshots are not its state; and a service of the cluster's own.
local SOURCE = [[
  local vortex = require "vortex"
  local store = vortex.raft {
    apply = function(state, op) state[op.key] = op.key == "long" and ("ü"):rep(op.value) or op.value end,
  }
  local log = vortex.raft {
    name = "log",
    init = function() return { lines = {}, count = 0 } end,
    apply = function(state, line) state.count = state.count + 1 state.lines[state.count] = line end,
    snapshot = function(state) return state.lines end,
    restore = function(lines) return { lines = lines, count = #lines } end,
  }
  vortex.on("write", function(msg) store:propose { key = msg.body.key, value = msg.body.value } log:propose(msg.body.key) return {} end)
  vortex.on("read", function(msg)
    return store:read(function(state)
      local value = state[msg.body.key]
      return { value = value == ("ü"):rep(700001) and "whole" or value }
    end)
  end)
  vortex.on("count", function() return log:read(function(state) return { count = state.count } end) end)
  vortex.on("ts", function() return { ts = vortex.tso() } end)
]]

local count = 0

-- Returns the file, of a cluster that has been written to. `values`: by key.
local function backup(c, values)
  for key, value in pairs(values) do
    lu.assertEquals(c.n1:call({ type = "write", key = key, value = value }).type, "write_ok")
  end
  count = count + 1
  local file = ("%s/backup_%d"):format(scratch.folder(), count)
  local p = process.run { file = maelstrom.binary, args = { "cluster", "backup", "127.0.0.1:" .. c.n1.client_port, file } }
  lu.assertEquals(p.exit_code, 0, p:about())
  return file
end

local function restored(file, members_count)
  return members.start { source = SOURCE, count = members_count, options = { "--restore", file } }
end

function TestBackup:test_a_new_cluster_begins_with_it()
  local old = members.start { source = SOURCE, count = 2 }
  lu.assertEquals(old.n1:call({ type = "ts" }).ts, 0)
  local file = backup(old, { a = 1, long = 700001 }) -- more than one line
  old.n1:call { type = "write", key = "a", value = 2 } -- not in it
  local c = restored(file, 3)
  lu.assertEquals(c.n2:call({ type = "read", key = "a" }).value, 1)
  lu.assertEquals(c.n3:call({ type = "read", key = "long" }).value, "whole")
  lu.assertEquals(c.n1:call({ type = "count" }).count, 2)
  lu.assertEquals(c.n1:call({ type = "ts" }).ts, 1)
  local status = c.n1:call { type = "vortex.cluster.status" }
  lu.assertNotEquals(status.cluster, old.n1:call({ type = "vortex.cluster.status" }).cluster)

  c.n1:call { type = "write", key = "a", value = 3 }
  for _, id in ipairs(c.ids) do
    c[id]:kill()
  end
  for _, id in ipairs(c.ids) do
    c[id]:restart() -- the same command line: they have a state of their own now
  end
  lu.assertEquals(c.n2:call({ type = "read", key = "a" }).value, 3)
  lu.assertEquals(members.join(c, "n4"):call({ type = "read", key = "a" }).value, 3)
end

function TestBackup:test_members_with_different_ones_refuse_each_other()
  local old = members.start { source = SOURCE, count = 1 }
  local files = { backup(old, { a = 1 }), backup(old, { a = 2 }) }
  local c = members.start { source = SOURCE, count = 2, options = { "--restore", files[1] }, start = false }
  c.n2.args[#c.n2.args - 1] = files[2]
  c.n1:start()
  c.n2:start()
  c.n1.process:expect_stderr "it belongs to another cluster"
end

function TestBackup:test_what_is_no_backup()
  local text = scratch.read(backup(members.start { source = SOURCE, count = 1 }, { a = 1 }))
  local cases = {
    [""] = "its end is missing",
    ["nonsense\n"] = "this is no backup",
    ['{"backup":2}\n'] = "another version",
    [text:gsub("[^\n]*\n$", "")] = "its end is missing",
    [text:gsub("\n[^\n]*\n", "\n", 1)] = "lines are missing",
    [text .. "{}\n"] = "a damaged one",
  }
  for wrong, words in pairs(cases) do
    count = count + 1
    local c = members.start { source = SOURCE, count = 1, start = false, options = { "--restore", scratch.file("wrong_" .. count, wrong) } }
    local p = process.run { file = maelstrom.binary, args = c.n1.args }
    lu.assertEquals(p.exit_code, 1)
    lu.assertStrContains(p.stderr_text, words)
  end
end

-- It is taken by the first member that can, and what that one holds is nothing that the others know.
function TestBackup:test_members_that_cannot_take_it_are_passed_over()
  local c = members.start { source = SOURCE, count = 1 }
  c.n1:call { type = "write", key = "a", value = 1 }
  local other = members.start { source = SOURCE, count = 2, start = false }
  other.n1:start() -- without n2 it can do nothing
  local at = ("127.0.0.1:%d,127.0.0.1:%d"):format(other.n1.client_port, c.n1.client_port)
  local file = scratch.folder() .. "/backup_of_the_second"
  local p = process.run { file = maelstrom.binary, args = { "cluster", "backup", at, file } }
  lu.assertEquals(p.exit_code, 0, p:about())
  lu.assertEquals(restored(file, 1).n1:call({ type = "read", key = "a" }).value, 1)
end

function TestBackup:test_a_ticket_is_of_one_member_and_one_start()
  local c = members.start { source = SOURCE, count = 2 }
  local ticket = c.n1:call({ type = "vortex.cluster.backup" }).ticket
  lu.assertStrContains(c.n1:call({ type = "vortex.cluster.backup", ticket = ticket, number = 1 }).line, '"backup":1')
  c.n2:call { type = "vortex.cluster.backup" }
  lu.assertEquals(c.n2:call({ type = "vortex.cluster.backup", ticket = ticket, number = 1 }).code, 22)
  c.n1:kill()
  c.n1:restart()
  c.n1:call { type = "vortex.cluster.backup" }
  lu.assertEquals(c.n1:call({ type = "vortex.cluster.backup", ticket = ticket, number = 1 }).code, 22)
end

-- Runs a shell command in a new folder, where `backup FILE` asks this member.
local function shell(m, command)
  count = count + 1
  local dir = scratch.file(("shell_%d/empty"):format(count), ""):match "(.*)/"
  local text = ('set -e; umask 0; backup() { "$0" cluster backup %s "$1"; }; %s'):format(m:at(), command)
  return process.run({ file = "sh", args = { "-c", text, maelstrom.binary }, cwd = dir }, nil, 60), dir
end

function TestBackup:test_stdout_pipes_and_links()
  local c = members.start { source = SOURCE, count = 1 }
  c.n1:call { type = "write", key = "long", value = 700001 }
  local p, dir = shell(c.n1, [[
    touch file.part; backup file
    backup - | cmp - file
    mkfifo pipe; cmp pipe file & backup pipe; wait $!; test -p pipe
    backup /dev/fd/3 3>&1 | cmp - file
    ln -s empty link; backup link; test -L link; cmp empty file
  ]])
  lu.assertEquals({ p.exit_code, p.stderr_text, served.mode(dir .. "/file") }, { 0, "", "600" })
  suite.assert_words(shell(c.n1, "(backup - || echo status $? >&2) | true").stderr_text, "stdout: Broken pipe", "status 1")

  local m = members.start({ source = SOURCE, count = 1, options = { "--restore", "-" }, start = false }).n1
  m:set("--data", m.data .. "/a/b")
  m.process = process.spawn { file = maelstrom.binary, args = m.args }
  m.process:write(scratch.read(dir .. "/file"))
  m.process:close_stdin()
  lu.assertEquals(m:call({ type = "read", key = "long" }).value, "whole")
end

-- Encoding takes as long as the file `slow` exists, as that of a large state would.
local SLOW = [[
  local vortex, uv = require "vortex", require "luv"
  local raft = vortex.raft {
    election_timeout = 1,
    apply = function(state, value) state.value = value end,
    snapshot = function(state)
      if state.value == "before" and os.rename(FOLDER .. "/armed", FOLDER .. "/slow") then
        while uv.fs_stat(FOLDER .. "/slow") do uv.sleep(10) end
      end
      return state.value == "broken" and { print } or state
    end,
    restore = function(state) return state end,
  }
  vortex.on("write", function(msg) raft:propose(msg.body.value) return { leader = raft:leader(), term = raft:status().term } end)
]]

function TestBackup:test_a_leader_serves_and_leads_meanwhile()
  local c = members.start { source = ("local FOLDER = %q"):format(scratch.folder()) .. SLOW, count = 2 }
  local before = c.n1:call { type = "write", value = "before" }
  local leader, slow = c[before.leader], scratch.folder() .. "/slow"
  scratch.file("armed", "")
  local p = process.spawn { file = maelstrom.binary, args = { "cluster", "backup", leader:at(), "-" } }
  process.poll_until(function() return os.rename(slow, slow) end)
  process.let_pass(2.5)
  lu.assertEquals(leader:call { type = "write", value = "after" }, before)
  lu.assertNil(p.exit_code)
  os.remove(slow)
  lu.assertEquals(p:wait(), 0)
  suite.assert_words(p.lines[#p.lines - 1], "before")

  leader:call { type = "write", value = "broken" }
  suite.assert_words(shell(leader, "backup file").stderr_text, "state[1]: a function")
  leader:call { type = "write", value = "mended" }
  lu.assertEquals(shell(leader, "backup file").exit_code, 0)
end

function TestBackup:test_a_file_that_cannot_be_written()
  local c = members.start { source = SOURCE, count = 1 }
  local p = process.run { file = maelstrom.binary, args = { "cluster", "backup", "127.0.0.1:" .. c.n1.client_port, "/nowhere/backup" } }
  lu.assertEquals(p.exit_code, 1)
  lu.assertStrContains(p.stderr_text, "/nowhere/backup.part: No such file")
end
