#include <stdio.h>

#include "proto/base/assert.h"
#include "proto/kafka/messages.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_faults_private.h"
#include "tests/sim/sim_net.h"

/* Faults by which a leader and a follower know of different epochs, or of different lives (P15).
 *
 * e->node is a follower, e->other a leader, e->mark the controller: three nodes. */

#define POLL_US 5000
#define LASTS_US 6000000
#define ASK_AGAIN_US 20000
#define DEAF_LASTS_US 2500000
#define NEWS_LATE_US 500000

static void late_step(void *arg);

static void again(struct episode *e, uint64_t in_us)
{
    sim_world_after(e->faults->world, in_us, late_step, e);
}

/* Some node leads that is not the controller, and a third one may follow it. False: it comes to
 * nothing. */
static bool cast(struct episode *e)
{
    struct sim_cluster *c = e->faults->cluster;
    uint32_t count = sim_cluster_partitions(c), nodes = sim_cluster_nodes(c);
    int32_t controller = sim_cluster_controller(c), leader = -1;
    for (uint32_t n = 0; n < count && (leader < 0 || leader == controller); n++)
        leader = sim_cluster_leader(c, (e->other + n) % count);
    if (nodes < 3 || controller < 0 || leader < 0 || leader == controller)
        return false;
    e->mark = (uint64_t)controller;
    e->other = (uint32_t)leader;
    while (e->node == e->other || e->node == e->mark)
        e->node = (e->node + 1) % nodes;
    return sim_cluster_is_running(c, e->node) && sim_cluster_is_running(c, e->other);
}

/* ---- what a follower asked for arrives when its next life has registered ---- */

enum { LIFE_NONE, LIFE_ASKS, LIFE_DIED, LIFE_RETURNS };

static void begin_life(struct episode *e)
{
    sim_net_cut(sim_episode_host(e, e->node), sim_episode_host(e, e->other));
    e->steps = LIFE_ASKS;
    again(e, sim_faults_draw(e->faults, 20000, 300000));
}

static void life_step(struct episode *e)
{
    struct sim_cluster *c = e->faults->cluster;
    uint32_t us = 0;
    switch (e->steps) {
    case LIFE_ASKS: /* its requests are on their way, and wait */
        e->ends[0] = (int64_t)sim_cluster_broker_epoch(c, e->other, e->node);
        sim_cluster_kill(c, e->node, false);
        e->steps = LIFE_DIED;
        us = (uint32_t)sim_faults_draw(e->faults, 1000, 30000);
        break;
    case LIFE_DIED:
        sim_cluster_start(c, e->node);
        e->steps = LIFE_RETURNS;
        us = POLL_US;
        break;
    default:
        us = POLL_US;
        if ((int64_t)sim_cluster_broker_epoch(c, e->other, e->node) > e->ends[0]) {
            sim_faults_happened(e);
            sim_net_heal(sim_episode_host(e, e->node), sim_episode_host(e, e->other));
            us = 0;
        }
        break;
    }
    if (us > 0)
        again(e, us);
}

/* ---- a leader loses the lead and gets it back, and a follower hears nothing of that ---- */

enum { NEWS_NONE, NEWS_LEADS, NEWS_LOST, NEWS_BACK };

static struct sim_disk_settings *leaders_disk(const struct episode *e)
{
    return sim_disk_settings(sim_host_disk(sim_episode_host(e, e->other)));
}

/* It has no space, so that it hands over (9.3). */
static void begin_news(struct episode *e)
{
    struct sim_cluster *c = e->faults->cluster;
    e->steps = NEWS_LEADS;
    for (uint32_t p = 0; p < sim_cluster_partitions(c); p++)
        e->ends[p] = sim_cluster_leader(c, p) == (int32_t)e->other ? NEWS_LEADS : NEWS_BACK;
    sim_net_cut(sim_episode_host(e, (uint32_t)e->mark), sim_episode_host(e, e->node));
    leaders_disk(e)->capacity_bytes =
        sim_disk_used_bytes(sim_host_disk(sim_episode_host(e, e->other))) + 1;
    again(e, POLL_US);
}

