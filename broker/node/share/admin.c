#include "broker/node/share/admin.h"

#include <stdlib.h>

#include "broker/node/share/private.h"

enum { LAG_WAIT_MS = 1000 };

/* What the coordinator has said of a partition, beyond its node_share_offset. */
struct detail {
    int64_t finished; /* offsets above the start offset that are finished */
    bool awaits_dead_letters;
};

struct node_share_admin_call {
    struct node *node;
    struct node_share_admin_op *op;
    struct node_calls calls;
    struct kb_timer *timer;
    uint64_t deadline_ms;
    enum { ASK_COORDINATOR, ASK_LEADERS, AWAIT_LEADERS, FINISHED } step;
    struct node_share_offset *items; /* of the operation, or the summary */
    size_t count;
    size_t applied, sent;   /* numbers of items */
    struct detail *details; /* one for each item of a summary */
    /* Time since the group last renewed a lock in any partition; INT64_MAX: never. */
    int64_t renewed_ms;
    LIST_ENTRY(node_share_admin_call) entries;
    struct kw_str group;
    char group_bytes[];
};

static void call_free(struct node_share_admin_call *c)
{
    (void)kb_free(c->items);
    (void)kb_free(c->details);
    (void)kb_free(c);
}

static void detach(struct node_share_admin_call *c)
{
    c->op->call_ = NULL;
    node_calls_cancel(&c->calls);
    c->timer = kb_timer_free(c->timer);
    LIST_REMOVE(c, entries);
}

void node_share_admin_cancel(struct node_share_admin_op *op)
{
    struct node_share_admin_call *c = op->call_;
    if (c == NULL)
        return;
    detach(c);
    call_free(c);
}

/* Counts a lock renewal in one partition as work in all of the group's partitions, because a
 * consumer with a long job fetches from none of its other partitions meanwhile. */
static void count_renewals(struct node_share_admin_call *c)
{
    for (size_t i = 0; c->details != NULL && i < c->count; i++) {
        if (!c->details[i].awaits_dead_letters && c->items[i].idle_ms > c->renewed_ms)
            c->items[i].idle_ms = c->renewed_ms;
    }
}

static void finish(struct node_share_admin_call *c, enum kw_error error)
{
    struct node_share_admin_op *op = c->op;
    detach(c);
    count_renewals(c);
    op->done(op, error, c->items,
             error == KW_NONE && op->kind == NODE_SHARE_SUMMARIZE ? c->count : 0);
    call_free(c);
}

void node_share_stop(struct node *n)
{
    while (!LIST_EMPTY(&n->share_groups->admin_calls))
        finish(LIST_FIRST(&n->share_groups->admin_calls), KW_COORDINATOR_NOT_AVAILABLE);
}

/* ---- responses ---- */

static int compare_offsets(const void *left, const void *right)
{
    const struct node_share_offset *a = left;
    const struct node_share_offset *b = right;
    int order = kb_uuid_compare(&a->topic_id, &b->topic_id);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static struct node_share_offset offset_of(const Kvorum__ShareItem *item)
{
    struct share_key key = share_item_key(item);
    return (struct node_share_offset){key.topic_id, key.partition, item->offset, item->leader_epoch,
                                      -1,           item->idle_ms};
}

static struct node_share_offset *find_offset(const struct node_share_admin_call *c,
                                             const Kvorum__ShareItem *item)
{
    struct node_share_offset key = offset_of(item);
    return bsearch(&key, c->items, c->count, sizeof(key), compare_offsets);
}

static void take_summary(struct node_share_admin_call *c, const Kvorum__ShareResponse *r)
{
    (void)kb_free(c->items);
    c->count = r->n_items;
    c->items = kb_new_array(struct node_share_offset, c->count);
    c->details = kb_new_array(struct detail, c->count);
    c->renewed_ms = INT64_MAX;
    for (size_t i = 0; i < c->count; i++)
        c->items[i] = offset_of(r->items[i]);
    qsort(c->items, c->count, sizeof(c->items[0]), compare_offsets);
    for (size_t i = 0; i < c->count; i++)
        c->details[find_offset(c, r->items[i]) - c->items] =
            (struct detail){r->items[i]->finished, r->items[i]->awaits_dead_letters};
    c->step = ASK_LEADERS;
}

static void take_high_watermarks(struct node_share_admin_call *c, const Kvorum__ShareResponse *r)
{
    for (size_t i = 0; i < r->n_items; i++) {
        struct node_share_offset *o = find_offset(c, r->items[i]);
        if (o == NULL || o->start_offset < 0 || r->items[i]->offset < 0)
            continue;
        /* The coordinator counts acknowledged records, and the leader deleted ones. */
        int64_t finished = c->details[o - c->items].finished;
        if (finished < r->items[i]->finished)
            finished = r->items[i]->finished;
        int64_t lag = r->items[i]->offset - o->start_offset - finished;
        o->lag = lag > 0 ? lag : 0;
        if (r->items[i]->idle_ms == 0 && o->idle_ms > 0)
            o->idle_ms = 0;
        if (r->items[i]->renewed_ms >= 0 && r->items[i]->renewed_ms < c->renewed_ms)
            c->renewed_ms = r->items[i]->renewed_ms;
    }
}

static void take_response(struct node_share_admin_call *c, const Kvorum__ShareResponse *r)
{
    if (c->step == AWAIT_LEADERS) {
        take_high_watermarks(c, r);
    } else if (c->op->kind == NODE_SHARE_SUMMARIZE) {
        take_summary(c, r);
    } else {
        c->applied = c->sent;
        c->step = c->applied == c->count ? FINISHED : ASK_COORDINATOR;
    }
}

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct node_share_admin_call *c = arg;
    bool succeeded = node_share_call_error(m) == KW_NONE;
    if (succeeded)
        take_response(c, m->share_response);
    kb_timer_arm(c->timer, succeeded ? 0 : SHARE_RETRY_MS);
}

