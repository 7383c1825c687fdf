/* Saves one partition: the tier's objects, those of the previous backup, new ones up to the high
 * watermark, and a manifest of all. Each step is chosen from the state, so any can be repeated. */
#include "broker/features/backup/chain.h"
#include "broker/features/backup/save_private.h"
#include "broker/node/partition/remote.h"
#include "broker/features/tier/copy.h"
#include "broker/features/tier/identity.h"
#include "broker/features/tier/load.h"
#include "broker/node/upkeep/upkeep.h"
#include "coordinator/metadata/tier/tier.h"
#include "proto/base/mutant.h"
#include "replication/log/ranges.h"

enum { REPAIR_ROUNDS_MAX = 3 };

struct backup_upload {
    int64_t bound;  /* the high watermark when compaction had paused; -1 before */
    int64_t stable; /* the last stable offset at that time */
    bool has_previous, planned, copied;
    /* The later part of `tail`, while the records before it are uploaded. */
    struct tier_manifest rest;
    struct tier_manifest previous; /* all entries, to see whether its manifests still hold */
    struct tier_manifest tier, tail;
    struct {
        bool tiered_manifest, chain, tier;
    } checked;
    unsigned repair_rounds;
    char tier_manifest[TIER_NAME_SIZE]; /* the manifest that `tier` was read from */
    struct backup_reuse *reuse;
    char putting[TIER_NAME_SIZE];
};

struct node_partition *backup_save_partition(const struct backup_save *s)
{
    struct node_partition *p = node_partition_find(s->task.node, &s->topic_id, s->key.index);
    return p != NULL && node_partition_check_leader(p, s->leader_epoch) == KW_NONE ? p : NULL;
}

void backup_upload_free(struct backup_save *s)
{
    struct backup_upload *u = s->upload;
    if (u == NULL)
        return;
    node_task_cancel(&s->task);
    tier_manifest_release(&u->previous);
    tier_manifest_release(&u->tier);
    tier_manifest_release(&u->tail);
    tier_manifest_release(&u->rest);
    node_compaction_resume(s->task.node, &s->key);
    s->upload = kb_free(u);
}

/* Takes why. */
static void wait_for_retry(struct backup_save *s, enum kw_error error, char *why)
{
    (void)node_retry_failed(s->task.node, &s->task.retry, &backup_retry_policy, "%s", why);
    (void)kb_free(why);
    s->error = error;
    s->stalled = node_retry_has_lasted(s->task.node, &s->task.retry, BACKUP_BUCKET_TIMEOUT_MS);
    s->state = BACKUP_SAVE_WAITING;
}

void backup_upload_note_progress(struct backup_save *s)
{
    s->error = KW_NONE;
    node_retry_reset(s->task.node, &s->task.retry);
}

static void step_succeeded(struct backup_save *s)
{
    backup_upload_note_progress(s);
    backup_upload_continue(s);
}

void backup_upload_load_failed(struct backup_save *s, const char *what, int result)
{
    wait_for_retry(
        s, result == -KB_EIO ? KW_KAFKA_STORAGE_ERROR : KW_CORRUPT_MESSAGE,
        kb_asprintf("%s cannot be read: %s", what, node_tier_load_why(s->task.node, result)));
}

static void new_name(const struct backup_save *s, enum tier_kind kind, char ret[TIER_NAME_SIZE])
{
    tier_name_format(&(struct tier_name){.bootstrap_id = meta_bucket_folder(s->task.node->image),
                                         .area = TIER_AREA_BACKUP,
                                         .topic_id = s->topic_id,
                                         .partition = s->key.index,
                                         .sequence = s->sequence,
                                         .leader_epoch = s->leader_epoch,
                                         .random = kb_env_random_u64(s->task.node->env),
                                         .kind = kind},
                     ret);
}

/* ---- what is in the bucket already ---- */

/* The same epoch at the same offset means the same log below it (rule 1.1). And like a follower,
 * the chain must not miss a tombstone or marker that compaction has purged (rule 2.11). */
static bool continues_previous(const struct backup_save *s, const struct node_partition *p)
{
    const struct backup_saved *old = &s->previous;
    if (old->end_offset > s->upload->bound)
        return false;
    return (node_partition_epoch_at(p, old->end_offset - 1) == old->last_epoch ||
            KB_MUTANT("backup-reuses-diverged-chain")) &&
           old->last_epoch >= 0 &&
           (node_partition_purged_below(p) <= old->end_offset ||
            KB_MUTANT("backup-misses-tombstone"));
}

