#include "tests/sim/groups/sim_share_run.h"

#include "broker/node/base/state.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/floor.h"
#include "proto/base/mem.h"
#include "tests/sim/groups/sim_share.h"
#include "tests/sim/txn/sim_txn_wire.h"

enum {
    SHARES_EVERY = 12, /* seeds */
    MEMBERS = 3,
    TICK_MS = 100,
    CRASH_TICKS = 100, /* per member, on average */
    REQUEST_MS = 1500,
    LIMIT_MS = 60000,
    ACCEPTED_MIN = 100,
    DEAD_LETTER_LEVEL = 2,
    LAST_PARTITION = SIM_SHARE_PARTITIONS - 1,
    RESOURCE_GROUP = 32,
};

static const struct sim_topics topics = {.topic = {{SIM_SHARE_QUEUE, SIM_SHARE_PARTITIONS},
                                                   {SIM_SHARE_DEAD_LETTERS, 1},
                                                   {"__consumer_offsets", 1},
                                                   {"__transaction_state", 1}},
                                         .count = 4};

struct sim_shares {
    struct sim_share_context x;
    struct kb_timer *timer;
    struct sim_client *admin;
    bool asking, read_committed;
    /* The queue lacks its last partition until the group has accepted this many records; 0 = it has
     * all from the start. */
    uint32_t grows_after;
    struct sim_share_producer *producer; /* NULL until everything is set up */
    struct sim_share_member *members[MEMBERS];
    /* After the faults. */
    bool drained, settled;
    int64_t starts[SIM_SHARE_PARTITIONS];
    uint32_t read_partition;
    int64_t read_offset;
};

bool sim_shares_wanted(uint64_t seed)
{
    return seed % SHARES_EVERY == 5;
}

void sim_shares_configure(struct node_config *config)
{
    config->share_session_ms = SIM_SHARE_SESSION_MS;
    /* A replaced coordinator may still respond for as long as a broker's session lasts, while its
     * successor's session for that member already runs. The broker's session is added, so that
     * members can rely on the rest. */
    config->share_session_ms += config->times.broker_session;
    config->share_heartbeat_ms = SIM_SHARE_HEARTBEAT_MS;
    config->share_lock_ms = SIM_SHARE_LOCK_MS;
    config->share_delivery_limit = SIM_SHARE_DELIVERY_LIMIT;
    config->share_locks_max = 30;
    config->share_state_partitions = 1;
}

/* One request at a time, to the leader of a partition or, while it has none, to any broker. */
static void ask(struct sim_shares *s, uint32_t partition, int16_t api_key, const void *request,
                sim_answer_fn *fn)
{
    if (s->asking)
        return;
    s->asking = true;
    sim_client_call(s->admin, sim_client_partition(s->admin, partition)->leader, api_key, request,
                    fn, s);
}

static void on_response(void *arg, const void *response)
{
    struct sim_shares *s = arg;
    s->asking = false;
    sim_client_refresh(s->admin);
}

/* ---- setting up ---- */

static bool is_finalized(const struct sim_shares *s)
{
    return sim_metadata_check_level(sim_cluster_metadata(s->x.cluster)) >= META_KVORUM_FLOOR;
}

static bool has_level(const struct meta_image *image)
{
    return meta_feature_finalized(image, META_FEATURE_SHARE) >= DEAD_LETTER_LEVEL;
}

static bool has_configs(const struct meta_image *image)
{
    return meta_group_config(image, SIM_SHARE_GROUP, strlen(SIM_SHARE_GROUP),
                             "share.auto.offset.reset") != NULL;
}

static bool starts_at_latest(const struct meta_image *image)
{
    return has_configs(image) &&
           strcmp(meta_group_config(image, SIM_SHARE_GROUP, strlen(SIM_SHARE_GROUP),
                                    "share.auto.offset.reset"),
                  "latest") == 0;
}

/* A node that is down catches up before it leads again. */
static bool all_images(const struct sim_shares *s, bool (*has)(const struct meta_image *))
{
    bool any = false;
    for (uint32_t i = 0; i < sim_cluster_nodes(s->x.cluster); i++) {
        const struct node *n = sim_cluster_node(s->x.cluster, i);
        if (n != NULL && (n->image == NULL || !has(n->image)))
            return false;
        any = any || n != NULL;
    }
    return any;
}

