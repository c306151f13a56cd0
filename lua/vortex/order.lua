--- A fixed order for keys and elements. The order of `pairs` differs between processes, so all code whose result depends on the order, or
--- is sent, uses `sorted_pairs` instead.
local M = {}

local type = type

local RANK = { boolean = 1, number = 2, string = 3 }

--- Compares by type (false, true, numbers, strings), then by value. Strings are compared by bytes in the C locale.
---@param a boolean|number|string
---@param b boolean|number|string
---@return boolean before
function M.less(a, b)
  local kind = type(a)
  if kind ~= type(b) then
    return RANK[kind] < RANK[type(b)]
  elseif kind == "boolean" then
    return not a and b
  end
  return a < b
end

--- Whether a value can be ordered.
---@param value any
---@return boolean
function M.has(value)
  return RANK[type(value)] ~= nil
end

--- Iterates over a table in the order of its keys. Keys added during the loop are not visited, and removed ones are skipped. Raises if a
--- key is neither a boolean, a number nor a string.
---@generic K, V
---@param t table<K, V>
---@return fun(): K, V
function M.sorted_pairs(t)
  local keys, count, kind, less = {}, 0, nil, nil -- only numbers or only strings are sorted by `<`, which is much faster
  for key in pairs(t) do -- order-free: sorted below
    local own = type(key)
    if own ~= kind then
      if not RANK[own] then
        error(("sorted_pairs: a key of type %s has no order"):format(own), 2)
      end
      kind, less = own, (kind or own == "boolean") and M.less or nil
    end
    count = count + 1
    keys[count] = key
  end
  table.sort(keys, less)
  local i = 0
  return function()
    local key, value
    repeat
      i = i + 1
      key = keys[i]
      value = t[key]
    until key == nil or value ~= nil
    return key, value
  end
end

return M
