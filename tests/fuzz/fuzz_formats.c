/* A byte for the type and for strictness, and then four parts with two form feeds between them: a
 * schema, another one that is also its reference "r", a JSON text, and a record. A Protobuf schema
 * that starts with a line feed is a binary descriptor. */
#include "broker/schema/schema.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"
#include "tests/fuzz/input.h"

static struct kb_view next_part(struct kb_view *in)
{
    const uint8_t *end = memmem(in->data, in->size, "\f\f", 2);
    struct kb_view part = kb_view_of(in->data, end != NULL ? (size_t)(end - in->data) : in->size);
    size_t taken = part.size + (end != NULL ? 2 : 0);
    *in = kb_view_of(in->data + taken, in->size - taken);
    return part;
}

static void check_text(char *text)
{
    json_t *string = json_string(text);
    KB_ASSERT(string != NULL);
    json_decref(string);
    (void)kb_free(text);
}

static struct sch_schema *parse(struct sch_source source, struct kb_view text)
{
    struct kb_buf encoded = {0};
    char *why = NULL;
    source.text = text;
    if (source.type == SCH_PROTOBUF && text.size > 0 && text.data[0] == '\n') {
        kb_base64_encode(KB_BASE64, text, &encoded);
        source.text = kb_view_of(encoded.data, encoded.size);
    }
    struct sch_schema *schema = sch_parse(&source, &why);
    if (schema == NULL)
        check_text(why);
    kb_buf_release(&encoded);
    return schema;
}

static void check_printing(struct sch_source source, const struct sch_schema *schema)
{
    bool is_stored = source.strict;
    source.strict = false;
    for (enum sch_form form = SCH_CANONICAL; form <= SCH_IDENTITY; form++) {
        char *text = sch_print(schema, form);
        if (is_stored && (form == SCH_CANONICAL || form == SCH_STORED)) {
            struct sch_schema *again = parse(source, kb_view_str(text));
            json_t *messages = json_array();
            KB_ASSERT(again != NULL);
            KB_ASSERT(sch_same(schema, again, SCH_NORMALIZED));
            if (!sch_compatible(schema, again, SCH_BACKWARD, messages)) {
                const char *last =
                    json_string_value(json_array_get(messages, json_array_size(messages) - 1));
                KB_ASSERT(strstr(last, "(NOT_COMPARABLE)") || strstr(last, "(AMBIGUOUS_ALIAS)"));
            }
            json_decref(messages);
            (void)sch_free(again);
        }
        check_text(text);
    }
}

static void check_outline(const struct sch_schema *schema, struct kb_view text)
{
    char *identity = sch_print(schema, SCH_IDENTITY);
    uint64_t printed = sch_outline(sch_type_of(schema), kb_view_str(identity));
    uint64_t written = sch_outline(sch_type_of(schema), text);
    KB_ASSERT(printed == 0 || written == 0 || printed == written);
    (void)kb_free(identity);
}

static void check_records(const struct sch_schema *schema, struct kb_view json,
                          struct kb_view record)
{
    struct kb_buf bytes = {0};
    char *why = NULL;
    json_t *value = sch_decode(schema, record, &why);
    if (value == NULL)
        check_text(why);
    json_decref(value);
    if (sch_encode(schema, (struct sch_target){1}, json, &bytes, &why)) {
        value = sch_decode(schema, kb_view_of(bytes.data, bytes.size), &why);
        if (value == NULL) {
            KB_ASSERT(strstr(why, "more than") != NULL); /* a limit */
            check_text(why);
        }
        json_decref(value);
    } else {
        KB_ASSERT(bytes.size == 0);
        check_text(why);
    }
    kb_buf_release(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct kb_view in = kb_view_of(data + 1, size - 1);
    struct kb_view text = next_part(&in);
    struct sch_reference reference = {"r", next_part(&in)};
    struct kb_view json = next_part(&in);
    struct sch_source source = {
        .type = data[0] % 3, .references = &reference, .strict = data[0] % 6 < 3};
    struct sch_schema *other = parse(source, reference.text);
    source.reference_count = other != NULL;
    struct sch_schema *schema = parse(source, text);
    if (schema != NULL) {
        check_printing(source, schema);
        if (text.size > 0 && text.data[0] != '\n')
            check_outline(schema, text);
        check_records(schema, json, in);
    }
    if (schema != NULL && other != NULL)
        (void)sch_compatible(schema, other, SCH_FULL, NULL);
    (void)sch_free(schema);
    (void)sch_free(other);
    return 0;
}
