/* ConsumerGroupHeartbeat. */
#include "coordinator/groups/consumer/internal.h"
#include "proto/base/mutant.h"
#include "proto/base/regex.h"

enum {
    FAST_INTERVAL_MS = 100,
    FAST_HEARTBEATS_PER_MS = 2, /* of one group */
    OWNED_PARTITIONS_MAX = 1000000,
};

struct heartbeat {
    struct consumer_command cmd; /* c is NULL until the consumer group exists */
    struct group_shard *shard;
    const struct consumer_caller *caller;
    const struct kw_consumer_group_heartbeat_request *req;
    const struct consumer_set *owned; /* NULL if the request does not say */
    struct kw_str member_id;
    struct kb_arena *arena;
    struct kw_consumer_group_heartbeat_response *resp;
    const char *why;
};

/* ---- checks ---- */

static const char *why_invalid(int16_t version,
                               const struct kw_consumer_group_heartbeat_request *req)
{
    bool joins = req->member_epoch == CONSUMER_EPOCH_JOIN;
    int64_t owned = 0;
    for (int32_t i = 0; i < req->topic_partitions_count; i++)
        owned += req->topic_partitions[i].partitions_count;
    if (group_str_is_blank(req->member_id) && (version >= 1 || !joins))
        return "MemberId can't be empty.";
    if (group_str_is_blank(req->group_id))
        return "GroupId can't be empty.";
    if (group_str_is_blank(req->instance_id) || group_str_is_blank(req->rack_id))
        return "InstanceId and RackId may be null, but not empty.";
    if (req->member_epoch < CONSUMER_EPOCH_AWAY)
        return "MemberEpoch must be at least -2.";
    if (req->member_epoch == CONSUMER_EPOCH_AWAY && req->instance_id.data == NULL)
        return "MemberEpoch -2 needs an InstanceId.";
    if (req->rebalance_timeout_ms < (joins ? 0 : -1))
        return "RebalanceTimeoutMs must be set when joining, and must not be negative.";
    if (joins && req->topic_partitions_count != 0)
        return "A joining member must send an empty list of TopicPartitions.";
    if (joins && req->subscribed_topic_names_count < 0 && req->subscribed_topic_regex.data == NULL)
        return "A joining member must send SubscribedTopicNames or SubscribedTopicRegex.";
    return owned > OWNED_PARTITIONS_MAX ? "TopicPartitions has more than 1,000,000 partitions."
                                        : NULL;
}

/* If librdkafka 2.16 unsubscribes during a revocation, it sends its next subscription as an update
 * with epoch 0. INVALID_REQUEST would be fatal to it; after UNKNOWN_MEMBER_ID it joins properly. */
static bool is_update_after_leaving(const struct kw_consumer_group_heartbeat_request *req)
{
    return req->member_epoch == CONSUMER_EPOCH_JOIN && !group_str_is_blank(req->group_id) &&
           !group_str_is_blank(req->member_id) && req->rebalance_timeout_ms == -1 &&
           req->topic_partitions_count < 0 &&
           (req->subscribed_topic_names_count >= 0 || req->subscribed_topic_regex.data != NULL);
}

enum kw_error consumer_heartbeat_check(const struct consumer_options *o, int16_t version,
                                       const struct kw_consumer_group_heartbeat_request *req,
                                       struct kb_arena *arena, const char **ret_why)
{
    *ret_why = why_invalid(version, req);
    if (*ret_why != NULL)
        return is_update_after_leaving(req) ? KW_UNKNOWN_MEMBER_ID : KW_INVALID_REQUEST;
    if (req->server_assignor.data == NULL || consumer_find_assignor(o, req->server_assignor) >= 0)
        return KW_NONE;
    struct kw_str name = req->server_assignor;
    *ret_why = kb_arena_printf(
        arena,
        "ServerAssignor %.*s is not supported. Supported assignors: %s (group.consumer.assignors).",
        name.size < 100 ? name.size : 100, name.data,
        o->default_assignor_only ? consumer_assignor_name(o->default_assignor) : "uniform, range");
    return KW_UNSUPPORTED_ASSIGNOR;
}

static enum kw_error refuse(struct heartbeat *h, enum kw_error error, const char *why)
{
    h->why = why;
    return error;
}

