/* Rule 9.3 with whole brokers: a full disk is a state. Whoever has it leaves ISRs, leaderships and
 * the controller's office while others have space, keeps its process, and is whole again when space
 * returns. scenario_end requires that nothing acknowledged was lost. */
#include <string.h>

#include "broker/node/quorum/private.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/upkeep/private.h"
#include "tests/unit/node/scenario.h"

enum { SEEDS = 5, VALUE_BYTES = 2000, NO_STALL_MS = 12000 };

static char value[VALUE_BYTES + 1];

static void setup(struct scenario *s, uint64_t seed)
{
    memset(value, 'v', VALUE_BYTES);
    scenario_start(s, seed);
}

/* Every byte that is not taken yet; again, when something was given up meanwhile. */
static void fill(struct scenario *s, uint32_t i)
{
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s->cluster, i));
    uint64_t used = sim_disk_used_bytes(d);
    sim_disk_settings(d)->capacity_bytes = used > 0 ? used : 1;
}

static void relieve(struct scenario *s, uint32_t i)
{
    sim_disk_settings(sim_host_disk(sim_cluster_host(s->cluster, i)))->capacity_bytes = 0;
}

static bool running_in_sync(struct scenario *s)
{
    return scenario_all_running(s) && scenario_isr_full(s);
}

static uint32_t leader_index(struct scenario *s)
{
    int32_t leader = scenario_leader(s);
    ck_assert_int_gt(leader, 0);
    return (uint32_t)leader - 1;
}

/* 3.1, 4.1: a full follower must hold nobody back, neither as a member of the ISR nor, out of it,
 * as one that could join. */
START_TEST(follower__full_holds_no_write_back)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scenario s;
        setup(&s, seed);
        uint32_t full = (leader_index(&s) + 1) % 3;
        fill(&s, full);
        uint64_t began_us = sim_world_now_us(s.world);
        for (int i = 0; i < 40; i++)
            ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
        ck_assert_uint_lt((sim_world_now_us(s.world) - began_us) / 1000, NO_STALL_MS);
        ck_assert(!scenario_isr_full(&s));
        ck_assert(scenario_all_running(&s));
        relieve(&s, full);
        scenario_until(&s, running_in_sync, 30000, "the follower is back in the ISR");
        scenario_end(&s);
    }
}
END_TEST

static uint32_t full_node;

static bool has_space(struct scenario *s)
{
    return !sim_cluster_node(s->cluster, full_node)->dirs[0].full;
}

/* 9.9: only the leader can tell it that its records are deleted. */
START_TEST(follower__full_follows_the_log_start)
{
    struct scenario s;
    setup(&s, 1);
    full_node = scenario_bystander(&s);
    for (int i = 0; i < 60; i++)
        ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    fill(&s, full_node);
    for (int i = 0; i < 5; i++)
        ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    ck_assert(!has_space(&s) && !scenario_isr_full(&s));
    struct kw_delete_records_request_partition partition = {.offset = 58};
    struct kw_delete_records_request_topic topic = {
        .name = KW_STR("orders"), .partitions = &partition, .partitions_count = 1};
    struct kw_delete_records_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    ck_assert(scenario_call(&s, scenario_leader(&s), KW_API_DELETE_RECORDS, &rq, NULL, NULL));
    scenario_until(&s, running_in_sync, 10000, "the follower has space and is back in the ISR");
    scenario_end(&s);
}
END_TEST

/* 9.8: too few replicas are in sync, so the records that retention would free are uncommitted.
 * Full brokers may wait for each other in turn, and their pauses would add up. */
