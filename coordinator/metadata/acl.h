#ifndef META_ACL_H
#define META_ACL_H

/* Access control lists: the entries of the image, and the decisions that follow from them. The
 * rules are those of Kafka's StandardAuthorizer, and the enums have Kafka's wire values.
 *
 * Returned entries belong to the image and are valid until its next replay. */

#include "coordinator/metadata/image.h"
#include "proto/kafka/codec.h"

enum {
    META_ACLS_MAX = 100000,
    META_ACLS_TEXT_BYTES_MAX = 16 << 20, /* names, principals and hosts of all entries */
    META_ACL_CHANGES_MAX = 10000,        /* per request */
};

/* In a filter, this value of any of the four enums matches all others. 0 is always invalid. */
enum { META_ACL_ANY = 1 };

enum meta_acl_resource {
    META_ACL_TOPIC = 2,
    META_ACL_GROUP,
    META_ACL_CLUSTER,
    META_ACL_TRANSACTIONAL_ID,
    META_ACL_DELEGATION_TOKEN,
    META_ACL_USER,
};
enum meta_acl_pattern {
    META_ACL_MATCH = 2, /* in a filter: every entry that applies to the name */
    META_ACL_LITERAL,
    META_ACL_PREFIXED,
};
enum meta_acl_operation {
    META_ACL_ALL = 2,
    META_ACL_READ,
    META_ACL_WRITE,
    META_ACL_CREATE,
    META_ACL_DELETE,
    META_ACL_ALTER,
    META_ACL_DESCRIBE,
    META_ACL_CLUSTER_ACTION,
    META_ACL_DESCRIBE_CONFIGS,
    META_ACL_ALTER_CONFIGS,
    META_ACL_IDEMPOTENT_WRITE,
    META_ACL_CREATE_TOKENS,
    META_ACL_DESCRIBE_TOKENS,
    META_ACL_TWO_PHASE_COMMIT,
};
enum meta_acl_permission { META_ACL_DENY = 2, META_ACL_ALLOW };

#define META_ACL_CLUSTER_NAME KW_STR("kafka-cluster")

/* An entry, or a filter of entries. In a filter, null text matches everything. The texts of the
 * image's entries contain no NUL and are followed by one. */
struct meta_acl {
    int8_t resource;
    int8_t pattern;
    int8_t operation;
    int8_t permission;
    struct kw_str name;      /* literal "*": every resource of the type */
    struct kw_str principal; /* "User:*": everyone */
    struct kw_str host;      /* an address, a subnet such as 10.0.0.0/8, or "*" */
};

/* Static names such as "DescribeConfigs" and "TransactionalId"; "Unknown" if out of range. */
const char *meta_acl_resource_name(int resource);
const char *meta_acl_pattern_name(int pattern);
const char *meta_acl_operation_name(int operation);
const char *meta_acl_permission_name(int permission);
/* The operations that a type of resource has: bit n is operation n. */
int32_t meta_acl_operations_of(enum meta_acl_resource resource);

/* Why this is not a valid entry or filter, as a static sentence; NULL if it is valid. */
const char *meta_acl_problem(const struct meta_acl *acl);
const char *meta_acl_filter_problem(const struct meta_acl *filter);

/* Iterates over the entries that match a filter. Those of one resource pattern are adjacent. */
struct meta_acl_scan {
    const struct meta_image *image;
    const struct meta_acl *filter; /* borrowed */
    size_t next;
    size_t end; /* end - next entries remain to be examined */
};
struct meta_acl_scan meta_acl_scan(const struct meta_image *image, const struct meta_acl *filter);
/* NULL at the end. */
const struct meta_acl *meta_acl_next(struct meta_acl_scan *scan);

/* A client that is not a super user. */
struct meta_acl_client {
    const char *principal;
    const char *host;
    bool allow_if_no_acl;
};
struct meta_acl_decision {
    bool allowed;
    bool has_acls;               /* some entry, for whichever principal, covers the resource */
    const struct meta_acl *rule; /* the entry that decides; NULL: none matches */
};
/* Takes a few binary searches for each pattern that covers the name. */
struct meta_acl_decision meta_acl_decide(const struct meta_image *image,
                                         const struct meta_acl_client *client,
                                         enum meta_acl_operation operation,
                                         enum meta_acl_resource resource, struct kw_str name);
/* Whether any name, in use or not, allows the operation. May scan all entries of the type. */
bool meta_acl_allows_some(const struct meta_image *image, const struct meta_acl_client *client,
                          enum meta_acl_operation operation, enum meta_acl_resource resource);

#endif
