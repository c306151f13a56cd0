--- Where the members of a cluster live that is to have faults.
---
--- In namespaces of its own (run.sh) this program may do what it likes with network and mounts, and all of it is gone with it:
--- each member has an address behind a bridge, so that any two can be parted, and every second one a small disk. Without them all live
--- on loopback, and there are no such faults. Everywhere each has a wall clock of its own (clock.c), a log file,
--- and with TLS a certificate.
local certificates = require "support.certificates"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local process = require "support.process"
local scratch = require "support.scratch"

local M = { isolated = os.getenv "VORTEX_CHAOS_ISOLATED" == "1" }

local NETWORK = "10.77.0."
local DISK_MB = 640 -- a member that does nothing has three segments of 64 MiB

--- Runs a command line; raises if it fails.
function M.run(form, ...)
  local line = form:format(...)
  local ok, how, status = os.execute(line)
  if not ok then
    error(("%s: %s %d"):format(line, how, status), 0)
  end
end

local disks = {} -- where they are mounted

local function address(id)
  return NETWORK .. id:match "%d+"
end

local function clock_library()
  return scratch.folder() .. "/clock.so"
end

local BACKDATED_S = 100 * 86400 -- certificates must be valid on clocks that have jumped back

local function backdated()
  return ("LD_PRELOAD=%s VORTEX_CHAOS_CLOCK=%s"):format(clock_library(), scratch.file("clock_of_ca", string.pack("=i8", -BACKDATED_S)))
end

--- Makes or renews the certificate of a member. `name` is one more host name in it.
function M.certify(id, name)
  certificates.sign(M.tls, id, { prefix = backdated(), hosts = ("IP:127.0.0.1,IP:%s,DNS:%s"):format(address(id), name) })
end

-- From here on, members.connect() goes through the proxy.
local function open_tls()
  M.tls = scratch.folder() .. "/tls"
  certificates.authority(M.tls, backdated())
  certificates.sign(M.tls, "admin", { prefix = backdated() })
  M.admin = certificates.options(M.tls, "admin")
  local proxy = process.spawn { file = "python3", args = { maelstrom.root .. "/tests/campaigns/chaos/tls_proxy.py", M.tls } }
  M.proxy_port = tonumber(proxy:expect_line())
  local connect = members.connect
  function members.connect(port, host)
    local client = assert(connect(M.proxy_port))
    client:write(("%s %d\n"):format(host or "127.0.0.1", port))
    return client:line() and client or client:close()
  end
end

function M.open(with_tls)
  M.run("cc -std=c11 -D_GNU_SOURCE -O1 -fPIC -shared -o %s %s/tests/campaigns/chaos/clock.c", clock_library(), maelstrom.root)
  if M.isolated then
    M.run "mount -t tmpfs tmpfs /run && mkdir /run/netns && ip link set lo up"
    M.run("ip link add hub type bridge && ip addr add %s254/24 dev hub && ip link set hub up", NETWORK)
  end
  if with_tls then
    open_tls()
  end
end

local ahead_s = {} -- by how much the clock of a member is ahead of ours

--- Makes the wall clock of one member jump by some seconds; the others, and all monotonic ones, go on. Returns by how much it is ahead now.
function M.jump(id, seconds)
  ahead_s[id] = (ahead_s[id] or 0) + seconds
  local file <close> = assert(io.open(("%s/clock_%s"):format(scratch.folder(), id), "r+b"))
  file:write(string.pack("=i8", ahead_s[id]))
  return ahead_s[id]
end

--- The place of a new member, as support/members.lua wants it. Ids are n1 to n250.
function M.place(id)
  local place = { env = { LD_PRELOAD = clock_library(), VORTEX_CHAOS_CLOCK = scratch.file("clock_" .. id, string.pack("=i8", 0)) } }
  place.log_file = ("%s/%s.log"):format(scratch.folder(), id)
  if M.tls then
    M.certify(id, "first.test")
    place.options = certificates.options(M.tls, id)
  end
  if not M.isolated then
    return place
  end
  place.host, place.within = address(id), { "nsenter", "--net=/run/netns/" .. id, "--" }
  M.run("ip netns add %s && ip link add to_%s type veth peer name eth0 netns %s && ip link set to_%s master hub up", id, id, id, id)
  M.run("ip -n %s addr add %s/24 dev eth0 && ip -n %s link set eth0 up && ip -n %s link set lo up", id, place.host, id, id)
  if id:match "%d+" % 2 == 0 then
    place.disk = scratch.folder() .. "/disk_" .. id
    place.data = place.disk .. "/data"
    M.run("mkdir -p %s && mount -t tmpfs -o size=%dm tmpfs %s", place.disk, DISK_MB, place.disk)
    disks[#disks + 1] = place.disk
  end
  return place
end

--- Frees the places of all members, whose processes have ended.
function M.close()
  for _, folder in ipairs(disks) do
    M.run("umount %s", folder)
  end
end

local cuts = {} -- ["n1 n2"] = how many faults want it

-- One fault more, or less, that keeps two members apart.
local function change_cut(from, to, by)
  local pair = from .. " " .. to
  local before = cuts[pair] or 0
  cuts[pair] = before + by
  if (before == 0) ~= (cuts[pair] == 0) then
    M.run("ip -n %s route %s blackhole %s/32", from, by > 0 and "add" or "del", address(to))
  end
end

--- Nothing that one member sends reaches the other any more, until it has been mended as often.
function M.cut(from, to)
  change_cut(from, to, 1)
end

function M.mend(from, to)
  change_cut(from, to, -1)
end

return M
