/* Kafka's command line syntax: one or two dashes, "=" or a space before a value, and any unique
 * prefix of a name. */
#include "broker/cli/compat/private.h"

const struct compat_flag compat_common_flags[] = {
    {{"bootstrap-server", "broker-list", "b"},
     "LIST",
     "brokers to connect to (required)",
     .property = "bootstrap.servers"},
    {{"command-config"}, "FILE", "read client properties from this file"},
    {{"help", "h"}, NULL, "print this page"},
    {{"version"}, NULL, "print Kvorum's version"},
    {{NULL}},
};

static bool is_hidden(const struct compat_tool *tool, const struct compat_flag *common)
{
    for (const struct compat_flag *f = tool->flags; f->names[0] != NULL; f++) {
        if (strcmp(f->names[0], common->names[0]) == 0)
            return true;
    }
    return false;
}

const struct compat_flag *compat_flag_at(const struct compat_tool *tool, size_t index)
{
    for (const struct compat_flag *f = tool->flags; f->names[0] != NULL; f++) {
        if (index-- == 0)
            return f;
    }
    for (const struct compat_flag *f = compat_common_flags; f->names[0] != NULL; f++) {
        if (!is_hidden(tool, f) && index-- == 0)
            return f;
    }
    return NULL;
}

/* ---- parsing ---- */

static bool is_action(const struct compat_flag *f)
{
    return f->kind == COMPAT_ACTION || f->kind == COMPAT_VERB;
}

/* A negative number is a value. */
static bool is_flag(const char *word)
{
    return word[0] == '-' && word[1] != '\0' && (word[1] < '0' || word[1] > '9');
}

static void refuse_flag(const struct compat_tool *tool, const struct cli_nearest *near)
{
    if (strcmp(near->word, "zookeeper") == 0)
        cli_error("--zookeeper is not supported: Kvorum has no ZooKeeper. Use --bootstrap-server "
                  "HOST:PORT with the address of a broker");
    else if (strcmp(near->word, "bootstrap-controller") == 0)
        cli_error("--bootstrap-controller is not supported by %s. Use --bootstrap-server HOST:PORT "
                  "with the address of a broker",
                  tool->name);
    else
        cli_error("--%s is not supported.%s See: %s --help", near->word, cli_nearest_text(near),
                  tool->name);
}

/* --bootstrap meant --bootstrap-server before there was a second such flag. */
static bool is_older_abbreviation(const struct compat_flag *f, const char *name)
{
    return strcmp(f->names[0], "bootstrap-controller") == 0 && strlen(name) <= strlen("bootstrap-");
}

/* NULL, with a message, unless the name identifies exactly one flag. */
static const struct compat_flag *find_flag(const struct compat_tool *tool, const char *name)
{
    struct cli_nearest near = {.word = name};
    const struct compat_flag *f = NULL;
    const struct compat_flag *first = NULL;
    const struct compat_flag *last = NULL;
    for (size_t i = 0; (f = compat_flag_at(tool, i)) != NULL; i++) {
        for (size_t k = 0; k < COMPAT_NAMES_MAX && f->names[k] != NULL; k++) {
            if (strcmp(f->names[k], name) == 0)
                return f;
            cli_nearest_offer(&near, f->names[k]);
            if (strncmp(f->names[k], name, strlen(name)) != 0 || is_older_abbreviation(f, name))
                continue;
            first = first != NULL ? first : f;
            last = f;
        }
    }
    if (first == NULL)
        refuse_flag(tool, &near);
    else if (first != last)
        cli_error("--%s is ambiguous: it could be --%s or --%s", name, first->names[0],
                  last->names[0]);
    return first == last ? first : NULL;
}

/* Parse the flag at argv[*at], and advance *at if the next word is its value. */
static int take_flag(struct compat_line *line, int argc, char *const *argv, int *at)
{
    const char *word = argv[*at] + (argv[*at][1] == '-' ? 2 : 1);
    size_t size = strcspn(word, "=");
    const char *value = word[size] == '=' ? word + size + 1 : NULL;
    char *name = kb_strndup(word, size);
    const struct compat_flag *f = find_flag(line->tool, name);
    const char *problem = NULL;
    (void)kb_free(name);
    if (f == NULL)
        return CLI_USAGE;
    if (f->value != NULL && value == NULL && *at + 1 < argc && !is_flag(argv[*at + 1]))
        value = argv[++*at];
    if (f->value == NULL && value != NULL)
        problem = "takes no value";
    else if (f->value != NULL && value == NULL && f->kind != COMPAT_OPTIONAL)
        problem = "needs a value";
    else if (f->value != NULL && f->kind != COMPAT_REPEATED && compat_has(line, f->names[0]))
        problem = "may be given only once";
    else if (value != NULL && strlen(value) > CLI_NAME_BYTES_MAX)
        problem = "takes a value of less than 32 KiB";
    if (problem != NULL) {
        cli_error("--%s %s", f->names[0], problem);
        return CLI_USAGE;
    }
    line->given[line->count++] = (struct compat_given){f, value != NULL ? value : ""};
    return CLI_OK;
}

