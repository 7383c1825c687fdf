/* A leader's download of one partition. The log end offset is its only position, so a new leader
 * needs no handover, and every retry begins there.
 *
 * An append can end the leadership before it returns. So a download looks its partition up in each
 * event, and only the tick frees it. */
#include "broker/features/import/append.h"
#include "broker/node/partition/copies.h"
#include "broker/features/restore/private.h"
#include "broker/features/tier/scan.h"
#include "broker/features/tier/tier.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum {
    ACTIVE_MAX = 4,
    ACTIVE_BYTES = 32 << 20, /* of the budget per download, which holds about a quarter of that */
    UPLOAD_LAG_OBJECTS = 4,
    PROGRESS_MS = 1000,
    REPORT_PARTITIONS_MAX = 500, /* with their problems, they fit in an update */
};

/* The states from READY to APPENDING count as active. */
enum state {
    WAITING,
    READY, /* for its next piece */
    LOADING,
    APPENDING,
    APPENDED, /* everything, but it may not be committed */
};

struct restore_download {
    struct node_task task;
    struct node_partition_key key;
    struct kb_uuid topic_id;
    struct node_restores *all;
    int32_t leader_epoch;
    enum state state;
    const Kvorum__BackupPartition *source; /* in the index; NULL before the first attempt */
    uint64_t remaining_bytes;              /* UINT64_MAX: unknown */
    struct restore_attempts attempts;
    /* While it is active. */
    const char *manifest_name;
    struct tier_manifest manifest;
    struct node_tier_scan *scan;
    struct node_mirror_append append;
    UT_hash_handle hh;
};

static bool is_active(enum state state)
{
    return state >= READY && state <= APPENDING;
}

static void set_state(struct restore_download *d, enum state state)
{
    if (d->state == APPENDING)
        node_mirror_append_cancel(&d->append);
    d->all->active -= is_active(d->state);
    d->all->active += is_active(state);
    d->state = state;
    if (is_active(state))
        return;
    node_task_cancel(&d->task);
    d->scan = NULL;
    tier_manifest_release(&d->manifest);
    d->manifest = (struct tier_manifest){0};
}

static const struct meta_partition *metadata_of(const struct restore_download *d)
{
    return meta_image_partition(d->task.node->image, &d->topic_id, d->key.index);
}

static bool needs_download(const struct node_partition *p)
{
    if (!node_partition_leads(p) || node_partition_role(p) != REP_LEADER)
        return false;
    const struct meta_image *image = node_partition_node(p)->image;
    const struct meta_partition *m = node_partition_metadata(p);
    return meta_restore_partition(image, m) != NULL &&
           m->leader_epoch == node_partition_leader_epoch(p) && !meta_restore_is_complete(image, m);
}

/* NULL once the download is out of date. */
static struct node_partition *partition_of(const struct restore_download *d)
{
    struct node_partition *p = node_partition_find(d->task.node, &d->topic_id, d->key.index);
    return p != NULL && restore_of(d->all) != NULL && needs_download(p) &&
                   node_partition_leader_epoch(p) == d->leader_epoch
               ? p
               : NULL;
}

/* A download that fails gives up its turn, so that one bad object holds up no other partition. */
static void retry(struct restore_download *d, bool lasting, const char *object, const char *why)
{
    restore_failed(d->task.node, &d->attempts, lasting, "%s%s%s", object != NULL ? object : "",
                   object != NULL ? ": " : "", why);
    const struct meta_partition *m = metadata_of(d);
    if (d->attempts.retry.failures == RESTORE_FAILURES_SHOWN && m != NULL)
        kb_log_warn("backup", "event=restore_retry tp=%s-%d why=%s", m->topic->name, m->index,
                    KB_QUOTE(d->attempts.retry.error));
    set_state(d, WAITING);
    node_task_wake(&d->all->task);
}

static void retry_load(struct restore_download *d, const char *object, int result)
{
    retry(d, result != -KB_EIO, object, node_tier_load_why(d->task.node, result));
}

static void wait_for_space(struct restore_download *d, int32_t node_id)
{
    char *why = kb_asprintf("It waits, because a disk of node %d is almost full. Free space on it, "
                            "or run kvorum backup restore --cancel.",
                            node_id >= 0 ? node_id : d->task.node->config.node_id);
    retry(d, false, NULL, why);
    (void)kb_free(why);
}

/* ---- appending ---- */

