/* A start surveys all directories, decides which of them to open, and opens those. Each step runs
 * on the directory's own disk, and one that hangs is given up (lifecycle/dir_health.c). */
#include "broker/node/directories.h"

#include <stdio.h>

#include "broker/node/base/roster.h"
#include "broker/node/lifecycle/dir_health.h"
#include "broker/node/partition/origin.h"
#include "broker/node/private.h"
#include "broker/node/quorum/files.h"
#include "broker/node/quorum/relocation.h"
#include "broker/node/quorum/freshness.h"
#include "coordinator/metadata/disks/directory.h"
#include "coordinator/metadata/floor.h"
#include "proto/base/quote.h"
#include "replication/log/dir/copies.h"
#include "replication/log/dir/offline.h"

enum phase { SURVEYING, OPENING, RUNNING, CLOSING, ENDED };

struct slot {
    struct kb_job job;
    struct node_dir *dir;
    /* These two belong to the worker until `surveyed`. */
    struct node_dir_survey survey;
    char *why;
    bool surveyed;
    bool known;
    bool has_cluster_id;
    bool has_roster; /* the present one */
    bool writing;
    uint64_t retry_ms;
    bool closed;
};

struct node_directories {
    struct node *node;
    enum phase phase;
    struct slot *slots;
    struct kb_timer *timer; /* until the node's own tick begins */
    struct node_roster former, roster;
    struct {
        struct node_roster_entry from; /* from.path is borrowed */
        struct dir_meta identity;
    } relocation; /* of the metadata log */
    node_directories_fn *opened;
    void (*closed)(struct node *n);
};

static struct slot *slot_of(const struct node_dir *d)
{
    return &d->node->directories->slots[d->disk];
}

/* Takes reason. */
static void end_start(struct node_directories *all, int result, char *reason)
{
    all->phase = result == 0 ? RUNNING : ENDED;
    all->opened(all->node, result, reason);
}

/* ---- the roster ---- */

static void make_roster(struct node_directories *all)
{
    struct node *n = all->node;
    for (size_t i = 0; i < n->dirs_count && (n->dirs_count > 1 || all->former.count > 0); i++) {
        if (!kb_uuid_is_zero(&n->dirs[i].id))
            node_roster_add(&all->roster, &n->dirs[i].id, n->dirs[i].absolute_path);
    }
    node_roster_merge(&all->roster, &all->former);
    for (struct slot *s = all->slots; s < all->slots + n->dirs_count; s++)
        s->has_roster = s->surveyed && node_roster_equal(&s->survey.roster, &all->roster);
    n->dirs_recorded = all->slots[0].has_roster;
}

static void on_written(void *arg, int result)
{
    struct slot *s = arg;
    struct node *n = s->dir->node;
    s->writing = false;
    s->retry_ms = result < 0 ? node_now(n) + NODE_DISK_RETRY_MS : 0;
    n->dirs_recorded |= s->dir->disk == 0 && s->has_roster;
}

static void on_roster(void *arg, int result)
{
    ((struct slot *)arg)->has_roster = result == 0;
    on_written(arg, result);
}

static void on_cluster_id(void *arg, int result)
{
    ((struct slot *)arg)->has_cluster_id = result == 0;
    on_written(arg, result);
}

/* The mark of a replaced disk goes last: until the roster has the new id, a start needs it. */
static void record(struct node_directories *all, struct slot *s, uint64_t now_ms)
{
    struct node_dir *d = s->dir;
    if (s->writing || now_ms < s->retry_ms || (d->disk != 0 && !all->node->dirs_recorded))
        return;
    if (d->disk != 0 && !s->has_cluster_id) {
        s->writing = true;
        log_dir_set_cluster_id(d->store, all->node->cluster_id, on_cluster_id, s);
    } else if (!s->has_roster) {
        struct kb_buf text = {0};
        node_roster_format(&all->roster, &text);
        s->writing = true;
        log_dir_write_file(d->store, NODE_ROSTER_FILE, text.data, text.size, on_roster, s);
        kb_buf_release(&text);
    } else if (s->survey.replaced) {
        s->survey.replaced = false;
        log_dir_remove_file(d->store, META_DIRECTORY_REPLACE_FILE);
    }
}

