/* SASL between nodes: who is admitted, and what a failed login means. */
#include "broker/node/base/notices.h"
#include "broker/node/base/sasl.h"
#include "broker/node/peer/private.h"
#include "tests/sim/sim_logins.h"
#include "tests/unit/node/scenario.h"
#include "tests/unit/unit.h"

enum { LIMIT_MS = 30000, THIRD = 2 };

/* What each node starts with. */
static struct settings {
    const char *user;
    const char *password;
    const char *replication_password;
    enum node_login_mode mode;
} settings[3];

static void adjust(uint32_t node, struct node_config *config)
{
    static const uint8_t salt[2 * KS_RANDOM_BYTES] = {0};
    if (settings[node].user == NULL)
        return;
    struct node_peer_security *s = sim_logins_set(config, NODE_REALM_CONTROLLER,
                                                  settings[node].user, settings[node].password);
    (void)sim_logins_set(config, NODE_REALM_INTER_BROKER, "broker",
                         settings[node].replication_password);
    s->mode = settings[node].mode;
    s->principals = kb_strdup("User:node; User:other");
    s->realms[NODE_REALM_CONTROLLER].mechanism = KS_SCRAM_SHA_256;
    if (strcmp(settings[node].user, "other") == 0) /* a stranger does not know this password */
        ck_assert(node_sasl_add_initial_user(config->sasl, "node", "right", salt));
    ck_assert(node_sasl_add_initial_user(config->sasl, "other", "its own", salt));
    ck_assert(node_sasl_add_initial_user(config->sasl, "alice", "valid", salt));
}

static void restart(struct scenario *s, uint32_t node)
{
    sim_cluster_kill(s->cluster, node, false);
    scenario_run_for(s, 100);
    sim_cluster_start(s->cluster, node);
}

static bool is_written(struct scenario *s)
{
    return scenario_produce(s, "value") == KW_NONE;
}

static void roll(struct scenario *s, enum node_login_mode mode)
{
    for (uint32_t i = 0; i < 3; i++) {
        settings[i] = (struct settings){"node", "right", "replicate", mode};
        restart(s, i);
        scenario_run_for(s, 1000);
        scenario_until(s, scenario_whole, LIMIT_MS, "the node is back in the ISR");
        scenario_until(s, is_written, LIMIT_MS, "a record is written");
    }
}

/* A cluster without SASL moves to it node by node. */
static void start(struct scenario *s)
{
    memset(settings, 0, sizeof(settings));
    scenario_start(s, 1);
    s->adjust = adjust;
    roll(s, NODE_LOGIN_OPTIONAL);
    roll(s, NODE_LOGIN_UNLESS_CERTIFIED);
}

static struct node_peer *third_at(struct scenario *s, uint32_t node)
{
    return node_peer_find(sim_cluster_node(s->cluster, node), THIRD + 1);
}

static bool has_notice(struct scenario *s, uint32_t node, const char *text)
{
    const struct node_notice *notice = sim_cluster_node(s->cluster, node)->notices;
    while (notice != NULL && strstr(notice->text, text) == NULL)
        notice = notice->next;
    return notice != NULL;
}

static const struct {
    const char *user;
    const char *password;
    const char *reason;
} strangers[] = {
    {"node", "wrong", "the SASL login on listener CONTROLLER failed"},
    {"alice", "valid", "the SASL login on listener CONTROLLER failed"},
    {"broker", "replicate", "the SASL login on listener CONTROLLER failed"},
    {NULL, NULL, "requires a SASL login"},
};

START_TEST(login__admits_only_the_users_of_nodes)
{
    struct scenario s;
    start(&s);
    settings[THIRD].user = strangers[_i].user;
    settings[THIRD].password = strangers[_i].password;
    restart(&s, THIRD);
    scenario_run_for(&s, 6000);
    ck_assert(!sim_cluster_is_registered(s.cluster, THIRD));
    for (uint32_t i = 0; i < THIRD; i++) {
        ck_assert_ptr_null(third_at(&s, i)->accepted[NODE_CONTROL]);
        ck_assert(has_notice(&s, i, strangers[_i].reason));
    }
    settings[THIRD].user = "other";
    settings[THIRD].password = "its own";
    restart(&s, THIRD);
    scenario_run_for(&s, 6000);
    scenario_until(&s, scenario_whole, LIMIT_MS, "a listed user joins");
    ck_assert_ptr_nonnull(third_at(&s, 0)->accepted[NODE_CONTROL]);
    ck_assert(!has_notice(&s, 0, strangers[_i].reason));
    scenario_end(&s);
}
END_TEST

START_TEST(login__replication_has_its_own_password)
{
    struct scenario s;
    start(&s);
    settings[THIRD].replication_password = "wrong";
    restart(&s, THIRD);
    scenario_run_for(&s, 6000);
    ck_assert(sim_cluster_is_registered(s.cluster, THIRD));
    ck_assert_ptr_null(node_peer_link(third_at(&s, 0), NODE_DATA));
    ck_assert(!sim_cluster_in_isr(s.cluster, 0, THIRD));
    ck_assert(has_notice(&s, 0, "the SASL login on listener INTERNAL failed"));
    scenario_end(&s);
}
END_TEST

/* Rule 7.2: the process accepts the connection, so only the session timeout may fence it. */
START_TEST(login__a_failure_is_no_evidence_of_death)
{
    static const uint8_t salt[KS_RANDOM_BYTES] = {0};
    struct scenario s;
    start(&s);
    struct node *third = sim_cluster_node(s.cluster, THIRD);
    struct node_realm *realm = &third->config.sasl->peers.realms[NODE_REALM_CONTROLLER];
    node_realm_add_user(realm, "node", "changed", salt);
    sim_net_reset(sim_cluster_host(s.cluster, 0), sim_cluster_host(s.cluster, THIRD));
    for (int i = 0; i < 100; i++) {
        scenario_run_for(&s, 20);
        ck_assert(!third_at(&s, 0)->dead);
    }
    ck_assert_uint_ne(third_at(&s, 0)->closed_ms, 0);
    ck_assert_ptr_nonnull(strstr(third_at(&s, 0)->refusal, "SASL login"));
    scenario_end(&s);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("logins");
    tcase_add_loop_test(unit_case(suite, login__admits_only_the_users_of_nodes, 100),
                        login__admits_only_the_users_of_nodes, 0,
                        sizeof(strangers) / sizeof(strangers[0]));
    tcase_add_test(unit_case(suite, login__replication_has_its_own_password, 100),
                   login__replication_has_its_own_password);
    tcase_add_test(unit_case(suite, login__a_failure_is_no_evidence_of_death, 100),
                   login__a_failure_is_no_evidence_of_death);
    return unit_run(suite);
}
