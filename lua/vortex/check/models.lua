--- Models of common objects for vortex.check.linearizable, to use directly or as examples.
local core = require "vortex.check.core"
local same = require("vortex.check.model").same
local null = require("vortex.core").null

local M = {}

--- A register: read; write (a value); cas (from and to).
---@type vortex.Model
M.register = {
  failures = true,
  read_only = { read = true },
  init = null,
  step = function(value, op)
    if op.type == "fail" then
      return not (op.f == "cas" and core.is_mismatch(op.error) and same(value, op.value[1]))
    elseif op.f == "read" then
      return op:returned(value)
    elseif op.f == "write" then
      return true, op.value
    end
    return same(value, op.value[1]), op.value[2]
  end,
}

--- Strings by the `key` of the operation, empty at first: get; put (a string); append (a string).
---@type vortex.Model
M.strings = {
  read_only = { get = true },
  init = "",
  key = function(op)
    return op.key or null
  end,
  step = function(text, op)
    if op.f == "get" then
      return op:returned(text) or (text == "" and op:returned(nil))
    elseif type(op.value) ~= "string" then
      error(("the value of a %s is not a string"):format(op.f), 0)
    end
    return true, op.f == "append" and text .. op.value or op.value
  end,
}

--- A queue: enqueue (a value); dequeue, which returns the oldest one, or null if there is none.
---@type vortex.Model
M.queue = {
  init = {},
  step = function(queue, op)
    if op.f == "enqueue" then
      queue[#queue + 1] = op.value
      return true
    end
    return op:returned(table.remove(queue, 1))
  end,
}

-- An order of all values: by type; numbers and strings as usual, others by their encoding.
local function precedes(a, b)
  if type(a) ~= type(b) then
    return type(a) < type(b)
  elseif type(a) == "number" or type(a) == "string" then
    return a < b
  end
  return core.freeze(a, "value") < core.freeze(b, "value")
end

--- A bag: like a queue, but remove returns any of its values.
---@type vortex.Model
M.bag = {
  init = {},
  step = function(bag, op)
    if op.f == "add" then
      bag[#bag + 1] = op.value
      table.sort(bag, precedes) -- sorted, so that equal bags are equal states
      return true
    end
    local after = {}
    for i, value in ipairs(bag) do
      if op:returned(value) then
        after[#after + 1] = table.move(bag, i + 1, #bag, i, table.move(bag, 1, i - 1, 1, {}))
      end
    end
    return #after > 0 or (#bag == 0 and op:returned(nil)), table.unpack(after)
  end,
}

--- A lock: acquire, release.
---@type vortex.Model
M.lock = {
  init = false,
  step = function(held, op)
    local acquires = op.f == "acquire"
    return held ~= acquires, acquires
  end,
}

--- A bank whose accounts have these initial balances: transfer ({ from =, to =, amount = }) must not overdraw; read returns all balances by
--- account.
---@param balances table<string, integer>
---@return vortex.Model
function M.bank(balances)
  return {
    read_only = { read = true },
    init = balances,
    step = function(accounts, op)
      if op.f == "read" then
        return op:returned(accounts)
      end
      local move = op.value
      accounts[move.from] = accounts[move.from] - move.amount
      accounts[move.to] = accounts[move.to] + move.amount
      return accounts[move.from] >= 0
    end,
  }
end

return M
