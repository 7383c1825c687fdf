#include <stdlib.h>

#include "broker/node/coord/private.h"
#include "coordinator/common/partition.h"
#include "broker/node/coord/gather.h"

enum { PARTS_AT_ONCE = 500 };

struct coord_gather_part {
    int32_t shard;
    int32_t index;
};

static int part_order(const void *a, const void *b)
{
    const struct coord_gather_part *x = a;
    const struct coord_gather_part *y = b;
    return x->shard != y->shard ? (x->shard > y->shard) - (x->shard < y->shard)
                                : (x->index > y->index) - (x->index < y->index);
}

static struct coord_gather_part *sort_parts(struct node_request *rq, const struct coord_gather *s)
{
    const struct meta_topic *t = meta_image_topic(rq->node->image, s->type->topic);
    struct coord_gather_part *parts = kb_arena_new_array(&rq->arena, struct coord_gather_part,
                                                         (size_t)s->count);
    for (int32_t i = 0; parts != NULL && i < s->count; i++) {
        bool named = s->key != NULL && t != NULL;
        parts[i].index = i;
        parts[i].shard =
            named ? coord_partition_for(s->key(s->request, i), (int32_t)t->partitions_count) : i;
    }
    if (parts != NULL && s->count > 1)
        qsort(parts, (size_t)s->count, sizeof(parts[0]), part_order);
    return parts;
}

/* The next parts that lie in one shard: one commit is enough for them. *ret: it, if it was asked.
 */
static int fill_parts(struct node_request *rq, struct coord_gather *s, struct coord_shard **ret)
{
    int32_t shard = s->parts_[s->next_].shard;
    for (int i = 0; i < PARTS_AT_ONCE && s->next_ < s->count; i++) {
        const struct coord_gather_part *p = &s->parts_[s->next_];
        struct coord_shard *g = NULL;
        if (p->shard != shard)
            break;
        s->next_++;
        if (s->part(rq, s, p->index, &g) < 0)
            return -KB_ENOMEM;
        *ret = g != NULL ? g : *ret;
    }
    return 0;
}

static void gather_next(struct node_request *rq, enum kw_error error);

static void resume(struct node_request *rq)
{
    gather_next(rq, KW_NONE);
}

static void gather_next(struct node_request *rq, enum kw_error error)
{
    struct coord_gather *s = rq->op;
    int32_t first = s->next_;
    if (error != KW_NONE) {
        rq->op = NULL;
        s->fail(rq, error);
        return;
    }
    while (s->next_ < s->count) {
        struct coord_shard *g = NULL;
        if (s->next_ - first >= NODE_SLICE_ITEMS) {
            node_request_yield(rq, resume);
            return;
        }
        if (fill_parts(rq, s, &g) < 0) {
            rq->op = NULL;
            node_request_reject_no_memory(rq);
            return;
        }
        if (g != NULL && coord_shard_await(g, s->confirm, rq, gather_next))
            return;
    }
    rq->op = NULL;
    if (s->then != NULL)
        s->then(rq, s->body);
    else
        node_request_respond(rq, s->body);
}

void coord_gather(struct node_request *rq, const struct coord_gather *what)
{
    struct coord_gather *s = kb_arena_memdup(&rq->arena, what, sizeof(*what));
    if (s == NULL || (s->parts_ = sort_parts(rq, s)) == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    rq->op = s;
    rq->outlives_client = true; /* a deletion must not stop between two slices */
    gather_next(rq, KW_NONE);
}

/* ---- a shard that is being loaded
 * ------------------------------------------------------------------ */

enum {
    LOAD_WAIT_MS = 1000,
    /* Every client expects a rebalance to take time. After the error, a kafkajs consumer crashes,
     * and a NestJS client that has just connected fails its requests until that has restarted. */
    REBALANCE_LOAD_WAIT_MS = 5000,
};

struct load_wait {
    uint64_t until_ms;
    const struct coord_type *type;
    struct kw_str key; /* in the request's frame */
};

/* Any change ends the wait, but the request is decoded again only when its shard has changed. */
static void look_again(struct node_request *rq)
{
    const struct load_wait *w = rq->op;
    enum kw_error error = KW_NONE;
    (void)coord_find(rq->node, w->type, w->key, &error);
    if (error == KW_COORDINATOR_LOAD_IN_PROGRESS && node_now(rq->node) < w->until_ms &&
        rq->node->state != NODE_STOPPING)
        node_request_wait(rq, NODE_WAKE_CLUSTER, w->until_ms, look_again);
    else
        node_request_dispatch(rq);
}

bool coord_wait_for_load(struct node_request *rq, const struct coord_type *type, struct kw_str key,
                         enum kw_error error)
{
    bool rebalances = rq->header.api_key == KW_API_JOIN_GROUP ||
                      rq->header.api_key == KW_API_SYNC_GROUP;
    uint64_t until_ms = rq->received_us / 1000 +
                        (rebalances ? REBALANCE_LOAD_WAIT_MS : LOAD_WAIT_MS);
    if (error != KW_COORDINATOR_LOAD_IN_PROGRESS || node_now(rq->node) >= until_ms ||
        rq->node->state == NODE_STOPPING)
        return false;
    struct load_wait *w = kb_arena_new(&rq->arena, struct load_wait);
    if (w == NULL)
        return false;
    *w = (struct load_wait){until_ms, type, key};
    node_request_attach(rq, w, NULL);
    node_request_wait(rq, NODE_WAKE_CLUSTER, until_ms, look_again);
    return true;
}
