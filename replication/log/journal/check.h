#ifndef LOG_JOURNAL_CHECK_H
#define LOG_JOURNAL_CHECK_H

#include "proto/base/env.h"

/* Do the journal's files in root belong together? Otherwise a replay would skip entries that may be
 * the only copy of records, and then remove them. Runs in a job, and only reads.
 *
 * Returns NULL, or a new string that names the file. Read errors are left to the replay. No crash
 * leaves a finding, except one of a release before 0.6.0 while it removes its journal. */
char *log_journal_check(struct kb_fs *fs, const char *root, size_t file_bytes);

#endif
