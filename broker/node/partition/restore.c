/* Gives the replica of a restored topic its log back, and ends the transactions that it left open.
 */
#include "broker/node/partition/private.h"
#include "broker/node/partition/trash.h"
#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/policy.h"
#include "coordinator/metadata/retention_pause.h"
#include "coordinator/metadata/trash.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/trash.h"

/* ---- taking the log ---- */

/* The directory that waits for this replica, or NULL. The image may change between two steps. */
static const char *source_of(struct node_partition *p)
{
    struct node *n = p->node;
    const struct log_trash_entry *e = log_trash_find(p->dir->store, &p->topic_id, p->index);
    const struct meta_partition *m = meta_image_partition(n->image, &p->topic_id, p->index);
    if (p->resetting)
        return NULL;
    if (e != NULL)
        return e->state == LOG_TRASH_KEPT ? e->name : NULL;
    return m != NULL ? meta_partition_stray(m, n->config.node_id) : NULL;
}

static void on_adopted(void *arg, int result)
{
    struct node_partition *p = arg;
    if (result == 0)
        kb_log_info("partition", "event=log_restored tp=%s-%d", p->topic, p->index);
    if (result == -KB_ENOENT || result == -KB_ELIMIT) {
        kb_log_warn("partition", "event=log_not_restored tp=%s-%d reason=\"%s\"", p->topic,
                    p->index,
                    result == -KB_ENOENT ? "its directory or segments are gone"
                                         : "the stray log has a later leader epoch than the topic");
        p->deleted_end = -1;
        result = -KB_ENOENT;
    }
    node_partition_restored(p, result);
}

static void on_marks(void *arg, int result)
{
    struct node_partition *p = arg;
    const char *source = source_of(p);
    if (p->state != NODE_PARTITION_CREATING)
        return; /* the broker stops */
    if (result == 0 && log_trash_find(p->dir->store, &p->topic_id, p->index) != NULL) {
        int64_t end = log_dir_mark_get(p->dir_log, LOG_DIR_HIGH_WATERMARK);
        p->deleted_end = end > 0 ? end : 0;
    }
    if (result < 0 || source == NULL)
        on_adopted(p, result < 0 ? result : -KB_ENOENT);
    else if (log_dir_marks_gone(p->dir->store, p->dir_log, on_marks, p))
        log_adopt(p->dir->store, p->dir_log, source, &p->topic_id, on_adopted, p);
}

bool node_restore_start(struct node_partition *p)
{
    const char *source = source_of(p);
    const struct meta_topic *t = meta_image_topic_by_id(p->node->image, &p->topic_id);
    KB_ASSERT(p->state == NODE_PARTITION_CREATING);
    KB_ASSERT(p->log == NULL);
    if (source == NULL && !p->resetting && p->deleted_end == 0)
        p->deleted_end = -1;
    if (source == NULL || KB_MUTANT("restore-ignores-trash"))
        return false;
    log_adopt_marks(p->dir->store, p->dir_log, source, t != NULL ? t->restored_epoch : 0, on_marks,
                    p);
    return true;
}

/* ---- open transactions (rule 8.8) ---- */

static bool find_open_txn(const struct node_partition *p, struct log_producer_info *ret)
{
    if (!log_producers_oldest_open(log_producers(p->log), ret) ||
        KB_MUTANT("restore-keeps-open-transaction"))
        return false;
    const struct meta_topic *t = meta_image_topic_by_id(p->node->image, &p->topic_id);
    if (t == NULL || t->restored_epoch == 0)
        return false;
    int64_t start = log_start_offset(p->log);
    int32_t epoch = log_epoch_at(p->log,
                                 ret->txn_first_offset > start ? ret->txn_first_offset : start);
    return epoch >= 0 && epoch < t->restored_epoch;
}

bool node_restore_has_open_txn(const struct node_partition *p)
{
    struct log_producer_info txn;
    return find_open_txn(p, &txn);
}

/* The marker repeats the producer's epochs, so it fences neither the producer nor its coordinator.
 */
static bool abort_txn(struct node_partition *p, const struct log_producer_info *txn)
{
    struct log_appended appended;
    struct rep_effects fx;
    struct kb_block *marker = kw_batch_new_marker(KW_CONTROL_ABORT, txn->coordinator_epoch,
                                                  txn->producer_id, txn->epoch,
                                                  node_wall_ms(p->node));
    int r = log_append_leader(p->log, marker, 0, marker->size, rep_leader_epoch(p->rep), &appended);
    (void)kb_block_unref(marker);
    if (r != LOG_APPEND_OK)
        return false;
    kb_log_warn(
        "partition",
        "event=transaction_aborted tp=%s-%d producer=%lld first_offset=%lld reason=\"it was "
        "open when the topic was deleted\"",
        p->topic, p->index, (long long)txn->producer_id, (long long)txn->txn_first_offset);
    rep_on_appended(p->rep, log_end_offset(p->log), node_now(p->node), &fx);
    node_partition_run(p, &fx);
    return true;
}

void node_restore_abort_txns(struct node_partition *p)
{
    struct log_producer_info txn;
    while (p->state == NODE_PARTITION_OPEN && !p->leaving &&
           rep_check_append(p->rep, 1, node_now(p->node)) == REP_APPEND_OK &&
           find_open_txn(p, &txn) && abort_txn(p, &txn))
        continue;
}

/* ---- tombstones (rule 17.6) ---- */

/* Delete horizons run on while nobody can read the topic. A backup may also join an old object that
 * has a value or an aborted record to a newer one whose tombstone or marker has long expired. */
bool node_restore_keeps_tombstones(const struct node_partition *p, uint64_t delete_retention_ms,
                                   int64_t wall_ms)
{
    const struct meta_topic *t = meta_image_topic_by_id(p->node->image, &p->topic_id);
    if (t == NULL || KB_MUTANT("restore-purges-tombstones"))
        return false;
    if (meta_topic_owner(t, false) == META_OWNER_RESTORE)
        return true;
    int64_t since_ms = meta_topic_restored_ms(t);
    return since_ms > 0 &&
           (wall_ms < since_ms || (uint64_t)(wall_ms - since_ms) < delete_retention_ms);
}
