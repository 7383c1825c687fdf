#ifndef LOG_DIR_OFFLINE_H
#define LOG_DIR_OFFLINE_H

#include "proto/base/env.h"
#include "replication/log/dir/dir_text.h"

/* For commands that work on the data directory of a stopped node. Unlike a start, they create,
 * format and repair nothing. The functions that take a kb_fs run inside jobs. */

/* Reads the directory's identity and takes its lock. cluster_id may be NULL. On an error nothing is
 * locked, and *ret_reason is a new string for the operator:
 *   -KB_ENOENT   it is no data directory
 *   -KB_EINVAL   it belongs to another node or cluster
 *   -KB_EBUSY    a process is using it */
int log_dir_offline_lock(struct kb_fs *fs, const char *root, int32_t node_id,
                         const char *cluster_id, struct dir_meta *ret, char **ret_reason);
void log_dir_offline_unlock(struct kb_fs *fs, const char *root);

/* Reads the identity, and takes no lock. -KB_ENOENT: the directory is empty or missing. After any
 * other error, *ret_reason is a new string for the operator. */
int log_dir_offline_identify(struct kb_fs *fs, const char *root, struct dir_meta *ret,
                             char **ret_reason);

/* The last broker epoch that the directory has stored (rule 8.4), or -1. */
int64_t log_dir_offline_broker_epoch(struct kb_fs *fs, const char *root);
/* For a start, before log_dir_open: takes the lock. Unlike that, it formats an unused directory
 * that already holds a log, unless identity is NULL. */
int log_dir_offline_claim(struct kb_fs *fs, const char *root, const struct dir_meta *identity);

/* The path of the log `name` as a stray log with this id. A new string. */
char *log_dir_offline_stray_path(const char *root, const char *name, uint64_t id);
/* Removes a log's directory, if there is one. Syncs nothing. */
int log_dir_offline_remove_log(struct kb_fs *fs, const char *path);
/* Frees the space of the reserve file, which the next start makes again. -KB_ENOENT without one. */
int log_dir_offline_release_reserve(struct kb_fs *fs, const char *root);

#endif
