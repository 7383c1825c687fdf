/* Loading, timers, deletion and the offset rules of a streams group. */
#include "coordinator/groups/streams/internal.h"

/* Versions of OffsetCommit. */
enum { VERSION_MEMBER_EPOCH = 9, VERSION_TOPIC_IDS = 10 };

static bool is_empty(const struct group *g)
{
    return streams_group_of(g)->members == NULL;
}

static void start(struct group *g, struct coord_now now, struct coord_effects *fx)
{
    const struct streams_command cmd = {g->typed, now, fx};
    struct streams_group *sg = cmd.sg;
    /* No prefix of a command leaves this. Without its topology the group cannot work. */
    if (sg->topology == NULL || g->image != NULL) {
        streams_delete(g, fx);
        group_start(g, now, fx);
        return;
    }
    /* Commands rely on epochs above 0. */
    if (sg->epoch <= 0)
        streams_write_epoch(&cmd, 1, 0, STREAMS_NOT_VALIDATED);
    if (sg->target_epoch <= 0)
        streams_write_target_epoch(&cmd, 1);
    g->empty_since_ms = now.mono_ms;
    sg->changed_ms = now.mono_ms;
    for (struct streams_member *m = sg->members; m != NULL; m = m->hh.next) {
        streams_restart_session(&cmd, m);
        if (m->current.state == CONSUMER_REVOKING)
            streams_start_rebalance_timer(&cmd, m);
    }
    if (KB_MUTANT("streams-holders-lost-at-load"))
        kb_map_release(&sg->holders);
}

static void timers(struct group *g, struct coord_now now, struct coord_effects *fx)
{
    const struct streams_command cmd = {g->typed, now, fx};
    struct streams_member *next = NULL;
    group_heap_set(g, UINT64_MAX);
    for (struct streams_member *m = cmd.sg->members; m != NULL; m = next) {
        bool silent = m->session_deadline_ms <= m->rebalance_deadline_ms;
        uint64_t deadline_ms = silent ? m->session_deadline_ms : m->rebalance_deadline_ms;
        const char *reason = silent ? "a member's session ended"
                                    : "a member exceeded its rebalance timeout";
        next = m->hh.next;
        if (deadline_ms > now.mono_ms) {
            group_heap_want(g, deadline_ms);
            continue;
        }
        if (KB_MUTANT("streams-never-expires"))
            continue;
        kb_log_info("groups", "event=member_expired group=%s member=%s reason=\"%s\"",
                    KB_QUOTE_BYTES(g->id.data, g->id.size), KB_QUOTE_BYTES(m->id.data, m->id.size),
                    reason);
        streams_remove_member(&cmd, m, reason);
    }
}

static enum kw_error remove_group(struct group *g, struct coord_effects *fx)
{
    if (!is_empty(g))
        return KW_NON_EMPTY_GROUP;
    streams_delete(g, fx);
    return KW_NONE;
}

/* ---- offsets ---- */

static int64_t empty_since_ms(const struct group *g)
{
    return streams_group_of(g)->target_wall_ms;
}

static const struct streams_subtopology *reader_of(const struct group *g, struct kw_str topic)
{
    const struct streams_topic *found = streams_topic_find(streams_group_of(g)->topology, topic);
    return found != NULL ? found->reader : NULL;
}

static bool subscribes_to(const struct group *g, struct kw_str topic)
{
    return !is_empty(g) && reader_of(g, topic) != NULL;
}

/* A commit that crosses a heartbeat has an old epoch. It is safe if the member has been the active
 * owner of its tasks ever since that epoch. */
static bool owned_since(const struct group *g, const struct streams_member *m, int16_t version,
                        const struct kw_offset_commit_request *req)
{
    const struct group_options *o = &g->shard->options;
    for (int32_t i = 0; i < req->topics_count; i++) {
        const struct kw_offset_commit_request_topic *t = &req->topics[i];
        struct kw_str name = version >= VERSION_TOPIC_IDS ? kw_str_null() : t->name;
        struct kb_uuid id = t->topic_id;
        int32_t partitions = 0;
        if (o->topic != NULL && !o->topic(o->topic_arg, &name, &id, &partitions))
            continue; /* gets an error of its own */
        const struct streams_subtopology *sub = reader_of(g, name);
        if (sub == NULL)
            return false;
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct consumer_partition task =
                streams_task(sub->key, t->partitions[k].partition_index, STREAMS_ACTIVE);
            if (!consumer_current_has_since(&m->current, &task, req->generation_id_or_member_epoch))
                return false;
        }
    }
    return true;
}

static enum kw_error check_commit(const struct group *g, int16_t version, bool transactional,
                                  const struct kw_offset_commit_request *req)
{
    const struct streams_member *m = streams_member_find(g->typed, req->member_id);
    int32_t epoch = req->generation_id_or_member_epoch;
    bool anonymous = req->member_id.size == 0 && req->group_instance_id.data == NULL;
    if (epoch < 0 && (is_empty(g) || (transactional && anonymous)))
        return KW_NONE;
    if (m == NULL)
        return KW_UNKNOWN_MEMBER_ID;
    if (!transactional && version < VERSION_MEMBER_EPOCH)
        return KW_UNSUPPORTED_VERSION;
    if (epoch == m->current.epoch || KB_MUTANT("streams-stale-epoch-commits"))
        return KW_NONE;
    if (epoch < m->current.epoch && owned_since(g, m, version, req))
        return KW_NONE;
    return version < VERSION_MEMBER_EPOCH ? KW_ILLEGAL_GENERATION : KW_STALE_MEMBER_EPOCH;
}

static enum kw_error check_fetch(const struct group *g, struct kw_str member_id, int32_t epoch)
{
    const struct streams_member *m = streams_member_find(g->typed, member_id);
    if (member_id.size == 0 && epoch < 0)
        return KW_NONE;
    if (m == NULL)
        return KW_UNKNOWN_MEMBER_ID;
    return epoch == m->current.epoch ? KW_NONE : KW_STALE_MEMBER_EPOCH;
}

static struct group_committer *committer(const struct group *g, struct kw_str member_id)
{
    struct streams_member *m = streams_member_find(g->typed, member_id);
    return m != NULL ? &m->committer : NULL;
}

static const struct group_offset_rules offset_rules = {
    .is_empty = is_empty,
    .empty_since_ms = empty_since_ms,
    .subscribes_to = subscribes_to,
    .check_commit = check_commit,
    .check_fetch = check_fetch,
    .committer = committer,
};

const struct group_type streams_group_type = {
    .name = "streams",
    .offsets = &offset_rules,
    .group_records = 1U << STREAMS_KEY_EPOCH | 1U << STREAMS_KEY_TARGET_EPOCH |
                     1U << STREAMS_KEY_TOPOLOGY,
    .named_records = 1U << STREAMS_KEY_MEMBER | 1U << STREAMS_KEY_TARGET |
                     1U << STREAMS_KEY_CURRENT,
    .applies_at_once = true,
    .apply = streams_apply,
    .state_name = streams_state_name,
    .start = start,
    .timers = timers,
    .remove = remove_group,
    .dump = streams_dump,
    .release = streams_release,
};
