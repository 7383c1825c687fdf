/* Version 1 (the release with kvorum.version 1) did not read KAFKA_CFG_*, mounted files or the line
 * after a byte order mark. On a directory that it created, such settings must not delete records
 * or lock the broker out of its data. Later versions mark the directories that they create. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/properties.h"

#define MARKER "kvorum.settings"
#define MARKER_TEXT "# While this file exists, all configuration sources apply to this directory.\n"

bool srv_directory_has_data(const struct srv_host *h, const char *path)
{
    return srv_host_has_file(h, path, "kvorum.state") ||
           srv_host_has_file(h, path, "kvorum.founding") ||
           srv_host_has_file(h, path, "kvorum.reserve");
}

/* A start that failed early, for example on a port in use, leaves no marker and no metadata log. */
bool srv_directory_is_v1(const struct srv_host *h, const char *path)
{
    return srv_directory_has_data(h, path) && !srv_host_has_file(h, path, MARKER) &&
           srv_host_has_file(h, path, "__cluster_metadata-0/quorum-state");
}

/* Not synced: the node syncs the directory when it stores the cluster id, and a lost marker only
 * makes the broker keep more data. */
void srv_config_mark_directory(const struct srv_config *c)
{
    if (c->v1_directory || !srv_directory_has_data(c->host, c->log_dir) ||
        srv_host_has_file(c->host, c->log_dir, MARKER))
        return;
    char *path = kb_asprintf("%s%s/" MARKER, c->host->root, c->log_dir);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0 || write(fd, MARKER_TEXT, strlen(MARKER_TEXT)) < 0)
        kb_log_warn("server",
                    "event=config_warning text=\"cannot write " MARKER " in the data directory\"");
    if (fd >= 0)
        (void)close(fd);
    (void)kb_free(path);
}

/* ---- retention ---- */

static const char *v1_text(const struct srv_config *c, const char *key)
{
    const char *text = c->v1_values[meta_setting_index(key)].text;
    return text != NULL ? text : meta_setting(key).info.default_value;
}

static void hold_back(struct srv_config *c, const char *key)
{
    const struct srv_config_value *v = srv_config_value(c, key);
    if (!v->v2)
        return;
    srv_config_warn(c,
                    "%s: %s=%s is not applied: the version that created %s ignored it, and it "
                    "would delete data sooner. To apply it, set it as a KAFKA_ variable without "
                    "CFG_, or create the file %s/" MARKER,
                    v->where, key, v->text, c->log_dir, c->log_dir);
    const struct srv_config_value *before = &c->v1_values[meta_setting_index(key)];
    srv_config_derive(c, key, NULL);
    if (before->text != NULL)
        srv_config_set_v2(c, key, before->text, before->source, before->where);
}

/* Negative means unlimited. */
static bool is_shorter(int64_t now, int64_t before)
{
    return now >= 0 && (before < 0 || now < before);
}

static bool policy_gains(const struct srv_config *c, const char *policy)
{
    return strstr(srv_config_text(c, "log.cleanup.policy"), policy) != NULL &&
           strstr(v1_text(c, "log.cleanup.policy"), policy) == NULL;
}

void srv_config_keep_v1_retention(struct srv_config *c)
{
    static const char *const limits[] = {"log.retention.bytes", "offsets.retention.minutes",
                                         "log.cleaner.delete.retention.ms",
                                         "log.cleaner.min.compaction.lag.ms"};
    const char *key = NULL;
    if (!c->v1_directory)
        return;
    if (is_shorter(srv_config_retention_ms(c->values, &key),
                   srv_config_retention_ms(c->v1_values, &key))) {
        hold_back(c, "log.retention.ms");
        hold_back(c, "log.retention.minutes");
        hold_back(c, "log.retention.hours");
    }
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        if (is_shorter(srv_config_int(c, limits[i]), strtoll(v1_text(c, limits[i]), NULL, 10)))
            hold_back(c, limits[i]);
    }
    if (policy_gains(c, "delete") || policy_gains(c, "compact"))
        hold_back(c, "log.cleanup.policy");
}

