--- What `vortex-lua cluster` does to a cluster's groups, also to those that have voters of their own.
local lu = require "luaunit"

local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local suite = require "support.suite"

-- Beside the cluster's own group, one that only some take part in.
local SHARD = [[
  local vortex = require "vortex"
  local shard = vortex.raft { name = "shard", voters = { "n1", "n2" }, apply = function(state, command) state.x = command.x end }
  vortex.on("set", function(msg) return shard:propose { x = msg.body.x } end)
  vortex.on("move", function(msg) return { done = shard:change { voters = msg.body.to } } end)
]]

-- Runs `vortex-lua cluster` and returns its exit status and all it said.
local function command(...)
  local p = process.run { file = maelstrom.binary, args = { "cluster", ... } }
  return p.exit_code, table.concat(p.lines, "\n") .. p.stderr_text
end

local function at(member)
  return "127.0.0.1:" .. member.client_port
end

local function group_of(member, name)
  for _, status in ipairs(member:call({ type = "vortex.cluster.status" }).groups) do
    if status.name == name then
      return status
    end
  end
end

-- Makes a member lead these groups, wherever their leaders are.
local function lead(c, id, ...)
  for _, name in ipairs { ... } do
    process.poll_until(function()
      local leader = group_of(c[id], name).leader
      if type(leader) == "string" and leader ~= id then
        command("transfer", at(c[leader]), id)
      end
      return leader == id
    end, 30, ("%s leads %s"):format(id, name))
  end
end

local TestTransfer = suite.case "TestTransfer"

function TestTransfer:test_who_leads_nothing_says_who_does()
  local c = members.start { count = 2, source = 'require("vortex").raft { apply = function() end }' }
  local status, text
  process.poll_until(function() -- elections may come between
    lead(c, "n1", "vortex.cluster", "main")
    status, text = command("transfer", at(c.n2))
    return status == 1
  end, 30, "a member that leads nothing")
  lu.assertStrContains(text, "n2 leads nothing: vortex.cluster is led by n1, main is led by n1")
  status, text = command("transfer", at(c.n1), "n7")
  lu.assertEquals(status, 1)
  lu.assertStrContains(text, "n7 is no member")
  process.poll_until(function()
    lead(c, "n1", "vortex.cluster", "main")
    return command("transfer", at(c.n1), "n2") == 0
  end, 30, "a transfer to n2")
end

function TestTransfer:test_any_member_can_be_asked()
  local c = members.start { source = SHARD }
  process.poll_until(function() -- elections may come between
    lead(c, "n1", "vortex.cluster", "shard")
    return command("transfer", at(c.n3), "n2") == 0 -- n3 leads nothing, and has no part in shard
      and group_of(c.n2, "shard").leader == "n2" and group_of(c.n2, "vortex.cluster").leader == "n2"
  end, 30, "a transfer through n3")
end

function TestTransfer:test_a_group_that_stays_is_named()
  local c = members.start { source = SHARD }
  process.poll_until(function()
    lead(c, "n1", "shard")
    local status, text = command("transfer", at(c.n1), "n3") -- which has no part in it
    return status == 1 and text:find("n1 still leads shard: ", 1, true)
  end, 30, "a group that stays")
end

local TestLeaving = suite.case "TestLeaving"

-- Whoever leads the cluster's own group may know nothing of the others: here n3.
function TestLeaving:test_a_member_stays_as_long_as_a_group_needs_its_vote()
  local c = members.start { source = SHARD }
  lu.assertEquals(c.n1:call({ type = "set", x = 1 }).type, "set_ok")
  process.poll_until(function() -- until the cluster knows its own members
    return c.n1:call({ type = "vortex.cluster.remove", id = "n7" }).text == "n7 is no member"
  end, 30, "a cluster that has begun")
  lead(c, "n3", "vortex.cluster")
  lu.assertEquals(c.n1:call({ type = "vortex.cluster.remove", id = "n2" }).type, "vortex.cluster.remove_ok")
  process.poll_until(function() -- whoever leads says it: n3, unless there has been an election
    local said = c.n1.process.stderr_text .. c.n2.process.stderr_text .. c.n3.process.stderr_text
    return said:find("n2 cannot leave yet: the script sets the members of raft shard", 1, true)
  end, 30, "what keeps n2")
  local code, said = command("remove", at(c.n3), "n2")
  lu.assertEquals(code, 0)
  lu.assertStrContains(said, "Next, the script has to remove it from raft shard")
  local _, text = command("status", at(c.n3))
  lu.assertStrMatches(text, ".*\n  n2 [^\n]*, leaving\n.*")
  lu.assertStrContains(text, "group shard: n3 has no part in it")
  lu.assertEquals(c.n1:call({ type = "set", x = 2 }).type, "set_ok")
  lu.assertEquals(c.n1:call({ type = "move", to = { "n1" } }).type, "move_ok")
  lu.assertEquals(c.n2.process:wait(30), 0)
  lu.assertEquals(c.n1:call({ type = "set", x = 3 }).type, "set_ok")
