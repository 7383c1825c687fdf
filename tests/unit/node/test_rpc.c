/* Node 1 calls itself, node 2 and nodes that do not exist. Each call ends once, in a later event,
 * or never if it is cancelled. */
#include "broker/node/peer/rpc.h"
#include "broker/node/private.h"
#include "tests/unit/node/scenario.h"

#define BODY(name) KVORUM__PEER_MESSAGE__BODY_##name

enum { SELF = 1, PEER = 2, UNKNOWN = 9 };

struct caller {
    struct scenario s;
    struct node *node;
    struct node_calls calls;
    uint64_t timeout_ms;
    bool cancels; /* in its callback */
    int responses, failures;
    size_t payload_bytes;
};

static void begin(struct caller *c)
{
    *c = (struct caller){0};
    scenario_start(&c->s, 71);
    c->node = sim_cluster_node(c->s.cluster, SELF - 1);
}

static void on_done(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                    struct kb_view payload)
{
    struct caller *c = arg;
    c->responses += m != NULL;
    c->failures += m == NULL;
    c->payload_bytes = payload.size;
    if (c->cancels)
        node_calls_cancel(&c->calls);
}

static bool send_message(struct caller *c, int32_t to, Kvorum__PeerMessage *m)
{
    return node_call_send(c->node, (struct node_call){.node_id = to,
                                                      .request = m,
                                                      .timeout_ms = c->timeout_ms,
                                                      .handle = &c->calls,
                                                      .done = on_done,
                                                      .arg = c});
}

/* No backup is running, so the response's payload is a refusal. */
static bool call(struct caller *c, int32_t to)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    m.body_case = BODY(BACKUP_CALL);
    m.backup_call = (ProtobufCBinaryData){1, &(uint8_t){0}};
    return send_message(c, to, &m);
}

static void expect_after(struct caller *c, uint64_t ms, int responses, int failures)
{
    scenario_run_for(&c->s, ms);
    ck_assert_int_eq(c->responses, responses);
    ck_assert_int_eq(c->failures, failures);
}

START_TEST(call__completes_once_in_a_later_event)
{
    struct caller c;
    begin(&c);
    c.timeout_ms = 200;
    ck_assert(!call(&c, -1));
    ck_assert(!call(&c, UNKNOWN));
    ck_assert(call(&c, SELF));
    ck_assert_int_eq(c.responses + c.failures, 0);
    ck_assert_uint_eq(c.calls.count, 3);
    expect_after(&c, 20, 1, 2);
    size_t local_bytes = c.payload_bytes;
    ck_assert_uint_gt(local_bytes, 0);
    ck_assert(call(&c, PEER));
    expect_after(&c, 500, 2, 2);
    ck_assert_uint_eq(c.payload_bytes, local_bytes);
    ck_assert(!node_calls_pending(&c.calls));
    scenario_end(&c.s);
}
END_TEST

START_TEST(cancel__suppresses_responses_failures_and_deadlines)
{
    struct caller c;
    begin(&c);
    c.timeout_ms = 200;
    ck_assert(call(&c, SELF) && call(&c, PEER) && !call(&c, UNKNOWN));
    node_calls_cancel(&c.calls);
    expect_after(&c, 500, 0, 0);
    scenario_end(&c.s);
}
END_TEST

START_TEST(cancel__in_a_callback_suppresses_the_other_calls_of_a_closed_link)
{
    struct caller c;
    begin(&c);
    c.cancels = true;
    ck_assert(call(&c, PEER) && call(&c, PEER) && call(&c, PEER));
    sim_cluster_kill(c.s.cluster, PEER - 1, false);
    expect_after(&c, 500, 0, 1);
    scenario_end(&c.s);
}
END_TEST

START_TEST(deadline__fails_the_call_and_drops_the_late_response)
{
    struct caller c;
    begin(&c);
    sim_env_freeze(sim_cluster_env(c.s.cluster, PEER - 1));
    ck_assert(call(&c, PEER));
    c.timeout_ms = 100;
    ck_assert(call(&c, PEER));
    expect_after(&c, 80, 0, 0);
    expect_after(&c, 40, 0, 1);
    node_calls_expire(&c.calls);
    ck_assert_int_eq(c.failures, 1);
    expect_after(&c, 20, 0, 2);
    sim_env_thaw(sim_cluster_env(c.s.cluster, PEER - 1));
    ck_assert(call(&c, PEER));
    expect_after(&c, 500, 1, 2);
    scenario_end(&c.s);
}
END_TEST

START_TEST(limit__counts_cancelled_calls_until_their_responses)
{
    struct caller c;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__ShareRequest q = KVORUM__SHARE_REQUEST__INIT;
    m.body_case = BODY(SHARE_REQUEST);
    m.share_request = &q;
    begin(&c);
    while (send_message(&c, PEER, &m))
        node_calls_cancel(&c.calls);
    const struct node_link *l = node_peer_find(c.node, PEER)->dialled[NODE_DATA];
    ck_assert_uint_eq(l->calls.count, NODE_PEER_RPCS_MAX / 4);
    ck_assert(call(&c, PEER)); /* this kind of request has a higher limit */
    expect_after(&c, 500, 1, 1);
    ck_assert(send_message(&c, PEER, &m));
    expect_after(&c, 500, 2, 1);
    scenario_end(&c.s);
}
END_TEST

/* The two nodes that are not the active controller send a response of another type. */
START_TEST(response__of_another_type_fails_the_call)
{
    struct caller c;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__ProducerIdsRequest q = KVORUM__PRODUCER_IDS_REQUEST__INIT;
    begin(&c);
    q.has_node_id = true;
    q.node_id = SELF;
    m.body_case = BODY(PRODUCER_IDS_REQUEST);
    m.producer_ids_request = &q;
    for (int32_t id = 1; id <= 3; id++)
        ck_assert(send_message(&c, id, &m));
    expect_after(&c, 500, 1, 2);
    scenario_end(&c.s);
}
END_TEST

START_TEST(node_free__fails_the_pending_calls)
{
    struct caller c;
    begin(&c);
    ck_assert(call(&c, SELF) && call(&c, PEER) && !call(&c, UNKNOWN));
    sim_cluster_kill(c.s.cluster, SELF - 1, false);
    expect_after(&c, 100, 0, 3);
    scenario_end(&c.s);
}
END_TEST

/* By their field numbers in PeerMessage. */
START_TEST(table__keeps_the_links_of_released_messages)
{
    static const int released[][11] = {
        [NODE_ON_CONTROL] = {10, 20, 22, 24, 26, 28, 30, 32, 82, 100},
        [NODE_ON_SENDERS_DATA] = {40, 42, 44, 50, 51, 70, 80, 115},
        [NODE_ON_RECEIVERS_DATA] = {41},
        [NODE_ON_ANY] = {4},
    };
    for (int link = NODE_ON_CONTROL; link <= NODE_ON_ANY; link++) {
        for (const int *body = released[link]; *body != 0; body++) {
            const struct node_message_type *type = node_message_type(&node_peer_wiring,
                                                                     (size_t)*body);
            ck_assert(type != NULL);
            ck_assert_int_eq(type->link, link);
        }
    }
}
END_TEST

UNIT_MAIN("node_rpc", call__completes_once_in_a_later_event,
          cancel__suppresses_responses_failures_and_deadlines,
          cancel__in_a_callback_suppresses_the_other_calls_of_a_closed_link,
          deadline__fails_the_call_and_drops_the_late_response,
          limit__counts_cancelled_calls_until_their_responses,
          response__of_another_type_fails_the_call, node_free__fails_the_pending_calls,
          table__keeps_the_links_of_released_messages)
