#ifndef CLI_LOCAL_RETENTION_H
#define CLI_LOCAL_RETENTION_H

/* Brokers accept local.retention.* for a topic without tiering, as Kafka does, and ignore it. They
 * also ignore retention.* for a topic that is only compacted. A user who expects either to limit
 * the disk's use gets a warning on stderr. `entries` are the "NAME=VALUE" and "NAME" of a change
 * that has succeeded. */

#include "broker/admin/report/client_text.h"

/* Checks the configs of a new topic. Also warns of a retention.ms that seems to lack its unit, and
 * of a key with two values. */
void cli_local_retention_check_created(struct kw_str topic, const char *const *entries,
                                       size_t count);
/* Checks a change of topics' configs. May send requests for their other configs. */
void cli_local_retention_check_altered(struct cli_client *c, struct kb_arena *arena,
                                       struct cli_topic_config *topics, size_t topics_count,
                                       const char *const *entries, size_t count);

#endif
