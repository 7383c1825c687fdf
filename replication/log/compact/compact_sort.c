/* The file is a series of sorted runs, and a run is a series of blocks:
 *
 *     block   entry...  crc:4
 *     entry   [hash:16]  offset:1..8
 *
 * Positions and counts stay in memory. No other process reads the file, so it is never synced. */
#include "replication/log/compact/compact_sort.h"

#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/compact/compact_internal.h"
#include "replication/log/format/text.h"

enum { CRC_BYTES = 4, FAN_IN = 256, BLOCK_ENTRIES_MIN = 2, BLOCK_ENTRIES_MAX = 4096 };

struct run {
    uint64_t position;
    uint64_t count;
};

struct reader {
    struct compact_slot head;
    struct run unread;
    uint8_t *block;
    size_t at, size;
};

struct compact_sort {
    struct compact *compact;
    enum compact_order order;
    size_t hash_bytes, entry_bytes, block_entries, fan_in;
    char *path;
    struct kb_fd *fd; /* NULL until the first run, and between jobs */
    bool has_file;
    uint64_t file_bytes;
    struct kb_buf block; /* being written */
    struct compact_slot *unsorted;
    size_t unsorted_count, unsorted_max;
    struct run *runs;
    size_t run_count, run_capacity;
    struct reader *heap; /* of the runs that are being merged */
    size_t heap_count;
};

static size_t clamp(uint64_t value, size_t low, size_t high)
{
    return value < low ? low : value > high ? high : (size_t)value;
}

struct compact_sort *compact_sort_new(struct compact *c, enum compact_order order)
{
    struct compact_sort *s = kb_new(struct compact_sort);
    uint64_t memory = c->in->config.map_bytes / 2;
    s->compact = c;
    s->order = order;
    s->hash_bytes = order == COMPACT_BY_KEY ? sizeof(s->unsorted->hash) : 0;
    s->entry_bytes = s->hash_bytes + 1;
    for (int64_t rest = c->in->end_offset >> 8; rest > 0; rest >>= 8)
        s->entry_bytes++;
    s->block_entries = clamp(memory / FAN_IN / s->entry_bytes, BLOCK_ENTRIES_MIN,
                             BLOCK_ENTRIES_MAX);
    s->fan_in = clamp(memory / (s->block_entries * s->entry_bytes + sizeof(*s->heap)), 2, SIZE_MAX);
    s->unsorted_max = clamp(memory / sizeof(*s->unsorted), 2, SIZE_MAX);
    /* No new segment has this base offset, and every release removes such names at a start. */
    s->path = compact_path(c->in->dir, c->in->end_offset,
                           order == COMPACT_BY_KEY ? ".index" : ".timeindex", ".cleaned");
    return s;
}

void compact_sort_close(struct compact_sort *s)
{
    if (s != NULL && s->fd != NULL)
        s->fd = kb_fs_close(s->compact->fs, s->fd);
}

struct compact_sort *compact_sort_free(struct compact_sort *s)
{
    if (s == NULL)
        return NULL;
    compact_sort_close(s);
    int r = s->has_file && s->compact->fs != NULL ? kb_fs_unlink(s->compact->fs, s->path) : 0;
    (void)compact_wrote(s->compact, r);
    for (size_t i = 0; i < s->heap_count; i++)
        (void)kb_free(s->heap[i].block);
    kb_buf_release(&s->block);
    (void)kb_free(s->heap);
    (void)kb_free(s->runs);
    (void)kb_free(s->unsorted);
    (void)kb_free(s->path);
    return kb_free(s);
}

static bool precedes(enum compact_order order, const struct compact_slot *a,
                     const struct compact_slot *b)
{
    if (order == COMPACT_BY_OFFSET)
        return a->offset < b->offset;
    if (a->hash[0] != b->hash[0])
        return a->hash[0] < b->hash[0];
    return a->hash[1] != b->hash[1] ? a->hash[1] < b->hash[1] : a->offset > b->offset;
}

