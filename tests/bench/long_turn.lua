-- A load for scripts/bench: an echo service that fills a table with arg[1] keys in one turn, near the end of a run of 60 seconds.
local vortex = require "vortex"

vortex.after(55, function()
  local keys = {}
  for i = 1, tonumber(arg[1]) do
    keys["key " .. i] = i
  end
  return keys
end)

vortex.on("echo", function(msg)
  return { echo = msg.body.echo }
end)
