#ifndef NODE_REQUEST_PRESSURE_H
#define NODE_REQUEST_PRESSURE_H

/* Makes the client that fills the memory for requests, responses or waiting fetches the one that
 * waits, and finds its name. */

#include "broker/node/base/limits.h"
#include "broker/node/request/client.h"

/* ---- for handlers ---- */

/* The memory of a fetch that waits for records. Zero-initialize it. */
struct node_waiting {
    struct node_request *rq;              /* NULL unless it is admitted */
    size_t request_bytes, response_bytes; /* taken out of those budgets */
    LIST_ENTRY(node_waiting) entries;
};
/* Call before each wait. It moves the request's memory to the share of waiting fetches, along with
 * extra_bytes that the caller has charged to the response memory. False: there is no room, so
 * respond now. The connection then pauses, but not beyond deadline_ms, so that its client does not
 * spin. */
bool node_waiting_admit(struct node_waiting *w, struct node_request *rq, size_t extra_bytes,
                        uint64_t deadline_ms);
/* Before any of that memory is freed. Accepts one that was not admitted. */
void node_waiting_end(struct node_waiting *w);

/* Note whether this fetch's response goes without records that are still being downloaded. */
void node_request_note_left_out(struct node_request *rq, bool left_out);
/* How long before this request the connection's last fetch did so. 0 if it did not. */
uint64_t node_request_left_out_ms(const struct node_request *rq);

/* ---- for the node ---- */

/* node_limit_hit_by for NODE_LIMIT_REQUEST_MEMORY or NODE_LIMIT_RESPONSE_MEMORY. */
void node_pressure_report(struct node *n, enum node_limit limit, uint64_t value);

/* ---- for this folder ---- */

struct node_client_pressure {
    char client_id[64]; /* of its last request, shortened */
    bool unread;        /* the last request arrived while earlier responses were still unsent */
    bool held;
    uint64_t paused_until_ms;
    uint64_t left_out_us; /* 0: its last fetch left nothing out */
};

struct node_pressure {
    LIST_HEAD(, node_waiting) waiting;
    bool refused; /* a wait, since the last tick */
    bool any_held;
};

void node_pressure_note_request(struct node_client *c, const struct node_request *rq);
/* Whether the connection's next request must stay unread. If so, each tick tries to resume it. */
bool node_pressure_holds(struct node_client *c);
void node_pressure_tick(struct node *n);

#endif
