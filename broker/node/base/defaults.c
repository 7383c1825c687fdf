#include "broker/node/base/defaults.h"

#include <stdio.h>

#include "broker/node/base/agreement.h"
#include "broker/node/base/image.h"
#include "broker/node/base/notices.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

enum { TOPIC_KEYS = 6, TEXT_SIZE = 24 };

static const struct {
    const char *name;              /* in the properties file */
    enum meta_topic_key topic_key; /* META_TOPIC_KEY_COUNT_: it is no default of topics */
    bool expires;                  /* data goes by it alone, so it waits for unknown files */
} keys[META_DELETION_KEYS] = {
    [META_DELETION_RETENTION_MS] = {"log.retention.ms", META_RETENTION_MS, true},
    [META_DELETION_RETENTION_BYTES] = {"log.retention.bytes", META_RETENTION_BYTES, true},
    [META_DELETION_DELETE_RETENTION_MS] = {"log.cleaner.delete.retention.ms",
                                           META_DELETE_RETENTION_MS},
    [META_DELETION_MIN_COMPACTION_LAG_MS] = {"log.cleaner.min.compaction.lag.ms",
                                             META_MIN_COMPACTION_LAG_MS},
    [META_DELETION_POLICY_DELETE] = {"log.cleanup.policy", META_CLEANUP_POLICY},
    [META_DELETION_POLICY_COMPACT] = {"log.cleanup.policy", META_CLEANUP_POLICY},
    [META_DELETION_OFFSETS_MS] = {"offsets.retention.minutes", META_TOPIC_KEY_COUNT_, true},
    [META_DELETION_TRANSACTIONAL_ID_MS] = {"transactional.id.expiration.ms", META_TOPIC_KEY_COUNT_,
                                           true},
    [META_DELETION_PRODUCER_ID_MS] = {"producer.id.expiration.ms", META_TOPIC_KEY_COUNT_, true},
    [META_DELETION_BACKUPS] = {"kvorum.backup.keep", META_TOPIC_KEY_COUNT_, true},
    [META_DELETION_APPEND_TIME] = {"log.message.timestamp.type", META_TIMESTAMP_TYPE},
    [META_DELETION_TRASH_MS] = {"kvorum.trash.retention.ms", META_TOPIC_KEY_COUNT_},
};

/* The longest values of some files. */
struct longest {
    struct meta_deletion_defaults defaults;
    bool incomplete; /* one of the files is unknown */
};

struct node_defaults {
    bool has_own;
    struct meta_deletion_defaults own;
    struct longest of_all; /* of all nodes that have a say */
    bool vary;
    uint32_t digest; /* of everything that the results depend on */
};

void node_defaults_init(struct node *n)
{
    n->defaults = kb_new(struct node_defaults);
    n->defaults->of_all.incomplete = true;
}

/* ---- files ---- */

/* The default that would apply here without dynamic configs. */
static const char *own_text(const struct node *n, enum meta_topic_key key)
{
    const struct meta_static_configs statics = node_static_configs(n);
    struct meta_config_line line;
    meta_config_describe(n->image, NULL, &statics, key, &line);
    for (size_t i = 0; i < line.synonyms_count; i++) {
        if (line.synonyms[i].source == META_SOURCE_STATIC)
            return line.synonyms[i].value;
    }
    return meta_topic_key_info(key)->default_value;
}

