/* A node may run and still be out of reach: for the controller, for its peers or for this command.
 */
#include "broker/admin/report/cluster.h"
#include "broker/admin/util/local.h"

static bool lists_as_unreachable(const Kvorum__StatusResponse *s, int32_t id)
{
    return cli_ids_contain(s->unreachable_voters, s->n_unreachable_voters, id);
}

/* Brokers repeat what the controller last told them, so all of them must agree. */
static bool is_unreachable(const struct cli_cluster *c, int32_t id)
{
    bool listed = false;
    if (c->best->in_office)
        return lists_as_unreachable(c->best, id);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        if (s == NULL || !s->hears_controller)
            continue;
        if (!lists_as_unreachable(s, id))
            return false;
        listed = true;
    }
    return listed;
}

/* The controller's own failure says most. */
static void find_failure(const struct cli_cluster *c, struct cli_node *n)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        for (size_t k = 0; s != NULL && k < s->n_peers; k++) {
            const Kvorum__StatusPeer *p = s->peers[k];
            if (p->node_id == n->id && p->failure != NULL && (n->failure == NULL || s->in_office)) {
                n->failure = p->failure;
                n->failure_by = s->node_id;
            }
        }
    }
}

static int32_t find_address_owner(const struct cli_cluster *c, const struct cli_node *n)
{
    for (size_t i = 0; i < c->best->n_brokers; i++) {
        const Kvorum__StatusBroker *b = c->best->brokers[i];
        const struct cli_node *other = cli_cluster_node(c, b->node_id);
        for (size_t k = 0; other != NULL && other->status != NULL && k < b->n_endpoints; k++) {
            const Kvorum__StatusEndpoint *e = b->endpoints[k];
            if (e->host != NULL && e->port == n->port && strcmp(e->host, n->host) == 0)
                return b->node_id;
        }
    }
    return -1;
}

void cli_reach_mark(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        struct cli_node *n = &c->nodes[i];
        n->unreachable = n->voter && is_unreachable(c, n->id);
        find_failure(c, n);
        if (cli_node_is_out_of_reach(n) && !n->fenced)
            n->address_of = find_address_owner(c, n);
    }
}

/* A refused connection to a node that is down says nothing new. */
static bool failure_matters(const struct cli_cluster *c, const struct cli_node *n)
{
    return n->voter && n->failure != NULL && n->refusal == NULL && !c->changes &&
           (cli_node_is_up(n) || strstr(n->failure, "connection refused") == NULL);
}

static bool lags_behind(const struct cli_cluster *c, int32_t follower, int32_t leader)
{
    for (size_t i = 0; i < c->best->n_partitions; i++) {
        const Kvorum__StatusPartition *p = c->best->partitions[i];
        if (p->leader == leader && cli_ids_contain(p->replicas, p->n_replicas, follower) &&
            !cli_ids_contain(p->isr, p->n_isr, follower))
            return true;
    }
    return false;
}

/* The cluster routes around such a link, so only the follower still knows why it is out of sync. */
static void tell_stalled_links(const struct cli_cluster *c, const struct cli_node *n, json_t *list)
{
    for (size_t i = 0; n->status != NULL && i < n->status->n_peers; i++) {
        const Kvorum__StatusPeer *p = n->status->peers[i];
        struct kb_buf text = {0};
        if (p->data_stalls && cli_node_is_in_service(cli_cluster_node(c, p->node_id)) &&
            lags_behind(c, n->id, p->node_id))
            kb_buf_printf(&text,
                          "node %d cannot catch up: the link from node %d connects, but carries no "
                          "data. Check the network between them, also its MTU.",
                          n->id, p->node_id);
        cli_sentence_add(list, &text);
    }
}

void cli_reach_problems(const struct cli_cluster *c, json_t *list)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        struct kb_buf text = {0};
        bool cut_off = n->unreachable && cli_node_is_up(n);
        if (cut_off)
            kb_buf_printf(
                &text,
                "node %d runs, but the controller does not reach it, so its vote does not count%s",
                n->id, n->failure != NULL ? ": " : ".");
        if (n->failure != NULL && (cut_off || failure_matters(c, n)))
            kb_buf_printf(&text, "node %d cannot connect to node %d (%s).", n->failure_by, n->id,
                          n->failure);
        cli_sentence_add(list, &text);
        if (n->address_of >= 0)
            kb_buf_printf(&text,
                          "nodes %d and %d both advertise %s:%u, so clients cannot reach node %d. "
                          "Give each broker its own address in advertised.listeners.",
                          n->address_of, n->id, n->host, n->port, n->id);
        cli_sentence_add(list, &text);
        tell_stalled_links(c, n, list);
    }
}