static void raise_level(struct sim_shares *s)
{
    struct kw_update_features_request_update update;
    struct kw_update_features_request rq = {
        .timeout_ms = 1000, .feature_updates = &update, .feature_updates_count = 1};
    kw_update_features_request_update_init(&update);
    update.feature = KW_STR("share.version");
    update.max_version_level = DEAD_LETTER_LEVEL;
    ask(s, 0, KW_API_UPDATE_FEATURES, &rq, on_response);
}

/* FindCoordinator creates the internal topics. */
static void create_topic(struct sim_shares *s, uint32_t partition)
{
    struct kw_find_coordinator_request find = {
        .key = KW_STR("any"), .key_type = (int8_t)(partition == SIM_SHARE_TXN_STATE)};
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("segment.ms"), KW_STR("4000")},
        {KW_STR("retention.ms"), KW_STR("-1")},
        {KW_STR("errors.deadletterqueue.group.enable"), KW_STR("true")}};
    const struct sim_topic *t = &topics.topic[partition == SIM_SHARE_DEAD];
    struct kw_create_topics_request_topic topic = {
        .name = kw_str_of(t->name),
        .num_partitions = t->partitions - (partition < SIM_SHARE_DEAD && s->grows_after > 0),
        .replication_factor = 3,
        .configs = configs,
        .configs_count = partition == SIM_SHARE_DEAD ? 3 : 2};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    if (partition <= SIM_SHARE_DEAD)
        ask(s, partition, KW_API_CREATE_TOPICS, &rq, on_response);
    else
        ask(s, partition, KW_API_FIND_COORDINATOR, &find, on_response);
}

static void set_configs(struct sim_shares *s, const char *offset_reset)
{
    struct kw_incremental_alter_configs_request_config configs[] = {
        {.name = KW_STR("share.auto.offset.reset"), .value = kw_str_of(offset_reset)},
        {.name = KW_STR("share.isolation.level"),
         .value = kw_str_of(s->read_committed ? "read_committed" : "read_uncommitted")},
        {.name = KW_STR("errors.deadletterqueue.topic.name"),
         .value = KW_STR(SIM_SHARE_DEAD_LETTERS)},
        {.name = KW_STR("errors.deadletterqueue.copy.record.enable"), .value = KW_STR("true")}};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_GROUP,
        .resource_name = KW_STR(SIM_SHARE_GROUP),
        .configs = configs,
        .configs_count = sizeof(configs) / sizeof(configs[0])};
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    ask(s, 0, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, on_response);
}

static bool exists(const struct sim_shares *s, uint32_t partition)
{
    return sim_client_partition(s->admin, partition)->replica_count > 0;
}

static bool set_up(struct sim_shares *s)
{
    uint32_t missing = 0;
    while (missing <= SIM_SHARE_TXN_STATE &&
           (exists(s, missing) || (missing == LAST_PARTITION && s->grows_after > 0)))
        missing++;
    if (!all_images(s, has_level))
        raise_level(s);
    else if (missing <= SIM_SHARE_TXN_STATE)
        create_topic(s, missing);
    else if (!all_images(s, has_configs))
        set_configs(s, "earliest");
    else
        return true;
    return false;
}

bool sim_shares_prepare(struct sim_shares *s)
{
    return s == NULL || !is_finalized(s) || set_up(s);
}

/* Adds the queue's last partition. The group first gets Kafka's default start, the latest offset,
 * so that only an added partition is read from its beginning. */
static void grow(struct sim_shares *s)
{
    struct kw_create_partitions_request_topic topic = {
        .name = KW_STR(SIM_SHARE_QUEUE), .count = SIM_SHARE_PARTITIONS, .assignments_count = -1};
    struct kw_create_partitions_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    if (exists(s, LAST_PARTITION) || sim_share_check_accepted(s->x.check) < s->grows_after)
        return;
    if (!all_images(s, starts_at_latest))
        set_configs(s, "latest");
    else
        ask(s, 0, KW_API_CREATE_PARTITIONS, &rq, on_response);
}

