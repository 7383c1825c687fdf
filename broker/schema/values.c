/* JSON text, and the scalars that Avro and Protobuf encode alike. */
#include "broker/schema/format.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/schema/numbers.h"
#include "proto/base/scoped.h"

/* An Avro record in a union takes four levels of JSON. */
enum { SCHEMA_JSON_DEPTH_MAX = 4 * SCH_DEPTH_MAX, NUMBER_BYTES = 32, DOUBLE_DIGITS = 15 };

static bool in_number(uint8_t c)
{
    return isdigit(c) || c == '-' || c == '+' || c == '.' || c == 'e' || c == 'E';
}

/* Of a string, a number or a comment. Everything else is taken byte by byte. */
static size_t token_size(const uint8_t *at, size_t left)
{
    size_t size = 1;
    if (at[0] == '"') {
        while (size < left && at[size] != '"')
            size += at[size] == '\\' ? 2 : 1;
        return size < left ? size + 1 : left;
    }
    if (left > 1 && memcmp(at, "//", 2) == 0) {
        const uint8_t *end = memchr(at, '\n', left);
        return end != NULL ? (size_t)(end - at) : left;
    }
    if (left > 1 && memcmp(at, "/*", 2) == 0) {
        const uint8_t *end = memmem(at + 2, left - 2, "*/", 2);
        return end != NULL ? (size_t)(end + 2 - at) : left;
    }
    while (in_number(at[0]) && size < left && in_number(at[size]))
        size++;
    return size;
}

static bool is_huge_integer(const uint8_t *token, size_t size)
{
    if (size < strlen("9223372036854775808") || !in_number(token[0]))
        return false;
    char *text = kb_strndup((const char *)token, size);
    char *end;
    errno = 0;
    (void)strtoll(text, &end, 10);
    bool huge = errno == ERANGE && *end == '\0';
    (void)kb_free(text);
    return huge;
}

/* Checks the limits before jansson allocates, and rewrites what only other parsers accept. */
static bool prepare(struct sch_walk *w, struct kb_view text, enum sch_json_use use,
                    struct kb_buf *to, struct kb_buf *compact)
{
    int depth = 0;
    size_t containers = 0;
    for (size_t i = 0, size; i < text.size; i += size) {
        const uint8_t *at = text.data + i;
        size = token_size(at, text.size - i);
        if (*at == '/' && size > 1 && use == SCH_AS_SCHEMA) {
            for (size_t k = 0; k < size; k++)
                kb_buf_append_str(to, at[k] == '\n' ? "\n" : " ");
            continue;
        }
        bool opens = *at == '{' || *at == '[';
        depth += opens - (*at == '}' || *at == ']');
        containers += opens;
        w->values += opens || *at == ',';
        if (depth > (use == SCH_AS_SCHEMA ? SCHEMA_JSON_DEPTH_MAX : SCH_DEPTH_MAX))
            return sch_stop(w, "nested more than %d levels deep", SCH_DEPTH_MAX);
        if (w->values > SCH_VALUES_MAX || containers > SCH_ELEMENTS_MAX)
            return sch_stop(w, "the JSON has more than %d values, or %d objects and arrays",
                            SCH_VALUES_MAX, SCH_ELEMENTS_MAX);
        if (*at == '\0')
            return sch_stop(w, "invalid JSON: it is UTF-16 or binary, not UTF-8");
        kb_buf_append(to, at, size);
        if (is_huge_integer(at, size))
            kb_buf_append_str(to, ".0");
        if (compact != NULL && !isspace(*at))
            kb_buf_append(compact, at, size);
    }
    return true;
}

