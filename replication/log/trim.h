#ifndef LOG_TRIM_H
#define LOG_TRIM_H

#include "replication/log/log.h"

/* Retention inside the first segment, for a full or almost full disk (rule 9.8). The batches that
 * must stay are copied to a new segment, and the old one is removed at once. Its readers get an
 * error. */

enum log_trim_result {
    LOG_TRIM_DONE = 0,
    LOG_TRIM_SKIPPED, /* too little would be freed, the log changed, or the segment is corrupt */
    LOG_TRIM_NO_ROOM, /* the batches that must stay do not fit */
};

/* Only the last one may use the reserve. The others leave space for producers. */
enum log_trim_reason {
    LOG_TRIM_ROUTINE, /* frees at least half, so all copies together are smaller than the segment */
    LOG_TRIM_ORDERED, /* after a shorter retention or a deletion; frees at least a quarter */
    LOG_TRIM_FULL,    /* frees at least a quarter */
};

struct log_trim {
    enum log_trim_reason reason;
    int64_t wall_ms; /* as for log_clean_by_retention */
    int64_t bound;   /* records from here on stay */
    /* The records below offset may go. The owner agrees by raising the log's start to it. */
    void (*on_expired)(struct log *log, void *user, int64_t offset);
    /* Always called, later, and before the log is closed: a log_trim_result, or a final error. */
    log_done_fn *done;
    void *user;
};

/* A trim cannot start now, or the log's next roll would have to wait for it, and so its appends. */
bool log_trim_should_wait(const struct log *log);
/* An upper estimate of the bytes that a trim would free. 0: do not start one. 1: not known. */
uint64_t log_trim_estimate(const struct log *log, const struct log_trim *trim);
/* One at a time, and only after a positive estimate. An active first segment is rolled. */
void log_trim(struct log *log, const struct log_trim *trim);

/* In a job: complete or undo a trim that was interrupted. 0 or a file error. */
int log_trim_recover(struct kb_fs *fs, const char *dir);

#endif
