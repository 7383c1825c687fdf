/* Queues, threads and timeouts of the bucket's calls. */
#include "broker/server/bucket/bucket.h"

#include <stdio.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <time.h>

#include "broker/server/base/thread.h"
#include "broker/server/base/timer.h"
#include "broker/server/bucket/s3_private.h"
#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "proto/base/queue.h"

enum { HALT_WAIT_S = 2, CHECKS_PER_TIMEOUT = 8, WRITE_NICENESS = 10, RATE_MIN_KB_PER_S = 8 };
enum { CLIENT_THREADS = 32, OTHER_THREADS = 16 };
enum { KEY_LEVELS = 3 }; /* an object, its partition's folder, and its topic's */
enum pool_kind { POOL_CLIENT_READS, POOL_READS, POOL_WRITES, POOLS };
enum { WORKERS = POOLS * CLIENT_THREADS };
enum stage { WAITING, QUEUED, RUNNING, FINISHED };

struct request {
    struct srv_transfer transfer;
    struct pool *pool;
    enum stage stage;                /* under the lock */
    TAILQ_ENTRY(request) stage_link; /* in the list of that stage */
    uint32_t key_hashes[KEY_LEVELS];
    TAILQ_ENTRY(request) link;
};
TAILQ_HEAD(request_list, request);

/* A slot for one thread. A thread ends after the idle time, and a later thread reuses its slot. */
struct worker {
    struct pool *pool;
    enum { NEVER_STARTED, BUSY, IDLE, ENDED } state; /* under the lock */
    pthread_cond_t wake;
    pthread_t thread; /* used only by the event loop; joinable unless NEVER_STARTED */
};

struct pool {
    struct srv_bucket *bucket;
    struct request_list queue; /* under the lock; a thread is free for each */
    /* Requests that wait for admission. Only the event loop uses this member and the next two. */
    struct request_list waiting;
    struct request *admitted[CLIENT_THREADS];
    size_t admitted_count, admitted_max;
    struct worker workers[CLIENT_THREADS];
    _Atomic uint64_t progress_us;
};

struct srv_bucket {
    struct kb_bucket base;
    struct srv_bucket_setting *setting;
    struct srv_credentials *credentials;
    struct srv_mailbox *mailbox;
    struct kb_timer *timer;
    struct request_list requests; /* all of them; the loop's */
    struct pool pools[POOLS];
    pthread_mutex_t lock;
    struct request_list finished; /* the rest under the lock */
    unsigned refs;                /* the loop and each thread */
    bool halted;
};

static struct worker *worker_at(struct srv_bucket *b, size_t index)
{
    return &b->pools[index / CLIENT_THREADS].workers[index % CLIENT_THREADS];
}

static void request_free(struct srv_bucket *b, struct request *r)
{
    TAILQ_REMOVE(&b->requests, r, link);
    srv_transfer_release(&r->transfer);
    (void)kb_free(r);
}

/* The last one out may be a thread that was left behind. */
static void unref(struct srv_bucket *b)
{
    struct request *r = NULL;
    struct request *next = NULL;
    (void)pthread_mutex_lock(&b->lock);
    bool last = --b->refs == 0;
    (void)pthread_mutex_unlock(&b->lock);
    if (!last)
        return;
    TAILQ_FOREACH_SAFE(r, &b->requests, link, next)
    {
        request_free(b, r);
    }
    for (size_t i = 0; i < WORKERS; i++)
        (void)pthread_cond_destroy(&worker_at(b, i)->wake);
    (void)pthread_mutex_destroy(&b->lock);
    (void)srv_credentials_free(b->credentials);
    (void)srv_bucket_setting_free(b->setting);
    (void)kb_free(b);
}

/* ---- results ---- */

static void pass_on_thread(const struct request *r);

static void deliver(void *owner, void *unused, int64_t unused_result)
{
    struct srv_bucket *b = owner;
    (void)pthread_mutex_lock(&b->lock);
    struct request *r = b->halted ? NULL : TAILQ_FIRST(&b->finished);
    if (r != NULL)
        TAILQ_REMOVE(&b->finished, r, stage_link);
    (void)pthread_mutex_unlock(&b->lock);
    if (r == NULL)
        return;
    pass_on_thread(r);
    kb_bucket_call_finish(&r->transfer.call, &r->transfer.result);
    request_free(b, r);
}

