/* Replicas move between whole brokers, with and without throttles, and consumers read from
 * followers. All times are simulated. Replica lists are strings of digits. */
#include "coordinator/metadata/config/dynamic_config.h"
#include "tests/unit/api/calls.h"
#include "tests/unit/unit.h"

enum { WAIT_MS = 30000, RATE = 50000 };

static const char *const RATES[] = {META_LEADER_THROTTLED_RATE, META_FOLLOWER_THROTTLED_RATE};
static const char *const LISTS[] = {"leader.replication.throttled.replicas",
                                    "follower.replication.throttled.replicas"};
static struct scenario s;

static void on_altered(void *arg, const void *response)
{
    const struct kw_alter_partition_reassignments_response *r = response;
    s.errors[0] = r->responses[0].partitions[0].error_code;
}

/* target NULL cancels. */
static int start_move(const char *name, const char *target)
{
    int32_t ids[3];
    struct kw_alter_partition_reassignments_request_partition p = {
        .replicas = target != NULL ? ids : NULL,
        .replicas_count = target != NULL ? (int32_t)strlen(target) : -1};
    for (size_t i = 0; target != NULL && target[i] != '\0'; i++)
        ids[i] = target[i] - '0';
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = kw_str_of(name), .partitions = &p, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request rq = {.timeout_ms = 8000,
                                                          .allow_replication_factor_change = true,
                                                          .topics = &topic,
                                                          .topics_count = 1};
    ck_assert(scenario_call(&s, 1, KW_API_ALTER_PARTITION_REASSIGNMENTS, &rq, on_altered, NULL));
    return s.errors[0];
}

static void on_listed(void *arg, const void *response)
{
    const struct kw_list_partition_reassignments_response *r = response;
    ck_assert_int_eq(r->error_code, KW_NONE);
    *(int32_t *)arg = r->topics_count;
}

static bool nothing_moves(struct scenario *scenario)
{
    struct kw_list_partition_reassignments_request rq = {.timeout_ms = 8000, .topics_count = -1};
    int32_t count = -1;
    ck_assert(
        scenario_call(scenario, 1, KW_API_LIST_PARTITION_REASSIGNMENTS, &rq, on_listed, &count));
    return count == 0;
}

static void move(const char *name, const char *target)
{
    ck_assert_int_eq(start_move(name, target), KW_NONE);
    scenario_until(&s, nothing_moves, WAIT_MS, "the move completes");
    scenario_run_for(&s, 500);
}

static void on_configured(void *arg, const void *response)
{
    const struct kw_incremental_alter_configs_response *r = response;
    ck_assert_int_eq(r->responses[0].error_code, KW_NONE);
}

static void set_broker_config(const char *broker, const char *name, const char *value)
{
    struct kw_incremental_alter_configs_request_config config = {
        .name = kw_str_of(name), .value = kw_str_of(value), .config_operation = value == NULL};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = META_RESOURCE_BROKER,
        .resource_name = kw_str_of(broker),
        .configs = &config,
        .configs_count = 1};
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    ck_assert(scenario_call(&s, 1, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, on_configured, NULL));
}

static void fill(const char *topic, int32_t leader, int batches, size_t size)
{
    static const char value[RATE];
    struct kb_block *batch = call_batch(&s, KW_CODEC_NONE, value, size);
    struct call c = {.api = KW_API_PRODUCE, .broker = leader, .topic = topic, .batch = batch};
    for (int i = 0; i < batches; i++)
        ck_assert_int_eq(call_run(&s, c), KW_NONE);
    (void)kb_block_unref(batch);
}

static int count_log(void *arg, const char *name, enum kb_fs_type type)
{
    *(int *)arg += strncmp(name, "orders-0", 8) == 0;
    return 0;
}

/* Stray and half-deleted ones count too. */
static int logs_on(int32_t broker)
{
    int count = 0;
    ck_assert_int_eq(sim_disk_list(call_disk(&s, broker), "/data", false, count_log, &count), 0);
    return count;
}

static int64_t end_on(int32_t broker)
{
    return node_partition_log_end(call_partition(&s, broker, "orders"));
}

static uint64_t now_ms(void)
{
    return sim_world_now_us(s.world) / 1000;
}

static void begin_on_broker_1(uint64_t seed)
{
    scenario_start(&s, seed);
    move("orders", "1");
}

