#include "coordinator/schemas/json_text.h"

#include <stdio.h>

enum { DEPTH_MAX = 32, DIGITS_MAX = 18 };

const uint8_t *reg_json_read_string(const uint8_t *at, const uint8_t *end, char *to)
{
    static const char escapes[256] = {
        ['"'] = '"', ['\\'] = '\\', ['n'] = '\n', ['r'] = '\r', ['t'] = '\t'};
    if (at == end || *at != '"')
        return NULL;
    for (at++; at + 1 < end && *at != '"'; at++) {
        char c = (char)(*at == '\\' ? escapes[*++at] : *at);
        if (*at < ' ' || c == '\0')
            return NULL;
        if (to != NULL)
            *to++ = c;
    }
    return at < end && *at == '"' ? at + 1 : NULL;
}

static const uint8_t *skip_scalar(const uint8_t *at, const uint8_t *end)
{
    static const char *const words[] = {"true", "false", "null", "0"};
    if (*at == '"')
        return reg_json_read_string(at, end, NULL);
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        size_t size = strlen(words[i]);
        if ((size_t)(end - at) >= size && memcmp(at, words[i], size) == 0)
            return at + size;
    }
    const uint8_t *first = at;
    while (at < end && *at >= '0' && *at <= '9')
        at++;
    return at > first && at - first <= DIGITS_MAX ? at : NULL;
}

/* Skips "KEY": if it sorts after *last, which it then replaces. */
static const uint8_t *skip_key(const uint8_t *at, const uint8_t *end, struct kb_view *last)
{
    const uint8_t *colon = reg_json_read_string(at, end, NULL);
    if (colon == NULL || colon == end || *colon != ':')
        return NULL;
    struct kb_view key = kb_view_of(at + 1, (size_t)(colon - at) - 2);
    int order = last->data != NULL
                    ? memcmp(last->data, key.data, last->size < key.size ? last->size : key.size)
                    : -1;
    if (order > 0 || (order == 0 && last->size >= key.size) ||
        memchr(key.data, '\\', key.size) != NULL)
        return NULL;
    *last = key;
    return colon + 1;
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static const uint8_t *skip_value(const uint8_t *at, const uint8_t *end, int depth)
{
    if (at == NULL || at == end || depth > DEPTH_MAX)
        return NULL;
    if (*at != '{' && *at != '[')
        return skip_scalar(at, end);
    const uint8_t closing = *at == '{' ? '}' : ']';
    struct kb_view key = {0};
    if (at + 1 < end && at[1] == closing)
        return at + 2;
    do {
        at = skip_value(closing == '}' ? skip_key(at + 1, end, &key) : at + 1, end, depth + 1);
        if (at == NULL || at == end)
            return NULL;
    } while (*at == ',');
    return *at == closing ? at + 1 : NULL;
}

const uint8_t *reg_json_skip_object(const uint8_t *at, const uint8_t *end)
{
    return at < end && *at == '{' ? skip_value(at, end, 0) : NULL;
}

void reg_json_write_string(const char *text, struct kb_buf *to)
{
    static const char escapes[256] = {['"'] = '"',  ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f',
                                      ['\n'] = 'n', ['\r'] = 'r',  ['\t'] = 't'};
    enum { ESCAPE_BYTES = sizeof("\\u0000") };
    char chunk[1024] = "\"";
    size_t size = 1;
    for (const uint8_t *at = (const uint8_t *)text; *at != '\0'; at++) {
        if (escapes[*at] != '\0') {
            chunk[size++] = '\\';
            chunk[size++] = escapes[*at];
        } else if (*at < ' ') {
            size += (size_t)snprintf(chunk + size, ESCAPE_BYTES, "\\u%04X", *at);
        } else {
            chunk[size++] = (char)*at;
        }
        if (size + ESCAPE_BYTES > sizeof(chunk)) {
            kb_buf_append(to, chunk, size);
            size = 0;
        }
    }
    chunk[size++] = '"';
    kb_buf_append(to, chunk, size);
}
