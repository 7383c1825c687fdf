/* Replicas whose disks stand still, are damaged, or had not been synced: what the controller's
 * records make of them, across all three brokers. */
#include "broker/node/upkeep/repair.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/inspect.h"

#define LOG_FILE "/data/orders-0/00000000000000000000.log"

static uint32_t bystander(struct scenario *s)
{
    int32_t leader = scenario_leader(s);
    int32_t controller = sim_cluster_controller(s->cluster) + 1;
    for (int32_t id = 1; id <= 3; id++) {
        if (id != leader && id != controller)
            return (uint32_t)id - 1;
    }
    return 0;
}

static bool running_in_sync(struct scenario *s)
{
    return scenario_all_running(s) && scenario_isr_full(s);
}

static bool produces(struct scenario *s)
{
    return scenario_produce(s, "v") == KW_NONE;
}

/* 9.4: writes wait three seconds for a disk that stands still, not until it lags (30 s), and the
 * replica comes back by itself. */
START_TEST(stalled_disk__holds_writes_for_three_seconds)
{
    struct scenario s;
    scenario_start(&s, 21);
    ck_assert(produces(&s));
    uint32_t victim = bystander(&s);
    sim_disk_stall(sim_host_disk(sim_cluster_host(s.cluster, victim)), 15000);
    uint64_t start_us = sim_world_now_us(s.world);
    scenario_until(&s, produces, 8000, "a write without the stalled replica");
    ck_assert_uint_lt(sim_world_now_us(s.world) - start_us, 6000000);
    ck_assert_uint_ge(sim_world_now_us(s.world) - start_us, 2000000);
    ck_assert(produces(&s));
    scenario_until(&s, running_in_sync, 30000, "the replica is in sync again");
    ck_assert(produces(&s));
    scenario_end(&s);
}
END_TEST

static void ignore_answer(void *arg, const void *response)
{
}

/* The same when the disk stops under a roll: appends wait for that, and no write is in the lane. */
START_TEST(stalled_disk__under_a_roll_costs_the_lead)
{
    struct scenario s;
    struct scenario_record record = {.value = "v", .producer_id = -1, .acks = -1};
    scenario_start(&s, 21);
    ck_assert(produces(&s));
    scenario_run_for(&s, 2000);
    int32_t leader = scenario_leader(&s);
    uint32_t victim = (uint32_t)leader - 1;
    sim_disk_stall(sim_host_disk(sim_cluster_host(s.cluster, victim)), 25000);
    log_roll(node_partition_inspect(node_partition_find_named(sim_cluster_node(s.cluster, victim),
                                                              KW_STR("orders"), 0))
                 .log,
             NULL, NULL);
    scenario_send(&s, leader, &record, ignore_answer, NULL);
    scenario_run_for(&s, 10000); /* it may be the controller, too */
    ck_assert_int_ne(sim_cluster_leader(s.cluster, 0), (int32_t)victim);
    scenario_until(&s, produces, 100, "the new leader takes records");
    scenario_until(&s, running_in_sync, 60000, "the replica is in sync again");
    scenario_end(&s);
}
END_TEST

static void flip(struct scenario *s, uint32_t node, uint64_t position)
{
    struct sim_disk *d = sim_host_disk(sim_cluster_host(s->cluster, node));
    ck_assert_int_eq(sim_disk_flip_bit(d, LOG_FILE, position, 3), 0);
}

static void read_elected(void *arg, const void *response)
{
    const struct kw_elect_leaders_response *r = response;
    struct scenario *s = arg;
    s->errors[0] = r->error_code;
    if (r->error_code == KW_NONE && r->replica_election_results_count == 1)
        s->errors[0] = r->replica_election_results[0].partition_result[0].error_code;
}

static int elect_uncleanly(struct scenario *s)
{
    struct kw_elect_leaders_request rq;
    struct kw_elect_leaders_request_topic_partition topic;
    int32_t index = 0;
    kw_elect_leaders_request_init(&rq);
    kw_elect_leaders_request_topic_partition_init(&topic);
    rq.election_type = 1;
    rq.timeout_ms = 2000;
    rq.topic_partitions = &topic;
    rq.topic_partitions_count = 1;
    topic.topic = KW_STR("orders");
    topic.partitions = &index;
    topic.partitions_count = 1;
    s->errors[0] = -1;
    s->checks.unclean_asked = true;
    (void)scenario_call(s, sim_cluster_controller(s->cluster) + 1, KW_API_ELECT_LEADERS, &rq,
                        read_elected, s);
    return s->errors[0];
}

