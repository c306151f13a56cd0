-- Returns a function that writes the history of one atomic register as JSON lines: half reads, a sixth writes, a third cas. Each operation
-- takes effect at a random moment between its two events.
--
-- `shape` has the `count` of operations, of `clients` and of `values` (0: none is written twice). With `stale`, one more client writes
-- twice near the end, while the others pause, and reads the first value.
return function(path, shape)
  local out <close> = assert(io.open(path, "w"))
  local open, register, begun, time, fresh = {}, "null", 0, 0, 0
  math.randomseed(1)

  local function event(client, type, f, value)
    time = time + 100000
    out:write(('{"process":%d,"type":"%s","f":"%s","time":%d,"value":[0,%s]}\n'):format(client, type, f, time, value))
  end

  local function draw()
    fresh = fresh + 1
    return shape.values == 0 and fresh or math.random(shape.values)
  end

  local function begin(client, f, to)
    local from = shape.values == 0 and register or draw()
    open[client] = { f = f, from = from, to = to, value = f == "cas" and ("[%s,%s]"):format(from, to) or f == "write" and to or "null" }
    event(client, "invoke", f, open[client].value)
    begun = begun + 1
  end

  local function advance(client)
    local op = open[client]
    if op.type then
      event(client, op.type, op.f, op.value)
      open[client] = nil
    elseif op.f == "read" then
      op.type, op.value = "ok", register
    elseif op.f == "write" or op.from == register then
      op.type, register = "ok", op.to
    else
      op.type = "fail"
    end
  end

  local function run_until(count)
    local functions = { "read", "read", "read", "write", "cas", "cas" }
    while begun < count or next(open) do
      local client = math.random(0, shape.clients)
      if open[client] then
        advance(client)
      elseif begun < count and client > 0 then
        begin(client, functions[math.random(#functions)], draw())
      end
    end
  end

  if shape.stale then
    run_until(shape.count * 99 // 100)
    local old = draw()
    for _, value in ipairs { old, 0 } do
      begin(0, "write", value)
      run_until(0)
    end
    event(0, "invoke", "read", "null")
    event(0, "ok", "read", old)
  end
  run_until(shape.count)
end
