#ifndef FEATURES_MIRROR_VERIFY_H
#define FEATURES_MIRROR_VERIFY_H

/* One step of comparing a partition that this broker leads with its source. The request carries
 * all state of the earlier steps, so any leader can continue them. */

#include "broker/node/base/state.h"
#include "proto/cluster/mirror_sync.pb-c.h"

struct mirror_verify;
/* Runs once, in a later event. The response is borrowed, and the handle is void. */
typedef void mirror_verify_fn(void *arg, const Kvorum__MirrorSourceResponse *response);
/* q names a mirror and a topic, and stays valid until the step ends. NULL: too many are running on
 * this broker. With may_halt, a difference halts the partition (rule 14.14). */
struct mirror_verify *node_mirror_verify(struct node *n, const Kvorum__MirrorVerifyRequest *q,
                                         bool may_halt, mirror_verify_fn *done, void *arg);
/* done will not run. */
void node_mirror_verify_cancel(struct mirror_verify *v);

#endif