/* The same damage everywhere, and with the epoch file lost no replica can keep it as a range.
 * Nobody leads until somebody asks for it by name; then what lies before the damage is kept, and
 * the others follow. */
START_TEST(damage_everywhere__led_again_by_name_up_to_the_damage)
{
    struct scenario s;
    struct kb_view log;
    scenario_start(&s, 22);
    ck_assert(produces(&s));
    uint32_t leader = (uint32_t)scenario_leader(&s) - 1;
    sim_cluster_kill(s.cluster, leader, false);
    scenario_run_for(&s, 1000);
    sim_cluster_start(s.cluster, leader);
    scenario_until(&s, running_in_sync, 20000, "another epoch begins");
    for (int i = 0; i < 2; i++)
        ck_assert(produces(&s));
    ck_assert_int_eq(s.base_offset, 2);
    scenario_run_for(&s, 4000); /* the durable mark is written down */
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_kill(s.cluster, i, false);
    scenario_run_for(&s, 500);
    ck_assert_int_eq(
        sim_disk_view(sim_host_disk(sim_cluster_host(s.cluster, 0)), LOG_FILE, false, &log), 0);
    uint64_t first = kb_get_be32(log.data + 8) + 12;
    for (uint32_t i = 0; i < 3; i++) {
        struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, i));
        flip(&s, i, first + 64); /* in the second batch */
        ck_assert_int_eq(sim_disk_remove(disk, "/data/orders-0/leader-epoch-checkpoint"), 0);
    }
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_start(s.cluster, i);
    scenario_until(&s, scenario_all_running, 20000, "three brokers run");
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(scenario_leader(&s), -1);
    ck_assert_int_eq(elect_uncleanly(&s), KW_NONE);
    scenario_until(&s, running_in_sync, 20000, "all replicas follow");
    ck_assert(produces(&s));
    ck_assert_int_eq(s.base_offset, 1);
    scenario_end(&s);
}
END_TEST

static const struct meta_partition *partition_of(struct scenario *s)
{
    struct node *n = sim_cluster_node(s->cluster, (uint32_t)sim_cluster_controller(s->cluster));
    return meta_topic_partition(meta_image_topic(n->image, "orders"), 0);
}

/* One batch of three records. */
static void produce_three(struct scenario *s)
{
    struct kw_produce_request rq;
    struct kw_produce_request_topic topic;
    struct kw_produce_request_partition partition;
    struct kw_batch_builder builder;
    struct kb_block *batch = NULL;
    kw_batch_builder_init(&builder);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(kw_batch_builder_add(&builder, kb_env_wall_ms(sim_env_kb(s->client_env)),
                                              kw_bytes_of("k", 1), kw_bytes_of("v", 1)),
                         0);
    ck_assert_int_eq(kw_batch_builder_finish(&builder, &batch), 0);
    kw_batch_builder_release(&builder);
    kw_produce_request_init(&rq);
    kw_produce_request_topic_init(&topic);
    kw_produce_request_partition_init(&partition);
    rq.acks = -1;
    rq.timeout_ms = 5000;
    rq.topic_data = &topic;
    rq.topic_data_count = 1;
    topic.name = KW_STR("orders");
    topic.partition_data = &partition;
    topic.partition_data_count = 1;
    partition.records = kw_bytes_of(batch->data, batch->size);
    ck_assert(scenario_call(s, scenario_leader(s), KW_API_PRODUCE, &rq, NULL, NULL));
    (void)kb_block_unref(batch);
}

/* DeleteRecords may leave the log's start inside of a batch. When that one is damaged nothing is
 * left that could be led with: the log begins anew where it began. */
