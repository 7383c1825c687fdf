/* What a broker takes from the links to others: each message comes from who said hello there (rule
 * 1.4), and what counts as a sign that it still leads (3.7). */
#include <string.h>

#include "broker/node/peer/frame.h"
#include "proto/base/log.h"
#include "replication/log/impl.h"
#include "tests/unit/node/scenario.h"
#include "broker/node/partition/inspect.h"
#include "broker/node/peer/private.h"
#include "broker/node/peer/rpc.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/private.h"

static struct node *controller(struct scenario *s)
{
    int32_t index = sim_cluster_controller(s->cluster);
    ck_assert_int_ge(index, 0);
    return sim_cluster_node(s->cluster, (uint32_t)index);
}

/* The two brokers that are not the controller: who sends, and in whose name. */
static void pick(struct scenario *s, int32_t *ret_sender, int32_t *ret_other)
{
    int32_t id = sim_cluster_controller(s->cluster) + 1;
    *ret_sender = id % 3 + 1;
    *ret_other = (id + 1) % 3 + 1;
}

/* Brokers send their own messages over the link they have dialled or the one they accepted. */
static struct node_link *link_from(struct scenario *s, int32_t sender)
{
    struct node_peer *p = node_peer_find(controller(s), sender);
    ck_assert_ptr_nonnull(p);
    return p->accepted[NODE_CONTROL];
}

static struct node_link *open_link_from(struct scenario *s, int32_t sender)
{
    for (int i = 0; i < 200 && link_from(s, sender) == NULL; i++)
        scenario_run_for(s, 20);
    ck_assert_ptr_nonnull(link_from(s, sender));
    return link_from(s, sender);
}

struct letter {
    Kvorum__PeerMessage m;
    Kvorum__RegisterRequest reg;
    Kvorum__HeartbeatRequest beat;
    Kvorum__AlterPartitionRequest alter;
    Kvorum__ElectionRequest election;
    Kvorum__ProducerIdsRequest ids;
};

static void letter_init(struct letter *t, struct node *as, int kind, uint64_t epoch)
{
    kvorum__peer_message__init(&t->m);
    kvorum__register_request__init(&t->reg);
    kvorum__heartbeat_request__init(&t->beat);
    kvorum__alter_partition_request__init(&t->alter);
    kvorum__election_request__init(&t->election);
    kvorum__producer_ids_request__init(&t->ids);
    t->reg.node_id = t->beat.node_id = t->alter.node_id = node_id(as);
    t->election.node_id = t->ids.node_id = node_id(as);
    t->reg.incarnation = t->beat.incarnation = as->incarnation;
    t->beat.broker_epoch = t->alter.broker_epoch = t->election.broker_epoch = epoch;
    t->ids.broker_epoch = epoch;
    t->beat.want_stop = 1; /* what would be seen */
    t->reg.cluster_id = as->cluster_id;
    t->reg.directory_id.data = as->directory_id.bytes;
    t->reg.directory_id.len = sizeof(as->directory_id.bytes);
    t->m.body_case = (Kvorum__PeerMessage__BodyCase)kind;
    switch (kind) {
    case KVORUM__PEER_MESSAGE__BODY_REGISTER_REQUEST:
        t->m.register_request = &t->reg;
        break;
    case KVORUM__PEER_MESSAGE__BODY_HEARTBEAT_REQUEST:
        t->m.heartbeat_request = &t->beat;
        break;
    case KVORUM__PEER_MESSAGE__BODY_ALTER_PARTITION_REQUEST:
        t->m.alter_partition_request = &t->alter;
        break;
    case KVORUM__PEER_MESSAGE__BODY_ELECTION_REQUEST:
        t->m.election_request = &t->election;
        break;
    default:
        t->m.producer_ids_request = &t->ids;
        break;
    }
}

static void dispatch(struct scenario *s, struct node_link *l, const Kvorum__PeerMessage *m)
{
    struct node_message msg = {
        .link = l,
        .peer = node_peer_find(controller(s), l->peer_id),
        .m = m,
        .request_id = 1,
        .reply = {.peer_id = l->peer_id, .link_serial = l->serial, .request_id = 1},
    };
    node_message_dispatch(controller(s), &msg);
}

static void deliver(struct scenario *s, struct node_link *l, const Kvorum__PeerMessage *m)
{
    dispatch(s, l, m);
    scenario_run_for(s, 300);
}

