#ifndef COORD_PARTITION_H
#define COORD_PARTITION_H

#include "proto/kafka/messages.h"

/* The partition of an internal topic that owns a key, such as a group id: abs(String.hashCode) mod
 * partitions, as Java computes it over UTF-16 units. partitions > 0. */
int32_t coord_partition_for(struct kw_str key, int32_t partitions);

#endif