/* Otherwise the previous objects hold records that must leave the bucket with their backups. */
static bool is_as_compacted(const struct backup_save *s)
{
    return s->saved.compaction.cleaned_below <= s->previous.compaction.cleaned_below &&
           s->saved.compaction.purged_below <= s->previous.compaction.purged_below;
}

struct node_referrer backup_save_referrer(const struct backup_save *s, bool is_tier)
{
    return (struct node_referrer){.kind = is_tier ? NODE_REFERRER_TIER : NODE_REFERRER_BACKUP,
                                  .topic_id = s->topic_id,
                                  .partition = s->key.index};
}

/* False if the bucket has failed. */
static bool previous_has_loaded(struct backup_save *s, const char *name, int64_t end_offset,
                                int result)
{
    const struct node_referrer by = backup_save_referrer(s, false);
    const struct tier_entry e = node_finding_entry(name, s->previous.start_offset, end_offset);
    node_findings_note(s->task.node, &by, &e, result);
    if (result == -KB_EIO)
        backup_upload_load_failed(s, "its previous manifest", result);
    return result != -KB_EIO;
}

static void on_previous_tiered(void *arg, int result, struct tier_manifest *m)
{
    struct backup_save *s = arg;
    if (!previous_has_loaded(s, s->previous.tiered_manifest, s->previous.tiered_end, result))
        return;
    if (result == 0)
        tier_manifest_release(m);
    else
        s->previous.tiered_manifest[0] = '\0';
    s->upload->checked.tiered_manifest = true;
    step_succeeded(s);
}

/* The rest is uploaded again. A part of a compacted chain could miss a tombstone (rule 2.11). */
static void on_chain_checked(struct backup_save *s, const struct backup_reuse_result *bad)
{
    struct backup_upload *u = s->upload;
    const struct node_partition *p = backup_save_partition(s);
    u->reuse = NULL;
    u->checked.chain = true;
    if (bad->count > 0 && p != NULL && node_partition_purged_below(p) <= bad->first.start_offset)
        tier_manifest_truncate_end(&u->tail, bad->first.start_offset);
    else if (bad->count > 0)
        tier_manifest_release(&u->tail);
    step_succeeded(s);
}

static void on_previous(void *arg, int result, struct tier_manifest *m)
{
    struct backup_save *s = arg;
    struct backup_upload *u = s->upload;
    const struct node_partition *p = backup_save_partition(s);
    if (!previous_has_loaded(s, s->previous.manifest, s->previous.end_offset, result))
        return;
    u->has_previous = true;
    if (result == 0)
        u->previous = *m;
    if (p != NULL && tier_manifest_total(&u->previous).end_offset == s->previous.end_offset &&
        continues_previous(s, p) && (is_as_compacted(s) || KB_MUTANT("backup-misses-tombstone"))) {
        tier_manifest_copy(&u->previous, &u->tail);
        tier_manifest_truncate_start(&u->tail, s->previous.tiered_end);
    }
    step_succeeded(s);
}

static int64_t next_offset(const struct backup_save *s)
{
    const struct tier_manifest *tail = &s->upload->tail;
    if (tail->count > 0)
        return tail->entries[tail->count - 1].end_offset;
    return s->saved.tiered_end > 0 ? s->saved.tiered_end : s->saved.start_offset;
}

/* The log no longer has the next offset. Only from the remote end can a copy pass such a gap. */
static bool is_overtaken(const struct backup_save *s, const struct node_partition *p)
{
    int64_t next = next_offset(s);
    return next < s->upload->bound && next < node_partition_local_start(p) &&
           next != node_partition_remote_end(p);
}

static int64_t segment_base(const struct node_partition *p, int64_t offset)
{
    int64_t base = node_partition_segment(p, node_partition_segment_at(p, offset)).base_offset;
    int64_t start = log_start_offset(node_partition_log(p));
    if (base > offset)
        return INT64_MAX;
    return base > start ? base : start;
}

/* Makes the tail, the backup's own objects, begin where the tiered records end, or else at the log
 * start. Of the objects in the tail, only one that begins below that offset is uploaded again. */
