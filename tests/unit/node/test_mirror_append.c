/* A mirrored partition among whole brokers. The test takes the place of the fetcher: the mirror's
 * source cannot be reached. */
#include "broker/features/mirror/update.h"
#include "broker/features/import/append.h"
#include "broker/node/partition/offsets.h"
#include "broker/node/partition/inspect.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/cluster/unpack.h"
#include "replication/log/ranges.h"
#include "tests/unit/log/mirror_kit.h"
#include "tests/unit/node/scenario.h"

#define BILLION INT64_C(1000000000)
#define FOR_EVER "-1"
enum { NODES = 3, LIMIT_MS = 30000 };

static struct scenario s;
static struct mk_source source;

/* NULL while it is not open. */
static struct node_partition *replica(uint32_t node)
{
    struct node *n = sim_cluster_node(s.cluster, node);
    struct node_partition *p = n != NULL ? node_partition_find_named(n, KW_STR("orders"), 0) : NULL;
    return node_partition_is_open(p) ? p : NULL;
}

static bool is_led(struct scenario *unused)
{
    int32_t node = sim_cluster_leader(s.cluster, 0);
    return node >= 0 && replica((uint32_t)node) != NULL &&
           node_partition_role(replica((uint32_t)node)) == REP_LEADER;
}

static uint32_t leader_node(void)
{
    scenario_until(&s, is_led, LIMIT_MS, "the partition has a leader");
    return (uint32_t)sim_cluster_leader(s.cluster, 0);
}

static struct node_partition *leader(void)
{
    return replica(leader_node());
}

/* ---- the mirror's metadata ---- */

static void on_commanded(void *arg, const void *response)
{
    const struct kb_view *body = response;
    Kvorum__MirrorResponse *r = kvorum__mirror_response__unpack(NULL, body->size, body->data);
    ck_assert_ptr_nonnull(r);
    ck_assert_int_eq(r->error, KW_NONE);
    kvorum__mirror_response__free_unpacked(r, NULL);
}

static void command(Kvorum__MirrorRequest *rq)
{
    rq->name = kc_str("old");
    rq->has_timeout_ms = 1;
    rq->timeout_ms = 5000;
    ck_assert(scenario_call(&s, sim_cluster_controller(s.cluster) + 1, KW_API_KVORUM_MIRROR, rq,
                            on_commanded, NULL));
}

static void on_updated(void *arg, const Kvorum__MirrorUpdateResult *result)
{
    ck_assert_int_eq(result->error, KW_NONE);
    *(bool *)arg = true;
}

static void update(struct node *n, const Kvorum__MirrorUpdate *u)
{
    bool done = false;
    (void)node_mirror_update_send(node_root_task(n), u, on_updated, &done);
    ck_assert(sim_world_run_until_flag(s.world, &done, LIMIT_MS));
}

static void create_copy(const char *retention_ms)
{
    const char *settings[][2] = {{"retention.ms", retention_ms},
                                 {"max.message.bytes", "1000"},
                                 {"segment.bytes", "1048576"}};
    Kvorum__MirrorTopicUpdate__Config configs[3];
    Kvorum__MirrorTopicUpdate__Config *config_list[] = {configs, configs + 1, configs + 2};
    Kvorum__MirrorTopicUpdate topic = KVORUM__MIRROR_TOPIC_UPDATE__INIT;
    Kvorum__MirrorTopicUpdate *topic_list[] = {&topic};
    Kvorum__MirrorUpdate u = KVORUM__MIRROR_UPDATE__INIT;
    struct node *poller = sim_cluster_node(s.cluster, 0);
    const struct kb_uuid source_id = {{9, 9}};
    for (size_t i = 0; i < 3; i++) {
        kvorum__mirror_topic_update__config__init(&configs[i]);
        configs[i].name = kc_str(settings[i][0]);
        configs[i].value = kc_str(settings[i][1]);
    }
    topic.name = kc_str("orders");
    topic.has_source_topic_id = topic.has_partitions = topic.has_replication_factor = 1;
    topic.source_topic_id = kc_uuid_field(&source_id);
    topic.partitions = 1;
    topic.replication_factor = NODES;
    topic.configs = config_list;
    topic.n_configs = 3;
    u.has_mirror_id = 1;
    u.mirror_id = meta_mirror_find(poller->image, "old")->id;
    u.topics = topic_list;
    u.n_topics = 1;
    update(poller, &u);
}

