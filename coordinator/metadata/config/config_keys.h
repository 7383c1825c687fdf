#ifndef META_CONFIG_KEYS_H
#define META_CONFIG_KEYS_H

#include "coordinator/metadata/features.h"
#include "coordinator/metadata/topic_config.h"

/* The keys that can be changed at run time, for topics, brokers and groups. Static storage. */

struct meta_key {
    struct meta_topic_key_info info; /* broker_name: the broker key that gives its default */
    int64_t min;
    int64_t max;
    const char *choices; /* of a string or a list's items, as "a|b|c"; NULL = anything */
    /* Replaces the check of words. Returns NULL, or what the value must be. */
    const char *(*check)(const char *value);
    /* Broker keys that replace min and max if they are set. */
    const char *min_name;
    const char *max_name;
    const char *kafka_default; /* of a setting, if Kafka has another default */
    bool dynamic;              /* of a setting: it can also be set at run time */
    bool topic_default;        /* of a setting: it is the default of a topic key */
    bool internal;             /* of a group: described only if it is set */
    bool dynamic_only;         /* of a broker: it is described only while it is set */
};

const struct meta_key *meta_topic_key_def(enum meta_topic_key key);
/* Kafka's topic key for tests: it replaces segment.bytes and has no minimum of 1 MiB. It has no
 * default, so it is no meta_topic_key, and is described only while it is set. */
#define META_INTERNAL_SEGMENT_BYTES "internal.segment.bytes"
/* The broker keys that are accepted at run time but have another meaning or none in
 * server.properties. Dynamic settings and the defaults of topic keys are accepted as well. */
const struct meta_key *meta_runtime_keys(size_t *ret_count);
const struct meta_key *meta_group_keys(size_t *ret_count);
/* NULL if a resource of this type has no such dynamic key. For the default of a topic config, such
 * as log.retention.ms of a broker, this is the topic's key. */
const struct meta_key *meta_key_find(enum meta_resource type, const char *name);
/* False for a broker or group key that is accepted only because tools and scripts set it. */
bool meta_key_has_effect(const struct meta_key *k);

/* Whether item is one of "a|b|c". NULL choices contain nothing. */
bool meta_is_choice(const char *choices, const char *item, size_t size);
/* As meta_topic_value_tidy and meta_topic_value_check. */
const char *meta_key_tidy(const struct meta_key *k, const char *value, struct kb_arena *arena);
int meta_key_check(const struct meta_key *k, const char *value, struct kb_arena *arena,
                   const char **ret_why);

#endif
