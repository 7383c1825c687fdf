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
