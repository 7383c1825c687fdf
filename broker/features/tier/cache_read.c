/* Serves reads from the extents, and decides what to download: first what reads have missed, topic
 * by topic in turn, and then what lies ahead of them. */
#include "broker/node/partition/remote.h"
#include "broker/features/tier/cache_private.h"
#include "proto/base/mutant.h"

enum {
    MISSES_MAX = 16384,  /* a further one joins the queue when its reader asks again */
    MISSES_ACTIVE = 32,  /* at the head of a topic's queue; these download their footers */
    MISS_KEPT_MS = 5000, /* after its reader last asked */
    AHEAD_STEPS_MAX = 32,
};

struct miss_key {
    struct node_partition_key partition;
    int32_t zero; /* in place of padding, which would be hashed */
    int64_t offset;
};

struct miss {
    struct miss_key key;
    size_t max_bytes;
    uint64_t asked_ms;
    bool started;
    bool served; /* from an extent that may be evicted by its turn */
    struct cache_cursor at;
    struct topic_misses *topic;
    TAILQ_ENTRY(miss) entries;
    UT_hash_handle hh;
};

/* The cache misses of one topic. An entry whose queue is empty is freed at its next turn. */
struct topic_misses {
    struct kb_uuid id;
    TAILQ_HEAD(, miss) queue;
    size_t count;
    bool over_share; /* at its last turn */
    UT_hash_handle hh;
};

struct cache_misses {
    struct miss *queue;
    struct topic_misses *topics; /* a table in the order of their turns */
    bool blocked;                /* the next one waits for room or for the throttle */
};

enum miss_result { MISS_OVER, MISS_DOWNLOADING, MISS_WAITS };

/* ---- misses ---- */

struct cache_misses *cache_misses_new(void)
{
    return kb_new(struct cache_misses);
}

static void miss_free(struct cache_misses *all, struct miss *m)
{
    KB_ASSERT(all->queue != NULL);
    HASH_DEL(all->queue, m);
    TAILQ_REMOVE(&m->topic->queue, m, entries);
    m->topic->count--;
    (void)kb_free(m);
}

static void topic_free(struct cache_misses *all, struct topic_misses *t)
{
    KB_ASSERT(all->topics != NULL);
    HASH_DEL(all->topics, t);
    (void)kb_free(t);
}

static struct topic_misses *topic_of(struct cache_misses *all, const struct kb_uuid *id)
{
    struct topic_misses *t = NULL;
    HASH_FIND(hh, all->topics, id, sizeof(*id), t);
    if (t == NULL) {
        t = kb_new(struct topic_misses);
        t->id = *id;
        TAILQ_INIT(&t->queue);
        HASH_ADD(hh, all->topics, id, sizeof(t->id), t);
    }
    return t;
}

void cache_misses_free(struct cache_misses *m)
{
    while (m->queue != NULL)
        miss_free(m, m->queue);
    while (m->topics != NULL)
        topic_free(m, m->topics);
    (void)kb_free(m);
}

static void note_miss(struct node_tier_cache *c, const struct node_read_op *op, int64_t offset)
{
    const struct miss_key key = {.partition = *node_partition_key(op->partition), .offset = offset};
    struct miss *m = NULL;
    HASH_FIND(hh, c->misses->queue, &key, sizeof(key), m);
    struct topic_misses *t = topic_of(c->misses, node_partition_topic_id(op->partition));
    const struct tier_share share = {
        .limit = MISSES_MAX, .own = t->count, .all = HASH_COUNT(c->misses->queue)};
    if (m == NULL && !tier_share_has_room(&share))
        return;
    if (m == NULL) {
        m = kb_new(struct miss);
        m->key = key;
        m->topic = t;
        t->count++;
        TAILQ_INSERT_TAIL(&t->queue, m, entries);
        HASH_ADD(hh, c->misses->queue, key, sizeof(m->key), m);
        cache_continue_in(c, 0);
    }
    m->max_bytes = op->max_bytes;
    m->asked_ms = node_now(c->node);
    m->served = false;
}

/* A download that nobody reads would hold its room for seconds. */
static void note_hit(struct node_tier_cache *c, const struct node_read_op *op)
{
    const struct miss_key key = {.partition = *node_partition_key(op->partition),
                                 .offset = op->offset};
    struct miss *m = NULL;
    HASH_FIND(hh, c->misses->queue, &key, sizeof(key), m);
    if (m != NULL)
        m->served = true;
}