static void start(uint64_t seed, const char *retention_ms)
{
    Kvorum__MirrorSettings settings = KVORUM__MIRROR_SETTINGS__INIT;
    Kvorum__MirrorRequest rq = KVORUM__MIRROR_REQUEST__INIT;
    scenario_begin(&s, seed, NODES);
    scenario_until(&s, scenario_all_running, LIMIT_MS, "the brokers run");
    (void)scenario_leader(&s);
    settings.source = kc_str("nowhere:9092");
    settings.source_cluster_id = kc_str("source");
    rq.action_case = KVORUM__MIRROR_REQUEST__ACTION_CREATE;
    rq.create = &settings;
    command(&rq);
    scenario_run_for(&s, 200);
    create_copy(retention_ms);
    scenario_until(&s, scenario_isr_full, LIMIT_MS, "the replicas are in sync");
    scenario_run_for(&s, 500);
}

static void finish(void)
{
    scenario_end(&s);
    mk_release(&source);
}

static bool is_writable(struct scenario *unused)
{
    struct node_partition *p = leader();
    Kvorum__MirrorPartitionUpdate item = KVORUM__MIRROR_PARTITION_UPDATE__INIT;
    Kvorum__MirrorPartitionUpdate *list[] = {&item};
    Kvorum__MirrorUpdate u = KVORUM__MIRROR_UPDATE__INIT;
    const struct meta_partition *m = meta_image_partition(node_partition_node(p)->image,
                                                          node_partition_topic_id(p), 0);
    if (!meta_mirror_needs_seal(m) || !node_mirror_seal(p))
        return !meta_topic_is_read_only(m->topic);
    item.has_topic_id = item.has_partition = item.has_leader_epoch = item.has_sealed = 1;
    item.topic_id = kc_uuid_field(node_partition_topic_id(p));
    item.leader_epoch = node_partition_leader_epoch(p);
    item.sealed = 1;
    u.partitions = list;
    u.n_partitions = 1;
    update(node_partition_node(p), &u);
    return false;
}

static void fail_over(void)
{
    Kvorum__MirrorRequest__Selection all = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    Kvorum__MirrorRequest rq = KVORUM__MIRROR_REQUEST__INIT;
    all.has_all = all.all = 1;
    rq.action_case = KVORUM__MIRROR_REQUEST__ACTION_FAILOVER;
    rq.failover = &all;
    command(&rq);
    scenario_until(&s, is_writable, LIMIT_MS, "the topic is writable");
}

/* ---- copying and reading ---- */

static void on_appended(struct node_mirror_append *op)
{
    *(bool *)op->user = true;
}

static void begin_append(struct node_mirror_append *op, bool *done, int64_t source_start,
                         size_t batches)
{
    struct node_partition *p = leader();
    int64_t offset = rep_log_end(node_partition_inspect(p).rep) > source_start
                         ? rep_log_end(node_partition_inspect(p).rep)
                         : source_start;
    struct kb_block *block = mk_fetch(&source, offset, batches);
    *done = false;
    *op = (struct node_mirror_append){.partition = p,
                                      .leader_epoch = node_partition_leader_epoch(p),
                                      .fetch_offset = offset,
                                      .block = block,
                                      .size = block->size,
                                      .source_start = source_start,
                                      .source_end = source.end_offset,
                                      .done = on_appended,
                                      .user = done};
    node_mirror_append(op);
    (void)kb_block_unref(block);
}

static enum node_mirror_result append(int64_t source_start, size_t batches)
{
    struct node_mirror_append op;
    bool done = false;
    begin_append(&op, &done, source_start, batches);
    ck_assert(sim_world_run_until_flag(s.world, &done, LIMIT_MS));
    return op.result;
}

static void copy_all(int64_t source_start)
{
    do
        ck_assert_int_eq(append(source_start, 2), NODE_MIRROR_OK);
    while (rep_log_end(node_partition_inspect(leader()).rep) < source.end_offset);
}

static void add(enum mk_kind kind, int64_t producer_id, int64_t gap)
{
    mk_add(&source, (struct mk_batch){.kind = kind, .producer_id = producer_id, .gap = gap});
}

static int64_t wanted_start;
static bool replicas_agree(struct scenario *unused)
{
    for (uint32_t i = 0; i < NODES; i++) {
        const struct node_partition *p = replica(i);
        if (p == NULL || node_partition_high_watermark(p) != source.end_offset ||
            log_start_offset(node_partition_log(p)) != wanted_start ||
            log_has_ranges(node_partition_log(p)))
            return false;
    }
    return scenario_whole(&s);
}

