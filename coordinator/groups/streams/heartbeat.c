/* StreamsGroupHeartbeat. A request that is invalid or fenced changes nothing. */
#include "coordinator/groups/streams/internal.h"

enum { OWNED_TASKS_MAX = 1000000, SHUTDOWN_ID_BYTES_MAX = 100 };

/* ---- checks ---- */

static int64_t count_tasks(const struct kw_streams_group_heartbeat_request_tasks *lists,
                           int32_t count)
{
    int64_t sum = 0;
    for (int32_t i = 0; i < count; i++)
        sum += lists[i].partitions_count;
    return sum;
}

static const char *why_invalid_join(const struct kw_streams_group_heartbeat_request *req)
{
    if (req->rebalance_timeout_ms < 0)
        return "A joining member must send RebalanceTimeoutMs.";
    if (req->active_tasks_count != 0 || req->standby_tasks_count != 0 ||
        req->warmup_tasks_count != 0)
        return "A joining member must send empty lists of tasks.";
    if (req->topology == NULL)
        return "A joining member must send its Topology.";
    for (int32_t i = 0; i < req->topology->subtopologies_count; i++) {
        if (req->topology->subtopologies[i].source_topic_regex_count > 0)
            return "Source topics cannot be given by a pattern. Use group.protocol=classic.";
    }
    return NULL;
}

const char *streams_why_invalid(const struct kw_streams_group_heartbeat_request *req)
{
    bool has_tasks = req->active_tasks_count >= 0;
    if (group_str_is_blank(req->member_id))
        return "MemberId can't be empty.";
    if (group_str_is_blank(req->group_id))
        return "GroupId can't be empty.";
    if (group_str_is_blank(req->instance_id) || group_str_is_blank(req->rack_id))
        return "InstanceId and RackId may be null, but not empty.";
    if (req->member_epoch < CONSUMER_EPOCH_AWAY)
        return "MemberEpoch must be at least -2.";
    if (req->member_epoch == CONSUMER_EPOCH_AWAY && req->instance_id.data == NULL)
        return "MemberEpoch -2 needs an InstanceId.";
    if (req->member_epoch == CONSUMER_EPOCH_JOIN)
        return why_invalid_join(req);
    if (req->topology != NULL)
        return "Only a joining member may send a Topology.";
    if (req->rebalance_timeout_ms < -1)
        return "RebalanceTimeoutMs must not be negative.";
    if ((req->standby_tasks_count >= 0) != has_tasks || (req->warmup_tasks_count >= 0) != has_tasks)
        return "Send all three lists of tasks, or none.";
    if (count_tasks(req->active_tasks, req->active_tasks_count) +
            count_tasks(req->standby_tasks, req->standby_tasks_count) +
            count_tasks(req->warmup_tasks, req->warmup_tasks_count) >
        OWNED_TASKS_MAX)
        return "The request lists more than 1,000,000 tasks.";
    return NULL;
}

static enum kw_error refuse(struct streams_heartbeat *h, enum kw_error error, const char *why)
{
    h->why = why;
    return error;
}

/* A task that the member was given stays valid, even if its topics have shrunk since. */
static enum kw_error check_owned(struct streams_heartbeat *h, const struct streams_member *m)
{
    const struct streams_topology *t = h->cmd.sg->topology;
    for (size_t i = 0; h->owned != NULL && t->status == STREAMS_READY && i < h->owned->count; i++) {
        const struct consumer_partition *task = &h->owned->items[i];
        const struct streams_subtopology *sub = streams_subtopology_find(t, task->topic_id);
        if (sub == NULL)
            return refuse(h, KW_INVALID_REQUEST,
                          "The member reports a task of a subtopology that does not exist.");
        if ((task->index < 0 || task->index >= sub->tasks) &&
            !consumer_current_has_since(&m->current, task, INT32_MAX))
            return refuse(h, KW_INVALID_REQUEST,
                          kb_arena_printf(h->arena,
                                          "The member reports task %d of a subtopology that has "
                                          "%d tasks.",
                                          task->index, sub->tasks));
    }
    return KW_NONE;
}

static const char *explain(const struct streams_heartbeat *h, enum kw_error error)
{
    unsigned long long limit = h->cmd.fx->limit_value;
    if (h->why != NULL)
        return h->why;
    if (h->cmd.fx->limit == GROUP_LIMIT_STREAMS_MEMBERS)
        return kb_arena_printf(h->arena, "The group is full: group.streams.max.size is %llu.",
                               limit);
    if (h->cmd.fx->limit == GROUP_LIMIT_METADATA)
        return kb_arena_printf(h->arena, "The topology or the client tags exceed %llu bytes.",
                               limit);
    return group_heartbeat_error_text(error, h->cmd.fx);
}

