#include "broker/admin/registry/catalog.h"

#include <errno.h>

#include "broker/admin/registry/registry.h"
#include "proto/base/assert.h"
#include "proto/base/map.h"

enum {
    ENTRIES_MAX = 256,
    GAPS_MAX = 1024,
    FAILURE_MS = 1000,
    OUTAGE_MS = 30000,
};

struct entry {
    struct cli_schema_name name;
    int32_t id;
    struct sch_schema *schema;
    char *why;
    bool is_denied;
    json_t *subjects;
    uint64_t generation; /* the catalog's generation when this entry was loaded */
    uint64_t retry_ms;   /* when an entry without a schema is looked up again */
};

/* A range of ids that no schema has. */
struct gap {
    int32_t first, last;
};

struct topic_subject {
    char *topic;
    bool key;
    struct kb_map ids; /* the set of schema ids in the subject TOPIC-key or TOPIC-value */
    char *why;         /* why the last lookup failed, or NULL */
    uint64_t generation;
};

struct cli_catalog {
    struct cli_client client;
    bool usable; /* the bootstrap list is valid */
    int64_t patience_ms;
    /* Starts at 1, and cli_catalog_expire increments it. A schema that was absent in an earlier
     * generation may exist now. */
    uint64_t generation;
    struct entry entries[ENTRIES_MAX]; /* the most recently used first */
    struct gap gaps[GAPS_MAX];         /* the unused ids found in the current generation */
    size_t gaps_count;
    struct topic_subject *subjects;
    size_t subjects_count, subjects_capacity;
    char *outage;
    uint64_t outage_until_ms;
    bool is_absent; /* the cluster has no registry */
};

static void release_entry(struct entry *e)
{
    (void)sch_free(e->schema);
    (void)kb_free(e->why);
    json_decref(e->subjects);
}

struct cli_catalog *cli_catalog_new(const struct cli_args *args, int64_t patience_ms)
{
    struct cli_catalog *c = kb_new(struct cli_catalog);
    c->usable = cli_client_open(&c->client, args) == 0;
    c->patience_ms = patience_ms;
    c->generation = 1;
    return c;
}

struct cli_catalog *cli_catalog_free(struct cli_catalog *c)
{
    if (c == NULL)
        return NULL;
    for (size_t i = 0; i < ENTRIES_MAX; i++)
        release_entry(&c->entries[i]);
    for (size_t i = 0; i < c->subjects_count; i++) {
        (void)kb_free(c->subjects[i].topic);
        (void)kb_free(c->subjects[i].why);
        kb_map_release(&c->subjects[i].ids);
    }
    (void)kb_free(c->subjects);
    cli_client_release(&c->client);
    (void)kb_free(c->outage);
    return kb_free(c);
}

void cli_catalog_expire(struct cli_catalog *c)
{
    c->generation++;
    c->gaps_count = 0;
}

/* ---- lookups ---- */

/* Prepares *ret for a lookup. Returns false while the registry counts as unavailable; ret->message
 * then has the reason. */
static bool begin_lookup(struct cli_catalog *c, struct kb_arena *arena, struct cli_registry *ret)
{
    /* The bootstrap list is valid, because the record to decode was read from the same brokers. */
    KB_ASSERT(c->usable);
    kb_arena_init(arena, CLI_ARENA_BYTES);
    *ret = (struct cli_registry){.client = &c->client, .arena = arena, .message = c->outage};
    c->client.deadline_ms = cli_now_ms() + (uint64_t)c->patience_ms;
    return cli_now_ms() >= c->outage_until_ms;
}

static void end_lookup(struct cli_catalog *c, const struct cli_registry *r)
{
    if (r->code == KC_REGISTRY_UNAVAILABLE) {
        (void)kb_free(c->outage);
        c->outage = kb_strdup(r->message);
        c->outage_until_ms = cli_now_ms() + OUTAGE_MS;
        c->is_absent = r->error == -EPROTONOSUPPORT;
    }
    kb_arena_release(r->arena);
}

/* ---- schemas ---- */

static bool is_unused(const struct cli_catalog *c, int32_t id)
{
    for (size_t i = 0; i < c->gaps_count; i++) {
        if (c->gaps[i].first <= id && id <= c->gaps[i].last)
            return true;
    }
    return false;
}

/* A new array, or NULL. */
static json_t *load_subjects(struct cli_registry *r, int32_t id)
{
    const Kvorum__RegistryResponse *found = cli_registry_find(
        r, (struct cli_schema_filter){.id = id, .deleted = true, .unconfirmed = true});
    json_t *names = found != NULL ? json_array() : NULL;
    for (size_t i = 0; found != NULL && i < found->n_schemas; i++)
        (void)json_array_append_new(names, cli_text_json(found->schemas[i]->subject));
    return names;
}

