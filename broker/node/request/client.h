#ifndef NODE_CLIENT_H
#define NODE_CLIENT_H

/* Kafka connections and their requests. */

#include "broker/node/base/fairness.h"
#include "broker/node/base/config.h"
#include "broker/node/base/hold.h"
#include "coordinator/metadata/image.h"
#include "proto/base/arena.h"
#include "proto/base/queue.h"
#include "proto/kafka/api.h"
#include "proto/kafka/messages.h"
#include "broker/node/peer/link.h"

struct node_client;
struct node_partition;
struct node_request;
typedef void node_request_fn(struct node_request *rq);

/* Principals have Kafka's form, "Type:name". */
#define NODE_PRINCIPAL_ANONYMOUS "User:ANONYMOUS"
/* Of requests that a broker makes itself. No client can have it: theirs start with "User:". */
#define NODE_PRINCIPAL_BROKER "Broker:internal"

/* A pipeline stops growing at this many requests, or when all pipelines together hold this many
 * bytes for each I/O thread. That is enough to keep the disk busy; a longer queue would only delay
 * other clients. */
enum { NODE_PIPELINE_REQUESTS_MAX = 64, NODE_PIPELINE_BYTES_MAX = 8 << 20 };

/* A request's place among those of its connection. Private to pipeline.c. */
struct node_pipeline_slot {
    enum { NODE_SLOT_QUEUED, NODE_SLOT_RUNNING, NODE_SLOT_FINISHED, NODE_SLOT_REJECTED } state;
    bool admits_next;
    bool may_duplicate;
    uint64_t weight_bytes;
    size_t charged_bytes; /* to the response memory */
    struct kb_chain response;
    TAILQ_ENTRY(node_request) entries;
};

struct node_request {
    struct node *node;
    struct node_client
        *client; /* NULL: the connection is gone, or the request was forwarded to us */
    /* Where the request came in; NULL if forwarded: see listener_name. */
    struct node_listener *listener;
    const char *listener_name;
    char client_host[64];
    /* Of the connection when the request arrived. "" if forwarded without one. */
    const char *principal;
    const char *roles;           /* likewise; as in proto/kafka/roles.h */
    struct kb_block *principal_; /* owns both texts, unless the principal is a constant */
    enum node_acl_mode acl_mode; /* set before the handler runs */
    struct kw_request_header header;
    struct kb_block *frame; /* the whole frame; owned reference */
    struct kb_view body;    /* behind the header */
    struct kb_arena arena;  /* decoded request, continuation */
    /* The decoded body in the arena, which the handler may change: a struct kw_NAME_request, or a
     * protobuf message for Kvorum's own APIs. NULL for SASL and unknown versions of ApiVersions. */
    void *message;
    bool checked_locally; /* set by handle_locally, which a further dispatch then skips */
    uint64_t received_us;
    int32_t throttle_ms; /* set by quota.c; becomes the response's throttle_time_ms */
    void *op;            /* the handler's state */
    node_request_fn *cancel_;
    bool outlives_client; /* set by the handler: it continues although the connection closes */
    bool answered_;
    void *forward_;        /* where a forwarded request is answered */
    uint64_t commit_index; /* set by admin handlers: the answer rests on it (6.11) */
    /* The applied index when it first went to a controller, where it may have taken effect without
     * a response. 0 until then (6.12). */
    uint64_t first_attempt_index;
    const struct node_api *api_;
    int32_t timeout_ms_; /* of a request for the controller; 0 if its body has none */
    struct node_hold hold_;
    node_request_fn *resume_;
    LIST_ENTRY(node_request) entries_; /* in node.requests */
    struct node_pipeline_slot slot_;
};
/* Send the response and free the request. body is the API's struct kw_NAME_response or, for
 * Kvorum's own APIs, a protobuf message. It is borrowed for the call. */
void node_request_respond(struct node_request *rq, const void *body);
/* The same for a body of another type or version, which encode(writer, version, body) writes. */
typedef void node_body_write_fn(struct kw_writer *w, int16_t version, const void *body);
void node_request_reply(struct node_request *rq, node_body_write_fn *encode, const void *body);
/* Respond with an error through the fail function of the API, or reject the request if it has none.
 * The arena is emptied and the body decoded again first, so text must not lie in the arena. */
void node_request_fail(struct node_request *rq, int error, const char *text);
/* Decode the body into a new rq->message. The dispatcher has done so; a handler repeats it only to
 * undo its own changes. False: the request was rejected. */
bool node_request_decode(struct node_request *rq);
/* No answer (acks=0), next request may come. */
void node_request_done(struct node_request *rq);
/* Called when all records of this request have their place in the order of appends. The
 * connection's next request may then start, in a later callback, if it is of the same API.
 * work_bytes is as in struct node_validation. may_duplicate means that a retry of this request
 * would be written again, because its producer is not idempotent. */
void node_request_admit_next(struct node_request *rq, uint64_t work_bytes, bool may_duplicate);
/* For a request that has changed nothing and admitted no successor. Returns true if earlier
 * requests of its connection are in progress: the request is then taken over, and dispatched again
 * after their responses. */
bool node_request_wait_until_first(struct node_request *rq);
/* The result borrows from rq and transactional_id, which may be null. */
static inline struct node_sender node_request_sender(const struct node_request *rq,
                                                     struct kw_str transactional_id)
{
    return (struct node_sender){rq->principal, rq->client_host, rq->header.client_id,
                                transactional_id};
}
/* NULL if this node has no such API. */
const struct node_api *node_api_find(const struct node *n, int16_t key);
/* The controller listener serves only the admin APIs that a Kafka controller has. */
bool node_request_is_to_controller(const struct node_request *rq);
bool node_controller_listener_serves(int16_t api_key);
/* Look the API up and run it. */
void node_request_dispatch(struct node_request *rq);
/* The active controller cannot take it now, or lost its office: send it on, or back to where it
 * came from. */
