/* The groups and share partitions that this broker serves: their settings, memory and lifetime. */
#include "broker/node/base/shares.h"
#include "broker/node/share/private.h"
#include "coordinator/metadata/config/dynamic_config.h"

enum {
    GROUP_TABLES_BYTES = 1280, /* two hash tables and a timer */
    FENCE_CHECK_MS = 5000,     /* an idle partition notices a reset within this time */
};

bool node_share_enabled(const struct node *n)
{
    return meta_feature_finalized(n->image, META_FEATURE_SHARE) >= 1;
}

size_t node_share_memory_bytes(const struct node *n)
{
    return n->share_groups->memory.used_bytes;
}

bool node_share_memory_take(struct node *n, struct kw_str group, size_t bytes)
{
    struct node_share_groups *t = n->share_groups;
    uint32_t family = coord_family(group);
    size_t used = t->memory.used_bytes + bytes;
    bool hoards = coord_holdings_hoards(&t->served, family, used, t->memory.limit_bytes);
    if (hoards || used > t->memory.limit_bytes) {
        node_limit_hit_named(n, NODE_LIMIT_SHARE_MEMORY, t->memory.limit_bytes, "group",
                             hoards ? group : kw_str_null());
        return false;
    }
    kb_budget_charge(&t->memory, bytes);
    coord_holdings_add(&t->served, family, bytes);
    return true;
}

void node_share_memory_give(const struct node_share_group *g, size_t bytes)
{
    struct node_share_groups *t = g->node->share_groups;
    kb_budget_give(&t->memory, bytes);
    coord_holdings_remove(&t->served, coord_family(g->id), bytes);
}

/* ---- settings ---- */

struct node_share_config node_share_config_of(const struct node *n, struct kw_str group)
{
    const struct meta_image *image = n->image;
    const char *id = group.data;
    size_t size = (size_t)group.size;
    const char *isolation = meta_group_config(image, id, size, "share.isolation.level");
    const char *topic = meta_group_config(image, id, size, "errors.deadletterqueue.topic.name");
    struct node_share_config c = {0};
    c.rules.delivery_limit = (int16_t)meta_group_config_long(
        image, id, size, "share.delivery.count.limit", n->config.share_delivery_limit);
    c.rules.lock_ms = (uint32_t)meta_group_config_long(
        image, id, size, "share.record.lock.duration.ms", n->config.share_lock_ms);
    c.rules.locks_max = (uint32_t)meta_group_config_long(
        image, id, size, "share.partition.max.record.locks", n->config.share_locks_max);
    c.rules.backoff_ms = (uint32_t)meta_group_config_long(image, id, size,
                                                          "kvorum.share.retry.backoff.ms", 0);
    c.rules.renewable = meta_group_config_bool(image, id, size, "share.renew.acknowledge.enable",
                                               true);
    c.rules.dead_letters = topic != NULL && topic[0] != '\0' &&
                           meta_feature_finalized(image, META_FEATURE_SHARE) >= 2;
    c.dead_letter_topic = c.rules.dead_letters ? topic : NULL;
    c.copy_dead_letters =
        meta_group_config_bool(image, id, size, "errors.deadletterqueue.copy.record.enable", false);
    c.read_committed = isolation != NULL && strcmp(isolation, "read_committed") == 0;
    return c;
}

const struct node_share_config *node_share_group_config(struct node_share_group *g)
{
    uint64_t index = meta_image_last_index(g->node->image);
    if (g->config_index != index)
        g->config = node_share_config_of(g->node, g->id);
    g->config_index = index;
    return &g->config;
}

/* ---- groups and partitions ---- */

static size_t group_bytes(struct kw_str id)
{
    return sizeof(struct node_share_group) + (size_t)id.size + GROUP_TABLES_BYTES;
}

struct node_share_group *node_share_group_find(const struct node *n, struct kw_str id)
{
    struct node_share_group *g = NULL;
    HASH_FIND(hh, n->share_groups->groups, id.data, (unsigned)id.size, g);
    return g;
}

struct node_share_group *node_share_group_get(struct node *n, struct kw_str id)
{
    struct node_share_groups *t = n->share_groups;
    struct node_share_group *g = node_share_group_find(n, id);
    if (g != NULL || !node_share_memory_take(n, id, group_bytes(id)))
        return g;
    g = kb_alloc(sizeof(*g) + (size_t)id.size);
    memcpy(g->id_bytes, id.data, (size_t)id.size);
    g->node = n;
    g->id = (struct kw_str){g->id_bytes, id.size};
    g->send_timer = kb_timer_new(n->env, node_share_sync_send, g);
    TAILQ_INIT(&g->queue);
    HASH_ADD_KEYPTR(hh, t->groups, g->id_bytes, (unsigned)id.size, g);
    if (!kb_timer_armed(t->tick))
        kb_timer_arm(t->tick, SHARE_TICK_MS);
    return g;
}

