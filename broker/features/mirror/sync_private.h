#ifndef FEATURES_MIRROR_SYNC_PRIVATE_H
#define FEATURES_MIRROR_SYNC_PRIVATE_H

#include "broker/features/mirror/acl_scope.h"
#include "broker/features/mirror/update.h"
#include "broker/features/mirror/sync.h"
#include "broker/features/mirror/sync_survey.h"

struct node_mirror_sync {
    LIST_HEAD(, sync_poller) pollers;
    size_t checks_count;
    LIST_HEAD(, mirror_verify) verifies;
    LIST_HEAD(, verify_client) verify_clients;
};
/* Created on first use. */
struct node_mirror_sync *sync_state(struct node *n);
/* verify.c */
void verify_free_all(struct node *n);

/* What a promotion has seen in earlier polls. */
struct sync_promotion {
    struct kb_map quiet; /* by topic: since when its end offsets have not moved */
    bool copied;         /* the last poll copied configs and offsets once more, and completely */
    uint32_t coordinators_hash; /* of that poll */
};

/* One for each mirror. It keeps nothing that a successor would miss, and starts again whenever an
 * operator changes the mirror. */
struct sync_poller {
    struct node_task task; /* the running poll is its child */
    uint64_t mirror_id, changed_index;
    enum meta_mirror_phase phase;
    struct mirror_source *source;
    uint64_t copy_due_ms;  /* a promotion polls more often, but then reads only offsets */
    uint64_t probe_due_ms; /* sync_addresses.c */
    struct kb_map seen; /* sync_deletions.c: topic ids that the source has listed in this session */
    uint64_t seen_session;
    size_t configs_cursor;
    uint64_t no_coordinator_ms; /* since when every poll has missed a coordinator; 0 = none did */
    struct sync_checkpoint *pending; /* a checkpoint that waits for its records; may be NULL */
    uint32_t listings_count;         /* complete ones, of the source's groups */
    struct sync_promotion promotion;
    /* sync_handover.c: since when each waiting group is unchanged. A command does not reset it. */
    struct kb_map still_groups;
    uint64_t sizes_due_ms;
    struct mirror_sync_report report;
    LIST_ENTRY(sync_poller) entries;
};

struct sync_poll {
    struct node_task task; /* first */
    struct sync_poller *poller;
    struct sync_survey survey;
    uint64_t applied_index;   /* the metadata index when the survey was classified */
    bool promoting;           /* some topic is being promoted */
    bool last_copy;           /* the promotion waits only for this poll */
    bool hands_over;          /* some group waits for its handover */
    uint64_t handover_due_ms; /* when the next poll could continue a handover; 0 = none waits */
    uint64_t groups_ms;       /* when the poll began to read the groups */
    bool again_soon;          /* the poll has started something that the next one can continue */
    struct mirror_sync_report report;
    struct sync_checkpoint *fresh;         /* this poll's */
    const struct sync_checkpoint *reached; /* `fresh`, the poller's pending checkpoint, or NULL */
    node_step_fn *then;                    /* follows the part that is running */
    /* The progress of the part that is running. */
    size_t next;
    struct sync_orphans *orphans;
    size_t kept_groups; /* groups whose offsets are in the arena */
    struct sync_topic **topics;
    size_t topics_count;
    bool has_copies;
    bool more_acls; /* than fit into one update */
    Kvorum__MirrorUpdate update;
};

static inline struct sync_poll *sync_poll_of(struct node_task *t)
{
    return (struct sync_poll *)t;
}

/* ---- sync.c ---- */

