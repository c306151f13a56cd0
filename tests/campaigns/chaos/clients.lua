--- Clients of a key-value store, over TCP, that write down what they see: a history for `vortex-lua check -w lin-kv`.
---
--- Each has one request under way. One that does not know what became of its request is a new process from then on, on a new
--- connection, to another member. Keys change all the time, so that the history of each stays short enough to be judged.
local uv = require "luv"

local json = require "support.json"
local world = require "world"

local M = {}

local REPLY_MS = 5000 -- how long a reply is waited for
local CONNECT_MS = 1000
local RETRY_MS = 100 -- after a refusal
local KEYS = 5 -- in use at a time
local KEY_OPERATIONS = 150 -- until a key is not written any more
local UNKNOWN_COSTS = 15 -- of these: operations that may still happen are what makes judging hard
local UNAVAILABLE, NO_SUCH_KEY = 11, 20
local UNKNOWN = { [0] = true, [13] = true } -- errors after which a request may have been carried out; all others say that it was not

local Load = {}
Load.__index = Load

local Client = {}
Client.__index = Client

---- The history.

function Load:record(event)
  event.time = uv.hrtime() - self.began
  self.file:write(json.encode(json.object(event)), "\n")
end

--- Notes a fault, for people who read the history.
function Load:note(what, value)
  self:record { process = "nemesis", type = "info", f = what, value = value or json.null }
end

---- What is asked.

local function new_key(load)
  load.last_key = load.last_key + 1
  return { name = load.last_key, left = KEY_OPERATIONS, value = 0 }
end

local function choose(load)
  local slot = load.random(KEYS)
  local key = load.keys[slot]
  if key.left <= 0 then
    key = new_key(load)
    load.keys[slot] = key
  end
  key.left = key.left - 1
  local kind = load.random(4)
  if kind <= 2 then
    return { f = "read", key = key, value = json.null, body = { type = "read", key = key.name } }
  end
  load.last_value = load.last_value + 1
  local value = load.last_value
  if kind == 3 then
    return { f = "write", key = key, value = value, body = { type = "write", key = key.name, value = value } }
  end
  local from = key.value -- the newest that anybody has seen
  return { f = "cas", key = key, value = { from, value }, body = { type = "cas", key = key.name, from = from, to = value } }
end

-- At the end every key is read; one at a time by each client, until it is answered.
local function choose_last(load)
  local key = table.remove(load.unread)
  return key and { f = "read", key = { name = key }, value = json.null, body = { type = "read", key = key }, final = true }
end

---- One client: a coroutine that waits for events of its connection and of its timer.

local function wait(client, ms)
  client.timer:start(ms, 0, function()
    client:wake "expired"
  end)
  local event, value = coroutine.yield()
  client.timer:stop()
  return event, value
end

function Client:wake(event, value)
  local ok, err = coroutine.resume(self.task, event, value)
  if not ok then
    self.load.failure = self.load.failure or debug.traceback(self.task, err)
  end
end

local function leave(client)
  if client.tcp then
    client.tcp:close()
    client.tcp = nil
  end
end

-- What is read from a connection that has been left is nobody's business.
local function take(client, tcp, err, chunk)
  if client.tcp ~= tcp then
    return
  elseif err or not chunk then
    return client:wake "ended"
  end
  client.partial = client.partial .. chunk
  local line, rest = client.partial:match "^([^\n]*)\n(.*)$"
  if line then
    client.partial = rest
    client:wake("line", line)
  end
end