static void take_word(struct compat_line *line, const char *word)
{
    for (const struct compat_flag *f = line->tool->flags; f->names[0] != NULL; f++) {
        if (f->kind == COMPAT_VERB && strcmp(f->names[0], word) == 0) {
            line->given[line->count++] = (struct compat_given){f, ""};
            return;
        }
    }
    /* Kafka accepts these, and health checks in exec form pass words such as "||" and "exit". */
    cli_error("warning: \"%s\" belongs to no flag and has no effect", word);
}

static int check_action(struct compat_line *line)
{
    struct kb_buf all = {0};
    const char *chosen = NULL;
    size_t count = 0;
    for (const struct compat_flag *f = line->tool->flags; f->names[0] != NULL; f++) {
        if (!is_action(f))
            continue;
        kb_buf_printf(&all, " %s%s", f->kind == COMPAT_VERB ? "" : "--", f->names[0]);
        if (compat_has(line, f->names[0])) {
            line->action = f->actions;
            chosen = f->names[0];
            count++;
        }
    }
    bool ok = all.size == 0 || count == 1;
    if (!ok)
        cli_error("give exactly one of:%.*s", (int)all.size, (const char *)all.data);
    kb_buf_release(&all);
    for (size_t i = 0; ok && chosen != NULL && i < line->count; i++) {
        const struct compat_flag *f = line->given[i].flag;
        ok = f->actions == 0 || (f->actions & line->action) != 0;
        if (!ok)
            cli_error("--%s cannot be used with --%s", f->names[0], chosen);
    }
    return ok ? CLI_OK : CLI_USAGE;
}

int compat_parse(const struct compat_tool *tool, int argc, char *const *argv,
                 struct compat_line *line)
{
    *line = (struct compat_line){.tool = tool, .properties = json_object()};
    line->given = kb_new_array(struct compat_given, (size_t)argc);
    for (int at = 1; at < argc; at++) {
        if (!is_flag(argv[at]))
            take_word(line, argv[at]);
        else if (take_flag(line, argc, argv, &at) != CLI_OK)
            return CLI_USAGE;
    }
    return compat_has(line, "help") || compat_has(line, "version") ? CLI_OK : check_action(line);
}

void compat_line_release(struct compat_line *line)
{
    (void)kb_free(line->given);
    json_decref(line->properties);
    *line = (struct compat_line){0};
}

/* ---- queries ---- */

const char *compat_next(const struct compat_line *line, const char *name, size_t *cursor)
{
    while (*cursor < line->count) {
        const struct compat_given *g = &line->given[(*cursor)++];
        if (strcmp(g->flag->names[0], name) == 0)
            return g->value;
    }
    return NULL;
}

const char *compat_value(const struct compat_line *line, const char *name)
{
    size_t cursor = 0;
    return compat_next(line, name, &cursor);
}

bool compat_has(const struct compat_line *line, const char *name)
{
    return compat_value(line, name) != NULL;
}

bool compat_values(const struct compat_line *line, const char *name, const char **ret, size_t max,
                   size_t *ret_count)
{
    size_t count = 0;
    for (size_t i = 0; i < line->count; i++) {
        if (strcmp(line->given[i].flag->names[0], name) != 0)
            continue;
        if (count == max) {
            cli_error("--%s may be given at most %zu times", name, max);
            return false;
        }
        ret[count++] = line->given[i].value;
    }
    *ret_count = count;
    return true;
}

bool compat_number(const struct compat_line *line, const char *name, int64_t min, int64_t max,
                   int64_t *ret)
{
    const char *text = compat_value(line, name);
    if (text == NULL || cli_parse_number(text, min, max, ret))
        return true;
    cli_error("--%s: \"%s\" is not a number from %" PRId64 " to %" PRId64, name, text, min, max);
    return false;
}

bool compat_require(const struct compat_line *line, const char *name)
{
    const char *text = compat_value(line, name);
    if (text != NULL && *text != '\0')
        return true;
    cli_error("--%s is required. See: %s --help", name, line->tool->name);
    return false;
}

bool compat_exclusive(const struct compat_line *line, const char *a, const char *b)
{
    if (!compat_has(line, a) || !compat_has(line, b))
        return true;
    cli_error("--%s cannot be used with --%s", a, b);
    return false;
}

struct kw_str compat_trim(struct kw_str text)
{
    for (; text.size > 0 && (uint8_t)*text.data <= ' '; text.size--)
        text.data++;
    while (text.size > 0 && (uint8_t)text.data[text.size - 1] <= ' ')
        text.size--;
    return text;
}
