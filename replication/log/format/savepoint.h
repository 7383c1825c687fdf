#ifndef LOG_FORMAT_SAVEPOINT_H
#define LOG_FORMAT_SAVEPOINT_H

#include "replication/log/format/scan.h"

/* The file `savepoint`: what recovery would learn from the active segment up to some batch. It is
 * written only when those batches and their epochs are durable, and a log never needs it.
 * The functions that take fs run inside jobs. */
struct log_savepoint {
    int64_t segment_base;
    uint64_t last_position; /* of that batch */
    uint8_t last_head[LOG_HEAD_SIZE];
    int64_t age_position;         /* see struct log_age_check; -1: none is needed */
    struct kb_buf offsets, times; /* as in the index files */
    struct kb_buf producers;      /* as in a snapshot */
};
void log_savepoint_release(struct log_savepoint *s);

/* Replaces the file durably. */
int log_savepoint_write(struct kb_fs *fs, const char *dir, const struct log_savepoint *s);
/* 0, -KB_ENOENT, -KB_ECORRUPT (also for another version) or another file error. */
int log_savepoint_read(struct kb_fs *fs, const char *dir, struct log_savepoint *ret);
/* Durably. A missing file is not an error. */
int log_savepoint_remove(struct kb_fs *fs, const char *dir);

#endif
