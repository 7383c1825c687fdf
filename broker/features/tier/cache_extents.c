/* Downloaded batches, and the room for them. An extent is not evicted before its reader has had
 * time to take it, so readers that outnumber the cache take turns instead of evicting each other's
 * downloads. */
#include "broker/features/tier/cache_private.h"
#include "broker/features/tier/findings.h"

enum {
    EXTENTS_MAX = 1024, /* a small extent is charged as that part of the limit */
    EXTENT_PARTS = 14,  /* a large one takes one of so many parts */
    EXTENT_BYTES_MAX = 4 << 20,
    WINDOW_FIRST = 2, /* in large extents */
    WINDOW_MAX = 16,
    WINDOW_PARTS = 4, /* a request costs a server about as much as sending 2 MB */
    UNREAD_MS = 5000,
    UNREAD_IDLE_MS = 300000, /* while there is room; the default of max.poll.interval.ms */
    THROTTLE_BURST_US = 100000,
};

struct cache_partition {
    struct node_partition_key key;
    TAILQ_HEAD(, cache_extent) extents; /* ascending; never empty */
    UT_hash_handle hh;
};

struct cache_extents {
    struct node_tier_cache *cache;
    struct cache_partition *partitions;
    TAILQ_HEAD(, cache_extent) by_use;
    struct cache_extent *shared; /* the only one that responses may refer to */
    size_t bytes, limit_bytes;
    size_t extent_bytes;
    uint64_t throttled_until_us;
};

static size_t min_size(size_t a, size_t b)
{
    return a < b ? a : b;
}

struct cache_extents *cache_extents_new(struct node_tier_cache *c)
{
    struct cache_extents *x = kb_new(struct cache_extents);
    x->cache = c;
    TAILQ_INIT(&x->by_use);
    return x;
}

/* Reading ahead leaves the rest of the room to reads that wait. */
static size_t ahead_limit(const struct cache_extents *x)
{
    return x->limit_bytes / 4 * 3;
}

static void drop(struct cache_extent *e)
{
    struct cache_extents *x = e->owner;
    struct cache_partition *p = e->partition;
    TAILQ_REMOVE(&x->by_use, e, by_use);
    TAILQ_REMOVE(&p->extents, e, by_offset);
    if (TAILQ_EMPTY(&p->extents)) {
        KB_ASSERT(x->partitions != NULL);
        HASH_DEL(x->partitions, p);
        (void)kb_free(p);
    }
    x->bytes -= e->charged_bytes;
    if (x->shared == e) { /* from now on, only responses keep its block */
        x->shared = NULL;
        kb_block_charge(e->block, &x->cache->responses);
    }
    (void)node_task_free(e->load);
    (void)kb_block_unref(e->block);
    log_aborted_release(&e->aborted);
    (void)kb_free(e);
}

void cache_extents_forget(struct cache_extents *x, bool all)
{
    struct cache_extent *e = NULL;
    struct cache_extent *next = NULL;
    TAILQ_FOREACH_SAFE(e, &x->by_use, by_use, next)
    {
        struct cache_cursor at;
        if (all || !cache_cursor_init(x->cache->node, &e->partition->key, &at))
            drop(e);
    }
}

void cache_extents_free(struct cache_extents *x)
{
    cache_extents_forget(x, true);
    (void)kb_free(x);
}

static struct cache_partition *find_partition(const struct cache_extents *x,
                                              const struct node_partition_key *key)
{
    struct cache_partition *p = NULL;
    HASH_FIND(hh, x->partitions, key, sizeof(*key), p);
    return p;
}

static struct cache_extent *first_ending_above(const struct cache_partition *p, int64_t offset)
{
    struct cache_extent *e = p != NULL ? TAILQ_FIRST(&p->extents) : NULL;
    while (e != NULL && e->end_offset <= offset)
        e = TAILQ_NEXT(e, by_offset);
    return e;
}

struct cache_extent *cache_extent_find(struct cache_extents *x,
                                       const struct node_partition_key *key, int64_t offset)
{
    struct cache_extent *e = first_ending_above(find_partition(x, key), offset);
    return e != NULL && e->start_offset <= offset ? e : NULL;
}

static void touch(struct cache_extent *e)
{
    e->used_ms = node_now(e->owner->cache->node);
    TAILQ_REMOVE(&e->owner->by_use, e, by_use);
    TAILQ_INSERT_TAIL(&e->owner->by_use, e, by_use);
}

