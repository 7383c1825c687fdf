/* One Kafka request: its header, its decoding, dispatch by the API table, and its response. */
#include <stdio.h>

#include "broker/node/controller/controller.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/request/authorize.h"
#include "broker/node/request/private.h"
#include "broker/node/request/quota.h"
#include "broker/node/request/readiness.h"
#include "broker/node/request/stats.h"
#include "broker/node/request/postpone.h"
#include "broker/node/request/usage.h"
#include "proto/base/quote.h"
#include "proto/cluster/private_api.h"
#include "proto/kafka/messages_table.h"

enum { REQUEST_ARENA_BYTES = 64 << 20 }; /* and an eighth of the memory limit */

struct node_forwarded_answer {
    node_forwarded_fn *fn;
    void *arg;
};

/* Whoever forwarded it hears of its end, with a frame or without. */
static void answer_forwarder(struct node_request *rq, struct kb_chain *frame, bool rejected)
{
    struct node_forwarded_answer *f = rq->forward_;
    if (f == NULL)
        return;
    rq->forward_ = NULL;
    f->fn(f->arg, frame, rejected, frame != NULL ? rq->commit_index : 0);
    (void)kb_free(f);
}

void node_request_free(struct node_request *rq)
{
    LIST_REMOVE(rq, entries_);
    node_hold_remove(&rq->hold_);
    if (rq->arena.failed && !rq->node->freeing)
        node_limit_hit(rq->node, NODE_LIMIT_SINGLE_REQUEST_MEMORY, rq->arena.limit_bytes,
                       rq->client_host);
    answer_forwarder(rq, NULL, false);
    node_pipeline_remove(rq);
    (void)kb_block_unref(rq->frame);
    (void)kb_block_unref(rq->principal_);
    kb_arena_release(&rq->arena);
    (void)kb_free(rq);
}

/* A forwarded request counts at the broker that the client sent it to. */
static void record_time(const struct node_request *rq)
{
    struct node *n = rq->node;
    if (rq->client != NULL && rq->header.api_key >= 0 && rq->header.api_key < NODE_TIMED_APIS)
        kb_histogram_add(&n->counters.request_times[rq->header.api_key],
                         kb_env_now_us(n->env) - rq->received_us);
}

void node_request_send(struct node_request *rq, struct kb_chain *frame)
{
    record_time(rq);
    node_usage_note_response(rq);
    answer_forwarder(rq, frame, false);
    node_pipeline_finish(rq, frame, false);
    kb_chain_release(frame);
}

void node_request_reply(struct node_request *rq, node_body_write_fn *encode, const void *body)
{
    struct kb_slice slices[1];
    struct kb_chain frame = KB_CHAIN_IN(slices);
    struct kw_writer w;
    node_quota_respond(rq, encode, body);
    kw_writer_init(&w, &frame);
    w.throttle_time_ms = rq->throttle_ms;
    kw_frame_begin(&w);
    kw_response_header_write(&w, rq->header.api_key, rq->header.api_version,
                             rq->header.correlation_id);
    encode(&w, rq->header.api_version, body);
    kw_frame_end(&w);
    node_request_count_error(rq, w.first_error_code);
    int r = kw_writer_finish(&w);
    if (r < 0) {
        kb_log_error("client", "event=answer_not_encodable api=%d version=%d error=%s",
                     rq->header.api_key, rq->header.api_version, kb_err_name(r));
        node_request_reject(rq, "the response cannot be encoded");
        return;
    }
    node_request_send(rq, &frame);
}

static void write_protobuf(struct kw_writer *w, int16_t version, const void *body)
{
    struct kb_buf bytes = {0};
    (void)kc_pack(&bytes, body);
    kw_put_raw(w, bytes.data, bytes.size);
    kb_buf_release(&bytes);
}

void node_request_respond(struct node_request *rq, const void *body)
{
    const struct kw_message *type = kw_message_of(rq->header.api_key, KW_MESSAGE_RESPONSE);
    KB_ASSERT(type != NULL || rq->header.api_key >= KW_API_KVORUM_STATUS);
    node_request_reply(rq, type != NULL ? type->write : write_protobuf, body);
}

void node_request_done(struct node_request *rq)
{
    record_time(rq);
    node_pipeline_finish(rq, NULL, false);
}

void node_request_reject(struct node_request *rq, const char *why)
{
    struct node *n = rq->node;
    n->counters.requests_rejected++;
    kb_log_rate_warn(&n->clients->rate, node_now(n), "client",
                     "event=request_rejected host=%s api=%d version=%d why=\"%s\" client_id=%s",
                     rq->client_host, rq->header.api_key, rq->header.api_version, why,
                     KB_QUOTE_BYTES(rq->header.client_id.data, rq->header.client_id.size));
    answer_forwarder(rq, NULL, true);
    node_pipeline_finish(rq, NULL, true);
}

