/* Why a request failed, in words, with the exit code that goes with it. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/admin/report/client_text.h"
#include "broker/admin/report/cluster.h"
#include "broker/admin/report/floor.h"
#include "broker/admin/util/progress.h"
#include "proto/base/scoped.h"

enum { REFRESH_TRIES_MAX = 3 };

int cli_bootstrap_fail(const char *list)
{
    const char *at = list;
    char *host = NULL;
    uint16_t port = 0;
    int r = 0;
    while ((r = cli_address_next(&at, &host, &port)) == 0)
        (void)kb_free(host);
    if (*list == '\0')
        cli_error("the list of brokers is empty. Give -b HOST:PORT");
    else if (r == -EPROTONOSUPPORT)
        cli_error("\"%.*s\" asks for TLS or SASL, but the options do not select that protocol. Use "
                  "--tls-ca, --user or --command-config",
                  (int)strcspn(at, ","), at);
    else
        cli_error("\"%.*s\" is not HOST:PORT", (int)strcspn(at, ","), at);
    return CLI_USAGE;
}

int cli_client_init(struct cli_client *c, const struct cli_args *args)
{
    return cli_client_open(c, args) == 0 ? cli_floor_check_broker(c)
                                         : cli_bootstrap_fail(args->bootstrap);
}

const char *cli_client_name(const struct cli_client *c, int32_t node_id)
{
    static char text[320];
    uint16_t port = 0;
    const char *host = cli_wire_address(c->wire, node_id, &port);
    if (host != NULL)
        (void)snprintf(text, sizeof(text), "node %d (%s:%u)", node_id, host, port);
    else
        (void)snprintf(text, sizeof(text), "node %d", node_id);
    return text;
}

int cli_refusal_fail(const char *refusal)
{
    cli_error("cannot connect to %s", refusal);
    return CLI_UNAUTHORIZED;
}

static bool mentions(const struct kb_buf *states, int result)
{
    const char *text = cli_result_text(result);
    return states->size > 0 && memmem(states->data, states->size, text, strlen(text)) != NULL;
}

const char *cli_unreachable_hint(const struct kb_buf *states)
{
    if (mentions(states, -ECONNRESET) || mentions(states, -EPROTO))
        return "Is the cluster up? Do the TLS options and credentials match the listener?";
    return mentions(states, CLI_LOOKUP_TIMED_OUT) ? "Check this machine's name server."
                                                  : "Is the cluster up?";
}

int cli_unreachable_fail(const struct cli_wire *wire)
{
    KB_SCOPED_BUF text = {0};
    if (cli_wire_refusal(wire) != NULL)
        return cli_refusal_fail(cli_wire_refusal(wire));
    cli_wire_states(wire, &text);
    cli_error("cannot reach any node: %.*s. %s", (int)text.size, (const char *)text.data,
              cli_unreachable_hint(&text));
    return CLI_NO_NODE;
}

static int fail_any(struct cli_client *c, const char *what, int result)
{
    KB_SCOPED_BUF text = {0};
    if (result != -ETIMEDOUT)
        return cli_unreachable_fail(c->wire);
    cli_wire_states(c->wire, &text);
    cli_error("%s: no response within %.3g s (%.*s)%s", what, (double)c->args->timeout_ms / 1000,
              (int)text.size, (const char *)text.data, cli_timeout_advice(c->args));
    return CLI_TIMEOUT;
}

int cli_client_fail(struct cli_client *c, const char *what, const struct cli_request *request)
{
    const struct kw_api *api = kw_api_find(request->api_key);
    const char *name = request->node_id == CLI_ANY_NODE ? "the cluster"
                                                        : cli_client_name(c, request->node_id);
    if (request->result == -EPROTONOSUPPORT) {
        cli_error("%s: %s supports no version of %s that this command can use. Upgrade the older "
                  "of the two",
                  what, name, api->name);
        return CLI_FAILED;
    }
    if (request->result == -EPROTO || request->result == -ENOMEM) {
        cli_error("%s: %s sent a response that %s", what, name,
                  request->result == -EPROTO ? "cannot be read" : "is too large");
        return CLI_FAILED;
    }
    if (request->node_id == CLI_ANY_NODE || request->result == CLI_REFUSED)
        return fail_any(c, what, request->result);
    if (request->result == -ETIMEDOUT)
        cli_error("%s: no response from %s within %.3g s%s", what, name,
                  (double)c->args->timeout_ms / 1000, cli_timeout_advice(c->args));
    else
        cli_error("%s: cannot reach %s: %s", what, name, cli_result_text(request->result));
    return request->result == -ETIMEDOUT ? CLI_TIMEOUT : CLI_FAILED;
}

int cli_kafka_exit(int16_t error)
{
    switch (error) {
    case KW_NONE:
        return CLI_OK;
    case KW_UNKNOWN_TOPIC_OR_PARTITION:
    case KW_UNKNOWN_TOPIC_ID:
    case KW_GROUP_ID_NOT_FOUND:
    case KW_RESOURCE_NOT_FOUND:
        return CLI_NOT_FOUND;
    case KW_TOPIC_AUTHORIZATION_FAILED:
    case KW_GROUP_AUTHORIZATION_FAILED:
    case KW_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    case KW_CLUSTER_AUTHORIZATION_FAILED:
        return CLI_UNAUTHORIZED;
    case KW_REQUEST_TIMED_OUT:
        return CLI_TIMEOUT;
    default:
        return CLI_FAILED;
    }
}

int cli_denied_or_failed(int16_t error)
{
    return cli_kafka_exit(error) == CLI_UNAUTHORIZED ? CLI_UNAUTHORIZED : CLI_FAILED;
}

int cli_kafka_fail(const char *what, int16_t error, struct kw_str message)
{
    if (message.size > 0)
        cli_error("%s: %.*s (%s)", what, CLI_STR(message), kw_error_name(error));
    else
        cli_error("%s: %s (%s)", what, kw_error_message(error), kw_error_name(error));
    return cli_kafka_exit(error);
}

int cli_kafka_check(const char *what, int16_t error, struct kw_str message)
{
    return error == KW_NONE ? CLI_OK : cli_kafka_fail(what, error, message);
}

bool cli_tell_no_quorum(const struct cli_args *args)
{
    struct cli_cluster c = {0};
    bool told = cli_cluster_probe(args, &c) == CLI_OK && !c.changes;
    if (told) {
        KB_SCOPED_BUF text = {0};
        cli_words_no_quorum(&c, &text);
        cli_error("%.*s", (int)text.size, (const char *)text.data);
    }
    cli_cluster_release(&c);
    return told;
}

int cli_check_not_hidden(struct cli_client *c, const char *name)
{
    struct kw_metadata_request_topic topic = {.name = kw_str_of(name)};
    const struct kw_metadata_request request = {.topics = &topic, .topics_count = 1};
    struct cli_request call = {.api_key = KW_API_METADATA, .request = &request};
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int r = cli_admin(c, &arena, "cannot find the topic", &call);
    const struct kw_metadata_response *got = call.response;
    if (r == CLI_OK && got->topics_count == 1 &&
        got->topics[0].error_code == KW_TOPIC_AUTHORIZATION_FAILED) {
        cli_error("you lack the Describe permission on topic \"%s\" (TOPIC_AUTHORIZATION_FAILED)",
                  name);
        r = CLI_UNAUTHORIZED;
    }
    return r;
}

int cli_need_topic(struct cli_client *c, const char *name)
{
    const struct kw_metadata_response_topic *t = cli_client_topic(c, kw_str_of(name));
    struct cli_nearest near = {.word = name};
    char *names[2] = {NULL, NULL}; /* the best one, and the one that is offered */
    if (t != NULL && t->error_code != KW_UNKNOWN_TOPIC_OR_PARTITION)
        return CLI_OK;
    int r = t == NULL ? cli_check_not_hidden(c, name) : CLI_OK;
    if (r != CLI_OK)
        return r;
    for (int32_t i = 0; i < c->metadata->topics_count; i++) {
        struct kw_str other = c->metadata->topics[i].name;
        if (other.data == NULL || c->metadata->topics[i].error_code != KW_NONE)
            continue;
        names[1] = kb_strndup(other.data, (size_t)other.size);
        cli_nearest_offer(&near, names[1]);
        char *drop = near.best == names[1] ? names[0] : names[1];
        names[0] = near.best == names[1] ? names[1] : names[0];
        (void)kb_free(drop);
    }
    cli_error("topic \"%s\" does not exist (UNKNOWN_TOPIC_OR_PARTITION).%s List: kvorum topic ls",
              name, cli_nearest_text(&near));
    (void)kb_free(names[0]);
    return CLI_NOT_FOUND;
}

