/* The cluster's state and traffic, cheap enough to poll at any number of partitions. */
#include "broker/admin/report/cluster.h"
#include "broker/admin/report/timeline.h"
#include "broker/http/query/private.h"
#include "proto/base/histogram.h"

static json_t *counts_json(const Kvorum__StatusHistogram *h)
{
    json_t *list = json_array();
    for (size_t i = 0; h != NULL && i < h->n_counts; i++)
        (void)json_array_append_new(list, json_integer((json_int_t)h->counts[i]));
    return list;
}

static json_t *histograms_json(const Kvorum__StatusMetrics *m)
{
    const Kvorum__StatusHistogram *produce = NULL;
    for (size_t i = 0; m != NULL && i < m->n_requests; i++) {
        if (kw_str_is(kw_str_of(m->requests[i]->name), "Produce"))
            produce = m->requests[i];
    }
    return json_pack("{s:o, s:o}", "produce", counts_json(produce), "sync",
                     counts_json(m != NULL ? m->data_syncs : NULL));
}

/* What this node alone believes. Without a quorum, the views may differ. */
static json_t *view_json(const Kvorum__StatusResponse *s)
{
    json_t *peers = json_array();
    for (size_t i = 0; i < s->n_peers; i++) {
        const Kvorum__StatusPeer *p = s->peers[i];
        json_t *age = p->has_heard_age_ms ? json_integer((json_int_t)p->heard_age_ms) : json_null();
        (void)json_array_append_new(peers,
                                    json_pack("{s:i, s:b, s:o}", "node_id", p->node_id, "connected",
                                              p->control_open, "heard_age_ms", age));
    }
    return json_pack("{s:o, s:I, s:I}", "peers", peers, "leaders", (json_int_t)s->partitions_led,
                     "leaderless", (json_int_t)s->partitions_leaderless);
}

/* The query reaches its own node by loopback, which means nothing to a visitor. */
static json_t *status_json(const struct cli_cluster *c)
{
    json_t *o = cli_status_json(c);
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusEndpoint *e = cli_node_advertised(&c->nodes[i]);
        if (e != NULL)
            (void)json_object_update_new(
                json_array_get(json_object_get(o, "node_list"), i),
                json_pack("{s:s, s:i}", "host", e->host, "port", (int)e->port));
    }
    return o;
}

static void print_status(const struct cli_args *args, const struct cli_cluster *c)
{
    json_t *o = status_json(c);
    cli_reach_check_advertised(c, json_object_get(o, "warnings"));
    cli_json_print(args, o);
}

static int render_status(const struct cli_args *args, FILE *key)
{
    return cli_cluster_render(args, key, print_status, print_status);
}

int http_query_status(const struct cli_args *args, const json_t *params)
{
    return cli_show(args, render_status);
}

/* The oldest transaction of each partition, if it has been open for some seconds. */
static json_t *open_transactions_json(const struct cli_cluster *c)
{
    json_t *list = json_array();
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        for (size_t k = 0; s != NULL && s->transactions != NULL && k < s->transactions->n_old;
             k++) {
            const Kvorum__StatusTransaction *t = s->transactions->old[k];
            cli_row_add(list, "{s:o, s:i, s:I, s:I, s:I, s:b}", "topic", cli_text_json(t->topic),
                        "partition", t->partition, "first_offset", (json_int_t)t->start_offset,
                        "producer_id", (json_int_t)t->producer_id, "age_ms", (json_int_t)t->age_ms,
                        "hanging", cli_hanging_includes(c, t));
        }
    }
    return list;
}

static json_t *overview_json(const struct cli_cluster *c)
{
    json_t *o = status_json(c);
    json_t *bounds = json_array();
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        json_t *node = json_array_get(json_object_get(o, "node_list"), i);
        const Kvorum__StatusBroker *b = http_registration(c, c->nodes[i].id);
        (void)json_object_set_new(node, "rack",
                                  cli_str_json(kw_str_of(b != NULL ? b->rack : NULL)));
        if (s == NULL)
            continue;
        (void)json_object_set_new(node, "view", view_json(s));
        (void)json_object_set_new(node, "histograms", histograms_json(s->metrics));
    }
    for (size_t i = 0; i + 1 < KB_HISTOGRAM_BUCKETS; i++)
        (void)json_array_append_new(bounds, json_integer((json_int_t)kb_histogram_bound_us(i)));
    (void)json_object_del(o, "isr_left"); /* a summary does not have it */
    (void)json_object_set_new(o, "bucket_bounds_us", bounds);
    (void)json_object_set_new(o, "open_transactions", open_transactions_json(c));
    (void)json_object_set_new(o, "failovers", cli_timeline_json(c));
    (void)json_object_set_new(o, "pending_failovers", cli_pending_failovers_json(c));
    return o;
}

int http_query_overview(const struct cli_args *args, const json_t *params)
{
    struct cli_cluster c = {.summary = true, .metrics = true, .with_mirrors = true};
    int r = cli_cluster_gather(args, false, &c);
    if (r == CLI_OK)
        cli_json_print(args, overview_json(&c));
    cli_cluster_release(&c);
    return r;
}

static json_t *traffic_json(const Kvorum__StatusResponse *s)
{
    json_t *topics = json_array();
    for (size_t i = 0; s->metrics != NULL && i < s->metrics->n_topics; i++) {
        const Kvorum__StatusTopic *t = s->metrics->topics[i];
        json_t *remote = t->has_remote_bytes ? json_integer((json_int_t)t->remote_bytes) : NULL;
        (void)json_array_append_new(
            topics,
            json_pack("{s:s, s:I, s:I, s:I, s:I, s:o*}", "name", t->name, "size_bytes",
                      (json_int_t)t->size_bytes, "produce_bytes", (json_int_t)t->produce_bytes,
                      "produce_records", (json_int_t)t->produce_records, "fetch_bytes",
                      (json_int_t)t->fetch_bytes, "remote_bytes", remote));
    }
    return json_pack("{s:i, s:I, s:o}", "node_id", s->node_id, "uptime_ms",
                     (json_int_t)s->uptime_ms, "topics", topics);
}

int http_query_traffic(const struct cli_args *args, const json_t *params)
{
    struct cli_cluster c = {.summary = true, .metrics = true, .topic_metrics = true};
    int r = cli_cluster_gather(args, false, &c);
    json_t *nodes = json_array();
    for (size_t i = 0; i < c.nodes_count; i++) {
        if (c.nodes[i].status != NULL)
            (void)json_array_append_new(nodes, traffic_json(c.nodes[i].status));
    }
    cli_json_print(args, json_pack("{s:o}", "nodes", nodes));
    cli_cluster_release(&c);
    return r;
}
