/* Versions, their indexes, and settings. */
#include "coordinator/schemas/private.h"
#include "proto/base/siphash.h"

/* Estimates for structs, index entries and the allocator. */
enum { VERSION_BYTES = 700, REFERENCE_BYTES = 250, SETTING_BYTES = 200, KEY_BYTES = 32 };

/* ---- lists ---- */

size_t reg_list_position(struct reg_list list, const char *subject, int64_t version)
{
    size_t low = 0;
    for (size_t high = list.count; low < high;) {
        size_t middle = low + (high - low) / 2;
        const Kvorum__RegistrySchema *m = &list.items[middle]->schema;
        int order = strcmp(m->subject, subject);
        if (order < 0 || (order == 0 && m->version < version))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct reg_list reg_list_of_subject(struct reg_list list, const char *subject)
{
    size_t first = reg_list_position(list, subject, 0);
    size_t count = reg_list_position(list, subject, INT64_MAX) - first;
    return (struct reg_list){.items = count > 0 ? &list.items[first] : NULL, .count = count};
}

/* Idempotent, because a schema may refer to one version under two names. */
static void list_set(struct reg_list *list, struct reg_version *v, bool member)
{
    size_t i = reg_list_position(*list, v->schema.subject, v->schema.version);
    if (member == (i < list->count && list->items[i] == v))
        return;
    if (member) {
        kb_array_reserve(list->items, list->count, list->capacity);
        memmove(&list->items[i + 1], &list->items[i], (list->count++ - i) * sizeof(void *));
        list->items[i] = v;
    } else {
        memmove(&list->items[i], &list->items[i + 1], (--list->count - i) * sizeof(void *));
    }
}

static void index_set(struct kb_map *index, uint64_t number, struct reg_version *v, bool member)
{
    struct reg_list *list = kb_map_get(index, number);
    if (list == NULL) {
        list = kb_new(struct reg_list);
        (void)kb_map_put(index, number, list);
    }
    list_set(list, v, member);
    if (list->count == 0) {
        (void)kb_free(list->items);
        (void)kb_free(kb_map_remove(index, number));
    }
}

static struct reg_list index_get(const struct kb_map *index, uint64_t number)
{
    const struct reg_list *list = kb_map_get(index, number);
    return list != NULL ? *list : (struct reg_list){0};
}

static uint64_t hash(const char *text, int32_t number)
{
    const uint64_t seed[2] = {(uint64_t)number, 0};
    uint64_t result[2];
    kb_siphash(seed, kb_view_str(text), result);
    return result[0];
}

static void set_member(struct reg_shard *s, struct reg_version *v, bool member)
{
    list_set(&s->all, v, member);
    index_set(&s->by_id, (uint64_t)v->schema.id, v, member);
    index_set(&s->by_text, v->text_hash, v, member);
    for (size_t i = 0; i < v->schema.n_references; i++) {
        const Kvorum__RegistryReference *r = v->schema.references[i];
        index_set(&s->by_reference, hash(r->subject, r->version), v, member);
    }
    s->stats.versions = s->all.count;
}

struct reg_list reg_with_id(const struct reg_shard *s, int32_t id)
{
    return index_get(&s->by_id, (uint64_t)id);
}

struct reg_list reg_with_text(const struct reg_shard *s, const struct reg_version *v)
{
    return index_get(&s->by_text, v->text_hash);
}

struct reg_list reg_referrers(const struct reg_shard *s, const char *subject, int32_t version)
{
    return index_get(&s->by_reference, hash(subject, version));
}

struct reg_version *reg_version_find(const struct reg_shard *s, const char *subject,
                                     int32_t version, bool also_deleted)
{
    bool latest = version == KC_REGISTRY_LATEST;
    size_t i = reg_list_position(s->all, subject, latest ? INT64_MAX : (int64_t)version + 1);
    while (i-- > 0) {
        struct reg_version *v = s->all.items[i];
        if (strcmp(v->schema.subject, subject) != 0 || (!latest && v->schema.version != version))
            break;
        if (also_deleted || !v->schema.deleted)
            return v;
    }
    return NULL;
}

/* ---- keys ---- */

/* The key is JSON, so it has no NUL byte. */
static void keys_add(struct reg_shard *s, struct reg_key **keys, struct kb_view key)
{
    for (; *keys != NULL; keys = &(*keys)->next) {
        if (kb_view_equal(kb_view_str((*keys)->text), key))
            return;
    }
    *keys = kb_alloc(sizeof(**keys) + key.size + 1);
    memcpy((*keys)->text, key.data, key.size);
    s->stats.bytes += KEY_BYTES + key.size;
}

static void keys_clear(struct reg_shard *s, struct reg_key **keys)
{
    while (*keys != NULL) {
        struct reg_key *key = *keys;
        *keys = key->next;
        s->stats.bytes -= KEY_BYTES + strlen(key->text);
        (void)kb_free(key);
    }
}

/* ---- versions ---- */

static char *copy(const char *text)
{
    return text != NULL ? kb_strdup(text) : NULL;
}

static size_t length(const char *text)
{
    return text != NULL ? strlen(text) : 0;
}

static bool equal(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

struct reg_version *reg_version_new(const Kvorum__RegistrySchema *schema)
{
    struct reg_version *v = kb_new(struct reg_version);
    Kvorum__RegistrySchema *to = &v->schema;
    *to = *schema;
    to->subject = kb_strdup(schema->subject);
    to->type = kb_strdup(schema->type);
    to->text = kb_strdup(schema->text);
    to->metadata = copy(schema->metadata);
    to->rule_set = copy(schema->rule_set);
    to->references = kb_new_array(Kvorum__RegistryReference *, schema->n_references);
    for (size_t i = 0; i < schema->n_references; i++) {
        Kvorum__RegistryReference *r = kb_memdup(schema->references[i], sizeof(*r));
        r->name = kb_strdup(r->name);
        r->subject = kb_strdup(r->subject);
        to->references[i] = r;
    }
    v->text_hash = hash(schema->text, 0);
    v->text_bytes = strlen(schema->text);
    return v;
}

struct reg_version *reg_version_free(struct reg_version *v)
{
    if (v == NULL)
        return NULL;
    KB_ASSERT(v->keys == NULL);
    for (size_t i = 0; i < v->schema.n_references; i++) {
        (void)kb_free(v->schema.references[i]->name);
        (void)kb_free(v->schema.references[i]->subject);
        (void)kb_free(v->schema.references[i]);
    }
    (void)kb_free(v->schema.references);
    (void)kb_free(v->schema.subject);
    (void)kb_free(v->schema.type);
    (void)kb_free(v->schema.text);
    (void)kb_free(v->schema.metadata);
    (void)kb_free(v->schema.rule_set);
    return kb_free(v);
}

size_t reg_contents_bytes(const Kvorum__RegistrySchema *schema)
{
    size_t bytes = length(schema->text) + length(schema->metadata) + length(schema->rule_set);
    for (size_t i = 0; i < schema->n_references; i++)
        bytes += length(schema->references[i]->name) + length(schema->references[i]->subject);
    return bytes;
}

bool reg_contents_equal(const Kvorum__RegistrySchema *a, const Kvorum__RegistrySchema *b)
{
    if (a->n_references != b->n_references)
        return false;
    for (size_t i = 0; i < a->n_references; i++) {
        const Kvorum__RegistryReference *x = a->references[i];
        const Kvorum__RegistryReference *y = b->references[i];
        if (x->version != y->version || !equal(x->subject, y->subject) || !equal(x->name, y->name))
            return false;
    }
    return equal(a->type, b->type) && equal(a->metadata, b->metadata) &&
           equal(a->rule_set, b->rule_set) && equal(a->text, b->text);
}

size_t reg_version_memory(const struct reg_version *v)
{
    Kvorum__RegistrySchema rest = v->schema;
    rest.text = NULL;
    return VERSION_BYTES + 2 * strlen(rest.subject) + strlen(rest.type) +
           reg_contents_bytes(&rest) + rest.n_references * REFERENCE_BYTES;
}

struct reg_version *reg_text_sharer(const struct reg_shard *s, const struct reg_version *v)
{
    struct reg_list list = reg_with_text(s, v);
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i] != v && equal(list.items[i]->schema.text, v->schema.text))
            return list.items[i];
    }
    return NULL;
}

