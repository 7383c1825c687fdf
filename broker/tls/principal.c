/* The patterns are Java's. Common rules use lazy quantifiers, which POSIX lacks and PCRE2 has. */
#include "broker/tls/principal.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>

#include "proto/base/bytes.h"

#define SEPARATORS ", \t\r\n"
#define SYNTAX "is not DEFAULT or RULE:pattern/replacement/ with an optional L or U"

enum { MATCH_STEPS_MAX = 1000000, MATCH_HEAP_KIB_MAX = 4096 };

struct rule {
    pcre2_code *pattern;       /* NULL for DEFAULT */
    struct kb_buf replacement; /* in PCRE2's extended syntax */
};

struct tls_rules {
    struct rule *list;
    size_t count;
    size_t capacity;
    pcre2_match_context *limits;
};

/* The text up to the next unescaped slash. Moves *at past it. */
static bool take_part(const char **at, struct kb_view *ret)
{
    const char *end = *at;
    for (; *end != '/'; end++) {
        end += *end == '\\';
        if (*end == '\0')
            return false;
    }
    *ret = kb_view_of(*at, (size_t)(end - *at));
    *at = end + 1;
    return true;
}

/* Translates $1 or ${name} and returns its size. Returns 0 if the pattern has no such group: Kafka
 * then keeps the text. */
static size_t translate_reference(struct rule *rule, const uint8_t *text, size_t size)
{
    uint32_t groups = 0;
    uint32_t group = 0;
    size_t used = 1;
    const uint8_t *close = size > 1 && text[1] == '{' ? memchr(text, '}', size) : NULL;
    if (close != NULL) {
        kb_buf_append(&rule->replacement, text, (size_t)(close + 1 - text));
        return (size_t)(close + 1 - text);
    }
    (void)pcre2_pattern_info(rule->pattern, PCRE2_INFO_CAPTURECOUNT, &groups);
    while (used < size && isdigit(text[used]) && group * 10 + text[used] - '0' <= groups)
        group = group * 10 + text[used++] - '0';
    if (used == 1)
        return 0;
    kb_buf_printf(&rule->replacement, "${%u}", group);
    return used;
}

static void translate_replacement(struct rule *rule, struct kb_view text)
{
    for (size_t i = 0; i < text.size;) {
        size_t used = text.data[i] == '$' ? translate_reference(rule, text.data + i, text.size - i)
                                          : 0;
        i += used;
        if (used > 0)
            continue;
        i += text.data[i] == '\\'; /* take_part ensures that a character follows */
        if (text.data[i] == '$' || text.data[i] == '\\')
            kb_buf_append_str(&rule->replacement, "\\");
        kb_buf_append(&rule->replacement, &text.data[i++], 1);
    }
}

/* Returns NULL or a new error message. */
static char *parse_rule(const char **at, struct rule *rule)
{
    struct kb_view pattern;
    struct kb_view replacement;
    int error = 0;
    PCRE2_SIZE position = 0;
    if (strncmp(*at, "DEFAULT", 7) == 0) {
        *at += 7;
        return NULL;
    }
    if (strncmp(*at, "RULE:", 5) != 0)
        return kb_strdup(SYNTAX);
    *at += 5;
    if (!take_part(at, &pattern) || !take_part(at, &replacement))
        return kb_strdup(SYNTAX);
    rule->pattern = pcre2_compile(pattern.data, pattern.size, PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C,
                                  &error, &position, NULL);
    if (rule->pattern == NULL) {
        PCRE2_UCHAR message[160];
        (void)pcre2_get_error_message(error, message, sizeof(message));
        return kb_asprintf("has an invalid pattern: %s", (const char *)message);
    }
    bool changes_case = **at == 'L' || **at == 'U';
    kb_buf_printf(&rule->replacement, "\\%c", changes_case ? **at : 'E');
    *at += changes_case;
    translate_replacement(rule, replacement);
    return NULL;
}

struct tls_rules *tls_rules_parse(const char *text, char **ret_why)
{
    struct tls_rules *rules = kb_new(struct tls_rules);
    rules->limits = pcre2_match_context_create(NULL);
    if (rules->limits != NULL) {
        (void)pcre2_set_match_limit(rules->limits, MATCH_STEPS_MAX);
        (void)pcre2_set_heap_limit(rules->limits, MATCH_HEAP_KIB_MAX);
    }
    text += strspn(text, SEPARATORS);
    for (const char *at = *text != '\0' ? text : "DEFAULT"; *at != '\0';
         at += strspn(at, SEPARATORS)) {
        kb_array_reserve(rules->list, rules->count, rules->capacity);
        rules->list[rules->count] = (struct rule){0};
        char *why = parse_rule(&at, &rules->list[rules->count++]);
        if (why != NULL || strcspn(at, SEPARATORS) > 0) {
            *ret_why = kb_asprintf("ssl.principal.mapping.rules: rule %zu %s", rules->count,
                                   why != NULL ? why : SYNTAX);
            (void)kb_free(why);
            return tls_rules_free(rules);
        }
    }
    return rules;
}

struct tls_rules *tls_rules_free(struct tls_rules *rules)
{
    if (rules == NULL)
        return NULL;
    for (size_t i = 0; i < rules->count; i++) {
        pcre2_code_free(rules->list[i].pattern);
        kb_buf_release(&rules->list[i].replacement);
    }
    pcre2_match_context_free(rules->limits);
    (void)kb_free(rules->list);
    return kb_free(rules);
}

/* As in Kafka, a rule applies if it matches the whole subject, and then replaces every match. */
static int apply_rule(const struct tls_rules *rules, const struct rule *rule,
                      struct kb_view subject, char **ret)
{
    PCRE2_UCHAR name[TLS_PRINCIPAL_SIZE_MAX + 1];
    PCRE2_SIZE size = sizeof(name);
    pcre2_match_data *match = pcre2_match_data_create_from_pattern(rule->pattern, NULL);
    int r = pcre2_match(rule->pattern, subject.data, subject.size, 0,
                        PCRE2_ANCHORED | PCRE2_ENDANCHORED, match, rules->limits);
    if (r >= 0)
        r = pcre2_substitute(
            rule->pattern, subject.data, subject.size, 0,
            PCRE2_SUBSTITUTE_GLOBAL | PCRE2_SUBSTITUTE_EXTENDED | PCRE2_SUBSTITUTE_UNSET_EMPTY,
            match, rules->limits, rule->replacement.data, rule->replacement.size, name, &size);
    if (r >= 0)
        *ret = kb_strndup((const char *)name, size);
    pcre2_match_data_free(match);
    return r;
}

static bool is_valid_name(const char *name)
{
    size_t size = 0;
    while (!iscntrl((unsigned char)name[size]))
        size++;
    return name[size] == '\0' && size > 0 && size <= TLS_PRINCIPAL_SIZE_MAX;
}

char *tls_rules_apply(const struct tls_rules *rules, const char *subject)
{
    char *name = NULL;
    for (size_t i = 0; i < rules->count && name == NULL; i++) {
        if (rules->list[i].pattern == NULL)
            name = kb_strdup(subject);
        else if (apply_rule(rules, &rules->list[i], kb_view_str(subject), &name) !=
                 PCRE2_ERROR_NOMATCH)
            break; /* after an error, a later rule could give the wrong identity */
    }
    return name != NULL && is_valid_name(name) ? name : kb_free(name);
}