START_TEST(trim__is_repeated_when_the_high_watermark_moves)
{
    struct scenario s;
    struct scenario_record record = {
        .value = value, .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = 1};
    setup(&s, 1);
    int32_t leader = scenario_leader(&s);
    full_node = scenario_bystander(&s);
    uint32_t away = 3 - full_node - (uint32_t)(leader - 1);
    struct node_partition *p = node_partition_find_named(sim_cluster_node(s.cluster, full_node),
                                                         KW_STR("orders"), 0);
    scenario_set_config(&s, "orders", "min.insync.replicas", "3");
    scenario_set_config(&s, "orders", "segment.bytes", "1048576");
    ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    sim_cluster_kill(s.cluster, away, false);
    scenario_run_for(&s, 3000);
    for (int i = 0; i < 20; i++) {
        scenario_send(&s, leader, &record, NULL, NULL);
        scenario_run_for(&s, 20);
    }
    ck_assert_int_eq(rep_log_end(node_partition_inspect(p).rep), 21);
    fill(&s, full_node);
    scenario_run_for(&s, 3000);
    scenario_set_config_at(&s, leader, "orders", "retention.bytes", "4000");
    for (int ms = 0; node_partition_upkeep(p)->trim.next_ms == 0; ms++) {
        ck_assert_int_lt(ms, 1000);
        scenario_run_for(&s, 1);
    }
    ck_assert_int_eq(node_partition_high_watermark(p), 1);
    ck_assert(!has_space(&s));
    uint64_t failed_trim_ms = node_partition_upkeep(p)->trim.began_ms;
    scenario_set_config_at(&s, leader, "orders", "min.insync.replicas", "1");
    scenario_run_for(&s, 600);
    ck_assert_int_eq(node_partition_high_watermark(p), 21);
    ck_assert_uint_gt(node_partition_upkeep(p)->trim.began_ms, failed_trim_ms);
    ck_assert_int_eq(log_start_offset(node_partition_log(p)), 19);
    sim_cluster_start(s.cluster, away);
    scenario_until(&s, running_in_sync, 10000, "all replicas are in sync again");
    scenario_end(&s);
}
END_TEST

/* The operator was shown a plan for the almost full disk, and space returns before its turn. */
START_TEST(trim__that_was_wanted_runs_after_the_warning_ends)
{
    struct scenario s;
    setup(&s, 1);
    uint32_t leader = leader_index(&s);
    struct node *n = sim_cluster_node(s.cluster, leader);
    struct node_partition *p = node_partition_find_named(n, KW_STR("orders"), 0);
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s.cluster, leader));
    scenario_set_config(&s, "orders", "segment.bytes", "1048576");
    for (int i = 0; i < 60; i++)
        ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    sim_disk_settings(d)->capacity_bytes = sim_disk_used_bytes(d) * 100 / 87;
    scenario_run_for(&s, 15000);
    n->upkeep->early_trim_ms[0] = node_now(n) + 20000; /* as after a long trim of another log */
    scenario_set_config(&s, "orders", "retention.bytes", "4000");
    scenario_run_for(&s, 1000);
    ck_assert(!n->dirs[0].full && node_partition_upkeep(p)->trim.wanted);
    relieve(&s, leader);
    scenario_run_for(&s, 15000);
    ck_assert_int_eq(log_start_offset(node_partition_log(p)), 0);
    scenario_run_for(&s, 10000);
    ck_assert_int_eq(log_start_offset(node_partition_log(p)), 58);
    ck_assert(!n->upkeep->trim_wanted[0]); /* so idle logs are no longer visited */
    scenario_end(&s);
}
END_TEST

static uint32_t old_leader;

static bool led_by_another(struct scenario *s)
{
    int32_t leader = scenario_leader(s);
    return leader > 0 && (uint32_t)leader - 1 != old_leader;
}

START_TEST(leader__full_refuses_and_hands_over)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scenario s;
        int error = KW_NONE;
        setup(&s, seed);
        old_leader = leader_index(&s);
        fill(&s, old_leader);
        for (int i = 0; i < 60 && error == KW_NONE; i++)
            error = scenario_produce(&s, value);
        /* It may have handed over before it had to refuse. */
        ck_assert(error == KW_KAFKA_STORAGE_ERROR || error == KW_NOT_LEADER_OR_FOLLOWER);
        scenario_until(&s, led_by_another, 10000, "another broker leads");
        ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
        for (int i = 0; i < 20; i++) {
            scenario_run_for(&s, 500);
            ck_assert(led_by_another(&s)); /* balancing does not bring it back */
        }
        ck_assert(scenario_all_running(&s));
        relieve(&s, old_leader);
        scenario_until(&s, running_in_sync, 30000, "all replicas are in sync again");
        scenario_end(&s);
    }
}
END_TEST

/* 5.8: what its log has no room for nobody else can read, so no transfer ends well: it resigns. Its
 * vote of the next term finds no space either and waits. Twice: the reserve is there again. */
