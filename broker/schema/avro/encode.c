/* JSON to Avro's binary encoding. */
#include "broker/schema/avro/avro.h"

#include <math.h>

struct encoder {
    struct sch_walk *w;
    struct kb_buf *to;
    bool in_default; /* where a decimal is spelled as bytes, and unknown fields are ignored */
    bool only_check; /* as Java checks a default: any string will do for bytes and symbols */
};

static bool encode(struct encoder e, const struct avro_type *type, json_t *value);

static void put_sized(struct kb_view bytes, struct kb_buf *to)
{
    sch_put_zigzag((int64_t)bytes.size, to);
    kb_buf_append(to, bytes.data, bytes.size);
}

static bool put_bytes(struct encoder e, const struct avro_type *type, const json_t *value,
                      struct kb_buf *to)
{
    if (!e.in_default && sch_avro_is_decimal(type))
        return sch_avro_decimal_bytes(e.w, type, value, to);
    struct kb_view text = sch_string_view(value);
    bool ok = json_is_string(value);
    for (size_t i = 0; i < text.size && ok; i++) {
        uint8_t byte = text.data[i];
        ok = byte <= 0xc3;
        if (byte > 0x7f)
            byte = (uint8_t)(byte << 6 | (text.data[++i] & 0x3f));
        kb_buf_append(to, &byte, 1);
    }
    return ok || sch_expected(e.w, "bytes, as a string of \\u0000 to \\u00ff", value);
}

static bool encode_bytes(struct encoder e, const struct avro_type *type, const json_t *value)
{
    struct kb_buf bytes = {0};
    bool ok = put_bytes(e, type, value, &bytes);
    if (type->kind == AVRO_BYTES)
        sch_put_zigzag((int64_t)bytes.size, e.to);
    else if (ok && bytes.size != type->count)
        ok = sch_fail(e.w, "expected %zu bytes, not %zu", type->count, bytes.size);
    kb_buf_append(e.to, bytes.data, bytes.size);
    kb_buf_release(&bytes);
    return ok;
}

static bool encode_record(struct encoder e, const struct avro_type *type, json_t *object)
{
    const char *key;
    json_t *value;
    bool ok = true;
    json_object_foreach (object, key, value)
        if (!sch_step(e.w, strlen(key)) || (!e.in_default && sch_avro_member(type, key) == NULL))
            return sch_fail(e.w, "%s has no field \"%.80s\"", type->name, key);
    for (size_t i = 0; i < type->count && ok; i++) {
        const struct avro_member *field = &type->members[i];
        struct encoder inner = e;
        size_t mark = sch_push(e.w, field->name);
        value = json_object_get(object, field->name);
        if (value == NULL) {
            value = json_object_get(field->json, "default");
            inner.in_default = true;
        }
        ok = value != NULL ? encode(inner, field->type, value)
                           : sch_fail(e.w, "the field is missing, and has no default");
        sch_pop(e.w, mark);
    }
    return ok;
}

static bool encode_items(struct encoder e, const struct avro_type *type, json_t *value)
{
    size_t count = json_array_size(value) + json_object_size(value);
    void *it = json_object_iter(value);
    bool ok = true;
    if (count > 0)
        sch_put_zigzag((int64_t)count, e.to);
    for (size_t i = 0; i < count && ok; i++, it = json_object_iter_next(value, it)) {
        const char *key = json_object_iter_key(it);
        size_t mark = key != NULL ? sch_push(e.w, key) : sch_push_index(e.w, i);
        if (key != NULL && sch_step(e.w, strlen(key)))
            put_sized(kb_view_str(key), e.to);
        ok = encode(e, type->items,
                    key != NULL ? json_object_iter_value(it) : json_array_get(value, i));
        sch_pop(e.w, mark);
    }
    sch_put_zigzag(0, e.to);
    return ok;
}

static bool encode_container(struct encoder e, const struct avro_type *type, json_t *value)
{
    if (type->kind == AVRO_ARRAY ? !json_is_array(value) : !json_is_object(value))
        return sch_expected(e.w, type->kind == AVRO_ARRAY ? "an array" : "an object", value);
    if (!sch_descend(e.w))
        return false;
    bool ok = type->kind == AVRO_RECORD ? encode_record(e, type, value)
                                        : encode_items(e, type, value);
    e.w->depth--;
    return ok;
}

/* A union's branches are tried in this order, so that a value changes as little as possible. */
enum preference { EXACT, CONVERTED, ROUNDED, NEVER };

