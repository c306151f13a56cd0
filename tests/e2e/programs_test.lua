--- `vortex-lua test --bin` with programs in other languages: verdicts, both clocks, their habits and mistakes, and what is left behind.
local lu = require "luaunit"
local uv = require "luv"

local maelstrom = require "support.maelstrom"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

local PROGRAMS = uv.fs_realpath(maelstrom.root) .. "/tests/programs/"
local EXECUTABLE = tonumber("755", 8)
local ECHO = "--seed 1 -w echo --node-count 2 --time-limit 1 --no-shrink "
local BROADCAST = "-w broadcast --node-count 3 --time-limit 5 --nemesis partition "

local function sh(status, line)
  local p = trial.shell("PATH=/usr/bin:/bin:$PATH; " .. line, scratch.folder())
  lu.assertEquals(p.exit_code, status or p.exit_code, p.text .. p.stderr_text)
  return p.stderr_text .. p.text, p.exit_code
end

local function test(status, options)
  return sh(status, maelstrom.binary .. " test " .. options)
end

-- On the real clock, a busy machine rightly makes the verdict unknown.
local function sh_in_real_time(status, line)
  local text, actual = sh(nil, line)
  lu.skipIf(actual == 2 and text:find "too busy for the real clock", "the machine is too busy")
  lu.assertEquals(actual, status, text)
  return text
end

local function trace(text)
  return (assert(text:match "\ntrace +(%x+)", text))
end

local function needs(tool)
  lu.skipIf(select(2, sh(nil, "command -v " .. tool)) ~= 0, tool .. " is not installed")
end

local function compiled(name)
  sh(0, ("test -f %s || cc -static -o %s %s%s.c"):format(name, name, PROGRAMS, name))
  return "./" .. name
end

-- Writes an echo node in Python that runs `hook` before it answers a message. Returns its option.
local function echo_node(hook)
  scratch.file("node.py", [[
#!/usr/bin/python3 -S
import json, os, sys, time
def send(to, end="\n", **body): print(json.dumps({"src": me, "dest": to, "body": body}), end=end, flush=True)
for line in sys.stdin:
  msg = json.loads(line); me, body = msg["dest"], msg["body"]; init = body.get("type") == "init"
  ]] .. hook:gsub("\n", "\n  ") .. [[

  send(msg["src"], **{**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "msg_id": 0})
]], EXECUTABLE)
  return "--bin node.py"
end

local function virtual_case(name)
  local case = suite.case(name)
  function case.setUp()
    lu.skipIf(uv.os_uname().machine ~= "x86_64", "virtual time needs x86-64")
  end
  return case
end

local TestLanguages = virtual_case "TestLanguages"

local function assert_verdicts(options, mistake)
  options = "--seed 2 --no-shrink " .. options
  lu.assertEquals(trace(test(0, options)), trace(sh(0, "NOISE=1 " .. maelstrom.binary .. " test " .. options)))
  suite.assert_words(test(1, options .. " wrong"), "processes on virtual time", "INVALID: ", mistake)
end

function TestLanguages.test_python()
  assert_verdicts(BROADCAST .. "--bin " .. PROGRAMS .. "broadcast.py", " lost")
end

function TestLanguages.test_c()
  assert_verdicts("-w g-counter --node-count 1 --nemesis kill,pause --bin " .. compiled "counter", "a final read saw")
end

function TestLanguages.test_shell()
  assert_verdicts("-w unique-ids --node-count 25 --time-limit 5 --bin bash -- " .. PROGRAMS .. "unique_ids.sh", "more than once")
end

function TestLanguages.test_go()
  needs "go"
  sh(0, "GOCACHE=$PWD/go-cache go build -o broadcast " .. PROGRAMS .. "broadcast.go")
  assert_verdicts(BROADCAST .. "--bin broadcast", " lost")
end

function TestLanguages.test_javascript()
  needs "node"
  assert_verdicts("-w lin-kv --node-count 2 --time-limit 3 --rate 30 --bin " .. PROGRAMS .. "lin_kv.js", "not linearizable")
end

function TestLanguages.test_ruby()
  needs "ruby"
  assert_verdicts("-w kafka --node-count 1 --concurrency 4 --rate 100 --time-limit 1 --bin " .. PROGRAMS .. "kafka.rb", "offset")
end

local TestTools = virtual_case "TestTools"

