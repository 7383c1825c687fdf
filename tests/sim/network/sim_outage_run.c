/* Brokers with default timeouts on a network that fails.
 *
 * P53: an outage of up to 5 s, or one that nobody escapes, moves no leader and loses nothing. The
 * short one also refuses no request. If other replicas can serve a partition, they do so in time. A
 * replaced leader has acknowledged alone only for a moment, and one that moves by plan loses no
 * acknowledged record (4.16), and neither does a stop of all nodes (4.18). A returning follower
 * delays writes only briefly (3.1). */
#include "tests/sim/network/sim_outage_run.h"

#include "proto/base/mem.h"
#include "tests/sim/network/sim_outage_load.h"
#include "tests/sim/recovery/sim_trash_check.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_result.h"

enum {
    LIMIT_MS = 40000,
    SMALL_BYTES = 16,
    LARGE_BYTES = 2000,
    MTU_BYTES = 1400,
    FOLLOWER_PAUSE_MS = 3000, /* a controller's election may come first */
    LEADER_PAUSE_MS = 9000,
    BROKEN_LINK_PAUSE_MS = 15000,
    JOINING_PAUSE_MS = 2500,
    HIDDEN_MS = 5500, /* one end may learn of the resets only when its link times out */
    ALONE_MS = 400,   /* the leader's 50 ms begin with its next record, which may take 100 ms */
};

struct run {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_outage_load *load;
    struct sim_checks checks;
    struct kb_prng prng;
    uint32_t nodes;
    uint32_t victim, other; /* two brokers, as node indexes */
    int32_t epochs[SIM_OUTAGE_PARTITIONS];
    uint32_t fenced;   /* a mask of the nodes that have been fenced */
    int32_t preferred; /* the preferred leader after the last reassignment */
    int64_t began_ms;
    const char *fault;
};

static uint32_t draw(struct run *r, uint32_t least, uint32_t most)
{
    return (uint32_t)kb_prng_range(&r->prng, least, most);
}

static struct sim_host *host(const struct run *r, uint32_t node)
{
    return sim_cluster_host(r->cluster, node);
}

static void run_for(struct run *r, int64_t duration_ms)
{
    for (int64_t ms = 0; ms < duration_ms; ms += SIM_OUTAGE_TICK_MS) {
        const struct meta_image *image = sim_trash_newest_image(r->cluster);
        for (uint32_t i = 0; image != NULL && i < r->nodes; i++)
            r->fenced |= (uint32_t)!meta_image_broker_live(image, (int32_t)i + 1) << i;
        sim_outage_load_tick(r->load);
        sim_world_run_for(r->world, SIM_OUTAGE_TICK_MS);
    }
}

static bool await(struct run *r, bool (*is_done)(struct run *), const char *what)
{
    bool done = false;
    for (uint64_t ms = 0; ms < LIMIT_MS && !(done = is_done(r)); ms += 100)
        run_for(r, 100);
    return sim_check(&r->checks, SIM_CHECK_LIVE, done, "%s: not in time: %s", r->fault, what);
}

static bool is_whole(struct run *r)
{
    bool whole = true;
    for (int32_t i = 0; i < SIM_OUTAGE_PARTITIONS && whole; i++) {
        const struct meta_partition *p = sim_outage_partition(r->load, i);
        whole = p != NULL && p->isr_count == p->replicas_count;
    }
    for (uint32_t i = 0; i < r->nodes; i++)
        whole &= sim_cluster_is_member(r->cluster, i);
    return whole;
}

static bool is_read(struct run *r)
{
    return sim_outage_load_is_read(r->load);
}

static bool victim_leads(struct run *r)
{
    return sim_outage_partition(r->load, (int32_t)(r->nodes - 1 - r->victim))->leader ==
           (int32_t)r->victim + 1;
}

/* ---- one fault ---- */

