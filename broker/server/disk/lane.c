#include "broker/server/disk/lane_private.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <unistd.h>

#include "broker/server/disk/fs_private.h"
#include "broker/server/disk/pace_private.h"
#include "broker/server/disk/write_private.h"
#include "broker/server/base/thread.h"
#include "broker/server/base/timer.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"

/* Then it is synced: on a slow disk who waits hears something in between. */
#define ROUND_BYTES_MAX ((uint64_t)16 * 1024 * 1024)
/* Less than this is not worth waking another thread for. */
#define THREAD_BYTES_MIN ((uint64_t)128 * 1024)
/* After this many hurried jobs in a row, the oldest job runs, so that checkpoints and deletions go
 * on under any load. */
enum { HURRIED_IN_A_ROW_MAX = 8 };

/* A write of the round in work. Once "written" of an unsynced write is posted its owner may free
 * it, so what is needed later is kept here. */
struct srv_lane_item {
    struct kb_write *write;
    struct srv_file *file;
    uint64_t position;
    uint64_t size;
    size_t seq;
    size_t dirty; /* index of its file, or SETTLED */
    int result;
    bool sync;
    bool direct;
};
#define SETTLED SIZE_MAX /* an item's `dirty` once it has the result of its sync */
/* A file of the round in work. */
struct srv_lane_dirty {
    struct srv_file *file;
    struct srv_open *open;
    struct srv_lane_item *items; /* the file's writes, until they are done */
    size_t count;
    uint64_t size_bytes;
    int result; /* of the sync */
    bool sync;
};

static void queue_push(struct srv_lane_queue *q, struct srv_lane_entry entry)
{
    kb_array_reserve(q->entries, q->count, q->capacity);
    q->entries[q->count++] = entry;
}

static void queue_swap(struct srv_lane_queue *a, struct srv_lane_queue *b)
{
    struct srv_lane_queue tmp = *a;
    *a = *b;
    *b = tmp;
}

void srv_lane_stage(struct srv_lane *l, void *request, bool is_job)
{
    bool awaited = !is_job || ((const struct kb_job *)request)->awaited;
    uint64_t since_us = l->staged.count > 0 ? l->staged.entries[0].since_us : srv_now_us();
    queue_push(&l->staged, (struct srv_lane_entry){request, since_us, is_job, awaited});
}

static uint64_t write_bytes(const struct srv_lane_entry *e)
{
    return ((const struct kb_write *)e->request)->chain.size;
}

static uint64_t queued_bytes(const struct srv_lane_queue *q)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < q->count; i++)
        bytes += q->entries[i].is_job ? 0 : write_bytes(&q->entries[i]);
    return bytes;
}

void srv_lane_submit(struct srv_lane *l)
{
    if (l->staged.count == 0)
        return;
    (void)pthread_mutex_lock(&l->lock);
    bool wake = l->inbox.count == 0;
    if (l->gather_bytes > 0) {
        uint64_t bytes = queued_bytes(&l->staged);
        l->gather_bytes -= MIN(bytes, l->gather_bytes);
        wake |= l->gather_bytes == 0;
    }
    if (l->inbox.count == 0) {
        queue_swap(&l->staged, &l->inbox);
    } else {
        for (size_t i = 0; i < l->staged.count; i++)
            queue_push(&l->inbox, l->staged.entries[i]);
    }
    l->staged.count = 0;
    (void)pthread_mutex_unlock(&l->lock);
    if (wake) /* afterwards, or the thread wakes only to wait for the lock */
        (void)pthread_cond_signal(&l->filled);
}

/* Marks the job's entry as hurried. All matches are marked, because the entry of a job that has
 * just ended may have the same address. */
static void mark_hurried(struct srv_lane_queue *q, size_t from, const struct kb_job *job)
{
    for (size_t i = from; i < q->count; i++) {
        KB_ASSERT(q->entries[i].is_job);
        if (q->entries[i].request == job)
            q->entries[i].hurried = true;
    }
}

