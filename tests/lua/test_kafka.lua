-- The workload kafka: its clients, and what is said of logs that are wrong. The rules themselves: tests/unit/check/kafka_test.c.
local lu = require "luaunit"
local check = require "vortex.check"
local core = require "vortex.core"
local key_pool = require "vortex.workload.key_pool"
local lab_support = require "support.lab"
local stored = require "support.stored"

local T = {}

local array = core.array

-- ---- clients ----

local function open(options)
  options = options or {}
  options.rate, options.max_writes_per_key = options.rate or 100, options.max_writes_per_key or 16
  return lab_support.new():open("kafka", options)
end

function T.test_a_send()
  local lab = open()
  local request = lab:next_of(0, "send")
  lu.assertEquals(math.type(request.msg), "integer")
  lu.assertEquals(lab:last().value, { { "send", request.key, request.msg } })
  lab:answer(0, { type = "send_ok", offset = 9 })
  lu.assertEquals(lab:last().value, { { "send", request.key, { 9, request.msg } } })
  lu.assertEquals(lab:last().type, "ok")
end

function T.test_a_client_begins_at_the_committed_offsets_and_goes_on_from_what_it_got()
  local lab = open()
  local keys = lab:next_of(0, "list_committed_offsets").keys
  lu.assertEquals(lab:last().value, keys)
  lab:answer(0, { type = "list_committed_offsets_ok", offsets = { [keys[1]] = 7 } })
  lu.assertEquals(lab:last().f, "assign")
  lu.assertEquals(lab:last().type, "ok")

  lu.assertEquals(lab:next_of(0, "poll").offsets, { [keys[1]] = 7 })
  local msgs = { [keys[1]] = { { 7, "a" }, { 9, "b" } } }
  lab:answer(0, { type = "poll_ok", msgs = msgs })
  lu.assertEquals(lab:last().type, "invoke", "it commits first")
  lu.assertEquals(lab.sent[0], { type = "commit_offsets", offsets = { [keys[1]] = 9 } })
  lab:answer(0, { type = "commit_offsets_ok" })
  lu.assertEquals(lab:last().value, { { "poll", msgs } })

  lu.assertEquals(lab:next_of(0, "poll").offsets, { [keys[1]] = 10 })
  lab:answer(0, { type = "poll_ok", msgs = { [keys[1]] = array {} } })
  lu.assertEquals(lab:last().type, "ok", "nothing to commit")
  lu.assertEquals(lab:next_of(0, "poll").offsets, { [keys[1]] = 10 })
end

function T.test_only_an_unknown_outcome_ends_a_client()
  for _, request_type in ipairs { "send", "poll", "list_committed_offsets" } do
    for _, code in ipairs { 11, 13 } do
      local lab = open()
      lab:next_of(1, request_type)
      lab:fail(1, code)
      local unknown = code == 13 and request_type ~= "list_committed_offsets"
      lu.assertEquals({ lab:last().type, lab.left }, unknown and { "info", { 1 } } or { "fail", {} })
    end
  end
end

function T.test_a_refused_commit_fails_the_poll_and_skips_its_messages()
  local lab = open()
  local key = lab:next_of(0, "list_committed_offsets").keys[1]
  lab:answer(0, { type = "list_committed_offsets_ok", offsets = { [key] = 7 } })
  lab:next_of(0, "poll")
  lab:answer(0, { type = "poll_ok", msgs = { [key] = { { 7, "a" } } } })
  lab:fail(0, 11)
  lu.assertEquals(lab:last().type, "fail")
  lu.assertEquals(lab:next_of(0, "poll").offsets, { [key] = 8 })
end

-- Answers every request of the client's operation as a service with these logs would.
local function serve(lab, client, logs)
  while lab.sent[client] do
    local request = lab.sent[client]
    lab.sent[client] = nil
    local reply = { type = request.type .. "_ok" }
    if request.type == "poll" then
      reply.msgs = core.object {}
      for key, from in pairs(request.offsets) do -- order-free
        reply.msgs[key] = array { logs[key] and logs[key][from + 1] and { from, logs[key][from + 1] } }
      end
    elseif request.type == "list_committed_offsets" then
      reply.offsets = core.object {}
    elseif request.type == "send" then
      logs[request.key] = logs[request.key] or {}
      table.insert(logs[request.key], request.msg)
      reply.offset = #logs[request.key] - 1
    end
    lab:answer(client, reply)
  end
end

