-- Ids are a prefix and a counter. A node fetches its prefix from the first node when it needs it, and does without one if that takes too
-- long. Only a partition in the first moments of a run shows it.
--
--   vortex-lua test -w unique-ids --node-count 5 --rate 20 --time-limit 10 --nemesis partition --seeds 10 \
--     tests/campaigns/broken/unique_ids_first_contact.lua
-- convicted of: given out more than once
local vortex = require "vortex"

local prefix
local issued = 0

vortex.on("register", function(msg)
  return { prefix = msg.src }
end)

vortex.on("generate", function()
  prefix = prefix or (vortex.try_rpc(vortex.ids[1], { type = "register" }) or {}).prefix or ""
  issued = issued + 1
  return { id = prefix .. "/" .. issued }
end)
