/* Where both sides stand, and the source's part of a promotion:
 *
 * 1. Each promoting partition has everything, no transaction is open, and the source's end offsets
 *    have not moved for a while.
 * 2. One poll copies configs and group offsets without an error.
 * 3. The next poll finds all of 1 unchanged, and asks the controller to seal. */
#include <inttypes.h>

#include "broker/features/mirror/sync_private.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

enum { QUIET_MS_MIN = 1000, QUIET_MS_MAX = 5000 };

#define OR_FAIL_OVER " To switch without it, use: kvorum mirror failover"

struct quiet {
    uint32_t hash; /* of the end offsets and leader epochs */
    uint64_t since_ms;
    struct meta_commits commits; /* as the last copy of the offsets found them */
};

/* ---- positions ---- */

/* NULL unless the mirror copies that very topic of the source. */
static const struct meta_topic *copy_of(const struct meta_image *image,
                                        const struct sync_topic *topic)
{
    const struct meta_topic *copy = meta_image_topic_by_id(image, &topic->copy_id);
    return copy != NULL && meta_topic_is_copying(copy) &&
                   kb_uuid_equal(&copy->mirrored->source_topic_id, &topic->id)
               ? copy
               : NULL;
}

static void take_high_watermarks(struct sync_poll *p, const Kvorum__MirrorOffsets *from)
{
    const struct meta_image *image = p->task.node->image;
    struct kb_uuid id = {0};
    (void)kc_uuid_get(from->has_topic_id, &from->topic_id, &id);
    const struct meta_topic *copy = meta_image_topic_by_id(image, &id);
    const struct sync_topic *topic = copy != NULL
                                         ? sync_find_topic(&p->survey, kw_str_of(copy->name))
                                         : NULL;
    if (topic == NULL || copy_of(image, topic) != copy || from->n_offsets != from->n_partitions ||
        from->n_source_ends != from->n_partitions)
        return;
    for (size_t i = 0; i < from->n_partitions; i++) {
        const struct meta_partition *m = meta_topic_partition(copy, from->partitions[i]);
        /* The source's offsets of a halted partition may stand for other records than ours. */
        if (m == NULL || m->index >= topic->partitions_count || meta_mirror_halt(m) != NULL)
            continue;
        topic->partitions[m->index].high_watermark = from->offsets[i];
        topic->partitions[m->index].caught_up_at = from->source_ends[i];
        if (i < from->n_log_starts && i < from->n_last_stables && i < from->n_held_starts) {
            topic->partitions[m->index].copy_start = from->log_starts[i];
            topic->partitions[m->index].copy_last_stable = from->last_stables[i];
            topic->partitions[m->index].held_start = from->held_starts[i];
        }
    }
}

static void on_high_watermarks(struct node_task *t, void *arg, const Kvorum__MirrorPeerResponse *r)
{
    (void)t;
    for (size_t i = 0; r != NULL && i < r->n_high_watermarks; i++)
        take_high_watermarks(arg, r->high_watermarks[i]);
}

static bool leads_any(const struct meta_topic *copy, int32_t broker_id)
{
    for (size_t i = 0; copy != NULL && i < copy->partitions_count; i++) {
        if (copy->partitions[i]->leader == broker_id)
            return true;
    }
    return false;
}

static void read_high_watermarks(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    const struct meta_image *image = t->node->image;
    for (size_t b = 0; b < meta_image_brokers_count(image); b++) {
        Kvorum__MirrorPeerRequest q = KVORUM__MIRROR_PEER_REQUEST__INIT;
        int32_t broker_id = meta_image_broker_at(image, b)->id;
        kb_arena_reset(&t->scratch);
        for (size_t i = 0; i < p->survey.topics_count; i++) {
            const struct meta_topic *copy = copy_of(image, &p->survey.topics[i]);
            if (!leads_any(copy, broker_id))
                continue;
            Kvorum__MirrorOffsets *o = kb_arena_new(&t->scratch, Kvorum__MirrorOffsets);
            kvorum__mirror_offsets__init(o);
            KC_SET(o, topic_id, kc_uuid_field(&copy->id));
            *NODE_PUSH(&t->scratch, q.high_watermarks, q.n_high_watermarks) = o;
        }
        if (q.n_high_watermarks > 0)
            import_ask_broker(t, broker_id, &q, on_high_watermarks, p);
    }
    node_task_then(t, p->then);
}

void sync_read_positions(struct sync_poll *p)
{
    for (size_t i = 0; i < p->survey.topics_count; i++)
        p->survey.topics[i].selected = p->survey.topics[i].promoting;
    sync_read_offsets(&p->task, &p->survey, SYNC_LAST_STABLE);
    for (size_t i = 0; p->hands_over && i < p->survey.topics_count; i++)
        p->survey.topics[i].selected = p->survey.topics[i].role == SYNC_TOPIC_COPIED;
    sync_read_offsets(&p->task, &p->survey, SYNC_END);
    node_task_then(&p->task, read_high_watermarks);
}

