/* Kvorum's own request behind `kvorum log repair`: describe, scrub and repair one local replica. */
#include "broker/api/log_dirs.h"
#include "broker/api/private_api.h"
#include "broker/node/hooks.h"
#include "broker/node/request/audit.h"
#include "broker/node/upkeep/repair.h"
#include "broker/node/upkeep/repair_command.h"
#include "proto/cluster/log_repair.h"
#include "replication/log/format/scan.h"

enum { RANGES_MAX = 1000 };
_Static_assert((int)KC_TXN_UNKNOWN == (int)LOG_TXN_UNKNOWN &&
                   (int)KC_TXN_OPEN == (int)LOG_TXN_OPEN &&
                   (int)KC_TXN_COMMIT == (int)LOG_TXN_COMMIT &&
                   (int)KC_TXN_ABORT == (int)LOG_TXN_ABORT,
               "outcomes are sent as they are");

/* In the request's arena. */
struct call {
    struct node_request *rq;
    struct kb_uuid topic_id;
    int32_t index;
    struct node_repair_command *command;
    Kvorum__LogRepairResponse response;
};

/* ---- the response ---- */

static enum kc_repair_obstacle obstacle_of(const struct node_partition *p)
{
    switch (node_repair_obstacle(p)) {
    case NODE_REPAIR_NO_COPY:
        return KC_REPAIR_NO_COPY;
    case NODE_REPAIR_UNREACHABLE:
        return KC_REPAIR_UNREACHABLE;
    case NODE_REPAIR_INCOMPATIBLE:
        return KC_REPAIR_INCOMPATIBLE;
    case NODE_REPAIR_NOT_WRITTEN:
        return KC_REPAIR_NOT_WRITTEN;
    default:
        return KC_REPAIR_PENDING;
    }
}

static void describe_ranges(struct call *c, const struct log *log)
{
    Kvorum__LogRepairResponse *out = &c->response;
    struct log_range range = {0};
    size_t count = 0;
    while (count < RANGES_MAX && log_range_next(log, range.to, &range))
        count++;
    Kvorum__CorruptRange *items = api_new_array(c->rq, Kvorum__CorruptRange, count);
    out->ranges = kb_arena_calloc(&c->rq->arena, count, sizeof(void *));
    if (log_range_next(log, range.to, &range)) /* later offsets must not look intact */
        out->log_end = range.from;
    range.to = 0;
    for (size_t i = 0; i < count && !c->rq->arena.failed; i++) {
        Kvorum__CorruptRange *item = out->ranges[out->n_ranges++] = &items[i];
        (void)log_range_next(log, range.to, &range);
        char *path = log_segment_path(log_dir_path(log), range.segment_base, ".log");
        kvorum__corrupt_range__init(item);
        KC_SET(item, from_offset, range.from);
        KC_SET(item, to_offset, range.to);
        KC_SET(item, size_bytes, range.size_bytes);
        item->file = kc_str(api_text(c->rq, kw_str_of(path)));
        (void)kb_free(path);
    }
}

static void describe_loss(struct call *c, const struct log_loss *loss, int result)
{
    Kvorum__LogRepairResponse *out = &c->response;
    Kvorum__LostTransaction *items = api_new_array(c->rq, Kvorum__LostTransaction, loss->txn_count);
    out->transactions = kb_arena_calloc(&c->rq->arena, loss->txn_count, sizeof(void *));
    for (size_t i = 0; i < loss->txn_count && !c->rq->arena.failed; i++) {
        Kvorum__LostTransaction *item = out->transactions[out->n_transactions++] = &items[i];
        kvorum__lost_transaction__init(item);
        KC_SET(item, producer_id, loss->txns[i].producer_id);
        KC_SET(item, first_offset, loss->txns[i].first_offset);
        KC_SET(item, outcome, loss->txns[i].outcome);
    }
    out->has_restored = out->restored = loss->restored;
    if (result == 0 && loss->stray_dir != NULL)
        out->stray_log = kc_str(api_text(c->rq, kw_str_of(loss->stray_dir)));
}

static void respond(struct call *c)
{
    struct node *n = c->rq->node;
    Kvorum__LogRepairResponse *out = &c->response;
    const struct meta_partition *m = meta_image_partition(n->image, &c->topic_id, c->index);
    struct node_partition *p = node_partition_find(n, &c->topic_id, c->index);
    KC_SET(out, topic_id, (ProtobufCBinaryData){sizeof(c->topic_id.bytes), c->topic_id.bytes});
    out->replicas = m != NULL ? api_new_array(c->rq, int32_t, m->replicas_count) : NULL;
    for (size_t i = 0; out->replicas != NULL && i < m->replicas_count; i++)
        out->replicas[out->n_replicas++] = m->replicas[i];
    if (node_repair_command_can_run(p)) {
        KC_SET(out, open, true);
        KC_SET(out, leader, node_partition_role(p) == REP_LEADER);
        KC_SET(out, log_start, log_start_offset(node_partition_log(p)));
        KC_SET(out, log_end, node_partition_log_end(p));
        KC_SET(out, obstacle, obstacle_of(p));
        KC_SET(out, producers_incomplete, log_producers_are_incomplete(node_partition_log(p)));
        describe_ranges(c, node_partition_log(p));
        NODE_CALL_HOOKS(n, repair, c->rq, p, out);
    }
    api_respond(c->rq, out);
}

