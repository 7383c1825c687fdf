/* Describing, listing, dumping and deleting share groups. */
#include <stdlib.h>

#include "coordinator/groups/share/private.h"
#include "proto/base/quote.h"

enum { DELETE_MS = 10000 };

static bool is_empty(const struct group *g)
{
    return ((const struct group_share *)g->typed)->members == NULL;
}

static const char *state_name(const struct group *g)
{
    return is_empty(g) ? "Empty" : "Stable";
}

bool group_share_exists(struct group_shard *s, struct kw_str group_id)
{
    return group_share_of(group_find(s, group_id)) != NULL;
}

/* ---- ShareGroupDescribe: a failed allocation shows in arena->failed ---- */

static void describe_assignment(const struct group_options *o,
                                const struct kw_share_group_current_member_assignment_value *v,
                                struct kb_arena *arena,
                                struct kw_share_group_describe_response_assignment *ret)
{
    ret->topic_partitions = kb_arena_calloc(arena, (size_t)v->assigned_partitions_count,
                                            sizeof(*ret->topic_partitions));
    for (int32_t i = 0; !arena->failed && i < v->assigned_partitions_count; i++) {
        struct kw_share_group_describe_response_topic_partition t = {
            .topic_id = v->assigned_partitions[i].topic_id,
            .partitions_count = v->assigned_partitions[i].partitions_count};
        int32_t partitions = 0;
        if (o->topic == NULL || !o->topic(o->topic_arg, &t.topic_name, &t.topic_id, &partitions))
            continue;
        t.topic_name = group_str_copy(arena, t.topic_name);
        t.partitions = kb_arena_memdup(arena, v->assigned_partitions[i].partitions,
                                       (size_t)t.partitions_count * sizeof(int32_t));
        ret->topic_partitions[ret->topic_partitions_count++] = t;
    }
}

static void describe_member(const struct group_shard *s, const struct group_share_member *m,
                            struct kb_arena *arena,
                            struct kw_share_group_describe_response_member *ret)
{
    const struct kw_share_group_member_metadata_value *v = &m->metadata;
    kw_share_group_describe_response_member_init(ret);
    ret->member_id = group_str_copy(arena, m->id);
    ret->member_epoch = m->current.member_epoch;
    if (v->client_id.data == NULL)
        return; /* the log has no metadata record for it */
    ret->rack_id = group_str_copy(arena, v->rack_id);
    ret->client_id = group_str_copy(arena, v->client_id);
    ret->client_host = group_str_copy(arena, v->client_host);
    ret->subscribed_topic_names_count = v->subscribed_topic_names_count;
    ret->subscribed_topic_names = kb_arena_new_array(arena, struct kw_str,
                                                     (size_t)v->subscribed_topic_names_count);
    for (int32_t i = 0; !arena->failed && i < v->subscribed_topic_names_count; i++)
        ret->subscribed_topic_names[i] = group_str_copy(arena, v->subscribed_topic_names[i]);
    describe_assignment(&s->options, &m->current, arena, &ret->assignment);
}

int group_share_describe(struct group_shard *s, struct kw_str group_id, struct kb_arena *arena,
                         struct kw_share_group_describe_response_group *ret)
{
    const struct group *g = group_find(s, group_id);
    const struct group_share *share = group_share_of(g);
    group_handler_begin(s);
    kw_share_group_describe_response_group_init(ret);
    ret->group_id = group_id;
    if (share == NULL) {
        ret->error_code = KW_GROUP_ID_NOT_FOUND;
        ret->error_message = kw_str_of(group_why_not_found(group_id, "share", g != NULL, arena));
        return 0;
    }
    ret->group_state = kw_str_of(state_name(g));
    ret->group_epoch = ret->assignment_epoch = share->epoch;
    ret->assignor_name = KW_STR("simple");
    ret->members = kb_arena_calloc(arena, HASH_COUNT(share->members), sizeof(*ret->members));
    for (const struct group_share_member *m = share->members; m != NULL && !arena->failed;
         m = m->hh.next)
        describe_member(s, m, arena, &ret->members[ret->members_count++]);
    return arena->failed ? -KB_ENOMEM : 0;
}

/* ---- changes ---- */