static enum preference preference(const struct avro_type *type, const json_t *value)
{
    double number;
    switch (type->kind) {
    case AVRO_NULL:
        return json_is_null(value) ? EXACT : NEVER;
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        if (json_is_string(value))
            return sch_number(value, &number) && !isfinite(number) ? ROUNDED : NEVER;
        if (type->kind == AVRO_FLOAT)
            return ROUNDED;
        return json_is_real(value) ? EXACT : CONVERTED;
    case AVRO_INT:
    case AVRO_LONG:
        return json_is_real(value) ? CONVERTED : EXACT;
    case AVRO_BYTES:
    case AVRO_FIXED:
        return json_is_string(value) ? CONVERTED : ROUNDED;
    case AVRO_RECORD:
        return json_object_size(value) == type->count ? EXACT : CONVERTED;
    default:
        return EXACT;
    }
}

static bool encode_branch(struct encoder e, const struct avro_type *type,
                          const struct avro_member *branch, json_t *value)
{
    size_t mark = e.to->size;
    sch_put_zigzag(branch - type->members, e.to);
    if (encode(e, branch->type, value))
        return true;
    e.to->size = mark;
    return false;
}

static bool encode_union(struct encoder e, const struct avro_type *type, json_t *value)
{
    const struct avro_member *tried = NULL;
    size_t tried_count = 0;
    bool ok = false;
    e.w->quiet++;
    for (enum preference rank = EXACT; rank < NEVER; rank++) {
        for (size_t i = 0; i < type->count && !ok && sch_step(e.w, 0); i++) {
            if (preference(type->members[i].type, value) != rank)
                continue;
            tried = &type->members[i];
            tried_count++;
            ok = encode_branch(e, type, tried, value);
        }
    }
    e.w->quiet--;
    if (ok)
        return true;
    void *only = json_object_size(value) == 1 && !e.in_default ? json_object_iter(value) : NULL;
    const struct avro_member *named = sch_avro_member(type, json_object_iter_key(only));
    if (named != NULL)
        return encode_branch(e, type, named, json_object_iter_value(only));
    if (tried_count == 1 && e.w->quiet == 0)
        return encode_branch(e, type, tried, value); /* for its message */
    return sch_expected(e.w, "a value that fits a branch of the union", value);
}

static bool encode(struct encoder e, const struct avro_type *type, json_t *value)
{
    const struct avro_member *symbol;
    bool unchecked = e.only_check && json_is_string(value);
    int64_t n;
    if (!sch_step(e.w, json_string_length(value)))
        return false;
    switch (type->kind) {
    case AVRO_NULL:
        return json_is_null(value) || sch_expected(e.w, "null", value);
    case AVRO_BOOLEAN:
        sch_put_varint(json_is_true(value), e.to);
        return json_is_boolean(value) || sch_expected(e.w, "true or false", value);
    case AVRO_INT:
    case AVRO_LONG:
        if (!sch_integer(value, &n) || (type->kind == AVRO_INT && n != (int32_t)n))
            return sch_expected(e.w, type->kind == AVRO_INT ? "an int" : "a long", value);
        sch_put_zigzag(n, e.to);
        return true;
    case AVRO_FLOAT:
        return sch_put_float(e.w, value, sizeof(float), e.to);
    case AVRO_DOUBLE:
        return sch_put_float(e.w, value, sizeof(double), e.to);
    case AVRO_STRING:
        put_sized(sch_string_view(value), e.to);
        return json_is_string(value) || sch_expected(e.w, "a string", value);
    case AVRO_BYTES:
    case AVRO_FIXED:
        return unchecked || encode_bytes(e, type, value);
    case AVRO_ENUM:
        symbol = sch_avro_member(type, sch_text(value));
        if (symbol == NULL)
            return unchecked || sch_expected(e.w, "a symbol of the enum", value);
        sch_put_zigzag(symbol - type->members, e.to);
        return true;
    case AVRO_UNION:
        return encode_union(e, type, value);
    default:
        return encode_container(e, type, value);
    }
}

bool sch_avro_check_default(struct sch_walk *w, const struct avro_type *type, json_t *value)
{
    struct kb_buf discarded = {0};
    struct encoder e = {w, &discarded, .in_default = true, .only_check = true};
    bool ok = encode(e, type, value);
    kb_buf_release(&discarded);
    return ok;
}

bool sch_avro_encode(struct sch_walk *w, const void *schema, const struct sch_input *input,
                     struct kb_buf *to)
{
    const struct avro_type *root = ((const struct avro_schema *)schema)->root;
    struct encoder e = {w, to};
    if (root->kind == AVRO_BYTES) /* serializers write it without a length */
        return put_bytes(e, root, input->value, to);
    return encode(e, root, input->value);
}
