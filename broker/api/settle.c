/* Answers that rest on several group shards, or wait for one that is being loaded. */
#include <stdlib.h>

#include "broker/api/internal.h"
#include "coordinator/groups/shard.h"

enum { PARTS_AT_ONCE = 500 };

struct api_settle_part {
    int32_t shard;
    int32_t index;
};

static int part_order(const void *a, const void *b)
{
    const struct api_settle_part *x = a;
    const struct api_settle_part *y = b;
    return x->shard != y->shard ? (x->shard > y->shard) - (x->shard < y->shard)
                                : (x->index > y->index) - (x->index < y->index);
}

static struct api_settle_part *sort_parts(struct node_request *rq, const struct api_settle *s)
{
    const struct meta_topic *t = meta_image_topic(rq->node->image, NODE_OFFSETS_TOPIC);
    struct api_settle_part *parts = api_new_array(rq, struct api_settle_part, s->count);
    for (int32_t i = 0; parts != NULL && i < s->count; i++) {
        bool named = s->group_id != NULL && t != NULL;
        parts[i].index = i;
        parts[i].shard = named ? group_partition_for(s->group_id(s->request, i),
                                                     (int32_t)t->partitions_count)
                               : i;
    }
    if (parts != NULL && s->count > 1)
        qsort(parts, (size_t)s->count, sizeof(parts[0]), part_order);
    return parts;
}

/* The next parts that lie in one shard: one commit is enough for them. *ret: it, if it was asked.
 */
static int fill_parts(struct node_request *rq, struct api_settle *s, struct node_group **ret)
{
    int32_t shard = s->parts_[s->next_].shard;
    for (int i = 0; i < PARTS_AT_ONCE && s->next_ < s->count; i++) {
        const struct api_settle_part *p = &s->parts_[s->next_];
        struct node_group *g = NULL;
        if (p->shard != shard)
            break;
        s->next_++;
        if (s->part(rq, s, p->index, &g) < 0)
            return -KB_ENOMEM;
        *ret = g != NULL ? g : *ret;
    }
    return 0;
}

static void settle_next(struct node_request *rq, enum kw_error error);

static void resume(struct node_request *rq)
{
    settle_next(rq, KW_NONE);
}

static void settle_next(struct node_request *rq, enum kw_error error)
{
    struct api_settle *s = rq->op;
    int32_t first = s->next_;
    if (error != KW_NONE) {
        rq->op = NULL;
        s->fail(rq, error);
        return;
    }
    while (s->next_ < s->count) {
        struct node_group *g = NULL;
        if (s->next_ - first >= NODE_SLICE_ITEMS) {
            node_request_yield(rq, resume);
            return;
        }
        if (fill_parts(rq, s, &g) < 0) {
            rq->op = NULL;
            node_request_reject(rq, "its answer needs too much memory");
            return;
        }
        if (g != NULL && node_group_settle(g, s->prove, rq, settle_next))
            return;
    }
    rq->op = NULL;
    node_request_reply(rq, s->write, s->body);
}

void api_settle(struct node_request *rq, const struct api_settle *what)
{
    struct api_settle *s = kb_arena_memdup(&rq->arena, what, sizeof(*what));
    if (s == NULL || (s->parts_ = sort_parts(rq, s)) == NULL) {
        node_request_reject(rq, "its answer needs too much memory");
        return;
    }
    rq->op = s;
    settle_next(rq, KW_NONE);
}

/* ---- a shard that is being loaded
 * ------------------------------------------------------------------ */

enum { LOAD_WAIT_MS = 1000 };

struct load_wait {
    struct node_hold hold;
    struct node_request *rq;
    struct kw_str group_id; /* in the request's frame */
};

static void cancel_wait(struct node_request *rq)
{
    struct load_wait *w = rq->op;
    node_hold_remove(&w->hold);
    node_request_free(rq);
}

/* Holds run whenever something moves: the request is decoded again only when this did. */
static void look_again(struct node_hold *h)
{
    struct load_wait *w = (struct load_wait *)h;
    struct node_request *rq = w->rq;
    enum kw_error error = KW_NONE;
    (void)node_group_of(rq->node, w->group_id, &error);
    if (error == KW_COORDINATOR_LOAD_IN_PROGRESS && node_now(rq->node) < h->deadline_ms &&
        rq->node->state != NODE_STOPPING) {
        node_hold_add(rq->node, h);
        return;
    }
    rq->op = NULL;
    rq->cancel = NULL;
    node_request_dispatch(rq);
}

bool api_group_wait(struct node_request *rq, struct kw_str group_id, enum kw_error error)
{
    uint64_t until_ms = rq->received_us / 1000 + LOAD_WAIT_MS;
    if (error != KW_COORDINATOR_LOAD_IN_PROGRESS || node_now(rq->node) >= until_ms ||
        rq->node->state == NODE_STOPPING)
        return false;
    struct load_wait *w = kb_arena_new(&rq->arena, struct load_wait);
    if (w == NULL)
        return false;
    w->rq = rq;
    w->group_id = group_id;
    w->hold.fn = look_again;
    w->hold.deadline_ms = until_ms;
    rq->op = w;
    rq->cancel = cancel_wait;
    node_hold_add(rq->node, &w->hold);
    return true;
}
