/* DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets. */
#include <stdlib.h>

#include "broker/api/share/share_fetch.h"
#include "broker/api/share/share_groups.h"
#include "broker/node/share/admin.h"

/* A request that waits for the delivery state. It is rq->op, in the request's arena. */
struct call {
    struct node_share_admin_op op; /* first */
    struct node_request *rq;
    /* Takes over the request. The summary is valid during the call. */
    void (*then)(struct call *c, enum kw_error error);
    const struct node_share_offset *summary;
    size_t summary_count;
    struct node_share_offset *items; /* of op */
    struct kw_describe_share_group_offsets_request query;
    union {
        struct kw_describe_share_group_offsets_response described;
        struct kw_alter_share_group_offsets_response altered;
        struct kw_delete_share_group_offsets_response deleted;
    };
};

/* True: the request was rejected. */
static bool out_of_memory(struct node_request *rq)
{
    if (!rq->arena.failed)
        return false;
    node_request_reject_no_memory(rq);
    return true;
}

/* NULL: the request was rejected, possibly for an earlier allocation. */
static struct call *call_new(struct node_request *rq, struct kw_str group, size_t items_max)
{
    struct call *c = kb_arena_new(&rq->arena, struct call);
    struct node_share_offset *items = api_new_array(rq, struct node_share_offset, items_max);
    if (out_of_memory(rq))
        return NULL;
    c->rq = rq;
    c->op.group = group;
    c->op.items = c->items = items;
    rq->op = c;
    return c;
}

static void on_done(struct node_share_admin_op *op, enum kw_error error,
                    const struct node_share_offset *summary, size_t summary_count)
{
    struct call *c = (struct call *)op;
    c->summary = summary;
    c->summary_count = summary_count;
    if (c->rq->node->freeing)
        node_request_free(c->rq);
    else
        c->then(c, error);
}

static void run(struct call *c, enum node_share_admin_kind kind,
                void (*then)(struct call *c, enum kw_error error))
{
    c->op.kind = kind;
    c->op.done = on_done;
    c->then = then;
    node_share_admin_run(c->rq->node, &c->op);
}

static int topic_order(const void *a, const void *b)
{
    const struct node_share_offset *x = a;
    const struct node_share_offset *y = b;
    return kb_uuid_compare(&x->topic_id, &y->topic_id);
}

