/* Compares the index of aborted transactions with the markers in the segments. Runs in jobs. */
#include <stdlib.h>

#include "proto/base/assert.h"
#include "replication/log/recover.h"

enum { STOP_TO_SEEK = 1, STOP_PURGED };
enum { WINDOW_BYTES = 8 << 10 }; /* by default, the index points at most 4 KiB before a batch */

/* The search of one segment. */
struct search {
    int64_t base_offset;
    struct log_index index;
    const struct log_aborted_txn *next, *end; /* the entries that are left */
};

static uint64_t next_position(const struct search *s)
{
    KB_ASSERT(s->next < s->end && s->next->marker_offset >= s->base_offset);
    return log_index_lookup(&s->index, (uint32_t)(s->next->marker_offset - s->base_offset));
}

static int inspect_batch(void *arg, const struct log_head *h, const uint8_t *batch,
                         uint64_t position)
{
    struct search *s = arg;
    (void)batch;
    if (h->last_offset < s->next->marker_offset)
        return 0;
    if (h->base_offset > s->next->marker_offset || h->record_count == 0)
        return STOP_PURGED;
    s->next++;
    return s->next == s->end || next_position(s) > position + WINDOW_BYTES ? STOP_TO_SEEK : 0;
}

static bool finds_purged(struct kb_fs *fs, const char *dir, struct search *s)
{
    char *path = log_segment_path(dir, s->base_offset, ".log");
    struct kb_fd *fd = NULL;
    int stopped = STOP_TO_SEEK;
    int64_t size = kb_fs_open(fs, path, KB_FS_READ, &fd) == 0 ? kb_fs_size(fs, fd) : 0;
    log_index_init(&s->index, 1);
    if (size > 0) /* without the index, the search reads the whole segment */
        (void)log_index_load(fs, dir, s->base_offset, (uint64_t)size, &s->index);
    while (size > 0 && stopped == STOP_TO_SEEK && s->next < s->end) {
        struct log_scan scan = {.segment_base = s->base_offset,
                                .position = next_position(s),
                                .limit = UINT64_MAX,
                                .next_offset = s->base_offset,
                                .stop_offset = INT64_MAX,
                                .epoch = -1,
                                .window_bytes = WINDOW_BYTES,
                                .check_crc = true,
                                .fn = inspect_batch,
                                .arg = s};
        log_scan_trust(&scan);
        stopped = log_scan_run(fs, fd, &scan) == 0 ? scan.stopped : 0;
    }
    (void)kb_fs_close(fs, fd);
    log_index_release(&s->index);
    free(path);
    return stopped == STOP_PURGED;
}

bool log_markers_any_purged(struct kb_fs *fs, const char *dir, const struct log_aborted *index,
                            int64_t gaps_below)
{
    struct log_bases found = {0};
    bool purged = false;
    size_t end = log_aborted_count_below(index, gaps_below);
    int r = end > 0 ? log_bases_list(fs, dir, ".log", &found) : 0;
    for (size_t i = found.count; r == 0 && !purged && i > 0; i--) {
        size_t first = log_aborted_count_below(index, found.bases[i - 1]);
        if (first >= end)
            continue;
        struct search s = {.base_offset = found.bases[i - 1],
                           .next = index->entries + first,
                           .end = index->entries + end};
        purged = finds_purged(fs, dir, &s);
        end = first;
    }
    log_bases_release(&found);
    return purged;
}
