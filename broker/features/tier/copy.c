/* An object's batches are one range of one segment file. The log finds them piece by piece, a job
 * checks each piece for the footer, and the bucket then reads the range itself. */
#include "broker/features/tier/copy.h"

#include <stdio.h>

#include "broker/node/base/image.h"
#include "broker/node/partition/partition.h"
#include "broker/node/partition/remote.h"
#include "broker/node/task/calls.h"
#include "broker/features/tier/identity.h"
#include "broker/node/upkeep/upkeep.h"
#include "proto/base/mutant.h"
#include "replication/log/ranges.h"

enum {
    PIECE_BYTES = 1 << 20,
    THROTTLED_OBJECT_S = 4, /* an object holds at most so many seconds of the copy rate */
    WAIT_MS = 50,           /* for memory, or for the check of the bucket */
};

enum copy_phase {
    COPY_READING,
    COPY_THROTTLED,
    COPY_VERIFYING,
    COPY_DOUBTING, /* the copy has failed, and lets the log look for corruption */
};

struct node_tier_copy {
    struct node_task task;
    /* Not a child task, because the copy's job may outlive the parent. */
    struct node_wait in_parent;
    struct kb_job job;
    struct node *node;
    LIST_ENTRY(node_tier_copy) entries;
    struct kb_uuid topic_id;
    int32_t partition, leader_epoch;
    int64_t from, to;
    int64_t first_offset; /* to read; above `from` after a gap */
    uint64_t bytes_max;
    node_tier_copy_fn *fn; /* NULL: cancelled */
    void *arg;

    enum copy_phase phase;
    bool busy; /* a job or a caller uses it, so a cancellation cannot free it */
    struct log_read read;
    int64_t next_offset;
    struct kb_slice range; /* holds a reference to the file */
    struct kb_buf footer_bytes;
    struct tier_entry entry;

    /* The job's while it runs. It adds the piece to the builder, or compares it with chunks. */
    char *path;
    uint64_t piece_position, piece_bytes;
    struct tier_builder *builder;
    struct tier_footer footer;
    size_t first_chunk, chunk_count;
};

struct node_tier_copies {
    LIST_HEAD(, node_tier_copy) all;
    uint64_t put_us; /* when the throttle allows the next put */
};

static void copy_free(struct node_tier_copy *c)
{
    LIST_REMOVE(c, entries);
    (void)kb_file_unref(c->range.file);
    (void)tier_builder_free(c->builder);
    tier_footer_release(&c->footer);
    kb_buf_release(&c->footer_bytes);
    (void)kb_free(c->path);
    (void)kb_free(c);
}

static void cancel(void *arg)
{
    struct node_tier_copy *c = arg;
    KB_ASSERT(c->fn != NULL);
    c->fn = NULL;
    node_task_release(&c->task);
    log_read_cancel(&c->read);
    if (!c->busy)
        copy_free(c);
}

void node_tier_copies_free(struct node *n)
{
    struct node_tier_copy *c = NULL;
    struct node_tier_copy *next = NULL;
    if (n->tier_copies == NULL)
        return;
    for (c = LIST_FIRST(&n->tier_copies->all); c != NULL; c = next) {
        next = LIST_NEXT(c, entries);
        KB_ASSERT(c->fn == NULL);
        if (c->busy) /* the copy's job will never end */
            kb_budget_give(&n->flow.reads, c->piece_bytes);
        copy_free(c);
    }
    n->tier_copies = kb_free(n->tier_copies);
}

static void finish(struct node_tier_copy *c, int result, const char *why)
{
    node_tier_copy_fn *fn = c->fn;
    void *arg = c->arg;
    const struct tier_entry entry = c->entry;
    node_wait_end(&c->in_parent);
    cancel(c);
    fn(arg, result, result == 0 ? &entry : NULL, why);
}

/* Ends the copy and returns NULL if the partition is no longer led in its epoch. */
static struct node_partition *partition_of(struct node_tier_copy *c)
{
    struct node_partition *p = node_partition_find(c->node, &c->topic_id, c->partition);
    if (node_partition_leads(p) && node_partition_leader_epoch(p) == c->leader_epoch)
        return p;
    finish(c, -KB_ECLOSED, "this broker no longer leads the partition");
    return NULL;
}

