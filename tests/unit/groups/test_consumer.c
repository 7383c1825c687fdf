/* Consumer groups (KIP-848) in one shard. */
#include "proto/base/prng.h"
#include "tests/unit/groups/consumer_toy.h"
#include "tests/unit/unit.h"

static const char *last_reason(struct world *w)
{
    return group_shard_last_rebalance(w->toy.shard, KW_STR("g")).reason;
}

static enum kw_error short_beat(struct world *w, struct member *m)
{
    struct kw_consumer_group_heartbeat_request req;
    kw_consumer_group_heartbeat_request_init(&req);
    req.group_id = KW_STR("g");
    req.member_id = kw_str_of(m->id);
    req.member_epoch = m->epoch;
    return member_send(w, m, &req);
}

START_TEST(partition__moves_only_after_its_owner_lets_go)
{
    struct world *w = world_new();
    struct member a = {.id = "a"};
    struct member b = {.id = "b"};
    members_settle(w, &a, 1);
    ck_assert_uint_eq(a.owned, 0xf);
    ck_assert_int_eq(member_beat(w, &b), KW_NONE);
    ck_assert_str_eq(last_reason(w), "a member joins");
    ck_assert_int_eq(short_beat(w, &a), KW_NONE);
    ck_assert_int_eq(__builtin_popcountll(a.assigned), 2);
    toy_compact(&w->toy);
    toy_take_over(&w->toy);
    ck_assert_int_eq(short_beat(w, &a), KW_NONE);
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    ck_assert_int_eq(short_beat(w, &b), KW_NONE);
    ck_assert_uint_eq(b.assigned, 0);
    ck_assert_int_eq(w->last.heartbeat_interval_ms, 100);
    ck_assert_int_eq(a.epoch, b.epoch - 1);
    ck_assert_str_eq(world_state(w), "consumer Reconciling");
    a.owned = a.assigned;
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    ck_assert_int_eq(short_beat(w, &b), KW_NONE);
    ck_assert_uint_eq(a.assigned ^ b.assigned, 0xf);
    ck_assert_str_eq(world_state(w), "consumer Stable");
    world_free(w);
}
END_TEST

START_TEST(stable_group__writes_nothing_and_slows_down)
{
    struct world *w = world_new();
    struct member a = {.id = "a"};
    members_settle(w, &a, 1);
    size_t records = w->toy.log_count;
    toy_take_over(&w->toy);
    world_set_topic(w, 1, 3);
    toy_wait(&w->toy, 10000);
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    ck_assert_int_eq(short_beat(w, &a), KW_NONE);
    ck_assert_ptr_null(w->last.assignment);
    ck_assert_int_eq(w->last.heartbeat_interval_ms, 5000);
    ck_assert_uint_eq(w->toy.log_count, records);
    world_free(w);
}
END_TEST

/* A new member gets its partitions in two steps of one epoch, so its epoch does not show that a
 * response was lost. */
START_TEST(assignment__is_repeated_until_it_is_acknowledged)
{
    struct world *w = world_new();
    struct member a = {.id = "a"};
    struct member b = {.id = "b"};
    members_settle(w, &a, 1);
    ck_assert_int_eq(member_beat(w, &b), KW_NONE);
    for (int repeats = 0; repeats < 3; repeats++) { /* a revocation is repeated too */
        ck_assert_int_eq(short_beat(w, &a), KW_NONE);
        ck_assert_ptr_nonnull(w->last.assignment);
    }
    a.owned = a.assigned;
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    for (int repeats = 0; repeats < 3; repeats++) {
        b.assigned = 0;
        ck_assert_int_eq(short_beat(w, &b), KW_NONE);
        ck_assert_uint_eq(a.assigned ^ b.assigned, 0xf);
        toy_take_over(&w->toy);
    }
    b.owned = b.assigned;
    ck_assert_int_eq(member_beat(w, &b), KW_NONE);
    ck_assert_int_eq(short_beat(w, &b), KW_NONE);
    ck_assert_ptr_null(w->last.assignment);
    world_free(w);
}
END_TEST

