/* A group changes between the classic and the consumer protocol. */
#include "tests/unit/groups/consumer_toy.h"
#include "tests/unit/unit.h"

static void rejoin(struct world *w, struct member *m)
{
    ck_assert_int_eq(classic_join(w, m), KW_NONE);
    ck_assert_int_eq(classic_sync(w, m, ""), KW_NONE);
}

static void there_and_back(struct world *w)
{
    struct member old = {.assigned = 0xf};
    struct member a = {.id = "a", .pattern = "t.*"};
    rejoin(w, &old);
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    ck_assert_int_eq(world_describe(w).members[0].member_type, 0);
    ck_assert_int_eq(classic_beat(w, &old), KW_REBALANCE_IN_PROGRESS);
    ck_assert_int_eq(classic_sync(w, &old, ""), KW_REBALANCE_IN_PROGRESS);
    ck_assert_int_eq(member_commit(w, &old, old.epoch, 0, 8), KW_NONE);
    rejoin(w, &old);
    ck_assert_int_eq(__builtin_popcountll(old.owned), 2);
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    ck_assert_uint_eq(a.assigned, 0);
    rejoin(w, &old);
    members_settle(w, &a, 1);
    ck_assert_uint_eq(a.owned ^ old.owned, 0xf);
    ck_assert_int_eq(classic_beat(w, &old), KW_NONE);
    ck_assert_int_eq(member_beat_at(w, &a, -1), KW_NONE);
    ck_assert_str_eq(world_state(w), "classic PreparingRebalance");
    toy_take_over(&w->toy);
    ck_assert_int_eq(classic_beat(w, &old), KW_REBALANCE_IN_PROGRESS);
    ck_assert_int_eq(member_commit(w, &old, old.epoch, 0, 8), KW_NONE);
    rejoin(w, &old);
    ck_assert_str_eq(world_state(w), "classic Stable");
}

START_TEST(every_prefix_of_a_migration__loads_and_recovers)
{
    bool whole = false;
    for (size_t kept = 0; !whole; kept++) {
        struct world *w = world_new();
        struct member z = {.id = "z"};
        there_and_back(w);
        whole = kept == w->toy.log_count;
        while (w->toy.log_count > kept) {
            struct toy_record *r = &w->toy.log[--w->toy.log_count];
            (void)kb_free(r->key);
            (void)kb_free(r->value);
        }
        toy_take_over(&w->toy);
        for (int i = 0; i < 4; i++) {
            ck_assert_int_eq(member_beat(w, &z), KW_NONE);
            z.owned = z.assigned;
            toy_wait(&w->toy, 15000);
        }
        members_settle(w, &z, 1);
        ck_assert_uint_eq(z.owned, 0xf);
        world_free(w);
    }
}
END_TEST

START_TEST(upgrade_before_sync__respects_claimed_partitions)
{
    struct world *w = world_new();
    struct member old = {.assigned = 0xf};
    struct member a = {.id = "a"};
    rejoin(w, &old);
    ck_assert_int_eq(classic_join(w, &old), KW_NONE);
    ck_assert_str_eq(world_state(w), "classic CompletingRebalance");
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    ck_assert_uint_eq(a.assigned, 0);
    ck_assert_int_eq(classic_sync(w, &old, ""), KW_NONE);
    rejoin(w, &old);
    members_settle(w, &a, 1);
    ck_assert_uint_eq(a.owned ^ old.owned, 0xf);
    world_free(w);
}
END_TEST

START_TEST(static_member__changes_protocol_in_place)
{
    struct world *w = world_new();
    struct member old = {.instance = "i", .assigned = 0xf};
    struct member a = {.id = "a", .instance = "i"};
    struct member back = {.instance = "i"};
    rejoin(w, &old);
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    ck_assert_int_eq(a.epoch, old.epoch);
    ck_assert_uint_eq(a.assigned, 0xf);
    ck_assert_int_eq(classic_join(w, &old), KW_FENCED_INSTANCE_ID);
    ck_assert_int_eq(member_beat_at(w, &a, -2), KW_NONE);
    rejoin(w, &back);
    ck_assert_uint_eq(back.owned, 0xf);
    ck_assert_str_eq(world_state(w), "classic PreparingRebalance");
    world_free(w);
}
END_TEST