void cache_extent_used(struct cache_extent *e, int64_t next_offset)
{
    touch(e);
    /* One that was asked for has the size of one read, and its reader may never return. */
    if (!e->ahead || next_offset >= e->end_offset)
        e->unread = false;
}

struct kb_block *cache_extent_share(struct cache_extent *e)
{
    struct cache_extents *x = e->owner;
    const struct node_tier_cache *c = x->cache;
    KB_ASSERT(e->block != NULL);
    bool is_taken = x->shared != NULL && x->shared != e && x->shared->block->refs > 1;
    size_t worst_bytes = c->responses.used_bytes + e->block->capacity;
    if (is_taken || !kb_flow_may_buffer(&c->node->flow, worst_bytes))
        return NULL;
    x->shared = e;
    return e->block;
}

static bool may_evict(const struct cache_extent *e, uint64_t now_ms)
{
    return e->ready && (!e->unread || now_ms >= e->used_ms + UNREAD_MS);
}

static void evict_some(struct cache_extents *x, size_t bytes, bool unread)
{
    uint64_t now_ms = node_now(x->cache->node);
    struct cache_extent *e = NULL;
    struct cache_extent *next = NULL;
    TAILQ_FOREACH_SAFE(e, &x->by_use, by_use, next)
    {
        if (x->bytes + bytes <= x->limit_bytes)
            break;
        if (e->unread == unread && may_evict(e, now_ms))
            drop(e);
    }
}

/* Until so many more bytes fit, or nothing else may go. A fast reader replaces what it has read
 * before what a slow one has yet to read. */
static void evict(struct cache_extents *x, size_t bytes)
{
    evict_some(x, bytes, false);
    evict_some(x, bytes, true);
}

static size_t throttled_bytes(const struct cache_extents *x)
{
    return (size_t)(x->cache->node->config.tier.fetch_bytes_per_s / 4);
}

void cache_extents_set_limit(struct cache_extents *x, size_t limit_bytes)
{
    x->limit_bytes = limit_bytes;
    x->extent_bytes = min_size(min_size(limit_bytes / EXTENT_PARTS, EXTENT_BYTES_MAX),
                               throttled_bytes(x));
    evict(x, 0);
}

/* A read that waits may take all of the room, and more if its one batch is larger. */
static bool make_room(struct cache_extents *x, size_t bytes, bool ahead)
{
    uint64_t now_ms = node_now(x->cache->node);
    const struct cache_extent *e = NULL;
    size_t kept = 0;
    TAILQ_FOREACH(e, &x->by_use, by_use)
    {
        kept += may_evict(e, now_ms) ? 0 : e->charged_bytes;
    }
    if (ahead ? kept + bytes > ahead_limit(x) : kept > 0 && kept + bytes > x->limit_bytes)
        return false;
    evict(x, bytes);
    return true;
}

bool cache_extents_admit(const struct cache_extents *x, const struct node_partition_key *key)
{
    struct tier_share share = {key, x->limit_bytes};
    const struct cache_extent *e = NULL;
    TAILQ_FOREACH(e, &x->by_use, by_use)
    {
        if (!e->ready)
            tier_share_count(&share, &e->partition->key, e->charged_bytes);
    }
    return share.own == 0 || tier_share_has_room(&share);
}

static void charge_throttle(struct cache_extents *x, size_t bytes)
{
    struct node *n = x->cache->node;
    uint64_t now_us = kb_env_now_us(n->env);
    if (x->throttled_until_us + THROTTLE_BURST_US < now_us)
        x->throttled_until_us = now_us - THROTTLE_BURST_US;
    x->throttled_until_us += (uint64_t)bytes * 1000000 / n->config.tier.fetch_bytes_per_s;
}

static void become_ready(struct cache_extent *e)
{
    struct node_partition *p = cache_partition_of(e->owner->cache->node, &e->partition->key);
    e->ready = true;
    touch(e);
    if (p != NULL)
        node_partition_wake(p);
}

static void on_chunks(void *arg, int result, struct kb_block *block)
{
    struct cache_extent *e = arg;
    struct node_tier_cache *c = e->owner->cache;
    const struct tier_entry what = node_finding_entry(e->object, e->start_offset, e->end_offset);
    e->load = NULL;
    cache_failures_note(c->failures, &what, result, &e->partition->key);
    if (result < 0) {
        drop(e);
    } else {
        c->node->counters.remote_fetch_bytes += block->size;
        e->block = block;
        e->batches = kb_view_of(block->data, block->size);
        become_ready(e);
    }
    cache_continue_in(c, 0);
}

