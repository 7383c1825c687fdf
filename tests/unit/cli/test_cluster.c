/* What status makes of the answers of several nodes: who votes, and how many may be lost. The nodes
 * are sockets of this test, which answer the request for what they believe. */
#include <arpa/inet.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/admin/report/cluster.h"
#include "tests/unit/unit.h"

enum { NODES_MAX = 5 };

struct cluster {
    Kvorum__StatusResponse nodes[NODES_MAX]; /* node N is the Nth */
    Kvorum__StatusPeer peers[NODES_MAX];
    Kvorum__StatusPeer *peer_list[NODES_MAX];
    int listeners[NODES_MAX];
    size_t up;      /* the first ones answer */
    char list[256]; /* their addresses */
    pthread_t thread;
};

static void answer(int listener, const Kvorum__StatusResponse *response)
{
    uint8_t head[8] = {0};
    struct kb_buf body = {0};
    int fd = accept(listener, NULL, NULL);
    ck_assert_int_eq(recv(fd, head, 4, MSG_WAITALL), 4);
    size_t size = kb_get_be32(head);
    uint8_t request[256];
    ck_assert_uint_le(size, sizeof(request));
    ck_assert_int_eq(recv(fd, request, size, MSG_WAITALL), (ssize_t)size);
    (void)kc_pack(&body, &response->base);
    kb_put_be32(head, (uint32_t)(4 + body.size));
    ck_assert_int_eq(send(fd, head, sizeof(head), MSG_NOSIGNAL), sizeof(head));
    ck_assert_int_eq(send(fd, body.data, body.size, MSG_NOSIGNAL), (ssize_t)body.size);
    kb_buf_release(&body);
    (void)close(fd);
}

static void *answer_all(void *arg)
{
    const struct cluster *c = arg;
    for (size_t i = 0; i < c->up; i++)
        answer(c->listeners[i], &c->nodes[i]);
    return NULL;
}

static void cluster_listen(struct cluster *c, size_t i)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    c->listeners[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(c->listeners[i], (struct sockaddr *)&address, size), 0);
    ck_assert_int_eq(listen(c->listeners[i], 1), 0);
    ck_assert_int_eq(getsockname(c->listeners[i], (struct sockaddr *)&address, &size), 0);
    size_t used = strlen(c->list);
    (void)snprintf(c->list + used, sizeof(c->list) - used, "%s127.0.0.1:%u", used > 0 ? "," : "",
                   ntohs(address.sin_port));
}

/* The first `up` of `configured` nodes; each has all of them in controller.quorum.voters, the
 * cluster has these. Node 1 is the controller, unless it belongs to no cluster. */
static void cluster_init(struct cluster *c, size_t up, size_t configured, int32_t *voters,
                         size_t voters_count, const char *id)
{
    memset(c, 0, sizeof(*c));
    c->up = up;
    for (size_t i = 0; i < configured; i++) {
        kvorum__status_peer__init(c->peer_list[i] = &c->peers[i]);
        c->peers[i].has_node_id = c->peers[i].has_voter = true;
        c->peers[i].node_id = (int32_t)i + 1;
        c->peers[i].voter = true;
    }
    for (size_t i = 0; i < up; i++) {
        Kvorum__StatusResponse *s = &c->nodes[i];
        kvorum__status_response__init(s);
        s->has_node_id = s->has_in_office = true;
        s->node_id = (int32_t)i + 1;
        s->state = kc_str(id != NULL ? "running" : "joining");
        s->cluster_id = kc_str(id);
        s->in_office = id != NULL && i == 0;
        s->role = id != NULL ? kc_str(i < voters_count ? "follower" : "observer") : NULL;
        s->voters = voters;
        s->n_voters = voters_count;
        s->peers = c->peer_list;
        s->n_peers = configured;
        cluster_listen(c, i);
    }
}

static void cluster_ask(struct cluster *c, struct cli_cluster *ret)
{
    struct cli_args args = {.bootstrap = c->list, .out = stdout};
    ck_assert_int_eq(pthread_create(&c->thread, NULL, answer_all, c), 0);
    ck_assert_int_eq(cli_cluster_gather(&args, false, ret), CLI_OK);
    ck_assert_int_eq(pthread_join(c->thread, NULL), 0);
    for (size_t i = 0; i < c->up; i++)
        (void)close(c->listeners[i]);
}

/* Two nodes more, and five names in everybody's file: still three votes, so one may be lost and not
 * two. */