static bool is_ambiguous(const struct reg_shard *s, int32_t id)
{
    struct reg_list list = reg_with_id(s, id);
    for (size_t i = 1; i < list.count; i++) {
        if (!reg_contents_equal(&list.items[0]->schema, &list.items[i]->schema))
            return true;
    }
    return false;
}

void reg_version_remove(struct reg_shard *s, struct reg_version *v)
{
    set_member(s, v, false);
    if (v->schema.id == s->stats.ambiguous_id && !is_ambiguous(s, v->schema.id))
        s->stats.ambiguous_id = -1;
    keys_clear(s, &v->keys);
    s->stats.bytes -= reg_version_memory(v);
    if (reg_text_sharer(s, v) != NULL)
        v->schema.text = NULL;
    else
        s->stats.bytes -= v->text_bytes;
    (void)reg_version_free(v);
}

void reg_version_put(struct reg_shard *s, struct reg_version *v, struct kb_view key)
{
    struct reg_version *old = reg_version_find(s, v->schema.subject, v->schema.version, true);
    if (old != NULL) {
        if (KB_MUTANT("schemas-forget-key-spellings"))
            keys_clear(s, &old->keys);
        v->keys = old->keys;
        old->keys = NULL;
        reg_version_remove(s, old);
    }
    const struct reg_version *sharer = reg_text_sharer(s, v);
    if (sharer != NULL) {
        (void)kb_free(v->schema.text);
        v->schema.text = sharer->schema.text;
    } else {
        s->stats.bytes += v->text_bytes;
    }
    struct reg_list others = reg_with_id(s, v->schema.id);
    if (others.count > 0 && !reg_contents_equal(&others.items[0]->schema, &v->schema))
        s->stats.ambiguous_id = v->schema.id;
    keys_add(s, &v->keys, key);
    s->stats.bytes += reg_version_memory(v);
    set_member(s, v, true);
}