static uint64_t copy_rate(const struct node *n)
{
    return node_dynamic_config(n, "remote.log.manager.copy.max.bytes.per.second",
                               n->config.tier.copy_bytes_per_s);
}

/* ---- the job ---- */

static void read_next(struct node_tier_copy *c);
static void verify_next(struct node_tier_copy *c);
static void resume(struct node_task *t);

static struct node_tier_copy *copy_of(struct kb_job *job)
{
    return (struct node_tier_copy *)((char *)job - offsetof(struct node_tier_copy, job));
}

static int check_piece(struct kb_job *job, struct kb_fs *fs)
{
    struct node_tier_copy *c = copy_of(job);
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, c->path, KB_FS_READ, &fd);
    if (r < 0)
        return r;
    void *buffer = kb_realloc(NULL, c->piece_bytes);
    int64_t size = kb_fs_pread(fs, fd, buffer, c->piece_bytes, c->piece_position);
    struct kb_view bytes = kb_view_of(buffer, c->piece_bytes);
    if (size != (int64_t)c->piece_bytes)
        r = -KB_EIO;
    else if (c->builder != NULL)
        r = tier_builder_add(c->builder, bytes);
    else
        r = tier_chunks_verify(&c->footer.chunks[c->first_chunk], c->chunk_count, bytes);
    (void)kb_free(buffer);
    (void)kb_fs_close(fs, fd);
    return r;
}

static void on_checked(struct kb_job *job, int result)
{
    struct node_tier_copy *c = copy_of(job);
    kb_budget_give(&c->node->flow.reads, c->piece_bytes);
    c->busy = false;
    if (c->fn == NULL) {
        copy_free(c);
        return;
    }
    if (c->builder != NULL)
        c->next_offset = tier_builder_end_offset(c->builder);
    else
        c->next_offset = c->first_chunk > 0 ? c->footer.chunks[c->first_chunk - 1].end_offset
                                            : c->from;
    if (c->next_offset < c->first_offset)
        c->next_offset = c->first_offset;
    if (result < 0)
        c->phase = COPY_DOUBTING;
    if (c->phase == COPY_VERIFYING)
        verify_next(c);
    else
        read_next(c);
}

static void start_job(struct node_tier_copy *c, uint64_t position, uint64_t size)
{
    (void)kb_free(c->path);
    c->path = kb_strdup(kb_file_path(c->range.file));
    c->piece_position = position;
    c->piece_bytes = size;
    c->busy = true;
    c->job = (struct kb_job){.run = check_piece, .done = on_checked};
    kb_budget_charge(&c->node->flow.reads, size);
    kb_env_job(c->node->env, &c->job);
}

/* ---- storing ---- */

static bool file_has_changed(const struct node_tier_copy *c)
{
    return kb_file_generation(c->range.file) != c->range.file_generation;
}

/* The bucket has read the file later than the builder did. Corruption in between would otherwise
 * become the only copy. */
static void verify_next(struct node_tier_copy *c)
{
    const struct tier_footer *f = &c->footer;
    uint64_t size = 0;
    c->first_chunk += c->chunk_count;
    c->chunk_count = 0;
    if (file_has_changed(c)) {
        finish(c, -KB_EIO, "the segment changed during the upload");
        return;
    }
    if (c->first_chunk == f->chunk_count || KB_MUTANT("tier-upload-not-verified")) {
        finish(c, 0, "");
        return;
    }
    while (c->first_chunk + c->chunk_count < f->chunk_count && size < PIECE_BYTES)
        size += f->chunks[c->first_chunk + c->chunk_count++].size_bytes;
    start_job(c, c->range.position + f->chunks[c->first_chunk].position, size);
}

static void on_put(void *arg, const struct kb_bucket_result *r)
{
    struct node_tier_copy *c = arg;
    if (r->status != KB_BUCKET_OK && !KB_MUTANT("tier-failed-put-counts")) {
        finish(c, -KB_EIO, r->why);
        return;
    }
    c->phase = COPY_VERIFYING;
    verify_next(c);
}

