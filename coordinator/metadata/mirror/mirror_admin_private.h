#ifndef META_MIRROR_ADMIN_PRIVATE_H
#define META_MIRROR_ADMIN_PRIVATE_H

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/mirror/mirror_admin.h"
#include "coordinator/metadata/mirror/mirror_private.h"

/* One command at work. */
struct meta_mirror_command {
    struct meta_controller *c;
    struct kb_arena *arena;
    struct meta_result *result;
    int64_t wall_ms;
    struct meta_trash_period trash;   /* only with a broker's update */
    const struct meta_mirror *mirror; /* NULL if the command concerns none, or creates it */
};

/* t may be NULL. */
static inline bool meta_mirror_owns(const struct meta_mirror *m, const struct meta_topic *t)
{
    return t != NULL && t->mirrored != NULL && t->mirrored->mirror_id == m->id;
}

/* ---- mirror_admin.c ---- */

/* Replaces the mirror's state, which also raises its changed_index. */
void meta_mirror_write(struct meta_mirror_command *k, const struct meta_mirror *next);
void meta_mirror_set_state(struct meta_mirror_command *k, const struct meta_topic *t,
                           enum meta_mirrored_state state);
/* The first halted partition, or NULL. */
const struct meta_partition *meta_mirror_halted_partition(const struct meta_topic *t);
/* Stop copying these topics under new leader epochs (rule 14.6). With `end`, the mirror ends.
 * ready lists the same topics in the same order; it is NULL for a failover. */
struct meta_verdict meta_mirror_stop(struct meta_mirror_command *k,
                                     const struct meta_topic *const *topics, size_t count,
                                     const Kvorum__MirrorReady *ready, bool end);

/* ---- mirror_groups.c ---- */

/* Begins the handovers of the groups that a `promote` names. */
struct meta_verdict meta_mirror_begin_handovers(struct meta_mirror_command *k,
                                                const Kvorum__MirrorRequest__Selection *req);
void meta_mirror_cancel_handovers(struct meta_mirror_command *k);
struct meta_verdict meta_mirror_finish_handovers(struct meta_mirror_command *k,
                                                 const Kvorum__MirrorUpdate *update);

/* ---- mirror_halts.c ---- */

/* Of the topics that a `resume` names. */
struct meta_verdict meta_mirror_end_halts(struct meta_mirror_command *k,
                                          const struct meta_topic *const *topics, size_t count,
                                          bool skip_deleted);
/* A copy gets these configs. Remember the present ones if they keep tombstones for less time. */
void meta_mirror_note_retention(struct meta_mirror_command *k, const struct meta_topic *t,
                                const struct meta_configs *next);

/* ---- mirror_alter.c ---- */

/* Whether the text has no control characters, and at most META_MIRROR_TEXT_MAX bytes. With `ascii`,
 * other characters than ASCII are refused too. */
bool meta_mirror_text_is_plain(const char *text, bool ascii);
/* Sets the exclusions, start and deletions that s has, and checks all filters. m borrows from s. */
struct meta_verdict meta_mirror_take_options(struct meta_mirror_command *k,
                                             const Kvorum__MirrorSettings *s,
                                             struct meta_mirror *m);
/* The same with the address and the other filters, for a copy of k->mirror. */
struct meta_verdict meta_mirror_take_changes(struct meta_mirror_command *k,
                                             const Kvorum__MirrorSettings *s,
                                             struct meta_mirror *m);
/* Whether two mirrors have the same options. The start time is ignored, because it is cleared once
 * the mirror has started. */
bool meta_mirror_same_options(const struct meta_mirror *a, const struct meta_mirror *b);
/* The update's source_brokers and started. */
struct meta_verdict meta_mirror_take_findings(struct meta_mirror_command *k,
                                              const Kvorum__MirrorUpdate *update);
/* The mirror forgets that this topic's copy was deleted, so it would copy the name again. */
void meta_mirror_forget(struct meta_mirror_command *k, char *topic);

/* ---- mirror_reverse.c ---- */

/* The actions fence, rewind, start and retire. */
struct meta_verdict meta_mirror_reverse(struct meta_mirror_command *k,
                                        const Kvorum__MirrorRequest *req,
                                        const struct meta_trash_period *period);

/* ---- mirror_update.c ---- */

/* A halt whose texts are fit for the image and for logs. The message lives in the arena. */
struct meta_verdict meta_mirror_make_halt(struct kb_arena *arena, char *reason, const char *message,
                                          struct meta_mirror_halt *ret);
static inline struct meta_verdict meta_mirror_later(void)
{
    return (struct meta_verdict){
        .error = KW_REQUEST_TIMED_OUT,
        .message = KW_STR("The change is postponed until the mirror's next update.")};
}

/* ---- mirror_topics.c ---- */

/* Sets one verdict per item. They are void if the arena fails. */
void meta_mirror_update_topics(struct meta_mirror_command *k,
                               Kvorum__MirrorTopicUpdate *const *items, size_t count,
                               struct meta_verdict *verdicts);

#endif
