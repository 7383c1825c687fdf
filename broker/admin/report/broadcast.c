#include "broker/admin/report/broadcast.h"

#include <errno.h>

enum { DEAD_WAIT_MS = 2000 }; /* until the controller has fenced a dead broker */

/* 0, a negative errno or a Kafka error. */
static int call_all(struct cli_client *c, struct kb_arena *arena, struct cli_broadcast *b,
                    struct cli_request *ret_failed)
{
    size_t brokers = (size_t)c->metadata->brokers_count;
    b->calls = kb_arena_new_array(arena, struct cli_request, brokers);
    if (b->calls == NULL)
        return ret_failed->result = -ENOMEM;
    b->count = brokers;
    for (size_t i = 0; i < brokers; i++) {
        b->calls[i] = b->request;
        b->calls[i].node_id = c->metadata->brokers[i].node_id;
    }
    int result = cli_client_call(c, arena, b->calls, brokers);
    for (size_t i = 0; i < brokers; i++) {
        int one = b->calls[i].result < 0 ? b->calls[i].result : b->calls[i].error;
        if (one != 0) {
            *ret_failed = b->calls[i];
            result = one;
        }
    }
    return result;
}

int cli_broadcast(struct cli_client *c, struct kb_arena *arena, struct cli_broadcast *b)
{
    struct cli_request failed = {.node_id = CLI_ANY_NODE, .api_key = b->request.api_key};
    uint64_t began_ms = cli_now_ms();
    char what[64];
    int result = 0;
    (void)snprintf(what, sizeof(what), "cannot list %s", b->things);
    do {
        b->count = 0;
        int refreshed = cli_refresh_for(c, what, NULL, 0);
        if (refreshed != CLI_OK)
            return refreshed;
        result = call_all(c, arena, b, &failed);
    } while (result != 0 && cli_retriable(result) &&
             (result > 0 || cli_now_ms() < began_ms + DEAD_WAIT_MS) && cli_client_pause(c));
    (void)snprintf(what, sizeof(what), "cannot list all %s", b->things);
    if (result > 0)
        return cli_kafka_fail(what, (int16_t)result, kw_str_null());
    return result < 0 ? cli_client_fail(c, what, &failed) : CLI_OK;
}
