#include "broker/server/config/config.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/node/base/sasl.h"
#include "broker/server/config/config_steps.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"

#define UNKNOWN_KEYS_NAMED 20
#define UNKNOWN_KEYS_COMPARED 200
#define OTHER_KEYS_MAX 2000
#define LIST_BYTES_MAX 1500 /* of one warning, which must fit a log line */

static const char *const source_names[] = {
    [SRV_FROM_DEFAULT] = "default",
    [SRV_FROM_FILE] = "file",
    [SRV_FROM_ENVIRONMENT] = "environment",
    [SRV_FROM_FLAG] = "flag",
};

const char *srv_config_source_name(enum srv_config_source source)
{
    return (unsigned)source <= SRV_FROM_FLAG ? source_names[source] : "?";
}

void srv_config_init(struct srv_config *c)
{
    size_t n = meta_settings_count();
    *c = (struct srv_config){0};
    c->values = kb_new_array(struct srv_config_value, n);
    c->v1_values = kb_new_array(struct srv_config_value, n);
}

/* Takes the strings of next. */
static void value_replace(struct srv_config_value *v, struct srv_config_value next)
{
    (void)kb_free(v->text);
    (void)kb_free(v->where);
    (void)kb_free(v->written);
    (void)kb_free(v->provider_error);
    *v = next;
}

static void value_release(struct srv_config_value *v)
{
    value_replace(v, (struct srv_config_value){0});
}

static void strings_free(char **list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        (void)kb_free(list[i]);
    (void)kb_free(list);
}

void srv_config_release(struct srv_config *c)
{
    for (size_t i = 0; i < meta_settings_count() && c->values != NULL; i++) {
        value_release(&c->values[i]);
        value_release(&c->v1_values[i]);
    }
    srv_config_release_tls(c);
    (void)node_sasl_unref(c->sasl);
    (void)kb_free(c->v1_values);
    (void)kb_free(c->values);
    (void)kb_free(c->file);
    (void)kb_free(c->files_read);
    strings_free(c->log_dirs, c->log_dirs_count);
    for (size_t i = 0; c->environment != NULL && c->environment[i] != NULL; i++)
        (void)kb_free(c->environment[i]);
    (void)kb_free(c->environment);
    srv_config_release_hidden(c);
    for (size_t i = 0; i < c->others_count; i++) {
        (void)kb_free(c->others[i].key);
        value_release(&c->others[i].value);
    }
    (void)kb_free(c->others);
    for (size_t i = 0; i < c->topics_count; i++) {
        (void)kb_free(c->topics[i].name);
        (void)kb_free(c->topics[i].cleanup_policy);
    }
    (void)kb_free(c->topics);
    strings_free(c->errors, c->errors_count);
    strings_free(c->warnings, c->warnings_count);
    strings_free(c->notices, c->notices_count);
    for (size_t i = 0; i < c->listeners_count; i++) {
        (void)kb_free(c->listeners[i].name);
        (void)kb_free(c->listeners[i].host);
        (void)kb_free(c->listeners[i].advertised_host);
    }
    (void)kb_free(c->listeners);
    for (size_t i = 0; i < c->voters_count; i++)
        (void)kb_free(c->voters[i].host);
    (void)kb_free(c->voters);
    for (size_t i = 0; i < c->witnesses_count; i++)
        (void)kb_free(c->witnesses[i].host);
    (void)kb_free(c->witnesses);
    *c = (struct srv_config){0};
}

/* ---- problems ---- */

/* Bytes outside printable ASCII are escaped: they could control the terminal, and an invisible
 * character is often the cause of the problem. Double quotes are replaced by `quote`. */
static char *sentence(const struct srv_config *c, char quote, const char *format, va_list args)
{
    va_list copy;
    va_copy(copy, args);
    int size = vsnprintf(NULL, 0, format, copy);
    va_end(copy);
    KB_ASSERT(size >= 0);
    char *raw = kb_alloc((size_t)size + 1);
    (void)vsnprintf(raw, (size_t)size + 1, format, args);
    char *text = srv_config_redact(c, format, raw);
    (void)kb_free(raw);
    struct kb_buf safe = {0};
    for (const char *at = text; *at != '\0'; at++) {
        unsigned char byte = (unsigned char)*at;
        if (byte < ' ' || byte > '~')
            kb_buf_printf(&safe, "\\x%02x", byte);
        else
            kb_buf_append(&safe, byte == '"' ? &quote : at, 1);
    }
    (void)kb_free(text);
    text = kb_strndup((const char *)safe.data, safe.size);
    kb_buf_release(&safe);
    return text;
}

