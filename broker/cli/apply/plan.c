#include "broker/cli/apply/plan.h"

#include <ctype.h>
#include <stdlib.h>

#include "proto/base/mutant.h"

void apply_plan_init(struct apply_plan *p, const struct apply_state *wanted)
{
    *p = (struct apply_plan){.wanted = wanted};
    apply_state_init(&p->present);
}

void apply_plan_release(struct apply_plan *p)
{
    for (size_t step = 0; step < APPLY_STEPS; step++)
        (void)kb_free(p->steps[step].items);
    (void)kb_free(p->unlisted.items);
    (void)kb_free(p->strays.items);
    apply_state_release(&p->present);
}

static struct apply_change *append(struct apply_changes *list, struct apply_change c)
{
    kb_array_reserve(list->items, list->count, list->capacity);
    list->items[list->count] = c;
    return &list->items[list->count++];
}

bool apply_is_unchecked(enum apply_step step, const struct apply_change *c)
{
    return step == APPLY_SET_PASSWORD && c->present != NULL &&
           c->present->user.compared == APPLY_PASSWORD_UNCHECKED;
}

static struct apply_change *add(struct apply_plan *p, enum apply_step step, struct apply_change c)
{
    p->drift += !apply_is_unchecked(step, &c);
    if (c.source == NULL)
        c.source = c.item;
    return append(&p->steps[step], c);
}

static int compare_with_name(const void *name, const void *change)
{
    return kw_str_compare(*(const struct kw_str *)name,
                          kw_str_of(((const struct apply_change *)change)->item->name));
}

struct apply_change *apply_plan_find(const struct apply_plan *p, enum apply_step step,
                                     struct kw_str name)
{
    const struct apply_changes *list = &p->steps[step];
    return list->count > 0 && name.data != NULL
               ? bsearch(&name, list->items, list->count, sizeof(list->items[0]), compare_with_name)
               : NULL;
}

/* ---- settings ---- */

/* Brokers report a value as they have parsed it: 0.50 as 0.5, and TRUE as true. */
static const char *normal_word(struct kb_arena *arena, const char *word)
{
    char *end = NULL;
    int64_t whole = 0;
    if (strcasecmp(word, "true") == 0 || strcasecmp(word, "false") == 0)
        return tolower((unsigned char)*word) == 't' ? "true" : "false";
    if (cli_parse_number(word + (*word == '+'), INT64_MIN, INT64_MAX, &whole))
        return APPLY_TEXT(arena, "%" PRId64, whole);
    double number = strtod(word, &end);
    return end > word && *end == '\0' ? APPLY_TEXT(arena, "%.17g", number) : word;
}

/* A new set of the elements of a list. Any other value is a list of one. */
static json_t *words_of(struct kb_arena *arena, const char *value)
{
    json_t *words = json_object();
    do {
        value += strspn(value, " \t\r\n");
        struct kw_str word = {value, (int32_t)strcspn(value, ",")};
        value += word.size;
        while (word.size > 0 && isspace((unsigned char)word.data[word.size - 1]))
            word.size--;
        (void)json_object_set_new_nocheck(words, normal_word(arena, apply_copy(arena, word)),
                                          json_true());
    } while (*value++ == ',');
    return words;
}

static bool same_value(struct kb_arena *arena, const char *a, const char *b)
{
    if (strcmp(a, b) == 0)
        return true;
    json_auto_t *x = words_of(arena, a);
    json_auto_t *y = words_of(arena, b);
    return json_equal(x, y);
}

/* A value that the broker hides is left alone. */
static struct apply_change with_edits(struct kb_arena *arena, struct apply_change c)
{
    size_t present_count = c.present != NULL ? c.present->settings_count : 0;
    c.edits = APPLY_ARRAY(arena, struct apply_edit, c.item->settings_count + present_count);
    for (size_t i = 0; i < c.item->settings_count; i++) {
        const struct apply_setting *want = &c.item->settings[i];
        const struct apply_setting *has = apply_find_setting(c.present, want->key);
        if (has == NULL || (has->value != NULL && !same_value(arena, has->value, want->value)))
            c.edits[c.edits_count++] =
                (struct apply_edit){want->key, has != NULL ? has->value : NULL, want->value};
    }
    for (size_t i = 0; i < present_count; i++) {
        const struct apply_setting *has = &c.present->settings[i];
        if (has->value != NULL && apply_find_setting(c.item, has->key) == NULL)
            c.edits[c.edits_count++] = (struct apply_edit){has->key, has->value, NULL};
    }
    return c;
}

