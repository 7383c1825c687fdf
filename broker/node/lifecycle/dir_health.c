#include "broker/node/lifecycle/dir_health.h"

#include "broker/node/base/hold.h"
#include "broker/node/lifecycle/disk_speed.h"
#include "broker/node/partition/partition.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/partition/tick.h"
#include "coordinator/metadata/disks/directory.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum {
    FULL_CLEAR_MS = 2500, /* more than the second after which logs ask for space again */
    PROBE_MS = 1000,
    HUNG_MS = 1000,
    STOP_STALL_MS = 10000, /* a stop gives a directory up sooner: a service manager is waiting */
    EPOCH_WAIT_MS = 5000,  /* for space; by then the reserve has been released */
};

struct node_dir_health {
    struct kb_job probe;
    struct node_dir *dir;
    bool probing;
    uint64_t probe_ms;  /* the next one; 0 = never */
    uint64_t paused_ms; /* when the process last came out of a pause */
    uint64_t tick_ms;
    uint64_t full_ms;   /* a log found no space, last */
    uint64_t failed_ms; /* 0 unless the controller has yet to record the failure */
    struct {
        bool durable, writing;
        uint64_t refused_ms; /* the first time that it found no space; 0 = never */
        uint64_t retry_ms;
        void (*fn)(struct node *n);
    } epoch;
    struct node_disk_speed speed;
};

void node_dir_health_init(struct node *n)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        d->health = kb_new(struct node_dir_health);
        d->health->dir = d;
    }
}

void node_dir_health_free(struct node *n)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++)
        d->health = kb_free(d->health);
}

static uint64_t stall_ms(const struct node_dir *d)
{
    return kb_lane_stall_ms(d->node->env, node_dir_lane(d, KB_LANE_DATA));
}

/* While no metadata changes, only the probe shows that a directory without replicas hangs. */
uint64_t node_metadata_stall_ms(const struct node *n)
{
    uint64_t log_ms = kb_lane_stall_ms(n->env, kb_lane_of(0, KB_LANE_RAFT));
    uint64_t probe_ms = n->dirs[0].holds_replicas ? 0 : stall_ms(&n->dirs[0]);
    return log_ms > probe_ms ? log_ms : probe_ms;
}

/* ---- failure ---- */

static bool is_dispensable(const struct node_dir *d)
{
    const struct node *n = d->node;
    for (size_t i = 0; d->disk != 0 && i < n->dirs_count; i++) {
        if (i != d->disk && n->dirs[i].holds_replicas && n->dirs[i].state != NODE_DIR_FAILED)
            return true;
    }
    return false;
}

bool node_dir_take_offline(struct node_dir *d, const char *why)
{
    struct node *n = d->node;
    if (d->state == NODE_DIR_FAILED)
        return true;
    if (!is_dispensable(d))
        return false;
    kb_log_error("node",
                 "event=directory_failed node=%d dir=%s why=%s action=\"its replicas are offline "
                 "until the broker restarts\"",
                 n->config.node_id, KB_QUOTE(d->path), KB_QUOTE(why));
    d->state = NODE_DIR_FAILED;
    d->failure = kb_strdup(why);
    d->full = d->stalled = d->hung = d->crowded = false;
    d->health->failed_ms = node_now(n);
    if (d->store != NULL)
        log_dir_abandon(d->store);
    if (!KB_MUTANT("failed-directory-keeps-serving"))
        node_partitions_take_offline(d);
    node_disk_speed_forget(d);
    if (n->state != NODE_STARTING)
        node_holds_run(n); /* requests may be waiting for a scan or a log */
    return true;
}

static bool is_named_leader_in(const struct node_dir *d)
{
    const struct node *n = d->node;
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        const struct meta_partition *m = node_partition_metadata(p);
        if (node_partition_dir(p) == d && node_dir_assigned(n, m) == d &&
            m->leader == n->config.node_id)
            return true;
    }
    return false;
}

