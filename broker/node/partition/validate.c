#include "broker/node/partition/validate.h"

#include "broker/node/partition/private.h"

enum {
    INLINE_BYTES = 2 << 20, /* of a batch, compressed or not */
    USUAL_RATIO = 8,        /* of compression */
    ORDINARY_RATIO_MAX = 32,
    ORDINARY_BYTES_MAX = 16 << 20, /* decompressed */
    REWRITE_COST = 64, /* compressing a byte may take this many times longer than reading it */
    CODEC_SETUP_BYTES = 16 << 10,
    RUN_BYTES = 256 << 10, /* batches share a handover up to this size */
    RESULTS_PERCENT = 10,  /* of the memory limit */
    CODECS_PERCENT = 10,   /* of it too, for the running jobs of each queue */
    MEMORY_RETRY_MS = 20,
};

TAILQ_HEAD(job_list, node_validation_job);

struct queue {
    struct job_list waiting;
    unsigned running;
    uint64_t codec_bytes; /* of those runs */
};

/* What one thread does in one turn. */
struct run {
    struct kb_job job; /* first */
    struct node_validator *validator;
    struct queue *queue;
    struct job_list jobs;
    uint64_t codec_bytes;
    LIST_ENTRY(run) entries;
};

struct node_validator {
    struct node *node;
    /* By how long a batch takes, so that none waits behind a far slower one. */
    struct queue checks, rewrites, large;
    LIST_HEAD(, run) runs;
    struct kb_timer *timer;
};

struct node_validation_job {
    struct node_validation v;
    struct node_validator *validator;
    struct queue *queue; /* NULL: it waits to be started */
    bool dense;          /* the batch is small, but expands by more than ORDINARY_RATIO_MAX */
    bool started;
    bool running;
    node_validated_fn *done; /* NULL: cancelled while running */
    void *arg;
    TAILQ_ENTRY(node_validation_job) entries;
};

/* ---- the work; it uses nothing but v, so it may run on any thread ---- */

static void reject(struct node_validation *v, enum kw_error error, const char *text)
{
    v->verdict.error = error;
    v->verdict.text = text;
}

/* Only decompressing tells how large a batch is, so this gives up beyond output_bytes_max. */
static void check(struct node_validation *v, uint64_t output_bytes_max)
{
    uint8_t *data = v->block->data + v->position;
    struct kw_batch_rules rules = v->rules;
    bool may_give_up = output_bytes_max < rules.output_bytes_max;
    if (may_give_up)
        rules.output_bytes_max = output_bytes_max;
    if (kw_batch_check(data, v->size, &rules, &v->verdict) < 0)
        reject(v, KW_UNKNOWN_SERVER_ERROR, NULL);
    v->checked = !may_give_up || !v->verdict.output_exceeded;
    v->large = !v->checked;
    if (v->verdict.error != KW_NONE)
        return;
    kw_batch_settle(data, v->size, &rules, &v->verdict);
    (void)kw_batch_parse(data, v->size, &v->verdict.batch); /* now with the stored timestamps */
}

static bool needs_rewrite(const struct node_validation *v)
{
    return v->verdict.error == KW_NONE &&
           (v->verdict.renumber ||
            (v->codec >= 0 && v->codec != kw_batch_codec(&v->verdict.batch)));
}

static void rewrite(struct node_validation *v)
{
    struct kw_rewrite how = {
        .codec = v->codec >= 0 ? v->codec : kw_batch_codec(&v->verdict.batch),
        .level = v->level,
        .batch_bytes_max = v->rules.batch_bytes_max,
        .renumber = true,
    };
    int r = kw_batch_rewrite(&v->verdict.batch, &how, &v->rewritten);
    if (r == -KB_ETOOBIG)
        reject(v, KW_MESSAGE_TOO_LARGE,
               "With the topic's compression.type, the batch is larger than max.message.bytes or "
               "socket.request.max.bytes. Send smaller batches, or raise the limit");
    else if (r < 0)
        reject(v, KW_CORRUPT_MESSAGE, NULL);
}

static uint64_t expected_bytes(const struct node_validation *v)
{
    struct kw_batch b;
    bool compressed = kw_batch_parse(v->block->data + v->position, v->size, &b) == KW_BATCH_WHOLE &&
                      kw_batch_codec(&b) != KW_CODEC_NONE;
    return (uint64_t)v->size * (compressed ? USUAL_RATIO : 1);
}

