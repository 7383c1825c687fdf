#ifndef META_ADMIN_PRIVATE_H
#define META_ADMIN_PRIVATE_H

#include "coordinator/metadata/controller_private.h"
#include "coordinator/metadata/query.h"
#include "coordinator/metadata/trash.h"
#include "proto/kafka/codec.h"
#include "proto/kafka/error.h"
#include "proto/kafka/messages.h"

/* What the admin commands share. */

/* A verdict on one named thing: a Kafka code and a sentence. */
struct meta_verdict {
    int16_t error;
    struct kw_str message; /* null when error is KW_NONE */
    enum meta_limit limit;
};
/* If v is a refusal, this limit caused it. */
static inline struct meta_verdict meta_at_limit(enum meta_limit limit, struct meta_verdict v)
{
    v.limit = v.error != KW_NONE ? limit : META_LIMIT_NONE;
    return v;
}
static inline struct meta_verdict meta_fine(void)
{
    return (struct meta_verdict){.error = KW_NONE, .message = {NULL, 0}};
}
/* Scripts and libraries match phrases of Kafka's messages, so use Kafka's where it has one. */
struct meta_verdict meta_refuse(struct kb_arena *arena, int16_t error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* A NUL-terminated copy; NULL when s is null, holds a NUL or the arena refuses. */
char *meta_text(struct kb_arena *arena, struct kw_str s);
struct meta_verdict meta_unknown_topic(struct kb_arena *arena, struct kw_str name);
/* A partition was assigned count replicas, and the topic's other partitions another number. */
struct meta_verdict meta_uneven_assignment(struct kb_arena *arena, int32_t count, int32_t others);

/* Refuses a topic's creation, deletion or growth if the request has used up its mutation quota. */
struct meta_verdict meta_check_mutations(const struct meta_result *result);

/* A meta_emit_fn for a struct meta_records. */
static inline void meta_add_record(void *records, const Kc__Record *record)
{
    meta_records_add(records, record);
}

/* Names already seen in one request. Zero-initialise to start. */
struct meta_names {
    struct meta_name *table; /* borrows the names */
};
/* False when it was there already. */
bool meta_names_add(struct meta_names *n, struct kw_str name);
void meta_names_release(struct meta_names *n);

/* How often a request mentions a name. What is mentioned twice is refused wherever it stands. */
enum meta_mention {
    META_MENTION_ONCE,
    META_MENTION_FIRST, /* of several */
    META_MENTION_AGAIN,
};
/* One entry per name (arena); null names count as ONCE. NULL when the arena refuses. */
enum meta_mention *meta_mentions(struct kb_arena *arena, const struct kw_str *names, size_t count);

/* ---- placement.c --------------------------------------------------------------------------------
 */

/* How many replicas and leaderships each broker has, those of this request included. */
struct meta_placer;
struct meta_placer *meta_placer_new(struct meta_controller *c);
struct meta_placer *meta_placer_free(struct meta_placer *p);
/* Chooses the directories on those brokers. It belongs to p. */
struct meta_spread *meta_placer_spread(struct meta_placer *p);
/* Choose replicas for new partitions, rf ids each, the preferred leader (a live broker) first.
 * 0, or -KB_ELIMIT: fewer than rf brokers, or none is live. */
int meta_place(struct meta_placer *p, size_t partitions, size_t rf, int32_t *ret);
/* Appends to the `count` registered brokers of a partition that is not in the image, until it has
 * rf or no uncordoned broker is left. Returns the new count. */
size_t meta_place_more(struct meta_placer *p, int32_t *replicas, size_t count, size_t rf);
/* Call before meta_place. Refuses if cordons leave too few brokers. */
struct meta_verdict meta_place_check_cordons(const struct meta_placer *p, struct kb_arena *arena,
                                             size_t rf);
/* Count new partitions, chosen or given, against META_BROKER_REPLICAS_MAX: all or, refused, none.
 * Each has rf ids of registered brokers, and begins stride ids behind the one before it. */
struct meta_verdict meta_place_admit(struct meta_placer *p, struct kb_arena *arena,
                                     const int32_t *replicas, size_t partitions, size_t rf,
                                     size_t stride);
/* The same without regard to cordons, for replicas that are on their brokers already. */
struct meta_verdict meta_place_count(struct meta_placer *p, struct kb_arena *arena,
                                     const int32_t *replicas, size_t partitions, size_t rf,
                                     size_t stride);

/* ---- topics ---- */

/* All zero for a client. */
struct meta_creator {
    uint64_t id;           /* it may take the names that are reserved for this id */
    const int32_t *epochs; /* per topic: its first leader epoch is at least this */
};
/* meta_controller_create_topics. */
int meta_create_topics(struct meta_controller *c, const struct kw_create_topics_request *req,
                       struct meta_creator creator, struct kb_arena *arena,
                       struct meta_result *result, struct kw_create_topics_response *ret);
/* meta_controller_create_partitions. Only a mirror may add partitions to a copy. */
int meta_create_partitions(struct meta_controller *c,
                           const struct kw_create_partitions_request *req, bool by_mirror,
                           struct kb_arena *arena, struct meta_result *result,
                           struct kw_create_partitions_response *ret);
/* Refuses a name that is invalid or taken. */
struct meta_verdict meta_check_new_topic_name(struct meta_controller *c, struct kb_arena *arena,
                                              const char *name);
/* Never issued before (R18). */
struct kb_uuid meta_new_topic_id(struct meta_controller *c);
/* With a period the topic goes to the trash. Without one it is gone, also from there. */
void meta_emit_topic_removal(struct meta_result *result, const struct kb_uuid *id,
                             const struct meta_trash_period *period);

/* ---- partitions of new topics
 * -------------------------------------------------------------------- */

/* Check a given assignment of one partition. */
struct meta_verdict meta_check_assignment(const struct meta_controller *c, struct kb_arena *arena,
                                          int32_t partition, const int32_t *ids, int32_t count);
/* The record of a partition that begins to exist. */
void meta_emit_new_partition(struct meta_controller *c, struct meta_placer *placer,
                             struct meta_result *result, const struct kb_uuid *topic_id,
                             int32_t index, int32_t leader_epoch, const int32_t *replicas,
                             size_t count);

/* ---- configs.c ----------------------------------------------------------------------------------
 */

/* A topic config by name; NULL for a name or value that is none. *value becomes the one to keep. */
struct meta_verdict meta_check_config(struct kb_arena *arena, const char *name, const char **value);
void meta_emit_config(struct meta_result *result, int32_t type, const char *resource,
                      const char *name, const char *value);
bool meta_configs_differ(const struct meta_configs *a, const struct meta_configs *b,
                         const char *name);

/* ---- acl_admin.c ---- */

/* Adds an absent entry as the mirror's, or removes one that is the mirror's. Otherwise does
 * nothing. */
struct meta_verdict meta_change_mirrored_acl(const struct meta_controller *c,
                                             struct kb_arena *arena, struct meta_result *result,
                                             uint64_t mirror_id, const struct kw_acl *acl,
                                             bool remove);

#endif