/* A broker that lives on keeps leaderships that it cannot serve. Its exit ends them. */
static void await_controller(struct node_dir *d, uint64_t now_ms)
{
    struct node *n = d->node;
    if (d->health->failed_ms == 0 || n->broker_epoch == 0)
        return;
    const struct meta_directory *recorded =
        meta_broker_directory(meta_image_broker(n->image, n->config.node_id), &d->id);
    if (recorded != NULL && !recorded->failed) {
        if (now_ms < d->health->failed_ms + n->config.log_dir_failure_timeout_ms)
            return;
        if (is_named_leader_in(d))
            node_panic_disk(n,
                            "the controller has not recorded a failed log directory within "
                            "log.dir.failure.timeout.ms",
                            -KB_ETIMEDOUT);
    }
    d->health->failed_ms = 0;
}

/* ---- progress ---- */

static int probe_run(struct kb_job *job, struct kb_fs *fs)
{
    return log_dir_probe(fs, ((struct node_dir_health *)job)->dir->path);
}

/* A directory that is being opened reports its own errors. */
static void probe_done(struct kb_job *job, int result)
{
    struct node_dir_health *h = (struct node_dir_health *)job;
    struct node *n = h->dir->node;
    h->probing = false;
    h->probe_ms = node_now(n) + PROBE_MS;
    if (result < 0 && result != -KB_ENOSPC && result != -KB_ELIMIT && result != -KB_ENOMEM &&
        h->dir->state == NODE_DIR_ONLINE && n->state != NODE_STOPPED)
        n->disk_failed(h->dir, result);
}

void node_dir_health_watch(struct node_dir *d)
{
    if (d->node->dirs_count > 1)
        d->health->probe_ms = node_now(d->node) + PROBE_MS;
}

/* Only appends count as a stall. Without them, a dead disk would get new replicas, and hold up
 * their creation, a start or a stop for ever. A single directory shows it by the metadata log. */
static void probe_if_idle(struct node_dir *d, uint64_t now_ms)
{
    struct node_dir_health *h = d->health;
    if (h->probe_ms == 0 || h->probing || now_ms < h->probe_ms || d->node->state == NODE_STOPPED ||
        (d->written_ms != 0 && now_ms < d->written_ms + PROBE_MS))
        return;
    h->probing = true;
    h->probe = (struct kb_job){.run = probe_run, .done = probe_done, .awaited = true};
    kb_lane_job(d->node->env, node_dir_lane(d, KB_LANE_DATA), &h->probe);
}

static void set_hung(struct node_dir *d, bool hung)
{
    bool changed = hung != d->hung;
    d->hung = hung;
    if (hung)
        node_partitions_relieve(d);
    else if (changed)
        node_fetcher_resume(d);
    if (changed && d->node->state != NODE_STARTING)
        node_holds_run(d->node);
}

/* False if the process ends. */
static bool check_progress(struct node_dir *d, uint64_t now_ms)
{
    struct node *n = d->node;
    struct node_dir_health *h = d->health;
    uint64_t waited_ms = stall_ms(d);
    uint64_t limit_ms = n->config.times.disk_stall_exit;
    if (n->dirs_count > 1) {
        /* The disk's threads were paused with the process. */
        if (now_ms > h->tick_ms + HUNG_MS)
            h->paused_ms = now_ms;
        h->tick_ms = now_ms;
        waited_ms = waited_ms < now_ms - h->paused_ms ? waited_ms : now_ms - h->paused_ms;
        set_hung(d, waited_ms >= HUNG_MS);
        probe_if_idle(d, now_ms);
    }
    if (n->state == NODE_STOPPING && is_dispensable(d) && limit_ms > STOP_STALL_MS)
        limit_ms = STOP_STALL_MS;
    if (waited_ms < limit_ms)
        return true;
    char *why = kb_asprintf("the disk of %s has made no progress for %llu s", d->path,
                            (unsigned long long)(waited_ms / 1000));
    bool goes_on = node_dir_take_offline(d, why);
    (void)kb_free(why);
    if (!goes_on)
        node_panic_disk(n, "a sync has been unfinished for too long", -KB_ETIMEDOUT);
    return goes_on;
}

void node_dir_health_tick(struct node *n, uint64_t now_ms)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->state == NODE_DIR_FAILED)
            await_controller(d, now_ms);
        else if (!check_progress(d, now_ms))
            return;
    }
}

/* ---- space ---- */

/* A bit for each disk. A replica on a full disk keeps its ISR from moving on; it is out of it while
 * others have space. */
