/* Rules 2.14 to 2.16 with whole brokers: corrupt ranges are fetched from other replicas, and what
 * cannot be fetched stops only the consumers that reach it. */
#include <string.h>

#include "broker/node/partition/inspect.h"
#include "broker/node/base/notices.h"
#include "broker/node/base/state.h"
#include "broker/node/upkeep/repair.h"
#include "broker/node/upkeep/repair_command.h"
#include "replication/log/ranges.h"
#include "tests/sim/sim_logs.h"
#include "tests/unit/node/scenario.h"

#define DIRECTORY "/data/orders-0"

enum { NODES = 3, RECORDS = 8, LIMIT_MS = 30000 };

static struct sim_disk *disk_of(struct scenario *s, uint32_t node)
{
    return sim_host_disk(sim_cluster_host(s->cluster, node));
}

static struct node *node_of(struct scenario *s, uint32_t node)
{
    return sim_cluster_node(s->cluster, node);
}

static struct node_partition *partition_of(struct scenario *s, uint32_t node)
{
    return node_partition_find_named(node_of(s, node), KW_STR("orders"), 0);
}

static uint32_t leader_of(struct scenario *s)
{
    return (uint32_t)scenario_leader(s) - 1;
}

/* ---- clients ---- */

static void on_produced(void *arg, const void *response)
{
    const struct kw_produce_response *r = response;
    *(int *)arg = r != NULL ? r->responses[0].partition_responses[0].error_code : -1;
}

/* Each in a segment of its own, if segment.ms is 500. A NULL value is a tombstone. */
static void put(struct scenario *s, const char *key, const char *value)
{
    struct scenario_record record = {.key = key,
                                     .value = value,
                                     .producer_id = -1,
                                     .producer_epoch = -1,
                                     .sequence = -1,
                                     .acks = -1};
    int error = -1;
    scenario_send(s, scenario_leader(s), &record, on_produced, &error);
    scenario_run_for(s, 600);
    ck_assert_int_eq(error, KW_NONE);
}

struct fetched {
    int error;
    int64_t next;
};

static void on_fetched(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    const struct kw_fetch_response_partition *p = &r->responses[0].partitions[0];
    struct fetched *f = arg;
    struct kw_batches it;
    struct kw_batch b;
    f->error = p->error_code;
    kw_batches_init(&it, p->records.data, p->records.size > 0 ? (size_t)p->records.size : 0);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        ck_assert(kw_batch_crc_ok(&b));
        ck_assert_int_eq(b.base_offset, f->next);
        f->next = kw_batch_last_offset(&b) + 1;
    }
}

/* Read on from this offset until an error or the end. The log must have no gaps. */
static struct fetched read_from(struct scenario *s, int64_t offset)
{
    struct kw_fetch_request_partition p;
    struct kw_fetch_request_topic t = {
        .topic = KW_STR("orders"), .partitions = &p, .partitions_count = 1};
    struct kw_fetch_request rq;
    struct fetched f = {.next = offset};
    int32_t leader = scenario_leader(s);
    kw_fetch_request_partition_init(&p);
    kw_fetch_request_init(&rq);
    p.partition_max_bytes = 1 << 20;
    rq.topics = &t;
    rq.topics_count = 1;
    sim_client_set_version(s->client, KW_API_FETCH, 12);
    do {
        p.fetch_offset = f.next;
        ck_assert(scenario_call(s, leader, KW_API_FETCH, &rq, on_fetched, &f));
    } while (f.error == KW_NONE && f.next > p.fetch_offset);
    return f;
}

static bool reads_all(struct scenario *s)
{
    return read_from(s, 0).next == RECORDS;
}

/* ---- disks ---- */

enum { LAST_BYTE = -1, MAGIC_BYTE = 16 };

static void flip_at(struct scenario *s, uint32_t node, int64_t offset, int byte)
{
    struct sim_log log = {0};
    char path[128];
    sim_log_refresh(&log, disk_of(s, node), DIRECTORY, false);
    const struct sim_log_batch *b = sim_log_find(&log, offset);
    ck_assert_ptr_nonnull(b);
    (void)snprintf(path, sizeof(path), DIRECTORY "/%s", b->segment);
    uint64_t position = b->position + (byte == LAST_BYTE ? b->size - 1 : (uint64_t)byte);
    ck_assert_int_eq(sim_disk_rot_bit(disk_of(s, node), path, position, 3), 0);
    sim_log_release(&log);
}

