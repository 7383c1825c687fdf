/* The topologies of streams groups, and the sticky assignor. */
#include "coordinator/groups/streams/assignor.h"
#include "proto/base/prng.h"
#include "tests/unit/groups/streams_toy.h"
#include "tests/unit/unit.h"

static int16_t first_index;
static struct kw_streams_group_heartbeat_request_copartition join_both = {
    .source_topics = &first_index,
    .source_topics_count = 1,
    .repartition_source_topics = &first_index,
    .repartition_source_topics_count = 1};

/* Subtopology "1" joins its repartition topic with topic 3. */
static void add_join(struct app *a, int32_t partitions)
{
    a->subtopologies[1].source_topics_count = 1;
    a->subtopologies[1].copartition_groups = &join_both;
    a->subtopologies[1].copartition_groups_count = 1;
    world_set_topic(a->w, 3, partitions);
    world_set_topic(a->w, 1, 0);
    world_set_topic(a->w, 2, 0);
}

START_TEST(internal_topics__are_requested_until_they_exist)
{
    struct app *a = app_new();
    struct thread t = {"a"};
    for (size_t topic = 0; topic < 3; topic++)
        world_set_topic(a->w, topic, 0);
    a->changelog.replication_factor = 2;
    a->changelog.topic_configs = &(struct kw_streams_group_heartbeat_request_pair){
        KW_STR("cleanup.policy"), KW_STR("compact")};
    a->changelog.topic_configs_count = 1;
    ck_assert_int_eq(thread_beat(a, &t), KW_NONE);
    ck_assert_str_eq(app_status(a, STREAMS_MISSING_SOURCE_TOPICS),
                     "Source topics t0000 are missing.");
    ck_assert_int_eq(a->last.response.heartbeat_interval_ms, 5000);
    ck_assert_int_eq(a->last.missing_count, 0);
    ck_assert_int_eq(app_describe(a).topology->subtopologies_count, 2);
    world_set_topic(a->w, 0, 4);
    ck_assert_int_eq(thread_beat(a, &t), KW_NONE);
    ck_assert_str_eq(app_status(a, STREAMS_MISSING_INTERNAL_TOPICS),
                     "Internal topics are missing: t0001, t0002");
    ck_assert_int_eq(a->last.missing_count, 2);
    ck_assert_int_eq(a->last.missing[1].partitions, 4);
    ck_assert_int_eq(a->last.missing[1].replication_factor, 2);
    ck_assert_str_eq(a->last.missing[1].topic_configs->value.data, "compact");
    ck_assert_str_eq(world_state(a->w), "streams NotReady");
    world_set_topic(a->w, 1, 4);
    world_set_topic(a->w, 2, 4);
    threads_settle(a, &t, 1);
    ck_assert_uint_eq(t.owned, ALL_TASKS);
    ck_assert_int_eq(a->last.missing_count, 0);
    app_free(a);
}
END_TEST

START_TEST(grown_source__stops_the_group_until_its_internal_topics_match)
{
    struct app *a = app_new();
    struct thread t = {"a"};
    threads_settle(a, &t, 1);
    world_set_topic(a->w, 0, 5);
    toy_take_over(&a->w->toy);
    ck_assert_int_eq(thread_beat(a, &t), KW_NONE);
    ck_assert_ptr_nonnull(
        strstr(app_status(a, STREAMS_INCORRECTLY_PARTITIONED_TOPICS), "expected 5, found 4"));
    ck_assert_uint_eq(t.assigned, 0);
    world_set_topic(a->w, 1, 5);
    world_set_topic(a->w, 2, 5);
    threads_settle(a, &t, 1);
    ck_assert_uint_eq(t.owned, 0x1f001f);
    app_free(a);
}
END_TEST

