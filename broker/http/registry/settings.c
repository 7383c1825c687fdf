/* The routes under /config and /mode. */
#include "broker/http/registry/private.h"

#define SETTINGS                                                                                   \
    "This registry has \"compatibility\" and the booleans \"normalize\" and "                      \
    "\"validateNewSchemas\""

enum { NO_CONFIG = 40408, NO_MODE = 40409 };

static const Kvorum__RegistrySettings *configure(struct http_rest *q, const char *config,
                                                 const char *mode)
{
    return cli_registry_configure(
        q->registry,
        (struct cli_registry_change){q->subject, config, mode, http_rest_flag(q, "force")});
}

/* In these two, `missing` is the error for a subject without a setting of its own, or 0. */
static json_t *config_json(struct http_rest *q, const Kvorum__RegistrySettings *s, int missing)
{
    if (s != NULL && q->subject != NULL && s->config == NULL && missing != 0)
        return cli_registry_refuse(
            q->registry, missing, "Subject '%s' has no compatibility level of its own", q->subject);
    return s != NULL ? cli_registry_config(s) : NULL;
}

static json_t *mode_json(struct http_rest *q, const Kvorum__RegistrySettings *s, int missing)
{
    if (s != NULL && q->subject != NULL && s->mode == NULL && missing != 0)
        return cli_registry_refuse(q->registry, missing, "Subject '%s' has no mode of its own",
                                   q->subject);
    return s != NULL ? json_pack("{s:o}", "mode", cli_text_json(cli_registry_mode(s))) : NULL;
}

json_t *http_rest_get_config(struct http_rest *q)
{
    return config_json(q, configure(q, NULL, NULL),
                       http_rest_flag(q, "defaultToGlobal") ? 0 : NO_CONFIG);
}

json_t *http_rest_delete_config(struct http_rest *q)
{
    return config_json(q, configure(q, "", NULL), KC_REGISTRY_NO_SUBJECT);
}

/* Returns config, or NULL. A setting that would have no effect is refused. */
static json_t *read_setting(struct http_rest *q, const char *key, json_t *config)
{
    json_t *value = json_object_get(q->body, key);
    const char *text = cli_json_text(q->body, key);
    if (json_is_null(value))
        return config;
    if (strcmp(key, "compatibility") == 0 || strcmp(key, "compatibilityLevel") == 0) {
        const struct cli_schema_level *level = cli_registry_level_named(q->registry, text);
        if (level == NULL)
            return NULL;
        /* A client may send back what it has read, together with the new level. */
        if (strcmp(key, "compatibility") == 0 || *cli_json_text(q->body, "compatibility") == '\0')
            (void)json_object_set_new(config, "compatibilityLevel", json_string(level->name));
    } else if ((strcmp(key, "normalize") == 0 || strcmp(key, "validateNewSchemas") == 0) &&
               json_is_boolean(value)) {
        (void)json_object_set(config, key, value);
    } else if (json_is_true(value) || *text != '\0' || json_object_size(value) > 0) {
        return cli_registry_refuse(q->registry, KC_REGISTRY_INVALID_CONFIG,
                                   "Cannot set \"%s\". " SETTINGS, key);
    }
    return config;
}

json_t *http_rest_put_config(struct http_rest *q)
{
    json_auto_t *config = json_object();
    bool valid = true;
    for (void *at = json_object_iter(q->body); valid && at != NULL;
         at = json_object_iter_next(q->body, at))
        valid = read_setting(q, json_object_iter_key(at), config) != NULL;
    if (valid && json_object_size(config) == 0)
        valid = cli_registry_refuse(q->registry, KC_REGISTRY_INVALID_CONFIG,
                                    "The request sets nothing. " SETTINGS) != NULL;
    valid = valid && configure(q, http_rest_object_text(q, config), NULL) != NULL;
    return valid ? json_incref(q->body) : NULL;
}

json_t *http_rest_get_mode(struct http_rest *q)
{
    return mode_json(q, configure(q, NULL, NULL),
                     http_rest_flag(q, "defaultToGlobal") ? 0 : NO_MODE);
}

json_t *http_rest_delete_mode(struct http_rest *q)
{
    return mode_json(q, configure(q, NULL, ""), KC_REGISTRY_NO_SUBJECT);
}

json_t *http_rest_put_mode(struct http_rest *q)
{
    const char *mode = cli_json_text(q->body, "mode");
    if (*mode == '\0')
        return cli_registry_refuse(q->registry, KC_REGISTRY_INVALID_MODE,
                                   "Invalid mode. Set \"mode\" to READWRITE, READONLY or IMPORT");
    return configure(q, NULL, mode) != NULL ? json_pack("{s:s}", "mode", mode) : NULL;
}
