/* Runs the shards of __share_group_state on the coordinator runtime, and serves their requests. */
#include "broker/node/share/private.h"
#include "coordinator/metadata/trash.h"

enum { SUMMARY_ITEMS_MAX = 50000 }; /* what fits into a peer message */

struct response {
    struct node_reply reply;
    enum kw_error error;
    struct share_items items;
    uint64_t records; /* the response is sent when this many records are committed */
    TAILQ_ENTRY(response) entries;
};

struct coordinator {
    struct node *node;
    struct coord_shard *shard;
    struct share_shard *state;
    uint64_t submitted, committed; /* records */
    bool topics_deleted;
    /* The partitions of topics with state from an earlier release have been counted. */
    bool topics_counted;
    TAILQ_HEAD(, response) responses;
};

static void send_responses(struct coordinator *c, uint64_t records, enum kw_error error)
{
    struct response *r = NULL;
    struct response *next = NULL;
    TAILQ_FOREACH_SAFE(r, &c->responses, entries, next)
    {
        if (r->records > records)
            return;
        TAILQ_REMOVE(&c->responses, r, entries);
        node_share_respond(c->node, &r->reply, error != KW_NONE ? error : r->error, &r->items);
        share_items_release(&r->items);
        (void)kb_free(r);
    }
}

/* ---- commands ---- */

struct command {
    struct coordinator *coordinator;
    struct kw_str group;
    const Kvorum__ShareRequest *request;
    struct share_items *results;
    /* The topic that this command counted last. The state cannot tell, because fx is not replayed
     * yet. */
    struct kb_uuid counted_topic;
    struct coord_effects fx;
};

static int32_t partitions_of(const void *image, const struct kb_uuid *topic_id)
{
    const struct meta_topic *t = meta_image_topic_by_id(image, topic_id);
    return t != NULL ? (int32_t)t->partitions_count : 0;
}

static void count_topic(struct command *cmd, const struct kb_uuid *topic_id)
{
    const struct coordinator *c = cmd->coordinator;
    if (kb_uuid_equal(&cmd->counted_topic, topic_id))
        return;
    cmd->counted_topic = *topic_id;
    share_shard_count_topic(c->state, cmd->group, topic_id, partitions_of(c->node->image, topic_id),
                            &cmd->fx);
}

static enum kw_error report_memory(const struct command *cmd, enum kw_error error)
{
    const struct coordinator *c = cmd->coordinator;
    if (error == KW_COORDINATOR_NOT_AVAILABLE)
        node_limit_hit_named(
            c->node, NODE_LIMIT_SHARE_MEMORY, c->node->share_groups->memory.limit_bytes, "group",
            share_shard_family_is_full(c->state, cmd->group) ? cmd->group : kw_str_null());
    return error;
}

/* State is created only for partitions in the image, so that a missing topic is a deleted one. */
static enum kw_error load(struct command *cmd, struct share_stored *state)
{
    struct coordinator *c = cmd->coordinator;
    const struct meta_partition *m = meta_image_partition(c->node->image, &state->key.topic_id,
                                                          state->key.partition);
    if (m == NULL || cmd->results->snapshot_bytes >= SHARE_SNAPSHOTS_BYTES)
        return KW_COORDINATOR_NOT_AVAILABLE;
    if (state->leader_epoch < m->leader_epoch)
        return KW_FENCED_LEADER_EPOCH;
    enum kw_error error = share_shard_load(c->state, cmd->group, state, &cmd->fx);
    if (error == KW_NONE)
        count_topic(cmd, &state->key.topic_id);
    return report_memory(cmd, error);
}

static void sync_item(struct command *cmd, const Kvorum__ShareItem *item)
{
    struct share_stored state = {share_item_key(item), item->leader_epoch, item->state_epoch,
                                 item->version, kc_view(&item->state)};
    enum kw_error error = item->has_state ? share_shard_write(cmd->coordinator->state, cmd->group,
                                                              &state, &cmd->fx)
                                          : load(cmd, &state);
    Kvorum__ShareItem *result = share_items_add(
        cmd->results, &state.key, item->has_state ? (struct kb_view){0} : state.snapshot);
    result->state_epoch = state.state_epoch;
    result->error = error;
}

