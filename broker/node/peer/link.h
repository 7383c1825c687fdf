#ifndef NODE_LINK_H
#define NODE_LINK_H

/* link.c: connections between brokers. Part of node_internal.h. */

#include "coordinator/metadata/features.h"
#include "proto/base/env.h"
#include "proto/base/map.h"
#include "proto/base/queue.h"
#include "proto/base/uuid.h"
#include "proto/cluster/peer.pb-c.h"

struct node;

enum node_purpose { NODE_CONTROL, NODE_DATA, NODE_PURPOSE_COUNT_ };

struct node_link;
/* The answer to node_link_call: answer NULL when the link closed first. payload is borrowed. */
typedef void node_answer_fn(void *arg, const Kvorum__PeerMessage *answer, struct kb_block *frame,
                            struct kb_view payload);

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
    uint64_t serial; /* never used twice in this process life */
    bool checks;     /* its frames have a check */
    bool elsewhere;  /* dialled by the configuration alone: who answers there may be anybody */
    uint64_t opened_ms;
    uint64_t heard_ms;      /* last frame */
    uint64_t partial_bytes; /* of the next one, at the last look ... */
    uint64_t growing_ms;    /* ... when it had become more */
    bool header_checked;    /* of that frame */
    uint64_t next_request_id;
    uint64_t owed_since_ms; /* the oldest unanswered call, or the last answer */
    struct kb_map calls;    /* request id -> struct node_call */
    void *fetch_session;    /* replicate.c: what this follower asked for */
    uint64_t polled_ms;     /* this follower's last FetchRequest */
    bool disk_stalled;      /* this follower says so: rule 9.4 */
    LIST_ENTRY(node_link) accepted_links;
};

/* Another broker, known from the configuration or from the image. */
struct node_peer {
    struct node *node;
    int32_t id;
    char *host; /* of its controller listener; may be NULL while unknown */
    uint16_t port;
    bool voter; /* configured or by the log */
    struct node_link *dialled[NODE_PURPOSE_COUNT_];
    struct node_link *accepted[NODE_PURPOSE_COUNT_]; /* the served one: highest number */
    uint64_t accepted_incarnation;
    uint64_t link_number[NODE_PURPOSE_COUNT_]; /* last number we dialled with */
    struct kb_timer *redial[NODE_PURPOSE_COUNT_];
    uint32_t redial_ms[NODE_PURPOSE_COUNT_];
    bool by_config[NODE_PURPOSE_COUNT_]; /* the next dial goes where controller.quorum.voters says,
                                            not where the log does (11.2) */
    /* Failure detection of our own control link (rules 7.2, 7.3). */
    uint64_t incarnation; /* as last seen in a hello, 0 = never */
    uint64_t heard_ms;    /* last control frame, either direction of dialling */
    uint64_t closed_ms;   /* our control link closed at, 0 = open or never opened */
    bool refused;         /* the last dial was refused */
    bool accepting;       /* TCP was accepted since the link closed: the process exists */
    bool link_lost;       /* its control links closed, and that was told (watch.c) */
    bool dead;            /* judged dead by 7.2; cleared by a hello */
    bool blank;           /* its hello named no cluster */
    bool founded_hello;   /* we have a hello of this process life for founding */
    struct kb_uuid directory;
    bool has_directory;
    struct meta_supported supported; /* by its last hello; valid if incarnation is not 0 */
    bool wants_vote;                 /* configured as a voter, by its hello */
    uint64_t directory_since_ms;     /* it is the one that speaks */
    char refusal[256];               /* why our last hello failed, for status */
    uint64_t refusal_ms;             /* when; 0: it did not fail */
    struct kb_timer *grace;
    void *fetcher;         /* fetcher.c: what we follow there */
    uint64_t lost_ms;      /* a link to it closed and nothing is decided yet (10.5); 0 = no */
    uint64_t replaced_ms;  /* that was last decided, by fencing it; 0 = never */
    uint64_t proof_asked;  /* hold.c: the newest ping that asked for a sign of life … */
    uint64_t proof_link;   /* … and the serial of the link it went out on */
    uint64_t proof_heard;  /* the newest such ping that was answered */
    uint64_t data_open_ms; /* our data link was last seen open; 0 = never */
    uint64_t altered_incarnation; /* controller.c: whose AlterPartition request was the newest … */
    uint64_t altered_number;      /* … and its number */
};

