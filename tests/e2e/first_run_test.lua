--- What a newcomer types: `new`, `test` without options, --watch, a script on stdin, files for continuous integration.
local lu = require "luaunit"
local uv = require "luv"

local json = require "support.json"
local maelstrom = require "support.maelstrom"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

local ROOT = maelstrom.root .. "/"
local ECHO = 'require("vortex").on("echo", function(msg) return { echo = msg.body.echo } end)\n'
local WRONG_ECHO = 'require("vortex").on("echo", function() return { echo = "<a>&]]>\\27" } end)\n'

local function with_status(p, status)
  lu.assertEquals({ p.exit_code, p.exit_signal }, { status, 0 }, table.concat(p.lines, "\n") .. p.stderr_text)
  return p
end

local function test(status, ...)
  return with_status(trial.command { "test", ... }, status)
end

local function without_comments(path)
  return scratch.script((scratch.read(ROOT .. path):gsub("\n%-%-[^\n]*", "")))
end

local function workload_of(script)
  local p = trial.command { "test", "--seed", "1", "--time-limit", "0.1", "--no-shrink", script }
  return p.text:match "^seed 1: ([%w-]+)", p.stderr_text
end

local First = suite.case "TestFirstRun"

function First.test_a_quiet_run_names_a_command_that_finds_the_mistake()
  local quiet = test(0, "--time-limit", "3", without_comments "docs/pictures/told_once.lua")
  local harder = quiet.lines[#quiet.lines]:match "^VALID: but one run without faults says little%. To look harder: (.*)"
  suite.assert_words(with_status(trial.shell((harder:gsub("seeds 100", "seeds 10"))), 1).text, "Made smaller")
  suite.assert_no_words(test(0, "--nemesis", "slow", scratch.script(ECHO)).text, "harder")
end

function First.test_a_warning_stands_beside_valid()
  local script = scratch.script(ECHO:gsub("return", "last = msg return"))
  suite.assert_words(test(0, script).text, "\nVALID: but with a warning: ", "last")
  suite.assert_words(test(0, "--seeds", "2-4", script).text, "\nwarning: ", "last", "(seed 2; 3 of 3 runs have warnings)\nVALID")
end

function First.test_seed_and_seeds_name_each_other()
  local script = scratch.script(ECHO)
  suite.assert_words(test(0, "--seed", "6", script).lines[2], "defaults", "--seeds 6-6")
  suite.assert_words(test(0, "--seeds", "6-6", script).lines[2], "draws", "--seed 6 ")
end

function First.test_the_handlers_decide_the_workload()
  for example, workload in pairs { -- order-free
    echo_step = "echo",
    unique_ids = "unique-ids",
    broadcast = "broadcast",
    g_set = "g-set",
    g_counter = "g-counter",
    kafka = "kafka",
    lin_kv_step = "lin-kv",
    lin_kv_proxy = "lin-kv",
    txn_list_append = "txn-list-append",
    txn_rw_register = "txn-rw-register",
  } do
    local found, said = workload_of(without_comments("examples/" .. example .. ".lua"))
    lu.assertEquals(found, workload, example)
    suite.assert_words(said, "handlers fit the workload " .. workload)
  end
end

function First.test_faulty_handlers_decide_it_too()
  lu.assertEquals(workload_of(scratch.script 'require("vortex").on("broadcast", function() end)'), "broadcast")
  lu.assertEquals(workload_of(scratch.script 'require("vortex").on("generate", function() error "x" end)'), "unique-ids")
  suite.assert_words(select(2, workload_of(without_comments "examples/queue.lua")), "fit no built-in workload", "-w ./FILE.lua")
  suite.assert_no_words(test(3, scratch.script "x = = 1").stderr_text, "handlers")
end

function First.test_a_header_counts_more_also_behind_a_byte_order_mark()
  lu.assertEquals({ workload_of(scratch.script("\u{feff}--[[\r\nmaelstrom test -w g-set\r\n]]\r\n" .. ECHO)) }, { "g-set", "" })
end

function First.test_a_header_without_a_workload_names_the_nodes()
  suite.assert_words(test(0, scratch.script("-- vortex-lua test --node-count 2\n" .. ECHO)).lines[1], "echo, 2 nodes")
end

function First.test_a_link_finds_the_workload_beside_its_target()
  local link = scratch.folder() .. "/link.lua"
  assert(uv.fs_symlink(ROOT .. "examples/bank.lua", link))
  suite.assert_words(test(0, "--seed", "1", "--time-limit", "5", link).lines[1], "workloads/bank.lua")
end

function First.test_a_story_counts_retries_that_fail_alike()
  local path = scratch.script 'require("vortex").on({ "add", "read" }, function(m) return { value = m.type == "read" and {} or nil } end)'
  local story = test(1, "--seed", "1", "--time-limit", "2", path).text:match "what happened.*"
  lu.assertEquals(suite.count(story, "asks: read"), 1, story)
end

function First.test_a_second_script_is_an_argument()
  local script = scratch.script(ECHO)
  suite.assert_words(test(0, script, "b.lua").stderr_text, "b.lua is not tested: it is an argument of " .. script)
  suite.assert_no_words(test(0, script, "--", "b.lua").stderr_text, "b.lua")
end

function First.test_a_replay_warns_of_nothing()
  local failed = test(1, "--keep", scratch.folder(), scratch.script(WRONG_ECHO))
  lu.assertEquals(with_status(trial.shell(failed.text:match "[^\n]* %-%-replay [^\n]*"), 1).stderr_text, "")
end

function First.test_a_script_on_stdin()
  local function piped(source, status, ...)
    return with_status(process.run({ file = maelstrom.binary, args = { ... } }, source, 60), status)
  end
  suite.assert_words(piped(ECHO, 0, "test", "--seeds", "2", "-").lines[1], "2 valid; 1 run twice, with equal traces")
  suite.assert_words(table.concat(piped("\nx = = 1", 3, "test", "-").lines), "stdin:2:")
  suite.assert_words(piped('print(6 * ...)', 0, "-", "7").stderr_text, " 42\n")
  suite.assert_words(piped("", 3, "test", "--watch", "-").stderr_text, "--watch needs a script in a file")
end

function First.test_v_prints_the_version()
  lu.assertStrMatches(with_status(trial.command { "-v" }, 0).text, "vortex%-lua %d+%.%d+%.%d+\n")
end

function First.test_watch_runs_the_same_seed_after_each_save()
  scratch.file("w[1]/lib/echo.lua", WRONG_ECHO)
  local script = scratch.file("w[1]/main.lua", "x = = 1")
  local p = process.spawn { file = maelstrom.binary, args = { "test", "--watch", "--no-shrink", script } }
  local function expect(pattern)
    return p:expect_line(function(line) return line:find(pattern) end, 30, pattern)
  end
  local seed = expect("^seed"):match "^seed %d+"
  expect "^BROKEN"
  p:expect_stderr "Waiting for the next save"
  scratch.file("w[1]/main.lua", 'require "lib.echo"')
  expect(seed .. ": echo")
  expect "^INVALID"
  uv.fs_rename(scratch.file("w[1]/lib/echo.tmp", ECHO), scratch.folder() .. "/w[1]/lib/echo.lua") -- as editors save
  expect "^VALID"
  p:kill "sigterm"
  p:wait()
end

function First.test_a_save_ends_the_campaign_that_runs()
  local script = scratch.file("long/main.lua", ECHO)
  local p = process.spawn { file = maelstrom.binary, args = { "test", "--watch", "--budget", "10m", "--jobs", "1", script } }
  p:expect_stderr "workload echo"
  scratch.file("long/main.lua", 'require("vortex").on("generate", function() return { id = 1 } end)')
  p:expect_stderr("workload unique-ids", 30)
  p:kill "sigterm"
  p:wait() -- for the end of stdout, which a campaign that was left behind would hold open
end

local Files = suite.case "TestResultFiles"

local function results(status, source, ...)
  local base = scratch.folder() .. "/result."
  test(status, "--json", base .. "json", "--junit", base .. "xml", "--no-shrink", "--bin", scratch.file('a"<.lua', source), ...)
  return json.decode(scratch.read(base .. "json")), scratch.read(base .. "xml")
end

function Files.test_a_valid_campaign()
  local result, xml = results(0, ECHO, "--seeds", "3")
  lu.assertEquals({ result.verdict, result.workload, result.runs, result.valid, #result.failures }, { "valid", "echo", 3, 3, 0 })
  suite.assert_words(xml, 'failures="0" errors="0"', 'a&#34;&#60;.lua" name="echo"', "VALID: all seeds", "</testsuite>")
end

function Files.test_a_failure_has_its_command_and_stays_text()
  local result, xml = results(1, WRONG_ECHO, "--seed", "7")
  lu.assertEquals({ result.verdict, result.invalid, result.failures[1].seed }, { "invalid", 1, 7 })
  suite.assert_words(with_status(trial.shell(result.failures[1].command), 1).text, result.failures[1].reason)
  suite.assert_words(xml, 'failures="1" errors="0"', '<failure message="INVALID: ', "&#60;a&#62;&#38;]]&#62;", "</failure>")
  suite.assert_no_words(xml, "\27")
end

function Files.test_a_script_that_does_not_load_is_an_error()
  local result, xml = results(3, "x = = 1")
  lu.assertEquals(result.verdict, "broken")
  suite.assert_words(xml, 'failures="0" errors="1"', '<error message="BROKEN: ')
end

function Files.test_a_file_that_cannot_be_written()
  local early = test(3, "--junit", scratch.folder() .. "/none/r.xml", scratch.script(ECHO))
  suite.assert_words(early.stderr_text, "cannot write", "none/r.xml")
  lu.assertEquals(early.lines, {})
  suite.assert_words(test(3, "--json", "/dev/full", scratch.script(ECHO)).stderr_text, "cannot write /dev/full")
end

local New = suite.case "TestNew"

local function new(status, ...)
  return with_status(trial.command({ "new", ... }, { cwd = scratch.folder() }), status)
end

function New.test_its_test_passes_and_can_fail()
  local command = new(0, "my app").lines[2]:gsub("vortex%-lua", maelstrom.binary):gsub("seeds 20", "seeds 3")
  with_status(trial.shell(command, scratch.folder()), 0)
  local folder = scratch.folder() .. "/my app/"
  local library = json.decode(scratch.read(folder .. ".luarc.json"))["workspace.library"][1]
  lu.assertEquals(scratch.read(folder .. library .. "/vortex/_meta.lua"), scratch.read(ROOT .. "lua/vortex/_meta.lua"))
  lu.assertTrue(uv.fs_access(folder .. "service.lua", "X"))
  scratch.file("my app/service.lua", (scratch.read(folder .. "service.lua"):gsub("state.count %+ command", "command")))
  with_status(trial.shell(command, scratch.folder()), 1)
end

function New.test_refusals()
  local mine = scratch.file("mine/service.lua", "mine")
  suite.assert_words(new(1, "mine").stderr_text, "mine: it exists")
  lu.assertEquals(scratch.read(mine), "mine")
  suite.assert_words(new(2).stderr_text, "one name expected")
  new(2, "a", "b")
end

function New.test_a_script_of_that_name_still_runs()
  local script = scratch.file("old/new", 'print("mine", ...)')
  suite.assert_words(trial.command({ "new", "x" }, { cwd = script:match "(.*)/" }).stderr_text, "mine", "x")
end
