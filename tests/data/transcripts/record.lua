--- Records the transcripts in this folder from simulated runs: the lines between each node and its clients, in Maelstrom's envelopes.
--- From the top of the checkout: lua5.4 tests/data/transcripts/record.lua build/release/vortex-lua
local RUNS = {
  ["echo"] = "examples/echo.lua",
  ["unique-ids"] = "examples/unique_ids.lua",
  ["broadcast"] = "--node-count 3 examples/broadcast.lua",
  ["g-set"] = "--node-count 3 examples/g_set.lua",
  ["g-counter"] = "examples/g_counter.lua",
  ["pn-counter"] = "--node-count 3 examples/pn_counter.lua",
  ["kafka"] = "--node-count 2 examples/kafka_raft.lua",
  ["lin-kv"] = "examples/lin_kv.lua",
  ["lin-kv-proxy"] = "--node-count 2 examples/lin_kv_proxy.lua",
  ["txn-list-append"] = "examples/txn_list_append_single.lua",
  ["txn-rw-register"] = "--node-count 2 examples/txn_rw_register.lua",
}
local KEPT = "build/recorded"

for name, options in pairs(RUNS) do -- order-free
  local folder = "tests/data/transcripts/" .. name
  assert(os.execute(("rm -rf %s && mkdir %s"):format(folder, folder)))
  assert(os.execute(("%s test --seed 1 --rate 10 --time-limit 5 --keep %s %s >/dev/null"):format(arg[1], KEPT, options)), name)
  for line in io.lines(KEPT .. "/seed-1/messages.jsonl") do
    local id, src, dest, members = line:match '"fate":"send","id":(%d+),"src":"(%w+)","dest":"(%w+)","message":{(.*)}$'
    local is_request = id and src:find "^c"
    if is_request or (id and dest:find "^c") then
      local file <close> = assert(io.open(("%s/%s.ndjson"):format(folder, is_request and dest .. ".in" or src .. ".out"), "a"))
      file:write(is_request and '{"id":' .. id .. "," or "{", members, "\n")
    end
  end
end
