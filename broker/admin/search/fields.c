#include "broker/admin/search/fields.h"

#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>

#include "broker/admin/search/match.h"
#include "broker/schema/numbers.h"

enum { CONDITIONS_MAX = 16 };

/* An operator is the set of outcomes that it accepts. */
enum { LESS = 1, SAME = 2, GREATER = 4, UNORDERED = 8, CONTAINS = 16, PRESENT = 32 };

struct condition {
    json_t *path; /* names and indexes */
    int accepts;
    json_t *text;
    bool quoted; /* so it stands only for a string */
    bool is_number;
    double number; /* the text, rounded */
    struct cli_match *part;
};

struct cli_fields {
    struct condition conditions[CONDITIONS_MAX];
    size_t count;
};

/* Protobuf's 64-bit integers and Avro's decimals are strings. */
static bool number_of(const json_t *string, double *ret)
{
    const char *text = json_string_value(string);
    size_t size = json_string_length(string);
    char *end = NULL;
    if (size == 0 || strspn(text, "0123456789+-.eE") != size)
        return false;
    *ret = strtod(text, &end);
    return *end == '\0';
}

/* ---- parsing ---- */

static bool take(const char **at, const char *word)
{
    const char *start = *at + strspn(*at, " ");
    if (strncasecmp(start, word, strlen(word)) != 0)
        return false;
    *at = start + strlen(word);
    *at += strspn(*at, " ");
    return true;
}

/* A JSON string, text in single quotes, or the text before one of `ends`. NULL if there is none. */
static json_t *read_word(const char **at, const char *ends)
{
    const char *start = *at;
    if (*start == '"') {
        json_error_t error;
        json_t *word = json_loads(start, JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, &error);
        *at += word != NULL ? error.position : 0;
        return word;
    }
    if (*start == '\'') {
        const char *end = strchr(++start, '\'');
        *at = end != NULL ? end + 1 : start;
        return end != NULL ? json_stringn(start, (size_t)(end - start)) : NULL;
    }
    *at += strcspn(start, ends);
    return *at > start ? json_stringn(start, (size_t)(*at - start)) : NULL;
}

static json_t *read_index(const char **at)
{
    size_t digits = strspn(*at, "0123456789");
    long long index = strtoll(*at, NULL, 10);
    *at += digits;
    return digits > 0 && take(at, "]") ? json_integer(index) : NULL;
}

static bool read_path(const char **at, json_t *path)
{
    if (!take(at, "$.")) /* as JSONPath and jq begin */
        (void)take(at, ".");
    do {
        json_t *step = take(at, "[") ? read_index(at) : read_word(at, " .[]=!<>~");
        if (json_array_append_new(path, step) < 0)
            return false;
    } while (**at == '[' || take(at, "."));
    return true;
}

static int read_operator(const char **at)
{
    static const struct {
        const char *text;
        int accepts;
    } operators[] = {
        {"==", SAME},        {"=", SAME},     {"!=", LESS | GREATER | UNORDERED},
        {"<=", LESS | SAME}, {"<", LESS},     {">=", GREATER | SAME},
        {">", GREATER},      {"~", CONTAINS},
    };
    for (size_t i = 0; i < sizeof(operators) / sizeof(operators[0]); i++) {
        if (take(at, operators[i].text))
            return operators[i].accepts;
    }
    return PRESENT;
}

static const char *read_condition(const char **at, struct condition *c)
{
    const char *error = NULL;
    c->path = json_array();
    if (!read_path(at, c->path))
        return "a condition starts with a field, such as customer.city or items[0].price";
    c->accepts = read_operator(at);
    if (c->accepts == PRESENT)
        return NULL;
    if (strchr("=<>~[{", **at) != NULL)
        return "write a text, a number, true, false or null after one of = != < <= > >= ~";
    c->quoted = **at == '"' || **at == '\'';
    c->text = read_word(at, " ");
    if (c->text == NULL)
        return "a value has no closing quote, or an invalid escape";
    c->is_number = !c->quoted && number_of(c->text, &c->number);
    if (c->accepts == CONTAINS)
        c->part = cli_match_new(json_string_value(c->text), NULL, "ignore-case", &error);
    return error;
}

