#include "broker/server/disk/parallel_private.h"

#include <stdbool.h>
#include <sys/param.h>

#include "broker/server/base/thread.h"
#include "proto/base/mem.h"

struct srv_parallel {
    const char *name;
    pthread_t helpers[SRV_PARALLEL_THREADS_MAX - 1];
    size_t helpers_count;

    pthread_mutex_t lock; /* for all that follows */
    pthread_cond_t begun, ended;
    srv_parallel_fn *fn;
    void *arg;
    size_t count, taken, done;
    unsigned vacancies; /* so many helpers may still join this loop */
    bool stopping;
};

/* Called and returns with the lock held. */
static void work(struct srv_parallel *p, unsigned thread)
{
    while (p->taken < p->count) {
        size_t index = p->taken++;
        (void)pthread_mutex_unlock(&p->lock);
        p->fn(p->arg, index, thread);
        (void)pthread_mutex_lock(&p->lock);
        p->done++;
    }
    p->vacancies = 0;
}

static void *help(void *arg)
{
    struct srv_parallel *p = arg;
    (void)pthread_mutex_lock(&p->lock);
    while (!p->stopping) {
        if (p->vacancies == 0) {
            (void)pthread_cond_wait(&p->begun, &p->lock);
            continue;
        }
        work(p, p->vacancies--);
        if (p->done == p->count)
            (void)pthread_cond_signal(&p->ended);
    }
    (void)pthread_mutex_unlock(&p->lock);
    return NULL;
}

void srv_parallel_for(struct srv_parallel *p, size_t threads, size_t count, srv_parallel_fn *fn,
                      void *arg)
{
    threads = MIN(MIN(threads, count), SRV_PARALLEL_THREADS_MAX);
    if (threads < 2) {
        for (size_t i = 0; i < count; i++)
            fn(arg, i, 0);
        return;
    }
    while (p->helpers_count < threads - 1 &&
           srv_thread_start(p->name, help, p, &p->helpers[p->helpers_count]) == 0)
        p->helpers_count++;
    (void)pthread_mutex_lock(&p->lock);
    p->fn = fn;
    p->arg = arg;
    p->count = count;
    p->taken = p->done = 0;
    p->vacancies = (unsigned)threads - 1;
    (void)pthread_mutex_unlock(&p->lock);
    for (size_t i = 1; i < threads; i++)
        (void)pthread_cond_signal(&p->begun);
    (void)pthread_mutex_lock(&p->lock);
    work(p, 0);
    while (p->done < count)
        (void)pthread_cond_wait(&p->ended, &p->lock);
    (void)pthread_mutex_unlock(&p->lock);
}

struct srv_parallel *srv_parallel_new(const char *name)
{
    struct srv_parallel *p = kb_new(struct srv_parallel);
    p->name = name;
    (void)pthread_mutex_init(&p->lock, NULL);
    (void)pthread_cond_init(&p->begun, NULL);
    (void)pthread_cond_init(&p->ended, NULL);
    return p;
}

struct srv_parallel *srv_parallel_free(struct srv_parallel *p)
{
    if (p == NULL)
        return NULL;
    (void)pthread_mutex_lock(&p->lock);
    p->stopping = true;
    (void)pthread_cond_broadcast(&p->begun);
    (void)pthread_mutex_unlock(&p->lock);
    for (size_t i = 0; i < p->helpers_count; i++)
        (void)pthread_join(p->helpers[i], NULL);
    (void)pthread_cond_destroy(&p->ended);
    (void)pthread_cond_destroy(&p->begun);
    (void)pthread_mutex_destroy(&p->lock);
    return kb_free(p);
}