static void on_tick(void *arg)
{
    struct sim_shares *s = arg;
    kb_timer_arm(s->timer, TICK_MS);
    if (s->producer == NULL && is_finalized(s) && set_up(s)) {
        s->producer = sim_share_producer_new(&s->x);
    }
    if (s->producer != NULL && s->grows_after > 0)
        grow(s);
    for (uint32_t i = 0; s->producer != NULL && i < MEMBERS; i++) {
        if (s->members[i] == NULL)
            s->members[i] = sim_share_member_new(&s->x);
        else if (!s->x.calm && sim_share_draw(&s->x, 1, CRASH_TICKS) == 1)
            s->members[i] = sim_share_member_free(s->members[i]);
    }
}

void sim_shares_start(struct sim_shares *s)
{
    if (s != NULL)
        kb_timer_arm(s->timer, 0);
}

/* ---- after the faults ---- */

static bool has_stopped(struct sim_shares *s)
{
    return sim_share_check_accepted(s->x.check) >= ACCEPTED_MIN && exists(s, LAST_PARTITION) &&
           sim_share_producer_stop(s->producer);
}

static void on_offsets(void *arg, const void *response)
{
    struct sim_shares *s = arg;
    const struct kw_describe_share_group_offsets_response *rs = response;
    on_response(s, rs);
    if (rs == NULL || rs->groups[0].topics_count != 1 ||
        rs->groups[0].topics[0].partitions_count != SIM_SHARE_PARTITIONS)
        return;
    s->drained = true;
    for (uint32_t p = 0; p < SIM_SHARE_PARTITIONS; p++) {
        s->starts[p] = rs->groups[0].topics[0].partitions[p].start_offset;
        s->drained = s->drained && rs->groups[0].topics[0].partitions[p].lag == 0 &&
                     s->starts[p] >= sim_share_producer_end(s->producer, p);
    }
}

static bool is_drained(struct sim_shares *s)
{
    struct kw_describe_share_group_offsets_request_group group = {
        .group_id = KW_STR(SIM_SHARE_GROUP), .topics_count = -1};
    struct kw_describe_share_group_offsets_request rq = {.groups = &group, .groups_count = 1};
    if (!s->drained)
        ask(s, SIM_SHARE_OFFSETS, KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, &rq, on_offsets);
    return s->drained;
}

static void on_described(void *arg, const void *response)
{
    struct sim_shares *s = arg;
    const struct kw_share_group_describe_response *rs = response;
    uint32_t assigned = 0;
    on_response(s, rs);
    if (rs == NULL || rs->groups[0].members_count != MEMBERS)
        return;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        if (s->members[i] == NULL ||
            rs->groups[0].members[i].member_epoch != rs->groups[0].group_epoch)
            return;
        assigned |= sim_share_member_assigned(s->members[i]);
    }
    s->settled = assigned == (1U << SIM_SHARE_PARTITIONS) - 1;
}

static bool is_settled(struct sim_shares *s)
{
    struct kw_str group = KW_STR(SIM_SHARE_GROUP);
    struct kw_share_group_describe_request rq = {.group_ids = &group, .group_ids_count = 1};
    if (!s->settled)
        ask(s, SIM_SHARE_OFFSETS, KW_API_SHARE_GROUP_DESCRIBE, &rq, on_described);
    return s->settled;
}

static void on_fetched(void *arg, const void *response)
{
    struct sim_shares *s = arg;
    const struct kw_fetch_response *rs = response;
    struct kw_batches batches;
    struct kw_batch b;
    on_response(s, rs);
    if (sim_txn_error(s->admin, KW_API_FETCH, rs) != KW_NONE)
        return;
    const struct kw_fetch_response_partition *p = rs->responses[0].partitions;
    kw_batches_init(&batches, p->records.data, (size_t)p->records.size);
    while (kw_batches_next(&batches, &b) == KW_BATCHES_ONE) {
        sim_share_check_batch(s->x.check, s->read_partition, &b);
        s->read_offset = kw_batch_last_offset(&b) + 1;
    }
    /* Only after an empty fetch has waited: a new leader's high watermark may trail. */
    if (p->records.size == 0 && s->read_offset >= p->high_watermark) {
        s->read_partition++;
        s->read_offset = 0;
    }
}

