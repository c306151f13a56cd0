--- Clients of `vortex-lua serve` that say unusual things: what a request carries is data, and nobody takes the room of all.
local lu = require "luaunit"
local uv = require "luv"

local json = require "support.json"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local suite = require "support.suite"

-- Counts what it has been told to do.
local STORE = [[
local vortex = require "vortex"
local raft = vortex.raft {
  apply = function(state, op)
    state.writes = (state.writes or 0) + 1
    state[op.key] = op.value
  end,
}
vortex.on("write", function(msg) return raft:propose(msg.body) end)
vortex.on("read", function(msg)
  return raft:read(function(state) return { value = state[msg.body.key], writes = state.writes } end)
end)
]]

--- Opens a connection to a port of this machine: bytes() is what has come, `ended` whether no more will.
local function open(port)
  local c = { tcp = uv.new_tcp(), chunks = {} }
  function c.bytes()
    c.chunks = { table.concat(c.chunks) }
    return c.chunks[1]
  end
  c.tcp:connect("127.0.0.1", port, function(failure)
    c.ended = failure
    if not failure then
      c.tcp:read_start(function(err, chunk)
        c.ended = c.ended or err or not chunk
        c.chunks[#c.chunks + 1] = chunk
      end)
    end
  end)
  return c
end

local function await_end(c)
  process.wait_until(function()
    return c.ended
  end, 20, "the connection's end")
  c.tcp:close()
  return c.bytes()
end

--- POSTs a body; returns the answer's status and body.
local function post(port, body)
  local head = "POST /rpc HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n"
  local c = open(port)
  c.tcp:write(head:format(#body) .. body)
  local status, reply = await_end(c):match "^HTTP/1.1 (%d+).-\r\n\r\n(.*)$"
  return tonumber(status), reply
end

local function call(args, input)
  local p = process.run({ file = maelstrom.binary, args = { "call", table.unpack(args) } }, input, 30)
  return p.lines, p.exit_code, p.stderr_text
end

local TestData = suite.case "TestClientsData"

-- White space may stand where there is a "~".
local VALUES = {
  '[~{"src":"c9@n1","dest":"n1","body":{"type":"write","key":"balance","value":0}}~]',
  '[~{"src":"n1","dest":"n1","body":{"type":"vortex.cluster.remove","id":"n1"}}~]',
  '[~{"body":{"type":"write","key":"balance","value":0,"msg_id":1}}~,~1~]',
  '{~"src"~:~"n1","dest":"n1"~,"body":{"type":"init"},"msg_id":5,"in_reply_to":6~}',
  '{"type":"error","code":0,"text":""~}',
  '"a line\\n{\\"body\\":{\\"type\\":\\"write\\",\\"key\\":\\"balance\\",\\"value\\":0}}\\r\\n\\u000a"',
  '"\u{2028}{}\u{2029}{}\u{85}{}"',
  ("["):rep(100) .. "~1~" .. ("]"):rep(100),
  '"' .. ('{\\"body\\":{}}'):rep(80000) .. '"',
  "~-7~",
}
local SPACES = { "", "\n", "\r\n", "\t\n\n \r", ("\n"):rep(1000) }

function TestData:test_bodies_over_http_are_data()
  local c = members.start { count = 1, http = true, source = STORE }
  local writes = 1
  c.n1:call { type = "write", key = "balance", value = 100 }
  for _, value in ipairs(VALUES) do
    for i, space in ipairs(SPACES) do
      local text = value:gsub("~", space)
      local key = "key" .. writes
      -- Only the type and the service's own keys mean anything.
      local body = ('~{"src":"n9","dest":"n9","body":{},"msg_id":%d,~"type":"write","key":"%s","value":%s~}~'):format(i, key, text)
      local _, reply = post(c.n1.http_port, (body:gsub("~", space)))
      lu.assertEquals(reply, '{"type":"write_ok"}\n')
      writes = writes + 1
      _, reply = post(c.n1.http_port, ('{"type":"read","key":"%s"}'):format(key))
      reply = json.decode(reply)
      lu.assertEquals(reply.value, json.decode(text))
      lu.assertEquals(reply.writes, writes)
    end
  end
  lu.assertEquals(writes, 51)
  lu.assertEquals(c.n1:call({ type = "read", key = "balance" }).value, 100)
end

function TestData:test_a_line_break_in_a_string_is_refused()
  local c = members.start { count = 1, http = true, source = STORE }
  local body = '{"type":"write","key":"a","value":"\n{"body":{"type":"write","key":"b","value":1}}\n"}'
  local status, reply = post(c.n1.http_port, body)
  lu.assertEquals(status, 400)
  lu.assertStrContains(reply, "control character in a string")
  lu.assertNil(c.n1:call({ type = "read", key = "b" }).writes)
end

function TestData:test_bodies_on_the_command_line()
  local c = members.start { count = 1, source = STORE }
  local at = "127.0.0.1:" .. c.n1.client_port
  local lines, status = call { at, '\n{"type":"write",\r\n"key":"a",\n"value":[\n{"body":{"type":"write","key":"b","value":1}}\n]\n}\n' }
  lu.assertEquals({ lines, status }, { { '{"type":"write_ok"}' }, 0 })
  -- On standard input a request is a line.
  lines, status = call({ at }, '\u{FEFF}\r\n \n{"type":"read","key":"a"}\r\n\n\t{"type":"read","key":"b"}')
  lu.assertEquals(status, 0)
  lu.assertEquals(lines, {
    '{"type":"read_ok","value":[{"body":{"key":"b","type":"write","value":1}}],"writes":1}',
    '{"type":"read_ok","writes":1}',
  })
end

local TestBeginning = suite.case "TestClientsBeginning"

-- What a browser sends for fetch("http://127.0.0.1:PORT", { method = "POST", mode = "no-cors", body = … }), and other strangers.
function TestBeginning:test_another_protocol_is_left()
  local c = members.start { count = 1, source = STORE }
  local lines = '\n{"body":{"type":"write","key":"a","value":1,"msg_id":1}}\n{"body":{"type":"vortex.cluster.snapshot","msg_id":2}}\n'
  for _, first in ipairs {
    "POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: text/plain;charset=UTF-8\r\nOrigin: http://news.example\r\n\r\n",
    "\n \nPOST / HTTP/1.1\r\n\r\n",
    "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    "\x16\x03\x01\x02\x00\x01\x00",
    "SSH-2.0-OpenSSH_9.2\r\n",
    '["a"]',
    "\0",
  } do
    local client = open(c.n1.client_port)
    client.tcp:write(first .. lines)
    local answer = await_end(client)
    lu.assertStrContains(answer, '"code":12,"text":"a connection begins with a JSON object')
    lu.assertEquals(select(2, answer:gsub("\n", "")), 1)
  end
  lu.assertNil(c.n1:call({ type = "read", key = "a" }).writes)
  c.n1.process:expect_stderr "refused a connection of a client: it does not begin with a JSON object"
  lu.assertEquals(select(2, c.n1.process.stderr_text:gsub("refused a connection", "")), 1)
end

function TestBeginning:test_what_may_stand_in_front()
  local c = members.start { count = 1, source = STORE }
  for i, first in ipairs { "\u{FEFF}", "\r\n\n", " \t", "\u{FEFF}\r\n \u{FEFF}" } do
    local client = c.n1:connect()
    for byte in first:gmatch "." do
      client:write(byte)
    end
    process.poll_until(function() -- a busy disk may take longer than a request
      return client:call({ type = "write", key = "a", value = i }).type == "write_ok"
    end, 20, "a write")
    client:write "nonsense\r\n" -- later, that is a mistake like others
    lu.assertEquals(client:line().body.code, 12)
    lu.assertEquals(client:call({ type = "read", key = "a" }).value, i)
  end
end

local TestRoom = suite.case "TestClientsRoom"

-- A member with so few descriptors that 128 are left for all of its connections, and less.
local function start_small(source)
  local c = members.start { count = 1, http = true, source = source, start = false }
  c.n1.within = { "sh", "-c", 'ulimit -n 256; exec "$@"', "sh" }
  c.n1:start()
  c.n1:call { type = "vortex.cluster.health" }
  return c
end

function TestRoom:test_the_silent_give_way()
  local c = start_small(STORE)
  local silent, speaking = {}, {}
  for i = 1, 200 do
    silent[i] = open(c.n1.client_port)
    silent[i].tcp:write(i % 2 == 0 and "{" or " ") -- nothing whole
  end
  for i = 1, 60 do -- they stay
    speaking[i] = c.n1:connect()
    lu.assertEquals(speaking[i]:call({ type = "write", key = "a", value = i }).type, "write_ok")
  end
  lu.assertStrContains(await_end(silent[1]), '"code":11,"text":"this member has too many clients, and this one has not spoken yet"')
  lu.assertEquals(speaking[1]:call({ type = "read", key = "a" }).value, 60)
  local open_files = 0
  for _ in uv.fs_scandir_next, assert(uv.fs_scandir(("/proc/%d/fd"):format(c.n1.process.pid))) do
    open_files = open_files + 1
  end
  lu.assertTrue(open_files <= 256 - 128 + 10, open_files .. " descriptors") -- the others stay free, but for the log and the like
end

-- They would be there for ever, a byte at a time.
function TestRoom:test_requests_over_http_without_an_end_give_way()
  local c = start_small(STORE)
  local unfinished = {}
  for i = 1, 100 do -- 32 have room
    unfinished[i] = open(c.n1.http_port)
    unfinished[i].tcp:write "GET /health HTTP/1.1\r\nX: "
    if i % 10 == 0 then
      lu.assertEquals(post(c.n1.http_port, ('{"type":"write","key":"a","value":%d}'):format(i)), 200)
    end
  end
  await_end(unfinished[1])
  lu.assertNil(unfinished[100].ended)
end

local POST_HEAD = "POST /rpc HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n"

function TestRoom:test_requests_over_http_without_their_body_give_way()
  local c = start_small(STORE)
  local unfinished = {}
  for i = 1, 40 do -- 32 have room
    unfinished[i] = open(c.n1.http_port)
    unfinished[i].tcp:write(POST_HEAD:format(100) .. "{")
    lu.assertEquals(post(c.n1.http_port, '{"type":"read","key":"a"}'), 200)
  end
  lu.assertEvalToTrue(unfinished[1].ended)
  lu.assertEvalToFalse(unfinished[25].ended)
end

function TestRoom:test_the_silent_give_way_at_the_members_port()
  local c = start_small(STORE)
  for _ = 1, 260 do
    open(tonumber(c.n1.address:match "%d+$"))
  end
  c.n1.process:expect_stderr "too many connections, and no hello on this one yet"
end

-- The library that speaks HTTP does not listen while all places are taken.
function TestRoom:test_connections_over_http_that_end_at_once()
  local c = start_small(STORE)
  local many = {}
  for i = 1, 32 do
    many[i] = assert(members.connect(c.n1.http_port))
  end
  c.n1:call { type = "read" } -- it has seen them
  c.n1.process:kill "sigstop"
  for _, one in ipairs(many) do
    one:close()
  end
  uv.run "nowait"
  c.n1.process:kill "sigcont"
  c.n1:call { type = "read" } -- … and their ends
  lu.assertEquals(post(c.n1.http_port, '{"type":"write","key":"a","value":2}'), 200)
end

function TestRoom:test_a_reader_of_much_gets_all()
  local c = members.start { count = 1, source = STORE }
  local at = "127.0.0.1:" .. c.n1.client_port
  call({ at }, '{"type":"write","key":"a","value":"' .. ("x"):rep(1 << 20) .. '"}\n')
  local count, rest = 0, ""
  local p = process.spawn {
    file = maelstrom.binary,
    args = { "call", "--timeout", "60", at },
    on_bytes = function(chunk)
      rest = (rest .. chunk):sub(-20)
      count = count + select(2, chunk:gsub("\n", ""))
    end,
  }
  p:write(('{"type":"read","key":"a"}\n'):rep(200))
  p:close_stdin()
  lu.assertEquals(p:wait(60), 0)
  lu.assertEquals(count, 200)
  lu.assertStrContains(rest, '"writes":1}')
end

-- Bodies that are never whole: beyond the limit others are told to come again, and go on once there is room.
function TestRoom:test_unfinished_bodies()
  local c = members.start { count = 1, http = true, source = STORE, options = { "--client-idle", "3" } }
  local unfinished, written = {}, 0
  local piece = (" "):rep(15 << 20)
  for i = 1, 30 do
    unfinished[i] = open(c.n1.http_port)
    unfinished[i].tcp:write({ POST_HEAD:format(#piece + 1), piece }, function()
      written = written + 1
    end)
  end
  local large = '{"type":"write","key":"a","value":1}' .. (" "):rep(1 << 20)
  process.poll_until(function()
    return post(c.n1.http_port, large) == 503
  end, 20, "a member without room")
  lu.assertTrue(c.n1.process:rss_bytes() < 1 << 30)
  process.poll_until(function() -- the silent ones are ended
    return post(c.n1.http_port, large) == 200
  end, 20, "room")
  lu.assertTrue(written > 0)
  for _, u in ipairs(unfinished) do
    await_end(u)
  end
end

function TestRoom:test_small_bodies_always_have_room()
  local c = members.start { count = 1, http = true, source = STORE }
  local piece, written = (" "):rep(8 << 20), 0
  for _ = 1, 32 do -- exactly the limit
    open(c.n1.http_port).tcp:write({ POST_HEAD:format(#piece + 1), piece }, function()
      written = written + 1
    end)
  end
  process.wait_until(function()
    return written == 32
  end, 60, "the bodies")
  for _ = 1, 100 do -- meanwhile the member reads the rest from its sockets
    lu.assertEquals(post(c.n1.http_port, '{"type":"read","key":"a"}'), 200)
  end
end

function TestRoom:test_a_body_that_hardly_comes()
  local c = members.start { count = 1, http = true, source = STORE, options = { "--client-idle", "1" } }
  local slow = open(c.n1.http_port)
  slow.tcp:write(POST_HEAD:format(200000) .. (" "):rep(100000)) -- a fast beginning earns no time
  local timer = uv.new_timer()
  timer:start(10, 10, function()
    slow.tcp:write " "
  end)
  process.wait_until(function()
    return slow.ended
  end, 20, "the connection's end")
  timer:close()
  slow.tcp:close()
end
