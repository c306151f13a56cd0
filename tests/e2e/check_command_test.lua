--- `vortex-lua check`: verdicts on stored histories, from public collections and made by hand, and what is said of files and options that
--- are wrong. (`--check`, which is about replies, has check_test.lua.)
local lu = require "luaunit"
local uv = require "luv"

local maelstrom = require "support.maelstrom"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"

local RECORDED = maelstrom.root .. "/tests/data/histories"
local PUBLISHED = maelstrom.root .. "/../shared/histories"

local function check(...)
  return process.run({ file = maelstrom.binary, args = { "check", ... } }, "", 60)
end

local function stderr_lines(p)
  local lines = {}
  for line in p.stderr_text:gmatch "[^\n]+" do
    lines[#lines + 1] = line
  end
  return lines
end

--- Writes a history; its name is new each time.
local count = 0
local function store(text, ending)
  count = count + 1
  return scratch.file(("history_%d.%s"):format(count, ending or "edn"), text)
end

--- The verdict on one history: exit status and last line, without the file's name.
local function verdict(workload, text, ending, ...)
  local file = store(text, ending)
  local p = check("-w", workload, file, ...)
  local last = p.lines[#p.lines] or ""
  lu.assertEquals(last:sub(1, #file + 2), file .. ": ", p:about())
  lu.assertEquals(p.stderr_text, "")
  return p.exit_code, last:sub(#file + 3), table.concat(p.lines, "\n", 1, #p.lines - 1)
end

local function assert_valid(workload, text, ending)
  local status, word = verdict(workload, text, ending)
  lu.assertEquals({ status, word }, { 0, "valid" }, text)
end

--- Invalid, for a reason in which these words occur, in the one line and in the explanation.
local function assert_invalid(workload, text, words, ending)
  local status, word, explanation = verdict(workload, text, ending)
  lu.assertEquals(status, 1, text)
  suite.assert_words(word, "invalid: ", table.unpack(words))
  suite.assert_words(explanation, table.unpack(words))
end

local function assert_unknown(workload, text)
  local status, word = verdict(workload, text)
  lu.assertEquals(status, 2, text)
  suite.assert_words(word, "unknown: ")
end

-- ---- published histories ----

local TestPublished = suite.case "TestPublished"

local function files_below(folder)
  local names = {}
  local scan = uv.fs_scandir(folder)
  while scan do
    local name = uv.fs_scandir_next(scan)
    if not name then
      break
    end
    names[#names + 1] = folder .. "/" .. name
  end
  table.sort(names)
  return names
end

-- Published with the logs (Porcupine's tests): which of them are linearizable. All others are not.
local ETCD_VALID = "002 005 007 018 025 031 038 045 048 049 051 053 056 067 075 076 080 087 092 098 100 101 102"

--- Judges all files in one call and compares with what expected(file) says.
local function assert_published(files, expected, workload)
  if #files == 0 then
    lu.skip("no histories in " .. PUBLISHED)
  end
  local p = check("-w", workload or "lin-kv", table.unpack(files))
  lu.assertEquals(p.stderr_text, "")
  lu.assertEquals(#p.lines, #files)
  local wrong, invalid, unknown = {}, 0, false
  for i, file in ipairs(files) do
    local word = p.lines[i]:sub(1, #file + 2) == file .. ": " and p.lines[i]:sub(#file + 3):match "^%w+"
    invalid = invalid + (word == "invalid" and 1 or 0)
    local text <close> = assert(io.open(file))
    local is_vacuous = not text:read("a"):find '[:"]ok' -- Knossos calls these valid
    unknown = unknown or is_vacuous
    if word ~= (is_vacuous and "unknown" or expected(file) and "valid" or "invalid") then
      wrong[#wrong + 1] = p.lines[i]
    end
  end
  lu.assertEquals(wrong, {})
  lu.assertEquals(p.exit_code, invalid > 0 and 1 or unknown and 2 or 0)
end

local function assert_etcd_logs(workload)
  assert_published(files_below(PUBLISHED .. "/etcd"), function(file)
    return ETCD_VALID:find(file:match "etcd_(%d+)%.log$", 1, true) ~= nil
  end, workload)
end

local function assert_cas_register(workload)
  local files = files_below(PUBLISHED .. "/cas-register/good")
  local bad = files_below(PUBLISHED .. "/cas-register/bad")
  table.move(bad, 1, #bad, #files + 1, files)
  assert_published(files, function(file)
    return file:find("/good/", 1, true) ~= nil
  end, workload)
end

function TestPublished.test_etcd_logs()
  assert_etcd_logs()
end

function TestPublished.test_cas_register()
  assert_cas_register()
end

function TestPublished.test_a_model_in_lua_agrees()
  local workload = scratch.script [[
    local check, models = require "vortex.check", require "vortex.check.models"
    return {
      generator = print,
      check = function(history, test)
        return check.linearizable(models.register, history, test)
      end,
    }
  ]]
  assert_etcd_logs(workload)
  assert_cas_register(workload)
end

function TestPublished.test_all_of_them_valid()
  assert_published(files_below(PUBLISHED .. "/cas-register/good"), function()
    return true
  end)
end

-- ---- histories of simulated runs (tests/data/histories/record) ----

local TestRecorded = suite.case "TestRecorded"

local function is_named_valid(file)
  return file:find "/valid%.%a+$" ~= nil
end

function TestRecorded.test_each_gets_the_verdict_of_its_run()
  for workload in ("broadcast g-counter kafka lin-kv txn-list-append"):gmatch "%S+" do
    local files = files_below(RECORDED .. "/" .. workload)
    lu.assertTrue(#files >= 2, workload)
    assert_published(files, is_named_valid, workload)
  end
end

function TestRecorded.test_a_model_in_lua_agrees()
  local workload = scratch.script [[
    local check, models = require "vortex.check", require "vortex.check.models"
    local function step(state, op)
      op = setmetatable({ value = op.value[2], result = op.result and op.result[2] }, { __index = op })
      return models.register.step(state, op)
    end
    return {
      generator = print,
      check = function(history, test)
        return check.linearizable({ step = step, key = function(op) return op.value[1] end }, history, test)
      end,
    }
  ]]
  assert_published(files_below(RECORDED .. "/lin-kv"), is_named_valid, workload)
end

-- ---- histories made by hand: each workload, valid and wrong in one way ----

--- EDN of a history, from lines of "process type f value [more]".
local function edn(text)
  local ops = {}
  for line in text:gmatch "[^\n]+" do
    local who, kind, f, value = line:match "^%s*(%S+) (%S+) (%S+) (.*)$"
    if who then
      ops[#ops + 1] = ("{:process %s, :type :%s, :f :%s, :value %s}"):format(who, kind, f, value)
    end
  end
  return "[" .. table.concat(ops, "\n ") .. "]\n"
end

local TestWorkloads = suite.case "TestWorkloads"

function TestWorkloads.test_echo()
  local good = '{:type "echo_ok", :echo "Please echo 1", :in_reply_to 1}'
  local bad = '{:type "echo_ok", :echo "Please echo 2", :in_reply_to 1}'
  local asked = '0 invoke echo "Please echo 1"\n'
  assert_valid("echo", edn(asked .. "0 ok echo " .. good))
  assert_invalid("echo", edn(asked .. "0 ok echo " .. bad), { "echo" })
end

function TestWorkloads.test_unique_ids()
  local asked = "0 invoke generate nil\n1 invoke generate nil\n"
  assert_valid("unique-ids", edn(asked .. '0 ok generate "a-1"\n1 ok generate "b-1"'))
  assert_invalid("unique-ids", edn(asked .. '0 ok generate "a-1"\n1 ok generate "a-1"'), { "more than once" })
end

local function set_history(add, seen)
  return edn(([[
    0 invoke %s 1
    0 ok %s 1
    1 invoke %s 2
    1 ok %s 2
    0 invoke read nil
    0 ok read %s
    1 invoke read nil
    1 ok read %s]]):format(add, add, add, add, seen, seen))
end

function TestWorkloads.test_broadcast()
  assert_valid("broadcast", set_history("broadcast", "[1 2]"))
  assert_valid("broadcast", set_history("broadcast", "#{2 1}"))
  assert_invalid("broadcast", set_history("broadcast", "[2]"), { "lost" })
  assert_unknown("broadcast", set_history("broadcast", "[]"):gsub(":ok, :f :broadcast", ":info, :f :broadcast"))
end

function TestWorkloads.test_g_set()
  assert_valid("g-set", set_history("add", "[1 2]"))
  assert_invalid("g-set", set_history("add", "[1]"), { "lost" })
end

local function counter_history(deltas, seen)
  local lines = {}
  for _, delta in ipairs(deltas) do
    lines[#lines + 1] = ("0 invoke add %d\n0 ok add %d"):format(delta, delta)
  end
  lines[#lines + 1] = ("0 invoke read nil, :final? true\n0 ok read %s, :final? true"):format(seen)
  return edn(table.concat(lines, "\n"))
end

function TestWorkloads.test_counters()
  assert_valid("g-counter", counter_history({ 1, 3 }, "4"))
  assert_invalid("g-counter", counter_history({ 1, 3 }, "3"), { "3", "4" })
  assert_valid("pn-counter", counter_history({ 1, -3 }, "-2"))
  assert_invalid("pn-counter", counter_history({ 1, -3 }, "1"), { "1", "-2" })
  -- An add of unknown outcome may count or not.
  for sum, good in pairs { ["2"] = true, ["3"] = false, ["7"] = true } do -- order-free
    local text = edn("1 invoke add 5\n1 info add 5\n") .. counter_history({ 2 }, sum)
    text = text:gsub("%]\n%[", "") -- one vector of both
    if good then
      assert_valid("pn-counter", text)
    else
      assert_invalid("pn-counter", text, { "3" })
    end
  end
end

-- As Maelstrom stores them, with texts for keys, and as Jepsen's tests of Kafka do, with integers.
function TestWorkloads.test_kafka()
  for _, key in ipairs { '"7"', "7" } do
    local sent = ([=[
      0 invoke assign [K]
      0 ok assign [K]
      1 invoke send [[:send K 1]]
      1 ok send [[:send K [0 1]]]
      1 invoke send [[:send K 2]]
      1 ok send [[:send K [5 2]]]
      2 invoke crash nil
      2 info crash nil
      0 invoke poll [[:poll]]
    ]=]):gsub("K", key)
    assert_valid("kafka", edn(sent .. ("0 ok poll [[:poll {%s [[0 1] [5 2]]}]]"):format(key)))
    assert_invalid("kafka", edn(sent .. ("0 ok poll [[:poll {%s [[5 2]]}]]"):format(key)), { "lost write: message 1 at offset 0 of key 7" })
    assert_invalid("kafka", edn(sent .. ("0 ok poll [[:poll {%s [[5 2] [0 1]]}]]"):format(key)), { "internal nonmonotonic poll" })
    assert_invalid("kafka", edn(sent .. "0 ok poll [[:poll {}]]"), { "unseen message", "7" })
  end
end

-- What a consumer polls while its keys are taken from it and given back has no order.
function TestWorkloads.test_kafka_of_subscribers()
  local history = [=[
    0 invoke subscribe [3]
    0 ok subscribe [3]
    1 invoke txn [[:send 3 1] [:send 3 2]]
    1 ok txn [[:send 3 [0 1]] [:send 3 [1 2]]]
    0 invoke txn [[:poll] [:poll]]
    0 ok txn [[:poll {3 [[0 1] [1 2]]}] [:poll {3 [[0 1]]}]]]=]
  assert_invalid("kafka", edn(history), { "internal nonmonotonic poll" })
  assert_valid("kafka", edn(history .. ", :rebalance-log [{:keys [3]}]"))
end

function TestWorkloads.test_lin_kv()
  local written = "0 invoke write [7 1]\n0 ok write [7 1]\n1 invoke read [7 nil]\n"
  assert_valid("lin-kv", edn(written .. "1 ok read [7 1]"))
  assert_invalid("lin-kv", edn(written .. "1 ok read [7 2]"), { "7", "read of 2" })
  assert_invalid("lin-kv", edn(written .. "1 ok read [7 nil]"), { "7", "read" })
  assert_valid("lin-kv", edn(written .. "1 fail read [7 2]")) -- what failed did not happen
  -- Another key is another register.
  assert_valid("lin-kv", edn(written .. "1 ok read [7 1]\n1 invoke read [8 nil]\n1 ok read [8 nil]"))
  assert_invalid("lin-kv", edn(written .. "1 ok read [7 1]\n1 invoke read [8 nil]\n1 ok read [8 1]"), { "8", "read of 1" })
  assert_valid("lin-kv", edn "0 invoke write [0 1]\n0 ok write [0 1]\n1 invoke cas [0 [1 2]]\n1 ok cas [0 [1 2]]")
  assert_invalid("lin-kv", edn "0 invoke write [0 1]\n0 ok write [0 1]\n1 invoke cas [0 [3 2]]\n1 ok cas [0 [3 2]]", { "cas" })
end

function TestWorkloads.test_a_register_without_keys()
  local written = "0 invoke write 1\n0 ok write 1\n1 invoke read nil\n"
  assert_valid("lin-kv", edn(written .. "1 ok read 1"))
  assert_invalid("lin-kv", edn(written .. "1 ok read 2"), { "read of 2" })
end

-- One transaction reads what another one appended to 7, and misses what it appended to 8.
local HALF = "0 invoke txn [[:append 7 1] [:append 8 1]]\n1 invoke txn [[:r 7 nil] [:r 8 nil]]\n"
  .. "0 ok txn [[:append 7 1] [:append 8 1]]\n1 ok txn [[:r 7 [1]] [:r 8 nil]]"

function TestWorkloads.test_transactions()
  assert_valid("txn-list-append", edn "0 invoke txn [[:append 7 1] [:r 7 nil]]\n0 ok txn [[:append 7 1] [:r 7 [1]]]")
  assert_invalid("txn-list-append", edn(HALF), { "G-single" })
  assert_valid("txn-rw-register", edn "0 invoke txn [[:w 7 1] [:r 7 nil]]\n0 ok txn [[:w 7 1] [:r 7 1]]")
  assert_invalid("txn-rw-register", edn "0 invoke txn [[:w 7 1] [:r 7 nil]]\n0 ok txn [[:w 7 1] [:r 7 nil]]", { "internal" })
  assert_unknown("txn-rw-register", edn "0 invoke txn [[:r 7 nil]]\n0 info txn [[:r 7 nil]]")
end

function TestWorkloads.test_transactions_are_judged_by_the_models_that_are_named()
  local status, word, text = verdict("txn-list-append", edn(HALF), nil, "--consistency-models", "read-committed,cursor-stability")
  lu.assertEquals({ status, word }, { 0, "valid" })
  suite.assert_words(text, "consistency", "found, and allowed: ", "G-single")
  status, word = verdict("txn-list-append", edn(HALF), nil, "--consistency-models=read-atomic")
  lu.assertEquals(status, 1)
  suite.assert_words(word, "fractured-read", "not read-atomic")
end

--- EDN of operations one after the other, from "f value [-> result]" each; all by one process, and successful.
local function serial(...)
  local lines = {}
  for i, op in ipairs { ... } do
    local f, value, result = (op .. " -> "):match "^(%S+) (.-) %-> (.-)[-> ]*$"
    lines[i] = ("0 invoke %s %s\n0 ok %s %s"):format(f, value, f, result ~= "" and result or value)
  end
  return edn(table.concat(lines, "\n"))
end

--- The exit status with these options, and words in the output.
local function assert_status(expected, workload, text, options, ...)
  local status, word, explanation = verdict(workload, text, "txt", table.unpack(options))
  lu.assertEquals(status, expected, text .. explanation .. word)
  suite.assert_words(explanation .. word, ...)
end

local function strictly(model)
  return { "--strict", "--consistency-models", model }
end

function TestWorkloads.test_versions_of_registers_are_ordered_by_time()
  local stale = serial("txn [[:w 5 1]]", "txn [[:w 5 2]]", "txn [[:r 5 1]]")
  assert_status(0, "txn-rw-register", stale, {}, "warning: G-single-process")
  assert_status(1, "txn-rw-register", stale, strictly "strong-session-serializable", "read 5 as 1, which was there before the 2")
  assert_status(0, "txn-rw-register", stale, strictly "serializable")
  local by_another = stale:gsub(":process 0([^\n]*:w 5 2)", ":process 1%1")
  assert_status(1, "txn-rw-register", by_another, { "--strict" }, "G-single-realtime")
  assert_status(0, "txn-rw-register", by_another, strictly "strong-session-serializable")
end

function TestWorkloads.test_every_read_of_a_transaction_counts()
  local reread = serial("txn [[:w 5 1]]", "txn [[:w 5 2]]", "txn [[:r 5 1] [:r 5 2]]")
  assert_status(1, "txn-rw-register", reread, strictly "repeatable-read", "G-single")
  assert_status(0, "txn-rw-register", reread, strictly "read-committed")
  local circular = serial("txn [[:w 6 1] [:r 5 nil] [:r 5 1]]", "txn [[:w 5 1] [:r 6 1]]")
  assert_status(0, "txn-rw-register", circular, { "--consistency-models=read-committed" }, "warning: G1c")
  assert_status(1, "txn-rw-register", circular, strictly "read-committed", "G1c")
end

function TestWorkloads.test_half_of_a_transaction_of_unknown_outcome()
  local whole = serial("txn [[:append 5 2] [:append 5 3]]", "txn [[:append 5 1] [:r 5 [2 1]]]")
  local half = whole:gsub(":ok", ":info", 1)
  assert_status(0, "txn-list-append", half, strictly "read-uncommitted", "Maelstrom", "would report G0")
  assert_status(1, "txn-list-append", half, strictly "serializable", "G0")
  assert_status(1, "txn-list-append", whole, strictly "read-uncommitted", "G0")
end

function TestWorkloads.test_the_first_value_of_a_register()
  local from_zero = serial("read nil -> 0", "cas [0 3]", "write 0", "read nil -> 0")
  assert_status(0, "lin-kv", from_zero, {}, "warning: 0 was seen before anybody wrote it")
  assert_status(0, "lin-kv", from_zero, { "--strict", "--initial", "0" })
  assert_status(1, "lin-kv", from_zero, { "--initial", "null" }, "nobody had written 0")
  assert_status(1, "lin-kv", serial("read nil -> 0", "read nil -> 1"), {}, "read of 1")
  assert_status(1, "lin-kv", serial("read nil -> 0", "write 1", "read nil -> 0"), {}, "began after the write of 1")
  assert_status(0, "lin-kv", serial("write 0 :key 1", "read 0 :key 2", "read 0 :key 3"), {})
  assert_status(0, "lin-kv", serial("read 5 :key 2", "read 6 :key 3"), {})
end

function TestWorkloads.test_the_keys_of_maelstrom_begin_empty()
  local zeros = serial("read [1 nil] -> [1 0]", "read [2 nil] -> [2 0]")
  assert_status(1, "lin-kv", zeros, {}, "nobody had written 0", "--initial")
  assert_status(0, "lin-kv", zeros, { "--initial", "0" })
  assert_status(1, "lin-kv", serial("cas [0 [1 2]]", "cas [1 [3 4]]"), {}, "nobody had written 1")
end

function TestWorkloads.test_a_read_of_a_failed_write_names_it()
  assert_invalid("lin-kv", serial("write 3", "read nil -> 3"):gsub(":ok", ":fail", 1), { "the write of 3", "had failed" })
end

function TestWorkloads.test_a_value_that_nobody_wrote_needs_no_search()
  local lines = {}
  for n = 1, 60 do
    lines[n], lines[60 + n] = ("%d invoke write %d"):format(n, n % 5), ("0 invoke read nil\n0 ok read %d"):format(n < 60 and n % 5 or 77)
  end
  assert_invalid("lin-kv", edn(table.concat(lines, "\n")), { "nobody had written 77" })
end

function TestWorkloads.test_what_was_not_looked_at_is_not_valid()
  assert_unknown("lin-kv", edn "0 invoke write 5\n0 fail write 5")
  assert_unknown("unique-ids", "[]")
  assert_unknown("g-counter", serial "add 1")
end

function TestWorkloads.test_a_counter_without_a_final_read()
  assert_status(0, "pn-counter", serial("add 3", "add -1", "read nil -> 2"), {}, "1 read within bounds")
  assert_status(1, "g-counter", serial("add 1", "read nil -> 5", "add 4"), {}, "saw 5, possible: 0 to 1")
  assert_status(2, "g-counter", serial("add 1", "read nil -> 0"), {}, "caught up")
  assert_status(1, "g-counter", serial("add 1", "read nil -> 0"), { "--strict" }, "saw 0, possible: 1")
end

function TestWorkloads.test_ids_beyond_64_bits()
  assert_valid("unique-ids", serial("generate 18446744073709551614N", "generate 18446744073709551615N", "generate 1"))
  assert_invalid("unique-ids", serial("generate 18446744073709551614N", "generate 18446744073709551614"), { "more than once" })
end

function TestWorkloads.test_models_work_on_objects()
  local source = [[return { generator = print, check = function(history)
    return require("vortex.check").linearizable(require("vortex.check.models").%s, history) end }]]
  local bag, register = scratch.script(source:format "bag"), scratch.script(source:format "register")
  assert_valid(bag, serial("add {:job 1}", "add {:job 2}", "add 3", "remove nil -> {:job 2}"))
  assert_invalid(bag, serial("add {:job 1}", "add {:job 2}", "remove nil -> {:job 3}"), { "remove" })
  assert_valid(register, serial("write {:a 1}", "cas [{:a 1} {:a 2}]", "read nil -> {:a 2}"))
end

function TestWorkloads.test_keys_in_a_member()
  assert_valid("lin-kv", serial("write 3 :key :x", "write 4 :key :y", "read nil :key :x -> 3"))
  assert_invalid("lin-kv", serial("put 3 :key :x", "put 4 :key :y", "get 4 :key :x"), { 'key "x"', "read of 4" })
  local strings = serial('put "a" :key 1', 'append "b" :key 1', 'get "" :key 2', 'get "ab" :key 1')
  assert_valid("lin-kv", strings)
  assert_invalid("lin-kv", strings:gsub('"ab"', '"a"'), { "key 1", "get" })
end

function TestWorkloads.test_a_member_key_that_names_no_register()
  assert_valid("lin-kv", serial("write [0 1] :key 0", "cas [0 [1 2]] :key 0", "read [0 2] :key 0"))
  assert_valid("lin-kv", serial("write [0 1] :key :request-7", "read [0 1]"))
  assert_valid("lin-kv", serial("write 1 :key nil", "read 1"))
  assert_valid("lin-kv", serial("write [0 1] :key :x", "cas [[0 1] [2 3]] :key :x"))
end

function TestWorkloads.test_sessions_need_processes()
  local fresh = serial("txn [[:append 1 1]]", "txn [[:r 1 [1]]]"):gsub(":process 0", "")
  local stale = fresh:gsub("%[1%]", "nil")
  assert_status(0, "txn-list-append", fresh, strictly "strong-session-serializable")
  assert_status(2, "txn-list-append", stale, strictly "strong-session-serializable", "which process")
  assert_status(0, "txn-list-append", stale, strictly "serializable")
end

function TestWorkloads.test_transactions_of_other_tools()
  local stale = serial("txn [[:append 1 1]]", "txn [[:r 1 nil]]")
  for _, form in ipairs { { ":f :txn", "" }, { ":txn", ":read" }, { ":process 0", "" } } do
    assert_invalid("txn-list-append", stale:gsub(form[1], form[2]), { "G-single" })
  end
  local ends = stale:gsub("{[^\n]*:invoke[^\n]*\n", "")
  assert_status(1, "txn-list-append", ends, {}, "G-single-process")
  ends = ends:gsub(":process 0", "")
  assert_status(0, "txn-list-append", ends, strictly "serializable")
  assert_status(2, "txn-list-append", ends, {}, "when transactions began")
  assert_status(2, "txn-list-append", ends, strictly "strong-session-serializable", "which process")
end

function TestWorkloads.test_fifty_clients_on_one_register()
  local write = dofile(maelstrom.root .. "/tests/bench/register_history.lua")
  for _, values in ipairs { 5, 0 } do
    for status = 0, 1 do
      local file = store("", "jsonl")
      write(file, { count = 12000, clients = 50, values = values, stale = status == 1 })
      local p = check("-w", "lin-kv", file)
      lu.assertEquals(p.exit_code, status, p:about())
      suite.assert_words(p.lines[#p.lines], status == 1 and "began after the write" or "valid")
    end
  end
end

-- ---- notations ----

local TestNotations = suite.case "TestNotations"

-- The value is 1, and yet a cas from 1 failed: which says something only where the failure is an observation.
local FAILED_CAS = {
  { 0, "invoke", "write", "1" },
  { 0, "ok", "write", "1" },
  { 0, "invoke", "cas", "[1 2]" },
  { 0, "fail", "cas", "[1 2]" },
}

local function written_as(format)
  local lines = {}
  for i, op in ipairs(FAILED_CAS) do
    lines[i] = format:format(op[1], op[2], op[3], format:sub(1, 2) == '{"' and op[4]:gsub(" ", ",") or op[4])
  end
  return table.concat(lines, "\n") .. "\n"
end

function TestNotations.test_what_a_failed_means()
  local edn_lines = written_as "{:process %d, :type :%s, :f :%s, :value %s}"
  local json_lines = written_as '{"process":%d,"type":"%s","f":"%s","value":%s}'
  local log_lines = written_as "INFO  jepsen.util - %d\t:%s\t:%s\t%s"
  assert_valid("lin-kv", edn_lines)
  assert_valid("lin-kv", edn_lines, "txt")
  assert_valid("lin-kv", json_lines, "jsonl")
  assert_valid("lin-kv", json_lines, "txt")
  assert_invalid("lin-kv", log_lines, { "cas" }, "log")
  assert_invalid("lin-kv", log_lines, { "cas" }, "txt")
end

function TestNotations.test_a_cas_that_failed_for_another_reason()
  local log = written_as("%d\t:%s\t:%s\t%s"):sub(1, -2)
  assert_valid("lin-kv", log .. '\t[:temporarily-unavailable "not a leader"]', "txt")
  assert_valid("lin-kv", log .. "\tFAILED_PRECONDITION: not leader", "txt")
  assert_valid("lin-kv", log .. "\tcluster ID mismatch", "txt")
  assert_valid("lin-kv", log .. "\tCan't reach {address=n1]", "txt")
  assert_invalid("lin-kv", log .. "\t[:precondition-failed expected 1, but had 3]", { "cas" }, "txt")
end

function TestNotations.test_joined_files_are_put_in_order()
  for _, form in ipairs { "{:time %d :process %d :type :%s :f :%s :value %d}\n", "2024-01-01 00:00:00,%03d a.b: %d :%s :%s %d\n" } do
    local function op(who, from, to, f, value)
      return form:format(from, who, "invoke", f, value) .. form:format(to, who, "ok", f, value)
    end
    local writer = op(0, 1, 2, "write", 1) .. op(0, 5, 6, "write", 2)
    assert_status(0, "lin-kv", writer .. op(1, 3, 4, "read", 1), {}, "order", "by the times")
    assert_status(1, "lin-kv", writer .. op(1, 3, 4, "read", 2), {})
    assert_status(0, "lin-kv", writer .. op(1, 3, 5, "read", 2), {}) -- equal times overlap
    assert_status(2, "lin-kv", writer .. op(0, 6, 7, "read", 2) .. op(1, 3, 6, "read", 1) .. op(1, 6, 7, "read", 1), {}, "too coarse")
    local p = check("-w", "lin-kv", store(writer .. writer, "txt"))
    lu.assertEquals(p.exit_code, 3)
    suite.assert_words(p.stderr_text, "the time of process 0 goes back at operation 4")
  end
end

function TestNotations.test_times_that_go_back_in_one_file()
  assert_valid("lin-kv", edn "0 invoke write 1 :time 9\n0 ok write 1 :time 8")
  assert_valid("lin-kv", serial("write 1", "read 1 :time 5"))
  local of_invocations = edn "1 invoke read nil :time 5\n0 invoke write 1 :time 9\n0 ok write 1 :time 9\n1 ok read 1 :time 5"
  assert_status(0, "lin-kv", of_invocations, { "--strict" })
end

function TestNotations.test_operations_among_other_lines()
  local log = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :read nil\n"
  for _, line in ipairs { "[worker :n1] jepsen.util 0\t:ok\t:read\t2", "[:n1] jepsen.util - 0 :ok :read 2" } do
    assert_invalid("lin-kv", log .. "INFO " .. line, { "read of 2" }, "log")
  end
  for _, line in ipairs { "n1 status :ok :leader true", "waiting for 3 :ok replies", "node 1 :state :leader" } do
    assert_valid("lin-kv", log .. "INFO jepsen.db - " .. line, "log")
  end
end

function TestNotations.test_strict_makes_errors_of_warnings()
  local never_added = set_history("broadcast", "[1 2 3]")
  local status, word, explanation = verdict("broadcast", never_added)
  lu.assertEquals({ status, word }, { 0, "valid" })
  suite.assert_words(explanation, "warning: ", "element", "3")
  status, word = verdict("broadcast", never_added, "edn", "--strict")
  lu.assertEquals(status, 1)
  suite.assert_words(word, "invalid: ", "element", "3")
end

-- ---- several files, and files that are wrong ----

local TestFiles = suite.case "TestFiles"

local VALID = edn "0 invoke write 1\n0 ok write 1"
local INVALID = edn "0 invoke write 2\n0 ok write 2\n0 invoke read nil\n0 ok read 1"

function TestFiles.test_a_line_each_and_the_worst_status()
  local valid, invalid = store(VALID), store(INVALID)
  local p = check("-w", "lin-kv", valid, invalid, valid)
  lu.assertEquals(p.exit_code, 1)
  lu.assertEquals({ #p.lines, p.lines[1], p.lines[3] }, { 3, valid .. ": valid", valid .. ": valid" })
  suite.assert_words(p.lines[2], invalid .. ": invalid: ")

  p = check("-w", "lin-kv", valid, valid)
  lu.assertEquals({ p.exit_code, #p.lines, p.stderr_text }, { 0, 2, "" })

  local unknown = store(set_history("add", "[]"):gsub(":ok, :f :add", ":info, :f :add"))
  local good, lost = store(set_history("add", "[1 2]")), store(set_history("add", "[1]"))
  p = check("-w", "g-set", good, unknown)
  lu.assertEquals(p.exit_code, 2)
  suite.assert_words(p.lines[2], unknown .. ": unknown: ")
  lu.assertEquals(check("-w", "g-set", lost, unknown, good).exit_code, 1)
  lu.assertEquals(check("-w", "g-set", unknown, lost).exit_code, 1)
end

--- The file is refused with these words, and the others are judged all the same.
local function assert_refused(file, ...)
  local valid, invalid = store(VALID), store(INVALID)
  local p = check("-w", "lin-kv", valid, file, invalid)
  lu.assertEquals(p.exit_code, 3, p:about())
  lu.assertEquals({ #p.lines, p.lines[1] }, { 2, valid .. ": valid" })
  suite.assert_words(p.lines[2], invalid .. ": invalid: ")
  lu.assertEquals(#stderr_lines(p), 1, p.stderr_text)
  suite.assert_words(p.stderr_text, "vortex-lua check: " .. file, ...)
  suite.assert_no_words(p.stderr_text, "traceback")
end

function TestFiles.test_files_that_cannot_be_read()
  assert_refused(scratch.folder() .. "/missing.edn", ": No such file or directory")
  assert_refused(scratch.folder(), ": Is a directory")
end

function TestFiles.test_garbage_says_where()
  assert_refused(store "", ": no operation")
  assert_refused(store("", "jsonl"), ": no operation")
  assert_refused(store("", "log"), ": no line of it is an operation")
  assert_refused(store("once upon a time", "txt"), ": neither EDN nor JSON")
  assert_refused(store "\127ELF\2\1\1\0\0\0", ":1:1: ", "byte 0x7f")
  assert_refused(store(VALID .. "]"), ":3:1: ", "nothing expected")
  assert_refused(store(VALID:sub(1, -10)), ":2:2: ", "never closed")
  assert_refused(store "{:process 0 :type :invoke :f :write :value 1/x}", ":1:44: ", "not a number")
  assert_refused(store "{:process 0 :type :done :f :write :value 1}", ":1:1: ", '"done"')
  assert_refused(store('{"process":0,"type":"invoke","f":"read"}\n{"process":0,', "jsonl"), ":2:14: ", "unexpected end")
  assert_refused(store "[[]]", ":1:2: ", "an operation (a map) expected")
end

function TestFiles.test_deep_nesting_is_refused()
  assert_refused(store("{:process " .. ("["):rep(100000)), ":1:", "nested deeper than 512")
end

function TestFiles.test_a_history_of_something_else_is_refused()
  assert_refused(store(set_history("broadcast", "[1 2]")), "lin-kv", '"broadcast"', "cas, read, write")
  assert_refused(store(edn "0 invoke write 5\n0 ok write 5\n0 invoke cas nil\n0 ok cas nil"), "cannot be judged")
end

function TestFiles.test_operations_that_do_not_fit_together_are_refused()
  assert_refused(store(edn "0 invoke read nil\n1 ok read 5"), "operation 1 ends, but process 1 has begun none")
  assert_refused(store(edn "0 invoke read nil\n0 ok read 5\n0 ok read 5"), "operation 2 ends, but process 0 has begun none")
  assert_refused(store(edn "0 invoke read nil\n0 invoke read nil"), "operation 1", "process 0", "not ended operation 0")
  assert_refused(store(edn "0 invoke read nil\n0 ok write 5"), "operation 0, a read, ends as a write in operation 1")
end

function TestFiles.test_output_that_cannot_be_written()
  local full = uv.fs_open("/dev/full", "w", 0)
  if not full then
    lu.skip "no /dev/full"
  end
  local p = process.spawn { file = maelstrom.binary, args = { "check", "-w", "lin-kv", store(VALID) }, stdout = full }
  lu.assertEquals(p:wait(), 3)
  suite.assert_words(p.stderr_text, "cannot write")
  uv.fs_close(full)
end

-- ---- options ----

local TestOptions = suite.case "TestOptions"

function TestOptions.test_help()
  for _, option in ipairs { "--help", "-h" } do
    local p = check(option)
    lu.assertEquals({ p.exit_code, p.stderr_text, p.partial }, { 0, "", "" })
    local text = table.concat(p.lines, "\n")
    suite.assert_words(text, "Usage: vortex-lua check", "HISTORY", "--workload", "--consistency-models")
    suite.assert_words(text, "--strict", "--lua-path", "--help")
    suite.assert_words(text, "Exit status", "Example")
    for _, line in ipairs(p.lines) do
      lu.assertTrue(#line <= 100, "fits a terminal: " .. line)
    end
  end
end

local function assert_usage(args, ...)
  local p = check(table.unpack(args))
  lu.assertEquals({ p.exit_code, p.lines, p.partial }, { 3, {}, "" }, p:about())
  lu.assertEquals(#stderr_lines(p), 1, p.stderr_text)
  suite.assert_words(p.stderr_text, ...)
end

function TestOptions.test_wrong_options()
  local file = store(VALID)
  assert_usage({ file }, "-w", "broadcast, echo, g-counter, g-set")
  assert_usage({ "-w", "lin-kw", file }, '"lin-kw"', "did you mean lin-kv", "broadcast, echo")
  assert_usage({ "-w", "../echo", file }, "../echo", "No such file")
  assert_usage({ "-w", "lin-kv" }, "history expected")
  local misspelt = { "-w", "txn-list-append", "--consistency-models", "serialisable", file }
  assert_usage(misspelt, "--consistency-models", '"serialisable"', "did you mean serializable")
  assert_usage({ "--workload" }, "--workload", "value")
  assert_usage({ "-w", "lin-kv", "--strikt", file }, "--strikt", "--strict")
  assert_usage({ "-w", "lin-kv", "--initial", "zero", file }, "--initial", "JSON", "zero")
  assert_usage({ "-w", "echo", "--initial", "0", file }, "--initial", "lin-kv")
  assert_usage({ "-x", file }, "-x")
end

function TestOptions.test_options_may_stand_behind_files()
  local file = store(VALID)
  lu.assertEquals(check(file, "--workload=lin-kv").exit_code, 0)
  lu.assertEquals(check(file, "-wlin-kv", "--strict").exit_code, 0)
end

function TestOptions.test_library_from_a_folder()
  local folder = scratch.folder()
  scratch.file("vortex/workload/echo.lua", 'print "from the folder" io.write "and more\\n" return { replies = {}, check = error }')
  local p = check("-w", "echo", "--lua-path", folder, store "[]")
  lu.assertEquals(p.exit_code, 3)
  lu.assertEquals(p.lines, {})
  suite.assert_words(p.stderr_text, "from the folder", "and more", "cannot be judged")
end

function TestNotations.test_an_operation_in_another_form_is_not_skipped()
  local log = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :read nil\nINFO jepsen.util - "
  assert_invalid("lin-kv", log .. "0 ok read 2", { "read of 2" }, "log")
  for _, line in ipairs { "0 :ok:read 2", "0\u{a0}:ok\u{a0}:read\u{a0}2", "{:process 0, :type :ok, :f :read, :value 2}" } do
    assert_refused(store(log .. line, "log"), ":4:")
  end
end
