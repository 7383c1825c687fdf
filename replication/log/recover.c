#include "replication/log/recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "replication/log/compact/compact.h"
#include "replication/log/format/crossing.h"
#include "replication/log/format/front.h"
#include "replication/log/format/text.h"
#include "replication/log/trim.h"

/* Order of work: leftovers → what the small files say → closed segments, oldest first → the newest
 * one → judgement. A first try trusts indexes and the clean marker (`trust`); whatever contradicts
 * itself makes a second try that reads the newest segment whole, with its CRCs. */

/* Reasons for another try; each occurs at most once. */
enum { RECOVER_AGAIN = 1, RECOVER_NO_TABLE = 2, RECOVER_NEW_SEGMENT = 4 };
/* More is read only when the segment expires (age.c). */
enum { AGE_CHECK_BYTES_MAX = 64 << 10 };

void log_recovery_release(struct log_recovery *rc)
{
    free(rc->segments);
    rc->segments = NULL;
    rc->segment_count = rc->segment_capacity = 0;
    log_index_release(&rc->index);
    log_epochs_release(&rc->epochs);
    log_epochs_release(&rc->epochs_saved);
    log_ranges_release(&rc->ranges);
}

/* One try. */
struct recover_try {
    struct kb_fs *fs;
    struct log_recovery *rc;
    const struct log_bases *bases;
    int64_t mark;         /* F after the cut limit */
    bool trust;           /* clean, and nothing contradicted so far */
    bool suspect;         /* damage was met in service: nothing is trusted */
    bool table_bad;       /* the epoch file contradicts batches that agree with each other */
    bool epochs_bad;      /* to be rebuilt from the batches */
    bool closer;          /* file and batches contradict each other: read all of them */
    bool end_hidden;      /* a corrupt range may hold batches above the mark */
    int64_t snapshot;     /* producer state holds what lies below */
    int32_t epoch;        /* of the last batch seen */
    int64_t damaged_from; /* -1 */
};

/* For a segment whose index comes from its files. */
static struct log_age_check age_check_of(const struct log_index *ix)
{
    uint32_t newest = log_index_lookup(ix, ix->max_timestamp_relative);
    uint32_t last = log_index_lookup(ix, UINT32_MAX);
    return (struct log_age_check){last - newest > AGE_CHECK_BYTES_MAX, newest};
}

static void add_segment(struct log_recovery *rc, const struct log_rebuild *b, bool indexed)
{
    kb_array_reserve(rc->segments, rc->segment_count, rc->segment_capacity);
    rc->segments[rc->segment_count++] = (struct log_segment_facts){
        .base_offset = b->scan.segment_base,
        .size_bytes = b->scan.position,
        .max_timestamp = b->index.max_timestamp,
        .max_timestamp_offset = b->scan.segment_base + b->index.max_timestamp_relative,
        .first_timestamp = b->first_timestamp,
        .age_check = indexed ? age_check_of(&b->index) : (struct log_age_check){0},
    };
}

/* ---- small files ---- */

static int read_metadata(struct kb_fs *fs, struct log_recovery *rc)
{
    struct log_metadata m;
    int r = log_metadata_load(fs, rc->dir, &m);
    rc->found.topic_id = m.topic_id;
    rc->gaps_below = m.gaps_below;
    return r == -KB_ENOENT || r == -KB_ECORRUPT ? 0 : r;
}

/* A reset removes log-offsets first, so one that is found beside that file is long over. In place
 * of a bad file no mark can be believed, and everything is judged as above it. */
static int read_cut_limit(struct kb_fs *fs, const char *dir, struct log_cut_limit *ret)
{
    struct log_offsets offsets;
    int r = log_cut_limit_load(fs, dir, ret);
    bool stale = r == 0 && ret->kind == LOG_CUT_RESET && log_offsets_load(fs, dir, &offsets) == 0;
    if (r != -KB_ECORRUPT && !stale)
        return r;
    log_text_ignored(dir, LOG_FILE_CUT_LIMIT, stale ? "it is an older version" : "it is corrupt",
                     "recovering the log without its recovery point");
    *ret = (struct log_cut_limit){LOG_CUT_TO, 0};
    return stale ? log_cut_limit_save(fs, dir, ret->kind, ret->offset) : 0;
}

struct leftovers {
    struct kb_fs *fs;
    const char *dir;
};

