#ifndef NODE_REQUEST_AUTHORIZE_H
#define NODE_REQUEST_AUTHORIZE_H

/* Authorization of requests against the ACLs of the committed image. Without an authorizer, and for
 * super users, each check is one comparison. */

#include "broker/node/request/client.h"
#include "proto/kafka/error.h"

/* Set the request's ACL mode and apply the declaration of its API. False: the request was taken
 * over, and is denied, or dispatched again once this node's ACLs are current. */
bool node_request_admit(struct node_request *rq, const struct node_api *api);

/* How this node's settings treat a principal with these roles (may be NULL). */
enum node_acl_mode node_acl_mode_of(const struct node *n, const char *principal, const char *roles);
/* Take the request and dispatch it again when the image has changed; reject it after 5 s. */
void node_request_wait_for_acls(struct node_request *rq);
/* TOPIC_AUTHORIZATION_FAILED for a topic, and so on. */
enum kw_error node_denial_error(enum kw_acl_resource resource);

static inline bool node_request_is_restricted(const struct node_request *rq)
{
    return rq->acl_mode != NODE_ACL_UNRESTRICTED;
}

bool node_acls_allow_(const struct node_request *rq, enum kw_acl_operation operation,
                      enum kw_acl_resource resource, struct kw_str name, bool log_denial);

/* For what the client has asked for: a denial is logged. */
static inline bool node_authorize(const struct node_request *rq, enum kw_acl_operation operation,
                                  enum kw_acl_resource resource, struct kw_str name)
{
    return !node_request_is_restricted(rq) || node_acls_allow_(rq, operation, resource, name, true);
}

/* For filtering lists, and for the first of two alternatives: nothing is logged. */
static inline bool node_allows(const struct node_request *rq, enum kw_acl_operation operation,
                               enum kw_acl_resource resource, struct kw_str name)
{
    return !node_request_is_restricted(rq) ||
           node_acls_allow_(rq, operation, resource, name, false);
}

static inline bool node_authorize_cluster(const struct node_request *rq,
                                          enum kw_acl_operation operation)
{
    return node_authorize(rq, operation, KW_ACL_CLUSTER, KW_ACL_CLUSTER_NAME);
}

static inline bool node_allows_cluster(const struct node_request *rq,
                                       enum kw_acl_operation operation)
{
    return node_allows(rq, operation, KW_ACL_CLUSTER, KW_ACL_CLUSTER_NAME);
}

/* Whether the operation is allowed on at least one name. */
bool node_allows_some(const struct node_request *rq, enum kw_acl_operation operation,
                      enum kw_acl_resource resource);
/* The authorized operations of responses (KIP-430): bit n is operation n. */
int32_t node_allowed_operations(const struct node_request *rq, enum kw_acl_resource resource,
                                struct kw_str name);

#endif
