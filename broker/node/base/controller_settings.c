#include "broker/node/base/controller_settings.h"

#include <strings.h>

#include "broker/node/base/image.h"
#include "coordinator/metadata/config/config_keys.h"
#include "proto/cluster/unpack.h"

#define UNCLEAN "unclean.leader.election.enable"

enum { KEYS_MAX = 64 };

struct node_controller_settings {
    int32_t controller_id;
    const char *names[KEYS_MAX]; /* static */
    struct node_setting values[KEYS_MAX];
    size_t count;
    struct meta_config_entry *topic_defaults; /* the entries' strings are borrowed */
    size_t topic_defaults_count;
};

/* min.insync.replicas and log.flush.interval.messages are not here: the metadata has them. */
static size_t list_keys(const char *ret[KEYS_MAX])
{
    static const char *const keys[] = {UNCLEAN,
                                       "delete.topic.enable",
                                       "transaction.state.log.min.isr",
                                       "broker.session.timeout.ms",
                                       "auto.leader.rebalance.enable",
                                       "leader.imbalance.check.interval.seconds",
                                       "kvorum.trash.retention.ms",
                                       "kvorum.slow.disk.wait.ms",
                                       "kvorum.slow.disk.recovery.ms"};
    size_t count = sizeof(keys) / sizeof(keys[0]);
    size_t group_count = 0;
    const struct meta_key *group_keys = meta_group_keys(&group_count);
    memcpy(ret, keys, sizeof(keys));
    for (size_t i = 0; i < group_count; i++) {
        KB_ASSERT(count + 2 <= KEYS_MAX);
        if (group_keys[i].min_name != NULL)
            ret[count++] = group_keys[i].min_name;
        if (group_keys[i].max_name != NULL)
            ret[count++] = group_keys[i].max_name;
    }
    return count;
}

void node_controller_settings_fill(const struct node *n, struct kb_arena *arena,
                                   Kvorum__RegisterResponse *response)
{
    const char *keys[KEYS_MAX];
    size_t count = list_keys(keys);
    Kvorum__PeerSetting *all = kb_arena_new_array(arena, Kvorum__PeerSetting, count);
    response->settings = kb_arena_calloc(arena, count, sizeof(void *));
    for (size_t i = 0; all != NULL && response->settings != NULL && i < count; i++) {
        const struct node_setting *own = node_setting(n, keys[i]);
        if (own == NULL)
            continue;
        kvorum__peer_setting__init(&all[i]);
        all[i].name = kc_str(keys[i]);
        all[i].value = own->value;
        all[i].has_secret = all[i].secret = own->secret;
        response->settings[response->n_settings++] = &all[i];
    }
}

static const Kvorum__PeerSetting *find_sent(const Kvorum__RegisterResponse *r, const char *name)
{
    for (size_t i = 0; i < r->n_settings; i++) {
        if (r->settings[i]->name != NULL && strcmp(r->settings[i]->name, name) == 0)
            return r->settings[i];
    }
    return NULL;
}

static void take_topic_defaults(const struct node *n, const Kvorum__PeerSetting *unclean,
                                struct node_controller_settings *s)
{
    s->topic_defaults = kb_new_array(struct meta_config_entry, n->static_configs_count + 1);
    for (size_t i = 0; i < n->static_configs_count; i++) {
        if (unclean == NULL || strcmp(n->static_configs[i].name, UNCLEAN) != 0)
            s->topic_defaults[s->topic_defaults_count++] = n->static_configs[i];
    }
    if (unclean != NULL && unclean->value != NULL)
        s->topic_defaults[s->topic_defaults_count++] = (struct meta_config_entry){
            kc_str(UNCLEAN), kc_str(strcasecmp(unclean->value, "true") == 0 ? "true" : "false")};
}

void node_controller_settings_take(struct node *n, int32_t controller_id,
                                   const Kvorum__RegisterResponse *response)
{
    const char *keys[KEYS_MAX];
    size_t count = list_keys(keys);
    struct node_controller_settings *s = kb_new(struct node_controller_settings);
    s->controller_id = controller_id;
    for (size_t i = 0; i < count; i++) {
        const Kvorum__PeerSetting *sent = find_sent(response, keys[i]);
        if (sent == NULL)
            continue;
        s->names[s->count] = keys[i];
        s->values[s->count++] = (struct node_setting){
            .value = sent->value != NULL ? kb_strdup(sent->value) : NULL, .secret = sent->secret};
    }
    take_topic_defaults(n, find_sent(response, UNCLEAN), s);
    node_controller_settings_free(n);
    n->controller_settings = s;
}

void node_controller_settings_free(struct node *n)
{
    struct node_controller_settings *s = n->controller_settings;
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->count; i++)
        (void)kb_free(s->values[i].value);
    (void)kb_free(s->topic_defaults);
    n->controller_settings = kb_free(s);
}

/* A new controller still has its predecessor's until it has registered with itself. */
static const struct node_controller_settings *received(const struct node *n)
{
    return n->control == NULL ? n->controller_settings : NULL;
}

const struct node_setting *node_setting_in_effect(const struct node *n, const char *name,
                                                  int32_t *ret_node_id)
{
    const struct node_controller_settings *s = received(n);
    for (size_t i = 0; s != NULL && i < s->count; i++) {
        if (strcmp(s->names[i], name) == 0) {
            *ret_node_id = s->controller_id;
            return &s->values[i];
        }
    }
    *ret_node_id = n->config.node_id;
    return node_setting(n, name);
}

struct meta_static_configs node_static_configs_in_effect(const struct node *n)
{
    const struct node_controller_settings *s = received(n);
    struct meta_static_configs statics = node_static_configs(n);
    if (s != NULL) {
        statics.entries = s->topic_defaults;
        statics.count = s->topic_defaults_count;
    }
    return statics;
}
