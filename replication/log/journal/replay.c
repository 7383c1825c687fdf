#include "replication/log/journal/replay.h"

#include <inttypes.h>
#include <stdlib.h>
#include <uthash.h>

#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "replication/log/format/names.h"
#include "replication/log/format/scan.h"
#include "replication/log/journal/files.h"
#include "replication/log/journal/reach.h"

/* The head of a file of the full size has room for the largest entry. */
enum { HEADS_PER_FILE = 64, HEAD_BYTES_MIN = 512 };

struct target {
    char *dir;
    bool inspected; /* an entry has named this log */
    struct log_journal_reach reach;
    uint64_t fence;   /* earlier entries are void */
    int64_t *written; /* the base offsets of those segments */
    size_t written_count, written_capacity;
    bool has_new_name; /* a roll may not have synced the directory */
    bool incomplete;
    UT_hash_handle hh;
};

struct replay {
    struct kb_fs *fs;
    struct log_journal_point start;
    bool spans_rolls;
    struct target *by_name;
    struct target *open; /* whose segment fd is */
    int64_t open_base;
    struct kb_fd *fd;
    uint64_t found; /* entries */
    uint64_t end;   /* after the highest sequence number */
};

static int note_file(void *reach, const char *name, enum kb_fs_type type)
{
    if (type == KB_FS_FILE)
        log_journal_reach_note(reach, name);
    return 0;
}

static int inspect(struct replay *p, struct target *t)
{
    struct log_journal_point fence = {0};
    int r = log_journal_point_load(p->fs, t->dir, LOG_FILE_JOURNAL_FENCE, &fence);
    if (r < 0 && r != -KB_ENOENT && r != -KB_ECORRUPT)
        return r;
    if (fence.id != p->start.id)
        fence = (struct log_journal_point){.id = p->start.id};
    bool has_copy = log_journal_point_raise(p->fs, t->dir, LOG_FILE_JOURNAL_FENCE_COPY, &fence);
    t->incomplete = r == -KB_ECORRUPT && !has_copy;
    t->fence = t->incomplete ? UINT64_MAX : fence.sequence;
    t->inspected = true;
    t->reach = log_journal_reach_of(p->spans_rolls);
    return kb_fs_list(p->fs, t->dir, note_file, &t->reach);
}

static int open_segment(struct replay *p, struct target *t, int64_t base_offset)
{
    size_t i = 0;
    while (i < t->written_count && t->written[i] != base_offset)
        i++;
    if (i == t->written_count) {
        kb_array_reserve(t->written, t->written_count, t->written_capacity);
        t->written[t->written_count++] = base_offset;
    }
    p->fd = kb_fs_close(p->fs, p->fd);
    p->open = t;
    p->open_base = base_offset;
    char *path = log_segment_path(t->dir, base_offset, ".log");
    bool missing = base_offset > t->reach.newest;
    int r = kb_fs_open(p->fs, path, missing ? KB_FS_WRITE | KB_FS_CREATE : KB_FS_WRITE, &p->fd);
    (void)kb_free(path);
    t->has_new_name |= base_offset > 0 && base_offset > t->reach.snapshot;
    return r;
}

static int apply(struct replay *p, const struct log_journal_entry *e)
{
    struct target *t = NULL;
    HASH_FIND(hh, p->by_name, e->name.data, e->name.size, t);
    if (t == NULL)
        return 0;
    int r = t->inspected ? 0 : inspect(p, t);
    if (r < 0 || e->point.sequence < t->fence || !log_journal_reaches(&t->reach, e->base_offset))
        return r;
    if (!e->intact) {
        t->incomplete = KB_MUTANT("journal-corruption-hidden") ? false : true;
        return 0;
    }
    if (p->open != t || p->open_base != e->base_offset)
        r = open_segment(p, t, e->base_offset);
    /* Also if the segment shows these bytes: after a failed sync they are only in memory. */
    return r < 0 ? r : kb_fs_pwrite(p->fs, p->fd, e->data.data, e->data.size, e->position);
}

/* Entries that apply never overlap, so the order of the files does not matter. */
static int replay_file(struct replay *p, const char *root, size_t index)
{
    struct kb_buf bytes = {0};
    char *path = log_journal_file_path(root, index);
    int r = kb_fs_read_all(p->fs, path, LOG_JOURNAL_FILE_BYTES, &bytes);
    (void)kb_free(path);
    if (r < 0)
        return r == -KB_ENOENT ? 0 : r;
    struct log_journal_reader reader = {kb_view_of(bytes.data, bytes.size), p->start, 0};
    struct log_journal_entry e;
    size_t corrupt = 0;
    while (r == 0 && log_journal_read(&reader, &e)) {
        p->found++;
        corrupt += !e.intact;
        r = apply(p, &e);
    }
    if (corrupt > 0)
        kb_log_warn("dir",
                    "event=journal_entries_incomplete file=%s/" LOG_JOURNAL_FILE ".%zu count=%zu",
                    root, index, corrupt);
    if (reader.next.sequence > p->end)
        p->end = reader.next.sequence;
    kb_buf_release(&bytes);
    return r;
}

struct head {
    bool exists;
    uint64_t first, last; /* sequence numbers; UINT64_MAX if it has no entry */
};

/* The first header alone may be a leftover, if the disk has lost a write to a reused file. */
static void parse_head(uint64_t id, struct kb_view bytes, struct head *h)
{
    struct log_journal_reader reader = {bytes, {id, 0}, 0};
    struct log_journal_entry e;
    while (log_journal_read(&reader, &e)) {
        if (h->first == UINT64_MAX)
            h->first = e.point.sequence;
        h->last = KB_MUTANT("journal-skips-reused-file") ? h->first : e.point.sequence;
        if (!e.intact) /* newer entries may lie in its place */
            reader.position -= e.data.size;
    }
}

