#ifndef LOG_TAIL_H
#define LOG_TAIL_H

#include "replication/log/log.h"

/* Keep what log_truncate_to(offset) would remove as a stray log beside this log (rule 2.17). The
 * stray log has the topic id, the epochs and the segments from that batch on, so log_open accepts
 * it. It appears whole or not at all, under a new name each time, and this log does not change.
 * The caller appends and truncates nothing until fn is called.
 *
 * fn gets 0 once the stray log is durable, or if there was nothing to keep. -KB_ENOSPC: try again
 * later. Any other error is final for the log (on_failed). */
void log_save_tail(struct log *log, int64_t offset, log_done_fn *fn, void *user);

struct log_tail_target {
    struct log_dir *dir; /* holds the log */
    struct kb_uuid topic_id;
    int32_t partition;
    char topic[250];
};
/* The same, but it becomes the trash entry of another topic. An entry that exists stays as
 * it is. `to` is borrowed until fn is called or the log is freed. */
void log_trash_tail(struct log *log, int64_t offset, const struct log_tail_target *to,
                    log_done_fn *fn, void *user);

#endif