static const int kinds[] = {
    KVORUM__PEER_MESSAGE__BODY_REGISTER_REQUEST,
    KVORUM__PEER_MESSAGE__BODY_HEARTBEAT_REQUEST,
    KVORUM__PEER_MESSAGE__BODY_ALTER_PARTITION_REQUEST,
    KVORUM__PEER_MESSAGE__BODY_ELECTION_REQUEST,
    KVORUM__PEER_MESSAGE__BODY_PRODUCER_IDS_REQUEST,
};

START_TEST(message__in_anothers_name_ends_the_link)
{
    struct scenario s;
    int32_t sender = -1;
    int32_t other = -1;
    struct letter t;
    scenario_start(&s, 31);
    pick(&s, &sender, &other);
    struct node *as = sim_cluster_node(s.cluster, (uint32_t)other - 1);
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        struct node_link *l = open_link_from(&s, sender);
        uint64_t serial = l->serial;
        letter_init(&t, as, kinds[i], as->broker_epoch);
        deliver(&s, l, &t.m);
        l = open_link_from(&s, sender);
        ck_assert_msg(l->serial != serial, "body %d was taken in another's name", kinds[i]);
        ck_assert(!meta_image_broker(controller(&s)->image, other)->stopping);
    }
    scenario_end(&s);
}
END_TEST

/* An earlier life of the same broker is another one. */
START_TEST(message__of_another_life_ends_the_link)
{
    struct scenario s;
    int32_t sender = -1;
    int32_t other = -1;
    struct letter t;
    scenario_start(&s, 32);
    pick(&s, &sender, &other);
    struct node *as = sim_cluster_node(s.cluster, (uint32_t)sender - 1);
    for (size_t i = 0; i < 2; i++) {
        struct node_link *l = open_link_from(&s, sender);
        uint64_t serial = l->serial;
        letter_init(&t, as, kinds[i], as->broker_epoch);
        t.reg.incarnation ^= 2;
        t.beat.incarnation ^= 2;
        deliver(&s, l, &t.m);
        ck_assert(open_link_from(&s, sender)->serial != serial);
    }
    scenario_end(&s);
}
END_TEST

static const struct meta_partition *orders_of(struct scenario *s)
{
    return meta_topic_partition(meta_image_topic(controller(s)->image, "orders"), 0);
}

static bool isr_shrunk(struct scenario *s)
{
    return orders_of(s)->isr_count == 2;
}

/* A leader proposed a replica, lost the link, proposed it again on another and was refused; it went
 * on without it. Then the first request arrived (3.3). */
START_TEST(proposal__that_was_overtaken_is_void)
{
    struct scenario s;
    struct letter t;
    struct kb_uuid id;
    int32_t isr[3] = {1, 2, 3};
    uint64_t epochs[3];
    Kvorum__AlterPartitionRequest__Item item = KVORUM__ALTER_PARTITION_REQUEST__ITEM__INIT;
    Kvorum__AlterPartitionRequest__Item *items = &item;
    scenario_start(&s, 36);
    /* The proposal must travel on a link, and the seed decides who leads. */
    for (uint64_t seed = 37; scenario_leader(&s) == sim_cluster_controller(s.cluster) + 1; seed++) {
        ck_assert_uint_lt(seed, 60);
        scenario_end(&s);
        scenario_start(&s, seed);
    }
    int32_t leader = scenario_leader(&s);
    int32_t next = 6 - leader - (sim_cluster_controller(s.cluster) + 1);
    /* This starts a new poll, through which the follower still gets the next record. */
    ck_assert_int_eq(scenario_produce(&s, "u"), 0);
    sim_net_cut(sim_cluster_host(s.cluster, (uint32_t)next - 1),
                sim_cluster_host(s.cluster, (uint32_t)leader - 1));
    (void)scenario_produce(&s, "v");
    scenario_until(&s, isr_shrunk, 30000, "the leader goes on without it");
    struct node *as = sim_cluster_node(s.cluster, (uint32_t)leader - 1);
    const struct meta_partition *p = orders_of(&s);
    id = p->topic->id;
    for (int i = 0; i < 3; i++)
        epochs[i] = meta_image_broker(controller(&s)->image, isr[i])->epoch;
    item.topic_id.data = id.bytes;
    item.topic_id.len = sizeof(id.bytes);
    item.leader_epoch = p->leader_epoch;
    item.partition_epoch = p->partition_epoch;
    item.isr = isr;
    item.isr_broker_epochs = epochs;
    item.n_isr = item.n_isr_broker_epochs = 3;
    letter_init(&t, as, KVORUM__PEER_MESSAGE__BODY_ALTER_PARTITION_REQUEST, as->broker_epoch);
    t.alter.items = &items;
    t.alter.n_items = 1;
    t.alter.term = node_quorum_term(controller(&s));
    t.alter.has_number = 1;
    /* The follower withdraws its report of the broken link, which would keep it out (4.14). */
    struct letter beat;
    struct node *follower = sim_cluster_node(s.cluster, (uint32_t)next - 1);
    letter_init(&beat, follower, KVORUM__PEER_MESSAGE__BODY_HEARTBEAT_REQUEST,
                follower->broker_epoch);
    beat.beat.want_stop = 0;
    int32_t partition_epoch = p->partition_epoch;
    t.alter.n_items = 0; /* stands for the proposal that was refused */
    t.alter.number = 1000;
    deliver(&s, open_link_from(&s, leader), &t.m);
    t.alter.n_items = 1;
    t.alter.number--;
    dispatch(&s, open_link_from(&s, next), &beat.m);
    deliver(&s, open_link_from(&s, leader), &t.m);
    ck_assert_int_eq(orders_of(&s)->partition_epoch, partition_epoch);
    t.alter.number = UINT64_MAX; /* nothing else was wrong with it */
    dispatch(&s, open_link_from(&s, next), &beat.m);
    deliver(&s, open_link_from(&s, leader), &t.m);
    ck_assert_int_gt(orders_of(&s)->partition_epoch, partition_epoch);
    scenario_end(&s);
}
END_TEST

