/* Topic patterns. Kafka takes Java regular expressions in which a comma means "or". Syntax that
 * POSIX would read differently is refused, because a pattern may select topics to delete. */
#include <regex.h>

#include "broker/cli/cmd/topic.h"
#include "broker/cli/compat/private.h"

/* What a backslash and this character become; NULL: not supported. */
static const char *escape_of(char c, bool in_class)
{
    switch (c) {
    case 'd':
        return in_class ? "0-9" : "[0-9]";
    case 'w':
        return in_class ? "[:alnum:]_" : "[[:alnum:]_]";
    case '.':
        return in_class ? "." : "\\.";
    case '-':
        return in_class ? "[.-.]" : "-";
    default:
        return NULL;
    }
}

bool compat_pattern_translate(const char *pattern, struct kb_buf *ret)
{
    bool in_class = false;
    char previous = '(';
    for (const char *at = pattern; *at != '\0'; at++) {
        if (strchr(" \"'", *at) != NULL)
            continue;
        /* Nested classes and intersections; "(?" groups; lazy and possessive quantifiers. */
        if (in_class ? *at == '[' || *at == '&'
                     : strchr("?+*{", *at) != NULL && strchr("(|,?+*}", previous) != NULL)
            return false;
        previous = *at;
        if (*at == '\\') {
            const char *text = escape_of(*++at, in_class);
            if (text == NULL)
                return false;
            kb_buf_append_str(ret, text);
            continue;
        }
        in_class = in_class ? *at != ']' : *at == '[';
        kb_buf_append(ret, *at == ',' ? "|" : at, 1);
    }
    kb_buf_append(ret, "", 1);
    return true;
}

/* POSIX finds the longest leftmost match, so it is the whole name if the whole name matches. */
static bool matches(const regex_t *regex, const char *name)
{
    regmatch_t m;
    return regexec(regex, name, 1, &m, 0) == 0 && m.rm_so == 0 && name[m.rm_eo] == '\0';
}

int compat_match_topics(const struct cli_client *c, const char *pattern, bool internal,
                        json_t *names)
{
    struct kb_buf posix = {0};
    regex_t regex;
    size_t count = 0;
    bool valid = compat_pattern_translate(pattern, &posix) &&
                 regcomp(&regex, (const char *)posix.data, REG_EXTENDED) == 0;
    kb_buf_release(&posix);
    if (!valid) {
        cli_error("\"%s\" is not a supported regular expression. Use names and . * + ? | ( ) [ ] "
                  "{N} \\. \\d \\w",
                  pattern);
        return CLI_USAGE;
    }
    const struct kw_metadata_response_topic **topics = cli_topics_sorted(c, true, &count);
    for (size_t i = 0; i < count; i++) {
        json_t *name = cli_str_json(topics[i]->name);
        if (internal || !topics[i]->is_internal ? matches(&regex, json_string_value(name))
                                                : kw_str_is(topics[i]->name, pattern))
            (void)json_array_append(names, name);
        json_decref(name);
    }
    (void)kb_free(topics);
    regfree(&regex);
    return CLI_OK;
}