static void fit_tail(struct backup_save *s, const struct node_partition *p)
{
    struct backup_upload *u = s->upload;
    int64_t from = s->saved.tiered_end > 0 ? s->saved.tiered_end : s->saved.start_offset;
    /* The start has moved during the upload of the records before `rest`, so only `rest` is
     * kept. */
    if (u->rest.count > 0) {
        tier_manifest_release(&u->tail);
        u->tail = u->rest;
        u->rest = (struct tier_manifest){0};
    }
    tier_manifest_truncate_start(&u->tail, from);
    if (is_overtaken(s, p))
        tier_manifest_release(&u->tail);
    if (next_offset(s) < u->bound)
        backup_chain_shorten(&u->tail, &(struct backup_chain_log){
                                           .segment_base = segment_base(p, next_offset(s) - 1),
                                           .purged_below = node_partition_purged_below(p),
                                           .compacted = node_partition_settings(p)->cleanup_compact,
                                           .size_bytes = node_partition_size_bytes(p),
                                           .segment_count = node_partition_segment_count(p),
                                           .object_bytes = s->task.node->config.tier.object_bytes,
                                       });
    backup_chain_split(&u->tail, from, &u->rest);
    if (node_partition_settings(p)
            ->cleanup_compact) /* the rest could miss a tombstone (rule 2.11) */
        tier_manifest_release(&u->rest);
    u->planned = true;
}

static void on_tier(void *arg, int result, struct tier_manifest *m)
{
    struct backup_save *s = arg;
    struct backup_upload *u = s->upload;
    const struct node_partition *p = backup_save_partition(s);
    if (result == 0) {
        u->tier = *m;
        tier_manifest_truncate_start(&u->tier, s->saved.start_offset);
        tier_manifest_truncate_end(&u->tier, s->saved.tiered_end);
        struct tier_entry total = tier_manifest_total(&u->tier);
        if (total.end_offset != s->saved.tiered_end || total.start_offset > s->saved.start_offset)
            result = -KB_ECORRUPT;
    }
    if (result < 0) {
        const struct node_referrer by = backup_save_referrer(s, true);
        node_findings_note_manifest(s->task.node, &by, u->tier_manifest, result);
        backup_upload_load_failed(s, "the manifest of its tiered part", result);
        return;
    }
    if (p != NULL)
        fit_tail(s, p);
    step_succeeded(s);
}

/* A repair gives the tier a new manifest. */
static void on_tier_checked(struct backup_save *s, const struct backup_reuse_result *bad)
{
    struct backup_upload *u = s->upload;
    u->reuse = NULL;
    if (bad->repairable && u->repair_rounds++ < REPAIR_ROUNDS_MAX) {
        u->planned = false;
        tier_pins_release(&s->pins);
    } else {
        u->checked.tier = true;
        s->lacks = bad->count > 0 ? backup_reuse_describe(s->task.node, bad) : NULL;
    }
    step_succeeded(s);
}

static void set_bound(struct backup_upload *u, const struct node_partition *p)
{
    u->stable = node_partition_last_stable(p);
    u->bound = KB_MUTANT("backup-ends-at-lso") ? u->stable : node_partition_high_watermark(p);
}

/* This image has the backup's first record, so the tier deletes nothing that it names. */
static void plan(struct backup_save *s, const struct node_partition *p)
{
    struct backup_upload *u = s->upload;
    int64_t remote_end = node_partition_remote_end(p);
    tier_manifest_release(&u->tier);
    u->planned = false;
    s->saved.start_offset = node_partition_log_start(p);
    s->saved.tiered_end = remote_end > 0 ? remote_end : 0;
    s->tiered_epochs.count = 0;
    if (remote_end < 0) {
        fit_tail(s, p);
        return;
    }
    /* A restore takes the tier's transactions as ended, so the backup needs the rest of each. */
    if (remote_end > u->stable && !KB_MUTANT("backup-splits-tiered-transaction"))
        set_bound(u, p);
    const struct meta_tier *tier = meta_partition_tier(node_partition_metadata(p));
    node_partition_epochs(p, s->saved.start_offset, remote_end, META_TIER_EPOCHS_MAX,
                          &s->tiered_epochs);
    memcpy(u->tier_manifest, tier->manifest, strlen(tier->manifest) + 1);
    node_tier_load_manifest(&s->task, tier->manifest, on_tier, s);
}

/* ---- new objects ---- */

static void on_copied(void *arg, int result, const struct tier_entry *entry, const char *why)
{
    struct backup_save *s = arg;
    struct backup_upload *u = s->upload;
    if (result == 0) {
        tier_manifest_append(&u->tail, entry);
        backup_chain_join(&u->tail, &u->rest);
        s->uploaded_bytes += entry->data_bytes;
        step_succeeded(s);
    } else if (result == -KB_ENOENT) { /* no batch follows */
        u->bound = u->rest.count > 0 ? u->bound : next_offset(s);
        tier_manifest_release(&u->rest);
        step_succeeded(s);
    } else if (result == -KB_ECLOSED) { /* the next turn sees what has changed */
        s->state = BACKUP_SAVE_WAITING;
        (void)node_retry_pause(s->task.node, &s->task.retry,
                               &(struct node_retry_policy){.pause_ms = NODE_TICK_MS});
    } else {
        const struct node_partition *p = backup_save_partition(s);
        bool corrupt = p != NULL && log_has_ranges(node_partition_log(p));
        wait_for_retry(s, corrupt ? KW_CORRUPT_MESSAGE : KW_KAFKA_STORAGE_ERROR, kb_strdup(why));
    }
}

