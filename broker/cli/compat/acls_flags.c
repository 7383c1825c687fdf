/* The command line of kafka-acls, as a list of entries or filters. */
#include <strings.h>

#include "broker/cli/cmd/access/acl_words.h"
#include "broker/cli/compat/acls_private.h"

#define BIT(operation) (1U << KW_ACL_##operation)

enum { CHANGE = COMPAT_ACLS_ADD | COMPAT_ACLS_REMOVE, ENTRIES_MAX = 100000 };

const struct compat_flag compat_acls_flags[] = {
    {{"add"}, NULL, "add ACLs", COMPAT_ACTION, COMPAT_ACLS_ADD},
    {{"remove"},
     NULL,
     "remove ACLs; without a principal, all of the resource",
     COMPAT_ACTION,
     COMPAT_ACLS_REMOVE},
    {{"list"}, NULL, "list the ACLs of the resources, or all", COMPAT_ACTION, COMPAT_ACLS_LIST},
    {{"topic"}, "TOPIC", "a topic, or * for all; may be repeated", COMPAT_REPEATED},
    {{"group"}, "GROUP", "a group, or * for all; may be repeated", COMPAT_REPEATED},
    {{"cluster"}, NULL, "the cluster"},
    {{"transactional-id"},
     "ID",
     "a transactional id, or * for all; may be repeated",
     COMPAT_REPEATED},
    {{"delegation-token"}, "ID", "a delegation token; stored without effect", COMPAT_REPEATED},
    {{"user-principal"}, "USER", "a token's owner; stored without effect", COMPAT_REPEATED},
    {{"resource-pattern-type"},
     "TYPE",
     "literal (default) or prefixed; to list or remove, also any or match"},
    {{"allow-principal"}, "User:NAME", "who is allowed; may be repeated", COMPAT_REPEATED, CHANGE},
    {{"deny-principal"}, "User:NAME", "who is denied; may be repeated", COMPAT_REPEATED, CHANGE},
    {{"allow-host"}, "ADDRESS", "from where (default *); may be repeated", COMPAT_REPEATED, CHANGE},
    {{"deny-host"}, "ADDRESS", "from where (default *); may be repeated", COMPAT_REPEATED, CHANGE},
    {{"operation"},
     "NAME",
     "Read, Write, Describe and so on (default All); may be repeated",
     COMPAT_REPEATED},
    {{"producer"},
     NULL,
     "Write, Describe and Create on the topics; Write and Describe on the transactional ids",
     .actions = CHANGE},
    {{"idempotent"},
     NULL,
     "with --producer: also IdempotentWrite on the cluster",
     .actions = CHANGE},
    {{"consumer"}, NULL, "Read and Describe on the topics; Read on the groups", .actions = CHANGE},
    {{"principal"},
     "User:NAME",
     "list only this principal's ACLs; may be repeated",
     COMPAT_REPEATED,
     COMPAT_ACLS_LIST},
    {{"force"}, NULL, "remove without asking"},
    {{NULL}},
};

static const struct {
    const char *flag;
    uint32_t producer; /* the operations of that role: bit n is operation n */
    uint32_t consumer;
    uint32_t tokens; /* the resource's operations for delegation tokens, which only Kafka has */
} resources[] = {
    [KW_ACL_TOPIC] = {"topic", BIT(WRITE) | BIT(DESCRIBE) | BIT(CREATE), BIT(READ) | BIT(DESCRIBE)},
    [KW_ACL_GROUP] = {"group", 0, BIT(READ)},
    [KW_ACL_CLUSTER] = {"cluster", 0, 0},
    [KW_ACL_TRANSACTIONAL_ID] = {"transactional-id", BIT(WRITE) | BIT(DESCRIBE), 0},
    [KW_ACL_DELEGATION_TOKEN] = {"delegation-token", 0, 0, BIT(DESCRIBE)},
    [KW_ACL_USER] = {"user-principal", 0, 0, BIT(CREATE_TOKENS) | BIT(DESCRIBE_TOKENS)},
};

