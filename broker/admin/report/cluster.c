/* What all nodes believe, gathered side by side and without a quorum. */
#include <errno.h>
#include <stdlib.h>

#include "broker/admin/report/bucket.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/cluster.h"
#include "broker/admin/report/directories.h"
#include "broker/admin/report/mirrors.h"

enum { ARENA_BYTES = 512 << 20, NODES_MAX = 512, SILENT_MS = 3000 };

const char *cli_verdict_name(enum cli_verdict v)
{
    static const char *const names[] = {"healthy", "degraded", "unavailable"};
    return names[v];
}

/* ---- asking -----------------------------------------------------------------------------------
 */

/* tls_name: what the certificate must be valid for; NULL = host. */
static void ask(struct cli_cluster *c, const char *host, uint16_t port, const char *tls_name)
{
    for (size_t i = 0; i < c->calls_.count; i++) {
        if (c->calls_.calls[i]->port == port && strcmp(c->calls_.calls[i]->host, host) == 0)
            return;
    }
    if (c->calls_.count >= NODES_MAX)
        return;
    Kvorum__StatusRequest q = KVORUM__STATUS_REQUEST__INIT;
    size_t order = c->calls_.count;
    q.has_partitions = q.has_events = q.has_storage = true;
    q.partitions = q.events = !c->local_ && !c->nodes_only;
    q.storage = c->storage;
    q.has_summary = q.summary = c->summary;
    q.has_metrics = q.metrics = c->metrics;
    q.has_topic_metrics = q.topic_metrics = c->topic_metrics;
    q.has_log_metrics = q.log_metrics = c->log_metrics;
    q.topic = kc_str(c->topic);
    cli_calls_add_as(&c->calls_, host, port, tls_name, &q.base)->tag = order;
}

static struct cli_node *find_node(const struct cli_cluster *c, int32_t id)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (c->nodes[i].id == id)
            return &c->nodes[i];
    }
    return NULL;
}

const struct cli_node *cli_cluster_node(const struct cli_cluster *c, int32_t id)
{
    return find_node(c, id);
}

static struct cli_node *get_node(struct cli_cluster *c, int32_t id)
{
    struct cli_node *n = find_node(c, id);
    if (n != NULL)
        return n;
    kb_array_reserve(c->nodes, c->nodes_count, c->nodes_capacity);
    n = &c->nodes[c->nodes_count++];
    *n = (struct cli_node){.id = id, .result = -ENOTCONN, .seen_age_ms = -1, .address_of = -1};
    return n;
}

static void set_address(struct cli_node *n, const char *host, uint16_t port)
{
    (void)kb_free(n->host);
    n->host = kb_strdup(host);
    n->port = port;
}

/* The listener by which its teller was reached is the one that works from here. */
static const char *listener_of(const Kvorum__StatusResponse *s, uint16_t port)
{
    for (size_t i = 0; i < s->n_brokers; i++) {
        for (size_t k = 0; s->brokers[i]->node_id == s->node_id && k < s->brokers[i]->n_endpoints;
             k++) {
            if (s->brokers[i]->endpoints[k]->port == port)
                return s->brokers[i]->endpoints[k]->listener;
        }
    }
    return NULL;
}

/* NULL if it has none. */
static const Kvorum__StatusEndpoint *endpoint_of(const Kvorum__StatusBroker *b,
                                                 const char *listener)
{
    const Kvorum__StatusEndpoint *e = NULL;
    for (size_t i = 0; i < b->n_endpoints; i++) {
        if (e == NULL || (listener != NULL && b->endpoints[i]->listener != NULL &&
                          strcmp(b->endpoints[i]->listener, listener) == 0))
            e = b->endpoints[i];
    }
    return e != NULL && e->host != NULL ? e : NULL;
}

