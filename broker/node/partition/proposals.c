/* What the replicas here want of the controller: ISR changes (rule 3.3) and reports that one cannot
 * go on. Those of one round of events travel in one request. */
#include "broker/node/partition/private.h"
#include "broker/node/peer/rpc.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/task/retry.h"
#include "coordinator/metadata/disks/directory.h"

enum {
    ANSWER_TIMEOUT_MS = 1500, /* an answer this late is not waited for */
    REPORT_RETRY_MS = 500,
    ALTER_ITEMS_MAX = 1000,
    REPORT_ITEMS_MAX = 64,
};
static const struct node_retry_policy retry_policy = {.pause_ms = 50};

struct alter_item {
    struct kb_uuid topic_id;
    int32_t index;
    uint64_t proposal_id;
};
struct alter_call {
    struct node *node;
    uint64_t term;
    size_t count;
    struct alter_item *items;
};

struct node_proposals {
    struct node *node;
    struct kb_timer *flush_timer; /* proposals and reports of this round */
    struct node_retry retry;      /* of a lost proposal; a new controller ends the pause */
    struct node_calls alters;
    uint64_t number; /* of the last request */
    struct kb_log_rate rate;
};

/* ---- ISR proposals
 * -------------------------------------------------------------------------------------------- */

static void alter_answer(struct node *n, const struct alter_item *item,
                         enum rep_proposal_result result)
{
    struct node_partition *p = node_partition_find(n, &item->topic_id, item->index);
    struct rep_effects fx;
    if (p == NULL)
        return;
    rep_proposal_answered(p->rep, item->proposal_id, result, node_now(n), &fx);
    node_partition_run(p, &fx);
}

static enum rep_proposal_result alter_result(int32_t error)
{
    switch (error) {
    case KW_NONE:
        return REP_PROPOSAL_ACCEPTED;
    case KW_FENCED_LEADER_EPOCH:
    case KW_INVALID_UPDATE_VERSION:
    case KW_NEW_LEADER_ELECTED:
    case KW_UNKNOWN_TOPIC_ID:
    case KW_UNKNOWN_TOPIC_OR_PARTITION:
    case KW_STALE_BROKER_EPOCH:
        return REP_PROPOSAL_STALE;
    case KW_INELIGIBLE_REPLICA:
    case KW_INVALID_REQUEST:
        return REP_PROPOSAL_REFUSED;
    default:
        return REP_PROPOSAL_LOST;
    }
}

static void alter_free(struct alter_call *c)
{
    (void)kb_free(c->items);
    (void)kb_free(c);
}

static void on_altered(void *arg, const Kvorum__PeerMessage *answer, struct kb_block *frame,
                       struct kb_view payload)
{
    struct alter_call *c = arg;
    struct node *n = c->node;
    const Kvorum__AlterPartitionResponse *r = answer != NULL ? answer->alter_partition_response
                                                             : NULL;
    bool current = c->term == node_quorum_term(n);
    for (size_t i = 0; i < c->count; i++) {
        enum rep_proposal_result result = REP_PROPOSAL_LOST;
        if (r != NULL && r->error == KW_NONE && current) {
            for (size_t k = 0; k < r->n_items; k++) {
                if (r->items[k]->partition == c->items[i].index &&
                    r->items[k]->topic_id.len == 16 &&
                    memcmp(r->items[k]->topic_id.data, c->items[i].topic_id.bytes, 16) == 0)
                    result = alter_result(r->items[k]->error);
            }
        } else if (r != NULL && r->error == KW_STALE_BROKER_EPOCH) {
            result = REP_PROPOSAL_STALE;
        }
        if (result == REP_PROPOSAL_LOST && current)
            (void)node_retry_pause(n, &n->replicas->proposals->retry, &retry_policy);
        alter_answer(n, &c->items[i], result);
    }
    alter_free(c);
}

