/* DescribeProducers: the producer state of local replicas. Followers respond too, as in Kafka. */
#include "broker/api/access/access.h"
#include "broker/node/partition/partition.h"
#include "replication/log/format/producers.h"

/* The functions that return bool fail when the request's arena is full. */
static bool list_producers(struct node_request *rq, const struct log_producers *producers,
                           struct kw_describe_producers_response_partition *ret)
{
    struct log_producer_info info;
    const void *cursor = NULL;
    ret->active_producers = api_new_array(rq, struct kw_describe_producers_response_producer,
                                          log_producers_count(producers));
    if (ret->active_producers == NULL)
        return false;
    while (log_producers_next(producers, &cursor, &info)) {
        ret->active_producers[ret->active_producers_count++] =
            (struct kw_describe_producers_response_producer){
                .producer_id = info.producer_id,
                .producer_epoch = info.epoch,
                .last_sequence = info.last_sequence,
                .last_timestamp = info.last_timestamp,
                .coordinator_epoch = info.coordinator_epoch,
                .current_txn_start_offset = info.txn_first_offset,
            };
    }
    return true;
}

static bool describe_partition(struct node_request *rq, const struct meta_topic *t, int32_t index,
                               struct kw_describe_producers_response_partition *ret)
{
    kw_describe_producers_response_partition_init(ret);
    ret->partition_index = index;
    if (meta_topic_partition(t, index) == NULL) {
        ret->error_code = (int16_t)api_no_partition(rq->node);
        return true;
    }
    struct node_partition *p = node_partition_find(rq->node, &t->id, index);
    if (node_partition_is_open(p))
        return list_producers(rq, node_partition_producers(p), ret);
    ret->error_code = (int16_t)(p != NULL && node_partition_status(p).state == NODE_PARTITION_FAILED
                                    ? KW_KAFKA_STORAGE_ERROR
                                    : api_no_replica(rq->node, t, index));
    return true;
}

static bool describe_topic(struct node_request *rq,
                           const struct kw_describe_producers_request_topic *q,
                           struct kw_describe_producers_response_topic *ret)
{
    const struct meta_topic *t = api_topic(rq, q->name, NULL);
    ret->name = q->name;
    ret->partitions_count = q->partition_indexes_count;
    ret->partitions = api_new_array(rq, struct kw_describe_producers_response_partition,
                                    ret->partitions_count);
    bool ok = ret->partitions != NULL;
    if (ok && !node_authorize(rq, KW_ACL_READ, KW_ACL_TOPIC, q->name)) {
        for (int32_t i = 0; i < ret->partitions_count; i++) {
            ret->partitions[i].partition_index = q->partition_indexes[i];
            ret->partitions[i].error_code = KW_TOPIC_AUTHORIZATION_FAILED;
        }
        return true;
    }
    for (int32_t i = 0; ok && i < ret->partitions_count; i++)
        ok = describe_partition(rq, t, q->partition_indexes[i], &ret->partitions[i]);
    return ok;
}

void api_describe_producers(struct node_request *rq)
{
    const struct kw_describe_producers_request *req = rq->message;
    struct kw_describe_producers_response resp;
    kw_describe_producers_response_init(&resp);
    resp.topics_count = req->topics_count;
    resp.topics = api_new_array(rq, struct kw_describe_producers_response_topic, req->topics_count);
    bool ok = resp.topics != NULL;
    for (int32_t i = 0; ok && i < req->topics_count; i++)
        ok = describe_topic(rq, &req->topics[i], &resp.topics[i]);
    if (ok)
        node_request_respond(rq, &resp);
    else
        node_request_reject_no_memory(rq);
}
