/* kvorum client ls and disconnect, and the connections of a user that is deleted or changed. */
#include "broker/cli/cmd/access/client.h"

#include <time.h>

#include "broker/admin/client/security.h"
#include "broker/admin/report/client_text.h"
#include "proto/base/scoped.h"

enum {
    SELECTOR_PARTS = CLI_CLIENT_ADDRESS + 1,
    ROUNDS_MAX = 4,
    ROUND_PAUSE_MS = 500,
    NAMED_MAX = 10
};

#define STAY_OPEN "its connections stay open"

static bool read_query(const struct cli_args *args, size_t parts, struct cli_client_query *ret)
{
    *ret = (struct cli_client_query){0};
    for (size_t i = 0; i < args->operands_count; i++) {
        if (!cli_client_query_select(ret, args->operands[i], parts))
            return false;
    }
    return args->access.by == NULL || cli_client_query_group(ret, args->access.by);
}

/* ---- ls ---- */

static void print_list(const struct cli_args *args, json_t *report)
{
    json_t *rows = json_object_get(report, "clients");
    const json_t *warnings = json_object_get(report, "warnings");
    if (args->json)
        cli_json_print(args, json_incref(report));
    else
        cli_clients_print(args, rows, args->no_headers ? NULL : stderr);
    if (!args->json && !args->no_headers && json_array_size(rows) == 0 &&
        json_array_size(warnings) == 0)
        cli_say(args, "no client matches");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        cli_error("warning: %s", json_string_value(json_array_get(warnings, i)));
}

int cli_client_ls(const struct cli_args *args)
{
    struct cli_client_query q;
    struct cli_client_nodes nodes;
    if (!read_query(args, CLI_CLIENT_PARTS, &q))
        return CLI_USAGE;
    q.limit = args->count > 0 ? (size_t)args->count : 0;
    int r = cli_client_nodes_find(args, &nodes);
    if (r == CLI_OK) {
        json_auto_t *report = cli_clients_report(&nodes, &q, args->timeout_ms);
        print_list(args, report);
    }
    for (size_t i = 0; r == CLI_OK && i < nodes.count; i++) {
        if (nodes.list[i].failure != NULL)
            r = nodes.denied ? CLI_UNAUTHORIZED : CLI_FAILED;
    }
    cli_client_nodes_release(&nodes);
    return r;
}

/* ---- disconnect ---- */

static Kvorum__ClientSelector selector_of(const struct cli_client_query *q)
{
    Kvorum__ClientSelector s = KVORUM__CLIENT_SELECTOR__INIT;
    const char *id = q->names[CLI_CLIENT_ID];
    s.user = kc_str(q->names[CLI_CLIENT_USER]);
    s.address = kc_str(q->names[CLI_CLIENT_ADDRESS]);
    s.has_client_id = id != NULL;
    s.client_id = (ProtobufCBinaryData){id != NULL ? strlen(id) : 0, (uint8_t *)kc_str(id)};
    return s;
}

static int report_closed(const struct cli_client_nodes *nodes, uint64_t count,
                         uint64_t unidentified)
{
    const struct cli_args *args = nodes->args;
    int r = cli_client_nodes_check(nodes, STAY_OPEN);
    if (r == CLI_OK && unidentified > 0) {
        cli_error("the client id of %" PRIu64 " connection%s is not known, because there are too "
                  "many different clients. Select them by user or address",
                  unidentified, CLI_PLURAL(unidentified));
        r = CLI_FAILED;
    } else if (r == CLI_OK && count == 0) {
        cli_error("no connection matches. List: kvorum client ls");
        r = CLI_NOT_FOUND;
    }
    if (count == 0)
        return r;
    json_t *report = json_pack("{s:I, s:b}", "connections", (json_int_t)count, "complete",
                               r == CLI_OK);
    if (args->dry_run) {
        (void)cli_would(args, report, "close %" PRIu64 " connection%s", count, CLI_PLURAL(count));
    } else if (args->json) {
        (void)json_object_set_new(report, "status", json_string("closed"));
        cli_json_print(args, report);
    } else {
        cli_say(args, "closed %" PRIu64 " connection%s", count, CLI_PLURAL(count));
        json_decref(report);
    }
    return r;
}

static int disconnect(struct cli_client_nodes *nodes, Kvorum__ClientSelector selector)
{
    const struct cli_args *args = nodes->args;
    uint64_t unidentified = 0;
    uint64_t count = cli_clients_disconnect(nodes, selector, true, &unidentified);
    if (count > 0 && !args->dry_run) {
        int r = cli_confirm(args,
                            "This closes %" PRIu64 " connection%s. Requests in progress fail, and "
                            "clients that may log in connect again.",
                            count, CLI_PLURAL(count));
        if (r != CLI_OK)
            return r;
        count = cli_clients_disconnect(nodes, selector, false, &unidentified);
    }
    return report_closed(nodes, count, unidentified);
}