static Kvorum__AlterPartitionRequest__Item *
alter_item_new(struct kb_arena *a, struct node_partition *p, const struct rep_proposal *proposal)
{
    Kvorum__AlterPartitionRequest__Item *w = kb_arena_new(a, Kvorum__AlterPartitionRequest__Item);
    KB_ASSERT(w != NULL);
    kvorum__alter_partition_request__item__init(w);
    w->has_topic_id = 1;
    w->topic_id.data = p->topic_id.bytes;
    w->topic_id.len = 16;
    w->has_partition = 1;
    w->partition = p->index;
    w->has_leader_epoch = 1;
    w->leader_epoch = proposal->leader_epoch;
    w->has_partition_epoch = 1;
    w->partition_epoch = proposal->partition_epoch;
    w->isr = kb_arena_new_array(a, int32_t, proposal->n_isr);
    w->isr_broker_epochs = kb_arena_new_array(a, uint64_t, proposal->n_isr);
    KB_ASSERT(w->isr != NULL && w->isr_broker_epochs != NULL);
    for (size_t i = 0; i < proposal->n_isr; i++) {
        w->isr[i] = proposal->isr[i].node_id;
        w->isr_broker_epochs[i] = (uint64_t)proposal->isr[i].broker_epoch;
    }
    w->n_isr = proposal->n_isr;
    w->n_isr_broker_epochs = proposal->n_isr;
    w->has_synced = proposal->synced;
    w->synced = proposal->synced;
    return w;
}

static void flush_soon(struct node *n)
{
    if (n->replicas->proposals == NULL)
        return; /* logs are still being opened: a standing report goes out once registered */
    uint64_t wait_ms = node_retry_wait_ms(n, &n->replicas->proposals->retry);
    if (!kb_timer_armed(n->replicas->proposals->flush_timer))
        kb_timer_arm(n->replicas->proposals->flush_timer, wait_ms);
}

static void flush_proposals(struct node *n)
{
    struct node_proposals *y = n->replicas->proposals;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__AlterPartitionRequest q = KVORUM__ALTER_PARTITION_REQUEST__INIT;
    struct alter_call *c = kb_new(struct alter_call);
    struct node_partition *p = NULL;
    struct kb_arena arena;
    kb_arena_init(&arena, 64U << 20);
    c->node = n;
    c->term = node_quorum_term(n);
    c->items = kb_new_array(struct alter_item, ALTER_ITEMS_MAX);
    q.items = kb_arena_new_array(&arena, Kvorum__AlterPartitionRequest__Item *, ALTER_ITEMS_MAX);
    for (p = node_partition_first(n); p != NULL && c->count < ALTER_ITEMS_MAX;
         p = node_partition_next(p)) {
        const struct rep_proposal *proposal = p->propose && !p->hidden ? rep_proposal(p->rep)
                                                                       : NULL;
        p->propose = false;
        if (proposal == NULL)
            continue;
        q.items[c->count] = alter_item_new(&arena, p, proposal);
        c->items[c->count].topic_id = p->topic_id;
        c->items[c->count].index = p->index;
        c->items[c->count].proposal_id = proposal->id;
        c->count++;
    }
    if (p != NULL) /* the others in the next request */
        flush_soon(n);
    q.n_items = c->count;
    q.has_node_id = 1;
    q.node_id = n->config.node_id;
    q.has_broker_epoch = 1;
    q.broker_epoch = n->broker_epoch;
    q.has_term = 1;
    q.term = c->term;
    q.has_number = 1;
    q.number = ++y->number;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_ALTER_PARTITION_REQUEST;
    m.alter_partition_request = &q;
    if (c->count == 0)
        alter_free(c);
    else
        (void)node_call_send(n, (struct node_call){.node_id = node_quorum_leader_id(n),
                                                   .request = &m,
                                                   .timeout_ms = ANSWER_TIMEOUT_MS,
                                                   .handle = &y->alters,
                                                   .done = on_altered,
                                                   .arg = c});
    kb_arena_release(&arena);
}

/* ---- reports: a replica cannot go on
 * ------------------------------------------------------------------------------ */

/* A replica that refused a cut below its HW is not one: it may hold the only good copy (2.6). */
static bool report_is_damage(enum rep_report r)
{
    return r == REP_REPORT_DAMAGED || r == REP_REPORT_MUST_DROP;
}