/* ---- subjects ---- */

static struct reg_subject *subject_find(const struct reg_shard *s, const char *name)
{
    struct reg_subject *subject = NULL;
    HASH_FIND_STR(s->subjects, name, subject);
    return subject;
}

static struct reg_subject *subject_get(struct reg_shard *s, const char *name)
{
    struct reg_subject *subject = name != NULL ? subject_find(s, name) : &s->global;
    if (subject == NULL) {
        subject = kb_new(struct reg_subject);
        subject->name = kb_strdup(name);
        HASH_ADD_KEYPTR(hh, s->subjects, subject->name, (unsigned)strlen(name), subject);
    }
    return subject;
}

const struct reg_setting *reg_setting_get(const struct reg_shard *s, const char *subject,
                                          enum reg_setting_kind kind)
{
    static const struct reg_setting unset;
    const struct reg_subject *found = subject != NULL ? subject_find(s, subject) : &s->global;
    return found != NULL ? &found->settings[kind] : &unset;
}

void reg_setting_put(struct reg_shard *s, const char *subject, enum reg_setting_kind kind,
                     const char *value, struct kb_view key)
{
    struct reg_setting *setting = &subject_get(s, subject)->settings[kind];
    if (setting->value != NULL)
        s->stats.bytes -= SETTING_BYTES + length(subject) + strlen(setting->value);
    (void)kb_free(setting->value);
    setting->value = copy(value);
    char *ignored = kind == REG_CONFIG && value != NULL ? reg_config_ignored(value) : NULL;
    s->stats.ignored_configs -= setting->has_ignored;
    setting->has_ignored = ignored != NULL;
    s->stats.ignored_configs += setting->has_ignored;
    (void)kb_free(ignored);
    if (value == NULL) {
        keys_clear(s, &setting->keys);
        return;
    }
    s->stats.bytes += SETTING_BYTES + length(subject) + strlen(value);
    keys_add(s, &setting->keys, key);
}

void reg_subject_changed(struct reg_shard *s, const char *subject, int64_t offset)
{
    struct reg_subject *found = subject_get(s, subject);
    found->changed_at = s->stats.changed_at = offset;
    if (subject == NULL || found->settings[REG_CONFIG].value != NULL ||
        found->settings[REG_MODE].value != NULL ||
        reg_version_find(s, subject, KC_REGISTRY_LATEST, true) != NULL)
        return;
    HASH_DEL(s->subjects, found);
    (void)kb_free(found->name);
    (void)kb_free(found);
}

int64_t reg_changed_at(const struct reg_shard *s, const char *subject)
{
    const struct reg_subject *found = subject != NULL ? subject_find(s, subject) : NULL;
    return found != NULL && found->changed_at > s->global.changed_at ? found->changed_at
                                                                     : s->global.changed_at;
}

/* ---- the shard ---- */

struct reg_shard *reg_shard_new(void)
{
    struct reg_shard *s = kb_new(struct reg_shard);
    s->global.changed_at = s->stats.changed_at = -1;
    s->stats.ambiguous_id = -1;
    return s;
}

void reg_shard_largest(const struct reg_shard *s, struct reg_usage *list, size_t count)
{
    memset(list, 0, count * sizeof(*list));
    for (size_t i = 0; i < s->all.count;) {
        struct reg_usage next = {s->all.items[i]->schema.subject, 0};
        for (; i < s->all.count && equal(s->all.items[i]->schema.subject, next.subject); i++) {
            const struct reg_version *v = s->all.items[i];
            size_t sharers = reg_with_text(s, v).count;
            KB_ASSERT(sharers > 0); /* the index has every version */
            next.bytes += reg_version_memory(v) + v->text_bytes / sharers;
        }
        for (size_t k = 0; k < count; k++) {
            struct reg_usage displaced = list[k];
            if (next.bytes > displaced.bytes) {
                list[k] = next;
                next = displaced;
            }
        }
    }
}

static void clear_settings(struct reg_shard *s, const char *subject)
{
    reg_setting_put(s, subject, REG_CONFIG, NULL, (struct kb_view){0});
    reg_setting_put(s, subject, REG_MODE, NULL, (struct kb_view){0});
    reg_subject_changed(s, subject, -1);
}

struct reg_shard *reg_shard_free(struct reg_shard *s)
{
    if (s == NULL)
        return NULL;
    s->stats.ambiguous_id = -1;
    while (s->all.count > 0)
        reg_version_remove(s, s->all.items[s->all.count - 1]);
    while (s->subjects != NULL)
        clear_settings(s, s->subjects->name);
    clear_settings(s, NULL);
    KB_ASSERT(s->stats.bytes == 0);
    kb_map_release(&s->by_id);
    kb_map_release(&s->by_text);
    kb_map_release(&s->by_reference);
    (void)kb_free(s->all.items);
    return kb_free(s);
}

const struct reg_stats *reg_shard_stats(const struct reg_shard *s)
{
    return &s->stats;
}
