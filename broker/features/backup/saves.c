/* The partitions that this broker saves for the running backup: which may begin, and the reports
 * that the coordinator polls. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/features/backup/save_private.h"
#include "broker/node/partition/remote.h"
#include "coordinator/metadata/tier/tier.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"

enum {
    RUNNING_MAX = 4,
    UNASKED_MS = 5000,    /* then the coordinator has given up, or is gone: retry no more */
    PINS_BYTES = 4 << 20, /* in one response; one more partition may follow */
};

/* The log start offset of a replica that had records when this broker learned of the backup. */
struct initial_start {
    struct node_partition_key key; /* must be the first member */
    int64_t offset;
};

struct backup_saves {
    struct node_task task;
    uint64_t sequence, attempt;
    struct backup_save *by_key;
    TAILQ_HEAD(, backup_save) unfinished; /* in the order of their arrival */
    size_t charged_bytes;
    uint64_t checked_bytes;
    uint64_t check_turns;         /* every reused object is verified once in this many backups */
    struct initial_start *starts; /* sorted; in the task's arena */
    size_t starts_count;
};

static void save_free(struct backup_saves *all, struct backup_save *s)
{
    backup_upload_free(s);
    HASH_DEL(all->by_key, s);
    if (s->is_queued)
        TAILQ_REMOVE(&all->unfinished, s, unfinished);
    log_epochs_release(&s->tiered_epochs);
    tier_pins_release(&s->pins);
    node_task_release(&s->task);
    (void)kb_free(s->lacks);
    (void)kb_free(s);
}

void backup_saves_free(struct node *n)
{
    struct backup_saves *all = n->backups->saves;
    if (all == NULL)
        return;
    while (all->by_key != NULL)
        save_free(all, all->by_key);
    kb_budget_give(&n->background_budget, all->charged_bytes);
    node_task_release(&all->task);
    n->backups->saves = kb_free(all);
}

static void forget_ended_backup(struct node *n)
{
    const struct backup_saves *all = node_backups_of(n)->saves;
    const struct meta_backup *b = all != NULL ? meta_backup_find(n->image, all->sequence) : NULL;
    if (b == NULL || b->state != META_BACKUP_RUNNING)
        backup_saves_free(n);
}

/* ---- taking turns ---- */

/* Whether the save occupies one of the places for running saves. A save that has failed at the
 * bucket keeps its place. Otherwise an outage would start all the other saves, and the next attempt
 * of this one could be hours away. */
static bool has_turn(const struct backup_save *s, uint64_t now_ms)
{
    return s->state == BACKUP_SAVE_RUNNING ||
           (s->error == KW_KAFKA_STORAGE_ERROR && now_ms < s->asked_ms + UNASKED_MS);
}

static bool may_continue(const struct backup_save *s, uint64_t now_ms)
{
    return s->state == BACKUP_SAVE_WAITING &&
           (s->upload == NULL ||
            (node_retry_is_due(s->task.node, &s->task.retry) && now_ms < s->asked_ms + UNASKED_MS));
}

static void give_turns(struct node_task *t)
{
    struct node *n = t->node;
    struct backup_save *s = NULL;
    struct backup_save *next = NULL;
    size_t running = 0;
    forget_ended_backup(n);
    struct backup_saves *all = n->backups->saves;
    if (all == NULL)
        return;
    TAILQ_FOREACH_SAFE(s, &all->unfinished, unfinished, next)
    {
        running += has_turn(s, node_now(n));
        if (s->state == BACKUP_SAVE_DONE) {
            TAILQ_REMOVE(&all->unfinished, s, unfinished);
            s->is_queued = false;
        } else if (backup_save_partition(s) == NULL) {
            save_free(all, s);
        }
    }
    /* A failed save retries without waiting for a free place, because an error that lasts ends the
     * save. */
    TAILQ_FOREACH(s, &all->unfinished, unfinished)
    {
        if (!may_continue(s, node_now(n)) || (running >= RUNNING_MAX && s->error == KW_NONE))
            continue;
        running -= has_turn(s, node_now(n));
        backup_upload_continue(s);
        running += has_turn(s, node_now(n));
    }
    kb_budget_give(&n->background_budget, all->charged_bytes);
    all->charged_bytes = HASH_COUNT(all->by_key) * sizeof(*s);
    kb_budget_charge(&n->background_budget, all->charged_bytes);
}

void backup_saves_wake(struct node *n)
{
    node_task_wake(&n->backups->saves->task);
}

bool backup_saves_may_download(struct node *n, const struct tier_entry *object)
{
    struct backup_saves *all = n->backups->saves;
    uint64_t hash = kb_crc32c(0, object->name, strlen(object->name));
    if ((hash + all->sequence) % all->check_turns != 0 ||
        object->size_bytes > n->config.backup.check_bytes - all->checked_bytes)
        return false;
    all->checked_bytes += object->size_bytes;
    return true;
}

/* ---- the beginning of a backup ---- */

static int key_order(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct node_partition_key));
}

