/* Which status responses belong to the cluster that is shown. A cluster id does not settle this:
 * brokers that never met can be configured with the same one. */
#include "broker/admin/report/cluster.h"
#include "proto/base/assert.h"

static bool texts_differ(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) != 0;
}

/* NULL: the node will join any cluster. */
static const char *cluster_id_of(const Kvorum__StatusResponse *s)
{
    return s->cluster_id != NULL ? s->cluster_id : s->configured_cluster_id;
}

bool cli_same_process(const Kvorum__StatusResponse *a, const Kvorum__StatusResponse *b)
{
    return a->node_id == b->node_id && a->incarnation == b->incarnation;
}

bool cli_clusters_differ(const Kvorum__StatusResponse *a, const Kvorum__StatusResponse *b)
{
    if (texts_differ(cluster_id_of(a), cluster_id_of(b)))
        return true;
    if (a->cluster_id == NULL || b->cluster_id == NULL || cli_same_process(a, b))
        return false;
    return a->bootstrap_id != 0 && b->bootstrap_id != 0 && a->bootstrap_id != b->bootstrap_id;
}

/* 2: in a cluster. 1: configured for one. 0: neither. */
static int certainty(const Kvorum__StatusResponse *s)
{
    return s->cluster_id != NULL ? 2 : s->configured_cluster_id != NULL;
}

static bool fits_cluster(const struct cli_cluster *c, size_t cluster,
                         const Kvorum__StatusResponse *s)
{
    for (size_t i = 0; i < c->responses_count; i++) {
        if (c->responses[i].cluster == cluster && cli_clusters_differ(c->responses[i].status, s))
            return false;
    }
    return true;
}

/* A node that knows less fits several clusters, so it is assigned after those that know more. */
static void assign_clusters(struct cli_cluster *c)
{
    for (size_t i = 0; i < c->responses_count; i++)
        c->responses[i].cluster = SIZE_MAX;
    for (int level = 2; level >= 0; level--) {
        for (size_t i = 0; i < c->responses_count; i++) {
            struct cli_response *r = &c->responses[i];
            size_t cluster = 0;
            if (certainty(r->status) != level)
                continue;
            while (!fits_cluster(c, cluster, r->status))
                cluster++;
            r->cluster = cluster;
            c->clusters += cluster == c->clusters;
        }
    }
}

/* Of two processes with one node id, the registered one takes the row in the table. */
static bool is_displaced(const struct cli_cluster *c, const struct cli_response *r)
{
    bool runs = strcmp(r->status->state, "running") == 0;
    for (size_t i = 0; i < c->responses_count; i++) {
        const struct cli_response *other = &c->responses[i];
        bool other_runs = strcmp(other->status->state, "running") == 0;
        if (other->cluster == r->cluster && other->status->node_id == r->status->node_id &&
            (runs == other_runs ? other < r : other_runs))
            return true;
    }
    return false;
}

void cli_identity_select(struct cli_cluster *c)
{
    size_t most = 0;
    assign_clusters(c);
    for (size_t cluster = 0; cluster < c->clusters; cluster++) {
        size_t listed = 0;
        for (size_t i = 0; i < c->responses_count; i++)
            listed += c->responses[i].cluster == cluster && c->responses[i].listed;
        if (listed > most) {
            most = listed;
            c->shown_cluster = cluster;
        }
    }
    for (size_t i = 0; i < c->responses_count; i++) {
        struct cli_response *r = &c->responses[i];
        r->shown = r->cluster == c->shown_cluster && !is_displaced(c, r);
        c->conflicts += !r->shown;
    }
}

