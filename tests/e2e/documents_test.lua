--- Runs the examples of the README and of docs/, and follows their links.
---
---   ```sh       must succeed, or end with the verdict INVALID. So must the commands in the tables of docs/README.md
---   ```console  must print each line that is shown. `…` is any text. Figures may differ, except in messages: they move with Lua's version
---   ```lua      is a part of an example, which campaigns run; or runs in a simulated node, and each of its handlers gets a request
---   ```ini      is read as an option file
---
--- The simulator stands in for `maelstrom`. Commands that build or install belong to scripts/check and the installation tests.
local lu = require "luaunit"
local uv = require "luv"

local maelstrom = require "support.maelstrom"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"
local trial = require "support.trial"

require("support.own_network").enter() -- the pages name fixed ports

local function read(path)
  return scratch.read(maelstrom.root .. "/" .. path)
end

local function list(patterns)
  return trial.shell("ls " .. patterns, maelstrom.root).lines
end

local PAGES = list "*.md docs/*.md docs/tutorial/*.md"

local function blocks_of(page)
  local blocks, open, number = {}, nil, 0
  for line in read(page):gmatch "(.-)\n" do
    number = number + 1
    local where = page .. ":" .. number
    local command = page == "docs/README.md" and (line:match "| `(vortex%-lua .-)`" or line:match "| `(maelstrom .-)`")
    if line:find "^%s*```" then
      open = not open and { kind = line:match "```(.*)", text = "", where = where } or nil
      blocks[#blocks + 1] = open
    elseif open then
      open.text = open.text .. line .. "\n"
    elseif command then
      blocks[#blocks + 1] = { kind = "sh", text = command .. "\n", where = where }
    end
  end
  return blocks
end

---- commands ----

local SHELL = [[
exec 2>&1
export PATH=$PWD/build/release:$PATH TMPDIR=$PWD
top=$PWD
ln -s vortex-lua build/release/maelstrom
trap 'echo "@status $?"' ERR
trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
]]

local function installs(block)
  return block.where:find "^docs/install" or ("\n" .. block.text):find "\nscripts/" or block.text:find "cmake "
end

-- The commands of a block, and the lines that it shows as their output. Without output, campaigns are cut short.
local function split(block)
  if block.kind == "sh" then
    return block.text:gsub("%-%-seeds %d%d+ ", "--seeds 2 "):gsub("%-%-budget %w+", "--budget 0.1"):gsub("rate 1000", "rate 100"), {}
  end
  local commands, shown, continued, in_document = "", {}, false, false
  for line in block.text:gmatch "[^\n]+" do
    if continued or in_document or line:find "^%$ " then
      commands = commands .. line:gsub("^%$ ", "") .. "\n"
      continued, in_document = line:find "\\$", line:find "<<'END'" or in_document and line ~= "END"
    else
      shown[#shown + 1] = line
    end
  end
  return commands, shown
end

local function shape(line)
  if line:find "^{" then
    return (line:gsub('"msg_id":%d%d%d+', '"msg_id":0'):gsub("%-%x+%-", "-"))
  end
  line = line:gsub("^trace .*", "trace"):gsub("%S*vortex%-seed%S*", "FILE"):gsub("%d+ min ", "")
  return (line:gsub("%d[%d.,]*", "0"):gsub("%s+", " "))
end

local function assert_prints(block, output)
  local printed = "\n" .. output:gsub("[^\n]+", shape)
  for status in output:gmatch "@status (%d+)" do
    lu.assertTrue(status == "1" and output:upper():find "INVALID" ~= nil, block.where .. " fails:\n" .. output)
  end
  for _, line in ipairs(select(2, split(block))) do
    local pattern = shape(line):gsub("%p", "%%%0"):gsub("…", "[^\n]*")
    lu.assertNotNil(printed:find("\n" .. pattern .. "\n"), ("%s shows\n%s\nbut prints\n%s"):format(block.where, line, output))
  end
end

-- One shell for a page: a block may use the files and the servers of those above it.
local function run_commands(page, blocks)
  local script = SHELL
  for _, block in ipairs(blocks) do
    script = script .. 'cd "$top"\n' .. split(block) .. "echo @end\n"
  end
  local folder = scratch.file(page .. "/build/release/page.sh", script):match "(.*)/build/"
  assert(uv.fs_symlink(maelstrom.binary, folder .. "/build/release/vortex-lua"))
  for _, name in ipairs { "docs", "examples", "tests" } do
    assert(uv.fs_symlink(maelstrom.root .. "/" .. name, folder .. "/" .. name))
  end
  local text = trial.command({ "build/release/page.sh" }, { file = "bash", cwd = folder, timeout_s = 200 }).text
  local outputs = text:gmatch "(.-)@end\n"
  for _, block in ipairs(blocks) do
    assert_prints(block, assert(outputs(), text))
  end
end

---- Lua ----

local BODY = '{"type":"echo","echo":1,"key":1,"value":1,"delta":1,"amount":1,"name":"a","message":1,"replica":{},"msg_id":2}'

-- The variables that the pages take as given. What needs no other node's answer runs in the main chunk.
local NODE = [=[
local source, body = [==[%s]==], require("vortex").json.decode '%s'
vortex = require "vortex"
msg, kv, leader, name, total, count, term, balance = { body = body }, vortex.kv "lin-kv", "n1", "a", 0, 0, 1, 0
store, waiting, unacked, writes, written = {}, {}, {}, {}, { a = 1 }
seen, known, suspects, counter = vortex.set(), vortex.set(), vortex.set(), vortex.crdt.g_counter.new()
owner_of, replicate = function() return "n1" end, function() end
local on, types, example = vortex.on, {}, assert(load(source, "=example"))
function vortex.on(type, handler)
  types[#types + 1] = type[1] or type
  on(type, handler)
end
on({ "echo", "ping", "vote", "join" }, function(request) return { echo = request.body.echo } end)
local early = source:find "vortex%%.raft" or source:find "vortex%%.on_"
if early then example() end
vortex.after(0.1, function()
  kv:write("balance", 1)
  if not early then example() end
  vortex.sleep(1)
  for _, type in ipairs(source:find ":forward" and {} or types) do -- only clients' requests can be forwarded
    body.type, body.msg_id = type, nil
    vortex.try_rpc("n0", body)
  end
  print "the example has run"
end)
]=]

local examples = ""
for _, path in ipairs(list "examples/*.lua examples/*/*.lua docs/pictures/*.lua") do
  examples = examples .. read(path)
end

local function is_excerpt(text)
  for paragraph in (text .. "\n"):gmatch "(.-\n)\n" do
    if not examples:find(paragraph, 1, true) then
      return false
    end
  end
  return true
end

local function run_lua(page, block)
  local file = block.text:match "^%-%- (%w+%.lua)"
  if file then -- for the page's commands, and for workloads_test.lua
    scratch.file(page .. "/" .. file, block.text)
  end
  if is_excerpt(block.text) then
    return
  end
  lu.assertNil(page:find "tutorial", block.where .. " is not in the examples:\n" .. block.text)
  local log
  if block.text:find "step = function%(self" or block.text:find '"luv"' then -- a whole service, or none for the simulator
    local init = '{"type":"init","node_id":"n0","node_ids":["n0"],"msg_id":1}'
    local script = scratch.script('vortex = require "vortex" ' .. block.text)
    local p = process.spawn { file = maelstrom.binary, args = { "--data", "none", script } }
    p:write(('{"src":"c0","dest":"n0","body":%s}\n'):rep(2):format(init:gsub('%["n0"', block.text:find "luv" and '%0,"n1"' or "%0"), BODY))
    p:expect_line(function(line) return line:find '_ok".*"in_reply_to":2' or line:find '"ping"' end, nil, block.where)
    log = p.stderr_text
  else
    local options = "--node-count 3 --time-limit 5 --log-stderr -w " .. (block.text:find ":forward" and "lin-kv" or "echo")
    log = trial.run({ source = NODE:format(block.text, BODY), options = options, status = false }).stderr_text
    lu.assertStrContains(log, "the example has run", false, block.where)
  end
  lu.assertNil(log:find "n%d error ", block.where .. "\n" .. log)
end

local Pages = suite.case "TestPages"

for _, page in ipairs(PAGES) do
  Pages["test_" .. page:gsub("%W", "_")] = function()
    lu.skipIf(os.getenv "VORTEX_E2E_SANITIZED", "the pages are the same in every build")
    local commands = {}
    for _, block in ipairs(blocks_of(page)) do
      if block.kind == "lua" then
        run_lua(page, block)
      elseif block.kind == "ini" then
        local p = trial.command { "serve", "--config", scratch.script(block.text), "--max-line", "stop" } -- refused after the file was read
        lu.assertStrContains(p.stderr_text, 'not "stop"', false, block.where)
      elseif (block.kind == "sh" or block.kind == "console") and not installs(block) then
        commands[#commands + 1] = block
      end
    end
    run_commands(page, commands)
  end
end

function Pages.test_the_repair_in_the_readme()
  local options, repair = read("README.md"):match "test ([^\n]*) %-%-diagram.-```lua\n(.-)```"
  local source = read "docs/pictures/told_once.lua"
  trial.run { source = source, options = options, status = 1 }
  trial.run { source = source:gsub("  vortex%.broadcast [^\n]*", repair), options = options }
end

function Pages.test_links()
  for _, page in ipairs(PAGES) do
    for path, anchor in read(page):gsub("```.-```", ""):gmatch "%]%(([^:)#]*)#?([^:)]*)%)" do
      local target = path == "" and page or (page:match ".*/" or "") .. path
      lu.assertNotNil(uv.fs_stat(maelstrom.root .. "/" .. target), page .. " links to " .. path)
      local found = anchor == ""
      for heading in (found and "" or read(target)):gmatch "#+ ([^\n]*)" do
        found = found or heading:lower():gsub("[^%w _-]", ""):gsub(" ", "-") == anchor
      end
      lu.assertTrue(found, ("%s links to %s#%s"):format(page, path, anchor))
    end
  end
end

function Pages.test_the_files_that_the_architecture_names()
  for path in read("docs/architecture.md"):gmatch "`([%l/]+/[%l%d_]+%.%l+)`" do
    lu.assertNotNil(uv.fs_stat(maelstrom.root .. "/" .. path) or uv.fs_stat(maelstrom.root .. "/src/" .. path), path)
  end
end

function Pages.test_the_manual_page_has_every_option()
  local manual = read("docs/vortex-lua.1"):gsub("\\%-", "-")
  for _, command in ipairs { "-h", "new", "test", "check", "serve", "call", "cluster", "log" } do
    for option in trial.command({ command, "--help" }).text:gmatch "\n +(%-%-[%w-]+)" do
      lu.assertNotNil(manual:find(option, 1, true), command .. " " .. option)
    end
  end
end
