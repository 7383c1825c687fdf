/* How far a copy follows the source's log start. In a topic without retention, an application
 * deletes the records that it has processed, as Kafka Streams does. They must stay here until its
 * results are here too, which the next checkpoint proves (sync_checkpoint.c). */
#include "broker/node/base/defaults.h"
#include "broker/features/mirror/fetch_private.h"
#include "broker/node/partition/partition.h"

int64_t mirror_copy_start(const struct mirror_copy *c)
{
    struct meta_log_config config;
    const struct meta_partition *m = c->source.start > c->allowed_start ? mirror_copy_metadata(c)
                                                                        : NULL;
    if (m == NULL || c->source.start <= node_partition_log_start(c->partition) ||
        c->source.start > node_partition_log_end(c->partition))
        return c->source.start;
    node_topic_log_config(c->node, &m->topic->id, &config);
    bool is_purged = !config.cleanup_compact && config.retention_ms < 0 &&
                     config.retention_bytes < 0;
    return is_purged ? c->allowed_start : c->source.start;
}
