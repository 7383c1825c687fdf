/* Offsets that producers commit in transactions. */
#include "proto/base/prng.h"
#include "tests/unit/groups/toy.h"
#include "tests/unit/unit.h"

enum { PLAIN = -1, UNSTABLE = -2, PARTITIONS = 3 };

static const struct kb_uuid topic_id = {{1}};

static bool find_topic(void *arg, struct kw_str *name, struct kb_uuid *id, int32_t *ret_partitions)
{
    *name = KW_STR("t");
    *id = topic_id;
    *ret_partitions = INT32_MAX;
    return true;
}

static void apply(struct group_shard *s, struct coord_effects *fx)
{
    group_effects_replay(s, fx);
    coord_effects_release(fx);
    coord_effects_init(fx);
}

static struct group_shard *shard_new(void)
{
    struct group_options o;
    struct coord_effects fx;
    group_options_init(&o);
    o.topic = find_topic;
    o.shard_bytes_max = 64 << 10;
    struct group_shard *s = group_shard_new(&o);
    coord_effects_init(&fx);
    group_shard_loaded(s, (struct coord_now){0}, &fx);
    apply(s, &fx);
    return s;
}

static int commit_as(struct group_shard *s, const char *member, int32_t generation,
                     int64_t producer, int32_t partition, int64_t offset)
{
    struct kw_offset_commit_request_partition p = {.partition_index = partition,
                                                   .committed_offset = offset,
                                                   .committed_metadata = KW_STR("m")};
    struct kw_offset_commit_request_topic t = {
        .name = KW_STR("t"), .partitions = &p, .partitions_count = 1};
    const struct kw_offset_commit_request req = {.group_id = KW_STR("g"),
                                                 .generation_id_or_member_epoch = generation,
                                                 .member_id = kw_str_of(member),
                                                 .topics = &t,
                                                 .topics_count = 1};
    const struct coord_now now = {0};
    struct kw_offset_commit_response resp;
    struct coord_effects fx;
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    coord_effects_init(&fx);
    int r = producer == PLAIN
                ? group_shard_commit(s, now, 8, &req, &arena, &resp, &fx)
                : group_shard_commit_txn(s, now, 8, (struct coord_producer){producer, 0}, &req,
                                         &arena, &resp, &fx);
    ck_assert_int_eq(r, 0);
    int error = resp.topics[0].partitions[0].error_code;
    apply(s, &fx);
    kb_arena_release(&arena);
    return error;
}

static void commit(struct group_shard *s, int64_t producer, int32_t partition, int64_t offset)
{
    ck_assert_int_eq(commit_as(s, "", -1, producer, partition, offset), KW_NONE);
}

static int64_t fetch(struct group_shard *s, int32_t partition, bool require_stable)
{
    struct kw_offset_fetch_request_group_topic t = {
        .name = KW_STR("t"), .partition_indexes = &partition, .partition_indexes_count = 1};
    const struct kw_offset_fetch_request_group req = {
        .group_id = KW_STR("g"), .topics = &t, .topics_count = 1};
    struct kw_offset_fetch_response_group resp;
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    ck_assert_int_eq(group_shard_fetch(s, &req, false, &arena, &resp), 0);
    if (require_stable)
        group_shard_hide_unstable(s, false, &resp);
    int64_t offset = resp.topics[0].partitions[0].committed_offset;
    if (resp.topics[0].partitions[0].error_code == KW_UNSTABLE_OFFSET_COMMIT && offset == -1)
        offset = UNSTABLE;
    kb_arena_release(&arena);
    return offset;
}

/* The reference keeps every record. A record's offset value is its position. */
struct record {
    int64_t producer;
    int32_t partition;
    enum { ABORTED, PENDING, COMMITTED } state;
};

static int64_t expected(const struct record *log, int count, int32_t partition, bool require_stable)
{
    for (int i = count - 1; i >= 0; i--) {
        if (log[i].partition == partition && log[i].state == COMMITTED)
            return i;
        if (log[i].partition == partition && log[i].state == PENDING && require_stable)
            return UNSTABLE;
    }
    return -1;
}

