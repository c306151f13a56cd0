/* Compiles chunks once for many Lua states. A separate state compiles them, so that a script's state only ever loads bytecode: its
 * allocations are the same whether the chunk was cached or not, as reproducible runs require. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/encoding.h"
#include "script/internal.h"

struct script_cache {
  lua_State *compiler;
  struct dict chunks; /* 'e' (embedded) or 'f' (file), then the name -> struct buf, owned */
};

struct script_cache *script_cache_new(void)
{
  struct script_cache *c = memory_must(calloc(1, sizeof *c));
  c->compiler = memory_must(luaL_newstate());
  dict_init(&c->chunks);
  return c;
}

void script_cache_free(struct script_cache *c)
{
  if (c == NULL) {
    return;
  }
  for (size_t i = dict_next(&c->chunks, 0); i < c->chunks.cap; i = dict_next(&c->chunks, i + 1)) {
    struct buf *compiled = c->chunks.slots[i].value;
    buf_free(compiled);
    free(compiled);
  }
  dict_free(&c->chunks);
  lua_close(c->compiler);
  free(c);
}

static int append(lua_State *L, const void *bytes, size_t n, void *out)
{
  (void)L;
  buf_append(out, bytes, n);
  return 0;
}

/* Moves the function on top of the compiler's stack into the cache. */
static struct buf *keep(struct script_cache *c, struct slice key)
{
  struct buf *compiled = memory_must(calloc(1, sizeof *compiled));
  lua_dump(c->compiler, append, compiled, 0);
  dict_put(&c->chunks, key, compiled);
  return compiled;
}

int script_read_file(const char *path, struct buf *text, const char **step)
{
  FILE *file = fopen(path, "rb");
  *step = file == NULL ? "open" : "read";
  while (file != NULL && !feof(file) && !ferror(file)) {
    char *to = buf_reserve(text, BUFSIZ);
    text->len += fread(to, 1, BUFSIZ, file);
  }
  int error = file == NULL || ferror(file) ? errno : 0;
  if (file != NULL) {
    fclose(file);
  }
  encoding_to_utf8(text);
  return error;
}

/* As luaL_loadfilex, but the file may be in UTF-16. It is read once, since it may be a pipe. */
static int compile_file(lua_State *L, const char *path)
{
  const char *name = lua_pushfstring(L, "@%s", path);
  struct buf text = {0};
  const char *step;
  int error = script_read_file(path, &text, &step);
  size_t skipped = text.data[0] == '#' ? strcspn(text.data, "\n") : 0; /* "#!…"; its newline stays, for the line numbers */
  int status = error != 0 ? LUA_ERRFILE : luaL_loadbufferx(L, text.data + skipped, text.len - skipped, name, "t");
  buf_free(&text);
  if (error != 0) {
    lua_pushfstring(L, "cannot %s %s: %s", step, path, strerror(error));
  }
  lua_remove(L, -2);
  return status;
}

/* Loads a chunk by name. If it is not cached, compiles it from `source`, or from the file of that name if source.ptr is NULL. */
static int load(struct script_cache *c, lua_State *L, char kind, const char *name, struct slice source)
{
  struct buf key = {0};
  buf_append_char(&key, kind);
  buf_append_str(&key, name);
  struct buf *compiled = dict_get(&c->chunks, buf_slice(&key));
  int status = LUA_OK;
  if (compiled == NULL) {
    lua_State *C = c->compiler;
    status = source.ptr != NULL ? luaL_loadbufferx(C, source.ptr, source.len, name, "t") : compile_file(C, name);
    if (status == LUA_OK) {
      compiled = keep(c, buf_slice(&key));
    }
  }
  buf_free(&key);
  if (compiled != NULL) {
    status = luaL_loadbufferx(L, compiled->data, compiled->len, "=compiled", "b"); /* the bytecode contains the chunk's real name */
  } else {
    size_t len;
    const char *message = luaL_tolstring(c->compiler, -1, &len);
    lua_pushlstring(L, message, len);
  }
  lua_settop(c->compiler, 0);
  return status;
}

int script_load_text(lua_State *L, struct slice source, const char *name)
{
  struct script_cache *c = script_of(L)->config.cache;
  return c != NULL ? load(c, L, 'e', name, source) : luaL_loadbufferx(L, source.ptr, source.len, name, "t");
}

int script_load_file(lua_State *L, const char *path)
{
  struct script_cache *c = script_of(L)->config.cache;
  return c != NULL ? load(c, L, 'f', path, (struct slice){0}) : compile_file(L, path);
}
