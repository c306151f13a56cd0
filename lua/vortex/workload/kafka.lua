--- The workload kafka: clients append messages to logs and poll them. src/check/kafka.h describes the rules that are checked.
---
--- A client polls the keys that it has assigned to itself from its current offsets, and commits these. Sometimes it assigns other keys, or
--- leaves for good. At the end, each client reads all logs from the beginning until it has received the last message sent.
local core = require "vortex.core"
local kafka_check = require "vortex.lab.kafka_check"
local key_pool = require "vortex.workload.key_pool"
local order = require "vortex.order"
local schema = require "vortex.schema"

local M = {
  name = "kafka",
  replies = schema.workloads["kafka"],
  operations = { send = true, poll = true, txn = true, assign = true, subscribe = true, crash = true, ["debug-topic-partitions"] = true },
  reusable = false,
  packs = "log",
  idempotent = { assign = true },
}

local array = core.array

local ASSIGN_ONE_IN = 64
local UNSEEN_ONE_IN = 3 -- one in this many assignments includes a key that no client has polled yet
local UNSEEN_MAX = 64 -- more such keys are assigned once more, and then left to the final reads
local CRASH_INTERVAL = 30 -- seconds between two crashes of a client
local CHANCE = 1 << 30

-- The highest offsets of this run that were sent and polled, by key.
local sent, polled
-- Set of the keys that may have messages which no client has polled.
local unseen
-- Processes with assigned keys.
local assigned
-- State for the final reads, by client. `targets`: offsets that it has not reached yet; `process`: its process number; `polled`: whether a
-- poll was answered; `idle`: whether the last poll returned nothing new.
local readers

local function raise(offsets, key, offset)
  if offset > (offsets[key] or -1) then
    offsets[key] = offset
  end
end

-- A key whose last message the service has lost stays unseen. If all these were assigned again and again, polls would grow with the run.
local function keys_to_assign(key, rand)
  local keys = array { key }
  if rand(UNSEEN_ONE_IN) == 0 then
    for other in order.sorted_pairs(unseen) do
      if (sent[other] or -1) <= (polled[other] or -1) then
        unseen[other] = nil
      elseif other ~= key then
        keys[#keys + 1] = other
      end
    end
    if #keys > UNSEEN_MAX then
      unseen = {}
    end
  end
  return keys
end

function M.generator(test)
  sent, polled, unseen, assigned, readers = {}, {}, {}, {}, {}
  local pool = key_pool.new(test)
  local crash_chance = math.min(CHANCE, test.clients / test.rate / CRASH_INTERVAL * CHANCE) // 1

  return function(client, _, rand)
    if rand(CHANCE) < crash_chance then
      return { f = "crash", leaves = true }
    end
    local process = test.processes[client]
    local key, value = pool:draw(rand)
    -- A client without assigned keys polls nothing. In Maelstrom this can last long; here it assigns keys after one or two operations.
    if rand(ASSIGN_ONE_IN) == 0 or not value and not assigned[process] and rand(2) == 0 then
      return { f = "assign", value = keys_to_assign(tostring(key), rand), process = process }
    elseif value then
      return { f = "send", value = array { array { "send", tostring(key), value } } }
    end
    return { f = "poll", value = array { array { "poll" } } }
  end
end

local function new_reader()
  local targets = {}
  for _, offsets in ipairs { sent, polled } do
    for key, offset in pairs(offsets) do -- order-free
      raise(targets, key, offset)
    end
  end
  return { targets = targets }
end

function M.final(test, client)
  local reader, process = readers[client], test.processes[client]
  if not reader then
    readers[client] = new_reader()
    return { f = "crash", leaves = true, more = true }
  elseif next(reader.targets) == nil and reader.polled then
    return nil
  elseif reader.process ~= process then
    reader.process, reader.idle = process, false
    local keys = array {}
    for key in order.sorted_pairs(reader.targets) do
      keys[#keys + 1] = key
    end
    return { f = "assign", value = keys, process = process, final = true, more = true }
  elseif reader.idle then
    reader.idle = false
    return false
  end
  return { f = "poll", value = array { array { "poll" } }, reader = reader, more = true }
end

-- ---- the client: `client.offsets` has the next offset to poll for each assigned key ----

local perform = {}

function perform.assign(op, ask, client)
  local known = client.offsets or {}
  local committed = {}
  if op.final then -- starts from the beginning
    known = {}
  else
    committed = ask({ type = "list_committed_offsets", keys = op.value }).offsets
  end
  client.offsets = {}
  for _, key in ipairs(op.value) do
    client.offsets[key] = known[key] or committed[key] or 0
  end
  if op.process then
    assigned[op.process] = true
  end
  return op.value
end

function perform.send(op, ask)
  local key, message = op.value[1][2], op.value[1][3]
  local offset = ask({ type = "send", key = key, msg = message }).offset
  raise(sent, key, offset)
  unseen[key] = true
  return array { array { "send", key, array { offset, message } } }
end

-- Moves the client's offsets behind the polled messages. Returns the last offset of each key, and whether any message was new.
local function advance(offsets, msgs)
  local last, is_new = core.object {}, false
  for key, messages in pairs(msgs) do -- order-free
    for i = 1, messages == core.null and 0 or #messages do
      raise(last, key, messages[i][1])
    end
    if last[key] and last[key] >= (offsets[key] or 0) then
      offsets[key], is_new = last[key] + 1, true
    end
  end
  return last, is_new
end

-- Maelstrom's client fails the whole poll if its commit is refused, and stays behind the messages: its next poll skips them.
local function commit(ask, offsets)
  local ok, err = pcall(ask, { type = "commit_offsets", offsets = offsets })
  if not ok then
    local refused = core.is_error(err) and err.definite
    error(refused and core.error_new(err.code, "commit_offsets was refused, so the poll's messages are skipped") or err, 0)
  end
end

function perform.poll(op, ask, client)
  client.offsets = client.offsets or {}
  local msgs = ask({ type = "poll", offsets = core.object(client.offsets) }).msgs
  local last, is_new = advance(client.offsets, msgs)
  if next(last) ~= nil then
    commit(ask, last)
  end
  for key, offset in pairs(last) do -- order-free
    raise(polled, key, offset)
    if op.reader and offset >= (op.reader.targets[key] or math.huge) then
      op.reader.targets[key] = nil
    end
  end
  if op.reader then
    op.reader.polled, op.reader.idle = true, not is_new
  end
  return array { array { "poll", msgs } }
end

function M.perform(op, ask, client)
  return perform[op.f](op, ask, client)
end

function M.check(history, test)
  return kafka_check.check(history, test)
end

return M
