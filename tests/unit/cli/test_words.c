/* What is wrong with a cluster, in sentences: partitions without a leader name the nodes to start,
 * a missing quorum says what still works. */
#include "broker/admin/report/cluster.h"
#include "tests/unit/unit.h"

enum { PARTITIONS = 24 };

/* Three nodes, as status would have gathered them. */
struct world {
    struct cli_cluster c;
    struct cli_node nodes[3];
    Kvorum__StatusResponse up;
    Kvorum__StatusResponse best;
    Kvorum__StatusPartition partitions[PARTITIONS];
    Kvorum__StatusPartition *list[PARTITIONS];
    int32_t all[3];
};

static void world_init(struct world *w, size_t partitions)
{
    memset(w, 0, sizeof(*w));
    kvorum__status_response__init(&w->up);
    kvorum__status_response__init(&w->best);
    w->up.state = kc_str("running");
    w->best.last_index = 21;
    for (int i = 0; i < 3; i++) {
        w->all[i] = i + 1;
        w->nodes[i] = (struct cli_node){
            .id = i + 1, .voter = true, .status = &w->up, .seen_age_ms = -1, .address_of = -1};
    }
    for (size_t i = 0; i < partitions; i++) {
        Kvorum__StatusPartition *p = w->list[i] = &w->partitions[i];
        kvorum__status_partition__init(p);
        p->topic = i < 8 ? (char *)(uintptr_t) "payments" : (char *)(uintptr_t) "orders";
        p->index = (int32_t)(i < 8 ? i : i - 8);
        p->leader = 1 + (int32_t)(i % 3);
        p->min_isr = 2;
        p->replicas = p->isr = w->all;
        p->n_replicas = p->n_isr = 3;
    }
    w->best.cluster_id = (char *)(uintptr_t) "MkU3OEVB";
    w->best.partitions = w->list;
    w->best.n_partitions = partitions;
    w->c = (struct cli_cluster){.nodes = w->nodes,
                                .nodes_count = 3,
                                .best = &w->best,
                                .controller_id = 3,
                                .changes = true,
                                .voters = 3,
                                .voters_up = 3,
                                .nodes_up = 3,
                                .partitions = partitions};
}

static void node_down(struct world *w, int id, int64_t age_ms)
{
    w->nodes[id - 1].status = NULL;
    w->nodes[id - 1].seen_age_ms = age_ms;
    w->c.voters_up--;
    w->c.changes = w->c.voters_up >= 2;
}

static void check(const struct world *w, size_t count, size_t at, const char *expected)
{
    json_t *list = cli_words_problems(&w->c);
    ck_assert_uint_eq(json_array_size(list), count);
    if (count > 0)
        ck_assert_str_eq(json_string_value(json_array_get(list, at)), expected);
    json_decref(list);
}

START_TEST(problems__none)
{
    struct world w;
    world_init(&w, PARTITIONS);
    check(&w, 0, 0, NULL);
}
END_TEST

START_TEST(problems__no_leader)
{
    struct world w;
    world_init(&w, PARTITIONS);
    node_down(&w, 1, 42000);
    for (size_t i = 0; i < PARTITIONS; i++)
        w.partitions[i].leader = 2 + (int32_t)(i % 2);
    int32_t one[] = {1};
    static const int lost[] = {0, 4, 7};
    for (size_t i = 0; i < 3; i++) {
        w.partitions[lost[i]].leader = -1;
        w.partitions[lost[i]].isr = one;
        w.partitions[lost[i]].n_isr = 1;
    }
    check(&w, 1, 0,
          "3 of 24 partitions have no leader: payments-0, payments-4, payments-7. All their "
          "in-sync replicas were on node 1 (down 42 s). Start node 1, or accept data loss: kvorum "
          "leader elect --unclean payments");
}
END_TEST

START_TEST(problems__the_only_replica_was_replaced)
{
    struct world w;
    world_init(&w, 1);
    w.partitions[0].leader = -1;
    w.partitions[0].n_replicas = 1;
    w.partitions[0].n_isr = 0;
    check(&w, 1, 0,
          "1 of 1 partitions has no leader: payments-0. All its in-sync replicas may have lost "
          "records, for example because a disk was replaced. To accept data loss and continue: "
          "kvorum leader elect --unclean payments");
    node_down(&w, 1, 1000);
    check(&w, 1, 0,
          "1 of 1 partitions has no leader: payments-0. All its in-sync replicas may have lost "
          "records, for example because a disk was replaced. Start node 1.");
}
END_TEST

#define NO_QUORUM                                                                                  \
    "metadata changes are stopped: only 1 of 3 controllers is up (node 3), 2 are needed. "
#define RECOVER                                                                                    \
    "Only if the other voters' disks are permanently lost, stop node 3 and run there: kvorum "     \
    "quorum "                                                                                      \
    "recover --config FILE"

static void lose_majority(struct world *w, size_t partitions)
{
    world_init(w, partitions);
    node_down(w, 1, 5000);
    node_down(w, 2, 4000);
    w->c.controller_id = -1;
}