static int leftover_entry(void *arg, const char *name, enum kb_fs_type type)
{
    struct leftovers *l = arg;
    const char *dot = strrchr(name, '.');
    if (type != KB_FS_FILE || dot == NULL || strcmp(dot, ".tmp") != 0 || !log_file_is_ours(name))
        return 0;
    /* The data directory may be writing this one right now. Its next write replaces a leftover. */
    if (strcmp(name, LOG_FILE_OFFSETS ".tmp") == 0)
        return 0;
    char *path = kb_asprintf("%s/%s", l->dir, name);
    int r = kb_fs_unlink(l->fs, path);
    free(path);
    return r;
}

/* *ret has no entries when the file is gone or garbled. */
static int read_table(const struct recover_try *t, const char *name, struct log_epochs *ret)
{
    struct kb_buf b = {0};
    char *path = kb_asprintf("%s/%s", t->rc->dir, name);
    int r = kb_fs_read_all(t->fs, path, 64u << 20, &b);
    free(path);
    log_epochs_truncate_end(ret, 0);
    /* The parser also takes Kafka's files, but every release has written the checksum. */
    bool lacks_crc = b.size > strlen("0\n0\n") && b.data[b.size - 2] > ' ';
    if (r == 0 && (lacks_crc || log_epochs_parse(b.data, b.size, ret) < 0))
        log_text_ignored(t->rc->dir, name, "it is corrupt", "rebuilding it");
    kb_buf_release(&b);
    return r == -KB_ENOENT || r == -KB_ETOOBIG ? 0 : r;
}

/* Of a log that lacks offsets there are two: a lost or older one is made again from the other. */
static int mend_epochs(struct recover_try *t)
{
    struct log_epochs *e = &t->rc->epochs;
    struct log_epochs copy = {0};
    int r = read_table(t, LOG_FILE_EPOCHS_COPY, &copy);
    if (r == 0 && log_epochs_last(&copy) > log_epochs_last(e)) {
        log_epochs_copy(e, &copy);
        r = log_epochs_save(t->fs, t->rc->dir, e);
    } else if (r == 0 && log_epochs_join(&copy, 0, e)) {
        r = log_epochs_copy_save(t->fs, t->rc->dir, e);
    }
    log_epochs_release(&copy);
    return r == -KB_ENOSPC ? 0 : r; /* it is there in memory, and saved with the next epoch */
}

static int read_epochs(struct recover_try *t)
{
    struct log_recovery *rc = t->rc;
    int r = read_table(t, LOG_FILE_EPOCHS, &rc->epochs);
    if (r == 0 && !t->table_bad && rc->gaps_below > 0 && rc->gaps_below != INT64_MAX)
        r = mend_epochs(t);
    /* One without entries is no witness against batches, but a lost one (KAFKA-7897). */
    t->epochs_bad = t->table_bad || rc->epochs.count == 0;
    log_epochs_release(&rc->epochs_saved);
    if (!t->epochs_bad)
        log_epochs_copy(&rc->epochs_saved, &rc->epochs);
    return r;
}

/* ---- segments ---- */

static int open_segment(struct recover_try *t, int64_t base, bool suspect, struct kb_fd **ret)
{
    char *path = log_segment_path(t->rc->dir, base, ".log");
    int r = kb_fs_open(t->fs, path, suspect ? KB_FS_WRITE : KB_FS_READ, ret);
    if (r == 0 && suspect && !KB_MUTANT("recovered-not-synced")) {
        /* 8.1: what is only in the page cache may be lost by the next power cut; what is on the
         * disk may differ from it. */
        r = kb_fs_sync(t->fs, *ret);
        kb_fs_drop_cache(t->fs, *ret);
    }
    free(path);
    return r;
}

/* The first batch's head; epoch -1 when there is none (for the scan to judge). */
static int look_at_first(struct recover_try *t, struct kb_fd *fd, struct log_head *ret)
{
    uint8_t bytes[LOG_HEAD_SIZE];
    *ret = (struct log_head){.epoch = -1, .max_timestamp = -1};
    int64_t n = kb_fs_pread(t->fs, fd, bytes, sizeof(bytes), 0);
    if (n < 0)
        return (int)n;
    (void)log_head_parse(bytes, (size_t)n, ret);
    return 0;
}

