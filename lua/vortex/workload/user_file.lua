--- Loads a user's workload from a file: `-w ./mine.lua`. Its fields are validated when it is loaded, and the results of its functions at
--- each call, so that an error names the place of the mistake.
local suggest = require "vortex.suggest"
local order = require "vortex.order"
local schema = require "vortex.schema"

local M = {}

local function is_a(kind, text)
  return function(value)
    return type(value) ~= kind and text or nil
  end
end

local a_function = is_a("function", "a function")

local function a_timeout(value)
  local good = type(value) == "function" or (type(value) == "number" and value > 0 and value < math.huge)
  return not good and "seconds, or a function that returns them" or nil
end

local function names(value)
  local text = "the names of operations as keys, as in { read = true }"
  if type(value) ~= "table" then
    return text
  end
  for name, is in pairs(value) do -- order-free
    if type(name) ~= "string" or is ~= true then
      return text
    end
  end
end

local function schemas(value)
  if type(value) ~= "table" then
    return "a schema for each type of request, as in { read = { type = \"read_ok\", fields = { value = \"any\" } } }"
  end
  for name, reply in order.sorted_pairs(value) do
    local wrong, where = schema.reject_reason(reply)
    if wrong then
      return wrong, (".%s%s"):format(name, where)
    end
  end
end

-- Validates fields: each function returns the expected kind of value and the path below the field.
local FIELDS = {
  check = a_function,
  complete = a_function,
  crashes_on_error = is_a("boolean", "true or false"),
  final = a_function,
  generator = a_function,
  idempotent = names,
  name = is_a("string", "a string"),
  packs = function(value)
    return value ~= "set" and value ~= "log" and '"set" or "log"' or nil
  end,
  perform = a_function,
  replies = schemas,
  reply_timeout = a_timeout,
  request = a_function,
  reusable = is_a("boolean", "true or false"),
  setup = a_function,
}

local function describe(value)
  if type(value) == "string" then
    return ("%q"):format(value)
  end
  return type(value) == "table" and "a table" or type(value) == "function" and "a function" or tostring(value)
end

local function check_fields(path, workload)
  if type(workload) ~= "table" then
    error(("%s: a workload is a table with generator and check; the file returned %s"):format(path, describe(workload)), 0)
  end
  local known = {}
  for name in order.sorted_pairs(FIELDS) do
    known[#known + 1] = name
  end
  for name, value in order.sorted_pairs(workload) do
    local field = FIELDS[name]
    if not field then
      error(("%s: a workload has no field %s; %s"):format(path, name, suggest.advice(tostring(name), known)), 0)
    end
    local wrong, where = field(value)
    if wrong then
      local got = type(value) == "table" and "" or ", got " .. describe(value)
      error(("%s: %s%s: expected %s%s"):format(path, name, where or "", wrong, got), 0)
    end
  end
  for _, name in ipairs { "generator", "check" } do
    if workload[name] == nil then
      error(("%s: %s: missing; a workload needs this function"):format(path, name), 0)
    end
  end
  if workload.perform and (workload.request or workload.complete) then
    error(("%s: perform stands instead of request and complete, not beside them"):format(path), 0)
  end
end

-- ---- results of its functions ----

local function checked_op(path, who, op)
  if not op then
    return op
  elseif type(op) ~= "table" or type(op.f) ~= "string" then
    local got = type(op) == "table" and "a table whose f is " .. describe(op.f) or describe(op)
    error(('%s: %s returned %s; expected an operation, such as { f = "read" }'):format(path, who, got), 0)
  end
  return op
end

local function generator_of(path, generator)
  return function(test)
    local generate = generator(test)
    if type(generate) ~= "function" then
      local text = "%s: generator returned %s; expected a function that makes the operations, one with each call"
      error(text:format(path, describe(generate)), 0)
    end
    return function(client, i, rand)
      return checked_op(path, "the generator's function", generate(client, i, rand))
    end
  end
end

local function is_list(value, is_item)
  for _, item in ipairs(type(value) == "table" and value or { false }) do
    if not is_item(item) then
      return false
    end
  end
  return true
end

local function is_string(value)
  return type(value) == "string"
end

local function is_integer(value)
  return math.type(value) == "integer"
end

-- Converts the three forms that `check` may return: a verdict, a verdict and a reason, or a complete result.
local function result_of(path, valid, reason)
  local result = type(valid) == "table" and valid or { valid = valid, reason = reason }
  if type(result.valid) ~= "boolean" and result.valid ~= "unknown" then
    local text = '%s: check returned %s; expected true, false or "unknown", and a reason if it is not true; or a table with these'
    error(text:format(path, type(valid) == "table" and "a table whose valid is " .. describe(result.valid) or describe(valid)), 0)
  end
  result.kind = result.valid == false and (result.kind or "check") or nil
  if result.valid == true then
    result.reason = ""
  elseif type(result.reason) ~= "string" or result.reason == "" then
    error(("%s: check returned %s without a reason; expected a line of text"):format(path, tostring(result.valid)), 0)
  end
  for _, field in ipairs { "lines", "warnings" } do
    result[field] = result[field] or {}
    if not is_list(result[field], is_string) then
      error(("%s: check: %s: expected a list of strings"):format(path, field), 0)
    end
  end
  if result.events and not is_list(result.events, is_integer) then
    error(("%s: check: events: expected a list of indexes"):format(path), 0)
  end
  return result
end

-- ---- loading ----

local function run(path)
  local folder = path:match "^(.*)/[^/]*$" or "."
  -- only modules beside the file, since others could change between runs
  package.path = ("%s/?.lua;%s/?/init.lua"):format(folder, folder)
  local chunk, why = loadfile(path, "t")
  if not chunk then
    error(("cannot load the workload %s: %s"):format(path, why:gsub("^cannot open .*: ", "")), 0)
  end
  local ok, workload = xpcall(chunk, debug.traceback, path)
  if not ok then
    error(("the workload %s raised an error when it was loaded: %s"):format(path, workload), 0)
  end
  return workload
end

--- Whether the argument of `-w` is a file, not a name.
---@param name string
---@return boolean
function M.is_path(name)
  return name:find("/", 1, true) ~= nil or name:find "%.lua$" ~= nil
end

--- Loads a workload. Raises a line of text if the file is not a valid one.
---@param path string
---@return vortex.Workload
function M.load(path)
  local given = run(path)
  check_fields(path, given)
  local workload = {}
  for name, value in pairs(given) do -- order-free
    workload[name] = value
  end
  workload.name = workload.name or path:match "([^/]*)$":gsub("%.lua$", "")
  workload.replies = workload.replies or {}
  workload.idempotent = workload.idempotent or {}
  workload.generator = generator_of(path, given.generator)
  workload.check = function(history, test)
    return result_of(path, given.check(history, test))
  end
  if given.final then
    workload.final = function(test, client, i)
      return checked_op(path, "final", given.final(test, client, i))
    end
  end
  return workload
end

return M