/* Quicksort, because qsort allocates a second array. The keyed hash makes the input random. */
/* NOLINTNEXTLINE(misc-no-recursion): only into the smaller part */
static void sort_slots(enum compact_order order, struct compact_slot *slots, size_t count)
{
    while (count > 1) {
        const struct compact_slot pivot = slots[(count - 1) / 2];
        size_t high = count - 1;
        for (size_t low = 0;; low++, high--) {
            while (precedes(order, &slots[low], &pivot))
                low++;
            while (precedes(order, &pivot, &slots[high]))
                high--;
            if (low >= high)
                break;
            const struct compact_slot swapped = slots[low];
            slots[low] = slots[high];
            slots[high] = swapped;
        }
        size_t left = high + 1;
        if (left < count - left) {
            sort_slots(order, slots, left);
            slots += left;
            count -= left;
        } else {
            sort_slots(order, slots + left, count - left);
            count = left;
        }
    }
}

/* The checksum also covers the block's position and a seed of this compaction, so that it fails for
 * an intact block from another place or an earlier compaction. */
static uint32_t block_crc(const struct compact_sort *s, uint64_t position, const uint8_t *data,
                          size_t size)
{
    const uint64_t place[] = {s->compact->in->hash_seed[0], s->order, position};
    return kb_crc32c(kb_crc32c(0, place, sizeof(place)), data, size);
}

/* ---- writing ---- */

static int run_begin(struct compact_sort *s, uint64_t count)
{
    struct compact *c = s->compact;
    /* As much must stay free as was spilled, so that appends do not find the disk full. */
    int r = log_volume_admit(c->fs, &c->in->limits, KC_SPACE_RECORD,
                             c->result->bytes_spilled + 2 * count * s->entry_bytes);
    if (r == 0 && s->fd == NULL)
        r = compact_wrote(
            c, kb_fs_open(c->fs, s->path, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &s->fd));
    s->has_file = s->fd != NULL;
    kb_array_reserve(s->runs, s->run_count, s->run_capacity);
    s->runs[s->run_count++] = (struct run){s->file_bytes, count};
    return r;
}

static int run_append(struct compact_sort *s, const struct compact_slot *slot, bool last)
{
    struct compact *c = s->compact;
    uint8_t bytes[sizeof(*slot)];
    uint64_t offset = (uint64_t)slot->offset;
    memcpy(bytes, slot->hash, sizeof(slot->hash));
    for (size_t i = s->entry_bytes; i > s->hash_bytes; i--, offset >>= 8)
        bytes[i - 1] = (uint8_t)offset;
    kb_buf_append(&s->block, bytes, s->entry_bytes);
    if (!last && s->block.size < s->block_entries * s->entry_bytes)
        return 0;
    kb_put_be32(bytes, block_crc(s, s->file_bytes, s->block.data, s->block.size));
    kb_buf_append(&s->block, bytes, CRC_BYTES);
    int r = kb_fs_pwrite(c->fs, s->fd, s->block.data, s->block.size, s->file_bytes);
    s->file_bytes += s->block.size;
    c->result->bytes_spilled += s->block.size;
    s->block.size = 0;
    return compact_wrote(c, r);
}

int compact_sort_add_run(struct compact_sort *s, struct compact_slot *slots, size_t count)
{
    int r = count != 0 ? run_begin(s, count) : 0;
    sort_slots(s->order, slots, count);
    for (size_t i = 0; i < count && r == 0; i++)
        r = run_append(s, &slots[i], i + 1 == count);
    return r;
}

int compact_sort_add(struct compact_sort *s, const struct compact_slot *slot)
{
    if (s->unsorted == NULL)
        s->unsorted = kb_new_array(struct compact_slot, s->unsorted_max);
    s->unsorted[s->unsorted_count++] = *slot;
    if (s->unsorted_count < s->unsorted_max)
        return 0;
    s->unsorted_count = 0;
    return compact_sort_add_run(s, s->unsorted, s->unsorted_max);
}

/* ---- merging ---- */

