/* An object may have been in the bucket for weeks when local retention reaches its segment. That is
 * the last moment at which it can be repaired, so the leader downloads it first (rule 15.15). */
#include "broker/node/partition/partition.h"
#include "broker/features/tier/check.h"
#include "broker/features/tier/heal_private.h"
#include "proto/base/mutant.h"

enum { VALID_MS = 60000 };

static const struct node_retry_policy retry_policy = {.pause_ms = 1000};

struct tier_read_back {
    struct node_task task;
    struct node_partition_key key;
    struct node_check *check;
    int64_t wanted;       /* of that check */
    int64_t verified_end; /* from the local start on */
    uint64_t stepped_ms;
    bool bucket_fails;
};

static void stop(struct node_task *t)
{
    struct tier_read_back *r = (struct tier_read_back *)t;
    node_task_cancel(t);
    tier_turns_pass(&t->node->tier->reading_back, &r->key, NULL);
    r->check = NULL;
}

static void on_step(void *arg, const struct node_check_step *step)
{
    struct tier_read_back *r = arg;
    r->stepped_ms = node_now(r->task.node);
    r->bucket_fails = step->result == -KB_EIO;
    if (step->result < 0)
        (void)node_retry_pause(r->task.node, &r->task.retry, &retry_policy);
    else
        r->verified_end = node_min_offset(step->offset, r->wanted);
    if (step->result < 0 || step->entry == NULL)
        stop(&r->task);
    else
        node_check_next(r->check);
}

static void start(struct tier_read_back *r, const struct node_partition *p, int64_t wanted)
{
    const struct meta_tier *record = meta_scrub_tier(
        node_partition_node(p)->image, node_partition_topic_id(p), node_partition_index(p));
    const struct tier_entry manifest = node_finding_entry(record->manifest, record->start_offset,
                                                          record->end_offset);
    int64_t local_start = log_start_offset(node_partition_log(p));
    r->wanted = wanted;
    r->check = node_check_start(
        &r->task, &(struct node_check_options){
                      .by = tier_referrer(node_partition_key(p)),
                      .manifest = &manifest,
                      .from = r->verified_end > local_start ? r->verified_end : local_start,
                      .to = wanted,
                      .fn = on_step,
                      .arg = r});
    r->key = *node_partition_key(p);
    tier_turns_pass(&node_partition_node(p)->tier->reading_back, NULL, &r->key);
}

static int64_t verified_end(struct tier_task *t, const struct node_partition *p, int64_t wanted,
                            bool urgent)
{
    struct node *n = t->task.node;
    if (t->read_back == NULL) {
        t->read_back = kb_new(struct tier_read_back);
        node_task_start(&t->read_back->task, node_root_task(n), stop);
    }
    struct tier_read_back *r = t->read_back;
    if (r->check == NULL && node_now(n) > r->stepped_ms + VALID_MS) {
        r->verified_end = 0;
        r->bucket_fails = false;
    }
    if (node_task_is_ready(&r->task) && r->verified_end < wanted &&
        tier_turns_admit(&n->tier->reading_back, &t->key))
        start(r, p, wanted);
    /* Otherwise an outage of the bucket would stop the producers, although it has the records. */
    return urgent && r->bucket_fails ? wanted : node_min_offset(r->verified_end, wanted);
}

/* Where the first damaged object begins of which this disk has records, or INT64_MAX. */
static int64_t damage_start(const struct node_partition *p)
{
    const struct meta_scrub_entry *all = NULL;
    size_t count = meta_scrub_of_partition(node_findings(node_partition_node(p)),
                                           META_SCRUB_FINDINGS, node_partition_topic_id(p),
                                           node_partition_index(p), &all);
    int64_t start = INT64_MAX;
    for (size_t i = 0; i < count; i++) {
        if (all[i].end_offset > log_start_offset(node_partition_log(p)) &&
            meta_finding_is_in_tier(node_partition_node(p)->image, &all[i]))
            start = node_min_offset(start, all[i].start_offset);
    }
    return start;
}

int64_t tier_removable_end(struct node_partition *p, int64_t wanted, bool urgent)
{
    struct node *n = node_partition_node(p);
    if (KB_MUTANT("tier-retention-trusts-bucket") || KB_MUTANT("tier-retention-past-remote-end") ||
        KB_MUTANT("tier-retention-of-diverged-log"))
        return wanted;
    wanted = node_min_offset(wanted, damage_start(p));
    if (wanted <= log_start_offset(node_partition_log(p)) || !n->config.tier.reads_back)
        return wanted;
    struct tier_task *t = tier_task_find(n, node_partition_key(p));
    if (t != NULL && tier_task_partition(t) == p && tier_has_bucket(n))
        return verified_end(t, p, wanted, urgent);
    return urgent ? wanted : -1; /* a follower adopts its leader's local start */
}
