/* The bucket takes less than the producers write, and the brokers are at different distances from
 * it. Scheduled backups follow each other closely, and outlast the retention of one topic. */
#include "broker/features/tier/tier.h"
#include "broker/node/base/state.h"
#include "broker/node/partition/partition.h"
#include "broker/node/partition/remote.h"
#include "coordinator/metadata/backup/backup.h"
#include "tests/sim/tier/sim_tier_private.h"

enum {
    SAMPLE_MS = 250,
    SAMPLES_MAX = 1024,
    NOTICE_MS = 300, /* a broker learns of a backup, or of a due segment, within this time */
    FAR_MS = 75,
};

struct sim_tier_behind {
    struct sim_tier *tier;
    const struct sim_tier_watch *watch;
    /* Samples of the partitions that never expire. At each sample's time, all records below
     * due_ends were due for upload. */
    struct sample {
        uint64_t ms;
        int64_t due_ends[SIM_MIRROR_ADDED + 1];
    } samples[SAMPLES_MAX];
    size_t samples_count;
    uint64_t backup, backup_ms; /* the last backup that began, and when */
    bool noted, judged;
    int64_t start; /* the start of the topic "trimmed" just after that backup began; -1: empty */
    /* The due offsets at the time when the bucket's rate recovered. */
    int64_t due_ends[SIM_MIRROR_ADDED + 1];
};

static struct node_partition *leader_of(const struct sim_tier_behind *b, uint32_t partition)
{
    const struct sim_mirror_side *side = &b->tier->m.source;
    const struct meta_partition *m = sim_mirror_partition(sim_mirror_image(side), partition);
    const struct node *n = m != NULL && m->leader > 0
                               ? sim_mirror_running_node(side, (uint32_t)m->leader - 1)
                               : NULL;
    struct node_partition *p = n != NULL ? node_partition_find((struct node *)(uintptr_t)n,
                                                               &m->topic->id, m->index)
                                         : NULL;
    return node_partition_leads(p) ? p : NULL;
}

/* ---- the lag ---- */

static int64_t due_end_of(const struct node_partition *p)
{
    int64_t end = 0;
    for (size_t i = 0; i + 1 < node_partition_segment_count(p); i++) {
        if (node_partition_segment(p, i).next_offset <= node_partition_last_stable(p))
            end = node_partition_segment(p, i).next_offset;
    }
    return end;
}

static void check_lag(struct sim_tier_behind *b, uint32_t partition, struct node_partition *p)
{
    struct sim_tier *t = b->tier;
    const int64_t from = t->records[partition].end;
    const struct sim_entry *oldest = sim_ledger_at(&sim_tier_log_now(b->watch, partition)->ledger,
                                                   from);
    uint64_t now_ms = sim_mirror_now_ms(&t->m);
    struct node_tier_progress progress;
    size_t i = 0;
    while (i < b->samples_count && b->samples[i].due_ends[partition] <= from)
        i++;
    if (i == b->samples_count || oldest == NULL || !node_tier_progress(p, &progress) ||
        node_partition_remote_end(p) != from)
        return;
    uint64_t due_ms = now_ms - b->samples[i].ms;
    int64_t age_ms = sim_world_wall_ms(t->m.world) - oldest->timestamp;
    sim_check(t->checks, SIM_CHECK_P49,
              progress.lag_ms + NOTICE_MS >= due_ms &&
                  (int64_t)progress.lag_ms <= age_ms + NOTICE_MS,
              "partition %u: the lag is %" PRIu64 " ms. Offset %" PRId64
              " has been due for %" PRIu64 " ms, and is %" PRId64 " ms old",
              partition, progress.lag_ms, from, due_ms, age_ms);
}

static void sample(struct sim_tier_behind *b, uint64_t now_ms)
{
    struct sample next = {now_ms};
    if (b->samples_count == SAMPLES_MAX ||
        (b->samples_count > 0 && now_ms < b->samples[b->samples_count - 1].ms + SAMPLE_MS))
        return;
    for (uint32_t i = 0; i <= SIM_MIRROR_ADDED; i++) {
        struct node_partition *p = leader_of(b, i);
        if (p == NULL)
            continue;
        check_lag(b, i, p);
        next.due_ends[i] = due_end_of(p);
    }
    b->samples[b->samples_count++] = next;
}

/* ---- backups ---- */

