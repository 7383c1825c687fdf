#include "broker/cli/cmd/access/acl_words.h"

#include <ctype.h>

#include "proto/base/scoped.h"
#include "proto/kafka/acl_host.h"
#include "proto/kafka/roles.h"

static const char *const resource_words[] = {
    [KW_ACL_TOPIC] = "topic",
    [KW_ACL_GROUP] = "group",
    [KW_ACL_CLUSTER] = "cluster",
    [KW_ACL_TRANSACTIONAL_ID] = "transactional-id",
};

/* Ignores case, dashes and underscores: describe-configs is DescribeConfigs. */
static bool spells(const char *word, size_t size, const char *name)
{
    for (size_t i = 0; i < size; i++) {
        if (word[i] != '-' && word[i] != '_' &&
            tolower((unsigned char)word[i]) != tolower((unsigned char)*name++))
            return false;
    }
    return *name == '\0';
}

static bool take_resource(const char *word, struct cli_acl_words *w)
{
    struct kw_acl r = {
        .resource = KW_ACL_TOPIC, .pattern = KW_ACL_LITERAL, .name = KW_ACL_CLUSTER_NAME};
    size_t size = strcspn(word, ":");
    while (!spells(word, size, kw_acl_resource_name(r.resource))) {
        if (++r.resource > KW_ACL_TRANSACTIONAL_ID)
            return false;
    }
    if (r.resource == KW_ACL_CLUSTER ? word[size] != '\0' : strlen(word) < size + 2)
        return false;
    if (r.resource != KW_ACL_CLUSTER)
        r.name = kw_str_of(word + size + 1);
    if (!w->exact && r.name.size > 1 && r.name.data[r.name.size - 1] == '*') {
        r.pattern = KW_ACL_PREFIXED;
        r.name.size--;
    }
    w->resources[w->resources_count++] = r;
    return true;
}

int8_t cli_acl_operation_find(struct kw_str word)
{
    for (int operation = KW_ACL_ALL; operation <= KW_ACL_TWO_PHASE_COMMIT; operation++) {
        if (spells(word.data, (size_t)word.size, kw_acl_operation_name(operation)))
            return (int8_t)operation;
    }
    return 0;
}

int8_t cli_acl_resource_find(struct kw_str word)
{
    for (int resource = KW_ACL_TOPIC; resource <= KW_ACL_USER; resource++) {
        if (spells(word.data, (size_t)word.size, kw_acl_resource_name(resource)))
            return (int8_t)resource;
    }
    return 0;
}

static bool take_operations(const char *word, struct cli_acl_words *w)
{
    do {
        size_t size = strcspn(word, ",");
        int8_t operation = cli_acl_operation_find((struct kw_str){word, (int32_t)size});
        if (operation == 0)
            return false;
        w->operations |= 1U << operation;
        word += size;
    } while (*word++ == ',');
    return true;
}

static bool is_principal(const char *word)
{
    return (strncmp(word, "User:", 5) == 0 && word[5] != '\0') || kw_is_role(kb_view_str(word));
}

static bool take_word(const char *word, bool complete, struct cli_acl_words *w)
{
    bool is_permission = strcmp(word, "allow") == 0 || strcmp(word, "deny") == 0;
    if (is_permission && !complete && w->permission == KW_ACL_ANY)
        w->permission = word[0] == 'a' ? KW_ACL_ALLOW : KW_ACL_DENY;
    else if (is_principal(word) && w->principal.data == NULL)
        w->principal = kw_str_of(word);
    else
        return take_resource(word, w) || take_operations(word, w);
    return true;
}

bool cli_acl_is_address(const char *host)
{
    const struct kw_str address = {.data = host, .size = (int32_t)strcspn(host, "/")};
    return kw_subnet_parse(address, &(struct kw_subnet){0});
}