static int partition_order(const void *a, const void *b)
{
    const struct node_share_offset *x = a;
    const struct node_share_offset *y = b;
    int order = topic_order(a, b);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

static const struct node_share_offset *find_state(const struct call *c,
                                                  const struct node_share_offset *key,
                                                  int (*order)(const void *, const void *))
{
    return c->summary_count > 0 ? bsearch(key, c->summary, c->summary_count, sizeof(*key), order)
                                : NULL;
}

/* NULL if the topic is denied or unknown; *ret_error says which. */
static const struct meta_topic *find_topic(struct node_request *rq, enum kw_acl_operation operation,
                                           struct kw_str name, enum kw_error *ret_error)
{
    *ret_error = api_check(rq, operation, KW_ACL_TOPIC, name);
    const struct meta_topic *t = *ret_error == KW_NONE ? api_topic(rq, name, NULL) : NULL;
    if (t == NULL && *ret_error == KW_NONE)
        *ret_error = KW_UNKNOWN_TOPIC_OR_PARTITION;
    return t;
}

/* ---- DescribeShareGroupOffsets: any broker serves it, one group after the other ---- */

static struct kw_describe_share_group_offsets_response_partition
describe_partition(const struct call *c, const struct node_share_offset *o)
{
    bool tells_time = c->query.include_changed && o->idle_ms >= 0;
    return (struct kw_describe_share_group_offsets_response_partition){
        .partition_index = o->partition,
        .start_offset = o->start_offset,
        .leader_epoch = o->leader_epoch,
        .lag = o->lag,
        .changed_ms = tells_time ? node_wall_ms(c->rq->node) - o->idle_ms : 0};
}

static void describe_topic(const struct call *c,
                           const struct kw_describe_share_group_offsets_request_topic *asked,
                           struct kw_describe_share_group_offsets_response_topic *ret)
{
    enum kw_error error = KW_NONE;
    const struct meta_topic *t = find_topic(c->rq, KW_ACL_DESCRIBE, asked->topic_name, &error);
    ret->topic_name = asked->topic_name;
    if (t != NULL)
        ret->topic_id = t->id;
    ret->partitions_count = asked->partitions_count;
    ret->partitions = kb_arena_calloc(&c->rq->arena, (size_t)asked->partitions_count,
                                      sizeof(*ret->partitions));
    for (int32_t i = 0; ret->partitions != NULL && i < asked->partitions_count; i++) {
        struct node_share_offset none = {.topic_id = ret->topic_id,
                                         .partition = asked->partitions[i],
                                         .start_offset = -1,
                                         .lag = -1,
                                         .idle_ms = -1};
        const struct node_share_offset *o = find_state(c, &none, partition_order);
        ret->partitions[i] = describe_partition(c, o != NULL ? o : &none);
        if (error == KW_TOPIC_AUTHORIZATION_FAILED)
            ret->partitions[i].error_code = (int16_t)error;
    }
}

/* Omits topics that are deleted or that the client may not describe. */
static void describe_all(const struct call *c,
                         struct kw_describe_share_group_offsets_response_group *g)
{
    struct node_request *rq = c->rq;
    struct kw_describe_share_group_offsets_response_partition *partitions =
        kb_arena_calloc(&rq->arena, c->summary_count, sizeof(*partitions));
    for (size_t end = 0; partitions != NULL && end < c->summary_count;) {
        size_t first = end;
        for (; end < c->summary_count && topic_order(&c->summary[first], &c->summary[end]) == 0;
             end++)
            partitions[end] = describe_partition(c, &c->summary[end]);
        const struct meta_topic *t = api_topic(rq, kw_str_null(), &c->summary[first].topic_id);
        if (t != NULL && node_allows(rq, KW_ACL_DESCRIBE, KW_ACL_TOPIC, kw_str_of(t->name)))
            g->topics[g->topics_count++] = (struct kw_describe_share_group_offsets_response_topic){
                .topic_name = api_copy(rq, kw_str_of(t->name)),
                .topic_id = t->id,
                .partitions = &partitions[first],
                .partitions_count = (int32_t)(end - first)};
    }
}

static void add_group(struct call *c, enum kw_error error)
{
    int32_t index = c->described.groups_count++;
    const struct kw_describe_share_group_offsets_request_group *asked = &c->query.groups[index];
    struct kw_describe_share_group_offsets_response_group *g = &c->described.groups[index];
    bool all = asked->topics_count < 0;
    g->group_id = asked->group_id;
    g->error_code = (int16_t)error;
    g->error_message = api_share_group_message(error);
    if (error == KW_NONE)
        g->topics = kb_arena_calloc(&c->rq->arena,
                                    all ? c->summary_count : (size_t)asked->topics_count,
                                    sizeof(*g->topics));
    if (g->topics != NULL && all)
        describe_all(c, g);
    for (int32_t i = 0; g->topics != NULL && i < asked->topics_count; i++)
        describe_topic(c, &asked->topics[i], &g->topics[g->topics_count++]);
}

static void describe_next(struct call *c);

static void on_summary(struct call *c, enum kw_error error)
{
    add_group(c, error);
    if (!out_of_memory(c->rq))
        describe_next(c);
}

static void describe_next(struct call *c)
{
    while (c->described.groups_count < c->query.groups_count && c->rq->client != NULL) {
        c->op.group = c->query.groups[c->described.groups_count].group_id;
        enum kw_error error = api_check_share_group(c->rq, KW_ACL_DESCRIBE, c->op.group);
        if (error == KW_NONE) {
            run(c, NODE_SHARE_SUMMARIZE, on_summary);
            return;
        }
        add_group(c, error);
    }
    node_request_respond(c->rq, &c->described);
}

void api_describe_share_group_offsets(struct node_request *rq)
{
    const struct kw_describe_share_group_offsets_request *req = rq->message;
    void *groups = api_new_array(rq, struct kw_describe_share_group_offsets_response_group,
                                 req->groups_count);
    struct call *c = call_new(rq, kw_str_null(), 0);
    if (c == NULL)
        return;
    c->query = *req;
    c->described.groups = groups;
    describe_next(c);
}

/* ---- AlterShareGroupOffsets ---- */

static void audit(const struct call *c, const char *action)
{
    node_audit(c->rq, action, "group=%s count=%zu",
               KB_QUOTE_BYTES(c->op.group.data, c->op.group.size), c->op.items_count);
}

static void finish_alter(struct call *c, enum kw_error error)
{
    if (error != KW_NONE)
        c->altered = (struct kw_alter_share_group_offsets_response){
            .error_code = (int16_t)error, .error_message = api_share_group_message(error)};
    node_request_respond(c->rq, &c->altered);
}

static void on_alter_prepared(struct node_request *rq, enum kw_error error)
{
    struct call *c = rq->op;
    if (error != KW_NONE || c->op.items_count == 0) {
        finish_alter(c, error);
        return;
    }
    audit(c, "alter_share_offsets");
    api_share_state_create(rq->node);
    run(c, NODE_SHARE_RESET, finish_alter);
}

static void plan_alter(struct call *c,
                       const struct kw_alter_share_group_offsets_request_topic *asked,
                       struct kw_alter_share_group_offsets_response_response *ret)
{
    enum kw_error error = KW_NONE;
    const struct meta_topic *t = find_topic(c->rq, KW_ACL_READ, asked->topic_name, &error);
    ret->topic_name = asked->topic_name;
    if (t != NULL)
        ret->topic_id = t->id;
    ret->partitions_count = asked->partitions_count;
    ret->partitions = kb_arena_calloc(&c->rq->arena, (size_t)asked->partitions_count,
                                      sizeof(*ret->partitions));
    for (int32_t i = 0; ret->partitions != NULL && i < asked->partitions_count; i++) {
        struct kw_alter_share_group_offsets_response_partition *p = &ret->partitions[i];
        int64_t start_offset = asked->partitions[i].start_offset;
        p->partition_index = asked->partitions[i].partition_index;
        if (t == NULL) {
            p->error_code = (int16_t)error;
        } else if (meta_topic_partition(t, p->partition_index) == NULL) {
            p->error_code = KW_UNKNOWN_TOPIC_OR_PARTITION;
        } else if (start_offset < -1) {
            p->error_code = KW_INVALID_REQUEST;
            p->error_message = KW_STR("Give an offset, or -1 to apply share.auto.offset.reset.");
        } else {
            c->items[c->op.items_count++] = (struct node_share_offset){
                .topic_id = t->id, .partition = p->partition_index, .start_offset = start_offset};
        }
    }
}

void api_alter_share_group_offsets(struct node_request *rq)
{
    const struct kw_alter_share_group_offsets_request *req = rq->message;
    size_t partitions = 0;
    for (int32_t i = 0; i < req->topics_count; i++)
        partitions += (size_t)req->topics[i].partitions_count;
    void *topics = api_new_array(rq, struct kw_alter_share_group_offsets_response_response,
                                 req->topics_count);
    struct call *c = call_new(rq, req->group_id, partitions);
    if (c == NULL)
        return;
    c->altered.responses = topics;
    enum kw_error error = api_check_share_group(rq, KW_ACL_READ, req->group_id);
    for (int32_t i = 0; error == KW_NONE && i < req->topics_count; i++)
        plan_alter(c, &req->topics[i], &c->altered.responses[c->altered.responses_count++]);
    if (out_of_memory(rq))
        return;
    if (error == KW_NONE)
        error = api_prepare_share_group(rq, req->group_id, GROUP_SHARE_ALTER_OFFSETS,
                                        on_alter_prepared);
    if (error != KW_NONE)
        finish_alter(c, error);
}

/* ---- DeleteShareGroupOffsets ---- */

static void finish_delete(struct call *c, enum kw_error error)
{
    if (error != KW_NONE)
        c->deleted = (struct kw_delete_share_group_offsets_response){
            .error_code = (int16_t)error, .error_message = api_share_group_message(error)};
    node_request_respond(c->rq, &c->deleted);
}

static void on_delete_prepared(struct node_request *rq, enum kw_error error)
{
    struct call *c = rq->op;
    if (error != KW_NONE || c->op.items_count == 0) {
        finish_delete(c, error);
        return;
    }
    audit(c, "delete_share_offsets");
    run(c, NODE_SHARE_DELETE, finish_delete);
}

static void plan_delete(struct call *c, struct kw_delete_share_group_offsets_response_response *r)
{
    enum kw_error error = KW_NONE;
    const struct meta_topic *t = find_topic(c->rq, KW_ACL_READ, r->topic_name, &error);
    r->error_code = (int16_t)error;
    if (t == NULL)
        return;
    struct node_share_offset item = {.topic_id = t->id};
    if (find_state(c, &item, topic_order) != NULL) {
        r->topic_id = t->id;
        c->items[c->op.items_count++] = item;
    } else {
        r->error_code = KW_UNKNOWN_TOPIC_OR_PARTITION;
        r->error_message = KW_STR("The group has no offsets for this topic.");
    }
}

static void on_summary_to_delete(struct call *c, enum kw_error error)
{
    for (int32_t i = 0; error == KW_NONE && i < c->deleted.responses_count; i++)
        plan_delete(c, &c->deleted.responses[i]);
    if (error == KW_NONE)
        error = api_prepare_share_group(c->rq, c->op.group, GROUP_SHARE_DELETE_OFFSETS,
                                        on_delete_prepared);
    if (error != KW_NONE)
        finish_delete(c, error);
}

void api_delete_share_group_offsets(struct node_request *rq)
{
    const struct kw_delete_share_group_offsets_request *req = rq->message;
    void *topics = api_new_array(rq, struct kw_delete_share_group_offsets_response_response,
                                 req->topics_count);
    struct call *c = call_new(rq, req->group_id, (size_t)req->topics_count);
    if (c == NULL)
        return;
    c->deleted.responses = topics;
    for (int32_t i = 0; i < req->topics_count; i++)
        c->deleted.responses[c->deleted.responses_count++].topic_name = req->topics[i].topic_name;
    enum kw_error error = api_check_share_group(rq, KW_ACL_DELETE, req->group_id);
    if (error == KW_NONE)
        run(c, NODE_SHARE_SUMMARIZE, on_summary_to_delete);
    else
        finish_delete(c, error);
}
