/* One thread takes the jobs in order. It waits on a semaphore, not on a condition variable: the mutex that belongs to one would cost a
 * system call more per job. */
#include "host/worker_thread.h"

#include <signal.h>

/* Signals must reach the loop's thread. */
static void block_signals(void)
{
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, NULL);
}

static void work(void *arg)
{
  struct worker_thread *w = arg;
  block_signals();
  for (;;) {
    uv_sem_wait(&w->wanted);
    uv_mutex_lock(&w->mutex);
    struct worker_job *job = list_first(struct worker_job, &w->asked, link);
    list_remove(w->asked.next);
    uv_mutex_unlock(&w->mutex);
    if (job == NULL) {
      return;
    }
    job->run(job);
    uv_mutex_lock(&w->mutex);
    list_add(&w->over, &job->link);
    uv_mutex_unlock(&w->mutex);
    uv_async_send(&w->async);
  }
}

static void on_async(uv_async_t *async)
{
  struct worker_thread *w = async->data;
  struct list over;
  uv_mutex_lock(&w->mutex);
  list_add(&w->over, &over); /* takes over all jobs, as their new head */
  list_remove(&w->over);
  uv_mutex_unlock(&w->mutex);
  if (!list_is_empty(&over) && w->before != NULL) {
    w->before(w->arg);
  }
  list_each (struct worker_job, job, &over, link) {
    job->done(job);
  }
}

int worker_thread_start(struct worker_thread *w, uv_loop_t *loop, void (*before)(void *arg), void *arg)
{
  *w = (struct worker_thread){.before = before, .arg = arg};
  list_init(&w->asked);
  list_init(&w->over);
  int error = uv_mutex_init(&w->mutex);
  if (error != 0) {
    return error;
  }
  error = uv_sem_init(&w->wanted, 0);
  if (error != 0) {
    goto no_sem;
  }
  error = uv_thread_create(&w->thread, work, w);
  if (error != 0) {
    goto no_thread;
  }
  error = uv_async_init(loop, &w->async, on_async); /* last: the loop keeps the handle until it is closed */
  w->async.data = w;
  if (error == 0) {
    return 0;
  }
  uv_sem_post(&w->wanted);
  uv_thread_join(&w->thread);
no_thread:
  uv_sem_destroy(&w->wanted);
no_sem:
  uv_mutex_destroy(&w->mutex);
  return error;
}

void worker_thread_submit(struct worker_thread *w, struct worker_job *job)
{
  uv_mutex_lock(&w->mutex);
  list_add(&w->asked, &job->link);
  uv_mutex_unlock(&w->mutex);
  uv_sem_post(&w->wanted);
}

void worker_thread_stop(struct worker_thread *w, void (*drop)(struct worker_job *job))
{
  uv_sem_post(&w->wanted); /* one more than there are jobs: the thread finds the queue empty, and ends */
  uv_thread_join(&w->thread);
  list_each (struct worker_job, job, &w->over, link) {
    drop(job);
  }
  uv_sem_destroy(&w->wanted);
  uv_mutex_destroy(&w->mutex);
  uv_close((uv_handle_t *)&w->async, NULL);
}
