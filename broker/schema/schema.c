#include "broker/schema/schema.h"

#include <strings.h>

#include "broker/schema/format.h"
#include "proto/base/assert.h"

struct sch_schema {
    enum sch_type type;
    void *parsed;
};

static const struct sch_format *const formats[] = {
    [SCH_AVRO] = &sch_avro,
    [SCH_PROTOBUF] = &sch_protobuf,
    [SCH_JSON] = &sch_json_schema,
};

const char *sch_type_name(enum sch_type type)
{
    return formats[type]->name;
}

bool sch_type_parse(const char *name, enum sch_type *ret)
{
    for (enum sch_type type = SCH_AVRO; type <= SCH_JSON; type++) {
        if (name == NULL || *name == '\0' || strcasecmp(name, formats[type]->name) == 0) {
            *ret = type;
            return true;
        }
    }
    return false;
}

static bool finish(struct sch_walk *w, char **ret_why)
{
    kb_buf_release(&w->path);
    if (w->why != NULL)
        *ret_why = w->why;
    return w->why == NULL;
}

static struct kb_view without_bom(struct kb_view text)
{
    if (text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0)
        return kb_view_of(text.data + 3, text.size - 3);
    return text;
}

static void *parse_within_limits(struct sch_walk *w, struct sch_source source)
{
    if (source.reference_count > SCH_REFERENCES_MAX) {
        sch_stop(w, "the schema has more than %d references", SCH_REFERENCES_MAX);
        return NULL;
    }
    struct sch_reference *unique = kb_new_array(struct sch_reference, source.reference_count);
    size_t count = 0;
    size_t total_bytes = source.text.size;
    for (size_t i = 0; i < source.reference_count; i++) {
        const struct sch_reference *r = &source.references[i];
        size_t k = 0;
        while (k < count && strcmp(unique[k].name, r->name) != 0)
            k++;
        if (k == count && sch_count_element(w, strlen(r->name))) {
            unique[count++] = (struct sch_reference){r->name, without_bom(r->text)};
            total_bytes += r->text.size;
        }
    }
    source.text = without_bom(source.text);
    source.references = unique;
    source.reference_count = count;
    if (source.text.size == 0)
        sch_stop(w, "the schema is empty");
    if (source.text.size > SCH_TEXT_BYTES_MAX)
        sch_stop(w, "the schema is larger than %d MiB", SCH_TEXT_BYTES_MAX >> 20);
    if (total_bytes > SCH_TOTAL_BYTES_MAX)
        sch_stop(w, "the schema and its references are larger than %d MiB",
                 SCH_TOTAL_BYTES_MAX >> 20);
    void *parsed = w->stopped ? NULL : formats[source.type]->parse(w, &source);
    (void)kb_free(unique);
    return parsed;
}

/* A registry may store the printed text for good, and printing can take a schema over a limit. */
static void check_printed(struct sch_walk *w, const struct sch_schema *schema,
                          struct sch_source source, enum sch_form form)
{
    char *text = sch_print(schema, form);
    if (!kb_view_equal(source.text, kb_view_str(text))) {
        struct sch_walk again = {0};
        char *why = NULL;
        source.text = kb_view_str(text);
        void *parsed = parse_within_limits(&again, source);
        if (parsed != NULL)
            formats[source.type]->destroy(parsed);
        if (!finish(&again, &why))
            sch_stop(w, "in the form that a registry stores, %s", why);
        (void)kb_free(why);
    }
    (void)kb_free(text);
}

struct sch_schema *sch_parse(const struct sch_source *source, char **ret_why)
{
    struct sch_walk w = {0};
    struct sch_schema *schema = kb_new(struct sch_schema);
    schema->type = source->type;
    struct sch_source own = *source;
    own.strict &= !own.allows_mistakes;
    schema->parsed = parse_within_limits(&w, own);
    for (enum sch_form form = SCH_CANONICAL; form <= SCH_NORMALIZED; form++)
        if (source->strict && w.why == NULL)
            check_printed(&w, schema, own, form);
    return finish(&w, ret_why) ? schema : sch_free(schema);
}

struct sch_schema *sch_free(struct sch_schema *schema)
{
    if (schema != NULL && schema->parsed != NULL)
        formats[schema->type]->destroy(schema->parsed);
    return kb_free(schema);
}

enum sch_type sch_type_of(const struct sch_schema *schema)
{
    return schema->type;
}

char *sch_print(const struct sch_schema *schema, enum sch_form form)
{
    struct kb_buf text = {0};
    if (form == SCH_ROUNDED && schema->type == SCH_AVRO)
        form = SCH_IDENTITY;
    formats[schema->type]->print(schema->parsed, form, &text);
    kb_buf_append(&text, "", 1);
    return (char *)text.data;
}