static int check_complete(const struct cli_acl_words *w)
{
    if (w->principal.data == NULL || w->operations == 0 || w->resources_count == 0) {
        cli_error(
            "give a principal, an operation and a resource, as in: User:app read topic:orders");
        return CLI_USAGE;
    }
    if (kw_str_is(w->principal, "Role:*")) {
        cli_error("Role:* is not a wildcard. Name a role, or use User:* for everyone");
        return CLI_USAGE;
    }
    if (w->host.data != NULL && !kw_str_is(w->host, "*") && !cli_acl_is_address(w->host.data)) {
        cli_error("--host: \"%s\" is not an IP address. Brokers do not resolve names",
                  w->host.data);
        return CLI_USAGE;
    }
    for (size_t i = 0; i < w->resources_count; i++) {
        enum kw_acl_resource resource = (enum kw_acl_resource)w->resources[i].resource;
        uint32_t unfit = w->operations &
                         ~((uint32_t)kw_acl_operations_of(resource) | 1U << KW_ACL_ALL);
        if (unfit != 0) {
            cli_error("%s is not an operation on a %s. Use one command for each type of resource",
                      kw_acl_operation_name(__builtin_ctz(unfit)), resource_words[resource]);
            return CLI_USAGE;
        }
    }
    return CLI_OK;
}

int cli_acl_words_parse(const struct cli_args *args, bool complete, struct cli_acl_words *ret)
{
    *ret = (struct cli_acl_words){.permission = KW_ACL_ANY,
                                  .host = kw_str_of(args->access.client_host),
                                  .exact = args->access.exact};
    for (size_t i = 0; i < args->operands_count; i++) {
        if (take_word(args->operands[i], complete, ret))
            continue;
        cli_error("unexpected \"%s\". Give one principal (User:NAME or Role:NAME), operations "
                  "(read,write,create,"
                  "delete,alter,describe,describe-configs,alter-configs,all) and resources "
                  "(topic:NAME, group:NAME, transactional-id:NAME, cluster)",
                  args->operands[i]);
        return CLI_USAGE;
    }
    return complete ? check_complete(ret) : CLI_OK;
}

const char *cli_acl_escape(struct kb_arena *arena, struct kw_str text)
{
    KB_SCOPED_BUF escaped = {0};
    kw_escape_controls(text, &escaped);
    kb_buf_append(&escaped, "", 1);
    const char *copy = kb_arena_memdup(arena, escaped.data, escaped.size);
    return copy != NULL ? copy : "?";
}

const char *cli_acl_resource_text(struct kb_arena *arena, const struct kw_acl *acl)
{
    bool has_word = acl->resource >= KW_ACL_TOPIC && acl->resource <= KW_ACL_TRANSACTIONAL_ID;
    const char *suffix = acl->pattern == KW_ACL_PREFIXED ? "*" : "";
    if (acl->resource == KW_ACL_CLUSTER)
        return resource_words[KW_ACL_CLUSTER];
    /* Other tools can create such an ACL, which is easily taken for a prefix. */
    if (*suffix == '\0' && acl->name.size > 1 && acl->name.data[acl->name.size - 1] == '*')
        suffix = " (literal)";
    const char *text = kb_arena_printf(arena, "%s:%s%s",
                                       has_word ? resource_words[acl->resource]
                                                : kw_acl_resource_name(acl->resource),
                                       cli_acl_escape(arena, acl->name), suffix);
    return text != NULL ? text : "?";
}

json_t *cli_acl_json(const struct kw_acl *acl)
{
    return json_pack(
        "{s:s, s:o, s:s, s:s, s:s, s:o, s:o}", "permission",
        kw_acl_permission_name(acl->permission), "principal", cli_str_json(acl->principal),
        "operation", kw_acl_operation_name(acl->operation), "resource_type",
        kw_acl_resource_name(acl->resource), "pattern_type", kw_acl_pattern_name(acl->pattern),
        "resource_name", cli_str_json(acl->name), "host", cli_str_json(acl->host));
}
