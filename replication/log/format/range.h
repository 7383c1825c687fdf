#ifndef LOG_RANGE_H
#define LOG_RANGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A corrupt range: the offsets between two verified batches of a segment, or between one and the
 * segment's start or end. */
struct log_range {
    int64_t from, to;     /* from < to */
    int64_t segment_base; /* log_segment_path(log_dir_path(log), segment_base, ".log") */
    uint64_t position;    /* of its bytes in that file */
    uint64_t size_bytes;  /* 0: the file ends early */
    /* Estimates. Unless the range is one batch with a plausible header: INT64_MAX and true. */
    int64_t max_timestamp;
    bool may_hold_marker;
};

static inline uint64_t log_range_end_position(const struct log_range *range)
{
    return range->position + range->size_bytes;
}

/* Ascending. Zero-initialize to start. */
struct log_ranges {
    struct log_range *items;
    size_t count, capacity;
};
void log_ranges_release(struct log_ranges *l);
/* The range lies after all others. */
void log_ranges_add(struct log_ranges *l, const struct log_range *range);
void log_ranges_copy(struct log_ranges *to, const struct log_ranges *from);
/* The ranges of one segment are now those of `with` that lie in it. */
void log_ranges_replace(struct log_ranges *l, int64_t segment_base, const struct log_ranges *with);
/* The log now ends at offset. */
void log_ranges_truncate(struct log_ranges *l, int64_t offset);
/* The first one that ends above offset, or NULL. */
const struct log_range *log_ranges_above(const struct log_ranges *l, int64_t offset);

/* What producer state lacks after a replay across ranges. Zero-initialize to start. */
struct log_replay_gaps {
    int64_t end_offset;    /* of the last range that was crossed; 0: none was */
    int64_t stable_offset; /* then: the last stable offset may not pass it */
};
/* The state lacks offsets below end_offset, and transactions from stable_offset on are in doubt. */
void log_replay_gaps_add(struct log_replay_gaps *g, int64_t end_offset, int64_t stable_offset);

#endif