function TestTools.test_a_campaign_shrinks_replays_and_reports()
  local options = "-w g-counter --node-count 1 --nemesis kill --nemesis-interval 4 --time-limit 30 --rate 2 --concurrency 1 --seeds 3 "
  local text = test(1, options .. "--shrink --keep kept --report report.html --env A=b --bin " .. compiled "counter" .. " wrong")
  suite.assert_words(text, "Made smaller: 2 of ")
  suite.assert_words(scratch.read(scratch.folder() .. "/report.html"), "a final read saw")
  local replay = assert(text:match "\n(%S+ test %-%-replay %S+ %-%-env A=b [^\n]*) wrong\n", text)
  sh(1, replay .. " wrong")
  sh(0, replay)
end

function TestTools.test_a_link_named_maelstrom_writes_a_store()
  sh(0, ("ln -s %s maelstrom; ./maelstrom test --seed=2 %s --bin=%sbroadcast.py"):format(maelstrom.binary, BROADCAST, PROGRAMS))
  suite.assert_words(sh(0, "cat store/latest/results.edn"), "{:stats {:valid? true,", ":by-f {:broadcast", ":servers {:send-count",
    ":msgs-per-op", ":workload {:valid? true", ":lost-count 0", ":stable-latencies {0 ", "\n :valid? true}")
  sh(0, "cd store/broadcast/latest && ls messages.svg timeline.html node-logs/n0.log")
  sh(0, maelstrom.binary .. " check -w broadcast store/latest/history.edn")
  suite.assert_words(test(3, ECHO .. "--store a --keep b " .. echo_node ""), "exclude each other")
end

function TestTools.test_test_count_draws_no_settings()
  test(1, "-w echo --test-count 3 --store many " .. echo_node "sys.exit()")
  lu.assertEquals(suite.count(sh(0, "cat many/echo/2*/report.txt"), "5 nodes n1 to n5, 5 clients, 5/s for 60 s"), 3)
  suite.assert_words(sh(0, "cat many/latest/results.edn"), ' ended",\n :valid? false}')
end

function TestTools.test_no_load()
  suite.assert_words(test(0, ECHO .. "--rate 0 " .. echo_node "assert init"), "there is no load", "ok 0 ")
end

function TestTools.test_a_run_that_does_not_repeat()
  local text = test(0, "-w echo --nodes n1 --time-limit 1 --test-count 2 --keep twice " .. echo_node "if init: body['at'] = os.getcwd()")
  suite.assert_words(text, "a second run has another trace", "the name of its folder", "the first difference", "vortex-nodes-", "VALID")
end

function TestTools.test_clock_faults_reach_the_program()
  local node = echo_node "gap = time.time() - time.monotonic()\nif init: first = gap\nassert abs(gap - first) < 0.001, 'jumped'"
  test(0, ECHO .. node)
  suite.assert_words(test(1, ECHO .. "--nemesis clock:all " .. node), "AssertionError: jumped")
end

local TestHabits = virtual_case "TestHabits"

function TestHabits.test_a_crash_shows_the_end_of_a_long_log()
  for _, clock in ipairs { "", "--real-time " } do
    local node = echo_node "sys.stderr.write(('x' * 999 + '\\n') * 3000 + 'last \\x1b words'); sys.exit(4)"
    local text = test(1, ECHO .. clock .. "--nodes n1 --keep log " .. node)
    suite.assert_words(text, "n1 ended", "it exited with status 4", "last ", " words")
    suite.assert_no_words(text, "\27")
    lu.assertEquals(tonumber((sh(0, "wc -l < log/seed-1/node-logs/n1.log"))), 3001)
  end
end

function TestHabits.test_a_slow_start_that_asks_a_service()
  local node = echo_node "if init: time.sleep(15); send('lin-tso', type='ts', msg_id=0, in_reply_to=None); assert 'ts_ok' in input()"
  suite.assert_words(test(0, ECHO .. "--node n0 " .. node), "ts_ok", "Maelstrom does not wait so long")
end

function TestHabits.test_what_maelstrom_lets_pass()
  test(0, ECHO .. "--availability total --report lenient.html --node all " .. echo_node [[
assert line.startswith('{"id":') and '": ' not in line
if me == "n0" and not init: print(json.dumps({**msg, "dest": "n1"}), flush=True); continue
if "type" in body and not init: send(me, end=" dropped\r\n", msg_id="text", inner=msg, padding="x" * 200000); continue
if not init: msg = body["inner"]; body = msg["body"] ]])
end