void srv_config_error(struct srv_config *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    kb_array_reserve(c->errors, c->errors_count, c->errors_capacity);
    c->errors[c->errors_count++] = sentence(c, '"', format, args);
    va_end(args);
}

void srv_config_warn(struct srv_config *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    kb_array_reserve(c->warnings, c->warnings_count, c->warnings_capacity);
    c->warnings[c->warnings_count++] = sentence(c, '\'', format, args); /* a quoted log field */
    va_end(args);
}

void srv_config_notice(struct srv_config *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char *text = sentence(c, '\'', format, args);
    va_end(args);
    kb_array_reserve(c->warnings, c->warnings_count, c->warnings_capacity);
    c->warnings[c->warnings_count++] = kb_strdup(text);
    kb_array_reserve(c->notices, c->notices_count, c->notices_capacity);
    c->notices[c->notices_count++] = text;
}

/* ---- values ---- */

static struct srv_config_value *find_other(const struct srv_config *c, const char *key)
{
    for (size_t i = 0; i < c->others_count; i++) {
        if (strcmp(c->others[i].key, key) == 0)
            return &c->others[i].value;
    }
    return NULL;
}

const struct srv_config_value *srv_config_other(const struct srv_config *c, const char *key)
{
    return find_other(c, key);
}

static struct srv_config_value *add_other(struct srv_config *c, const char *key)
{
    struct srv_config_value *v = find_other(c, key);
    if (v != NULL || c->others_count > OTHER_KEYS_MAX)
        return v;
    if (c->others_count == OTHER_KEYS_MAX)
        srv_config_error(c, "more than %d keys without effect are set. Remove them",
                         OTHER_KEYS_MAX);
    kb_array_reserve(c->others, c->others_count, c->others_capacity);
    c->others[c->others_count] = (struct srv_other_setting){.key = kb_strdup(key)};
    return &c->others[c->others_count++].value;
}

static bool asks_for_security(const char *value)
{
    return strstr(value, ":SSL") != NULL || strstr(value, "SSL://") != NULL ||
           strstr(value, "SASL_") != NULL || strstr(value, "Authorizer") != NULL;
}

/* Ignoring a misspelt key must not open a secured listener or split a cluster. */
static bool is_harmful_typo(const char *nearest, const char *value)
{
    if (srv_is_choice("controller.quorum.voters|controller.quorum.bootstrap.servers", nearest,
                      strlen(nearest)))
        return strchr(value, ',') != NULL;
    return srv_is_choice("listeners|advertised.listeners|listener.security.protocol.map|authorizer."
                         "class.name",
                         nearest, strlen(nearest)) &&
           asks_for_security(value);
}

bool srv_key_is_known(const char *key)
{
    return meta_setting_index(key) >= 0 || srv_refused_key_find(key) != NULL ||
           srv_ignored_key_find(key) != NULL;
}

void srv_config_note_unknown(struct srv_config *c, const char *key, const char *value,
                             const char *where, bool may_be_secret)
{
    if (++c->unknown_count > UNKNOWN_KEYS_COMPARED) /* the search for similar names is slow */
        return;
    const char *nearest = srv_key_nearest(key);
    const char *suggestion = nearest != NULL ? nearest : srv_key_with_one_more_word(key);
    bool harmful = suggestion != NULL && is_harmful_typo(suggestion, value);
    if (harmful && nearest != NULL)
        srv_config_error(
            c,
            "%s: unknown key %s looks like %s, which is not safe to ignore. Correct or remove it",
            where, key, nearest);
    else if (harmful) /* earlier releases started with it */
        srv_config_notice(c, "%s: unknown key %s is ignored. Did you mean %s?", where, key,
                          suggestion);
    else if (c->unknown_count > UNKNOWN_KEYS_NAMED)
        return;
    else if (suggestion != NULL)
        srv_config_warn(c, "%s: unknown key %s is ignored. Did you mean %s?", where, key,
                        suggestion);
    else if (may_be_secret)
        srv_config_warn(
            c,
            "%s: this line has no known key and is ignored. It is not shown, in case it "
            "is part of a secret. To continue a value, end its line with a backslash",
            where);
    else
        srv_config_warn(c, "%s: unknown key %s is ignored", where, key);
}