static void note_position(struct restore_download *d, int64_t offset)
{
    d->remaining_bytes = 0;
    for (size_t i = tier_manifest_find(&d->manifest, offset); i < d->manifest.count; i++) {
        const struct tier_entry *e = &d->manifest.entries[i];
        if (e->start_offset >= d->source->end_offset)
            break;
        double part = (double)(e->end_offset - offset) / (double)(e->end_offset - e->start_offset);
        d->remaining_bytes += part < 1 ? (uint64_t)(part * (double)e->data_bytes) : e->data_bytes;
    }
}

static void advance(struct restore_download *d);

static void on_appended(struct node_mirror_append *op)
{
    struct restore_download *d = op->user;
    switch (op->result) {
    case NODE_MIRROR_OK:
        node_retry_reset(d->task.node, &d->attempts.retry);
        set_state(d, READY);
        advance(d);
        break;
    case NODE_MIRROR_NOT_LEADER:
    case NODE_MIRROR_SKIPS_RECORDS:
        retry(d, false, NULL, "Its leader cannot append now. If this lasts, check kvorum health.");
        break;
    case NODE_MIRROR_NOT_ENOUGH_REPLICAS:
        retry(d, false, NULL, "It has too few in-sync replicas. Check kvorum health.");
        break;
    case NODE_MIRROR_NO_SPACE:
        retry(d, false, NULL, "Its leader's disk is full. Free space on it.");
        break;
    case NODE_MIRROR_CROWDED:
        wait_for_space(d, node_first_copy_waits_for(op->partition));
        break;
    case NODE_MIRROR_CORRUPT:
    case NODE_MIRROR_OLD_FORMAT:
    case NODE_MIRROR_TOO_LARGE:
        retry(d, true, d->scan != NULL ? node_tier_scan_name(d->scan) : NULL,
              "it holds a batch that is corrupt or too large");
        break;
    }
}

/* Of the records that come from the present manifest. */
static int64_t end_of(const struct restore_download *d)
{
    const Kvorum__BackupPartition *p = d->source;
    bool continues = p->later_manifest != NULL && d->manifest_name != p->later_manifest;
    return continues && p->saved_end < p->end_offset ? p->saved_end : p->end_offset;
}

/* Without a piece, it moves the log over a final gap, or to the offset of an empty partition. */
static void append(struct restore_download *d, struct node_partition *p,
                   const struct node_tier_piece *piece)
{
    int64_t end = node_partition_log_end(p);
    bool skips = end < d->source->start_offset && !node_mirror_holds_records(p);
    d->append = (struct node_mirror_append){
        .partition = p,
        .leader_epoch = d->leader_epoch,
        .fetch_offset = skips ? d->source->start_offset : end,
        .block = piece != NULL ? piece->block : NULL,
        .position = piece != NULL ? piece->position : 0,
        .size = piece != NULL ? piece->size : 0,
        .source_start = d->source->start_offset,
        .empty_until = piece != NULL ? 0 : end_of(d),
        .source_end = d->source->end_offset,
        .done = on_appended,
        .user = d,
    };
    set_state(d, APPENDING);
    node_mirror_append(&d->append);
}

/* ---- loading ---- */

static void on_piece(void *arg, int result, const struct node_tier_piece *piece)
{
    struct restore_download *d = arg;
    struct node_partition *p = partition_of(d);
    struct kb_block *block = piece != NULL ? piece->block : NULL;
    if (KB_MUTANT("restore-skips-failed-object") && result < 0)
        result = NODE_TIER_SCAN_END;
    if (p == NULL) {
        set_state(d, WAITING);
    } else if (result == NODE_TIER_SCAN_END) {
        append(d, p, NULL);
    } else if (piece == NULL) {
        retry_load(d, node_tier_scan_name(d->scan), result);
    } else if (piece->size == 0) {
        node_tier_scan_next(d->scan, on_piece, d);
    } else {
        note_position(d, piece->next_offset);
        struct node_tier_piece part = *piece;
        part.size = tier_batches_select(kb_view_of(block->data + piece->position, piece->size), 0,
                                        end_of(d), SIZE_MAX, true)
                        .size;
        if (part.size < piece->size) /* what follows is a gap, or the end */
            d->scan = node_task_free(d->scan);
        append(d, p, part.size > 0 ? &part : NULL);
    }
    (void)kb_block_unref(block);
}

