#ifndef SHARE_SHARD_H
#define SHARE_SHARD_H

/* The snapshots in one partition of __share_group_state. No I/O; not thread-safe. Commands add
 * records to fx, and only their replay changes the stored state. A result may be sent once all
 * records so far are committed. Group ids have 1 to INT16_MAX bytes. */

#include "coordinator/common/effects.h"
#include "coordinator/common/holdings.h"
#include "proto/kafka/codec.h"
#include "proto/kafka/error.h"

struct share_key {
    struct kb_uuid topic_id;
    int32_t partition;
};
_Static_assert(sizeof(struct share_key) == 20, "hashed as bytes, so it has no padding");

struct share_stored {
    struct share_key key;
    int32_t leader_epoch;    /* of the last leader that loaded it */
    int64_t state_epoch;     /* new with each load and reset; never used twice */
    int64_t version;         /* of the snapshot, within the state epoch */
    struct kb_view snapshot; /* empty until the start offset is chosen */
    uint64_t replayed_ms;    /* when the state's last record was replayed; not stored */
};

struct share_shard;
/* Both outlive the shard. Replay charges memory even beyond its limit, and counts the same bytes
 * in families. */
struct share_shard *share_shard_new(struct kb_budget *memory, struct coord_holdings *families);
struct share_shard *share_shard_free(struct share_shard *s);
/* Applies one record. Returns 0, 1 for a record of an unknown version, or -KB_ECORRUPT. now_ms is
 * monotonic. */
int share_shard_replay(struct share_shard *s, struct kb_view key, struct kb_view value,
                       uint64_t now_ms);
/* Call after the log is replayed, before the first command. */
void share_shard_loaded(struct share_shard *s, int64_t log_end_offset);
void share_add_no_op(struct coord_effects *fx);
/* Whether the group gets no state because it has none yet, and its family has a third of the
 * memory. State never expires, and a failover can double it. Sessions need the rest. */
bool share_shard_family_is_full(const struct share_shard *s, struct kw_str group);

/* A partition leader takes over the state, which is created if necessary, and fences all earlier
 * writers. Reads key and leader_epoch of *state and fills in the rest; the snapshot is borrowed
 * until the next replay. An added partition starts at offset 0. KW_NONE, FENCED_LEADER_EPOCH, or
 * COORDINATOR_NOT_AVAILABLE if the memory is used up. */
enum kw_error share_shard_load(struct share_shard *s, struct kw_str group,
                               struct share_stored *state, struct coord_effects *fx);
/* Store a snapshot, unless this or a later version is stored. KW_NONE, FENCED_STATE_EPOCH or
 * INVALID_REQUEST. */
enum kw_error share_shard_write(struct share_shard *s, struct kw_str group,
                                const struct share_stored *state, struct coord_effects *fx);
/* A negative start offset leaves the choice to the next leader. KW_NONE, or
 * COORDINATOR_NOT_AVAILABLE if the memory is used up. */
enum kw_error share_shard_reset(struct share_shard *s, struct kw_str group,
                                const struct share_key *key, int64_t start_offset,
                                struct coord_effects *fx);
/* Delete the state of the topics that match (NULL: all), in one group (null: in all). */
void share_shard_delete(struct share_shard *s, struct kw_str group,
                        bool (*matches)(const void *arg, const struct kb_uuid *topic_id),
                        const void *arg, struct coord_effects *fx);

/* The present number of a topic's partitions; 0 if it is not known. */
typedef int32_t share_partitions_fn(const void *arg, const struct kb_uuid *topic_id);

/* Record the number of a topic's partitions, unless the group has recorded it already. Call this
 * when the group gets state for the topic. Partitions with higher numbers then count as added
 * later. */
void share_shard_count_topic(struct share_shard *s, struct kw_str group,
                             const struct kb_uuid *topic_id, int32_t partitions,
                             struct coord_effects *fx);
/* Like share_shard_count_topic for every group and topic in the shard, whose state an earlier
 * release may have written. */
void share_shard_count_topics(struct share_shard *s, share_partitions_fn *partitions,
                              const void *arg, struct coord_effects *fx);

/* Call visit for each partition for which the group has state, and for each added one with the
 * state that a load would create. The state is borrowed for the call. Stops, and returns false,
 * when visit does. */
bool share_shard_list(const struct share_shard *s, struct kw_str group,
                      share_partitions_fn *partitions, const void *partitions_arg,
                      bool (*visit)(void *arg, const struct share_stored *state), void *arg);

#endif
