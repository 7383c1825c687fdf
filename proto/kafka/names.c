#include "proto/kafka/names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"

enum { WORDS_MAX = 24, SHORT_WORD_BYTES = KW_COMMAND_BYTES / WORDS_MAX - 4 };

/* ---- escaping ---- */

/* Unicode's controls and line separators, and the formatting characters that hide or reorder text.
 * Surrogates are not valid in UTF-8. */
static bool is_invisible(uint32_t code)
{
    static const uint32_t ranges[][2] = {{0, 0x1f},        {0x7f, 0x9f},     {0xad, 0xad},
                                         {0x61c, 0x61c},   {0x180e, 0x180e}, {0x200b, 0x200f},
                                         {0x2028, 0x202e}, {0x2060, 0x206f}, {0xd800, 0xdfff},
                                         {0xfeff, 0xfeff}, {0xfff9, 0xfffb}, {0xe0000, 0xe007f}};
    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]) && code >= ranges[i][0]; i++) {
        if (code <= ranges[i][1])
            return true;
    }
    return false;
}

/* The size of the visible character at this position, or 0 if its first byte must be escaped. */
static int32_t visible_size(struct kw_str text, int32_t at)
{
    static const uint32_t lowest[] = {0, 0, 0x80, 0x800, 0x10000};
    const uint8_t *bytes = (const uint8_t *)text.data + at;
    if (bytes[0] < 0x80)
        return !is_invisible(bytes[0]);
    const int32_t size = 1 + (bytes[0] >= 0xc0) + (bytes[0] >= 0xe0) + (bytes[0] >= 0xf0);
    if (size == 1 || bytes[0] >= 0xf8 || size > text.size - at)
        return 0;
    uint32_t code = bytes[0] & (0x7fU >> size);
    for (int32_t i = 1; i < size; i++) {
        if ((bytes[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (bytes[i] & 0x3fU);
    }
    return code < lowest[size] || code > 0x10ffff || is_invisible(code) ? 0 : size;
}

/* Also escapes the ASCII characters in `also`. */
static void escape(struct kw_str text, const char *also, struct kb_buf *ret)
{
    for (int32_t at = 0; at < text.size;) {
        const int32_t size = visible_size(text, at);
        if (size == 0 || strchr(also, text.data[at]) != NULL) {
            kb_buf_printf(ret, "\\x%02x", (uint8_t)text.data[at++]);
        } else {
            kb_buf_append(ret, text.data + at, (size_t)size);
            at += size;
        }
    }
}

void kw_escape_controls(struct kw_str text, struct kb_buf *ret)
{
    escape(text, "", ret);
}

/* ---- formats ---- */

/* A formatted text, in the pieces that the separators of its format delimit. */
struct pieces {
    char *format; /* a copy */
    char *text;
    size_t format_at, text_at; /* where the next piece begins */
    bool done;
};

struct piece {
    struct kw_str text;
    struct kw_str format;
    char separator; /* the character after the piece; '\0' after the last */
};

__attribute__((format(printf, 1, 0))) static struct pieces pieces_of(const char *format,
                                                                     va_list list)
{
    struct pieces p = {.format = kb_strdup(format)};
    va_list copy;
    va_copy(copy, list);
    if (vasprintf(&p.text, format, copy) < 0)
        abort();
    va_end(copy);
    return p;
}

/* An argument may contain separators too. Those of the format are found by the length that the
 * format has produced up to each of them. */
static struct piece pieces_next(struct pieces *p, const char *separators, va_list list)
{
    const size_t format_end = p->format_at + strcspn(p->format + p->format_at, separators);
    const char separator = p->format[format_end];
    va_list copy;
    p->format[format_end] = '\0';
    va_copy(copy, list);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    const int text_end = vsnprintf(NULL, 0, p->format, copy);
#pragma GCC diagnostic pop
    va_end(copy);
    p->format[format_end] = separator;
    KB_ASSERT(text_end >= 0 && (size_t)text_end >= p->text_at);
    const struct piece piece = {
        .text = {p->text + p->text_at, text_end - (int32_t)p->text_at},
        .format = {p->format + p->format_at, (int32_t)(format_end - p->format_at)},
        .separator = separator};
    p->format_at = format_end + 1;
    p->text_at = (size_t)text_end + 1;
    p->done = separator == '\0';
    return piece;
}

static void pieces_release(struct pieces *p)
{
    (void)kb_free(p->format);
    free(p->text);
}

void kw_escape_arguments(struct kb_buf *ret, const char *format, va_list list)
{
    struct pieces p = pieces_of(format, list);
    while (!p.done) {
        const struct piece piece = pieces_next(&p, "\t\n", list);
        kw_escape_controls(piece.text, ret);
        if (!p.done)
            kb_buf_append(ret, &piece.separator, 1);
    }
    pieces_release(&p);
}

/* ---- commands ---- */

/* The rules are those of the console, in broker/http/console/lib/shell.js. */
static bool needs_quotes(struct kw_str word)
{
    for (int32_t i = 0; i < word.size; i++) {
        const char c = word.data[i];
        const bool is_alnum = (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
        if (!is_alnum && (c == '\0' || strchr(i == 0 ? "_./-" : "_./-@%+=:,", c) == NULL))
            return true;
        /* With MAGIC_EQUAL_SUBST, zsh replaces the "=ls" of "a==ls" by a program's path. */
        if (c == '=' && (word.data[i - 1] == '=' || word.data[i - 1] == ':'))
            return true;
    }
    return word.size == 0;
}

static bool is_visible(struct kw_str word)
{
    for (int32_t at = 0, size = 0; at < word.size; at += size) {
        size = visible_size(word, at);
        if (size == 0)
            return false;
    }
    return true;
}

void kw_quote_word(struct kw_str word, struct kb_buf *ret)
{
    if (!needs_quotes(word)) {
        kb_buf_append(ret, word.data, (size_t)word.size);
        return;
    }
    if (!is_visible(word)) {
        kb_buf_append_str(ret, "$'");
        escape(word, "'\\!", ret);
        kb_buf_append_str(ret, "'");
        return;
    }
    /* Backslashes stay outside the quotes, because shells disagree on their meaning inside. */
    kb_buf_append_str(ret, "'");
    for (int32_t i = 0; i < word.size; i++) {
        const char c = word.data[i];
        kb_buf_printf(ret, c == '\'' || c == '\\' ? "'\\%c'" : "%c", c);
    }
    kb_buf_append_str(ret, "'");
}

static void append_words(const struct piece *words, size_t from, size_t to, size_t word_bytes_max,
                         struct kb_buf *ret)
{
    for (size_t i = from; i < to; i++) {
        kb_buf_append_str(ret, ret->size > 0 ? " " : "");
        const size_t start = ret->size;
        if (memchr(words[i].format.data, '%', (size_t)words[i].format.size) != NULL)
            kw_quote_word(words[i].text, ret);
        else
            kb_buf_append(ret, words[i].text.data, (size_t)words[i].text.size);
        if (ret->size - start > word_bytes_max) {
            ret->size = start;
            kb_buf_append_str(ret, "NAME");
        }
    }
}

static void append_line(const struct piece *words, size_t count, size_t word_bytes_max,
                        struct kb_buf *ret)
{
    size_t options = 0;
    size_t dashed = 0;
    while (options < count && words[options].format.data[0] != '-')
        options++;
    while (dashed < options && words[dashed].text.data[0] != '-')
        dashed++;
    append_words(words, 0, dashed, word_bytes_max, ret);
    append_words(words, options, count, word_bytes_max, ret);
    kb_buf_append_str(ret, dashed < options ? " --" : "");
    append_words(words, dashed, options, word_bytes_max, ret);
}

const char *kw_command_line(char text[KW_COMMAND_BYTES], const char *format, ...)
{
    struct piece words[WORDS_MAX];
    struct kb_buf line = {0};
    size_t count = 0;
    va_list list;
    va_start(list, format);
    struct pieces p = pieces_of(format, list);
    while (!p.done) {
        KB_ASSERT(count < WORDS_MAX);
        words[count++] = pieces_next(&p, " ", list);
    }
    va_end(list);
    append_line(words, count, SIZE_MAX, &line);
    if (line.size >= KW_COMMAND_BYTES) {
        line.size = 0;
        append_line(words, count, SHORT_WORD_BYTES, &line);
    }
    KB_ASSERT(line.size < KW_COMMAND_BYTES);
    (void)snprintf(text, KW_COMMAND_BYTES, "%.*s", (int)line.size, (const char *)line.data);
    kb_buf_release(&line);
    pieces_release(&p);
    return text;
}
