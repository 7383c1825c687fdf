/* Authorization on whole brokers that restart, or whose settings and releases differ. The results
 * of each API are checked in tests/security. */
#include <stdio.h>

#include "broker/api/api.h"
#include "broker/node/base/state.h"
#include "broker/features/mirror/update.h"
#include "broker/node/request/authorize.h"
#include "broker/node/request/private.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/base/quote.h"
#include "proto/cluster/mirror.pb-c.h"
#include "proto/cluster/unpack.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/sim_solo.h"
#include "tests/unit/unit.h"

enum { PENDING = -100, CLOSED = -101, WAIT_MS = 20000 };
enum { CONTROLLER, BROKER }; /* nodes 1, the only voter, and 2 */

static struct member {
    struct sim_solo solo;
    struct sim_client *client; /* is User:ANONYMOUS */
    /* Read at each start. */
    enum node_acl_mode mode;
    const char *super_users;
} members[2];
static struct kb_buf audit;
static int result;

static void on_log(void *arg, enum kb_log_level level, const char *component, const char *text)
{
    if (strcmp(component, "audit") == 0)
        kb_buf_printf(&audit, "%s\n", text);
}

static int count_logged(const char *text)
{
    int count = 0;
    for (const char *at = (const char *)audit.data; at != NULL && (at = strstr(at, text)) != NULL;
         at++)
        count++;
    return count;
}

static void adjust(struct node_config *c)
{
    const struct member *m = &members[c->node_id - 1];
    c->observer = m == &members[BROKER];
    c->acl_mode = m->mode;
    c->super_users = m->super_users != NULL ? kb_strdup(m->super_users) : NULL;
}

static void run_for(uint64_t ms)
{
    sim_world_run_for(members[CONTROLLER].solo.world, ms);
}

static void begin(struct member controller, struct member broker)
{
    static const char *const hosts[] = {"node1", "node2"};
    static const struct sim_topics no_topics;
    struct sim_solo *first = &members[CONTROLLER].solo;
    members[CONTROLLER] = controller;
    members[BROKER] = broker;
    kb_log_set_sink(on_log, NULL, KB_LOG_INFO);
    sim_solo_init(first, 1, 1);
    first->apis = api_table(&first->apis_count);
    sim_solo_join(&members[BROKER].solo, first, 2);
    struct kb_env *env = sim_env_kb(sim_world_add_env(first->world, "client"));
    for (int i = CONTROLLER; i <= BROKER; i++) {
        members[i].solo.adjust = adjust;
        sim_solo_start(&members[i].solo);
        ck_assert(sim_solo_run_until(&members[i].solo, NODE_RUNNING, WAIT_MS));
        members[i].client =
            sim_client_new(env, &(struct sim_client_options){.topics = &no_topics,
                                                             .bootstrap = &hosts[i],
                                                             .bootstrap_count = 1,
                                                             .port = SIM_SOLO_PORT,
                                                             .request_timeout_ms = WAIT_MS});
    }
}

static void end(void)
{
    for (int i = BROKER; i >= CONTROLLER; i--) {
        (void)sim_client_free(members[i].client);
        sim_solo_release(&members[i].solo);
    }
    kb_log_set_sink(NULL, NULL, KB_LOG_ERROR);
    kb_buf_release(&audit);
}

static int await_result(void)
{
    for (int ms = 0; result == PENDING && ms < WAIT_MS; ms += 10)
        run_for(10);
    return result;
}

static void send_to(int member, int16_t api, const void *request, sim_answer_fn *read)
{
    result = PENDING;
    sim_client_call(members[member].client, SIM_ANY_BROKER, api, request, read, NULL);
}

static void on_topic(void *arg, const void *response)
{
    const struct kw_create_topics_response *r = response;
    result = r != NULL ? r->topics[0].error_code : CLOSED;
}

static void send_creation(int member, const char *name)
{
    struct kw_create_topics_request_topic topic = {
        .name = kw_str_of(name), .num_partitions = 1, .replication_factor = 1};
    struct kw_create_topics_request req = {
        .topics = &topic, .topics_count = 1, .timeout_ms = WAIT_MS};
    send_to(member, KW_API_CREATE_TOPICS, &req, on_topic);
}

static int create_topic(int member, const char *name)
{
    send_creation(member, name);
    return await_result();
}

static void on_acl(void *arg, const void *response)
{
    const struct kw_create_acls_response *r = response;
    result = r != NULL ? r->results[0].error_code : CLOSED;
}

static int create_acl_for(const char *principal, int8_t permission, const char *topic)
{
    struct kw_create_acls_request_creation acl = {.resource_type = KW_ACL_TOPIC,
                                                  .resource_name = kw_str_of(topic),
                                                  .resource_pattern_type = KW_ACL_LITERAL,
                                                  .principal = kw_str_of(principal),
                                                  .host = KW_STR("*"),
                                                  .operation = KW_ACL_ALL,
                                                  .permission_type = permission};
    send_to(CONTROLLER, KW_API_CREATE_ACLS,
            &(struct kw_create_acls_request){.creations = &acl, .creations_count = 1}, on_acl);
    return await_result();
}

