#ifndef FEATURES_TIER_TASK_PRIVATE_H
#define FEATURES_TIER_TASK_PRIVATE_H

/* What the files behind tier.h share. A task is this broker's leadership of one partition, in one
 * leader epoch. Nothing in it must survive: the next leader continues from the tier record. */

#include "broker/node/task/calls.h"
#include "broker/features/tier/folder.h"
#include "broker/features/tier/loss.h"
#include "broker/features/tier/share.h"
#include "broker/features/tier/sweep_private.h"
#include "broker/features/tier/tier.h"
#include "coordinator/metadata/tier/tier.h"
#include "replication/tier/manifest.h"

/* What retention needs to know of an object or a page. */
struct tier_oldest {
    int64_t end_offset; /* 0: not known */
    int64_t newest_ms;
    uint64_t data_bytes;
};

/* See loss.h. */
struct tier_consent {
    struct node_tier_span span;
    uint64_t until_ms;
    struct node_tier_span *given_up;
    size_t count, capacity;
};

struct tier_task {
    struct node_task task; /* the upload or adoption is its child */
    struct node_partition_key key;
    struct kb_uuid topic_id;
    int32_t index, leader_epoch;
    uint64_t check_ms;
    bool waiting; /* for its turn to use the bucket */
    TAILQ_ENTRY(tier_task) entries;
    UT_hash_handle hh;

    /* At most one of these two. */
    struct tier_upload *upload;
    struct tier_adoption *adoption;
    struct node_folder_claim claim; /* between storing the upload and proposing it */
    bool claimed;
    uint64_t used_sequence;    /* in the name of the last object that it began to store */
    uint32_t uploads;          /* begun so far */
    struct tier_oldest oldest; /* the committed manifest's first entry */
    int64_t gap_end;           /* the log has no batch to upload below this offset */
    uint64_t due_ms;           /* since when some upload has been due without a break; or 0 */
    bool inherits_backlog;     /* the backlog may have begun under an earlier leader */
    bool misconfigured;        /* the topic is tiered, and this broker cannot upload */

    struct tier_read_back *read_back; /* NULL until local retention needs it */
    struct {
        uint64_t next_ms, lost_ms; /* none begins before; none of what has been given up */
        size_t turn;
    } repairs;
    struct tier_consent consent;

    struct node_task proposer;
    uint64_t proposed_sequence; /* of the last record that was sent */

    struct tier_sweep *sweep;
    struct tier_sweep_schedule schedule;
    uint64_t sweep_deferred_ms; /* since when a due sweep waits for other work; or 0 */
};

struct node_tier {
    struct tier_task *tasks; /* uthash by key */
    TAILQ_HEAD(, tier_task) waiting;
    struct tier_turns running; /* uploads and adoptions */
    unsigned failures;         /* in a row, of any tasks */
    struct node_retry retry;
    uint64_t scan_ms; /* when the tasks' times are next looked at */
    bool notice_outdated;
    /* For rule 15.22. They are here because the folder's state is made only on demand. */
    uint64_t running_generation; /* of the marker when this broker first ran; or 0 */
    bool holds_folder;           /* this broker has seen its own cluster begin or claim it */
    struct tier_identity *identity;
    struct tier_folder *folder;
    struct tier_findings *findings;
    struct tier_turns reading_back; /* tasks */
    struct tier_sweeps *sweeps;
    struct tier_cleanups *cleanups;
    struct node_tier_stats stats;
    struct kb_log_rate rate;
};

/* Creates n->tier if necessary. */
struct node_tier *tier_of(struct node *n);
/* Continues the tasks that wait for a check or a claim of the folder. */
void tier_tasks_wake(struct node *n);
/* NULL if there is none. */
struct tier_task *tier_task_find(const struct node *n, const struct node_partition_key *key);

/* ---- task.c ---- */

enum { TIER_QUIET_FAILURES = 2 }; /* in a row, before a notice shows them */

bool tier_has_bucket(const struct node *n);
/* A record for a manifest with this total. It borrows the name. */
struct meta_tier tier_record_of(const struct tier_entry *total, const char *manifest);

