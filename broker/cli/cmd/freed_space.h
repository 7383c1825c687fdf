#ifndef CLI_FREED_SPACE_H
#define CLI_FREED_SPACE_H

/* Estimates the disk space that the deletion of a partition's oldest records frees. It assumes
 * records of equal size, and segments of segment.bytes. */

#include "broker/admin/client/client.h"

/* Over all replicas on running brokers. Zero-initialise it to start a sum. */
struct cli_freed {
    int64_t now_bytes;
    int64_t later_bytes; /* in a segment that also has records that stay */
    bool no_room;        /* some of those would go now, if the rest could be copied */
    bool unknown;        /* a size or an offset could not be read */
};

struct cli_deletion {
    struct kw_str topic;
    int32_t partition;
    int64_t start, target, end; /* offsets; the records below target go */
    bool by_retention;          /* which closes the active segment once all of it has expired */
    struct cli_freed *sum;      /* the estimate is added here */
};

/* The partitions are distinct, and in the client's metadata, which stays valid.
 * Prints nothing, and restarts the client's deadline. */
void cli_freed_estimate(struct cli_client *c, struct kb_arena *arena,
                        const struct cli_deletion *list, size_t count);
/* Appends up to three sentences. */
void cli_freed_describe(const struct cli_freed *f, struct kb_buf *text);
/* Sets freed_bytes and freed_later_bytes, which are null if unknown. */
void cli_freed_json(const struct cli_freed *f, json_t *object);

#endif
