#include "broker/node/request/authorize.h"

#include <stdio.h>

#include "broker/node/base/peer_security.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/request/audit.h"
#include "broker/node/request/private.h"
#include "proto/kafka/roles.h"

enum { ACL_WAIT_MS = 5000 };

static bool is_super_user(const char *list, const char *principal, const char *roles)
{
    for (struct kb_view item; (item = node_principals_next(&list)).size > 0;) {
        if (kb_view_equal(item, kb_view_str(principal)) || kw_roles_contain(roles, item))
            return true;
    }
    return false;
}

enum node_acl_mode node_acl_mode_of(const struct node *n, const char *principal, const char *roles)
{
    if (n->config.acl_mode == NODE_ACL_UNRESTRICTED ||
        strcmp(principal, NODE_PRINCIPAL_BROKER) == 0 ||
        is_super_user(n->config.super_users, principal, roles))
        return NODE_ACL_UNRESTRICTED;
    return n->config.acl_mode;
}

enum kw_error node_denial_error(enum kw_acl_resource resource)
{
    switch (resource) {
    case KW_ACL_TOPIC:
        return KW_TOPIC_AUTHORIZATION_FAILED;
    case KW_ACL_GROUP:
        return KW_GROUP_AUTHORIZATION_FAILED;
    case KW_ACL_TRANSACTIONAL_ID:
        return KW_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    default:
        return KW_CLUSTER_AUTHORIZATION_FAILED;
    }
}

/* ---- checks ---- */

static struct meta_acl_client client_of(const struct node_request *rq)
{
    return (struct meta_acl_client){.principal = rq->principal,
                                    .roles = rq->roles,
                                    .host = rq->client_host,
                                    .allow_if_no_acl = rq->acl_mode == NODE_ACL_ALLOW_BY_DEFAULT};
}

bool node_acls_allow_(const struct node_request *rq, enum kw_acl_operation operation,
                      enum kw_acl_resource resource, struct kw_str name, bool log_denial)
{
    if (!node_image_is(rq->node, NODE_IMAGE_JOINED))
        return false;
    struct meta_acl_client client = client_of(rq);
    struct meta_acl_decision d = meta_acl_decide(rq->node->image, &client, operation, resource,
                                                 name);
    if (!d.allowed && log_denial)
        node_audit_denial(rq, operation, resource, name,
                          d.rule != NULL ? "deny_acl" : "no_matching_acl");
    return d.allowed;
}

bool node_allows_some(const struct node_request *rq, enum kw_acl_operation operation,
                      enum kw_acl_resource resource)
{
    struct meta_acl_client client = client_of(rq);
    return !node_request_is_restricted(rq) ||
           (node_image_is(rq->node, NODE_IMAGE_JOINED) &&
            meta_acl_allows_some(rq->node->image, &client, operation, resource));
}

int32_t node_allowed_operations(const struct node_request *rq, enum kw_acl_resource resource,
                                struct kw_str name)
{
    int32_t operations = kw_acl_operations_of(resource);
    if (resource == KW_ACL_CLUSTER && !node_allows_cluster(rq, KW_ACL_DESCRIBE))
        return 0;
    for (int bit = KW_ACL_READ; node_request_is_restricted(rq) && operations >> bit != 0; bit++) {
        if ((operations >> bit & 1) != 0 &&
            !node_allows(rq, (enum kw_acl_operation)bit, resource, name))
            operations &= ~(1 << bit);
    }
    return operations;
}

/* ---- admission ---- */

/* Delays a request while the broker's ACLs may be stale. An old image could allow what has been
 * revoked, and clients treat a wrong denial as fatal. If the wait times out, the connection is
 * reset, which makes the client retry; franz-go would not retry after an orderly close without any
 * response. */
void node_request_wait_for_acls(struct node_request *rq)
{
    struct node *n = rq->node;
    uint64_t deadline_ms = rq->received_us / 1000 + ACL_WAIT_MS;
    if (rq->client == NULL || n->freeing || n->state == NODE_STOPPING ||
        node_now(n) >= deadline_ms) {
        if (rq->client != NULL)
            rq->client->resets = true;
        node_request_reject(rq, "this broker has not loaded the cluster's ACLs yet");
        return;
    }
    node_request_postpone(rq, deadline_ms);
}

static bool deny(struct node_request *rq, const struct node_api *api, const char *why)
{
    node_request_fail(rq, (int)node_denial_error(api->access.resource), why);
    return false;
}

bool node_request_admit(struct node_request *rq, const struct node_api *api)
{
    struct node *n = rq->node;
    const struct node_access *access = &api->access;
    /* While a change of settings is rolled out, the stricter of broker and controller counts. */
    enum node_acl_mode mode = node_acl_mode_of(n, rq->principal, rq->roles);
    if (mode > rq->acl_mode)
        rq->acl_mode = mode;
    if (!node_request_is_restricted(rq) || access->check == NODE_CHECK_NONE)
        return true;
    if (access->check == NODE_CHECK_UNDECLARED)
        return deny(rq, api, "This API declares no authorization check.");
    if (rq->forward_ == NULL && n->broker_epoch == 0) {
        node_request_wait_for_acls(rq);
        return false;
    }
    if (api->forward && !node_quorum_is_leader(n))
        return true; /* the controller checks */
    if (access->check == NODE_CHECK_IN_HANDLER || node_authorize_cluster(rq, access->operation))
        return true;
    char why[80];
    (void)snprintf(why, sizeof(why), "The request needs the %s permission on the cluster.",
                   kw_acl_operation_name((int)access->operation));
    return deny(rq, api, why);
}
