#ifndef META_SURVEY_PRIVATE_H
#define META_SURVEY_PRIVATE_H

/* What the elections use of a survey, and of each other. */

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/survey.h"

struct meta_epoch_end {
    int32_t epoch;
    int64_t end_offset;
};

/* One replica's log, as in LogInfoResponse. */
struct meta_log_info {
    int32_t last_epoch; /* of its last record; -1 if it has none */
    int64_t start_offset, end_offset, high_watermark;
    int64_t corrupt_offsets;
    bool corrupt_end;
    size_t epochs_count;
    struct meta_epoch_end epochs[];
};

/* ---- survey.c ---- */

struct meta_survey *meta_survey_new(const struct meta_controller *c);
/* Does nothing if the partition is part of the survey already. */
void meta_survey_add(struct meta_survey *s, const struct meta_partition *p);
/* Add p if it has no leader. Creates *s when it is first needed. */
void meta_survey_add_leaderless(struct meta_survey **s, const struct meta_controller *c,
                                const struct meta_partition *p);
/* Visit the partitions that still have no leader. The others leave the survey, as do those for
 * which keep returns false. */
typedef bool meta_survey_keep_fn(struct meta_plan *plan, const struct meta_partition *p);
void meta_survey_filter(struct meta_survey *s, struct meta_plan *plan, meta_survey_keep_fn *keep);
/* p is part of the survey, and each live replica has responded or has had its time. s may be NULL.
 */
bool meta_survey_has_waited(const struct meta_survey *s, const struct meta_partition *p,
                            uint64_t now_ms);
/* The valid response of a live replica, or NULL. s may be NULL. */
const struct meta_log_info *meta_survey_info(const struct meta_survey *s,
                                             const struct meta_partition *p, int32_t broker_id);

/* ---- elect.c ---- */

/* Elect one of ISR or ELR, if the partition has no live leader and rule 4.5 allows it. */
void meta_elect_cleanly(struct meta_change *ch, struct meta_plan *plan);
/* The winner of an unclean election on request, or -1. */
int32_t meta_elect_best(const struct meta_plan *plan, const struct meta_survey *survey,
                        const struct meta_partition *p);
/* Make this live replica the leader and only ISR member. why is for the log. */
void meta_elect_install(struct meta_change *ch, struct meta_plan *plan, int32_t id,
                        const char *why);

/* ---- elect_unclean.c ---- */

/* Decide an unclean election of ElectLeaders into *ch, which is begun. Unless it is refused, the
 * caller emits *ch. */
struct meta_verdict meta_elect_requested(struct meta_change *ch, struct meta_plan *plan,
                                         const struct meta_survey *survey, struct kb_arena *arena);

#endif