static void begin(struct run *r, const char *fault, uint32_t value_bytes)
{
    uint32_t first = draw(r, 0, 2);
    r->victim = r->nodes - 1 - first;
    r->other = r->nodes - 1 - (first + draw(r, 1, 2)) % 3;
    sim_outage_load_write(r->load, value_bytes);
    run_for(r, draw(r, 500, 1000));
    sim_outage_load_reset(r->load);
    for (int32_t i = 0; i < SIM_OUTAGE_PARTITIONS; i++)
        r->epochs[i] = sim_outage_partition(r->load, i)->leader_epoch;
    r->fenced = 0;
    r->fault = fault;
    r->began_ms = sim_world_wall_ms(r->world);
    sim_world_note(r->world, "%s: node%u, node%u", fault, r->victim + 1, r->other + 1);
}

static struct sim_outage_counts end(struct run *r)
{
    sim_outage_load_write(r->load, 0);
    sim_net_heal_all(r->world);
    run_for(r, 2000);
    if (await(r, is_whole, "the cluster is whole"))
        (void)await(r, is_read, "all records are read");
    return sim_outage_load_counts(r->load);
}

static void cut(struct run *r, uint32_t a, uint32_t b)
{
    sim_net_cut(host(r, a), host(r, b));
    sim_net_cut(host(r, b), host(r, a));
}

static void isolate(struct run *r, uint32_t node)
{
    for (uint32_t i = 0; i < r->nodes; i++)
        cut(r, node, i);
}

static void expect_same_leaders(struct run *r, struct sim_outage_counts counts)
{
    bool same = r->fenced == 0;
    for (int32_t i = 0; i < SIM_OUTAGE_PARTITIONS; i++)
        same &= sim_outage_partition(r->load, i)->leader_epoch == r->epochs[i];
    sim_check(&r->checks, SIM_CHECK_P53, same, "%s: a leader has moved (fenced: %#x)", r->fault,
              r->fenced);
    sim_check(&r->checks, SIM_CHECK_P53, counts.lost == 0, "%s: %llu records are lost", r->fault,
              (unsigned long long)counts.lost);
}

/* victim_ms applies to the partition that the victim led. */
static void expect_pauses(struct run *r, int64_t victim_ms, int64_t others_ms)
{
    struct sim_outage_counts counts = sim_outage_load_counts(r->load);
    for (uint32_t i = 0; i < SIM_OUTAGE_PARTITIONS; i++)
        sim_check(&r->checks, SIM_CHECK_P53,
                  counts.pause_ms[i] <= (i == r->nodes - 1 - r->victim ? victim_ms : others_ms),
                  "%s: partition %u took no writes for %lld ms", r->fault, i,
                  (long long)counts.pause_ms[i]);
}

static void expect_no_late_loss(struct run *r, struct sim_outage_counts counts)
{
    sim_check(&r->checks, SIM_CHECK_P53,
              counts.lost == 0 || counts.last_lost_ms <= r->began_ms + ALONE_MS,
              "%s: %llu records are lost, the last from %lld ms into it", r->fault,
              (unsigned long long)counts.lost, (long long)(counts.last_lost_ms - r->began_ms));
}

/* ---- faults ---- */

/* Each direction has its own backoff, so the victim is heard again long before it hears. */
static void clog_unevenly(struct run *r)
{
    uint64_t out_us = (uint64_t)draw(r, 1000, 2500) * 1000;
    uint64_t in_us = (uint64_t)draw(r, 2500, 4000) * 1000;
    for (uint32_t i = 0; i < r->nodes; i++) {
        if (i == r->victim)
            continue;
        sim_net_clog(host(r, r->victim), host(r, i), out_us);
        sim_net_clog(host(r, i), host(r, r->victim), in_us);
    }
    run_for(r, 4000);
}

/* A one-way cut is among these: without acknowledgements, TCP soon stops in both directions. */
static void short_outage(struct run *r)
{
    static const char *const names[] = {"short isolation", "short general outage", "short cut",
                                        "uneven return"};
    uint32_t kind = draw(r, 0, 3);
    begin(r, names[kind], SMALL_BYTES);
    for (uint32_t i = 0; i < r->nodes; i++) {
        if (kind == 1 || (kind == 0 && i == r->victim))
            isolate(r, i);
    }
    if (kind == 2)
        cut(r, r->victim, r->other);
    if (kind == 3)
        clog_unevenly(r);
    run_for(r, draw(r, 1000, 5000));
    if (kind == 0)
        expect_pauses(r, LIMIT_MS, FOLLOWER_PAUSE_MS);
    sim_net_heal_all(r->world);
    run_for(r, 2000);
    struct sim_outage_counts counts = end(r);
    expect_same_leaders(r, counts);
    sim_check(&r->checks, SIM_CHECK_P53, counts.refused == 0, "%s: %llu requests were refused",
              r->fault, (unsigned long long)counts.refused);
}