START_TEST(damage__of_the_batch_that_holds_the_start)
{
    struct scenario s;
    scenario_start_nodes(&s, 28, 1);
    produce_three(&s);
    struct node *n = sim_cluster_node(s.cluster, 0);
    struct node_partition *p = node_partition_find_named(n, KW_STR("orders"), 0);
    ck_assert_int_eq(node_partition_log_end(p), 3);
    log_set_start_offset(node_partition_inspect(p).log, 1);
    node_partition_start_moved(p);
    scenario_run_for(&s, 1000);
    node_partition_damaged(p, log_generation(node_partition_log(p)), 2); /* a reader met it */
    scenario_run_for(&s, 3000);
    ck_assert(scenario_nobody_leads(&s));
    ck_assert_int_eq(elect_uncleanly(&s), KW_NONE);
    scenario_until(&s, produces, 10000, "it leads with nothing");
    ck_assert_int_eq(s.base_offset, 1);
    ck_assert_int_eq(log_start_offset(node_partition_log(p)), 1);
    scenario_end(&s);
}
END_TEST

static bool is_synced(struct scenario *s)
{
    return !partition_of(s)->unsynced;
}

/* 4.4: records acknowledged while the topic was weak are on all disks before it counts as strong.
 */
START_TEST(turned_strong__counts_once_everything_is_synced)
{
    struct scenario s;
    scenario_start(&s, 23);
    scenario_set_config(&s, "orders", "flush.messages", "1000000");
    ck_assert(produces(&s));
    uint32_t victim = bystander(&s);
    sim_disk_stall(sim_host_disk(sim_cluster_host(s.cluster, victim)), 2000);
    scenario_set_config_at(&s, sim_cluster_controller(s.cluster) + 1, "orders", "flush.messages",
                           "1");
    ck_assert(!is_synced(&s));
    scenario_run_for(&s, 500);
    ck_assert(!is_synced(&s));
    scenario_until(&s, is_synced, 10000, "a record says that all is synced");
    for (uint32_t i = 0; i < 3; i++) {
        struct kb_view log;
        struct sim_disk *d = sim_host_disk(sim_cluster_host(s.cluster, i));
        ck_assert_int_eq(sim_disk_view(d, LOG_FILE, true, &log), 0);
        ck_assert_uint_ge(log.size, 61);
        ck_assert_uint_eq(log.data[16], 2); /* the magic byte: the batch is on the disk */
    }
    ck_assert(produces(&s));
    scenario_end(&s);
}
END_TEST

static void on_stopped(void *arg)
{
    *(bool *)arg = true;
}

/* 4.4: power fails, and what a topic did not sync is gone. The broker is started, and stopped in
 * good order before it finds a controller that could hear of it: the next start passes for one
 * after a power cut all the same. Once that was heard, a stop is clean. */
START_TEST(stop__before_the_registration_hides_no_power_cut)
{
    struct scenario s;
    scenario_start(&s, 30);
    ck_assert(produces(&s));
    uint32_t victim = bystander(&s);
    sim_cluster_kill(s.cluster, victim, true);
    scenario_isolate(&s, victim, true);
    for (int life = 0; life < 2; life++) {
        bool stopped = false;
        scenario_run_for(&s, 500);
        sim_cluster_start(s.cluster, victim);
        scenario_run_for(&s, 2000);
        ck_assert(!sim_cluster_node(s.cluster, victim)->dirs[0].clean_start);
        if (life == 1) {
            scenario_isolate(&s, victim, false);
            scenario_until(&s, scenario_all_running, 30000, "it is registered");
        }
        node_stop(sim_cluster_node(s.cluster, victim), 5000, on_stopped, &stopped);
        scenario_run_for(&s, 6000);
        ck_assert(stopped);
        sim_cluster_kill(s.cluster, victim, false);
    }
    scenario_run_for(&s, 500);
    sim_cluster_start(s.cluster, victim);
    scenario_until(&s, running_in_sync, 30000, "the replica is in sync again");
    ck_assert(sim_cluster_node(s.cluster, victim)->dirs[0].clean_start);
    scenario_end(&s);
}
END_TEST

/* 8.3: a broker is told to stop while it starts, at any moment. Its logs are closed at once, and a
 * registration that went out behind that would call all of them lost, the only copies too. */
