#include "broker/api/leader_wait.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/partition/partition.h"

enum { DEFAULT_TIMEOUT_MS = 5000 };

struct api_awaited {
    struct api_partition_ref partition;
    struct api_awaited *next;
};

/* p is NULL while the log of a deleted topic with the same name is being removed. d is
 * NULL if log.dirs no longer lists the directory. */
static bool log_is_opening(const struct node_dir *d, const struct node_partition *p)
{
    if (p == NULL)
        return d != NULL && d->state != NODE_DIR_FAILED && !d->full;
    struct node_partition_status s = node_partition_status(p);
    return !s.no_space && (s.state == NODE_PARTITION_CREATING ||
                           s.state == NODE_PARTITION_CREATED || s.state == NODE_PARTITION_OPENING);
}

static bool must_wait(struct api_leader_wait *w, const struct api_partition_ref *ref)
{
    struct node *n = w->rq_->node;
    if (n->broker_epoch == 0 || n->state == NODE_STOPPING)
        return false;
    const struct meta_topic *t = api_topic(w->rq_, ref->topic, &ref->topic_id);
    const struct meta_partition *m = meta_topic_partition(t, ref->index);
    if (m == NULL)
        return node_image_awaits(n, &w->barrier_, w->rq_->received_us / 1000);
    if (m->leader != n->config.node_id) /* a replica may just have been elected */
        return (!w->from_follower || ref->leader_epoch > m->leader_epoch) &&
               meta_partition_replica(m, n->config.node_id) >= 0 &&
               node_image_awaits(n, &w->barrier_, w->rq_->received_us / 1000);
    return log_is_opening(node_dir_assigned(n, m), node_partition_find(n, &t->id, ref->index));
}

static void check(struct node_request *rq)
{
    struct api_leader_wait *w = rq->op;
    while (w->awaited_ != NULL && !must_wait(w, &w->awaited_->partition))
        w->awaited_ = w->awaited_->next;
    if (w->awaited_ != NULL && node_now(rq->node) < w->deadline_ms_)
        node_request_wait(rq, NODE_WAKE_CLUSTER, 0, check); /* each tick may find a failure */
    else
        w->serve_(w->arg_);
}

void api_leader_wait_init(struct api_leader_wait *w, struct node_request *rq)
{
    *w = (struct api_leader_wait){.rq_ = rq, .barrier_.ping_since = node_proof_sequence(rq->node)};
}

void api_leader_wait_add(struct api_leader_wait *w, struct api_partition_ref partition)
{
    if (!must_wait(w, &partition)) {
        w->ready_count++;
        return;
    }
    struct api_awaited *a = kb_arena_new(&w->rq_->arena, struct api_awaited);
    if (a == NULL)
        return; /* the handler finds the arena full, or returns a retriable error */
    *a = (struct api_awaited){partition, w->awaited_};
    w->awaited_ = a;
}

void api_leader_wait_run(struct api_leader_wait *w, int32_t timeout_ms, void (*serve)(void *arg),
                         void *arg)
{
    w->serve_ = serve;
    w->arg_ = arg;
    w->deadline_ms_ = w->rq_->received_us / 1000 +
                      (uint64_t)(timeout_ms > 0 ? timeout_ms : DEFAULT_TIMEOUT_MS);
    w->rq_->op = w;
    check(w->rq_);
}

uint32_t api_time_left_ms(const struct node_request *rq, int32_t timeout_ms)
{
    int64_t left_ms = timeout_ms - (int64_t)(node_now(rq->node) - rq->received_us / 1000);
    return left_ms > 0 ? (uint32_t)left_ms : 1;
}

bool api_may_hint_leader(struct node *n, const struct meta_partition *m)
{
    if (m->leader != n->config.node_id)
        return m->leader < 0 || !node_leader_dead(n, m->leader);
    const struct node_partition *p = node_partition_find(n, &m->topic->id, m->index);
    return p == NULL || !node_partition_is_cut_off(p);
}
