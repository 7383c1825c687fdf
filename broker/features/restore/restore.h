#ifndef FEATURES_RESTORE_RESTORE_H
#define FEATURES_RESTORE_RESTORE_H

/* This broker's part in the running restore. It has no state while there is none. */

#include "broker/node/partition/partition.h"

void node_restores_applied(struct node *n, const struct meta_delta *delta);
void node_restores_leadership_changed(struct node *n);
/* Before the partitions close. May be repeated. */
void node_restores_stop(struct node *n);

/* Updates the notice about topics that have left the trash with too few replicas. It visits every
 * topic, so it is for the status request. */
void node_restores_check_replicas(struct node *n);

#endif