/* ---- opening ---- */

static void advance(struct node_directories *all);
static void open_store(struct node_dir *d);

static void on_store_failed(void *arg, int result, const char *what)
{
    struct node_dir *d = arg;
    if (d->disk == 0)
        node_panic_disk(d->node, what, result);
    else
        d->node->disk_failed(d, result);
}

static void take_found(struct node_dir *d, const struct log_dir_found *found)
{
    struct node *n = d->node;
    d->state = NODE_DIR_ONLINE;
    d->id = found->directory_id;
    d->previous_broker_epoch = found->broker_epoch;
    d->clean_start = found->clean;
    d->creations_index = found->creations_index;
    slot_of(d)->has_cluster_id = found->cluster_id != NULL;
    if (d->disk == 0) {
        const struct log_origin *origin = &slot_of(d)->survey.metadata_origin;
        n->directory_id = log_origin_is_of(origin, n->config.node_id) ? origin->directory_id
                                                                      : d->id;
        if (n->directories->relocation.from.path != NULL)
            quorum_origin_adopt(n, origin);
        n->blank = found->cluster_id == NULL;
        if (found->cluster_id != NULL)
            n->cluster_id = kb_strdup(found->cluster_id);
    }
    if (found->fresh && n->dirs_count > 1)
        kb_log_info("dir", "event=directory_formatted dir=%s", KB_QUOTE(d->path));
    node_dir_health_watch(d);
    node_partitions_start(d, found, &slot_of(d)->survey.origins);
    log_origins_release(&slot_of(d)->survey.origins);
    if (d->disk == 0)
        node_quorum_found(n, &node_quorum_wiring, found);
}

static void on_open(void *arg, struct log_dir *store, int result, const char *reason,
                    const struct log_dir_found *found)
{
    struct node_dir *d = arg;
    struct node_directories *all = d->node->directories;
    if (d->state == NODE_DIR_FAILED || all->phase != OPENING)
        return; /* this directory was given up, or another one has ended the start */
    if (result == 0) {
        take_found(d, found);
        for (size_t i = 1; d->disk == 0 && i < d->node->dirs_count; i++) {
            if (d->node->dirs[i].state == NODE_DIR_OPENING)
                open_store(&d->node->dirs[i]);
        }
        advance(all);
        return;
    }
    d->store = log_dir_free(store);
    /* The following errors do not mean that the disk has failed, so the start ends and the operator
     * must decide. */
    bool refused = result == -KB_EBUSY || result == -KB_EINVAL || result == -KB_EFOREIGN ||
                   result == -KB_EUNSUPPORTED;
    if (refused || !slot_of(d)->known || !node_dir_take_offline(d, reason))
        end_start(all, result, kb_strdup(reason));
    else
        advance(all);
}

static void open_store(struct node_dir *d)
{
    const struct node_config *c = &d->node->config;
    struct log_dir_options options = {
        .path = d->path,
        .disk = d->disk,
        .node_id = c->node_id,
        .cluster_id = c->cluster_id,
        .boot_id = c->boot_id,
        .reserve_bytes = c->reserve_bytes,
        .checkpoint_interval_ms = 1000,
        .journal_file_bytes = c->journal_file_bytes,
        .journal_interval_ms = c->journal_interval_ms,
        .saturation_group = d->node->dirs_count > 1 ? &d->node->saturation_group : NULL,
        .on_failed = on_store_failed,
        .arg = d,
    };
    if (slot_of(d)->survey.result == 0)
        node_dir_health_watch(d);
    d->store = log_dir_open(d->node->env, &options, on_open, d);
}

/* A node with a new metadata directory may join only the cluster that its logs belong to. */
static void inherit_cluster_id(struct node *n, const struct node_dir_survey *surveys)
{
    if (surveys[0].result == 0 && surveys[0].meta.cluster_id[0] != '\0')
        return;
    for (size_t i = 1; i < n->dirs_count && n->config.cluster_id == NULL; i++) {
        if (surveys[i].result == 0 && surveys[i].meta.cluster_id[0] != '\0')
            n->config.cluster_id = kb_strdup(surveys[i].meta.cluster_id);
    }
}

