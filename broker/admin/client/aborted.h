#ifndef CLI_ABORTED_H
#define CLI_ABORTED_H

#include "proto/base/map.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/messages.h"

/* Finds the aborted batches in one partition of a read_committed Fetch response. The broker sends
 * them, with the first offset of each aborted transaction; an abort marker ends one. */
struct cli_aborted {
    struct kw_fetch_response_aborted_transaction *list; /* by first offset */
    size_t count, next;
    struct kb_map open; /* by producer id */
};

/* Copies what it needs. */
void cli_aborted_init(struct cli_aborted *a, const struct kw_fetch_response_partition *fetched);
void cli_aborted_release(struct cli_aborted *a);
/* Pass every batch, in order. Returns 1 if it is aborted or a control batch, 0 if its records are
 * for the application, or a negative error for a malformed marker. */
int cli_aborted_skips(struct cli_aborted *a, const struct kw_batch *b);

#endif
