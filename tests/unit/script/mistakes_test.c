/* Mistakes of scripts: the line and the cause that the client is told, and the reports for the simulator. */
#include "script/script.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "string_world.h"

static struct string_world world;
static struct buf reports; /* a line each: kind, position, text */
static char folder[] = "/tmp/vortex-mistakes-XXXXXX";

static void on_mistake(void *arg, const struct script_mistake *m)
{
  static const char *const kinds[] = {"unanswered", "raised", "failed", "global", "unsendable"};
  buf_printf(arg, "%s %s: %s\n", kinds[m->kind], m->where, m->text);
}

static void write_file(const char *path, struct slice text)
{
  FILE *file = fopen(path, "wb");
  assert_non_null(file);
  fwrite(text.ptr, 1, text.len, file);
  fclose(file);
}

static void receive(struct node *n, const char *body)
{
  char line[200];
  int len = snprintf(line, sizeof line, "{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{\"msg_id\":1,%s}}\n", body);
  node_receive(n, slice_of(line, (size_t)len - 1), world.now);
}

/* Sends two requests of type "x", and lets time pass. world.out gets the replies, or the error of the main chunk. */
static void run_file(const char *path)
{
  buf_clear(&reports);
  buf_clear(&world.out);
  buf_clear(&world.log);
  struct script *s = script_new(&(struct script_config){.path = path, .mistake = on_mistake, .mistake_arg = &reports});
  struct node_config config = node_config_default();
  struct node_behavior behavior = script_behavior(s);
  struct node_env env = string_world_env(&world);
  struct node *n = node_new(&config, &env, &behavior);
  script_attach(s, n);
  if (script_load(s, &world.out) == 0) {
    receive(n, "\"type\":\"init\",\"node_id\":\"n1\",\"node_ids\":[\"n1\",\"n2\"]");
    receive(n, "\"type\":\"x\",\"key\":7");
    receive(n, "\"type\":\"x\",\"key\":7");
    world.now += 2 * NODE_S_NS;
    node_wake(n);
  }
  script_free(s);
  node_free(n);
}

/* `top` is line 2 of the script. The handler begins in line 3, and its body is line 4. */
static void run(const char *top, const char *body)
{
  struct buf source = {0};
  buf_printf(&source, "local vortex = require 'vortex' local kv = vortex.kv 'lin-kv'\n%s\nvortex.on('x', function(msg)\n%s\nend)", top,
             body);
  write_file("s.lua", buf_slice(&source));
  buf_free(&source);
  run_file("s.lua");
}

static void expect_error(const char *top, const char *body, const char *begin, const char *end)
{
  struct buf copy = {0};
  run(top, body);
  buf_append_slice(&copy, buf_slice(&world.out));
  expect_part(&copy, begin);
  expect_part(&world.out, end);
  buf_free(&copy);
}

static void expect_reports(const char *top, const char *body, size_t count, const char *part)
{
  size_t lines = 0;
  run(top, body);
  for (size_t i = 0; i < reports.len; i++) {
    lines += reports.data[i] == '\n';
  }
  expect_part(&reports, part);
  assert_int_equal(lines, count);
}

TEST(tables_reach_the_client_as_text)
{
  expect_error("", "error { code = 22, message = 'sold' }", "\"code\":13", "s.lua:4: {\\\"code\\\":22,\\\"message\\\":\\\"sold\\\"}; ");
  expect_error("", "error { code = 22 }", "s.lua:4: ", "vortex.error(22, text)");
  expect_error("", "error { message = 'sold', f = print }", "s.lua:4: ", "sold\"");
  expect_error("", "local t = {} t.t = t error(t)", "s.lua:4: ", "cannot be shown as JSON");
  expect_error("error { 1, 2 }", "", "s.lua:2: ", "[1,2]\n");
}

TEST(misspelt_names_get_a_suggestion)
{
  expect_error("vortex.onn('y', print)", "", "s.lua:2: ", "did you mean vortex.on?");
  expect_error("", "return { n = #vortex.node_ids }", "s.lua:4: ", "did you mean vortex.ids?");
  expect_error("", "vortex.frobnicate()", "s.lua:4: ", "there is no vortex.frobnicate\"");
  expect_error("", "vortex.log.inof 'a'", "s.lua:4: ", "did you mean info?");
  expect_error("", "kv:wirte(1, 2)", "s.lua:4: ", "did you mean write?");
  expect_error("", "local seen = {} sen[1] = 1", "s.lua:4: ", "did you mean seen?");
  expect_error("", "return { n = msg.key + 1 }", "s.lua:4: ", "did you mean msg.body.key?");
  expect_error("", "msg:replay {}", "s.lua:4: ", "did you mean msg:reply?");
}

TEST(ids_before_init_are_named)
{
  expect_error("for _ in ipairs(vortex.ids) do end", "", "s.lua:2: ipairs", "vortex.ids is nil before init: ");
  expect_error("local n = #vortex.peers", "", "s.lua:2: ", "vortex.peers is nil before init: ");
  expect_error("local me = vortex.id", "return { id = me .. 1 }", "s.lua:4: ", "vortex.id is nil before init, and s.lua:2 reads it");
  expect_error("local all = vortex.ids", "for _ in ipairs(all) do end", "s.lua:4: ", "s.lua:2 reads it");
}

