/* Searches by timestamp. A pass descends from the manifest to the one chunk that can hold the
 * answer for the first part of the range, and the next pass begins after that part. There are few
 * passes, because only at the ends of the range can a largest timestamp belong to a record outside
 * it. */
#include "broker/features/tier/cache_private.h"

struct tier_search {
    struct kb_job job; /* first */
    struct node_tier_cache *cache;
    struct node_remote_search *request; /* NULL: it has ended, and is freed after its job */
    struct node_partition_key key;
    uint64_t deadline_ms;
    bool maximum;
    int64_t from, to, at_least;
    struct tier_time_offset found;
    /* The pass. */
    bool in_pass;
    struct cache_cursor at;
    int64_t pass_end;
    struct node_tier_load *load;
    struct kb_block *chunk; /* while the job runs */
    struct tier_time_offset found_in_chunk;
    TAILQ_ENTRY(tier_search) entries;
};

struct cache_searches {
    TAILQ_HEAD(, tier_search) queue;
};

struct cache_searches *cache_searches_new(void)
{
    struct cache_searches *s = kb_new(struct cache_searches);
    TAILQ_INIT(&s->queue);
    return s;
}

static void search_free(struct tier_search *s)
{
    TAILQ_REMOVE(&s->cache->searches->queue, s, entries);
    (void)node_task_free(s->load);
    (void)kb_block_unref(s->chunk);
    (void)kb_free(s);
}

void cache_searches_free(struct cache_searches *s)
{
    struct tier_search *search = NULL;
    struct tier_search *next = NULL;
    TAILQ_FOREACH_SAFE(search, &s->queue, entries, next)
    {
        if (search->request != NULL) /* the request's owner is freed later */
            cache_search_cancel(search->request);
        search_free(search);
    }
    (void)kb_free(s);
}

/* A cancelled search stays in the queue, because a callback may cancel other searches while the
 * queue is walked. */
void cache_search_cancel(struct node_remote_search *request)
{
    struct tier_search *s = request->running_;
    request->running_ = NULL;
    s->request = NULL;
    s->load = node_task_free(s->load);
}

static void finish(struct tier_search *s, enum kw_error error)
{
    struct node_remote_search *request = s->request;
    cache_search_cancel(request);
    request->error = error;
    request->found = (struct log_time_offset){s->found.timestamp, s->found.offset,
                                              s->found.leader_epoch};
    request->done(request);
}

static void end_pass(struct tier_search *s)
{
    s->from = s->pass_end;
    s->in_pass = false;
}

/* ---- searching a chunk ---- */

static int run_job(struct kb_job *job, struct kb_fs *fs)
{
    struct tier_search *s = (struct tier_search *)job;
    (void)fs;
    return tier_batches_find_time(kb_view_of(s->chunk->data, s->chunk->size), s->from, s->pass_end,
                                  s->at_least, s->maximum, &s->found_in_chunk);
}

static void on_job(struct kb_job *job, int result)
{
    struct tier_search *s = (struct tier_search *)job;
    s->chunk = kb_block_unref(s->chunk);
    end_pass(s);
    if (result < 0 && s->request != NULL) {
        cache_failures_note(s->cache->failures, &s->at.entry, -KB_ECORRUPT, &s->key);
        finish(s, KW_KAFKA_STORAGE_ERROR);
    } else if (result == 0 && s->found_in_chunk.offset >= 0) {
        s->found = s->found_in_chunk;
        if (s->maximum && s->found.timestamp < INT64_MAX)
            s->at_least = s->found.timestamp + 1;
        else
            s->from = s->to;
    }
    cache_continue(s->cache);
}

static void on_chunk(void *arg, int result, struct kb_block *block)
{
    struct tier_search *s = arg;
    s->load = NULL;
    cache_failures_note(s->cache->failures, &s->at.entry, result, &s->key);
    if (result < 0) {
        finish(s, KW_KAFKA_STORAGE_ERROR);
        return;
    }
    s->cache->node->counters.remote_fetch_bytes += block->size;
    s->chunk = block;
    s->job = (struct kb_job){.run = run_job, .done = on_job};
    kb_env_job(s->cache->node->env, &s->job);
}

/* ---- descending ---- */

/* An entry or a chunk. */
struct span {
    int64_t start, end, max_timestamp;
};

static struct span span_at(const struct cache_listing *l, size_t i)
{
    const struct tier_footer *f = &l->footer;
    if (l->manifest.count > 0) {
        const struct tier_entry *e = &l->manifest.entries[i];
        return (struct span){e->start_offset, e->end_offset, e->max_timestamp};
    }
    return (struct span){i > 0 ? f->chunks[i - 1].end_offset : f->start_offset,
                         f->chunks[i].end_offset, f->chunks[i].max_timestamp};
}