START_TEST(controller__full_makes_way)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct scenario s;
        setup(&s, seed);
        int number = 0;
        for (int round = 0; round < 2; round++) {
            int32_t old = sim_cluster_controller(s.cluster);
            ck_assert_int_ge(old, 0);
            for (int i = 0; i < 400 && sim_cluster_controller(s.cluster) == old; i++) {
                char name[32];
                (void)snprintf(name, sizeof(name), "filler-%d", number++);
                fill(&s, (uint32_t)old);
                (void)scenario_create(&s, name);
            }
            ck_assert_int_ne(sim_cluster_controller(s.cluster), old);
            scenario_run_for(&s, 3000);
            fill(&s, (uint32_t)old);
            ck_assert_int_eq(scenario_create(&s, round == 0 ? "after-0" : "after-1"), KW_NONE);
            scenario_run_for(&s, 3000);
            relieve(&s, (uint32_t)old);
            scenario_until(&s, running_in_sync, 60000, "the former controller is back");
            scenario_run_for(&s, 6000); /* the reserve is restored */
        }
        scenario_end(&s);
    }
}
END_TEST

/* What a creation left behind on a full disk is no log: the next life sets it aside and makes it.
 */
START_TEST(restart__on_a_full_disk_then_space)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scenario s;
        setup(&s, seed);
        uint32_t full = (leader_index(&s) + 1) % 3;
        for (int i = 0; i < 4; i++) {
            char name[32];
            (void)snprintf(name, sizeof(name), "late-%d", i);
            fill(&s, full);
            (void)scenario_create(&s, name);
        }
        scenario_run_for(&s, 1500);
        sim_cluster_kill(s.cluster, full, false);
        scenario_run_for(&s, 3000);
        fill(&s, full);
        sim_cluster_start(s.cluster, full);
        scenario_run_for(&s, 5000);
        relieve(&s, full);
        scenario_until(&s, running_in_sync, 60000, "the node is back");
        ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
        scenario_end(&s);
    }
}
END_TEST

static void read_acknowledged(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    ck_assert_ptr_nonnull(r);
    ck_assert_int_eq(r->responses[0].partition_responses[0].error_code, KW_NONE);
    *(bool *)arg = true;
}

/* A start after a stop in good order syncs no directory: it must find no segment whose name a power
 * cut can take. */
START_TEST(creation__without_space_leaves_no_segment_to_the_next_start)
{
    struct scenario s;
    struct scenario_record record = {
        .value = "v", .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = -1};
    struct kb_view segment;
    bool acknowledged = false;
    scenario_begin(&s, 1, 1);
    scenario_until(&s, scenario_all_running, 20000, "the broker runs");
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s.cluster, 0));
    sim_disk_settings(d)->capacity_bytes = sim_disk_used_bytes(d) + 2000; /* for small files */
    ck_assert_int_eq(scenario_create(&s, "orders"), KW_NONE);
    scenario_run_for(&s, 1500);
    ck_assert(sim_cluster_stop(s.cluster, 0));
    scenario_run_for(&s, 5000);
    relieve(&s, 0);
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, running_in_sync, 20000, "the broker leads");
    sim_client_refresh(s.second);
    scenario_run_for(&s, 10); /* within the first moments: the epoch file syncs the directory too */
    scenario_send(&s, 1, &record, read_acknowledged, &acknowledged);
    ck_assert(sim_world_run_until_flag(s.world, &acknowledged, 1000));
    sim_disk_set_crash_mode(d, SIM_CRASH_DROP);
    sim_cluster_kill(s.cluster, 0, true);
    scenario_run_for(&s, 10);
    ck_assert_int_eq(sim_disk_view(d, SCENARIO_LOG, true, &segment), 0);
    ck_assert_uint_gt(segment.size, 0);
    scenario_end(&s);
}
END_TEST

static bool follower_is_out(struct scenario *s)
{
    return !scenario_isr_full(s);
}

/* A crash came while a follower's log was being emptied, and others have taken the space since. The
 * start cannot finish that; it goes on when there is space, not at the next start only. */
START_TEST(reset__cut_short_goes_on_with_space)
{
    static const char reset[] = "0\nreset 0\n";
    struct scenario s;
    setup(&s, 3);
    uint32_t full = scenario_bystander(&s);
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s.cluster, full));
    sim_cluster_kill(s.cluster, full, false);
    scenario_until(&s, follower_is_out, 10000, "the follower is out of the ISR");
    sim_disk_put(d, "/data/orders-0/cut-limit", reset, sizeof(reset) - 1);
    sim_disk_settings(d)->capacity_bytes = 1;
    sim_cluster_start(s.cluster, full);
    scenario_run_for(&s, 5000);
    relieve(&s, full);
    scenario_until(&s, running_in_sync, 30000, "the follower is back in the ISR");
    scenario_end(&s);
}
END_TEST

