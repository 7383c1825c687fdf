#include "broker/api/clients.h"

#include "broker/api/private_api.h"
#include "broker/node/request/audit.h"
#include "broker/node/request/usage.h"

static void audit(const struct node_request *rq, const Kvorum__ClientSelector *s, uint32_t closed)
{
    struct kb_buf text = {0};
    if (s->user != NULL)
        kb_buf_printf(&text, " target_user=%s", KB_QUOTE(s->user));
    if (s->has_client_id)
        kb_buf_printf(&text, " target_client_id=%s",
                      KB_QUOTE_BYTES((const char *)s->client_id.data, s->client_id.len));
    if (s->address != NULL)
        kb_buf_printf(&text, " target_host=%s", KB_QUOTE(s->address));
    node_audit(rq, "disconnect_clients", "connections=%u%.*s", closed, (int)text.size,
               (const char *)text.data);
    kb_buf_release(&text);
}

static void disconnect(struct node_request *rq, const Kvorum__ClientsRequest *request)
{
    const Kvorum__ClientSelector *s = request->disconnect;
    Kvorum__ClientsResponse response = KVORUM__CLIENTS_RESPONSE__INIT;
    if (!api_private_admit(rq, KW_ACL_ALTER, "Closing connections"))
        return;
    if (s->user == NULL && !s->has_client_id && s->address == NULL) {
        api_private_fail(rq, KW_INVALID_REQUEST, "Name a user, a client id or an address.");
        return;
    }
    node_usage_disconnect(rq, s, request->dry_run, &response);
    if (!request->dry_run && response.closed > 0)
        audit(rq, s, response.closed);
    node_request_respond(rq, &response);
}

void api_clients(struct node_request *rq)
{
    const Kvorum__ClientsRequest *request = rq->message;
    Kvorum__ClientsResponse response = KVORUM__CLIENTS_RESPONSE__INIT;
    if (request->disconnect != NULL) {
        disconnect(rq, request);
        return;
    }
    node_usage_list(rq->node, &rq->arena, &response);
    if (rq->arena.failed)
        node_request_reject_no_memory(rq);
    else
        node_request_respond(rq, &response);
}