START_TEST(move__copies_the_log_and_deletes_the_old_one)
{
    begin_on_broker_1(1);
    fill("orders", 1, 10, 100);
    move("orders", "2");
    ck_assert_int_eq(logs_on(1) + logs_on(3), 0);
    struct call stale = {.api = KW_API_PRODUCE, .broker = 1, .topic = "orders"};
    ck_assert_int_eq(call_run(&s, stale), KW_NOT_LEADER_OR_FOLLOWER);
    fill("orders", 2, 1, 100);
    set_broker_config("2", META_CORDONED_LOG_DIRS, "*");
    move("orders", "123"); /* a cordoned broker may keep its replica, but not get one */
    move("orders", "13");
    ck_assert_int_eq(start_move("orders", "123"), KW_INVALID_REPLICA_ASSIGNMENT);
    ck_assert_int_eq(end_on(1), 11);
    scenario_end(&s);
}
END_TEST

/* The journal still has entries of the deleted log when the power fails. */
START_TEST(replica__is_added_again_while_its_log_is_removed)
{
    begin_on_broker_1(2);
    move("orders", "123");
    for (int round = 1; round <= 6; round++) {
        fill("orders", 1, 3, 100);
        ck_assert_int_eq(start_move("orders", "12"), KW_NONE);
        ck_assert_int_eq(start_move("orders", "123"), KW_NONE);
        scenario_run_for(&s, (uint64_t)round * 40);
        if (round > 1)
            sim_cluster_kill(s.cluster, 2, true);
        scenario_run_for(&s, 10);
        sim_cluster_start(s.cluster, 2);
        scenario_run_for(&s, 5000);
        ck_assert(nothing_moves(&s));
        ck_assert_int_eq(end_on(3), (int64_t)round * 3);
        sim_cluster_compare(s.cluster);
    }
    scenario_end(&s);
}
END_TEST

START_TEST(returning_broker__deletes_a_moved_log_unless_records_were_lost)
{
    for (int unclean = 0; unclean < 2; unclean++) {
        scenario_start(&s, 3);
        move("orders", unclean ? "3" : "32");
        fill("orders", scenario_leader(&s), 3, 100);
        sim_cluster_kill(s.cluster, 2, false);
        scenario_run_for(&s, 3000);
        ck_assert_int_eq(start_move("orders", "12"), KW_NONE);
        int32_t index = 0;
        struct kw_elect_leaders_request_topic_partition topic = {
            .topic = KW_STR("orders"), .partitions = &index, .partitions_count = 1};
        struct kw_elect_leaders_request rq = {.election_type = 1,
                                              .topic_partitions = &topic,
                                              .topic_partitions_count = 1,
                                              .timeout_ms = 5000};
        s.checks.unclean_asked = unclean;
        ck_assert(scenario_call(&s, 1, KW_API_ELECT_LEADERS, &rq, NULL, NULL));
        scenario_until(&s, nothing_moves, WAIT_MS, "the move completes");
        sim_cluster_start(s.cluster, 2);
        scenario_until(&s, scenario_all_running, WAIT_MS, "the broker returns");
        scenario_run_for(&s, 1000);
        ck_assert_ptr_null(call_partition(&s, 3, "orders"));
        ck_assert_int_eq(logs_on(3), unclean);
        scenario_end(&s);
    }
}
END_TEST

/* One leader feeds two followers, one follower reads from two leaders, and then both throttles
 * apply. Batches are smaller or larger than a reservation. */
