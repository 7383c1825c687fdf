#ifndef FEATURES_REGISTRY_REGISTRY_H
#define FEATURES_REGISTRY_REGISTRY_H

/* Runs coordinator/schemas on the leader of _schemas-0, gets its ids from the controller, and tells
 * the operator what is wrong with the topic (rules 18.x). */

#include "broker/node/coord/runtime.h"
#include "coordinator/schemas/shard.h"

extern const struct coord_type coord_schemas;

/* Why this broker may not write the topic, as static sentences, or NULL. t may be NULL. */
const char *node_registry_read_only(struct node *n, const struct meta_topic *t);

/* Sets or clears the notice that the topic is in the trash. No shard exists then to do it. */
void node_registry_check_trash(struct node *n);

/* Sets *ret_bytes to the memory that the schemas use. Returns false unless this broker leads
 * _schemas and has loaded it. */
bool node_registry_size(struct node *n, size_t *ret_bytes);

/* Whether this cluster has a _schemas that is neither the topic with this id nor a copy of it. The
 * id is zero if it is unknown. */
bool node_registry_differs(const struct node *n, const struct kb_uuid *topic_id);

/* Runs a command on an active shard, and fills in its limits and ids first. received_us is when its
 * request arrived. Returns NULL, and the caller submits the effects if the shard is writable and
 * the arena has not failed. Otherwise it returns, as static sentences, why to try again later. */
const char *node_registry_run(struct coord_shard *s, struct reg_command *c, uint64_t received_us);

/* Whether all that an active shard holds is committed. Records that change nothing do not count. */
bool node_registry_is_committed(const struct coord_shard *s);

void api_registry(struct node_request *rq);

#endif
