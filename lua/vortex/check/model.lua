--- Linearizability for models written in Lua. The search is written in C (src/check/search.h) and knows operations and states only as
--- numbers; this file maps these to values. Each pair of state and operation is passed to the model only once.
---
--- A step may lead to several states. The search then continues with the whole set: an order is valid if a state is left at its end.
local core = require "vortex.check.core"
local explain = require "vortex.check.explain"
local vortex = require "vortex.core"

local M = {}

local freeze, thaw, null = core.freeze, core.thaw, vortex.null

--- Whether two values have the same meaning as JSON: array marks are ignored, and nil equals null.
local function same(a, b)
  if type(a) ~= "table" or type(b) ~= "table" then
    return a == b or (a == nil and b == null) or (a == null and b == nil)
  end
  for key, value in pairs(a) do -- order-free
    if not same(value, b[key]) then
      return false
    end
  end
  for key in pairs(b) do -- order-free
    if a[key] == nil then
      return false
    end
  end
  return true
end

--- An operation as a model's step receives it.
---@class vortex.check.Op
---@field f string what was asked for
---@field key any the member `key` of its invocation, which some stored histories have
---@field value any what it was asked with: the value of its invocation
---@field type "ok"|"info"|"fail" "info": nobody knows whether it happened; it may have, here
---@field result any the value of its "ok" event
---@field error any of a failed one
local Op = {}
Op.__index = Op

--- Whether the operation may have returned this value. True if its result is unknown.
---@param value any
---@return boolean
function Op:returned(value)
  return self.type == "info" or (self.type == "ok" and same(self.result, value))
end

M.same = same

-- Assigns numbers from 0 up to texts, and finds the texts by number.
local function new_numbers()
  local ids, texts, count = {}, {}, 0
  return function(text)
    local id = ids[text]
    if not id then
      id = count
      ids[text], texts[id] = id, text
      count = count + 1
    end
    return id
  end, texts
end

-- Operations with equal texts have equal effects.
local function text_of(op)
  local parts = { op.type, op.f, freeze(op.key, "key"), freeze(op.value, "value"), freeze(op.result, "result"), freeze(op.error, "error") }
  return table.concat(parts, "\0")
end

-- Returns the function that the search calls once for each operation: the operation's number by its effect.
local function operations(model, history, opts)
  local number = new_numbers()
  local key_number, keys = new_numbers()
  local ops = {}

  local function read(invoked, completed)
    local invocation, completion = history[invoked], history[completed]
    local outcome = completion and completion.type or "info"
    if outcome == "fail" and not (model.failures and opts.failed == "observed") then
      return nil
    end
    local op = { f = invocation.f, key = invocation.key, value = invocation.value, type = outcome }
    if outcome == "ok" then
      op.result = completion.value
    elseif outcome == "fail" then
      op.error = completion.error
    end
    local effect = number(text_of(op))
    ops[effect] = ops[effect] or setmetatable(op, Op)
    local key = 0
    if model.key then
      local value = model.key(ops[effect])
      if value == nil then
        error(("the model's key is nil for a %s"):format(op.f), 0)
      end
      key = key_number(freeze(value, "key"))
    end
    return key, effect, model.read_only and model.read_only[op.f]
  end

  return ops, keys, read
end

local function objection(op, results)
  local expected = "; expected true or false, and the next state if it is another one"
  return ("the model's step returned %s for a %s%s"):format(results, op.f, expected)
end

local function transitions(model, ops, keys)
  local number, states = new_numbers()
  local ids, sets = {}, {} -- sets of state numbers, ascending

  local function set_of(members)
    local text = #members == 1 and members[1] or table.concat(members, " ")
    local id = ids[text]
    if not id then
      id = #sets
      ids[text], sets[id + 1] = id, members
    end
    return id
  end

  local function init(key)
    local state = model.init
    if type(state) == "function" then
      state = state(keys[key] and thaw(keys[key]))
    end
    if state == nil then
      state = null
    end
    return set_of { number(freeze(state, "state")) }
  end

  -- Adds the states to which an operation may lead.
  local function collect(op, state, has, members)
    local function add(next_state)
      local id = number(freeze(next_state, "state"))
      if not has[id] then
        has[id], members[#members + 1] = true, id
      end
    end
    local results = table.pack(model.step(state, op))
    if type(results[1]) ~= "boolean" then
      error(objection(op, type(results[1])), 0)
    elseif results[1] and results.n == 1 then
      add(state) -- modified by the step
    end
    for i = 2, results[1] and results.n or 1 do
      if results[i] == nil then
        error(objection(op, "nil as a state"), 0)
      end
      add(results[i])
    end
  end

  local function step(set, effect)
    local has, members = {}, {}
    for _, state in ipairs(sets[set + 1]) do
      collect(ops[effect], thaw(states[state]), has, members)
    end
    table.sort(members)
    return #members > 0 and set_of(members) or nil
  end

  -- The values of several sets without duplicates.
  local function values(of)
    local has, list = {}, {}
    for _, set in ipairs(of) do
      for _, state in ipairs(sets[set + 1]) do
        if not has[state] then
          has[state], list[#list + 1] = true, thaw(states[state])
        end
      end
    end
    return list
  end

  return init, step, values
end

--- See vortex.check.linearizable.
---@param model vortex.Model
---@param history vortex.Event[]
---@param opts vortex.ModelOptions
---@return vortex.ModelResult
function M.linearizable(model, history, opts)
  local ops, keys, read = operations(model, history, opts)
  local init, step, values = transitions(model, ops, keys)
  local result = core.search(history, { budget = opts.budget, read = read, init = init, step = step })
  local function key_of(id)
    return model.key and thaw(keys[id]) or nil
  end
  for _, failure in ipairs(result.failures) do
    failure.key = key_of(failure.key)
    failure.states = values(failure.states)
  end
  for i, id in ipairs(result.unknown) do
    result.unknown[i] = key_of(id) or null
  end
  return explain.explain(result, history, opts)
end

return M