START_TEST(downgrade__waits_for_one_generation)
{
    struct world *w = world_new();
    struct member a = {.id = "a"};
    struct member old[2] = {0};
    members_settle(w, &a, 1);
    rejoin(w, &old[0]);
    rejoin(w, &old[1]);
    ck_assert_int_eq(classic_join(w, &(struct member){.assignor = "other"}),
                     KW_INCONSISTENT_GROUP_PROTOCOL);
    ck_assert_int_eq(classic_beat(w, &a), KW_UNKNOWN_MEMBER_ID);
    ck_assert_int_eq(member_beat_at(w, &a, -1), KW_NONE);
    rejoin(w, &old[0]);
    ck_assert_str_eq(world_state(w), "consumer Reconciling");
    rejoin(w, &old[1]);
    ck_assert_str_eq(world_state(w), "classic PreparingRebalance");
    world_free(w);
}
END_TEST

START_TEST(custom_assignor_or_policy__allows_only_an_empty_group_to_change)
{
    for (int by_policy = 0; by_policy < 2; by_policy++) {
        struct world *w = world_new();
        struct member old = {.assigned = 0xf};
        struct member a = {.id = "a"};
        w->toy.options.consumer.upgrade = !by_policy;
        toy_take_over(&w->toy);
        ck_assert_int_eq(classic_join(w, &old), KW_NONE);
        ck_assert_int_eq(classic_sync(w, &old, by_policy ? "" : "data"), KW_NONE);
        ck_assert_int_eq(member_commit(w, &old, old.epoch, 0, 8), KW_NONE);
        ck_assert_int_eq(member_beat(w, &a), KW_GROUP_ID_NOT_FOUND);
        ck_assert_str_eq(world_state(w), "classic Stable");
        ck_assert_int_eq(classic_leave(w, &old), KW_NONE);
        members_settle(w, &a, 1);
        ck_assert_int_eq(member_beat_at(w, &a, -1), KW_NONE);
        rejoin(w, &(struct member){.assigned = 0xf});
        ck_assert_str_eq(world_state(w), "classic Stable");
        ck_assert_int_eq(toy_fetch(&w->toy, "g", "t0000", 0), 7);
        world_free(w);
    }
}
END_TEST

/* librdkafka's assignor of that name sends data. The name of Kafka Streams' is "stream". */
START_TEST(assignor_with_data__may_change_only_if_it_is_cooperative_sticky)
{
    for (int sticky = 0; sticky < 2; sticky++) {
        struct world *w = world_new();
        struct member old = {.assigned = 0xf, .assignor = sticky ? "cooperative-sticky" : "stream"};
        struct member a = {.id = "a"};
        ck_assert_int_eq(classic_join(w, &old), KW_NONE);
        ck_assert_int_eq(classic_sync(w, &old, "data"), KW_NONE);
        ck_assert_int_eq(member_beat(w, &a), sticky ? KW_NONE : KW_GROUP_ID_NOT_FOUND);
        ck_assert_uint_eq(a.assigned, 0); /* the classic member still owns all */
        world_free(w);
    }
}
END_TEST

START_TEST(classic_members_alone__see_new_partitions_and_time_out)
{
    struct world *w = world_new();
    struct member a = {.id = "a"};
    struct member old = {0};
    w->toy.options.consumer.downgrade = false;
    toy_take_over(&w->toy);
    members_settle(w, &a, 1);
    rejoin(w, &old);
    ck_assert_int_eq(member_beat_at(w, &a, -1), KW_NONE);
    rejoin(w, &old);
    ck_assert_str_eq(world_state(w), "consumer Stable");
    world_set_topic(w, 0, 5);
    ck_assert_int_eq(classic_beat(w, &old), KW_NONE);
    for (int i = 0; i < 2; i++) {
        toy_wait(&w->toy, 10000);
        ck_assert_int_eq(classic_beat(w, &old), KW_REBALANCE_IN_PROGRESS);
    }
    toy_wait(&w->toy, 10000);
    ck_assert_str_eq(world_state(w), "consumer Empty");
    world_free(w);
}
END_TEST

UNIT_MAIN("groups_migration", every_prefix_of_a_migration__loads_and_recovers,
          upgrade_before_sync__respects_claimed_partitions,
          static_member__changes_protocol_in_place, downgrade__waits_for_one_generation,
          custom_assignor_or_policy__allows_only_an_empty_group_to_change,
          assignor_with_data__may_change_only_if_it_is_cooperative_sticky,
          classic_members_alone__see_new_partitions_and_time_out)
