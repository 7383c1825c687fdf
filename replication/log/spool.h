#ifndef LOG_SPOOL_H
#define LOG_SPOOL_H

/* A repair that is too large for memory collects its batches in one temporary file of the log, so
 * that the segment is rewritten only once. log_open removes that file. The calls are queued with
 * those of ranges.h, and have their common errors. */

#include "replication/log/ranges.h"

/* Write the block, which is referenced and has whole batches, after the `position` bytes that the
 * spool has. Position 0 starts a new spool. -KB_ETOOBIG: no segment could hold that much. */
void log_spool_append(struct log *log, uint64_t position, struct kb_block *block, log_done_fn *fn,
                      void *user);
/* As log_range_install, with the spool's size_bytes as the batches. Drop the spool afterwards. */
void log_spool_install(struct log *log, int64_t from, int64_t to, uint64_t size_bytes,
                       log_done_fn *fn, void *user);
/* Remove the spool, if there is one and the log is open. */
void log_spool_drop(struct log *log);

#endif
