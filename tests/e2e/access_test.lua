--- Who may do what through which port: every cell of the table in docs/operating.md is tried, with real certificates.
local lu = require "luaunit"

local certificates = require "support.certificates"
local json = require "support.json"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local own_network = require "support.own_network"
local process = require "support.process"
local scratch = require "support.scratch"
local suite = require "support.suite"

own_network.enter()

local HERE, ELSEWHERE = "127.0.0.1", own_network.address
local COLUMNS = { "ask the script", "look at the cluster", "run it", "enter it", "be a member" }
local NEW_MEMBER = { id = "n9", address = "127.0.0.1:9" }

local REQUESTS = {
  ["ask the script"] = { type = "read", key = 1 },
  ["look at the cluster"] = { type = "vortex.cluster.status" },
  ["run it"] = { type = "vortex.cluster.snapshot" },
  ["enter it"] = { type = "vortex.cluster.enter", id = NEW_MEMBER.id, address = NEW_MEMBER.address },
  ["be a member"] = { type = "raft_vote", group = "vortex.cluster", term = 1000000, last = 1000000, last_term = 1000000 },
}
-- Who may not run the cluster may not do any of that either.
local ORDERS = {
  { type = "vortex.cluster.remove", id = "n2" },
  { type = "vortex.cluster.add", id = "n2", address = "127.0.0.1:2" },
  { type = "vortex.cluster.join", id = "n8", address = "127.0.0.1:8" },
  { type = "vortex.cluster.transfer" },
  { type = "vortex.cluster.backup" },
}

-- ---- a cluster of which n1 and n2 run, and n3 starts only to be let in or not ----

local Cluster = {}
Cluster.__index = Cluster

