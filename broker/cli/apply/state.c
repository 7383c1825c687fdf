#include "broker/cli/apply/state.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>

#include "proto/base/assert.h"
#include "proto/kafka/acl_host.h"

const char *const apply_sections[] = {"topics", "users", "quotas", "acls", NULL};
const char *const apply_part_keys[] = {"user", "client", "ip"};
const char *const apply_part_types[] = {"user", "client-id", "ip"};

void *apply_allocated(void *memory)
{
    KB_ASSERT(memory != NULL);
    return memory;
}

const char *apply_copy(struct kb_arena *arena, struct kw_str text)
{
    return text.data != NULL
               ? apply_allocated(kb_arena_strndup(arena, text.data, (size_t)text.size))
               : NULL;
}

void apply_state_init(struct apply_state *s)
{
    *s = (struct apply_state){.path = ""};
    kb_arena_init(&s->arena, SIZE_MAX / 2); /* files and responses have their own limits */
}

void apply_state_release(struct apply_state *s)
{
    for (size_t kind = 0; kind < APPLY_KINDS; kind++)
        (void)kb_free(s->lists[kind].items);
    kb_arena_release(&s->arena);
}

/* ---- ACLs ---- */

const char *apply_acl_word(struct kb_arena *arena, const char *name)
{
    char *word = APPLY_ARRAY(arena, char, 2 * strlen(name));
    for (size_t size = 0; *name != '\0'; name++) {
        if (size > 0 && isupper((unsigned char)*name))
            word[size++] = '-';
        word[size++] = (char)tolower((unsigned char)*name);
    }
    return word;
}

const char *apply_acl_resource(struct kb_arena *arena, const struct kw_acl *acl)
{
    const char *type = apply_acl_word(arena, kw_acl_resource_name(acl->resource));
    if (acl->resource == KW_ACL_CLUSTER && acl->pattern == KW_ACL_LITERAL)
        return type;
    return APPLY_TEXT(arena, "%s:%s%s", type, acl->name.data,
                      acl->pattern == KW_ACL_PREFIXED ? "*" : "");
}

bool apply_acl_needs_exact(const struct kw_acl *acl)
{
    return acl->pattern == KW_ACL_LITERAL && acl->name.size > 1 &&
           acl->name.data[acl->name.size - 1] == '*';
}

struct kw_str apply_resource_key(struct kb_arena *arena, const struct kw_acl *acl)
{
    return kw_str_of(
        APPLY_TEXT(arena, "%d %d %.*s", acl->resource, acl->pattern, CLI_STR(acl->name)));
}

/* ---- items ---- */

struct apply_item *apply_add(struct apply_state *s, enum apply_kind kind, struct kw_str name,
                             unsigned line)
{
    struct apply_list *list = &s->lists[kind];
    kb_array_reserve(list->items, list->count, list->capacity);
    struct apply_item *item = memset(&list->items[list->count++], 0, sizeof(*item));
    item->name = apply_copy(&s->arena, name);
    item->path = s->path;
    item->line = line;
    return item;
}

/* The quotes keep a name with spaces from being taken for several parts of another item's name. */
static void append_quoted(struct kb_buf *to, const char *before, const char *text)
{
    const char *quote = strpbrk(text, " \"\\") != NULL ? "\"" : "";
    kb_buf_printf(to, "%s%s", before, quote);
    for (; *text != '\0'; text++) {
        if (*text == '"' || *text == '\\')
            kb_buf_append_str(to, "\\");
        kb_buf_append(to, text, 1);
    }
    kb_buf_append_str(to, quote);
}

static struct apply_item *add_named(struct apply_state *s, enum apply_kind kind,
                                    struct kb_buf *name, unsigned line)
{
    struct apply_item *item =
        apply_add(s, kind, (struct kw_str){(const char *)name->data, (int32_t)name->size}, line);
    kb_buf_release(name);
    return item;
}

struct apply_item *apply_add_quota(struct apply_state *s, const struct kw_str entity[APPLY_PARTS],
                                   unsigned line)
{
    const char *parts[APPLY_PARTS];
    struct kb_buf name = {0};
    for (size_t p = 0; p < APPLY_PARTS; p++) {
        char normal[INET6_ADDRSTRLEN];
        parts[p] = apply_copy(&s->arena, entity[p]);
        if (parts[p] == NULL)
            continue;
        struct kw_subnet a;
        bool is_address = p == APPLY_IP && strchr(parts[p], '/') == NULL &&
                          kw_subnet_parse(entity[p], &a) &&
                          inet_ntop(a.address_bits == 32 ? AF_INET : AF_INET6, a.address, normal,
                                    sizeof(normal)) != NULL;
        kb_buf_printf(&name, "%s%s", name.size > 0 ? " " : "", apply_part_keys[p]);
        append_quoted(&name, ":", is_address ? normal : parts[p]);
    }
    KB_ASSERT(name.size > 0);
    struct apply_item *item = add_named(s, APPLY_QUOTAS, &name, line);
    memcpy(item->entity, parts, sizeof(parts));
    return item;
}

