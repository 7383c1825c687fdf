/* Backslashes in variables. Kafka's images copy variables into a properties file, so its escapes
 * apply to them. Earlier releases of Kvorum took them as written, and such setups must keep their
 * passwords. So the escapes apply only where the settings cannot work as they are written. */
#include <ctype.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/mem.h"
#include "proto/base/properties.h"

typedef void value_fn(struct srv_config *c, const char *key, struct srv_config_value *v);

static bool has_backslash(const struct srv_config_value *v)
{
    return v->source == SRV_FROM_ENVIRONMENT && v->text != NULL && strchr(v->text, '\\') != NULL;
}

/* Returns how many variables have a backslash. fn may be NULL. */
static size_t each_variable(struct srv_config *c, value_fn *fn)
{
    size_t count = 0;
    size_t settings = meta_settings_count();
    for (size_t i = 0; i < settings + c->others_count; i++) {
        struct srv_config_value *v = i < settings ? &c->values[i] : &c->others[i - settings].value;
        if (!has_backslash(v))
            continue;
        count++;
        if (fn != NULL)
            fn(c, i < settings ? meta_setting_at(i).info.name : c->others[i - settings].key, v);
    }
    return count;
}

static void unescape(struct srv_config *c, const char *key, struct srv_config_value *v)
{
    char *text = kb_properties_unescape(v->text);
    if (text == NULL) /* malformed, so Kafka would not start with it */
        return;
    (void)kb_free(v->text);
    v->text = srv_trimmed(text, strlen(text));
    (void)kb_free(text);
}

/* As written, "User\:a" and "User:CN\=a" name nobody. */
static bool has_escaped_separator(const char *principals)
{
    const char *equals = strchr(principals, '=');
    return strstr(principals, "User\\:") != NULL || strstr(principals, "Role\\:") != NULL ||
           (equals != NULL && equals > principals && equals[-1] == '\\' &&
            memmem(principals, (size_t)(equals - principals), "CN\\", 3) == equals - 3);
}

/* As written, \\w or \\.example needs a backslash before a letter, which subjects do not have. */
static bool has_doubled_backslash(const char *rules)
{
    for (const char *at = strchr(rules, '\\'); at != NULL; at = strchr(at, '\\')) {
        size_t run = strspn(at, "\\");
        at += run;
        if (run == 2 && *at != '\0' &&
            (strchr("wdsWS", *at) != NULL || (*at == '.' && isalpha((unsigned char)at[1]))))
            return true;
    }
    return false;
}

bool srv_key_has_principal_rules(const char *key)
{
    return strstr(key, "principal.mapping.rules") != NULL ||
           strstr(key, "principal.to.local.rules") != NULL;
}

/* The values that are valid as written, but never match a client. */
static bool needs_escapes(const char *key, const char *text)
{
    return (strcmp(key, "super.users") == 0 && has_escaped_separator(text)) ||
           (srv_key_has_principal_rules(key) && has_doubled_backslash(text));
}

static void unescape_if_needed(struct srv_config *c, const char *key, struct srv_config_value *v)
{
    if (needs_escapes(key, v->text))
        unescape(c, key, v);
    else
        srv_config_warn(c,
                        "%s has a backslash and is used as written. Kafka's images would read it "
                        "as an escape. To get their reading, put the setting into a file",
                        v->where);
}

static void copy_value(struct srv_config_value *to, const struct srv_config_value *from)
{
    if (from->text != NULL)
        *to = (struct srv_config_value){kb_strdup(from->text), from->source, kb_strdup(from->where),
                                        from->v2};
}

/* The number of errors in a copy of the settings, after fn has changed its variables. */
static size_t count_errors(const struct srv_config *c, value_fn *fn)
{
    struct srv_config trial;
    srv_config_init(&trial);
    trial.host = c->host;
    trial.container = c->container;
    trial.anything_set = c->anything_set;
    trial.environment = c->environment;
    for (size_t i = 0; i < meta_settings_count(); i++) {
        copy_value(&trial.values[i], &c->values[i]);
        copy_value(&trial.v1_values[i], &c->v1_values[i]);
    }
    trial.others = kb_new_array(struct srv_other_setting, c->others_count);
    trial.others_count = trial.others_capacity = c->others_count;
    for (size_t i = 0; i < c->others_count; i++) {
        trial.others[i].key = kb_strdup(c->others[i].key);
        copy_value(&trial.others[i].value, &c->others[i].value);
    }
    (void)each_variable(&trial, fn);
    srv_config_run_steps(&trial);
    size_t errors = trial.errors_count;
    trial.environment = NULL; /* borrowed */
    srv_config_release(&trial);
    return errors;
}

void srv_config_apply_escapes(struct srv_config *c)
{
    (void)each_variable(c, unescape);
}

void srv_config_choose_escapes(struct srv_config *c)
{
    if (each_variable(c, NULL) == 0)
        return;
    size_t as_written = count_errors(c, unescape_if_needed);
    /* With equally many errors, Kafka's reading may have got further, and so tells more. */
    bool escapes = as_written > 0 && count_errors(c, unescape) <= as_written;
    (void)each_variable(c, escapes ? unescape : unescape_if_needed);
}