static void read_own(const struct node *n, int64_t *ret)
{
    const struct node_config *c = &n->config;
    const char *policy = own_text(n, META_CLEANUP_POLICY);
    for (size_t key = 0; key < META_DELETION_POLICY_DELETE; key++) {
        if (!meta_parse_long(own_text(n, keys[key].topic_key), &ret[key]) || ret[key] < 0)
            ret[key] = META_KEEP_ALL;
    }
    ret[META_DELETION_POLICY_DELETE] = strstr(policy, "delete") != NULL ? 0 : META_KEEP_ALL;
    ret[META_DELETION_POLICY_COMPACT] = strstr(policy, "compact") != NULL ? 0 : META_KEEP_ALL;
    ret[META_DELETION_OFFSETS_MS] = (int64_t)c->offsets_retention_ms;
    ret[META_DELETION_TRANSACTIONAL_ID_MS] = c->transactional_id_expiration_ms;
    ret[META_DELETION_PRODUCER_ID_MS] = (int64_t)c->producer_id_expiration_ms;
    ret[META_DELETION_BACKUPS] = c->backup.keep > 0 ? (int64_t)c->backup.keep : META_KEEP_ALL;
    ret[META_DELETION_APPEND_TIME] = strcmp(own_text(n, META_TIMESTAMP_TYPE), "LogAppendTime") == 0;
    ret[META_DELETION_TRASH_MS] = (int64_t)c->trash_retention_ms;
    for (size_t key = 0; key < META_DELETION_KEYS; key++)
        ret[key] = ret[key] >= 0 ? ret[key] : META_KEEP_ALL;
}

const struct meta_deletion_defaults *node_own_defaults(const struct node *n)
{
    return n->defaults->has_own ? &n->defaults->own : NULL;
}

const struct meta_deletion_defaults *node_heard_defaults(void *arg, const struct meta_broker *b)
{
    const struct node *n = arg;
    if (b->id == n->config.node_id)
        return b->incarnation == n->incarnation ? node_own_defaults(n) : NULL;
    const struct node_opinion *o = node_opinion_of(n, b->id);
    return o != NULL && o->has_defaults && o->incarnation == b->incarnation ? &o->defaults : NULL;
}

static const struct meta_deletion_defaults *cluster_defaults(const struct node *n)
{
    return n->image != NULL ? meta_cluster_defaults(n->image) : NULL;
}

/* NULL if it is unknown. */
static const struct meta_deletion_defaults *file_of(const struct node *n, int32_t id)
{
    if (id == n->config.node_id)
        return node_own_defaults(n);
    if (cluster_defaults(n) != NULL)
        return meta_file_defaults(n->image, id);
    const struct node_opinion *o = node_opinion_of(n, id);
    return o != NULL && o->has_defaults ? &o->defaults : NULL;
}

static void raise_to(int64_t *value, int64_t least)
{
    *value = *value > least ? *value : least;
}

/* The cluster's values and this broker's file. */
static struct longest begin_longest(const struct node *n)
{
    const struct meta_deletion_defaults *cluster = cluster_defaults(n);
    struct longest l = {.incomplete = !n->defaults->has_own};
    if (cluster != NULL && !KB_MUTANT("defaults-ignore-record"))
        l.defaults = *cluster;
    for (size_t key = 0; key < META_DELETION_TRASH_MS && !n->config.controller_only; key++)
        raise_to(&l.defaults.values[key], n->defaults->own.values[key]);
    return l;
}

static void add_node(const struct node *n, int32_t id, struct longest *l)
{
    const struct meta_broker *b = meta_image_broker(n->image, id);
    const struct meta_deletion_defaults *file = file_of(n, id);
    if (b == NULL)
        return;
    /* The cluster's values stand in for a node that has only just joined. */
    if (file == NULL && cluster_defaults(n) == NULL && !b->controller_only &&
        !node_abstains(n, b) && !KB_MUTANT("defaults-skip-unknown-file"))
        l->incomplete = true;
    for (enum meta_deletion_key key = 0; file != NULL && key < META_DELETION_KEYS; key++) {
        if (meta_deletion_key_concerns(n->image, b, key))
            raise_to(&l->defaults.values[key], file->values[key]);
    }
}

/* A follower deletes what its leader has deleted, so the leader must respect its file too. */
static void add_replicas(const struct node *n, const struct meta_partition *p, struct longest *l)
{
    for (size_t i = 0; p != NULL && i < p->replicas_count; i++) {
        if (!KB_MUTANT("defaults-ignore-followers"))
            add_node(n, p->replicas[i], l);
    }
}