START_TEST(voters__are_not_who_a_file_names)
{
    static int32_t three[] = {1, 2, 3};
    struct cluster w;
    struct cli_cluster c = {0};
    cluster_init(&w, 5, 5, three, 3, "MkU3OEVB");
    cluster_ask(&w, &c);
    ck_assert_int_eq(c.verdict, CLI_HEALTHY);
    ck_assert_uint_eq(c.voters, 3);
    ck_assert_uint_eq(c.voters_up, 3);
    cli_cluster_release(&c);
}
END_TEST

/* Node 3 came back with another disk and has no vote yet, or never again. */
START_TEST(voters__are_not_who_has_lost_its_directory)
{
    static int32_t three[] = {1, 2, 3};
    struct cluster w;
    struct cli_cluster c = {0};
    cluster_init(&w, 3, 3, three, 3, "MkU3OEVB");
    w.nodes[2].role = kc_str("observer");
    cluster_ask(&w, &c);
    ck_assert(c.changes);
    ck_assert_int_eq(c.verdict, CLI_DEGRADED);
    ck_assert_uint_eq(c.voters, 3);
    ck_assert_uint_eq(c.voters_up, 2);
    json_t *problems = cli_words_problems(&c);
    ck_assert_str_eq(json_string_value(json_array_get(problems, 0)),
                     "the data directory has changed on node 3, which cannot vote yet. A node with "
                     "an empty directory regains its vote within seconds. If the directory is an "
                     "older one that was already replaced, move it aside and keep it: it may have "
                     "records that no other node has.");
    json_decref(problems);
    cli_cluster_release(&c);
}
END_TEST

START_TEST(voters__before_the_founding)
{
    static int32_t three[] = {1, 2, 3};
    struct cluster w;
    struct cli_cluster c = {0};
    struct kb_buf text = {0};
    cluster_init(&w, 1, 3, three, 3, NULL);
    cluster_ask(&w, &c);
    ck_assert_uint_eq(c.voters, 3);
    ck_assert_uint_eq(c.voters_up, 1);
    cli_words_no_quorum(&c, &text);
    kb_buf_append(&text, "", 1);
    ck_assert_str_eq((const char *)text.data,
                     "metadata changes are stopped: the cluster has not formed yet. It forms when "
                     "all of controller.quorum.voters are up. Start nodes 2 and 3.");
    kb_buf_release(&text);
    cli_cluster_release(&c);
}
END_TEST

/* All disks are full: nobody leaves an ISR to anybody, and nothing can be written. */
START_TEST(nodes__out_of_space_are_not_well)
{
    static int32_t three[] = {1, 2, 3};
    struct cluster w;
    struct cli_cluster c = {0};
    cluster_init(&w, 3, 3, three, 3, "MkU3OEVB");
    for (size_t i = 0; i < 3; i++)
        w.nodes[i].has_disk_full = w.nodes[i].disk_full = true;
    cluster_ask(&w, &c);
    ck_assert_int_eq(c.verdict, CLI_DEGRADED);
    ck_assert_str_eq(cli_node_state(&c.nodes[0]), "out of space");
    cli_cluster_release(&c);
}
END_TEST

START_TEST(clusters__with_one_id_are_told_apart_by_their_bootstrap_ids)
{
    static int32_t ids[] = {1, 2, 3};
    struct cluster w;
    struct cli_cluster c = {0};
    cluster_init(&w, 3, 0, ids, 1, "shop");
    for (size_t i = 0; i < 3; i++) {
        Kvorum__StatusResponse *s = &w.nodes[i];
        s->voters = &ids[i];
        s->in_office = s->has_bootstrap_id = true;
        s->bootstrap_id = i + 1;
    }
    cluster_ask(&w, &c);
    ck_assert_uint_eq(c.clusters, 3);
    ck_assert_uint_eq(c.nodes_count, 1);
    ck_assert_int_eq(c.verdict, CLI_DEGRADED);
    cli_cluster_release(&c);
}
END_TEST

