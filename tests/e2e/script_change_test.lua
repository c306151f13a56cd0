--- A real cluster gets a new script: by `vortex-lua cluster script`, or by stop, replace, start (docs/upgrades.md).
local lu = require "luaunit"
local uv = require "luv"

local json = require "support.json"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"

-- A script that adds `step` points for each new `id`, so a request may be repeated. The points tell which script has applied what.
local function counter(step, options, rest)
  return ([[
local vortex = require "vortex"
local step = %s
local raft = vortex.raft {
  tail_entries = 1,
  init = function() return { points = 0, seen = {} } end,
  apply = function(s, op) s.points, s.seen[op.id] = s.points + (s.seen[op.id] and 0 or step), true end,
  %s
}
vortex.on("add", function(m) return raft:propose(m.body) end)
vortex.on("read", function() return raft:read(function(s) return { points = s.points, step = step, from = s.from } end) end)
%s
]]):format(step, options or "", rest or "")
end

local DOUBLE = "migrate = function(s, from) s.points, s.from = 2 * s.points, from return s end"

local ids = 0

local function add(m)
  ids = ids + 1
  lu.assertEquals(m:call({ type = "add", id = "k" .. ids }).type, "add_ok")
end

local function assert_points(c, points, step)
  for _, id in ipairs(c.ids) do
    local reply = c[id]:call { type = "read" }
    lu.assertEquals({ id, reply.points, reply.step }, { id, points, step }, reply.text)
  end
end

local function write(path, text)
  local file <close> = assert(io.open(path, "wb"))
  file:write(text)
  return path
end

local function new_folder()
  return assert(uv.fs_mkdtemp(scratch.folder() .. "/scriptXXXXXX"))
end

local function expect(wanted, ...)
  local status, text = members.command(...)
  lu.assertEquals(status, wanted, text)
  return text
end

local function change(m, source)
  return expect(0, "cluster", "script", m:at(), scratch.script(source))
end

local function refused(m, source, ...)
  suite.assert_words(expect(1, "cluster", "script", m:at(), scratch.script(source)), ...)
end

local function status(m)
  return m:call { type = "vortex.cluster.status" }
end

local function start(options)
  local c = members.start(options)
  for _, id in ipairs(c.ids) do
    process.poll_until(function()
      for _, peer in pairs(status(c[id]).peers) do
        if not peer.connected then
          return false
        end
      end
      return uv.fs_stat(c[id].data .. "/scripts")
    end, 20, id .. " to meet all others")
  end
  return c
end

local function restart_all(c)
  for _, id in ipairs(c.ids) do
    c[id]:kill()
  end
  for _, id in ipairs(c.ids) do
    c[id]:restart()
  end
end

local function await_step(m, step)
  process.poll_until(function()
    return m:call({ type = "read" }).step == step
  end, 30, function()
    return "the script of step " .. step .. "\n" .. m.process:about()
  end)
end

local TestCommand = suite.case "TestCommand"

function TestCommand.test_each_entry_is_applied_by_its_script()
  local c = start { source = counter(1) }
  local first = status(c.n1).script.id
  add(c.n1)
  expect(0, "cluster", "snapshot", c.n1:at())
  add(c.n2)
  suite.assert_words(change(c.n2, counter(10, DOUBLE)), "is active; before it: ", first)
  add(c.n3)
  expect(0, "cluster", "snapshot", c.n2:at())
  assert_points(c, 14, 10)
  restart_all(c) -- with the first file, and from three places in the log
  assert_points(c, 14, 10)
  c.n3.process:expect_stderr "this member runs the cluster's script"
  lu.assertEquals(c.n3:call({ type = "read" }).from, first)
  c.n3:call { type = "vortex.cluster.health" }
  suite.assert_words(expect(0, "cluster", "status", c.n3:at()), status(c.n1).script.id .. "; before it: ", first)
  suite.assert_words(change(c.n1, counter(10, DOUBLE)), "is active already")
  suite.assert_words(expect(0, "cluster", "script", c.n3:at(), "--previous"), first .. " is active")
  add(c.n1)
  assert_points(c, 15, 1)
end

