#include "broker/http/query/match.h"

#include <locale.h>
#include <string.h>
#include <wctype.h>

#include "broker/admin/util/args.h"
#include "proto/base/mem.h"

enum { CHUNK_BYTES = 16 << 10 }; /* folded at once, so that a large value needs no copy */

enum where { ANY, KEY, VALUE, HEADER, WHERE_COUNT };
enum how { CONTAINS, IGNORE_CASE, EQUALS, HEX, HOW_COUNT };

struct http_match {
    enum where where;
    enum how how;
    uint8_t text[HTTP_MATCH_BYTES_MAX];
    size_t size;
    locale_t letters; /* only if the case of a text beyond ASCII is ignored */
    bool is_number;
    int64_t number;
    struct kb_buf header; /* NAME=VALUE */
    uint8_t folded[CHUNK_BYTES];
};
_Static_assert(CHUNK_BYTES > 2 * HTTP_MATCH_BYTES_MAX, "chunks overlap by less than half");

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
static void fold(const struct http_match *m, uint8_t *to, const uint8_t *from, size_t size)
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
static bool read_hex(struct http_match *m, const char *at)
{
    for (at += strspn(at, " "); *at != '\0'; at += 2 + strspn(at + 2, " ")) {
        if (kb_hex_digit(at[0]) < 0 || kb_hex_digit(at[1]) < 0)
            return false;
        m->text[m->size++] = (uint8_t)(kb_hex_digit(at[0]) * 16 + kb_hex_digit(at[1]));
    }
    return m->size > 0;
}

static const char *parse(struct http_match *m, const char *text, const char *where, const char *how)
{
    static const char *const wheres[WHERE_COUNT] = {"any", "key", "value", "header"};
    static const char *const hows[HOW_COUNT] = {"contains", "ignore-case", "equals", "hex"};
    m->where = (enum where)choose(where, wheres, WHERE_COUNT);
    m->how = (enum how)choose(how, hows, HOW_COUNT);
    if (m->where == WHERE_COUNT)
        return "\"in\" must be any, key, value or header";
    if (m->how == HOW_COUNT)
        return "\"match\" must be contains, ignore-case, equals, hex or field";
    if (text == NULL || *text == '\0' || strlen(text) > HTTP_MATCH_BYTES_MAX)
        return "\"text\", the text to search for, must have 1 to 1,024 bytes";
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

struct http_match *http_match_new(const char *text, const char *where, const char *how,
                                  const char **ret_error)
{
    struct http_match *m = kb_new(struct http_match);
    *ret_error = parse(m, text, where, how);
    return *ret_error == NULL ? m : http_match_free(m);
}

struct http_match *http_match_free(struct http_match *m)
{
    if (m != NULL)
        kb_buf_release(&m->header);
    if (m != NULL && m->letters != NULL)
        freelocale(m->letters);
    return kb_free(m);
}

/* ---- matching ---- */

static bool contains_folded(struct http_match *m, const uint8_t *data, size_t size)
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

static bool matches_text(struct http_match *m, const uint8_t *data, size_t size)
{
    if (size < m->size)
        return false;
    if (m->how == EQUALS)
        return size == m->size && memcmp(data, m->text, size) == 0;
    return m->how == IGNORE_CASE ? contains_folded(m, data, size)
                                 : memmem(data, size, m->text, m->size) != NULL;
}

bool http_match_text(struct http_match *m, struct kb_view text)
{
    return matches_text(m, text.data, text.size);
}

static bool matches(struct http_match *m, struct kw_bytes field)
{
    if (field.data == NULL)
        return false;
    if (m->is_number && field.size == sizeof(int32_t) &&
        (int32_t)kb_get_be32(field.data) == m->number)
        return true;
    if (m->is_number && field.size == sizeof(int64_t) &&
        (int64_t)kb_get_be64(field.data) == m->number)
        return true;
    return matches_text(m, field.data, (size_t)field.size);
}

static bool matches_header(struct http_match *m, const struct kw_record_header *h)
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

static bool matches_headers(struct http_match *m, const struct kw_record *record)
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

bool http_match_record(struct http_match *m, const struct kw_record *record)
{
    return ((m->where == ANY || m->where == KEY) && matches(m, record->key)) ||
           ((m->where == ANY || m->where == VALUE) && matches(m, record->value)) ||
           ((m->where == ANY || m->where == HEADER) && matches_headers(m, record));
}
