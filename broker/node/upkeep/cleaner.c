/* Runs a pass of compaction. Each group is swapped in before the next one is written, so the pass
 * needs the space of about one segment (rule 9.18). Retention gets its turn between the groups. */
#include "broker/node/upkeep/cleaner_private.h"

#include "replication/log/dir/trash.h"

enum {
    TRASH_WAIT_MS = 5000, /* how long a pass waits for the trash to free space */
    TRASH_POLL_MS = 200,
    /* By this time, a measurement of the volume's free space reflects the removal of a file. */
    MEASURED_MS = 2500,
};

static void next_step(struct node_cleaner *c);

struct node_partition *node_cleaner_partition(const struct node_cleaner *c)
{
    struct node_partition *p = node_partition_find(c->node, &c->topic_id, c->index);
    return p != NULL && node_partition_dir(p) == c->owner ? p : NULL;
}

void node_cleaner_free(struct node_cleaner *c)
{
    (void)log_compact_pass_free(c->pass);
    log_compact_result_release(&c->result);
    log_epochs_release(&c->epochs);
    (void)kb_free(c->dir);
    (void)kb_free(c->segments);
    (void)kb_free(c->producers);
    (void)kb_free(c->bases);
    (void)kb_free(c);
}

/* Whether the log is still the one that the pass began with. A truncating replica ends the pass
 * too: the log's generation stays the same while its tail is saved, but the pass may rely on that
 * tail. */
static bool may_continue(const struct node_cleaner *c, const struct node_partition *p)
{
    return node_partition_is_open(p) && log_generation(log_of(p)) == c->generation &&
           !log_has_ranges(log_of(p)) && node_partition_role(p) != REP_TRUNCATING;
}

/* Lets retention delete the segments that it has held back during the step. */
static void release_segments(const struct node_cleaner *c)
{
    struct node_partition *p = node_cleaner_partition(c);
    if (p != NULL)
        node_retention_hold(p, false);
}

/* Records the size of the step's temporary files. The previous size is remembered for a while,
 * because the volume's last measurement may still include an earlier step's files. */
static void note_temporary_files(const struct node_cleaner *c, uint64_t bytes)
{
    struct node_cleanup_space *space = &c->owner->cleanup;
    uint64_t now_ms = node_now(c->node);
    if (space->present_bytes >= space->recent_bytes || now_ms >= space->recent_until_ms) {
        space->recent_bytes = space->present_bytes;
        space->recent_until_ms = now_ms + MEASURED_MS;
    }
    space->present_bytes = bytes;
    space->wanted_bytes = 0;
}

/* ---- the end ---- */

static void end(struct node_cleaner *c, const char *failure)
{
    note_temporary_files(c, 0);
    release_segments(c);
    c->ended(c, failure);
}

/* Ends the pass. A failed sync of one file means that the whole disk has failed (9.3). */
static void end_after_job(struct node_cleaner *c, const char *failure)
{
    struct node_dir *d = c->owner;
    bool disk_failed = c->result.disk_failed;
    end(c, failure);
    if (disk_failed)
        d->node->disk_failed(d, -KB_EIO);
}

static int cancel_run(struct kb_job *job, struct kb_fs *fs)
{
    return log_compact_cancel(fs, ((struct node_cleaner *)job)->pass);
}

static void cancel_done(struct kb_job *job, int result)
{
    struct node_cleaner *c = (struct node_cleaner *)job;
    end_after_job(c, c->failure);
}

/* Ends the pass, and removes its temporary files. That is skipped if the log is gone, because its
 * path may belong to another log by now. */
static void cancel(struct node_cleaner *c, const char *failure)
{
    if (c->generation == 0 || c->owner->state != NODE_DIR_ONLINE ||
        !node_partition_is_open(node_cleaner_partition(c))) {
        end(c, failure);
        return;
    }
    c->failure = failure;
    c->job = (struct kb_job){.run = cancel_run, .done = cancel_done};
    kb_disk_job(c->node->env, c->owner->disk, &c->job);
}

static void interrupt(struct node_cleaner *c)
{
    cancel(c, "a truncation, a repair or a deletion has changed the log");
}

/* ---- the swap ---- */

static void on_replaced(struct log *log, void *user, int result)
{
    struct node_cleaner *c = user;
    struct node_partition *p = node_cleaner_partition(c);
    if (p != NULL)
        node_partition_compacted(p, NULL);
    if (result == LOG_REPLACE_OK)
        next_step(c);
    else
        cancel(c, "a new segment could not replace the old ones");
}

static void replace(struct node_cleaner *c, struct node_partition *p)
{
    const struct log_compact_group *g = &c->result.groups[c->result.group_count - 1];
    for (size_t i = 0; i < g->count; i++)
        c->bases[i] = c->segments[g->first + i].base_offset;
    log_replace_segments(log_of(p), c->bases, g->count, on_replaced, c);
}

static void on_purge_recorded(void *arg, int result)
{
    struct node_cleaner *c = arg;
    struct node_partition *p = node_cleaner_partition(c);
    if (result < 0)
        cancel(c, kb_err_text(result));
    else if (!may_continue(c, p))
        interrupt(c);
    else
        replace(c, p);
}

