/* Compatibility levels and modes. */
#include <ctype.h>

#include "broker/admin/registry/registry.h"
#include "proto/cluster/unpack.h"

static const struct cli_schema_level levels[] = {
    {"BACKWARD", SCH_BACKWARD, false},
    {"BACKWARD_TRANSITIVE", SCH_BACKWARD, true},
    {"FORWARD", SCH_FORWARD, false},
    {"FORWARD_TRANSITIVE", SCH_FORWARD, true},
    {"FULL", SCH_FULL, false},
    {"FULL_TRANSITIVE", SCH_FULL, true},
    {"NONE", 0, false},
};

const struct cli_schema_level *cli_registry_level_named(struct cli_registry *r, const char *name)
{
    for (size_t i = 0; i < sizeof(levels) / sizeof(levels[0]); i++) {
        if (strcasecmp(name, levels[i].name) == 0)
            return &levels[i];
    }
    return cli_registry_refuse(r, KC_REGISTRY_INVALID_CONFIG,
                               "Invalid compatibility level '%s'. Use NONE, BACKWARD, FORWARD, "
                               "FULL, BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE or FULL_TRANSITIVE",
                               name);
}

static void override(json_t *config, const char *text)
{
    json_auto_t *own = cli_registry_object(text);
    for (void *at = json_object_iter(own); at != NULL; at = json_object_iter_next(own, at)) {
        if (!json_is_null(json_object_iter_value(at)))
            (void)json_object_set(config, json_object_iter_key(at), json_object_iter_value(at));
    }
}

json_t *cli_registry_config(const Kvorum__RegistrySettings *s)
{
    json_t *config = json_pack("{s:s}", "compatibilityLevel", levels[0].name);
    override(config, s->global_config);
    override(config, s->config);
    return config;
}

const char *cli_registry_level(struct cli_registry *r, const Kvorum__RegistrySettings *s)
{
    json_auto_t *config = cli_registry_config(s);
    return kb_arena_printf(r->arena, "%s", cli_json_text(config, "compatibilityLevel"));
}

const char *cli_registry_mode(const Kvorum__RegistrySettings *s)
{
    const char *global = s->global_mode != NULL ? s->global_mode : "READWRITE";
    return s->mode == NULL || strcmp(global, "READONLY_OVERRIDE") == 0 ? global : s->mode;
}

const Kvorum__RegistrySettings *cli_registry_configure(struct cli_registry *r,
                                                       struct cli_registry_change change)
{
    Kvorum__RegistryRequest request = KVORUM__REGISTRY_REQUEST__INIT;
    Kvorum__RegistryConfigure configure = KVORUM__REGISTRY_CONFIGURE__INIT;
    configure.subject = kc_str(change.subject);
    configure.config = kc_str(change.config);
    configure.mode = change.mode != NULL ? kb_strdup(change.mode) : NULL;
    for (char *at = configure.mode; at != NULL && *at != '\0'; at++)
        *at = (char)toupper((unsigned char)*at);
    configure.has_force = configure.force = change.force;
    request.kind_case = KVORUM__REGISTRY_REQUEST__KIND_CONFIGURE;
    request.configure = &configure;
    const Kvorum__RegistryResponse *response = cli_registry_send(r, &request);
    (void)kb_free(configure.mode);
    return response != NULL ? response->settings : NULL;
}