START_TEST(stop__while_starting_reports_no_log_as_lost)
{
    struct scenario s;
    scenario_start_nodes(&s, 31, 1);
    ck_assert(produces(&s));
    for (uint64_t ms = 0; ms < 100; ms += 2) {
        bool stopped = false;
        sim_cluster_kill(s.cluster, 0, false);
        scenario_run_for(&s, 20);
        sim_cluster_start(s.cluster, 0);
        scenario_run_for(&s, ms);
        node_stop(sim_cluster_node(s.cluster, 0), 5000, on_stopped, &stopped);
        ck_assert(stopped || sim_world_run_until_flag(s.world, &stopped, 10000));
    }
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 20);
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, produces, 30000, "it leads again");
    scenario_end(&s);
}
END_TEST

/* 9.3: a log whose write has failed is doubtful, and no other life is told that it was closed. The
 * broker has a second to hand over its leaderships, and is stopped in it. */
START_TEST(stop__with_a_failed_log_is_not_clean)
{
    struct scenario s;
    scenario_start(&s, 31);
    ck_assert(produces(&s));
    uint32_t victim = bystander(&s);
    bool stopped = false;
    scenario_run_for(&s, 3000);
    sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, victim)))->write_fail_next = 1;
    ck_assert(produces(&s));
    node_stop(sim_cluster_node(s.cluster, victim), 5000, on_stopped, &stopped);
    scenario_run_for(&s, 900);
    ck_assert(stopped);
    sim_cluster_kill(s.cluster, victim, false);
    scenario_run_for(&s, 500);
    sim_cluster_start(s.cluster, victim);
    scenario_until(&s, running_in_sync, 30000, "the replica is in sync again");
    ck_assert(!sim_cluster_node(s.cluster, victim)->dirs[0].clean_start);
    scenario_end(&s);
}
END_TEST

/* 8.5: a log of a topic nobody knows holds the path of one that is assigned. The new log is made
 * only once the old one's directory has another name, on whichever lane that is. */
START_TEST(unknown_log__makes_way_for_the_assigned_one)
{
    static const char metadata[] = "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\n";
    for (uint64_t seed = 31; seed < 36; seed++) {
        struct scenario s;
        scenario_start(&s, seed);
        ck_assert(produces(&s));
        uint32_t victim = bystander(&s);
        struct sim_host *h = sim_cluster_host(s.cluster, victim);
        sim_cluster_kill(s.cluster, victim, true);
        scenario_run_for(&s, 10);
        sim_disk_put(sim_host_disk(h), "/data/orders-0/partition.metadata", metadata,
                     sizeof(metadata) - 1);
        ck_assert_int_eq(sim_disk_remove(sim_host_disk(h), LOG_FILE), 0); /* half made */
        sim_cluster_start(s.cluster, victim);
        scenario_run_for(&s, 3000);
        scenario_until(&s, running_in_sync, 30000, "the replica is in sync again");
        ck_assert_uint_eq(sim_cluster_counts(s.cluster).exits, 0);
        ck_assert(produces(&s));
        scenario_end(&s);
    }
}
END_TEST

/* 9.3: whichever sync of a start fails, the process ends; a second try might succeed and mean
 * nothing. It comes back by itself when the disk is sound. */
START_TEST(failed_sync__in_a_start_ends_the_process)
{
    uint32_t failed = 0;
    for (uint64_t nth = 0; nth < 16; nth++) {
        struct scenario s;
        scenario_start(&s, 41);
        ck_assert(produces(&s));
        uint32_t victim = bystander(&s);
        struct sim_disk *d = sim_host_disk(sim_cluster_host(s.cluster, victim));
        sim_cluster_kill(s.cluster, victim, true);
        scenario_run_for(&s, 10);
        uint64_t before = sim_disk_sync_count(d);
        uint64_t exits = sim_cluster_counts(s.cluster).exits;
        sim_cluster_start(s.cluster, victim);
        while (sim_disk_sync_count(d) < before + nth)
            (void)sim_world_step(s.world);
        sim_disk_settings(d)->sync_fail_next = 1;
        scenario_run_for(&s, SIM_CLUSTER_LEAVE_MS + 2000); /* the cluster's check is the test */
        if (sim_disk_failures(d) > 0) {
            failed++;
            ck_assert_uint_eq(sim_cluster_counts(s.cluster).exits, exits + 1);
            sim_cluster_start(s.cluster, victim);
        }
        scenario_until(&s, running_in_sync, 30000, "the replica is in sync again");
        scenario_end(&s);
    }
    ck_assert_uint_ge(failed, 10);
}
END_TEST