START_TEST(copartitioning__sizes_flexible_topics_and_checks_the_others)
{
    for (int32_t fixed = 0; fixed <= 6; fixed += 3) {
        struct app *a = app_new();
        add_join(a, 6);
        a->repartition.partitions = fixed;
        ck_assert_int_eq(thread_beat(a, &(struct thread){"a"}), KW_NONE);
        if (fixed == 3)
            ck_assert_str_eq(app_status(a, STREAMS_INCORRECTLY_PARTITIONED_TOPICS),
                             "Number of partitions [3] of repartition topic [t0001] doesn't match "
                             "number of partitions [6] of the source topic.");
        ck_assert_int_eq(a->last.missing_count, fixed == 3 ? 0 : 2);
        for (int32_t i = 0; i < a->last.missing_count; i++)
            ck_assert_int_eq(a->last.missing[i].partitions, 6);
        app_free(a);
    }
}
END_TEST

START_TEST(joined_sources__need_equal_sizes)
{
    struct app *a = app_new();
    int16_t both[] = {0, 1};
    a->subtopologies[0].source_topics_count = 2;
    a->subtopologies[0].copartition_groups =
        &(struct kw_streams_group_heartbeat_request_copartition){both, 2};
    a->subtopologies[0].copartition_groups_count = 1;
    world_set_topic(a->w, 3, 2);
    ck_assert_int_eq(thread_beat(a, &(struct thread){"a"}), KW_NONE);
    ck_assert_ptr_nonnull(
        strstr(app_status(a, STREAMS_INCORRECTLY_PARTITIONED_TOPICS), "t0000=4, t0003=2"));
    app_free(a);
}
END_TEST

static enum kw_error spoil(struct app *a, int how)
{
    static struct kw_streams_group_heartbeat_request_pair nul = {{"a\0b", 3}, {"", 0}};
    struct kw_streams_group_heartbeat_request_subtopology *s = a->subtopologies;
    switch (how) {
    case 0:
        a->changelog.partitions = 4;
        break;
    case 1:
        a->repartition.partitions = -1;
        break;
    case 2:
        s[1].subtopology_id = s[0].subtopology_id;
        break;
    case 3:
        s[0].source_topics_count = 0;
        break;
    case 4:
        s[0].repartition_sink_topics_count = 0;
        break;
    case 5: /* a repartition topic that only its own reader writes */
        s[1].repartition_sink_topics = s[0].repartition_sink_topics;
        s[1].repartition_sink_topics_count = 1;
        s[0].repartition_sink_topics_count = 0;
        break;
    case 6:
        s[0].copartition_groups = &join_both;
        s[0].copartition_groups_count = 1;
        break;
    case 7:
        a->changelog.topic_configs = &nul;
        a->changelog.topic_configs_count = 1;
        break;
    case 8:
        a->topology.epoch = -1;
        return KW_STREAMS_INVALID_TOPOLOGY_EPOCH;
    default:
        s[0].source_topic_regex = a->sources;
        s[0].source_topic_regex_count = 1;
        return KW_INVALID_REQUEST;
    }
    return KW_STREAMS_INVALID_TOPOLOGY;
}

START_TEST(invalid_topology__changes_nothing)
{
    for (int how = 0; how < 10; how++) {
        struct app *a = app_new();
        enum kw_error expected = spoil(a, how);
        ck_assert_int_eq(thread_beat(a, &(struct thread){"a"}), expected);
        ck_assert_int_gt(a->last.response.error_message.size, 0);
        ck_assert_str_eq(world_state(a->w), "none");
        ck_assert_uint_eq(a->w->toy.log_count, 0);
        app_free(a);
    }
}
END_TEST

START_TEST(topology__changes_only_in_an_empty_group)
{
    struct app *a = app_new();
    struct thread t[] = {{"a"}, {"b"}, {"c"}};
    a->topology.epoch = 1;
    threads_settle(a, t, 1);
    a->subtopologies[2] = a->subtopologies[0];
    a->topology.subtopologies++; /* the same in another order */
    threads_settle(a, t, 2);
    a->topology = (struct kw_streams_group_heartbeat_request_topology){1, a->subtopologies, 1};
    ck_assert_int_eq(thread_beat(a, &t[2]), KW_INVALID_REQUEST);
    a->topology.epoch = 0;
    ck_assert_int_eq(thread_beat(a, &t[2]), KW_NONE);
    ck_assert_ptr_nonnull(app_status(a, STREAMS_STALE_TOPOLOGY));
    toy_wait(&a->w->toy, 50000);
    a->topology.epoch = 1;
    t[2] = (struct thread){"c"};
    threads_settle(a, &t[2], 1);
    ck_assert_uint_eq(t[2].owned, 0xf);
    app_free(a);
}
END_TEST

