/* The response to a heartbeat. A failed allocation shows in arena->failed. */
#include <stdlib.h>

#include "coordinator/groups/streams/internal.h"

enum {
    FAST_INTERVAL_MS = 100,
    FAST_HEARTBEATS_PER_MS = 2, /* of one group */
    VERSION_CLIENT_TAGS = 1,
    TAG_BYTES_SHOWN = 100,
};

static const char *config(const struct streams_heartbeat *h, const char *name)
{
    const struct group_options *o = &h->shard->options;
    return o->config != NULL ? o->config(o->topic_arg, h->req->group_id, name) : NULL;
}

static bool assignment_is_delayed(const struct streams_heartbeat *h)
{
    const struct streams_group *sg = h->cmd.sg;
    return sg->epoch != sg->target_epoch && h->cmd.now.mono_ms < sg->next_assignment_ms;
}

/* Members learn of changes only by asking. So they ask often just after a change, when more are
 * likely, and while they wait for something; the interval then grows back to the configured one. */
static int32_t interval_ms(const struct streams_heartbeat *h, const struct streams_member *m)
{
    const struct streams_group *sg = h->cmd.sg;
    enum streams_status status = sg->topology->status;
    uint64_t most = group_config_u32(h->shard, sg->group->id, "streams.heartbeat.interval.ms",
                                     h->shard->options.streams.heartbeat_ms);
    uint64_t least = HASH_COUNT(sg->members) / FAST_HEARTBEATS_PER_MS;
    uint64_t age_ms = h->cmd.now.mono_ms - sg->changed_ms;
    if (least < FAST_INTERVAL_MS)
        least = FAST_INTERVAL_MS;
    uint64_t ms = 2 * least + age_ms / 2;
    if (status == STREAMS_MISSING_INTERNAL_TOPICS)
        ms = least + age_ms / 4;
    else if (status != STREAMS_READY)
        ms = most; /* Kafka Streams waits two intervals for a source topic, and then fails */
    else if (assignment_is_delayed(h))
        ms = least + sg->next_assignment_ms - h->cmd.now.mono_ms;
    else if (sg->epoch != sg->target_epoch || !streams_is_reconciled(sg, m))
        ms = least + age_ms / 64;
    return (int32_t)(ms < most ? ms : most);
}

/* ---- statuses ---- */

static void add_status(struct streams_heartbeat *h, enum streams_status code, const char *detail)
{
    struct kw_streams_group_heartbeat_response *resp = &h->result->response;
    if (resp->status == NULL)
        resp->status = kb_arena_calloc(h->arena, STREAMS_STATUS_COUNT, sizeof(*resp->status));
    if (resp->status != NULL)
        resp->status[resp->status_count++] =
            (struct kw_streams_group_heartbeat_response_status){(int8_t)code, kw_str_of(detail)};
}

static bool has_tag(const struct streams_member *m, struct kw_str key)
{
    for (int32_t i = 0; i < m->info.client_tags_count; i++) {
        if (kw_str_equal(m->info.client_tags[i].key, key))
            return true;
    }
    return false;
}

static void check_tags(struct streams_heartbeat *h, const struct streams_member *m)
{
    const char *at = config(h, "streams.rack.aware.assignment.tags");
    if (at == NULL)
        at = h->shard->options.streams.required_tags;
    while (at != NULL && *(at += strspn(at, ", ")) != '\0') {
        const struct kw_str key = {at, (int32_t)strcspn(at, ", ")};
        if (!has_tag(m, key)) {
            add_status(h, STREAMS_MISSING_CLIENT_TAGS,
                       kb_arena_printf(h->arena, "The group requires a tag. Set client.tag.%.*s.",
                                       key.size < TAG_BYTES_SHOWN ? key.size : TAG_BYTES_SHOWN,
                                       key.data));
            return;
        }
        at += key.size;
    }
}