/* The replica's offsets and the image change at different moments, so the manifest may lack this
 * offset for a while. */
static bool cursor_for(struct node *n, const struct node_partition_key *key, int64_t offset,
                       struct cache_cursor *ret)
{
    return cache_cursor_init(n, key, ret) && offset >= ret->entry.start_offset &&
           offset < ret->entry.end_offset;
}

/* After a failure, the reader's next request repeats it. */
static enum miss_result continue_miss(struct node_tier_cache *c, struct miss *m)
{
    struct cache_download d = {m->key.partition, m->key.offset, m->max_bytes, false};
    const struct tier_footer *f = NULL;
    struct cache_cursor now;
    if (m->served || node_now(c->node) >= m->asked_ms + MISS_KEPT_MS ||
        cache_extent_find(c->extents, &d.key, d.offset) != NULL ||
        !cursor_for(c->node, &d.key, d.offset, &now))
        return MISS_OVER;
    if (!m->started)
        m->at = now;
    m->started = true;
    int r = cache_index_locate(c->index, &m->at, d.offset, &f);
    if (r != 0)
        return r == CACHE_PENDING ? MISS_WAITS : MISS_OVER;
    if (cache_failures_pause(c->failures, f->name) < 0)
        return MISS_OVER;
    if (cache_failures_has(c->failures, f->name))
        d.max_bytes = 0; /* a corrupt chunk must not hold back those before it */
    c->misses->blocked = cache_extent_start(c->extents, f, &d) == NULL;
    return c->misses->blocked ? MISS_WAITS : MISS_DOWNLOADING;
}

/* Returns whether it has started a download of records. */
static bool take_turn(struct node_tier_cache *c, struct topic_misses *t)
{
    struct miss *m = TAILQ_FIRST(&t->queue);
    struct miss *next = NULL;
    size_t active = 0;
    t->over_share = m != NULL && !cache_extents_admit(c->extents, &m->key.partition);
    if (t->over_share)
        return false;
    TAILQ_FOREACH_SAFE(m, &t->queue, entries, next)
    {
        enum miss_result result = continue_miss(c, m);
        if (result != MISS_WAITS)
            miss_free(c->misses, m);
        if (result == MISS_DOWNLOADING)
            return true;
        if (result == MISS_WAITS && (c->misses->blocked || ++active == MISSES_ACTIVE))
            break;
    }
    return false;
}

bool cache_misses_continue(struct node_tier_cache *c)
{
    struct cache_misses *all = c->misses;
    struct topic_misses *next = NULL;
    all->blocked = false;
    for (struct topic_misses *t = all->topics; t != NULL && !all->blocked; t = next) {
        bool started = take_turn(c, t);
        next = t->hh.next;
        if (t->count == 0) {
            topic_free(all, t);
        } else if (started) {
            KB_ASSERT(all->topics != NULL);
            HASH_DEL(all->topics, t);
            HASH_ADD(hh, all->topics, id, sizeof(t->id), t);
            next = next != NULL ? next : t;
        }
    }
    return all->queue != NULL;
}

/* ---- reading ahead ---- */

/* Starts what this offset lacks. Returns the offset after that, or -1 to stop, and adds its bytes
 * to *ahead_bytes. */
static int64_t step_ahead(struct node_tier_cache *c, const struct node_partition_key *key,
                          int64_t offset, size_t max_bytes, uint64_t *ahead_bytes)
{
    const struct cache_extent *e = cache_extent_find(c->extents, key, offset);
    const struct tier_footer *f = NULL;
    struct cache_cursor at;
    if (e == NULL) {
        if (cache_index_is_busy(c->index, key) || !cache_extents_admit(c->extents, key) ||
            !cursor_for(c->node, key, offset, &at))
            return -1;
        int r = cache_index_locate(c->index, &at, offset, &f);
        if (r == CACHE_PENDING && at.kind == TIER_KIND_OBJECT) {
            *ahead_bytes += at.entry.data_bytes; /* small objects' footers load in parallel */
            return at.entry.end_offset;
        }
        if (r != 0 || cache_failures_has(c->failures, f->name))
            return -1;
        e = cache_extent_start(c->extents, f,
                               &(struct cache_download){*key, offset, max_bytes, true});
        if (e == NULL)
            return -1;
    }
    *ahead_bytes += e->charged_bytes;
    return e->end_offset;
}

