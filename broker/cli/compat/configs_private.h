#ifndef CLI_COMPAT_CONFIGS_PRIVATE_H
#define CLI_COMPAT_CONFIGS_PRIVATE_H

/* kafka-configs: configs_flags.c translates the command line. configs.c runs it for resources that
 * have configs, and configs_quotas.c for those that have quotas and credentials. */

#include "broker/cli/cmd/configs.h"
#include "broker/cli/compat/private.h"

enum { COMPAT_CONFIGS_ALTER = 1, COMPAT_CONFIGS_DESCRIBE = 2, COMPAT_ENTITIES_MAX = 2 };

struct compat_entity_type {
    const char *name;       /* for --entity-type */
    const char *flag;       /* the flag that names one */
    const char *defaults;   /* the flag that names the default; NULL if there is no default */
    int8_t resource;        /* CLI_CONFIG_…; 0 for the types that have quotas */
    const char *quota_type; /* in quota requests */
};
struct compat_entity {
    const struct compat_entity_type *type;
    const char *name; /* borrowed; "" for the default, NULL for all */
};
struct compat_configs_command {
    struct compat_entity entities[COMPAT_ENTITIES_MAX]; /* two: a user and a client */
    size_t entities_count;
    json_t *added;   /* key -> text */
    json_t *deleted; /* key -> null */
};

extern const struct compat_flag compat_configs_flags[];

/* Does no I/O but error messages, so it leaves --add-config-file to compat_configs_read_file.
 * Release the command after a failure too. */
bool compat_configs_translate(const struct compat_line *line, struct compat_configs_command *ret);
bool compat_configs_read_file(const char *path, struct compat_configs_command *command);
void compat_configs_release(struct compat_configs_command *command);

int compat_quotas_describe(struct cli_client *c, struct kb_arena *arena,
                           const struct compat_configs_command *command);
int compat_quotas_alter(struct cli_client *c, struct kb_arena *arena,
                        const struct compat_configs_command *command);

#endif
