#ifndef NODE_OFFSETS_H
#define NODE_OFFSETS_H

/* What the API layer may know about a partition's log without reading it. */

#include "broker/node/partition/remote.h"

struct node_offsets {
    int64_t log_start, last_stable, high_watermark, log_end;
    int32_t leader_epoch;
    uint64_t size_bytes; /* of the segments on this disk */
};
/* p must have a log. */
struct node_offsets node_partition_offsets(const struct node_partition *p);
/* Sets the offsets that a read reports, as its reader may see them. Its partition must be open. */
void node_read_show_offsets(struct node_read_op *op, int64_t high_watermark, int64_t log_start);

/* ListOffsets' special timestamps. */
enum {
    NODE_OFFSET_LATEST = -1,
    NODE_OFFSET_EARLIEST = -2,
    NODE_OFFSET_MAX_TIMESTAMP = -3,
    NODE_OFFSET_EARLIEST_LOCAL = -4,
    NODE_OFFSET_LATEST_TIERED = -5,
    NODE_OFFSET_EARLIEST_PENDING_UPLOAD = -6,
};

/* One lookup of ListOffsets. done runs exactly once, maybe before node_list_offset returns. */
struct node_list_offset_op {
    struct node_partition *partition;
    int64_t timestamp;            /* milliseconds since 1970, or one of the values above */
    int32_t current_leader_epoch; /* -1 = unchecked */
    bool read_committed;
    bool only_due;       /* the log ends at the first record that is not due (rule 10.8) */
    bool whole_log;      /* of any replica, also beyond the high watermark */
    uint32_t timeout_ms; /* of a search in the bucket; 0 = remote.list.offsets.request.timeout.ms */
    int64_t from_offset; /* a search by time ignores the records below it */
    bool append_times;   /* ... and local ones without LogAppendTime */
    void (*done)(struct node_list_offset_op *op);
    /* Results; -1 where there is none. OFFSET_NOT_AVAILABLE: a new leader's high watermark lags. */
    enum kw_error error;
    int64_t offset, found_timestamp;
    int64_t waiting; /* with NODE_OFFSET_LATEST: how many offsets below it are not due */
    int32_t leader_epoch;
    /* Private. */
    struct log_time_query query_;
    bool pending_;
    struct node_due_search *due_search_;
    struct node_disk_wait disk_wait_;
    struct node_remote_search search_;
    const struct node_remote_reader *remote_;
};
void node_list_offset(struct node_list_offset_op *op);
/* done will not run any more. Accepts a zeroed or finished operation. */
void node_list_offset_cancel(struct node_list_offset_op *op);

#endif
