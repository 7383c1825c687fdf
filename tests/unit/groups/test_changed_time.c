/* When a commit last moved an offset, although its consumer keeps committing it. */
#include <stdlib.h>

#include "tests/unit/groups/toy.h"
#include "tests/unit/unit.h"

enum { DAY_MS = 86400000 };

static struct toy toy;

static void commit(int64_t offset)
{
    struct toy_client *c = toy_client(&toy, "a");
    c->generation = -1;
    ck_assert_int_eq(toy_commit(&toy, c, "t", 0, offset, ""), KW_NONE);
}

static int64_t changed_ms(bool asks)
{
    const struct kw_offset_fetch_request_group request = {
        .group_id = kw_str_of(toy_client(&toy, "a")->group),
        .topics_count = -1,
        .include_changed = asks};
    struct kw_offset_fetch_response_group response;
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    ck_assert_int_eq(group_shard_fetch(toy.shard, &request, false, &arena, &response), 0);
    int64_t ms = response.topics[0].partitions[0].changed_ms;
    kb_arena_release(&arena);
    return ms;
}

START_TEST(changed__survives_repeated_commits_and_a_failover)
{
    toy_init(&toy);
    int64_t first_ms = toy_now(&toy).wall_ms;
    commit(7);
    for (int i = 0; i < 25; i++) {
        toy_wait(&toy, 130);
        commit(7);
        ck_assert_int_lt(llabs(changed_ms(true) - first_ms), 1000);
    }
    ck_assert_int_eq(changed_ms(false), 0);
    toy_take_over(&toy);
    ck_assert_int_lt(llabs(changed_ms(true) - first_ms), 1000);
    for (int i = 0; i < 8; i++) {
        toy_wait(&toy, DAY_MS);
        commit(7);
    }
    ck_assert_int_eq((toy_now(&toy).wall_ms - changed_ms(true)) / DAY_MS, 6);
    commit(8);
    ck_assert_int_eq(changed_ms(true), toy_now(&toy).wall_ms);
    toy_release(&toy);
}
END_TEST

UNIT_MAIN("groups_changed_time", changed__survives_repeated_commits_and_a_failover)
