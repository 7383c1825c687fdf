/* If all disks stall together, no replica is better off than another, and moving leaders would take
 * effect only after the stall has ended. So the controller acts on a stall only once other disks
 * are known to work (rule 9.4). That needs two kinds of evidence. The other brokers' heartbeats
 * report no stall, which means little if those brokers are idle. And a probing write to the
 * metadata log commits, which means little if the voters have other disks. */
#include "broker/node/controller/private.h"
#include "broker/node/quorum/quorum.h"
#include "coordinator/metadata/disks/directory.h"
#include "proto/base/mutant.h"

enum {
    /* Disks that stall together may report the stall, and recover, up to this far apart. */
    TOGETHER_MS = 1000,
};

struct node_stalls {
    struct node *node;
    /* Maps a broker id to when that broker last reported a stall of at least TOGETHER_MS. */
    struct kb_map stalled_ms;
    struct kb_timer *probe_timer;
    uint64_t probing_ms; /* when the probing write under way began; 0 = none is */
    uint64_t probed_ms;  /* when the last committed probing write began */
    /* From this time on, a stall that began before that write is known not to be shared. */
    uint64_t proven_ms;
};

static void on_probed(void *arg, int result, uint64_t index)
{
    struct node *n = arg;
    if (result < 0 || n->control == NULL) /* this controller's term has ended */
        return;
    struct node_stalls *all = n->control->stalls;
    uint64_t now_ms = node_now(n);
    uint64_t took_ms = now_ms - all->probing_ms;
    all->probed_ms = all->probing_ms;
    /* The proof is delayed by as long as the write took, because a slow write may have waited for
     * the stalled disk, which has only just recovered. */
    all->proven_ms = now_ms + (took_ms < TOGETHER_MS ? took_ms : TOGETHER_MS);
    all->probing_ms = 0;
}

static void probe(void *arg)
{
    struct node_stalls *all = arg;
    struct node *n = all->node;
    struct meta_result result = {0};
    all->probing_ms = node_now(n);
    meta_records_add_no_op(&result.records);
    if (node_controller_submit(n, &result, on_probed, n) < 0 && n->control != NULL)
        n->control->stalls->probing_ms = 0;
}

static bool all_others_stall(const struct node_stalls *all, const struct meta_image *image,
                             int32_t broker_id)
{
    size_t others = 0;
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        const struct meta_broker *b = meta_image_broker_at(image, i);
        const uint64_t *stalled_ms = kb_map_get(&all->stalled_ms, (uint32_t)b->id);
        if (b->id == broker_id || b->fenced || b->controller_only)
            continue;
        if (stalled_ms == NULL || node_now(all->node) > *stalled_ms + TOGETHER_MS)
            return false;
        others++;
    }
    return others > 0;
}

/* Whether the controller may see this stall. The probing write begins at half of the stall limit,
 * so that it does not delay the reaction to a single stalled disk. */
static bool counts(struct node_stalls *all, const struct meta_image *image, int32_t broker_id,
                   uint64_t stall_ms)
{
    uint64_t now_ms = node_now(all->node);
    if (stall_ms < all->node->config.times.disk_stall_data / 2 ||
        KB_MUTANT("outage-shared-stall-counts"))
        return true;
    if (all_others_stall(all, image, broker_id))
        return false;
    if (all->probed_ms != 0 && now_ms - all->probed_ms < stall_ms)
        return now_ms >= all->proven_ms;
    if (all->probing_ms == 0)
        kb_timer_arm(all->probe_timer, 0);
    return false;
}

static void note_stall(struct node_stalls *all, int32_t broker_id, uint64_t stall_ms)
{
    if (stall_ms < TOGETHER_MS)
        return;
    uint64_t *stalled_ms = kb_map_get(&all->stalled_ms, (uint32_t)broker_id);
    if (stalled_ms == NULL) {
        stalled_ms = kb_new(uint64_t);
        (void)kb_map_put(&all->stalled_ms, (uint32_t)broker_id, stalled_ms);
    }
    *stalled_ms = node_now(all->node);
}

void node_stalls_filter(struct node_stalls *all, struct meta_heartbeat_request *req,
                        struct meta_directory_health *directories)
{
    const struct meta_image *image = meta_controller_image(all->node->control->c);
    const struct meta_broker *b = meta_image_broker(image, req->broker_id);
    if (b == NULL)
        return;
    note_stall(all, b->id, req->disk_stall_ms);
    if (!b->stalled && !counts(all, image, b->id, req->disk_stall_ms))
        req->disk_stall_ms = 0;
    for (size_t i = 0; i < req->directories_count; i++) {
        struct meta_directory_health *h = &directories[i];
        const struct meta_directory *d = meta_broker_directory(b, &h->id);
        if (d == NULL || h->failed)
            continue;
        note_stall(all, b->id, h->stall_ms);
        if (!d->stalled && !counts(all, image, b->id, h->stall_ms))
            h->stall_ms = 0;
    }
}

struct node_stalls *node_stalls_new(struct node *n)
{
    struct node_stalls *all = kb_new(struct node_stalls);
    all->node = n;
    all->probe_timer = kb_timer_new(n->env, probe, all);
    return all;
}

struct node_stalls *node_stalls_free(struct node_stalls *all)
{
    size_t cursor = 0;
    void *stalled_ms = NULL;
    while ((stalled_ms = kb_map_next(&all->stalled_ms, &cursor, NULL)) != NULL)
        (void)kb_free(stalled_ms);
    kb_map_release(&all->stalled_ms);
    (void)kb_timer_free(all->probe_timer);
    return kb_free(all);
}
