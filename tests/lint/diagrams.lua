-- The pictures of docs/architecture.md, drawn from the tree: scripts/diagrams writes them, the lint test lint.diagrams compares them.
--
-- Modules: each #include between folders of src has to agree with STACK. Paths of a message and of a proposal: each function has to be
-- called by one above it, in this order. No picture names a file, so that files can be joined and split.
local source = require "source"

local M = {}

---The grid of the modules. A module includes what it stands on directly, and otherwise only what lies below that.
local STACK = {
  "app     app     app     app     app     app   app",
  "lab     lab     lab     lab     lab     lab   cluster",
  "process check   script  script  script  sim   cluster",
  "process check   replica replica replica sim   host",
  "process check   raft    wal     node    node  node",
  "process check   raft    wal     json    json  json",
  "base    base    base    base    base    base  base",
}

---Folders of lab. Each includes only those behind it.
local LAB = { "campaign", "shrink", "pool", "run", "scenario", "checkers", "history" }

local TASKS = {
  app = "main and the command line: connects the others",
  cluster = "what serve adds: connections of members and clients, HTTP, TLS, handshake, membership",
  process = "any program as a node, on virtual time or the real clock",
  host = "one process on libuv: stdin, signals, disk",
  script = "Lua: a lua_State for each node, tasks, the vortex module, JSON to Lua values and back",
  sim = "the simulated world: virtual time, network, disks, faults",
  replica = "the Raft groups of a node: proposals, log, snapshots, members",
  node = "one node: dispatch, RPC, timers. It sees the world only through node/env.h",
  check = "histories, and whether a model allows them: linearizable registers, sets, counters, logs, transactions",
  raft = "consensus as a state machine: one event in, effects out",
  wal = "format of the durable log: what to write where, and recovery",
  json = "a scanner over JSON text, writers, the message envelope",
  base = "buffers, containers, random numbers, checksums, errors",
  lab = "a script on trial. Each folder includes only those to its right",
  campaign = "many runs, one per seed",
  shrink = "a failing run made small",
  pool = "worker processes",
  run = "one run: its nodes and clients",
  scenario = "a run as plain data, and its file",
  checkers = "check for Lua",
  history = "stored histories",
}

---Rows: module, function, what it does. With `later`, in a later turn of the event loop; with `root`, called by the
---event loop and not from above. A lone text is a heading.
local PATHS = {
  message = {
    title = "The life of a message: a request under Maelstrom, from stdin to stdout",
    { "host", "read_chunk", "reads from stdin, and cuts what it read into lines" },
    { "host", "on_line", "the transport of a Maelstrom node" },
    { "host", "host_receive", "every transport ends here" },
    { "node", "node_receive", "checks the envelope; takes init, replies and Raft" },
    { "script", "on_message", "the service, as the node sees it" },
    { "script", "message_receive", "finds the handler, makes msg" },
    { "script", "task_start", "runs the handler in a coroutine" },
    { "script", "message_finish", "encodes the table that it returned" },
    { "node", "node_reply_send", "adds in_reply_to" },
    { "host", "env_send", "the world, as the node sees it" },
    { "host", "transport_send", "appends the line to the output" },
    { "host", "output_write", "writes it, before the loop waits" },
  },
  proposal = {
    title = "The life of a proposal: raft:propose(command)",
    "The node that proposes",
    { "script", "propose", "encodes the command; the task waits" },
    { "replica", "node_group_propose", "puts it into a queue" },
    { "replica", "groups_turn", "once per turn of the event loop, for all that is queued", root = true },
    { "replica", "proposals_turn", "numbers it, finds the leader; again if the leader changes" },
    "The leader",
    { "replica", "groups_receive", "takes it from another node: raft_propose" },
    { "replica", "leader_receive_proposal", "drops what it has appended already" },
    { "replica", "leader_append_proposals", "makes one append of all that wait", later = true },
    { "replica", "group_step", "gives the core an event, carries out its update" },
    { "raft", "raft_step", "decides: append, messages, commit index" },
    { "replica", "storage_append", "the entries, with their bytes" },
    { "wal", "wal_append", "the log: written and synced by the node's disk" },
    { "replica", "group_send", "to the followers. They append and answer in the same way" },
    "Every member, once a majority has the entry on disk",
    { "replica", "group_apply", "in log order; looks each proposal up in its session" },
    { "script", "fsm_apply", "calls the script's apply" },
    "The node that proposes, by its own apply or by the leader's raft_result",
    { "replica", "proposals_result", "finds the proposal by its number" },
    { "replica", "groups_answer", "queues the answer" },
    { "node", "op_answer", "completes the operation", later = true },
    { "script", "on_answer", "the service, as the node sees it" },
    { "script", "raft_api_answer", "continues the task with the result" },
  },
}

