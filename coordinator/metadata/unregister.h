#ifndef META_UNREGISTER_H
#define META_UNREGISTER_H

#include "coordinator/metadata/controller.h"
#include "proto/kafka/codec.h"

/* Removing a node's registration (rule 11.7). Both functions return a Kafka error code. A refusal
 * adds no records, and *ret_why gets its reason, allocated in the arena. */

/* For a node of any role. */
int16_t meta_controller_unregister(struct meta_controller *c, uint64_t now_ms, int32_t id,
                                   struct kb_arena *arena, struct meta_result *result,
                                   struct kw_str *ret_why);
/* A node has one registration for both roles, so this leaves that of a broker in place. */
int16_t meta_controller_unregister_controller(struct meta_controller *c, uint64_t now_ms,
                                              int32_t id, struct kb_arena *arena,
                                              struct meta_result *result, struct kw_str *ret_why);

#endif
