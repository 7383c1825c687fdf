#ifndef NODE_LINK_H
#define NODE_LINK_H

/* Connections between brokers. Higher layers read links and peers, and write only the fields that
 * are marked as theirs. */

#include "broker/node/base/config.h"
#include "coordinator/metadata/features.h"
#include "proto/base/env.h"
#include "proto/base/map.h"
#include "proto/base/queue.h"
#include "proto/base/uuid.h"
#include "proto/cluster/peer.pb-c.h"

struct meta_broker;
struct node;
struct node_message_type;

enum node_purpose { NODE_CONTROL, NODE_DATA, NODE_PURPOSE_COUNT_ };

enum node_link_state { NODE_LINK_CLOSED, NODE_LINK_CONNECTING, NODE_LINK_HELLO, NODE_LINK_OPEN };

/* One connection in one direction of dialling. Both sides may send on it. */
struct node_link {
    struct node *node;
    struct kb_conn *conn;
    enum node_purpose purpose;
    bool dialled;
    enum node_link_state state;
    int32_t peer_id; /* -1 until the hello */
    uint64_t peer_incarnation;
    uint64_t peer_broker_epoch;
    uint64_t peer_founding_id; /* 0: its hello knew none */
    struct kb_uuid peer_directory;
    struct meta_supported peer_supported;
    uint64_t number;
    uint64_t serial;      /* never used twice in this process life */
    bool checks;          /* the peer's frames carry a check */
    bool elsewhere;       /* not dialled at the peer's first address: anybody may answer there */
    bool may_be_client;   /* accepted on the controller listener, until its first frame */
    bool shared_port;     /* through a broker's inter-broker listener (shared_port.h) */
    bool from_controller; /* accepted from a dedicated controller: no replication */
    const char *listener; /* dialled: whose TLS settings apply; NULL = plaintext */
    char remote_host[48]; /* accepted: the numeric address */
    struct node_peer_admission *admission; /* admission.c; may be NULL */
    uint64_t opened_ms;
    uint64_t hello_took_ms;
    uint64_t heard_ms; /* last frame */
    /* Until this time, the link's last silence may still make the peer close it. */
    uint64_t doubt_until_ms;
    uint64_t partial_bytes; /* the size of the partly received frame at the last look */
    uint64_t growing_ms;    /* when that size last grew */
    /* When the peer last said that a large frame is arriving; 0 = never. */
    uint64_t receiving_ms;
    bool header_checked;    /* the partly received frame's header has been checked */
    bool timed_out;         /* closed by this node, because a response did not come */
    uint64_t owed_since_ms; /* the oldest unanswered call, or the last answer */
    struct kb_map calls;    /* the set of unanswered request ids */
    void *fetch_session;    /* replicate.c: what this follower asked for */
    uint64_t polled_ms;     /* replicate.c: this follower's last FetchRequest */
    bool disk_stalled;      /* replicate.c: this follower says so: rule 9.4 */
    /* replicate.c: the directories that this follower reports as too full for copies (rule 9.17),
     * with one bit for each of its directories in the image. */
    uint64_t crowded_dirs;
    LIST_ENTRY(node_link) accepted_links;
};

/* Where a peer connects from. Private to address_hint.c and route.c. */
struct node_address_hint {
    char address[48];        /* numeric; empty = none */
    uint64_t valid_until_ms; /* for a first attempt */
    uint64_t abort_after_ms; /* when it may next abort a connection attempt */
    bool host_proven;        /* this node or another has reached the peer by its host name */
};

enum node_hint_use { NODE_HINT_UNUSED, NODE_HINT_TRIED, NODE_HINT_WORKED };

/* How this node's attempts to connect to a peer are going. Private to route.c. */
struct node_route {
    unsigned address;          /* which of the peer's addresses is tried */
    enum node_hint_use hint;   /* whether the hint is used in its place */
    uint64_t failing_since_ms; /* 0 = the last attempt succeeded */
    uint64_t logged_ms;        /* 0 = this failure has not been logged */
    char failure[384];         /* "host:port: reason" */
};

/* Whether one kind of link to a peer is reported as silent. Private to watch.c. */
struct node_silence {
    uint64_t excused_ms; /* the last time at which nothing was expected on the link */
    uint64_t since_ms;   /* when the reported silence began; 0 = none is reported */
};