static void prepare_rebuild(struct recover_try *t, struct log_rebuild *b)
{
    b->scan.check_crc = true;
    b->scan.epoch = t->epoch;
    b->scan.gaps_below = t->rc->gaps_below;
    b->scan.known = t->epochs_bad ? NULL : &t->rc->epochs;
    b->epochs = t->epochs_bad ? &t->rc->epochs : NULL;
    b->producers = KB_MUTANT("producers-forgotten-at-recovery") ? NULL : t->rc->producers;
    b->now_ms = kb_fs_now_ms(t->fs);
}

static struct log_crossing crossing_up_to(const struct recover_try *t, int64_t end_offset)
{
    return (struct log_crossing){.bound = t->rc->keep_ranges &&
                                          !KB_MUTANT("damage-taken-for-torn-tail"),
                                 .end_offset = end_offset,
                                 .met = &t->rc->ranges,
                                 .gaps = &t->rc->gaps};
}

/* A closed segment, read whole. */
static int scan_closed(struct recover_try *t, struct kb_fd *fd, int64_t next_base,
                       struct log_rebuild *b)
{
    prepare_rebuild(t, b);
    if (t->epochs_bad && next_base == t->rc->unrecorded_below) {
        /* Otherwise the whole log would be corrupt. A repair checks this guess (2.14). */
        (void)log_epochs_assign(&t->rc->epochs, 0, b->scan.segment_base);
        b->scan.known = &t->rc->epochs;
        b->epochs = NULL;
    }
    b->scan.known_below = INT64_MAX; /* a roll saves the table */
    b->scan.end_offset = next_base;
    b->scan.fills_unreadable = t->suspect && t->rc->keep_ranges;
    struct log_crossing crossing = crossing_up_to(t, next_base);
    struct log_index saved;
    size_t ranges_before = t->rc->ranges.count;
    int64_t size = crossing.bound ? kb_fs_size(t->fs, fd) : -1;
    log_index_init(&saved, 0);
    if (size >= 0 &&
        log_index_load(t->fs, t->rc->dir, b->scan.segment_base, (uint64_t)size, &saved) == 0)
        crossing.index = &saved;
    int r = log_rebuild_across(t->fs, fd, b, &crossing);
    log_index_release(&saved);
    if (r == 0 && b->scan.known_bad)
        r = RECOVER_NO_TABLE;
    if (r != 0)
        return r;
    t->epoch = b->scan.epoch;
    if (b->scan.next_offset != next_base) {
        /* Compaction and roll both keep a segment's end at its successor's base. */
        t->damaged_from = b->scan.next_offset;
        return 0;
    }
    if (crossing.index != NULL && t->rc->ranges.count != ranges_before)
        return 0; /* the next start needs the same entries to find the same ranges */
    struct kb_buf offsets = {0};
    struct kb_buf times = {0};
    log_index_format(&b->index, &offsets, &times);
    r = log_index_save(t->fs, t->rc->dir, b->scan.segment_base, &offsets, &times);
    kb_buf_release(&offsets);
    kb_buf_release(&times);
    return r == -KB_ENOSPC ? 0 : r; /* an index can be made again later */
}

/* A truncated or older time index would make retention delete the segment too early. */
static int stop_if_newer(void *arg, const struct log_head *h, const uint8_t *batch,
                         uint64_t position)
{
    const struct log_rebuild *b = arg;
    return h->max_timestamp > b->index.max_timestamp && !KB_MUTANT("time-index-end-unchecked");
}

