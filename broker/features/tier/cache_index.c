/* Manifests, pages and footers, by name. Their contents never change, so they are never stale. */
#include "broker/features/tier/cache_private.h"
#include "broker/features/tier/findings.h"
#include "coordinator/metadata/tier/tier.h"

enum { LOADS_MAX = 64, LOADS_BUSY = 32 };
_Static_assert((int)META_MANIFEST_NAME_MAX < (int)TIER_NAME_SIZE,
               "a cursor holds a manifest's name");

struct item {
    struct cache_index *index;
    char name[TIER_NAME_SIZE];
    int64_t start_offset, end_offset;
    struct node_partition_key key;
    enum tier_kind kind;
    struct node_tier_load *load; /* NULL once it is loaded */
    struct cache_listing listing;
    size_t bytes;
    uint64_t used_ms;
    TAILQ_ENTRY(item) by_use; /* or in loading */
    UT_hash_handle hh;
};

struct cache_index {
    struct node_tier_cache *cache;
    struct item *by_name;
    TAILQ_HEAD(, item) by_use;
    size_t bytes, limit_bytes;
    TAILQ_HEAD(, item) loading;
};

bool cache_cursor_init(struct node *n, const struct node_partition_key *key,
                       struct cache_cursor *ret)
{
    struct kb_uuid topic_id;
    memcpy(topic_id.bytes, key->topic_id, sizeof(topic_id.bytes));
    const struct meta_tier *t =
        meta_partition_tier(meta_image_partition(n->image, &topic_id, key->index));
    if (t == NULL)
        return false;
    *ret = (struct cache_cursor){.key = *key,
                                 .kind = TIER_KIND_MANIFEST,
                                 .entry = {.start_offset = t->start_offset,
                                           .end_offset = t->end_offset,
                                           .max_timestamp = t->max_timestamp}};
    memcpy(ret->entry.name, t->manifest, strlen(t->manifest) + 1);
    return true;
}

void cache_cursor_descend(struct cache_cursor *at, const struct tier_entry *entry)
{
    at->kind = entry->is_page ? TIER_KIND_PAGE : TIER_KIND_OBJECT;
    at->entry = *entry;
}

struct cache_index *cache_index_new(struct node_tier_cache *c)
{
    struct cache_index *x = kb_new(struct cache_index);
    x->cache = c;
    TAILQ_INIT(&x->by_use);
    TAILQ_INIT(&x->loading);
    return x;
}

void cache_index_set_limit(struct cache_index *x, size_t limit_bytes)
{
    x->limit_bytes = limit_bytes;
}

static void drop(struct cache_index *x, struct item *it)
{
    if (it->bytes > 0)
        TAILQ_REMOVE(&x->by_use, it, by_use);
    else if (it->load != NULL)
        TAILQ_REMOVE(&x->loading, it, by_use);
    KB_ASSERT(x->by_name != NULL);
    HASH_DEL(x->by_name, it);
    x->bytes -= it->bytes;
    (void)node_task_free(it->load);
    tier_manifest_release(&it->listing.manifest);
    tier_footer_release(&it->listing.footer);
    (void)kb_free(it);
}

void cache_index_free(struct cache_index *x)
{
    while (x->by_name != NULL)
        drop(x, x->by_name);
    (void)kb_free(x);
}

static size_t listing_bytes(const struct cache_listing *l)
{
    const struct tier_footer *f = &l->footer;
    return l->manifest.capacity * sizeof(struct tier_entry) +
           f->chunk_count * sizeof(struct tier_chunk) +
           f->epochs.capacity * sizeof(struct log_epoch_entry) +
           f->aborted.capacity * sizeof(struct log_aborted_txn);
}

static void loaded(struct item *it, int result)
{
    struct cache_index *x = it->index;
    const struct tier_entry what = node_finding_entry(it->name, it->start_offset, it->end_offset);
    it->load = NULL;
    TAILQ_REMOVE(&x->loading, it, by_use);
    cache_failures_note(x->cache->failures, &what, result, &it->key);
    if (result < 0) {
        drop(x, it);
    } else {
        it->bytes = sizeof(*it) + listing_bytes(&it->listing);
        it->used_ms = node_now(x->cache->node);
        x->bytes += it->bytes;
        TAILQ_INSERT_TAIL(&x->by_use, it, by_use);
    }
    cache_continue(x->cache);
}

static void on_manifest(void *arg, int result, struct tier_manifest *m)
{
    struct item *it = arg;
    if (result == 0)
        it->listing.manifest = *m;
    loaded(it, result);
}

