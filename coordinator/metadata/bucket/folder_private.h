#ifndef META_FOLDER_PRIVATE_H
#define META_FOLDER_PRIVATE_H

#include "coordinator/metadata/bucket/folder.h"
#include "coordinator/metadata/image_private.h"

/* The folders from this history on are the cluster's own. It has left the earlier ones. */
size_t meta_folder_first_history(const struct meta_image *image);
/* Whether the record commits the next marker of the present folder. */
bool meta_folder_is_next_marker(const struct meta_image *image, const Kc__FolderRecord *r);

#endif
