/* Chooses the producer snapshot from which recovery or a truncation replays the log. Runs in jobs.
 */
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mutant.h"
#include "replication/log/format/text.h"
#include "replication/log/recover.h"

#define FILE_BYTES_MAX (256u << 20)

struct restore {
    struct kb_fs *fs;
    const char *dir;
    int64_t floor;
    int64_t gaps_below;
    struct log_producers *producers;
    bool index_lost;
};

/* The functions below return 1 when the state is loaded, 0 when an earlier snapshot must be tried,
 * or a file error. */

static int read_file(struct kb_fs *fs, const char *path, struct kb_buf *ret)
{
    int r = kb_fs_read_all(fs, path, FILE_BYTES_MAX, ret);
    if (r == -KB_ENOENT || r == -KB_ETOOBIG)
        return 0;
    return r < 0 ? r : 1;
}

/* The snapshot says whether there are aborted transactions, so a lost file never means "none". */
static int load_aborted(struct restore *s, int64_t offset)
{
    int64_t needed_end = log_producers_aborted_end(s->producers);
    struct log_aborted *index = log_producers_aborted(s->producers);
    struct kb_buf bytes = {0};
    int64_t end = 0;
    if (needed_end <= s->floor || KB_MUTANT("txn-aborts-not-loaded"))
        return 1;
    if (s->index_lost || needed_end > offset)
        return 0;
    char *path = kb_asprintf("%s/%s", s->dir, LOG_FILE_ABORTED);
    int r = read_file(s->fs, path, &bytes);
    if (r == 1)
        r = log_aborted_parse(bytes.data, bytes.size, index, &end) == 0 &&
            index->start_offset <= s->floor && end >= needed_end;
    log_aborted_truncate_end(index, needed_end);
    /* An older copy of the file has entries that would make consumers skip committed records. */
    if (r == 1 && log_markers_any_purged(s->fs, s->dir, index, s->gaps_below))
        r = 0;
    s->index_lost = r == 0;
    if (s->index_lost)
        kb_log_warn("log",
                    "event=aborted_index_lost file=%s action=\"rebuilding it from the segments\"",
                    path);
    kb_buf_release(&bytes);
    free(path);
    return r;
}

static int load_producers(const struct restore *s, int64_t offset)
{
    char *path = log_segment_path(s->dir, offset, ".snapshot");
    struct kb_buf bytes = {0};
    int r = read_file(s->fs, path, &bytes);
    if (r == 1)
        r = log_producers_load(s->producers, bytes.data, bytes.size, offset, kb_fs_now_ms(s->fs)) ==
            0;
    /* Any later one is made up for by the batches. */
    if (r == 0 && offset == s->floor)
        kb_log_warn("log",
                    "event=producers_lost file=%s why=\"it is corrupt; no record is lost, but this "
                    "replica forgets producers whose records are all deleted\"",
                    path);
    else if (r == 0)
        log_text_ignored(s->dir, path + strlen(s->dir) + 1, "it is corrupt", "replaying the log");
    kb_buf_release(&bytes);
    free(path);
    return r;
}

static int load_transactions(struct restore *s, int64_t offset)
{
    struct log_producer_info open;
    /* Compaction may since have purged the marker of a transaction that was open here, and the
     * replay would never end it. From the first segment on, the batches show all that matters. */
    if (offset < s->gaps_below && log_producers_oldest_open(s->producers, &open)) {
        if (offset > s->floor)
            return 0;
        log_producers_forget_open(s->producers);
    }
    return load_aborted(s, offset);
}

static int load(struct restore *s, int64_t offset)
{
    int r = load_producers(s, offset);
    return r == 1 ? load_transactions(s, offset) : r;
}

bool log_snapshot_adopt(struct kb_fs *fs, const struct log_recovery *rc, int64_t floor,
                        int64_t offset, const struct kb_buf *bytes)
{
    struct log_producers *p = rc->producers;
    struct restore s = {
        .fs = fs, .dir = rc->dir, .floor = floor, .gaps_below = rc->gaps_below, .producers = p};
    if (log_producers_load(p, bytes->data, bytes->size, offset, kb_fs_now_ms(fs)) < 0 ||
        load_transactions(&s, offset) != 1)
        return false;
    (void)log_aborted_truncate_start(log_producers_aborted(p), floor);
    return true;
}

int log_snapshot_load(struct kb_fs *fs, const char *dir, int64_t offset_max, int64_t floor,
                      int64_t gaps_below, struct log_producers *p, int64_t *ret_offset)
{
    struct restore s = {
        .fs = fs, .dir = dir, .floor = floor, .gaps_below = gaps_below, .producers = p};
    struct log_bases found = {0};
    int r = log_bases_list(fs, dir, ".snapshot", &found);
    for (size_t i = found.count; r == 0 && i > 0; i--) {
        if (found.bases[i - 1] <= offset_max && found.bases[i - 1] >= floor)
            r = load(&s, found.bases[i - 1]);
    }
    log_bases_release(&found);
    if (r < 0)
        return r;
    if (r == 0)
        log_producers_reset(p, floor);
    (void)log_aborted_truncate_start(log_producers_aborted(p), floor);
    log_producers_aborted(p)->has_file |= s.index_lost;
    *ret_offset = log_producers_end_offset(p);
    return 0;
}
