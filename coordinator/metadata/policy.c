#include "coordinator/metadata/policy.h"

#include <string.h>

#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/image_private.h"
#include "proto/base/assert.h"
#include "proto/cluster/registry.h"

/* What a row does not list is allowed. */
static const struct meta_permit refusals[META_OWNER_COUNT_][META_OP_COUNT_] = {
    [META_OWNER_COORDINATOR] =
        {
            [META_OP_PRODUCE] = {KW_INVALID_TOPIC_EXCEPTION},
            [META_OP_JOIN_TRANSACTION] = {KW_TOPIC_AUTHORIZATION_FAILED},
            [META_OP_DELETE_RECORDS] = {KW_INVALID_TOPIC_EXCEPTION},
            [META_OP_ADD_PARTITIONS] = {KW_INVALID_TOPIC_EXCEPTION,
                                        "An internal topic cannot get more partitions, because the "
                                        "partition count decides which partition holds each key."},
        },
    [META_OWNER_MIRROR] =
        {
            [META_OP_PRODUCE] = {KW_POLICY_VIOLATION,
                                 "The topic is a mirror's read-only copy. Write to the source "
                                 "cluster, or make the copy writable with: "
                                 "kvorum mirror promote"},
            [META_OP_BROKER_APPEND] = {KW_POLICY_VIOLATION},
            [META_OP_JOIN_TRANSACTION] = {KW_POLICY_VIOLATION},
            [META_OP_DELETE_RECORDS] = {KW_POLICY_VIOLATION},
            [META_OP_ADD_PARTITIONS] = {KW_POLICY_VIOLATION,
                                        "The topic is a mirror's read-only copy. Add the "
                                        "partitions at the source, or promote the mirror first."},
            [META_OP_EXPIRE] = {KW_POLICY_VIOLATION},
        },
    [META_OWNER_REVERSAL] =
        {
            [META_OP_PRODUCE] =
                {KW_POLICY_VIOLATION,
                 "The topic is becoming a mirror's read-only copy. Write to the new primary."},
            [META_OP_JOIN_TRANSACTION] = {KW_POLICY_VIOLATION},
            [META_OP_DELETE_RECORDS] = {KW_POLICY_VIOLATION},
            [META_OP_ADD_PARTITIONS] =
                {KW_POLICY_VIOLATION,
                 "The topic is becoming a mirror's copy. Add the partitions on the new primary."},
            [META_OP_EXPIRE] = {KW_POLICY_VIOLATION},
            [META_OP_COMPACT] = {KW_POLICY_VIOLATION},
            [META_OP_FREE_DISK] = {KW_POLICY_VIOLATION},
        },
    [META_OWNER_RESTORE] =
        {
            [META_OP_PRODUCE] =
                {KW_POLICY_VIOLATION,
                 "The topic is being restored from a backup. Write to it when that has finished."},
            [META_OP_BROKER_APPEND] = {KW_POLICY_VIOLATION},
            [META_OP_JOIN_TRANSACTION] = {KW_POLICY_VIOLATION},
            [META_OP_DELETE_RECORDS] = {KW_POLICY_VIOLATION},
            [META_OP_ADD_PARTITIONS] = {KW_POLICY_VIOLATION,
                                        "The topic is being restored from a backup. Add the "
                                        "partitions when that has finished."},
            [META_OP_EXPIRE] = {KW_POLICY_VIOLATION},
        },
    [META_OWNER_REGISTRY] =
        {
            [META_OP_PRODUCE] =
                {KW_POLICY_VIOLATION,
                 "Only the built-in schema registry writes to this topic. To use another registry, "
                 "unset kvorum.registry.listener on every broker."},
            [META_OP_DELETE_RECORDS] = {KW_POLICY_VIOLATION},
            [META_OP_ADD_PARTITIONS] = {KW_POLICY_VIOLATION,
                                        "The schema registry's topic must have one partition."},
            [META_OP_SET_CLEANUP] = {KW_POLICY_VIOLATION,
                                     "The schema registry's topic needs cleanup.policy=compact, or "
                                     "retention would delete its schemas."},
            [META_OP_EXPIRE] = {KW_POLICY_VIOLATION},
        },
};

enum meta_owner meta_topic_owner(const struct meta_topic *t, bool has_registry)
{
    if (meta_topic_is_read_only(t))
        return meta_topic_is_from_backup(t) ? META_OWNER_RESTORE : META_OWNER_MIRROR;
    if (t->fenced_by != 0)
        return META_OWNER_REVERSAL;
    if (t->name[0] != '_') /* spares each Produce the comparisons */
        return META_OWNER_CLIENTS;
    if (meta_topic_name_internal(t->name))
        return META_OWNER_COORDINATOR;
    return has_registry && strcmp(t->name, KC_REGISTRY_TOPIC) == 0 ? META_OWNER_REGISTRY
                                                                   : META_OWNER_CLIENTS;
}

struct meta_permit meta_owner_permits(enum meta_owner owner, enum meta_operation op)
{
    KB_ASSERT(owner < META_OWNER_COUNT_);
    KB_ASSERT(op < META_OP_COUNT_);
    return refusals[owner][op];
}

bool meta_has_registry(const struct meta_image *image)
{
    return image->highest_schema_id > 0;
}

struct meta_permit meta_topic_permits(const struct meta_image *image, const struct meta_topic *t,
                                      enum meta_operation op)
{
    return meta_owner_permits(meta_topic_owner(t, meta_has_registry(image)), op);
}