static void judge_backup(struct sim_tier_behind *b, const struct meta_backup *m)
{
    struct sim_tier *t = b->tier;
    const struct sim_tier_backup *saved = sim_tier_objects_backup(sim_tier_watch_objects(b->watch),
                                                                  m->sequence);
    b->judged = true;
    if (!sim_check(t->checks, SIM_CHECK_P50, saved != NULL && m->totals.missing == 0,
                   "backup %" PRIu64 " fails or is incomplete, although the outages are short",
                   m->sequence) ||
        saved == NULL)
        return;
    const struct sim_tier_range *range = &saved->ranges[SIM_MIRROR_TRIMMED];
    int64_t named = saved->initial_starts[SIM_MIRROR_TRIMMED];
    sim_world_note(t->m.world, "backup %" PRIu64 " took %" PRId64 " ms; shortened %u, emptied %u",
                   m->sequence, m->finished_ms - m->started_ms, m->totals.shortened,
                   m->totals.emptied);
    if (b->noted && b->start >= 0 && range->start > b->start)
        sim_check(
            t->checks, SIM_CHECK_P50,
            named >= 0 && named <= b->start && (range->start < range->end || m->totals.emptied > 0),
            "backup %" PRIu64 " does not say that retention passed offsets %" PRId64 "-%" PRId64,
            m->sequence, b->start, range->start);
}

static void follow_backups(struct sim_tier_behind *b, const struct meta_image *image,
                           uint64_t now_ms)
{
    const struct meta_backup *m = meta_backup_find(image, b->backup);
    const struct node_partition *p = leader_of(b, SIM_MIRROR_TRIMMED);
    if (m != NULL && m->state != META_BACKUP_RUNNING && !b->judged)
        judge_backup(b, m);
    if (meta_backup_last_sequence(image) != b->backup) {
        b->backup = meta_backup_last_sequence(image);
        b->backup_ms = now_ms;
        b->noted = b->judged = false;
    } else if (!b->noted && now_ms >= b->backup_ms + NOTICE_MS && p != NULL) {
        b->noted = true;
        b->start = node_partition_log_start(p);
        if (b->start >= sim_tier_log_now(b->watch, SIM_MIRROR_TRIMMED)->backup_end)
            b->start = -1;
    }
}

/* ---- life ---- */

void sim_tier_behind_tick(struct sim_tier_behind *b)
{
    const struct meta_image *image = sim_mirror_image(&b->tier->m.source);
    uint64_t now_ms = sim_mirror_now_ms(&b->tier->m);
    if (b->tier->had_faults || image == NULL)
        return;
    sample(b, now_ms);
    follow_backups(b, image, now_ms);
}

void sim_tier_behind_recover(struct sim_tier_behind *b)
{
    sim_bucket_settings(b->tier->bucket)->put_bytes_per_s = 0;
    memcpy(b->due_ends, b->samples[b->samples_count - 1].due_ends, sizeof(b->due_ends));
}

bool sim_tier_behind_has_caught_up(const struct sim_tier_behind *b)
{
    const struct sim_tier *t = b->tier;
    char prefix[META_BACKUP_KEY_SIZE];
    struct meta_backup_key oldest;
    for (uint32_t i = 0; i <= SIM_MIRROR_ADDED; i++) {
        if (t->records[i].end < b->due_ends[i])
            return false;
    }
    meta_backup_key_prefix(t->bootstrap_id, prefix);
    size_t at = sim_bucket_lower_bound(t->bucket, prefix);
    return at < sim_bucket_count(t->bucket) &&
           meta_backup_key_parse(sim_bucket_at(t->bucket, at)->key, &oldest) == 0 &&
           oldest.id.sequence > 1;
}

struct sim_tier_behind *sim_tier_behind_new(struct sim_tier *t, const struct sim_tier_watch *w)
{
    struct sim_tier_behind *b = kb_new(struct sim_tier_behind);
    uint64_t far = sim_mirror_draw(&t->m, 0, SIM_MIRROR_NODES - 1);
    b->tier = t;
    b->watch = w;
    sim_bucket_settings(t->bucket)->put_bytes_per_s = (uint32_t)sim_mirror_draw(&t->m, 3000, 9000);
    sim_bucket_settings(t->bucket)->page_entries = 100;
    for (uint32_t n = 0; n < SIM_MIRROR_NODES; n++)
        sim_host_set_bucket_distance(sim_cluster_host(t->m.source.cluster, n),
                                     (uint32_t)(n == far
                                                    ? sim_mirror_draw(&t->m, FAR_MS / 3, FAR_MS)
                                                    : sim_mirror_draw(&t->m, 0, 5)));
    return b;
}
