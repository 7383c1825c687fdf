#ifndef META_IMAGE_PRIVATE_H
#define META_IMAGE_PRIVATE_H

#include "coordinator/metadata/access/acl_private.h"
#include "coordinator/metadata/image.h"
#include "coordinator/metadata/access/quota_private.h"
#include "coordinator/metadata/recover.h"
#include "coordinator/metadata/access/scram_private.h"
#include "proto/base/arena.h"
#include "proto/cluster/metadata.pb-c.h"

/* What image.c, apply.c and snapshot.c share: the containers. Arrays are sorted by their key, so
 * that every walk has one order on all nodes (rule 6.4). */

struct meta_resource_configs {
    int32_t type;
    char *name;
    struct meta_configs configs;
};
struct meta_feature_level {
    char *name;
    int16_t level;
};
/* The names that were deleted last, oldest first. */
enum { META_DELETED_TOPICS_MAX = 1024 };
struct meta_deleted_topics {
    uint32_t name_hashes[META_DELETED_TOPICS_MAX];
    int32_t next_epochs[META_DELETED_TOPICS_MAX];
    size_t count;
};
/* Topics that are gone for good and may have objects in the bucket, oldest first. */
struct meta_cleanups {
    struct kb_uuid *ids;
    size_t count;
    size_t capacity;
};
struct meta_trash {
    struct meta_topic **topics; /* oldest first */
    size_t count;
    size_t capacity;
    size_t partitions_count;
    struct meta_cleanups cleanups;
};
struct meta_mirrors {
    struct meta_mirror_entry *entries; /* by name */
    size_t count;
    size_t capacity;
    size_t topics_count; /* live topics with meta_topic.mirrored */
};
struct meta_image {
    uint64_t last_index;
    uint64_t last_term;
    uint64_t digest;
    char *cluster_id; /* NULL before founding */
    uint64_t founding_id;
    uint64_t previous_founding_ids[META_RECOVERIES_MAX];
    size_t recoveries;
    struct meta_voter *voters;
    size_t voters_count;
    struct meta_voter *retired;
    size_t retired_count;
    bool founded; /* the defaults were written */
    int32_t founding_voter_count;
    struct meta_configs founding;
    struct meta_broker **brokers; /* by id */
    size_t brokers_count;
    size_t brokers_capacity;
    struct meta_topic **topics; /* by name */
    struct meta_topic **topics_by_id;
    size_t topics_count;
    size_t topics_capacity;
    size_t topics_by_id_capacity;
    size_t partitions_count;
    struct meta_resource_configs *resources; /* by type, name */
    size_t resources_count;
    size_t resources_capacity;
    struct meta_feature_level *features; /* by name */
    size_t features_count;
    size_t features_capacity;
    int64_t next_producer_id;
    struct meta_deleted_topics deleted;
    struct meta_trash trash;
    struct meta_acls acls;
    /* No ACL has changed after this index. A snapshot does not hold it, so nodes may differ. */
    uint64_t acls_changed_index;
    struct meta_scram scram;
    struct meta_quotas quotas;
    struct meta_deletion *deletion; /* NULL until it is recorded */
    int64_t confirmed_ms;
    /* Only the optional features change the rest (extension.h). */
    struct meta_mirrors mirrors;
    int32_t highest_schema_id, highest_legacy_schema_id; /* schema_ids.h */
    uint64_t schema_ids_origin;
    uint64_t bucket_id;
    uint64_t new_folders[META_RECOVERIES_MAX + 1]; /* by history; 0: its bootstrap id */
    uint64_t marker_generation, marker_token;
    struct meta_backups *backups;   /* NULL until a record needs it */
    struct meta_scrub *scrub;       /* likewise */
    struct meta_restores *restores; /* likewise */
};

/* Position of the first element >= key. */
size_t meta_brokers_lower_bound(const struct meta_image *image, int32_t id);
size_t meta_topics_id_lower_bound(const struct meta_image *image, const struct kb_uuid *id);
size_t meta_configs_lower_bound(const struct meta_configs *configs, const char *name);
size_t meta_resources_lower_bound(const struct meta_image *image, int32_t type, const char *name);
size_t meta_features_lower_bound(const struct meta_image *image, const char *name);