/* ---- items ---- */

static const char *count_text(struct kb_arena *arena, int32_t count)
{
    return count > 0 ? APPLY_TEXT(arena, "%d", count) : "default";
}

static void compare_topic(struct apply_plan *p, struct apply_change c)
{
    struct kb_arena *arena = &p->present.arena;
    int32_t partitions = c.item->topic.partitions;
    int32_t factor = c.item->topic.factor;
    if (c.item->deleted) {
        if (c.present != NULL)
            add(p, APPLY_DELETE_TOPIC, c)->loss = "all its records are deleted";
        return;
    }
    const struct apply_change edited = with_edits(arena, c);
    if (c.present == NULL) {
        add(p, APPLY_CREATE_TOPIC, edited)->note =
            APPLY_TEXT(arena, "partitions %s, replication factor %s", count_text(arena, partitions),
                       count_text(arena, factor));
        return;
    }
    int32_t has = c.present->topic.partitions;
    if (edited.edits_count > 0)
        (void)add(p, APPLY_ALTER_CONFIGS, edited);
    if (partitions > has) {
        struct apply_change *grown = add(p, APPLY_ADD_PARTITIONS, c);
        grown->note = APPLY_TEXT(arena, "from %d to %d, which changes the partition of most keys",
                                 has, partitions);
        if (c.present->topic.compacted)
            grown->loss = "keys of this compacted topic keep their old values in their old "
                          "partitions, and the topic cannot shrink again";
    }
    if (partitions > 0 && partitions < has)
        add(p, APPLY_CONFLICT, c)->note = APPLY_TEXT(
            arena, "the topic has %d partitions, and cannot shrink to %d", has, partitions);
    if (factor > 0 && factor != c.present->topic.factor)
        add(p, APPLY_CONFLICT, c)->note = APPLY_TEXT(
            arena, "the topic has replication factor %d. Correct the file, or first run: %s",
            c.present->topic.factor,
            KW_COMMAND("kvorum topic alter %s --replication-factor %d", c.item->name, factor));
}

static void compare_user(struct apply_plan *p, struct apply_change c)
{
    static const char *const notes[] = {[APPLY_PASSWORD_UNCHECKED] = "not compared",
                                        [APPLY_PASSWORD_DIFFERS] = "the cluster has another one"};
    if (c.present != NULL && c.present->user.compared == APPLY_PASSWORD_SAME)
        return;
    if (c.item->deleted && c.present != NULL)
        add(p, APPLY_DELETE_USER, c)->loss = "the user can no longer log in";
    else if (c.item->user.password_file != NULL)
        add(p, APPLY_SET_PASSWORD, c)->note = c.present == NULL ? "a new user"
                                                                : notes[c.present->user.compared];
    else if (!c.item->deleted && c.present == NULL)
        add(p, APPLY_CONFLICT, c)->note = "a new user needs a password-file. Users with "
                                          "certificates or tokens belong in the section quotas";
}

static void compare_quota(struct apply_plan *p, struct apply_change c)
{
    c = with_edits(&p->present.arena, c);
    if (c.edits_count > 0)
        (void)add(p, APPLY_ALTER_QUOTAS, c);
}

static void compare_acl(struct apply_plan *p, struct apply_change c)
{
    bool early = c.item->acl.permission == KW_ACL_DENY && !KB_MUTANT("apply-denies-late");
    if (c.present == NULL && !c.item->optional)
        (void)add(p, early ? APPLY_ADD_DENY : APPLY_ADD_ALLOW, c);
}

static enum apply_step removal_of(const struct kw_acl *acl)
{
    return acl->permission == KW_ACL_DENY ? APPLY_REMOVE_DENY : APPLY_REMOVE_ALLOW;
}

bool apply_plan_keeps(const struct apply_plan *p, const struct apply_item *acl)
{
    return apply_plan_find(p, removal_of(&acl->acl), kw_str_of(acl->name)) == NULL;
}