int cli_client_disconnect(const struct cli_args *args)
{
    struct cli_client_query q;
    struct cli_client_nodes nodes;
    if (!read_query(args, SELECTOR_PARTS, &q))
        return CLI_USAGE;
    int r = cli_client_nodes_find(args, &nodes);
    if (r == CLI_OK)
        r = disconnect(&nodes, selector_of(&q));
    cli_client_nodes_release(&nodes);
    return r;
}

/* ---- a deleted user ---- */

static uint64_t close_user(struct cli_client_nodes *nodes, const char *user, bool dry_run)
{
    const struct cli_client_query q = {.names[CLI_CLIENT_USER] = user};
    uint64_t unidentified = 0;
    return cli_clients_disconnect(nodes, selector_of(&q), dry_run, &unidentified);
}

/* A broker that has not applied the deletion yet lets the user log in again. */
int cli_user_disconnect(const struct cli_args *args, const char *user, uint64_t *ret_closed)
{
    const struct timespec pause = {.tv_nsec = ROUND_PAUSE_MS * 1000000L};
    struct cli_client_nodes nodes;
    uint64_t closed = 0;
    int r = cli_client_nodes_find(args, &nodes);
    *ret_closed = 0;
    for (int round = 0; r == CLI_OK && round < ROUNDS_MAX && (round < 2 || closed > 0); round++) {
        if (round > 0)
            (void)nanosleep(&pause, NULL);
        closed = close_user(&nodes, user, false);
        *ret_closed += closed;
    }
    if (r == CLI_OK)
        r = cli_client_nodes_check(&nodes, STAY_OPEN);
    if (r == CLI_OK && closed > 0) {
        cli_error("user %s keeps connecting. It may have another login, such as PLAIN or a "
                  "certificate",
                  user);
        r = CLI_FAILED;
    }
    cli_client_nodes_release(&nodes);
    return r;
}

void cli_user_warn_if_connected(const struct cli_args *args, const char *user)
{
    struct cli_cluster c = {.nodes_only = true};
    struct cli_client_nodes nodes;
    bool known = cli_cluster_probe(args, &c) == CLI_OK;
    cli_client_nodes_of(args, &c, &nodes);
    cli_cluster_release(&c);
    uint64_t count = close_user(&nodes, user, true);
    for (size_t i = 0; i < nodes.count; i++)
        known &= nodes.list[i].failure == NULL;
    if (count > 0)
        cli_error("warning: user %s has %" PRIu64
                  " open connection%s, and can still use %s. Run: %s",
                  user, count, CLI_PLURAL(count), count == 1 ? "it" : "them",
                  KW_COMMAND("kvorum client disconnect user:%s", user));
    else if (!known)
        cli_error("warning: any open connections of user %s keep working", user);
    cli_client_nodes_release(&nodes);
}

/* ---- a changed password ---- */

void cli_user_list_connections(const struct cli_args *args, struct cli_client_nodes *ret)
{
    CLI_GAPS_EXCUSED; /* only for advice */
    static const Kvorum__ClientsRequest all = KVORUM__CLIENTS_REQUEST__INIT;
    struct cli_cluster c = {.nodes_only = true};
    (void)cli_cluster_probe(args, &c);
    cli_client_nodes_of(args, &c, ret);
    cli_cluster_release(&c);
    cli_client_nodes_ask(ret, &all, args->timeout_ms);
}

uint64_t cli_user_count_connections(const struct cli_client_nodes *nodes, const char *user,
                                    struct kb_buf *names)
{
    const char *own = cli_security_user(nodes->args->security);
    bool is_own = own != NULL && strcmp(own, user) == 0;
    json_auto_t *seen = json_object();
    uint64_t count = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        const Kvorum__ClientsResponse *r = nodes->list[i].response;
        for (size_t k = 0; r != NULL && k < r->n_clients; k++) {
            const Kvorum__ClientUsage *u = r->clients[k];
            const struct kw_str id = kw_str_of_view(kc_view(&u->client_id));
            if (u->connections == 0 || !kw_str_is(kw_str_of(u->user), user) ||
                (is_own && (kw_str_is(id, "kvorum") || kw_str_is(id, "kvorum-cli"))))
                continue;
            count += u->connections;
            char *name = kb_asprintf("client \"%.*s\" at %.*s", CLI_STR(id),
                                     CLI_STR(kw_str_of(u->address)));
            size_t named = json_object_size(seen);
            (void)json_object_set_new_nocheck(seen, name, json_true());
            if (names != NULL && json_object_size(seen) > named && named <= NAMED_MAX)
                kb_buf_printf(names, "%s%s", named > 0 ? ", " : "",
                              named < NAMED_MAX ? name : "and others");
            (void)kb_free(name);
        }
    }
    return count;
}

void cli_user_warn_of_old_password(const struct cli_client_nodes *nodes, const char *user)
{
    KB_SCOPED_BUF names = {0};
    uint64_t count = cli_user_count_connections(nodes, user, &names);
    if (count > 0)
        cli_error("warning: user %s has %" PRIu64 " open connection%s with the old password: %s. "
                  "These clients keep working, and fail at their next login unless they get the "
                  "new one. After a leak, run: %s",
                  user, count, CLI_PLURAL(count), (const char *)names.data,
                  KW_COMMAND("kvorum client disconnect user:%s", user));
}
