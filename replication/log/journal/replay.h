#ifndef LOG_JOURNAL_REPLAY_H
#define LOG_JOURNAL_REPLAY_H

#include "proto/base/env.h"

/* Copies the entries of the journal in `root`, if there is one, into the segments of the named
 * partition directories, syncs those and removes the journal. Logs that may have lost an entry get
 * the cut-tail marker. Runs in a job, before any log is recovered. 0, or the error of a file call;
 * it can be repeated after an error or a crash. */
int log_journal_replay(struct kb_fs *fs, const char *root, char *const *names, size_t count);

#endif
