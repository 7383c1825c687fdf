#include "proto/client/settings.h"

#include <jansson.h>

#include "proto/base/properties.h"
#include "proto/client/keys.h"

#define PROTOCOL "security.protocol"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

enum { IGNORED_SHOWN_MAX = 3 };

void kcl_settings_init(struct kcl_settings *s)
{
    *s = (struct kcl_settings){.properties = json_object(), .mechanism = KS_MECHANISMS};
}

void kcl_settings_release(struct kcl_settings *s)
{
    json_decref(s->properties);
    ks_jaas_release(&s->jaas);
}

void kcl_settings_set(struct kcl_settings *s, const char *key, const char *value)
{
    if (value != NULL)
        (void)json_object_set_new_nocheck(s->properties, key, json_string_nocheck(value));
    else
        (void)json_object_del(s->properties, key);
}

static int on_property(void *arg, const char *key, const char *value, unsigned line)
{
    kcl_settings_set(arg, key, value);
    return 0;
}

char *kcl_settings_parse(struct kcl_settings *s, struct kb_view text)
{
    unsigned line = 0;
    if (text.size > 0 && memchr(text.data, '\0', text.size) != NULL)
        return kb_strdup("it is UTF-16 or binary. Save it as UTF-8 text");
    (void)ks_skip_prefix(&text, BYTE_ORDER_MARK);
    if (kb_properties_parse((const char *)text.data, text.size, on_property, s, &line) != 0)
        return kb_asprintf("line %u has a malformed \\u escape. Write a backslash as \\\\", line);
    return NULL;
}

char *kcl_settings_set_token(struct kcl_settings *s, struct kb_view text)
{
    size_t end = 0;
    (void)ks_skip_prefix(&text, BYTE_ORDER_MARK);
    while (text.size > 0 && text.data[0] == ' ')
        text = kb_view_of(text.data + 1, text.size - 1);
    while (text.size > 0 && text.data[text.size - 1] <= ' ')
        text.size--;
    while (end < text.size && text.data[end] > ' ' && text.data[end] <= '~')
        end++;
    if (text.size == 0 || end < text.size)
        return kb_strdup("expected a token as one line of ASCII text");
    (void)json_object_set_new(s->properties, KCL_TOKEN_KEY,
                              json_stringn((const char *)text.data, text.size));
    return NULL;
}

static bool is_set(const struct kcl_settings *s, const char *key)
{
    return key != NULL && json_string_length(json_object_get(s->properties, key)) > 0;
}

static bool applies(const struct kcl_settings *s, const struct kcl_alias *a)
{
    return is_set(s, a->name) && !is_set(s, a->key) && !is_set(s, a->rival);
}

const char *kcl_settings_lookup(const void *settings, const char *key)
{
    const struct kcl_settings *s = settings;
    for (const struct kcl_alias *a = kcl_aliases; a->name != NULL; a++) {
        if (strcmp(a->key, key) == 0 && applies(s, a))
            key = a->name;
    }
    return json_string_value(json_object_get(s->properties, key));
}

const char *kcl_settings_get(const struct kcl_settings *s, const char *key)
{
    const char *value = kcl_settings_lookup(s, key);
    return value != NULL && *value != '\0' ? value : NULL;
}

const char *kcl_settings_option(const struct kcl_settings *s, const char *key, const char *option)
{
    const char *value = kcl_settings_get(s, key);
    return value == NULL && s->jaas.entries != NULL ? ks_jaas_option(s->jaas.entries, option)
                                                    : value;
}

const char *kcl_settings_user(const struct kcl_settings *s)
{
    bool has_user = kcl_settings_have_sasl(s) && s->mechanism != KS_OAUTHBEARER;
    return has_user ? kcl_settings_option(s, "sasl.username", "username") : NULL;
}

const char *kcl_settings_secret(const struct kcl_settings *s)
{
    return s->mechanism == KS_OAUTHBEARER ? kcl_settings_get(s, KCL_TOKEN_KEY)
                                          : kcl_settings_option(s, "sasl.password", "password");
}

