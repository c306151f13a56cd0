--- The workload g-set: elements added to a set must finally be on every node.
local schema = require "vortex.schema"
local set_check = require "vortex.lab.set_check"

local M = {
  name = "g-set",
  replies = schema.workloads["g-set"],
  reusable = false,
  packs = "set",
  crashes_on_error = true,
  idempotent = {},
}

function M.generator()
  local element = -1
  return function(_, _, rand)
    if rand(2) == 0 then
      return { f = "read" }
    end
    element = element + 1
    return { f = "add", value = element }
  end
end

function M.final()
  return { f = "read" }
end

function M.request(op)
  if op.f == "read" then
    return { type = "read" }
  end
  return { type = "add", element = op.value }
end

function M.complete(op, body)
  if op.f == "read" then
    return body.value
  end
  return op.value
end

function M.check(history, test)
  return set_check.check(history, test, "add")
end

return M