/* ---- what joining and staying have in common ---- */

static bool has_info(const struct kw_streams_group_heartbeat_request *req)
{
    return req->rack_id.data != NULL || req->rebalance_timeout_ms >= 0 ||
           req->process_id.data != NULL || req->user_endpoint != NULL ||
           req->client_tags_count >= 0;
}

/* Fields that the request leaves out keep their values. False if the arena refuses. */
static bool merge_info(const struct streams_heartbeat *h,
                       struct kw_streams_group_member_metadata_value *info)
{
    const struct kw_streams_group_heartbeat_request *req = h->req;
    info->client_id = h->caller->client_id;
    info->client_host = h->caller->client_host;
    if (req->rack_id.data != NULL)
        info->rack_id = req->rack_id;
    if (req->rebalance_timeout_ms >= 0)
        info->rebalance_timeout_ms = req->rebalance_timeout_ms;
    if (req->process_id.data != NULL)
        info->process_id = req->process_id;
    if (req->user_endpoint != NULL) {
        const struct kw_streams_group_member_metadata_value_endpoint endpoint = {
            req->user_endpoint->host, req->user_endpoint->port};
        info->user_endpoint = kb_arena_memdup(h->arena, &endpoint, sizeof(endpoint));
    }
    if (req->client_tags_count >= 0) {
        info->client_tags_count = req->client_tags_count;
        info->client_tags = kb_arena_calloc(h->arena, (size_t)req->client_tags_count,
                                            sizeof(*info->client_tags));
    }
    for (int32_t i = 0; !h->arena->failed && i < req->client_tags_count; i++)
        info->client_tags[i] = (struct kw_streams_group_member_metadata_value_pair){
            req->client_tags[i].key, req->client_tags[i].value};
    return !h->arena->failed;
}

static void note_shutdown(const struct streams_heartbeat *h)
{
    struct streams_group *sg = h->cmd.sg;
    struct kw_str id = h->req->member_id;
    if (!h->req->shutdown_application || sg->shutdown_by.data != NULL)
        return;
    id.size = id.size < SHUTDOWN_ID_BYTES_MAX ? id.size : SHUTDOWN_ID_BYTES_MAX;
    sg->shutdown_by = group_str_dup(id);
    sg->changed_ms = h->cmd.now.mono_ms;
    kb_log_warn("groups", "event=application_shutdown group=%s member=%s",
                KB_QUOTE_BYTES(sg->group->id.data, sg->group->id.size),
                KB_QUOTE_BYTES(id.data, id.size));
}

/* What a member reports that goes into no record. */
static void note_reports(const struct streams_heartbeat *h, struct streams_member *m)
{
    const struct kw_streams_group_heartbeat_request *req = h->req;
    streams_restart_session(&h->cmd, m);
    streams_note_offsets(h->cmd.sg, &m->offsets, req->task_offsets, req->task_offsets_count);
    streams_note_offsets(h->cmd.sg, &m->end_offsets, req->task_end_offsets,
                         req->task_end_offsets_count);
    note_shutdown(h);
}

static enum kw_error make_progress(struct streams_heartbeat *h, struct streams_member *m)
{
    note_reports(h, m);
    enum kw_error error = streams_update_target(&h->cmd);
    if (error == KW_NONE)
        streams_respond(h, m, streams_reconcile(&h->cmd, m, h->req->member_epoch, h->owned));
    return error;
}

/* ---- joining ---- */

/* *ret_bytes is the memory for the offered topology, or 0 if the group keeps its own. */
static enum kw_error check_topology(struct streams_heartbeat *h, struct kb_view offered,
                                    size_t *ret_bytes)
{
    const struct streams_group *sg = h->cmd.sg;
    const struct streams_topology *own = sg != NULL ? sg->topology : NULL;
    int32_t epoch = h->req->topology->epoch;
    size_t bytes_max = h->shard->options.group_bytes_max;
    *ret_bytes = 0;
    if (own != NULL && own->encoded.size == offered.size &&
        memcmp(own->encoded.data, offered.data, offered.size) == 0)
        return KW_NONE;
    if (epoch < 0)
        return refuse(h, KW_STREAMS_INVALID_TOPOLOGY_EPOCH, "The topology epoch is negative.");
    if (offered.size > bytes_max)
        return group_limit_hit(h->cmd.fx, GROUP_LIMIT_METADATA, bytes_max);
    struct streams_topology *t = streams_topology_new(offered, &h->why);
    size_t bytes = streams_topology_bytes(t);
    if (t == NULL)
        return KW_STREAMS_INVALID_TOPOLOGY;
    (void)streams_topology_free(t);
    if (own != NULL && epoch < own->epoch)
        return KW_NONE; /* the member gets the status STALE_TOPOLOGY */
    if (own != NULL && sg->members != NULL)
        return refuse(h, KW_INVALID_REQUEST,
                      "The topology differs from that of the group's members. Stop all instances, "
                      "wait until the group is empty, and then start the new version.");
    *ret_bytes = bytes;
    return KW_NONE;
}

