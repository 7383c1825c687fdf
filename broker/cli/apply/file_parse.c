#include "broker/cli/apply/file.h"
#include "broker/cli/cmd/access/acl_words.h"
#include "broker/cli/cmd/access/doubts.h"
#include "broker/cli/cmd/access/quota.h"
#include "broker/admin/util/units.h"
#include "proto/kafka/acl_host.h"

/* The limits on ACLs are a broker's. A short entry can stand for very many. */
enum { TOPIC_NAME_MAX = 249, ACLS_MAX = 100000, ACL_BYTES_MAX = 16 << 20, OWNED_MAX = 10000 };

struct reader {
    struct apply_state *state;
    struct apply_error *error;
    const struct apply_node *root; /* of the current document */
};

/* ---- values ---- */

static const struct apply_node *member(const struct apply_node *map, const char *key)
{
    const struct apply_node *n = map->first;
    while (n != NULL && strcmp(n->key, key) != 0)
        n = n->next;
    return n;
}

/* n may be missing or null, which is the same as empty. */
static bool expect(struct reader *r, const struct apply_node *n, enum apply_node_type type)
{
    return n == NULL || n->is_null || n->type == type ||
           apply_fail(r->error, n->line, "expected %s",
                      type == APPLY_LIST ? "a list, whose entries start with \"- \""
                                         : "keys with values, as in \"key: value\"");
}

/* `keys` ends with NULL, and starts with those that are required. */
static bool check_keys(struct reader *r, const struct apply_node *map, const char *const *keys,
                       size_t required)
{
    if (!expect(r, map, APPLY_MAP))
        return false;
    for (const struct apply_node *n = map->first; n != NULL; n = n->next) {
        struct cli_nearest near = {.word = n->key};
        const char *const *known = keys;
        while (*known != NULL && strcmp(*known, n->key) != 0)
            known++;
        if (*known != NULL || (map == r->root && strncmp(n->key, "x-", 2) == 0))
            continue;
        for (known = keys; *known != NULL; known++)
            cli_nearest_offer(&near, *known);
        return apply_fail(r->error, n->line, "unknown key \"%.100s\".%s%s", n->key,
                          cli_nearest_text(&near),
                          map == r->root ? " A key for shared values must start with x-" : "");
    }
    for (size_t i = 0; i < required; i++) {
        if (member(map, keys[i]) == NULL)
            return apply_fail(r->error, map->line, "this entry needs the key \"%s\"", keys[i]);
    }
    return true;
}

/* take_text and the next two functions leave *ret alone if the node is missing. */
static bool take_text(struct reader *r, const struct apply_node *n, const char **ret)
{
    if (n == NULL)
        return true;
    if (n->type != APPLY_SCALAR || n->is_null)
        return apply_fail(r->error, n->line,
                          "%.100s needs one value. Put it in quotes if it is empty or null, or has "
                          "a comma or colon",
                          n->key != NULL ? n->key : "this element");
    *ret = n->text;
    return true;
}

static bool take_flag(struct reader *r, const struct apply_node *n, bool *ret)
{
    if (n == NULL)
        return true;
    const char *text = n->text != NULL ? n->text : "";
    *ret = strcasecmp(text, "true") == 0;
    return *ret || strcasecmp(text, "false") == 0 ||
           apply_fail(r->error, n->line, "%s must be true or false", n->key);
}

static bool take_count(struct reader *r, const struct apply_node *n, int32_t max, int32_t *ret)
{
    int64_t count = *ret;
    if (n != NULL && (n->text == NULL || !cli_parse_number(n->text, 1, max, &count)))
        return apply_fail(r->error, n->line, "%s must be a whole number from 1 to %d", n->key, max);
    *ret = (int32_t)count;
    return true;
}

/* A list of texts, or a single text, as an array up to a NULL. NULL after an error. */
static const char **take_texts(struct reader *r, const struct apply_node *n)
{
    const char **texts = APPLY_ARRAY(&r->state->arena, const char *, n->count + 1);
    size_t count = 0;
    if (n->type != APPLY_LIST)
        return take_text(r, n, texts) ? texts : NULL;
    for (n = n->first; n != NULL; n = n->next) {
        if (!take_text(r, n, &texts[count++]))
            return NULL;
    }
    return texts;
}