/* Under the lock, for a request that is in no queue. */
static void finish(struct srv_bucket *b, struct request *r)
{
    r->stage = FINISHED;
    TAILQ_INSERT_TAIL(&b->finished, r, stage_link);
    if (!b->halted)
        srv_mailbox_post(b->mailbox, &(struct srv_post){.fn = deliver, .owner = b}, 1);
}

/* A running request stays until its thread returns. */
static void abandon(struct srv_bucket *b, struct request *r)
{
    r->transfer.abandoned = true;
    (void)pthread_mutex_lock(&b->lock);
    if (r->stage == WAITING || r->stage == QUEUED) {
        struct request_list *list = r->stage == WAITING ? &r->pool->waiting : &r->pool->queue;
        TAILQ_REMOVE(list, r, stage_link);
        finish(b, r);
    }
    (void)pthread_mutex_unlock(&b->lock);
}

/* ---- threads ---- */

/* Waits for a request; the caller holds the lock. Returns NULL after a halt, or if no request came
 * within the idle time. A pool's first worker waits without a limit, so that single requests need
 * no new thread. */
static struct request *await_request(struct worker *w)
{
    struct pool *p = w->pool;
    struct srv_bucket *b = p->bucket;
    struct timespec until = srv_cond_deadline(b->setting->idle_ms * UINT64_C(1000));
    int timed_out = 0;
    while (!b->halted && TAILQ_EMPTY(&p->queue) && !timed_out) {
        w->state = IDLE;
        timed_out = w == p->workers ? pthread_cond_wait(&w->wake, &b->lock)
                                    : pthread_cond_timedwait(&w->wake, &b->lock, &until);
        w->state = BUSY;
    }
    return b->halted ? NULL : TAILQ_FIRST(&p->queue);
}

/* Runs requests in one session. Called without the lock, because a session may close slowly. */
static void serve(struct worker *w)
{
    struct pool *p = w->pool;
    struct srv_bucket *b = p->bucket;
    const struct srv_backend *backend = b->setting->directory != NULL ? &srv_backend_directory
                                                                      : &srv_backend_s3;
    void *session = backend->open(b->setting, b->credentials);
    (void)pthread_mutex_lock(&b->lock);
    for (struct request *r = await_request(w); r != NULL; r = await_request(w)) {
        TAILQ_REMOVE(&p->queue, r, stage_link);
        r->stage = RUNNING;
        r->transfer.progress_us = srv_now_us();
        (void)pthread_mutex_unlock(&b->lock);
        backend->run(session, &r->transfer);
        if (!r->transfer.abandoned)
            p->progress_us = srv_now_us();
        (void)pthread_mutex_lock(&b->lock);
        finish(b, r);
    }
    (void)pthread_mutex_unlock(&b->lock);
    backend->close(session);
}

static void *work(void *arg)
{
    struct worker *w = arg;
    struct pool *p = w->pool;
    struct srv_bucket *b = p->bucket;
    /* No client waits for an upload, so the threads that compute its digest get a lower CPU
     * priority. On Linux, setpriority affects only the calling thread. */
    if (p == &b->pools[POOL_WRITES])
        (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + WRITE_NICENESS);
    (void)pthread_mutex_lock(&b->lock);
    /* The queue is checked again, because a request that arrived while the session closed may rely
     * on this thread. */
    while (!b->halted && !TAILQ_EMPTY(&p->queue)) {
        (void)pthread_mutex_unlock(&b->lock);
        serve(w);
        (void)pthread_mutex_lock(&b->lock);
    }
    w->state = ENDED;
    (void)pthread_mutex_unlock(&b->lock);
    unref(b);
    return NULL;
}

/* Provides a thread for a request that was just queued; the caller holds the lock. The first
 * workers are preferred, so that the extra workers of a burst stay idle and end. Returns false if
 * the pool has no thread at all. */
static bool call_worker(struct pool *p)
{
    struct worker *vacant = NULL;
    size_t busy_count = 0;
    for (struct worker *w = p->workers; w < p->workers + p->admitted_max; w++) {
        if (w->state == IDLE) {
            w->state = BUSY;
            (void)pthread_cond_signal(&w->wake);
            return true;
        }
        if (w->state == BUSY)
            busy_count++;
        else if (vacant == NULL)
            vacant = w;
    }
    /* With this many busy workers, one has no request and will look at the queue. */
    if (busy_count >= p->admitted_count)
        return true;
    KB_ASSERT(vacant != NULL);
    if (vacant->state == ENDED)
        (void)pthread_detach(vacant->thread);
    bool started = srv_thread_start("kv-bucket", work, vacant, &vacant->thread) == 0;
    vacant->state = started ? BUSY : NEVER_STARTED;
    p->bucket->refs += started;
    return started || busy_count > 0;
}

