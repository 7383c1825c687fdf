#include "tests/sim/recovery/sim_majority_load.h"

#include "broker/node/base/state.h"
#include "proto/base/mem.h"
#include "tests/sim/sim_consumer.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_probe.h"
#include "tests/sim/sim_producer.h"
#include "tests/sim/txn/sim_txn_producer.h"

enum {
    TICK_MS = 200,
    TXN_TIMEOUT_MS = 2000,
    WRITERS = 2,
    ACKED_MIN = 20,
    COMMITS_MIN = 2,
    KEY_IDS = 12, /* a key is written by records within this distance, and then rests */
};
enum { IDEMPOTENT, ACKS_1, KEYED, LATE, PRODUCERS };

static const struct sim_topics keyed_topics = {.topic = {{"latest", 1}}, .count = 1};
static const struct sim_topics late_topics = {.topic = {{"grown", 2}, {"late", 1}}, .count = 2};
static const char *const writer_ids[WRITERS] = {"writer1", "writer2"};

struct sim_majority_load {
    struct sim_majority_load_options o;
    struct kb_env *env;
    struct kb_timer *timer;
    struct sim_client *admin;
    struct sim_history *history, *keyed_history, *late_history;
    struct sim_producer *producers[PRODUCERS];
    struct sim_consumer *consumer;
    int64_t first_offsets[SIM_REPLICAS_MAX]; /* of this history, by partition */
    struct sim_checks txn_checks;
    struct sim_txn_check *txns; /* NULL below the level of transactions */
    struct sim_txn_producer *writers[WRITERS];
    bool moved;
};

static uint32_t partitions(const struct sim_majority_load *l)
{
    return sim_topics_partitions(l->o.client.topics);
}

/* ---- topics ---- */

static void ignore_response(void *arg, const void *response)
{
}

static const struct meta_topic *find_topic(const struct sim_majority_load *l, const char *name)
{
    int32_t controller = sim_cluster_controller(l->o.cluster);
    const struct node *n = controller >= 0 ? sim_cluster_node(l->o.cluster, (uint32_t)controller)
                                           : NULL;
    return n != NULL ? meta_image_topic(n->image, name) : NULL;
}

/* True if it exists. */
static bool ensure_topic(struct sim_majority_load *l, const char *name, bool compacted)
{
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("segment.ms"), KW_STR("500")},
        {KW_STR("cleanup.policy"), KW_STR("compact")},
        {KW_STR("min.cleanable.dirty.ratio"), KW_STR("0.01")},
        {KW_STR("delete.retention.ms"), KW_STR("500")}};
    struct kw_create_topics_request_topic topic = {.name = kw_str_of(name),
                                                   .num_partitions = 1,
                                                   .replication_factor = 3,
                                                   .configs = configs,
                                                   .configs_count = compacted ? 4 : 0};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    if (find_topic(l, name) != NULL)
        return true;
    sim_client_call(l->admin, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, ignore_response, NULL);
    return false;
}

bool sim_majority_load_prepare(struct sim_majority_load *l)
{
    struct kw_find_coordinator_request rq = {.key = KW_STR("any"), .key_type = 1};
    bool ready = ensure_topic(l, "latest", true);
    ready &= ensure_topic(l, "grown", false);
    if (l->txns == NULL)
        return ready;
    for (uint32_t t = 0; t < SIM_TXN_DATA_TOPICS; t++)
        ready &= ensure_topic(l, sim_txn_topics.topic[t].name, t == SIM_TXN_COMPACTED);
    if (find_topic(l, sim_txn_topics.topic[SIM_TXN_STATE].name) != NULL)
        return ready;
    sim_client_call(l->admin, SIM_ANY_BROKER, KW_API_FIND_COORDINATOR, &rq, ignore_response, NULL);
    return false;
}

static void move_replica(struct sim_majority_load *l)
{
    uint32_t brokers = sim_cluster_brokers(l->o.cluster);
    uint64_t first = kb_env_random_u64(l->env) % brokers;
    int32_t ids[3];
    for (uint32_t i = 0; i < 3; i++)
        ids[i] = (int32_t)((first + i) % brokers) + 1;
    struct kw_alter_partition_reassignments_request_partition partition = {.replicas = ids,
                                                                           .replicas_count = 3};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = KW_STR("grown"), .partitions = &partition, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request rq = {.timeout_ms = 1000,
                                                          .allow_replication_factor_change = true,
                                                          .topics = &topic,
                                                          .topics_count = 1};
    sim_client_call(l->admin, SIM_ANY_BROKER, KW_API_ALTER_PARTITION_REASSIGNMENTS, &rq,
                    ignore_response, NULL);
}

