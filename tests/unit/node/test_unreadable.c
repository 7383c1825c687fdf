/* Fault row 34 with whole brokers: a leader cannot read a place of its active segment, which no
 * scrub looks at. An error that passes is the reader's alone; one that stays costs the lead, and
 * the replica its bytes while two others have them. */
#include "broker/node/base/state.h"
#include "replication/log/impl.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/inspect.h"

enum { RECORDS = 4, HEAL_MS = 30000 };

static struct sim_disk *disk_of(struct scenario *s, uint32_t node)
{
    return sim_host_disk(sim_cluster_host(s->cluster, node));
}

static struct node_partition *partition_of(struct scenario *s, uint32_t node)
{
    return node_partition_find_named(sim_cluster_node(s->cluster, node), KW_STR("orders"), 0);
}

static void read_error(void *arg, const void *response)
{
    const struct kw_fetch_response *r = response;
    *(int *)arg = r->responses[0].partitions[0].error_code;
}

static int fetch(struct scenario *s, int32_t broker, int64_t offset)
{
    struct kw_fetch_request_partition p;
    struct kw_fetch_request_topic t = {
        .topic = KW_STR("orders"), .partitions = &p, .partitions_count = 1};
    struct kw_fetch_request rq;
    int error = -1;
    kw_fetch_request_partition_init(&p);
    kw_fetch_request_init(&rq);
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    rq.topics = &t;
    rq.topics_count = 1;
    sim_client_set_version(s->client, KW_API_FETCH, 12);
    (void)scenario_call(s, broker, KW_API_FETCH, &rq, read_error, &error);
    return error;
}

/* Two consumers, at places of their own. False: neither gets anything in that time. */
static bool is_read_within(struct scenario *s, uint64_t ms)
{
    for (uint64_t waited = 0; waited < ms; waited += 200) {
        int32_t leader = scenario_leader(s); /* takes those 200 ms */
        if (fetch(s, leader, 0) == KW_NONE || fetch(s, leader, 1) == KW_NONE)
            return true;
    }
    return false;
}

/* Records that the leader, which is returned, has on its disk only. */
static uint32_t fill(struct scenario *s)
{
    for (int i = 0; i < RECORDS; i++)
        ck_assert_int_eq(scenario_produce(s, "value"), KW_NONE);
    scenario_run_for(s, 2000);
    uint32_t leader = (uint32_t)scenario_leader(s) - 1;
    log_cache_drop(node_partition_inspect(partition_of(s, leader))
                       .log); /* as what other clients write would */
    return leader;
}

/* A node that will lack what is produced from now on. */
static uint32_t send_away(struct scenario *s)
{
    uint32_t away = scenario_bystander(s);
    sim_cluster_kill(s->cluster, away, false);
    scenario_run_for(s, 3000);
    return away;
}

START_TEST(sector__that_stays_bad_is_copied_anew)
{
    struct scenario s;
    scenario_start(&s, 1);
    uint32_t leader = fill(&s);
    ck_assert_int_eq(sim_disk_spoil(disk_of(&s, leader), SCENARIO_LOG, 100), 0);
    ck_assert_int_eq(fetch(&s, (int32_t)leader + 1, 0), KW_KAFKA_STORAGE_ERROR);
    ck_assert(is_read_within(&s, 10000));
    scenario_until(&s, scenario_whole, HEAL_MS, "the replica is in sync again");
    /* Only a start that can read all of it goes on. */
    sim_cluster_kill(s.cluster, leader, true);
    scenario_run_for(&s, 3000);
    sim_cluster_start(s.cluster, leader);
    scenario_until(&s, scenario_whole, HEAL_MS, "the new copy is sound");
    ck_assert_uint_eq(sim_cluster_counts(s.cluster).exits, 0);
    scenario_end(&s);
}
END_TEST

/* Only one other has the records: the leader makes way, and keeps its own. */
START_TEST(sector__holds_no_follower_back)
{
    struct scenario s;
    scenario_start(&s, 2);
    uint32_t away = send_away(&s);
    uint32_t leader = fill(&s);
    ck_assert_int_eq(sim_disk_spoil(disk_of(&s, leader), SCENARIO_LOG, 100), 0);
    sim_cluster_start(s.cluster, away);
    for (int ms = 0; ms < HEAL_MS && !scenario_whole(&s); ms += 5) {
        ck_assert_int_eq(rep_log_state(node_partition_inspect(partition_of(&s, leader)).rep),
                         REP_LOG_WHOLE);
        sim_client_refresh(s.client);
        scenario_run_for(&s, 5);
    }
    ck_assert(scenario_whole(&s));
    scenario_end(&s);
}
END_TEST