static enum kw_error check_member(struct heartbeat *h, const struct group *g,
                                  const struct consumer_member *old,
                                  const struct kw_consumer_group_member_metadata_value *info)
{
    struct kw_str text = info->subscribed_topic_regex;
    if (text.size > 0 && (old == NULL || !kw_str_equal(text, old->info.subscribed_topic_regex))) {
        struct kb_regex *re = NULL;
        struct kb_regex_error error;
        if (kb_regex_compile(text.data, (size_t)text.size, &re, &error) < 0)
            return refuse(
                h, KW_INVALID_REGULAR_EXPRESSION,
                kb_arena_printf(
                    h->arena,
                    "The subscribed pattern %s is not a valid regular expression (RE2): %s.",
                    KB_QUOTE_BYTES(text.data, text.size), error.text));
        (void)kb_regex_free(re);
    }
    return consumer_check_room(h->shard, g, old, info, h->cmd.fx);
}

static const char *explain(const struct heartbeat *h, enum kw_error error)
{
    unsigned long long limit = h->cmd.fx->limit_value;
    if (h->why != NULL)
        return h->why;
    if (h->cmd.fx->limit == GROUP_LIMIT_CONSUMERS)
        return kb_arena_printf(h->arena, "The group is full: group.consumer.max.size is %llu.",
                               limit);
    if (h->cmd.fx->limit == GROUP_LIMIT_METADATA)
        return kb_arena_printf(h->arena, "The subscribed topic names exceed %llu bytes.", limit);
    return group_heartbeat_error_text(error, h->cmd.fx);
}

/* ---- the response ---- */

/* Members learn of changes only by asking. So they ask often just after a change, when more are
 * likely, and while they wait for something; the interval then grows back to the configured one. */
static int32_t interval_ms(const struct heartbeat *h, const struct consumer_member *m)
{
    const struct consumer_group *c = h->cmd.c;
    const struct consumer_pattern *p = m->subscription->pattern;
    uint64_t most = group_config_u32(h->shard, c->group->id, "consumer.heartbeat.interval.ms",
                                     h->shard->options.consumer.heartbeat_ms);
    uint64_t least = HASH_COUNT(c->members) / FAST_HEARTBEATS_PER_MS;
    uint64_t age_ms = h->cmd.now.mono_ms - c->changed_ms;
    if (least < FAST_INTERVAL_MS)
        least = FAST_INTERVAL_MS;
    uint64_t ms = 2 * least + age_ms / 2;
    if (p != NULL && p->resume_at.data != NULL)
        ms = least;
    else if (!consumer_target_is_current(c) || !consumer_is_reconciled(c, m))
        ms = least + age_ms / 64;
    return (int32_t)(ms < most ? ms : most);
}

static void add_assignment(struct heartbeat *h, const struct consumer_set *set)
{
    struct kw_consumer_group_heartbeat_response_assignment *a = kb_arena_alloc(h->arena,
                                                                               sizeof(*a));
    if (a == NULL)
        return;
    a->topic_partitions = kb_arena_calloc(h->arena, consumer_set_topics(set),
                                          sizeof(*a->topic_partitions));
    for (struct consumer_run run = {0}; consumer_set_next(set, h->arena, &run);)
        a->topic_partitions[a->topic_partitions_count++] =
            (struct kw_consumer_group_heartbeat_response_topic_partition){run.topic_id, run.indexes,
                                                                          run.count};
    h->resp->assignment = a;
}

static bool has_subscription(const struct kw_consumer_group_heartbeat_request *req)
{
    return req->subscribed_topic_names_count >= 0 || req->subscribed_topic_regex.data != NULL;
}

static void respond(struct heartbeat *h, struct consumer_member *m, bool changed)
{
    const struct kw_consumer_group_heartbeat_request *req = h->req;
    /* Clients send every field after an error, when they may have missed an assignment. */
    bool full = req->rebalance_timeout_ms >= 0 && has_subscription(req);
    h->resp->member_epoch = m->current.epoch;
    h->resp->heartbeat_interval_ms = interval_ms(h, m);
    if (consumer_current_is_news(&m->current, changed, h->owned, &m->acknowledged) || full)
        add_assignment(h, &m->current.assigned);
}

/* ---- joining, staying and leaving ---- */