/* Load a segment's index files and scan only behind their last entry. 0 or RECOVER_AGAIN. */
static int trust_indexed(struct recover_try *t, struct kb_fd *fd, struct log_rebuild *b)
{
    struct log_scan *s = &b->scan;
    int64_t size = kb_fs_size(t->fs, fd);
    if (size < 0)
        return (int)size;
    int r = log_index_load(t->fs, t->rc->dir, s->segment_base, (uint64_t)size, &b->index);
    if (r < 0)
        return r == -KB_ENOENT || r == -KB_ECORRUPT || r == -KB_ETOOBIG ? RECOVER_AGAIN : r;
    struct log_index_time largest = {b->index.max_timestamp, b->index.max_timestamp_relative};
    if (largest.timestamp >= 0) {
        /* Retention and lookups by time go by it. */
        uint32_t from = log_index_lookup(&b->index, largest.relative_offset);
        r = log_index_check_time(t->fs, fd, s->segment_base, from, &largest);
        if (r <= 0)
            return r < 0 ? r : RECOVER_AGAIN;
    }
    int64_t indexed_end = s->segment_base; /* the scan must come behind it */
    if (b->index.offset_count != 0) {
        const struct log_index_entry *last = &b->index.offsets[b->index.offset_count - 1];
        s->position = last->position;
        indexed_end = s->segment_base + last->relative_offset + 1;
    }
    s->fn = stop_if_newer;
    s->arg = b;
    struct log_age_check age = age_check_of(&b->index);
    struct log_scan earlier = *s;
    earlier.position = age.position;
    r = age.needed || age.position == s->position ? 0 : log_scan_run(t->fs, fd, &earlier);
    if (r == 0)
        r = earlier.stopped != 0 ? RECOVER_AGAIN : log_scan_run(t->fs, fd, s);
    if (r != 0)
        return r;
    /* An older epoch file lacks the last epochs. */
    bool epoch_known = s->epoch < 0 ||
                       s->epoch == log_epochs_at(&t->rc->epochs, s->next_offset - 1);
    return s->bad || s->stopped != 0 || s->next_offset < indexed_end || !epoch_known ? RECOVER_AGAIN
                                                                                     : 0;
}

static int recover_closed(struct recover_try *t, size_t i)
{
    int64_t base = t->bases->bases[i];
    int64_t next_base = t->bases->bases[i + 1];
    bool suspect = t->suspect || (!t->trust && next_base > t->mark);
    bool replay = t->rc->producers != NULL && next_base > t->snapshot;
    struct log_rebuild b;
    log_rebuild_init(&b, base, t->rc->index_interval_bytes);
    struct kb_fd *fd = NULL;
    int r = open_segment(t, base, suspect, &fd);
    if (r < 0)
        goto out;
    r = suspect || replay || t->epochs_bad || t->closer ? RECOVER_AGAIN : trust_indexed(t, fd, &b);
    if (r == 0 && b.scan.next_offset != next_base)
        r = RECOVER_AGAIN;
    bool indexed = r == 0;
    if (r == RECOVER_AGAIN) {
        log_rebuild_release(&b);
        log_rebuild_init(&b, base, t->rc->index_interval_bytes);
        r = scan_closed(t, fd, next_base, &b);
    }
    if (r == 0)
        add_segment(t->rc, &b, indexed);
out:
    (void)kb_fs_close(t->fs, fd);
    log_rebuild_release(&b);
    return r;
}

/* The newest segment of a cleanly closed log: only the stretch behind the last index entry. */
static int recover_newest_trusted(struct recover_try *t, struct kb_fd *fd,
                                  const struct log_head *first, struct log_rebuild *b)
{
    struct log_scan *s = &b->scan;
    if (t->epochs_bad ||
        (first->epoch >= 0 && log_epochs_at(&t->rc->epochs, first->base_offset) != first->epoch))
        return RECOVER_AGAIN;
    int r = trust_indexed(t, fd, b);
    if (r != 0)
        return r;
    if (s->next_offset < t->mark || (t->rc->producers != NULL && t->snapshot != s->next_offset))
        return RECOVER_AGAIN;
    t->epoch = s->epoch;
    return 0;
}

static int note_cut(struct recover_try *t)
{
    if (!t->rc->remember_cut || t->rc->cut_noted || KB_MUTANT("cut-not-remembered"))
        return 0;
    t->rc->cut_noted = true;
    int r = log_cut_tail_save(t->fs, t->rc->dir);
    return r == -KB_ENOSPC && !t->rc->must_remember ? 0 : r;
}

/* No verified batch follows the last range, so the log is known to reach only the mark. The range
 * keeps all of its bytes, and a new segment begins at the mark. */
static int end_after_range(struct recover_try *t, const struct log_rebuild *b, bool end_hidden)
{
    struct log_recovery *rc = t->rc;
    t->end_hidden = end_hidden;
    t->suspect = true; /* the next try must read this segment although it is closed */
    int r = end_hidden ? note_cut(t) : 0;
    if (r == 0)
        r = log_snapshots_unlink_above(t->fs, rc->dir, b->scan.next_offset);
    if (r == 0)
        r = log_segment_close_at(t->fs, rc->dir, b);
    if (r == -KB_ENOSPC) {
        t->damaged_from = rc->ranges.items[--rc->ranges.count].from;
        return 0;
    }
    return r == 0 ? RECOVER_NEW_SEGMENT : r;
}