static void change_topics(struct sim_majority_load *l)
{
    struct kw_create_partitions_request_topic topic = {
        .name = KW_STR("grown"), .count = 2, .assignments_count = -1};
    struct kw_create_partitions_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    const struct meta_topic *grown = find_topic(l, "grown");
    if (grown == NULL)
        return;
    (void)ensure_topic(l, "late", false);
    if (grown->partitions_count < 2) {
        sim_client_call(l->admin, SIM_ANY_BROKER, KW_API_CREATE_PARTITIONS, &rq, ignore_response,
                        NULL);
    } else if (!l->moved) {
        l->moved = true;
        move_replica(l);
    }
}

/* ---- producers and the consumer ---- */

static void on_ack(void *arg, const struct sim_ack *ack)
{
    struct sim_majority_load *l = arg;
    if (ack->acks == -1)
        sim_survivor_check_ack(l->o.records, l->o.client.topics, ack);
    if (ack->acks == -1 ||
        sim_cluster_leads(l->o.cluster, ack->partition, ack->broker, ack->leader_epoch))
        sim_replica_check_ack(sim_cluster_replicas(l->o.cluster), ack->partition, ack->first_offset,
                              ack->last_offset, ack->acks, ack->batch);
}

static void on_identity(void *arg, int64_t producer_id, int16_t producer_epoch)
{
    struct sim_majority_load *l = arg;
    sim_history_identity(l->history, producer_id);
    if (l->o.recovered)
        sim_issued_check_producer(l->o.issued, producer_id);
}

/* Keys rest after a while, so a value that a replica has lost is not replaced by chance. */
static bool fill_keyed(void *arg, uint64_t id, struct kb_buf *key, struct kb_buf *value)
{
    const struct sim_majority_load *l = arg;
    uint64_t dice = id * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    kb_buf_printf(key, "%s%llu", l->o.host, (unsigned long long)((id + dice % KEY_IDS) / 4));
    if (dice / KEY_IDS % 5 == 0)
        return false;
    sim_history_value(id, value);
    return true;
}

static void start_producer(struct sim_majority_load *l, uint32_t which)
{
    struct sim_producer_options o = {.client = l->o.client,
                                     .history = l->history,
                                     .checks = l->o.checks,
                                     .number = which,
                                     .acks = which == ACKS_1 ? 1 : -1,
                                     .idempotent = which == IDEMPOTENT || which == KEYED,
                                     .interval_ms_min = 30,
                                     .interval_ms_max = which == IDEMPOTENT ? 120 : 250,
                                     .records_max = 3,
                                     .on_identity = on_identity,
                                     .on_ack = which <= ACKS_1 ? on_ack : NULL,
                                     .on_ack_arg = l};
    if (which == KEYED) {
        o.client.topics = &keyed_topics;
        o.history = l->keyed_history;
        o.fill = fill_keyed;
    } else if (which == LATE) {
        o.client.topics = &late_topics;
        o.history = l->late_history;
    }
    l->producers[which] = sim_producer_new(l->env, &o);
}

static void on_record(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
    sim_history_read(((struct sim_majority_load *)arg)->history, 1, partition, offset, value);
}

/* The consumer reads only what this history writes. sim_survivor_check covers the older records. */
static void start_consumer(struct sim_majority_load *l)
{
    struct sim_consumer_options o = {.client = l->o.client,
                                     .checks = l->o.checks,
                                     .number = 1,
                                     .max_wait_ms = 200,
                                     .assigned = true,
                                     .starts = l->o.starts,
                                     .on_record = on_record,
                                     .arg = l};
    l->consumer = sim_consumer_new(l->env, &o);
    for (uint32_t p = 0; p < partitions(l); p++) {
        int32_t leader = sim_cluster_leader(l->o.cluster, p);
        KB_ASSERT(leader >= 0);
        l->first_offsets[p] = sim_replica_check_end(sim_cluster_replicas(l->o.cluster),
                                                    (uint32_t)leader, p);
        sim_consumer_assign(l->consumer, p, l->first_offsets[p]);
    }
}

/* ---- transactions ---- */

/* The checker has no history of the logs here, so it cannot find the decision of a commit. */
static void on_txn_failure(void *arg, enum sim_check_id id, const char *text)
{
    if (id != SIM_CHECK_T3)
        sim_check(((struct sim_majority_load *)arg)->o.checks, id, false, "%s", text);
}

static void on_tick(void *arg)
{
    struct sim_majority_load *l = arg;
    kb_timer_arm(l->timer, TICK_MS);
    if (l->producers[LATE] != NULL)
        change_topics(l);
    for (uint32_t i = 0; i < WRITERS && l->txns != NULL; i++) {
        struct sim_txn_producer_options o = {.client = l->o.client,
                                             .check = l->txns,
                                             .id = writer_ids[i],
                                             .timeout_ms = TXN_TIMEOUT_MS};
        o.client.topics = &sim_txn_topics;
        if (l->writers[i] != NULL && sim_txn_producer_is_fenced(l->writers[i]))
            l->writers[i] = sim_txn_producer_free(l->writers[i]);
        if (l->writers[i] == NULL)
            l->writers[i] = sim_txn_producer_new(l->env, &o);
    }
}

