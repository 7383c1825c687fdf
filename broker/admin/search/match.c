#include "broker/admin/search/match.h"

#include <locale.h>
#include <string.h>
#include <sys/param.h>
#include <wctype.h>

#include "broker/admin/util/args.h"
#include "proto/base/mem.h"

enum { CHUNK_BYTES = 16 << 10 }; /* folded at once, so that a large value needs no copy */
enum { UNIT_BYTES = 6, CHARACTER_BYTES_MAX = 4 };

enum where { ANY, KEY, VALUE, HEADER, WHERE_COUNT };
enum how { CONTAINS, IGNORE_CASE, EQUALS, HEX, HOW_COUNT };

struct cli_match {
    enum where where;
    enum how how;
    uint8_t text[CLI_MATCH_BYTES_MAX];
    size_t size;
    locale_t letters; /* only if the case of a text beyond ASCII is ignored */
    bool is_number;
    int64_t number;
    struct kb_buf header; /* NAME=VALUE */
    uint8_t folded[CHUNK_BYTES];
    uint8_t unescaped[CHUNK_BYTES];
};
_Static_assert(CHUNK_BYTES > 2 * CLI_MATCH_BYTES_MAX, "chunks overlap by less than half");

/* Lower-cases ASCII letters, eight bytes at a time: every byte of a topic passes here. */
static void fold_ascii(uint8_t *to, const uint8_t *from, size_t size)
{
    const uint64_t ones = UINT64_MAX / 0xff;
    size_t i = 0;
    for (; i + sizeof(uint64_t) <= size; i += sizeof(uint64_t)) {
        uint64_t word = 0;
        memcpy(&word, from + i, sizeof(word));
        uint64_t low = word & ones * 0x7f;
        uint64_t upper = (low + ones * (0x80 - 'A')) & ~(low + ones * (0x7f - 'Z')) & ~word;
        word |= (upper & ones * 0x80) >> 2;
        memcpy(to + i, &word, sizeof(word));
    }
    for (; i < size; i++)
        to[i] = from[i] >= 'A' && from[i] <= 'Z' ? (uint8_t)(from[i] | 0x20) : from[i];
}

/* The size of the UTF-8 character of two or three bytes that starts here, or 0. */
static size_t read_character(const uint8_t *at, size_t left, wint_t *ret)
{
    size_t size = *at < 0xc2 || *at > 0xef ? 0 : *at < 0xe0 ? 2 : 3;
    *ret = *at & 0x1f;
    for (size_t i = 1; i < size; i++) {
        if (i == left || (at[i] & 0xc0) != 0x80)
            return 0;
        *ret = *ret << 6 | (at[i] & 0x3f);
    }
    return size;
}

/* A letter whose cases differ in size stays as it is. Going through upper case joins σ and ς. */
static void fold(const struct cli_match *m, uint8_t *to, const uint8_t *from, size_t size)
{
    fold_ascii(to, from, size);
    for (size_t i = 0; m->letters != NULL && i < size; i++) {
        wint_t c = 0;
        size_t n = read_character(to + i, size - i, &c);
        c = n > 0 ? towlower_l(towupper_l(c, m->letters), m->letters) : 0;
        if (c < 0x80 || c > 0xffff || (c < 0x800) != (n == 2))
            continue;
        for (size_t k = n - 1; k > 0; k--, c >>= 6)
            to[i + k] = (uint8_t)(0x80 | (c & 0x3f));
        to[i] = (uint8_t)((n == 2 ? 0xc0 : 0xe0) | c);
    }
}

/* ---- parsing ---- */

/* The index of the word, 0 for NULL, or count if it is none of them. */
static int choose(const char *word, const char *const *words, int count)
{
    int i = 0;
    while (word != NULL && i < count && strcmp(word, words[i]) != 0)
        i++;
    return i;
}

/* Pairs of digits, with or without blanks between them, as the console prints them. */
static bool read_hex(struct cli_match *m, const char *at)
{
    for (at += strspn(at, " "); *at != '\0'; at += 2 + strspn(at + 2, " ")) {
        if (kb_hex_digit(at[0]) < 0 || kb_hex_digit(at[1]) < 0)
            return false;
        m->text[m->size++] = (uint8_t)(kb_hex_digit(at[0]) * 16 + kb_hex_digit(at[1]));
    }
    return m->size > 0;
}

