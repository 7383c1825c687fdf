#ifndef LOG_JOURNAL_FILES_H
#define LOG_JOURNAL_FILES_H

#include "proto/base/env.h"
#include "replication/log/journal/entry.h"

/* The journal's file operations, for jobs. `root` is the data directory. All return 0 or the error
 * of a file call. */

/* The path of a file of entries; the caller frees it. */
char *log_journal_file_path(const char *root, size_t index);
/* How a new file gets its blocks. A reader finds zeros in each case. */
enum log_journal_fill {
    LOG_JOURNAL_ZEROS,        /* written, so that a sync of entries changes no metadata */
    LOG_JOURNAL_ZEROS_GENTLY, /* in small pieces, so that no append waits behind the whole file */
    LOG_JOURNAL_ALLOCATED,    /* not written, if the file system can allocate them */
};
/* Creates a journal file durably. Returns -KB_ENOSPC also if the volume has little free space. */
int log_journal_file_create(struct kb_fs *fs, const char *root, size_t index, size_t size_bytes,
                            enum log_journal_fill fill);
/* Removes the whole journal. Its entries must not be needed any more. */
int log_journal_remove(struct kb_fs *fs, const char *root);

int log_journal_point_save(struct kb_fs *fs, const char *dir, const char *name,
                           struct log_journal_point point);
/* Also -KB_ENOENT and -KB_ECORRUPT. */
int log_journal_point_load(struct kb_fs *fs, const char *dir, const char *name,
                           struct log_journal_point *ret);

/* Syncs a segment unless it is gone. Never -KB_ENOSPC: a failed sync is final (rule 9.3). */
int log_journal_sync_path(struct kb_fs *fs, const char *path);
/* Like log_journal_sync_path, but calls kb_fs_write_back instead of syncing. */
int log_journal_write_back_path(struct kb_fs *fs, const char *path);

/* A lost or older point would bring void entries back, so each has a copy.
 * That of the start point is not synced, because any value that it has had is safe. */
#define LOG_JOURNAL_START_COPY LOG_JOURNAL_FILE "-copy"
int log_journal_start_copy_save(struct kb_fs *fs, const char *root, struct log_journal_point point);
/* If the named copy is intact and of the same journal, raises *point to it and returns true. */
bool log_journal_point_raise(struct kb_fs *fs, const char *dir, const char *name,
                             struct log_journal_point *point);
/* The start point, with the mark that LOG_JOURNAL_START_BYTES describes. */
int log_journal_start_save(struct kb_fs *fs, const char *root, struct log_journal_point point);
int log_journal_start_spans_rolls(struct kb_fs *fs, const char *root, bool *ret);

#endif
