#ifndef NODE_SHARE_PRIVATE_H
#define NODE_SHARE_PRIVATE_H

#include "broker/node/base/limit_holder.h"
#include "broker/node/base/state.h"
#include "broker/node/coord/runtime.h"
#include "broker/node/peer/rpc.h"
#include "broker/node/share/leader.h"
#include "broker/node/share/share.h"

enum {
    SHARE_RETRY_MS = 25,
    SHARE_TICK_MS = 100,
    SHARE_ITEMS_MAX = 2000,            /* of a peer request */
    SHARE_SNAPSHOTS_BYTES = 512 << 10, /* a message takes no further snapshots beyond this */
};

/* ShareRequest.kind. */
enum share_call_kind {
    /* For the coordinator. */
    SHARE_CALL_SYNC = 1, /* write the items that have a state, and load the others */
    SHARE_CALL_SUMMARIZE = 2,
    SHARE_CALL_RESET = 3,
    SHARE_CALL_DELETE = 4,
    SHARE_CALL_DELETE_GROUP = 5,
    /* For a partition leader. */
    SHARE_CALL_HIGH_WATERMARKS = 6,
    SHARE_CALL_DEAD_LETTERS = 7, /* append the payload to the one item's partition */
};

struct node_share_groups {
    struct kb_budget memory;            /* of sessions, share partitions and shards */
    struct coord_holdings stored;       /* bytes of the shards, by family of groups */
    struct coord_holdings served;       /* bytes of sessions and share partitions, likewise */
    struct coord_holdings applications; /* sessions */
    struct node_share_group *groups;
    struct kb_map sessions; /* by owner */
    uint64_t last_serial;
    struct kb_timer *tick; /* armed while there are groups */
    LIST_HEAD(, node_share_admin_call) admin_calls;
    size_t dead_letter_writers;
    struct kb_log_rate dead_letter_rate;
    struct kb_log_rate write_rate;
};

/* Exists while it has sessions or partitions. */
struct node_share_group {
    struct node *node;
    struct kw_str id;
    struct node_share_partition *partitions;
    struct node_share_session *sessions; /* by member id */
    struct node_share_config config;
    uint64_t config_index; /* of the image that config came from */
    /* sync.c */
    TAILQ_HEAD(, node_share_partition) queue;
    struct kb_timer *send_timer;
    int32_t coordinator_epoch;
    uint64_t round; /* responses to the calls of earlier rounds are ignored */
    size_t calls;   /* in flight, of this round */
    UT_hash_handle hh;
    char id_bytes[];
};

enum share_phase {
    SHARE_UNLOADED,
    SHARE_LOADING,
    SHARE_STARTING, /* applies share.auto.offset.reset */
    SHARE_ACTIVE,
};

struct node_share_partition {
    struct node_share_group *group;
    struct share_key key;
    uint32_t refs; /* the tick frees it at 0, once it has nothing left to do */
    uint64_t serial;
    enum share_phase phase;
    uint64_t generation;  /* rises with each unload */
    int32_t leader_epoch; /* of the partition, at the last refresh */
    int32_t load_epoch;   /* the leader epoch by which the coordinator knows this writer */
    int64_t state_epoch;
    struct share_partition state; /* only while active */
    size_t state_bytes;           /* as charged */
    int64_t seen_version;         /* by node_share_changed */
    int64_t committed_version;
    uint64_t renewed_ms;                /* when a lock was last renewed; 0 = never */
    uint32_t record_bytes, batch_bytes; /* averages of the last read; 0 = unknown */
    TAILQ_HEAD(, node_share_op) ops;
    struct node_share_time_query *time_query;
    struct dead_letter_writer *dead_letters;
    uint64_t dead_letter_retry_ms;
    /* sync.c */
    bool queued;
    uint64_t sent_ms;
    TAILQ_ENTRY(node_share_partition) queue_entries;
    UT_hash_handle hh;
};

/* ---- table.c ---- */

