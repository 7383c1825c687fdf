#include "broker/features/mirror/acl_scope.h"

#include <stdlib.h>

#include "coordinator/groups/text.h"
#include "coordinator/metadata/access/acl.h"

enum { SHOWN_BYTES_MAX = 256 };

int sync_acl_order(const void *left, const void *right)
{
    const struct kw_acl *a = left;
    const struct kw_acl *b = right;
    const int orders[] = {
        a->resource - b->resource,       kw_str_compare(a->name, b->name),
        a->pattern - b->pattern,         a->operation - b->operation,
        a->permission - b->permission,   kw_str_compare(a->principal, b->principal),
        kw_str_compare(a->host, b->host)};
    for (size_t i = 0; i < sizeof(orders) / sizeof(orders[0]); i++) {
        if (orders[i] != 0)
            return orders[i];
    }
    return 0;
}

struct kw_str sync_acl_user(const struct kw_acl *acl)
{
    const struct kw_str type = KW_STR("User:");
    const struct kw_str p = acl->principal;
    return p.size >= type.size && memcmp(p.data, type.data, (size_t)type.size) == 0
               ? (struct kw_str){p.data + type.size, p.size - type.size}
               : kw_str_null();
}

static void sort_unique(struct sync_acls *list)
{
    size_t kept = 0;
    if (list->count > 1)
        qsort(list->items, list->count, sizeof(list->items[0]), sync_acl_order);
    for (size_t i = 0; i < list->count; i++) {
        if (kept == 0 || sync_acl_order(&list->items[kept - 1], &list->items[i]) != 0)
            list->items[kept++] = list->items[i];
    }
    list->count = kept;
}

static bool is_copy(const struct meta_topic *t, const struct meta_mirror *m)
{
    return m != NULL && t->mirrored != NULL && t->mirrored->mirror_id == m->id;
}

bool sync_filters_groups(const struct sync_survey *s)
{
    return s->groups_regex != NULL || s->excluded_groups != NULL;
}

bool sync_is_partial(const struct sync_survey *s, const struct meta_image *image,
                     const struct meta_mirror *m)
{
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        if (!meta_topic_name_internal(t->name) && !is_copy(t, m) &&
            (m == NULL || t->created_index < m->id))
            return true;
    }
    return s->topics_regex != NULL || s->excluded_topics != NULL || sync_filters_groups(s);
}

static bool is_wildcard(const struct kw_acl *acl)
{
    return acl->pattern == KW_ACL_LITERAL && kw_str_is(acl->name, "*");
}

bool sync_acl_is_wide(const struct sync_survey *s, const struct kw_acl *acl)
{
    bool is_pattern = acl->pattern != KW_ACL_LITERAL || is_wildcard(acl);
    switch (acl->resource) {
    case KW_ACL_TOPIC:
        return is_pattern;
    case KW_ACL_GROUP:
        return is_pattern && sync_filters_groups(s);
    case KW_ACL_TRANSACTIONAL_ID: /* no filter selects them, and the applications need theirs */
        return is_wildcard(acl);
    default:
        return true;
    }
}

static void add_resource(struct node_task *t, const struct sync_survey *s, struct sync_acls *all,
                         struct kw_acl of)
{
    if (!sync_acl_is_wide(s, &of))
        *NODE_PUSH(&t->scratch, all->items, all->count) =
            (struct kw_acl){.resource = of.resource, .pattern = of.pattern, .name = of.name};
}

static struct kw_acl literal(int8_t resource, struct kw_str name)
{
    return (struct kw_acl){.resource = resource, .pattern = KW_ACL_LITERAL, .name = name};
}

/* Returns the source's resources that the mirror selects. A resource that only an ACL entry names
 * counts too, or that entry's Allow would be copied without a wider Deny that covers it. */
static struct sync_acls selected_resources(struct node_task *t, const struct sync_survey *s,
                                           const struct meta_mirror *m,
                                           const struct sync_acls *list)
{
    struct sync_acls all = {0};
    for (size_t i = 0; i < list->count; i++)
        add_resource(t, s, &all, list->items[i]);
    for (size_t i = 0; i < s->groups_count; i++)
        add_resource(t, s, &all, literal(KW_ACL_GROUP, s->groups[i].id));
    for (size_t i = 0; i < s->topics_count; i++) {
        if (s->topics[i].role == SYNC_TOPIC_NEW)
            add_resource(t, s, &all, literal(KW_ACL_TOPIC, kw_str_of(s->topics[i].name)));
    }
    for (size_t i = 0; i < meta_image_topics_count(t->node->image); i++) {
        const struct meta_topic *copy = meta_image_topic_at(t->node->image, i);
        if (is_copy(copy, m))
            add_resource(t, s, &all, literal(KW_ACL_TOPIC, kw_str_of(copy->name)));
    }
    sort_unique(&all);
    return all;
}