static void news_step(struct episode *e)
{
    struct sim_cluster *c = e->faults->cluster;
    for (uint32_t p = 0; p < sim_cluster_partitions(c); p++) {
        bool leads = sim_cluster_leader(c, p) == (int32_t)e->other;
        if (e->ends[p] == NEWS_LEADS && !leads) {
            leaders_disk(e)->capacity_bytes = 0;
            e->ends[p] = NEWS_LOST;
        } else if (e->ends[p] == NEWS_LOST && leads) {
            e->ends[p] = NEWS_BACK;
            sim_faults_happened(e);
        }
    }
    again(e, POLL_US);
}

static void end_news(struct episode *e)
{
    leaders_disk(e)->capacity_bytes = 0;
    sim_net_heal(sim_episode_host(e, (uint32_t)e->mark), sim_episode_host(e, e->node));
}

/* ---- the same, and that leader hears of it after its followers ask in the new epoch ----
 *
 * The preferred leader of some partition, e->node, dies, and e->other leads until an administrator
 * has the preferred one elected, which dies again at once; and so on. Meanwhile what the controller
 * sends to e->other is late, by another time on each connection. */

enum { DEAF_AWAY = 10, DEAF_RETURNS, DEAF_ELECTED, DEAF_DIED };

static bool is_deaf(const struct episode *e)
{
    return e->steps >= DEAF_AWAY;
}

static struct sim_link_settings *news_of_leader(const struct episode *e)
{
    return sim_net_link(sim_episode_host(e, (uint32_t)e->mark), sim_episode_host(e, e->other));
}

/* Whoever leads something; mostly the next node takes over, and that shall not be the controller.
 * False: nobody does. */
static bool begin_deaf(struct episode *e)
{
    struct sim_cluster *c = e->faults->cluster;
    uint32_t nodes = sim_cluster_nodes(c), count = sim_cluster_partitions(c), led = 0;
    uint32_t node = 0;
    for (uint32_t i = 1; i + 1 < nodes && led == 0; i++) {
        node = (uint32_t)(e->mark + i) % nodes;
        for (uint32_t p = 0; p < count; p++) {
            e->ends[p] = sim_cluster_leader(c, p) == (int32_t)node;
            led += e->ends[p] != 0;
        }
    }
    if (led == 0)
        return false;
    e->node = node;
    sim_cluster_kill(c, e->node, false);
    e->duration_us = DEAF_LASTS_US;
    e->steps = DEAF_AWAY;
    again(e, POLL_US);
    return true;
}

static void ignore(void *arg, const void *response)
{
}

/* Whatever has another leader than the preferred one. The controller itself is asked. */
static void elect_preferred(struct episode *e)
{
    static const struct sim_topics none = {.count = 0};
    struct kw_elect_leaders_request rq;
    if (e->client == NULL) {
        char name[24];
        (void)snprintf(name, sizeof(name), "elector%zu", sim_world_host_count(e->faults->world));
        e->asked = sim_host_name(sim_episode_host(e, (uint32_t)e->mark));
        struct sim_client_options options = {.topics = &none,
                                             .bootstrap = &e->asked,
                                             .bootstrap_count = 1,
                                             .port = SIM_CLUSTER_PORT,
                                             .request_timeout_ms = 1000,
                                             .client_id = "elector"};
        e->client = sim_client_new(sim_env_kb(sim_world_add_env(e->faults->world, name)), &options);
    }
    kw_elect_leaders_request_init(&rq);
    rq.topic_partitions_count = -1; /* all partitions */
    rq.timeout_ms = 1000;
    sim_client_call(e->client, SIM_ANY_BROKER, KW_API_ELECT_LEADERS, &rq, ignore, e);
}

/* Of the partitions that count, only those count on which this node leads. False: there is none,
 * and they all count as before. */