/* Appends `"shop" (node 1 at a:9092, node 2 at b:9092)`. Returns the member that knows most. */
static const Kvorum__StatusResponse *describe_cluster(const struct cli_cluster *c, size_t cluster,
                                                      struct kb_buf *text)
{
    const Kvorum__StatusResponse *best = NULL;
    const char *before = " (";
    for (size_t i = 0; i < c->responses_count; i++) {
        const struct cli_response *r = &c->responses[i];
        if (r->cluster == cluster && (best == NULL || certainty(r->status) > certainty(best)))
            best = r->status;
    }
    KB_ASSERT(best != NULL);
    const char *id = cluster_id_of(best);
    kb_buf_printf(text, "%s\"%s\"", best->cluster_id == NULL ? "configured id " : "",
                  id != NULL ? id : "");
    for (size_t i = 0; i < c->responses_count; i++) {
        const struct cli_response *r = &c->responses[i];
        if (r->cluster != cluster)
            continue;
        KB_ASSERT(r->status != NULL);
        kb_buf_printf(text, "%snode %d at %s:%u", before, r->status->node_id, r->host, r->port);
        before = ", ";
    }
    kb_buf_append_str(text, ")");
    return best;
}

static void report_clusters(const struct cli_cluster *c, json_t *list)
{
    struct kb_buf text = {0};
    size_t formed = 0;
    kb_buf_printf(&text, "the nodes belong to %zu different clusters: ", c->clusters);
    for (size_t i = 0; i < c->clusters; i++) {
        kb_buf_append_str(&text, i > 0 ? "; " : "");
        formed += describe_cluster(c, (c->shown_cluster + i) % c->clusters, &text)->cluster_id !=
                  NULL;
    }
    kb_buf_append_str(&text, ". This report covers the first. ");
    if (formed > 1)
        kb_buf_append_str(
            &text, "They share no data and cannot be merged. If a node was started without "
                   "its volume, mount that. Otherwise, to form one cluster, give each node "
                   "its own node.id and the same controller.quorum.voters and cluster.id, "
                   "and start the nodes that must move with new, empty data directories. Their "
                   "topics stay behind in the old directories, so first copy them with a mirror.");
    else
        kb_buf_append_str(
            &text,
            "Set the same cluster.id (CLUSTER_ID) on all nodes and restart those you changed.");
    cli_sentence_add(list, &text);
}

static void report_duplicates(const struct cli_cluster *c, const struct cli_response *of,
                              json_t *list)
{
    struct kb_buf text = {0};
    for (size_t i = 0; i < c->responses_count; i++) {
        const struct cli_response *r = &c->responses[i];
        if (r == of || r->cluster != of->cluster || r->status->node_id != of->status->node_id)
            continue;
        if (text.size == 0)
            kb_buf_printf(&text, "node id %d is used by several brokers: %s:%u",
                          of->status->node_id, of->host, of->port);
        kb_buf_printf(&text, " and %s:%u", r->host, r->port);
    }
    if (text.size > 0)
        kb_buf_append_str(&text, ". Give each its own node.id. A broker whose id changes needs a "
                                 "new, empty data directory. Keep its old one, which may have "
                                 "records that no other node has.");
    cli_sentence_add(list, &text);
}

void cli_identity_problems(const struct cli_cluster *c, json_t *list)
{
    if (c->clusters > 1)
        report_clusters(c, list);
    for (size_t i = 0; i < c->responses_count; i++) {
        if (c->responses[i].shown)
            report_duplicates(c, &c->responses[i], list);
    }
}

json_t *cli_identity_json(const struct cli_cluster *c)
{
    json_t *list = json_array();
    for (size_t i = 0; i < c->responses_count; i++) {
        const struct cli_response *r = &c->responses[i];
        if (r->shown)
            continue;
        cli_row_add(list, "{s:s, s:i, s:o, s:i, s:o, s:o}", "kind",
                    r->cluster == c->shown_cluster ? "duplicate_node_id" : "other_cluster",
                    "node_id", r->status->node_id, "host", cli_text_json(r->host), "port",
                    (int)r->port, "cluster_id", cli_text_json(r->status->cluster_id),
                    "configured_cluster_id", cli_text_json(r->status->configured_cluster_id));
    }
    return list;
}
