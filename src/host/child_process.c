/* Encodes large snapshots in a forked child. On the event loop, a state of 100 MB would stop all proposals for 0.7 s.
 *
 * The fork itself holds the loop while page tables are copied: 20 to 45 ms for a gigabyte in small pages. So the thread keeps a large heap
 * in huge pages. */
#include "host/child_process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/huge_pages.h"
#include "base/memory.h"
#include "host/fds.h"
#include "host/worker_thread.h"

enum {
  CHILD_NICE = 10,             /* the node's own work comes first */
  PIECE_BYTES = 2 << 20,       /* a huge page */
  LARGE_HEAP_BYTES = 64 << 20, /* a smaller heap stays in small pages */
  HEAP_JOB_NS = 220 * 1000 * 1000,
  HEAP_EVERY_MS = 250,
  PATIENCE_S = 30, /* time limit of a child; each MiB that it may produce adds a second */
};

#if defined(__linux__) && !defined(MADV_COLLAPSE)
#define MADV_COLLAPSE 25 /* Linux 6.1; in glibc's headers since 2.37 */
#endif

/* The heap of malloc, from `begin` to sbrk(0). */
struct malloc_heap {
  struct worker_job job; /* first member: collapses what has been added */
  uv_timer_t timer;
  bool busy; /* the job is submitted, and owns the fields below */
  uintptr_t begin;
  uintptr_t collapsed;
  uintptr_t end; /* when the job was submitted */
};

struct child_process {
  struct worker_job job; /* first member: reads the child's output */
  struct worker_thread worker;
  pid_t child; /* 0 = none. Reaped only on the loop, so until then its process id is valid for kill() */
  struct malloc_heap heap;
  uintptr_t end_at_fork;
  int from;
  int error;
  struct buf made;
  node_child_done_fn report;
  void *arg;
};

static unsigned children; /* that run, of all instances: they share the heap */

/* Header of the child's output. */
struct outcome {
  int64_t error;
  uint64_t len;
};

/* ---- the child ---- */

/* Closes all descriptors but `fd`, which becomes number 0. */
static void close_others(int fd)
{
  dup2(fd, 0);
#ifdef SYS_close_range
  if (syscall(SYS_close_range, 1u, ~0u, 0u) == 0) {
    return;
  }
#endif
  long most = sysconf(_SC_OPEN_MAX);
  for (int i = 1; i < most; i++) {
    close(i);
  }
}

/* Restores the default handlers: those of the parent would wake its loop. A SIGHUP to all processes of a service means the parent. */
static void forget_signals(void)
{
  sigset_t none;
  for (int i = 1; i < NSIG; i++) {
    (void)signal(i, i == SIGHUP ? SIG_IGN : SIG_DFL);
  }
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
}

/* Frees each piece that the parent has got: the two would hold a large snapshot twice. */
static bool hand_over(struct buf *out)
{
  for (size_t at = 0, len; at < out->len; at += len) {
    len = PIECE_BYTES - (uintptr_t)(out->data + at) % PIECE_BYTES;
    len = len < out->len - at ? len : out->len - at;
    if (!fds_write_all(0, out->data + at, len)) {
      return false;
    }
    if (len == PIECE_BYTES) {
      (void)madvise(out->data + at, len, MADV_DONTNEED);
    }
  }
  return true;
}

/* Locks that other threads held at the fork stay locked in the child. The C library resets its own, but a sanitizer or a module of the
 * script may not, and the child would hang for ever: alarm() ends it. */
static void be_child(int fd, size_t about, node_child_fn make, void *arg)
{
  struct buf out = {0};
  close_others(fd);
  forget_signals();
  alarm(PATIENCE_S + (unsigned)(about >> 20));
  (void)!nice(CHILD_NICE);
  struct outcome outcome = {.error = make(arg, &out)};
  outcome.len = out.len;
  _exit(fds_write_all(0, &outcome, sizeof outcome) && hand_over(&out) ? 0 : 1);
}

/* ---- on the thread ---- */

static bool read_all(int fd, void *to, size_t len)
{
  char *at = to;
  while (len > 0) {
    ssize_t n = read(fd, at, len);
    if (n > 0) {
      at += n;
      len -= (size_t)n;
    } else if (n == 0 || errno != EINTR) {
      return false;
    }
  }
  return true;
}

static uintptr_t heap_end(void)
{
#ifdef __linux__
  return (uintptr_t)sbrk(0) / PIECE_BYTES * PIECE_BYTES;
#else
  return 0;
#endif
}

/* A collapse locks the address space, and page faults of the loop wait for it. So it takes a third of the time at most. */
static void collapse_growth(struct worker_job *job)
{
  struct malloc_heap *h = (struct malloc_heap *)job;
  uint64_t stop = uv_hrtime() + HEAP_JOB_NS;
  for (uint64_t now = uv_hrtime(); h->collapsed < h->end && now < stop; now = uv_hrtime()) {
#ifdef MADV_COLLAPSE
    (void)madvise((void *)h->collapsed, PIECE_BYTES, MADV_COLLAPSE);
#endif
    h->collapsed += PIECE_BYTES;
    usleep((useconds_t)((uv_hrtime() - now) * 2 / 1000));
  }
}

/* Makes the heap writable again. After the fork, the first write to each page is a page fault, even once the child has ended; Lua's
 * collector writes to all of them in one go, and would block the loop. A piece at a time, since no memory can be mapped during
 * madvise(). */