/* ---- requests ---- */

static void add_item(struct share_items *items, const struct node_share_offset *o)
{
    const struct share_key key = {o->topic_id, o->partition};
    share_items_add(items, &key, (struct kb_view){0})->offset = o->start_offset;
}

static void send_items(struct node_share_admin_call *c, struct share_call call,
                       struct share_items *items)
{
    call.items = items;
    call.handle = &c->calls;
    node_share_call(c->node, &call, on_response, c);
    share_items_release(items);
}

static void ask_coordinator(struct node_share_admin_call *c)
{
    static const enum share_call_kind kinds[] = {
        [NODE_SHARE_SUMMARIZE] = SHARE_CALL_SUMMARIZE,
        [NODE_SHARE_RESET] = SHARE_CALL_RESET,
        [NODE_SHARE_DELETE] = SHARE_CALL_DELETE,
        [NODE_SHARE_DELETE_GROUP] = SHARE_CALL_DELETE_GROUP,
    };
    struct share_items items = {0};
    for (c->sent = c->applied; c->sent < c->count && items.count < SHARE_ITEMS_MAX; c->sent++)
        add_item(&items, &c->items[c->sent]);
    send_items(c, (struct share_call){.kind = kinds[c->op->kind], .group = c->group}, &items);
}

static void ask_leader(struct node_share_admin_call *c, int32_t broker_id)
{
    struct share_call call = {.kind = SHARE_CALL_HIGH_WATERMARKS, .broker_id = broker_id};
    struct share_items items = {0};
    call.group = c->group; /* with a group, the leader also reports the group's locks */
    for (size_t i = 0; i < c->count; i++) {
        const struct meta_partition *m = meta_image_partition(c->node->image, &c->items[i].topic_id,
                                                              c->items[i].partition);
        if (m != NULL && m->leader == broker_id)
            add_item(&items, &c->items[i]);
        if (items.count == SHARE_ITEMS_MAX)
            send_items(c, call, &items);
    }
    if (items.count > 0)
        send_items(c, call, &items);
}

static void on_timer(void *arg)
{
    struct node_share_admin_call *c = arg;
    uint64_t now_ms = node_now(c->node);
    if (c->step == ASK_LEADERS) {
        c->step = AWAIT_LEADERS;
        c->deadline_ms = now_ms + LAG_WAIT_MS;
        for (size_t i = 0; i < meta_image_brokers_count(c->node->image); i++)
            ask_leader(c, meta_image_broker_at(c->node->image, i)->id);
    }
    if (now_ms >= c->deadline_ms ||
        (c->step != ASK_COORDINATOR && !node_calls_pending(&c->calls))) {
        finish(c, c->step == ASK_COORDINATOR ? KW_COORDINATOR_NOT_AVAILABLE : KW_NONE);
        return;
    }
    kb_timer_arm(c->timer, c->deadline_ms - now_ms);
    if (!node_calls_pending(&c->calls))
        ask_coordinator(c);
}

void node_share_admin_run(struct node *n, struct node_share_admin_op *op)
{
    struct node_share_admin_call *c = kb_alloc(sizeof(*c) + (size_t)op->group.size);
    memcpy(c->group_bytes, op->group.data, (size_t)op->group.size);
    c->group = (struct kw_str){c->group_bytes, op->group.size};
    c->node = n;
    c->op = op;
    c->count = op->items_count;
    c->items = kb_memdup(op->items, c->count * sizeof(c->items[0]));
    c->deadline_ms = node_now(n) + n->config.share_write_timeout_ms;
    if (op->kind != NODE_SHARE_RESET &&
        (op->group.size == 0 || meta_image_topic(n->image, NODE_SHARE_STATE_TOPIC) == NULL))
        c->step = FINISHED; /* there is no state */
    c->timer = kb_timer_new(n->env, on_timer, c);
    kb_timer_arm(c->timer, 0);
    LIST_INSERT_HEAD(&n->share_groups->admin_calls, c, entries);
    op->call_ = c;
}
