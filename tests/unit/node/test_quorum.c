/* The Raft driver where two of its steps meet that seldom do, as stories of whole brokers. */
#include <string.h>

#include "broker/node/quorum/private.h"
#include "proto/base/log.h"
#include "tests/unit/node/scenario.h"

static struct raft_status status_of(struct scenario *s, uint32_t node)
{
    struct raft_status status = {0};
    struct node *n = sim_cluster_node(s->cluster, node);
    if (n != NULL && node_quorum_core(n) != NULL)
        raft_core_status(node_quorum_core(n), &status);
    return status;
}

static uint64_t crashes(struct scenario *s)
{
    struct sim_cluster_counts c = sim_cluster_counts(s->cluster);
    return c.crashes - c.kills - c.power_cuts;
}

/* The first leader has written the founding records, that of the voters included, when it is cut
 * off and dies: the others found without it, and their records take the place of its own. */
START_TEST(founding__records_of_a_dead_first_leader_are_replaced)
{
    struct scenario s;
    scenario_begin(&s, 501, 3);
    while (sim_cluster_controller(s.cluster) < 0)
        ck_assert(sim_world_step(s.world));
    uint32_t first = (uint32_t)sim_cluster_controller(s.cluster);
    scenario_isolate(&s, first, true);
    scenario_run_for(&s, 100);
    ck_assert_uint_ge(status_of(&s, first).durable_index, 3);
    ck_assert_uint_eq(status_of(&s, (first + 1) % 3).last_index, 0);
    ck_assert_uint_eq(status_of(&s, (first + 2) % 3).last_index, 0);
    sim_cluster_kill(s.cluster, first, false);
    scenario_run_for(&s, 5000);
    ck_assert_int_ge(sim_cluster_controller(s.cluster), 0);
    scenario_isolate(&s, first, false);
    sim_cluster_start(s.cluster, first);
    scenario_until(&s, scenario_all_running, 20000, "the first leader is a member");
    ck_assert_uint_eq(crashes(&s), 0);
    scenario_end(&s);
}
END_TEST

static uint64_t snapshot_of(struct scenario *s, uint32_t node)
{
    return sim_cluster_node(s->cluster, node)->quorum->snapshot.index;
}

static void create_topics(struct scenario *s, int first, int count)
{
    char name[32];
    for (int i = first; i < first + count; i++) {
        (void)snprintf(name, sizeof(name), "topic-%d", i);
        ck_assert_int_eq(scenario_create(s, name), KW_NONE);
    }
}

static uint32_t victim;

static bool has_its_vote(struct scenario *s)
{
    return scenario_whole(s) && sim_cluster_is_member(s->cluster, victim) &&
           status_of(s, victim).self.id != 0 && !status_of(s, victim).barred;
}

/* A voter whose snapshot is damaged gets its leader's, which is an older one. Its log begins
 * earlier from then on, and at the next start as well: nothing is missing in it, and it has its
 * vote. */
START_TEST(snapshot__an_older_one_takes_the_place_of_a_damaged_one)
{
    struct scenario s;
    char path[128];
    scenario_start(&s, 502);
    uint32_t leader = (uint32_t)sim_cluster_controller(s.cluster);
    victim = scenario_bystander(&s);
    int topics = 0;
    while (snapshot_of(&s, leader) == 0)
        create_topics(&s, topics++, 1);
    create_topics(&s, topics, 3);
    struct node_quorum *q = sim_cluster_node(s.cluster, victim)->quorum;
    q->bytes_since_snapshot = q->node->config.snapshot_bytes; /* it is due here alone */
    scenario_run_for(&s, 3000);                               /* and its log's start is persisted */
    uint64_t older = snapshot_of(&s, leader);
    ck_assert_uint_gt(snapshot_of(&s, victim), older);
    (void)snprintf(path, sizeof(path), "%s", q->snapshot_path);
    sim_cluster_kill(s.cluster, victim, false);
    scenario_run_for(&s, 10);
    ck_assert_int_eq(
        sim_disk_flip_bit(sim_host_disk(sim_cluster_host(s.cluster, victim)), path, 200, 5), 0);
    sim_cluster_start(s.cluster, victim);
    scenario_until(&s, has_its_vote, 30000, "the damaged voter is a member again");
    ck_assert_uint_eq(snapshot_of(&s, victim), older);
    scenario_run_for(&s, 3000);
    sim_cluster_kill(s.cluster, victim, false);
    scenario_run_for(&s, 10);
    sim_cluster_start(s.cluster, victim);
    while (status_of(&s, victim).self.id == 0)
        ck_assert(sim_world_step(s.world));
    ck_assert(!status_of(&s, victim).barred);
    scenario_until(&s, has_its_vote, 30000, "it is a member at once");
    scenario_end(&s);
}
END_TEST

