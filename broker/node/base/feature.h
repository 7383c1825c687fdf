#ifndef NODE_BASE_FEATURE_H
#define NODE_BASE_FEATURE_H

/* All that the node knows of an optional feature. Every member may be zero.
 *
 * Hooks run in the order of the list, and `cancel` in reverse. A hook may start tasks
 * and calls, and set notices. It must not change the image, the node's state or its registration,
 * and must not add or remove a replica. ../hooks.h asserts that. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct Kc__Record;
struct Kvorum__LogRepairResponse;
struct Kvorum__StatusResponse;
struct meta_controller;
struct meta_delta;
struct meta_update;
struct node;
struct node_partition;
struct node_request;

enum { NODE_UPDATE_KINDS_MAX = 16 };
struct node_feature {
    /* ---- the node's life ---- */
    void (*init)(struct node *n); /* before any I/O: register coordinators and repair sources */
    void (*tick)(struct node *n, uint64_t now_ms); /* before the tasks are polled */
    /* Shrinks its caches beside the other state, and adds their size. */
    void (*fit_memory)(struct node *n, size_t *used_bytes);
    void (*stop)(struct node *n);   /* only in a controlled stop: the logs are about to close */
    void (*cancel)(struct node *n); /* the node is being freed: end all work on its replicas */
    void (*free)(struct node *n);   /* no replica, request or link refers to its memory any more */

    /* ---- metadata ---- */
    /* The image has changed. The first runs before replicas and coordinators see that. */
    void (*invalidate)(struct node *n, const struct meta_delta *delta);
    void (*applied)(struct node *n, const struct meta_delta *delta);
    void (*leadership_changed)(struct node_partition *p, bool leading);
    /* The active controller's handlers, by node_update_kind. See coordinator/metadata/update.h. */
    int16_t (*decide[NODE_UPDATE_KINDS_MAX])(struct meta_controller *c,
                                             const struct meta_update *u);

    /* ---- requests ---- */
    const struct node_api *apis;              /* ends with a row without a handler */
    const struct node_message_type *messages; /* from other nodes, by body_case */
    size_t messages_count;
    /* These two add to the core's response, in the request's arena. They do not respond. */
    void (*status)(struct node_request *rq, struct Kvorum__StatusResponse *ret);
    void (*repair)(struct node_request *rq, struct node_partition *p,
                   struct Kvorum__LogRepairResponse *ret);
    void (*audit)(const struct node_request *rq, const struct Kc__Record *r); /* not the core's */

    /* ---- a record's path: at most one feature has each. See those headers of partition/ ---- */
    const struct node_writer_type *writer;
    const struct node_gate_type *gate;
    const struct node_remote_reader *remote;
};

/* Ends with NULL. The program defines it, as broker/features/list.c does. */
extern const struct node_feature *const node_features[];

#endif
