/* Derives the agreed settings from the nodes' files (rule 19.5). */
#include "broker/node/base/agreement_private.h"

#include <stdio.h>

#include "broker/node/base/image.h"
#include "broker/node/base/notices.h"
#include "coordinator/metadata/v1_ignored.h"
#include "proto/base/mutant.h"

enum {
    LIMITS = NODE_AGREED_POLICY_DELETE, /* the numeric topic keys come first */
    TOPIC_KEYS = LIMITS + 2,
    AWAITED_MS = 2000,
    UNKNOWN_NOTICE_MS = 5000, /* a broker that joins is heard sooner */
};
static const enum meta_topic_key topic_keys[TOPIC_KEYS] = {
    META_RETENTION_MS,          META_RETENTION_BYTES, META_DELETE_RETENTION_MS,
    META_MIN_COMPACTION_LAG_MS, META_CLEANUP_POLICY,  META_TIMESTAMP_TYPE};

struct agreed_settings {
    bool known, trash_known;
    uint64_t unknown_since_ms; /* 0: not at the last report */
    int64_t values[NODE_AGREED_COUNT_];
    char texts[TOPIC_KEYS][24];
    size_t entries_count;
    struct meta_config_entry entries[]; /* topic_keys with texts, then the rest of the file */
};

/* Its position in topic_keys, or else TOPIC_KEYS. */
static size_t key_of(const struct meta_config_entry *e)
{
    const char *name = strcmp(e->name, META_STATIC_V1_IGNORED) == 0 ? e->value : e->name;
    for (size_t i = 0; i < TOPIC_KEYS; i++) {
        if (strcmp(name, meta_topic_key_info(topic_keys[i])->name) == 0)
            return i;
    }
    return TOPIC_KEYS;
}

/* Appends, replication and mirrors depend on the timestamp type and on compaction too. So while
 * nothing is agreed, those are this node's own. */
static void write_texts(struct agreed_settings *s, const int64_t *own)
{
    static const char *const policies[] = {"", "delete", "compact", "compact,delete"};
    const int64_t *compaction = s->known ? s->values : own;
    for (size_t i = 0; i < LIMITS; i++) {
        int64_t value = compaction[i];
        if (i <= NODE_AGREED_RETENTION_BYTES)
            value = s->values[i] == NODE_KEEP_ALL ? -1 : s->values[i];
        (void)snprintf(s->texts[i], sizeof(s->texts[i]), "%lld", (long long)value);
    }
    (void)snprintf(s->texts[LIMITS], sizeof(s->texts[LIMITS]), "%s",
                   policies[(s->values[NODE_AGREED_POLICY_DELETE] == 0) +
                            2 * (compaction[NODE_AGREED_POLICY_COMPACT] == 0)]);
    (void)snprintf(s->texts[LIMITS + 1], sizeof(s->texts[LIMITS + 1]), "%s",
                   compaction[NODE_AGREED_APPEND_TIME] == 0 ? "CreateTime" : "LogAppendTime");
}

struct agreed_settings *agreed_settings_new(const struct node *n)
{
    size_t count = TOPIC_KEYS + n->static_configs_count;
    struct agreed_settings *s = kb_calloc(1, sizeof(*s) + count * sizeof(s->entries[0]));
    for (size_t i = 0; i < NODE_AGREED_COUNT_; i++)
        s->values[i] = NODE_KEEP_ALL;
    write_texts(s, s->values);
    for (size_t i = 0; i < TOPIC_KEYS; i++)
        s->entries[s->entries_count++] = (struct meta_config_entry){
            .name = kc_str(meta_topic_key_info(topic_keys[i])->name), .value = s->texts[i]};
    for (size_t i = 0; i < n->static_configs_count; i++) {
        if (key_of(&n->static_configs[i]) == TOPIC_KEYS)
            s->entries[s->entries_count++] = n->static_configs[i];
    }
    return s;
}

