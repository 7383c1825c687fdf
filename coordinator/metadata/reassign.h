#ifndef META_REASSIGN_H
#define META_REASSIGN_H

/* AlterPartitionReassignments and ListPartitionReassignments (rules 4.10-4.12). Like the admin
 * commands of controller.h, both return 0 or -KB_ENOMEM and build the response in the arena. */

#include "coordinator/metadata/controller.h"
#include "proto/kafka/messages.h"

int meta_controller_reassign(struct meta_controller *c, uint64_t now_ms,
                             const struct kw_alter_partition_reassignments_request *req,
                             struct kb_arena *arena, struct meta_result *result,
                             struct kw_alter_partition_reassignments_response *ret);
int meta_list_reassignments(const struct meta_image *image,
                            const struct kw_list_partition_reassignments_request *req,
                            struct kb_arena *arena,
                            struct kw_list_partition_reassignments_response *ret);

#endif
