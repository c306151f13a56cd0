/* The program of `vortex-lua test`, if the nodes are processes. */
#ifndef VORTEX_APP_TEST_PROGRAM_H
#define VORTEX_APP_TEST_PROGRAM_H

#include "app/option.h"
#include "lab/scenario/config.h"
#include "process/process.h"

/* Owned strings, with NULL behind the last. */
struct test_words {
  char **at;
  size_t count, cap;
};

struct test_program {
  struct process_program program;
  bool of_script; /* --process */
  struct test_words argv, env;
};

/* The parser of --env; `field` is the struct test_program. */
bool test_program_parse_env(const struct option_row *row, const char *text, void *field);

/* Sets c->program if c->script is a program, or is to run as one. `searches`: also in PATH. False: the reason is on stderr. */
bool test_program_settle(struct test_program *p, struct lab_config *c, bool searches);

/* Tries whether the program starts, and changes to the real clock if tracing is refused. False: the reason is on stderr. */
bool test_program_try(struct test_program *p, const struct lab_config *c);

void test_program_free(struct test_program *p);

#endif