struct apply_item *apply_add_acl(struct apply_state *s, struct kw_acl acl, unsigned line)
{
    struct kb_buf name = {0};
    acl.name = kw_str_of(APPLY_TEXT(&s->arena, "%.*s", CLI_STR(acl.name)));
    acl.principal = kw_str_of(APPLY_TEXT(&s->arena, "%.*s", CLI_STR(acl.principal)));
    acl.host = kw_str_of(APPLY_TEXT(&s->arena, "%.*s", CLI_STR(acl.host)));
    append_quoted(&name, "", acl.principal.data);
    if (!kw_str_is(acl.host, "*"))
        append_quoted(&name, " from ", acl.host.data);
    append_quoted(&name, apply_acl_needs_exact(&acl) ? " on exactly " : " on ",
                  apply_acl_resource(&s->arena, &acl));
    kb_buf_printf(&name, ": %s %s", acl.permission == KW_ACL_DENY ? "deny" : "allow",
                  apply_acl_word(&s->arena, kw_acl_operation_name(acl.operation)));
    struct apply_item *item = add_named(s, APPLY_ACLS, &name, line);
    item->acl = acl;
    return item;
}

void apply_add_owned(struct apply_state *s, struct kw_acl pattern, unsigned line)
{
    pattern.name = kw_str_of(apply_copy(&s->arena, pattern.name));
    apply_add(s, APPLY_OWNED, apply_resource_key(&s->arena, &pattern), line)->acl = pattern;
}

const struct apply_item *apply_find_owner(const struct apply_state *s, const struct kw_acl *acl)
{
    bool is_wildcard = acl->pattern == KW_ACL_LITERAL && kw_str_is(acl->name, "*");
    for (size_t i = 0; i < s->lists[APPLY_OWNED].count; i++) {
        const struct apply_item *item = &s->lists[APPLY_OWNED].items[i];
        const struct kw_acl *owned = &item->acl;
        if (owned->resource != KW_ACL_ANY && owned->resource != acl->resource)
            continue;
        if (owned->pattern == KW_ACL_LITERAL
                ? kw_str_is(owned->name, "*") ||
                      (acl->pattern == KW_ACL_LITERAL && kw_str_equal(owned->name, acl->name))
                : !is_wildcard &&
                      strncmp(acl->name.data, owned->name.data, (size_t)owned->name.size) == 0)
            return item;
    }
    return NULL;
}

/* Items and settings both start with their text. */
static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int by_name_and_place(const void *a, const void *b)
{
    const struct apply_item *x = a;
    const struct apply_item *y = b;
    int order = strcmp(x->name, y->name);
    if (order == 0)
        order = strcmp(x->path, y->path);
    return order != 0 ? order : (x->line > y->line) - (x->line < y->line);
}

void apply_state_sort(struct apply_state *s)
{
    for (size_t kind = 0; kind < APPLY_KINDS; kind++) {
        struct apply_list *list = &s->lists[kind];
        size_t kept = 0;
        if (list->count > 0)
            qsort(list->items, list->count, sizeof(list->items[0]), by_name_and_place);
        for (size_t i = 0; i < list->count; i++) {
            const struct apply_item item = list->items[i];
            if (item.settings_count > 0)
                qsort(item.settings, item.settings_count, sizeof(item.settings[0]), by_text);
            if (kind < APPLY_ACLS || kind == APPLY_PRINCIPALS || kept == 0 ||
                by_text(&list->items[kept - 1], &item) != 0)
                list->items[kept++] = item;
        }
        list->count = kept;
    }
}

const struct apply_item *apply_find(const struct apply_state *s, enum apply_kind kind,
                                    const char *name)
{
    const struct apply_list *list = &s->lists[kind];
    size_t first = 0; /* unlike bsearch, this finds the first of equal names */
    for (size_t end = list->count; first < end;) {
        size_t middle = first + (end - first) / 2;
        if (strcmp(list->items[middle].name, name) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    return first < list->count && strcmp(list->items[first].name, name) == 0 ? &list->items[first]
                                                                             : NULL;
}

const struct apply_setting *apply_find_setting(const struct apply_item *item, const char *key)
{
    if (item == NULL || item->settings_count == 0)
        return NULL;
    return bsearch(&key, item->settings, item->settings_count, sizeof(item->settings[0]), by_text);
}

bool apply_is_internal(const char *topic)
{
    return strcmp(topic, "__consumer_offsets") == 0 || strcmp(topic, "__transaction_state") == 0 ||
           strcmp(topic, "__share_group_state") == 0;
}

bool apply_is_throttle(const char *key)
{
    return strcmp(key, "leader.replication.throttled.replicas") == 0 ||
           strcmp(key, "follower.replication.throttled.replicas") == 0;
}