static void copy_next(struct backup_save *s, struct node_partition *p)
{
    struct backup_upload *u = s->upload;
    char name[TIER_NAME_SIZE];
    struct log_range range;
    if (node_partition_corrupt_range(p, next_offset(s), &range) && range.from < u->bound) {
        wait_for_retry(
            s, KW_CORRUPT_MESSAGE,
            kb_asprintf("its leader's log is corrupt from offset %lld. See: kvorum status",
                        (long long)range.from));
        return;
    }
    new_name(s, TIER_KIND_OBJECT, name);
    int64_t to = u->rest.count > 0 ? u->rest.entries[0].start_offset : u->bound;
    node_tier_copy(&s->task, p, name, next_offset(s), to, on_copied, s);
}

uint64_t backup_upload_pending_bytes(const struct backup_save *s)
{
    const struct node_partition *p = backup_save_partition(s);
    const struct backup_upload *u = s->upload;
    uint64_t bytes = 0;
    if (p == NULL || s->state == BACKUP_SAVE_DONE)
        return 0;
    int64_t from = s->previous.end_offset;
    int64_t to = u != NULL && u->bound >= 0 ? u->bound : node_partition_high_watermark(p);
    if (u != NULL && u->planned)
        from = next_offset(s);
    else if (node_partition_remote_end(p) > from)
        from = node_partition_remote_end(p);
    for (size_t i = node_partition_segment_count(p); i > 0; i--) {
        struct log_segment_info g = node_partition_segment(p, i - 1);
        int64_t low = g.base_offset > from ? g.base_offset : from;
        int64_t high = g.next_offset < to ? g.next_offset : to;
        if (g.next_offset <= from)
            break;
        if (high > low)
            bytes += (uint64_t)((double)g.size_bytes * (double)(high - low) /
                                (double)(g.next_offset - g.base_offset));
    }
    return bytes;
}

/* ---- pins and manifests ---- */

static void pin_all(struct backup_save *s, const struct tier_manifest *m)
{
    for (size_t i = 0; i < m->count; i++)
        tier_pins_add(&s->pins, m->entries[i].name);
}

/* From here on, `tail` has all entries. */
static void close_range(struct backup_save *s, const struct node_partition *p)
{
    struct backup_upload *u = s->upload;
    struct tier_manifest all;
    s->saved.end_offset = next_offset(s);
    s->saved.last_epoch = node_partition_epoch_at(p, s->saved.end_offset - 1);
    tier_manifest_copy(&u->tier, &all);
    for (size_t i = 0; i < u->tail.count; i++)
        tier_manifest_append(&all, &u->tail.entries[i]);
    tier_manifest_release(&u->tail);
    u->tail = all;
    u->copied = true;
    if (all.count > 0 && backup_chain_equals(&all, &u->previous, u->previous.count))
        memcpy(s->saved.manifest, s->previous.manifest, TIER_NAME_SIZE);
    if (u->tier.count > 0 && s->saved.tiered_end == s->previous.tiered_end &&
        backup_chain_equals(&u->tier, &u->previous, u->tier.count))
        memcpy(s->saved.tiered_manifest, s->previous.tiered_manifest, TIER_NAME_SIZE);
}

/* NULL when all manifests are stored. */
static char *next_manifest_name(struct backup_save *s)
{
    const struct backup_upload *u = s->upload;
    if (u->tier.count > 0 && s->saved.tiered_manifest[0] == '\0')
        return s->saved.tiered_manifest;
    if (u->tail.count == u->tier.count)
        memcpy(s->saved.manifest, s->saved.tiered_manifest, TIER_NAME_SIZE);
    return u->tail.count > 0 && s->saved.manifest[0] == '\0' ? s->saved.manifest : NULL;
}

static void on_manifest_put(void *arg, const struct kb_bucket_result *r)
{
    struct backup_save *s = arg;
    if (r->status != KB_BUCKET_OK) {
        wait_for_retry(s, KW_KAFKA_STORAGE_ERROR, kb_strdup(r->why));
        return;
    }
    memcpy(next_manifest_name(s), s->upload->putting, TIER_NAME_SIZE);
    step_succeeded(s);
}

