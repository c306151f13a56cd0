/* Shared by the files of this module. Private to process.
 *
 *   process.c   sets, pipes and lines; the real clock
 *   spawn.c     from fork to exec
 *   janitor.c   cleans up after a run, however it ends
 *   tracer.h    virtual time, and its files */
#ifndef VORTEX_PROCESS_INTERNAL_H
#define VORTEX_PROCESS_INTERNAL_H

#include <sched.h>
#include <signal.h>
#include <sys/types.h>

#include "base/list.h"
#include "process/process.h"

#define PROCESS_US INT64_C(1000)
#define PROCESS_MS INT64_C(1000000)
#define PROCESS_S  INT64_C(1000000000)

struct janitor {
  pid_t pid;
  int fd;
};

struct process_set {
  const struct process_program *program;
  struct buf folder; /* NUL-terminated */
  struct janitor janitor;
  struct list processes;
  const char *hazard;
  unsigned starts;
  cpu_set_t old_cpus; /* of the caller, like the signal mask */
  sigset_t old_signals;
};

struct process {
  struct list link;
  struct process_set *set;
  struct process_start start;
  pid_t pid;       /* also of its session and process group */
  int pipes[3][2]; /* by descriptor. Both ends stay open here: no SIGPIPE, and the tracer can look at the program's end */
  struct buf input;
  size_t written;       /* bytes of `input` */
  struct buf output[2]; /* the unfinished line of each stream */
  bool ended;
  int status;            /* as from waitpid */
  struct tracer *tracer; /* NULL = real clock */
};

/* Moves queued input into the pipe. Returns whether any was moved. */
bool process_feed(struct process *p);

/* Reports the lines that the last `added` bytes of p->output[stream] complete. */
void process_take_lines(struct process *p, enum process_stream stream, size_t added, uint64_t at_ns);

/* Notes the end of the program, and reports its unfinished line of stderr. */
void process_note_end(struct process *p, int status, uint64_t at_ns);

/* Reads the beginning of /proc/PID/NAME as a string, which is empty on failure. */
void process_read_proc(pid_t pid, const char *name, char *text, size_t size);

/* waitpid for processes and threads, which no signal interrupts. */
pid_t process_waitpid(pid_t pid, int *status, int options);

/* Signals all process groups of a session: timeout(1) and shells with job control make their own. After SIGKILL, waits for our children. */
void process_signal_session(pid_t session, int signal);

/* Creates the pipes and the process. After a failure, process_kill frees them. */
bool spawn_program(struct process *p, struct buf *why);

/* Closes all descriptors from `first` on. */
void spawn_close_from(int first);

bool janitor_start(struct janitor *j, const char *folder);
void janitor_tell(const struct janitor *j, pid_t session); /* a session to kill; negative: to forget */
void janitor_finish(struct janitor *j);

/* In the child, right before exec. Returns NULL, or the name of the call that failed with errno. */
const char *tracer_prepare_child(void);

/* Traces p->pid, which waits for a byte on its stdin, up to the program's first instruction. Returns like tracer_prepare_child. */
const char *tracer_attach(struct process *p);

void tracer_run(struct tracer *tr, int64_t now_ns, int64_t wall_ns);
uint64_t tracer_deadline(const struct tracer *tr);
void tracer_kill(struct tracer *tr);

#endif
