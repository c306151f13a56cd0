/* A hash of the script and the files of all modules it has loaded. Cluster members compare it in their handshake
 * (cluster/handshake.c), and reject each other if it differs. */
#include <inttypes.h>
#include <lauxlib.h>
#include <stdio.h>

#include "base/mix.h"
#include "script/internal.h"

#define READ_BYTES 65536

/* Adds the content of a file; an unreadable file counts as empty. */
static uint64_t mix_file(uint64_t hash, const char *path)
{
  char bytes[READ_BYTES];
  FILE *file = fopen(path, "rb");
  size_t n;
  while (file != NULL && !feof(file) && !ferror(file) && (n = fread(bytes, 1, sizeof bytes, file)) > 0) {
    hash = mix_bytes(hash, slice_of(bytes, n));
  }
  if (file != NULL) {
    fclose(file);
  }
  return hash;
}

/* Replaces the module name on top of the stack by the path of the file that `require` would load, or nil. */
static void find_file(lua_State *L, int package)
{
  lua_getfield(L, package, "searchpath");
  lua_insert(L, -2);
  lua_getfield(L, package, "path");
  lua_call(L, 2, 1);
}

/* Adds up the hashes of all modules, since the order of package.loaded is not defined. */
static int hash_modules(lua_State *L)
{
  uint64_t sum = 0;
  lua_getglobal(L, "package");
  int package = lua_gettop(L);
  lua_getfield(L, package, "loaded");
  for (lua_pushnil(L); lua_next(L, package + 1) != 0;) {
    lua_pop(L, 1);
    if (lua_type(L, -1) != LUA_TSTRING) {
      continue;
    }
    size_t len;
    const char *name = lua_tolstring(L, -1, &len);
    lua_pushvalue(L, -1);
    find_file(L, package);
    if (lua_type(L, -1) == LUA_TSTRING) {
      sum += mix_file(mix_bytes(1, slice_of(name, len)), lua_tostring(L, -1));
    }
    lua_pop(L, 1);
  }
  lua_pushinteger(L, (lua_Integer)sum);
  return 1;
}

static void hash_files(struct script *s, struct buf *out)
{
  lua_State *L = script_lua(s);
  uint64_t hash = mix_file(0, s->config.path);
  lua_pushcfunction(L, hash_modules);
  if (lua_pcall(L, 0, 1, 0) == LUA_OK) { /* fails if the script has removed `package`; then no module counts */
    hash = mix_pair(hash, (uint64_t)lua_tointeger(L, -1));
  }
  lua_pop(L, 1);
  buf_printf(out, "%016" PRIx64, hash);
}

void script_hash(struct script *s, struct buf *out)
{
  if (s->versions.first_hash.len == 0) {
    hash_files(s, &s->versions.first_hash);
  }
  buf_append_slice(out, buf_slice(&s->versions.first_hash));
}
