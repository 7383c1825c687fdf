#ifndef NODE_PARTITION_H
#define NODE_PARTITION_H

/* The replicas of this broker: their logs, who writes to and reads from them, and how they are
 * copied. struct node_partition is private to this folder; query.h tells its state. */

#include <uthash.h>

#include "broker/node/base/dirs.h"
#include "broker/node/partition/query.h"
#include "broker/node/partition/validate.h"
#include "broker/node/partition/verify.h"
#include "broker/node/peer/link.h"
#include "coordinator/metadata/image.h"
#include "coordinator/metadata/topic_config.h"
#include "proto/base/arena.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/error.h"
#include "replication/log/dir/dir.h"
#include "replication/log/dir/origin.h"
#include "replication/log/format/epochs.h"
#include "replication/log/log.h"
#include "replication/replica/replica.h"

struct coord_shard;
struct node_sender;

/* How the partition layer reports upward. A callback may append and read; the replica's effects
 * then wait until the current ones are done. It must not remove a partition. */
struct node_partition_handler {
    void (*recovered)(struct node *n); /* all logs found at the start are open */
    void (*leadership_changed)(struct node_partition *p, bool leading);
    void (*high_watermark_advanced)(struct node_partition *p);
    void (*verify)(struct node_verification *v); /* ask the transaction coordinator */
    const struct node_upkeep_handler *upkeep;    /* maintenance.h */
};
/* handler outlives the node. */
void node_partitions_init(struct node *n, const struct node_partition_handler *handler);
/* Iterate in the order of creation, until NULL. */
struct node_partition *node_partition_first(const struct node *n);
struct node_partition *node_partition_next(const struct node_partition *p);
size_t node_partitions_count(const struct node *n);
bool node_partitions_recovered(const struct node *n);
/* The start found a replica in two directories. */
bool node_partitions_have_copies(const struct node *n);
bool node_partitions_closing(const struct node *n);
/* A log did not close cleanly, so the next start must recover. */
bool node_partitions_close_failed(const struct node_dir *d);
/* Open the logs that the directory holds. */
void node_partitions_start(struct node_dir *d, const struct log_dir_found *found,
                           const struct log_origins *origins);
void node_partitions_refresh_all(struct node *n); /* the committed image changed widely */
/* The deletion defaults have changed. Logs get them in the next node_partitions_tick. */
void node_partitions_defaults_changed(struct node *n);
/* n->broker_epoch has been set. */
void node_partitions_registered(struct node *n);
void node_partitions_tick(struct node *n, uint64_t now_ms);
void node_partitions_close(struct node *n,
                           void (*done)(struct node *)); /* clean: sync and write indexes */
void node_partitions_free(struct node *n);
/* The directory has failed. Its replicas serve nothing more, and stay hidden in the table. */
void node_partitions_take_offline(struct node_dir *d);
/* Call every tick while the directory hangs. Frees what waits for it, so that memory and requests
 * are left for the others. */
void node_partitions_relieve(struct node_dir *d);
/* NULL when this broker holds no such replica, or is removing it. */
struct node_partition *node_partition_find(struct node *n, const struct kb_uuid *topic_id,
                                           int32_t index);
/* Also one that is being removed. */
struct node_partition *node_partition_find_any(struct node *n, const struct kb_uuid *topic_id,
                                               int32_t index);
/* Like node_partition_find, by name, for the time before the image tells ids: looks at all of them.
 */
struct node_partition *node_partition_find_named(struct node *n, struct kw_str topic,
                                                 int32_t index);
/* What registration reports about each log (rule 8.3); arena-allocated. */
void node_partitions_report(struct node *n, struct kb_arena *arena,
                            Kvorum__PeerLogReport ***ret_items, size_t *ret_count);
/* The coordinator that runs on this replica, or NULL. coord/ owns it. p may be NULL. */
struct coord_shard *node_partition_shard(const struct node_partition *p);
void node_partition_set_shard(struct node_partition *p, struct coord_shard *shard);
void node_produce_fail_all(struct node_partition *p, enum rep_fail_reason reason);

