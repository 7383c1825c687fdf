#include "broker/api/bucket/status_bucket.h"

#include "broker/node/base/notices.h"
#include "broker/node/partition/tiered.h"
#include "broker/features/restore/request.h"
#include "broker/features/tier/findings.h"
#include "broker/features/tier/folder.h"
#include "broker/features/tier/tier.h"
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/tier/tier.h"
#include "proto/base/bucket.h"

#define SET(message, field, v)                                                                     \
    do {                                                                                           \
        (message)->has_##field = true;                                                             \
        (message)->field = (v);                                                                    \
    } while (0)

static char *copy_of(struct kb_arena *arena, const char *text)
{
    return text != NULL ? kb_arena_strndup(arena, text, strlen(text)) : NULL;
}

Kvorum__StatusTier *api_status_tier(struct kb_arena *arena, const struct meta_partition *p,
                                    struct node_partition *local)
{
    const struct meta_tier *tier = meta_partition_tier(p);
    struct node_tier_progress progress;
    Kvorum__StatusTier *w = meta_topic_is_tiered(p->topic) ? kb_arena_new(arena, Kvorum__StatusTier)
                                                           : NULL;
    if (w == NULL)
        return NULL;
    kvorum__status_tier__init(w);
    SET(w, local_start, node_partition_local_start(local));
    SET(w, remote_bytes, tier != NULL ? tier->size_bytes : 0);
    if (tier != NULL)
        SET(w, remote_end, tier->end_offset);
    if (node_tier_progress(local, &progress)) {
        SET(w, pending_bytes, progress.pending_bytes);
        SET(w, lag_bytes, progress.lag_bytes);
        SET(w, lag_ms, progress.lag_ms);
        w->error = copy_of(arena, progress.error);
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

void api_status_tiered_topic(struct node *n, const struct meta_topic *topic,
                             Kvorum__StatusTopic *ret)
{
    struct totals sum = {0};
    if (!meta_topic_is_tiered(topic))
        return;
    add_topic(n, topic, &sum);
    SET(ret, remote_bytes, sum.remote_bytes);
    SET(ret, upload_lag_bytes, sum.lag_bytes);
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
        SET(&all[op], count, stats->calls[op]);
        SET(&all[op], failures, stats->failures[op]);
        w->requests[w->n_requests++] = &all[op];
    }
    SET(w, put_bytes, stats->put_bytes);
    SET(w, got_bytes, stats->got_bytes);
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
    SET(w, tiering, n->config.tier.enabled);
    for (size_t i = 0; i < meta_image_topics_count(n->image); i++)
        add_topic(n, meta_image_topic_at(n->image, i), &sum);
    SET(w, partitions, sum.partitions);
    SET(w, remote_bytes, sum.remote_bytes);
    SET(w, lag_bytes, sum.lag_bytes);
    SET(w, lag_ms, sum.lag_ms);
    w->lag_topic = sum.latest != NULL ? sum.latest->topic->name : NULL;
    SET(w, uploaded_bytes, stats.uploaded_bytes);
    SET(w, tier_errors, stats.errors);
    SET(w, fetched_bytes, n->counters.remote_fetch_bytes);
    SET(w, fetch_errors, n->counters.remote_read_errors);
    SET(w, corrupt_downloads, n->counters.corrupt_downloads);
    SET(w, backup_interval_ms, n->config.backup.interval_ms);
    fill_requests(kb_bucket_stats(n->env), arena, w);
    w->last_error = kc_str(node_folder_mismatch(n));
    /* The server checks the bucket, and sets this notice while it fails. */
    for (const struct node_notice *notice = n->notices; notice != NULL; notice = notice->next) {
        if (strcmp(notice->key, "bucket") == 0)
            w->last_error = notice->text;
    }
    return w;
}

static Kvorum__StatusBackups__Restore *make_restore(struct node *n, struct kb_arena *arena)
{
    if (meta_restore_running(n->image) == NULL)
        return NULL;
    const Kvorum__RestoreStatus *s = node_restore_status(n->image, arena);
    Kvorum__StatusBackups__Restore *w = kb_arena_new(arena, Kvorum__StatusBackups__Restore);
    if (s == NULL || w == NULL)
        return NULL;
    kvorum__status_backups__restore__init(w);
    w->backup = s->options->backup;
    SET(w, partitions, s->partitions);
    SET(w, complete_partitions, s->complete_partitions);
    SET(w, total_bytes, s->total_bytes);
    SET(w, done_bytes, s->done_bytes);
    for (size_t i = 0; i < s->n_problems; i++)
        SET(w, stuck, w->stuck || s->problems[i]->lasting);
    return w;
}

static void fill_scrub(const struct node *n, int64_t now_ms, Kvorum__StatusBackups *w)
{
    const struct node_finding_counts counts = node_finding_counts(n);
    const struct meta_scrub_cursor *at = &node_findings(n)->cursor;
    SET(w, damaged_objects, counts.objects);
    SET(w, lost_objects, counts.lost);
    SET(w, damaged_backups, counts.backups);
    SET(w, scrub_running, at->phase != META_SCRUB_IDLE);
    if (at->finished_ms > 0)
        SET(w, scrub_age_ms, now_ms > at->finished_ms ? (uint64_t)(now_ms - at->finished_ms) : 0);
}

static Kvorum__StatusBackups *make_backups(struct node *n, struct kb_arena *arena)
{
    const struct meta_backup *complete = meta_backup_last_done(n->image, true);
    const struct meta_backup *done = meta_backup_last_done(n->image, false);
    const struct meta_backup *failed = meta_backup_last_failure(n->image);
    const struct meta_backup *running = meta_backup_active(n->image);
    const int64_t now_ms = node_wall_ms(n);
    Kvorum__StatusBackups *w = kb_arena_new(arena, Kvorum__StatusBackups);
    if (w == NULL)
        return NULL;
    kvorum__status_backups__init(w);
    SET(w, coordinator, meta_bucket_broker(n->image));
    w->restore = make_restore(n, arena);
    fill_scrub(n, now_ms, w);
    if (complete != NULL) {
        SET(w, last_sequence, complete->sequence);
        SET(w, last_age_ms,
            now_ms > complete->started_ms ? (uint64_t)(now_ms - complete->started_ms) : 0);
        SET(w, last_bytes, complete->totals.data_bytes);
    }
    if (running != NULL)
        SET(w, running_sequence, running->sequence);
    if (failed != NULL) {
        SET(w, failed_sequence, failed->sequence);
        w->failure = failed->error;
    } else if (done != NULL && done->totals.missing > 0) {
        SET(w, failed_sequence, done->sequence);
        w->failure = kb_arena_printf(arena, "it lacks %u partition%s", done->totals.missing,
                                     done->totals.missing == 1 ? "" : "s");
    }
    return w;
}

void api_status_bucket(struct node *n, struct kb_arena *arena, Kvorum__StatusResponse *ret)
{
    if (kb_bucket_name(n->env) != NULL)
        ret->bucket = make_bucket(n, arena);
    if (ret->bucket != NULL || meta_backup_last_sequence(n->image) > 0 ||
        meta_restore_running(n->image) != NULL)
        ret->backups = make_backups(n, arena);
}