function T.test_clients_leave_assign_and_follow_what_nobody_has_seen()
  local lab, logs, empty = open { rate = 10 }, {}, 0
  for i = 1, 4000 do
    local request = lab:next(i % 2)
    if request then
      empty = empty + (request.type == "poll" and next(request.offsets) == nil and 1 or 0)
      serve(lab, i % 2, logs)
    end
  end
  local counts, most = {}, 0
  for _, event in ipairs(lab:history()) do
    if event.type == "invoke" then
      counts[event.f] = (counts[event.f] or 0) + 1
      most = event.f == "assign" and math.max(most, #event.value) or most
    end
  end
  -- One in 64 assigns, and so does every new client; a client leaves every 30 s, which is 150 of its operations.
  lu.assertTrue(counts.crash > 10 and counts.crash < 50, counts.crash)
  lu.assertTrue(counts.assign > 50 and counts.assign < 150, counts.assign)
  lu.assertTrue(counts.send > 1700 and counts.poll > 1700)
  lu.assertTrue(most > 1)
  lu.assertTrue(empty > 5 and empty < 100, "who has assigned nothing polls nothing, for a while")
  lu.assertEquals(#lab.left, counts.crash)
  lu.assertEquals(lab:verdict({ liveness = {} }).kind, "unseen", "nobody has read to the end yet")
  for client = 0, 1 do
    while lab.trial.final(client) do
      serve(lab, client, logs)
    end
  end
  lu.assertEquals(lab:verdict({ liveness = {} }).valid, true)
end

function T.test_final_polls_begin_anew_with_every_client_and_wait_when_nothing_comes()
  local lab, logs = open { clients = 1 }, {}
  lab:next_of(0, "send")
  serve(lab, 0, logs)
  lu.assertTrue(lab.trial.final(0))
  local from_start = lab.sent[0].offsets
  lu.assertEquals(lab:last().f, "poll")
  lab:fail(0, 11)
  lu.assertTrue(lab.trial.final(0))
  lu.assertEquals(lab.sent[0].offsets, from_start)
  lab:answer(0, { type = "poll_ok", msgs = core.object {} })
  lu.assertFalse(lab.trial.final(0), "nothing new: not at once")
  lu.assertTrue(lab.trial.final(0))
  serve(lab, 0, logs)
  lu.assertNil(lab.trial.final(0))
end

-- It shows that the node answers.
function T.test_a_client_polls_in_the_end_even_if_nothing_was_sent()
  local lab = open { clients = 1 }
  lu.assertTrue(lab.trial.final(0))
  lu.assertEquals(lab.sent[0], { type = "poll", offsets = {} })
  lab:fail(0, 11)
  lu.assertTrue(lab.trial.final(0))
  serve(lab, 0, {})
  lu.assertNil(lab.trial.final(0))
end

function T.test_keys_are_left_when_they_have_been_written_to_often_enough()
  local pool, r = key_pool.new { key_count = 3, max_writes_per_key = 4 }, 0
  local function rand(n)
    r = (r * 1103515245 + 12345) & 0x7fffffff
    return (r >> 8) % n
  end
  local writes, reads, highest = {}, 0, 0
  for _ = 1, 1000 do
    local key, value = pool:draw(rand)
    highest = math.max(highest, key)
    if value then
      writes[key] = (writes[key] or 0) + 1
      lu.assertEquals(value, writes[key])
      lu.assertTrue(value <= 4)
    else
      reads = reads + 1
    end
  end
  lu.assertTrue(reads > 400 and reads < 600)
  lu.assertEquals(highest, #writes)
  lu.assertTrue(highest > 100)
  lu.assertEquals(#key_pool.new({ max_writes_per_key = 4 }).keys, 10)
end

-- ---- verdicts ----

-- Operations in short: { process, outcome, f, value }; each ends before the next begins, 1 ms later.
local function judge(ops, opts)
  local rows = {}
  for _, op in ipairs(ops) do
    local process, outcome, f, value = table.unpack(op)
    rows[#rows + 1] = { process, "invoke", f, value }
    rows[#rows + 1] = { process, outcome, f, value }
  end
  return stored.judge("kafka", lab_support.events(rows), opts)
end

local function send(process, key, offset, value, outcome)
  return { process, outcome or "ok", "send", array { array { "send", key, array { offset, value } } } }
end

local function poll(process, key, ...)
  return { process, "ok", "poll", array { array { "poll", { [key] = array { ... } } } } }
end

local function at(offset, value)
  return array { offset, value }
end

-- The kind, the headline, and what the story says in this order.
local function assert_invalid(ops, kind, reason, ...)
  local result = judge(ops)
  lu.assertEquals({ result.valid, result.kind, result.reason }, { false, kind, reason }, result.text)
  local from = 1
  for _, words in ipairs { ... } do
    local _, last = result.text:find(words, from, true)
    lu.assertNotNil(last, ("%q\n%s"):format(words, result.text))
    from = last
  end
end

function T.test_valid()
  local result = judge { send(0, "x", 0, 7), poll(1, "x", at(0, 7)), { 0, "info", "crash" }, { 2, "ok", "assign", array { "x" } } }
  lu.assertEquals({ result.valid, result.reason }, { true, "" })
  lu.assertEquals(judge({}).valid, true)
end

-- The greatest lag, in ms. Each operation takes 1 ms, and the next one begins 1 ms later.
local function greatest_lag(...)
  local rows = {}
  for _, op in ipairs { { 1, "ok", "assign", array { "x" } }, ... } do
    local process, outcome, f, value = table.unpack(op)
    rows[#rows + 1] = { process, "invoke", f, value }
    rows[#rows + 1] = { process, outcome, f, value }
  end
  local _, lags = check.kafka(lab_support.events(rows))
  return lags and lags["1"]
end

function T.test_how_far_polls_are_behind()
  local first, got_it, second = send(0, "x", 0, 5), poll(1, "x", at(0, 5)), send(0, "x", 9, 6)
  lu.assertEquals(greatest_lag(first, got_it), 0)
  -- Acknowledged at 8 ms; the next poll begins at 9 ms, and the one after it at 11 ms.
  lu.assertEquals(greatest_lag(first, got_it, second, poll(1, "x")), 1)
  lu.assertEquals(greatest_lag(first, got_it, second, poll(1, "x"), poll(1, "x")), 3)
  lu.assertEquals(greatest_lag(first, got_it, second, poll(1, "x", at(9, 6)), poll(1, "x")), 0)
  -- Who has not polled anything yet may have begun anywhere; who does not follow the key is not behind.
  lu.assertEquals(greatest_lag(first, poll(1, "x"), got_it), 0)
  lu.assertEquals(greatest_lag(first, got_it, second, { 1, "ok", "assign", array { "y" } }, poll(1, "y")), 0)
  lu.assertNil(greatest_lag(first, poll(2, "x", at(0, 5))), "it follows nothing")
end

function T.test_stories()
  assert_invalid(
    { send(0, "x", 0, 7), send(0, "x", 1, 8), send(0, "x", 2, 9), poll(1, "x", at(0, 7), at(2, 9)) },
    "lost-write",
    "lost write: message 8 at offset 1 of key x",
    "process 0 sent message 8 of key x and was told offset 1 at 4.0 ms\n",
    "no poll ever showed it, though process 1 got message 9 at offset 2 at 8.0 ms",
    "key x, offset: message",
    "->",
    "process 0  send  1: 8",
    "->",
    "process 1  poll  0: 7, 2: 9"
  )
  assert_invalid(
    { send(0, "x", 0, 7), send(1, "x", 0, 8), poll(1, "x", at(0, 7)) },
    "inconsistent-offsets",
    "inconsistent offsets: message 8 at offset 0 of key x",
    "offset 0 of key x holds message 7 (process 0 was told so at 2.0 ms) and message 8 (process 1 was told so at 4.0 ms)"
  )
  assert_invalid(
    { send(0, "x", 0, 7), poll(1, "x", at(0, 7)), poll(2, "x", at(3, 7)) },
    "duplicate",
    "duplicate: message 7 at offset 0 of key x",
    "is at offset 0 (process 0 was told so at 2.0 ms) and at offset 3 (process 2 polled it there at 6.0 ms)"
  )
  assert_invalid(
    { send(0, "x", nil, 7, "fail"), poll(1, "x", at(0, 7)) },
    "G1a",
    "aborted read: message 7 at offset 0 of key x",
    "process 1 polled message 7 of key x at 4.0 ms, though its send by process 0 had failed"
  )
  assert_invalid(
    { poll(1, "x", at(0, 7)), send(0, "x", 0, 7) },
    "G1c-realtime",
    "read from the future: message 7 at offset 0 of key x",
    "before process 0 began to send it"
  )
  assert_invalid({ poll(1, "x", at(0, 7)) }, "phantom-message", "phantom message: message 7 at offset 0 of key x", "which nobody sent")
  assert_invalid(
    { { 0, "ok", "txn", array { array { "send", "x", at(0, 7) }, array { "poll", { x = array { at(0, 7) } } } } } },
    "precommitted-read",
    "precommitted read: message 7 at offset 0 of key x",
    "in the operation that sent it"
  )
  assert_invalid({ send(0, "x", 4, 7) }, "unseen", "unseen message: message 7 at offset 4 of key x", "nobody ever polled it")
end

function T.test_the_story_of_a_circle()
  local function step(f, key, value)
    return f == "send" and array { f, key, at(0, value) } or array { f, { [key] = array { at(0, value) } } }
  end
  local rows = {
    { 0, "invoke", "txn", array { array { "send", "x", 1 }, array { "poll" } } },
    { 1, "invoke", "txn", array { array { "poll" }, array { "send", "y", 2 } } },
    { 0, "ok", "txn", array { step("send", "x", 1), step("poll", "y", 2) } },
    { 1, "ok", "txn", array { step("poll", "x", 1), step("send", "y", 2) } },
  }
  local result = stored.judge("kafka", lab_support.events(rows))
  lu.assertEquals(result.kind, "G1c")
  lu.assertStrContains(result.text, "process 1 polled message 1 of key x, which process 0 sent")
  lu.assertStrContains(result.text, "process 0 polled message 2 of key y, which process 1 sent")
  table.insert(rows, 1, { 2, "invoke", "poll", array { array { "poll" } } })
  table.insert(rows, 2, { 1, "invoke", "txn", rows[3][4] })
  table.remove(rows, 4)
  table.insert(rows, 3, { 2, "ok", "poll", array { step("poll", "y", 2) } })
  rows[5][4] = array { step("send", "x", 1) }
  result = stored.judge("kafka", lab_support.events(rows))
  lu.assertEquals(result.kind, "G1c-realtime")
  lu.assertStrContains(result.text, "process 0 began after process 2 had ended")
end

function T.test_stories_of_order()
  local sends = { send(0, "x", 0, 5), send(0, "x", 1, 6), send(0, "x", 2, 7), poll(9, "x", at(0, 5), at(1, 6), at(2, 7)) }
  local function after(...)
    local ops = { table.unpack(sends) }
    for _, op in ipairs { ... } do
      ops[#ops + 1] = op
    end
    return ops
  end
  assert_invalid(
    after(poll(1, "x", at(0, 5)), poll(1, "x", at(2, 7))),
    "poll-skip",
    "poll skip: message 6 at offset 1 of key x",
    "process 1 came to message 5 at offset 0 of key x at 10.0 ms, then got message 7 at offset 2 at 12.0 ms",
    "it skipped message 6 at offset 1 (process 0 was told so at 4.0 ms)"
  )
  assert_invalid(
    after(poll(1, "x", at(0, 5), at(2, 7))),
    "int-poll-skip",
    "internal poll skip: message 6 at offset 1 of key x",
    "one operation of process 1 got message 5 at offset 0 and then message 7 at offset 2"
  )
  assert_invalid(
    after(poll(1, "x", at(0, 5), at(1, 6)), poll(1, "x", at(0, 5))),
    "nonmonotonic-poll",
    "nonmonotonic poll: message 5 at offset 0 of key x",
    "process 1 polled message 5 at offset 0 of key x at 12.0 ms, after it had come to message 6 at offset 1 at 10.0 ms"
  )
  assert_invalid(
    after(poll(1, "x", at(1, 6), at(0, 5))),
    "int-nonmonotonic-poll",
    "internal nonmonotonic poll: message 5 at offset 0 of key x",
    "one operation of process 1 polled message 5 at offset 0 of key x after message 6 at offset 1"
  )
  assert_invalid(
    { send(0, "x", 1, 5), send(0, "x", 0, 6), poll(1, "x", at(0, 6), at(1, 5)) },
    "nonmonotonic-send",
    "nonmonotonic send: message 6 at offset 0 of key x",
    "process 0 sent message 6 at offset 0 of key x after message 5 at offset 1"
  )
end

-- The end of a log that nobody saw is told with the loss.
function T.test_lost_and_unseen()
  local result = judge { send(0, "x", 0, 5), send(0, "x", 1, 6), poll(1, "x", at(1, 6)), send(0, "x", 2, 7), send(0, "y", 0, 1) }
  lu.assertEquals(result.kind, "lost-write")
  lu.assertStrContains(result.text, "2 more messages at the ends of their logs were never polled either")
  lu.assertNotStrContains(result.text, "unseen")
end

function T.test_several_faults()
  local result = judge { send(0, "x", 0, 5), send(0, "x", 1, 6), send(0, "y", 0, 1), poll(1, "x", at(0, 5), at(0, 5)) }
  lu.assertEquals(result.kind, "int-nonmonotonic-poll")
  lu.assertStrContains(result.text, "unseen message: message 6 at offset 1 of key x, and 1 more")
end

-- Their keys come and go at any time.
function T.test_subscribers_may_skip()
  local ops = {
    send(0, "x", 0, 5), send(0, "x", 1, 6), send(0, "x", 2, 7), poll(9, "x", at(0, 5), at(1, 6), at(2, 7)),
    { 1, "ok", "subscribe", array { "x" } }, poll(1, "x", at(0, 5)), poll(1, "x", at(2, 7)),
  }
  local result = judge(ops)
  lu.assertEquals(result.valid, true)
  lu.assertStrContains(result.text, "warning: poll skip: message 6 at offset 1 of key x")
  lu.assertEquals(judge(ops, { strict = true }).valid, false)
  ops[5][3] = "assign"
  lu.assertEquals(judge(ops).kind, "poll-skip")
end

function T.test_in_a_scenario_somebody_must_have_looked_for_what_is_unseen()
  local lab = open()
  local function replay(f, value, answer)
    lab.sent[0] = nil
    lab.time = lab.time + 1000000
    lab.trial.replay(0, 1, { f = f, value = value, final = f == "assign" or nil })
    if answer then
      lab:answer(0, answer)
    end
  end
  replay("send", array { array { "send", "x", 1 } }, { type = "send_ok", offset = 0 })
  lu.assertEquals(lab:verdict().valid, true)
  replay("poll", array { array { "poll" } }, { type = "poll_ok", msgs = core.object {} })
  lu.assertEquals(lab:verdict().valid, true, "it polled nothing")
  replay("assign", array { "x" })
  replay("poll", array { array { "poll" } }, { type = "poll_ok", msgs = core.object {} })
  lu.assertEquals(lab:verdict().kind, "unseen")
end

-- Maelstrom's clients believe no error of a send; people do.
function T.test_a_refused_send_that_happened()
  local refused = send(0, "x", nil, 5, "info")
  local rows = {
    { 0, "invoke", "send", refused[4] },
    { 0, "info", "send", refused[4], error = array { "temporarily-unavailable", "no leader" } },
    { 1, "invoke", "poll", array { array { "poll" } } },
    { 1, "ok", "poll", poll(1, "x", at(0, 5))[4] },
  }
  local function verdict(opts)
    return stored.judge("kafka", lab_support.events(rows), opts)
  end
  lu.assertEquals(verdict().valid, true)
  lu.assertStrContains(verdict().text, "warning: aborted read: message 5 at offset 0 of key x: process 1 polled it")
  lu.assertEquals(verdict({ strict = true }).valid, false)
  rows[2].error = array { "crash", "who knows" }
  lu.assertNotStrContains(verdict().text, "warning")
end

-- Jepsen's checker fails on these: on a key that a poll names without a message, and on logs with large gaps.
function T.test_what_the_original_cannot_judge()
  lu.assertEquals(judge({ poll(0, "x") }).valid, true)
  lu.assertEquals(judge({ send(0, "x", 1 << 60, 5), poll(1, "x", at(1 << 60, 5)) }).valid, true)
  lu.assertEquals(judge({ send(0, "x", -3, 5), poll(1, "x", at(-3, 5)) }).valid, true)
end

function T.test_what_never_ended_may_have_happened()
  local rows = { { 0, "invoke", "send", array { array { "send", "x", 5 } } }, { 1, "invoke", "poll", array { array { "poll" } } } }
  rows[3] = { 1, "ok", "poll", poll(1, "x", at(0, 5))[4] }
  lu.assertEquals(stored.judge("kafka", lab_support.events(rows)).valid, true)
end

function T.test_malformed_histories()
  local function message(f, value)
    local ok, err = pcall(judge, { { 0, "ok", f, value } })
    lu.assertFalse(ok)
    return err
  end
  lu.assertStrContains(message("poll", 5), "history[2]: value is 5, not a list of sends and polls")
  lu.assertStrContains(message("txn", array { array { "append", "x", 1 } }), "a step is append, neither send nor poll")
  lu.assertStrContains(message("send", array { array { "send", true, 1 } }), "a key is true, neither a string nor an integer")
  lu.assertStrContains(message("send", array { array { "send", "x", array { 0.5, 1 } } }), "an offset is 0.5, not an integer")
  lu.assertStrContains(message("poll", array { array { "poll", { x = array { 7 } } } }), "polled is 7, not an offset and a message")
  lu.assertStrContains(message("assign", 7), "the keys are 7, not a list")
end

return T
