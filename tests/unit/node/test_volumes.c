/* What operators do to data directories: files are removed by hand, volumes are not mounted and
 * then are again. Whatever a directory has forgotten or never knew, it overrules nobody who knows.
 */
#include "broker/api/api.h"
#include "broker/node/quorum/private.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_solo.h"
#include "tests/unit/unit.h"
#include "broker/node/partition/inspect.h"

enum { NODES = 3, LIMIT_MS = 20000 };

#define METADATA_DIR SIM_SOLO_DIR "/__cluster_metadata-0"

static struct sim_solo nodes[NODES];
static uint32_t count;

static void no_line(void *arg, enum kb_log_level level, const char *component, const char *text)
{
}

/* As in deploy/docker-compose.yml. */
static void name_the_cluster(struct node_config *c)
{
    c->cluster_id = kb_strdup("MkU3OEVBNTcwNTJENDM2Qk");
}

static struct sim_disk *disk_of(uint32_t i)
{
    return sim_host_disk(nodes[i].host);
}

static void run_for(uint64_t ms)
{
    sim_world_run_for(nodes[0].world, ms);
}

static void start_all(void)
{
    for (uint32_t i = 0; i < count; i++) {
        if (nodes[i].env == NULL)
            sim_solo_start(&nodes[i]);
    }
    for (uint32_t i = 0; i < count; i++)
        ck_assert_msg(sim_solo_run_until(&nodes[i], NODE_RUNNING, LIMIT_MS), "node %u", i + 1);
}

static void kill_all(void)
{
    for (uint32_t i = 0; i < count; i++)
        sim_solo_kill(&nodes[i]);
}

static void found(uint64_t seed, uint32_t voters, uint64_t snapshot_bytes)
{
    kb_log_set_sink(no_line, NULL, KB_LOG_ERROR);
    count = voters;
    sim_solo_init(&nodes[0], seed, voters);
    nodes[0].apis = api_table(&nodes[0].apis_count);
    nodes[0].snapshot_bytes = snapshot_bytes;
    for (uint32_t i = 1; i < count; i++)
        sim_solo_join(&nodes[i], &nodes[0], i + 1);
    for (uint32_t i = 0; i < count; i++)
        nodes[i].adjust = name_the_cluster;
    start_all();
}

static void release(void)
{
    kill_all();
    sim_solo_release(&nodes[0]);
}

static void read_created(void *arg, const void *response)
{
    const struct kw_create_topics_response *r = response;
    ck_assert_ptr_nonnull(r);
    ck_assert_int_eq(r->topics[0].error_code, KW_NONE);
    *(bool *)arg = true;
}

static void create_orders(int16_t replicas)
{
    static const char *bootstrap[] = {"node1"};
    static const struct sim_topics none;
    struct sim_env *env = sim_world_add_env(nodes[0].world, "client1");
    struct sim_client_options o = {.topics = &none,
                                   .bootstrap = bootstrap,
                                   .bootstrap_count = 1,
                                   .port = SIM_SOLO_PORT,
                                   .request_timeout_ms = LIMIT_MS,
                                   .client_id = "volumes"};
    struct kw_create_topics_request_topic topic = {
        .name = KW_STR("orders"), .num_partitions = NODES, .replication_factor = replicas};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 2000};
    struct sim_client *client = sim_client_new(sim_env_kb(env), &o);
    bool done = false;
    sim_client_call(client, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, read_created, &done);
    ck_assert(sim_world_run_until_flag(nodes[0].world, &done, LIMIT_MS));
    (void)sim_client_free(client);
    run_for(2000);
}

static void expect_orders(void)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct meta_topic *t = meta_image_topic(nodes[i].node->image, "orders");
        ck_assert_msg(t != NULL, "node %u has lost the topic", i + 1);
    }
}

static void remove_metadata(uint32_t i)
{
    struct sim_dir dir;
    while (sim_disk_dir(disk_of(i), METADATA_DIR, false, &dir) && sim_dir_count(&dir) > 0) {
        char *path = kb_asprintf(METADATA_DIR "/%s", sim_dir_at(&dir, 0).name);
        ck_assert_int_eq(sim_disk_remove(disk_of(i), path), 0);
        (void)kb_free(path);
    }
}

/* Node 2 has the id of the directory that acknowledged the topic, and nothing else. With node 3,
 * which was away, it would be a majority. */
START_TEST(metadata_log__removed_by_hand_has_no_vote)
{
    found(1, NODES, 0);
    sim_solo_kill(&nodes[2]);
    run_for(3000);
    create_orders(2);
    kill_all();
    remove_metadata(1);
    sim_solo_start(&nodes[1]);
    sim_solo_start(&nodes[2]);
    run_for(10000);
    ck_assert_int_lt(node_quorum_leader_id(nodes[2].node), 0);
    start_all();
    expect_orders();
    sim_solo_kill(&nodes[0]); /* it has its vote back */
    run_for(5000);
    ck_assert_int_gt(node_quorum_leader_id(nodes[2].node), 1);
    release();
}
END_TEST