static bool add_summary(void *arg, const struct share_stored *s)
{
    struct command *cmd = arg;
    struct node *n = cmd->coordinator->node;
    struct share_partition p;
    int32_t leader_epoch = 0;
    if (cmd->results->count == SUMMARY_ITEMS_MAX)
        return false;
    Kvorum__ShareItem *result = share_items_add(cmd->results, &s->key, (struct kb_view){0});
    result->leader_epoch = s->leader_epoch;
    if (share_snapshot_read(s->snapshot, &p, &leader_epoch) < 0)
        return true; /* the share partition has no start offset yet */
    result->offset = share_partition_start(&p);
    result->finished = p.end_offset - result->offset - p.unfinished;
    KC_SET(result, idle_ms, (int64_t)(node_now(n) - s->replayed_ms));
    result->has_awaits_dead_letters = result->awaits_dead_letters = p.has_dead_letters;
    share_partition_release(&p);
    return true;
}

static enum kw_error summarize(struct command *cmd)
{
    const struct coordinator *c = cmd->coordinator;
    return share_shard_list(c->state, cmd->group, partitions_of, c->node->image, add_summary, cmd)
               ? KW_NONE
               : KW_MESSAGE_TOO_LARGE;
}

static enum kw_error reset(struct command *cmd)
{
    struct coordinator *c = cmd->coordinator;
    enum kw_error error = KW_NONE;
    for (size_t i = 0; i < cmd->request->n_items && error == KW_NONE; i++) {
        const Kvorum__ShareItem *item = cmd->request->items[i];
        struct share_key key = share_item_key(item);
        if (meta_image_partition(c->node->image, &key.topic_id, key.partition) == NULL)
            return KW_UNKNOWN_TOPIC_OR_PARTITION;
        error = share_shard_reset(c->state, cmd->group, &key, item->offset, &cmd->fx);
        if (error == KW_NONE)
            count_topic(cmd, &key.topic_id);
    }
    return report_memory(cmd, error);
}

static bool is_requested(const void *request, const struct kb_uuid *topic_id)
{
    const Kvorum__ShareRequest *q = request;
    for (size_t i = 0; i < q->n_items; i++) {
        if (kb_view_equal(kc_view(&q->items[i]->topic_id), kb_view_of(topic_id, sizeof(*topic_id))))
            return true;
    }
    return false;
}

static enum kw_error execute(struct command *cmd)
{
    const Kvorum__ShareRequest *q = cmd->request;
    switch (q->kind) {
    case SHARE_CALL_SYNC:
        for (size_t i = 0; i < q->n_items; i++)
            sync_item(cmd, q->items[i]);
        return KW_NONE;
    case SHARE_CALL_SUMMARIZE:
        return summarize(cmd);
    case SHARE_CALL_RESET:
        return reset(cmd);
    case SHARE_CALL_DELETE:
    case SHARE_CALL_DELETE_GROUP:
        share_add_no_op(&cmd->fx); /* a deposed coordinator may see nothing to delete */
        share_shard_delete(cmd->coordinator->state, cmd->group,
                           q->kind == SHARE_CALL_DELETE ? is_requested : NULL, q, &cmd->fx);
        return KW_NONE;
    default:
        return KW_INVALID_REQUEST;
    }
}

void node_share_serve_state(struct node *n, const Kvorum__ShareRequest *q,
                            const struct node_reply *reply)
{
    struct command cmd = {.request = q, .group = kw_str_of_view(kc_view(&q->group))};
    enum kw_error error = KW_INVALID_REQUEST;
    struct coord_shard *s = NULL;
    if (q->group.len > 0 && q->group.len <= INT16_MAX)
        s = q->kind == SHARE_CALL_SUMMARIZE
                ? coord_find(n, &coord_share_state, cmd.group, &error)
                : coord_find_writable(n, &coord_share_state, cmd.group, &error);
    /* The sender may have retried elsewhere since, or know a later coordinator than this one. */
    if (s != NULL && node_partition_leader_epoch(coord_partition(s)) != q->coordinator_epoch)
        error = KW_NOT_COORDINATOR;
    if (error != KW_NONE) {
        node_share_respond(n, reply, error, NULL);
        return;
    }
    struct coordinator *c = coord_machine(s);
    struct response *r = kb_new(struct response);
    cmd.coordinator = c;
    cmd.results = &r->items;
    coord_effects_init(&cmd.fx);
    r->reply = *reply;
    r->error = execute(&cmd);
    c->submitted += cmd.fx.records_count;
    r->records = c->submitted;
    TAILQ_INSERT_TAIL(&c->responses, r, entries);
    send_responses(c, c->committed, KW_NONE);
    coord_submit(s, &cmd.fx);
}