static void flip(struct scenario *s, uint32_t node, int64_t offset)
{
    flip_at(s, node, offset, LAST_BYTE);
}

static bool holds(struct scenario *s, uint32_t node, const char *text)
{
    struct sim_log log = {0};
    bool found = false;
    sim_log_refresh(&log, disk_of(s, node), DIRECTORY, false);
    for (size_t i = 0; i < log.count && !found; i++) {
        struct kb_view v = sim_log_bytes(&log.batches[i], disk_of(s, node), DIRECTORY, false);
        found = memmem(v.data, v.size, text, strlen(text)) != NULL;
    }
    sim_log_release(&log);
    return found;
}

static int is_stray(void *arg, const char *name, enum kb_fs_type type)
{
    return strstr(name, "-stray") != NULL;
}

static bool has_stray_log(struct scenario *s, uint32_t node)
{
    return sim_disk_list(disk_of(s, node), "/data", false, is_stray, NULL) != 0;
}

static const char *notice_of(struct scenario *s, uint32_t node)
{
    for (const struct node_notice *n = node_of(s, node)->notices; n != NULL; n = n->next) {
        if (strcmp(n->key, "corrupt:orders-0") == 0)
            return n->text;
    }
    return "";
}

static void kill_all(struct scenario *s)
{
    scenario_run_for(s, 4000); /* the recovery point is checkpointed, and the journal is empty */
    for (uint32_t i = 0; i < s->nodes; i++)
        sim_cluster_kill(s->cluster, i, false);
    scenario_run_for(s, 200);
}

static void start_all(struct scenario *s)
{
    for (uint32_t i = 0; i < s->nodes; i++)
        sim_cluster_start(s->cluster, i);
    scenario_run_for(s, 500);
    scenario_until(s, scenario_whole, LIMIT_MS, "all replicas are in sync");
}

static void fill_and_kill(struct scenario *s)
{
    for (int i = 0; i < RECORDS; i++)
        ck_assert_int_eq(scenario_produce_sequence(s, "value", 7, i), KW_NONE);
    kill_all(s);
}

static bool none_is_corrupt(struct scenario *s)
{
    for (uint32_t i = 0; i < s->nodes; i++) {
        if (node_repair_stats(node_of(s, i)).corrupt_ranges > 0)
            return false;
    }
    return true;
}

/* ---- ranges ---- */

/* Node 1 needs two sources, since each of them lacks one of its batches. */
START_TEST(ranges__of_all_replicas_are_fetched_from_each_other)
{
    struct scenario s;
    scenario_start(&s, 1);
    fill_and_kill(&s);
    flip(&s, 0, 2);
    flip(&s, 0, 3);
    flip(&s, 1, 2);
    flip(&s, 2, 3);
    flip(&s, 2, 6);
    start_all(&s);
    scenario_until(&s, none_is_corrupt, LIMIT_MS, "all ranges are repaired");
    ck_assert(reads_all(&s));
    struct kb_view file;
    ck_assert_int_eq(sim_disk_view(disk_of(&s, 1), SCENARIO_LOG, false, &file), 0);
    for (uint32_t i = 0; i < NODES; i++) {
        ck_assert_uint_eq(node_repair_stats(node_of(&s, i)).repaired_bytes,
                          (i == 1 ? 1 : 2) * file.size / RECORDS);
        ck_assert(!has_stray_log(&s, i));
        ck_assert_str_eq(notice_of(&s, i), "");
    }
    ck_assert_int_eq(scenario_produce_sequence(&s, "value", 7, 6), KW_NONE);
    ck_assert_int_eq(s.base_offset, 6);
    scenario_end(&s);
}
END_TEST

START_TEST(bad_sector__is_fetched_once_its_errors_last)
{
    static char value[3000];
    struct scenario s;
    memset(value, 'v', sizeof(value) - 1);
    scenario_start(&s, 10);
    for (int i = 0; i < RECORDS; i++)
        ck_assert_int_eq(scenario_produce(&s, value), KW_NONE);
    kill_all(&s);
    start_all(&s);
    scenario_run_for(&s, 5000); /* the preferred replica leads again */
    uint32_t leader = leader_of(&s);
    ck_assert_int_eq(sim_disk_spoil(disk_of(&s, leader), SCENARIO_LOG, 3 * sizeof(value)), 0);
    ck_assert_int_eq(read_from(&s, 0).error, KW_KAFKA_STORAGE_ERROR);
    scenario_until(&s, reads_all, LIMIT_MS, "the sector is repaired");
    ck_assert_int_eq(leader_of(&s), leader);
    ck_assert_uint_gt(node_repair_stats(node_of(&s, leader)).repaired_bytes, 0);
    ck_assert_uint_lt(node_repair_stats(node_of(&s, leader)).repaired_bytes, 4 * sizeof(value));
    scenario_end(&s);
}
END_TEST