bool node_validate_inline(const struct kb_env *env, struct node_validation *v)
{
    uint64_t bytes_max = env->cpu_threads > 0 ? env->handover_bytes : INLINE_BYTES;
    if (v->size <= v->rules.batch_bytes_max && expected_bytes(v) > bytes_max) {
        v->large = v->size > INLINE_BYTES;
        return false;
    }
    check(v, INLINE_BYTES);
    v->work_bytes = v->size + v->verdict.unpacked_bytes;
    if (kw_batch_codec(&v->verdict.batch) != KW_CODEC_NONE)
        v->work_bytes += CODEC_SETUP_BYTES;
    if (!needs_rewrite(v))
        return v->checked;
    uint64_t cost = v->verdict.unpacked_bytes * REWRITE_COST;
    if (cost > bytes_max || kw_level_is_slow(v->codec, v->level))
        return false;
    v->work_bytes += cost + CODEC_SETUP_BYTES;
    rewrite(v);
    return true;
}

/* A first check costs no more than a multiple of what its client sent, which the pipelines bound.
 * A dense batch gets a second one in its partition's turn, so that it waits for no large batch. */
static int run_checks(struct kb_job *job, struct kb_fs *fs)
{
    struct node_validation_job *j = NULL;
    TAILQ_FOREACH(j, &((struct run *)job)->jobs, entries)
    {
        uint64_t bytes = j->dense ? INLINE_BYTES : (uint64_t)j->v.size * ORDINARY_RATIO_MAX;
        check(&j->v, bytes < ORDINARY_BYTES_MAX ? bytes : ORDINARY_BYTES_MAX);
        j->dense = j->v.large && bytes < INLINE_BYTES;
        j->v.large &= !j->dense;
    }
    return 0;
}

static int run_rest(struct kb_job *job, struct kb_fs *fs)
{
    struct node_validation *v = &TAILQ_FIRST(&((struct run *)job)->jobs)->v;
    if (!v->checked)
        check(v, UINT64_MAX);
    if (needs_rewrite(v))
        rewrite(v);
    return 0;
}

/* ---- scheduling ---- */

static void job_free(struct node_validation_job *j)
{
    if (j == NULL)
        return;
    (void)kb_block_unref(j->v.block);
    (void)kb_block_unref(j->v.rewritten);
    (void)kb_free(j);
}

static void enqueue(struct node_validation_job *j)
{
    struct node_validator *t = j->validator;
    struct queue *q = j->v.large ? &t->large : j->v.checked ? &t->rewrites : &t->checks;
    if (j->queue != NULL || ((q != &t->checks || j->dense) && !j->started))
        return;
    j->queue = q;
    if (TAILQ_EMPTY(&q->waiting))
        kb_timer_arm(t->timer, 0); /* the batches of this round go together */
    TAILQ_INSERT_TAIL(&q->waiting, j, entries);
}

static void job_done(struct node_validation_job *j)
{
    struct node_validator *t = j->validator;
    if (j->done != NULL && j->queue == &t->checks && (!j->v.checked || needs_rewrite(&j->v))) {
        j->running = false;
        j->queue = NULL;
        enqueue(j);
        return;
    }
    if (j->v.rewritten != NULL) {
        j->v.rewritten->budget = &t->node->rewrite_budget;
        kb_budget_charge(j->v.rewritten->budget, j->v.rewritten->capacity);
    }
    if (j->done != NULL) {
        j->done(j->arg, &j->v);
        j->v.rewritten = NULL;
    }
    job_free(j);
}

static void run_end(struct run *r, void (*each)(struct node_validation_job *j))
{
    struct node_validation_job *j = NULL;
    struct node_validation_job *next = NULL;
    TAILQ_FOREACH_SAFE(j, &r->jobs, entries, next)
    {
        each(j);
    }
    r->queue->running--;
    r->queue->codec_bytes -= r->codec_bytes;
    LIST_REMOVE(r, entries);
    (void)kb_free(r);
}

static void run_queues(void *arg);

static void run_done(struct kb_job *job, int result)
{
    struct node_validator *t = ((struct run *)job)->validator;
    run_end((struct run *)job, job_done);
    run_queues(t);
}

/* An estimate of the memory that the job's next step takes while it runs. */
static uint64_t codec_bytes(const struct node_validation *v)
{
    enum { COPIES = 4, ZSTD_DEFAULT_LEVEL = 3, ZSTD_TABLES_FACTOR = 20 };
    if (!v->checked)
        return expected_bytes(v) - v->size;
    bool has_tables = v->codec == KW_CODEC_ZSTD && v->level > ZSTD_DEFAULT_LEVEL;
    return v->verdict.unpacked_bytes * (has_tables ? ZSTD_TABLES_FACTOR : COPIES);
}

