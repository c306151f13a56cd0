--- A member under a service manager: its log, its readiness, its environment and its end.
local lu = require "luaunit"
local uv = require "luv"

local json = require "support.json"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"
local served = require "support.served"
local suite = require "support.suite"

local Log = suite.case "TestLog"

function Log.test_lines_have_date_and_offset()
  local m = served.new()
  m.env = { TZ = "NST3:30" }
  local began = os.date("!%FT%T", os.time() - 12600)
  served.start(m).process:kill "sighup"
  m:expect_log "SIGHUP: there is no log file"
  lu.assertEquals(m:call({ type = "write" }).type, "write_ok")
  for line in m:log_text():gmatch "(.-)\n" do
    local time = line:match "^(%S+)%.%d%d%d%-03:30 "
    lu.assertTrue(time and time >= began and time <= os.date("!%FT%T", os.time() + 1 - 12600), line)
  end
end

function Log.test_sighup_reopens_the_file()
  local path = scratch.file("logs/n1.log", "earlier\n")
  local m = served.new("--log-file", path)
  m.log_file = path
  served.start(m)
  assert(os.rename(path, path .. ".1"))
  m.process:kill "sighup"
  m:expect_log "SIGHUP: reopened"
  suite.assert_words(scratch.read(path .. ".1"), "earlier\n", "listens for")
  lu.assertEquals(served.mode(path), "600")

  assert(os.rename(scratch.folder() .. "/logs", scratch.folder() .. "/moved"))
  m.log_file = scratch.folder() .. "/moved/n1.log"
  m.process:kill "sighup"
  m:expect_log "the old log file stays in use"
  m.process:kill()
  lu.assertEquals({ m.process:wait(), m.process.stderr_text }, { 0, "" })
  suite.assert_words(served.refused(m), "--log-file: " .. path .. ": No such file")
end

function Log.test_a_failed_start_names_the_file()
  local path = scratch.folder() .. "/failed.log"
  local m = served.new("--log-file", path)
  m.args[#m.args] = scratch.script "error 'broken'"
  suite.assert_words(served.refused(m), "see " .. path)
  suite.assert_words(scratch.read(path), "broken")
end

for _, kind in ipairs { "pipe", "socket" } do -- Docker's, and the journal's
  Log["test_nobody_reads_the_" .. kind] = function()
    local m, text = served.new(), ""
    local ends = kind == "pipe" and uv.pipe() or uv.socketpair()
    m.process = process.spawn { file = maelstrom.binary, args = m.args, stderr = ends.write or ends[2] }
    m:call { type = "log", count = 3000 }
    lu.assertEquals(m:call({ type = "write" }).type, "write_ok")
    local reader = uv.new_pipe()
    reader:open(ends.read or ends[1])
    reader:read_start(function(_, chunk) text = text .. (chunk or "") end)
    process.wait_until(function() return text:find("were lost", 1, true) end)
    reader:read_stop()
    local lost, kept = tonumber(text:match " (%d+) lines of the log"), suite.count(text, ("."):rep(1000) .. "\n")
    lu.assertEquals(m:metric "vortex_log_lines_lost_total", lost)
    lu.assertTrue(kept > 1000 and lost > 0 and kept + lost >= 3000, kept .. " " .. lost)
    m:call { type = "log", count = 3000 }
    m.process:kill()
    lu.assertEquals({ m.process:wait() }, { 0, 0 })
  end
end

function Log.test_out_of_memory()
  lu.skipIf(os.getenv "VORTEX_E2E_SANITIZED", "a sanitizer needs all of the address space")
  local m = served.start(served.new "--log-json", "ulimit -c 0 && ulimit -d 200000")
  m:connect():write '{"body":{"type":"huge","msg_id":1}}\n'
  lu.assertEquals({ m.process:wait() }, { 0, uv.constants.SIGABRT })
  lu.assertEquals(json.decode(m:log_text():match "([^\n]*)\n$").text, "out of memory: the process ends")
end

local Notify = suite.case "TestNotify"

-- Stands in for systemd, since luv has no local datagrams. Prints each one as a line.
local MANAGER = [[
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1].replace("@", "\0"))
print("bound", flush=True)
while True:
    print(s.recv(4096).decode().replace("\n", " "), flush=True)
]]

