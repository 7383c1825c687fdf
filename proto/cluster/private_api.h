#ifndef KC_PRIVATE_API_H
#define KC_PRIVATE_API_H

/* Kvorum's own client APIs, whose bodies are protobuf messages. The broker and the admin command
 * handle them alike through three optional fields: `int32 timeout_ms` in a request, and
 * `int32 error` with `string message` in a response. */

#include "proto/cluster/unpack.h"

struct kc_private_api {
    int16_t key;
    const ProtobufCMessageDescriptor *request, *response;
};

/* NULL for any other key. */
const struct kc_private_api *kc_private_api_find(int16_t key);
/* The message must be the request of such an API. */
const struct kc_private_api *kc_private_api_of(const ProtobufCMessage *request);

/* If the message's type lacks the field, these return 0 or NULL. */
int32_t kc_request_timeout_ms(const ProtobufCMessage *request);
int32_t kc_response_error(const ProtobufCMessage *response);
const char *kc_response_text(const ProtobufCMessage *response);
/* Does nothing if the type lacks the field. */
void kc_request_set_timeout(ProtobufCMessage *request, int32_t timeout_ms);
/* The type must have both fields. The text is borrowed, and may be NULL. */
void kc_response_set_error(ProtobufCMessage *response, int32_t error, const char *text);

#endif
