/* Sentences about disks, limits and risky settings. A problem makes the cluster unhealthy; a
 * warning does not. */
#include "broker/admin/report/cluster.h"

#include "broker/admin/report/bucket.h"
#include "broker/admin/report/directories.h"
#include "broker/admin/report/mirrors.h"
#include "broker/admin/report/space.h"
#include "broker/admin/report/weakness.h"
#include "broker/tls/certificate.h"
#include "proto/base/scoped.h"
#include "proto/cluster/space.h"

enum {
    LIMIT_PROBLEM_MS = 30000, /* refused clients retry more often than this */
    LIMIT_WARNING_MS = 3600000,
    DAY_MS = 86400000,
};

void cli_sentence_add(json_t *list, struct kb_buf *text)
{
    KB_SCOPED_BUF safe = {0};
    kw_escape_controls((struct kw_str){(const char *)text->data, (int32_t)text->size}, &safe);
    if (safe.size > 0)
        (void)json_array_append_new(
            list, cli_str_json((struct kw_str){(const char *)safe.data, (int32_t)safe.size}));
    kb_buf_release(text);
}

static bool is_problem(const Kvorum__StatusLimit *l)
{
    return l->outage && l->age_ms < LIMIT_PROBLEM_MS;
}

bool cli_node_has_problem(const Kvorum__StatusResponse *s)
{
    for (size_t i = 0; i < s->n_notices; i++) {
        if (s->notices[i]->problem)
            return true;
    }
    for (size_t i = 0; i < s->n_limits; i++) {
        if (is_problem(s->limits[i]))
            return true;
    }
    return false;
}

static void report_limits(const Kvorum__StatusResponse *s, bool problems, json_t *list)
{
    for (size_t i = 0; i < s->n_limits; i++) {
        const Kvorum__StatusLimit *l = s->limits[i];
        struct kb_buf text = {0};
        if (is_problem(l) != problems || l->age_ms >= LIMIT_WARNING_MS)
            continue;
        kb_buf_printf(
            &text, "node %d hit the limit %s of %" PRIu64 " (hits: %" PRIu64 ", last: %s): %s. ",
            s->node_id, l->name, l->value, l->hits, CLI_AGE_TEXT((int64_t)l->age_ms), l->effect);
        if (l->client != NULL)
            kb_buf_printf(&text, "The client that uses the most has %s. ", l->client);
        if (l->key != NULL)
            kb_buf_printf(&text, "It is set by %s.", l->key);
        else
            kb_buf_append_str(&text, "This limit is fixed.");
        cli_sentence_add(list, &text);
    }
}

/* Adds a node's notices to the list, except the one with the key `except`. */
static void report_notices(const Kvorum__StatusResponse *s, bool problems, const char *except,
                           json_t *list)
{
    for (size_t i = 0; i < s->n_notices; i++) {
        struct kb_buf text = {0};
        if (except != NULL && kw_str_is(kw_str_of(s->notices[i]->key), except))
            continue;
        if (s->notices[i]->text != NULL && (s->notices[i]->problem != 0) == problems)
            kb_buf_printf(&text, "node %d: %s", s->node_id, s->notices[i]->text);
        cli_sentence_add(list, &text);
    }
}

bool cli_node_refuses_server(const Kvorum__StatusResponse *s)
{
    for (size_t i = 0; i < s->n_unknown_servers; i++) {
        if (s->unknown_servers[i]->refusal != NULL)
            return true;
    }
    return false;
}

static void report_servers(const Kvorum__StatusResponse *s, json_t *list)
{
    for (size_t i = 0; i < s->n_unknown_servers; i++) {
        const Kvorum__StatusBootstrapServer *server = s->unknown_servers[i];
        struct kb_buf text = {0};
        if (server->refusal != NULL)
            kb_buf_printf(&text,
                          "node %d refuses %s:%u of controller.quorum.bootstrap.servers (%s). List "
                          "only nodes of this cluster.",
                          s->node_id, server->host, server->port, server->refusal);
        else if (s->cluster_id == NULL)
            kb_buf_printf(
                &text, "node %d waits for %s:%u of controller.quorum.bootstrap.servers%s%s.",
                s->node_id, server->host, server->port, server->obstacle != NULL ? ": " : "",
                server->obstacle != NULL ? server->obstacle : "");
        cli_sentence_add(list, &text);
    }
}

/* One of several, which directories.c names. */
static bool has_full_directory(const Kvorum__StatusResponse *s)
{
    for (size_t i = 0; s->n_volumes > 1 && i < s->n_volumes; i++) {
        if (kw_str_is(kw_str_of(s->volumes[i]->state), "full"))
            return true;
    }
    return false;
}

