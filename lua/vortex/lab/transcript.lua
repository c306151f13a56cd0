--- Tells a small run as text: operations, messages and results in the order of time.
---
--- If there are too many lines, the least important ones are omitted: first messages that arrived as expected, then those dropped by a
--- partition, which the line about the fault implies, then log entries below a warning.
local core = require "vortex.core"
local order = require "vortex.order"
local history_pairs = require "vortex.lab.history_pairs"
local format = require "vortex.lab.format"

local M = {}

local LINES_MAX = 30
local MESSAGES_MAX = 20000 -- a run with more messages is not told
local NOTES_MAX = 8 -- different log entries of one level, or stale answers; twice as many for marked operations
local LATE = 2 -- a message is late after this multiple of the usual delay

-- Importance of a line.
local MUST, LOGGED, CUT, ARRIVED = 1, 2, 3, 4

local FATES = { cut = "cut off", lost = "lost", gone = "nobody is there", pending = "still under way" }

local Story = {}
Story.__index = Story

function Story:add(time, place, weight, text, marked)
  local lines = self.lines
  lines[#lines + 1] = { time = time, place = place, weight = weight, text = text, marked = marked, at = #lines }
end

-- ---- operations ----

local function asked(event)
  local value = event.value
  return value == nil and event.f or ("%s %s"):format(event.f, format.value(value))
end

local function answered(event, done)
  if done.type == "ok" then
    local same = format.value(done.value) == format.value(event.value)
    return same and "ok" or "ok, " .. format.value(done.value)
  end
  local why = done.error and format.error(done.error) or "no answer"
  return ("%s: %s"):format(done.type == "fail" and "failed" or "unknown outcome", why)
end

-- Adds an operation and its result. Repeated attempts with the same error are only counted.
function Story:tell_operation(event, done, test, is_marked)
  local who, question = format.who(event.process, test), asked(event)
  if event.leaves then
    return self:add(event.time, 0, MUST, who .. " leaves without a word", is_marked)
  end
  local answer = done and answered(event, done) or "nothing, to the end"
  local client = event.process % test.clients -- it becomes a new process after an unknown outcome
  local before = self.tried[client]
  if event.probe and before and before.question == question and before.answer == answer then
    before.count = before.count + 1
    before.line.text = ("%s; %s more"):format(before.text, format.plural(before.count, "time", "times"))
    return
  end
  self:add(event.time, 0, MUST, ("%s asks: %s"):format(who, question), is_marked)
  if done then
    local place = done.time > event.time and math.huge or 0
    self:add(done.time, place, MUST, ("%s gets: %s"):format(who, answer), is_marked)
    local line = self.lines[#self.lines]
    self.tried[client] = done.type ~= "ok" and { question = question, answer = answer, count = 0, line = line, text = line.text } or nil
  end
end

function Story:tell_operations(history, test, events)
  local completion, marked = history_pairs.completions(history), self.marked
  for _, index in ipairs(events or {}) do
    marked[index] = true
  end
  for i, event in ipairs(history) do
    if event.type == "invoke" then
      self:tell_operation(event, history[completion[i]], test, marked[event.index])
    end
  end
end

-- ---- faults, starts and ends of nodes, logs ----

local NOTES = {
  debug = { "%s logs: %s", LOGGED },
  info = { "%s logs: %s", LOGGED },
  warn = { "%s warns: %s", MUST },
  error = { "%s logs: %s", MUST },
  stale = { "%s %s", MUST },
}

-- Adds a log entry or a stale answer. A repetition is only counted. Warnings and errors also count as repetitions if they come from another
-- node, or have other numbers than those of lines.
function Story:tell_note(event)
  local pattern, weight = table.unpack(NOTES[event.kind])
  local text = "  " .. pattern:format(event.who, format.shortened(event.text, 140))
  local key = (event.kind == "warn" or event.kind == "error") and text:gsub("([^:%d])%d+", "%1") or text
  local before, told = self.notes[key], self.told[event.kind] or 0
  if before then
    before.count = before.count + 1
    before.line.text = ("%s (%s times)"):format(before.text, format.count(before.count))
  elseif told < NOTES_MAX or event.operation and self.marked[event.operation] and told < 2 * NOTES_MAX then
    self:add(event.time, event.place, weight, text)
    self.notes[key], self.told[event.kind] = { text = text, count = 1, line = self.lines[#self.lines] }, told + 1
  else
    self.left_out = self.left_out + 1
  end
end

function Story:tell_events(journal)
  local started = {}
  for _, event in ipairs(journal.events()) do
    if event.kind == "node" and event.text == "start" and not started[event.who] then
      started[event.who] = true
    elseif NOTES[event.kind] and (event.time >= 0 or NOTES[event.kind][2] == MUST) then
      self:tell_note(event)
    elseif event.kind == "fault" then
      self:add(event.time, event.place, MUST, event.text .. ": begins")
    elseif event.kind == "fault-end" then
      self:add(event.time, event.place, MUST, event.text .. ": ends")
    elseif event.kind == "raft" or event.kind == "node" and event.text:find "^ended" then
      self:add(event.time, event.place, MUST, ("%s: %s"):format(event.who, format.shortened(event.text, 90)))
    elseif event.kind == "node" and event.text == "start" then
      self:add(event.time, event.place, MUST, event.who .. " starts again")
    end
  end
end

-- ---- messages ----

-- The median delay. In a minimized run, almost all messages have the same.
local function usual_delay(messages)
  local delays = {}
  for _, message in ipairs(messages) do
    if message.fate == "delivered" then
      delays[#delays + 1] = message.ended - message.sent
    end
  end
  table.sort(delays)
  return delays[(#delays + 1) // 2] or 0
end

local function is_client(name)
  return name:find "^c%d+$" ~= nil
end

local function names(set)
  local list = {}
  for name in order.sorted_pairs(set) do
    list[#list + 1] = name
  end
  return table.concat(list, " ")
end

-- Describes the fate of a message. Returns nil if it is not worth a line: it belongs to no client's request and arrived as usual.
local function judge(message, usual)
  local fate = message.fate
  local late = fate == "delivered" and message.ended - message.sent > LATE * usual
  if late then
    return ", arrives at " .. format.ms(message.ended), MUST
  elseif fate == "lost" then
    return ", lost", MUST
  elseif message.copy then
    return ", a second time", MUST
  elseif message.operation then
    return FATES[fate] and ", " .. FATES[fate] or "", fate == "delivered" and ARRIVED or CUT
  end
end

-- The type of a message. Of an error, also its name and text.
local function subject(message)
  local body = message.type == "error" and core.decode(message.line).body
  if not body or math.type(body.code) ~= "integer" then
    return message.type
  end
  local known, usual = pcall(core.error_new, body.code)
  local name = known and usual.name or body.code
  return "error " .. format.error { name, not (known and body.text == usual.text) and body.text or nil }
end

-- Combines messages of the same type that were sent at the same time and had the same fate.
function Story:tell_messages(journal)
  local messages, groups, list = journal.messages(0), {}, {}
  local usual = usual_delay(messages)
  for _, message in ipairs(messages) do
    local fate, weight = judge(message, usual)
    if fate and not is_client(message.src) and not is_client(message.dest) then
      local key = ("%d %s%s"):format(message.sent, subject(message), fate)
      local group = groups[key]
      if not group then
        group = { first = message, fate = fate, weight = weight, from = {}, to = {} }
        groups[key], list[#list + 1] = group, group
      end
      group.from[message.src], group.to[message.dest] = true, true
    end
  end
  for _, group in ipairs(list) do
    local first = group.first
    local text = ("  %s → %s: %s%s"):format(names(group.from), names(group.to), subject(first), group.fate)
    self:add(first.sent, first.place, group.weight, text)
  end
end

-- ---- selection and output ----

function Story:choose()
  local lines, left_out = self.lines, self.left_out
  for _, weight in ipairs { ARRIVED, CUT, LOGGED } do
    if #lines > LINES_MAX then
      local kept = {}
      for _, line in ipairs(lines) do
        if line.weight < weight then
          kept[#kept + 1] = line
        end
      end
      left_out, lines = left_out + #lines - #kept, kept
    end
  end
  return lines, left_out
end

--- Appends the transcript to `lines`.
---@param history vortex.Event[]
---@param test vortex.workload.Test
---@param journal vortex.lab.Journal
---@param events? integer[] `index`es of the invocations that show what is wrong: they are marked
---@param lines string[]
function M.explain(history, test, journal, events, lines)
  local story = setmetatable({ lines = {}, tried = {}, marked = {}, notes = {}, told = {}, left_out = 0 }, Story)
  story:tell_operations(history, test, events)
  story:tell_events(journal)
  if journal.count(0) <= MESSAGES_MAX then
    story:tell_messages(journal)
  end
  local chosen, left_out = story:choose()
  table.sort(chosen, function(a, b)
    if a.time ~= b.time then
      return a.time < b.time
    elseif a.place ~= b.place then
      return a.place < b.place
    end
    return a.at < b.at
  end)
  local rows = {}
  for i = 1, math.min(#chosen, LINES_MAX) do
    rows[i] = { chosen[i].marked and "->" or "", format.ms(chosen[i].time), chosen[i].text }
  end
  lines[#lines + 1] = "what happened, in ms since the load began:"
  for _, line in ipairs(format.table(rows, { [2] = true })) do
    lines[#lines + 1] = "  " .. line
  end
  if #chosen > LINES_MAX then
    lines[#lines + 1] = ("  … and %s more"):format(format.count(#chosen - LINES_MAX))
  elseif left_out > 0 then
    lines[#lines + 1] = ("  (%s of messages and logs left out)"):format(format.plural(left_out, "line", "lines"))
  end
  lines[#lines + 1] = ""
end

return M