/* The span that holds the answer for [from, pass_end), if anything does. Lowers pass_end as far as
 * is needed to be sure of that. */
static bool choose(struct tier_search *s, const struct cache_listing *l, size_t *ret)
{
    size_t count = l->manifest.count + l->footer.chunk_count;
    int64_t wanted = s->at_least;
    bool chosen = false;
    for (size_t i = 0; i < count; i++) {
        struct span span = span_at(l, i);
        if (span.start >= s->pass_end)
            break;
        if (span.end <= s->from || span.max_timestamp < wanted)
            continue;
        bool partial = span.start < s->from || span.end > s->pass_end;
        if (partial && chosen) {
            s->pass_end = span.start;
            break;
        }
        *ret = i;
        chosen = true;
        if (partial || !s->maximum || span.max_timestamp == INT64_MAX) {
            s->pass_end = span.end < s->pass_end ? span.end : s->pass_end;
            break;
        }
        wanted = span.max_timestamp + 1;
    }
    return chosen;
}

/* One level down. 0, CACHE_PENDING or an error. */
static int descend(struct tier_search *s)
{
    struct node *n = s->cache->node;
    const struct cache_listing *l = NULL;
    size_t index = 0;
    int r = cache_index_get(s->cache->index, &s->at, &l);
    if (r != 0)
        return r;
    if (!choose(s, l, &index)) {
        end_pass(s);
    } else if (s->at.kind != TIER_KIND_OBJECT) {
        cache_cursor_descend(&s->at, &l->manifest.entries[index]);
    } else {
        s->load = node_tier_load_chunks(node_root_task(n), &l->footer, index, 1, &n->flow.reads,
                                        on_chunk, s);
        return CACHE_PENDING;
    }
    return 0;
}

/* -KB_EAGAIN: this broker's image is behind its log. */
static int begin_pass(struct tier_search *s)
{
    if (!cache_cursor_init(s->cache->node, &s->key, &s->at) || s->at.entry.end_offset < s->to)
        return -KB_EAGAIN;
    s->in_pass = true;
    s->pass_end = s->to;
    if (s->from < s->at.entry.start_offset)
        s->from = s->at.entry.start_offset;
    if (s->at.entry.max_timestamp < s->at_least)
        end_pass(s);
    return 0;
}

static void advance(struct tier_search *s)
{
    int r = 0;
    while (r == 0 && s->from < s->to)
        r = s->in_pass ? descend(s) : begin_pass(s);
    if (r != CACHE_PENDING)
        finish(s, r == 0 ? KW_NONE : KW_KAFKA_STORAGE_ERROR);
}

bool cache_searches_continue(struct node_tier_cache *c)
{
    uint64_t now_ms = node_now(c->node);
    struct tier_search *s = NULL;
    struct tier_search *next = NULL;
    struct tier_turns active = {0};
    TAILQ_FOREACH_SAFE(s, &c->searches->queue, entries, next)
    {
        if (s->request != NULL && now_ms >= s->deadline_ms)
            finish(s, KW_REQUEST_TIMED_OUT);
        bool turn = tier_turns_admit(&active, &s->key);
        if (s->request != NULL && turn && s->load == NULL && s->chunk == NULL)
            advance(s);
        if (s->request == NULL && s->chunk == NULL)
            search_free(s);
        else if (turn)
            tier_turns_pass(&active, NULL, &s->key);
    }
    return !TAILQ_EMPTY(&c->searches->queue);
}

void cache_search(struct node_partition *p, struct node_remote_search *request)
{
    struct node_tier_cache *c = cache_of(p);
    if (c == NULL) {
        request->error = KW_KAFKA_STORAGE_ERROR;
        request->done(request);
        return;
    }
    struct tier_search *s = kb_new(struct tier_search);
    *s = (struct tier_search){.cache = c,
                              .request = request,
                              .key = *node_partition_key(p),
                              .deadline_ms = node_now(c->node) + request->timeout_ms,
                              .maximum = request->maximum,
                              .from = request->from_offset,
                              .to = request->to_offset,
                              .at_least = request->timestamp,
                              .found = {-1, -1, -1}};
    request->running_ = s;
    TAILQ_INSERT_TAIL(&c->searches->queue, s, entries);
    /* A recent timestamp needs no download, so it must not wait for searches that do. */
    int r = begin_pass(s);
    if (r < 0 || !s->in_pass)
        finish(s, r == 0 ? KW_NONE : KW_KAFKA_STORAGE_ERROR);
    s->in_pass = false; /* the manifest may be another by its turn */
    cache_continue_in(c, 0);
}
