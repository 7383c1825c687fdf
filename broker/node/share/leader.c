/* The phases of a share partition, from loading it to the end of the leadership. */
#include "broker/node/partition/offsets.h"
#include "broker/node/partition/remote.h"
#include "broker/node/share/private.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/quote.h"

struct node_share_time_query {
    struct node_list_offset_op op;
    struct node_share_partition *sp;
    int64_t since_ms; /* -1: it starts at the latest offset */
    int64_t latest;
};

struct node_partition *node_share_led(struct node *n, const struct share_key *key)
{
    struct node_partition *p = node_partition_find(n, &key->topic_id, key->partition);
    return p != NULL && node_partition_check_leader(p, -1) == KW_NONE ? p : NULL;
}

void node_share_wake(struct node_share_partition *sp)
{
    struct node_share_op *op = NULL;
    TAILQ_FOREACH(op, &sp->ops, entries_)
    {
        op->fn(op, true);
    }
}

static void charge_state(struct node_share_partition *sp)
{
    struct kb_budget *memory = &sp->group->node->share_groups->memory;
    kb_budget_give(memory, sp->state_bytes);
    sp->state_bytes = sp->state.ranges.capacity * sizeof(struct share_range);
    kb_budget_charge(memory, sp->state_bytes);
}

void node_share_changed(struct node_share_partition *sp)
{
    if (sp->seen_version == sp->state.version)
        return;
    sp->seen_version = sp->state.version;
    charge_state(sp);
    node_share_sync_add(sp);
    const struct node_partition *p = node_share_led(sp->group->node, &sp->key);
    int64_t next = share_partition_next(&sp->state, &node_share_group_config(sp->group)->rules);
    if (p != NULL && next >= 0 && next < node_partition_high_watermark(p))
        node_share_wake(sp);
}

void node_share_committed(struct node_share_partition *sp, int64_t version)
{
    struct node_share_op *op = NULL;
    if (version > sp->committed_version)
        sp->committed_version = version;
    TAILQ_FOREACH(op, &sp->ops, entries_)
    {
        bool was_pending = node_share_op_is_pending(op);
        if (op->ack_version_ <= version)
            op->ack_version_ = 0;
        if (op->acquire_version_ <= version)
            op->acquire_version_ = 0;
        if (was_pending && !node_share_op_is_pending(op))
            op->fn(op, false);
    }
    node_share_dead_letters_poll(sp);
}

bool node_share_is_busy(struct node_share_partition *sp)
{
    const struct node_partition *p = node_share_refresh(sp);
    if (sp->phase != SHARE_ACTIVE || sp->state.deadline_ms == UINT64_MAX)
        return false;
    /* If the group has no consumers, one record's backoff does not explain why other records remain
     * unread. */
    int64_t next = share_partition_next(&sp->state, &node_share_group_config(sp->group)->rules);
    return sp->group->sessions != NULL || next < 0 || next >= node_partition_high_watermark(p);
}

void node_share_unload(struct node_share_partition *sp)
{
    struct node_share_op *op = NULL;
    TAILQ_FOREACH(op, &sp->ops, entries_)
    {
        if (op->ack_version_ != 0)
            op->ack_error = KW_NOT_LEADER_OR_FOLLOWER;
        op->ack_version_ = op->acquire_version_ = 0;
        op->acquired.count = 0;
        kb_chain_release(&op->records);
        op->fn(op, false);
    }
    if (sp->time_query != NULL)
        node_list_offset_cancel(&sp->time_query->op);
    sp->time_query = kb_free(sp->time_query);
    node_share_sync_remove(sp);
    share_partition_release(&sp->state);
    charge_state(sp);
    sp->phase = SHARE_UNLOADED;
    sp->generation++;
    sp->seen_version = sp->committed_version = 0;
}

/* ---- the start offset of new state ---- */

static void start_at(struct node_share_partition *sp, int64_t offset)
{
    share_partition_init(&sp->state, offset);
    sp->phase = SHARE_ACTIVE;
    node_share_changed(sp);
}

/* After an error, the tick tries again. */
static void on_time_found(struct node_list_offset_op *op)
{
    struct node_share_time_query *q = (struct node_share_time_query *)op;
    struct node_share_partition *sp = q->sp;
    int64_t offset = op->offset >= 0 ? op->offset : q->latest;
    bool found = op->error == KW_NONE;
    sp->time_query = kb_free(q);
    if (found)
        start_at(sp, offset);
}

static void on_latest_found(struct node_list_offset_op *op)
{
    struct node_share_time_query *q = (struct node_share_time_query *)op;
    if (op->error != KW_NONE || q->since_ms < 0) {
        on_time_found(op);
        return;
    }
    q->latest = op->offset;
    op->timestamp = q->since_ms;
    op->done = on_time_found;
    node_list_offset(op);
}