static int64_t metadata_end(struct scenario *s)
{
    const struct node *n = sim_cluster_node(s->cluster, 0);
    return n->state != NODE_STARTING ? log_end_offset(n->quorum->log) : -1;
}

static void without_reserve(uint32_t node, struct node_config *config)
{
    config->reserve_bytes = 0;
}

/* The metadata log has had the last space. The broker registers, cannot write its epoch and stays
 * fenced (8.4). Nothing but its own retention can make room. */
START_TEST(restart__on_a_full_disk_gets_space_from_retention)
{
    struct scenario s;
    memset(value, 'v', VALUE_BYTES);
    scenario_start_nodes(&s, 1, 1);
    scenario_set_config(&s, "orders", "segment.ms", "1");
    scenario_set_config(&s, "orders", "file.delete.delay.ms", "100");
    scenario_set_config(&s, "orders", "retention.ms", "10000");
    for (int i = 0; i < 10; i++)
        ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    scenario_run_for(&s, 2500);
    int64_t end = metadata_end(&s);
    s.adjust = without_reserve;
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 500);
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s.cluster, 0));
    sim_disk_settings(d)->sync_us_min = sim_disk_settings(d)->sync_us_max = 5000;
    sim_cluster_start(s.cluster, 0);
    while (metadata_end(&s) <= end)
        scenario_run_for(&s, 1);
    fill(&s, 0);
    scenario_run_for(&s, 3000);
    ck_assert(sim_cluster_is_registered(s.cluster, 0) && !scenario_all_running(&s));
    scenario_until(&s, running_in_sync, 20000, "the broker is unfenced and leads");
    scenario_end(&s);
}
END_TEST

static struct sim_disk *disk_of(struct scenario *s, uint32_t i)
{
    return sim_host_disk(sim_cluster_host(s->cluster, i));
}

static void read_error(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    ck_assert_ptr_nonnull(r);
    *(int *)arg = r->responses[0].partition_responses[0].error_code;
}

/* The leader is not the controller, and nothing fits on its disk, reserve or not; but its data log
 * has space set by. */
static void setup_full_leader(struct scenario *s)
{
    for (uint64_t seed = 1;; seed++) {
        setup(s, seed);
        old_leader = leader_index(s);
        if ((int32_t)old_leader != sim_cluster_controller(s->cluster))
            break;
        scenario_end(s);
    }
    ck_assert_int_eq(scenario_produce(s, "before"), KW_NONE);
    scenario_run_for(s, 2500);
    sim_disk_settings(disk_of(s, old_leader))->capacity_bytes = 1;
}

/* It replays nothing any more: no change of its ISR, nor that it leads no longer. */
static void must_make_way(struct scenario *s)
{
    struct scenario_record record = {
        .value = "v", .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = 1};
    int error = -1;
    scenario_until(s, led_by_another, 10000, "another broker leads");
    scenario_run_for(s, 2000);
    scenario_send(s, (int32_t)old_leader + 1, &record, read_error, &error);
    scenario_run_for(s, 500);
    ck_assert_int_eq(error, KW_NOT_LEADER_OR_FOLLOWER);
    for (int i = 0; i < 10; i++)
        ck_assert_int_ne(scenario_leader(s), (int32_t)old_leader + 1);
    scenario_until(s, led_by_another, 10000, "another broker still leads");
    ck_assert_int_eq(scenario_produce(s, "after"), KW_NONE);
    relieve(s, old_leader);
    scenario_until(s, running_in_sync, 30000, "all replicas are in sync again");
    scenario_end(s);
}

START_TEST(leader__without_space_for_its_vote_makes_way)
{
    struct scenario s;
    setup_full_leader(&s);
    uint32_t controller = (uint32_t)sim_cluster_controller(s.cluster);
    sim_cluster_kill(s.cluster, controller, false);
    scenario_run_for(&s, 10);
    sim_cluster_start(s.cluster, controller);
    must_make_way(&s);
}
END_TEST

/* A record that asks nothing of data logs. Not through the full broker: it would wait to replay it.
 */
static void add_metadata(struct scenario *s, int number)
{
    struct kw_incremental_alter_configs_request_config config = {
        .name = kw_str_of("retention.ms"),
        .value = kw_str_of(number % 2 == 0 ? "-1" : "999999999")};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = 2,
        .resource_name = kw_str_of("orders"),
        .configs = &config,
        .configs_count = 1};
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    ck_assert(scenario_call(s, sim_cluster_controller(s->cluster) + 1,
                            KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, NULL, NULL));
    scenario_run_for(s, 20);
}

