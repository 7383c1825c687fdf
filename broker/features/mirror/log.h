#ifndef FEATURES_MIRROR_LOG_H
#define FEATURES_MIRROR_LOG_H

/* What a reversal needs to know about an open replica's log. */

#include "broker/node/partition/partition.h"
#include "proto/cluster/mirror.pb-c.h"

/* For the leader of a partition that is being sealed: adds where the copied records end. */
void node_mirror_report_end(const struct node_partition *p, Kvorum__MirrorPartitionUpdate *u);
/* In the arena, and void if that fails. The image has the partition. */
Kvorum__MirrorLog *node_mirror_describe_log(const struct node_partition *p, struct kb_arena *arena);

#endif
