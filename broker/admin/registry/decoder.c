#include "broker/admin/registry/decoder.h"

#include "broker/admin/registry/registry.h"
#include "proto/base/assert.h"

enum {
    ENTRIES_MAX = 256,
    FAILURE_MS = 1000, /* a mirror may copy a schema after its first records */
    OUTAGE_MS = 30000,
};

/* How a record names its schema. All zero: none. */
struct name {
    int32_t id;
    bool has_guid;
    struct kb_uuid guid;
};

struct entry {
    struct name name;
    int32_t id; /* 0: not known */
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

static struct entry load(struct cli_decoder *d, struct name name)
{
    struct kb_arena arena;
    struct cli_registry r = {.client = &d->client, .arena = &arena, .message = d->outage};
    struct entry e = {.name = name, .id = name.id};
    const struct cli_schema_filter filter = {.id = name.id,
                                             .guid = name.has_guid ? &name.guid : NULL};
    const Kvorum__RegistrySchema *stored = NULL;
    char text[KC_GUID_TEXT_SIZE];
    if (name.has_guid)
        kc_guid_format(&name.guid, text);
    else
        (void)snprintf(text, sizeof(text), "%d", name.id);
    KB_ASSERT(d->usable); /* the record came from the same brokers */
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    d->client.deadline_ms = cli_now_ms() + (uint64_t)d->patience_ms;
    if (cli_now_ms() >= d->outage_until_ms)
        e.schema = cli_registry_load(&r, filter, &stored);
    if (stored != NULL)
        e.id = stored->id;
    if (e.schema == NULL)
        e.why = kb_asprintf("cannot load schema %s: %s", text, r.message);
    else if (sch_warning(e.schema) != NULL) /* a record does not say how its writer counted */
        cli_error("warning: schema %d: %s", e.id, sch_warning(e.schema));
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

static bool is_same(struct name a, struct name b)
{
    return a.id == b.id && a.has_guid == b.has_guid && kb_uuid_equal(&a.guid, &b.guid);
}

static const struct entry *find(struct cli_decoder *d, struct name name)
{
    size_t i = 0;
    while (i < ENTRIES_MAX - 1 && !is_same(d->entries[i].name, name))
        i++;
    struct entry e = d->entries[i];
    if (!is_same(e.name, name) || (e.schema == NULL && cli_now_ms() >= e.retry_ms)) {
        release_entry(&e);
        e = load(d, name);
    }
    memmove(d->entries + 1, d->entries, i * sizeof(e));
    d->entries[0] = e;
    return d->entries;
}

/* The last one counts, as for Java. Null if there is none. */
static struct kw_bytes id_header(const struct kw_record *record, bool key)
{
    struct kw_bytes value = {0};
    struct kw_reader rd;
    struct kw_record_header h;
    kw_reader_init(&rd, record->headers.data, (size_t)record->headers.size);
    for (int32_t i = 0; i < record->header_count && kw_record_header_next(&rd, &h) == 0; i++) {
        if (kw_str_is(h.key, key ? "__key_schema_id" : "__value_schema_id"))
            value = h.value;
    }
    return value;
}

static struct cli_decoded decode_with(const struct entry *e, struct kb_view framed)
{
    struct cli_decoded decoded = {.id = e->id};
    if (e->schema != NULL)
        decoded.value = sch_decode(e->schema, framed, &decoded.why);
    else
        decoded.why = kb_strdup(e->why);
    return decoded;
}

/* The header is a 0 and an id, or a 1 and a GUID. Protobuf's message indexes follow there. */
static struct cli_decoded decode_by_header(struct cli_decoder *d, struct kb_view header,
                                           struct kb_view payload)
{
    static const uint8_t any_id[SCH_HEADER_BYTES];
    struct name name = {.has_guid = header.size > sizeof(name.guid) && header.data[0] == 1};
    size_t used = name.has_guid ? 1 + sizeof(name.guid) : SCH_HEADER_BYTES;
    if (name.has_guid)
        memcpy(name.guid.bytes, header.data + 1, sizeof(name.guid));
    else if (!sch_record_id(header, &name.id) || name.id <= 0)
        return (struct cli_decoded){.why = kb_strdup("its schema header has no id or GUID")};
    struct kb_buf framed = {0};
    kb_buf_append(&framed, any_id, sizeof(any_id));
    kb_buf_append(&framed, header.data + used, header.size - used);
    kb_buf_append(&framed, payload.data, payload.size);
    struct cli_decoded decoded = decode_with(find(d, name), kb_view_of(framed.data, framed.size));
    kb_buf_release(&framed);
    return decoded;
}

struct cli_decoded cli_decode(struct cli_decoder *d, const struct kw_record *record, bool key)
{
    struct kw_bytes bytes = key ? record->key : record->value;
    struct kw_bytes header = id_header(record, key);
    struct name name = {0};
    if (bytes.data != NULL && header.data != NULL)
        return decode_by_header(d, kw_bytes_view(header), kw_bytes_view(bytes));
    if (!sch_record_id(kw_bytes_view(bytes), &name.id) || name.id <= 0)
        return (struct cli_decoded){0};
    const struct entry *e = find(d, name);
    if (key && e->unknown && bytes.size == sizeof(int64_t))
        return (struct cli_decoded){0};
    return decode_with(e, kw_bytes_view(bytes));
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