static const char *parse(struct cli_fields *f, const char *at)
{
    if (at == NULL || strlen(at) > CLI_MATCH_BYTES_MAX)
        return "the conditions must have 1 to 1,024 bytes";
    at += strspn(at, " ");
    do {
        if (f->count == CONDITIONS_MAX)
            return "a filter has at most 16 conditions";
        const char *error = read_condition(&at, &f->conditions[f->count++]);
        if (error != NULL)
            return error;
    } while (take(&at, "and ") || take(&at, "&&"));
    if (at[strspn(at, " ")] != '\0')
        return "join conditions with \"and\", and quote text that has blanks: "
               "city = \"New York\" and total > 10";
    return NULL;
}

struct cli_fields *cli_fields_new(const char *text, const char **ret_error)
{
    struct cli_fields *f = kb_new(struct cli_fields);
    *ret_error = parse(f, text);
    return *ret_error == NULL ? f : cli_fields_free(f);
}

struct cli_fields *cli_fields_free(struct cli_fields *f)
{
    for (size_t i = 0; f != NULL && i < f->count; i++) {
        json_decref(f->conditions[i].path);
        json_decref(f->conditions[i].text);
        (void)cli_match_free(f->conditions[i].part);
    }
    return kb_free(f);
}

/* ---- matching ---- */

static int order(long double a, long double b)
{
    return a < b ? LESS : a > b ? GREATER : SAME;
}

static int compare(const json_t *value, const struct condition *c)
{
    const char *text = json_string_value(c->text);
    double number = json_number_value(value);
    if (c->is_number && !json_is_number(value) && !number_of(value, &number))
        return UNORDERED;
    /* Rounding keeps the order of two numbers, but may make them equal. */
    if (c->is_number)
        return number != c->number ? order(number, c->number)
                                   : order(sch_number_compare(value, c->text), 0);
    if (json_is_string(value)) {
        size_t size = json_string_length(value);
        int sign = memcmp(json_string_value(value), text, MIN(size, strlen(text)));
        return sign != 0 ? order(sign, 0) : order(size, strlen(text));
    }
    if (c->quoted || !(json_is_boolean(value) || json_is_null(value)))
        return UNORDERED;
    const char *word = json_is_null(value) ? "null" : json_is_true(value) ? "true" : "false";
    return strcmp(word, text) == 0 ? SAME : UNORDERED;
}

/* NOLINTNEXTLINE(misc-no-recursion): parsers limit the depth of the value */
static bool holds(const struct condition *c, size_t depth, const json_t *value)
{
    const json_t *step = json_array_get(c->path, depth);
    if (value == NULL)
        return false;
    if (step == NULL && c->accepts == PRESENT)
        return !json_is_null(value);
    if (json_is_integer(step))
        return holds(c, depth + 1, json_array_get(value, (size_t)json_integer_value(step)));
    if (json_is_array(value)) {
        for (size_t i = 0; i < json_array_size(value); i++) {
            if (holds(c, depth, json_array_get(value, i)))
                return true;
        }
        return false;
    }
    if (step != NULL)
        return holds(c, depth + 1, json_object_get(value, json_string_value(step)));
    if (c->accepts == CONTAINS)
        return cli_match_text(c->part,
                              kb_view_of(json_string_value(value), json_string_length(value)));
    return (compare(value, c) & c->accepts) != 0;
}

bool cli_fields_match(const struct cli_fields *f, const json_t *value)
{
    for (size_t i = 0; i < f->count; i++) {
        if (!holds(&f->conditions[i], 0, value))
            return false;
    }
    return true;
}