static int relocate_run(struct kb_job *job, struct kb_fs *fs)
{
    const struct slot *s = (struct slot *)job;
    const struct node_directories *all = s->dir->node->directories;
    return quorum_relocate(fs, s->dir->path, &s->survey, &all->relocation.identity,
                           &all->relocation.from);
}

static void relocate_done(struct kb_job *job, int result)
{
    struct node_dir *d = ((struct slot *)job)->dir;
    struct node_directories *all = d->node->directories;
    if (result < 0) {
        end_start(
            all, result,
            kb_asprintf("cannot make %s the metadata directory: %s", d->path, kb_err_text(result)));
        return;
    }
    kb_log_info("dir", "event=metadata_log_moved from=%s dir=%s",
                KB_QUOTE(all->relocation.from.path), KB_QUOTE(d->path));
    open_store(d);
}

static void relocate(struct node_directories *all, const struct node_roster_entry *from)
{
    struct node *n = all->node;
    struct dir_meta *identity = &all->relocation.identity;
    uint8_t random[16];
    kb_env_random(n->env, random, sizeof(random));
    kb_uuid_from_random(&identity->directory_id, random);
    identity->node_id = n->config.node_id;
    identity->version = LOG_DIR_V1;
    if (n->config.cluster_id != NULL)
        (void)snprintf(identity->cluster_id, sizeof(identity->cluster_id), "%s",
                       n->config.cluster_id);
    all->relocation.from = *from;
    all->slots[0].job =
        (struct kb_job){.run = relocate_run, .done = relocate_done, .awaited = true};
    kb_lane_job(n->env, node_dir_lane(&n->dirs[0], KB_LANE_DATA), &all->slots[0].job);
}

static void follow_plan(struct node_directories *all, const struct node_dir_survey *surveys,
                        const struct node_dir_plan *plans)
{
    struct node *n = all->node;
    all->phase = OPENING;
    node_roster_merge(&all->former, node_roster_in_force(surveys, n->dirs_count));
    inherit_cluster_id(n, surveys);
    for (size_t i = 0; i < n->dirs_count; i++) {
        n->dirs[i].id = plans[i].id;
        all->slots[i].known = plans[i].known;
        if (plans[i].offline != NULL)
            (void)node_dir_take_offline(&n->dirs[i], plans[i].offline);
    }
    if (plans[0].former.path != NULL)
        relocate(all, &plans[0].former);
    else /* first, so that a second process on these paths changes nothing */
        open_store(&n->dirs[0]);
}

static void decide(struct node_directories *all)
{
    struct node *n = all->node;
    struct node_dir_survey *surveys = kb_new_array(struct node_dir_survey, n->dirs_count);
    struct node_dir_plan *plans = kb_new_array(struct node_dir_plan, n->dirs_count);
    char *reason = NULL;
    for (size_t i = 0; i < n->dirs_count; i++) {
        const struct node_dir *d = &n->dirs[i];
        surveys[i] = d->state != NODE_DIR_FAILED
                         ? all->slots[i].survey
                         : (struct node_dir_survey){.result = -KB_ETIMEDOUT, .why = d->failure};
        surveys[i].path = d->absolute_path;
        surveys[i].holds_replicas = d->holds_replicas;
        surveys[i].has_peers = n->config.observer || n->config.voters_count > 1;
    }
    /* Opening the only directory repairs what can be repaired, and explains the rest better. */
    int r = n->dirs_count == 1 && surveys[0].result != 0
                ? 0
                : node_roster_plan(surveys, n->dirs_count, n->config.node_id, n->config.cluster_id,
                                   plans, &reason);
    if (r == 0)
        follow_plan(all, surveys, plans);
    for (size_t i = 0; i < n->dirs_count; i++)
        (void)kb_free(plans[i].offline);
    (void)kb_free(plans);
    (void)kb_free(surveys);
    if (r < 0)
        end_start(all, r, reason);
}