/* Stalls all disks together, as on one host. With five nodes, two brokers are idle and notice
 * nothing. */
static void shared_stall(struct run *r)
{
    uint32_t stall_ms = draw(r, 3200, 6000);
    begin(r, "shared stall", SMALL_BYTES);
    for (uint32_t i = 0; i < r->nodes; i++)
        sim_disk_stall(sim_host_disk(host(r, i)), stall_ms);
    run_for(r, stall_ms + 2000);
    struct sim_outage_counts counts = end(r);
    expect_same_leaders(r, counts);
    sim_check(&r->checks, SIM_CHECK_P53, counts.refused == 0, "%s: %llu requests were refused",
              r->fault, (unsigned long long)counts.refused);
}

/* TCP's backoff brings the links back one by one. */
static void general_outage(struct run *r)
{
    begin(r, "general outage", SMALL_BYTES);
    for (uint32_t i = 0; i < r->nodes; i++)
        isolate(r, i);
    run_for(r, draw(r, 6000, 20000));
    sim_net_heal_all(r->world);
    isolate(r, r->victim);
    run_for(r, draw(r, 0, 3000));
    expect_same_leaders(r, end(r));
}

static void lost_host(struct run *r)
{
    begin(r, "lost host", SMALL_BYTES);
    isolate(r, r->victim);
    run_for(r, 12000);
    expect_pauses(r, LEADER_PAUSE_MS, FOLLOWER_PAUSE_MS);
    expect_no_late_loss(r, end(r));
}

static void wrong_mtu(struct run *r)
{
    begin(r, "wrong MTU", LARGE_BYTES);
    for (uint32_t i = 0; i < r->nodes; i++) {
        sim_net_set_mtu(host(r, i), host(r, r->victim), MTU_BYTES);
        sim_net_set_mtu(host(r, r->victim), host(r, i), MTU_BYTES);
    }
    run_for(r, BROKEN_LINK_PAUSE_MS + 1000);
    expect_pauses(r, BROKEN_LINK_PAUSE_MS, BROKEN_LINK_PAUSE_MS);
    struct sim_outage_counts early = sim_outage_load_counts(r->load);
    bool stays_out = true;
    for (int64_t ms = 0; ms < 10000; ms += 100) {
        run_for(r, 100);
        for (int32_t i = 0; i < SIM_OUTAGE_PARTITIONS; i++)
            stays_out &= !meta_partition_in_isr(sim_outage_partition(r->load, i),
                                                (int32_t)r->victim + 1);
    }
    sim_check(&r->checks, SIM_CHECK_P53, stays_out, "%s: the broker is in an ISR", r->fault);
    sim_check(&r->checks, SIM_CHECK_P53,
              memcmp(early.pause_ms, sim_outage_load_counts(r->load).pause_ms,
                     sizeof(early.pause_ms)) == 0,
              "%s: writes have stopped again", r->fault);
    (void)end(r); /* small acks=1 requests may still get through, and be acknowledged alone */
}

static void broken_link(struct run *r)
{
    bool resets = draw(r, 0, 1) == 0;
    begin(r, resets ? "link with resets" : "broken link", SMALL_BYTES);
    int32_t controller = sim_cluster_controller(r->cluster);
    bool has_controller = controller == (int32_t)r->victim || controller == (int32_t)r->other;
    cut(r, r->victim, r->other);
    if (resets) {
        sim_net_reject(host(r, r->victim), host(r, r->other));
        sim_net_reject(host(r, r->other), host(r, r->victim));
    }
    run_for(r, BROKEN_LINK_PAUSE_MS + 1000);
    expect_pauses(r, BROKEN_LINK_PAUSE_MS, BROKEN_LINK_PAUSE_MS);
    int64_t hidden_ms = sim_outage_load_counts(r->load).last_hidden_ms - r->began_ms;
    sim_check(&r->checks, SIM_CHECK_P53, has_controller || hidden_ms < HIDDEN_MS,
              "%s: Metadata hides a leader after %lld ms", r->fault, (long long)hidden_ms);
    struct sim_outage_counts counts = end(r);
    if (!has_controller)
        expect_same_leaders(r, counts);
}