/* Returns the number of backups over which the verification of reused objects is spread. The number
 * is a power of two, so that growing logs seldom change it. One backup's part is at most half of
 * the budget on average, because the objects are divided unevenly. */
static uint64_t check_turns_for(uint64_t led_bytes, uint64_t budget_bytes)
{
    uint64_t turns = 1;
    while (budget_bytes > 0 && led_bytes / turns > budget_bytes / 2)
        turns *= 2;
    return turns;
}

/* Records the start offset of each local log. Followers do so too, since they may become leaders
 * before the backup ends. */
static void survey_logs(struct node *n, struct backup_saves *all)
{
    uint64_t led_bytes = 0;
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        const struct meta_partition *m = node_partition_metadata(p);
        if (m == NULL || !node_partition_is_open(p) || !backup_includes(m->topic) ||
            node_partition_log_start(p) >= node_partition_log_end(p))
            continue;
        *NODE_PUSH(&all->task.arena, all->starts, all->starts_count) =
            (struct initial_start){*node_partition_key(p), node_partition_log_start(p)};
        if (m->leader == n->config.node_id)
            led_bytes += node_partition_size_bytes(p) + meta_tier_state(m)->size_bytes;
    }
    if (all->starts_count > 0)
        qsort(all->starts, all->starts_count, sizeof(*all->starts), key_order);
    all->check_turns = check_turns_for(led_bytes, n->config.backup.check_bytes);
}

void backup_saves_match(struct node *n)
{
    const struct meta_backup *b = meta_backup_active(n->image);
    forget_ended_backup(n);
    if (n->backups->saves != NULL || b == NULL || b->state != META_BACKUP_RUNNING)
        return;
    struct backup_saves *all = n->backups->saves = kb_new(struct backup_saves);
    all->sequence = b->sequence;
    node_task_init(&all->task, n);
    node_task_poll(&all->task, give_turns);
    TAILQ_INIT(&all->unfinished);
    survey_logs(n, all);
}

/* ---- the coordinator's requests ---- */

static struct backup_saved saved_of(const Kvorum__BackupPartition *from)
{
    struct backup_saved saved = {0};
    if (from == NULL || from->manifest == NULL || !backup_partition_is_valid(from))
        return saved;
    saved.start_offset = from->start_offset;
    saved.end_offset = from->end_offset;
    saved.tiered_end = from->tiered_end;
    saved.last_epoch = from->last_epoch;
    saved.compaction = (struct backup_compaction){from->cleaned_below, from->purged_below};
    (void)snprintf(saved.manifest, TIER_NAME_SIZE, "%s", from->manifest);
    if (from->tiered_manifest != NULL)
        (void)snprintf(saved.tiered_manifest, TIER_NAME_SIZE, "%s", from->tiered_manifest);
    return saved;
}

/* NULL unless this broker leads, with a high watermark that its predecessor's does not exceed. */
static struct backup_save *save_new(struct node *n, const Kvorum__BackupPeerRequest *q,
                                    const struct node_partition_key *key)
{
    struct backup_saves *all = n->backups->saves;
    struct kb_uuid id;
    int64_t high_watermark = 0;
    memcpy(id.bytes, key->topic_id, sizeof(id.bytes));
    struct node_partition *p = node_partition_find(n, &id, key->index);
    if (p == NULL || node_partition_check_leader(p, -1) != KW_NONE ||
        !node_partition_latest(p, &high_watermark))
        return NULL;
    struct backup_save *s = kb_new(struct backup_save);
    *s = (struct backup_save){.key = *key,
                              .topic_id = id,
                              .sequence = q->sequence,
                              .attempt = q->attempt,
                              .leader_epoch = node_partition_leader_epoch(p),
                              .is_queued = true};
    node_task_init(&s->task, n);
    HASH_ADD(hh, all->by_key, key, sizeof(s->key), s);
    TAILQ_INSERT_TAIL(&all->unfinished, s, unfinished);
    backup_saves_wake(n);
    return s;
}

/* Another attempt has read the group offsets again, so the log must be saved further. What the
 * earlier one has uploaded is kept. */
static struct backup_save *save_for(struct node *n, const Kvorum__BackupPeerRequest *q,
                                    const Kvorum__BackupPeerRequest__Partition *item)
{
    struct backup_saves *all = n->backups->saves;
    struct node_partition_key key = {.index = item->partition};
    struct backup_save *s = NULL;
    if (item->topic_id.len != sizeof(key.topic_id))
        return NULL;
    memcpy(key.topic_id, item->topic_id.data, sizeof(key.topic_id));
    HASH_FIND(hh, all->by_key, &key, sizeof(key), s);
    if (s != NULL && (s->state != BACKUP_SAVE_DONE || s->attempt == q->attempt))
        return s;
    const struct backup_saved previous = s != NULL ? s->saved : saved_of(item->previous);
    uint64_t uploaded_bytes = s != NULL ? s->uploaded_bytes : 0;
    if (s != NULL)
        save_free(all, s);
    s = save_new(n, q, &key);
    if (s != NULL) {
        s->previous = previous;
        s->uploaded_bytes = uploaded_bytes;
    }
    return s;
}

