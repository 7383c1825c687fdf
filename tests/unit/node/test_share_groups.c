/* Administration of a share group on three whole brokers: its offsets, and its deletion. */
#include "broker/node/coord/group.h"
#include "tests/unit/node/fleet.h"
#include "tests/unit/node/scenario.h"

#define GROUP KW_STR("workers")

static struct scenario s;
static int32_t coordinator;
static int16_t asked;
static struct result {
    bool done;
    int16_t error, item_error;
    int32_t count;
    int64_t offset, lag;
} last;

static void read_offsets(const struct kw_describe_share_group_offsets_response_group *g)
{
    last.error = g->error_code;
    last.count = g->topics_count;
    if (g->topics_count > 0) {
        last.offset = g->topics[0].partitions[0].start_offset;
        last.lag = g->topics[0].partitions[0].lag;
    }
}

static void on_response(void *arg, const void *rs)
{
    const struct kw_alter_share_group_offsets_response *altered = rs;
    const struct kw_delete_share_group_offsets_response *deleted = rs;
    const struct kw_share_fetch_response *fetched = rs;
    const struct kw_delete_groups_response *groups = rs;
    last = (struct result){.done = true, .offset = -1};
    if (rs == NULL) {
        last.error = KW_NETWORK_EXCEPTION;
    } else if (asked == KW_API_FIND_COORDINATOR) {
        coordinator = ((const struct kw_find_coordinator_response *)rs)->node_id;
    } else if (asked == KW_API_SHARE_GROUP_HEARTBEAT) {
        last.error = ((const struct kw_share_group_heartbeat_response *)rs)->error_code;
    } else if (asked == KW_API_LIST_GROUPS) {
        last.count = ((const struct kw_list_groups_response *)rs)->groups_count;
    } else if (asked == KW_API_DESCRIBE_SHARE_GROUP_OFFSETS) {
        read_offsets(((const struct kw_describe_share_group_offsets_response *)rs)->groups);
    } else if (asked == KW_API_ALTER_SHARE_GROUP_OFFSETS) {
        last.error = altered->error_code;
        if (last.error == KW_NONE)
            last.item_error = altered->responses[0].partitions[0].error_code;
    } else if (asked == KW_API_DELETE_SHARE_GROUP_OFFSETS) {
        last.error = deleted->error_code;
        if (last.error == KW_NONE)
            last.item_error = deleted->responses[0].error_code;
    } else if (asked == KW_API_DELETE_GROUPS) {
        ck_assert_int_ne(groups->results[1].error_code, KW_NONE);
        last.error = groups->results[0].error_code;
    } else if (fetched->responses_count > 0 &&
               fetched->responses[0].partitions[0].acquired_records_count > 0) {
        last.offset = fetched->responses[0].partitions[0].acquired_records[0].first_offset;
        last.count = fetched->responses[0].partitions[0].acquired_records[0].delivery_count;
    }
}

static struct result call(int32_t broker, int16_t api_key, const void *request)
{
    asked = api_key;
    last.done = false;
    sim_client_call(s.client, broker, api_key, request, on_response, NULL);
    ck_assert(sim_world_run_until_flag(s.world, &last.done, 30000));
    return last;
}

static int heartbeat(int32_t epoch)
{
    struct kw_str topic = KW_STR("orders");
    struct kw_share_group_heartbeat_request rq = {.group_id = GROUP,
                                                  .member_id = KW_STR("member"),
                                                  .member_epoch = epoch,
                                                  .subscribed_topic_names = &topic,
                                                  .subscribed_topic_names_count = 1};
    return call(coordinator, KW_API_SHARE_GROUP_HEARTBEAT, &rq).error;
}

/* name NULL: all topics. */
static struct result offsets(const char *name)
{
    int32_t partition = 0;
    struct kw_describe_share_group_offsets_request_topic topic = {
        .topic_name = kw_str_of(name), .partitions = &partition, .partitions_count = 1};
    struct kw_describe_share_group_offsets_request_group group = {
        .group_id = GROUP, .topics = &topic, .topics_count = name != NULL ? 1 : -1};
    struct kw_describe_share_group_offsets_request rq = {.groups = &group, .groups_count = 1};
    return call(coordinator, KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, &rq);
}

