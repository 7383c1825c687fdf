#ifndef FEATURES_MIRROR_UPDATE_H
#define FEATURES_MIRROR_UPDATE_H

/* A broker's updates of mirrors, on their way to the active controller (controller/update.h). */

#include "broker/node/task/calls.h"
#include "proto/cluster/mirror.pb-c.h"

/* result is borrowed and never NULL. Unless it has an error, this broker's image shows the effect
 * by now. After NOT_CONTROLLER the update may or may not have taken effect: look at the image, and
 * send what is still missing a little later. Every update is safe to repeat. */
typedef void node_mirror_update_fn(void *arg, const Kvorum__MirrorUpdateResult *result);

/* Starts a child task. update is borrowed for the call, and fn runs within 10 s. An update above
 * NODE_UPDATE_BYTES_MAX gets MESSAGE_TOO_LARGE. A cancelled one may still take effect. */
struct node_mirror_update *node_mirror_update_send(struct node_task *parent,
                                                   const Kvorum__MirrorUpdate *update,
                                                   node_mirror_update_fn *fn, void *arg);

#endif
