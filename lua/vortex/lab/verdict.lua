--- The verdict on a run. It combines the results of all checks: one "invalid" makes the run invalid; otherwise one "unknown" makes it
--- unknown.
local core = require "vortex.core"
local run_summary = require "vortex.lab.run_summary"
local transcript = require "vortex.lab.transcript"
local upgrade_check = require "vortex.lab.upgrade_check"
local history_pairs = require "vortex.lab.history_pairs"
local format = require "vortex.lab.format"

local M = {}

--- Data from the simulator about a run.
---@class vortex.lab.Facts
---@field server_messages? integer messages that no client sent or got
---@field lost? integer by chance
---@field cut? integer by partitions
---@field duplicated? integer
---@field refused? { node: any, why: string, line: string, time: integer }[] lines that made Maelstrom deaf to their node
---@field crashes? { node: any, what: string, text: string }[] what nodes did that ends a run: "ended", "did not answer init"
---@field started? any[] further nodes that did not answer their init
---@field liveness? { node: any }[] the nodes that did nothing useful after everything had healed
---@field warnings? string[]
---@field mistakes vortex.lab.Mistakes
---@field handler_position? fun(type: string): string? file and line
---@field full? { node: any, mebibytes: integer } a node that has reached the simulator's limit of memory
---@field errors_logged? integer entries of level error in the nodes' logs
---@field first_error? string the first of them
---@field faults? table<string, integer> how many of each kind
---@field always? { node: any, time: integer, text: string } what a script had said always holds, and did not: the run ended there
---@field healed? integer when the final operations began
---@field cut_short? boolean the run did not come to its end
---@field stopped? integer because it was to be stopped at this time
---@field missed? integer the place in the scenario of an operation that never began
---@field raft? vortex.lab.RaftFacts of scripts that use Raft
---@field journal? vortex.lab.Journal if it was asked for
---@field programs? { real_time: boolean, slow_start: boolean, overload: string?, hazard: string? } if the nodes are processes
---@field virtual_ns? integer
---@field trace? string

--- Raft statistics from the simulator, over all groups.
---@class vortex.lab.RaftFacts
---@field failure? string the first rule that was broken, and by whom: the run ended there
---@field advice? string what that may come from
---@field groups integer
---@field steps integer of all members
---@field leaders integer elections that were won
---@field committed integer entries
---@field applied integer entries, all replicas together
---@field restored integer snapshots
---@field starts integer of members

--- Events of a run (src/lab/run/journal.h). Times are in ns since the beginning of the load, as in the history, and negative before it.
--- Each function takes a period, including both ends, and returns its events in order; without a period, all.
---@class vortex.lab.Journal
---@field messages fun(from?: integer, to?: integer): vortex.lab.Message[] those that were under way at some time of it
---@field of fun(operation: integer): vortex.lab.Message[] those of an operation: the index of its invocation
---@field count fun(from?: integer, to?: integer): integer how many messages there are in a stretch
---@field events fun(from?: integer, to?: integer): vortex.lab.Happening[]
---@field full? integer nothing was noted from this time on: it was too much

---@class vortex.lab.Message
---@field id integer
---@field src string
---@field dest string
---@field type string
---@field line string as it was sent, without its newline
---@field sent integer
---@field ended? integer when it came to its fate
---@field place integer of its sending in the order of all that happened: much happens at one time
---@field end_place? integer
---@field fate "pending"|"delivered"|"lost"|"cut"|"gone"|"refused" gone: the receiver was dead, or had left
---@field copy boolean made by the network
---@field operation? integer index of the invocation for whose sake it was sent
---@field why? string of a refused line

---@class vortex.lab.Happening
---@field time integer
---@field place integer
---@field kind string "node", "fault", "fault-end", "raft", "stale", or a log's level
---@field who string a node, a service, "nemesis" or "watch"
---@field text string "kill", "partition one: n2 | n0 n1", what was logged
---@field operation? integer

---@class vortex.lab.Problem
---@field valid vortex.Validity false or "unknown"
---@field kind? string as vortex.workload.Result has it
---@field events? integer[] likewise
---@field proof? string[] likewise
---@field reason string
---@field lines string[]