void node_request_reject_no_memory(struct node_request *rq)
{
    node_request_reject(rq, rq->node->config.memory_max_bytes / 8 < REQUEST_ARENA_BYTES
                                ? "the request needs too much memory. Name fewer topics, groups or "
                                  "partitions in each request, or raise kvorum.memory.max.bytes"
                                : "the request needs more than 64 MiB. Name fewer topics, groups "
                                  "or partitions in each request");
}

/* A login reads its own messages, because a token may come without a Kafka header. */
static const struct kw_message *request_type(const struct kw_request_header *h)
{
    const struct kw_message *type = kw_message_of(h->api_key, KW_MESSAGE_REQUEST);
    if (type == NULL || h->api_key == KW_API_SASL_HANDSHAKE ||
        h->api_key == KW_API_SASL_AUTHENTICATE)
        return NULL;
    return h->api_version >= type->version_min && h->api_version <= type->version_max ? type : NULL;
}

bool node_request_decode(struct node_request *rq)
{
    const struct kw_message *type = request_type(&rq->header);
    const struct kc_private_api *own = kc_private_api_find(rq->header.api_key);
    int r = 0;
    if (own != NULL) {
        ProtobufCMessage *message = NULL;
        r = kc_unpack(own->request, &rq->arena, rq->body, KC_FRAME_BYTES_MAX, &message);
        rq->message = message;
    } else if (type != NULL) {
        struct kw_reader rd;
        kw_reader_init(&rd, rq->body.data, rq->body.size);
        rq->message = kb_arena_alloc(&rq->arena, type->size);
        r = rq->message != NULL ? type->read(&rd, rq->header.api_version, &rq->arena, rq->message)
                                : -KB_ENOMEM;
    }
    if (r == 0)
        return true;
    if (rq->arena.failed)
        node_request_reject_no_memory(rq);
    else
        node_request_reject(rq, "malformed body");
    return false;
}

static void clear_arena(struct node_request *rq)
{
    node_request_detach(rq);
    kb_arena_reset(&rq->arena);
    rq->message = NULL;
}

void node_request_fail(struct node_request *rq, int error, const char *text)
{
    const struct node_api *api = rq->api_;
    clear_arena(rq);
    if (api->fail == NULL)
        node_request_reject(rq, text);
    else if (node_request_decode(rq))
        api->fail(rq, error, text);
}

const struct node_api *node_api_find(const struct node *n, int16_t key)
{
    for (size_t i = 0; i < n->config.apis_count; i++) {
        if (n->config.apis[i].key == key)
            return &n->config.apis[i];
    }
    return NULL;
}

void node_request_retry_later(struct node_request *rq)
{
    clear_arena(rq); /* only the frame travels */
    if (rq->forward_ == NULL)
        node_forward_start(rq);
    else
        /* The request was forwarded to this node, and its sender looks for the controller
         * itself. */
        node_request_free(rq);
}

static void reject_version(struct node_request *rq, const struct node_api *api)
{
    const struct kw_api *known = kw_api_find(api->key);
    char why[192];
    (void)snprintf(why, sizeof(why), "unsupported version: %s needs version %d to %d%s",
                   known != NULL ? known->name : "this API", api->version_min, api->version_max,
                   rq->header.api_version < api->version_min
                       ? "; upgrade the client, or configure it for a newer Kafka version"
                       : "");
    node_request_reject(rq, why);
}

static void serve(struct node_request *rq)
{
    if (node_request_decode(rq))
        rq->api_->handle(rq);
}

/* Of a request that belongs to the active controller. */
static void serve_command(struct node_request *rq)
{
    const struct node_api *api = rq->api_;
    if (!node_request_decode(rq))
        return;
    if (api->timeout_ms != NULL)
        rq->timeout_ms_ = api->timeout_ms(rq);
    if (api->handle_locally != NULL && rq->forward_ == NULL && !rq->checked_locally &&
        api->handle_locally(rq))
        return;
    if (!node_quorum_is_leader(rq->node))
        node_request_retry_later(rq);
    else
        api->handle(rq);
}

