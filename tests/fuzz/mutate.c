#include "tests/fuzz/mutate.h"

#include <string.h>

#include "proto/base/prng.h"
#include "proto/cluster/unpack.h"
#include "tests/fuzz/input.h"

/* The arena holds all that an input of 64 KB can become. */
enum { ARENA_BYTES = 64 << 20, GROWTH_BYTES = 32 };

struct mutation {
    struct kb_prng prng;
    struct kb_arena arena;
};

static size_t below(struct mutation *m, size_t count)
{
    return kb_prng_below(&m->prng, count);
}

/* ---- values ---- */

static size_t value_size(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return sizeof(uint64_t);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    default:
        return sizeof(uint32_t);
    }
}

/* Small, next to what it was, at an end of its type, or what the code has compared it with. */
static void change_number(struct mutation *m, void *at, size_t size)
{
    uint64_t old = 0, sign = size == sizeof(uint64_t) ? UINT64_C(1) << 63 : UINT64_C(1) << 31;
    memcpy(&old, at, size);
    const uint64_t values[] = {
        0,        1,        2,    3,         below(m, 32),       old + 1, old - 1, UINT64_MAX,
        sign - 2, sign - 1, sign, INT32_MAX, FUZZ_PRESENT_NUMBER};
    if (below(m, 5) == 0)
        (void)LLVMFuzzerMutate(at, size, size);
    else
        memcpy(at, &values[below(m, sizeof(values) / sizeof(values[0]))], size);
}

/* With a zero behind them. */
static ProtobufCBinaryData changed_bytes(struct mutation *m, const void *old, size_t size)
{
    if (size == 0 || below(m, 4) == 0) {
        size = below(m, 4) != 0 ? strlen(FUZZ_PRESENT_ID) : below(m, 2);
        return (ProtobufCBinaryData){size,
                                     (uint8_t *)kb_arena_strndup(&m->arena, FUZZ_PRESENT_ID, size)};
    }
    uint8_t *data = kb_arena_alloc(&m->arena, size + GROWTH_BYTES + 1);
    memcpy(data, old, size);
    size = LLVMFuzzerMutate(data, size, size + GROWTH_BYTES);
    data[size] = 0;
    return (ProtobufCBinaryData){size, data};
}

static void change_field(struct mutation *m, ProtobufCMessage *message, size_t index);

/* One field of it; all of one that was not there. Our messages do not contain themselves. */
static void change_message(struct mutation *m, const ProtobufCMessageDescriptor *d,
                           ProtobufCMessage **message)
{
    if (*message == NULL) {
        *message = kb_arena_alloc(&m->arena, d->sizeof_message);
        protobuf_c_message_init(d, *message);
        for (size_t i = 0; i < d->n_fields; i++)
            change_field(m, *message, i);
    } else if (d->n_fields > 0) {
        change_field(m, *message, below(m, d->n_fields));
    }
}

static void change_value(struct mutation *m, const ProtobufCFieldDescriptor *f, void *at)
{
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        change_message(m, f->descriptor, at);
    } else if (f->type == PROTOBUF_C_TYPE_STRING) {
        char **text = at;
        *text = (char *)changed_bytes(m, *text, *text != NULL ? strlen(*text) : 0).data;
    } else if (f->type == PROTOBUF_C_TYPE_BYTES) {
        ProtobufCBinaryData *bytes = at;
        *bytes = changed_bytes(m, bytes->data, bytes->len);
    } else if (f->type == PROTOBUF_C_TYPE_BOOL) {
        *(protobuf_c_boolean *)at = below(m, 2) != 0;
    } else {
        change_number(m, at, value_size(f->type));
    }
}

/* ---- fields ---- */

/* One element is changed, dropped, or there once more. */
static void change_repeated(struct mutation *m, const ProtobufCFieldDescriptor *f, uint8_t **values,
                            size_t *count)
{
    size_t size = value_size(f->type);
    if (*count == 0) {
        *values = kb_arena_alloc(&m->arena, size);
        *count = 1;
    }
    uint8_t *one = *values + below(m, *count) * size;
    size_t choice = below(m, 8);
    if (choice > 1 || *count == 1)
        change_value(m, f, one);
    if (choice == 0)
        memmove(one, *values + --*count * size, size);
    if (choice == 1) {
        uint8_t *more = kb_arena_calloc(&m->arena, *count + 1, size);
        memcpy(more, *values, *count * size);
        memcpy(more + (*count)++ * size, one, size);
        *values = more;
    }
}

static void change_field(struct mutation *m, ProtobufCMessage *message, size_t index)
{
    const ProtobufCFieldDescriptor *f = &message->descriptor->fields[index];
    void *value = (uint8_t *)message + f->offset;
    void *quantifier = (uint8_t *)message + f->quantifier_offset;
    if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        change_repeated(m, f, value, quantifier);
    } else if ((f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
        uint32_t *chosen = quantifier;
        if (*chosen == 0 || below(m, 10) == 0) {
            memset(value, 0, value_size(f->type));
            *chosen = f->id;
        }
        change_value(m, protobuf_c_message_descriptor_get_field(message->descriptor, *chosen),
                     value);
    } else {
        bool there = f->label == PROTOBUF_C_LABEL_REQUIRED || below(m, 8) != 0;
        if (f->quantifier_offset != 0)
            *(protobuf_c_boolean *)quantifier = there;
        if (there)
            change_value(m, f, value);
        else
            memset(value, 0, value_size(f->type));
    }
}

/* ---- inputs ---- */

struct piece {
    const uint8_t *begin, *end;
    struct kb_view message;
};

static bool choose_piece(struct mutation *m, const struct fuzz_format *f, struct kb_view in,
                         struct piece *ret)
{
    size_t count = 0;
    (void)fuzz_take_bytes(&in, f->lead_bytes);
    while (in.size > 0) {
        struct piece p = {.begin = in.data};
        bool has_message = f->take_piece(&in, &p.message);
        p.end = in.data;
        if (has_message && p.message.size > 0 && below(m, ++count) == 0)
            *ret = p;
    }
    return count > 0;
}

static void append_range(struct kb_buf *b, const uint8_t *begin, const uint8_t *end)
{
    kb_buf_append(b, begin, (size_t)(end - begin));
}

size_t fuzz_mutate(const struct fuzz_format *f, uint8_t *data, size_t size, size_t size_max,
                   unsigned seed)
{
    struct mutation m;
    struct piece p = {0};
    struct kb_buf out = {0};
    ProtobufCMessage *message = NULL;
    kb_prng_init(&m.prng, seed);
    if (below(&m, 3) == 0 || !choose_piece(&m, f, kb_view_of(data, size), &p))
        return LLVMFuzzerMutate(data, size, size_max);
    kb_arena_init(&m.arena, ARENA_BYTES);
    (void)kc_unpack(f->descriptor, &m.arena, p.message, size, &message); /* or else a new one */
    change_message(&m, f->descriptor, &message);
    append_range(&out, data, below(&m, 5) == 0 ? p.end : p.begin);
    append_range(&out, p.begin, p.message.data);
    size_t size_at = out.size - f->size_back;
    size_t packed = kc_pack(&out, message);
    kb_put_be16(out.data + size_at, (uint16_t)packed);
    append_range(&out, p.message.data + p.message.size, data + size);
    size = out.size < size_max ? out.size : size_max;
    memcpy(data, out.data, size);
    kb_buf_release(&out);
    kb_arena_release(&m.arena);
    return size;
}