START_TEST(throttle__holds_the_rate_of_a_broker)
{
    static const char *const topics[] = {"orders", "other"};
    static const char *const from[][2] = {{"1", "1"}, {"1", "2"}, {"1", "1"}};
    static const char *const to[][2] = {{"2", "3"}, {"3", "3"}, {"3", "3"}};
    for (int run = 0; run < 6; run++) {
        int shape = run % 3;
        int size = run < 3 ? RATE / 25 : RATE / 2;
        uint64_t bytes = 0;
        scenario_start(&s, 4);
        ck_assert_int_eq(scenario_create(&s, "other"), KW_NONE);
        for (int i = 0; i < 2; i++) {
            int32_t leader = from[shape][i][0] - '0';
            move(topics[i], from[shape][i]);
            fill(topics[i], leader, 6 * RATE / size, (size_t)size);
            bytes += node_partition_size_bytes(call_partition(&s, leader, topics[i]));
            scenario_set_config(&s, topics[i], LISTS[0], "0:1");
            scenario_set_config(&s, topics[i], LISTS[1], "0:2,0:3");
            if (shape == i || shape == 2)
                set_broker_config(i == 0 ? "1" : "3", RATES[i], "50000");
        }
        uint64_t began_ms = now_ms();
        for (int i = 0; i < 2; i++)
            ck_assert_int_eq(start_move(topics[i], to[shape][i]), KW_NONE);
        scenario_until(&s, nothing_moves, WAIT_MS, "the moves complete");
        int percent = (int)(bytes * 1000 * 100 / RATE / (now_ms() - began_ms));
        ck_assert_msg(percent >= 85 && percent <= 115, "run %d: %d %% of the rate", run, percent);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(throttle__does_not_hold_producers_back)
{
    for (int side = 0; side < 2; side++) {
        begin_on_broker_1(5);
        fill("orders", 1, 60, RATE / 10);
        scenario_set_config(&s, "orders", LISTS[side], "*");
        set_broker_config("", RATES[side], "50000");
        ck_assert_int_eq(start_move("orders", "12"), KW_NONE);
        for (int i = 0; i < 100; i++) { /* at half the rate, and in the end far above it */
            uint64_t began_ms = now_ms();
            fill("orders", 1, 1, i < 90 ? RATE / 10 : RATE);
            ck_assert_uint_lt(now_ms() - began_ms, 500);
            scenario_run_for(&s, 200);
        }
        ck_assert(nothing_moves(&s));
        scenario_end(&s);
    }
}
END_TEST

START_TEST(throttle__ends_with_its_rate_its_list_or_the_move)
{
    for (int run = 0; run < 6; run++) {
        int side = run % 2;
        begin_on_broker_1(6);
        fill("orders", 1, 5, 1000);
        scenario_set_config(&s, "orders", LISTS[side], "*");
        set_broker_config("", RATES[side], "1");
        ck_assert_int_eq(start_move("orders", "2"), KW_NONE);
        scenario_run_for(&s, 2000);
        ck_assert_int_eq(end_on(2), 1);
        if (run < 2)
            set_broker_config("", RATES[side], NULL);
        else if (run < 4)
            scenario_set_config(&s, "orders", LISTS[side], "10:1,0:11,10:2,0:22");
        else
            ck_assert_int_eq(start_move("orders", NULL), KW_NONE);
        scenario_run_for(&s, 1000);
        ck_assert(nothing_moves(&s));
        ck_assert_int_eq(logs_on(2), run < 4);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(throttle__without_a_list_spares_a_restarted_replica)
{
    for (int side = 0; side < 2; side++) {
        begin_on_broker_1(8);
        move("orders", "12");
        sim_cluster_kill(s.cluster, 2, false);
        scenario_run_for(&s, 5000);
        fill("orders", 1, 5, 1000);
        set_broker_config("", RATES[side], "1");
        ck_assert_int_eq(start_move("orders", "123"), KW_NONE);
        sim_cluster_start(s.cluster, 2);
        scenario_run_for(&s, 5000);
        ck_assert_int_eq(end_on(2), 5);
        ck_assert_int_eq(end_on(3), 1);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(list__works_without_a_quorum)
{
    begin_on_broker_1(7);
    sim_cluster_kill(s.cluster, 2, false);
    ck_assert_int_eq(start_move("orders", "13"), KW_NONE);
    sim_cluster_kill(s.cluster, 1, false);
    scenario_run_for(&s, 3000);
    ck_assert(!nothing_moves(&s));
    ck_assert_int_eq(start_move("orders", NULL), KW_REQUEST_TIMED_OUT);
    scenario_end(&s);
}
END_TEST

static void on_log_dir(void *arg, const void *response)
{
    const struct kw_alter_replica_log_dirs_response *r = response;
    s.errors[0] = r->results[0].partitions[0].error_code;
}

static int alter_log_dir(int32_t broker, const char *path, int32_t index)
{
    struct kw_alter_replica_log_dirs_request_topic topic = {
        .name = KW_STR("orders"), .partitions = &index, .partitions_count = 1};
    struct kw_alter_replica_log_dirs_request_dir dir = {
        .path = kw_str_of(path), .topics = &topic, .topics_count = 1};
    struct kw_alter_replica_log_dirs_request rq = {.dirs = &dir, .dirs_count = 1};
    ck_assert(scenario_call(&s, broker, KW_API_ALTER_REPLICA_LOG_DIRS, &rq, on_log_dir, NULL));
    return s.errors[0];
}

START_TEST(alter_log_dirs__accepts_only_the_one_directory)
{
    begin_on_broker_1(8);
    ck_assert_int_eq(alter_log_dir(1, "/data", 0), KW_NONE);
    ck_assert_int_eq(alter_log_dir(1, "/other", 0), KW_LOG_DIR_NOT_FOUND);
    ck_assert_int_eq(alter_log_dir(1, "/data", 1), KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(alter_log_dir(2, "/data", 0), KW_REPLICA_NOT_AVAILABLE);
    scenario_end(&s);
}
END_TEST

static void on_fetched(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    ck_assert_ptr_nonnull(r);
    *(struct kw_fetch_response_partition *)arg = r->responses[0].partitions[0];
}

/* Only the result's numbers are valid. */
static struct kw_fetch_response_partition fetch(int32_t broker, const char *rack, int64_t offset)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition p;
    struct kw_fetch_request_topic topic = {
        .topic = KW_STR("orders"), .partitions = &p, .partitions_count = 1};
    struct kw_fetch_response_partition result = {0};
    kw_fetch_request_init(&rq);
    kw_fetch_request_partition_init(&p);
    p.fetch_offset = offset;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.rack_id = kw_str_of(rack);
    sim_client_set_version(s.client, KW_API_FETCH, 12);
    ck_assert(scenario_call(&s, broker, KW_API_FETCH, &rq, on_fetched, &result));
    return result;
}

static bool create_orders(struct scenario *scenario)
{
    return scenario_all_running(scenario) && scenario_create(scenario, "orders") == KW_NONE;
}

START_TEST(nearest__serves_committed_records_while_in_sync)
{
    scenario_begin(&s, 9, 3);
    for (int32_t id = 1; id <= 3; id++)
        call_node(&s, id)->config.rack = kb_strdup(id == 3 ? "far" : "near");
    scenario_until(&s, create_orders, WAIT_MS, "the topic is created");
    /* The client may have met the cluster before broker 1 was unfenced. */
    sim_client_refresh(s.client);
    scenario_run_for(&s, 500);
    move("orders", "1");
    move("orders", "123");
    fill("orders", 1, 3, 100);
    scenario_run_for(&s, 100);
    ck_assert_int_eq(fetch(1, "far", 0).preferred_read_replica, -1);
    call_node(&s, 1)->config.rack_aware_fetch = true;
    ck_assert_int_eq(fetch(1, "far", 0).preferred_read_replica, 3);
    ck_assert_int_le(fetch(1, "far", 0).records.size, 0);
    ck_assert_int_eq(fetch(1, "near", 0).preferred_read_replica, -1);
    ck_assert_int_gt(fetch(1, "unknown", 0).records.size, 0);
    ck_assert_int_eq(fetch(1, "far", 9).error_code, KW_OFFSET_OUT_OF_RANGE);
    ck_assert_int_gt(fetch(3, "far", 2).records.size, 0);
    ck_assert_int_eq(fetch(3, "far", 9).error_code, KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(fetch(3, "far", -1).error_code, KW_OFFSET_OUT_OF_RANGE);
    ck_assert_int_gt(fetch(3, "", 0).records.size, 0);

    sim_disk_stall(call_disk(&s, 2), 600);
    struct call uncommitted = {
        .api = KW_API_PRODUCE, .broker = 1, .topic = "orders", .no_acks = true};
    call_send(&s, s.client, &uncommitted);
    scenario_run_for(&s, 100);
    ck_assert_int_eq(end_on(3), 4);
    ck_assert_int_le(fetch(3, "far", 3).records.size, 0);
    ck_assert_int_eq(fetch(3, "far", 4).error_code, KW_NONE);
    scenario_run_for(&s, 1000);
    ck_assert_int_gt(fetch(3, "far", 3).records.size, 0);

    scenario_isolate(&s, 2, true);
    scenario_run_for(&s, 1200);
    ck_assert_int_eq(fetch(3, "far", 0).error_code, KW_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(fetch(1, "far", 0).preferred_read_replica, -1);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("reassign", move__copies_the_log_and_deletes_the_old_one,
          replica__is_added_again_while_its_log_is_removed,
          returning_broker__deletes_a_moved_log_unless_records_were_lost,
          throttle__holds_the_rate_of_a_broker, throttle__does_not_hold_producers_back,
          throttle__ends_with_its_rate_its_list_or_the_move,
          throttle__without_a_list_spares_a_restarted_replica, list__works_without_a_quorum,
          alter_log_dirs__accepts_only_the_one_directory,
          nearest__serves_committed_records_while_in_sync)