static void put(struct node_tier_copy *c)
{
    struct kb_chain chain = {0};
    if (partition_of(c) == NULL)
        return;
    kb_chain_add_file(&chain, c->range.file, c->range.position, c->range.size);
    kb_chain_add_copy(&chain, c->footer_bytes.data, c->footer_bytes.size);
    kb_buf_release(&c->footer_bytes);
    node_task_put(&c->task, c->entry.name, &chain, on_put, c);
}

static void take_turn(struct node_tier_copy *c)
{
    struct node_tier_copies *all = c->node->tier_copies;
    uint64_t now_us = kb_env_now_us(c->node->env);
    uint64_t at_us = all->put_us > now_us ? all->put_us : now_us;
    all->put_us = at_us + c->entry.size_bytes * 1000000 / copy_rate(c->node);
    c->phase = COPY_THROTTLED;
    node_task_after(&c->task, (at_us - now_us) / 1000, resume);
}

static int make_footer(struct node_tier_copy *c, const struct log *log)
{
    int64_t end = tier_builder_end_offset(c->builder);
    size_t count = 0;
    struct log_aborted_txn *aborted = log_aborted_find(log_aborted(log), c->from, end, &count);
    int r = tier_builder_finish(c->builder, end, aborted,
                                KB_MUTANT("tier-aborts-not-uploaded") ? 0 : count, &c->footer_bytes,
                                &c->entry);
    (void)kb_free(aborted);
    c->builder = tier_builder_free(c->builder);
    if (r < 0)
        return r;
    return tier_footer_parse(kb_view_of(c->footer_bytes.data, c->footer_bytes.size), &c->entry,
                             &c->footer);
}

static void end_object(struct node_tier_copy *c, const struct node_partition *p)
{
    if (c->range.file == NULL)
        finish(c, -KB_ENOENT, "the log has no batch at that offset");
    else if (log_start_offset(node_partition_log(p)) >= tier_builder_end_offset(c->builder))
        finish(c, -KB_ECLOSED, "the records were deleted"); /* and their aborted transactions */
    else if (log_producers_are_incomplete(node_partition_log(p)))
        finish(c, -KB_EIO, "its log has a corrupt range that hides transactions");
    else if (make_footer(c, node_partition_log(p)) < 0)
        finish(c, -KB_EIO, "its aborted transactions do not fit into one object");
    else
        take_turn(c);
}

/* ---- reading ---- */

static int64_t segment_end(const struct node_partition *p, int64_t offset)
{
    return node_partition_segment(p, node_partition_segment_at(p, offset)).next_offset;
}

static bool continues_range(const struct node_tier_copy *c, const struct kb_slice *s)
{
    return s->file == c->range.file && s->position == c->range.position + c->range.size &&
           c->range.size + s->size <= c->bytes_max;
}

/* s is what the log has from next_offset on; NULL if that is a gap. */
static void take_slice(struct node_tier_copy *c, const struct node_partition *p,
                       const struct kb_slice *s)
{
    if (s != NULL && s->file == NULL) { /* the segments changed during the read */
        node_task_after(&c->task, 0, resume);
    } else if (c->range.file == NULL && s == NULL) {
        c->next_offset = segment_end(p, c->next_offset);
        node_task_after(&c->task, 0, resume);
    } else if (c->range.file == NULL) {
        int64_t end = segment_end(p, c->read.next_offset - 1);
        c->to = end < c->to ? end : c->to;
        c->range = *s;
        (void)kb_file_ref(s->file);
        start_job(c, s->position, s->size);
    } else if (s != NULL && continues_range(c, s)) {
        c->range.size += s->size;
        start_job(c, s->position, s->size);
    } else {
        end_object(c, p);
    }
}

static void take_result(struct node_tier_copy *c, int result, const struct kb_chain *records)
{
    char why[96];
    struct node_partition *p = partition_of(c);
    if (p == NULL)
        return;
    c->busy = true; /* corruption can end the leadership, and the owner may cancel then */
    node_upkeep_read_ended(p, &c->read, result);
    c->busy = false;
    if (c->fn == NULL) {
        copy_free(c);
    } else if (result == LOG_READ_OUT_OF_RANGE) {
        finish(c, -KB_ECLOSED, "the records were deleted");
    } else if (result == -KB_ELIMIT) {
        node_task_after(&c->task, WAIT_MS, resume);
    } else if (result != LOG_READ_OK || c->phase == COPY_DOUBTING) {
        (void)snprintf(why, sizeof(why), "its log is corrupt or unreadable at offset %lld",
                       (long long)c->next_offset);
        finish(c, -KB_EIO, why);
    } else {
        take_slice(c, p, records->count > 0 ? &records->slices[0] : NULL);
    }
}

