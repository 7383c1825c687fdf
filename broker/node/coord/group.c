/* Connects coordinator/groups to the coordinator runtime. */
#include "broker/node/coord/group.h"

#include "broker/node/base/defaults.h"
#include "broker/node/base/shares.h"
#include "broker/node/coord/private.h"
#include "coordinator/metadata/config/config_keys.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/trash.h"

enum {
    DELETED_AT_ONCE = 8, /* topics whose offsets are deleted in the same event */
};

static const enum node_limit limits[GROUP_LIMIT_COUNT_] = {
    [GROUP_LIMIT_MEMORY] = NODE_LIMIT_GROUP_MEMORY,
    [GROUP_LIMIT_GROUPS] = NODE_LIMIT_GROUPS,
    [GROUP_LIMIT_JOINS] = NODE_LIMIT_GROUP_JOINS,
    [GROUP_LIMIT_MEMBERS] = NODE_LIMIT_GROUP_MEMBERS,
    [GROUP_LIMIT_SHARE_MEMBERS] = NODE_LIMIT_SHARE_MEMBERS,
    [GROUP_LIMIT_CONSUMERS] = NODE_LIMIT_GROUP_CONSUMERS,
    [GROUP_LIMIT_STREAMS_MEMBERS] = NODE_LIMIT_STREAMS_MEMBERS,
    [GROUP_LIMIT_METADATA] = NODE_LIMIT_GROUP_METADATA,
    [GROUP_LIMIT_PROTOCOLS] = NODE_LIMIT_GROUP_PROTOCOLS,
    [GROUP_LIMIT_SESSION_MIN] = NODE_LIMIT_GROUP_SESSION_MIN,
    [GROUP_LIMIT_SESSION_MAX] = NODE_LIMIT_GROUP_SESSION_MAX,
    [GROUP_LIMIT_OFFSET_METADATA] = NODE_LIMIT_OFFSET_METADATA,
    [GROUP_LIMIT_COMMIT_SIZE] = NODE_LIMIT_OFFSET_COMMIT_SIZE,
};

static bool find_topic(void *arg, struct kw_str *name, struct kb_uuid *id, int32_t *ret_partitions)
{
    struct node *n = arg;
    const struct meta_topic *t = name->data == NULL ? meta_image_topic_by_id(n->image, id)
                                                    : meta_find_topic(n->image, *name);
    if (t == NULL)
        return false;
    *name = kw_str_of(t->name);
    *id = t->id;
    *ret_partitions = (int32_t)t->partitions_count;
    return true;
}

static enum group_topic_past topic_past(void *arg, const struct kb_uuid *id,
                                        struct kw_str *ret_name)
{
    const struct node *n = arg;
    const struct meta_topic *t = meta_image_topic_by_id(n->image, id);
    if (t == NULL)
        return meta_trash_find(n->image, id) != NULL ? GROUP_TOPIC_IN_TRASH : GROUP_TOPIC_ORDINARY;
    if (t->restored_epoch == 0)
        return GROUP_TOPIC_ORDINARY;
    *ret_name = kw_str_of(t->name);
    return GROUP_TOPIC_RESTORED;
}

static bool topic_is_mirrored(void *arg, const struct kb_uuid *id)
{
    const struct node *n = arg;
    const struct meta_topic *t = meta_image_topic_by_id(n->image, id);
    return t != NULL && meta_topic_is_copying(t);
}

static struct kw_str topic_at(void *arg, size_t index)
{
    const struct node *n = arg;
    if (index >= meta_image_topics_count(n->image))
        return kw_str_null();
    return kw_str_of(meta_image_topic_at(n->image, index)->name);
}

static const char *find_config(void *arg, struct kw_str group_id, const char *name)
{
    const struct node *n = arg;
    const char *value = meta_group_config(n->image, group_id.data, (size_t)group_id.size, name);
    const struct meta_key *k = value == NULL ? meta_key_find(META_RESOURCE_GROUP, name) : NULL;
    if (k != NULL && k->info.broker_name != NULL)
        return meta_broker_config(n->image, n->config.node_id, k->info.broker_name);
    return value;
}

static uint64_t recent_pause_ms(void *arg)
{
    struct node *n = arg;
    return node_now(n) < n->last_pause_until_ms ? n->last_pause_ms : 0;
}

static size_t memory_bytes(const void *shared)
{
    return ((const struct group_memory *)shared)->used_bytes;
}

