/* ShareGroupHeartbeat and session timeouts. */
#include <stdlib.h>

#include "coordinator/groups/share/private.h"
#include "proto/base/quote.h"

enum { JOIN_EPOCH = 0, LEAVE_EPOCH = -1, MEMBER_ID_MAX = 36 };

struct heartbeat {
    struct group_shard *shard;
    struct coord_now now;
    const struct kw_share_group_heartbeat_request *req;
    struct kb_arena *arena;
    struct kw_share_group_heartbeat_response *resp;
    struct coord_effects *fx;
    struct group *group;               /* NULL: it is new */
    struct group_share_member *member; /* NULL: it is new */
    struct group_share_member next;    /* the member after this heartbeat; owns nothing */
    const char *reason;                /* for a new group epoch; NULL if there is none */
};

/* ---- sessions ---- */

static void restart_session(struct group *g, struct group_share_member *m, struct coord_now now)
{
    m->session_deadline_ms = now.mono_ms + group_config_u32(g->shard, g->id,
                                                            "share.session.timeout.ms",
                                                            g->shard->options.share_session_ms);
    group_heap_want(g, m->session_deadline_ms);
}

static int32_t epoch_of(const struct group *g)
{
    const struct group_share *share = group_share_of(g);
    return share != NULL ? share->epoch : 0;
}

/* As in Kafka, a new group counts as being in epoch 1. */
static int32_t next_epoch(const struct group *g)
{
    return epoch_of(g) == 0 ? 2 : epoch_of(g) % INT32_MAX + 1;
}

/* This record goes first, so that no prefix of the log has a member ahead of its group. */
static void bump_epoch(struct group *g, struct coord_now now, const char *reason,
                       struct coord_effects *fx)
{
    group_share_record_epoch(g, next_epoch(g), fx);
    group_note_rebalance(g, now, reason);
}

static void remove_member(struct group *g, struct kw_str id, struct coord_effects *fx)
{
    group_share_record_current(g, id, NULL, fx);
    group_share_record_metadata(g, id, NULL, fx);
}

void group_share_timers(struct group *g, struct coord_now now, struct coord_effects *fx)
{
    const struct group_share *share = g->typed;
    uint64_t next_ms = UINT64_MAX;
    size_t expired = 0;
    for (struct group_share_member *m = share->members; m != NULL; m = m->hh.next) {
        if (m->session_deadline_ms == 0)
            restart_session(g, m, now);
        if (m->session_deadline_ms <= now.mono_ms) {
            kb_log_info("groups", "event=member_expired group=%s member=%s",
                        KB_QUOTE_BYTES(g->id.data, g->id.size),
                        KB_QUOTE_BYTES(m->id.data, m->id.size));
            if (expired++ == 0)
                bump_epoch(g, now, "a member's session ended", fx);
            remove_member(g, m->id, fx);
        } else if (m->session_deadline_ms < next_ms) {
            next_ms = m->session_deadline_ms;
        }
    }
    group_heap_set(g, next_ms);
}

/* ---- admission ---- */

/* Returns false. */
static bool refuse(struct heartbeat *h, enum kw_error error, const char *message)
{
    kw_share_group_heartbeat_response_init(h->resp);
    h->resp->error_code = (int16_t)error;
    h->resp->error_message = kw_str_of(message);
    return false;
}

static const char *why_invalid(const struct kw_share_group_heartbeat_request *req)
{
    if (req->group_id.size == 0)
        return "The group id is empty.";
    if (req->member_id.size == 0 || req->member_id.size > MEMBER_ID_MAX)
        return "The member id must have 1 to 36 characters.";
    if (req->rack_id.data != NULL && req->rack_id.size == 0)
        return "The rack id is empty; send null for no rack.";
    if (req->member_epoch < LEAVE_EPOCH)
        return "The member epoch must be at least -1.";
    if (req->member_epoch == JOIN_EPOCH && req->subscribed_topic_names_count <= 0)
        return "A member must subscribe to a topic when it joins.";
    return NULL;
}

static bool admit_new_member(struct heartbeat *h, const struct group_share *share)
{
    uint32_t max = h->shard->options.share_members_max;
    if (h->now.mono_ms < share->deleting_until_ms)
        return refuse(h, KW_COORDINATOR_LOAD_IN_PROGRESS, "The group is being deleted; try again.");
    if (HASH_COUNT(share->members) < max)
        return true;
    return refuse(
        h, group_limit_hit(h->fx, GROUP_LIMIT_SHARE_MEMBERS, max),
        kb_arena_printf(h->arena, "The group is full; raise group.share.max.size (%u).", max));
}

