#ifndef LOG_CREATE_H
#define LOG_CREATE_H

#include <sys/queue.h>

#include "proto/base/env.h"
#include "proto/base/uuid.h"
#include "replication/log/format/volume.h"

/* Creates the logs of one data directory in batches that share their syncs: all that are requested
 * while a batch runs form the next one. Owned by the state loop. */

struct log_creation {
    /* The job's `done` is called in any case. The job's `run` takes over if the directory exists
     * already. */
    struct kb_job *job;
    unsigned disk;   /* the same for all of one creator */
    const char *dir; /* borrowed */
    struct kb_uuid topic_id;
    int64_t first_offset;
    int32_t first_epoch; /* for the epoch file */
    uint64_t allocate_bytes;
    struct log_volume_limits limits;
    bool existed; /* out: the job's run took over */
    /* Private. */
    STAILQ_ENTRY(log_creation) link;
    const struct log_creation *same_as; /* an earlier one with the same text files, or NULL */
    int result;
};
STAILQ_HEAD(log_creation_list, log_creation);

/* Start it zeroed; it owns no memory. */
struct log_creator {
    struct kb_job job;
    struct kb_env *env;
    bool busy;
    struct log_creation_list waiting, batch;
};
/* The caller keeps the creation until its job is done. */
void log_creator_add(struct log_creator *c, struct kb_env *env, struct log_creation *creation);

#endif
