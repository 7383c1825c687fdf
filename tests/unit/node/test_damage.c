/* Fault row 42 with whole brokers: a bit turns in the metadata log, its vote, its snapshot or
 * meta.properties of one voter. It says so, does not vote until a leader has brought it up, and is
 * a whole member again by itself (rule 5.5). scenario_end requires that nothing acknowledged was
 * lost. And a cut of the metadata log is known until it is made good. */
#include <string.h>

#include "broker/node/quorum/private.h"
#include "replication/log/impl.h"
#include "tests/sim/sim_probe.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/partition.h"

#define RAFT_DIR "/data/__cluster_metadata-0"

enum { HEAL_MS = 30000 };

static uint32_t victim;

static struct sim_disk *disk_of(struct scenario *s)
{
    return sim_host_disk(sim_cluster_host(s->cluster, victim));
}

/* It is down when this returns. */
static void end_life(struct scenario *s, uint32_t i, bool power)
{
    sim_cluster_kill(s->cluster, i, power);
    scenario_run_for(s, 10);
}

static struct raft_status status_of(struct scenario *s)
{
    struct raft_status status = {0};
    struct node *n = sim_cluster_node(s->cluster, victim);
    if (n != NULL && node_quorum_core(n) != NULL)
        raft_core_status(node_quorum_core(n), &status);
    return status;
}

struct find {
    const char *suffix;
    char path[128];
};

static int find_entry(void *arg, const char *name, enum kb_fs_type type)
{
    struct find *f = arg;
    size_t size = strlen(name);
    size_t suffix = strlen(f->suffix);
    if (type == KB_FS_FILE && size > suffix && strcmp(name + size - suffix, f->suffix) == 0)
        (void)snprintf(f->path, sizeof(f->path), RAFT_DIR "/%s", name);
    return 0;
}

static bool has_snapshot(struct scenario *s)
{
    struct find f = {.suffix = ".checkpoint"};
    (void)sim_disk_list(disk_of(s), RAFT_DIR, false, find_entry, &f);
    return f.path[0] != '\0';
}

/* The last file in name order. */
static const char *file_of(struct scenario *s, struct find *f, const char *suffix)
{
    *f = (struct find){.suffix = suffix};
    (void)sim_disk_list(disk_of(s), RAFT_DIR, false, find_entry, f);
    ck_assert_msg(f->path[0] != '\0', "no file %s", suffix);
    return f->path;
}

static void begin(struct scenario *s, uint64_t seed)
{
    scenario_start(s, seed);
    int32_t controller = sim_cluster_controller(s->cluster);
    ck_assert_int_ge(controller, 0);
    victim = ((uint32_t)controller + 1) % 3;
    for (int i = 0; i < 12; i++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "topic-%d", i);
        ck_assert_int_eq(scenario_create(s, name), KW_NONE);
    }
    ck_assert_int_eq(scenario_produce(s, "before"), KW_NONE);
    scenario_run_for(s, 7000); /* epochs are in their file, marks are persisted */
}

static bool voting_again(struct scenario *s)
{
    return scenario_all_running(s) && sim_cluster_is_member(s->cluster, victim) &&
           !status_of(s).barred && scenario_isr_full(s);
}

static bool barred(struct scenario *s)
{
    return status_of(s).barred;
}

static bool core_there(struct scenario *s)
{
    return status_of(s).self.id != 0;
}

/* The others are gone, so nobody can heal it and its bar is to be seen; then they come back. */
static void must_not_vote_until_healed(struct scenario *s)
{
    for (uint32_t i = 0; i < 3; i++)
        if (i != victim)
            end_life(s, i, false);
    sim_cluster_start(s->cluster, victim);
    scenario_until(s, barred, 5000, "the damaged voter is barred");
    scenario_run_for(s, 8000);
    ck_assert(barred(s));
    /* One more is no majority without it. */
    sim_cluster_start(s->cluster, (victim + 1) % 3);
    scenario_run_for(s, 8000);
    ck_assert(barred(s));
    ck_assert_int_lt(sim_cluster_controller(s->cluster), 0);
    /* It dies in between: the bar stays. */
    end_life(s, victim, true);
    sim_cluster_start(s->cluster, victim);
    scenario_until(s, barred, 5000, "the damaged voter is still barred");
    sim_cluster_start(s->cluster, (victim + 2) % 3);
    scenario_until(s, voting_again, HEAL_MS, "the damaged voter is a member again");
    int error = scenario_produce(s, "after");
    if (error == -1) /* only a request reveals that the power cut has ended a connection */
        error = scenario_produce(s, "after");
    ck_assert_int_eq(error, KW_NONE);
    /* With its vote alone against a dead leader. */
    int32_t controller = sim_cluster_controller(s->cluster);
    ck_assert_int_ge(controller, 0);
    end_life(s, (uint32_t)controller, false);
    scenario_run_for(s, 5000);
    ck_assert_int_ge(sim_cluster_controller(s->cluster), 0);
    sim_cluster_start(s->cluster, (uint32_t)controller);
    scenario_until(s, voting_again, HEAL_MS, "all are members");
}

