/* Connects the cluster's own Raft group to the network: the group decides on the members in Lua, and the connections are in C. Addresses
 * are checked before the group decides on them: all members would refuse a list with an invalid one. */
#include "app/cluster_module.h"

#include <lauxlib.h>
#include <stdlib.h>

#include "app/script_host.h"
#include "app/service_module.h"
#include "host/host.h"

/* The upvalue of all functions. */
static struct cluster *cluster_of(lua_State *L)
{
  return lua_touserdata(L, lua_upvalueindex(1));
}

/* Lua: set_members(version, json): {"id":"host:port",…} */
static int l_set_members(lua_State *L)
{
  struct slice json;
  json.ptr = luaL_checklstring(L, 2, &json.len);
  return cluster_set_members(cluster_of(L), (uint64_t)luaL_checkinteger(L, 1), json)
             ? 0
             : luaL_error(L, "not members and their addresses: %s", json.ptr);
}

/* Lua: describe() -> json (cluster/cluster.h) */
static int l_describe(lua_State *L)
{
  struct buf text = {0};
  cluster_describe(cluster_of(L), &text);
  lua_pushlstring(L, text.data, text.len);
  buf_free(&text);
  return 1;
}

/* NULL, or what is wrong with a member's address. */
static const char *objection(const char *text, struct address *address)
{
  const char *why = NULL;
  if (!address_parse(text, address, &why)) {
    return why;
  }
  if (address->host[0] == '\0') {
    return "the host is missing";
  }
  if (address_is_wildcard(address)) {
    return "nobody can be reached at 0.0.0.0 or [::]: give the address of the member's machine";
  }
  return strtol(address->port, NULL, 10) == 0 ? "nobody can be reached at port 0" : NULL;
}

/* Lua: member_address(id, address) -> the address in the form of set_members(); or nil, and why the member is invalid */
static int l_member_address(lua_State *L)
{
  struct address address;
  struct buf text = {0};
  const char *why = objection(luaL_checkstring(L, 2), &address);
  if (!membership_valid_id(luaL_checkstring(L, 1))) {
    lua_pushnil(L);
    lua_pushfstring(L, "id: up to %d letters, digits, _ . and - expected", MEMBERSHIP_ID_MAX);
    return 2;
  }
  if (why != NULL) {
    lua_pushnil(L);
    lua_pushfstring(L, "address: %s", why);
    return 2;
  }
  address_write(&address, &text);
  lua_pushlstring(L, text.data, text.len);
  buf_free(&text);
  return 1;
}

/* Lua: has_met(id) -> whether a member of this id has ever been connected */
static int l_has_met(lua_State *L)
{
  lua_pushboolean(L, cluster_has_met(cluster_of(L), luaL_checkstring(L, 1)));
  return 1;
}

/* Lua: describe_client(src) -> its address and certificate, for the log */
static int l_describe_client(lua_State *L)
{
  struct buf text = {0};
  const char *name = luaL_checkstring(L, 1);
  cluster_describe_client(cluster_of(L), slice_of(name, strlen(name)), &text);
  lua_pushlstring(L, text.data, text.len);
  buf_free(&text);
  return 1;
}

/* Lua: leave(): leadership has been transferred, the process may end */
static int l_leave(lua_State *L)
{
  cluster_leave(cluster_of(L));
  return 0;
}

/* Lua: the loader */
static int open_module(lua_State *L)
{
  static const luaL_Reg functions[] = {
      {"set_members", l_set_members},
      {"member_address", l_member_address},
      {"describe", l_describe},
      {"has_met", l_has_met},
      {"describe_client", l_describe_client},
      {"leave", l_leave},
      {NULL, NULL},
  };
  luaL_newlibtable(L, functions);
  struct host *host = lua_touserdata(L, lua_upvalueindex(1));
  lua_pushlightuserdata(L, host_transport(host));
  luaL_setfuncs(L, functions, 1);
  lua_pushlightuserdata(L, host_transport(host));
  luaL_setfuncs(L, app_service_functions, 1);
  script_host_open(L, host);
  return 1;
}

void app_cluster_preload(lua_State *L, struct host *host)
{
  luaL_getsubtable(L, LUA_REGISTRYINDEX, LUA_PRELOAD_TABLE);
  lua_pushlightuserdata(L, host);
  lua_pushcclosure(L, open_module, 1);
  lua_setfield(L, -2, "vortex.host");
  lua_pop(L, 1);
}