/* ---- the conditions ---- */

void sync_promotion_release(struct sync_promotion *promotion)
{
    sync_map_release(&promotion->quiet);
    *promotion = (struct sync_promotion){0};
}

uint64_t sync_quiet_ms(const struct node *n)
{
    uint64_t ms = n->config.mirror_sync_interval_ms;
    return ms < QUIET_MS_MIN ? QUIET_MS_MIN : ms > QUIET_MS_MAX ? QUIET_MS_MAX : ms;
}

void sync_keep_commits(struct sync_poll *p)
{
    const struct sync_survey *s = &p->survey;
    for (size_t i = 0; p->last_copy && i < s->topics_count; i++) {
        const struct meta_topic *copy = copy_of(p->task.node->image, &s->topics[i]);
        struct quiet *q = copy != NULL
                              ? kb_map_get(&p->poller->promotion.quiet, copy->created_index)
                              : NULL;
        if (q == NULL)
            continue;
        q->commits = s->topics[i].commits;
        q->commits.known = !s->lacks_commits && s->groups_problem == NULL;
    }
}

/* For how long the topic's end offsets have been what they are now. */
static uint64_t quiet_ms(struct sync_poll *p, const struct sync_topic *topic,
                         const struct meta_topic *copy, bool *ret_moved)
{
    struct kb_map *map = &p->poller->promotion.quiet;
    struct quiet *q = kb_map_get(map, copy->created_index);
    struct quiet now = {.since_ms = node_now(p->task.node)};
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        const int64_t state[] = {topic->partitions[i].end, topic->partitions[i].leader_epoch};
        now.hash = kb_crc32c(now.hash, state, sizeof(state));
    }
    *ret_moved = q != NULL && q->hash != now.hash;
    if (q == NULL)
        (void)kb_map_put(map, copy->created_index, q = kb_memdup(&now, sizeof(now)));
    else if (*ret_moved)
        *q = now;
    return now.since_ms - q->since_ms;
}

static bool is_given_up(const struct sync_poll *p, const struct meta_partition *m)
{
    return sync_mirror(p)->forced && meta_mirror_halt(m) != NULL;
}

/* False: the promotion waits for it. */
static bool is_known(struct sync_poll *p, const struct sync_topic *topic,
                     const struct meta_partition *m)
{
    const struct sync_partition *s = &topic->partitions[m->index];
    const struct meta_mirror_halt *halt = meta_mirror_halt(m);
    if (halt != NULL)
        sync_wait_for(p, topic->name, "partition %d is halted (%s)." OR_FAIL_OVER, m->index,
                      halt->reason);
    else if (s->end < 0 || s->last_stable < 0)
        sync_wait_for(p, topic->name, "the source does not report the end of partition %d",
                      m->index);
    else if (s->high_watermark < 0)
        sync_wait_for(p, topic->name, "partition %d has no leader here that responds", m->index);
    else if (s->high_watermark > s->end)
        sync_wait_for(p, topic->name,
                      "partition %d ends at offset %" PRId64 " here, but at %" PRId64
                      " at the source",
                      m->index, s->high_watermark, s->end);
    else
        return true;
    return false;
}

static void judge_offsets(struct sync_poll *p, const struct sync_topic *topic,
                          const struct meta_topic *copy)
{
    uint64_t wanted_ms = sync_quiet_ms(p->task.node);
    int32_t open = -1;
    int32_t unconfirmed = -1;
    uint64_t lag = 0;
    bool moved = false;
    uint64_t still_ms = quiet_ms(p, topic, copy, &moved);
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        const struct sync_partition *s = &topic->partitions[i];
        if (is_given_up(p, copy->partitions[i]))
            continue;
        if (!is_known(p, topic, copy->partitions[i]))
            return;
        lag += (uint64_t)(s->end - s->high_watermark);
        open = s->last_stable < s->end ? i : open;
        /* Only a fetch shows that the source still has the records that we have. */
        unconfirmed = s->caught_up_at != s->end ? i : unconfirmed;
    }
    if (KB_MUTANT("mirror-promote-does-not-wait"))
        return;
    if (moved)
        sync_wait_for(p, topic->name,
                      "it is still being written at the source. Stop its producers");
    else if (lag > 0)
        sync_wait_for(p, topic->name, "%" PRIu64 " records are not copied yet", lag);
    else if (open >= 0 && !KB_MUTANT("mirror-promote-ignores-transactions"))
        sync_wait_for(p, topic->name,
                      "partition %d has an open transaction at the source, from offset %" PRId64
                      ". Let its producer end it, or wait until it times out",
                      open, topic->partitions[open].last_stable);
    else if (unconfirmed >= 0)
        sync_wait_for(p, topic->name, "the leader of partition %d has not heard from the source",
                      unconfirmed);
    else if (still_ms < wanted_ms)
        sync_wait_for(p, topic->name, "it must stay unchanged at the source for %" PRIu64 " s",
                      (wanted_ms + 999) / 1000);
}

