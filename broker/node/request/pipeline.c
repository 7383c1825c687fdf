/* The order of a connection's requests.
 *
 * A Produce request starts as soon as the one before it has appended all its batches, or queued
 * them for a check, so that they share syncs and replication round trips. Consecutive OffsetCommit
 * requests overlap likewise. Any other request runs alone. Responses leave in request order. Hence
 * only the newest running request can be held or yielded. */
#include "broker/node/request/private.h"
#include "broker/node/request/quota.h"
#include "broker/node/request/session_private.h"
#include "proto/base/mutant.h"

/* What no budget counts otherwise: a request with its first arena chunk, or a response buffer. */
enum { OVERHEAD_BYTES = 2048 };

static void charge(struct node_request *rq, size_t size)
{
    kb_flow_charge(&rq->node->flow, size + OVERHEAD_BYTES);
    rq->node->clients->pipelines_bytes += size + OVERHEAD_BYTES;
    rq->slot_.charged_bytes += size + OVERHEAD_BYTES;
}

/* A producer without idempotence duplicates every request that is in the log when the leader fails.
 * So such requests overlap only while the oldest one takes about as long as usual. */
static bool is_stalled(const struct node_client *c)
{
    enum { SLACK_US = 10000, USUAL_US_MAX = 50000 };
    uint64_t usual_us = c->produce_us < USUAL_US_MAX ? c->produce_us : USUAL_US_MAX;
    return kb_env_now_us(c->node->env) - TAILQ_FIRST(&c->requests)->received_us >
           2 * usual_us + SLACK_US;
}

static void note_duration(struct node_client *c, const struct node_request *rq)
{
    enum { AVERAGED_REQUESTS = 16 };
    uint64_t took_us = kb_env_now_us(c->node->env) - rq->received_us;
    c->produce_us = (c->produce_us * (AVERAGED_REQUESTS - 1) + took_us) / AVERAGED_REQUESTS;
}

/* The bytes in flight bound the rate, so they grow with the cores that can reach a higher one.
 * Without I/O threads they also bound the loop's own work (rule 7.7). */
static uint64_t appended_bytes_max(const struct node *n)
{
    enum { MEMORY_PARTS = 32 };
    uint64_t by_threads = (uint64_t)NODE_PIPELINE_BYTES_MAX * n->env->cpu_threads;
    uint64_t by_memory = n->config.memory_max_bytes / MEMORY_PARTS;
    uint64_t bytes = by_threads < by_memory ? by_threads : by_memory;
    return bytes > NODE_PIPELINE_BYTES_MAX ? bytes : NODE_PIPELINE_BYTES_MAX;
}

/* What a request counts among the small ones; 0 if it is large, or not appended yet. */
static uint64_t small_bytes_of(const struct node_request *rq)
{
    enum { SMALL_BYTES_MAX = 64 << 10 };
    uint64_t bytes = rq->slot_.weight_bytes;
    return bytes > 0 && bytes <= SMALL_BYTES_MAX ? bytes + OVERHEAD_BYTES : 0;
}

/* Writes that wait for a dead follower must leave memory for the requests of a failover. If large
 * requests fill the limits, small ones keep a share. librdkafka sends a request for each partition,
 * and would otherwise wait for the busy disk once for each. */
static bool has_request_memory(const struct node *n, const struct node_request *last)
{
    enum { SHARE_PARTS = 64, SHARE_BYTES_MAX = NODE_PIPELINE_BYTES_MAX / 4 };
    if (n->clients->appended_bytes < appended_bytes_max(n) &&
        !kb_budget_above(&n->flow.requests, 2))
        return true;
    uint64_t share = n->flow.requests.limit_bytes / SHARE_PARTS;
    if (share > SHARE_BYTES_MAX)
        share = SHARE_BYTES_MAX;
    return small_bytes_of(last) > 0 && n->clients->small_bytes < share &&
           n->clients->appended_bytes > 2 * share;
}

static bool has_room(const struct node_client *c)
{
    const struct node_request *last = TAILQ_LAST(&c->requests, node_pipeline);
    if (last == NULL)
        return true;
    if (last->slot_.may_duplicate && is_stalled(c))
        return false;
    bool reads_ahead = c->read_ahead_until_ms != 0 && last->slot_.state != NODE_SLOT_REJECTED;
    return (last->slot_.admits_next || reads_ahead) &&
           c->requests_count < NODE_PIPELINE_REQUESTS_MAX && has_request_memory(c->node, last) &&
           kb_flow_may_pipeline(&c->node->flow, c->node->clients->pipelines_bytes);
}

void node_pipeline_resume(struct node_client *c)
{
    if (!c->closing && !c->muted && !c->node->freeing && has_room(c) &&
        !kb_conn_congested(c->conn) && !node_pressure_holds(c))
        kb_conn_resume(c->conn);
}

void node_request_admit_next(struct node_request *rq, uint64_t work_bytes, bool may_duplicate)
{
    struct node_client *c = rq->client;
    if (c == NULL || rq->slot_.admits_next)
        return;
    rq->slot_.admits_next = true;
    rq->slot_.may_duplicate = may_duplicate;
    /* Small frames that decompress to megabytes would otherwise stall the loop (rule 7.7). */
    rq->slot_.weight_bytes = work_bytes > rq->frame->size ? work_bytes : rq->frame->size;
    c->node->clients->appended_bytes += rq->slot_.weight_bytes;
    c->node->clients->small_bytes += small_bytes_of(rq);
    node_pipeline_resume(c);
}