/* The default that would apply here without dynamic configs. */
static const char *own_default(const struct node *n, enum meta_topic_key key)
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
    const char *policy = own_default(n, META_CLEANUP_POLICY);
    for (size_t i = 0; i < LIMITS; i++) {
        if (!meta_parse_long(own_default(n, topic_keys[i]), &ret[i]) || ret[i] < 0)
            ret[i] = NODE_KEEP_ALL;
    }
    ret[NODE_AGREED_POLICY_DELETE] = strstr(policy, "delete") != NULL ? 0 : NODE_KEEP_ALL;
    ret[NODE_AGREED_POLICY_COMPACT] = strstr(policy, "compact") != NULL ? 0 : NODE_KEEP_ALL;
    ret[NODE_AGREED_OFFSETS_MS] = (int64_t)c->offsets_retention_ms;
    ret[NODE_AGREED_TRANSACTIONAL_ID_MS] = c->transactional_id_expiration_ms;
    ret[NODE_AGREED_PRODUCER_ID_MS] = (int64_t)c->producer_id_expiration_ms;
    ret[NODE_AGREED_BACKUPS] = c->backup.keep > 0 ? (int64_t)c->backup.keep : NODE_KEEP_ALL;
    ret[NODE_AGREED_APPEND_TIME] = strcmp(own_default(n, META_TIMESTAMP_TYPE), "LogAppendTime") ==
                                   0;
    ret[NODE_AGREED_TRASH_MS] = (int64_t)c->trash_retention_ms;
}

/* The lowest limit beyond which a majority would delete. */
static int64_t decide(const struct agreement_poll *poll, size_t key)
{
    int64_t values[AGREEMENT_NODES_MAX];
    if (poll->count < poll->majority)
        return NODE_KEEP_ALL;
    for (size_t i = 0; i < poll->count; i++)
        values[i] = poll->heard[i]->opinion.settings[key];
    if (KB_MUTANT("agree-uses-own-settings"))
        return values[0];
    if (KB_MUTANT("agree-needs-every-broker"))
        return agreement_nth_lowest(values, poll->count, poll->count);
    return agreement_nth_lowest(values, poll->count, poll->majority);
}

bool agreed_settings_count(struct node *n)
{
    struct agreed_settings *s = n->agreement->settings;
    struct node_opinion *own = &n->agreement->own.opinion;
    struct agreement_poll poll;
    if (n->image == NULL || meta_image_cluster_id(n->image) == NULL)
        return false;
    bool changed = !own->has_settings;
    own->has_settings = true;
    read_own(n, own->settings);
    agreement_poll(n, AGREEMENT_BROKERS, &poll);
    s->known = poll.count >= poll.majority;
    for (size_t key = 0; key < NODE_AGREED_TRASH_MS; key++) {
        int64_t value = decide(&poll, key);
        changed |= value != s->values[key];
        s->values[key] = value;
    }
    agreement_poll(n, AGREEMENT_VOTERS, &poll);
    /* An active controller of an older release applies its own value. */
    s->trash_known = poll.count >= poll.majority && poll.abstentions == 0;
    s->values[NODE_AGREED_TRASH_MS] = decide(&poll, NODE_AGREED_TRASH_MS);
    if (changed)
        write_texts(s, own->settings);
    return changed;
}

/* The admin command compares the defaults of topics itself. */
static void report_overruled(struct node *n)
{
    static const char *const names[NODE_AGREED_COUNT_] = {
        [NODE_AGREED_OFFSETS_MS] = "offsets.retention.minutes",
        [NODE_AGREED_TRANSACTIONAL_ID_MS] = "transactional.id.expiration.ms",
        [NODE_AGREED_PRODUCER_ID_MS] = "producer.id.expiration.ms",
        [NODE_AGREED_BACKUPS] = "kvorum.backup.keep",
        [NODE_AGREED_APPEND_TIME] = "log.message.timestamp.type",
        [NODE_AGREED_TRASH_MS] = "kvorum.trash.retention.ms"};
    const struct agreed_settings *s = n->agreement->settings;
    for (size_t key = NODE_AGREED_OFFSETS_MS; key < NODE_AGREED_COUNT_; key++) {
        bool applies = key == NODE_AGREED_TRASH_MS ? s->trash_known && !n->config.observer
                                                   : s->known && !n->config.controller_only;
        if (applies && s->values[key] != n->agreement->own.opinion.settings[key])
            (void)node_notice_set(n, names[key], NODE_NOTICE_WARNING,
                                  "its %s does not apply, because no majority of the nodes has it. "
                                  "Set the same value on all.",
                                  names[key]);
        else
            (void)node_notice_clear(n, names[key]);
    }
}