/* ---- phases ---- */

struct sim_majority_load *sim_majority_load_new(const struct sim_majority_load_options *options)
{
    struct sim_majority_load *l = kb_new(struct sim_majority_load);
    l->o = *options;
    l->env = sim_env_kb(sim_world_add_env(options->world, options->host));
    l->timer = kb_timer_new(l->env, on_tick, l);
    l->admin = sim_client_new(l->env, &options->client);
    sim_client_set_version(l->admin, KW_API_FIND_COORDINATOR, 3);
    l->history = sim_history_new(options->checks, partitions(l));
    l->keyed_history = sim_history_new(options->checks, sim_topics_partitions(&keyed_topics));
    l->late_history = sim_history_new(options->checks, sim_topics_partitions(&late_topics));
    l->txn_checks.on_failure = on_txn_failure;
    l->txn_checks.arg = l;
    l->txns = sim_txn_check_new(&l->txn_checks);
    return l;
}

void sim_majority_load_start(struct sim_majority_load *l)
{
    for (uint32_t i = 0; i < LATE; i++)
        start_producer(l, i);
    if (l->o.recovered)
        start_consumer(l);
    kb_timer_arm(l->timer, 0);
}

void sim_majority_load_start_stale(struct sim_majority_load *l, uint32_t unreachable)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(l->o.cluster); i++) {
        if ((unreachable >> i & 1) != 0)
            sim_net_cut(sim_env_host(sim_env_of(l->env)), sim_cluster_host(l->o.cluster, i));
    }
    start_producer(l, IDEMPOTENT);
    start_producer(l, KEYED);
}

void sim_majority_load_change_topics(struct sim_majority_load *l)
{
    start_producer(l, LATE);
}

bool sim_majority_load_did_enough(const struct sim_majority_load *l)
{
    return l->moved && sim_history_acked(l->history) >= ACKED_MIN &&
           sim_history_acked(l->keyed_history) >= ACKED_MIN &&
           sim_history_acked(l->late_history) >= ACKED_MIN &&
           (l->txns == NULL || sim_txn_check_commits(l->txns) >= COMMITS_MIN);
}

static void end_writers(struct sim_majority_load *l)
{
    kb_timer_cancel(l->timer);
    for (uint32_t i = 0; i < WRITERS; i++)
        l->writers[i] = sim_txn_producer_free(l->writers[i]);
}

bool sim_majority_load_drain(struct sim_majority_load *l)
{
    struct sim_replica_check *replicas = sim_cluster_replicas(l->o.cluster);
    bool drained = true;
    end_writers(l);
    for (uint32_t i = 0; i < PRODUCERS; i++) {
        sim_producer_stop(l->producers[i]);
        drained &= sim_producer_is_idle(l->producers[i]);
    }
    for (uint32_t p = 0; p < partitions(l) && drained; p++)
        drained = sim_consumer_position(l->consumer, p) == sim_replica_check_first_end(replicas, p);
    return drained;
}

void sim_majority_load_end(struct sim_majority_load *l)
{
    end_writers(l);
    for (uint32_t i = 0; i < PRODUCERS; i++)
        l->producers[i] = sim_producer_free(l->producers[i]);
    l->consumer = sim_consumer_free(l->consumer);
    l->admin = sim_client_free(l->admin);
}

static void on_final(void *arg, uint32_t partition, int64_t offset, struct kb_view value)
{
    struct sim_majority_load *l = arg;
    if (offset >= l->first_offsets[partition])
        sim_history_final(l->history, "the first replica's disk", partition, offset, value);
}

void sim_majority_load_judge(struct sim_majority_load *l)
{
    struct sim_replica_check *replicas = sim_cluster_replicas(l->o.cluster);
    for (uint32_t p = 0; p < partitions(l); p++) {
        for (uint32_t i = 0; i < sim_cluster_nodes(l->o.cluster); i++) {
            int64_t start = sim_replica_check_start(replicas, i, p); /* retention moves it */
            l->first_offsets[p] = start > l->first_offsets[p] ? start : l->first_offsets[p];
        }
        sim_history_final_start(l->history, p, l->first_offsets[p]);
    }
    sim_replica_check_on_scan(replicas, NULL, NULL);
    sim_replica_check_final(replicas, on_final, l);
    for (uint32_t p = 0; p < partitions(l); p++)
        sim_history_final_end(l->history, "the first replica's disk", p,
                              sim_replica_check_first_end(replicas, p));
    sim_history_judge(l->history);
}

struct sim_majority_load *sim_majority_load_free(struct sim_majority_load *l)
{
    if (l == NULL)
        return NULL;
    sim_majority_load_end(l);
    (void)kb_timer_free(l->timer);
    (void)sim_history_free(l->history);
    (void)sim_history_free(l->keyed_history);
    (void)sim_history_free(l->late_history);
    (void)sim_txn_check_free(l->txns);
    return kb_free(l);
}
