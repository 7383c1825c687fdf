/* kvorum user ls, set and rm: SCRAM credentials. */
#include "broker/cli/cmd/access/user.h"

#include <openssl/rand.h>
#include <unistd.h>

#include "broker/admin/client/security.h"
#include "broker/admin/report/floor.h"
#include "broker/cli/cmd/access/acl_requests.h"
#include "broker/cli/cmd/access/client.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/admin/util/files.h"
#include "proto/base/assert.h"
#include "proto/cluster/field.h"

int cli_users_describe(struct cli_client *c, struct kb_arena *arena, const char *const *names,
                       size_t count, const struct kw_describe_user_scram_credentials_response **ret)
{
    static const char failure[] = "cannot list users";
    struct kw_describe_user_scram_credentials_request_user users[CLI_OPERANDS_MAX];
    struct kw_describe_user_scram_credentials_request rq = {.users = users};
    struct cli_request call = {.api_key = KW_API_DESCRIBE_USER_SCRAM_CREDENTIALS, .request = &rq};
    KB_ASSERT(count <= CLI_OPERANDS_MAX);
    for (size_t i = 0; i < count; i++)
        users[rq.users_count++].name = kw_str_of(names[i]);
    int r = cli_admin(c, arena, failure, &call);
    if (r != CLI_OK)
        return r;
    const struct kw_describe_user_scram_credentials_response *got = *ret = call.response;
    return cli_kafka_check(failure, got->error_code, got->error_message);
}

/* The users that the operands name, or all. */
static int describe(struct cli_client *c, struct kb_arena *arena,
                    const struct kw_describe_user_scram_credentials_response **ret)
{
    int r = cli_users_describe(c, arena, c->args->operands, c->args->operands_count, ret);
    if (r != CLI_OK)
        return r;
    const struct kw_describe_user_scram_credentials_response *got = *ret;
    for (int32_t i = 0; i < got->results_count; i++) {
        if (got->results[i].error_code != KW_NONE)
            r = cli_kafka_fail(
                kb_arena_printf(arena, "user \"%.*s\"", CLI_STR(got->results[i].user)),
                got->results[i].error_code, got->results[i].error_message);
    }
    return r;
}

static int list_users(struct cli_client *c, struct kb_arena *arena)
{
    static const struct cli_column columns[] = {{"USER", "name"},
                                                {"MECHANISM", "credential.mechanism"},
                                                {">ITERATIONS", "credential.iterations"},
                                                {NULL}};
    const struct kw_describe_user_scram_credentials_response *got = NULL;
    int r = describe(c, arena, &got);
    if (r != CLI_OK)
        return r;
    json_t *users = json_array();
    for (int32_t i = 0; i < got->results_count; i++) {
        const struct kw_describe_user_scram_credentials_response_result *u = &got->results[i];
        json_auto_t *credentials = json_array();
        for (int32_t k = 0; k < u->credential_infos_count; k++) {
            int8_t id = u->credential_infos[k].mechanism;
            int32_t iterations = u->credential_infos[k].iterations;
            const char *mechanism = ks_mechanism_name(ks_is_scram(id) ? (enum ks_mechanism)id
                                                                      : KS_MECHANISMS);
            json_t *one = cli_row_add(credentials, "{s:s, s:i}", "mechanism", mechanism,
                                      "iterations", iterations);
            if (!c->args->json) /* the table has a row for each credential */
                cli_row_add(users, "{s:o, s:O}", "name", cli_str_json(u->user), "credential", one);
        }
        if (c->args->json)
            cli_row_add(users, "{s:o, s:O}", "name", cli_str_json(u->user), "credentials",
                        credentials);
    }
    cli_list_print(c->args, "users", columns, users);
    return CLI_OK;
}