/* ---- identity ---- */

static void read_properties(const struct srv_config *c, const char *name, kb_property_fn *fn,
                            void *arg)
{
    struct kb_buf text = {0};
    unsigned line = 0;
    char *path = kb_asprintf("%s/%s", c->log_dir, name);
    /* The node reports files that are unreadable or corrupt. */
    if (srv_host_read(c->host, path, KB_PROPERTIES_BYTES_MAX, &text) == 0)
        (void)kb_properties_parse((const char *)text.data, text.size, fn, arg, &line);
    kb_buf_release(&text);
    (void)kb_free(path);
}

static int count_line(void *arg, const char *key, const char *value, unsigned line)
{
    (void)key;
    (void)value;
    (void)line;
    ++*(size_t *)arg;
    return 0;
}

static void keep_node_id(struct srv_config *c, const char *stored)
{
    int64_t id = 0;
    const char *key = srv_config_is_set(c, "node.id")     ? "node.id"
                      : srv_config_is_set(c, "broker.id") ? "broker.id"
                                                          : srv_config_quorum_key(c);
    if (key == NULL || !srv_config_value(c, key)->v2 || c->observer || c->voters_count > 1 ||
        !srv_parse_int(stored, &id) || id < 0 || id > INT32_MAX || id == c->node_id)
        return;
    srv_config_warn(c,
                    "%s: node id %d is not applied: the version that created %s ignored it, so "
                    "this broker stays node %d",
                    srv_config_value(c, key)->where, (int)c->node_id, c->log_dir, (int)id);
    struct srv_voter_setting *self = srv_config_voter(c, c->node_id);
    c->node_id = (int32_t)id;
    if (self != NULL)
        self->id = c->node_id;
    srv_config_derive(c, "node.id", stored);
}

static int on_stored(void *arg, const char *key, const char *value, unsigned line)
{
    struct srv_config *c = arg;
    const struct srv_config_value *cluster = srv_config_value(c, "cluster.id");
    (void)line;
    if (strcmp(key, "node.id") == 0)
        keep_node_id(c, value);
    if (strcmp(key, "cluster.id") == 0 && cluster->v2 && strcmp(cluster->text, value) != 0) {
        srv_config_warn(c,
                        "%s: cluster id %s is not applied: the version that created %s ignored it. "
                        "Change it to %s, the id of this cluster",
                        cluster->where, cluster->text, c->log_dir, value);
        srv_config_derive(c, "cluster.id", NULL);
    }
    return 0;
}

void srv_config_keep_v1_identity(struct srv_config *c)
{
    size_t founders = 0;
    if (!c->v1_directory)
        return;
    read_properties(c, "kvorum.founding", count_line, &founders);
    if (founders == 1 && (c->voters_count > 1 || c->observer) &&
        v1_text(c, "controller.quorum.voters") == NULL) {
        const char *key = srv_config_quorum_key(c);
        srv_config_error(
            c,
            "%s: %s describes a cluster of several nodes, but %s holds a cluster of this node "
            "alone, created by a version that ignored the setting. Clusters cannot be merged. "
            "Remove the setting to serve this data, or use an empty data directory on every node",
            srv_config_value(c, key)->where, key, c->log_dir);
        return;
    }
    read_properties(c, "meta.properties", on_stored, c);
}

/* ---- releases without config providers ---- */

static int keep_if_literal(void *arg, const char *key, const char *value, unsigned line)
{
    struct srv_config *c = arg;
    const struct srv_config_value *v = srv_config_value(c, "cluster.id");
    if (strcmp(key, "cluster.id") != 0 || strcmp(value, v->written) != 0)
        return 0;
    srv_config_notice(c,
                      "%s: the placeholder in cluster.id is not expanded, because the cluster was "
                      "created with the placeholder itself as its id",
                      v->where);
    srv_config_derive(c, "cluster.id", value);
    return 1;
}

void srv_config_keep_literal_cluster_id(struct srv_config *c)
{
    if (srv_config_value(c, "cluster.id")->written != NULL)
        read_properties(c, "meta.properties", keep_if_literal, c);
}
