#ifndef NODE_PARTITION_PRIVATE_H
#define NODE_PARTITION_PRIVATE_H

/* State and functions that only the partition layer uses. */

#include "broker/node/partition/inspect.h"
#include "broker/node/base/state.h"
#include "broker/node/partition/remote.h"
#include "broker/node/partition/tick.h"
#include "replication/log/close.h"
#include "replication/log/create.h"
#include "replication/log/queue.h"

struct node_partition {
    struct node *node;
    struct node_dir *dir; /* holds its log; never changes */
    struct kb_uuid topic_id;
    char *topic;
    char *name;
    int32_t index;
    enum node_partition_state state; /* only node_partition_set_state changes it */
    struct log *log;                 /* NULL while opening */
    struct rep *rep;
    bool assigned;            /* this broker is a replica by the committed image */
    enum log_state log_state; /* what recovery found */
    int64_t reported_end;     /* found end and epoch */
    int32_t reported_epoch;
    bool lone; /* as recovery found it; false for a log that this life made */
    int64_t lone_from;
    struct log_dir_log *dir_log;
    bool leaving;   /* the topic is gone, or the replica has moved away */
    bool hidden;    /* no lookup finds it: its directory has failed, or is no longer its own */
    bool set_aside; /* leaving: rename, do not delete */
    bool to_trash;  /* leaving: it may be restored */
    bool resetting; /* the log is being made anew after damage */
    bool in_line;   /* the replica is queued for the creation or removal of its log */
    int64_t first_offset; /* of the log to be made */
    TAILQ_ENTRY(node_partition) line_entries;
    uint64_t retry_ms; /* a creation, recovery or setting aside that failed: again then */
    bool no_space;     /* the last such attempt failed on a full disk */
    uint64_t rep_deadline_ms;
    size_t tick_slot;
    struct node_producer_count {
        size_t ids, bytes, aborted_bytes;
    } counted;                          /* producers.c: its part of the broker's totals */
    struct kb_view told_producers;      /* by the answer being taken: what a reset begins with */
    struct node_truncation *truncation; /* truncation.c; NULL before the first one */
    int64_t deleted_end; /* restore.c: the HW with which its log left the trash; -1: it is new */
    struct node_log_start *log_start; /* log_start.c; NULL until the start moves */
    uint64_t checkpoint_retry_ms;     /* one of these two found no space: retry then; 0 = no */
    struct node_writer *writer;       /* writer.h; NULL unless it leads a copy */
    struct node_move *move;           /* move.c; NULL unless it is moving to another directory */
    struct node_gate *gate;           /* gate.h; NULL unless the topic has a delivery delay */
    struct {
        struct log_origin file;
        bool unwritten;
    } origin; /* origin.c */
    int32_t last_leader;
    int32_t led_epoch; /* the last one it led; 0 too when none: nobody led before that one */
    uint64_t led_since_ms;
    struct node_traffic traffic;
    struct {
        int64_t producer_id;
        uint64_t seen_ms; /* 0: none */
    } gap;                /* in a producer's sequences, that may have another reason (produce.c) */
    struct {
        uint64_t replicas; /* the crowded ones at the last look, a bit for each */
        uint64_t roll_ms;  /* when the active segment is next closed for them */
    } crowding;            /* local_retention.c */
    bool leading;          /* as last reported to the layers above */
    bool running;          /* effects are being carried out */
    TAILQ_HEAD(, node_pending_fx) pending_fx;
    bool propose;           /* rep_proposal is to be sent */
    enum rep_report report; /* standing report to the controller */
    uint64_t report_ms;     /* not before */
    bool hand_over;         /* ask for another leader once */
    /* The leader epoch that the controller wants to end (4.16). */
    int32_t handover_epoch;
    /* By this time the controller has ended that epoch or given up; 0 = it has never asked. */
    uint64_t handover_until_ms;
    TAILQ_HEAD(, node_append_op) retry_waits; /* for validation or space, in order */
    struct kb_map verifications;              /* producer id -> struct node_verification */
    int64_t unstable_offset; /* of the oldest open transaction, up to a second ago */
    uint64_t unstable_since_ms;
    TAILQ_HEAD(, node_delete_op) delete_waits;
    LIST_HEAD(, follow) follows; /* replicate.c: links that follow this partition */
    struct node_partition_key key;
    struct node_partition_key table_key; /* the same, until it is hidden */
    TAILQ_HEAD(, node_append_op)
    produce_waits; /* by last offset, acks waiting for durability or HW */
    TAILQ_HEAD(, node_fetch_wait) fetch_waits; /* client fetches parked on this partition */
    struct coord_shard *shard; /* owned by coord/; NULL unless a coordinator runs here */
    struct node_fetcher_entry *fetch_entry; /* fetcher.c */
    struct upkeep_replica *upkeep;          /* owned by upkeep/ */
    struct meta_log_config config;          /* the topic's, as of configs_changed == config_seen */
    bool leader_throttled, follower_throttled; /* by the topic's lists (throttle.h) */
    uint64_t config_seen;                      /* 0: look it up again */
    struct node_local_topic *local_topic;      /* table.c */
    TAILQ_ENTRY(node_partition) topic_entries;
    bool changed; /* in its directory's list of that name */
    TAILQ_ENTRY(node_partition) changed_entries;
    UT_hash_handle hh; /* by (topic id, index) */
};