void node_request_retry_later(struct node_request *rq);
/* Call when the request goes to a controller. */
void node_request_note_attempt(struct node_request *rq);
/* For requests that run at the controller: what remains of the request's own timeout (10 s if it
 * has none), and the response REQUEST_TIMED_OUT, which frees the request. */
uint64_t node_request_time_left_ms(struct node_request *rq);
void node_request_time_out(struct node_request *rq);
/* Malformed or not allowed: close the connection, free the request; counted and logged
 * (rate-limited). */
void node_request_reject(struct node_request *rq, const char *why);
/* The same after the arena has refused an allocation. */
void node_request_reject_no_memory(struct node_request *rq);
void node_request_free(struct node_request *rq);

/* ---- waiting ----
 * If its connection closes, a request that waits or has a cancel function is freed. Any other one
 * belongs to the callback that it expects. A response or a new dispatch ends the wait, and detaches
 * the state. Pointers into the image and to partitions do not survive a wait. */

/* Call resume once, in a later event: for one of the reasons (enum node_wake), after
 * node_request_wake, or at deadline_ms (monotonic). The request must not be waiting already. */
void node_request_wait(struct node_request *rq, unsigned reasons, uint64_t deadline_ms,
                       node_request_fn *resume);
/* For the handler's own events, such as new records. Accepts a request that does not wait. */
static inline void node_request_wake(struct node_request *rq)
{
    node_hold_wake(&rq->hold_);
}
enum { NODE_SLICE_ITEMS = 2000 }; /* partitions or groups that a request handles before it yields */
static inline void node_request_yield(struct node_request *rq, node_request_fn *resume)
{
    node_request_wait(rq, NODE_WAKE_TURN, NODE_NO_DEADLINE, resume);
}
/* Wait for NODE_WAKE_CLUSTER, and then dispatch the request again from its start. */
void node_request_postpone(struct node_request *rq, uint64_t deadline_ms);
/* Set rq->op. cancel stops what the handler has started and releases what lies outside the arena,
 * but does not free the request. It may be NULL. */
static inline void node_request_attach(struct node_request *rq, void *op, node_request_fn *cancel)
{
    rq->op = op;
    rq->cancel_ = cancel;
}

/* The answer to this Metadata or FindCoordinator lacks a leader. If this broker is out of touch,
 * and the connection has asked for nothing else for a session, it is closed behind the answer:
 * clients keep to a broker that answers, though the others know better. Just after the loss of all
 * peers the second such answer in a row is enough. */
void node_request_note_no_leader(struct node_request *rq);
/* Connections of clients are numbered from 1 as they arrive: the last number given, and that of
 * the one that brought rq (0: it is gone, or rq was forwarded). */
uint64_t node_clients_accepted(const struct node *n);
uint64_t node_request_connection(const struct node_request *rq);

/* What is known of the request's connection. The strings belong to it, and are "unknown" unless
 * they were noted. */
struct node_client_info {
    const char *software_name;
    const char *software_version;
    uint16_t port;
};
struct node_client_info node_request_client_info(const struct node_request *rq);
/* Keeps the first 64 bytes of each. */
void node_request_note_software(struct node_request *rq, struct kw_str name, struct kw_str version);

/* Ties state to a connection: fn runs once, when it has closed and its requests are cancelled. */
struct node_close_watch {
    void (*fn)(struct node_close_watch *w);
    bool registered;
    LIST_ENTRY(node_close_watch) entries;
};
void node_close_watch_add(struct node_client *c, struct node_close_watch *w);
/* Accepts a watch that is not registered. */
void node_close_watch_remove(struct node_close_watch *w);

/* Later requests of this connection act as "User:" followed by name, with these roles (may be
 * NULL). Both are copied. */
void node_client_set_user(struct node_client *c, const char *name, const char *roles);

int node_clients_start(struct node *n, char **ret_reason);
void node_clients_tick(struct node *n, uint64_t now_ms);
void node_clients_stop(struct node *n);
void node_clients_free(struct node *n);
/* While the node is freed: also cancel the requests that have no connection. */
void node_requests_cancel(struct node *n);
/* For node_peer_handler.client: serve an admin client on the controller listener. */
bool node_clients_take_admin(struct node *n, struct kb_conn *conn, const char *host,
                             struct kb_block *frame);
/* Handle a Kafka frame that another broker forwarded; answer goes to fn as a whole response frame.
 * frame NULL: there is none; rejected: nor will another controller have one. */
typedef void node_forwarded_fn(void *arg, struct kb_chain *frame, bool rejected,
                               uint64_t commit_index);
void node_clients_forwarded(struct node *n, struct kb_block *frame, struct kb_view body,
                            const Kvorum__ForwardRequest *origin, node_forwarded_fn *fn, void *arg);

struct node_listener {
    struct node *node;
    const struct node_listener_config *config;
    struct kb_listener *listener;
};

/* Who a forwarded request is from. Borrows from rq. */
Kvorum__ForwardRequest node_request_origin(const struct node_request *rq);
/* A ForwardRequest from a peer. This node must be the active controller. */
void node_clients_take_forward(struct node *n, const struct node_message *msg);

#endif