static void skip_to_savepoint(struct recover_try *t, struct log_rebuild *b)
{
    struct log_recovery *rc = t->rc;
    b->scan.position = rc->resumed.position;
    b->scan.next_offset = rc->resumed.offset;
    b->index = rc->index;
    log_index_init(&rc->index, 0);
    t->epoch = rc->resumed.epoch;
}

/* Everything from the savepoint or else the segment's start, with CRCs; cuts a torn tail. */
static int recover_newest_whole(struct recover_try *t, struct kb_fd *fd, struct log_rebuild *b)
{
    struct log_scan *s = &b->scan;
    struct log_epochs known = {0};
    log_epochs_copy(&known, &t->rc->epochs);
    if (t->rc->resumed.position != 0)
        skip_to_savepoint(t, b);
    log_epochs_truncate_end(&t->rc->epochs, s->next_offset);
    prepare_rebuild(t, b);
    b->epochs = &t->rc->epochs;
    if (s->known != NULL)
        s->known = &known;
    /* No mark of a log that says where gaps are is above an epoch that is not in the file. */
    s->known_below = t->rc->gaps_below != INT64_MAX ? t->mark : s->segment_base;
    if (KB_MUTANT("recovery-cuts-at-mark"))
        s->stop_offset = t->mark;
    struct log_crossing crossing = crossing_up_to(t, t->mark);
    int r = log_rebuild_across(t->fs, fd, b, &crossing);
    log_epochs_release(&known);
    s->known = NULL;
    size_t n = t->rc->epochs.count;
    /* Below known_below the epoch file confirms the epoch, unless that file is lost. */
    bool lone = s->run_batches == 1 && (s->run_from >= s->known_below || t->epochs_bad) && n > 0 &&
                t->rc->epochs.entries[n - 1].start_offset == s->run_from;
    t->rc->found.lone = lone;
    t->rc->found.lone_from = lone ? s->run_from : 0;
    if (r == 0 && s->known_bad)
        r = RECOVER_NO_TABLE;
    if (r != 0)
        return r;
    t->epoch = s->epoch;
    if (crossing.ends_in_range && s->next_offset == t->mark)
        return end_after_range(t, b, crossing.end_unproved || s->position < s->file_size);
    if (s->next_offset < t->mark && !KB_MUTANT("damage-taken-for-torn-tail")) {
        t->damaged_from = s->next_offset;
        return 0;
    }
    r = log_snapshots_unlink_above(t->fs, t->rc->dir, s->next_offset);
    if (r == 0 && s->position < s->file_size) {
        if (!s->bad_is_zero) {
            t->rc->found.state = LOG_CUT;
            r = note_cut(t);
        }
        if (r == 0)
            r = kb_fs_truncate(t->fs, fd, s->position);
        if (r == 0)
            r = kb_fs_sync(t->fs, fd);
    }
    return r;
}

static int recover_newest(struct recover_try *t)
{
    int64_t base = t->bases->bases[t->bases->count - 1];
    struct log_rebuild b;
    log_rebuild_init(&b, base, t->rc->index_interval_bytes);
    struct kb_fd *fd = NULL;
    struct log_head first = {.epoch = -1};
    int r = open_segment(t, base, !t->trust, &fd);
    if (r == 0)
        r = look_at_first(t, fd, &first);
    if (r == 0)
        r = t->trust ? recover_newest_trusted(t, fd, &first, &b) : recover_newest_whole(t, fd, &b);
    if (r == 0) {
        b.first_timestamp = first.max_timestamp;
        add_segment(t->rc, &b, t->trust);
        if (t->rc->resumed.age_check.needed)
            t->rc->segments[t->rc->segment_count - 1].age_check = t->rc->resumed.age_check;
        t->rc->found.end_offset = b.scan.next_offset;
        log_index_release(&t->rc->index);
        t->rc->index = b.index;
        log_index_init(&b.index, 0);
    }
    (void)kb_fs_close(t->fs, fd);
    log_rebuild_release(&b);
    return r;
}

/* ---- the whole ---- */

/* The epoch file against each segment's first batch. It must be complete below the newest segment,
 * behind that it may lack what a crash prevented. */
