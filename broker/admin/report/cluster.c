/* What all nodes believe, gathered side by side and without a quorum. */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/param.h>

#include "broker/admin/report/bucket.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/conditions.h"
#include "broker/admin/report/directories.h"
#include "broker/admin/report/floor.h"
#include "broker/admin/report/mirrors.h"
#include "broker/admin/util/local.h"
#include "proto/base/address.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"

enum {
    ARENA_BYTES = 512 << 20,
    NODES_MAX = 512,
    NOTICE_MS = 100, /* in which the others notice that a process has ended */
    JOIN_MS = 3000,  /* in which nodes that start together elect a controller and catch up */
};

/* ---- asking -----------------------------------------------------------------------------------
 */

/* tls_name: what the certificate must be valid for; NULL = host. */
static void ask(struct cli_cluster *c, const char *host, uint16_t port, const char *tls_name)
{
    for (size_t i = 0; i < c->calls_.count; i++) {
        if (c->calls_.calls[i]->port == port && strcmp(c->calls_.calls[i]->host, host) == 0)
            return;
    }
    for (size_t i = 0; i < c->attempts_count; i++) {
        const struct cli_attempt *a = &c->attempts[i];
        if (a->result < 0 && a->port == port && strcmp(a->host, host) == 0)
            return;
    }
    if (c->calls_.count >= NODES_MAX)
        return;
    Kvorum__StatusRequest q = KVORUM__STATUS_REQUEST__INIT;
    size_t order = c->calls_.count;
    KC_SET(&q, partitions, !c->local_ && !c->nodes_only);
    KC_SET(&q, events, q.partitions);
    KC_SET(&q, storage, c->storage);
    q.has_summary = q.summary = c->summary;
    q.has_metrics = q.metrics = c->metrics;
    q.has_topic_metrics = q.topic_metrics = c->topic_metrics;
    q.has_log_metrics = q.log_metrics = c->log_metrics;
    q.topic = kc_str(c->topic);
    cli_calls_add_as(&c->calls_, host, port, tls_name, &q.base)->tag = order;
}

/* A process that is still joining may be a duplicate of the registered one. */
static bool has_responded(const struct cli_cluster *c, int32_t id,
                          const Kvorum__StatusResponse *named_by)
{
    for (size_t i = 0; i < c->responses_count; i++) {
        const Kvorum__StatusResponse *s = c->responses[i].status;
        if (s->node_id == id && strcmp(s->state, "joining") != 0 &&
            !cli_clusters_differ(s, named_by))
            return true;
    }
    return false;
}

/* With the words that are needed: a broker of ours always gives them, another program may not. */
static bool is_whole(const Kvorum__StatusResponse *s)
{
    bool whole = s->state != NULL;
    for (size_t i = 0; i < s->n_partitions; i++)
        whole = whole && s->partitions[i]->topic != NULL;
    for (size_t i = 0; i < s->n_limits; i++)
        whole = whole && s->limits[i]->name != NULL && s->limits[i]->effect != NULL;
    for (size_t i = 0; i < s->n_features; i++)
        whole = whole && s->features[i]->name != NULL;
    for (size_t i = 0; i < s->n_unknown_servers; i++)
        whole = whole && s->unknown_servers[i]->host != NULL;
    return whole;
}

/* A process that is reached at several addresses keeps the one that was asked first. */
static void add_response(struct cli_cluster *c, const struct cli_call *call,
                         const Kvorum__StatusResponse *s)
{
    size_t i = 0;
    while (i < c->responses_count && !cli_same_process(c->responses[i].status, s))
        i++;
    if (i == c->responses_count) {
        kb_array_reserve(c->responses, c->responses_count, c->responses_capacity);
        c->responses_count++;
    } else if (c->responses[i].order < call->tag) {
        return;
    }
    c->responses[i] = (struct cli_response){.status = s,
                                            .host = call->host,
                                            .port = call->port,
                                            .order = call->tag,
                                            .listed = call->tag < c->listed_};
}

static void on_answer(void *arg, struct cli_call *call)
{
    struct cli_cluster *c = arg;
    const Kvorum__StatusResponse *s = cli_call_response(call, &c->arena_);
    if (s == NULL)
        return;
    if (!is_whole(s)) {
        call->result = -EPROTO;
        return;
    }
    add_response(c, call, s);
    char address[CLI_ADDRESS_BYTES]; /* a listed name may stand for the nodes of several clusters */
    for (size_t i = 0;
         !c->local_ && call->tag < c->listed_ && cli_call_other_address(call, i, address); i++)
        ask(c, address, call->port, call->host);
    for (size_t i = 0; !c->local_ && i < s->n_brokers; i++) {
        const Kvorum__StatusEndpoint *e = cli_broker_endpoint(s->brokers[i], s, call->port);
        if (e != NULL && !has_responded(c, s->brokers[i]->node_id, s))
            ask(c, e->host, (uint16_t)e->port, NULL);
    }
}

