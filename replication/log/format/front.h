#ifndef LOG_FRONT_H
#define LOG_FRONT_H

/* Tells whether a log without log-offsets may have lost its oldest segments (OFFSETS.md). These
 * calls run in jobs, and only read. A file that they cannot read is no evidence. */

#include "proto/base/env.h"

/* The base offset that the first segment should have, by the log's epoch file and its checkpointed
 * start offset (-1: unset). It is `found` if either shows that nothing below that is missing. */
int64_t log_front_expected(struct kb_fs *fs, const char *dir, int64_t start, int64_t found);
/* Whether this closed segment has no bytes, like one that stands for missing segments. */
bool log_front_is_empty(struct kb_fs *fs, const char *dir, int64_t base);

#endif