/* Another broker, known from the configuration or from the image. */
struct node_peer {
    struct node *node;
    int32_t id;
    char *host; /* where it accepts links; may be NULL while unknown */
    uint16_t port;
    char *fallback_host; /* another host for that port, by its registration; may be NULL */
    bool voter;          /* configured or by the log */
    struct node_link *dialled[NODE_PURPOSE_COUNT_];
    struct node_link *accepted[NODE_PURPOSE_COUNT_]; /* the served one: highest number */
    uint64_t link_number[NODE_PURPOSE_COUNT_];       /* last number we dialled with */
    struct kb_timer *redial[NODE_PURPOSE_COUNT_];
    uint32_t redial_ms[NODE_PURPOSE_COUNT_];
    struct node_route routes[NODE_PURPOSE_COUNT_];
    struct node_address_hint hint;
    struct node_silence silences[NODE_PURPOSE_COUNT_];
    /* Failure detection of our own control link (rules 7.2, 7.3). */
    uint64_t incarnation; /* as last seen in a hello, 0 = never */
    uint64_t shunned;     /* an incarnation whose hellos are refused; 0 = none */
    uint64_t heard_ms;    /* last control frame, either direction of dialling */
    uint64_t seen_ms;     /* last frame on any link; only for the status */
    uint64_t closed_ms;   /* our control link closed at, 0 = open or never opened */
    bool refused;         /* the last dial was refused */
    bool accepting;       /* TCP was accepted since the link closed, perhaps by a proxy */
    bool fell_silent;     /* the last control link that closed had been silent: no evidence */
    bool dead;            /* judged dead by 7.2; cleared by a hello */
    bool blank;           /* the peer's hello named no cluster */
    struct kb_uuid directory;
    bool has_directory;
    struct meta_supported supported;  /* by its last hello; valid if incarnation is not 0 */
    bool wants_vote;                  /* configured as a voter, by its hello */
    uint64_t directory_since_ms;      /* since when the peer has had this directory id */
    char refusal[256];                /* why our last hello failed, for status */
    uint64_t refusal_ms;              /* when; 0: it did not fail */
    char console_url[NODE_URL_BYTES]; /* by its last hello; may be empty */
    struct kb_timer *grace;
    struct ks_key_cache *login_keys; /* admission.c; may be NULL */
    void *fetcher;                   /* fetcher.c: what we follow there */
    uint64_t lost_ms;       /* a link to it closed and nothing is decided yet (10.5); 0 = no */
    uint64_t replaced_ms;   /* when such a loss last ended with the peer's fencing; 0 = never */
    uint64_t proof_asked;   /* liveness.c: the newest ping that asked for a sign of life … */
    uint64_t proof_link;    /* … and the serial of the link it went out on */
    uint64_t proof_heard;   /* the newest such ping that was answered */
    uint64_t leaderless_ms; /* of its last ping, if that named no controller; otherwise 0 */
    uint64_t data_ms;       /* our data link last worked; 0 = never */
    bool data_stalls;       /* the last one fell silent soon after its handshake */
    bool data_refused; /* the last dial was refused, at an address where that link had worked */
};

/* Create links, listen on the controller listener. 0 or negative with *ret_reason (heap). */
int node_links_start(struct node *n, char **ret_reason);
/* Take over a connection of the inter-broker listener whose first frame node_shared_port_admits. */
void node_links_adopt(struct node *n, struct kb_conn *conn, const char *remote_host,
                      struct kb_block *frame);
void node_links_stop(struct node *n); /* closes all */
/* Close the links to peers of another bootstrap or without a required feature level. */
void node_links_recheck(struct node *n);
/* From now on, talk only to peers that support these levels. */
void node_links_require(struct node *n, const struct meta_levels *levels);
struct meta_levels node_required_levels(const struct node *n);
void node_links_free(struct node *n);
void node_links_fail_calls(struct node *n);
/* The peer with this id, made when host is given and it is new; NULL otherwise. Addresses are
 * updated. */
struct node_peer *node_peer_get(struct node *n, int32_t id, const char *host, uint16_t port);
/* Returns the peer with this id. A new peer is created without an address. */
struct node_peer *node_peer_add(struct node *n, int32_t id);
/* Take the addresses in a broker's registration. */
void node_peer_registered(struct node *n, const struct meta_broker *b);
struct node_peer *node_peer_find(struct node *n, int32_t id);
/* Keep a control link to this node. The address counts only if none is known yet. Ignores this
 * node's own id, a negative id and a NULL host. */
void node_peer_add_voter(struct node *n, int32_t id, const char *host, uint16_t port);
/* This broker has refused a data link, ours or another broker's. It is dead if our control link to
 * it has closed too (rule 7.2). Ignores unknown ids. */
