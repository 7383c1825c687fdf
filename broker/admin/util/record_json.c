/* A record as JSON. The text is written directly, because building and dumping a Jansson object
 * takes six times as long. */
#include <string.h>

#include "broker/admin/util/format.h"
#include "proto/base/base64.h"
#include "proto/base/scoped.h"

enum { HEADERS_MAX = 10000, ESCAPE_BYTES_MAX = 6, CHUNK_BYTES = 4096 };

static bool is_utf8(struct kw_bytes b)
{
    uint8_t bits = 0;
    for (int32_t i = 0; i < b.size; i++)
        bits |= b.data[i];
    if (bits < 0x80)
        return true;
    json_auto_t *text = json_stringn((const char *)b.data, (size_t)b.size);
    return text != NULL;
}

static uint8_t *put_escape(uint8_t *to, uint8_t c)
{
    static const char letters[] = {['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\f'] = 'f',
                                   ['\r'] = 'r', ['"'] = '"',  ['\\'] = '\\'};
    *to++ = '\\';
    if (letters[c] != 0) {
        *to++ = (uint8_t)letters[c];
        return to;
    }
    const uint8_t code[] = {'u', '0', '0', '0' + (c >> 4), "0123456789ABCDEF"[c & 15]};
    return mempcpy(to, code, sizeof(code));
}

static void append_text(struct kb_buf *out, struct kw_bytes b)
{
    for (int32_t i = 0; i < b.size;) {
        kb_buf_reserve(out, (size_t)CHUNK_BYTES * ESCAPE_BYTES_MAX);
        uint8_t *to = out->data + out->size;
        for (const int32_t end = b.size - i < CHUNK_BYTES ? b.size : i + CHUNK_BYTES; i < end;
             i++) {
            const uint8_t c = b.data[i];
            if (c >= ' ' && c != '"' && c != '\\')
                *to++ = c;
            else
                to = put_escape(to, c);
        }
        out->size = (size_t)(to - out->data);
    }
}

/* `start` is the text before the quote that ends the member's name. */
static void append_bytes(struct kb_buf *out, const char *start, struct kw_bytes b)
{
    kb_buf_append_str(out, start);
    if (b.data == NULL) {
        kb_buf_append_str(out, "\":null");
        return;
    }
    if (is_utf8(b)) {
        kb_buf_append_str(out, "\":\"");
        append_text(out, b);
    } else {
        kb_buf_append_str(out, "_base64\":\"");
        kb_base64_encode(KB_BASE64, kw_bytes_view(b), out);
    }
    kb_buf_append_str(out, "\"");
}

void cli_record_json_begin(const char *topic, int32_t partition, const struct kw_record *record,
                           struct kb_buf *out)
{
    struct kw_reader rd;
    struct kw_record_header h;
    kb_buf_printf(out, "{\"schema_version\":%d", CLI_SCHEMA_VERSION);
    append_bytes(out, ",\"topic", kw_bytes_of(topic, strlen(topic)));
    kb_buf_printf(out, ",\"partition\":%d,\"offset\":%" PRId64 ",\"timestamp\":%" PRId64, partition,
                  record->offset, record->timestamp);
    append_bytes(out, ",\"key", record->key);
    append_bytes(out, ",\"value", record->value);
    kb_buf_append_str(out, ",\"headers\":[");
    kw_reader_init(&rd, record->headers.data, (size_t)record->headers.size);
    for (int32_t i = 0;
         i < record->header_count && i < HEADERS_MAX && kw_record_header_next(&rd, &h) == 0; i++) {
        append_bytes(out, i == 0 ? "{\"key" : ",{\"key",
                     kw_bytes_of(h.key.data, (size_t)h.key.size));
        append_bytes(out, ",\"value", h.value);
        kb_buf_append_str(out, "}");
    }
    kb_buf_append_str(out, "]");
    if (record->header_count > HEADERS_MAX)
        kb_buf_printf(out, ",\"headers_omitted\":%d", record->header_count - HEADERS_MAX);
}

json_t *cli_record_json(const char *topic, int32_t partition, const struct kw_record *record)
{
    KB_SCOPED_BUF text = {0};
    cli_record_json_begin(topic, partition, record, &text);
    kb_buf_append_str(&text, "}");
    return json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, NULL);
}

void cli_record_json_print(const char *topic, int32_t partition, const struct kw_record *record,
                           FILE *out)
{
    KB_SCOPED_BUF text = {0};
    cli_record_json_begin(topic, partition, record, &text);
    kb_buf_append_str(&text, "}\n");
    (void)fwrite(text.data, 1, text.size, out);
}
