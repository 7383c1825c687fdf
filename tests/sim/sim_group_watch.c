#include "tests/sim/sim_group_watch.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/sim/sim_env.h"
#include "tests/sim/sim_group_log.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_probe.h"

#define MARGIN_US 200000
#define SILENT_US 200000 /* longer than between two frames of a link that is well */
#define PAUSE_US 250000  /* of a process: others are given that time, too (rule 7.3) */

struct watched {
    bool coordinates;
    uint64_t event_us;   /* its last event */
    uint64_t running_us; /* without a pause since then */
    /* It has been silent around this leader of this epoch since then; 0: it has not, or does not
     * lead. */
    uint64_t leads_us;
    int32_t leader_epoch;
    uint64_t cut_off_us; /* it has to know since then; 0: it has not to */
};

struct sim_group_watch {
    struct sim_group_watch_options options;
    struct watched nodes[SIM_CLUSTER_NODES_MAX];
};

static uint64_t max_of(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* When it last heard any other broker. */
static uint64_t heard_us(const struct sim_group_watch *w, uint32_t node)
{
    uint64_t newest = 0;
    for (uint32_t i = 0; i < sim_cluster_nodes(w->options.cluster); i++) {
        if (i != node)
            newest = max_of(newest, sim_net_heard_us(sim_cluster_host(w->options.cluster, i),
                                                     sim_cluster_host(w->options.cluster, node)));
    }
    return newest;
}

/* Rule 3.7: neither a controller nor anybody who has a copy was heard for a session, whoever they
 * are. */
static uint64_t cut_off_since(struct sim_group_watch *w, uint32_t node, uint64_t now_us)
{
    struct watched *at = &w->nodes[node];
    const struct node *n = sim_cluster_node(w->options.cluster, node);
    struct sim_leader_view view;
    uint64_t heard = heard_us(w, node);
    /* The only voter is the controller, and always hears itself. */
    bool only_voter = sim_metadata_check_votes(sim_cluster_metadata(w->options.cluster))->voters ==
                      2U << node;
    if (only_voter || now_us - heard < SILENT_US ||
        !sim_probe_leads(n, SIM_GROUP_TOPIC, 0, &view) ||
        !sim_probe_has_others(n, SIM_GROUP_TOPIC, 0)) {
        at->leads_us = 0;
        return 0;
    }
    if (at->leads_us == 0 || at->leader_epoch != view.leader_epoch) {
        at->leads_us = now_us;
        at->leader_epoch = view.leader_epoch;
    }
    uint64_t since_us = max_of(max_of(heard, at->leads_us), at->running_us) +
                        sim_probe_session_ms(n) * 1000 + MARGIN_US;
    return since_us <= now_us ? since_us : 0;
}

static void on_node_event(void *arg, uint32_t node)
{
    struct sim_group_watch *w = arg;
    struct watched *at = &w->nodes[node];
    const struct node *n = sim_cluster_node(w->options.cluster, node);
    struct sim_env *env = sim_cluster_env(w->options.cluster, node);
    bool up = n != NULL && env != NULL && !sim_env_is_down(env);
    bool coordinates = up && sim_probe_coordinates(n, 0);
    uint64_t now_us = sim_world_now_us(w->options.world);
    if (!up || now_us - at->event_us > PAUSE_US)
        at->running_us = now_us;
    at->event_us = now_us;
    at->cut_off_us = up ? cut_off_since(w, node, now_us) : 0;
    sim_group_check_cut_off(w->options.check, (int32_t)node + 1, at->cut_off_us);
    if (up && (coordinates || at->coordinates)) /* it may answer and resign in one event */
        sim_group_offsets_committed(w->options.offsets,
                                    sim_probe_high_watermark(n, SIM_GROUP_TOPIC, 0));
    if (coordinates == at->coordinates)
        return;
    at->coordinates = coordinates;
    sim_world_note(w->options.world, "node %u %s", node + 1,
                   coordinates ? "coordinates" : "resigns");
    if (coordinates)
        sim_check(w->options.checks, SIM_CHECK_G2, sim_probe_may_coordinate(n, 0),
                  "node %u coordinates before it leads, or before its epoch is committed",
                  node + 1);
    sim_group_check_coordinator(w->options.check, (int32_t)node + 1, coordinates, now_us);
}

struct sim_group_watch *sim_group_watch_new(const struct sim_group_watch_options *options)
{
    struct sim_group_watch *w = kb_new(struct sim_group_watch);
    w->options = *options;
    sim_cluster_on_event(options->cluster, on_node_event, w);
    return w;
}

struct sim_group_watch *sim_group_watch_free(struct sim_group_watch *w)
{
    if (w == NULL)
        return NULL;
    sim_cluster_on_event(w->options.cluster, NULL, NULL);
    free(w);
    return NULL;
}

bool sim_group_watch_coordinates(const struct sim_group_watch *w, uint32_t node)
{
    return w->nodes[node].coordinates;
}

bool sim_group_watch_is_cut_off(const struct sim_group_watch *w, uint32_t node)
{
    return w->nodes[node].cut_off_us != 0;
}
