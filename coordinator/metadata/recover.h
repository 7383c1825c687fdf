#ifndef META_RECOVER_H
#define META_RECOVER_H

/* The image that a new history starts from after a majority of the voters was lost (rule 11.8). */

#include "coordinator/metadata/image.h"
#include "proto/cluster/recovery_step.h"

/* The lost voters may have issued more than the survivor knows of, so a recovery skips this far. */
#define META_RECOVERY_INDEX_STEP KC_RECOVERY_INDEX_STEP /* broker epochs are indexes */
#define META_RECOVERY_PRODUCER_ID_STEP (INT64_C(1) << 40)
enum {
    META_RECOVERY_EPOCH_STEP = 1 << 20, /* terms, leader epochs and partition epochs */
    META_RECOVERIES_MAX = 64,
};

/* The bootstrap ids that recoveries have replaced, oldest first. Borrowed. */
size_t meta_image_previous_founding_ids(const struct meta_image *image, const uint64_t **ret);
/* No history that was replaced has reached this leader epoch. 0 if there was no recovery. */
int32_t meta_recovery_epoch(const struct meta_image *image);

struct meta_recovery {
    uint64_t founding_id;    /* the new one */
    struct meta_voter voter; /* the only one; its host is copied */
    uint64_t term;           /* the highest that the survivor has seen */
};
/* False if a number has no room for its step. */
bool meta_image_can_recover(const struct meta_image *image, uint64_t term);
/* Changes the image in place, which must be recoverable. It then belongs to no log, only to a
 * snapshot. */
void meta_image_recover(struct meta_image *image, const struct meta_recovery *r);

#endif
