#include "replication/log/journal/reach.h"

#include "proto/base/mutant.h"
#include "replication/log/format/scan.h"

struct log_journal_reach log_journal_reach_of(bool spans_rolls)
{
    return (struct log_journal_reach){spans_rolls, -1, -1, -1};
}

void log_journal_reach_note(struct log_journal_reach *r, const char *name)
{
    int64_t offset = 0;
    if (log_segment_name_parse(name, ".log", &offset)) {
        r->previous = r->newest;
        r->newest = offset;
    } else if (log_segment_name_parse(name, ".snapshot", &offset)) {
        r->snapshot = offset;
    }
}

/* A roll writes the snapshot at its offset last, when neither segment depends on the journal. */
bool log_journal_reaches(const struct log_journal_reach *r, int64_t base_offset)
{
    if (r->newest < 0 || base_offset < 0)
        return false;
    if (base_offset == r->newest)
        return true;
    if (!r->spans_rolls)
        return false;
    if (base_offset > r->newest)
        return r->snapshot < base_offset && !KB_MUTANT("journal-skips-lost-segment");
    return base_offset == r->previous && r->snapshot < r->newest &&
           !KB_MUTANT("journal-skips-rolled-segment");
}
