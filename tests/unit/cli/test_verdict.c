/* The verdict for each state of a cluster, crossed with each set of brokers that the command can
 * reach and each way in which it fails to reach the others. No sockets are involved. */
#include "broker/admin/report/cluster.h"
#include "tests/unit/unit.h"

enum { BROKERS = 3, NODES_MAX = 6, ALL = (1 << BROKERS) - 1, PORT = 9092 };

/* Bit N - 1 of a set stands for broker N, and with separate controllers also for node N + 3. Broker
 * N is the preferred leader of partition N - 1. The second voter is the controller. */
struct state {
    const char *name;
    unsigned dead;
    unsigned frozen; /* just now, so its links are open */
    bool fenced;     /* the controller has removed those from the ISRs */
    bool no_controller;
    bool refusing, waiting; /* the report of broker 1 */
    enum cli_verdict verdict;
    size_t leaderless;
    const char *problem; /* a part of one; NULL: there are none */
};

static const struct state states[] = {
    {"healthy", .verdict = CLI_HEALTHY},
    {"one is dead", .dead = 4, .fenced = true, .verdict = CLI_DEGRADED},
    {"one has just died", .dead = 4, .verdict = CLI_UNAVAILABLE, .leaderless = 1,
     .problem = "New leaders are being elected"},
    {"one has just frozen", .frozen = 4, .verdict = CLI_UNAVAILABLE, .leaderless = 1,
     .problem = "if the silence lasts for broker.session.timeout.ms"},
    {"the controller has just died", .dead = 2, .no_controller = true, .verdict = CLI_UNAVAILABLE,
     .leaderless = 1, .problem = "no controller is elected"},
    {"two are dead", .dead = 6, .no_controller = true, .verdict = CLI_UNAVAILABLE, .leaderless = 2,
     .problem = "kvorum quorum recover"},
    {"a leader refuses writes", .refusing = true, .verdict = CLI_UNAVAILABLE,
     .problem = "fail in 1 of 3 partitions: t-0. The link from their leader, node 1, to nodes 2 "
                "and 3 carries no data"},
    {"writes wait", .waiting = true, .verdict = CLI_DEGRADED,
     .problem = "waiting for seconds in 1 of 3 partitions: t-0"},
};

struct world {
    const struct state *state;
    int32_t nodes; /* 3: combined, 6: separate controllers */
    int32_t ids[NODES_MAX];
    int32_t isr[BROKERS];
    int32_t followers[2];
    char *names[1];
    Kvorum__StatusStall stall;
    Kvorum__StatusEndpoint endpoints[BROKERS], *endpoint_list[BROKERS];
    Kvorum__StatusBroker brokers[NODES_MAX], *broker_list[NODES_MAX];
    Kvorum__StatusPeer peers[NODES_MAX], *peer_list[NODES_MAX];
    Kvorum__StatusPartition partitions[BROKERS], *partition_list[BROKERS];
    Kvorum__StatusResponse responses[BROKERS];
};

static bool has(unsigned set, int32_t id)
{
    return (set >> ((id - 1) % BROKERS) & 1) != 0;
}

static void add_node(struct world *w, int32_t id)
{
    const struct state *s = w->state;
    const bool down = has(s->dead | s->frozen, id);
    Kvorum__StatusBroker *b = w->broker_list[id - 1] = &w->brokers[id - 1];
    Kvorum__StatusPeer *p = w->peer_list[id - 1] = &w->peers[id - 1];
    kvorum__status_broker__init(b);
    kvorum__status_peer__init(p);
    w->ids[id - 1] = b->node_id = p->node_id = id;
    b->fenced = down && s->fenced;
    b->controller_only = id > BROKERS;
    p->voter = id > w->nodes - BROKERS;
    p->control_open = p->voter && !has(s->dead, id);
    p->data_open = id <= BROKERS && !has(s->dead, id);
    p->has_heard_age_ms = true;
    p->heard_age_ms = has(s->frozen, id) ? 1100 : 100;
    if (id > BROKERS)
        return;
    Kvorum__StatusEndpoint *e = w->endpoint_list[id - 1] = &w->endpoints[id - 1];
    kvorum__status_endpoint__init(e);
    e->listener = kc_str("CLIENT");
    e->host = kc_str("host");
    e->port = (uint32_t)(PORT + id);
    b->endpoints = &w->endpoint_list[id - 1];
    b->n_endpoints = 1;
}

