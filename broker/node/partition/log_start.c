/* A log's start offset: where it is, how it rises, and when that is durable. */
#include "broker/node/partition/log_start.h"

#include "broker/node/partition/private.h"
#include "broker/node/partition/remote.h"
#include "broker/node/partition/truncation.h"
#include "proto/base/mutant.h"
#include "coordinator/metadata/remote.h"
#include "replication/log/dir/copies.h"

struct node_log_start {
    int64_t durable;
    int64_t flushing_to;
    /* Of the leader of a tiered partition. The next two hold only in this leader epoch. */
    int32_t leader_epoch;
    struct node_deletion deleted;
    uint64_t proposed_sequence;
    bool flushing;
    bool no_space; /* waits for node_log_start_retry */
};

int64_t node_partition_local_start(const struct node_partition *p)
{
    return rep_log_start(p->rep);
}

/* A leader's start is above the tier record's from a deletion until the uploader commits it. */
int64_t node_partition_log_start(const struct node_partition *p)
{
    const struct meta_tier *remote = node_partition_remote(p);
    int64_t start = rep_log_start(p->rep);
    if (remote == NULL)
        return start;
    int64_t deleted = node_min_offset(node_log_start_deleted(p).offset, start);
    return node_min_offset(node_max_offset(deleted, remote->start_offset), rep_hw(p->rep));
}

static void on_flushed(void *arg, int result)
{
    struct node_partition *p = arg;
    struct node_log_start *s = p->log_start;
    struct rep_effects fx;
    KB_ASSERT(s->flushing);
    s->flushing = false;
    if (result < 0) {
        s->no_space = true;
        node_partition_touch(p);
        p->checkpoint_retry_ms = node_now(p->node) + NODE_DISK_RETRY_MS;
        return;
    }
    s->durable = s->flushing_to;
    if (p->state != NODE_PARTITION_OPEN)
        return;
    rep_on_log_start(p->rep, log_start_offset(p->log), s->durable, node_now(p->node), &fx);
    node_partition_run(p, &fx);
    if (s->durable < log_start_offset(p->log))
        node_partition_start_moved(p);
}

static struct node_log_start *state_of(struct node_partition *p)
{
    if (p->log_start == NULL)
        p->log_start = kb_new(struct node_log_start);
    return p->log_start;
}

/* Records below the new start are unreadable at once, so the replica reports it at once. It counts
 * for the low watermark only when it is durable. */
void node_partition_start_moved(struct node_partition *p)
{
    struct node *n = p->node;
    struct rep_effects fx;
    int64_t start = log_start_offset(p->log);
    if (!KB_MUTANT("fetch-misses-log-start"))
        node_partition_wake(p);
    if (node_reset_in_progress(p))
        return; /* the checkpoint was lowered for the new log */
    struct node_log_start *s = state_of(p);
    log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_START, start);
    rep_on_log_start(p->rep, start, s->durable, node_now(n), &fx);
    if (!s->flushing) {
        s->flushing = true;
        s->flushing_to = start;
        log_dir_mark_flush(p->dir->store, LOG_DIR_START, on_flushed, p);
    }
    node_partition_run(p, &fx);
}

/* NULL unless the replica leads in the epoch of that state. */
static const struct node_log_start *leader_state(const struct node_partition *p)
{
    const struct node_log_start *s = p->log_start;
    return s != NULL && rep_is_leader(p->rep) && s->leader_epoch == rep_leader_epoch(p->rep) ? s
                                                                                             : NULL;
}

static struct node_log_start *leader_state_of(struct node_partition *p)
{
    struct node_log_start *s = state_of(p);
    if (leader_state(p) == NULL) {
        s->leader_epoch = rep_leader_epoch(p->rep);
        s->deleted = (struct node_deletion){0};
        s->proposed_sequence = 0;
    }
    return s;
}

static const struct meta_tier *tier_record(const struct node_partition *p)
{
    return meta_tier_state(meta_image_partition(p->node->image, &p->topic_id, p->index));
}

int64_t node_log_start_limit(const struct node_partition *p)
{
    const struct node_log_start *s = leader_state(p);
    if (!node_partition_is_tiered(p))
        return INT64_MAX;
    const struct meta_tier *tier = tier_record(p);
    if (tier->manifest != NULL)
        return tier->end_offset;
    return s != NULL && s->proposed_sequence > tier->sequence ? 0 : INT64_MAX;
}

void node_log_start_delete(struct node_partition *p, int64_t offset)
{
    int64_t limit = node_log_start_limit(p);
    if (rep_is_leader(p->rep) && node_partition_is_tiered(p) &&
        offset > leader_state_of(p)->deleted.offset)
        p->log_start->deleted = (struct node_deletion){offset, tier_record(p)->sequence};
    log_set_start_offset(p->log, offset < limit ? offset : limit);
    node_partition_start_moved(p);
}

bool node_log_start_skip(struct node_partition *p, int64_t offset)
{
    struct rep_effects fx;
    KB_ASSERT(offset > log_start_offset(p->log));
    if (offset > rep_hw(p->rep))
        return false;
    log_set_start_offset(p->log, offset);
    rep_on_log_start(p->rep, offset, offset, node_now(p->node), &fx);
    node_partition_run(p, &fx);
    node_partition_wake(p);
    return true;
}

void node_log_start_continue(struct node_partition *p)
{
    int64_t offset = node_log_start_deleted(p).offset;
    int64_t start = log_start_offset(p->log);
    if (offset > start && node_log_start_limit(p) > start)
        node_log_start_delete(p, offset);
}

void node_log_start_note_proposal(struct node_partition *p, uint64_t sequence)
{
    KB_ASSERT(rep_is_leader(p->rep));
    leader_state_of(p)->proposed_sequence = sequence;
}

struct node_deletion node_log_start_deleted(const struct node_partition *p)
{
    const struct node_log_start *s = leader_state(p);
    return s != NULL ? s->deleted : (struct node_deletion){0};
}

int64_t node_log_start_durable(const struct node_partition *p)
{
    return p->log_start != NULL ? p->log_start->durable : 0;
}

/* After a power loss, the checkpointed start can exceed the log's start. It would hide new records
 * after a restart. Until the log takes records again, the checkpoint shows what it has lost. */
void node_log_start_lower(struct node_partition *p)
{
    bool takes_records = rep_is_leader(p->rep) || rep_state(p->rep) == REP_FOLLOWER;
    if (takes_records && p->log != NULL && p->dir_log != NULL &&
        log_dir_mark_get(p->dir_log, LOG_DIR_START) > log_start_offset(p->log))
        node_partition_start_moved(p);
}

void node_log_start_forget(struct node_partition *p)
{
    if (log_start_offset(p->log) > 0)
        log_dir_mark_set(p->dir->store, p->dir_log, LOG_DIR_START, log_start_offset(p->log));
    log_dir_copy_again(p->dir->store, p->dir_log);
    if (p->log_start == NULL)
        return;
    p->log_start->durable = 0;
    p->log_start->flushing_to = 0;
    p->log_start->deleted = (struct node_deletion){0};
}

void node_log_start_retry(struct node_partition *p)
{
    if (p->log_start == NULL || !p->log_start->no_space)
        return;
    p->log_start->no_space = false;
    node_partition_start_moved(p);
}

void node_log_start_free(struct node_partition *p)
{
    p->log_start = kb_free(p->log_start);
}