const Kvorum__StatusEndpoint *cli_node_advertised(const struct cli_node *n)
{
    for (size_t i = 0; n->status != NULL && i < n->status->n_brokers; i++) {
        const Kvorum__StatusBroker *b = n->status->brokers[i];
        if (b->node_id != n->id)
            continue;
        const char *listener = listener_of(n->status, n->port);
        return listener != NULL || b->n_endpoints == 1 ? endpoint_of(b, listener) : NULL;
    }
    return NULL;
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
    const char *listener = listener_of(s, call->port);
    for (size_t i = 0; !c->local_ && i < s->n_brokers; i++) {
        const Kvorum__StatusEndpoint *e = endpoint_of(s->brokers[i], listener);
        if (e != NULL && !has_responded(c, s->brokers[i]->node_id, s))
            ask(c, e->host, (uint16_t)e->port, NULL);
    }
}

static int by_order(const void *a, const void *b)
{
    size_t x = ((const struct cli_response *)a)->order;
    size_t y = ((const struct cli_response *)b)->order;
    return (x > y) - (x < y);
}

static void take_response(struct cli_cluster *c, const struct cli_response *r)
{
    const char *listener = listener_of(r->status, r->port);
    struct cli_node *n = get_node(c, r->status->node_id);
    n->status = r->status;
    n->result = 0;
    set_address(n, r->host, r->port);
    for (size_t i = 0; !c->local_ && i < r->status->n_brokers; i++) {
        const Kvorum__StatusEndpoint *e = endpoint_of(r->status->brokers[i], listener);
        n = get_node(c, r->status->brokers[i]->node_id);
        if (n->host == NULL && e != NULL)
            set_address(n, e->host, (uint16_t)e->port);
    }
}

static void take_responses(struct cli_cluster *c)
{
    if (c->responses_count > 0)
        qsort(c->responses, c->responses_count, sizeof(c->responses[0]), by_order);
    cli_identity_select(c);
    for (size_t i = 0; i < c->responses_count; i++) {
        if (c->responses[i].shown)
            take_response(c, &c->responses[i]);
    }
}

/* ---- judging ----------------------------------------------------------------------------------
 */

/* Who belongs to no cluster knows nothing of the one that others belong to. */
static bool knows_more(const Kvorum__StatusResponse *s, const Kvorum__StatusResponse *than)
{
    if (than == NULL || (s->cluster_id == NULL) != (than->cluster_id == NULL))
        return than == NULL || s->cluster_id != NULL;
    return s->applied_index > than->applied_index;
}

static void pick_best(struct cli_cluster *c)
{
    uint64_t term = 0;
    c->controller_id = -1;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        if (s == NULL)
            continue;
        c->nodes_up++;
        if (s->in_office && s->term >= term) {
            c->controller_id = s->node_id;
            c->best = s;
            term = s->term;
        } else if (c->controller_id < 0 && knows_more(s, c->best)) {
            c->best = s;
        }
    }
}

static bool contains(const int32_t *ids, size_t count, int32_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (ids[i] == id)
            return true;
    }
    return false;
}

/* Once the cluster exists, a configured list of voters may name nodes that have left it. */
static bool is_current_voter(const struct cli_cluster *c, const Kvorum__StatusPeer *p)
{
    return p->voter &&
           (c->best->n_brokers == 0 || contains(c->best->voters, c->best->n_voters, p->node_id));
}

static void merge_peers(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        for (size_t k = 0; s != NULL && k < s->n_peers; k++) {
            const Kvorum__StatusPeer *p = s->peers[k];
            /* Who only knocked, such as a broker of another cluster, is none of its nodes. */
            struct cli_node *n = is_current_voter(c, p) ? get_node(c, p->node_id)
                                                        : find_node(c, p->node_id);
            if (n == NULL)
                continue;
            if (n->host == NULL && p->host != NULL)
                set_address(n, p->host, (uint16_t)p->port);
            if (p->refusal != NULL) {
                n->refusal = p->refusal;
                n->refusal_by = s->node_id;
            }
            if (p->has_heard_age_ms &&
                (n->seen_age_ms < 0 || (int64_t)p->heard_age_ms < n->seen_age_ms))
                n->seen_age_ms = (int64_t)p->heard_age_ms;
        }
    }
}

bool cli_node_serves(const struct cli_node *n)
{
    return n != NULL && n->status != NULL &&
           (strcmp(n->status->state, "running") == 0 || strcmp(n->status->state, "stopping") == 0);
}

