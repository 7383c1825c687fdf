#include "tests/sim/sim_security.h"

#include <stdio.h>

#include "broker/node/base/state.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/access/quota.h"
#include "coordinator/metadata/access/scram.h"

enum {
    ENTRIES_MAX = 512,
    PAUSE_MS = 125,
    /* A broker forwards a request again after 50 ms at the earliest. The first copy may then still
     * arrive, after a deletion too, so only entries that were created faster are deleted. */
    SENT_ONCE_MS = 40,
    SCRAM_SHA_256 = 1,
};

enum kind { USER, ACL, QUOTA, GROUP_CONFIG, KINDS };
static const char GROUP_KEY[] = "share.auto.offset.reset";

struct entry {
    char name[16];
    enum kind kind;
    enum { UNKNOWN, PRESENT, ABSENT } state;
    bool deletable;
};

struct sim_security {
    struct sim_client *client;
    struct kb_timer *timer;
    struct entry entries[ENTRIES_MAX];
    size_t count;
    struct entry *current;
    bool deleting;
    bool stopped;
    uint64_t sent_ms;
};

void sim_security_configure(struct node_config *config)
{
    config->acl_mode = NODE_ACL_DENY_BY_DEFAULT;
    config->super_users = kb_strdup("User:ANONYMOUS");
}

static bool succeeded(const struct sim_security *s, const void *response)
{
    const struct kw_alter_user_scram_credentials_response *altered = response;
    const struct kw_delete_acls_response *deleted = response;
    const struct kw_create_acls_response *created = response;
    const struct kw_alter_client_quotas_response *quotas = response;
    const struct kw_incremental_alter_configs_response *configs = response;
    if (s->current->kind == QUOTA)
        return quotas->entries[0].error_code == KW_NONE;
    if (s->current->kind == GROUP_CONFIG)
        return configs->responses[0].error_code == KW_NONE;
    if (s->current->kind == USER)
        return altered->results[0].error_code == KW_NONE;
    return (s->deleting ? deleted->filter_results[0].error_code : created->results[0].error_code) ==
           KW_NONE;
}

static void on_response(void *arg, const void *response)
{
    struct sim_security *s = arg;
    uint64_t took_ms = kb_env_now_ms(sim_client_env(s->client)) - s->sent_ms;
    if (response != NULL && succeeded(s, response) && !s->stopped) {
        s->current->state = s->deleting ? ABSENT : PRESENT;
        s->current->deletable = !s->deleting && took_ms < SENT_ONCE_MS;
    }
    kb_timer_arm(s->timer, PAUSE_MS);
}

static void change_acl(struct sim_security *s, struct kw_str name)
{
    struct kw_create_acls_request_creation acl = {.resource_type = KW_ACL_GROUP,
                                                  .resource_name = name,
                                                  .resource_pattern_type = KW_ACL_LITERAL,
                                                  .principal = KW_STR("User:app"),
                                                  .host = KW_STR("*"),
                                                  .operation = KW_ACL_READ,
                                                  .permission_type = KW_ACL_ALLOW};
    struct kw_delete_acls_request_filter filter = {.resource_type_filter = KW_ACL_ANY,
                                                   .resource_name_filter = name,
                                                   .pattern_type_filter = KW_ACL_ANY,
                                                   .operation = KW_ACL_ANY,
                                                   .permission_type = KW_ACL_ANY};
    const struct kw_create_acls_request creation = {.creations = &acl, .creations_count = 1};
    const struct kw_delete_acls_request deletion = {.filters = &filter, .filters_count = 1};
    if (s->deleting)
        sim_client_call(s->client, SIM_ANY_BROKER, KW_API_DELETE_ACLS, &deletion, on_response, s);
    else
        sim_client_call(s->client, SIM_ANY_BROKER, KW_API_CREATE_ACLS, &creation, on_response, s);
}

static void change_user(struct sim_security *s, struct kw_str name)
{
    static const uint8_t bytes[32] = {1};
    struct kw_alter_user_scram_credentials_request_deletion deletion = {.name = name,
                                                                        .mechanism = SCRAM_SHA_256};
    struct kw_alter_user_scram_credentials_request_upsertion upsertion = {
        .name = name,
        .mechanism = SCRAM_SHA_256,
        .iterations = 4096,
        .salt = kw_bytes_of(bytes, 16),
        .salted_password = kw_bytes_of(bytes, sizeof(bytes))};
    const struct kw_alter_user_scram_credentials_request req = {.deletions = &deletion,
                                                                .deletions_count = s->deleting,
                                                                .upsertions = &upsertion,
                                                                .upsertions_count = !s->deleting};
    sim_client_call(s->client, SIM_ANY_BROKER, KW_API_ALTER_USER_SCRAM_CREDENTIALS, &req,
                    on_response, s);
}