void srv_lane_hurry(struct srv_lane *l, const struct kb_job *job)
{
    srv_lane_submit(l);
    (void)pthread_mutex_lock(&l->lock);
    mark_hurried(&l->active, l->active_done, job);
    mark_hurried(&l->inbox, 0, job);
    l->has_hurried = true;
    (void)pthread_mutex_unlock(&l->lock);
}

/* Time of the first awaited entry at or behind from; 0 when there is none. */
static uint64_t first_awaited_us(const struct srv_lane_queue *q, size_t from)
{
    for (size_t i = from; i < q->count; i++) {
        if (q->entries[i].awaited)
            return q->entries[i].since_us;
    }
    return 0;
}

uint64_t srv_lane_stall_ms(struct srv_lane *l)
{
    (void)pthread_mutex_lock(&l->lock);
    uint64_t since_us = l->ahead_us;
    if (since_us == 0)
        since_us = first_awaited_us(&l->active, l->active_done);
    if (since_us == 0)
        since_us = first_awaited_us(&l->inbox, 0);
    uint64_t progress_us = l->progress_us;
    (void)pthread_mutex_unlock(&l->lock);
    if (since_us == 0)
        since_us = first_awaited_us(&l->staged, 0);
    if (since_us == 0)
        return 0;
    /* A lane that gets on with its work is slow, however long the queue. */
    if (since_us < progress_us)
        since_us = progress_us;
    uint64_t now_us = srv_now_us();
    return now_us > since_us ? (now_us - since_us) / 1000 : 0;
}

void srv_lane_figures(struct srv_lane *l, uint64_t *ret_writes, uint64_t *ret_syncs)
{
    (void)pthread_mutex_lock(&l->lock);
    *ret_writes = l->n_writes;
    *ret_syncs = l->syncs.count;
    (void)pthread_mutex_unlock(&l->lock);
}

void srv_lane_sync_times(struct srv_lane *l, struct kb_histogram *ret)
{
    (void)pthread_mutex_lock(&l->lock);
    *ret = l->syncs;
    (void)pthread_mutex_unlock(&l->lock);
}

/* ---- the thread ---- */

static int compare_items(const void *pa, const void *pb)
{
    const struct srv_lane_item *a = pa;
    const struct srv_lane_item *b = pb;
    if (a->file != b->file)
        return a->file < b->file ? -1 : 1;
    return a->seq < b->seq ? -1 : a->seq > b->seq;
}

static void restore_order(struct srv_lane_item *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        while (items[i].seq != i) {
            struct srv_lane_item item = items[i];
            items[i] = items[item.seq];
            items[item.seq] = item;
        }
    }
}

static size_t add_iov(struct srv_lane_vector *v, size_t n_iov, const struct kb_chain *c)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct kb_slice *s = &c->slices[i];
        KB_ASSERT(s->block != NULL);
        kb_array_reserve(v->iov, n_iov, v->capacity);
        v->iov[n_iov++] = (struct iovec){s->block->data + s->position, (size_t)s->size};
    }
    return n_iov;
}

/* Writes of one file, in order: each run of adjacent ones is one pwritev. After the first failure
 * the file is doubtful and nothing more is written to it. */
static void write_file(struct srv_lane_vector *v, struct srv_lane_item *items, size_t count, int fd)
{
    size_t i = 0;
    while (i < count && !items[i].file->failed) {
        uint64_t start = items[i].position;
        uint64_t end = start;
        size_t n_iov = 0;
        size_t j = i;
        for (; j < count && items[j].position == end; j++) {
            n_iov = add_iov(v, n_iov, &items[j].write->chain);
            end += items[j].size;
        }
        uint64_t done = 0;
        int r = srv_write_all(fd, v->iov, n_iov, start, items[j - 1].sync, &done);
        for (; i < j && items[i].position + items[i].size <= start + done; i++)
            items[i].result = 0;
        if (r < 0) {
            items[i++].result = r;
            items[i - 1].file->failed = true;
        }
    }
    for (; i < count; i++)
        items[i].result = -KB_EIO;
}