function TestHabits.test_verdicts_that_differ_from_maelstroms_say_so()
  local zeros = echo_node "if not init: body['txn'] = [[f, key, value or 0] for f, key, value in body['txn']]"
  local options = "-w txn-rw-register --max-txn-length 1 --rate 20 --consistency-models read-uncommitted "
  suite.assert_words(test(1, ECHO .. options .. zeros), "garbage-read", "Maelstrom takes such a value")
  local tired = echo_node "if init: began = time.time()\nif time.time() > began + 5: continue"
  suite.assert_words(test(1, ECHO .. "--nemesis partition " .. tired), "Maelstrom does not check that nodes recover")
end

function TestHabits.test_a_flood_ends_the_run()
  local node = echo_node "while not init: print((json.dumps({'src': me, 'dest': me, 'body': {}}) + '\\n') * 100, end='')"
  suite.assert_words(test(2, ECHO .. node), "UNKNOWN: n", " wrote 50000 lines within a second")
end

function TestHabits.test_a_log_has_a_higher_limit_than_messages()
  test(0, ECHO .. "--nodes n1 " .. echo_node "if init: os.write(2, b'x\\n' * 60000)")
  suite.assert_words(test(2, ECHO .. "--nodes n1 " .. echo_node "while True: os.write(2, b'x\\n' * 100)"), "does a loop write to stderr")
end

function TestHabits.test_mistakes_with_stdout()
  suite.assert_words(test(1, ECHO .. echo_node "continue"), "did not answer init", "is stdout flushed")
  suite.assert_words(test(1, ECHO .. echo_node "send('c1', end='', type='x'); continue"), 'lacks a newline: {"src"')
  suite.assert_words(test(1, ECHO .. echo_node "print('hello')"), "a line that Maelstrom refuses", "hello")
  suite.assert_words(test(1, ECHO .. echo_node "body['type'] = 'echo'"), "did not answer init", "echo_ok")
end

function TestHabits.test_environment_folder_and_arguments()
  local node = echo_node "sys.exit(str([os.getenv(name) for name in 'ABC'] + [os.path.exists(a) for a in sys.argv[1:] + ['node.py']]))"
  local command = "A=1 B=2 " .. maelstrom.binary .. " test " .. ECHO
  suite.assert_words(sh(1, command .. "--env B --env C=0 --env C=3 " .. node .. " node.py"), "[None, '2', '3', True, False]", "--cwd")
  suite.assert_words(sh(1, command .. "--cwd . " .. node), "[None, None, None, True]")
end

function TestHabits.test_a_script_for_a_renamed_interpreter_is_no_program()
  scratch.file("service", "#!/opt/bin/vortex\n--" .. scratch.read(maelstrom.root .. "/examples/echo.lua"))
  suite.assert_no_words(test(0, ECHO .. "service"), "processes on")
end

function TestHabits.test_refusals()
  for _, case in ipairs {
    { "#!/bin/sh\n", "chmod +x", tonumber("644", 8) },
    { "#!/bin/sh\r\n", "CR LF" },
    { "\u{FEFF}#!/bin/sh\n", "byte order mark" },
    { "#! /no/python -u\n", "interpreter in its #! line" },
    { "import sys\n", "has no #! line" },
    { "\127ELF", "execve: Exec format error" },
  } do
    scratch.file("bad.py", case[1], case[3] or EXECUTABLE)
    suite.assert_words(test(3, "--bin bad.py"), "cannot start bad.py: ", case[2])
  end
  for options, words in pairs { -- order-free
    ["--nemesis disk"] = "needs a simulated disk",
    ["--nemesis clock --real-time"] = "needs virtual time",
    ["--env NOT_SET"] = "NAME=VALUE",
    ["--cwd nowhere"] = "--cwd: nowhere: ",
  } do
    suite.assert_words(test(3, options .. " " .. echo_node ""), words)
  end
  suite.assert_words(test(3, "--env A=1 " .. scratch.script ""), "need a program")
end

local TestMachines = virtual_case "TestMachines"

-- LeakSanitizer itself needs ptrace.
local function confined(mode)
  sh(0, "chmod 755 . && cp " .. maelstrom.binary .. " copy")
  return ("ASAN_OPTIONS=detect_leaks=0 TMPDIR=/tmp %s %s ./copy test %s%s"):format(compiled "confine", mode, ECHO, echo_node "")
end

function TestMachines.test_an_ordinary_user_in_a_container()
  local text = sh(0, confined "container")
  suite.assert_words(text, "on virtual time", "may not repeat: addresses are random")
  lu.assertEquals(trace(text), trace(test(0, ECHO .. echo_node "")))
