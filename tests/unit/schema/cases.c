#include "tests/unit/schema/cases.h"

#include <stdarg.h>
#include <stdio.h>

static struct sch_reference references[SCH_REFERENCES_MAX + 1];
static struct sch_source source;
static struct sch_target target;
static char **texts;
static size_t text_count, text_capacity;

static char *keep(char *text)
{
    kb_array_reserve(texts, text_count, text_capacity);
    return texts[text_count++] = text;
}

static char *keep_buffer(struct kb_buf *text)
{
    kb_buf_append(text, "", 1);
    return keep((char *)text->data);
}

static const char *quoted(const char *text)
{
    char *copy = keep(kb_strdup(text));
    for (char *c = copy; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    return copy;
}

void use_type(enum sch_type type)
{
    while (text_count > 0)
        (void)kb_free(texts[--text_count]);
    source = (struct sch_source){.type = type, .references = references, .strict = true};
    target = (struct sch_target){.id = 258};
}

void use_reference(const char *name, const char *text)
{
    references[source.reference_count++] = (struct sch_reference){name, kb_view_str(quoted(text))};
}

void use_inherited(void)
{
    source.strict = false;
}

void use_message(const char *name)
{
    target.message = name;
}

const char *text_of(const char *format, ...)
{
    char *text;
    va_list arguments;
    va_start(arguments, format);
    int size = vasprintf(&text, format, arguments);
    va_end(arguments);
    ck_assert_int_ge(size, 0);
    return keep(text);
}

const char *repeated(const char *format, int count)
{
    struct kb_buf text = {0};
    for (int i = 0; i < count; i++)
        kb_buf_printf(&text, format, i, i + 1);
    return keep_buffer(&text);
}

static void expect(const char *input, const char *message, const char *why)
{
    ck_assert_msg(why == NULL ? message == NULL
                              : message != NULL && strstr(quoted(message), quoted(why)) != NULL,
                  "%.300s: expected <%s>, got <%.900s>", input, why != NULL ? why : "success",
                  message != NULL ? message : "success");
}

static struct sch_schema *parse(const char *text, const char *why)
{
    char *message = NULL;
    source.text = kb_view_str(quoted(text));
    struct sch_schema *schema = sch_parse(&source, &message);
    expect(text, keep(message), why);
    ck_assert((schema == NULL) == (why != NULL));
    return schema;
}

void parses(const char *schema, const char *why)
{
    (void)sch_free(parse(schema, why));
}

const char *printed(const char *schema, enum sch_form form)
{
    struct sch_schema *s = parse(schema, NULL);
    char *text = keep(sch_print(s, form));
    (void)sch_free(s);
    return text;
}

void prints(const char *schema, enum sch_form form, const char *expected)
{
    ck_assert_str_eq(printed(schema, form), quoted(expected));
}

bool same(const char *a, const char *b)
{
    struct sch_schema *first = parse(a, NULL);
    struct sch_schema *second = parse(b, NULL);
    bool result = sch_same(first, second, SCH_IDENTITY);
    (void)sch_free(first);
    (void)sch_free(second);
    return result;
}

void evolves(const char *old_schema, const char *new_schema, const char *why)
{
    struct sch_schema *before = parse(old_schema, NULL);
    struct sch_schema *after = parse(new_schema, NULL);
    json_t *messages = json_array();
    bool ok = sch_compatible(after, before, SCH_BACKWARD, messages);
    expect(new_schema, json_string_value(json_array_get(messages, 0)), why);
    ck_assert(ok == (why == NULL));
    ck_assert(ok == sch_compatible(before, after, SCH_FORWARD, NULL));
    ck_assert_uint_le(json_array_size(messages), SCH_MESSAGES_MAX);
    json_decref(messages);
    (void)sch_free(before);
    (void)sch_free(after);
}

void decodes(const char *schema, const char *hex, const char *expected)
{
    struct sch_schema *s = parse(schema, NULL);
    struct kb_buf record = {0};
    struct kb_buf text = {0};
    char *message = NULL;
    kb_buf_append(&record, "\0\0\0\1\2", SCH_HEADER_BYTES);
    for (const char *c = hex; *c != '\0'; c += 2)
        kb_buf_append(&record, &(uint8_t){kb_hex_digit(c[0]) * 16 + kb_hex_digit(c[1])}, 1);
    json_t *value = sch_decode(s, kb_view_of(record.data, record.size), &message);
    expect(hex, keep(message), *expected == '!' ? expected + 1 : NULL);
    if (value != NULL) {
        sch_json_print(value, 0, &text);
        ck_assert_str_eq(keep_buffer(&text), quoted(expected));
    }
    json_decref(value);
    kb_buf_release(&record);
    (void)sch_free(s);
}

static const char *encode(const char *schema, const char *json, const char *why)
{
    struct sch_schema *s = parse(schema, NULL);
    struct kb_buf record = {0};
    struct kb_buf hex = {0};
    char *message = NULL;
    int32_t id = 0;
    bool ok = sch_encode(s, target, kb_view_str(quoted(json)), &record, &message);
    expect(json, keep(message), why);
    ck_assert(ok == sch_record_id(kb_view_of(record.data, record.size), &id));
    ck_assert_int_eq(id, ok ? target.id : 0);
    for (size_t i = SCH_HEADER_BYTES; i < record.size; i++)
        kb_buf_printf(&hex, "%02x", record.data[i]);
    kb_buf_release(&record);
    (void)sch_free(s);
    return keep_buffer(&hex);
}

void validates(const char *schema, const char *json, const char *why)
{
    (void)encode(schema, json, why);
}

void encodes(const char *schema, const char *json, const char *expected)
{
    ck_assert_str_eq(encode(schema, json, NULL), expected);
}

void converts(const char *schema, const char *json, const char *hex)
{
    encodes(schema, json, hex);
    decodes(schema, hex, json);
}
