--- What the nodes notice in their script is part of the verdict: once, with file, line and count.
local lu = require "luaunit"

local suite = require "support.suite"
local trial = require "support.trial"

local SERVICE = [[
local vortex, seen = require "vortex", {}
vortex.on("topology", function() return {} end)
vortex.on("broadcast", function(msg) seen[#seen + 1] = msg.body.message return {} end)
vortex.on("read", function() return { messages = vortex.array(seen) } end)
]]

-- Runs the service with one part replaced. Returns the output and its line with the verdict.
local function changed(part, by, status, options)
  local from, to = SERVICE:find(part, 1, true)
  local source = SERVICE:sub(1, from - 1) .. by .. SERVICE:sub(to + 1)
  local run = trial.run { source = source, options = "-w broadcast --node-count 1 --time-limit 20 " .. (options or ""), status = status }
  return run.text, run.text:match "\n(%u%u+[^\n]*)"
end

local function count(text, pattern)
  return select(2, text:gsub(pattern, ""))
end

local TestMistakes = suite.case "TestMistakes"

function TestMistakes.test_a_correct_service_has_none()
  suite.assert_no_words(changed("seen", "seen", 0), "warning")
end

function TestMistakes.test_a_forgotten_reply_to_the_set_up()
  local text, verdict = changed("return {}", "", 1, "--node-count 5")
  suite.assert_words(verdict, "did not answer the workload's set-up; ", '.lua:2: the handler for "topology" returned nothing')
  suite.assert_words(text, "4 times more: ", "(on 5 nodes, ")
  lu.assertEquals({ count(text, "\nerror: "), count(text, "\nwarning: ") }, { 1, 1 }, text)
end

function TestMistakes.test_a_forgotten_reply_to_an_operation()
  local text, verdict = changed("message return {}", "message", 1)
  suite.assert_words(verdict, "no operation succeeded of type broadcast; ", '.lua:3: the handler for "broadcast" returned nothing')
  suite.assert_words(text, "broadcast: net-timeout (")
end

function TestMistakes.test_an_error_in_a_valid_run()
  local raising = "message assert(#seen > 3, 'only ' .. #seen) return"
  local text = changed("message return", raising, 0)
  suite.assert_words(text, "warning: ", '.lua:3: error in the handler for "broadcast": ', "only 1 (3 times, first on n0 at ")
  lu.assertEquals(count(text, "\nwarning: "), 1)
  changed("message return", raising, 1, "--strict")
end

function TestMistakes.test_a_failed_call_counts_only_without_faults()
  local calling = "message vortex.spawn(function() vortex.rpc('lin-tso', { type = 'x' }) end) return"
  suite.assert_words(changed("message return", calling, 0), "warning: ", ".lua:3: ", "timeout", "times without a fault")
  suite.assert_no_words(changed("message return", calling, 0, "--nemesis slow --nemesis-interval 1"), "warning")
end

function TestMistakes.test_an_accidental_global()
  suite.assert_words(changed("message return", "message last = 1 return", 0), "warning: ", '.lua:3: "last" is a new global')
end

function TestMistakes.test_answers_that_cannot_be_sent()
  suite.assert_words(select(2, changed("vortex.array(seen)", "print", 1)), '.lua:4: reply to "read": body.messages')
  suite.assert_words(select(2, changed("vortex.array(seen)", "{}", 1)), ".lua:4: malformed replies: read_ok.messages", "vortex.array")
end

function TestMistakes.test_a_node_at_the_limit_of_memory()
  local _, verdict = changed("vortex.array(seen)", "('x'):rep(1 << 30)", 2)
  suite.assert_words(verdict, "UNKNOWN: n0 reached the simulator's limit of 1024 MiB")
end