static struct longest longest_of_partition(const struct node *n, const struct meta_partition *p)
{
    if ((!n->defaults->vary && !KB_MUTANT("defaults-forget-former-replica")) ||
        KB_MUTANT("defaults-count-other-nodes"))
        return n->defaults->of_all;
    struct longest l = begin_longest(n);
    add_replicas(n, p, &l);
    return l;
}

static struct longest longest_of_topic(const struct node *n, const struct meta_topic *t)
{
    if (t == NULL || !n->defaults->vary)
        return n->defaults->of_all;
    struct longest l = begin_longest(n);
    for (size_t i = 0; i < t->partitions_count; i++)
        add_replicas(n, t->partitions[i], &l);
    return l;
}

bool node_defaults_update(struct node *n)
{
    struct node_defaults *d = n->defaults;
    if (n->image == NULL || meta_image_cluster_id(n->image) == NULL)
        return false;
    read_own(n, d->own.values);
    d->has_own = true;
    const struct longest base = begin_longest(n);
    uint32_t digest = kb_crc32c(0, &base.defaults, sizeof(base.defaults));
    d->of_all = base;
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        int32_t id = meta_image_broker_at(n->image, i)->id;
        struct longest one = base;
        add_node(n, id, &one);
        add_node(n, id, &d->of_all);
        if (!one.incomplete && memcmp(&one.defaults, &base.defaults, sizeof(base.defaults)) == 0)
            continue;
        digest = kb_crc32c(digest, &id, sizeof(id));
        digest = kb_crc32c(digest, &one.incomplete, sizeof(one.incomplete));
        digest = kb_crc32c(digest, &one.defaults, sizeof(one.defaults));
    }
    /* Without the cluster's values, only its file protects the records that a broker has had. */
    d->vary = cluster_defaults(n) != NULL &&
              memcmp(&d->of_all.defaults, &base.defaults,
                     META_DELETION_TRASH_MS * sizeof(base.defaults.values[0])) != 0;
    digest = kb_crc32c(digest, &d->vary, sizeof(d->vary));
    bool changed = digest != d->digest;
    d->digest = digest;
    return changed;
}

bool node_defaults_are_known(const struct node *n)
{
    return n->config.controller_only || !n->defaults->of_all.incomplete;
}

bool node_defaults_vary(const struct node *n)
{
    return n->defaults->vary;
}

/* ---- single values ---- */

int64_t node_default(const struct node *n, enum meta_deletion_key key)
{
    const struct longest *all = &n->defaults->of_all;
    KB_ASSERT(keys[key].expires);
    return all->incomplete ? META_KEEP_ALL : all->defaults.values[key];
}

uint64_t node_trash_default_ms(const struct node *n, uint64_t file_ms)
{
    uint64_t ms = (uint64_t)n->defaults->of_all.defaults.values[META_DELETION_TRASH_MS];
    /* A controller of an earlier release may give less than the voters' longest time. */
    if (n->control == NULL && cluster_defaults(n) == NULL)
        return file_ms;
    return ms > file_ms ? ms : file_ms;
}

uint64_t node_trash_retention_ms(const struct node *n)
{
    return node_dynamic_config(n, keys[META_DELETION_TRASH_MS].name,
                               node_trash_default_ms(n, n->config.trash_retention_ms));
}

/* ---- configs of topics ---- */

/* The value as the properties file would have it. */
static void print_value(const struct meta_deletion_defaults *d, enum meta_deletion_key key,
                        char text[TEXT_SIZE])
{
    static const char *const policies[] = {"", "delete", "compact", "compact,delete"};
    int64_t value = d->values[key];
    if (keys[key].topic_key == META_CLEANUP_POLICY) {
        (void)snprintf(text, TEXT_SIZE, "%s",
                       policies[(d->values[META_DELETION_POLICY_DELETE] == 0) +
                                2 * (d->values[META_DELETION_POLICY_COMPACT] == 0)]);
        return;
    }
    if (key == META_DELETION_APPEND_TIME) {
        (void)snprintf(text, TEXT_SIZE, "%s", value == 0 ? "CreateTime" : "LogAppendTime");
        return;
    }
    if (value == META_KEEP_ALL && key <= META_DELETION_RETENTION_BYTES)
        value = -1;
    else if (value == META_KEEP_ALL && key == META_DELETION_BACKUPS)
        value = 0;
    else if (key == META_DELETION_OFFSETS_MS)
        value /= 60000;
    (void)snprintf(text, TEXT_SIZE, "%lld", (long long)value);
}