end

function TestMachines.test_locked_folders_are_removed_and_links_are_not_followed()
  local command = confined "container"
  local outside = scratch.folder() .. "/outside"
  sh(0, "mkdir -m 777 outside && touch outside/file")
  echo_node(("os.makedirs('a/b/c'); os.symlink('%s', 'a/link'); os.chmod('a/b', 0); os.chmod('a', 0o500)\n"):format(outside)
    .. "sys.exit(os.getcwd())")
  lu.assertNil((uv.fs_stat(assert(sh(1, command):match "/tmp/vortex%-nodes%-%w+"))))
  lu.assertEquals(sh(0, "stat -c %a outside; ls outside"):gsub("%s", ""), "777file")
end

function TestMachines.test_a_closed_stdin()
  test(0, ECHO .. echo_node "" .. " <&-")
end

function TestMachines.test_a_caller_that_ignores_sigchld()
  local command = "env --ignore-signal=CHLD " .. maelstrom.binary .. " test --real-time "
  suite.assert_words(sh(1, command .. ECHO .. echo_node "sys.exit(4)"), "it exited with status 4")
end

function TestMachines.test_without_ptrace()
  suite.assert_words(sh_in_real_time(0, confined "no-ptrace"), "(ptrace: Operation not permitted)", "verdicts work", "on the real clock")
end

function TestMachines.test_nothing_is_left_behind()
  local folder = scratch.folder()
  local source = "#!/bin/bash\nset -m\nread init\nsleep 99 &\necho $! $PWD > $1.new; mv $1.new $1\nwhile :; do :; done\n"
  local wrapper = scratch.file("wrapper", source, EXECUTABLE)
  local cases = { { "sigint", "--process" }, { "sigkill", "--process" }, { "sigint", "--real-time" }, { "sigkill", "--real-time" } }
  for i, case in ipairs(cases) do
    local note = folder .. "/child" .. i
    local p = process.spawn { file = maelstrom.binary, args = { "test", "--nodes", "n1", case[2], "--bin", wrapper, note } }
    process.poll_until(function() return uv.fs_stat(note) end, 30, "the start")
    local pid, cwd = scratch.read(note):match "(%d+) ([^\n]+)"
    p:kill(case[1])
    p:wait()
    process.poll_until(function() return not uv.fs_readlink("/proc/" .. pid .. "/cwd") and not uv.fs_stat(cwd) end, 30, "the clean-up")
  end
end

local TestRealClock = suite.case "TestRealClock"

function TestRealClock.test_many_runs_at_once()
  local options = " test -w unique-ids --nodes n1 --time-limit 1 --rate 20 --real-time --test-count 8 --jobs 8 --keep real --bin "
  suite.assert_words(sh_in_real_time(1, maelstrom.binary .. options .. PROGRAMS .. "unique_ids.sh wrong"), "more than once", "runs differ")
  sh(0, "ls real/seed-1/history.edn real/seed-8/history.edn")
end

function TestRealClock.test_kill_and_pause()
  local node = echo_node "import signal; signal.signal(signal.SIGCONT, lambda *_: os.write(2, b'continued\\n'))"
  local options = ECHO .. "--real-time --log-stderr --log-net-send --nemesis-interval 0.1 --time-limit 9 --until 2 "
  suite.assert_words(test(2, options .. "--nemesis pause:all " .. node), "n0 pause", "n0 resume", "continued")
  suite.assert_words(test(2, options .. "--nemesis kill:all --diagram a.svg " .. node), "n0 kill", "n0 start", '"init"', "Drawn: a.svg")
end

function TestRealClock.test_a_child_with_its_own_process_group_is_killed()
  scratch.file("jobs", "#!/bin/bash\nset -m\nread init\nsleep 99 &\necho child $! >&2\n", EXECUTABLE)
  local pid = assert(test(1, ECHO .. "--nodes n1 --real-time --bin jobs"):match "child (%d+)")
  lu.assertNil((uv.fs_readlink("/proc/" .. pid .. "/cwd")))
end

function TestRealClock.test_a_test_that_falls_behind_is_unknown()
  local node = echo_node [[
import signal
if not init and body["msg_id"] == 1: os.kill(os.getppid(), signal.SIGSTOP); time.sleep(0.7); os.kill(os.getppid(), signal.SIGCONT)]]
  suite.assert_words(test(2, ECHO .. "--nodes n1 --real-time " .. node), "UNKNOWN: the machine was too busy", " ms behind")
end