static void *create(struct node *n, void *shared)
{
    struct group_options o;
    group_options_init(&o);
    o.memory = shared;
    o.memory->limit_bytes = (size_t)(n->config.memory_max_bytes / 100 * NODE_GROUPS_PERCENT);
    o.shard_bytes_max = o.memory->limit_bytes;
    o.groups_max = UINT32_MAX; /* the memory bounds them, and is shared fairly */
    o.session_min_ms = n->config.group_session_min_ms;
    o.session_max_ms = n->config.group_session_max_ms;
    o.initial_delay_ms = n->config.group_initial_delay_ms;
    o.members_max = n->config.group_members_max;
    o.share_session_ms = n->config.share_session_ms;
    o.share_heartbeat_ms = n->config.share_heartbeat_ms;
    o.share_members_max = n->config.share_members_max;
    o.offset_retention_ms = node_defaults_are_known(n)
                                ? (uint64_t)node_default(n, META_DELETION_OFFSETS_MS)
                                : n->config.offsets_retention_ms;
    o.expiry_interval_ms = n->config.offsets_retention_check_ms;
    o.offset_metadata_max = n->config.offset_metadata_bytes_max;
    o.consumer = n->config.consumer_groups;
    o.streams = n->config.streams_groups;
    o.seed = kb_env_random_u64(n->env);
    o.topic = find_topic;
    o.topic_at = topic_at;
    o.topic_past = topic_past;
    o.topic_is_mirrored = topic_is_mirrored;
    o.config = find_config;
    o.recent_pause_ms = recent_pause_ms;
    o.topic_arg = n;
    o.first_connection = node_clients_accepted(n) + 1;
    return group_shard_new(&o);
}

static void destroy(void *machine, enum kw_error error, struct coord_effects *fx)
{
    (void)group_shard_free(machine, error, fx);
}

static int replay(void *machine, struct kb_view key, struct kb_view value)
{
    return group_shard_replay(machine, key, value);
}

static int replay_txn(void *machine, int64_t producer_id, struct kb_view key, struct kb_view value)
{
    return group_shard_replay_txn(machine, producer_id, key, value);
}

static void replay_marker(void *machine, int64_t producer_id, bool commit)
{
    group_shard_replay_marker(machine, producer_id, commit);
}

static void no_op(void *machine, struct coord_effects *fx)
{
    group_shard_prove(machine, fx);
}

static void loaded(void *machine, struct coord_now now, struct coord_effects *fx)
{
    group_shard_loaded(machine, now, fx);
}

static uint64_t deadline(const void *machine)
{
    return group_shard_deadline(machine);
}

static void tick(void *machine, struct coord_now now, struct coord_effects *fx)
{
    group_shard_tick(machine, now, fx);
}

static bool moves_offsets(const struct node *n, const struct meta_delta_topic *t)
{
    const struct meta_topic *created = (t->changes & META_TOPIC_CREATED) != 0
                                           ? meta_image_topic_by_id(n->image, &t->id)
                                           : NULL;
    return (t->changes & META_TOPIC_REMOVED) != 0 ||
           (created != NULL && created->restored_epoch > 0);
}

/* Many topics at once, or a shard that cannot append now, leave it to a pass over all offsets. */
static void delete_offsets(const struct node *n, struct coord_shard *s,
                           const struct meta_delta *delta, size_t removed)
{
    for (size_t i = 0; i < delta->topics_count && coord_machine(s) != NULL; i++) {
        const struct meta_delta_topic *t = &delta->topics[i];
        struct coord_effects fx;
        if (!moves_offsets(n, t))
            continue;
        bool later = removed > DELETED_AT_ONCE || !coord_is_writable(s);
        coord_effects_init(&fx);
        if (later)
            group_shard_topics_changed(coord_machine(s), coord_time(s));
        else
            group_shard_topic_deleted(coord_machine(s), kw_str_of(t->name), &t->id, &fx);
        coord_submit(s, &fx);
        if (later)
            return;
    }
}

static void metadata_changed(struct node *n, const struct meta_delta *delta)
{
    struct coord_shard *s = NULL;
    size_t removed = 0;
    for (size_t i = 0; i < delta->topics_count; i++)
        removed += moves_offsets(n, &delta->topics[i]);
    if (delta->brokers_count > 0)
        coord_hints_look(n->coord->hints);
    bool changed = delta->all || removed > 0;
    for (size_t i = 0; i < delta->partitions_count && !changed; i++)
        changed = delta->partitions[i].created;
    while (changed && (s = coord_next(n, &coord_groups, s)) != NULL) {
        group_shard_metadata_changed(coord_machine(s));
        delete_offsets(n, s, delta, removed);
    }
}

