--- Certificates over their life: warnings, renewal, the names that commands check, and HTTPS.
local lu = require "luaunit"
local uv = require "luv"

local certificates = require "support.certificates"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"
local served = require "support.served"
local suite = require "support.suite"

local Test = suite.case "TestCertificates"

local DAY_S = 86400
local dir
local count = 0

function Test.setUp()
  count = count + 1
  dir = certificates.make("tls_" .. count, "n1", "admin")
end

local function start(...)
  local m = served.new(table.unpack(table.move({ ... }, 1, select("#", ...), 7, certificates.options(dir, "n1"))))
  m.https_port = members.free_ports(1)[1]
  m:set("--https", "127.0.0.1:" .. m.https_port)
  return served.start(m)
end

local function reload(m, words)
  local logged = #m:log_text()
  m.process:kill "sighup"
  m:expect_log(words or "reloaded the certificates", logged)
end

local function as_admin(command, ...)
  return { command, table.unpack(table.move({ ... }, 1, select("#", ...), 7, certificates.options(dir, "admin"))) }
end

local function run(...)
  return members.command(table.unpack(as_admin(...)))
end

local function days_left(m, file)
  return math.floor((m:metric(('vortex_certificate_expiry_timestamp_seconds{file="%s"}'):format(file)) - os.time()) / DAY_S + 0.5)
end

