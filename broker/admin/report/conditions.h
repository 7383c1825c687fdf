#ifndef CLI_CONDITIONS_H
#define CLI_CONDITIONS_H

/* The condition of a node, a partition or a replica in a few words, for JSON and the console. The
 * texts are static. Without a controller, the metadata keeps dead nodes as leaders and in ISRs, so
 * these functions also count what `kvorum status` knows about the nodes. The cluster may have no
 * responses, as with Apache Kafka; the metadata alone then decides. */

#include "broker/admin/report/cluster.h"

/* Whether no node that responded has caught up with a controller since its start, which it
 * has once it is past the state "joining". Until then it has replayed only a part of its metadata
 * log, so what it says of partitions, mirrors and backups may be of any age. */
bool cli_cluster_is_outdated(const struct cli_cluster *c);
#define CLI_OUTDATED_TEXT                                                                          \
    "no node that responded has caught up with a controller since its start, so the partitions, "  \
    "mirrors and backups are unknown"

/* Returns the text of cli_node_state, or for a running node "out of reach" or "catching up". */
const char *cli_node_condition(const struct cli_node *n);
/* The number of the node's replicas that are in an ISR; 0 while the node is down. */
size_t cli_node_in_sync(const struct cli_node *n);
/* The number of partitions that the node leads; 0 while it is out of service. */
size_t cli_node_leading(const struct cli_node *n);
/* How many more voters can fail before the metadata stops changing. */
size_t cli_spare_voters(const struct cli_cluster *c);

/* Returns "offline", "out of sync" or "in sync" for the partition's replica on this node. */
const char *cli_replica_condition(const struct cli_cluster *c,
                                  const struct kw_metadata_response_partition *p, int32_t node_id);

struct cli_partition_health {
    bool leaderless, under_min_isr, under_replicated;
    enum cli_color color;
    const char *condition; /* "leaderless", "below min ISR", "under-replicated" or "in sync" */
};
/* `factor` is the number of replicas that the partition should have in sync. `min_isr` is -1 if it
 * is not known. */
struct cli_partition_health cli_partition_health(const struct cli_cluster *c,
                                                 const struct kw_metadata_response_partition *p,
                                                 int32_t factor, int32_t min_isr);

#endif
