/* A shard: its groups, their timers, what is parked. */
#include "coordinator/groups/group.h"

enum { TICK_GROUPS_MAX = 64 }; /* groups whose timers run in one call */
enum { REBALANCE_INFO_BYTES = sizeof(struct group_rebalance_info) + GROUP_ALLOCATION_BYTES };

void group_options_init(struct group_options *o)
{
    *o = (struct group_options){
        .session_min_ms = 6000,
        .session_max_ms = 1800000,
        .initial_delay_ms = 100,
        .new_member_join_ms = 300000,
        .members_max = INT32_MAX,
        .share_session_ms = 45000,
        .share_heartbeat_ms = 5000,
        .share_members_max = 200,
        .offset_retention_ms = 7ULL * 24 * 3600 * 1000,
        .expiry_interval_ms = 600000,
        .offset_metadata_max = 4096,
        .consumer = consumer_options_default(),
        .streams = streams_options_default(),
        .group_bytes_max = 8U << 20,
        .protocols_bytes_max = 64U << 20, /* the group's record must fit a segment */
        .shard_bytes_max = 256U << 20,
        .commit_bytes_max = 16U << 20,
        .groups_max = 100000,
        .parked_max = 20000,
        .protocols_max = 100,
    };
}

struct group_shard *group_shard_new(const struct group_options *options)
{
    struct group_shard *s = kb_new(struct group_shard);
    s->options = *options;
    kb_prng_init(&s->prng, options->seed);
    TAILQ_INIT(&s->list);
    s->topics_version = 1;
    s->expiry_deadline_ms = UINT64_MAX;
    return s;
}

struct kw_str group_str_dup(struct kw_str s)
{
    if (s.data != NULL)
        s.data = kb_strndup(s.data, (size_t)s.size);
    return s;
}

void group_str_free(struct kw_str *s)
{
    free((void *)s->data);
    *s = kw_str_null();
}

bool group_id_valid(struct kw_str id)
{
    return id.data != NULL && id.size > 0;
}

/* ---- groups
 * ---------------------------------------------------------------------------------- */

struct group *group_find(struct group_shard *s, struct kw_str id)
{
    struct group *g = NULL;
    if (id.data != NULL)
        HASH_FIND(hh, s->groups, id.data, (size_t)id.size, g);
    return g;
}

static size_t group_bytes(const struct group *g)
{
    return sizeof(*g) + (size_t)g->id.size + 2 * GROUP_ALLOCATION_BYTES + GROUP_TABLE_BYTES;
}

struct group *group_add(struct group_shard *s, struct kw_str id)
{
    struct group *g = group_find(s, id);
    if (g != NULL)
        return g;
    g = kb_new(struct group);
    g->shard = s;
    g->id = group_str_dup(id);
    g->state = GROUP_EMPTY;
    g->join_deadline_ms = UINT64_MAX;
    g->sync_deadline_ms = UINT64_MAX;
    g->deadline_ms = UINT64_MAX;
    g->heap_index = SIZE_MAX;
    HASH_ADD_KEYPTR(hh, s->groups, g->id.data, (size_t)g->id.size, g);
    TAILQ_INSERT_TAIL(&s->list, g, entries);
    group_set_creator(g);
    group_bytes_add(g, group_bytes(g));
    return g;
}

struct group *group_find_or_add(struct group_shard *s, struct kw_str id)
{
    struct group *g = group_find(s, id);
    if (g == NULL && HASH_COUNT(s->groups) >= s->options.groups_max)
        return NULL;
    return g != NULL ? g : group_add(s, id);
}

void group_set_type(struct group *g, const struct group_type *type, void *typed)
{
    if (g->type != NULL)
        g->type->release(g);
    g->type = type;
    g->typed = typed;
}

void group_note_rebalance(struct group *g, struct coord_now now, const char *reason)
{
    if (g->last_rebalance == NULL) {
        g->last_rebalance = kb_new(struct group_rebalance_info);
        group_bytes_add(g, REBALANCE_INFO_BYTES);
    }
    g->last_rebalance->reason = reason;
    g->last_rebalance->wall_ms = now.wall_ms;
    g->last_rebalance->count++;
}

struct group_rebalance_info group_shard_last_rebalance(struct group_shard *s,
                                                       struct kw_str group_id)
{
    const struct group *g = group_find(s, group_id);
    return g != NULL && g->last_rebalance != NULL ? *g->last_rebalance
                                                  : (struct group_rebalance_info){0};
}

