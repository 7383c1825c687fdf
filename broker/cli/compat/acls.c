/* kafka-acls. */
#include <ctype.h>
#include <stdlib.h>

#include "broker/admin/report/floor.h"
#include "proto/kafka/roles.h"
#include "broker/cli/compat/acls_private.h"
#include "proto/base/scoped.h"

/* ---- order ---- */

static int compare_resources(const struct kw_acl *a, const struct kw_acl *b)
{
    int r = a->resource != b->resource ? a->resource - b->resource
                                       : kw_str_compare(a->name, b->name);
    return r != 0 ? r : a->pattern - b->pattern;
}

static int compare(const void *x, const void *y)
{
    const struct kw_acl *a = x;
    const struct kw_acl *b = y;
    int r = compare_resources(a, b);
    r = r != 0 ? r : kw_str_compare(a->principal, b->principal);
    r = r != 0 ? r : kw_str_compare(a->host, b->host);
    r = r != 0 ? r : a->operation - b->operation;
    return r != 0 ? r : a->permission - b->permission;
}

static void sort_unique(struct cli_acl_list *list)
{
    size_t kept = 0;
    if (list->count > 0)
        qsort(list->items, list->count, sizeof(list->items[0]), compare);
    for (size_t i = 0; i < list->count; i++) {
        if (kept == 0 || compare(&list->items[kept - 1], &list->items[i]) != 0)
            list->items[kept++] = list->items[i];
    }
    list->count = kept;
}

/* A view of the sorted list's entries for the resource at *at, which then moves past them. */
static struct cli_acl_list next_resource(const struct cli_acl_list *list, size_t *at)
{
    struct cli_acl_list part = {.items = &list->items[*at]};
    for (; *at < list->count && compare_resources(part.items, &list->items[*at]) == 0; ++*at)
        part.count++;
    return part;
}

/* ---- output ---- */

/* DescribeConfigs is printed as DESCRIBE_CONFIGS. */
static void print_constant(const char *before, const char *name)
{
    (void)fputs(before, stdout);
    for (const char *at = name; *at != '\0'; at++)
        (void)printf("%s%c", at > name && isupper((unsigned char)*at) ? "_" : "",
                     toupper((unsigned char)*at));
}

static void print_resource(const char *before, const struct kw_acl *acl, const char *after)
{
    (void)fputs(before, stdout);
    print_constant("ResourcePattern(resourceType=", kw_acl_resource_name(acl->resource));
    (void)fputs(", name=", stdout);
    compat_print_text(acl->name);
    print_constant(", patternType=", kw_acl_pattern_name(acl->pattern));
    (void)printf(")%s", after);
}

static void print_entry(const char *before, const struct kw_acl *acl, const char *after)
{
    (void)printf("%s(principal=", before);
    compat_print_text(acl->principal);
    (void)fputs(", host=", stdout);
    compat_print_text(acl->host);
    print_constant(", operation=", kw_acl_operation_name(acl->operation));
    print_constant(", permissionType=", kw_acl_permission_name(acl->permission));
    (void)printf(")%s", after);
}

static void print_entries(const struct cli_acl_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        print_entry("\t", &list->items[i], "\n");
}

/* ---- actions ---- */

static int add_to_resource(struct cli_client *c, struct kb_arena *arena,
                           const struct cli_acl_list *wanted)
{
    const struct kw_acl *first = wanted->items;
    const struct kw_acl filter = {.resource = first->resource,
                                  .pattern = first->pattern,
                                  .name = first->name,
                                  .operation = KW_ACL_ANY,
                                  .permission = KW_ACL_ANY};
    struct cli_acl_list existing = {0};
    struct cli_acl_list missing = {0};
    int r = cli_acls_describe(c, arena, &filter, &existing);
    sort_unique(&existing);
    for (size_t i = 0; r == CLI_OK && i < wanted->count; i++) {
        const struct kw_acl *acl = &wanted->items[i];
        if (existing.count == 0 ||
            bsearch(acl, existing.items, existing.count, sizeof(*acl), compare) == NULL) {
            cli_acl_list_add(&missing, *acl);
        } else {
            print_resource("Acl (pattern=", acl, "");
            print_entry(", entry=", acl, ") already exists.\n");
        }
    }
    for (size_t i = 0; r == CLI_OK && i < missing.count; i++) {
        /* Old brokers would accept such a Deny, and ignore it. */
        if (missing.items[i].permission == KW_ACL_DENY &&
            kw_is_role(kw_str_view(missing.items[i].principal)))
            r = cli_floor_require(c);
    }
    if (r == CLI_OK && missing.count > 0) {
        print_resource("Adding ACLs for resource `", first, "`: \n ");
        print_entries(&missing);
        (void)putchar('\n');
        r = cli_acls_create(c, arena, &missing);
    }
    (void)kb_free(existing.items);
    (void)kb_free(missing.items);
    return r;
}

