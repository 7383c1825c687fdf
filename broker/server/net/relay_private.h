#ifndef SRV_RELAY_PRIVATE_H
#define SRV_RELAY_PRIVATE_H

#include "broker/server/base/wakeup.h"
#include "broker/server/net/private.h"
#include "proto/base/log.h"

/* What the state loop and the network threads share. See "Network threads" in README.md. */

/* A frame whose size the carrier has read. */
struct srv_arrival {
    STAILQ_ENTRY(srv_arrival) link;
    uint32_t size;
    struct kb_block *block; /* one reference; NULL while the carrier waits for a buffer */
    size_t ahead_bytes;     /* counted as read-ahead until the frame is charged to its budget */
};
STAILQ_HEAD(srv_arrivals, srv_arrival);

/* From the proxy to the carrier. Blocks and files are borrowed. */
struct srv_orders {
    struct kb_chain output;
    struct kb_block *buffer; /* for the frame that waits for one */
    bool answers_short;      /* see srv_conn_answers_short */
    bool awaits_sending;     /* wake the loop when bytes have been sent */
    bool leave; /* if the connection is at rest, another thread is to carry out these orders */
    bool close_after_send;
    bool close;
    bool resets; /* with `close`: end with a TCP reset */
};

/* From the carrier to the proxy. */
struct srv_report {
    /* Since the last report. */
    size_t whole_frames;
    uint64_t sent_bytes;
    struct kb_read *cold; /* for a reader thread */
    /* The current state. */
    uint32_t partial_bytes; /* of the newest arrival, unless it is whole */
    size_t buffer_bytes;    /* of file ranges that are in memory */
    bool left;              /* no thread has the socket, and the orders are still waiting */
    bool input_ended;
    bool closed; /* the thread will not touch the relay or anything borrowed again */
    enum kb_close_reason reason;
};

enum srv_direction { SRV_TO_THREAD, SRV_TO_LOOP, SRV_DIRECTIONS };

struct srv_placement {
    struct srv_net_thread *home;
    struct srv_net_thread *wanted; /* as last ordered */
    int64_t excess_bytes;          /* of recent messages, above the size of small ones */
    bool is_small;
};

/* Joins a proxy and its carrier. The loop frees it. */
struct srv_relay {
    struct srv_net_thread *thread; /* the loop changes it, after the carrier has left */
    const struct srv_transport *transport;
    struct srv_stream stream; /* the thread closes the socket; the loop releases the state */
    bool of_client;           /* when the relay began */
    _Atomic size_t ahead_bytes;

    struct { /* under thread->lock */
        struct srv_orders orders;
        struct srv_report report;
        struct srv_arrivals arrivals;
        bool queued[SRV_DIRECTIONS];
        TAILQ_ENTRY(srv_relay) links[SRV_DIRECTIONS];
    } shared;

    struct { /* the loop's */
        struct srv_conn *conn;
        struct srv_placement placement;
        struct srv_report last;
        struct srv_arrivals arrivals;
        size_t whole_frames;     /* at the head of arrivals */
        uint64_t lent_bytes;     /* at the head of conn->out */
        size_t buffer_bytes;     /* charged for the carrier */
        struct kb_chain dropped; /* output that the carrier may still be reading */
        bool answers_short;      /* as last ordered */
        bool ending;
        bool is_link;
    } proxy;

    struct { /* the thread's */
        struct srv_conn *conn;
        bool answers_short;
        bool awaits_sending;
    } carrier;
};

struct srv_net_thread {
    struct srv_net_threads *all;
    pthread_t id;
    struct srv_wakeup wakeup;
    _Atomic bool stopping;
    _Atomic uint64_t woken_ms; /* since when it has not reacted to a wake-up; 0 if it has */

    pthread_mutex_t lock; /* never held during I/O */
    TAILQ_HEAD(, srv_relay) queues[SRV_DIRECTIONS];
    _Atomic size_t queued[SRV_DIRECTIONS]; /* may be read without the lock */
    struct srv_net_stats stats;

    /* The loop's. */
    bool running;
    bool has_orders;
    size_t relays[2]; /* of clients, of links, whose home it is */
    uint64_t sampled_cpu_us;

    /* The thread's. */
    struct srv_loop loop;
    struct srv_net *net;
    struct kb_timer *report_timer;
    bool has_urgent_report;
};

struct srv_net_threads {
    struct srv_wakeup wakeup; /* of the state loop */
    _Atomic size_t ahead_bytes;
    struct srv_net_thread *list;
    unsigned count;
    unsigned shared_count; /* the first so many threads have the connections with small messages */
    uint64_t sampled_us;
    struct kb_log_rate blocked_rate;
};

/* placement.c, on the loop. The home of a new connection. NULL if all are blocked. */
struct srv_net_thread *srv_net_threads_choose(struct srv_net_threads *all, bool is_link);
/* Where the connection belongs. Call it once for each output, after adding to excess_bytes. */
struct srv_net_thread *srv_relay_place(struct srv_relay *r);
/* Adapts shared_count to the load, if that is due. */
void srv_net_threads_sample(struct srv_net_threads *all);
/* The next shared_count, from the CPU use of the busiest shared thread. */
unsigned srv_net_threads_needed(unsigned shared_count, unsigned count, uint64_t busiest_percent);

/* proxy.c. Nothing is half read or half written, so the socket can move to another thread. */
bool srv_conn_is_at_rest(const struct srv_conn *c);

/* threads.c. Both need the thread's lock, and do nothing if the relay is already in or out. */
void srv_relay_enqueue(struct srv_relay *r, enum srv_direction direction);
void srv_relay_dequeue(struct srv_relay *r, enum srv_direction direction);

/* Each handles the first relay of its queue. */
void srv_proxy_take_report(struct srv_net_thread *t);
void srv_carrier_take_orders(struct srv_net_thread *t);

#endif