START_TEST(problems__no_quorum)
{
    struct world w;
    lose_majority(&w, 0);
    check(&w, 1, 0, NO_QUORUM "Start node 1 or node 2. " RECOVER);
    lose_majority(&w, 2);
    check(&w, 2, 0,
          NO_QUORUM "No partition can be read or written. Start node 1 or node 2. " RECOVER);
    lose_majority(&w, 3);
    check(
        &w, 3, 0,
        NO_QUORUM
        "1 of 3 partitions can be read, and none can be written. Start node 1 or node 2. " RECOVER);
    check(&w, 3, 1,
          "2 of 3 partitions have no leader: payments-0, payments-1. They were led by nodes 1 and "
          "2 (down 5.0 s). No controller can elect new leaders.");
    check(&w, 3, 2,
          "1 of 3 partitions is below min.insync.replicas: payments-2. All writes to them fail. "
          "Start node 1 or node 2.");
    /* Its only replica is where it leads. */
    w.partitions[2].isr = w.partitions[2].replicas = &w.all[2];
    w.partitions[2].n_isr = w.partitions[2].n_replicas = 1;
    w.partitions[2].min_isr = 1;
    check(&w, 2, 0,
          NO_QUORUM "1 of 3 partitions can be read, and 1 can be written, but new producers may "
                    "get no producer id. Start node 1 or node 2. " RECOVER);
    w.up.disk_full = true;
    check(
        &w, 3, 1,
        NO_QUORUM
        "1 of 3 partitions can be read, and none can be written. Start node 1 or node 2. " RECOVER);
}
END_TEST

START_TEST(problems__empty_replacements_serve_nothing)
{
    Kvorum__StatusResponse empty = KVORUM__STATUS_RESPONSE__INIT;
    struct world w;
    lose_majority(&w, 3);
    empty.state = kc_str("joining");
    empty.role = kc_str("observer");
    w.nodes[0].status = w.nodes[1].status = &empty;
    check(&w, 3, 0,
          NO_QUORUM "1 of 3 partitions can be read, and none can be written. The data directory "
                    "has changed on nodes "
                    "1 and 2, and only the original directory can vote. " RECOVER);
}
END_TEST

START_TEST(problems__name_the_users_topics_first)
{
    struct world w;
    lose_majority(&w, PARTITIONS);
    for (size_t i = 0; i < PARTITIONS; i++) {
        w.partitions[i].leader = 1;
        if (i < PARTITIONS - 2)
            w.partitions[i].topic = kc_str("__consumer_offsets");
    }
    check(&w, 2, 1,
          "24 of 24 partitions have no leader: orders-14, orders-15, __consumer_offsets-0, "
          "__consumer_offsets-1, __consumer_offsets-2 and 19 more. They were led by node 1 (down "
          "5.0 s). No controller can elect new leaders.");
}
END_TEST

/* Node 1 leads the partition, and node 2 is the only coordinator. */
START_TEST(hanging__needs_every_coordinator_and_a_second_look)
{
    Kvorum__StatusTransaction open = KVORUM__STATUS_TRANSACTION__INIT;
    Kvorum__StatusTransaction *list[] = {&open};
    Kvorum__StatusTransactions leader = KVORUM__STATUS_TRANSACTIONS__INIT;
    Kvorum__StatusTransactions coordinator = KVORUM__STATUS_TRANSACTIONS__INIT;
    struct cli_cluster later = {0};
    struct world w;
    world_init(&w, 0);
    Kvorum__StatusResponse first = w.up, second = w.up;
    w.nodes[0].status = &first;
    w.nodes[1].status = &second;
    first.transactions = w.best.transactions = &leader;
    second.transactions = &coordinator;
    open.topic = kc_str("orders");
    leader.old = list;
    leader.n_old = leader.coordinators_total = 1;
    cli_hanging_suspect(&w.c); /* the coordinator is still loading */
    ck_assert_uint_eq(w.c.hanging_count, 0);
    coordinator.coordinators = 1;
    coordinator.unfinished_producer_ids = &open.producer_id;
    coordinator.n_unfinished_producer_ids = 1;
    cli_hanging_suspect(&w.c);
    ck_assert_uint_eq(w.c.hanging_count, 0);
    coordinator.n_unfinished_producer_ids = 0;
    cli_hanging_suspect(&w.c);
    ck_assert_uint_eq(w.c.hanging_count, 1);
    cli_hanging_confirm(&w.c, &later); /* it had just ended */
    ck_assert_uint_eq(w.c.hanging_count, 0);
    (void)kb_free(w.c.hanging);
}
END_TEST

START_TEST(problems__an_election_is_under_way)
{
    struct world w;
    world_init(&w, 0);
    w.c.controller_id = -1;
    w.c.changes = false;
    json_t *list = cli_words_problems(&w.c);
    ck_assert_ptr_nonnull(
        strstr(json_string_value(json_array_get(list, 0)), "no controller is elected"));
    json_decref(list);
}
END_TEST

UNIT_MAIN("cli_words", problems__none, problems__no_leader, problems__the_only_replica_was_replaced,
          problems__no_quorum, problems__empty_replacements_serve_nothing,
          problems__name_the_users_topics_first, hanging__needs_every_coordinator_and_a_second_look,
          problems__an_election_is_under_way)
