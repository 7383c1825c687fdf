#ifndef NODE_REPLICATE_PRIVATE_H
#define NODE_REPLICATE_PRIVATE_H

/* What a leader keeps per follower link. replicate.c updates it from requests,
 * replicate_response.c responds from it, and replicate_stream.c decides what is streamed. */

#include "broker/node/partition/catch_up.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/throttle.h"

/* One partition as one follower link follows it. */
struct follow {
    struct session *session;
    struct node_partition *partition; /* NULL: unknown here; answered with an error */
    struct kb_uuid topic_id;
    int32_t index;
    struct rep_fetch fetch;
    int64_t sent_hw; /* the follower was told these */
    int64_t sent_start;
    int64_t position; /* up to here has been sent */
    uint64_t sent_ms; /* of the records in flight */
    uint32_t put_off; /* answers that had no room for it, since it was last the first of one */
    bool fresh;       /* a request that was not judged yet */
    bool refused;     /* the follower asks again for records that were sent */
    bool rewound;     /* the follower's last request named an offset below what had been sent */
    bool ready;       /* in the ready list */
    bool reading;
    bool late;      /* no response waits for that read any more */
    bool in_flight; /* records were sent, and the follower has not named its next position */
    enum { HW_NONE, HW_DELAYED, HW_DUE } hw_state;
    struct log_read read;
    struct node_catch_up catch_up;
    struct node_throttle_ticket ticket;
    size_t max_bytes; /* per read: the follower's throttle, 0 if its disk is full, or SIZE_MAX */
    bool paused;      /* in the paused list */
    TAILQ_ENTRY(follow) ready_entries, delayed_entries, paused_entries;
    struct follow *next_served;
    Kvorum__FetchResponse__Item *item; /* valid while it is in the served list */
    LIST_ENTRY(follow) of_partition;
    UT_hash_handle hh;
    uint8_t key[20];
};

struct session {
    struct node_link *link;
    struct follow *follows; /* uthash by key */
    TAILQ_HEAD(ready_head, follow) ready;
    TAILQ_HEAD(, follow) delayed; /* the follows in the state HW_DELAYED */
    struct kb_timer *hw_timer;
    struct node_catch_up_pace pace;
    TAILQ_HEAD(, follow) paused; /* waiting for their turn to catch up */
    struct kb_timer *pace_timer;
    uint64_t request_id; /* the poll in work or parked; 0 = none */
    uint64_t next_id;    /* a second one: the follower has news; the first is answered at once */
    uint64_t deadline_ms;
    uint32_t next_wait_ms;
    uint64_t round_trip_ms; /* the shortest from records to the next request, plus 1; 0: unknown */
    size_t max_bytes;
    size_t streamed_bytes;       /* of records, since the poll arrived */
    struct kb_timer *timer;      /* time is up, or answer soon */
    size_t reads;                /* under way for the answer being built … */
    size_t reads_bytes;          /* … and what they may bring at most */
    struct kb_timer *late_timer; /* armed while there are any, if the broker has several disks */
    uint32_t late_reads[KB_DISKS_MAX];
    /* The answer being built. */
    Kvorum__FetchResponse__Item **items;
    size_t items_count;
    size_t items_capacity;
    struct follow
        *served; /* items with records or offsets; valid only in the event that built them */
    size_t epochs_told;
    struct kb_arena arena;
    struct kb_chain payload;
    bool building;
};

/* Created on first use, and owned by the link. */
struct session *node_replicate_session(struct node_link *l);
void node_replicate_respond(struct session *s);
/* The next response considers this partition. */
void node_follow_ready(struct follow *f);
/* Call when the follower asks for the records after the last read, which shows that the read has
 * arrived. */
void node_follow_arrived(struct follow *f);
/* The follower has reported new ends of its log. */
void node_follow_stored(struct follow *f);
void node_follow_cancel_read(struct follow *f);
void node_follow_free(struct follow *f);

/* Per poll. It bounds what queues up for a stalled follower, and what one without space discards.
 * Larger transfers gain nothing from saving a request. */
enum { NODE_STREAM_WINDOW_BYTES = 512 << 10 };

/* If all of the response just built may be streamed, move its partitions' positions past it and
 * return true. The caller must then send it without ending the poll. Otherwise nothing changes. */
bool node_stream_advance(struct session *s);

#endif
