#include "broker/node/request/postpone.h"

#include "broker/node/base/timeouts.h"
#include "broker/node/partition/query.h"
#include "broker/node/request/private.h"

/* TCP delivers the end of an abandoned connection within a round trip of its last request. */
enum { CONFIRM_SENDER_MS = 250 };

void node_request_confirm_sender(struct node_request *rq)
{
    struct node_client *c = rq->client;
    if (c == NULL) {
        node_request_free(rq);
        return;
    }
    KB_ASSERT(rq == TAILQ_FIRST(&c->requests));
    c->read_ahead_until_ms = node_now(rq->node) + CONFIRM_SENDER_MS;
    node_pipeline_resume(c); /* more requests may lie between this one and the end */
    node_request_postpone(rq, c->read_ahead_until_ms);
}

void node_request_note_commit(struct node_request *rq, const struct node_partition *p)
{
    struct node_client *c = rq->client;
    if (c == NULL)
        return;
    c->has_committed = true;
    c->commit_partition = node_partition_index(p);
    c->commit_epoch = node_partition_leader_epoch(p);
}

bool node_request_missed_a_leader(const struct node_request *rq, const struct node_partition *p)
{
    const struct node_client *c = rq->client;
    return c != NULL && c->has_committed && c->commit_partition == node_partition_index(p) &&
           node_partition_leader_epoch(p) - c->commit_epoch > 1;
}

static bool waits_for_sender(struct node_request *rq)
{
    struct node_client *c = rq->client;
    if (c->read_ahead_until_ms == 0)
        return false;
    if (node_stood_still(rq->node, CONFIRM_SENDER_MS)) /* the end may have come, but is unread */
        c->read_ahead_until_ms = node_now(rq->node) + CONFIRM_SENDER_MS;
    if (node_now(rq->node) < c->read_ahead_until_ms) {
        node_request_postpone(rq, c->read_ahead_until_ms);
        return true;
    }
    c->read_ahead_until_ms = 0;
    c->number = ++rq->node->clients->accepted;
    kb_conn_pause(c->conn);
    if (c->requests_count < NODE_PIPELINE_REQUESTS_MAX)
        return false;
    node_request_reject(rq, "the request may be late, and too many others hide whether its client "
                            "still waits");
    return true;
}

static bool waits_after_pause(struct node_request *rq)
{
    struct node *n = rq->node;
    uint64_t now_ms = node_now(n);
    uint64_t resumed_ms = node_resumed_ms(n, now_ms);
    if (n->heartbeat_ms >= resumed_ms || n->heartbeat_ms == 0 || n->state == NODE_STOPPING ||
        now_ms > resumed_ms + node_silence_ms(n))
        return false;
    if (rq->header.api_key == KW_API_PRODUCE) {
        if (!node_request_decode(rq))
            return true;
        /* Such a producer may have closed its connection, and the batch must still be written. */
        if (((const struct kw_produce_request *)rq->message)->acks == 0)
            return false;
    }
    node_request_postpone(rq, node_now(n) + 1);
    return true;
}

bool node_request_must_wait(struct node_request *rq)
{
    return rq->client != NULL && (waits_for_sender(rq) || waits_after_pause(rq));
}
