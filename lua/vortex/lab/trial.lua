--- A run of a workload. The simulator calls this module when a client may act and when a node has replied. This module creates the
--- requests, records the history and computes the verdict.
---
--- Clients and nodes are numbered from 0. A client does one operation at a time, on the node with its number modulo the number of nodes. As
--- in Jepsen, it gets a new process number in the history after an operation with an unknown outcome.
local core = require "vortex.core"
local lab = require "vortex.lab.core"
local compiled_schema = require "vortex.lab.compiled_schema"
local mistakes = require "vortex.lab.mistakes"
local order = require "vortex.order"
local packed_reads = require "vortex.lab.packed_reads"
local run_summary = require "vortex.lab.run_summary"
local verdict = require "vortex.lab.verdict"
local format = require "vortex.lab.format"
local workloads = require "vortex.workload"

local M = {}

local now, random, request, leave = lab.now, lab.random, lab.request, lab.leave

local SECOND = 1000000000
local REPLY_TIMEOUT = 5 -- seconds
local PART_EVENTS = 256
local FINAL_KEY = 1 << 62

---@type vortex.workload.Test
local test
---@type vortex.Workload
local workload
local generate, make_request, perform, complete, accepts, idempotent, pack
local history, length
local processes, issued, pending, asked -- by client
local tries, served, last -- by client: number of final operations, number of served ones, and whether the newest is the last
-- by client: the coroutine of its operation, the number of replies to it, and the table that `perform` keeps
local tasks, answered, memories
local begun -- for scenarios: { op =, event =, turn = } of every invocation
local turn -- how many times the current client could act so far
local healed_at -- time of the first final operation after all faults had ended
local malformed -- { { count =, text = } … }, one for each kind of malformed reply
local noticed -- mistakes of the script

local draw_key, draws = 0, 0

local function draw(n)
  draws = draws + 1
  return (random(draw_key, draws) >> 33) * n >> 31
end

-- Creates the default request: its type is the operation's name. If the value is an object, its fields become fields of the body.
local function request_of(op)
  local body, value = {}, op.value
  if type(value) == "table" and not core.is_array(value) and value[1] == nil then
    for name, field in pairs(value) do -- order-free
      body[name] = field
    end
  else
    body.value = value
  end
  body.type = op.f
  return body
end

local function answered_value(op, body)
  if body.value ~= nil then
    return body.value
  end
  return op.value
end

local function timeout_ns(timeout)
  if type(timeout) == "function" then
    timeout = timeout(test)
  end
  return math.floor((timeout or REPLY_TIMEOUT) * SECOND + 0.5)
end

--- Begins a run. Raises a line of text if the workload, the topology or the availability is invalid.
---@param config table the test's options by name, with nodes (names) and clients (how many)
---@return { reply_timeout: integer, final: boolean }
function M.open(config)
  workload = workloads.find(config.workload)
  test = config
  test.wanted_availability = verdict.parse_availability(config.availability)
  processes, issued, pending, asked = {}, {}, {}, {}
  tries, served, last, tasks, answered, memories = {}, {}, {}, {}, {}, {}
  for client = 0, config.clients - 1 do
    processes[client], issued[client], tries[client], served[client], memories[client] = client, 0, 0, 0, {}
  end
  test.processes = processes
  history, length, malformed, noticed = {}, 0, {}, mistakes.new()
  begun, turn, healed_at = config.noted and {} or nil, 0, nil
  generate = workload.generator(test)
  make_request, complete = workload.request or request_of, workload.complete or answered_value
  perform = workload.perform
  accepts = compiled_schema.all(workload.replies)
  idempotent, pack = workload.idempotent, packed_reads[workload.packs]
  return { reply_timeout = timeout_ns(workload.reply_timeout), final = workload.final ~= nil }
end

--- The workload's set-up request to a node before the load, if any.
---@param node integer
---@return vortex.Body?
function M.setup(node)
  return workload.setup and workload.setup(test, node) or nil
end