local function manage(m, prefix)
  m.env = { NOTIFY_SOCKET = prefix .. m.data .. ".socket" }
  local manager = process.spawn { file = "python3", args = { "-c", MANAGER, m.env.NOTIFY_SOCKET } }
  manager:expect_line()
  return manager
end

local function next_state(manager)
  return manager:expect_line(function(line) return not line:find "^STATUS=" end, 20)
end

function Notify.test_a_first_start_does_not_wait_for_the_others()
  local c = members.start { count = 2, source = served.SOURCE, start = false }
  local manager = manage(c.n1, "")
  c.n1:start()
  lu.assertEquals(next_state(manager), "READY=1 STATUS=not serving yet: most members are down")
  c.n2:start()
  lu.assertEquals(next_state(manager), "READY=1 STATUS=has begun to serve")
  c.n1.process:kill()
  lu.assertEquals(next_state(manager), "STOPPING=1")
end

function Notify.test_a_member_that_the_others_refuse_holds_up_a_rolling_restart()
  local c = members.start { count = 2, source = served.SOURCE }
  local manager = manage(c.n1, "@")
  c.n1:kill()
  c.n1:set("--data", c.n1.data .. "_wrong")
  c.n1:start()
  suite.assert_words(manager:expect_line(), "STATUS=not serving yet: ")
  process.let_pass(4)
  suite.assert_no_words(table.concat(manager.lines), "READY")
  c.n1:kill()
  c.n1:set("--data", c.n1.data)
  c.n1:start()
  lu.assertEquals(next_state(manager), "READY=1 STATUS=has begun to serve")
end

function Notify.test_nobody_listens()
  local m = served.new()
  m.env = { NOTIFY_SOCKET = scratch.folder() .. "/nobody" }
  served.start(m):expect_log "cannot notify the service manager"
end

local Environment = suite.case "TestEnvironment"

function Environment.test_it_stands_between_file_and_command_line()
  local m = served.new()
  m.env = {
    VORTEX_CONFIG = scratch.file("n1.conf", "lone-wait = 0\nlog-json\ndata = /dev/null/data\n"),
    VORTEX_ID = "other", VORTEX_CLUSTER = "n1=" .. m.address, VORTEX_DATA = " " .. m.data .. "\r", VORTEX_SCRIPT = m.args[#m.args],
    VORTEX_HTTP = "127.0.0.1:" .. m.http_port, VORTEX_LOG_JSON = "False", VORTEX_JOIN = "", VORTEX_CLEINT = m:at(),
    -- of Kubernetes, for the services vortex and vortex-http, and of this project's scripts
    VORTEX_PORT = "tcp://127.0.0.1:1", VORTEX_SERVICE_HOST = "127.0.0.1", VORTEX_HTTP_PORT = "tcp://127.0.0.1:1",
    VORTEX_VERSION = "1", VORTEX_LUA = "1",
  }
  m.args = { "serve", "--id", "n1" }
  served.start(m)
  lu.assertNotNil(uv.fs_stat(m.data .. "/identity"))
  suite.assert_words(m:log_text(), "VORTEX_CLEINT is no option", "VORTEX_CLIENT?", " info  listens")
  lu.assertEquals(suite.count(m:log_text(), "is no option"), 1)
  suite.assert_no_words(m:log_text(), "--lone-wait")
end

function Environment.test_a_wrong_value_names_its_variable()
  local m = served.new()
  for _, name in ipairs { "VORTEX_INSECURE", "VORTEX_LISTEN", "VORTEX_MAX_LINE", "VORTEX_LOG_LEVEL" } do
    m.env = { [name] = "maybe" }
    suite.assert_words(served.refused(m), name .. ": ", '"maybe"')
  end
end
