#ifndef FEATURES_MIRROR_SYNC_CONFIGS_H
#define FEATURES_MIRROR_SYNC_CONFIGS_H

/* Which configs a copy gets, so that it behaves like its source. No I/O. */

#include "coordinator/metadata/topic_config.h"
#include "proto/kafka/messages.h"

struct sync_configs {
    const char *values[META_TOPIC_KEY_COUNT_]; /* NULL = not set on the copy */
    /* NULL, or why the values must not be used: the copy might delete what its source keeps. */
    const char *problem;
    bool denied; /* the problem is a missing permission */
};

struct sync_configs_context {
    const struct meta_image *image;
    struct meta_static_configs statics;
    struct kb_arena *arena; /* for all texts; it must not refuse */
    /* Optional. Hears of what the copy will do differently. kind is that of a finding. */
    void (*remark)(void *arg, const char *kind, const char *text);
    void *arg;
};

struct sync_configs sync_configs_of(const struct sync_configs_context *c,
                                    const struct kw_describe_configs_response_result *source);
/* Whether the copied keys of a topic's own configs are these. */
bool sync_configs_equal(const struct sync_configs *wanted, const struct meta_configs *present);
/* NULL if the copy would delete the same records as its source. Otherwise a clause that says why
 * not. */
const char *sync_configs_difference(const struct sync_configs_context *c,
                                    const struct kw_describe_configs_response_result *source,
                                    const struct meta_topic *copy);

#endif
