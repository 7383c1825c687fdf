/* A mirror's writes to a partition that this broker leads. Carrying out the replica's effects may
 * end the leadership and free the writer, so each step looks it up again. */
#include "broker/features/import/append.h"

#include "broker/node/base/feature.h"
#include "broker/node/base/state.h"
#include "broker/node/partition/copies.h"
#include "broker/node/partition/log_start.h"
#include "broker/node/partition/remote.h"
#include "broker/node/partition/tick.h"
#include "broker/node/partition/writer.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/base/mutant.h"
#include "replication/log/mirror.h"
#include "replication/log/space.h"

struct node_mirror_writer {
    struct node_writer base; /* exclusive while a lost seal is appended again */
    int64_t source_start;
    bool sealing;
    struct node_mirror_append *op; /* NULL: the rest is void */
    struct log_mirror_append append;
    bool appending;      /* until the log has taken all of it, or op->result says why not */
    int64_t earlier_end; /* the log end offset when it began */
};

static struct node_mirror_writer *attached(const struct node_partition *p)
{
    return (struct node_mirror_writer *)node_partition_writer(p);
}

static struct node_mirror_writer *writer_of(struct node_partition *p)
{
    KB_ASSERT(node_writer_leads(p));
    if (attached(p) == NULL)
        node_writer_set(p, &kb_new(struct node_mirror_writer)->base);
    return attached(p);
}

static enum meta_mirrored_state state_of(const struct node_partition *p)
{
    const struct meta_topic *t = meta_image_topic_by_id(node_partition_node(p)->image,
                                                        node_partition_topic_id(p));
    return t != NULL && t->mirrored != NULL ? t->mirrored->state : META_MIRRORED_COPYING;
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
    if (attached(p) == NULL || !node_writer_leads(p))
        return;
    int64_t start = attached(p)->source_start;
    if (KB_MUTANT("mirror-start-passes-source") && start > 0)
        start = node_partition_high_watermark(p);
    start = node_min_offset(start, node_partition_high_watermark(p));
    /* A tiered log continues a deletion by itself once its tier record allows that (15.9). */
    if (start > node_partition_log_start(p) && start > node_log_start_deleted(p).offset &&
        start > kept_below(p))
        node_log_start_delete(p, start);
}

void node_mirror_follow_start(struct node_partition *p, int64_t source_start)
{
    if (!node_writer_leads(p))
        return;
    writer_of(p)->source_start = source_start;
    raise_start(p);
}

bool node_mirror_holds_records(const struct node_partition *p)
{
    KB_ASSERT(node_partition_is_open(p));
    return log_mirror_holds_records(node_partition_log(p)) || node_partition_remote_end(p) >= 0;
}

/* Every filler but the last takes INT32_MAX offsets. */
bool node_mirror_is_unstarted(const struct node_partition *p)
{
    return node_partition_log_end(p) % INT32_MAX == 0 && !node_mirror_holds_records(p);
}

/* ---- appends ---- */

static enum node_mirror_result check_role(struct node_partition *p, int32_t leader_epoch)
{
    if (!node_writer_leads(p) || leader_epoch != node_partition_leader_epoch(p) ||
        (attached(p) != NULL && attached(p)->sealing) || state_of(p) >= META_MIRRORED_SEALING)
        return NODE_MIRROR_NOT_LEADER;
    enum rep_append_result r = node_writer_check(p);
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
    struct node_mirror_writer *w = attached(p);
    if (w == NULL || !w->appending)
        return;
    bool yields = w->op->block != NULL && node_is_first_copy(p);
    w->op->result = check_role(p, w->op->leader_epoch);
    if (w->op->result == NODE_MIRROR_OK && yields && node_first_copy_waits_for(p) >= 0)
        w->op->result = NODE_MIRROR_CROWDED;
    if (w->op->result != NODE_MIRROR_OK) {
        w->appending = false;
        return;
    }
    log_space_set_copying(node_partition_mutable_log(p), yields);
    int r = log_mirror_append_run(&w->append, node_partition_mutable_log(p));
    log_space_set_copying(node_partition_mutable_log(p), false);
    w->appending = r == LOG_APPEND_BUSY;
    if (!w->appending)
        log_mirror_append_release(&w->append);
    if (r == LOG_APPEND_OK) {
        w->op->result = result_of(w->append.verdict);
        w->op->bad_offset = w->append.bad_offset;
    } else if (r == LOG_APPEND_NO_SPACE) {
        w->op->result = NODE_MIRROR_NO_SPACE;
    } else if (r != LOG_APPEND_BUSY) {
        w->op->result = NODE_MIRROR_NOT_LEADER;
    }
    node_writer_appended(p, r);
}