static struct result alter(const char *name, int32_t index, int64_t offset)
{
    struct kw_alter_share_group_offsets_request_partition partition = {.partition_index = index,
                                                                       .start_offset = offset};
    struct kw_alter_share_group_offsets_request_topic topic = {
        .topic_name = kw_str_of(name), .partitions = &partition, .partitions_count = 1};
    struct kw_alter_share_group_offsets_request rq = {
        .group_id = GROUP, .topics = &topic, .topics_count = 1};
    return call(coordinator, KW_API_ALTER_SHARE_GROUP_OFFSETS, &rq);
}

static struct result delete_offsets(void)
{
    struct kw_delete_share_group_offsets_request_topic topic = {.topic_name = KW_STR("orders")};
    struct kw_delete_share_group_offsets_request rq = {
        .group_id = GROUP, .topics = &topic, .topics_count = 1};
    return call(coordinator, KW_API_DELETE_SHARE_GROUP_OFFSETS, &rq);
}

static int delete_group(void)
{
    struct kw_str names[] = {GROUP, GROUP};
    struct kw_delete_groups_request rq = {.groups_names = names, .groups_names_count = 2};
    return call(coordinator, KW_API_DELETE_GROUPS, &rq).error;
}

static int32_t listed(void)
{
    struct kw_str type = KW_STR("share");
    struct kw_list_groups_request rq = {.types_filter = &type, .types_filter_count = 1};
    return call(coordinator, KW_API_LIST_GROUPS, &rq).count;
}

static bool acquires(struct scenario *unused)
{
    struct kw_share_fetch_request_partition partition = {0};
    struct kw_share_fetch_request_topic topic = {.topic_id = sim_client_topic_id(s.client, 0),
                                                 .partitions = &partition,
                                                 .partitions_count = 1};
    struct kw_share_fetch_request rq = {.group_id = GROUP,
                                        .member_id = KW_STR("member"),
                                        .max_wait_ms = 200,
                                        .min_bytes = 1,
                                        .max_bytes = 10000,
                                        .max_records = 10,
                                        .batch_size = 10,
                                        .topics = &topic,
                                        .topics_count = 1};
    return call(scenario_leader(&s), KW_API_SHARE_FETCH, &rq).offset >= 0;
}

static bool has_coordinator(struct scenario *unused)
{
    struct kw_find_coordinator_request rq = {.key = GROUP};
    enum kw_error error = KW_NONE;
    (void)call(SIM_ANY_BROKER, KW_API_FIND_COORDINATOR, &rq);
    struct node *n = coordinator > 0 ? sim_cluster_node(s.cluster, (uint32_t)coordinator - 1)
                                     : NULL;
    return n != NULL && coord_find_writable(n, &coord_groups, GROUP, &error) != NULL;
}

static void begin(uint64_t seed)
{
    scenario_start(&s, seed);
    sim_client_set_version(s.client, KW_API_FIND_COORDINATOR, 3);
    sim_client_set_version(s.client, KW_API_LIST_GROUPS, 5);
    sim_client_set_version(s.client, KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, 1);
    scenario_until(&s, has_coordinator, 10000, "a coordinator");
    for (int i = 0; i < 5; i++)
        ck_assert_int_eq(scenario_produce(&s, "job"), KW_NONE);
}