/* The classic record goes first, so that no prefix of the log has a group of both types. */
static void install_topology(struct streams_heartbeat *h, struct kb_view encoded)
{
    struct group *g = group_add(h->shard, h->req->group_id);
    if (g->type == NULL) {
        if (g->image != NULL)
            group_record_metadata_tombstone(g, h->cmd.fx);
        group_stop(g, h->cmd.fx);
    }
    streams_write_topology(g, encoded, h->cmd.fx);
    h->cmd.sg = g->typed;
    int32_t epoch = h->cmd.sg->epoch > 0 ? h->cmd.sg->epoch : 1;
    streams_write_epoch(&h->cmd, epoch, 0, STREAMS_NOT_VALIDATED);
    streams_write_target_epoch(&h->cmd, epoch);
}

static enum kw_error join(struct streams_heartbeat *h, const struct group *g,
                          struct kb_view offered)
{
    const struct kw_streams_group_heartbeat_request *req = h->req;
    /* A member that names no process is one by itself. */
    struct kw_streams_group_member_metadata_value info = {.instance_id = req->instance_id,
                                                          .topology_epoch = req->topology->epoch,
                                                          .process_id = req->member_id};
    const struct streams_member *old = NULL;
    size_t topology_bytes = 0;
    if (h->caller->read_only || !merge_info(h, &info))
        return KW_COORDINATOR_NOT_AVAILABLE;
    if (h->cmd.sg != NULL) {
        old = streams_member_find_static(h->cmd.sg, req->instance_id);
        if (old != NULL && old->current.epoch != CONSUMER_EPOCH_AWAY &&
            !kw_str_equal(old->id, req->member_id))
            return refuse(h, KW_UNRELEASED_INSTANCE_ID,
                          "Another member has this group.instance.id. Stop it, or wait until its "
                          "session expires.");
        if (old == NULL)
            old = streams_member_find(h->cmd.sg, req->member_id);
    }
    enum kw_error error = check_topology(h, offered, &topology_bytes);
    if (error == KW_NONE)
        error = streams_check_room(h->shard, g, old, &info, topology_bytes, h->cmd.fx);
    if (error != KW_NONE)
        return error;
    if (h->cmd.sg == NULL || topology_bytes > 0)
        install_topology(h, offered);
    /* Moving a task is costly, so the first member waits for the others. */
    if (h->cmd.sg->members == NULL)
        h->cmd.sg->next_assignment_ms =
            h->cmd.now.mono_ms + group_config_u32(h->shard, req->group_id,
                                                  "streams.initial.rebalance.delay.ms",
                                                  h->shard->options.streams.initial_delay_ms);
    struct streams_member *m = streams_put_member(&h->cmd, req->member_id, &info);
    m->rebalance_deadline_ms = UINT64_MAX;
    return make_progress(h, m);
}

/* ---- staying and leaving ---- */

static enum kw_error stay(struct streams_heartbeat *h, struct streams_member *m)
{
    struct kw_streams_group_member_metadata_value info = m->info;
    if (!consumer_current_accepts(&m->current, h->req->member_epoch, h->owned))
        return refuse(
            h, KW_FENCED_MEMBER_EPOCH,
            kb_arena_printf(h->arena,
                            "The member's epoch is %d, not %d. Give up all tasks and join again.",
                            m->current.epoch, h->req->member_epoch));
    streams_topology_resolve(h->cmd.sg->topology, h->shard);
    enum kw_error error = check_owned(h, m);
    if (error != KW_NONE)
        return error;
    if (h->caller->read_only) {
        note_reports(h, m);
        /* A client sends each change once, unless it gets an error. */
        if (has_info(h->req) || h->owned != NULL)
            return KW_COORDINATOR_NOT_AVAILABLE;
        streams_respond(h, m, false);
        return KW_NONE;
    }
    if (has_info(h->req)) {
        error = merge_info(h, &info)
                    ? streams_check_room(h->shard, h->cmd.sg->group, m, &info, 0, h->cmd.fx)
                    : KW_COORDINATOR_NOT_AVAILABLE;
        if (error != KW_NONE)
            return error;
        m = streams_put_member(&h->cmd, h->req->member_id, &info);
    }
    return make_progress(h, m);
}