static void judge_partition(struct cli_cluster *c, const Kvorum__StatusPartition *p)
{
    struct cli_node *leader = p->leader >= 0 ? find_node(c, p->leader) : NULL;
    size_t isr_up = 0;
    size_t count = (size_t)p->folded + 1;
    c->partitions += count;
    c->leaderless += cli_node_serves(leader) ? 0 : count;
    if (leader != NULL)
        leader->leaders += count; /* not touched below: nodes that are added move the others */
    for (size_t i = 0; i < p->n_replicas; i++) {
        int32_t id = p->replicas[i];
        if (p->n_original == 0 || contains(p->original, p->n_original, id) ||
            contains(p->isr, p->n_isr, id))
            get_node(c, id)->assigned += count;
    }
    for (size_t i = 0; i < p->n_isr; i++) {
        struct cli_node *n = get_node(c, p->isr[i]);
        n->in_isr += count;
        isr_up += cli_node_serves(n);
    }
    c->moving += p->n_original > 0 ? count : 0;
    c->under_replicated += isr_up < (p->n_original > 0 ? p->n_original : p->n_replicas) ? count : 0;
    c->under_min_isr += (int32_t)isr_up < p->min_isr ? count : 0;
}

bool cli_node_votes(const struct cli_node *n)
{
    return n->voter && !n->unreachable && (cli_node_is_up(n) || n->address_of >= 0) &&
           (n->status == NULL || n->status->role == NULL ||
            strcmp(n->status->role, "observer") != 0);
}

/* The set in the metadata log counts; peers tell also who is a voter by their own files alone. */
static void take_voters(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++)
        c->nodes[i].voter = false;
    for (size_t i = 0; i < c->best->n_voters; i++)
        get_node(c, c->best->voters[i])->voter = true;
}

static bool is_connected(const struct cli_cluster *c, int32_t id)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        for (size_t k = 0; s != NULL && k < s->n_peers; k++) {
            const Kvorum__StatusPeer *p = s->peers[k];
            if (p->node_id == id && p->control_open && p->heard_age_ms < SILENT_MS)
                return true;
        }
    }
    return false;
}

/* Every node connects to the voters. Of an observer, they know only the controller's verdict. */
static void infer_controllers(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        struct cli_node *n = &c->nodes[i];
        if (!n->controller_only || n->status != NULL)
            continue;
        n->indirect = n->voter ? is_connected(c, n->id) : !n->fenced;
        c->nodes_up += n->indirect;
        if (n->indirect && c->controller_id < 0 && c->best->leader_id == n->id)
            c->controller_id = n->id;
    }
}

static void at_least(size_t *count, uint32_t reported)
{
    if (*count < reported)
        *count = reported;
}

/* A response lists a limited number of partitions, but its totals cover all. */
static void count_unlisted(struct cli_cluster *c)
{
    if (!c->best->partitions_cut)
        return;
    at_least(&c->partitions, c->best->partitions_total);
    at_least(&c->leaderless, c->best->partitions_leaderless);
    at_least(&c->under_replicated, c->best->partitions_under_replicated);
    at_least(&c->under_min_isr, c->best->partitions_under_min_isr);
}

static void judge(struct cli_cluster *c)
{
    bool all_up = true;
    bool has_problem = false;
    bool split = c->conflicts > 0;
    for (size_t i = 0; i < c->best->n_brokers; i++) {
        struct cli_node *n = get_node(c, c->best->brokers[i]->node_id);
        n->registered = true;
        n->fenced = c->best->brokers[i]->fenced;
        n->cordoned = c->best->brokers[i]->cordoned;
        n->controller_only = c->best->brokers[i]->controller_only;
    }
    take_voters(c);
    infer_controllers(c);
    cli_reach_mark(c);
    const struct cli_node *leader = find_node(c, c->best->leader_id);
    /* In these cases the controller cannot tell this command that it is one. */
    if (c->controller_id < 0 && leader != NULL &&
        (leader->address_of >= 0 || (cli_node_denies(leader) && is_connected(c, leader->id))))
        c->controller_id = leader->id;
    for (size_t i = 0; i < c->best->n_partitions; i++)
        judge_partition(c, c->best->partitions[i]);
    count_unlisted(c);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        has_problem = has_problem || (n->status != NULL && cli_node_has_problem(n->status)) ||
                      cli_directories_have_problem(c, n);
        split = split || (n->status != NULL && cli_node_refuses_server(n->status));
        c->voters += n->voter;
        c->voters_up += cli_node_votes(n);
        all_up = all_up && strcmp(cli_node_state(n), "running") == 0 &&
                 (!n->voter || cli_node_votes(n));
    }
    c->changes = c->controller_id >= 0 && c->voters_up > c->voters / 2;
    if (c->leaderless > 0 || c->under_min_isr > 0 || !c->changes)
        c->verdict = CLI_UNAVAILABLE;
    else if (!all_up || has_problem || c->under_replicated > 0 || split)
        c->verdict = CLI_DEGRADED;
    else
        c->verdict = CLI_HEALTHY;
}

