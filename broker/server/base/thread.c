#include "broker/server/base/thread.h"

#include <signal.h>
#include <sys/param.h>
#include <sys/queue.h>
#include <time.h>

#include "proto/base/env.h"
#include "proto/base/err.h"

#define STACK_BYTES ((size_t)1024 * 1024) /* address space, not memory: pages come when touched */

/* A thread whose CPU time is counted. */
struct member {
    LIST_ENTRY(member) link;
    size_t group;
    pthread_t id;
    clockid_t clock;
    uint64_t sampled_us; /* the thread's CPU time at the last sample */
    uint32_t percent;    /* between the last two */
    void *(*fn)(void *);
    void *arg;
};

static const struct {
    const char *prefix; /* of the thread's name */
    const char *name;
    bool batches;
} groups[] = {
    {"kvorum", "state", true}, {"kv-net", "network", true}, {"kv-cpu", "io", true},
    {"kv-tls", "handshake"},   {"kv-data", "append", true}, {"kv-read", "reader"},
    {"kv-bucket", "bucket"},   {"kv-job", "job"},           {"", "other"},
};
enum { GROUPS = sizeof(groups) / sizeof(groups[0]) };
_Static_assert((int)GROUPS <= (int)KB_THREAD_GROUPS_MAX, "callers have room for all groups");

/* Threads belong to the process, as the log sink does. */
static struct {
    pthread_mutex_t lock;
    LIST_HEAD(, member) members;
    uint64_t ended_us[GROUPS]; /* CPU time of threads that have ended */
    uint64_t sampled_us;
    bool batching;
} census = {.lock = PTHREAD_MUTEX_INITIALIZER};

static uint64_t cpu_us(const struct member *m)
{
    struct timespec t = {0};
    (void)clock_gettime(m->clock, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static struct member *member_new(const char *name, void *(*fn)(void *), void *arg)
{
    struct member *m = kb_new(struct member);
    *m = (struct member){.fn = fn, .arg = arg};
    while (strncmp(name, groups[m->group].prefix, strlen(groups[m->group].prefix)) != 0)
        m->group++;
    return m;
}

static void *run_counted(void *arg)
{
    struct member *m = arg;
    m->id = pthread_self();
    (void)pthread_getcpuclockid(m->id, &m->clock);
    m->sampled_us = cpu_us(m);
    (void)pthread_mutex_lock(&census.lock);
    LIST_INSERT_HEAD(&census.members, m, link);
    (void)pthread_mutex_unlock(&census.lock);
    void *result = m->fn(m->arg);
    (void)pthread_mutex_lock(&census.lock);
    census.ended_us[m->group] += cpu_us(m);
    LIST_REMOVE(m, link);
    (void)pthread_mutex_unlock(&census.lock);
    (void)kb_free(m);
    return result;
}

void srv_thread_run_state(void *(*fn)(void *), void *arg)
{
    (void)run_counted(member_new("kvorum", fn, arg));
}

void srv_threads_sample(uint64_t now_us)
{
    struct member *m = NULL;
    (void)pthread_mutex_lock(&census.lock);
    LIST_FOREACH(m, &census.members, link)
    {
        uint64_t used_us = cpu_us(m) - m->sampled_us;
        m->sampled_us += used_us;
        m->percent = (uint32_t)(100 * used_us / MAX(now_us - census.sampled_us, used_us + 1));
    }
    census.sampled_us = now_us;
    (void)pthread_mutex_unlock(&census.lock);
}

void srv_threads_set_batching(bool on)
{
    const struct member *m = NULL;
    if (on == census.batching || (on && sched_getscheduler(0) != SCHED_OTHER))
        return;
    census.batching = on;
    (void)pthread_mutex_lock(&census.lock);
    LIST_FOREACH(m, &census.members, link)
    {
        if (groups[m->group].batches || !on) /* a new thread inherits the policy */
            (void)pthread_setschedparam(m->id, on ? SCHED_BATCH : SCHED_OTHER,
                                        &(struct sched_param){0});
    }
    (void)pthread_mutex_unlock(&census.lock);
}

size_t srv_thread_groups(struct kb_thread_group *ret)
{
    const struct member *m = NULL;
    (void)pthread_mutex_lock(&census.lock);
    for (size_t i = 0; i < GROUPS; i++)
        ret[i] = (struct kb_thread_group){.name = groups[i].name, .busy_us = census.ended_us[i]};
    LIST_FOREACH(m, &census.members, link)
    {
        struct kb_thread_group *g = &ret[m->group];
        g->threads++;
        g->busy_us += cpu_us(m);
        g->busiest_percent = MAX(g->busiest_percent, m->percent);
    }
    (void)pthread_mutex_unlock(&census.lock);
    return GROUPS;
}

int srv_thread_start(const char *name, void *(*fn)(void *), void *arg, pthread_t *ret)
{
    pthread_attr_t attr;
    sigset_t all;
    sigset_t before;
    if (pthread_attr_init(&attr) != 0)
        return -KB_ENOMEM;
    (void)pthread_attr_setstacksize(&attr, STACK_BYTES);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    struct member *m = member_new(name, fn, arg);
    int r = pthread_create(ret, &attr, run_counted, m);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    (void)pthread_attr_destroy(&attr);
    if (r != 0) {
        (void)kb_free(m);
        return -KB_ENOMEM;
    }
    (void)pthread_setname_np(*ret, name);
    return 0;
}

void srv_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t monotonic;
    (void)pthread_condattr_init(&monotonic);
    (void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    (void)pthread_cond_init(cond, &monotonic);
    (void)pthread_condattr_destroy(&monotonic);
}

struct timespec srv_cond_deadline(uint64_t after_us)
{
    enum { NS_PER_S = 1000000000 };
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    uint64_t ns = (uint64_t)t.tv_nsec + after_us * 1000;
    return (struct timespec){.tv_sec = t.tv_sec + (time_t)(ns / NS_PER_S),
                             .tv_nsec = (long)(ns % NS_PER_S)};
}
