/* Transactions on whole brokers. The coordinator and the partition's leader are not voters, so only
 * data links connect them. */
#include "broker/api/txn/txn_status.h"
#include "broker/node/base/notices.h"
#include "broker/node/base/shares.h"
#include "broker/node/partition/producers.h"
#include "tests/sim/sim_net.h"
#include "tests/unit/transactions/producer.h"

enum { COORDINATOR = 4, LEADER = 5, SETTLE_MS = 500 };

static void create_topic(struct producer *p, const char *name, int32_t leader, int32_t replicas)
{
    int32_t ids[] = {leader, 2, 3};
    struct kw_create_topics_request_assignment assignment = {.broker_ids = ids,
                                                             .broker_ids_count = replicas};
    struct kw_create_topics_request_topic topic = {.name = kw_str_of(name),
                                                   .num_partitions = -1,
                                                   .replication_factor = -1,
                                                   .assignments = &assignment,
                                                   .assignments_count = 1};
    struct kw_create_topics_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 5000};
    const struct kw_create_topics_response *r = producer_call(p, 1, KW_API_CREATE_TOPICS, 4, &rq);
    ck_assert_int_eq(r->topics->error_code, KW_NONE);
    fleet_run_for(SETTLE_MS);
}

static void delete_topic(struct producer *p, struct kw_str name)
{
    struct kw_delete_topics_request rq = {
        .topic_names = &name, .topic_names_count = 1, .timeout_ms = 5000};
    const struct kw_delete_topics_response *r = producer_call(p, 1, KW_API_DELETE_TOPICS, 3, &rq);
    ck_assert_int_eq(r->responses->error_code, KW_NONE);
}

static struct producer begin(bool v2, int32_t replicas)
{
    fleet_begin(1);
    fleet[COORDINATOR].broker_only = fleet[LEADER].broker_only = true;
    fleet_start("12345");
    fleet_expect_cluster("12345");
    fleet_run_for(SETTLE_MS);
    struct producer p = producer_new(v2);
    create_topic(&p, NODE_TRANSACTIONS_TOPIC, COORDINATOR, 3);
    create_topic(&p, ORDERS, LEADER, replicas);
    ck_assert_int_eq(producer_init(&p), KW_NONE);
    return p;
}

static void end(void)
{
    producers_free();
    fleet_end();
}

static void write_one(struct producer *p)
{
    if (!p->v2)
        ck_assert_int_eq(producer_add(p, ORDERS), KW_NONE);
    ck_assert_int_eq(producer_write(p), KW_NONE);
}

static struct node_partition *orders(void)
{
    return node_partition_find_named(fleet_node(leader_of(ORDERS)), KW_STR(ORDERS), 0);
}

/* The end of the log, markers included; -1 while a transaction is open. */
static int64_t stable_end(void)
{
    fleet_run_for(SETTLE_MS);
    int64_t offset = node_partition_log_end(orders());
    return node_partition_last_stable(orders()) == offset ? offset : -1;
}

static const struct kw_describe_transactions_response_transaction_state *
describe(struct producer *p, int32_t broker, struct kw_str id)
{
    struct kw_describe_transactions_request rq = {.transactional_ids = &id,
                                                  .transactional_ids_count = 1};
    const struct kw_describe_transactions_response *r =
        producer_call(p, broker, KW_API_DESCRIBE_TRANSACTIONS, 0, &rq);
    return r->transaction_states;
}

static bool is_in_state(struct producer *p, const char *state)
{
    return kw_str_is(describe(p, leader_of(NODE_TRANSACTIONS_TOPIC), APP)->transaction_state,
                     state);
}

static int abort_as_admin(struct producer *p, int32_t coordinator_epoch)
{
    int32_t index = 0;
    struct kw_write_txn_markers_request_topic topic = {
        .name = KW_STR(ORDERS), .partition_indexes = &index, .partition_indexes_count = 1};
    struct kw_write_txn_markers_request_marker marker = {.producer_id = p->identity.id,
                                                         .producer_epoch = p->identity.epoch,
                                                         .topics = &topic,
                                                         .topics_count = 1,
                                                         .coordinator_epoch = coordinator_epoch};
    struct kw_write_txn_markers_request rq = {.markers = &marker, .markers_count = 1};
    const struct kw_write_txn_markers_response *r = producer_call(p, leader_of(ORDERS),
                                                                  KW_API_WRITE_TXN_MARKERS, 1, &rq);
    return r->markers->topics->partitions->error_code;
}

