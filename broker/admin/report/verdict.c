/* The verdict, as a function of what the nodes have responded. It keeps two facts apart: what the
 * cluster knows of a node, and whether this command has reached it. */
#include <errno.h>
#include <stdlib.h>

#include "broker/admin/report/cluster.h"
#include "broker/admin/report/directories.h"

enum { SILENT_MS = 3000 }; /* nodes hear from each other several times a second */

const char *cli_verdict_name(enum cli_verdict v)
{
    static const char *const names[] = {"healthy", "degraded", "unavailable"};
    return names[v];
}

/* ---- nodes and their addresses ---- */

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

const Kvorum__StatusEndpoint *cli_broker_endpoint(const Kvorum__StatusBroker *b,
                                                  const Kvorum__StatusResponse *asked,
                                                  uint16_t port)
{
    return endpoint_of(b, listener_of(asked, port));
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

/* ---- the best view ---- */

/* Who belongs to no cluster knows nothing of the one that others belong to. */
static bool knows_more(const Kvorum__StatusResponse *s, const Kvorum__StatusResponse *than)
{
    if (than == NULL || (s->cluster_id == NULL) != (than->cluster_id == NULL))
        return than == NULL || s->cluster_id != NULL;
    return s->applied_index > than->applied_index;
}

/* Sets c->best to the response of the active controller with the highest term, or without one to
 * the response with the newest metadata. */
static void pick_best(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        const bool has_controller = c->best != NULL && c->best->in_office;
        if (s != NULL && (s->in_office ? !has_controller || s->term >= c->best->term
                                       : !has_controller && knows_more(s, c->best)))
            c->best = s;
    }
}

bool cli_ids_contain(const int32_t *ids, size_t count, int32_t id)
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
    return p->voter && (c->best->n_brokers == 0 ||
                        cli_ids_contain(c->best->voters, c->best->n_voters, p->node_id));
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

/* The set in the metadata log counts; peers tell also who is a voter by their own files alone. */
static void take_roles(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->best->n_brokers; i++) {
        const Kvorum__StatusBroker *b = c->best->brokers[i];
        struct cli_node *n = get_node(c, b->node_id);
        n->registered = true;
        n->fenced = b->fenced;
        n->stopping = b->stopping;
        n->cordoned = b->cordoned;
        n->controller_only = b->controller_only;
    }
    for (size_t i = 0; i < c->best->n_voters; i++)
        get_node(c, c->best->voters[i])->voter = true;
}

/* ---- what this command has reached ---- */

static void take_attempts(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->attempts_count; i++) {
        const struct cli_attempt *a = &c->attempts[i];
        for (size_t k = 0; k < c->nodes_count; k++) {
            struct cli_node *n = &c->nodes[k];
            if (n->status == NULL && n->host != NULL && n->port == a->port &&
                strcmp(n->host, a->host) == 0) {
                n->result = a->result < 0 ? a->result : -EADDRINUSE;
                n->tls_failure = a->tls_failure;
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
        if (n != NULL && !cli_node_is_up(n) &&
            (n->result == -ENOTCONN || n->result == -EADDRINUSE)) {
            n->foreign = true;
            set_address(n, r->host, r->port);
        }
    }
}

/* ---- what the cluster knows of the nodes that have not responded ---- */

enum testimony { UNKNOWN, SILENT, HEARD };

static bool follows(const struct cli_cluster *c, int32_t follower, int32_t leader)
{
    for (size_t i = 0; i < c->best->n_partitions; i++) {
        const Kvorum__StatusPartition *p = c->best->partitions[i];
        if (p->leader == leader && cli_ids_contain(p->isr, p->n_isr, follower))
            return true;
    }
    return false;
}

/* Silence counts only on a link with regular traffic: to a voter, or from a follower to its leader.
 * A node that left this command waiting must have been heard during that time. */
static enum testimony testimony_of(const struct cli_cluster *c, const struct cli_node *n)
{
    const uint64_t silent_ms = n->result == -ETIMEDOUT ? CLI_NODE_TIMEOUT_MS : SILENT_MS;
    enum testimony found = n->voter ? SILENT : UNKNOWN;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *witness = &c->nodes[i];
        for (size_t k = 0; witness->status != NULL && k < witness->status->n_peers; k++) {
            const Kvorum__StatusPeer *p = witness->status->peers[k];
            if (p->node_id != n->id || !p->has_heard_age_ms)
                continue;
            if ((p->control_open || p->data_open) && p->heard_age_ms < silent_ms)
                return HEARD;
            if (found == UNKNOWN && (witness->voter || follows(c, witness->id, n->id)))
                found = SILENT;
        }
    }
    return found;
}

