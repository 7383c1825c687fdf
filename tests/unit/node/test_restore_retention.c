/* Retention by time pauses after a restore (rule 8.11). The topic "ledger" has records that expire
 * before it returns from the trash or from a backup. */
#include "broker/node/partition/partition.h"
#include "broker/node/partition/query.h"
#include "coordinator/metadata/retention_pause.h"
#include "coordinator/metadata/tier/tier.h"
#include "coordinator/metadata/trash.h"
#include "proto/cluster/trash.pb-c.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/node/restore_kit.h"

enum {
    RETENTION_MS = 40000,
    SOON_MS = 3000, /* many retention checks */
    HOUR_MS = 3600000,
    RECORDS = 3,
};
enum origin { TRASH, BACKUP };
static const char ALL_RECORDS[] = "0:k=v 1:k=v 2:k=v ";

static int64_t wall_ms()
{
    return kb_env_wall_ms(fleet_node(TARGET)->env);
}

static const struct meta_topic *ledger()
{
    return kit_topic(TARGET, "ledger");
}

static struct node_partition *replica(int node)
{
    return node_partition_find_named(fleet_node(node), KW_STR("ledger"), 0);
}

static bool is_whole()
{
    const struct meta_partition *p = ledger() != nullptr ? ledger()->partitions[0] : nullptr;
    return p != nullptr && p->leader > 0 && p->isr_count == p->replicas_count &&
           node_partition_leads(replica(p->leader));
}

static bool all_start_at(int64_t offset)
{
    bool all = is_whole();
    for (size_t i = 0; all && i < ledger()->partitions[0]->replicas_count; i++) {
        const struct node_partition *p = replica(ledger()->partitions[0]->replicas[i]);
        all = p != nullptr && node_partition_is_open(p) && node_partition_log_start(p) == offset;
    }
    return all;
}

static void expect_all_records()
{
    TWO_UNTIL(is_whole())
    fleet_run_for(SOON_MS);
    ck_assert(all_start_at(0));
    ck_assert_str_eq(two_read_committed(TARGET, "ledger"), ALL_RECORDS);
}

/* A marker may follow the records. */
static void expect_deletion_soon()
{
    fleet_run_for(SOON_MS);
    const int64_t start = node_partition_log_start(replica(ledger()->partitions[0]->leader));
    ck_assert_int_ge(start, RECORDS);
    ck_assert(all_start_at(start));
}

static const Kvorum__TrashResponse *ask_trash(Kvorum__TrashRequest *q)
{
    q->has_timeout_ms = true;
    q->timeout_ms = 10000;
    const Kvorum__TrashResponse *r = two_call_private(TARGET, KW_API_KVORUM_TRASH, &q->base,
                                                      &kvorum__trash_response__descriptor);
    ck_assert_msg(r->error == KW_NONE, "%s", r->message);
    return r;
}

/* Returns the pause that the plan states, or -1. */
static int64_t restore_from_trash()
{
    Kvorum__TrashRequest q = KVORUM__TRASH_REQUEST__INIT;
    Kvorum__TrashList list = KVORUM__TRASH_LIST__INIT;
    Kvorum__TrashRestore restore = KVORUM__TRASH_RESTORE__INIT;
    q.kind_case = KVORUM__TRASH_REQUEST__KIND_LIST;
    q.list = &list;
    const Kvorum__TrashTopic *t = ask_trash(&q)->topics[0];
    restore.has_topic_id = true;
    restore.topic_id = t->topic_id;
    restore.name = t->name;
    q.kind_case = KVORUM__TRASH_REQUEST__KIND_RESTORE;
    q.restore = &restore;
    (void)ask_trash(&q);
    return t->has_retention_pause_ms ? t->retention_pause_ms : -1;
}

static int64_t restore_from_backup()
{
    const Kvorum__RestorePlan__Topic *t = kit_plan(TARGET, OPTIONS(0))->plan->topics[0];
    kit_restore(TARGET, OPTIONS(0));
    return t->has_retention_pause_ms ? t->retention_pause_ms : -1;
}

