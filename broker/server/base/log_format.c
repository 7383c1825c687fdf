/* A log line as text or JSON. In JSON a key decides the type of its value, never the value itself,
 * because a store with typed fields rejects a line whose field has another type than before. */
#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "broker/server/base/log_sink.h"
#include "proto/base/bytes.h"
#include "proto/base/mem.h"

#define KEY_LETTERS "abcdefghijklmnopqrstuvwxyz0123456789_"
enum { KEY_BYTES_MAX = 48 };

/* The keys of integers, besides those with a suffix below. All other values are strings. */
static const char integer_keys[] =
    " acknowledged body broker brokers bytes bytes_read bytes_spilled bytes_written clean"
    " connections controller count damaged days_left dialled diverged_partitions durable end"
    " entries epoch feature_level fetch follower force gaps generation got hits hw id"
    " incomplete_logs index installed kept last_leader last_sequence leader log_start log_state"
    " max members ms new_leader offset omissions open partition partitions peer peers pid port "
    "position"
    " produce producer producer_id purpose pushes read recorded_end registered rejected_points"
    " rolled_back seconds sequence set_aside similar size snapshot start status stray_logs"
    " subject_node suppressed tasks term throttle through trash uploaded vote_damaged"
    " wait_status without_vote ";
static const char integer_suffixes[] = " _bytes _epoch _ms _offset ";

static const char *const level_text[] = {"DEBUG", "INFO", "WARN", "ERROR"};
static const char *const level_json[] = {"debug", "info", "warn", "error"};

static void append_time(struct kb_buf *to, int64_t wall_ms)
{
    struct tm tm;
    time_t seconds = (time_t)(wall_ms / 1000);
    (void)gmtime_r(&seconds, &tm);
    kb_buf_printf(to, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", tm.tm_year + 1900, tm.tm_mon + 1,
                  tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, (int)(wall_ms % 1000));
}

/* One line stays one line. */
static void append_plain(struct kb_buf *to, const char *text)
{
    for (; *text != '\0'; text++) {
        char c = (unsigned char)*text < 0x20 ? ' ' : *text;
        kb_buf_append(to, &c, 1);
    }
}

/* ---- key=value pairs ---- */

struct pair {
    char key[KEY_BYTES_MAX + 1];
    struct kb_view value; /* without quotes, but with the escapes of kb_quote */
};

/* 0 unless the text starts with "key=". */
static size_t key_size(const char *text)
{
    size_t size = strspn(text, KEY_LETTERS);
    return text[size] == '=' && size <= KEY_BYTES_MAX ? size : 0;
}

/* Our own messages may contain quotes, so prefer one that precedes a key or the end. */
static const char *closing_quote(const char *value)
{
    for (const char *q = strchr(value, '"'); q != NULL; q = strchr(q + 1, '"')) {
        if (q[1] == '\0' || (q[1] == ' ' && key_size(q + 2) > 0))
            return q;
    }
    return strchr(value, '"');
}

/* Returns what follows the pair, or NULL if the text does not start with one. */
static const char *read_pair(const char *text, struct pair *ret)
{
    text += strspn(text, " ");
    size_t size = key_size(text);
    if (size == 0)
        return NULL;
    memcpy(ret->key, text, size);
    ret->key[size] = '\0';
    bool quoted = text[size + 1] == '"';
    const char *value = text + size + 1 + quoted;
    const char *end = quoted ? closing_quote(value) : value + strcspn(value, " ");
    if (end == NULL)
        return NULL;
    ret->value = kb_view_of(value, (size_t)(end - value));
    return end + quoted;
}

/* The text without " node=<id>": the sink says it for all, and shared code says it too, because in
 * the simulator one log holds several nodes. */
static const char *without_node(struct kb_buf *to, const char *text, int32_t node_id)
{
    char id[16];
    struct pair p;
    (void)snprintf(id, sizeof(id), "%d", (int)node_id);
    for (const char *at = text, *next = NULL; (next = read_pair(at, &p)) != NULL; at = next) {
        if (strcmp(p.key, "node") != 0 || !kb_view_equal(p.value, kb_view_str(id)))
            continue;
        kb_buf_append(to, text, (size_t)(at - text));
        kb_buf_append(to, next, strlen(next) + 1);
        return (const char *)to->data;
    }
    return text;
}

