--- `vortex-lua log --backup` and `--replay`: a member's folder, without its cluster.
local lu = require "luaunit"

local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"

local TestLog = suite.case "TestLogReplay"

local SOURCE = [[
local vortex = require "vortex"
require "luv"
local sums = vortex.raft { apply = function(state, op)
  state.sum = (state.sum or 0) + op.n
  return { sum = state.sum }
end }
local texts
vortex.on_init(function()
  texts = vortex.raft { name = "texts", apply = function(state, n) state.text = ("ü"):rep(n) end }
end)
vortex.on("add", function(msg) return sums:propose({ n = msg.body.n }, { timeout = 20 }) end)
vortex.on("text", function(msg) return texts:propose(msg.body.n) end)
vortex.on("length", function() return texts:read(function(state) return { n = utf8.len(state.text) } end) end)
vortex.on("ts", function() return { ts = vortex.tso() } end)
]]

local function variant(old, new)
  local from, to = assert(SOURCE:find(old, 1, true))
  return scratch.script(SOURCE:sub(1, from - 1) .. new .. SOURCE:sub(to + 1))
end

local function log(status, ...)
  local code, text = members.command("log", ...)
  lu.assertEquals(code, status, text)
  return text
end

local function main_group(member)
  return member:call({ type = "vortex.cluster.status" }).groups[2]
end

-- One member that has added 1, 2 and 3, at the entries 3, 4 and 5.
local function lone()
  local member = members.start({ source = SOURCE, count = 1 }).n1
  for n = 1, 3 do
    member:call { type = "add", n = n }
  end
  return member
end

local function change(member, script)
  local status, text = members.command("cluster", "script", member:at(), script)
  lu.assertEquals(status, 0, text)
  return text
end

local function restored(file)
  return members.start({ source = SOURCE, count = 1, options = { "--restore", file } }).n1
end

function TestLog.test_the_last_member_begins_a_new_cluster()
  local c = members.start { source = SOURCE }
  local file = scratch.folder() .. "/last_member"
  c.n1:call { type = "add", n = 1 }
  lu.assertEquals(members.command("cluster", "snapshot", c.n1:at()), 0)
  c.n1:call { type = "text", n = 700001 }
  c.n1:call { type = "length" }
  local ts = c.n1:call({ type = "ts" }).ts
  c.n1:call { type = "add", n = 10 }
  local status
  process.poll_until(function()
    members.command("cluster", "transfer", c.n1:at(), "n1")
    status = main_group(c.n1)
    return status.role == "leader" and status.compared == status.last
  end, 40, "a mark")
  local cluster = c.n1:call({ type = "vortex.cluster.status" }).cluster
  local sum = c.n1:call({ type = "add", n = 100 }).sum
  lu.assertStrContains(log(2, "--backup", file, c.n1.data), "is in use by another process")
  for _, id in ipairs(c.ids) do
    c[id]:kill()
  end
  local text = log(0, "--backup", file, c.n1.data)
  local first = text:match "group main: [^\n]* entries (%d+) to %d+ %(1 command%) may never have been acknowledged"
  lu.assertTrue(first ~= nil and tonumber(first) > status.last, text)
  lu.assertStrContains(scratch.read(file):sub(1, 100), cluster)
  local new = restored(file)
  lu.assertEquals(new:call({ type = "add", n = 0 }).sum, sum)
  lu.assertEquals(new:call({ type = "length" }).n, 700001)
  lu.assertTrue(new:call({ type = "ts" }).ts > ts)
  lu.assertStrContains(select(2, members.command("cluster", "status", new:at())), "1 member;")
end

function TestLog.test_a_folder_without_its_script_needs_one()
  local member, file = lone(), scratch.folder() .. "/without_script"
  member:kill()
  os.remove(member.data .. "/scripts")
  lu.assertStrContains(log(2, "--backup", file, member.data), "keeps no script")
  lu.assertStrContains(log(2, "--backup", file, member.data, "/nowhere.lua"), "/nowhere.lua")
  lu.assertStrContains(log(1, "--backup", file, member.data, variant('"texts"', '"other"')), "the log has the group texts")
  lu.assertNil(io.open(file))
  log(0, "--backup", file, "--skip", "main:4", member.data, scratch.script(SOURCE))
  lu.assertEquals(restored(file):call({ type = "add", n = 0 }).sum, 4)
