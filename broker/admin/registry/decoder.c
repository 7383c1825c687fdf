#include "broker/admin/registry/decoder.h"

#include "broker/admin/registry/catalog.h"
#include "proto/base/map.h"
#include "proto/base/scoped.h"
#include "proto/cluster/guid.h"

enum { MISFITS_MAX = 8, MISFIT_BYTES_MAX = 128 };

struct cli_decoder {
    struct cli_catalog *catalog;
    /* The sets of schema ids that have decoded a key, or a value, of a size beyond suspicion. */
    struct kb_map key_ids, value_ids;
    json_t *long_topics; /* the set of topics that have had a plain value of eight bytes */
    /* Indexed by the size of a key: the ids of other subjects' schemas that failed to decode a key
     * of that size. */
    struct {
        int32_t ids[MISFITS_MAX];
        size_t count;
    } misfits[MISFIT_BYTES_MAX + 1];
};

struct cli_decoder *cli_decoder_new(const struct cli_args *args, int64_t patience_ms)
{
    struct cli_decoder *d = kb_new(struct cli_decoder);
    d->catalog = cli_catalog_new(args, patience_ms);
    d->long_topics = json_object();
    return d;
}

struct cli_decoder *cli_decoder_free(struct cli_decoder *d)
{
    if (d == NULL)
        return NULL;
    (void)cli_catalog_free(d->catalog);
    kb_map_release(&d->key_ids);
    kb_map_release(&d->value_ids);
    json_decref(d->long_topics);
    return kb_free(d);
}

