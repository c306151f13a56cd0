-- The nodes of tests/programs on virtual time: what a run costs in each language, processes and tracer together.
local tools = require "tools"

local M = {}

local LOAD = "--seed 1 --rate 10 --time-limit 60"

local NODES = {
  { "C", "counter.c", "g-counter", 1, needs = "cc", build = "cc -O2 -o %s %s" },
  { "Bash", "unique_ids.sh", "unique-ids", 3, needs = "bash" },
  { "Python", "broadcast.py", "broadcast", 3, needs = "python3" },
  { "Go", "broadcast.go", "broadcast", 3, needs = "go", build = "go build -o %s %s" },
  { "JavaScript", "lin_kv.js", "lin-kv", 3, needs = "node" },
  { "Ruby", "kafka.rb", "kafka", 1, needs = "ruby" },
}

-- Medians of real and processor seconds, the peak memory of the largest process, and the virtual seconds.
local function cost(self, options)
  local driver = tools.driver(self.work)
  local reals, cpus, kb = {}, {}, nil
  for i = 1, self.quick and 1 or 5 do
    local status
    -- The system's interpreters come first: the shim of a version manager takes longer than a run.
    reals[i], cpus[i], status, kb = driver('cost %s/out env PATH="/usr/bin:$PATH" %s test %s', self.work, self.vortex, options)
    if status ~= 0 and status ~= 2 then
      tools.fail("exit status %d: test %s", status, options)
    end
  end
  local virtual = tools.read(self.work .. "/out"):match "([%d.]+) s virtual" or tools.fail "there is no virtual time on this machine"
  return { real = tools.median(reals), cpu = tools.median(cpus), mb = kb * 1024 / 1e6, virtual = tonumber(virtual) }
end

---@param self { vortex: string, work: string, quick: boolean }
function M.measure(self)
  local lines = { { "language", "workload", "nodes", "start, CPU s", "MB", "virtual s/s", "virtual s/CPU s", "runs/CPU min" } }
  local rows = {}
  for _, node in ipairs(NODES) do
    local language, file, workload, count = table.unpack(node)
    if tools.has("command -v " .. node.needs) then
      local program = node.build and self.work .. "/program" or "tests/programs/" .. file
      if node.build then
        os.remove(program)
        tools.run(node.build, program, "tests/programs/" .. file)
      end
      local options = ("%s -w %s --node-count %d --bin %s"):format(LOAD, workload, count, program)
      local start, run = cost(self, options .. " --until 0.001"), cost(self, options)
      rows[#rows + 1] = { language = language, start = start, run = run }
      lines[#lines + 1] = {
        language, workload, tostring(count), tools.number(start.cpu), tools.number(run.mb),
        tools.number(run.virtual / run.real), tools.number(run.virtual / run.cpu), tools.number(60 / run.cpu),
      }
    else
      tools.note("programs: %s is left out, since %s is not installed", language, node.needs)
    end
  end
  tools.print_table(lines, { false, false, true, true, true, true, true, true })
  return rows
end

return M
