--- A member's folder, and the disk below it.
local lu = require "luaunit"
local uv = require "luv"

local maelstrom = require "support.maelstrom"
local process = require "support.process"
local scratch = require "support.scratch"
local served = require "support.served"
local suite = require "support.suite"

local Test = suite.case "TestDataFolder"

function Test.test_it_is_made_with_its_parents_for_its_owner()
  local m = served.new()
  local data = m.data .. "/a//b/n1/"
  m:set("--data", data)
  served.start(m, "umask 022"):call { type = "vortex.cluster.snapshot" }
  m:kill()
  lu.assertEquals({ served.mode(m.data .. "/a/b"), served.mode(data) }, { "755", "700" })
  for name, kind in uv.fs_scandir_next, assert(uv.fs_scandir(data)) do
    lu.assertEquals(served.mode(data .. name), kind == "directory" and "700" or "600", name)
  end
  assert(os.execute(("chmod 644 %s*.vortex %smembers"):format(data, data))) -- as earlier versions made them
  served.start(m):kill()
  for name in uv.fs_scandir_next, assert(uv.fs_scandir(data)) do
    lu.assertStrMatches(served.mode(data .. name), ".00", nil, nil, name)
  end
  m:set("--data", data .. "identity/n1")
  suite.assert_words(served.refused(m), "identity/n1: Not a directory")
end

function Test.test_copy_on_write_and_interrupted_calls()
  local m = served.new()
  m.env = { LD_PRELOAD = scratch.folder() .. "/odd_disk.so" }
  assert(os.execute(("cc -fPIC -shared -o %s %s/tests/e2e/support/odd_disk.c"):format(m.env.LD_PRELOAD, maelstrom.root)))
  lu.assertEquals(served.start(m):call({ type = "write" }).type, "write_ok")
  process.poll_until(function() return m:metric "vortex_segment_in_hand" == 1 end, 60)
  suite.assert_words(m:log_text(), "no copy on write", "interrupted", "no copy on write", "interrupted")
end

function Test.test_free_space_is_watched()
  local m = served.new()
  local mount = ("mkdir -p %s && mount -t tmpfs -o size=400m tmpfs %s"):format(m.data, m.data)
  lu.skipIf(not os.execute(("unshare -rm sh -c '%s' 2>/dev/null"):format(mount)), "no disk can be mounted here")
  m.within = { "unshare", "-rm", "sh", "-c", mount .. ' && exec "$@"', "sh" }
  served.start(m):expect_log("MiB are free on the disk of " .. m.data .. ": make space")
  lu.assertEquals(m:metric "vortex_disk_size_bytes", 400 << 20)
  lu.assertAlmostEquals(m:metric "vortex_disk_free_bytes", (400 - 3 * 64) << 20, 1 << 20)
end
