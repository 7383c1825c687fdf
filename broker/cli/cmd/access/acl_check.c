/* kvorum acl check. A broker makes the decision, because its settings count as well as the ACLs. */
#include "broker/cli/cmd/access/acl_requests.h"
#include "broker/cli/cmd/access/acl_words.h"
#include "broker/cli/cmd/cmd.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"
#include "proto/kafka/roles.h"
#include "proto/sasl/text.h"

static const char FAILURE[] = "cannot check the operation";

static const char *explanation(const Kvorum__AclCheckResponse *resp)
{
    if (strcmp(resp->reason, "super_user") == 0)
        return resp->roles != NULL ? "the principal or one of its roles is in super.users"
                                   : "the principal is in super.users";
    if (strcmp(resp->reason, "no_authorizer") == 0)
        return "authorizer.class.name is not set, so every client may do everything";
    if (strcmp(resp->reason, "no_acls") != 0)
        return "the resource has ACLs, but none matches this principal, host and operation";
    return resp->allowed ? "the resource has no ACLs, and allow.everyone.if.no.acl.found is true"
                         : "the resource has no ACLs, and allow.everyone.if.no.acl.found is false";
}

static struct kw_str text_of(struct kb_view view)
{
    return (struct kw_str){(const char *)view.data, (int32_t)view.size};
}

static json_t *roles_json(const char *roles)
{
    json_t *list = json_array();
    for (struct kb_view role; kw_roles_next(&roles, &role);)
        (void)json_array_append_new(list, cli_str_json(text_of(role)));
    return list;
}

static void print_decision(const struct cli_args *args, struct kb_arena *arena, int8_t resource,
                           const Kvorum__AclCheckResponse *resp)
{
    const struct kw_acl rule = {.resource = resource,
                                .pattern = (int8_t)resp->rule_pattern,
                                .operation = (int8_t)resp->rule_operation,
                                .permission = resp->allowed ? KW_ACL_ALLOW : KW_ACL_DENY,
                                .name = kw_str_of(resp->rule_name),
                                .principal = kw_str_of(resp->rule_principal),
                                .host = kw_str_of(resp->rule_host)};
    if (args->json) {
        cli_json_print(args,
                       json_pack("{s:b, s:o, s:o, s:o, s:o}", "allowed", resp->allowed, "reason",
                                 cli_text_json(resp->reason), "host", cli_text_json(resp->host),
                                 "acl", rule.name.data != NULL ? cli_acl_json(&rule) : json_null(),
                                 "roles", roles_json(resp->roles)));
        return;
    }
    cli_print_colored(args, resp->allowed ? CLI_GREEN : CLI_RED,
                      resp->allowed ? "allowed" : "denied");
    cli_print(args->out, " from %s", cli_acl_escape(arena, kw_str_of(resp->host)));
    if (rule.name.data == NULL)
        cli_print(args->out, ": %s\n", explanation(resp));
    else
        cli_print(args->out, " by the ACL: %s %s %s %s from %s\n",
                  kw_acl_permission_name(rule.permission), cli_acl_escape(arena, rule.principal),
                  kw_acl_operation_name(rule.operation), cli_acl_resource_text(arena, &rule),
                  cli_acl_escape(arena, rule.host));
    const char *roles = resp->roles;
    for (struct kb_view role; kw_roles_next(&roles, &role);)
        cli_print(args->out, "  with %s\n", cli_acl_escape(arena, text_of(role)));
}

static int read_roles(const struct cli_args *args, struct kb_arena *arena, char **ret)
{
    KB_SCOPED_BUF roles = {0};
    for (size_t i = 0; i < args->topics_count; i++) {
        char name[KS_NAME_BYTES_MAX + 1];
        struct kb_view word = kb_view_str(args->topics[i]);
        (void)ks_skip_prefix(&word, KW_ROLE_PREFIX);
        if (!ks_name_copy(word, name)) {
            cli_error("--role: a name must have 1 to 255 bytes and no control characters");
            return CLI_USAGE;
        }
        kw_roles_add(&roles, name);
    }
    *ret = roles.size > 0 ? kb_arena_printf(arena, "%s", (const char *)roles.data) : NULL;
    return CLI_OK;
}

int cli_acl_check(struct cli_client *c, struct kb_arena *arena)
{
    Kvorum__AclCheckRequest req = KVORUM__ACL_CHECK_REQUEST__INIT;
    struct cli_acl_words w;
    if (cli_acl_words_parse(c->args, true, &w) != CLI_OK ||
        read_roles(c->args, arena, &req.roles) != CLI_OK)
        return CLI_USAGE;
    if (__builtin_popcount(w.operations) != 1 || w.operations == 1U << KW_ACL_ALL ||
        w.resources[0].pattern != KW_ACL_LITERAL ||
        (w.host.data != NULL && strpbrk(w.host.data, "*/") != NULL)) {
        cli_error("acl check takes one operation, one resource and one address, without patterns");
        return CLI_USAGE;
    }
    req.principal = kc_str(w.principal.data);
    req.host = kc_str(w.host.data);
    KC_SET(&req, operation, (uint32_t)__builtin_ctz(w.operations));
    KC_SET(&req, resource_type, (uint8_t)w.resources[0].resource);
    req.resource_name = kc_str(w.resources[0].name.data);
    int r = cli_refresh_for(c, FAILURE, NULL, 0);
    if (r != CLI_OK)
        return r;
    const Kvorum__AclCheckResponse *resp = NULL;
    for (int32_t i = 0; resp == NULL && i < c->metadata->brokers_count; i++) {
        struct cli_request call = {.node_id = c->metadata->brokers[i].node_id,
                                   .message = &req.base};
        CLI_GAPS_EXCUSED; /* any broker will do */
        (void)cli_client_call(c, arena, &call, 1);
        resp = call.response;
    }
    if (resp == NULL) {
        cli_error(
            "%s: no broker responded. Apache Kafka and Kvorum's first release do not support it",
            FAILURE);
        return CLI_NO_NODE;
    }
    if (resp->reason == NULL) {
        cli_error("%s: asking about another principal, role or host needs the Describe permission "
                  "on the cluster",
                  FAILURE);
        return CLI_UNAUTHORIZED;
    }
    print_decision(c->args, arena, w.resources[0].resource, resp);
    return resp->allowed ? CLI_OK : CLI_FAILED;
}