static void add_statuses(struct streams_heartbeat *h, const struct streams_member *m)
{
    const struct streams_group *sg = h->cmd.sg;
    const struct streams_topology *t = sg->topology;
    if (m->info.topology_epoch < t->epoch)
        add_status(h, STREAMS_STALE_TOPOLOGY,
                   kb_arena_printf(h->arena,
                                   "The member's topology epoch is %d, and the group's %d.",
                                   m->info.topology_epoch, t->epoch));
    /* The status ASSIGNMENT_DELAYED keeps a client in its state REBALANCING, so a member that has
     * tasks does not get it. */
    if (assignment_is_delayed(h) && m->current.assigned.count == 0)
        add_status(h, STREAMS_ASSIGNMENT_DELAYED,
                   "The group waits for more members before it assigns tasks.");
    if (t->status != STREAMS_READY)
        add_status(h, t->status, kb_arena_printf(h->arena, "%s", t->detail));
    if (sg->shutdown_by.data != NULL)
        add_status(h, STREAMS_SHUTDOWN_APPLICATION,
                   kb_arena_printf(h->arena,
                                   "Member %s had a fatal error and requested a shutdown of the "
                                   "whole application.",
                                   KB_QUOTE_BYTES(sg->shutdown_by.data, sg->shutdown_by.size)));
    if (h->caller->version >= VERSION_CLIENT_TAGS)
        check_tags(h, m);
}

/* ---- tasks and topics ---- */

static void add_tasks(struct streams_heartbeat *h, const struct consumer_set *set)
{
    const struct streams_topology *t = h->cmd.sg->topology;
    struct kw_streams_group_heartbeat_response *resp = &h->result->response;
    STREAMS_FILL_TASKS(resp->active_tasks, streams_runs_of(t, set, STREAMS_ACTIVE, h->arena),
                       h->arena);
    STREAMS_FILL_TASKS(resp->standby_tasks, streams_runs_of(t, set, STREAMS_STANDBY, h->arena),
                       h->arena);
    resp->warmup_tasks_count = 0;
}

static void add_missing_topics(struct streams_heartbeat *h)
{
    const struct streams_topology *t = h->cmd.sg->topology;
    struct streams_heartbeat_result *r = h->result;
    r->missing = kb_arena_calloc(h->arena, STREAMS_CREATIONS_MAX, sizeof(*r->missing));
    for (size_t i = 0; r->missing != NULL && i < t->topics_count; i++) {
        const struct streams_topic *topic = &t->topics[i];
        if (topic->spec != NULL && topic->existing == 0 && r->missing_count < STREAMS_CREATIONS_MAX)
            r->missing[r->missing_count++] = streams_describe_topic(t, topic->spec, h->arena);
    }
}

void streams_respond(struct streams_heartbeat *h, struct streams_member *m, bool changed)
{
    const struct streams_options *o = &h->shard->options.streams;
    struct kw_streams_group_heartbeat_response *resp = &h->result->response;
    const char *lag = config(h, "streams.acceptable.recovery.lag");
    resp->member_epoch = m->current.epoch;
    resp->heartbeat_interval_ms = interval_ms(h, m);
    resp->task_offset_interval_ms = (int32_t)group_config_u32(
        h->shard, h->req->group_id, "streams.task.offset.interval.ms", o->task_offset_interval_ms);
    resp->acceptable_recovery_lag = lag != NULL ? strtoll(lag, NULL, 10)
                                                : (int64_t)o->acceptable_recovery_lag;
    add_statuses(h, m);
    if (consumer_current_is_news(&m->current, changed, h->owned, &m->acknowledged) ||
        h->req->member_epoch == CONSUMER_EPOCH_JOIN)
        add_tasks(h, &m->current.assigned);
    streams_add_endpoints(h);
    if (h->cmd.sg->topology->status == STREAMS_MISSING_INTERNAL_TOPICS)
        add_missing_topics(h);
}
