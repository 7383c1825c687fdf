/* The bucket scrub: the coordinator downloads and verifies all tiered objects, and then the backups
 * from the newest down. It works in stints. Each begins with the current manifest and ends by
 * committing the cursor, from which the next coordinator continues. */
#include "broker/features/backup/private.h"
#include "broker/features/backup/verify.h"
#include "broker/features/tier/identity.h"
#include "coordinator/metadata/trash.h"
#include "replication/tier/pins.h"

enum {
    STINT_REQUESTS = 32,
    STINT_MS_MIN = 1000,
    FIRST_PASS_MS = 600000, /* after the bucket has got its first records; at most the interval */
};

struct backup_scrub {
    struct node_task task;
    struct meta_scrub_cursor at;
    struct node_check_pace pace;
    uint64_t first_pass_ms, stint_end_ms, commit_ms;
    /* Backups share most objects with the tiers and each other. These are verified in this pass. */
    struct tier_pins verified, unsorted;
    struct node_check *check;
};

static uint64_t stint_ms(const struct backup_scrub *s)
{
    return STINT_MS_MIN + STINT_REQUESTS * s->pace.request_us / 1000;
}

static void end_stint(struct backup_scrub *s, bool bucket_failed)
{
    uint64_t now_ms = node_now(s->task.node);
    s->check = node_task_free(s->check);
    if (bucket_failed)
        (void)node_retry_pause(s->task.node, &s->task.retry, &backup_retry_policy);
    else
        node_retry_reset(s->task.node, &s->task.retry);
    if (now_ms < s->commit_ms || bucket_failed)
        return;
    s->commit_ms = now_ms + stint_ms(s) / 2;
    node_findings_set_cursor(s->task.node, &s->at);
}

static void remember(void *arg, const struct node_check_step *step)
{
    struct backup_scrub *s = arg;
    if (step->object_ended && step->data_bytes > 0)
        tier_pins_add(&s->unsorted, step->entry->name);
}

/* ---- backups ---- */

/* Moves to the newest backup below that sequence number, or ends the pass. */
static void begin_backup(struct backup_scrub *s, uint64_t below, enum meta_scrub_phase phase)
{
    const struct meta_backup *all = NULL;
    size_t i = meta_image_backups(s->task.node->image, &all);
    while (i > 0 && (all[i - 1].sequence >= below || all[i - 1].state != META_BACKUP_DONE))
        i--;
    s->at = (struct meta_scrub_cursor){.started_ms = s->at.started_ms,
                                       .finished_ms = s->at.finished_ms};
    tier_pins_add_hashes(&s->verified,
                         kb_view_of(s->unsorted.hashes.data, s->unsorted.hashes.size));
    tier_pins_release(&s->unsorted);
    if (i > 0) {
        tier_pins_sort(&s->verified);
        s->at.phase = phase;
        s->at.backup = all[i - 1].sequence;
        return;
    }
    tier_pins_release(&s->verified);
    s->at.finished_ms = kb_env_wall_ms(s->task.node->env);
    node_findings_set_cursor(s->task.node, &s->at);
    kb_log_info("backup", "event=bucket_scrubbed damaged=%u",
                node_finding_counts(s->task.node).objects);
}

static enum node_check_depth depth_of(void *arg, const struct tier_entry *object)
{
    const struct backup_scrub *s = arg;
    return tier_pins_hold(&s->verified, object->name) ? NODE_CHECK_NOTHING : NODE_CHECK_BYTES;
}

static void on_verified(void *arg, const Kvorum__BackupVerifyStep *step, const char *why)
{
    struct backup_scrub *s = arg;
    if (step != NULL && step->next == NULL) {
        begin_backup(s, s->at.backup, META_SCRUB_OLDER_BACKUPS);
    } else if (step != NULL) {
        if (s->at.topic != step->next->topic || s->at.partition != step->next->partition)
            s->at.end_offset = 0;
        s->at.topic = step->next->topic;
        s->at.partition = step->next->partition;
        s->at.offset = step->next->offset;
    }
    end_stint(s, step == NULL);
}

