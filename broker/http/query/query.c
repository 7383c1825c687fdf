/* The table of queries, and the process around one of them. */
#include "broker/http/query/query.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "broker/admin/client/security.h"
#include "broker/admin/util/capture.h"
#include "broker/cli/command.h"
#include "broker/http/query/grant.h"
#include "broker/http/query/private.h"
#include "broker/http/registry/registry.h"
#include "proto/base/scoped.h"

enum { TIMEOUT_MS = CLI_FAILOVER_MS, NICENESS = 5 };

static const struct query {
    const char *path;
    const char *command[2]; /* an admin command, */
    const char *operand;    /* with this parameter as its operand; */
    http_query_fn *run;     /* or a query of our own */
    /* The query starts from the serving node's status, so it needs no broker. */
    bool of_nodes;
    bool reads_records;
} queries[] = {
    {"/health", {"health"}, .of_nodes = true},
    {"/metrics", .run = http_query_metrics, .of_nodes = true},
    {"/api/v1/login", .run = http_query_login, .of_nodes = true},
    {"/api/v1/status", .run = http_query_status, .of_nodes = true},
    {"/api/v1/overview", .run = http_query_overview, .of_nodes = true},
    {"/api/v1/quorum", {"quorum", "status"}, .of_nodes = true},
    {"/api/v1/broker", .run = http_query_broker, .of_nodes = true},
    {"/api/v1/configs", .run = http_query_configs},
    {"/api/v1/topics", {"topic", "ls"}},
    {"/api/v1/topic", {"topic", "describe"}, "name"},
    {"/api/v1/traffic", .run = http_query_traffic, .of_nodes = true},
    {"/api/v1/contents", .run = http_query_contents},
    {"/api/v1/records", .run = http_query_records, .reads_records = true},
    {"/api/v1/search", .run = http_query_search, .reads_records = true},
    {"/api/v1/payload", .run = http_query_payload, .reads_records = true},
    {"/api/v1/outcomes", .run = http_query_outcomes, .reads_records = true},
    {"/api/v1/subjects", .run = http_query_subjects},
    {"/api/v1/subject", .run = http_query_subject},
    {"/api/v1/schema", .run = http_query_schema},
    {"/api/v1/open-transactions", .run = http_query_open_transactions},
    {"/api/v1/groups", {"group", "ls"}},
    {"/api/v1/group", {"group", "describe"}, "name"},
    {"/api/v1/lag", .run = http_query_lag},
    {"/api/v1/transactions", {"txn", "ls"}},
    {"/api/v1/transaction", {"txn", "describe"}, "name"},
    {"/api/v1/mirrors", {"mirror", "ls"}},
    {"/api/v1/mirror", {"mirror", "status"}, "name"},
    {"/api/v1/backups", {"backup", "status"}},
    {"/api/v1/backup", {"backup", "ls"}, "id"},
    {"/api/v1/users", {"user", "ls"}},
    {"/api/v1/acls", {"acl", "ls"}},
    {"/api/v1/quotas", {"quota", "ls"}},
    {"/api/v1/clients", .run = http_query_clients, .of_nodes = true},
    {"/api/v1/plan", .run = http_query_plan},
};

static const struct query *find_query(const char *path)
{
    for (size_t i = 0; path != NULL && i < sizeof(queries) / sizeof(queries[0]); i++) {
        if (strcmp(queries[i].path, path) == 0)
            return &queries[i];
    }
    return NULL;
}

bool http_query_exists(const char *path)
{
    return find_query(path) != NULL;
}

bool http_query_reads_records(const char *path)
{
    return http_query_exists(path) && find_query(path)->reads_records;
}

static int run_query(const struct query *q, struct cli_args *args, const json_t *params)
{
    const char *stuck_after = http_param(params, "stuck_after");
    if (stuck_after != NULL && !cli_parse_millis(stuck_after, &args->stuck_after_ms)) {
        cli_error("\"stuck_after\" must be a duration such as 30s, 5m or 1h");
        return CLI_USAGE;
    }
    if (q->run != NULL)
        return q->run(args, params);
    if (q->operand != NULL) {
        args->operands[args->operands_count++] = http_param(params, q->operand);
        if (args->operands[0] == NULL) {
            cli_error("the parameter \"%s\" is missing", q->operand);
            return CLI_USAGE;
        }
    }
    int words = 0;
    return cli_command_run(cli_command_find(2, (char *const *)(uintptr_t)q->command, &words), args);
}

static enum http_status status_of(int exit_code, bool retriable)
{
    switch (exit_code) {
    case CLI_FAILED:
        return retriable ? HTTP_STATUS_UNAVAILABLE : HTTP_STATUS_FAILED;
    case CLI_OK:
        return HTTP_STATUS_OK;
    case CLI_USAGE:
        return HTTP_STATUS_BAD_REQUEST;
    case CLI_NOT_FOUND:
        return HTTP_STATUS_NOT_FOUND;
    case CLI_UNAUTHORIZED:
        return HTTP_STATUS_FORBIDDEN;
    default:
        return HTTP_STATUS_UNAVAILABLE;
    }
}

/* Returns an exit code. The caller frees args->security in any case. */
static int init_args(const json_t *request, const char *client_id, struct cli_args *args)
{
    cli_args_init(args);
    args->json = args->json_lines = args->internal = true;
    args->timeout_ms = TIMEOUT_MS;
    args->client_id = client_id;
    args->bootstrap = http_param(json_object_get(request, "client"), "bootstrap.servers");
    args->security = cli_security_new();
    return http_security_of(request, args->security);
}