START_TEST(sector__of_the_only_copy_is_left)
{
    struct scenario s;
    scenario_start_nodes(&s, 3, 1);
    ck_assert_int_eq(sim_disk_spoil(disk_of(&s, fill(&s)), SCENARIO_LOG, 100), 0);
    ck_assert(!is_read_within(&s, 15000));
    ck_assert_int_eq(scenario_produce(&s, "after"), KW_NONE);
    ck_assert_int_eq(s.base_offset, RECORDS);
    scenario_end(&s);
}
END_TEST

/* All disks fail every read for some seconds, again and again. */
START_TEST(errors__that_pass_change_nothing)
{
    struct scenario s;
    scenario_start(&s, 4);
    uint32_t leader = fill(&s);
    int32_t epoch = node_partition_leader_epoch(partition_of(&s, leader));
    for (uint32_t turn = 0; turn < 6; turn++) {
        bool bad = turn % 2 == 0;
        for (int second = 0; second < 3; second++) {
            for (uint32_t i = 0; i < 3; i++)
                sim_disk_settings(disk_of(&s, i))->read_eio_ppm = bad ? 1000000 : 0;
            ck_assert(is_read_within(&s, 1000) != bad);
            for (uint32_t i = 0; i < 3; i++)
                sim_disk_forget_failures(disk_of(&s, i)); /* nobody has to leave for them */
        }
    }
    ck_assert_int_eq(node_partition_leader_epoch(partition_of(&s, leader)), epoch);
    ck_assert(scenario_whole(&s));
    scenario_end(&s);
}
END_TEST

/* A bit turns in what the leader wrote in this life, and readahead brings it into memory. */
START_TEST(rot__in_memory_is_not_copied)
{
    /* Base offset, length, epoch, magic, last offset delta, records. */
    static const size_t bytes[] = {7, 11, 15, 16, 26, LOG_HEAD_SIZE};
    for (size_t i = 0; i < 2 * sizeof(bytes) / sizeof(bytes[0]); i++) {
        struct scenario s;
        struct kb_view copy;
        struct kb_buf sound = {0};
        scenario_start(&s, 5);
        uint32_t away = send_away(&s);
        uint32_t leader = fill(&s);
        struct sim_disk *d = disk_of(&s, leader);
        ck_assert_int_eq(sim_disk_read(d, SCENARIO_LOG, &sound), 0);
        sim_disk_settings(d)->cold_ppm = 0;
        size_t position = sound.size / RECORDS + bytes[i / 2];
        ck_assert_int_eq(sim_disk_rot_bit(d, SCENARIO_LOG, position, i % 2 * 2), 0);
        sim_disk_read_ahead(d, SCENARIO_LOG);
        sim_cluster_start(s.cluster, away);
        scenario_until(&s, scenario_whole, HEAL_MS, "the follower has caught up");
        ck_assert_int_eq(sim_disk_view(disk_of(&s, away), SCENARIO_LOG, false, &copy), 0);
        ck_assert_msg(copy.size == sound.size && memcmp(copy.data, sound.data, sound.size) == 0,
                      "case %zu", i);
        kb_buf_release(&sound);
        scenario_end(&s);
    }
}
END_TEST

/* A start reads the two copies of the directory's identity, and then its two logs' topic ids. A log
 * without one would be set aside. */
START_TEST(error__in_a_start_costs_no_log)
{
    struct scenario s;
    struct kb_view v;
    scenario_start_nodes(&s, 6, 1);
    (void)fill(&s);
    sim_cluster_kill(s.cluster, 0, false);
    scenario_run_for(&s, 500);
    sim_disk_settings(disk_of(&s, 0))->read_fail_next = 4;
    sim_cluster_start(s.cluster, 0);
    scenario_run_for(&s, 2500);
    ck_assert_int_eq(sim_disk_view(disk_of(&s, 0), SCENARIO_LOG, false, &v), 0);
    ck_assert_uint_gt(v.size, 0);
    ck_assert_uint_eq(sim_cluster_counts(s.cluster).exits, 1);
    sim_disk_settings(disk_of(&s, 0))->read_fail_next = 0;
    if (sim_cluster_node(s.cluster, 0) == NULL)
        sim_cluster_start(s.cluster, 0);
    scenario_until(&s, scenario_whole, HEAL_MS, "the next start goes on");
    ck_assert(is_read_within(&s, 3000));
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_unreadable", error__in_a_start_costs_no_log, sector__that_stays_bad_is_copied_anew,
          sector__holds_no_follower_back, sector__of_the_only_copy_is_left,
          errors__that_pass_change_nothing, rot__in_memory_is_not_copied)