static void describe_tier(struct backup_save *s, struct kb_arena *arena, Kvorum__BackupPartition *p)
{
    const struct log_epochs *epochs = &s->tiered_epochs;
    KC_SET(p, tiered_end, s->saved.tiered_end);
    KC_SET(p, tiered_bytes, s->tiered.data_bytes);
    KC_SET(p, tiered_max_timestamp, s->tiered.max_timestamp);
    p->tiered_manifest = s->saved.tiered_manifest;
    p->n_tiered_epochs = p->n_tiered_epoch_starts = epochs->count;
    p->tiered_epochs = kb_arena_new_array(arena, int32_t, epochs->count);
    p->tiered_epoch_starts = kb_arena_new_array(arena, int64_t, epochs->count);
    for (size_t i = 0; i < epochs->count; i++) {
        p->tiered_epochs[i] = epochs->entries[i].epoch;
        p->tiered_epoch_starts[i] = epochs->entries[i].start_offset;
    }
}

static void describe_oldest(const struct backup_save *s, Kvorum__BackupPartition *p)
{
    const struct backup_saves *all = s->task.node->backups->saves;
    const struct initial_start *initial = all->starts_count > 0
                                              ? bsearch(&s->key, all->starts, all->starts_count,
                                                        sizeof(*all->starts), key_order)
                                              : NULL;
    p->has_initial_start = initial != NULL && initial->offset < p->start_offset &&
                           !KB_MUTANT("backup-hides-deletions");
    p->initial_start = p->has_initial_start ? initial->offset : 0;
    p->has_oldest_timestamp = s->oldest_timestamp >= 0;
    p->oldest_timestamp = s->oldest_timestamp;
}

static Kvorum__BackupPartition *describe(struct backup_save *s, struct kb_arena *arena)
{
    Kvorum__BackupPartition *p = kb_arena_new(arena, Kvorum__BackupPartition);
    kvorum__backup_partition__init(p);
    KC_SET(p, start_offset, s->saved.start_offset);
    KC_SET(p, end_offset, s->saved.end_offset);
    p->manifest = s->saved.manifest[0] != '\0' ? s->saved.manifest : NULL;
    KC_SET(p, last_epoch, s->saved.last_epoch);
    KC_SET(p, leader_epoch, s->leader_epoch);
    KC_SET(p, data_bytes, s->total.data_bytes);
    KC_SET(p, records, s->total.records);
    KC_SET(p, max_timestamp, s->total.max_timestamp);
    p->cleaned_below = s->saved.compaction.cleaned_below;
    p->purged_below = s->saved.compaction.purged_below;
    p->has_cleaned_below = p->cleaned_below > 0;
    p->has_purged_below = p->purged_below > 0;
    describe_oldest(s, p);
    if (s->saved.tiered_end > 0)
        describe_tier(s, arena, p);
    return p;
}

static void report(struct backup_save *s, bool with_result, struct kb_arena *arena,
                   Kvorum__BackupPeerResponse__Partition *ret)
{
    ret->has_error = true;
    if (s == NULL) {
        ret->error = KW_NOT_LEADER_OR_FOLLOWER;
        ret->message = kc_str("its leader is not ready, or has too few in-sync replicas");
        return;
    }
    s->asked_ms = node_now(s->task.node);
    ret->error = s->error == KW_KAFKA_STORAGE_ERROR && !s->stalled ? KW_NONE : s->error;
    ret->message = s->error != KW_NONE ? s->task.retry.error : NULL;
    KC_SET(ret, uploaded_bytes, s->uploaded_bytes);
    KC_SET(ret, pending_bytes, backup_upload_pending_bytes(s));
    if (s->state == BACKUP_SAVE_DONE && with_result) {
        ret->saved = describe(s, arena);
        ret->error = s->lacks != NULL ? KW_CORRUPT_MESSAGE : KW_NONE;
        ret->message = s->lacks;
        ret->has_pins = s->pins.hashes.size > 0;
        ret->pins = (ProtobufCBinaryData){s->pins.hashes.size, s->pins.hashes.data};
    }
}

void backup_saves_serve(struct node *n, const Kvorum__BackupPeerRequest *q, struct kb_arena *arena,
                        Kvorum__BackupPeerResponse *ret)
{
    size_t pins_bytes = 0;
    backup_saves_match(n);
    KB_ASSERT(n->backups->saves->sequence == q->sequence);
    if (n->backups->saves->attempt != q->attempt)
        node_folder_require_current(n);
    n->backups->saves->attempt = q->attempt;
    ret->n_partitions = q->n_partitions;
    ret->partitions = kb_arena_calloc(arena, q->n_partitions, sizeof(void *));
    for (size_t i = 0; i < q->n_partitions; i++) {
        ret->partitions[i] = kb_arena_new(arena, Kvorum__BackupPeerResponse__Partition);
        kvorum__backup_peer_response__partition__init(ret->partitions[i]);
        report(save_for(n, q, q->partitions[i]), pins_bytes < PINS_BYTES, arena,
               ret->partitions[i]);
        pins_bytes += ret->partitions[i]->pins.len;
    }
}
