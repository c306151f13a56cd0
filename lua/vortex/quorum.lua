--- Sends one request to many nodes and returns as soon as enough have replied.
local core = require "vortex.core"

local M = {}

local type, pcall = type, pcall

local UNAVAILABLE = 11

---@class vortex.RpcAllOptions: vortex.RpcOptions
---@field need? integer how many replies are enough; default: all

local checked = {} -- a copy of the last valid destinations: most calls have the same

local function are_checked(dests)
  for i = 1, #dests do
    if checked[i] == nil or dests[i] ~= checked[i] then
      return false
    end
  end
  return true
end

local function check_arguments(dests, need)
  if type(dests) ~= "table" then
    error(("rpc_all: a list of node ids expected, not a %s"):format(type(dests)), 3)
  end
  if not are_checked(dests) then
    local seen = {}
    for i = 1, #dests do
      local dest = dests[i]
      if type(dest) ~= "string" then
        error(("rpc_all: destination %d is a %s, not a node id"):format(i, type(dest)), 3)
      elseif seen[dest] then
        error(("rpc_all: %s is named twice"):format(dest), 3)
      end
      seen[dest] = true
    end
    checked = table.move(dests, 1, #dests, 1, {})
  end
  if math.type(need) ~= "integer" or need < 0 or need > #dests then
    error(("rpc_all: need is %s of %d destinations"):format(tostring(need), #dests), 3)
  end
end

local function out_of_reach(dests, need, replies, errors)
  local answered, failures = 0, {}
  for _, dest in ipairs(dests) do
    if replies[dest] then
      answered = answered + 1
    elseif errors[dest] then
      failures[#failures + 1] = dest .. ": " .. tostring(errors[dest])
    end
  end
  local outcome = ("rpc_all: %d of %d answered, %d needed"):format(answered, #dests, need)
  local text = outcome .. "; " .. table.concat(failures, "; ")
  -- Some nodes may have carried out the request, so the error is not definite.
  return core.error_new(UNAVAILABLE, text, { remote = true, definite = false, replies = replies, errors = errors })
end

---@param dests string[]
---@param body vortex.Body
---@param opts? vortex.RpcAllOptions
---@return table<string, vortex.Body>? replies
---@return table<string, vortex.Error>|vortex.Error errors by node; if there are no replies, the one error that says so
function M.try_rpc_all(dests, body, opts)
  local need = opts and opts.need or type(dests) == "table" and #dests or 0
  check_arguments(dests, need)
  local replies, errors = {}, {}
  local missing, spare = need, #dests - need
  core.check_wait "rpc_all"
  local caller, settled, waiting = core.task(), need == 0, false
  local mistake -- a request that could not be sent is the caller's mistake, and raises there

  local function ask(dest)
    local sent, reply, err = pcall(core.try_rpc, dest, body, opts)
    if not sent and settled then
      core.log("error", ("rpc_all: %s"):format(reply)) -- the caller has returned already
      return
    elseif not sent then
      mistake, settled = mistake or reply, true
      if waiting then
        core.unpark(caller, true)
      end
      return
    end
    if settled then
      return -- the caller already has the result, which must not change any more
    elseif reply then
      replies[dest], missing = reply, missing - 1
    else
      errors[dest], spare = err, spare - 1
    end
    settled = missing == 0 or spare < 0
    if settled and waiting then
      core.unpark(caller, true)
    end
  end

  for i = 1, #dests do
    core.spawn(ask, dests[i])
  end
  if not settled then
    waiting = true
    local ok, err = core.park()
    waiting = false
    if not ok then
      settled = true
      return nil, err
    end
  end
  if mistake then
    error("rpc_all: " .. tostring(mistake):gsub("^try_rpc: ", ""), 0)
  end
  if missing > 0 then
    return nil, out_of_reach(dests, need, replies, errors)
  end
  return replies, errors
end

--- Sends a request to every destination. As soon as `need` of them have replied, returns the replies by node id, and the errors received
--- until then. Raises as soon as too many have failed (11, but not definite, since some nodes may have carried out the request); the error
--- has both tables as `replies` and `errors`.
---@param dests string[]
---@param body vortex.Body
---@param opts? vortex.RpcAllOptions
---@return table<string, vortex.Body> replies
---@return table<string, vortex.Error> errors
function M.rpc_all(dests, body, opts)
  local replies, errors = M.try_rpc_all(dests, body, opts)
  if not replies then
    error(errors, 0)
  end
  return replies, errors --[[@as table<string, vortex.Error>]]
end

return M