/* 10.3: a log that begins anew below a start that once was durable counts none of it as durable. */
START_TEST(reset__forgets_the_durable_start)
{
    struct scenario s;
    struct rep_effects fx;
    scenario_start(&s, 24);
    for (int i = 0; i < 10; i++)
        ck_assert(produces(&s));
    scenario_run_for(&s, 1500);
    uint32_t victim = bystander(&s);
    struct node *n = sim_cluster_node(s.cluster, victim);
    const struct meta_topic *t = meta_image_topic(n->image, "orders");
    struct node_partition *p = node_partition_find(n, &t->id, 0);
    log_set_start_offset(node_partition_inspect(p).log,
                         8); /* its own retention, ahead of the leader's */
    node_partition_start_moved(p);
    scenario_run_for(&s, 1500);
    ck_assert_int_eq(node_log_start_durable(p), 8);
    rep_on_damaged(node_partition_inspect(p).rep, 9, node_now(n), &fx);
    node_partition_run(p, &fx);
    scenario_run_for(&s, 200);
    scenario_until(&s, running_in_sync, 20000, "the replica is in sync again");
    ck_assert_int_eq(log_start_offset(node_partition_log(p)), 0);
    ck_assert_int_eq(node_partition_log_end(p), 10);
    ck_assert_int_eq(node_log_start_durable(p), 0);
    scenario_end(&s);
}
END_TEST

static void read_start(void *arg, const void *response)
{
    const struct kw_list_offsets_response *r = response;
    if (r != NULL && r->topics[0].partitions[0].error_code == KW_NONE)
        *(int64_t *)arg = r->topics[0].partitions[0].offset;
}

/* P18: what lies below the start is out of reach at once, so no older start is told while one waits
 * for the disk. */
START_TEST(start__that_waits_for_the_disk_is_told)
{
    struct scenario s;
    struct kw_list_offsets_request rq;
    struct kw_list_offsets_request_topic topic;
    struct kw_list_offsets_request_partition partition;
    int64_t told = -1;
    scenario_start(&s, 25);
    for (int i = 0; i < 10; i++)
        ck_assert(produces(&s));
    scenario_run_for(&s, 1500);
    int32_t leader = scenario_leader(&s);
    struct node *n = sim_cluster_node(s.cluster, (uint32_t)leader - 1);
    const struct meta_topic *t = meta_image_topic(n->image, "orders");
    struct node_partition *p = node_partition_find(n, &t->id, 0);
    sim_disk_stall(sim_host_disk(sim_cluster_host(s.cluster, (uint32_t)leader - 1)), 800);
    for (int64_t start = 4; start <= 8; start += 4) { /* retention */
        log_set_start_offset(node_partition_inspect(p).log, start);
        node_partition_start_moved(p);
    }
    kw_list_offsets_request_init(&rq);
    kw_list_offsets_request_topic_init(&topic);
    kw_list_offsets_request_partition_init(&partition);
    partition.timestamp = -2;
    topic.name = KW_STR("orders");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    rq.replica_id = -1;
    rq.topics = &topic;
    rq.topics_count = 1;
    ck_assert(scenario_call(&s, leader, KW_API_LIST_OFFSETS, &rq, read_start, &told));
    ck_assert_int_lt(node_log_start_durable(p), 4);
    ck_assert_int_eq(told, 8);
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(node_log_start_durable(p), 8);
    scenario_end(&s);
}
END_TEST

/* ---- what a follower heard ---- */

struct late_start {
    struct scenario *s;
    uint32_t leader, follower;
    uint64_t waits_us; /* since when records wait in the follower */
    bool moved;
};

static struct node_partition *orders(struct scenario *s, uint32_t node)
{
    struct node *n = sim_cluster_node(s->cluster, node);
    const struct meta_topic *t = meta_image_topic(n->image, "orders");
    return t != NULL ? node_partition_find(n, &t->id, 0) : NULL;
}

/* The leader's log begins later from a moment on at which the follower has the first record, the
 * others of the same answer wait for a segment, and it polls already for what comes next. */
