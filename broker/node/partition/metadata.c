/* Translates the committed image into what a partition's log and replica need. */
#include <stdckdint.h>

#include "coordinator/metadata/copy.h"
#include "broker/node/base/defaults.h"
#include "coordinator/metadata/remote.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/throttle.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/quorum/freshness.h"
#include "broker/node/base/image.h"
#include "coordinator/metadata/disks/directory.h"

enum { TIERED_DELETE_DELAY_MS = 1000 };

static void to_log_config(const struct node *n, const struct meta_log_config *c,
                          struct log_config *ret)
{
    log_config_init(ret);
    ret->segment_bytes = (uint32_t)c->segment_bytes;
    ret->segment_ms = c->segment_ms;
    if (c->cleanup_compact && c->max_compaction_lag_ms < c->segment_ms)
        ret->segment_ms = c->max_compaction_lag_ms; /* only closed segments are compacted */
    ret->segment_jitter_ms = 0;
    ret->index_interval_bytes = (uint32_t)c->index_interval_bytes;
    ret->segment_index_bytes = (uint32_t)c->segment_index_bytes;
    ret->preallocate = c->preallocate;
    ret->retention_ms = c->retention_ms;
    ret->retention_bytes = c->retention_bytes;
    ret->cleanup_delete = c->cleanup_delete;
    ret->cleanup_compact = c->cleanup_compact;
    ret->tiered = c->tiered;
    ret->flush_messages = c->flush_messages;
    ret->flush_ms = c->flush_ms;
    ret->file_delete_delay_ms = c->file_delete_delay_ms;
    /* A minute of a busy topic can fill the disk, and an interrupted reader finds the bucket. */
    if (c->tiered && c->file_delete_delay_ms > TIERED_DELETE_DELAY_MS)
        ret->file_delete_delay_ms = TIERED_DELETE_DELAY_MS;
    ret->producer_expiration_ms = node_default(n, META_DELETION_PRODUCER_ID_MS);
}

void node_default_log_config(struct node *n, struct log_config *ret)
{
    struct meta_log_config c;
    struct meta_static_configs statics = node_static_configs(n);
    struct meta_image *empty = meta_image_new();
    meta_log_config(empty, NULL, &statics, &c);
    (void)meta_image_free(empty);
    to_log_config(n, &c, ret);
}

/* Each append asks for it, and it changes seldom. */
const struct meta_log_config *node_partition_config(struct node_partition *p)
{
    if (p->config_seen != p->node->replicas->configs_changed) {
        const struct meta_topic *t = meta_image_topic_by_id(p->node->image, &p->topic_id);
        node_replica_log_config(p->node, t, &p->config);
        p->config_seen = p->node->replicas->configs_changed;
    }
    return &p->config;
}

bool node_partition_is_copying(const struct node_partition *p)
{
    const struct meta_image *image = p->node->image;
    if (image == NULL || meta_mirrored_topics_count(image) == 0)
        return false;
    const struct meta_topic *t = meta_image_topic_by_id(image, &p->topic_id);
    return t != NULL && meta_topic_is_copying(t);
}

bool node_partition_awaits_backup(const struct node_partition *p)
{
    const struct meta_image *image = p->node->image;
    return image != NULL && meta_mirrored_topics_count(image) > 0 &&
           meta_topic_awaits_backup(meta_image_topic_by_id(image, &p->topic_id)) &&
           !KB_MUTANT("restore-serves-part");
}

void node_partition_log_config(struct node_partition *p, struct log_config *ret)
{
    const struct meta_log_config *c = node_partition_config(p);
    int64_t jitter_ms = c->segment_jitter_ms;
    to_log_config(p->node, c, ret);
    /* A copy has other segments than its source, so retention would delete other records. */
    if (node_partition_is_copying(p) && !KB_MUTANT("mirror-local-retention"))
        ret->retention_ms = ret->retention_bytes = -1;
    if (jitter_ms > ret->segment_ms)
        jitter_ms = ret->segment_ms;
    if (jitter_ms > 0) /* each log has its own, always the same */
        ret->segment_jitter_ms = kb_crc32c(0, &p->key, sizeof(p->key)) % jitter_ms;
}

static int64_t widen(int64_t limit_ms, int64_t by_ms)
{
    return by_ms > 0 && ckd_add(&limit_ms, limit_ms, by_ms) ? INT64_MAX : limit_ms;
}

void node_partition_batch_rules(struct node_partition *p, struct kw_batch_rules *ret)
{
    const struct meta_log_config *c = node_partition_config(p);
    kw_batch_rules_init(ret);
    ret->batch_bytes_max = (size_t)c->max_message_bytes;
    if (ret->batch_bytes_max > p->node->config.request_bytes_max) /* followers take no more */
        ret->batch_bytes_max = p->node->config.request_bytes_max;
    ret->record_bytes_max = c->max_decompressed_message_bytes;
    /* Coordinators load their topics on the state loop. */
    if (meta_topic_name_internal(p->topic))
        ret->output_bytes_max = p->node->config.request_bytes_max;
    ret->now_ms = node_wall_ms(p->node);
    if (c->delivery_delay_ms > 0 && !KB_MUTANT("delay-stamps-clock-jump"))
        ret->now_ms = node_delay_start_ms(p->node); /* rule 10.8 */
    /* When all clocks jump, each node is outvoted for a moment. So its own time is valid too. */
    ret->before_ms_max = widen(c->timestamp_before_max_ms, -node_clock_error_ms(p->node));
    ret->after_ms_max = widen(c->timestamp_after_max_ms, node_clock_error_ms(p->node));
    ret->append_time = c->timestamp_type == META_LOG_APPEND_TIME;
    ret->key_required = c->cleanup_compact;
    ret->zstd_allowed = true;
}