/* 3.7: what a fenced broker hears is no word that it still leads. */
START_TEST(heartbeat__of_a_fenced_broker_proves_nothing)
{
    struct scenario s;
    scenario_start(&s, 33);
    uint32_t i = (uint32_t)(sim_cluster_controller(s.cluster) + 1) % 3;
    sim_cluster_kill(s.cluster, i, false);
    scenario_run_for(&s, 1000);
    struct sim_disk_settings *disk =
        sim_disk_settings(sim_host_disk(sim_cluster_host(s.cluster, i)));
    struct sim_disk_settings usual = *disk;
    const struct meta_image *image = controller(&s)->image;
    uint64_t old_epoch = meta_image_broker(image, (int32_t)i + 1)->epoch;
    disk->sync_us_min = disk->sync_us_max = 20000;
    sim_cluster_start(s.cluster, i);
    struct node *n = sim_cluster_node(s.cluster, i);
    for (int ms = 0; meta_image_broker(image, (int32_t)i + 1)->epoch == old_epoch; ms++) {
        ck_assert_int_lt(ms, 20000);
        scenario_run_for(&s, 1);
    }
    /* Registered, and the record is being synced here. Its broker epoch takes long to be on disk,
     * and until then it stays fenced (8.4). */
    scenario_run_for(&s, 25);
    disk->sync_us_min = disk->sync_us_max = 2000000;
    scenario_run_for(&s, 100);
    ck_assert_uint_gt(n->broker_epoch, old_epoch);
    *disk = usual;
    scenario_run_for(&s, 1500);
    ck_assert(n->fenced);
    ck_assert_uint_eq(n->heartbeat_ms, 0);
    scenario_until(&s, scenario_all_running, 20000, "the broker runs");
    scenario_run_for(&s, 1000);
    ck_assert_uint_gt(n->heartbeat_ms, 0);
    scenario_end(&s);
}
END_TEST

/* ---- what a follower says on its data link ---- */

static struct node_partition *led_orders(struct scenario *s, struct node **ret_follower)
{
    int32_t leader = scenario_leader(s);
    ck_assert_int_gt(leader, 0);
    struct node *n = sim_cluster_node(s->cluster, (uint32_t)leader - 1);
    *ret_follower = sim_cluster_node(s->cluster, (uint32_t)leader % 3);
    return node_partition_find(n, &meta_image_topic(n->image, "orders")->id, 0);
}

static uint64_t silent_ms(struct node_partition *p, struct node *follower)
{
    struct rep_inspect i;
    node_partition_replication(p, node_now(node_partition_node(p)), &i);
    for (size_t k = 0; k < i.n_peers; k++) {
        if (i.peers[k].node_id == node_id(follower))
            return node_now(node_partition_node(p)) - i.peers[k].heard_ms;
    }
    return UINT64_MAX;
}