/* The peers get resets, and the victim notices nothing. */
static void firewall(struct run *r)
{
    begin(r, "firewall", SMALL_BYTES);
    for (uint32_t i = 0; i < r->nodes; i++) {
        sim_net_reject(host(r, i), host(r, r->victim));
        sim_net_cut(host(r, r->victim), host(r, i));
    }
    run_for(r, draw(r, 300, 1200));
    expect_no_late_loss(r, end(r));
}

/* The controller loses all its links at once, and they return before it resigns. */
static void controller_reset(struct run *r)
{
    begin(r, "controller's links reset", SMALL_BYTES);
    uint32_t controller = (uint32_t)sim_cluster_controller(r->cluster);
    isolate(r, controller);
    for (uint32_t i = 0; i < r->nodes; i++)
        sim_net_reject(host(r, controller), host(r, i));
    run_for(r, draw(r, 300, 700));
    sim_net_heal_all(r->world);
    (void)end(r);
    sim_check(&r->checks, SIM_CHECK_P53, (r->fenced & ~(1U << controller)) == 0,
              "%s: it has fenced %#x", r->fault, r->fenced);
}

static void hang_and_die(struct run *r)
{
    enum { HANG_MS = 2000 };
    begin(r, "hang and die", SMALL_BYTES);
    sim_env_freeze(sim_cluster_env(r->cluster, r->victim));
    run_for(r, draw(r, 800, HANG_MS));
    sim_cluster_kill(r->cluster, r->victim, false);
    run_for(r, 4000);
    expect_pauses(r, HANG_MS + 1500, FOLLOWER_PAUSE_MS);
    sim_cluster_start(r->cluster, r->victim);
    (void)end(r);
}

static void flapping_host(struct run *r)
{
    begin(r, "flapping host", 0);
    for (int i = 0; i < 3; i++) {
        isolate(r, r->victim);
        run_for(r, 9500);
        (void)end(r);
        run_for(r, 4000);
    }
    sim_check(&r->checks, SIM_CHECK_P53, !victim_leads(r), "%s: it leads again at once", r->fault);
    run_for(r, 20000);
    (void)await(r, victim_leads, "it leads again");
}

/* ---- planned moves ---- */

static void expect_no_loss(struct run *r)
{
    struct sim_outage_counts counts = end(r);
    sim_check(&r->checks, SIM_CHECK_P53, counts.lost == 0, "%s: %llu records are lost", r->fault,
              (unsigned long long)counts.lost);
}

static int32_t victims_partition(const struct run *r)
{
    return (int32_t)(r->nodes - 1 - r->victim);
}

static bool victim_is_down(struct run *r)
{
    return sim_cluster_node(r->cluster, r->victim) == NULL;
}

static bool other_leads(struct run *r)
{
    return sim_outage_partition(r->load, victims_partition(r))->leader == (int32_t)r->other + 1;
}

static bool is_reassigned(struct run *r)
{
    const struct meta_partition *p = sim_outage_partition(r->load, victims_partition(r));
    return !meta_partition_moving(p) && p->replicas[0] == r->preferred;
}

static void reassign(struct run *r, int32_t *replicas, int32_t count)
{
    r->preferred = replicas[0];
    sim_outage_load_reassign(r->load, victims_partition(r), replicas, count);
    (void)await(r, is_reassigned, "the reassignment is complete");
}

/* In half of the runs, the next leader is behind when the move is decided, by less than the time
 * that a handover waits. */
static void delay_successor(struct run *r)
{
    if (draw(r, 0, 1) == 0)
        return;
    sim_net_clog(host(r, r->victim), host(r, r->other), (uint64_t)draw(r, 300, 500) * 1000);
    run_for(r, 100);
}

