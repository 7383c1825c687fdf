#include "broker/api/feature.h"
#include "broker/features/tier/folder.h"
#include "broker/features/tier/cache.h"
#include "broker/features/tier/copy.h"
#include "broker/features/tier/findings.h"
#include "broker/features/tier/loss.h"
#include "broker/features/tier/pins.h"
#include "broker/features/tier/tier.h"
#include "broker/node/base/notices.h"
#include "broker/node/partition/partition.h"
#include "broker/node/request/audit.h"
#include "coordinator/metadata/tier/tier.h"
#include "proto/base/bucket.h"
#include "proto/cluster/log_repair.h"

static void cancel(struct node *n)
{
    node_tier_free(n);
    node_tier_copies_free(n);
    node_tier_pins_free(n);
}

/* ---- status; nothing here asks the bucket ---- */

static Kvorum__StatusTier *make_tier(struct kb_arena *arena, const struct meta_partition *p,
                                     struct node_partition *local)
{
    const struct meta_tier *tier = meta_partition_tier(p);
    struct node_tier_progress progress;
    Kvorum__StatusTier *w = meta_topic_is_tiered(p->topic) ? kb_arena_new(arena, Kvorum__StatusTier)
                                                           : NULL;
    if (w == NULL)
        return NULL;
    kvorum__status_tier__init(w);
    KC_SET(w, local_start, node_partition_local_start(local));
    KC_SET(w, remote_bytes, tier != NULL ? tier->size_bytes : 0);
    if (tier != NULL)
        KC_SET(w, remote_end, tier->end_offset);
    if (node_tier_progress(local, &progress)) {
        KC_SET(w, pending_bytes, progress.pending_bytes);
        KC_SET(w, lag_bytes, progress.lag_bytes);
        KC_SET(w, lag_ms, progress.lag_ms);
        w->error = progress.error != NULL ? kb_arena_printf(arena, "%s", progress.error) : NULL;
    }
    return w;
}

/* Of the tiered partitions that this node leads. */
struct totals {
    uint32_t partitions;
    uint64_t remote_bytes, lag_bytes, lag_ms;
    const struct meta_partition *latest; /* the one with that lag_ms; NULL if none is late */
};

static void add_topic(struct node *n, const struct meta_topic *topic, struct totals *sum)
{
    for (size_t i = 0; meta_topic_is_tiered(topic) && i < topic->partitions_count; i++) {
        const struct meta_partition *p = topic->partitions[i];
        if (p->leader != n->config.node_id)
            continue;
        struct node_partition *local = node_partition_find(n, &topic->id, p->index);
        struct node_tier_progress progress;
        sum->partitions++;
        sum->remote_bytes += meta_tier_state(p)->size_bytes;
        if (local == NULL || !node_partition_status(local).has_log ||
            !node_tier_progress(local, &progress))
            continue;
        sum->lag_bytes += progress.lag_bytes;
        if (progress.lag_ms > sum->lag_ms) {
            sum->lag_ms = progress.lag_ms;
            sum->latest = p;
        }
    }
}

static void fill_topic(struct node *n, const struct meta_topic *topic, Kvorum__StatusTopic *ret)
{
    struct totals sum = {0};
    if (!meta_topic_is_tiered(topic))
        return;
    add_topic(n, topic, &sum);
    KC_SET(ret, remote_bytes, sum.remote_bytes);
    KC_SET(ret, upload_lag_bytes, sum.lag_bytes);
}

static void fill_requests(const struct kb_bucket_stats *stats, struct kb_arena *arena,
                          Kvorum__StatusBucket *w)
{
    Kvorum__StatusBucket__Requests *all = kb_arena_new_array(arena, Kvorum__StatusBucket__Requests,
                                                             KB_BUCKET_OP_MAX_);
    w->requests = kb_arena_calloc(arena, KB_BUCKET_OP_MAX_, sizeof(void *));
    if (all == NULL || w->requests == NULL)
        return;
    for (enum kb_bucket_op op = 0; op < KB_BUCKET_OP_MAX_; op++) {
        kvorum__status_bucket__requests__init(&all[op]);
        all[op].operation = kc_str(kb_bucket_op_name(op));
        KC_SET(&all[op], count, stats->calls[op]);
        KC_SET(&all[op], failures, stats->failures[op]);
        w->requests[w->n_requests++] = &all[op];
    }
    KC_SET(w, put_bytes, stats->put_bytes);
    KC_SET(w, got_bytes, stats->got_bytes);
}

