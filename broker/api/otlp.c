/* MetricsData { 1: repeated ResourceMetrics { 1: Resource { 1: repeated KeyValue { 1: key, 2:
 * AnyValue { 1: string } } } } }. Other fields are copied as they are. */
#include "broker/api/otlp.h"

#include "proto/base/err.h"

enum { WIRE_VARINT = 0, WIRE_64_BITS = 1, WIRE_BYTES = 2, WIRE_32_BITS = 5 };
enum { FIRST = 1 << 3 | WIRE_BYTES, SECOND = 2 << 3 | WIRE_BYTES }; /* tags */

struct field {
    uint64_t tag;
    struct kb_view whole;
    struct kb_view content;
};

struct labelling {
    const struct api_label *labels;
    size_t count;
    struct kb_buf attributes; /* the labels, as fields of a Resource */
    struct kb_buf resource;   /* these two are reused for each ResourceMetrics */
    struct kb_buf message;
};

static bool take_varint(struct kb_view *in, uint64_t *ret)
{
    *ret = 0;
    for (unsigned shift = 0; shift < 64 && in->size > 0; shift += 7) {
        uint8_t byte = in->data[0];
        *in = kb_view_of(in->data + 1, in->size - 1);
        *ret |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return true;
    }
    return false;
}

/* in is not empty. */
static bool take_field(struct kb_view *in, struct field *ret)
{
    const uint8_t *start = in->data;
    uint64_t size = 0;
    if (!take_varint(in, &ret->tag) || ret->tag >> 3 == 0 || ret->tag > UINT32_MAX)
        return false;
    unsigned type = ret->tag & 7;
    if (type == WIRE_64_BITS || type == WIRE_32_BITS)
        size = type == WIRE_64_BITS ? 8 : 4;
    else if ((type != WIRE_VARINT && type != WIRE_BYTES) || !take_varint(in, &size))
        return false;
    if (type == WIRE_VARINT)
        size = 0;
    if (size > in->size)
        return false;
    ret->content = kb_view_of(in->data, (size_t)size);
    *in = kb_view_of(in->data + size, in->size - (size_t)size);
    ret->whole = kb_view_of(start, (size_t)(in->data - start));
    return true;
}

static void put(struct kb_buf *out, uint8_t tag, const void *content, size_t size)
{
    uint8_t head[11] = {tag};
    size_t used = 1;
    size_t rest = size;
    for (; rest >= 0x80; rest >>= 7)
        head[used++] = (uint8_t)(rest | 0x80);
    head[used++] = (uint8_t)rest;
    kb_buf_append(out, head, used);
    if (size > 0)
        kb_buf_append(out, content, size);
}

static void put_label(struct kb_buf *out, const struct api_label *label)
{
    struct kb_buf value = {0};
    struct kb_buf pair = {0};
    put(&value, FIRST, label->value.data, (size_t)label->value.size);
    put(&pair, FIRST, label->key, strlen(label->key));
    put(&pair, SECOND, value.data, value.size);
    put(out, FIRST, pair.data, pair.size);
    kb_buf_release(&value);
    kb_buf_release(&pair);
}

/* 1 if the KeyValue has the name of a label, otherwise 0, or -KB_ECORRUPT. */
static int is_reserved(const struct labelling *l, struct kb_view pair)
{
    struct field f;
    while (pair.size > 0) {
        if (!take_field(&pair, &f))
            return -KB_ECORRUPT;
        for (size_t i = 0; f.tag == FIRST && i < l->count; i++) {
            if (kb_view_equal(f.content, kb_view_str(l->labels[i].key)))
                return 1;
        }
    }
    return 0;
}

static bool copy_resource(struct labelling *l, struct kb_view resource)
{
    struct field f;
    while (resource.size > 0) {
        if (!take_field(&resource, &f))
            return false;
        int reserved = f.tag == FIRST ? is_reserved(l, f.content) : 0;
        if (reserved < 0)
            return false;
        if (reserved == 0)
            kb_buf_append(&l->resource, f.whole.data, f.whole.size);
    }
    return true;
}

static bool label_resource_metrics(struct labelling *l, struct kb_view in, struct kb_buf *out)
{
    struct field f;
    l->resource.size = l->message.size = 0;
    while (in.size > 0) {
        if (!take_field(&in, &f) || (f.tag == FIRST && !copy_resource(l, f.content)))
            return false;
        if (f.tag != FIRST)
            kb_buf_append(&l->message, f.whole.data, f.whole.size);
    }
    if (l->attributes.size > 0)
        kb_buf_append(&l->resource, l->attributes.data, l->attributes.size);
    put(&l->message, FIRST, l->resource.data, l->resource.size);
    put(out, FIRST, l->message.data, l->message.size);
    return true;
}

int api_otlp_label(struct kb_view metrics, const struct api_label *labels, size_t count,
                   size_t bytes_max, struct kb_buf *out)
{
    struct labelling l = {.labels = labels, .count = count};
    size_t start = out->size;
    struct field f;
    int r = 0;
    for (size_t i = 0; i < count; i++) {
        if (labels[i].value.data != NULL)
            put_label(&l.attributes, &labels[i]);
    }
    while (r == 0 && metrics.size > 0) {
        if (!take_field(&metrics, &f) ||
            (f.tag == FIRST && !label_resource_metrics(&l, f.content, out)))
            r = -KB_ECORRUPT;
        else if (out->size - start > bytes_max)
            r = -KB_ETOOBIG;
    }
    if (r < 0)
        out->size = start;
    kb_buf_release(&l.attributes);
    kb_buf_release(&l.resource);
    kb_buf_release(&l.message);
    return r;
}

/* { 1: { 1: rejected_data_points, 2: error_message } } */
struct api_otlp_rejection api_otlp_rejection(struct kb_view response)
{
    struct api_otlp_rejection r = {0};
    struct kb_view partial = {0};
    struct field f;
    while (response.size > 0 && take_field(&response, &f)) {
        if (f.tag == FIRST)
            partial = f.content;
    }
    while (partial.size > 0) {
        if (!take_field(&partial, &f))
            return (struct api_otlp_rejection){0};
        if (f.tag == SECOND)
            r.message = f.content;
        else if (f.tag == (1 << 3 | WIRE_VARINT) && take_varint(&f.whole, &f.tag))
            (void)take_varint(&f.whole, &r.points);
    }
    return r;
}
