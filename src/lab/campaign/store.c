/* Names the folders of --store. The links are relative, so that the store can be moved, or be saved by a build server. */
#include "lab/campaign/store.h"

#include <errno.h>
#include <inttypes.h>
#include <time.h>
#include <unistd.h>

#include "lab/run/print.h"

void lab_store_path(const struct lab_campaign *c, uint64_t seed, struct buf *path)
{
  struct lab_config config;
  lab_draw(c->options, seed, c->swarm, &config);
  const char *slash = strrchr(config.workload, '/');
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  char date[32];
  size_t len = strftime(date, sizeof date, "%Y%m%dT%H%M%S", gmtime(&now.tv_sec));
  buf_printf(path, "%s/%s/%.*s.%03ldZ-seed-%" PRIu64 "%c", c->store, slash != NULL ? slash + 1 : config.workload, (int)len, date,
             now.tv_nsec / 1000000, seed, '\0');
}

/* `target` is the rest of `path` behind one of its slashes. */
static void link_latest(const char *path, const char *target)
{
  struct buf name = {0};
  char byte;
  buf_printf(&name, "%.*slatest%c", (int)(target - path), path, '\0');
  if (readlink(name.data, &byte, 1) > 0) {
    unlink(name.data);
  }
  if (symlink(target, name.data) != 0) {
    lab_print(stderr, "vortex-lua: cannot make the link %s: %s", name.data, strerror(errno));
  }
  buf_free(&name);
}

void lab_store_link(const struct lab_campaign *c, const char *path)
{
  link_latest(path, path + strlen(c->store) + 1);
  link_latest(path, strrchr(path, '/') + 1);
}