static bool may_begin(const struct node_validator *t, const struct queue *q)
{
    const struct node_validation_job *j = TAILQ_FIRST(&q->waiting);
    uint64_t limit = t->node->config.memory_max_bytes / 100 * CODECS_PERCENT;
    return j != NULL && (q->running == 0 || q->codec_bytes + codec_bytes(&j->v) <= limit);
}

static void run_begin(struct node_validator *t, struct queue *q)
{
    struct run *r = kb_new(struct run);
    size_t bytes = 0;
    r->job = (struct kb_job){.run = q == &t->checks ? run_checks : run_rest, .done = run_done};
    r->validator = t;
    r->queue = q;
    TAILQ_INIT(&r->jobs);
    do {
        struct node_validation_job *j = TAILQ_FIRST(&q->waiting);
        TAILQ_REMOVE(&q->waiting, j, entries);
        TAILQ_INSERT_TAIL(&r->jobs, j, entries);
        j->running = true;
        bytes += j->dense ? INLINE_BYTES / ORDINARY_RATIO_MAX : j->v.size;
        if (r->codec_bytes < codec_bytes(&j->v))
            r->codec_bytes = codec_bytes(&j->v);
    } while (q == &t->checks && bytes < RUN_BYTES && !TAILQ_EMPTY(&q->waiting));
    q->running++;
    q->codec_bytes += r->codec_bytes;
    LIST_INSERT_HEAD(&t->runs, r, entries);
    kb_cpu_job(t->node->env, &r->job);
}

static void run_queues(void *arg)
{
    struct node_validator *t = arg;
    const struct node *n = t->node;
    unsigned threads = kb_cpu_jobs_max(n->env);
    if (n->freeing)
        return;
    while (may_begin(t, &t->checks) && t->checks.running < threads)
        run_begin(t, &t->checks);
    if (TAILQ_EMPTY(&t->large.waiting) && TAILQ_EMPTY(&t->rewrites.waiting))
        return;
    /* Results may be far larger than their requests, so jobs pause until the disk has taken them.
     * Results stay charged in the log cache, so the limit must lie above the size of that cache. */
    if (n->rewrite_budget.used_bytes > n->config.memory_max_bytes / 100 * RESULTS_PERCENT) {
        kb_timer_arm(t->timer, MEMORY_RETRY_MS);
        return;
    }
    /* One thread stays free for checks. One large batch at a time bounds the memory of codecs. */
    if (!TAILQ_EMPTY(&t->large.waiting) && t->large.running == 0 &&
        t->rewrites.running < threads - 1)
        run_begin(t, &t->large);
    while (may_begin(t, &t->rewrites) && t->rewrites.running + t->large.running < threads - 1)
        run_begin(t, &t->rewrites);
}

struct node_validation_job *node_validation_job_new(struct node *n, const struct node_validation *v,
                                                    node_validated_fn *done, void *arg)
{
    struct node_validator *t = n->replicas->validator;
    if (t == NULL) {
        t = n->replicas->validator = kb_new(struct node_validator);
        t->node = n;
        t->timer = kb_timer_new(n->env, run_queues, t);
        TAILQ_INIT(&t->checks.waiting);
        TAILQ_INIT(&t->rewrites.waiting);
        TAILQ_INIT(&t->large.waiting);
    }
    struct node_validation_job *j = kb_new(struct node_validation_job);
    *j = (struct node_validation_job){.v = *v, .validator = t, .done = done, .arg = arg};
    (void)kb_block_ref(v->block);
    enqueue(j);
    return j;
}

void node_validation_job_start(struct node_validation_job *j)
{
    j->started = true;
    if (!j->running) /* else a worker owns j->v */
        enqueue(j);
}

struct node_validation_job *node_validation_job_cancel(struct node_validation_job *j)
{
    if (j != NULL && j->running) {
        j->done = NULL;
        return NULL;
    }
    if (j != NULL && j->queue != NULL)
        TAILQ_REMOVE(&j->queue->waiting, j, entries);
    job_free(j);
    return NULL;
}

void node_validator_free(struct node *n)
{
    struct node_validator *t = n->replicas->validator;
    if (t == NULL)
        return;
    while (!LIST_EMPTY(&t->runs))
        run_end(LIST_FIRST(&t->runs), job_free);
    (void)kb_timer_free(t->timer);
    n->replicas->validator = kb_free(t);
}
