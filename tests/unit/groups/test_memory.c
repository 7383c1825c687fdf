/* How many offsets fit into the default share of memory, and that the bytes charged for them cover
 * what they take on the heap. */
#include <malloc.h>
#include <stdio.h>

#include "tests/unit/groups/toy.h"
#include "tests/unit/unit.h"

enum { DEFAULT_SHARE_BYTES = (256 << 20) / 100 * 18, PARTITIONS_MAX = 200 };

/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
size_t __sanitizer_get_current_allocated_bytes(void) __attribute__((weak));

static size_t heap_bytes(void)
{
    if (__sanitizer_get_current_allocated_bytes != NULL)
        return __sanitizer_get_current_allocated_bytes();
    struct mallinfo2 m = mallinfo2();
    return m.uordblks + m.hblkhd;
}

/* Returns the limit that refused the commit. */
static enum group_limit commit(struct group_shard *s, size_t group, int32_t count,
                               const char *metadata)
{
    struct kw_offset_commit_request_partition partitions[PARTITIONS_MAX];
    struct kw_offset_commit_request_topic topic = {
        .name = KW_STR("orders"), .partitions = partitions, .partitions_count = count};
    struct kw_offset_commit_request req;
    struct kw_offset_commit_response resp;
    struct coord_effects fx;
    struct kb_arena arena;
    char id[32];
    (void)snprintf(id, sizeof(id), "group-%zu", group);
    for (int32_t i = 0; i < count; i++) {
        kw_offset_commit_request_partition_init(&partitions[i]);
        partitions[i].partition_index = i;
        partitions[i].committed_metadata = kw_str_of(metadata);
    }
    kw_offset_commit_request_init(&req);
    req.group_id = kw_str_of(id);
    req.topics = &topic;
    req.topics_count = 1;
    coord_effects_init(&fx);
    kb_arena_init(&arena, 1 << 20);
    ck_assert_int_eq(group_shard_commit(s, (struct coord_now){0}, 8, &req, &arena, &resp, &fx), 0);
    group_effects_replay(s, &fx);
    enum group_limit limit = fx.limit;
    ck_assert_int_eq(resp.topics[0].partitions[0].error_code,
                     limit == GROUP_LIMIT_NONE ? KW_NONE : KW_COORDINATOR_NOT_AVAILABLE);
    coord_effects_release(&fx);
    kb_arena_release(&arena);
    return limit;
}

/* Adds groups until one is refused, and returns the number of offsets stored. */
static size_t fill(int32_t partitions, const char *metadata)
{
    struct group_memory memory = {.limit_bytes = DEFAULT_SHARE_BYTES};
    struct group_options options;
    struct coord_effects fx;
    size_t groups = 0;
    group_options_init(&options);
    options.memory = &memory;
    struct group_shard *s = group_shard_new(&options);
    coord_effects_init(&fx);
    group_shard_loaded(s, (struct coord_now){0}, &fx);
    coord_effects_release(&fx);
    size_t before = heap_bytes();
    while (commit(s, groups, partitions, metadata) == GROUP_LIMIT_NONE)
        groups++;
    ck_assert_int_eq(commit(s, groups, partitions, metadata), GROUP_LIMIT_MEMORY);
    ck_assert_uint_le(heap_bytes() - before, memory.used_bytes + memory.used_bytes / 20);
    ck_assert_uint_ge(heap_bytes() - before, memory.used_bytes / 2);
    (void)group_shard_free(s, KW_NONE, NULL);
    ck_assert_uint_eq(memory.used_bytes, 0);
    return groups * (size_t)partitions;
}

/* deploy/docs/group-limits.md states these figures. */
START_TEST(offsets__fit_the_default_share)
{
    ck_assert_uint_ge(fill(200, ""), 1400000);
    ck_assert_uint_ge(fill(50, ""), 1000000);
    ck_assert_uint_ge(fill(1, ""), 60000);
    ck_assert_uint_ge(fill(200, "0123456789012345678901234567890123456789"), 320000);
}
END_TEST

/* The toy compares the live state with a replay of the compacted log, which inserts the same
 * offsets in another order. */
START_TEST(metadata__stays_with_its_partition)
{
    struct toy t;
    struct kb_buf dump = {0};
    toy_init(&t);
    toy_take_over(&t);
    struct toy_client *c = toy_client(&t, "c");
    for (int32_t i = 0; i < 60; i++) {
        char text[16];
        (void)snprintf(text, sizeof(text), "note%d.", i);
        ck_assert_int_eq(toy_commit(&t, c, "t", i * 7 % 20, i, i % 3 == 2 ? text : ""), KW_NONE);
        toy_judge(&t);
    }
    group_shard_dump(t.shard, &dump);
    kb_buf_append(&dump, "", 1);
    ck_assert_ptr_nonnull(strstr((char *)dump.data, "note59."));
    ck_assert_ptr_null(strstr((char *)dump.data, "note38."));
    kb_buf_release(&dump);
    toy_release(&t);
}
END_TEST

UNIT_MAIN("groups_memory", offsets__fit_the_default_share, metadata__stays_with_its_partition)