static bool is_through(const struct slot *s, enum phase phase)
{
    if (s->dir->state == NODE_DIR_FAILED)
        return true;
    return phase == SURVEYING ? s->surveyed
           : phase == OPENING ? s->dir->state == NODE_DIR_ONLINE
                              : s->closed;
}

static void advance(struct node_directories *all)
{
    for (size_t i = 0; i < all->node->dirs_count; i++) {
        if (!is_through(&all->slots[i], all->phase))
            return;
    }
    if (all->phase == SURVEYING) {
        decide(all);
    } else if (all->phase == OPENING) {
        make_roster(all);
        end_start(all, 0, NULL);
    } else if (all->phase == CLOSING) {
        all->phase = ENDED;
        all->closed(all->node);
    }
}

/* ---- the survey ---- */

static int look_for(struct kb_fs *fs, const char *root, const char *name, bool *ret)
{
    struct kb_fs_stat st;
    char *path = kb_asprintf("%s/%s", root, name);
    int r = kb_fs_stat(fs, path, &st);
    (void)kb_free(path);
    *ret = r == 0 && st.type != KB_FS_NONE;
    return r;
}

static int read_roster(struct kb_fs *fs, const char *root, struct node_dir_survey *survey)
{
    struct kb_buf text = {0};
    char *path = kb_asprintf("%s/" NODE_ROSTER_FILE, root);
    int r = kb_fs_read_all(fs, path, NODE_ROSTER_BYTES_MAX, &text);
    (void)kb_free(path);
    if (r == 0)
        r = node_roster_parse(kb_view_of(text.data, text.size), &survey->roster);
    kb_buf_release(&text);
    survey->roster_damaged = r == -KB_ECORRUPT || r == -KB_ETOOBIG;
    if (survey->roster_damaged)
        kb_log_error("dir", "event=state_corrupt file=%s/" NODE_ROSTER_FILE, root);
    return r == -KB_ENOENT || survey->roster_damaged ? 0 : r;
}

static int survey_metadata_log(struct kb_fs *fs, const char *root, struct node_dir_survey *survey)
{
    char *path = kb_asprintf("%s/" META_LOG_TOPIC "-0", root);
    int r = look_for(fs, root, META_LOG_TOPIC "-0", &survey->has_metadata_log);
    if (r == 0 && survey->has_metadata_log)
        r = log_origin_load(fs, path, &survey->metadata_origin);
    (void)kb_free(path);
    return r;
}

static int survey_root(struct slot *s, struct kb_fs *fs)
{
    const char *root = s->dir->path;
    int found = log_dir_offline_identify(fs, root, &s->survey.meta, &s->why);
    if (found != 0 && found != -KB_ENOENT)
        return found;
    int r = look_for(fs, root, META_DIRECTORY_REPLACE_FILE, &s->survey.replaced);
    if (r == 0)
        r = survey_metadata_log(fs, root, &s->survey);
    if (r == 0 && found == 0)
        s->survey.broker_epoch = log_dir_offline_broker_epoch(fs, root);
    if (r == 0 && found == 0)
        r = read_roster(fs, root, &s->survey);
    if (r == -KB_EUNSUPPORTED)
        s->why = kb_asprintf("%s/" NODE_ROSTER_FILE " " NODE_NEWER_FORMAT, root);
    return r < 0 ? r : found;
}

static int survey_run(struct kb_job *job, struct kb_fs *fs)
{
    struct slot *s = (struct slot *)job;
    int r = s->survey.origins.count == 0 ? survey_root(s, fs) : 0;
    if (r == 0 && (s->survey.roster.count > 0 || s->survey.roster_damaged))
        r = log_origins_scan(fs, s->dir->path, &s->survey.origins);
    if (r < 0 && s->why == NULL)
        s->why = kb_asprintf("cannot read %s: %s", s->dir->path, kb_err_text(r));
    return r;
}

static void survey_done(struct kb_job *job, int result)
{
    struct slot *s = (struct slot *)job;
    if (result == 0 && s->survey.origins.scanned < s->survey.origins.count) {
        s->job = (struct kb_job){.run = survey_run, .done = survey_done, .awaited = true};
        kb_lane_job(s->dir->node->env, node_dir_lane(s->dir, KB_LANE_DATA), &s->job);
        return;
    }
    s->survey.result = result;
    s->survey.why = s->why;
    s->surveyed = true;
    advance(s->dir->node->directories);
}