START_TEST(offsets__the_last_committed_record_wins)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct group_shard *s = shard_new();
        struct record log[100];
        struct kb_prng prng;
        kb_prng_init(&prng, seed);
        for (int count = 0; count < 100;) {
            int64_t producer = (int64_t)kb_prng_below(&prng, 5) - 1;
            int32_t partition = (int32_t)kb_prng_below(&prng, PARTITIONS);
            uint64_t action = kb_prng_below(&prng, 6);
            if (action > 1 || producer == PLAIN) {
                commit(s, producer, partition, count);
                log[count++] = (struct record){producer, partition,
                                               producer == PLAIN ? COMMITTED : PENDING};
            } else {
                group_shard_replay_marker(s, producer, action == 1);
                for (int i = 0; i < count; i++) {
                    if (log[i].producer == producer && log[i].state == PENDING)
                        log[i].state = action == 1 ? COMMITTED : ABORTED;
                }
            }
            ck_assert_int_eq(fetch(s, partition, false), expected(log, count, partition, false));
            ck_assert_int_eq(fetch(s, partition, true), expected(log, count, partition, true));
        }
        (void)group_shard_free(s, KW_NONE, NULL);
    }
}
END_TEST

START_TEST(pending__blocks_expiry_but_not_deletion)
{
    struct group_shard *s = shard_new();
    struct coord_effects fx;
    coord_effects_init(&fx);
    commit(s, PLAIN, 0, 5);
    commit(s, PLAIN, 1, 5);
    commit(s, 7, 0, 6);
    group_shard_tick(s, (struct coord_now){.due_ms = INT64_MAX}, &fx);
    apply(s, &fx);
    ck_assert_int_eq(fetch(s, 0, false), 5);
    ck_assert_int_eq(fetch(s, 1, false), -1);
    for (int by_topic = 0; by_topic < 2; by_topic++) {
        struct group_shard_stats stats;
        commit(s, 7, 2, 6);
        if (by_topic)
            group_shard_topic_deleted(s, KW_STR("t"), &topic_id, &fx);
        else
            ck_assert_int_eq(group_shard_delete(s, KW_STR("g"), &fx), KW_NONE);
        apply(s, &fx);
        group_shard_replay_marker(s, 7, true);
        group_shard_stats(s, &stats);
        ck_assert_uint_eq(stats.bytes, 0);
    }
    (void)group_shard_free(s, KW_NONE, NULL);
}
END_TEST

START_TEST(pending__is_charged_until_its_marker)
{
    struct group_shard *s = shard_new();
    int32_t count = 0;
    while (commit_as(s, "", -1, 7, count, 1) == KW_NONE)
        ck_assert_int_lt(++count, 200);
    ck_assert_int_eq(commit_as(s, "", -1, 8, 0, 1), KW_COORDINATOR_NOT_AVAILABLE);
    group_shard_replay_marker(s, 7, false);
    commit(s, 8, 0, 1);
    (void)group_shard_free(s, KW_NONE, NULL);
}
END_TEST

START_TEST(member__is_checked_only_if_the_producer_names_it)
{
    struct toy t;
    toy_init(&t);
    toy_take_over(&t);
    struct toy_client *c = toy_client(&t, "a");
    toy_join(&t, c);
    if (c->error == KW_MEMBER_ID_REQUIRED)
        toy_join(&t, c);
    toy_wait(&t, 1000); /* the group now waits for its assignment */
    ck_assert_int_eq(commit_as(t.shard, c->member, 1, PLAIN, 0, 1), KW_REBALANCE_IN_PROGRESS);
    ck_assert_int_eq(commit_as(t.shard, c->member, 0, 7, 0, 1), KW_ILLEGAL_GENERATION);
    ck_assert_int_eq(commit_as(t.shard, "zombie", 1, 7, 0, 1), KW_UNKNOWN_MEMBER_ID);
    ck_assert_int_eq(fetch(t.shard, 0, true), -1);
    ck_assert_int_eq(commit_as(t.shard, c->member, 1, 7, 0, 1), KW_NONE);
    commit(t.shard, 7, 0, 2);
    toy_release(&t);
}
END_TEST

UNIT_MAIN("groups_transactions", offsets__the_last_committed_record_wins,
          pending__blocks_expiry_but_not_deletion, pending__is_charged_until_its_marker,
          member__is_checked_only_if_the_producer_names_it)
