--- Connections and messages that a member refuses: each is answered, counted, and logged with its address.
local lu = require "luaunit"
local uv = require "luv"

local certificates = require "support.certificates"
local json = require "support.json"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local served = require "support.served"
local suite = require "support.suite"

local Test = suite.case "TestLimits"

function Test.test_clients_beyond_few_descriptors()
  local m = served.start(served.new(), "ulimit -n 128")
  m:expect_log "the limit of 128 descriptors"
  local accepted, began = 0, uv.hrtime()
  for _ = 1, 100 do
    local client = m:connect()
    client:write '{"body":{"type":"write","msg_id":1}}\n'
    local reply = client:line()
    accepted = accepted + (reply and reply.body.type == "write_ok" and 1 or 0)
  end
  lu.assertTrue(accepted >= 10 and accepted < 100, accepted)
  suite.assert_words(suite.assert_error(m:connect():line().body, 11), "too many clients")
  lu.assertEquals(served.refusals(m, "client", "limit"), 101 - accepted)
  m:expect_log "no descriptors are left for clients (LimitNOFILE) (from 127.0.0.1)"
  lu.assertTrue(suite.count(m:log_text(), "refused a connection") <= 1 + (uv.hrtime() - began) / 1e9)
end

function Test.test_idle_http_connections_make_room()
  local m = served.start(served.new(), "ulimit -n 128")
  local first = members.connect(m.http_port)
  for _ = 1, 30 do
    members.connect(m.http_port)
  end
  lu.assertEquals(served.refusals(m, "http", "idle"), 32 - 14)
  process.wait_until(function() return first.ended end)
  suite.assert_words(table.concat(first.lines), "HTTP/1.1 408", "this one is idle")
  m:expect_log "this one is idle (from 127.0.0.1)"
end

function Test.test_busy_http_connections_stay()
  local m = served.start(served.new(), "ulimit -n 128")
  for i = 1, 128 // 8 do
    members.connect(m.http_port):write(served.post '{"type":"wait"}')
    process.wait_until(function() return suite.count(m:log_text(), "waiting") == i end)
  end
  lu.assertEquals(members.http(m.http_port, ""), 503)
  m:expect_log "(LimitNOFILE) (from 127.0.0.1)"
  suite.assert_words(m:call({ type = "vortex.cluster.metrics" }).text, '{port="http",reason="limit"} 1\n')
end

function Test.test_a_header_without_an_end()
  local m = served.new("--client-idle", "1")
  m:start()
  lu.assertEquals(members.http(m.http_port, "GET /livez HTTP/1.1\r\n"), 408)
  m:expect_log "no request in time (from 127.0.0.1)"
end

function Test.test_a_large_message_is_told_the_limit()
  local m = served.start(served.new("--max-line", "100000"))
  local client, written = m:connect(), nil
  client.tcp:write("{" .. (" "):rep(20 << 20), function(err) written = err or "all" end) -- more than sockets hold
  lu.assertEquals(process.wait_until(function() return written end), "all")
  suite.assert_words(suite.assert_error(client:line().body, 12), "100000 bytes (--max-line)")
  lu.assertNil((client:line()))
  local status, body = members.http(m.http_port, served.post((" "):rep(100001)))
  lu.assertEquals(status, 413)
  suite.assert_words(body, "--max-line, 100000 bytes")
  lu.assertEquals({ served.refusals(m, "client", "too-large"), served.refusals(m, "http", "too-large") }, { 1, 1 })
  local p = process.run({ file = maelstrom.binary, args = { "call", m:at() } }, json.encode { type = "ping", text = ("x"):rep(200000) })
  suite.assert_words(table.concat(p.lines) .. p.stderr_text, "100000 bytes")
  suite.assert_words(m:call({ type = "write", size = 5 << 20 }).text, "4194304")
end

function Test.test_a_certificate_of_another_authority()
  local dir = certificates.make("ours", "n1")
  local m = served.start(served.new(table.unpack(certificates.options(dir, "n1"))))
  local options = certificates.options(certificates.make("theirs", "admin"), "admin")
  options[6] = dir .. "/ca.crt"
  m:connect():close() -- a load balancer's check is no refusal
  local status, text = members.command("cluster", "status", m:at(), table.unpack(options))
  lu.assertEquals(status, 1)
  suite.assert_words(text, "--tls-ca")
  m:expect_log "(from 127.0.0.1)"
  suite.assert_words(m:log_text(), "refused a connection of a client: TLS: no authority")
  lu.assertEquals(served.refusals(m, "client", "tls"), 1)
end
