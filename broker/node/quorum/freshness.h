#ifndef NODE_QUORUM_FRESHNESS_H
#define NODE_QUORUM_FRESHNESS_H

/* How fresh this node's metadata image is. ../README.md says which decision needs which fact. */

#include "broker/node/base/state.h"

enum node_freshness {
    /* The first two facts say nothing about the present: they stay true on an isolated broker. */
    NODE_IMAGE_JOINED,    /* the image has all that was committed before this process started */
    NODE_IMAGE_CAUGHT_UP, /* JOINED, and the broker has been unfenced once */
    /* The next four facts need a registration, and end when the controller is lost. */
    NODE_IMAGE_FOLLOWING,  /* a controller is known, and its records arrive and are applied */
    NODE_IMAGE_IN_SESSION, /* FOLLOWING, or without a controller for less than a session */
    NODE_IMAGE_LEASED,     /* a heartbeat of the last node_silence_ms was acknowledged */
    NODE_IMAGE_CURRENT,    /* FOLLOWING and LEASED; after a pause, only the lease shows the gap */
    /* The next two facts can hold before the registration. */
    NODE_IMAGE_LEVEL,  /* some peer is heard, and none has applied more */
    NODE_IMAGE_NEWEST, /* of the active controller, or LEVEL while a controller is known */
};
bool node_image_is(const struct node *n, enum node_freshness fact);

/* Until when a request of asked_ms waits for records that the image is known to lack, or 0. */
uint64_t node_image_held_until(struct node *n, uint64_t asked_ms);

/* The metadata that any broker may have applied when a request arrived. */
struct node_barrier {
    uint64_t ping_since; /* node_proof_sequence at that time */
    uint64_t index_;     /* 0 until the controller has answered a later ping */
};
/* Whether to wait for it: for 1 s after asked_ms at most. Holds run when the ping is answered. */
bool node_image_awaits(struct node *n, struct node_barrier *b, uint64_t asked_ms);

#endif