/* Each eighth of the log in turn, and each part of a batch's head. */
START_TEST(log__damage_anywhere_is_repaired)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct scenario s;
        struct find f;
        struct kb_view v;
        begin(&s, seed);
        end_life(&s, victim, seed % 2 == 0);
        const char *path = file_of(&s, &f, ".log");
        ck_assert_int_eq(sim_disk_view(disk_of(&s), path, false, &v), 0);
        ck_assert_uint_gt(v.size, 1000);
        ck_assert_int_eq(sim_disk_rot_bit(disk_of(&s), path, v.size * (2 + seed) / 9, 3), 0);
        must_not_vote_until_healed(&s);
        scenario_end(&s);
    }
}
END_TEST

START_TEST(vote__damaged_does_not_vote)
{
    struct scenario s;
    begin(&s, 11);
    end_life(&s, victim, false);
    ck_assert_int_eq(sim_disk_flip_bit(disk_of(&s), RAFT_DIR "/quorum-state", 21, 0), 0);
    sim_cluster_damage_vote(s.cluster, victim);
    must_not_vote_until_healed(&s);
    scenario_end(&s);
}
END_TEST

/* It is down when this returns, and has entries behind the snapshot. */
static void damage_snapshot(struct scenario *s)
{
    struct find f;
    begin(s, 12);
    for (int i = 0; i < 100 && !has_snapshot(s); i++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "more-%d", i);
        ck_assert_int_eq(scenario_create(s, name), KW_NONE);
    }
    ck_assert_int_eq(scenario_create(s, "behind"), KW_NONE);
    scenario_run_for(s, 2000); /* the log's start is persisted, too */
    end_life(s, victim, false);
    ck_assert_int_eq(sim_disk_flip_bit(disk_of(s), file_of(s, &f, ".checkpoint"), 200, 5), 0);
}

START_TEST(snapshot__damaged_is_fetched_anew)
{
    struct scenario s;
    damage_snapshot(&s);
    must_not_vote_until_healed(&s);
    scenario_end(&s);
}
END_TEST

/* The old log stays while the bar finds no space. It repeats its durable end, as it does whenever
 * its epoch file is written (seed 11189). */
START_TEST(log__that_waits_to_be_dropped_makes_nothing_durable)
{
    struct scenario s;
    damage_snapshot(&s);
    sim_disk_settings(disk_of(&s))->capacity_bytes = 1;
    sim_cluster_start(s.cluster, victim);
    scenario_until(&s, barred, 5000, "the damaged voter is barred");
    struct log *log = sim_cluster_node(s.cluster, victim)->quorum->log;
    ck_assert_int_gt(log_durable_offset(log), log_start_offset(log));
    log->handler->on_durable(log, log->user, log_generation(log), log_durable_offset(log));
    ck_assert_uint_eq(status_of(&s).durable_index, 0);
    sim_disk_settings(disk_of(&s))->capacity_bytes = 0;
    scenario_until(&s, voting_again, HEAL_MS, "the damaged voter is a member again");
    scenario_end(&s);
}
END_TEST

/* Every byte of it in turn is too much for a cluster (test_dir does that): one per line. */
START_TEST(meta_properties__damaged_is_repaired)
{
    static const char *const lines[] = {"#", "cluster.id=", "directory.id=", "node.id="};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        struct scenario s;
        struct kb_view v;
        begin(&s, 13);
        end_life(&s, victim, false);
        ck_assert_int_eq(sim_disk_view(disk_of(&s), "/data/meta.properties", false, &v), 0);
        const uint8_t *at = memmem(v.data, v.size, lines[i], strlen(lines[i]));
        ck_assert_ptr_nonnull(at);
        size_t position = (size_t)(at - v.data) + strlen(lines[i]);
        ck_assert_int_eq(sim_disk_flip_bit(disk_of(&s), "/data/meta.properties", position, 1), 0);
        sim_cluster_start(s.cluster, victim);
        scenario_until(&s, voting_again, HEAL_MS, "the damaged directory is the same member");
        ck_assert_int_eq(scenario_produce(&s, "after"), KW_NONE);
        scenario_end(&s);
    }
}
END_TEST