/* The node that s calls the active controller, unless that one is down or says otherwise. */
static const struct cli_node *controller_by(const struct cli_cluster *c,
                                            const Kvorum__StatusResponse *s)
{
    if (s->in_office)
        return find_node(c, s->node_id);
    const struct cli_node *n = s->has_leader_id ? find_node(c, s->leader_id) : NULL;
    /* A broker without a vote names a controller that has resigned until another is elected. */
    const bool is_stale = s->has_hears_controller && !s->hears_controller &&
                          strcmp(s->state, "running") == 0;
    return n != NULL && !is_stale && (n->indirect || cli_node_denies(n)) ? n : NULL;
}

static void find_controller(struct cli_cluster *c)
{
    uint64_t term = 0;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        const struct cli_node *n = s != NULL ? controller_by(c, s) : NULL;
        if (n != NULL && s->term >= term) {
            c->controller_id = n->id;
            term = s->term;
        }
    }
}

/* The peers of a node notice its failure first. If none of them has responded, the controller's
 * word counts: it fences a node that it no longer hears. */
static void find_running_nodes(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        struct cli_node *n = &c->nodes[i];
        n->indirect = n->status == NULL && testimony_of(c, n) == HEARD;
    }
    find_controller(c);
    for (size_t i = 0; i < c->nodes_count && c->controller_id >= 0; i++) {
        struct cli_node *n = &c->nodes[i];
        if (n->status == NULL && n->registered && !n->fenced && testimony_of(c, n) == UNKNOWN)
            n->indirect = true;
    }
}

bool cli_node_serves(const struct cli_node *n)
{
    return n != NULL && n->status != NULL &&
           (strcmp(n->status->state, "running") == 0 || strcmp(n->status->state, "stopping") == 0);
}

bool cli_node_is_in_service(const struct cli_node *n)
{
    return cli_node_serves(n) || (n != NULL && n->indirect && n->registered && !n->fenced);
}

bool cli_node_votes(const struct cli_node *n)
{
    return n->voter && !n->unreachable && cli_node_is_up(n) &&
           (n->status == NULL || n->status->role == NULL ||
            strcmp(n->status->role, "observer") != 0);
}

/* ---- partitions ---- */

static void count_partition(struct cli_cluster *c, const Kvorum__StatusPartition *p)
{
    struct cli_node *leader = p->leader >= 0 ? find_node(c, p->leader) : NULL;
    size_t isr_up = 0;
    size_t count = (size_t)p->folded + 1;
    c->partitions += count;
    c->leaderless += cli_node_is_in_service(leader) ? 0 : count;
    if (leader != NULL)
        leader->leaders += count; /* not touched below: nodes that are added move the others */
    for (size_t i = 0; i < p->n_replicas; i++) {
        int32_t id = p->replicas[i];
        if (p->n_original == 0 || cli_ids_contain(p->original, p->n_original, id) ||
            cli_ids_contain(p->isr, p->n_isr, id))
            get_node(c, id)->assigned += count;
    }
    for (size_t i = 0; i < p->n_isr; i++) {
        struct cli_node *n = get_node(c, p->isr[i]);
        n->in_isr += count;
        isr_up += cli_node_is_in_service(n);
    }
    c->moving += p->n_original > 0 ? count : 0;
    c->under_replicated += isr_up < (p->n_original > 0 ? p->n_original : p->n_replicas) ? count : 0;
    c->under_min_isr += (int32_t)isr_up < p->min_isr ? count : 0;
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

const Kvorum__StatusStall *cli_node_stall(const struct cli_cluster *c, const struct cli_node *n,
                                          bool refusing)
{
    if (!cli_node_serves(n) || n->fenced)
        return NULL;
    const Kvorum__StatusStall *stall = refusing ? n->status->refusing : n->status->waiting;
    for (size_t i = 0; stall != NULL && i < stall->n_followers; i++) {
        if (cli_node_is_in_service(find_node(c, stall->followers[i])))
            return stall;
    }
    return NULL;
}

static size_t stalled_partitions(const struct cli_cluster *c, bool refusing)
{
    size_t count = 0;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusStall *stall = cli_node_stall(c, &c->nodes[i], refusing);
        count += stall != NULL ? stall->partitions : 0;
    }
    return count;
}

