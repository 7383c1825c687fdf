#ifndef NODE_RPC_H
#define NODE_RPC_H

/* Calls to other nodes and to this one. The table of peer messages (wiring.c) says on which link a
 * request travels, how many may be unanswered there, and which handler serves it. */

#include "broker/node/peer/link.h"

/* The end of a call. response is of the type that the table names for the request. It is NULL if
 * the request could not be sent, the link closed, the deadline passed, the receiver is not the
 * active controller, or the node is being freed. The request may then still take effect.
 * Everything is borrowed; a reference to frame keeps payload. */
typedef void node_answer_fn(void *arg, const Kvorum__PeerMessage *response, struct kb_block *frame,
                            struct kb_view payload);

/* The handle of one or more pending calls. Embed it zeroed, and do not move it while it has calls.
 * A call leaves its handle before its callback runs. */
struct node_calls {
    size_t count; /* read-only */
    LIST_HEAD(, node_pending_call) list_;
};

struct node_call {
    int32_t node_id;              /* may be this node; -1 or an unknown id fails the call */
    Kvorum__PeerMessage *request; /* borrowed until node_call_send returns */
    struct kb_block *payload;     /* may be NULL; the call takes its own reference */
    uint64_t timeout_ms;          /* 0: the call waits for as long as its link is open */
    struct node_calls *handle;    /* NULL: the call cannot be cancelled */
    node_answer_fn *done;         /* NULL: the response is dropped */
    void *arg;
};

/* Unless the call is cancelled, done runs exactly once: in a later event, or when node_free begins.
 * That holds for a failed call too, so most callers ignore the result: false if the request was not
 * sent. This node's own handler runs before the function returns. A call that is sent later in
 * node_free must be cancelled. */
bool node_call_send(struct node *n, struct node_call call);
/* Cancels the handle's calls. Their callbacks will not run, but the requests may still take effect.
 * Legal inside a callback. */
void node_calls_cancel(struct node_calls *handle);
/* Move their deadlines to now. */
void node_calls_expire(struct node_calls *handle);

static inline bool node_calls_pending(const struct node_calls *handle)
{
    return handle->count > 0;
}

enum node_message_link {
    NODE_ON_CONTROL,
    /* The data link that the sender dialled. Only data links connect all brokers, and only this one
     * voids its predecessor, so that a request cannot arrive after its own retry (rule 1.4). */
    NODE_ON_SENDERS_DATA,
    NODE_ON_RECEIVERS_DATA,
    NODE_ON_ANY,
};

/* A row of the table of peer messages. */
struct node_message_type {
    enum node_message_link link;
    void (*serve)(struct node *n, const struct node_message *msg);
    /* The other fields are for requests. */
    Kvorum__PeerMessage__BodyCase response;
    size_t calls_max; /* the request is not sent while its link has this many unanswered ones */
    /* Offsets of the body's fields that must match the link's hello (rule 1.4); 0 = none. */
    size_t node_id_at, incarnation_at;
};
/* The core's or a feature's row for this body_case, or NULL. */
const struct node_message_type *node_message_type(const struct node_peer_handler *h, size_t body);
/* The row of a request on the sender's data link, which may use 1/share of the link's calls. */
#define NODE_DATA_CALL(body, handler, result, share)                                               \
    [KVORUM__PEER_MESSAGE__BODY_##body] = {NODE_ON_SENDERS_DATA, handler,                          \
                                           KVORUM__PEER_MESSAGE__BODY_##result,                    \
                                           NODE_PEER_RPCS_MAX / (share)}

#endif