void cli_decoder_expire(struct cli_decoder *d)
{
    cli_catalog_expire(d->catalog);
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

static char *load_failure(struct cli_schema_name name, const char *why)
{
    char text[KC_GUID_TEXT_SIZE];
    if (name.has_guid)
        kc_guid_format(&name.guid, text);
    else
        (void)snprintf(text, sizeof(text), "%d", name.id);
    return kb_asprintf("cannot load schema %s: %s", text, why != NULL ? why : "Schema not found");
}

/* Decodes `framed` with the entry's schema. `payload` is the part of `framed` after the schema id,
 * and must point into the record, because the result may borrow it. */
static struct cli_decoded decode_with(struct cli_schema_name name, struct cli_catalog_entry e,
                                      struct kb_view framed, struct kb_view payload)
{
    struct cli_decoded decoded = {.id = e.id};
    if (e.schema == NULL) {
        decoded.why = load_failure(name, e.why);
        return decoded;
    }
    decoded.value = sch_decode(e.schema, framed, &decoded.why);
    if (sch_type_of(e.schema) == SCH_JSON)
        decoded.json = payload;
    return decoded;
}

static struct cli_decoded decode_framed(struct cli_schema_name name, struct cli_catalog_entry e,
                                        struct kb_view framed)
{
    return decode_with(name, e, framed,
                       kb_view_of(framed.data + SCH_HEADER_BYTES, framed.size - SCH_HEADER_BYTES));
}

/* The header is a 0 and an id, or a 1 and a GUID. Protobuf's message indexes follow there. */
static struct cli_decoded decode_by_header(struct cli_decoder *d, struct kb_view header,
                                           struct kb_view payload)
{
    static const uint8_t any_id[SCH_HEADER_BYTES];
    struct cli_schema_name name = {.has_guid = header.size > sizeof(name.guid) &&
                                               header.data[0] == 1};
    size_t used = name.has_guid ? 1 + sizeof(name.guid) : SCH_HEADER_BYTES;
    if (name.has_guid)
        memcpy(name.guid.bytes, header.data + 1, sizeof(name.guid));
    else if (!sch_record_id(header, &name.id) || name.id <= 0)
        return (struct cli_decoded){.why = kb_strdup("its schema header has no id or GUID")};
    KB_SCOPED_BUF framed = {0};
    kb_buf_append(&framed, any_id, sizeof(any_id));
    kb_buf_append(&framed, header.data + used, header.size - used);
    kb_buf_append(&framed, payload.data, payload.size);
    return decode_with(name, cli_catalog_find(d->catalog, name),
                       kb_view_of(framed.data, framed.size), payload);
}

/* ---- keys ---- */

/* Whether keys of this size are probably not schema-encoded: the size is that of a Java Long, or
 * such keys have fitted none of several schemas. The second test avoids loading every schema in the
 * registry. */
static bool is_ambiguous(const struct cli_decoder *d, size_t size)
{
    return size == sizeof(int64_t) ||
           (size <= MISFIT_BYTES_MAX && d->misfits[size].count == MISFITS_MAX);
}

static void note_misfit(struct cli_decoder *d, size_t size, int32_t id)
{
    if (size > MISFIT_BYTES_MAX || is_ambiguous(d, size))
        return;
    for (size_t i = 0; i < d->misfits[size].count; i++) {
        if (d->misfits[size].ids[i] == id)
            return;
    }
    d->misfits[size].ids[d->misfits[size].count++] = id;
}

/* Decodes a key that seems to start with a schema id. Returns an empty result for a plain key,
 * whose first bytes only look like an id. A key counts as plain if the schema belongs to another
 * subject and does not fit, or if neither the schema nor the subject TOPIC-key exists. */
static struct cli_decoded try_key(struct cli_decoder *d, const char *topic,
                                  struct cli_schema_name name, struct kb_view bytes)
{
    const char *why = NULL;
    struct cli_catalog_entry e = cli_catalog_find(d->catalog, name);
    if (e.schema == NULL && e.why == NULL &&
        !cli_catalog_topic_has(d->catalog, topic, true, 0, &why))
        return (struct cli_decoded){0};
    struct cli_decoded decoded = decode_framed(name, e, bytes);
    if (decoded.value != NULL) {
        (void)kb_map_put(&d->key_ids, (uint32_t)name.id, d);
        return decoded;
    }
    if ((e.schema == NULL && !e.is_denied) ||
        cli_catalog_topic_has(d->catalog, topic, true, name.id, &why))
        return decoded;
    note_misfit(d, bytes.size, name.id);
    if (e.is_denied)
        return decoded;
    cli_decoded_release(&decoded);
    return (struct cli_decoded){0};
}

static struct cli_decoded decode_key(struct cli_decoder *d, const char *topic,
                                     struct cli_schema_name name, struct kb_view bytes)
{
    const char *why = NULL;
    bool is_used = kb_map_get(&d->key_ids, (uint32_t)name.id) != NULL;
    if (!is_used && !is_ambiguous(d, bytes.size))
        return try_key(d, topic, name, bytes);
    if (is_used || cli_catalog_topic_has(d->catalog, topic, true, name.id, &why))
        return decode_framed(name, cli_catalog_find(d->catalog, name), bytes);
    return (struct cli_decoded){.why = why != NULL ? load_failure(name, why) : NULL};
}

/* ---- values ---- */

/* Whether a subject is named by its record, as RECORD or TOPIC-RECORD. The name of a record has no
 * hyphen. */
static bool has_record_subject(const json_t *subjects, const char *topic)
{
    for (size_t i = 0; i < json_array_size(subjects); i++) {
        const char *name = json_string_value(json_array_get(subjects, i));
        const char *hyphen = name != NULL ? strrchr(name, '-') : NULL;
        if (hyphen == NULL ||
            (strcmp(hyphen, "-key") != 0 &&
             kb_view_equal(kb_view_of(name, (size_t)(hyphen - name)), kb_view_str(topic))))
            return true;
    }
    return false;
}

/* Decodes a value that may be a Java Long, if the registry ties its schema to the topic. A subject
 * RECORD may belong to any topic, so records' names count only until the topic has shown a Long. */
static struct cli_decoded try_long_value(struct cli_decoder *d, const char *topic,
                                         struct cli_schema_name name, struct kb_view bytes)
{
    const char *why = NULL;
    if (cli_catalog_topic_has(d->catalog, topic, false, 0, &why))
        return decode_framed(name, cli_catalog_find(d->catalog, name), bytes);
    if (json_object_get(d->long_topics, topic) != NULL)
        return (struct cli_decoded){0};
    name.with_subjects = true;
    struct cli_catalog_entry e = cli_catalog_find(d->catalog, name);
    struct cli_decoded decoded = decode_framed(name, e, bytes);
    if (decoded.value != NULL ? has_record_subject(e.subjects, topic)
                              : e.why != NULL && !e.is_absent)
        return decoded;
    cli_decoded_release(&decoded);
    return (struct cli_decoded){0};
}

static struct cli_decoded decode_value(struct cli_decoder *d, const char *topic,
                                       struct kb_view bytes)
{
    struct cli_schema_name name = {0};
    struct cli_decoded decoded = {0};
    const bool has_id = sch_record_id(bytes, &name.id) && name.id > 0;
    const bool may_be_long = bytes.size == sizeof(int64_t);
    if (has_id && may_be_long && kb_map_get(&d->value_ids, (uint32_t)name.id) == NULL)
        decoded = try_long_value(d, topic, name, bytes);
    else if (has_id)
        decoded = decode_framed(name, cli_catalog_find(d->catalog, name), bytes);
    if (decoded.value != NULL && !may_be_long)
        (void)kb_map_put(&d->value_ids, (uint32_t)name.id, d);
    if (decoded.id == 0 && may_be_long)
        (void)json_object_set_new_nocheck(d->long_topics, topic, json_true());
    return decoded;
}

struct cli_decoded cli_decode(struct cli_decoder *d, const char *topic,
                              const struct kw_record *record, bool key)
{
    struct kw_bytes bytes = key ? record->key : record->value;
    struct kw_bytes header = id_header(record, key);
    struct cli_schema_name name = {0};
    if (bytes.data != NULL && header.data != NULL)
        return decode_by_header(d, kw_bytes_view(header), kw_bytes_view(bytes));
    if (!key)
        return decode_value(d, topic, kw_bytes_view(bytes));
    if (!sch_record_id(kw_bytes_view(bytes), &name.id) || name.id <= 0)
        return (struct cli_decoded){0};
    return decode_key(d, topic, name, kw_bytes_view(bytes));
}

/* ---- results ---- */

void cli_decoded_release(struct cli_decoded *decoded)
{
    json_decref(decoded->value);
    (void)kb_free(decoded->why);
}

struct kw_bytes cli_decoded_text(const struct cli_decoded *decoded, struct kb_buf *buffer)
{
    buffer->size = 0;
    sch_json_print_record(decoded->value, decoded->json, buffer);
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
