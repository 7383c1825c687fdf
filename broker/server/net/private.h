#ifndef SRV_NET_PRIVATE_H
#define SRV_NET_PRIVATE_H

#include <sys/queue.h>

#include "broker/server/net/net.h"

/* The state of net/. The state loop and each network thread have a srv_net, and touch only their
 * own. */

#define SRV_SCRATCH_BYTES ((size_t)64 * 1024)
/* Input that all connections together may hold before it is charged to a budget. */
#define SRV_READ_AHEAD_BYTES ((size_t)8 * 1024 * 1024)

enum srv_frame_class { SRV_FRAME_SMALL, SRV_FRAME_MEDIUM, SRV_FRAME_LARGE, SRV_FRAME_CLASSES };

TAILQ_HEAD(srv_conn_list, srv_conn);
LIST_HEAD(srv_listener_list, srv_listener);

struct srv_net {
    struct kb_env *owner; /* what connections, listeners and timers belong to */
    struct srv_net_options options;
    struct srv_loop *loop;
    struct srv_disk *disk;
    struct srv_resolver *resolver;
    LIST_HEAD(, srv_cold) cold_reads; /* with reader threads; they may outlive their connections */
    struct kb_pool *pool;
    uint8_t *scratch;                /* SRV_SCRATCH_BYTES: what one readv may take beyond a frame */
    size_t rest_bytes;               /* of that, kept by connections */
    size_t rest_bytes_max;           /* above it no more is read than the frame in work */
    struct kb_buf spare;             /* see srv_stream */
    struct srv_net_threads *threads; /* NULL if there are none */
    bool of_carriers;                /* this srv_net belongs to a network thread */
    struct srv_conn_list conns;
    struct srv_conn_list blocked[SRV_FRAME_CLASSES]; /* in the order of their refusals */
    struct srv_conn_list ready[SRV_PRIORITIES];      /* have input to look at, or output to send */
    struct srv_conn_list closing;                    /* on_close is due */
    struct srv_listener_list listeners;
    struct srv_handshakes *handshakes[2]; /* of clients, of nodes; NULL until needed */
    uint64_t failed_handshakes;           /* of accepted connections */
    uint64_t frames;
    size_t n_conns;
    size_t n_clients;  /* accepted, without the control flag */
    size_t n_controls; /* and with it */
    struct kb_timer *stall_timer;
    struct srv_net_stats stats;
};

enum srv_conn_state {
    SRV_CONN_NEW,
    SRV_CONN_RESOLVING,
    SRV_CONN_CONNECTING,
    SRV_CONN_HANDSHAKE,
    SRV_CONN_OPEN,
    SRV_CONN_LINGERING, /* all sent, our side shut: waits for the other side's end */
    SRV_CONN_CLOSED, /* in net->closing until on_close has run; a proxy awaits its carrier first */
};

struct srv_conn {
    struct kb_conn base;
    struct srv_net *net;
    TAILQ_ENTRY(srv_conn) all;
    TAILQ_ENTRY(srv_conn) blocked_link;
    TAILQ_ENTRY(srv_conn) ready_link;
    TAILQ_ENTRY(srv_conn) closing_link;
    enum srv_conn_state state;
    enum kb_close_reason reason;
    const struct srv_transport *transport;
    struct srv_stream stream;
    struct srv_handshake *handshake; /* in SRV_CONN_HANDSHAKE */
    struct srv_relay *relay;         /* of a proxy or a carrier, else NULL */
    struct event *read_event;
    struct event *write_event;
    /* One-shot events, created on first use: a read that waits for the socket to be writable, and
     * a write that waits for it to be readable. */
    struct event *read_retry;
    struct event *write_retry;
    struct kb_conn_options options;
    const struct kb_conn_handler *handler;
    void *user;

