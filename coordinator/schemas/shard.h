#ifndef REG_SHARD_H
#define REG_SHARD_H

/* The schema registry's state: what the records of _schemas say. It changes only by replay, and
 * treats a schema as text. Owned by one thread. */

#include "coordinator/common/effects.h"
#include "proto/cluster/registry.h"
#include "proto/kafka/acl.h"

struct reg_shard;

struct reg_shard *reg_shard_new(void);
/* Accepts NULL; returns NULL. */
struct reg_shard *reg_shard_free(struct reg_shard *s);
/* Accepts any bytes, and counts what it skips. value.data is NULL for a tombstone. */
void reg_shard_replay(struct reg_shard *s, int64_t offset, struct kb_view key,
                      struct kb_view value);
void reg_shard_no_op(struct coord_effects *fx);
/* A record that sets highest_legacy_id, and that other registries ignore. */
void reg_shard_mark_legacy(struct coord_effects *fx, int32_t highest_id);

struct reg_stats {
    size_t versions;
    size_t bytes;           /* of memory */
    int32_t highest_id;     /* of all that were replayed, also deleted and unreadable ones */
    int64_t changed_at;     /* the offset of the last change of a version or setting, or -1 */
    size_t ignored_configs; /* inherited ones with a member that has no effect */
    bool had_protobuf;      /* a version of that type was replayed */
    bool has_legacy_mark;
    int32_t highest_legacy_id; /* with the mark: the ids up to it date from kvorum.version 9 */
    /* Records that were skipped. */
    uint64_t unreadable;
    int64_t unreadable_offset; /* of the last one */
    uint64_t in_contexts;
    uint64_t misplaced;   /* Redpanda's, at another offset than their key names */
    int32_t ambiguous_id; /* the last one that was replayed with two contents, or -1 */
};
const struct reg_stats *reg_shard_stats(const struct reg_shard *s);

struct reg_usage {
    const char *subject; /* valid until the next replay; NULL after the last subject */
    size_t bytes;        /* includes the subject's part of the texts that it shares */
};
/* Fills the list with the `count` subjects that use the most memory, the largest first. Visits
 * every version in the shard. */
void reg_shard_largest(const struct reg_shard *s, struct reg_usage *list, size_t count);

enum { REG_LIMIT_BYTES = 1 }; /* in coord_effects.limit */

/* One request. The response lies in the arena, and is incomplete if that has failed. */
struct reg_command {
    const Kvorum__RegistryRequest *request;
    Kvorum__RegistryResponse *response;
    struct kb_arena *arena;
    struct coord_effects *fx;
    /* A NULL subject is the cluster. `decisive`: a denial fails the request. */
    bool (*allows)(void *arg, enum kw_acl_operation operation, const char *subject, bool decisive);
    void *arg;
    const char *read_only; /* why nothing may be written, or NULL */
    size_t bytes_max;
    size_t record_bytes_max;
    /* Rule 18.2. The controller has reserved this id for the shard, or 0; it is used up once
     * highest_id has reached it. The controller reserves none up to recorded_id any more. */
    int32_t reserved_id;
    int32_t recorded_id;
    int32_t highest_legacy_id; /* for the response */
};
/* After the last two there is neither a response nor a record: run the command again later. */
enum reg_outcome {
    REG_DONE,
    REG_NEEDS_RESERVED_ID,
    REG_NEEDS_RECORDED_ID, /* the recorded id must first reach the id of the request */
};
enum reg_outcome reg_shard_run(const struct reg_shard *s, const struct reg_command *c);

/* Adds to the response of a survey. The subject is copied, and may be NULL. The text is in the
 * arena. */
void reg_respond_problem(const struct reg_command *c, const char *subject, const char *text);

/* The topic whose ACLs apply to a subject: a prefix of it. */
struct kw_str reg_subject_topic(const char *subject);

#endif