/* *ret_duplicate, unless NULL, is set instead of failing with DUPLICATE_RESOURCE. */
static int send_changes(struct cli_client *c, struct kb_arena *arena,
                        const struct kw_alter_user_scram_credentials_request *rq,
                        bool *ret_duplicate)
{
    static const char failure[] = "cannot change the user";
    struct cli_request call = {.api_key = KW_API_ALTER_USER_SCRAM_CREDENTIALS, .request = rq};
    uint64_t mark = cli_gaps_mark();
    cli_client_renew(c);
    int r = cli_admin(c, arena, failure, &call);
    if (r != CLI_OK)
        return r;
    cli_gaps_expect(mark, KW_DUPLICATE_RESOURCE); /* judged below */
    const struct kw_alter_user_scram_credentials_response *got = call.response;
    if (got->results_count < 1)
        return cli_kafka_fail(failure, KW_UNKNOWN_SERVER_ERROR, kw_str_null());
    int16_t error = got->results[0].error_code;
    if (error == KW_DUPLICATE_RESOURCE && ret_duplicate != NULL)
        *ret_duplicate = true;
    else if (error != KW_NONE && (error != KW_RESOURCE_NOT_FOUND || call.tries == 1))
        return cli_kafka_fail(failure, error, got->results[0].error_message);
    return CLI_OK;
}

int cli_user_alter(struct cli_client *c, struct kb_arena *arena,
                   const struct kw_alter_user_scram_credentials_request *rq)
{
    bool singly = false; /* Apache Kafka takes only one change of a user per request */
    int r = send_changes(c, arena, rq, &singly);
    for (int32_t i = 0; singly && r == CLI_OK && i < rq->upsertions_count; i++) {
        const struct kw_alter_user_scram_credentials_request one = {
            .upsertions = &rq->upsertions[i], .upsertions_count = 1};
        r = send_changes(c, arena, &one, NULL);
    }
    for (int32_t i = 0; singly && r == CLI_OK && i < rq->deletions_count; i++) {
        const struct kw_alter_user_scram_credentials_request one = {.deletions = &rq->deletions[i],
                                                                    .deletions_count = 1};
        r = send_changes(c, arena, &one, NULL);
    }
    return r;
}

static int alter(struct cli_client *c, struct kb_arena *arena,
                 const struct kw_alter_user_scram_credentials_request *rq, const char *outcome)
{
    const char *user = c->args->operands[0];
    int r = cli_user_alter(c, arena, rq);
    if (r != CLI_OK)
        return r;
    if (c->args->json)
        cli_json_print(c->args, json_pack("{s:o, s:b}", "name", cli_text_json(user), outcome, 1));
    else
        cli_print(c->args->out, "%s user %s\n", outcome, user);
    return CLI_OK;
}

static char *new_password(const struct cli_args *args)
{
    if (args->access.new_password != NULL)
        return kb_strdup(args->access.new_password);
    if (!isatty(STDIN_FILENO))
        return cli_read_password("-");
    char *password = cli_ask_password("New password: ");
    char *again = password != NULL ? cli_ask_password("Repeat it: ") : NULL;
    if (again != NULL && strcmp(password, again) != 0) {
        cli_error("the passwords differ; nothing was changed");
        again = kb_free(again);
    }
    (void)kb_free(password);
    return again;
}

struct kw_alter_user_scram_credentials_request_upsertion
cli_user_credential(struct kb_arena *arena, const char *user, enum ks_mechanism mechanism,
                    int32_t iterations, const char *password)
{
    struct ks_credential *k = kb_arena_new(arena, struct ks_credential);
    uint8_t *salted = kb_arena_alloc(arena, KS_KEY_BYTES_MAX);
    uint8_t random[KS_RANDOM_BYTES];
    int done = RAND_bytes(random, sizeof(random));
    KB_ASSERT(done == 1 && k != NULL && salted != NULL);
    *k = (struct ks_credential){.mechanism = mechanism, .iterations = iterations};
    ks_scram_set_salt(k, random);
    ks_scram_salt_password(k, password, salted);
    return (struct kw_alter_user_scram_credentials_request_upsertion){
        .name = kw_str_of(user),
        .mechanism = (int8_t)mechanism,
        .iterations = iterations,
        .salt = kw_bytes_of(k->salt, k->salt_size),
        .salted_password = kw_bytes_of(salted, ks_scram_size(mechanism))};
}

static int find_user(struct cli_client *c, struct kb_arena *arena, bool *ret_exists)
{
    const struct kw_describe_user_scram_credentials_response *got = NULL;
    int r = cli_users_describe(c, arena, c->args->operands, 1, &got);
    if (r == CLI_OK)
        *ret_exists = got->results_count > 0 && got->results[0].error_code == KW_NONE;
    return r;
}

static int plan_user(struct cli_client *c, struct kb_arena *arena)
{
    bool exists = false;
    int r = find_user(c, arena, &exists);
    if (r != CLI_OK)
        return r;
    return cli_would(c->args, NULL, "%s user %s", exists ? "change the password of" : "create",
                     c->args->operands[0]);
}