/* q is NULL for a change. */
static void respond(const struct query *q, const json_t *request)
{
    struct cli_args args;
    KB_SCOPED_BUF brokers = {0};
    KB_SCOPED_BUF body = {0};
    int code = init_args(request, "kvorum-console", &args);
    args.out = cli_capture(&body);
    if (code == CLI_OK)
        code = http_check_login(&args);
    if (code == CLI_OK && json_is_true(json_object_get(request, "controller_only")) &&
        (q == NULL || !q->of_nodes))
        code = http_find_brokers(&args, &brokers);
    if (brokers.size > 0)
        args.bootstrap = (const char *)brokers.data;
    bool logged_in = code == CLI_OK;
    if (code == CLI_OK)
        code = q != NULL ? run_query(q, &args, json_object_get(request, "params"))
                         : http_make_change(&args, json_object_get(request, "change"));
    code = cli_gaps_verdict(&args, code);
    (void)fclose(args.out);
    args.out = stdout;
    enum http_status status = status_of(code, q != NULL && q->run != http_query_plan);
    if (!logged_in && code == CLI_UNAUTHORIZED)
        status = HTTP_STATUS_UNAUTHORIZED;
    else if (!logged_in && q == NULL && code != CLI_USAGE)
        status = HTTP_STATUS_NO_BROKER;
    (void)printf("%d", status);
    if (code == CLI_OK || code == CLI_UNHEALTHY || (q == NULL && logged_in))
        (void)fwrite(body.data, 1, body.size, stdout);
    else
        cli_json_print(&args, http_error_json());
    (void)cli_security_free(args.security);
}

static void print_registry_error(int status, int code, const char *message)
{
    json_auto_t *body = json_pack("{s:i, s:o}", "error_code", code, "message",
                                  cli_text_json(message));
    (void)printf("%03d", status);
    (void)json_dumpf(body, stdout, JSON_COMPACT);
}

static void respond_as_registry(struct cli_client *client, const json_t *request)
{
    CLI_GAPS_EXCUSED; /* the response has the registry's error */
    const struct http_registry_request rest = http_registry_request_of(request);
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    struct cli_registry r = {.client = client, .arena = &arena};
    cli_client_renew(client);
    enum http_reuse reuse = HTTP_REUSE_NEVER;
    json_auto_t *body = http_registry_serve(&r, &rest, &reuse);
    if (body == NULL) {
        print_registry_error(cli_registry_status(&r), r.code, r.message);
    } else if (json_is_string(body)) {
        (void)printf("%d%s", HTTP_STATUS_OK, json_string_value(body));
    } else {
        (void)printf("%d", HTTP_STATUS_OK);
        (void)json_dumpf(body, stdout, JSON_COMPACT | JSON_ENCODE_ANY);
    }
    (void)putchar((int)reuse);
}

static void serve_registry(json_t *first)
{
    struct cli_args args;
    struct cli_client client;
    bool secured = init_args(first, "kvorum-registry", &args) == CLI_OK;
    json_t *request = cli_client_init(&client, &args) == CLI_OK && secured ? json_incref(first)
                                                                           : NULL;
    if (request == NULL) {
        json_auto_t *error = http_error_json();
        print_registry_error(HTTP_STATUS_BAD_REQUEST, HTTP_STATUS_BAD_REQUEST,
                             cli_json_text(error, "error"));
    }
    while (request != NULL) {
        respond_as_registry(&client, request);
        json_decref(request);
        bool sent = putchar('\0') != EOF && fflush(stdout) == 0;
        request = sent ? json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    }
    cli_client_release(&client);
    (void)cli_security_free(args.security);
}

/* When CPU or memory is short, the kernel should prefer the broker. */
static void yield_to_broker(void)
{
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)prctl(PR_SET_NAME, "kvorum-query");
    (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICENESS);
    FILE *score = fopen("/proc/self/oom_score_adj", "we");
    if (score != NULL) {
        (void)fputs("1000", score);
        (void)fclose(score);
    }
}

/* oom_score_adj is not enough: Kubernetes kills a whole container when it exceeds its limit. */
static bool limit_memory(json_int_t bytes)
{
    const struct rlimit none = {0};
    struct rlimit data;
    if (bytes <= 0 || getrlimit(RLIMIT_DATA, &data) < 0 || setrlimit(RLIMIT_CORE, &none) < 0)
        return false;
    data.rlim_cur = MIN(data.rlim_cur, (rlim_t)bytes);
    /* A sanitizer maps terabytes before main() runs. */
    return HTTP_SANITIZED || setrlimit(RLIMIT_DATA, &data) == 0;
}

int http_query_main(void)
{
    yield_to_broker();
    json_auto_t *request = isatty(STDIN_FILENO) ? NULL
                                                : json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL);
    const struct query *q = find_query(http_param(request, "path"));
    bool of_registry = http_param(request, "method") != NULL;
    bool of_sign_on = json_object_get(request, "grant") != NULL;
    bool of_cluster = (q != NULL || of_registry || json_object_get(request, "change") != NULL) &&
                      http_param(json_object_get(request, "client"), "bootstrap.servers") != NULL;
    int code = CLI_FAILED;
    if ((!of_cluster && !of_sign_on) ||
        !limit_memory(json_integer_value(json_object_get(request, "memory_bytes")))) {
        cli_error(HTTP_QUERY_COMMAND " is internal to the broker. See: kvorum help");
        code = CLI_USAGE;
    } else if (dup2(memfd_create("errors", MFD_CLOEXEC), STDERR_FILENO) >= 0) {
        if (of_sign_on)
            http_grant_respond(request);
        else if (of_registry)
            serve_registry(request);
        else
            respond(q, request);
        code = fflush(stdout) == 0 && !ferror(stdout) ? CLI_OK : CLI_FAILED;
    }
    return code;
}