int cli_need_topics(struct cli_client *c, const char *what)
{
    int r = cli_refresh_for(c, what, c->args->operands, c->args->operands_count);
    for (size_t i = 0; (r == CLI_OK || r == CLI_NOT_FOUND) && i < c->args->operands_count; i++) {
        int one = cli_need_topic(c, c->args->operands[i]);
        r = one != CLI_OK ? one : r;
    }
    return r;
}

bool cli_topic_is_named(const struct cli_args *args, struct kw_str name)
{
    bool found = args->operands_count == 0;
    for (size_t i = 0; i < args->operands_count; i++)
        found = found || kw_str_is(name, args->operands[i]);
    return found;
}

int cli_partition_missing(const char *topic, int64_t partition, int32_t partitions_count)
{
    cli_error("topic \"%s\" has no partition %" PRId64
              " (UNKNOWN_TOPIC_OR_PARTITION). Its last partition is %d",
              topic, partition, partitions_count - 1);
    return CLI_NOT_FOUND;
}

int cli_admin(struct cli_client *c, struct kb_arena *arena, const char *what,
              struct cli_request *request)
{
    /* The broker's own timeout ends a little before ours, and deserves the same explanation. */
    uint64_t late_ms = cli_now_ms() + (uint64_t)cli_server_timeout_ms(c) / 10 * 9;
    int r = cli_client_ask(c, arena, request);
    bool late = r == -ETIMEDOUT || (r == 0 && cli_now_ms() >= late_ms);
    if (r < 0 && request->line != NULL)
        cli_progress_end(request->line);
    if (r == -ETIMEDOUT && request->patient) {
        (void)cli_tell_no_quorum(c->args);
        cli_error("%s: the broker has not responded in time. See: kvorum status", what);
        return CLI_TIMEOUT;
    }
    if (late && !request->patient && cli_tell_no_quorum(c->args)) {
        cli_error("%s: it did not finish within %.3g s (REQUEST_TIMED_OUT)%s", what,
                  (double)c->args->timeout_ms / 1000, cli_timeout_advice(c->args));
        return CLI_TIMEOUT;
    }
    return r == 0 ? CLI_OK : cli_client_fail(c, what, request);
}