static void on_read(struct log_read *r, int result)
{
    ck_assert_int_eq(result, LOG_READ_OK);
    *(bool *)r->user = true;
}

/* Every replica has the source's batches from this offset on. */
static void expect_copies(int64_t start_offset)
{
    wanted_start = start_offset;
    scenario_until(&s, replicas_agree, LIMIT_MS, "all replicas have the copy");
    for (uint32_t i = 0; i < NODES; i++) {
        for (int64_t offset = start_offset; offset < source.end_offset;) {
            bool done = false;
            struct log_read r = {.offset = offset,
                                 .bound_offset = INT64_MAX,
                                 .max_bytes = 1,
                                 .min_one = true,
                                 .parsed = true,
                                 .done = on_read,
                                 .user = &done};
            if (node_partition_read_log(replica(i), &r) == LOG_READ_PENDING)
                ck_assert(sim_world_run_until_flag(s.world, &done, LIMIT_MS));
            ck_assert_uint_eq(r.records.count, 1);
            const struct kb_slice *slice = &r.records.slices[0];
            mk_expect_copy(&source, slice->block->data + slice->position, slice->size, &offset);
            kb_chain_release(&r.records);
        }
    }
}

struct fetched {
    int error;
    int64_t first_offset; /* -1: no batch */
    int64_t last_stable;
    int32_t aborted;
};

static void on_fetched(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    const struct kw_fetch_response_partition *p = &r->responses[0].partitions[0];
    *(struct fetched *)arg = (struct fetched){
        .error = p->error_code,
        .first_offset = p->records.size > 0 ? (int64_t)kb_get_be64(p->records.data) : -1,
        .last_stable = p->last_stable_offset,
        .aborted = p->aborted_transactions_count};
}

static struct fetched fetch_committed(int64_t offset)
{
    struct kw_fetch_request_partition p;
    struct kw_fetch_request_topic t = {
        .topic = KW_STR("orders"), .partitions = &p, .partitions_count = 1};
    struct kw_fetch_request rq;
    struct fetched f = {.error = -1};
    kw_fetch_request_partition_init(&p);
    kw_fetch_request_init(&rq);
    p.fetch_offset = offset;
    p.partition_max_bytes = rq.max_bytes = 1 << 20;
    rq.isolation_level = 1;
    rq.topics = &t;
    rq.topics_count = 1;
    sim_client_set_version(s.client, KW_API_FETCH, 12);
    ck_assert(scenario_call(&s, scenario_leader(&s), KW_API_FETCH, &rq, on_fetched, &f));
    return f;
}

static bool listed;
static void on_listed(struct node_list_offset_op *op)
{
    listed = true;
}

static int64_t list_offset(int64_t timestamp)
{
    struct node_list_offset_op op = {.partition = leader(),
                                     .timestamp = timestamp,
                                     .current_leader_epoch = -1,
                                     .done = on_listed};
    listed = false;
    node_list_offset(&op);
    ck_assert(sim_world_run_until_flag(s.world, &listed, LIMIT_MS));
    ck_assert_int_eq(op.error, KW_NONE);
    return op.offset;
}

static void restart(uint32_t node)
{
    sim_cluster_kill(s.cluster, node, true);
    scenario_run_for(&s, 3000);
    sim_cluster_start(s.cluster, node);
    scenario_run_for(&s, 1000);
    /* The client finds out that its connection is gone. */
    (void)scenario_call(&s, (int32_t)node + 1, KW_API_METADATA, &(struct kw_metadata_request){0},
                        NULL, NULL);
    scenario_until(&s, scenario_whole, LIMIT_MS, "the broker is back");
}

/* ---- the tests ---- */

