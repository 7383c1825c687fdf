/* A broker forwards a request, loses the response and sends the request again (rule 6.12). */
#include "coordinator/metadata/image_private.h"
#include "tests/unit/api/calls.h"

enum { WAITING = -1000 };

struct stage {
    struct scenario s;
    int32_t controller, broker; /* node ids */
    int error;                  /* of the forwarded request */
};

static void ignore(void *arg, const void *response)
{
}

static const struct meta_topic *topic_t(struct stage *g)
{
    return meta_image_topic(call_node(&g->s, g->controller)->image, "t");
}

static void create(struct stage *g)
{
    ck_assert_int_eq(call_run(&g->s, (struct call){.api = KW_API_CREATE_TOPICS,
                                                   .broker = g->controller,
                                                   .topic = "t",
                                                   .leader = g->controller}),
                     KW_NONE);
}

static void begin(struct stage *g)
{
    scenario_start(&g->s, 1);
    g->controller = sim_cluster_controller(g->s.cluster) + 1;
    g->broker = g->controller % 3 + 1;
    g->error = WAITING;
    create(g);
    sim_client_set_version(g->s.client, KW_API_DELETE_TOPICS, 5);
    sim_client_set_version(g->s.second, KW_API_DELETE_TOPICS, 5);
    sim_client_refresh(g->s.second);
    scenario_run_for(&g->s, 200);
}

/* The controller gets the request, and the broker hears nothing of it any more. */
static void forward(struct stage *g, int16_t api_key, const void *request, sim_answer_fn *read)
{
    sim_net_cut(sim_cluster_host(g->s.cluster, (uint32_t)g->controller - 1),
                sim_cluster_host(g->s.cluster, (uint32_t)g->broker - 1));
    scenario_ask(&g->s, g->broker, api_key, request, read, g);
    scenario_run_for(&g->s, 100);
    ck_assert_int_eq(g->error, WAITING);
}

static void reconnect(struct stage *g)
{
    struct sim_host *controller = sim_cluster_host(g->s.cluster, (uint32_t)g->controller - 1);
    struct sim_host *broker = sim_cluster_host(g->s.cluster, (uint32_t)g->broker - 1);
    sim_net_reset(controller, broker);
    sim_net_heal(controller, broker);
    for (int i = 0; i < 100 && g->error == WAITING; i++)
        scenario_run_for(&g->s, 50);
}

static struct kw_str name = {"t", 1};
static const struct kw_delete_topics_request deletion = {
    .topic_names = &name, .topic_names_count = 1, .timeout_ms = 20000};

static void on_deleted(void *arg, const void *response)
{
    const struct kw_delete_topics_response *rs = response;
    ((struct stage *)arg)->error = rs != NULL ? rs->responses[0].error_code : -1;
}

START_TEST(delete_topics__spares_a_topic_that_was_created_in_between)
{
    struct stage g;
    begin(&g);
    forward(&g, KW_API_DELETE_TOPICS, &deletion, on_deleted);
    ck_assert_ptr_null(topic_t(&g));
    create(&g);
    reconnect(&g);
    ck_assert_ptr_nonnull(topic_t(&g));
    ck_assert_int_eq(g.error, KW_REQUEST_TIMED_OUT);
    scenario_end(&g.s);
}
END_TEST

static void on_altered(void *arg, const void *response)
{
    const struct kw_incremental_alter_configs_response *rs = response;
    ((struct stage *)arg)->error = rs != NULL ? rs->responses[0].error_code : -1;
}

START_TEST(alter_configs__is_repeated_only_for_the_same_topic)
{
    struct kw_incremental_alter_configs_request_config config = {.name = KW_STR("retention.ms"),
                                                                 .value = KW_STR("1")};
    struct kw_incremental_alter_configs_request_resource resource = {
        .resource_type = META_RESOURCE_TOPIC,
        .resource_name = name,
        .configs = &config,
        .configs_count = 1};
    struct kw_incremental_alter_configs_request rq = {.resources = &resource, .resources_count = 1};
    for (int recreated = 0; recreated < 2; recreated++) {
        struct stage g;
        begin(&g);
        forward(&g, KW_API_INCREMENTAL_ALTER_CONFIGS, &rq, on_altered);
        if (recreated) {
            ck_assert(
                scenario_call(&g.s, g.controller, KW_API_DELETE_TOPICS, &deletion, ignore, NULL));
            create(&g);
        }
        reconnect(&g);
        ck_assert_int_eq(g.error, recreated ? KW_REQUEST_TIMED_OUT : KW_NONE);
        ck_assert_int_eq(meta_configs_get(&topic_t(&g)->configs, "retention.ms") == NULL,
                         recreated);
        scenario_end(&g.s);
    }
}
END_TEST

static void on_acl_created(void *arg, const void *response)
{
    const struct kw_create_acls_response *rs = response;
    ((struct stage *)arg)->error = rs != NULL ? rs->results[0].error_code : -1;
}

START_TEST(create_acls__does_not_bring_back_what_was_deleted_in_between)
{
    struct kw_create_acls_request_creation acl = {.resource_type = KW_ACL_GROUP,
                                                  .resource_name = name,
                                                  .resource_pattern_type = KW_ACL_LITERAL,
                                                  .principal = KW_STR("User:a"),
                                                  .host = KW_STR("*"),
                                                  .operation = KW_ACL_READ,
                                                  .permission_type = KW_ACL_ALLOW};
    struct kw_delete_acls_request_filter all = {
        .resource_type_filter = 1, .pattern_type_filter = 1, .operation = 1, .permission_type = 1};
    struct kw_create_acls_request creation = {.creations = &acl, .creations_count = 1};
    struct kw_delete_acls_request removal = {.filters = &all, .filters_count = 1};
    struct stage g;
    begin(&g);
    for (int32_t id = 1; id <= 3; id++)
        call_node(&g.s, id)->config.acl_mode = NODE_ACL_ALLOW_BY_DEFAULT;
    forward(&g, KW_API_CREATE_ACLS, &creation, on_acl_created);
    ck_assert_uint_eq(call_node(&g.s, g.controller)->image->acls.count, 1);
    ck_assert(scenario_call(&g.s, g.controller, KW_API_DELETE_ACLS, &removal, ignore, NULL));
    reconnect(&g);
    ck_assert_uint_eq(call_node(&g.s, g.controller)->image->acls.count, 0);
    ck_assert_int_eq(g.error, KW_REQUEST_TIMED_OUT);
    scenario_end(&g.s);
}
END_TEST

UNIT_MAIN("api_repeats", delete_topics__spares_a_topic_that_was_created_in_between,
          alter_configs__is_repeated_only_for_the_same_topic,
          create_acls__does_not_bring_back_what_was_deleted_in_between)