static bool status_names(int node, const char *id_or_topic)
{
    struct node_request rq = {.node = fleet_node(node)};
    Kvorum__StatusResponse status = KVORUM__STATUS_RESPONSE__INIT;
    bool found = false;
    kb_arena_init(&rq.arena, 1 << 20);
    ck_assert(api_status_transactions(&rq, &status));
    for (size_t i = 0; i < status.n_overdue_transactions; i++) {
        const Kvorum__StatusTransaction *t = status.overdue_transactions[i];
        found |= kw_str_is(t->topic != NULL ? kw_str_of(t->topic)
                                            : kw_str_of_view(kc_view(&t->transactional_id)),
                           id_or_topic);
    }
    kb_arena_release(&rq.arena);
    return found;
}

START_TEST(transactions__follow_each_other_without_a_retry)
{
    for (int v2 = 0; v2 < 2; v2++) {
        struct producer p = begin(v2, 3);
        for (int round = 0; round < 4; round++) {
            struct write writes[3];
            ck_assert(v2 || producer_add(&p, ORDERS) == KW_NONE);
            for (int i = 0; i < 3; i++)
                producer_send(&p, &writes[i]);
            for (int i = 0; i < 3; i++) {
                ck_assert_int_eq(write_wait(&writes[i]), KW_NONE);
                ck_assert_int_eq(writes[i].offset, round * 4 + i);
            }
            ck_assert_int_eq(producer_end(&p, round % 2 == 1), KW_NONE);
        }
        ck_assert_int_eq(stable_end(), 16);
        ck_assert(is_in_state(&p, "CompleteCommit"));
        end();
    }
}
END_TEST

