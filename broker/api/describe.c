/* Read-only questions about the cluster, answered from the committed image by any broker. */
#include "broker/api/access/access.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/quorum/quorum.h"

enum { ENDPOINT_BROKERS = 1, ENDPOINT_CONTROLLERS = 2 };

static int32_t topic_operations(const void *rq, struct kw_str topic, bool named)
{
    bool visible = (named ? node_authorize : node_allows)(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, topic);
    return visible ? node_allowed_operations(rq, KW_ACL_TOPIC, topic) : 0;
}

static struct meta_query query_of(struct node_request *rq)
{
    return (struct meta_query){
        .image = rq->node->image,
        .arena = &rq->arena,
        .listener = rq->listener_name,
        .topic_operations = topic_operations,
        .client = rq,
    };
}

static int describe_brokers(struct node_request *rq, bool fenced_too,
                            struct kw_describe_cluster_response *resp)
{
    struct meta_query q = query_of(rq);
    int r = meta_query_describe_cluster(&q, fenced_too, resp);
    resp->controller_id = api_controller_id(rq);
    return r;
}

static int describe_controllers(struct node_request *rq, struct kw_describe_cluster_response *resp)
{
    struct node *n = rq->node;
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(n->image, &voters);
    resp->brokers = api_new_array(rq, struct kw_describe_cluster_response_broker, count);
    if (resp->brokers == NULL)
        return -KB_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        resp->brokers[resp->brokers_count++] =
            (struct kw_describe_cluster_response_broker){.broker_id = voters[i].id,
                                                         .host = api_str(voters[i].host),
                                                         .port = voters[i].port,
                                                         .rack = kw_str_null()};
        if (voters[i].id == node_quorum_leader_id(n))
            resp->controller_id = voters[i].id;
    }
    return 0;
}

void api_describe_cluster(struct node_request *rq)
{
    const struct kw_describe_cluster_request *req = rq->message;
    struct kw_describe_cluster_response resp;
    bool controllers = node_request_is_to_controller(rq);
    if (controllers && node_request_is_restricted(rq) &&
        !node_image_is(rq->node, NODE_IMAGE_JOINED)) {
        node_request_wait_for_acls(rq);
        return;
    }
    kw_describe_cluster_response_init(&resp);
    if (controllers && !node_authorize_cluster(rq, KW_ACL_ALTER)) { /* as in Kafka */
        resp.error_code = KW_CLUSTER_AUTHORIZATION_FAILED;
        resp.error_message =
            KW_STR("Describing the controllers needs the Alter permission on the cluster.");
        node_request_respond(rq, &resp);
        return;
    }
    if (rq->header.api_version >= 1)
        resp.endpoint_type = controllers ? ENDPOINT_CONTROLLERS : ENDPOINT_BROKERS;
    if (req->endpoint_type != (controllers ? ENDPOINT_CONTROLLERS : ENDPOINT_BROKERS)) {
        bool known = req->endpoint_type == ENDPOINT_BROKERS ||
                     req->endpoint_type == ENDPOINT_CONTROLLERS;
        resp.error_code = known ? KW_MISMATCHED_ENDPOINT_TYPE : KW_UNSUPPORTED_ENDPOINT_TYPE;
        if (rq->header.api_version == 0)
            resp.error_code = KW_INVALID_REQUEST;
        resp.error_message = controllers
                                 ? KW_STR("this listener serves controllers, not brokers. Connect "
                                          "with bootstrap.controllers, or use a broker's listener")
                                 : KW_STR("this listener serves brokers, not controllers. Connect "
                                          "with bootstrap.servers, or use a controller's listener");
    } else if ((controllers ? describe_controllers(rq, &resp)
                            : describe_brokers(rq, req->include_fenced_brokers, &resp)) < 0) {
        node_request_reject_no_memory(rq);
        return;
    } else if (req->include_cluster_authorized_operations) {
        resp.cluster_authorized_operations = node_allowed_operations(rq, KW_ACL_CLUSTER,
                                                                     KW_ACL_CLUSTER_NAME);
    }
    resp.cluster_id = api_str(resp.error_code == KW_NONE ? rq->node->cluster_id : "");
    node_request_respond(rq, &resp);
}

void api_describe_topic_partitions(struct node_request *rq)
{
    const struct kw_describe_topic_partitions_request *req = rq->message;
    struct kw_describe_topic_partitions_response resp;
    struct meta_query q = query_of(rq);
    kw_describe_topic_partitions_response_init(&resp);
    if (meta_query_describe_topic_partitions(&q, req, &resp) < 0) {
        node_request_reject_no_memory(rq);
        return;
    }
    node_request_respond(rq, &resp);
}
