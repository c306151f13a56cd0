/* Stored histories in each notation: whatever the bytes, reading ends, leaves the stack as it was, and either gives a sequence of complete
 * events or says why not, at a place in the text. The size of the chunks that are read makes no difference. */
#include <lauxlib.h>
#include <string.h>

#include "check.h"
#include "lab/history/history.h"
#include "script/script.h"

static struct script *script(void)
{
  static struct script *s;
  if (s == NULL) {
    s = script_new(&(struct script_config){.path = "fuzz"});
  }
  return s;
}

static void check_event(lua_State *L)
{
  lua_getfield(L, -1, "index");
  lua_getfield(L, -2, "time");
  CHECK(lua_isinteger(L, -1) && lua_isinteger(L, -2));
  lua_getfield(L, -3, "process");
  CHECK(lua_isinteger(L, -1) || strcmp(lua_tostring(L, -1), "nemesis") == 0);
  lua_getfield(L, -4, "type");
  lua_getfield(L, -5, "f");
  CHECK(lua_type(L, -1) == LUA_TSTRING && lua_type(L, -2) == LUA_TSTRING);
  lua_getfield(L, -6, "value");
  CHECK(!lua_isnil(L, -1));
  lua_pop(L, 6);
}

/* Appends the number of events to `out`, or the message. */
static void read_as(struct history_file file, struct buf *out)
{
  lua_State *L = script_lua(script());
  CHECK(fseek(file.file, 0, SEEK_SET) == 0);
  if (history_read(L, &file, out) == 0) {
    CHECK(lua_gettop(L) == 1 && out->len == 0);
    for (lua_Integer i = 1; lua_geti(L, 1, i) != LUA_TNIL; i++) {
      check_event(L);
      lua_pop(L, 1);
    }
    buf_printf(out, "%lld", (long long)luaL_len(L, 1));
  } else {
    CHECK(lua_gettop(L) == 0);
    CHECK(out->len > strlen(file.name) && memcmp(out->data, file.name, strlen(file.name)) == 0);
    CHECK(memchr(out->data, '\n', out->len) == NULL);
  }
  lua_settop(L, 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
  static const char *const names[] = {"x.edn", "x.log", "x.jsonl", "x"};
  if (size == 0) {
    return 0; /* fmemopen may refuse it */
  }
  FILE *file = fmemopen((void *)(uintptr_t)data, size, "rb");
  for (size_t i = size % 2; i < sizeof names / sizeof *names; i += 2) { /* half of them, since each is read twice */
    struct buf whole = {0};
    struct buf chunked = {0};
    read_as((struct history_file){.file = file, .name = names[i], .chunk_bytes = size + 4}, &whole);
    read_as((struct history_file){.file = file, .name = names[i], .chunk_bytes = 4 + size % 61}, &chunked);
    CHECK(slice_equal(buf_slice(&whole), buf_slice(&chunked)));
    buf_free(&whole);
    buf_free(&chunked);
  }
  CHECK(fclose(file) == 0);
  return 0;
}
