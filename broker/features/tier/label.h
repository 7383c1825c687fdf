#ifndef FEATURES_TIER_LABEL_H
#define FEATURES_TIER_LABEL_H

/* What the bucket has to know of a topic for a restore: in a backup's index, and as the label of a
 * tiered partition's manifest. */

#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/cluster/backup_index.pb-c.h"

struct node;
struct meta_topic;

/* Without partitions. It borrows from the image and the arena, which must not refuse. */
Kvorum__BackupTopic node_describe_topic(struct node *n, const struct meta_topic *from,
                                        struct kb_arena *arena);
/* Appends the label. backup_label_parse reads it. */
void node_tier_label(struct node *n, const struct meta_topic *from, struct kb_buf *ret);

#endif
