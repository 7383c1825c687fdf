#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "broker/api/initial_topics.h"
#include "broker/node/base/notices.h"
#include "broker/node/node.h"
#include "broker/server/bucket_check.h"
#include "broker/server/config/config_text.h"
#include "broker/server/certificates.h"
#include "broker/server/collector.h"
#include "broker/server/controller_expiry.h"
#include "broker/server/env.h"
#include "broker/server/probe.h"
#include "broker/server/server.h"
#include "broker/server/signing_keys.h"
#include "coordinator/metadata/topic_config.h"
#include "coordinator/metadata/v1_ignored.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/quote.h"

/* The broker as the service of a process: configuration to node_config, and the node's life. */

static struct node_voter_config *copy_addresses(const struct srv_voter_setting *from, size_t count)
{
    struct node_voter_config *to = kb_new_array(struct node_voter_config, count);
    for (size_t i = 0; i < count; i++)
        to[i] = (struct node_voter_config){from[i].id, kb_strdup(from[i].host), from[i].port};
    return to;
}

static void copy_listeners(const struct srv_config *c, struct node_config *n)
{
    n->listeners = kb_new_array(struct node_listener_config, c->listeners_count);
    n->listeners_count = c->listeners_count;
    for (size_t i = 0; i < c->listeners_count; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        n->listeners[i] = (struct node_listener_config){
            .name = kb_strdup(l->name),
            .host = kb_strdup(l->host),
            .port = l->port,
            .advertised_host = kb_strdup(l->advertised_host),
            .advertised_port = l->advertised_port,
            .controller = l->controller,
            .protocol = l->protocol,
            .exposed = l->exposed,
            .inter_broker = l->inter_broker,
            .unbound = l->unbound,
            .advertises_default = l->advertises_default,
        };
    }
    n->voters = copy_addresses(c->voters, c->voters_count);
    n->voters_count = c->voters_count;
    n->witnesses = copy_addresses(c->witnesses, c->witnesses_count);
    n->witnesses_count = c->witnesses_count;
}

/* A node without replicas needs only its metadata directory. */
static void copy_directories(const struct srv_config *c, struct node_config *n)
{
    n->log_dir = kb_strdup(c->log_dir);
    n->working_dir = getcwd(NULL, 0);
    n->log_dirs_count = c->controller_only ? 0 : c->log_dirs_count;
    n->log_dirs = kb_new_array(char *, n->log_dirs_count);
    for (size_t i = 0; i < n->log_dirs_count; i++)
        n->log_dirs[i] = kb_strdup(c->log_dirs[i]);
}

/* ---- defaults of topics ---- */

static void add_default(struct node_config *n, const char *name, char *value)
{
    size_t size = (n->topic_defaults_count + 1) * sizeof(n->topic_defaults[0]);
    n->topic_defaults = kb_realloc(n->topic_defaults, size);
    n->topic_defaults[n->topic_defaults_count++] = (struct node_topic_default){kb_strdup(name),
                                                                               value};
}

/* Whether the data directory has run without this setting, because version 1 did not see it. */
static bool unset_in_v1(const struct srv_config *c, const char *key)
{
    return c->v1_directory && (key == NULL || c->v1_values[meta_setting_index(key)].text == NULL);
}

/* A time that Kafka takes under several names; the finest unit wins. A negative one is no limit. */
static void add_time(const struct srv_config *c, struct node_config *n, const char *topic_name,
                     const char *ms_key, const char *minutes_key, const char *hours_key)
{
    const char *key = ms_key;
    int64_t factor = 1;
    if (!srv_config_is_set(c, ms_key)) {
        bool minutes = minutes_key != NULL && srv_config_is_set(c, minutes_key);
        key = minutes ? minutes_key : hours_key;
        factor = minutes ? 60000 : 3600000;
    }
    if (!srv_config_is_set(c, key))
        return;
    int64_t v = srv_config_int(c, key);
    add_default(n, topic_name, kb_asprintf("%lld", (long long)(v < 0 ? -1 : v * factor)));
    if (unset_in_v1(c, ms_key) && unset_in_v1(c, minutes_key) && unset_in_v1(c, hours_key))
        add_default(n, META_STATIC_V1_IGNORED, kb_strdup(topic_name));
}

