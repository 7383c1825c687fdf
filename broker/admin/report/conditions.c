#include "broker/admin/report/conditions.h"

bool cli_cluster_is_outdated(const struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        if (s != NULL && (s->in_office ||
                          (strcmp(s->state, "starting") != 0 && strcmp(s->state, "joining") != 0)))
            return false;
    }
    return c->best != NULL && c->best->cluster_id != NULL;
}

const char *cli_node_condition(const struct cli_node *n)
{
    const char *state = cli_node_state(n);
    if (strcmp(state, "running") != 0)
        return state;
    if (cli_node_is_out_of_reach(n))
        return "out of reach";
    return n->in_isr < n->assigned ? "catching up" : state;
}

size_t cli_node_in_sync(const struct cli_node *n)
{
    return cli_node_is_up(n) ? n->in_isr : 0;
}

size_t cli_node_leading(const struct cli_node *n)
{
    return cli_node_is_in_service(n) ? n->leaders : 0;
}

size_t cli_spare_voters(const struct cli_cluster *c)
{
    return c->changes ? c->voters_up - (c->voters / 2 + 1) : 0;
}

/* Whether the node is known to be out of service. Missing responses do not prove that for a user
 * who is denied the status, who cannot tell a dead node from one that is out of reach. */
static bool is_out_of_service(const struct cli_cluster *c, int32_t node_id)
{
    const struct cli_node *n = cli_cluster_node(c, node_id);
    return c->best != NULL && c->best->denied == NULL && n != NULL && !cli_node_is_in_service(n);
}

const char *cli_replica_condition(const struct cli_cluster *c,
                                  const struct kw_metadata_response_partition *p, int32_t node_id)
{
    if (is_out_of_service(c, node_id) ||
        cli_ids_contain(p->offline_replicas, (size_t)p->offline_replicas_count, node_id))
        return "offline";
    return cli_ids_contain(p->isr_nodes, (size_t)p->isr_nodes_count, node_id) ? "in sync"
                                                                              : "out of sync";
}

struct cli_partition_health cli_partition_health(const struct cli_cluster *c,
                                                 const struct kw_metadata_response_partition *p,
                                                 int32_t factor, int32_t min_isr)
{
    int32_t in_sync = 0;
    for (int32_t i = 0; i < p->isr_nodes_count; i++)
        in_sync += !is_out_of_service(c, p->isr_nodes[i]);
    struct cli_partition_health h = {.leaderless = p->leader_id < 0 ||
                                                   is_out_of_service(c, p->leader_id),
                                     .under_min_isr = in_sync < min_isr,
                                     .under_replicated = in_sync < factor};
    h.color = h.leaderless || h.under_min_isr ? CLI_RED
              : h.under_replicated            ? CLI_YELLOW
                                              : CLI_PLAIN;
    h.condition = h.leaderless         ? "leaderless"
                  : h.under_min_isr    ? "below min ISR"
                  : h.under_replicated ? "under-replicated"
                                       : "in sync";
    return h;
}