void cli_node_problems(const Kvorum__StatusResponse *s, json_t *list)
{
    struct kb_buf text = {0};
    if (s->disk_full && !has_full_directory(s)) {
        kb_buf_printf(&text, "node %d %s: the disk of %s is full. ", s->node_id,
                      strcmp(s->state, "running") == 0 ? "cannot write" : "cannot join the cluster",
                      s->log_dir != NULL ? s->log_dir : "its data directory");
        cli_full_remedy(s, s->n_volumes == 1 ? s->volumes[0] : NULL, &text);
        kb_buf_append_str(&text, " The node continues without a restart.");
    }
    cli_sentence_add(list, &text);
    report_limits(s, true, list);
    report_notices(s, true, NULL, list);
    report_servers(s, list);
}

bool cli_disk_is_almost_full(const Kvorum__StatusResponse *s)
{
    return kc_volume_is_almost_full(s->volume_free_bytes, s->volume_bytes);
}

static void warn_of_space(const Kvorum__StatusResponse *s, json_t *list)
{
    struct kb_buf text = {0};
    if (s->disk_full || s->n_volumes > 1 || !cli_disk_is_almost_full(s))
        return;
    kb_buf_printf(&text, "the disk of node %d is %.0f %% full, with %s free. ", s->node_id,
                  100 - (double)s->volume_free_bytes * 100 / (double)s->volume_bytes,
                  CLI_BYTES_TEXT(s->volume_free_bytes));
    cli_space_remedy(s, &text);
    cli_sentence_add(list, &text);
}

static void warn_of_cordon(const struct cli_node *n, json_t *list)
{
    struct kb_buf text = {0};
    if (n->cordoned)
        kb_buf_printf(&text,
                      "node %d is cordoned and gets no new replicas. To uncordon it: kvorum node "
                      "drain %d --cancel",
                      n->id, n->id);
    cli_sentence_add(list, &text);
}

static void warn_of_strays(const Kvorum__StatusResponse *s, json_t *list)
{
    struct kb_buf text = {0};
    char size[16];
    cli_bytes_text(s->stray_bytes, size);
    if (s->stray_logs > 0)
        kb_buf_printf(
            &text,
            "node %d keeps %u stray log%s (%s), which DISK does not count. See: kvorum stray ls",
            s->node_id, s->stray_logs, s->stray_logs == 1 ? "" : "s", size);
    cli_sentence_add(list, &text);
}

static void warn_of_trash(const struct cli_cluster *c, json_t *list)
{
    struct kb_buf text = {0};
    uint64_t logs = 0;
    uint64_t bytes = 0;
    for (size_t i = 0; i < c->nodes_count; i++) {
        logs += c->nodes[i].status != NULL ? c->nodes[i].status->trash_logs : 0;
        bytes += c->nodes[i].status != NULL ? c->nodes[i].status->trash_bytes : 0;
    }
    if (logs > 0)
        kb_buf_printf(&text,
                      "the trash holds deleted topics (%s on all brokers), which DISK does not "
                      "count. See: kvorum trash ls",
                      CLI_BYTES_TEXT(bytes));
    cli_sentence_add(list, &text);
}

static void warn_of_listener(int32_t node_id, const Kvorum__StatusListener *l, json_t *list)
{
    struct kb_buf text = {0};
    int64_t days = l->certificate_left_ms / DAY_MS;
    if (l->name == NULL)
        return;
    if (l->has_certificate_left_ms && days < TLS_EXPIRY_WARNING_DAYS) {
        kb_buf_printf(&text, "the certificate chain of listener %s on node %d ", l->name, node_id);
        if (l->certificate_left_ms <= 0)
            kb_buf_printf(&text, "has expired, so new connections fail");
        else
            kb_buf_printf(&text, "expires within %d day%s", (int)days + 1, days > 0 ? "s" : "");
        kb_buf_printf(&text, ". Replace the key store; the node reloads it.");
    }
    cli_sentence_add(list, &text);
    if (l->exposed)
        kb_buf_printf(
            &text,
            "listener %s on node %d admits nodes without authentication: whoever reaches it can "
            "read and change all data. Map it to SSL or SASL_SSL, and finish any move that "
            "kvorum.peer.tls.mode or kvorum.peer.sasl.mode allows.",
            l->name, node_id);
    cli_sentence_add(list, &text);
}