static bool stops_for_good(struct scenario *s)
{
    return read_from(s, 0).error == KW_CORRUPT_MESSAGE;
}

static void check_only_the_range_is_lost(struct scenario *s)
{
    scenario_until(s, stops_for_good, LIMIT_MS, "consumers are told of the corruption");
    ck_assert_int_eq(read_from(s, 0).next, 3);
    ck_assert_int_eq(scenario_produce(s, "after"), KW_NONE);
    ck_assert_int_eq(s->base_offset, RECORDS);
    ck_assert_int_eq(read_from(s, 4).next, RECORDS + 1);
    const char *notice = notice_of(s, leader_of(s));
    ck_assert_ptr_nonnull(strstr(notice, "offsets 3 to 3 in " SCENARIO_LOG));
    ck_assert_ptr_nonnull(strstr(notice, "kvorum log repair orders:0 --accept-loss"));
    for (uint32_t i = 0; i < s->nodes; i++)
        ck_assert(!has_stray_log(s, i));
}

START_TEST(range__without_a_copy_stops_only_its_readers)
{
    struct scenario s;
    scenario_start(&s, 2);
    fill_and_kill(&s);
    for (uint32_t i = 0; i < NODES; i++)
        flip(&s, i, 3);
    start_all(&s);
    check_only_the_range_is_lost(&s);
    scenario_end(&s);
}
END_TEST

static bool none_finds_a_copy(struct scenario *s)
{
    for (uint32_t i = 0; i < s->nodes; i++) {
        if (node_repair_obstacle(partition_of(s, i)) != NODE_REPAIR_NO_COPY)
            return false;
    }
    return true;
}

/* A map has an x for each corrupt offset. */
static void flip_map(struct scenario *s, uint32_t node, const char *map)
{
    for (int64_t offset = RECORDS - 1; offset >= 0; offset--) {
        if (map[offset] == 'x')
            flip(s, node, offset);
    }
}

static void check_map(struct scenario *s, uint32_t node, const char *expected)
{
    char map[RECORDS + 1] = "";
    for (int64_t offset = 0; offset < RECORDS; offset++)
        map[offset] = log_range_at(node_partition_log(partition_of(s, node)), offset, NULL) ? 'x'
                                                                                            : '.';
    ck_assert_str_eq(map, expected);
}

START_TEST(range__shrinks_to_the_offsets_that_no_replica_has)
{
    static const struct {
        const char *corrupt[NODES], *lost;
        bool salvage; /* a batch before two corrupt ones is hidden until `log repair` searches */
    } cases[] = {
        {{".xxx....", ".x......", ".xxx...."}, ".x......", false}, /* the end */
        {{".xxx....", ".x.x....", ".xxx...."}, ".x.x....", false}, /* the middle */
        {{"xxxxxxx.", "xx.xxx..", ".xxx.xx."}, ".x.x.x..", true},  /* all parts, from two sources */
    };
    for (size_t c = 0; c < sizeof(cases) / sizeof(cases[0]); c++) {
        struct scenario s;
        scenario_start(&s, 12 + c);
        fill_and_kill(&s);
        for (uint32_t i = 0; i < NODES; i++)
            flip_map(&s, i, cases[c].corrupt[i]);
        start_all(&s);
        for (uint32_t i = 0; i < NODES && cases[c].salvage; i++)
            ck_assert_ptr_nonnull(node_repair_search(partition_of(&s, i), true, NULL, NULL));
        scenario_run_for(&s, 2000);
        scenario_until(&s, none_finds_a_copy, LIMIT_MS, "the repairs end");
        for (uint32_t i = 0; i < NODES; i++)
            check_map(&s, i, cases[c].lost);
        kill_all(&s);
        sim_cluster_start(s.cluster, 0);
        sim_cluster_start(s.cluster, 2);
        scenario_run_for(&s, 15000);
        check_map(&s, 0, cases[c].lost);
        ck_assert_uint_eq(node_repair_stats(node_of(&s, 0)).repairs, 0);
        start_all(&s);
        scenario_run_for(&s, 5000); /* the preferred replica leads again */
        for (int64_t offset = 0; offset < RECORDS; offset++) {
            struct fetched f = read_from(&s, offset);
            ck_assert_msg((f.next > offset) == (cases[c].lost[offset] == '.'),
                          "case %zu, offset %lld: error %d", c, (long long)offset, f.error);
        }
        scenario_end(&s);
    }
}
END_TEST

