#ifndef META_FOLDER_H
#define META_FOLDER_H

/* The cluster's folder in the bucket, and the marker that shows how recent it is (rules 15.18 to
 * 15.21). The first part of a name in the bucket is a folder's id. It is the bootstrap id, unless
 * the operator has given the cluster a new folder. */

#include "coordinator/metadata/image.h"

/* The only folder in which this cluster writes. */
uint64_t meta_bucket_folder(const struct meta_image *image);
/* The cluster's last folder in the given history. Each quorum recovery begins a history, and the
 * first is 0. */
uint64_t meta_history_folder(const struct meta_image *image, size_t history);

struct meta_folder_marker {
    uint64_t generation; /* rises by one with each marker; 0: the folder has had none */
    uint64_t token;      /* random, because copies of a cluster count the same generations */
};
struct meta_folder_marker meta_folder_marker(const struct meta_image *image);

/* A command as in controller.h. The cluster leaves its folder and its backups, which then count
 * as another cluster's. id is random and not 0. */
struct meta_result;
void meta_folder_leave(const struct meta_image *image, uint64_t id, struct meta_result *result);

#endif