/* ---- admission ---- */

static void hash_key(struct request *r)
{
    const char *key = r->transfer.call.key;
    size_t size = strlen(key);
    for (size_t i = 0; i < KEY_LEVELS; i++) {
        const char *slash = memrchr(key, '/', size);
        r->key_hashes[i] = kb_crc32c(0, key, size);
        size = slash != NULL ? (size_t)(slash - key) : 0;
    }
}

static size_t common_levels(const struct request *a, const struct request *b)
{
    size_t count = 0;
    for (size_t i = 0; i < KEY_LEVELS; i++)
        count += a->key_hashes[i] == b->key_hashes[i];
    return count;
}

/* Of the threads that others leave, an object gets a quarter, a partition a third and a topic half.
 * So slow requests hold up only their like. */
static bool is_within_share(const struct request *r)
{
    const struct pool *p = r->pool;
    size_t weight = 0;
    for (size_t i = 0; i < p->admitted_count; i++)
        weight += 1 + common_levels(r, p->admitted[i]);
    return weight < p->admitted_max;
}

static void try_to_admit(struct request *r)
{
    struct pool *p = r->pool;
    struct srv_bucket *b = p->bucket;
    if (!is_within_share(r))
        return;
    TAILQ_REMOVE(&p->waiting, r, stage_link);
    p->admitted[p->admitted_count++] = r;
    (void)pthread_mutex_lock(&b->lock);
    r->stage = QUEUED;
    TAILQ_INSERT_TAIL(&p->queue, r, stage_link);
    if (!b->halted && !call_worker(p)) {
        (void)srv_transfer_fail(&r->transfer, KB_BUCKET_FAILED,
                                "the broker cannot start a thread. Raise its limit of processes");
        TAILQ_REMOVE(&p->queue, r, stage_link);
        finish(b, r);
    }
    (void)pthread_mutex_unlock(&b->lock);
}

static void pass_on_thread(const struct request *r)
{
    struct pool *p = r->pool;
    struct request *waiting = NULL;
    struct request *next = NULL;
    size_t at = 0;
    while (at < p->admitted_count && p->admitted[at] != r)
        at++;
    if (at == p->admitted_count)
        return;
    p->admitted[at] = p->admitted[--p->admitted_count];
    TAILQ_FOREACH_SAFE(waiting, &p->waiting, stage_link, next)
    {
        try_to_admit(waiting);
    }
}

/* ---- timeouts ---- */

/* Waiting behind requests that make progress does not count. */
static bool is_overdue(struct srv_bucket *b, struct request *r)
{
    (void)pthread_mutex_lock(&b->lock);
    enum stage stage = r->stage;
    uint64_t since_us = r->transfer.progress_us;
    (void)pthread_mutex_unlock(&b->lock);
    if (stage < RUNNING && r->pool->progress_us > since_us)
        since_us = r->pool->progress_us;
    return stage != FINISHED && srv_now_us() > since_us + b->setting->timeout_ms * UINT64_C(1000);
}

static void watch(struct srv_bucket *b)
{
    if (!b->halted && !kb_timer_armed(b->timer))
        kb_timer_arm(b->timer, b->setting->timeout_ms / CHECKS_PER_TIMEOUT);
}

/* Callbacks may start and cancel calls, but only deliver() removes requests from the list. */
static void on_timer(void *arg)
{
    struct srv_bucket *b = arg;
    struct request *r = NULL;
    char why[KB_BUCKET_WHY_BYTES];
    (void)snprintf(why, sizeof(why),
                   "the bucket made no progress for %u ms, or less than %d kB/s. Check its "
                   "server and the network",
                   b->setting->timeout_ms, RATE_MIN_KB_PER_S);
    TAILQ_FOREACH(r, &b->requests, link)
    {
        if (b->halted || r->transfer.abandoned || !is_overdue(b, r))
            continue;
        abandon(b, r);
        kb_bucket_call_finish(&r->transfer.call,
                              &(struct kb_bucket_result){.status = KB_BUCKET_TIMEOUT, .why = why});
    }
    if (!TAILQ_EMPTY(&b->requests))
        watch(b);
}

/* ---- calls ---- */

