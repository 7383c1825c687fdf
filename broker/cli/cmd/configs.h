#ifndef CLI_CONFIGS_H
#define CLI_CONFIGS_H

/* The config requests of `kvorum config` and kafka-configs. Functions that return an int print
 * their error and return the exit code. */

#include "broker/admin/report/client_text.h"

/* Kafka's resource types. */
enum {
    CLI_CONFIG_TOPIC = 2,
    CLI_CONFIG_BROKER = 4,
    CLI_CONFIG_LOGGER = 8,
    CLI_CONFIG_CLIENT_METRICS = 16,
    CLI_CONFIG_GROUP = 32
};

struct cli_config_resource {
    int8_t type;
    const char *name; /* borrowed; the broker "all" stands for the defaults of all brokers */
    int32_t node_id;  /* the broker to ask, or CLI_ANY_NODE */
    /* For a change, instead of the name: an object whose keys are topics. The value of each one
     * that refuses becomes its exit code. */
    json_t *topics;
};

/* Read a kind and a name from the command's operands, starting at this index. */
int cli_config_read_resource(struct cli_client *c, size_t at, bool to_change,
                             struct cli_config_resource *ret);
/* All configs of a resource, in the arena. With details: also synonyms and documentation. */
int cli_configs_describe(struct cli_client *c, struct kb_arena *arena,
                         const struct cli_config_resource *resource, bool details,
                         const struct kw_describe_configs_response_result **ret);
/* The same, with the defaults of the keys that a broker describes only while they are set. */
int cli_configs_with_unset(struct cli_client *c, struct kb_arena *arena,
                           const struct cli_config_resource *resource, bool details,
                           const struct kw_describe_configs_response_result **ret);
/* Sort them by name, in place. */
void cli_configs_sort(const struct kw_describe_configs_response_result *all);
/* Set each entry "NAME=VALUE" and remove each entry "NAME", in one request. */
int cli_configs_change(struct cli_client *c, struct kb_arena *arena,
                       const struct cli_config_resource *target, const char *const *entries,
                       size_t count);
/* The same request, but the cluster only checks it. */
int cli_configs_validate(struct cli_client *c, struct kb_arena *arena,
                         const struct cli_config_resource *target, const char *const *entries,
                         size_t count);
/* A static name such as "DYNAMIC_TOPIC_CONFIG". */
const char *cli_config_source_name(int8_t source);
/* A static name such as "long". */
const char *cli_config_type_name(int8_t type);
json_t *cli_config_json(const struct kw_describe_configs_response_config *w);
bool cli_config_is_default(const struct kw_describe_configs_response_config *w);

#endif
