#ifndef FEATURES_MIRROR_CHECK_H
#define FEATURES_MIRROR_CHECK_H

/* The check before a mirror is created. It changes nothing on either side. */

#include "broker/node/base/state.h"
#include "proto/cluster/mirror_sync.pb-c.h"
#include "proto/kafka/acl.h"

struct mirror_check;
struct mirror_check_caller {
    /* Whether the response may name this topic or group. */
    bool (*may_describe)(void *arg, enum kw_acl_resource resource, struct kw_str name);
    /* Runs once, in a later event. The response is borrowed, and the handle is void. */
    void (*done)(void *arg, const Kvorum__MirrorSourceResponse *response);
    void *arg;
};
/* q stays valid until the check ends. NULL: too many are running on this broker. */
struct mirror_check *node_mirror_check(struct node *n, const Kvorum__MirrorCheckRequest *q,
                                       struct mirror_check_caller caller);
/* done will not run. */
void node_mirror_check_cancel(struct mirror_check *c);

#endif
