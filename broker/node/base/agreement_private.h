#ifndef NODE_BASE_AGREEMENT_PRIVATE_H
#define NODE_BASE_AGREEMENT_PRIVATE_H

#include "broker/node/base/agreement.h"

enum { AGREEMENT_NODES_MAX = NODE_BROKERS_MAX + NODE_VOTERS_MAX + 1 };

/* A node's last opinion. */
struct agreement_member {
    int32_t id;
    uint64_t ask_ms; /* when to ask it next */
    bool has_clock;
    /* The other node's wall time minus this node's monotonic time lies between these bounds. */
    int64_t offset_min_ms, offset_max_ms;
    struct node_opinion opinion;
};

struct node_agreement {
    struct agreement_member own, *peers;
    size_t peers_count, peers_capacity;
    uint64_t count_ms;         /* when to count again */
    uint64_t awaited_since_ms; /* 0: nothing was awaited at the last report */
    struct agreed_clock *clock;
};

/* The clocks that count (rule 19.1). It borrows them until the next one arrives. */
struct agreement_poll {
    const struct agreement_member *heard[AGREEMENT_NODES_MAX];
    size_t count;
    size_t majority; /* at least 1; may exceed count */
    bool alone;      /* all other nodes are fenced, and none was heard */
};
void agreement_poll(const struct node *n, struct agreement_poll *ret);
/* Sorts the values, and returns the one at this place, counted from 1. */
int64_t agreement_nth_lowest(int64_t *values, size_t count, size_t place);

/* clock.c. The state is one allocation. */
struct agreed_clock *agreed_clock_new(struct node *n);
void agreed_clock_read(struct node *n); /* into the node's own opinion */
void agreed_clock_count(struct node *n);
void agreed_clock_report(struct node *n);

#endif
