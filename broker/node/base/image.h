#ifndef NODE_BASE_IMAGE_H
#define NODE_BASE_IMAGE_H

/* Queries of the committed metadata image that involve this node's id or settings. */

#include "broker/node/base/state.h"

/* This node's topic defaults. Borrowed from its configuration. */
struct meta_static_configs node_static_configs(const struct node *n);
void node_static_configs_init(struct node *n);
void node_topic_log_config(struct node *n, const struct kb_uuid *topic_id,
                           struct meta_log_config *ret);
bool node_image_assigns(struct node *n, const struct kb_uuid *topic_id, int32_t index);
typedef void node_assigned_fn(void *arg, const char *topic, const struct kb_uuid *topic_id,
                              int32_t index);
void node_image_each_assigned(struct node *n, node_assigned_fn *fn, void *arg);

#endif