/* ---- the coord_type ---- */

static void *create(struct node *n, void *shared)
{
    struct coordinator *c = kb_new(struct coordinator);
    (void)shared;
    c->node = n;
    c->state = share_shard_new(&n->share_groups->memory, &n->share_groups->stored);
    TAILQ_INIT(&c->responses);
    return c;
}

static void attach(void *machine, struct coord_shard *s)
{
    ((struct coordinator *)machine)->shard = s;
}

static void destroy(void *machine, enum kw_error error, struct coord_effects *fx)
{
    struct coordinator *c = machine;
    (void)fx;
    send_responses(c, UINT64_MAX, error);
    (void)share_shard_free(c->state);
    (void)kb_free(c);
}

static int replay(void *machine, struct kb_view key, struct kb_view value)
{
    struct coordinator *c = machine;
    return share_shard_replay(c->state, key, value, node_now(c->node));
}

static void no_op(void *machine, struct coord_effects *fx)
{
    ((struct coordinator *)machine)->submitted++;
    share_add_no_op(fx);
}

static void loaded(void *machine, struct coord_now now, struct coord_effects *fx)
{
    struct coordinator *c = machine;
    (void)now;
    (void)fx;
    share_shard_loaded(c->state, node_partition_log_end(coord_partition(c->shard)));
    c->topics_deleted = true;
}

static void committed(void *machine, size_t records)
{
    struct coordinator *c = machine;
    c->committed += records;
    send_responses(c, c->committed, KW_NONE);
}

static uint64_t deadline(const void *machine)
{
    const struct coordinator *c = machine;
    return c->topics_deleted || !c->topics_counted ? 0 : UINT64_MAX;
}

static bool is_deleted(const void *image, const struct kb_uuid *topic_id)
{
    return meta_image_topic_by_id(image, topic_id) == NULL &&
           meta_trash_find(image, topic_id) == NULL;
}

static void tick(void *machine, struct coord_now now, struct coord_effects *fx)
{
    struct coordinator *c = machine;
    (void)now;
    /* The topics are also counted here, not only when a share partition is loaded, because a
     * running group may load none before its topic grows. */
    if (!c->topics_counted) {
        share_shard_count_topics(c->state, partitions_of, c->node->image, fx);
        c->topics_counted = true;
    }
    share_shard_delete(c->state, kw_str_null(), is_deleted, c->node->image, fx);
    c->submitted += fx->records_count;
    c->topics_deleted = false;
}

static void metadata_changed(struct node *n, const struct meta_delta *delta)
{
    struct coord_shard *s = NULL;
    bool deleted = delta->all;
    for (size_t i = 0; i < delta->topics_count; i++)
        deleted |= (delta->topics[i].changes & META_TOPIC_REMOVED) != 0;
    while (deleted && (s = coord_next(n, &coord_share_state, s)) != NULL) {
        struct coord_effects none; /* schedules the tick */
        ((struct coordinator *)coord_machine(s))->topics_deleted = true;
        coord_effects_init(&none);
        coord_submit(s, &none);
    }
}

const struct coord_type coord_share_state = {
    .name = "share",
    .topic = NODE_SHARE_STATE_TOPIC,
    .key_type = -1,
    .create = create,
    .attach = attach,
    .destroy = destroy,
    .replay = replay,
    .no_op = no_op,
    .loaded = loaded,
    .committed = committed,
    .deadline = deadline,
    .tick = tick,
    .metadata_changed = metadata_changed,
};