/* Fields that the request leaves out keep their values. Returns whether it has any. */
static bool merge_info(const struct heartbeat *h,
                       struct kw_consumer_group_member_metadata_value *info)
{
    const struct kw_consumer_group_heartbeat_request *req = h->req;
    info->client_id = h->caller->client_id;
    info->client_host = h->caller->client_host;
    if (req->rack_id.data != NULL)
        info->rack_id = req->rack_id;
    if (req->rebalance_timeout_ms >= 0)
        info->rebalance_timeout_ms = req->rebalance_timeout_ms;
    if (req->server_assignor.data != NULL)
        info->server_assignor = req->server_assignor;
    if (req->subscribed_topic_regex.data != NULL)
        info->subscribed_topic_regex = req->subscribed_topic_regex;
    if (req->subscribed_topic_names_count >= 0) {
        info->subscribed_topic_names = req->subscribed_topic_names;
        info->subscribed_topic_names_count = req->subscribed_topic_names_count;
    }
    return has_subscription(req) || req->rack_id.data != NULL || req->rebalance_timeout_ms >= 0 ||
           req->server_assignor.data != NULL;
}

static enum kw_error make_progress(struct heartbeat *h, struct consumer_member *m)
{
    struct consumer_pattern *pattern = m->subscription->pattern;
    /* The pattern is then outdated as by a change of topics, even if a scan is in progress. */
    if (pattern != NULL && m->roles_hash != h->caller->roles_hash &&
        !KB_MUTANT("pattern-keeps-roles"))
        pattern->topics_version = 0;
    m->roles_hash = h->caller->roles_hash;
    enum kw_error error = pattern != NULL ? consumer_resolve(&h->cmd, pattern, h->caller) : KW_NONE;
    if (error == KW_NONE)
        error = consumer_update_target(&h->cmd);
    if (error == KW_NONE)
        respond(h, m, consumer_reconcile(&h->cmd, m, h->req->member_epoch, h->owned));
    return error;
}

static struct kw_str new_member_id(struct heartbeat *h)
{
    const uint64_t random[2] = {kb_prng_next(&h->shard->prng), kb_prng_next(&h->shard->prng)};
    char text[KB_UUID_TEXT_SIZE];
    struct kb_uuid id;
    kb_uuid_from_random(&id, (const uint8_t *)random);
    kb_uuid_format(&id, text);
    return kw_str_of(kb_arena_strndup(h->arena, text, sizeof(text) - 1));
}

static enum kw_error upgrade(struct heartbeat *h)
{
    struct group *g = group_add(h->shard, h->req->group_id);
    uint32_t members_max = h->shard->options.consumer.members_max;
    if (group_members_count(g) == members_max &&
        group_member_find_static(g, h->req->instance_id) == NULL)
        return group_limit_hit(h->cmd.fx, GROUP_LIMIT_CONSUMERS, members_max);
    const char *why = consumer_upgrade(g, h->cmd.now, h->cmd.fx);
    if (why != NULL)
        return refuse(h, KW_GROUP_ID_NOT_FOUND,
                      kb_arena_printf(h->arena,
                                      "The classic group cannot change its protocol while it has "
                                      "members: %s. Stop them first.",
                                      why));
    h->cmd.c = g->typed;
    return KW_NONE;
}

static enum kw_error join(struct heartbeat *h, const struct group *g)
{
    struct kw_consumer_group_member_metadata_value info = {.instance_id = h->req->instance_id,
                                                           .subscribed_topic_regex = KW_STR("")};
    const struct consumer_member *old = NULL;
    if (h->member_id.size == 0)
        h->member_id = new_member_id(h);
    if (h->caller->read_only || h->member_id.data == NULL)
        return KW_COORDINATOR_NOT_AVAILABLE;
    if (h->cmd.c != NULL) {
        old = consumer_member_find_static(h->cmd.c, info.instance_id);
        /* A classic static member does not announce that it leaves. */
        if (old != NULL && old->current.epoch != CONSUMER_EPOCH_AWAY && !consumer_is_classic(old) &&
            !kw_str_equal(old->id, h->member_id))
            return refuse(h, KW_UNRELEASED_INSTANCE_ID,
                          "Another member has this group.instance.id. Stop it, or wait until its "
                          "session expires.");
        if (old == NULL)
            old = consumer_member_find(h->cmd.c, h->member_id);
    }
    (void)merge_info(h, &info);
    enum kw_error error = check_member(h, g, old, &info);
    if (error == KW_NONE && h->cmd.c == NULL)
        error = upgrade(h);
    if (error != KW_NONE)
        return error;
    struct consumer_member *m = consumer_put_member(&h->cmd, h->member_id, &info);
    m->rebalance_deadline_ms = UINT64_MAX;
    consumer_restart_session(&h->cmd, m);
    return make_progress(h, m);
}

