#ifndef KC_REVERSAL_H
#define KC_REVERSAL_H

/* Decides what an old source keeps of a topic when its mirror is reversed (rule 14.31). The admin
 * command and the simulator share it. Results live in the arena, and borrow from the arguments. */

#include "proto/cluster/mirror.pb-c.h"
#include "proto/cluster/unpack.h"

enum { KC_REVERSAL_NAMES_MAX = 200, KC_REVERSAL_EPOCHS_MAX = 8 };

/* What the brokers of one cluster have said about a topic. */
struct kc_topic_logs {
    const Kvorum__MirrorTopicLogs *topic; /* of the newest metadata; NULL: no usable response */
    struct kc_partition_logs {
        const Kvorum__MirrorLog *leader; /* NULL: it has not responded */
        uint32_t replicas;               /* how many replicas have responded */
        int64_t compacted_below;
    } * partitions;
    bool complete; /* every leader has responded, or the topic does not exist */
};
/* The responses are to one `logs` request, and may be NULL. index is that of the topic's name. */
struct kc_topic_logs kc_topic_logs_merge(struct kb_arena *arena,
                                         const Kvorum__MirrorResponse *const *responses,
                                         size_t count, size_t index);

struct kc_reversal {
    Kvorum__MirrorRewind rewind;
    const char *replaced;           /* why nothing can be kept, as a static text; or NULL */
    int64_t kept, trashed, missing; /* offsets */
    int64_t before_start;           /* offsets that the copy's start position has left out */
    int64_t *common_ends;           /* for each of rewind.partitions; its offset may be lower */
    bool cuts_transaction;          /* a tail may commit records that the copy has aborted */
};
/* Both topics exist and are complete. `copy` has been writable since writable_ms, and may have
 * removed the tombstones from before purged_ms. The result is void if the arena fails, and final
 * only if `source` is fenced. */
struct kc_reversal kc_reversal_plan(struct kb_arena *arena, const struct kc_topic_logs *source,
                                    const struct kc_topic_logs *copy, int64_t writable_ms,
                                    int64_t purged_ms);

#endif
