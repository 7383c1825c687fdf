#include "broker/admin/report/bucket.h"
#include "broker/admin/report/conditions.h"
#include "broker/admin/report/directories.h"
#include "broker/admin/report/events.h"
#include "broker/admin/report/failover.h"
#include "broker/admin/report/levels.h"
#include "broker/admin/report/mirrors.h"
#include "broker/admin/report/timeline.h"

const char *cli_node_absence_text(const struct cli_node *n)
{
    if (n->foreign)
        return "not in this cluster";
    if (n->address_of >= 0)
        return "another node has its address";
    return n->refusal != NULL && n->tls_failure == NULL && !n->indirect ? "handshake failed"
                                                                        : cli_node_down_reason(n);
}

static json_t *threads_json(const Kvorum__StatusResponse *s)
{
    json_t *groups = json_array();
    for (size_t i = 0; i < s->n_threads; i++) {
        const Kvorum__StatusThreads *t = s->threads[i];
        (void)json_array_append_new(
            groups, json_pack("{s:s, s:I, s:I, s:I}", "pool", t->name, "count",
                              (json_int_t)t->count, "busy_ms", (json_int_t)(t->busy_us / 1000),
                              "busiest_percent", (json_int_t)t->busiest_percent));
    }
    return groups;
}

static json_t *limits_json(const Kvorum__StatusResponse *s)
{
    json_t *list = json_array();
    for (size_t i = 0; i < s->n_limits; i++) {
        const Kvorum__StatusLimit *l = s->limits[i];
        cli_row_add(list, "{s:s, s:s?, s:I, s:I, s:I, s:s, s:s?}", "name", l->name, "key", l->key,
                    "value", (json_int_t)l->value, "hits", (json_int_t)l->hits, "age_ms",
                    (json_int_t)l->age_ms, "effect", l->effect, "client", l->client);
    }
    return list;
}

static json_t *storage_json(const Kvorum__StatusResponse *s)
{
    return json_pack("{s:o, s:b, s:o, s:o, s:o, s:o}", "log_dir", cli_text_json(s->log_dir), "full",
                     s->disk_full, "volume_bytes",
                     cli_number_json(s->has_volume_bytes, s->volume_bytes), "free_bytes",
                     cli_number_json(s->has_volume_free_bytes, s->volume_free_bytes), "stray_logs",
                     cli_number_json(s->has_stray_logs, s->stray_logs), "stray_bytes",
                     cli_number_json(s->has_stray_bytes, s->stray_bytes));
}