static bool admit(struct heartbeat *h)
{
    const struct group_share *share = group_share_of(h->group);
    const struct group_share_member *m = h->member;
    const char *invalid = why_invalid(h->req);
    int32_t epoch = h->req->member_epoch;
    if (invalid != NULL)
        return refuse(h, KW_INVALID_REQUEST, invalid);
    if (h->group == NULL && epoch == JOIN_EPOCH)
        return true;
    if (share == NULL)
        return refuse(h, KW_GROUP_ID_NOT_FOUND,
                      group_why_not_found(h->req->group_id, "share", h->group != NULL, h->arena));
    if (epoch == JOIN_EPOCH)
        return m != NULL || admit_new_member(h, share);
    if (m == NULL)
        return refuse(h, KW_UNKNOWN_MEMBER_ID, "The group has no such member; join with epoch 0.");
    /* The previous epoch means that a response was lost. */
    if (epoch == LEAVE_EPOCH || epoch == m->current.member_epoch ||
        epoch == m->current.previous_member_epoch)
        return true;
    return refuse(h, KW_FENCED_MEMBER_EPOCH,
                  kb_arena_printf(h->arena, "The member's epoch is %d, not %d; join with epoch 0.",
                                  m->current.member_epoch, epoch));
}

enum kw_error group_share_reserve(struct group_shard *s, struct kw_str group_id, size_t bytes,
                                  struct group **g, struct coord_effects *fx)
{
    const struct group_options *o = &s->options;
    const struct group_share *share = group_share_of(*g);
    if (bytes + (share != NULL ? share->members_bytes : 0) > o->group_bytes_max)
        return group_limit_hit(fx, GROUP_LIMIT_METADATA, o->group_bytes_max);
    if (*g == NULL)
        bytes += sizeof(struct group) + 2 * GROUP_TABLE_BYTES + (size_t)group_id.size;
    if (!group_has_room_for_members(s, *g, bytes))
        return group_limit_hit(fx, GROUP_LIMIT_MEMORY, o->shard_bytes_max);
    *g = group_find_or_add(s, group_id);
    return *g != NULL ? KW_NONE : group_limit_hit(fx, GROUP_LIMIT_GROUPS, o->groups_max);
}

static bool reserve(struct heartbeat *h)
{
    size_t before = group_share_member_bytes(h->member);
    size_t after = group_share_member_bytes(&h->next);
    if (h->member != NULL && after <= before)
        return true;
    enum kw_error error = group_share_reserve(h->shard, h->req->group_id, after - before, &h->group,
                                              h->fx);
    if (error == KW_GROUP_MAX_SIZE_REACHED)
        return refuse(h, error, "The group is too large; use fewer members or topics.");
    return error == KW_NONE || refuse(h, error, "The coordinator is full; delete unused groups.");
}

/* ---- the member's next state ---- */

static void sort_names(struct kw_share_group_heartbeat_request *req)
{
    struct kw_str *names = req->subscribed_topic_names;
    int32_t kept = 1;
    if (req->subscribed_topic_names_count <= 1)
        return;
    qsort(names, (size_t)req->subscribed_topic_names_count, sizeof(*names), group_str_order);
    for (int32_t i = 1; i < req->subscribed_topic_names_count; i++) {
        if (!kw_str_equal(names[i], names[kept - 1]))
            names[kept++] = names[i];
    }
    req->subscribed_topic_names_count = kept;
}

static bool same_metadata(const struct group_share_member *a, const struct group_share_member *b)
{
    return a->subscription_hash == b->subscription_hash &&
           kw_str_equal(a->metadata.rack_id, b->metadata.rack_id) &&
           kw_str_equal(a->metadata.client_id, b->metadata.client_id) &&
           kw_str_equal(a->metadata.client_host, b->metadata.client_host);
}

static bool same_partitions(const struct kw_share_group_current_member_assignment_value *a,
                            const struct kw_share_group_current_member_assignment_value *b)
{
    bool same = a->assigned_partitions_count == b->assigned_partitions_count;
    for (int32_t i = 0; same && i < a->assigned_partitions_count; i++) {
        const struct kw_share_group_current_member_assignment_value_topic *x =
            &a->assigned_partitions[i];
        const struct kw_share_group_current_member_assignment_value_topic *y =
            &b->assigned_partitions[i];
        same = kb_uuid_equal(&x->topic_id, &y->topic_id) &&
               x->partitions_count == y->partitions_count &&
               memcmp(x->partitions, y->partitions,
                      (size_t)x->partitions_count * sizeof(int32_t)) == 0;
    }
    return same;
}