static bool cut_noted(struct scenario *s)
{
    struct kb_view v;
    return sim_disk_view(disk_of(s), RAFT_DIR "/cut-tail", false, &v) == 0;
}

static bool cut_forgotten(struct scenario *s)
{
    return voting_again(s) && !cut_noted(s);
}

static bool late_topic_synced(struct scenario *s)
{
    struct node *n = sim_cluster_node(s->cluster, victim);
    return node_partition_find_named(n, KW_STR("late"), 0) != NULL &&
           log_durable_offset(n->quorum->log) == log_end_offset(n->quorum->log);
}

/* Ends with a power cut. Returns whether the victim's last records are above its saved mark. */
static bool begin_with_late_topic(struct scenario *s, uint64_t seed)
{
    begin(s, seed);
    /* Marks are saved at each full second. */
    scenario_run_for(s, 1300 - sim_world_now_us(s->world) / 1000 % 1000);
    ck_assert_int_eq(scenario_create(s, "late"), KW_NONE);
    scenario_until(s, late_topic_synced, 1000, "the victim has synced the new records");
    int64_t end = log_end_offset(sim_cluster_node(s->cluster, victim)->quorum->log);
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_kill(s->cluster, i, true);
    scenario_run_for(s, 10);
    /* A new log saves the marks too, and may have done so by now. */
    return sim_probe_mark(disk_of(s), "/data", "__cluster_metadata", 0) < end;
}

/* A start that cuts the log and dies leaves a sound end: the next one must wait as long for those
 * whose logs are whole. */
START_TEST(log__a_cut_is_known_until_it_is_made_good)
{
    struct scenario s;
    struct find f;
    struct kb_view v;
    for (uint64_t seed = 14; !begin_with_late_topic(&s, seed); seed++) {
        ck_assert_uint_lt(seed, 30);
        for (uint32_t i = 0; i < 3; i++)
            sim_cluster_start(s.cluster, i);
        scenario_until(&s, voting_again, HEAL_MS, "the nodes are back");
        scenario_end(&s);
    }
    const char *path = file_of(&s, &f, ".log");
    ck_assert_int_eq(sim_disk_view(disk_of(&s), path, false, &v), 0);
    ck_assert_int_eq(sim_disk_flip_bit(disk_of(&s), path, v.size - 5, 2), 0);
    for (int life = 0; life < 3; life++) {
        sim_cluster_start(s.cluster, victim);
        scenario_until(&s, core_there, 5000, "the node's core");
        ck_assert(cut_noted(&s));
        ck_assert(!barred(&s));
        end_life(&s, victim, life == 1);
    }
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_start(s.cluster, i);
    scenario_until(&s, cut_forgotten, HEAL_MS, "the cut is made good");
    /* The client's connections are from before. */
    int error = -1;
    for (int i = 0; i < 10 && error != KW_NONE; i++)
        error = scenario_produce(&s, "after");
    ck_assert_int_eq(error, KW_NONE);
    scenario_end(&s);
}
END_TEST

/* A bit turns on the medium, in the batch that holds this index. */
static void rot_batch(struct scenario *s, uint64_t index, size_t byte)
{
    struct find f;
    struct kb_view v;
    struct log_head h = {0};
    const char *path = file_of(s, &f, ".log");
    size_t at = 0;
    ck_assert_int_eq(sim_disk_view(disk_of(s), path, false, &v), 0);
    do {
        at += h.size;
        ck_assert(log_head_parse(v.data + at, v.size - at, &h));
    } while (h.last_offset < (int64_t)index);
    ck_assert_int_eq(sim_disk_rot_bit(disk_of(s), path, at + byte, 2), 0);
}

static void ignore_answer(void *arg, const void *response)
{
}

/* The controller is cut off with an entry that nobody else gets; the others go on without it. */
static void diverge(struct scenario *s)
{
    struct kw_create_topics_request rq;
    struct kw_create_topics_request_topic topic;
    kw_create_topics_request_init(&rq);
    kw_create_topics_request_topic_init(&topic);
    topic.name = KW_STR("never");
    topic.num_partitions = 1;
    topic.replication_factor = 3;
    rq.topics = &topic;
    rq.topics_count = 1;
    rq.timeout_ms = 1000;
    victim = (uint32_t)sim_cluster_controller(s->cluster);
    uint64_t shared = status_of(s).last_index;
    scenario_isolate(s, victim, true);
    scenario_ask(s, (int32_t)victim + 1, KW_API_CREATE_TOPICS, &rq, ignore_answer, NULL);
    scenario_run_for(s, 5000);
    ck_assert_uint_gt(status_of(s).durable_index, shared);
}