static json_t *node_json(const struct cli_cluster *c, const struct cli_node *n)
{
    const Kvorum__StatusResponse *s = n->status;
    json_t *o = json_pack("{s:i, s:s, s:s, s:b, s:b, s:b, s:I, s:I, s:I, s:s?, s:i}", "node_id",
                          n->id, "state", cli_node_state(n), "role", cli_node_role(c, n), "up",
                          cli_node_is_up(n), "voter", n->voter, "fenced", n->fenced, "leaders",
                          (json_int_t)n->leaders, "in_isr", (json_int_t)n->in_isr, "assigned",
                          (json_int_t)n->assigned, "host", n->host, "port", (int)n->port);
    (void)json_object_set_new(o, "condition", json_string(cli_node_condition(n)));
    (void)json_object_set_new(o, "in_sync", json_integer((json_int_t)cli_node_in_sync(n)));
    const bool is_old = cli_cluster_is_outdated(c) ||
                        (!cli_node_is_in_service(n) && n->leaders + n->in_isr > 0);
    (void)json_object_set_new(o, "outdated", json_boolean(is_old));
    (void)json_object_set_new(o, "leading", json_integer((json_int_t)cli_node_leading(n)));
    (void)json_object_set_new(o, "responded", json_boolean(s != NULL));
    (void)json_object_set_new(o, "cordoned", json_boolean(n->cordoned));
    (void)json_object_set_new(o, "controller_only", json_boolean(n->controller_only));
    (void)json_object_set_new(o, "directories", cli_directories_json(c, n));
    if (s == NULL) {
        if (!n->indirect || cli_node_is_out_of_reach(n))
            (void)json_object_set_new(o, "error", json_string(cli_node_absence_text(n)));
        if (n->seen_age_ms >= 0)
            (void)json_object_set_new(o, "seen_age_ms", json_integer(n->seen_age_ms));
        return o;
    }
    json_auto_t *more = json_pack("{s:I, s:I, s:I, s:I, s:i, s:I, s:I, s:s?, s:s?}", "term",
                                  (json_int_t)s->term, "commit_index", (json_int_t)s->commit_index,
                                  "applied_index", (json_int_t)s->applied_index, "last_index",
                                  (json_int_t)s->last_index, "leader_id", s->leader_id, "uptime_ms",
                                  (json_int_t)s->uptime_ms, "disk_bytes", (json_int_t)s->disk_bytes,
                                  "version", s->version, "directory_id", s->directory_id);
    json_t *counters = json_object();
    for (size_t i = 0; i < s->n_counters; i++)
        (void)json_object_set_new(counters, s->counters[i]->name,
                                  json_integer((json_int_t)s->counters[i]->value));
    (void)json_object_set_new(more, "counters", counters);
    (void)json_object_set_new(more, "limits", limits_json(s));
    (void)json_object_set_new(more, "storage", storage_json(s));
    (void)json_object_set_new(more, "threads", threads_json(s));
    (void)json_object_update(o, more);
    return o;
}

json_t *cli_cluster_json(const struct cli_cluster *c)
{
    return json_pack(
        "{s:s?, s:s, s:i, s:I, s:I, s:I, s:I, s:b, s:b, s:{s:I, s:I, s:I, s:I, s:I, s:I}}",
        "cluster_id", c->best->cluster_id, "verdict", cli_verdict_name(c->verdict), "controller_id",
        c->controller_id, "nodes", (json_int_t)c->nodes_count, "nodes_up", (json_int_t)c->nodes_up,
        "voters", (json_int_t)c->voters, "voters_up", (json_int_t)c->voters_up, "metadata_changes",
        c->changes, "metadata_outdated", cli_cluster_is_outdated(c), "partitions", "total",
        (json_int_t)c->partitions, "leaderless", (json_int_t)c->leaderless, "under_replicated",
        (json_int_t)c->under_replicated, "under_min_isr", (json_int_t)c->under_min_isr, "moving",
        (json_int_t)c->moving, "refusing_writes", (json_int_t)c->refusing);
}

json_t *cli_status_json(const struct cli_cluster *c)
{
    json_t *o = cli_cluster_json(c);
    json_t *nodes = json_array();
    json_t *mirrors = json_array();
    for (size_t i = 0; c->mirrors != NULL && i < c->mirrors->n_mirrors; i++)
        (void)json_array_append_new(mirrors, cli_mirror_summary_json(c->mirrors->mirrors[i]));
    for (size_t i = 0; i < c->nodes_count; i++)
        (void)json_array_append_new(nodes, node_json(c, &c->nodes[i]));
    (void)json_object_set_new(o, "spare_voters", json_integer((json_int_t)cli_spare_voters(c)));
    (void)json_object_set_new(o, "node_list", nodes);
    (void)json_object_set_new(o, "problems", cli_words_problems(c));
    (void)json_object_set_new(o, "warnings", cli_cluster_warnings(c));
    (void)json_object_set_new(o, "conflicts", cli_identity_json(c));
    (void)json_object_set_new(o, "features", cli_features_json(c));
    (void)json_object_set_new(o, "isr_left", cli_isr_leavers_json(c));
    (void)json_object_set_new(o, "last_failover", cli_last_failover_json(c));
    (void)json_object_set_new(o, "events", cli_events_json(c));
    (void)json_object_set_new(o, "mirrors", mirrors);
    (void)json_object_set_new(o, "bucket", cli_bucket_json(c));
    return o;
}
