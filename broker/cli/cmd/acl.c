/* kvorum acl ls, allow, deny and rm. They use Kafka's APIs, so they also work with Apache Kafka. */
#include <libsmartcols/libsmartcols.h>

#include "broker/cli/cmd/acl_words.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/report/client_text.h"

enum { REMOVALS_MAX = 1000 }; /* per request */

/* Texts are borrowed from the operands or the arena. */
struct acl_list {
    struct kw_acl *items;
    size_t count;
    size_t capacity;
};

static void add(struct acl_list *list, struct kw_acl acl)
{
    kb_array_reserve(list->items, list->count, list->capacity);
    list->items[list->count++] = acl;
}

static void print_table(const struct cli_args *args, struct kb_arena *arena,
                        const struct acl_list *list)
{
    static const char *const columns[] = {"PERMISSION", "PRINCIPAL", "OPERATION",
                                          "RESOURCE",   "HOST",      NULL};
    struct libscols_table *t = cli_table_new(args, columns);
    (void)scols_table_enable_noencoding(t, true); /* the cells are escaped already */
    for (size_t i = 0; i < list->count; i++) {
        const struct kw_acl *a = &list->items[i];
        cli_table_row(t, "%s\t%s\t%s\t%s\t%s", kw_acl_permission_name(a->permission),
                      cli_acl_escape(arena, a->principal), kw_acl_operation_name(a->operation),
                      cli_acl_resource_text(arena, a), cli_acl_escape(arena, a->host));
    }
    cli_table_print(t);
}

static void print(const struct cli_args *args, struct kb_arena *arena, const struct acl_list *list)
{
    if (args->json) {
        json_t *acls = json_array();
        for (size_t i = 0; i < list->count; i++)
            (void)json_array_append_new(acls, cli_acl_json(&list->items[i]));
        cli_json_print(args, json_pack("{s:o}", "acls", acls));
    } else if (list->count > 0) {
        print_table(args, arena, list);
    } else if (!args->no_headers) {
        (void)fprintf(args->out, "no ACLs found\n");
    }
}

static void take_described(const struct kw_describe_acls_response_resource *r, uint32_t operations,
                           struct acl_list *list)
{
    for (int32_t i = 0; i < r->acls_count; i++) {
        const struct kw_describe_acls_response_acl *a = &r->acls[i];
        if (operations == 0 ||
            ((uint8_t)a->operation < 32 && (operations >> a->operation & 1) != 0))
            add(list, (struct kw_acl){.resource = r->resource_type,
                                      .pattern = r->pattern_type,
                                      .operation = a->operation,
                                      .permission = a->permission_type,
                                      .name = r->resource_name,
                                      .principal = a->principal,
                                      .host = a->host});
    }
}

/* The ACLs that the operands select. covering: a plain name also selects prefixes and wildcards. */
static int find(struct cli_client *c, struct kb_arena *arena, bool covering, struct acl_list *list)
{
    static const char failure[] = "cannot list ACLs";
    struct cli_acl_words w;
    struct kw_acl resource = {.resource = KW_ACL_ANY, .pattern = KW_ACL_ANY};
    if (cli_acl_words_parse(c->args, false, &w) != CLI_OK)
        return CLI_USAGE;
    if (w.resources_count > 1) {
        cli_error("give at most one resource");
        return CLI_USAGE;
    }
    if (w.resources_count == 1)
        resource = w.resources[0];
    if (covering && resource.pattern == KW_ACL_LITERAL)
        resource.pattern = KW_ACL_MATCH;
    struct kw_describe_acls_request req = {.resource_type_filter = resource.resource,
                                           .resource_name_filter = resource.name,
                                           .pattern_type_filter = resource.pattern,
                                           .principal_filter = w.principal,
                                           .host_filter = w.host,
                                           .operation = KW_ACL_ANY,
                                           .permission_type = w.permission};
    struct cli_request call = {.api_key = KW_API_DESCRIBE_ACLS, .request = &req};
    if (cli_client_ask(c, arena, &call) < 0)
        return cli_client_fail(c, failure, &call);
    const struct kw_describe_acls_response *resp = call.response;
    if (resp->error_code != KW_NONE)
        return cli_kafka_fail(failure, resp->error_code, resp->error_message);
    for (int32_t i = 0; i < resp->resources_count; i++)
        take_described(&resp->resources[i], w.operations, list);
    return CLI_OK;
}

static int run_ls(struct cli_client *c, struct kb_arena *arena)
{
    struct acl_list list = {0};
    int r = find(c, arena, true, &list);
    if (r == CLI_OK)
        print(c->args, arena, &list);
    (void)kb_free(list.items);
    return r;
}

