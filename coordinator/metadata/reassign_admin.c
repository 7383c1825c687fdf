/* Validates reassignment requests and builds their responses. */
#include "coordinator/metadata/reassign.h"

#include "coordinator/metadata/config/dynamic_config.h"
#include "coordinator/metadata/reassign_private.h"
#include "proto/base/err.h"
#include "proto/base/map.h"

struct request {
    struct meta_plan plan;
    struct kb_arena *arena;
    bool factor_may_change;
    struct meta_placer *placer;
    struct kb_map seen; /* partitions, by address */
};

static bool has_usable_directory(const struct meta_controller *c, int32_t broker_id)
{
    const struct meta_broker *b = meta_image_broker(c->image, broker_id);
    for (size_t i = 0; i < b->directories_count; i++) {
        const struct meta_directory *d = &b->directories[i];
        if (!d->failed && !d->stalled && !meta_directory_cordoned(c->image, broker_id, d))
            return !meta_session_stalled(c, broker_id);
    }
    return false;
}

static struct meta_verdict check_new_replicas(struct request *r, const struct meta_partition *p,
                                              const int32_t *target, size_t count)
{
    int32_t added[META_REPLICAS_MAX];
    size_t added_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (meta_partition_replica(p, target[i]) >= 0)
            continue;
        if (meta_broker_cordoned(r->plan.c->image, target[i]))
            return meta_refuse(r->arena, KW_INVALID_REPLICA_ASSIGNMENT,
                               "broker %d is cordoned; choose another broker or delete "
                               "its " META_CORDONED_LOG_DIRS,
                               target[i]);
        if (!has_usable_directory(r->plan.c, target[i]))
            return meta_refuse(r->arena, KW_INVALID_REPLICA_ASSIGNMENT,
                               "the disk of broker %d is full or stalled; choose another broker",
                               target[i]);
        added[added_count++] = target[i];
    }
    if (p->replicas_count + added_count > META_REPLICAS_MAX)
        return meta_refuse(r->arena, KW_INVALID_REPLICA_ASSIGNMENT,
                           "old and new replicas together cannot exceed %d; move in several steps",
                           META_REPLICAS_MAX);
    return meta_at_limit(META_LIMIT_BROKER_REPLICAS,
                         meta_place_admit(r->placer, r->arena, added, 1, added_count, 0));
}

static struct meta_verdict
alter_partition(struct request *r, const struct meta_topic *t,
                const struct kw_alter_partition_reassignments_request_partition *q)
{
    const struct meta_partition *p = meta_topic_partition(t, q->partition_index);
    if (p == NULL)
        return meta_refuse(r->arena, KW_UNKNOWN_TOPIC_OR_PARTITION,
                           "topic \"%s\" has no partition %d", t->name, q->partition_index);
    if (kb_map_put(&r->seen, (uintptr_t)p, r) != NULL)
        return meta_refuse(r->arena, KW_INVALID_REQUEST,
                           META_TP " is named twice; only its first entry counts", META_TP_ARGS(p));
    if (meta_plan_full(&r->plan))
        return meta_refuse(r->arena, KW_POLICY_VIOLATION, "the request is too large; send several");
    if (q->replicas_count < 0)
        return meta_move_cancel(&r->plan, p, r->arena);

    struct meta_verdict v = meta_check_assignment(r->plan.c, r->arena, p->index, q->replicas,
                                                  q->replicas_count);
    if (v.error != KW_NONE)
        return v;
    size_t count = (size_t)q->replicas_count;
    size_t factor = meta_partition_moving(p) ? p->target_count : p->replicas_count;
    if (count != factor && !r->factor_may_change)
        return meta_refuse(r->arena, KW_INVALID_REPLICATION_FACTOR,
                           "The replication factor is changed from %zu to %zu", factor, count);
    v = check_new_replicas(r, p, q->replicas, count);
    if (v.error == KW_NONE)
        meta_move_start(&r->plan, p, q->replicas, count);
    return v;
}