end

function TestLog.test_a_replay_names_the_first_other_result()
  local data = lone().data
  suite.assert_words(log(0, "--replay", variant("(state.sum or 0) + op.n", "op.n + (state.sum or 0)"), data),
    "group main: the same results for 3 commands", "group texts: nothing was compared")
  suite.assert_words(log(1, "--replay", variant("+ op.n", "+ op.n * op.n"), data),
    "entry 4 has another result", 'command  {"n":2}', 'old      {"sum":3}', 'new      {"sum":5}')
  suite.assert_words(log(1, "--replay", variant("+ op.n", "+ op.n * op.times"), data), "entry 3 ", "error 13", "times")
  suite.assert_words(log(1, "--replay", variant("{ apply", "{ migrate = function() error 'not so' end, apply"), data),
    "cannot take the state", "not so")
  lu.assertStrContains(log(2, "--replay", scratch.script "local = 1", data), ":1:")
end

function TestLog.test_each_entry_is_applied_by_its_own_script()
  local member, file = lone(), scratch.folder() .. "/two_scripts"
  local tenfold = variant("+ op.n", "+ 10 * op.n")
  change(member, tenfold)
  lu.assertEquals(member:call({ type = "add", n = 1 }).sum, 16)
  member:kill()
  lu.assertStrContains(log(0, "--replay", tenfold, member.data), "the same results for 1 command,")
  log(0, "--backup", file, member.data)
  local new = members.start({ script = tenfold, count = 1, options = { "--restore", file } }).n1
  lu.assertEquals(new:call({ type = "add", n = 1 }).sum, 26)
end

function TestLog.test_a_group_that_is_left_out_is_skipped()
  local member, file = lone(), scratch.folder() .. "/left_out"
  change(member, variant('"texts"', '"extra"'))
  change(member, "--previous")
  member:kill()
  lu.assertStrContains(log(0, "--replay", scratch.script(SOURCE), member.data), "group extra: WARNING")
  lu.assertStrContains(log(0, "--backup", file, member.data), "group extra: WARNING")
  lu.assertEquals(restored(file):call({ type = "add", n = 0 }).sum, 6)
end

function TestLog.test_a_group_that_has_missed_the_change_switches_after_the_restore()
  local member, file = lone(), scratch.folder() .. "/missed_change"
  local doubled = variant("{ apply", "{ migrate = function(state) return { sum = 2 * state.sum } end, apply")
  change(member, doubled)
  member:kill()
  lu.assertNotStrContains(log(0, "--backup", file, member.data), "has not switched")
  local entries = log(0, "--group", "main", member.data)
  for _, kind in ipairs { "prepare", "commit" } do
    local skips = {}
    for line in entries:gmatch "[^\n]+" do
      skips[#skips + 1] = line:find('"kind":"' .. kind .. '"') and "--skip=main:" .. line:match "entry (%d+)" or nil
    end
    skips[#skips + 1] = member.data
    lu.assertStrContains(log(0, "--backup", file, table.unpack(skips)), "group main: WARNING: it has not switched", false, entries)
    local new = members.start({ source = SOURCE, count = 1, start = false, options = { "--restore", file } }).n1
    new:start():expect_stderr "raft main: leads" -- it need not be healthy yet
    change(new, doubled)
    lu.assertEquals(new:call({ type = "add", n = 0 }).sum, 12)
  end
end

function TestLog.test_a_replay_tells_migrate_the_id_of_the_first_script()
  local member = lone()
  local id = member:call({ type = "vortex.cluster.status" }).script.id
  local script = variant("{ apply", "{ migrate = function(_, from) error('from ' .. from) end, apply")
  lu.assertStrContains(log(1, "--replay", script, member.data), "from " .. id)
end

function TestLog.test_wrong_command_lines()
  local folder = scratch.folder()
  lu.assertStrContains(log(2, "--backup", "a", "--replay", "b", folder), "exclude each other")
  lu.assertStrContains(log(2, "--skip", "main:1", folder), "--skip is for")
  lu.assertStrContains(log(2, "--backup", "a"), "a folder expected")
  lu.assertStrContains(log(2, "--backup", "a", folder), "there is no log")
end