function TestCommand.test_the_command_waits_for_the_other_members()
  local c, mark = start { source = counter(1) }, new_folder() .. "/started"
  local ON_N3 = "vortex.on_init(function() if vortex.id == 'n3' then vortex.sleep(0.5) %s end end)"
  lu.assertNotStrContains(change(c.n1, counter(2, "", ON_N3:format(("io.open(%q, 'w'):close()"):format(mark)))), "not serving")
  lu.assertNotNil(uv.fs_stat(mark))
  local fatal = counter(3, "", ON_N3:format "error 'too late'")
  suite.assert_words(change(c.n1, fatal), "is active;", "not serving it (see the log there): n3")
  c.n3:kill()
  suite.assert_words(change(c.n1, fatal), "is active already", ": n3")
end

function TestCommand.test_members_that_were_down_or_join_later()
  local c = start { source = counter(1) }
  add(c.n1)
  c.n3:kill()
  add(c.n1)
  suite.assert_words(change(c.n1, counter(10, DOUBLE)), "switching on return: n3")
  add(c.n1)
  change(c.n2, counter(100))
  add(c.n1)
  c.script = scratch.script "error 'never run'"
  members.join(c, "n4") -- gets the whole log
  for _, id in ipairs { "n1", "n2", "n4" } do
    lu.assertEquals(c[id]:call({ type = "read" }).points, 114)
    expect(0, "cluster", "snapshot", c[id]:at())
  end
  for _, id in ipairs { "n1", "n2", "n4" } do -- their queues for n3 may still have the entries
    c[id]:kill()
    c[id]:restart()
  end
  c.n3:restart():expect_stderr "raft main: installed a snapshot"
  assert_points(c, 114, 100)
end