static void alter_topic(struct request *r,
                        const struct kw_alter_partition_reassignments_request_topic *q,
                        struct kw_alter_partition_reassignments_response_response *ret)
{
    const struct meta_topic *t = meta_find_topic(r->plan.c->image, q->name);
    ret->name = q->name;
    ret->partitions = kb_arena_calloc(r->arena, (size_t)q->partitions_count,
                                      sizeof(*ret->partitions));
    ret->partitions_count = q->partitions_count;
    for (int32_t i = 0; !r->arena->failed && i < q->partitions_count; i++) {
        struct meta_verdict v = t != NULL ? alter_partition(r, t, &q->partitions[i])
                                          : meta_unknown_topic(r->arena, q->name);
        ret->partitions[i].partition_index = q->partitions[i].partition_index;
        ret->partitions[i].error_code = v.error;
        ret->partitions[i].error_message = v.message;
        if (v.limit != META_LIMIT_NONE)
            r->plan.result->limit = v.limit;
    }
}

int meta_controller_reassign(struct meta_controller *c, uint64_t now_ms,
                             const struct kw_alter_partition_reassignments_request *req,
                             struct kb_arena *arena, struct meta_result *result,
                             struct kw_alter_partition_reassignments_response *ret)
{
    *ret = (struct kw_alter_partition_reassignments_response){
        .allow_replication_factor_change = req->allow_replication_factor_change};
    struct request r = {.plan = meta_plan_make(c, now_ms, result),
                        .arena = arena,
                        .factor_may_change = req->allow_replication_factor_change,
                        .placer = meta_placer_new(c)};
    r.plan.spread = meta_placer_spread(r.placer);
    ret->responses = kb_arena_calloc(arena, (size_t)req->topics_count, sizeof(*ret->responses));
    ret->responses_count = req->topics_count;
    for (int32_t i = 0; !arena->failed && i < req->topics_count; i++)
        alter_topic(&r, &req->topics[i], &ret->responses[i]);
    kb_map_release(&r.seen);
    (void)meta_placer_free(r.placer);
    return arena->failed ? -KB_ENOMEM : 0;
}

static void list_partition(const struct meta_partition *p, struct kb_arena *arena,
                           struct kw_list_partition_reassignments_response_partition *ret)
{
    ret->partition_index = p->index;
    ret->replicas = kb_arena_new_array(arena, int32_t, p->replicas_count);
    ret->adding_replicas = kb_arena_new_array(arena, int32_t, p->replicas_count);
    ret->removing_replicas = kb_arena_new_array(arena, int32_t, p->replicas_count);
    for (size_t i = 0; !arena->failed && i < p->replicas_count; i++) {
        ret->replicas[ret->replicas_count++] = p->replicas[i];
        if (meta_replica_adding(p, i))
            ret->adding_replicas[ret->adding_replicas_count++] = p->replicas[i];
        if (meta_replica_removing(p, i))
            ret->removing_replicas[ret->removing_replicas_count++] = p->replicas[i];
    }
}

/* Adds the topic if one of these partitions is moving. indexes NULL: 0 to count - 1. */
static void list_topic(const struct meta_topic *t, const int32_t *indexes, int32_t count,
                       struct kb_arena *arena, struct kw_list_partition_reassignments_response *ret)
{
    struct kw_list_partition_reassignments_response_topic *out = NULL;
    for (int32_t i = 0; i < count; i++) {
        const struct meta_partition *p = meta_topic_partition(t, indexes != NULL ? indexes[i] : i);
        if (p == NULL || !meta_partition_moving(p))
            continue;
        if (out == NULL) {
            out = &ret->topics[ret->topics_count++];
            out->name = kw_str_of(kb_arena_printf(arena, "%s", t->name));
            out->partitions = kb_arena_calloc(arena, (size_t)(count - i), sizeof(*out->partitions));
        }
        if (arena->failed)
            return;
        list_partition(p, arena, &out->partitions[out->partitions_count++]);
    }
}

int meta_list_reassignments(const struct meta_image *image,
                            const struct kw_list_partition_reassignments_request *req,
                            struct kb_arena *arena,
                            struct kw_list_partition_reassignments_response *ret)
{
    bool all = req->topics_count < 0;
    size_t count = all ? image->topics_count : (size_t)req->topics_count;
    *ret = (struct kw_list_partition_reassignments_response){
        .topics = kb_arena_calloc(arena, count, sizeof(*ret->topics))};
    for (size_t i = 0; !arena->failed && i < count; i++) {
        if (all)
            list_topic(image->topics[i], NULL, (int32_t)image->topics[i]->partitions_count, arena,
                       ret);
        else
            list_topic(meta_find_topic(image, req->topics[i].name),
                       req->topics[i].partition_indexes, req->topics[i].partition_indexes_count,
                       arena, ret);
    }
    return arena->failed ? -KB_ENOMEM : 0;
}
