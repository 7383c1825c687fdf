#ifndef NODE_PARTITION_QUERY_H
#define NODE_PARTITION_QUERY_H

/* What higher layers may ask a local replica. Results are borrowed from it. */

#include "coordinator/metadata/image.h"
#include "coordinator/metadata/topic_config.h"
#include "replication/log/ranges.h"
#include "replication/replica/replica.h"

struct node_partition;
struct node_partition_key {
    uint8_t topic_id[16];
    int32_t index;
};
enum node_partition_state {
    NODE_PARTITION_MISSING, /* no log yet */
    NODE_PARTITION_CREATING,
    NODE_PARTITION_CREATED, /* made; the directory's record of creations is being written (8.2) */
    NODE_PARTITION_OPENING, /* creation or recovery under way */
    NODE_PARTITION_OPEN,
    NODE_PARTITION_FAILED, /* the replica's disk has failed; it serves nothing */
    NODE_PARTITION_CLOSING,
};

/* ---- identity, which never changes ---- */

struct node *node_partition_node(const struct node_partition *p);
struct node_dir *node_partition_dir(const struct node_partition *p);
const char *node_partition_topic(const struct node_partition *p);
const struct kb_uuid *node_partition_topic_id(const struct node_partition *p);
int32_t node_partition_index(const struct node_partition *p);
const struct node_partition_key *node_partition_key(const struct node_partition *p);
const char *node_partition_name(const struct node_partition *p); /* such as "orders-3" */

/* ---- state ---- */

/* The partition's entry in the committed image, or NULL. */
const struct meta_partition *node_partition_metadata(const struct node_partition *p);
/* The topic's settings, as last applied to this replica. */
const struct meta_log_config *node_partition_settings(const struct node_partition *p);
bool node_partition_is_open(const struct node_partition *p); /* p may be NULL */

struct node_traffic {
    uint64_t produce_bytes, produce_records, fetch_bytes;
};
struct node_partition_status {
    enum node_partition_state state;
    bool has_log;
    bool assigned;       /* this broker is a replica by the committed image */
    bool leaving;        /* the topic is gone, or the replica has moved away */
    bool to_trash;       /* the replica is leaving, and may be restored */
    bool hidden;         /* no lookup finds it: its directory has failed, or is no longer its own */
    bool no_space;       /* the log could not be created, recovered or renamed on a full disk */
    int64_t deleted_end; /* the high watermark with which it left the trash; -1: it is new */
    int64_t unstable_offset; /* of a leader's oldest open transaction, up to a second ago */
    uint64_t unstable_since_ms;
    struct node_traffic traffic;
};
struct node_partition_status node_partition_status(const struct node_partition *p);
bool node_partition_lacks_space(const struct node_partition *p); /* no_space, or its log is full */

/* ---- leadership and replication ---- */

/* Whether the replica is open, and leadership_changed has reported that it leads. p may be NULL. */
bool node_partition_leads(const struct node_partition *p);
enum rep_state node_partition_role(const struct node_partition *p);
int32_t node_partition_leader_epoch(const struct node_partition *p); /* -1 before the first image */
bool node_partition_is_cut_off(const struct node_partition *p);      /* rule 3.7 */
/* The log has space, and the ISR permits an append with acks=all. */
bool node_partition_is_writable(const struct node_partition *p);
/* Whether the log has corruption that is not confined to known ranges, so that it must be copied
 * again (2.8). */
bool node_partition_is_damaged(const struct node_partition *p);
void node_partition_replication(const struct node_partition *p, uint64_t now_ms,
                                struct rep_inspect *ret);

/* ---- offsets ---- */

static inline int64_t node_min_offset(int64_t a, int64_t b)
{
    return a < b ? a : b;
}
static inline int64_t node_max_offset(int64_t a, int64_t b)
{
    return a > b ? a : b;
}
/* The first offset that clients may read, and the first one on this disk. They are equal unless the
 * log has a remote prefix (remote.h). */
int64_t node_partition_log_start(const struct node_partition *p);
int64_t node_partition_local_start(const struct node_partition *p);
int64_t node_partition_high_watermark(const struct node_partition *p);
/* The same for a client. False unless it leads and has committed the start of its epoch (10.1). */
bool node_partition_latest(const struct node_partition *p, int64_t *ret_offset);
int64_t node_partition_usable_end(const struct node_partition *p);   /* see rep_usable_end */
int64_t node_partition_purged_below(const struct node_partition *p); /* see rep_purged_below */
uint64_t node_partition_size_bytes(const struct node_partition *p);  /* 0 without a log */

/* ---- the log, which must exist ---- */

int64_t node_partition_log_end(const struct node_partition *p);
int64_t node_partition_last_stable(const struct node_partition *p);
bool node_partition_may_be_compacted(const struct node_partition *p);
int64_t node_partition_cleaner_offset(const struct node_partition *p); /* the first dirty one */
size_t node_partition_segment_count(const struct node_partition *p);
struct log_segment_info node_partition_segment(const struct node_partition *p, size_t index);
/* The index of the segment that holds this offset, or else of the nearest one. */
size_t node_partition_segment_at(const struct node_partition *p, int64_t offset);
/* The first corrupt range that ends above this offset. */
bool node_partition_corrupt_range(const struct node_partition *p, int64_t offset,
                                  struct log_range *ret);
const struct log_producers *node_partition_producers(const struct node_partition *p);
/* A read-only view, for code that copies or describes the files. Valid during this event. */
const struct log *node_partition_log(const struct node_partition *p);

#endif
