#include "replication/log/format/text.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"

bool log_text_line(struct kb_view *text, struct kb_view *ret)
{
    if (text->size == 0)
        return false;
    const uint8_t *end = memchr(text->data, '\n', text->size);
    size_t size = end == NULL ? text->size : (size_t)(end - text->data);
    size_t taken = end == NULL ? size : size + 1;
    *ret = kb_view_of(text->data, size);
    if (ret->size != 0 && ret->data[ret->size - 1] == '\r')
        ret->size--;
    *text = kb_view_of(text->data + taken, text->size - taken);
    return true;
}

bool log_text_int(struct kb_view v, int64_t min, int64_t max, int64_t *ret)
{
    size_t i = 0;
    bool negative = v.size > 1 && v.data[0] == '-';
    uint64_t n = 0;
    if (negative)
        i = 1;
    if (i == v.size || v.size - i > 19)
        return false;
    for (; i < v.size; i++) {
        if (v.data[i] < '0' || v.data[i] > '9')
            return false;
        n = n * 10 + (uint64_t)(v.data[i] - '0');
    }
    if (n > (uint64_t)INT64_MAX)
        return false;
    int64_t value = negative ? -(int64_t)n : (int64_t)n;
    if (value < min || value > max)
        return false;
    *ret = value;
    return true;
}

bool log_text_value(struct kb_view line, const char *key, struct kb_view *ret)
{
    size_t size = strlen(key);
    if (line.size < size || (size > 0 && memcmp(line.data, key, size) != 0))
        return false;
    *ret = kb_view_of(line.data + size, line.size - size);
    return true;
}

bool log_text_take_int(struct kb_view *text, const char *key, int64_t min, int64_t max,
                       int64_t *ret)
{
    struct kb_view line;
    struct kb_view v;
    return log_text_line(text, &line) && log_text_value(line, key, &v) &&
           log_text_int(v, min, max, ret);
}

bool log_text_uuid(struct kb_view v, struct kb_uuid *ret)
{
    char text[KB_UUID_TEXT_SIZE] = {0};
    if (v.size == 0 || v.size >= sizeof(text))
        return false;
    memcpy(text, v.data, v.size);
    return kb_uuid_parse(text, ret) == 0 && !kb_uuid_is_zero(ret);
}

void log_text_append_crc(struct kb_buf *text, size_t start)
{
    kb_buf_printf(text, "crc=%08x\n", kb_crc32c(0, text->data + start, text->size - start));
}

bool log_text_ends_in_crc(struct kb_view text, struct kb_view rest)
{
    char line[sizeof("crc=01234567\n")];
    (void)snprintf(line, sizeof(line), "crc=%08x\n",
                   kb_crc32c(0, text.data, text.size - rest.size));
    return kb_view_equal(rest, kb_view_str(line));
}

int log_text_read(struct kb_fs *fs, const char *dir, const char *name, struct kb_buf *ret)
{
    char *path = kb_asprintf("%s/%s", dir, name);
    int r = kb_fs_read_all(fs, path, LOG_TEXT_BYTES_MAX, ret);
    (void)kb_free(path);
    return r == -KB_ETOOBIG ? -KB_ECORRUPT : r;
}

int log_text_replace(struct kb_fs *fs, const char *dir, const char *name, struct kb_buf *text)
{
    char *path = kb_asprintf("%s/%s", dir, name);
    int r = kb_fs_replace(fs, path, text->data, text->size);
    kb_buf_release(text);
    (void)kb_free(path);
    return r;
}

void log_text_ignored(const char *dir, const char *name, const char *reason, const char *action)
{
    kb_log_warn("log", "event=file_ignored file=%s/%s reason=\"%s\" action=\"%s\"", dir, name,
                reason, action);
}