static bool is_promoting(const struct sync_poll *p, const struct meta_topic *copy)
{
    return copy->mirrored != NULL && copy->mirrored->mirror_id == p->poller->mirror_id &&
           copy->mirrored->state == META_MIRRORED_PROMOTING;
}

static void judge_topic(struct sync_poll *p, const struct meta_topic *copy)
{
    const struct sync_topic *topic = sync_find_topic(&p->survey, kw_str_of(copy->name));
    size_t given_up = 0;
    for (size_t i = 0; i < copy->partitions_count; i++)
        given_up += is_given_up(p, copy->partitions[i]);
    if (given_up == copy->partitions_count)
        return;
    if (topic == NULL)
        sync_wait_for(p, copy->name,
                      "the source has deleted it, or no longer lets the mirror describe "
                      "it." OR_FAIL_OVER);
    else if (topic->problem != NULL)
        sync_wait_for(p, copy->name, "%s", topic->problem);
    else if (!kb_uuid_equal(&copy->mirrored->source_topic_id, &topic->id))
        sync_wait_for(p, copy->name, "the source has created it again." OR_FAIL_OVER);
    else if ((size_t)topic->partitions_count != copy->partitions_count)
        sync_wait_for(p, copy->name, "it has %d partitions at the source, and %zu here",
                      topic->partitions_count, copy->partitions_count);
    else
        judge_offsets(p, topic, copy);
}

enum sync_verdict sync_judge_promotion(struct sync_poll *p)
{
    const struct meta_image *image = p->task.node->image;
    const struct sync_promotion *promotion = &p->poller->promotion;
    bool whole = sync_mirror(p)->phase == META_MIRROR_PROMOTING;
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        if (is_promoting(p, meta_image_topic_at(image, i)))
            judge_topic(p, meta_image_topic_at(image, i));
    }
    for (size_t i = 0; whole && i < p->survey.topics_count; i++) {
        const struct sync_topic *topic = &p->survey.topics[i];
        if (topic->skipped != NULL && !KB_MUTANT("mirror-promote-ignores-clashes"))
            sync_wait_unless_forced(p, topic->name, topic->skipped, true);
        else if (topic->role == SYNC_TOPIC_NEW &&
                 !(sync_mirror(p)->forced && sync_was_skipped(p, topic)))
            sync_wait_for(
                p, topic->name,
                "it has no copy yet. To switch without it, promote the others with --topics");
    }
    if (p->report.waiting.total > 0)
        return SYNC_WAIT;
    /* A coordinator that moved while the groups were listed may have hidden its groups. */
    return promotion->copied && promotion->coordinators_hash == p->survey.coordinators_hash
               ? SYNC_SEAL
               : SYNC_COPY_ONCE_MORE;
}

static void on_seal_result(void *arg, const Kvorum__MirrorUpdateResult *result)
{
    struct sync_poll *p = arg;
    if (result->error != KW_NONE)
        sync_wait_for(p, NULL, "the controller has not started the promotion: %s",
                      result->message != NULL ? result->message
                                              : kw_error_name((enum kw_error)result->error));
}

void sync_request_seal(struct sync_poll *p)
{
    const struct meta_image *image = p->task.node->image;
    Kvorum__MirrorReady *ready = kb_arena_new(&p->task.scratch, Kvorum__MirrorReady);
    kvorum__mirror_ready__init(ready);
    KC_SET(ready, changed_index, p->poller->changed_index);
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_topic *copy = meta_image_topic_at(image, i);
        if (!is_promoting(p, copy))
            continue;
        Kvorum__MirrorReady__Topic *t = kb_arena_new(&p->task.scratch, Kvorum__MirrorReady__Topic);
        kvorum__mirror_ready__topic__init(t);
        KC_SET(t, topic_id, kc_uuid_field(&copy->id));
        KC_SET(t, partitions, (int32_t)copy->partitions_count);
        const struct quiet *q = kb_map_get(&p->poller->promotion.quiet, copy->created_index);
        if (q != NULL && q->commits.known) {
            KC_SET(t, commits_count, q->commits.count);
            KC_SET(t, commits_sum, q->commits.sum);
        }
        *NODE_PUSH(&p->task.scratch, ready->topics, ready->n_topics) = t;
    }
    kvorum__mirror_update__init(&p->update);
    p->update.ready = ready;
    sync_send_update(p, on_seal_result);
}