/* trash.c */
struct node_trash {
    uint64_t check_ms;
    uint64_t measured_ms; /* before then, the volume's free space may not show the last erasure */
    uint64_t changes_seen, index_seen; /* when it last matched the image */
    size_t partitions_seen;
};

/* What the replicas of one directory share. */
struct node_dir_replicas {
    size_t partitions_opening; /* one more until all have begun */
    size_t partitions_creating;
    size_t partitions_closing;
    bool close_failed;
    TAILQ_HEAD(node_line, node_partition) creating_line; /* logs to be made, … */
    struct node_line leaving_line;                       /* … and to go: a few at a time */
    size_t creations_running, removals_running;
    uint64_t durable_ms; /* when an append to any log last became durable; 0 = never */
    /* A former topic's log is where one assigned at this index is to be; 0: none. */
    uint64_t path_taken;
    struct node_line changed; /* includes all that node_creations_record must consider */
    bool creations_writing;
    uint64_t creations_retry_ms; /* more logs, or a full disk: again then; 0 = no */
    uint64_t creations_upto;     /* what is being written … */
    uint64_t creations_recorded; /* … and what was: the logs assigned up to this index are made */
    uint64_t creations_ms;       /* not before, while more logs are being made */
    struct log_creator creator;
    struct log_closer closer;
    struct log_epoch_saves epoch_saves;
    struct log_queue queue;
    struct node_trash trash;
    struct {
        bool due;
        struct log_origins writing;
    } origins;                               /* origin.c */
    TAILQ_HEAD(, node_disk_wait) disk_waits; /* oldest first */
};

struct node_replicas {
    const struct node_partition_handler *handler;
    const struct node_remote_reader *remote; /* these three are NULL unless a feature has one */
    const struct node_gate_type *gate;
    const struct node_writer_type *writer;
    struct node_partition *partitions; /* uthash by key */
    struct node_local_topic *topics;   /* uthash by id */
    struct node_refused *refused;      /* uthash by partition; refused.c */
    size_t refused_count;              /* producers, summed over those partitions */
    bool recovered;
    bool has_copies;
    uint64_t copies_review_ms;    /* copies.c: when the copies are next reviewed */
    bool refresh_soon;            /* node_partitions_refresh_all at the next tick */
    struct kb_buf blocked_topics; /* ids of those with a replica whose path is taken */
    bool path_freed;              /* the blocked topics are tried again at the next tick */
    bool has_case_conflict;       /* a replica has no log, because another topic's has its path */
    struct kb_log_rate create_rate;
    struct kb_log_rate sequence_rate;
    struct kb_log_rate timestamp_rate;
    bool may_report; /* a partition may have a standing report, or wants to hand over */
    struct node_ticks *ticks;
    size_t partitions_leaving;
    void (*partitions_closed)(struct node *);
    bool closed;              /* partitions_closed has been called */
    uint64_t configs_changed; /* how often the settings of all topics may have */
    struct node_proposals *proposals;
    struct node_handover_waits *handover_waits;
    struct node_validator *validator;
    struct node_producers *producers;
    struct node_moves *moves;
    struct node_directory_wishes *directory_wishes;
    struct node_throttle *leader_throttle, *follower_throttle;
};

