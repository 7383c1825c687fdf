/* Tiered topics in the image, and the controller's checks of their configs and records. */
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/recover.h"
#include "coordinator/metadata/tier/tier.h"
#include "coordinator/metadata/trash.h"
#include "coordinator/metadata/update.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#define ENABLE "remote.storage.enable"

static struct toy *t;
static struct kw_str why;

static void join(int32_t id)
{
    t->brokers[id].tiering = true;
    toy_join(t, id);
}

/* The tiered topic "a" has two partitions, led by brokers 1 and 2. */
static void begin(void)
{
    t = toy_new(3);
    for (int32_t id = 1; id <= 3; id++)
        join(id);
    (void)toy_topic(t, "a", "1,2,3;2,3,1", ENABLE "=true");
}

static const struct meta_tier *state(int32_t partition)
{
    return meta_tier_state(toy_partition(t, "a", partition));
}

static struct meta_image *through_snapshot(const struct meta_image *image)
{
    struct kb_buf bytes = {0};
    struct meta_image *read = NULL;
    meta_snapshot_write(image, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &read), 0);
    struct meta_image *clone = meta_image_clone(read);
    ck_assert_uint_eq(meta_image_content_hash(clone), meta_image_content_hash(image));
    (void)meta_image_free(read);
    kb_buf_release(&bytes);
    return clone;
}

static int16_t send_record(int32_t sender, const Kc__Record *record)
{
    struct kb_buf body = {0};
    (void)kc_pack(&body, &record->base);
    const struct meta_update u = {.broker_id = sender,
                                  .body = kb_view_of(body.data, body.size),
                                  .arena = &t->arena,
                                  .result = &t->result};
    int16_t error = meta_controller_tier_update(t->c, &u);
    ck_assert_uint_eq(toy_commit(t), error == KW_NONE);
    (void)meta_image_free(through_snapshot(t->committed));
    kb_buf_release(&body);
    return error;
}

/* The leader's next record of a-0. With start = end, the bucket holds nothing. */
static Kc__TierRecord next_record(int64_t start, int64_t end, int64_t appended_from)
{
    const struct meta_partition *p = toy_partition(t, "a", 0);
    const struct meta_tier tier = {.sequence = state(0)->sequence + 1,
                                   .manifest = start != end ? kc_str("m") : NULL,
                                   .start_offset = start,
                                   .end_offset = end,
                                   .size_bytes = 700};
    Kc__TierRecord r;
    meta_tier_record_fill(&r, &p->topic->id, 0, &tier);
    r.has_leader_epoch = r.has_appended_from = 1;
    r.leader_epoch = p->leader_epoch;
    r.appended_from = appended_from;
    return r;
}

static int16_t send_tier(int32_t sender, Kc__TierRecord r)
{
    Kc__Record record = KC__RECORD__INIT;
    record.kind_case = KC__RECORD__KIND_TIER;
    record.tier = &r;
    return send_record(sender, &record);
}

static int16_t propose(int64_t start, int64_t end, int64_t appended_from)
{
    return send_tier(toy_partition(t, "a", 0)->leader, next_record(start, end, appended_from));
}

/* ---- records ---- */

START_TEST(record__continues_the_objects_or_drops_them)
{
    static const struct {
        int64_t start, end, from;
        bool accepted;
    } steps[] = {
        {0, 10, -1, false},                                           /* no object */
        {0, 10, 5, false},                                            /* nothing holds 0 to 5 */
        {10, 5, 5, false},   {5, 10, 5, true},    {5, 20, 11, false}, /* a hole */
        {5, 20, 9, false},                                            /* an overlap */
        {5, 20, -1, false},  {5, 10, 10, false},  {4, 20, 10, false},
        {5, 20, 10, true},   {12, 20, -1, true},  {11, 20, -1, false},
        {12, 19, -1, false}, {29, 40, 30, false}, {30, 40, 30, true}, /* after DeleteRecords */
        {0, 0, -1, true},    {2, 3, 2, true}, /* after an unclean election */
    };
    begin();
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        ck_assert_msg(propose(steps[i].start, steps[i].end, steps[i].from) ==
                          (steps[i].accepted ? KW_NONE : KW_INVALID_REQUEST),
                      "step %zu", i);
        ck_assert(!steps[i].accepted || state(0)->end_offset == steps[i].end);
    }
    ck_assert_uint_eq(state(0)->sequence, 6);
    ck_assert_uint_eq(state(0)->size_bytes, 700);
    ck_assert_ptr_null(meta_partition_tier(toy_partition(t, "a", 1)));
    t = toy_free(t);
}
END_TEST

