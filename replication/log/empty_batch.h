#ifndef LOG_EMPTY_BATCH_H
#define LOG_EMPTY_BATCH_H

/* What takes the place of lost records, in a log or in the bucket. */

#include "proto/base/bytes.h"

/* Append a batch without records that takes the offsets [from, to), which are of one epoch. */
void log_empty_batch(int64_t from, int64_t to, int32_t epoch, struct kb_buf *ret);

#endif
