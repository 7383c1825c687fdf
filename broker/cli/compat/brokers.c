/* kafka-broker-api-versions and kafka-cluster, the usual health checks of Kafka containers. */
#include <stdlib.h>

#include "broker/admin/client/controllers.h"
#include "broker/cli/compat/private.h"
#include "proto/base/scoped.h"

enum { CLUSTER_ID = 1, LIST_ENDPOINTS = 2, API_VERSIONS_CAP = 2, ENDPOINT_CONTROLLERS = 2 };

static struct kw_str rack_of(const struct kw_metadata_response_broker *b)
{
    return b->rack.data != NULL ? b->rack : KW_STR("null");
}

/* ---- kafka-broker-api-versions ---- */

static void print_api(const struct kw_api_versions_response_api_key *k)
{
    const struct kw_api *api = kw_api_find(k->api_key);
    (void)printf("\t%s(%d): %d", api != NULL ? api->name : "UNKNOWN", k->api_key, k->min_version);
    if (k->max_version != k->min_version)
        (void)printf(" to %d", k->max_version);
    if (api != NULL && api->version_max >= k->min_version && api->version_min <= k->max_version)
        (void)printf(" [usable: %d]",
                     k->max_version < api->version_max ? k->max_version : api->version_max);
}

static int by_key(const void *a, const void *b)
{
    const struct kw_api_versions_response_api_key *x = a;
    const struct kw_api_versions_response_api_key *y = b;
    return x->api_key - y->api_key;
}

static void print_broker(const struct kw_metadata_response_broker *b, const struct cli_request *r)
{
    const struct kw_api_versions_response *got = r->response;
    compat_print_text(b->host);
    (void)printf(":%d (id: %d rack: ", b->port, b->node_id);
    compat_print_text(rack_of(b));
    (void)fputs(" isFenced: false) -> ", stdout); /* Metadata lists no fenced brokers */
    if (got == NULL || got->error_code != KW_NONE) {
        (void)printf("ERROR: %s\n",
                     got == NULL ? cli_result_text(r->result) : kw_error_name(got->error_code));
        return;
    }
    if (got->api_keys_count > 0)
        qsort(got->api_keys, (size_t)got->api_keys_count, sizeof(got->api_keys[0]), by_key);
    (void)puts("(");
    for (int32_t i = 0; i < got->api_keys_count; i++) {
        print_api(&got->api_keys[i]);
        (void)puts(i + 1 < got->api_keys_count ? "," : "");
    }
    (void)puts(")");
}

/* Only the bootstrap broker decides the exit code: a container is not unhealthy because another
 * broker is down or its advertised address cannot be reached from here. */
static int list_versions(struct cli_client *c, struct kb_arena *arena)
{
    struct kw_api_versions_request request;
    int r = cli_refresh_for(c, "cannot list brokers", NULL, 0);
    if (r != CLI_OK)
        return r;
    size_t count = (size_t)c->metadata->brokers_count;
    struct cli_request *requests = kb_new_array(struct cli_request, count);
    kw_api_versions_request_init(&request);
    for (size_t i = 0; i < count; i++)
        requests[i] = (struct cli_request){.node_id = c->metadata->brokers[i].node_id,
                                           .api_key = KW_API_API_VERSIONS,
                                           .version_cap = API_VERSIONS_CAP,
                                           .request = &request};
    CLI_GAPS_EXCUSED; /* like Kafka's tool, this prints each broker's error */
    (void)cli_client_call(c, arena, requests, count);
    for (size_t i = 0; i < count; i++)
        print_broker(&c->metadata->brokers[i], &requests[i]);
    (void)kb_free(requests);
    return CLI_OK;
}

static int run_api_versions(const struct compat_line *line, struct cli_args *args)
{
    (void)line;
    return cli_with_client(args, list_versions);
}

static const struct compat_flag no_flags[] = {{{NULL}}};
const struct compat_tool compat_api_versions = {"kafka-broker-api-versions",
                                                "List the API versions of each broker.",
                                                run_api_versions, no_flags};

/* ---- kafka-cluster ---- */

