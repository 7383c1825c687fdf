#ifndef LOG_OFFSETS_H
#define LOG_OFFSETS_H

/* The file log-offsets: what a log must take along to another data directory. It is also the second
 * copy by which a start checks the checkpoints and partition.metadata (OFFSETS.md).
 *
 * The data directory creates it, and the log amends or removes it. While the log is open, both do
 * so only in jobs of the files lane. Recovery only reads it. A log is complete without it. */

#include "proto/base/env.h"
#include "proto/base/uuid.h"

enum { LOG_OFFSETS_CHECKPOINTS = 5 };
#define LOG_OFFSETS_SEQUENCE_MAX (INT64_MAX / 2)

struct log_offsets {
    struct kb_uuid topic_id;
    int32_t partition;
    int64_t first_segment; /* the broker has deleted no segment's records from this offset on */
    int64_t gaps_below;    /* partition.metadata has at least this value */
    int64_t start, cleaner, purged; /* -1: unset */
    /* The data directory that wrote it, and the sequence numbers that its checkpoints had reached
     * durably, by enum log_dir_mark. */
    struct kb_uuid directory_id;
    int64_t sequences[LOG_OFFSETS_CHECKPOINTS];
};

void log_offsets_format(const struct log_offsets *o, struct kb_buf *ret);
/* 0 or -KB_ECORRUPT. */
int log_offsets_parse(struct kb_view text, struct log_offsets *ret);

/* Also -KB_ENOENT. A file that the disk cannot read is -KB_ECORRUPT. */
int log_offsets_load(struct kb_fs *fs, const char *dir, struct log_offsets *ret);
/* Unless `durable`, a power loss may leave the previous file or a corrupt one. -KB_ENOSPC: the
 * previous file is durably gone. */
int log_offsets_save(struct kb_fs *fs, const char *dir, const struct log_offsets *o, bool durable);
/* Durably raises the two values in the file, if there is one, or else removes it. */
int log_offsets_raise(struct kb_fs *fs, const char *dir, int64_t first_segment, int64_t gaps_below);
/* Durably. 0 also if there is none. */
int log_offsets_remove(struct kb_fs *fs, const char *dir);

#endif
