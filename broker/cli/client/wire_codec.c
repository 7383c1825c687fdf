/* Request and response frames. */
#include <errno.h>

#include "broker/cli/client/wire_private.h"
#include "proto/base/assert.h"
#include "proto/kafka/messages_table.h"

static bool is_private(const struct wire_call *call)
{
    return call->api_key >= KW_API_KVORUM_STATUS;
}

static const struct kw_message *message_of(int16_t api_key, enum kw_message_kind kind)
{
    size_t count = 0;
    const struct kw_message *table = kw_message_table(&count);
    for (size_t i = 0; i < count; i++) {
        if (table[i].api_key == api_key && table[i].kind == kind)
            return &table[i];
    }
    KB_UNREACHABLE();
}

int wire_encode(const struct wire_call *call, const char *client_id, const void *request,
                struct kb_chain *ret)
{
    struct kw_writer writer;
    struct kw_request_header header = {.api_key = call->api_key,
                                       .api_version = call->version,
                                       .correlation_id = call->correlation_id,
                                       .client_id = kw_str_of(client_id)};
    kw_writer_init(&writer, ret);
    kw_frame_begin(&writer);
    kw_request_header_write(&writer, &header);
    if (is_private(call)) {
        const struct kb_view *body = request;
        kw_put_raw(&writer, body->data, body->size);
    } else {
        message_of(call->api_key, KW_MESSAGE_REQUEST)->write(&writer, call->version, request);
    }
    kw_frame_end(&writer);
    return kw_writer_finish(&writer) < 0 ? -EPROTONOSUPPORT : 0;
}

int wire_decode(const struct wire_call *call, struct kb_view frame, struct kb_arena *arena,
                void **ret_response)
{
    struct kw_reader rd;
    int32_t correlation_id = -1;
    kw_reader_init(&rd, frame.data, frame.size);
    if (kw_response_header_read(&rd, call->api_key, call->version, &correlation_id) < 0 ||
        correlation_id != call->correlation_id)
        return -EPROTO;
    if (is_private(call)) {
        struct kb_view *body = kb_arena_new(arena, struct kb_view);
        if (body == NULL)
            return -ENOMEM;
        *body = kb_view_of(frame.data + sizeof(correlation_id),
                           frame.size - sizeof(correlation_id));
        *ret_response = body;
        return 0;
    }
    const struct kw_message *m = message_of(call->api_key, KW_MESSAGE_RESPONSE);
    void *response = kb_arena_alloc(arena, m->size);
    if (response == NULL)
        return -ENOMEM;
    m->init(response);
    if (m->read(&rd, call->version, arena, response) < 0)
        return arena->failed ? -ENOMEM : -EPROTO;
    *ret_response = response;
    return 0;
}