static enum kw_error stay(struct heartbeat *h, struct consumer_member *m)
{
    struct kw_consumer_group_member_metadata_value info = m->info;
    if (consumer_is_classic(m) ||
        !consumer_current_accepts(&m->current, h->req->member_epoch, h->owned))
        return refuse(
            h, KW_FENCED_MEMBER_EPOCH,
            kb_arena_printf(
                h->arena,
                "The member's epoch is %d, not %d. Give up all partitions and join again.",
                m->current.epoch, h->req->member_epoch));
    consumer_restart_session(&h->cmd, m);
    bool has_info = merge_info(h, &info);
    if (h->caller->read_only) {
        /* A client sends each change once, unless it gets an error. */
        if (has_info || h->owned != NULL)
            return KW_COORDINATOR_NOT_AVAILABLE;
        respond(h, m, false);
        return KW_NONE;
    }
    if (has_info) {
        enum kw_error error = check_member(h, h->cmd.c->group, m, &info);
        if (error != KW_NONE)
            return error;
        m = consumer_put_member(&h->cmd, h->member_id, &info);
    }
    return make_progress(h, m);
}

static enum kw_error leave(struct heartbeat *h, struct consumer_member *m)
{
    if (h->caller->read_only)
        return KW_COORDINATOR_NOT_AVAILABLE;
    h->resp->member_epoch = h->req->member_epoch;
    if (h->req->member_epoch == CONSUMER_EPOCH_AWAY) {
        consumer_set_away(&h->cmd, m);
    } else {
        consumer_delete_member(&h->cmd, m);
        consumer_members_left(&h->cmd, "members leave");
    }
    return KW_NONE;
}

static enum kw_error dispatch(struct heartbeat *h)
{
    const struct group *g = group_find(h->shard, h->req->group_id);
    struct consumer_member *m = NULL;
    bool joins = h->req->member_epoch == CONSUMER_EPOCH_JOIN;
    if (consumer_owns(g))
        h->cmd.c = g->typed;
    else if (!joins || (g != NULL && g->type != NULL))
        return refuse(h, KW_GROUP_ID_NOT_FOUND,
                      group_why_not_found(h->req->group_id, "consumer", g != NULL, h->arena));
    if (joins)
        return join(h, g);
    enum kw_error error = consumer_identify(h->cmd.c, h->member_id, h->req->instance_id, &m);
    if (error != KW_NONE)
        return error;
    return h->req->member_epoch > 0 ? stay(h, m) : leave(h, m);
}

void consumer_heartbeat(struct group_shard *s, struct coord_now now,
                        const struct consumer_caller *caller,
                        const struct kw_consumer_group_heartbeat_request *req,
                        struct kb_arena *arena, struct kw_consumer_group_heartbeat_response *ret,
                        struct coord_effects *fx)
{
    struct consumer_set owned = {0};
    struct heartbeat h = {.cmd = {.now = now, .fx = fx},
                          .shard = s,
                          .caller = caller,
                          .req = req,
                          .owned = req->topic_partitions_count >= 0 ? &owned : NULL,
                          .member_id = req->member_id,
                          .arena = arena,
                          .resp = ret};
    group_handler_begin(s);
    kw_consumer_group_heartbeat_response_init(ret);
    enum kw_error error = consumer_heartbeat_check(&s->options.consumer, caller->version, req,
                                                   arena, &h.why);
    for (int32_t i = 0; error == KW_NONE && i < req->topic_partitions_count; i++) {
        const struct kw_consumer_group_heartbeat_request_topic_partition *t =
            &req->topic_partitions[i];
        for (int32_t k = 0; k < t->partitions_count; k++)
            consumer_set_add(&owned, (struct consumer_partition){t->topic_id, t->partitions[k], 0});
    }
    consumer_set_sort(&owned);
    if (error == KW_NONE)
        error = dispatch(&h);
    consumer_set_release(&owned);
    ret->member_id = h.member_id;
    if (arena->failed)
        error = KW_COORDINATOR_NOT_AVAILABLE;
    if (error != KW_NONE) {
        kw_consumer_group_heartbeat_response_init(ret);
        ret->error_code = (int16_t)error;
        ret->error_message = kw_str_of(explain(&h, error));
    }
}
