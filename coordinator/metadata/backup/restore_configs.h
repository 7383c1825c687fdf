#ifndef META_RESTORE_CONFIGS_H
#define META_RESTORE_CONFIGS_H

/* A topic's configs are checked against each other only when they change. A default that changed
 * later, or that differs in this cluster, can make CreateTopics refuse a backup's topic. */

#include "coordinator/metadata/topic_config.h"
#include "proto/cluster/restore_state.pb-c.h"

/* Changes t's configs until none conflicts with another or with a default. No change deletes a
 * record sooner. Every entry must have a name and a value. Returns a description of the changes,
 * or NULL if there are none or the arena refuses. The new configs are in the arena too. */
const char *meta_restore_fit_configs(const struct meta_image *image,
                                     const struct meta_static_configs *statics,
                                     Kvorum__RestoreNewTopic *t, struct kb_arena *arena);

#endif
