/* One broker deletes the objects of the topics that are gone for good (rule 15.7). */
#include "broker/features/tier/task_private.h"

#include "proto/base/mutant.h"
#include "proto/cluster/metadata.pb-c.h"

enum {
    CHECK_MS = 200,
    LATE_PUT_MS = 30000, /* at least so long, a former leader's put may still arrive */
};

struct cleanup {
    struct node_task task;
    struct kb_uuid topic_id;
    uint64_t final_ms; /* a sweep that begins after this may be the last one */
    bool is_final;     /* of the last sweep that began */
    bool listed;       /* in the image, as of this check */
    struct tier_sweep *sweep;
    struct tier_sweep_schedule schedule;
    UT_hash_handle hh;
};

struct tier_cleanups {
    struct cleanup *table;
    uint64_t check_ms;
};

static void cleanup_free(struct tier_cleanups *all, struct cleanup *c)
{
    HASH_DEL(all->table, c);
    (void)node_task_free(c->sweep);
    node_task_release(&c->task);
    (void)kb_free(c);
}

void tier_cleanups_free(struct node *n)
{
    struct tier_cleanups *all = n->tier->cleanups;
    while (all != NULL && all->table != NULL)
        cleanup_free(all, all->table);
    n->tier->cleanups = kb_free(all);
}

/* The image shows the result. */
static void report_done(struct cleanup *c)
{
    Kc__TierCleanupRecord done = KC__TIER_CLEANUP_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    KC_SET(&done, topic_id, kc_uuid_field(&c->topic_id));
    record.kind_case = KC__RECORD__KIND_TIER_CLEANUP;
    record.tier_cleanup = &done;
    node_task_update(&c->task, NODE_UPDATE_TIER, &record.base, NULL, NULL);
}

static void check(struct node *n, struct cleanup *c, uint64_t now_ms)
{
    const struct tier_sweep_schedule *last = &c->schedule;
    const struct tier_sweep_scope scope = {
        .topic_id = c->topic_id, .partition = -1, .sequence = UINT64_MAX};
    if (c->sweep != NULL || !node_task_is_idle(&c->task))
        return;
    bool is_empty = last->complete && last->held == 0;
    uint64_t due_ms = is_empty ? c->final_ms : tier_sweep_due_ms(n, last, scope.sequence);
    if ((is_empty && c->is_final) || KB_MUTANT("tier-deleted-topic-stays")) {
        report_done(c);
    } else if (last->last_ms == 0 || now_ms >= due_ms) {
        c->is_final = now_ms >= c->final_ms;
        tier_sweep_start(n, &scope, &c->schedule, &c->sweep);
    }
}

static struct cleanup *cleanup_of(struct node *n, const struct kb_uuid *id, uint64_t now_ms)
{
    struct tier_cleanups *all = n->tier->cleanups;
    struct cleanup *c = NULL;
    uint64_t wait_ms = tier_sweep_pause_ms(n);
    HASH_FIND(hh, all->table, id, sizeof(*id), c);
    if (c != NULL)
        return c;
    c = kb_new(struct cleanup);
    node_task_init(&c->task, n);
    c->topic_id = *id;
    c->final_ms = now_ms + (wait_ms > LATE_PUT_MS ? wait_ms : LATE_PUT_MS);
    HASH_ADD(hh, all->table, topic_id, sizeof(c->topic_id), c);
    return c;
}

void tier_cleanups_tick(struct node *n, uint64_t now_ms)
{
    const struct kb_uuid *ids = NULL;
    size_t count = meta_tier_cleanups(n->image, &ids);
    struct cleanup *c = NULL;
    struct cleanup *next = NULL;
    if (count == 0 || meta_bucket_broker(n->image) != n->config.node_id || !tier_has_bucket(n)) {
        tier_cleanups_free(n);
        return;
    }
    if (n->tier->cleanups == NULL)
        n->tier->cleanups = kb_new(struct tier_cleanups);
    struct tier_cleanups *all = n->tier->cleanups;
    if (now_ms < all->check_ms || n->state != NODE_RUNNING)
        return;
    all->check_ms = now_ms + CHECK_MS;
    for (size_t i = 0; i < count; i++)
        cleanup_of(n, &ids[i], now_ms)->listed = true;
    HASH_ITER(hh, all->table, c, next)
    {
        if (!c->listed) {
            cleanup_free(all, c);
            continue;
        }
        c->listed = false;
        check(n, c, now_ms);
    }
}
