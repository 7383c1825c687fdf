#ifndef FEATURES_TIER_LOSS_H
#define FEATURES_TIER_LOSS_H

/* Giving up lost tiered records, for `kvorum log repair` (rule 15.16). Both functions do nothing
 * unless p leads. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node_partition;

struct node_tier_span {
    int64_t from, to; /* to is exclusive */
};

/* For a few seconds, a repair may give up what it cannot read of the findings within the span.
 * Repeat the call until they are gone. So an interrupted command leaves no consent behind.
 * Returns false for a repetition. */
bool node_tier_accept_loss(struct node_partition *p, struct node_tier_span span);
/* What this leader's repairs have left out of the last such span. Borrowed for this event. */
size_t node_tier_given_up(const struct node_partition *p, const struct node_tier_span **ret);

#endif
