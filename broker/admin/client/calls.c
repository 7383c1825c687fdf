/* Kvorum's own requests to many addresses at once. */
#include "broker/admin/client/calls.h"

#include <errno.h>

#include "broker/admin/client/client.h"
#include "broker/admin/client/wire_private.h"

struct cli_call *cli_calls_add(struct cli_calls *set, const char *host, uint16_t port,
                               const ProtobufCMessage *request)
{
    return cli_calls_add_as(set, host, port, NULL, request);
}

bool cli_call_other_address(const struct cli_call *call, size_t index, char ret[CLI_ADDRESS_BYTES])
{
    return call->peer_->conn != NULL && cli_conn_other_address(call->peer_->conn, index, ret);
}

struct cli_call *cli_calls_add_as(struct cli_calls *set, const char *host, uint16_t port,
                                  const char *tls_name, const ProtobufCMessage *request)
{
    if (set->wire_ == NULL) {
        const struct cli_wire_options options = {.use = CLI_WIRE_PRIVATE,
                                                 .loop = &set->loop_,
                                                 .security = set->security,
                                                 .connect_timeout_ms = CLI_NODE_TIMEOUT_MS};
        cli_loop_init(&set->loop_);
        set->wire_ = cli_wire_new(&options);
    }
    struct wire_peer *p = wire_peer_add(set->wire_, WIRE_BOOTSTRAP_ID - (int32_t)set->count, host,
                                        port);
    struct cli_call *call = kb_new(struct cli_call);
    *call = (struct cli_call){.host = p->host, .port = port, .result = -EINPROGRESS, .peer_ = p};
    call->api_ = kc_private_api_of(request);
    (void)kc_pack(&call->request_, request);
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    kb_array_reserve(set->calls, set->count, set->capacity);
    set->calls[set->count++] = call;
    p->tls_name = tls_name;
    wire_peer_open(p);
    return call;
}

static void on_response(void *arg, int result, const void *response)
{
    struct cli_call *call = arg;
    const struct kb_view *body = response;
    call->result = result;
    if (result == 0)
        kb_buf_append(&call->response_, body->data, body->size);
}

static void advance(struct cli_call *call, uint64_t deadline_ms)
{
    struct wire_peer *p = call->peer_;
    if (p->conn != NULL && cli_now_ms() >= deadline_ms)
        wire_peer_close(p, -ETIMEDOUT);
    if (p->conn == NULL) {
        call->result = p->result;
    } else if (p->ready && !call->sent_) {
        const struct wire_call pending = {
            .api_key = call->api_->key, .deadline_ms = deadline_ms, .fn = on_response, .arg = call};
        struct kb_view body = kb_view_of(call->request_.data, call->request_.size);
        int r = wire_send(p, &pending, &body);
        call->result = r < 0 ? r : -EINPROGRESS;
        call->sent_ = true;
    }
}

static uint64_t deadline_of(const struct cli_calls *set, const struct cli_call *call,
                            uint64_t deadline_ms)
{
    if (set->call_timeout_ms == 0 || call->peer_->conn == NULL)
        return deadline_ms;
    const uint64_t own_ms = cli_conn_deadline_ms(call->peer_->conn, set->call_timeout_ms);
    return own_ms < deadline_ms ? own_ms : deadline_ms;
}

void cli_calls_run(struct cli_calls *set, uint64_t deadline_ms, cli_done_fn *done, void *arg)
{
    for (;;) {
        bool pending = false;
        uint64_t next_ms = deadline_ms;
        for (size_t i = 0; i < set->count; i++) {
            struct cli_call *call = set->calls[i];
            if (call->result == -EINPROGRESS)
                advance(call, deadline_of(set, call, deadline_ms));
            if (call->result == -EINPROGRESS) {
                pending = true;
                next_ms = deadline_of(set, call, next_ms);
            } else if (!call->reported_ && done != NULL) {
                call->reported_ = true;
                done(arg, call);
            }
        }
        if (!pending)
            return;
        (void)cli_loop_step(&set->loop_, next_ms);
    }
}

const void *cli_call_response(struct cli_call *call, struct kb_arena *arena)
{
    ProtobufCMessage *message = NULL;
    struct kb_view body = kb_view_of(call->response_.data, call->response_.size);
    if (call->result == 0 &&
        kc_unpack(call->api_->response, arena, body, CLI_ANSWER_BYTES_MAX, &message) < 0)
        call->result = -EPROTO;
    cli_failures_record(&(struct cli_request){CLI_ANY_NODE, call->api_->key, .result = call->result,
                                              .response = message});
    return call->result == 0 ? message : NULL;
}

const char *cli_call_tls_name(const struct cli_call *call)
{
    return call->peer_->tls_name;
}

const char *cli_call_tls_failure(const struct cli_call *call)
{
    return call->peer_->tls_failure;
}

const char *cli_calls_refusal(const struct cli_calls *set)
{
    return set->wire_ != NULL ? cli_wire_refusal(set->wire_) : NULL;
}

void cli_calls_release(struct cli_calls *set)
{
    if (set->wire_ != NULL) {
        (void)cli_wire_free(set->wire_);
        cli_loop_release(&set->loop_);
    }
    for (size_t i = 0; i < set->count; i++) {
        kb_buf_release(&set->calls[i]->request_);
        kb_buf_release(&set->calls[i]->response_);
        (void)kb_free(set->calls[i]);
    }
    (void)kb_free(set->calls);
    *set = (struct cli_calls){0};
}

const void *cli_call_once(const struct cli_args *args, const char *host, uint16_t port,
                          const ProtobufCMessage *request, int64_t timeout_ms,
                          struct kb_arena *arena, int *ret_result)
{
    struct cli_calls calls = {.security = args->security};
    struct cli_call *call = cli_calls_add(&calls, host, port, request);
    cli_calls_run(&calls, cli_now_ms() + (uint64_t)timeout_ms, NULL, NULL);
    const void *response = cli_call_response(call, arena);
    if (ret_result != NULL)
        *ret_result = call->result;
    cli_calls_release(&calls);
    return response;
}
