/* A rule gives the name that it gives in Kafka, or none. Rules that Kafka refuses keep the meaning
 * that they have in PCRE2, with a warning. */
#include "broker/tls/principal.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>

#include "broker/tls/java_regex.h"
#include "broker/tls/letter_case.h"
#include "proto/base/assert.h"

#define SEPARATORS ", \t\r\n"
#define SYNTAX "is not DEFAULT or RULE:pattern/replacement/ with an optional L or U"

enum { MATCH_STEPS_MAX = 1000000, MATCH_HEAP_KIB_MAX = 4096 };

struct rule {
    pcre2_code *pattern;       /* NULL for DEFAULT */
    struct kb_buf replacement; /* in PCRE2's syntax */
    char letter_case;          /* L, U or 0 */
    bool foreign;              /* Kafka refuses the rule, or fails when it applies */
};

struct tls_rules {
    struct rule *list;
    size_t count;
    size_t capacity;
    pcre2_match_context *limits;
    char *warning;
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
    uint32_t groups = 0;
    size_t unknown_groups = 0;
    (void)pcre2_pattern_info(rule->pattern, PCRE2_INFO_CAPTURECOUNT, &groups);
    kb_buf_reserve(&rule->replacement, 1);
    for (size_t i = 0; i < text.size;) {
        size_t used = text.data[i] == '$' ? translate_reference(rule, text.data + i, text.size - i)
                                          : 0;
        i += used;
        if (used > 0)
            continue;
        /* Kafka keeps one reference to a missing group as text, and fails on any other $. */
        if (text.data[i] == '$')
            rule->foreign |= groups == 0 || i + 1 == text.size || !isdigit(text.data[i + 1]) ||
                             ++unknown_groups > 1;
        i += text.data[i] == '\\'; /* take_part ensures that a character follows */
        if (text.data[i] == '$')
            kb_buf_append_str(&rule->replacement, "$");
        kb_buf_append(&rule->replacement, &text.data[i++], 1);
    }
}

/* Returns NULL or a new error message. */
static char *compile(struct rule *rule, struct kb_view pattern)
{
    struct kb_buf translated = {0};
    PCRE2_UCHAR message[160];
    PCRE2_SIZE position = 0;
    int error = 0;
    enum tls_regex_result result = tls_translate_java_regex(pattern, &translated);
    rule->foreign = result == TLS_REGEX_NOT_JAVA;
    if (result == TLS_REGEX_TRANSLATED)
        pattern = kb_view_of(translated.data, translated.size);
    if (result != TLS_REGEX_UNSUPPORTED)
        rule->pattern = pcre2_compile(pattern.data, pattern.size,
                                      PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C, &error, &position, NULL);
    kb_buf_release(&translated);
    if (rule->pattern != NULL)
        return NULL;
    if (result == TLS_REGEX_UNSUPPORTED)
        return kb_strdup("uses Java syntax that is not supported, such as (?U), \\G, \\N{...} or a "
                         "Unicode block. Write it with ranges or with categories like \\p{L}");
    (void)pcre2_get_error_message(error, message, sizeof(message));
    return kb_asprintf("has an invalid pattern: %s", (const char *)message);
}

/* Returns NULL or a new error message. */
static char *parse_rule(const char **at, struct rule *rule)
{
    struct kb_view pattern;
    struct kb_view replacement;
    if (strncmp(*at, "DEFAULT", 7) == 0) {
        *at += 7;
        return NULL;
    }
    if (strncmp(*at, "RULE:", 5) != 0)
        return kb_strdup(SYNTAX);
    *at += 5;
    if (!take_part(at, &pattern) || !take_part(at, &replacement))
        return kb_strdup(SYNTAX);
    char *why = compile(rule, pattern);
    if (why != NULL)
        return why;
    if (**at == 'L' || **at == 'U')
        rule->letter_case = *(*at)++;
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
        if (rules->list[rules->count - 1].foreign && rules->warning == NULL)
            rules->warning = kb_asprintf(
                "ssl.principal.mapping.rules: rule %zu is not valid in Kafka, so it is read as a "
                "PCRE2 pattern and replacement. Write it in Java's syntax",
                rules->count);
    }
    return rules;
}

const char *tls_rules_warning(const struct tls_rules *rules)
{
    return rules != NULL ? rules->warning : NULL;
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
    (void)kb_free(rules->warning);
    (void)kb_free(rules->list);
    return kb_free(rules);
}

/* Appends the replacement for the match that was found from `start`. */
static int append_replacement(const struct rule *rule, struct kb_view subject, size_t start,
                              pcre2_match_data *match, struct kb_buf *to)
{
    PCRE2_UCHAR text[TLS_PRINCIPAL_SIZE_MAX + 1];
    PCRE2_SIZE size = sizeof(text);
    int r = pcre2_substitute(
        rule->pattern, subject.data, subject.size, start,
        PCRE2_SUBSTITUTE_MATCHED | PCRE2_SUBSTITUTE_REPLACEMENT_ONLY | PCRE2_SUBSTITUTE_UNSET_EMPTY,
        match, NULL, rule->replacement.data, rule->replacement.size, text, &size);
    if (r >= 0)
        kb_buf_append(to, text, size);
    return r;
}

/* Java's replaceAll. After an empty match it moves on, where PCRE2 would look for a longer one. */
static int replace_all(const struct tls_rules *rules, const struct rule *rule,
                       struct kb_view subject, pcre2_match_data *match, struct kb_buf *to)
{
    const PCRE2_SIZE *found = pcre2_get_ovector_pointer(match);
    size_t copied = 0;
    for (size_t start = 0; start <= subject.size;) {
        int r = pcre2_match(rule->pattern, subject.data, subject.size, start, 0, match,
                            rules->limits);
        if (r == PCRE2_ERROR_NOMATCH)
            break;
        if (r < 0 || found[0] < copied || found[1] < found[0] || to->size > TLS_PRINCIPAL_SIZE_MAX)
            return PCRE2_ERROR_NOMEMORY;
        kb_buf_append(to, subject.data + copied, found[0] - copied);
        r = append_replacement(rule, subject, start, match, to);
        if (r < 0)
            return r;
        copied = found[1];
        start = copied + (found[0] == found[1]);
        while (start < subject.size && (subject.data[start] & 0xc0) == 0x80)
            start++;
    }
    kb_buf_append(to, subject.data + copied, subject.size - copied);
    return 0;
}

/* As in Kafka, a rule applies if it matches the whole subject, and then replaces every match. */
static int apply_rule(const struct tls_rules *rules, const struct rule *rule,
                      struct kb_view subject, char **ret)
{
    struct kb_buf name = {0};
    pcre2_match_data *match = pcre2_match_data_create_from_pattern(rule->pattern, NULL);
    KB_ASSERT(match != NULL);
    int r = pcre2_match(rule->pattern, subject.data, subject.size, 0,
                        PCRE2_ANCHORED | PCRE2_ENDANCHORED, match, rules->limits);
    if (r >= 0)
        r = replace_all(rules, rule, subject, match, &name);
    kb_buf_append(&name, "", 1);
    if (r >= 0 && rule->letter_case != 0)
        *ret = tls_change_case((const char *)name.data, rule->letter_case == 'U');
    else if (r >= 0)
        *ret = kb_strdup((const char *)name.data);
    pcre2_match_data_free(match);
    kb_buf_release(&name);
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
