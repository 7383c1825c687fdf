#ifndef KW_ACL_H
#define KW_ACL_H

/* ACL entries as the protocol describes them: the wire values of their fields, and their names. */

#include "proto/kafka/codec.h"

/* In a filter, this value of any of the four enums matches all others. 0 is always invalid. */
enum { KW_ACL_ANY = 1 };

enum kw_acl_resource {
    KW_ACL_TOPIC = 2,
    KW_ACL_GROUP,
    KW_ACL_CLUSTER,
    KW_ACL_TRANSACTIONAL_ID,
    KW_ACL_DELEGATION_TOKEN,
    KW_ACL_USER,
};
enum kw_acl_pattern {
    KW_ACL_MATCH = 2, /* in a filter: every entry that applies to the name */
    KW_ACL_LITERAL,
    KW_ACL_PREFIXED,
};
enum kw_acl_operation {
    KW_ACL_ALL = 2,
    KW_ACL_READ,
    KW_ACL_WRITE,
    KW_ACL_CREATE,
    KW_ACL_DELETE,
    KW_ACL_ALTER,
    KW_ACL_DESCRIBE,
    KW_ACL_CLUSTER_ACTION,
    KW_ACL_DESCRIBE_CONFIGS,
    KW_ACL_ALTER_CONFIGS,
    KW_ACL_IDEMPOTENT_WRITE,
    KW_ACL_CREATE_TOKENS,
    KW_ACL_DESCRIBE_TOKENS,
    KW_ACL_TWO_PHASE_COMMIT,
};
enum kw_acl_permission { KW_ACL_DENY = 2, KW_ACL_ALLOW };

#define KW_ACL_CLUSTER_NAME KW_STR("kafka-cluster")

/* An entry, or a filter of entries. In a filter, null text matches everything. */
struct kw_acl {
    int8_t resource;
    int8_t pattern;
    int8_t operation;
    int8_t permission;
    struct kw_str name;      /* literal "*": every resource of the type */
    struct kw_str principal; /* "User:*": everyone */
    struct kw_str host;      /* an address, a subnet such as 10.0.0.0/8, or "*" */
};

/* Static names such as "DescribeConfigs" and "TransactionalId"; "Unknown" if out of range. */
const char *kw_acl_resource_name(int resource);
const char *kw_acl_pattern_name(int pattern);
const char *kw_acl_operation_name(int operation);
const char *kw_acl_permission_name(int permission);
/* The operations that a type of resource has: bit n is operation n. */
int32_t kw_acl_operations_of(enum kw_acl_resource resource);

#endif