int cli_admin_checked(struct cli_client *c, struct kb_arena *arena, const char *what,
                      struct cli_request *r)
{
    const int code = cli_admin(c, arena, what, r);
    return code != CLI_OK ? code : cli_kafka_check(what, r->error, r->error_message);
}

int cli_send(struct cli_client *c, struct kb_arena *arena, const char *what, struct cli_request *r)
{
    if (r->node_id == CLI_ANY_NODE)
        return cli_admin(c, arena, what, r);
    return cli_client_call(c, arena, r, 1) < 0 ? cli_client_fail(c, what, r) : CLI_OK;
}

int cli_private_call(struct cli_client *c, struct kb_arena *arena, const char *what,
                     struct cli_request *r)
{
    const int code = cli_send(c, arena, what, r);
    if (code != CLI_OK || kc_response_error(r->response) == KW_NONE)
        return code;
    return cli_kafka_fail(what, (int16_t)kc_response_error(r->response),
                          kw_str_of(kc_response_text(r->response)));
}

static int confirm(const struct cli_args *args, const char *question)
{
    char line[16] = "";
    if (args->yes)
        return CLI_OK;
    (void)fflush(args->out); /* the plan comes first, also through a pipe */
    if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO)) {
        cli_error(
            "%s There is no terminal on which to ask for confirmation, so add --yes to proceed",
            question);
        return CLI_USAGE;
    }
    if (args->plan_profile != NULL)
        cli_print(stderr, "%s The profile is \"%s\". Type yes: ", question, args->plan_profile);
    else
        cli_print(stderr, "%s Type yes: ", question);
    if (fgets(line, sizeof(line), stdin) != NULL &&
        (strcmp(line, "yes\n") == 0 || strcmp(line, "y\n") == 0))
        return CLI_OK;
    cli_error("nothing was changed");
    return CLI_FAILED;
}

int cli_confirm(const struct cli_args *args, const char *format, ...)
{
    char *question = NULL;
    va_list list;
    va_start(list, format);
    if (vasprintf(&question, format, list) < 0)
        abort();
    va_end(list);
    int r = confirm(args, question);
    free(question);
    return r;
}

int cli_refresh_for(struct cli_client *c, const char *what, const char *const *names, size_t count)
{
    for (int tries = 0;; tries++) {
        struct cli_request failed = {.node_id = CLI_ANY_NODE, .api_key = KW_API_METADATA};
        bool missing = false;
        failed.result = cli_client_refresh(c, NULL, -1);
        if (failed.result < 0)
            return cli_client_fail(c, what, &failed);
        if (c->metadata->brokers_count == 0) {
            cli_error("%s: the node that responded lists no running broker. See: kvorum status",
                      what);
            return CLI_FAILED;
        }
        for (size_t i = 0; i < count; i++)
            missing = missing || cli_client_topic(c, kw_str_of(names[i])) == NULL;
        if (missing && tries < REFRESH_TRIES_MAX && cli_client_pause(c))
            continue;
        if (tries > 0 && c->args->limits_silence)
            cli_client_renew(c); /* the poll is over */
        return CLI_OK;
    }
}

int cli_with_client(const struct cli_args *args, cli_client_fn *run)
{
    struct cli_client c;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int r = cli_client_init(&c, args);
    if (r == CLI_OK)
        r = run(&c, &arena);
    if (r == CLI_OK && arena.failed) {
        cli_error("the output is incomplete, because the responses need more than %d MiB. Name "
                  "fewer topics or groups",
                  CLI_ARENA_BYTES >> 20);
        r = CLI_FAILED;
    }
    cli_client_release(&c);
    return r;
}