static void insert(struct cache_extents *x, const struct node_partition_key *key,
                   struct cache_extent *e)
{
    struct cache_partition *p = find_partition(x, key);
    if (p == NULL) {
        p = kb_new(struct cache_partition);
        p->key = *key;
        TAILQ_INIT(&p->extents);
        HASH_ADD(hh, x->partitions, key, sizeof(p->key), p);
    }
    struct cache_extent *next = first_ending_above(p, e->start_offset);
    if (next != NULL)
        TAILQ_INSERT_BEFORE(next, e, by_offset);
    else
        TAILQ_INSERT_TAIL(&p->extents, e, by_offset);
    TAILQ_INSERT_TAIL(&x->by_use, e, by_use);
    e->owner = x;
    e->partition = p;
    x->bytes += e->charged_bytes;
}

static void find_aborted(const struct tier_footer *f, const struct tier_run *run,
                         struct log_aborted *ret)
{
    for (size_t i = 0; i < f->aborted.count; i++) {
        const struct log_aborted_txn *t = &f->aborted.entries[i];
        if (t->marker_offset >= run->start_offset && t->first_offset < run->end_offset)
            log_aborted_add(ret, t);
    }
}

struct cache_extent *cache_extent_start(struct cache_extents *x, const struct tier_footer *f,
                                        const struct cache_download *d)
{
    struct node *n = x->cache->node;
    struct log_aborted aborted = {0};
    if (kb_env_now_us(n->env) < x->throttled_until_us)
        return NULL;
    const struct cache_extent *next = first_ending_above(find_partition(x, &d->key), d->offset);
    struct tier_run run =
        tier_footer_run(f, d->offset, next != NULL ? next->start_offset : INT64_MAX,
                        d->ahead ? d->max_bytes : min_size(d->max_bytes, x->extent_bytes));
    find_aborted(f, &run, &aborted);
    size_t bytes = run.size_bytes + aborted.capacity * sizeof(*aborted.entries);
    if (bytes < x->limit_bytes / EXTENTS_MAX + 1)
        bytes = x->limit_bytes / EXTENTS_MAX + 1;
    if (!make_room(x, bytes, d->ahead)) {
        log_aborted_release(&aborted);
        return NULL;
    }
    struct cache_extent *e = kb_new(struct cache_extent);
    *e = (struct cache_extent){.start_offset = run.start_offset,
                               .end_offset = run.end_offset,
                               .aborted = aborted,
                               .ahead = d->ahead,
                               .charged_bytes = bytes,
                               .unread = true};
    memcpy(e->object, f->name, sizeof(e->object));
    insert(x, &d->key, e);
    charge_throttle(x, run.size_bytes);
    if (run.count > 0)
        e->load = node_tier_load_chunks(node_root_task(n), f, run.first, run.count, NULL, on_chunks,
                                        e);
    else
        become_ready(e);
    return e;
}

size_t cache_extent_window_bytes(const struct cache_extent *e)
{
    const struct cache_extents *x = e->owner;
    size_t partitions = HASH_COUNT(x->partitions);
    KB_ASSERT(partitions > 0);
    size_t share = ahead_limit(x) / partitions;
    return min_size(share, x->extent_bytes * (e->ahead ? WINDOW_MAX : WINDOW_FIRST));
}

size_t cache_extent_ahead_bytes(const struct cache_extent *e)
{
    const struct cache_extents *x = e->owner;
    size_t part = min_size(cache_extent_window_bytes(e) / WINDOW_PARTS, throttled_bytes(x));
    return part > x->extent_bytes ? part : x->extent_bytes;
}

bool cache_extents_expire(struct cache_extents *x)
{
    uint64_t now_ms = node_now(x->cache->node);
    struct cache_extent *e = NULL;
    struct cache_extent *next = NULL;
    TAILQ_FOREACH_SAFE(e, &x->by_use, by_use, next)
    {
        if (!e->ready)
            continue;
        if (now_ms < e->used_ms + CACHE_IDLE_MS)
            break;
        if (!e->unread || now_ms >= e->used_ms + UNREAD_IDLE_MS)
            drop(e);
    }
    return !TAILQ_EMPTY(&x->by_use);
}

size_t cache_extents_bytes(const struct cache_extents *x)
{
    return x->bytes;
}
