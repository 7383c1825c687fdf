#ifndef LOG_CLOSE_H
#define LOG_CLOSE_H

#include <sys/queue.h>

#include "replication/log/log.h"

/* Batches are limited so that a stop on a slow disk still shows progress. */
enum { LOG_CLOSER_BATCH_MAX = 512 };

/* Closes the logs of one data directory in batches that share their syncs. The logs that become
 * ready while a batch runs form the next one. Only the state loop uses the struct. Zero-initialise
 * it; it owns no memory. */
struct log_closer {
    struct kb_job job;
    struct kb_env *env;
    struct kb_lane lane;
    STAILQ_HEAD(, log_closing) waiting;
    struct log_closing *batch[LOG_CLOSER_BATCH_MAX];
    size_t count; /* the logs in the running batch */
};

/* Like log_close, but shares the syncs with the closer's other logs. The closer must outlive the
 * log. */
void log_close_with(struct log *log, struct log_closer *closer, log_done_fn *fn, void *user);

#endif
