--- Converts a run to marks for a diagram: messages, operations of clients, starts and crashes of nodes, faults, log lines.
local core = require "vortex.core"
local markup = require "vortex.lab.markup"
local order = require "vortex.order"
local history_pairs = require "vortex.lab.history_pairs"
local format = require "vortex.lab.format"

local M = {}

--- A moment of the run. Marks that begin or end at the same moment share a row.
---@class vortex.lab.Moment
---@field time integer
---@field place number
---@field number integer its place among those of the scene, from 1

---@class vortex.lab.Mark
---@field kind "message"|"ask"|"answer"|"call"|"down"|"paused"|"fault"|"note"
---@field first vortex.lab.Moment
---@field last? vortex.lab.Moment nil: it is one moment
---@field column? integer where it is, or begins; nil: everywhere
---@field to? integer of a message: the column it goes to
---@field columns? integer[] of a fault: the nodes it concerns; nil: all
---@field fate? string of a message
---@field name string what the filter knows it by: a message's type, "fault", "log" …
---@field label string
---@field detail string all there is to say, several lines
---@field operation? integer
---@field number? integer of a call that shows the anomaly: its place in the order of reading, from 1
---@field outcome? string of a call
---@field story boolean set by vortex.lab.scene

--- A fault of the run, with or without a mark of its own.
---@class vortex.lab.Fault
---@field from integer
---@field to? integer
---@field text string

local LINE_MAX = 600 -- bytes of a message that are shown
local VALUE_MAX = 120 -- characters of a field's value
local NODES_OF_TEXT = "n%d+"
local LOGS_MAX = 2000