static void own_resource(struct reader *r, const struct kw_acl *pattern, unsigned line)
{
    (void)apply_add(r->state, APPLY_RESOURCES, apply_resource_key(&r->state->arena, pattern), line);
}

/* ---- topics ---- */

static bool take_config(struct reader *r, const struct apply_node *n, struct apply_item *topic)
{
    struct kb_arena *arena = &r->state->arena;
    struct kb_buf entry = {0};
    const char **values = take_texts(r, n);
    if (values == NULL)
        return false;
    if (strchr(n->key, '=') != NULL)
        return apply_fail(r->error, n->line, "write a config as \"key: value\", without =");
    if (apply_is_throttle(n->key))
        return apply_fail(r->error, n->line, "%s belongs to partition moves. Remove it", n->key);
    kb_buf_printf(&entry, "%s=", n->key);
    for (size_t i = 0; values[i] != NULL; i++)
        kb_buf_printf(&entry, "%s%s", i > 0 ? "," : "", values[i]);
    const char *text = apply_copy(arena,
                                  (struct kw_str){(const char *)entry.data, (int32_t)entry.size});
    kb_buf_release(&entry);
    const char *value = cli_config_without_unit(arena, text) + strlen(n->key) + 1;
    topic->settings[topic->settings_count++] = (struct apply_setting){n->key, value};
    return strlen(value) <= CLI_NAME_BYTES_MAX ||
           apply_fail(r->error, n->line, "the list is too long");
}