START_TEST(gaps_and_large_batches__reach_all_replicas_through_leader_changes)
{
    const int64_t first = 5 * BILLION;
    start(1, FOR_EVER);
    source.end_offset = first;
    for (int round = 0; round < 3; round++) {
        add(MK_DATA, 1, 3); /* so each epoch begins with a gap */
        add(MK_EMPTY, 1, 0);
        add(MK_DATA, -1, 50000);
        mk_add(&source, (struct mk_batch){.producer_id = -1, .value_bytes = 1200000});
        add(MK_DATA, 1, 2 * BILLION * round);
        copy_all(first);
        expect_copies(first);
        restart(leader_node());
    }
    expect_copies(first);
    ck_assert_int_eq(list_offset(NODE_OFFSET_EARLIEST), first);
    ck_assert_int_eq(list_offset(0), first + 3);
    ck_assert_int_eq(list_offset(NODE_OFFSET_LATEST), source.end_offset);
    ck_assert_int_eq(fetch_committed(first + 100).first_offset, first + 50005);
    ck_assert_int_eq(fetch_committed(first - 1).error, KW_OFFSET_OUT_OF_RANGE);
    finish();
}
END_TEST

START_TEST(empty_source__gives_its_offset_to_all_replicas_for_good)
{
    start(2, FOR_EVER);
    uint32_t absent = scenario_bystander(&s);
    sim_cluster_kill(s.cluster, absent, true);
    scenario_run_for(&s, 3000);
    source.end_offset = 5 * BILLION;
    copy_all(5 * BILLION);
    scenario_run_for(&s, 1000);
    sim_cluster_start(s.cluster, absent);
    expect_copies(5 * BILLION);
    for (uint32_t i = 0; i < NODES; i++)
        restart(i);
    expect_copies(5 * BILLION);
    fail_over();
    ck_assert_int_eq(fetch_committed(5 * BILLION).error, KW_NONE);
    ck_assert_int_eq(scenario_produce(&s, "new"), KW_NONE);
    ck_assert_int_eq(s.base_offset, 5 * BILLION);
    finish();
}
END_TEST

START_TEST(append__waits_for_the_one_before_and_ends_with_its_epoch)
{
    struct node_mirror_append op;
    bool done = false;
    start(3, FOR_EVER);
    for (int i = 0; i < 4; i++)
        add(MK_DATA, -1, 1);
    uint32_t old = leader_node();
    scenario_isolate(&s, old, true);
    ck_assert_int_eq(append(0, 1), NODE_MIRROR_OK);
    begin_append(&op, &done, 0, 1);
    scenario_run_for(&s, 300);
    ck_assert(!done);
    ck_assert_int_eq(rep_log_end(node_partition_inspect(replica(old)).rep), 4);
    scenario_run_for(&s, 5000);
    ck_assert(done);
    ck_assert_int_eq(op.result, NODE_MIRROR_NOT_LEADER);
    ck_assert_uint_eq(op.appended_records, 1);
    copy_all(0);
    scenario_isolate(&s, old, false);
    expect_copies(0);
    ck_assert_int_eq(append(100, 1), NODE_MIRROR_SKIPS_RECORDS);
    expect_copies(0);
    finish();
}
END_TEST

static bool is_emptied(struct scenario *unused)
{
    for (uint32_t i = 0; i < NODES; i++) {
        if (node_partition_size_bytes(replica(i)) != 0)
            return false;
    }
    return true;
}

/* The records are from 1970. */
START_TEST(log_start__follows_the_source_until_the_topic_is_writable)
{
    start(4, "1000");
    for (int i = 0; i < 4; i++)
        add(MK_DATA, -1, 0);
    copy_all(0);
    uint64_t rounds_ms = 3 * (uint64_t)node_partition_node(leader())->config.retention_check_ms;
    scenario_run_for(&s, rounds_ms);
    expect_copies(0);
    node_mirror_follow_start(leader(), 2);
    expect_copies(2);
    node_mirror_follow_start(leader(), 4);
    scenario_until(&s, is_emptied, rounds_ms + LIMIT_MS, "what the source deleted is removed");
    add(MK_DATA, -1, 0);
    copy_all(4);
    expect_copies(4);
    fail_over();
    scenario_until(&s, is_emptied, rounds_ms + LIMIT_MS, "retention applies");
    finish();
}
END_TEST

/* Producer 0 has used sequence 0. Producer 1 has an open transaction at offset 10. */
static void copy_producers(void)
{
    add(MK_DATA, 0, 0);
    add(MK_TRANSACTIONAL, 1, 9);
    copy_all(0);
    expect_copies(0);
}

static void expect_new_producer(int64_t producer_id, int64_t offset)
{
    for (int repeat = 0; repeat < 2; repeat++) {
        ck_assert_int_eq(scenario_produce_sequence(&s, "new", producer_id, 0), KW_NONE);
        ck_assert_int_eq(s.base_offset, offset);
    }
}

