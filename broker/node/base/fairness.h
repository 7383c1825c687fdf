#ifndef NODE_BASE_FAIRNESS_H
#define NODE_BASE_FAIRNESS_H

/* Counts how many ids each client has recently added to a shared table, so that a nearly full table
 * can refuse the clients that fill it and serve the others. The counts are estimates in fixed
 * memory (a count-min sketch), and are not replicated. Zero-initialize to start. */

#include "proto/kafka/codec.h"

/* Who sent a request. All strings are borrowed. An address is a principal at a host. An application
 * is an address with the stems of the other two names (coordinator/common/stem.h). */
struct node_sender {
    const char *principal;
    const char *host;
    struct kw_str client_id;
    struct kw_str transactional_id;
};

enum node_demand {
    NODE_DEMAND_LOW,
    NODE_DEMAND_HIGH_AT_ADDRESS, /* the address has added more than a few */
    NODE_DEMAND_HIGH, /* so has the application itself, and at least as many as the average one */
};

enum { NODE_FAIRNESS_SLOTS = 1024, NODE_FAIRNESS_FEW = 250 };

struct node_fairness {
    uint32_t applications[2][NODE_FAIRNESS_SLOTS];
    uint32_t addresses[2][NODE_FAIRNESS_SLOTS];
    uint64_t halved_ms;
};

/* The counts halve every few minutes. now_ms is monotonic. */
void node_fairness_add(struct node_fairness *f, const struct node_sender *o, uint64_t now_ms);
enum node_demand node_fairness_demand(struct node_fairness *f, const struct node_sender *o,
                                      uint64_t now_ms);

/* A hash that is equal for all senders of one application. */
uint32_t node_sender_application(const struct node_sender *o);

/* Finds the application that holds most of something, in one pass over its holders (Space-Saving).
 * An amount is too high by at most the total divided by the slots. Zero-initialize to start. It
 * borrows the senders' strings. */
enum { NODE_TALLY_SLOTS = 32 };
struct node_tally {
    struct node_tally_slot {
        struct node_sender sender;
        uint32_t application;
        uint64_t amount;
        uint64_t inherited; /* the part of amount that may belong to others */
    } slots[NODE_TALLY_SLOTS];
};
void node_tally_add(struct node_tally *t, const struct node_sender *o, uint64_t amount);
/* One sender of that application. NULL if none stands out from very many. */
const struct node_sender *node_tally_top(const struct node_tally *t);

#endif
