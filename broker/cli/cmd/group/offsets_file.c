#include "broker/cli/cmd/group/offsets_file.h"

#include <strings.h>

#define SEPARATORS ",;|\t"

enum { FIELDS = 3 };

static const char *add(struct kb_arena *arena, struct cli_group *g, const char *topic,
                       int64_t partition, int64_t offset)
{
    struct cli_group_row *row = cli_group_row(
        g, kw_str_of(kb_arena_strndup(arena, topic, strlen(topic))), (int32_t)partition);
    if (row->committed >= 0 && row->committed != offset)
        return kb_arena_printf(arena, "%s:%d has two different offsets", topic, row->partition);
    row->committed = offset;
    return NULL;
}

static const char *parse_json(const char *text, struct kb_arena *arena, struct cli_group *g)
{
    json_error_t error;
    json_t *rows = NULL;
    json_t *all = json_loads(text, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
    const char *why = NULL;
    if (all == NULL)
        return kb_arena_printf(arena, "line %d: invalid JSON: %s", error.line, error.text);
    if (json_unpack(all, "{s:[{s:o}!]}", "groups", "partitions", &rows) != 0 ||
        !json_is_array(rows))
        why = "it is not the output of kvorum group describe -o json for one group";
    for (size_t i = 0; why == NULL && i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const char *topic = NULL;
        json_int_t partition = 0, offset = 0;
        if (json_is_null(json_object_get(row, "committed")))
            continue;
        if (json_unpack(row, "{s:s, s:I, s:I}", "topic", &topic, "partition", &partition,
                        "committed", &offset) != 0 ||
            partition < 0 || partition > INT32_MAX || offset < 0)
            why = kb_arena_printf(arena,
                                  "entry %zu needs a \"topic\", and integers of at least 0 as "
                                  "\"partition\" and \"committed\"",
                                  i + 1);
        else
            why = add(arena, g, topic, partition, offset);
    }
    json_decref(all);
    return why;
}

/* Neither a topic's name nor a number can contain a space or a quote. */
static char *trim(char *field)
{
    static const char padding[] = " \t\"'";
    field += strspn(field, padding);
    for (size_t n = strlen(field); n > 0 && strchr(padding, field[n - 1]) != NULL; n--)
        field[n - 1] = '\0';
    return field;
}

/* A line has one kind of separator, so that "t;;1,234" is not read as two numbers. */
static bool split(char *line, const char *ret[FIELDS])
{
    const char *first = strpbrk(line, SEPARATORS);
    bool by_space = first == NULL || *first == '\t';
    const char separator[] = {*(first != NULL ? first : " "), '\0'};
    size_t count = 0;
    while (line != NULL) {
        const char *field = trim(strsep(&line, separator));
        if (*field == '\0' && (by_space || count == FIELDS))
            continue;
        if (*field == '\0' || count == FIELDS)
            return false;
        ret[count++] = field;
    }
    return count == FIELDS;
}

static const char *parse_line(char *line, struct kb_arena *arena, struct cli_group *g)
{
    const char *fields[FIELDS] = {0};
    int64_t partition = 0, offset = 0;
    if (*line == '#' || line[strspn(line, SEPARATORS " \"")] == '\0' ||
        strncmp(line, "sep=", 4) == 0)
        return NULL;
    if (!split(line, fields))
        return "expected TOPIC,PARTITION,OFFSET, or a comment that starts with #";
    if (strcasecmp(fields[1], "partition") == 0 && strcasecmp(fields[2], "offset") == 0)
        return NULL;
    if (!cli_parse_number(fields[1], 0, INT32_MAX, &partition))
        return kb_arena_printf(
            arena, "\"%.64s\" is not a partition. The columns are topic, partition and offset",
            fields[1]);
    if (!cli_parse_number(fields[2], 0, INT64_MAX, &offset))
        return kb_arena_printf(arena, "\"%.64s\" is not an offset. Write only its digits",
                               fields[2]);
    return add(arena, g, fields[0], partition, offset);
}

const char *cli_offsets_parse(char *text, struct kb_arena *arena, struct cli_group *ret)
{
    char first = text[strspn(text, " \t\r\n")];
    if (first == '{' || first == '[')
        return parse_json(text, arena, ret);
    for (size_t number = 1; text != NULL; number++) {
        bool crlf = strncmp(text + strcspn(text, "\r\n"), "\r\n", 2) == 0;
        const char *why = parse_line(trim(strsep(&text, "\r\n")), arena, ret);
        if (why != NULL)
            return kb_arena_printf(arena, "line %zu: %s", number, why);
        if (crlf)
            text++;
    }
    return NULL;
}
