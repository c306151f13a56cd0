--- Members with a small script and HTTP, for the suites about running a service.
local lu = require "luaunit"
local uv = require "luv"

local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"

local M = {}

M.PING = '{"type":"ping"}'
M.SOURCE = [[
  local vortex = require "vortex"
  local raft = vortex.raft { apply = function(state, size) state.size = size end }
  vortex.on("ping", function(msg) return { text = msg.body.text } end)
  vortex.on("write", function(msg) return raft:propose(("x"):rep(msg.body.size or 1)) end)
  vortex.on("wait", function() print "waiting" vortex.sleep(100) end)
  vortex.on("log", function(msg)
    for i = 1, msg.body.count do print(("line %d %s"):format(i, ("."):rep(1000))) end
    return {}
  end)
  vortex.on("huge", function()
    local text, list = ("x"):rep(1 << 20), {}
    for i = 1, 4096 do list[i] = text end
    return { list = list }
  end)
]]

--- A member that is alone, with these options, and not started.
function M.new(...)
  return members.start({ count = 1, http = true, source = M.SOURCE, start = false, options = { ... } }).n1
end

--- Starts it, after a shell command if one is given, and waits until it serves.
function M.start(m, before)
  m.within = before and { "sh", "-c", before .. ' && exec "$@"', "sh" } or m.within
  m:start()
  process.poll_until(function()
    return members.http(m.http_port, "GET /health HTTP/1.0\r\n\r\n") == 200
  end)
  return m
end

--- Runs a member that must not start. Returns its stderr.
function M.refused(m)
  local p = process.run { file = maelstrom.binary, args = m.args, env = m.env }
  lu.assertEquals(p.exit_code, 1, p:about())
  return p.stderr_text
end

function M.refusals(m, port, reason)
  return (m:metric(('vortex_connections_refused_total{port="%s",reason="%s"}'):format(port, reason)))
end

--- A request to /rpc.
function M.post(body)
  return ("POST /rpc HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"):format(#body, body)
end

--- The permissions of a file, in octal.
function M.mode(path)
  return ("%o"):format(assert(uv.fs_stat(path)).mode & 511)
end

return M