/* What a follower's own data link says (9.4); the controller has its heartbeats. */
static bool disk_stalled(struct node *n, int32_t id)
{
    struct node_peer *peer = node_peer_find(n, id);
    return peer != NULL && peer->accepted[NODE_DATA] != NULL &&
           peer->accepted[NODE_DATA]->disk_stalled;
}

bool node_image_partition(struct node *n, const struct kb_uuid *topic_id, int32_t index,
                          struct rep_image *ret, struct rep_image_replica *replicas)
{
    const struct meta_partition *p = meta_image_partition(n->image, topic_id, index);
    if (p == NULL || p->replicas_count > REP_REPLICAS_MAX)
        return false;
    for (size_t i = 0; i < p->replicas_count; i++) {
        const struct meta_broker *b = meta_image_broker(n->image, p->replicas[i]);
        struct meta_replica_disk disk = meta_replica_disk(n->image, p, p->replicas[i]);
        replicas[i] = (struct rep_image_replica){
            .node_id = p->replicas[i],
            .broker_epoch = b != NULL ? (int64_t)b->epoch : -1,
            .in_isr = meta_partition_in_isr(p, p->replicas[i]),
            .in_elr = meta_partition_in_elr(p, p->replicas[i]),
            .fenced = b == NULL || b->fenced || disk.offline,
            .stopping = b != NULL && b->stopping,
            .stalled = disk.stalled || disk_stalled(n, p->replicas[i]),
            .spared = disk.slow && meta_isr_spares_slow(n->image, p),
            .throttled = node_throttle_applies(p, META_LEADER_THROTTLED, p->replicas[i]) ||
                         node_throttle_applies(p, META_FOLLOWER_THROTTLED, p->replicas[i]),
        };
    }
    const struct meta_tier *tier = meta_tier_state(p);
    const struct meta_mirrored_partition *copy = meta_mirrored_partition(p);
    *ret = (struct rep_image){
        .leader = p->leader,
        .leader_broker_epoch = p->leader >= 0 ? (int64_t)p->leader_broker_epoch : -1,
        .leader_epoch = p->leader_epoch,
        .partition_epoch = p->partition_epoch,
        .last_unclean_epoch = p->last_unclean_epoch,
        .last_bypass_epoch = p->last_bypass_epoch,
        .min_isr = meta_min_isr(n->image, p),
        .strong = meta_topic_strong(n->image, p->topic),
        .unsynced = p->unsynced,
        .replicas = replicas,
        .n_replicas = p->replicas_count,
        .remote_end = tier->end_offset,
        .has_remote = tier->manifest != NULL,
        .remote_epoch = tier->last_epoch,
        .remote_stale = meta_tier_is_stale(p),
        .rewind_epoch = copy != NULL ? copy->rewind.epoch : 0,
        .rewind_offset = copy != NULL ? copy->rewind.offset : 0,
    };
    return true;
}

bool node_leader_doubtful(struct node *n, const struct meta_partition *m)
{
    if (m->leader < 0 || node_image_is(n, NODE_IMAGE_IN_SESSION))
        return false;
    if (n->broker_epoch == 0)
        return true; /* the image is of a former life, of any age */
    struct node_partition *p = node_partition_find(n, &m->topic->id, m->index);
    if (p == NULL || p->state != NODE_PARTITION_OPEN)
        return !node_image_is(n, NODE_IMAGE_LEVEL); /* no replica here knows better */
    if (m->leader == n->config.node_id)
        return rep_is_cut_off(p->rep, node_now(n));
    return !node_fetcher_is_answered(p, m->leader);
}

void node_partitions_defaults_changed(struct node *n)
{
    n->replicas->configs_changed++;
    n->replicas->refresh_soon = true;
}

void node_partitions_invalidate(struct node *n, const struct meta_delta *delta)
{
    if (delta->all || delta->default_configs ||
        (delta->brokers_count > 0 && delta->topics_count > 0))
        n->replicas->configs_changed++;
}

void node_partitions_applied(struct node *n, const struct meta_delta *delta)
{
    if (delta->all || delta->default_configs || delta->brokers_count > 0) {
        node_partitions_refresh_all(n);
    } else {
        node_partitions_refresh_topics(n, delta);
        for (size_t i = 0; i < delta->partitions_count; i++)
            node_partitions_reconcile(n, &delta->partitions[i].topic_id,
                                      delta->partitions[i].index);
    }
}