static void planned_move(struct run *r)
{
    static const char *const names[] = {"restart", "election", "reassignment"};
    uint32_t kind = draw(r, 0, 2);
    begin(r, names[kind], SMALL_BYTES);
    sim_outage_load_hurry(r->load, true);
    int32_t victim = (int32_t)r->victim + 1;
    int32_t other = (int32_t)r->other + 1;
    int32_t third = 3 * (int32_t)r->nodes - 3 - victim - other;
    int32_t spare = r->nodes > 3 ? 1 : 0; /* a broker without a replica, if there is one */
    if (kind == 0) {
        delay_successor(r);
        (void)sim_cluster_stop(r->cluster, r->victim);
        (void)await(r, victim_is_down, "it has stopped");
        sim_cluster_start(r->cluster, r->victim);
    } else if (kind == 1) {
        reassign(r, (int32_t[]){other, victim, third}, 3);
        delay_successor(r);
        sim_outage_load_elect_preferred(r->load, victims_partition(r));
    } else {
        delay_successor(r);
        reassign(r, (int32_t[]){other, third, spare}, spare != 0 && draw(r, 0, 1) == 0 ? 3 : 2);
    }
    if (kind != 0) {
        (void)await(r, other_leads, "the leader has moved");
        reassign(r, (int32_t[]){victim, other, third}, 3);
    }
    (void)await(r, victim_leads, "the leader has returned");
    run_for(r, 200);
    sim_outage_load_hurry(r->load, false);
    expect_no_loss(r);
}

static bool all_are_in_sync(struct run *r)
{
    const struct meta_partition *p = sim_outage_partition(r->load, victims_partition(r));
    return p->isr_count == p->replicas_count;
}

static bool other_is_down(struct run *r)
{
    return sim_cluster_node(r->cluster, r->other) == NULL;
}

static void limit_links(struct run *r, uint32_t bytes_per_s)
{
    for (uint32_t i = 0; i < r->nodes; i++)
        sim_net_link(host(r, i), host(r, r->victim))->bytes_per_s = bytes_per_s;
}

static void write_burst(struct run *r, int64_t duration_ms)
{
    sim_outage_load_write(r->load, LARGE_BYTES);
    sim_outage_load_hurry(r->load, true);
    run_for(r, duration_ms);
    sim_outage_load_hurry(r->load, false);
    sim_outage_load_write(r->load, SMALL_BYTES);
}

/* A broker restarts, and needs seconds to copy what it missed. In one variant, its partition has
 * only one other replica and is below its minimum, and that leader may stop as soon as the ISR is
 * full. In another, more bursts of records come while the leadership is due to return. */
static void move_with_backlog(struct run *r)
{
    static const char *const names[] = {"return with a backlog", "return below the minimum",
                                        "stop after a backlog"};
    uint32_t kind = draw(r, 0, 2);
    begin(r, names[kind], SMALL_BYTES);
    int32_t victim = (int32_t)r->victim + 1;
    int32_t other = (int32_t)r->other + 1;
    int32_t third = 3 * (int32_t)r->nodes - 3 - victim - other;
    reassign(r, (int32_t[]){victim, other, third}, kind == 0 ? 3 : 2);
    (void)sim_cluster_stop(r->cluster, r->victim);
    (void)await(r, victim_is_down, "it has stopped");
    write_burst(r, draw(r, 2000, 4000));
    limit_links(r, draw(r, 100000, 200000));
    sim_cluster_start(r->cluster, r->victim);
    (void)await(r, all_are_in_sync, "it has joined the ISR");
    if (kind == 2) {
        (void)sim_cluster_stop(r->cluster, r->other);
        (void)await(r, other_is_down, "the leader has stopped");
        sim_cluster_start(r->cluster, r->other);
    } else {
        run_for(r, draw(r, 0, 1000));
        write_burst(r, draw(r, 1000, 2000));
    }
    (void)await(r, victim_leads, "the leader has returned");
    limit_links(r, 0);
    expect_no_loss(r);
    reassign(r, (int32_t[]){victim, other, third}, 3);
}

/* The producers fill at most 40 % of each link to a broker that has missed half a minute. */
static void return_under_load(struct run *r)
{
    begin(r, "return under load", LARGE_BYTES);
    (void)sim_cluster_stop(r->cluster, r->victim);
    (void)await(r, victim_is_down, "it has stopped");
    run_for(r, draw(r, 20000, 30000));
    limit_links(r, draw(r, 210000, 250000));
    sim_outage_load_reset(r->load);
    sim_cluster_start(r->cluster, r->victim);
    (void)await(r, is_whole, "it has joined the ISRs");
    expect_pauses(r, JOINING_PAUSE_MS, JOINING_PAUSE_MS);
    limit_links(r, 0);
    (void)end(r);
}

