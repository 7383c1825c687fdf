#include "tests/unit/node/fleet.h"

#include "broker/api/api.h"
#include "broker/node/quorum/quorum.h"
#include "tests/sim/sim_logins.h"

struct fleet_node fleet[FLEET_MAX + 1];
static struct kb_buf warnings;

static void on_log(void *arg, enum kb_log_level level, const char *component, const char *text)
{
    kb_buf_printf(&warnings, "%s\n", text);
}

bool fleet_logged(const char *text)
{
    return warnings.size > 0 && strstr((const char *)warnings.data, text) != NULL;
}

static void adjust(struct node_config *c)
{
    const struct fleet_node *f = &fleet[c->node_id];
    c->cluster_id = f->cluster_id != NULL ? kb_strdup(f->cluster_id) : NULL;
    c->kvorum_version_max = f->level_max;
    c->features_withheld |= f->features_withheld;
    c->observer = f->broker_only;
    c->controller_only = f->controller_only;
    c->solo_bootstrap_delay_ms = f->solo_delay_ms;
    if (f->advertised != NULL) {
        (void)kb_free(c->listeners[1].advertised_host);
        c->listeners[1].advertised_host = kb_strdup(f->advertised);
    }
    if (f->client_host != NULL) {
        (void)kb_free(c->listeners[0].advertised_host);
        c->listeners[0].advertised_host = kb_strdup(f->client_host);
    }
    if (f->password != NULL)
        (void)sim_logins_set(c, NODE_REALM_CONTROLLER, "node", f->password);
    c->listeners[0].inter_broker = true;
    c->listeners[1].unbound = f->shares_port;
    c->witnesses_count = f->witnesses != NULL ? strlen(f->witnesses) : 0;
    c->witnesses = kb_new_array(struct node_voter_config, c->witnesses_count);
    for (size_t i = 0; i < c->witnesses_count; i++)
        c->witnesses[i] = (struct node_voter_config){-1, kb_asprintf("node%c", f->witnesses[i]),
                                                     SIM_SOLO_PEER_PORT};
    if (f->servers == NULL)
        return;
    for (size_t i = 0; i < c->voters_count; i++)
        (void)kb_free(c->voters[i].host);
    (void)kb_free(c->voters);
    c->voters_count = strlen(f->servers);
    c->voters = kb_new_array(struct node_voter_config, c->voters_count);
    for (size_t i = 0; i < c->voters_count; i++)
        c->voters[i] = (struct node_voter_config){.id = f->by_id ? f->servers[i] - '0' : -1,
                                                  .host = kb_asprintf("node%c", f->servers[i]),
                                                  .port = SIM_SOLO_PEER_PORT};
    if (f->service != NULL) {
        ck_assert_uint_eq(c->voters_count, 1);
        (void)kb_free(c->voters[0].host);
        c->voters[0].host = kb_strdup(f->service);
    }
}

void fleet_begin(uint64_t seed)
{
    struct sim_solo *first = &fleet[1].solo;
    memset(fleet, 0, sizeof(fleet));
    kb_log_set_sink(on_log, NULL, KB_LOG_WARN);
    sim_solo_init(first, seed, 3);
    first->apis = api_table(&first->apis_count);
    first->adjust = adjust;
    for (uint32_t id = 2; id <= FLEET_MAX; id++) {
        sim_solo_join(&fleet[id].solo, first, id);
        fleet[id].solo.adjust = adjust;
    }
}

void fleet_end(void)
{
    for (int id = FLEET_MAX; id >= 1; id--)
        sim_solo_release(&fleet[id].solo);
    kb_log_set_sink(NULL, NULL, KB_LOG_ERROR);
    kb_buf_release(&warnings);
}

void fleet_kill(const char *ids)
{
    for (; *ids != '\0'; ids++) {
        if (fleet_node(*ids - '0') != NULL)
            sim_solo_kill(&fleet[*ids - '0'].solo);
    }
}

void fleet_start(const char *ids)
{
    fleet_kill(ids);
    for (; *ids != '\0'; ids++)
        sim_solo_start(&fleet[*ids - '0'].solo);
}

void fleet_run_for(uint64_t ms)
{
    sim_world_run_for(fleet[1].solo.world, ms);
}

void fleet_expect_cluster(const char *ids)
{
    for (const char *at = ids; *at != '\0'; at++) {
        struct sim_solo *s = &fleet[*at - '0'].solo;
        ck_assert_msg(sim_solo_run_until(s, NODE_RUNNING, FLEET_WAIT_MS),
                      "node %c of %s does not run: %.1500s", *at, ids,
                      warnings.size > 0 ? (const char *)warnings.data : "");
        ck_assert_uint_eq(node_quorum_founding_id(s->node),
                          node_quorum_founding_id(fleet_node(*ids - '0')));
    }
}

void fleet_expect_waiting(const char *ids)
{
    fleet_run_for(FLEET_WAIT_MS);
    for (; *ids != '\0'; ids++) {
        ck_assert_int_eq(node_state(fleet_node(*ids - '0')), NODE_JOINING);
        ck_assert_ptr_null(fleet_node(*ids - '0')->cluster_id);
    }
}
