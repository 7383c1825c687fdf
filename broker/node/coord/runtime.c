/* The registered coordinator types, and which shard owns a key. */
#include "broker/node/coord/private.h"
#include "broker/node/quorum/freshness.h"
#include "coordinator/common/partition.h"
#include "proto/base/mutant.h"

void coord_runtime_init(struct node *n)
{
    n->coord = kb_new(struct coord_runtime);
    TAILQ_INIT(&n->coord->shards);
    n->coord->hints = coord_hints_new(n);
    n->coord->replay_timer = kb_timer_new(n->env, coord_load_replay, n->coord);
}

static const struct coord_registration *registration_of(const struct node *n, const char *topic)
{
    for (size_t i = 0; i < n->coord->types_count; i++) {
        if (strcmp(n->coord->types[i].type->topic, topic) == 0)
            return &n->coord->types[i];
    }
    return NULL;
}

const struct coord_type *coord_type_of_topic(const struct node *n, const char *topic)
{
    const struct coord_registration *registration = registration_of(n, topic);
    return registration != NULL ? registration->type : NULL;
}

const struct coord_type *coord_type_of_key(const struct node *n, int8_t key_type)
{
    for (size_t i = 0; i < n->coord->types_count; i++) {
        if (key_type >= 0 && n->coord->types[i].type->key_type == key_type)
            return n->coord->types[i].type;
    }
    return NULL;
}

void coord_register(struct node *n, const struct coord_type *type)
{
    struct coord_runtime *r = n->coord;
    KB_ASSERT(registration_of(n, type->topic) == NULL);
    KB_ASSERT(coord_type_of_key(n, type->key_type) == NULL);
    KB_ASSERT((type->replay == NULL) != (type->replay_at == NULL));
    KB_ASSERT((type->tick == NULL) == (type->deadline == NULL));
    KB_ASSERT((type->replay_txn == NULL) == (type->replay_marker == NULL));
    kb_array_reserve(r->types, r->types_count, r->types_capacity);
    r->types[r->types_count++] = (struct coord_registration){
        .type = type, .shared = kb_new_array(uint8_t, type->shared_bytes)};
}

void coord_runtime_free(struct node *n)
{
    struct coord_runtime *r = n->coord;
    for (struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_shard(p) != NULL)
            coord_shard_close(p);
    }
    while (!LIST_EMPTY(&r->orphans))
        coord_shard_free_orphan(LIST_FIRST(&r->orphans));
    for (size_t i = 0; i < r->types_count; i++)
        (void)kb_free(r->types[i].shared);
    (void)kb_free(r->types);
    coord_hints_free(r->hints);
    (void)kb_timer_free(r->replay_timer);
    n->coord = kb_free(r);
}

void coord_leadership_changed(struct node_partition *p, bool leading)
{
    const struct coord_registration *registration = registration_of(node_partition_node(p),
                                                                    node_partition_topic(p));
    if (node_partition_shard(p) != NULL)
        coord_shard_close(p);
    if (registration != NULL && (leading || KB_MUTANT("group-served-after-resigning")) &&
        (registration->type->opens_at_once == NULL || registration->type->opens_at_once(p)))
        coord_shard_open(p, registration);
}

struct coord_shard *coord_open(struct node_partition *p)
{
    if (node_partition_leads(p) && node_partition_shard(p) == NULL)
        coord_shard_open(p, registration_of(node_partition_node(p), node_partition_topic(p)));
    return node_partition_shard(p);
}

void coord_high_watermark_advanced(struct node_partition *p)
{
    struct coord_shard *s = node_partition_shard(p);
    if (s != NULL && s->state == COORD_REPLAYED)
        coord_load_finish(s);
    else if (s != NULL)
        coord_load_follow(s);
}

size_t coord_memory_bytes(const struct node *n)
{
    size_t bytes = 0;
    for (size_t i = 0; i < n->coord->types_count; i++) {
        const struct coord_registration *r = &n->coord->types[i];
        bytes += r->type->memory_bytes != NULL ? r->type->memory_bytes(r->shared) : 0;
    }
    return bytes;
}

void coord_metadata_changed(struct node *n, const struct meta_delta *delta)
{
    for (size_t i = 0; i < n->coord->types_count; i++) {
        const struct coord_type *type = n->coord->types[i].type;
        if (type->metadata_changed != NULL)
            type->metadata_changed(n, delta);
    }
}

const struct meta_partition *coord_partition_of(const struct node *n, const struct coord_type *type,
                                                struct kw_str key)
{
    const struct meta_topic *t = meta_image_topic(n->image, type->topic);
    if (t == NULL)
        return NULL;
    return meta_topic_partition(t, coord_partition_for(key, (int32_t)t->partitions_count));
}

struct coord_shard *coord_find(struct node *n, const struct coord_type *type, struct kw_str key,
                               enum kw_error *ret_error)
{
    const struct meta_partition *m = coord_partition_of(n, type, key);
    if (m == NULL) {
        *ret_error = n->broker_epoch != 0 ? KW_NOT_COORDINATOR : KW_COORDINATOR_NOT_AVAILABLE;
        return NULL;
    }
    struct node_partition *p = node_partition_find(n, &m->topic->id, m->index);
    struct coord_shard *s = node_partition_shard(p);
    if (s == NULL) {
        /* FindCoordinator may name this broker while it is still opening the log. */
        bool elected = m->leader == n->config.node_id && n->broker_epoch != 0 &&
                       m->leader_broker_epoch == n->broker_epoch;
        *ret_error = elected ? KW_COORDINATOR_LOAD_IN_PROGRESS : KW_NOT_COORDINATOR;
        return NULL;
    }
    if (node_partition_is_cut_off(p) && !KB_MUTANT("group-served-while-cut-off")) {
        *ret_error = KW_NOT_COORDINATOR;
        return NULL;
    }
    *ret_error = coord_machine(s) != NULL ? KW_NONE : KW_COORDINATOR_LOAD_IN_PROGRESS;
    return *ret_error == KW_NONE ? s : NULL;
}

struct coord_shard *coord_find_writable(struct node *n, const struct coord_type *type,
                                        struct kw_str key, enum kw_error *ret_error)
{
    struct coord_shard *s = coord_find(n, type, key, ret_error);
    if (s == NULL || coord_is_writable(s))
        return s;
    *ret_error = KW_COORDINATOR_NOT_AVAILABLE;
    return NULL;
}

struct coord_shard *coord_find_readable(struct node *n, const struct coord_type *type,
                                        struct kw_str key, enum kw_error *ret_error)
{
    struct coord_shard *s = coord_find(n, type, key, ret_error);
    if (s != NULL && TAILQ_EMPTY(&s->batches) && node_image_is(n, NODE_IMAGE_CURRENT))
        return s;
    return coord_find_writable(n, type, key, ret_error);
}

struct coord_shard *coord_next(struct node *n, const struct coord_type *type,
                               const struct coord_shard *previous)
{
    struct coord_shard *s = previous != NULL ? TAILQ_NEXT(previous, entries)
                                             : TAILQ_FIRST(&n->coord->shards);
    for (; s != NULL; s = TAILQ_NEXT(s, entries)) {
        if (s->type == type && coord_machine(s) != NULL)
            return s;
    }
    return NULL;
}
