#ifndef SRV_VOLUME_PRIVATE_H
#define SRV_VOLUME_PRIVATE_H

#include <sys/statvfs.h>

#include "proto/base/env.h"

/* Makes many new files and directories durable with one syncfs. No append to an existing log waits
 * for that call. Returns 0, an error, or -KB_EUNSUPPORTED if the paths have to be synced one by
 * one: they are few or on several volumes, syncfs cannot be trusted here or has failed, or it would
 * wait for much other data. */
int srv_volume_sync(const struct kb_fs_path *paths, size_t count);
/* Implements kb_fs_reclaim for the directory at path. */
void srv_volume_reclaim(const char *path);
/* statvfs of a directory, whose free space reflects nearly all of *uncounted_bytes. To get that, it
 * may sync the volume and lower that count, more often the fuller the volume is. 0 or a file error.
 */
int srv_volume_stat(const char *path, _Atomic uint64_t *uncounted_bytes, struct statvfs *ret);

#endif