START_TEST(poll__still_counts_for_an_idle_partition_after_its_link_has_closed)
{
    struct scenario s;
    struct node *follower = NULL;
    scenario_start(&s, 34);
    struct node_partition *p = led_orders(&s, &follower);
    uint32_t index = (uint32_t)scenario_leader(&s) - 1;
    struct node *leader = sim_cluster_node(s.cluster, index);
    scenario_run_for(&s, (uint64_t)4 * SIM_SHORT_SESSION_MS);
    scenario_isolate(&s, index, true);
    for (int32_t id = 1; id <= 3; id++) {
        if (id != node_id(leader))
            kb_conn_close(node_peer_find(leader, id)->accepted[NODE_DATA]->conn);
    }
    scenario_run_for(&s, 100);
    ck_assert_ptr_null(node_peer_find(leader, node_id(follower))->accepted[NODE_DATA]);
    struct rep *rep = node_partition_inspect(p).rep;
    ck_assert_int_eq(rep_check_append(rep, -1, node_now(leader)), REP_APPEND_OK);
    scenario_run_for(&s, SIM_SHORT_SESSION_MS);
    ck_assert_uint_gt(silent_ms(p, follower), SIM_SHORT_SESSION_MS);
    ck_assert_int_ne(rep_check_append(rep, -1, node_now(leader)), REP_APPEND_OK);
    scenario_end(&s);
}
END_TEST

/* Polls go on for other partitions; for one it has let go, only the earlier ones count. */
START_TEST(poll__of_who_follows_no_more_is_no_sign)
{
    struct scenario s;
    struct node *follower = NULL;
    scenario_start(&s, 34);
    struct node_partition *p = led_orders(&s, &follower);
    scenario_run_for(&s, 2000);
    ck_assert_uint_le(silent_ms(p, follower), NODE_FETCH_WAIT_MS + 100);
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__FetchRequest q = KVORUM__FETCH_REQUEST__INIT;
    Kvorum__FetchPartition w = KVORUM__FETCH_PARTITION__INIT;
    Kvorum__FetchPartition *list = &w;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_FETCH_REQUEST;
    m.fetch_request = &q;
    q.partitions = &list;
    q.n_partitions = 1;
    q.has_broker_epoch = 1;
    q.broker_epoch = follower->broker_epoch;
    w.has_topic_id = 1;
    w.topic_id = kc_uuid_field(node_partition_topic_id(p));
    w.has_partition = 1;
    w.has_forget = 1;
    w.forget = 1;
    ck_assert(node_call_send(
        follower, (struct node_call){.node_id = node_id(node_partition_node(p)), .request = &m}));
    scenario_run_for(&s, 1200);
    ck_assert_uint_eq(node_replicate_polled_ms(p, node_id(follower)), 0);
    ck_assert_uint_ge(silent_ms(p, follower), 1200);
    ck_assert_uint_le(silent_ms(p, follower), 1200 + NODE_FETCH_WAIT_MS + 100);
    scenario_end(&s);
}
END_TEST

/* As after a new leader epoch that the follower could not name at once: the leader refuses the old
 * position again with each append. Those errors must not delay the follower's next request. */
START_TEST(error__repeated_by_each_append_delays_no_retry)
{
    struct scenario s;
    struct node *follower = NULL;
    struct scenario_record record = {
        .value = "v", .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = 1};
    scenario_start(&s, 34);
    struct node_partition *p = led_orders(&s, &follower);
    struct node_partition *copy = node_partition_find(follower, node_partition_topic_id(p), 0);
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__FetchRequest q = KVORUM__FETCH_REQUEST__INIT;
    Kvorum__FetchPartition stale = KVORUM__FETCH_PARTITION__INIT;
    Kvorum__FetchPartition *list = &stale;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_FETCH_REQUEST;
    m.fetch_request = &q;
    q.partitions = &list;
    q.n_partitions = 1;
    stale.has_topic_id = stale.has_partition = stale.has_leader_epoch = 1;
    stale.topic_id = kc_uuid_field(node_partition_topic_id(p));
    stale.leader_epoch = node_partition_leader_epoch(p) - 1;
    scenario_run_for(&s, 1000);
    ck_assert(node_call_send(
        follower, (struct node_call){.node_id = node_id(node_partition_node(p)), .request = &m}));
    for (int i = 0; i < 100; i++) {
        scenario_send(&s, node_id(node_partition_node(p)), &record, NULL, NULL);
        scenario_run_for(&s, 10);
    }
    ck_assert_int_eq(rep_log_end(node_partition_inspect(p).rep), 100);
    ck_assert_int_eq(rep_log_end(node_partition_inspect(copy).rep), 100);
    scenario_end(&s);
}
END_TEST