START_TEST(leader__without_space_for_metadata_makes_way)
{
    struct scenario s;
    setup_full_leader(&s);
    const struct node_quorum *q = sim_cluster_node(s.cluster, old_leader)->quorum;
    for (int i = 0; TAILQ_EMPTY(&q->ops); i++) {
        ck_assert_int_lt(i, 2000);
        add_metadata(&s, i);
    }
    must_make_way(&s);
}
END_TEST

/* A bystander that is down, and on whose disk no directory gets a longer name. */
static uint32_t setup_unmovable(struct scenario *s)
{
    setup(s, 3);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(scenario_produce(s, value), KW_NONE);
    scenario_run_for(s, 3000); /* marks are persisted */
    uint32_t full = scenario_bystander(s);
    sim_cluster_kill(s->cluster, full, false);
    scenario_until(s, follower_is_out, 10000, "the follower is out of the ISR");
    sim_disk_settings(disk_of(s, full))->no_space_to_move = true;
    return full;
}

/* Its durable mark stays as long as the log does: without it a start takes damage for a torn tail.
 */
START_TEST(damage__waits_for_space_to_be_set_aside)
{
    struct scenario s;
    struct kb_view marks;
    uint32_t full = setup_unmovable(&s);
    struct sim_disk *d = disk_of(&s, full);
    sim_cluster_start(s.cluster, full);
    scenario_until(&s, running_in_sync, 30000, "the follower is in the ISR");
    struct node_partition *p = node_partition_find_named(sim_cluster_node(s.cluster, full),
                                                         KW_STR("orders"), 0);
    node_partition_damaged(p, log_generation(node_partition_log(p)),
                           0); /* as when no range can be fetched */
    scenario_run_for(&s, 5000);
    ck_assert(scenario_all_running(&s));
    ck_assert(sim_cluster_node(s.cluster, full)->dirs[0].full);
    ck_assert_int_eq(sim_disk_view(d, "/data/recovery-point-offset-checkpoint", true, &marks), 0);
    ck_assert_ptr_nonnull(memmem(marks.data, marks.size, "orders 0 3\n", 11));
    sim_disk_settings(d)->no_space_to_move = false;
    scenario_until(&s, running_in_sync, 30000, "the follower is back in the ISR");
    scenario_end(&s);
}
END_TEST

/* A log of no known topic lies where one of a new topic is to be made. */
START_TEST(stray__keeps_its_place_until_there_is_space)
{
    static const char metadata[] = "version: 0\ntopic_id: AAAAAAAAQACAAAAAAAAAAQ\n";
    static const char path[] = "/data/later-0/00000000000000000000.log";
    struct scenario s;
    struct kb_buf records = {0};
    struct kb_view segment;
    uint32_t full = setup_unmovable(&s);
    struct sim_disk *d = disk_of(&s, full);
    ck_assert_int_eq(sim_disk_read(d, SCENARIO_LOG, &records), 0);
    sim_disk_put(d, path, records.data, records.size);
    sim_disk_put(d, "/data/later-0/partition.metadata", metadata, sizeof(metadata) - 1);
    kb_buf_release(&records);
    sim_cluster_start(s.cluster, full);
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(scenario_create(&s, "later"), KW_NONE);
    scenario_run_for(&s, 3000);
    ck_assert(scenario_all_running(&s));
    sim_disk_settings(d)->no_space_to_move = false;
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(sim_disk_view(d, path, true, &segment), 0);
    ck_assert_uint_eq(segment.size, 0);
    scenario_until(&s, running_in_sync, 30000, "the follower is back in the ISR");
    scenario_end(&s);
}
END_TEST

enum { TAIL_RECORDS = 120 }; /* 15 times the reserve */

/* Both followers are full, and the second one is the ELR. Returns the leader. */
static uint32_t setup_uncommitted_tail(struct scenario *s)
{
    struct scenario_record record = {
        .value = value, .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = 1};
    setup(s, 1);
    uint32_t leader = leader_index(s);
    scenario_set_config(s, "orders", "segment.bytes", "1048576");
    ck_assert_int_eq(scenario_produce(s, value), KW_NONE);
    for (uint32_t i = 1; i <= 2; i++) {
        fill(s, (leader + i) % 3);
        scenario_run_for(s, 3000);
    }
    for (int i = 0; i < TAIL_RECORDS; i++) {
        scenario_send(s, (int32_t)leader + 1, &record, NULL, NULL);
        scenario_run_for(s, 20);
    }
    return leader;
}

