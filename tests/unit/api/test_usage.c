/* The accounts of clients: their window, and what clients that invent ids can do to them. */
#include <stdio.h>

#include "broker/node/request/usage.h"
#include "proto/kafka/call.h"
#include "tests/unit/api/direct.h"

static struct kb_arena arena;

static void request_as(struct direct_conn *c, const char *client_id)
{
    const struct kw_metadata_request request = {0};
    struct kb_chain frame = {0};
    c->header = (struct kw_request_header){KW_API_METADATA, 9, c->header.correlation_id + 1,
                                           kw_str_of(client_id)};
    c->response = NULL;
    ck_assert_int_eq(kw_call_write(&c->header, &request, &frame), 0);
    kb_conn_send(c->conn, &frame);
    kb_chain_release(&frame);
    ck_assert_ptr_nonnull(direct_wait(c));
}

static Kvorum__ClientsResponse list(struct node *n)
{
    Kvorum__ClientsResponse response = KVORUM__CLIENTS_RESPONSE__INIT;
    kb_arena_release(&arena);
    kb_arena_init(&arena, SIZE_MAX);
    node_usage_list(n, &arena, &response);
    return response;
}

START_TEST(window__outlives_the_connections)
{
    struct node *n = direct_begin(NULL);
    for (int i = 0; i < 3; i++) {
        struct direct_conn *c = direct_open("a", SIM_SOLO_PORT);
        ck_assert(direct_advertises(c, KW_API_PRODUCE));
        request_as(c, "test");
        direct_close(c);
    }
    direct_run_for(NODE_USAGE_PERIOD_MS - 1000);
    Kvorum__ClientsResponse got = list(n);
    ck_assert_uint_eq(got.n_clients, 1);
    ck_assert_str_eq(got.clients[0]->user, "ANONYMOUS");
    ck_assert_str_eq(got.clients[0]->software, "tester/1.0");
    ck_assert_uint_eq(got.clients[0]->connections, 0);
    ck_assert_uint_eq(got.clients[0]->requests, 6);
    direct_run_for((uint64_t)2 * NODE_USAGE_PERIOD_MS);
    ck_assert_uint_eq(list(n).n_clients, 0);
    kb_arena_release(&arena);
    direct_end();
}
END_TEST

/* Many connections, because the ids must arrive within one window. */
START_TEST(table__is_bounded_and_keeps_the_totals)
{
    enum { CONNECTIONS = 200, ROUNDS = 60 };
    const struct kw_metadata_request request = {0};
    struct direct_conn *conns[CONNECTIONS];
    char id[2 * NODE_USAGE_NAME_BYTES_MAX];
    struct node *n = direct_begin(NULL);
    for (int i = 0; i < CONNECTIONS; i++)
        conns[i] = direct_open("a", SIM_SOLO_PORT);
    for (int i = 0; i < CONNECTIONS * ROUNDS; i++) {
        struct direct_conn *c = conns[i % CONNECTIONS];
        struct kb_chain frame = {0};
        (void)snprintf(id, sizeof(id), "%-400d", i);
        c->header = (struct kw_request_header){KW_API_METADATA, 9, i, kw_str_of(id)};
        c->response = NULL;
        ck_assert_int_eq(kw_call_write(&c->header, &request, &frame), 0);
        kb_conn_send(c->conn, &frame);
        kb_chain_release(&frame);
        for (int k = 0; c == conns[CONNECTIONS - 1] && k < CONNECTIONS; k++)
            ck_assert_ptr_nonnull(direct_wait(conns[k]));
    }
    Kvorum__ClientsResponse got = list(n);
    uint64_t requests = 0;
    for (size_t i = 0; i < got.n_clients; i++)
        requests += got.clients[i]->requests;
    ck_assert(got.full);
    ck_assert_uint_lt(got.n_clients, NODE_USAGE_BYTES_MAX / 2 / NODE_USAGE_NAME_BYTES_MAX);
    ck_assert_uint_lt(got.n_clients, (size_t)CONNECTIONS * ROUNDS);
    ck_assert_uint_eq(requests, (uint64_t)CONNECTIONS * ROUNDS);
    const Kvorum__ClientUsage *rest = got.clients[got.n_clients - 1];
    ck_assert(got.clients[0]->truncated && !rest->has_client_id && rest->address != NULL);
    ck_assert_uint_eq(rest->connections, CONNECTIONS);

    Kvorum__ClientSelector selector = KVORUM__CLIENT_SELECTOR__INIT;
    selector.has_client_id = true;
    node_usage_disconnect(&(struct node_request){.node = n}, &selector, false, &got);
    ck_assert_uint_eq(got.closed, 0);
    ck_assert_uint_eq(got.unidentified, CONNECTIONS);

    direct_run_for((uint64_t)3 * NODE_USAGE_PERIOD_MS);
    request_as(conns[0], "named again");
    got = list(n);
    ck_assert(!got.full && got.n_clients == 2 && got.clients[1]->has_client_id);
    kb_arena_release(&arena);
    direct_end();
}
END_TEST

UNIT_MAIN("usage", window__outlives_the_connections, table__is_bounded_and_keeps_the_totals)
