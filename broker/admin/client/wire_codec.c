/* Request and response frames. */
#include <errno.h>

#include "broker/admin/client/wire_private.h"
#include "proto/kafka/call.h"

static struct kw_request_header header_of(const struct wire_call *call, const char *client_id)
{
    return (struct kw_request_header){.api_key = call->api_key,
                                      .api_version = call->version,
                                      .correlation_id = call->correlation_id,
                                      .client_id = kw_str_of(client_id)};
}

int wire_encode(const struct wire_call *call, const char *client_id, const void *request,
                struct kb_chain *ret)
{
    const struct kw_request_header header = header_of(call, client_id);
    return kw_call_write(&header, request, ret) < 0 ? -EPROTONOSUPPORT : 0;
}

int wire_decode(const struct wire_call *call, struct kb_view frame, struct kb_arena *arena,
                void **ret_response)
{
    const struct kw_request_header header = header_of(call, NULL);
    int r = kw_call_read(&header, frame, arena, ret_response);
    if (r == -KB_ENOMEM)
        return -ENOMEM;
    return r < 0 ? -EPROTO : 0;
}
