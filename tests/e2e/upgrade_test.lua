--- Members of the first released version and of this one in one cluster, as during an upgrade: scripts/released builds the former.
local lu = require "luaunit"

local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"

local LIN_KV = maelstrom.root .. "/examples/lin_kv.lua"
local BUILD_S = 200

local TestUpgrade = suite.case "TestUpgrade"

local released

-- The program of the released version. Skips the test if this clone does not have its commit.
local function released_program()
  if not released then
    local p = process.spawn { file = maelstrom.root .. "/scripts/released", args = {} }
    if p:wait(BUILD_S) == 3 then
      lu.skip(p.stderr_text)
    end
    released = assert(p.lines[1], p.stderr_text)
  end
  return released
end

-- Every member takes a write, and every other one reads it.
local function assert_works(c, key)
  for value, writer in ipairs(c.ids) do
    lu.assertEquals(c[writer]:call({ type = "write", key = key, value = value }).type, "write_ok")
    for _, reader in ipairs(c.ids) do
      lu.assertEquals(c[reader]:call({ type = "read", key = key }).value, value)
    end
  end
end

local function await_connections(c)
  for _, id in ipairs(c.ids) do
    process.poll_until(function()
      for _, peer in pairs(c[id]:call({ type = "vortex.cluster.status" }).peers) do
        if not peer.connected then
          return false
        end
      end
      return true
    end, 20, id .. " to be connected to all others")
  end
end

local function replace(c, id, program)
  c[id].process:kill "sigterm"
  lu.assertEquals(c[id].process:wait(20), 0)
  c[id].program = program
  c[id]:restart()
end

function TestUpgrade:test_one_member_after_the_other()
  local c = members.start { script = LIN_KV, program = released_program() }
  assert_works(c, 1)
  for step, id in ipairs(c.ids) do
    replace(c, id, nil)
    await_connections(c)
    assert_works(c, 1 + step)
  end
  for key = 1, 4 do
    lu.assertEquals(c.n1:call({ type = "read", key = key }).value, 3)
  end
end

function TestUpgrade:test_an_upgrade_is_taken_back()
  local c = members.start { script = LIN_KV }
  assert_works(c, 1)
  for step, id in ipairs(c.ids) do
    replace(c, id, released_program())
    await_connections(c)
    assert_works(c, 1 + step)
  end
end

function TestUpgrade:test_members_come_and_go_meanwhile()
  local c = members.start { script = LIN_KV, program = released_program() }
  replace(c, "n1", nil)
  local n4 = members.join(c, "n4") -- of this version
  await_connections(c)
  assert_works(c, 1)
  local status, text = members.command("cluster", "remove", c.n2:at() .. "," .. c.n3:at(), "n4") -- this command, released members
  lu.assertEquals(status, 0, text)
  lu.assertStrContains(text, "reports no progress")
  lu.assertEquals(n4.process:wait(30), 0)
  status, text = members.command("cluster", "remove", c.n1:at(), "n3")
  lu.assertEquals(status, 0, text)
  lu.assertStrContains(text, "n3 is removed")
  lu.assertEquals(c.n3.process:wait(30), 0)
  c.ids = { "n1", "n2" }
  assert_works(c, 2)
end

function TestUpgrade:test_each_version_joins_the_other()
  local c = members.start { count = 1, script = LIN_KV, program = released_program() }
  members.join(c, "n2")
  assert_works(c, 1)
  members.join(c, "n3", nil, function(m)
    m.program = released_program()
    m:set("--join", c.n2:at())
  end)
  assert_works(c, 2)
end

function TestUpgrade:test_the_script_changes_only_when_all_members_can_follow()
  local new = maelstrom.root .. "/examples/upgrade/lin_kv_revisions.lua"
  local c = members.start { source = scratch.read(LIN_KV), program = released_program() }
  replace(c, "n1", nil)
  replace(c, "n2", nil)
  await_connections(c)
  assert_works(c, 1)
  local status, text = members.command("cluster", "script", c.n1:at(), new)
  lu.assertEquals(status, 1, text)
  lu.assertStrContains(text, "n3 runs a version of vortex-lua that cannot change scripts")

  assert(io.open(c.script, "a")):write("-- a new file counts on all alike\n"):close()
  for _, id in ipairs(c.ids) do
    c[id]:kill()
    c[id]:restart()
  end
  await_connections(c)

  replace(c, "n3", nil)
  await_connections(c)
  status, text = members.command("cluster", "script", c.n1:at(), new)
  lu.assertEquals(status, 0, text)
  lu.assertEquals(c.n3:call({ type = "read", key = 1 }).value, 3)
  lu.assertEquals(c.n3:call({ type = "revision", key = 1 }).revision, 1)
  c.n3:kill()
  lu.assertStrContains(process.run({ file = released_program(), args = c.n3.args }).stderr_text, "identity is damaged")
  c.n3:restart()
  assert_works(c, 2)
  members.join(c, "n4", nil, function(m)
    m.program = released_program()
  end).process:expect_stderr "which its version of vortex-lua cannot follow"
end
