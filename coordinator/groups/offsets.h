#ifndef GROUP_OFFSETS_H
#define GROUP_OFFSETS_H

#include "coordinator/groups/shard.h"

/* The committed offset, or -1. Unlike group_shard_fetch, this may be called while the records of a
 * command have not been replayed. */
int64_t group_shard_offset(struct group_shard *s, struct kw_str group, struct kw_str topic,
                           int32_t partition);

#endif
