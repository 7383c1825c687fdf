#ifndef FEATURES_IMPORT_APPEND_H
#define FEATURES_IMPORT_APPEND_H

/* What the leader of a mirrored partition does with its log: append the source's batches at their
 * own offsets, follow the source's log start offset, and seal the copy. Followers replicate all of
 * it as usual. The caller decides from the image whether the partition is mirrored. */

#include "broker/node/partition/partition.h"

enum node_mirror_result {
    NODE_MIRROR_OK,
    /* After the next four results, fetch again from the log end offset. */
    NODE_MIRROR_NOT_LEADER,          /* or not in leader_epoch, or the seal has begun */
    NODE_MIRROR_NOT_ENOUGH_REPLICAS, /* try again after a pause */
    NODE_MIRROR_NO_SPACE,            /* likewise */
    /* Try again after a pause: a first copy yields to live records (9.17). */
    NODE_MIRROR_CROWDED,
    /* The batches before the bad one are appended. */
    NODE_MIRROR_CORRUPT,    /* bad framing or CRC, or offsets that do not rise */
    NODE_MIRROR_OLD_FORMAT, /* record format 0 or 1 */
    NODE_MIRROR_TOO_LARGE,  /* a batch above 128 MiB, or a gap above 2^46 offsets */
    /* fetch_offset is above the log end offset, and the copy holds records. Nothing is appended. */
    NODE_MIRROR_SKIPS_RECORDS,
};

/* One partition's part of a Fetch response. A partition takes one operation at a time. */
struct node_mirror_append {
    struct node_partition *partition;
    int32_t leader_epoch; /* the local one in which the fetch was sent */
    /* What the fetch asked for: the log end offset. Unless node_mirror_holds_records, it may also
     * be the source's log start offset, and the log then moves there even without batches. */
    int64_t fetch_offset;
    /* The records as they came, or NULL. Their headers are changed in place. The block is
     * referenced until they are written, so its budget stays charged. CRCs are checked here. A
     * partial last batch is dropped, and so are records below the log end offset. */
    struct kb_block *block;
    size_t position, size;
    /* The source's log start offset, as for node_mirror_follow_start; 0 if unknown. */
    int64_t source_start;
    /* The source has no record between these batches and this offset, because compaction removed
     * them. The log end offset moves there. 0 if that is not certain. */
    int64_t empty_until;
    /* The high watermark of the same response, or 0. A batch that reaches it is corrupt. */
    int64_t source_end;
    /* `done` also waits until this operation's own records are committed. */
    bool until_committed;
    /* Runs exactly once, maybe before node_mirror_append returns. With NODE_MIRROR_OK the log end
     * offset is the next one to fetch, and all EARLIER operations are committed. A caller that
     * fetches only then has at most two responses above the high watermark. It may start the next
     * operation, and must not remove the partition. */
    void (*done)(struct node_mirror_append *op);
    void *user;
    /* Results, also after an error. */
    enum node_mirror_result result;
    uint64_t appended_bytes, appended_records;
    int64_t bad_offset; /* where the batch that was refused begins, or should; else -1 */
};
void node_mirror_append(struct node_mirror_append *op);
/* done will not run; what is appended stays. Accepts an operation that has ended, if its partition
 * still exists. */
void node_mirror_append_cancel(struct node_mirror_append *op);

/* Whether the log of an open partition may hold a record. If not, it can move to a later start. */
bool node_mirror_holds_records(const struct node_partition *p);
/* The log of an open partition is new, or a leader change has interrupted its move to the source's
 * log start offset. */
bool node_mirror_is_unstarted(const struct node_partition *p);
/* Raise the log start offset to this one, as soon and as far as the high watermark allows.
 * Forgotten when the leader epoch ends. Does nothing unless this broker leads. */
void node_mirror_follow_start(struct node_partition *p, int64_t source_start);

/* Abort the open transactions and clear the producer state, so that local producers can write. Ends
 * an append in progress with NODE_MIRROR_NOT_LEADER. Call it again, for example on each tick, until
 * it returns true: this broker leads, and the seal and everything before it are committed. Any
 * leader may repeat it. Once the topic is writable, it does nothing and returns false. */
bool node_mirror_seal(struct node_partition *p);

#endif
