#ifndef FEATURES_IMPORT_IMPORT_H
#define FEATURES_IMPORT_IMPORT_H

/* What a mirror and a restore need of this cluster's brokers when they bring data in: free space,
 * high watermarks, and a way to write the offsets of groups. The messages have the mirror's names.
 */

#include "broker/node/task/calls.h"
#include "proto/cluster/mirror_sync.pb-c.h"

enum {
    IMPORT_DECODED_BYTES_MAX = 32 << 20, /* of a message between brokers */
    IMPORT_REQUEST_BYTES = 512 << 10,    /* of offsets for a coordinator; one more may follow */
    IMPORT_OFFSET_BYTES = 48,            /* in such a request, without its metadata, at most */
};

/* ---- call.c: these have no deadline, so the task needs its `exceeded` ---- */

/* The response is borrowed. It is NULL if the broker could not be reached. */
typedef void import_response_fn(struct node_task *t, void *arg,
                                const Kvorum__MirrorPeerResponse *response);
/* q is borrowed for the call. fn may be NULL. */
void import_ask_broker(struct node_task *t, int32_t broker_id, const Kvorum__MirrorPeerRequest *q,
                       import_response_fn *fn, void *arg);

struct import_space {
    bool complete;  /* every broker that gets new replicas has reported its free space */
    size_t brokers; /* the brokers that have reported */
    uint64_t sum_bytes;
    /* The broker with the least room until copies must wait, and the one with the least room until
     * a disk is almost full. */
    struct import_room {
        int32_t node_id;
        uint64_t bytes;
    } copy, ample;
};
/* The disk space that the new topics will take, with all their replicas. */
struct import_need {
    uint64_t bytes;
    uint64_t certain_bytes; /* what tiering cannot move off the disks */
    uint64_t replicas;
};
/* Returns NULL if the new topics fit into the space of a survey, which must be complete. Otherwise
 * returns a text in the arena, to which the caller adds how to copy less. *ret_waits says whether
 * the copy would have to wait for space (rule 9.17). */
const char *import_judge_space(const struct import_space *space, struct import_need need,
                               struct kb_arena *arena, bool *ret_waits);
/* The task waits until *ret is filled in. */
void import_read_space(struct node_task *t, struct import_space *ret);

/* ---- groups.c ---- */

/* Whether the topic for the offsets of consumer or share groups exists. If not, they request it. */
bool import_ensure_offsets_topic(struct node *n);
bool import_ensure_share_topic(struct node *n);

/* The following functions build a request in an arena that does not refuse. The request borrows the
 * ids and the metadata. An offset belongs to the last group. All groups of a request must have the
 * same shard. */
void import_add_group(Kvorum__MirrorPeerRequest *q, struct kb_arena *arena, struct kw_str id,
                      bool share);
struct import_offset {
    const struct kb_uuid *topic_id;
    int32_t partition;
    int64_t offset;
    struct kw_str metadata;
    bool at_least; /* a higher offset of the group stays */
};
void import_add_offset(Kvorum__MirrorPeerRequest *q, struct kb_arena *arena,
                       struct import_offset o);
/* Sends it to their coordinator. */
void import_send_groups(struct node_task *t, const Kvorum__MirrorPeerRequest *q,
                        import_response_fn *fn, void *arg);
/* The result for group i of a request that had count groups. Accepts a NULL response. */
enum kw_error import_group_error(const Kvorum__MirrorPeerResponse *r, size_t i, size_t count);
static inline struct kw_str import_str_of(const ProtobufCBinaryData *field)
{
    return field->len > 0 ? kw_str_of_view(kc_view(field)) : KW_STR("");
}

/* ---- serve.c ---- */

/* Adds the high watermarks of the topic's partitions that this broker leads. */
typedef void import_describe_fn(struct node *n, struct kb_arena *arena,
                                Kvorum__MirrorOffsets *topic);
/* The other end of import_ask_broker. */
void import_serve(struct node *n, const struct node_message *msg, import_describe_fn *describe);

/* On the group's coordinator: deletes a share group that the mirror's source has dropped, unless it
 * has had a member, or has state for a topic that this mirror does not write. Copies the id. */
void import_expire_share_group(struct node *n, uint64_t mirror_id, struct kw_str id);

#endif