enum kw_error group_share_prepare(struct group_shard *s, struct coord_now now,
                                  struct kw_str group_id, enum group_share_change change,
                                  struct coord_effects *fx)
{
    struct group *g = group_find(s, group_id);
    struct group_share *share = group_share_of(g);
    group_handler_begin(s);
    if (g == NULL && change == GROUP_SHARE_ALTER_OFFSETS) {
        enum kw_error error = group_share_reserve(s, group_id, 0, &g, fx);
        if (error == KW_NONE)
            group_share_record_epoch(g, 1, fx);
        return error;
    }
    if (share == NULL)
        return KW_GROUP_ID_NOT_FOUND;
    if (share->members != NULL)
        return KW_NON_EMPTY_GROUP;
    if (change == GROUP_SHARE_DELETE_GROUP)
        share->deleting_until_ms = now.mono_ms + DELETE_MS;
    else if (now.mono_ms < share->deleting_until_ms)
        return KW_COORDINATOR_LOAD_IN_PROGRESS;
    group_shard_prove(s, fx);
    return KW_NONE;
}

/* The first member begins epoch 2. */
static bool is_unused(const struct group *g)
{
    const struct group_share *share = group_share_of(g);
    return share != NULL && share->epoch == 1 && is_empty(g);
}

bool group_share_is_unused(struct group_shard *s, struct kw_str group_id)
{
    return is_unused(group_find(s, group_id));
}

bool group_share_follow_listing(struct group *g, struct coord_now now, bool listed)
{
    if (!is_unused(g))
        return false;
    struct group_share *share = group_share_of(g);
    bool expired = !listed && share->expires_ms != 0 && now.mono_ms >= share->expires_ms;
    if (listed || expired)
        share->expires_ms = 0;
    else if (share->expires_ms == 0)
        share->expires_ms = now.mono_ms + g->shard->options.offset_retention_ms;
    return expired;
}

enum kw_error group_share_mirror(struct group_shard *s, struct kw_str group_id,
                                 struct coord_effects *fx)
{
    struct group *g = group_find(s, group_id);
    if (g != NULL)
        return is_unused(g) ? KW_NONE : KW_NON_EMPTY_GROUP;
    enum kw_error error = group_share_reserve(s, group_id, 0, &g, fx);
    if (error == KW_NONE)
        group_share_record_epoch(g, 1, fx);
    return error;
}

static enum kw_error remove_group(struct group *g, struct coord_effects *fx)
{
    if (!is_empty(g))
        return KW_NON_EMPTY_GROUP;
    group_share_record_deletion(g, fx);
    return KW_NONE;
}

/* ---- dump ---- */

static void dump_member(const struct group_share_member *m, struct kb_buf *out)
{
    const struct kw_share_group_member_metadata_value *v = &m->metadata;
    kb_buf_printf(out, "  member id=%s epoch=%d previous=%d client=%s host=%s rack=%s",
                  KB_QUOTE_BYTES(m->id.data, m->id.size), m->current.member_epoch,
                  m->current.previous_member_epoch,
                  KB_QUOTE_BYTES(v->client_id.data, v->client_id.size),
                  KB_QUOTE_BYTES(v->client_host.data, v->client_host.size),
                  KB_QUOTE_BYTES(v->rack_id.data, v->rack_id.size));
    for (int32_t i = 0; i < v->subscribed_topic_names_count; i++) {
        struct kw_str name = v->subscribed_topic_names[i];
        kb_buf_printf(out, " topic=%s", KB_QUOTE_BYTES(name.data, name.size));
    }
    for (int32_t i = 0; i < m->current.assigned_partitions_count; i++) {
        char id[KB_UUID_TEXT_SIZE];
        kb_uuid_format(&m->current.assigned_partitions[i].topic_id, id);
        kb_buf_printf(out, " assigned=%s", id);
        for (int32_t k = 0; k < m->current.assigned_partitions[i].partitions_count; k++)
            kb_buf_printf(out, "%c%d", k == 0 ? ':' : ',',
                          m->current.assigned_partitions[i].partitions[k]);
    }
    kb_buf_append_str(out, "\n");
}

static void dump(const struct group *g, struct kb_buf *out)
{
    const struct group_share *share = g->typed;
    struct kw_str *ids = kb_new_array(struct kw_str, HASH_COUNT(share->members));
    size_t count = 0;
    for (const struct group_share_member *m = share->members; m != NULL; m = m->hh.next)
        ids[count++] = m->id;
    qsort(ids, count, sizeof(*ids), group_str_order);
    kb_buf_printf(out, " type=share epoch=%d\n", share->epoch);
    for (size_t i = 0; i < count; i++)
        dump_member(group_share_member(g, ids[i]), out);
    (void)kb_free(ids);
}

const struct group_type group_share_type = {
    .name = "share",
    .group_records = 1U << GROUP_SHARE_KEY_GROUP,
    .named_records = 1U << GROUP_SHARE_KEY_MEMBER | 1U << GROUP_SHARE_KEY_CURRENT,
    .apply = group_share_apply,
    .state_name = state_name,
    .start = group_share_timers,
    .timers = group_share_timers,
    .remove = remove_group,
    .dump = dump,
    .release = group_share_release,
};