/* Whether a and b give the key's line of the properties file another value. */
static bool differs(const struct meta_deletion_defaults *a, const struct meta_deletion_defaults *b,
                    enum meta_deletion_key key)
{
    return a->values[key] != b->values[key] ||
           (key == META_DELETION_POLICY_DELETE &&
            a->values[META_DELETION_POLICY_COMPACT] != b->values[META_DELETION_POLICY_COMPACT]);
}

struct overrides {
    struct meta_config_entry entries[TOPIC_KEYS];
    char texts[TOPIC_KEYS][TEXT_SIZE];
};

/* Keys for which this node's file applies stay as they are, so that they keep their source. */
static struct meta_static_configs override(const struct node *n,
                                           const struct meta_deletion_defaults *d,
                                           struct meta_static_configs own, struct overrides *o)
{
    size_t count = 0;
    for (enum meta_deletion_key key = 0; key < META_DELETION_KEYS; key++) {
        if (keys[key].topic_key == META_TOPIC_KEY_COUNT_ || key == META_DELETION_POLICY_COMPACT ||
            !differs(d, &n->defaults->own, key))
            continue;
        KB_ASSERT(count < TOPIC_KEYS);
        print_value(d, key, o->texts[count]);
        o->entries[count] = (struct meta_config_entry){
            kc_str(meta_topic_key_info(keys[key].topic_key)->name), o->texts[count]};
        count++;
    }
    own.overrides = o->entries;
    own.overrides_count = count;
    return own;
}

static void fill_log_config(const struct node *n, const struct meta_topic *t,
                            const struct meta_deletion_defaults *d, struct meta_log_config *ret)
{
    struct overrides o;
    const struct meta_static_configs statics = override(n, d, node_static_configs(n), &o);
    meta_log_config(n->image, t, &statics, ret);
}

void node_replica_log_config(const struct node *n, const struct meta_topic *t,
                             const struct meta_partition *p, struct meta_log_config *ret)
{
    struct longest l = longest_of_partition(n, p);
    for (size_t key = 0; l.incomplete && key < META_DELETION_KEYS; key++) {
        if (keys[key].expires)
            l.defaults.values[key] = META_KEEP_ALL;
    }
    fill_log_config(n, t, &l.defaults, ret);
}

bool node_compaction_is_doubtful(const struct node *n)
{
    return n->defaults->own.values[META_DELETION_POLICY_COMPACT] == 0 &&
           n->defaults->of_all.incomplete;
}

void node_topic_log_config(struct node *n, const struct kb_uuid *topic_id,
                           struct meta_log_config *ret)
{
    const struct meta_topic *t = meta_image_topic_by_id(n->image, topic_id);
    const struct longest l = longest_of_topic(n, t);
    fill_log_config(n, t, &l.defaults, ret);
}

static struct meta_static_configs override_in_arena(const struct node *n,
                                                    const struct meta_deletion_defaults *d,
                                                    struct meta_static_configs own,
                                                    struct kb_arena *arena)
{
    /* A controller may know no broker's file. */
    if ((n->config.controller_only && cluster_defaults(n) == NULL) ||
        memcmp(d, &n->defaults->own, META_DELETION_TRASH_MS * sizeof(d->values[0])) == 0)
        return own;
    struct overrides *o = kb_arena_new(arena, struct overrides);
    return o != NULL ? override(n, d, own, o) : own;
}

struct meta_static_configs node_longest_defaults(const struct node *n, const struct meta_topic *t,
                                                 struct meta_static_configs own,
                                                 struct kb_arena *arena)
{
    const struct longest l = longest_of_topic(n, t);
    return override_in_arena(n, &l.defaults, own, arena);
}

