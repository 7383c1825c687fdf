/* Kvorum issues no delegation tokens. It responds like a Kafka broker that has no
 * delegation.token.secret.key. Such a broker advertises these APIs too, and clients that infer the
 * broker's version from its APIs take one without them for Kafka 1.0. */
#include "broker/api/delegation_tokens.h"

#include "broker/api/internal.h"

API_WRITER(write_create, kw_create_delegation_token_response_write,
           kw_create_delegation_token_response)
API_WRITER(write_renew, kw_renew_delegation_token_response_write,
           kw_renew_delegation_token_response)
API_WRITER(write_expire, kw_expire_delegation_token_response_write,
           kw_expire_delegation_token_response)
API_WRITER(write_describe, kw_describe_delegation_token_response_write,
           kw_describe_delegation_token_response)

static int16_t token_error(const struct node_request *rq)
{
    bool anonymous = strcmp(rq->principal, NODE_PRINCIPAL_ANONYMOUS) == 0;
    return anonymous ? KW_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED : KW_DELEGATION_TOKEN_AUTH_DISABLED;
}

void api_create_delegation_token(struct node_request *rq)
{
    struct kw_create_delegation_token_request req;
    struct kw_create_delegation_token_response resp;
    API_DECODE(rq, kw_create_delegation_token_request_read, &req);
    kw_create_delegation_token_response_init(&resp);
    resp.error_code = token_error(rq);
    resp.issue_timestamp_ms = resp.expiry_timestamp_ms = resp.max_timestamp_ms = -1;
    node_request_reply(rq, write_create, &resp);
}

void api_renew_delegation_token(struct node_request *rq)
{
    struct kw_renew_delegation_token_request req;
    API_DECODE(rq, kw_renew_delegation_token_request_read, &req);
    struct kw_renew_delegation_token_response resp = {.error_code = token_error(rq),
                                                      .expiry_timestamp_ms = -1};
    node_request_reply(rq, write_renew, &resp);
}

void api_expire_delegation_token(struct node_request *rq)
{
    struct kw_expire_delegation_token_request req;
    API_DECODE(rq, kw_expire_delegation_token_request_read, &req);
    struct kw_expire_delegation_token_response resp = {.error_code = token_error(rq),
                                                       .expiry_timestamp_ms = -1};
    node_request_reply(rq, write_expire, &resp);
}

void api_describe_delegation_token(struct node_request *rq)
{
    struct kw_describe_delegation_token_request req;
    API_DECODE(rq, kw_describe_delegation_token_request_read, &req);
    struct kw_describe_delegation_token_response resp = {.error_code = token_error(rq)};
    node_request_reply(rq, write_describe, &resp);
}
