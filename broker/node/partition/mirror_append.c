/* A mirror's writes to a partition that this broker leads. Carrying out the replica's effects may
 * end the leadership and free p->mirror, so each step looks it up again. */
#include "broker/node/partition/mirror_append.h"

#include "broker/node/partition/log_start.h"
#include "broker/node/partition/private.h"
#include "broker/node/partition/tiered.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/base/mutant.h"
#include "replication/log/mirror.h"

/* Lives within one leader epoch. */
struct node_mirror_writer {
    int32_t leader_epoch;
    int64_t source_start;
    bool sealing;
    bool resealing;
    struct node_mirror_append *op; /* NULL: the rest is void */
    struct log_mirror_append append;
    bool appending;      /* until the log has taken all of it, or op->result says why not */
    int64_t earlier_end; /* the log end offset when it began */
};

static bool leads(const struct node_partition *p)
{
    return p->state == NODE_PARTITION_OPEN && !p->leaving && !p->node->freeing &&
           rep_is_leader(p->rep) && log_last_epoch(p->log) == rep_leader_epoch(p->rep) &&
           (p->mirror == NULL || p->mirror->leader_epoch == rep_leader_epoch(p->rep));
}

static struct node_mirror_writer *writer_of(struct node_partition *p)
{
    KB_ASSERT(leads(p));
    if (p->mirror == NULL) {
        p->mirror = kb_new(struct node_mirror_writer);
        node_partition_touch(p);
        p->mirror->leader_epoch = rep_leader_epoch(p->rep);
    }
    return p->mirror;
}

static enum meta_mirrored_state state_of(const struct node_partition *p)
{
    const struct meta_topic *t = meta_image_topic_by_id(p->node->image, &p->topic_id);
    return t != NULL && t->mirrored != NULL ? t->mirrored->state : META_MIRRORED_COPYING;
}

bool node_partition_awaits_backup(const struct node_partition *p)
{
    const struct meta_image *image = p->node->image;
    return image != NULL && meta_mirrored_topics_count(image) > 0 &&
           meta_topic_awaits_backup(meta_image_topic_by_id(image, &p->topic_id)) &&
           !KB_MUTANT("restore-serves-part");
}

static void report_appended(struct node_partition *p)
{
    struct rep_effects fx;
    if (log_end_offset(p->log) == rep_log_end(p->rep))
        return;
    rep_on_appended(p->rep, log_end_offset(p->log), node_now(p->node), &fx);
    node_partition_run(p, &fx);
}

/* ---- the log start offset ---- */

static int64_t kept_below(const struct node_partition *p)
{
    const struct meta_partition *m = node_partition_metadata(p);
    const struct meta_mirrored_partition *copy = m != NULL ? meta_mirrored_partition(m) : NULL;
    return copy != NULL ? copy->rewind.kept_below : 0;
}

static void raise_start(struct node_partition *p)
{
    if (p->mirror == NULL || !leads(p))
        return;
    int64_t start = p->mirror->source_start;
    if (KB_MUTANT("mirror-start-passes-source") && start > 0)
        start = rep_hw(p->rep);
    if (start > rep_hw(p->rep))
        start = rep_hw(p->rep);
    /* A tiered log continues a deletion by itself once its tier record allows that (15.9). */
    if (start > node_partition_log_start(p) && start > node_log_start_deleted(p).offset &&
        start > kept_below(p))
        node_log_start_delete(p, start);
}

void node_mirror_follow_start(struct node_partition *p, int64_t source_start)
{
    if (!leads(p))
        return;
    writer_of(p)->source_start = source_start;
    raise_start(p);
}

bool node_mirror_holds_records(const struct node_partition *p)
{
    KB_ASSERT(p->state == NODE_PARTITION_OPEN);
    return log_mirror_holds_records(p->log) || node_partition_remote_end(p) >= 0;
}

/* Every filler but the last takes INT32_MAX offsets. */
bool node_mirror_is_unstarted(const struct node_partition *p)
{
    return log_end_offset(p->log) % INT32_MAX == 0 && !node_mirror_holds_records(p);
}