struct meta_static_configs node_shortest_defaults(const struct node *n, struct kb_arena *arena)
{
    const struct meta_deletion_defaults *cluster = cluster_defaults(n);
    struct meta_deletion_defaults least = cluster != NULL ? *cluster : n->defaults->own;
    for (size_t i = 0; cluster == NULL && i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        const struct meta_deletion_defaults *file = b->controller_only ? NULL : file_of(n, b->id);
        for (size_t key = 0; file != NULL && key < META_DELETION_KEYS; key++) {
            if (file->values[key] < least.values[key])
                least.values[key] = file->values[key];
        }
    }
    return override_in_arena(n, &least, node_static_configs(n), arena);
}

/* ---- for the operator ---- */

/* A node whose file keeps more than this node's, preferably one that runs. NULL: there is none. */
static const struct meta_broker *find_longer(const struct node *n, enum meta_deletion_key key)
{
    const struct meta_broker *found = NULL;
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        const struct meta_deletion_defaults *file = file_of(n, b->id);
        if (file != NULL && meta_deletion_key_concerns(n->image, b, key) &&
            file->values[key] > n->defaults->own.values[key] && (found == NULL || found->fenced))
            found = b;
    }
    return found;
}

static const struct meta_broker *find_different(const struct node *n, enum meta_deletion_key key)
{
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        const struct meta_deletion_defaults *file = file_of(n, b->id);
        if (file != NULL && meta_deletion_key_concerns(n->image, b, key) &&
            file->values[key] != n->defaults->own.values[key])
            return b;
    }
    return NULL;
}

/* Returns whether it has set the notice. */
static bool report_key(struct node *n, const struct meta_broker *self, enum meta_deletion_key key)
{
    const struct meta_deletion_defaults *cluster = cluster_defaults(n);
    const struct meta_broker *longer = find_longer(n, key);
    const char *name = keys[key].name;
    char text[TEXT_SIZE];
    if (self == NULL || !meta_deletion_key_concerns(n->image, self, key) ||
        meta_configs_get(meta_image_resource_configs(n->image, META_RESOURCE_BROKER, ""), name) !=
            NULL)
        return false;
    if (longer != NULL) {
        /* The admin command compares these among the running brokers itself. */
        if (key <= META_DELETION_POLICY_COMPACT && !longer->fenced)
            return false;
        (void)node_notice_set(n, name, NODE_NOTICE_WARNING,
                              "its %s does not apply to all data, because the file of node %d "
                              "keeps more. Set the same value on all nodes.",
                              name, longer->id);
        return true;
    }
    if (cluster == NULL || cluster->values[key] <= n->defaults->own.values[key])
        return false;
    const struct meta_broker *other = find_different(n, key);
    if (other != NULL) {
        (void)node_notice_set(n, name, NODE_NOTICE_WARNING,
                              "its %s applies only when all nodes have it, and node %d has "
                              "another value.",
                              name, other->id);
        return true;
    }
    print_value(cluster, key, text);
    (void)node_notice_set(n, name, NODE_NOTICE_WARNING,
                          "its %s does not apply, because the cluster keeps %s=%s from an earlier "
                          "file. To keep that, put it into all files. To apply the files' value, "
                          "%srestart one node with the earlier value, and again with the new one.",
                          name, name, text,
                          keys[key].topic_key != META_TOPIC_KEY_COUNT_
                              ? "set it as a dynamic config for all brokers, or "
                              : "");
    return true;
}

void node_defaults_report(struct node *n)
{
    const struct meta_broker *self = meta_image_broker(n->image, n->config.node_id);
    bool reported = false;
    for (enum meta_deletion_key key = 0; key < META_DELETION_KEYS; key++) {
        /* Both words of the policy share a notice. */
        reported = (key == META_DELETION_POLICY_COMPACT && reported) || report_key(n, self, key);
        if (!reported && key != META_DELETION_POLICY_DELETE)
            (void)node_notice_clear(n, keys[key].name);
    }
}
