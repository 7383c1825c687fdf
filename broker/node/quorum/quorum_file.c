/* Writes the vote file and snapshots while the node runs, and transfers snapshots. */
#include "broker/node/quorum/private.h"
#include "proto/base/mutant.h"

static struct quorum_job *job_new(struct node_quorum *q,
                                  int (*run)(struct kb_job *, struct kb_fs *),
                                  void (*done)(struct kb_job *, int))
{
    struct quorum_job *j = kb_new(struct quorum_job);
    j->quorum = q;
    j->job.run = run;
    j->job.done = done;
    TAILQ_INSERT_TAIL(&q->jobs, j, entries);
    return j;
}

static void job_free(struct quorum_job *j)
{
    TAILQ_REMOVE(&j->quorum->jobs, j, entries);
    kb_buf_release(&j->bytes);
    (void)kb_free(j->path);
    quorum_files_release(&j->found);
    (void)kb_free(j->older_name);
    (void)kb_free(j);
}

/* ---- the vote ---- */

static int vote_run(struct kb_job *job, struct kb_fs *fs)
{
    struct quorum_job *j = (struct quorum_job *)job;
    if (KB_MUTANT("raft-vote-not-written"))
        return 0;
    return kb_fs_replace(fs, j->path, j->bytes.data, j->bytes.size);
}

static void vote_again(struct quorum_job *j);

static void reserve_released(void *arg, int result)
{
    (void)result;
    vote_again(arg);
}

/* A vote that finds no space waits: this node neither votes nor acknowledges (fault row 30), and
 * the others go on. A newer one takes the place of an older one, never the other way round. */
static void vote_without_space(struct quorum_job *j)
{
    struct node_quorum *q = j->quorum;
    if (j->sequence < q->vote_newest) {
        job_free(j);
    } else if (!q->reserve_asked) {
        quorum_no_space(q, "vote");
        log_dir_reserve_release(node_metadata_store(q->node), reserve_released, j);
    } else {
        q->vote_waiting = j;
        q->vote_full = true;
        q->vote_retry_ms = node_now(q->node) + NODE_DISK_RETRY_MS;
    }
}

static void vote_done(struct kb_job *job, int result)
{
    struct quorum_job *j = (struct quorum_job *)job;
    struct node_quorum *q = j->quorum;
    if (result == -KB_ENOSPC) {
        vote_without_space(j);
        return;
    }
    if (result < 0) {
        node_panic_disk(q->node, "the vote cannot be written", result);
        return;
    }
    struct raft_input in = {.kind = RAFT_IN_HARD_PERSISTED, .sequence = j->sequence};
    q->vote_full = false;
    if (j->term > q->term_saved)
        q->term_saved = j->term;
    if (q->bar_sequence != 0 && j->sequence >= q->bar_sequence)
        q->bar_durable = true;
    job_free(j);
    quorum_step(q, &in, NULL, NULL);
}

static void vote_again(struct quorum_job *j)
{
    if (j->sequence < j->quorum->vote_newest)
        job_free(j);
    else
        kb_lane_job(j->quorum->node->env, kb_lane_of(0, KB_LANE_RAFT), &j->job);
}

/* ---- a full disk, and space again ---- */

void quorum_no_space(struct node_quorum *q, const char *what)
{
    q->reserve_asked = true;
    kb_log_error("quorum", "event=no_space what=%s action=%s", what,
                 q->node->config.reserve_bytes != 0 ? "reserve_released" : "wait");
}

bool node_quorum_is_full(const struct node *n)
{
    const struct node_quorum *q = n->quorum;
    if (q == NULL)
        return false;
    return q->vote_full || q->unplaced_ms != 0 || (!TAILQ_EMPTY(&q->ops) && log_is_full(q->log));
}

static void incoming_failed(struct node_quorum *q, struct raft_position position)
{
    struct raft_input in = {.kind = RAFT_IN_SNAPSHOT_FAILED, .position = position};
    quorum_step(q, &in, NULL, NULL);
}

void quorum_space_tick(struct node_quorum *q, uint64_t now_ms)
{
    struct quorum_job *j = q->vote_waiting;
    if (j != NULL && now_ms >= q->vote_retry_ms) {
        q->vote_waiting = NULL;
        vote_again(j);
    }
    if (q->unplaced_ms != 0 && now_ms >= q->unplaced_ms) {
        q->unplaced_ms = 0;
        incoming_failed(q, q->unplaced);
    }
    if (log_dir_reserve_present(node_metadata_store(q->node)))
        q->reserve_asked = false;
}

