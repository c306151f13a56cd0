--- Real clusters whose replicas differ: who says so, and what is repaired.
local lu = require "luaunit"

local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"

local TestDiffer = suite.case "TestReplicasDiffer"

-- `bias` is outside of the state. apply returns nothing, so the digests stay equal.
local SOURCE = [[
local vortex = require "vortex"
local bias = 0
local raft = vortex.raft { apply = function(state, command)
  state.value = command.value + bias
  state.filler = command.bytes and ("x"):rep(command.bytes)
end }
vortex.on("bias", function(msg) bias = msg.body.value return {} end)
vortex.on("write", function(msg) return raft:propose(msg.body) end)
vortex.on("read", function() return raft:read(function(state) return { value = state.value } end) end)
]]

local function group(member)
  for _, status in ipairs(member:call({ type = "vortex.cluster.status" }).groups) do
    if status.name == "main" then
      return status
    end
  end
end

local function get(member, path)
  return members.http(member.http_port, ("GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"):format(path))
end

local function await_log(member, text)
  process.poll_until(function()
    return member.process.stderr_text:find(text, 1, true)
  end, 40, function()
    return text .. "\n" .. member.process:about()
  end)
end

-- An election in any group makes it say something else for a moment.
local function await_health(member, code, text)
  return process.poll_until(function()
    local found, body = get(member, "/health")
    return found == code and body:find(text, 1, true) and body
  end, 20, ("/health to say %d, %s"):format(code, text))
end

local function lead(c, id)
  process.poll_until(function()
    members.command("cluster", "transfer", c[id]:at(), id)
    return group(c[id]).role == "leader"
  end, 20, id .. " to lead")
end

function TestDiffer.test_a_leader_is_repaired_once_and_then_stays_out_until_the_script_changes()
  local c = members.start { source = SOURCE, http = true }
  c.n1:call { type = "bias", value = 100 }
  lead(c, "n1")
  c.n2:call { type = "write", value = 1 }
  await_log(c.n1, "its state has been replaced")
  lu.assertEquals(c.n1:call({ type = "read" }).value, 1)

  lead(c, "n1")
  c.n2:call { type = "write", value = 2 }
  await_log(c.n1, "again, after a repair")
  lu.assertEquals(c.n1:connect():call({ type = "read" }).code, 11)
  lu.assertEquals(c.n1:connect():call({ type = "write", value = 3 }).code, 11)
  local health = await_health(c.n1, 503, "raft main: the state of n1 differs")
  suite.assert_words(health, "entry " .. group(c.n1).difference.entry, ".lua, apply")
  lu.assertStrContains(select(2, get(c.n1, "/metrics")), 'vortex_raft_excluded{group="main"} 1')
  process.poll_until(function()
    local groups = c.n1:call({ type = "vortex.cluster.status" }).groups
    return groups[1].role == "follower" and groups[2].role == "follower" and group(c.n3).difference
  end, 20, "the hand-over")
  await_log(c.n3, "n1 has another state than the majority")
  lu.assertEquals(c.n3:call({ type = "read" }).value, 2)

  local status, text = members.command("cluster", "script", c.n2:at(), scratch.script((SOURCE:gsub(" %+ bias", ""))))
  lu.assertEquals(status, 0, text)
  process.poll_until(function()
    return not group(c.n1).difference and not group(c.n3).difference
  end, 40, "the repair under the new script")
  lu.assertEquals(c.n1:call({ type = "read" }).value, 2)
end

-- The state is large enough for children.
function TestDiffer.test_without_a_majority_all_go_on_and_say_so()
  local c = members.start { source = SOURCE, http = true }
  for i, id in ipairs(c.ids) do
    c[id]:call { type = "bias", value = i }
  end
  c.n1:call { type = "write", value = 0, bytes = 8 << 20 }
  for i, id in ipairs(c.ids) do
    await_log(c[id], "n1, n2, n3 have different states")
    local entry = group(c[id]).difference.entry
    local text = ("raft main: replicas differ at entry %d: n1, n2, n3"):format(entry)
    await_health(c[id], 200, text)
    lu.assertStrContains(select(2, members.command("cluster", "status", c[id]:at())), text)
    lu.assertStrContains(select(2, get(c[id], "/metrics")), 'vortex_raft_differs_at_index{group="main",member="n2"} ' .. entry)
    lu.assertEquals(c[id]:call({ type = "read" }).value, i)
  end
end

function TestDiffer.test_a_released_member_takes_marks_for_nothing()
  local released = process.spawn { file = maelstrom.root .. "/scripts/released", args = {} }
  if released:wait(200) == 3 then
    lu.skip(released.stderr_text)
  end
  local c = members.start { source = SOURCE, count = 5, start = false }
  c.n5.program = assert(released.lines[1], released.stderr_text)
  for _, id in ipairs(c.ids) do
    c[id]:restart()
  end
  c.n2:call { type = "bias", value = 100 }
  lead(c, "n1")
  c.n5:call { type = "write", value = 1 }
  process.poll_until(function()
    lead(c, "n1") -- a released leader places no marks
    return c.n2.process.stderr_text:find "its state has been replaced"
  end, 40, "the repair")
  for _, id in ipairs(c.ids) do
    lu.assertEquals(c[id]:call({ type = "read" }).value, 1)
  end
  process.poll_until(function()
    return group(c.n5).digest == group(c.n1).digest
  end, 20, "equal digests")
  suite.assert_no_words(c.n5.process.stderr_text, "skipped line")
end