static int check_epochs(struct recover_try *t)
{
    int r = read_epochs(t);
    size_t newest = t->bases->count - 1;
    for (size_t i = 0; r == 0 && !t->epochs_bad && i <= newest; i++) {
        int64_t base = t->bases->bases[i];
        struct kb_fd *fd = NULL;
        struct log_head first = {.epoch = -1};
        r = open_segment(t, base, false, &fd);
        if (r == 0)
            r = look_at_first(t, fd, &first);
        (void)kb_fs_close(t->fs, fd);
        if (r < 0 || first.epoch < 0)
            continue;
        int32_t known = log_epochs_at(&t->rc->epochs, first.base_offset);
        /* Which of both is wrong the batches behind the first will tell. */
        t->closer = t->closer || known > first.epoch || (i < newest && known != first.epoch);
    }
    if (r == 0 && t->epochs_bad)
        log_epochs_truncate_end(&t->rc->epochs, 0);
    return r;
}

static int load_producers(struct recover_try *t)
{
    struct log_recovery *rc = t->rc;
    int64_t newest = t->bases->bases[t->bases->count - 1];
    /* cut-tail may stand for a lost journal entry, which leaves a hole below the savepoint. */
    bool doubt = t->suspect || t->epochs_bad || t->closer || rc->cut_noted;
    if (!rc->clean && (!doubt || KB_MUTANT("savepoint-hides-known-damage")) &&
        log_recovery_resume(t->fs, rc, t->bases)) {
        t->snapshot = rc->resumed.offset;
        return 0;
    }
    return log_snapshot_load(t->fs, rc->dir, t->trust ? INT64_MAX : newest, t->bases->bases[0],
                             rc->gaps_below, rc->producers, &t->snapshot);
}

/* A crash may have interrupted a roll, and compaction must not get to the closed segment while the
 * producer state depends on its batches. */
static int save_missing_snapshot(const struct recover_try *t)
{
    const struct log_recovery *rc = t->rc;
    int64_t newest = t->bases->bases[t->bases->count - 1];
    if (rc->clean || rc->producers == NULL || t->snapshot >= newest || rc->ranges.count != 0 ||
        log_producers_end_offset(rc->producers) != newest)
        return 0;
    struct kb_fs_stat st;
    char *path = log_segment_path(rc->dir, newest, ".snapshot");
    int r = kb_fs_stat(t->fs, path, &st);
    free(path);
    if (r < 0 || st.type != KB_FS_NONE)
        return r;
    struct kb_buf aborted = {0};
    struct kb_buf snapshot = {0};
    if (log_producers_aborted(rc->producers)->has_file)
        log_aborted_format(log_producers_aborted(rc->producers), newest, &aborted);
    log_producers_serialize(rc->producers, &snapshot);
    r = log_aborted_save(t->fs, rc->dir, &aborted);
    if (r == 0)
        r = log_snapshot_save(t->fs, rc->dir, newest, kb_view_of(snapshot.data, snapshot.size));
    kb_buf_release(&aborted);
    kb_buf_release(&snapshot);
    return r == -KB_ENOSPC ? 0 : r;
}

static int recover_once(struct recover_try *t)
{
    struct log_recovery *rc = t->rc;
    KB_ASSERT(t->bases->count > 0);
    rc->resumed = (struct log_resumption){0};
    rc->segment_count = 0;
    rc->ranges.count = 0;
    rc->gaps = (struct log_replay_gaps){0};
    rc->found.lone = false;
    rc->found.lone_from = 0;
    rc->found.state = LOG_WHOLE;
    t->epoch = -1;
    t->closer = false;
    t->damaged_from = -1;
    int r = check_epochs(t);
    if (r == 0 && t->closer && t->trust)
        return RECOVER_AGAIN;
    if (r == 0 && rc->producers != NULL)
        r = load_producers(t);
    for (size_t i = 0; r == 0 && t->damaged_from < 0 && i + 1 < t->bases->count; i++)
        r = recover_closed(t, i);
    if (r == 0 && t->damaged_from < 0)
        r = save_missing_snapshot(t);
    if (r == 0 && t->damaged_from < 0)
        r = recover_newest(t);
    else if (rc->resumed.position != 0) /* the index is not that of the last intact segment */
        log_index_release(&rc->index);
    return r;
}

