/* Builds ShareRequest and its response, and passes each kind of request to its handler. */
#include "broker/node/share/private.h"

struct owned_item {
    Kvorum__ShareItem message; /* first */
    struct kb_uuid topic_id;
    uint8_t snapshot[];
};

Kvorum__ShareItem *share_items_add(struct share_items *list, const struct share_key *key,
                                   struct kb_view snapshot)
{
    struct owned_item *owned = kb_alloc(sizeof(*owned) + snapshot.size);
    Kvorum__ShareItem *item = &owned->message;
    kvorum__share_item__init(item);
    item->has_leader_epoch = true;
    item->has_state_epoch = item->has_version = item->has_error = true;
    item->has_offset = item->has_finished = true;
    owned->topic_id = key->topic_id;
    KC_SET(item, topic_id, kc_uuid_field(&owned->topic_id));
    KC_SET(item, partition, key->partition);
    if (snapshot.size > 0) {
        memcpy(owned->snapshot, snapshot.data, snapshot.size);
        KC_SET(item, state, (ProtobufCBinaryData){snapshot.size, owned->snapshot});
    }
    kb_array_reserve(list->items, list->count, list->capacity);
    list->items[list->count++] = item;
    list->snapshot_bytes += snapshot.size;
    return item;
}

void share_items_release(struct share_items *list)
{
    for (size_t i = 0; i < list->count; i++)
        (void)kb_free(list->items[i]);
    (void)kb_free(list->items);
    *list = (struct share_items){0};
}

struct share_key share_item_key(const Kvorum__ShareItem *item)
{
    struct share_key key = {.partition = item->partition};
    (void)kc_uuid_get(item->has_topic_id, &item->topic_id, &key.topic_id);
    return key;
}

void node_share_call(struct node *n, const struct share_call *call, node_answer_fn *fn, void *arg)
{
    Kvorum__ShareRequest q = KVORUM__SHARE_REQUEST__INIT;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    int32_t broker_id = call->broker_id;
    KC_SET(&q, kind, call->kind);
    q.items = call->items->items;
    q.n_items = call->items->count;
    if (call->group.data != NULL) {
        q.has_group = true;
        q.group.data = (uint8_t *)kc_str(call->group.data);
        q.group.len = (size_t)call->group.size;
    }
    if (call->kind != SHARE_CALL_HIGH_WATERMARKS && call->kind != SHARE_CALL_DEAD_LETTERS) {
        const struct meta_partition *home = coord_partition_of(n, &coord_share_state, call->group);
        broker_id = home != NULL ? home->leader : -1;
        KC_SET(&q, coordinator_epoch, home != NULL ? home->leader_epoch : -1);
    }
    m.body_case = KVORUM__PEER_MESSAGE__BODY_SHARE_REQUEST;
    m.share_request = &q;
    (void)node_call_send(n, (struct node_call){.node_id = node_share_enabled(n) ? broker_id : -1,
                                               .request = &m,
                                               .payload = call->payload,
                                               .handle = call->handle,
                                               .done = fn,
                                               .arg = arg});
}

enum kw_error node_share_call_error(const Kvorum__PeerMessage *m)
{
    return m != NULL ? (enum kw_error)m->share_response->error : KW_NETWORK_EXCEPTION;
}

void node_share_respond(struct node *n, const struct node_reply *to, enum kw_error error,
                        const struct share_items *items)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__ShareResponse response = KVORUM__SHARE_RESPONSE__INIT;
    KC_SET(&response, error, error);
    if (items != NULL && error == KW_NONE) {
        response.items = items->items;
        response.n_items = items->count;
    }
    m.body_case = KVORUM__PEER_MESSAGE__BODY_SHARE_RESPONSE;
    m.share_response = &response;
    node_reply_send(n, to, &m, NULL);
}

/* Sets in *ret how long the group has been idle in this partition. sp may be NULL. */
static void add_activity(struct node_share_partition *sp, Kvorum__ShareItem *ret)
{
    if (sp == NULL)
        return;
    if (node_share_is_busy(sp)) {
        KC_SET(ret, idle_ms, 0);
    }
    if (sp->renewed_ms != 0) {
        KC_SET(ret, renewed_ms, (int64_t)(node_now(sp->group->node) - sp->renewed_ms));
    }
}

static void serve_high_watermarks(struct node *n, const Kvorum__ShareRequest *q,
                                  const struct node_reply *reply)
{
    struct share_items results = {0};
    const struct node_share_group *g =
        q->group.len > 0 && q->group.len <= INT16_MAX
            ? node_share_group_find(n, kw_str_of_view(kc_view(&q->group)))
            : NULL;
    for (size_t i = 0; i < q->n_items; i++) {
        struct share_key key = share_item_key(q->items[i]);
        const struct node_partition *p = node_share_led(n, &key);
        int64_t offset = -1;
        if (p == NULL || !node_partition_latest(p, &offset))
            continue;
        Kvorum__ShareItem *result = share_items_add(&results, &key, (struct kb_view){0});
        result->offset = offset;
        /* The group's start offset passes deleted records only at its next fetch. */
        if (q->items[i]->offset >= 0 && q->items[i]->offset < node_partition_log_start(p))
            KC_SET(result, finished, node_partition_log_start(p) - q->items[i]->offset);
        add_activity(g != NULL ? node_share_partition_find(g, &key) : NULL, result);
    }
    node_share_respond(n, reply, KW_NONE, &results);
    share_items_release(&results);
}

void node_share_serve(struct node *n, const struct node_message *msg)
{
    const Kvorum__ShareRequest *q = msg->m->share_request;
    const struct node_reply *reply = &msg->reply;
    if (q->n_items > SHARE_ITEMS_MAX)
        node_share_respond(n, reply, KW_INVALID_REQUEST, NULL);
    else if (q->kind == SHARE_CALL_HIGH_WATERMARKS)
        serve_high_watermarks(n, q, reply);
    else if (q->kind == SHARE_CALL_DEAD_LETTERS)
        node_share_serve_dead_letters(n, q, msg->payload, reply);
    else
        node_share_serve_state(n, q, reply);
}
