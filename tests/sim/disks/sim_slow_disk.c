#include "tests/sim/disks/sim_slow_disk.h"

#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_env.h"
#include "tests/sim/disks/sim_mounts.h"

enum { VICTIMS_MAX = 2 };

struct victim {
    struct sim_slow_disks *owner;
    struct sim_disk *disk;
    struct kb_timer *timer;
    bool slow;
};

struct sim_slow_disks {
    struct sim_cluster *cluster;
    struct kb_prng prng;
    uint64_t bytes_per_s; /* of a disk that is not slow */
    struct victim victims[VICTIMS_MAX];
};

static void set_speed(struct sim_disk *d, uint64_t bytes_per_s, uint32_t sync_delay_us)
{
    sim_disk_settings(d)->bytes_per_s = bytes_per_s;
    sim_disk_settings(d)->sync_delay_us = sync_delay_us;
}

static void set_all(struct sim_slow_disks *s, uint64_t bytes_per_s)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(s->cluster); i++) {
        struct sim_host *host = sim_cluster_host(s->cluster, i);
        for (uint32_t d = 0; d < sim_host_disks(host); d++)
            set_speed(sim_host_disk_at(host, d), bytes_per_s, 0);
    }
}

static struct sim_disk *draw_disk(struct sim_slow_disks *s, uint32_t node)
{
    struct sim_host *host = sim_cluster_host(s->cluster, node);
    uint32_t count = sim_host_disks(host);
    return sim_host_disk_at(host, count > 1 ? (uint32_t)kb_prng_below(&s->prng, count) : 0);
}

/* Either the bandwidth falls or the latency rises, for long enough to be noticed. */
static void toggle(void *arg)
{
    struct victim *v = arg;
    struct sim_slow_disks *s = v->owner;
    v->slow = !v->slow;
    if (!v->slow)
        set_speed(v->disk, s->bytes_per_s, 0);
    else if (kb_prng_below(&s->prng, 2) == 0)
        set_speed(v->disk, kb_prng_range(&s->prng, 40000, 100000), 0);
    else
        set_speed(v->disk, s->bytes_per_s, (uint32_t)kb_prng_range(&s->prng, 15000, 60000));
    kb_timer_arm(v->timer, kb_prng_range(&s->prng, 4000, 9000));
}

struct sim_slow_disks *sim_slow_disks_new(struct sim_world *w, struct sim_cluster *c)
{
    struct sim_slow_disks *s = kb_new(struct sim_slow_disks);
    struct kb_env *env = sim_env_kb(sim_world_add_env(w, "slow-disks"));
    uint32_t nodes = sim_cluster_nodes(c);
    KB_ASSERT(nodes > 0);
    s->cluster = c;
    kb_prng_init(&s->prng, kb_prng_next(sim_world_prng(w)));
    s->bytes_per_s = kb_prng_range(&s->prng, 1000000, 8000000);
    set_all(s, s->bytes_per_s);
    uint32_t first = (uint32_t)kb_prng_below(&s->prng, nodes);
    uint32_t count = 1 + (uint32_t)kb_prng_below(&s->prng, VICTIMS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct victim *v = &s->victims[i];
        *v = (struct victim){.owner = s, .disk = draw_disk(s, (first + i) % nodes)};
        v->timer = kb_timer_new(env, toggle, v);
        kb_timer_arm(v->timer, kb_prng_range(&s->prng, 500, 4000 + 6000 * (uint64_t)i));
    }
    return s;
}

struct sim_slow_disks *sim_slow_disks_free(struct sim_slow_disks *s)
{
    if (s == NULL)
        return NULL;
    for (size_t i = 0; i < VICTIMS_MAX; i++)
        (void)kb_timer_free(s->victims[i].timer);
    set_all(s, 0);
    return kb_free(s);
}
