/* Classic members of a consumer group. JoinGroup is a step of the member's reconciliation,
 * SyncGroup returns the result, and Heartbeat asks it to join again when another step is possible.
 * Its generation is its member epoch. There is no leader, and no request waits for other members.
 */
#include "coordinator/groups/consumer/internal.h"

enum { VERSION_MEMBER_ID_REQUIRED = 4, VERSION_LEAVE_MANY = 3 };

struct join {
    struct consumer_command cmd;
    const struct group_caller *caller;
    const struct kw_join_group_request *req;
    struct kw_str member_id;
    struct kb_arena arena;
    struct kw_consumer_group_member_metadata_value info;
    struct kw_consumer_group_member_metadata_value_classic classic;
    struct consumer_set owned;
};

/* False if the group's members share no protocol with it. */
static bool read_protocols(struct join *j)
{
    const struct kw_join_group_request *req = j->req;
    j->info = (struct kw_consumer_group_member_metadata_value){
        .instance_id = req->group_instance_id,
        .client_id = j->caller->client_id,
        .client_host = j->caller->client_host,
        .rebalance_timeout_ms = j->caller->version >= 1 && req->rebalance_timeout_ms >= 0
                                    ? req->rebalance_timeout_ms
                                    : req->session_timeout_ms,
        .classic_member_metadata = &j->classic,
    };
    j->classic.session_timeout_ms = req->session_timeout_ms;
    j->classic.supported_protocols = kb_arena_calloc(&j->arena, (size_t)req->protocols_count,
                                                     sizeof(*j->classic.supported_protocols));
    for (int32_t i = 0; !j->arena.failed && i < req->protocols_count; i++)
        j->classic.supported_protocols[j->classic.supported_protocols_count++] =
            (struct kw_consumer_group_member_metadata_value_protocol){req->protocols[i].name,
                                                                      req->protocols[i].metadata};
    return kw_str_is(req->protocol_type, "consumer") &&
           consumer_common_protocol(j->cmd.c, &j->classic).data != NULL;
}

static enum kw_error check_join(struct join *j)
{
    const struct consumer_group *c = j->cmd.c;
    const struct consumer_options *o = &c->shard->options.consumer;
    struct kw_str instance_id = j->req->group_instance_id;
    bool is_static = instance_id.data != NULL;
    bool has_id = j->req->member_id.size > 0;
    struct consumer_member *old = is_static ? consumer_member_find_static(c, instance_id)
                                            : consumer_member_find(c, j->member_id);
    if (!read_protocols(j) ||
        (!o->upgrade && !o->downgrade && (old == NULL || !consumer_is_classic(old))))
        return KW_INCONSISTENT_GROUP_PROTOCOL;
    /* A request that only gets a member id needs no subscription yet. */
    bool needs_id = !is_static && !has_id && j->caller->version >= VERSION_MEMBER_ID_REQUIRED;
    if (!needs_id && !consumer_read_subscription(c->shard, j->req->protocols[0].metadata, &j->arena,
                                                 &j->info, &j->owned))
        return KW_INCONSISTENT_GROUP_PROTOCOL;
    enum kw_error error = consumer_check_room(c->shard, c->group, old, &j->info, j->cmd.fx);
    if (error != KW_NONE)
        return error;
    if (is_static && has_id)
        return consumer_identify(c, j->member_id, instance_id, &old);
    return needs_id ? KW_MEMBER_ID_REQUIRED : KW_NONE;
}

static void admit(struct join *j)
{
    struct consumer_member *m = consumer_put_member(&j->cmd, j->member_id, &j->info);
    if (m->current.epoch <= 0)
        consumer_set_release(&j->owned); /* the member has received nothing from this group yet */
    j->cmd.c->next_assignment_ms = 0;    /* a second join would interrupt an eager consumer again */
    (void)consumer_update_target(&j->cmd);
    (void)consumer_reconcile(&j->cmd, m, m->current.epoch, &j->owned);
    consumer_restart_session(&j->cmd, m);
    consumer_start_rebalance_timer(&j->cmd, m);
    struct group_reply *r = group_reply_new(j->cmd.fx, GROUP_REPLY_JOIN, j->caller->token);
    r->join.generation_id = m->current.epoch;
    r->join.protocol_type = KW_STR("consumer");
    r->join.protocol_name = group_reply_str(r, j->req->protocols[0].name);
    r->join.member_id = group_reply_str(r, m->id);
}

void consumer_classic_join(struct group *g, struct coord_now now, const struct group_caller *caller,
                           const struct kw_join_group_request *req, struct kw_str new_id,
                           struct coord_effects *fx)
{
    struct join j = {.cmd = {g->typed, now, fx},
                     .caller = caller,
                     .req = req,
                     .member_id = req->member_id.size > 0 ? req->member_id : new_id};
    kb_arena_init(&j.arena, CONSUMER_DECODE_BYTES_MAX);
    enum kw_error error = check_join(&j);
    if (error == KW_NONE)
        admit(&j);
    else
        group_reply_join_error(fx, caller->token,
                               error == KW_MEMBER_ID_REQUIRED ? new_id : req->member_id, error);
    consumer_set_release(&j.owned);
    kb_arena_release(&j.arena);
}

