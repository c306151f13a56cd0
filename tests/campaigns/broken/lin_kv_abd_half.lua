-- The registers of tests/campaigns/correct/lin_kv_abd.lua, with half of the nodes in place of a majority. Of four nodes, two
-- may keep a write, and the other two know nothing of it when a read asks them.
--
--   vortex-lua test -w lin-kv --node-count 4 --concurrency 4n --rate 50 --nemesis partition --seeds 25 \
--     tests/campaigns/broken/lin_kv_abd_half.lua
-- convicted of: is not linearizable:
local vortex = require "vortex"
local abd = dofile((arg[0]:gsub("[^/]*$", "../correct/lin_kv_abd.lua", 1)))

function abd.quorum()
  return #vortex.ids // 2
end
