-- The registers of tests/campaigns/correct/lin_kv_abd.lua, except that a read answers with the newest write that a majority
-- knows of, and leaves it at that. While a write is on its way, one read may meet a node that has it already, and a
-- later read a majority that has not: the value goes back in time. It takes two reads at the right moment; a message
-- of the write that is lost and sent again half a second later makes that moment longer.
--
--   vortex-lua test -w lin-kv --node-count 5 --concurrency 4n --rate 100 --latency 20 --latency-dist exponential \
--     --nemesis loss --seeds 50 tests/campaigns/broken/lin_kv_abd_no_write_back.lua
-- convicted of: is not linearizable:
local abd = dofile((arg[0]:gsub("[^/]*$", "../correct/lin_kv_abd.lua", 1)))

function abd.write_back() end
