#ifndef META_RESTORE_PRIVATE_H
#define META_RESTORE_PRIVATE_H

/* The image's hooks for restores. */

#include "coordinator/metadata/image_private.h"

/* body is Record.restore. 0, or an error of meta_image_apply and nothing has changed. A change sets
 * delta->restores; delta may be NULL. */
int meta_restore_apply(struct meta_image *image, uint64_t index, struct kb_view body, bool snapshot,
                       struct meta_delta *delta);
/* Both accept NULL. */
struct meta_restores *meta_restores_copy(const struct meta_restores *from);
struct meta_restores *meta_restores_free(struct meta_restores *all);
/* For snapshots; the records follow all topics. */
void meta_restores_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg);

#endif
