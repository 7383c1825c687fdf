#include "broker/node/base/defaults.h"

#include <stdio.h>

#include "broker/node/base/agreement.h"
#include "broker/node/base/image.h"
#include "broker/node/base/notices.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/config/settings.h"
#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"
#include "proto/kafka/names.h"

enum { TOPIC_KEYS = 6, TEXT_SIZE = 24, MINUTE_MS = 60000 };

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

struct node_defaults {
    bool has_own;
    struct meta_deletion_defaults own;
    struct meta_deletion_defaults applied;
    bool incomplete;    /* the config file of a broker that counts is still unknown */
    int32_t awaited_id; /* another broker whose config file is unknown, or -1 */
    uint32_t held_count;
};

void node_defaults_init(struct node *n)
{
    n->defaults = kb_new(struct node_defaults);
    n->defaults->incomplete = true;
    n->defaults->awaited_id = -1;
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

/* Raises each value in d to that in broker b's config file, for the keys that concern b. */
static void raise_to_file(const struct node *n, const struct meta_broker *b,
                          const struct meta_deletion_defaults *file,
                          struct meta_deletion_defaults *d)
{
    for (enum meta_deletion_key key = 0; key < META_DELETION_KEYS; key++) {
        if (meta_deletion_key_concerns(n->image, b, key) && d->values[key] < file->values[key])
            d->values[key] = file->values[key];
    }
}

/* Raises d to the longest value in any broker's config file (rule 19.7). Returns the id of a broker
 * whose file is unknown, or -1. */
static int32_t raise_to_all_files(const struct node *n, struct meta_deletion_defaults *d)
{
    int32_t unknown = -1;
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        const struct meta_deletion_defaults *file = file_of(n, b->id);
        if (file != NULL)
            raise_to_file(n, b, file, d);
        /* Once the cluster's defaults are recorded, they stand in for the unknown file of a node
         * that has only just joined. */
        else if (cluster_defaults(n) == NULL && !b->controller_only)
            unknown = b->id;
    }
    return unknown;
}

bool node_defaults_update(struct node *n)
{
    struct node_defaults *d = n->defaults;
    struct meta_deletion_defaults next = {0};
    int32_t awaited_id = -1;
    if (n->image == NULL || meta_image_cluster_id(n->image) == NULL)
        return false;
    read_own(n, d->own.values);
    d->has_own = true;
    if (cluster_defaults(n) != NULL && !KB_MUTANT("defaults-ignore-record"))
        next = *cluster_defaults(n);
    for (size_t key = 0; key < META_DELETION_TRASH_MS && !n->config.controller_only; key++) {
        if (next.values[key] < d->own.values[key] && !KB_MUTANT("defaults-ignore-own-file"))
            next.values[key] = d->own.values[key];
    }
    if (!meta_own_file_suffices(n->image) || KB_MUTANT("defaults-count-other-nodes"))
        awaited_id = raise_to_all_files(n, &next);
    bool changed = d->incomplete != (awaited_id >= 0) ||
                   memcmp(&next, &d->applied, sizeof(next)) != 0;
    d->applied = next;
    d->incomplete = awaited_id >= 0;
    d->awaited_id = awaited_id;
    return changed;
}

bool node_defaults_are_known(const struct node *n)
{
    return n->config.controller_only || !n->defaults->incomplete;
}

int32_t node_defaults_awaited_id(const struct node *n)
{
    return n->defaults->awaited_id;
}

/* ---- single values ---- */

int64_t node_default(const struct node *n, enum meta_deletion_key key)
{
    KB_ASSERT(keys[key].expires);
    int64_t dynamic = (int64_t)node_dynamic_config(n, keys[key].name, META_KEEP_ALL);
    if (dynamic == META_KEEP_ALL)
        return n->defaults->incomplete ? META_KEEP_ALL : n->defaults->applied.values[key];
    if (key == META_DELETION_OFFSETS_MS)
        return dynamic * MINUTE_MS;
    /* 0 keeps everything, as it does in kvorum.backup.keep. */
    return dynamic > 0 ? dynamic : META_KEEP_ALL;
}

uint64_t node_trash_default_ms(const struct node *n, uint64_t file_ms)
{
    uint64_t ms = (uint64_t)n->defaults->applied.values[META_DELETION_TRASH_MS];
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
        value /= MINUTE_MS;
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
                             struct meta_log_config *ret)
{
    struct meta_deletion_defaults d = n->defaults->applied;
    for (size_t key = 0; n->defaults->incomplete && key < META_DELETION_KEYS; key++) {
        if (keys[key].expires)
            d.values[key] = META_KEEP_ALL;
    }
    fill_log_config(n, t, &d, ret);
}

bool node_compaction_is_doubtful(const struct node *n)
{
    return n->defaults->own.values[META_DELETION_POLICY_COMPACT] == 0 && n->defaults->incomplete;
}

void node_topic_log_config(struct node *n, const struct kb_uuid *topic_id,
                           struct meta_log_config *ret)
{
    fill_log_config(n, meta_image_topic_by_id(n->image, topic_id), &n->defaults->applied, ret);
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

struct meta_static_configs
node_applied_defaults(const struct node *n, struct meta_static_configs own, struct kb_arena *arena)
{
    return override_in_arena(n, &n->defaults->applied, own, arena);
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

/* Raises or clears the notice for one key. Returns whether this node keeps data longer than its
 * config file says. */
static bool report_key(struct node *n, const struct meta_broker *self, enum meta_deletion_key key)
{
    const struct node_defaults *d = n->defaults;
    const char *name = keys[key].name;
    char own[TEXT_SIZE];
    char applied[TEXT_SIZE];
    if (self == NULL || KB_MUTANT("defaults-hold-silently") ||
        !meta_deletion_key_concerns(n->image, self, key) || !differs(&d->applied, &d->own, key) ||
        d->applied.values[key] < d->own.values[key] ||
        meta_broker_config(n->image, self->id, name) != NULL) {
        if (node_notice_clear(n, name))
            kb_log_info("node", "event=deletion_released key=%s", name);
        return false;
    }
    print_value(&d->own, key, own);
    print_value(&d->applied, key, applied);
    if (node_notice_set(n, name, NODE_NOTICE_WARNING,
                        "it keeps more than its file says: %s is %s instead of %s, because of "
                        "another or an earlier file. If this file is wrong, correct it. To apply "
                        "its value on all brokers now, run: %s",
                        name, applied[0] != '\0' ? applied : "empty", own,
                        KW_COMMAND("kvorum config set broker all %s=%s", name, own)))
        kb_log_warn("node", "event=deletion_held key=%s file_value=%s applied_value=%s", name,
                    KB_QUOTE(own), KB_QUOTE(applied));
    return true;
}

void node_defaults_report(struct node *n)
{
    const struct meta_broker *self = meta_image_broker(n->image, n->config.node_id);
    n->defaults->held_count = 0;
    for (enum meta_deletion_key key = 0; key < META_DELETION_KEYS; key++) {
        /* The two words of cleanup.policy share one notice. */
        if (key != META_DELETION_POLICY_COMPACT)
            n->defaults->held_count += report_key(n, self, key);
    }
}

uint32_t node_defaults_held_count(const struct node *n)
{
    return n->defaults->held_count;
}
