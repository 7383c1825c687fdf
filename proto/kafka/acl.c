#include "proto/kafka/acl.h"

#define NAME_OF(names, value) name_of((names), sizeof(names) / sizeof((names)[0]), (value))

static const char *name_of(const char *const *names, size_t count, int value)
{
    return value >= KW_ACL_ANY && (size_t)value <= count ? names[value - 1] : "Unknown";
}

const char *kw_acl_resource_name(int resource)
{
    static const char *const names[] = {
        "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"};
    return NAME_OF(names, resource);
}

const char *kw_acl_pattern_name(int pattern)
{
    static const char *const names[] = {"Any", "Match", "Literal", "Prefixed"};
    return NAME_OF(names, pattern);
}

const char *kw_acl_operation_name(int operation)
{
    static const char *const names[] = {"Any",           "All",
                                        "Read",          "Write",
                                        "Create",        "Delete",
                                        "Alter",         "Describe",
                                        "ClusterAction", "DescribeConfigs",
                                        "AlterConfigs",  "IdempotentWrite",
                                        "CreateTokens",  "DescribeTokens",
                                        "TwoPhaseCommit"};
    return NAME_OF(names, operation);
}

const char *kw_acl_permission_name(int permission)
{
    static const char *const names[] = {"Any", "Deny", "Allow"};
    return NAME_OF(names, permission);
}

int32_t kw_acl_operations_of(enum kw_acl_resource resource)
{
    const int32_t common = 1 << KW_ACL_DESCRIBE | 1 << KW_ACL_DESCRIBE_CONFIGS |
                           1 << KW_ACL_ALTER_CONFIGS;
    switch (resource) {
    case KW_ACL_TOPIC:
        return common | 1 << KW_ACL_READ | 1 << KW_ACL_WRITE | 1 << KW_ACL_CREATE |
               1 << KW_ACL_DELETE | 1 << KW_ACL_ALTER;
    case KW_ACL_GROUP:
        return common | 1 << KW_ACL_READ | 1 << KW_ACL_DELETE;
    case KW_ACL_CLUSTER:
        return common | 1 << KW_ACL_CREATE | 1 << KW_ACL_ALTER | 1 << KW_ACL_CLUSTER_ACTION |
               1 << KW_ACL_IDEMPOTENT_WRITE;
    case KW_ACL_TRANSACTIONAL_ID:
        return 1 << KW_ACL_DESCRIBE | 1 << KW_ACL_WRITE | 1 << KW_ACL_TWO_PHASE_COMMIT;
    default:
        return 0;
    }
}
