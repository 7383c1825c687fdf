/* Replaces ${provider:path:key} in the node's own settings, and reports the placeholders that
 * remain. A remaining one is judged last, when it is known which keys have an effect. */
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "broker/server/config/providers.h"
#include "proto/base/mem.h"

/* Together they bound the time and memory that expansion takes. */
#define PLACEHOLDERS_MAX 10000
constexpr size_t EXPANDED_BYTES_MAX = (size_t)16 << 20;

struct expansion {
    struct srv_config *config;
    size_t placeholders;
    size_t bytes;
};

/* The next ${...}, and its size with the braces. NULL if there is none. */
static const char *next_placeholder(const char *text, size_t *ret_size)
{
    const char *start = strstr(text, "${");
    const char *end = start != NULL ? strchr(start, '}') : NULL;
    if (end == NULL)
        return NULL;
    *ret_size = (size_t)(end - start) + 1;
    return start;
}

/* ---- expansion ---- */

/* NULL unless a listed provider has the value. *ret_why is set if a listed provider fails. */
static char *resolve(struct expansion *e, const char *placeholder, size_t size, char **ret_why)
{
    char *inner = kb_strndup(placeholder + 2, size - 3);
    char *rest = inner;
    char *value = NULL;
    struct srv_reference r = {.provider = strsep(&rest, ":"), .path = ""};
    if (rest != NULL && srv_provider_is_listed(e->config, r.provider)) {
        if (strchr(rest, ':') != NULL)
            r.path = strsep(&rest, ":");
        r.key = rest;
        if (++e->placeholders > PLACEHOLDERS_MAX || e->bytes > EXPANDED_BYTES_MAX)
            *ret_why = kb_strdup("providers supply at most 10000 values and 16 MiB");
        else
            value = srv_provider_get(e->config, &r, ret_why);
    }
    e->bytes += value != NULL ? strlen(value) : 0;
    (void)kb_free(inner);
    return value;
}

/* Messages quote whole values, and single items of lists. A password is never split: a JAAS entry
 * has words that messages need. */
static void hide_value(struct srv_config *c, const char *key, const char *value, const char *mask)
{
    const char *item = NULL;
    size_t size = 0;
    if (srv_key_is_secret(key)) {
        srv_config_hide(c, value, mask);
        return;
    }
    while (srv_next_item(&value, &item, &size)) {
        char *text = kb_strndup(item, size);
        srv_config_hide(c, text, mask);
        (void)kb_free(text);
    }
}

/* As in Kafka, a replacement is not searched for placeholders again. */
static void expand_value(struct expansion *e, const char *key, struct srv_config_value *v)
{
    struct kb_buf result = {0};
    const char *at = v->text;
    const char *start = NULL;
    size_t size = 0;
    bool changed = false;
    for (; (start = next_placeholder(at, &size)) != NULL; at = start + size) {
        char *why = NULL;
        char *placeholder = kb_strndup(start, size);
        char *value = resolve(e, start, size, &why);
        kb_buf_append(&result, at, (size_t)(start - at));
        kb_buf_append_str(&result, value != NULL ? value : placeholder);
        if (value != NULL)
            hide_value(e->config, key, value, placeholder);
        else if (why != NULL && v->provider_error == NULL)
            v->provider_error = kb_asprintf("cannot expand %s: %s", placeholder, why);
        v->has_placeholder = v->has_placeholder || value == NULL;
        changed = changed || value != NULL;
        (void)kb_free(value);
        (void)kb_free(placeholder);
        (void)kb_free(why);
    }
    if (changed) {
        kb_buf_append_str(&result, at);
        v->written = v->text;
        v->text = srv_trimmed(result.size > 0 ? (const char *)result.data : "", result.size);
    }
    kb_buf_release(&result);
}

void srv_config_expand(struct srv_config *c)
{
    struct expansion e = {.config = c};
    srv_providers_check(c);
    for (size_t i = 0; i < meta_settings_count(); i++) {
        const char *key = meta_setting_at(i).info.name;
        if (c->values[i].text != NULL && strcmp(key, "config.providers") != 0)
            expand_value(&e, key, &c->values[i]);
        /* Version 1 kept its data under the name as it was written. */
        if (c->v1_values[i].text != NULL && !srv_starts_with(key, "log.dir"))
            expand_value(&e, key, &c->v1_values[i]);
    }
    for (size_t i = 0; i < c->others_count; i++) {
        if (!srv_starts_with(c->others[i].key, "config.providers."))
            expand_value(&e, c->others[i].key, &c->others[i].value);
    }
}

