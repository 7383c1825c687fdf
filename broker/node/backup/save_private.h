#ifndef NODE_BACKUP_SAVE_PRIVATE_H
#define NODE_BACKUP_SAVE_PRIVATE_H

/* A leader's work on one partition for one backup. It lasts for one leader epoch at most. */

#include "broker/node/backup/private.h"
#include "broker/node/partition/partition.h"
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
    struct node *node;
    struct node_partition_key key;
    struct kb_uuid topic_id;
    uint64_t sequence, attempt;
    int32_t leader_epoch;
    enum backup_save_state state;
    uint64_t retry_ms, asked_ms;
    struct backup_saved previous;
    struct backup_upload *upload; /* from its first turn until it is done */

    enum kw_error error; /* of the last step */
    char *why;
    uint64_t uploaded_bytes;
    struct backup_saved saved; /* these four once it is done */
    struct backup_size {
        uint64_t data_bytes, records;
        int64_t max_timestamp;
    } total, tiered;
    struct log_epochs tiered_epochs;
    struct tier_pins pins;

    UT_hash_handle hh;
    bool is_queued;
    TAILQ_ENTRY(backup_save) unfinished;
};

/* ---- saves.c ---- */

/* A turn is free: give it to the next save without waiting for the tick. */
void backup_saves_wake(struct node *n);

/* ---- upload.c ---- */

/* NULL unless this broker still leads in the save's epoch. */
struct node_partition *backup_save_partition(const struct backup_save *s);
/* Continue a waiting save. It goes on by itself until it is done or has to wait again. */
void backup_upload_continue(struct backup_save *s);
uint64_t backup_upload_pending_bytes(const struct backup_save *s);
/* Cancels its call and lets compaction resume. */
void backup_upload_free(struct backup_save *s);

#endif
