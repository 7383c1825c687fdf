#include "broker/node/request/stats.h"

#include "broker/node/request/private.h"

struct node_client_stats node_client_stats(const struct node *n)
{
    const struct node_client_table *t = n->clients;
    if (t == NULL)
        return (struct node_client_stats){0};
    return (struct node_client_stats){.connections = node_admission_connections(t->admission),
                                      .accepted = t->accepted,
                                      .errors = (const void *)t->errors.data,
                                      .errors_count = t->errors.size /
                                                      sizeof(struct node_error_count)};
}

/* The list stays short, because each API has only a few errors. */
void node_request_count_error(const struct node_request *rq, int16_t error)
{
    struct node_client_table *t = rq->node->clients;
    if (error == KW_NONE || t == NULL)
        return;
    const struct node_error_count first = {rq->header.api_key, error, 1};
    struct node_error_count *all = (void *)t->errors.data;
    for (size_t i = 0; i < t->errors.size / sizeof(first); i++) {
        if (all[i].api_key == first.api_key && all[i].error == error) {
            all[i].count++;
            return;
        }
    }
    kb_buf_append(&t->errors, &first, sizeof(first));
}
