-- Workloads from files: what is taken, what is refused and in which words, and what stands in for absent fields.
local lu = require "luaunit"
local core = require "vortex.core"
local user_file = require "vortex.workload.user_file"
local lab_support = require "support.lab"
local stored = require "support.stored"

local T = {}

local path = package.path

function T.setUp()
  collectgarbage()
end

function T.tearDown()
  package.path = path -- a workload's own is its folder alone
  package.loaded.luaunit = lu
end

-- The path of a new file with this text, and its folder.
local function written(text)
  local name = os.tmpname()
  os.remove(name)
  name = name .. ".lua"
  local out <close> = assert(io.open(name, "w"))
  out:write(text)
  return name, name:match "^(.*)/"
end

local function with(text, fn)
  local name, folder = written(text)
  local ok, err = pcall(fn, name, folder)
  os.remove(name)
  if not ok then
    error(err, 0)
  end
end

local function refused(text, expected)
  with(text, function(name)
    local ok, err = pcall(user_file.load, name)
    lu.assertFalse(ok, text)
    lu.assertStrContains(err, name)
    lu.assertStrContains(err, expected)
  end)
end

function T.test_a_path_has_a_slash_or_an_ending()
  for name, is in pairs { ["./mine"] = true, ["mine.lua"] = true, ["/a/b.lua"] = true, ["lin-kv"] = false, lua = false } do -- order-free
    lu.assertEquals(user_file.is_path(name), is, name)
  end
end

function T.test_what_is_no_workload()
  refused("return 5", "a workload is a table with generator and check; the file returned 5")
  refused("return", "the file returned nil")
  refused("return {", "cannot load the workload")
  refused("error 'broken'", "broken")
  refused("package.loaded.luaunit = nil require 'luaunit'", "module 'luaunit' not found") -- it is not beside the file
  refused("return { check = print }", "generator: missing")
  refused("return { generator = print }", "check: missing")
  lu.assertErrorMsgContains("/no/such.lua: No such file or directory", user_file.load, "/no/such.lua")
end

function T.test_every_field_is_looked_at()
  local function field(text, expected)
    refused(("return { generator = print, check = print, %s }"):format(text), expected)
  end
  field("chek = 1", "a workload has no field chek; did you mean check?")
  field("7", "a workload has no field 1; there are check")
  field("name = 1", "name: expected a string, got 1")
  field("reusable = 'yes'", 'reusable: expected true or false, got "yes"')
  field("crashes_on_error = 0", "crashes_on_error: expected true or false, got 0")
  field("reply_timeout = 0", "reply_timeout: expected seconds, or a function that returns them, got 0")
  field("idempotent = 'read'", "idempotent: expected the names of operations as keys")
  field("idempotent = { 'read' }", "idempotent: expected the names of operations as keys")
  field("replies = { read = { value = 'any' } }", "replies.read.type: expected the type of the reply")
  field("replies = { read = { type = 'read_ok' } }", "replies.read.fields: expected a table")
  field("replies = { read = 'any' }", "replies.read: expected a schema")
  field("replies = { read = { type = 'r', fields = { x = 'int' } } }", "replies.read.fields.x: expected \"any\"")
  field("replies = { read = { type = 'r', fields = { x = { list = {} } } } }", "replies.read.fields.x: expected \"any\"")
  field("perform = print, request = print", "perform stands instead of request and complete")
  for _, name in ipairs { "request", "complete", "final", "setup", "perform" } do
    field(name .. " = {}", name .. ": expected a function")
  end
end

function T.test_shapes_of_replies()
  with([[return { generator = print, check = print, replies = { read = { type = "r", fields = {
    a = "any", b = { list = "integer" }, c = { map = { list = { pair = { "integer", "any" } } } }, d = { op = { r = "any" } },
  } } } }]], user_file.load)
end

-- A run of a workload in the stand-in for the simulator.
local function run(text, fn)
  with(text, function(name)
    fn(lab_support.new():open(name), name)
  end)
end

function T.test_what_functions_return_is_looked_at()
  run("return { generator = function() return function() return { g = 1 } end end, check = print }", function(lab)
    lu.assertErrorMsgContains("the generator's function returned a table whose f is nil", lab.next, lab, 0)
  end)
  with("return { generator = print, check = print }", function(name)
    local lab = lab_support.new()
    lu.assertErrorMsgContains("generator returned nil; expected a function", lab.open, lab, name)
  end)
  local check = "return { generator = function() return print end, final = function() return 5 end, check = function() return %s end }"
  for returned, expected in pairs { -- order-free
    [""] = "check returned nil",
    ["{}"] = "check returned a table whose valid is nil",
    ["false"] = "check returned false without a reason",
    ["'unknown'"] = "check returned unknown without a reason",
    ["{ valid = true, lines = 'x' }"] = "check: lines: expected a list of strings",
    ["{ valid = true, warnings = { 1 } }"] = "check: warnings: expected a list of strings",
    ["{ valid = true, events = 5 }"] = "check: events: expected a list of indexes",
  } do
    run(check:format(returned), function(lab)
      lu.assertErrorMsgContains(expected, lab.verdict, lab)
      lu.assertErrorMsgContains("final returned 5; expected an operation", lab.final, lab, 0)
    end)
  end
end

local SMALL = [[
return {
  generator = function()
    return function(_, i)
      return ({
        { f = "read" },
        { f = "put", value = { key = "a", to = 1 } },
        { f = "add", value = 5 },
        { f = "list", value = { 1, 2 } },
      })[i + 1]
    end
  end,
  idempotent = { read = true },
  check = function(history)
    return #history < 8, "too much"
  end,
}]]

function T.test_a_small_workload_needs_little()
  run(SMALL, function(lab, name)
    lu.assertEquals(lab.opened, { reply_timeout = 5000000000, final = false })
    lu.assertEquals(lab:next(0), { type = "read" })
    lab:answer(0, { type = "whatever", value = core.array { 3 } })
    lu.assertEquals(lab:last().value, core.array { 3 })
    lu.assertEquals(lab:next(0), { type = "put", key = "a", to = 1 })
    lab:answer(0, { type = "put_ok" })
    lu.assertEquals(lab:last().value, { key = "a", to = 1 })
    lu.assertEquals(lab:next(0), { type = "add", value = 5 })
    lab:fail(0, 13)
    lu.assertEquals(lab:last().type, "info")
    lu.assertEquals(stored.judge(name, lab:history()).valid, true)
    lu.assertEquals(lab:next(0), { type = "list", value = { 1, 2 } })
    lab:answer(0, { type = "list_ok" })
    local verdict = lab:verdict()
    lu.assertEquals(verdict.valid, false)
    lu.assertEquals(verdict.reason, "too much")
    lu.assertNil(lab:next(0)) -- there is nothing more to do
    local judged = stored.judge(name, lab:history())
    lu.assertEquals({ judged.valid, judged.reason }, { false, "too much" })
  end)
end

function T.test_modules_beside_the_file()
  with("return { what = 'beside' }", function(module)
    local name = module:match "([^/]*)%.lua$"
    with(("return { name = require(%q).what, generator = print, check = print }"):format(name), function(workload)
      lu.assertEquals(user_file.load(workload).name, "beside")
    end)
  end)
end

return T
