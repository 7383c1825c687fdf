#include "broker/admin/util/record_reader.h"

#include <stdarg.h>

#include "proto/base/base64.h"
#include "proto/base/scoped.h"

enum { HEADER_MEMBERS = 4 }; /* the first ones */
static const char *const members[] = {"key",
                                      "key_base64",
                                      "value",
                                      "value_base64",
                                      "headers",
                                      "schema_version",
                                      "topic",
                                      "partition",
                                      "offset",
                                      "timestamp",
                                      "key_schema_id",
                                      "key_decoded",
                                      "key_decode_error",
                                      "value_schema_id",
                                      "value_decoded",
                                      "value_decode_error"};

__attribute__((format(printf, 2, 3))) static bool refuse(struct cli_record_reader *r,
                                                         const char *format, ...)
{
    va_list list;
    va_start(list, format);
    (void)vsnprintf(r->error, sizeof(r->error), format, list);
    va_end(list);
    return false;
}

/* A misspelt "key" must not become a record without one. */
static bool check_members(struct cli_record_reader *r, json_t *o, size_t count)
{
    for (void *it = json_object_iter(o); it != NULL; it = json_object_iter_next(o, it)) {
        size_t i = 0;
        while (i < count && strcmp(members[i], json_object_iter_key(it)) != 0)
            i++;
        if (i == count)
            return refuse(r, "the member \"%.64s\" is unknown", json_object_iter_key(it));
    }
    return true;
}

/* Base64 is decoded in place, so that the object owns all bytes. */
static bool read_bytes(struct cli_record_reader *r, json_t *o, const char *name,
                       const char *coded_name, struct kw_bytes *ret)
{
    json_t *plain = json_object_get(o, name);
    json_t *coded = json_object_get(o, coded_name);
    /* jq's {value, value_base64} adds a null for the one that is missing. */
    bool is_coded = coded != NULL && !json_is_null(coded);
    json_t *text = is_coded ? coded : plain;
    if (is_coded && plain != NULL && !json_is_null(plain))
        return refuse(r, "it has both \"%s\" and \"%s\"", name, coded_name);
    if (text != NULL && !json_is_null(text) && !json_is_string(text))
        return refuse(r, "\"%s\" must be a string or null", is_coded ? coded_name : name);
    *ret = kw_bytes_of(json_string_value(text), json_string_length(text));
    if (!is_coded)
        return true;
    KB_SCOPED_BUF bytes = {0};
    bool valid = kb_base64_decode(KB_BASE64, kw_bytes_view(*ret), &bytes) &&
                 json_string_setn_nocheck(text, bytes.size > 0 ? (const char *)bytes.data : "",
                                          bytes.size) == 0;
    *ret = kw_bytes_of(json_string_value(text), json_string_length(text));
    return valid || refuse(r, "\"%s\" is not base64", coded_name);
}

static bool read_headers(struct cli_record_reader *r, const json_t *list)
{
    static const char form[] = "\"headers\" must be an array of objects with \"key\" and \"value\"";
    if (list != NULL && !json_is_null(list) && !json_is_array(list))
        return refuse(r, "%s", form);
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *o = json_array_get(list, i);
        struct kw_bytes key = {0};
        struct kw_bytes value = {0};
        if (!check_members(r, o, HEADER_MEMBERS) || !read_bytes(r, o, "key", "key_base64", &key) ||
            !read_bytes(r, o, "value", "value_base64", &value))
            return false;
        if (key.data == NULL)
            return refuse(r, "%s", form);
        kb_array_reserve(r->headers, r->headers_count, r->headers_capacity);
        r->headers[r->headers_count++] =
            (struct kw_record_header){.key = {(const char *)key.data, key.size}, .value = value};
    }
    return true;
}

static int64_t integer_of(const json_t *o, const char *name, double min, double max)
{
    const json_t *member = json_object_get(o, name);
    double v = json_number_value(member);
    return json_is_number(member) && v >= min && v <= max && v == (double)(int64_t)v
               ? (int64_t)v
               : CLI_RECORD_ABSENT;
}

bool cli_record_read(struct cli_record_reader *r, struct kb_view line)
{
    json_error_t error;
    json_decref(r->object_);
    r->headers_count = 0;
    /* A decoded value may hold integers beyond 64 bits. */
    json_t *o = r->object_ =
        json_loadb((const char *)line.data, line.size,
                   JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, &error);
    if (!json_is_object(o))
        return refuse(r, "it is not one JSON object (%s)",
                      o == NULL ? error.text : "it is an array");
    if (json_object_get(o, "schema_version") != NULL &&
        integer_of(o, "schema_version", 1, CLI_SCHEMA_VERSION) < 0)
        return refuse(r, "\"schema_version\" is not %d", CLI_SCHEMA_VERSION);
    if (json_object_get(o, "headers_omitted") != NULL)
        return refuse(r, "consume has left out some of its headers");
    if (json_object_get(o, "value") == NULL && json_object_get(o, "value_base64") == NULL)
        return refuse(r, "it has no \"value\" (null for a tombstone) or \"value_base64\"");
    r->partition = integer_of(o, "partition", 0, INT32_MAX);
    r->topic = json_string_value(json_object_get(o, "topic"));
    r->offset = integer_of(o, "offset", 0, 0x1p53 - 1);
    r->timestamp_ms = integer_of(o, "timestamp", -1, 0x1p53 - 1);
    return check_members(r, o, sizeof(members) / sizeof(members[0])) &&
           read_bytes(r, o, "key", "key_base64", &r->key) &&
           read_bytes(r, o, "value", "value_base64", &r->value) &&
           read_headers(r, json_object_get(o, "headers"));
}

/* Parses the value after the next of these characters, and narrows *rest to what follows it. */
static json_t *next_value(struct kb_view *rest, const char *separators, struct kw_bytes *ret_text)
{
    json_error_t end;
    while (rest->size > 0 && strchr(separators, *rest->data) == NULL)
        *rest = kb_view_of(rest->data + 1, rest->size - 1);
    if (rest->size == 0)
        return NULL;
    const char *text = (const char *)rest->data + 1;
    json_t *value = json_loadb(
        text, rest->size - 1,
        JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &end);
    *ret_text = kw_bytes_of(text, (size_t)end.position);
    *rest = kb_view_of(text + end.position, rest->size - 1 - (size_t)end.position);
    return value;
}

struct kw_bytes cli_record_member_text(struct kb_view line, const char *name)
{
    for (;;) {
        struct kw_bytes text;
        json_auto_t *key = next_value(&line, "{,", &text);
        json_auto_t *value = json_is_string(key) ? next_value(&line, ":", &text) : NULL;
        if (value == NULL)
            return (struct kw_bytes){0};
        if (strcmp(json_string_value(key), name) == 0)
            return text;
    }
}

bool cli_record_has(const struct cli_record_reader *r, const char *name)
{
    return json_object_get(r->object_, name) != NULL;
}

void cli_record_reader_release(struct cli_record_reader *r)
{
    json_decref(r->object_);
    (void)kb_free(r->headers);
}
