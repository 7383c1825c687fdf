#ifndef NODE_REQUEST_PRIVATE_H
#define NODE_REQUEST_PRIVATE_H

#include "broker/node/base/state.h"
#include "broker/node/request/client.h"
#include "proto/kafka/workarounds.h"
#include "broker/node/request/pressure.h"
#include "coordinator/common/holdings.h"
#include "proto/base/loggers.h"

enum { NODE_SPARE_CONNECTIONS = 64 };

/* audit.c: a connection's commits for a group of which it is no member, without a long pause. */
enum { NODE_COMMIT_STREAKS = 4 };
struct node_commit_streak {
    uint32_t group_hash;
    uint32_t commits;
    uint64_t last_ms;
};

struct node_client {
    struct node *node;
    struct node_listener *listener;
    struct kb_conn *conn;
    struct node_session *session;                     /* NULL on a listener without SASL */
    TAILQ_HEAD(node_pipeline, node_request) requests; /* in progress, oldest first */
    size_t requests_count;
    uint64_t produce_us; /* moving average of the time that its pipelined requests take */
    bool closing;
    /* The connection closes with a reset, which clients take for a broker that is down. */
    bool resets;
    bool may_be_broker; /* true on a shared port, until the first frame shows who has connected */
    /* The client's place in node_client_table.spares; NULL if it was admitted. */
    struct node_client **spare;
    bool muted;             /* by a quota: no further request is read */
    struct node_mute *mute; /* NULL until it is throttled */
    char host[64];
    uint16_t port;
    char *software_name; /* these two may be NULL */
    char *software_version;
    enum kw_client_class class;
    struct node_account *account; /* usage.c; NULL until a request after the login */
    char *visitor_host;           /* replaces host in requests (visitor.h); usually NULL */
    struct kb_block *principal;   /* from node_principal_new; NULL: anonymous */
    uint64_t active_ms;           /* last frame, answer, or look at what is still to be sent */
    uint64_t queued_bytes;        /* at that look */
    uint64_t number;              /* from 1, in the order of arrival or confirmation */
    uint64_t read_ahead_until_ms; /* postpone.c: further requests are read and queued; 0 = no */
    bool has_committed;           /* offsets: last to this partition, in this leader epoch */
    int32_t commit_partition, commit_epoch;
    struct node_commit_streak streaks[NODE_COMMIT_STREAKS];
    uint64_t leaderless_ms;       /* has only asked for leaders since, in vain; 0 = no ... */
    uint64_t leaderless_index;    /* ... and of this image */
    bool send_away;               /* after the answer that is being made */
    uint64_t at_end_ms;           /* isolation.c: has found no records since; 0 = no */
    struct node_host *counted_at; /* admission.c; NULL once it is no longer counted */
    struct node_client_pressure pressure;
    LIST_HEAD(, node_close_watch) watches;
    TAILQ_ENTRY(node_client) entries;
};

/* isolation.c: a client that needs a real leader. A newer one may take its slot. */
enum { NODE_REFUSALS = 256 };
struct node_refusal {
    uint32_t client; /* hash of its address and client id */
    uint64_t until_ms;
};

/* forward.c: the requests that wait for the controller. */
struct node_forwards {
    size_t count;
    struct coord_holdings applications;
};