static void slow_disk(struct scenario *s, uint32_t read_us, uint32_t sync_us)
{
    struct sim_disk_settings *d =
        sim_disk_settings(sim_host_disk(sim_cluster_host(s->cluster, victim)));
    d->cold_ppm = read_us != 0 ? 1000000 : 0;
    d->read_us_min = d->read_us_max = read_us != 0 ? read_us : 100;
    d->sync_us_min = d->sync_us_max = sync_us != 0 ? sync_us : 300;
}

static const struct node_quorum *quorum_of(struct scenario *s)
{
    const struct node *n = sim_cluster_node(s->cluster, victim);
    return n != NULL ? n->quorum : NULL;
}

/* A voter returns and reads what it has committed from a slow disk, when its leader sends a
 * snapshot that is far beyond. It is in place before those entries have been read: they are not
 * replayed any more, and what follows the snapshot is. */
START_TEST(snapshot__arrives_while_older_entries_are_read)
{
    struct scenario s;
    scenario_start(&s, 503);
    uint32_t first = (uint32_t)sim_cluster_controller(s.cluster);
    /* With the next term the others note what is committed. */
    sim_cluster_kill(s.cluster, first, false);
    scenario_run_for(&s, 2000);
    sim_cluster_start(s.cluster, first);
    scenario_until(&s, scenario_whole, 20000, "whole again");
    uint32_t leader = (uint32_t)sim_cluster_controller(s.cluster);
    victim = 3 - first - leader;
    uint64_t had = status_of(&s, victim).last_index;
    sim_cluster_kill(s.cluster, victim, false);
    scenario_run_for(&s, 3000);
    for (int i = 0; snapshot_of(&s, leader) <= had || snapshot_of(&s, first) <= had; i++)
        create_topics(&s, i, 1);

    sim_cluster_start(s.cluster, victim);
    while (quorum_of(&s) == NULL || TAILQ_EMPTY(&quorum_of(&s)->jobs))
        ck_assert(sim_world_step(s.world));
    slow_disk(&s, 3000000, 0);
    while (!quorum_of(&s)->apply_reading)
        ck_assert(sim_world_step(s.world));
    slow_disk(&s, 3000000, 1000000);
    while (!quorum_of(&s)->snapshotting)
        ck_assert(sim_world_step(s.world));
    /* Another term: the log has to wait for the vote before it begins anew. */
    sim_cluster_kill(s.cluster, leader, false);
    scenario_run_for(&s, 10);
    sim_cluster_start(s.cluster, leader);
    while (quorum_of(&s)->snapshotting)
        ck_assert(sim_world_step(s.world));
    ck_assert(quorum_of(&s)->apply_reading);
    while (quorum_of(&s) != NULL && quorum_of(&s)->apply_reading)
        ck_assert(sim_world_step(s.world));
    ck_assert_ptr_nonnull(quorum_of(&s)); /* it lives */
    ck_assert_uint_ge(quorum_of(&s)->applied, quorum_of(&s)->snapshot.index);
    slow_disk(&s, 0, 0);
    scenario_until(&s, scenario_whole, 20000, "whole again");
    ck_assert_uint_eq(crashes(&s), 0);
    scenario_end(&s);
}
END_TEST

static void count_failed(void *arg, enum kb_log_level level, const char *component,
                         const char *text)
{
    (void)level;
    *(unsigned *)arg += strcmp(component, "quorum") == 0 &&
                        strstr(text, "event=snapshot_failed") != NULL;
}

/* A voter has no space for the snapshot that its leader sends. It is asked for again each second,
 * not as fast as both can. */
