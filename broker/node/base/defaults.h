#ifndef NODE_BASE_DEFAULTS_H
#define NODE_BASE_DEFAULTS_H

/* The defaults by which this node deletes (rule 19.5): for each key the longer of the cluster's
 * value and this node's file. They take the place of that file, so a topic's config and a dynamic
 * config override them.
 *
 * Below kvorum.version 12, all brokers' files count. Below 11 they come from the nodes' opinions
 * (agreement.h), and one that is not known yet keeps everything (rule 19.7). */

#include "broker/node/base/state.h"
#include "coordinator/metadata/deletion.h"

void node_defaults_init(struct node *n);
/* Call it when the image or an opinion may have changed. Returns whether any result may have. */
bool node_defaults_update(struct node *n);
/* Sets and clears the notices about this node's file. */
void node_defaults_report(struct node *n);
/* For how many settings the last report found that the node keeps more than its file says. */
uint32_t node_defaults_held_count(const struct node *n);

/* This node's file. NULL before the node knows its cluster. */
const struct meta_deletion_defaults *node_own_defaults(const struct node *n);
/* A meta_file_fn, whose argument is the node. */
const struct meta_deletion_defaults *node_heard_defaults(void *arg, const struct meta_broker *b);
/* Whether this broker knows every file that could keep more than its own. */
bool node_defaults_are_known(const struct node *n);
/* Another broker whose file counts and is unknown, or -1. */
int32_t node_defaults_awaited_id(const struct node *n);

/* For a key that is no default of topics, with dynamic configs. May be META_KEEP_ALL. */
int64_t node_default(const struct node *n, enum meta_deletion_key key);
/* The time in the trash, where file_ms is the controller's own. */
uint64_t node_trash_default_ms(const struct node *n, uint64_t file_ms);
/* The same for this node as the controller, with dynamic configs. */
uint64_t node_trash_retention_ms(const struct node *n);

/* The configs by which this node's replicas of the topic delete. */
void node_replica_log_config(const struct node *n, const struct meta_topic *t,
                             struct meta_log_config *ret);
/* Whether this node's file turns compaction on while another broker's file is unknown. */
bool node_compaction_is_doubtful(const struct node *n);

/* The rest is for whoever reports, saves or compares defaults, and ignores unknown files. */

void node_topic_log_config(struct node *n, const struct kb_uuid *topic_id,
                           struct meta_log_config *ret);
/* These two return `own` with other values where its file does not apply, which are in the arena.
 * If the arena refuses, it is marked as failed.
 * What this node keeps. */
struct meta_static_configs
node_applied_defaults(const struct node *n, struct meta_static_configs own, struct kb_arena *arena);
/* The least that a new topic keeps, wherever its replicas will be. */
struct meta_static_configs node_shortest_defaults(const struct node *n, struct kb_arena *arena);

#endif
