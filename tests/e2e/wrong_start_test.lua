--- Mistakes at the start of a real member: a wrong folder, list, address or option file.
local lu = require "luaunit"
local uv = require "luv"

local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"

local LIN_KV = maelstrom.root .. "/examples/lin_kv.lua"

-- Starts a member that must end with status 1 and these words.
local function refused(member, ...)
  local status, text = members.command(table.unpack(member.args))
  lu.assertEquals(status, 1, text)
  suite.assert_words(text, ...)
end

local function lone(start)
  return members.start { count = 1, script = LIN_KV, start = start }
end

local function lose_folder(member)
  member:kill()
  assert(os.execute("rm -r " .. member.data))
end

local function member_list(member)
  return member:call({ type = "vortex.cluster.status" }).members
end

local TestFolders = suite.case "TestFolders"

function TestFolders:test_a_founder_cannot_join()
  local n1 = lone().n1
  n1:kill()
  n1:set("--cluster", nil)
  n1:set("--join", n1:at())
  refused(n1, n1.data, "has founded a cluster of its own", "leave out --join")
end

function TestFolders:test_a_lone_founder_has_lost_its_folder()
  local c = lone()
  local n2 = members.join(c, "n2")
  n2:call { type = "write", key = 1, value = 7 }
  n2:kill()
  lose_folder(c.n1)
  c.n1:start()
  c.n1:call { type = "vortex.cluster.health" } -- nobody has called yet
  n2:set("--join", "127.0.0.1:" .. members.free_ports(1)[1]) -- a member starts though nobody answers there
  n2:start()
  lu.assertEquals(c.n1.process:wait(30), 1)
  suite.assert_words(c.n1.process.stderr_text, "n2 (127.0.0.1) knows n1 as a member of a running cluster")
  n2:kill()
  c.n1:set("--lone-wait", "600")
  c.n1:start()
  local client = c.n1:connect()
  client:write '{"body":{"type":"vortex.cluster.status","msg_id":1}}\n'
  n2:start()
  lu.assertNil(client:line())
  lu.assertEquals(c.n1.process:wait(30), 1)
end

function TestFolders:test_a_lone_founder_listens_first()
  local n1 = lone(false).n1
  n1:set("--lone-wait", nil)
  n1:start():expect_stderr "serves in 3 s"
  n1.process:kill "sigterm"
  lu.assertEquals(n1.process:wait(), 0)
  n1:set("--lone-wait", "0.2")
  n1:start()
  lu.assertEquals(n1:connect():call({ type = "vortex.cluster.status" }).node, "n1") -- an early client only waits
end

function TestFolders:test_the_identity_is_gone()
  local n1 = lone().n1
  n1:call { type = "write", key = 1, value = 7 }
  n1:kill()
  for _, name in ipairs { "identity", "members" } do
    assert(os.remove(n1.data .. "/" .. name))
    refused(n1, n1.data .. "/identity is missing", "--cluster-id")
  end
  n1:set("--cluster-id", "again")
  n1:start()
  n1:call { type = "write", key = 2, value = 8 }
  lu.assertEquals({ n1:call({ type = "read", key = 1 }).value, n1:call({ type = "read", key = 2 }).value }, { 7, 8 })
end

function TestFolders:test_both_sides_name_the_member_without_its_folder()
  local c = members.start { count = 2, script = LIN_KV }
  local twin = process.spawn { file = maelstrom.binary, args = {
    "serve", "--id", "n2", "--cluster", c.n2.args[5], "--listen", "127.0.0.1:0", "--data", c.n2.data .. "_twin", LIN_KV,
  } }
  c.n1.process:expect_stderr "the real n2 is connected"
  suite.assert_no_words(c.n1.process.stderr_text, "Remove")
  twin:kill "sigkill"
  lose_folder(c.n2)
  c.n2:start():expect_stderr("n1 refuses n2 %(this member, from 127%.0%.0%.1%)[^\n]* Remove n2 and", nil, true)
  c.n1.process:expect_stderr("n1 %(this member%) refuses n2: [^\n]* Remove n2 and", nil, true)
end

local TestAddresses = suite.case "TestAddresses"