START_TEST(offsets__change_only_in_an_empty_group)
{
    begin(1);
    ck_assert_int_eq(delete_offsets().error, KW_GROUP_ID_NOT_FOUND);
    ck_assert_int_eq(alter("orders", 0, 3).error, KW_NONE);
    ck_assert_int_eq(alter("orders", 1, 0).item_error, KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(alter("nothing", 0, 0).item_error, KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(alter("orders", 0, -2).item_error, KW_INVALID_REQUEST);
    ck_assert_int_eq(heartbeat(0), KW_NONE);
    ck_assert_int_eq(alter("orders", 0, 0).error, KW_NON_EMPTY_GROUP);
    ck_assert_int_eq(delete_offsets().error, KW_NON_EMPTY_GROUP);
    ck_assert_int_eq(delete_group(), KW_NON_EMPTY_GROUP);
    ck_assert(offsets("orders").offset == 3 && last.lag == 2);
    ck_assert(offsets("nothing").offset == -1 && last.lag == -1);
    ck_assert_int_eq(heartbeat(-1), KW_NONE);
    ck_assert(delete_offsets().error == KW_NONE && last.item_error == KW_NONE);
    ck_assert_int_eq(delete_offsets().item_error, KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert(offsets(NULL).count == 0 && last.error == KW_NONE);
    scenario_end(&s);
}
END_TEST

START_TEST(reset__reaches_a_leader_with_nothing_to_deliver)
{
    begin(2);
    for (int64_t offset = 3; offset >= 2; offset--) {
        ck_assert_int_eq(alter("orders", 0, offset).error, KW_NONE);
        scenario_until(&s, acquires, 3000, "records");
        ck_assert(last.offset == offset && last.count == 1);
    }
    scenario_end(&s);
}
END_TEST

START_TEST(delete__removes_the_delivery_state_too)
{
    begin(3);
    ck_assert_int_eq(alter("orders", 0, 1).error, KW_NONE);
    scenario_until(&s, acquires, 3000, "records");
    scenario_until(&s, scenario_whole, 10000, "full ISRs");
    int32_t first = coordinator;
    coordinator = first % 3 + 1;
    ck_assert_int_eq(delete_group(), KW_NOT_COORDINATOR);
    ck_assert_int_eq(alter("orders", 0, 4).error, KW_NOT_COORDINATOR);
    sim_cluster_kill(s.cluster, (uint32_t)first - 1, false);
    scenario_until(&s, has_coordinator, 20000, "a new coordinator");
    ck_assert_int_eq(listed(), 1);
    ck_assert_int_eq(offsets(NULL).offset, 1);
    ck_assert_int_eq(delete_group(), KW_NONE);
    ck_assert_int_eq(listed(), 0);
    scenario_run_for(&s, 35000); /* locks expire, which must not bring the state back */
    ck_assert(offsets(NULL).count == 0 && last.error == KW_NONE);
    scenario_end(&s);
}
END_TEST

START_TEST(requests__need_the_feature_level)
{
    static const struct sim_topics none = {0};
    static const char *const host = "node1";
    struct sim_client_options options = {.topics = &none,
                                         .bootstrap = &host,
                                         .bootstrap_count = 1,
                                         .port = SIM_SOLO_PORT,
                                         .request_timeout_ms = 3000};
    fleet_begin(4);
    fleet[2].features_withheld = 1U << META_FEATURE_SHARE;
    fleet_start("123");
    fleet_expect_cluster("123");
    s.world = fleet[1].solo.world;
    s.client = sim_client_new(sim_env_kb(sim_world_add_env(s.world, "client")), &options);
    coordinator = SIM_ANY_BROKER;
    ck_assert_int_eq(heartbeat(0), KW_UNSUPPORTED_VERSION);
    ck_assert_int_eq(offsets(NULL).error, KW_UNSUPPORTED_VERSION);
    ck_assert_int_eq(alter("orders", 0, 0).error, KW_UNSUPPORTED_VERSION);
    ck_assert_int_eq(delete_offsets().error, KW_UNSUPPORTED_VERSION);
    s.client = sim_client_free(s.client);
    fleet_end();
}
END_TEST

UNIT_MAIN("node_share_groups", offsets__change_only_in_an_empty_group,
          reset__reaches_a_leader_with_nothing_to_deliver, delete__removes_the_delivery_state_too,
          requests__need_the_feature_level)