/* Charge the budget, or report the limit and return false. */
bool node_share_memory_take(struct node *n, struct kw_str group, size_t bytes);
void node_share_memory_give(const struct node_share_group *g, size_t bytes);
struct node_share_group *node_share_group_find(const struct node *n, struct kw_str id);
/* Creates it if necessary; NULL if the memory is used up. */
struct node_share_group *node_share_group_get(struct node *n, struct kw_str id);
const struct node_share_config *node_share_group_config(struct node_share_group *g);
struct node_share_partition *node_share_partition_find(const struct node_share_group *g,
                                                       const struct share_key *key);

/* ---- leader.c ---- */

/* The local replica if it is the leader, otherwise NULL. */
struct node_partition *node_share_led(struct node *n, const struct share_key *key);
/* Catch up with the leadership, the clock and the log start offset. Returns node_share_led. */
struct node_partition *node_share_refresh(struct node_share_partition *sp);
void node_share_load(struct node_share_partition *sp, const struct node_partition *p);
void node_share_loaded(struct node_share_partition *sp, int64_t state_epoch,
                       struct kb_view snapshot);
/* Forget the state and its locks, and fail what is uncommitted. */
void node_share_unload(struct node_share_partition *sp);
/* Call after anything that may have changed sp->state. */
void node_share_changed(struct node_share_partition *sp);
void node_share_committed(struct node_share_partition *sp, int64_t version);
/* Have the waiting fetches read again. */
void node_share_wake(struct node_share_partition *sp);
/* Whether the partition waits for a running job or a retry backoff, rather than for a consumer. */
bool node_share_is_busy(struct node_share_partition *sp);

/* ---- sync.c ---- */

/* Load or write the partition soon. An unchanged one only checks that it is not fenced. */
void node_share_sync_add(struct node_share_partition *sp);
void node_share_sync_remove(struct node_share_partition *sp);
/* The function of send_timer. */
void node_share_sync_send(void *group);

/* ---- dead_letters.c ---- */

/* Start or continue writing the dead letters of a partition. */
void node_share_dead_letters_poll(struct node_share_partition *sp);
/* Only while the node is freed. */
void node_share_dead_letters_free(struct node_share_partition *sp);
void node_share_serve_dead_letters(struct node *n, const Kvorum__ShareRequest *q,
                                   struct kb_view batch, const struct node_reply *reply);

/* ---- coordinator.c ---- */

extern const struct coord_type coord_share_state;
void node_share_serve_state(struct node *n, const Kvorum__ShareRequest *q,
                            const struct node_reply *reply);

/* ---- rpc.c ---- */

/* The items of a message. Zero-initialize to start. */
struct share_items {
    Kvorum__ShareItem **items;
    size_t count, capacity;
    size_t snapshot_bytes;
};
/* Copies key and snapshot. All numbers of the new item are sent. */
Kvorum__ShareItem *share_items_add(struct share_items *list, const struct share_key *key,
                                   struct kb_view snapshot);
void share_items_release(struct share_items *list);
/* A malformed topic id reads as zero, which no topic has. */
struct share_key share_item_key(const Kvorum__ShareItem *item);

/* Everything is borrowed for the call. */
struct share_call {
    enum share_call_kind kind;
    struct kw_str group; /* may be null in a call for a partition leader */
    /* The partition leader to call; other kinds go to the group's coordinator. */
    int32_t broker_id;
    const struct share_items *items;
    struct kb_block *payload;  /* may be NULL */
    struct node_calls *handle; /* may be NULL */
};
/* Builds the ShareRequest for node_call_send. */
void node_share_call(struct node *n, const struct share_call *call, node_answer_fn *fn, void *arg);
/* For fn: KW_NONE if m->share_response is a success. */
enum kw_error node_share_call_error(const Kvorum__PeerMessage *m);
/* items may be NULL. */
void node_share_respond(struct node *n, const struct node_reply *to, enum kw_error error,
                        const struct share_items *items);

#endif
