#ifndef META_REASSIGN_PRIVATE_H
#define META_REASSIGN_PRIVATE_H

#include "coordinator/metadata/admin_private.h"

/* Start or redirect a reassignment, and complete it at once if that is safe. The target's brokers
 * are registered and distinct, and with the present replicas at most META_REPLICAS_MAX. */
void meta_move_start(struct meta_plan *plan, const struct meta_partition *p, const int32_t *target,
                     size_t count);
/* Restore the original replicas. A refusal writes nothing. */
struct meta_verdict meta_move_cancel(struct meta_plan *plan, const struct meta_partition *p,
                                     struct kb_arena *arena);

#endif