/* What the log is, once its segments have been read. */
static void judge(struct log_recovery *rc, const struct recover_try *t)
{
    struct log_found *f = &rc->found;
    f->damaged_from = t->damaged_from;
    if (t->damaged_from >= 0) {
        f->state = LOG_DAMAGED;
        f->end_offset = t->damaged_from;
        rc->resumed.position = 0;
    } else if (rc->cut_noted || t->end_hidden) {
        f->state = LOG_CUT;
    }
    log_epochs_truncate_end(&rc->epochs, f->end_offset);
    if (rc->producers != NULL && log_producers_end_offset(rc->producers) < f->end_offset)
        log_producers_advance(rc->producers, f->end_offset);
    f->start_offset = rc->segments[0].base_offset;
    if (rc->start_offset > f->start_offset && !KB_MUTANT("log-start-falls"))
        f->start_offset = rc->start_offset;
    if (f->start_offset > f->end_offset)
        f->start_offset = f->end_offset;
    log_epochs_truncate_start(&rc->epochs, rc->segments[0].base_offset);
    f->last_epoch = log_epochs_last(&rc->epochs);
}

/* A committed compaction whose file is damaged: what it stands for is lost from its base on. */
static int swap_damaged(struct kb_fs *fs, struct log_recovery *rc)
{
    struct log_bases swaps = {0};
    int r = log_bases_list(fs, rc->dir, ".log.swap", &swaps);
    int64_t base = swaps.count != 0 ? swaps.bases[0] : 0;
    log_bases_release(&swaps);
    rc->segment_count = 0;
    kb_array_reserve(rc->segments, rc->segment_count, rc->segment_capacity);
    rc->segments[rc->segment_count++] =
        (struct log_segment_facts){.base_offset = base, .max_timestamp = -1, .first_timestamp = -1};
    log_index_init(&rc->index, rc->index_interval_bytes);
    if (rc->producers != NULL)
        log_producers_reset(rc->producers, base);
    rc->found.state = LOG_DAMAGED;
    rc->found.start_offset = rc->found.end_offset = rc->found.damaged_from = base;
    return r;
}

static int look_for_note(struct kb_fs *fs, const char *dir, const char *name, bool *ret)
{
    struct kb_fs_stat st = {0};
    char *path = kb_asprintf("%s/%s", dir, name);
    int r = kb_fs_stat(fs, path, &st);
    *ret = r == 0 && st.type == KB_FS_FILE;
    free(path);
    return r;
}

static int suspect_forget(struct kb_fs *fs, const char *dir)
{
    char *path = kb_asprintf("%s/%s", dir, LOG_FILE_SUSPECT);
    int r = kb_fs_unlink(fs, path);
    free(path);
    return r;
}

static int read_write_times(struct kb_fs *fs, struct log_recovery *rc)
{
    int r = 0;
    for (size_t i = 0; i < rc->segment_count && r == 0; i++) {
        struct log_segment_facts *s = &rc->segments[i];
        struct kb_fs_stat st = {0};
        if (s->size_bytes == 0)
            continue;
        char *path = log_segment_path(rc->dir, s->base_offset, ".log");
        r = kb_fs_stat(fs, path, &st);
        s->written_wall_ms = st.modified_wall_ms;
        free(path);
    }
    return r;
}

/* If the log began with the first segment that is left, the other replicas would follow its start
 * and delete their copies. An empty segment turns the missing offsets into a corrupt range. */
static int replace_lost_front(struct kb_fs *fs, struct log_recovery *rc, struct log_bases *bases)
{
    struct log_offsets offsets;
    int64_t found = bases->bases[0];
    if (!rc->keep_ranges || (bases->count == 1 && found == 0) ||
        KB_MUTANT("lost-segments-raise-start"))
        return 0;
    bool recorded = log_offsets_load(fs, rc->dir, &offsets) == 0;
    if (KB_MUTANT("removal-start-believed") && !recorded)
        return 0;
    int64_t expected = recorded ? offsets.first_segment
                                : log_front_expected(fs, rc->dir, rc->start_offset, found);
    int r = 0;
    if (found > expected && found > rc->start_offset) {
        kb_log_error(
            "log", "event=segments_missing file=%s/%020" PRId64 ".log from=%" PRId64 " to=%" PRId64,
            rc->dir, expected, expected, found);
        r = log_segment_create(fs, rc->dir, expected, 0);
        if (r == 0)
            r = kb_fs_sync_dir(fs, rc->dir);
        /* A full disk is where retention cannot record its work, and it must be able to go on. */
        if (r == 0 || (r == -KB_ENOSPC && !recorded))
            r = log_bases_list(fs, rc->dir, ".log", bases);
    }
    if (r == 0 && !recorded && bases->count > 1 && log_front_is_empty(fs, rc->dir, bases->bases[0]))
        rc->unrecorded_below = bases->bases[1];
    return r;
}