struct story {
    enum origin origin;
    const char *retention;   /* retention.ms; nullptr: the default of seven days */
    int64_t retention_ms;    /* the same as a number */
    const char *key, *value; /* another config, or nullptr */
    bool tiered;             /* the records are only in the bucket */
};

/* Writes records that have 10 s left, and restores them 12 s later. Returns the planned pause. */
static int64_t restore_expired(uint64_t seed, struct story s)
{
    kit_begin(seed, "2345");
    const int node = s.origin == TRASH ? TARGET : SOURCE;
    two_create_topic(node, "ledger", 1);
    if (s.retention != nullptr)
        two_set_config(node, "ledger", "retention.ms", s.retention);
    if (s.key != nullptr)
        two_set_config(node, "ledger", s.key, s.value);
    for (int i = 0; i < RECORDS; i++)
        two_write_at(node, "ledger", "k", "v", nullptr, wall_ms() - s.retention_ms + 10000);
    if (s.tiered) {
        two_set_config(node, "ledger", "remote.storage.enable", "true");
        two_set_config(node, "ledger", "local.retention.ms", "500");
        TWO_UNTIL(meta_tier_state(kit_topic(node, "ledger")->partitions[0])->end_offset == RECORDS)
    }
    if (s.origin == TRASH)
        kit_delete_topic(node, "ledger");
    else
        (void)kit_backup(node);
    fleet_run_for(12000);
    return s.origin == TRASH ? restore_from_trash() : restore_from_backup();
}

static int64_t restore_short(uint64_t seed, enum origin origin, bool tiered)
{
    return restore_expired(seed, (struct story){origin, "40000", RETENTION_MS, .tiered = tiered});
}

static void restore_week(uint64_t seed, enum origin origin)
{
    ck_assert_int_eq(
        restore_expired(seed, (struct story){origin, .retention_ms = INT64_C(168) * HOUR_MS}),
        INT64_C(24) * HOUR_MS);
    expect_all_records();
}

static void crowd(int node)
{
    struct sim_disk_settings *disk = sim_disk_settings(fleet_disk(node));
    disk->capacity_bytes = UINT64_C(1) << 30;
    disk->foreign_bytes = UINT64_C(1) << 40;
}

START_TEST(pause__lasts_one_retention_through_restarts_also_in_the_bucket)
{
    for (unsigned i = 0; i < 4; i++) {
        ck_assert_int_eq(restore_short(1 + i, i % 2 == 0 ? TRASH : BACKUP, i >= 2), RETENTION_MS);
        const int64_t end_ms = wall_ms() + RETENTION_MS;
        expect_all_records();
        fleet_start("1234");
        fleet_expect_cluster("234");
        TWO_UNTIL(is_whole())
        ck_assert_int_gt(end_ms - wall_ms(), INT64_C(2) * SOON_MS);
        fleet_run_for((uint64_t)(end_ms - wall_ms()) - UINT64_C(2) * SOON_MS);
        expect_all_records();
        fleet_run_for(SOON_MS);
        expect_deletion_soon();
        two_end();
    }
}
END_TEST

START_TEST(pause__lasts_a_day_at_most)
{
    restore_week(5, TRASH);
    ck_assert_int_eq(meta_retention_pause_ms(fleet_node(TARGET)->image, ledger()),
                     INT64_C(24) * HOUR_MS);
    two_end();
}
END_TEST

