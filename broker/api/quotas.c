#include "broker/api/quotas.h"

#include "broker/api/internal.h"

API_WRITER(write_response, kw_describe_client_quotas_response_write,
           kw_describe_client_quotas_response)

void api_describe_quotas(struct node_request *rq)
{
    struct kw_describe_client_quotas_request req;
    const struct kw_describe_client_quotas_response resp = {0};
    API_DECODE(rq, kw_describe_client_quotas_request_read, &req);
    node_request_reply(rq, write_response, &resp);
}

void api_describe_quotas_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_describe_client_quotas_response resp = {
        .error_code = (int16_t)error, .error_message = kw_str_of(text), .entries_count = -1};
    node_request_reply(rq, write_response, &resp);
}
