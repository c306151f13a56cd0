-- The systems that cluster.lua compares. Each function starts three members on loopback, and returns the command that puts load on them.
local running = require "running"
local tools = require "tools"

local PORT = 23100

local function write_file(path, lines)
  local file <close> = assert(io.open(path, "w"))
  file:write(table.concat(lines, "\n"), "\n")
  return path
end

local systems = {}

function systems.vortex(o, folder)
  local list = table.concat(running.members(o, folder, PORT, 3, "examples/lin_kv.lua"), ",")
  return ("%s/load %s"):format(o.work, list)
end

function systems.etcd(o, folder)
  local peers, clients, cluster = running.ports(PORT + 20), running.ports(PORT + 30), {}
  for i = 1, 3 do
    cluster[i] = ("e%d=http://127.0.0.1:%d"):format(i, peers[i])
  end
  for i = 1, 3 do
    local client, peer = "http://127.0.0.1:" .. clients[i], "http://127.0.0.1:" .. peers[i]
    running.start(("%s/e%d.log"):format(folder, i),
      "etcd --name e%d --data-dir %s/e%d --listen-client-urls %s --advertise-client-urls %s --listen-peer-urls %s "
        .. "--initial-advertise-peer-urls %s --initial-cluster %s --initial-cluster-state new",
      i, folder, i, client, client, peer, peer, table.concat(cluster, ","))
  end
  tools.run("for i in $(seq 100); do ETCDCTL_API=3 etcdctl --endpoints=%s put a b && exit 0; sleep 0.2; done; exit 1",
    running.addresses(clients))
  return ("%s/others etcd %s"):format(o.work, running.addresses(clients))
end

function systems.nats(o, folder)
  local peers, clients, routes = running.ports(PORT + 40), running.ports(PORT + 50), {}
  for i = 1, 3 do
    routes[i] = ("nats://127.0.0.1:%d"):format(peers[i])
  end
  for i = 1, 3 do
    local path = write_file(("%s/s%d.conf"):format(folder, i), {
      "server_name: s" .. i, "listen: 127.0.0.1:" .. clients[i], ("jetstream { store_dir: %s/s%d }"):format(folder, i),
      ("cluster { name: bench, listen: 127.0.0.1:%d, routes: [%s] }"):format(peers[i], table.concat(routes, ", ")),
    })
    running.start(("%s/s%d.log"):format(folder, i), "nats-server -c %s", path)
  end
  return ("%s/others nats %s"):format(o.work, running.addresses(clients))
end

-- Every server syncs each write (appendfsync always). Writes go to the primary: replicas forward none.
function systems.redis(o, folder)
  local ports = running.ports(PORT + 60)
  for i = 1, 3 do
    local data = ("%s/r%d"):format(folder, i)
    tools.run("mkdir %s", data)
    running.start(data .. ".log",
      "redis-server --bind 127.0.0.1 --port %d --dir %s --save '' --appendonly yes --appendfsync always --repl-diskless-sync-delay 0 %s",
      ports[i], data, i > 1 and "--replicaof 127.0.0.1 " .. ports[1] or "")
  end
  return ("%s/others redis 127.0.0.1:%d"):format(o.work, ports[1])
end

-- It syncs by default (forceSync). Its web server would listen on all addresses, and it would take only 60 connections from one.
function systems.zookeeper(o, folder)
  local peers, elections, clients = running.ports(PORT + 70), running.ports(PORT + 80), running.ports(PORT + 90)
  for i = 1, 3 do
    local data = ("%s/z%d"):format(folder, i)
    tools.run("mkdir %s", data)
    write_file(data .. "/myid", { i })
    local lines = {
      "tickTime=2000", "initLimit=10", "syncLimit=5", "dataDir=./" .. data, "clientPortAddress=127.0.0.1", "clientPort=" .. clients[i],
      "admin.enableServer=false", "maxClientCnxns=0",
    }
    for k = 1, 3 do
      lines[#lines + 1] = ("server.%d=127.0.0.1:%d:%d"):format(k, peers[k], elections[k])
    end
    running.start(data .. ".log", "java -Xmx1g -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.quorum.QuorumPeerMain %s",
      write_file(data .. ".cfg", lines))
  end
  return ("%s/others zookeeper %s"):format(o.work, running.addresses(clients))
end

return systems
