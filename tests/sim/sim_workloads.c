#include "tests/sim/sim_workloads.h"

#include "proto/base/mem.h"
#include "tests/sim/sim_admin.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/recovery/sim_corrupt.h"
#include "tests/sim/disks/sim_dirs_mover.h"
#include "tests/sim/disks/sim_dirs_trial.h"
#include "tests/sim/sim_faults.h"
#include "tests/sim/disks/sim_full_disk.h"
#include "tests/sim/sim_group_run.h"
#include "tests/sim/sim_logins.h"
#include "tests/sim/sim_membership.h"
#include "tests/sim/groups/sim_mixed_run.h"
#include "tests/sim/sim_mover.h"
#include "tests/sim/sim_security.h"
#include "tests/sim/groups/sim_share_run.h"
#include "tests/sim/disks/sim_slow_disk.h"
#include "tests/sim/groups/sim_streams_run.h"
#include "tests/sim/recovery/sim_trash.h"
#include "tests/sim/txn/sim_txn_run.h"
#include "tests/sim/recovery/sim_unclean.h"

enum {
    ADMIN_EVERY = 3,      /* seeds */
    SECURITY_EVERY = 9,   /* seeds: a third of those with an admin */
    SLOW_DISKS_EVERY = 5, /* seeds */
    ADMIN_CALLS_MIN = 5,
    ADMIN_CHECK_LIMIT_MS = 20000,
};

/* A workload is NULL in the seeds without it. */
struct sim_workloads {
    uint64_t seed;
    struct sim_workloads_options o;
    struct sim_membership *membership;
    struct sim_full_disk *full_disk; /* in all seeds */
    struct sim_slow_disks *slow_disks;
    struct sim_groups *groups;
    struct sim_admin *admin;
    struct sim_security *security;
    struct sim_mixed *mixed;
    struct sim_streams *streams;
    struct sim_trash *trash;
    struct sim_txns *txns;
    struct sim_shares *shares;
    struct sim_mover *mover;
    struct sim_dirs_mover *dirs_mover;
    uint64_t dirs_moves;
    struct sim_corrupt *corrupt;
    struct sim_unclean *unclean;
};

static bool has_security(const struct sim_workloads *w)
{
    return w->seed % SECURITY_EVERY == 2;
}

static struct kb_env *add_host(const struct sim_workloads *w, const char *name)
{
    return sim_env_kb(sim_world_add_env(w->o.world, name));
}

static bool membership_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_START)
        sim_membership_start(w->membership, w->o.world, w->o.cluster, &w->o.client);
    else if (phase == SIM_PHASE_BEFORE_HEAL)
        sim_membership_stop(w->membership);
    else if (phase == SIM_PHASE_CHECK_LAST)
        sim_membership_check(w->membership);
    else if (phase == SIM_PHASE_END)
        w->membership = sim_membership_free(w->membership);
    return true;
}

/* Voter changes end by taking nodes away. */
static bool full_disk_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_CHECK_LAST && w->membership == NULL)
        sim_full_disk_run(w->full_disk, w->o.world, &w->o.client);
    return true;
}

static bool slow_disks_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_START && w->seed % SLOW_DISKS_EVERY == 3)
        w->slow_disks = sim_slow_disks_new(w->o.world, w->o.cluster);
    else if (phase == SIM_PHASE_BEFORE_HEAL || phase == SIM_PHASE_END)
        w->slow_disks = sim_slow_disks_free(w->slow_disks);
    return true;
}

static bool groups_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (w->groups == NULL)
        return true;
    if (phase == SIM_PHASE_IS_PREPARED)
        return sim_groups_prepare(w->groups);
    if (phase == SIM_PHASE_HAS_DONE_ENOUGH)
        return sim_groups_did_enough(w->groups);
    if (phase == SIM_PHASE_IS_WHOLE)
        return sim_groups_whole(w->groups);
    if (phase == SIM_PHASE_START)
        sim_groups_start(w->groups);
    else if (phase == SIM_PHASE_STOP)
        sim_groups_heal(w->groups);
    else if (phase == SIM_PHASE_FINISH)
        sim_groups_probe(w->groups);
    else if (phase == SIM_PHASE_CHECK)
        sim_groups_judge(w->groups);
    else if (phase == SIM_PHASE_END)
        sim_groups_end(w->groups);
    return true;
}

static void on_topic_id(void *arg, const struct kb_uuid *id)
{
    const struct sim_workloads *w = arg;
    sim_check(w->o.checks, SIM_CHECK_R18,
              sim_metadata_check_topic(sim_cluster_metadata(w->o.cluster), id->bytes),
              "a client is told of a topic whose id is not committed");
}