extern const struct log_handler node_partition_log_handler;
enum { NODE_SENT_AGAIN_MS = 2000 };    /* in which a producer sends again, if it is told to */
enum { NODE_EPOCHS_TOLD_MAX = 10000 }; /* in one answer to a follower */
/* How long other partitions in the same response wait for a read from one of several disks. */
enum { NODE_READ_LATE_MS = 200 };

static inline bool node_partition_is_offline(const struct node_partition *p)
{
    return p->dir->state == NODE_DIR_FAILED;
}
static inline const struct node_upkeep_handler *node_upkeep_hooks(const struct node_partition *p)
{
    return p->node->replicas->handler->upkeep;
}
/* What a consumer gets for an offset that cannot be read (2.16). */
enum kw_error node_partition_read_error(const struct node_partition *p, int64_t offset);
/* A restore has not sealed its topic yet. A consumer would take a part of it for all of it. */
bool node_partition_awaits_backup(const struct node_partition *p);
/* Another replica of the partition may enter the table. */
void node_partition_hide(struct node_partition *p);
/* offline.c: hides it and ends its role, without showing it the image. */
void node_partition_retire(struct node_partition *p, enum rep_fail_reason reason);
/* The same, and it becomes CLOSING. The caller closes or abandons the log. */
void node_partition_withdraw(struct node_partition *p, enum rep_fail_reason reason);
/* Recovers the log at p->dir_log, which this process has closed, cleanly or not. */
void node_partition_reopen(struct node_partition *p, bool clean);
/* Asks the controller to assign the replica to d, unless the partition changes first. Only the
 * image tells the outcome, so repeat the call until it does. */
void node_assign_directory(struct node_dir *d, const struct meta_partition *m);
void node_directory_wishes_free(struct node *n);
void node_disk_wait_begin(struct node_partition *p, struct node_disk_wait *w,
                          void (*give_up)(struct node_disk_wait *w));
/* Accepts one that does not wait. */
void node_disk_wait_end(struct node_disk_wait *w);
/* Report the end of the recovery or of the closing, if no online directory has anything left. */
void node_partitions_check_recovered(struct node *n);
void node_partitions_check_closed(struct node *n);
/* A log has left, and a replica of any directory may have waited for that. */
void node_partitions_path_freed(struct node *n);

/* Add a new partition, whose topic id and index are set, to the table. */
void node_partition_insert(struct node_partition *p);
void node_partition_remove(struct node_partition *p);
/* The others follow through topic_entries. Hidden and leaving replicas are included. */
struct node_partition *node_partition_first_of(const struct node *n,
                                               const struct kb_uuid *topic_id);
/* Call it with true when the replica's state or assignment may have changed. */
void node_creations_watch(struct node_partition *p, bool changed);
/* Creates the replicas whose paths have become free. */
void node_partitions_retry_blocked(struct node *n);
/* Some topics were removed, or have other settings. */
void node_partitions_refresh_topics(struct node *n, const struct meta_delta *delta);
void node_partition_refresh(struct node_partition *p);
/* The image has changed this partition: create, update or remove the local replica. */
void node_partitions_reconcile(struct node *n, const struct kb_uuid *topic_id, int32_t index);
void node_partition_create(struct node_partition *p, int64_t first_offset);
/* Renames the replica's log, which is corrupt and closed, and then creates a log that begins at
 * node_reset_offset. */
void node_partition_set_aside(struct node_partition *p);
/* Repeats the recovery or the setting aside of a log that found no space for it, or opens a log
 * that has just been restored. */
void node_partition_try_again(struct node_partition *p);
/* state.c. Asserts that the transition is legal. */
void node_partition_set_state(struct node_partition *p, enum node_partition_state next);
void node_partition_check_offsets(const struct node_partition *p);
/* A partition without a log, entered in the table. */
struct node_partition *node_partition_new(struct node_dir *d, const char *topic,
                                          const struct kb_uuid *topic_id, int32_t index);
void node_partition_free(struct node_partition *p);
struct log_options node_partition_log_options(struct node_partition *p,
                                              const struct log_config *config);
void node_partition_opened(struct node_partition *p);
/* Apply the image to p. Either of these two may free it. */
void node_partition_settle(struct node_partition *p);
void node_partition_leave(struct node_partition *p, bool set_aside);
/* The queue of logs to create or remove. */
void node_partition_enqueue(struct node_partition *p);
void node_partition_dequeue(struct node_partition *p);
/* nearest.c: like rep_consumer_read, on a replica that does not lead. */
enum rep_read_result node_follower_read(struct node_partition *p, struct rep_read read,
                                        struct rep_read_answer *ret);