struct translation {
    const struct compat_line *line;
    struct cli_acl_list *list;
    int8_t pattern;
    bool has_role;       /* --producer or --consumer */
    uint32_t operations; /* of --operation */
};

static bool check_values(const struct compat_line *line)
{
    for (size_t i = 0; i < line->count; i++) {
        const char *flag = line->given[i].flag->names[0];
        const char *value = line->given[i].value;
        const char *placeholder = line->given[i].flag->value;
        if (placeholder != NULL && strcmp(placeholder, "User:NAME") == 0 &&
            strchr(value, ':') == NULL) {
            cli_error("--%s: \"%s\" is not TYPE:NAME, as in User:app", flag, value);
            return false;
        }
        if (placeholder != NULL && strcmp(placeholder, "User:NAME") == 0 &&
            line->action == COMPAT_ACLS_ADD && strcmp(value, "Role:*") == 0)
            cli_error("warning: Role:* is not a wildcard. Name a role, or use User:* for everyone");
        if (placeholder != NULL && strcmp(placeholder, "ADDRESS") == 0 &&
            line->action == COMPAT_ACLS_ADD && strcmp(value, "*") != 0 &&
            !cli_acl_is_address(value))
            cli_error("warning: --%s %s matches no client, because brokers do not resolve names. "
                      "Give an IP address",
                      flag, value);
    }
    return true;
}

static bool check_role(const struct compat_line *line, const char *role)
{
    return !compat_has(line, role) ||
           (compat_exclusive(line, role, "operation") &&
            compat_exclusive(line, role, "deny-principal") &&
            compat_exclusive(line, role, "deny-host") && compat_require(line, "topic"));
}

static bool check_roles(const struct compat_line *line)
{
    bool producer = compat_has(line, "producer");
    if (compat_has(line, "idempotent") && !producer) {
        cli_error("--idempotent needs --producer");
        return false;
    }
    return check_role(line, "producer") && check_role(line, "consumer") &&
           (!compat_has(line, "consumer") || compat_require(line, "group")) &&
           (producer || (compat_exclusive(line, "consumer", "cluster") &&
                         compat_exclusive(line, "consumer", "transactional-id")));
}

static bool read_pattern(struct translation *t)
{
    static const char *const names[] = {[KW_ACL_ANY] = "any",
                                        [KW_ACL_MATCH] = "match",
                                        [KW_ACL_LITERAL] = "literal",
                                        [KW_ACL_PREFIXED] = "prefixed"};
    const char *name = compat_value(t->line, "resource-pattern-type");
    bool adds = t->line->action == COMPAT_ACLS_ADD;
    for (int pattern = adds ? KW_ACL_LITERAL : KW_ACL_ANY; pattern <= KW_ACL_PREFIXED; pattern++) {
        t->pattern = (int8_t)pattern;
        if (strcasecmp(name != NULL ? name : "literal", names[pattern]) == 0)
            return true;
    }
    cli_error("--resource-pattern-type: \"%s\" is not %s", name,
              adds ? "literal or prefixed" : "literal, prefixed, any or match");
    return false;
}

static bool read_operations(struct translation *t)
{
    const char *name = NULL;
    for (size_t at = 0; (name = compat_next(t->line, "operation", &at)) != NULL;) {
        int8_t operation = cli_acl_operation_find(compat_trim(kw_str_of(name)));
        if (operation == 0) {
            cli_error("--operation: \"%s\" is not Read, Write, Create, Delete, Alter, Describe, "
                      "ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite or All",
                      name);
            return false;
        }
        t->operations |= 1U << operation;
    }
    if (t->operations == 0)
        t->operations = BIT(ALL);
    return true;
}

/* One entry for each principal, host and operation. */
static void add_entries(struct translation *t, struct kw_acl acl, uint32_t operations)
{
    bool allow = acl.permission == KW_ACL_ALLOW;
    const char *hosts = allow ? "allow-host" : "deny-host";
    const char *name = NULL;
    for (size_t p = 0;
         (name = compat_next(t->line, allow ? "allow-principal" : "deny-principal", &p)) != NULL;) {
        size_t h = 0;
        const char *host = compat_has(t->line, hosts) ? compat_next(t->line, hosts, &h) : "*";
        for (; host != NULL && t->list->count <= ENTRIES_MAX;
             host = compat_next(t->line, hosts, &h)) {
            acl.principal = compat_trim(kw_str_of(name));
            acl.host = compat_trim(kw_str_of(host));
            for (acl.operation = KW_ACL_ALL; operations >> acl.operation != 0; acl.operation++) {
                if ((operations >> acl.operation & 1) != 0)
                    cli_acl_list_add(t->list, acl);
            }
        }
    }
}