static void read_ahead(struct node_tier_cache *c, const struct node_partition *p,
                       const struct cache_extent *last)
{
    size_t window_bytes = cache_extent_window_bytes(last);
    size_t step_bytes = cache_extent_ahead_bytes(last);
    int64_t offset = last->end_offset;
    uint64_t ahead_bytes = 0;
    int64_t end = node_partition_remote_only_end(p);
    for (int i = 0;
         i < AHEAD_STEPS_MAX && ahead_bytes < window_bytes && offset >= 0 && offset < end; i++)
        offset = step_ahead(c, node_partition_key(p), offset, step_bytes, &ahead_bytes);
}

/* ---- reads ---- */

/* Adds the aborted transactions in [from, to) to the read. Transactions that began below `from`
 * were listed with the earlier batches. */
static void add_aborted(struct node_read_op *op, const struct cache_extent *e, int64_t from,
                        int64_t to)
{
    size_t count = 0;
    struct log_aborted_txn *found = log_aborted_find(&e->aborted, from, to, &count);
    if (count > 0)
        op->aborted = kb_realloc(op->aborted, (op->aborted_count + count) * sizeof(*found));
    for (size_t i = 0; i < count; i++) {
        if (from == op->offset || found[i].first_offset >= from)
            op->aborted[op->aborted_count++] = found[i];
    }
    (void)kb_free(found);
}

static void add_batches(struct node_tier_cache *c, struct node_read_op *op, struct cache_extent *e,
                        size_t position, size_t size)
{
    struct kb_block *shared = cache_extent_share(e);
    if (shared != NULL) {
        kb_chain_add_block(&op->records, shared, position, size);
        return;
    }
    struct kb_block *copy = kb_block_copy(e->batches.data + position, size);
    /* The response pays only for what it has not sent, so slow consumers leave room for others. */
    kb_block_charge(copy, &c->responses);
    kb_chain_add_block(&op->records, copy, 0, size);
    (void)kb_block_unref(copy);
}

/* Returns the offset up to which op has all batches now. */
static int64_t read_extent(struct node_tier_cache *c, struct node_read_op *op,
                           struct cache_extent *e, int64_t offset, int64_t bound, size_t max_bytes)
{
    size_t used = (size_t)op->records.size;
    struct tier_selection s = tier_batches_select(e->batches, offset, bound,
                                                  used < max_bytes ? max_bytes - used : 0,
                                                  op->min_one && used == 0);
    int64_t next = s.stopped ? s.next_offset : e->end_offset;
    if (s.size > 0) {
        add_batches(c, op, e, s.position, s.size);
        cache_extent_used(e, next);
    }
    if (op->read_committed && !KB_MUTANT("tier-aborts-not-listed"))
        add_aborted(op, e, offset, next);
    return next;
}

int64_t cache_read(struct node_read_op *op, int64_t bound)
{
    struct node_partition *p = op->partition;
    struct node_tier_cache *c = cache_of(p);
    struct cache_extent *last = NULL;
    int64_t offset = op->offset;
    if (c == NULL) {
        op->error = KW_KAFKA_STORAGE_ERROR;
        return offset;
    }
    size_t room = kb_flow_grant(&c->node->flow, op->min_one);
    op->no_memory = room == 0;
    if (room == 0 || (op->max_bytes == 0 && !op->min_one))
        return offset;
    while (offset < bound && (last == NULL || offset == last->end_offset)) {
        struct cache_extent *e = cache_extent_find(c->extents, node_partition_key(p), offset);
        if (e == NULL || !e->ready) {
            op->downloading = op->records.size == 0 && offset < node_partition_remote_only_end(p);
            if (op->downloading && e == NULL)
                note_miss(c, op, offset);
            break;
        }
        offset = read_extent(c, op, e, offset, bound, op->max_bytes < room ? op->max_bytes : room);
        last = e;
    }
    op->error = KB_MUTANT("tier-failure-out-of-range") && cache_failures_expire(c->failures)
                    ? KW_OFFSET_OUT_OF_RANGE
                    : KW_NONE;
    if (op->records.size == 0)
        return offset;
    KB_ASSERT(last != NULL);
    note_hit(c, op);
    if (c->misses->blocked || topic_of(c->misses, node_partition_topic_id(p))->over_share)
        cache_continue_in(c, 0); /* this read may have made room */
    else
        read_ahead(c, p, last);
    return offset;
}
