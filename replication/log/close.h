#ifndef LOG_CLOSE_H
#define LOG_CLOSE_H

#include <sys/queue.h>

#include "replication/log/log.h"

enum { LOG_CLOSER_BATCH_MAX = 512 }; /* so that a slow disk still shows progress */

/* Closes the logs of one data directory in batches that share their syncs: those that become ready
 * while a batch runs form the next one. Owned by the state loop. Start it zeroed; it owns no
 * memory. */
struct log_closer {
    struct kb_job job;
    struct kb_env *env;
    struct kb_lane lane;
    STAILQ_HEAD(, log_closing) waiting;
    struct log_closing *batch[LOG_CLOSER_BATCH_MAX];
    size_t count; /* of the batch that runs */
};

/* Like log_close. The closer must outlive the log. */
void log_close_with(struct log *log, struct log_closer *closer, log_done_fn *fn, void *user);

#endif
