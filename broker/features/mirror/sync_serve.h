#ifndef FEATURES_MIRROR_SYNC_SERVE_H
#define FEATURES_MIRROR_SYNC_SERVE_H

#include "broker/node/peer/link.h"

/* import_serve, with the progress of the copies that this broker leads. */
void node_mirror_serve(struct node *n, const struct node_message *msg);

#endif