static void warn_of_transactions(const struct cli_cluster *c, const Kvorum__StatusResponse *s,
                                 json_t *list)
{
    for (size_t i = 0; i < s->n_overdue_transactions; i++) {
        const Kvorum__StatusTransaction *t = s->overdue_transactions[i];
        struct kb_buf text = {0};
        if (cli_hanging_includes(c, t))
            continue; /* the problems name it */
        if (t->topic != NULL)
            kb_buf_printf(&text,
                          "a transaction of producer %" PRId64
                          " holds read_committed consumers of %s-%d at offset %" PRId64 ", %" PRIu64
                          " s past transaction.max.timeout.ms. See: %s",
                          t->producer_id, t->topic, t->partition, t->start_offset,
                          t->overdue_ms / 1000,
                          KW_COMMAND("kvorum txn describe --topic %s", t->topic));
        else if (t->state != NULL && t->transactional_id.len > 0)
            kb_buf_printf(
                &text,
                "transaction \"%.*s\" is still in %s %" PRIu64
                " s past its timeout and holds read_committed consumers back. It ends when its "
                "partitions and __transaction_state accept writes. See: kvorum txn describe",
                (int)t->transactional_id.len, (const char *)t->transactional_id.data, t->state,
                t->overdue_ms / 1000);
        cli_sentence_add(list, &text);
    }
}

/* The active controller's settings decide how topics are created. */
static void warn_of_replication(const struct cli_cluster *c, json_t *list)
{
    const Kvorum__StatusResponse *s = c->best;
    struct kb_buf text = {0};
    size_t replicas = s->offsets_replicas; /* 0: the topic does not exist */
    size_t brokers = 0;
    for (size_t i = 0; i < c->nodes_count; i++)
        brokers += !c->nodes[i].controller_only;
    size_t advised = brokers < 3 ? brokers : 3;
    if (replicas == 1 && advised > 1)
        kb_buf_printf(&text,
                      "__consumer_offsets has one replica: losing any node stops the consumer "
                      "groups it coordinates. To give it %zu: kvorum rebalance",
                      advised);
    else if (replicas == 0 && s->offsets_replication_factor == 1 && advised > 1)
        kb_buf_printf(
            &text,
            "offsets.topic.replication.factor=1: losing any node will stop the consumer groups it "
            "coordinates. Set it to %zu on all nodes before the first group starts.",
            advised);
    else if (replicas == 0 && s->offsets_replication_factor > brokers)
        kb_buf_printf(&text,
                      "offsets.topic.replication.factor=%u exceeds the number of nodes (%zu): "
                      "consumer groups cannot start. Lower it or add brokers.",
                      s->offsets_replication_factor, brokers);
    cli_sentence_add(list, &text);
    if (s->default_replication_factor > brokers)
        kb_buf_printf(
            &text,
            "default.replication.factor=%u exceeds the number of nodes (%zu): topics cannot be "
            "created with the defaults or automatically. Lower it or add brokers.",
            s->default_replication_factor, brokers);
    cli_sentence_add(list, &text);
}

/* Warns of a node whose default replication factor is 1 while other nodes have a higher one, as
 * happens on the first node of a cluster that has grown. If all nodes have 1, that is the
 * operator's choice. */
static void warn_of_single_replica_default(const struct cli_cluster *c, json_t *list)
{
    bool others_have_more = false;
    for (size_t i = 0; i < c->nodes_count; i++)
        others_have_more |= c->nodes[i].status != NULL &&
                            c->nodes[i].status->default_replication_factor > 1;
    for (size_t i = 0; others_have_more && i < c->nodes_count; i++) {
        struct kb_buf text = {0};
        if (c->nodes[i].status != NULL && c->nodes[i].status->default_replication_factor == 1)
            kb_buf_printf(&text,
                          "node %d runs with default.replication.factor=1, unlike other nodes, so "
                          "new topics may get one replica. Correct its settings, and restart it.",
                          c->nodes[i].id);
        cli_sentence_add(list, &text);
    }
}

/* NULL if the node is down or does not report the key. */
static const char *cleanup_default(const Kvorum__StatusResponse *s, const char *key)
{
    for (size_t i = 0; s != NULL && key != NULL && i < s->n_cleanup_defaults; i++) {
        const Kvorum__StatusSetting *setting = s->cleanup_defaults[i];
        if (setting->key != NULL && strcmp(setting->key, key) == 0)
            return setting->value;
    }
    return NULL;
}

static void warn_of_different_default(const struct cli_cluster *c, const char *key, json_t *list)
{
    KB_SCOPED_BUF values = {0};
    struct kb_buf text = {0};
    const char *previous = NULL;
    bool differs = false;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        const char *value = cleanup_default(s, key);
        if (value == NULL)
            continue;
        kb_buf_printf(&values, "%snode %d: %s", previous != NULL ? ", " : "", s->node_id, value);
        differs = differs || (previous != NULL && strcmp(previous, value) != 0);
        previous = value;
    }
    if (differs)
        kb_buf_printf(
            &text,
            "%s differs between brokers (%s): a longer value does not protect records that another "
            "broker leads. Set the same value on all. A shorter one then deletes records.",
            key, (const char *)values.data);
    cli_sentence_add(list, &text);
}