static void finish_if_due(struct node_partition *p)
{
    struct node_mirror_writer *w = attached(p);
    if (w == NULL || w->op == NULL || w->appending)
        return;
    enum node_mirror_result result = w->op->result;
    int64_t needed = w->op->until_committed ? node_partition_log_end(p) : w->earlier_end;
    if (result != NODE_MIRROR_OK || node_partition_high_watermark(p) >= needed)
        finish(detach(w), result);
}

void node_mirror_append(struct node_mirror_append *op)
{
    struct node_partition *p = op->partition;
    op->appended_bytes = op->appended_records = 0;
    op->bad_offset = -1;
    op->result = check_role(p, op->leader_epoch);
    bool skips = op->result == NODE_MIRROR_OK && op->fetch_offset > node_partition_log_end(p);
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
    w->earlier_end = node_partition_log_end(p);
    if (op->source_start > w->source_start)
        w->source_start = op->source_start;
    log_mirror_append_init(&w->append, node_partition_log(p),
                           &(struct log_mirror_input){
                               .leader_epoch = op->leader_epoch,
                               .block = op->block,
                               .position = op->position,
                               .size = op->block != NULL ? op->size : 0,
                               .deleted_below = skips ? op->fetch_offset : 0,
                               .empty_until = op->empty_until,
                               .source_end = op->source_end,
                           });
    node_writer_resume(p);
}

void node_mirror_append_cancel(struct node_mirror_append *op)
{
    struct node_mirror_writer *w = op->partition != NULL ? attached(op->partition) : NULL;
    if (w != NULL && w->op == op)
        (void)detach(w);
}

static void fail(struct node_partition *p)
{
    struct node_mirror_writer *w = attached(p);
    struct node_mirror_append *op = detach(w);
    if (!node_writer_leads(p)) {
        node_writer_set(p, NULL);
        (void)kb_free(w);
    }
    finish(op, NODE_MIRROR_NOT_LEADER);
}

/* ---- the seal ---- */

/* True: the log has it. */
static bool append_seal(struct node_partition *p)
{
    if (!node_writer_leads(p) || node_writer_check(p) != REP_APPEND_OK)
        return false;
    int r = log_mirror_seal(node_partition_mutable_log(p), node_partition_leader_epoch(p));
    if (r == LOG_APPEND_OK)
        writer_of(p)->base.exclusive = false;
    node_writer_appended(p, r);
    return r == LOG_APPEND_OK;
}

bool node_mirror_seal(struct node_partition *p)
{
    if (!node_writer_leads(p) || state_of(p) == META_MIRRORED_WRITABLE)
        return false;
    int32_t leader_epoch = node_partition_leader_epoch(p);
    writer_of(p)->sealing = true;
    finish(detach(attached(p)), NODE_MIRROR_NOT_LEADER);
    return append_seal(p) && node_writer_is_committed(p, leader_epoch);
}

static bool lacks_seal(const struct node_partition *p)
{
    const struct meta_partition *m = node_partition_metadata(p);
    const struct meta_mirrored_partition *copy = m != NULL ? meta_mirrored_partition(m) : NULL;
    if (copy == NULL || copy->seal_epoch < 0 || m->last_unclean_epoch < copy->seal_epoch)
        return false;
    /* An empty log cannot tell, and its producers may be local ones. Only the winner doubts it. */
    if (log_start_offset(node_partition_log(p)) == node_partition_log_end(p) &&
        m->last_unclean_epoch != m->leader_epoch)
        return false;
    return log_mirror_lacks_seal(node_partition_log(p), copy->seal_epoch);
}

/* If an unclean election has lost the seal, append it again. */
static void epoch_began(struct node_partition *p)
{
    if (meta_mirrored_topics_count(node_partition_node(p)->image) == 0 || !node_writer_leads(p) ||
        !lacks_seal(p))
        return;
    if (KB_MUTANT("mirror-lost-seal-stays-lost"))
        return;
    kb_log_warn("partition",
                "event=mirror_resealed tp=%s end=%lld reason=\"an unclean election has chosen a "
                "replica that ends before the seal\"",
                node_partition_name(p), (long long)node_partition_log_end(p));
    writer_of(p)->base.exclusive = true;
    node_partition_touch(p);
    (void)append_seal(p);
}

static void resume(struct node_partition *p)
{
    if (attached(p)->base.exclusive)
        (void)append_seal(p);
    raise_start(p);
    append_rest(p);
    finish_if_due(p);
}

static const char *explain(const struct meta_image *image, const struct meta_topic *t,
                           const char *text)
{
    const struct meta_mirror *mirror = meta_mirror_by_id(image, t->mirrored->mirror_id);
    if (mirror == NULL || mirror->reverses_ms == 0)
        return text;
    /* A promotion would make two primaries. */
    return "The topic is a read-only copy since its mirror was reversed. Write to the new primary.";
}

static const struct node_writer_type writer_type = {epoch_began, resume, fail, explain};
const struct node_feature node_import_feature = {.writer = &writer_type};
