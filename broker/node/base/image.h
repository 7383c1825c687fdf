#ifndef NODE_BASE_IMAGE_H
#define NODE_BASE_IMAGE_H

/* Queries of the committed metadata image that involve this node's id or settings. */

#include "broker/node/base/state.h"

/* This node's topic defaults. Valid until the image changes. */
struct meta_static_configs node_static_configs(const struct node *n);
void node_static_configs_init(struct node *n);
/* A key of server.properties, or NULL if there is no such key. */
const struct node_setting *node_setting(const struct node *n, const char *name);
/* The dynamic value of a broker config that cannot be negative, or else static_value. */
uint64_t node_dynamic_config(const struct node *n, const char *name, uint64_t static_value);
/* While this broker leads _schemas, its registry writes to it and clients do not (rule 18.1). */
bool node_writes_schemas(const struct node *n);
bool node_image_assigns(struct node *n, const struct kb_uuid *topic_id, int32_t index);
typedef void node_assigned_fn(void *arg, const char *topic, const struct kb_uuid *topic_id,
                              int32_t index);
void node_image_each_assigned(struct node *n, node_assigned_fn *fn, void *arg);

#endif