uint32_t group_config_u32(const struct group_shard *s, struct kw_str group_id, const char *name,
                          uint32_t fallback)
{
    const struct group_options *o = &s->options;
    const char *text = o->config != NULL ? o->config(o->topic_arg, group_id, name) : NULL;
    long value = text != NULL ? strtol(text, NULL, 10) : -1;
    return value >= 0 && value <= INT32_MAX ? (uint32_t)value : fallback;
}

void group_shard_metadata_changed(struct group_shard *s)
{
    s->topics_version++;
}

static void group_free(struct group *g, enum kw_error error, struct coord_effects *fx)
{
    struct group_shard *s = g->shard;
    group_set_type(g, NULL, NULL);
    group_live_release(g, error, fx);
    group_image_release(g);
    group_heap_set(g, UINT64_MAX);
    if (s->expiry_next == g)
        s->expiry_next = TAILQ_NEXT(g, entries);
    HASH_DEL(s->groups, g);
    TAILQ_REMOVE(&s->list, g, entries);
    group_bytes_remove(g, group_bytes(g) + (g->last_rebalance != NULL ? REBALANCE_INFO_BYTES : 0));
    (void)kb_free(g->last_rebalance);
    group_str_free(&g->protocol_type);
    group_str_free(&g->id);
    (void)kb_free(g);
}

void group_drop_if_nothing(struct group *g)
{
    if (g->image == NULL && g->offsets_count == 0 && g->members == NULL && g->pending == NULL &&
        g->unstable == NULL && g->state == GROUP_EMPTY && g->type == NULL)
        group_free(g, KW_NONE, NULL);
}

struct group_shard *group_shard_free(struct group_shard *s, enum kw_error error,
                                     struct coord_effects *fx)
{
    if (s == NULL)
        return NULL;
    while (!TAILQ_EMPTY(&s->list))
        group_free(TAILQ_FIRST(&s->list), error, fx);
    KB_ASSERT(s->parked.count == 0);
    KB_ASSERT(s->bytes == 0);
    group_charge(s);
    kb_map_release(&s->parked);
    kb_map_release(&s->transactions);
    group_heap_release(s);
    return kb_free(s);
}

void group_handler_begin(struct group_shard *s)
{
    KB_ASSERT(s->loaded);
    KB_ASSERT(s->owed_records == 0); /* the last call's records were not replayed */
    s->claim = s->next_claim;
    s->next_claim = (struct group_claim){0};
    group_charge(s);
}

/* ---- time
 * ------------------------------------------------------------------------------------ */

void group_shard_loaded(struct group_shard *s, struct coord_now now, struct coord_effects *fx)
{
    struct group *g = NULL;
    KB_ASSERT(!s->loaded);
    s->loaded = true;
    s->owed_records = 0;
    /* Topics may have been deleted while nobody coordinated: the first pass is due at once. */
    s->expiry_deadline_ms = now.mono_ms;
    if (s->options.topic == NULL)
        s->expiry_deadline_ms += s->options.expiry_interval_ms;
    TAILQ_FOREACH(g, &s->list, entries)
    {
        if (g->type != NULL)
            g->type->start(g, now, fx);
        else
            group_start(g, now, fx);
    }
    group_charge(s);
    if (s->options.memory != NULL)
        s->options.memory->floor_bytes = s->options.memory->used_bytes;
}

void group_shard_tick(struct group_shard *s, struct coord_now now, struct coord_effects *fx)
{
    struct group *g = NULL;
    group_handler_begin(s);
    /* Before the timers: a group that these make empty tells since when only after replay. */
    group_expiry_tick(s, now, fx);
    for (int i = 0; i < TICK_GROUPS_MAX; i++) {
        g = group_heap_first(s);
        if (g == NULL || g->deadline_ms > now.mono_ms)
            break;
        if (g->type != NULL)
            g->type->timers(g, now, fx);
        else
            group_timers_run(g, now, fx);
        group_drop_if_nothing(g);
    }
}

uint64_t group_shard_deadline(const struct group_shard *s)
{
    const struct group *g = group_heap_first(s);
    uint64_t d = g != NULL ? g->deadline_ms : UINT64_MAX;
    return d < s->expiry_deadline_ms ? d : s->expiry_deadline_ms;
}

void group_shard_stats(const struct group_shard *s, struct group_shard_stats *ret)
{
    *ret = (struct group_shard_stats){
        .groups = HASH_COUNT(s->groups),
        .members = s->members_count,
        .offsets = s->offsets_count,
        .parked = s->parked.count,
        .bytes = s->bytes,
    };
}