static bool narrow(struct episode *e, uint32_t node)
{
    struct sim_cluster *c = e->faults->cluster;
    uint32_t count = sim_cluster_partitions(c), left = 0;
    for (uint32_t p = 0; p < count; p++)
        left += e->ends[p] != 0 && sim_cluster_leader(c, p) == (int32_t)node;
    for (uint32_t p = 0; p < count && left > 0; p++)
        e->ends[p] = e->ends[p] != 0 && sim_cluster_leader(c, p) == (int32_t)node;
    return left > 0;
}

/* Whoever leads now what e->node led, but for the controller. */
static bool find_successor(struct episode *e)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(e->faults->cluster); i++) {
        e->other = i;
        if (i != e->node && i != e->mark && narrow(e, i))
            return true;
    }
    return false;
}

static bool is_back(const struct episode *e)
{
    const struct sim_cluster *c = e->faults->cluster;
    bool back = true;
    for (uint32_t p = 0; p < sim_cluster_partitions(c); p++)
        back = back && (e->ends[p] == 0 || sim_cluster_in_isr(c, p, e->node));
    return back;
}

static void deaf_step(struct episode *e)
{
    struct sim_cluster *c = e->faults->cluster;
    if (sim_cluster_controller(c) != (int32_t)e->mark)
        return;
    switch (e->steps) {
    case DEAF_AWAY:
        if (find_successor(e)) {
            sim_cluster_start(c, e->node);
            e->steps = DEAF_RETURNS;
        } else if (narrow(e, (uint32_t)e->mark)) { /* who hears its own news at once */
            sim_cluster_start(c, e->node);
            return;
        }
        break;
    case DEAF_RETURNS:
        if (is_back(e)) {
            news_of_leader(e)->skew_us_max = (uint32_t)sim_faults_draw(e->faults, NEWS_LATE_US / 2,
                                                                       NEWS_LATE_US);
            e->steps = DEAF_ELECTED;
        }
        break;
    case DEAF_ELECTED:
        if (narrow(e, e->node)) {
            sim_cluster_kill(c, e->node, false);
            e->steps = DEAF_DIED;
            break;
        }
        elect_preferred(e);
        again(e, ASK_AGAIN_US);
        return;
    case DEAF_DIED:
        sim_cluster_start(c, e->node);
        if (narrow(e, e->other)) {
            sim_faults_happened(e);
            e->steps = DEAF_RETURNS; /* once more, when it has heard of this */
            again(e, NEWS_LATE_US);
            return;
        }
        break;
    default:
        KB_UNREACHABLE();
    }
    again(e, POLL_US);
}

static void end_deaf(struct episode *e)
{
    news_of_leader(e)->skew_us_max = 0;
    e->client = sim_client_free(e->client);
    sim_cluster_start(e->faults->cluster, e->node);
}

/* ---- all ---- */

static void late_step(void *arg)
{
    struct episode *e = arg;
    if (e->ended)
        return;
    if (is_deaf(e))
        deaf_step(e);
    else if (e->fault == SIM_FAULT_OLD_LIFE)
        life_step(e);
    else
        news_step(e);
}

bool sim_faults_late_begin(struct episode *e)
{
    if (e->fault != SIM_FAULT_OLD_LIFE && e->fault != SIM_FAULT_OLD_NEWS)
        return false;
    e->duration_us = LASTS_US;
    e->steps = LIFE_NONE;
    if (!cast(e))
        return true;
    if (e->fault == SIM_FAULT_OLD_LIFE)
        begin_life(e);
    else if (!e->power || !begin_deaf(e))
        begin_news(e);
    return true;
}

void sim_faults_late_end(struct episode *e)
{
    bool late = e->fault == SIM_FAULT_OLD_LIFE || e->fault == SIM_FAULT_OLD_NEWS;
    if (!late || e->steps == 0)
        return;
    if (is_deaf(e)) {
        end_deaf(e);
        return;
    }
    if (e->fault == SIM_FAULT_OLD_NEWS) {
        end_news(e);
        return;
    }
    sim_net_heal(sim_episode_host(e, e->node), sim_episode_host(e, e->other));
    sim_cluster_start(e->faults->cluster, e->node);
}