-- Starts a member. It looks for the others at `host`.
function Cluster:serve(id, options, host)
  local list = {}
  for i, other in ipairs { "n1", "n2", "n3" } do
    list[i] = ("%s=%s:%d"):format(other, host or HERE, self.ports[i])
  end
  local data = ("%s/cluster_%s_%s"):format(scratch.folder(), self.name, id)
  local args = { "serve", "--id", id, "--cluster", table.concat(list, ","), "--data", data, table.unpack(options) }
  args[#args + 1] = maelstrom.root .. "/examples/lin_kv.lua"
  return process.spawn { file = maelstrom.binary, args = args }
end

-- Both are reached at all addresses of this machine; clients and HTTP have n1.
local function start(name, options_of)
  local c = setmetatable({ name = name, ports = members.free_ports(5) }, Cluster)
  c.member_port, c.client_port, c.http_port = c.ports[1], c.ports[4], c.ports[5]
  for i, id in ipairs { "n1", "n2" } do
    local options = { "--listen", "0.0.0.0:" .. c.ports[i], table.unpack(options_of(id)) }
    if id == "n1" then
      local http = (options[3] == "--insecure" and "0.0.0.0:" or HERE .. ":") .. c.http_port
      table.move({ "--client", "0.0.0.0:" .. c.client_port, "--http", http, "--http-name", ELSEWHERE }, 1, 6, #options + 1, options)
    end
    c[id] = c:serve(id, options)
  end
  c.n1:expect_stderr "listens for HTTP"
  return c
end

-- ---- one try ----

-- One request by `vortex-lua call`: its reply.
local function call(port, host, tls, request)
  local args = { "call", "--timeout", "20", table.unpack(tls) }
  args[#args + 1] = ("%s:%d"):format(host, port)
  args[#args + 1] = json.encode(json.object(request))
  local p = process.run({ file = maelstrom.binary, args = args }, nil, 30)
  return json.decode(assert(p.lines[1], p.stderr_text))
end

local function asks(port, host, tls)
  return function(column)
    local request = REQUESTS[column]
    local served = call(port, host, tls, request).type == request.type .. "_ok"
    for _, order in ipairs(column == "run it" and not served and ORDERS or {}) do
      lu.assertEquals(call(port, host, tls, order).type, "error")
    end
    return served
  end
end

-- `tls`: options of openssl s_client, for HTTPS.
local function asks_over_http(port, host, tls)
  return function(column)
    local head = ("Host: %s:%d\r\nConnection: close\r\n"):format(host, port)
    local body = json.encode(json.object(REQUESTS[column]))
    local post = "POST /rpc HTTP/1.1\r\n%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
    local request = column == "look at the cluster" and ("GET /status HTTP/1.1\r\n%s\r\n"):format(head) or post:format(head, #body, body)
    if tls then
      local args = { "s_client", "-quiet", "-connect", host .. ":" .. port, table.unpack(tls) }
      return process.run({ file = "openssl", args = args }, request).lines[1]:find " 200 "
    end
    return members.http(port, request, host) == 200
  end
end

-- At the members' port: n3 starts with these options and is let in, or not.
local function comes(c, host, options)
  local ask = asks(c.member_port, host, options[1] == "--insecure" and {} or options)
  return function(column)
    if column ~= "be a member" then
      return ask(column)
    end
    local p = c:serve("n3", options, host)
    local answer = p:wait_until(function()
      return p.stderr_text:match "(connect%a+) to n1 at"
    end, 20, "an answer of n1")
    p:kill "sigkill"
    p:wait()
    return answer == "connected"
  end
end

-- ---- the table ----

-- { ["port: who"] = { [column] = "yes" or "no" } }
local function read_table()
  local file = assert(io.open(maelstrom.root .. "/docs/operating.md"))
  local text = assert(file:read("a"):match "\n## Who may do what\n(.-)\n## ")
  file:close()
  local rows, heading = {}, nil
  for line in text:gmatch "[^\n]+" do
    local cells = {}
    for cell in line:gmatch "|%s*([^|]+)%s+%f[|]" do
      cells[#cells + 1] = cell:gsub("%s+$", "")
    end
    if cells[7] and not heading then
      heading = { table.unpack(cells, 3) }
    elseif cells[7] then
      local row = {}
      for i, column in ipairs(heading) do
        row[column] = cells[i + 2]
      end
      rows[cells[1] .. ": " .. cells[2]] = row
    end
  end
  lu.assertEquals(heading, COLUMNS)
  return rows
end

local TestAccess = suite.case "TestAccess"

local rows, tried = read_table(), {}

local function check_row(name, may)
  local row, found = rows[name], {}
  lu.assertNotNil(row, "the table has no row " .. name)
  for _, column in ipairs(COLUMNS) do
    found[column] = may(column) and "yes" or "no"
  end
  lu.assertEquals(found, row, name)
  tried[name] = true
end

-- Something to read, and somebody who has been added: the status lists him a moment later.
local function prepare(c, tls)
  process.poll_until(function()
    return call(c.client_port, HERE, tls, { type = "write", key = 1, value = 1 }).type == "write_ok"
  end, 30, "a write")
  lu.assertEquals(call(c.client_port, HERE, tls, { type = "vortex.cluster.add", id = "n9", address = NEW_MEMBER.address }).type,
    "vortex.cluster.add_ok")
  process.poll_until(function()
    return call(c.client_port, HERE, tls, { type = "vortex.cluster.status" }).members.n9
  end, 30, "n9 in the status")
end

-- Nobody who was refused has changed anything.
local function check_members(c, tls)
  local known = call(c.client_port, HERE, tls, { type = "vortex.cluster.status" })
  lu.assertEquals(json.encode(known.leaving), "[]")
  lu.assertEquals(known.members, {
    n1 = HERE .. ":" .. c.ports[1], n2 = HERE .. ":" .. c.ports[2], n3 = HERE .. ":" .. c.ports[3], n9 = NEW_MEMBER.address,
  })
end

function TestAccess:test_1_without_tls()
  local c = start("plain", function()
    return { "--insecure" }
  end)
  prepare(c, {})
  check_row("`client`: this machine", asks(c.client_port, HERE, {}))
  check_row("`client`: another machine, `insecure`", asks(c.client_port, ELSEWHERE, {}))
  check_row("members' port: this machine", comes(c, HERE, { "--insecure" }))
  check_members(c, {})
end

function TestAccess:test_2_with_tls()
  local dir = certificates.make("access", "n1", "n2", "n3", "n9", "client")
  local client, stranger = certificates.options(dir, "client"), certificates.options(certificates.make("strangers", "n3"), "n3")
  local https = members.free_ports(1)[1]
  local c = start("tls", function(id)
    return { "--https", "0.0.0.0:" .. (id == "n1" and https or 0), table.unpack(certificates.options(dir, id)) }
  end)
  prepare(c, client)
  check_row("`client`, TLS: this machine, any certificate", asks(c.client_port, HERE, client))
  check_row("`client`, TLS: another machine, any certificate", asks(c.client_port, ELSEWHERE, client))
  check_row("`client`, TLS: another machine, that of the new member", asks(c.client_port, ELSEWHERE, certificates.options(dir, "n9")))
  check_row("`client`, TLS: no certificate of the authority", asks(c.client_port, HERE, {}))
  check_row("`http`: this machine", asks_over_http(c.http_port, HERE)) -- it has no TLS
  check_row("`https`: any certificate", asks_over_http(https, ELSEWHERE, { "-cert", client[2], "-key", client[4] }))
  check_row("`https`: no certificate, except for probes", asks_over_http(https, HERE, {}))
  check_row("members' port, TLS: a certificate that names the member", comes(c, ELSEWHERE, certificates.options(dir, "n3")))
  check_row("members' port, TLS: any other certificate", comes(c, ELSEWHERE, client))
  check_row("members' port, TLS: no certificate of the authority", comes(c, ELSEWHERE, stranger))
  check_members(c, client)
end

function TestAccess:test_3_without_tls_from_elsewhere()
  local c = start("elsewhere", function()
    return { "--insecure" }
  end)
  prepare(c, {})
  check_row("members' port: another machine, `insecure`", comes(c, ELSEWHERE, { "--insecure" }))
  check_row("`http`: this machine", asks_over_http(c.http_port, HERE))
  check_row("`http`: another machine, `insecure`", asks_over_http(c.http_port, ELSEWHERE))
  check_members(c, {})
end

function TestAccess:test_insecure_beside_tls_names_the_open_port()
  local dir = certificates.make("both", "n1", "n2")
  local c = start("both", function(id)
    return { "--insecure", table.unpack(certificates.options(dir, id)) }
  end)
  c.n1:expect_stderr(("warn  --insecure: the port for HTTP at 0.0.0.0:%d is open to the network"):format(c.http_port))
end

function TestAccess:test_4_the_table_has_no_other_row()
  for name in pairs(rows) do
    lu.assertTrue(tried[name], name)
  end
end