static void flush_reports(struct node *n, uint64_t now_ms)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__ElectionRequest q = KVORUM__ELECTION_REQUEST__INIT;
    Kvorum__ElectionRequest__Item *items[REPORT_ITEMS_MAX];
    Kvorum__ElectionRequest__Item store[REPORT_ITEMS_MAX];
    struct node_partition *p = NULL;
    size_t count = 0;
    if (!n->replicas->may_report)
        return;
    n->replicas->may_report = false;
    for (p = node_partition_first(n); p != NULL && count < REPORT_ITEMS_MAX;
         p = node_partition_next(p)) {
        int32_t report_epoch;
        p->report = rep_standing_report(p->rep, &report_epoch);
        if (p->hidden || (p->report == REP_REPORT_NONE && !p->hand_over))
            continue;
        n->replicas->may_report = true;
        if (p->report_ms > now_ms)
            continue;
        p->report_ms = now_ms + REPORT_RETRY_MS;
        Kvorum__ElectionRequest__Item *w = &store[count];
        kvorum__election_request__item__init(w);
        w->has_topic_id = 1;
        w->topic_id.data = p->topic_id.bytes;
        w->topic_id.len = 16;
        w->has_partition = 1;
        w->partition = p->index;
        w->has_leader_epoch = 1;
        w->leader_epoch = rep_leader_epoch(p->rep);
        w->has_damaged = 1;
        w->damaged = report_is_damage(p->report);
        w->has_partition_epoch = 1;
        w->partition_epoch = report_epoch;
        items[count++] = w;
        p->hand_over = false;
    }
    if (count == 0)
        return;
    q.items = items;
    q.n_items = count;
    q.has_node_id = 1;
    q.node_id = n->config.node_id;
    q.has_broker_epoch = 1;
    q.broker_epoch = n->broker_epoch;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_ELECTION_REQUEST;
    m.election_request = &q;
    /* The image shows the result. Until then the report is repeated. */
    (void)node_call_send(n, (struct node_call){.node_id = node_quorum_leader_id(n), .request = &m});
}

static void on_flush_timer(void *arg)
{
    struct node_proposals *y = arg;
    flush_proposals(y->node);
    flush_reports(y->node, node_now(y->node));
}

void node_propose(struct node_partition *p)
{
    p->propose = true;
    flush_soon(p->node);
}

void node_propose_again(struct node *n)
{
    struct node_proposals *y = n->replicas->proposals;
    node_calls_expire(&y->alters);
    node_retry_reset(n, &y->retry);
    if (kb_timer_armed(y->flush_timer))
        kb_timer_arm(y->flush_timer, 0);
}

void node_report(struct node_partition *p, enum rep_report report)
{
    if (report != REP_REPORT_NONE && report != p->report)
        kb_log_error("partition", "event=report tp=%s-%d what=%s", p->topic, p->index,
                     rep_report_name(report));
    /* A halted leader without a successor reports again in each epoch that its report causes. */
    if (report != REP_REPORT_METADATA_BACKWARDS || report != p->report)
        p->report_ms = 0;
    p->report = report;
    if (report != REP_REPORT_NONE)
        flush_soon(p->node);
}

/* A successor without space could only lose the records that it lacks. */
static bool has_successor(const struct node_partition *p)
{
    const struct meta_partition *m = meta_image_partition(p->node->image, &p->topic_id, p->index);
    for (size_t i = 0; m != NULL && i < m->isr_count; i++) {
        const struct meta_broker *b = meta_image_broker(p->node->image, m->isr[i]);
        if (m->isr[i] != p->node->config.node_id && b != NULL &&
            !meta_replica_disk(p->node->image, m, b->id).stalled)
            return true;
    }
    return false;
}

void node_report_disk_full(struct node_partition *p)
{
    if (!has_successor(p))
        return;
    kb_log_rate_warn(&p->node->replicas->proposals->rate, node_now(p->node), "partition",
                     "event=disk_full tp=%s-%d action=hand_over", p->topic, p->index);
    node_hand_over(p);
}

void node_hand_over(struct node_partition *p)
{
    if (p->hand_over || p->report_ms > node_now(p->node))
        return;
    p->hand_over = true;
    p->node->replicas->may_report = true;
    flush_soon(p->node);
}

/* ---- life
 */

void node_proposals_tick(struct node *n, uint64_t now_ms, bool registered)
{
    if (registered)
        flush_reports(n, now_ms);
}

void node_proposals_start(struct node *n)
{
    struct node_proposals *y = kb_new(struct node_proposals);
    y->node = n;
    y->flush_timer = kb_timer_new(n->env, on_flush_timer, y);
    n->replicas->proposals = y;
}

void node_proposals_free(struct node *n)
{
    struct node_proposals *y = n->replicas->proposals;
    if (y == NULL)
        return;
    KB_ASSERT(!node_calls_pending(&y->alters));
    (void)kb_timer_free(y->flush_timer);
    n->replicas->proposals = kb_free(y);
}
