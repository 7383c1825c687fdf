#ifndef FEATURES_BACKUP_RUN_PRIVATE_H
#define FEATURES_BACKUP_RUN_PRIVATE_H

/* One broker's attempt at the running backup. It commits nothing until its last step, so a new
 * coordinator simply begins another. */

#include "broker/features/backup/private.h"
#include "replication/tier/pins.h"

/* How long a failing partition is retried before the backup goes on without it. */
enum { BACKUP_TIMEOUT_MS = 30000 };

struct backup_run_partition {
    struct backup_run_topic *topic;
    int32_t index;
    const Kvorum__BackupPartition *previous; /* may be NULL */
    Kvorum__BackupPartition *result;         /* NULL while it is unfinished */
    struct kb_view pins;                     /* hashes of what the result refers to */
    const char *why_missing;                 /* also if the result lacks only some records */
    bool is_asked;
    struct node_retry retry;
    uint64_t uploaded_bytes, pending_bytes;
};
struct backup_run_topic {
    struct kb_uuid id;
    const char *name;
    struct backup_run_partition *partitions;
    size_t count;
};

/* A partition of a coordinator's topic. */
struct backup_shard {
    struct backup_run *run;
    const struct backup_shard_step *step;
    int32_t index;
    struct node_retry retry;
    bool is_asked, finished;
    struct kw_str after; /* of groups: the last one that was read */
    bool has_barrier;    /* of transactions */
    uint64_t barrier;
};

struct backup_run {
    struct node_task task;
    struct node_task requests; /* to brokers; the steps continue while these are pending */
    uint64_t sequence, attempt;
    size_t step;
    uint64_t applied_index; /* the metadata index that brokers must have applied */
    size_t charged_bytes;
    char *failure; /* why the backup has failed, or NULL */
    char *last_error;
    uint64_t last_error_ms;

    /* The call of the current step. */
    bool answered;
    struct node_folder_claim claim;
    struct backup_shard *shards;
    size_t shards_count;

    struct backup_index *previous; /* may be NULL */
    /* The share groups that remain to be read, from the last one on. */
    struct kw_str *share_groups;
    size_t share_count;
    struct backup_leaders *leaders;  /* run_partitions.c */
    struct backup_run_topic *topics; /* by name */
    size_t topics_count;
    uint32_t partitions, partitions_done;
    uint64_t pending_bytes;
    uint64_t progress_ms; /* when a leader last reported an upload or a result */

    struct kb_buf index; /* the parts so far, packed */
    struct tier_pins pins;
    struct meta_backup_totals totals;
};

/* ---- run.c ---- */

void backup_run_fail(struct backup_run *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Note that a partition is being retried. Returns whether its time is up. A partition of -1 stands
 * for the whole topic. */
bool backup_run_note_failure(struct backup_run *r, const char *topic, int32_t partition,
                             const char *why, struct node_retry *retry, uint64_t timeout_ms);
/* A request with the fields that identify the attempt. */
Kvorum__BackupPeerRequest backup_run_request(const struct backup_run *r);

/* ---- run_shards.c ---- */

struct backup_shard_step {
    const char *topic;
    void (*ask)(struct backup_run *r, struct backup_shard *s); /* with backup_shard_send */
    /* The response has no error. The shard is asked again unless this sets `finished`. */
    void (*take)(struct backup_run *r, struct backup_shard *s,
                 const Kvorum__BackupPeerResponse *response);
};
void backup_shard_send(struct backup_shard *s, const Kvorum__BackupPeerRequest *q);
/* Call it until it returns true. */
bool backup_run_ask_shards(struct backup_run *r, const struct backup_shard_step *step);
/* Records a failed request to a coordinator's shard. The shard is asked again after a pause, or
 * counts as missing once its time is up. */
void backup_run_shard_failed(struct backup_run *r, const char *topic, struct backup_shard *s,
                             const char *why);

/* ---- run_groups.c, commits.c, run_partitions.c: each step is called until it returns true ---- */

bool backup_run_read_groups(struct backup_run *r);
bool backup_run_read_share_groups(struct backup_run *r);
bool backup_run_await_commits(struct backup_run *r);
bool backup_run_save_partitions(struct backup_run *r);
void backup_run_free_leaders(struct backup_run *r);

/* ---- run_index.c ---- */

void backup_run_add_missing(struct backup_run *r, const char *topic, int32_t partition,
                            const char *reason);
/* Complete the index and the pins with what the image has now. It may fail the backup. */
void backup_run_finish_index(struct backup_run *r);

#endif