/* ---- who uses the memory ---- */

struct group_shard *coord_group_for(const struct coord_shard *s, const struct node_request *rq,
                                    struct kw_str group_id)
{
    struct node_sender client = node_request_sender(rq, kw_str_null());
    struct node_sender address = {.principal = client.principal, .host = client.host};
    /* Inverted, so that the two differ even without a client id. */
    struct group_sender sender = {node_sender_application(&client),
                                  ~node_sender_application(&address)};
    group_shard_set_sender(coord_machine(s), group_id, sender);
    return coord_machine(s);
}

static bool fills_limit(const void *machine, int limit)
{
    return limit == GROUP_LIMIT_MEMORY && group_shard_sender_is_hoarding(machine);
}

/* ---- JoinGroup and SyncGroup ---- */

static void cancel(void *machine, struct coord_now now, uint64_t token, struct coord_effects *fx)
{
    group_shard_forget(machine, now, token, fx);
}

static void write_reply(struct kw_writer *w, int16_t version, const void *body)
{
    const struct group_reply *r = body;
    if (r->kind == GROUP_REPLY_SYNC) {
        kw_sync_group_response_write(w, version, &r->sync);
        return;
    }
    struct kw_join_group_response join = r->join;
    if (version >= 7 && join.error_code != KW_NONE)
        join.protocol_name = kw_str_null();
    kw_join_group_response_write(w, version, &join);
}

static void fail_reply(struct coord_reply *reply, enum kw_error error)
{
    struct group_reply *r = (struct group_reply *)reply;
    kw_join_group_response_init(&r->join);
    kw_sync_group_response_init(&r->sync);
    r->join.error_code = (int16_t)error;
    r->join.generation_id = -1;
    r->sync.error_code = (int16_t)error;
}

/* False: the request was rejected. */
static bool park(struct coord_shard *s, struct node_request *rq, struct group_caller *ret)
{
    *ret = (struct group_caller){
        .token = coord_park(s, rq),
        .version = rq->header.api_version,
        .client_id = rq->header.client_id.data != NULL ? rq->header.client_id : KW_STR(""),
        .client_host = kw_str_of(rq->client_host),
    };
    if (ret->token == 0)
        node_request_reject(rq, "out of memory");
    return ret->token != 0;
}

void coord_group_join(struct coord_shard *s, struct node_request *rq,
                      const struct kw_join_group_request *req)
{
    struct group_caller caller;
    struct coord_effects fx;
    if (!park(s, rq, &caller))
        return;
    coord_effects_init(&fx);
    group_shard_join(coord_group_for(s, rq, req->group_id), coord_time(s), &caller, req, &fx);
    coord_report_limit(s, &fx, rq);
    coord_submit(s, &fx);
}

void coord_group_sync(struct coord_shard *s, struct node_request *rq,
                      const struct kw_sync_group_request *req)
{
    struct group_caller caller;
    struct coord_effects fx;
    if (!park(s, rq, &caller))
        return;
    coord_effects_init(&fx);
    group_shard_sync(coord_machine(s), coord_time(s), &caller, req, &fx);
    coord_report_limit(s, &fx, rq);
    coord_submit(s, &fx);
}

static uint32_t expiry_delay_ms(const struct node *n)
{
    return n->config.offsets_retention_check_ms;
}

static int64_t refresh_retention(void *machine, const struct node *n)
{
    int64_t ms = node_default(n, META_DELETION_OFFSETS_MS);
    group_shard_set_retention(machine, (uint64_t)ms);
    return ms;
}

const struct coord_type coord_groups = {
    .name = "groups",
    .topic = NODE_OFFSETS_TOPIC,
    .key_type = 0,
    .shared_bytes = sizeof(struct group_memory),
    .memory_bytes = memory_bytes,
    .limits = limits,
    .fills_limit = fills_limit,
    .skips_pauses = true,
    .create = create,
    .destroy = destroy,
    .replay = replay,
    .replay_txn = replay_txn,
    .replay_marker = replay_marker,
    .no_op = no_op,
    .loaded = loaded,
    .deadline = deadline,
    .expiry_delay_ms = expiry_delay_ms,
    .refresh_retention = refresh_retention,
    .tick = tick,
    .metadata_changed = metadata_changed,
    .cancel = cancel,
    .write_reply = write_reply,
    .fail_reply = fail_reply,
};