end

local TestProgress = suite.case "TestProgress"

local function succeeds(...)
  local status, text = command(...)
  lu.assertEquals(status, 0, text)
  return text
end

function TestProgress:test_add_and_remove_wait_and_name_the_next_step()
  local c = members.start { count = 1, source = 'require("vortex").raft { apply = function() end }' }
  local n2 = members.join(c, "n2", nil, function(m)
    lu.assertStrContains(succeeds("add", at(c.n1), "n2=" .. m.address), "Next, start it: vortex-lua serve --id n2 --join")
    lu.assertEquals(c.n1:call({ type = "vortex.cluster.status" }).members.n2, m.address)
  end)
  c.n1.process:expect_stderr "connected to n2"
  lu.assertStrContains(succeeds("add", at(c.n1), "n2=" .. n2.address), "n2 votes. The cluster has 2 members, and survives no more")
  lu.assertItemsEquals(group_of(c.n1, "main").voters, { "n1", "n2" })
  lu.assertEquals(succeeds("add", "--no-wait", at(c.n1), "n3=127.0.0.1:" .. members.free_ports(1)[1]), "")
  lu.assertStrContains(succeeds("remove", at(c.n1), "n3"), "n3 is removed")
  lu.assertNil(c.n1:call({ type = "vortex.cluster.status" }).members.n3)
  succeeds("backup", at(c.n1), c.n1.data .. ".backup")
  lu.assertStrContains(succeeds("remove", at(c.n1), "n1"), "n1 is removed") -- the asked member itself
  for _, what in ipairs { "to add n2 at ", "to enter as n2", "to remove n3", "for a backup" } do
    c.n1.process:expect_stderr("127%.0%.0%.1:%d+ asks " .. what, nil, true)
  end
  n2.process:expect_stderr "member list: n1 is removed"
end

function TestProgress:test_a_removal_that_is_stuck_says_where()
  local c = members.start { source = SHARD, start = false } -- without n2, shard never has a leader
  c.n1:start()
  c.n3:start()
  c.n3:call { type = "vortex.cluster.remove", id = "n2" }
  local status, text = command("remove", at(c.n3), "n2", "--timeout", "0.1")
  lu.assertEquals(status, 1)
  suite.assert_words(text, "shard (no leader answers)", "not done in time")
  lu.assertEquals(succeeds("--no-wait", "remove", at(c.n3), "n2"), "")
end

local TestSnapshot = suite.case "TestSnapshot"

function TestSnapshot:test_a_member_takes_one_of_each_group_when_asked()
  local c = members.start { count = 1, source = SHARD:gsub('"n1", "n2"', '"n1"') }
  lu.assertEquals(c.n1:call({ type = "set", x = 1 }).type, "set_ok")
  lu.assertEquals({ command("snapshot", at(c.n1)) }, { 0, "" })
  for _, name in ipairs { "vortex.cluster", "shard" } do
    local status = group_of(c.n1, name)
    lu.assertTrue(status.snapshot.index > 0, name)
  end
  local before = group_of(c.n1, "shard").snapshot.index
  local code, text = command("snapshot", at(c.n1))
  lu.assertEquals(code, 0)
  lu.assertStrContains(text, "raft shard: no snapshot taken: nothing was applied here since the last one")
  lu.assertEquals(group_of(c.n1, "shard").snapshot.index, before)
  c.n1:kill()
  c.n1:restart()
  c.n1.process:expect_stderr "raft shard: recovered "
  lu.assertEquals(group_of(c.n1, "shard").snapshot.index, before)
end

function TestSnapshot:test_one_that_cannot_be_taken_is_an_error()
  local c = members.start { count = 1, source = [[
    local raft = require("vortex").raft { apply = function(state) state.f = print end }
    require("vortex").on("spoil", function() return raft:propose {} end)
  ]] }
  lu.assertEquals(c.n1:call({ type = "spoil" }).type, "spoil_ok")
  local status, text = command("snapshot", at(c.n1))
  lu.assertEquals(status, 1)
  lu.assertStrContains(text, "raft main: there is no snapshot of entry ")
end