/* A deposed controller that has missed a new registration is still of the same cluster. */
START_TEST(clusters__a_stale_node_is_no_other_cluster)
{
    static int32_t three[] = {1, 2, 3};
    Kvorum__StatusBroker brokers[2];
    Kvorum__StatusBroker *list[2];
    struct cluster w;
    struct cli_cluster c = {0};
    cluster_init(&w, 3, 3, three, 3, "shop");
    for (size_t i = 0; i < 2; i++) {
        Kvorum__StatusResponse *s = &w.nodes[i];
        kvorum__status_broker__init(list[i] = &brokers[i]);
        brokers[i].has_node_id = brokers[i].has_epoch = true;
        brokers[i].node_id = 3;
        s->in_office = s->has_term = s->has_applied_index = true;
        s->term = s->applied_index = brokers[i].epoch = 5 + i;
        s->brokers = &list[i];
        s->n_brokers = 1;
    }
    cluster_ask(&w, &c);
    ck_assert_uint_eq(c.conflicts, 0);
    ck_assert_int_eq(c.controller_id, 2);
    cli_cluster_release(&c);
}
END_TEST

START_TEST(partitions__count_even_if_not_listed)
{
    static int32_t three[] = {1, 2, 3};
    struct cluster w;
    struct cli_cluster c = {0};
    Kvorum__StatusResponse *s = &w.nodes[0];
    cluster_init(&w, 3, 3, three, 3, "shop");
    s->has_partitions_cut = s->has_partitions_total = s->has_partitions_leaderless = true;
    s->partitions_cut = true;
    s->partitions_total = 30000;
    s->partitions_leaderless = 1;
    cluster_ask(&w, &c);
    ck_assert_uint_eq(c.partitions, 30000);
    ck_assert_int_eq(c.verdict, CLI_UNAVAILABLE);
    cli_cluster_release(&c);
}
END_TEST

START_TEST(limits__fade_from_problem_to_warning)
{
    static int32_t three[] = {1, 2, 3};
    static const uint64_t ages_ms[] = {29999, 30000, 3600000};
    for (size_t i = 0; i < 3; i++) {
        Kvorum__StatusLimit limit = KVORUM__STATUS_LIMIT__INIT;
        Kvorum__StatusLimit *list = &limit;
        struct cluster w;
        struct cli_cluster c = {0};
        cluster_init(&w, 3, 3, three, 3, "shop");
        limit.has_outage = limit.outage = limit.has_age_ms = true;
        limit.name = kc_str("connections");
        limit.effect = kc_str("new connections are closed");
        limit.age_ms = ages_ms[i];
        w.nodes[1].limits = &list;
        w.nodes[1].n_limits = 1;
        cluster_ask(&w, &c);
        json_t *warnings = cli_cluster_warnings(&c);
        ck_assert_int_eq(c.verdict, i == 0 ? CLI_DEGRADED : CLI_HEALTHY);
        ck_assert_uint_eq(json_array_size(warnings), i == 1);
        json_decref(warnings);
        cli_cluster_release(&c);
    }
}
END_TEST

START_TEST(overdue_transactions__are_named)
{
    static int32_t three[] = {1, 2, 3};
    Kvorum__StatusTransaction known = KVORUM__STATUS_TRANSACTION__INIT;
    Kvorum__StatusTransaction hanging = KVORUM__STATUS_TRANSACTION__INIT;
    Kvorum__StatusTransaction *list[] = {&known, &hanging};
    struct cluster w;
    struct cli_cluster c = {0};
    cluster_init(&w, 3, 3, three, 3, "shop");
    known.has_transactional_id = true;
    known.transactional_id = (ProtobufCBinaryData){4, (uint8_t *)kc_str("app\033")};
    known.state = kc_str("PrepareCommit");
    hanging.topic = kc_str("orders");
    w.nodes[1].overdue_transactions = list;
    w.nodes[1].n_overdue_transactions = 2;
    cluster_ask(&w, &c);
    json_t *warnings = cli_cluster_warnings(&c);
    ck_assert_uint_eq(json_array_size(warnings), 2);
    const char *text = json_string_value(json_array_get(warnings, 0));
    ck_assert(strstr(text, "transaction \"app") != NULL && strchr(text, '\033') == NULL);
    text = json_string_value(json_array_get(warnings, 1));
    ck_assert_ptr_nonnull(strstr(text, "kvorum txn describe --topic orders"));
    json_decref(warnings);
    cli_cluster_release(&c);
}
END_TEST

