/* One node of three has a wrong clock or wrong defaults. It leads a topic that follows the
 * defaults, and goes through the other faults. Then it is corrected, and all clocks jump together.
 *
 * P16: by the world's clock, no replica ever loses a record within the others' retention. An append
 * time is wrong only if the outlier gave it before it had heard both other clocks.
 * Expired records go on all replicas, and the notices name the right nodes. */
#include "tests/sim/outlier/sim_outlier_run.h"

#include <stdlib.h>

#include "broker/node/base/agreement.h"
#include "broker/node/base/notices.h"
#include "broker/node/partition/query.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/outlier/sim_aging.h"
#include "tests/sim/sim_cluster_history.h"

enum { NODES = 3, FAULTS_MS = 12000, HOUR_MS = 3600000, SKEW_HOURS_MAX = 100, JUMP_HOURS = 8 };

static const struct mistake {
    int clock_sign;
    const char *key, *value;
    bool keeps_all; /* nothing expires on the outlier until its file is corrected */
} mistakes[] = {
    {.clock_sign = 1},
    {.clock_sign = -1},
    {.clock_sign = -1, .key = "retention.ms", .value = "-1", .keeps_all = true},
    {.key = "retention.ms", .value = "100"},
    {.key = "retention.bytes", .value = "1"},
    {.key = "cleanup.policy", .value = "compact", .keeps_all = true},
};

struct run {
    struct sim_aging a;
    const struct mistake *mistake; /* NULL: none */
    uint32_t outlier;
    int64_t skew_ms; /* of the outlier */
    int64_t jump_ms; /* of all clocks */
    int64_t retention_ms;
    bool append_times;
    int64_t unheard_ms; /* when the outlier last lacked another node's clock */
    int64_t future_end; /* the end of the records that it has stamped ahead then */
    int64_t awaited_start;
};

static void adjust(void *arg, uint32_t node, struct node_config *c)
{
    const struct run *r = arg;
    if (r->mistake != NULL && node == r->outlier) {
        sim_host_set_clock_skew(sim_cluster_host(r->a.cluster, node), r->skew_ms);
        if (r->mistake->key != NULL)
            sim_aging_add_default(c, r->mistake->key, kb_strdup(r->mistake->value));
    }
    sim_aging_add_default(c, "retention.ms", kb_asprintf("%lld", (long long)r->retention_ms));
}

/* ---- checks ---- */

static void on_tick(struct sim_aging *a)
{
    struct run *r = (struct run *)a;
    const struct node *n = sim_cluster_node(a->cluster, r->outlier);
    const struct node_partition *p = sim_aging_replica(a, r->outlier);
    bool heard = n != NULL;
    for (uint32_t i = 0; heard && i < NODES; i++)
        heard = i == r->outlier || node_opinion_of(n, (int32_t)i + 1) != NULL;
    if (!heard)
        r->unheard_ms = sim_world_wall_ms(a->world);
    /* Records count whether or not they were acknowledged. */
    if (p != NULL && r->append_times && r->skew_ms > 0 &&
        sim_world_wall_ms(a->world) - r->unheard_ms <= 100 &&
        node_partition_log_end(p) > r->future_end && sim_aging_partition(a) != NULL &&
        sim_aging_partition(a)->leader == (int32_t)r->outlier + 1)
        r->future_end = node_partition_log_end(p);
}

static void on_acked(struct sim_aging *a, uint32_t node, int64_t offset, int64_t append_ms)
{
    struct run *r = (struct run *)a;
    int64_t early_ms = a->sending_ms - SIM_AGING_TOLERANCE_MS - append_ms;
    int64_t late_ms = append_ms - sim_world_wall_ms(a->world) - SIM_AGING_TOLERANCE_MS;
    if (!r->append_times || r->jump_ms != 0 || (early_ms <= 0 && late_ms <= 0))
        return;
    sim_check(&a->checks, SIM_CHECK_P16, node == r->outlier && r->unheard_ms + 100 >= a->sending_ms,
              "node%u gives offset %lld an append time that is %lld ms off", node + 1,
              (long long)offset, (long long)(append_ms - a->sending_ms));
    if (early_ms > 0) /* the record ages from its append time */
        a->sent_ms[offset] = append_ms;
}