/* As when the peer refuses the first message of each link. */
START_TEST(data_link__closed_at_once_is_dialled_with_backoff)
{
    struct scenario s;
    struct node *follower = NULL;
    scenario_start(&s, 35);
    struct node *leader = node_partition_node(led_orders(&s, &follower));
    struct node_peer *dialler = node_peer_find(follower, node_id(leader));
    struct node_peer *acceptor = node_peer_find(leader, node_id(follower));
    uint64_t before = dialler->link_number[NODE_DATA];
    for (int ms = 0; ms < 2000; ms++) {
        struct node_link *l = acceptor->accepted[NODE_DATA];
        if (l != NULL && dialler->dialled[NODE_DATA] != NULL &&
            dialler->dialled[NODE_DATA]->state == NODE_LINK_OPEN)
            kb_conn_close(l->conn);
        scenario_run_for(&s, 1);
    }
    ck_assert_uint_ge(dialler->link_number[NODE_DATA] - before, 8);
    ck_assert_uint_le(dialler->link_number[NODE_DATA] - before, 15);
    ck_assert_int_eq(scenario_produce(&s, "after"), KW_NONE);
    scenario_end(&s);
}
END_TEST

static int64_t hw_of(struct scenario *s, uint32_t node)
{
    struct node *n = sim_cluster_node(s->cluster, node);
    return node_partition_high_watermark(node_partition_find_named(n, KW_STR("orders"), 0));
}

/* A leader dies when one follower has heard of its last high watermark and the other one, who leads
 * next, has not. The ISR is too small for that one's to move; what the first knows is no reason to
 * poll again and again meanwhile. */
START_TEST(poll__of_who_knows_a_higher_mark_waits)
{
    struct scenario s;
    scenario_start(&s, 36);
    /* The proposal must travel on a link, and the seed decides who leads. */
    for (uint64_t seed = 37; scenario_leader(&s) == sim_cluster_controller(s.cluster) + 1; seed++) {
        ck_assert_uint_lt(seed, 60);
        scenario_end(&s);
        scenario_start(&s, seed);
    }
    scenario_set_config(&s, "orders", "min.insync.replicas", "3");
    const struct meta_partition *p =
        meta_topic_partition(meta_image_topic(controller(&s)->image, "orders"), 0);
    uint32_t leader = (uint32_t)p->leader - 1;
    uint32_t next = (uint32_t)p->replicas[p->replicas[0] == p->leader ? 1 : 0] - 1;
    uint32_t third = 3 - leader - next;
    struct scenario_record record = {
        .value = "v", .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = -1};
    scenario_send(&s, (int32_t)leader + 1, &record, NULL, NULL);
    while (hw_of(&s, leader) == 0)
        ck_assert(sim_world_step(s.world));
    sim_net_cut(sim_cluster_host(s.cluster, leader), sim_cluster_host(s.cluster, next));
    while (hw_of(&s, third) == 0)
        ck_assert(sim_world_step(s.world));
    ck_assert_int_eq(hw_of(&s, next), 0);
    sim_cluster_kill(s.cluster, leader, true);
    for (int i = 0; !sim_cluster_leads(s.cluster, 0, (int32_t)next + 1, 1); i++) {
        ck_assert_int_lt(i, 5000);
        scenario_run_for(&s, 1);
    }
    scenario_run_for(&s, 1000);
    struct node *follows = sim_cluster_node(s.cluster, third);
    uint64_t before = follows->network->data_calls;
    scenario_run_for(&s, 2000);
    ck_assert_int_eq(hw_of(&s, next), 0);
    ck_assert_uint_le(follows->network->data_calls - before, 10);
    sim_net_heal_all(s.world);
    sim_cluster_start(s.cluster, leader);
    scenario_until(&s, scenario_whole, 30000, "whole again");
    scenario_end(&s);
}
END_TEST

/* A topic without records, led where orders-0 is. */
static struct node_partition *quiet_beside(struct scenario *s, struct node_partition *orders)
{
    char name[16];
    for (int i = 0; i < 12; i++) {
        (void)snprintf(name, sizeof(name), "quiet%d", i);
        ck_assert_int_eq(scenario_create(s, name), KW_NONE);
        scenario_run_for(s, 500);
        struct node_partition *p = node_partition_find_named(node_partition_node(orders),
                                                             kw_str_of(name), 0);
        if (node_partition_role(p) == REP_LEADER)
            return p;
    }
    ck_abort_msg("no topic has this leader");
    return NULL;
}

