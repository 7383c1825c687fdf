/* A node starts on what a crash may have left in its directory. */
#include <string.h>

#include "broker/node/quorum/private.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_solo.h"
#include "tests/unit/unit.h"

enum { START_MS = 20000 };

static struct sim_solo solo;

/* A directory as a crash leaves it between its creation and that of its first segment. */
static void leave_half_made_log(const char *name, const char *topic_id)
{
    char path[128];
    char text[128];
    (void)snprintf(path, sizeof(path), SIM_SOLO_DIR "/%s/partition.metadata", name);
    (void)snprintf(text, sizeof(text), "version: 0\ntopic_id: %s\n", topic_id);
    sim_disk_put(sim_host_disk(solo.host), path, text, strlen(text));
}

struct search {
    const char *prefix;
    bool found;
};

static int look(void *arg, const char *name, enum kb_fs_type type)
{
    struct search *s = arg;
    (void)type;
    s->found = s->found || strncmp(name, s->prefix, strlen(s->prefix)) == 0;
    return 0;
}

static bool directory_has(const char *prefix)
{
    struct search s = {.prefix = prefix};
    (void)sim_disk_list(sim_host_disk(solo.host), SIM_SOLO_DIR, false, look, &s);
    return s.found;
}

static void run_once(uint64_t seed)
{
    sim_solo_init(&solo, seed, 1);
    sim_solo_start(&solo);
    ck_assert(sim_solo_run_until(&solo, NODE_RUNNING, START_MS));
    sim_solo_kill(&solo);
}

START_TEST(start__sets_a_half_made_log_of_no_known_topic_aside)
{
    run_once(1);
    leave_half_made_log("ghost-0", "AAAAAAAAAAAAAAAAAAAAAQ");
    sim_solo_start(&solo);
    ck_assert(sim_solo_run_until(&solo, NODE_RUNNING, START_MS));
    sim_world_run_for(solo.world, 2000);
    ck_assert_int_eq(node_state(solo.node), NODE_RUNNING);
    ck_assert(directory_has("ghost-0."));
    sim_solo_release(&solo);
}
END_TEST

START_TEST(start__survives_the_next_start_as_well)
{
    run_once(2);
    leave_half_made_log("ghost-0", "AAAAAAAAAAAAAAAAAAAAAQ");
    leave_half_made_log("ghost-1", "AAAAAAAAAAAAAAAAAAAAAQ");
    for (int i = 0; i < 3; i++) {
        sim_solo_start(&solo);
        ck_assert(sim_solo_run_until(&solo, NODE_RUNNING, START_MS));
        sim_world_run_for(solo.world, 100);
        sim_solo_kill(&solo);
    }
    ck_assert(directory_has("ghost-1."));
    sim_solo_release(&solo);
}
END_TEST

/* The snapshot that a reset log stood on is gone. Nobody can bring it back to the only voter: it
 * waits without a vote, and never takes its log for an empty one. */
START_TEST(start__has_no_vote_with_a_metadata_log_that_begins_behind_its_snapshot)
{
    static const char cut[] = "0\nreset 5\n";
    run_once(3);
    sim_disk_put(sim_host_disk(solo.host), SIM_SOLO_DIR "/__cluster_metadata-0/cut-limit", cut,
                 strlen(cut));
    sim_solo_start(&solo);
    ck_assert(!sim_solo_run_until(&solo, NODE_RUNNING, START_MS));
    ck_assert_int_eq(solo.result, 0);
    ck_assert_int_lt(node_quorum_leader_id(solo.node), 0);
    sim_solo_release(&solo);
}
END_TEST

static char warnings[4096];

static void take_warning(void *arg, enum kb_log_level level, const char *component,
                         const char *text)
{
    size_t used = strlen(warnings);
    (void)snprintf(warnings + used, sizeof(warnings) - used, "%s\n", text);
}

/* Whoever edits the file of a cluster that lives, to get more voters or another minimum, hears that
 * this is not how (3.2, 11.2). */
