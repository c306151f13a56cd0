-- What scripts/bench --cluster runs in the background: started here, and ended at the latest when this process ends.
local tools = require "tools"

local M = {}

local running = {} -- process ids

---Starts a program in the background. Returns its process id.
function M.start(log, format, ...)
  local pid = tools.run("%s >>%s 2>&1 </dev/null & echo $!", string.format(format, ...), log):match "%d+"
  running[#running + 1] = pid
  return pid
end

---Ends what was started, and waits for it.
function M.stop()
  if running[1] then
    local pids = table.concat(running, " ")
    running = {}
    os.execute(("kill %s; for p in %s; do tail --pid=$p -f /dev/null; done"):format(pids, pids))
  end
end

-- Also when something fails.
setmetatable(M, { __gc = M.stop })

function M.ports(first)
  return { first, first + 1, first + 2 }
end

---For clients of others: "127.0.0.1:23100,…".
function M.addresses(ports)
  return "127.0.0.1:" .. table.concat(ports, ",127.0.0.1:")
end

---Starts `count` members of vortex-lua that run `script`, and waits until they serve. Returns the ports for clients, and the process ids.
function M.members(o, folder, first_port, count, script)
  local names, clients, pids = {}, {}, {}
  for i = 1, count do
    names[i] = ("n%d=127.0.0.1:%d"):format(i, first_port + i - 1)
    clients[i] = first_port + 10 + i - 1
  end
  for i = 1, count do
    pids[i] = M.start(("%s/n%d.log"):format(folder, i), "%s serve --id n%d --cluster %s --data %s/n%d --client 127.0.0.1:%d %s",
      o.vortex, i, table.concat(names, ","), folder, i, clients[i], script)
  end
  M.call(o, clients[1], { type = "write", key = 0, value = 0 })
  return clients, pids
end

---Runs load.c or others.go. Times are in microseconds.
function M.load(format, ...)
  local rate, errors, p50, p99, max = tools.run(format, ...):match "(%d+) (%d+) (%d+) (%d+) (%d+)"
  return { rate = tonumber(rate), errors = tonumber(errors), p50 = tonumber(p50), p99 = tonumber(p99), max = tonumber(max) }
end

---A request to a member, which must succeed.
function M.call(o, port, body)
  tools.run("%s call --timeout 120 127.0.0.1:%d '%s' >/dev/null", o.vortex, port, require("cjson").encode(body))
end

return M