START_TEST(old_transaction__that_cannot_be_checked_is_not_healthy)
{
    enum { LOADING, NO_SECOND_RESPONSE, KNOWN, OLD_RELEASE, CASES };
    static int32_t three[] = {1, 2, 3};
    for (int i = 0; i < CASES; i++) {
        Kvorum__StatusTransaction old = KVORUM__STATUS_TRANSACTION__INIT;
        Kvorum__StatusTransactions report = KVORUM__STATUS_TRANSACTIONS__INIT;
        struct cluster w;
        struct cli_cluster c = {0};
        cluster_init(&w, 3, 3, three, 3, "shop");
        old.topic = kc_str("orders");
        report.old = (Kvorum__StatusTransaction *[]){&old};
        report.n_old = report.coordinators = 1;
        report.has_coordinators = report.has_coordinators_total = true;
        report.coordinators_total = i == NO_SECOND_RESPONSE ? 3 : 4;
        report.unfinished_producer_ids = &old.producer_id;
        report.n_unfinished_producer_ids = i == KNOWN;
        w.nodes[0].transactions = w.nodes[1].transactions = &report;
        w.nodes[2].transactions = i == OLD_RELEASE ? NULL : &report;
        cluster_ask(&w, &c);
        ck_assert_uint_eq(c.hanging_count, 0);
        ck_assert_int_eq(c.hanging_unknown, i < KNOWN);
        ck_assert_int_eq(c.verdict, i < KNOWN ? CLI_DEGRADED : CLI_HEALTHY);
        cli_cluster_release(&c);
    }
}
END_TEST

static void expect_warning(const struct cli_cluster *c, const char *start)
{
    json_t *warnings = cli_cluster_warnings(c);
    ck_assert_uint_eq(json_array_size(warnings), 1);
    const char *text = json_string_value(json_array_get(warnings, 0));
    ck_assert_msg(strncmp(text, start, strlen(start)) == 0, "%s", text);
    json_decref(warnings);
}

START_TEST(controller__that_denies_the_request_is_known_from_the_others)
{
    static int32_t three[] = {1, 2, 3};
    struct cluster w;
    struct cli_cluster c = {0};
    cluster_init(&w, 3, 3, three, 3, "shop");
    kvorum__status_response__init(&w.nodes[0]);
    w.nodes[0].has_node_id = true;
    w.nodes[0].node_id = 1;
    w.nodes[0].state = kc_str("running");
    w.nodes[0].denied = kc_str("no permission");
    w.peers[0].has_control_open = w.peers[0].control_open = true;
    for (size_t i = 1; i < 3; i++) {
        w.nodes[i].has_leader_id = true;
        w.nodes[i].leader_id = 1;
    }
    cluster_ask(&w, &c);
    ck_assert_int_eq(c.verdict, CLI_HEALTHY);
    ck_assert_int_eq(c.controller_id, 1);
    expect_warning(&c, "node 1 denies the status request (no permission)");
    cli_cluster_release(&c);
}
END_TEST

/* Nodes 2 and 3 have no client listener and no vote, and node 3 is dead. */
START_TEST(controllers__without_a_vote_are_named)
{
    static int32_t one[] = {1};
    Kvorum__StatusBroker brokers[2];
    Kvorum__StatusBroker *list[2];
    struct cluster w;
    struct cli_cluster c = {0};
    cluster_init(&w, 1, 1, one, 1, "shop");
    for (size_t i = 0; i < 2; i++) {
        kvorum__status_broker__init(list[i] = &brokers[i]);
        brokers[i].has_node_id = brokers[i].has_fenced = true;
        brokers[i].has_controller_only = brokers[i].controller_only = true;
        brokers[i].node_id = (int32_t)i + 2;
        brokers[i].fenced = i == 1;
    }
    w.nodes[0].brokers = list;
    w.nodes[0].n_brokers = 2;
    cluster_ask(&w, &c);
    expect_warning(&c,
                   "node 2 is a controller without a vote. To give it one: kvorum quorum add 2");
    ck_assert_str_eq(cli_node_down_reason(cli_cluster_node(&c, 3)),
                     "its peers do not hear from it");
    cli_cluster_release(&c);
}
END_TEST

UNIT_MAIN("cli_cluster", controller__that_denies_the_request_is_known_from_the_others,
          controllers__without_a_vote_are_named, overdue_transactions__are_named,
          clusters__with_one_id_are_told_apart_by_their_bootstrap_ids,
          clusters__a_stale_node_is_no_other_cluster, partitions__count_even_if_not_listed,
          limits__fade_from_problem_to_warning, nodes__out_of_space_are_not_well,
          voters__are_not_who_a_file_names, voters__are_not_who_has_lost_its_directory,
          voters__before_the_founding, old_transaction__that_cannot_be_checked_is_not_healthy)
