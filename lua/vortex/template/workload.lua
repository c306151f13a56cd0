-- The test of service.lua: what its clients ask, and which answers are right.
return {
  -- { f = "add", value = { delta = 1 } } is sent as {"type":"add","delta":1}.
  generator = function()
    return function(_, _, rand)
      return rand(2) == 0 and { f = "read" } or { f = "add", value = { delta = 1 } }
    end
  end,

  -- What `check` sees of a reply. Return `body` itself to see all of its fields.
  complete = function(_, body)
    return body.value
  end,

  idempotent = { read = true }, -- a read without an answer has changed nothing

  -- The history has two events for each operation: "invoke", and then "ok" with the value from `complete`, "fail", or "info" if nobody
  -- knows whether it took place. A process is a client with one operation at a time.
  check = function(history)
    local highest, adds, least = 0, 0, {}
    for _, event in ipairs(history) do
      if event.type == "invoke" then
        local delta = event.f == "add" and event.value.delta or 0
        adds = adds + delta
        least[event.process] = highest + delta -- the counter never goes back behind an answer
      elseif event.type == "ok" then
        if event.value < least[event.process] or event.value > adds then
          local reason = "the %s of process %d returned %d, not a value from %d to %d"
          return false, reason:format(event.f, event.process, event.value, least[event.process], adds)
        end
        highest = math.max(highest, event.value)
      end
    end
    return true
  end,
}
