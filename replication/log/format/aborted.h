#ifndef LOG_ABORTED_H
#define LOG_ABORTED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/bytes.h"

/* The index of a log's aborted transactions. It has an entry for each one with records in the log,
 * and none whose marker is gone: a consumer skips a producer's records from the first offset until
 * it sees that marker. No I/O; zero-initialize to start. */

struct log_aborted_txn {
    int64_t producer_id;
    int64_t first_offset;
    int64_t marker_offset;
    int64_t stable_offset; /* no transaction that ends later begins below it */
};

struct log_aborted {
    struct log_aborted_txn *entries; /* by marker offset */
    size_t count, capacity;
    int64_t start_offset; /* entries with earlier markers were dropped */
    bool has_file;        /* the log needs the file, or has one to keep up to date */
};

void log_aborted_release(struct log_aborted *a);
/* Free the array's capacity if most of it is unused. */
void log_aborted_shrink(struct log_aborted *a);
/* The marker is above all others. */
void log_aborted_add(struct log_aborted *a, const struct log_aborted_txn *txn);
/* The number of entries whose markers are below offset. */
size_t log_aborted_count_below(const struct log_aborted *a, int64_t offset);
/* Drop the entries whose markers are at or above offset. */
void log_aborted_truncate_end(struct log_aborted *a, int64_t offset);
/* Drop the entries whose markers are below offset. Returns whether there were any. */
bool log_aborted_truncate_start(struct log_aborted *a, int64_t offset);
/* Drop the entries with these marker offsets, which ascend. Unknown ones are ignored. */
void log_aborted_remove(struct log_aborted *a, const int64_t *markers, size_t count);
/* The transactions that overlap [from, to), by first offset. The caller frees; NULL for none. */
struct log_aborted_txn *log_aborted_find(const struct log_aborted *a, int64_t from, int64_t to,
                                         size_t *ret_count);

enum { LOG_ABORTED_VERSION = 1 };
/* Append the file's contents for a log that ends at end_offset. */
void log_aborted_format(const struct log_aborted *a, int64_t end_offset, struct kb_buf *ret);
/* 0 and an index for the caller to release, or -KB_ECORRUPT, or -KB_EUNSUPPORTED. */
int log_aborted_parse(const uint8_t *data, size_t size, struct log_aborted *ret,
                      int64_t *ret_end_offset);

#endif