-- The columns: nodes in order, then services.
local function columns_of(test, messages)
  local columns, at, services = {}, {}, {}
  for i, name in ipairs(test.nodes) do
    columns[i], at[name] = name, i
  end
  for _, m in ipairs(messages) do
    for _, name in ipairs { m.src, m.dest } do
      if name ~= "" and not at[name] and not name:find "^c%d" then
        services[name] = true
      end
    end
  end
  for name in order.sorted_pairs(services) do
    columns[#columns + 1] = core.escape(name)
    at[name] = #columns
  end
  return columns, at
end

local function compact(value)
  if type(value) == "string" and value:find "^[%w_.:/-]+$" then
    return markup.cut(value, VALUE_MAX)
  end
  return markup.cut(core.escape(core.encode(value)), VALUE_MAX)
end

local PROTOCOL = { type = true, msg_id = true, in_reply_to = true }

-- Internal fields of the nodes' messages: those of Raft (src/replica/raft_wire.h) and of forwarded requests. Readers rarely need them.
local BOOKKEEPING = {}
for name in ("incarnation session round context hint hint_term below nonce attempt age_us hops number"):gmatch "%S+" do
  BOOKKEEPING[name] = true
end

-- The first LINE_MAX bytes at most, cut between two characters.
local function beginning(text)
  local stop = LINE_MAX
  while (text:byte(stop + 1) or 0) & 0xC0 == 0x80 and stop > 0 do
    stop = stop - 1
  end
  return text:sub(1, stop)
end

-- The message's type and its specific fields.
local function label_of(message)
  local ok, decoded = pcall(core.decode, message.line)
  if not ok then
    return markup.cut(core.escape(message.line), VALUE_MAX)
  end
  local parts = { markup.cut(core.escape(message.type), VALUE_MAX) }
  local is_ours = message.type:find "^raft_" or message.type:find "^vortex%."
  for key, value in order.sorted_pairs(decoded.body) do
    if not (PROTOCOL[key] or is_ours and (BOOKKEEPING[key] or value == "main")) then
      parts[#parts + 1] = markup.cut(core.escape(key), VALUE_MAX) .. "=" .. compact(value)
    end
  end
  return table.concat(parts, " ")
end

local FATE = {
  pending = "still under way at the end",
  lost = "lost",
  cut = "did not get through the partition",
  gone = "its receiver was not there any more",
  refused = "refused",
}

local function detail_of(message)
  local lines = { ("%s to %s: %s"):format(message.src, message.dest, message.type) }
  local fate = FATE[message.fate]
  if message.fate == "refused" then
    lines[1] = ("%s sent a line that Maelstrom refuses: %s"):format(message.src, message.why)
    fate = nil
  elseif not fate then
    fate = "arrived " .. format.duration(message.ended - message.sent) .. " later"
  end
  lines[2] = ("sent at %s ms%s%s"):format(
    format.ms(message.sent),
    fate and ", " .. fate or "",
    message.copy and "; a copy made by the network" or ""
  )
  local more = #message.line - LINE_MAX
  lines[3] = more > 0 and ("%s… and %s bytes more"):format(beginning(message.line), format.count(more)) or message.line
  return format.text(lines)
end

--- Collects marks and their shared moments.
local Collector = {}
Collector.__index = Collector

function Collector:moment(time, place)
  local known = self.moments[place]
  if not known then
    known = { time = time, place = place }
    self.moments[place] = known
    self.list[#self.list + 1] = known
  end
  return known
end

-- Returns a moment after all others at this time, for events whose order among them is unknown.
function Collector:after(time)
  local moment = { time = time, place = math.huge }
  self.list[#self.list + 1] = moment
  return moment
end

function Collector:add(mark)
  mark.story = false
  self.marks[#self.marks + 1] = mark
  return mark
end

local function add_message(collector, at, message)
  local first = collector:moment(message.sent, message.place)
  local mark = {
    kind = "message",
    first = first,
    column = at[message.src] or at[message.dest],
    to = at[message.dest],
    fate = message.fate,
    name = message.type == "" and "refused" or core.escape(message.type),
    label = label_of(message),
    detail = detail_of(message),
    operation = message.operation,
  }
  if not at[message.src] then
    mark.kind = "ask"
  elseif not mark.to then
    mark.kind = message.fate == "refused" and "message" or "answer"
  elseif message.ended and message.fate ~= "lost" then
    mark.last = collector:moment(message.ended, message.end_place)
  end
  return collector:add(mark)
end

local function outcome_text(done)
  if not done then
    return "never ended"
  elseif done.error ~= nil then
    return (done.type == "fail" and "failed: " or "unknown outcome: ") .. format.error(done.error)
  end
  return done.type .. ": " .. format.value(done.value)
end

-- Adds an operation of a client, from its first request to its last reply.
local function add_call(collector, test, invoked, done, asks, answers)
  local last = answers and answers[#answers].first or done and collector:after(done.time)
  local took = done and (", took " .. format.duration(done.time - invoked.time)) or ""
  if done and not answers then
    collector:add {
      kind = "note",
      fate = "unanswered",
      first = last,
      column = asks[1].column,
      name = "operation",
      label = core.escape(outcome_text(done)),
      detail = core.escape(("%s: %s at %s ms"):format(format.who(invoked.process, test), outcome_text(done), format.ms(done.time))),
      operation = invoked.index,
    }
  end
  return collector:add {
    kind = "call",
    first = asks[1].first,
    last = last,
    column = asks[1].column,
    name = "operation",
    label = "",
    detail = format.text {
      ("%s: %s %s"):format(format.who(invoked.process, test), invoked.f, format.value(invoked.value)),
      outcome_text(done),
      ("began at %s ms%s"):format(format.ms(invoked.time), took),
    },
    operation = invoked.index,
    outcome = done and done.type or "info",
  }
end

local function add_calls(collector, test, history, completion, asks, answers)
  for i, invoked in ipairs(history) do
    local asked = asks[invoked.index]
    if invoked.type == "invoke" and asked then
      add_call(collector, test, invoked, history[completion[i]], asked, answers[invoked.index])
    end
  end
end

local SPANS = {
  kill = { kind = "down", ends = "start", label = "killed" },
  pause = { kind = "paused", ends = "resume", label = "paused" },
}
local ENDINGS = { start = "started again", resume = "goes on" }

-- Whether a fault is visible by the marks of its nodes: kills and pauses.
local function is_told_by_nodes(text)
  return text:find "^kill" or text:find "^pause"
end

-- Adds an event of a node. `open` has, by node, the marks of states that have not ended.
local function add_life(collector, open, column, event)
  local moment = collector:moment(event.time, event.place)
  local of_node = open[column] or {}
  open[column] = of_node
  local text = ENDINGS[event.text] or event.text
  if event.text == "start" and not of_node.started then
    of_node.started = true
    return
  end
  for kind, mark in order.sorted_pairs(of_node) do -- a kill also ends a pause
    if kind ~= "started" and (SPANS[kind].ends == event.text or event.text == "kill") then
      mark.last, of_node[kind] = moment, nil
    end
  end
  local span = SPANS[event.text]
  if span then
    text = span.label
    of_node[event.text] =
      collector:add { kind = span.kind, first = moment, column = column, name = "fault", label = "", detail = text }
  end
  local detail = ("%s: %s at %s ms"):format(event.who, text, format.ms(event.time))
  collector:add { kind = "note", first = moment, column = column, name = "fault", label = text, detail = detail }
end

local function columns_in(text, at)
  local columns = {}
  for name in text:gmatch(NODES_OF_TEXT) do
    columns[#columns + 1] = at[name]
  end
  return columns
end

local function add_fault(collector, open, at, event)
  local of = open[event.text] or {}
  if event.kind == "fault-end" then
    of.fault.to, open[event.text] = event.time, nil
    if of.mark then
      of.mark.last = collector:moment(event.time, event.place)
    end
    return
  end
  of.fault = { from = event.time, text = event.text }
  collector.faults[#collector.faults + 1] = of.fault
  open[event.text] = of
  if is_told_by_nodes(event.text) then
    return
  end
  local moment = collector:moment(event.time, event.place)
  of.mark = collector:add {
    kind = "fault",
    first = moment,
    columns = not event.text:find "^partition" and columns_in(event.text, at) or nil,
    name = "fault",
    label = core.escape(event.text),
    detail = ("%s\nfrom %s ms on"):format(event.text, format.ms(event.time)),
  }
end

local LOUD = { warn = true, error = true }

local function add_log(collector, at, event)
  collector:add {
    kind = "note",
    first = collector:moment(event.time, event.place),
    column = at[event.who],
    name = "log",
    fate = event.kind,
    label = markup.cut(core.escape(event.text:match "^[^\n]*"), VALUE_MAX),
    detail = core.escape(
      ("%s logged at %s ms, %s\n%s"):format(event.who, format.ms(event.time), event.kind, beginning(event.text)),
      "\n    "
    ),
    operation = event.operation,
    loud = LOUD[event.kind],
  }
end

local function add_events(collector, at, events, from, to)
  local lives, faults, logs = {}, {}, 0
  for _, event in ipairs(events) do
    local column = at[event.who]
    if event.kind == "node" then
      add_life(collector, lives, column, event)
    elseif event.kind == "fault" or event.kind == "fault-end" then
      add_fault(collector, faults, at, event)
    elseif event.kind == "raft" then
      add_fault(collector, {}, at, event)
    elseif column and event.time >= from and event.time <= to and logs < LOGS_MAX then
      logs = logs + 1
      add_log(collector, at, event)
    end
  end
end

local LASTING = { call = true, down = true, paused = true, fault = true }

-- Extends marks that have not ended to the end of the diagram.
local function end_all(collector)
  local ending
  for _, mark in ipairs(collector.marks) do
    if LASTING[mark.kind] and not mark.last then
      ending = ending or collector:after(math.huge)
      mark.last = ending
    end
  end
end

local function before(a, b)
  if a.time ~= b.time then
    return a.time < b.time
  end
  return a.place < b.place
end

local function number_moments(list)
  for i, moment in ipairs(list) do
    moment.posted = i
  end
  table.sort(list, function(a, b)
    if a.time == b.time and a.place == b.place then
      return a.posted < b.posted
    end
    return before(a, b)
  end)
  for i, moment in ipairs(list) do
    moment.number = i
  end
end

--- Returns the marks of these messages and events, and of the operations to which the messages belong.
---@param run vortex.lab.Run
---@param messages vortex.lab.Message[]
---@param events vortex.lab.Happening[]
---@param from integer logs are taken of this stretch of time
---@param to integer
---@return { columns: string[], marks: vortex.lab.Mark[], moments: vortex.lab.Moment[], faults: vortex.lab.Fault[] }
function M.collect(run, messages, events, from, to)
  local columns, at = columns_of(run.test, messages)
  local collector = setmetatable({ moments = {}, list = {}, marks = {}, faults = {} }, Collector)
  local asks, answers = {}, {}
  for _, message in ipairs(messages) do
    local mark = add_message(collector, at, message)
    local of = mark.kind == "ask" and asks or mark.kind == "answer" and answers
    if of and mark.operation then
      of[mark.operation] = of[mark.operation] or {}
      table.insert(of[mark.operation], mark)
    end
  end
  add_calls(collector, run.test, run.history, history_pairs.completions(run.history), asks, answers)
  add_events(collector, at, events, from, to)
  end_all(collector)
  number_moments(collector.list)
  return { columns = columns, marks = collector.marks, moments = collector.list, faults = collector.faults }
end

return M