static void choose_start(struct node_share_partition *sp, struct node_partition *p)
{
    struct kw_str id = sp->group->id;
    struct meta_offset_reset reset = {.kind = META_RESET_LATEST};
    int64_t latest = 0;
    (void)meta_offset_reset_parse(meta_group_config(node_partition_node(p)->image, id.data,
                                                    (size_t)id.size, "share.auto.offset.reset"),
                                  &reset);
    if (!node_partition_latest(p, &latest))
        return;
    if (reset.kind == META_RESET_EARLIEST) {
        start_at(sp, node_partition_log_start(p));
        return;
    }
    int64_t now_ms = node_wall_ms(node_partition_node(p));
    int64_t since_ms = now_ms > reset.duration_ms ? now_ms - reset.duration_ms : 0;
    sp->time_query = kb_new(struct node_share_time_query);
    sp->time_query->sp = sp;
    sp->time_query->since_ms = reset.kind == META_RESET_BY_DURATION ? since_ms : -1;
    sp->time_query->op = (struct node_list_offset_op){
        .partition = p,
        .timestamp = NODE_OFFSET_LATEST,
        .current_leader_epoch = -1,
        .only_due = true,
        .done = on_latest_found,
    };
    node_list_offset(&sp->time_query->op);
}

/* ---- loading ---- */

/* An unclean election can remove delivered records. Returns the first offset that the log has lost
 * since this leader epoch, or -1 if it still has all delivered records. */
static int64_t truncated_at(const struct node_share_partition *sp, const struct node_partition *p,
                            int32_t epoch)
{
    int64_t end = node_partition_epoch_end(p, epoch).end_offset;
    return epoch != node_partition_leader_epoch(p) && end >= 0 && end < sp->state.end_offset ? end
                                                                                             : -1;
}

/* Keeps the share partition active in a new leader epoch. The epoch also rises when a follower is
 * removed, which must not end the locks. If another broker has led and loaded the state meanwhile,
 * the coordinator fences every further write. */
static void enter_epoch(struct node_share_partition *sp, const struct node_partition *p)
{
    if (sp->phase != SHARE_ACTIVE || truncated_at(sp, p, sp->leader_epoch) >= 0)
        return;
    sp->leader_epoch = node_partition_leader_epoch(p);
    node_share_sync_add(sp);
    node_share_wake(sp);
}

struct node_partition *node_share_refresh(struct node_share_partition *sp)
{
    struct node_partition *p = node_share_led(sp->group->node, &sp->key);
    if (p != NULL && node_partition_leader_epoch(p) != sp->leader_epoch)
        enter_epoch(sp, p);
    if (p == NULL || node_partition_leader_epoch(p) != sp->leader_epoch) {
        if (sp->phase != SHARE_UNLOADED)
            node_share_unload(sp);
        return p;
    }
    if (sp->phase == SHARE_STARTING && sp->time_query == NULL)
        choose_start(sp, p);
    if (sp->phase == SHARE_ACTIVE) {
        share_partition_unlock(&sp->state, &node_share_group_config(sp->group)->rules, 0,
                               node_now(node_partition_node(p)));
        share_partition_skip_to(&sp->state, node_partition_log_start(p));
        node_share_changed(sp);
    }
    return p;
}

void node_share_load(struct node_share_partition *sp, const struct node_partition *p)
{
    KB_ASSERT(sp->phase == SHARE_UNLOADED);
    sp->phase = SHARE_LOADING;
    sp->leader_epoch = sp->load_epoch = node_partition_leader_epoch(p);
    node_share_sync_add(sp);
}

/* Drops the state of offsets that the log has lost, so that the new records at those offsets do not
 * count as finished. */
static void check_truncation(struct node_share_partition *sp, const struct node_partition *p,
                             int32_t written_epoch)
{
    int64_t end = truncated_at(sp, p, written_epoch);
    if (end < 0)
        return;
    kb_log_warn("share", "event=share_state_truncated group=%s tp=%s from=%lld to=%lld",
                KB_QUOTE_BYTES(sp->group->id.data, sp->group->id.size), node_partition_name(p),
                (long long)sp->state.end_offset, (long long)end);
    share_partition_truncate(&sp->state, end);
}

void node_share_loaded(struct node_share_partition *sp, int64_t state_epoch,
                       struct kb_view snapshot)
{
    const struct node_partition *p = node_share_refresh(sp);
    int32_t written_epoch = -1;
    if (p == NULL || sp->phase != SHARE_LOADING)
        return;
    sp->state_epoch = state_epoch;
    if (snapshot.size == 0) {
        sp->phase = SHARE_STARTING;
    } else if (share_snapshot_read(snapshot, &sp->state, &written_epoch) == 0) {
        sp->phase = SHARE_ACTIVE;
        check_truncation(sp, p, written_epoch);
    } else {
        node_share_unload(sp);
    }
    (void)node_share_refresh(sp);
}
