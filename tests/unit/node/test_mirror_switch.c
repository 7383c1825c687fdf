/* Switching a part of a mirror: handovers of groups, and what the source gets afterwards. */
#include "tests/unit/node/two_clusters.h"

static void begin(uint64_t seed)
{
    two_begin(seed);
    two_create_topic(SOURCE, "orders", 1);
    two_create_topic(SOURCE, "other", 1);
    ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 10), KW_NONE);
    two_commit(SOURCE, "g", "orders", 4);
    two_create_mirror("", "", false);
    TWO_UNTIL(two_offset(TARGET, "g", "orders") == 4)
}

/* Promotes a topic or hands over a group. The other argument is NULL. */
static void promote(const char *topic, const char *group)
{
    Kvorum__MirrorRequest__Selection s = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    s.topics = (char *[]){kc_str(topic)};
    s.n_topics = topic != NULL;
    s.groups = &(ProtobufCBinaryData){group != NULL ? strlen(group) : 0, (uint8_t *)kc_str(group)};
    s.n_groups = group != NULL;
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_PROMOTE,
                                       .promote = &s});
}

static void throttle(uint64_t bytes)
{
    Kvorum__MirrorRequest__Alter alter = KVORUM__MIRROR_REQUEST__ALTER__INIT;
    alter.has_throttle_bytes = true;
    alter.throttle_bytes = bytes;
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_ALTER,
                                       .alter = &alter});
}

static const struct meta_mirror_group *handover(void)
{
    return meta_mirror_group_find(meta_mirror_find(fleet_node(TARGET)->image, "old"), KW_STR("g"));
}

static bool is_writable(const char *topic)
{
    return !meta_topic_is_read_only(two_copy(topic));
}

START_TEST(handover__waits_for_still_offsets_and_their_records)
{
    begin(1);
    promote(NULL, "g");
    for (int i = 0; i < 10; i++) {
        two_commit(SOURCE, "g", "orders", i);
        fleet_run_for(2000);
        ck_assert(handover()->waits);
    }
    two_mirror((Kvorum__MirrorRequest){.action_case = KVORUM__MIRROR_REQUEST__ACTION_RESUME,
                                       .resume = true});
    TWO_UNTIL(handover() == NULL)
    throttle(1);
    for (int i = 0; i < 3; i++) {
        ck_assert_int_eq(two_produce(SOURCE, "orders", 0, 100), KW_NONE);
        fleet_run_for(1000);
    }
    two_commit(SOURCE, "g", "orders", 300);
    promote(NULL, "g");
    fleet_run_for((uint64_t)2 * TWO_POLLS_MS);
    ck_assert(handover()->waits);
    throttle(0);
    TWO_UNTIL(!handover()->waits)
    ck_assert_int_eq(two_offset(TARGET, "g", "orders"), 300);
    ck_assert(!is_writable("orders"));
    two_end();
}
END_TEST

START_TEST(handover__lasts_until_the_group_commits_at_the_source)
{
    begin(2);
    promote(NULL, "g");
    TWO_UNTIL(handover() != NULL && !handover()->waits)
    two_commit(TARGET, "g", "orders", 9);
    fleet_start("1234");
    fleet_expect_cluster("1234");
    TWO_UNTIL(two_report()->copied_groups == 1)
    ck_assert_uint_eq(two_report()->skipped_groups.total, 0);
    promote("orders", NULL);
    TWO_UNTIL(is_writable("orders"))
    two_commit(SOURCE, "g", "other", 0);
    TWO_UNTIL(two_noted(&two_report()->skipped_groups, "g", "since its handover"))
    ck_assert_int_eq(two_offset(TARGET, "g", "orders"), 9);
    two_end();
}
END_TEST

START_TEST(promoted__topics_are_watched_on_the_source)
{
    begin(3);
    promote("orders", NULL);
    promote("other", NULL);
    TWO_UNTIL(is_writable("orders") && is_writable("other"))
    fleet_run_for(TWO_POLLS_MS);
    ck_assert_uint_eq(two_report()->promoted.late.total + two_report()->promoted.unchecked.total,
                      0);
    two_commit(SOURCE, "g", "orders", 3);
    ck_assert_int_eq(two_produce(SOURCE, "other", 0, 7), KW_NONE);
    TWO_UNTIL(two_noted(&two_report()->promoted.late, "orders", "committed"))
    TWO_UNTIL(two_noted(&two_report()->promoted.late, "other", "got 7 records"))
    two_end();
}
END_TEST

UNIT_MAIN("node_mirror_switch", handover__waits_for_still_offsets_and_their_records,
          handover__lasts_until_the_group_commits_at_the_source,
          promoted__topics_are_watched_on_the_source)
