#ifndef NODE_CONTROLLER_UPDATE_H
#define NODE_CONTROLLER_UPDATE_H

/* A broker's requests to change the metadata, on their way to the active controller and there. */

#include "broker/node/peer/link.h"

enum { NODE_UPDATE_BYTES_MAX = 1 << 20 }; /* packed */

/* The values are sent between nodes. */
enum node_update_kind {
    NODE_UPDATE_MIRROR, /* use mirror.h */
    NODE_UPDATE_TIER,
    NODE_UPDATE_BACKUP,
    NODE_UPDATE_RESTORE,
    NODE_UPDATE_DIRECTORY,
    NODE_UPDATE_SCRUB,
    NODE_UPDATE_SCHEMA_IDS,
};

struct node_update;
/* error is a Kafka error code, and response the handler's packed message, borrowed. After
 * NOT_CONTROLLER the update may or may not take effect: look at the image, and send what is still
 * missing a little later. Otherwise this broker's image has reached the one that decided, whose
 * controller had no successor then. */
typedef void node_update_fn(void *arg, int32_t error, struct kb_view response);

/* body is borrowed for the call. fn runs once, in a later event and within 10 s, and the handle is
 * void from then on. A body above the size limit gets MESSAGE_TOO_LARGE. */
struct node_update *node_update_send(struct node *n, enum node_update_kind kind,
                                     const ProtobufCMessage *body, node_update_fn *fn, void *arg);
/* fn will not run; the update may still take effect. The owner of a handle must call this before
 * the node is freed. Accepts NULL; returns NULL. */
struct node_update *node_update_cancel(struct node_update *u);

/* For controller.c: an UpdateRequest. This node is the active controller. */
void node_update_serve(struct node *n, const struct node_message *msg);

#endif
