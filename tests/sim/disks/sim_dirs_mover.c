#include "tests/sim/disks/sim_dirs_mover.h"

#include "coordinator/metadata/image.h"
#include "proto/base/mem.h"
#include "proto/kafka/messages.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/recovery/sim_trash_check.h"

enum { TIMEOUT_MS = 1000 };

struct sim_dirs_mover {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_client *client;
    struct kb_timer *tick;
    struct kb_prng prng;
    uint64_t choice; /* of the last replica */
    uint64_t moves;
};

static void on_response(void *arg, const void *response)
{
    struct sim_dirs_mover *m = arg;
    const struct kw_alter_replica_log_dirs_response *r = response;
    m->moves += r != NULL && r->results_count == 1 &&
                r->results[0].partitions[0].error_code == KW_NONE;
}

static void move(struct sim_dirs_mover *m, const struct meta_partition *p, int32_t broker)
{
    uint32_t node = (uint32_t)broker - 1;
    uint32_t disks = sim_host_disks(sim_cluster_host(m->cluster, node));
    int32_t from = sim_cluster_assigned_disk(m->cluster, node, p->topic->id.bytes, p->index);
    uint32_t to = (uint32_t)(from + (int32_t)kb_prng_range(&m->prng, 1, disks - 1)) % disks;
    int32_t index = p->index;
    struct kw_alter_replica_log_dirs_request_topic topic = {
        .name = kw_str_of(p->topic->name), .partitions = &index, .partitions_count = 1};
    struct kw_alter_replica_log_dirs_request_dir dir = {
        .path = kw_str_of(sim_mount_data_dir(to)), .topics = &topic, .topics_count = 1};
    struct kw_alter_replica_log_dirs_request rq = {.dirs = &dir, .dirs_count = 1};
    sim_world_note(m->world, "move %s-%d of node %d from disk %d to %u", p->topic->name, index,
                   broker, from, to);
    sim_client_call(m->client, broker, KW_API_ALTER_REPLICA_LOG_DIRS, &rq, on_response, m);
}

static void on_tick(void *arg)
{
    struct sim_dirs_mover *m = arg;
    const struct meta_image *image = sim_trash_newest_image(m->cluster);
    bool soon = kb_prng_below(&m->prng, 3) == 0;
    kb_timer_arm(m->tick,
                 soon ? kb_prng_range(&m->prng, 1, 30) : kb_prng_range(&m->prng, 100, 900));
    if (image == NULL)
        return;
    if (kb_prng_below(&m->prng, 3) != 0)
        m->choice = kb_prng_next(&m->prng);
    const struct meta_topic *t = meta_image_topic_at(image,
                                                     m->choice % meta_image_topics_count(image));
    const struct meta_partition *p = t->partitions[(m->choice >> 20) % t->partitions_count];
    move(m, p, p->replicas[(m->choice >> 40) % p->replicas_count]);
}

struct sim_dirs_mover *sim_dirs_mover_new(struct sim_world *world, struct sim_cluster *cluster,
                                          const struct sim_client_options *client)
{
    struct sim_dirs_mover *m = kb_new(struct sim_dirs_mover);
    struct kb_env *env = sim_env_kb(sim_world_add_env(world, "dirs-mover"));
    m->world = world;
    m->cluster = cluster;
    kb_prng_init(&m->prng, sim_world_seed(world) ^ UINT64_C(0x646d6f7665));
    m->client = sim_client_new(env, client);
    sim_client_set_timeout(m->client, TIMEOUT_MS);
    sim_client_set_version(m->client, KW_API_ALTER_REPLICA_LOG_DIRS,
                           (int16_t)kb_prng_range(&m->prng, 1, 2));
    sim_client_refresh(m->client);
    m->tick = kb_timer_new(env, on_tick, m);
    kb_timer_arm(m->tick, 100);
    return m;
}

struct sim_dirs_mover *sim_dirs_mover_free(struct sim_dirs_mover *m, uint64_t *moves)
{
    if (m == NULL)
        return NULL;
    *moves += m->moves;
    (void)sim_client_free(m->client);
    (void)kb_timer_free(m->tick);
    return kb_free(m);
}