static void print_endpoints(const struct kw_metadata_response *m)
{
    static const struct compat_column columns[] = {
        {"ID", 10}, {"HOST", 1}, {"PORT", 10}, {"RACK", 10}, {"STATE", 10}, {"ENDPOINT_TYPE", 15}};
    json_t *cells = json_array();
    for (int32_t i = 0; i < m->brokers_count; i++) {
        compat_cell_number(cells, m->brokers[i].node_id);
        compat_cell(cells, m->brokers[i].host);
        compat_cell_number(cells, m->brokers[i].port);
        compat_cell(cells, rack_of(&m->brokers[i]));
        compat_cell(cells, KW_STR("unfenced"));
        compat_cell(cells, KW_STR("broker"));
    }
    compat_columns_print(columns, sizeof(columns) / sizeof(columns[0]), cells);
}

static void print_cluster_id(struct kw_str id)
{
    (void)fputs("Cluster ID: ", stdout);
    compat_print_text(id);
    (void)putchar('\n');
}

static void print_controllers(const struct kw_describe_cluster_response *got)
{
    static const struct compat_column columns[] = {
        {"ID", 10}, {"HOST", 1}, {"PORT", 10}, {"RACK", 10}, {"ENDPOINT_TYPE", 15}};
    json_t *cells = json_array();
    for (int32_t i = 0; i < got->brokers_count; i++) {
        const struct kw_describe_cluster_response_broker *b = &got->brokers[i];
        compat_cell_number(cells, b->broker_id);
        compat_cell(cells, b->host);
        compat_cell_number(cells, b->port);
        compat_cell(cells, b->rack.data != NULL ? b->rack : KW_STR("null"));
        compat_cell(cells, KW_STR("controller"));
    }
    compat_columns_print(columns, sizeof(columns) / sizeof(columns[0]), cells);
}

/* Needs no broker, because Compose files start their brokers after this check. */
static int describe_controllers(struct cli_client *c, struct kb_arena *arena, unsigned action)
{
    CLI_GAPS_EXCUSED; /* only the last attempt counts, and its failure is returned */
    static const char what[] = "cannot describe the controllers";
    const struct kw_describe_cluster_request request = {.endpoint_type = ENDPOINT_CONTROLLERS};
    struct cli_request r = {.api_key = KW_API_DESCRIBE_CLUSTER, .request = &request};
    const struct kw_describe_cluster_response *got = NULL;
    cli_wire_accept_controllers(c->wire);
    do {
        got = cli_client_ask(c, arena, &r) == 0 ? r.response : NULL;
    } while ((got == NULL || (got->error_code == KW_NONE && got->controller_id < 0)) &&
             cli_client_pause(c));
    if (got == NULL)
        return cli_client_fail(c, what, &r);
    if (got->error_code != KW_NONE)
        return cli_kafka_fail(what, got->error_code, got->error_message);
    if (got->controller_id < 0) {
        cli_error("%s: none is active. Start a majority of them", what);
        return CLI_FAILED;
    }
    if (action == LIST_ENDPOINTS)
        print_controllers(got);
    else
        print_cluster_id(got->cluster_id);
    return CLI_OK;
}

static int run_on_controllers(const struct compat_line *line, const struct cli_args *args)
{
    struct cli_client c;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    if (compat_has(line, "bootstrap-server")) {
        cli_error("give either --bootstrap-server or --bootstrap-controller, not both");
        return CLI_USAGE;
    }
    int r = cli_client_init(&c, args);
    if (r == CLI_OK)
        r = describe_controllers(&c, &arena, line->action);
    cli_client_release(&c);
    return r;
}

static int run_cluster(const struct compat_line *line, struct cli_args *args)
{
    struct cli_client c;
    if (compat_has(line, "bootstrap-controller"))
        return run_on_controllers(line, args);
    int r = compat_connect(&c, args);
    if (r == CLI_OK && line->action == LIST_ENDPOINTS) {
        print_endpoints(c.metadata);
    } else if (r == CLI_OK) {
        print_cluster_id(c.metadata->cluster_id);
    }
    cli_client_release(&c);
    return r;
}

static const struct compat_flag cluster_flags[] = {
    {{"cluster-id"}, NULL, "print the cluster id", COMPAT_VERB, CLUSTER_ID},
    {{"list-endpoints"}, NULL, "list the unfenced brokers", COMPAT_VERB, LIST_ENDPOINTS},
    {{"bootstrap-controller", "C"},
     "LIST",
     "ask and list the controllers instead of the brokers",
     .property = "bootstrap.servers"},
    {{"command-config", "config", "c"}, "FILE", "read client properties from this file"},
    {{NULL}},
};
const struct compat_tool compat_cluster = {"kafka-cluster", "Show the cluster id or the brokers.",
                                           run_cluster, cluster_flags};