static bool protocol_is(const struct kcl_settings *s, const char *name)
{
    const char *protocol = s != NULL ? kcl_settings_get(s, PROTOCOL) : NULL;
    return protocol != NULL && strcasecmp(protocol, name) == 0;
}

bool kcl_settings_have_tls(const struct kcl_settings *s)
{
    return protocol_is(s, "SSL") || protocol_is(s, "SASL_SSL");
}

bool kcl_settings_have_sasl(const struct kcl_settings *s)
{
    return protocol_is(s, "SASL_PLAINTEXT") || protocol_is(s, "SASL_SSL");
}

/* A guess could send a password without the encryption that was meant. */
char *kcl_settings_check_protocol(const struct kcl_settings *s)
{
    if (kcl_settings_have_tls(s) || kcl_settings_have_sasl(s) || protocol_is(s, "PLAINTEXT"))
        return NULL;
    for (void *it = json_object_iter(s->properties); it != NULL;
         it = json_object_iter_next(s->properties, it)) {
        const char *key = json_object_iter_key(it);
        if (kcl_settings_get(s, key) != NULL &&
            (strcmp(key, PROTOCOL) == 0 || strncmp(key, "ssl.", 4) == 0 ||
             strncmp(key, "sasl.", 5) == 0))
            return kb_strdup("set " PROTOCOL " to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    }
    return NULL;
}

char *kcl_settings_read_sasl(struct kcl_settings *s)
{
    const char *name = kcl_settings_get(s, "sasl.mechanism");
    const char *jaas = kcl_settings_get(s, "sasl.jaas.config");
    if (name != NULL)
        s->mechanism = ks_mechanism_find(kb_view_str(name));
    else if (kcl_settings_get(s, KCL_TOKEN_KEY) != NULL ||
             kcl_settings_get(s, KCL_TOKEN_URL_KEY) != NULL)
        s->mechanism = KS_OAUTHBEARER;
    if (jaas == NULL)
        return NULL;
    if (!ks_jaas_parse(KS_JAAS_INLINE, kb_view_str(jaas), &s->jaas))
        return kb_asprintf("sasl.jaas.config: %s", s->jaas.error);
    if (s->jaas.entries->next != NULL)
        return kb_strdup("sasl.jaas.config must have exactly one login module");
    if (ks_jaas_is_true(s->jaas.entries, "tokenauth"))
        return kb_strdup("sasl.jaas.config: delegation tokens are not supported. Use a SCRAM user");
    return NULL;
}

char *kcl_settings_respell(const struct kcl_settings *s, char *why)
{
    for (const struct kcl_alias *a = kcl_aliases; why != NULL && a->name != NULL; a++) {
        const char *at = strstr(why, a->key);
        if (at == NULL || !applies(s, a))
            continue;
        char *text = kb_asprintf("%.*s%s%s", (int)(at - why), why, a->name, at + strlen(a->key));
        (void)kb_free(why);
        why = text;
    }
    return why;
}

char *kcl_settings_add_ignored(const struct kcl_settings *s, char *why)
{
    struct kb_buf text = {0};
    const char *prefixed = "";
    int shown = 0;
    if (why == NULL)
        return NULL;
    kb_buf_printf(&text, "%s", why);
    (void)kb_free(why);
    for (void *it = json_object_iter(s->properties); it != NULL && shown < IGNORED_SHOWN_MAX;
         it = json_object_iter_next(s->properties, it)) {
        const char *key = json_object_iter_key(it);
        const char *value = json_string_value(json_object_iter_value(it));
        const char *rest = kcl_key_without_prefix(key);
        if (rest == NULL || *value == '\0' || kcl_key_is_known(key, value))
            continue;
        if (kcl_key_is_known(rest, value)) {
            if (strncmp(key, prefixed, (size_t)(rest - key)) == 0)
                continue; /* one key stands for its prefix */
            prefixed = key;
        }
        kb_buf_printf(&text, "%s%.80s", shown++ > 0 ? ", " : ". These keys are ignored: ", key);
    }
    if (*prefixed != '\0')
        kb_buf_printf(&text, ". Remove the prefix from all keys that should apply");
    return (char *)text.data;
}
