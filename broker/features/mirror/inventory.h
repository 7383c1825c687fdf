#ifndef FEATURES_MIRROR_INVENTORY_H
#define FEATURES_MIRROR_INVENTORY_H

/* The part of `mirror verify` that compares topics, partition counts and group offsets, and the
 * plan of `mirror promote`. It reads both clusters itself, so it does not depend on the poll whose
 * work it checks. */

#include "broker/features/mirror/sync.h"
#include "proto/cluster/mirror_sync.pb-c.h"
#include "proto/kafka/acl.h"

struct sync_survey;
struct mirror_inventory_result {
    enum kw_error error; /* with one, only message is valid */
    const char *message;
    struct mirror_notes topics, groups; /* the topics and groups that are missing or differ */
    struct mirror_notes dropped;        /* groups with offsets here that the source does not list */
    bool may_lack_dropped;              /* a coordinator here has not reported all of its groups */
    uint32_t compared_groups;
    struct mirror_promoted_report promoted;
    struct mirror_access_report access;
    /* The source's topics. The selected ones were compared, and have their start and end
     * offsets. */
    const struct sync_survey *survey;
    struct mirror_notes affected_groups, selected_groups; /* only for a plan */
};

struct mirror_inventory;
struct mirror_inventory_caller {
    /* Whether the reason of a group may name this topic. */
    bool (*may_describe)(void *arg, enum kw_acl_resource resource, struct kw_str name);
    /* Runs once, in a later event. The result is borrowed, and the handle is void. */
    void (*done)(void *arg, const struct mirror_inventory_result *result);
    void *arg;
};
/* q names a mirror. NULL: too many are running on this broker. */
struct mirror_inventory *node_mirror_inventory(struct node *n,
                                               const Kvorum__MirrorInventoryRequest *q,
                                               struct mirror_inventory_caller caller);
/* done will not run. */
void node_mirror_inventory_cancel(struct mirror_inventory *v);

#endif
