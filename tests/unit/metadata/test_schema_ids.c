/* The controller gives out schema ids, and skips ahead when it cannot know which were given. */
#include "coordinator/metadata/registry/schema_ids.h"
#include "proto/cluster/registry.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#define YEAR_2026_MS INT64_C(1767225600000)
enum { CLOCK = 40000000 }; /* seconds since then */

static struct toy *t;
static int64_t wall_ms;

static void begin(int64_t clock)
{
    t = toy_up(3);
    wall_ms = YEAR_2026_MS + clock * 1000;
    (void)toy_topic(t, KC_REGISTRY_TOPIC, "1,2,3", NULL);
}

/* The highest id afterwards, or the negated error. */
static int32_t update(int32_t broker, int32_t highest, bool reserve)
{
    Kvorum__RegistryIdsUpdate q = KVORUM__REGISTRY_IDS_UPDATE__INIT;
    struct kb_buf body = {0};
    struct kb_buf bytes = {0};
    struct meta_image *read = NULL;
    q.has_leader_epoch = q.has_highest = q.has_reserve = true;
    q.leader_epoch = toy_partition(t, KC_REGISTRY_TOPIC, 0)->leader_epoch;
    q.highest = highest;
    q.reserve = reserve;
    (void)kc_pack(&body, &q.base);
    const struct meta_update u = {.broker_id = broker,
                                  .wall_ms = wall_ms,
                                  .body = kb_view_of(body.data, body.size),
                                  .arena = &t->arena,
                                  .result = &t->result,
                                  .response = &bytes};
    int16_t error = meta_controller_schema_ids_update(t->c, &u);
    (void)toy_commit(t);
    bytes.size = 0;
    meta_snapshot_write(t->committed, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &read), 0);
    int32_t result = error == KW_NONE ? meta_highest_schema_id(read) : -error;
    ck_assert_int_eq(meta_highest_legacy_schema_id(read),
                     meta_highest_legacy_schema_id(t->committed));
    (void)meta_image_free(read);
    kb_buf_release(&body);
    kb_buf_release(&bytes);
    return result;
}

START_TEST(ids__never_fall)
{
    begin(CLOCK);
    ck_assert_int_eq(update(1, 0, false), 0);
    ck_assert_int_eq(update(1, 0, true), 1);
    ck_assert_int_eq(update(2, 1, true), -KW_FENCED_LEADER_EPOCH);
    ck_assert_int_eq(update(1, 40, false), 40);
    ck_assert_int_eq(update(1, 3, true), 41);
    ck_assert_int_eq(update(1, INT32_MAX, true), INT32_MAX);
    t = toy_free(t);
}

START_TEST(legacy_ids__end_when_the_stored_level_rises)
{
    for (int32_t legacy = 0; legacy <= 7; legacy += 7) {
        begin(CLOCK);
        toy_finalize(t, META_STORED_V9);
        ck_assert_int_eq(update(1, legacy, false), legacy);
        ck_assert_int_eq(meta_highest_legacy_schema_id(t->committed), INT32_MAX);
        toy_finalize(t, META_KVORUM_FLOOR);
        ck_assert_int_eq(update(1, 0, true), legacy + 1);
        ck_assert_int_eq(meta_highest_legacy_schema_id(t->committed), legacy);
        t = toy_free(t);
    }
}

/* The first id of a cluster whose metadata has `highest` from another origin than the topic's. */
static int32_t first_id(int32_t highest, int64_t clock)
{
    Kc__SchemaIdsRecord ids = KC__SCHEMA_IDS_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    begin(clock);
    ids.has_highest = ids.has_origin = true;
    ids.highest = highest;
    ids.origin = 7;
    record.kind_case = KC__RECORD__KIND_SCHEMA_IDS;
    record.schema_ids = &ids;
    meta_records_add(&t->result.records, &record);
    (void)toy_commit(t);
    int32_t first = update(1, 0, true);
    ck_assert_int_gt(first, highest + META_SCHEMA_IDS_GAP);
    ck_assert_int_eq(update(1, first, true), first + 1);
    t = toy_free(t);
    return first;
}

START_TEST(skip__parts_two_restores_by_their_times)
{
    ck_assert_int_eq(first_id(5, CLOCK), CLOCK + 1);
    ck_assert_int_eq(first_id(3, CLOCK + 600), CLOCK + 601);
    int32_t ahead = first_id(2 * CLOCK, CLOCK + 1);
    ck_assert_int_le(ahead, 2 * CLOCK + 2 * META_SCHEMA_IDS_GAP + 1);
    ck_assert_int_eq(first_id(2 * CLOCK, CLOCK + 601), ahead + 600);
    ck_assert_int_le(first_id(5, -YEAR_2026_MS / 1000), 1 << 30);
    ck_assert_int_le(first_id(5, INT64_C(1) << 40), 1 << 30);
}

UNIT_MAIN("metadata_schema_ids", ids__never_fall, legacy_ids__end_when_the_stored_level_rises,
          skip__parts_two_restores_by_their_times)