START_TEST(bucket_id__is_set_once)
{
    Kc__Record record = KC__RECORD__INIT;
    record.kind_case = KC__RECORD__KIND_BUCKET_ID;
    begin();
    ck_assert_int_eq(send_record(1, &record), KW_INVALID_REQUEST);
    record.bucket_id = 7;
    ck_assert_int_eq(send_record(1, &record), KW_NONE);
    record.bucket_id = 8;
    ck_assert_int_eq(send_record(2, &record), KW_INVALID_UPDATE_VERSION);
    struct meta_image *image = through_snapshot(t->committed);
    ck_assert_uint_eq(meta_bucket_id(image), 7);
    (void)meta_image_free(image);
    t = toy_free(t);
}
END_TEST

START_TEST(folder__takes_markers_in_order_and_survives_snapshots_and_recoveries)
{
    Kc__FolderRecord r = KC__FOLDER_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    record.kind_case = KC__RECORD__KIND_FOLDER;
    record.folder = &r;
    begin();
    uint64_t first = r.folder = meta_bucket_folder(t->committed);
    r.has_folder = r.has_generation = r.has_token = true;
    ck_assert_int_eq(send_record(1, &record), KW_INVALID_UPDATE_VERSION);
    r.generation = 1;
    ck_assert_int_eq(send_record(1, &record), KW_NONE);
    r.token = 5;
    ck_assert_int_eq(send_record(2, &record), KW_INVALID_UPDATE_VERSION);
    meta_folder_leave(t->committed, 7, &t->result);
    (void)toy_commit(t);
    ck_assert_int_eq(send_record(2, &record), KW_INVALID_UPDATE_VERSION);
    r.folder = 7;
    ck_assert_int_eq(send_record(2, &record), KW_NONE);
    struct meta_image *image = through_snapshot(t->committed);
    ck_assert_uint_eq(meta_bucket_folder(image), 7);
    ck_assert_uint_eq(meta_folder_marker(image).token, 5);
    meta_image_recover(
        image, &(struct meta_recovery){.founding_id = 9, .voter = {.id = 1, .host = kc_str("a")}});
    struct meta_image *recovered = through_snapshot(image);
    ck_assert_uint_eq(meta_bucket_folder(recovered), 9);
    ck_assert_uint_eq(meta_folder_marker(recovered).generation, 0);
    ck_assert_uint_eq(meta_backup_origin_id(recovered), 7);
    ck_assert(meta_backup_is_former(recovered, 7));
    ck_assert(!meta_backup_is_former(recovered, first));
    (void)meta_image_free(image);
    (void)meta_image_free(recovered);
    t = toy_free(t);
}
END_TEST

START_TEST(record__counts_once_and_only_from_the_leader)
{
    begin();
    Kc__TierRecord first = next_record(0, 10, 0);
    ck_assert_int_eq(send_tier(2, first), KW_FENCED_LEADER_EPOCH);
    ck_assert_int_eq(send_tier(1, first), KW_NONE);
    ck_assert_int_eq(send_tier(1, first), KW_INVALID_UPDATE_VERSION);
    Kc__TierRecord late = first;
    late.partition = 1;
    toy_kill(t, 2);
    toy_tick(t);
    ck_assert_int_eq(send_tier(2, late), KW_FENCED_LEADER_EPOCH);
    ck_assert_int_eq(send_tier(3, late), KW_FENCED_LEADER_EPOCH);
    late.leader_epoch = toy_partition(t, "a", 1)->leader_epoch;
    ck_assert_int_eq(send_tier(3, late), KW_NONE);
    late.partition = 2;
    ck_assert_int_eq(send_tier(1, late), KW_UNKNOWN_TOPIC_OR_PARTITION);
    Kc__Record other = KC__RECORD__INIT;
    Kc__NoOpRecord no_op = KC__NO_OP_RECORD__INIT;
    other.kind_case = KC__RECORD__KIND_NO_OP;
    other.no_op = &no_op;
    ck_assert_int_eq(send_record(1, &other), KW_INVALID_REQUEST);
    ck_assert_int_eq(state(0)->end_offset, 10);
    t = toy_free(t);
}
END_TEST