static enum kw_error identify(const struct consumer_group *c, struct kw_str id,
                              struct kw_str instance_id, int32_t generation,
                              struct consumer_member **ret)
{
    enum kw_error error = consumer_identify(c, id, instance_id, ret);
    if (error != KW_NONE)
        return error;
    if (!consumer_is_classic(*ret))
        return KW_UNKNOWN_MEMBER_ID;
    return generation == (*ret)->current.epoch ? KW_NONE : KW_ILLEGAL_GENERATION;
}

static enum kw_error check_sync(const struct consumer_group *c, const struct consumer_member *m,
                                const struct kw_sync_group_request *req)
{
    if ((req->protocol_type.data != NULL && !kw_str_is(req->protocol_type, "consumer")) ||
        (req->protocol_name.data != NULL && consumer_protocol_of(m, req->protocol_name) == NULL))
        return KW_INCONSISTENT_GROUP_PROTOCOL;
    /* A revoking member needs the assignment to learn what to give up. */
    bool outdated = m->current.epoch != c->target_epoch && m->current.state != CONSUMER_REVOKING;
    return outdated ? KW_REBALANCE_IN_PROGRESS : KW_NONE;
}

void consumer_classic_sync(struct group *g, struct coord_now now, uint64_t token,
                           const struct kw_sync_group_request *req, struct coord_effects *fx)
{
    const struct consumer_command cmd = {g->typed, now, fx};
    struct consumer_member *m = NULL;
    enum kw_error error = identify(cmd.c, req->member_id, req->group_instance_id,
                                   req->generation_id, &m);
    if (error == KW_NONE)
        error = check_sync(cmd.c, m, req);
    if (error != KW_NONE) {
        group_reply_sync_error(fx, token, error);
        return;
    }
    struct group_reply *r = group_reply_new(fx, GROUP_REPLY_SYNC, token);
    r->sync.protocol_type = group_reply_str(r, req->protocol_type);
    r->sync.protocol_name = group_reply_str(r, req->protocol_name);
    r->sync.assignment = consumer_encode_assignment(g->shard, &m->current.assigned, &r->base.arena);
    m->rebalance_deadline_ms = UINT64_MAX;
    consumer_restart_session(&cmd, m);
    (void)consumer_try_downgrade(&cmd);
}

enum kw_error consumer_classic_heartbeat(struct group *g, struct coord_now now,
                                         const struct kw_heartbeat_request *req)
{
    struct consumer_group *c = g->typed;
    const struct consumer_command cmd = {.c = c, .now = now};
    struct consumer_member *m = NULL;
    enum kw_error error = identify(c, req->member_id, req->group_instance_id, req->generation_id,
                                   &m);
    if (error != KW_NONE)
        return error;
    consumer_restart_session(&cmd, m);
    if (!consumer_target_is_current(c))
        group_heap_want(g, now.mono_ms);
    if (m->current.epoch == c->epoch && m->current.state != CONSUMER_REVOKING &&
        !consumer_can_take_more(c, m))
        return KW_NONE;
    if (m->rebalance_deadline_ms == UINT64_MAX)
        consumer_start_rebalance_timer(&cmd, m);
    return KW_REBALANCE_IN_PROGRESS;
}

static int16_t leave(const struct consumer_command *cmd, struct kw_str id,
                     struct kw_str instance_id)
{
    /* An administrator may name a static member by its instance id alone. */
    struct consumer_member *m = id.size == 0 ? consumer_member_find_static(cmd->c, instance_id)
                                             : NULL;
    enum kw_error error = m != NULL ? KW_NONE : consumer_identify(cmd->c, id, instance_id, &m);
    if (error == KW_NONE)
        consumer_delete_member(cmd, m);
    return (int16_t)error;
}

void consumer_classic_leave(struct group *g, struct coord_now now, int16_t version,
                            const struct kw_leave_group_request *req,
                            struct kw_leave_group_response *ret, struct coord_effects *fx)
{
    const struct consumer_command cmd = {g->typed, now, fx};
    size_t before = HASH_COUNT(cmd.c->members);
    if (version < VERSION_LEAVE_MANY)
        ret->error_code = leave(&cmd, req->member_id, kw_str_null());
    for (int32_t i = 0; i < ret->members_count; i++) {
        const struct kw_leave_group_request_member *q = &req->members[i];
        ret->members[i] = (struct kw_leave_group_response_member){
            .member_id = q->member_id,
            .group_instance_id = q->group_instance_id,
            .error_code = leave(&cmd, q->member_id, q->group_instance_id)};
    }
    if (HASH_COUNT(cmd.c->members) < before)
        consumer_members_left(&cmd, "members leave");
}