static const struct rep *replica_at(struct scenario *s, uint32_t i)
{
    return node_partition_inspect(
               node_partition_find_named(sim_cluster_node(s->cluster, i), KW_STR("orders"), 0))
        .rep;
}

/* It copies until it is full again, long before it may join the ISR. */
static void give_space_for_half_the_tail(struct scenario *s, uint32_t i)
{
    sim_disk_settings(disk_of(s, i))->capacity_bytes += TAIL_RECORDS * VALUE_BYTES / 2;
    scenario_run_for(s, 8000);
    ck_assert(sim_cluster_node(s->cluster, i)->dirs[0].full);
    ck_assert_int_gt(rep_log_end(replica_at(s, i)), TAIL_RECORDS / 4);
}

static void begin_epoch(struct scenario *s, uint32_t leader)
{
    node_hand_over(
        node_partition_find_named(sim_cluster_node(s->cluster, leader), KW_STR("orders"), 0));
    scenario_run_for(s, 1000);
    ck_assert_uint_eq(leader_index(s), leader);
    ck_assert_int_eq(rep_log_end(replica_at(s, leader)), TAIL_RECORDS + 1);
    ck_assert_int_eq(rep_hw(replica_at(s, leader)), 1);
}

/* 3.8 */
START_TEST(retention__frees_an_uncommitted_tail_larger_than_the_reserve)
{
    struct scenario s;
    uint32_t leader = setup_uncommitted_tail(&s);
    begin_epoch(&s, leader);
    fill(&s, leader);
    give_space_for_half_the_tail(&s, (leader + 1) % 3);
    give_space_for_half_the_tail(&s, (leader + 2) % 3);
    scenario_set_config(&s, "orders", "retention.bytes", "4000");
    scenario_until(&s, running_in_sync, 20000, "all replicas have space and are in sync");
    ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    scenario_end(&s);
}
END_TEST

START_TEST(high_watermark__waits_for_an_eligible_replica_that_is_down)
{
    struct scenario s;
    uint32_t leader = setup_uncommitted_tail(&s);
    begin_epoch(&s, leader);
    sim_cluster_kill(s.cluster, (leader + 2) % 3, false);
    give_space_for_half_the_tail(&s, (leader + 1) % 3);
    ck_assert_int_eq(rep_hw(replica_at(&s, leader)), 1);
    scenario_end(&s);
}
END_TEST

/* The space returns after the replay has failed, but before the process has exited. */
START_TEST(restart__without_space_for_the_journal_keeps_it)
{
    struct scenario s;
    scenario_start_nodes(&s, 1, 1);
    for (int i = 0; i < 10; i++)
        ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    sim_disk_set_crash_mode(disk_of(&s, 0), SIM_CRASH_DROP);
    sim_cluster_kill(s.cluster, 0, true);
    scenario_run_for(&s, 10);
    sim_disk_settings(disk_of(&s, 0))->capacity_bytes = 1;
    sim_cluster_start(s.cluster, 0);
    scenario_run_for(&s, 1);
    ck_assert_ptr_nonnull(sim_cluster_env(s.cluster, 0));
    relieve(&s, 0);
    scenario_run_for(&s, 1000);
    ck_assert_ptr_null(sim_cluster_env(s.cluster, 0));
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, running_in_sync, 20000, "the broker leads");
    ck_assert_int_eq(rep_hw(replica_at(&s, 0)), 10);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_full_disk", follower__full_holds_no_write_back,
          follower__full_follows_the_log_start, leader__full_refuses_and_hands_over,
          controller__full_makes_way, restart__on_a_full_disk_then_space,
          creation__without_space_leaves_no_segment_to_the_next_start,
          reset__cut_short_goes_on_with_space, restart__on_a_full_disk_gets_space_from_retention,
          leader__without_space_for_its_vote_makes_way,
          leader__without_space_for_metadata_makes_way, damage__waits_for_space_to_be_set_aside,
          stray__keeps_its_place_until_there_is_space,
          trim__is_repeated_when_the_high_watermark_moves,
          trim__that_was_wanted_runs_after_the_warning_ends,
          retention__frees_an_uncommitted_tail_larger_than_the_reserve,
          high_watermark__waits_for_an_eligible_replica_that_is_down,
          restart__without_space_for_the_journal_keeps_it)
