/* What the transcripts cannot show: partitions by Java's hash, the clock that offsets expire by,
 * Kafka's bytes of records, topics by id, old versions, records nobody knows, cut subscriptions. */
#include <stdio.h>

#include "tests/unit/groups/toy.h"
#include "tests/unit/unit.h"
#include "coordinator/common/partition.h"

START_TEST(group_partition_for__is_javas_hash)
{
    ck_assert_int_eq(coord_partition_for(KW_STR(""), 50), 0);
    ck_assert_int_eq(coord_partition_for(KW_STR("a"), 50), 97 % 50);
    ck_assert_int_eq(coord_partition_for(KW_STR("hello"), 1000), 99162322 % 1000);
    /* hashCode is Integer.MIN_VALUE, which has no absolute value */
    ck_assert_int_eq(coord_partition_for(KW_STR("polygenelubricants"), 50), 0);
    /* two bytes of UTF-8, one unit; four bytes, a pair of surrogates */
    ck_assert_int_eq(coord_partition_for(KW_STR("\xc3\xa9"), 1000), 0xe9);
    ck_assert_int_eq(coord_partition_for(KW_STR("\xf0\x9f\x98\x80"), 1000),
                     (0xd83d * 31 + 0xde00) % 1000);
}
END_TEST

START_TEST(clock__remembers_its_jumps)
{
    struct coord_clock c = {0};
    coord_clock_set(&c, 100, 5000);
    coord_clock_set(&c, 200, 7000);
    ck_assert_int_eq(coord_clock_jumped_ms(&c, 300, 201), 7000);
    ck_assert_int_eq(coord_clock_jumped_ms(&c, 300, 200), 2000);
    ck_assert_int_eq(coord_clock_jumped_ms(&c, 300, 100), 0);
    ck_assert_int_eq(coord_clock_jumped_ms(&c, 200 + COORD_CLOCK_MEMORY_MS, UINT64_MAX), 0);
    coord_clock_set(&c, 300, 4000);
    ck_assert_int_eq(coord_clock_jumped_ms(&c, 300, 201), 4000);
    for (int i = 1; i <= 100; i++) /* many small jumps neither displace nor prolong a large one */
        coord_clock_set(&c, 300 + (uint64_t)i, 4000 + i);
    ck_assert_int_eq(coord_clock_jumped_ms(&c, 400, 301), 4100);
    ck_assert_int_eq(coord_clock_jumped_ms(&c, 400, 300), 100);
}
END_TEST

START_TEST(replay__ignores_what_is_not_ours)
{
    struct group_options o;
    group_options_init(&o);
    struct group_shard *s = group_shard_new(&o);
    const uint8_t unknown_type[] = {0, 99, 0, 1, 'g', 0};
    const uint8_t cut_key[] = {0, 2, 0, 9, 'g'};
    const uint8_t metadata_key[] = {0, 2, 0, 1, 'g'};
    const uint8_t later_value[] = {0, 99, 1, 2, 3};
    const uint8_t cut_value[] = {0, 3, 0};
    ck_assert_int_eq(group_shard_replay(s, kb_view_of(unknown_type, 6), kb_view_of("x", 1)),
                     GROUP_REPLAY_IGNORED);
    ck_assert_int_eq(group_shard_replay(s, kb_view_of(cut_key, 5), kb_view_of(NULL, 0)),
                     -KB_ECORRUPT);
    ck_assert_int_eq(group_shard_replay(s, kb_view_of("", 0), kb_view_of(NULL, 0)), -KB_ECORRUPT);
    ck_assert_int_eq(group_shard_replay(s, kb_view_of(metadata_key, 5), kb_view_of(later_value, 5)),
                     GROUP_REPLAY_IGNORED);
    ck_assert_int_eq(group_shard_replay(s, kb_view_of(metadata_key, 5), kb_view_of(cut_value, 3)),
                     -KB_ECORRUPT);
    (void)group_shard_free(s, KW_NONE, NULL);
}
END_TEST

START_TEST(records__have_kafkas_bytes)
{
    static const uint8_t key[] = {0, 1, 0, 1, 'g', 0, 1, 't', 0, 0, 0, 7};
    struct toy t;
    toy_init(&t);
    ck_assert_int_eq(toy_commit(&t, toy_client(&t, "c"), "t", 7, 5, "m"), KW_NONE);
    ck_assert_uint_eq(t.log_count, 1);
    ck_assert_uint_eq(t.log[0].key_size, sizeof(key));
    ck_assert_mem_eq(t.log[0].key, key, sizeof(key));
    ck_assert_uint_eq(kb_get_be16(t.log[0].value), 3);
    ck_assert_uint_eq(kb_get_be64(t.log[0].value + 2), 5);
    ck_assert_uint_eq(kb_get_be32(t.log[0].value + 10), UINT32_MAX);
    ck_assert_uint_eq(kb_get_be16(t.log[0].value + 14), 1);
    ck_assert_uint_eq(kb_get_be64(t.log[0].value + 17), 1000000);
    toy_release(&t);
}
END_TEST