/* Ends a partition's scrub at the end offset that it had when the scrub reached it. The cursor
 * follows the newest backup, in which a partition may grow faster than it is read. */
static void bound_partition(struct meta_scrub_cursor *at, const Kvorum__BackupIndex *index)
{
    if (at->topic >= index->n_topics || at->partition >= index->topics[at->topic]->n_partitions)
        return;
    if (at->end_offset == 0) {
        at->end_offset = index->topics[at->topic]->partitions[at->partition]->end_offset;
    } else if (at->offset >= at->end_offset) {
        at->partition++;
        at->offset = at->end_offset = 0;
    }
}

static void on_index(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    struct backup_scrub *s = arg;
    if (error == KW_NONE)
        bound_partition(&s->at, index->contents);
    const Kvorum__BackupCursor from = {
        .topic = s->at.topic, .partition = s->at.partition, .offset = s->at.offset};
    if (error == KW_NONE)
        node_backup_verify(
            &s->task, index, &from,
            &(struct node_backup_verify_options){
                .step_ms = stint_ms(s), .pace = &s->pace, .depth = depth_of, .checked = remember},
            on_verified, s);
    else if (error == KW_KAFKA_STORAGE_ERROR)
        end_stint(s, true);
    else /* the backup was removed, or loading it has recorded a finding */
        begin_backup(s, s->at.backup, META_SCRUB_OLDER_BACKUPS);
    (void)backup_index_unref(index);
}

/* Backups may come and go faster than one is read, so the cursor follows the newest. */
static void continue_backups(struct backup_scrub *s)
{
    const struct meta_image *image = s->task.node->image;
    const struct meta_backup *b = meta_backup_find(image, s->at.backup);
    const struct meta_backup *newest = meta_backup_last_done(image, false);
    if (s->at.phase == META_SCRUB_NEWEST_BACKUP && newest != NULL &&
        newest->sequence > s->at.backup && (b == NULL || b->state != META_BACKUP_DONE))
        s->at.backup = newest->sequence;
    node_check_pace_charge(s->task.node, &s->pace, 1);
    node_backup_load(&s->task,
                     (struct meta_backup_id){s->task.node->backups->bootstrap_id, s->at.backup},
                     on_index, s);
}

/* ---- tiered partitions ---- */

static bool is_before(const struct kb_uuid *a, const struct kb_uuid *b)
{
    return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) < 0;
}

/* The tiered topic with the next higher id, in the trash or not; or NULL. */
static const struct meta_topic *topic_after(const struct meta_image *image,
                                            const struct kb_uuid *id)
{
    const struct meta_topic *next = NULL;
    size_t live = meta_image_topics_count(image);
    for (size_t i = 0; i < live + meta_trash_count(image); i++) {
        const struct meta_topic *t = i < live ? meta_image_topic_at(image, i)
                                              : meta_trash_at(image, i - live);
        if (meta_topic_is_tiered(t) && is_before(id, &t->id) &&
            (next == NULL || is_before(&t->id, &next->id)))
            next = t;
    }
    return next;
}

static void on_step(void *arg, const struct node_check_step *step)
{
    struct backup_scrub *s = arg;
    bool moved = step->offset > s->at.offset;
    remember(s, step);
    s->at.offset = step->entry != NULL ? step->offset : 0;
    s->at.partition += step->entry == NULL;
    if (step->entry == NULL || step->result == -KB_EIO ||
        (moved && node_now(s->task.node) >= s->stint_end_ms))
        end_stint(s, step->result == -KB_EIO);
    else
        node_check_next(s->check);
}