/* Why it cannot upload, or NULL. */
const char *tier_task_error(const struct tier_task *t);
/* NULL if the image has ended the task's leader epoch. */
const struct meta_partition *tier_task_metadata(const struct tier_task *t);
/* NULL unless the local replica serves in that epoch. */
struct node_partition *tier_task_partition(const struct tier_task *t);
/* Looks for the task's next step. It may free the task, its upload and its adoption. */
void tier_task_check(struct tier_task *t);
/* The same after a callback; tasks that wait for their turn may start, too. */
void tier_task_continue(struct tier_task *t);
void tier_tasks_start_waiting(struct node *n);
/* Ends the upload or adoption, of which no record may be undecided. why is NULL unless it failed.
 */
void tier_task_end_work(struct tier_task *t, const char *why);
/* Sends the next record; appended_from is -1 without a new object. No record may be under way. */
void tier_task_propose(struct tier_task *t, const struct meta_tier *record,
                       const struct log_epochs *epochs, int64_t appended_from);
void tier_task_free(struct tier_task *t);

/* ---- due.c ---- */

/* The log start, but at least the record's: a new leader's high watermark may hold it back. */
int64_t tier_start_offset(const struct node_partition *p, const struct meta_tier *record);
/* The closed segments that should be uploaded next: [from, to), which may be empty. */
struct tier_due {
    int64_t from, to;
    uint64_t bytes, pending_bytes; /* of that range, and of all the log from `from` on */
    uint64_t age_ms;               /* an upper bound on how long the first segment has been due */
};
struct tier_due tier_due_upload(const struct node_partition *p, const struct meta_tier *record);
struct tier_oldest tier_oldest_of(const struct tier_entry *e);
/* Whether total retention deletes the oldest entry of a manifest that has remote_bytes. */
bool tier_is_expired(const struct node_partition *p, const struct meta_tier *record,
                     uint64_t remote_bytes, struct tier_oldest oldest);

/* ---- upload.c: one change of the manifest ---- */

struct tier_upload *tier_upload_start(struct tier_task *t, const struct meta_tier *record);
/* Ends the task's upload if the record has accepted or overtaken it. */
void tier_upload_settle(struct tier_task *t, const struct meta_partition *m);
/* Whether all of it is in the bucket. Then *ret, which borrows from u, is the record to propose,
 * without its sequence number and epochs. Accepts NULL. */
bool tier_upload_is_stored(const struct tier_upload *u, struct meta_tier *ret,
                           int64_t *ret_appended_from);
/* A name that sorts above all that the task has used. */
void tier_upload_new_name(struct tier_upload *u, enum tier_kind kind, char ret[TIER_NAME_SIZE]);

/* ---- adopt.c: a record from the bucket, after a quorum recovery ---- */

struct tier_adoption *tier_adoption_start(struct tier_task *t, const struct meta_tier *record);
/* Proposes its result, if it has one by now. */
void tier_adoption_propose(struct tier_adoption *a);

/* ---- identity.c ---- */

/* The first half of node_tier_bucket_check. A success holds until the process ends. */
int tier_identity_check(struct node *n, const char **ret_why);
/* The cluster has used a bucket, and this broker's is not known to match. Call it on each tick. */
bool tier_bucket_may_be_wrong(struct node *n);
void tier_identity_free(struct node *n);

/* ---- folder.c; the first three only after tier_identity_check has succeeded ---- */

/* The second half of node_tier_bucket_check. */
int tier_folder_check(struct node *n, const char **ret_why);
/* Whether a listing has matched that began after the first call with *round, which starts as 0. */
bool tier_folder_still_matches(struct node *n, uint64_t *round);
/* Returns whether this broker has claimed the folder, and found no mismatch since. */
bool tier_folder_tick(struct node *n);
/* Call for each applied batch. Returns whether the cluster has got a new folder. */
bool tier_folder_applied(struct node *n);
/* Call it after each change of the image. */
void tier_folder_note_claims(struct node *n);
void tier_folder_free(struct node *n);

/* ---- cleanup.c: the objects of topics that are gone for good ---- */

void tier_cleanups_tick(struct node *n, uint64_t now_ms);
void tier_cleanups_free(struct node *n);

#endif
