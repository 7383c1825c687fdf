#ifndef LOG_VOLUME_H
#define LOG_VOLUME_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/env.h"
#include "proto/cluster/space.h"

/* Decides who may use the last free space of the data directory's volume (rule 9.7).
 *
 * The *reserve* is a file that keeps space from other programs. The *margin* is free space, a
 * quarter of the reserve's size, for the metadata log, small files and the blocks that a
 * copy-on-write file system needs to rewrite others. Records take neither. Every decision reads the
 * volume and the file afresh, so no crash can leave a wrong one behind. */

#define LOG_FILE_RESERVE "kvorum.reserve"

/* Constant, so a job may keep a copy. All zero: no limits. */
struct log_volume_limits {
    const char *root;       /* the data directory, which owns the string */
    uint64_t reserve_bytes; /* as configured; 0: no reserve and no margin */
};

/* What the state loop knows. The data directory owns it and measures it every second. */
struct log_volume {
    struct log_volume_limits limits;
    uint64_t total_bytes;
    uint64_t free_bytes;
    uint64_t missing_inodes; /* how many more must be free for the broker to work; usually 0 */
    bool full; /* Appends and new logs are refused. A log that finds no space sets this too. */
    /* Copies wait for space (rule 9.17). A copy that is refused space sets this too. */
    bool crowded;
    /* Set this to have the volume measured at once. A measurement that begins later clears it. */
    bool stale;
};
uint64_t log_volume_margin(const struct log_volume *v);
/* The free bytes that the class must leave while the reserve file exists. */
uint64_t log_volume_floor(const struct log_volume *v, enum kc_space_class class);
/* The bytes that the class could take at the last measurement. UINT64_MAX if the volume reports no
 * size. */
uint64_t log_volume_room(const struct log_volume *v, enum kc_space_class class);

/* The functions below run inside jobs. They return 0, -KB_ENOSPC or another file error. */

/* Returns 0 if the class may take this many bytes, and otherwise a negative error. Only a cleanup
 * may use the space of a released reserve. */
int log_volume_admit(struct kb_fs *fs, const struct log_volume_limits *limits,
                     enum kc_space_class class, uint64_t bytes);
/* Like log_volume_admit for a cleanup, but releases the reserve file if the bytes fit only without
 * it. */
int log_volume_borrow(struct kb_fs *fs, const struct log_volume_limits *limits, uint64_t bytes);
/* Remove the reserve file. 0 also if it was missing. */
int log_volume_release(struct kb_fs *fs, const struct log_volume_limits *limits);

/* At a start, or when the volume has grown: give an existing reserve file its space, or else
 * remove it. A copied file holds none, and a power loss may undo the reservation. Never -KB_ENOSPC.
 */
int log_volume_refill(struct kb_fs *fs, const struct log_volume_limits *limits);

struct log_volume_check {
    /* in */
    bool was_full; /* then it stays full until half a margin more is free */
    bool was_crowded, was_stale;
    bool may_restore;
    /* out */
    uint64_t total_bytes;
    uint64_t free_bytes;
    uint64_t missing_inodes;
    bool reserve_present;
    bool restore_failed; /* the volume reported enough space, but a quota may apply */
    bool full, crowded;
};
/* Measure the volume. Release the reserve if half of the margin is gone, and restore it if that
 * leaves space for records. One call at a time. Never -KB_ENOSPC. */
int log_volume_check(struct kb_fs *fs, const struct log_volume_limits *limits,
                     struct log_volume_check *check);

#endif
