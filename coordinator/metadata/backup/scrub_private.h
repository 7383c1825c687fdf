#ifndef META_SCRUB_PRIVATE_H
#define META_SCRUB_PRIVATE_H

/* The image's hooks for the scrub. */

#include "coordinator/metadata/image_private.h"
#include "coordinator/metadata/backup/scrub.h"

/* body is Record.scrub. 0, or -KB_ECORRUPT and nothing has changed. */
int meta_scrub_apply(struct meta_image *image, struct kb_view body);
/* Both accept NULL. */
struct meta_scrub *meta_scrub_copy(const struct meta_scrub *from);
struct meta_scrub *meta_scrub_free(struct meta_scrub *s);
/* For snapshots. */
void meta_scrub_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg);
/* The image has lost its backups, and their numbers begin again. */
void meta_scrub_forget_backups(struct meta_image *image);

#endif