static int read_block(struct compact_sort *s, struct reader *rd)
{
    const char *dir = s->compact->in->dir;
    size_t count = clamp(rd->unread.count, 1, s->block_entries);
    size_t size = count * s->entry_bytes;
    int r = s->fd == NULL ? kb_fs_open(s->compact->fs, s->path, KB_FS_READ, &s->fd) : 0;
    if (r < 0)
        return r;
    int64_t got = kb_fs_pread(s->compact->fs, s->fd, rd->block, size + CRC_BYTES,
                              rd->unread.position);
    if (got < 0)
        return (int)got;
    bool intact = (size_t)got == size + CRC_BYTES &&
                  kb_get_be32(rd->block + size) ==
                      block_crc(s, rd->unread.position, rd->block, size);
    if (!intact && !KB_MUTANT("spill-crc-ignored")) {
        log_text_ignored(dir, s->path + strlen(dir) + 1, "it is corrupt", "compacting again later");
        return -KB_ECORRUPT;
    }
    rd->unread.position += size + CRC_BYTES;
    rd->unread.count -= count;
    rd->at = 0;
    rd->size = size;
    return 0;
}

static int read_head(struct compact_sort *s, struct reader *rd)
{
    int r = rd->at == rd->size ? read_block(s, rd) : 0;
    if (r < 0)
        return r;
    uint64_t offset = 0;
    memcpy(rd->head.hash, rd->block + rd->at, s->hash_bytes);
    for (size_t i = s->hash_bytes; i < s->entry_bytes; i++)
        offset = offset << 8 | rd->block[rd->at + i];
    rd->head.offset = (int64_t)offset;
    rd->at += s->entry_bytes;
    return 0;
}

static void sift_down(struct compact_sort *s, size_t i)
{
    const struct reader moved = s->heap[i];
    for (size_t child = 2 * i + 1; child < s->heap_count; i = child, child = 2 * i + 1) {
        child += child + 1 < s->heap_count &&
                 precedes(s->order, &s->heap[child + 1].head, &s->heap[child].head);
        if (!precedes(s->order, &s->heap[child].head, &moved.head))
            break;
        s->heap[i] = s->heap[child];
    }
    s->heap[i] = moved;
}

static int merge_begin(struct compact_sort *s, size_t first, size_t count)
{
    int r = 0;
    KB_ASSERT(s->heap_count == 0);
    for (size_t i = 0; i < count && r == 0; i++) {
        s->heap[s->heap_count++] = (struct reader){
            .unread = s->runs[first + i],
            .block = kb_new_array(uint8_t, s->block_entries * s->entry_bytes + CRC_BYTES)};
        r = read_head(s, &s->heap[i]);
    }
    for (size_t i = s->heap_count / 2; i > 0; i--)
        sift_down(s, i - 1);
    return r;
}

const struct compact_slot *compact_sort_peek(const struct compact_sort *s)
{
    return s->heap_count != 0 ? &s->heap[0].head : NULL;
}

int compact_sort_pop(struct compact_sort *s)
{
    KB_ASSERT(s->heap_count > 0);
    struct reader *top = &s->heap[0];
    int r = 0;
    if (top->at < top->size || top->unread.count != 0) {
        r = read_head(s, top);
    } else {
        top->block = kb_free(top->block);
        *top = s->heap[--s->heap_count];
    }
    sift_down(s, 0);
    return r;
}

static int merge_into_run(struct compact_sort *s, size_t first, size_t count)
{
    uint64_t left = 0;
    for (size_t i = 0; i < count; i++)
        left += s->runs[first + i].count;
    int r = run_begin(s, left);
    if (r == 0)
        r = merge_begin(s, first, count);
    for (; left > 0 && r == 0; left--) {
        r = run_append(s, &s->heap[0].head, left == 1);
        if (r == 0)
            r = compact_sort_pop(s);
    }
    return r;
}

int compact_sort_finish(struct compact_sort *s)
{
    size_t first = 0;
    int r = compact_sort_add_run(s, s->unsorted, s->unsorted_count);
    s->unsorted = kb_free(s->unsorted);
    s->heap = kb_new_array(struct reader, clamp(s->run_count, 1, s->fan_in));
    /* Only as many runs are written again as the last merge has no room for. */
    while (r == 0 && s->run_count - first > s->fan_in) {
        size_t count = clamp(s->run_count - first - s->fan_in + 1, 2, s->fan_in);
        r = merge_into_run(s, first, count);
        first += count;
    }
    return r < 0 ? r : merge_begin(s, first, s->run_count - first);
}