json_t *sch_json_load(struct sch_walk *w, struct kb_view text, enum sch_json_use use,
                      struct kb_buf *compact)
{
    struct kb_buf prepared = {0};
    json_t *value = NULL;
    kb_buf_reserve(&prepared, text.size + 1);
    if (prepare(w, text, use, &prepared, compact)) {
        json_error_t error;
        value = json_loadb((const char *)prepared.data, prepared.size,
                           JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
        if (value == NULL)
            sch_stop(w, "invalid JSON at line %d, column %d: %s", error.line, error.column,
                     error.text);
    }
    kb_buf_release(&prepared);
    return value;
}

/* With few digits, but enough to read the same number again. */
static void format_real(double value, bool is_float, char ret[NUMBER_BYTES])
{
    for (int digits = is_float ? 6 : 15; digits <= 17; digits++) {
        (void)snprintf(ret, NUMBER_BYTES, "%.*g", digits, value);
        double again = strtod(ret, NULL);
        if ((is_float ? (float)again : again) == value)
            return;
    }
}

static int append_chunk(const char *data, size_t size, void *to)
{
    kb_buf_append(to, data, size);
    return 0;
}

static void print_scalar(const json_t *value, unsigned flags, struct kb_buf *to)
{
    char text[NUMBER_BYTES];
    int64_t integer;
    if (!json_is_real(value)) {
        (void)json_dump_callback(value, append_chunk, to, JSON_ENCODE_ANY);
    } else if ((flags & SCH_JSON_SORTED) && sch_integer(value, &integer)) {
        kb_buf_printf(to, "%lld", (long long)integer);
    } else {
        format_real(json_real_value(value), false, text);
        kb_buf_printf(to, "%s%s", text, strpbrk(text, ".e") == NULL ? ".0" : "");
    }
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp(json_object_iter_key(*(void *const *)a), json_object_iter_key(*(void *const *)b));
}

/* A new array of iterators. */
static void **members_of(json_t *object, unsigned flags)
{
    void **members = kb_new_array(void *, json_object_size(object));
    size_t count = 0;
    for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it))
        members[count++] = it;
    if (flags & SCH_JSON_SORTED)
        qsort(members, count, sizeof(*members), compare_keys);
    return members;
}

/* `twin` is NULL, or the same value with a string in place of each number. */
static void print_value(const json_t *value, const json_t *twin, unsigned flags, int indent,
                        struct kb_buf *to)
{
    size_t count = json_object_size(value) + json_array_size(value);
    if (json_is_number(value) && json_is_string(twin)) {
        kb_buf_append_str(to, json_string_value(twin));
        return;
    }
    if (count == 0) {
        print_scalar(value, flags, to);
        return;
    }
    bool indented = flags & SCH_JSON_INDENTED;
    void **members = json_is_object(value) ? members_of((json_t *)value, flags) : NULL;
    kb_buf_append_str(to, members != NULL ? "{" : "[");
    for (size_t i = 0; i < count; i++) {
        const json_t *item = json_array_get(value, i);
        const json_t *item_twin = json_array_get(twin, i);
        if (i > 0)
            kb_buf_append_str(to, ",");
        if (indented)
            kb_buf_printf(to, "\n%*s", indent + 2, "");
        if (members != NULL) {
            json_t *key = json_stringn_nocheck(json_object_iter_key(members[i]),
                                               json_object_iter_key_len(members[i]));
            print_scalar(key, flags, to);
            json_decref(key);
            kb_buf_append_str(to, indented ? ": " : ":");
            item = json_object_iter_value(members[i]);
            item_twin = json_object_getn(twin, json_object_iter_key(members[i]),
                                         json_object_iter_key_len(members[i]));
        }
        print_value(item, item_twin, flags, indent + 2, to);
    }
    if (indented)
        kb_buf_printf(to, "\n%*s", indent, "");
    kb_buf_append_str(to, members != NULL ? "}" : "]");
    (void)kb_free(members);
}

void sch_json_print(const json_t *value, unsigned flags, struct kb_buf *to)
{
    print_value(value, NULL, flags, 0, to);
}

/* As digits without zeros at their ends, and an exponent. The token is a valid JSON number. */
static void append_one_spelling(struct kb_view token, struct kb_buf *to)
{
    char *text = kb_strndup((const char *)token.data, token.size);
    char *digits = kb_alloc(token.size + 1);
    const char *at = text + (*text == '-');
    size_t count = 0;
    long long shift = 0;
    for (bool fraction = false; isdigit((uint8_t)*at) || *at == '.'; at++) {
        shift -= fraction;
        fraction |= *at == '.';
        if (*at != '.' && (count > 0 || *at != '0'))
            digits[count++] = *at;
    }
    for (; count > 0 && digits[count - 1] == '0'; count--)
        shift++;
    long long exponent = *at != '\0' ? strtoll(at + 1, NULL, 10) : 0;
    if (count == 0)
        kb_buf_append_str(to, "0");
    else if (exponent < INT32_MIN || exponent > INT32_MAX)
        kb_buf_append_str(to, text);
    else
        kb_buf_printf(to, "%s%.*se%lld", *text == '-' ? "-" : "", (int)count, digits,
                      exponent + shift);
    (void)kb_free(digits);
    (void)kb_free(text);
}

