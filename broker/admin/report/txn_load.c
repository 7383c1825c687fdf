/* Requests to transaction coordinators. */
#include <stdlib.h>

#include "broker/admin/report/broadcast.h"
#include "broker/admin/report/txn.h"

static int by_id(const void *a, const void *b)
{
    const struct cli_listed_txn *x = a, *y = b;
    return strcmp(x->id, y->id);
}

int cli_txns_list(struct cli_client *c, struct kb_arena *arena, int64_t producer_id,
                  struct cli_listed_txn **ret, size_t *ret_count)
{
    struct kw_list_transactions_request rq;
    struct cli_broadcast b = {.things = "transactions",
                              .request = {.api_key = KW_API_LIST_TRANSACTIONS, .request = &rq}};
    size_t total = 0, count = 0;
    kw_list_transactions_request_init(&rq);
    rq.producer_id_filters = &producer_id;
    rq.producer_id_filters_count = producer_id >= 0;
    int r = cli_broadcast(c, arena, &b);
    for (size_t i = 0; i < b.count; i++) {
        const struct kw_list_transactions_response *got = b.calls[i].response;
        total += got != NULL ? (size_t)got->transaction_states_count : 0;
    }
    struct cli_listed_txn *list = kb_arena_new_array(arena, struct cli_listed_txn, total + 1);
    for (size_t i = 0; list != NULL && i < b.count; i++) {
        const struct kw_list_transactions_response *got = b.calls[i].response;
        for (int32_t k = 0; got != NULL && k < got->transaction_states_count; k++) {
            struct kw_str id = got->transaction_states[k].transactional_id;
            list[count++] =
                (struct cli_listed_txn){kb_arena_strndup(arena, id.data, (size_t)id.size),
                                        &got->transaction_states[k], b.calls[i].node_id};
        }
    }
    if (list == NULL || arena->failed) {
        cli_error("cannot list transactions: the list is too large");
        return CLI_FAILED;
    }
    qsort(list, count, sizeof(*list), by_id);
    *ret = list;
    *ret_count = count;
    return r;
}

static int call_coordinator(struct cli_client *c, struct kb_arena *arena, const char *verb,
                            const char *id, struct cli_request *r,
                            int16_t (*error_of)(const void *response))
{
    char what[320];
    int result = 0;
    do {
        r->node_id = CLI_ANY_NODE;
        result = r->result = cli_client_txn_coordinator(c, id, &r->node_id);
        if (result != 0)
            break;
        result = cli_client_call(c, arena, r, 1);
        if (result == 0)
            result = error_of != NULL ? error_of(r->response) : r->error;
    } while (result != 0 && (cli_retriable(result) || result == KW_CONCURRENT_TRANSACTIONS) &&
             cli_client_pause(c));
    if (result == KW_TRANSACTIONAL_ID_NOT_FOUND) {
        cli_error("transactional id \"%s\" does not exist (TRANSACTIONAL_ID_NOT_FOUND). List: "
                  "kvorum txn ls",
                  id);
        return CLI_NOT_FOUND;
    }
    (void)snprintf(what, sizeof(what), "cannot %s the transaction of \"%s\"", verb, id);
    if (result > 0 || result == KW_UNKNOWN_SERVER_ERROR)
        return cli_kafka_fail(what, (int16_t)result, kw_str_null());
    return result < 0 ? cli_client_fail(c, what, r) : CLI_OK;
}

static int16_t describe_error(const void *response)
{
    const struct kw_describe_transactions_response *rs = response;
    if (rs->transaction_states_count != 1)
        return KW_UNKNOWN_SERVER_ERROR;
    return rs->transaction_states[0].error_code;
}

int cli_txn_load(struct cli_client *c, struct kb_arena *arena, const char *id, struct cli_txn *ret)
{
    struct kw_str name = kw_str_of(id);
    struct kw_describe_transactions_request rq = {.transactional_ids = &name,
                                                  .transactional_ids_count = 1};
    struct cli_request call = {.api_key = KW_API_DESCRIBE_TRANSACTIONS, .request = &rq};
    int r = call_coordinator(c, arena, "describe", id, &call, describe_error);
    const struct kw_describe_transactions_response *rs = call.response;
    if (r != CLI_OK || rs == NULL)
        return r != CLI_OK ? r : CLI_FAILED;
    *ret = (struct cli_txn){rs->transaction_states, call.node_id};
    return CLI_OK;
}

int cli_txn_fence(struct cli_client *c, struct kb_arena *arena, const char *id, int32_t timeout_ms)
{
    struct kw_init_producer_id_request rq;
    struct cli_request call = {.api_key = KW_API_INIT_PRODUCER_ID, .request = &rq};
    kw_init_producer_id_request_init(&rq);
    rq.transactional_id = kw_str_of(id);
    rq.transaction_timeout_ms = timeout_ms;
    return call_coordinator(c, arena, "abort", id, &call, NULL);
}
