#include "broker/node/request/isolation.h"

#include <string.h>

#include "broker/node/partition/partition.h"
#include "broker/node/peer/liveness.h"
#include "broker/node/request/private.h"
#include "broker/node/base/timeouts.h"
#include "broker/node/quorum/freshness.h"
#include "proto/base/crc32c.h"

/* Not the connection: clients ask for metadata on another one, or reconnect after an error. */
static uint32_t client_hash(const struct node_request *rq)
{
    const struct kw_str id = rq->header.client_id;
    uint32_t hash = kb_crc32c(0, rq->client->host, strlen(rq->client->host));
    return id.size > 0 ? kb_crc32c(hash, id.data, (size_t)id.size) : hash;
}

void node_isolated_note_refusal(struct node_request *rq)
{
    struct node *n = rq->node;
    if (rq->client == NULL || node_image_is(n, NODE_IMAGE_FOLLOWING))
        return;
    uint32_t hash = client_hash(rq);
    n->clients->refusals[hash % NODE_REFUSALS] =
        (struct node_refusal){.client = hash, .until_ms = node_now(n) + node_failover_ms(n)};
}

static bool was_refused(const struct node_request *rq)
{
    uint32_t hash = client_hash(rq);
    const struct node_refusal *r = &rq->node->clients->refusals[hash % NODE_REFUSALS];
    return r->client == hash && node_now(rq->node) < r->until_ms;
}

bool node_isolated_leader_serves(struct node_request *rq, const struct meta_partition *m)
{
    struct node *n = rq->node;
    if (m == NULL || m->leader != n->config.node_id || rq->client == NULL ||
        rq->client->send_away || node_now(n) < n->heartbeat_ms + node_failover_ms(n))
        return false;
    struct node_partition *p = node_partition_find(n, &m->topic->id, m->index);
    return p != NULL && node_partition_check_leader(p, -1) == KW_NONE &&
           !node_peers_have_controller(n) && !node_just_lost_all_peers(n) && !was_refused(rq);
}

bool node_isolated_fetch_may_wait(struct node_request *rq)
{
    struct node_client *c = rq->client;
    KB_ASSERT(c != NULL);
    uint64_t now_ms = node_now(rq->node);
    if (c->at_end_ms == 0)
        c->at_end_ms = now_ms;
    return now_ms < c->at_end_ms + node_silence_ms(rq->node);
}

void node_isolated_fetch_progressed(struct node_request *rq)
{
    if (rq->client != NULL)
        rq->client->at_end_ms = 0;
}
