#ifndef META_TRASH_H
#define META_TRASH_H

#include "coordinator/metadata/controller.h"
#include "proto/kafka/codec.h"

/* Deleted topics that can still be restored (rule 8.6). The image keeps each as it was when it was
 * deleted. Brokers keep its logs, and coordinators its offsets, for as long as it is here. */

enum {
    /* Beyond either limit, replay drops the oldest topics. */
    META_TRASH_TOPICS_MAX = 1000,
    META_TRASH_PARTITIONS_MAX = META_PARTITIONS_MAX,
    META_STRAY_PARTITIONS_MAX = 2000, /* of a topic made of stray logs; one record names them all */
};

/* Oldest first. Valid until the next apply. */
size_t meta_trash_count(const struct meta_image *image);
const struct meta_topic *meta_trash_at(const struct meta_image *image, size_t i);
/* NULL if it is not in the trash. */
const struct meta_topic *meta_trash_find(const struct meta_image *image, const struct kb_uuid *id);

/* The replication factor with which a deleted partition returns. */
static inline size_t meta_trash_replication(const struct meta_partition *p)
{
    return meta_partition_moving(p) ? p->target_count : p->replicas_count;
}
/* The broker of a deleted partition's replica i has left the cluster. */
bool meta_trash_replica_removed(const struct meta_image *image, const struct meta_partition *p,
                                size_t i);

/* The partition was restored and has had no leader since (rule 8.7). */
bool meta_partition_is_restoring(const struct meta_partition *p);
/* The name of the stray log that this broker must take as its replica, or NULL. */
const char *meta_partition_stray(const struct meta_partition *p, int32_t broker_id);

/* ---- commands of the controller. They return a Kafka error code. A refusal adds no records, and
 * *ret_why gets its reason, allocated in the arena. ---- */

/* Wall-clock times of a deletion. Unless expires_ms is the later one, the topic skips the trash. */
struct meta_trash_period {
    int64_t deleted_ms;
    int64_t expires_ms;
};

/* Removes the topics that expire at or before wall_ms. */
void meta_controller_expire_trash(struct meta_controller *c, int64_t wall_ms,
                                  struct meta_result *result);
/* Erases topics for good, in the trash or not. Unknown ids are skipped. */
int16_t meta_controller_purge(struct meta_controller *c, const struct kb_uuid *ids, size_t count,
                              struct kb_arena *arena, struct meta_result *result,
                              struct kw_str *ret_why);

struct meta_trash_restore {
    struct kb_uuid id;
    const char *name;
    int64_t wall_ms;
    /* Otherwise it is refused if a partition has lost all its brokers or gets too few replicas. */
    bool accept_loss;
};
/* Succeeds without records if the topic has been restored under this name already. */
int16_t meta_controller_restore(struct meta_controller *c, const struct meta_trash_restore *q,
                                struct kb_arena *arena, struct meta_result *result,
                                struct kw_str *ret_why);

struct meta_stray_source {
    int32_t partition;
    int32_t broker_id;
    int32_t last_epoch; /* -1: none */
    const char *name;   /* of its directory */
    /* The log directory that holds the log; zero if the broker has only one. */
    struct kb_uuid directory;
};
/* Creates a topic whose partitions start as these stray logs, at most one for each. Succeeds
 * without records if the topic has been made of the same logs already. */
int16_t meta_controller_restore_strays(struct meta_controller *c, const char *name,
                                       const struct meta_stray_source *sources, size_t count,
                                       struct kb_arena *arena, struct meta_result *result,
                                       struct kw_str *ret_why);

#endif
