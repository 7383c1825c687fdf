#ifndef LOG_STAGING_H
#define LOG_STAGING_H

#include "replication/log/dir/dir.h"

/* A stray log or a copy under construction. It has the name of a deleted log, which the next start
 * removes after a crash. Functions that take a kb_fs run inside jobs. The struct owns its strings.
 */
struct log_staging {
    char *parent; /* the data directory */
    char *path;   /* to create and fill */
    char *stray;  /* the final path of the stray log */
};

/* For the log at this path. random makes the names unique. */
void log_staging_init(struct log_staging *s, const char *log_path, uint64_t random);
void log_staging_release(struct log_staging *s);
/* Durably rename the directory, whose files are synced, and log a warning. 0 or a file error. */
int log_staging_commit(struct kb_fs *fs, const struct log_staging *s);
/* Remove the directory, if it exists. */
void log_staging_discard(struct kb_fs *fs, const struct log_staging *s);

/* For a trash entry instead of a stray log: name it, commit it in the job, and then enter it into
 * the directory's list. */
void log_staging_for_trash(struct log_staging *s, const char *topic, int32_t partition,
                           const struct kb_uuid *topic_id);
int log_staging_commit_trash(struct kb_fs *fs, const struct log_staging *s, int32_t partition,
                             int64_t end_offset);
void log_staging_list_trash(struct log_dir *dir, const struct log_staging *s, uint64_t size_bytes);

/* On the state loop: make the synced directory the log of this handle, durably, then call fn. After
 * -KB_ENOSPC, -KB_EEXIST or -KB_ENOENT it is where it was. */
void log_staging_install(struct log_dir *dir, const struct log_staging *s, struct log_dir_log *log,
                         log_dir_done_fn *fn, void *arg);
/* On the state loop: remove the directory in the background. */
void log_staging_remove(struct log_dir *dir, const struct log_staging *s);

#endif