static bool all_are_down(struct run *r)
{
    bool down = true;
    for (uint32_t i = 0; i < r->nodes; i++)
        down &= sim_cluster_node(r->cluster, i) == NULL;
    return down;
}

/* Takes a random node out of the mask. */
static uint32_t draw_node(struct run *r, uint32_t *mask)
{
    uint32_t node = draw(r, 0, r->nodes - 1);
    while ((*mask >> node & 1) == 0)
        node = (node + 1) % r->nodes;
    *mask &= ~(1U << node);
    return node;
}

/* With three nodes, the last leader stops without a quorum. With five, the controller may record
 * every broker's stop, or none. */
static void stop_of_all(struct run *r)
{
    begin(r, "stop of all nodes", SMALL_BYTES);
    for (uint32_t left = (1U << r->nodes) - 1; left != 0;) {
        (void)sim_cluster_stop(r->cluster, draw_node(r, &left));
        run_for(r, draw(r, 0, 1) == 0 ? draw(r, 0, 500) : draw(r, 500, 4000));
    }
    if (!await(r, all_are_down, "all have stopped"))
        return;
    for (uint32_t left = (1U << r->nodes) - 1; left != 0;) {
        sim_cluster_start(r->cluster, draw_node(r, &left));
        run_for(r, draw(r, 0, 1) == 0 ? draw(r, 0, 500) : draw(r, 500, 6000));
    }
    expect_no_loss(r);
}

static void run_faults(struct run *r)
{
    static void (*const faults[])(struct run *) = {general_outage, lost_host,        wrong_mtu,
                                                   broken_link,    controller_reset, firewall,
                                                   flapping_host,  hang_and_die};
    r->fault = "start";
    if (!await(r, is_whole, "the topic is created"))
        return;
    run_for(r, 3000);
    for (int i = 0; i < 2; i++)
        short_outage(r);
    shared_stall(r);
    for (int i = 0; i < 2; i++)
        planned_move(r);
    faults[draw(r, 0, sizeof(faults) / sizeof(faults[0]) - 1)](r);
    move_with_backlog(r);
    return_under_load(r);
    for (int i = 0; i < 3; i++)
        stop_of_all(r);
}

void sim_outage_run(const struct sim_run_options *options, struct sim_result *ret)
{
    static const struct sim_topics no_topics = {.count = 0};
    struct run *r = kb_new(struct run);
    struct sim_story story = {0};
    kb_prng_init(&r->prng, options->seed);
    r->nodes = draw(r, 0, 1) == 0 ? 3 : 5;
    const struct sim_cluster_options cluster = {.checks = &r->checks,
                                                .topics = &no_topics,
                                                .nodes = r->nodes,
                                                .voters = 3,
                                                .apis = options->apis,
                                                .apis_count = options->apis_count,
                                                .right_clocks = true,
                                                .default_timeouts = true};
    r->world = sim_world_new(options->seed);
    sim_story_begin(&story, r->world, options);
    sim_story_watch(&story, &r->checks);
    uint32_t delay_us = draw(r, 0, 1) == 0 ? 200 : draw(r, 1000, 30000);
    sim_net_set_all(r->world, &(struct sim_link_settings){.delay_us_min = delay_us,
                                                          .delay_us_max = delay_us + delay_us / 8});
    r->cluster = sim_cluster_new(r->world, &cluster);
    r->load = sim_outage_load_new(r->world, r->cluster, &r->checks);
    run_faults(r);
    sim_result_add_world(ret, r->world);
    sim_result_add_cluster(ret, r->cluster);
    ret->nodes = r->nodes;
    ret->voters = 3;
    ret->sent = ret->acked = sim_outage_load_acked(r->load);
    ret->hash = sim_world_trace_hash(r->world);
    sim_outage_load_free(r->load);
    (void)sim_cluster_free(r->cluster);
    (void)sim_world_free(r->world);
    sim_result_add_checks(ret, &r->checks, "");
    sim_story_end(&story);
    (void)kb_free(r);
}
