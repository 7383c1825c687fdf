#ifndef NODE_PROBE_H
#define NODE_PROBE_H

/* A probe asks who listens at an address. It is a hello addressed to no node. Every release refuses
 * it with its own hello, which names its node id and cluster, and keeps no state for it. */

#include "broker/node/base/state.h"
#include "proto/cluster/peer.pb-c.h"

/* Valid during the callback. With neither hello nor refusal, nobody has responded. */
struct node_probe_result {
    const Kvorum__PeerHello *hello; /* of a node that may be in one cluster with this one */
    const char *refusal;            /* why the process that responded may not */
    bool self;                      /* the hello is this process's own */
    enum kb_close_reason reason;    /* without a response */
};
typedef void node_probe_fn(void *arg, const struct node_probe_result *result);

/* Zero-initialise to start. It must not move or be freed while it runs, except with the node. */
struct node_probe {
    struct node *node;
    struct kb_conn *conn; /* NULL unless it runs */
    const char *listener; /* whose TLS settings apply */
    uint64_t deadline_ms;
    node_probe_fn *fn; /* NULL once it has been called */
    void *arg;
};

/* fn is called once, in a later event, unless the probe is stopped. */
void node_probe_start(struct node_probe *p, struct node *n, const char *host, uint16_t port,
                      node_probe_fn *fn, void *arg);
/* Enforces the timeout. Returns whether the probe still runs. */
bool node_probe_tick(struct node_probe *p, uint64_t now_ms);
void node_probe_stop(struct node_probe *p);

#endif
