/* The tables of broker configs that exist only at run time, and of group configs. */
#include "coordinator/metadata/config/config_keys.h"

#include <string.h>

#include "coordinator/metadata/config/client_metrics.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/config/settings.h"
#include "coordinator/metadata/config/store_configs.h"

#define THROTTLE(name, doc)                                                                        \
    {                                                                                              \
        .info = {(name), META_TYPE_LONG, "9223372036854775807", NULL, (doc)}, .max = INT64_MAX,    \
        .dynamic_only = true                                                                       \
    }
#define IGNORED(name, type, default_value, low, high)                                              \
    {                                                                                              \
        .info = {(name), META_TYPE_##type, (default_value), NULL, NO_EFFECT}, .min = (low),        \
        .max = (high)                                                                              \
    }
/* The key "share.x" defaults to group.share.x and lies between group.share.min.x and .max.x. */
#define BOUNDED(kind, name, default_value, low, high, doc)                                         \
    {                                                                                              \
        .info = {kind "." name, META_TYPE_INT, (default_value), "group." kind "." name, (doc)},    \
        .min = (low), .max = (high), .min_name = "group." kind ".min." name,                       \
        .max_name = "group." kind ".max." name                                                     \
    }

static const char NO_EFFECT[] = "Accepted for compatibility with Apache Kafka. No effect.";
static const char SESSION[] = "A member that sends no heartbeat for this long is removed.";
static const char ASSIGNMENT[] = "The least time between two assignments of the group.";
static const char HEARTBEAT[] = "Time between a member's heartbeats.";

static const char *check_cordon(const char *value)
{
    bool mixed = strchr(value, ',') != NULL && strchr(value, '*') != NULL;
    return mixed ? "* alone, or paths of the broker's log.dirs" : NULL;
}

static const char *check_offset_reset(const char *value)
{
    struct meta_offset_reset reset;
    return meta_offset_reset_parse(value, &reset)
               ? NULL
               : "earliest, latest or a duration such as by_duration:PT1H";
}

static const char *check_dead_letter_topic(const char *value)
{
    bool valid = meta_topic_name_check(value, strlen(value), NULL) == 0 &&
                 strncmp(value, "__", 2) != 0;
    return valid || value[0] == '\0' ? NULL : "a topic name that does not start with __";
}

static const char *check_tags(const char *value)
{
    return strchr(value, ' ') == NULL ? NULL : "a list of client tags without spaces";
}

static const struct meta_key runtime_keys[] = {
    {.info = {META_CORDONED_LOG_DIRS, META_TYPE_LIST, "", NULL,
              "Paths of log.dirs that get no new replicas, or * for all."},
     .check = check_cordon},
    THROTTLE(META_FOLLOWER_THROTTLED_RATE,
             "Bytes per second that the broker fetches for throttled replicas."),
    THROTTLE(META_LEADER_THROTTLED_RATE,
             "Bytes per second that the broker sends for throttled replicas."),
    IGNORED("background.threads", INT, "10", 1, INT32_MAX),
    IGNORED("group.consumer.assignor.offload.enable", BOOLEAN, "true", 0, 0),
    IGNORED("group.share.assignment.interval.ms", INT, "1000", 0, INT32_MAX),
    IGNORED("group.share.assignor.offload.enable", BOOLEAN, "true", 0, 0),
    IGNORED("group.streams.assignor.offload.enable", BOOLEAN, "true", 0, 0),
    IGNORED("log.cleaner.io.buffer.load.factor", DOUBLE, "0.9", 0, 1),
    IGNORED("log.cleaner.io.buffer.size", INT, "524288", 0, INT32_MAX),
    IGNORED("log.cleaner.threads", INT, "1", 1, INT32_MAX),
    IGNORED("num.io.threads", INT, "8", 1, INT32_MAX),
    IGNORED("num.network.threads", INT, "3", 1, INT32_MAX),
    IGNORED("num.recovery.threads.per.data.dir", INT, "2", 1, INT32_MAX),
    IGNORED("num.replica.fetchers", INT, "1", 1, INT32_MAX),
    THROTTLE("replica.alter.log.dirs.io.max.bytes.per.second",
             "Bytes per second that the broker copies between its log directories."),
};

static const struct meta_key group_keys[] = {
    BOUNDED("consumer", "assignment.interval.ms", "0", 0, 15000, ASSIGNMENT),
    {.info = {"consumer.assignor.offload.enable", META_TYPE_BOOLEAN, "true",
              "group.consumer.assignor.offload.enable", NO_EFFECT},
     .internal = true},
    BOUNDED("consumer", "heartbeat.interval.ms", "5000", 5000, 15000, HEARTBEAT),
    BOUNDED("consumer", "session.timeout.ms", "45000", 45000, 60000, SESSION),
    {.info = {"errors.deadletterqueue.copy.record.enable", META_TYPE_BOOLEAN, "false", NULL,
              "Dead letters carry the key and value of the record, not only its position."}},
    {.info = {"errors.deadletterqueue.topic.name", META_TYPE_STRING, "", NULL,
              "The topic for records that a share group gives up on. Empty means none."},
     .check = check_dead_letter_topic},
    {.info = {"kvorum.share.retry.backoff.ms", META_TYPE_INT, "0", NULL,
              "Wait before a record's second delivery. It doubles for each further one, up to 15 "
              "minutes."},
     .max = 900000,
     .internal = true},
    {.info = {"kvorum.stuck.after.ms", META_TYPE_LONG, "300000", NULL,
              "The group counts as stuck, and raises alerts, when a record has waited this long at "
              "an unchanged offset. -1 means never."},
     .min = -1,
     .max = INT64_MAX,
     .internal = true},
    BOUNDED("share", "assignment.interval.ms", "1000", 0, 15000, NO_EFFECT),
    {.info = {"share.assignor.offload.enable", META_TYPE_BOOLEAN, "true",
              "group.share.assignor.offload.enable", NO_EFFECT},
     .internal = true},
    {.info = {"share.auto.offset.reset", META_TYPE_STRING, "latest", NULL,
              "Where the group starts in a partition: earliest, latest or by_duration:PnDTnHnMnS."},
     .check = check_offset_reset},
    BOUNDED("share", "delivery.count.limit", "5", 2, 10,
            "How often a record is delivered at most."),
    BOUNDED("share", "heartbeat.interval.ms", "5000", 5000, 15000, HEARTBEAT),
    {.info = {"share.isolation.level", META_TYPE_STRING, "read_uncommitted", NULL,
              "With read_committed, records of open and aborted transactions are not delivered."},
     .choices = "read_committed|read_uncommitted"},
    BOUNDED("share", "partition.max.record.locks", "2000", 100, 4000,
            "The most records of one partition that are in flight."),
    BOUNDED("share", "record.lock.duration.ms", "30000", 15000, 60000,
            "A record that is not acknowledged within this time is delivered again."),
    {.info = {"share.renew.acknowledge.enable", META_TYPE_BOOLEAN, "true", NULL,
              "Consumers may extend the lock of a record."}},
    BOUNDED("share", "session.timeout.ms", "45000", 45000, 60000, SESSION),
    {.info = {"streams.acceptable.recovery.lag", META_TYPE_LONG, "10000",
              "group.streams.acceptable.recovery.lag",
              "Members are told to consider a task caught up below this lag."},
     .max = INT64_MAX},
    BOUNDED("streams", "assignment.interval.ms", "0", 0, 15000, ASSIGNMENT),
    {.info = {"streams.assignor.name", META_TYPE_STRING, "sticky", NULL,
              "The assignor of a streams group."},
     .choices = "sticky"},
    {.info = {"streams.assignor.offload.enable", META_TYPE_BOOLEAN, "true",
              "group.streams.assignor.offload.enable", NO_EFFECT},
     .internal = true},
    BOUNDED("streams", "heartbeat.interval.ms", "5000", 5000, 15000, HEARTBEAT),
    {.info = {"streams.initial.rebalance.delay.ms", META_TYPE_INT, "3000",
              "group.streams.initial.rebalance.delay.ms",
              "Time that an empty group waits for more members before it assigns tasks."},
     .max = INT32_MAX},
    {.info = {"streams.num.standby.replicas", META_TYPE_INT, "0",
              "group.streams.num.standby.replicas",
              "Standby tasks for each task that has a changelog."},
     .max = 2,
     .max_name = "group.streams.max.standby.replicas"},
    {.info = {"streams.num.warmup.replicas", META_TYPE_INT, "2", NULL, NO_EFFECT},
     .max = INT32_MAX},
    {.info = {"streams.rack.aware.assignment.tags", META_TYPE_LIST, "",
              "group.streams.rack.aware.assignment.tags",
              "A member that lacks one of these client tags gets a warning."},
     .check = check_tags},
    BOUNDED("streams", "session.timeout.ms", "45000", 45000, 60000, SESSION),
    {.info = {"streams.task.offset.interval.ms", META_TYPE_INT, "60000",
              "group.streams.task.offset.interval.ms",
              "Time between a member's reports of how far its local state has got."},
     .min = 15000,
     .max = INT32_MAX,
     .min_name = "group.streams.min.task.offset.interval.ms"},
};

static const struct meta_key internal_segment_bytes = {
    .info = {META_INTERNAL_SEGMENT_BYTES, META_TYPE_INT, NULL, NULL,
             "For tests: replaces segment.bytes, and may be below 1 MiB."},
    .min = 1,
    .max = INT32_MAX};

const struct meta_key *meta_runtime_keys(size_t *ret_count)
{
    *ret_count = sizeof(runtime_keys) / sizeof(runtime_keys[0]);
    return runtime_keys;
}

const struct meta_key *meta_group_keys(size_t *ret_count)
{
    *ret_count = sizeof(group_keys) / sizeof(group_keys[0]);
    return group_keys;
}

const struct meta_key *meta_key_find(enum meta_resource type, const char *name)
{
    const struct meta_key *keys = NULL;
    size_t count = 0;
    int topic_key = -1;
    if (type == META_RESOURCE_TOPIC) {
        topic_key = meta_topic_key_find(name);
        keys = &internal_segment_bytes;
        count = 1;
    } else if (type == META_RESOURCE_BROKER) {
        topic_key = meta_topic_key_find_broker(name);
        keys = meta_runtime_keys(&count);
    } else if (type == META_RESOURCE_GROUP) {
        keys = meta_group_keys(&count);
    } else if (type == META_RESOURCE_CLIENT_METRICS) {
        keys = meta_subscription_keys(&count);
    }
    for (size_t i = 0; i < count; i++) {
        if (strcmp(keys[i].info.name, name) == 0)
            return &keys[i];
    }
    if (topic_key >= 0)
        return meta_topic_key_def((enum meta_topic_key)topic_key);
    if (type != META_RESOURCE_BROKER)
        return NULL;
    int store_key = meta_store_key_find(name, NULL);
    return store_key >= 0 ? meta_store_key(store_key) : meta_dynamic_setting(name);
}

bool meta_key_has_effect(const struct meta_key *k)
{
    return k->info.doc != NO_EFFECT;
}