    /* Incoming. */
    uint8_t prefix[4];
    uint8_t prefix_size;
    bool sized; /* the prefix is whole: frame_size is known */
    bool paused;
    bool blocked;     /* in net->blocked: the budget refused the frame */
    bool reading_off; /* the read event is not in the loop; of a proxy: frames are held back */
    bool read_due;    /* read_retry has fired */
    bool incoming;    /* accepted, not dialled */
    bool heard;       /* a frame has come */
    bool ready;       /* in net->ready */
    uint32_t frame_size;
    struct kb_block *frame; /* being filled; NULL before its first byte */
    struct kb_block *rest;  /* read, but not yet parsed, because of pause or budget */
    size_t rest_position;
    uint64_t progress_us; /* when the frame being filled last grew */
    uint64_t began_us;    /* when its buffer was taken */

    /* Outgoing. */
    struct kb_chain out;
    size_t out_head;
    uint64_t queued_bytes;
    bool congested;
    bool writing_on;                 /* the write event is in the loop */
    bool write_wants_read;           /* the last write returned SRV_IO_WANT_READ */
    bool waiting_disk;               /* a reader thread fetches the next range */
    const struct kb_file *warm_file; /* what it fetched last without keeping it: only compared */
    uint64_t warm_from, warm_to;
    bool ending; /* close_after_send was called */
    bool resets; /* the socket is closed with a TCP reset */
    struct srv_cold *cold;
    /* Without sendfile: the next bytes of the file range at out_head. Charged until all are sent.
     */
    struct kb_block *window;
    size_t window_sent;
    bool carries_client;  /* a carrier has no options to tell that */
    int unsent_bytes_max; /* TCP_NOTSENT_LOWAT; 0 until it is set */

    /* Dialling. */
    char *host;
    uint16_t port;
    struct srv_lookup *lookup;
    struct srv_addresses addresses;
    size_t next_address;
    bool saw_refused;
    uint64_t dial_until_us;
    struct kb_timer *deadline; /* of dialling, and of ending */
};

static inline bool srv_conn_is_carrier(const struct srv_conn *c)
{
    return c->net->of_carriers;
}
static inline bool srv_conn_is_proxy(const struct srv_conn *c)
{
    return c->relay != NULL && !c->net->of_carriers;
}

/* conn.c: life and death. */
struct srv_conn *srv_conn_new(struct srv_net *net, const struct kb_conn_options *options,
                              const struct srv_transport *transport);
/* The only place where the state changes; asserts that the transition is legal. */
void srv_conn_set_state(struct srv_conn *c, enum srv_conn_state state);
/* The socket is connected: start the transport and read. False if that closed the connection. */
bool srv_conn_open(struct srv_conn *c);
/* Arm read_retry (for SRV_IO_WANT_WRITE) or write_retry. False if that closed the connection. */
bool srv_conn_retry(struct srv_conn *c, enum srv_io_result want);
/* Take an accepted or connected socket. 0 or -KB_ENOMEM. */
int srv_conn_attach(struct srv_conn *c, int fd);
/* Close the socket and its events, if any. */
void srv_conn_drop_socket(struct srv_conn *c);
/* The one way out: legal from anywhere on the loop, any number of times; on_close follows. */
void srv_conn_fail(struct srv_conn *c, enum kb_close_reason reason);
/* Called by its events: the loop is left when the slice of the clients is over. */
void srv_conn_count_slice(struct srv_conn *c);
/* Have srv_conn_step called at the end of this round. */
void srv_conn_make_ready(struct srv_conn *c);
void srv_conns_free_all(struct srv_net *net);
void srv_conn_set_timeout(struct srv_conn *c, uint64_t delay_ms);
/* All output is sent and the connection is to end: shut our side, wait a little for the other. */
void srv_conn_linger(struct srv_conn *c);

/* conn_read.c: bytes to frames. */
void srv_conn_on_readable(int fd, short what, void *arg);
/* Whether a read is due that no socket event will announce. */
bool srv_conn_input_pending(const struct srv_conn *c);
void srv_conn_read(struct srv_conn *c);
/* Go on with input kept back by pause or budget. */
void srv_conn_continue(struct srv_conn *c);
void srv_conn_reading(struct srv_conn *c, bool on);
/* Does any wait for its budget? */
bool srv_conns_blocked(const struct srv_net *net);
/* Look again at connections whose budget was exhausted. True when one moved. */
bool srv_conns_unblock(struct srv_net *net);
/* The net's stall_timer, which runs while connections wait for memory. It closes those that hold
 * part of a frame and do not go on. */