static void move_start(void *arg, uint32_t node)
{
    struct late_start *w = arg;
    const struct node_partition *p = orders(w->s, w->follower);
    uint64_t now_us = sim_world_now_us(w->s->world);
    if (w->moved || p == NULL || !node_partition_status(p).has_log ||
        node_partition_log_end(p) == 4)
        return;
    if (w->waits_us == 0) {
        sim_disk_stall(sim_host_disk(sim_cluster_host(w->s->cluster, w->follower)), 1000);
        w->waits_us = now_us;
    }
    if (now_us < w->waits_us + 300000)
        return;
    struct node_partition *led = orders(w->s, w->leader);
    log_set_start_offset(node_partition_inspect(led).log, 3);
    node_partition_start_moved(led);
    w->moved = true;
}

/* Asked of the replicas first: what a client heard may be old. */
static bool all_start_late(struct scenario *s)
{
    for (uint32_t i = 0; i < 3; i++) {
        const struct node_partition *p = orders(s, i);
        if (p == NULL || !node_partition_status(p).has_log || node_partition_log_end(p) != 12 ||
            log_start_offset(node_partition_log(p)) != 3)
            return false;
    }
    return scenario_leader(s) > 0 && running_in_sync(s);
}

/* 4.1: a follower may join only with the leader's start. It does not take what comes while records
 * wait for a new segment; the leader hears that, and tells it again (simulator seed 7622). */
START_TEST(start__told_to_a_busy_follower_is_told_again)
{
    struct scenario s;
    scenario_start(&s, 26);
    scenario_set_config(&s, "orders", "segment.ms", "100");
    struct late_start w = {.s = &s, .follower = bystander(&s)};
    for (int i = 0; i < 4; i++)
        ck_assert(produces(&s));
    scenario_run_for(&s, 500);
    scenario_isolate(&s, w.follower, true);
    for (int i = 0; i < 8; i++) {
        scenario_until(&s, produces, 20000, "the others take records");
        scenario_run_for(&s, 1500);
    }
    w.leader = (uint32_t)sim_cluster_leader(s.cluster, 0);
    ck_assert(!scenario_isr_full(&s));
    sim_cluster_on_event(s.cluster, move_start, &w);
    scenario_isolate(&s, w.follower, false);
    scenario_until(&s, all_start_late, 20000, "the replica begins where its leader does");
    ck_assert(w.moved);
    sim_cluster_on_event(s.cluster, NULL, NULL);
    scenario_end(&s);
}
END_TEST

static void read_epoch_end(void *arg, const void *response)
{
    const struct kw_offset_for_leader_epoch_response *r = response;
    *(struct kw_offset_for_leader_epoch_response_partition *)arg = r->topics[0].partitions[0];
}

static bool has_led_twice(struct scenario *s)
{
    sim_client_refresh(s->client);
    scenario_run_for(s, 100);
    const struct sim_partition_view *v = sim_client_partition(s->client, 0);
    return v->leader > 0 && v->leader_epoch > 0;
}

/* 1.6, P19: an epoch begins with its leader, not with its first record. */
START_TEST(epoch__without_records_is_known)
{
    struct scenario s;
    struct kw_offset_for_leader_epoch_request rq;
    struct kw_offset_for_leader_epoch_request_topic topic;
    struct kw_offset_for_leader_epoch_request_partition partition;
    struct kw_offset_for_leader_epoch_response_partition answer = {.error_code = -1};
    scenario_start(&s, 27);
    ck_assert(produces(&s));
    sim_cluster_kill(s.cluster, (uint32_t)scenario_leader(&s) - 1, false);
    scenario_until(&s, has_led_twice, 20000, "another leader");
    const struct sim_partition_view *v = sim_client_partition(s.client, 0);
    kw_offset_for_leader_epoch_request_init(&rq);
    kw_offset_for_leader_epoch_request_topic_init(&topic);
    kw_offset_for_leader_epoch_request_partition_init(&partition);
    rq.topics = &topic;
    rq.topics_count = 1;
    topic.topic = KW_STR("orders");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    partition.leader_epoch = v->leader_epoch;
    ck_assert(
        scenario_call(&s, v->leader, KW_API_OFFSET_FOR_LEADER_EPOCH, &rq, read_epoch_end, &answer));
    ck_assert_int_eq(answer.error_code, KW_NONE);
    ck_assert_int_eq(answer.leader_epoch, partition.leader_epoch);
    ck_assert_int_eq(answer.end_offset, 1);
    scenario_end(&s);
}
END_TEST