static Kvorum__StatusBucket *make_bucket(struct node *n, struct kb_arena *arena)
{
    const struct node_tier_stats stats = node_tier_stats(n);
    Kvorum__StatusBucket *w = kb_arena_new(arena, Kvorum__StatusBucket);
    struct totals sum = {0};
    if (w == NULL)
        return NULL;
    kvorum__status_bucket__init(w);
    w->name = kc_str(kb_bucket_name(n->env));
    KC_SET(w, tiering, n->config.tier.enabled);
    for (size_t i = 0; i < meta_image_topics_count(n->image); i++)
        add_topic(n, meta_image_topic_at(n->image, i), &sum);
    KC_SET(w, partitions, sum.partitions);
    KC_SET(w, remote_bytes, sum.remote_bytes);
    KC_SET(w, lag_bytes, sum.lag_bytes);
    KC_SET(w, lag_ms, sum.lag_ms);
    w->lag_topic = sum.latest != NULL ? sum.latest->topic->name : NULL;
    KC_SET(w, uploaded_bytes, stats.uploaded_bytes);
    KC_SET(w, tier_errors, stats.errors);
    KC_SET(w, fetched_bytes, n->counters.remote_fetch_bytes);
    KC_SET(w, fetch_errors, n->counters.remote_read_errors);
    KC_SET(w, corrupt_downloads, n->counters.corrupt_downloads);
    KC_SET(w, backup_interval_ms, n->config.backup.interval_ms);
    fill_requests(kb_bucket_stats(n->env), arena, w);
    w->last_error = kc_str(node_folder_mismatch(n));
    /* The server checks the bucket, and sets this notice while it fails. */
    for (const struct node_notice *notice = n->notices; notice != NULL; notice = notice->next) {
        if (strcmp(notice->key, "bucket") == 0)
            w->last_error = notice->text;
    }
    return w;
}

static void status(struct node_request *rq, Kvorum__StatusResponse *ret)
{
    struct node *n = rq->node;
    if (kb_bucket_name(n->env) != NULL)
        ret->bucket = make_bucket(n, &rq->arena);
    for (size_t i = 0; i < ret->n_partitions; i++) {
        Kvorum__StatusPartition *w = ret->partitions[i];
        const struct meta_topic *t = meta_image_topic(n->image, w->topic);
        if (w->has_log_end) /* the entry describes a local replica */
            w->tier = make_tier(&rq->arena, t->partitions[w->index],
                                node_partition_find(n, &t->id, w->index));
    }
    for (size_t i = 0; ret->metrics != NULL && i < ret->metrics->n_topics; i++)
        fill_topic(n, meta_image_topic(n->image, ret->metrics->topics[i]->name),
                   ret->metrics->topics[i]);
}

/* ---- kvorum log repair ---- */

static Kvorum__CorruptRange *new_range(struct node_request *rq, int64_t from, int64_t to)
{
    Kvorum__CorruptRange *item = api_new_array(rq, Kvorum__CorruptRange, 1);
    if (item == NULL)
        return NULL;
    kvorum__corrupt_range__init(item);
    KC_SET(item, from_offset, from);
    KC_SET(item, to_offset, to);
    return item;
}

static void repair(struct node_request *rq, struct node_partition *p,
                   Kvorum__LogRepairResponse *out)
{
    const Kvorum__LogRepairRequest *in = rq->message;
    if (in->action_case == KVORUM__LOG_REPAIR_REQUEST__ACTION_TIERED_LOSS) {
        struct node_tier_span lost = {in->tiered_loss->from_offset, in->tiered_loss->to_offset};
        if (node_tier_accept_loss(p, lost))
            node_audit(rq, "accept_loss", "tp=%s from=%lld to=%lld", node_partition_name(p),
                       (long long)lost.from, (long long)lost.to);
    }
    const struct meta_scrub_entry *all = NULL;
    const struct node_tier_span *spans = NULL;
    size_t count = meta_scrub_of_partition(node_findings(rq->node), META_SCRUB_FINDINGS,
                                           node_partition_topic_id(p), node_partition_index(p),
                                           &all);
    out->tiered_lost = kb_arena_calloc(&rq->arena, count, sizeof(void *));
    for (size_t i = 0; i < count && !rq->arena.failed; i++) {
        if (!meta_finding_is_in_tier(rq->node->image, &all[i]))
            continue;
        if (all[i].tier == META_FINDING_LOST)
            out->tiered_lost[out->n_tiered_lost++] = new_range(rq, all[i].start_offset,
                                                               all[i].end_offset);
        else
            out->has_tiered_repairing = out->tiered_repairing = true;
    }
    count = node_tier_given_up(p, &spans);
    out->tiered_given_up = kb_arena_calloc(&rq->arena, count, sizeof(void *));
    for (size_t i = 0; i < count && !rq->arena.failed; i++)
        out->tiered_given_up[out->n_tiered_given_up++] = new_range(rq, spans[i].from, spans[i].to);
}

const struct node_feature node_tier_feature = {
    .tick = node_tier_tick,
    .fit_memory = node_tier_cache_fit,
    .cancel = cancel,
    .free = node_tier_cache_free,
    .invalidate = node_tier_cache_applied,
    .applied = node_tier_applied,
    .decide[NODE_UPDATE_TIER] = meta_controller_tier_update,
    .decide[NODE_UPDATE_SCRUB] = meta_controller_scrub_update,
    .status = status,
    .repair = repair,
    .remote = &node_tier_reader,
};
