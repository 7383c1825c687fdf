#ifndef LOG_RANGES_H
#define LOG_RANGES_H

#include "replication/log/format/range.h"
#include "replication/log/log.h"

/* The corrupt ranges of a log (CORRUPTION.md). Everything here runs on the state loop.
 *
 * A log with ranges keeps its end offset and its epochs. It appends, truncates and applies
 * retention as usual. A read before a range stops at it, a read inside fails at once with
 * -KB_ECORRUPT, and a read from its end works. A scrub passes over it, and a compaction swap is
 * stale. log_open finds the ranges again if log_options.keep_ranges is set.
 *
 * The calls with a callback run one at a time, in order. The callback always comes later, and
 * before that of log_close. Their common errors change nothing:
 *   -KB_EAGAIN   the range or its segment changed meanwhile; list the ranges and call again
 *   -KB_ENOSPC   the disk has no room for a roll or for a copy of the segment
 *   -KB_ECLOSED  the log is closing or was found LOG_DAMAGED
 *   -KB_EIO      a read failed, or the log has failed (on_failed) */

/* The first range that ends above offset; false if there is none. Ranges are clipped to the log
 * start offset. To list them, begin with 0 and continue with ret->to. Neighbours may touch. */
bool log_range_next(const struct log *log, int64_t offset, struct log_range *ret);
/* Does a range hold this offset? ret may be NULL. */
bool log_range_at(const struct log *log, int64_t offset, struct log_range *ret);
/* The first range, if it is what remains of missing oldest segments that the broker may have
 * deleted itself: the log was opened without log-offsets. */
bool log_front_in_doubt(const struct log *log, struct log_range *ret);
/* Does any segment have a range, even below the log start offset? Compaction must then wait. */
bool log_has_ranges(const struct log *log);
/* Producer state was replayed across a range, so it may not recognize a retry. The last stable
 * offset then stays at the transactions whose marker may be in the range. Ends with the repair. */
bool log_producers_are_incomplete(const struct log *log);

enum log_find_flags {
    /* Also accept batches between two corrupt places that only their own checksum verifies. A
     * record's value can imitate those, so this is for an operator's command. */
    LOG_FIND_SALVAGE = 1,
};
/* Read the segments that hold offsets in [from, to) from the disk, and replace their ranges with
 * what is found; unreadable sectors count as corrupt. Call it with (offset, offset + 1) after a
 * read, scrub or compaction failed there. 0 also if all is intact. */
void log_ranges_find(struct log *log, int64_t from, int64_t to, uint32_t flags, log_done_fn *fn,
                     void *user);

/* Replace [from, to), which is a range or any part of one, with another replica's batches:
 * [position, position + size) of block, which is referenced. They must be all that the source has
 * there, so a missing offset is one that compaction removed; the caller has checked purge offsets
 * and lowered the cleaner offset. Each call rewrites the segment, so pass large pieces. A crash
 * leaves the old or the new segment.
 * -KB_ECORRUPT: a batch fails its CRC, is out of order or outside [from, to), or has another epoch
 * than this log has at its offset. */
void log_range_install(struct log *log, int64_t from, int64_t to, struct kb_block *block,
                       size_t position, size_t size, log_done_fn *fn, void *user);

enum log_txn_outcome { LOG_TXN_UNKNOWN, LOG_TXN_OPEN, LOG_TXN_COMMIT, LOG_TXN_ABORT };
/* How a transaction ended within a range; LOG_TXN_OPEN: it did not end there. */
struct log_lost_txn {
    int64_t producer_id;
    int64_t first_offset;
    enum log_txn_outcome outcome;
};
enum { LOG_LOST_TXNS_MAX = 1024 };
struct log_loss {
    int64_t from, to; /* a whole range */
    const char
        *stray_dir; /* full path of a new stray log beside the log; NULL: only fill in txns */
    /* In: the operator's decisions, by producer id. Out: the transactions that the range affects.
     * A decision counts only where the log does not know the outcome. */
    struct log_lost_txn txns[LOG_LOST_TXNS_MAX];
    size_t txn_count;
    bool restored; /* out: only fields that no CRC covers were corrupt, so no record is lost */
};
/* Give up the records of a range. Its segment is kept in a stray log. Empty batches and rebuilt
 * transaction markers take its offsets, so consumers, followers and other replicas' repairs cross
 * it like any other batches. loss must stay until the callback.
 * -KB_EINVAL: an outcome is still unknown, or there are more markers than offsets.
 * -KB_ETOOBIG: more than LOG_LOST_TXNS_MAX transactions. */
void log_range_accept_loss(struct log *log, struct log_loss *loss, log_done_fn *fn, void *user);

#endif
