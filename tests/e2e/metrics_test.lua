--- /metrics by Prometheus' rules, and the dashboard and the page that name them.
local lu = require "luaunit"
local uv = require "luv"

local certificates = require "support.certificates"
local json = require "support.json"
local maelstrom = require "support.maelstrom"
local members = require "support.members"
local scratch = require "support.scratch"
local served = require "support.served"
local suite = require "support.suite"

local Test = suite.case "TestMetrics"

function Test.test_names_and_types()
  local m = served.start(served.new(table.unpack(certificates.options(certificates.make("tls", "n1"), "n1"))))
  local starts, text = m:metric "vortex_starts_total"
  lu.assertEquals({ starts, (m:metric "vortex_incarnation") }, { 1, 1 })
  local types, page = {}, scratch.read(maelstrom.root .. "/docs/monitoring.md")
  for name, kind in text:gmatch "# TYPE (%S+) (%S+)" do
    lu.assertNil(types[name], name)
    types[name] = kind
    lu.assertEquals(kind, name:find "_total$" and "counter" or name:find "_duration_seconds$" and "histogram" or "gauge", name)
    suite.assert_words(page, "`" .. name .. "`")
  end
  for _, panel in ipairs(json.decode(scratch.read(maelstrom.root .. "/docs/grafana.json")).panels) do
    for _, target in ipairs(panel.targets) do
      for name in target.expr:gmatch "vortex_[%w_]+" do
        lu.assertNotNil(types[name:gsub("_seconds_%l+$", "_seconds")], name)
      end
    end
  end
end

function Test.test_times_and_failures()
  local c = members.start { count = 2, http = true, source = served.SOURCE }
  local m, began = c.n1, uv.hrtime()
  for _, name in ipairs { "vortex_raft_proposal_duration_seconds", "vortex_disk_sync_duration_seconds" } do
    local count_before, sum_before = m:metric(name .. "_count"), m:metric(name .. "_sum")
    for _ = 1, 20 do
      m:call { type = "write" }
    end
    local count, text = m:metric(name .. "_count")
    local took, last = m:metric(name .. "_sum") - sum_before, 0
    lu.assertTrue(count >= count_before + 19 and took > 0 and took < 10 + (uv.hrtime() - began) / 1e9, text) -- the last sync may be open
    for bucket in text:gmatch(name .. "_bucket%S+ (%d+)") do
      lu.assertTrue(tonumber(bucket) >= last, text)
      last = tonumber(bucket)
    end
    suite.assert_words(text, ('%s_bucket{le="10"} %d\n%s_bucket{le="+Inf"} %d\n'):format(name, count, name, count))
  end
  local function failed(reason)
    return (m:metric(('vortex_raft_proposals_failed_total{reason="%s"}'):format(reason)))
  end
  lu.assertEquals(failed "too-large", 0)
  m:call { type = "write", size = 5 << 20 }
  lu.assertEquals(failed "too-large", 1)
  local before = failed "timeout" + failed "no-quorum"
  c.n2:kill()
  lu.assertEquals(m:connect():call({ type = "write" }).type, "error")
  lu.assertEquals(failed "timeout" + failed "no-quorum", before + 1)
end
