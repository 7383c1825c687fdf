/* The responses to ShareFetch and ShareAcknowledge. A full arena is noticed once, at the end. */
#include "broker/api/share/share_fetch_private.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/request/usage.h"

static void name_leader(const struct share_fetch_item *it, struct kw_share_fetch_response *resp,
                        struct kw_share_fetch_response_current_leader *ret)
{
    struct node_request *rq = it->fetch->rq;
    struct node *n = rq->node;
    const struct meta_partition *m = meta_image_partition(n->image, &it->key.topic_id,
                                                          it->key.partition);
    const struct meta_endpoint *e = m != NULL ? api_broker_endpoint(rq, m->leader) : NULL;
    *ret = (struct kw_share_fetch_response_current_leader){-1, -1};
    /* A client that is told a leader does not refresh its metadata. */
    if (e == NULL || m->leader == n->config.node_id || node_leader_dead(n, m->leader))
        return;
    *ret = (struct kw_share_fetch_response_current_leader){m->leader, m->leader_epoch};
    for (int32_t i = 0; i < resp->node_endpoints_count; i++) {
        if (resp->node_endpoints[i].node_id == m->leader)
            return;
    }
    resp->node_endpoints[resp->node_endpoints_count++] =
        (struct kw_share_fetch_response_node_endpoint){
            .node_id = m->leader,
            .host = kw_str_of(e->host),
            .port = e->port,
            .rack = kw_str_of(meta_image_broker(n->image, m->leader)->rack)};
}

static void fill_partition(const struct share_fetch_item *it, struct kw_share_fetch_response *resp,
                           struct kw_share_fetch_response_partition *w)
{
    const struct share_ranges *acquired = &it->share.acquired;
    kw_share_fetch_response_partition_init(w);
    w->partition_index = it->key.partition;
    w->error_code = (int16_t)it->error;
    w->acknowledge_error_code = (int16_t)it->share.ack_error;
    w->acknowledge_error_message = kw_str_of(it->share.ack_error_text);
    if (it->error == KW_NOT_LEADER_OR_FOLLOWER || it->share.ack_error == KW_NOT_LEADER_OR_FOLLOWER)
        name_leader(it, resp, &w->current_leader);
    w->acquired_records = api_new_array(
        it->fetch->rq, struct kw_share_fetch_response_acquired_record, acquired->count);
    for (size_t i = 0; w->acquired_records != NULL && i < acquired->count; i++) {
        const struct share_range *r = &acquired->items[i];
        w->acquired_records[w->acquired_records_count++] =
            (struct kw_share_fetch_response_acquired_record){r->first, r->last, r->deliveries};
    }
}

/* Moves the items' records to chains, which must outlive the request. */
static void build(struct share_fetch *f, struct kb_chain *chains,
                  struct kw_share_fetch_response *resp)
{
    struct node_request *rq = f->rq;
    struct kw_share_fetch_response_response *topic = NULL;
    struct kw_share_fetch_response_partition *next =
        api_new_array(rq, struct kw_share_fetch_response_partition, f->count);
    *resp = (struct kw_share_fetch_response){
        .error_code = (int16_t)f->error,
        .error_message = kw_str_of(f->error_text),
        .acquisition_lock_timeout_ms = f->error == KW_NONE ? (int32_t)f->lock_ms : 0,
        .responses = api_new_array(rq, struct kw_share_fetch_response_response, f->count),
        .node_endpoints = api_new_array(rq, struct kw_share_fetch_response_node_endpoint,
                                        meta_image_brokers_count(rq->node->image))};
    for (size_t i = 0; !rq->arena.failed && i < f->count; i++) {
        struct share_fetch_item *it = &f->items[i];
        if (!it->in_request && it->error == KW_NONE && it->share.acquired.count == 0)
            continue;
        if (topic == NULL || !kb_uuid_equal(&topic->topic_id, &it->key.topic_id)) {
            topic = &resp->responses[resp->responses_count++];
            *topic = (struct kw_share_fetch_response_response){.topic_id = it->key.topic_id,
                                                               .partitions = next};
        }
        fill_partition(it, resp, next);
        kb_chain_move(&chains[i], &it->share.records);
        node_usage_add_bytes(rq, NODE_USAGE_FETCH, &it->key.topic_id, chains[i].size);
        next++->records_chain = &chains[i];
        topic->partitions_count++;
    }
}

static void convert_topic(struct node_request *rq,
                          const struct kw_share_fetch_response_response *from,
                          struct kw_share_acknowledge_response_response *to)
{
    to->topic_id = from->topic_id;
    to->partitions_count = from->partitions_count;
    to->partitions = api_new_array(rq, struct kw_share_acknowledge_response_partition,
                                   from->partitions_count);
    for (int32_t i = 0; to->partitions != NULL && i < from->partitions_count; i++) {
        const struct kw_share_fetch_response_partition *p = &from->partitions[i];
        to->partitions[i] = (struct kw_share_acknowledge_response_partition){
            .partition_index = p->partition_index,
            .error_code = p->acknowledge_error_code,
            .error_message = p->acknowledge_error_message,
            .current_leader = {p->current_leader.leader_id, p->current_leader.leader_epoch}};
    }
}

static void convert(struct node_request *rq, const struct kw_share_fetch_response *from,
                    struct kw_share_acknowledge_response *to)
{
    *to = (struct kw_share_acknowledge_response){
        .error_code = from->error_code,
        .error_message = from->error_message,
        .acquisition_lock_timeout_ms = from->acquisition_lock_timeout_ms,
        .responses = api_new_array(rq, struct kw_share_acknowledge_response_response,
                                   from->responses_count),
        .responses_count = from->responses_count,
        .node_endpoints = api_new_array(rq, struct kw_share_acknowledge_response_node_endpoint,
                                        from->node_endpoints_count),
        .node_endpoints_count = from->node_endpoints_count};
    for (int32_t i = 0; !rq->arena.failed && i < from->responses_count; i++)
        convert_topic(rq, &from->responses[i], &to->responses[i]);
    for (int32_t i = 0; !rq->arena.failed && i < from->node_endpoints_count; i++) {
        const struct kw_share_fetch_response_node_endpoint *e = &from->node_endpoints[i];
        to->node_endpoints[i] = (struct kw_share_acknowledge_response_node_endpoint){
            e->node_id, e->host, e->port, e->rack};
    }
}

void share_fetch_respond(struct share_fetch *f)
{
    struct node_request *rq = f->rq;
    bool is_fetch = rq->header.api_key == KW_API_SHARE_FETCH;
    size_t count = f->count;
    struct kb_chain *chains = kb_new_array(struct kb_chain, count);
    struct kw_share_fetch_response fetched;
    struct kw_share_acknowledge_response acknowledged;
    build(f, chains, &fetched);
    if (!is_fetch)
        convert(rq, &fetched, &acknowledged);
    share_fetch_release(f, !rq->arena.failed);
    if (rq->arena.failed)
        node_request_reject_no_memory(rq);
    else if (is_fetch)
        node_request_respond(rq, &fetched);
    else
        node_request_respond(rq, &acknowledged);
    for (size_t i = 0; i < count; i++)
        kb_chain_release(&chains[i]);
    (void)kb_free(chains);
}