TEST(dots_and_colons)
{
  expect_error("", "kv.write('a', 1)", "\"s.lua:4: ", "did you mean :write(...)");
  expect_error("", "return kv.read 'a'", "\"s.lua:3: ", "did you mean a colon");
  expect_error("", "vortex.set().add(1)", "\"s.lua:4: ", "did you mean :add(...)");
  expect_error("", "msg.reply {}", "\"s.lua:4: ", "did you mean :reply(...)");
  expect_error("vortex:on('y', print)", "", "s.lua:2: ", "write vortex.on(...), with a dot");
}

TEST(errors_below_the_script_name_its_line)
{
  expect_error("", "for _ in ipairs(msg.body.list) do end", "\"s.lua:4: ipairs: a table expected, got nil", "or {}");
  expect_error("", "for _ in pairs(msg.body.list) do end", "\"s.lua:4: pairs: a table expected, got nil", "or {}");
  expect_error("", "kv:write('a', nil)", "\"s.lua:4: kv: value is nil", "vortex.null\"");
}

TEST(other_errors_keep_their_text)
{
  expect_error("", "error('nil', 0)", "\"code\":13", "\"text\":\"nil\"");
  expect_error("", "assert(vortex.onn, 'no')", "\"code\":13", "\"s.lua:4: no\"");
  expect_error("local data = { secret = 1 }", "data.secrex()", "s.lua:4: ", "(field 'secrex')\"");
  expect_error("local me = vortex.id", "return msg.body.a.b", "s.lua:4: ", "(field 'a')\"");
  expect_error("debug, require = nil", "vortex.onn()", "s.lua:4: ", "(field 'onn')\"");
}

TEST(unsendable_answers_name_the_handler)
{
  expect_error("", "return { 1, 2 }", "\"s.lua:3: ", "vortex.array(list)");
  expect_error("", "return { seen = { [7] = true } }", "\"s.lua:3: ", "collect its keys in a list");
  expect_error("", "return { seen = vortex.array { a = true } }", "\"s.lua:3: ", "collect its keys in a list");
  expect_reports("", "return { n = 0 / 0 }", 2, "unsendable s.lua:3: reply to \"x\": body.n: NaN");
  expect_reports("", "return 7", 2, "unsendable s.lua:3: a handler returns a table");
  expect_reports("", "msg:reply {} return {}", 2, "unsendable s.lua:3: the handler for \"x\" returned a reply");
}

TEST(a_forgotten_reply_is_reported_once)
{
  expect_reports("", "", 1, "unanswered s.lua:3: the handler for \"x\" returned nothing");
  expect_reports("", "vortex.after(1, function() msg:reply {} end)", 0, "");
  expect_reports("local waiting = {}", "waiting[#waiting + 1] = msg", 0, "");
}

TEST(uncaught_errors_are_reported)
{
  expect_reports("", "error 'oh'", 2, "raised s.lua:4: error in the handler for \"x\": oh\n");
  expect_reports("vortex.after(1, function() error 'oh' end)", "return {}", 1, "raised s.lua:2: error in a timer: oh\n");
  expect_reports("", "kv:read 'a'", 2, "failed s.lua:4: error in the handler for \"x\": timeout");
  expect_reports("", "pcall(error) vortex.error(22)", 0, "");
}

TEST(accidental_globals_are_reported_once)
{
  expect_reports("", "n = 1 n = nil n = 2 return { n = n }", 1, "global s.lua:4: \"n\" is a new global");
  expect_part(&world.out, "\"n\":2");
  expect_reports("a = nil vortex.on_init(function() b = 1 end)", "a, b = 1, nil b = 2 return {}", 0, "");
}

TEST(a_link_finds_modules_beside_its_target)
{
  assert_int_equal(mkdir("real", 0700), 0);
  write_file("real/main.lua", SLICE("error(require 'part')"));
  write_file("real/part.lua", SLICE("error 'found it'"));
  assert_int_equal(symlink("real/main.lua", "link.lua"), 0);
  run_file("link.lua");
  assert_int_equal(unlink("link.lua") | unlink("real/main.lua") | unlink("real/part.lua") | rmdir("real"), 0);
  expect_part(&world.out, "found it");
}

TEST(scripts_may_be_in_utf16)
{
  struct buf text = {0};
  buf_append_str(&text, "\xFF\xFE");
  for (const char *c = "#!x\r\nerror '\xE9'"; *c != '\0'; c++) {
    buf_append(&text, (char[]){*c, 0}, 2);
  }
  write_file("wide.lua", buf_slice(&text));
  buf_free(&text);
  run_file("wide.lua");
  expect_part(&world.out, "wide.lua:2: \xC3\xA9");
  expect_error("require 'wide'", "", "wide.lua:1:", "save it as UTF-8");
  unlink("wide.lua");
}

int main(void)
{
  world.now = NODE_S_NS;
  if (mkdtemp(folder) == NULL || chdir(folder) != 0) {
    return 1;
  }
  int failures = test_run(NULL, NULL);
  unlink("s.lua");
  rmdir(folder);
  string_world_free(&world);
  buf_free(&reports);
  return failures;
}
