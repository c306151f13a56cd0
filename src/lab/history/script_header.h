/* Reads test options from the leading comment of a script: a command line of Maelstrom or `vortex-lua test`, which can continue after a `\`
 * at the end of a line:
 *
 *   -- maelstrom test -w broadcast --bin ./broadcast.lua --node-count 5 \
 *   --   --rate 10
 *
 * It may stand in `--[[ ]]`, too.
 *
 * The first command with a workload counts. If the workload is a file (with a slash, or ending in .lua), its path is relative to the folder
 * in which the command works, which follows from the path of the script in the command: with `vortex-lua test -w load/bank.lua
 * examples/bank.lua` in /x/examples/bank.lua, it is /x/load/bank.lua. If the command does not name the script, the path is relative to the
 * script's folder. */
#ifndef VORTEX_LAB_HISTORY_SCRIPT_HEADER_H
#define VORTEX_LAB_HISTORY_SCRIPT_HEADER_H

#include "base/slice.h"

#define LAB_HEADER_BYTES 16384 /* only this part of a script is read */

#define LAB_WORKLOAD_BYTES 1024
#define LAB_MODELS_BYTES   256

struct lab_header {
  char workload[LAB_WORKLOAD_BYTES];         /* "" = not given */
  char consistency_models[LAB_MODELS_BYTES]; /* "" = not given */
  unsigned nodes;                            /* 0 = not given */
};

/* Parses the text of a script. `path` is that of the script. Cannot fail: malformed options are ignored. */
void lab_header_parse(struct slice text, const char *path, struct lab_header *out);

/* Parses a file. An unreadable file gives no options; the error is reported when the script is loaded. */
void lab_header_read(const char *path, struct lab_header *out);

#endif