START_TEST(prove__changes_nothing)
{
    struct toy t;
    struct coord_effects fx;
    toy_init(&t);
    ck_assert_int_eq(toy_commit(&t, toy_client(&t, "c"), "t", 7, 5, "m"), KW_NONE);
    coord_effects_init(&fx);
    group_shard_prove(t.shard, &fx);
    ck_assert_uint_eq(fx.records_count, 1);
    toy_run(&t, &fx);
    toy_judge(&t);
    ck_assert_int_eq(toy_fetch(&t, "g", "t", 7), 5);
    toy_release(&t);
}
END_TEST

/* One topic "t" of two partitions, whose id changes when it is made anew. */
static bool one_topic(void *arg, struct kw_str *name, struct kb_uuid *id, int32_t *ret_partitions)
{
    const struct kb_uuid *present = arg;
    if (name->data != NULL ? !kw_str_is(*name, "t") : !kb_uuid_equal(id, present))
        return false;
    *name = KW_STR("t");
    *id = *present;
    *ret_partitions = 2;
    return true;
}

START_TEST(fetch__leaves_out_offsets_of_a_former_topic)
{
    struct kb_uuid id = {{1}};
    struct toy t;
    toy_init(&t);
    t.options.topic = one_topic;
    t.options.topic_arg = &id;
    toy_take_over(&t);
    struct toy_client *c = toy_client(&t, "c");
    ck_assert_int_eq(toy_commit(&t, c, "t", 1, 5, ""), KW_NONE);
    ck_assert_int_eq(toy_commit(&t, c, "t", 2, 5, ""), KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(toy_commit(&t, c, "u", 0, 5, ""), KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(toy_fetch(&t, "g", "t", 1), 5);
    id.bytes[0] = 2;
    ck_assert_int_eq(toy_fetch(&t, "g", "t", 1), -1);
    ck_assert_int_eq(toy_commit(&t, c, "t", 1, 6, ""), KW_NONE);
    ck_assert_int_eq(toy_fetch(&t, "g", "t", 1), 6);
    toy_release(&t);
}
END_TEST

/* A topic was deleted while the shard loaded, or while nobody led: no handler heard of it. */
START_TEST(loaded__drops_offsets_of_topics_that_are_gone)
{
    struct kb_uuid id = {{1}};
    struct kb_buf dump = {0};
    struct toy t;
    toy_init(&t);
    ck_assert_int_eq(toy_commit(&t, toy_client(&t, "c"), "u", 0, 5, ""), KW_NONE);
    t.options.topic = one_topic;
    t.options.topic_arg = &id;
    toy_take_over(&t);
    ck_assert_int_eq(toy_commit(&t, toy_client(&t, "c"), "t", 1, 7, ""), KW_NONE);
    toy_wait(&t, 1);
    group_shard_dump(t.shard, &dump);
    kb_buf_append(&dump, "", 1);
    ck_assert_ptr_null(strstr((const char *)dump.data, "offset u-0"));
    ck_assert_ptr_nonnull(strstr((const char *)dump.data, "offset t-1=7"));
    dump.size = 0;
    id.bytes[0] = 2; /* made anew under its name */
    toy_take_over(&t);
    toy_wait(&t, 1);
    group_shard_dump(t.shard, &dump);
    ck_assert_uint_eq(dump.size, 0); /* nothing is left of the group */
    kb_buf_release(&dump);
    toy_release(&t);
}
END_TEST

START_TEST(memory__is_bounded_over_all_shards)
{
    struct group_memory memory = {.limit_bytes = 4000};
    struct toy a;
    struct toy b;
    toy_init(&a);
    toy_init(&b);
    a.options.memory = b.options.memory = &memory;
    toy_take_over(&a);
    toy_take_over(&b);
    int32_t count = 0;
    while (toy_commit(&a, toy_client(&a, "c"), "t", count, 5, "") == KW_NONE)
        ck_assert_int_lt(++count, 200);
    ck_assert_int_gt(count, 3);
    ck_assert_uint_le(memory.used_bytes, memory.limit_bytes);
    ck_assert_int_eq(toy_commit(&b, toy_client(&b, "c"), "t", 0, 5, ""),
                     KW_COORDINATOR_NOT_AVAILABLE);
    toy_release(&a);
    ck_assert_int_eq(toy_commit(&b, toy_client(&b, "c"), "t", 0, 5, ""), KW_NONE);
    toy_release(&b);
    ck_assert_uint_eq(memory.used_bytes, 0);
}
END_TEST

/* Whoever fills the memory with groups stops none that is there: it commits on, and its members
 * join again. */
START_TEST(memory__full_of_new_groups_is_none_to_others)
{
    struct group_memory memory = {.limit_bytes = 40000};
    struct toy t;
    toy_init(&t);
    t.options.memory = &memory;
    toy_take_over(&t);
    struct toy_client *known = toy_client(&t, "known");
    struct toy_client *other = toy_client(&t, "other");
    toy_join(&t, known);
    toy_join(&t, known); /* with the id it was given */
    toy_wait(&t, 200);
    toy_sync(&t, known, NULL);
    ck_assert_int_eq(known->error, KW_NONE);
    ck_assert_int_eq(toy_commit(&t, known, "t", 0, 5, ""), KW_NONE);
    enum kw_error error = KW_NONE;
    for (int i = 0; i < 1000 && error == KW_NONE; i++) {
        (void)snprintf(other->group, sizeof(other->group), "other%d", i);
        error = toy_commit(&t, other, "t", 0, 5, "");
    }
    ck_assert_int_eq(error, KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(toy_commit(&t, known, "t", 0, 6, ""), KW_NONE);
    ck_assert_int_eq(toy_commit(&t, known, "t", 1, 6, ""), KW_NONE);
    toy_join(&t, known); /* it leads: a rebalance */
    ck_assert_int_eq(known->error, KW_NONE);
    toy_sync(&t, known, NULL);
    ck_assert_int_eq(known->error, KW_NONE);
    memory.limit_bytes = 1000; /* as after the shards of a broker that died have come here */
    ck_assert_int_eq(toy_commit(&t, known, "t", 0, 7, ""), KW_NONE);
    ck_assert_int_eq(toy_commit(&t, known, "t", 2, 7, ""), KW_COORDINATOR_NOT_AVAILABLE);
    toy_release(&t);
}
END_TEST

static void fill_with_groups(struct toy *t)
{
    struct toy_client *c = toy_client(t, "other");
    enum kw_error error = KW_NONE;
    for (int i = 0; i < 1000 && error == KW_NONE; i++) {
        (void)snprintf(c->group, sizeof(c->group), "other%d", i);
        error = toy_commit(t, c, "t", 0, 5, "");
    }
    ck_assert_int_eq(error, KW_COORDINATOR_NOT_AVAILABLE);
}

/* A broker dies, and its shard comes to one that has no room for it. Groups still share their
 * partitions anew and take members, within an eighth of the limit. */
START_TEST(memory__overdrawn_by_a_load_stops_no_rebalance)
{
    struct group_memory here = {.limit_bytes = 40000};
    struct group_memory there = here;
    struct toy a;
    struct toy b;
    toy_init(&a);
    toy_init(&b);
    a.options.memory = &here;
    b.options.memory = &there;
    toy_take_over(&a);
    toy_take_over(&b);
    struct toy_client *c = toy_client(&a, "c");
    toy_join(&a, c);
    toy_join(&a, c); /* with the id it was given */
    toy_wait(&a, 200);
    toy_sync(&a, c, NULL);
    fill_with_groups(&a);
    fill_with_groups(&b);
    b.options.memory = &here;
    toy_take_over(&b);
    size_t loaded_bytes = here.used_bytes;
    ck_assert_uint_gt(loaded_bytes, here.limit_bytes);
    toy_join(&a, c); /* it leads: a rebalance */
    ck_assert_int_eq(c->error, KW_NONE);
    toy_sync(&a, c, NULL);
    ck_assert_int_eq(c->error, KW_NONE);
    ck_assert_int_eq(toy_commit(&a, c, "t", 0, 5, ""), KW_COORDINATOR_NOT_AVAILABLE);
    struct toy_client *more = toy_client(&a, "more");
    int count = 0;
    do {
        ck_assert_int_lt(++count, 100);
        more->member[0] = '\0';
        toy_join(&a, more);
    } while (more->error == KW_MEMBER_ID_REQUIRED);
    ck_assert_int_gt(count, 3);
    ck_assert_int_eq(more->error, KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_uint_le(here.used_bytes, loaded_bytes + here.limit_bytes / 8);
    toy_release(&a);
    toy_release(&b);
}
END_TEST

/* Adds groups until one is refused, and returns their number. Each id is of a new family unless
 * there is a prefix. A part of the sender that is 0 changes with each group. */
static int add_groups(struct toy *t, const char *prefix, uint32_t application, uint32_t address)
{
    static uint32_t serial;
    struct toy_client *c = toy_client(t, "other");
    for (int count = 0;; count++) {
        uint32_t any = ++serial * 0x9e3779b1U;
        (void)snprintf(c->group, sizeof(c->group), "%s%u", prefix, serial);
        for (char *digit = c->group; prefix[0] == 0 && *digit != 0; digit++)
            *digit = (char)(*digit - '0' + 'g');
        group_shard_set_sender(t->shard, kw_str_of(c->group),
                               (struct group_sender){application != 0 ? application : any,
                                                     address != 0 ? address : ~any});
        if (toy_commit(t, c, "t", 0, 5, "") != KW_NONE)
            return count;
    }
}

START_TEST(memory__reserve_is_rationed)
{
    struct group_memory memory = {.limit_bytes = 200000};
    struct toy t;
    toy_init(&t);
    t.options.memory = &memory;
    toy_take_over(&t);
    ck_assert_int_gt(add_groups(&t, "job-", 0, 0), 200);
    toy_take_over(&t);
    ck_assert_int_eq(add_groups(&t, "job-", 0, 0), 0);
    ck_assert_int_gt(add_groups(&t, "run-", 0, 0), 0);
    ck_assert_int_gt(add_groups(&t, "", 0x10001, 0), 0);
    ck_assert_int_gt(add_groups(&t, "", 0, 0x20002), 0);
    ck_assert_int_gt(add_groups(&t, "", 0, 0), 0);
    ck_assert(!group_shard_sender_is_hoarding(t.shard));
    ck_assert_uint_lt(memory.used_bytes, memory.limit_bytes);
    toy_release(&t);
    ck_assert_mem_eq(&memory, &(struct group_memory){.limit_bytes = 200000}, sizeof(memory));
}
END_TEST

/* Old versions say how long an offset is to be kept; some say for ever. */
START_TEST(commit__kept_for_ever)
{
    struct kw_offset_commit_request_partition p;
    struct kw_offset_commit_request_topic q = {
        .name = KW_STR("t"), .partitions = &p, .partitions_count = 1};
    struct kw_offset_commit_request req;
    struct kw_offset_commit_response resp;
    struct coord_effects fx;
    struct kb_arena arena;
    struct toy t;
    toy_init(&t);
    kb_arena_init(&arena, 1 << 20);
    kw_offset_commit_request_init(&req);
    kw_offset_commit_request_partition_init(&p);
    p.committed_offset = 5;
    req.group_id = KW_STR("g");
    req.generation_id_or_member_epoch = -1;
    req.retention_time_ms = INT64_MAX;
    req.topics = &q;
    req.topics_count = 1;
    coord_effects_init(&fx);
    ck_assert_int_eq(group_shard_commit(t.shard, toy_now(&t), 2, &req, &arena, &resp, &fx), 0);
    toy_run(&t, &fx);
    toy_wait(&t, UINT64_C(8) * 24 * 3600 * 1000);
    ck_assert_int_eq(toy_fetch(&t, "g", "t", 0), 5);
    kb_arena_release(&arena);
    toy_release(&t);
}
END_TEST

/* The shards of a broker append to one list: its memory grows with the groups, not with the square
 * of the shards. */
START_TEST(list__of_many_shards)
{
    enum { GROUPS = 400, SHARDS = 50 };
    struct kw_list_groups_request req;
    struct kw_list_groups_response_group *groups = NULL;
    int32_t count = 0;
    struct kb_arena arena;
    struct toy t;
    toy_init(&t);
    struct toy_client *c = toy_client(&t, "c");
    for (int i = 0; i < GROUPS; i++) {
        (void)snprintf(c->group, sizeof(c->group), "g%d", i);
        ck_assert_int_eq(toy_commit(&t, c, "t", 0, 5, ""), KW_NONE);
    }
    kb_arena_init(&arena, 8 << 20);
    kw_list_groups_request_init(&req);
    for (int i = 0; i < SHARDS; i++)
        ck_assert_int_eq(group_shard_list(t.shard, &req, &arena, &groups, &count), 0);
    ck_assert_int_eq(count, (intmax_t)GROUPS * SHARDS);
    for (int i = 0; i < count; i++)
        ck_assert(kw_str_equal(groups[i].group_id, groups[i % GROUPS].group_id));
    kb_arena_release(&arena);
    toy_release(&t);
}
END_TEST

START_TEST(free__answers_what_is_parked)
{
    struct toy t;
    toy_init(&t);
    struct toy_client *c = toy_client(&t, "c");
    c->version = 3;
    toy_join(&t, c);
    ck_assert_uint_ne(c->waiting, 0);
    toy_take_over(&t);
    ck_assert_uint_eq(c->waiting, 0);
    ck_assert_int_eq(c->error, KW_NOT_COORDINATOR);
    toy_release(&t);
}
END_TEST

static enum kw_error delete_offset(struct toy *t, const char *topic)
{
    struct kw_offset_delete_request_partition partition = {.partition_index = 0};
    struct kw_offset_delete_request_topic asked = {
        .name = kw_str_of(topic), .partitions = &partition, .partitions_count = 1};
    struct kw_offset_delete_request req;
    struct kw_offset_delete_response resp;
    struct coord_effects fx;
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    kw_offset_delete_request_init(&req);
    req.group_id = KW_STR("g");
    req.topics = &asked;
    req.topics_count = 1;
    coord_effects_init(&fx);
    ck_assert_int_eq(group_shard_delete_offsets(t->shard, &req, &arena, &resp, &fx), 0);
    ck_assert_int_eq(resp.error_code, KW_NONE);
    enum kw_error error = (enum kw_error)resp.topics[0].partitions[0].error_code;
    toy_run(t, &fx);
    kb_arena_release(&arena);
    return error;
}

/* Only the topics are read of a subscription, as Kafka does: later fields may be cut. */
START_TEST(subscription__later_fields_do_not_matter)
{
    static const char text[] = {0, 1, 0, 0, 0, 1, 0, 1, 't', 0, 0, 0, 0}; /* no owned partitions */
    struct kw_join_group_request_protocol range = {.name = KW_STR("range"),
                                                   .metadata = kw_bytes_of(text, sizeof(text))};
    struct kw_join_group_request req;
    struct coord_effects fx;
    struct toy t;
    toy_init(&t);
    struct toy_client *c = toy_client(&t, "c");
    struct group_caller caller = {.token = ++t.token,
                                  .version = 3, /* a new member is not sent back for its id */
                                  .client_id = KW_STR("c"),
                                  .client_host = KW_STR("localhost")};
    c->waiting = caller.token;
    kw_join_group_request_init(&req);
    req.group_id = KW_STR("g");
    req.session_timeout_ms = 30000;
    req.rebalance_timeout_ms = 30000;
    req.protocol_type = KW_STR("consumer");
    req.protocols = &range;
    req.protocols_count = 1;
    coord_effects_init(&fx);
    group_shard_join(t.shard, toy_now(&t), &caller, &req, &fx);
    toy_run(&t, &fx);
    toy_wait(&t, 5000);
    ck_assert_int_eq(c->error, KW_NONE);
    ck_assert_int_eq(c->generation, 1);
    toy_sync(&t, c, NULL);
    ck_assert_int_eq(c->error, KW_NONE);
    ck_assert_int_eq(toy_commit(&t, c, "t", 0, 5, ""), KW_NONE);
    ck_assert_int_eq(toy_commit(&t, c, "u", 0, 5, ""), KW_NONE);
    ck_assert_int_eq(delete_offset(&t, "t"), KW_GROUP_SUBSCRIBED_TO_TOPIC);
    ck_assert_int_eq(delete_offset(&t, "u"), KW_NONE);
    ck_assert_int_eq(toy_fetch(&t, "g", "t", 0), 5);
    ck_assert_int_eq(toy_fetch(&t, "g", "u", 0), -1);
    toy_release(&t);
}
END_TEST

UNIT_MAIN("groups_rules", group_partition_for__is_javas_hash, clock__remembers_its_jumps,
          replay__ignores_what_is_not_ours, records__have_kafkas_bytes, prove__changes_nothing,
          fetch__leaves_out_offsets_of_a_former_topic,
          loaded__drops_offsets_of_topics_that_are_gone, memory__is_bounded_over_all_shards,
          memory__reserve_is_rationed, memory__full_of_new_groups_is_none_to_others,
          memory__overdrawn_by_a_load_stops_no_rebalance, free__answers_what_is_parked,
          commit__kept_for_ever, list__of_many_shards, subscription__later_fields_do_not_matter)
