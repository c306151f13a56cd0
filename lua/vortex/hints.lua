--- Adds the script's line and the likely cause to an error that nobody has caught. Loaded at the first one (src/script/mistakes.c).
---
--- The result goes to a client, too. So it suggests only names of variables and functions, never keys of the script's data.
local suggest = require "vortex.suggest"
local vortex = require "vortex"

local FRAMES_MAX = 50
local LOCALS_MAX = 250 -- Lua allows 200, and there are temporaries
local FIELDS_MAX = 200 -- a larger table holds data, and is not searched for functions
local IPAIRS_NEXT = ipairs {}

---@class vortex.hints.Facts
---@field depth integer stack frames above the script's innermost one; -1 = tail calls have left none
---@field where? string "file:line"
---@field missing? string the last field that this turn has read although it does not exist: "vortex.onn", "msg.key"
---@field missing_at? string
---@field early? string "vortex.ids" or the like, if the script has read it before init
---@field early_at? string

-- The frames from the function that has raised down to the script's, each with its variables as { name, value, is_upvalue }.
local function frames_of(thread, depth)
  local first = thread == coroutine.running() and 5 or 0 -- 0 is getinfo; then two functions of this file and two of C
  local frames = {}
  for level = first, first + (depth < 0 and FRAMES_MAX or depth) do
    local frame = debug.getinfo(thread, level, "fnSu")
    if not frame then
      break
    end
    for i = 1, LOCALS_MAX do
      local name, value = debug.getlocal(thread, level, i)
      if not name then
        break
      end
      frame[i] = { name = name, value = value }
    end
    for i = 1, frame.nups do
      local name, value = debug.getupvalue(frame.func, i)
      frame[#frame + 1] = { name = name, value = value, is_upvalue = true }
    end
    frames[#frames + 1] = frame
  end
  return frames
end

-- The most similar of the keys of `names`, or nil. Two swapped letters count as two changes.
local function nearest(typed, names)
  local best, least = nil, #typed > 3 and 2 or #typed > 1 and 1 or 0
  for name in next, names do -- order-free
    if type(name) == "string" and name ~= typed and math.abs(#name - #typed) <= least then
      local distance = suggest.distance(typed, name)
      if distance < least or (distance == least and (not best or name < best)) then
        best, least = name, distance
      end
    end
  end
  return best
end

-- Adds the names of a value's functions and methods.
local function add_functions(names, value)
  local meta = debug.getmetatable(value)
  for _, fields in ipairs { value or false, meta or false, meta and rawget(meta, "__index") } do
    local count = 0
    for name, field in next, type(fields) == "table" and fields or {} do -- order-free
      names[name] = names[name] or type(field) == "function" or nil
      count = count + 1
      if count == FIELDS_MAX then
        break
      end
    end
  end
end

-- kv.write(…) for kv:write(…), and vortex:on(…) for vortex.on(…).
local function wrong_call(text, frames)
  for i = #frames, 1, -1 do
    local frame = frames[i]
    local first = frame[1] or {}
    local is_object = type(first.value) == "table" and (debug.getmetatable(first.value) or not frame.source:find "[@/]vortex/")
    local lacks_self = frame.nparams > 0 and first.name == "self" and not is_object and type(first.value) ~= "userdata"
    if frame.namewhat == "method" and rawequal(first.value, vortex) then
      return ("write vortex.%s(...), with a dot"):format(frame.name)
    elseif frame.namewhat == "field" and (lacks_self or (i == 1 and text:find "bad argument #1 to %S+ %(vortex%.%a+ expected")) then
      return ("%s is a method: did you mean :%s(...), with a colon?"):format(frame.name, frame.name)
    elseif lacks_self and not frame.name and frame.source:find "[@/]vortex/" then -- a tail call has no name
      return "a method is called with a dot: did you mean a colon, as in kv:read(...)?"
    end
  end
end

-- vortex.onn, and msg.key for msg.body.key.
local function missing_field(text, facts)
  local owner, key = (facts.missing or ""):match "^(%a+)%.(.*)$"
  if not owner or not (facts.missing_at == facts.where or text:find("'" .. key .. "'", 1, true)) then
    return nil
  elseif owner == "msg" then
    local near = nearest(key, { body = true, reply = true, forward = true })
    return ("a msg has no field %s: did you mean msg%s%s?"):format(key, near and near ~= "body" and ":" or ".", near or "body." .. key)
  end
  local near = key:match "^node_(ids?)$" or nearest(key, { id = true, ids = true, peers = true }) or nearest(key, vortex)
  return ("there is no vortex.%s%s"):format(key, near and (": did you mean vortex.%s?"):format(near) or "")
end

-- vortex.ids in the main chunk: used there, or kept in a variable that is still nil.
local function read_before_init(text, facts, frame)
  local kind, name = text:match "%((%a+) '(.-)'%)"
  local is_cause = facts.early_at == facts.where or kind == "upvalue" or (kind == "local" and frame.what == "main")
  for _, variable in ipairs(name and {} or frame) do
    is_cause = is_cause or (variable.value == nil and (variable.is_upvalue or frame.what == "main") and variable.name:find "^[%a_]")
  end
  if facts.early and is_cause then
    local place = facts.early_at == facts.where and "" or (", and %s reads it then"):format(facts.early_at)
    return ("%s is nil before init%s: read it in vortex.on_init or in a handler"):format(facts.early, place)
  end
end

-- A global variable, function or method with a similar name.
local function misspelt(text, frame)
  local action, kind, typed = text:match "attempt to (%a+).- a nil value %((%a+) '([%w_]+)'%)"
  local names = {}
  if kind == "global" and typed == "vortex" then
    return 'begin the script with: local vortex = require "vortex"'
  elseif kind == "global" then
    for _, variable in ipairs(frame) do
      names[variable.name] = true
    end
    add_functions(names, _G)
    names.vortex, names.table, names.string, names.math = true, true, true, true
  elseif action == "call" and (kind == "field" or kind == "method") then
    for _, variable in ipairs(frame) do
      add_functions(names, variable.name ~= "_ENV" and variable.value)
    end
    for _, library in ipairs(kind == "field" and { table, string, math, vortex.log, vortex.json, vortex.sim, vortex.topology } or {}) do
      add_functions(names, library)
    end
  end
  local near = typed and nearest(typed, names)
  return near and ("did you mean %s?"):format(near)
end

local function other_cause(err, text)
  if type(err) == "table" and math.type(rawget(err, "code")) == "integer" then
    return ("to answer with this code, call vortex.error(%d, text)"):format(err.code)
  elseif text:find "unexpected symbol near '<\\25[45]>'" then
    return "the module begins with the byte order mark of UTF-16: save it as UTF-8"
  elseif text:find "pairs: a table expected, got nil" then
    return 'a field is missing or misspelt; if it may be missing, add "or {}"'
  end
end

---@param err any the raised value
---@param text string its text
---@param thread thread where it was raised; the stack is still there
---@param facts vortex.hints.Facts
---@return string
return function(err, text, thread, facts)
  local frames = frames_of(thread, facts.depth)
  local top, own = frames[1] or {}, frames[facts.depth + 1] or {}
  local is_own_text = (top.func == error or top.func == assert) and facts.depth == 1
  if is_own_text and (type(err) ~= "table" or getmetatable(err)) then
    return text
  elseif (top.func == IPAIRS_NEXT or top.func == next) and top.name == "for iterator" and top[1] and type(top[1].value) ~= "table" then
    text = ("%s: a table expected, got %s"):format(top.func == next and "pairs" or "ipairs", type(top[1].value))
  end
  local hint = wrong_call(text, frames)
    or text:find "%f[%w]nil%f[%W]" and (missing_field(text, facts) or read_before_init(text, facts, own) or misspelt(text, own))
    or other_cause(err, text)
  -- A line of the library means nothing to the script's author. The traceback in the log still has it.
  local file, rest = text:match "^([^\n]-):%d+: (.*)$"
  local in_library = false
  for i, frame in ipairs(frames) do
    in_library = in_library or (frame.short_src == file and i ~= facts.depth + 1)
  end
  if facts.where and (in_library or not file) then
    text = ("%s: %s"):format(facts.where, rest or text)
  end
  return hint and ("%s; %s"):format(text, hint) or text
end
