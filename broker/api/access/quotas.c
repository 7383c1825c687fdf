#include "broker/api/access/quotas.h"

#include "broker/api/internal.h"
#include "broker/node/controller/controller.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/request/authorize.h"
#include "coordinator/metadata/access/quota.h"

void api_describe_quotas(struct node_request *rq)
{
    const struct kw_describe_client_quotas_request *req = rq->message;
    struct kw_describe_client_quotas_response resp;
    if (!node_image_is(rq->node, NODE_IMAGE_JOINED)) /* quotas are in the same image */
        node_request_wait_for_acls(rq);
    else if (meta_describe_quotas(rq->node->image, req, &rq->arena, &resp) < 0)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &resp);
}

void api_describe_quotas_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_describe_client_quotas_response resp = {
        .error_code = (int16_t)error, .error_message = kw_str_of(text), .entries_count = -1};
    node_request_respond(rq, &resp);
}

void api_alter_quotas(struct node_request *rq)
{
    const struct kw_alter_client_quotas_request *req = rq->message;
    struct meta_controller *c = node_controller_get(rq->node);
    struct kw_alter_client_quotas_response *resp = api_admin_begin(rq);
    struct meta_result result = {0};
    if (resp != NULL)
        api_admin_submit(rq, meta_controller_alter_quotas(c, req, &rq->arena, &result, resp),
                         &result, resp);
}

void api_alter_quotas_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_alter_client_quotas_request *req = rq->message;
    struct kw_alter_client_quotas_response resp;
    if (meta_refuse_quotas(req, &rq->arena, (int16_t)error, text, &resp) < 0)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &resp);
}