static struct kb_bucket_call *call_start(const struct kb_bucket_call *call)
{
    struct srv_bucket *b = (struct srv_bucket *)call->bucket;
    struct request *r = kb_new(struct request);
    bool writes = call->op == KB_BUCKET_PUT || call->op == KB_BUCKET_DELETE;
    srv_transfer_init(&r->transfer, call, b->setting->prefix);
    enum pool_kind reads = call->for_client ? POOL_CLIENT_READS : POOL_READS;
    r->pool = &b->pools[writes ? POOL_WRITES : reads];
    r->transfer.step_bytes = (uint64_t)b->setting->timeout_ms * RATE_MIN_KB_PER_S;
    r->transfer.pool_progress_us = &r->pool->progress_us;
    TAILQ_INSERT_TAIL(&b->requests, r, link);
    if (b->halted)
        srv_transfer_detach(&r->transfer);
    if (call->key_valid) {
        hash_key(r);
        TAILQ_INSERT_TAIL(&r->pool->waiting, r, stage_link);
        try_to_admit(r);
    } else {
        (void)srv_transfer_fail(&r->transfer, KB_BUCKET_FAILED, "the key is invalid");
        (void)pthread_mutex_lock(&b->lock);
        finish(b, r);
        (void)pthread_mutex_unlock(&b->lock);
    }
    watch(b);
    return &r->transfer.call;
}

static void call_cancel(struct kb_bucket_call *call)
{
    abandon((struct srv_bucket *)call->bucket, (struct request *)call);
}

/* ---- life ---- */

struct srv_bucket *srv_bucket_new(struct srv_bucket_setting *setting, struct kb_env *env,
                                  struct srv_mailbox *mailbox, size_t descriptors)
{
    static const struct kb_bucket_ops ops = {.start = call_start, .cancel = call_cancel};
    struct srv_bucket *b = kb_new(struct srv_bucket);
    b->base.ops = &ops;
    b->base.name = setting->name;
    b->setting = setting;
    b->credentials = srv_credentials_new(setting);
    b->mailbox = mailbox;
    b->timer = kb_timer_new(env, on_timer, b);
    b->refs = 1;
    TAILQ_INIT(&b->requests);
    TAILQ_INIT(&b->finished);
    (void)pthread_mutex_init(&b->lock, NULL);
    for (size_t i = 0; i < POOLS; i++) {
        b->pools[i].bucket = b;
        size_t threads = i == POOL_CLIENT_READS ? CLIENT_THREADS : OTHER_THREADS;
        b->pools[i].admitted_max =
            MAX(1, MIN(threads, threads * descriptors / SRV_BUCKET_DESCRIPTORS));
        TAILQ_INIT(&b->pools[i].waiting);
        TAILQ_INIT(&b->pools[i].queue);
        for (size_t k = 0; k < CLIENT_THREADS; k++) {
            b->pools[i].workers[k].pool = &b->pools[i];
            srv_cond_init(&b->pools[i].workers[k].wake);
        }
    }
    return b;
}

struct kb_bucket *srv_bucket_base(struct srv_bucket *b)
{
    return &b->base;
}

struct kb_bucket_outcome srv_bucket_renewal(struct kb_bucket *base)
{
    return srv_credentials_renewal(((struct srv_bucket *)base)->credentials);
}

void srv_bucket_halt(struct srv_bucket *b)
{
    struct request *r = NULL;
    struct timespec deadline;
    pthread_t threads[WORKERS];
    size_t threads_count = 0;
    if (b == NULL || b->halted)
        return;
    (void)pthread_mutex_lock(&b->lock);
    b->halted = true;
    for (size_t i = 0; i < WORKERS; i++) {
        struct worker *w = worker_at(b, i);
        (void)pthread_cond_signal(&w->wake);
        if (w->state != NEVER_STARTED)
            threads[threads_count++] = w->thread;
    }
    (void)pthread_mutex_unlock(&b->lock);
    b->timer = kb_timer_free(b->timer);
    TAILQ_FOREACH(r, &b->requests, link)
    {
        srv_transfer_detach(&r->transfer);
    }
    (void)clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec += HALT_WAIT_S;
    for (size_t i = 0; i < threads_count; i++) {
        if (pthread_timedjoin_np(threads[i], NULL, &deadline) != 0)
            (void)pthread_detach(threads[i]);
    }
}

struct srv_bucket *srv_bucket_free(struct srv_bucket *b)
{
    if (b == NULL)
        return NULL;
    srv_bucket_halt(b);
    unref(b);
    return NULL;
}