static int read_head(const struct replay *p, const char *root, size_t index, struct head *ret)
{
    struct kb_fd *fd = NULL;
    char *path = log_journal_file_path(root, index);
    int r = kb_fs_open(p->fs, path, KB_FS_READ, &fd);
    (void)kb_free(path);
    *ret = (struct head){.exists = r == 0, .first = UINT64_MAX, .last = UINT64_MAX};
    if (r < 0)
        return r == -KB_ENOENT ? 0 : r;
    int64_t size = kb_fs_size(p->fs, fd);
    if (size >= HEAD_BYTES_MIN && size <= LOG_JOURNAL_FILE_BYTES) {
        size_t wanted = HEAD_BYTES_MIN + (size_t)size / HEADS_PER_FILE;
        uint8_t *bytes = kb_alloc(wanted);
        size = kb_fs_pread(p->fs, fd, bytes, wanted, 0);
        if (size > 0)
            parse_head(p->start.id, kb_view_of(bytes, (size_t)size), ret);
        (void)kb_free(bytes);
    }
    (void)kb_fs_close(p->fs, fd);
    return size < 0 ? (int)size : 0;
}

static bool has_gap(const struct replay *p)
{
    return p->found != p->end - p->start.sequence;
}

/* Files are filled one at a time. So a file is obsolete if a later one begins at or before the
 * start point. It is read only if an entry is missing: the disk may have lost its new head. */
static int replay_files(struct replay *p, const char *root)
{
    struct head heads[LOG_JOURNAL_FILES_MAX];
    uint64_t needed_from = 0;
    for (size_t i = 0; i < LOG_JOURNAL_FILES_MAX; i++) {
        int r = read_head(p, root, i, &heads[i]);
        if (r < 0)
            return r;
        if (heads[i].first <= p->start.sequence && heads[i].first > needed_from)
            needed_from = heads[i].first;
    }
    int r = 0;
    for (size_t i = 0; i < LOG_JOURNAL_FILES_MAX && r == 0; i++)
        if (heads[i].exists && heads[i].last >= needed_from)
            r = replay_file(p, root, i);
    bool gap = has_gap(p);
    for (size_t i = 0; i < LOG_JOURNAL_FILES_MAX && r == 0 && gap; i++)
        if (heads[i].last < needed_from)
            r = replay_file(p, root, i);
    return r;
}

static int finish(struct kb_fs *fs, const struct target *t, bool gap)
{
    int r = 0;
    for (size_t i = 0; i < t->written_count && r == 0; i++) {
        char *segment = log_segment_path(t->dir, t->written[i], ".log");
        r = KB_MUTANT("journal-replay-not-synced") ? 0 : log_journal_sync_path(fs, segment);
        (void)kb_free(segment);
    }
    if (r == 0 && t->has_new_name && !KB_MUTANT("journal-replayed-name-not-synced"))
        r = kb_fs_sync_dir(fs, t->dir);
    if (r < 0 || !(t->incomplete || gap))
        return r;
    char *path = kb_asprintf("%s/" LOG_FILE_CUT_TAIL, t->dir);
    r = kb_fs_replace(fs, path, "0\n", 2);
    (void)kb_free(path);
    return r;
}

static int replay_all(struct replay *p, const char *root, struct target *targets, size_t count)
{
    int r = log_journal_point_load(p->fs, root, LOG_JOURNAL_FILE, &p->start);
    if (r < 0 && r != -KB_ECORRUPT)
        return r == -KB_ENOENT ? 0 : r;
    bool gap = r < 0;
    (void)log_journal_point_raise(p->fs, root, LOG_JOURNAL_START_COPY, &p->start);
    p->end = p->start.sequence;
    r = log_journal_start_spans_rolls(p->fs, root, &p->spans_rolls);
    if (r == 0 && !gap)
        r = replay_files(p, root);
    p->fd = kb_fs_close(p->fs, p->fd);
    /* A missing entry could have been any log's. */
    gap = gap || (has_gap(p) && !KB_MUTANT("journal-gap-hidden"));
    size_t incomplete = 0;
    for (size_t i = 0; i < count && r == 0; i++) {
        incomplete += gap || targets[i].incomplete;
        r = finish(p->fs, &targets[i], gap);
    }
    if (r == 0)
        kb_log_at_(incomplete == 0 ? KB_LOG_INFO : KB_LOG_WARN, "dir",
                   "event=journal_replayed dir=%s entries=%" PRIu64 " incomplete_logs=%zu", root,
                   p->found, incomplete);
    return r;
}

int log_journal_replay(struct kb_fs *fs, const char *root, char *const *names, size_t count)
{
    struct replay p = {.fs = fs};
    struct target *targets = kb_new_array(struct target, count);
    for (size_t i = 0; i < count; i++) {
        targets[i].dir = kb_asprintf("%s/%s", root, names[i]);
        HASH_ADD_KEYPTR(hh, p.by_name, names[i], strlen(names[i]), &targets[i]);
    }
    int r = replay_all(&p, root, targets, count);
    HASH_CLEAR(hh, p.by_name);
    for (size_t i = 0; i < count; i++) {
        (void)kb_free(targets[i].dir);
        (void)kb_free(targets[i].written);
    }
    (void)kb_free(targets);
    return r < 0 ? r : log_journal_remove(fs, root);
}