/* ---- JSON ---- */

/* JSON cannot hold text that is not UTF-8, so that keeps the form \xNN. */
static json_t *string_of(struct kb_view value)
{
    struct kb_buf text = {0};
    if (value.size == 0)
        return json_string("");
    for (size_t i = 0; i < value.size; i++) {
        const uint8_t *at = value.data + i;
        uint8_t byte = *at;
        if (value.size - i >= 4 && byte == '\\' && at[1] == 'x' && isxdigit(at[2]) &&
            isxdigit(at[3])) {
            byte = (uint8_t)strtoul((const char[]){(char)at[2], (char)at[3], '\0'}, NULL, 16);
            i += 3;
        }
        kb_buf_append(&text, &byte, 1);
    }
    json_t *string = json_stringn((const char *)text.data, text.size);
    if (string == NULL) {
        text.size = 0;
        for (size_t i = 0; i < value.size; i++)
            kb_buf_printf(&text, value.data[i] < 0x80 ? "%c" : "\\x%02x", value.data[i]);
        string = json_stringn((const char *)text.data, text.size);
    }
    kb_buf_release(&text);
    return string;
}

static bool is_listed(const char *words, const char *word)
{
    char spaced[KEY_BYTES_MAX + 3];
    (void)snprintf(spaced, sizeof(spaced), " %.*s ", KEY_BYTES_MAX, word);
    return strstr(words, spaced) != NULL;
}

static bool is_integer_key(const char *key)
{
    const char *suffix = strrchr(key, '_');
    return is_listed(integer_keys, key) || (suffix != NULL && is_listed(integer_suffixes, suffix));
}

/* False if the line has that key already. */
static bool add_field(json_t *line, const struct pair *p)
{
    char renamed[KEY_BYTES_MAX + sizeof("_text")];
    json_t *value = NULL;
    /* Every line has these two keys with another meaning. */
    const char *key = strcmp(p->key, "node") == 0    ? "subject_node"
                      : strcmp(p->key, "level") == 0 ? "feature_level"
                                                     : p->key;
    if (is_integer_key(key)) {
        value = json_loadb((const char *)p->value.data, p->value.size, JSON_DECODE_ANY, NULL);
        (void)snprintf(renamed, sizeof(renamed), "%s_text", key);
        key = json_is_integer(value) ? key : renamed;
    }
    bool is_new = json_object_get(line, key) == NULL;
    if (is_new)
        (void)json_object_set_new(
            line, key, json_is_integer(value) ? json_incref(value) : string_of(p->value));
    json_decref(value);
    return is_new;
}

static void add_fields(json_t *line, const char *text)
{
    struct pair p;
    const char *next = NULL;
    while ((next = read_pair(text, &p)) != NULL && add_field(line, &p))
        text = next;
    text += strspn(text, " ");
    if (*text != '\0')
        (void)json_object_set_new(line,
                                  json_object_get(line, "text") == NULL ? "text" : "more_text",
                                  string_of(kb_view_str(text)));
}

static int append_json(const char *text, size_t size, void *to)
{
    kb_buf_append(to, text, size);
    return 0;
}

void srv_log_format(struct kb_buf *to, bool json, int64_t wall_ms, enum kb_log_level level,
                    const char *component, int32_t node_id, const char *text)
{
    struct kb_buf shorter = {0};
    text = without_node(&shorter, text, node_id);
    if (json) {
        struct kb_buf when = {0};
        append_time(&when, wall_ms);
        json_t *line = json_pack("{s:s%, s:s, s:s, s:i}", "time", when.data, when.size, "level",
                                 level_json[level], "component", component, "node", (int)node_id);
        add_fields(line, text);
        (void)json_dump_callback(line, append_json, to, JSON_COMPACT | JSON_ENSURE_ASCII);
        json_decref(line);
        kb_buf_release(&when);
    } else {
        append_time(to, wall_ms);
        kb_buf_printf(to, " %s %s node=%d ", level_text[level], component, (int)node_id);
        append_plain(to, text);
    }
    kb_buf_append(to, "\n", 1);
    kb_buf_release(&shorter);
}
