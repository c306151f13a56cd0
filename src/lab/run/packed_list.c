/* A packed list is a sequence of LEB128 numbers: the length, then each element's difference from the one before it, in zigzag form. A
 * difference of 1 is followed by the number of its repetitions. Workloads count their elements up, so a sorted read takes a few bytes, and
 * any other one or two per element, instead of Lua's 16 to 32. */
#include "lab/run/packed_list.h"

#include <lauxlib.h>
#include <limits.h>
#include <stdint.h>

#include "base/slice.h"

static void put(luaL_Buffer *out, uint64_t n)
{
  for (; n >= 0x80; n >>= 7) {
    luaL_addchar(out, (char)(n | 0x80));
  }
  luaL_addchar(out, (char)n);
}

static uint64_t take(lua_State *L, struct slice *in)
{
  uint64_t n = 0;
  for (unsigned shift = 0; in->len > 0 && shift < 64; shift += 7) {
    unsigned char byte = (unsigned char)in->ptr[0];
    *in = slice_of(in->ptr + 1, in->len - 1);
    n |= (uint64_t)(byte & 0x7f) << shift;
    if (byte < 0x80) {
      return n;
    }
  }
  return (uint64_t)luaL_argerror(L, 1, "no packed list");
}

/* Reads an element of the first argument. Unsigned, so that differences wrap around. */
static bool element(lua_State *L, lua_Integer i, uint64_t *out)
{
  lua_rawgeti(L, 1, i);
  bool is_integer = lua_isinteger(L, -1);
  *out = (uint64_t)lua_tointeger(L, -1);
  lua_pop(L, 1);
  return is_integer;
}

int packed_list_pack(lua_State *L)
{
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_Integer count = (lua_Integer)lua_rawlen(L, 1);
  uint64_t last = 0;
  luaL_Buffer out;
  luaL_buffinit(L, &out);
  put(&out, (uint64_t)count);
  for (lua_Integer i = 1; i <= count; i++) {
    uint64_t value;
    if (!element(L, i, &value)) {
      lua_pushnil(L);
      return 1;
    }
    uint64_t step = value - last;
    put(&out, step << 1 ^ (0 - (step >> 63)));
    last = value;
    if (step == 1) {
      uint64_t next;
      for (; element(L, i + 1, &next) && next == last + 1; i++) {
        last = next;
      }
      put(&out, last - value);
    }
  }
  luaL_pushresult(&out);
  return 1;
}

int packed_list_unpack(lua_State *L)
{
  struct slice in;
  in.ptr = luaL_checklstring(L, 1, &in.len);
  uint64_t count = take(L, &in);
  uint64_t value = 0;
  luaL_argcheck(L, count <= INT_MAX, 1, "no packed list");
  lua_createtable(L, (int)count, 0);
  for (uint64_t i = 0; i < count;) {
    uint64_t zigzag = take(L, &in);
    uint64_t step = zigzag >> 1 ^ (0 - (zigzag & 1));
    for (uint64_t left = step == 1 ? take(L, &in) + 1 : 1; left > 0 && i < count; left--) {
      value += step;
      lua_pushinteger(L, (lua_Integer)value);
      lua_rawseti(L, -2, (lua_Integer)++i);
    }
  }
  return 1;
}
