#include "broker/admin/report/clients.h"
#include "proto/kafka/error.h"

static const char *keep(struct cli_client_nodes *nodes, const char *text)
{
    return text != NULL ? kb_arena_strndup(&nodes->arena, text, strlen(text)) : NULL;
}

static void add_responder(struct cli_client_nodes *nodes, const struct cli_cluster *c,
                          const struct cli_response *r)
{
    struct cli_client_node *n = &nodes->list[nodes->count++];
    n->id = r->status->node_id;
    n->host = keep(nodes, r->host);
    n->port = r->port;
    n->tls_name = keep(nodes, cli_call_tls_name(c->calls_.calls[r->order]));
    nodes->denied |= r->status->denied != NULL;
    if (r->status->denied != NULL)
        n->obstacle = kb_arena_printf(&nodes->arena, "refuses (%s)", r->status->denied);
}

void cli_client_nodes_of(const struct cli_args *args, const struct cli_cluster *c,
                         struct cli_client_nodes *ret)
{
    *ret = (struct cli_client_nodes){
        .args = args,
        .list = kb_new_array(struct cli_client_node, c->responses_count + c->nodes_count)};
    kb_arena_init(&ret->arena, CLI_ANSWER_BYTES_MAX);
    for (size_t i = 0; i < c->responses_count; i++) {
        if (c->responses[i].shown)
            add_responder(ret, c, &c->responses[i]);
    }
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (n->id >= 0 && n->status == NULL && !n->controller_only)
            ret->list[ret->count++] = (struct cli_client_node){.id = n->id,
                                                               .obstacle = "does not respond"};
    }
}

/* The connections of the gathering close before the nodes count theirs. */
int cli_client_nodes_find(const struct cli_args *args, struct cli_client_nodes *ret)
{
    struct cli_cluster c = {0};
    int r = cli_cluster_await(args, false, cli_now_ms() + (uint64_t)args->timeout_ms, &c);
    *ret = (struct cli_client_nodes){.args = args};
    if (r == CLI_OK)
        cli_client_nodes_of(args, &c, ret);
    cli_cluster_release(&c);
    return r;
}

void cli_client_nodes_release(struct cli_client_nodes *nodes)
{
    nodes->list = kb_free(nodes->list);
    nodes->count = 0;
    kb_arena_release(&nodes->arena);
}

static void take_response(struct cli_client_nodes *nodes, struct cli_call *call)
{
    CLI_GAPS_EXCUSED; /* the node has the failure */
    struct cli_client_node *n = &nodes->list[call->tag];
    const Kvorum__ClientsResponse *got = cli_call_response(call, &nodes->arena);
    if (got == NULL) {
        n->failure = "does not respond";
    } else if (got->error != KW_NONE) {
        nodes->denied |= got->error == KW_CLUSTER_AUTHORIZATION_FAILED;
        const char *text = kb_arena_printf(
            &nodes->arena, "refuses (%s)",
            got->message != NULL ? got->message : kw_error_name((int16_t)got->error));
        n->failure = text != NULL ? text : "refuses";
    } else {
        n->response = got;
    }
}

void cli_client_nodes_ask(struct cli_client_nodes *nodes, const Kvorum__ClientsRequest *request,
                          int64_t timeout_ms)
{
    struct cli_calls calls = {.security = nodes->args->security};
    for (size_t i = 0; i < nodes->count; i++) {
        struct cli_client_node *n = &nodes->list[i];
        n->response = NULL;
        n->failure = n->obstacle;
        if (n->obstacle == NULL)
            cli_calls_add_as(&calls, n->host, n->port, n->tls_name, &request->base)->tag = i;
    }
    cli_calls_run(&calls, cli_now_ms() + (uint64_t)timeout_ms, NULL, NULL);
    for (size_t i = 0; i < calls.count; i++)
        take_response(nodes, calls.calls[i]);
    cli_calls_release(&calls);
}

json_t *cli_client_nodes_failures(const struct cli_client_nodes *nodes, const char *consequence)
{
    json_t *list = json_array();
    for (size_t i = 0; i < nodes->count; i++) {
        struct kb_buf text = {0};
        if (nodes->list[i].failure != NULL)
            kb_buf_printf(&text, "node %d %s, so %s", nodes->list[i].id, nodes->list[i].failure,
                          consequence);
        cli_sentence_add(list, &text);
    }
    return list;
}

int cli_client_nodes_check(const struct cli_client_nodes *nodes, const char *consequence)
{
    json_auto_t *list = cli_client_nodes_failures(nodes, consequence);
    size_t count = json_array_size(list);
    for (size_t i = 0; i < count; i++)
        cli_error("%s", json_string_value(json_array_get(list, i)));
    return count == 0 ? CLI_OK : nodes->denied ? CLI_UNAUTHORIZED : CLI_FAILED;
}

uint64_t cli_clients_disconnect(struct cli_client_nodes *nodes, Kvorum__ClientSelector selector,
                                bool dry_run, uint64_t *ret_unidentified)
{
    Kvorum__ClientsRequest request = KVORUM__CLIENTS_REQUEST__INIT;
    uint64_t closed = 0;
    request.disconnect = &selector;
    request.has_dry_run = request.dry_run = dry_run;
    cli_client_nodes_ask(nodes, &request, nodes->args->timeout_ms);
    *ret_unidentified = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        const Kvorum__ClientsResponse *got = nodes->list[i].response;
        closed += got != NULL ? got->closed : 0;
        *ret_unidentified += got != NULL ? got->unidentified : 0;
    }
    return closed;
}