static int recover_segments(struct kb_fs *fs, struct log_recovery *rc, bool suspect)
{
    struct log_bases bases = {0};
    struct recover_try t = {
        .fs = fs, .rc = rc, .bases = &bases, .trust = rc->clean && !suspect, .suspect = suspect};
    t.mark = rc->durable_mark;
    if (rc->cut_limit >= 0 && rc->cut_limit < t.mark)
        t.mark = rc->cut_limit;
    int r = log_compact_recover(fs, rc->dir);
    if (r == -KB_ECORRUPT)
        return swap_damaged(fs, rc);
    if (r == 0)
        r = log_bases_list(fs, rc->dir, ".log", &bases);
    if (r == 0 && bases.count == 0) {
        rc->found.state = LOG_MISSING;
        goto out;
    }
    if (r == 0)
        r = replace_lost_front(fs, rc, &bases);
    if (r == 0)
        r = recover_once(&t);
    for (int done = 0; r > 0; r = r < 0 ? r : recover_once(&t)) {
        KB_ASSERT((done & r) == 0);
        done |= r;
        t.trust = false;
        if (r == RECOVER_NO_TABLE)
            log_text_ignored(rc->dir, LOG_FILE_EPOCHS, "it contradicts the batches",
                             "rebuilding it");
        t.table_bad = t.table_bad || r == RECOVER_NO_TABLE;
        r = log_bases_list(fs, rc->dir, ".log", &bases);
    }
    if (r == 0 && !suspect && rc->ranges.count != 0)
        r = log_suspect_save(fs, rc->dir);
    if (r == 0 && !t.trust && rc->producers != NULL && rc->resumed.position == 0)
        r = log_savepoint_remove_stale(fs, rc->dir, bases.bases[bases.count - 1]);
    if (r == 0)
        r = read_write_times(fs, rc);
    if (r == 0)
        judge(rc, &t);
    if (r == 0 && suspect && rc->found.state != LOG_DAMAGED && rc->ranges.count == 0)
        r = suspect_forget(fs, rc->dir);
out:
    log_bases_release(&bases);
    return r;
}

int log_recovery_run(struct kb_fs *fs, struct log_recovery *rc)
{
    rc->found = (struct log_found){.damaged_from = -1, .last_epoch = -1};
    rc->cut_limit = -1;
    rc->gaps_below = INT64_MAX;
    rc->cut_noted = false;
    rc->unrecorded_below = 0;
    struct kb_fs_stat st;
    int r = kb_fs_stat(fs, rc->dir, &st);
    if (r < 0)
        return r;
    if (st.type != KB_FS_DIR) {
        rc->found.state = LOG_MISSING;
        return 0;
    }
    struct leftovers left = {fs, rc->dir};
    struct log_cut_limit limit = {LOG_CUT_NONE, -1};
    bool suspect = false;
    /* 8.1 holds for names too: what a dying process removed or made may be undone by a power cut,
     * after this life has built on it. */
    r = rc->clean ? 0 : kb_fs_sync_dir(fs, rc->dir);
    if (r == 0)
        r = kb_fs_list(fs, rc->dir, leftover_entry, &left);
    if (r == 0)
        r = log_trim_recover(fs, rc->dir);
    if (r == 0)
        r = read_metadata(fs, rc);
    if (r == 0)
        r = read_cut_limit(fs, rc->dir, &limit);
    if (r == 0 && rc->remember_cut)
        r = look_for_note(fs, rc->dir, LOG_FILE_CUT_TAIL, &rc->cut_noted);
    if (r == 0)
        r = look_for_note(fs, rc->dir, LOG_FILE_SUSPECT, &suspect);
    if (r == 0 && limit.kind == LOG_CUT_RESET)
        r = log_reset_finish(fs, rc->dir, limit.offset);
    if (r < 0)
        return r;
    rc->cut_limit = limit.offset;
    return recover_segments(fs, rc, suspect);
}
