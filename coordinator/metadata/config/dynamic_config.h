#ifndef META_DYNAMIC_CONFIG_H
#define META_DYNAMIC_CONFIG_H

#include "coordinator/metadata/image.h"

/* Reads the dynamic configs of brokers and groups. The controller has validated and normalized the
 * values. Strings belong to the image and are valid until the next apply. A lookup is a binary
 * search; meta_delta.broker_configs says that one of these values may have changed. */

#define META_LEADER_THROTTLED_RATE "leader.replication.throttled.rate"
#define META_FOLLOWER_THROTTLED_RATE "follower.replication.throttled.rate"
#define META_CORDONED_LOG_DIRS "cordoned.log.dirs"

/* Kafka's resource type whose configs the image does not hold. */
enum { META_RESOURCE_LOGGER = 8 };
enum { META_CONFIGURED_GROUPS_MAX = 100000 }; /* checked at the start of each request */

/* The configs set for this broker alone, or NULL. */
const struct meta_configs *meta_broker_configs(const struct meta_image *image, int32_t broker_id);
/* The broker's own value, otherwise the cluster-wide one, otherwise NULL or fallback. */
const char *meta_broker_config(const struct meta_image *image, int32_t broker_id, const char *key);
int64_t meta_broker_config_long(const struct meta_image *image, int32_t broker_id, const char *key,
                                int64_t fallback);

/* The groups that have configs, in name order. */
size_t meta_configured_groups_count(const struct meta_image *image);
const char *meta_configured_group_at(const struct meta_image *image, size_t i);
/* The value set for the group, otherwise NULL or fallback. The caller passes the broker's setting
 * as fallback. group_id has group_id_size bytes and needs no NUL. */
const char *meta_group_config(const struct meta_image *image, const char *group_id,
                              size_t group_id_size, const char *key);
int64_t meta_group_config_long(const struct meta_image *image, const char *group_id,
                               size_t group_id_size, const char *key, int64_t fallback);
bool meta_group_config_bool(const struct meta_image *image, const char *group_id,
                            size_t group_id_size, const char *key, bool fallback);

/* A value of share.auto.offset.reset. */
struct meta_offset_reset {
    enum { META_RESET_LATEST, META_RESET_EARLIEST, META_RESET_BY_DURATION } kind;
    int64_t duration_ms; /* before now; at least 0 */
};
/* Parses latest, earliest or by_duration:PnDTnHnMn.nS; NULL means latest. False if invalid. */
bool meta_offset_reset_parse(const char *text, struct meta_offset_reset *ret);

#endif