void sch_json_print_exact(const json_t *value, struct kb_view compact, bool one_spelling,
                          unsigned flags, struct kb_buf *to)
{
    struct kb_buf quoted = {0};
    for (size_t i = 0, size; i < compact.size; i += size) {
        const uint8_t *at = compact.data + i;
        /* The e of true and false starts no number. */
        bool is_number = isdigit(*at) || *at == '-';
        size = token_size(at, compact.size - i);
        kb_buf_append_str(&quoted, is_number ? "\"" : "");
        if (is_number && one_spelling)
            append_one_spelling(kb_view_of(at, size), &quoted);
        else
            kb_buf_append(&quoted, at, size);
        kb_buf_append_str(&quoted, is_number ? "\"" : "");
    }
    json_t *twin = json_loadb((const char *)quoted.data, quoted.size,
                              JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    print_value(value, twin, flags, 0, to);
    json_decref(twin);
    kb_buf_release(&quoted);
}

static bool has_long_number(struct kb_view text)
{
    for (size_t i = 0, size; i < text.size; i += size) {
        size = token_size(text.data + i, text.size - i);
        if (size > DOUBLE_DIGITS && in_number(text.data[i]))
            return true;
    }
    return false;
}

void sch_json_print_record(const json_t *value, struct kb_view text, struct kb_buf *to)
{
    if (has_long_number(text))
        sch_json_print_exact(value, text, false, 0, to);
    else
        sch_json_print(value, 0, to);
}

/* The size of the token at the start of the text if it must be quoted, or else 0. */
static size_t inexact_size(const uint8_t *at, size_t size, size_t left)
{
    static const char *const words[] = {"NaN", "Infinity", "-Infinity"};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (*at == (uint8_t)words[i][0] && left >= strlen(words[i]) &&
            memcmp(at, words[i], strlen(words[i])) == 0)
            return strlen(words[i]);
    }
    if (!isdigit(*at) && *at != '-')
        return 0;
    bool is_inexact = memchr(at, 'e', size) != NULL || memchr(at, 'E', size) != NULL ||
                      (size > DOUBLE_DIGITS && memchr(at, '.', size) != NULL) ||
                      is_huge_integer(at, size);
    return is_inexact ? size : 0;
}

bool sch_quote_inexact(struct kb_view text, struct kb_buf *to)
{
    size_t copied = 0;
    for (size_t i = 0, size; i < text.size; i += size) {
        size = token_size(text.data + i, text.size - i);
        size_t quoted = inexact_size(text.data + i, size, text.size - i);
        if (quoted == 0)
            continue;
        kb_buf_append(to, text.data + copied, i - copied);
        kb_buf_printf(to, "\"%.*s\"", (int)quoted, (const char *)text.data + i);
        size = quoted;
        copied = i + size;
    }
    if (copied > 0)
        kb_buf_append(to, text.data + copied, text.size - copied);
    return copied > 0;
}

/* The value sign * 0.DIGITS * 10^exponent. */
struct decimal {
    int sign;
    const char *digits; /* without zeros at their ends */
    long double exponent;
};

/* The result points into `to`, which must be empty. */
static struct decimal decimal_of(const json_t *value, struct kb_buf *to)
{
    KB_SCOPED_BUF printed = {0};
    if (json_is_number(value))
        print_scalar(value, 0, &printed);
    const char *text = json_string_value(value);
    size_t plus = text != NULL && *text == '+';
    append_one_spelling(
        text != NULL ? kb_view_str(text + plus) : kb_view_of(printed.data, printed.size), to);
    kb_buf_append(to, "", 1);
    char *digits = (char *)to->data + (*to->data == '-');
    char *end = digits + strcspn(digits, "eE");
    if (*end == '\0')
        return (struct decimal){.digits = ""};
    *end = '\0';
    return (struct decimal){*to->data == '-' ? -1 : 1, digits,
                            strtold(end + 1, NULL) + (long double)(end - digits)};
}

