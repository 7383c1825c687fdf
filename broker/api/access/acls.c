/* DescribeAcls, CreateAcls, DeleteAcls, and Kvorum's own request that explains a decision. */
#include "broker/api/access/access.h"
#include "broker/node/controller/controller.h"
#include "broker/node/quorum/freshness.h"
#include "coordinator/metadata/access/acl_admin.h"
#include "proto/cluster/status.pb-c.h"
#include "proto/kafka/roles.h"

static const char NO_AUTHORIZER[] =
    "No authorizer is configured. On every node, set "
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

static bool has_authorizer(const struct node_request *rq)
{
    return rq->node->config.acl_mode != NODE_ACL_UNRESTRICTED;
}

void api_describe_acls_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_describe_acls_response resp = {.error_code = (int16_t)error,
                                                   .error_message = kw_str_of(text)};
    node_request_respond(rq, &resp);
}

void api_describe_acls(struct node_request *rq)
{
    const struct kw_describe_acls_request *req = rq->message;
    struct kw_describe_acls_response resp;
    if (!has_authorizer(rq))
        api_describe_acls_fail(rq, KW_SECURITY_DISABLED, NO_AUTHORIZER);
    else if (!node_image_is(rq->node, NODE_IMAGE_JOINED))
        node_request_wait_for_acls(rq);
    else if (meta_describe_acls(rq->node->image, req, &rq->arena, &resp) < 0)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &resp);
}

void api_create_acls_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_create_acls_request *req = rq->message;
    struct kw_create_acls_response resp = {0};
    resp.results = api_new_array(rq, struct kw_create_acls_response_result, req->creations_count);
    if (resp.results == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    while (resp.results_count < req->creations_count)
        resp.results[resp.results_count++] = (struct kw_create_acls_response_result){
            .error_code = (int16_t)error, .error_message = kw_str_of(text)};
    node_request_respond(rq, &resp);
}

void api_create_acls(struct node_request *rq)
{
    const struct kw_create_acls_request *req = rq->message;
    struct kw_create_acls_response *resp = NULL;
    struct meta_controller *c = node_controller_get(rq->node);
    struct meta_result result = {0};
    if (!has_authorizer(rq))
        api_create_acls_fail(rq, KW_SECURITY_DISABLED, NO_AUTHORIZER);
    else if ((resp = api_admin_begin(rq)) != NULL)
        api_admin_submit(rq, meta_controller_create_acls(c, req, &rq->arena, &result, resp),
                         &result, resp);
}

void api_delete_acls_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_delete_acls_request *req = rq->message;
    struct kw_delete_acls_response resp = {0};
    resp.filter_results = api_new_array(rq, struct kw_delete_acls_response_filter_result,
                                        req->filters_count);
    if (resp.filter_results == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    while (resp.filter_results_count < req->filters_count)
        resp.filter_results[resp.filter_results_count++] =
            (struct kw_delete_acls_response_filter_result){.error_code = (int16_t)error,
                                                           .error_message = kw_str_of(text)};
    node_request_respond(rq, &resp);
}

void api_delete_acls(struct node_request *rq)
{
    const struct kw_delete_acls_request *req = rq->message;
    struct kw_delete_acls_response *resp = NULL;
    struct meta_controller *c = node_controller_get(rq->node);
    struct meta_result result = {0};
    if (!has_authorizer(rq))
        api_delete_acls_fail(rq, KW_SECURITY_DISABLED, NO_AUTHORIZER);
    else if ((resp = api_admin_begin(rq)) != NULL)
        api_admin_submit(rq, meta_controller_delete_acls(c, req, &rq->arena, &result, resp),
                         &result, resp);
}

/* ---- kvorum acl check ---- */

static void set_rule(Kvorum__AclCheckResponse *resp, const struct kw_acl *rule)
{
    resp->rule_principal = kc_str(rule->principal.data);
    resp->rule_host = kc_str(rule->host.data);
    resp->rule_name = kc_str(rule->name.data);
    KC_SET(resp, rule_pattern, (uint8_t)rule->pattern);
    KC_SET(resp, rule_operation, (uint8_t)rule->operation);
}

static void explain(const struct node_request *rq, const Kvorum__AclCheckRequest *req,
                    Kvorum__AclCheckResponse *resp)
{
    const char *principal = req->principal != NULL ? req->principal : rq->principal;
    const char *roles = req->roles == NULL && strcmp(principal, rq->principal) == 0 ? rq->roles
                                                                                    : req->roles;
    enum kw_acl_operation operation = (enum kw_acl_operation)req->operation;
    enum kw_acl_resource resource = (enum kw_acl_resource)req->resource_type;
    enum node_acl_mode mode = node_acl_mode_of(rq->node, principal, roles);
    const struct meta_acl_client client = {.principal = principal,
                                           .roles = roles,
                                           .host = req->host != NULL ? req->host : rq->client_host,
                                           .allow_if_no_acl = mode == NODE_ACL_ALLOW_BY_DEFAULT};
    resp->host = kc_str(client.host);
    resp->principal = kc_str(client.principal);
    resp->roles = kc_str(roles);
    KC_SET(resp, allowed, true);
    if (mode == NODE_ACL_UNRESTRICTED) {
        resp->reason = kc_str(has_authorizer(rq) ? "super_user" : "no_authorizer");
        return;
    }
    struct meta_acl_decision d = req->resource_name != NULL
                                     ? meta_acl_decide(rq->node->image, &client, operation,
                                                       resource, kw_str_of(req->resource_name))
                                     : meta_acl_decide_all(rq->node->image, &client, operation,
                                                           resource);
    resp->allowed = d.allowed;
    resp->reason = kc_str(d.rule != NULL ? "acl" : d.has_acls ? "no_matching_acl" : "no_acls");
    if (d.rule != NULL)
        set_rule(resp, d.rule);
}

static bool has_too_many_roles(const char *roles)
{
    size_t count = 0;
    for (struct kb_view role; count <= KW_ROLES_MAX && kw_roles_next(&roles, &role);)
        count++;
    return count > KW_ROLES_MAX;
}

void api_acl_check(struct node_request *rq)
{
    Kvorum__AclCheckResponse resp = KVORUM__ACL_CHECK_RESPONSE__INIT;
    const Kvorum__AclCheckRequest *req = rq->message;
    if (req->operation > KW_ACL_TWO_PHASE_COMMIT || req->resource_type > KW_ACL_USER ||
        has_too_many_roles(req->roles)) {
        node_request_reject(rq, "malformed body");
        return;
    }
    if (has_authorizer(rq) && !node_image_is(rq->node, NODE_IMAGE_JOINED)) {
        node_request_wait_for_acls(rq);
        return;
    }
    bool about_itself = req->host == NULL && req->roles == NULL &&
                        (req->principal == NULL || strcmp(req->principal, rq->principal) == 0);
    if (about_itself || node_authorize_cluster(rq, KW_ACL_DESCRIBE))
        explain(rq, req, &resp);
    node_request_respond(rq, &resp);
}