/* Some other cluster: it speaks Kafka's protocol but closes the connection at our own request.
 * So does a listener that needs a login. Returns the exit code, or CLI_OK if there was nothing to
 * explain. */
static int tell_foreign(const struct cli_args *args, const struct cli_cluster *c)
{
    struct cli_client client;
    const struct cli_call *closed = NULL;
    bool foreign = false;
    int code = CLI_OK;
    for (size_t i = 0; i < c->calls_.count && closed == NULL; i++) {
        int result = c->calls_.calls[i]->result;
        closed = result == -ECONNRESET || result == -EPROTO ? c->calls_.calls[i] : NULL;
    }
    if (closed != NULL) {
        foreign = cli_client_open(&client, args) == 0 && cli_client_refresh(&client, NULL, 0) == 0;
        if (!foreign && client.wire != NULL && cli_wire_refusal(client.wire) != NULL)
            code = cli_refusal_fail(cli_wire_refusal(client.wire));
        cli_client_release(&client);
    }
    if (foreign)
        cli_error("%s:%u is not a Kvorum broker: it speaks Kafka's protocol, but does not serve "
                  "Kvorum's status request. The commands topic, group, config, leader and quorum "
                  "replication work with it",
                  closed->host, closed->port);
    return foreign ? CLI_FAILED : code;
}

static int tell_unreachable(const struct cli_args *args, const struct cli_cluster *c)
{
    KB_SCOPED_BUF text = {0};
    int code = tell_foreign(args, c);
    if (code != CLI_OK)
        return code;
    for (size_t i = 0; i < c->calls_.count; i++) {
        const struct cli_call *call = c->calls_.calls[i];
        kb_buf_printf(&text, "%s%s:%u %s", i > 0 ? ", " : "", call->host, call->port,
                      cli_result_text(call->result));
    }
    cli_error("cannot reach any node: %.*s. %s", (int)text.size, (const char *)text.data,
              cli_unreachable_hint(&text));
    return CLI_NO_NODE;
}

static void forget_attempts(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->attempts_count; i++) {
        (void)kb_free(c->attempts[i].host);
        (void)kb_free(c->attempts[i].tls_failure);
    }
    c->attempts_count = 0;
}

/* Keeps the attempts, and what is set before gathering. */
static void forget_responses(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++)
        (void)kb_free(c->nodes[i].host);
    (void)kb_free(c->nodes);
    (void)kb_free(c->responses);
    (void)kb_free(c->hanging);
    (void)kb_free(c->other_listener);
    cli_calls_release(&c->calls_);
    kb_arena_release(&c->arena_);
    *c = (struct cli_cluster){.attempts = c->attempts,
                              .attempts_count = c->attempts_count,
                              .attempts_capacity = c->attempts_capacity,
                              .storage = c->storage,
                              .summary = c->summary,
                              .metrics = c->metrics,
                              .topic_metrics = c->topic_metrics,
                              .log_metrics = c->log_metrics,
                              .nodes_only = c->nodes_only,
                              .with_mirrors = c->with_mirrors,
                              .with_other_listener = c->with_other_listener,
                              .local_ = c->local_,
                              .topic = c->topic};
}

/* Asks all addresses but those whose attempts have failed. False: the list is malformed. */
static bool ask_all(const struct cli_args *args, struct cli_cluster *c)
{
    CLI_GAPS_EXCUSED; /* the report shows the nodes that have not responded */
    const char *at = args->bootstrap;
    forget_responses(c);
    c->calls_.security = args->security;
    c->calls_.call_timeout_ms = cli_security_node_timeout_ms(args->security);
    kb_arena_init(&c->arena_, ARENA_BYTES);
    while (*at != '\0') {
        char *host = NULL;
        uint16_t port = 0;
        if (cli_address_next(&at, &host, &port) < 0)
            return false;
        ask(c, host, port, NULL);
        (void)kb_free(host);
        if (c->local_)
            break;
    }
    c->listed_ = c->calls_.count;
    cli_calls_run(&c->calls_, UINT64_MAX, on_answer, c);
    for (size_t i = 0; i < c->calls_.count; i++) {
        const struct cli_call *call = c->calls_.calls[i];
        const char *tls = cli_call_tls_failure(call);
        kb_array_reserve(c->attempts, c->attempts_count, c->attempts_capacity);
        c->attempts[c->attempts_count++] = (struct cli_attempt){
            kb_strdup(call->host), call->port, call->result, tls != NULL ? kb_strdup(tls) : NULL};
    }
    cli_cluster_judge(c);
    return true;
}