int sch_number_compare(const json_t *a, const json_t *b)
{
    KB_SCOPED_BUF a_text = {0};
    KB_SCOPED_BUF b_text = {0};
    const struct decimal x = decimal_of(a, &a_text);
    const struct decimal y = decimal_of(b, &b_text);
    if (x.sign != y.sign)
        return x.sign - y.sign;
    if (x.exponent != y.exponent)
        return x.exponent < y.exponent ? -x.sign : x.sign;
    const int order = strcmp(x.digits, y.digits);
    return x.sign * order;
}

const char *sch_text(const json_t *value)
{
    const char *text = json_string_value(value);
    return text != NULL && strlen(text) == json_string_length(value) ? text : NULL;
}

struct kb_view sch_string_view(const json_t *string)
{
    return kb_view_of(json_string_value(string), json_string_length(string));
}

bool sch_text_is(const json_t *value, const char *text)
{
    return json_is_string(value) && kb_view_equal(sch_string_view(value), kb_view_str(text));
}

bool sch_integer(const json_t *value, int64_t *ret)
{
    double real = json_real_value(value);
    /* A larger double may have been rounded. */
    if (!json_is_number(value) || fabs(real) >= 0x1p53 || real != trunc(real))
        return false;
    *ret = json_is_real(value) ? (int64_t)real : json_integer_value(value);
    return true;
}

bool sch_number(const json_t *value, double *ret)
{
    const char *text = sch_text(value);
    char *end = NULL;
    *ret = text != NULL ? strtod(text, &end) : json_number_value(value);
    return text != NULL ? end != text && *end == '\0' : json_is_number(value);
}

bool sch_take(struct sch_walk *w, struct kb_view *in, uint64_t size, struct kb_view *ret)
{
    if (size > in->size) {
        sch_fail(w, "the record ends too early");
        return false;
    }
    *ret = kb_view_of(in->data, size);
    *in = kb_view_of(in->data + size, in->size - size);
    return true;
}

bool sch_take_varint(struct sch_walk *w, struct kb_view *in, uint64_t *ret)
{
    struct kb_view byte;
    *ret = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        if (!sch_take(w, in, 1, &byte))
            return false;
        *ret |= (uint64_t)(*byte.data & 0x7f) << shift;
        if (*byte.data < 0x80)
            return true;
    }
    return sch_fail(w, "an integer is longer than 10 bytes");
}

int64_t sch_unzigzag(uint64_t value)
{
    return (int64_t)(value >> 1 ^ -(value & 1));
}

bool sch_take_zigzag(struct sch_walk *w, struct kb_view *in, int64_t *ret)
{
    uint64_t value;
    bool ok = sch_take_varint(w, in, &value);
    *ret = sch_unzigzag(value);
    return ok;
}

json_t *sch_decode_string(struct sch_walk *w, struct kb_view bytes)
{
    json_t *string = json_stringn(bytes.size > 0 ? (const char *)bytes.data : "", bytes.size);
    if (string == NULL)
        sch_fail(w, "a string is not UTF-8");
    return string;
}

json_t *sch_decode_float(struct kb_view bytes)
{
    double value;
    if (bytes.size == sizeof(float)) {
        char text[NUMBER_BYTES];
        float narrow;
        memcpy(&narrow, bytes.data, sizeof(narrow));
        format_real(narrow, true, text);
        value = strtod(text, NULL);
    } else {
        memcpy(&value, bytes.data, sizeof(value));
    }
    if (isinf(value))
        return json_string(value > 0 ? "Infinity" : "-Infinity");
    return isnan(value) ? json_string("NaN") : json_real(value);
}

void sch_put_varint(uint64_t value, struct kb_buf *to)
{
    kb_buf_reserve(to, 10);
    for (; value >= 0x80; value >>= 7)
        to->data[to->size++] = (uint8_t)(value | 0x80);
    to->data[to->size++] = (uint8_t)value;
}

void sch_put_zigzag(int64_t value, struct kb_buf *to)
{
    sch_put_varint((uint64_t)value << 1 ^ (uint64_t)(value >> 63), to);
}

bool sch_put_float(struct sch_walk *w, const json_t *value, size_t size, struct kb_buf *to)
{
    double wide;
    if (!sch_number(value, &wide))
        return sch_expected(w, "a number", value);
    float narrow = (float)wide;
    if (size == sizeof(narrow) && isinf(narrow) && !isinf(wide))
        return sch_expected(w, "a number that fits a float", value);
    kb_buf_append(to, size == sizeof(narrow) ? (const void *)&narrow : &wide, size);
    return true;
}