static void on_manifest(void *arg, int result, struct tier_manifest *m)
{
    struct restore_download *d = arg;
    if (result < 0) {
        retry_load(d, d->manifest_name, result);
        return;
    }
    struct tier_entry total = tier_manifest_total(m);
    tier_manifest_release(&d->manifest);
    d->manifest = *m;
    bool later = d->manifest_name == d->source->later_manifest;
    if (m->count == 0 ||
        total.start_offset > (later ? d->source->saved_end : d->source->start_offset) ||
        total.end_offset < end_of(d) ||
        (total.end_offset > end_of(d) && !d->source->has_saved_end)) {
        retry(d, true, d->manifest_name, "it does not list the offsets that the backup has");
        return;
    }
    set_state(d, READY);
    advance(d);
}

/* A history that is larger than the disks fits only as fast as it is uploaded again. */
static bool waits_for_upload(struct restore_download *d, struct node_partition *p)
{
    struct node_tier_progress upload;
    if (!node_tier_progress(p, &upload) ||
        upload.lag_bytes <=
            (uint64_t)UPLOAD_LAG_OBJECTS * node_partition_node(p)->config.tier.object_bytes)
        return false;
    if (upload.error != NULL)
        retry(d, false, "Its upload fails", upload.error);
    return true;
}

static void advance(struct restore_download *d)
{
    struct node *n = d->task.node;
    struct node_partition *p = partition_of(d);
    KB_ASSERT(d->state == READY);
    if (p == NULL || n->freeing)
        return;
    int64_t end = node_partition_log_end(p);
    if (d->manifest_name != restore_manifest_at(d->source, end)) {
        d->manifest_name = restore_manifest_at(d->source, end);
        d->scan = node_task_free(d->scan);
        tier_manifest_truncate_end(&d->manifest, 0);
    }
    if (end >= d->source->end_offset) {
        d->remaining_bytes = 0;
        set_state(d, APPENDED);
        node_task_wake(&d->all->task);
    } else if (d->manifest_name == NULL) {
        append(d, p, NULL);
    } else if (node_first_copy_waits_for(p) >= 0) {
        wait_for_space(d, node_first_copy_waits_for(p));
    } else if (d->manifest.count == 0) {
        set_state(d, LOADING);
        node_tier_load_manifest(&d->task, d->manifest_name, on_manifest, d);
    } else if (!waits_for_upload(d, p)) {
        int64_t start = d->source->start_offset;
        if (d->scan == NULL)
            d->scan = node_tier_scan_new(&d->task, &d->manifest, end > start ? end : start,
                                         &n->flow.requests);
        set_state(d, LOADING);
        node_tier_scan_next(d->scan, on_piece, d);
    }
}

static void begin(struct restore_download *d)
{
    struct node_restores *all = d->all;
    size_t fitting = all->task.node->flow.requests.limit_bytes / ACTIVE_BYTES;
    if (all->active >= ACTIVE_MAX || (all->active > 0 && all->active >= fitting) ||
        !node_retry_is_due(all->task.node, &d->attempts.retry) || restore_index(all) == NULL)
        return;
    const Kvorum__BackupTopic *t =
        restore_source_topic(all, &metadata_of(d)->topic->mirrored->source_topic_id);
    if (t == NULL || (size_t)d->key.index >= t->n_partitions) {
        retry(d, true, NULL, "The backup does not have this partition.");
        return;
    }
    d->source = t->partitions[d->key.index];
    set_state(d, READY);
}

/* ---- reports ---- */

static bool is_complete(const struct restore_download *d, const struct node_partition *p)
{
    return d->state == APPENDED && node_partition_log_start(p) >= d->source->start_offset &&
           (node_partition_high_watermark(p) >= d->source->end_offset ||
            KB_MUTANT("restore-complete-uncommitted"));
}

/* Returns whether the metadata needs it. */
static bool describe(struct restore_download *d, const struct node_partition *p, bool progress,
                     Kvorum__RestoreProgress *ret)
{
    const struct meta_restore_partition *recorded =
        meta_restore_partition(node_partition_node(p)->image, metadata_of(d));
    const struct restore_attempts *attempts = d->all->index != NULL ? &d->attempts
                                                                    : &d->all->load_attempts;
    struct meta_restore_problem problem = restore_problem_of(attempts);
    kvorum__restore_progress__init(ret);
    KC_SET(ret, topic_id, kc_uuid_field(&d->topic_id));
    KC_SET(ret, partition, d->key.index);
    KC_SET(ret, leader_epoch, d->leader_epoch);
    KC_SET(ret, done_bytes,
           d->remaining_bytes < recorded->size_bytes ? recorded->size_bytes - d->remaining_bytes
                                                     : recorded->done_bytes);
    ret->has_complete_epoch = is_complete(d, p);
    ret->complete_epoch = d->leader_epoch;
    if (ret->has_complete_epoch)
        return true;
    ret->problem = problem.text;
    ret->has_lasting = ret->lasting = problem.lasting;
    return progress && (ret->done_bytes != recorded->done_bytes ||
                        restore_problem_is_news(attempts, recorded->problem));
}