/* Create links, listen on the controller listener. 0 or negative with *ret_reason (heap). */
int node_links_start(struct node *n, char **ret_reason);
void node_links_stop(struct node *n); /* closes all */
/* Close the links to peers of another bootstrap or without a required feature level. */
void node_links_recheck(struct node *n);
/* From now on, talk only to peers that support these levels. */
void node_links_require(struct node *n, const struct meta_levels *levels);
void node_links_free(struct node *n);
void node_links_fail_calls(struct node *n);
/* The peer with this id, made when host is given and it is new; NULL otherwise. Addresses are
 * updated. */
struct node_peer *node_peer_get(struct node *n, int32_t id, const char *host, uint16_t port);
struct node_peer *node_peer_find(struct node *n, int32_t id);
/* Keep a control link to this node. The address counts only if none is known yet. Ignores this
 * node's own id, a negative id and a NULL host. */
void node_peer_add_voter(struct node *n, int32_t id, const char *host, uint16_t port);
/* The link to use for a message to this peer: the dialled one if open, else the accepted one; NULL
 * if none. */
struct node_link *node_peer_link(struct node_peer *p, enum node_purpose purpose);
/* Send one message; payload (may be NULL) is taken. Never fails: a closed link drops it. */
void node_link_send(struct node_link *l, Kvorum__PeerMessage *m, struct kb_chain *payload);
/* Send and wait for the answer (or the link's end). -KB_ECLOSED or -KB_ELIMIT at once: fn is not
 * called. */
int node_link_call(struct node_link *l, Kvorum__PeerMessage *m, struct kb_chain *payload,
                   node_answer_fn *fn, void *arg);
/* NULL when that link is gone. */
struct node_link *node_peer_link_by_serial(struct node_peer *p, uint64_t serial);
void node_link_answer(struct node_link *l, uint64_t request_id, Kvorum__PeerMessage *m,
                      struct kb_chain *payload);
/* Silence, pings. gap_ms: the loop stood still that long (rule 7.3): deadlines move by it. */
void node_links_tick(struct node *n, uint64_t now_ms, uint64_t gap_ms);
/* Forget the calls whose arg is this (their fn is not called any more). */
void node_link_forget(struct node_link *l, const void *arg);

struct node_founding_voter {
    int32_t id;
    struct kb_uuid directory_id;
};

/* Where an answer goes: to a link (which may be gone by then), or to this broker itself. */
struct node_reply {
    int32_t peer_id;
    uint64_t link_serial;
    uint64_t request_id;
    node_answer_fn *fn; /* not NULL: a local call */
    void *arg;
};

/* A received message of a kind; request_id 0 = no answer wanted. link is open and is the served
 * one. */
struct node_message {
    struct node_link *link;
    struct node_peer *peer;
    const Kvorum__PeerMessage *m;
    uint64_t request_id;
    struct node_reply reply;
    struct kb_block *frame; /* take a reference to keep payload */
    struct kb_view payload;
};

/* What links report, in node.c: a hello was exchanged; an open link closed; a peer was judged dead
 * (rule 7.2). */
void node_peer_opened(struct node *n, struct node_peer *p, struct node_link *l);
void node_peer_closed(struct node *n, struct node_peer *p, struct node_link *l);
void node_peer_evidence(struct node *n, struct node_peer *p);
/* A message that is neither hello nor answer goes to its module (node.c). */
void node_dispatch(struct node *n, const struct node_message *msg);
void node_links_take_ping(struct node *n, const struct node_message *msg);
/* sequence 0: only a sign of life of ours; else the answer to it is node_leader_proven's. */
void node_link_ping(struct node_link *l, uint64_t sequence);

#endif
