/* Writes pictures of a run: a Lamport diagram (SVG) and a report (one self-contained HTML file).
 *
 * Lua creates them (lua/vortex/lab/diagram_scope.lua, diagram.lua, html_report.lua), with the styles and scripts in src/lab/page. This
 * happens at the end of the run, while its journal and history are in memory. */
#ifndef VORTEX_LAB_RUN_PICTURES_H
#define VORTEX_LAB_RUN_PICTURES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "script/library.h"

struct workload;

struct lab_pictures {
  const char *report;  /* path of the HTML file; NULL = none */
  const char *diagram; /* path of the SVG file; NULL = none */
  const char *store;   /* folder for both and results.edn, under Maelstrom's names; NULL = none */
  const char *about;   /* description of the run, one line */
  const char *command; /* command line that repeats the run */
};

/* The files of src/lab/page, and the charting library if it was installed at build time (scripts/cmake/VortexEmbed.cmake). */
extern const struct script_library_file lab_page_files[];

/* Writes the requested files. Must follow workload_verdict. On failure returns false and appends the reason to *why. */
bool pictures_draw(const struct lab_pictures *p, struct workload *w, struct buf *why);

#endif