static struct entry load(struct cli_catalog *c, struct cli_schema_name name)
{
    CLI_GAPS_EXCUSED; /* the entry has the error */
    struct kb_arena arena;
    struct cli_registry r;
    struct entry e = {.name = name, .id = name.id, .generation = c->generation};
    const struct cli_schema_filter filter = {
        .id = name.id, .guid = name.has_guid ? &name.guid : NULL, .unconfirmed = true};
    const Kvorum__RegistrySchema *stored = NULL;
    if (begin_lookup(c, &arena, &r))
        e.schema = cli_registry_load(&r, filter, &stored);
    if (stored != NULL)
        e.id = stored->id;
    if (stored != NULL && name.with_subjects)
        e.subjects = load_subjects(&r, e.id);
    if (name.with_subjects && e.subjects == NULL)
        e.schema = sch_free(e.schema);
    if (e.schema == NULL && r.code != KC_REGISTRY_NO_SCHEMA)
        e.why = kb_strdup(r.message);
    /* The user is warned of an ambiguous schema, because a record does not show how its producer
     * interpreted the schema. */
    if (e.schema != NULL && sch_warning(e.schema) != NULL)
        cli_error("warning: schema %d: %s", e.id, sch_warning(e.schema));
    if (r.first_unused_id > 0 && c->gaps_count < GAPS_MAX)
        c->gaps[c->gaps_count++] = (struct gap){r.first_unused_id, r.last_unused_id};
    e.is_denied = r.code == KC_REGISTRY_DENIED;
    e.retry_ms = cli_now_ms() + FAILURE_MS;
    end_lookup(c, &r);
    return e;
}

static bool is_same(struct cli_schema_name a, struct cli_schema_name b)
{
    return a.id == b.id && a.has_guid == b.has_guid && kb_uuid_equal(&a.guid, &b.guid);
}

/* Whether a cached entry can be used without a new lookup. A mirror may copy a schema after its
 * first records, so the entry of a missing schema also expires with time. */
static bool is_current(const struct cli_catalog *c, const struct entry *e)
{
    return e->schema != NULL ||
           (cli_now_ms() < e->retry_ms && (e->why != NULL || e->generation == c->generation));
}

struct cli_catalog_entry cli_catalog_find(struct cli_catalog *c, struct cli_schema_name name)
{
    size_t i = 0;
    if (!name.has_guid && is_unused(c, name.id))
        return (struct cli_catalog_entry){.id = name.id};
    while (i < ENTRIES_MAX - 1 && !is_same(c->entries[i].name, name))
        i++;
    struct entry e = c->entries[i];
    if (!is_same(e.name, name) || !is_current(c, &e) || name.with_subjects > e.name.with_subjects) {
        release_entry(&e);
        e = load(c, name);
    }
    memmove(c->entries + 1, c->entries, i * sizeof(e));
    c->entries[0] = e;
    return (struct cli_catalog_entry){e.id, e.schema, e.why, e.is_denied, c->is_absent, e.subjects};
}

/* ---- the subjects of topics ---- */

static struct topic_subject *subject_of(struct cli_catalog *c, const char *topic, bool key)
{
    for (size_t i = 0; i < c->subjects_count; i++) {
        if (c->subjects[i].key == key && strcmp(c->subjects[i].topic, topic) == 0)
            return &c->subjects[i];
    }
    kb_array_reserve(c->subjects, c->subjects_count, c->subjects_capacity);
    c->subjects[c->subjects_count] = (struct topic_subject){.topic = kb_strdup(topic), .key = key};
    return &c->subjects[c->subjects_count++];
}

static void load_subject(struct cli_catalog *c, struct topic_subject *s)
{
    CLI_GAPS_EXCUSED; /* the subject has the error */
    struct kb_arena arena;
    struct cli_registry r;
    char *name = kb_asprintf("%s-%s", s->topic, s->key ? "key" : "value");
    const struct cli_schema_filter filter = {
        .subject = name, .deleted = true, .may_be_empty = true, .unconfirmed = true};
    const Kvorum__RegistryResponse *found = begin_lookup(c, &arena, &r)
                                                ? cli_registry_find(&r, filter)
                                                : NULL;
    for (size_t i = 0; found != NULL && i < found->n_schemas; i++)
        (void)kb_map_put(&s->ids, (uint32_t)found->schemas[i]->id, c);
    (void)kb_free(s->why);
    s->why = found == NULL ? kb_strdup(r.message) : NULL;
    s->generation = c->generation;
    end_lookup(c, &r);
    (void)kb_free(name);
}

static bool has_id(const struct topic_subject *s, int32_t id)
{
    return id == 0 ? s->ids.count > 0 : kb_map_get(&s->ids, (uint32_t)id) != NULL;
}

bool cli_catalog_topic_has(struct cli_catalog *c, const char *topic, bool key, int32_t id,
                           const char **ret_why)
{
    struct topic_subject *s = subject_of(c, topic, key);
    if (!has_id(s, id) && s->generation != c->generation)
        load_subject(c, s);
    *ret_why = has_id(s, id) || c->is_absent ? NULL : s->why;
    return has_id(s, id);
}