static void on_read(struct log_read *r, int result)
{
    struct kb_chain records = r->records;
    r->records = (struct kb_chain){0};
    take_result(r->user, result, &records);
    kb_chain_release(&records);
}

static void read_next(struct node_tier_copy *c)
{
    struct node_partition *p = partition_of(c);
    if (p == NULL)
        return;
    bool doubted = c->phase == COPY_DOUBTING;
    if (!doubted && (c->next_offset >= c->to || c->range.size >= c->bytes_max)) {
        end_object(c, p);
        return;
    }
    uint64_t left = doubted ? PIECE_BYTES : c->bytes_max - c->range.size;
    c->read = (struct log_read){.offset = c->next_offset,
                                .bound_offset = c->to,
                                .max_bytes = left < PIECE_BYTES ? left : PIECE_BYTES,
                                .min_one = true,
                                .as_files = true,
                                .doubted = doubted,
                                .budget = &c->node->flow.reads,
                                .done = on_read,
                                .user = c};
    int result = node_partition_read_log(p, &c->read);
    if (result != LOG_READ_PENDING)
        on_read(&c->read, result);
}

static void resume(struct node_task *t)
{
    struct node_tier_copy *c = (struct node_tier_copy *)t;
    const char *why = NULL;
    int r = node_tier_bucket_check(c->node, &why);
    if (r == -KB_EAGAIN)
        node_task_after(&c->task, WAIT_MS, resume);
    else if (r < 0)
        finish(c, r, why);
    else if (c->phase == COPY_THROTTLED)
        put(c);
    else
        read_next(c);
}

void node_tier_copy(struct node_task *parent, struct node_partition *p, const char *name,
                    int64_t from, int64_t to, node_tier_copy_fn *fn, void *arg)
{
    struct node *n = node_partition_node(p);
    struct node_tier_copy *c = kb_new(struct node_tier_copy);
    struct log_epochs epochs = {0};
    int64_t local_start = node_partition_local_start(p);
    bool skips_gap = from < local_start && from == node_partition_remote_end(p);
    int64_t gaps_below = log_gaps_below(node_partition_log(p));
    KB_ASSERT(from < to);
    KB_ASSERT(to <= node_partition_high_watermark(p));
    *c = (struct node_tier_copy){.node = n,
                                 .topic_id = *node_partition_topic_id(p),
                                 .partition = node_partition_index(p),
                                 .leader_epoch = node_partition_leader_epoch(p),
                                 .from = from,
                                 .to = to,
                                 .first_offset = skips_gap ? local_start : from,
                                 .bytes_max = n->config.tier.object_bytes,
                                 .fn = fn,
                                 .arg = arg};
    c->next_offset = c->first_offset;
    if (copy_rate(n) < c->bytes_max / THROTTLED_OBJECT_S)
        c->bytes_max = copy_rate(n) * THROTTLED_OBJECT_S;
    log_epochs_take(node_partition_log(p), &epochs);
    c->builder = tier_builder_new(&(struct tier_builder_options){
        .name = name,
        .topic_id = *node_partition_topic_id(p),
        .partition = node_partition_index(p),
        .start_offset = from,
        .gaps_below = skips_gap && local_start > gaps_below ? local_start : gaps_below,
        .epochs = &epochs,
        .created_ms = node_latest_ms(n),
    });
    log_epochs_release(&epochs);
    if (n->tier_copies == NULL)
        n->tier_copies = kb_new(struct node_tier_copies);
    LIST_INSERT_HEAD(&n->tier_copies->all, c, entries);
    node_task_init(&c->task, n);
    node_wait_begin(&c->in_parent, parent, cancel, c);
    node_task_after(&c->task, 0, resume);
}