static void add_partitions(struct world *w)
{
    size_t in_sync = 0;
    for (int32_t id = 1; id <= BROKERS; id++) {
        if (!w->brokers[id - 1].fenced)
            w->isr[in_sync++] = id;
    }
    for (int32_t i = 0; i < BROKERS; i++) {
        Kvorum__StatusPartition *p = w->partition_list[i] = &w->partitions[i];
        kvorum__status_partition__init(p);
        p->topic = kc_str("t");
        p->index = i;
        p->leader = w->brokers[i].fenced ? w->isr[0] : i + 1;
        p->min_isr = 2;
        p->replicas = w->ids;
        p->n_replicas = BROKERS;
        p->isr = w->isr;
        p->n_isr = in_sync;
    }
}

static void add_response(struct world *w, int32_t id)
{
    Kvorum__StatusResponse *r = &w->responses[id - 1];
    kvorum__status_response__init(r);
    r->node_id = id;
    r->state = kc_str("running");
    r->role = kc_str(w->nodes == BROKERS ? "follower" : "observer");
    r->cluster_id = kc_str("shop");
    r->bootstrap_id = r->term = r->last_index = r->applied_index = 7;
    r->has_leader_id = r->has_hears_controller = true;
    r->hears_controller = !w->state->no_controller;
    r->leader_id = w->nodes - 1; /* also after its death */
    r->in_office = r->leader_id == id;
    r->voters = &w->ids[w->nodes - BROKERS];
    r->n_voters = r->n_partitions = BROKERS;
    r->brokers = w->broker_list;
    r->peers = w->peer_list;
    r->n_brokers = r->n_peers = (size_t)w->nodes;
    r->partitions = w->partition_list;
    r->refusing = id == 1 && w->state->refusing ? &w->stall : NULL;
    r->waiting = id == 1 && w->state->waiting ? &w->stall : NULL;
}

static void world_init(struct world *w, const struct state *state, int32_t nodes)
{
    *w = (struct world){.state = state,
                        .nodes = nodes,
                        .followers = {2, 3},
                        .names = {kc_str("t-0")},
                        .stall = KVORUM__STATUS_STALL__INIT};
    w->stall.partitions = 1;
    w->stall.names = w->names;
    w->stall.n_names = 1;
    w->stall.followers = w->followers;
    w->stall.n_followers = 2;
    for (int32_t id = 1; id <= nodes; id++)
        add_node(w, id);
    add_partitions(w);
    for (int32_t id = 1; id <= BROKERS; id++)
        add_response(w, id);
}

/* The brokers outside `reached` give this result, unless they are down. */
static void judge(const struct world *w, unsigned reached, int result, struct cli_cluster *ret)
{
    *ret = (struct cli_cluster){.responses = kb_new_array(struct cli_response, BROKERS),
                                .attempts = kb_new_array(struct cli_attempt, BROKERS)};
    for (int32_t id = 1; id <= BROKERS; id++) {
        struct cli_attempt *a = &ret->attempts[ret->attempts_count++];
        *a = (struct cli_attempt){.host = kb_strdup("host"), .port = (uint16_t)(PORT + id)};
        if (has(reached, id))
            ret->responses[ret->responses_count++] = (struct cli_response){
                .status = &w->responses[id - 1], .host = a->host, .port = a->port, .listed = true};
        else if (has(w->state->dead | w->state->frozen, id))
            a->result = has(w->state->dead, id) ? -ECONNREFUSED : -ETIMEDOUT;
        else
            a->result = result;
    }
    cli_cluster_judge(ret);
}

/* Takes the list. */
static bool mentions(json_t *list, const char *part)
{
    bool found = false;
    for (size_t i = 0; i < json_array_size(list); i++)
        found = found || strstr(json_string_value(json_array_get(list, i)), part) != NULL;
    json_decref(list);
    return found;
}

static void check_nodes(const struct cli_cluster *c, unsigned running, unsigned reached,
                        const char *row)
{
    for (int32_t id = 1; id <= BROKERS; id++) {
        const struct cli_node *n = cli_cluster_node(c, id);
        char address[48];
        (void)snprintf(address, sizeof(address), "not reachable from here at host:%d", PORT + id);
        ck_assert_msg(cli_node_is_up(n) == has(running, id), "%s: node %d", row, id);
        ck_assert_msg(mentions(cli_cluster_warnings(c), address) == has(running & ~reached, id),
                      "%s: the line for node %d", row, id);
    }
}

