/* Lua bindings for the checkers in src/check: the module `vortex.check.core`. The public module is lua/vortex/check.lua, which documents
 * the results. */
#ifndef VORTEX_LAB_CHECKERS_CHECKERS_H
#define VORTEX_LAB_CHECKERS_CHECKERS_H

#include <lua.h>

/* A lua_CFunction that returns the module. L belongs to a script.
 *
 *   cas_register(history, opts)   opts: keyed, failed, budget, initial, infer_initial
 *   is_mismatch(error)            whether a cas failed because of its comparison
 *   search(history, opts)         opts: read, init, step, budget (lab/checkers/checkers_model.c)
 *   freeze(value, name)  thaw(text)
 *   set_full(history, opts)       opts: add, read: the f of the operations
 *   counter(history)
 *   transactions(history, opts)   opts: data: "lists" or "registers"; atomic, thorough
 *   quantiles(numbers, points)
 *
 * A history is a sequence of events: tables with process, type, f, value, time, index, final. It may be packed (lab/history/packed.h).
 * Events of the nemesis, whose process is a string, are skipped. A malformed history raises an error with the position. Positions are
 * 1-based. */
int checkers_open(lua_State *L);

#endif