/* ---- appends ---- */

static enum node_mirror_result check_role(struct node_partition *p, int32_t leader_epoch)
{
    if (!leads(p) || leader_epoch != rep_leader_epoch(p->rep) ||
        (p->mirror != NULL && p->mirror->sealing) || state_of(p) >= META_MIRRORED_SEALING)
        return NODE_MIRROR_NOT_LEADER;
    enum rep_append_result r = rep_check_append(p->rep, -1, node_now(p->node));
    if (r == REP_APPEND_NOT_ENOUGH_REPLICAS)
        return NODE_MIRROR_NOT_ENOUGH_REPLICAS;
    return r == REP_APPEND_OK ? NODE_MIRROR_OK : NODE_MIRROR_NOT_LEADER;
}

static enum node_mirror_result result_of(enum log_mirror_verdict verdict)
{
    switch (verdict) {
    case LOG_MIRROR_GOOD:
        return NODE_MIRROR_OK;
    case LOG_MIRROR_CORRUPT:
        return NODE_MIRROR_CORRUPT;
    case LOG_MIRROR_OLD_FORMAT:
        return NODE_MIRROR_OLD_FORMAT;
    case LOG_MIRROR_TOO_LARGE:
        return NODE_MIRROR_TOO_LARGE;
    }
    KB_UNREACHABLE();
}

/* Returns the operation, which may be NULL. */
static struct node_mirror_append *detach(struct node_mirror_writer *w)
{
    struct node_mirror_append *op = w->op;
    if (op == NULL)
        return NULL;
    op->appended_bytes = w->append.bytes;
    op->appended_records = w->append.records;
    log_mirror_append_release(&w->append);
    w->op = NULL;
    w->appending = false;
    return op;
}

static void finish(struct node_mirror_append *op, enum node_mirror_result result)
{
    if (op == NULL)
        return;
    op->result = result;
    op->done(op);
}

static void append_rest(struct node_partition *p)
{
    struct node_mirror_writer *w = p->mirror;
    if (w == NULL || !w->appending)
        return;
    w->op->result = check_role(p, w->op->leader_epoch);
    if (w->op->result != NODE_MIRROR_OK) {
        w->appending = false;
        return;
    }
    int r = log_mirror_append_run(&w->append, p->log);
    w->appending = r == LOG_APPEND_BUSY;
    if (!w->appending)
        log_mirror_append_release(&w->append);
    if (r == LOG_APPEND_OK) {
        w->op->result = result_of(w->append.verdict);
        w->op->bad_offset = w->append.bad_offset;
    } else if (r == LOG_APPEND_NO_SPACE) {
        w->op->result = NODE_MIRROR_NO_SPACE;
        node_report_disk_full(p);
    } else if (r != LOG_APPEND_BUSY) {
        w->op->result = NODE_MIRROR_NOT_LEADER;
    }
    report_appended(p);
}

static void finish_if_due(struct node_partition *p)
{
    struct node_mirror_writer *w = p->mirror;
    if (w == NULL || w->op == NULL || w->appending)
        return;
    enum node_mirror_result result = w->op->result;
    int64_t needed = w->op->until_committed ? log_end_offset(p->log) : w->earlier_end;
    if (result != NODE_MIRROR_OK || rep_hw(p->rep) >= needed)
        finish(detach(w), result);
}

