#ifndef SRV_SYNC_PATHS_PRIVATE_H
#define SRV_SYNC_PATHS_PRIVATE_H

#include "proto/base/env.h"

/* The server's kb_fs_ops.sync_all. For hundreds of paths it syncs the volume or, where that is not
 * reliable, several paths at a time. -KB_EUNSUPPORTED: the caller must sync them one by one. */
int srv_sync_paths(const struct kb_fs_path *paths, size_t count);

#endif