static void on_timer(void *arg)
{
    struct node_directories *all = arg;
    if (all->node->state != NODE_STARTING)
        return;
    kb_timer_arm(all->timer, NODE_TICK_MS);
    node_dir_health_tick(all->node, node_now(all->node));
    advance(all);
}

void node_directories_open(struct node *n, node_directories_fn *opened)
{
    struct node_directories *all = kb_new(struct node_directories);
    n->directories = all;
    all->node = n;
    all->opened = opened;
    all->slots = kb_new_array(struct slot, n->dirs_count);
    for (size_t i = 0; i < n->dirs_count; i++) {
        struct slot *s = &all->slots[i];
        s->dir = &n->dirs[i];
        s->job = (struct kb_job){.run = survey_run, .done = survey_done, .awaited = true};
        kb_lane_job(n->env, node_dir_lane(s->dir, KB_LANE_DATA), &s->job);
    }
    if (n->dirs_count == 1)
        return;
    all->timer = kb_timer_new(n->env, on_timer, all);
    kb_timer_arm(all->timer, NODE_TICK_MS);
}

/* ---- running and closing ---- */

void node_directories_tick(struct node *n, uint64_t now_ms)
{
    struct node_directories *all = n->directories;
    if (all->phase != RUNNING) {
        advance(all);
        return;
    }
    /* The release that wrote these directories must still open them while the level is its own. */
    const int16_t stored = meta_kvorum_stored(n->image);
    bool has_level = n->dirs_count == 1 || stored >= META_STORED_V8;
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->state != NODE_DIR_ONLINE)
            continue;
        if (stored >= META_KVORUM_V14)
            log_dir_raise_version(d->store, LOG_DIR_V5);
        else if (stored >= META_STORED_V13)
            log_dir_raise_version(d->store, LOG_DIR_V4);
        else if (stored >= META_STORED_V12)
            log_dir_raise_version(d->store, LOG_DIR_V3);
        else if (stored >= META_STORED_V2)
            log_dir_raise_version(d->store, LOG_DIR_V2);
        if (stored >= META_STORED_V9)
            log_dir_enable_copies(d->store);
        (void)log_dir_due(d->store, now_ms);
        log_dir_space_tick(d->store, now_ms);
        if (has_level && n->cluster_id != NULL)
            record(all, slot_of(d), now_ms);
    }
}

static void on_closed(void *arg, int result)
{
    struct slot *s = arg;
    if (result < 0)
        kb_log_error("node", "event=clean_marker_failed error=%s dir=%s", kb_err_name(result),
                     KB_QUOTE(s->dir->path));
    s->closed = true;
    advance(s->dir->node->directories);
}

/* What a power cut took of logs that do not sync (4.4) the controller hears with a registration. A
 * start that is stopped before it leaves that to the next one. */
static bool is_clean(const struct node_dir *d)
{
    return (d->clean_start || d->node->broker_epoch != 0) && !node_partitions_close_failed(d);
}

void node_directories_close(struct node *n, void (*done)(struct node *n))
{
    struct node_directories *all = n->directories;
    KB_ASSERT(all->phase == RUNNING);
    all->phase = CLOSING;
    all->closed = done;
    quorum_origin_write(n);
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        node_origins_write(d);
        if (d->state == NODE_DIR_ONLINE)
            log_dir_close(d->store, is_clean(d) ? (int64_t)n->broker_epoch : -1, on_closed,
                          slot_of(d));
    }
}

void node_directories_free(struct node *n)
{
    struct node_directories *all = n->directories;
    if (all == NULL)
        return;
    for (size_t i = 0; i < n->dirs_count; i++) {
        node_roster_release(&all->slots[i].survey.roster);
        log_origins_release(&all->slots[i].survey.origins);
        (void)kb_free(all->slots[i].why);
    }
    node_roster_release(&all->former);
    node_roster_release(&all->roster);
    (void)kb_timer_free(all->timer);
    (void)kb_free(all->slots);
    n->directories = kb_free(all);
}