/* Open the file of these writes; returns 1 if it was added to the dirty list at index. */
static size_t open_share(struct srv_lane *l, struct srv_lane_item *items, size_t count,
                         size_t index)
{
    struct srv_file *f = items[0].file;
    struct srv_open *o = NULL;
    int r = f->failed ? -KB_EIO : srv_file_pin(f, &o);
    if (r < 0) {
        f->failed = true;
        for (size_t i = 0; i < count; i++)
            items[i].result = i == 0 ? r : -KB_EIO;
        return 0;
    }
    kb_array_reserve(l->dirty, index, l->dirty_capacity);
    l->dirty[index] = (struct srv_lane_dirty){.file = f, .open = o, .items = items, .count = count};
    for (size_t i = 0; i < count; i++) {
        items[i].dirty = index;
        l->dirty[index].size_bytes += items[i].size;
    }
    return 1;
}

static void write_share(void *lane, size_t index, unsigned thread)
{
    struct srv_lane *l = lane;
    struct srv_lane_dirty *d = &l->dirty[index];
    write_file(&l->vectors[thread], d->items, d->count, d->open->fd);
    for (size_t i = 0; i < d->count; i++)
        d->sync = d->sync || (d->items[i].sync && d->items[i].result == 0);
}

static size_t threads_for(const struct srv_lane *l, uint64_t bytes)
{
    return MIN(bytes / THREAD_BYTES_MIN, l->threads_max);
}

/* Each file is written by one thread, so its writes keep their order. */
static void write_dirty(struct srv_lane *l, size_t n_dirty)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < n_dirty; i++)
        bytes += l->dirty[i].size_bytes;
    srv_parallel_for(l->parallel, threads_for(l, bytes), n_dirty, write_share, l);
}

/* Add the results of count items to the next report, in the order they were queued. */
static void collect(struct srv_lane *l, const struct srv_lane_item *items, size_t count,
                    bool durable)
{
    size_t n = l->posts_count;
    for (size_t i = 0; i < count; i++) {
        if (durable ? !items[i].sync : items[i].direct)
            continue;
        srv_complete_fn *fn = durable         ? srv_complete_durable
                              : items[i].sync ? srv_complete_written
                                              : srv_complete_unsynced;
        kb_array_reserve(l->posts, n, l->posts_capacity);
        l->posts[n++] = (struct srv_post){fn, l->completions, items[i].write, items[i].result};
    }
    l->posts_count = n;
}

static void report(struct srv_lane *l)
{
    srv_mailbox_post(l->completions->mailbox, l->posts, l->posts_count);
    l->posts_count = 0;
}

/* Whether each write succeeded and has its journal entry behind it. Nothing urgent then waits for
 * "written", so that report can share the loop's wake-up with "durable". */
static bool is_all_journaled(const struct srv_lane_item *items, size_t count)
{
    for (size_t i = 0; i < count; i += 2) {
        if (items[i].sync || items[i].result < 0 || i + 1 == count || !items[i + 1].direct)
            return false;
    }
    return true;
}

static void start_sync(void *lane, size_t index, unsigned thread)
{
    srv_sync_start(((struct srv_lane *)lane)->sync_files[index].fd);
}

/* Sync the dirty files that asked for it, and unpin all. True when there was any to sync. */
static bool sync_dirty(struct srv_lane *l, size_t n_dirty)
{
    size_t n = 0;
    uint64_t bytes = 0;
    for (size_t i = 0; i < n_dirty; i++) {
        struct srv_lane_dirty *d = &l->dirty[i];
        if (!d->sync)
            continue;
        kb_array_reserve(l->sync_files, n, l->sync_files_capacity);
        l->sync_files[n++] = (struct srv_sync_file){.fd = d->open->fd};
        bytes += d->size_bytes;
    }
    if (n > 1 && threads_for(l, bytes) > 1) /* most of a sync's CPU time */
        srv_parallel_for(l->parallel, threads_for(l, bytes), n, start_sync, l);
    srv_sync_files(l->sync_files, n);
    bool synced = n > 0;
    n = 0;
    for (size_t i = 0; i < n_dirty; i++) {
        struct srv_lane_dirty *d = &l->dirty[i];
        if (d->sync)
            d->result = l->sync_files[n++].result;
        if (d->result < 0)
            d->file->failed = true;
        int fd = srv_file_unpin(l->files, d->open);
        if (fd >= 0)
            (void)close(fd);
    }
    return synced;
}