void srv_conns_evict_stalled(void *arg);
void srv_conn_forget_input(struct srv_conn *c);
bool srv_conn_deliverable(const struct srv_conn *c);
/* Checks the size of the next frame and sets c->frame. False if it must wait, or has closed. */
bool srv_conn_admit_frame(struct srv_conn *c, uint32_t size);
/* How much of c->frame has arrived. */
uint32_t srv_conn_frame_bytes(const struct srv_conn *c);
/* Hands over c->frame, which is whole. */
void srv_conn_deliver(struct srv_conn *c);

/* conn_write.c: chains to the socket. */
void srv_conn_on_writable(int fd, short what, void *arg);
void srv_conn_flush(struct srv_conn *c);
void srv_conn_forget_output(struct srv_conn *c);
/* The socket has taken so many bytes of the output. */
void srv_conn_consume(struct srv_conn *c, uint64_t size);
/* Calls on_drain if that is due. */
void srv_conn_note_drain(struct srv_conn *c);
/* Bytes of file ranges that are in memory, and about how many a flush would bring there. */
size_t srv_conn_buffer_bytes(const struct srv_conn *c);
size_t srv_conn_buffer_bytes_expected(const struct srv_conn *c);
/* After the reader threads have ended. */
void srv_cold_reads_free(struct srv_net *net);

/* connect.c: dialling and listening. */
void srv_conn_dial_next(struct srv_conn *c, enum kb_close_reason last_reason);
void srv_conn_finish_dial(struct srv_conn *c);
/* Hands an open connection to the listener's owner. */
void srv_listener_announce(struct srv_listener *l, struct srv_conn *c, const char *host,
                           uint16_t port);

/* handshake.c. In place of srv_conn_open; may close the connection. listener: NULL if outgoing. */
void srv_handshake_start(struct srv_conn *c, struct srv_listener *listener, const char *host,
                         uint16_t port);
/* The connection is closing. If a worker is using its socket, this takes the socket over. */
void srv_handshake_abandon(struct srv_conn *c);
void srv_handshakes_close_listener(struct srv_net *net, const struct srv_listener *listener);
/* After all connections are freed; the loop must not run again. Accepts NULL; returns NULL. */
struct srv_handshakes *srv_handshakes_free(struct srv_handshakes *pool);

/* threads.c. A round of the state loop begins with collect and ends with notify, which returns
 * whether another one is due before the loop may sleep. */
void srv_net_threads_collect(struct srv_net_threads *all);
bool srv_net_threads_notify(struct srv_net_threads *all, bool busy);
void srv_net_threads_add_stats(struct srv_net_threads *all, struct srv_net_stats *sum);
/* Also closes their connections. */
void srv_net_stop_threads(struct srv_net *net);

/* proxy.c. Moves the socket to a network thread, if it belongs there and can move now. */
bool srv_proxy_try_start(struct srv_conn *c);
void srv_proxy_step(struct srv_conn *c);
/* As kb_pool_take, for the next frame. The carrier may have filled the block already. */
struct kb_block *srv_proxy_frame_buffer(struct srv_conn *c, struct kb_budget *budget);
uint32_t srv_proxy_frame_bytes(const struct srv_conn *c);
/* The last part of srv_conn_fail. */
void srv_proxy_close(struct srv_conn *c);
/* Closes the connection after its network thread has ended. */
void srv_proxy_abandon(struct srv_conn *c);

/* carrier.c. Sets c->frame to a borrowed block, or returns false and pauses until it gets one. */
bool srv_carrier_take_frame(struct srv_conn *c);
void srv_carrier_frame_grew(struct srv_conn *c);
void srv_carrier_frame_is_whole(struct srv_conn *c);
void srv_carrier_input_ended(struct srv_conn *c, enum kb_close_reason reason);
bool srv_carrier_answers_short(const struct srv_conn *c);
void srv_carrier_sent(struct srv_conn *c, uint64_t size, size_t buffer_bytes);
/* As srv_disk_read: done runs on the state loop. */
void srv_carrier_read_cold(struct srv_conn *c, struct kb_read *read);

#endif