/* Never NULL: the poller goes with its mirror. */
const struct meta_mirror *sync_mirror(const struct sync_poll *p);
/* Copies name and reason. */
void sync_note(struct mirror_notes *notes, struct kw_str name, const char *reason, bool used_here);
/* A promotion, if there is one, must wait. topic may be NULL. */
void sync_wait_for(struct sync_poll *p, const char *topic, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for something that is skipped, which a forced promotion does not wait for. lasting: only
 * an operator can change that, so `promote` gives up. */
void sync_wait_unless_forced(struct sync_poll *p, const char *topic, const char *reason,
                             bool lasting);
void sync_notes_release(struct mirror_notes *notes);
/* Whether the last poll reported the topic as skipped, or may have among too many to name. */
bool sync_was_skipped(const struct sync_poll *p, const struct sync_topic *topic);
/* Frees the map's values, and leaves it empty. */
void sync_map_release(struct kb_map *map);
/* Send p->update to the controller. fn gets p and the result before the task's next step. */
void sync_send_update(struct sync_poll *p, node_mirror_update_fn *fn);

/* ---- the parts of a poll; each ends with the step p->then ---- */

void sync_copy_topics(struct sync_poll *p);
void sync_follow_deletions(struct node_task *t); /* the last step of that */
void sync_copy_acls(struct sync_poll *p);
void sync_copy_groups(struct sync_poll *p);

/* ---- sync_addresses.c ---- */

/* Keeps the report's address_error current. Returns the brokers that the mirror should remember
 * from now on, in the task's scratch, or NULL if nothing changes. */
char *sync_watch_addresses(struct sync_poll *p);

/* ---- sync_acls.c ---- */

/* Ask for all ACLs. The request lives in the task's arena. */
void sync_read_acls(struct node_task *t, const struct sync_client *client, sync_source_fn *fn,
                    void *arg);
struct kw_acl sync_acl_at(const struct kw_describe_acls_response_resource *resource, int32_t index);
/* Whether the mirror follows this entry of the source. */
bool sync_wants_acl(const struct sync_survey *s, const struct kw_acl *acl);
/* Fills *ret, which it clears first, with the ACLs that differ from this response to
 * sync_read_acls. Returns those that the mirror wants here, which borrow from the response and from
 * t->scratch. The survey is as for sync_narrow_acls. */
struct sync_acls sync_compare_acls(struct node_task *t, const struct sync_survey *s,
                                   const struct meta_mirror *m,
                                   const struct kw_describe_acls_response *r,
                                   struct mirror_access_report *ret);
void sync_access_clear(struct mirror_access_report *r);

/* ---- sync_users.c ---- */

/* Ask for all SCRAM users. */
void sync_read_users(struct node_task *t, const struct sync_client *client, sync_source_fn *fn,
                     void *arg);
/* The source's users that lack a credential here, sorted and in the task's arena. */
struct sync_users {
    struct kw_str *names;
    size_t count;
};
struct sync_users sync_missing_users(struct node_task *t,
                                     const struct kw_describe_user_scram_credentials_response *r);
/* Adds to *ret those of the users to which one of the ACLs grants something, except the mirror's
 * own. With `narrowed`, only grants on the copies that it matches count. */
void sync_note_users(struct node_task *t, const struct sync_survey *s, const struct meta_mirror *m,
                     struct sync_users users, struct sync_acls acls,
                     const struct kb_regex *narrowed, struct mirror_access_report *ret);

/* ---- sync_groups.c and sync_share.c ---- */

/* By their shard here, and without duplicates. There is at least one, and so is the topic. */
void sync_sort_groups(struct node *n, struct sync_survey *s);
/* Send q to the coordinator of these groups, one for each of q. then, which may be NULL, runs for
 * each group that has no error afterwards. The array lives until then. */
typedef void sync_group_fn(struct sync_poll *p, struct sync_group *g, void *arg);
void sync_send_groups(struct sync_poll *p, Kvorum__MirrorPeerRequest *q, struct sync_group **groups,
                      sync_group_fn *then, void *arg);
/* Call after the share group's offsets are read. Reports the group if it would receive acknowledged
 * records again in this cluster. */
void sync_note_repeats(struct sync_poll *p, const struct sync_group *g);
void sync_write_share_group(struct sync_poll *p, struct sync_group *g);

/* ---- sync_checkpoint.c ---- */

/* After the groups are read: sets p->fresh and p->reached, and continues with `then`. */
void sync_checkpoint_take(struct sync_poll *p, node_step_fn *then);
/* What the group gets in this poll for o, one of its offsets. A negative offset means nothing. */
struct import_offset sync_checkpoint_offset(const struct sync_poll *p, const struct sync_group *g,
                                            const struct sync_group_offset *o);
/* After the groups are written. It reorders them. */
void sync_checkpoint_end(struct sync_poll *p);
void sync_checkpoint_forget(struct sync_poller *poller);

/* ---- sync_handover.c ---- */

bool sync_is_handing_over(const struct meta_mirror *m);
/* Call after the groups are read. Sets each group's is_ready and is_final. */
void sync_judge_handovers(struct sync_poll *p);
/* Call after the groups' offsets are written. May send an update to the controller, whose memory is
 * in the task's scratch arena. */
void sync_finish_handovers(struct sync_poll *p);

/* ---- sync_sizes.c ---- */

/* Reads the sizes of the source's partitions again if a copy lags. */
void sync_follow_sizes(struct sync_poll *p);

/* ---- sync_promoted.c: these add to *ret, which must outlive the calls ---- */

/* Asks the source by name for the promoted topics that s does not list, and reports them in *ret.
 * `narrowed` limits the topics, and may be NULL. */
void sync_ask_for_promoted(struct node_task *t, const struct sync_survey *s,
                           const struct meta_mirror *m, const struct kb_regex *narrowed,
                           struct mirror_promoted_report *ret);
/* Reports in *ret on the promoted topics that s lists, once their end offsets are read and their
 * commits are counted. Sends no request. */
void sync_judge_promoted(struct node_task *t, const struct sync_survey *s,
                         const struct meta_mirror *m, struct mirror_promoted_report *ret);
void sync_promoted_release(struct mirror_promoted_report *r);

/* ---- sync_promote.c ---- */

/* Read the offsets of both sides: the source's first, so that a lag of 0 is true. */
void sync_read_positions(struct sync_poll *p);
/* How long the source must show no change before a switch. */
uint64_t sync_quiet_ms(const struct node *n);
/* Call after the groups are read. Remembers the commits for the topics that are being promoted,
 * which are recorded with their seal. */
void sync_keep_commits(struct sync_poll *p);
enum sync_verdict { SYNC_WAIT, SYNC_COPY_ONCE_MORE, SYNC_SEAL };
/* After that, in a poll with promoting topics. */
enum sync_verdict sync_judge_promotion(struct sync_poll *p);
void sync_request_seal(struct sync_poll *p);
void sync_promotion_release(struct sync_promotion *promotion);

#endif