function TestAddresses:test_refused_at_first_and_warned_of_later()
  local n1 = lone(false).n1
  local lists = {
    ["n1=0.0.0.0:" .. n1.port] = "no other machine can reach n1 at 0.0.0.0",
    ["n1=[::]:" .. n1.port] = "no other machine can reach n1 at [::]",
    [("n1=%s,n2=%s"):format(n1.address, n1.address)] = "n1 and n2 have the same address",
  }
  for list, words in pairs(lists) do
    n1:set("--cluster", list)
    refused(n1, words)
    lu.assertNil((uv.fs_stat(n1.data)))
  end
  n1:set("--cluster", "n1=" .. n1.address)
  n1:start()
  lu.assertStrContains(n1:call({ type = "vortex.cluster.add", id = "n2", address = "0.0.0.0:" .. n1.port }).text, "nobody can be reached")
  for list, words in pairs(lists) do
    n1:kill()
    n1:set("--cluster", list)
    n1:start():expect_stderr(words)
  end
end

local TestJoin = suite.case "TestJoin"

function TestJoin:test_a_failed_join_leaves_nobody_behind()
  local c = lone()
  local n2 = members.join(c, "n2", nil, function(m)
    local function fails(words)
      refused(m, words, "n2 is taken off the member list")
      lu.assertEquals(member_list(c.n1), { n1 = c.n1.address })
    end
    m:set("--client", c.n1:at())
    fails "cannot listen for clients"
    m:set("--client", m:at())
    m.args[#m.args] = scratch.script "error 'a typing mistake'"
    fails "a typing mistake"
    m.args[#m.args] = scratch.script(scratch.read(LIN_KV) .. "-- another one\n")
    fails "scripts differ"
    m.args[#m.args] = LIN_KV
  end)
  lu.assertEquals(n2:call({ type = "write", key = 1, value = 1 }).type, "write_ok")
end

function TestJoin:test_a_failed_join_spares_a_process_that_took_its_place()
  local c = lone()
  local first
  local n2 = members.join(c, "n2", nil, function(m)
    first = process.spawn { file = maelstrom.binary, args = {
      "serve", "--id", "n2", "--join", c.n1:at(), "--address", m.address, "--listen", "127.0.0.1:0", "--data", m.data .. "_first",
      scratch.script(("while not io.open(%q) do require('luv').sleep(10) end error 'too late'"):format(scratch.folder() .. "/go")),
    } }
    first:expect_stderr "listens for members"
  end)
  n2:call { type = "vortex.cluster.health" }
  assert(io.open(scratch.folder() .. "/go", "w")):close()
  lu.assertEquals(first:wait(30), 1)
  lu.assertEquals(member_list(c.n1), { n1 = c.n1.address, n2 = n2.address })
  suite.assert_words(first.stderr_text, "another process runs as n2")
end

function TestJoin:test_a_join_does_not_cancel_the_removal_of_a_running_member()
  local c = members.start { count = 1, source = [[
    local vortex = require "vortex"
    local own = require("vortex.raft").new { name = "own", voters = { "n1" }, init = function() return {} end, apply = function() end }
    vortex.on("keep", function()
      own:change { voters = { "n1", "n2" } }
      return {}
    end)
  ]] }
  local n2 = members.join(c, "n2")
  n2:call { type = "vortex.cluster.health" }
  lu.assertEquals(c.n1:call({ type = "keep" }).type, "keep_ok")
  c.n1:call { type = "vortex.cluster.remove", id = "n2" }
  n2:set("--data", n2.data .. "_twin")
  refused(n2, "there is a member n2 already")
  lu.assertEquals(c.n1:call({ type = "vortex.cluster.status" }).leaving, { "n2" })
end

function TestJoin:test_a_request_without_a_reply_is_repeated()
  local c = lone()
  local port, server = members.free_ports(1)[1], uv.new_tcp()
  c.n1:kill()
  c.n1.client_port = port
  c.n1:set("--client", c.n1:at())
  assert(server:bind("127.0.0.1", port))
  server:listen(1, function()
    server:close() -- with the connection that it has not accepted
  end)
  local n2 = process.spawn { file = maelstrom.binary, args = {
    "serve", "--id", "n2", "--join", c.n1:at(), "--address", "127.0.0.1:" .. members.free_ports(1)[1], "--data", c.n1.data .. "_n2", LIN_KV,
  } }
  process.wait_until(function()
    return server:is_closing()
  end, nil, "the first request")
  c.n1:start()
  n2:expect_stderr("connected to n1", 30)
end

function TestJoin:test_a_removed_id_comes_with_an_empty_folder()
  local c = lone()
  local n2 = members.join(c, "n2")
  n2:call { type = "vortex.cluster.health" }
  lu.assertEquals(members.command("cluster", "remove", c.n1:at(), "n2"), 0)
  lose_folder(n2)
  refused(n2, "n2 has been a member", "choose a new id")
  lu.assertEquals(member_list(c.n1), { n1 = c.n1.address })
  lu.assertStrContains(select(2, members.command("cluster", "add", c.n1:at(), "n2=" .. n2.address)), "n2 was a member before")
  refused(n2, "choose a new id, and remove n2")
end

local TestOptionFiles = suite.case "TestOptionFiles"

local NO_BREAK = "\u{a0}"

-- Gives a member all its options in a file. `convert` changes the text.
local function configure(member, data, convert)
  local text = ("id = n1 # the first\ncluster = 'n1=%s'\nclient = %s\nlone-wait = 0\nlog-json # a = b\nscript = %s\ndata = %s\n"):format(
    member.address, member:at(), LIN_KV, data)
  member.args = { "serve", "--config", scratch.file("n1.conf", convert and convert(text) or text) }
end

local function utf16(text)
  return "\xff\xfe" .. text:gsub(utf8.charpattern, function(c)
    return string.pack("<I2", utf8.codepoint(c))
  end)
end

function TestOptionFiles:test_all_spellings_name_the_same_folder()
  local n1 = lone(false).n1
  local data = n1.data .. " a#b"
  for start, case in ipairs {
    { data },
    { data .. "   # on the SSD" },
    { '"' .. data .. '"\t# "quoted"' },
    { NO_BREAK .. data .. NO_BREAK .. "# copied", function(text) return (text:gsub(" =", NO_BREAK .. "=")) end },
    { data, function(text) return "\u{feff}" .. text:gsub("\n", "\r\n") end },
    { data .. " # é", utf16 },
  } do
    configure(n1, case[1], case[2])
    n1:start()
    lu.assertEquals(n1:call({ type = "vortex.cluster.status" }).incarnation, start)
    n1:kill()
  end
  lu.assertNotNil(uv.fs_stat(data))
end

function TestOptionFiles:test_a_folder_with_the_comment_in_its_name_is_used()
  local n1 = lone(false).n1
  local folder = n1.data .. "  # on the SSD"
  for start, data in ipairs { '"' .. folder .. '"', folder, n1.data .. " # edited", n1.data } do
    configure(n1, data)
    lu.assertEquals(n1:start().stderr_text:find('using "' .. folder .. '"', 1, true) ~= nil, start > 1)
    lu.assertEquals(n1:call({ type = "vortex.cluster.status" }).incarnation, start)
    n1:kill()
  end
  assert(os.execute(("mkdir '%s # 2' && cp '%s/members' '%s # 2'"):format(n1.data, folder, n1.data)))
  refused(n1, "several folders have this name")
end

function TestOptionFiles:test_only_blanks_lead_to_the_comment_in_a_name()
  local n1 = lone(false).n1
  for _, case in ipairs { { " copy #1", 1 }, { NO_BREAK .. "# copied", 2 } } do
    local data = n1.data .. case[2]
    for _, value in ipairs { '"' .. data .. case[1] .. '"', data } do
      configure(n1, value)
      n1:start()
      lu.assertEquals(n1:call({ type = "vortex.cluster.status" }).incarnation, value == data and case[2] or 1)
      n1:kill()
    end
  end
end

function TestOptionFiles:test_causes_are_named()
  for text, words in pairs {
    ['data = "a'] = ":1: the closing quote is missing",
    ['data = "a" b'] = ":1: only a comment may follow",
    ["data = # none"] = ":1: name = value expected",
    ["id = n" .. NO_BREAK .. "1"] = ":1: the value has a no-break space",
    ["i\0\0\0d\0\0\0"] = "save it as UTF-8",
  } do
    refused({ args = { "serve", "--config", scratch.file("wrong.conf", text) } }, words)
  end
end