function TestCommand.test_refusals_change_nothing()
  local c = start { source = counter(1), http = true }
  add(c.n1)
  refused(c.n1, "local x = = 1", "nothing has changed", ":1: unexpected symbol")
  refused(c.n1, "require 'nowhere'", "module 'nowhere' not found")
  refused(c.n1, "", "it has no handler")
  refused(c.n1, "os.exit(0)", "it ends the process")
  refused(c.n1, counter(2, "", "vortex.on_init(function() assert(vortex.id ~= 'n3', 'not here') end)"), "On n3", "not here")
  refused(c.n1, counter(2, "migrate = function(s) s.points = 99 error 'no way' end"), "raft main", "no way")
  refused(c.n1, counter(2, "migrate = function() end"), "migrate returned no state")
  refused(c.n1, counter(2, "migrate = function() return { print } end"), "what migrate returned[1]: a function")
  refused(c.n1, counter(2, "migrate = function() return os.time() end"), "migrate: os.time differs between replicas")
  refused(c.n1, counter(2, "", "vortex.raft { apply = print }"), "already")
  refused(c.n1, counter(2, "", "vortex.raft { name = 'b', apply = print, voters = { 'n9' } }"), "n9 is no member")
  suite.assert_words(expect(1, "cluster", "script", c.n1:at(), "--previous"), "there is no script before")
  suite.assert_words(expect(2, "cluster", "script", c.n1:at(), "/nowhere.lua"), "cannot open /nowhere.lua")
  suite.assert_words(expect(2, "cluster", "script", c.n1:at(), scratch.script(("-"):rep(3 << 20))), "the limit is")
  expect(2, "cluster", "script", c.n1:at())
  expect(2, "cluster", "status", c.n1:at(), "--previous")
  for _, files in ipairs { 1, "", "{}", '{"main":1}' } do
    lu.assertEquals(c.n1:call({ type = "vortex.cluster.script", files = files }).code, 12)
  end

  local request = json.encode { type = "vortex.cluster.script", files = '{"main":{"path":"x","source":""},"modules":{}}' }
  local _, body = members.http(c.n1.http_port, ("POST /rpc HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n"
    .. "Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"):format(#request, request))
  suite.assert_words(body, "cluster commands")
  suite.assert_words(c.n1:call({ type = "vortex.script.try", key = "a" }).text, "for members only")
  lu.assertEquals(c.n1:call({ type = "add", id = "x", kind = "prepare", version = (1 << 53) - 1 }).type, "add_ok") -- a command as any
  assert_points(c, 2, 1)
end

local OTHER_GROUP = [[
vortex.on_init(function()
  local other = vortex.raft { name = "other", apply = function(s, op) s.v = op.v or s.v return { v = s.v } end, %s }
  vortex.on("other", function(m) return other:propose(m.body) end)
end)]]

function TestCommand.test_all_groups_switch_or_none()
  local c = start { source = counter(1) }
  add(c.n1)
  change(c.n1, counter(10, "", OTHER_GROUP:format "init = function() return { v = 1 } end"))
  lu.assertEquals(c.n2:call({ type = "other" }).v, 1)
  c.n2:call { type = "other", v = 2 }
  change(c.n1, counter(10))
  lu.assertEquals(#status(c.n1).groups, 2)
  suite.assert_words(expect(0, "cluster", "backup", c.n1:at(), new_folder() .. "/backup"), "leaves out: other")
  c.n1.process:expect_stderr "the active script leaves out: other"
  -- No trial has the state of a group that is not in use, so this error comes at the entry.
  refused(c.n2, counter(100, DOUBLE, OTHER_GROUP:format "migrate = function(s) s.v = 3 error 'never' end"), "changed: raft other", "never")
  add(c.n3)
  restart_all(c)
  assert_points(c, 11, 10)
  change(c.n3, counter(100, DOUBLE, OTHER_GROUP:format ""))
  assert_points(c, 22, 100)
  lu.assertEquals(c.n1:call({ type = "other" }).v, 2)
end

function TestCommand.test_groups_that_are_opened_after_a_damaged_log()
  local c = start { source = counter(1) }
  change(c.n1, counter(2, "", OTHER_GROUP:format ""))
  c.n1:call { type = "other", v = 1 }
  change(c.n1, counter(3))
  local function damage(m)
    await_step(m, 3)
    m:kill()
    for name in uv.fs_scandir_next, assert(uv.fs_scandir(m.data)) do
      if name:find "^%d" then
        write(m.data .. "/" .. name, ("x"):rep(16384))
      end
    end
    m:restart():expect_stderr "is whole again"
  end
  damage(c.n2)
  damage(c.n3)
  change(c.n1, counter(4, "", "vortex.raft { name = 'new', apply = print }"))
  c.n1:kill() -- it alone has the data of the group that was not in use: the others must not begin it anew
  c.n2:call { type = "vortex.cluster.health" }
  refused(c.n2, counter(5, "", OTHER_GROUP:format ""), "raft other")
end

function TestCommand.test_modules_travel_and_globals_are_fresh()
  local function script(step)
    local folder = new_folder()
    write(folder .. "/step_1.lua", "assert(not LEFT and not table.left) LEFT, table.left = true, true return " .. step)
    write(folder .. "/late.lua", ("\239\187\191-- caf\233\r\nreturn { late = %d }\r\n"):format(step))
    local source = counter("require('step_' .. 1)", "", "vortex.on('late', function() return (require 'late') end)")
    return write(folder .. "/kv.lua", "\255\254" .. source:gsub(".", "%0\0")), folder
  end
  local first, first_folder = script(1)
  local c = start { script = first, count = 1 }
  add(c.n1)
  local path, folder = script(10)
  expect(0, "cluster", "script", c.n1:at(), path)
  assert(os.rename(folder, folder .. "_gone"))
  add(c.n1)
  restart_all(c)
  assert_points(c, 11, 10)
  lu.assertEquals(c.n1:call({ type = "late" }).late, 10)
  write(first_folder .. "/step_1.lua", "return 100") -- a module alone is a new script, too
  restart_all(c)
  await_step(c.n1, 100)
  assert_points(c, 11, 100)
end

function TestCommand.test_tasks_of_the_old_script_finish_and_its_timers_end()
  local gate = scratch.folder() .. "/gate"
  local c = start { count = 1, source = counter(1, "", ([[
    local ticks = 0
    vortex.every(0.01, function() ticks = ticks + 1 end)
    vortex.on_exit(function() ticks = 0 print "the old one ends" end)
    vortex.on("wait", function()
      print "it waits"
      repeat vortex.sleep(0.05) until io.open(%q)
      vortex.sleep(0.05)
      return { ticks = ticks, write = select(2, raft:try_propose { id = "old" }).code, read = select(2, raft:try_read(next)).code }
    end)]]):format(gate)) }
  local client = c.n1:connect()
  client:write '{"body":{"type":"wait","msg_id":1}}\n'
  c.n1.process:expect_stderr "it waits"
  change(c.n1, counter(10, "", [[
    vortex.on_init(function() raft:propose({ id = "init" }, { timeout = 20 }) end)
    vortex.after(0, function() print "a new timer" end)
    vortex.spawn(print, "a new task")
    raft:on_change(function(s) print("told as " .. s.role) end)]]))
  write(gate, "")
  lu.assertEquals(client:line().body, { type = "wait_ok", in_reply_to = 1, ticks = 0, write = 11, read = 11 })
  client:close()
  for _, words in ipairs { "the old one ends", "a new timer", "a new task", "told as leader" } do
    c.n1.process:expect_stderr(words)
  end
  assert_points(c, 10, 10)
  lu.assertEquals(c.n1:call({ type = "wait" }).code, 10)
end

function TestCommand.test_a_script_that_fails_late_can_be_taken_back()
  local c = start { count = 1, source = counter(1) }
  refused(c.n1, counter(10, "", "vortex.on_init(function() vortex.sleep(0) error 'too late' end)"), "on_init has failed", "--previous")
  restart_all(c)
  c.n1.process:expect_stderr "too late"
  local client = c.n1:connect()
  lu.assertEquals({ client:call({ type = "read" }).code, client:call({ type = "vortex.cluster.health" }).code }, { 11, 11 })
  client:close()
  expect(0, "cluster", "script", c.n1:at(), "--previous")
  assert_points(c, 0, 1)
end

function TestCommand.test_old_scripts_leave_the_memory()
  local BALLAST = [[
    local ballast = ("x"):rep(8 << 20)
    vortex.every(0.01, function() return #ballast end)
    vortex.on("memory", function() vortex.sleep(0.05) collectgarbage() return { times = collectgarbage "count" * 1024 // #ballast } end)]]
  local c = start { count = 1, source = counter(1, "", BALLAST) }
  for step = 2, 5 do
    change(c.n1, counter(step, "", BALLAST))
  end
  lu.assertEquals(c.n1:call({ type = "memory" }).times, 1)
end

function TestCommand.test_a_backup_has_the_script()
  local c = start { count = 1, source = counter(1) }
  local before, after = scratch.folder() .. "/before.backup", scratch.folder() .. "/after.backup"
  add(c.n1)
  expect(0, "cluster", "backup", c.n1:at(), before)
  change(c.n1, counter(10, DOUBLE))
  expect(0, "cluster", "backup", c.n1:at(), after)
  local restored = start { script = c.script, options = { "--restore", after } }
  add(restored.n1)
  assert_points(restored, 12, 10)
  expect(0, "cluster", "script", restored.n2:at(), "--previous")
  assert_points(restored, 12, 1)
  restored = start { count = 1, source = counter(100, DOUBLE), options = { "--restore", before } }
  await_step(restored.n1, 100)
  assert_points(restored, 2, 100)
end

function TestCommand.test_after_a_snapshot_the_old_script_need_not_load()
  local settings = write(new_folder() .. "/settings", "")
  local c = start { count = 1, source = counter(1, "", ("assert(io.open(%q)):close()"):format(settings)) }
  add(c.n1)
  change(c.n1, counter(10))
  expect(0, "cluster", "snapshot", c.n1:at())
  assert(os.remove(settings))
  restart_all(c)
  assert_points(c, 1, 10)
end

function TestCommand.test_a_skipped_entry_stays_skipped()
  local c = start { source = counter(1) }
  change(c.n1, (counter(10):gsub("function%(s, op%)", "function(s, op, index) s.from = s.from or index")))
  add(c.n1)
  add(c.n1)
  local index = c.n1:call({ type = "read" }).from
  for _, id in ipairs(c.ids) do
    c[id]:set("--skip", "main:" .. index)
  end
  write(c.script, counter(100, DOUBLE))
  restart_all(c)
  await_step(c.n1, 100)
  assert_points(c, 20, 100)
end

function TestCommand.test_a_member_whose_state_differs_does_not_hold_up_the_mended_script()
  local c = start { source = counter(1):gsub("or step", "or vortex.id == 'n3' and 2 or 1") }
  process.poll_until(function()
    add(c.n1)
    process.let_pass(0.2)
    return c.n3.process.stderr_text:find "again, after a repair"
  end, 60, "n3 to stay out")
  members.command("cluster", "transfer", c.n1:at(), "n3") -- it can lead only vortex.cluster
  change(c.n1, counter(10))
  assert_points(c, c.n1:call({ type = "read" }).points, 10)
end

function TestCommand.test_the_example()
  local c = start { count = 1, script = maelstrom.root .. "/examples/lin_kv.lua" }
  c.n1:call { type = "write", key = "a", value = 7 }
  expect(0, "cluster", "script", c.n1:at(), maelstrom.root .. "/examples/upgrade/lin_kv_revisions.lua")
  lu.assertEquals({ c.n1:call({ type = "read", key = "a" }).value, c.n1:call({ type = "revision", key = "a" }).revision }, { 7, 1 })
end

local TestFile = suite.case "TestFile"

function TestFile.test_stop_replace_start()
  local c = start { source = counter(1) }
  add(c.n1)
  expect(0, "cluster", "snapshot", c.n1:at())
  add(c.n1)
  write(c.script, counter(10, DOUBLE))
  restart_all(c)
  await_step(c.n1, 10)
  add(c.n2)
  assert_points(c, 14, 10)
end

function TestFile.test_it_counts_with_a_majority_and_only_once()
  local c = start { source = counter(1) }
  write(c.script, counter(10))
  for _ = 1, 2 do
    c.n1:kill()
    c.n1:restart():expect_stderr "it counts once a majority has started with it"
  end
  add(c.n1)
  assert_points(c, 1, 1)
  suite.assert_words(expect(0, "cluster", "status", c.n1:at()), "waiting for a majority")
  c.n2:kill()
  c.n2:restart()
  await_step(c.n3, 10)
  expect(0, "cluster", "script", c.n3:at(), "--previous")
  restart_all(c) -- the file is new only to n3
  c.n3.process:expect_stderr "it counts once a majority has started with it"
  assert_points(c, 1, 1)
end

function TestFile.test_a_broken_file_changes_nothing()
  local c = start { count = 1, source = counter(1) }
  add(c.n1)
  write(c.script, counter(10, "migrate = function() error 'no way' end"))
  restart_all(c)
  c.n1.process:expect_stderr "no way"
  assert_points(c, 1, 1)
  for _, case in ipairs { { c.script, "unexpected symbol" }, { c.n1.data .. "/scripts", "scripts is damaged" } } do
    write(case[1], "{}")
    restart_all(c)
    lu.assertEquals(c.n1.process:wait(), 1)
    suite.assert_words(c.n1.process.stderr_text, case[2])
  end
end

function TestFile.test_a_first_start_with_a_wrong_file_can_be_repeated()
  local c = members.start { count = 2, source = counter(1), start = false }
  c.n2.args[#c.n2.args] = scratch.script(counter(2))
  c.n1:start()
  c.n2:start():expect_stderr "scripts differ"
  c.n2:kill()
  c.n2.args[#c.n2.args] = c.script
  c.n2:restart()
  assert_points(c, 0, 1)
end

function TestFile.test_a_script_with_a_late_group_is_replaced_as_a_file()
  local LATE = "vortex.on_init(function() vortex.sleep(0) vortex.raft { name = 'late', apply = print } end)"
  local c = members.start { count = 1, source = counter(1, "", LATE) }
  refused(c.n1, counter(10), "declares a Raft group after on_init has waited")
  write(c.script, counter(10, "", LATE))
  restart_all(c)
  assert_points(c, 0, 10)
end