static void check_admin(struct sim_workloads *w)
{
    bool done = false;
    for (uint64_t ms = 0; ms < ADMIN_CHECK_LIMIT_MS && !done; ms += 50) {
        done = sim_admin_judge(w->admin);
        sim_world_run_for(w->o.world, 50);
    }
    sim_check(w->o.checks, SIM_CHECK_LIVE, done, "topics are not whole in %d ms",
              ADMIN_CHECK_LIMIT_MS);
    struct sim_admin_counts counts = sim_admin_counts(w->admin);
    sim_check(w->o.checks, SIM_CHECK_RUN, counts.ok >= ADMIN_CALLS_MIN,
              "only %llu admin calls succeeded", (unsigned long long)counts.ok);
    sim_world_note(w->o.world, "admin calls: %llu ok, %llu refused, %llu lost",
                   (unsigned long long)counts.ok, (unsigned long long)counts.failed,
                   (unsigned long long)counts.info);
}

static bool admin_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_START && w->seed % ADMIN_EVERY == 2) {
        struct sim_admin_options options = {.client = w->o.client,
                                            .checks = w->o.checks,
                                            .on_topic_id = on_topic_id,
                                            .arg = w,
                                            .brokers = (int32_t)sim_cluster_nodes(w->o.cluster)};
        w->admin = sim_admin_new(add_host(w, "admin"), &options);
    }
    if (w->admin == NULL)
        return true;
    if (phase == SIM_PHASE_HAS_DONE_ENOUGH)
        return sim_admin_counts(w->admin).ok >= ADMIN_CALLS_MIN;
    if (phase == SIM_PHASE_STOP)
        sim_admin_stop(w->admin);
    else if (phase == SIM_PHASE_CHECK)
        check_admin(w);
    else if (phase == SIM_PHASE_END)
        w->admin = sim_admin_free(w->admin);
    return true;
}

static bool security_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_START && has_security(w))
        w->security = sim_security_new(add_host(w, "security"), &w->o.client);
    else if (phase == SIM_PHASE_STOP)
        sim_security_stop(w->security);
    else if (phase == SIM_PHASE_CHECK)
        sim_security_check(w->security, w->o.world, w->o.cluster, w->o.checks);
    else if (phase == SIM_PHASE_END)
        w->security = sim_security_free(w->security);
    return true;
}

static bool mixed_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_IS_PREPARED)
        return sim_mixed_prepare(w->mixed);
    if (phase == SIM_PHASE_START)
        sim_mixed_start(w->mixed);
    else if (phase == SIM_PHASE_FINISH)
        sim_mixed_finish(w->mixed);
    else if (phase == SIM_PHASE_END)
        w->mixed = sim_mixed_free(w->mixed);
    return true;
}

static bool streams_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_END)
        w->streams = sim_streams_free(w->streams);
    return sim_streams_step(w->streams, phase);
}

static bool txns_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_IS_PREPARED)
        return sim_txns_prepare(w->txns);
    if (phase == SIM_PHASE_START)
        sim_txns_start(w->txns);
    else if (phase == SIM_PHASE_FINISH)
        sim_txns_finish(w->txns);
    else if (phase == SIM_PHASE_BEFORE_EXPIRY)
        sim_txns_before_expiry(w->txns);
    else if (phase == SIM_PHASE_AFTER_EXPIRY)
        sim_txns_after_expiry(w->txns);
    else if (phase == SIM_PHASE_END)
        w->txns = sim_txns_free(w->txns);
    return true;
}

static bool shares_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_IS_PREPARED)
        return sim_shares_prepare(w->shares);
    if (phase == SIM_PHASE_START)
        sim_shares_start(w->shares);
    else if (phase == SIM_PHASE_FINISH)
        sim_shares_finish(w->shares);
    else if (phase == SIM_PHASE_END)
        w->shares = sim_shares_free(w->shares);
    return true;
}

static bool trash_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase != SIM_PHASE_END)
        return sim_trash_step(w->trash, phase);
    w->trash = sim_trash_free(w->trash);
    return true;
}

static bool life_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_IS_PREPARED)
        return sim_life_prepare(w->o.life);
    if (phase == SIM_PHASE_HAS_DONE_ENOUGH)
        return sim_life_did_enough(w->o.life);
    if (phase == SIM_PHASE_START)
        sim_life_start(w->o.life);
    else if (phase == SIM_PHASE_TICK)
        sim_life_look(w->o.life);
    else if (phase == SIM_PHASE_STOP)
        sim_life_heal(w->o.life);
    else if (phase == SIM_PHASE_CHECK)
        sim_life_judge(w->o.life);
    else if (phase == SIM_PHASE_END)
        sim_life_end(w->o.life);
    return true;
}

static bool unclean_step(struct sim_workloads *w, enum sim_phase phase)
{
    return sim_unclean_step(w->unclean, &w->o, phase);
}

static bool mover_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (phase == SIM_PHASE_IS_WHOLE)
        return sim_mover_settled(w->mover);
    if (phase == SIM_PHASE_START)
        w->mover = sim_mover_new(w->o.world, w->o.cluster, &w->o.client);
    else if (phase == SIM_PHASE_HEAL)
        sim_mover_heal(w->mover);
    else if (phase == SIM_PHASE_CHECK_DISKS)
        sim_mover_check(w->mover, w->o.checks);
    else if (phase == SIM_PHASE_END)
        w->mover = sim_mover_free(w->mover);
    return true;
}

