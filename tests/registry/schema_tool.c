/* broker/schema for the tests in Python. Each line of input is a request, and gets one line back:
 *   {"type", "schema", "references": {NAME: TEXT}, "old", "decode": [BASE64], "encode": [JSON],
 * "message"}
 *   {"canonical", "normalized", "serialized", "compatible", "messages", "decoded", "encoded"}
 * A failure is {"error"}, in place of the response or of one record. */
#include <stdio.h>

#include "broker/schema/schema.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"

static struct kb_view view_of(const json_t *string)
{
    return kb_view_of(json_string_value(string), json_string_length(string));
}

static json_t *taken(char *text)
{
    json_t *string = json_string(text);
    (void)kb_free(text);
    return string;
}

static json_t *failure(char *why)
{
    return json_pack("{so}", "error", taken(why));
}

static struct sch_schema *parse(const json_t *request, const char *key, char **ret_why)
{
    json_t *given = json_object_get(request, "references");
    struct sch_reference *references = kb_new_array(struct sch_reference, json_object_size(given));
    struct sch_source source = {
        .text = view_of(json_object_get(request, key)), .references = references, .strict = true};
    bool known = sch_type_parse(json_string_value(json_object_get(request, "type")), &source.type);
    KB_ASSERT(known);
    for (void *it = json_object_iter(given); it != NULL; it = json_object_iter_next(given, it))
        references[source.reference_count++] =
            (struct sch_reference){json_object_iter_key(it), view_of(json_object_iter_value(it))};
    struct sch_schema *schema = sch_parse(&source, ret_why);
    (void)kb_free(references);
    return schema;
}

static json_t *decode(const struct sch_schema *schema, const json_t *records)
{
    json_t *results = json_array();
    for (size_t i = 0; i < json_array_size(records); i++) {
        struct kb_buf bytes = {0};
        char *why;
        (void)kb_base64_decode(KB_BASE64, view_of(json_array_get(records, i)), &bytes);
        json_t *value = sch_decode(schema, kb_view_of(bytes.data, bytes.size), &why);
        (void)json_array_append_new(results, value != NULL ? value : failure(why));
        kb_buf_release(&bytes);
    }
    return results;
}

static json_t *encode(const struct sch_schema *schema, const json_t *request)
{
    const json_t *texts = json_object_get(request, "encode");
    struct sch_target target = {1, json_string_value(json_object_get(request, "message"))};
    json_t *results = json_array();
    for (size_t i = 0; i < json_array_size(texts); i++) {
        struct kb_buf bytes = {0};
        struct kb_buf text = {0};
        char *why;
        bool ok = sch_encode(schema, target, view_of(json_array_get(texts, i)), &bytes, &why);
        kb_base64_encode(KB_BASE64, kb_view_of(bytes.data, bytes.size), &text);
        (void)json_array_append_new(results,
                                    ok ? json_stringn((char *)text.data, text.size) : failure(why));
        kb_buf_release(&bytes);
        kb_buf_release(&text);
    }
    return results;
}

static json_t *respond(const json_t *request)
{
    char *why = NULL;
    struct sch_schema *schema = parse(request, "schema", &why);
    struct sch_schema *old = NULL;
    json_t *response;
    if (schema != NULL && json_object_get(request, "old") != NULL)
        old = parse(request, "old", &why);
    if (why != NULL) {
        response = failure(why);
    } else if (old != NULL) {
        json_t *messages = json_array();
        response = json_pack("{sbso}", "compatible",
                             sch_compatible(schema, old, SCH_BACKWARD, messages), "messages",
                             messages);
    } else {
        response = json_pack("{sososososo}", "canonical", taken(sch_print(schema, SCH_CANONICAL)),
                             "normalized", taken(sch_print(schema, SCH_NORMALIZED)), "serialized",
                             taken(sch_print(schema, SCH_SERIALIZED)), "decoded",
                             decode(schema, json_object_get(request, "decode")), "encoded",
                             encode(schema, request));
    }
    (void)sch_free(schema);
    (void)sch_free(old);
    return response;
}

int main(void)
{
    json_t *request;
    while ((request = json_loadf(stdin, JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, NULL)) != NULL) {
        struct kb_buf line = {0};
        json_t *response = respond(request);
        sch_json_print(response, 0, &line);
        (void)printf("%.*s\n", (int)line.size, line.data);
        kb_buf_release(&line);
        json_decref(response);
        json_decref(request);
    }
    return 0;
}
