/* Writes the pictures that Lua returns as text. Scripts in the simulator have no access to files, not even the workload. */
#include "lab/run/pictures.h"

#include <errno.h>
#include <string.h>

#include "lab/run/print.h"
#include "lab/run/workload.h"

/* Writes to `path`, followed by `name`. */
static bool draw(const struct lab_pictures *p, struct workload *w, const char *form, const char *path, const char *name, struct buf *why)
{
  if (path == NULL) {
    return true;
  }
  struct buf text = {0}, file = {0};
  buf_printf(&file, "%s%s%c", path, name, '\0');
  bool good = workload_picture(w, form, p, &text);
  buf_append_slice(why, workload_error(w));
  if (good && !lab_write_file(file.data, buf_slice(&text))) {
    buf_printf(why, "cannot write %s: %s", file.data, strerror(errno));
    good = false;
  }
  buf_free(&text);
  buf_free(&file);
  return good;
}

bool pictures_draw(const struct lab_pictures *p, struct workload *w, struct buf *why)
{
  return draw(p, w, "report", p->report, "", why) && draw(p, w, "diagram", p->diagram, "", why) &&
         draw(p, w, "results", p->store, "/results.edn", why) && draw(p, w, "diagram", p->store, "/messages.svg", why) &&
         draw(p, w, "report", p->store, "/timeline.html", why);
}
