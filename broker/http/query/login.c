/* The visitor's credentials, which the serving broker checks like any client's. */
#include "broker/admin/client/calls.h"
#include "broker/admin/client/security.h"
#include "broker/http/query/private.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"
#include "proto/sasl/server.h"

/* The brokers then apply host ACLs to the browser's address instead of this node's. */
static void introduce(const json_t *visitor, struct cli_security *security)
{
    Kvorum__StatusRequest request = KVORUM__STATUS_REQUEST__INIT;
    Kvorum__StatusVisitor v = KVORUM__STATUS_VISITOR__INIT;
    KC_SET(&v, node_id, (int32_t)json_integer_value(json_object_get(visitor, "node_id")));
    v.host = kc_str(http_param(visitor, "host"));
    v.signature = kc_str(http_param(visitor, "signature"));
    request.visitor = &v;
    uint8_t *bytes = kb_alloc(protobuf_c_message_get_packed_size(&request.base));
    cli_security_set_introduction(security,
                                  kb_view_of(bytes, protobuf_c_message_pack(&request.base, bytes)));
    (void)kb_free(bytes);
}

/* Brokers accept an ID token only with the node's signature, which the registry does not add. In
 * the SASL message, extensions follow the token (RFC 7628, 3.1). */
static void set_console_token(const json_t *visitor, const char *token,
                              struct cli_security *security)
{
    char *text = kb_asprintf("%s\1" KS_CONSOLE_EXTENSION "%lld,%s,%s", token,
                             cli_json_number(visitor, "node_id"),
                             cli_json_text(visitor, "signature"), cli_json_text(visitor, "host"));
    cli_security_set(security, "sasl.oauthbearer.token", text);
    (void)kb_free(text);
}

int http_security_of(const json_t *request, struct cli_security *ret)
{
    const json_t *login = json_object_get(request, "login");
    const char *token = http_param(login, "token");
    const char *mechanism = http_param(json_object_get(request, "params"), "mechanism");
    json_t *client = json_object_get(request, "client");
    for (void *at = json_object_iter(client); at != NULL; at = json_object_iter_next(client, at)) {
        if (cli_security_owns(json_object_iter_key(at)))
            cli_security_set(ret, json_object_iter_key(at),
                             json_string_value(json_object_iter_value(at)));
    }
    /* The query would run with the tickets of the broker's own account. */
    if (mechanism != NULL && strcasecmp(mechanism, "GSSAPI") == 0) {
        cli_error("the console cannot log in with Kerberos. Use a password or a token");
        return CLI_USAGE;
    }
    if (login != NULL) {
        cli_security_set(ret, "sasl.mechanism", token != NULL ? "OAUTHBEARER" : mechanism);
        cli_security_set(ret, "sasl.username", http_param(login, "user"));
        cli_security_set(ret, "sasl.password", http_param(login, "password"));
        cli_security_set(ret, "sasl.oauthbearer.token", token);
    }
    if (token != NULL && json_is_true(json_object_get(request, "id_tokens")))
        set_console_token(json_object_get(request, "visitor"), token, ret);
    introduce(json_object_get(request, "visitor"), ret);
    char *why = cli_security_finish(ret);
    if (why == NULL)
        return CLI_OK;
    cli_error("%s", why);
    (void)kb_free(why);
    return CLI_USAGE;
}

int http_local_status(const struct cli_args *args, const Kvorum__StatusRequest *request,
                      struct kb_arena *arena, const Kvorum__StatusResponse **ret)
{
    struct cli_calls calls = {.security = args->security};
    char *host = NULL;
    uint16_t port = 0;
    int code = CLI_OK;
    if (cli_address_parse(args->bootstrap, strlen(args->bootstrap), &host, &port) < 0)
        return cli_bootstrap_fail(args->bootstrap);
    struct cli_call *call = cli_calls_add(&calls, host, port, &request->base);
    cli_calls_run(&calls, cli_now_ms() + (uint64_t)args->timeout_ms, NULL, NULL);
    *ret = cli_call_response(call, arena);
    if (cli_calls_refusal(&calls) != NULL) {
        code = cli_refusal_fail(cli_calls_refusal(&calls));
    } else if (*ret == NULL) {
        cli_error("cannot reach this node's broker at %s: %s", args->bootstrap,
                  cli_result_text(call->result));
        code = CLI_NO_NODE;
    }
    cli_calls_release(&calls);
    (void)kb_free(host);
    return code;
}

/* A status request gets a response without rights and without a quorum. */
int http_check_login(const struct cli_args *args)
{
    const Kvorum__StatusRequest request = KVORUM__STATUS_REQUEST__INIT;
    const Kvorum__StatusResponse *response = NULL;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    if (!cli_security_has_sasl(args->security))
        return CLI_OK;
    return http_local_status(args, &request, &arena, &response);
}

int http_query_login(const struct cli_args *args, const json_t *params)
{
    /* Like every query, this runs after http_check_login. */
    cli_json_print(args,
                   json_pack("{s:b}", "authenticated", cli_security_has_sasl(args->security)));
    return CLI_OK;
}