local LINE_SHOWN = 160
local TEXT_LINES = 8
local MANY_SERVED = 40 -- served operations without a success that cannot be chance
local CHANCE_MIN = 1e-6 -- least probability that still counts as chance
local SHOWN = 4 -- maximal number of operations marked in a picture

local function problem(kind, reason, lines, events)
  return { valid = false, kind = kind, reason = reason, lines = lines or {}, events = events }
end

local function node_name(test, node)
  if math.type(node) == "integer" then
    return test.nodes[node + 1] or tostring(node)
  end
  return tostring(node)
end

local function node_names(test, entries)
  local names = {}
  for i, entry in ipairs(entries) do
    names[i] = node_name(test, type(entry) == "table" and entry.node or entry)
  end
  return table.concat(names, ", ")
end

--- Parses `--availability`: nil (no requirement), "total", or a fraction. Raises for other values.
---@param text? string
---@return number|"total"|nil
function M.parse_availability(text)
  if text == nil or text == "" or text == "none" then
    return nil
  elseif text == "total" then
    return text
  end
  local fraction = tonumber(text)
  if not fraction or fraction ~= fraction or fraction < 0 or fraction > 1 then
    error(("availability %q is neither none, total nor a fraction from 0 to 1"):format(tostring(text)), 0)
  end
  return fraction
end

local function availability(wanted, counts, history)
  if not wanted then
    return nil
  end
  local share = counts.invoked == 0 and 1 or counts.ok / counts.invoked
  local needed = wanted == "total" and 1 or wanted
  if share >= needed then
    return nil
  end
  return problem(
    "availability",
    ("availability: %s of %s operations succeeded (%.2f %%), asked for: %s"):format(
      format.count(counts.ok),
      format.count(counts.invoked),
      share * 100,
      wanted == "total" and "all" or ("%g %%"):format(wanted * 100)
    ),
    nil,
    history_pairs.unsuccessful(history, SHOWN)
  )
end

local function none_succeeded(names)
  return "no operation succeeded of type " .. table.concat(names, ", ")
end

