--- HTTP as RFC 9110 and RFC 9112 have it, and the end of a TCP client's input.
local lu = require "luaunit"
local uv = require "luv"

local members = require "support.members"
local served = require "support.served"
local suite = require "support.suite"

local Test = suite.case "TestProtocols"

local function ask(m, line, ...)
  return members.http(m.http_port, table.concat({ line, "Connection: close", ... }, "\r\n") .. "\r\n\r\n")
end

function Test.test_addresses_and_own_names_are_answered()
  local m = served.start(served.new("--http-name", "KV.example"))
  for status, hosts in pairs {
    [200] = { "10.42.0.17:8080", "10.42.0.17", "[fd00::1]:80", "[fe80::1%25eth0]", "LocalHost:1", "kv.EXAMPLE.", uv.os_gethostname(), "" },
    [421] = { "other.example", "10.42.0.17.example", "localhost.example:80", "kv.exampl", "[other.example]", ("1"):rep(300), "." },
  } do
    for _, host in ipairs(hosts) do
      lu.assertEquals(ask(m, "GET /livez HTTP/1.1", "host: " .. host), status, host)
    end
  end
  lu.assertEquals(ask(m, "GET /livez HTTP/1.0"), 200)
  lu.assertEquals(ask(m, "GET /livez HTTP/1.0", "Host: other.example"), 421)
  lu.assertEquals(ask(m, "GET /livez HTTP/1.1"), 400)
  lu.assertEquals(ask(m, "GET /livez HTTP/1.1", "Host: localhost", "Host: other.example"), 400)
  lu.assertEquals(ask(m, "GET http://localhost:80/livez?a=1 HTTP/1.1", "Host: other.example"), 200)
  lu.assertEquals(ask(m, "GET http://other.example/livez HTTP/1.1", "Host: localhost"), 421)
end

function Test.test_methods()
  local m = served.start(served.new())
  for _, path in ipairs { "/status", "/health", "/readyz", "/livez", "/metrics" } do
    local status, body, head = ask(m, "HEAD " .. path .. " HTTP/1.1", "Host: localhost")
    lu.assertEquals({ status, body }, { 200, "" })
    lu.assertStrMatches(head, ".*Content%-Length: [1-9].*")
  end
  suite.assert_words(select(3, ask(m, "HEAD /rpc HTTP/1.0")), " 405 ", "Allow: POST")
  suite.assert_words(select(3, ask(m, "DELETE /health HTTP/1.0")), " 405 ", "Allow: GET, HEAD")
end

function Test.test_a_last_line_without_a_newline()
  local m = served.start(served.new())
  local line = '{"body":{"type":"write","msg_id":1}}'
  for text, expected in pairs {
    [line] = { "write_ok" },
    [line .. "\n" .. line .. "\r"] = { "write_ok", "write_ok" },
    [line .. "\n "] = { "write_ok" },
    [line:sub(1, -2)] = { "error" },
  } do
    local client, types = m:connect(), {}
    client:write(text)
    client.tcp:shutdown()
    for reply in client.line, client do
      types[#types + 1] = reply.body.type
    end
    lu.assertEquals(types, expected, text)
  end
end