--- The node's reply to the set-up request; nil = none in time.
---@param node integer
---@param body vortex.Body?
function M.setup_done(node, body)
  local wrong
  if not body then
    wrong = "did not answer the workload's set-up"
  elseif body.type == "error" then
    wrong = "answered the workload's set-up with an error: " .. tostring(body.text)
  else
    local asked_type = workload.setup(test, node).type
    local reason = accepts[asked_type] and accepts[asked_type](body)
    wrong = reason and "answered the workload's set-up with a malformed reply: " .. reason
  end
  if wrong then
    test.setup_failures = test.setup_failures or {}
    table.insert(test.setup_failures, { node = node, what = wrong })
  end
end

-- Appends an event. The rare fields are not in the constructor, where they would double the size of every event.
local function record(op, process, kind, value, err)
  local event = { index = length, time = now(), process = process, type = kind, f = op.f, value = value }
  local final, probe, leaves = op.final, op.probe, op.leaves
  if err ~= nil or final ~= nil or probe ~= nil or leaves ~= nil then
    event.error, event.final, event.probe, event.leaves = err, final, probe, leaves
  end
  length = length + 1
  history[length] = event
  return event
end

local function finish(client, outcome, value, err)
  local op = pending[client]
  pending[client], tasks[client] = nil, nil
  local event = record(op, op.process, outcome, value, err)
  if pack and outcome == "ok" then
    pack(event)
  end
end

-- Ends an operation with an unknown outcome. Its process never acts again; a new client replaces this one unless the workload's clients are
-- reusable.
local function crash(client, err)
  local leaves = pending[client].leaves
  finish(client, "info", pending[client].value, err)
  processes[client] = processes[client] + test.clients
  if leaves or not workload.reusable then
    memories[client] = {}
    leave(client)
  end
end

-- Ends a failed operation: as "fail" if it certainly had no effect, otherwise as "info". After a malformed reply the outcome is always
-- unknown.
local function fail(client, known, definite, err)
  local op = pending[client]
  if (definite or idempotent[op.f]) and not workload.crashes_on_error and not known.malformed then
    finish(client, "fail", op.value, err)
  else
    crash(client, err)
  end
end

local function send(client, body)
  asked[client] = body.type
  request(client, body, pending[client].index)
end

-- The `ask` function for `perform`. It yields the body to send; trial.resume continues it with the reply, or with an error to raise.
local function ask(body)
  local answer, err = coroutine.yield(body)
  if err then
    error(err, 0)
  end
  return answer
end

-- Ends an operation whose `perform` has raised. A definite error concerns only one request, so the operation certainly had no effect only
-- if none of its other requests was answered.
local function ended_by(client, task, err)
  if not core.is_error(err) then
    error(debug.traceback(task, tostring(err)), 0)
  end
  local definite = err.definite and not (err.remote and answered[client] > 0)
  fail(client, err, definite, err.event or core.array { err.name, err.text })
end

-- Runs the client's operation up to its next request or its end. Returns whether it waits for a reply.
local function resume(client, ...)
  local task = tasks[client]
  local ok, value = coroutine.resume(task, ...)
  if coroutine.status(task) == "suspended" then
    send(client, value)
    return true
  elseif ok then
    finish(client, "ok", value)
  else
    ended_by(client, task, value)
  end
  return false
end

