/* The id and role of this node, and the voters of its cluster. */
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define VOTERS "controller.quorum.voters"
#define INITIAL "kvorum.initial.controllers"
#define BOOTSTRAP "controller.quorum.bootstrap.servers"
#define WAIT_FOR "kvorum.bootstrap.wait.for"
#define AUTO_JOIN "controller.quorum.auto.join.enable"

enum { FIRST_GENERATED_ID = 1001 }; /* the broker id that ZooKeeper hands out first */

const char *srv_config_quorum_key(const struct srv_config *c)
{
    return srv_config_has(c, VOTERS)      ? VOTERS
           : srv_config_has(c, INITIAL)   ? INITIAL
           : srv_config_has(c, BOOTSTRAP) ? BOOTSTRAP
                                          : NULL;
}

static int parse_id(const char *text, size_t size, int32_t *ret)
{
    int64_t id = 0;
    char *digits = kb_strndup(text, size);
    bool valid = srv_parse_int(digits, &id) && id >= 0 && id <= INT32_MAX;
    (void)kb_free(digits);
    *ret = (int32_t)id;
    return valid ? 0 : -KB_EINVAL;
}

static int parse_voter(const char *key, const char *item, size_t size,
                       struct srv_voter_setting *ret)
{
    struct srv_voter_setting v = {.id = -1};
    const char *end = item + size;
    if (strcmp(key, BOOTSTRAP) == 0) { /* Kafka allows NAME:// in front */
        const char *scheme = memmem(item, size, "://", 3);
        item = scheme != NULL ? scheme + 3 : item;
    } else {
        const char *at = memchr(item, '@', size);
        if (at == NULL || parse_id(item, (size_t)(at - item), &v.id) < 0)
            return -KB_EINVAL;
        item = at + 1;
    }
    /* Nodes generate their directory ids and exchange them, so a configured one is not needed. */
    const char *colon = memrchr(item, ':', (size_t)(end - item));
    if (strcmp(key, INITIAL) == 0 && colon != NULL && (size_t)(end - colon) > strlen(":65535"))
        end = colon;
    int r = srv_parse_host_port(item, (size_t)(end - item), &v.host, &v.port);
    if (r < 0)
        return r;
    if (v.host[0] == '\0' || v.port == 0) {
        (void)kb_free(v.host);
        return -KB_EINVAL;
    }
    *ret = v;
    return 0;
}

struct srv_voter_setting *srv_config_voter(const struct srv_config *c, int32_t id)
{
    for (size_t i = 0; i < c->voters_count; i++) {
        if (c->voters[i].id == id)
            return &c->voters[i];
    }
    return NULL;
}

static bool voter_fits(struct srv_config *c, const char *key, const struct srv_voter_setting *v)
{
    if (v->id >= 0 && srv_config_voter(c, v->id) != NULL) {
        srv_config_error(c, "%s names node %d twice", key, (int)v->id);
        return false;
    }
    for (size_t i = 0; i < c->voters_count; i++) {
        if (v->id < 0 && v->port == c->voters[i].port &&
            strcasecmp(v->host, c->voters[i].host) == 0) {
            srv_config_error(c, "%s names %s:%u twice. List each controller once", key, v->host,
                             v->port);
            return false;
        }
    }
    if (c->voters_count == SRV_VOTERS_MAX)
        srv_config_error(c, "%s names more than %d voters", key, SRV_VOTERS_MAX);
    return c->voters_count < SRV_VOTERS_MAX;
}

static bool parse_voters(struct srv_config *c, const char *key)
{
    const char *text = srv_config_text(c, key);
    const char *item = NULL;
    size_t size = 0;
    c->voters = kb_new_array(struct srv_voter_setting, SRV_VOTERS_MAX);
    for (const char *at = text; srv_next_item(&at, &item, &size);) {
        struct srv_voter_setting v;
        if (parse_voter(key, item, size, &v) < 0) {
            srv_config_error(c, "%s: \"%.*s\" is not %shost:port%s", key, (int)size, item,
                             strcmp(key, BOOTSTRAP) == 0 ? "" : "id@", srv_template_hint(text));
            return false;
        }
        if (!voter_fits(c, key, &v)) {
            (void)kb_free(v.host);
            return false;
        }
        c->voters[c->voters_count++] = v;
    }
    return true;
}

static void parse_witnesses(struct srv_config *c)
{
    const char *item = NULL;
    size_t size = 0;
    size_t capacity = 0;
    for (const char *at = srv_config_text(c, WAIT_FOR); srv_next_item(&at, &item, &size);) {
        kb_array_reserve(c->witnesses, c->witnesses_count, capacity);
        if (parse_voter(BOOTSTRAP, item, size, &c->witnesses[c->witnesses_count]) == 0)
            c->witnesses_count++;
        else
            srv_config_error(c, WAIT_FOR ": \"%.*s\" is not host:port", (int)size, item);
    }
}