static bool has_timeouts(const struct cli_cluster *c)
{
    for (size_t i = 0; i < c->attempts_count; i++) {
        if (c->attempts[i].result == -ETIMEDOUT || c->attempts[i].result == CLI_LOOKUP_TIMED_OUT)
            return true;
    }
    return false;
}

/* A node that the others have heard may have failed since they responded. So they are asked again
 * first, which is quick. Only a node that they still hear is worth a second attempt. */
static bool ask_until_sure(const struct cli_args *args, struct cli_cluster *c)
{
    const uint64_t began_ms = cli_now_ms();
    forget_attempts(c);
    if (!ask_all(args, c))
        return false;
    const uint64_t took_ms = cli_now_ms() - began_ms;
    bool again = c->best == NULL && has_timeouts(c) && 2 * took_ms < (uint64_t)args->timeout_ms;
    if (c->out_of_reach > 0) {
        (void)poll(NULL, 0, took_ms < NOTICE_MS ? NOTICE_MS : 0);
        (void)ask_all(args, c);
        again = c->best == NULL ||
                (c->out_of_reach > 0 && 2 * took_ms < (uint64_t)args->timeout_ms);
    }
    if (again && !c->local_) {
        forget_attempts(c);
        (void)ask_all(args, c);
    }
    return true;
}

/* ---- other listeners ---- */

/* NULL if the response has no entry for its own node. */
static const Kvorum__StatusBroker *registration_of(const Kvorum__StatusResponse *s)
{
    for (size_t i = 0; s != NULL && i < s->n_brokers; i++) {
        if (s->brokers[i]->node_id == s->node_id)
            return s->brokers[i];
    }
    return NULL;
}

/* Tries the other listeners of the first node that responded. An address counts only if that very
 * process responds there. Returns a new string, or NULL. */
static char *find_other_listener(const struct cli_args *args, const struct cli_cluster *c)
{
    const struct cli_response *first = &c->responses[0];
    const Kvorum__StatusBroker *b = registration_of(first->status);
    char *found = NULL;
    for (size_t i = 0; b != NULL && i < b->n_endpoints && found == NULL; i++) {
        const Kvorum__StatusEndpoint *e = b->endpoints[i];
        if (e->host == NULL || e == cli_broker_endpoint(b, first->status, first->port))
            continue;
        struct cli_cluster there = {.nodes_only = true};
        struct cli_args other = *args;
        char *address = kb_address_format(e->host, (uint16_t)e->port);
        other.bootstrap = address;
        const bool works = ask_all(&other, &there) && there.best != NULL &&
                           there.best->denied == NULL && there.out_of_reach == 0 &&
                           there.nodes_up >= c->nodes_up && there.conflicts == 0 &&
                           cli_same_process(there.responses[0].status, first->status);
        found = works ? address : kb_free(address);
        cli_cluster_release(&there);
    }
    return found;
}

static void use_other_listener(const struct cli_args *args, struct cli_cluster *c)
{
    struct cli_args other = *args;
    char *address = find_other_listener(args, c);
    other.bootstrap = address;
    if (address != NULL && args->bootstrap == cli_default_bootstrap)
        (void)ask_until_sure(&other, c);
    c->other_listener = address;
}

char *cli_cluster_choose_listener(const struct cli_args *args)
{
    struct cli_cluster c = {.nodes_only = true, .local_ = true};
    char *address = NULL;
    if (args->bootstrap == cli_default_bootstrap)
        (void)ask_all(args, &c);
    const Kvorum__StatusBroker *b = registration_of(c.best);
    c.local_ = false;
    if (b != NULL && b->n_endpoints > 1 && ask_all(args, &c) && c.out_of_reach > 0)
        address = find_other_listener(args, &c);
    cli_cluster_release(&c);
    return address;
}

/* ---- gathering ---- */

static int gather_once(const struct cli_args *args, bool local, struct cli_cluster *c)
{
    c->local_ = local;
    if (!ask_until_sure(args, c))
        return cli_bootstrap_fail(args->bootstrap);
    if (c->out_of_reach > 0 && c->with_other_listener)
        use_other_listener(args, c);
    if (c->best == NULL && cli_calls_refusal(&c->calls_) != NULL)
        return args->quiet ? CLI_UNAUTHORIZED : cli_refusal_fail(cli_calls_refusal(&c->calls_));
    if (c->best == NULL)
        return args->quiet ? CLI_NO_NODE : tell_unreachable(args, c);
    if (c->best->denied != NULL && !local) {
        if (!args->quiet)
            cli_error("not authorized to see the cluster's status: %s", c->best->denied);
        c->best = NULL;
        return CLI_UNAUTHORIZED;
    }
    return cli_floor_check_status(args, c->best);
}

