#ifndef SRV_PARALLEL_PRIVATE_H
#define SRV_PARALLEL_PRIVATE_H

/* A parallel for loop: helper threads share one step of their owner's work, and the owner waits for
 * them. So the order of its steps stays as it is. Only the owner calls these functions. */

#include <stddef.h>

enum { SRV_PARALLEL_THREADS_MAX = 4 }; /* with the owner */

struct srv_parallel;
/* No two calls that overlap get the same thread, which is below SRV_PARALLEL_THREADS_MAX. */
typedef void srv_parallel_fn(void *arg, size_t index, unsigned thread);

/* Helpers start when they are first needed. The name is borrowed. */
struct srv_parallel *srv_parallel_new(const char *name);
/* Accepts NULL; returns NULL. */
struct srv_parallel *srv_parallel_free(struct srv_parallel *p);
/* Calls fn once for each index below count, on at most this many threads including the caller, and
 * returns when all calls have. The caller does the part of a helper that is late or cannot start.
 */
void srv_parallel_for(struct srv_parallel *p, size_t threads, size_t count, srv_parallel_fn *fn,
                      void *arg);

#endif
