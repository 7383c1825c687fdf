#ifndef SIM_FEATURES_H
#define SIM_FEATURES_H

#include "broker/node/peer/hello.h"

/* The ranges of this build, for tests that play a peer. Returns the number of entries in ret->list.
 */
static inline size_t sim_features_fill(struct node_wire_features *ret)
{
    static const struct node_config config = {0};
    return node_wire_features_fill(&config, ret);
}

#endif
