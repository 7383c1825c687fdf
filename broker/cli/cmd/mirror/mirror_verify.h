#ifndef CLI_MIRROR_VERIFY_H
#define CLI_MIRROR_VERIFY_H

/* Shared by the files of kvorum mirror verify. */

#include "broker/admin/util/progress.h"
#include "broker/cli/cmd/mirror/mirror.h"
#include "proto/cluster/mirror_verdict.h"

/* The outcomes of a comparison, ordered from the best to the worst. */
enum outcome { EQUAL, PENDING, INCOMPLETE, FAILED, DIFFERENT };

struct partition {
    const char *topic;
    int32_t index;
    int32_t leader;
    enum outcome outcome;
    int64_t expected; /* offsets to compare, for the progress bar */
    bool is_promoted; /* a promoted partition's source must have no further records */
    const char *halt_reason;
    bool may_halt;
    bool has_left_out;
    unsigned failures;
    struct kc_verdict verdict;
    const char *text; /* the difference or the last error, in the run's arena */
    int16_t error;
};

struct verification {
    struct cli_mirror_run *run;
    struct partition *partitions; /* ordered by topic */
    size_t count;
    size_t capacity;
    size_t first_pending;
    json_t *skipped, *groups; /* what is missing or differs, and fails the verification */
    json_t *left_out;         /* what is not compared, and does not fail the verification */
    int64_t compared_groups;  /* -1 if groups cannot be compared */
    /* The result of the inventory; only outcome, text and error are used. */
    struct partition inventory;
    /* The source's inventory, in the run's arena; NULL if the request has failed. */
    const Kvorum__MirrorInventoryResponse *found;
    const Kvorum__MirrorPromotedStatus *promoted; /* never NULL */
    /* Selected topics that are promoted, including those left out. */
    size_t promoted_count;
    struct cli_progress line;
};

static inline int64_t lag_of(const struct partition *p)
{
    const Kvorum__MirrorVerifyResponse *r = &p->verdict.last;
    return r->end_offset >= 0 && r->source_end > r->end_offset ? r->source_end - r->end_offset : 0;
}

/* Prints the result, and returns the exit code. */
int cli_verification_report(const struct verification *v);

#endif