static void make_writable(const struct child_process *a)
{
  for (uintptr_t at = a->heap.begin; at < a->end_at_fork; at += PIECE_BYTES) {
#ifdef MADV_POPULATE_WRITE
    (void)madvise((void *)at, PIECE_BYTES, MADV_POPULATE_WRITE);
#endif
  }
}

static void run(struct worker_job *job)
{
  struct child_process *a = (struct child_process *)job;
  struct outcome outcome;
  siginfo_t end;
  a->error = ERROR_CRASH; /* assume that it has died */
  if (read_all(a->from, &outcome, sizeof outcome)) {
    size_t len = (size_t)outcome.len;
    huge_pages_reserve(&a->made, len);
    if (len == 0 || read_all(a->from, buf_reserve(&a->made, len), len)) {
      a->made.len = len;
      a->error = (int)outcome.error;
    }
  }
  while (waitid(P_PID, (id_t)a->child, &end, WEXITED | WNOWAIT) != 0 && errno == EINTR) { /* the exit frees much memory */
  }
  make_writable(a);
}

/* ---- on the loop ---- */

static void reap(struct child_process *a)
{
  close(a->from);
  while (waitpid(a->child, NULL, 0) < 0 && errno == EINTR) {
  }
  a->child = 0;
  children--;
}

static void done(struct worker_job *job)
{
  struct child_process *a = (struct child_process *)job;
  struct buf made = a->made;
  a->made = (struct buf){0};
  reap(a);
  a->heap.collapsed = a->heap.begin; /* huge pages that were written meanwhile have been split */
  a->report(a->arg, a->error, &made);
  buf_free(&made);
}

static void drop(struct worker_job *job)
{
  if (job->run == run) {
    reap((struct child_process *)job);
  }
}

/* Forks with all signals blocked: none may reach a handler in the child before forget_signals(). */
static pid_t fork_quietly(void)
{
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pid_t child = fork();
  if (child != 0) {
    pthread_sigmask(SIG_SETMASK, &before, NULL);
  }
  return child;
}

bool child_process_run(struct child_process *a, size_t about, node_child_fn make, node_child_done_fn made, void *arg)
{
  int ends[2];
  if (about < CHILD_PROCESS_MIN_BYTES || a->child != 0 || pipe(ends) != 0) {
    return false;
  }
  fcntl(ends[0], F_SETFD, FD_CLOEXEC);
  fcntl(ends[1], F_SETFD, FD_CLOEXEC);
  pid_t child = fork_quietly();
  if (child == 0) {
    be_child(ends[1], about, make, arg);
  }
  close(ends[1]);
  if (child < 0) {
    close(ends[0]);
    return false;
  }
  a->end_at_fork = heap_end();
  a->child = child;
  children++;
  a->from = ends[0];
  a->report = made;
  a->arg = arg;
  a->job = (struct worker_job){.run = run, .done = done};
  worker_thread_submit(&a->worker, &a->job);
  return true;
}

static void collapsed(struct worker_job *job)
{
  ((struct malloc_heap *)job)->busy = false;
}

/* Not while a child runs: its pages would be copied. */
static void watch_heap(uv_timer_t *timer)
{
  struct child_process *a = timer->data;
  struct malloc_heap *h = &a->heap;
  uintptr_t end = heap_end();
  if (!h->busy && children == 0 && end >= h->begin + LARGE_HEAP_BYTES && end != h->collapsed) {
    h->busy = true;
    h->end = end;
    h->collapsed = h->collapsed < end ? h->collapsed : end;
    h->job = (struct worker_job){.run = collapse_growth, .done = collapsed};
    worker_thread_submit(&a->worker, &h->job);
  }
}

/* ---- life cycle ---- */

/* The first line of a file that contains `part`. False: there is none. */
static bool find_line(const char *path, const char *part, char *line, int size)
{
  bool found = false;
  FILE *file = fopen(path, "re");
  while (file != NULL && !found && fgets(line, size, file) != NULL) {
    found = strstr(line, part) != NULL;
  }
  if (file != NULL) {
    fclose(file);
  }
  return found;
}

static void find_heap(struct child_process *a, uv_loop_t *loop)
{
  char line[256];
  bool found = find_line("/proc/self/maps", "[heap]", line, sizeof line);
  a->heap.begin = found ? (uintptr_t)strtoull(line, NULL, 16) / PIECE_BYTES * PIECE_BYTES + PIECE_BYTES : heap_end();
  a->heap.collapsed = a->heap.begin;
  bool huge = found && find_line("/sys/kernel/mm/transparent_hugepage/enabled", " never", line, sizeof line); /* not "[never]" */
  uv_timer_init(loop, &a->heap.timer);
  uv_unref((uv_handle_t *)&a->heap.timer);
  a->heap.timer.data = a;
  if (huge) {
    uv_timer_start(&a->heap.timer, watch_heap, HEAP_EVERY_MS, HEAP_EVERY_MS);
  }
}

struct child_process *child_process_new(uv_loop_t *loop, void (*work)(void *arg), void *work_arg)
{
  struct child_process *a = memory_must(calloc(1, sizeof *a));
  if (worker_thread_start(&a->worker, loop, work, work_arg) != 0) {
    free(a);
    return NULL;
  }
  find_heap(a, loop);
  return a;
}

void child_process_close(struct child_process *a)
{
  if (a->child != 0) {
    kill(a->child, SIGKILL);
  }
  uv_close((uv_handle_t *)&a->heap.timer, NULL);
  worker_thread_stop(&a->worker, drop);
}

void child_process_free(struct child_process *a)
{
  buf_free(&a->made);
  free(a);
}
