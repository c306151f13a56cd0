-- `vortex-lua check` on large histories, from the file to the verdict: processor time and peak memory, beside Porcupine if it is given.
local register_history = require "register_history"
local tools = require "tools"

local M = {}

-- For Porcupine, whose search has no budget.
local LIMITS = "prlimit --core=0 --cpu=30 --data=2000000000"

local HISTORIES = {
  { what = "5 values", count = 1000, clients = 30, values = 5 },
  { what = "5 values, a stale read", count = 1000, clients = 30, values = 5, stale = true },
  { what = "5 values", count = 50000, clients = 5, values = 5 },
  { what = "distinct values", count = 1000000, clients = 50, values = 0 },
  { what = "distinct values, a stale read", count = 1000000, clients = 50, values = 0, stale = true },
  { what = "5 values", count = 1000000, clients = 50, values = 5 },
  { what = "5 values, a stale read", count = 1000000, clients = 50, values = 5, stale = true },
  { what = "5 values", count = 1600000, clients = 1, values = 5 },
  { what = "txn-list-append", count = 500000, clients = 10, write = "append" },
  { what = "txn-rw-register", count = 500000, clients = 10, write = "w" },
}

---@param self { vortex: string, work: string, quick: boolean, porcupine: string? }
function M.measure(self)
  if self.porcupine and not tools.has("test -x " .. self.porcupine) then
    tools.fail("--porcupine: %s is no program", self.porcupine)
  end
  local driver, file = tools.driver(self.work), self.work .. "/history.jsonl"
  local lines = { { "history", "operations", "clients", "s", "MB", "bytes/op", "Porcupine s", "MB" } }
  local rows = {}

  -- Returns nothing unless the command gives the right verdict.
  local function cost(command, shape)
    local _, cpu, status, kb = driver("cost %s/out sh -c '%s %s 2>&1; exit $?'", self.work, command, file)
    return status == (shape.stale and 1 or 0) and { seconds = cpu, mb = kb * 1024 / 1e6 } or nil
  end

  for i, shape in ipairs(HISTORIES) do
    shape.count = self.quick and math.min(shape.count, 50000) or shape.count
    tools.note("check: %d operations, %s", shape.count, shape.what)
    if shape.write then
      tools.run("lua5.4 tests/bench/make_txns.lua %d %s >%s", shape.count, shape.write, file)
    else
      register_history(file, shape)
    end
    local ours = cost(("%s check -w %s"):format(self.vortex, shape.write and shape.what or "lin-kv"), shape)
      or tools.fail("not the right verdict on %s", file)
    local compares = self.porcupine and not shape.write
    local theirs = compares and cost(LIMITS .. " " .. self.porcupine, shape) or nil
    rows[i] = { history = shape, ours = ours, porcupine = theirs }
    lines[i + 1] = {
      shape.what, tostring(shape.count), tostring(shape.clients),
      tools.number(ours.seconds), tools.number(ours.mb), ("%.0f"):format(ours.mb * 1e6 / shape.count),
      compares and not theirs and "no verdict" or tools.number(theirs and theirs.seconds), tools.number(theirs and theirs.mb),
    }
  end
  os.remove(file)
  tools.print_table(lines, { false, true, true, true, true, true, true, true })
  return rows
end

return M