static void on_deleted(struct sim_aging *a, uint32_t node, int64_t offset, int64_t age_ms)
{
    const struct run *r = (struct run *)a;
    sim_check(&a->checks, SIM_CHECK_P16,
              age_ms >= r->retention_ms - (r->append_times ? SIM_AGING_TOLERANCE_MS : 0),
              "node%u has deleted offset %lld after %lld of %lld ms", node + 1, (long long)offset,
              (long long)age_ms, (long long)r->retention_ms);
}

static bool has_expired(struct sim_aging *a)
{
    const struct run *r = (struct run *)a;
    bool expired = true;
    for (uint32_t i = 0; i < NODES; i++)
        expired &= (i == r->outlier && r->mistake != NULL && r->mistake->keeps_all) ||
                   (sim_aging_replica(a, i) != NULL &&
                    node_partition_local_start(sim_aging_replica(a, i)) >= r->awaited_start);
    return expired;
}

static bool has_right_notices(struct sim_aging *a)
{
    const struct run *r = (struct run *)a;
    bool right = true;
    for (uint32_t i = 0; i < NODES; i++) {
        const struct node *n = sim_cluster_node(a->cluster, i);
        const struct node_notice *notice = n != NULL ? n->notices : NULL;
        while (notice != NULL && strcmp(notice->key, "clock") != 0)
            notice = notice->next;
        right &= (notice != NULL) == (r->jump_ms != 0 || (i == r->outlier && r->skew_ms != 0));
    }
    return right;
}

/* ---- stages ---- */

static bool outlier_leads(struct sim_aging *a)
{
    const struct run *r = (struct run *)a;
    const struct meta_partition *p = sim_aging_partition(a);
    const struct kw_elect_leaders_request rq = {.topic_partitions_count = -1, .timeout_ms = 1000};
    bool whole = p != NULL && p->isr_count == NODES;
    for (uint32_t i = 0; i < NODES; i++)
        whole &= sim_cluster_is_member(a->cluster, i);
    bool leads = whole && p->leader == (int32_t)r->outlier + 1;
    if (whole && !leads)
        sim_aging_call(a, KW_API_ELECT_LEADERS, &rq);
    return leads;
}

static bool is_created(struct sim_aging *a)
{
    const struct run *r = (struct run *)a;
    int32_t ids[NODES];
    for (uint32_t i = 0; i < NODES; i++)
        ids[i] = (int32_t)((r->outlier + i) % NODES) + 1;
    sim_aging_create(a, ids, NODES, r->append_times);
    return outlier_leads(a);
}

static bool has_written(struct sim_aging *a)
{
    return a->acked_end > ((struct run *)a)->awaited_start;
}

static bool ages_normally(struct run *r)
{
    if (!sim_aging_await(&r->a, outlier_leads, "the outlier leads") ||
        !sim_aging_await(&r->a, has_right_notices, "the right nodes report their clocks"))
        return false;
    r->awaited_start = r->a.acked_end + 10;
    return sim_aging_await(&r->a, has_written, "records are written") &&
           sim_aging_await(&r->a, has_expired, "expired records go");
}

static void make_mistake(struct run *r)
{
    struct sim_aging *a = &r->a;
    r->mistake = &mistakes[sim_aging_below(a, sizeof(mistakes) / sizeof(mistakes[0]))];
    r->skew_ms = r->mistake->clock_sign *
                 (int64_t)(1 + sim_aging_below(a, UINT64_C(10) * SKEW_HOURS_MAX)) * HOUR_MS / 10;
    sim_world_note(a->world, "mistake %d at node%u", (int)(r->mistake - mistakes), r->outlier + 1);
    if (r->mistake->key != NULL || sim_aging_below(a, 2) == 0)
        sim_cluster_kill(a->cluster, r->outlier, false);
    sim_host_set_clock_skew(sim_cluster_host(a->cluster, r->outlier), r->skew_ms);
    sim_aging_run_for(a, 500);
}

static void correct_mistake(struct run *r)
{
    if (r->mistake->keeps_all)
        sim_cluster_kill(r->a.cluster, r->outlier, false);
    r->mistake = r->mistake->keeps_all ? NULL : r->mistake;
    r->skew_ms = 0;
    sim_host_set_clock_skew(sim_cluster_host(r->a.cluster, r->outlier), 0);
}