bool node_awaits_agreement(struct node *n)
{
    return node_due_ms(n, 0) == NODE_TIME_UNKNOWN ||
           !(node_settings_are_agreed(n) || n->config.controller_only);
}

void agreed_settings_report(struct node *n)
{
    struct agreed_settings *s = n->agreement->settings;
    report_overruled(n);
    if (!node_awaits_agreement(n)) {
        s->unknown_since_ms = 0;
        (void)node_notice_clear(n, "agreement");
    } else if (s->unknown_since_ms == 0) {
        s->unknown_since_ms = n->tick_ms;
    } else if (n->tick_ms - s->unknown_since_ms >= UNKNOWN_NOTICE_MS) {
        (void)node_notice_set(n, "agreement", NODE_NOTICE_WARNING,
                              "retention and compaction wait, because too few nodes have confirmed "
                              "its clock and defaults since it started. Start the other nodes, or "
                              "remove those that are gone for good.");
    }
}

bool node_settings_are_agreed(const struct node *n)
{
    return n->agreement->settings->known;
}

int64_t node_agreed(const struct node *n, enum node_agreed_key key)
{
    return n->agreement->settings->values[key];
}

uint64_t node_agreed_trash_ms(const struct node *n, uint64_t file_ms)
{
    const struct agreed_settings *s = n->agreement->settings;
    return s->trash_known ? (uint64_t)s->values[NODE_AGREED_TRASH_MS] : file_ms;
}

uint64_t node_trash_retention_ms(const struct node *n)
{
    return node_dynamic_config(n, "kvorum.trash.retention.ms",
                               node_agreed_trash_ms(n, n->config.trash_retention_ms));
}

struct meta_static_configs node_agreed_configs(const struct node *n)
{
    struct meta_static_configs statics = node_static_configs(n);
    statics.entries = n->agreement->settings->entries;
    statics.count = n->agreement->settings->entries_count;
    return statics;
}

/* key is a position in topic_keys, or TOPIC_KEYS. */
static bool is_outvoted(const struct node *n, size_t key)
{
    const int64_t *agreed = n->agreement->settings->values;
    const int64_t *own = n->agreement->own.opinion.settings;
    if (!node_settings_are_agreed(n) || key == TOPIC_KEYS)
        return false;
    if (topic_keys[key] == META_TIMESTAMP_TYPE)
        return agreed[NODE_AGREED_APPEND_TIME] != own[NODE_AGREED_APPEND_TIME];
    return agreed[key] != own[key] ||
           (topic_keys[key] == META_CLEANUP_POLICY &&
            agreed[NODE_AGREED_POLICY_COMPACT] != own[NODE_AGREED_POLICY_COMPACT]);
}

struct meta_static_configs
node_overrule_configs(const struct node *n, struct meta_static_configs own, struct kb_arena *arena)
{
    struct meta_config_entry outvoted[TOPIC_KEYS];
    size_t count = 0;
    for (size_t key = 0; key < TOPIC_KEYS; key++) {
        if (is_outvoted(n, key))
            outvoted[count++] = n->agreement->settings->entries[key];
    }
    if (count == 0)
        return own;
    struct meta_config_entry *entries = kb_arena_calloc(arena, count + own.count, sizeof(*entries));
    if (entries == NULL)
        return node_agreed_configs(n);
    memcpy(entries, outvoted, count * sizeof(*entries));
    for (size_t i = 0; i < own.count; i++) {
        if (!is_outvoted(n, key_of(&own.entries[i])))
            entries[count++] = own.entries[i];
    }
    own.entries = entries;
    own.count = count;
    return own;
}

bool node_settings_are_awaited(const struct node *n)
{
    const struct agreed_settings *s = n->agreement->settings;
    return !s->known && !n->config.controller_only && n->broker_epoch != 0 &&
           (s->unknown_since_ms == 0 || n->tick_ms - s->unknown_since_ms < AWAITED_MS);
}