/* The order of variables is arbitrary, so two that disagree are always reported. */
static void note_conflict(struct srv_config *c, const char *key,
                          const struct srv_config_value *winner,
                          const struct srv_config_value *loser)
{
    if (winner->source != SRV_FROM_ENVIRONMENT || loser->source != SRV_FROM_ENVIRONMENT ||
        strcmp(winner->text, loser->text) == 0)
        return;
    if (asks_for_security(loser->text))
        srv_config_error(c, "%s and %s set %s to different values. Remove one", winner->where,
                         loser->where, key);
    else
        srv_config_warn(c, "%s and %s set %s to different values; the first is used", winner->where,
                        loser->where, key);
}

/* Every value of every source passes through here. */
static void store(struct srv_config *c, const char *key, const char *value,
                  enum srv_config_source source, const char *where, bool v2)
{
    struct srv_config_value *v = NULL;
    int index = meta_setting_index(key);
    if (index >= 0)
        v = &c->values[index];
    else if (srv_key_is_known(key))
        v = add_other(c, key);
    else
        srv_config_note_unknown(c, key, value, where, false);
    if (v == NULL)
        return;
    if (!srv_key_is_secret(key))
        srv_config_hide_joined_secret(c, value);
    /* A broker with only these keys has always listened on localhost alone. */
    c->anything_set = c->anything_set || (index >= 0 && !srv_key_counts_threads(key));
    struct srv_config_value next = {srv_trimmed(value, strlen(value)), source, kb_strdup(where),
                                    v2};
    bool wins = source > v->source || (source == v->source && (v->v2 || !v2));
    note_conflict(c, key, wins ? &next : v, wins ? v : &next);
    if (wins)
        value_replace(v, next);
    else
        value_release(&next);
}

void srv_config_set(struct srv_config *c, const char *key, const char *value,
                    enum srv_config_source source, const char *where)
{
    int index = meta_setting_index(key);
    if (index >= 0 && source >= c->v1_values[index].source)
        value_replace(&c->v1_values[index],
                      (struct srv_config_value){kb_strdup(value), source, kb_strdup(where), false});
    store(c, key, value, source, where, false);
}

void srv_config_set_v2(struct srv_config *c, const char *key, const char *value,
                       enum srv_config_source source, const char *where)
{
    store(c, key, value, source, where, true);
}

static int index_of(const char *key)
{
    int index = meta_setting_index(key);
    KB_ASSERT(index >= 0);
    return index;
}

void srv_config_derive(struct srv_config *c, const char *key, const char *value)
{
    value_replace(&c->values[index_of(key)],
                  (struct srv_config_value){.text = value != NULL ? kb_strdup(value) : NULL});
}

void srv_config_derive_int(struct srv_config *c, const char *key, int64_t value)
{
    value_replace(&c->values[index_of(key)],
                  (struct srv_config_value){.text = kb_asprintf("%lld", (long long)value)});
}

const struct srv_config_value *srv_config_value(const struct srv_config *c, const char *key)
{
    return &c->values[index_of(key)];
}

bool srv_config_has(const struct srv_config *c, const char *key)
{
    const char *text = c->values[index_of(key)].text;
    return text != NULL && *text != '\0';
}

const char *srv_config_text(const struct srv_config *c, const char *key)
{
    int index = index_of(key);
    const char *text = c->values[index].text;
    return text != NULL ? text : meta_setting_at((size_t)index).info.default_value;
}

bool srv_config_is_set(const struct srv_config *c, const char *key)
{
    return c->values[index_of(key)].source != SRV_FROM_DEFAULT;
}

