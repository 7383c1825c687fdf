/* Offsets that a mirror writes: what is written, when it stops, and when they expire. The topic "m"
 * is mirrored while `mirroring` is set, and "own" never is. */
#include "coordinator/groups/mirrored.h"
#include "coordinator/groups/share/share.h"
#include "proto/base/crc32c.h"
#include "tests/unit/groups/toy.h"
#include "tests/unit/unit.h"

enum { RETENTION_MS = 60000, PARTITIONS = 4 };

static const struct kb_uuid copy_id = {{1}};
static const struct kb_uuid own_id = {{2}};
static struct toy toy;
static bool mirroring;

static bool find_topic(void *arg, struct kw_str *name, struct kb_uuid *id, int32_t *ret_partitions)
{
    bool copy = name->data != NULL ? kw_str_is(*name, "m") : kb_uuid_equal(id, &copy_id);
    *name = copy ? KW_STR("m") : KW_STR("own");
    *id = copy ? copy_id : own_id;
    *ret_partitions = PARTITIONS;
    return true;
}

static bool is_mirrored(void *arg, const struct kb_uuid *id)
{
    return mirroring && kb_uuid_equal(id, &copy_id);
}

static void begin(void)
{
    mirroring = true;
    toy_init(&toy);
    toy.options.topic = find_topic;
    toy.options.topic_is_mirrored = is_mirrored;
    toy.options.offset_retention_ms = RETENTION_MS;
    toy.options.expiry_interval_ms = 1000;
    toy.options.offset_metadata_max = 8;
    toy.options.groups_max = 3;
    toy_take_over(&toy);
}

static void run(struct group_mirrored *groups, size_t count)
{
    struct coord_effects fx;
    coord_effects_init(&fx);
    group_shard_mirror(toy.shard, toy_now(&toy), groups, count, &fx);
    toy_run(&toy, &fx);
}

static enum kw_error copy_to(struct kb_uuid topic_id, int32_t partition, int64_t offset,
                             const char *metadata)
{
    const struct group_mirrored_offset o = {topic_id, partition, offset, kw_str_of(metadata)};
    struct group_mirrored g = {.id = KW_STR("g"), .offsets = &o, .offsets_count = 1};
    run(&g, 1);
    return g.error;
}

static enum kw_error copy(int64_t offset)
{
    return copy_to(copy_id, 0, offset, "");
}

static struct toy_client *client(void)
{
    struct toy_client *c = toy_client(&toy, "a");
    memcpy(c->group, "g", 2);
    c->generation = -1;
    return c;
}

static void fail_over(void)
{
    toy_compact(&toy);
    toy_take_over(&toy);
}

START_TEST(mirror__writes_only_changes_in_either_direction)
{
    begin();
    ck_assert_int_eq(copy(10), KW_NONE);
    fail_over();
    ck_assert_int_eq(copy(10), KW_NONE);
    ck_assert_uint_eq(toy.log_count, 1);
    ck_assert_int_eq(copy(4), KW_NONE);
    ck_assert_int_eq(toy_fetch(&toy, "g", "m", 0), 4);
    ck_assert_int_eq(copy_to(copy_id, 0, 4, "state"), KW_NONE);
    ck_assert_uint_eq(toy.log_count, 3);
    toy_release(&toy);
}
END_TEST

START_TEST(fetch__shows_the_metadata_and_no_leader_epoch)
{
    const struct kw_offset_fetch_request_group q = {.group_id = KW_STR("g"), .topics_count = -1};
    struct kw_offset_fetch_response_group r;
    struct kb_arena arena;
    begin();
    kb_arena_init(&arena, 1 << 20);
    ck_assert_int_eq(copy_to(copy_id, 2, 7, "state"), KW_NONE);
    for (int promoted = 0; promoted < 2; promoted++) {
        ck_assert_int_eq(group_shard_fetch(toy.shard, &q, false, &arena, &r), 0);
        ck_assert_int_eq(r.topics[0].partitions[0].committed_offset, 7);
        ck_assert_int_eq(r.topics[0].partitions[0].committed_leader_epoch, -1);
        ck_assert(kw_str_is(r.topics[0].partitions[0].metadata, "state"));
        mirroring = false;
        toy_wait(&toy, 2000);
    }
    kb_arena_release(&arena);
    toy_release(&toy);
}
END_TEST

START_TEST(mirror__ignores_topics_that_are_not_mirrored)
{
    begin();
    ck_assert_int_eq(copy_to(own_id, 0, 5, ""), KW_NONE);
    mirroring = false;
    ck_assert_int_eq(copy(5), KW_NONE);
    ck_assert_uint_eq(toy.log_count, 0);
    toy_release(&toy);
}
END_TEST

START_TEST(mirror__stops_for_good_after_a_commit_to_any_topic)
{
    const char *topics[] = {"m", "own"};
    for (size_t i = 0; i < 2; i++) {
        begin();
        ck_assert_int_eq(copy(10), KW_NONE);
        ck_assert_int_eq(toy_commit(&toy, client(), topics[i], 1, 3, ""), KW_NONE);
        fail_over();
        toy_wait(&toy, (uint64_t)3 * RETENTION_MS);
        ck_assert_int_eq(copy(20), KW_NON_EMPTY_GROUP);
        ck_assert_int_eq(toy_fetch(&toy, "g", "m", 0), 10);
        ck_assert_int_eq(toy_fetch(&toy, "g", topics[i], 1), 3);
        toy_release(&toy);
    }
}
END_TEST

