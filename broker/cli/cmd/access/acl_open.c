#include "broker/cli/cmd/access/acl_open.h"

#include <unistd.h>

#include "broker/cli/cmd/access/acl_words.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/configs.h"

#define SETTING "allow.everyone.if.no.acl.found"

static const struct kw_acl any = {KW_ACL_ANY, KW_ACL_ANY, KW_ACL_ANY, KW_ACL_ANY};

enum cli_acl_openness cli_acls_openness(struct cli_client *c, struct kb_arena *arena)
{
    CLI_GAPS_EXCUSED; /* CLI_ACLS_UNKNOWN */
    if (cli_client_refresh(c, NULL, 0) < 0 || c->metadata->brokers_count == 0)
        return CLI_ACLS_UNKNOWN;
    int32_t node_id = c->metadata->brokers[0].node_id;
    struct kw_str key = KW_STR(SETTING);
    struct kw_describe_configs_request_resource broker = {
        .resource_type = CLI_CONFIG_BROKER,
        .resource_name = kw_str_of(kb_arena_printf(arena, "%d", node_id)),
        .configuration_keys = &key,
        .configuration_keys_count = 1};
    struct kw_describe_configs_request request = {.resources = &broker, .resources_count = 1};
    struct cli_request call = {
        .node_id = node_id, .api_key = KW_API_DESCRIBE_CONFIGS, .request = &request};
    (void)cli_client_call(c, arena, &call, 1);
    cli_client_renew(c);
    const struct kw_describe_configs_response *r = call.response;
    if (r == NULL || r->results_count != 1 || r->results[0].error_code != KW_NONE)
        return CLI_ACLS_UNKNOWN;
    if (r->results[0].configs_count == 0)
        return CLI_ACLS_CLOSED;
    struct kw_str value = r->results[0].configs[0].value;
    if (value.data == NULL)
        return CLI_ACLS_HIDDEN;
    return value.size == 4 && strncasecmp(value.data, "true", 4) == 0 ? CLI_ACLS_OPEN
                                                                      : CLI_ACLS_CLOSED;
}

static bool is_wildcard(const struct kw_acl *a)
{
    return a->pattern == KW_ACL_LITERAL && kw_str_is(a->name, "*");
}

/* Every resource of b is one of a. */
static bool covers(const struct kw_acl *a, const struct kw_acl *b)
{
    if (a->resource != b->resource || is_wildcard(a) || is_wildcard(b))
        return a->resource == b->resource && is_wildcard(a);
    if (a->pattern == KW_ACL_LITERAL)
        return b->pattern == KW_ACL_LITERAL && kw_str_equal(a->name, b->name);
    return a->name.size <= b->name.size &&
           memcmp(a->name.data, b->name.data, (size_t)a->name.size) == 0;
}

static bool closes(const struct kw_acl *acl, const struct cli_acl_list *present)
{
    for (size_t i = 0; i < present->count; i++) {
        if (covers(&present->items[i], acl))
            return false;
    }
    return acl->permission != KW_ACL_ALLOW || acl->operation != KW_ACL_ALL ||
           !kw_str_is(acl->principal, "User:*") || !kw_str_is(acl->host, "*");
}

static void narrow(struct cli_acl_list *list, const struct cli_acl_list *present)
{
    struct cli_acl_list kept = {0};
    for (size_t i = 0; i < list->count; i++) {
        struct kw_acl acl = list->items[i];
        const struct kw_acl *last = NULL; /* the entries of a resource are adjacent */
        if (!closes(&acl, present)) {
            cli_acl_list_add(&kept, acl);
            continue;
        }
        for (size_t k = 0; k < present->count; k++) {
            const struct kw_acl *other = &present->items[k];
            if (!covers(&list->items[i], other) || (last != NULL && covers(last, other)))
                continue;
            last = other;
            acl.name = other->name;
            acl.pattern = other->pattern;
            cli_acl_list_add(&kept, acl);
        }
    }
    (void)kb_free(list->items);
    *list = kept;
}

static const char *premise_of(enum cli_acl_openness openness)
{
    if (openness == CLI_ACLS_OPEN)
        return "has " SETTING "=true, so";
    return openness == CLI_ACLS_HIDDEN ? "sets " SETTING " and hides its value. If that is true,"
                                       : "does not show " SETTING ". If that is true,";
}

static int warn(struct cli_client *c, struct kb_arena *arena, const struct kw_acl *acl,
                enum cli_acl_openness openness)
{
    cli_error("warning: the broker %s the first ACL on %s locks out every client that has no ACL "
              "of its own%s",
              premise_of(openness), cli_acl_resource_text(arena, acl),
              acl->permission == KW_ACL_ALLOW ? ". --keep-open avoids that" : "");
    if (c->args->dry_run || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
        return CLI_OK; /* scripts have always run this command without --yes */
    int r = cli_confirm(c->args, "This can stop running applications.");
    cli_client_renew(c);
    return r;
}

int cli_acls_guard_open(struct cli_client *c, struct kb_arena *arena, struct cli_acl_list *list)
{
    enum cli_acl_openness openness = cli_acls_openness(c, arena);
    bool keeps_open = c->args->access.keep_open;
    struct cli_acl_list present = {0};
    const struct kw_acl *closing = NULL;
    if (openness == CLI_ACLS_CLOSED ||
        (openness == CLI_ACLS_UNKNOWN && !keeps_open && !c->args->dry_run))
        return CLI_OK;
    int r = cli_acls_describe(c, arena, &any, &present);
    for (size_t i = 0; r == CLI_OK && closing == NULL && i < list->count; i++)
        closing = closes(&list->items[i], &present) ? &list->items[i] : NULL;
    if (closing != NULL && keeps_open) {
        narrow(list, &present);
        cli_error("resources without ACLs get none, because %s",
                  openness == CLI_ACLS_OPEN
                      ? SETTING " opens them to everyone"
                      : "the broker does not show the value of " SETTING
                        ". If that is false, repeat this without --keep-open");
    } else if (closing != NULL) {
        r = warn(c, arena, closing, openness);
    }
    (void)kb_free(present.items);
    return r;
}

static size_t count_covering(const struct cli_acl_list *list, const struct kw_acl *acl)
{
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++)
        count += covers(&list->items[i], acl);
    return count;
}

void cli_acls_warn_of_opening(struct cli_client *c, struct kb_arena *arena,
                              const struct cli_acl_list *removed)
{
    enum cli_acl_openness openness = cli_acls_openness(c, arena);
    struct cli_acl_list present = {0};
    const struct kw_acl *last = NULL;
    if (openness == CLI_ACLS_CLOSED || (openness == CLI_ACLS_UNKNOWN && !c->args->dry_run))
        return;
    int r = cli_acls_describe(c, arena, &any, &present);
    for (size_t i = 0; r == CLI_OK && last == NULL && i < removed->count; i++) {
        const struct kw_acl *acl = &removed->items[i];
        last = count_covering(&present, acl) <= count_covering(removed, acl) ? acl : NULL;
    }
    if (last != NULL)
        cli_error("warning: the broker %s removing the last ACL on %s opens it to every client",
                  premise_of(openness), cli_acl_resource_text(arena, last));
    (void)kb_free(present.items);
}
