/* Fetching from a follower (KIP-392, rule 10.6). */
#include "broker/node/partition/private.h"
#include "broker/node/partition/remote.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/freshness.h"

/* A healthy follower polls twice in this time. */
enum { POLLED_MS = 2 * NODE_FETCH_WAIT_MS };

static bool in_rack(const struct node *n, int32_t broker_id, struct kw_str rack)
{
    const struct meta_broker *b = meta_image_broker(n->image, broker_id);
    return b != NULL && meta_broker_active(b) && b->rack != NULL && kw_str_is(rack, b->rack);
}

int32_t node_partition_nearest(struct node_partition *p, struct kw_str rack, int64_t offset)
{
    struct node *n = p->node;
    struct rep_inspect state;
    const struct rep_inspect_peer *best = NULL;
    if (!p->leading || in_rack(n, n->config.node_id, rack) || offset < rep_log_start(p->rep))
        return -1;
    uint64_t now_ms = node_now(n);
    rep_inspect(p->rep, now_ms, &state);
    for (size_t i = 0; i < state.n_peers; i++) {
        const struct rep_inspect_peer *f = &state.peers[i];
        if (f->in_isr && f->log_start <= offset && offset <= f->log_end &&
            now_ms <= f->heard_ms + POLLED_MS && in_rack(n, f->node_id, rack) &&
            (best == NULL || f->log_end > best->log_end))
            best = f;
    }
    return best != NULL ? best->node_id : -1;
}

/* A consumer would wait here for records that never come. A silent leader alone does not show that:
 * it is replaced, or it removes this replica from the ISR, and the controller reports either. */
static bool may_be_behind(const struct node_partition *p, const struct meta_partition *m)
{
    struct node *n = p->node;
    bool hears_controller = node_image_is(n, NODE_IMAGE_LEASED) && !node_just_lost_all_peers(n);
    return !meta_partition_in_isr(m, n->config.node_id) ||
           (!hears_controller && !node_fetcher_is_answered(p, m->leader));
}

enum rep_read_result node_follower_read(struct node_partition *p, struct rep_read read,
                                        struct rep_read_answer *ret)
{
    struct node *n = p->node;
    const struct meta_partition *m = meta_image_partition(n->image, &p->topic_id, p->index);
    struct rep_fetch_target own;
    if (m == NULL || may_be_behind(p, m) || !rep_fetch_position(p->rep, &own))
        return REP_READ_NOT_LEADER;
    read.from_follower = true;
    enum rep_read_result r = rep_consumer_read(p->rep, &read, node_now(n), ret);
    if (r == REP_READ_DIVERGING || r == REP_READ_OUT_OF_RANGE)
        return REP_READ_NOT_LEADER; /* this log may just be behind the consumer */
    /* The leader may have them in the bucket, even if this broker's image does not say so yet. */
    if ((n->config.tier.enabled || node_partition_is_tiered(p)) &&
        (read.offset < own.fetch.leader_start || read.offset < rep_log_start(p->rep)))
        return REP_READ_NOT_LEADER;
    if (read.offset < own.fetch.leader_start)
        return REP_READ_OUT_OF_RANGE;
    if (r != REP_READ_NOT_AVAILABLE)
        return r;
    /* Either the high watermark is on its way, or only the leader knows about this offset. */
    return read.offset > ret->high_watermark && read.offset <= rep_log_end(p->rep)
               ? REP_READ_WAIT
               : REP_READ_NOT_LEADER;
}