/* ---- the assignor ---- */

enum { TASKS_MAX = 40, MEMBERS_MAX = 9, COPIES_MAX = 3 };

struct example {
    struct streams_problem p;
    bool is_stateful[TASKS_MAX];
    uint32_t process_of[MEMBERS_MAX];
    struct streams_claim claims[TASKS_MAX * COPIES_MAX];
    uint32_t owners[TASKS_MAX * COPIES_MAX];
};

/* Returns the number of active tasks of the member. */
static uint32_t check_result(const struct streams_problem *p, uint32_t member)
{
    uint32_t active = 0;
    for (uint32_t task = 0; task < p->tasks_count; task++) {
        const uint32_t *owners = &p->owners[(size_t)task * (1 + p->standbys)];
        unsigned processes = 0;
        for (uint32_t i = 0; i <= p->standbys; i++)
            processes |= owners[i] != STREAMS_NOBODY ? 1U << p->process_of[owners[i]] : 0;
        ck_assert_int_eq(__builtin_popcount(processes), p->is_stateful[task] ? 1 + p->standbys : 1);
        active += owners[0] == member;
    }
    ck_assert_uint_le(active - p->tasks_count / p->members_count, 1);
    return active;
}

/* Claims from the result, as the next rebalance has them. */
static void claim_result(struct streams_problem *p)
{
    p->claims_count = 0;
    for (uint32_t i = 0; i < p->tasks_count * (1 + p->standbys); i++) {
        if (p->owners[i] != STREAMS_NOBODY)
            p->claims[p->claims_count++] = (struct streams_claim){
                i % (1 + p->standbys) == 0 ? STREAMS_WAS_ACTIVE : STREAMS_WAS_STANDBY,
                i / (1 + p->standbys), p->owners[i]};
    }
}

START_TEST(assignor__balances_and_moves_only_what_a_new_member_gets)
{
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct example e = {.p = {.is_stateful = e.is_stateful,
                                  .process_of = e.process_of,
                                  .claims = e.claims,
                                  .owners = e.owners}};
        uint32_t before[TASKS_MAX] = {0};
        struct kb_prng prng;
        kb_prng_init(&prng, seed);
        e.p.tasks_count = (uint32_t)kb_prng_range(&prng, 0, TASKS_MAX);
        for (uint32_t task = 0; task < e.p.tasks_count; task++)
            e.is_stateful[task] = kb_prng_range(&prng, 0, 2) > 0;
        for (uint32_t member = 0; member < MEMBERS_MAX; member++) {
            if (member > 0)
                e.process_of[member] = e.process_of[member - 1] +
                                       (uint32_t)kb_prng_range(&prng, 0, 1);
            e.p.members_count = member + 1;
            e.p.standbys = e.process_of[member] < seed % 3 ? e.process_of[member] : seed % 3;
            streams_assign(&e.p);
            for (uint32_t other = 0; other <= member; other++)
                (void)check_result(&e.p, other);
            for (uint32_t task = 0; task < e.p.tasks_count; task++) {
                uint32_t owner = e.owners[(size_t)task * (1 + e.p.standbys)];
                ck_assert(owner == member || owner == before[task]);
                before[task] = owner;
            }
            claim_result(&e.p);
        }
    }
}
END_TEST

UNIT_MAIN("groups_topology", internal_topics__are_requested_until_they_exist,
          grown_source__stops_the_group_until_its_internal_topics_match,
          copartitioning__sizes_flexible_topics_and_checks_the_others,
          joined_sources__need_equal_sizes, invalid_topology__changes_nothing,
          topology__changes_only_in_an_empty_group,
          assignor__balances_and_moves_only_what_a_new_member_gets)