START_TEST(mirror__stops_after_a_member_until_the_group_is_deleted)
{
    struct coord_effects fx;
    begin();
    ck_assert_int_eq(copy(10), KW_NONE);
    struct toy_client *c = client();
    c->version = 3;
    toy_join(&toy, c);
    ck_assert_int_eq(copy(20), KW_NON_EMPTY_GROUP);
    toy_wait(&toy, 1000);
    ck_assert_int_eq(toy_leave(&toy, c), KW_NONE);
    fail_over();
    toy_wait(&toy, (uint64_t)3 * RETENTION_MS);
    ck_assert_int_eq(copy(20), KW_NON_EMPTY_GROUP);
    ck_assert_int_eq(toy_fetch(&toy, "g", "m", 0), 10);
    coord_effects_init(&fx);
    ck_assert_int_eq(group_shard_delete(toy.shard, KW_STR("g"), &fx), KW_NONE);
    toy_run(&toy, &fx);
    ck_assert_int_eq(copy(20), KW_NONE);
    ck_assert_int_eq(toy_fetch(&toy, "g", "m", 0), 20);
    toy_release(&toy);
}
END_TEST

START_TEST(expiry__counts_from_the_promotion)
{
    begin();
    ck_assert_int_eq(copy(10), KW_NONE);
    toy_wait(&toy, (uint64_t)3 * RETENTION_MS);
    mirroring = false;
    fail_over();
    toy_wait(&toy, RETENTION_MS - 2000);
    ck_assert_int_eq(toy_fetch(&toy, "g", "m", 0), 10);
    ck_assert_uint_eq(toy.log_count, 2);
    toy_wait(&toy, 5000);
    ck_assert_int_eq(toy_fetch(&toy, "g", "m", 0), -1);
    toy_release(&toy);
}
END_TEST

static int expired_count;

static void count_expired(void *arg, struct kw_str id)
{
    expired_count++;
}

static void list(const char *id)
{
    uint32_t hashes[] = {kb_crc32c(0, id, strlen(id)), 0};
    struct coord_effects fx;
    coord_effects_init(&fx);
    group_shard_follow_listing(toy.shard, toy_now(&toy),
                               (struct group_listing){hashes, 2, is_mirrored, NULL, count_expired},
                               &fx);
    toy_run(&toy, &fx);
}

START_TEST(expiry__counts_from_when_the_source_dropped_the_group)
{
    begin();
    ck_assert_int_eq(copy(10), KW_NONE);
    list("other");
    list("g");
    toy_wait(&toy, (uint64_t)3 * RETENTION_MS);
    list("other");
    toy_wait(&toy, RETENTION_MS - 2000);
    fail_over();
    list("other");
    ck_assert_int_eq(toy_fetch(&toy, "g", "m", 0), 10);
    toy_wait(&toy, 5000);
    ck_assert_int_eq(toy_fetch(&toy, "g", "m", 0), -1);
    toy_release(&toy);
}
END_TEST

START_TEST(expiry__names_a_dropped_share_group)
{
    begin();
    run(&(struct group_mirrored){KW_STR("g"), .share = true}, 1);
    ck_assert(group_share_is_unused(toy.shard, KW_STR("g")));
    list("other");
    list("g");
    toy_wait(&toy, RETENTION_MS);
    list("other");
    list("other");
    ck_assert_int_eq(expired_count, 0);
    toy_wait(&toy, RETENTION_MS);
    list("other");
    list("other");
    ck_assert_int_eq(expired_count, 1);
    toy_release(&toy);
}
END_TEST

START_TEST(listing__makes_room_in_a_full_shard)
{
    const struct group_mirrored_offset o = {copy_id, 0, 1, KW_STR("")};
    struct group_mirrored groups[] = {{KW_STR("a"), .offsets = &o, .offsets_count = 1},
                                      {KW_STR("b"), .offsets = &o, .offsets_count = 1},
                                      {KW_STR("c"), .offsets = &o, .offsets_count = 1}};
    begin();
    run(groups, 3);
    list("a");
    ck_assert_int_ne(copy(10), KW_NONE);
    list("a");
    ck_assert_int_eq(copy(10), KW_NONE);
    ck_assert_int_eq(toy_fetch(&toy, "a", "m", 0), 1);
    toy_release(&toy);
}
END_TEST

START_TEST(mirror__keeps_the_limits)
{
    const struct group_mirrored_offset o = {copy_id, 0, 1, KW_STR("")};
    struct group_mirrored groups[] = {{KW_STR("a"), .offsets = &o, .offsets_count = 1},
                                      {KW_STR("b"), true},
                                      {KW_STR("c"), .offsets = &o, .offsets_count = 1},
                                      {KW_STR("d"), .offsets = &o, .offsets_count = 1}};
    begin();
    ck_assert_int_eq(copy_to(copy_id, 0, 1, "far too long"), KW_OFFSET_METADATA_TOO_LARGE);
    ck_assert_int_eq(copy_to(copy_id, PARTITIONS, 1, ""), KW_UNKNOWN_TOPIC_OR_PARTITION);
    for (int again = 0; again < 2; again++) {
        run(groups, 4);
        for (size_t i = 0; i < 4; i++)
            ck_assert_int_eq(groups[i].error == KW_NONE, i < 3);
        ck_assert_uint_eq(toy.log_count, 3);
    }
    toy_release(&toy);
}
END_TEST

UNIT_MAIN("groups_mirrored", mirror__writes_only_changes_in_either_direction,
          fetch__shows_the_metadata_and_no_leader_epoch,
          mirror__ignores_topics_that_are_not_mirrored,
          mirror__stops_for_good_after_a_commit_to_any_topic,
          mirror__stops_after_a_member_until_the_group_is_deleted,
          expiry__counts_from_the_promotion, expiry__counts_from_when_the_source_dropped_the_group,
          expiry__names_a_dropped_share_group, listing__makes_room_in_a_full_shard,
          mirror__keeps_the_limits)