static void start(struct node_request *rq)
{
    rq->slot_.state = NODE_SLOT_RUNNING;
    node_quota_begin(rq);
    node_request_dispatch(rq);
}

static void start_queued(struct node_request *rq)
{
    if (rq->node->clients->stopped) {
        node_request_free(rq);
        return;
    }
    rq->received_us = kb_env_now_us(rq->node->env); /* the request's timeout begins now */
    start(rq);
}

static void enqueue(struct node_client *c, struct node_request *rq)
{
    kb_conn_pause(c->conn);
    rq->client = c;
    TAILQ_INSERT_TAIL(&c->requests, rq, slot_.entries);
    c->requests_count++;
}

void node_pipeline_reject(struct node_client *c, struct node_request *rq, const char *why)
{
    enqueue(c, rq);
    node_request_reject(rq, why);
}

/* Many connections can send these at once and for ever: wide fetches, and requests behind a large
 * response that is still unsent. If each ran on arrival, other clients would wait for all of them.
 */
static bool takes_turns(const struct node_request *rq)
{
    enum { LARGE_BYTES = 8 << 10 };
    return (rq->header.api_key == KW_API_FETCH && rq->body.size > LARGE_BYTES) ||
           (rq->header.api_key != KW_API_PRODUCE &&
            kb_conn_queued_bytes(rq->client->conn) > LARGE_BYTES);
}

bool node_request_wait_until_first(struct node_request *rq)
{
    if (rq->client == NULL || rq == TAILQ_FIRST(&rq->client->requests))
        return false;
    KB_ASSERT(!rq->slot_.admits_next);
    node_request_detach(rq);
    rq->slot_.state = NODE_SLOT_QUEUED;
    return true;
}

void node_pipeline_add(struct node_client *c, struct node_request *rq)
{
    const struct node_request *previous = TAILQ_LAST(&c->requests, node_pipeline);
    bool alone = previous == NULL;
    enqueue(c, rq);
    if (!alone)
        charge(rq, 0);
    if (c->read_ahead_until_ms != 0)
        node_pipeline_resume(c);
    else if (alone && takes_turns(rq))
        node_request_yield(rq, start_queued);
    else if (alone ||
             (previous->slot_.admits_next && previous->header.api_key == rq->header.api_key))
        start(rq);
}

void node_pipeline_remove(struct node_request *rq)
{
    struct node_client *c = rq->client;
    if (c == NULL)
        return;
    TAILQ_REMOVE(&c->requests, rq, slot_.entries);
    c->requests_count--;
    c->node->clients->appended_bytes -= rq->slot_.weight_bytes;
    c->node->clients->small_bytes -= small_bytes_of(rq);
    c->node->clients->pipelines_bytes -= rq->slot_.charged_bytes;
    kb_flow_give(&rq->node->flow, rq->slot_.charged_bytes);
    kb_chain_release(&rq->slot_.response);
    rq->client = NULL;
}

/* Send the responses that no longer wait for an earlier one. */
static void advance(struct node_client *c)
{
    struct node_request *rq = NULL;
    while ((rq = TAILQ_FIRST(&c->requests)) != NULL && rq->slot_.state >= NODE_SLOT_FINISHED) {
        if (rq->slot_.state == NODE_SLOT_REJECTED)
            c->closing = true;
        else if (!c->closing)
            kb_conn_send(c->conn, &rq->slot_.response);
        node_request_free(rq);
    }
    c->closing |= c->send_away;
    if (c->closing && c->resets)
        kb_conn_reset(c->conn);
    else if (c->closing)
        kb_conn_close_after_send(c->conn);
    else if (rq != NULL && rq->slot_.state == NODE_SLOT_QUEUED)
        node_request_yield(rq, start_queued); /* the caller may be amid a partition's effects */
    else
        node_pipeline_resume(c);
}

void node_pipeline_finish(struct node_request *rq, struct kb_chain *response, bool close)
{
    struct node_client *c = rq->client;
    KB_ASSERT(!rq->answered_);
    rq->answered_ = true;
    node_request_detach(rq);
    if (c == NULL || c->closing || rq->node->freeing) {
        node_request_free(rq);
        return;
    }
    bool first = rq == TAILQ_FIRST(&c->requests) || KB_MUTANT("responses-out-of-order");
    node_client_touch(c);
    if (c->session != NULL)
        node_session_await_client(c);
    if (rq->slot_.may_duplicate)
        note_duration(c, rq);
    if (close) {
        rq->slot_.state = NODE_SLOT_REJECTED;
    } else if (response != NULL && !first) {
        rq->slot_.state = NODE_SLOT_FINISHED;
        charge(rq, (size_t)response->size);
        kb_chain_move(&rq->slot_.response, response);
    } else {
        if (response != NULL)
            kb_conn_send(c->conn, response);
        node_request_free(rq);
    }
    advance(c);
}

void node_pipeline_cancel(struct node_client *c)
{
    struct node_request *rq = NULL;
    c->closing = true;
    while ((rq = TAILQ_LAST(&c->requests, node_pipeline)) != NULL) {
        node_pipeline_remove(rq);
        if (rq->slot_.state != NODE_SLOT_RUNNING)
            node_request_free(rq);
        else
            (void)node_request_cancel(rq);
    }
}
