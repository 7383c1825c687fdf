#ifndef KB_FLOW_H
#define KB_FLOW_H

/* The memory that clients make a broker keep, and every decision that depends on how much of the
 * response memory is in use. It does no I/O and reads no clock, so the server and the simulator run
 * the same rules. One thread owns it. Sizes are bytes, and times are monotonic milliseconds. */

#include <sys/queue.h>

#include "proto/base/bytes.h"
#include "proto/base/mem.h"

struct kb_arena;

/* What the broker does as the response memory fills up. Each measure adds to the earlier ones. */
enum kb_flow_measure {
    KB_FLOW_PAUSE_UNREAD,  /* a client that has not read its responses sends no further request */
    KB_FLOW_SEND_FILES,    /* records that a file has are sent from it */
    KB_FLOW_SEND_SMALL,    /* sockets get small writes, and a response gets only one grant */
    KB_FLOW_SHRINK,        /* fetches return few records, and the limit is reported */
    KB_FLOW_DELAY_RECORDS, /* records that no file has wait, and requests no longer overlap */
    KB_FLOW_CLOSE_UNREAD,  /* clients that do not read other responses than records are closed */
    KB_FLOW_STOP_REQUESTS, /* no request is read */
};

/* The unsent output of one connection. Zero-initialize it, and set flow for a client. */
struct kb_flow_account {
    struct kb_flow *flow; /* NULL: nothing is charged, as for a link between nodes */
    bool consumes;        /* set by the owner: the output is a fetch's response */
    size_t bytes;         /* in memory */
    /* Private. */
    size_t charged_bytes_; /* the rest is charged through its blocks */
    uint64_t queued_ms_;   /* since when it has output */
    uint64_t sent_ms_;     /* when the socket last took some */
    bool small_;
    LIST_ENTRY(kb_flow_account) link_;
};

struct kb_flow {
    struct kb_budget requests; /* frames, until their batches are written */
    struct kb_budget reads;    /* blocks of reads, until a response takes them */
    struct kb_budget waiting;  /* fetches that wait for records */
    /* Private. */
    struct kb_budget responses_;            /* decoded requests and unsent responses */
    LIST_HEAD(, kb_flow_account) accounts_; /* the accounts that have output */
    uint64_t now_ms_;                       /* of the last kb_flow_tick */
    uint64_t refused_ms_;                   /* since when every grant has been refused */
};

/* The caller then sets the limits of the public budgets. */
void kb_flow_init(struct kb_flow *f, size_t response_limit_bytes);
/* Asserts that every charge has been given back. */
void kb_flow_release(const struct kb_flow *f);

bool kb_flow_applies(const struct kb_flow *f, enum kb_flow_measure measure);
/* Above which use the measure applies. */
size_t kb_flow_threshold(const struct kb_flow *f, enum kb_flow_measure measure);

/* ---- requests in progress ---- */

/* For memory that exists already, so it may exceed the limit. */
void kb_flow_charge(struct kb_flow *f, size_t bytes);
void kb_flow_give(struct kb_flow *f, size_t bytes);
/* The arena charges itself until it is freed. It must be empty. */
void kb_flow_charge_arena(struct kb_flow *f, struct kb_arena *arena);
/* Whether requests may overlap, if those that do have charged so much. */
bool kb_flow_may_pipeline(const struct kb_flow *f, size_t pipelines_bytes);

/* Move a fetch's charges to the budget `waiting`. False: there is no room, and nothing moved. */
bool kb_flow_begin_waiting(struct kb_flow *f, size_t request_bytes, size_t response_bytes);
void kb_flow_end_waiting(struct kb_flow *f, size_t request_bytes, size_t response_bytes);

/* ---- records ---- */

/* Whether responses may keep so much more memory, where they have a cheaper choice. */
bool kb_flow_may_buffer(const struct kb_flow *f, size_t bytes);
/* What kb_flow_hold would add to the response memory. */
size_t kb_flow_cost(const struct kb_flow *f, const struct kb_chain *records);
/* Charge records as soon as they are read, or fetches that wake together would all see the same
 * room. Returns what the caller must give back when it sends or drops them. */
size_t kb_flow_hold(struct kb_flow *f, const struct kb_chain *records);
/* The most bytes for one read of records that no file has, such as tiered ones. is_first: the
 * response has none yet, and takes at least one batch. 0: the reader must wait for room. */
size_t kb_flow_grant(struct kb_flow *f, bool is_first);
/* The budget `reads` has refused a block, and the reader waits for room. */
void kb_flow_await_read(struct kb_flow *f);
/* fn (may be NULL) runs when there is room after a refusal. It runs inside the call that frees the
 * memory, so it may only schedule work. */
void kb_flow_on_room(struct kb_flow *f, void (*fn)(void *arg), void *arg);
/* Whether such a call is still to come. */
bool kb_flow_is_awaited(const struct kb_flow *f);

/* ---- connections ---- */

void kb_flow_queued(struct kb_flow_account *a, const struct kb_chain *output);
/* The socket has taken so many bytes of this slice, and perhaps its last ones. */
void kb_flow_sent(struct kb_flow_account *a, const struct kb_slice *s, size_t bytes, bool is_last);
/* Buffers for file ranges. One that becomes the block of its slice ends with kb_flow_sent. */
void kb_flow_add_buffer(struct kb_flow_account *a, size_t bytes);
void kb_flow_remove_buffer(struct kb_flow_account *a, size_t bytes);
/* The connection has dropped all its output. */
void kb_flow_dropped(struct kb_flow_account *a);
/* KB_FLOW_SEND_SMALL. It lasts until this output is sent, or all connections would take large
 * buffers again at the same moment. */
bool kb_flow_sends_small(const struct kb_flow_account *a);

/* Call several times a second, and leave pauses of the process out of elapsed_ms. Evicts clients
 * that keep memory which others need, the largest first. evict must lead to kb_flow_dropped before
 * it returns. readers_wait: a request still waits for room; a refused one may have ended since. */
void kb_flow_tick(struct kb_flow *f, uint64_t elapsed_ms, bool readers_wait,
                  void (*evict)(struct kb_flow_account *a));

#endif
