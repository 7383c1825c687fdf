/* What readers and compaction need to know about a log's transactions. */
#include "proto/base/mutant.h"
#include "replication/log/impl.h"
#include "replication/log/ranges.h"

int64_t log_last_stable_offset(struct log *log, int64_t high_watermark)
{
    /* After recovery the high watermark of an idle partition may never move. */
    log_producers_settle(log->producers, high_watermark);
    int64_t offset = log_producers_first_unstable(log->producers);
    int64_t in_doubt = log->corrupt.gaps.stable_offset;
    if (log_producers_are_incomplete(log) && (offset < 0 || in_doubt < offset))
        offset = in_doubt;
    if (offset < 0 || KB_MUTANT("txn-lso-is-hw"))
        return high_watermark;
    if (offset < log->start)
        offset = log->start;
    return offset < high_watermark ? offset : high_watermark;
}

const struct log_aborted *log_aborted(const struct log *log)
{
    return log_producers_aborted(log->producers);
}

uint32_t log_aborted_version(const struct log *log)
{
    return log->generation + log->aborted_removals;
}

void log_forget_aborted(struct log *log, const int64_t *markers, size_t count)
{
    if (count == 0)
        return;
    log_aborted_remove(log_producers_aborted(log->producers), markers, count);
    log->aborted_removals++;
}

void log_aborted_trim(struct log *log, int64_t offset)
{
    if (log->producers != NULL &&
        log_aborted_truncate_start(log_producers_aborted(log->producers), offset))
        log->aborted_removals++;
}

void log_aborted_take(const struct log *log, struct kb_buf *ret)
{
    /* Earlier snapshots rely on the file. Without a range's markers, entries may begin too early.
     */
    if (log->producers != NULL && log_aborted(log)->has_file && !log_producers_are_incomplete(log))
        log_aborted_format(log_aborted(log), log->end, ret);
}
