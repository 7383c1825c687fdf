#include "broker/api/reassign.h"

#include "broker/api/access/access.h"
#include "broker/api/internal.h"
#include "broker/node/controller/controller.h"
#include "broker/node/quorum/freshness.h"
#include "coordinator/metadata/reassign.h"

enum { LIST_WAIT_MS = 5000 }; /* for a controller */

/* The timeout is the first field of both reassignment requests. */
int32_t api_alter_reassignments_timeout_ms(struct node_request *rq)
{
    return rq->body.size >= sizeof(int32_t) ? (int32_t)kb_get_be32(rq->body.data) : 0;
}

int32_t api_list_reassignments_timeout_ms(struct node_request *rq)
{
    int32_t timeout_ms = api_alter_reassignments_timeout_ms(rq);
    return timeout_ms < LIST_WAIT_MS ? timeout_ms : LIST_WAIT_MS;
}

void api_alter_reassignments_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_alter_partition_reassignments_request *req = rq->message;
    struct kw_alter_partition_reassignments_response resp = {
        .allow_replication_factor_change = req->allow_replication_factor_change,
        .error_code = (int16_t)error,
        .error_message = kw_str_of(text)};
    API_GROW(rq, resp.responses, req->topics_count);
    for (int32_t i = 0; !rq->arena.failed && i < req->topics_count; i++) {
        struct kw_alter_partition_reassignments_response_response *t =
            &resp.responses[resp.responses_count++];
        t->name = req->topics[i].name;
        API_GROW(rq, t->partitions, req->topics[i].partitions_count);
        for (int32_t k = 0; !rq->arena.failed && k < req->topics[i].partitions_count; k++)
            t->partitions[t->partitions_count++] =
                (struct kw_alter_partition_reassignments_response_partition){
                    .partition_index = req->topics[i].partitions[k].partition_index,
                    .error_code = resp.error_code,
                    .error_message = resp.error_message};
    }
    api_respond(rq, &resp);
}

void api_alter_reassignments(struct node_request *rq)
{
    const struct kw_alter_partition_reassignments_request *req = rq->message;
    struct meta_controller *c = node_controller_get(rq->node);
    struct kw_alter_partition_reassignments_response *resp = api_admin_begin(rq);
    struct meta_result result = {0};
    if (resp == NULL)
        return;
    if (meta_controller_scanning(c)) /* ISRs may still hold dead brokers (7.4) */
        node_request_retry_later(rq);
    else
        api_admin_submit(
            rq, meta_controller_reassign(c, node_now(rq->node), req, &rq->arena, &result, resp),
            &result, resp);
}

/* kafka-topics --describe sends this request and must work without a quorum. So if no controller
 * responds, this broker uses its own image, as it does for Metadata. */
void api_list_reassignments_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_list_partition_reassignments_request *req = rq->message;
    struct kw_list_partition_reassignments_response resp = {.error_code = (int16_t)error,
                                                            .error_message = kw_str_of(text)};
    bool local = error != KW_CLUSTER_AUTHORIZATION_FAILED &&
                 (!node_request_is_restricted(rq) || (node_image_is(rq->node, NODE_IMAGE_JOINED) &&
                                                      node_authorize_cluster(rq, KW_ACL_DESCRIBE)));
    if (local && meta_list_reassignments(rq->node->image, req, &rq->arena, &resp) < 0)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &resp);
}

void api_list_reassignments(struct node_request *rq)
{
    const struct kw_list_partition_reassignments_request *req = rq->message;
    struct meta_controller *c = node_controller_get(rq->node);
    struct kw_list_partition_reassignments_response *resp = api_admin_begin(rq);
    struct meta_result result = {0};
    if (resp != NULL)
        api_admin_submit(rq,
                         meta_list_reassignments(meta_controller_image(c), req, &rq->arena, resp),
                         &result, resp);
}