/* Swaps in a compacted group of segments, after recording the tombstones and markers that it
 * purges. The earlier groups have already lost the records that those are about, so followers need
 * to wait only for this swap. */
static void swap(struct node_cleaner *c, struct node_partition *p)
{
    struct log_compact_result news = {.purged_below = c->result.purged_below,
                                      .purged_aborts_count = c->result.purged_aborts_count -
                                                             c->purged_aborts_count};
    if (news.purged_below == c->purged_below) {
        replace(c, p);
        return;
    }
    if (news.purged_aborts_count > 0)
        news.purged_aborts = c->result.purged_aborts + c->purged_aborts_count;
    c->purged_below = news.purged_below;
    c->purged_aborts_count = c->result.purged_aborts_count;
    if (!node_partition_purge(p, &news, on_purge_recorded, c))
        cancel(c, "a replica lacks tombstones that were to be purged");
}

/* ---- making room ---- */

static void submit_step(struct node_cleaner *c);

static int barrier_run(struct kb_job *job, struct kb_fs *fs)
{
    return 0;
}

static void barrier_done(struct kb_job *job, int result)
{
    submit_step((struct node_cleaner *)job);
}

/* Frees space for the next group of segments: first by removing replaced files, then by waiting for
 * the trash to shrink. After that the step is tried anyway, because the group may shrink enough to
 * fit. */
static void make_room(struct node_cleaner *c)
{
    struct node_dir *d = c->owner;
    uint64_t now_ms = node_now(c->node);
    if (c->class == KC_SPACE_OPTIONAL) {
        c->class = KC_SPACE_RECORD;
        c->tight_ms = now_ms;
        node_retention_purge_deleted(d);
        c->job = (struct kb_job){.run = barrier_run, .done = barrier_done};
        kb_lane_job(c->node->env, node_dir_lane(d, KB_LANE_FILES), &c->job);
    } else if (log_trash_totals(d->store).count > 0 && now_ms < c->tight_ms + TRASH_WAIT_MS) {
        d->cleanup.wanted_bytes = kc_rewrite_room(log_compact_next_bytes(c->pass));
        c->resume_ms = now_ms + TRASH_POLL_MS;
    } else {
        c->class = KC_SPACE_CLEANUP;
        submit_step(c);
    }
}

/* ---- steps ---- */

static int step_run(struct kb_job *job, struct kb_fs *fs)
{
    struct node_cleaner *c = (struct node_cleaner *)job;
    return log_compact_step(fs, c->pass, c->class);
}

static void step_failed(struct node_cleaner *c, int error)
{
    /* A replica that leaves the broker, or is truncated, takes its files away from the step. */
    if (error != -KB_ENOENT || may_continue(c, node_cleaner_partition(c)))
        kb_log_warn("cleaner", "event=compaction_failed dir=%s error=%s", c->dir,
                    kb_err_name(error));
    if (error == -KB_ECORRUPT && c->result.damaged_from >= 0)
        node_upkeep_corrupt(node_cleaner_partition(c), c->generation, c->result.damaged_from);
    end_after_job(c, kb_err_text(error));
}

static void step_done(struct kb_job *job, int result)
{
    struct node_cleaner *c = (struct node_cleaner *)job;
    struct node_partition *p = node_cleaner_partition(c);
    if (result < 0)
        step_failed(c, result);
    else if (!may_continue(c, p))
        interrupt(c);
    else if (result == LOG_COMPACT_DONE)
        end(c, NULL);
    else if (result == LOG_COMPACT_TIGHT)
        make_room(c);
    else if (result == LOG_COMPACT_SWAP)
        swap(c, p);
    else
        next_step(c);
}

static void submit_step(struct node_cleaner *c)
{
    struct node_partition *p = node_cleaner_partition(c);
    if (!may_continue(c, p) ||
        !log_compact_skip_to(c->pass, log_segment_info(log_of(p), 0).base_offset)) {
        interrupt(c);
        return;
    }
    if (node_partition_upkeep(p)->trim.running) { /* a running trim replaces the first segment */
        c->resume_ms = node_now(c->node);
        return;
    }
    node_retention_hold(p, true);
    note_temporary_files(c, log_compact_temporary_bytes(c->pass));
    c->job = (struct kb_job){.run = step_run, .done = step_done, .housekeeping = true};
    kb_disk_job(c->node->env, c->owner->disk, &c->job);
}

static void next_step(struct node_cleaner *c)
{
    release_segments(c);
    c->class = KC_SPACE_OPTIONAL;
    submit_step(c);
}

void node_cleaner_start(struct node_cleaner *c)
{
    c->pass = log_compact_pass_new(&c->input, &c->result);
    c->bases = kb_new_array(int64_t, c->input.segment_count);
    c->class = KC_SPACE_OPTIONAL;
    submit_step(c);
}

void node_cleaner_poll(struct node_cleaner *c)
{
    if (c->resume_ms == 0 || node_now(c->node) < c->resume_ms)
        return;
    c->resume_ms = 0;
    submit_step(c);
}