local STYLE = [[
svg { --ink: #1c2430; --soft: #566172; --paper: #fff; --line: #8793a3; color-scheme: light dark; }
@media (prefers-color-scheme: dark) { svg { --ink: #e4e9f0; --soft: #a3afbf; --paper: #14181f; --line: #6b788a; } }
text { font: 13px system-ui, "Segoe UI", Roboto, sans-serif; fill: var(--ink); }
.name { font-weight: 600; }
.code { font: 13px ui-monospace, Consolas, "DejaVu Sans Mono", monospace; }
.soft { fill: var(--soft); }
.paper { fill: var(--paper); }
.box rect { fill: #4a86c8; fill-opacity: 0.15; stroke: var(--line); }
.pure rect { fill: #3c9a5f; fill-opacity: 0.2; }
.folder rect { fill: var(--paper); fill-opacity: 1; }
path { stroke: var(--line); stroke-width: 1.5px; fill: none; }
.later { stroke-dasharray: 3 3; }]]

local WIDTH = 900

---@param title string
---@param height integer
---@param out string[]
local function svg(title, height, out)
  local head = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%d" height="%d" role="img">\n<title>%s</title>\n'
    .. '<style>%s</style>\n<rect class="paper" width="100%%" height="100%%"/>\n'
  return head:format(WIDTH, height, WIDTH, height, title, STYLE) .. table.concat(out, "\n") .. "\n</svg>\n"
end

local function text(x, y, class, content)
  return ('<text x="%d" y="%d" class="%s">%s</text>'):format(x, y, class, content)
end

---Breaks a text into lines that fit: letters of common fonts are at most 7 pixels wide on average.
local function wrap(content, width)
  local lines = {}
  for word in content:gmatch "%S+" do
    local longer = lines[#lines] and lines[#lines] .. " " .. word
    if longer and #longer * 7 <= width then
      lines[#lines] = longer
    else
      lines[#lines + 1] = word
    end
  end
  return lines
end

---A module: its name, and its task below.
local function box(x, y, width, height, class, name, task)
  local out = { ('<g class="box %s"><rect x="%d" y="%d" width="%d" height="%d" rx="5"/>'):format(class, x, y, width, height) }
  out[#out + 1] = text(x + 9, y + 19, "name", name)
  for i, line in ipairs(wrap(task, width - 14)) do
    assert(26 + 16 * i <= height, name .. ": its task is too long for its box in the picture")
    out[#out + 1] = text(x + 9, y + 19 + 16 * i, "soft", line)
  end
  out[#out + 1] = "</g>"
  return table.concat(out, "\n")
end

-- The modules

---What each module includes, as a set; the folders of lab are one module, and modules of their own.
local function read_includes(sources)
  local includes = {}
  local function add(from, to)
    includes[from] = includes[from] or {}
    includes[from][to] = from ~= to or nil
  end
  for _, s in ipairs(sources) do
    local module = source.module_of(s.path)
    for other in (module and s.text or ""):gmatch '\n#include "([%w/]+)/[%w_]+%.h"' do
      add(module:match "^%w+", other:match "^%w+")
      if module:find "/" and other:find "/" then
        add(module:match "/(.*)", other:match "/(.*)")
      end
    end
  end
  return includes
end

---The columns and rows of each module in STACK, and the modules directly below it.
local function read_stack()
  local places = {}
  for row, line in ipairs(STACK) do
    local column = 0
    for module in line:gmatch "%S+" do
      column = column + 1
      local p = places[module] or { left = column, top = row, below = {} }
      p.right, p.bottom = column, row
      places[module] = p
      local above = row > 1 and STACK[row - 1]:gsub("%S+%s+", "", column - 1):match "%S+"
      if above and above ~= module then
        places[above].below[module] = true
      end
    end
  end
  return places
end

local function stands_on(places, module, other)
  for below in pairs(places[module].below) do -- order-free
    if below == other or stands_on(places, below, other) then
      return true
    end
  end
  return false
end

local function check_includes(includes, places)
  local order = {}
  for i, folder in ipairs(LAB) do
    order[folder] = i
  end
  for module, others in pairs(includes) do -- order-free
    for other in pairs(others) do -- order-free
      local fine = order[module] and order[module] < (order[other] or 0) or places[module] and stands_on(places, module, other)
      assert(fine, ("%s includes %s, but is not above it: change STACK or LAB"):format(module, other))
    end
  end
  for module, p in pairs(places) do -- order-free
    for other in pairs(p.below) do -- order-free
      assert(includes[module][other], ("%s does not include %s: change STACK"):format(module, other))
    end
  end
end

---The modules that the lint test lint.purity checks: base, and those that CMakeLists.txt marks.
local function read_pure(sources)
  local pure = { base = true }
  for _, s in ipairs(sources) do
    for module in (s.path == "CMakeLists.txt" and s.text or ""):gmatch "\nvortex_module%((%w+) PURE" do
      pure[module] = true
    end
  end
  return pure
end

local function draw_modules(sources)
  local places, pure = read_stack(), read_pure(sources)
  check_includes(read_includes(sources), places)
  local heights = { 48, 130, 64, 80, 64, 64, 48 }
  local tops = { 8 }
  for row, height in ipairs(heights) do
    tops[row + 1] = tops[row] + height
  end
  local out, seen = {}, {}
  for module in table.concat(STACK, " "):gmatch "%S+" do
    local p = places[module]
    if not seen[module] then
      seen[module] = true
      local x, width = 6 + (p.left - 1) * 148, (p.right - p.left + 1) * 148 - 5
      out[#out + 1] = box(x, tops[p.top], width, tops[p.bottom + 1] - tops[p.top] - 5, pure[module] and "pure" or "", module, TASKS[module])
    end
  end
  local lab = places.lab
  local width = ((lab.right - lab.left + 1) * 148 - 17) // #LAB
  for i, folder in ipairs(LAB) do
    out[#out + 1] = box(12 + (i - 1) * width, tops[lab.top] + 42, width - 4, 77, "folder", folder, TASKS[folder])
  end
  local height = tops[#tops] + 24
  out[#out + 1] = text(8, height - 9, "soft", "A module includes only what lies below it. Green: no clock, I/O, Lua or global state.")
  return svg("The modules of src, each above those that it includes", height, out)
end

-- The paths

local FUNCTION = "\n%a[^\n;=(]*%f[%w_]([%w_]+)%b()\n{\n(.-)\n}"

---Finds a function in a module: its body, the other functions of its file, and its name in a table of functions, if it is in one.
local function find_function(sources, module, name)
  local found, member
  for _, s in ipairs(sources) do
    if source.module_of(s.path) == module and s.path:find "%.c$" and s.text:find(name, 1, true) then
      local code, bodies = source.c_code(s.text), {}
      for other, body in code:gmatch(FUNCTION) do
        bodies[other] = body
      end
      member = member or code:match("%.([%w_]+) = " .. name .. "%f[^%w_]")
      if bodies[name] then
        assert(not found, ("%s: two functions of src/%s have this name"):format(name, module))
        found = { name = name, bodies = bodies }
      end
    end
  end
  assert(found, ("%s is gone from src/%s: change PATHS"):format(name, module))
  found.member = member
  return found
end

---Where the body of `name` calls `to`: by name or by a table of functions, itself or through other functions of its file.
---@return string|nil place a later call has a greater one
local function find_call(bodies, name, to, seen)
  seen[name] = true
  for at, word, after in bodies[name]:gmatch "()%f[%w_]([%w_]+)()" do
    if word == to.name or (word == to.member and bodies[name]:sub(at - 1, after):find "^[.>].*%($") then
      return ("%06d"):format(at)
    end
    local inner = bodies[word] and not seen[word] and find_call(bodies, word, to, seen)
    if inner then
      return ("%06d"):format(at) .. inner
    end
  end
  return nil
end

---Fails unless one of the functions above calls `f`, and does so after its calls of others above.
local function check_call(above, f)
  for i = #above, 1, -1 do
    local caller = above[i]
    local place = find_call(caller.bodies, caller.name, f, {})
    if place then
      assert(place > (caller.last or ""), ("%s calls %s earlier: change PATHS"):format(caller.name, f.name))
      caller.last = place
      return
    end
  end
  error(f.name .. " is called by no function above it: change PATHS")
end

local DEPTHS = { host = 0, node = 1, replica = 2, script = 3, raft = 3, wal = 3 }

local function draw_path(sources, rows)
  local out, above, y, first = {}, {}, 8, true
  for _, row in ipairs(rows) do
    if type(row) == "string" then
      out[#out + 1] = text(8, y + 18, "name", row)
      y, first = y + 28, true
    else
      local module, name, task = table.unpack(row)
      local f = find_function(sources, module, name)
      if not first and not row.root then
        check_call(above, f)
      end
      above[#above + 1] = f
      local x = 8 + DEPTHS[module] * 26
      if not first then
        out[#out + 1] = ('<path d="M110 %dv10"%s/>'):format(y - 10, (row.later or row.root) and ' class="later"' or "")
      end
      out[#out + 1] = ('<g class="box%s"><rect x="%d" y="%d" width="294" height="25" rx="5"/>'):format(
        (module == "raft" or module == "wal") and " pure" or "", x, y)
      out[#out + 1] = text(x + 9, y + 17, "code", name)
      out[#out + 1] = ('<text x="%d" y="%d" class="soft" text-anchor="end">%s</text></g>'):format(x + 286, y + 17, module)
      assert(#task * 7 <= WIDTH - 395, task .. ": too long for the picture")
      out[#out + 1] = text(395, y + 17, "", task)
      y, first = y + 35, false
    end
  end
  return svg(rows.title, y, out)
end

---@param sources source[]
---@return table<string, string> pictures by path
function M.draw(sources)
  return {
    ["docs/pictures/modules.svg"] = draw_modules(sources),
    ["docs/pictures/message.svg"] = draw_path(sources, PATHS.message),
    ["docs/pictures/proposal.svg"] = draw_path(sources, PATHS.proposal),
  }
end

---@param sources source[]
---@param report fun(path: string, line: integer, message: string)
function M.check(sources, report)
  local fine, pictures = pcall(M.draw, sources)
  if not fine then
    report("tests/lint/diagrams.lua", 1, (pictures:gsub("^%S+:%d+: ", "")))
    return
  end
  for _, s in ipairs(sources) do
    if pictures[s.path] == s.text then
      pictures[s.path] = nil
    end
  end
  for path in pairs(pictures) do -- order-free
    report(path, 1, "differs from the tree: run scripts/diagrams")
  end
end

return M