static int check_expectation(struct cli_client *c, struct kb_arena *arena)
{
    bool exists = false;
    if (c->args->expected.target == CLI_MAY_EXIST)
        return CLI_OK;
    int r = find_user(c, arena, &exists);
    if (r != CLI_OK || exists == (c->args->expected.target == CLI_MUST_EXIST))
        return r;
    cli_error("user \"%s\" %s; nothing was changed", c->args->operands[0],
              exists ? "exists already" : "does not exist");
    return exists ? CLI_FAILED : CLI_NOT_FOUND;
}

/* Also names the connections that outlast the old password. Apache Kafka cannot list them. */
static int save(struct cli_client *c, struct kb_arena *arena,
                const struct kw_alter_user_scram_credentials_request *rq, const char *password)
{
    struct cli_password next = {c->args->operands[0], password, .differs = true};
    struct cli_client_nodes nodes;
    bool is_in_use = false;
    int r = CLI_OK;
    cli_client_renew(c); /* the password may have been typed */
    uint64_t mark = cli_gaps_mark();
    const struct kw_api_versions_response *versions = cli_client_versions(c, arena);
    (void)cli_gaps_excuse(mark); /* only for advice */
    if (cli_finalized_level(versions) == 0)
        return alter(c, arena, rq, "saved");
    cli_user_list_connections(c->args, &nodes);
    cli_client_renew(c);
    if (cli_user_count_connections(&nodes, next.user, NULL) > 0) /* perhaps with a token */
        r = find_user(c, arena, &is_in_use);
    if (r == CLI_OK && is_in_use && cli_passwords_can_compare(versions))
        r = cli_passwords_compare(c, &next, 1);
    if (r == CLI_OK)
        r = alter(c, arena, rq, "saved");
    if (r == CLI_OK && is_in_use && next.differs)
        cli_user_warn_of_old_password(&nodes, next.user);
    cli_client_nodes_release(&nodes);
    return r;
}

/* Both mechanisms change in one request, so that no old password stays valid. */
static int set_user(struct cli_client *c, struct kb_arena *arena)
{
    const char *user = c->args->operands[0];
    int32_t iterations = CLI_GIVEN(c->args, access.iterations) ? (int32_t)c->args->access.iterations
                                                               : KS_ITERATIONS_MIN;
    int r = check_expectation(c, arena);
    if (r != CLI_OK)
        return r;
    char *password = new_password(c->args);
    if (password == NULL)
        return CLI_USAGE;
    struct kw_alter_user_scram_credentials_request_upsertion upsertions[CLI_SCRAM_MECHANISMS] = {
        cli_user_credential(arena, user, KS_SCRAM_SHA_256, iterations, password),
        cli_user_credential(arena, user, KS_SCRAM_SHA_512, iterations, password)};
    const struct kw_alter_user_scram_credentials_request rq = {
        .upsertions = upsertions, .upsertions_count = CLI_SCRAM_MECHANISMS};
    r = save(c, arena, &rq, password);
    (void)kb_free(password);
    return r;
}

/* The user stays deleted if its connections cannot be closed. */
static int delete_and_disconnect(struct cli_client *c, struct kb_arena *arena,
                                 const struct kw_alter_user_scram_credentials_request *rq)
{
    const char *user = c->args->operands[0];
    uint64_t closed = 0;
    int r = cli_user_alter(c, arena, rq);
    if (r != CLI_OK)
        return r;
    r = cli_user_disconnect(c->args, user, &closed);
    if (r != CLI_OK)
        cli_error("user %s is deleted, but its open connections may keep working. To close them, "
                  "run as another user, when all brokers are up: %s",
                  user, KW_COMMAND("kvorum client disconnect user:%s", user));
    if (c->args->json)
        cli_json_print(c->args, json_pack("{s:o, s:b, s:I, s:b}", "name", cli_text_json(user),
                                          "deleted", 1, "closed_connections", (json_int_t)closed,
                                          "disconnected", r == CLI_OK));
    else
        cli_say(c->args, "deleted user %s, and closed %" PRIu64 " connection%s", user, closed,
                CLI_PLURAL(closed));
    return r;
}

/* Whoever deletes another user is an administrator, and remains one. So only the deletion of the
 * caller's own login can leave the cluster without any. */