START_TEST(previous_epoch__is_accepted_after_a_lost_response)
{
    struct world *w = world_new();
    struct member m[] = {{.id = "a"}, {.id = "b"}};
    members_settle(w, m, 2);
    int32_t old = m[0].epoch;
    ck_assert_int_eq(member_beat_at(w, m, old + 1), KW_FENCED_MEMBER_EPOCH);
    ck_assert_int_eq(member_beat_at(w, &m[1], -1), KW_NONE);
    ck_assert_str_eq(world_state(w), "consumer Assigning");
    ck_assert_int_eq(member_beat(w, m), KW_NONE);
    ck_assert_int_eq(member_beat_at(w, m, old), KW_NONE);
    ck_assert_uint_eq(m[0].assigned, 0xf);
    ck_assert_int_eq(member_beat_at(w, m, old - 1), KW_FENCED_MEMBER_EPOCH);
    m[0].owned = 0x10;
    ck_assert_int_eq(member_beat_at(w, m, old), KW_FENCED_MEMBER_EPOCH);
    ck_assert_int_eq(member_beat_at(w, &m[1], old), KW_UNKNOWN_MEMBER_ID);
    world_free(w);
}
END_TEST

START_TEST(bad_requests__change_nothing)
{
    struct world *w = world_new();
    static char huge[9000];
    const char *const patterns[] = {"(", "(?=a)", huge};
    struct member a = {.id = "a"};
    struct kw_consumer_group_heartbeat_request req[9];
    for (int i = 0; i < 9; i++)
        req[i] = member_request(w, &a);
    req[0].group_id = KW_STR(" ");
    req[1].member_id = req[2].instance_id = req[3].rack_id = KW_STR("");
    req[4].member_epoch = -3;
    req[5].member_epoch = -2;
    req[6].rebalance_timeout_ms = req[7].topic_partitions_count =
        req[8].subscribed_topic_names_count = -1;
    for (int i = 0; i < 9; i++)
        ck_assert_int_eq(member_send(w, &a, &req[i]), KW_INVALID_REQUEST);
    req[6].topic_partitions_count = -1; /* only a subscription, as librdkafka may send */
    ck_assert_int_eq(member_send(w, &a, &req[6]), KW_UNKNOWN_MEMBER_ID);
    ck_assert_int_eq(member_beat_at(w, &a, 1), KW_GROUP_ID_NOT_FOUND);
    memset(huge, 'a', sizeof(huge) - 1);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(member_beat(w, &(struct member){.id = "a", .pattern = patterns[i]}),
                         KW_INVALID_REGULAR_EXPRESSION);
    ck_assert_int_eq(member_beat(w, &(struct member){.id = "a", .assignor = "sticky"}),
                     KW_UNSUPPORTED_ASSIGNOR);
    ck_assert_int_eq(world_describe(w).error_code, KW_GROUP_ID_NOT_FOUND);
    ck_assert_str_eq(world_state(w), "none");
    w->caller.version = 0;
    ck_assert_int_eq(member_send(w, &a, &req[1]), KW_NONE);
    ck_assert_int_eq(w->last.member_id.size, 22);
    world_free(w);
}
END_TEST