/* ---- accepting a loss ---- */

enum { RUNNING = 1 };

static void on_accepted(void *arg, int result, const struct log_loss *loss)
{
    *(int *)arg = result;
}

static void start_accepting(struct scenario *s, uint32_t node, int64_t offset, int *ret_result)
{
    static struct log_loss loss;
    loss = (struct log_loss){.from = offset, .to = offset + 1};
    *ret_result = RUNNING;
    ck_assert_ptr_nonnull(
        node_repair_accept_loss(partition_of(s, node), &loss, false, on_accepted, ret_result));
}

/* Node 1 would restore the batch, and node 2 would put an empty one in its place. */
static void lose_offset_3(struct scenario *s, uint64_t seed)
{
    scenario_start(s, seed);
    fill_and_kill(s);
    for (uint32_t i = 0; i < NODES; i++)
        flip_at(s, i, 3, i == 0 ? MAGIC_BYTE : LAST_BYTE);
    start_all(s);
    scenario_until(s, none_finds_a_copy, LIMIT_MS, "no replica finds a copy");
}

static void check_replicas_are_equal(struct scenario *s)
{
    struct kb_view files[NODES];
    scenario_until(s, none_is_corrupt, LIMIT_MS, "all ranges are gone");
    for (uint32_t i = 0; i < NODES; i++) {
        ck_assert_int_eq(sim_disk_view(disk_of(s, i), SCENARIO_LOG, false, &files[i]), 0);
        ck_assert_msg(kb_view_equal(files[i], files[0]), "nodes 1 and %u differ", i + 1);
    }
}

START_TEST(loss__is_accepted_on_one_replica_only)
{
    for (uint64_t delay_ms = 0; delay_ms < 1000; delay_ms = delay_ms * 2 + 1) {
        struct scenario s;
        int results[2];
        lose_offset_3(&s, 20 + delay_ms);
        start_accepting(&s, 0, 3, &results[0]);
        scenario_run_for(&s, delay_ms);
        start_accepting(&s, 1, 3, &results[1]);
        scenario_run_for(&s, 2000);
        ck_assert_int_le(results[0], 0);
        ck_assert_int_le(results[1], 0);
        if (results[0] < 0 && results[1] < 0)
            start_accepting(&s, 0, 3, &results[0]);
        check_replicas_are_equal(&s);
        scenario_run_for(&s, 1000);
        ck_assert((results[0] == 0) != (results[1] == 0));
        scenario_end(&s);
    }
}
END_TEST

/* The longest log wins after a crash of all brokers, but no follower can copy its last batch. */
START_TEST(loss__at_the_end_of_a_lone_leader_lets_the_followers_join)
{
    const struct scenario_record record = {
        .value = "v", .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = 1};
    struct scenario s;
    int result = -1;
    scenario_start_compacted(&s, 16); /* so that the checkers let a batch be replaced */
    uint32_t leader = leader_of(&s);
    for (int i = 0; i < RECORDS; i++)
        put(&s, NULL, "v");
    for (uint32_t i = 1; i < NODES; i++)
        sim_cluster_kill(s.cluster, (leader + i) % NODES, false);
    scenario_send(&s, (int32_t)leader + 1, &record, on_produced, &result);
    kill_all(&s);
    flip(&s, leader, RECORDS);
    for (uint32_t i = 0; i < NODES; i++) {
        sim_cluster_start(s.cluster, (leader + i) % NODES);
        scenario_run_for(&s, 3000);
    }
    ck_assert_uint_eq(leader_of(&s), leader);
    ck_assert(!scenario_isr_full(&s));
    ck_assert_str_ne(notice_of(&s, leader), "");
    start_accepting(&s, leader, RECORDS, &result);
    scenario_until(&s, scenario_whole, LIMIT_MS, "all replicas are in sync");
    ck_assert_int_eq(result, 0);
    put(&s, NULL, "v");
    ck_assert_int_eq(read_from(&s, RECORDS + 1).next, RECORDS + 2);
    scenario_end(&s);
}
END_TEST