START_TEST(pause__holds_on_a_replica_that_a_move_adds)
{
    restore_week(6, BACKUP);
    int32_t to = ledger()->partitions[0]->leader == 2 ? 3 : 2;
    struct kw_alter_partition_reassignments_request_partition p = {.replicas = &to,
                                                                   .replicas_count = 1};
    struct kw_alter_partition_reassignments_request_topic t = {
        .name = KW_STR("ledger"), .partitions = &p, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request q;
    kw_alter_partition_reassignments_request_init(&q);
    q.topics = &t;
    q.topics_count = 1;
    (void)two_call(TARGET, KW_API_ALTER_PARTITION_REASSIGNMENTS, 0, &q);
    TWO_UNTIL(ledger()->partitions[0]->leader == to)
    expect_all_records();
    two_end();
}
END_TEST

START_TEST(pause__ends_with_a_shorter_retention_of_the_topic_or_the_cluster)
{
    restore_week(7, BACKUP);
    two_set_config(TARGET, "ledger", "retention.ms", "518400000");
    expect_deletion_soon();
    two_end();

    restore_week(8, TRASH);
    two_set_config(TARGET, "", "log.retention.ms", "518400000");
    expect_deletion_soon();
    two_end();

    (void)restore_short(9, TRASH, true);
    two_set_config(TARGET, "ledger", "retention.ms", "39000");
    expect_deletion_soon();
    two_end();
}
END_TEST

START_TEST(pause__survives_a_longer_retention_until_that_is_lowered_again)
{
    restore_week(10, TRASH);
    two_set_config(TARGET, "ledger", "retention.ms", "604800000");
    two_set_config(TARGET, "ledger", "retention.ms", "604800001");
    expect_all_records();
    two_set_config(TARGET, "ledger", "retention.ms", nullptr);
    expect_deletion_soon();
    two_end();
}
END_TEST

START_TEST(pause__leaves_the_size_limit_and_trims_alone)
{
    restore_week(11, TRASH);
    kit_delete_records(TARGET, "ledger", 1);
    TWO_UNTIL(all_start_at(1))
    two_set_config(TARGET, "ledger", "retention.bytes", "0");
    expect_deletion_soon();
    two_end();

    (void)restore_short(12, BACKUP, true);
    expect_all_records();
    two_set_config(TARGET, "ledger", "retention.bytes", "0");
    expect_deletion_soon();
    two_end();
}
END_TEST

START_TEST(pause__leaves_local_retention_alone)
{
    restore_week(13, BACKUP);
    two_set_config(TARGET, "ledger", "remote.storage.enable", "true");
    two_set_config(TARGET, "ledger", "local.retention.ms", "500");
    TWO_UNTIL(node_partition_local_start(replica(ledger()->partitions[0]->leader)) == RECORDS)
    expect_all_records();
    two_end();
}
END_TEST

START_TEST(pause__gives_way_on_a_crowded_disk)
{
    restore_week(14, BACKUP);
    crowd(ledger()->partitions[0]->leader);
    fleet_run_for(SOON_MS);
    expect_deletion_soon();
    two_end();
}
END_TEST

START_TEST(pause__holds_in_the_bucket_unless_a_crowded_disk_cannot_upload)
{
    (void)restore_short(15, BACKUP, true);
    crowd(ledger()->partitions[0]->leader);
    fleet_run_for(SOON_MS);
    expect_all_records();
    two_set_config(TARGET, "ledger", "local.retention.ms", "-2");
    two_set_config(TARGET, "ledger", "remote.log.copy.disable", "true");
    expect_deletion_soon();
    two_end();
}
END_TEST

START_TEST(plan__states_no_pause_for_records_that_do_not_expire)
{
    for (unsigned i = 0; i < 2; i++) {
        const struct story s = {i == 0 ? TRASH : BACKUP, "40000", RETENTION_MS, "cleanup.policy",
                                "compact"};
        ck_assert_int_eq(restore_expired(16 + i, s), -1);
        two_end();
    }
}
END_TEST

UNIT_MAIN("restore_retention", pause__lasts_one_retention_through_restarts_also_in_the_bucket,
          pause__lasts_a_day_at_most, pause__holds_on_a_replica_that_a_move_adds,
          pause__ends_with_a_shorter_retention_of_the_topic_or_the_cluster,
          pause__survives_a_longer_retention_until_that_is_lowered_again,
          pause__leaves_the_size_limit_and_trims_alone, pause__leaves_local_retention_alone,
          pause__gives_way_on_a_crowded_disk,
          pause__holds_in_the_bucket_unless_a_crowded_disk_cannot_upload,
          plan__states_no_pause_for_records_that_do_not_expire)
