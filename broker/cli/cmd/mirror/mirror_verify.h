#ifndef CLI_MIRROR_VERIFY_H
#define CLI_MIRROR_VERIFY_H

/* Shared by the files of kvorum mirror verify. */

#include "broker/admin/util/progress.h"
#include "broker/cli/cmd/mirror/mirror.h"
#include "proto/cluster/mirror_verdict.h"

/* From the best to the worst. */
enum outcome { EQUAL, PENDING, INCOMPLETE, FAILED, DIFFERENT };

struct partition {
    const char *topic;
    int32_t index;
    int32_t leader;
    enum outcome outcome;
    int64_t expected; /* offsets to compare, for the bar */
    bool is_promoted; /* so the source must have nothing more */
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
    struct partition *partitions; /* by topic */
    size_t count;
    size_t capacity;
    size_t first_pending;
    json_t *skipped, *groups;   /* what is missing or differs, and fails the verification */
    json_t *left_out;           /* what is not compared, and does not */
    int64_t compared_groups;    /* -1 = none can be */
    struct partition inventory; /* only its outcome, text and error */
    const Kvorum__MirrorInventoryResponse *found; /* in the run's arena; NULL if it has failed */
    const Kvorum__MirrorPromotedStatus *promoted; /* never NULL */
    size_t promoted_count;                        /* selected topics, also those left out */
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