static void on_command_done(void *arg, int result, const struct log_loss *loss)
{
    struct call *c = arg;
    Kvorum__LogRepairResponse *out = &c->response;
    if (loss != NULL)
        describe_loss(c, loss, result);
    if (result == -KB_EINVAL)
        kc_response_set_error(
            &out->base, KW_INVALID_TXN_STATE,
            "A transaction's outcome is unknown, or more transactions end in the range than "
            "it has offsets.");
    else if (result == -KB_EUNREACHABLE)
        kc_response_set_error(
            &out->base, KW_NOT_ENOUGH_REPLICAS,
            "Not every replica has confirmed that it lacks these records. One may be down, or "
            "another repair command may be running. Run the command again.");
    else if (result == -KB_EAGAIN || result == -KB_ECLOSED)
        kc_response_set_error(&out->base, KW_OFFSET_NOT_AVAILABLE,
                              "The log has changed. Run the command again.");
    else if (result == -KB_ENOSPC)
        kc_response_set_error(&out->base, KW_KAFKA_STORAGE_ERROR,
                              "The disk is full. Free as much space as the corrupt file takes.");
    else if (result < 0)
        kc_response_set_error(&out->base, KW_KAFKA_STORAGE_ERROR, kb_err_text(result));
    respond(c);
}

/* ---- actions; each responds, now or later ---- */

static void cancel(struct node_request *rq)
{
    node_repair_command_abandon(((struct call *)rq->op)->command);
}

static void await(struct call *c, struct node_repair_command *command)
{
    if (command == NULL) {
        api_private_fail(c->rq, KW_THROTTLING_QUOTA_EXCEEDED,
                         "Too many repair commands are running on this broker. Try again.");
        return;
    }
    c->command = command;
    node_request_attach(c->rq, c, cancel);
}

static bool read_loss(const Kvorum__LogRepairRequest__Loss *in, struct log_loss *ret)
{
    if (in->from_offset < 0 || in->from_offset >= in->to_offset ||
        in->n_transactions > LOG_LOST_TXNS_MAX)
        return false;
    ret->from = in->from_offset;
    ret->to = in->to_offset;
    for (; ret->txn_count < in->n_transactions; ret->txn_count++) {
        const Kvorum__LostTransaction *t = in->transactions[ret->txn_count];
        if (t->outcome >= KC_TXN_COUNT_)
            return false;
        ret->txns[ret->txn_count] = (struct log_lost_txn){
            .producer_id = t->producer_id, .outcome = (enum log_txn_outcome)t->outcome};
    }
    return true;
}

static void accept_loss(struct call *c, struct node_partition *p,
                        const Kvorum__LogRepairRequest__Loss *in)
{
    struct log_loss *loss = kb_new(struct log_loss);
    if (!read_loss(in, loss)) {
        api_private_fail(c->rq, KW_INVALID_REQUEST, "The range or a transaction is invalid.");
    } else {
        if (!in->dry_run)
            node_audit(c->rq, "accept_loss", "tp=%s from=%lld to=%lld", node_partition_name(p),
                       (long long)loss->from, (long long)loss->to);
        await(c, node_repair_accept_loss(p, loss, in->dry_run, on_command_done, c));
    }
    (void)kb_free(loss);
}

static void act(struct call *c, struct node_partition *p, const Kvorum__LogRepairRequest *in)
{
    switch (in->action_case) {
    case KVORUM__LOG_REPAIR_REQUEST__ACTION_SCRUB:
        await(c, node_repair_search(p, false, on_command_done, c));
        return;
    case KVORUM__LOG_REPAIR_REQUEST__ACTION_SALVAGE:
        node_audit(c->rq, "salvage_log", "tp=%s", node_partition_name(p));
        await(c, node_repair_search(p, true, on_command_done, c));
        return;
    case KVORUM__LOG_REPAIR_REQUEST__ACTION_LOSS:
        accept_loss(c, p, in->loss);
        return;
    case KVORUM__LOG_REPAIR_REQUEST__ACTION_SOURCE:
        node_audit(c->rq, "repair_log", "tp=%s source=%d", node_partition_name(p), in->source);
        if (log_has_ranges(node_partition_log(p)))
            node_repair_force(p, in->source);
        break;
    case KVORUM__LOG_REPAIR_REQUEST__ACTION_RETRY:
        node_repair_changed(p);
        break;
    default:
        break;
    }
    respond(c);
}

void api_log_repair(struct node_request *rq)
{
    struct call *c = kb_arena_new(&rq->arena, struct call);
    if (c == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    const Kvorum__LogRepairRequest *in = rq->message;
    const struct meta_topic *t = api_topic(rq, kw_str_of(in->topic != NULL ? in->topic : ""),
                                           &(struct kb_uuid){0});
    if (t == NULL || in->partition < 0 || (size_t)in->partition >= t->partitions_count ||
        (in->has_topic_id && (in->topic_id.len != sizeof(t->id.bytes) ||
                              memcmp(in->topic_id.data, t->id.bytes, in->topic_id.len) != 0))) {
        api_private_fail(rq, KW_UNKNOWN_TOPIC_OR_PARTITION, "The partition does not exist.");
        return;
    }
    *c = (struct call){.rq = rq,
                       .topic_id = t->id,
                       .index = in->partition,
                       .response = KVORUM__LOG_REPAIR_RESPONSE__INIT};
    struct node_partition *p = node_partition_find(rq->node, &t->id, in->partition);
    if (node_repair_command_can_run(p))
        act(c, p, in);
    else
        respond(c);
}