static void put_manifest(struct backup_save *s, const struct tier_manifest *m)
{
    struct backup_upload *u = s->upload;
    struct kb_buf bytes = {0};
    new_name(s, TIER_KIND_MANIFEST, u->putting);
    tier_manifest_format(m, u->putting, &bytes);
    if (bytes.size <= TIER_MANIFEST_BYTES_MAX)
        backup_put(&s->task, u->putting, &bytes, on_manifest_put, s);
    else
        wait_for_retry(s, KW_MESSAGE_TOO_LARGE,
                       kb_asprintf("it takes %zu objects, which is too many. Raise segment.bytes "
                                   "and kvorum.tier.object.bytes",
                                   m->count));
    kb_buf_release(&bytes);
}

static void finish(struct backup_save *s)
{
    const struct tier_entry total = tier_manifest_total(&s->upload->tail);
    const struct tier_entry tiered = tier_manifest_total(&s->upload->tier);
    s->total = (struct backup_size){total.data_bytes, total.record_count, total.max_timestamp};
    s->tiered = (struct backup_size){tiered.data_bytes, tiered.record_count, tiered.max_timestamp};
    s->oldest_timestamp = s->upload->tail.count > 0 ? s->upload->tail.entries[0].max_timestamp : -1;
    pin_all(s, &s->upload->tail);
    if (s->saved.manifest[0] != '\0')
        tier_pins_add(&s->pins, s->saved.manifest);
    if (s->saved.tiered_manifest[0] != '\0')
        tier_pins_add(&s->pins, s->saved.tiered_manifest);
    backup_upload_free(s);
    s->state = BACKUP_SAVE_DONE;
    backup_saves_wake(s->task.node);
}

/* ---- the next step ---- */

static void store_manifests(struct backup_save *s)
{
    const char *name = next_manifest_name(s);
    if (name == NULL)
        finish(s);
    else
        put_manifest(s, name == s->saved.manifest ? &s->upload->tail : &s->upload->tier);
}

/* Returns whether `tail` has what is intact of the previous chain. */
static bool check_previous(struct backup_save *s, const struct node_partition *p)
{
    struct backup_upload *u = s->upload;
    if (u->checked.chain || s->previous.manifest[0] == '\0')
        return true;
    if (!u->has_previous) {
        node_tier_load_manifest(&s->task, s->previous.manifest, on_previous, s);
    } else if (!u->checked.tiered_manifest && s->previous.tiered_manifest[0] != '\0') {
        node_tier_load_manifest(&s->task, s->previous.tiered_manifest, on_previous_tiered, s);
    } else {
        tier_manifest_truncate_start(&u->tail, node_partition_log_start(p));
        tier_manifest_truncate_start(&u->tail, node_partition_remote_end(p));
        u->reuse = backup_reuse_start(s, &u->tail, false, on_chain_checked);
    }
    return false;
}

/* Returns whether all objects are stored and checked. */
static bool store_objects(struct backup_save *s, struct node_partition *p)
{
    struct backup_upload *u = s->upload;
    if (!check_previous(s, p))
        return false;
    /* Retention may overtake the upload. Only the tier raises the bound, and it is slower. */
    if (!u->planned || is_overtaken(s, p))
        plan(s, p);
    if (u->planned && next_offset(s) < u->bound)
        copy_next(s, p);
    else if (u->planned && u->tier.count > 0 && !u->checked.tier)
        u->reuse = backup_reuse_start(s, &u->tier, true, on_tier_checked);
    else
        return u->planned;
    return false;
}

void backup_upload_continue(struct backup_save *s)
{
    struct node_partition *p = backup_save_partition(s);
    s->state = BACKUP_SAVE_WAITING;
    if (p == NULL)
        return;
    if (s->upload == NULL) {
        s->upload = kb_new(struct backup_upload);
        s->upload->bound = -1;
        node_compaction_pause(s->task.node, &s->key);
    }
    struct backup_upload *u = s->upload;
    const char *why = NULL;
    int checked = node_tier_bucket_check(s->task.node, &why);
    if (checked == -KB_EIO)
        wait_for_retry(s, KW_KAFKA_STORAGE_ERROR, kb_strdup(why));
    if (checked < 0 || (u->bound < 0 && node_compaction_is_running(p)))
        return;
    if (u->bound < 0) {
        set_bound(u, p);
        s->saved.compaction = (struct backup_compaction){node_partition_cleaner_offset(p),
                                                         node_partition_purged_below(p)};
    }
    s->state = BACKUP_SAVE_RUNNING;
    if (u->reuse != NULL)
        backup_reuse_continue(u->reuse);
    else if (!u->copied && store_objects(s, p))
        close_range(s, p);
    if (u->copied)
        store_manifests(s);
}