static void copy_topic_defaults(const struct srv_config *c, struct node_config *n)
{
    for (size_t i = 0; i < meta_settings_count(); i++) {
        const char *key = meta_setting_at(i).info.name;
        int topic_key = meta_topic_key_find_broker(key);
        if (topic_key < 0 || !srv_config_is_set(c, key))
            continue;
        const char *name = meta_topic_key_info((enum meta_topic_key)topic_key)->name;
        if (strcmp(name, "retention.ms") == 0 || strcmp(name, "segment.ms") == 0 ||
            strcmp(name, "segment.jitter.ms") == 0)
            continue;
        add_default(n, name, kb_strdup(srv_config_text(c, key)));
        if (unset_in_v1(c, key))
            add_default(n, META_STATIC_V1_IGNORED, kb_strdup(name));
    }
    add_time(c, n, "retention.ms", "log.retention.ms", "log.retention.minutes",
             "log.retention.hours");
    add_time(c, n, "segment.ms", "log.roll.ms", NULL, "log.roll.hours");
    add_time(c, n, "segment.jitter.ms", "log.roll.jitter.ms", NULL, "log.roll.jitter.hours");
}

/* ---- other settings ---- */

static void copy_settings(const struct srv_config *c, struct node_config *n)
{
    for (size_t i = 0; i < meta_settings_count(); i++) {
        struct meta_key key = meta_setting_at(i);
        if (c->values[i].text != NULL) /* set, or derived from other settings */
            node_config_set(n, key.info.name, c->values[i].text);
        /* Tools compute with numbers and choices, and a valid one cannot be a password. */
        n->settings[i].secret = c->values[i].written != NULL && key.choices == NULL &&
                                (key.info.type == META_TYPE_STRING ||
                                 key.info.type == META_TYPE_LIST);
    }
    /* DescribeConfigs shows the size in effect. */
    struct node_setting *dedupe =
        &n->settings[meta_setting_index("log.cleaner.dedupe.buffer.size")];
    if (dedupe->value == NULL)
        return;
    (void)kb_free(dedupe->value);
    dedupe->value = kb_asprintf("%llu", (unsigned long long)node_config_cleaner_bytes(n));
}

static void copy_consumer_choices(const struct srv_config *c, struct consumer_options *o)
{
    const char *policy = srv_config_text(c, "group.consumer.migration.policy");
    const char *list = srv_config_text(c, "group.consumer.assignors");
    bool both = strcasecmp(policy, "bidirectional") == 0;
    o->upgrade = both || strcasecmp(policy, "upgrade") == 0;
    o->downgrade = both || strcasecmp(policy, "downgrade") == 0;
    const char *item = NULL;
    size_t size = 0;
    unsigned listed = 0;
    while (srv_next_item(&list, &item, &size)) {
        enum consumer_assignor assignor = CONSUMER_UNIFORM;
        if (srv_is_choice("range|org.apache.kafka.coordinator.group.assignor.RangeAssignor", item,
                          size)) {
            assignor = CONSUMER_RANGE;
        } else if (!srv_is_choice(
                       "uniform|org.apache.kafka.coordinator.group.assignor.UniformAssignor", item,
                       size)) {
            kb_log_warn("groups", "event=assignor_skipped name=%s remedy=\"use uniform or range\"",
                        KB_QUOTE_BYTES(item, size));
            continue;
        }
        if (listed == 0)
            o->default_assignor = assignor;
        listed |= 1U << assignor;
    }
    o->default_assignor_only = listed == 1U << o->default_assignor;
}

/* No peer can know a port that is chosen at each start. */
static uint32_t solo_bootstrap_delay_ms(const struct srv_config *c)
{
    for (size_t i = 0; i < c->listeners_count; i++) {
        if (c->listeners[i].controller && c->listeners[i].port != 0)
            return (uint32_t)srv_config_int(c, "kvorum.bootstrap.delay.ms");
    }
    return 0;
}

