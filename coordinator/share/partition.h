#ifndef SHARE_PARTITION_H
#define SHARE_PARTITION_H

/* The delivery state of one partition for one share group (KIP-932). No I/O; not thread-safe.
 *
 * Offsets from end_offset on were never delivered. Below it, only unfinished offsets are listed:
 * every other one was accepted, archived or holds no record to deliver. Times are monotonic ms. */

#include "proto/base/bytes.h"
#include "proto/kafka/error.h"

/* Batches are acquired whole, so they may exceed the group's lock limit, but not this one. */
enum { SHARE_UNFINISHED_MAX = 32768 };

/* The first three values are stored. */
enum share_state {
    SHARE_AVAILABLE = 0,
    SHARE_REJECTED = 1,  /* waits for its dead letter */
    SHARE_EXHAUSTED = 2, /* likewise, after the last delivery attempt */
    SHARE_ACQUIRED,
    SHARE_FINISHED, /* never listed */
};

struct share_range {
    int64_t first, last;
    uint64_t owner;       /* 0 unless acquired. A lock without an owner is a retry backoff */
    uint64_t deadline_ms; /* of the lock; 0 unless acquired */
    int16_t deliveries;
    enum share_state state;
};

/* Ascending and disjoint. Zero-initialize to start; free items with kb_free. */
struct share_ranges {
    struct share_range *items;
    size_t count, capacity;
};

/* A group's settings. They may differ from call to call. */
struct share_rules {
    int16_t delivery_limit;
    uint32_t lock_ms;
    uint32_t locks_max;
    uint32_t backoff_ms; /* after the first failed delivery; 0 = none */
    bool renewable;
    bool dead_letters;
};

/* Callers only read the fields. */
struct share_partition {
    int64_t end_offset;
    struct share_ranges ranges;
    int64_t version; /* rises with every change */
    /* Derived from the ranges. */
    int64_t unfinished;
    int64_t first_available; /* -1 = none */
    uint64_t deadline_ms;    /* of the earliest lock; UINT64_MAX = none */
    bool has_dead_letters;
};

void share_partition_init(struct share_partition *p, int64_t start_offset);
/* Accepts a zeroed partition. */
void share_partition_release(struct share_partition *p);
/* Everything below it is finished. */
int64_t share_partition_start(const struct share_partition *p);
/* Where to read for the next acquisition; -1 while the lock limit allows none. */
int64_t share_partition_next(const struct share_partition *p, const struct share_rules *rules);

/* ---- acquire.c ---- */

struct share_batch {
    int64_t first, last;
    bool skip;     /* a control batch, an empty one, or an aborted one under read_committed */
    bool acquired; /* result: the consumer needs this batch */
};
struct share_acquisition {
    uint64_t owner; /* not 0 */
    uint64_t now_ms;
    int32_t records_max;
    bool strict;        /* record_limit mode: split a batch to stay within records_max */
    int32_t batch_size; /* a result range ends at the first batch boundary after so many records */
    /* What a read at offset returned, in order. offset was a result of share_partition_next. */
    int64_t offset;
    struct share_batch *batches;
    size_t batches_count;
};
/* Lock available records and append them to *ret. Finishes the offsets that it passes in skipped
 * batches and between batches. Returns the number of offsets locked. */
int32_t share_partition_acquire(struct share_partition *p, const struct share_rules *rules,
                                const struct share_acquisition *a, struct share_ranges *ret);

/* ---- acknowledge.c ---- */

enum share_ack_type { SHARE_GAP, SHARE_ACCEPT, SHARE_RELEASE, SHARE_REJECT, SHARE_RENEW };

struct kw_share_fetch_request_acknowledgement_batch;
struct share_acks {
    uint64_t owner;
    uint64_t now_ms;
    bool may_renew; /* the request's IsRenewAck */
    const struct kw_share_fetch_request_acknowledgement_batch *batches;
    size_t batches_count;
};
/* Whether the batches ascend and have valid types. */
bool share_acks_are_valid(const struct share_acks *a);
/* Returns the acknowledgement types in the batches, which must be valid, as a mask of 1 << type. */
unsigned share_acks_types(const struct share_acks *a);
/* Apply all of the valid batches or none. KW_NONE, or INVALID_RECORD_STATE or INVALID_REQUEST with
 * a static text. Offsets below the start offset are ignored. */
enum kw_error share_partition_acknowledge(struct share_partition *p,
                                          const struct share_rules *rules,
                                          const struct share_acks *a, const char **ret_why);

/* ---- partition.c ---- */

/* Release the locks of this owner (0: nobody), and those that have expired. */
void share_partition_unlock(struct share_partition *p, const struct share_rules *rules,
                            uint64_t owner, uint64_t now_ms);
/* Take back an acquisition that the consumer never saw. It does not count as a delivery. */
void share_partition_undo(struct share_partition *p, const struct share_ranges *acquired);
/* Finish the available offsets below the log start offset. */
void share_partition_skip_to(struct share_partition *p, int64_t log_start_offset);
/* Forget all offsets from this one on: the log was truncated and will reuse them. */
void share_partition_truncate(struct share_partition *p, int64_t offset);
/* Append the lowest offsets that wait for their dead letters, up to offsets_max, to *ret. */
void share_partition_dead_letters(const struct share_partition *p, int64_t offsets_max,
                                  struct share_ranges *ret);
/* Finish a result of share_partition_dead_letters, up to last_offset. */
void share_partition_archive(struct share_partition *p, const struct share_ranges *letters,
                             int64_t last_offset);

/* ---- snapshot.c ---- */

/* Append the durable form, which has no locks. leader_epoch is that of the partition, or -1. */
void share_snapshot_write(const struct share_partition *p, int16_t delivery_limit,
                          int32_t leader_epoch, struct kb_buf *ret);
/* 0 and a partition for the caller to release, or -KB_ECORRUPT. */
int share_snapshot_read(struct kb_view bytes, struct share_partition *ret,
                        int32_t *ret_leader_epoch);

#endif
