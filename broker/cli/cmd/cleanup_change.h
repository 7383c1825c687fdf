#ifndef CLI_CLEANUP_CHANGE_H
#define CLI_CLEANUP_CHANGE_H

/* In which ways a config change makes a topic keep fewer records. Sends no request. */

#include "broker/cli/cmd/configs.h"

/* Entries are "NAME=VALUE" to set and "NAME" to remove. Everything is borrowed. */
struct cli_config_change {
    struct cli_config_resource target; /* the name of a topic is not used */
    const char *const *entries;
    size_t count;
};

struct cli_cleanup_change {
    int64_t retention_ms;    /* the new limit if it is lower, otherwise -1 */
    int64_t retention_bytes; /* likewise */
    bool compacts;           /* compaction starts, or reaches newer records */
    bool drops_remote;       /* tiering ends */
    bool drops_tombstones;   /* compaction removes them sooner */
    bool releases;           /* the delivery delay gets shorter */
};

enum { CLI_CLEANUP_KEYS = 7 };
/* The topic keys that cli_cleanup_change_add reads. */
void cli_cleanup_keys(struct kw_str ret[CLI_CLEANUP_KEYS]);
/* Returns the index-th sentence on what the change may delete besides records, or NULL after the
 * last one. The text is static. */
const char *cli_config_change_other_loss(const struct cli_config_change *change, size_t index);
/* False if the change deletes no records, whatever the present configs are. */
bool cli_config_change_may_delete(const struct cli_config_change *change);
/* topic is one broker's description, with synonyms. Brokers can have different defaults, and any
 * may come to lead, so *sum keeps the strictest result. */
void cli_cleanup_change_add(const struct cli_config_change *change,
                            const struct kw_describe_configs_response_result *topic,
                            struct cli_cleanup_change *sum);

#endif
