/* One of the run's topics is deleted and another takes its name, as when a mirror copies a topic
 * anew. The checkers of the partitions then start again, and ignore what is left of the first. */
#include "broker/node/partition/partition.h"
#include "tests/sim/sim_cluster_private.h"

bool sim_cluster_is_deleted(const struct sim_cluster *c, const uint8_t topic_id[16])
{
    if (!c->options.topics_return)
        return false;
    const struct sim_metadata_check *metadata = sim_cluster_metadata(c);
    return sim_metadata_check_topic(metadata, topic_id) &&
           !sim_metadata_check_has_topic(metadata, topic_id, UINT64_MAX);
}

bool sim_member_has_deleted(const struct member *m, uint32_t partition)
{
    const struct sim_cluster *c = m->cluster;
    uint32_t topic = 0;
    int32_t index = 0;
    if (!c->options.topics_return)
        return false;
    sim_topics_split(c->options.topics, partition, &topic, &index);
    for (const struct node_partition *p = node_partition_first(m->node); p != NULL;
         p = node_partition_next(p)) {
        if (node_partition_index(p) == index &&
            strcmp(node_partition_topic(p), c->options.topics->topic[topic].name) == 0 &&
            sim_cluster_is_deleted(c, node_partition_topic_id(p)->bytes))
            return true;
    }
    return false;
}

static bool is_deleted(void *arg, const uint8_t topic_id[16])
{
    return sim_cluster_is_deleted(arg, topic_id);
}

static void forget_partition(struct sim_cluster *c, uint32_t partition)
{
    sim_epoch_check_forget(c->epochs, partition);
    sim_replica_check_forget(c->replicas, partition, is_deleted);
    sim_peer_check_forget(c->peers, partition);
    for (uint32_t i = 0; i < c->options.nodes; i++) {
        struct member *m = &c->members[i];
        m->led[partition] = (struct led){0};
        m->recovering[partition] = false;
        m->durable[partition] = 0;
    }
}

void sim_cluster_forget_deleted(struct sim_cluster *c)
{
    uint32_t first = 0;
    for (uint32_t t = 0; t < c->options.topics->count; t++) {
        uint32_t end = first + (uint32_t)c->options.topics->topic[t].partitions;
        if (sim_cluster_is_deleted(c, c->topic_ids[t])) {
            memset(c->topic_ids[t], 0, sizeof(c->topic_ids[t]));
            for (uint32_t p = first; p < end; p++)
                forget_partition(c, p);
        }
        first = end;
    }
}
