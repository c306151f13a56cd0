--- A real cluster: `vortex-lua serve` processes on this machine, and clients over TCP.
---
---   local c = members.start { script = "…/lin_kv.lua", count = 3 }
---   local reply = c.n1:call { type = "read", key = 1 }
---   c.n2:kill()
---   c.n2:restart()
local uv = require "luv"

local json = require "support.json"
local maelstrom = require "support.maelstrom"
local process = require "support.process"
local scratch = require "support.scratch"

local M = {}

local CALL_TIMEOUT_S = 20
local TIMEOUT, UNAVAILABLE = 0, 11 -- codes of errors

local Client = {}
Client.__index = Client

--- Connects to a port, of this machine unless another host is given.
function M.connect(port, host)
  local c = setmetatable({ lines = {}, partial = "", ended = false, next_id = 0 }, Client)
  c.tcp = uv.new_tcp()
  local connected, failure
  c.tcp:connect(host or "127.0.0.1", port, function(err)
    connected, failure = true, err
  end)
  process.wait_until(function()
    return connected
  end, nil, "a connection to port " .. port)
  if failure then
    c.tcp:close()
    return nil, failure
  end
  c.tcp:read_start(function(err, chunk)
    if err or not chunk then
      c.ended = true
      return
    end
    c.partial = c.partial .. chunk
    for line, rest in c.partial:gmatch "([^\n]*)\n()" do
      c.lines[#c.lines + 1], c.taken = line, rest
    end
    c.partial = c.partial:sub(c.taken or 1)
    c.taken = nil
  end)
  return c
end

function Client:write(bytes)
  self.tcp:write(bytes)
end

--- The next line, decoded; nil if the connection ends instead.
function Client:line()
  process.wait_until(function()
    return self.lines[1] or self.ended
  end, CALL_TIMEOUT_S, "a line on the connection")
  local line = table.remove(self.lines, 1)
  return line and json.decode(line), line
end

--- Sends a request and waits for its reply's body.
function Client:call(body)
  self.next_id = self.next_id + 1
  body.msg_id = self.next_id
  self:write(json.encode { body = json.object(body) } .. "\n")
  while true do
    local reply = assert(self:line(), "the connection ended before the reply to " .. json.encode(json.object(body)))
    if reply.body.in_reply_to == body.msg_id then
      return reply.body
    end
  end
end

function Client:close()
  if not self.tcp:is_closing() then
    self.tcp:close()
  end
end

--- Sends a request over HTTP/1.1, to this machine unless another host is given, and waits for the answer: status, body, head.
function M.http(port, request, host)
  local client = assert(M.connect(port, host))
  client:write(request)
  process.wait_until(function()
    return client.ended
  end, CALL_TIMEOUT_S, "an answer over HTTP")
  client:close()
  local text = table.concat(client.lines, "\n") .. "\n" .. client.partial
  local head, body = text:match "^(.-)\r\n\r\n(.*)$"
  return tonumber(head:match "^HTTP/1.%d (%d+)"), body, head
end

local Member = {}
Member.__index = Member

--- Sends a request on a connection of its own, and again until it is served: when nobody can do it now, and when the answer did not come in
--- time, since a busy disk may take longer than that. So it must be one that may be carried out twice.
function Member:call(body)
  local reply
  process.poll_until(function()
    local client = M.connect(self.client_port, self.host)
    reply = client and client:call(body)
    if client then
      client:close()
    end
    return reply and reply.code ~= UNAVAILABLE and reply.code ~= TIMEOUT
  end, CALL_TIMEOUT_S, function()
    return ("an answer to %s\n%s"):format(json.encode(json.object(body)), self.process:about())
  end)
  return reply
end

function Member:connect()
  return assert(M.connect(self.client_port, self.host))
end

--- What it has logged: in `log_file` if that is set, else on stderr.
function Member:log_text()
  return self.log_file and (uv.fs_stat(self.log_file) and scratch.read(self.log_file) or "") or self.process.stderr_text
end

--- Waits until its log has the plain text, behind `skipped` bytes.
function Member:expect_log(text, skipped)
  process.poll_until(function()
    return self:log_text():find(text, (skipped or 0) + 1, true)
  end, nil, function()
    return ("%q in the log of %s:\n%s\n%s"):format(text, self.id, self:log_text():sub(-2000), self.process:about())
  end)
end

--- The value of a line of /metrics, such as 'vortex_raft_term{group="main"}', and the whole page.
function Member:metric(series)
  local _, text = M.http(self.http_port, "GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
  return tonumber(text:match("\n" .. series:gsub("%p", "%%%0") .. " (%S+)")), text
end

--- Starts it, for the first time or again. `program`, if set, takes the place of the binary under test.
function Member:start()
  local words = { table.unpack(self.within or {}) }
  words[#words + 1] = self.program or maelstrom.binary
  table.move(self.args, 1, #self.args, #words + 1, words)
  local logged = self.log_file and #self:log_text()
  self.process = process.spawn { file = table.remove(words, 1), args = words, stdin = "pipe", env = self.env }
  local words_of_start = self.http_port and "listens for HTTP" or "listens for clients"
  if logged then
    self:expect_log(words_of_start, logged)
  else
    self.process:expect_stderr(words_of_start)
  end
  return self.process
end

--- Sets an option on its command line, or removes it if `value` is nil.
function Member:set(name, value)
  for i, word in ipairs(self.args) do
    if word == name then
      table.remove(self.args, i)
      table.remove(self.args, i)
    end
  end
  if value then
    table.insert(self.args, 2, name)
    table.insert(self.args, 3, value)
  end
end

--- Where it listens for clients.
function Member:at()
  return ("%s:%d"):format(self.host, self.client_port)
end

--- Runs `vortex-lua …` to its end. Returns the exit status, and stdout followed by stderr.
function M.command(...)
  local p = process.run({ file = maelstrom.binary, args = { ... } }, nil, 90)
  return p.exit_code, table.concat(p.lines, "\n") .. p.stderr_text
end

function Member:kill()
  self.process:kill "sigkill"
  self.process:wait()
end

function Member:restart()
  return self:start()
end

-- A member's port is unbound before its start and after a kill, and no other test may take it then. So ports lie below those that the
-- kernel hands out, in blocks. A block belongs to the process that has bound its first port.
local FIRST_PORT, LAST_PORT, BLOCK_PORTS = 20000, 32767, 64
local next_port = FIRST_PORT

--- Binds the port and returns the handle, or closes the handle and returns nil.
local function bind(handle, port)
  if handle:bind("127.0.0.1", port) and handle:getsockname() then -- libuv reports a used TCP port at the second call
    return handle
  end
  handle:close()
end

--- Ports that are free, and this process's until it ends.
function M.free_ports(count)
  local ports = {}
  while #ports < count do
    local port = next_port
    assert(port <= LAST_PORT, "no port is free")
    next_port = port + 1
    if (port - FIRST_PORT) % BLOCK_PORTS ~= 0 then
      local probe = bind(uv.new_tcp(), port)
      if probe then
        probe:close()
        ports[#ports + 1] = port
      end
    elseif not bind(uv.new_udp(), port) then
      next_port = port + BLOCK_PORTS
    end
  end
  uv.run "nowait"
  return ports
end

local clusters = 0

-- A member that has not been started. `place`: where it lives, if that is not simply this machine:
--   host     its address; `within`: words to put before its command line, such as those that enter a network namespace
--   data     its folder; `disk`: where a small disk is mounted, if it has one of its own
--   env      additions to its environment; `options`: to its command line; `log_file`: its --log-file
local function new_member(c, id, place, ports)
  local m = setmetatable({ id = id, port = ports[1], client_port = ports[2], http_port = ports[3] }, Member)
  m.host, m.within, m.env = place.host or "127.0.0.1", place.within, place.env or c.env
  m.disk, m.options, m.log_file = place.disk, place.options or {}, place.log_file
  m.data = place.data or ("%s/cluster_%d_%s"):format(scratch.folder(), c.number, id)
  m.address = ("%s:%d"):format(m.host, m.port)
  c[id], c.ids[#c.ids + 1] = m, id
  return m
end

local function set_args(c, m, entry)
  m.args = { "serve", "--id", m.id }
  table.move(entry, 1, #entry, 4, m.args)
  -- Who is in its namespace may run the cluster from there, by 127.0.0.1.
  for _, word in ipairs { "--data", m.data, "--client", (m.within and "0.0.0.0" or m.host) .. ":" .. m.client_port } do
    m.args[#m.args + 1] = word
  end
  if m.http_port then
    m.args[#m.args + 1] = "--http=127.0.0.1:" .. m.http_port
  end
  if m.within then
    m.args[#m.args + 1] = "--insecure"
  end
  if #c.ids == 1 and not m.program then
    table.move({ "--lone-wait", "0" }, 1, 2, #m.args + 1, m.args)
  end
  table.move(m.options, 1, #m.options, #m.args + 1, m.args)
  m.args[#m.args + 1] = m.log_file and "--log-file=" .. m.log_file
  for _, option in ipairs(c.options) do
    m.args[#m.args + 1] = option
  end
  m.args[#m.args + 1] = c.script
end

--- Makes one more member, which joins by the first one, and starts it. `invite(m)`, if given, is called before that.
function M.join(c, id, place, invite)
  local first = c[c.ids[1]]
  local m = new_member(c, id, place or {}, M.free_ports(2))
  set_args(c, m, { "--join", ("%s:%d"):format(first.host, first.client_port), "--address", m.address })
  if invite then
    invite(m)
  end
  m:start()
  return m
end

--- Makes the members n1, n2, … and starts them, unless `start` is false.
---   script | source, count, options, env, http = true: they speak it at http_port, place(id): see new_member
---   program: another binary for all of them
function M.start(options)
  clusters = clusters + 1
  local count = options.count or 3
  local c = { ids = {}, number = clusters, options = options.options or {}, env = options.env }
  c.script = options.script or scratch.script(options.source)
  local ports, list = M.free_ports(3 * count), {}
  for i = 1, count do
    local id = "n" .. i
    local place = options.place and options.place(id) or {}
    local m = new_member(c, id, place, { ports[i], ports[count + i], options.http and ports[2 * count + i] })
    m.program = options.program
    list[i] = id .. "=" .. m.address
  end
  for _, id in ipairs(c.ids) do
    set_args(c, c[id], { "--cluster", table.concat(list, ",") })
    if options.start ~= false then
      c[id]:start()
    end
  end
  if options.start ~= false then -- until every group has a leader, services and removals would have to be asked again
    for _, id in ipairs(c.ids) do
      c[id]:call { type = "vortex.cluster.health" }
    end
  end
  return c
end

return M