/* Sync what these items have written; each gets its result. */
static bool settle(struct srv_lane *l, struct srv_lane_item *items, size_t count, size_t n_dirty)
{
    bool synced = sync_dirty(l, n_dirty);
    for (size_t i = 0; i < count; i++) {
        if (items[i].dirty == SETTLED)
            continue;
        if (items[i].sync && items[i].result == 0)
            items[i].result = l->dirty[items[i].dirty].result;
        items[i].dirty = SETTLED;
    }
    return synced;
}

/* Write and sync the direct items among these, which are all for the file of the first. */
static int commit_file(struct srv_lane *l, const struct srv_lane_item *items, size_t count)
{
    struct srv_open *o = NULL;
    int r = items[0].file->failed ? -KB_EIO : srv_file_pin(items[0].file, &o);
    if (r < 0)
        return r;
    if (!o->direct)
        srv_direct_enable(o->fd);
    o->direct = true;
    for (size_t i = 0; i < count && r == 0; i++) {
        if (items[i].direct)
            r = srv_direct_add(&l->direct, o->fd, items[i].position, &items[i].write->chain);
    }
    if (r == 0)
        r = srv_direct_flush(&l->direct, o->fd);
    if (r == 0)
        r = srv_sync_fd(o->fd);
    int fd = srv_file_unpin(l->files, o);
    if (fd >= 0)
        (void)close(fd);
    return r;
}

/* Direct writes wait for the device, so they come after the others are reported as written.
 * True if there was any. */
static bool commit_direct(struct srv_lane *l, struct srv_lane_item *items, size_t count)
{
    bool any = false;
    for (size_t i = 0, j = 0; i < count; i = j) {
        j = i + 1;
        if (!items[i].direct)
            continue;
        while (j < count &&
               (!items[j].direct || (items[j].file == items[i].file && items[j].position != 0)))
            j++;
        int r = commit_file(l, items + i, j - i);
        if (r < 0)
            items[i].file->failed = true;
        for (size_t k = i; k < j; k++) {
            if (items[k].direct)
                items[k].result = r;
        }
        any = true;
    }
    return any;
}

static void set_done(struct srv_lane *l, size_t done)
{
    (void)pthread_mutex_lock(&l->lock);
    KB_ASSERT(done <= l->active.count);
    l->active_done = done;
    l->progress_us = srv_now_us();
    (void)pthread_mutex_unlock(&l->lock);
}

/* Sync the round and count it. Figures change before the report that lets others look at them. */
static void sync_round(struct srv_lane *l, size_t count, size_t n_dirty, bool synced)
{
    struct srv_lane_item *items = l->items;
    size_t n_files = 0;
    uint64_t bytes = 0;
    for (size_t i = 0; i < n_dirty; i++)
        n_files += l->dirty[i].sync;
    for (size_t i = 0; i < count; i++)
        bytes += items[i].sync && !items[i].direct ? items[i].size : 0;
    uint64_t began_us = srv_now_us();
    synced = commit_direct(l, items, count) || synced;
    synced = settle(l, items, count, n_dirty) || synced;
    uint64_t took_us = srv_now_us() - began_us;
    (void)pthread_mutex_lock(&l->lock);
    if (synced)
        kb_histogram_add(&l->syncs, took_us);
    l->gather_us = srv_pace_gather_us(n_files, bytes, took_us);
    l->gather_bytes = l->gather_us > 0 ? bytes : 0;
    (void)pthread_mutex_unlock(&l->lock);
}