local function connect(client)
  local members = client.load.members()
  client.turn = client.turn + 1
  local member = members[client.turn % #members + 1]
  local tcp = uv.new_tcp()
  client.tcp, client.partial, client.member = tcp, "", member.id
  tcp:connect(world.tls and "127.0.0.1" or member.host, world.proxy_port or member.client_port, function(err)
    if client.tcp == tcp then
      client:wake(err and "ended" or "connected")
    end
  end)
  if wait(client, CONNECT_MS) ~= "connected" then
    leave(client)
    return false
  end
  tcp:nodelay(true)
  tcp:read_start(function(err, chunk)
    take(client, tcp, err, chunk)
  end)
  if world.tls then
    tcp:write(("%s %d\n"):format(member.host, member.client_port))
    if wait(client, CONNECT_MS) ~= "line" then
      leave(client)
      return false
    end
  end
  return true
end

-- What a reply, or none, says about an operation: its type in the history, its value, the error.
local function outcome(op, event, line)
  if event ~= "line" then
    return "info", nil, event
  end
  local body = json.decode(line).body
  if body.type == "error" then
    if op.f == "read" and body.code == NO_SUCH_KEY then
      return "ok", json.null -- an observation like any other: what was written must be there
    end
    return UNKNOWN[body.code] and "info" or "fail", nil, { body.code, body.text or "" }
  end
  assert(body.type == op.f .. "_ok", line)
  return "ok", body.value
end

local function perform(client, op)
  local load, key = client.load, op.key
  local function record(kind, value, err)
    load:record {
      process = client.process, type = kind, f = op.f, value = json.array { key.name, value }, error = err, final = op.final,
      member = client.member,
    }
  end
  client.last_id = client.last_id + 1
  op.body.msg_id = client.last_id
  record("invoke", op.value)
  client.tcp:write(json.encode { body = json.object(op.body) } .. "\n")
  local event, line = wait(client, REPLY_MS)
  local kind, seen, err = outcome(op, event, line)
  record(kind, op.f == "read" and seen or op.value, err)
  load.counts[op.f .. " " .. kind] = (load.counts[op.f .. " " .. kind] or 0) + 1
  if kind == "ok" then
    key.value = op.f == "read" and (seen ~= json.null and seen or 0) or op.f == "cas" and op.value[2] or op.value
    load.served = load.served + 1
    return true
  elseif kind == "info" then
    client.process = client.process + load.count
    key.left = (key.left or 0) - UNKNOWN_COSTS
  end
  if event ~= "line" then
    leave(client)
  elseif err[1] == UNAVAILABLE then
    leave(client)
    wait(client, RETRY_MS)
  end
  return kind == "fail" and err[1] ~= UNAVAILABLE
end

local function run(client)
  local load = client.load
  while not load.over do
    if not client.tcp and not connect(client) then
      wait(client, RETRY_MS)
    else
      local op = (load.unread and choose_last or choose)(load)
      if not op then
        break
      elseif not perform(client, op) and op.final then
        table.insert(load.unread, 1, op.key.name)
      end
      if client.tcp and not op.final and wait(client, load.random(2 * load.pause_ms)) == "ended" then
        leave(client)
      end
    end
  end
  leave(client)
  client.timer:close()
  load.running = load.running - 1
end

--- Starts clients that go on until finish().
---   members()   who can be asked now: tables with id, host and client_port
---   count, pause_ms (between operations of a client, on average), random(n), file (where the history goes), first_key
function M.start(options)
  local load = setmetatable({
    members = options.members, count = options.count, pause_ms = options.pause_ms, random = options.random,
    file = assert(io.open(options.file, "w")), last_key = options.first_key, first_key = options.first_key,
    began = uv.hrtime(), last_value = 0, served = 0, counts = {}, keys = {}, running = options.count,
  }, Load)
  for i = 1, KEYS do
    load.keys[i] = new_key(load)
  end
  for i = 1, load.count do
    local client = setmetatable({ load = load, process = i - 1, turn = i, last_id = 0, timer = uv.new_timer() }, Client)
    client.task = coroutine.create(run)
    local ok, err = coroutine.resume(client.task, client)
    assert(ok, err)
  end
  return load
end

--- Ends the load: every key is read once more, until that is answered. is_over() says when.
function Load:finish()
  self.unread = {}
  for key = self.first_key + 1, self.last_key do
    self.unread[#self.unread + 1] = key
  end
end

function Load:is_over()
  return self.running == 0
end

--- After is_over(), or instead: closes the history.
function Load:close()
  self.over = true
  self.file:close()
end

return M