static enum kw_error leave(struct streams_heartbeat *h, struct streams_member *m)
{
    note_shutdown(h);
    if (h->caller->read_only)
        return KW_COORDINATOR_NOT_AVAILABLE;
    h->result->response.member_epoch = h->req->member_epoch;
    if (h->req->member_epoch == CONSUMER_EPOCH_LEAVE) {
        streams_remove_member(&h->cmd, m, "members leave");
        return KW_NONE;
    }
    const struct consumer_current away = {.epoch = CONSUMER_EPOCH_AWAY,
                                          .assigned = m->current.assigned};
    streams_write_current(&h->cmd, m, &away);
    m->rebalance_deadline_ms = UINT64_MAX;
    return KW_NONE;
}

static enum kw_error dispatch(struct streams_heartbeat *h)
{
    const struct kw_streams_group_heartbeat_request *req = h->req;
    const struct group *g = group_find(h->shard, req->group_id);
    bool joins = req->member_epoch == CONSUMER_EPOCH_JOIN;
    h->cmd.sg = streams_group_of(g);
    if (joins && g != NULL && g->type == NULL && g->state != GROUP_EMPTY)
        return refuse(h, KW_GROUP_ID_NOT_FOUND,
                      "The group has members that use the classic protocol. Stop all instances, "
                      "and wait until the group is empty.");
    if (h->cmd.sg == NULL && (!joins || (g != NULL && g->type != NULL)))
        return refuse(h, KW_GROUP_ID_NOT_FOUND,
                      group_why_not_found(req->group_id, "streams", g != NULL, h->arena));
    if (joins) {
        struct kb_buf offered = {0};
        streams_topology_encode(req->topology, &offered);
        enum kw_error error = join(h, g, kb_view_of(offered.data, offered.size));
        kb_buf_release(&offered);
        return error;
    }
    struct streams_member *m = req->instance_id.data != NULL
                                   ? streams_member_find_static(h->cmd.sg, req->instance_id)
                                   : streams_member_find(h->cmd.sg, req->member_id);
    if (m == NULL)
        return KW_UNKNOWN_MEMBER_ID;
    if (!kw_str_equal(m->id, req->member_id))
        return KW_FENCED_INSTANCE_ID;
    return req->member_epoch > 0 ? stay(h, m) : leave(h, m);
}

void streams_heartbeat(struct group_shard *s, struct coord_now now,
                       const struct streams_caller *caller,
                       const struct kw_streams_group_heartbeat_request *req, struct kb_arena *arena,
                       struct streams_heartbeat_result *ret, struct coord_effects *fx)
{
    struct consumer_set owned = {0};
    struct streams_heartbeat h = {.cmd = {.now = now, .fx = fx},
                                  .shard = s,
                                  .caller = caller,
                                  .req = req,
                                  .owned = req->active_tasks_count >= 0 ? &owned : NULL,
                                  .arena = arena,
                                  .result = ret,
                                  .why = streams_why_invalid(req)};
    enum kw_error error = KW_INVALID_REQUEST;
    group_handler_begin(s);
    *ret = (struct streams_heartbeat_result){0};
    kw_streams_group_heartbeat_response_init(&ret->response);
    ret->response.member_id = req->member_id;
    if (h.why == NULL) {
        STREAMS_READ_TASKS(&owned, req->active_tasks, STREAMS_ACTIVE);
        STREAMS_READ_TASKS(&owned, req->standby_tasks, STREAMS_STANDBY);
        STREAMS_READ_TASKS(&owned, req->warmup_tasks, STREAMS_WARMUP);
        consumer_set_sort(&owned);
        error = dispatch(&h);
        consumer_set_release(&owned);
    }
    group_charge(s); /* task offsets have no record */
    if (arena->failed)
        error = KW_COORDINATOR_NOT_AVAILABLE;
    if (error != KW_NONE) {
        *ret = (struct streams_heartbeat_result){0};
        kw_streams_group_heartbeat_response_init(&ret->response);
        ret->response.error_code = (int16_t)error;
        ret->response.error_message = kw_str_of(explain(&h, error));
    }
}