void node_request_dispatch(struct node_request *rq)
{
    struct node *n = rq->node;
    const struct node_api *api = node_api_find(n, rq->header.api_key);
    rq->api_ = api;
    clear_arena(rq); /* of a former try */
    if (api == NULL) {
        node_request_reject(rq, rq->header.api_key < 0 ? "malformed request header"
                                                       : "unknown api key");
        return;
    }
    if (node_request_is_to_controller(rq) && !node_controller_listener_serves(api->key)) {
        node_request_reject(
            rq, "a controller listener serves only admin requests; connect to a broker");
        return;
    }
    bool listed = rq->header.api_version >= api->version_min &&
                  rq->header.api_version <= api->version_max;
    if (!listed && api->key != KW_API_API_VERSIONS) {
        reject_version(rq, api);
        return;
    }
    if (api->forward && rq->body.size > NODE_COMMAND_BYTES_MAX) {
        node_limit_hit(n, NODE_LIMIT_ADMIN_REQUEST_SIZE, NODE_COMMAND_BYTES_MAX, rq->client_host);
        node_request_reject(
            rq, "the request is too large for the controller. Send several smaller requests");
        return;
    }
    if (!node_request_awaits_readiness(rq) && !node_request_must_wait(rq) &&
        node_request_admit(rq, api))
        node_quota_run(rq, api->forward ? serve_command : serve);
}

struct node_request *node_request_new(struct node *n, struct kb_block *frame, struct kb_view bytes,
                                      const char *host, const char *listener)
{
    struct node_request *rq = kb_new(struct node_request);
    struct kw_reader rd;
    rq->node = n;
    LIST_INSERT_HEAD(&n->requests, rq, entries_);
    rq->frame = kb_block_ref(frame);
    rq->listener_name = listener;
    rq->principal = NODE_PRINCIPAL_ANONYMOUS;
    rq->received_us = kb_env_now_us(n->env);
    if (host != NULL) /* the terminator is there */
        memcpy(rq->client_host, host, strnlen(host, sizeof(rq->client_host) - 1));
    uint64_t arena_bytes = n->config.memory_max_bytes / 8;
    kb_arena_init(&rq->arena,
                  arena_bytes < REQUEST_ARENA_BYTES ? (size_t)arena_bytes : REQUEST_ARENA_BYTES);
    kb_flow_charge_arena(&n->flow, &rq->arena);
    kw_reader_init(&rd, bytes.data, bytes.size);
    if (kw_request_header_read(&rd, &rq->header) < 0)
        rq->header.api_key = -1;
    rq->body = kb_view_of(rd.next, kw_reader_left(&rd));
    n->counters.requests++;
    return rq;
}

struct kb_block *node_principal_new(const char *principal, const char *roles)
{
    struct kb_buf text = {0};
    kb_buf_append(&text, principal, strlen(principal) + 1);
    if (roles != NULL)
        kb_buf_append(&text, roles, strlen(roles) + 1);
    struct kb_block *block = kb_block_copy(text.data, text.size);
    kb_buf_release(&text);
    return block;
}

void node_request_set_principal(struct node_request *rq, struct kb_block *principal)
{
    rq->principal_ = principal;
    rq->principal = (const char *)principal->data;
    size_t size = strlen(rq->principal) + 1;
    rq->roles = size < principal->size ? rq->principal + size : NULL;
}

void node_clients_forwarded(struct node *n, struct kb_block *frame, struct kb_view body,
                            const Kvorum__ForwardRequest *origin, node_forwarded_fn *fn, void *arg)
{
    const char *listener = origin->listener;
    const char *principal = origin->principal != NULL ? origin->principal : "";
    struct node_forwarded_answer *f = kb_new(struct node_forwarded_answer);
    const char *name = NULL;
    f->fn = fn;
    f->arg = arg;
    for (size_t i = 0; i < n->config.listeners_count; i++) {
        if (listener != NULL && strcmp(n->config.listeners[i].name, listener) == 0)
            name = n->config.listeners[i].name;
    }
    struct node_request *rq = node_request_new(n, frame, body, origin->client_host, name);
    const struct node_api *api = node_api_find(n, rq->header.api_key);
    rq->forward_ = f;
    rq->first_attempt_index = origin->first_attempt_index;
    rq->acl_mode = origin->acl_mode < NODE_ACL_DENY_BY_DEFAULT
                       ? (enum node_acl_mode)origin->acl_mode
                       : NODE_ACL_DENY_BY_DEFAULT;
    node_request_set_principal(rq, node_principal_new(principal, origin->roles));
    bool is_lookup = rq->header.api_key == KW_API_KVORUM_REGISTRY &&
                     node_image_is(n, NODE_IMAGE_JOINED);
    if (api == NULL || !(api->forward || is_lookup))
        node_request_reject(rq, "the controller does not handle this request");
    else
        node_request_dispatch(rq);
}
