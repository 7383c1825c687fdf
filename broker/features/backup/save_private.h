#ifndef FEATURES_BACKUP_SAVE_PRIVATE_H
#define FEATURES_BACKUP_SAVE_PRIVATE_H

/* A leader's work on one partition for one backup. It lasts for one leader epoch at most. */

#include "broker/features/backup/private.h"
#include "broker/node/partition/partition.h"
#include "broker/features/tier/findings.h"
#include "replication/tier/manifest.h"
#include "replication/tier/pins.h"

/* A saved partition. The names are "" for none. */
struct backup_saved {
    int64_t start_offset, end_offset;
    int64_t tiered_end; /* 0: nothing is tiered */
    int32_t last_epoch;
    struct backup_compaction {
        int64_t cleaned_below, purged_below;
    } compaction; /* of the leader's log */
    char manifest[TIER_NAME_SIZE], tiered_manifest[TIER_NAME_SIZE];
};

enum backup_save_state {
    BACKUP_SAVE_WAITING, /* for its turn, for compaction to pause, or for a retry */
    BACKUP_SAVE_RUNNING, /* a bucket call is under way */
    BACKUP_SAVE_DONE,
};

struct backup_save {
    struct node_task task;
    struct node_partition_key key;
    struct kb_uuid topic_id;
    uint64_t sequence, attempt;
    int32_t leader_epoch;
    enum backup_save_state state;
    uint64_t asked_ms;
    struct backup_saved previous;
    struct backup_upload *upload; /* from its first turn until it is done */

    enum kw_error error; /* of the last step; the retry has its text */
    bool stalled;        /* the bucket's errors have lasted for BACKUP_BUCKET_TIMEOUT_MS */
    char *lacks;         /* what is lost of its tiered part, or NULL */
    uint64_t uploaded_bytes;

    /* The results. They are valid in state BACKUP_SAVE_DONE. */
    struct backup_saved saved;
    struct backup_size {
        uint64_t data_bytes, records;
        int64_t max_timestamp;
    } total, tiered;
    int64_t oldest_timestamp; /* the highest timestamp in the first object; -1: none */
    struct log_epochs tiered_epochs;
    struct tier_pins pins;

    UT_hash_handle hh;
    bool is_queued;
    TAILQ_ENTRY(backup_save) unfinished;
};

/* ---- saves.c ---- */

/* A turn is free: give it to the next save without waiting for the tick. */
void backup_saves_wake(struct node *n);
/* Whether it is this backup's turn to verify a reused object. If so, the object's size is charged
 * to the budget kvorum.backup.check.bytes. */
bool backup_saves_may_download(struct node *n, const struct tier_entry *object);

/* ---- reuse.c ---- */

struct backup_reuse_result {
    size_t count;            /* of the objects and pages that cannot be read */
    struct tier_entry first; /* of those, with its error of load.h */
    int error;
    bool repairable; /* the leader had not given up on all of them */
};
/* Runs once, in a later event, and the check is gone then. */
typedef void backup_reuse_fn(struct backup_save *s, const struct backup_reuse_result *result);
/* Copies m. With is_tier, it also pins the objects, and waits for the repair of bad ones. The save
 * waits meanwhile, and while the bucket fails; call backup_reuse_continue at its next turn. */
struct backup_reuse *backup_reuse_start(struct backup_save *s, const struct tier_manifest *m,
                                        bool is_tier, backup_reuse_fn *fn);
void backup_reuse_continue(struct backup_reuse *r);
/* What a backup lacks with such a tier, for the caller to free. */
char *backup_reuse_describe(const struct node *n, const struct backup_reuse_result *r);

/* ---- upload.c ---- */

/* NULL unless this broker still leads in the save's epoch. */
struct node_partition *backup_save_partition(const struct backup_save *s);
/* Continue a waiting save. It goes on by itself until it is done or has to wait again. */
void backup_upload_continue(struct backup_save *s);
/* A step has succeeded, so the earlier failures no longer count. */
void backup_upload_note_progress(struct backup_save *s);
/* The save waits for a retry. result is an error of load.h. */
void backup_upload_load_failed(struct backup_save *s, const char *what, int result);
struct node_referrer backup_save_referrer(const struct backup_save *s, bool is_tier);
uint64_t backup_upload_pending_bytes(const struct backup_save *s);
/* Cancels its call and lets compaction resume. */
void backup_upload_free(struct backup_save *s);

#endif
