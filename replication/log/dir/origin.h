#ifndef LOG_DIR_ORIGIN_H
#define LOG_DIR_ORIGIN_H

#include "replication/log/dir/dir.h"

/* The file `origin` says where a log was last in service. It tells a log that an operator has moved
 * to another directory from a stale or incomplete copy (rules 9.15, 9.16). Functions that take a
 * kb_fs run inside jobs. */

/* All zero: the log has no intact file. */
struct log_origin {
    int32_t node_id;
    struct kb_uuid directory_id; /* of the metadata log: the id under which the node votes */
    int64_t broker_epoch;        /* of the clean shutdown that closed it; 0: it is or was open */
    int64_t end_offset, high_watermark, size_bytes; /* at that shutdown */
};
static inline bool log_origin_is_of(const struct log_origin *o, int32_t node_id)
{
    return o->node_id == node_id && !kb_uuid_is_zero(&o->directory_id);
}
/* Fills the empty buffer ret. */
void log_origin_format(const struct log_origin *o, struct kb_buf *ret);
/* 0 or -KB_ECORRUPT. */
int log_origin_parse(struct kb_view text, struct log_origin *ret);
/* From the log at this path: `origin`, or else `origin-copy`. 0, or the error of a read. */
int log_origin_load(struct kb_fs *fs, const char *path, struct log_origin *ret);
/* Durably. 0 also if there was none. */
int log_origin_remove(struct kb_fs *fs, const char *path);

/* Logs of one data directory. Zero is the empty list. */
struct log_origins {
    struct log_origin_entry {
        char *name; /* TOPIC-N; owned */
        struct log_origin origin;
    } * entries;
    size_t count, capacity;
    size_t scanned;
};
void log_origins_release(struct log_origins *list);
/* Takes name. */
void log_origins_add(struct log_origins *list, char *name, const struct log_origin *origin);
/* Lists the partitions in root and reads some of their files. Repeat it while scanned < count: one
 * job for thousands would look like a disk that hangs. */
int log_origins_scan(struct kb_fs *fs, const char *root, struct log_origins *list);
/* In a list that was scanned. NULL if it has no such log. */
const struct log_origin *log_origins_find(const struct log_origins *list, const char *name);
/* Writes and syncs the files, skipping logs that are gone. A crash may leave them unreadable. The
 * list is borrowed until fn runs. */
void log_origins_write(struct log_dir *dir, const struct log_origins *list, log_dir_done_fn *fn,
                       void *arg);

#endif
