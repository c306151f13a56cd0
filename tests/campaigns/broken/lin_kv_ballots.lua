-- The registers of tests/campaigns/correct/lin_kv_caspaxos.lua, with ballots that are just numbers: two nodes that propose at
-- the same time may both use the same one. Acceptors promise it to both, and accept two values under it; which of
-- them a later proposer finds is a matter of chance.
--
--   vortex-lua test -w lin-kv --node-count 3 --concurrency 4n --rate 50 --latency 10 --latency-dist exponential \
--     --seeds 12 tests/campaigns/broken/lin_kv_ballots.lua
-- convicted of: is not linearizable:
local vortex = require "vortex"
local paxos = dofile((arg[0]:gsub("[^/]*$", "../correct/lin_kv_caspaxos.lua", 1)))

function paxos.ballot(number)
  return number * #vortex.ids
end