/* As the only voter it can fence the others, and start again without them. */
static void leave_outlier_alone(struct sim_aging *a)
{
    a->keeps_nodes_up = false;
    for (uint32_t i = 1; i < NODES; i++)
        sim_cluster_kill(a->cluster, i, false);
    sim_aging_run_for(a, 1000);
    sim_cluster_kill(a->cluster, 0, false);
    sim_aging_run_for(a, 100);
    sim_cluster_start(a->cluster, 0);
    sim_aging_run_for(a, FAULTS_MS);
    a->keeps_nodes_up = true;
}

/* The third node is down and the other two restart, so no majority knows the time. Each leads. */
static void leave_two_clocks(struct run *r)
{
    struct sim_aging *a = &r->a;
    uint32_t third = (r->outlier + 2) % NODES;
    sim_cluster_hold(a->cluster, third, true);
    sim_cluster_kill(a->cluster, third, false);
    for (uint32_t i = 2; i > 0; i--) {
        sim_aging_run_for(a, 1000);
        sim_cluster_restart(a->cluster, (r->outlier + i - 1) % NODES, SIM_RESTART_STOP);
        sim_aging_run_for(a, 4000);
    }
    sim_cluster_hold(a->cluster, third, false);
}

/* A record with a future time stays until then, and so do all after it. The operator trims them. */
static bool is_trimmed(struct sim_aging *a)
{
    struct run *r = (struct run *)a;
    struct kw_delete_records_request_partition partition = {.offset = r->awaited_start};
    struct kw_delete_records_request_topic topic = {
        .name = KW_STR(SIM_AGING_TOPIC), .partitions = &partition, .partitions_count = 1};
    struct kw_delete_records_request rq = {.topics = &topic, .topics_count = 1, .timeout_ms = 1000};
    sim_aging_call(a, KW_API_DELETE_RECORDS, &rq);
    return has_expired(a);
}

static bool trim_future_records(struct run *r)
{
    if (r->future_end <= r->a.checked_end)
        return true;
    r->awaited_start = r->a.acked_end + 10;
    if (!sim_aging_await(&r->a, has_written, "records with the right time follow"))
        return false;
    r->a.checked_end = r->awaited_start;
    return sim_aging_await(&r->a, is_trimmed, "the records with future times are trimmed");
}

static void run_stages(struct run *r)
{
    struct sim_aging *a = &r->a;
    if (!sim_aging_await(a, is_created, "the topic is created"))
        return;
    sim_aging_run_for(a, 3000);
    make_mistake(r);
    if (!ages_normally(r))
        return;
    if (sim_cluster_voters(a->cluster) == 1)
        leave_outlier_alone(a);
    else if (sim_aging_below(a, 4) == 0)
        leave_two_clocks(r);
    else
        sim_aging_run_faults(a, FAULTS_MS);
    if (!sim_aging_await(a, outlier_leads, "the cluster recovers"))
        return;
    correct_mistake(r);
    if (!sim_aging_await(a, outlier_leads, "the corrected node leads") ||
        !sim_aging_await(a, has_right_notices, "the correction is accepted") ||
        !trim_future_records(r))
        return;
    sim_aging_run_for(a, 2000);
    r->jump_ms = a->producer_skew_ms = (int64_t)JUMP_HOURS * HOUR_MS;
    for (uint32_t i = 0; i < NODES; i++)
        sim_host_set_clock_skew(sim_cluster_host(a->cluster, i), r->jump_ms);
    (void)ages_normally(r);
}

void sim_outlier_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct run *r = kb_new(struct run);
    struct sim_aging *a = &r->a;
    sim_aging_init(a, options);
    a->on_tick = on_tick;
    a->on_acked = on_acked;
    a->on_deleted = on_deleted;
    r->outlier = (uint32_t)(options->seed % NODES); /* the only one that clock faults strike */
    r->retention_ms = 8000 + sim_aging_below(a, 4000);
    r->append_times = sim_aging_below(a, 2) == 0;
    uint32_t voters = r->outlier == 0 && sim_aging_below(a, 2) == 0 ? 1 : NODES;
    sim_aging_start(
        a, options,
        (struct sim_cluster_options){.nodes = NODES, .voters = voters, .adjust = adjust});
    run_stages(r);
    sim_aging_end(a, ret);
    (void)kb_free(r);
}