static bool add_resource(struct translation *t, struct kw_acl acl, uint32_t operations)
{
    size_t before = t->list->count;
    uint32_t unfit = operations &
                     ~((uint32_t)kw_acl_operations_of((enum kw_acl_resource)acl.resource) |
                       resources[acl.resource].tokens | BIT(ALL));
    for (acl.permission = KW_ACL_ALLOW; acl.permission >= KW_ACL_DENY; acl.permission--)
        add_entries(t, acl, operations);
    if (t->list->count > ENTRIES_MAX) {
        cli_error("the flags give more than %d ACLs. Use several commands", ENTRIES_MAX);
    } else if (t->list->count == before && t->line->action == COMPAT_ACLS_ADD) {
        cli_error("--add needs --allow-principal or --deny-principal");
    } else if (t->list->count == before) {
        acl.operation = acl.permission = KW_ACL_ANY;
        cli_acl_list_add(t->list, acl);
        return true;
    } else if (unfit != 0) {
        cli_error("%s is not an operation on the resource type %s. Use one command for each type",
                  kw_acl_operation_name(__builtin_ctz(unfit)), kw_acl_resource_name(acl.resource));
    } else {
        return true;
    }
    return false;
}

static bool add_resources(struct translation *t, int8_t type)
{
    struct kw_acl acl = {.resource = type, .pattern = t->pattern};
    uint32_t operations = t->has_role ? 0 : t->operations;
    const char *name = NULL;
    operations |= compat_has(t->line, "producer") ? resources[type].producer : 0;
    operations |= compat_has(t->line, "consumer") ? resources[type].consumer : 0;
    for (size_t at = 0; (name = compat_next(t->line, resources[type].flag, &at)) != NULL;) {
        acl.name = type == KW_ACL_CLUSTER            ? KW_ACL_CLUSTER_NAME
                   : type == KW_ACL_TRANSACTIONAL_ID ? kw_str_of(name)
                                                     : compat_trim(kw_str_of(name));
        if (operations == 0 || (type == KW_ACL_CLUSTER && t->pattern != KW_ACL_LITERAL))
            cli_error("warning: --%s has no effect with this %s", resources[type].flag,
                      operations == 0 ? "role" : "pattern type");
        else if (!add_resource(t, acl, operations))
            return false;
    }
    return true;
}

bool compat_acls_translate(const struct compat_line *line, struct cli_acl_list *ret)
{
    const struct kw_acl cluster = {
        .resource = KW_ACL_CLUSTER, .pattern = KW_ACL_LITERAL, .name = KW_ACL_CLUSTER_NAME};
    struct translation t = {.line = line,
                            .list = ret,
                            .has_role = compat_has(line, "producer") ||
                                        compat_has(line, "consumer")};
    bool ok = check_values(line) && check_roles(line) && read_pattern(&t) && read_operations(&t);
    for (int8_t type = KW_ACL_TOPIC; ok && type <= KW_ACL_USER; type++)
        ok = add_resources(&t, type);
    if (ok && compat_has(line, "idempotent"))
        ok = add_resource(&t, cluster, BIT(IDEMPOTENT_WRITE));
    if (!ok || ret->count > 0)
        return ok;
    if (line->action != COMPAT_ACLS_LIST) {
        cli_error("give a resource: --topic, --group, --transactional-id or --cluster");
        return false;
    }
    cli_acl_list_add(ret, (struct kw_acl){.resource = KW_ACL_ANY,
                                          .pattern = KW_ACL_ANY,
                                          .operation = KW_ACL_ANY,
                                          .permission = KW_ACL_ANY});
    return true;
}