static uint64_t full_disks(const struct node *n)
{
    _Static_assert(KB_DISKS_MAX <= 64, "one bit each");
    uint64_t full = node_quorum_is_full(n) ? 1 : 0;
    for (const struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        /* Without its epoch the broker stays fenced, so that no log may ever ask for space. */
        bool lacks_epoch = !d->health->epoch.durable && d->health->epoch.refused_ms != 0;
        if (d->state == NODE_DIR_ONLINE && (lacks_epoch || log_dir_volume(d->store)->full))
            full |= UINT64_C(1) << d->disk;
    }
    for (const struct node_partition *p = NULL; (p = node_partition_next_busy(n, p)) != NULL;) {
        if (node_partition_dir(p)->state == NODE_DIR_ONLINE && node_partition_lacks_space(p))
            full |= UINT64_C(1) << node_partition_dir(p)->disk;
    }
    return full;
}

bool node_dir_health_any_full(const struct node *n)
{
    for (size_t i = 0; i < n->dirs_count; i++) {
        if (n->dirs[i].full)
            return true;
    }
    return full_disks(n) != 0;
}

/* Space that comes and goes in small pieces is none: FULL_CLEAR_MS without a refusal. */
static void note_full(struct node_dir *d, bool full)
{
    struct node *n = d->node;
    uint64_t now_ms = node_now(n);
    if (full)
        d->health->full_ms = now_ms;
    full = full || (d->full && now_ms - d->health->full_ms < FULL_CLEAR_MS);
    bool stalled = full || stall_ms(d) >= n->config.times.disk_stall_data;
    if (full != d->full && full)
        kb_log_warn("node", "event=disk_full node=%d action=\"leave the ISRs, serve reads\" dir=%s",
                    n->config.node_id, KB_QUOTE(d->path));
    else if (full != d->full)
        kb_log_info("node", "event=disk_has_space node=%d dir=%s", n->config.node_id,
                    KB_QUOTE(d->path));
    if (d->full && !full)
        node_fetcher_resume(d);
    struct log_volume *v = log_dir_volume(d->store);
    v->stale |= full && !d->full; /* the trash must know what is short */
    d->full = full;
    /* The cause outlasts the shortage as long as `full` does. XFS and ZFS derive their free inodes
     * from their free bytes, so bytes come first. */
    d->lacks_inodes = full && (d->lacks_inodes || v->missing_inodes > 0) &&
                      v->free_bytes > log_volume_floor(v, KC_SPACE_RECORD);
    if (stalled != d->stalled) {
        d->stalled = stalled;
        node_fetcher_disk(n);
    }
}

void node_dir_health_update(struct node *n)
{
    uint64_t full = full_disks(n);
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->state == NODE_DIR_ONLINE)
            note_full(d, (full >> d->disk & 1) != 0);
    }
}

/* ---- the broker epoch (rule 8.4) ---- */

static void on_epoch_written(void *arg, int result)
{
    struct node_dir *d = arg;
    struct node_dir_health *h = d->health;
    uint64_t now_ms = node_now(d->node);
    h->epoch.writing = false;
    h->epoch.durable = result == 0;
    h->epoch.retry_ms = now_ms + NODE_DISK_RETRY_MS;
    if (result == 0)
        h->epoch.fn(d->node);
    else if (h->epoch.refused_ms == 0)
        h->epoch.refused_ms = now_ms;
    /* A directory that cannot store the broker epoch would keep the whole broker fenced. */
    else if (now_ms >= h->epoch.refused_ms + EPOCH_WAIT_MS)
        (void)node_dir_take_offline(d, "the disk has no space for kvorum.state. Free space on it, "
                                       "and restart the broker");
}

void node_dir_epochs_write(struct node *n, void (*fn)(struct node *n))
{
    KB_ASSERT(n->broker_epoch != 0);
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        struct node_dir_health *h = d->health;
        if (d->state != NODE_DIR_ONLINE || h->epoch.durable || h->epoch.writing ||
            node_now(n) < h->epoch.retry_ms)
            continue;
        h->epoch.writing = true;
        h->epoch.fn = fn;
        log_dir_set_broker_epoch(d->store, (int64_t)n->broker_epoch, on_epoch_written, d);
    }
}