static struct node_link *data_link_of(struct node_partition *p, int32_t follower)
{
    return node_peer_find(node_partition_node(p), follower)->accepted[NODE_DATA];
}

static void deliver_on(struct node_link *l, Kvorum__PeerMessage *m)
{
    struct node_message msg = {
        .link = l, .peer = node_peer_find(l->node, l->peer_id), .m = m, .request_id = 1 << 30};
    node_message_dispatch(l->node, &msg);
}

/* The follower has replayed a new epoch of the same leader first. Only its earlier polls count. */
START_TEST(poll__still_counts_after_the_follower_has_named_a_newer_epoch)
{
    struct scenario s;
    struct node *follower = NULL;
    scenario_start(&s, 34);
    struct node_partition *p = led_orders(&s, &follower);
    int32_t id = node_id(follower);
    scenario_run_for(&s, (uint64_t)4 * SIM_SHORT_SESSION_MS);
    for (uint64_t polled_ms = data_link_of(p, id)->polled_ms;
         data_link_of(p, id)->polled_ms == polled_ms;)
        scenario_run_for(&s, 1);
    scenario_run_for(&s, 100);
    ck_assert_uint_eq(silent_ms(p, follower), 100);
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__FetchRequest q = KVORUM__FETCH_REQUEST__INIT;
    Kvorum__FetchPartition newer = KVORUM__FETCH_PARTITION__INIT;
    Kvorum__FetchPartition *list = &newer;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_FETCH_REQUEST;
    m.fetch_request = &q;
    q.partitions = &list;
    q.n_partitions = 1;
    newer.has_topic_id = newer.has_partition = newer.has_leader_epoch = 1;
    newer.topic_id = kc_uuid_field(node_partition_topic_id(p));
    newer.leader_epoch = node_partition_leader_epoch(p) + 1;
    deliver_on(data_link_of(p, id), &m);
    ck_assert_uint_eq(node_replicate_polled_ms(p, id), 0);
    ck_assert_uint_eq(silent_ms(p, follower), 100);
    scenario_end(&s);
}
END_TEST

/* What a follower says of a partition in which nothing happens: where it stands by an image that is
 * about to change, and, right behind it, that it has the newer one. */
static void say_both(struct node_partition *p, struct node_link *l, int32_t partition_epoch)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__FetchRequest q = KVORUM__FETCH_REQUEST__INIT;
    Kvorum__FetchPartition w = KVORUM__FETCH_PARTITION__INIT;
    Kvorum__FetchPartition *polled = &w;
    Kvorum__DurableReport r = KVORUM__DURABLE_REPORT__INIT;
    Kvorum__DurableReport__Item item = KVORUM__DURABLE_REPORT__ITEM__INIT;
    Kvorum__DurableReport__Item *reported = &item;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_FETCH_REQUEST;
    m.fetch_request = &q;
    q.partitions = &polled;
    q.n_partitions = 1;
    q.max_wait_ms = NODE_FETCH_WAIT_MS;
    q.max_bytes = NODE_FETCH_BYTES;
    w.has_topic_id = item.has_topic_id = 1;
    w.topic_id = item.topic_id = kc_uuid_field(node_partition_topic_id(p));
    w.leader_epoch = item.leader_epoch = node_partition_leader_epoch(p);
    w.last_fetched_epoch = -1;
    w.has_leader_log_start = 1;
    w.partition_epoch = partition_epoch - 1;
    deliver_on(l, &m);
    m.body_case = KVORUM__PEER_MESSAGE__BODY_DURABLE_REPORT;
    m.durable_report = &r;
    r.items = &reported;
    r.n_items = 1;
    item.partition_epoch = partition_epoch;
    deliver_on(l, &m);
}

/* A poll is judged when the reads for the one before it are in; by then the follower may have
 * spoken at a newer partition epoch, without which it may not join (4.1). It will not say so again.
 */
