#ifndef LOG_TRASH_PRIVATE_H
#define LOG_TRASH_PRIVATE_H

/* What trash.c and adopt.c share with the rest of the directory. */

#include "replication/log/dir/dir_private.h"
#include "replication/log/dir/trash.h"

/* Takes over the entries that a start has found. */
void dir_trash_start(struct log_dir *dir, const struct dir_start *s);
void dir_trash_free(struct log_dir *dir);
bool dir_trash_is_enabled(const struct log_dir *dir);
/* NULL if the name is not that of an entry. */
struct log_trash_entry *dir_trash_find_named(struct log_dir *dir, const char *name);
void dir_trash_set_state(struct log_dir *dir, struct log_trash_entry *e, enum log_trash_state next);
void dir_trash_add(struct log_dir *dir, const char *name, uint64_t size_bytes, int32_t found_epoch);
void dir_trash_remove(struct log_dir *dir, struct log_trash_entry *e);

/* The contents of the file `set-aside` for this log. */
void dir_aside_of(const struct log_dir_log *log, struct kb_buf *ret);
/* In a job: write that file into the log's directory. */
int dir_aside_save(struct kb_fs *fs, const char *path, const struct kb_buf *text);

#endif