int64_t srv_config_int(const struct srv_config *c, const char *key)
{
    const char *text = srv_config_text(c, key);
    return text != NULL ? strtoll(text, NULL, 10) : 0;
}

bool srv_config_bool(const struct srv_config *c, const char *key)
{
    const char *text = srv_config_text(c, key);
    return text != NULL && strcasecmp(text, "true") == 0;
}

void srv_config_explain_source(const struct srv_config *c, const char *key, struct kb_buf *to)
{
    const struct srv_config_value *v = &c->values[index_of(key)];
    if (v->source == SRV_FROM_DEFAULT)
        kb_buf_append_str(to, "default");
    else
        kb_buf_printf(to, "%s %s", srv_config_source_name(v->source), v->where);
    kb_buf_append(to, "", 1);
    to->size--;
}

/* ---- the pipeline ---- */

static void warn_of_unused_keys(struct srv_config *c)
{
    struct kb_buf list = {0};
    size_t without_listener = 0;
    if (c->unknown_count > UNKNOWN_KEYS_NAMED)
        srv_config_warn(c, "%zu more unknown keys are ignored",
                        c->unknown_count - UNKNOWN_KEYS_NAMED);
    for (size_t i = 0; i < c->others_count; i++) {
        const char *name = c->others[i].key;
        bool no_listener = !c->others[i].used && srv_config_lacks_listener_of(c, name);
        if (no_listener && without_listener++ < UNKNOWN_KEYS_NAMED)
            srv_config_warn(c,
                            "%s: %.200s is ignored, because this node has no listener of that name",
                            c->others[i].value.where, name);
        bool named = no_listener && without_listener <= UNKNOWN_KEYS_NAMED;
        if (!c->others[i].used && !named)
            kb_buf_printf(&list, "%s%.200s", list.size > 0 ? ", " : "", name);
        if (list.size > LIST_BYTES_MAX || (list.size > 0 && i + 1 == c->others_count)) {
            srv_config_warn(c, "these Kafka keys have no effect here: %s", (const char *)list.data);
            list.size = 0;
        }
    }
    kb_buf_release(&list);
}

bool srv_config_rack_aware_fetch(const struct srv_config *c)
{
    const char *name = srv_config_text(c, "replica.selector.class");
    return name != NULL &&
           strcmp(name, "org.apache.kafka.common.replica.RackAwareReplicaSelector") == 0;
}

static void check_replica_selector(struct srv_config *c)
{
    if (srv_config_has(c, "replica.selector.class") && !srv_config_rack_aware_fetch(c))
        srv_config_warn(c, "replica.selector.class is not Kafka's RackAwareReplicaSelector, so "
                           "consumers fetch from the leader");
}

/* Each group of steps needs valid results from the groups before it. */
static void check_and_derive(struct srv_config *c)
{
    srv_config_finish_threads(c);
    srv_config_check_values(c);
    if (c->errors_count > 0)
        return;
    srv_config_finish_directory(c);
    srv_config_keep_literal_cluster_id(c);
    srv_config_keep_v1_retention(c);
    srv_config_finish_limits(c);
    srv_config_check_combinations(c);
    srv_config_finish_topics(c);
    srv_config_check_refused(c);
    srv_config_check_authorizer(c);
    check_replica_selector(c);
    size_t errors = c->errors_count;
    srv_config_finish_node(c);
    if (c->errors_count == errors)
        srv_config_finish_listeners(c);
    if (c->errors_count > errors)
        return;
    srv_config_check_protocols(c);
    srv_config_choose_inter_broker(c);
    if (c->errors_count == errors)
        srv_config_finish_tls(c);
    srv_config_finish_sasl(c);
    srv_config_finish_http(c);
    srv_config_check_bucket(c);
    srv_config_check_topology(c);
    srv_config_keep_v1_identity(c);
    warn_of_unused_keys(c);
}

void srv_config_run_steps(struct srv_config *c)
{
    srv_config_expand(c);
    check_and_derive(c);
    srv_config_report_placeholders(c);
}

void srv_config_finish(struct srv_config *c)
{
    srv_config_choose_escapes(c);
    srv_config_run_steps(c);
}
