#ifndef LOG_CROSSING_H
#define LOG_CROSSING_H

#include "replication/log/format/range.h"
#include "replication/log/format/scan.h"

/* Scans that continue after corrupt ranges. They run inside jobs. */

struct log_crossing {
    /* in */
    const struct log_ranges *known; /* passed over without a read; may be NULL */
    bool bound;                     /* new corruption becomes a range; otherwise the scan stops */
    /* With bound: */
    int64_t end_offset; /* a batch was written up to here; bad bytes after it stop the scan */
    bool salvage;       /* see LOG_FIND_SALVAGE */
    const struct log_index *index;    /* of the segment; may be NULL */
    const struct log_ranges *earlier; /* a batch was verified where each ends; may be NULL */
    /* Called for each range, before the scan moves past it. Non-zero stops the scan, like the
     * callback for batches, whose argument it shares. May be NULL. */
    int (*fn)(void *arg, const struct log_range *range);
    /* out */
    struct log_ranges *met;       /* each range is added; may be NULL */
    struct log_replay_gaps *gaps; /* log_rebuild_across adds to it; may be NULL */
    bool ends_in_range;           /* no batch was read after the last range */
    bool end_unproved;            /* the last range's bytes may hold batches above end_offset */
};

/* As log_scan_run. Corruption that cannot be bounded stops the scan as it would there: the epochs
 * of a range must be known, from s->known or because both neighbours have the same one. */
int log_scan_across(struct kb_fs *fs, struct kb_fd *fd, struct log_scan *s, struct log_crossing *c);
/* The same for a rebuild; it sets c->fn. */
int log_rebuild_across(struct kb_fs *fs, struct kb_fd *fd, struct log_rebuild *b,
                       struct log_crossing *c);

/* Where the scan, which has stopped at bad bytes, can resume. Without a verified batch up to
 * end_offset, the range reaches end_offset and the scan's limit. */
struct log_resume {
    struct log_range range;
    int32_t epoch;     /* of the batch after it; -1: there is none */
    bool single_batch; /* the batch's stated length or its CRC shows that the range is one batch */
};
/* 0, or an error of the file calls. */
int log_resume_find(struct kb_fs *fs, struct kb_fd *fd, const struct log_scan *s,
                    const struct log_crossing *c, int64_t end_offset, struct log_resume *ret);

#endif