START_TEST(limits__refuse_growth_and_spare_the_members)
{
    struct world *w = world_new();
    struct member m[] = {{.id = "a"}, {.id = "b"}, {.id = "c"}};
    w->toy.options.consumer.members_max = 2;
    w->toy.options.shard_bytes_max = 100000;
    w->toy.options.group_bytes_max = w->toy.options.protocols_bytes_max = 2000;
    toy_take_over(&w->toy);
    members_settle(w, m, 2);
    ck_assert_int_eq(member_beat(w, &m[2]), KW_GROUP_MAX_SIZE_REACHED);
    world_set_topic(w, 0, 10000);
    ck_assert_int_eq(member_beat(w, m), KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(member_beat(w, m), KW_NONE);
    ck_assert_uint_eq(m[0].assigned, m[0].owned);
    world_set_topic(w, 500, 1);
    m[1].pattern = ".*";
    ck_assert_int_eq(member_beat(w, &m[1]), KW_GROUP_MAX_SIZE_REACHED);
    world_free(w);
}
END_TEST

START_TEST(timeouts__remove_slow_and_silent_members)
{
    struct world *w = world_new();
    struct member a = {.id = "a"};
    struct member b = {.id = "b"};
    members_settle(w, &a, 1);
    ck_assert_int_eq(member_beat(w, &b), KW_NONE);
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    toy_wait(&w->toy, 19999);
    ck_assert_int_eq(member_beat(w, &a), KW_NONE);
    toy_wait(&w->toy, 1);
    ck_assert_int_eq(member_beat(w, &a), KW_UNKNOWN_MEMBER_ID);
    ck_assert_str_eq(last_reason(w), "a member exceeded its rebalance timeout");
    w->config_name = "consumer.session.timeout.ms";
    w->config_value = "60000";
    members_settle(w, &b, 1);
    toy_wait(&w->toy, 59999);
    ck_assert_str_eq(world_state(w), "consumer Stable");
    toy_wait(&w->toy, 1);
    ck_assert_str_eq(world_state(w), "consumer Empty");
    ck_assert_str_eq(last_reason(w), "a member's session ended");
    world_free(w);
}
END_TEST

START_TEST(assignment_interval__batches_joins)
{
    struct world *w = world_new();
    struct member m[] = {{.id = "a"}, {.id = "b"}};
    w->config_name = "consumer.assignment.interval.ms";
    w->config_value = "1000";
    members_settle(w, m, 1);
    ck_assert_int_eq(member_beat(w, &m[1]), KW_NONE);
    ck_assert_str_eq(world_state(w), "consumer Assigning");
    toy_wait(&w->toy, 1000);
    members_settle(w, m, 2);
    world_free(w);
}
END_TEST

START_TEST(read_only_log__keeps_sessions_alive)
{
    struct world *w = world_new();
    struct member a = {.id = "a"};
    members_settle(w, &a, 1);
    size_t records = w->toy.log_count;
    w->caller.read_only = true;
    world_set_topic(w, 0, 5);
    toy_wait(&w->toy, 40000);
    ck_assert_int_eq(member_beat(w, &a), KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(member_beat_at(w, &a, -1), KW_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(member_beat(w, &(struct member){.id = "b"}), KW_COORDINATOR_NOT_AVAILABLE);
    w->toy.now_ms += 40000; /* the runtime does not tick meanwhile */
    ck_assert_int_eq(short_beat(w, &a), KW_NONE);
    ck_assert_uint_eq(w->toy.log_count, records);
    toy_wait(&w->toy, 40000);
    ck_assert_int_eq(short_beat(w, &a), KW_NONE);
    world_free(w);
}
END_TEST

START_TEST(static_member__returns_without_a_rebalance)
{
    struct world *w = world_new();
    struct member m[] = {{.id = "a", .instance = "i"}, {.id = "b"}};
    struct member next = {.id = "z", .instance = "i"};
    members_settle(w, m, 2);
    ck_assert_int_eq(member_beat(w, &next), KW_UNRELEASED_INSTANCE_ID);
    ck_assert_int_eq(member_beat_at(w, m, -2), KW_NONE);
    toy_take_over(&w->toy);
    ck_assert_int_eq(member_beat(w, &next), KW_NONE);
    ck_assert_int_eq(member_beat_at(w, &next, 0), KW_NONE);
    ck_assert_int_eq(next.epoch, m[1].epoch);
    ck_assert_uint_eq(next.assigned, m[0].owned);
    ck_assert_int_eq(member_beat_at(w, m, next.epoch), KW_FENCED_INSTANCE_ID);
    ck_assert_int_eq(classic_leave(w, &(struct member){.instance = "i"}), KW_NONE);
    members_settle(w, &m[1], 1);
    ck_assert_uint_eq(m[1].owned, 0xf);
    world_free(w);
}
END_TEST

START_TEST(topic_changes__reach_the_group_also_across_a_load)
{
    struct world *w = world_new();
    struct member m[] = {{.id = "a", .topics = 3, .assignor = "range"}, {.id = "b", .topics = 3}};
    members_settle(w, m, 2);
    world_set_topic(w, 1, 4);
    toy_take_over(&w->toy);
    members_settle(w, m, 2);
    ck_assert_str_eq(last_reason(w), "subscribed topics or their partitions changed");
    ck_assert_uint_eq(m[0].owned, 0x30003);
    struct kw_consumer_group_describe_response_group g = world_describe(w);
    ck_assert(kw_str_is(g.assignor_name, "range"));
    ck_assert(kw_str_is(g.members[1].assignment.topic_partitions[1].topic_name, "t0001"));
    world_set_topic(w, 0, 0);
    members_settle(w, m, 2);
    ck_assert_uint_eq(m[1].owned, 0xc0000);
    world_free(w);
}
END_TEST

static bool all_but_topic_1(const void *arg, struct kw_str topic)
{
    return !kw_str_is(topic, "t0001");
}

START_TEST(pattern__matches_whole_names_that_the_member_may_describe)
{
    struct world *w = world_new();
    struct member a = {.id = "a", .pattern = "t000[12]|t00"};
    w->caller.may_describe = all_but_topic_1;
    members_settle(w, &a, 1);
    ck_assert_uint_eq(a.owned, 0);
    world_set_topic(w, 1, 1);
    world_set_topic(w, 2, 1);
    members_settle(w, &a, 1);
    ck_assert_uint_eq(a.owned, 0x100000000);
    w->caller.may_describe = NULL;
    for (int i = 0; i < 2; i++) {
        toy_wait(&w->toy, 30000);
        members_settle(w, &a, 1);
    }
    ck_assert_uint_eq(a.owned, 0x100010000);
    toy_judge(&w->toy);
    w->caller.may_describe = all_but_topic_1;
    w->caller.roles_hash = 1; /* a new login does not wait for the periodic scan */
    members_settle(w, &a, 1);
    ck_assert_uint_eq(a.owned, 0x100000000);
    a.pattern = "";
    members_settle(w, &a, 1);
    ck_assert_uint_eq(a.owned, 0);
    world_free(w);
}
END_TEST

START_TEST(costly_pattern__is_resolved_in_slices)
{
    struct world *w = world_new();
    struct member a = {.id = "a", .pattern = "x{1000}|t.*"};
    int beats = 0;
    for (size_t t = 0; t < WORLD_TOPICS_MAX; t++)
        world_set_topic(w, t, 1);
    for (; a.assigned == 0 && beats < 100; beats++) {
        ck_assert_int_eq(member_beat(w, &a), KW_NONE);
        group_shard_metadata_changed(w->toy.shard);
    }
    ck_assert_int_gt(beats, 1);
    ck_assert_int_eq(w->last.assignment->topic_partitions_count, WORLD_TOPICS_MAX);
    world_free(w);
}
END_TEST

static int fetch_error(struct world *w, const char *member_id, int32_t epoch)
{
    struct kw_offset_fetch_request_group req = {
        .group_id = KW_STR("g"), .member_id = kw_str_of(member_id), .member_epoch = epoch};
    struct kw_offset_fetch_response_group resp;
    ck_assert_int_eq(group_shard_fetch(w->toy.shard, &req, false, &w->arena, &resp), 0);
    return resp.error_code;
}

START_TEST(old_epoch__commits_only_what_it_has_owned_since)
{
    struct world *w = world_new();
    struct member a = {.id = "a"};
    const struct member nobody = {0};
    members_settle(w, &a, 1);
    world_set_topic(w, 0, 5);
    members_settle(w, &a, 1);
    toy_take_over(&w->toy);
    ck_assert_int_eq(member_commit(w, &a, a.epoch, 4, 9), KW_NONE);
    ck_assert_int_eq(member_commit(w, &a, a.epoch - 1, 3, 10), KW_NONE);
    ck_assert_int_eq(member_commit(w, &a, a.epoch - 1, 3, -8), KW_NONE);
    ck_assert_int_eq(member_commit(w, &a, a.epoch - 1, 4, 9), KW_STALE_MEMBER_EPOCH);
    ck_assert_int_eq(member_commit(w, &a, a.epoch - 1, 4, -8), KW_ILLEGAL_GENERATION);
    ck_assert_int_eq(member_commit(w, &a, a.epoch + 1, 0, 9), KW_STALE_MEMBER_EPOCH);
    ck_assert_int_eq(member_commit(w, &a, a.epoch, 0, 8), KW_UNSUPPORTED_VERSION);
    ck_assert_int_eq(member_commit(w, &nobody, -1, 0, 9), KW_UNKNOWN_MEMBER_ID);
    ck_assert_int_eq(member_commit(w, &nobody, -1, 0, -8), KW_NONE);
    ck_assert_int_eq(fetch_error(w, NULL, -1), KW_NONE);
    ck_assert_int_eq(fetch_error(w, "a", a.epoch), KW_NONE);
    ck_assert_int_eq(fetch_error(w, "a", a.epoch - 1), KW_STALE_MEMBER_EPOCH);
    ck_assert_int_eq(fetch_error(w, "b", a.epoch), KW_UNKNOWN_MEMBER_ID);
    world_free(w);
}
END_TEST

START_TEST(offsets__expire_from_when_the_last_member_left)
{
    struct world *w = world_new();
    struct member a = {.id = "a", .pattern = "t.*"};
    w->toy.options.offset_retention_ms = 10000;
    w->toy.options.expiry_interval_ms = 1000;
    toy_take_over(&w->toy);
    members_settle(w, &a, 1);
    ck_assert_int_eq(member_commit(w, &a, a.epoch, 0, 9), KW_NONE);
    toy_wait(&w->toy, 30000);
    ck_assert_int_eq(member_beat_at(w, &a, -1), KW_NONE);
    toy_take_over(&w->toy);
    toy_wait(&w->toy, 9000);
    ck_assert_int_eq(toy_fetch(&w->toy, "g", "t0000", 0), 7);
    toy_wait(&w->toy, 2000);
    ck_assert_str_eq(world_state(w), "none");
    toy_compact(&w->toy);
    ck_assert_uint_eq(w->toy.log_count, 0);
    world_free(w);
}
END_TEST

START_TEST(delete__needs_an_empty_group)
{
    struct world *w = world_new();
    struct member a = {.id = "a"};
    struct coord_effects fx;
    members_settle(w, &a, 1);
    ck_assert_int_eq(member_commit(w, &a, a.epoch, 0, 9), KW_NONE);
    coord_effects_init(&fx);
    ck_assert_int_eq(group_shard_delete(w->toy.shard, KW_STR("g"), &fx), KW_NON_EMPTY_GROUP);
    ck_assert_int_eq(member_beat_at(w, &a, -1), KW_NONE);
    ck_assert_int_eq(group_shard_delete(w->toy.shard, KW_STR("g"), &fx), KW_NONE);
    toy_run(&w->toy, &fx);
    ck_assert_str_eq(world_state(w), "none");
    world_free(w);
}
END_TEST

static void random_step(struct world *w, struct member *m, struct kb_prng *prng)
{
    struct member before = *m;
    uint64_t dice = kb_prng_range(prng, 0, 19);
    if (dice == 0) {
        m->topics = (unsigned)kb_prng_range(prng, 1, 15);
    } else if (dice == 1) {
        size_t topic = kb_prng_range(prng, 0, 3);
        world_set_topic(w, topic, w->partitions[topic] < 16 ? w->partitions[topic] + 1 : 0);
    } else if (dice == 2) {
        toy_compact(&w->toy);
        toy_judge(&w->toy);
        toy_take_over(&w->toy);
    } else if (dice == 3 && m->epoch > 0) {
        ck_assert_int_eq(member_beat_at(w, m, m->instance != NULL ? -2 : -1), KW_NONE);
        m->id[1] = m->id[1] == '1' ? '2' : '1';
        m->epoch = 0;
        m->owned = m->assigned = 0;
    } else if (dice < 8) {
        m->owned = m->assigned;
    } else {
        ck_assert_int_eq(member_beat(w, m), KW_NONE);
        m->owned |= m->assigned;
        if (dice < 11)
            *m = before; /* the response is lost */
    }
}

START_TEST(random_members__never_share_a_partition)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *w = world_new();
        struct member m[] = {{.id = "a"},
                             {.id = "b", .instance = "b"},
                             {.id = "c", .assignor = "range"},
                             {.id = "d", .assignor = "uniform", .pattern = "t000[23]"}};
        struct kb_prng prng;
        kb_prng_init(&prng, seed);
        for (int step = 0; step < 500; step++) {
            random_step(w, &m[kb_prng_range(&prng, 0, 3)], &prng);
            toy_wait(&w->toy, 30);
            ck_assert_uint_eq((m[0].owned & m[1].owned) | (m[2].owned & m[3].owned) |
                                  ((m[0].owned | m[1].owned) & (m[2].owned | m[3].owned)),
                              0);
        }
        members_settle(w, m, 4);
        world_free(w);
    }
}
END_TEST

UNIT_MAIN("groups_consumer", partition__moves_only_after_its_owner_lets_go,
          stable_group__writes_nothing_and_slows_down,
          assignment__is_repeated_until_it_is_acknowledged,
          previous_epoch__is_accepted_after_a_lost_response, bad_requests__change_nothing,
          limits__refuse_growth_and_spare_the_members, timeouts__remove_slow_and_silent_members,
          assignment_interval__batches_joins, read_only_log__keeps_sessions_alive,
          static_member__returns_without_a_rebalance,
          topic_changes__reach_the_group_also_across_a_load,
          pattern__matches_whole_names_that_the_member_may_describe,
          costly_pattern__is_resolved_in_slices, old_epoch__commits_only_what_it_has_owned_since,
          offsets__expire_from_when_the_last_member_left, delete__needs_an_empty_group,
          random_members__never_share_a_partition)