-- Begins an operation. Returns whether the client waits for a reply; an operation may end without a request.
local function begin(client, op)
  local event = record(op, processes[client], "invoke", op.value)
  pending[client] = event
  if begun then
    begun[#begun + 1] = { op = op, event = event, turn = turn }
  end
  if op.leaves then
    crash(client)
    return false
  elseif perform then
    tasks[client], answered[client] = coroutine.create(perform), 0
    return resume(client, op, ask, memories[client])
  end
  send(client, make_request(op))
  return true
end

--- Lets a client act. Returns false if it does not wait for a reply: it has nothing to do, or its operation ended without a request.
---@param client integer
---@param nth integer
---@return boolean waits
function M.next(client, nth)
  turn = nth
  local i = issued[client]
  draw_key, draws = client << 32 | i, 0
  local op = generate(client, i, draw)
  if not op then
    return false
  end
  issued[client] = i + 1
  return begin(client, op)
end

-- Chooses the client's next final operation: the workload's, or an ordinary one if it has none. Ordinary ones and repeated attempts, which
-- Maelstrom does not make, only test whether the node has recovered. They are part of the history, but do not count as successes or for the
-- availability.
local function final_operation(client)
  local try = tries[client]
  if workload.final then
    local op = workload.final(test, client, served[client])
    if op then
      op.probe = try > served[client] or nil
    end
    return op
  end
  draw_key, draws = FINAL_KEY | client << 32 | try, 0
  local op = generate(client, issued[client] + try, draw)
  if op then
    op.probe = true
  end
  return op
end

local SILENT_MAX = 100 -- maximal number of consecutive final operations without a request

--- Lets a client act after all faults have ended. Returns true if it waits for a reply, false if it has nothing to do now, and nil if it
--- has finished.
---@param client integer
---@param nth integer
---@return boolean? waits
function M.final(client, nth)
  turn, healed_at = nth, healed_at or now()
  for _ = 1, SILENT_MAX do
    if served[client] > 0 and last[client] then
      return nil
    end
    local op = final_operation(client)
    if not op then
      return op
    end
    tries[client], last[client] = tries[client] + 1, not op.more
    if begin(client, op) then
      return true
    end
    served[client] = served[client] + 1
  end
  error(("%d final operations of a client in a row asked for nothing"):format(SILENT_MAX), 0)
end

--- Ends the client's operation because the run does not wait for it any longer.
---@param client integer
function M.abandon(client)
  crash(client, "net-timeout")
end

--- Begins a given operation of a scenario instead of a generated one.
---@param client integer
---@param nth integer
---@param op table
---@param place integer in the scenario's list
---@param again? boolean the node did not serve the first try
---@return boolean waits
function M.replay(client, nth, op, place, again)
  local checks = require "vortex.lab.scenario_operation"
  turn, healed_at, test.replayed = nth, healed_at or op.after_healing_ms and now(), true
  op.probe = again or op.probe
  local wrong = not workloads.is_path(test.workload) and checks.wrong_member(op, workload)
  if not wrong then
    local ok, result = pcall(begin, client, op)
    if ok then
      return result
    end
    local member = checks.unknown_member(op) or ("value: the workload cannot %s %s"):format(op.f, format.value(op.value))
    wrong = ("%s (%s)"):format(member, tostring(result):match "[^\n]*")
  end
  error(("the scenario's operations[%d].%s"):format(place, wrong), 0)
end

local function milliseconds(ns)
  return (("%d.%06d"):format(ns // 1000000, ns % 1000000):gsub("%.?0+$", ""))
end

local PLAIN = { boolean = true, number = true, string = true }
local ELSEWHERE = { f = true, value = true, client = true, nth = true, at_ms = true, after_healing_ms = true, more = true }

-- The operation as a JSON object, as it was before it began: it may have fields for `perform` that the history does not contain.
local function written(entry)
  local op, event = entry.op, entry.event
  local healed = healed_at and event.time >= healed_at
  local members = {
    ('{"%s": %s'):format(
      healed and "after_healing_ms" or "at_ms",
      milliseconds(healed and event.time - healed_at or event.time)
    ),
    ('"client": %d'):format(event.process % test.clients),
    ('"nth": %d'):format(entry.turn),
    '"f": ' .. core.encode(op.f),
  }
  if op.value ~= nil then
    members[#members + 1] = '"value": ' .. core.encode(event.value)
  end
  for name, value in order.sorted_pairs(op) do
    if PLAIN[type(value)] and not ELSEWHERE[name] then
      members[#members + 1] = ("%s: %s"):format(core.encode(name), core.encode(value))
    end
  end
  return table.concat(members, ", ") .. "}"
end

--- All operations in the order of their invocations, in the format of scenarios (src/lab/scenario/scenario.h).
---@return string[]
function M.operations()
  local list = {}
  for i, entry in ipairs(begun) do
    list[i] = written(entry)
  end
  return list
end

local error_names = {} -- error names by code; codes without a name are called unknown

local function error_of(code)
  local known = error_names[code]
  if not known then
    local err = math.type(code) == "integer" and core.error_new(code) or { name = "unknown", definite = false }
    known = { name = err.name:find "^error%-" and "unknown" or err.name, definite = err.definite }
    error_names[code or false] = known
  end
  return known
end

-- Ends the client's request with an error. It also ends the operation, unless `perform` catches it.
local function failed(client, known, err, code, text)
  if tasks[client] then
    local fields = { name = known.name, definite = known.definite, malformed = known.malformed, remote = true, event = err }
    resume(client, nil, core.error_new(code, text, fields))
  else
    fail(client, known, known.definite, err)
  end
end

local TIMEOUT = { name = "net-timeout", definite = false }
local MALFORMED = { name = "malformed-rpc-response", definite = false, malformed = true }
local UNKNOWN_CODE = 13

local function note_malformed(client, wrong)
  local kind = wrong:gsub("%[%d+%]", "[]")
  for _, known in ipairs(malformed) do
    if known.kind == kind then
      known.count = known.count + 1
      return
    end
  end
  malformed[#malformed + 1] = { kind = kind, count = 1, text = wrong, process = processes[client], type = asked[client] }
end

local function answer(client, body)
  if body.type == "error" then
    local code, text = body.code, body.text
    local err = core.array { error_of(code or false).name, text == nil and core.null or text }
    text = type(text) == "string" and text or nil
    failed(client, error_of(code or false), err, math.type(code) == "integer" and code or UNKNOWN_CODE, text)
    return run_summary.USEFUL[code] or false
  end
  local accepted = accepts[asked[client]]
  local wrong = accepted and accepted(body)
  if wrong then
    note_malformed(client, wrong)
    failed(client, MALFORMED, core.array { MALFORMED.name, wrong }, UNKNOWN_CODE, wrong)
    return false
  elseif tasks[client] then
    answered[client] = answered[client] + 1
    resume(client, body)
  else
    finish(client, "ok", complete(pending[client], body))
  end
  return true
end

--- Handles a node's reply. Returns whether the node could serve the request: false for errors that only report that it cannot.
---@param client integer
---@param body vortex.Body
---@return boolean useful
function M.reply(client, body)
  local useful = answer(client, body)
  if useful and tries[client] > 0 and not pending[client] then
    served[client] = served[client] + 1
  end
  return useful
end

--- Handles a timeout.
---@param client integer
function M.timeout(client)
  failed(client, TIMEOUT, TIMEOUT.name, 0, "no answer in time")
end

--- Records the beginning or end of a fault in the history.
---@param f string e.g. "start-partition"
---@param value any
function M.nemesis(f, value)
  record({ f = f }, "nemesis", "info", value)
  noticed:fault(f:find "^start" ~= nil, now())
end

--- Records a mistake that a node has noticed in its script.
---@param node integer
---@param time integer
---@param kind string
---@param where string
---@param text string
function M.mistake(node, time, kind, where, text)
  noticed:add(kind, where, text, test.nodes[node + 1], time)
end

local judged, known -- the verdict, and its data apart from the history

--- Ends the run and returns the verdict.
---@param facts vortex.lab.Facts
---@return { valid: vortex.Validity, kind: string?, reason: string, text: string }
function M.verdict(facts)
  facts.mistakes, facts.healed = noticed, healed_at
  judged, known = verdict.give(workload, test, history, malformed, facts), facts
  return judged
end

--- Returns a picture of the run. Requires the verdict.
---@param how vortex.lab.Picture
---@return string text SVG or HTML
function M.picture(how)
  return require("vortex.lab.picture").draw({ test = test, history = history, facts = known, verdict = judged }, how)
end

--- Returns a part of the history as text, which is empty behind the end. The whole text of a long run would not fit into memory.
---@param form "edn"|"jsonl"
---@param part integer from 0
---@return string
function M.history_text(form, part)
  return require("vortex.lab." .. form).text(table.move(history, part * PART_EVENTS + 1, (part + 1) * PART_EVENTS, 1, {}))
end

return M