/* ---- configs ---- */

START_TEST(enable__needs_every_broker)
{
    t = toy_new(3);
    join(1);
    join(2);
    (void)toy_topic(t, "a", "1,2", NULL);
    toy_join(t, 3);
    ck_assert_int_eq(meta_broker_without(t->committed, META_ABILITY_TIERING), 3);
    ck_assert_int_eq(toy_set_config(t, "a", ENABLE, "true"), KW_INVALID_CONFIG);
    toy_kill(t, 3);
    join(3);
    ck_assert_int_eq(toy_set_config(t, "a", ENABLE, " TRUE"), KW_NONE);
    ck_assert(meta_topic_is_tiered(meta_image_topic(t->committed, "a")));
    toy_join(t, 4); /* a broker without tiering does not lock the topic's other configs */
    ck_assert_int_eq(toy_set_config(t, "a", "retention.ms", "5"), KW_NONE);
    t = toy_free(t);
}
END_TEST

START_TEST(configs__follow_kafkas_rules)
{
    static const struct {
        const char *name, *value;
        bool accepted;
    } steps[] = {
        {"cleanup.policy", "compact", false},
        {"cleanup.policy", "compact,delete", false},
        {"cleanup.policy", "", true},
        {"local.retention.ms", "-1", false},
        {"local.retention.ms", "604800001", false},
        {"local.retention.ms", "1000", true},
        {"retention.ms", "999", false},
        {"remote.copy.lag.ms", "1001", false},
        {"remote.copy.lag.ms", "-1", true},
        {"local.retention.bytes", "5000", true},
        {"retention.bytes", "4999", false},
        {"remote.copy.lag.bytes", "5001", false},
        {"remote.log.copy.disable", "true", false},
        {ENABLE, "false", false},
        {ENABLE, NULL, false},
    };
    struct meta_log_config c;
    begin();
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++)
        ck_assert_msg(toy_set_config(t, "a", steps[i].name, steps[i].value) ==
                          (steps[i].accepted ? KW_NONE : KW_INVALID_CONFIG),
                      "step %zu", i);
    meta_log_config(t->committed, meta_image_topic(t->committed, "a"), NULL, &c);
    ck_assert_int_eq(c.copy_lag_ms, 1000);
    ck_assert_int_eq(c.copy_lag_bytes, 5000);
    (void)toy_topic(t, "b", "1", ENABLE "=true");
    ck_assert_int_eq(toy_set_config(t, NULL, "log.cleanup.policy", "compact"), KW_NONE);
    meta_log_config(t->committed, meta_image_topic(t->committed, "b"), NULL, &c);
    ck_assert(!c.cleanup_compact);
    ck_assert_int_eq(c.local_retention_ms, c.retention_ms);
    (void)toy_topic(t, META_OFFSETS_TOPIC, "1", "cleanup.policy=delete");
    ck_assert_int_eq(toy_set_config(t, META_OFFSETS_TOPIC, ENABLE, "true"), KW_INVALID_CONFIG);
    t = toy_free(t);
}
END_TEST

START_TEST(disable__empties_the_tier_and_fences_an_upload)
{
    begin();
    ck_assert_int_eq(propose(0, 10, 0), KW_NONE);
    Kc__TierRecord late = next_record(0, 20, 10);
    ck_assert_int_eq(toy_set_config(t, "a", "remote.log.delete.on.disable", "true"), KW_NONE);
    ck_assert_int_eq(toy_set_config(t, "a", ENABLE, "false"), KW_NONE);
    ck_assert_ptr_null(state(0)->manifest);
    ck_assert_int_eq(propose(0, 10, 0), KW_INVALID_REQUEST);
    ck_assert_int_eq(toy_set_config(t, "a", ENABLE, "true"), KW_NONE);
    ck_assert_int_eq(send_tier(1, late), KW_INVALID_UPDATE_VERSION);
    ck_assert_int_eq(propose(7, 20, 7), KW_NONE);
    t = toy_free(t);
}
END_TEST

/* ---- deleted topics ---- */

static struct kb_uuid delete_until(const char *name, int64_t expires_ms)
{
    const struct meta_trash_period period = {.deleted_ms = 100, .expires_ms = expires_ms};
    struct kb_uuid id = meta_image_topic(t->committed, name)->id;
    struct kw_delete_topics_request_topic topic = {.topic_id = id};
    const struct kw_delete_topics_request req = {.topics = &topic, .topics_count = 1};
    struct kw_delete_topics_response resp;
    ck_assert_int_eq(
        meta_controller_delete_topics(t->c, 6, &req, &period, &t->arena, &t->result, &resp), 0);
    ck_assert_uint_eq(toy_commit(t), 1);
    return id;
}