bool node_dir_epochs_durable(const struct node *n)
{
    for (const struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->state == NODE_DIR_ONLINE && !d->health->epoch.durable)
            return false;
    }
    return true;
}

/* ---- for the controller ---- */

static uint64_t previous_epoch(const struct node_dir *d)
{
    return d->previous_broker_epoch > 0 ? (uint64_t)d->previous_broker_epoch : 0;
}

void node_dirs_describe(struct node *n, struct kb_arena *arena, Kvorum__RegisterRequest *q)
{
    KC_SET(q, directory_id, kc_uuid_field(&n->directory_id));
    KC_SET(q, previous_broker_epoch, previous_epoch(&n->dirs[0]));
    KC_SET(q, clean, n->dirs[0].clean_start);
    KC_SET(q, creations_synced_index, n->dirs[0].creations_index);
    q->directories = kb_arena_new_array(arena, Kvorum__PeerDirectory *, n->dirs_count);
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (!d->holds_replicas)
            continue;
        Kvorum__PeerDirectory *w = kb_arena_new(arena, Kvorum__PeerDirectory);
        KB_ASSERT(!arena->failed);
        KB_ASSERT(q->n_directories == node_dir_position(d));
        kvorum__peer_directory__init(w);
        w->has_id = !kb_uuid_is_zero(&d->id);
        w->id = kc_uuid_field(&d->id);
        w->path = d->absolute_path;
        w->has_offline = w->offline = d->state == NODE_DIR_FAILED;
        w->has_previous_broker_epoch = w->has_clean = w->has_creations_synced_index = !w->offline;
        w->previous_broker_epoch = previous_epoch(d);
        w->clean = d->clean_start;
        w->creations_synced_index = d->creations_index;
        q->directories[q->n_directories++] = w;
    }
}

static void describe_health(struct node_dir *d, Kvorum__PeerDirectoryHealth *w)
{
    kvorum__peer_directory_health__init(w);
    KC_SET(w, id, kc_uuid_field(&d->id));
    w->has_failed = w->failed = d->state == NODE_DIR_FAILED;
    if (w->failed)
        return;
    KC_SET(w, stall_ms, stall_ms(d));
    KC_SET(w, full, d->full);
    if (d->state == NODE_DIR_ONLINE) {
        KC_SET(w, free_bytes, log_dir_volume(d->store)->free_bytes);
        KC_SET(w, total_bytes, log_dir_volume(d->store)->total_bytes);
    }
    struct meta_disk_sample sample = node_disk_speed_sample(d, &d->health->speed, w->stall_ms);
    w->has_append_wait_us = w->has_durable_bytes = sample.wait_us != 0;
    w->append_wait_us = sample.wait_us;
    w->durable_bytes = sample.bytes;
}

void node_dirs_describe_health(struct node *n, struct kb_arena *arena, Kvorum__HeartbeatRequest *q)
{
    q->has_disk_full = true;
    /* A broker that cannot store metadata learns of no ISR change, in any directory. */
    KC_SET(q, disk_stall_ms, node_metadata_stall_ms(n));
    if (n->dirs_count == 1) {
        Kvorum__PeerDirectoryHealth only;
        describe_health(&n->dirs[0], &only);
        q->disk_stall_ms = only.stall_ms > q->disk_stall_ms ? only.stall_ms : q->disk_stall_ms;
        q->disk_full = only.full;
        q->has_append_wait_us = q->has_durable_bytes = only.has_append_wait_us;
        q->append_wait_us = only.append_wait_us;
        q->durable_bytes = only.durable_bytes;
        return;
    }
    q->disk_full = node_quorum_is_full(n);
    q->directories = kb_arena_new_array(arena, Kvorum__PeerDirectoryHealth *, n->dirs_count);
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (!d->holds_replicas || kb_uuid_is_zero(&d->id))
            continue;
        Kvorum__PeerDirectoryHealth *w = kb_arena_new(arena, Kvorum__PeerDirectoryHealth);
        KB_ASSERT(!arena->failed);
        describe_health(d, w);
        q->directories[q->n_directories++] = w;
    }
}

void node_dirs_speed_tick(struct node *n, uint64_t now_ms)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->state == NODE_DIR_ONLINE)
            node_disk_speed_tick(d, &d->health->speed, now_ms);
    }
}
