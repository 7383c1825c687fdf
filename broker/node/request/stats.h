#ifndef NODE_REQUEST_STATS_H
#define NODE_REQUEST_STATS_H

/* Counts of clients' connections and failed requests, for metrics. */

#include "broker/node/request/client.h"

struct node_error_count {
    int16_t api_key;
    int16_t error;
    uint64_t count;
};

struct node_client_stats {
    uint64_t connections;
    uint64_t accepted;
    const struct node_error_count *errors; /* valid until the next response */
    size_t errors_count;
};
struct node_client_stats node_client_stats(const struct node *n);

/* error is the first error code in the response. KW_NONE is not counted. */
void node_request_count_error(const struct node_request *rq, int16_t error);

#endif
