--- The vortex module: a node of a distributed system, for scripts.
---
---   local vortex = require "vortex"
---
---   vortex.on("echo", function(msg)
---     return { echo = msg.body.echo }
---   end)
local core = require "vortex.core"
local order = require "vortex.order"

-- Returns a function that loads its module at the first call. Few scripts use much of the library, and a simulated cluster holds it in
-- memory once for each node. It makes a tail call, so that errors still name the script's line.
---@param module string
---@param field string
---@return function
local function later(module, field)
  local fn
  return function(...)
    fn = fn or require(module)[field]
    return fn(...)
  end
end

---@param module string
---@param fields string[]
---@return table<string, function>
local function all_later(module, fields)
  local functions = {}
  for _, field in ipairs(fields) do
    functions[field] = later(module, field)
  end
  return functions
end

---@class vortex
---@field id string this node; known from init on
---@field ids string[] all nodes, in the order that all nodes were given; known from init on
---@field peers string[] all nodes but this one; known from init on
---@field rpc_all fun(dests: string[], body: vortex.Body, opts?: vortex.RpcAllOptions): table, table
---@field try_rpc_all fun(dests: string[], body: vortex.Body, opts?: vortex.RpcAllOptions): table?, table
---@field mutex fun(): vortex.Mutex
---@field kv fun(service: "lin-kv"|"seq-kv"|"lww-kv"): vortex.Kv
---@field tso fun(opts?: vortex.RpcOptions): integer
---@field try_tso fun(opts?: vortex.RpcOptions): integer?, vortex.Error?
---@field raft fun(options: vortex.Raft.Options): vortex.Raft
---@field set fun(elements?: vortex.Scalar[]|vortex.Set): vortex.Set
---@field topology vortex.topology
---@field check vortex.check
---@field sim vortex.sim
---@field log vortex.log
local M = {
  -- handlers and hooks
  on = core.on,
  on_init = core.on_init,
  on_exit = core.on_exit,

  -- messages
  send = core.send,
  broadcast = core.broadcast,
  rpc = core.rpc,
  try_rpc = core.try_rpc,
  rpc_all = later("vortex.quorum", "rpc_all"),
  try_rpc_all = later("vortex.quorum", "try_rpc_all"),
  error = core.error,

  -- tasks and time
  spawn = core.spawn,
  sleep = core.sleep,
  after = core.after,
  every = core.every,
  now = core.now,
  mutex = later("vortex.mutex", "new"),

  -- replicated state machines
  raft = later("vortex.raft", "new"),
  map = core.map,

  -- services
  kv = later("vortex.kv", "new"),
  tso = later("vortex.tso", "tso"),
  try_tso = later("vortex.tso", "try_tso"),

  -- values
  array = core.array,
  object = core.object,
  null = core.null,
  json = { encode = core.encode, decode = core.decode },

  -- simulator only
  sim = all_later("vortex.sim", { "always", "sometimes", "reachable", "expect", "buggify" }),

  -- checkers for histories
  check = all_later("vortex.check", { "linearizable", "cas_register", "set_full", "counter", "kafka", "transactions", "quantiles" }),

  -- tools for distributed algorithms
  set = later("vortex.set", "new"),
  crdt = require "vortex.crdt",
  topology = all_later("vortex.topology", { "line", "ring", "grid", "tree", "star", "full", "sqrt" }),
  unique_id = require "vortex.unique_id",
  sorted_pairs = order.sorted_pairs,
  log = all_later("vortex.log", { "debug", "info", "warn", "error", "text" }),
}

core.set_module(M)
if core.check then
  require("vortex.check_replies").install(core.check)
end

return M