static bool finish_id(struct srv_config *c, const char *key)
{
    bool has_old = srv_config_is_set(c, "broker.id") && srv_config_int(c, "broker.id") >= 0;
    if (srv_config_is_set(c, "node.id")) {
        c->node_id = (int32_t)srv_config_int(c, "node.id");
        if (has_old && srv_config_int(c, "broker.id") != c->node_id)
            srv_config_error(c, "node.id is %d and broker.id, its old name, is %lld. Remove one",
                             (int)c->node_id, (long long)srv_config_int(c, "broker.id"));
    } else if (has_old) {
        c->node_id = (int32_t)srv_config_int(c, "broker.id");
    } else if (c->voters_count <= 1) {
        c->node_id = c->voters_count == 1 && c->voters[0].id >= 0 ? c->voters[0].id : 1;
    } else {
        srv_config_error(c, "node.id is not set: which of the nodes in %s is this one? Set node.id",
                         key);
        return false;
    }
    return true;
}

static void check_roles(struct srv_config *c, const char *key, const char *roles)
{
    bool controller = strstr(roles, "controller") != NULL;
    if (!controller && c->voters_count == 0)
        srv_config_error(c, "process.roles=broker needs " VOTERS " or " BOOTSTRAP
                            ", to know which cluster to join");
    else if (!controller && srv_config_voter(c, c->node_id) != NULL)
        srv_config_error(
            c, "node %d is in %s, but process.roles=broker. Use process.roles=broker,controller",
            (int)c->node_id, key);
}

void srv_config_finish_node(struct srv_config *c)
{
    const char *key = srv_config_quorum_key(c);
    const char *roles = srv_config_has(c, "process.roles") ? srv_config_text(c, "process.roles")
                                                           : NULL;
    parse_witnesses(c);
    if (key != NULL && !parse_voters(c, key))
        return;
    if (!finish_id(c, key))
        return;
    bool bootstrap = srv_config_voter(c, -1) != NULL;
    bool unlisted = !bootstrap && c->voters_count > 0 && srv_config_voter(c, c->node_id) == NULL;
    c->observer = roles != NULL ? strstr(roles, "controller") == NULL : unlisted;
    c->controller_only = roles != NULL && !c->observer && strstr(roles, "broker") == NULL;
    /* A node that only joins may know any subset of the controllers. */
    if (c->voters_count > 0 && c->voters_count % 2 == 0 && !unlisted && !c->observer)
        srv_config_error(c,
                         "%s names %zu voters, an even number: that survives no more failures than "
                         "%zu, and can split into halves that both stop. Use %zu or %zu",
                         key, c->voters_count, c->voters_count - 1, c->voters_count - 1,
                         c->voters_count + 1);
    else if (roles != NULL)
        check_roles(c, key, roles);
}

/* ---- settings that describe another topology than the one that would form ---- */

static const char *needs_several_brokers(const struct srv_config *c)
{
    static const char *const keys[] = {"default.replication.factor",
                                       "offsets.topic.replication.factor", "min.insync.replicas"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (srv_config_is_set(c, keys[i]) && srv_config_int(c, keys[i]) > 1)
            return keys[i];
    }
    return NULL;
}

static void check_zookeeper(struct srv_config *c)
{
    const struct srv_config_value *v = srv_config_other(c, "zookeeper.connect");
    const char *remedy = srv_refused_key_find("zookeeper.connect")->remedy;
    const char *key = needs_several_brokers(c);
    if (v == NULL || v->text[0] == '\0' || c->voters_count > 0)
        return;
    if (key != NULL && !srv_directory_has_data(c->host, c->log_dir))
        srv_config_error(c,
                         "%s: with zookeeper.connect this broker would run alone, but %s=%s needs "
                         "several brokers. %s. For a single broker, set %s=1",
                         v->where, key, srv_config_text(c, key), remedy, key);
    else if (c->node_id > 1 && c->node_id != FIRST_GENERATED_ID)
        srv_config_notice(c,
                          "%s: zookeeper.connect is set and the id is %d, as if there were other "
                          "brokers, but this broker runs alone, as a cluster of its own. %s",
                          v->where, (int)c->node_id, remedy);
    else
        srv_config_warn(
            c,
            "%s: zookeeper.connect is set, but this broker runs alone, as a cluster of its own. %s",
            v->where, remedy);
}

void srv_config_check_topology(struct srv_config *c)
{
    const struct srv_config_value *join = srv_config_other(c, AUTO_JOIN);
    if (join != NULL && strcasecmp(join->text, "true") == 0 && !c->observer &&
        c->voters_count == 1 && c->voters[0].id < 0)
        srv_config_error(c, "%s: " AUTO_JOIN " is true. %s", join->where,
                         srv_refused_key_find(AUTO_JOIN)->remedy);
    check_zookeeper(c);
}