/* What that replica said earlier does not count: it may have accepted the loss since. */
START_TEST(loss__is_refused_while_a_replica_is_down)
{
    struct scenario s;
    int result = 0;
    lose_offset_3(&s, 15);
    sim_cluster_kill(s.cluster, 0, false);
    start_accepting(&s, 1, 3, &result);
    scenario_run_for(&s, 8000);
    ck_assert_int_eq(result, -KB_EUNREACHABLE);
    check_map(&s, 1, "...x....");
    ck_assert(!has_stray_log(&s, 1));
    start_all(&s);
    scenario_until(&s, none_finds_a_copy, LIMIT_MS, "no replica finds a copy");
    start_accepting(&s, 1, 3, &result);
    check_replicas_are_equal(&s);
    ck_assert_int_eq(result, 0);
    scenario_end(&s);
}
END_TEST

/* ---- feature levels, eligibility and producers ---- */

static uint32_t victim;

static bool is_copied_whole(struct scenario *s)
{
    return has_stray_log(s, victim) && scenario_whole(s) && none_is_corrupt(s) &&
           node_partition_is_open(partition_of(s, victim)) &&
           rep_log_end(node_partition_inspect(partition_of(s, victim)).rep) >= RECORDS;
}

static bool has_leader(struct scenario *s)
{
    return !scenario_nobody_leads(s) && sim_client_partition(s->client, 0)->isr_count == 2;
}

static bool accepts_retry(struct scenario *s)
{
    int error = scenario_produce_sequence(s, "value", 7, 6);
    ck_assert(error == KW_NONE || error == KW_KAFKA_STORAGE_ERROR);
    return error == KW_NONE;
}

/* The leader has replayed its producers across the range, so it does not know sequence 6. */
START_TEST(source__that_is_down_is_waited_for)
{
    struct scenario s;
    scenario_start(&s, 5);
    for (int i = 0; i < RECORDS - 1; i++)
        ck_assert_int_eq(scenario_produce_sequence(&s, "value", 7, i), KW_NONE);
    ck_assert_int_eq(scenario_produce(&s, "other"), KW_NONE);
    kill_all(&s);
    for (uint32_t i = 0; i < 2; i++) {
        flip(&s, i, 6);
        sim_cluster_start(s.cluster, i);
    }
    scenario_until(&s, has_leader, LIMIT_MS, "two replicas are in sync");
    scenario_run_for(&s, 8000);
    struct fetched f = read_from(&s, 0);
    ck_assert_int_eq(f.error, KW_KAFKA_STORAGE_ERROR);
    ck_assert_int_eq(f.next, 6);
    ck_assert_ptr_nonnull(strstr(notice_of(&s, 0), "does not respond"));
    ck_assert_int_eq(scenario_produce_sequence(&s, "value", 7, 6), KW_KAFKA_STORAGE_ERROR);
    start_all(&s);
    scenario_until(&s, accepts_retry, LIMIT_MS, "the producer is known again");
    ck_assert_int_eq(s.base_offset, 6);
    ck_assert_int_ne(scenario_leader(&s), 3); /* a repaired replica has responded */
    scenario_until(&s, reads_all, LIMIT_MS, "the range is repaired");
    scenario_end(&s);
}
END_TEST

static bool knows_producer(struct scenario *s, uint32_t node)
{
    struct log_producer_info info;
    return log_producers_get(node_partition_producers(partition_of(s, node)), 7, &info);
}

static void on_rolled(struct log *log, void *user, int result)
{
    ck_assert_int_eq(result, 0);
}

/* The segment is rolled while the producer state is incomplete, so no snapshot is saved. In the
 * first case a repair follows; in the second the range is deleted without one. */