START_TEST(poll__judged_late_takes_back_nothing)
{
    struct scenario s;
    struct node *follower = NULL;
    struct rep_image image;
    struct rep_image_replica replicas[REP_REPLICAS_MAX];
    struct rep_effects fx;
    scenario_start(&s, 37);
    struct node_partition *orders = led_orders(&s, &follower);
    struct node_partition *quiet = quiet_beside(&s, orders);
    int32_t id = node_id(follower);
    struct sim_disk_settings *disk = sim_disk_settings(sim_host_disk(
        sim_cluster_host(s.cluster, (uint32_t)node_id(node_partition_node(orders)) - 1)));
    struct scenario_record record = {
        .value = "v", .producer_id = -1, .producer_epoch = -1, .sequence = -1, .acks = -1};
    scenario_run_for(&s, 1000);
    /* All of this happens before the follower renews its poll, which would be a third one. */
    for (uint64_t polled_ms = data_link_of(quiet, id)->polled_ms;
         data_link_of(quiet, id)->polled_ms == polled_ms;)
        scenario_run_for(&s, 1);
    disk->cold_ppm = 1000000;
    disk->read_us_min = disk->read_us_max = 200000;
    scenario_send(&s, node_id(node_partition_node(orders)), &record, NULL, NULL);
    while (node_partition_log_end(orders) == 0)
        ck_assert(sim_world_step(s.world));
    log_cache_drop(node_partition_inspect(orders).log); /* the followers' polls wait for the disk */
    scenario_run_for(&s, 100);
    ck_assert(node_image_partition(node_partition_node(quiet), node_partition_topic_id(quiet), 0,
                                   &image, replicas));
    say_both(quiet, data_link_of(quiet, id), image.partition_epoch);
    uint64_t serial = data_link_of(quiet, id)->serial;
    scenario_run_for(&s, 3000);
    ck_assert_uint_eq(data_link_of(quiet, id)->serial, serial);
    for (size_t i = 0; i < image.n_replicas; i++)
        replicas[i].in_isr = replicas[i].in_isr && replicas[i].node_id != id;
    ck_assert_int_eq(rep_apply_image(node_partition_inspect(quiet).rep, &image,
                                     node_now(node_partition_node(quiet)), &fx),
                     0);
    ck_assert_ptr_nonnull(rep_proposal(node_partition_inspect(quiet).rep));
    scenario_end(&s);
}
END_TEST

/* Brokers without a control link between them ask each other for a sign of life on the data link;
 * it neither ends the link nor says anything of partitions. */
START_TEST(ping__on_a_data_link_is_answered)
{
    struct scenario s;
    struct node *follower = NULL;
    scenario_start(&s, 35);
    struct node_partition *p = led_orders(&s, &follower);
    struct node_peer *peer = node_peer_find(follower, node_id(node_partition_node(p)));
    struct node_link *l = peer->dialled[NODE_DATA];
    uint64_t serial = l->serial;
    peer->proof_asked = ++follower->network->proof_sequence;
    peer->proof_link = serial;
    node_link_ping(l, peer->proof_asked);
    scenario_run_for(&s, 200);
    ck_assert_ptr_nonnull(peer->dialled[NODE_DATA]);
    ck_assert_uint_eq(peer->dialled[NODE_DATA]->serial, serial);
    ck_assert_uint_eq(peer->proof_heard, peer->proof_asked);
    scenario_end(&s);
}
END_TEST

static void count_bad(void *arg, enum kb_log_level level, const char *component, const char *text)
{
    int *bad = arg;
    (void)level;
    (void)component;
    *bad += strstr(text, "event=bad_message") != NULL;
}

/* A leader of the quorum is frozen while entries of its own are on their way to the log. When it
 * wakes, others have put theirs in the same places: what it owed to its peers is owed no more. */
START_TEST(leader__that_was_replaced_sends_nothing_of_its_term)
{
    int bad = 0;
    for (uint64_t seed = 61; seed < 81; seed++) {
        struct scenario s;
        scenario_start(&s, seed);
        int32_t index = sim_cluster_controller(s.cluster);
        ck_assert_int_ge(index, 0);
        struct sim_env *env = sim_cluster_env(s.cluster, (uint32_t)index);
        kb_log_set_sink(count_bad, &bad, KB_LOG_WARN);
        for (int i = 0; i < 3; i++) {
            sim_env_freeze(env);
            scenario_run_for(&s, 2500);
            sim_env_thaw(env);
            scenario_run_for(&s, 2500);
            index = sim_cluster_controller(s.cluster);
            env = sim_cluster_env(s.cluster, (uint32_t)(index >= 0 ? index : 0));
        }
        scenario_end(&s);
    }
    ck_assert_int_eq(bad, 0);
}
END_TEST