static int create_acl(int8_t permission, const char *topic)
{
    return create_acl_for("User:*", permission, topic);
}

static void on_configs(void *arg, const void *response)
{
    const struct kw_describe_configs_response *r = response;
    result = r != NULL ? r->results[0].error_code : CLOSED;
}

static void send_describe(const char *topic)
{
    struct kw_describe_configs_request_resource r = {.resource_type = META_RESOURCE_TOPIC,
                                                     .resource_name = kw_str_of(topic)};
    send_to(BROKER, KW_API_DESCRIBE_CONFIGS,
            &(struct kw_describe_configs_request){.resources = &r, .resources_count = 1},
            on_configs);
}

START_TEST(restart__requests_wait_for_the_acls_that_the_broker_missed)
{
    const struct member lenient = {.mode = NODE_ACL_ALLOW_BY_DEFAULT};
    begin(lenient, lenient);
    ck_assert_int_eq(create_topic(BROKER, "secret"), KW_NONE);
    sim_solo_kill(&members[BROKER].solo);
    ck_assert_int_eq(create_acl(KW_ACL_DENY, "secret"), KW_NONE);
    sim_solo_kill(&members[CONTROLLER].solo);
    sim_solo_start(&members[BROKER].solo);
    run_for(1000);
    send_describe("secret");
    ck_assert_int_eq(await_result(), CLOSED);
    send_describe("secret");
    run_for(500);
    ck_assert_int_eq(result, PENDING);
    sim_solo_kill(&members[BROKER].solo); /* frees the waiting request */
    sim_solo_start(&members[BROKER].solo);
    run_for(1000);
    send_describe("secret");
    run_for(100);
    sim_solo_start(&members[CONTROLLER].solo);
    ck_assert_int_eq(await_result(), KW_TOPIC_AUTHORIZATION_FAILED);
    end();
}
END_TEST

START_TEST(forward__the_stricter_of_broker_and_controller_counts)
{
    const struct member strict = {.mode = NODE_ACL_DENY_BY_DEFAULT};
    const struct member open = {.mode = NODE_ACL_UNRESTRICTED};
    for (int i = 0; i < 2; i++) {
        begin(i == 0 ? strict : open, i == 0 ? open : strict);
        ck_assert_int_eq(create_topic(BROKER, "t"), KW_TOPIC_AUTHORIZATION_FAILED);
        ck_assert_int_eq(create_acl(KW_ACL_ALLOW, "t"),
                         i == 0 ? KW_CLUSTER_AUTHORIZATION_FAILED : KW_SECURITY_DISABLED);
        ck_assert_uint_eq(meta_image_topics_count(members[CONTROLLER].solo.node->image), 0);
        end();
    }
}
END_TEST

START_TEST(forward__a_denied_role_is_never_ignored)
{
    begin((struct member){.mode = NODE_ACL_ALLOW_BY_DEFAULT},
          (struct member){.mode = NODE_ACL_DENY_BY_DEFAULT});
    ck_assert_int_eq(create_acl(KW_ACL_ALLOW, "*"), KW_NONE);
    ck_assert_int_eq(create_acl_for("Role:guest", KW_ACL_DENY, "secret"), KW_NONE);
    ck_assert_int_eq(create_topic(BROKER, "first"), KW_NONE);
    struct node_client *c = TAILQ_FIRST(&members[BROKER].solo.node->clients->clients);
    node_client_set_user(c, "a", "Role:staff\nRole:guest\n");
    ck_assert_int_eq(create_topic(BROKER, "secret"), KW_TOPIC_AUTHORIZATION_FAILED);
    /* Only the controller logs this. */
    ck_assert_int_eq(count_logged("reason=deny_acl"), 1);
    node_client_set_user(c, "a", "Role:staff\n");
    ck_assert_int_eq(create_topic(BROKER, "secret"), KW_NONE);
    end();
}
END_TEST

START_TEST(super_users__match_whole_entries)
{
    static const char *const supers[] = {"User:a", "User:CN=b, OU=c", "User:d"};
    static const char *const others[] = {"",          "User:",           "User:ab", "User:a ",
                                         "User:CN=b", "User:a ;;User:d", "user:a"};
    static char list[] = " User:a ;;User:d; User:CN=b, OU=c;";
    static const struct node n = {
        .config = {.acl_mode = NODE_ACL_DENY_BY_DEFAULT, .super_users = list}};
    for (size_t i = 0; i < sizeof(supers) / sizeof(supers[0]); i++)
        ck_assert_int_eq(node_acl_mode_of(&n, supers[i], NULL), NODE_ACL_UNRESTRICTED);
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        ck_assert_int_eq(node_acl_mode_of(&n, others[i], NULL), NODE_ACL_DENY_BY_DEFAULT);
}
END_TEST

