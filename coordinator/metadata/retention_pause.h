#ifndef META_RETENTION_PAUSE_H
#define META_RETENTION_PAUSE_H

/* Retention by time pauses after a restore, so that the restored records can be read (rule 8.11).
 * All of it follows from the image, so every broker gets the same result. */

#include "coordinator/metadata/image.h"

/* When t last left the trash or was filled from a backup, by the wall clock. 0: never. */
int64_t meta_topic_restored_ms(const struct meta_topic *t);

/* The retention.ms of a live or deleted topic, by the cluster's defaults where it has none of its
 * own. META_KEEP_ALL if its records do not expire. */
int64_t meta_topic_retention_ms(const struct meta_image *image, const struct meta_topic *t);
/* The value of meta_topic.restored_retention_ms for a restore that ends now. */
int64_t meta_retention_at_restore(const struct meta_image *image, const struct meta_topic *t);
/* Replay calls this after a change of t's retention.ms. */
void meta_retention_changed(const struct meta_image *image, struct meta_topic *t);

/* How long a restore pauses this retention. 0 below kvorum.version 14. */
int64_t meta_retention_pause_for(const struct meta_image *image, int64_t retention_ms);
/* The length of t's pause, which begins at meta_topic_restored_ms and may be over. 0 if t has had
 * none, or if a shorter retention has ended it. */
int64_t meta_retention_pause_ms(const struct meta_image *image, const struct meta_topic *t);

#endif