struct node_client_table {
    struct node *node;
    struct node_listener *listeners;
    size_t listeners_count;
    struct node_listener controller;   /* the peer layer listens on it */
    size_t admins;                     /* connections on it */
    TAILQ_HEAD(, node_client) clients; /* longest idle first */
    struct node_admission *admission;
    struct node_address_limits *address_limits;
    struct node_usage *usage;
    uint64_t accepted;           /* ever */
    uint64_t unsettled_until_ms; /* workarounds.c */
    uint64_t appended_bytes;     /* weights of the Produce requests in all pipelines */
    size_t pipelines_bytes;      /* what they have charged to the response memory */
    uint64_t small_bytes;        /* of the small appended requests, with their overhead */
    struct node_pressure pressure;
    struct node_forwards forwards;
    struct node_refusal refusals[NODE_REFUSALS];
    struct node_quotas *quotas; /* NULL until a quota applies */
    struct kb_buf errors;       /* an array of struct node_error_count */
    struct kb_log_burst denials;
    uint32_t denial_hash; /* of the last one that was logged */
    struct kb_log_burst failed_logins;
    struct kb_log_burst kerberos_logins;
    struct node_kerberos *kerberos; /* NULL until a client logs in with it */
    struct node_address *addresses; /* of the connections that have not logged in yet */
    struct kb_budget login_budget;  /* the frames of connections that have not logged in */
    /* Connections to a shared port beyond the limits. Their first frame must be a broker's. */
    struct node_client *spares[NODE_SPARE_CONNECTIONS];
    size_t next_spare; /* which one gives way when all are taken */
    bool stopped;
    /* The logins during a stop. The stop continues with `finished` when no login runs, or at
     * until_ms. */
    struct {
        bool refused;
        void (*finished)(struct node *);
        uint64_t until_ms;
    } logins;
    struct kb_log_rate rate;
};

/* client.c: restart the idle timeout. */
void node_client_touch(struct node_client *c);
/* Take over a connection of the controller listener with its first frame. NULL: close it. */
void node_client_adopt(struct node_listener *l, struct kb_conn *conn, const char *host,
                       struct kb_block *frame);

/* admission.c: the limits on connections, and who gives way at them. */
struct node_admission *node_admission_new(void);
struct node_admission *node_admission_free(struct node_admission *a);
/* May host open a connection on this listener? Logs a refusal, and may close other connections. */
bool node_admission_check(struct node_listener *l, const char *host);
/* Report the limit. Close a connection of the address that has the most, if it has far more than
 * host. */
bool node_admission_displace(struct node *n, enum node_limit limit, uint64_t value,
                             const char *host);
size_t node_admission_connections(const struct node_admission *a);
void node_admission_add(struct node_client *c);
/* Accepts a connection that was displaced. */
void node_admission_remove(struct node_client *c);

/* request.c */
/* References frame, in which bytes lie. The API key is -1 if the header is malformed. */
struct node_request *node_request_new(struct node *n, struct kb_block *frame, struct kb_view bytes,
                                      const char *host, const char *listener);
/* The principal and then its roles (may be NULL), each with a terminator. */
struct kb_block *node_principal_new(const char *principal, const char *roles);
/* Takes a reference to such a block. */
void node_request_set_principal(struct node_request *rq, struct kb_block *principal);
/* Respond with a whole frame. Takes the frame and the request. */
void node_request_send(struct node_request *rq, struct kb_chain *frame);

/* wait.c */
/* End the wait, and forget the handler's state without calling its cancel function. */
void node_request_detach(struct node_request *rq);
/* Nobody wants the response any more. False: the request was not freed, and ends by itself. */
bool node_request_cancel(struct node_request *rq);

/* pipeline.c */
/* Take a request that has just arrived, and dispatch it now or when its turn comes. */
void node_pipeline_add(struct node_client *c, struct node_request *rq);
/* Take a request that has just arrived, and reject it. */
void node_pipeline_reject(struct node_client *c, struct node_request *rq, const char *why);
/* Take a request whose handler is done, and its response (NULL: none). With close, the connection
 * closes after the responses to earlier requests. */
void node_pipeline_finish(struct node_request *rq, struct kb_chain *response, bool close);
/* Detach a request from its connection, if it has one. */
void node_pipeline_remove(struct node_request *rq);
/* Read the next request if the pipeline has room for it. */
void node_pipeline_resume(struct node_client *c);
/* The connection is gone: detach and cancel all its requests. */
void node_pipeline_cancel(struct node_client *c);

/* forward.c */
/* Take a request and send it to the active controller, retrying until its timeout. */
void node_forward_start(struct node_request *rq);

/* ---- workarounds.c ---- */

/* rq is the request that has shown the class. */
void node_client_set_class(struct node_client *c, const struct node_request *rq,
                           enum kw_client_class class);

#endif