static const char *parse(struct cli_match *m, const char *text, const char *where, const char *how)
{
    static const char *const wheres[WHERE_COUNT] = {"any", "key", "value", "header"};
    static const char *const hows[HOW_COUNT] = {"contains", "ignore-case", "equals", "hex"};
    m->where = (enum where)choose(where, wheres, WHERE_COUNT);
    m->how = (enum how)choose(how, hows, HOW_COUNT);
    if (m->where == WHERE_COUNT)
        return "a search is in any, key, value or header";
    if (m->how == HOW_COUNT)
        return "the match must be contains, ignore-case, equals, hex or field";
    if (text == NULL || *text == '\0' || strlen(text) > CLI_MATCH_BYTES_MAX)
        return "the text to search for must have 1 to 1,024 bytes";
    if (m->how == HEX)
        return read_hex(m, text) ? NULL : "write each byte as two hex digits, such as 00 2a ff";
    m->size = strlen(text);
    size_t ascii = 0;
    while (ascii < m->size && (uint8_t)text[ascii] < 0x80)
        ascii++;
    if (m->how == IGNORE_CASE && ascii < m->size)
        m->letters = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    if (m->how == IGNORE_CASE)
        fold(m, m->text, (const uint8_t *)text, m->size);
    else
        memcpy(m->text, text, m->size);
    m->is_number = cli_parse_number(text, INT64_MIN, INT64_MAX, &m->number);
    return NULL;
}

struct cli_match *cli_match_new(const char *text, const char *where, const char *how,
                                const char **ret_error)
{
    struct cli_match *m = kb_new(struct cli_match);
    *ret_error = parse(m, text, where, how);
    return *ret_error == NULL ? m : cli_match_free(m);
}

struct cli_match *cli_match_free(struct cli_match *m)
{
    if (m != NULL)
        kb_buf_release(&m->header);
    if (m != NULL && m->letters != NULL)
        freelocale(m->letters);
    return kb_free(m);
}

/* ---- matching ---- */

static bool contains_folded(struct cli_match *m, const uint8_t *data, size_t size)
{
    for (size_t at = 0;; at += CHUNK_BYTES - (m->size - 1)) {
        size_t part = size - at < CHUNK_BYTES ? size - at : CHUNK_BYTES;
        fold(m, m->folded, data + at, part);
        if (memmem(m->folded, part, m->text, m->size) != NULL)
            return true;
        if (at + part == size)
            return false;
    }
}

static bool matches_text(struct cli_match *m, const uint8_t *data, size_t size)
{
    if (size < m->size)
        return false;
    if (m->how == EQUALS)
        return size == m->size && memcmp(data, m->text, size) == 0;
    return m->how == IGNORE_CASE ? contains_folded(m, data, size)
                                 : memmem(data, size, m->text, m->size) != NULL;
}

bool cli_match_text(struct cli_match *m, struct kb_view text)
{
    return matches_text(m, text.data, text.size);
}

/* The UTF-16 code unit of a \uXXXX here, or -1. */
static int32_t read_code_unit(const uint8_t *at, size_t left)
{
    int32_t unit = 0;
    if (left < UNIT_BYTES || at[0] != '\\' || at[1] != 'u')
        return -1;
    for (size_t i = 2; i < UNIT_BYTES; i++) {
        if (kb_hex_digit((char)at[i]) < 0)
            return -1;
        unit = unit * 16 + kb_hex_digit((char)at[i]);
    }
    return unit;
}

/* The size of the JSON escape that starts with the backslash here, or 0 if it is none. */
static size_t read_escape(const uint8_t *at, size_t left, int32_t *ret)
{
    static const char letters[] = "\"\\/bfnrt";
    static const char meanings[] = "\"\\/\b\f\n\r\t";
    const char *letter = left > 1 && at[1] != '\0' ? strchr(letters, at[1]) : NULL;
    if (letter != NULL) {
        *ret = (uint8_t)meanings[letter - letters];
        return 2;
    }
    *ret = read_code_unit(at, left);
    if (*ret < 0xd800 || *ret > 0xdfff)
        return *ret < 0 ? 0 : UNIT_BYTES;
    int32_t low = read_code_unit(at + UNIT_BYTES, left - UNIT_BYTES);
    if (*ret > 0xdbff || low < 0xdc00 || low > 0xdfff)
        return 0;
    *ret = 0x10000 + ((*ret - 0xd800) << 10) + (low - 0xdc00);
    return (size_t)2 * UNIT_BYTES;
}