START_TEST(bad_input__appends_nothing)
{
    struct producer p = begin(false, 3);
    ck_assert_int_eq(producer_write(&p), KW_INVALID_TXN_STATE);
    ck_assert_int_eq(producer_add(&p, "missing"), KW_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(producer_add(&p, NODE_TRANSACTIONS_TOPIC), KW_TOPIC_AUTHORIZATION_FAILED);
    ck_assert_int_eq(producer_end(&p, true), KW_INVALID_TXN_STATE);
    p.timeout_ms = 900001;
    ck_assert_int_eq(producer_init(&p), KW_INVALID_TRANSACTION_TIMEOUT);
    ck_assert(fleet_logged("key=transaction.max.timeout.ms"));
    p.identity.epoch++;
    ck_assert_int_eq(producer_write(&p), KW_INVALID_PRODUCER_EPOCH);
    p.identity.id++;
    ck_assert_int_eq(producer_write(&p), KW_INVALID_PRODUCER_ID_MAPPING);
    ck_assert_int_eq(stable_end(), 0);
    end();
}
END_TEST

START_TEST(init__aborts_and_fences_a_zombie)
{
    for (int v2 = 0; v2 < 2; v2++) {
        int fenced = v2 ? KW_PRODUCER_FENCED : KW_INVALID_PRODUCER_EPOCH;
        struct producer zombie = begin(v2, 3);
        struct producer p = producer_new(v2);
        write_one(&zombie);
        ck_assert_int_eq(producer_init(&p), KW_NONE);
        ck_assert_int_eq(node_partition_last_stable(orders()), 2);
        ck_assert_int_eq(producer_write(&zombie), KW_INVALID_PRODUCER_EPOCH);
        ck_assert_int_eq(producer_end(&zombie, true), fenced);
        ck_assert_int_eq(producer_init(&zombie), fenced);
        write_one(&p);
        end();
    }
}
END_TEST

START_TEST(late_end__does_not_end_the_next_transaction)
{
    struct producer old = begin(false, 3);
    struct producer p = producer_new(false);
    p.identity = old.identity;
    write_one(&p);
    sim_client_set_timeout(old.client, 50); /* the old producer gives up its connection */
    ck_assert_int_eq(producer_end(&old, false), CLOSED);
    fleet_run_for(1000);
    ck_assert(is_in_state(&p, "Ongoing"));
    end();
}
END_TEST

START_TEST(verification__is_repeated_after_a_marker)
{
    struct producer p = begin(false, 3);
    struct producer other = producer_new(false);
    struct write w;
    other.identity = p.identity;
    ck_assert_int_eq(producer_add(&p, ORDERS), KW_NONE);
    sim_net_clog(fleet[COORDINATOR].solo.host, fleet[LEADER].solo.host, 800000);
    producer_send(&p, &w);
    fleet_run_for(100); /* "ongoing" is on its way */
    ck_assert_int_eq(producer_end(&p, false), KW_NONE);
    ck_assert_int_eq(abort_as_admin(&other, 0), KW_NONE);
    ck_assert_int_eq(write_wait(&w), KW_INVALID_TXN_STATE);
    ck_assert_int_eq(stable_end(), 2);
    end();
}
END_TEST

START_TEST(verification__by_a_deposed_coordinator_does_not_count)
{
    struct producer p = begin(false, 3);
    ck_assert_int_eq(producer_add(&p, ORDERS), KW_NONE);
    ck_assert_int_eq(abort_as_admin(&p, 7), KW_NONE);
    ck_assert_int_eq(producer_write(&p), KW_NOT_ENOUGH_REPLICAS);
    ck_assert_int_eq(abort_as_admin(&p, 6), KW_TRANSACTION_COORDINATOR_FENCED);
    ck_assert_int_eq(stable_end(), 1);
    end();
}
END_TEST

START_TEST(verification__that_failed_is_not_overtaken_after_an_abort)
{
    struct producer p = begin(false, 1);
    write_one(&p);
    ck_assert_int_eq(producer_end(&p, false), KW_NONE);
    ck_assert_int_eq(producer_add(&p, ORDERS), KW_NONE);
    sim_net_cut(fleet[LEADER].solo.host, fleet[COORDINATOR].solo.host);
    ck_assert_int_eq(producer_write(&p), KW_NOT_ENOUGH_REPLICAS);
    sim_net_heal_all(fleet[1].solo.world);
    fleet_run_for(3000);
    ck_assert_int_eq(producer_write(&p), KW_NOT_ENOUGH_REPLICAS);
    p.sequence -= 2;
    ck_assert_int_eq(producer_write(&p), KW_NONE);
    ck_assert_int_eq(producer_write(&p), KW_NONE);
    end();
}
END_TEST

START_TEST(commit__survives_the_coordinator_and_the_leader)
{
    struct producer p = begin(true, 3);
    struct write w;
    write_one(&p);
    sim_net_cut(fleet[COORDINATOR].solo.host, fleet[LEADER].solo.host);
    ck_assert_int_eq(producer_end(&p, true), KW_NONE);
    producer_send(&p, &w); /* waits at both brokers when they die */
    ck_assert_int_eq(stable_end(), -1);
    fleet_kill("45");
    ck_assert_int_eq(write_wait(&w), CLOSED);
    fleet_run_for(5000);
    ck_assert_int_eq(stable_end(), 2);
    ck_assert(is_in_state(&p, "CompleteCommit"));
    p.sequence = 0;
    write_one(&p); /* one broker has both roles now */
    end();
}
END_TEST

START_TEST(timeout__aborts_and_status_names_a_delay)
{
    struct producer p = begin(true, 1);
    p.timeout_ms = 1000;
    ck_assert_int_eq(producer_init(&p), KW_NONE);
    write_one(&p);
    fleet_kill("5");
    ck_assert(!status_names(COORDINATOR, "app"));
    fleet_run_for(12000);
    ck_assert(status_names(COORDINATOR, "app"));
    ck_assert(fleet_logged("event=marker_delayed transactional_id=\"app\" tp=orders-0"));
    ck_assert_int_eq(producer_end(&p, false), KW_CONCURRENT_TRANSACTIONS);
    fleet_start("5");
    fleet_run_for(5000);
    ck_assert_int_eq(stable_end(), 2);
    ck_assert(!status_names(COORDINATOR, "app"));
    ck_assert_int_eq(producer_end(&p, false), KW_NONE);
    write_one(&p);
    end();
}
END_TEST

START_TEST(hanging_transaction__is_named_and_can_be_aborted)
{
    struct producer p = begin(false, 3);
    write_one(&p);
    delete_topic(&p, KW_STR(NODE_TRANSACTIONS_TOPIC));
    fleet_node(LEADER)->config.transaction_timeout_max_ms = 3000;
    fleet_run_for(6000);
    ck_assert(!status_names(LEADER, ORDERS));
    fleet_run_for(3000);
    ck_assert(status_names(LEADER, ORDERS));
    ck_assert_int_eq(abort_as_admin(&p, 0), KW_NONE);
    ck_assert(!status_names(LEADER, ORDERS));
    ck_assert_int_eq(stable_end(), 2);
    end();
}
END_TEST

START_TEST(commit__skips_a_deleted_topic_and_marks_the_offsets)
{
    struct producer p = begin(false, 3);
    struct kw_add_offsets_to_txn_request rq = {
        .transactional_id = APP, .producer_id = p.identity.id, .group_id = KW_STR("g")};
    const struct kw_add_offsets_to_txn_response *r =
        producer_call(&p, COORDINATOR, KW_API_ADD_OFFSETS_TO_TXN, 3, &rq);
    ck_assert_int_eq(r->error_code, KW_NONE);
    write_one(&p);
    delete_topic(&p, KW_STR(ORDERS));
    ck_assert_int_eq(producer_end(&p, true), KW_NONE);
    struct node *n = fleet_node(leader_of(NODE_OFFSETS_TOPIC));
    ck_assert_int_eq(
        node_partition_high_watermark(node_partition_find_named(n, KW_STR(NODE_OFFSETS_TOPIC), 0)),
        1);
    ck_assert(is_in_state(&p, "CompleteCommit"));
    end();
}
END_TEST

START_TEST(add_partitions__takes_several_transactions)
{
    struct producer p = begin(false, 3);
    int32_t indexes[] = {0, 9};
    struct kw_add_partitions_to_txn_request_topic good = {KW_STR(ORDERS), indexes, 1};
    struct kw_add_partitions_to_txn_request_topic bad = {KW_STR(ORDERS), indexes, 2};
    struct kw_add_partitions_to_txn_request_transaction list[4];
    const int expected[] = {KW_OPERATION_NOT_ATTEMPTED, KW_TRANSACTION_ABORTABLE, KW_NONE, KW_NONE};
    for (int i = 0; i < 4; i++)
        list[i] =
            (struct kw_add_partitions_to_txn_request_transaction){.transactional_id = APP,
                                                                  .producer_id = p.identity.id,
                                                                  .verify_only = i % 2 == 1,
                                                                  .topics = i == 0 ? &bad : &good,
                                                                  .topics_count = 1};
    struct kw_add_partitions_to_txn_request rq = {.transactions = list, .transactions_count = 4};
    const struct kw_add_partitions_to_txn_response *r =
        producer_call(&p, COORDINATOR, KW_API_ADD_PARTITIONS_TO_TXN, 5, &rq);
    for (int i = 0; i < 4; i++)
        ck_assert_int_eq(
            r->results_by_transaction[i].topic_results->results_by_partition->partition_error_code,
            expected[i]);
    end();
}
END_TEST

/* The number of transactions, or the negated error. */
static int count_listed(struct producer *p, struct kw_list_transactions_request rq)
{
    const struct kw_list_transactions_response *r = producer_call(p, COORDINATOR,
                                                                  KW_API_LIST_TRANSACTIONS, 2, &rq);
    ck_assert_int_eq(r->unknown_state_filters_count, rq.state_filters_count > 0);
    return r->error_code != KW_NONE ? -r->error_code : r->transaction_states_count;
}

START_TEST(listings__apply_their_filters)
{
    struct producer p = begin(true, 3);
    struct kw_str states[] = {KW_STR("Empty"), KW_STR("Nonsense"), KW_STR("Ongoing")};
    int64_t ids[] = {p.identity.id + 2, p.identity.id + 1, p.identity.id};
    const struct {
        struct kw_list_transactions_request request;
        int count;
    } cases[] = {
        {{.duration_filter = -1}, 1},
        {{.duration_filter = 60000}, 0},
        {{.state_filters = states, .state_filters_count = 2}, 0},
        {{.state_filters = states, .state_filters_count = 3}, 1},
        {{.producer_id_filters = ids, .producer_id_filters_count = 2}, 0},
        {{.producer_id_filters = ids, .producer_id_filters_count = 3}, 1},
        {{.transactional_id_pattern = KW_STR("ap")}, 0},
        {{.transactional_id_pattern = KW_STR("ap+")}, 1},
        {{.transactional_id_pattern = KW_STR("(")}, -KW_INVALID_REGULAR_EXPRESSION},
    };
    write_one(&p);
    fleet_run_for(SETTLE_MS);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        ck_assert_msg(count_listed(&p, cases[i].request) == cases[i].count, "case %zu", i);
    ck_assert(kw_str_is(describe(&p, COORDINATOR, APP)->topics->topic, ORDERS));
    ck_assert_int_eq(describe(&p, LEADER, APP)->error_code, KW_NOT_COORDINATOR);
    ck_assert_int_eq(describe(&p, COORDINATOR, KW_STR("x"))->error_code,
                     KW_TRANSACTIONAL_ID_NOT_FOUND);
    end();
}
END_TEST

START_TEST(expiry__does_not_wait_for_the_interval_of_offsets)
{
    struct producer p = begin(false, 3);
    for (int32_t id = 1; id <= 5; id++) {
        struct node_config *c = &fleet_node(id)->config;
        c->offsets_retention_check_ms = 600000;
        c->transactional_id_expiration_ms = 5000;
        c->transactional_id_check_ms = 500;
    }
    delete_topic(&p, KW_STR(NODE_TRANSACTIONS_TOPIC)); /* a new shard reads the settings */
    create_topic(&p, NODE_TRANSACTIONS_TOPIC, COORDINATOR, 3);
    p.identity = TXN_NO_PRODUCER;
    ck_assert_int_eq(producer_init(&p), KW_NONE);
    fleet_run_for(4000);
    ck_assert_int_eq(describe(&p, COORDINATOR, APP)->error_code, KW_NONE);
    fleet_run_for(2000);
    ck_assert_int_eq(describe(&p, COORDINATOR, APP)->error_code, KW_TRANSACTIONAL_ID_NOT_FOUND);
    end();
}
END_TEST

static bool warns_of_aborted(const struct node *n)
{
    const struct node_notice *notice = n->notices;
    while (notice != NULL && strcmp(notice->key, "aborted_transactions") != 0)
        notice = notice->next;
    return notice != NULL;
}

START_TEST(aborted_transactions__are_counted_and_reported)
{
    enum { ABORTS = 100 };
    struct producer p = begin(true, 3);
    struct node *leader = fleet_node(LEADER);
    ck_assert_uint_eq(node_producers_stats(leader)->aborted_bytes, 0);
    for (int i = 0; i < ABORTS; i++) {
        ck_assert_int_eq(producer_write(&p), KW_NONE);
        ck_assert_int_eq(producer_end(&p, false), KW_NONE);
        fleet_run_for(100);
    }
    fleet_run_for(2000);
    uint64_t bytes = node_producers_stats(leader)->aborted_bytes;
    ck_assert_uint_ge(bytes, ABORTS * sizeof(struct log_aborted_txn));
    ck_assert_uint_le(bytes, ABORTS * sizeof(struct log_aborted_txn) * 2);
    ck_assert(!warns_of_aborted(leader));
    /* The aborted transactions now take over a tenth. */
    leader->config.memory_max_bytes = bytes * 9;
    fleet_run_for(2000);
    ck_assert(warns_of_aborted(leader));
    end();
}
END_TEST

START_TEST(memory_shares__always_add_up)
{
    const struct node_config config = {.memory_max_bytes = 160000};
    for (size_t percent = 0; percent <= NODE_STATE_PERCENT; percent++) {
        size_t used = percent * 1600;
        size_t sum = 0;
        for (int share = 0; share < NODE_SHARE_COUNT_; share++)
            sum += node_share_bytes(&config, (enum node_share)share, used);
        ck_assert_uint_eq(sum, config.memory_max_bytes);
        ck_assert_uint_ge(node_share_bytes(&config, NODE_SHARE_COORDINATORS, used), used);
    }
}
END_TEST

UNIT_MAIN("transactions_brokers", transactions__follow_each_other_without_a_retry,
          bad_input__appends_nothing, init__aborts_and_fences_a_zombie,
          late_end__does_not_end_the_next_transaction, verification__is_repeated_after_a_marker,
          verification__by_a_deposed_coordinator_does_not_count,
          verification__that_failed_is_not_overtaken_after_an_abort,
          commit__survives_the_coordinator_and_the_leader, timeout__aborts_and_status_names_a_delay,
          hanging_transaction__is_named_and_can_be_aborted,
          commit__skips_a_deleted_topic_and_marks_the_offsets,
          add_partitions__takes_several_transactions, listings__apply_their_filters,
          expiry__does_not_wait_for_the_interval_of_offsets,
          aborted_transactions__are_counted_and_reported, memory_shares__always_add_up)
