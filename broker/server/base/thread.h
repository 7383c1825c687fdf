#ifndef SRV_THREAD_H
#define SRV_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

struct kb_thread_group;

/* Start a helper thread with a small stack and all signals blocked (they belong to the loop).
 * 0 or -KB_ENOMEM. name: at most 15 characters, for /proc and debuggers. */
int srv_thread_start(const char *name, void *(*fn)(void *), void *arg, pthread_t *ret);
/* Calls fn on this thread, which counts as the state thread meanwhile. */
void srv_thread_run_state(void *(*fn)(void *), void *arg);

/* srv_cond_init makes a condition whose timed waits do not depend on the wall clock, and
 * srv_cond_deadline computes a deadline for such a wait. */
void srv_cond_init(pthread_cond_t *cond);
struct timespec srv_cond_deadline(uint64_t after_us);

/* As kb_env_thread_groups, for the whole process. A thread's name decides its group. */
size_t srv_thread_groups(struct kb_thread_group *ret);
/* Ends the period that busiest_percent describes. */
void srv_threads_sample(uint64_t now_us);
/* Moves the threads on a request's path to SCHED_BATCH, or all threads back. Such a thread starts
 * at once on an idle core, but preempts nobody. So when cores are short, it finds more work per
 * wake-up. Nothing changes if the process was started with another policy. On the state thread. */
void srv_threads_set_batching(bool on);

#endif