void node_mirror_append(struct node_mirror_append *op)
{
    struct node_partition *p = op->partition;
    op->appended_bytes = op->appended_records = 0;
    op->bad_offset = -1;
    op->result = check_role(p, op->leader_epoch);
    bool skips = op->result == NODE_MIRROR_OK && op->fetch_offset > log_end_offset(p->log);
    if (skips && (op->fetch_offset > op->source_start || node_mirror_holds_records(p)))
        op->result = NODE_MIRROR_SKIPS_RECORDS;
    if (op->result != NODE_MIRROR_OK) {
        op->done(op);
        return;
    }
    struct node_mirror_writer *w = writer_of(p);
    KB_ASSERT(w->op == NULL);
    w->op = op;
    w->appending = true;
    w->earlier_end = log_end_offset(p->log);
    if (op->source_start > w->source_start)
        w->source_start = op->source_start;
    log_mirror_append_init(&w->append, p->log,
                           &(struct log_mirror_input){
                               .leader_epoch = op->leader_epoch,
                               .block = op->block,
                               .position = op->position,
                               .size = op->block != NULL ? op->size : 0,
                               .deleted_below = skips ? op->fetch_offset : 0,
                               .empty_until = op->empty_until,
                               .source_end = op->source_end,
                           });
    node_mirror_continue(p);
}

void node_mirror_append_cancel(struct node_mirror_append *op)
{
    struct node_mirror_writer *w = op->partition != NULL ? op->partition->mirror : NULL;
    if (w != NULL && w->op == op)
        (void)detach(w);
}

void node_mirror_fail(struct node_partition *p)
{
    if (p->mirror == NULL)
        return;
    struct node_mirror_append *op = detach(p->mirror);
    if (!leads(p))
        p->mirror = kb_free(p->mirror);
    finish(op, NODE_MIRROR_NOT_LEADER);
}

/* ---- the seal ---- */

/* True: the log has it. */
static bool append_seal(struct node_partition *p)
{
    if (!leads(p) || rep_check_append(p->rep, -1, node_now(p->node)) != REP_APPEND_OK)
        return false;
    int r = log_mirror_seal(p->log, rep_leader_epoch(p->rep));
    if (r == LOG_APPEND_OK)
        writer_of(p)->resealing = false;
    if (r == LOG_APPEND_NO_SPACE)
        node_report_disk_full(p);
    report_appended(p);
    return r == LOG_APPEND_OK;
}

bool node_mirror_seal(struct node_partition *p)
{
    if (!leads(p) || state_of(p) == META_MIRRORED_WRITABLE)
        return false;
    int32_t leader_epoch = rep_leader_epoch(p->rep);
    writer_of(p)->sealing = true;
    finish(detach(p->mirror), NODE_MIRROR_NOT_LEADER);
    return append_seal(p) &&
           rep_append_done(p->rep, leader_epoch, rep_log_end(p->rep) - 1, -1) == REP_APPEND_DONE;
}

static bool lacks_seal(const struct node_partition *p)
{
    const struct meta_partition *m = meta_image_partition(p->node->image, &p->topic_id, p->index);
    const struct meta_mirrored_partition *copy = m != NULL ? meta_mirrored_partition(m) : NULL;
    if (copy == NULL || copy->seal_epoch < 0 || m->last_unclean_epoch < copy->seal_epoch)
        return false;
    /* An empty log cannot tell, and its producers may be local ones. Only the winner doubts it. */
    if (log_start_offset(p->log) == log_end_offset(p->log) &&
        m->last_unclean_epoch != m->leader_epoch)
        return false;
    return log_mirror_lacks_seal(p->log, copy->seal_epoch);
}

void node_mirror_lead(struct node_partition *p)
{
    if (meta_mirrored_topics_count(p->node->image) == 0 || !leads(p) || !lacks_seal(p))
        return;
    if (KB_MUTANT("mirror-lost-seal-stays-lost"))
        return;
    kb_log_warn("partition",
                "event=mirror_resealed tp=%s-%d end=%lld reason=\"an unclean election has chosen a "
                "replica that ends before the seal\"",
                p->topic, p->index, (long long)log_end_offset(p->log));
    writer_of(p)->resealing = true;
    node_partition_touch(p);
    (void)append_seal(p);
}

bool node_mirror_is_resealing(const struct node_partition *p)
{
    return p->mirror->resealing;
}

void node_mirror_continue(struct node_partition *p)
{
    if (p->mirror->resealing)
        (void)append_seal(p);
    raise_start(p);
    append_rest(p);
    finish_if_due(p);
}
