#ifndef SRV_SYNC_PATHS_PRIVATE_H
#define SRV_SYNC_PATHS_PRIVATE_H

#include "proto/base/env.h"

/* Implements the server's kb_fs_ops.sync_all. For hundreds of paths, syncs the whole volume or,
 * where that is not reliable, several paths at a time. Returns 0, an error, or -KB_EUNSUPPORTED if
 * the caller must sync the paths one by one. */
int srv_sync_paths(const struct kb_fs_path *paths, size_t count);

#endif