/* One batch for one partition. done runs exactly once, maybe before node_append returns. */
/* Which batch of an idempotent producer; producer_id -1: of another. */
struct node_sequence {
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t base_sequence;
};
struct node_append_op {
    struct node_partition *partition; /* set by the caller */
    struct kb_block *block; /* borrowed for the call; holds exactly one batch at position */
    size_t position;
    size_t size;
    int16_t acks; /* -1, 0, 1 */
    uint32_t timeout_ms;
    bool internal;       /* written by this broker itself (groups): batch is trusted */
    bool zstd_allowed;   /* Produce v7 and up */
    bool transaction_v2; /* a transactional batch or marker follows protocol 2 (KIP-890) */
    struct kw_str transactional_id;   /* of the request, or null; borrowed until done */
    const struct node_sender *sender; /* borrowed until done; NULL unless a client sent it */
    void (*done)(struct node_append_op *op);
    /* Optional. The batch is in the log, and done will follow in a later call. */
    void (*in_log)(struct node_append_op *op);
    /* Optional. A worker checks the batch, and no later one can overtake it. done will follow. */
    void (*in_order)(struct node_append_op *op);
    /* Results. */
    enum kw_error error;
    const char *error_text; /* static or NULL */
    int64_t base_offset;    /* -1 on error */
    int64_t last_offset;
    int64_t log_append_time_ms;
    int64_t log_start_offset;
    uint64_t work_bytes; /* of struct node_validation; known when node_append returns */
    bool idempotent;     /* likewise */
    struct kw_bad_record bad_records[KW_BATCH_BAD_RECORDS_MAX];
    int32_t bad_records_count;
    /* Private. */
    int32_t leader_epoch_;
    bool waiting_;
    bool retrying_;
    bool checked_ahead_;
    struct node_validation_job *validation_; /* NULL once the batch is validated */
    uint64_t deadline_ms_;
    struct kb_block *block_;
    size_t position_;
    size_t size_;
    struct node_sequence sequence_;
    bool transactional_;
    struct node_verify_op verify_;
    TAILQ_ENTRY(node_append_op) waits_;
};
void node_append(struct node_append_op *op);
/* The batch gets this retriable error, because the broker has no replica for it. If one appears,
 * the producer's later batches must not overtake it. The bytes are borrowed, and may be invalid.
 * topic_id counts only if the name is null. */
void node_append_note_refused(struct node *n, struct kw_str topic, const struct kb_uuid *topic_id,
                              int32_t index, struct kb_view batch, enum kw_error error);

/* The caller goes away (connection closed): done will not run any more; the data stays. */
void node_append_cancel(struct node_append_op *op);

/* Part of a client's operation that waits for one of several disks. Zero: it does not. */
struct node_disk_wait {
    struct node_dir *dir;
    uint64_t since_ms;
    void (*give_up)(struct node_disk_wait *w); /* the disk hangs or has failed */
    TAILQ_ENTRY(node_disk_wait) entries;
};

/* One client read. done runs exactly once, maybe before node_read returns. */
struct node_read_op {
    struct node_partition *partition;
    int64_t offset;
    uint32_t max_bytes;
    bool min_one; /* a first batch above max_bytes is returned whole */
    bool parsed;  /* each slice of the result is in memory and holds whole batches */
    bool read_committed;
    bool from_follower;           /* an in-sync follower may serve it (KIP-392) */
    bool only_due;                /* the read obeys the topic's delivery delay */
    int32_t current_leader_epoch; /* -1 = unchecked */
    int32_t last_fetched_epoch;   /* -1 = unchecked */
    void (*done)(struct node_read_op *op);
    enum kw_error error;
    struct kb_chain records;         /* taken over by the caller */
    struct log_aborted_txn *aborted; /* with read_committed: those that overlap the records */
    size_t aborted_count;
    bool more; /* lies behind these, and can be read, too */
    int64_t high_watermark;
    int64_t last_stable_offset;
    int64_t log_start_offset;
    int32_t diverging_epoch; /* -1 = none */
    int64_t diverging_end_offset;
    bool no_memory;   /* there may be records, but they cannot be brought from the disk now */
    bool downloading; /* the records are in the bucket; fetch waits are woken when they arrive */
    bool not_due;     /* the next record is delayed; fetch waits are woken when it is due */
    /* Private. */
    struct log_read log_read;
    bool pending_;
    struct node_disk_wait disk_wait_;
    uint32_t aborted_version_;
};
void node_read(struct node_read_op *op);
/* Only within `done` of a parsed read. If memory is short and a local file has the records, it adds
 * these bytes of them to a response as a file range. Otherwise it returns false. */