static bool is_read(struct sim_shares *s)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition partition;
    struct kw_fetch_request_topic topic = {.partitions = &partition, .partitions_count = 1};
    uint32_t t = 0;
    if (s->read_partition > SIM_SHARE_DEAD)
        return true;
    kw_fetch_request_partition_init(&partition);
    sim_topics_split(&topics, s->read_partition, &t, &partition.partition);
    partition.fetch_offset = s->read_offset;
    partition.partition_max_bytes = 1 << 20;
    topic.topic = kw_str_of(topics.topic[t].name);
    topic.topic_id = sim_client_topic_id(s->admin, t);
    kw_fetch_request_init(&rq);
    rq.max_wait_ms = 2 * TICK_MS;
    rq.min_bytes = 1;
    rq.topics = &topic;
    rq.topics_count = 1;
    ask(s, s->read_partition, KW_API_FETCH, &rq, on_fetched);
    return false;
}

static bool await(struct sim_shares *s, bool (*done)(struct sim_shares *), enum sim_check_id id,
                  const char *what)
{
    for (uint64_t ms = 0; ms < LIMIT_MS && !done(s); ms += TICK_MS)
        sim_world_run_for(s->x.world, TICK_MS);
    return sim_check(s->x.checks, id, done(s), "%s within %d ms", what, LIMIT_MS);
}

static void stop_clients(struct sim_shares *s)
{
    s->timer = kb_timer_free(s->timer);
    s->producer = sim_share_producer_free(s->producer);
    for (uint32_t i = 0; i < MEMBERS; i++)
        s->members[i] = sim_share_member_free(s->members[i]);
}

void sim_shares_finish(struct sim_shares *s)
{
    if (s == NULL)
        return;
    s->x.calm = true;
    bool done = is_finalized(s) &&
                await(s, has_stopped, SIM_CHECK_LIVE, "too few records are accepted") &&
                await(s, is_drained, SIM_CHECK_S3, "the share group does not reach the end") &&
                await(s, is_settled, SIM_CHECK_S6, "the share group does not settle");
    stop_clients(s);
    if (done && await(s, is_read, SIM_CHECK_LIVE, "the queue cannot be read"))
        sim_share_check_final(s->x.check, s->starts);
    s->admin = sim_client_free(s->admin);
    sim_world_note(s->x.world, "share group: %u accepted", sim_share_check_accepted(s->x.check));
}

struct sim_shares *sim_shares_new(struct sim_world *w, struct sim_cluster *cluster,
                                  struct sim_checks *checks,
                                  const struct sim_client_options *client)
{
    struct sim_shares *s = kb_new(struct sim_shares);
    s->x = (struct sim_share_context){
        .world = w, .cluster = cluster, .checks = checks, .client = *client};
    s->x.client.topics = &topics;
    s->x.client.request_timeout_ms = REQUEST_MS;
    s->x.env = sim_env_kb(sim_world_add_env(w, "shares"));
    kb_prng_init(&s->x.prng, sim_world_seed(w) ^ UINT64_C(0x7368617265));
    s->read_committed = sim_share_draw(&s->x, 0, 2) != 0;
    if (sim_share_draw(&s->x, 0, 1) == 0)
        s->grows_after = sim_share_draw(&s->x, 1, ACCEPTED_MIN / 2);
    s->x.check = sim_share_check_new(checks, s->read_committed);
    s->timer = kb_timer_new(s->x.env, on_tick, s);
    s->admin = sim_client_new(s->x.env, &s->x.client);
    sim_client_set_version(s->admin, KW_API_FIND_COORDINATOR, 3);
    sim_client_set_version(s->admin, KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, 1);
    return s;
}

struct sim_shares *sim_shares_free(struct sim_shares *s)
{
    if (s == NULL)
        return NULL;
    stop_clients(s);
    (void)sim_client_free(s->admin);
    (void)sim_share_check_free(s->x.check);
    return kb_free(s);
}
