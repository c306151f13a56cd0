/* In JUnit's XML a campaign is one test case, not one for each seed: servers follow a test by its name, and the seeds of --budget differ
 * from build to build. */
#include "lab/campaign/result_files.h"

#include <errno.h>
#include <inttypes.h>

#include "base/escape.h"
#include "lab/run/print.h"
#include "json/write.h"

static const char *const verdicts[] = {"valid", "invalid", "unknown", "broken"}; /* by enum lab_verdict, and by exit status */

struct result {
  const struct lab_campaign *campaign;
  const struct lab_summary *summary;
  struct lab_config config; /* of the first seed */
  int status;
  struct slice report;
};

static struct slice text_of(const char *text)
{
  return slice_of(text, strlen(text));
}

static void write_json(const struct result *r, struct buf *out)
{
  const struct lab_summary *s = r->summary;
  buf_append_char(out, '{');
  json_add_string(out, "script", text_of(r->config.script));
  json_add_string(out, "workload", text_of(r->config.workload));
  json_add_string(out, "verdict", text_of(verdicts[r->status]));
  json_add_integer(out, "runs", s->runs);
  for (int v = 0; v <= LAB_BROKEN; v++) {
    json_add_integer(out, verdicts[v], s->verdicts[v]);
  }
  json_add_integer(out, "nondeterministic", s->diverged);
  json_add_bool(out, "interrupted", s->interrupted);
  json_add_integer(out, "real_ms", s->real_ns / SIM_MS);
  json_add_integer(out, "virtual_ms", s->virtual_ns / SIM_MS);
  buf_append_str(out, ",\"failures\":[");
  for (size_t i = 0; i < s->finding_count && i < LAB_FINDINGS_SHOWN; i++) {
    const struct lab_finding *f = &s->findings[i];
    struct buf command = {0};
    lab_campaign_command(r->campaign, f->seed, f->twice, &command);
    buf_printf(out, "%s{\"seed\":%" PRIu64, i > 0 ? "," : "", f->seed);
    json_add_string(out, "reason", text_of(f->text));
    json_add_string(out, "command", buf_slice(&command));
    buf_append_char(out, '}');
    buf_free(&command);
  }
  buf_append_char(out, ']');
  json_add_string(out, "report", r->report);
  buf_append_str(out, "}\n");
}

/* Appends markup, and then text. escape_text() replaces the characters that XML cannot hold. */
static void add_xml(struct buf *out, const char *markup, struct slice text)
{
  struct buf shown = {0};
  escape_text(&shown, text, "\n");
  buf_append_str(out, markup);
  for (size_t i = 0; i < shown.len; i++) {
    buf_printf(out, strchr("<>&\"", shown.data[i]) != NULL ? "&#%d;" : "%c", shown.data[i]);
  }
  buf_free(&shown);
}

static void write_junit(const struct result *r, struct buf *out)
{
  const struct lab_summary *s = r->summary;
  const char *element = r->status == LAB_EXIT_VALID ? "system-out" : r->status == LAB_EXIT_INVALID ? "failure" : "error";
  double seconds = (double)s->real_ns / 1e9;
  buf_append_str(out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
  buf_printf(out, "<testsuite name=\"vortex-lua\" tests=\"1\" failures=\"%d\" errors=\"%d\" skipped=\"0\" time=\"%.3f\">\n",
             r->status == LAB_EXIT_INVALID, r->status > LAB_EXIT_INVALID, seconds);
  add_xml(out, "<testcase classname=\"", text_of(r->config.script));
  add_xml(out, "\" name=\"", text_of(r->config.workload));
  buf_printf(out, "\" time=\"%.3f\">\n<%s", seconds, element);
  if (r->status != LAB_EXIT_VALID) {
    add_xml(out, " message=\"", text_of(s->finding_count > 0 ? s->findings[0].text : "the test did not reach its end"));
    buf_printf(out, "\" type=\"%s\"", verdicts[r->status]);
  }
  add_xml(out, ">", r->report);
  buf_printf(out, "</%s>\n</testcase>\n</testsuite>\n", element);
}

static bool write_file(const char *path, void (*format)(const struct result *r, struct buf *out), const struct result *r)
{
  struct buf text = {0};
  format(r, &text);
  bool written = lab_write_file(path, buf_slice(&text));
  if (!written) {
    lab_print(stderr, "vortex-lua: cannot write %s: %s", path, strerror(errno));
  }
  buf_free(&text);
  return written;
}

bool lab_result_files_write(const struct lab_campaign *c, const struct lab_summary *s, int status, struct slice report)
{
  struct result r = {.campaign = c, .summary = s, .status = status, .report = report};
  lab_draw(c->options, c->first, c->swarm, &r.config);
  bool written = c->json == NULL || write_file(c->json, write_json, &r);
  return (c->junit == NULL || write_file(c->junit, write_junit, &r)) && written;
}