bool sch_same(const struct sch_schema *a, const struct sch_schema *b, enum sch_form form)
{
    char *a_text = sch_print(a, form);
    char *b_text = sch_print(b, form);
    bool same = a->type == b->type && strcmp(a_text, b_text) == 0;
    (void)kb_free(a_text);
    (void)kb_free(b_text);
    return same;
}

uint64_t sch_outline(enum sch_type type, struct kb_view text)
{
    return formats[type]->outline != NULL ? formats[type]->outline(without_bom(text)) : 0;
}

const char *sch_warning(const struct sch_schema *schema)
{
    const struct sch_format *format = formats[schema->type];
    return format->warning != NULL ? format->warning(schema->parsed) : NULL;
}

static bool can_read(const struct sch_schema *reader, const struct sch_schema *writer,
                     enum sch_direction direction, json_t *messages)
{
    struct sch_comparison c = {
        .reader = direction == SCH_BACKWARD ? "new" : "old",
        .writer = direction == SCH_BACKWARD ? "old" : "new",
        .messages = messages,
        .verdicts = json_object(),
    };
    char *why = NULL;
    bool ok = false;
    if (reader->type == writer->type)
        ok = formats[reader->type]->compare(&c, reader->parsed, writer->parsed);
    else
        sch_differ(&c, "SCHEMA_TYPE_CHANGED", "the %s schema is %s, and the %s schema is %s",
                   c.reader, sch_type_name(reader->type), c.writer, sch_type_name(writer->type));
    if (!finish(&c.walk, &why)) {
        c.walk = (struct sch_walk){0};
        ok = sch_differ(&c, "NOT_COMPARABLE", "the schemas cannot be compared: %s", why);
    }
    if (!ok && json_array_size(messages) == 0)
        sch_differ(&c, "TYPE_MISMATCH", "the %s schema cannot read all that the %s schema allows",
                   c.reader, c.writer);
    (void)kb_free(why);
    json_decref(c.verdicts);
    kb_buf_release(&c.assumed);
    return ok;
}

bool sch_compatible(const struct sch_schema *new_schema, const struct sch_schema *old_schema,
                    enum sch_direction direction, json_t *messages)
{
    json_t *found = json_array();
    bool ok = true;
    if (direction & SCH_BACKWARD)
        ok &= can_read(new_schema, old_schema, SCH_BACKWARD, found);
    if (direction & SCH_FORWARD)
        ok &= can_read(old_schema, new_schema, SCH_FORWARD, found);
    if (!ok && messages != NULL)
        (void)json_array_extend(messages, found);
    json_decref(found);
    return ok;
}

bool sch_record_id(struct kb_view record, int32_t *ret_id)
{
    if (record.size < SCH_HEADER_BYTES || record.data[0] != 0)
        return false;
    *ret_id = (int32_t)kb_get_be32(record.data + 1);
    return true;
}

static bool record_fits(struct sch_walk *w, struct kb_view record)
{
    return record.size <= SCH_DECODED_BYTES_MAX ||
           sch_stop(w, "the record is larger than %d MiB", SCH_DECODED_BYTES_MAX >> 20);
}

json_t *sch_decode(const struct sch_schema *schema, struct kb_view record, char **ret_why)
{
    struct sch_walk w = {0};
    json_t *value = NULL;
    int32_t id;
    if (!sch_record_id(record, &id)) {
        sch_fail(&w, "the record does not start with a schema's id");
    } else if (record_fits(&w, record)) {
        record = kb_view_of(record.data + SCH_HEADER_BYTES, record.size - SCH_HEADER_BYTES);
        value = formats[schema->type]->decode(&w, schema->parsed, record);
    }
    KB_ASSERT(value != NULL || w.why != NULL);
    if (finish(&w, ret_why))
        return value;
    json_decref(value);
    return NULL;
}

bool sch_encode(const struct sch_schema *schema, struct sch_target target, struct kb_view json,
                struct kb_buf *to, char **ret_why)
{
    struct sch_walk w = {0};
    struct kb_buf compact = {0};
    size_t old_size = to->size;
    json_t *value = NULL;
    if (target.message != NULL && schema->type != SCH_PROTOBUF)
        sch_fail(&w, "only a Protobuf schema has messages to choose from");
    else if (record_fits(&w, json))
        value = sch_json_load(&w, without_bom(json), SCH_AS_RECORD, &compact);
    if (value != NULL) {
        struct sch_input input = {value, kb_view_of(compact.data, compact.size), target.message};
        uint8_t header[SCH_HEADER_BYTES] = {0};
        kb_put_be32(header + 1, (uint32_t)target.id);
        kb_buf_append(to, header, sizeof(header));
        bool ok = formats[schema->type]->encode(&w, schema->parsed, &input, to);
        KB_ASSERT(ok || w.why != NULL);
    }
    if (w.why != NULL)
        to->size = old_size;
    json_decref(value);
    kb_buf_release(&compact);
    return finish(&w, ret_why);
}