static bool is_down(struct scenario *s)
{
    return sim_cluster_node(s->cluster, victim) == NULL;
}

/* A former leader is to drop its last entry, and a head before it is damaged: of an entry that its
 * snapshot holds, or of one that it needs. It must not go on with a shorter log and a vote. */
START_TEST(log__a_cut_that_meets_damage_ends_the_voter)
{
    /* Base offset, length, epoch, magic, last offset delta. */
    static const size_t bytes[] = {7, 11, 14, 16, 26};
    for (size_t i = 0; i < 2 * sizeof(bytes) / sizeof(bytes[0]); i++) {
        struct scenario s;
        struct find f;
        struct kb_view before, after;
        begin(&s, 15);
        for (int k = 0; k < 100 && !has_snapshot(&s); k++) {
            char name[32];
            (void)snprintf(name, sizeof(name), "more-%d", k);
            ck_assert_int_eq(scenario_create(&s, name), KW_NONE);
        }
        ck_assert_int_eq(scenario_create(&s, "behind-1"), KW_NONE);
        ck_assert_int_eq(scenario_create(&s, "behind-2"), KW_NONE);
        diverge(&s);
        uint64_t snapshot = sim_cluster_node(s.cluster, victim)->quorum->snapshot.index;
        ck_assert_uint_gt(snapshot, 0);
        rot_batch(&s, snapshot + i % 2, bytes[i / 2]);
        ck_assert_int_eq(sim_disk_view(disk_of(&s), file_of(&s, &f, ".log"), false, &before), 0);
        scenario_isolate(&s, victim, false);
        scenario_until(&s, is_down, 10000, "the voter ends");
        ck_assert_uint_eq(sim_cluster_counts(s.cluster).exits, 1);
        ck_assert_int_eq(sim_disk_view(disk_of(&s), file_of(&s, &f, ".log"), false, &after), 0);
        ck_assert_uint_eq(after.size, before.size);
        must_not_vote_until_healed(&s);
        scenario_end(&s);
    }
}
END_TEST

/* A voter returns and lacks an entry that its leader cannot read any more. */
static void catch_up_past_damage(bool resident, size_t byte)
{
    struct scenario s;
    struct find f;
    begin(&s, 16);
    uint32_t away = victim;
    uint64_t had = status_of(&s).last_index;
    end_life(&s, away, false);
    scenario_run_for(&s, 3000);
    ck_assert_int_eq(scenario_create(&s, "missed"), KW_NONE);
    victim = (uint32_t)sim_cluster_controller(s.cluster);
    struct node_quorum *q = sim_cluster_node(s.cluster, victim)->quorum;
    ck_assert_uint_le(q->snapshot.index, had);
    log_cache_drop(q->log); /* as what clients write would */
    sim_disk_settings(disk_of(&s))->cold_ppm = resident ? 0 : 1000000;
    rot_batch(&s, had + 1, byte);
    if (resident)
        sim_disk_read_ahead(disk_of(&s), file_of(&s, &f, ".log"));
    sim_cluster_start(s.cluster, away);
    scenario_until(&s, scenario_whole, HEAL_MS, "the voter has caught up");
    scenario_end(&s);
}

START_TEST(log__damage_at_the_leader_holds_no_follower_back)
{
    catch_up_past_damage(false, LOG_HEAD_SIZE);
}
END_TEST

/* Pages in memory are sent without a look at their CRCs, and the voter refuses them. */
START_TEST(log__damage_in_the_leaders_memory_holds_no_follower_back)
{
    catch_up_past_damage(true, LOG_HEAD_SIZE);
}
END_TEST

UNIT_MAIN("node_damage", log__damage_anywhere_is_repaired, vote__damaged_does_not_vote,
          snapshot__damaged_is_fetched_anew, log__that_waits_to_be_dropped_makes_nothing_durable,
          meta_properties__damaged_is_repaired, log__a_cut_is_known_until_it_is_made_good,
          log__a_cut_that_meets_damage_ends_the_voter,
          log__damage_at_the_leader_holds_no_follower_back,
          log__damage_in_the_leaders_memory_holds_no_follower_back)