/* One heap block that holds the struct and copies of all its arrays. */
struct meta_partition *meta_partition_pack(const struct meta_partition *spec);
struct meta_broker *meta_broker_copy(const struct meta_broker *from);
struct meta_broker *meta_broker_free(struct meta_broker *b);
struct meta_topic *meta_topic_copy(const struct meta_topic *from);
/* Replaces nothing: t has none yet. */
void meta_topic_set_strays(struct meta_topic *t, char *const *names, size_t count);
struct meta_topic *meta_topic_free(struct meta_topic *t);
/* value NULL removes. */
void meta_configs_set(struct meta_configs *configs, const char *name, const char *value);
void meta_configs_copy(struct meta_configs *to, const struct meta_configs *from);
void meta_configs_release(struct meta_configs *configs);
void meta_voters_release(struct meta_voter *voters, size_t count);

/* Makes room in a sorted array at `at`; the slot is uninitialised. */
#define meta_array_insert(array, at, count, capacity)                                              \
    (kb_array_reserve((array), (count), (capacity)),                                               \
     memmove(&(array)[(at) + 1], &(array)[at], ((count) - (at)) * sizeof((array)[0])),             \
     (void)(count)++)
#define meta_array_remove(array, at, count)                                                        \
    ((count)--,                                                                                    \
     (void)memmove(&(array)[at], &(array)[(at) + 1], ((count) - (at)) * sizeof((array)[0])))

/* Replay of an unpacked record. snapshot: explicit epochs and indexes are taken as they are. */
int meta_image_apply_unpacked(struct meta_image *image, uint64_t index, const Kc__Record *record,
                              bool snapshot, struct meta_delta *delta);

/* deleted.c */
void meta_deleted_topic_add(struct meta_image *image, const struct meta_topic *topic);
/* From a snapshot. 0, or -KB_ECORRUPT and nothing has changed. */
int meta_deleted_topics_load(struct meta_image *image, const Kc__ClusterRecord *r);
/* The leader epoch of a new partition: 0, or above all those of a deleted topic of this name. */
int32_t meta_first_leader_epoch(const struct meta_image *image, const char *topic);

/* trash.c. Topics that are dropped enter the delta, which may be NULL, as removed. */
void meta_trash_add(struct meta_trash *t, struct meta_topic *topic, struct meta_delta *delta);
/* False: it is not there. */
bool meta_trash_drop(struct meta_trash *t, const struct kb_uuid *id, struct meta_delta *delta);
/* Frees a topic that is gone for good, and enters it among the cleanups if it was tiered. */
void meta_trash_discard(struct meta_trash *t, struct meta_topic *topic);
void meta_cleanups_add(struct meta_cleanups *c, const struct kb_uuid *id);
void meta_trash_copy(struct meta_trash *to, const struct meta_trash *from);
void meta_trash_release(struct meta_trash *t);

/* delta.c */
void meta_delta_add_topic(struct meta_delta *d, const struct meta_topic *t, unsigned changes);
/* former: before the change; NULL = created. */
void meta_delta_add_partition(struct meta_delta *d, const struct meta_partition *now,
                              const struct meta_partition *former);
void meta_delta_add_broker(struct meta_delta *d, int32_t id);

/* Points to a record until the end of the enclosing block: META_RECORD(TIER, .tier = &r). */
#define META_RECORD(kind, ...)                                                                     \
    (&(Kc__Record){.base.descriptor = &kc__record__descriptor,                                     \
                   .kind_case = KC__RECORD__KIND_##kind,                                           \
                   __VA_ARGS__})
/* Takes one record of a snapshot, which borrows from the caller. */
typedef void meta_emit_fn(void *arg, const Kc__Record *record);

/* snapshot.c: pack a live object as the record that makes it. The structs borrow. */
struct meta_partition_record {
    Kc__Record record;
    Kc__PartitionRecord partition;
    ProtobufCBinaryData directories[META_REPLICAS_MAX];
};
void meta_topic_record_fill(Kc__TopicRecord *m, const struct meta_topic *t);
void meta_partition_record_fill(struct meta_partition_record *r, const struct meta_partition *p,
                                const struct kb_uuid *topic_id, bool with_directories);
/* Arrays come from the arena; with_state: epochs and flags too (snapshots, a living incarnation).
 */
void meta_broker_record_fill(Kc__BrokerRecord *m, const struct meta_broker *b,
                             struct kb_arena *arena, bool with_state);
/* apply.c: 0, or -KB_ECORRUPT: replay would refuse it. */
int meta_broker_record_check(const Kc__BrokerRecord *r);

#endif