static int by_id(const void *a, const void *b)
{
    int32_t x = ((const struct cli_node *)a)->id;
    int32_t y = ((const struct cli_node *)b)->id;
    return (x > y) - (x < y);
}

static void take_failures(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->calls_.count; i++) {
        const struct cli_call *call = c->calls_.calls[i];
        for (size_t k = 0; call->result < 0 && k < c->nodes_count; k++) {
            struct cli_node *n = &c->nodes[k];
            if (n->status == NULL && n->host != NULL && n->port == call->port &&
                strcmp(n->host, call->host) == 0) {
                n->result = call->result;
                n->tls_failure = cli_call_tls_failure(call);
            }
        }
    }
}

/* A node that failed at its own address is down, whoever else has its id. */
static void mark_foreign(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->responses_count; i++) {
        const struct cli_response *r = &c->responses[i];
        struct cli_node *n = find_node(c, r->status->node_id);
        if (n != NULL && n->status == NULL && n->result == -ENOTCONN) {
            n->foreign = true;
            set_address(n, r->host, r->port);
        }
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
    struct kb_buf text = {0};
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
    kb_buf_release(&text);
    return CLI_NO_NODE;
}

static int gather_once(const struct cli_args *args, bool local, struct cli_cluster *c)
{
    const char *at = args->bootstrap;
    c->local_ = local;
    c->calls_.security = args->security;
    kb_arena_init(&c->arena_, ARENA_BYTES);
    while (*at != '\0') {
        char *host = NULL;
        uint16_t port = 0;
        if (cli_address_next(&at, &host, &port) < 0)
            return cli_bootstrap_fail(args->bootstrap);
        ask(c, host, port, NULL);
        (void)kb_free(host);
        if (local)
            break;
    }
    c->listed_ = c->calls_.count;
    cli_calls_run(&c->calls_, cli_now_ms() + cli_security_node_timeout_ms(args->security),
                  on_answer, c);
    take_responses(c);
    pick_best(c);
    if (c->best == NULL && cli_calls_refusal(&c->calls_) != NULL)
        return args->quiet ? CLI_UNAUTHORIZED : cli_refusal_fail(cli_calls_refusal(&c->calls_));
    if (c->best == NULL) {
        return args->quiet ? CLI_NO_NODE : tell_unreachable(args, c);
    }
    if (c->best->denied != NULL && !local) {
        if (!args->quiet)
            cli_error("not authorized to see the cluster's status: %s", c->best->denied);
        c->best = NULL;
        return CLI_UNAUTHORIZED;
    }
    merge_peers(c);
    judge(c);
    take_failures(c);
    mark_foreign(c);
    qsort(c->nodes, c->nodes_count, sizeof(c->nodes[0]), by_id);
    cli_hanging_suspect(c);
    return CLI_OK;
}

int cli_cluster_gather(const struct cli_args *args, bool local, struct cli_cluster *ret)
{
    int r = gather_once(args, local, ret);
    if (ret->hanging_count > 0) {
        struct cli_cluster later = {.summary = true};
        struct cli_args quiet = *args;
        quiet.quiet = true;
        (void)gather_once(&quiet, local, &later);
        cli_hanging_confirm(ret, &later);
        cli_cluster_release(&later);
    }
    if ((ret->hanging_count > 0 || ret->hanging_unknown) && ret->verdict == CLI_HEALTHY)
        ret->verdict = CLI_DEGRADED;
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
    struct cli_args round = *args;
    round.quiet = true;
    for (;;) {
        const uint64_t began_ms = cli_now_ms();
        *ret = (struct cli_cluster){.nodes_only = true, .with_mirrors = with_mirrors};
        int r = cli_cluster_gather(&round, false, ret);
        if ((r == CLI_OK && !ret->mirrors_missing) || !round.quiet)
            return r;
        cli_cluster_release(ret);
        round.quiet = cli_now_ms() - began_ms >= round_ms &&
                      cli_now_ms() + 2 * round_ms < deadline_ms;
    }
}

