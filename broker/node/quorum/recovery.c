/* The steps of an offline recovery: lock and read, probe, write, unlock. */
#include <stdio.h>

#include "broker/node/quorum/recovery_private.h"
#include "coordinator/metadata/recover.h"

struct node_recovery {
    struct kb_job job; /* one at a time, and nothing else happens meanwhile */
    struct kb_env *env;
    struct node_config config;
    struct recovery_case request;
    struct recovery_disk disk;
    struct node_survey *survey;
    struct recovery_change change;
    struct node_recovery_report report;
    node_recovery_fn *fn;
    void *arg;
};

static void submit(struct node_recovery *r, int (*run)(struct kb_job *, struct kb_fs *),
                   void (*done)(struct kb_job *, int))
{
    r->job = (struct kb_job){.run = run, .done = done};
    kb_lane_job(r->env, kb_lane_of(0, KB_LANE_RAFT), &r->job);
}

/* ---- the end ---- */

static int unlock_run(struct kb_job *job, struct kb_fs *fs)
{
    log_dir_offline_unlock(fs, ((struct node_recovery *)job)->config.log_dir);
    return 0;
}

static void unlock_done(struct kb_job *job, int result)
{
    struct node_recovery *r = (struct node_recovery *)job;
    r->fn(r->arg, &r->report);
}

static void finish(struct node_recovery *r, enum node_recovery_outcome outcome)
{
    bool succeeded = outcome == NODE_RECOVERY_PLANNED || outcome == NODE_RECOVERY_DONE;
    KB_ASSERT(succeeded == (r->report.reason == NULL));
    r->report.outcome = outcome;
    r->survey = node_survey_free(r->survey);
    submit(r, unlock_run, unlock_done);
}

/* ---- writing ---- */

static int write_run(struct kb_job *job, struct kb_fs *fs)
{
    struct node_recovery *r = (struct node_recovery *)job;
    return recovery_write(fs, r->config.log_dir, &r->change);
}

static void write_done(struct kb_job *job, int result)
{
    struct node_recovery *r = (struct node_recovery *)job;
    if (result < 0)
        r->report.reason = kb_asprintf("cannot write to %s: %s. Correct that, and repeat the "
                                       "command",
                                       r->config.log_dir, kb_err_text(result));
    finish(r, result < 0 ? NODE_RECOVERY_FAILED : NODE_RECOVERY_DONE);
}

/* An address that the other nodes already use beats the machine's name. */
static struct meta_voter own_voter(const struct node_recovery *r)
{
    const struct kb_uuid *directory = &r->disk.identity.directory_id;
    const struct meta_voter *old = recovery_find_voter(r->disk.image, r->config.node_id,
                                                       &r->disk.voter_directory);
    const struct node_listener_config *l = r->config.listeners;
    while (!l->controller)
        l++;
    if (old != NULL && l->advertises_default)
        return *old;
    return (struct meta_voter){.id = r->config.node_id,
                               .directory = *directory,
                               .host = l->advertised_host,
                               .port = l->advertised_port};
}

static void make_snapshot(struct node_recovery *r)
{
    struct meta_image *image = r->disk.image;
    struct meta_image *check = NULL;
    struct meta_recovery recovery = {.founding_id = r->report.new_bootstrap_id,
                                     .voter = own_voter(r),
                                     .term = r->disk.hard.term};
    if (recovery.founding_id == 0) /* a dry run only needs the size */
        recovery.founding_id = r->report.old_bootstrap_id == 1 ? 2 : 1;
    meta_image_recover(image, &recovery);
    meta_snapshot_write(image, &r->change.snapshot);
    int result = meta_snapshot_read(kb_view_of(r->change.snapshot.data, r->change.snapshot.size),
                                    &check);
    KB_ASSERT(result == 0);
    (void)meta_image_free(check);
    r->change.position = (struct raft_position){.index = meta_image_last_index(image),
                                                .term = meta_image_last_term(image)};
    r->change.record.index = r->change.position.index;
}

static void carry_out(struct node_recovery *r)
{
    struct node_recovery_report *report = &r->report;
    struct recovery_change *c = &r->change;
    bool dry_run = r->request.options.dry_run;
    c->action = r->request.options.action;
    c->restores_log = r->disk.has_old_log && r->disk.record.state != QUORUM_SUPERSEDED;
    while (!dry_run &&
           (report->new_bootstrap_id == 0 || report->new_bootstrap_id == report->old_bootstrap_id))
        report->new_bootstrap_id = kb_env_random_u64(r->env);
    c->record.old_id = report->old_bootstrap_id;
    c->record.new_id = report->new_bootstrap_id;
    if (c->action == NODE_RECOVERY_UNDO ? c->restores_log : c->record.new_id != 0)
        report->old_log = log_dir_offline_stray_path(r->config.log_dir, RECOVERY_LOG_NAME,
                                                     c->record.new_id);
    if (c->action == NODE_RECOVER)
        make_snapshot(r);
    if (c->snapshot.size > r->config.snapshot_bytes_max) {
        report->reason = kb_asprintf("the metadata takes %zu bytes, which is more than a snapshot "
                                     "may have. Restore a backup",
                                     c->snapshot.size);
        finish(r, NODE_RECOVERY_REFUSED);
    } else if (dry_run) {
        finish(r, NODE_RECOVERY_PLANNED);
    } else {
        submit(r, write_run, write_done);
    }
}