static void check(const struct state *s, int32_t nodes, unsigned reached, int result)
{
    const unsigned running = ALL & ~(s->dead | s->frozen);
    /* Only a leader knows that its writes stall. */
    const bool hidden = (s->refusing || s->waiting) && !has(reached, 1);
    const char *problem = hidden ? NULL : s->problem;
    struct world w;
    struct cli_cluster c;
    char row[128];
    (void)snprintf(row, sizeof(row), "%s, %d nodes, reached %u, others %s", s->name, nodes, reached,
                   cli_result_text(result));
    world_init(&w, s, nodes);
    judge(&w, reached, result, &c);
    ck_assert_msg(c.verdict == (hidden ? CLI_HEALTHY : s->verdict), "%s: %s", row,
                  cli_verdict_name(c.verdict));
    ck_assert_msg(cli_cluster_passes(&c) == (s->verdict == CLI_HEALTHY && reached == ALL), "%s",
                  row);
    ck_assert_msg(c.controller_id == (s->no_controller ? -1 : nodes - 1), "%s", row);
    ck_assert_msg(c.changes == !s->no_controller, "%s", row);
    ck_assert_msg(c.leaderless == s->leaderless, "%s", row);
    ck_assert_msg(c.under_replicated == (running == ALL ? 0 : BROKERS), "%s", row);
    ck_assert_msg(mentions(cli_words_problems(&c), problem != NULL ? problem : "") ==
                      (problem != NULL),
                  "%s: problems", row);
    ck_assert_msg(mentions(cli_words_problems(&c), "quorum recover") == (s->dead == 6), "%s", row);
    ck_assert_msg(!mentions(cli_words_problems(&c), "--unclean"), "%s", row);
    check_nodes(&c, running, reached, row);
    cli_cluster_release(&c);
}

START_TEST(verdict__does_not_depend_on_what_the_command_reaches)
{
    /* 0: another process responds at the address. */
    static const int results[] = {-ECONNREFUSED, -ETIMEDOUT,           -ENOENT,
                                  CLI_REFUSED,   CLI_LOOKUP_TIMED_OUT, 0};
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
        for (unsigned reached = 1; reached <= ALL; reached++) {
            if ((reached & (states[i].dead | states[i].frozen)) != 0)
                continue;
            for (size_t k = 0; k < sizeof(results) / sizeof(results[0]); k++) {
                check(&states[i], BROKERS, reached, results[k]);
                check(&states[i], NODES_MAX, reached, results[k]);
            }
        }
    }
}
END_TEST

/* Brokers that share no partition have no link, and separate controllers do not respond. */
START_TEST(broker__that_nobody_hears_counts_by_the_controller)
{
    for (int fenced = 0; fenced <= 1; fenced++) {
        struct world w;
        struct cli_cluster c;
        world_init(&w, &states[0], NODES_MAX);
        w.responses[0].n_partitions = w.responses[1].n_partitions = 0;
        w.peers[2].data_open = false;
        w.brokers[2].fenced = fenced;
        judge(&w, 3, -ETIMEDOUT, &c);
        ck_assert_str_eq(cli_node_state(cli_cluster_node(&c, 3)), fenced ? "DOWN" : "running");
        ck_assert_int_eq(c.verdict, fenced ? CLI_DEGRADED : CLI_HEALTHY);
        cli_cluster_release(&c);
    }
}
END_TEST

START_TEST(recovery__is_not_offered_for_voters_that_fail_a_handshake)
{
    const struct state two_missing = {"", .dead = 6, .no_controller = true};
    struct world w;
    struct cli_cluster c;
    world_init(&w, &two_missing, BROKERS);
    w.peers[1].refusal = kc_str("the certificate has expired");
    judge(&w, 1, 0, &c);
    ck_assert(mentions(cli_words_problems(&c), "the certificate has expired"));
    ck_assert(!mentions(cli_words_problems(&c), "quorum recover"));
    cli_cluster_release(&c);
}
END_TEST

START_TEST(brokers__with_one_address_still_lead)
{
    struct world w;
    struct cli_cluster c;
    world_init(&w, &states[0], BROKERS);
    w.endpoints[1].port = w.endpoints[2].port = PORT + 1;
    judge(&w, 1, 0, &c);
    ck_assert_int_eq(c.verdict, CLI_DEGRADED);
    ck_assert_uint_eq(c.leaderless, 0);
    ck_assert(mentions(cli_words_problems(&c), "nodes 1 and 3 both advertise host:9093"));
    cli_cluster_release(&c);
}
END_TEST

UNIT_MAIN("cli_verdict", verdict__does_not_depend_on_what_the_command_reaches,
          broker__that_nobody_hears_counts_by_the_controller,
          recovery__is_not_offered_for_voters_that_fail_a_handshake,
          brokers__with_one_address_still_lead)
