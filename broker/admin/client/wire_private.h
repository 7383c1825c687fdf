#ifndef CLI_WIRE_PRIVATE_H
#define CLI_WIRE_PRIVATE_H

#include "broker/admin/client/wire.h"
#include "proto/client/handshake.h"

/* What the files of the wire and its blocking wrappers share. */

enum { WIRE_PEERS_MAX = 4096, WIRE_BOOTSTRAP_ID = -2 /* and below */ };

struct wire_call {
    TAILQ_ENTRY(wire_call) entries;
    int32_t correlation_id;
    int16_t api_key;
    int16_t version;
    uint64_t deadline_ms;
    struct kb_arena *arena; /* keeps the response; NULL: it is borrowed while fn runs */
    cli_answer_fn *fn;      /* NULL: forgotten */
    void *arg;
};
TAILQ_HEAD(wire_calls, wire_call);

/* A broker, or an address of the bootstrap list. */
struct wire_peer {
    TAILQ_ENTRY(wire_peer) entries;
    struct cli_wire *wire;
    int32_t id;
    char *host;
    uint16_t port;
    const char *tls_name; /* borrowed; NULL = host */
    struct cli_conn *conn;
    bool stuck;          /* client.c: it has failed a request that any broker could serve */
    bool ready;          /* open, and its versions are known */
    int result;          /* why it was lost last */
    int32_t correlation; /* of its next request */
    uint64_t retry_at_ms;
    uint64_t retry_ms;
    uint64_t asked; /* number of the last metadata request it was sent */
    struct wire_calls calls;
    bool refused;
    char *tls_failure; /* why it was refused, if TLS failed; else NULL */
    bool served;       /* the peer has responded to a request after a handshake */
    struct kcl_handshake handshake;
    uint64_t handshake_deadline_ms;
    struct kerb_initiator *kerberos; /* of the last login with GSSAPI */
    struct wire_calls held;          /* made during the renewal, and sent after it */
    struct kb_chain held_frames;
};
TAILQ_HEAD(wire_peers, wire_peer);

struct cli_wire {
    struct cli_wire_options options;
    struct wire_peers peers;
    size_t peers_count;
    bool reached;
    bool accepts_controllers;
    char *refusal;
    struct cli_timer poke;
    struct cli_timer check;
    struct cli_topic *topics;
    size_t topics_count;
    size_t topics_capacity;
    bool refresh_wanted;
    bool refreshing;
    uint64_t asked;    /* metadata requests so far */
    uint64_t asked_ms; /* the last one */
};

struct wire_peer *wire_peer_find(const struct cli_wire *w, int32_t id);
struct wire_peer *wire_peer_add(struct cli_wire *w, int32_t id, const char *host, uint16_t port);
/* Start connecting now, unless there is a connection. Ignores the retry backoff. */
void wire_peer_open(struct wire_peer *p);
/* Drop the connection; its pending calls fail with this result. */
void wire_peer_close(struct wire_peer *p, int result);
/* Drop it for good, with CLI_REFUSED. Takes why. */
void wire_peer_refuse(struct wire_peer *p, char *why);
/* The handshake, a login or its renewal is complete. */
void wire_peer_ready(struct wire_peer *p);
/* Send a request on an open connection. `call` is copied and gets a correlation id. 0, or the
 * error of wire_encode, and then call->fn never runs. */
int wire_send(struct wire_peer *p, const struct wire_call *call, const void *request);

/* Messages are kw_… structs, or for Kvorum's own API keys a struct kb_view of the body. */
/* Append the frame. 0, or -EPROTONOSUPPORT if this version cannot express the request. */
int wire_encode(const struct wire_call *call, const char *client_id, const void *request,
                struct kb_chain *ret);
/* The response points into the frame and the arena. 0, -EPROTO or -ENOMEM. */
int wire_decode(const struct wire_call *call, struct kb_view frame, struct kb_arena *arena,
                void **ret_response);

/* Of a new connection, or to renew the login of a ready one. Ends in wire_peer_ready or closes the
 * connection. */
void wire_handshake_start(struct wire_peer *p);

void wire_metadata_pump(struct cli_wire *w);
void wire_metadata_free(struct cli_wire *w);

#endif