static void on_reported(void *arg, int32_t error, struct kb_view response)
{
    struct node_restores *all = arg;
    (void)node_retry_update(all->task.node, &all->reporter.retry, error == KW_NONE);
}

static void report(struct node_restores *all)
{
    Kvorum__RestoreUpdate update = KVORUM__RESTORE_UPDATE__INIT;
    Kvorum__RestoreUpdate__Report list = KVORUM__RESTORE_UPDATE__REPORT__INIT;
    Kvorum__RestoreProgress *pointers[REPORT_PARTITIONS_MAX];
    uint64_t now_ms = node_now(all->task.node);
    bool progress = now_ms >= all->progress_ms + PROGRESS_MS;
    if (all->downloads == NULL || !node_task_is_ready(&all->reporter))
        return;
    Kvorum__RestoreProgress *items = kb_new_array(Kvorum__RestoreProgress, REPORT_PARTITIONS_MAX);
    for (struct restore_download *d = all->downloads;
         d != NULL && list.n_partitions < REPORT_PARTITIONS_MAX; d = d->hh.next) {
        const struct node_partition *p = progress || d->state == APPENDED ? partition_of(d) : NULL;
        pointers[list.n_partitions] = &items[list.n_partitions];
        list.n_partitions += p != NULL && describe(d, p, progress, &items[list.n_partitions]);
    }
    if (progress)
        all->progress_ms = now_ms;
    list.partitions = pointers;
    KC_SET(&update, restore_id, all->id);
    update.kind_case = KVORUM__RESTORE_UPDATE__KIND_REPORT;
    update.report = &list;
    if (list.n_partitions > 0)
        node_task_update(&all->reporter, NODE_UPDATE_RESTORE, &update.base, on_reported, all);
    (void)kb_free(items);
}

/* ---- the table ---- */

static void download_free(struct node_restores *all, struct restore_download *d)
{
    set_state(d, WAITING);
    KB_ASSERT(all->downloads != NULL);
    HASH_DEL(all->downloads, d);
    node_retry_reset(d->task.node, &d->attempts.retry);
    node_task_release(&d->task);
    (void)kb_free(d);
}

static void add_missing(struct node_restores *all)
{
    for (struct node_partition *p = node_partition_first(all->task.node); p != NULL;
         p = node_partition_next(p)) {
        struct restore_download *d = NULL;
        HASH_FIND(hh, all->downloads, node_partition_key(p), sizeof(*node_partition_key(p)), d);
        if (d != NULL || !needs_download(p))
            continue;
        d = kb_new(struct restore_download);
        d->key = *node_partition_key(p);
        d->topic_id = *node_partition_topic_id(p);
        d->all = all;
        node_task_init(&d->task, all->task.node);
        d->leader_epoch = node_partition_leader_epoch(p);
        d->remaining_bytes = UINT64_MAX;
        HASH_ADD(hh, all->downloads, key, sizeof(d->key), d);
    }
}

void restore_downloads_run(struct node_restores *all)
{
    struct restore_download *d = NULL;
    struct restore_download *next = NULL;
    uint64_t now_ms = node_now(all->task.node);
    if (all->image_changed || now_ms >= all->matched_ms + PROGRESS_MS) {
        HASH_ITER(hh, all->downloads, d, next)
        {
            if (partition_of(d) == NULL)
                download_free(all, d);
        }
        add_missing(all);
        all->image_changed = false;
        all->matched_ms = now_ms;
    }
    for (d = all->downloads; d != NULL; d = d->hh.next) {
        if (d->state == WAITING && all->active < ACTIVE_MAX && partition_of(d) != NULL)
            begin(d);
        if (d->state == READY)
            advance(d);
        struct node_partition *p = d->state == APPENDED ? partition_of(d) : NULL;
        if (p != NULL) /* an earlier leader may have appended it all */
            node_mirror_follow_start(p, d->source->start_offset);
    }
    report(all);
}

void restore_downloads_free(struct node_restores *all)
{
    struct restore_download *d = NULL;
    struct restore_download *next = NULL;
    HASH_ITER(hh, all->downloads, d, next)
    {
        download_free(all, d);
    }
}
