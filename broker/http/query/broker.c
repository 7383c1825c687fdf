/* What the overview does not tell about one node: its listeners and replicas. */
#include "broker/admin/report/conditions.h"
#include "broker/http/query/private.h"
#include "proto/base/scoped.h"

/* A broker that hangs must not cost the page what the others know about it. */
enum { LOG_DIRS_WAIT_MS = 2500 };

const Kvorum__StatusBroker *http_registration(const struct cli_cluster *c, int32_t id)
{
    for (size_t i = 0; i < c->best->n_brokers; i++) {
        if (c->best->brokers[i]->node_id == id)
            return c->best->brokers[i];
    }
    return NULL;
}

static json_t *certificate_left_json(const Kvorum__StatusResponse *s, const char *listener)
{
    for (size_t i = 0; s != NULL && i < s->n_listeners; i++) {
        const Kvorum__StatusListener *l = s->listeners[i];
        if (l->has_certificate_left_ms && kw_str_equal(kw_str_of(l->name), kw_str_of(listener)))
            return json_integer(l->certificate_left_ms);
    }
    return json_null();
}

static json_t *listeners_json(const Kvorum__StatusBroker *b, const Kvorum__StatusResponse *s)
{
    json_t *list = json_array();
    for (size_t i = 0; b != NULL && i < b->n_endpoints; i++) {
        const Kvorum__StatusEndpoint *e = b->endpoints[i];
        (void)json_array_append_new(
            list, json_pack("{s:o, s:o, s:i, s:o}", "name", cli_str_json(kw_str_of(e->listener)),
                            "host", cli_str_json(kw_str_of(e->host)), "port", (int)e->port,
                            "certificate_left_ms", certificate_left_json(s, e->listener)));
    }
    return list;
}

static bool has(const int32_t *ids, int32_t count, int32_t id)
{
    return cli_ids_contain(ids, (size_t)count, id);
}

/* A new string. */
static char *replica_key(struct kw_str topic, int32_t partition)
{
    return kb_asprintf("%.*s-%d", CLI_STR(topic), partition);
}

/* A new object from replica_key to each replica that the metadata assigns to the broker. */
static json_t *assigned_replicas(const struct cli_cluster *cluster,
                                 const struct kw_metadata_response *m, int32_t id)
{
    json_t *replicas = json_object();
    for (int32_t i = 0; i < m->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &m->topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct kw_metadata_response_partition *p = &t->partitions[k];
            if (!has(p->replica_nodes, p->replica_nodes_count, id))
                continue;
            char *key = replica_key(t->name, p->partition_index);
            (void)json_object_set_new(
                replicas, key,
                json_pack("{s:o, s:i, s:b, s:b, s:b, s:b, s:s, s:n, s:n}", "topic",
                          cli_str_json(t->name), "partition", p->partition_index, "leader",
                          p->leader_id == id, "preferred", p->replica_nodes[0] == id, "in_sync",
                          has(p->isr_nodes, p->isr_nodes_count, id), "offline",
                          has(p->offline_replicas, p->offline_replicas_count, id), "condition",
                          cli_replica_condition(cluster, p, id), "size_bytes", "log_dir"));
            (void)kb_free(key);
        }
    }
    return replicas;
}

static void note_sizes(const struct kw_describe_log_dirs_response_result *dir,
                       const json_t *replicas)
{
    for (int32_t i = 0; i < dir->topics_count; i++) {
        const struct kw_describe_log_dirs_response_topic *t = &dir->topics[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            const struct kw_describe_log_dirs_response_partition *p = &t->partitions[k];
            char *key = replica_key(t->name, p->partition_index);
            json_t *replica = json_object_get(replicas, key);
            if (replica != NULL && !p->is_future_key) {
                (void)json_object_set_new(replica, "size_bytes", json_integer(p->partition_size));
                (void)json_object_set_new(replica, "log_dir", cli_str_json(dir->log_dir));
            }
            (void)kb_free(key);
        }
    }
}

/* Sets the size and directory of each replica, if the broker responds. */
static void ask_for_sizes(struct cli_client *c, int32_t id, const json_t *replicas)
{
    CLI_GAPS_EXCUSED; /* the sizes are then null */
    const struct kw_describe_log_dirs_request request = {.topics_count = -1};
    struct cli_request r = {
        .node_id = id, .api_key = KW_API_DESCRIBE_LOG_DIRS, .request = &request};
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    c->deadline_ms = cli_now_ms() + LOG_DIRS_WAIT_MS;
    if (cli_client_knows(c, id))
        (void)cli_client_call(c, &arena, &r, 1);
    const struct kw_describe_log_dirs_response *got = r.response;
    for (int32_t i = 0; got != NULL && i < got->results_count; i++)
        note_sizes(&got->results[i], replicas);
}

static int add_replicas(const struct cli_args *args, const struct cli_cluster *cluster, int32_t id,
                        json_t *to)
{
    struct cli_client c;
    int r = cli_client_init(&c, args);
    if (r == CLI_OK)
        r = cli_refresh_for(&c, "cannot list the replicas", NULL, 0);
    if (r == CLI_OK) {
        json_auto_t *replicas = assigned_replicas(cluster, c.metadata, id);
        json_t *list = json_array();
        ask_for_sizes(&c, id, replicas);
        for (void *at = json_object_iter(replicas); at != NULL;
             at = json_object_iter_next(replicas, at))
            (void)json_array_append(list, json_object_iter_value(at));
        (void)json_object_set_new(to, "replicas", list);
    }
    cli_client_release(&c);
    return r;
}

static int describe(const struct cli_args *args, const struct cli_cluster *c, int32_t id)
{
    const struct cli_node *n = cli_cluster_node(c, id);
    if (n == NULL) {
        cli_error("the cluster has no node %d", id);
        return CLI_NOT_FOUND;
    }
    const Kvorum__StatusBroker *b = http_registration(c, id);
    json_auto_t *o = json_pack("{s:i, s:o}", "node_id", id, "listeners",
                               listeners_json(b, n->status));
    int r = add_replicas(args, c, id, o);
    if (r == CLI_OK)
        cli_json_print(args, json_incref(o));
    return r;
}

int http_query_broker(const struct cli_args *args, const json_t *params)
{
    const char *text = http_param(params, "id");
    struct cli_cluster c = {.summary = true};
    int64_t id = 0;
    if (text == NULL || !cli_parse_number(text, 0, INT32_MAX, &id)) {
        cli_error("the parameter \"id\" must be the number of a node");
        return CLI_USAGE;
    }
    int r = cli_cluster_gather(args, false, &c);
    if (r == CLI_OK)
        r = describe(args, &c, (int32_t)id);
    cli_cluster_release(&c);
    return r;
}
