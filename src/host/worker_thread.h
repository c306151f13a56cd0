/* A thread for blocking work, one job after another. Private to host.
 *
 * A job's run() is called on the thread, then its done() on the event loop. Jobs complete in the order in which they were submitted. */
#ifndef VORTEX_HOST_WORKER_THREAD_H
#define VORTEX_HOST_WORKER_THREAD_H

#include <uv.h>

#include "base/list.h"

struct worker_job {
  void (*run)(struct worker_job *job);
  void (*done)(struct worker_job *job); /* may free the job, and submit others */
  struct list link;                     /* used by the thread once the job is submitted */
};

struct worker_thread {
  uv_thread_t thread;
  uv_mutex_t mutex; /* guards both queues */
  uv_sem_t wanted;  /* posted once per job, and once more to stop the thread */
  struct list asked;
  struct list over;
  uv_async_t async;
  void (*before)(void *arg); /* called before a batch of done(); NULL = nothing */
  void *arg;
};

/* Starts the thread. 0, or a libuv error: then nothing needs to be freed. */
int worker_thread_start(struct worker_thread *w, uv_loop_t *loop, void (*before)(void *arg), void *arg);

/* Submits a job. Its memory belongs to the thread until done(). */
void worker_thread_submit(struct worker_thread *w, struct worker_job *job);

/* Runs the remaining jobs, and ends the thread. Jobs whose done() was not called are passed to drop(). The loop closes the handle. */
void worker_thread_stop(struct worker_thread *w, void (*drop)(struct worker_job *job));

#endif