static void check_tier(struct backup_scrub *s, const struct meta_tier *tier)
{
    const struct tier_entry manifest = node_finding_entry(tier->manifest, tier->start_offset,
                                                          tier->end_offset);
    s->stint_end_ms = node_now(s->task.node) + stint_ms(s);
    s->check = node_check_start(
        &s->task, &(struct node_check_options){
                      .by = {NODE_REFERRER_TIER, s->at.topic_id, (int32_t)s->at.partition, 0},
                      .manifest = &manifest,
                      .from = s->at.offset,
                      .to = tier->end_offset,
                      .resumes = true,
                      .pace = &s->pace,
                      .fn = on_step,
                      .arg = s});
}

static void continue_tiers(struct backup_scrub *s)
{
    const struct meta_image *image = s->task.node->image;
    const struct meta_topic *t = meta_scrub_topic(image, &s->at.topic_id);
    for (; t != NULL && s->at.partition < t->partitions_count;
         s->at.partition++, s->at.offset = 0) {
        const struct meta_tier *tier = meta_partition_tier(t->partitions[s->at.partition]);
        if (tier == NULL || tier->recoveries > 0)
            continue;
        /* The partition may grow faster than it is read. */
        if (s->at.offset == 0)
            s->at.end_offset = tier->end_offset;
        if (s->at.offset < s->at.end_offset) {
            check_tier(s, tier);
            return;
        }
    }
    t = topic_after(image, &s->at.topic_id);
    s->at.partition = 0;
    s->at.offset = 0;
    if (t != NULL)
        s->at.topic_id = t->id;
    else
        begin_backup(s, UINT64_MAX, META_SCRUB_NEWEST_BACKUP);
}

/* ---- passes ---- */

/* A start in the future was taken from a wrong clock. */
static bool is_due(const struct backup_scrub *s, uint64_t now_ms)
{
    int64_t age_ms = kb_env_wall_ms(s->task.node->env) - s->at.started_ms;
    if (s->at.started_ms == 0)
        return now_ms >= s->first_pass_ms;
    return (uint64_t)(age_ms < 0 ? -age_ms : age_ms) >= s->task.node->config.tier.scrub_interval_ms;
}

static void begin_stint(struct node_task *t)
{
    struct backup_scrub *s = (struct backup_scrub *)t;
    struct node *n = t->node;
    const char *why = NULL;
    if (kb_env_now_us(n->env) < s->pace.next_us ||
        (s->at.phase == META_SCRUB_IDLE && !is_due(s, node_now(n))) ||
        node_tier_bucket_check(n, &why) < 0)
        return;
    if (s->at.phase == META_SCRUB_IDLE) {
        s->at.phase = META_SCRUB_TIERS;
        s->at.started_ms = kb_env_wall_ms(n->env);
        node_findings_set_cursor(n, &s->at);
    }
    if (s->at.phase == META_SCRUB_TIERS)
        continue_tiers(s);
    else
        continue_backups(s);
}

static void await_bucket(struct node_task *t)
{
    struct backup_scrub *s = (struct backup_scrub *)t;
    struct node *n = t->node;
    const struct node_tier_config *c = &n->config.tier;
    if (c->scrub_requests_per_hour == 0 || meta_bucket_id(n->image) == 0)
        return;
    s->at = meta_image_scrub(n->image)->cursor;
    s->pace.request_us = UINT64_C(3600000000) / c->scrub_requests_per_hour;
    s->first_pass_ms = node_now(n) + (c->scrub_interval_ms < FIRST_PASS_MS ? c->scrub_interval_ms
                                                                           : FIRST_PASS_MS);
    node_task_poll(t, begin_stint);
}

static void release(struct node_task *t)
{
    struct backup_scrub *s = (struct backup_scrub *)t;
    tier_pins_release(&s->verified);
    tier_pins_release(&s->unsorted);
}

void backup_scrub_start(struct backup_coordinator *c)
{
    struct backup_scrub *s = kb_new(struct backup_scrub);
    node_task_start(&s->task, &c->task, release);
    node_task_poll(&s->task, await_bucket);
}