START_TEST(snapshot__without_space_is_asked_for_again_later)
{
    struct scenario s;
    unsigned failed = 0;
    scenario_start(&s, 504);
    uint32_t leader = (uint32_t)sim_cluster_controller(s.cluster);
    victim = scenario_bystander(&s);
    uint64_t had = status_of(&s, victim).last_index;
    scenario_isolate(&s, victim, true);
    scenario_run_for(&s, 3000);
    for (int i = 0; snapshot_of(&s, leader) <= had; i++)
        create_topics(&s, i, 1);
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, victim));
    sim_disk_settings(disk)->capacity_bytes = sim_disk_used_bytes(disk);
    kb_log_set_sink(count_failed, &failed, KB_LOG_WARN);
    scenario_isolate(&s, victim, false);
    scenario_run_for(&s, 10000);
    ck_assert_uint_gt(failed, 0);
    ck_assert_uint_le(failed, 11);
    sim_disk_settings(disk)->capacity_bytes = 0;
    scenario_until(&s, scenario_whole, 20000, "whole again");
    scenario_end(&s);
}
END_TEST

static int count_snapshot(void *arg, const char *name, enum kb_fs_type type)
{
    (void)type;
    *(int *)arg += strstr(name, ".checkpoint") != NULL;
    return 0;
}

/* A crash came between a new snapshot and the removal of the one before it, more than once. Those
 * do not stay for ever. */
START_TEST(snapshot__left_by_crashes_goes_with_the_next)
{
    static const char *const left[] = {"00000000000000000002-0000000001",
                                       "00000000000000000003-0000000001"};
    struct scenario s;
    scenario_start_nodes(&s, 505, 1);
    int topics = 0;
    while (snapshot_of(&s, 0) == 0)
        create_topics(&s, topics++, 1);
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 10);
    struct sim_disk *disk = sim_host_disk(sim_cluster_host(s.cluster, 0));
    for (size_t i = 0; i < 2; i++) {
        char path[128];
        (void)snprintf(path, sizeof(path), "/data/__cluster_metadata-0/%s.checkpoint", left[i]);
        sim_disk_put(disk, path, left[i], strlen(left[i]));
    }
    sim_cluster_start(s.cluster, 0);
    scenario_until(&s, scenario_whole, 20000, "it leads again");
    uint64_t before = snapshot_of(&s, 0);
    while (snapshot_of(&s, 0) == before)
        create_topics(&s, topics++, 1);
    int count = 0;
    ck_assert_int_eq(
        sim_disk_list(disk, "/data/__cluster_metadata-0", false, count_snapshot, &count), 0);
    ck_assert_int_eq(count, 1);
    scenario_end(&s);
}
END_TEST

enum { SMALL_SNAPSHOT_BYTES = 1000 };

static void start_with_small_snapshots(struct scenario *s)
{
    sim_cluster_kill(s->cluster, 0, false);
    scenario_run_for(s, 10);
    sim_cluster_start(s->cluster, 0);
    while (sim_cluster_node(s->cluster, 0) == NULL)
        ck_assert(sim_world_step(s->world));
    sim_cluster_node(s->cluster, 0)->config.snapshot_bytes_max = SMALL_SNAPSHOT_BYTES;
    scenario_until(s, scenario_whole, 20000, "it has started");
}

/* The image has outgrown the snapshots that a start reads. None is written, and the log is kept. */
START_TEST(snapshot__too_large_to_be_read_is_not_written)
{
    struct scenario s;
    scenario_start_nodes(&s, 506, 1);
    start_with_small_snapshots(&s);
    create_topics(&s, 0, 20);
    struct node *n = sim_cluster_node(s.cluster, 0);
    n->quorum->bytes_since_snapshot = n->config.snapshot_bytes;
    create_topics(&s, 20, 1);
    scenario_run_for(&s, 3000);
    start_with_small_snapshots(&s);
    ck_assert_ptr_nonnull(meta_image_topic(sim_cluster_node(s.cluster, 0)->image, "topic-20"));
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_quorum", founding__records_of_a_dead_first_leader_are_replaced,
          snapshot__an_older_one_takes_the_place_of_a_damaged_one,
          snapshot__arrives_while_older_entries_are_read,
          snapshot__without_space_is_asked_for_again_later,
          snapshot__left_by_crashes_goes_with_the_next,
          snapshot__too_large_to_be_read_is_not_written)