static void warn_out_of_reach(const struct cli_cluster *c, const struct cli_node *n, json_t *list)
{
    struct kb_buf text = {0};
    kb_buf_printf(&text, "node %d %s", n->id,
                  n->id == c->controller_id ? "is the controller" : "runs");
    if (n->leaders > 0)
        kb_buf_printf(&text, " and leads %zu partition%s", n->leaders, CLI_PLURAL(n->leaders));
    kb_buf_printf(&text,
                  ", but is not reachable from here at %s:%u (%s). The other nodes hear from it. "
                  "Problems that only it would report are unknown.",
                  n->host, n->port, cli_node_down_reason(n));
    cli_sentence_add(list, &text);
}

void cli_reach_warnings(const struct cli_cluster *c, json_t *list)
{
    struct kb_buf text = {0};
    for (size_t i = 0; i < c->nodes_count; i++) {
        if (cli_node_is_out_of_reach(&c->nodes[i]) && c->nodes[i].address_of < 0)
            warn_out_of_reach(c, &c->nodes[i], list);
    }
    if (c->other_listener != NULL && c->out_of_reach > 0)
        kb_buf_printf(&text, "all brokers are reachable through another listener: %s",
                      KW_COMMAND("kvorum status -b %s", c->other_listener));
    else if (c->other_listener != NULL)
        kb_buf_printf(&text,
                      "some brokers are not reachable from here through the listener at %s, so "
                      "this command uses the one at %s.",
                      cli_default_bootstrap, c->other_listener);
    cli_sentence_add(list, &text);
}

/* ---- advertised addresses ---- */

enum { PROBE_MS = 100 };

struct probe {
    const Kvorum__StatusEndpoint *address;
    struct cli_conn *conn; /* NULL: the node needs no probe */
    int result;
    size_t *pending;
};

static void on_probe_done(void *arg, int result)
{
    struct probe *p = arg;
    if (p->result != -EINPROGRESS)
        return;
    p->result = result;
    (*p->pending)--;
}

static void on_probe_open(void *arg)
{
    on_probe_done(arg, 0);
}

static void on_probe_frame(void *arg, const uint8_t *data, size_t size)
{
    (void)arg;
    (void)data;
    (void)size;
}

static void warn_of_probe(int32_t node_id, const struct probe *p, json_t *warnings)
{
    struct kb_buf text = {0};
    const char *why = NULL;
    if (p->result == -ECONNREFUSED)
        why = "refuses connections from here";
    else if (p->result == -ENOENT)
        why = "does not resolve here";
    else if (p->result == -EHOSTUNREACH || p->result == -ENETUNREACH)
        why = "has no route from here";
    if (why != NULL)
        kb_buf_printf(&text,
                      "node %d advertises %s:%u, which %s. If clients cannot reach it either, "
                      "correct advertised.listeners.",
                      node_id, p->address->host, p->address->port, why);
    cli_sentence_add(warnings, &text);
}

void cli_reach_check_advertised(const struct cli_cluster *c, json_t *warnings)
{
    static const struct cli_conn_handler handler = {on_probe_open, on_probe_frame, on_probe_done};
    struct probe *probes = kb_new_array(struct probe, c->nodes_count);
    uint64_t deadline_ms = cli_now_ms() + PROBE_MS;
    size_t pending = 0;
    struct cli_loop loop;
    cli_loop_init(&loop);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        const Kvorum__StatusEndpoint *e = cli_node_advertised(n);
        if (e == NULL || n->controller_only || strcmp(cli_node_state(n), "running") != 0 ||
            (e->port == n->port && strcmp(e->host, n->host) == 0))
            continue;
        probes[i] = (struct probe){.address = e, .result = -EINPROGRESS, .pending = &pending};
        probes[i].conn = cli_conn_new(&loop, e->host, (uint16_t)e->port, CLI_NODE_TIMEOUT_MS,
                                      &handler, &probes[i]);
        pending++;
    }
    while (pending > 0 && cli_now_ms() < deadline_ms)
        (void)cli_loop_step(&loop, deadline_ms);
    for (size_t i = 0; i < c->nodes_count; i++) {
        warn_of_probe(c->nodes[i].id, &probes[i], warnings);
        (void)cli_conn_free(probes[i].conn);
    }
    cli_loop_release(&loop);
    (void)kb_free(probes);
}
