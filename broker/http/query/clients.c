/* The busiest clients. Unlike `kvorum client ls`, it succeeds if some nodes are missing. */
#include "broker/admin/report/clients.h"

#include "broker/http/query/private.h"

enum { ROWS_MAX = 500, PATIENCE_MS = 3000 };

static bool read_query(const json_t *params, struct cli_client_query *ret)
{
    static const char *const names[CLI_CLIENT_PARTS] = {"user", "client", "ip", "software",
                                                        "topic"};
    *ret = (struct cli_client_query){.limit = ROWS_MAX};
    for (size_t p = 0; p < CLI_CLIENT_PARTS; p++)
        ret->names[p] = http_param(params, names[p]);
    return http_param(params, "by") == NULL ||
           cli_client_query_group(ret, http_param(params, "by"));
}

int http_query_clients(const struct cli_args *args, const json_t *params)
{
    struct cli_client_query q;
    struct cli_client_nodes nodes;
    if (!read_query(params, &q))
        return CLI_USAGE;
    int r = cli_client_nodes_find(args, &nodes);
    json_auto_t *report = r == CLI_OK ? cli_clients_report(&nodes, &q, PATIENCE_MS) : NULL;
    if (r == CLI_OK && nodes.denied)
        r = cli_client_nodes_check(&nodes, CLI_CLIENTS_MISSING);
    if (r == CLI_OK)
        cli_json_print(args, json_incref(report));
    cli_client_nodes_release(&nodes);
    return r;
}
