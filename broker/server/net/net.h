#ifndef SRV_NET_H
#define SRV_NET_H

#include "broker/server/base/loop.h"
#include "broker/server/disk/disk.h"
#include "broker/server/net/resolve.h"
#include "broker/server/net/transport.h"
#include "proto/base/env.h"

/* Listeners and connections, with the contracts of proto/base/env.h. Called on the loop only. */
struct srv_net;

struct srv_net_options {
    size_t pool_keep_bytes; /* free buffers kept for reuse */
    size_t conns_max;       /* accepted connections without the control flag */
    size_t controls_max;    /* and with it */
    struct srv_handshake_limits handshakes;
};
struct srv_net_stats {
    size_t connections;
    size_t reading_stopped; /* connections that wait for their budget */
    uint64_t bytes_read;
    uint64_t bytes_sent;
    uint64_t cold_reads;
    uint64_t sendfile_bytes;
};

/* owner, loop and disk are borrowed and must outlive the result. */
struct srv_net *srv_net_new(const struct srv_net_options *options, struct kb_env *owner,
                            struct srv_loop *loop, struct srv_disk *disk);
/* Before the first connection. 0 or negative; srv_net_halt is needed in either case. */
int srv_net_start_threads(struct srv_net *net, unsigned count);
/* Ends the threads and drops all unsent output. Call it after srv_disk_halt: it frees buffers that
 * readers fill. */
void srv_net_halt(struct srv_net *net);
/* After srv_net_halt. Closes everything without calling on_close. Accepts NULL; returns NULL. */
struct srv_net *srv_net_free(struct srv_net *net);
/* Delivers buffered frames, sends output and runs on_close. True if more may be due. */
bool srv_net_step(struct srv_net *net);
/* How many it has delivered so far. */
uint64_t srv_net_frames(const struct srv_net *net);
/* Delivers what the network threads have read, as socket events do without threads. */
void srv_net_receive(struct srv_net *net);
/* Wakes the threads that have orders. True if the loop is busy, or must not sleep because of them.
 */
bool srv_net_end_round(struct srv_net *net, bool busy);
struct srv_resolver *srv_net_resolver(struct srv_net *net);
struct srv_net_stats srv_net_stats(const struct srv_net *net);
uint64_t srv_net_failed_handshakes(const struct srv_net *net);

int srv_net_listen(struct srv_net *net, const struct srv_transport *transport, const char *host,
                   uint16_t port, const struct kb_conn_options *options, kb_accept_fn *fn,
                   void *arg, struct kb_listener **ret);
uint16_t srv_listener_port(const struct kb_listener *kl);
void srv_listener_close(struct kb_listener *kl);

struct kb_conn *srv_net_connect(struct srv_net *net, const struct srv_transport *transport,
                                const char *host, uint16_t port, uint64_t timeout_ms,
                                const struct kb_conn_options *options,
                                const struct kb_conn_handler *handler, void *user);
void srv_conn_set_handler(struct kb_conn *kc, const struct kb_conn_handler *handler, void *user);
void srv_conn_send(struct kb_conn *kc, struct kb_chain *chain);
uint64_t srv_conn_queued_bytes(const struct kb_conn *kc);
struct kb_view srv_conn_partial_frame(const struct kb_conn *kc, uint32_t *ret_size);
bool srv_conn_congested(const struct kb_conn *kc);
void srv_conn_pause(struct kb_conn *kc);
void srv_conn_resume(struct kb_conn *kc);
void srv_conn_set_limits(struct kb_conn *kc, uint32_t frame_bytes_max, struct kb_budget *budget);
void srv_conn_make_link(struct kb_conn *kc, uint32_t frame_bytes_max, uint32_t send_high_bytes);
void srv_conn_make_client(struct kb_conn *kc, const struct kb_conn_options *options);
void srv_conn_close(struct kb_conn *kc, bool after_send);
void srv_conn_reset(struct kb_conn *kc);
struct kb_lookup *srv_net_lookup(struct srv_net *net, const char *host, kb_lookup_fn *fn,
                                 void *arg);
void srv_net_lookup_cancel(struct kb_lookup *kl);

#endif
