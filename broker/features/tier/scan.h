#ifndef FEATURES_TIER_SCAN_H
#define FEATURES_TIER_SCAN_H

/* Reads a manifest's batches in order, verified, and without the cache: for restoring and verifying
 * backups. It loads pages and footers as it reaches them. */

#include "broker/features/tier/load.h"

struct node_tier_scan;

/* Batches of one object: about 4 MiB at most, or one larger batch. */
struct node_tier_piece {
    /* The callee owns the only reference, and may change the bytes. NULL if the range is a gap. */
    struct kb_block *block;
    size_t position, size;
    /* The block holds all batches of [from_offset, next_offset). The first may begin earlier. */
    int64_t from_offset, next_offset;
    const struct tier_footer *footer; /* borrowed until the scan is used again */
};

enum { NODE_TIER_SCAN_END = 1 };
/* result is 0 with a piece, NODE_TIER_SCAN_END, or an error of load.h. After an error, the next
 * call tries the same place again. The callback may continue or free the scan. */
typedef void node_tier_scan_fn(void *arg, int result, const struct node_tier_piece *piece);

/* A child task that lasts until it is freed. Copies m. An offset below its start means the start.
 * Blocks are charged to budget (may be NULL), also above its limit. */
struct node_tier_scan *node_tier_scan_new(struct node_task *parent, const struct tier_manifest *m,
                                          int64_t offset, struct kb_budget *budget);
/* One call at a time. fn runs in a later event. */
void node_tier_scan_next(struct node_tier_scan *s, node_tier_scan_fn *fn, void *arg);
/* The object or page that the scan has reached, for messages; "" at the end. Borrowed. */
const char *node_tier_scan_name(const struct node_tier_scan *s);

#endif
