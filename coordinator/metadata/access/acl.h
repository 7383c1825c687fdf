#ifndef META_ACL_H
#define META_ACL_H

/* Access control lists: the entries of the image, and the decisions that follow from them. The
 * rules are those of Kafka's StandardAuthorizer.
 *
 * Returned entries belong to the image and are valid until its next replay. Their texts contain no
 * NUL and are followed by one. */

#include "coordinator/metadata/image.h"
#include "proto/kafka/acl.h"

enum {
    META_ACLS_MAX = 100000,
    META_ACLS_TEXT_BYTES_MAX = 16 << 20, /* names, principals and hosts of all entries */
    META_ACL_CHANGES_MAX = 10000,        /* per request */
};

/* Why this is not a valid entry or filter, as a static sentence; NULL if it is valid. */
const char *meta_acl_problem(const struct kw_acl *acl);
const char *meta_acl_filter_problem(const struct kw_acl *filter);

/* Iterates over the entries that match a filter. Those of one resource pattern are adjacent. */
struct meta_acl_scan {
    const struct meta_image *image;
    const struct kw_acl *filter; /* borrowed */
    size_t next;
    size_t end; /* end - next entries remain to be examined */
};
struct meta_acl_scan meta_acl_scan(const struct meta_image *image, const struct kw_acl *filter);
/* NULL at the end. */
const struct kw_acl *meta_acl_next(struct meta_acl_scan *scan);

/* A client that is not a super user. */
struct meta_acl_client {
    const char *principal;
    const char *host;
    bool allow_if_no_acl;
    const char *roles; /* as in proto/kafka/roles.h */
};
/* Whether the entry's principal is the client's user, one of its roles, or everyone. */
bool meta_acl_names_client(const struct kw_acl *acl, const struct meta_acl_client *client);
struct meta_acl_decision {
    bool allowed;
    bool has_acls;             /* some entry, for whichever principal, covers the resource */
    const struct kw_acl *rule; /* the entry that decides; NULL: none matches */
};
/* Takes a few binary searches for each pattern that covers the name. */
struct meta_acl_decision meta_acl_decide(const struct meta_image *image,
                                         const struct meta_acl_client *client,
                                         enum kw_acl_operation operation,
                                         enum kw_acl_resource resource, struct kw_str name);
/* Whether any name, in use or not, allows the operation. May scan all entries of the type. */
bool meta_acl_allows_some(const struct meta_image *image, const struct meta_acl_client *client,
                          enum kw_acl_operation operation, enum kw_acl_resource resource);
/* The decision for a name that is denied, in use or not, or else for an arbitrary name. May scan
 * all entries of the type. */
struct meta_acl_decision meta_acl_decide_all(const struct meta_image *image,
                                             const struct meta_acl_client *client,
                                             enum kw_acl_operation operation,
                                             enum kw_acl_resource resource);

#endif