static void change_quota(struct sim_security *s, struct kw_str name)
{
    struct kw_alter_client_quotas_request_entity entity = {KW_STR("user"), name};
    struct kw_alter_client_quotas_request_op op = {KW_STR("producer_byte_rate"), 1, s->deleting};
    struct kw_alter_client_quotas_request_entry entry = {&entity, 1, &op, 1};
    const struct kw_alter_client_quotas_request req = {.entries = &entry, .entries_count = 1};
    sim_client_call(s->client, SIM_ANY_BROKER, KW_API_ALTER_CLIENT_QUOTAS, &req, on_response, s);
}

static void change_group_config(struct sim_security *s, struct kw_str name)
{
    struct kw_incremental_alter_configs_request_config config = {
        .name = kw_str_of(GROUP_KEY),
        .config_operation = s->deleting ? 1 : 0,
        .value = KW_STR("earliest")};
    struct kw_incremental_alter_configs_request_resource group = {META_RESOURCE_GROUP, name,
                                                                  &config, 1};
    const struct kw_incremental_alter_configs_request req = {.resources = &group,
                                                             .resources_count = 1};
    sim_client_call(s->client, SIM_ANY_BROKER, KW_API_INCREMENTAL_ALTER_CONFIGS, &req, on_response,
                    s);
}

static const struct {
    const char *name;
    void (*change)(struct sim_security *s, struct kw_str name);
} kinds[KINDS] = {{"user", change_user},
                  {"ACL", change_acl},
                  {"quota", change_quota},
                  {"group config", change_group_config}};

static void on_timer(void *arg)
{
    struct sim_security *s = arg;
    struct kb_env *env = sim_client_env(s->client);
    if (s->stopped || s->count == ENTRIES_MAX)
        return;
    struct entry *e = &s->entries[kb_env_random_u64(env) % (s->count + 1)];
    s->deleting = e->deletable;
    if (!s->deleting) {
        e = &s->entries[s->count++];
        e->kind = s->count % KINDS;
        (void)snprintf(e->name, sizeof(e->name), "e%u", (unsigned)s->count);
    }
    e->state = UNKNOWN;
    e->deletable = false;
    s->current = e;
    s->sent_ms = kb_env_now_ms(env);
    kinds[e->kind].change(s, kw_str_of(e->name));
}

struct sim_security *sim_security_new(struct kb_env *env, const struct sim_client_options *client)
{
    struct sim_security *s = kb_new(struct sim_security);
    s->client = sim_client_new(env, client);
    s->timer = kb_timer_new(env, on_timer, s);
    kb_timer_arm(s->timer, 0);
    return s;
}

void sim_security_stop(struct sim_security *s)
{
    if (s != NULL)
        s->stopped = true;
}

static bool is_present(const struct meta_image *image, const struct entry *e)
{
    const struct meta_acl_client app = {.principal = "User:app", .host = "client"};
    if (e->kind == QUOTA)
        return meta_quota_find(image, kw_str_of(e->name), kw_str_null()) != NULL;
    if (e->kind == GROUP_CONFIG)
        return meta_group_config(image, e->name, strlen(e->name), GROUP_KEY) != NULL;
    if (e->kind == USER)
        return meta_scram_find(image, e->name, KS_SCRAM_SHA_256) != NULL;
    return meta_acl_decide(image, &app, KW_ACL_READ, KW_ACL_GROUP, kw_str_of(e->name)).allowed;
}

void sim_security_check(const struct sim_security *s, struct sim_world *world,
                        struct sim_cluster *cluster, struct sim_checks *checks)
{
    unsigned counts[ABSENT + 1] = {0};
    if (s == NULL)
        return;
    for (const struct entry *e = s->entries; e < s->entries + s->count; e++) {
        counts[e->state]++;
        for (uint32_t i = 0; e->state != UNKNOWN && i < sim_cluster_nodes(cluster); i++) {
            if (sim_cluster_is_running(cluster, i))
                sim_check(
                    checks, SIM_CHECK_ADMIN,
                    is_present(sim_cluster_node(cluster, i)->image, e) == (e->state == PRESENT),
                    "node %u lacks the acknowledged %s of the %s %s", i + 1,
                    e->state == PRESENT ? "creation" : "deletion", kinds[e->kind].name, e->name);
        }
    }
    sim_world_note(world,
                   "ACLs, users, quotas and group configs: %u present, %u deleted, %u unknown",
                   counts[PRESENT], counts[ABSENT], counts[UNKNOWN]);
}

struct sim_security *sim_security_free(struct sim_security *s)
{
    if (s == NULL)
        return NULL;
    (void)kb_timer_free(s->timer);
    (void)sim_client_free(s->client);
    return kb_free(s);
}
