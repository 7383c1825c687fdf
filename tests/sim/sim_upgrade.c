#include "tests/sim/sim_upgrade.h"

#include "coordinator/metadata/floor.h"
#include "proto/kafka/messages.h"

enum { ROLLBACK_TICKS = 6, FINALIZE_LIMIT_MS = 10000, STEP_MS = 100 };

void sim_upgrade_init(struct sim_upgrade *u, uint64_t seed)
{
    *u = (struct sim_upgrade){0};
    kb_prng_init(&u->prng, seed ^ UINT64_C(0x75706772));
    u->upgrades = kb_prng_range(&u->prng, 0, 3) == 0;
    u->by_address = kb_prng_range(&u->prng, 0, 3) == 0;
}

void sim_upgrade_adjust(void *arg, uint32_t node, struct node_config *config)
{
    struct sim_upgrade *u = arg;
    uint32_t bit = 1U << node;
    bool old_founder = node == 0 && u->ticks == 0;
    for (size_t i = 0; u->by_address && i < config->voters_count; i++)
        config->voters[i].id = -1;
    if (u->upgrades && u->ticks < ROLLBACK_TICKS &&
        (old_founder || kb_prng_range(&u->prng, 0, 2) == 0)) {
        config->kvorum_version_max = META_KVORUM_FLOOR;
        u->old |= bit;
    } else {
        u->old &= ~bit;
        u->was_new |= bit;
    }
}

static void on_response(void *arg, const void *response)
{
    struct sim_upgrade *u = arg;
    const struct kw_update_features_response *r = response;
    u->asking = false;
    u->acknowledged = u->acknowledged || (r != NULL && r->error_code == KW_NONE);
}

static void ask(struct sim_upgrade *u, struct sim_client *client)
{
    struct kw_update_features_request rq;
    struct kw_update_features_request_update update;
    if (u->asking || u->acknowledged)
        return;
    kw_update_features_request_init(&rq);
    kw_update_features_request_update_init(&update);
    update.feature = kw_str_of("kvorum.version");
    update.max_version_level = META_KVORUM_LATEST;
    rq.feature_updates = &update;
    rq.feature_updates_count = 1;
    u->asking = true;
    sim_client_call(client, SIM_ANY_BROKER, KW_API_UPDATE_FEATURES, &rq, on_response, u);
}

void sim_upgrade_tick(struct sim_upgrade *u, struct sim_client *client)
{
    /* The controller may not have heard of a rollback yet. Finalizing then locks that node out, by
     * design; tests/unit/node/test_features.c covers it. */
    if (++u->ticks >= ROLLBACK_TICKS && u->upgrades && (u->old & u->was_new) == 0)
        ask(u, client);
}

void sim_upgrade_check(struct sim_upgrade *u, struct sim_world *world, struct sim_cluster *cluster,
                       struct sim_client *client, struct sim_checks *checks)
{
    bool expected = u->upgrades && u->old == 0;
    for (uint64_t ms = 0; expected && !u->acknowledged && ms < FINALIZE_LIMIT_MS; ms += STEP_MS) {
        ask(u, client);
        sim_world_run_for(world, STEP_MS);
    }
    int32_t level = sim_metadata_check_level(sim_cluster_metadata(cluster));
    sim_check(checks, SIM_CHECK_R19,
              u->acknowledged == expected &&
                  level == (u->old == 0 ? META_KVORUM_LATEST : META_KVORUM_FLOOR),
              "kvorum.version is %d with old nodes %#x; finalizing was%s acknowledged", level,
              u->old, u->acknowledged ? "" : " not");
}