/* A broker that was cut off while another came back learns of it by a snapshot, in which that
 * is no record any more: its ring of events must not go on calling the other one fenced. */
START_TEST(snapshot__tells_what_it_skipped)
{
    struct scenario s;
    scenario_start(&s, 51);
    uint32_t away = bystander(&s);
    int32_t controller = sim_cluster_controller(s.cluster);
    uint32_t other = 3 - away - (uint32_t)controller;
    sim_cluster_kill(s.cluster, other, true);
    scenario_run_for(&s, 3000);
    for (uint32_t i = 0; i < 3; i++) {
        sim_net_cut(sim_cluster_host(s.cluster, away), sim_cluster_host(s.cluster, i));
        sim_net_cut(sim_cluster_host(s.cluster, i), sim_cluster_host(s.cluster, away));
    }
    sim_cluster_start(s.cluster, other);
    scenario_run_for(&s, 5000);
    for (int i = 0; i < 60; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "filler-%d", i);
        (void)scenario_create(&s, name);
    }
    sim_net_heal_all(s.world);
    scenario_until(&s, scenario_all_running, 30000, "all run again");
    scenario_run_for(&s, 3000);
    sim_cluster_check_events(s.cluster);
    scenario_end(&s);
}
END_TEST

static void read_nothing(void *arg, const void *response)
{
    (void)arg;
    (void)response;
}

static const struct log *leaders_log(struct scenario *s)
{
    uint32_t leader = (uint32_t)scenario_leader(s) - 1;
    return node_partition_inspect(
               node_partition_find_named(sim_cluster_node(s->cluster, leader), KW_STR("orders"), 0))
        .log;
}

static bool is_cleaned(struct scenario *s)
{
    return log_gaps_below(leaders_log(s)) > 0;
}

/* What is not committed is not the last value of its key: a cleaner that took it for that would
 * lose a committed one, once the log is cut (P17). */
START_TEST(compaction__stops_at_the_high_watermark)
{
    struct scenario s;
    struct scenario_record record = {
        .value = "v", .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = 1};
    scenario_start(&s, 309);
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    scenario_set_config(&s, "orders", "min.insync.replicas", "3"); /* two of them commit nothing */
    scenario_set_config(&s, "orders", "segment.ms", "500");
    scenario_set_config(&s, "orders", "cleanup.policy", "compact");
    uint32_t bystander = scenario_bystander(&s);
    sim_cluster_kill(s.cluster, bystander, true);
    for (int i = 0; i < 12; i++) {
        scenario_send(&s, scenario_leader(&s), &record, read_nothing, NULL);
        scenario_run_for(&s, 400);
    }
    scenario_run_for(&s, 5000);
    ck_assert(!is_cleaned(&s));
    ck_assert_uint_gt(log_segment_count(leaders_log(&s)), 3);
    sim_cluster_start(s.cluster, bystander);
    scenario_until(&s, scenario_whole, 30000, "whole again");
    scenario_until(&s, is_cleaned, 30000, "what is committed now is cleaned");
    scenario_end(&s);
}
END_TEST

/* Followers closed the link to a leader that had taken more from a client than a frame between
 * brokers may hold, and asked for the same again: nothing that it led was copied any more. */
START_TEST(large_batch__is_copied)
{
    enum { SIZE = 66 << 20 };
    struct scenario s;
    char *value = kb_new_array(char, SIZE + 1);
    scenario_start(&s, 310);
    memset(value, 'v', SIZE);
    scenario_set_config(&s, "orders", "max.message.bytes", "104857600");
    ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    ck_assert_int_eq(scenario_produce(&s, "v"), KW_NONE);
    ck_assert(scenario_isr_full(&s));
    scenario_end(&s);
    (void)kb_free(value);
}
END_TEST

/* A link that brings something is not silent: a batch that takes longer than silence may last was
 * asked for, cut off and asked for again for ever. */