static void group_free(struct node_share_groups *t, struct node_share_group *g)
{
    KB_ASSERT(g->sessions == NULL);
    HASH_DEL(t->groups, g);
    node_share_memory_give(g, group_bytes(g->id));
    (void)kb_timer_free(g->send_timer);
    (void)kb_free(g);
}

struct node_share_partition *node_share_partition_find(const struct node_share_group *g,
                                                       const struct share_key *key)
{
    struct node_share_partition *sp = NULL;
    HASH_FIND(hh, g->partitions, key, sizeof(*key), sp);
    return sp;
}

struct node_share_partition *node_share_partition_get(struct node *n, struct kw_str group,
                                                      const struct share_key *key)
{
    struct node_share_group *g = node_share_group_get(n, group);
    struct node_share_partition *sp = g != NULL ? node_share_partition_find(g, key) : NULL;
    if (sp != NULL)
        return node_share_partition_ref(sp);
    if (g == NULL || !node_share_memory_take(n, group, sizeof(*sp)))
        return NULL;
    sp = kb_new(struct node_share_partition);
    sp->group = g;
    sp->key = *key;
    sp->serial = ++n->share_groups->last_serial;
    TAILQ_INIT(&sp->ops);
    HASH_ADD(hh, g->partitions, key, sizeof(sp->key), sp);
    return node_share_partition_ref(sp);
}

struct node_share_partition *node_share_partition_ref(struct node_share_partition *sp)
{
    sp->refs++;
    return sp;
}

void node_share_partition_unref(struct node_share_partition *sp)
{
    KB_ASSERT(sp->refs > 0);
    sp->refs--;
}

const struct share_key *node_share_partition_key(const struct node_share_partition *sp)
{
    return &sp->key;
}

static void partition_free(struct node_share_group *g, struct node_share_partition *sp)
{
    KB_ASSERT(sp->refs == 0);
    node_share_unload(sp);
    HASH_DEL(g->partitions, sp);
    node_share_memory_give(g, sizeof(*sp));
    (void)kb_free(sp);
}

/* ---- the tick ---- */

static bool has_work(const struct node_share_partition *sp)
{
    return sp->phase == SHARE_ACTIVE &&
           (sp->committed_version < sp->state.version || sp->state.deadline_ms != UINT64_MAX ||
            sp->state.has_dead_letters);
}

static void partition_tick(struct node_share_group *g, struct node_share_partition *sp)
{
    (void)node_share_refresh(sp);
    node_share_dead_letters_poll(sp);
    if (sp->refs == 0 && !has_work(sp))
        partition_free(g, sp);
    else if (sp->phase == SHARE_UNLOADED)
        node_share_wake(sp); /* retries a failed load */
    else if (sp->phase == SHARE_ACTIVE && node_now(g->node) >= sp->sent_ms + FENCE_CHECK_MS)
        node_share_sync_add(sp);
}

static void on_tick(void *arg)
{
    struct node_share_groups *t = arg;
    struct node_share_group *g = NULL;
    struct node_share_group *next_group = NULL;
    HASH_ITER(hh, t->groups, g, next_group)
    {
        struct node_share_partition *sp = NULL;
        struct node_share_partition *next = NULL;
        HASH_ITER(hh, g->partitions, sp, next)
        {
            partition_tick(g, sp);
        }
        if (g->partitions == NULL && g->sessions == NULL)
            group_free(t, g);
        else if (g->calls > 0)
            node_share_sync_send(g); /* notices a new coordinator */
    }
    if (t->groups != NULL)
        kb_timer_arm(t->tick, SHARE_TICK_MS);
}

void node_share_init(struct node *n)
{
    struct node_share_groups *t = kb_new(struct node_share_groups);
    t->memory.limit_bytes = (size_t)(n->config.memory_max_bytes / 100 * NODE_SHARE_STATE_PERCENT);
    t->tick = kb_timer_new(n->env, on_tick, t);
    n->share_groups = t;
    coord_register(n, &coord_share_state);
}

void node_share_free(struct node *n)
{
    struct node_share_groups *t = n->share_groups;
    while (t->groups != NULL) {
        struct node_share_group *g = t->groups;
        while (g->partitions != NULL) {
            node_share_dead_letters_free(g->partitions);
            partition_free(g, g->partitions);
        }
        group_free(t, g);
    }
    KB_ASSERT(t->memory.used_bytes == 0);
    kb_map_release(&t->sessions);
    (void)kb_timer_free(t->tick);
    n->share_groups = kb_free(t);
}
