/* Creates the parts of the cache, and drives them from one timer. */
#include "broker/node/base/notices.h"
#include "broker/node/base/shares.h"
#include "broker/features/tier/cache_private.h"
#include "broker/features/tier/heal_private.h"
#include "proto/base/bucket.h"

enum {
    MEMORY_PARTS = 8, /* the default size is one of so many parts of kvorum.memory.max.bytes */
    INDEX_PARTS = 8,
    WAITING_MS = 20,
    EXPIRY_MS = 1000,
};

const struct node_remote_reader node_tier_reader = {
    .read = cache_read,
    .search = cache_search,
    .cancel_search = cache_search_cancel,
    .removable_end = tier_removable_end,
};

void cache_continue_in(struct node_tier_cache *c, uint64_t delay_ms)
{
    uint64_t due_ms = node_now(c->node) + delay_ms;
    if (kb_timer_armed(c->timer) && c->timer_ms <= due_ms)
        return;
    c->timer_ms = due_ms;
    kb_timer_arm(c->timer, delay_ms);
}

void cache_continue(struct node_tier_cache *c)
{
    bool waiting = cache_misses_continue(c);
    waiting |= cache_searches_continue(c);
    /* Only now, so that those who waited for a download have seen it. */
    bool in_use = cache_index_trim(c->index);
    in_use |= cache_extents_expire(c->extents);
    in_use |= cache_failures_expire(c->failures);
    if (waiting || in_use)
        cache_continue_in(c, waiting ? WAITING_MS : EXPIRY_MS);
}

static void on_timer(void *arg)
{
    cache_continue(arg);
}

/* Consumers must advance however large the state is, so one percent always remains. */
static void set_limit(struct node_tier_cache *c, size_t state_bytes)
{
    const struct node_config *config = &c->node->config;
    size_t percent = (size_t)(config->memory_max_bytes / 100);
    size_t common = percent * NODE_STATE_PERCENT;
    size_t room = state_bytes + percent < common ? common - state_bytes : percent;
    size_t wanted = (size_t)(config->tier.cache_bytes != 0
                                 ? config->tier.cache_bytes
                                 : config->memory_max_bytes / MEMORY_PARTS);
    size_t bytes = wanted < room ? wanted : room;
    cache_index_set_limit(c->index, bytes / INDEX_PARTS);
    cache_extents_set_limit(c->extents, bytes - bytes / INDEX_PARTS);
}

static struct node_tier_cache *cache_new(struct node *n)
{
    struct node_tier_cache *c = kb_new(struct node_tier_cache);
    c->node = n;
    c->timer = kb_timer_new(n->env, on_timer, c);
    c->failures = cache_failures_new(n);
    c->index = cache_index_new(c);
    c->extents = cache_extents_new(c);
    c->misses = cache_misses_new();
    c->searches = cache_searches_new();
    set_limit(c, 0);
    return c;
}

struct node_tier_cache *cache_of(struct node_partition *p)
{
    struct node *n = node_partition_node(p);
    if (n->tier_cache == NULL && kb_bucket_name(n->env) != NULL)
        n->tier_cache = cache_new(n);
    if (n->tier_cache != NULL)
        return n->tier_cache;
    n->counters.remote_read_errors++;
    if (node_notice_set(n, "tier-read", NODE_NOTICE_PROBLEM,
                        "Consumers cannot read tiered records here, because this broker has no "
                        "bucket. Give it the other brokers' bucket settings and restart it."))
        kb_log_error("tier", "event=remote_read_without_bucket tp=%s", node_partition_name(p));
    return NULL;
}

struct node_partition *cache_partition_of(struct node *n, const struct node_partition_key *key)
{
    struct kb_uuid topic_id;
    memcpy(topic_id.bytes, key->topic_id, sizeof(topic_id.bytes));
    return node_partition_find(n, &topic_id, key->index);
}

/* Without a manifest, an unclean election may give the cached offsets other records. */
void node_tier_cache_applied(struct node *n, const struct meta_delta *delta)
{
    if (n->tier_cache != NULL)
        cache_extents_forget(n->tier_cache->extents, delta->all);
}

size_t node_tier_cache_bytes(const struct node *n)
{
    const struct node_tier_cache *c = n->tier_cache;
    return c != NULL ? cache_index_bytes(c->index) + cache_extents_bytes(c->extents) : 0;
}

void node_tier_cache_fit(struct node *n, size_t *state_bytes)
{
    if (n->tier_cache != NULL)
        set_limit(n->tier_cache, *state_bytes);
    *state_bytes += node_tier_cache_bytes(n);
}

void node_tier_cache_free(struct node *n)
{
    struct node_tier_cache *c = n->tier_cache;
    if (c == NULL)
        return;
    cache_searches_free(c->searches);
    cache_misses_free(c->misses);
    cache_extents_free(c->extents);
    cache_index_free(c->index);
    cache_failures_free(c->failures);
    (void)kb_timer_free(c->timer);
    n->tier_cache = kb_free(c);
}
