#include "broker/api/private_api.h"

#include "broker/api/access/access.h"

int32_t api_private_timeout_ms(struct node_request *rq)
{
    return kc_request_timeout_ms(rq->message);
}

void api_private_fail(struct node_request *rq, int error, const char *text)
{
    const ProtobufCMessageDescriptor *type = kc_private_api_find(rq->header.api_key)->response;
    ProtobufCMessage *response = kb_alloc(type->sizeof_message);
    protobuf_c_message_init(type, response);
    kc_response_set_error(response, error, text);
    node_request_respond(rq, response);
    (void)kb_free(response);
}

bool api_private_admit(struct node_request *rq, enum kw_acl_operation operation, const char *what)
{
    if (node_authorize_cluster(rq, operation))
        return true;
    node_api_find(rq->node, rq->header.api_key)
        ->fail(rq, KW_CLUSTER_AUTHORIZATION_FAILED,
               kb_arena_printf(&rq->arena, "%s needs the %s permission on the cluster.", what,
                               kw_acl_operation_name((int)operation)));
    return false;
}
