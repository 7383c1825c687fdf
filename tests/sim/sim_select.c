#include "tests/sim/sim_select.h"

#include <string.h>

#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/groups/sim_mixed_run.h"
#include "tests/sim/groups/sim_share_run.h"
#include "tests/sim/groups/sim_streams_run.h"
#include "tests/sim/recovery/sim_corrupt.h"
#include "tests/sim/recovery/sim_majority.h"
#include "tests/sim/recovery/sim_trash.h"
#include "tests/sim/recovery/sim_unclean.h"
#include "tests/sim/sim_group_run.h"
#include "tests/sim/sim_kind.h"
#include "tests/sim/sim_membership.h"
#include "tests/sim/sim_mover.h"
#include "tests/sim/sim_run.h"
#include "tests/sim/txn/sim_txn_run.h"

struct sim_selection {
    const char *name;
    uint32_t kinds;                /* a bit for each enum sim_kind */
    bool (*wanted)(uint64_t seed); /* NULL: all seeds of those kinds */
};

enum { ONE_CLUSTER = 1U << SIM_KIND_ONE_CLUSTER };

/* Only with five nodes does an unclean election have two candidates. */
static bool has_unclean_choice(uint64_t seed)
{
    struct sim_cluster_options shape = {0};
    sim_run_draw_shape(seed, &shape);
    return shape.nodes == SIM_CLUSTER_NODES_MAX && sim_unclean_wanted(seed, shape.nodes);
}

static const struct sim_selection selections[] = {
    {"mirrors", 1U << SIM_KIND_MIRROR, NULL},
    {"tiers", 1U << SIM_KIND_TIER | 1U << SIM_KIND_MIXED | 1U << SIM_KIND_BEHIND, NULL},
    {"mixed", 1U << SIM_KIND_MIXED, NULL},
    {"disks", UINT32_MAX, sim_disks_wanted},
    {"one-cluster", ONE_CLUSTER, NULL},
    {"classic-groups", ONE_CLUSTER, sim_groups_wanted},
    {"consumer-groups", ONE_CLUSTER, sim_mixed_wanted},
    {"share-groups", ONE_CLUSTER, sim_shares_wanted},
    {"streams-groups", ONE_CLUSTER, sim_streams_wanted},
    {"transactions", ONE_CLUSTER, sim_txns_wanted},
    {"membership", ONE_CLUSTER, sim_membership_wanted},
    {"lost-majority", ONE_CLUSTER, sim_majority_wanted},
    {"moves", ONE_CLUSTER, sim_mover_wanted},
    {"corruption", ONE_CLUSTER, sim_corrupt_wanted},
    {"trash", ONE_CLUSTER, sim_trash_wanted},
    {"unclean-choice", ONE_CLUSTER, has_unclean_choice},
    {0},
};

const struct sim_selection *sim_selection_named(const char *name)
{
    for (const struct sim_selection *s = selections; s->name != NULL; s++) {
        if (strcmp(s->name, name) == 0)
            return s;
    }
    return NULL;
}

bool sim_selection_has(const struct sim_selection *s, uint64_t seed)
{
    return s == NULL ||
           ((s->kinds >> sim_kind_of(seed) & 1) != 0 && (s->wanted == NULL || s->wanted(seed)));
}

void sim_selection_print_names(FILE *out)
{
    for (const struct sim_selection *s = selections; s->name != NULL; s++)
        (void)fprintf(out, "%s%c", s->name, s[1].name != NULL ? ' ' : '\n');
}
