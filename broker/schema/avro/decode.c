/* Avro's binary encoding to JSON. After a failure, a function may return part of a value;
 * sch_decoded discards it. */
#include "broker/schema/avro/avro.h"

static json_t *decode(struct sch_walk *w, const struct avro_type *type, struct kb_view *in);

static bool take_sized(struct sch_walk *w, struct kb_view *in, struct kb_view *ret)
{
    int64_t size;
    return sch_take_zigzag(w, in, &size) && sch_take(w, in, (uint64_t)size, ret);
}

/* As in Avro's JSON encoding, each byte becomes the character with its number. */
static json_t *decode_bytes(struct sch_walk *w, const struct avro_type *type, struct kb_view bytes)
{
    if (sch_avro_is_decimal(type))
        return sch_avro_decimal_text(w, type, bytes);
    struct kb_buf text = {0};
    kb_buf_reserve(&text, 2 * bytes.size);
    for (size_t i = 0; i < bytes.size; i++) {
        uint8_t byte = bytes.data[i];
        if (byte > 0x7f)
            text.data[text.size++] = 0xc0 | byte >> 6;
        text.data[text.size++] = byte > 0x7f ? byte & 0xbf : byte;
    }
    json_t *string = sch_decode_string(w, kb_view_of(text.data, text.size));
    kb_buf_release(&text);
    return string;
}

static void decode_member(struct sch_walk *w, const struct avro_type *type, struct kb_view *in,
                          struct kb_view key, json_t *object)
{
    size_t mark = sch_push(w, (const char *)key.data);
    (void)json_object_setn_new_nocheck(object, (const char *)key.data, key.size,
                                       sch_decoded(w, decode(w, type, in), key.size));
    sch_pop(w, mark);
}

static void decode_item(struct sch_walk *w, const struct avro_type *type, struct kb_view *in,
                        json_t *out)
{
    struct kb_view bytes;
    if (type->kind == AVRO_ARRAY) {
        size_t mark = sch_push_index(w, json_array_size(out));
        (void)json_array_append_new(out, sch_decoded(w, decode(w, type->items, in), 0));
        sch_pop(w, mark);
    } else if (take_sized(w, in, &bytes)) {
        json_t *key = sch_decode_string(w, bytes);
        if (key != NULL)
            decode_member(w, type->items, in, sch_string_view(key), out);
        json_decref(key);
    }
}

static void decode_blocks(struct sch_walk *w, const struct avro_type *type, struct kb_view *in,
                          json_t *out)
{
    int64_t count;
    int64_t block_bytes;
    while (w->why == NULL && sch_take_zigzag(w, in, &count) && count != 0) {
        if (count < 0)
            (void)sch_take_zigzag(w, in, &block_bytes);
        /* Items may take no bytes, so the record's size does not bound their count. */
        if (count > SCH_VALUES_MAX || count < -SCH_VALUES_MAX)
            sch_stop(w, "the record has more than %d values", SCH_VALUES_MAX);
        for (; count != 0 && w->why == NULL; count += count < 0 ? 1 : -1)
            decode_item(w, type, in, out);
    }
}

static json_t *decode_container(struct sch_walk *w, const struct avro_type *type,
                                struct kb_view *in)
{
    if (!sch_descend(w))
        return NULL;
    json_t *out = type->kind == AVRO_ARRAY ? json_array() : json_object();
    if (type->items != NULL)
        decode_blocks(w, type, in, out);
    for (size_t i = 0; i < type->count && w->why == NULL; i++)
        decode_member(w, type->members[i].type, in, kb_view_str(type->members[i].name), out);
    w->depth--;
    return out;
}

/* The types that start with an integer. */
static json_t *decode_number(struct sch_walk *w, const struct avro_type *type, struct kb_view *in)
{
    int64_t n;
    if (!sch_take_zigzag(w, in, &n))
        return NULL;
    if (type->kind == AVRO_LONG || (type->kind == AVRO_INT && n == (int32_t)n))
        return json_integer(n);
    if ((uint64_t)n >= type->count) {
        sch_fail(w, "%lld is out of range for the %s", (long long)n,
                 sch_avro_kind_name(type->kind));
        return NULL;
    }
    const struct avro_member *m = &type->members[n];
    return type->kind == AVRO_ENUM ? json_string(m->name) : decode(w, m->type, in);
}

static json_t *decode(struct sch_walk *w, const struct avro_type *type, struct kb_view *in)
{
    struct kb_view bytes;
    switch (type->kind) {
    case AVRO_NULL:
        return json_null();
    case AVRO_BOOLEAN:
        if (!sch_take(w, in, 1, &bytes))
            return NULL;
        if (*bytes.data > 1)
            sch_fail(w, "%d is out of range for the boolean", *bytes.data);
        return json_boolean(*bytes.data);
    case AVRO_FLOAT:
        return sch_take(w, in, sizeof(float), &bytes) ? sch_decode_float(bytes) : NULL;
    case AVRO_DOUBLE:
        return sch_take(w, in, sizeof(double), &bytes) ? sch_decode_float(bytes) : NULL;
    case AVRO_STRING:
        return take_sized(w, in, &bytes) ? sch_decode_string(w, bytes) : NULL;
    case AVRO_BYTES:
        return take_sized(w, in, &bytes) ? decode_bytes(w, type, bytes) : NULL;
    case AVRO_FIXED:
        return sch_take(w, in, type->count, &bytes) ? decode_bytes(w, type, bytes) : NULL;
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP:
        return decode_container(w, type, in);
    default:
        return decode_number(w, type, in);
    }
}

json_t *sch_avro_decode(struct sch_walk *w, const void *schema, struct kb_view in)
{
    const struct avro_type *root = ((const struct avro_schema *)schema)->root;
    if (root->kind == AVRO_BYTES) /* serializers write it without a length */
        return decode_bytes(w, root, in);
    json_t *value = decode(w, root, &in);
    if (in.size > 0)
        sch_fail(w, "the record has %zu bytes more than the schema describes", in.size);
    return value;
}
