#ifndef NODE_TRUNCATION_H
#define NODE_TRUNCATION_H

/* Truncating a replica's log, and resetting it to start at another offset. */

#include "broker/node/partition/partition.h"

/* Carry out REP_FX_TRUNCATE and REP_FX_RESET. The replica is told when the log has changed. A full
 * disk delays that; any other error stops the broker (9.3). fx is borrowed for the call. */
void node_truncate(struct node_partition *p, const struct rep_effects *fx);
void node_reset(struct node_partition *p, const struct rep_effects *fx);
/* Continue a truncation or reset that found no space. Otherwise it does nothing. */
void node_truncation_retry(struct node_partition *p);
void node_truncation_free(struct node_partition *p);

bool node_reset_in_progress(const struct node_partition *p);
/* The first offset of the log that the reset in progress creates. */
int64_t node_reset_offset(const struct node_partition *p);
/* The leader's producer state below node_reset_offset, or an empty view. p owns the bytes. */
struct kb_view node_reset_producers(const struct node_partition *p);
void node_reset_forget_producers(struct node_partition *p);

#endif