/* ---- placeholders that remain ---- */

static bool has_listener(const struct srv_config *c, bool (*test)(enum node_protocol))
{
    for (size_t i = 0; i < c->listeners_count; i++) {
        if (test(c->listeners[i].protocol))
            return true;
    }
    return false;
}

/* A wrong store, password or rule fails when it is loaded, so a start that succeeds does not need
 * the placeholder to be expanded. */
static bool is_checked_by_use(const char *key)
{
    return (strstr(key, "ssl.") != NULL && strstr(key, "sasl.") == NULL) ||
           strcmp(key, "certificate.password") == 0;
}

static bool is_overridden(const struct srv_config *c, const char *key)
{
    static const char *const pairs[][2] = {
        {"log.dir", "log.dirs"},
        {"host.name", "listeners"},
        {"host.name", "advertised.listeners"},
        {"advertised.host.name", "advertised.listeners"},
        {"kvorum.initial.controllers", "controller.quorum.voters"},
        {"controller.quorum.bootstrap.servers", "controller.quorum.voters"},
        {"controller.quorum.bootstrap.servers", "kvorum.initial.controllers"},
    };
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        if (strcmp(key, pairs[i][0]) == 0 && srv_config_has(c, pairs[i][1]))
            return true;
    }
    return false;
}

static bool has_effect(const struct srv_config *c, const char *key, bool failed)
{
    if (is_checked_by_use(key))
        return failed && (has_listener(c, node_protocol_has_tls) || c->http.listener.tls ||
                          c->http.registry.tls);
    if (strstr(key, "sasl.") != NULL || srv_key_is_secret(key) ||
        srv_is_choice("client.users|controller.user|inter.broker.user", key, strlen(key)))
        return has_listener(c, node_protocol_has_sasl);
    if (strcmp(key, "super.users") == 0)
        return srv_config_has(c, "authorizer.class.name");
    if (srv_starts_with(key, "kvorum.http."))
        return srv_config_has(c, "kvorum.http.listener") || c->http.registry.port != 0;
    return !is_overridden(c, key);
}

static bool is_one_placeholder(const char *text)
{
    size_t size = 0;
    return next_placeholder(text, &size) == text && text[size] == '\0';
}

static void report(struct srv_config *c, const char *key, const struct srv_config_value *v,
                   bool failed)
{
    bool secret = srv_key_is_secret(key);
    bool broken = v->provider_error != NULL;
    /* Passwords may contain any characters, and a principal rule refers to a group as ${name}. */
    bool may_be_text = secret ? !is_one_placeholder(v->text) : srv_key_has_principal_rules(key);
    if (!v->has_placeholder || (!broken && may_be_text))
        return;
    const char *why = broken ? v->provider_error
                             : "its ${...} placeholder is not expanded. Write the value itself, or "
                               "refer to a provider that config.providers lists";
    if (!has_effect(c, key, failed)) {
        if (!failed)
            srv_config_warn(c, "%s: %s: %s", v->where, key, why);
        return;
    }
    /* Earlier releases took the placeholder as text, and a node that ran that way keeps running.
     * Any text works as a password or a cluster id. But a password that a provider should have
     * supplied must not become the placeholder, which is no secret. */
    bool tolerated = !broken && (secret || strcmp(key, "cluster.id") == 0);
    if (!secret && c->log_dir != NULL && srv_directory_has_data(c->host, c->log_dir))
        tolerated = true;
    if (tolerated && !is_checked_by_use(key))
        srv_config_notice(c, "%s: %s is used as written: %s", v->where, key, why);
    else
        srv_config_error(c, "%s: %s: %s", v->where, key, why);
}

void srv_config_report_placeholders(struct srv_config *c)
{
    bool failed = c->errors_count > 0;
    for (size_t i = 0; i < meta_settings_count(); i++) {
        if (c->values[i].text != NULL)
            report(c, meta_setting_at(i).info.name, &c->values[i], failed);
    }
    for (size_t i = 0; i < c->others_count; i++) {
        if (c->others[i].used)
            report(c, c->others[i].key, &c->others[i].value, failed);
    }
}
