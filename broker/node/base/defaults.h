#ifndef NODE_BASE_DEFAULTS_H
#define NODE_BASE_DEFAULTS_H

/* The default settings by which this node deletes data (rule 19.5): for each key, the longer of the
 * cluster's value and the value in this node's config file. These defaults take the place of the
 * file's, so a topic's config and a dynamic config override them.
 *
 * Until the cluster has recorded that a node's own file suffices, the files of all brokers count.
 * Before its first record, their values come from the nodes' opinions (agreement.h), and nothing is
 * deleted while one of them is unknown (rule 19.7). */

#include "broker/node/base/state.h"
#include "coordinator/metadata/deletion.h"

void node_defaults_init(struct node *n);
/* Call it when the image or an opinion may have changed. Returns whether any result may have. */
bool node_defaults_update(struct node *n);
/* Sets and clears the notices about this node's file. */
void node_defaults_report(struct node *n);
/* The number of settings for which, at the last report, this node kept data longer than its config
 * file says. */
uint32_t node_defaults_held_count(const struct node *n);

/* This node's file. NULL before the node knows its cluster. */
const struct meta_deletion_defaults *node_own_defaults(const struct node *n);
/* A meta_file_fn, whose argument is the node. */
const struct meta_deletion_defaults *node_heard_defaults(void *arg, const struct meta_broker *b);
/* Whether this broker knows every file that could keep more than its own. */
bool node_defaults_are_known(const struct node *n);
/* The id of another broker whose config file is needed for the defaults but still unknown, or
 * -1. */
int32_t node_defaults_awaited_id(const struct node *n);

/* The value in force for a key that is not a topic default, with dynamic configs applied. May be
 * META_KEEP_ALL. */
int64_t node_default(const struct node *n, enum meta_deletion_key key);
/* The time in the trash, where file_ms is the controller's own. */
uint64_t node_trash_default_ms(const struct node *n, uint64_t file_ms);
/* The same for this node as the controller, with dynamic configs. */
uint64_t node_trash_retention_ms(const struct node *n);

/* Sets *ret to the configs by which this node's replicas of the topic delete data. */
void node_replica_log_config(const struct node *n, const struct meta_topic *t,
                             struct meta_log_config *ret);
/* Whether this node's file turns compaction on while another broker's file is unknown. */
bool node_compaction_is_doubtful(const struct node *n);

/* The rest is for whoever reports, saves or compares defaults, and ignores unknown files. */

void node_topic_log_config(struct node *n, const struct kb_uuid *topic_id,
                           struct meta_log_config *ret);
/* Returns the node's static defaults `own`, with the applied value wherever the config file's does
 * not apply. Replaced values are in the arena, which is marked as failed if it refuses an
 * allocation. node_shortest_defaults allocates in the same way. */
struct meta_static_configs
node_applied_defaults(const struct node *n, struct meta_static_configs own, struct kb_arena *arena);
/* The least that a new topic keeps, wherever its replicas will be. */
struct meta_static_configs node_shortest_defaults(const struct node *n, struct kb_arena *arena);

#endif
