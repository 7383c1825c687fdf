/* The receiving side of the two requests between a coordinator and a partition leader. */
#include "broker/node/coord/marker.h"
#include "broker/node/txn/private.h"

Kvorum__TxnPartition *node_txn_item_fill(struct node_txn_item *item, const struct kb_uuid *topic_id,
                                         int32_t index)
{
    Kvorum__TxnPartition *p = &item->message;
    kvorum__txn_partition__init(p);
    item->topic_id = *topic_id;
    KC_SET(p, topic_id, kc_uuid_field(&item->topic_id));
    KC_SET(p, partition, index);
    return p;
}

/* A response without errors fails the whole request, which may be sent again. */
static void respond(struct node *n, const struct node_reply *to, int32_t *errors, size_t count,
                    int32_t coordinator_epoch)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__TxnResponse response = KVORUM__TXN_RESPONSE__INIT;
    response.errors = errors;
    response.n_errors = count;
    KC_SET(&response, coordinator_epoch, coordinator_epoch);
    m.body_case = KVORUM__PEER_MESSAGE__BODY_TXN_RESPONSE;
    m.txn_response = &response;
    node_reply_send(n, to, &m, NULL);
}

static const struct meta_partition *look_up(const struct node *n, const Kvorum__TxnPartition *p)
{
    struct kb_uuid id;
    if (kc_uuid_get(p->has_topic_id, &p->topic_id, &id) < 0)
        return NULL;
    return meta_image_partition(n->image, &id, p->partition);
}

/* ---- verification, at the coordinator ---- */

struct verify_service {
    struct node_txn_op op; /* first */
    struct node *node;
    struct node_reply reply;
    struct kb_arena arena;
};

static void verify_service_free(struct verify_service *s)
{
    kb_arena_release(&s->arena);
    (void)kb_free(s);
}

static void on_verified(struct node_txn_op *op)
{
    struct verify_service *s = (struct verify_service *)op;
    int32_t errors[NODE_TXN_ITEMS_MAX];
    for (int32_t i = 0; i < op->command.partitions_count; i++)
        errors[i] = txn_partition_error(&op->command, &op->result, i);
    respond(s->node, &s->reply, errors, (size_t)op->command.partitions_count,
            op->coordinator_epoch);
    verify_service_free(s);
}

/* False if this broker does not know one of the partitions, or not yet (rule 13.5). */
static bool make_command(struct verify_service *s, const Kvorum__TxnVerifyRequest *q)
{
    struct kb_view id = kc_view(&q->transactional_id);
    if (q->n_partitions > NODE_TXN_ITEMS_MAX || id.size == 0 || id.size > INT16_MAX)
        return false;
    struct txn_partition *list = kb_arena_new_array(&s->arena, struct txn_partition,
                                                    q->n_partitions);
    for (size_t i = 0; list != NULL && i < q->n_partitions; i++) {
        const struct meta_partition *p = look_up(s->node, q->partitions[i]);
        if (p == NULL)
            return false;
        const char *name = kb_arena_strndup(&s->arena, p->topic->name, strlen(p->topic->name));
        list[i] = (struct txn_partition){kw_str_of(name), p->index};
    }
    s->op.command = (struct txn_command){
        .kind = q->add ? TXN_ADD : TXN_VERIFY,
        .id = {kb_arena_memdup(&s->arena, id.data, id.size), (int32_t)id.size},
        .producer = {q->producer_id, (int16_t)q->producer_epoch},
        .v2 = q->add,
        .partitions = list,
        .partitions_count = (int32_t)q->n_partitions,
    };
    s->op.command.verified = kb_arena_new_array(&s->arena, bool, q->n_partitions);
    return !s->arena.failed;
}

static void serve_verify(struct node *n, const Kvorum__TxnVerifyRequest *q,
                         const struct node_reply *reply)
{
    struct verify_service *s = kb_new(struct verify_service);
    s->node = n;
    s->reply = *reply;
    s->op.done = on_verified;
    kb_arena_init(&s->arena, KC_FRAME_BYTES_MAX);
    if (make_command(s, q)) {
        node_txn_run(n, &s->op);
        return;
    }
    respond(n, reply, NULL, 0, -1);
    verify_service_free(s);
}

