--- Members that are off, frozen, full, cut off or set up for another protocol: what commands, logs and probes say.
local lu = require "luaunit"
local uv = require "luv"

local certificates = require "support.certificates"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"

local LIN_KV = maelstrom.root .. "/examples/lin_kv.lua"
local WRITE, READ = '{"type":"write","key":1,"value":7}', '{"type":"read","key":1}'
local PING = '{"type":"ping"}'
local PONG = 'require("vortex").on("ping", function() return {} end)'

local function fails(words, ...)
  local status, text = members.command(...)
  lu.assertEquals(status, 1, text)
  suite.assert_words(text, table.unpack(words))
end

-- A listener whose queue is full answers no SYN, like a machine without power. Returns its address and handle.
local function switched_off()
  local server, port = uv.new_tcp(), members.free_ports(1)[1]
  assert(server:bind("127.0.0.1", port))
  assert(server:listen(0, function() end))
  for _ = 1, 2 do -- libuv accepts the first one by itself
    assert(members.connect(port)):close()
    uv.run "nowait"
  end
  return "127.0.0.1:" .. port, server
end

local TestCommands = suite.case "TestCommands"

function TestCommands:test_dead_and_frozen_members_are_passed_over()
  local c, frozen = members.start { count = 1, source = PONG }, members.start({ count = 1, source = PONG }).n1
  frozen.process:pause()
  local off, listener = switched_off()
  local dead = off .. "," .. frozen:at()
  local all = dead .. ",localhost:" .. c.n1.client_port
  fails({ '"code":11', "the machine does not answer", "the member does not answer" }, "call", "--timeout", "1", dead, PING)
  lu.assertEquals({ members.command("call", all, PING) }, { 0, '{"type":"ping_ok"}' })
  lu.assertEquals(members.command("cluster", "status", all), 0)
  members.join(c, "n2", nil, function(m)
    m:set("--join", all)
  end)
  listener:close()
end

function TestCommands:test_a_refused_port_is_named_and_tried_again()
  local n1 = members.start({ count = 1, source = PONG, start = false }).n1
  local p = process.spawn { file = maelstrom.binary, args = { "call", "--timeout", "600", n1:at(), PING } }
  p:expect_stderr(n1:at() .. ": Connection refused")
  n1:start()
  lu.assertEquals(p:wait(30), 0)
end

function TestCommands:test_a_full_member_is_passed_over()
  local full = members.start({ count = 1, source = PONG, start = false }).n1
  full.within = { "sh", "-c", 'ulimit -n 100 && exec "$@"', "sh" }
  full:start()
  repeat
    local client = full:connect()
    client:write '{"body":{"type":"ping","msg_id":1}}\n'
    local reply = client:line()
  until not reply or reply.body.type == "error"
  local n1 = members.start({ count = 1, source = PONG }).n1
  lu.assertEquals({ members.command("call", full:at() .. "," .. n1:at(), PING) }, { 0, '{"type":"ping_ok"}' })
  fails({ '"code":11', "too many clients" }, "call", "--timeout", "1", full:at(), PING)
end

function TestCommands:test_the_last_definite_reason_is_reported()
  local n1 = members.start({ script = LIN_KV, start = false }).n1
  n1:start()
  n1:call { type = "vortex.cluster.status" }
  fails({ '"code":11', "majority" }, "call", "--timeout", "2.5", n1:at(), READ)
  local other = members.start({ count = 1, script = LIN_KV }).n1
  lu.assertEquals({ members.command("call", "--timeout", "20", n1:at() .. "," .. other:at(), WRITE) }, { 0, '{"type":"write_ok"}' })
end

function TestCommands:test_wrong_ports()
  local n1 = members.start({ count = 1, source = PONG }).n1
  fails({ "--client port" }, "call", n1.address, PING)
  n1.process:expect_stderr "a client has come to the port for members"
  n1:call { type = "vortex.cluster.add", id = "n2", address = n1:at() }
  n1.process:expect_stderr "that is a port for clients"
end

local TestTls = suite.case "TestTls"

local function secure(member, dir)
  local options = certificates.options(dir, member.id)
  for i = 1, #options, 2 do
    member:set(options[i], options[i + 1])
  end
end

function TestTls:test_reasons_say_what_to_do()
  local ours, theirs = certificates.make("ours", "n1"), certificates.make("theirs", "n2")
  local c = members.start { count = 2, source = PONG, start = false }
  secure(c.n1, ours)
  c.n1:start()
  c.n2:start():expect_stderr "it uses TLS, and this member does not"
  c.n1.process:expect_stderr "it does not use TLS"
  fails({ "whether it needs --tls-cert" }, "call", c.n1:at(), PING)
  local tls = { "--tls-cert=" .. ours .. "/n1.crt", "--tls-key=" .. ours .. "/n1.key", "--tls-ca=" .. ours .. "/ca.crt" }
  fails({ '"code":11', "it does not use TLS" }, "call", tls[1], tls[2], tls[3], c.n2:at(), PING)
  process.spawn { file = maelstrom.binary, args = { "cluster", tls[1], tls[2], tls[3], "remove", c.n1:at(), "n9" } }
  c.n1.process:expect_stderr "with certificate /CN=n1 asks to remove n9"
  c.n2:kill()
  secure(c.n2, theirs)
  c.n2:start():expect_stderr "no authority in our --tls-ca vouches for its certificate"
  c.n2.process:expect_stderr "it refuses our certificate, which no authority in its --tls-ca has signed"
  c.n2:kill()
  for _, option in ipairs { "--tls-ca", "--tls-key", "--tls-cert" } do
    c.n2:set(option, scratch.file("text.pem", "no PEM\n"))
    fails({ option .. " needs ", "in PEM form" }, table.unpack(c.n2.args))
  end
end

local TestProbes = suite.case "TestProbes"

local function get(member, path)
  return members.http(member.http_port, ("GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"):format(path))
end

-- n3 hears the leader, and has wrong addresses of the others.
function TestProbes:test_a_member_that_cannot_reach_its_leader_is_alive_and_not_ready()
  local c = members.start { source = PONG, http = true }
  for _, id in ipairs(c.ids) do -- a member without a version would take the wrong list from n3
    process.poll_until(function()
      return scratch.read(c[id].data .. "/members"):find '"version":[1-9]'
    end, 30, "the founding of the cluster")
  end
  c.n3:kill()
  local path, closed = c.n3.data .. "/members", members.free_ports(2)
  local list = scratch.read(path):gsub(c.n1.address, "127.0.0.1:" .. closed[1]):gsub(c.n2.address, "127.0.0.1:" .. closed[2])
  list = list:gsub('"version":(%d+)', '"version":1') -- of another founding: neither side takes the other's list
  assert(io.open(path, "w")):write(list):close()
  c.n3:set("--cluster", nil)
  c.n3:start()
  process.poll_until(function()
    local status, body = get(c.n3, "/health")
    lu.assertEquals(status, 503)
    return body:find "does not reach a leader"
  end, 30, "a known leader")
  lu.assertEquals({ get(c.n3, "/readyz"), (get(c.n3, "/livez")) }, { 503, 200 })
  process.poll_until(function()
    return get(c.n1, "/readyz") == 200
  end, 30, function()
    return "a ready member\n" .. c.n1.process:about() .. c.n2.process:about()
  end)
end

function TestProbes:test_a_member_whose_script_waits_is_alive()
  local n1 = members.start({ http = true, start = false, source = [[
    require("vortex").on_init(function() require("vortex").sleep(600) end)
  ]] }).n1
  n1:start()
  lu.assertEquals(get(n1, "/livez"), 200)
end
