#ifndef SRV_VOLUME_PRIVATE_H
#define SRV_VOLUME_PRIVATE_H

#include "proto/base/env.h"

/* Makes many new files and directories durable with one syncfs. No append to an existing log waits
 * for it. 0, an error, or -KB_EUNSUPPORTED if they have to be synced one by one: they are few,
 * syncfs cannot be trusted here, or it would wait for much other data. */
int srv_volume_sync(const struct kb_fs_path *paths, size_t count);
/* Implements kb_fs_reclaim for the directory at path. */
void srv_volume_reclaim(const char *path);

#endif