static size_t write_character(uint8_t *to, int32_t c)
{
    static const uint8_t leads[CHARACTER_BYTES_MAX] = {0, 0xc0, 0xe0, 0xf0};
    size_t size = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    for (size_t i = size - 1; i > 0; i--, c >>= 6)
        to[i] = (uint8_t)(0x80 | (c & 0x3f));
    to[0] = (uint8_t)(leads[size - 1] | c);
    return size;
}

/* Appends from *at on, until the field ends or the chunk is nearly full. Returns the chunk's size.
 */
static size_t unescape(uint8_t *chunk, size_t size, const uint8_t **at, const uint8_t *end)
{
    while (*at < end && size + CHARACTER_BYTES_MAX <= CHUNK_BYTES) {
        size_t plain = MIN((size_t)(end - *at), CHUNK_BYTES - size);
        const uint8_t *backslash = memchr(*at, '\\', plain);
        int32_t c = 0;
        size_t escape = backslash == *at ? read_escape(*at, (size_t)(end - *at), &c) : 0;
        if (escape > 0) {
            size += write_character(chunk + size, c);
            *at += escape;
            continue;
        }
        if (backslash != NULL)
            plain = MAX((size_t)(backslash - *at), 1);
        memcpy(chunk + size, *at, plain);
        size += plain;
        *at += plain;
    }
    return size;
}

/* Many JSON writers escape letters beyond ASCII, slashes or the characters of markup. */
static bool matches_unescaped(struct cli_match *m, const uint8_t *at, size_t left)
{
    const uint8_t *end = at + left;
    size_t size = 0;
    if (m->how == HEX || memchr(at, '\\', left) == NULL)
        return false;
    for (;;) {
        size = unescape(m->unescaped, size, &at, end);
        if (matches_text(m, m->unescaped, size))
            return true;
        if (at == end || m->how == EQUALS)
            return false;
        memmove(m->unescaped, m->unescaped + size - (m->size - 1), m->size - 1);
        size = m->size - 1;
    }
}

static bool matches(struct cli_match *m, struct kw_bytes field)
{
    if (field.data == NULL)
        return false;
    if (m->is_number && field.size == sizeof(int32_t) &&
        (int32_t)kb_get_be32(field.data) == m->number)
        return true;
    if (m->is_number && field.size == sizeof(int64_t) &&
        (int64_t)kb_get_be64(field.data) == m->number)
        return true;
    return matches_text(m, field.data, (size_t)field.size) ||
           matches_unescaped(m, field.data, (size_t)field.size);
}

static bool matches_header(struct cli_match *m, const struct kw_record_header *h)
{
    if (matches_text(m, (const uint8_t *)h->key.data, (size_t)h->key.size) || matches(m, h->value))
        return true;
    /* What is left is a match across the sign, which needs only the bytes next to it. */
    size_t name = (size_t)h->key.size < m->size ? (size_t)h->key.size : m->size;
    size_t value = (size_t)h->value.size < m->size ? (size_t)h->value.size : m->size;
    if (memchr(m->text, '=', m->size) == NULL)
        return false;
    m->header.size = 0;
    kb_buf_append(&m->header, h->key.data + ((size_t)h->key.size - name), name);
    kb_buf_append(&m->header, "=", 1);
    if (value > 0)
        kb_buf_append(&m->header, h->value.data, value);
    return matches_text(m, m->header.data, m->header.size);
}

static bool matches_headers(struct cli_match *m, const struct kw_record *record)
{
    struct kw_reader rd;
    struct kw_record_header h;
    kw_reader_init(&rd, record->headers.data, (size_t)record->headers.size);
    for (int32_t i = 0; i < record->header_count && kw_record_header_next(&rd, &h) == 0; i++) {
        if (matches_header(m, &h))
            return true;
    }
    return false;
}

bool cli_match_record(struct cli_match *m, const struct kw_record *record)
{
    return ((m->where == ANY || m->where == KEY) && matches(m, record->key)) ||
           ((m->where == ANY || m->where == VALUE) && matches(m, record->value)) ||
           ((m->where == ANY || m->where == HEADER) && matches_headers(m, record));
}