static int create(struct cli_client *c, struct kb_arena *arena, const struct acl_list *list)
{
    static const char failure[] = "cannot add ACLs";
    struct kw_create_acls_request req = {
        .creations = kb_new_array(struct kw_create_acls_request_creation, list->count)};
    struct cli_request call = {.api_key = KW_API_CREATE_ACLS, .request = &req};
    for (size_t i = 0; i < list->count; i++) {
        const struct kw_acl *a = &list->items[i];
        req.creations[req.creations_count++] =
            (struct kw_create_acls_request_creation){.resource_type = a->resource,
                                                     .resource_name = a->name,
                                                     .resource_pattern_type = a->pattern,
                                                     .principal = a->principal,
                                                     .host = a->host,
                                                     .operation = a->operation,
                                                     .permission_type = a->permission};
    }
    int r = cli_admin(c, arena, failure, &call);
    const struct kw_create_acls_response *resp = call.response;
    for (int32_t i = 0; r == CLI_OK && i < resp->results_count; i++) {
        if (resp->results[i].error_code != KW_NONE)
            r = cli_kafka_fail(failure, resp->results[i].error_code,
                               resp->results[i].error_message);
    }
    (void)kb_free(req.creations);
    return r;
}

static int run_add(struct cli_client *c, struct kb_arena *arena, int8_t permission)
{
    struct cli_acl_words w;
    struct acl_list list = {0};
    if (cli_acl_words_parse(c->args, true, &w) != CLI_OK)
        return CLI_USAGE;
    for (size_t i = 0; i < w.resources_count; i++) {
        struct kw_acl acl = w.resources[i];
        acl.permission = permission;
        acl.principal = w.principal;
        acl.host = w.host.data != NULL ? w.host : KW_STR("*");
        for (acl.operation = KW_ACL_ALL; w.operations >> acl.operation != 0; acl.operation++) {
            if ((w.operations >> acl.operation & 1) != 0)
                add(&list, acl);
        }
    }
    int r = create(c, arena, &list);
    if (r == CLI_OK)
        print(c->args, arena, &list);
    (void)kb_free(list.items);
    return r;
}

static int run_allow(struct cli_client *c, struct kb_arena *arena)
{
    return run_add(c, arena, KW_ACL_ALLOW);
}

static int run_deny(struct cli_client *c, struct kb_arena *arena)
{
    return run_add(c, arena, KW_ACL_DENY);
}

/* One exact filter per entry, so that nothing is removed that the user has not seen. */
static int remove_some(struct cli_client *c, struct kb_arena *arena, const struct acl_list *list,
                       size_t first)
{
    static const char failure[] = "cannot remove ACLs";
    struct kw_delete_acls_request req = {
        .filters = kb_new_array(struct kw_delete_acls_request_filter, REMOVALS_MAX)};
    struct cli_request call = {.api_key = KW_API_DELETE_ACLS, .request = &req};
    for (size_t i = first; i < list->count && i < first + REMOVALS_MAX; i++) {
        const struct kw_acl *a = &list->items[i];
        req.filters[req.filters_count++] =
            (struct kw_delete_acls_request_filter){.resource_type_filter = a->resource,
                                                   .resource_name_filter = a->name,
                                                   .pattern_type_filter = a->pattern,
                                                   .principal_filter = a->principal,
                                                   .host_filter = a->host,
                                                   .operation = a->operation,
                                                   .permission_type = a->permission};
    }
    c->deadline_ms = cli_now_ms() + (uint64_t)c->args->timeout_ms;
    int r = cli_admin(c, arena, failure, &call);
    const struct kw_delete_acls_response *resp = call.response;
    for (int32_t i = 0; r == CLI_OK && i < resp->filter_results_count; i++) {
        const struct kw_delete_acls_response_filter_result *f = &resp->filter_results[i];
        if (f->error_code != KW_NONE)
            r = cli_kafka_fail(failure, f->error_code, f->error_message);
    }
    (void)kb_free(req.filters);
    return r;
}

static int confirm(const struct cli_args *args, struct kb_arena *arena, const struct acl_list *list)
{
    char question[64];
    if (list->count == 0) {
        cli_error("no ACL matches. See: kvorum acl ls");
        return CLI_NOT_FOUND;
    }
    if (!args->json)
        print_table(args, arena, list);
    (void)snprintf(question, sizeof(question), "This removes %zu ACL%s.", list->count,
                   list->count == 1 ? "" : "s");
    return cli_confirm(args, question);
}

static int run_rm(struct cli_client *c, struct kb_arena *arena)
{
    struct acl_list list = {0};
    int r = find(c, arena, false, &list);
    if (r == CLI_OK)
        r = confirm(c->args, arena, &list);
    for (size_t i = 0; r == CLI_OK && i < list.count; i += REMOVALS_MAX)
        r = remove_some(c, arena, &list, i);
    if (r == CLI_OK && c->args->json)
        print(c->args, arena, &list);
    else if (r == CLI_OK)
        (void)fprintf(c->args->out, "removed %zu ACL%s\n", list.count, list.count == 1 ? "" : "s");
    (void)kb_free(list.items);
    return r;
}

int cli_acl_ls(const struct cli_args *args)
{
    return cli_with_client(args, run_ls);
}

int cli_acl_allow(const struct cli_args *args)
{
    return cli_with_client(args, run_allow);
}

int cli_acl_deny(const struct cli_args *args)
{
    return cli_with_client(args, run_deny);
}

int cli_acl_rm(const struct cli_args *args)
{
    return cli_with_client(args, run_rm);
}
