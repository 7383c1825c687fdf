#ifndef CLI_CLIENTS_H
#define CLI_CLIENTS_H

/* The clients of all nodes, for `kvorum client`, `top`, `user rm` and the console. */

#include "broker/admin/report/cluster.h"
#include "proto/cluster/clients.pb-c.h"

/* ---- clients_ask.c: one request to every node ---- */

struct cli_client_node {
    int32_t id;
    const char *host, *tls_name;
    uint16_t port;
    const char *obstacle; /* why it cannot be asked, after "node N "; or NULL */
    /* Of the last request: one of these two is set. */
    const char *failure;
    const Kvorum__ClientsResponse *response;
};
/* Also fenced brokers, which keep their connections. Everything lives in the arena. */
struct cli_client_nodes {
    const struct cli_args *args;
    struct cli_client_node *list;
    size_t count;
    bool denied; /* a node has refused this user */
    struct kb_arena arena;
};

/* From a cluster that was gathered. It borrows only args. Release *ret afterwards. */
void cli_client_nodes_of(const struct cli_args *args, const struct cli_cluster *c,
                         struct cli_client_nodes *ret);
/* Gathers the cluster too. Prints errors and returns an exit code; release *ret in any case. */
int cli_client_nodes_find(const struct cli_args *args, struct cli_client_nodes *ret);
void cli_client_nodes_release(struct cli_client_nodes *nodes);
/* Sends the request to all at once, and waits for at most timeout_ms. Prints nothing. */
void cli_client_nodes_ask(struct cli_client_nodes *nodes, const Kvorum__ClientsRequest *request,
                          int64_t timeout_ms);
/* A new array with a sentence for each node that has failed: "node N FAILURE, so CONSEQUENCE". */
json_t *cli_client_nodes_failures(const struct cli_client_nodes *nodes, const char *consequence);
/* Prints those sentences. CLI_OK if there are none, and else CLI_UNAUTHORIZED or CLI_FAILED. */
int cli_client_nodes_check(const struct cli_client_nodes *nodes, const char *consequence);

/* Closes the selected connections, or only counts them. Returns their number on the nodes that have
 * responded. *ret_unidentified is that of ClientsResponse. */
uint64_t cli_clients_disconnect(struct cli_client_nodes *nodes, Kvorum__ClientSelector selector,
                                bool dry_run, uint64_t *ret_unidentified);

/* ---- clients.c: the list ---- */

enum cli_client_part {
    CLI_CLIENT_USER,
    CLI_CLIENT_ID,
    CLI_CLIENT_ADDRESS,
    CLI_CLIENT_SOFTWARE,
    CLI_CLIENT_TOPIC,
    CLI_CLIENT_PARTS
};
/* Zero-initialise for all clients, by user and client id. */
struct cli_client_query {
    const char *names[CLI_CLIENT_PARTS]; /* NULL: any. Software matches also without its version. */
    unsigned by;                         /* a bit for each part that gets rows of its own */
    size_t limit;                        /* of rows; 0 = none */
};
/* Takes an operand such as user:NAME, which it borrows. Only the first `count` kinds are valid.
 * These two return false after printing an error. */
bool cli_client_query_select(struct cli_client_query *q, const char *operand, size_t count);
/* Takes a list such as "user,ip". */
bool cli_client_query_group(struct cli_client_query *q, const char *list);

#define CLI_CLIENTS_MISSING "its clients are missing"
/* Asks the nodes, and returns a new report. "clients" has the rows, the busiest first. "total"
 * counts them without the limit. "warnings" says what is missing, and then "complete" is false. */
json_t *cli_clients_report(struct cli_client_nodes *nodes, const struct cli_client_query *q,
                           int64_t timeout_ms);
/* Prints the table of such rows, and the quota that would slow the first one. Borrows them. */
void cli_clients_print(const struct cli_args *args, json_t *rows, FILE *advice);

#endif