bool node_read_add_from_file(const struct node_read_op *op, uint64_t position, uint64_t size,
                             struct kb_chain *to);
/* Free the results. Accepts a zeroed operation. */
void node_read_release(struct node_read_op *op);
/* The in-sync follower in this rack to which the leader sends a consumer at this offset, or -1. */
int32_t node_partition_nearest(struct node_partition *p, struct kw_str rack, int64_t offset);
/* The caller of a parsed read has sent this much of it to a client. */
void node_partition_count_fetched(struct node_partition *p, uint64_t bytes);
/* log_read for this broker's own use, without a client's checks. p must be open. */
int node_partition_read_log(struct node_partition *p, struct log_read *r);
/* The caller goes away: done will not run any more. Records not taken over are the caller's still.
 */
void node_read_cancel(struct node_read_op *op);

/* DeleteRecords of one partition (rule 10.3). done runs exactly once, maybe before
 * node_delete_records returns. */
struct node_delete_op {
    struct node_partition *partition;
    int64_t offset; /* -1 = the high watermark */
    uint32_t timeout_ms;
    void (*done)(struct node_delete_op *op);
    enum kw_error error;
    int64_t low_watermark; /* -1 on error */
    int32_t leader_epoch_;
    bool waiting_;
    uint64_t deadline_ms_;
    TAILQ_ENTRY(node_delete_op) waits_;
};
void node_delete_records(struct node_delete_op *op);
void node_delete_cancel(struct node_delete_op *op);
bool node_deletes_pending(const struct node_partition *p);

/* A parked client fetch: fn runs when the partition's HW, leader, epoch, start or state changed, or
 * its leader became isolated; once per registration. It runs amid that change, so it must only take
 * a note. */
struct node_fetch_wait {
    struct node_partition *partition;
    void (*fn)(struct node_fetch_wait *w);
    bool registered;
    TAILQ_ENTRY(node_fetch_wait) entries;
};
void node_fetch_wait_add(struct node_partition *p, struct node_fetch_wait *w);
void node_fetch_wait_remove(struct node_fetch_wait *w);

/* Leader checks and bounds for ListOffsets, OffsetForLeaderEpoch, DeleteRecords: KW_NONE or the
 * error to answer. */
enum kw_error node_partition_check_leader(struct node_partition *p, int32_t current_leader_epoch);

/* ---- replicate.c: leader side of peer fetches; fetcher.c: follower side -------------------------
 */

void node_replicate_fetch(struct node *n, const struct node_message *msg);   /* FetchRequest */
void node_replicate_durable(struct node *n, const struct node_message *msg); /* DurableReport */
void node_replicate_link_closed(struct node *n, struct node_link *l);
void node_replicate_link_free(struct node_link *l);
void node_fetcher_streamed(struct node *n,
                           const struct node_message *msg); /* FetchResponse (rule 2.13) */
void node_fetcher_link_open(struct node *n, struct node_peer *peer);
void node_fetcher_disk(struct node *n); /* a directory's `stalled` changed: tell the leaders */
/* The disk has space or makes progress again: its followers ask for records. */
void node_fetcher_resume(struct node_dir *d);
void node_fetcher_free(struct node *n);

/* ---- proposals.c: ISR changes and election requests for the controller ---- */

void node_proposals_start(struct node *n);
/* registered: the controller knows us, so standing reports may go out (again). */
void node_proposals_tick(struct node *n, uint64_t now_ms, bool registered);
/* A new controller: what was proposed to the old one is proposed again. */
void node_propose_again(struct node *n);

/* ---- metadata.c ---- */

/* This broker is out of touch, and what it sees of the partition itself does not bear out that its
 * leader still leads: cut off by rule 3.7 when that is itself, else no answers to its follower
 * here; without a replica, no peer is heard or one has a newer image; before it has registered,
 * always. Clients without leader epochs believe whoever they ask last: one that names a former
 * leader again and again keeps them from the present one (librdkafka 2.0.2 may even stay with it).
 */
bool node_leader_doubtful(struct node *n, const struct meta_partition *m);
/* Call for each applied batch: creates, updates and removes replicas. */
void node_partitions_applied(struct node *n, const struct meta_delta *delta);
/* Call before anything else sees the batch: drops cached topic settings that it may change. */
void node_partitions_invalidate(struct node *n, const struct meta_delta *delta);

#endif