static bool take_topic(struct reader *r, const struct apply_node *n)
{
    static const char *const keys[] = {"name",   "partitions", "replication-factor",
                                       "config", "delete",     NULL};
    static const char legal[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    const char *name = "";
    if (!check_keys(r, n, keys, 1) || !take_text(r, member(n, "name"), &name))
        return false;
    size_t size = strspn(name, legal);
    if (name[size] != '\0' || size > TOPIC_NAME_MAX || strncmp(name, "..", size) == 0)
        return apply_fail(
            r->error, n->line,
            "\"%.100s\" is not a topic name. Use 1 to %d letters, digits, '.', '_' and '-'", name,
            TOPIC_NAME_MAX);
    if (apply_is_internal(name))
        return apply_fail(r->error, n->line, "%s is an internal topic. Remove this entry", name);
    const struct kw_acl pattern = {
        .resource = KW_ACL_TOPIC, .pattern = KW_ACL_LITERAL, .name = kw_str_of(name)};
    own_resource(r, &pattern, n->line);
    const struct apply_node *config = member(n, "config");
    struct apply_item *t = apply_add(r->state, APPLY_TOPICS, kw_str_of(name), n->line);
    t->topic.partitions = t->topic.factor = -1;
    bool ok = take_flag(r, member(n, "delete"), &t->deleted) &&
              take_count(r, member(n, "partitions"), INT32_MAX, &t->topic.partitions) &&
              take_count(r, member(n, "replication-factor"), INT16_MAX, &t->topic.factor) &&
              expect(r, config, APPLY_MAP);
    if (config == NULL)
        return ok;
    t->settings = APPLY_ARRAY(&r->state->arena, struct apply_setting, config->count);
    for (n = config->first; ok && n != NULL; n = n->next)
        ok = take_config(r, n, t);
    return ok;
}

/* ---- users and quotas ---- */

static bool take_limits(struct reader *r, const struct apply_node *map, struct apply_item *quota)
{
    struct kb_arena *arena = &r->state->arena;
    if (map == NULL)
        return true;
    if (!expect(r, map, APPLY_MAP))
        return false;
    quota->settings = APPLY_ARRAY(arena, struct apply_setting, map->count);
    for (const struct apply_node *n = map->first; n != NULL; n = n->next) {
        double limit = 0;
        const char *key = cli_quota_parse(n->key, n->text != NULL ? n->text : "", &limit);
        if (key == NULL)
            return apply_fail(
                r->error, n->line,
                "unknown quota \"%.100s\". Use producer_byte_rate, consumer_byte_rate, "
                "request_percentage, controller_mutation_rate or connection_creation_rate",
                n->key);
        if (limit <= 0)
            return apply_fail(r->error, n->line, "%s needs a number above 0", n->key);
        if (strcmp(key, n->key) != 0 && member(map, key) != NULL)
            return apply_fail(r->error, n->line, "%s is the same quota as %s", n->key, key);
        quota->settings[quota->settings_count++] =
            (struct apply_setting){key, APPLY_TEXT(arena, "%.15g", limit)};
    }
    return true;
}

static bool take_user(struct reader *r, const struct apply_node *n)
{
    static const char *const keys[] = {"name", "password-file", "quotas", "delete", NULL};
    char copy[KS_NAME_BYTES_MAX + 1];
    const char *name = "";
    if (!check_keys(r, n, keys, 1) || !take_text(r, member(n, "name"), &name))
        return false;
    if (!ks_name_copy(kb_view_str(name), copy))
        return apply_fail(r->error, n->line, KS_NAME_RULE);
    if (strcmp(name, "*") == 0)
        return apply_fail(r->error, n->line,
                          "the default of all users belongs in the section quotas");
    const struct kw_str entity[APPLY_PARTS] = {[APPLY_USER] = kw_str_of(name)};
    struct apply_item *quota = apply_add_quota(r->state, entity, n->line);
    struct apply_item *u = apply_add(r->state, APPLY_USERS, kw_str_of(name), n->line);
    bool ok = take_flag(r, member(n, "delete"), &u->deleted) &&
              take_text(r, member(n, "password-file"), &u->user.password_file) &&
              take_limits(r, member(n, "quotas"), quota);
    if (u->deleted) {
        u->user.password_file = NULL;
        quota->settings_count = 0;
    }
    return ok;
}

static bool take_quota(struct reader *r, const struct apply_node *n)
{
    static const char *const keys[] = {"quotas", "user", "client", "ip", "unchecked", NULL};
    struct kw_str entity[APPLY_PARTS];
    bool unchecked = false;
    bool named = false;
    if (!check_keys(r, n, keys, 1) || !take_flag(r, member(n, "unchecked"), &unchecked))
        return false;
    for (size_t p = 0; p < APPLY_PARTS; p++) {
        const char *name = NULL;
        if (!take_text(r, member(n, apply_part_keys[p]), &name))
            return false;
        entity[p] = kw_str_of(name);
        named |= name != NULL;
    }
    if (!named)
        return apply_fail(r->error, n->line, "this entry needs a user, a client or both, or an ip");
    struct apply_item *quota = apply_add_quota(r->state, entity, n->line);
    bool ok = take_limits(r, member(n, "quotas"), quota);
    if (!unchecked && quota->settings_count > 0)
        quota->doubt = cli_quota_doubt(quota->entity[APPLY_USER], quota->entity[APPLY_CLIENT]);
    return ok;
}

/* ---- ACLs ---- */

struct grant {
    struct kw_acl acl; /* the current combination */
    uint32_t operations;
    uint32_t fitting; /* the operations that any of the entry's resources has */
    unsigned line;
    bool exact, unchecked;
};

static bool take_resource(struct reader *r, const char *text, struct grant *g)
{
    struct kw_acl *a = &g->acl;
    size_t size = strcspn(text, ":");
    a->resource = cli_acl_resource_find((struct kw_str){text, (int32_t)size});
    a->pattern = KW_ACL_LITERAL;
    a->name = text[size] == ':' ? kw_str_of(text + size + 1) : KW_ACL_CLUSTER_NAME;
    if (!g->exact && apply_acl_needs_exact(a)) {
        a->pattern = KW_ACL_PREFIXED;
        a->name.size--;
    }
    bool named = a->resource == KW_ACL_CLUSTER ? kw_str_equal(a->name, KW_ACL_CLUSTER_NAME)
                                               : text[size] == ':' && a->name.size > 0;
    return (a->resource != 0 && named) ||
           apply_fail(r->error, g->line,
                      "\"%.100s\" is not topic:NAME, group:NAME, transactional-id:NAME or cluster",
                      text);
}

static uint32_t operations_of(const struct kw_acl *acl)
{
    return (uint32_t)kw_acl_operations_of((enum kw_acl_resource)acl->resource) | 1U << KW_ACL_ALL;
}

static bool add_operations(struct reader *r, struct grant *g)
{
    const struct apply_list *acls = &r->state->lists[APPLY_ACLS];
    for (uint32_t left = g->operations; left != 0; left &= left - 1) {
        g->acl.operation = (int8_t)__builtin_ctz(left);
        r->state->acl_bytes +=
            (size_t)(g->acl.name.size + g->acl.principal.size + g->acl.host.size);
        if (acls->count == ACLS_MAX || r->state->acl_bytes > ACL_BYTES_MAX)
            return apply_fail(r->error, g->line, "the files can have %d ACLs with %d MiB of text",
                              ACLS_MAX, ACL_BYTES_MAX >> 20);
        struct apply_item *item = apply_add_acl(r->state, g->acl, g->line);
        /* As in [read, write] on a topic and a group, where Write is meant for the topic. */
        uint32_t fits = operations_of(&g->acl);
        item->optional = !g->unchecked && g->acl.resource <= KW_ACL_TRANSACTIONAL_ID &&
                         (g->operations & fits) != 0 &&
                         ((g->fitting & ~fits) >> g->acl.operation & 1) != 0;
        item->doubt = g->unchecked || item->optional ? NULL : cli_acl_doubt(&g->acl);
    }
    return true;
}

/* All of an entry but its principals and resources. */
static bool take_grant(struct reader *r, const struct apply_node *n, struct grant *g)
{
    const char *host = "*";
    bool deny = false;
    const char **words = take_texts(r, member(n, "operations"));
    if (words == NULL || !take_flag(r, member(n, "deny"), &deny) ||
        !take_flag(r, member(n, "exact"), &g->exact) ||
        !take_flag(r, member(n, "unchecked"), &g->unchecked) ||
        !take_text(r, member(n, "host"), &host))
        return false;
    if (*host == '\0' ||
        (strchr(host, '/') != NULL && !kw_subnet_parse(kw_str_of(host), &(struct kw_subnet){0})))
        return apply_fail(r->error, n->line,
                          "the host \"%.100s\" is not an address or a subnet such as 10.0.0.0/8",
                          host);
    for (; *words != NULL; words++) {
        int8_t operation = cli_acl_operation_find(kw_str_of(*words));
        if (operation == 0)
            return apply_fail(
                r->error, n->line,
                "unknown operation \"%.100s\". Give a list such as [read, write, describe-configs]",
                *words);
        g->operations |= 1U << operation;
    }
    g->acl.permission = deny ? KW_ACL_DENY : KW_ACL_ALLOW;
    g->acl.host = kw_str_of(host);
    return true;
}

static bool take_acls(struct reader *r, const struct apply_node *n)
{
    static const char *const keys[] = {"principals", "operations", "resources", "deny",
                                       "host",       "exact",      "unchecked", NULL};
    struct grant g = {.line = n->line};
    if (!check_keys(r, n, keys, 3) || !take_grant(r, n, &g))
        return false;
    const char **principals = take_texts(r, member(n, "principals"));
    const char **resources = principals != NULL ? take_texts(r, member(n, "resources")) : NULL;
    if (resources == NULL)
        return false;
    if (*principals == NULL ? *resources == NULL : (g.operations == 0) != (*resources == NULL))
        return apply_fail(r->error, n->line,
                          "a list is empty. For principals without ACLs, give both operations and "
                          "resources as []");
    for (size_t i = 0; resources[i] != NULL; i++) {
        if (!take_resource(r, resources[i], &g))
            return false;
        own_resource(r, &g.acl, n->line);
        g.fitting |= operations_of(&g.acl);
    }
    for (; *principals != NULL; principals++) {
        if (strchr(*principals, ':') == NULL)
            return apply_fail(
                r->error, n->line,
                "\"%.100s\" is not User:NAME or Role:NAME. Put a name with commas in quotes",
                *principals);
        g.acl.principal = kw_str_of(*principals);
        struct apply_item *owner = apply_add(r->state, APPLY_PRINCIPALS, g.acl.principal, n->line);
        owner->deleted = *resources == NULL;
        owner->doubt = owner->deleted && !g.unchecked ? cli_principal_doubt(*principals) : NULL;
        for (size_t i = 0; resources[i] != NULL; i++) {
            if (!take_resource(r, resources[i], &g) || !add_operations(r, &g))
                return false;
        }
    }
    return true;
}

/* ---- the file ---- */

static bool take_owned(struct reader *r, const struct apply_node *n)
{
    const char **texts = n != NULL && !n->is_null ? take_texts(r, n) : (const char *[]){NULL};
    if (texts == NULL)
        return false;
    for (; *texts != NULL; texts++) {
        struct grant g = {
            .acl = {.resource = KW_ACL_ANY, .pattern = KW_ACL_LITERAL, .name = KW_STR("*")},
            .line = n->line};
        if (strcmp(*texts, "*") != 0 && !take_resource(r, *texts, &g))
            return false;
        /* A pattern that owns nothing would leave the grants that it was meant to revoke. */
        const char *doubt = cli_resource_doubt(&g.acl, apply_copy(&r->state->arena, g.acl.name));
        if (doubt != NULL)
            return apply_fail(r->error, n->line, "owns: %.100s " CLI_DOUBT ": %s", *texts, doubt);
        if (r->state->lists[APPLY_OWNED].count == OWNED_MAX)
            return apply_fail(r->error, n->line, "the files can own %d patterns", OWNED_MAX);
        apply_add_owned(r->state, g.acl, n->line);
    }
    return true;
}

static bool take_document(struct reader *r)
{
    /* export -o json adds the last one. */
    static const char *const keys[] = {"topics", "users",          "quotas", "acls",
                                       "owns",   "schema_version", NULL};
    static bool (*const take[])(struct reader *, const struct apply_node *) = {
        take_topic, take_user, take_quota, take_acls};
    bool ok = check_keys(r, r->root, keys, 0) && take_owned(r, member(r->root, "owns"));
    for (size_t kind = 0; ok && kind < APPLY_PRINCIPALS; kind++) {
        const struct apply_node *n = member(r->root, apply_sections[kind]);
        ok = expect(r, n, APPLY_LIST);
        for (n = n != NULL ? n->first : NULL; ok && n != NULL; n = n->next)
            ok = take[kind](r, n);
    }
    return ok;
}

bool apply_file_parse(struct kb_view text, struct apply_state *s, struct apply_error *e)
{
    struct reader r = {.state = s, .error = e, .root = apply_document_parse(&s->arena, text, e)};
    bool ok = r.root != NULL;
    e->path = s->path;
    for (; ok && r.root != NULL; r.root = r.root->next)
        ok = take_document(&r);
    return ok;
}

static bool conflict(struct apply_error *e, const struct apply_item *item, const char *what,
                     const struct apply_item *other)
{
    bool apart = strcmp(item->path, other->path) != 0;
    e->path = item->path;
    return apply_fail(e, item->line, "%.250s %s on line %u%s%s", item->name, what, other->line,
                      apart ? " of " : "", apart ? other->path : "");
}

/* Grants add up, so one file would silently undo another's revocation. */
static bool check_revocations(const struct apply_list *principals, struct apply_error *e)
{
    const struct apply_item *first[2] = {NULL}; /* of this name, by `deleted` */
    for (size_t i = 0; i < principals->count; i++) {
        const struct apply_item *item = &principals->items[i];
        if (i > 0 && strcmp(item[-1].name, item->name) != 0)
            first[0] = first[1] = NULL;
        const struct apply_item *other = first[!item->deleted];
        if (other != NULL && strcmp(other->path, item->path) != 0)
            return conflict(e, item,
                            item->deleted ? "loses all ACLs here, but gets some"
                                          : "gets ACLs here, but loses all",
                            other);
        if (first[item->deleted] == NULL)
            first[item->deleted] = item;
    }
    return true;
}

bool apply_files_finish(struct apply_state *s, struct apply_error *e)
{
    apply_state_sort(s);
    for (size_t kind = 0; kind < APPLY_ACLS; kind++) {
        const struct apply_item *items = s->lists[kind].items;
        for (size_t i = 1; i < s->lists[kind].count; i++) {
            if (strcmp(items[i - 1].name, items[i].name) == 0)
                return conflict(e, &items[i], "is already", &items[i - 1]);
        }
    }
    return check_revocations(&s->lists[APPLY_PRINCIPALS], e);
}