static int remove_from_resource(struct cli_client *c, struct kb_arena *arena,
                                const struct cli_acl_list *filters)
{
    char reply[16];
    if (c->args->yes)
        return cli_acls_delete(c, arena, filters);
    if (filters->items[0].principal.data == NULL) {
        (void)fputs("Are you sure you want to delete all ACLs for", stdout);
    } else {
        (void)fputs("Are you sure you want to remove ACLs: \n ", stdout);
        print_entries(filters);
        (void)fputs(" from", stdout);
    }
    print_resource(" resource filter `", filters->items, "`? (y/n)\n");
    (void)fflush(stdout);
    if (fgets(reply, sizeof(reply), stdin) == NULL) {
        cli_error("the input ended without y or n. Add --force to remove ACLs without asking");
        return CLI_FAILED;
    }
    struct kw_str word = compat_trim(kw_str_of(reply));
    return kw_str_is(word, "y") || kw_str_is(word, "Y") ? cli_acls_delete(c, arena, filters)
                                                        : CLI_OK;
}

/* principal: null for all. */
static void print_current(const struct cli_acl_list *all, struct kw_str principal)
{
    struct cli_acl_list shown = {0};
    for (size_t i = 0; i < all->count; i++) {
        if (principal.data == NULL || kw_str_equal(principal, all->items[i].principal))
            cli_acl_list_add(&shown, all->items[i]);
    }
    for (size_t at = 0; at < shown.count;) {
        struct cli_acl_list part = next_resource(&shown, &at);
        print_resource("Current ACLs for resource `", part.items, "`:\n");
        print_entries(&part);
        (void)putchar('\n');
    }
    (void)kb_free(shown.items);
}

static int list_acls(const struct compat_line *line, struct cli_client *c, struct kb_arena *arena,
                     const struct cli_acl_list *filters)
{
    struct cli_acl_list found = {0};
    const char *name = NULL;
    int r = CLI_OK;
    for (size_t i = 0; r == CLI_OK && i < filters->count; i++)
        r = cli_acls_describe(c, arena, &filters->items[i], &found);
    sort_unique(&found);
    if (r == CLI_OK && !compat_has(line, "principal"))
        print_current(&found, kw_str_null());
    for (size_t at = 0; r == CLI_OK && (name = compat_next(line, "principal", &at)) != NULL;) {
        struct kw_str principal = compat_trim(kw_str_of(name));
        (void)fputs("ACLs for principal `", stdout);
        compat_print_text(principal);
        (void)puts("`");
        print_current(&found, principal);
    }
    (void)kb_free(found.items);
    return r;
}

static int act(const struct compat_line *line, const struct cli_args *args,
               const struct cli_acl_list *selected)
{
    struct cli_client c;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int r = compat_connect(&c, args);
    if (r == CLI_OK && line->action == COMPAT_ACLS_LIST)
        r = list_acls(line, &c, &arena, selected);
    for (size_t at = 0; r == CLI_OK && line->action != COMPAT_ACLS_LIST && at < selected->count;) {
        struct cli_acl_list part = next_resource(selected, &at);
        r = line->action == COMPAT_ACLS_ADD ? add_to_resource(&c, &arena, &part)
                                            : remove_from_resource(&c, &arena, &part);
    }
    cli_client_release(&c);
    return r;
}

static int run(const struct compat_line *line, struct cli_args *args)
{
    struct cli_acl_list selected = {0};
    int r = CLI_USAGE;
    args->yes = compat_has(line, "force");
    if (compat_acls_translate(line, &selected)) {
        sort_unique(&selected);
        r = act(line, args, &selected);
    }
    (void)kb_free(selected.items);
    return r;
}

const struct compat_tool compat_acls = {"kafka-acls", "Add, remove and list ACLs.", run,
                                        compat_acls_flags};
