/* A replica moves between two disks of its broker (rule 9.14), while it is written, and with a
 * fault at each point of the move. */
#include <string.h>

#include "broker/node/base/state.h"
#include "broker/node/partition/move.h"
#include "broker/node/upkeep/private.h"
#include "replication/log/ranges.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/node/scenario.h"

enum { DISKS = 3, LIMIT_MS = 20000 };

static struct scenario s;
static uint32_t mover;
static int64_t acknowledged; /* the end of such records */

static struct node *node(void)
{
    return sim_cluster_node(s.cluster, mover);
}

static const struct meta_partition *orders(void)
{
    return meta_image_topic(node()->image, "orders")->partitions[0];
}

static struct node_partition *replica(void)
{
    return node_partition_find(node(), &orders()->topic->id, 0);
}

static struct sim_disk *disk(uint32_t number)
{
    return sim_host_disk_at(sim_cluster_host(s.cluster, mover), number);
}

static enum kw_error request(uint32_t to)
{
    return node_move_request(node(), orders(), &node()->dirs[to]);
}

static bool has_ended(struct scenario *unused)
{
    struct node_move_progress progress;
    return !node_move_progress(node(), &orders()->topic->id, 0, &progress);
}

static bool takes_a_record(struct scenario *unused)
{
    if (!scenario_all_running(&s) || scenario_produce(&s, "value") != KW_NONE)
        return false;
    ck_assert_int_ge(s.base_offset, acknowledged);
    acknowledged = s.base_offset + 1;
    return true;
}

static void on_produced(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    if (r == NULL || r->responses[0].partition_responses[0].error_code != KW_NONE)
        return;
    int64_t end = r->responses[0].partition_responses[0].base_offset + 1;
    acknowledged = end > acknowledged ? end : acknowledged;
}

static void send(const char *value)
{
    const struct scenario_record record = {
        .value = value, .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = -1};
    scenario_send(&s, (int32_t)mover + 1, &record, on_produced, NULL);
}

/* The leader's replica is on disk 1, which unlike disk 0 can fail alone. */
static void begin(uint32_t nodes)
{
    scenario_start_disks(&s, 1, nodes, DISKS);
    mover = (uint32_t)scenario_leader(&s) - 1;
    acknowledged = 0;
    ck_assert_int_eq(request(1), KW_NONE);
    scenario_until(&s, has_ended, LIMIT_MS, "the first move");
    scenario_until(&s, takes_a_record, LIMIT_MS, "a record");
    ck_assert_uint_eq(node_partition_dir(replica())->disk, 1);
}

/* Returns false if the move ended before it had made this many syncs. */
static bool move_for(uint64_t syncs)
{
    const struct sim_host *host = sim_cluster_host(s.cluster, mover);
    uint64_t until = sim_host_sync_count(host) + syncs;
    ck_assert_int_eq(request(2), KW_NONE);
    for (int i = 0; i < 3; i++)
        send("meanwhile");
    while (sim_host_sync_count(host) < until && !has_ended(&s))
        ck_assert(sim_world_step(s.world));
    return !has_ended(&s);
}

static void restart(enum sim_restart how)
{
    sim_cluster_restart(s.cluster, mover, how);
    scenario_run_for(&s, 1000);
}

static void end(void)
{
    scenario_until(&s, takes_a_record, LIMIT_MS, "a record after the fault");
    ck_assert_int_lt(orders()->last_unclean_epoch, 0);
    ck_assert(!log_has_ranges(node_partition_log(replica())));
    scenario_run_for(&s, 200);
    sim_cluster_check_copies(s.cluster);
    scenario_end(&s);
}

START_TEST(only_replica__survives_a_restart_after_each_sync)
{
    for (enum sim_restart how = SIM_RESTART_KILL; how <= SIM_RESTART_STOP; how++) {
        uint64_t syncs = 0;
        for (bool moving = true; moving; syncs++) {
            begin(1);
            sim_disk_set_crash_mode(disk(2), SIM_CRASH_DROP);
            moving = move_for(syncs);
            restart(how);
            end();
        }
        ck_assert_uint_gt(syncs, 10);
    }
}
END_TEST

START_TEST(only_replica__survives_the_failure_of_either_disk_after_each_sync)
{
    for (uint32_t failing = 1; failing <= 2; failing++) {
        bool moving = true;
        for (uint64_t syncs = 0; moving; syncs++) {
            begin(1);
            moving = move_for(syncs);
            bool has_source = replica() == NULL || node_partition_dir(replica())->disk == 1;
            sim_disk_settings(disk(failing))->dead = true;
            scenario_until(&s, has_ended, LIMIT_MS, "the move ends");
            if (failing == 2 && has_source)
                scenario_until(&s, takes_a_record, LIMIT_MS, "the source serves again");
            sim_disk_settings(disk(failing))->dead = false;
            restart(SIM_RESTART_KILL);
            end();
        }
    }
}
END_TEST

START_TEST(full_target__fails_the_move_at_each_call_and_tells_the_next_request)
{
    size_t failures = 0;
    bool refused = true;
    for (uint32_t call = 1; refused; call++) {
        begin(1);
        sim_disk_settings(disk(2))->capacity_bytes = UINT64_C(1) << 40;
        sim_disk_settings(disk(2))->no_space_at = call;
        (void)move_for(UINT32_MAX);
        refused = sim_disk_settings(disk(2))->no_space_at == 0;
        sim_disk_settings(disk(2))->no_space_at = 0;
        scenario_run_for(&s, 100);
        if (replica() != NULL && node_partition_dir(replica())->disk == 1) {
            ck_assert_int_eq(request(2), KW_KAFKA_STORAGE_ERROR);
            failures++;
        }
        if (node()->dirs[2].state == NODE_DIR_FAILED) /* a sync found no space */
            restart(SIM_RESTART_KILL);
        end();
    }
    ck_assert_uint_gt(failures, 10);
}
END_TEST

START_TEST(copy__follows_a_truncation)
{
    struct kb_view moved;
    struct node_move_progress progress;
    begin(3);
    scenario_isolate(&s, mover, true);
    send("lost");
    scenario_run_for(&s, 5000);
    ck_assert_int_eq(request(2), KW_NONE);
    for (int i = 0; i < 3; i++)
        scenario_until(&s, takes_a_record, LIMIT_MS, "a record for the new leader");
    ck_assert(node_move_progress(node(), &orders()->topic->id, 0, &progress));
    ck_assert_uint_eq(progress.copied_bytes, progress.size_bytes);
    /* The copy waits until the log has grown beyond its former size. */
    node_partition_upkeep(replica())->trim.running = true;
    scenario_isolate(&s, mover, false);
    scenario_run_for(&s, 5000);
    node_partition_upkeep(replica())->trim.running = false;
    scenario_until(&s, has_ended, LIMIT_MS, "the move ends");
    ck_assert_int_eq(sim_disk_view(disk(2), SCENARIO_LOG, true, &moved), 0);
    ck_assert_ptr_null(memmem(moved.data, moved.size, "lost", 4));
    end();
}
END_TEST

UNIT_MAIN("move", only_replica__survives_a_restart_after_each_sync,
          only_replica__survives_the_failure_of_either_disk_after_each_sync,
          full_target__fails_the_move_at_each_call_and_tells_the_next_request,
          copy__follows_a_truncation)
