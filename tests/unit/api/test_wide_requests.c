/* A request that names very many partitions or groups is handled over many rounds of the loop. */
#include "tests/unit/api/calls.h"

enum { ITEMS = 10000, SLICES_MIN = 4 };

static void on_response(void *arg, const void *response)
{
    ck_assert_ptr_nonnull(response);
    *(bool *)arg = true;
}

struct probe {
    struct node *node;
    struct kb_timer *timer;
    int rounds;
};

/* The request's arena is charged from the decoding to the response. */
static bool in_progress(const struct probe *p)
{
    return p->node->flow.responses_.used_bytes > (size_t)ITEMS * 64;
}

static void on_round(void *arg)
{
    struct probe *p = arg;
    if (in_progress(p) && ++p->rounds < SLICES_MIN)
        kb_timer_arm(p->timer, 0);
}

/* A timer stands for everything else on the loop: it must get its turns during the request. */
static void expect_slices(int16_t api, int16_t version, const void *request)
{
    struct scenario s;
    bool done = false;
    scenario_start_nodes(&s, 1, 1);
    struct probe p = {.node = call_node(&s, 1)};
    p.node->config.memory_max_bytes = 256 << 20;
    p.timer = kb_timer_new(p.node->env, on_round, &p);
    sim_client_set_version(s.second, api, version);
    scenario_ask(&s, 1, api, request, on_response, &done);
    while (!done && !in_progress(&p))
        ck_assert(sim_world_step(s.world));
    on_round(&p);
    ck_assert(done || sim_world_run_until_flag(s.world, &done, 10000));
    ck_assert_int_eq(p.rounds, SLICES_MIN);
    /* Nothing leaks if the broker ends between two slices. */
    scenario_ask(&s, 1, api, request, on_response, &done);
    while (!in_progress(&p))
        ck_assert(sim_world_step(s.world));
    (void)kb_timer_free(p.timer);
    scenario_end(&s);
}

START_TEST(produce__in_slices)
{
    static struct kw_produce_request_partition items[ITEMS];
    struct kw_produce_request_topic topic = {
        .name = KW_STR("absent"), .partition_data = items, .partition_data_count = ITEMS};
    struct kw_produce_request rq = {.acks = 1, .topic_data = &topic, .topic_data_count = 1};
    expect_slices(KW_API_PRODUCE, 9, &rq);
}
END_TEST

START_TEST(fetch__in_slices)
{
    static struct kw_fetch_request_partition items[ITEMS];
    struct kw_fetch_request_topic topic = {
        .topic = KW_STR("absent"), .partitions = items, .partitions_count = ITEMS};
    struct kw_fetch_request rq;
    for (int i = 0; i < ITEMS; i++)
        items[i].partition = i;
    kw_fetch_request_init(&rq);
    rq.topics = &topic;
    rq.topics_count = 1;
    expect_slices(KW_API_FETCH, 12, &rq);
}
END_TEST

START_TEST(list_offsets__in_slices)
{
    static struct kw_list_offsets_request_partition items[ITEMS];
    struct kw_list_offsets_request_topic topic = {
        .name = KW_STR("absent"), .partitions = items, .partitions_count = ITEMS};
    struct kw_list_offsets_request rq = {.replica_id = -1, .topics = &topic, .topics_count = 1};
    for (int i = 0; i < ITEMS; i++)
        items[i].partition_index = i;
    expect_slices(KW_API_LIST_OFFSETS, 7, &rq);
}
END_TEST

START_TEST(delete_records__in_slices)
{
    static struct kw_delete_records_request_partition items[ITEMS];
    struct kw_delete_records_request_topic topic = {
        .name = KW_STR("orders"), .partitions = items, .partitions_count = ITEMS};
    struct kw_delete_records_request rq = {.topics = &topic, .topics_count = 1};
    expect_slices(KW_API_DELETE_RECORDS, 2, &rq);
}
END_TEST

START_TEST(describe_groups__in_slices)
{
    static struct kw_str items[ITEMS];
    struct kw_describe_groups_request rq = {.groups = items, .groups_count = ITEMS};
    expect_slices(KW_API_DESCRIBE_GROUPS, 5, &rq);
}
END_TEST

static void expect_list_refused(void *arg, const void *response)
{
    const struct kw_list_groups_response *r = response;
    ck_assert_int_eq(r->error_code, KW_INVALID_REQUEST);
}

static void expect_last_refused(void *arg, const void *response)
{
    const struct kw_describe_configs_response *r = response;
    ck_assert_int_eq(r->results[0].error_code, KW_NONE);
    ck_assert_int_eq(r->results[1].error_code, KW_INVALID_REQUEST);
}

/* Each entry of these filters is compared with every group or config. */
START_TEST(filters__are_limited)
{
    enum { KEYS_MAX = 250000 };
    static struct kw_str items[KEYS_MAX];
    struct scenario s;
    struct kw_list_groups_request list = {.states_filter = items, .states_filter_count = 101};
    struct kw_describe_configs_request_resource resources[2];
    struct kw_describe_configs_request describe = {.resources = resources, .resources_count = 2};
    for (int i = 0; i < 2; i++)
        resources[i] = (struct kw_describe_configs_request_resource){
            .resource_type = META_RESOURCE_TOPIC,
            .resource_name = KW_STR("orders"),
            .configuration_keys = items,
            .configuration_keys_count = i == 0 ? 1 : KEYS_MAX};
    scenario_start_nodes(&s, 1, 1);
    sim_client_set_version(s.client, KW_API_LIST_GROUPS, 4);
    sim_client_set_version(s.client, KW_API_DESCRIBE_CONFIGS, 4);
    ck_assert(scenario_call(&s, 1, KW_API_LIST_GROUPS, &list, expect_list_refused, NULL));
    ck_assert(scenario_call(&s, 1, KW_API_DESCRIBE_CONFIGS, &describe, expect_last_refused, NULL));
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("wide_requests", produce__in_slices, fetch__in_slices, list_offsets__in_slices,
          delete_records__in_slices, describe_groups__in_slices, filters__are_limited)