static void on_footer(void *arg, int result, struct tier_footer *f)
{
    struct item *it = arg;
    if (result == 0)
        it->listing.footer = *f;
    loaded(it, result);
}

static bool may_load(const struct cache_index *x, const struct node_partition_key *key,
                     size_t limit)
{
    struct tier_share share = {key, limit};
    const struct item *it = NULL;
    TAILQ_FOREACH(it, &x->loading, by_use)
    {
        tier_share_count(&share, &it->key, 1);
    }
    return tier_share_has_room(&share);
}

static void start_load(struct cache_index *x, const struct cache_cursor *at)
{
    struct node *n = x->cache->node;
    struct item *it = kb_new(struct item);
    it->index = x;
    it->key = at->key;
    it->kind = at->kind;
    it->start_offset = at->entry.start_offset;
    it->end_offset = at->entry.end_offset;
    memcpy(it->name, at->entry.name, sizeof(it->name));
    HASH_ADD_STR(x->by_name, name, it);
    TAILQ_INSERT_TAIL(&x->loading, it, by_use);
    if (at->kind == TIER_KIND_MANIFEST)
        it->load = node_tier_load_manifest(node_root_task(n), it->name, on_manifest, it);
    else if (at->kind == TIER_KIND_PAGE)
        it->load = node_tier_load_page(node_root_task(n), &at->entry, on_manifest, it);
    else
        it->load = node_tier_load_footer(node_root_task(n), &at->entry, on_footer, it);
}

/* Intact bytes can still contradict what refers to them, for example by listing their own name. */
static bool matches(const struct item *it, const struct cache_cursor *at)
{
    const struct tier_manifest *m = &it->listing.manifest;
    const struct tier_footer *f = &it->listing.footer;
    if (it->kind != at->kind)
        return false;
    if (it->kind == TIER_KIND_OBJECT)
        return f->start_offset == at->entry.start_offset && f->end_offset == at->entry.end_offset;
    return m->count > 0 && m->entries[0].start_offset <= at->entry.start_offset &&
           m->entries[m->count - 1].end_offset >= at->entry.end_offset;
}

int cache_index_get(struct cache_index *x, const struct cache_cursor *at,
                    const struct cache_listing **ret)
{
    struct item *it = NULL;
    HASH_FIND_STR(x->by_name, at->entry.name, it);
    if (it == NULL) {
        int r = cache_failures_pause(x->cache->failures, at->entry.name);
        if (r == 0 && may_load(x, &at->key, LOADS_MAX))
            start_load(x, at);
        return r < 0 ? r : CACHE_PENDING;
    }
    if (it->load != NULL)
        return CACHE_PENDING;
    it->used_ms = node_now(x->cache->node);
    TAILQ_REMOVE(&x->by_use, it, by_use);
    TAILQ_INSERT_TAIL(&x->by_use, it, by_use);
    if (!matches(it, at)) {
        cache_failures_note(x->cache->failures, &at->entry, -KB_ECORRUPT, &at->key);
        return -KB_ECORRUPT;
    }
    *ret = &it->listing;
    return 0;
}

int cache_index_locate(struct cache_index *x, struct cache_cursor *at, int64_t offset,
                       const struct tier_footer **ret)
{
    const struct cache_listing *l = NULL;
    KB_ASSERT(offset >= at->entry.start_offset);
    KB_ASSERT(offset < at->entry.end_offset);
    for (;;) {
        int r = cache_index_get(x, at, &l);
        if (r != 0)
            return r;
        if (at->kind == TIER_KIND_OBJECT) {
            *ret = &l->footer;
            return 0;
        }
        cache_cursor_descend(at, &l->manifest.entries[tier_manifest_find(&l->manifest, offset)]);
    }
}

bool cache_index_is_busy(const struct cache_index *x, const struct node_partition_key *key)
{
    return !may_load(x, key, LOADS_BUSY);
}

bool cache_index_trim(struct cache_index *x)
{
    uint64_t now_ms = node_now(x->cache->node);
    struct item *it = NULL;
    struct item *next = NULL;
    TAILQ_FOREACH_SAFE(it, &x->by_use, by_use, next)
    {
        bool fits = x->bytes <= x->limit_bytes || next == NULL; /* the newest stays anyway */
        if (fits && now_ms < it->used_ms + CACHE_IDLE_MS)
            break;
        drop(x, it);
    }
    return x->by_name != NULL;
}

size_t cache_index_bytes(const struct cache_index *x)
{
    return x->bytes;
}
