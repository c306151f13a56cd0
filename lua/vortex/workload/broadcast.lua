--- The workload broadcast: a message sent to one node must reach all nodes and never be lost.
local core = require "vortex.core"
local schema = require "vortex.schema"
local set_check = require "vortex.lab.set_check"
local topology = require "vortex.topology"

local M = {
  name = "broadcast",
  replies = schema.workloads["broadcast"],
  reusable = false,
  packs = "set",
  idempotent = { read = true },
}

local function line(nodes)
  return #nodes < 2 and core.object {} or topology.line(nodes) -- Maelstrom's line topology is empty for a single node
end

local function tree(fanout)
  return function(nodes)
    return topology.tree(nodes, fanout)
  end
end

local TOPOLOGIES = {
  line = line,
  grid = topology.grid,
  tree = tree(2),
  tree2 = tree(2),
  tree3 = tree(3),
  tree4 = tree(4),
  total = topology.full,
}

--- Returns the neighbours of every node. Raises if the topology does not exist.
---@param name? string default grid
---@param nodes string[]
---@return vortex.Topology
function M.topology(name, nodes)
  local make = TOPOLOGIES[name or "grid"]
  if not make then
    error(("no topology %q; there are grid, line, tree, tree2, tree3, tree4 and total"):format(name), 0)
  end
  return make(nodes)
end

function M.setup(test)
  test.topology_request = test.topology_request or { type = "topology", topology = M.topology(test.topology, test.nodes) }
  return test.topology_request
end

function M.generator(test)
  M.setup(test) -- called here so that an invalid topology raises before the run begins
  local element = -1
  return function(_, _, rand)
    if rand(2) == 0 then
      return { f = "read" }
    end
    element = element + 1
    return { f = "broadcast", value = element }
  end
end

function M.final()
  return { f = "read", final = true }
end

function M.request(op)
  if op.f == "read" then
    return { type = "read" }
  end
  return { type = "broadcast", message = op.value }
end

function M.complete(op, body)
  if op.f == "read" then
    return body.messages
  end
  return op.value
end

function M.check(history, test)
  return set_check.check(history, test, "broadcast")
end

return M
