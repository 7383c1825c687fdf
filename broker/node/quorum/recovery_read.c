/* Reads the metadata of a stopped node. Unlike a start, it truncates and repairs nothing. */
#include "broker/node/quorum/recovery_private.h"
#include "replication/log/format/names.h"
#include "replication/log/dir/origin.h"
#include "replication/log/recover.h"

struct reader {
    struct kb_fs *fs;
    const char *dir;
    struct recovery_disk *disk;
    struct quorum_start_facts facts;
    int error; /* of replay */
};

static int note_term(void *arg, const struct log_head *h, const uint8_t *batch, uint64_t position)
{
    struct reader *rd = arg;
    int64_t index = (int64_t)rd->facts.snapshot.index;
    if (h->base_offset <= index && index <= h->last_offset)
        rd->facts.term_at_snapshot = h->epoch;
    return 0;
}

static int replay_records(struct meta_image *image, const struct kw_batch *b)
{
    struct kw_records *it = NULL;
    struct kw_record record;
    int r = kw_records_open(b, (size_t)2 * META_BATCH_BYTES_MAX, &it);
    while (r == 0 && (r = kw_records_next(it, &record)) == 1) {
        r = (uint64_t)record.offset <= meta_image_last_index(image)
                ? 0
                : meta_image_apply(image, (uint64_t)record.offset, (uint64_t)b->leader_epoch,
                                   kw_bytes_view(record.value), NULL);
        if (r < 0)
            break;
    }
    (void)kw_records_close(it);
    return r;
}

static int replay(void *arg, const struct log_head *h, const uint8_t *batch, uint64_t position)
{
    struct reader *rd = arg;
    struct kw_batches it;
    struct kw_batch b;
    if ((uint64_t)h->last_offset <= meta_image_last_index(rd->disk->image))
        return 0;
    kw_batches_init(&it, batch, h->size);
    rd->error = kw_batches_next(&it, &b) == KW_BATCHES_ONE ? replay_records(rd->disk->image, &b)
                                                           : -KB_ECORRUPT;
    rd->disk->last_wall_ms = h->max_timestamp;
    return rd->error;
}

static int scan_segment(struct reader *rd, struct log_scan *s)
{
    struct kb_fd *fd = NULL;
    char *path = log_segment_path(rd->dir, s->segment_base, ".log");
    int r = kb_fs_open(rd->fs, path, KB_FS_READ, &fd);
    if (r == 0)
        r = log_scan_run(rd->fs, fd, s);
    (void)kb_fs_close(rd->fs, fd);
    (void)kb_free(path);
    return r;
}

/* Calls fn for the batches from the segment of the snapshot's index to the first bad one. */
static int scan_log(struct reader *rd, const struct log_bases *segments, log_scan_fn *fn)
{
    struct quorum_start_facts *f = &rd->facts;
    size_t i = 0;
    int32_t term = -1;
    int r = 0;
    while (i + 1 < segments->count && (uint64_t)segments->bases[i + 1] <= f->snapshot.index + 1)
        i++;
    f->log_start = f->log_end = i < segments->count ? segments->bases[i] : 1;
    f->log_state = LOG_WHOLE;
    for (; i < segments->count && r == 0 && rd->error == 0; i++) {
        struct log_scan s = {.segment_base = segments->bases[i],
                             .limit = UINT64_MAX,
                             .next_offset = f->log_end,
                             .stop_offset = INT64_MAX,
                             .epoch = term,
                             .check_crc = true,
                             .end_offset = INT64_MAX,
                             .fn = fn,
                             .arg = rd};
        if (s.segment_base != f->log_end) {
            f->log_state = LOG_DAMAGED;
            break;
        }
        r = scan_segment(rd, &s);
        f->log_end = s.next_offset;
        f->log_state = s.bad && !s.bad_is_zero ? LOG_CUT : LOG_WHOLE;
        term = s.epoch;
    }
    return r;
}

