#ifndef LOG_CLEAN_H
#define LOG_CLEAN_H

/* Retention with other limits than the log's own, for a log whose records are also elsewhere. */

#include "replication/log/log.h"

struct log_retention {
    int64_t ms, bytes; /* -1: no limit */
    int64_t bound;     /* no record at or above it is removed */
    /* The segments stay readable in the bucket, so future timestamps need not keep them here. */
    bool uploaded;
};
/* What log_clean_by_retention applies. */
struct log_retention log_own_retention(const struct log *log, int64_t bound);
/* Like log_clean_by_retention. */
int log_clean_by_limits(struct log *log, int64_t wall_ms, struct log_retention limits);
/* The base offset of the first segment that log_clean_by_limits would keep. */
int64_t log_retention_end(const struct log *log, int64_t wall_ms, struct log_retention limits);

/* The age by which a tiered log's segment is closed, from its age by the records' timestamps and by
 * the clock. Timestamps count only after five minutes, or a backfill would make an object of each
 * batch. */
static inline int64_t log_tiered_age_ms(int64_t by_timestamps_ms, int64_t by_clock_ms)
{
    enum { TRUSTED_AFTER_MS = 300000 };
    return by_clock_ms >= TRUSTED_AFTER_MS && by_timestamps_ms > by_clock_ms ? by_timestamps_ms
                                                                             : by_clock_ms;
}
/* While the segments are held, retention, trims and a rising start offset delete none of them.
 * After the release, the caller must repeat retention and trims; the log itself catches up with the
 * start offset. */
void log_hold_segments(struct log *log, bool held);
/* The error with which the file of a deleted segment could not be removed; 0 once another attempt
 * has succeeded. */
int log_removal_error(const struct log *log);
/* An expired segment is being read to verify its age. A later pass deletes it. */
bool log_is_checking_age(const struct log *log);

#endif