-- Whether a type of operation without a success may be due to chance, in a run with faults from which every node has recovered. If some
-- were served and failed because of the data, MANY_SERVED of them are needed as evidence. If none was served, computes the probability that
-- a random sample of all operations, as large as the number of served ones, has none of this type. Final operations are no
-- part of that sample: they have types of their own, and meet no fault.
local function may_be_chance(of, history, healed)
  if of.served > 0 then
    return of.served < MANY_SERVED
  end
  local load = {}
  for _, event in ipairs(history) do
    load[#load + 1] = event.time < (healed or math.huge) and event or nil
  end
  local counts = run_summary.count(load)
  return math.max(0, 1 - of.completed / counts.completed) ^ counts.served > CHANCE_MIN
end

-- Returns a line for each type of operation, with its most frequent error.
local function usual_errors(names, history)
  local lines = {}
  for _, f in ipairs(names) do
    local counts, usual = {}, nil
    for _, event in ipairs(history) do
      if event.f == f and event.error then
        local text = format.error(event.error)
        counts[text] = (counts[text] or 0) + 1
        usual = counts[text] > (counts[usual] or 0) and text or usual
      end
    end
    lines[#lines + 1] = usual and ("%s: %s (%s)"):format(f, usual, format.plural(counts[usual], "time", "times"))
  end
  return lines
end

-- Checks the success rate. Returns a problem and a warning, each nil if there is none.
local function statistics(counts, facts, history)
  local recovered = facts.liveness and #facts.liveness == 0
  local without, by_chance = {}, {}
  for _, f in ipairs(counts.names) do
    local of = counts.by_f[f]
    if of.ok == 0 and of.completed > 0 then
      local names = recovered and may_be_chance(of, history, facts.healed) and by_chance or without
      names[#names + 1] = f
    end
  end
  local nothing
  if #without > 0 then
    local events = history_pairs.unsuccessful(history, SHOWN, function(event)
      return event.f == without[1]
    end)
    local kind = counts.by_f[without[1]].served == 0 and "no-success" or "no-success-for-data"
    nothing = problem(kind, none_succeeded(without), usual_errors(without, history), events)
  end
  return nothing, #by_chance > 0 and none_succeeded(by_chance) or nil
end

-- Finds nodes that served no request after all faults had ended, with the operations that their clients attempted.
local function liveness(test, entries, history)
  local dead = {}
  for _, entry in ipairs(entries) do
    dead[node_name(test, entry.node)] = true
  end
  local events = history_pairs.unsuccessful(history, SHOWN, function(event)
    local node = test.nodes[event.process % test.clients % #test.nodes + 1]
    return (event.final or event.probe) and dead[node] or false
  end)
  return problem("no-answer", "no useful answer after everything had healed from " .. node_names(test, entries), nil, events)
end

local CRASH_KINDS = { ["ended"] = "crash", ["ran away"] = "runaway", ["did not start again"] = "no-start" }

-- Reports failures of nodes. Those that differ only in numbers, such as times and names, are told once.
local function failures(test, entries, problems, kind, most_lines)
  local groups, by_text = {}, {}
  for _, entry in ipairs(entries) do
    local text = (entry.what .. (entry.text or "")):gsub("%d+", "")
    if not by_text[text] then
      by_text[text] = {}
      groups[#groups + 1] = by_text[text]
    end
    table.insert(by_text[text], entry)
  end
  for i, group in ipairs(groups) do
    if i > 3 then
      problems[#problems + 1] = problem(kind or "crash", ("… and %d more of that kind"):format(#groups - 3))
      break
    end
    local crash = table.remove(group, 1)
    local lines = {}
    for line in (crash.text or ""):gmatch "[^\n]+" do
      if #lines < (most_lines or TEXT_LINES) then
        lines[#lines + 1] = line
      end
    end
    if #group > 0 then
      lines[#lines + 1] = ("%s more: %s"):format(format.plural(#group, "time", "times"), format.shortened(node_names(test, group), 60))
    end
    problems[#problems + 1] = problem(kind or CRASH_KINDS[crash.what] or "no-init", node_name(test, crash.node) .. " " .. crash.what, lines)
  end
end

-- Reports nodes that Maelstrom would no longer read from. That alone does not make a run invalid: Maelstrom does not report it, and only
-- its effect on clients counts.
local function muted(test, entries)
  local warnings = {}
  for i, entry in ipairs(entries) do
    if i > 3 then
      warnings[i] = ("… and %d lines more were refused"):format(#entries - 3)
      break
    end
    warnings[i] = ("%s sent a line that Maelstrom refuses at %s ms, and nothing of it is heard after that: %s: %s"):format(
      node_name(test, entry.node),
      format.ms(entry.time),
      entry.why,
      format.shortened(entry.line, LINE_SHOWN)
    )
  end
  return warnings
end

-- Collects problems that are not about single operations.
local function surroundings(test, facts, problems)
  if facts.raft and facts.raft.failure then
    problems[#problems + 1] = problem("raft", facts.raft.failure, { facts.raft.advice })
  end
  local claim = facts.always
  if claim then
    local reason = "%s at %s ms: what should always hold does not: %s"
    problems[#problems + 1] = problem("always", reason:format(node_name(test, claim.node), format.ms(claim.time), claim.text))
  end
  if facts.started and #facts.started > 0 then
    problems[#problems + 1] = problem("no-init", "no answer to init from " .. node_names(test, facts.started))
  end
  failures(test, facts.crashes or {}, problems, nil, facts.programs and math.huge)
  failures(test, test.setup_failures or {}, problems, "set-up")
end

local function first_of(problems)
  local worst = { valid = true, reason = "" }
  for _, entry in ipairs(problems) do
    if entry.valid == false then
      return entry
    elseif worst.valid == true then
      worst = entry
    end
  end
  return worst
end

-- With --strict, turns remarks into problems. Returns the remaining remarks.
local function apply_strict(test, problems, remarks)
  if not test.strict then
    return remarks
  end
  for _, remark in ipairs(remarks) do
    problems[#problems + 1] = problem("warning", remark)
  end
  return {}
end

-- The operations that show a problem, by the `index`es of their invocations.
local function shown_by(entry, history)
  return entry.events and history_pairs.invocations(history, entry.events)
end

---@class vortex.lab.Judgement
---@field valid vortex.Validity
---@field kind? string
---@field reason string
---@field events? integer[]
---@field summary? string[][]
---@field problems vortex.lab.Problem[]
---@field warnings string[]

--- Returns the result of the workload's checker alone.
---@param workload vortex.Workload
---@param test vortex.workload.Test
---@param history vortex.Event[]
---@return vortex.lab.Judgement
function M.check(workload, test, history)
  local result = workload.check(history, test)
  local problems = {}
  if result.valid ~= true then
    problems[1] = result
  end
  local warnings = apply_strict(test, problems, result.warnings)
  local worst = first_of(problems)
  return {
    valid = worst.valid,
    kind = worst.kind,
    reason = worst.reason,
    events = shown_by(worst, history),
    summary = result.summary,
    problems = problems,
    warnings = warnings,
  }
end

--- Writes the problems, then the remarks that do not affect the verdict, and the warnings.
---@param problems vortex.lab.Problem[]
---@param remarks string[]
---@param warnings string[]
---@return string[] lines
function M.explain(problems, remarks, warnings)
  local lines = {}
  for _, entry in ipairs(problems) do
    lines[#lines + 1] = (entry.valid == false and "error: " or "unknown: ") .. entry.reason
    for _, line in ipairs(entry.lines) do
      lines[#lines + 1] = "  " .. line
    end
  end
  for _, remark in ipairs(remarks) do
    lines[#lines + 1] = "error: " .. remark
  end
  for _, warning in ipairs(warnings) do
    lines[#lines + 1] = "warning: " .. warning
  end
  if #lines > 0 then
    lines[#lines + 1] = ""
  end
  return lines
end

-- Reports malformed replies. The operation's outcome is then unknown, as in Maelstrom, where the client crashes.
local function malformed_replies(malformed, test, facts)
  local lines = {}
  for i, kind in ipairs(malformed) do
    local position = facts.handler_position and facts.handler_position(kind.type)
    lines[i] = ("%smalformed replies: %s (%s, first to %s)"):format(
      position and position .. ": " or "",
      kind.text,
      format.plural(kind.count, "time", "times"),
      format.who(kind.process, test)
    )
  end
  return lines
end

-- Runs the workload's checker. Skips it if it depends on final operations and the run ended before them.
local function judge(workload, test, history, facts)
  test.cut_short = facts.cut_short
  if facts.cut_short and workload.final then
    return { valid = true, reason = "", lines = {}, warnings = {} }
  end
  return workload.check(history, test)
end

local function stopped_early(workload, facts)
  local so_far = workload.final and "before the final operations, by which %s is judged" or "and nothing is wrong up to there"
  local reason = ("stopped at %s ms, as asked, %s"):format(format.ms(facts.stopped), so_far:format(workload.name))
  return { valid = "unknown", reason = reason, lines = {} }
end

-- Kinds of problems that only say that answers are missing. What the nodes have noticed is their likely cause.
local SYMPTOMS = { ["set-up"] = true, ["no-success"] = true, ["no-answer"] = true, availability = true, ["wrong-echo"] = true }

-- A node that reaches the simulator's limit of memory stops or fails requests. That says nothing about the service.
local function excuse_full(test, full, problems)
  local reason = "%s reached the simulator's limit of %d MiB of memory for a node"
  local rest = { { valid = "unknown", reason = reason:format(node_name(test, full.node), full.mebibytes), lines = {} } }
  for _, entry in ipairs(problems) do
    rest[#rest + 1] = not SYMPTOMS[entry.kind] and entry.kind ~= "crash" and entry or nil
  end
  return rest
end

-- Adds what concerns processes: the state of the machine, and where Maelstrom would judge otherwise.
local function consider_programs(workload, programs, problems, warnings)
  if programs.slow_start then
    warnings[#warnings + 1] = "init took more than 10 s; Maelstrom does not wait so long"
  end
  if #problems == 1 and problems[1].kind == "no-answer" then
    table.insert(problems[1].lines, "Maelstrom does not check that nodes recover, and would call this run valid")
  end
  if #problems == 1 and problems[1].kind == "garbage-read" and workload.name == "txn-rw-register" then
    table.insert(problems[1].lines, "Maelstrom takes such a value for a first one, and lets it pass. An unwritten key reads as null")
  end
  if programs.overload then
    for _, entry in ipairs(problems) do
      entry.valid = "unknown"
    end
    table.insert(problems, 1, { valid = "unknown", reason = programs.overload, lines = {} })
  end
end

--- Returns the verdict on a run with its summary.
---@param workload vortex.Workload
---@param test vortex.workload.Test
---@param history vortex.Event[]
---@param malformed table[]
---@param facts vortex.lab.Facts
---@return { valid: vortex.Validity, kind: string?, reason: string, events: integer[]?, proof: string[]?, text: string,
--- warning: string?, problems: vortex.lab.Problem[], workload: vortex.workload.Result }
function M.give(workload, test, history, malformed, facts)
  local counts = run_summary.count(history)
  local result = judge(workload, test, history, facts)
  local problems, warnings = {}, muted(test, facts.refused or {})
  surroundings(test, facts, problems)
  if result.valid ~= true and (counts.invoked > 0 or #problems == 0) then -- after a failed start there is nothing to check
    problems[#problems + 1] = result
  end
  local broken = upgrade_check.reason(history, counts.errors, facts.mistakes)
  problems[#problems + 1] = broken and problem("upgrade", broken)
  if not facts.cut_short then
    problems[#problems + 1] = availability(test.wanted_availability, counts, history)
    local nothing, little = statistics(counts, facts, history)
    little = little and facts.programs and little .. ": that may be chance, but Maelstrom would not call this run valid" or little
    problems[#problems + 1], warnings[#warnings + 1] = nothing, little
  end
  if facts.liveness and #facts.liveness > 0 then
    problems[#problems + 1] = liveness(test, facts.liveness, history)
  end
  problems = facts.full and excuse_full(test, facts.full, problems) or problems
  if facts.programs then
    consider_programs(workload, facts.programs, problems, warnings)
  end
  local refused = malformed_replies(malformed, test, facts)
  local remarks = apply_strict(test, problems, refused)
  local noticed, mistake = facts.mistakes:report()
  table.move(noticed, 1, #noticed, #warnings + 1, warnings)
  table.move(result.warnings, 1, #result.warnings, #warnings + 1, warnings)
  table.move(facts.warnings or {}, 1, #(facts.warnings or {}), #warnings + 1, warnings)
  warnings = apply_strict(test, problems, warnings)
  if facts.missed then -- no mistake of the service, so not for --strict
    local text = "operations[%d] of the scenario never began: its client was still waiting when the time was up"
    warnings[#warnings + 1] = text:format(facts.missed)
  end
  if facts.stopped and first_of(problems).valid ~= false then
    problems = { stopped_early(workload, facts) }
  end

  local worst = first_of(problems)
  local cause = refused[1] and refused[1]:gsub(" %b()$", "") or mistake and mistake.kind ~= "global" and mistake.text
  local warning = cause or mistake and mistake.text
  local explained = cause and SYMPTOMS[worst.kind] and not worst.reason:find "%.lua:%d+: "
  local events = shown_by(worst, history)
  local lines = M.explain(problems, remarks, warnings)
  if test.story and facts.journal then
    transcript.explain(history, test, facts.journal, events, lines)
  end
  if test.story ~= "alone" then
    run_summary.summary(counts, result, facts, lines)
  end
  return {
    valid = worst.valid,
    kind = worst.kind,
    reason = core.escape(worst.reason .. (explained and "; " .. cause or "")),
    warning = warning and core.escape(warning),
    events = events,
    proof = worst.proof,
    problems = problems,
    workload = result,
    text = format.text(lines),
  }
end

return M
