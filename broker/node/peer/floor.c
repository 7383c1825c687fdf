#include "broker/node/peer/floor.h"

#include "broker/node/base/notices.h"
#include "broker/node/peer/hello.h"
#include "broker/node/peer/private.h"
#include "coordinator/metadata/floor.h"

#define NOTICE_KEY "floor"

bool node_floor_is_below(const struct node *n)
{
    return n->network->required_levels.level[META_FEATURE_KVORUM] < META_KVORUM_FLOOR;
}

void node_floor_reached(struct node *n)
{
    (void)node_notice_clear(n, NOTICE_KEY);
}

void node_floor_lost(struct node *n)
{
    node_links_close(n); /* the hellos of this node had no minimum */
}

void node_floor_note_hello(struct node *n, const Kvorum__PeerHello *h)
{
    if (!node_floor_is_below(n) || n->cluster_id == NULL || h->cluster_id == NULL ||
        strcmp(n->cluster_id, h->cluster_id) != 0 || h->node_id < 0)
        return;
    struct kb_map *old_nodes = &n->network->old_nodes;
    const int16_t level_max = node_hello_supported(h).range[META_FEATURE_KVORUM].max;
    if (level_max > META_KVORUM_FLOOR)
        (void)kb_map_remove(old_nodes, (uint32_t)h->node_id);
    else if (old_nodes->count < NODE_BROKERS_MAX)
        (void)kb_map_put(old_nodes, (uint32_t)h->node_id, n);
    if (level_max < META_KVORUM_FLOOR || node_floor_is_refused(n, h))
        node_floor_report(n, h->node_id);
}

bool node_floor_is_refused(const struct node *n, const Kvorum__PeerHello *h)
{
    static const char start[] = "the cluster is finalized at kvorum.version=";
    return node_floor_is_below(n) && h->refusal != NULL &&
           node_hello_supported(h).range[META_FEATURE_KVORUM].max <= META_KVORUM_FLOOR &&
           strncmp(h->refusal, start, strlen(start)) == 0;
}

int32_t node_floor_old_node(const struct node *n)
{
    size_t cursor = 0;
    uint64_t id = 0;
    return kb_map_next(&n->network->old_nodes, &cursor, &id) != NULL ? (int32_t)id : -1;
}

void node_floor_report(struct node *n, int32_t old_node_id)
{
    if (node_notice_set(n, NOTICE_KEY, NODE_NOTICE_PROBLEM,
                        "it stays out, because " META_BELOW_FLOOR_TEXT))
        kb_log_error("link", "event=below_floor old_node=%d why=\"" META_BELOW_FLOOR_TEXT "\"",
                     old_node_id);
}
