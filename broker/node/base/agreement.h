#ifndef NODE_BASE_AGREEMENT_H
#define NODE_BASE_AGREEMENT_H

/* Each node has an opinion: its clock, and the deletion defaults in its file (section 19 of the
 * rules). clock.h derives the agreed time from them, and defaults.h the defaults that apply. */

#include "broker/node/base/state.h"
#include "coordinator/metadata/deletion.h"

struct node_opinion {
    uint64_t incarnation;
    int64_t wall_ms;
    int64_t jumped_ms; /* how much of that comes from jumps ahead */
    bool has_defaults; /* not before the node knows its cluster */
    struct meta_deletion_defaults defaults;
};

void node_agreement_init(struct node *n);
void node_agreement_free(struct node *n);
/* Call every tick, and with recount when the image has other nodes or defaults. Returns whether the
 * defaults that apply have changed. */
bool node_agreement_update(struct node *n, bool recount);

void node_own_opinion(struct node *n, struct node_opinion *ret);
/* A peer gave this opinion within the last took_ms. It counts until the next one replaces it. */
void node_agreement_take(struct node *n, int32_t id, const struct node_opinion *o,
                         uint64_t took_ms);
/* Whether to ask this peer now. If so, the request counts as sent. */
bool node_agreement_asks(struct node *n, int32_t id);

/* The peer's last opinion, or NULL. Valid until the next call of any function above. */
const struct node_opinion *node_opinion_of(const struct node *n, int32_t id);

/* The time is unknown, or on a broker the defaults are. */
bool node_awaits_agreement(struct node *n);
/* The broker has just registered, and is about to hear the other brokers' defaults. */
bool node_defaults_are_awaited(const struct node *n);

#endif