-- The response as text. `client`: path of a certificate and its key, without the suffix.
local function https(m, request, client)
  local args = { "s_client", "-quiet", "-verify_return_error", "-CAfile", dir .. "/ca.crt", "-connect", "127.0.0.1:" .. m.https_port }
  table.move(client and { "-cert", client .. ".crt", "-key", client .. ".key" } or {}, 1, 4, #args + 1, args)
  local chunks = {}
  process.run({ file = "openssl", args = args, on_bytes = function(chunk) chunks[#chunks + 1] = chunk end }, request, 30)
  return table.concat(chunks)
end

function Test.test_it_is_renewed_without_a_restart()
  certificates.sign(dir, "n1", { days = 30 })
  local m = start()
  m:expect_log("a certificate in " .. dir .. "/n1.crt expires on ")
  lu.assertEquals({ days_left(m, "cert"), days_left(m, "ca") }, { 30, 365 })
  local client = process.spawn { file = maelstrom.binary, args = as_admin("call", m:at()) }
  client:send(served.PING)
  client:expect_line()

  certificates.sign(dir, "n1", { days = 31, hosts = "DNS:new.example" })
  reload(m)
  lu.assertEquals(days_left(m, "cert"), 31)
  lu.assertEquals({ run("call", "--tls-name", "new.example", m:at(), served.PING) }, { 0, '{"type":"ping_ok"}' })
  client:send(served.PING) -- on its old connection: it would refuse the new name
  suite.assert_words(client:expect_line(), "ping_ok")
  suite.assert_no_words(m:log_text():match "reloaded.*", "expires")
end

function Test.test_the_warning_comes_while_it_runs()
  local clock = scratch.file("clock", string.pack("=i8", 0))
  assert(os.execute(("cc -D_GNU_SOURCE -fPIC -shared -o %s.so %s/tests/campaigns/chaos/clock.c"):format(clock, maelstrom.root)))
  local m = served.new(table.unpack(certificates.options(dir, "n1")))
  m.env = { LD_PRELOAD = clock .. ".so", VORTEX_CHAOS_CLOCK = clock }
  suite.assert_no_words(served.start(m):log_text(), "certificate")
  for _, step in ipairs { { 336, "ca.crt expires on" }, { 366, "n1.crt has expired on" } } do
    assert(io.open(clock, "r+b")):write(string.pack("=i8", step[1] * DAY_S)):close()
    m:expect_log(step[2])
  end
  reload(m, "n1.crt is not valid now")
end

function Test.test_unusable_files_change_nothing()
  local m = start()
  certificates.sign(dir, "n1", { name = "n2", days = 5 })
  reload(m, "n1.crt does not name n1")
  local other = certificates.make("other_authority", "n1")
  assert(uv.fs_copyfile(other .. "/n1.key", dir .. "/n1.key") and uv.fs_copyfile(other .. "/n1.crt", dir .. "/n1.crt"))
  reload(m, "n1.crt is not signed by a valid authority")
  assert(uv.fs_copyfile(dir .. "/admin.key", dir .. "/n1.key"))
  reload(m, "--tls-key needs the private key of --tls-cert")
  assert(os.execute(("openssl genpkey -algorithm ed25519 -out %s/n1.key"):format(dir)))
  reload(m, "--tls-key needs the private key of --tls-cert")
  os.remove(dir .. "/n1.key")
  reload(m, "n1.key: No such file")
  lu.assertEquals({ m:metric "vortex_certificate_reload_failed", days_left(m, "cert") }, { 1, 365 })
  lu.assertEquals(run("call", m:at(), served.PING), 0)
  certificates.sign(dir, "n1")
  reload(m)
  lu.assertEquals(m:metric "vortex_certificate_reload_failed", 0)
end

function Test.test_dangerous_files_are_warned_of()
  uv.fs_chmod(dir .. "/n1.key", tonumber("640", 8))
  local m = start()
  m:expect_log("other users can read the key " .. dir .. "/n1.key (mode 640)")
  local _, text = members.command("cluster", "status", m:at(), table.unpack(certificates.options(dir, "ca")))
  suite.assert_words(text, "ca.crt has CA:TRUE")
end

function Test.test_commands_check_the_name()
  local m = start()
  for _, case in ipairs { -- names in the certificate, status, and --tls-name or host
    { "DNS:other.example", 1 }, { "DNS:other", 1 }, { "DNS:127.0.0.1", 1 }, { "IP:127.0.0.2", 1 }, { "DNS:a.example,IP:127.0.0.1", 0 },
    { "DNS:localhost", 0, host = "localhost" }, { "IP:127.0.0.1", 1, host = "localhost" }, { "IP:::1", 0, "::1" },
    { "DNS:*.kv.example", 0, "A.kv.example." }, { "DNS:*.kv.example", 1, "a.b.kv.example" }, { "DNS:a*.kv.example", 1, "ab.kv.example" },
    { "DNS:a.kv.example", 1, ".kv.example" }, { "DNS:a.example", 1, "n1" },
    { false, 0, warns = true }, { "DNS:n1", 0, warns = true }, { false, 0, "n1" }, { false, 1, "n2" },
  } do
    certificates.sign(dir, "n1", { hosts = case[1] })
    reload(m)
    local status, text = run("cluster", "status", (case.host or m.host) .. ":" .. m.client_port, case[3] and "--tls-name=" .. case[3])
    lu.assertEquals(status, case[2], tostring(case[1]) .. " " .. text)
    lu.assertEquals(suite.count(text, "has no host names"), case.warns and 1 or 0, text)
    lu.assertEquals(suite.count(text, "its certificate "), case[2], text)
  end
end

function Test.test_https()
  local m, admin, text = start(), dir .. "/admin", ("0123456789"):rep(300000)
  suite.assert_words(https(m, served.post('{"type":"ping","text":"' .. text .. '"}'), admin), " 200 ", text .. '"')
  suite.assert_words(https(m, "GET /livez HTTP/1.1\r\nHost: any.example\r\n\r\nGET /health HTTP/1.0\r\n\r\n"), "alive", "health_ok")
  suite.assert_words(https(m, served.post '{"type":"vortex.cluster.backup"}', admin), " 403 ", "not available over HTTP")
  lu.assertEquals(https(m, "GET /livez HTTP/1.0\r\n\r\n", certificates.make("foreign", "admin") .. "/admin"), "")
  m:expect_log "refused an HTTPS client: TLS: no authority"
  for _, request in ipairs { served.post(served.PING), "GET /status HTTP/1.0\r\n\r\n", "GET /metrics HTTP/1.0\r\n\r\n" } do
    suite.assert_words(https(m, request), " 403 ", "without a client certificate")
  end
  for _ = 1, 3 do -- still open at the end
    members.connect(m.https_port)
  end
  suite.assert_words(https(m, "GET /metrics HTTP/1.0\r\n\r\n", admin), '{port="https",reason="tls"} 4\n')
  m.process:kill()
  lu.assertEquals({ m.process:wait() }, { 0, 0 })
  suite.assert_words(served.refused(served.new("--https", "127.0.0.1:0")), "--https: --tls-cert is missing")
end

function Test.test_silent_https_connections_make_room()
  local m = start()
  m:kill()
  served.start(m, "ulimit -n 128")
  for _ = 1, 100 do
    members.connect(m.https_port)
  end
  suite.assert_words(https(m, "GET /livez HTTP/1.0\r\n\r\n"), "alive")
  m:expect_log "refused an HTTPS client: there are too many connections, and this one is idle"
end

function Test.test_insecure_names_each_port()
  local m = start "--insecure"
  m:expect_log("the port for HTTPS at 127.0.0.1:" .. m.https_port .. " still needs TLS")
  suite.assert_words(m:log_text(), m.address .. " still needs TLS", m:at() .. " still needs TLS", m.http_port .. " is open to this machine")
end
