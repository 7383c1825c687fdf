#include "proto/kafka/dump.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "proto/base/base64.h"
#include "proto/kafka/messages_table.h"

void kw_dump_comma(struct kb_buf *out)
{
    if (out->size > 0 && strchr("{[", out->data[out->size - 1]) == NULL)
        kb_buf_append_str(out, ",");
}

void kw_dump_name(struct kb_buf *out, const char *name)
{
    kw_dump_comma(out);
    kb_buf_printf(out, "\"%s\":", name);
}

void kw_dump_bool(struct kb_buf *out, bool v)
{
    kb_buf_append_str(out, v ? "true" : "false");
}

void kw_dump_number(struct kb_buf *out, int64_t v)
{
    kb_buf_printf(out, "%" PRId64, v);
}

void kw_dump_float64(struct kb_buf *out, double v)
{
    size_t start = out->size;
    if (!isfinite(v)) {
        kb_buf_append_str(out, "null");
        return;
    }
    kb_buf_printf(out, "%.17g", v);
    if (strpbrk((const char *)out->data + start, ".e") == NULL)
        kb_buf_append_str(out, ".0");
}

void kw_dump_uuid(struct kb_buf *out, const struct kb_uuid *v)
{
    char text[KB_UUID_TEXT_SIZE];
    kb_uuid_format(v, text);
    kb_buf_printf(out, "\"%s\"", text);
}

void kw_dump_str(struct kb_buf *out, struct kw_str v, bool nullable)
{
    if (v.data == NULL) {
        kb_buf_append_str(out, nullable ? "null" : "\"\"");
        return;
    }
    kb_buf_append_str(out, "\"");
    for (int32_t i = 0; i < v.size; i++) {
        unsigned char ch = (unsigned char)v.data[i];
        if (ch == '"' || ch == '\\')
            kb_buf_printf(out, "\\%c", ch);
        else if (ch < 0x20)
            kb_buf_printf(out, "\\u%04X", ch);
        else
            kb_buf_append(out, &ch, 1);
    }
    kb_buf_append_str(out, "\"");
}

void kw_dump_bytes(struct kb_buf *out, struct kw_bytes v, bool nullable)
{
    if (v.data == NULL) {
        kb_buf_append_str(out, nullable ? "null" : "\"\"");
        return;
    }
    kb_buf_append_str(out, "\"");
    kb_base64_encode(KB_BASE64, kw_bytes_view(v), out);
    kb_buf_append_str(out, "\"");
}

void kw_dump_records(struct kb_buf *out, const char *name, struct kw_bytes v)
{
    kw_dump_comma(out);
    if (v.data == NULL)
        kb_buf_printf(out, "\"%s\":null", name);
    else
        kb_buf_printf(out, "\"%sSizeInBytes\":%" PRId32, name, v.size);
}

const struct kw_message *kw_message_find(const char *name)
{
    size_t count = 0;
    const struct kw_message *table = kw_message_table(&count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(table[i].name, name) == 0)
            return &table[i];
    return NULL;
}