START_TEST(start__tells_what_of_its_file_does_not_count)
{
    kb_log_set_sink(take_warning, NULL, KB_LOG_WARN);
    sim_solo_init(&solo, 4, 1);
    solo.min_isr = "1";
    for (int life = 0; life < 3; life++) {
        sim_solo_start(&solo);
        ck_assert(sim_solo_run_until(&solo, NODE_RUNNING, START_MS));
        if (life < 2)
            ck_assert_ptr_null(strstr(warnings, "differ"));
        sim_solo_kill(&solo);
        if (life == 1) {
            solo.min_isr = "2";
            solo.voters = 3;
        }
    }
    ck_assert_ptr_nonnull(strstr(warnings, "event=voters_differ node=1 here=1,2,3 cluster=1 why="));
    ck_assert_ptr_nonnull(strstr(
        warnings, "event=config_differs node=1 key=min.insync.replicas here=2 cluster=1 why="));
    sim_solo_release(&solo);
}
END_TEST

/* ---- three nodes ---- */

static struct sim_solo three[3];

static void three_start(void)
{
    for (size_t i = 0; i < 3; i++)
        sim_solo_start(&three[i]);
}

static void three_kill(void)
{
    for (size_t i = 0; i < 3; i++)
        sim_solo_kill(&three[i]);
}

static void three_run(void)
{
    for (size_t i = 0; i < 3; i++)
        ck_assert_msg(sim_solo_run_until(&three[i], NODE_RUNNING, START_MS), "node %zu", i + 1);
}

static void three_found(uint64_t seed)
{
    sim_solo_init(&three[0], seed, 3);
    sim_solo_join(&three[1], &three[0], 2);
    sim_solo_join(&three[2], &three[0], 3);
    three_start();
    three_run();
    /* With a vote lies what was committed by then, and the next life replays that at once. */
    for (size_t i = 0; i < 3; i++) {
        sim_solo_kill(&three[i]);
        sim_world_run_for(three[0].world, 3000);
        sim_solo_start(&three[i]);
        three_run();
    }
}

static void three_release(void)
{
    three_kill();
    sim_solo_release(&three[0]);
}

/* All addresses are new, as after a restore on other machines: the metadata log has only old ones,
 * and nobody can register others before somebody leads. */
START_TEST(start__of_a_cluster_that_has_moved)
{
    three_found(5);
    three_kill();
    for (size_t i = 0; i < 3; i++)
        three[i].peer_port = three[i].voters_port = 9193;
    three_start();
    three_run();
    three_release();
}
END_TEST

/* As many voters as a configuration may have. */
START_TEST(start__of_fifteen_voters)
{
    static struct sim_solo all[RAFT_VOTERS_MAX];
    sim_solo_init(&all[0], 7, RAFT_VOTERS_MAX);
    for (uint32_t i = 1; i < RAFT_VOTERS_MAX; i++)
        sim_solo_join(&all[i], &all[0], i + 1);
    for (size_t i = 0; i < RAFT_VOTERS_MAX; i++)
        sim_solo_start(&all[i]);
    for (size_t i = 0; i < RAFT_VOTERS_MAX; i++)
        ck_assert_msg(sim_solo_run_until(&all[i], NODE_RUNNING, START_MS), "node %zu", i + 1);
    for (size_t i = RAFT_VOTERS_MAX; i > 0; i--)
        sim_solo_release(&all[i - 1]);
}
END_TEST

static bool both_follow_the_first(void *arg)
{
    bool open = true;
    for (size_t i = 1; i < 3; i++) {
        const struct node_link *l = node_peer_find(three[i].node, 1)->dialled[NODE_DATA];
        open = open && l != NULL && l->state == NODE_LINK_OPEN;
    }
    return open;
}

/* One has a new address, and the files of the others are as they were. */
START_TEST(start__beside_a_node_that_has_moved)
{
    three_found(6);
    sim_solo_kill(&three[0]);
    three[0].peer_port = 9193;
    sim_solo_start(&three[0]);
    three_run();
    ck_assert(sim_world_run_until(three[0].world, both_follow_the_first, NULL, START_MS));
    three_kill();
    three_start();
    three_run();
    ck_assert(sim_world_run_until(three[0].world, both_follow_the_first, NULL, START_MS));
    three_release();
}
END_TEST

UNIT_MAIN("node_start", start__of_fifteen_voters, start__of_a_cluster_that_has_moved,
          start__beside_a_node_that_has_moved, start__tells_what_of_its_file_does_not_count,
          start__sets_a_half_made_log_of_no_known_topic_aside,
          start__survives_the_next_start_as_well,
          start__has_no_vote_with_a_metadata_log_that_begins_behind_its_snapshot)
