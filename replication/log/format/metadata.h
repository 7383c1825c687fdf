#ifndef LOG_METADATA_H
#define LOG_METADATA_H

/* partition.metadata: Kafka's two lines, the CRC of all other lines, and `gaps_below`. The CRC is
 * not last, so a truncated file cannot pass for one of a release that wrote none. */

#include "proto/base/env.h"
#include "proto/base/uuid.h"

struct log_metadata {
    struct kb_uuid topic_id; /* zero: unknown */
    int64_t gaps_below;      /* INT64_MAX: unknown */
    bool verified;           /* by a CRC */
};

/* Both set *ret also on failure. After -KB_ECORRUPT it has the topic id if that is well formed,
 * because the cluster's metadata confirms or refutes an id. */
int log_metadata_parse(struct kb_view text, struct log_metadata *ret);
int log_metadata_load(struct kb_fs *fs, const char *dir, struct log_metadata *ret);

void log_metadata_format(const struct kb_uuid *topic_id, int64_t gaps_below, struct kb_buf *ret);
int log_metadata_save(struct kb_fs *fs, const char *dir, const struct kb_uuid *topic_id,
                      int64_t gaps_below);

#endif
