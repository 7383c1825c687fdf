#ifndef LOG_INDEX_FILE_H
#define LOG_INDEX_FILE_H

/* The lookups of index.h in a closed segment's files, which read only the entries that they
 * compare. For disk jobs. A file that cannot be read gives the result for an empty index. Nothing
 * checks the files, so the caller must compare a result with the segment's batches. */

#include "proto/base/env.h"
#include "replication/log/format/index.h"

uint32_t log_index_file_lookup(struct kb_fs *fs, const char *path, uint32_t relative_offset);
struct log_index_time log_index_file_lookup_time(struct kb_fs *fs, const char *path,
                                                 int64_t timestamp);

#endif
