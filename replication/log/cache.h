#ifndef LOG_CACHE_H
#define LOG_CACHE_H

#include "replication/log/log.h"

/* Like log_read, but only from the tail cache, and including batches that are not written yet.
 * False if the cache does not hold r->offset; r->records is then empty. */
bool log_read_tail(struct log *log, struct log_read *r);

#endif