void quorum_save_hard(struct node_quorum *q, const struct raft_hard_state *hard, uint64_t sequence)
{
    struct quorum_job *j = job_new(q, vote_run, vote_done);
    j->path = kb_asprintf("%s/" QUORUM_VOTE_FILE, log_dir_log_path(q->dir_log));
    j->sequence = sequence;
    q->vote_newest = sequence;
    j->term = q->hard_term = hard->term;
    if (hard->barred && q->bar_sequence == 0)
        q->bar_sequence = sequence;
    if (q->vote_waiting != NULL)
        job_free(q->vote_waiting);
    q->vote_waiting = NULL;
    quorum_vote_format(hard, &j->bytes);
    kb_lane_job(q->node->env, kb_lane_of(0, KB_LANE_RAFT), &j->job);
}

/* ---- the start
 * -------------------------------------------------------------------------------------------- */

static int load_run(struct kb_job *job, struct kb_fs *fs)
{
    struct quorum_job *j = (struct quorum_job *)job;
    return quorum_files_read(fs, j->path, j->snapshot_bytes_max, &j->found);
}

static void take_snapshot(struct node_quorum *q, const char *dir, const struct quorum_stored *s)
{
    struct raft_voters v = {0};
    const struct meta_voter *voters = NULL;
    q->node->image = meta_image_free(q->node->image);
    q->node->image = s->image;
    v.index = meta_image_last_index(s->image);
    v.count = meta_image_voters(s->image, &voters);
    for (size_t i = 0; i < v.count && i < RAFT_VOTERS_MAX; i++)
        v.nodes[i] = (struct raft_node){.id = voters[i].id, .directory = voters[i].directory};
    quorum_set_snapshot(
        q, (struct raft_position){.index = v.index, .term = meta_image_last_term(s->image)},
        kb_asprintf("%s/%s", dir, s->snapshot_name), s->snapshot_bytes);
    kb_array_reserve(q->voters, q->voters_count, q->voters_capacity);
    q->voters[q->voters_count++] = v;
    q->voters_index = v.index;
}

static void load_done(struct kb_job *job, int result)
{
    struct quorum_job *j = (struct quorum_job *)job;
    struct node_quorum *q = j->quorum;
    struct quorum_stored s = {0};
    if (result == 0)
        s = quorum_files_parse(&j->found);
    q->hard = s.hard;
    if (KB_MUTANT("raft-forget-vote"))
        q->hard.vote.id = RAFT_NOBODY;
    q->bar_durable = q->hard.barred;
    q->hard_term = q->term_saved = q->hard.term;
    if (s.image != NULL)
        take_snapshot(q, j->path, &s);
    q->refusal = s.newer != NULL ? kb_asprintf("%s " NODE_NEWER_FORMAT, s.newer)
                                 : quorum_image_problem(q->node);
    job_free(j);
    quorum_loaded(q, result, s.vote);
}

void quorum_load(struct node_quorum *q)
{
    struct quorum_job *j = job_new(q, load_run, load_done);
    j->path = kb_strdup(log_dir_log_path(q->dir_log));
    j->snapshot_bytes_max = q->node->config.snapshot_bytes_max;
    kb_lane_job(q->node->env, kb_lane_of(0, KB_LANE_RAFT), &j->job);
}

/* ---- snapshots
 * --------------------------------------------------------------------------------------------- */

void quorum_set_snapshot(struct node_quorum *q, struct raft_position position, char *path,
                         uint64_t size)
{
    (void)kb_free(q->snapshot_path);
    q->snapshot_file = kb_file_unref(q->snapshot_file);
    q->snapshot = position;
    quorum_checksums_prune(&q->checksums, position.index);
    q->snapshot_path = path;
    q->snapshot_size = size;
    q->snapshot_file = kb_file_new(q->node->env, 0, path);
}

struct outdated {
    struct kb_fs *fs;
    const char *dir;
    const char *newest; /* the one that was in force, and goes too */
    const char *kept;
};

static int remove_outdated(void *arg, const char *name, enum kb_fs_type type)
{
    const struct outdated *o = arg;
    if (!quorum_is_snapshot(name, type) || strcmp(name, o->newest) > 0 ||
        strcmp(name, o->kept) == 0)
        return 0;
    char *path = kb_asprintf("%s/%s", o->dir, name);
    int r = kb_fs_unlink(o->fs, path);
    (void)kb_free(path);
    return r == -KB_EIO ? r : 0; /* any other leftover is harmless */
}