int cli_cluster_gather(const struct cli_args *args, bool local, struct cli_cluster *ret)
{
    struct cli_cluster later = {.summary = true, .with_other_listener = ret->with_other_listener};
    struct cli_args quiet = *args;
    quiet.quiet = true;
    int r = gather_once(args, local, ret);
    if (ret->hanging_count > 0)
        (void)gather_once(&quiet, local, &later);
    cli_cluster_judge_transactions(ret, &later);
    cli_cluster_release(&later);
    if (r == CLI_OK && ret->with_mirrors)
        cli_mirrors_gather(args, ret);
    return r;
}

int cli_cluster_probe(const struct cli_args *args, struct cli_cluster *ret)
{
    struct cli_args quiet = *args;
    quiet.quiet = true;
    return cli_cluster_gather(&quiet, false, ret);
}

int cli_cluster_await(const struct cli_args *args, bool with_mirrors, uint64_t deadline_ms,
                      struct cli_cluster *ret)
{
    const uint64_t round_ms = cli_security_node_timeout_ms(args->security);
    const uint64_t joined_ms = MIN(deadline_ms, cli_now_ms() + JOIN_MS);
    struct cli_args round = *args;
    round.quiet = true;
    for (;;) {
        const uint64_t began_ms = cli_now_ms();
        *ret = (struct cli_cluster){.nodes_only = true, .with_mirrors = with_mirrors};
        int r = cli_cluster_gather(&round, false, ret);
        const bool may_join = cli_cluster_is_outdated(ret) && cli_now_ms() < joined_ms;
        if ((r == CLI_OK && !ret->mirrors_missing && !may_join) || !round.quiet)
            return r;
        cli_cluster_release(ret);
        (void)poll(NULL, 0, may_join ? NOTICE_MS : 0);
        round.quiet = may_join || (cli_now_ms() - began_ms >= round_ms &&
                                   cli_now_ms() + 2 * round_ms < deadline_ms);
    }
}

void cli_cluster_release(struct cli_cluster *c)
{
    forget_responses(c);
    forget_attempts(c);
    c->attempts = kb_free(c->attempts);
    c->attempts_capacity = 0;
}

void cli_cluster_key(const struct cli_cluster *c, FILE *key)
{
    (void)fprintf(key, "%s %d %zu %zu %zu %zu %zu %zu %zu %zu\n", cli_verdict_name(c->verdict),
                  c->controller_id, c->partitions, c->leaderless, c->under_replicated,
                  c->under_min_isr, c->voters_up, c->conflicts, c->moving, c->hanging_count);
    (void)fprintf(key, "%zu %zu %zu\n", c->refusing, c->waiting, c->out_of_reach);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        (void)fprintf(key, "%d %s %s %zu %zu %zu %" PRIu64 "\n", n->id, cli_node_state(n),
                      cli_node_role(c, n), n->leaders, n->in_isr, n->assigned,
                      n->status != NULL ? n->status->term : 0);
        if (n->status != NULL)
            (void)fprintf(key, "%zu %zu %u %d %d %d\n", n->status->n_limits, n->status->n_notices,
                          n->status->stray_logs, n->status->disk_full,
                          cli_disk_is_almost_full(n->status), n->cordoned);
    }
    /* Under load, a mirror is caught up only now and then, so its state would change too often. */
    json_auto_t *warnings = json_array();
    for (size_t i = 0; i < c->nodes_count; i++) {
        cli_directories_report(c, &c->nodes[i], true, warnings);
        cli_directories_report(c, &c->nodes[i], false, warnings);
    }
    cli_mirrors_warn(c, warnings);
    cli_bucket_warn(c, warnings);
    (void)fprintf(key, "%zu\n", json_array_size(warnings));
}

int cli_cluster_render(const struct cli_args *args, FILE *key, cli_cluster_print_fn *json,
                       cli_cluster_print_fn *table)
{
    struct cli_cluster c = {.storage = true, .with_mirrors = true, .with_other_listener = true};
    int r = cli_cluster_gather(args, false, &c);
    if (r == CLI_OK) {
        (args->json ? json : table)(args, &c);
        cli_cluster_key(&c, key);
    }
    cli_cluster_release(&c);
    return r;
}