/* 11.2: all brokers move at once, and their controller.quorum.voters say where to. What the log
 * says of their addresses is old, and stays so until a majority has found each other. */
START_TEST(addresses__of_all_change_at_once)
{
    struct scenario s;
    scenario_start(&s, 71);
    for (int i = 0; i < 3; i++) { /* by elections they know what is committed, from the start on */
        uint32_t controller = (uint32_t)sim_cluster_controller(s.cluster);
        sim_cluster_kill(s.cluster, controller, false);
        scenario_run_for(&s, 3000);
        sim_cluster_start(s.cluster, controller);
        scenario_until(&s, scenario_whole, 20000, "three brokers run");
    }
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_kill(s.cluster, i, false);
    scenario_run_for(&s, 100);
    sim_cluster_move(s.cluster);
    for (uint32_t i = 0; i < 3; i++)
        sim_cluster_start(s.cluster, i);
    scenario_until(&s, scenario_whole, 20000, "they have found each other");
    scenario_end(&s);
}
END_TEST

/* A broker is gone, and another one has its address now: who dials it there is told so, and keeps
 * the link that it has to that other one. */
START_TEST(hello__for_another_node_takes_no_links_place)
{
    struct scenario s;
    int32_t gone = -1;
    int32_t other = -1;
    scenario_start(&s, 37);
    pick(&s, &gone, &other);
    struct node *n = controller(&s);
    struct node_peer *p = node_peer_find(n, other);
    struct node_peer *back = node_peer_find(sim_cluster_node(s.cluster, (uint32_t)other - 1),
                                            n->config.node_id);
    sim_cluster_kill(s.cluster, (uint32_t)gone - 1, false);
    scenario_run_for(&s, 2000);
    uint64_t serial = back->accepted[NODE_CONTROL]->serial;
    (void)node_peer_get(n, gone, p->host, p->port);
    scenario_run_for(&s, 5000);
    ck_assert_ptr_nonnull(back->accepted[NODE_CONTROL]);
    ck_assert_uint_eq(back->accepted[NODE_CONTROL]->serial, serial);
    sim_cluster_start(s.cluster, (uint32_t)gone - 1);
    scenario_until(&s, scenario_whole, 30000, "it is back");
    scenario_end(&s);
}
END_TEST

/* Chaos row 27: the frame swallowed the answers and pings behind it, and since it grew, the link
 * was not silent either. A CreateTopics that had been done was never answered. */
START_TEST(size__with_a_flipped_bit_ends_the_link)
{
    struct scenario s;
    int32_t victim = 0;
    int32_t other = 0;
    scenario_start(&s, 27);
    pick(&s, &victim, &other);
    for (int bit = 0; bit < 64; bit++) { /* of the frame's size and of the header's */
        Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
        Kvorum__Ping ping = KVORUM__PING__INIT;
        struct kb_chain chain = {0};
        struct node_link *l = open_link_from(&s, victim);
        uint64_t serial = l->serial;
        m.body_case = KVORUM__PEER_MESSAGE__BODY_PING;
        m.ping = &ping;
        node_frame_write(&chain, &m, NULL);
        chain.slices[0].block->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        kb_conn_send(l->conn, &chain);
        scenario_run_for(&s, 300);
        ck_assert_msg(open_link_from(&s, victim)->serial != serial, "bit %d", bit);
    }
    ck_assert_int_eq(scenario_create(&s, "after"), KW_NONE);
    scenario_end(&s);
}
END_TEST

UNIT_MAIN("node_links", size__with_a_flipped_bit_ends_the_link,
          message__in_anothers_name_ends_the_link, message__of_another_life_ends_the_link,
          proposal__that_was_overtaken_is_void, heartbeat__of_a_fenced_broker_proves_nothing,
          poll__of_who_follows_no_more_is_no_sign, poll__of_who_knows_a_higher_mark_waits,
          poll__judged_late_takes_back_nothing, ping__on_a_data_link_is_answered,
          leader__that_was_replaced_sends_nothing_of_its_term, addresses__of_all_change_at_once,
          hello__for_another_node_takes_no_links_place,
          poll__still_counts_for_an_idle_partition_after_its_link_has_closed,
          poll__still_counts_after_the_follower_has_named_a_newer_epoch,
          error__repeated_by_each_append_delays_no_retry,
          data_link__closed_at_once_is_dialled_with_backoff)