static int snapshot_run(struct kb_job *job, struct kb_fs *fs)
{
    struct quorum_job *j = (struct quorum_job *)job;
    int r = KB_MUTANT("snapshot-not-written")
                ? 0
                : kb_fs_replace(fs, j->path, j->bytes.data, j->bytes.size);
    if (r == 0 && j->older_name != NULL) {
        /* Also what crashes before a removal have left. */
        char *dir = kb_strdup(j->path);
        char *name = strrchr(dir, '/');
        *name++ = '\0';
        struct outdated o = {.fs = fs, .dir = dir, .newest = j->older_name, .kept = name};
        r = kb_fs_list(fs, dir, remove_outdated, &o);
        (void)kb_free(dir);
    }
    return r;
}

static void installed(struct node_quorum *q, struct quorum_job *j)
{
    struct meta_image *image = NULL;
    struct raft_voters v = {0};
    const struct meta_voter *voters = NULL;
    int r = meta_snapshot_read(kb_view_of(j->bytes.data, j->bytes.size), &image);
    KB_ASSERT(r == 0); /* it was read before it was written */
    v.index = meta_image_last_index(image);
    v.count = meta_image_voters(image, &voters);
    for (size_t i = 0; i < v.count && i < RAFT_VOTERS_MAX; i++)
        v.nodes[i] = (struct raft_node){.id = voters[i].id, .directory = voters[i].directory};
    /* A log that has reached the snapshot meanwhile is kept, and what it holds behind it was passed
     * on already (seed 56720); one that begins anew lowers this itself. */
    if (q->voters_index < v.index)
        q->voters_index = v.index;
    struct raft_input in = {
        .kind = RAFT_IN_SNAPSHOT_INSTALLED,
        .position = j->position,
        .voters = &v,
    };
    if (v.index > q->applied)
        quorum_image_replaced(q, image);
    else
        (void)meta_image_free(image);
    quorum_step(q, &in, NULL, NULL);
}

static void snapshot_done(struct kb_job *job, int result)
{
    struct quorum_job *j = (struct quorum_job *)job;
    struct node_quorum *q = j->quorum;
    q->snapshotting = false;
    if (result < 0) {
        struct raft_position position = j->position;
        bool installing = j->installing;
        kb_log_warn("quorum", "event=snapshot_failed error=%s", kb_err_name(result));
        job_free(j);
        if (installing && result == -KB_ENOSPC) { /* its leader would send it again at once */
            q->unplaced = position;
            q->unplaced_ms = node_now(q->node) + NODE_DISK_RETRY_MS;
        } else if (installing) {
            incoming_failed(q, position);
        }
        if (result != -KB_ENOSPC) /* nobody needs this file, but the disk is not trusted (9.3) */
            q->node->disk_failed(&q->node->dirs[0], result);
        return;
    }
    kb_log_info("quorum", "event=snapshot index=%llu bytes=%zu installed=%d",
                (unsigned long long)j->position.index, j->bytes.size, (int)j->installing);
    char *path = j->path;
    j->path = NULL;
    quorum_set_snapshot(q, j->position, path, j->bytes.size);
    if (j->installing) {
        installed(q, j);
    } else {
        struct raft_input in = {.kind = RAFT_IN_SNAPSHOT_TAKEN, .position = j->position};
        log_set_start_offset(q->log, (int64_t)j->position.index + 1);
        log_dir_mark_set(node_metadata_store(q->node), q->dir_log, LOG_DIR_START,
                         log_start_offset(q->log));
        quorum_step(q, &in, NULL, NULL);
    }
    job_free(j);
}

static void snapshot_write(struct node_quorum *q, struct raft_position position,
                           struct kb_buf *bytes, bool installing)
{
    struct quorum_job *j = job_new(q, snapshot_run, snapshot_done);
    j->position = position;
    j->installing = installing;
    j->bytes = *bytes;
    *bytes = (struct kb_buf){0};
    j->path = quorum_snapshot_path(log_dir_log_path(q->dir_log), position);
    if (q->snapshot_path != NULL)
        j->older_name = kb_strdup(strrchr(q->snapshot_path, '/') + 1);
    q->snapshotting = true;
    kb_lane_job(q->node->env, kb_lane_of(0, KB_LANE_RAFT), &j->job);
}

void quorum_snapshot_if_due(struct node_quorum *q)
{
    struct kb_buf bytes = {0};
    if (q->snapshotting || q->stopping ||
        q->bytes_since_snapshot < q->node->config.snapshot_bytes || q->applied <= q->snapshot.index)
        return;
    q->bytes_since_snapshot = 0;
    meta_snapshot_write(q->node->image, &bytes);
    if (bytes.size > q->node->config.snapshot_bytes_max) { /* nobody could read it: keep the log */
        node_limit_hit(q->node, NODE_LIMIT_METADATA_SNAPSHOT, q->node->config.snapshot_bytes_max,
                       NULL);
        kb_log_error("quorum",
                     "event=snapshot_too_large bytes=%zu max=%u action=\"the metadata log grows; "
                     "delete topics or long config values\"",
                     bytes.size, (unsigned)q->node->config.snapshot_bytes_max);
        kb_buf_release(&bytes);
        return;
    }
    snapshot_write(q,
                   (struct raft_position){.index = meta_image_last_index(q->node->image),
                                          .term = meta_image_last_term(q->node->image)},
                   &bytes, false);
}

