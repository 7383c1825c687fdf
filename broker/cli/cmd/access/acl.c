/* kvorum acl ls, allow, deny and rm. They use Kafka's APIs, so they also work with Apache Kafka. */
#include <stdlib.h>

#include "broker/cli/cmd/access/acl_open.h"
#include "broker/cli/cmd/access/acl_requests.h"
#include "broker/cli/cmd/access/acl_words.h"
#include "broker/cli/cmd/access/doubts.h"
#include "broker/cli/cmd/cmd.h"
#include "proto/kafka/acl_host.h"

static void print_table(const struct cli_args *args, struct kb_arena *arena,
                        const struct cli_acl_list *list)
{
    static const char *const columns[] = {"PERMISSION", "PRINCIPAL", "OPERATION",
                                          "RESOURCE",   "HOST",      NULL};
    struct libscols_table *t = cli_table_new(args, columns);
    for (size_t i = 0; i < list->count; i++) {
        const struct kw_acl *a = &list->items[i];
        cli_table_row(t, "%s\t%s\t%s\t%s\t%s", kw_acl_permission_name(a->permission),
                      cli_acl_escape(arena, a->principal), kw_acl_operation_name(a->operation),
                      cli_acl_resource_text(arena, a), cli_acl_escape(arena, a->host));
    }
    cli_table_print(t);
}

static json_t *report_of(const struct cli_acl_list *list)
{
    json_t *acls = json_array();
    for (size_t i = 0; i < list->count; i++) {
        json_t *row = cli_acl_json(&list->items[i]);
        const char *doubt = cli_acl_doubt(&list->items[i]);
        if (doubt != NULL)
            (void)json_object_set_new(row, "warning", json_string(doubt));
        (void)json_array_append_new(acls, row);
    }
    return json_pack("{s:o}", "acls", acls);
}

/* Once for the neighbours that differ only in their operation. */
static void warn_of_doubts(struct kb_arena *arena, const struct cli_acl_list *list)
{
    const struct kw_acl *last = NULL;
    for (size_t i = 0; i < list->count; i++) {
        const struct kw_acl *a = &list->items[i];
        const char *doubt = cli_acl_doubt(a);
        if (doubt == NULL ||
            (last != NULL && last->resource == a->resource && kw_str_equal(last->name, a->name) &&
             kw_str_equal(last->principal, a->principal)))
            continue;
        cli_error("warning: the ACL for %s on %s " CLI_DOUBT ": %s",
                  cli_acl_escape(arena, a->principal), cli_acl_resource_text(arena, a), doubt);
        last = a;
    }
}

/* Frees the list's items. */
static int end_dry_run(const struct cli_args *args, struct kb_arena *arena,
                       struct cli_acl_list *list, const char *verb)
{
    if (!args->json && list->count > 0)
        print_table(args, arena, list);
    int r = cli_would(args, report_of(list), "%s %zu ACL%s", verb, list->count,
                      CLI_PLURAL(list->count));
    (void)kb_free(list->items);
    return r;
}

static void print(const struct cli_args *args, struct kb_arena *arena,
                  const struct cli_acl_list *list)
{
    if (args->json) {
        cli_json_print(args, report_of(list));
    } else if (list->count > 0) {
        print_table(args, arena, list);
    } else if (!args->no_headers) {
        (void)fprintf(args->out, "no ACLs found\n");
    }
}

/* The ACLs that the operands select. covering: a plain name also selects prefixes and wildcards. */
static int find(struct cli_client *c, struct kb_arena *arena, bool covering,
                struct cli_acl_list *list)
{
    struct cli_acl_words w;
    struct kw_acl resource = {.resource = KW_ACL_ANY, .pattern = KW_ACL_ANY};
    if (cli_acl_words_parse(c->args, false, &w) != CLI_OK)
        return CLI_USAGE;
    if (w.resources_count > 1) {
        cli_error("give at most one resource, such as topic:orders");
        return CLI_USAGE;
    }
    if (w.resources_count == 1)
        resource = w.resources[0];
    if (covering && resource.pattern == KW_ACL_LITERAL)
        resource.pattern = KW_ACL_MATCH;
    resource.principal = w.principal;
    resource.host = w.host;
    resource.operation = KW_ACL_ANY;
    resource.permission = w.permission;
    int r = cli_acls_describe(c, arena, &resource, list);
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        uint8_t operation = (uint8_t)list->items[i].operation;
        if (w.operations == 0 || (operation < 32 && (w.operations >> operation & 1) != 0))
            list->items[kept++] = list->items[i];
    }
    list->count = kept;
    return r;
}