void node_peer_refuses(struct node *n, int32_t id);
/* Closes all links to the peer's present process, whose metadata history differs from this node's,
 * and refuses new links to that process. */
void node_peer_shun(struct node_peer *p);
/* Stop keeping a control link to this node. It may still open one to us. */
void node_peer_drop_voter(struct node_peer *p);
/* Stop dialling this node until its address is given again. */
void node_peer_drop_address(struct node_peer *p);
/* The link to use for a message to this peer: the dialled one if open, else the accepted one; NULL
 * if none. */
struct node_link *node_peer_link(struct node_peer *p, enum node_purpose purpose);
/* Send one message; payload (may be NULL) is taken. Never fails: a closed link drops it. */
void node_link_send(struct node_link *l, Kvorum__PeerMessage *m, struct kb_chain *payload);
/* NULL when that link is gone. */
struct node_link *node_peer_link_by_serial(struct node_peer *p, uint64_t serial);
void node_link_answer(struct node_link *l, uint64_t request_id, Kvorum__PeerMessage *m,
                      struct kb_chain *payload);
/* Silence, pings. gap_ms: the loop stood still that long (rule 7.3): deadlines move by it. */
void node_links_tick(struct node *n, uint64_t now_ms, uint64_t gap_ms);

/* Where an answer goes: to a link (which may be gone by then), or to this broker itself. */
struct node_reply {
    int32_t peer_id;
    uint64_t link_serial; /* 0: a local call */
    uint64_t request_id;
};

/* A received message of a kind; request_id 0 = no answer wanted. link is open and is the served
 * one. In a call of this node to itself, link and peer are NULL. */
struct node_message {
    struct node_link *link;
    struct node_peer *peer;
    const Kvorum__PeerMessage *m;
    uint64_t request_id;
    struct node_reply reply;
    struct kb_block *frame; /* take a reference to keep payload */
    struct kb_view payload;
};

void node_links_take_ping(struct node *n, const struct node_message *msg);

/* Respond over the link of the request, if it is still open. Takes payload, which may be NULL.
 * The payload for a local call must be in memory. */
void node_reply_send(struct node *n, const struct node_reply *to, Kvorum__PeerMessage *m,
                     struct kb_chain *payload);

/* What hellos and pings say about the metadata quorum. */
struct node_quorum_summary {
    uint64_t founding_id; /* 0 = unknown */
    bool founded;         /* the bootstrap voter list is on disk */
    bool has_cluster;     /* this node has bootstrapped, joined or met a cluster */
    int32_t leader_id;    /* -1 = unknown */
};

/* How the peer layer reports upward. A callback may send on and close any link: a link is freed
 * only in a later event, and a peer only with the node. */
struct node_peer_handler {
    const struct node_message_type *types; /* by body_case; without hellos and responses */
    size_t types_count;
    struct node_quorum_summary (*quorum)(const struct node *n); /* changes nothing */
    void (*connected)(struct node *n, struct node_peer *p);     /* TCP accepted our control link */
    void (*hello)(struct node *n, struct node_peer *p, const Kvorum__PeerHello *h);
    void (*describe)(struct node *n, Kvorum__PeerHello *h); /* adds what the quorum says in it */
    /* An authenticated hello from the other side of a quorum recovery. No link follows, unless the
     * callee changes this node's bootstrap id. */
    void (*crossed)(struct node *n, const Kvorum__PeerHello *h);
    void (*opened)(struct node *n, struct node_peer *p, struct node_link *l);
    void (*heard)(struct node *n, struct node_peer *p); /* any frame on a control link */
    void (*closed)(struct node *n, struct node_peer *p, struct node_link *l); /* l is freed next */
    void (*dead)(struct node *n, struct node_peer *p, const char *why); /* rule 7.2; static text */
    /* The first frame of an accepted connection. True: it is a Kafka request, and the callee has
     * taken the connection. */
    bool (*client)(struct node *n, struct kb_conn *conn, const char *host, struct kb_block *frame);
    void (*dropped)(struct node_link *l); /* freed with the node, without closing */
};
/* handler outlives the node. */
void node_links_init(struct node *n, const struct node_peer_handler *handler);
bool node_links_stopped(const struct node *n);
/* Iterate from *cursor = 0 until NULL. Do not add peers meanwhile. */
struct node_peer *node_peer_next(const struct node *n, size_t *cursor);
size_t node_peers_count(const struct node *n);

#endif
