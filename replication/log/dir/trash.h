#ifndef LOG_TRASH_H
#define LOG_TRASH_H

#include "replication/log/dir/dir.h"

/* The logs of deleted topics in a data directory (rule 8.6), and how a log gets from there, or from
 * the stray logs, back into service. This module keeps no time and knows no metadata: its owner
 * decides what goes when. Failures are final for the directory, except those named here. */

enum log_trash_state {
    LOG_TRASH_KEPT,
    LOG_TRASH_ADOPTING,
    LOG_TRASH_ERASING,
    LOG_TRASH_RELEASING, /* the entry is becoming a stray log */
};

/* Owned by the directory, and valid until the current event ends. */
struct log_trash_entry {
    struct kb_uuid topic_id;
    int32_t partition;
    enum log_trash_state state;
    uint64_t size_bytes;
    int32_t found_epoch; /* the log's last leader epoch, if the start has found it; or -1 */
    char *name;          /* of its directory */
};

/* NULL if there is none. */
struct log_trash_entry *log_trash_find(struct log_dir *dir, const struct kb_uuid *topic_id,
                                       int32_t partition);
/* The entry after this one; after NULL, the first. NULL at the end. */
struct log_trash_entry *log_trash_next(struct log_dir *dir, const struct log_trash_entry *after);

struct log_trash_totals {
    size_t count;
    size_t leaving; /* of these, not LOG_TRASH_KEPT */
    uint64_t size_bytes;
    uint64_t changes; /* rises whenever an entry comes, goes or changes its state */
};
struct log_trash_totals log_trash_totals(const struct log_dir *dir);

/* From now on stray logs get the file `set-aside` too, which older releases do not know. */
void log_trash_enable(struct log_dir *dir);

/* Move a closed log to the trash, with its checkpointed offsets. When fn runs the handle is dead
 * and its path is free; but with -KB_ENOSPC the log is where it was. */
void log_trash_put(struct log_dir *dir, struct log_dir_log *log, const struct kb_uuid *topic_id,
                   log_dir_done_fn *fn, void *arg);
/* These two take an entry that is LOG_TRASH_KEPT. It disappears in a later event. Erasing needs no
 * space; an entry that finds no space to become a stray log is kept. */
void log_trash_erase(struct log_dir *dir, struct log_trash_entry *e);
void log_trash_release(struct log_dir *dir, struct log_trash_entry *e);

/* Adoption makes the trash entry or stray log `name` the log of a handle whose path is free:
 *   1. log_adopt_marks sets the handle's marks to the saved ones. -KB_ENOENT: there is no such
 *      log, and a trash entry of this name is gone. -KB_ELIMIT: it is a stray log with an
 *      epoch at or above epoch_limit.
 *   2. log_dir_marks_gone, until it is true, makes them durable.
 *   3. log_adopt moves the files and gives them the topic id. Then log_open may follow.
 * After a crash or -KB_ENOSPC, the log is either where it was or in place with its marks. */
void log_adopt_marks(struct log_dir *dir, struct log_dir_log *log, const char *name,
                     int32_t epoch_limit, log_dir_done_fn *fn, void *arg);
void log_adopt(struct log_dir *dir, struct log_dir_log *log, const char *name,
               const struct kb_uuid *topic_id, log_dir_done_fn *fn, void *arg);

#endif