/* Write, report, sync, report. */
static void run_writes(struct srv_lane *l, const struct srv_lane_entry *entries, size_t count,
                       size_t done)
{
    bool sync = false;
    (void)pthread_mutex_lock(&l->lock);
    l->n_writes += count;
    (void)pthread_mutex_unlock(&l->lock);
    for (size_t i = 0; i < count; i++) {
        struct kb_write *w = entries[i].request;
        kb_array_reserve(l->items, i, l->items_capacity);
        l->items[i] = (struct srv_lane_item){.write = w,
                                             .file = (struct srv_file *)w->file,
                                             .position = w->position,
                                             .size = w->chain.size,
                                             .seq = i,
                                             .dirty = SETTLED,
                                             .sync = w->sync,
                                             .direct = w->direct};
        sync = sync || w->sync;
    }
    struct srv_lane_item *items = l->items;
    qsort(items, count, sizeof(*items), compare_items);
    size_t n_dirty = 0;
    bool synced = false;
    for (size_t i = 0, j = 0; i < count; i = j) {
        for (j = i; j < count && items[j].file == items[i].file; j++)
            ;
        if (items[i].direct)
            continue;
        if (n_dirty == l->files->open_max) { /* more would take descriptors from all others */
            write_dirty(l, n_dirty);
            synced = settle(l, items, i, n_dirty) || synced;
            n_dirty = 0;
        }
        n_dirty += open_share(l, items + i, j - i, n_dirty);
    }
    write_dirty(l, n_dirty);
    restore_order(items, count);
    if (!sync)
        set_done(l, done);
    bool one_report = is_all_journaled(items, count);
    collect(l, items, count, false);
    if (!one_report)
        report(l);
    sync_round(l, count, n_dirty, synced);
    if (sync)
        set_done(l, done);
    collect(l, items, count, true);
    report(l);
}

static void run_job(struct srv_lane *l, struct kb_job *job)
{
    int r = srv_fs_job_run(l->files, job);
    struct srv_post post = {srv_complete_job, l->completions, job, r};
    srv_mailbox_post(l->completions->mailbox, &post, 1);
}

/* Runs the jobs that are marked any_order before the rest of the queue. They then do not split a
 * round of writes, and their callers are served soon. The other entries move up. */
static void run_ahead(struct srv_lane *l)
{
    size_t n_ahead = 0;
    size_t left = 0;
    (void)pthread_mutex_lock(&l->lock);
    for (size_t i = 0; i < l->active.count; i++) {
        struct srv_lane_entry *e = &l->active.entries[i];
        if (e->is_job && ((struct kb_job *)e->request)->any_order) {
            /* NOLINTNEXTLINE(bugprone-sizeof-expression): of pointers */
            kb_array_reserve(l->ahead, n_ahead, l->ahead_capacity);
            l->ahead[n_ahead++] = e->request;
            if (e->awaited && l->ahead_us == 0)
                l->ahead_us = e->since_us;
        } else {
            l->active.entries[left++] = *e;
        }
    }
    l->active.count = left;
    (void)pthread_mutex_unlock(&l->lock);
    for (size_t i = 0; i < n_ahead; i++) {
        run_job(l, l->ahead[i]);
        (void)pthread_mutex_lock(&l->lock);
        l->progress_us = srv_now_us();
        if (i + 1 == n_ahead)
            l->ahead_us = 0;
        (void)pthread_mutex_unlock(&l->lock);
    }
}

/* Removes the first hurried entry at index `from` or later, and returns it in *ret. False if there
 * is none. */
static bool take_hurried(struct srv_lane_queue *q, size_t from, struct srv_lane_entry *ret)
{
    for (size_t i = from; i < q->count; i++) {
        if (!q->entries[i].hurried)
            continue;
        *ret = q->entries[i];
        q->count--;
        memmove(&q->entries[i], &q->entries[i + 1], (q->count - i) * sizeof(*ret));
        return true;
    }
    return false;
}

/* Moves the first hurried job to this position of the active queue. Pointers to the queue's entries
 * become invalid. */