void cli_cluster_release(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++)
        (void)kb_free(c->nodes[i].host);
    (void)kb_free(c->nodes);
    (void)kb_free(c->responses);
    (void)kb_free(c->hanging);
    cli_calls_release(&c->calls_);
    kb_arena_release(&c->arena_);
}

const char *cli_node_state(const struct cli_node *n)
{
    if (n->indirect)
        return n->fenced ? "fenced" : "running";
    if (n->status == NULL)
        return n->foreign ? "other cluster" : n->address_of >= 0 ? "shared address" : "DOWN";
    if (strcmp(n->status->state, "running") != 0)
        return n->status->state;
    return n->fenced ? "fenced" : n->status->disk_full ? "out of space" : "running";
}

const char *cli_node_down_reason(const struct cli_node *n)
{
    if (n->tls_failure != NULL)
        return n->tls_failure;
    return n->controller_only && n->result == -ENOTCONN ? "its peers do not hear from it"
                                                        : cli_result_text(n->result);
}

const char *cli_node_role(const struct cli_cluster *c, const struct cli_node *n)
{
    if (n->indirect || (cli_node_denies(n) && strcmp(n->status->state, "running") == 0))
        return n->id == c->controller_id ? "controller" : n->voter ? "follower" : "observer";
    if (n->status == NULL || n->status->role == NULL)
        return "-";
    return n->id == c->controller_id ? "controller" : n->status->role;
}

json_t *cli_cluster_json(const struct cli_cluster *c)
{
    return json_pack(
        "{s:s?, s:s, s:i, s:I, s:I, s:I, s:I, s:b, s:{s:I, s:I, s:I, s:I, s:I}}", "cluster_id",
        c->best->cluster_id, "verdict", cli_verdict_name(c->verdict), "controller_id",
        c->controller_id, "nodes", (json_int_t)c->nodes_count, "nodes_up", (json_int_t)c->nodes_up,
        "voters", (json_int_t)c->voters, "voters_up", (json_int_t)c->voters_up, "metadata_changes",
        c->changes, "partitions", "total", (json_int_t)c->partitions, "leaderless",
        (json_int_t)c->leaderless, "under_replicated", (json_int_t)c->under_replicated,
        "under_min_isr", (json_int_t)c->under_min_isr, "moving", (json_int_t)c->moving);
}

void cli_cluster_key(const struct cli_cluster *c, FILE *key)
{
    (void)fprintf(key, "%s %d %zu %zu %zu %zu %zu %zu %zu %zu\n", cli_verdict_name(c->verdict),
                  c->controller_id, c->partitions, c->leaderless, c->under_replicated,
                  c->under_min_isr, c->voters_up, c->conflicts, c->moving, c->hanging_count);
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
    json_t *warnings = json_array();
    for (size_t i = 0; i < c->nodes_count; i++) {
        cli_directories_report(c, &c->nodes[i], true, warnings);
        cli_directories_report(c, &c->nodes[i], false, warnings);
    }
    cli_mirrors_warn(c, warnings);
    cli_bucket_warn(c, warnings);
    (void)fprintf(key, "%zu\n", json_array_size(warnings));
    json_decref(warnings);
}

int cli_cluster_render(const struct cli_args *args, FILE *key, cli_cluster_print_fn *json,
                       cli_cluster_print_fn *table)
{
    struct cli_cluster c = {.storage = true, .with_mirrors = true};
    int r = cli_cluster_gather(args, false, &c);
    if (r == CLI_OK) {
        (args->json ? json : table)(args, &c);
        cli_cluster_key(&c, key);
    }
    cli_cluster_release(&c);
    return r;
}