/* Both ends of every link warn of a failed login. One sentence among the problems is enough. */
static void drop_repeated_logins(const struct cli_cluster *c, json_t *list)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (!cli_refusal_is_problem(c, n) || strstr(n->refusal, "SASL login") == NULL)
            continue;
        for (size_t k = json_array_size(list); k > 0; k--) {
            const char *text = json_string_value(json_array_get(list, k - 1));
            if (text != NULL && strstr(text, n->refusal) != NULL)
                (void)json_array_remove(list, k - 1);
        }
    }
}

static void warn_of_node(const struct cli_node *n, json_t *list)
{
    struct kb_buf text = {0};
    if (strcmp(cli_node_state(n), "running") != 0)
        return;
    /* ACLs are the same on all running nodes, but each has its own super.users. */
    if (cli_node_denies(n))
        kb_buf_printf(&text,
                      "node %d denies the status request (%s), although other nodes allow it. "
                      "Compare super.users on all nodes.",
                      n->id, n->status->denied);
    cli_sentence_add(list, &text);
    if (n->controller_only && !n->voter)
        kb_buf_printf(
            &text, "node %d is a controller without a vote. To give it one: kvorum quorum add %d",
            n->id, n->id);
    cli_sentence_add(list, &text);
}

static bool has_listener(const Kvorum__StatusBroker *b, const char *name)
{
    for (size_t i = 0; i < b->n_endpoints; i++) {
        if (kw_str_is(kw_str_of(b->endpoints[i]->listener), name))
            return true;
    }
    return false;
}

static bool takes_clients(const Kvorum__StatusBroker *b)
{
    return !b->fenced && !b->controller_only;
}

static void warn_of_missing_listener(const Kvorum__StatusResponse *s, const char *name,
                                     json_t *list)
{
    KB_SCOPED_BUF ids = {0};
    struct kb_buf text = {0};
    size_t count = 0;
    for (size_t i = 0; i < s->n_brokers; i++) {
        if (takes_clients(s->brokers[i]) && !has_listener(s->brokers[i], name))
            kb_buf_printf(&ids, "%s%d", count++ > 0 ? ", " : "", s->brokers[i]->node_id);
    }
    if (count > 0)
        kb_buf_printf(&text,
                      "listener %s is missing on node%s %.*s, so its clients cannot reach the "
                      "partitions and groups that are led there. Add it to listeners and "
                      "advertised.listeners on every broker.",
                      name, CLI_PLURAL(count), (int)ids.size, (const char *)ids.data);
    cli_sentence_add(list, &text);
}

static void warn_of_missing_listeners(const Kvorum__StatusResponse *s, json_t *list)
{
    json_auto_t *seen = json_object();
    for (size_t i = 0; i < s->n_brokers; i++) {
        for (size_t k = 0; takes_clients(s->brokers[i]) && k < s->brokers[i]->n_endpoints; k++) {
            const char *name = s->brokers[i]->endpoints[k]->listener;
            if (name != NULL && json_object_get(seen, name) == NULL &&
                json_object_set_new(seen, name, json_true()) == 0)
                warn_of_missing_listener(s, name, list);
        }
    }
}

json_t *cli_cluster_warnings(const struct cli_cluster *c)
{
    json_t *list = json_array();
    cli_reach_warnings(c, list);
    const bool is_weak = cli_warn_of_weak_quorum(c->best, list);
    warn_of_replication(c, list);
    warn_of_single_replica_default(c, list);
    for (size_t i = 0; i < c->best->n_cleanup_defaults; i++)
        warn_of_different_default(c, c->best->cleanup_defaults[i]->key, list);
    for (size_t i = 0; i < c->nodes_count; i++) {
        warn_of_node(&c->nodes[i], list);
        warn_of_cordon(&c->nodes[i], list);
        cli_directories_report(c, &c->nodes[i], false, list);
        if (c->nodes[i].status == NULL)
            continue;
        report_limits(c->nodes[i].status, false, list);
        report_notices(c->nodes[i].status, false, is_weak ? "listed_without_vote" : NULL, list);
        warn_of_space(c->nodes[i].status, list);
        warn_of_strays(c->nodes[i].status, list);
        warn_of_transactions(c, c->nodes[i].status, list);
        for (size_t k = 0; k < c->nodes[i].status->n_listeners; k++)
            warn_of_listener(c->nodes[i].id, c->nodes[i].status->listeners[k], list);
    }
    warn_of_missing_listeners(c->best, list);
    warn_of_trash(c, list);
    cli_mirrors_warn(c, list);
    cli_bucket_warn(c, list);
    drop_repeated_logins(c, list);
    return list;
}