/* The checkers of corruption and of unclean elections expect a log to stay on its disk. The
 * mover would give the trial's single replicas two more. */
static bool dirs_step(struct sim_workloads *w, enum sim_phase phase)
{
    if (!sim_cluster_has_several_disks(w->o.cluster))
        return true;
    if (phase == SIM_PHASE_START && w->corrupt == NULL && w->unclean == NULL)
        w->dirs_mover = sim_dirs_mover_new(w->o.world, w->o.cluster, &w->o.client);
    else if (phase == SIM_PHASE_BEFORE_HEAL || phase == SIM_PHASE_END)
        w->dirs_mover = sim_dirs_mover_free(w->dirs_mover, &w->dirs_moves);
    else if (phase == SIM_PHASE_CHECK_LAST && w->membership == NULL)
        sim_dirs_trial_run(&w->o, w->mover == NULL);
    return true;
}

static bool corrupt_step(struct sim_workloads *w, enum sim_phase phase)
{
    return sim_corrupt_step(w->corrupt, phase);
}

bool sim_workloads_step(struct sim_workloads *w, enum sim_phase phase)
{
    typedef bool step_fn(struct sim_workloads *, enum sim_phase);
    /* The order decides what a seed does, so the regression seeds depend on both lists. */
    static step_fn *const usual[] = {
        slow_disks_step, membership_step, groups_step, admin_step,     security_step, mixed_step,
        txns_step,       shares_step,     life_step,   mover_step,     corrupt_step,  unclean_step,
        trash_step,      streams_step,    dirs_step,   full_disk_step, NULL};
    static step_fn *const preparing[] = {groups_step,  life_step,    txns_step,    shares_step,
                                         mixed_step,   corrupt_step, unclean_step, trash_step,
                                         streams_step, NULL};
    for (step_fn *const *step = phase == SIM_PHASE_IS_PREPARED ? preparing : usual; *step != NULL;
         step++) {
        if (!(*step)(w, phase))
            return false;
    }
    return true;
}

struct sim_workloads *sim_workloads_new(uint64_t seed, struct sim_cluster_options *cluster)
{
    struct sim_workloads *w = kb_new(struct sim_workloads);
    w->seed = seed;
    w->membership = sim_membership_new(seed, cluster);
    w->full_disk = sim_full_disk_new(seed, cluster->checks);
    cluster->disks_keep_data |= sim_corrupt_wanted(seed);
    w->unclean = sim_unclean_new(seed, cluster);
    cluster->offsets_retention_ms = sim_groups_retention_ms(seed);
    cluster->txn_ids_kept_ms = sim_txns_expiration_ms(seed);
    return w;
}

struct sim_workloads *sim_workloads_free(struct sim_workloads *w)
{
    (void)sim_groups_free(w->groups);
    (void)sim_full_disk_free(w->full_disk);
    (void)sim_unclean_free(w->unclean);
    (void)sim_corrupt_free(w->corrupt);
    return kb_free(w);
}

bool sim_workloads_change_voters(const struct sim_workloads *w)
{
    return w->membership != NULL;
}

void sim_workloads_configure(const struct sim_workloads *w, struct node_config *config)
{
    sim_mixed_configure(config);
    sim_streams_configure(w->seed, config);
    sim_full_disk_configure(w->full_disk, config);
    sim_trash_configure(w->seed, config);
    if (sim_shares_wanted(w->seed))
        sim_shares_configure(config);
    if (has_security(w))
        sim_security_configure(config);
    sim_logins_configure(config, w->seed);
}

void sim_workloads_begin(struct sim_workloads *w, const struct sim_workloads_options *options)
{
    w->o = *options;
    const struct sim_workloads_options *o = &w->o;
    struct sim_groups_options groups = {
        .client = o->client, .checks = o->checks, .cluster = o->cluster};
    struct sim_txns_options txns = {
        .client = o->client, .checks = o->checks, .cluster = o->cluster};
    sim_full_disk_watch(w->full_disk, o->cluster);
    if (sim_groups_wanted(w->seed))
        w->groups = sim_groups_new(o->world, &groups);
    if (sim_txns_wanted(w->seed))
        w->txns = sim_txns_new(o->world, &txns);
    if (sim_shares_wanted(w->seed))
        w->shares = sim_shares_new(o->world, o->cluster, o->checks, &o->client);
    w->mixed = sim_mixed_new(o->world, &o->client, o->checks);
    w->streams = sim_streams_new(w->seed, o);
    w->trash = sim_trash_new(w->seed, o);
    sim_life_begin(o->life, o->world, o->cluster, &o->client);
    if (sim_corrupt_wanted(w->seed))
        w->corrupt = sim_corrupt_new(o);
}

void sim_workloads_count_faults(const struct sim_workloads *w, uint64_t *faults)
{
    sim_corrupt_count(w->corrupt, faults);
    faults[SIM_FAULT_DISK_MOVE] = w->dirs_moves;
}

void sim_workloads_describe(struct sim_workloads *w, FILE *out)
{
    if (w->groups != NULL)
        sim_groups_describe(w->groups, out);
}
