#ifndef NODE_CONTROLLER_PRIVATE_H
#define NODE_CONTROLLER_PRIVATE_H

/* State of the active controller. It lasts for one term. */

#include "broker/node/controller/controller.h"

struct node_control {
    struct meta_controller *c;
    uint64_t term;
    bool ticking;
    struct kb_map newest_alters; /* broker id -> struct newest_alter */
    uint64_t voters_changed; /* last index of a membership change of ours, until it is applied */
    struct kb_log_rate voters_rate;
};

#endif
