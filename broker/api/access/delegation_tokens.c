/* Kvorum issues no delegation tokens. It responds like a Kafka broker that has no
 * delegation.token.secret.key. Such a broker advertises these APIs too, and clients that infer the
 * broker's version from its APIs take one without them for Kafka 1.0. */
#include "broker/api/access/delegation_tokens.h"

#include "broker/api/internal.h"

static int16_t token_error(const struct node_request *rq)
{
    bool anonymous = strcmp(rq->principal, NODE_PRINCIPAL_ANONYMOUS) == 0;
    return anonymous ? KW_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED : KW_DELEGATION_TOKEN_AUTH_DISABLED;
}

void api_create_delegation_token(struct node_request *rq)
{
    struct kw_create_delegation_token_response resp;
    kw_create_delegation_token_response_init(&resp);
    resp.error_code = token_error(rq);
    resp.issue_timestamp_ms = resp.expiry_timestamp_ms = resp.max_timestamp_ms = -1;
    node_request_respond(rq, &resp);
}

void api_renew_delegation_token(struct node_request *rq)
{
    struct kw_renew_delegation_token_response resp = {.error_code = token_error(rq),
                                                      .expiry_timestamp_ms = -1};
    node_request_respond(rq, &resp);
}

void api_expire_delegation_token(struct node_request *rq)
{
    struct kw_expire_delegation_token_response resp = {.error_code = token_error(rq),
                                                       .expiry_timestamp_ms = -1};
    node_request_respond(rq, &resp);
}

void api_describe_delegation_token(struct node_request *rq)
{
    struct kw_describe_delegation_token_response resp = {.error_code = token_error(rq)};
    node_request_respond(rq, &resp);
}
