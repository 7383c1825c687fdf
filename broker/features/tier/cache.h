#ifndef FEATURES_TIER_CACHE_H
#define FEATURES_TIER_CACHE_H

/* Serves consumers from the bucket, through a bounded cache in memory; see READS.md. The cache is
 * created at the first such read. */

#include "broker/node/partition/remote.h"

extern const struct node_remote_reader node_tier_reader;

/* Call for each applied batch. */
void node_tier_cache_applied(struct node *n, const struct meta_delta *delta);
/* Of records, manifests and footers, including downloads in progress. */
size_t node_tier_cache_bytes(const struct node *n);
/* The cache gets what client state leaves of the share that they have in common (shares.h). Call it
 * with that state's size, to which it adds node_tier_cache_bytes. */
void node_tier_cache_fit(struct node *n, size_t *state_bytes);
/* After the client connections, whose responses are charged to it. */
void node_tier_cache_free(struct node *n);

#endif