/* ---- receiving one
 * -------------------------------------------------------------------------------------------- */

static void chunk_failed(struct node_quorum *q, struct raft_position position)
{
    kb_buf_release(&q->incoming);
    incoming_failed(q, position);
}

void quorum_take_chunk(struct node_quorum *q, const struct raft_message *m, struct kb_view chunk)
{
    struct meta_image *image = NULL;
    if (m->position == 0) {
        kb_buf_release(&q->incoming);
        q->incoming_position = m->snapshot;
    }
    if (m->position != q->incoming.size ||
        q->incoming.size + chunk.size > q->node->config.snapshot_bytes_max || q->snapshotting ||
        q->term_saved < q->hard_term) {
        chunk_failed(q, m->snapshot);
        return;
    }
    kb_buf_append(&q->incoming, chunk.data, chunk.size);
    if (!m->done) {
        struct raft_input in = {
            .kind = RAFT_IN_SNAPSHOT_STORED,
            .position = m->snapshot,
            .offset = q->incoming.size,
        };
        quorum_step(q, &in, NULL, NULL);
        return;
    }
    int r = meta_snapshot_read(kb_view_of(q->incoming.data, q->incoming.size), &image);
    bool same = r == 0 && meta_image_last_index(image) == m->snapshot.index;
    (void)meta_image_free(image);
    if (!same) {
        chunk_failed(q, m->snapshot);
        return;
    }
    snapshot_write(q, m->snapshot, &q->incoming, true);
}

/* ---- sending one
 * ------------------------------------------------------------------------------------------------
 */

static void chunk_report(struct node_quorum *q, uint64_t send_id)
{
    struct raft_input in = {.kind = RAFT_IN_SNAPSHOT_SENT, .send_id = send_id};
    quorum_step(q, &in, NULL, NULL);
}

static void chunk_free(struct quorum_chunk *c)
{
    TAILQ_REMOVE(&c->quorum->chunks, c, entries);
    (void)kb_file_unref(c->read.file);
    (void)kb_block_unref(c->block);
    (void)kb_free(c);
}

static void on_chunk_read(struct kb_read *r, int64_t result)
{
    struct quorum_chunk *c =
        (struct quorum_chunk *)((char *)r - offsetof(struct quorum_chunk, read));
    struct node_quorum *q = c->quorum;
    uint64_t send_id = c->send_id;
    if (result == (int64_t)r->size) {
        struct kb_chain payload = {0};
        c->block->size = (uint32_t)result;
        kb_chain_add_block(&payload, c->block, 0, c->block->size);
        quorum_send_message(q, &c->header, &payload);
    }
    chunk_free(c);
    chunk_report(q, send_id);
}

void quorum_send_chunk(struct node_quorum *q, const struct raft_snapshot_send *s)
{
    struct quorum_chunk *c = kb_new(struct quorum_chunk);
    c->quorum = q;
    c->send_id = s->send_id;
    c->header = s->header;
    if (c->header.snapshot.index != q->snapshot.index) {
        c->header.snapshot = q->snapshot;
        c->header.position = 0;
    }
    uint64_t left = q->snapshot_size > c->header.position ? q->snapshot_size - c->header.position
                                                          : 0;
    uint64_t size = left < NODE_SNAPSHOT_CHUNK_BYTES ? left : NODE_SNAPSHOT_CHUNK_BYTES;
    c->header.done = size == left;
    c->block = kb_block_new((size_t)size);
    c->read = (struct kb_read){
        .file = kb_file_ref(q->snapshot_file),
        .position = c->header.position,
        .buffer = c->block->data,
        .size = (size_t)size,
        .done = on_chunk_read,
    };
    TAILQ_INSERT_TAIL(&q->chunks, c, entries);
    kb_env_read(q->node->env, &c->read);
}

void quorum_files_free(struct node_quorum *q)
{
    while (!TAILQ_EMPTY(&q->chunks))
        chunk_free(TAILQ_FIRST(&q->chunks));
    while (!TAILQ_EMPTY(&q->jobs))
        job_free(TAILQ_FIRST(&q->jobs));
    kb_buf_release(&q->incoming);
    (void)kb_free(q->snapshot_path);
    (void)kb_file_unref(q->snapshot_file);
}