static size_t cleanups(void)
{
    const struct kb_uuid *ids = NULL;
    struct meta_image *image = through_snapshot(t->committed);
    size_t count = meta_tier_cleanups(image, &ids);
    (void)meta_image_free(image);
    return count;
}

static int16_t report_cleanup(const struct kb_uuid *id)
{
    Kc__TierCleanupRecord done = KC__TIER_CLEANUP_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    done.has_topic_id = 1;
    done.topic_id = kc_uuid_field(id);
    record.kind_case = KC__RECORD__KIND_TIER_CLEANUP;
    record.tier_cleanup = &done;
    return send_record(1, &record);
}

START_TEST(trash__keeps_the_record_until_the_topic_is_gone_for_good)
{
    begin();
    ck_assert_int_eq(propose(0, 10, 0), KW_NONE);
    struct kb_uuid id = delete_until("a", 1000);
    ck_assert_uint_eq(cleanups(), 0);
    const struct meta_trash_restore restore = {.id = id, .name = "a"};
    ck_assert_int_eq(meta_controller_restore(t->c, &restore, &t->arena, &t->result, &why), KW_NONE);
    (void)toy_commit(t);
    ck_assert(meta_topic_is_tiered(meta_image_topic(t->committed, "a")));
    ck_assert_int_eq(state(0)->end_offset, 10);
    ck_assert_uint_eq(cleanups(), 0);
    (void)delete_until("a", 1000);
    ck_assert_int_eq(report_cleanup(&id), KW_UNKNOWN_TOPIC_ID);
    meta_controller_expire_trash(t->c, 1000, &t->result);
    (void)toy_commit(t);
    ck_assert_uint_eq(cleanups(), 1);
    (void)toy_topic(t, "plain", "1", NULL);
    (void)delete_until("plain", 0);
    (void)toy_topic(t, "formerly", "1", ENABLE "=true,remote.log.delete.on.disable=true");
    ck_assert_int_eq(toy_set_config(t, "formerly", ENABLE, NULL), KW_NONE);
    (void)delete_until("formerly", 0);
    ck_assert_uint_eq(cleanups(), 2);
    ck_assert_int_eq(report_cleanup(&id), KW_NONE);
    ck_assert_int_eq(report_cleanup(&id), KW_UNKNOWN_TOPIC_ID);
    ck_assert_uint_eq(cleanups(), 1);
    t = toy_free(t);
}
END_TEST

START_TEST(recover__makes_every_record_stale)
{
    const struct meta_recovery r = {
        .founding_id = 77, .voter = {.id = 2, .host = (char[]){"two"}, .port = 9093}, .term = 40};
    begin();
    ck_assert_int_eq(propose(0, 10, 0), KW_NONE);
    (void)toy_topic(t, "plain", "1", NULL);
    (void)toy_topic(t, "deleted", "1", ENABLE "=true");
    (void)delete_until("deleted", 1000);
    struct meta_image *changed = meta_image_clone(t->committed);
    meta_image_recover(changed, &r);
    struct meta_image *image = through_snapshot(changed);
    ck_assert(meta_tier_is_stale(meta_image_topic(image, "a")->partitions[0]));
    ck_assert(meta_tier_is_stale(meta_image_topic(image, "a")->partitions[1]));
    ck_assert(meta_tier_is_stale(meta_trash_at(image, 0)->partitions[0]));
    ck_assert(!meta_tier_is_stale(meta_image_topic(image, "plain")->partitions[0]));
    (void)meta_image_free(image);
    (void)meta_image_free(changed);
    t = toy_free(t);
}
END_TEST

UNIT_MAIN("metadata_tier", record__continues_the_objects_or_drops_them, bucket_id__is_set_once,
          folder__takes_markers_in_order_and_survives_snapshots_and_recoveries,
          record__counts_once_and_only_from_the_leader, enable__needs_every_broker,
          configs__follow_kafkas_rules, disable__empties_the_tier_and_fences_an_upload,
          trash__keeps_the_record_until_the_topic_is_gone_for_good,
          recover__makes_every_record_stale)
