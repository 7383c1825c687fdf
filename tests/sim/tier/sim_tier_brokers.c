/* Each step follows from the newest image, so lost and late requests need no care. The topic "late"
 * may be in the trash when its broker is retired, and must still end with three replicas. */
#include "tests/sim/sim_cluster_history.h"
#include "tests/sim/disks/sim_dirs_mover.h"
#include "tests/sim/sim_faults.h"
#include "tests/sim/tier/sim_tier_private.h"

enum { REPLICAS = SIM_MIRROR_NODES, RETIRED_ID = SIM_TIER_NODES_MAX, MOVE_MS_MAX = 1000 };

struct sim_tier_brokers {
    struct sim_mirror_actor actor; /* first */
    struct sim_dirs_mover *dirs_mover;
    uint64_t disk_moves;
    uint64_t move_ms, retire_ms;
};

/* To all brokers but one. */
static void reassign(struct sim_tier_brokers *b, const struct meta_partition *p, int32_t without)
{
    int32_t ids[REPLICAS];
    int32_t first = (int32_t)sim_mirror_draw(b->actor.mirror, 0, REPLICAS - 1);
    for (int32_t i = 0; i < REPLICAS; i++)
        ids[(first + i) % REPLICAS] = (without + i) % SIM_TIER_NODES_MAX + 1;
    struct kw_alter_partition_reassignments_request_partition partition = {
        .partition_index = p->index, .replicas = ids, .replicas_count = REPLICAS};
    struct kw_alter_partition_reassignments_request_topic topic = {
        .name = kw_str_of(p->topic->name), .partitions = &partition, .partitions_count = 1};
    struct kw_alter_partition_reassignments_request rq = {.timeout_ms = SIM_MIRROR_CALL_MS,
                                                          .allow_replication_factor_change = true,
                                                          .topics = &topic,
                                                          .topics_count = 1};
    sim_world_note(b->actor.mirror->world, "reassign %s-%d to %d,%d,%d", p->topic->name, p->index,
                   ids[0], ids[1], ids[2]);
    sim_mirror_actor_call(&b->actor, SIM_ANY_BROKER, KW_API_ALTER_PARTITION_REASSIGNMENTS, &rq,
                          NULL);
}

static void move_any(struct sim_tier_brokers *b, const struct meta_image *image)
{
    struct sim_mirror *m = b->actor.mirror;
    const struct meta_topic *t =
        meta_image_topic_at(image, sim_mirror_draw(m, 0, meta_image_topics_count(image) - 1));
    const struct meta_partition *p = t->partitions[sim_mirror_draw(m, 0, t->partitions_count - 1)];
    b->move_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 0, MOVE_MS_MAX);
    reassign(b, p, (int32_t)sim_mirror_draw(m, 1, SIM_TIER_NODES_MAX));
}

/* NULL if there is none. */
static const struct meta_partition *find(const struct meta_image *image,
                                         bool (*matches)(const struct meta_partition *))
{
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        for (size_t k = 0; k < t->partitions_count; k++) {
            if (matches(t->partitions[k]))
                return t->partitions[k];
        }
    }
    return NULL;
}

static bool is_on_retired(const struct meta_partition *p)
{
    return meta_partition_replica(p, RETIRED_ID) >= 0;
}

static bool stays_on_retired(const struct meta_partition *p)
{
    return meta_partition_moving(p) ? meta_ids_contain(p->replicas, p->target_count, RETIRED_ID)
                                    : is_on_retired(p);
}

static bool is_unsettled(const struct meta_partition *p)
{
    return meta_partition_moving(p) || p->replicas_count != REPLICAS;
}

static void tell_holders(struct sim_cluster *c, uint32_t nodes)
{
    for (uint32_t p = 0; p < sim_cluster_partitions(c); p++)
        sim_replica_check_assign(sim_cluster_replicas(c), p, (1U << nodes) - 1);
}

/* The broker runs again if a topic returns to it from the trash before it is unregistered. */
static void retire(struct sim_tier_brokers *b, const struct meta_image *image)
{
    struct sim_cluster *c = b->actor.side->cluster;
    const struct kw_unregister_broker_request rq = {.broker_id = RETIRED_ID};
    const struct meta_partition *p = find(image, stays_on_retired);
    bool drained = find(image, is_on_retired) == NULL;
    sim_cluster_hold(c, RETIRED_ID - 1, drained);
    tell_holders(c, drained ? REPLICAS : SIM_TIER_NODES_MAX);
    if (p != NULL)
        reassign(b, p, RETIRED_ID);
    else if (drained && sim_cluster_env(c, RETIRED_ID - 1) != NULL)
        (void)sim_cluster_stop(c, RETIRED_ID - 1);
    else if (drained && meta_image_broker(image, RETIRED_ID) != NULL)
        sim_mirror_actor_call(&b->actor, SIM_ANY_BROKER, KW_API_UNREGISTER_BROKER, &rq, NULL);
}

void sim_tier_brokers_tick(struct sim_tier_brokers *b)
{
    const struct meta_image *image = sim_mirror_image(b->actor.side);
    uint64_t now_ms = sim_mirror_now_ms(b->actor.mirror);
    if (b->actor.mirror->calm)
        b->dirs_mover = sim_dirs_mover_free(b->dirs_mover, &b->disk_moves);
    if (image == NULL || !sim_mirror_actor_is_due(&b->actor))
        return;
    if (now_ms >= b->retire_ms)
        retire(b, image);
    else if (now_ms >= b->move_ms)
        move_any(b, image);
}

bool sim_tier_brokers_are_settled(const struct sim_tier_brokers *b)
{
    const struct meta_image *image = sim_mirror_image(b->actor.side);
    return image != NULL && meta_image_broker(image, RETIRED_ID) == NULL &&
           find(image, is_unsettled) == NULL;
}

void sim_tier_brokers_count_faults(const struct sim_tier_brokers *b, uint64_t *faults)
{
    faults[SIM_FAULT_WIPE]++;
    faults[SIM_FAULT_DISK_MOVE] += b->disk_moves;
}

static void wipe(struct sim_mirror *m)
{
    struct sim_cluster *c = m->source.cluster;
    uint32_t node = (uint32_t)sim_mirror_draw(m, 0, SIM_MIRROR_NODES - 1);
    sim_cluster_kill(c, node, true);
    while (sim_cluster_env(c, node) != NULL)
        (void)sim_world_step(m->world);
    sim_cluster_replace_disk(c, node, NULL);
    sim_cluster_start(c, node);
}

struct sim_tier_brokers *sim_tier_brokers_new(struct sim_tier *t, uint64_t duration_ms)
{
    struct sim_tier_brokers *b = kb_new(struct sim_tier_brokers);
    struct sim_mirror *m = &t->m;
    sim_mirror_actor_init(&b->actor, m, &m->source);
    b->retire_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 0, duration_ms);
    b->dirs_mover = sim_dirs_mover_new(m->world, m->source.cluster, &m->source.client);
    tell_holders(m->source.cluster, SIM_TIER_NODES_MAX);
    wipe(m);
    return b;
}

void sim_tier_brokers_free(struct sim_tier_brokers *b)
{
    if (b == NULL)
        return;
    (void)sim_dirs_mover_free(b->dirs_mover, &b->disk_moves);
    (void)sim_client_free(b->actor.client);
    (void)kb_free(b);
}
