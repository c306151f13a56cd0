-- vortex.map by itself, and its text in snapshots. What it does in a state machine is in tests/unit/script/map_test.c.
local lu = require "luaunit"
local check = require "vortex.check.core"
local vortex = require "vortex"

local T = {}

local function keys_of(iterator)
  local keys = {}
  for key in iterator do
    keys[#keys + 1] = key
  end
  return keys
end

local IN_ORDER = {
  false, true, vortex.null, -1 / 0, -1e300, math.mininteger, -2.5, -2.25, -2, -0.5, 0, 5e-324, 1, 1.5, 255, 256, 1 << 53, (1 << 53) + 1,
  math.maxinteger, 2.0 ^ 63, 1 / 0, "", "\0", "1", "a", "a\0", "aa", "b", "range", "\xff",
}

local function of_every_kind()
  local map = vortex.map()
  for i = #IN_ORDER, 1, -1 do
    map[IN_ORDER[i]] = IN_ORDER[i]
  end
  return map
end

function T.test_keys_are_in_order_and_keep_their_kind()
  for _, map in ipairs { of_every_kind(), check.thaw(check.freeze(of_every_kind(), "state")) } do
    lu.assertEquals(#map, #IN_ORDER)
    lu.assertEquals(check.freeze(keys_of(pairs(map)), "keys"), check.freeze(IN_ORDER, "keys"))
    for key, value in pairs(map) do
      lu.assertEquals(check.freeze(value, "value"), check.freeze(key, "key"))
    end
  end
end

function T.test_a_float_without_a_fraction_is_an_integer()
  local map = vortex.map()
  map[2.0], map[-0.0] = 2.0, -0.0
  lu.assertEquals(check.freeze(map, "state"), "map{0:-0.0,2:2.0}")
end

function T.test_range_includes_its_start_and_excludes_its_end()
  local map = vortex.map { a = 1, b = 2, c = 3, d = 4 }
  lu.assertEquals(keys_of(map:range("b", "d")), { "b", "c" })
  lu.assertEquals(keys_of(map:range "bb"), { "c", "d" })
  lu.assertEquals(keys_of(map:range(nil, "b")), { "a" })
  lu.assertEquals(keys_of(map:range()), { "a", "b", "c", "d" })
  lu.assertEquals(keys_of(map:range("d", "a")), {})
  lu.assertEquals(keys_of(vortex.map():range()), {})
  lu.assertErrorMsgContains("map:range: a key must be a string", keys_of, map:range {})
  lu.assertErrorMsgContains("map:range: a key must be a string", keys_of, map:range("z", 0 / 0))
end

function T.test_range_is_a_key_like_any_other()
  local map, key = vortex.map(), "range"
  lu.assertNil(map[key])
  lu.assertNil(map.range)
  map[key] = "wide"
  lu.assertEquals({ map[key], map.range, (key:gsub(".+", setmetatable({}, { __index = map }))) }, { "wide", "wide", "wide" })
  lu.assertEquals(keys_of(map:range()), { "range" })
  local many_constants = {}
  for i = 1, 300 do
    many_constants[i] = ("'c%d'"):format(i)
  end
  local source = "local map, _ = ..., { %s } return map.range, (map:range()())"
  lu.assertEquals({ load(source:format(table.concat(many_constants, ",")))(map) }, { "wide", "range" })
end

function T.test_a_map_is_not_converted_again()
  local map = vortex.map { 1 }
  lu.assertTrue(rawequal(vortex.map(map, "from"), map))
end

function T.test_a_loop_may_change_the_map()
  local map, seen = vortex.map { 1, 2, 3, 4 }, {}
  for key in pairs(map) do
    seen[#seen + 1] = key
    map[key], map[3], map[0], map[9] = nil, nil, 0, key < 9 or nil
  end
  lu.assertEquals(seen, { 1, 2, 4, 9 })
  lu.assertEquals(keys_of(pairs(map)), { 0 })
end

function T.test_wrong_keys_are_absent_and_cannot_be_set()
  local map = vortex.map()
  local function set(key)
    map[key] = 1
  end
  for _, key in ipairs { {}, print, 0 / 0, map, ("k"):rep(65001) } do
    lu.assertNil(map[key])
    lu.assertErrorMsgMatches(".*test_map.lua:%d+: vortex.map: a key must be a string of up to 65,000 bytes.*", set, key)
  end
  lu.assertNil(map[nil])
  lu.assertErrorMsgContains("the key is nil", set, nil)
  lu.assertErrorMsgContains("table expected, got number", vortex.map, 7)
  set(("k"):rep(65000))
  lu.assertEquals(#map, 1)
end

function T.test_objects_are_held_by_reference_until_they_are_replaced()
  local map = vortex.map { a = {}, b = {}, f = print }
  local weak = setmetatable({ a = map.a, b = map.b }, { __mode = "v" })
  map.a.n, map.b = 1, 0
  collectgarbage()
  lu.assertEquals(weak, { a = { n = 1 } })
  lu.assertIs(map.f, print)
end

function T.test_it_agrees_with_a_table()
  math.randomseed(1)
  local map, plain = vortex.map(), {}
  for i = 1, 5000 do
    local n = math.random(-300, 300)
    local key = ({ n, n / 8, "k" .. n })[math.random(3)]
    local value = ({ i, { i }, ("v"):rep(i % 300), false })[math.random(6)]
    lu.assertTrue(map[key] == plain[key])
    map[key], plain[key] = value, value
  end
  local keys = keys_of(vortex.sorted_pairs(plain))
  lu.assertEquals(keys_of(pairs(map)), keys)
  lu.assertEquals(keys_of(vortex.sorted_pairs(map)), keys)
  lu.assertEquals(#map, #keys)
end

function T.test_its_text()
  local text = '{map{},"users":map{1:"one","ann":{"tags":[1]},"sub":map{true:null}}}'
  local users = vortex.map { "one", ann = { tags = vortex.array { 1 } }, sub = vortex.map { [true] = vortex.null } }
  lu.assertEquals(check.freeze({ vortex.map(), users = users }, "state"), text)
  lu.assertEquals(check.freeze(check.thaw(text), "state"), text)
  for wrong, reason in pairs {
    ["map{2:1,1:1}"] = "out of order", ["map{1:1,1:1}"] = "out of order", ["map{1.0:1}"] = "integral float", ["map{1}"] = "a colon",
    ["map{1:nil}"] = "whose value is nil", ["map{{}:1}"] = "a key must be", ["map{nil:1}"] = "a key must be",
    ["map{1:1"] = "unexpected end", ["map{1:1,}"] = "not a value", ["map{1:1]"] = "a comma", [("map{1:"):rep(193)] = "nested deeper",
  } do
    lu.assertErrorMsgContains(reason, check.thaw, wrong)
  end
end

function T.test_what_cannot_be_kept_is_named()
  local map = vortex.map { ann = { seen = print } }
  lu.assertErrorMsgContains("state.users.ann.seen: a function", check.freeze, { users = map }, "state")
  map.ann = map
  lu.assertErrorMsgContains("state.ann: a table that contains itself", check.freeze, map, "state")
  map.ann = nil
  lu.assertErrorMsgContains("state.b: a table that is part of the state already, as state.a", check.freeze, { a = map, b = map }, "state")
end

return T