START_TEST(seal__aborts_transactions_and_frees_producer_ids_on_every_replica)
{
    start(5, FOR_EVER);
    copy_producers();
    struct fetched f = fetch_committed(1); /* in the gap before the last stable offset */
    ck_assert_int_eq(f.error, KW_NONE);
    ck_assert_int_eq(f.first_offset, -1);
    ck_assert_int_eq(f.last_stable, 10);
    fail_over();
    add(MK_DATA, -1, 5);
    ck_assert_int_eq(append(0, 1), NODE_MIRROR_NOT_LEADER);
    ck_assert_int_eq(fetch_committed(1).aborted, 1);
    ck_assert_int_eq(fetch_committed(11).last_stable, 13);
    expect_new_producer(0, 13);
    ck_assert(!node_mirror_seal(leader()));
    restart(leader_node());
    expect_new_producer(0, 13);
    expect_new_producer(1, 14);
    sim_cluster_check_producers(s.cluster);
    finish();
}
END_TEST

static uint32_t winner;
static bool winner_has_left(struct scenario *unused)
{
    return !sim_cluster_in_isr(s.cluster, 0, winner);
}

static int remove_segment(void *arg, const char *name, enum kb_fs_type type)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/data/orders-0/%s", name);
    return strstr(name, ".log") != NULL && sim_disk_remove(arg, path) == 0;
}

/* The broker that led stays down. The third loses its log, so no replica is eligible. */
START_TEST(seal__is_repeated_after_an_unclean_election_has_lost_it)
{
    struct kw_elect_leaders_request rq = {
        .election_type = 1, .topic_partitions_count = -1, .timeout_ms = 2000};
    start(6, FOR_EVER);
    copy_producers();
    winner = scenario_bystander(&s);
    sim_env_freeze(sim_cluster_env(s.cluster, winner));
    scenario_until(&s, winner_has_left, LIMIT_MS, "the frozen replica leaves the ISR");
    fail_over();
    uint32_t loser = leader_node();
    uint32_t third = NODES - winner - loser;
    scenario_run_for(&s, 2500);
    sim_cluster_kill(s.cluster, loser, false);
    sim_cluster_kill(s.cluster, third, false);
    scenario_run_for(&s, 10);
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, third));
    while (sim_disk_list(disk, "/data/orders-0", false, remove_segment, disk) != 0)
        continue;
    sim_cluster_start(s.cluster, third);
    sim_env_thaw(sim_cluster_env(s.cluster, winner));
    scenario_run_for(&s, 5000);
    s.checks.unclean_asked = true;
    ck_assert(scenario_nobody_leads(&s));
    (void)scenario_leader(&s); /* the client learns the live brokers */
    ck_assert(scenario_call(&s, (int32_t)winner + 1, KW_API_ELECT_LEADERS, &rq, NULL, NULL));
    scenario_run_for(&s, 15000);
    ck_assert_uint_eq(leader_node(), winner);
    ck_assert_int_eq(fetch_committed(1).aborted, 1);
    expect_new_producer(0, 13);
    finish();
}
END_TEST

START_TEST(repair__restores_corrupt_batches_between_gaps)
{
    start(7, FOR_EVER);
    for (int i = 0; i < 5; i++)
        add(i == 2 ? MK_TRANSACTIONAL : MK_DATA, i, 100);
    add(MK_ABORT, 2, 100);
    copy_all(0);
    expect_copies(0);
    uint32_t node = scenario_bystander(&s);
    scenario_run_for(&s, 3000);
    sim_cluster_kill(s.cluster, node, true);
    scenario_run_for(&s, 100);
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, node));
    ck_assert_int_eq(sim_disk_flip_bit(disk, SCENARIO_LOG, source.batches[2].position + 7, 2), 0);
    sim_cluster_start(s.cluster, node);
    expect_copies(0);
    ck_assert_uint_eq(log_aborted(node_partition_log(replica(node)))->count, 1);
    finish();
}
END_TEST

UNIT_MAIN("node_mirror_append", gaps_and_large_batches__reach_all_replicas_through_leader_changes,
          empty_source__gives_its_offset_to_all_replicas_for_good,
          append__waits_for_the_one_before_and_ends_with_its_epoch,
          log_start__follows_the_source_until_the_topic_is_writable,
          seal__aborts_transactions_and_frees_producer_ids_on_every_replica,
          seal__is_repeated_after_an_unclean_election_has_lost_it,
          repair__restores_corrupt_batches_between_gaps)