/* ---- markers, at the partition leader ---- */

struct marker_item {
    struct coord_marker_op op;      /* first */
    struct marker_service *service; /* NULL unless the append is pending */
};

struct marker_service {
    struct node *node;
    struct node_reply reply;
    size_t count;
    size_t pending;
    LIST_ENTRY(marker_service) entries;
    struct marker_item items[];
};

static void marker_service_finish(struct marker_service *s)
{
    int32_t errors[NODE_TXN_ITEMS_MAX];
    for (size_t i = 0; i < s->count; i++) {
        struct marker_item *item = &s->items[i];
        errors[i] = item->service != NULL ? KW_NOT_LEADER_OR_FOLLOWER : item->op.error;
        if (item->service != NULL)
            coord_marker_cancel(&item->op);
    }
    LIST_REMOVE(s, entries);
    respond(s->node, &s->reply, errors, s->count, -1);
    (void)kb_free(s);
}

static void on_marker(struct coord_marker_op *op)
{
    struct marker_item *item = (struct marker_item *)op;
    struct marker_service *s = item->service;
    item->service = NULL;
    if (--s->pending == 0)
        marker_service_finish(s);
}

/* NULL unless the local replica is in the leader epoch that the coordinator names (rule 13.6). */
static struct node_partition *find_target(struct node *n, const Kvorum__TxnPartition *target)
{
    const struct meta_partition *m = look_up(n, target);
    struct node_partition *p = m != NULL ? node_partition_find(n, &m->topic->id, m->index) : NULL;
    if (!node_partition_is_open(p))
        return NULL;
    return node_partition_leader_epoch(p) == target->leader_epoch ? p : NULL;
}

static void serve_markers(struct node *n, const Kvorum__TxnMarkersRequest *q,
                          const struct node_reply *reply)
{
    if (q->n_partitions > NODE_TXN_ITEMS_MAX || !q->has_commit || q->producer_id < 0 ||
        q->producer_epoch < 0 || q->producer_epoch > INT16_MAX) {
        respond(n, reply, NULL, 0, -1);
        return;
    }
    struct marker_service *s = kb_alloc(sizeof(*s) + q->n_partitions * sizeof(s->items[0]));
    s->node = n;
    s->reply = *reply;
    s->count = q->n_partitions;
    s->pending = 1;
    LIST_INSERT_HEAD(&n->transactions->markers, s, entries);
    for (size_t i = 0; i < s->count; i++) {
        struct marker_item *item = &s->items[i];
        item->op = (struct coord_marker_op){
            .partition = find_target(n, q->partitions[i]),
            .producer_id = q->producer_id,
            .producer_epoch = (int16_t)q->producer_epoch,
            .coordinator_epoch = q->coordinator_epoch,
            .commit = q->commit,
            .epoch_bumped = q->epoch_bumped,
            .done = on_marker,
            .error = KW_NOT_LEADER_OR_FOLLOWER,
        };
        if (item->op.partition == NULL)
            continue;
        item->service = s;
        s->pending++;
        coord_marker_append(&item->op);
    }
    if (--s->pending == 0)
        marker_service_finish(s);
}

void node_txn_serve(struct node *n, const struct node_message *msg)
{
    const Kvorum__PeerMessage *m = msg->m;
    if (m->body_case == KVORUM__PEER_MESSAGE__BODY_TXN_VERIFY_REQUEST)
        serve_verify(n, m->txn_verify_request, &msg->reply);
    else
        serve_markers(n, m->txn_markers_request, &msg->reply);
}

void node_txn_serve_stop(struct node *n)
{
    struct marker_service *next = NULL;
    for (struct marker_service *s = LIST_FIRST(&n->transactions->markers); s != NULL; s = next) {
        next = LIST_NEXT(s, entries);
        marker_service_finish(s);
    }
}