START_TEST(audit__quotes_names_and_limits_denials)
{
    char name[1000] = "";
    begin((struct member){.mode = NODE_ACL_DENY_BY_DEFAULT, .super_users = "User:ANONYMOUS"},
          (struct member){.mode = NODE_ACL_DENY_BY_DEFAULT});
    ck_assert_int_eq(create_acl(KW_ACL_ALLOW, "a\"\n\x1b\\\xc2\x9b"), KW_NONE);
    ck_assert_int_eq(count_logged("event=create_acl principal=\"User:ANONYMOUS\" host=\""), 1);
    ck_assert_int_eq(count_logged(" name=\"a\\x22\\x0a\\x1b\\x5c\\xc2\\x9b\"\n"), 1);
    for (int i = 0; i < 500; i++) {
        (void)snprintf(name, sizeof(name), "t%d", i);
        send_describe(name);
    }
    run_for(2000);
    ck_assert_int_ge(count_logged("event=access_denied"), 100);
    ck_assert_int_le(count_logged("event=access_denied"), 300);
    for (int plain = 0; plain < 4; plain++) {
        memset(name, '\n', sizeof(name) - 1);
        memset(name, 'x', (size_t)plain);
        const char *quoted = KB_QUOTE(name);
        ck_assert_str_eq(quoted + strlen(quoted) - 8, "\\x0a...\"");
    }
    end();
}
END_TEST

static uint32_t listed_topics, hidden_topics;

static void on_mirror(void *arg, const void *response)
{
    const struct kb_view *body = response;
    Kvorum__MirrorResponse *r = kvorum__mirror_response__unpack(NULL, body->size, body->data);
    result = r->error;
    listed_topics = r->n_mirrors > 0 ? (uint32_t)r->mirrors[0]->n_topics : 0;
    hidden_topics = r->n_mirrors > 0 ? r->mirrors[0]->hidden_topics : 0;
    kvorum__mirror_response__free_unpacked(r, NULL);
}

static int ask_mirror(bool create)
{
    Kvorum__MirrorRequest req = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Status status = KVORUM__MIRROR_REQUEST__STATUS__INIT;
    Kvorum__MirrorSettings settings = KVORUM__MIRROR_SETTINGS__INIT;
    settings.source = kc_str("nowhere:9092");
    settings.source_cluster_id = kc_str("kafka");
    req.name = kc_str("old");
    req.action_case = create ? KVORUM__MIRROR_REQUEST__ACTION_CREATE
                             : KVORUM__MIRROR_REQUEST__ACTION_STATUS;
    if (create)
        req.create = &settings;
    else
        req.status = &status;
    send_to(BROKER, KW_API_KVORUM_MIRROR, &req, on_mirror);
    return await_result();
}

static void on_copied(void *arg, const Kvorum__MirrorUpdateResult *r)
{
    result = r->error;
}

static void add_copy(const char *name)
{
    static const struct kb_uuid source_id = {{1}};
    struct node *poller = members[CONTROLLER].solo.node;
    Kvorum__MirrorUpdate update = KVORUM__MIRROR_UPDATE__INIT;
    Kvorum__MirrorTopicUpdate item = KVORUM__MIRROR_TOPIC_UPDATE__INIT;
    Kvorum__MirrorTopicUpdate *items = &item;
    item.name = kc_str(name);
    item.has_source_topic_id = item.has_partitions = update.has_mirror_id = 1;
    item.source_topic_id = kc_uuid_field(&source_id);
    item.partitions = 1;
    update.mirror_id = meta_mirror_find(poller->image, "old")->id;
    update.topics = &items;
    update.n_topics = 1;
    result = PENDING;
    (void)node_mirror_update_send(node_root_task(poller), &update, on_copied, NULL);
    ck_assert_int_eq(await_result(), KW_NONE);
}

START_TEST(mirror__needs_the_cluster_and_hides_denied_topics)
{
    const struct member strict = {.mode = NODE_ACL_DENY_BY_DEFAULT};
    const struct member lenient = {.mode = NODE_ACL_ALLOW_BY_DEFAULT};
    begin(lenient, strict);
    ck_assert_int_eq(ask_mirror(true), KW_CLUSTER_AUTHORIZATION_FAILED);
    ck_assert_int_eq(ask_mirror(false), KW_CLUSTER_AUTHORIZATION_FAILED);
    ck_assert_int_eq(count_logged("event=create_mirror"), 0);
    end();
    begin(lenient, lenient);
    ck_assert_int_eq(ask_mirror(true), KW_NONE);
    ck_assert_int_eq(count_logged("event=create_mirror"), 1);
    add_copy("public");
    add_copy("secret");
    ck_assert_int_eq(create_acl(KW_ACL_DENY, "secret"), KW_NONE);
    run_for(500);
    ck_assert_int_eq(ask_mirror(false), KW_NONE);
    ck_assert_uint_eq(listed_topics, 1);
    ck_assert_uint_eq(hidden_topics, 1);
    end();
}
END_TEST

UNIT_MAIN("authorization", mirror__needs_the_cluster_and_hides_denied_topics,
          restart__requests_wait_for_the_acls_that_the_broker_missed,
          forward__the_stricter_of_broker_and_controller_counts,
          forward__a_denied_role_is_never_ignored, super_users__match_whole_entries,
          audit__quotes_names_and_limits_denials)