void node_pending_fx_free(struct node_partition *p);
void node_creations_record(struct node_dir *d);
/* produce.c */
void node_produce_check(struct node_partition *p);
void node_produce_expire(struct node_partition *p, uint64_t now_ms);
void node_produce_retry(struct node_partition *p);
/* Fails the appends that are not in the log yet, with KAFKA_STORAGE_ERROR. */
void node_produce_refuse_queued(struct node_partition *p);
/* For an operation that is not appended yet. */
bool node_append_is_marker(const struct node_append_op *op, struct log_producer_batch *ret);
/* verify.c. Call for each marker before it enters the log or the append queue. */
void node_verify_note_marker(struct node_partition *p, const struct log_producer_batch *marker,
                             bool v2);
void node_verify_fail_all(struct node_partition *p);
struct node_partition_key node_partition_key_of(const struct kb_uuid *topic_id, int32_t index);
void node_refused_add(struct node_partition *p, const struct node_sequence *sequence,
                      enum kw_error error);
/* The error of an earlier batch of this producer that was refused here; KW_NONE: there is none. */
enum kw_error node_refused_before(struct node_partition *p, const struct node_sequence *sequence);
/* This batch is in the log: what was refused up to it has come again. */
void node_refused_passed(struct node_partition *p, const struct node_sequence *sequence);
/* The producer's transaction has ended, so it will not send those batches again. */
void node_refused_forget(struct node_partition *p, int64_t producer_id, int16_t producer_epoch);
/* UINT64_MAX frees the table. */
void node_refused_expire(struct node *n, uint64_t now_ms);
void node_deletes_check(struct node_partition *p);    /* done, or too late */
void node_deletes_fail_all(struct node_partition *p); /* the epoch ended (1.5) */
/* Put them into the item, in memory of the arena. False: no room there. */
bool node_epochs_tell(const struct log_epochs *epochs, struct kb_arena *arena,
                      Kvorum__FetchResponse__Item *item);
/* What the item tells of epochs before `end`, if its records (whole batches) do not tell it as
 * well; otherwise nothing. ret is overwritten. */
void node_epochs_hidden(const Kvorum__FetchResponse__Item *item, struct kb_view records,
                        int64_t end, struct log_epochs *ret);
void node_replicate_forget(struct node_partition *p); /* role changed, or it leaves */
void node_replicate_wake(
    struct node_partition *p); /* data written or HW moved: answer parked polls */
void node_fetcher_assign(struct node_partition *p); /* follow where the replica says */
/* The replica follows this broker, which has answered lately, and not that it leads no more. */
bool node_fetcher_is_answered(const struct node_partition *p, int32_t leader);
void node_fetcher_kick(struct node_partition *p);
void node_fetcher_space(struct node_partition *p); /* the log takes appends again */
/* Drops the records that wait for the log. They are fetched again. */
void node_fetcher_decline(struct node_partition *p);
void node_fetcher_forget(struct node_partition *p);
void node_fetcher_durable(struct node_partition *p); /* the log's durable end or generation moved */
void node_proposals_free(struct node *n);
/* handover.c: whether the leader is handing the partition over. Implements the replica's
 * view.hands_over. */
bool node_partition_hands_over(void *partition);
/* When the follower last reported that a large response is arriving from here, or 0. Implements
 * the replica's view.link_receiving_ms. */
uint64_t node_replicate_receiving_ms(void *partition, int32_t node_id);
/* Schedules the replica's ISR proposal (rep_proposal), which is sent together with the others of
 * this round. */
void node_propose(struct node_partition *p);
void node_report(struct node_partition *p, enum rep_report report);
/* Asks the controller for another leader, at a limited rate, because the replica's log finds no
 * space. */
void node_report_disk_full(struct node_partition *p);
void node_default_log_config(struct node *n, struct log_config *ret);
/* The topic's settings; valid until the image changes. */
const struct meta_log_config *node_partition_config(struct node_partition *p);
void node_partition_log_config(struct node_partition *p, struct log_config *ret);
void node_partition_batch_rules(struct node_partition *p, struct kw_batch_rules *ret);

#endif