int cli_acl_ls(struct cli_client *c, struct kb_arena *arena)
{
    struct cli_acl_list list = {0};
    int r = find(c, arena, true, &list);
    if (r == CLI_OK)
        print(c->args, arena, &list);
    if (r == CLI_OK && !c->args->json)
        warn_of_doubts(arena, &list);
    (void)kb_free(list.items);
    return r;
}

static int run_add(struct cli_client *c, struct kb_arena *arena, int8_t permission)
{
    struct cli_acl_words w;
    struct cli_acl_list list = {0};
    if (cli_acl_words_parse(c->args, true, &w) != CLI_OK)
        return CLI_USAGE;
    /* CreateAcls cannot only validate, so a dry run makes the controller's check itself. */
    if (c->args->dry_run && w.host.data != NULL && !kw_str_is(w.host, "*") &&
        !kw_subnet_parse(w.host, &(struct kw_subnet){0})) {
        cli_error("--host: \"%s\" is not a subnet such as 10.0.0.0/8", w.host.data);
        return CLI_FAILED;
    }
    for (size_t i = 0; i < w.resources_count; i++) {
        struct kw_acl acl = w.resources[i];
        acl.permission = permission;
        acl.principal = w.principal;
        acl.host = w.host.data != NULL ? w.host : KW_STR("*");
        for (acl.operation = KW_ACL_ALL; w.operations >> acl.operation != 0; acl.operation++) {
            if ((w.operations >> acl.operation & 1) != 0)
                cli_acl_list_add(&list, acl);
        }
    }
    warn_of_doubts(arena, &list);
    int r = cli_acls_guard_open(c, arena, &list);
    if (r == CLI_OK && c->args->dry_run)
        return end_dry_run(c->args, arena, &list, "add");
    if (r == CLI_OK && list.count > 0)
        r = cli_acls_create(c, arena, &list);
    if (r == CLI_OK && (list.count > 0 || c->args->json))
        print(c->args, arena, &list);
    (void)kb_free(list.items);
    return r;
}

int cli_acl_allow(struct cli_client *c, struct kb_arena *arena)
{
    return run_add(c, arena, KW_ACL_ALLOW);
}

int cli_acl_deny(struct cli_client *c, struct kb_arena *arena)
{
    return run_add(c, arena, KW_ACL_DENY);
}

static int confirm(const struct cli_args *args, struct kb_arena *arena,
                   const struct cli_acl_list *list)
{
    if (list->count == 0) {
        cli_error("no ACL matches. See: kvorum acl ls");
        return CLI_NOT_FOUND;
    }
    if (!args->json)
        print_table(args, arena, list);
    return cli_confirm(args, "This removes %zu ACL%s.", list->count, list->count == 1 ? "" : "s");
}

int cli_acl_rm(struct cli_client *c, struct kb_arena *arena)
{
    struct cli_acl_list list = {0};
    int r = find(c, arena, false, &list);
    if (r == CLI_OK && list.count > 0)
        cli_acls_warn_of_opening(c, arena, &list);
    if (r == CLI_OK && c->args->dry_run && list.count > 0)
        return end_dry_run(c->args, arena, &list, "remove");
    if (r == CLI_OK)
        r = confirm(c->args, arena, &list);
    /* One exact filter per entry, so that nothing is removed that the user has not seen. */
    if (r == CLI_OK)
        r = cli_acls_delete(c, arena, &list);
    if (r == CLI_OK && c->args->json)
        print(c->args, arena, &list);
    else if (r == CLI_OK)
        cli_print(c->args->out, "removed %zu ACL%s\n", list.count, list.count == 1 ? "" : "s");
    (void)kb_free(list.items);
    return r;
}
