--- What a client's certificate cannot do, if the commands in docs/certificates.md have made it.
local lu = require "luaunit"

local certificates = require "support.certificates"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local scratch = require "support.scratch"
local suite = require "support.suite"

local LIN_KV = maelstrom.root .. "/examples/lin_kv.lua"

-- Runs the manual's commands in a new folder, then `more`. Returns the folder.
local function follow_manual(folder, more)
  local dir = certificates.make(folder)
  local commands = scratch.read(maelstrom.root .. "/docs/certificates.md"):match '```sh\n(new="openssl.-)```'
  assert(os.execute(("set -e; cd %s; exec 2>/dev/null\n%s%s"):format(dir, commands, more or "")))
  return dir
end

local function use(member, dir, name)
  local options = certificates.options(dir, name)
  for i = 1, #options, 2 do
    member:set(options[i], options[i + 1])
  end
end

local TestClient = suite.case "TestClient"

function TestClient:test_it_cannot_sign_for_a_member()
  local dir = follow_manual("signs", "$new -subj /CN=n2 -CA admin.crt -CAkey admin.key -keyout n2.key -out n2.crt; cat admin.crt >>n2.crt")
  local c = members.start { count = 2, script = LIN_KV, start = false }
  use(c.n1, dir, "n1")
  use(c.n2, dir, "n2")
  c.n2:set("--listen", "127.0.0.1:0") -- it only calls
  c.n1:start()
  c.n2:start()
  c.n1.process:expect_stderr "certificate verify failed"
end

function TestClient:test_it_cannot_end_a_lone_founder()
  local dir = follow_manual "ends"
  local c = members.start { count = 1, script = LIN_KV }
  for _, id in ipairs { "admin", "n2" } do -- both get a folder that lists n1
    members.join(c, id):call { type = "vortex.cluster.health" }
  end
  for _, id in ipairs(c.ids) do
    c[id]:kill()
    use(c[id], dir, id)
  end
  c.n1:set("--data", c.n1.data .. "_new")
  c.n1:start()
  c.admin:start():expect_stderr "it is no member of this cluster"
  lu.assertEquals(members.command("cluster", "status", c.n1:at(), table.unpack(certificates.options(dir, "admin"))), 0)
  c.n2:start()
  lu.assertEquals(c.n1.process:wait(30), 1)
  suite.assert_words(c.n1.process.stderr_text, "n2 (127.0.0.1) knows n1")
end
