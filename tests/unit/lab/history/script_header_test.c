#include "lab/history/script_header.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "test.h"

static void assert_says_of(const char *path, const char *text, const char *workload, unsigned nodes)
{
  struct lab_header h;
  memset(&h, 0x55, sizeof h);
  lab_header_parse(slice_of(text, strlen(text)), path, &h);
  assert_string_equal(h.workload, workload);
  assert_int_equal(h.nodes, nodes);
}

static void assert_says(const char *text, const char *workload, unsigned nodes)
{
  assert_says_of("examples/some.lua", text, workload, nodes);
}

TEST(test_a_workload_that_is_a_file)
{
  const char *line = "-- vortex-lua test -w ./load.lua --node-count 3 bank.lua\n";
  assert_says_of("bank.lua", line, "./load.lua", 3);
  assert_says_of("/x/y/bank.lua", line, "/x/y/./load.lua", 3);
  assert_says_of("/x/y/other.lua", line, "/x/y/./load.lua", 3); /* the script is not in the line */

  line = "-- vortex-lua test --workload=examples/load/bank.lua ./examples/bank.lua -- --fast\n";
  assert_says_of("examples/bank.lua", line, "examples/load/bank.lua", 0);
  assert_says_of("bank.lua", line, "../examples/load/bank.lua", 0);
  assert_says_of("/x/a/bank.lua", line, "/x/examples/load/bank.lua", 0);

  assert_says_of("../bank.lua", line, "../../examples/load/bank.lua", 0);
  assert_says_of("./bank.lua", line, "./../examples/load/bank.lua", 0);
  assert_says_of("/bank.lua", line, "/../examples/load/bank.lua", 0);

  assert_says_of("a/b.lua", "-- vortex-lua test -w load.lua ../x/b.lua\n", "a/load.lua", 0);
  assert_says_of("a/b.lua", "-- vortex-lua test -w load.lua /x/b.lua\n", "a/load.lua", 0);
  assert_says_of("a/b.lua", "-- vortex-lua test -w /x/load.lua a/b.lua\n", "/x/load.lua", 0);
  assert_says_of("a/b.lua", "-- vortex-lua test -w lua a/b.lua\n", "lua", 0);
}

TEST(test_a_command_line_of_maelstrom)
{
  assert_says("#!/usr/bin/env vortex-lua\n"
              "-- Challenge 1, echo.\n"
              "--\n"
              "--   maelstrom test -w echo --bin ./examples/echo.lua --node-count 1 --time-limit 10\n"
              "local vortex = require \"vortex\"\n",
              "echo", 1);
}

TEST(test_lines_that_go_on)
{
  assert_says("--   maelstrom test --bin ./b.lua -w broadcast --rate 10 \\\n"
              "--     --node-count 25 \\\n"
              "--     --nemesis partition\n",
              "broadcast", 25);
  assert_says("-- maelstrom test -w \\\n-- g-set \\", "g-set", 0);
  assert_says("-- maelstrom test --node-count 3 \\\r\n-- --workload lin-kv\r\n", "lin-kv", 3);
}

TEST(test_spellings)
{
  assert_says("-- maelstrom test --workload=lin-kv --node-count=7\n", "lin-kv", 7);
  assert_says("-- ./vortex-lua test -w 'g-counter' x.lua\n", "g-counter", 0);
  assert_says("---   $ maelstrom test -w \"echo\"\n", "echo", 0);
  assert_says("\n\n-- first\n\n-- maelstrom test -w echo", "echo", 0);
}

TEST(test_consistency_models)
{
  static const char text[] = "-- maelstrom test -w txn-rw-register --consistency-models read-committed,read-atomic --node-count 2\n";
  struct lab_header h;
  lab_header_parse(slice_of(text, strlen(text)), "x.lua", &h);
  assert_string_equal(h.consistency_models, "read-committed,read-atomic");
  assert_int_equal(h.nodes, 2);
  lab_header_parse(SLICE("-- maelstrom test -w txn-rw-register\n"), "x.lua", &h);
  assert_string_equal(h.consistency_models, "");
}

TEST(test_the_first_one_that_names_a_workload_counts)
{
  assert_says("-- vortex-lua test --seeds 100 --node-count 9 x.lua\n"
              "-- maelstrom test -w pn-counter --node-count 3\n"
              "-- maelstrom test -w echo --node-count 1\n",
              "pn-counter", 3);
}

TEST(test_what_is_no_command_line)
{
  assert_says("", "", 0);
  assert_says("--", "", 0);
  assert_says("-- run it under maelstrom test -w echo --node-count 3\n", "", 0);
  assert_says("-- maelstrom serve -w echo\n", "", 0);
  assert_says("-- maelstrom test\n-- -w echo\n", "", 0); /* the line does not go on */
  assert_says("local x = 1\n-- maelstrom test -w echo\n", "", 0);
  assert_says("-- maelstrom test --bin x -- -w echo\n", "", 0); /* an argument of the script */
  assert_says("-- maelstrom test -w", "", 0);
  assert_says("maelstrom test -w echo\n", "", 0);
}

TEST(test_numbers_that_make_no_sense)
{
  assert_says("-- maelstrom test -w echo --node-count many\n", "echo", 0);
  assert_says("-- maelstrom test -w echo --node-count -1\n", "echo", 0);
  assert_says("-- maelstrom test -w echo --node-count 99999999999999999999\n", "echo", 0);
  assert_says("-- maelstrom test -w echo --node-count\n", "echo", 0);
}

TEST(test_any_bytes)
{
  char *text = malloc(LAB_HEADER_BYTES);
  memset(text, '-', LAB_HEADER_BYTES);
  struct lab_header h;
  lab_header_parse(slice_of(text, LAB_HEADER_BYTES), "x.lua", &h);
  assert_string_equal(h.workload, "");
  memset(text, 'w', LAB_HEADER_BYTES);
  memcpy(text, "-- maelstrom test -w ", 21);
  lab_header_parse(slice_of(text, LAB_HEADER_BYTES), "x.lua", &h); /* a name longer than any */
  assert_string_equal(h.workload, "");
  memset(text, 0, LAB_HEADER_BYTES);
  lab_header_parse(slice_of(text, LAB_HEADER_BYTES), "x.lua", &h);
  assert_string_equal(h.workload, "");
  free(text);
}

TEST(test_files)
{
  char path[] = "/tmp/vortex-header-XXXXXX";
  int fd = mkstemp(path);
  FILE *f = fdopen(fd, "w");
  fputs("-- maelstrom test -w echo --node-count 2\n", f);
  fclose(f);
  struct lab_header h;
  lab_header_read(path, &h);
  assert_string_equal(h.workload, "echo");
  assert_int_equal(h.nodes, 2);
  remove(path);
  lab_header_read(path, &h);
  assert_string_equal(h.workload, "");
  lab_header_read("/tmp", &h);
  assert_string_equal(h.workload, "");
}

TEST(test_a_long_comment)
{
  assert_says("--[[ maelstrom test -w echo --node-count 2]]\n", "echo", 2);
  assert_says("--[[\r\nA service.\r\n\r\n  maelstrom test -w kafka \\\r\n  --node-count 2\r\n--]]\r\n", "kafka", 2);
  assert_says("--[==[\nt[a[1]]\nvortex-lua test -w echo\n]==]\n", "echo", 0);
  assert_says("--[[ A licence.\n]]\n-- vortex-lua test -w echo\n", "echo", 0);
  assert_says("--[[ A licence. ]]\nlocal x\n-- vortex-lua test -w echo\n", "", 0);
  assert_says("---[[\nvortex-lua test -w echo\n", "", 0);
}
