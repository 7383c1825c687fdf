/* Settings of a single listener: listener.name.NAME.KEY. */
#include <ctype.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/mem.h"

/* The names of variables blur the difference between these separators. */
static int folded(char ch)
{
    return ch == '_' || ch == '-' ? '.' : tolower((unsigned char)ch);
}

static bool is_same_key(const char *a, const char *b)
{
    for (; *a != '\0' && folded(*a) == folded(*b); a++)
        b++;
    return *a == *b;
}

static bool has_prefix_of(const char *key, const char *listener)
{
    char *prefix = kb_asprintf("listener.name.%s.", listener);
    char *start = kb_strndup(key, strnlen(key, strlen(prefix)));
    bool same = is_same_key(start, prefix);
    (void)kb_free(start);
    (void)kb_free(prefix);
    return same;
}

bool srv_config_lacks_listener_of(const struct srv_config *c, const char *key)
{
    bool lacks = srv_starts_with(key, "listener.name.") && !has_prefix_of(key, "HTTP");
    for (size_t i = 0; lacks && i < c->listeners_count; i++)
        lacks = !has_prefix_of(key, c->listeners[i].name);
    return lacks;
}

const struct srv_config_value *srv_config_use_other(const struct srv_config *c, const char *key)
{
    const struct srv_config_value *found = NULL;
    for (size_t i = 0; i < c->others_count; i++) {
        struct srv_other_setting *other = &c->others[i];
        if (!is_same_key(other->key, key))
            continue;
        other->used = true;
        if (found == NULL || other->value.source >= found->source)
            found = &other->value;
    }
    return found;
}

const struct srv_config_value *srv_config_listener_value(const struct srv_config *c,
                                                         const char *listener, const char *key)
{
    char *prefixed = kb_asprintf("listener.name.%s.%s", listener, key);
    const struct srv_config_value *v = srv_config_use_other(c, prefixed);
    (void)kb_free(prefixed);
    return v;
}

const char *srv_config_listener_text(const struct srv_config *c, const char *listener,
                                     const char *key)
{
    const struct srv_config_value *v = srv_config_listener_value(c, listener, key);
    if (v == NULL && meta_setting_index(key) >= 0)
        return srv_config_text(c, key);
    if (v == NULL)
        v = srv_config_use_other(c, key);
    return v != NULL ? v->text : NULL;
}