void srv_node_config(const struct srv_config *c, struct node_config *ret)
{
    node_config_init(ret);
    ret->node_id = c->node_id;
    ret->observer = c->observer;
    ret->controller_only = c->controller_only;
    ret->solo_bootstrap_delay_ms = solo_bootstrap_delay_ms(c);
    ret->rack_aware_fetch = srv_config_rack_aware_fetch(c);
    copy_directories(c, ret);
    if (srv_config_text(c, "authorizer.class.name")[0] != '\0')
        ret->acl_mode = srv_config_bool(c, "allow.everyone.if.no.acl.found")
                            ? NODE_ACL_ALLOW_BY_DEFAULT
                            : NODE_ACL_DENY_BY_DEFAULT;
    copy_listeners(c, ret);
    ret->sasl = node_sasl_ref(c->sasl);
    if (c->http.urls_count > 0) {
        char *url = srv_url_format(&c->http.urls[0]);
        (void)snprintf(ret->console_url, sizeof(ret->console_url), "%s", url);
        (void)kb_free(url);
    }
    copy_settings(c, ret);
    copy_consumer_choices(c, &ret->consumer_groups);
    copy_topic_defaults(c, ret);
}

/* ---- the service ---- */

struct broker {
    struct node *node;
    struct api_initial_topics *topics;
    struct srv_signing_keys *signing_keys;
    struct srv_certificates *certificates; /* borrowed */
    struct srv_controller_expiry *controller_expiry;
    struct srv_collector *collector;
    struct srv_probes *probes;
    struct srv_bucket_watch *bucket_watch;
};

static void *service_open(struct kb_env *env, const struct srv_config *config, void *arg)
{
    const struct srv_node_apis *apis = arg;
    struct node_config n;
    srv_node_config(config, &n);
    n.version = kb_strdup(KVORUM_VERSION);
    if (apis != NULL) {
        n.apis = apis->apis;
        n.apis_count = apis->count;
    }
    struct broker *b = kb_new(struct broker);
    b->node = node_new(env, &n);
    node_config_release(&n);
    for (size_t i = 0; i < config->notices_count; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "config:%zu", i);
        (void)node_notice_set(b->node, key, NODE_NOTICE_WARNING, "%s", config->notices[i]);
    }
    b->signing_keys = srv_signing_keys_new(env, b->node, config->sasl);
    b->certificates = srv_env_certificates((struct srv_env *)env);
    srv_certificates_attach(b->certificates, b->node);
    if (b->certificates != NULL)
        b->controller_expiry = srv_controller_expiry_new(
            b->node, (uint64_t)srv_config_int(config, "kvorum.ssl.reload.interval.ms"));
    b->collector = srv_collector_new(b->node, config);
    b->probes = srv_probes_new(srv_env_loop((struct srv_env *)env), b->node);
    b->bucket_watch = srv_bucket_watch_new(env, b->node);
    b->topics = api_initial_topics_new(env, b->node);
    for (size_t i = 0; i < config->topics_count; i++) {
        const struct srv_topic_setting *t = &config->topics[i];
        const struct node_topic_spec spec = {t->name, t->partitions, (int16_t)t->replicas,
                                             t->cleanup_policy};
        api_initial_topics_add(b->topics, &spec);
    }
    return b;
}

struct node *srv_service_node(void *service)
{
    return ((struct broker *)service)->node;
}

static void service_start(void *service, srv_started_fn *started, void *arg)
{
    struct broker *b = service;
    node_start(b->node, started, arg);
}

static void service_stop(void *service, uint64_t timeout_ms, srv_stopped_fn *stopped, void *arg)
{
    struct broker *b = service;
    node_stop(b->node, timeout_ms, stopped, arg);
}

static void service_close(void *service)
{
    struct broker *b = service;
    (void)srv_collector_free(b->collector);
    (void)srv_probes_free(b->probes);
    (void)srv_bucket_watch_free(b->bucket_watch);
    srv_certificates_attach(b->certificates, NULL);
    (void)srv_signing_keys_free(b->signing_keys);
    (void)api_initial_topics_free(b->topics);
    (void)node_free(b->node);
    (void)srv_controller_expiry_free(b->controller_expiry);
    (void)kb_free(b);
}

const struct srv_service srv_node_service = {
    .open = service_open,
    .start = service_start,
    .stop = service_stop,
    .close = service_close,
};
