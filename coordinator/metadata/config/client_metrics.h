#ifndef META_CLIENT_METRICS_H
#define META_CLIENT_METRICS_H

/* Subscriptions to the metrics of clients (KIP-714). Each is a config resource. */

#include "coordinator/metadata/config/config_keys.h"
#include "proto/kafka/codec.h"

/* Each telemetry request is matched against all of them. */
enum { META_SUBSCRIPTIONS_MAX = 256 };

const struct meta_key *meta_subscription_keys(size_t *ret_count);
/* In name order. Valid until the next apply. */
size_t meta_subscriptions_count(const struct meta_image *image);
const char *meta_subscription_at(const struct meta_image *image, size_t i);

/* What a subscription can select clients by. */
enum meta_selector {
    META_CLIENT_INSTANCE_ID,
    META_CLIENT_ID,
    META_CLIENT_SOFTWARE_NAME,
    META_CLIENT_SOFTWARE_VERSION,
    META_CLIENT_SOURCE_ADDRESS,
    META_CLIENT_SOURCE_PORT,
    META_SELECTORS
};
/* "client_instance_id" and so on. */
const char *meta_selector_name(enum meta_selector selector);

struct meta_client_metrics {
    struct kw_str *prefixes; /* in the arena, pointing into the image; "*" alone = all metrics */
    int32_t prefixes_count;
    int32_t interval_ms;
    uint32_t checksum; /* of the above; the same on all brokers */
};
/* Merges the subscriptions that match a client. 0 or -KB_ENOMEM. */
int meta_client_metrics(const struct meta_image *image, const struct kw_str client[META_SELECTORS],
                        struct kb_arena *arena, struct meta_client_metrics *ret);

#endif
