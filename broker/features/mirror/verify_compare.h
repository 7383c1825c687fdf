#ifndef FEATURES_MIRROR_VERIFY_COMPARE_H
#define FEATURES_MIRROR_VERIFY_COMPARE_H

/* Compares a stretch of a partition on both sides. No I/O; any thread may call it.
 *
 * Batches must be equal but for their leader epoch and check digit. In a compacted topic, either
 * side may lack records, and only the remaining ones must be equal. verify_keys.h then
 * decides whether compaction explains that. */

#include "broker/features/mirror/verify_keys.h"

struct verify_aborted {
    int64_t producer_id, first_offset;
};

struct verify_side {
    const struct kb_view *views; /* whole batches in order; the last may end with a partial one */
    size_t views_count;
    bool complete;                  /* this side has no further batches below end_offset */
    uint32_t checksum;              /* continued */
    struct verify_aborted *aborted; /* with `stable`, as a fetch lists them; they get sorted */
    size_t aborted_count;
};

struct verify_comparison {
    struct verify_side source, local;
    bool compacted;
    bool stable;         /* all transactions have ended. Otherwise their keys are ignored */
    int64_t next_offset; /* advances as far as both sides reach, or up to the difference */
    int64_t end_offset;
    struct kb_buf missing_keys; /* the state of verify_keys.h; the caller releases it */
    /* Results. */
    uint64_t batches, records, size_bytes, compacted_records;
    int64_t differing_offset; /* -1 = none */
    const char *difference;   /* static */
    bool may_be_compaction; /* under an earlier cleanup.policy, so the difference proves no fault */
};

void verify_compare(struct verify_comparison *c);

#endif