static int keep_an_administrator(struct cli_client *c, struct kb_arena *arena, const char *user)
{
    const char *mechanism = cli_security_get(c->args->security, "sasl.mechanism");
    const struct kw_describe_user_scram_credentials_response *all = NULL;
    Kvorum__AclCheckRequest check = KVORUM__ACL_CHECK_REQUEST__INIT;
    if (!kw_str_is(kw_str_of(cli_security_user(c->args->security)), user) ||
        (mechanism != NULL && !ks_is_scram(ks_mechanism_find(kb_view_str(mechanism)))))
        return CLI_OK;
    KC_SET(&check, operation, KW_ACL_ALTER);
    KC_SET(&check, resource_type, KW_ACL_CLUSTER);
    check.resource_name = kc_str("kafka-cluster");
    int r = cli_users_describe(c, arena, NULL, 0, &all);
    for (int32_t i = 0; r == CLI_OK && i < all->results_count; i++) {
        struct cli_request call = {.node_id = CLI_ANY_NODE, .message = &check.base};
        if (kw_str_is(all->results[i].user, user))
            continue;
        check.principal =
            kc_str(kb_arena_printf(arena, "User:%.*s", CLI_STR(all->results[i].user)));
        r = cli_admin(c, arena, "cannot look for another administrator", &call);
        if (r == CLI_OK && ((const Kvorum__AclCheckResponse *)call.response)->allowed)
            return CLI_OK;
    }
    if (r == CLI_OK)
        cli_error("user %s is your own login, and no other SCRAM user may manage users and ACLs; "
                  "nothing was changed. Log in as another administrator to delete it, or first "
                  "make one: kvorum acl allow User:NAME all cluster",
                  user);
    return r == CLI_OK ? CLI_FAILED : r;
}

static int remove_user(struct cli_client *c, struct kb_arena *arena)
{
    struct kw_alter_user_scram_credentials_request_deletion deletions[CLI_SCRAM_MECHANISMS];
    struct kw_alter_user_scram_credentials_request rq = {.deletions = deletions};
    const struct kw_describe_user_scram_credentials_response *got = NULL;
    const char *user = c->args->operands[0];
    int r = describe(c, arena, &got);
    bool disconnects = c->args->access.disconnect;
    bool is_kvorum = r == CLI_OK && cli_is_kvorum(c, arena);
    if (r == CLI_OK && disconnects && !is_kvorum) {
        cli_error("--disconnect needs a Kvorum cluster; nothing was changed");
        return CLI_FAILED;
    }
    if (is_kvorum)
        r = keep_an_administrator(c, arena, user);
    if (r == CLI_OK && c->args->dry_run)
        return cli_would(c->args, NULL, "delete user %s%s", user,
                         disconnects ? ", and close its connections" : "");
    if (r == CLI_OK)
        r = cli_confirm(c->args, "User %s will no longer be able to log in%s.", user,
                        disconnects ? ", and its connections will close" : "");
    if (r != CLI_OK)
        return r;
    int32_t count = got->results_count > 0 ? got->results[0].credential_infos_count : 0;
    for (int32_t i = 0; i < count && i < CLI_SCRAM_MECHANISMS; i++)
        deletions[rq.deletions_count++] = (struct kw_alter_user_scram_credentials_request_deletion){
            .name = kw_str_of(user), .mechanism = got->results[0].credential_infos[i].mechanism};
    if (disconnects)
        return delete_and_disconnect(c, arena, &rq);
    r = alter(c, arena, &rq, "deleted");
    if (r == CLI_OK && is_kvorum)
        cli_user_warn_if_connected(c->args, user);
    return r;
}

static int with_valid_names(const struct cli_args *args, cli_client_fn *run)
{
    char name[KS_NAME_BYTES_MAX + 1];
    for (size_t i = 0; i < args->operands_count; i++) {
        if (!ks_name_copy(kb_view_str(args->operands[i]), name)) {
            cli_error(KS_NAME_RULE);
            return CLI_USAGE;
        }
    }
    return cli_with_client(args, run);
}

int cli_user_ls(const struct cli_args *args)
{
    return with_valid_names(args, list_users);
}

int cli_user_set(const struct cli_args *args)
{
    return with_valid_names(args, args->dry_run ? plan_user : set_user);
}

int cli_user_rm(const struct cli_args *args)
{
    return with_valid_names(args, remove_user);
}
