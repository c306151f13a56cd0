/* Unmodified programs that read and write lines, on the real clock or on virtual time.
 *
 *   set = process_set_new(&program, &why);      the processes of one run
 *   p = process_start(set, &start, &why);
 *   process_write(p, line);
 *   process_run(p, now_ns, wall_ns);            virtual time: after each line, and at process_deadline(p)
 *   process_set_wait(set, timeout_ns);          real clock
 *   process_kill(p);
 *   process_set_free(set);
 *
 * On virtual time a program runs only within process_run, and what it does depends only on its seed, its lines and their times.
 * The caller has one thread and one set at a time. If the caller dies, its programs are killed and their folders removed. */
#ifndef VORTEX_PROCESS_PROCESS_H
#define VORTEX_PROCESS_PROCESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

#define PROCESS_LINE_BYTES (64u << 20) /* output without a newline counts as a line from this length on */

struct process_program {
  char **argv;     /* argv[0] is an absolute path; ends with NULL */
  char **env;      /* ends with NULL. TMPDIR is added, unless it is among them */
  const char *cwd; /* NULL = the folder of the process */
  bool real_time;
};

enum process_stream {
  PROCESS_STDOUT,
  PROCESS_STDERR,
};

struct process_start {
  const char *name; /* of its folder, which is empty at first and lasts as long as the set */
  uint64_t seed;    /* virtual time: of its random numbers */

  /* Gets a line without its newline, and its virtual time (0 on the real clock). Must not call this module. */
  void (*line)(void *arg, enum process_stream stream, struct slice line, uint64_t at_ns);
  void *arg;
};

struct process_set;
struct process;

/* Borrows program. Returns owned, or NULL with a message. Kill all processes before freeing their set. */
struct process_set *process_set_new(const struct process_program *program, struct buf *why);
void process_set_free(struct process_set *set);

/* Real clock: waits until there is output or the time is over. Then notes which programs have ended. */
void process_set_wait(struct process_set *set, uint64_t timeout_ns);

/* Virtual time: why this run may not repeat, as a clause; NULL = no cause is known. Static. */
const char *process_set_hazard(const struct process_set *set);

/* Returns owned, or NULL with a message. */
struct process *process_start(struct process_set *set, const struct process_start *start, struct buf *why);

/* Sends SIGKILL to the program and its children, waits for them, and frees p. */
void process_kill(struct process *p);

/* Queues a copy of the bytes for stdin. Never blocks. */
void process_write(struct process *p, struct slice bytes);

/* Virtual time: sets the monotonic and the wall clock, and runs the program until all its threads wait, for a millisecond at most. */
void process_run(struct process *p, uint64_t now_ns, int64_t wall_ns);

/* When to call process_run without new input; UINT64_MAX = never. */
uint64_t process_deadline(const struct process *p);

/* Real clock: SIGSTOP or SIGCONT. */
void process_pause(struct process *p, bool paused);

/* Whether the program has ended by itself. Then appends how: "exited with status 1". */
bool process_ended(const struct process *p, struct buf *how);

/* What it has written to stdout since its last newline. */
struct slice process_unfinished_line(const struct process *p);

/* Real clock: how long its first thread has been ready without getting a processor; 0 = unknown. */
uint64_t process_starved_ns(const struct process *p);

/* The real monotonic clock. */
uint64_t process_clock_ns(void);

#endif
