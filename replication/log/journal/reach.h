#ifndef LOG_JOURNAL_REACH_H
#define LOG_JOURNAL_REACH_H

#include <stdbool.h>
#include <stdint.h>

/* Decides from the names of a log's files which segments take journal entries. Pure. */
struct log_journal_reach {
    bool spans_rolls;                   /* as the journal's start point says */
    int64_t newest, previous, snapshot; /* the last two segments and the last snapshot; -1: none */
};
struct log_journal_reach log_journal_reach_of(bool spans_rolls);
/* Call for each file of the log, in the order of their names. */
void log_journal_reach_note(struct log_journal_reach *r, const char *name);
/* True for the newest segment, and for both segments of a roll that has not finished. The second of
 * those may have no file. */
bool log_journal_reaches(const struct log_journal_reach *r, int64_t base_offset);

#endif
