#ifndef CLI_LOCAL_RETENTION_H
#define CLI_LOCAL_RETENTION_H

/* Brokers accept local.retention.* for a topic without tiering, as Kafka does, and ignore it. So
 * they do with retention.* for a topic that is only compacted. A user who expects either to limit
 * the disk's use gets a warning on stderr. `entries` are the "NAME=VALUE" and "NAME" of a change
 * that has succeeded. */

#include "broker/admin/report/client_text.h"

/* It also warns of a retention.ms that seems to lack its unit, and of a key with two values. */
void cli_local_retention_check_created(struct kw_str topic, const char *const *entries,
                                       size_t count);
/* It may read the topic's configs. */
void cli_local_retention_check_altered(struct cli_client *c, struct kb_arena *arena,
                                       const char *topic, const char *const *entries, size_t count);

#endif