/* ---- the verdict ---- */

static bool is_well(const struct cli_cluster *c, const struct cli_node *n)
{
    if (n->status != NULL &&
        (cli_node_has_problem(n->status) || cli_node_refuses_server(n->status)))
        return false;
    return strcmp(cli_node_state(n), "running") == 0 && (!n->voter || cli_node_votes(n)) &&
           !cli_directories_have_problem(c, n);
}

static enum cli_verdict verdict_of(const struct cli_cluster *c)
{
    if (!c->changes || c->leaderless > 0 || c->under_min_isr > 0 || c->refusing > 0)
        return CLI_UNAVAILABLE;
    bool well = c->under_replicated == 0 && c->waiting == 0 && c->conflicts == 0;
    for (size_t i = 0; i < c->nodes_count; i++)
        well = well && is_well(c, &c->nodes[i]);
    return well ? CLI_HEALTHY : CLI_DEGRADED;
}

static void count_all(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->best->n_partitions; i++)
        count_partition(c, c->best->partitions[i]);
    count_unlisted(c);
    c->refusing = stalled_partitions(c, true);
    c->waiting = stalled_partitions(c, false);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        c->nodes_up += cli_node_is_up(n);
        c->out_of_reach += cli_node_is_out_of_reach(n);
        c->voters += n->voter;
        c->voters_up += cli_node_votes(n);
    }
    c->changes = c->controller_id >= 0 && c->voters_up > c->voters / 2;
}

static int by_id(const void *a, const void *b)
{
    int32_t x = ((const struct cli_node *)a)->id;
    int32_t y = ((const struct cli_node *)b)->id;
    return (x > y) - (x < y);
}

void cli_cluster_judge(struct cli_cluster *c)
{
    c->controller_id = -1;
    take_responses(c);
    pick_best(c);
    if (c->best == NULL)
        return;
    merge_peers(c);
    take_roles(c);
    take_attempts(c);
    find_running_nodes(c);
    mark_foreign(c);
    cli_reach_mark(c);
    count_all(c);
    c->verdict = verdict_of(c);
    qsort(c->nodes, c->nodes_count, sizeof(c->nodes[0]), by_id);
    cli_hanging_suspect(c);
}

void cli_cluster_judge_transactions(struct cli_cluster *c, const struct cli_cluster *later)
{
    if (c->hanging_count > 0)
        cli_hanging_confirm(c, later);
    if ((c->hanging_count > 0 || c->hanging_unknown) && c->verdict == CLI_HEALTHY)
        c->verdict = CLI_DEGRADED;
}

/* ---- a node in a word ---- */

const char *cli_node_state(const struct cli_node *n)
{
    if (n->address_of >= 0)
        return "shared address";
    if (n->indirect)
        return !n->registered ? "joining"
               : n->fenced    ? "fenced"
               : n->stopping  ? "stopping"
                              : "running";
    if (n->status == NULL)
        return n->foreign ? "other cluster" : "DOWN";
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