START_TEST(slow_link__brings_a_large_batch)
{
    enum { SIZE = 6 << 20 };
    struct scenario s;
    char *value = kb_new_array(char, SIZE + 1);
    scenario_start(&s, 311);
    memset(value, 'v', SIZE);
    scenario_set_config(&s, "orders", "max.message.bytes", "10485760");
    uint32_t bystander = scenario_bystander(&s);
    struct sim_host *follower = sim_cluster_host(s.cluster, bystander);
    struct sim_host *leader = sim_cluster_host(s.cluster, (uint32_t)scenario_leader(&s) - 1);
    sim_cluster_kill(s.cluster, bystander, false);
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    /* 1.3 MB a second */
    *sim_net_link(leader, follower) = (struct sim_link_settings){.delay_us_min = 200000,
                                                                 .delay_us_max = 200000};
    sim_cluster_start(s.cluster, bystander);
    scenario_until(&s, scenario_whole, 30000, "the follower has it");
    scenario_end(&s);
    (void)kb_free(value);
}
END_TEST

static void on_looked_at(struct log_read *r, int result)
{
    ck_assert_int_eq(result, LOG_READ_OK);
    kb_chain_release(&r->records);
    *(bool *)r->user = true;
}

/* Read all that a replica has, so that it is known as sound. */
static void look_at(struct scenario *s, uint32_t node)
{
    struct node *n = sim_cluster_node(s->cluster, node);
    struct log *log = node_partition_inspect(node_partition_find_named(n, KW_STR("orders"), 0)).log;
    bool done = false;
    struct log_read r = {.bound_offset = INT64_MAX,
                         .max_bytes = 1 << 20,
                         .min_one = true,
                         .done = on_looked_at,
                         .user = &done};
    int result = log_read(log, &r);
    if (result == LOG_READ_PENDING)
        ck_assert(sim_world_run_until_flag(s->world, &done, 1000));
    else
        on_looked_at(&r, result);
}

/* 10.4: a leader has looked at its records, and then a bit turns. What is in the page cache it
 * sends without another look. The follower refuses it, and asks again: that is when the leader
 * looks. */
START_TEST(damage__that_a_follower_meets)
{
    struct scenario s;
    scenario_start(&s, 48);
    for (int i = 0; i < 3; i++)
        ck_assert(produces(&s));
    uint32_t victim = bystander(&s);
    sim_cluster_kill(s.cluster, victim, false);
    for (uint32_t i = 0; i < 3; i++) /* nothing is in their memory any more */
        if (i != victim) {
            sim_cluster_kill(s.cluster, i, false);
            scenario_run_for(&s, 100);
            sim_cluster_start(s.cluster, i);
            scenario_run_for(&s, 5000);
        }
    ck_assert_int_eq(sim_disk_remove(sim_host_disk(sim_cluster_host(s.cluster, victim)), LOG_FILE),
                     0);
    uint32_t leader = (uint32_t)scenario_leader(&s) - 1;
    ck_assert_uint_lt(leader, 3);
    look_at(&s, leader);
    sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, leader)))->cold_ppm = 0;
    flip(&s, leader, 64);
    sim_cluster_start(s.cluster, victim);
    scenario_until(&s, running_in_sync, 30000, "all replicas are in sync");
    ck_assert_uint_eq(node_repair_stats(sim_cluster_node(s.cluster, leader)).repairs, 1);
    ck_assert(produces(&s));
    ck_assert_int_eq(s.base_offset, 3);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_replicas", slow_link__brings_a_large_batch, large_batch__is_copied,
          snapshot__tells_what_it_skipped, failed_sync__in_a_start_ends_the_process,
          unknown_log__makes_way_for_the_assigned_one, stalled_disk__holds_writes_for_three_seconds,
          damage_everywhere__led_again_by_name_up_to_the_damage,
          turned_strong__counts_once_everything_is_synced, reset__forgets_the_durable_start,
          start__that_waits_for_the_disk_is_told, start__told_to_a_busy_follower_is_told_again,
          epoch__without_records_is_known, compaction__stops_at_the_high_watermark,
          stop__before_the_registration_hides_no_power_cut,
          damage__of_the_batch_that_holds_the_start, stop__while_starting_reports_no_log_as_lost,
          stop__with_a_failed_log_is_not_clean, damage__that_a_follower_meets,
          stalled_disk__under_a_roll_costs_the_lead)
