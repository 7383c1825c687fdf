/* Configs of TLS stores, with a checker that the test plays; and internal.segment.bytes. */
#include "broker/api/stores.h"
#include "broker/node/base/defaults.h"
#include "tests/unit/api/direct.h"

enum { BROKER = META_RESOURCE_BROKER, TOPIC = META_RESOURCE_TOPIC };
#define PASSWORD "listener.name.client.ssl.keystore.password"

static struct {
    int checks;
    char password[32];
    api_stores_checked_fn *fn; /* NULL: none is in progress */
    void *arg;
} checker;

static void *check(void *owner, const char *listener, const struct meta_store_values *values,
                   api_stores_checked_fn *fn, void *arg)
{
    const char *password = values->of[meta_store_key_find(PASSWORD, listener)];
    (void)snprintf(checker.password, sizeof(checker.password), "%s",
                   password != NULL ? password : "(none)");
    checker.checks++;
    checker.fn = fn;
    checker.arg = arg;
    return &checker;
}

static void cancel(void *in_progress)
{
    checker.fn = NULL;
}

/* The simulator connects in plaintext whatever the protocol says. */
static void secure(struct node_config *c)
{
    (void)kb_free(c->listeners[0].name);
    c->listeners[0].name = kb_strdup("CLIENT");
    c->listeners[0].protocol = NODE_SSL;
}

static struct direct_conn *begin(void (*adjust)(struct node_config *c))
{
    checker.checks = 0;
    api_stores_attach(direct_begin(adjust), &(struct api_store_checker){check, cancel, NULL});
    return direct_open("a", SIM_SOLO_PORT);
}

static int set_password(struct direct_conn *c, const char *value, const char *refusal)
{
    direct_send_config(c, BROKER, "1", PASSWORD, value);
    direct_run_for(100);
    ck_assert_ptr_null(c->response);
    checker.fn(checker.arg, refusal);
    return ((const struct kw_incremental_alter_configs_response *)direct_wait(c))
        ->responses[0]
        .error_code;
}

START_TEST(stores__are_tried_first_and_never_shown)
{
    struct direct_conn *c = begin(secure);
    ck_assert_int_eq(set_password(c, "wrong", "it does not open"), KW_INVALID_REQUEST);
    ck_assert_ptr_null(direct_describe(c, BROKER, "1", PASSWORD));
    ck_assert_int_eq(set_password(c, " s3cret ", NULL), KW_NONE);
    ck_assert_str_eq(checker.password, "s3cret");
    ck_assert_int_eq(checker.checks, 2);
    const struct kw_describe_configs_response_config *line = direct_describe(c, BROKER, "1",
                                                                             PASSWORD);
    ck_assert(line->is_sensitive);
    ck_assert_ptr_null(line->value.data);
    ck_assert_ptr_null(line->synonyms[0].value.data);
    ck_assert(direct_logged("value=[hidden]"));
    ck_assert(!direct_logged("s3cret"));

    /* AlterConfigs deletes what it does not name. */
    struct kw_alter_configs_request_resource nothing = {BROKER, KW_STR("1")};
    direct_send(c, KW_API_ALTER_CONFIGS, &(struct kw_alter_configs_request){&nothing, 1});
    direct_run_for(100);
    ck_assert_str_eq(checker.password, "(none)");
    ck_assert_ptr_nonnull(direct_describe(direct_open("a", SIM_SOLO_PORT), BROKER, "1", PASSWORD));
    direct_end();
    ck_assert(checker.fn == NULL); /* the end of the node has cancelled it */
}
END_TEST

START_TEST(stores__need_this_broker_and_one_of_its_listeners)
{
    static const char *const cases[][2] = {{"", PASSWORD},
                                           {"2", PASSWORD},
                                           {"1", "ssl.keystore.password"},
                                           {"1", "listener.name.other.ssl.keystore.password"},
                                           {"1", "listener.name.controller.ssl.keystore.password"},
                                           {"1", "listener.name.CLIENT.ssl.keystore.password"},
                                           {"1", "listener.name.client.ssl.client.auth"}};
    struct direct_conn *c = begin(secure);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        ck_assert_int_eq(direct_set(c, BROKER, cases[i][0], cases[i][1], "x"), KW_INVALID_REQUEST);
    ck_assert_int_eq(checker.checks, 0);
    direct_end();
}
END_TEST

static void secure_with_acls(struct node_config *c)
{
    secure(c);
    c->acl_mode = NODE_ACL_DENY_BY_DEFAULT;
}

START_TEST(stores__are_not_opened_without_permission)
{
    struct direct_conn *c = begin(secure_with_acls);
    ck_assert_int_eq(direct_set(c, BROKER, "1", PASSWORD, "x"), KW_CLUSTER_AUTHORIZATION_FAILED);
    ck_assert_int_eq(checker.checks, 0);
    direct_end();
}
END_TEST

static int create(struct direct_conn *c, const char *segment_bytes)
{
    struct kw_create_topics_request_config config = {KW_STR(META_INTERNAL_SEGMENT_BYTES),
                                                     kw_str_of(segment_bytes)};
    struct kw_create_topics_request_topic topic = {.name = KW_STR("t"),
                                                   .num_partitions = 1,
                                                   .replication_factor = 1,
                                                   .configs = &config,
                                                   .configs_count = segment_bytes != NULL};
    const struct kw_create_topics_response *r =
        direct_call(c, KW_API_CREATE_TOPICS,
                    &(struct kw_create_topics_request){
                        .topics = &topic, .topics_count = 1, .timeout_ms = 10000});
    return r->topics[0].error_code;
}

static int32_t segment_bytes(struct node *n)
{
    struct meta_log_config config;
    node_topic_log_config(n, &meta_image_topic(n->image, "t")->id, &config);
    return config.segment_bytes;
}

START_TEST(internal_segment_bytes__replaces_segment_bytes_while_it_is_set)
{
    struct node *n = direct_begin(NULL);
    struct direct_conn *c = direct_open("a", SIM_SOLO_PORT);
    ck_assert_int_eq(create(c, "0"), KW_INVALID_CONFIG);
    ck_assert_int_eq(create(c, "200"), KW_NONE);
    ck_assert_int_eq(direct_set(c, TOPIC, "t", "segment.bytes", "2000000"), KW_NONE);
    ck_assert_int_eq(segment_bytes(n), 200);
    ck_assert(kw_str_is(direct_describe(c, TOPIC, "t", META_INTERNAL_SEGMENT_BYTES)->value, "200"));
    ck_assert_int_eq(direct_set(c, TOPIC, "t", META_INTERNAL_SEGMENT_BYTES, NULL), KW_NONE);
    ck_assert_int_eq(segment_bytes(n), 2000000);
    ck_assert_ptr_null(direct_describe(c, TOPIC, "t", META_INTERNAL_SEGMENT_BYTES));
    direct_end();
}
END_TEST

UNIT_MAIN("store_configs", stores__are_tried_first_and_never_shown,
          stores__need_this_broker_and_one_of_its_listeners,
          stores__are_not_opened_without_permission,
          internal_segment_bytes__replaces_segment_bytes_while_it_is_set)