static void advance_hurried(struct srv_lane *l, size_t position)
{
    struct srv_lane_queue *q = &l->active;
    struct srv_lane_entry e;
    bool passes = false;
    (void)pthread_mutex_lock(&l->lock);
    if (l->has_hurried && l->hurried_in_a_row < HURRIED_IN_A_ROW_MAX)
        passes = l->has_hurried = take_hurried(q, position, &e) || take_hurried(&l->inbox, 0, &e);
    if (passes) {
        queue_push(q, e);
        memmove(&q->entries[position + 1], &q->entries[position],
                (q->count - 1 - position) * sizeof(e));
        q->entries[position] = e;
    }
    l->hurried_in_a_row = passes ? l->hurried_in_a_row + 1 : 0;
    (void)pthread_mutex_unlock(&l->lock);
}

/* Wait until as much has come back as the last round answered. Called with the lock held. */
static void gather(struct srv_lane *l)
{
    if (l->gather_bytes > 0 && srv_now_us() <= l->progress_us + SRV_PACE_GATHER_MAX_US) {
        struct timespec until = srv_cond_deadline(l->gather_us);
        while (!l->stopping && l->gather_bytes > 0 &&
               pthread_cond_timedwait(&l->filled, &l->lock, &until) == 0)
            ;
    }
    l->gather_bytes = 0;
}

static void *lane_main(void *arg)
{
    struct srv_lane *l = arg;
    for (;;) {
        (void)pthread_mutex_lock(&l->lock);
        l->active.count = 0;
        l->active_done = 0;
        while (l->inbox.count == 0 && !l->stopping)
            (void)pthread_cond_wait(&l->filled, &l->lock);
        gather(l);
        queue_swap(&l->inbox, &l->active);
        (void)pthread_mutex_unlock(&l->lock);
        if (l->active.count == 0)
            return NULL;
        run_ahead(l);
        for (size_t i = 0, j = 0; i < l->active.count; i = j) {
            const struct srv_lane_entry *entries = l->active.entries;
            j = i + 1;
            if (entries[i].is_job) {
                advance_hurried(l, i);
                run_job(l, l->active.entries[i].request);
                set_done(l, j);
            } else {
                uint64_t bytes = write_bytes(&entries[i]);
                while (j < l->active.count && !entries[j].is_job && bytes < ROUND_BYTES_MAX)
                    bytes += write_bytes(&entries[j++]);
                run_writes(l, entries + i, j - i, j);
            }
        }
    }
}

int srv_lane_init(struct srv_lane *l, const char *name, unsigned threads_max,
                  struct srv_files *files, struct srv_completions *completions)
{
    *l = (struct srv_lane){.files = files,
                           .completions = completions,
                           .parallel = srv_parallel_new(name),
                           .threads_max = threads_max};
    (void)pthread_mutex_init(&l->lock, NULL);
    srv_cond_init(&l->filled);
    int r = srv_thread_start(name, lane_main, l, &l->thread);
    l->started = r == 0;
    return r;
}

void srv_lane_stop(struct srv_lane *l)
{
    if (!l->started)
        return;
    srv_lane_submit(l);
    (void)pthread_mutex_lock(&l->lock);
    l->stopping = true;
    (void)pthread_cond_signal(&l->filled);
    (void)pthread_mutex_unlock(&l->lock);
    (void)pthread_join(l->thread, NULL);
    l->started = false;
}

void srv_lane_release(struct srv_lane *l)
{
    srv_lane_stop(l);
    srv_direct_release(&l->direct);
    l->staged.entries = kb_free(l->staged.entries);
    l->inbox.entries = kb_free(l->inbox.entries);
    l->active.entries = kb_free(l->active.entries);
    l->items = kb_free(l->items);
    l->dirty = kb_free(l->dirty);
    l->sync_files = kb_free(l->sync_files);
    l->parallel = srv_parallel_free(l->parallel);
    for (size_t i = 0; i < SRV_PARALLEL_THREADS_MAX; i++)
        l->vectors[i].iov = kb_free(l->vectors[i].iov);
    l->posts = kb_free(l->posts);
    l->ahead = kb_free(l->ahead);
    (void)pthread_cond_destroy(&l->filled);
    (void)pthread_mutex_destroy(&l->lock);
}