/* A null field has not changed. */
static void plan_metadata(struct heartbeat *h, const struct group_caller *caller)
{
    const struct kw_share_group_heartbeat_request *req = h->req;
    struct kw_share_group_member_metadata_value *v = &h->next.metadata;
    if (h->member != NULL)
        h->next = *h->member;
    h->next.id = req->member_id;
    v->client_id = caller->client_id;
    v->client_host = caller->client_host;
    if (req->rack_id.data != NULL)
        v->rack_id = req->rack_id;
    if (req->subscribed_topic_names_count >= 0) {
        v->subscribed_topic_names = req->subscribed_topic_names;
        v->subscribed_topic_names_count = req->subscribed_topic_names_count;
        h->next.subscription_hash = group_share_hash(v->subscribed_topic_names,
                                                     v->subscribed_topic_names_count);
    }
    if (h->member == NULL)
        h->reason = "a member joins";
    else if (h->member->subscription_hash != h->next.subscription_hash)
        h->reason = "a member's subscription changed";
}

static int plan_assignment(struct heartbeat *h)
{
    struct kw_share_group_current_member_assignment_value *next = &h->next.current;
    const struct kw_share_group_current_member_assignment_value before = *next;
    bool in_epoch = h->reason == NULL && before.member_epoch == epoch_of(h->group);
    if (in_epoch && h->next.topics_version == h->shard->topics_version)
        return 0;
    if (group_share_assign(h->shard, group_share_of(h->group), &h->next, h->arena) < 0)
        return -KB_ENOMEM;
    if (in_epoch && !same_partitions(&before, next))
        h->reason = "subscribed topics or their partitions changed";
    next->previous_member_epoch = before.member_epoch;
    next->member_epoch = h->reason != NULL ? next_epoch(h->group) : epoch_of(h->group);
    return 0;
}

static int fill_response(struct heartbeat *h)
{
    const struct kw_share_group_current_member_assignment_value *v = &h->next.current;
    struct kw_share_group_heartbeat_response *resp = h->resp;
    resp->member_epoch = v->member_epoch;
    resp->heartbeat_interval_ms = (int32_t)group_config_u32(h->shard, h->req->group_id,
                                                            "share.heartbeat.interval.ms",
                                                            h->shard->options.share_heartbeat_ms);
    if (h->req->member_epoch == v->member_epoch && h->req->subscribed_topic_names_count < 0)
        return 0;
    struct kw_share_group_heartbeat_response_topic_partition *topics =
        kb_arena_calloc(h->arena, (size_t)v->assigned_partitions_count, sizeof(*topics));
    resp->assignment = kb_arena_alloc(h->arena, sizeof(*resp->assignment));
    if (topics == NULL || resp->assignment == NULL)
        return -KB_ENOMEM;
    resp->assignment->topic_partitions = topics;
    resp->assignment->topic_partitions_count = v->assigned_partitions_count;
    for (int32_t i = 0; i < v->assigned_partitions_count; i++) {
        topics[i].topic_id = v->assigned_partitions[i].topic_id;
        topics[i].partitions_count = v->assigned_partitions[i].partitions_count;
        topics[i].partitions =
            kb_arena_memdup(h->arena, v->assigned_partitions[i].partitions,
                            (size_t)topics[i].partitions_count * sizeof(int32_t));
    }
    return h->arena->failed ? -KB_ENOMEM : 0;
}

static void record_changes(struct heartbeat *h)
{
    struct group_share_member *m = h->member;
    if (h->reason != NULL)
        bump_epoch(h->group, h->now, h->reason, h->fx);
    if (m == NULL || !same_metadata(m, &h->next))
        group_share_record_metadata(h->group, h->next.id, &h->next.metadata, h->fx);
    if (m == NULL || m->current.member_epoch != h->next.current.member_epoch)
        group_share_record_current(h->group, h->next.id, &h->next.current, h->fx);
    if (m != NULL) {
        m->topics_version = h->shard->topics_version;
        restart_session(h->group, m, h->now);
    } else {
        group_heap_want(h->group, h->now.mono_ms); /* replay creates it, and a tick its session */
    }
}

int group_share_heartbeat(struct group_shard *s, struct coord_now now,
                          const struct group_caller *caller,
                          struct kw_share_group_heartbeat_request *req, struct kb_arena *arena,
                          struct kw_share_group_heartbeat_response *ret, struct coord_effects *fx)
{
    struct heartbeat h = {
        .shard = s, .now = now, .req = req, .arena = arena, .resp = ret, .fx = fx};
    group_handler_begin(s);
    h.group = group_find(s, req->group_id);
    h.member = group_share_member(h.group, req->member_id);
    if (!admit(&h))
        return 0;
    kw_share_group_heartbeat_response_init(ret);
    ret->member_id = req->member_id;
    if (req->member_epoch == LEAVE_EPOCH) {
        ret->member_epoch = LEAVE_EPOCH;
        bump_epoch(h.group, now, "members leave", fx);
        remove_member(h.group, req->member_id, fx);
        return 0;
    }
    sort_names(req);
    plan_metadata(&h, caller);
    if (plan_assignment(&h) < 0 || fill_response(&h) < 0)
        return -KB_ENOMEM;
    if (reserve(&h))
        record_changes(&h);
    return 0;
}