/* It would found its cluster again, without topics, and set all logs aside. */
START_TEST(metadata_log__removed_from_the_only_voter_founds_nothing)
{
    struct sim_dir dir;
    found(2, 1, 0);
    create_orders(1);
    kill_all();
    remove_metadata(0);
    for (int life = 0; life < 2; life++) {
        sim_solo_start(&nodes[0]);
        run_for(5000);
        ck_assert(sim_disk_dir(disk_of(0), SIM_SOLO_DIR "/orders-0", false, &dir));
        ck_assert_int_lt(node_quorum_leader_id(nodes[0].node), 0);
        kill_all();
    }
    release();
}
END_TEST

/* All start before their volumes are there, and found a cluster of the configured id. Then the
 * volumes are mounted, node by node. Both logs have entries of the same indexes and terms. */
static void mount_late(uint64_t seed, uint64_t snapshot_bytes)
{
    struct sim_disk_copy *volumes[NODES];
    found(seed, NODES, snapshot_bytes);
    create_orders(NODES);
    kill_all();
    for (uint32_t i = 0; i < NODES; i++) {
        volumes[i] = sim_disk_copy_new(disk_of(i));
        sim_disk_wipe(disk_of(i));
    }
    start_all();
    for (uint32_t i = 0; i < NODES; i++) {
        sim_solo_kill(&nodes[i]);
        sim_disk_restore(disk_of(i), volumes[i]);
        (void)sim_disk_copy_free(volumes[i]);
        sim_solo_start(&nodes[i]);
        run_for(5000);
    }
    start_all();
    expect_orders();
    for (uint32_t i = 0; i < NODES; i++)
        ck_assert_uint_eq(node_partitions_count(nodes[i].node), NODES);
    release();
}

START_TEST(volumes__mounted_late_are_not_mixed_with_a_second_founding)
{
    mount_late(3, 0);
}
END_TEST

START_TEST(volumes__mounted_late_know_their_founding_from_a_snapshot)
{
    mount_late(4, 1);
}
END_TEST

static void observe(struct node_config *c)
{
    name_the_cluster(c);
    c->observer = true;
}

/* A new broker is let in by both foundings, and joins the second, which has the majority. Then the
 * first has a leader again, whose entries do not go on from what that broker has.
 * False if it happened to meet the first founding first. */
static bool stays_with_second_founding(uint64_t seed)
{
    struct sim_disk_copy *volumes[2];
    struct sim_solo late;
    bool joined = false;
    found(seed, NODES, 0);
    create_orders(NODES);
    kill_all();
    for (uint32_t i = 0; i < NODES; i++) {
        if (i < 2)
            volumes[i] = sim_disk_copy_new(disk_of(i));
        sim_disk_wipe(disk_of(i));
    }
    start_all();
    sim_solo_join(&late, &nodes[0], NODES + 1);
    late.adjust = observe;
    for (uint32_t i = 0; i < 2; i++) {
        sim_solo_kill(&nodes[i]);
        sim_disk_restore(disk_of(i), volumes[i]);
        (void)sim_disk_copy_free(volumes[i]);
        sim_solo_start(&nodes[i]);
        run_for(3000);
        if (i == 0)
            sim_solo_start(&late);
        run_for(3000);
        if (i == 0)
            joined = node_quorum_founding_id(late.node) == node_quorum_founding_id(nodes[2].node);
    }
    if (node_quorum_is_leader(nodes[1].node))
        node_quorum_transfer(nodes[1].node);
    run_for(3000);
    ck_assert(node_quorum_is_leader(nodes[0].node));
    ck_assert_msg(!sim_env_is_down(late.env), "the new broker has ended");
    if (joined) {
        ck_assert_msg(node_quorum_leader_id(late.node) != 1, "it follows the first founding");
        ck_assert_uint_eq(node_quorum_founding_id(late.node),
                          node_quorum_founding_id(nodes[2].node));
    }
    sim_solo_kill(&late);
    release();
    return joined;
}

START_TEST(blank_broker__between_two_foundings_stays_with_one)
{
    int joined = 0;
    for (uint64_t seed = 1; seed <= 10; seed++)
        joined += stays_with_second_founding(seed);
    ck_assert_int_gt(joined, 0);
}
END_TEST

UNIT_MAIN("node_volumes", metadata_log__removed_by_hand_has_no_vote,
          metadata_log__removed_from_the_only_voter_founds_nothing,
          volumes__mounted_late_are_not_mixed_with_a_second_founding,
          volumes__mounted_late_know_their_founding_from_a_snapshot,
          blank_broker__between_two_foundings_stays_with_one)