/* An ACL of the cluster that no file lists. Only the very same pattern makes it a file's, unless
 * the file says what it owns: otherwise one grant on topic:* would prune the ACLs of all teams. */
static void compare_extra_acl(struct apply_plan *p, const struct apply_item *item)
{
    const struct kw_acl *a = &item->acl;
    struct apply_change c = {
        .item = item,
        .present = item,
        .source = apply_find(p->wanted, APPLY_PRINCIPALS, a->principal.data),
        .note = a->permission == KW_ACL_DENY ? "removing a deny can grant access" : NULL};
    if (c.source != NULL) {
        (void)add(p, removal_of(a), c);
        return;
    }
    c.source = apply_find(p->wanted, APPLY_RESOURCES,
                          apply_resource_key(&p->present.arena, a).data);
    if (a->resource == KW_ACL_CLUSTER && a->permission == KW_ACL_ALLOW &&
        (a->operation == KW_ACL_CLUSTER_ACTION || a->operation == KW_ACL_ALL))
        c.loss = "if brokers log in as this principal, they may stop replicating";
    if (c.source == NULL && (c.source = apply_find_owner(p->wanted, a)) != NULL && c.loss == NULL)
        c.loss = "no file names this principal or resource, so only \"owns\" removes the ACL";
    if (c.source != NULL)
        (void)(p->prunes ? add(p, removal_of(a), c) : append(&p->unlisted, c));
    else
        p->unowned++;
}

static void find_stray(struct apply_plan *p, const struct apply_item *item, enum apply_kind kind)
{
    const struct kw_acl literal = {.resource = kind == APPLY_TOPICS ? KW_ACL_TOPIC : KW_ACL_USER,
                                   .pattern = KW_ACL_LITERAL,
                                   .name = kw_str_of(item->name)};
    const struct apply_item *owner = apply_find_owner(p->wanted, &literal);
    if (owner != NULL && apply_find(p->wanted, kind, item->name) == NULL)
        (void)append(&p->strays,
                     (struct apply_change){.item = item,
                                           .source = owner,
                                           .note = kind == APPLY_TOPICS ? "topic" : "user"});
}

/* Brokers refuse a.b beside a_b, but their validation sees only one request at a time. */
static void find_collisions(struct apply_plan *p)
{
    const struct apply_changes *created = &p->steps[APPLY_CREATE_TOPIC];
    json_auto_t *seen = json_object();
    for (size_t i = 0; i < created->count; i++) {
        const struct apply_change c = {.item = created->items[i].item};
        char *key = kb_strdup(c.item->name);
        for (char *dot = key; (dot = strchr(dot, '.')) != NULL;)
            *dot = '_';
        if (json_object_get(seen, key) != NULL)
            add(p, APPLY_CONFLICT, c)->note = APPLY_TEXT(
                &p->present.arena, "the name collides with %s, because '.' and '_' count as equal",
                cli_json_text(seen, key));
        (void)json_object_set_new(seen, key, json_string(c.item->name));
        (void)kb_free(key);
    }
}

void apply_plan_compare(struct apply_plan *p)
{
    static void (*const compare[])(struct apply_plan *, struct apply_change) = {
        compare_topic, compare_user, compare_quota, compare_acl};
    for (enum apply_kind kind = APPLY_TOPICS; kind < APPLY_PRINCIPALS; kind++) {
        for (size_t i = 0; i < p->wanted->lists[kind].count; i++) {
            const struct apply_item *item = &p->wanted->lists[kind].items[i];
            compare[kind](
                p, (struct apply_change){.item = item,
                                         .present = apply_find(&p->present, kind, item->name)});
        }
    }
    for (size_t i = 0; i < p->present.lists[APPLY_ACLS].count; i++) {
        const struct apply_item *item = &p->present.lists[APPLY_ACLS].items[i];
        if (apply_find(p->wanted, APPLY_ACLS, item->name) == NULL)
            compare_extra_acl(p, item);
    }
    for (size_t i = 0; i < p->present.lists[APPLY_OWNED].count; i++)
        find_stray(p, &p->present.lists[APPLY_OWNED].items[i], APPLY_TOPICS);
    for (size_t i = 0; i < p->present.lists[APPLY_USERS].count; i++)
        find_stray(p, &p->present.lists[APPLY_USERS].items[i], APPLY_USERS);
    find_collisions(p);
}
