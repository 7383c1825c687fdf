#ifndef META_DIRECTORY_H
#define META_DIRECTORY_H

/* The log directories of brokers in the image (rules 9.11-9.15). Results are valid until the next
 * apply. */

#include "coordinator/metadata/image.h"

/* In an otherwise empty directory: the operator has replaced the disk at this path. */
#define META_DIRECTORY_REPLACE_FILE "kvorum.replace"

/* NULL if b is NULL or has no such directory. */
const struct meta_directory *meta_broker_directory(const struct meta_broker *b,
                                                   const struct kb_uuid *id);
/* The id of the directory that the broker's replica is assigned to. NULL if p is NULL or the broker
 * is no replica. */
const struct kb_uuid *meta_replica_directory(const struct meta_partition *p, int32_t broker_id);

/* What is wrong with the disk under a replica, by the flags of its directory and of its broker. A
 * fenced broker alone sets none of these. */
struct meta_replica_disk {
    bool offline; /* the replica counts as dead */
    bool stalled; /* or full (9.4) */
    bool slow;    /* 9.10 */
};
struct meta_replica_disk meta_replica_disk(const struct meta_image *image,
                                           const struct meta_partition *p, int32_t broker_id);
/* The broker is unfenced, and its replica of p is not in an offline directory. */
bool meta_replica_live(const struct meta_image *image, const struct meta_partition *p,
                       int32_t broker_id);

/* Compares two paths without regard to repeated or trailing slashes. a has a_size bytes. */
bool meta_path_equal(const char *a, size_t a_size, const char *b);
/* The broker's cordoned.log.dirs names the directory (KIP-1066): it gets no new replicas. */
bool meta_directory_cordoned(const struct meta_image *image, int32_t broker_id,
                             const struct meta_directory *d);
/* All its directories that are not offline are cordoned. */
bool meta_broker_cordoned(const struct meta_image *image, int32_t broker_id);

#endif
