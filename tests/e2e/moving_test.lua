--- Members of a real cluster whose addresses change, and options that no longer say what the folder knows.
local lu = require "luaunit"

local maelstrom = require "support.maelstrom"
local members = require "support.members"
local suite = require "support.suite"

local LIN_KV = maelstrom.root .. "/examples/lin_kv.lua"

local TestMoving = suite.case "TestMoving"

-- The value of an option on a member's command line, which may be replaced.
local function option(member, name, value)
  for i, word in ipairs(member.args) do
    if word == name then
      member.args[i + 1] = value or member.args[i + 1]
      return member.args[i + 1]
    end
  end
  table.insert(member.args, 2, name)
  table.insert(member.args, 3, value)
end

-- Names n3's next address, and returns it.
local function name_address(c)
  local address = "127.0.0.1:" .. members.free_ports(1)[1]
  lu.assertEquals(c.n1:call({ type = "vortex.cluster.add", id = "n3", address = address }).type, "vortex.cluster.add_ok")
  return address
end

-- Names n3's next address, and starts it there.
local function move(c)
  local address = name_address(c)
  if not c.n3.process.exit_code then
    c.n3:kill()
  end
  option(c.n3, "--address", address)
  c.n3:restart()
  c.n3.process:expect_stderr("listens for members at " .. address)
  lu.assertEquals(c.n3:call({ type = "read", key = 1 }).value, 1)
end

function TestMoving:test_a_member_that_is_down_gets_another_address()
  local c = members.start { script = LIN_KV }
  c.n1:call { type = "write", key = 1, value = 1 }
  c.n3:kill()
  move(c)
end

function TestMoving:test_a_member_hears_from_the_others_that_it_is_to_move()
  local c = members.start { script = LIN_KV }
  c.n1:call { type = "write", key = 1, value = 1 }
  c.n3:kill()
  local address = name_address(c)
  c.n3:restart()
  c.n3.process:expect_stderr "the others look for this member at another address now"
  c.n3:kill()
  c.n3:restart()
  c.n3.process:expect_stderr("listens for members at " .. address)
  lu.assertEquals(c.n3:call({ type = "read", key = 1 }).value, 1)
end

function TestMoving:test_a_member_that_runs_gets_another_address()
  local c = members.start { script = LIN_KV }
  c.n1:call { type = "write", key = 1, value = 1 }
  move(c)
end

-- As in a container network that is made anew: n1 and n2 have exchanged their addresses, and that of n3 is new.
function TestMoving:test_all_return_at_other_addresses()
  local c = members.start { script = LIN_KV }
  c.n1:call { type = "write", key = 1, value = 1 }
  local new = { n1 = c.n2.address, n2 = c.n1.address, n3 = "127.0.0.1:" .. members.free_ports(1)[1] }
  for _, id in ipairs(c.ids) do
    c[id]:kill()
    option(c[id], "--cluster", ("n1=%s,n2=%s,n3=%s"):format(new.n1, new.n2, new.n3))
    option(c[id], "--address", new[id])
  end
  for _, id in ipairs(c.ids) do
    c[id]:restart()
  end
  lu.assertEquals(c.n3:call({ type = "read", key = 1 }).value, 1)
  c.n3.process:expect_stderr("connected to n1 at " .. new.n1)
  lu.assertStrContains(c.n3:call({ type = "vortex.cluster.describe" }).text, "connected at " .. new.n1)
  for _, id in ipairs(c.ids) do
    lu.assertEquals(c.n3:call({ type = "vortex.cluster.add", id = id, address = new[id] }).type, "vortex.cluster.add_ok")
  end
end

function TestMoving:test_the_saved_address_is_not_this_machines_any_more()
  local c = members.start { count = 1, script = LIN_KV, options = { "--insecure" }, start = false }
  c.n1:set("--cluster", "n1=192.0.2.1:7000") -- for documentation only (RFC 5737); a member does not call itself
  c.n1:set("--listen", c.n1.address)
  c.n1:start()
  c.n1:kill()
  c.n1:set("--cluster", "n1=" .. c.n1.address)
  c.n1:set("--listen", nil)
  c.n1:start():expect_stderr("listens for members at " .. c.n1.address)
end

-- Starts a member again, and returns its warnings about its options.
local function warnings(member)
  member:kill()
  member:restart()
  local list = {}
  for line in member.process.stderr_text:gmatch "[^\n]+" do
    if line:find("--cluster", 1, true) then
      list[#list + 1] = line
    end
  end
  return table.concat(list, "\n"), #list
end

function TestMoving:test_a_list_that_no_longer_counts()
  local c = members.start { script = LIN_KV }
  c.n1:call { type = "write", key = 1, value = 1 }
  lu.assertEquals(warnings(c.n1), "")
  local list = option(c.n1, "--cluster")
  option(c.n1, "--cluster", list .. ",n4=127.0.0.1:4") -- it may have come and gone
  lu.assertEquals(warnings(c.n1), "")
  option(c.n1, "--cluster", "n2=127.0.0.1:2,n1=" .. c.n1.address)
  local text, count = warnings(c.n1)
  lu.assertEquals(count, 1)
  suite.assert_words(text, ("n2=127.0.0.1:2 (known at %s)."):format(c.n2.address), "vortex-lua cluster add")
end

function TestMoving:test_a_first_list_that_was_wrong()
  local c = members.start { script = LIN_KV, start = false }
  c.n1:start()
  lu.assertEquals(warnings(c.n1), "")
  option(c.n1, "--cluster", ("n1=%s,n4=127.0.0.1:4"):format(c.n1.address))
  local text, count = warnings(c.n1)
  lu.assertEquals(count, 1)
  suite.assert_words(text, "n4=127.0.0.1:4 (not known)",
    ("n2=%s (known, and not in the list)"):format(c.n2.address), "delete " .. c.n1.data)
end