/* The entries after the commit index count too, since the lost voters may have committed them. */
static int read_entries(struct reader *rd)
{
    struct recovery_disk *d = rd->disk;
    struct log_bases segments = {0};
    int r = log_bases_list(rd->fs, rd->dir, ".log", &segments);
    if (r == 0 || r == -KB_ENOENT)
        r = scan_log(rd, &segments, note_term);
    if (r == 0) {
        d->plan = quorum_start_decide(&rd->facts);
        d->truncated = rd->facts.log_state != LOG_WHOLE || d->plan.action == QUORUM_START_REFETCH;
        d->has_content = d->has_content || d->truncated || rd->facts.log_end > 1;
    }
    if (r == 0 && d->plan.action == QUORUM_START_REPLAY)
        r = scan_log(rd, &segments, replay);
    log_bases_release(&segments);
    return r < 0 ? r : rd->error;
}

/* An only voter records corruption by this marker, not in its vote (only_voter.h). */
static int read_suspect(struct kb_fs *fs, const char *dir, struct recovery_disk *d)
{
    const struct meta_voter *voters = NULL;
    struct kb_fs_stat st = {0};
    char *path = kb_asprintf("%s/" LOG_FILE_SUSPECT, dir);
    int r = kb_fs_stat(fs, path, &st);
    (void)kb_free(path);
    d->hard.barred |= st.type == KB_FS_FILE && meta_image_voters(d->image, &voters) == 1;
    return r;
}

static int read_log(struct kb_fs *fs, const char *dir, size_t snapshot_bytes_max,
                    struct recovery_disk *d)
{
    struct quorum_files files = {0};
    struct quorum_stored stored = {0};
    int r = quorum_files_read(fs, dir, snapshot_bytes_max, &files);
    if (r == 0 || r == -KB_ENOENT) {
        stored = quorum_files_parse(&files);
        r = stored.newer != NULL ? -KB_EUNSUPPORTED : 0;
    }
    d->has_content = files.snapshots[0].name != NULL;
    d->hard = stored.hard;
    d->image = stored.image != NULL ? stored.image : meta_image_new();
    quorum_files_release(&files);
    struct reader rd = {
        .fs = fs,
        .dir = dir,
        .disk = d,
        .facts = {.has_cluster_id = d->identity.cluster_id[0] != '\0',
                  .snapshot = {.index = meta_image_last_index(d->image),
                               .term = meta_image_last_term(d->image)},
                  .term_at_snapshot = -1,
                  .vote = stored.vote,
                  .commit_index = stored.hard.commit_index},
    };
    if (r == 0)
        r = read_entries(&rd);
    return r < 0 ? r : read_suspect(fs, dir, d);
}

static char *describe_error(const char *path, int error)
{
    return error == -KB_EUNSUPPORTED ? kb_asprintf("%s " NODE_NEWER_FORMAT, path)
                                     : kb_asprintf("cannot read %s: %s", path, kb_err_text(error));
}

int recovery_read(struct kb_fs *fs, const struct node_config *config, struct recovery_disk *disk,
                  char **ret_reason)
{
    const char *root = config->log_dir;
    struct kb_fs_stat st = {0};
    /* This run builds on what a killed one has renamed, and that may not be durable (rule 8.1). */
    int r = kb_fs_sync_dir(fs, root);
    if (r == 0)
        r = quorum_recovery_read(fs, root, &disk->record);
    char *old = log_dir_offline_stray_path(root, RECOVERY_LOG_NAME, disk->record.new_id);
    char *current = kb_asprintf("%s/" RECOVERY_LOG_NAME, root);
    char *file = kb_asprintf("%s/" QUORUM_RECOVERY_FILE, root);
    const char *path = file;
    if (r == 0 && disk->record.state != QUORUM_NO_RECOVERY)
        r = kb_fs_stat(fs, old, &st);
    disk->has_old_log = st.type == KB_FS_DIR;
    if (r == 0) {
        bool unfinished = disk->record.state == QUORUM_RECOVERING ||
                          disk->record.state == QUORUM_REJOINING;
        path = unfinished && disk->has_old_log ? old : current;
        r = read_log(fs, path, config->snapshot_bytes_max, disk);
    }
    struct log_origin origin = {0};
    if (r == 0)
        r = log_origin_load(fs, path, &origin);
    disk->voter_directory = log_origin_is_of(&origin, config->node_id)
                                ? origin.directory_id
                                : disk->identity.directory_id;
    if (r < 0)
        *ret_reason = describe_error(path, r);
    (void)kb_free(old);
    (void)kb_free(current);
    (void)kb_free(file);
    return r;
}