START_TEST(producers__outlive_the_segment_that_had_a_range)
{
    for (uint32_t nodes = NODES; nodes > 0; nodes /= NODES) {
        struct scenario s;
        scenario_start_nodes(&s, 11, nodes);
        fill_and_kill(&s);
        flip(&s, 0, 2);
        start_all(&s);
        log_roll(node_partition_inspect(partition_of(&s, 0)).log, on_rolled, NULL);
        scenario_run_for(&s, 1000);
        ck_assert_int_eq(scenario_produce(&s, "after"), KW_NONE);
        scenario_set_config(&s, "orders", "retention.bytes", "1");
        scenario_run_for(&s, 3000);
        ck_assert_int_ge(node_partition_segment(partition_of(&s, 0), 0).base_offset, RECORDS);
        kill_all(&s);
        start_all(&s);
        ck_assert(knows_producer(&s, 0));
        scenario_end(&s);
    }
}
END_TEST

static bool two_in_sync(struct scenario *s)
{
    return sim_client_partition(s->client, 0)->isr_count == 2;
}

/* The victim and the leader alone have the records. The victim's last batches are corrupt, so it
 * cannot know how many there were. */
START_TEST(hidden_end__costs_the_eligibility_but_not_the_log)
{
    struct scenario s;
    scenario_start(&s, 9);
    uint32_t lagging = scenario_bystander(&s);
    uint32_t leader = leader_of(&s);
    victim = NODES - lagging - leader;
    sim_cluster_kill(s.cluster, lagging, false);
    scenario_until(&s, two_in_sync, LIMIT_MS, "two replicas are in sync");
    fill_and_kill(&s);
    flip(&s, victim, RECORDS - 2);
    flip(&s, victim, RECORDS - 1);
    sim_cluster_start(s.cluster, victim);
    sim_cluster_start(s.cluster, lagging);
    for (int ms = 0; ms < 20000; ms += 100) {
        scenario_run_for(&s, 100);
        ck_assert(scenario_nobody_leads(&s));
    }
    start_all(&s);
    scenario_until(&s, none_is_corrupt, LIMIT_MS, "the range is repaired");
    ck_assert(reads_all(&s));
    ck_assert(!has_stray_log(&s, victim));
    scenario_end(&s);
}
END_TEST

/* ---- compaction ---- */

static void set_housekeeping(struct scenario *s, uint32_t node, bool on)
{
    node_of(s, node)->config.cleaner_enable = on;
    node_of(s, node)->config.scrub_interval_ms = on ? 2000 : 0;
}

static void start_compacted(struct scenario *s, uint64_t seed)
{
    scenario_start_compacted(s, seed);
    victim = scenario_bystander(s);
    scenario_set_config(s, "orders", "segment.ms", "500");
    scenario_set_config(s, "orders", "cleanup.policy", "compact");
    scenario_set_config(s, "orders", "min.cleanable.dirty.ratio", "0.01");
    scenario_set_config(s, "orders", "delete.retention.ms", "500");
}

/* The victim has a value, and its tombstone is corrupt. The others have purged both. */
static void purge_beside_victim(struct scenario *s, uint64_t seed)
{
    start_compacted(s, seed);
    set_housekeeping(s, victim, false);
    put(s, "deleted", "old value");
    put(s, "deleted", NULL);
    put(s, "kept", "value");
    for (int i = 0; i < RECORDS; i++)
        put(s, "filler", "value");
    ck_assert(!holds(s, leader_of(s), "deleted"));
    ck_assert(holds(s, victim, "old value"));
    flip(s, victim, 1);
}

START_TEST(purged_tombstone__makes_the_replica_copy_its_whole_log)
{
    struct scenario s;
    purge_beside_victim(&s, 6);
    set_housekeeping(&s, victim, true);
    scenario_until(&s, is_copied_whole, LIMIT_MS, "the log is copied");
    ck_assert(!holds(&s, victim, "old value"));
    scenario_end(&s);
}
END_TEST

/* The others' corruption is found only by the scrub that the victim asks for. */
START_TEST(purged_tombstone__discards_no_log_without_an_intact_replica)
{
    struct scenario s;
    purge_beside_victim(&s, 7);
    int64_t last = rep_log_end(node_partition_inspect(partition_of(&s, victim)).rep) - 1;
    put(&s, "last", "value");
    for (uint32_t i = 0; i < NODES; i++) {
        set_housekeeping(&s, i, false);
        if (i != victim)
            flip(&s, i, last);
    }
    flip(&s, victim, last);
    set_housekeeping(&s, victim, true);
    scenario_run_for(&s, 15000);
    struct node_partition *p = partition_of(&s, victim);
    ck_assert(scenario_whole(&s));
    ck_assert(!has_stray_log(&s, victim));
    ck_assert_int_eq(node_repair_obstacle(p), NODE_REPAIR_INCOMPATIBLE);
    ck_assert_ptr_nonnull(strstr(notice_of(&s, victim), "kvorum log repair orders:0 --from"));
    node_repair_force(p, scenario_leader(&s));
    scenario_run_for(&s, 2000);
    ck_assert(!log_range_at(node_partition_log(p), 1, NULL));
    ck_assert(log_range_at(node_partition_log(p), last, NULL));
    scenario_end(&s);
}
END_TEST