static void expand(struct node_task *t, struct kw_acl acl, const struct sync_acls *resources,
                   struct sync_acls *to)
{
    const struct kw_acl first = {.resource = acl.resource,
                                 .name = is_wildcard(&acl) ? KW_STR("") : acl.name};
    size_t at = 0;
    for (size_t end = resources->count; at < end;) {
        size_t middle = at + (end - at) / 2;
        if (sync_acl_order(&resources->items[middle], &first) < 0)
            at = middle + 1;
        else
            end = middle;
    }
    for (; at < resources->count; at++) {
        const struct kw_acl *r = &resources->items[at];
        if (r->resource != first.resource || r->name.size < first.name.size ||
            memcmp(r->name.data, first.name.data, (size_t)first.name.size) != 0)
            return;
        acl.name = r->name;
        acl.pattern = r->pattern;
        if (meta_acl_problem(&acl) == NULL)
            *NODE_PUSH(&t->scratch, to->items, to->count) = acl;
    }
}

bool sync_narrow_acls(struct node_task *t, const struct sync_survey *s, const struct meta_mirror *m,
                      struct sync_acls *list)
{
    const struct sync_acls resources = selected_resources(t, s, m, list);
    struct sync_acls narrow = {0};
    for (size_t i = 0; i < list->count; i++) {
        if (sync_acl_is_wide(s, &list->items[i]))
            expand(t, list->items[i], &resources, &narrow);
        else
            *NODE_PUSH(&t->scratch, narrow.items, narrow.count) = list->items[i];
        if (narrow.count > META_ACLS_MAX)
            return false;
    }
    sort_unique(&narrow);
    *list = narrow;
    return true;
}

bool sync_acl_covers_copy(const struct meta_image *image, const struct meta_mirror *m,
                          const struct kw_acl *acl, const struct kb_regex *narrowed)
{
    char *name = kb_strndup(acl->name.data, is_wildcard(acl) ? 0 : (size_t)acl->name.size);
    size_t size = strlen(name) + (acl->pattern == KW_ACL_LITERAL && !is_wildcard(acl));
    size_t end = acl->resource == KW_ACL_TOPIC ? meta_image_topics_count(image) : 0;
    bool covers = false;
    for (size_t i = meta_image_topic_lower_bound(image, name); !covers && i < end; i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        if (strncmp(t->name, name, size) != 0)
            break;
        covers = is_copy(t, m) && t->mirrored->state == META_MIRRORED_COPYING &&
                 sync_matches(narrowed, kw_str_of(t->name));
    }
    (void)kb_free(name);
    return covers;
}

static int shown_size(struct kw_str text)
{
    return text.size < SHOWN_BYTES_MAX ? text.size : SHOWN_BYTES_MAX;
}

char *sync_acl_text(struct kb_arena *arena, const struct kw_acl *acl)
{
    bool has_host = !kw_str_is(acl->host, "*");
    bool is_cluster = acl->resource == KW_ACL_CLUSTER;
    const char *kind = is_cluster                      ? "cluster"
                       : acl->resource == KW_ACL_TOPIC ? "topic"
                       : acl->resource == KW_ACL_GROUP ? "group"
                       : acl->resource == KW_ACL_TRANSACTIONAL_ID
                           ? "transactional-id"
                           : kw_acl_resource_name(acl->resource);
    return kb_arena_printf(
        arena, "%s %.*s %s %s%s%.*s%s%s%.*s", kw_acl_permission_name(acl->permission),
        shown_size(acl->principal), acl->principal.data, kw_acl_operation_name(acl->operation),
        kind, is_cluster ? "" : ":", is_cluster ? 0 : shown_size(acl->name), acl->name.data,
        acl->pattern == KW_ACL_LITERAL ? "" : "*", has_host ? " --host " : "",
        has_host ? shown_size(acl->host) : 0, acl->host.data);
}
