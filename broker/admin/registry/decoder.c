#include "broker/admin/registry/decoder.h"

#include "broker/admin/registry/registry.h"
#include "proto/base/assert.h"

enum {
    ENTRIES_MAX = 256,
    FAILURE_MS = 1000, /* a mirror may copy a schema after its first records */
    OUTAGE_MS = 30000,
};

struct entry {
    int32_t id; /* 0: unused */
    struct sch_schema *schema;
    char *why; /* it has none */
    bool unknown;
    uint64_t retry_ms;
};

struct cli_decoder {
    struct cli_client client;
    bool usable; /* the bootstrap list is valid */
    int64_t patience_ms;
    struct entry entries[ENTRIES_MAX]; /* the most recently used first */
    char *outage;
    uint64_t outage_until_ms;
};

static void release_entry(struct entry *e)
{
    (void)sch_free(e->schema);
    (void)kb_free(e->why);
}

struct cli_decoder *cli_decoder_new(const struct cli_args *args, int64_t patience_ms)
{
    struct cli_decoder *d = kb_new(struct cli_decoder);
    d->usable = cli_client_open(&d->client, args) == 0;
    d->patience_ms = patience_ms;
    return d;
}

struct cli_decoder *cli_decoder_free(struct cli_decoder *d)
{
    if (d == NULL)
        return NULL;
    for (size_t i = 0; i < ENTRIES_MAX; i++)
        release_entry(&d->entries[i]);
    cli_client_release(&d->client);
    (void)kb_free(d->outage);
    return kb_free(d);
}

static struct entry load(struct cli_decoder *d, int32_t id)
{
    struct kb_arena arena;
    struct cli_registry r = {.client = &d->client, .arena = &arena, .message = d->outage};
    struct entry e = {.id = id};
    KB_ASSERT(d->usable); /* the record came from the same brokers */
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    d->client.deadline_ms = cli_now_ms() + (uint64_t)d->patience_ms;
    if (cli_now_ms() >= d->outage_until_ms)
        e.schema = cli_registry_load(&r, (struct cli_schema_filter){.id = id}, NULL);
    if (e.schema == NULL)
        e.why = kb_asprintf("cannot load schema %d: %s", id, r.message);
    else if (sch_warning(e.schema) != NULL) /* a record does not say how its writer counted */
        cli_error("warning: schema %d: %s", id, sch_warning(e.schema));
    if (e.schema == NULL && r.code == KC_REGISTRY_UNAVAILABLE) {
        (void)kb_free(d->outage);
        d->outage = kb_strdup(r.message);
        d->outage_until_ms = cli_now_ms() + OUTAGE_MS;
    }
    e.unknown = e.schema == NULL && r.code == KC_REGISTRY_NO_SCHEMA;
    e.retry_ms = cli_now_ms() + FAILURE_MS;
    kb_arena_release(&arena);
    return e;
}

static const struct entry *find(struct cli_decoder *d, int32_t id)
{
    size_t i = 0;
    while (i < ENTRIES_MAX - 1 && d->entries[i].id != id)
        i++;
    struct entry e = d->entries[i];
    if (e.id != id || (e.schema == NULL && cli_now_ms() >= e.retry_ms)) {
        release_entry(&e);
        e = load(d, id);
    }
    memmove(d->entries + 1, d->entries, i * sizeof(e));
    d->entries[0] = e;
    return d->entries;
}

struct cli_decoded cli_decode(struct cli_decoder *d, struct kw_bytes bytes, bool key)
{
    struct cli_decoded decoded = {0};
    if (!sch_record_id(kw_bytes_view(bytes), &decoded.id) || decoded.id <= 0)
        return (struct cli_decoded){0};
    const struct entry *e = find(d, decoded.id);
    if (key && e->unknown && bytes.size == sizeof(int64_t))
        return (struct cli_decoded){0};
    if (e->schema != NULL)
        decoded.value = sch_decode(e->schema, kw_bytes_view(bytes), &decoded.why);
    else
        decoded.why = kb_strdup(e->why);
    return decoded;
}

void cli_decoded_release(struct cli_decoded *decoded)
{
    json_decref(decoded->value);
    (void)kb_free(decoded->why);
}

struct kw_bytes cli_decoded_text(const struct cli_decoded *decoded, struct kb_buf *buffer)
{
    buffer->size = 0;
    sch_json_print(decoded->value, 0, buffer);
    return kw_bytes_of(buffer->data, buffer->size);
}

void cli_decoded_describe(const struct cli_decoded *decoded, const char *field, json_t *record)
{
    bool key = strcmp(field, "key") == 0;
    if (decoded->id != 0)
        (void)json_object_set_new(record, key ? "key_schema_id" : "value_schema_id",
                                  json_integer(decoded->id));
    if (decoded->why != NULL)
        (void)json_object_set_new(record, key ? "key_decode_error" : "value_decode_error",
                                  cli_str_json(kw_str_of(decoded->why)));
}
