/* Topic patterns. Kafka takes Java regular expressions in which a comma means "or". */
#include "broker/tls/pattern.h"

#include "broker/cli/cmd/topic.h"
#include "broker/cli/compat/private.h"
#include "proto/base/scoped.h"

struct tls_pattern *compat_pattern_compile(const char *pattern)
{
    KB_SCOPED_BUF text = {0};
    bool foreign = false;
    char *why = NULL;
    kb_buf_reserve(&text, 1);
    for (const char *at = pattern; *at != '\0'; at++) {
        if (strchr(" \"'", *at) == NULL)
            kb_buf_append(&text, *at == ',' ? "|" : at, 1);
    }
    struct tls_pattern *p = tls_pattern_compile(kb_view_of(text.data, text.size), &foreign, &why);
    (void)kb_free(why);
    /* A pattern may select topics to delete, so one that Java refuses gets no other meaning. */
    return foreign ? tls_pattern_free(p) : p;
}

int compat_match_topics(const struct cli_client *c, const char *pattern, bool internal,
                        json_t *names)
{
    struct tls_pattern *p = compat_pattern_compile(pattern);
    enum tls_match match = TLS_NO_MATCH;
    size_t count = 0;
    if (p == NULL) {
        cli_error("\"%s\" is not a supported regular expression. Use names and . * + ? | ( ) [ ] "
                  "{N} \\. \\d \\w",
                  pattern);
        return CLI_USAGE;
    }
    const struct kw_metadata_response_topic **topics = cli_topics_sorted(c, true, &count);
    for (size_t i = 0; i < count && match != TLS_MATCH_FAILED; i++) {
        json_auto_t *name = cli_str_json(topics[i]->name);
        if (internal || !topics[i]->is_internal)
            match = tls_pattern_match_whole(p, kb_view_str(json_string_value(name)));
        else
            match = kw_str_is(topics[i]->name, pattern) ? TLS_MATCH : TLS_NO_MATCH;
        if (match == TLS_MATCH)
            (void)json_array_append(names, name);
    }
    (void)kb_free(topics);
    (void)tls_pattern_free(p);
    if (match != TLS_MATCH_FAILED)
        return CLI_OK;
    cli_error("\"%s\" takes too many steps to match. Remove its nested repetitions", pattern);
    return CLI_USAGE;
}