static bool was_repaired(struct scenario *s)
{
    return node_repair_stats(node_of(s, victim)).repairs > 0;
}

/* The range begins with a gap where the victim had removed a value that the others still have. */
START_TEST(batches__of_a_source_that_compacted_less_are_compacted_again)
{
    struct scenario s;
    start_compacted(&s, 8);
    for (uint32_t i = 0; i < NODES; i++)
        set_housekeeping(&s, i, i == victim);
    put(&s, "first", "value");
    put(&s, "key", "old value");
    put(&s, "third", "value");
    put(&s, "key", "new value");
    for (int i = 0; i < 4; i++)
        put(&s, "filler", "value");
    ck_assert(!holds(&s, victim, "old value"));
    node_of(&s, victim)->config.cleaner_enable = false;
    scenario_run_for(&s, 1000);
    flip(&s, victim, 2);
    scenario_until(&s, was_repaired, LIMIT_MS, "the range is repaired");
    ck_assert(holds(&s, victim, "old value"));
    set_housekeeping(&s, victim, true);
    for (int i = 0; i < 4; i++)
        put(&s, "filler", "value");
    ck_assert(!holds(&s, victim, "old value"));
    scenario_end(&s);
}
END_TEST

static bool victim_lacks_only_offset_0(struct scenario *s)
{
    const struct node_partition *p = partition_of(s, victim);
    return node_repair_obstacle(p) == NODE_REPAIR_NO_COPY &&
           log_range_at(node_partition_log(p), 0, NULL) &&
           node_repair_stats(node_of(s, victim)).corrupt_offsets == 1;
}

/* The victim has not compacted. The others lack offset 0, and have a gap at offset 2. */
START_TEST(compacted_source__fills_the_end_of_a_range)
{
    struct scenario s;
    start_compacted(&s, 16);
    scenario_set_config(&s, "orders", "segment.ms", "3000");
    set_housekeeping(&s, victim, false);
    put(&s, "first", "lost value");
    put(&s, "second", "second value");
    put(&s, "key", "old value");
    put(&s, "key", "new value");
    for (int i = 0; i < 2 * RECORDS; i++)
        put(&s, "filler", "value");
    ck_assert(!holds(&s, leader_of(&s), "old value"));
    kill_all(&s);
    for (uint32_t i = 0; i < NODES; i++)
        flip_map(&s, i, i == victim ? "xxxx...." : "x.......");
    start_all(&s);
    node_repair_suspect(partition_of(&s, victim), 0);
    scenario_until(&s, victim_lacks_only_offset_0, LIMIT_MS, "the end of the range is repaired");
    int result = 0;
    start_accepting(&s, victim, 0, &result);
    scenario_until(&s, none_is_corrupt, LIMIT_MS, "all ranges are gone");
    ck_assert_int_eq(result, 0);
    ck_assert(holds(&s, victim, "second value"));
    ck_assert(holds(&s, victim, "new value"));
    ck_assert(!holds(&s, victim, "old value"));
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_repair", range__shrinks_to_the_offsets_that_no_replica_has,
          loss__is_accepted_on_one_replica_only, loss__is_refused_while_a_replica_is_down,
          loss__at_the_end_of_a_lone_leader_lets_the_followers_join,
          compacted_source__fills_the_end_of_a_range,
          ranges__of_all_replicas_are_fetched_from_each_other,
          bad_sector__is_fetched_once_its_errors_last, range__without_a_copy_stops_only_its_readers,
          source__that_is_down_is_waited_for, hidden_end__costs_the_eligibility_but_not_the_log,
          producers__outlive_the_segment_that_had_a_range,
          purged_tombstone__makes_the_replica_copy_its_whole_log,
          purged_tombstone__discards_no_log_without_an_intact_replica,
          batches__of_a_source_that_compacted_less_are_compacted_again)
