#ifndef FEATURES_MIRROR_REPAIR_H
#define FEATURES_MIRROR_REPAIR_H

#include "broker/node/upkeep/repair_source.h"

/* Only the leader of a copy asks its source. Followers then repair from the leader. */
node_refetch_fn node_mirror_refetch;

#endif