/* ---- probing ---- */

static void on_surveyed(void *arg)
{
    struct node_recovery *r = arg;
    enum node_recovery_outcome outcome = recovery_check_peers(&r->request, r->survey);
    if (outcome == NODE_RECOVERY_PLANNED)
        carry_out(r);
    else
        finish(r, outcome);
}

/* A broker without a controller listener responds to no probe (peer/shared_port.h). */
static void survey(struct node_recovery *r)
{
    const struct meta_image *image = r->disk.image;
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(image, &voters);
    r->survey = node_survey_new(r->env, &r->config);
    for (size_t i = 0; i < count; i++)
        node_survey_add(r->survey, voters[i].id, voters[i].host, voters[i].port, true);
    for (size_t i = 0; i < r->config.voters_count; i++) {
        const struct node_voter_config *v = &r->config.voters[i];
        node_survey_add(r->survey, v->id, v->host, v->port, true);
    }
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        const struct meta_broker *b = meta_image_broker_at(image, i);
        const struct meta_endpoint *e = b->peer_endpoints;
        if (b->peer_endpoints_count > 0 && meta_broker_endpoint(b, e->listener) == NULL)
            node_survey_add(r->survey, b->id, e->host, e->port, false);
    }
    node_survey_start(r->survey, on_surveyed, r);
}

/* ---- reading ---- */

static int read_run(struct kb_job *job, struct kb_fs *fs)
{
    struct node_recovery *r = (struct node_recovery *)job;
    int result = log_dir_offline_lock(fs, r->config.log_dir, r->config.node_id,
                                      r->config.cluster_id, &r->disk.identity, &r->report.reason);
    return result < 0 ? result : recovery_read(fs, &r->config, &r->disk, &r->report.reason);
}

static void describe_metadata(const struct recovery_disk *d, struct node_recovery_report *report)
{
    const struct meta_voter *voters = NULL;
    (void)snprintf(report->cluster_id, sizeof(report->cluster_id), "%s", d->identity.cluster_id);
    report->last_index = meta_image_last_index(d->image);
    report->last_term = meta_image_last_term(d->image);
    report->last_wall_ms = d->last_wall_ms;
    report->truncated = d->truncated;
    report->topics_count = meta_image_topics_count(d->image);
    report->partitions_count = meta_image_partitions_count(d->image);
    report->voters_count = meta_image_voters(d->image, &voters);
    report->voters = kb_new_array(int32_t, report->voters_count);
    for (size_t i = 0; i < report->voters_count; i++)
        report->voters[i] = voters[i].id;
}

static void read_done(struct kb_job *job, int result)
{
    struct node_recovery *r = (struct node_recovery *)job;
    if (result < 0) {
        bool failed = result == -KB_EIO || result == -KB_ECRASHED;
        finish(r, failed ? NODE_RECOVERY_FAILED : NODE_RECOVERY_REFUSED);
        return;
    }
    describe_metadata(&r->disk, &r->report);
    enum node_recovery_outcome outcome = recovery_check_disk(&r->request);
    if (outcome != NODE_RECOVERY_PLANNED)
        finish(r, outcome);
    else if (r->request.options.action == NODE_RECOVERY_UNDO)
        carry_out(r);
    else
        survey(r);
}

struct node_recovery *node_recovery_start(struct kb_env *env, const struct node_config *config,
                                          const struct node_recovery_options *options,
                                          node_recovery_fn *fn, void *arg)
{
    struct node_recovery *r = kb_new(struct node_recovery);
    r->env = env;
    r->fn = fn;
    r->arg = arg;
    node_config_copy(&r->config, config);
    r->request = (struct recovery_case){
        .config = &r->config, .options = *options, .disk = &r->disk, .report = &r->report};
    submit(r, read_run, read_done);
    return r;
}

struct node_recovery *node_recovery_free(struct node_recovery *r)
{
    if (r == NULL)
        return NULL;
    for (size_t i = 0; i < r->report.peers_count; i++)
        (void)kb_free(r->report.peers[i].host);
    (void)kb_free(r->report.peers);
    (void)kb_free(r->report.voters);
    (void)kb_free(r->report.old_log);
    (void)kb_free(r->report.reason);
    kb_buf_release(&r->change.snapshot);
    (void)node_survey_free(r->survey);
    (void)meta_image_free(r->disk.image);
    node_config_release(&r->config);
    return kb_free(r);
}
