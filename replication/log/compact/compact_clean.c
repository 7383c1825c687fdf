#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/compact/compact_internal.h"

/* Second half of a run: judge each batch, write the new segments. */

enum { CLEAN_WRITE_BYTES = 256 << 10 };

struct compact_cleaner {
    struct compact *compact;
    struct compact_open_list open; /* producers whose open transaction still has data here */
    int64_t *last_aborts; /* of each producer in the input, or 0; NULL until it is needed */
    /* of the group at work */
    struct log_compact_group *group;
    const struct log_compact_segment *segment;
    bool last_segment;
    bool changed;
    bool spares_records; /* the disk was not full when it began */
    struct kb_fd *fd;
    struct kb_buf pending; /* not written yet */
    uint64_t position;     /* behind pending */
    struct log_index index;
};

struct compact_cleaner *compact_cleaner_new(struct compact *c)
{
    struct compact_cleaner *cl = kb_new(struct compact_cleaner);
    cl->compact = c;
    return cl;
}

struct compact_cleaner *compact_cleaner_free(struct compact_cleaner *cl)
{
    kb_buf_release(&cl->pending);
    (void)kb_free(cl->open.all);
    (void)kb_free(cl->last_aborts);
    return kb_free(cl);
}

/* ---- writing ---- */

static int flush(struct compact_cleaner *cl)
{
    struct compact *c = cl->compact;
    if (cl->pending.size == 0)
        return 0;
    uint64_t at = cl->position - cl->pending.size;
    /* Producers must not find the disk full because of a group that turns out not to fit. */
    int r = cl->spares_records
                ? log_volume_admit(c->fs, &c->in->limits, KC_SPACE_RECORD,
                                   kc_rewrite_room(cl->position) - at)
                : log_volume_admit(c->fs, &c->in->limits, KC_SPACE_CLEANUP, cl->pending.size);
    if (r == 0)
        r = compact_wrote(c, kb_fs_pwrite(c->fs, cl->fd, cl->pending.data, cl->pending.size, at));
    c->result->bytes_written += cl->pending.size;
    cl->pending.size = 0;
    return r;
}

static int put(struct compact_cleaner *cl, const uint8_t *data, size_t size)
{
    struct log_compact_group *g = cl->group;
    struct kw_batch b;
    if (kw_batch_parse(data, size, &b) != KW_BATCH_WHOLE || cl->position + size > INT32_MAX)
        return -KB_ECORRUPT;
    log_index_add(&cl->index, (uint32_t)(kw_batch_last_offset(&b) - g->base_offset),
                  (uint32_t)cl->position, (uint32_t)size, b.max_timestamp);
    if (b.max_timestamp > g->max_timestamp) {
        g->max_timestamp = b.max_timestamp;
        g->max_timestamp_offset = kw_batch_last_offset(&b);
    }
    g->last_offset = kw_batch_last_offset(&b);
    kb_buf_append(&cl->pending, data, size);
    log_head_set_digit(cl->pending.data + cl->pending.size - size, size,
                       log_head_digit(b.base_offset));
    cl->position += size;
    return cl->pending.size >= CLEAN_WRITE_BYTES ? flush(cl) : 0;
}

static int put_built(struct compact_cleaner *cl, struct kw_batch_builder *builder)
{
    struct kb_block *block = NULL;
    int r = kw_batch_builder_finish(builder, &block);
    if (r == 0)
        r = put(cl, block->data, block->size);
    (void)kb_block_unref(block);
    cl->changed = true;
    return r;
}

/* ---- judging ---- */

static int compare_last(const void *key, const void *member)
{
    int64_t id = *(const int64_t *)key;
    const struct log_producer_last *p = member;
    return (id > p->producer_id) - (id < p->producer_id);
}

static const struct log_producer_last *find_producer(const struct compact *c, int64_t id)
{
    if (id < 0 || c->in->producer_count == 0)
        return NULL;
    return bsearch(&id, c->in->producers, c->in->producer_count, sizeof(*c->in->producers),
                   compare_last);
}

/* A replica that lacks the batch, or is added later, needs its header to recognize a retry once it
 * leads. Transactional batches are compacted only after their transaction, when nobody retries
 * them. */
static bool may_be_retried(const struct kw_batch *b, const struct log_producer_last *p)
{
    return !kw_batch_is(b, KW_BATCH_TRANSACTIONAL) &&
           kw_batch_last_offset(b) >= p->last_data_offset - p->remembered_span;
}

/* Does the batch carry what is known of a live producer: its last sequences, or else its epoch? */
static bool is_last_of_producer(const struct compact *c, const struct kw_batch *b)
{
    const struct log_producer_last *p = find_producer(c, b->producer_id);
    if (p == NULL)
        return false;
    if (p->last_data_offset >= 0)
        return kw_batch_last_offset(b) == p->last_data_offset || may_be_retried(b, p);
    return kw_batch_is(b, KW_BATCH_CONTROL) && b->producer_epoch == p->epoch;
}

static int note_abort(void *arg, const struct log_head *h, const uint8_t *data, uint64_t position)
{
    struct compact_cleaner *cl = arg;
    struct log_producer_batch info;
    (void)position;
    if ((h->attributes & KW_BATCH_CONTROL) == 0 || !log_head_crc_holds(h, data))
        return 0;
    const struct log_producer_last *p = find_producer(cl->compact, h->producer_id);
    if (p != NULL && log_producer_batch_parse(data, h->size, &info) == 0 &&
        info.marker == LOG_MARKER_ABORT)
        cl->last_aborts[p - cl->compact->in->producers] = h->base_offset;
    return 0;
}

/* In protocol 1, any number of markers share a producer's epoch. After an abort, that one and those
 * that follow restore its state in a replay. Returns 1 for an earlier marker, 0 or an error. */
static int precedes_last_abort(struct compact_cleaner *cl, const struct kw_batch *marker)
{
    struct compact *c = cl->compact;
    const struct log_producer_last *p = find_producer(c, marker->producer_id);
    if (p == NULL || !p->aborted)
        return 0;
    if (cl->last_aborts == NULL) {
        cl->last_aborts = kb_new_array(int64_t, c->in->producer_count);
        int r = compact_scan_from(c, marker->base_offset, false, note_abort, cl);
        if (r < 0)
            return r;
    }
    return marker->base_offset < cl->last_aborts[p - c->in->producers];
}

/* A copied horizon began when the source removed the older records, which are still here. */
static bool has_horizon(const struct compact *c, const struct kw_batch *b)
{
    bool copied = c->in->renews_horizons && kw_batch_last_offset(b) >= c->in->first_dirty &&
                  !KB_MUTANT("mirror-keeps-source-horizon");
    return kw_batch_is(b, KW_BATCH_HORIZON) && !copied;
}

static bool may_purge(const struct compact *c, const struct kw_batch *b)
{
    return has_horizon(c, b) && b->base_timestamp <= c->in->now_wall_ms &&
           kw_batch_last_offset(b) < c->in->replicated_offset && !c->in->keeps_expired &&
           !KB_MUTANT("tombstones-for-ever");
}

static int64_t new_horizon(const struct compact *c)
{
    uint64_t keep = c->in->config.delete_retention_ms;
    int64_t from = c->in->now_wall_ms;
    if (from < c->in->horizon_from_ms)
        from = c->in->horizon_from_ms;
    return keep > (uint64_t)(INT64_MAX - from) ? INT64_MAX : from + (int64_t)keep;
}

/* Nothing of the batch stays but, where it is needed, its head. */
static int put_empty(struct compact_cleaner *cl, const struct kw_batch *b, bool needed)
{
    if (!needed) {
        cl->changed = true;
        return 0;
    }
    if (b->record_count == 0 && kw_batch_codec(b) == KW_CODEC_NONE) /* earlier versions left it */
        return put(cl, b->data, b->size);
    struct kw_batch_builder builder;
    kw_batch_builder_init_like(&builder, b, -1);
    int r = put_built(cl, &builder);
    kw_batch_builder_release(&builder);
    return r;
}

typedef bool keeps_fn(const struct compact *c, const struct kw_batch *b,
                      const struct kw_record *record);

struct filter {
    const struct compact *compact;
    const struct kw_batch *batch;
    keeps_fn *keeps; /* NULL: all */
};

static bool filter_keeps(void *arg, const struct kw_record *record)
{
    const struct filter *f = arg;
    return f->keeps == NULL || f->keeps(f->compact, f->batch, record);
}

/* Rewrite the batch with the records that `keeps` accepts, and maybe a delete horizon. */
static int put_some(struct compact_cleaner *cl, const struct kw_batch *b, int64_t horizon_ms,
                    keeps_fn *keeps)
{
    const struct log_compact_config *config = &cl->compact->in->config;
    struct filter filter = {cl->compact, b, keeps};
    struct kb_block *block = NULL;
    struct kw_rewrite how = {
        .codec = kw_batch_codec(b),
        .level = kw_batch_codec(b) == config->codec ? config->compression_level : 0,
        .batch_bytes_max = config->batch_bytes_max,
        .set_horizon = horizon_ms >= 0,
        .delete_horizon_ms = horizon_ms,
        .keep = filter_keeps,
        .arg = &filter,
    };
    int r = kw_batch_rewrite(b, &how, &block);
    if (r == 0)
        r = put(cl, block->data, block->size);
    (void)kb_block_unref(block);
    cl->changed = true;
    return r;
}

static bool keeps_committed(const struct compact *c, const struct kw_batch *b,
                            const struct kw_record *record)
{
    if (record->offset >= c->map_end)
        return true;
    if (record->key.data == NULL)
        return false; /* refused at produce; here from a time before compaction: nothing names it */
    if (record->value.data == NULL && (may_purge(c, b) || KB_MUTANT("compaction-drops-tombstones")))
        return false;
    if (KB_MUTANT("compaction-drops-last"))
        return false;
    return !compact_is_superseded(c, record);
}

static bool keeps_aborted(const struct compact *c, const struct kw_batch *b,
                          const struct kw_record *record)
{
    (void)b;
    return record->offset >= c->map_end;
}

/* ---- batches ---- */

static void note_purged_abort(struct log_compact_result *r, int64_t offset)
{
    kb_array_reserve(r->purged_aborts, r->purged_aborts_count, r->purged_aborts_capacity);
    r->purged_aborts[r->purged_aborts_count++] = offset;
}

static int clean_control(struct compact_cleaner *cl, const struct kw_batch *b, bool ends_group)
{
    struct compact *c = cl->compact;
    struct log_producer_batch info;
    bool needed = ends_group || is_last_of_producer(c, b);
    if (b->record_count == 0)
        return put_empty(cl, b, needed);
    int r = log_producer_batch_parse(b->data, b->size, &info);
    if (r < 0)
        return r;
    if (info.marker == LOG_MARKER_NONE)
        return put(cl, b->data, b->size);
    /* While data of its transaction is there, the marker says whether it counts (KAFKA-8351). */
    struct compact_open *open = compact_open_find(&cl->open, b->producer_id);
    if (open != NULL && !KB_MUTANT("compaction-drops-markers")) {
        compact_open_remove(&cl->open, open);
        return put(cl, b->data, b->size);
    }
    if (needed && !ends_group && may_purge(c, b)) {
        r = precedes_last_abort(cl, b);
        if (r < 0)
            return r;
        needed = r == 0;
    }
    /* One whose header is needed stays whole, because aiokafka fails on an empty control batch. */
    if (may_purge(c, b) && !needed) {
        if (info.marker == LOG_MARKER_ABORT)
            note_purged_abort(c->result, kw_batch_last_offset(b));
        c->result->purged_below = kw_batch_last_offset(b) + 1;
        return put_empty(cl, b, false);
    }
    if (has_horizon(c, b))
        return put(cl, b->data, b->size);
    return put_some(cl, b, new_horizon(c), NULL);
}

struct judgement {
    int32_t kept;
    int32_t tombstones; /* among the kept ones below the map's end */
};

static int judge(struct compact_cleaner *cl, const struct kw_batch *b, keeps_fn *keeps,
                 struct judgement *ret)
{
    struct compact *c = cl->compact;
    struct judgement j = {0};
    struct kw_records *it = NULL;
    struct kw_record record;
    int r = kw_records_open(b, KW_BATCH_BYTES_MAX, &it);
    while (r == 0 && (r = kw_records_next_key(it, &record)) == 1) {
        r = 0;
        if (!keeps(c, b, &record))
            continue;
        j.kept++;
        j.tombstones += record.value.data == NULL && record.offset < c->map_end;
    }
    (void)kw_records_close(it);
    c->result->records_read += (uint64_t)b->record_count;
    c->result->records_kept += (uint64_t)j.kept;
    *ret = j;
    return r;
}

static int clean_data(struct compact_cleaner *cl, const struct kw_batch *b, bool needed)
{
    struct compact *c = cl->compact;
    struct judgement j;
    if (kw_batch_is(b, KW_BATCH_TRANSACTIONAL) &&
        compact_open_find(&cl->open, b->producer_id) == NULL)
        compact_open_add(&cl->open, b->producer_id, b->base_offset);
    if (b->record_count == 0)
        return put_empty(cl, b, needed);
    keeps_fn *keeps = compact_is_aborted(c, b) ? keeps_aborted : keeps_committed;
    int r = judge(cl, b, keeps, &j);
    if (r < 0)
        return r;
    if (j.kept < b->record_count && may_purge(c, b))
        c->result->purged_below = kw_batch_last_offset(b) + 1;
    if (j.kept == 0)
        return put_empty(cl, b, needed);
    bool horizon = j.tombstones != 0 && !has_horizon(c, b) && kw_batch_last_offset(b) < c->map_end;
    if (j.kept == b->record_count && !horizon)
        return put(cl, b->data, b->size);
    return put_some(cl, b, horizon ? new_horizon(c) : -1, keeps);
}

static int clean_batch(void *arg, const struct log_head *h, const uint8_t *data, uint64_t position)
{
    struct compact_cleaner *cl = arg;
    struct compact *c = cl->compact;
    struct kw_batch b;
    c->result->bytes_read += h->size;
    if (h->base_offset >= c->map_end)
        return put(cl, data, h->size);
    if (kw_batch_parse(data, h->size, &b) != KW_BATCH_WHOLE)
        return -KB_ECORRUPT;
    int r = compact_keys_enter(c, h);
    if (r < 0)
        return r;
    /* The last batch says where the segment ends, with or without records. */
    bool ends_group = cl->last_segment && position + h->size == cl->segment->size_bytes;
    return kw_batch_is(&b, KW_BATCH_CONTROL)
               ? clean_control(cl, &b, ends_group)
               : clean_data(cl, &b, ends_group || is_last_of_producer(c, &b));
}

/* ---- groups ---- */

static int write_synced(struct kb_fs *fs, const char *path, const struct kb_buf *bytes)
{
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, path, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &fd);
    if (r < 0)
        return r;
    if (bytes->size != 0)
        r = kb_fs_pwrite(fs, fd, bytes->data, bytes->size, 0);
    if (r == 0)
        r = kb_fs_sync(fs, fd);
    (void)kb_fs_close(fs, fd);
    return r;
}

static int write_indexes(struct compact_cleaner *cl)
{
    struct compact *c = cl->compact;
    struct kb_buf offsets = {0};
    struct kb_buf times = {0};
    int64_t base = cl->group->base_offset;
    char *offsets_path = compact_path(c->in->dir, base, ".index", ".cleaned");
    char *times_path = compact_path(c->in->dir, base, ".timeindex", ".cleaned");
    log_index_format(&cl->index, &offsets, &times);
    int r = write_synced(c->fs, offsets_path, &offsets);
    if (r == 0)
        r = write_synced(c->fs, times_path, &times);
    (void)kb_free(offsets_path);
    (void)kb_free(times_path);
    kb_buf_release(&offsets);
    kb_buf_release(&times);
    return compact_wrote(c, r);
}

static int clean_segments(struct compact_cleaner *cl)
{
    struct compact *c = cl->compact;
    struct log_compact_group *g = cl->group;
    int r = 0;
    for (size_t i = 0; i < g->count && r == 0; i++) {
        cl->segment = &c->in->segments[g->first + i];
        cl->last_segment = i + 1 == g->count;
        r = compact_scan(c, cl->segment, true, clean_batch, cl);
    }
    if (r == 0)
        r = flush(cl);
    g->new_bytes = cl->position;
    return r;
}

int compact_clean_group(struct compact_cleaner *cl, struct log_compact_group *g, bool *ret_changed)
{
    struct compact *c = cl->compact;
    char *path = compact_path(c->in->dir, g->base_offset, ".log", ".cleaned");
    cl->group = g;
    cl->position = 0;
    cl->pending.size = 0;
    cl->changed = g->count > 1;
    cl->spares_records = log_volume_admit(c->fs, &c->in->limits, KC_SPACE_RECORD,
                                          CLEAN_WRITE_BYTES) == 0;
    log_index_init(&cl->index, c->in->config.index_interval_bytes);
    int r = compact_wrote(
        c, kb_fs_open(c->fs, path, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &cl->fd));
    if (r < 0)
        goto out;
    r = clean_segments(cl);
    if (r == 0 && cl->changed)
        r = compact_wrote(c, kb_fs_sync(c->fs, cl->fd));
    cl->fd = kb_fs_close(c->fs, cl->fd);
    if (r == 0 && cl->changed)
        r = write_indexes(cl);
    if (r == 0 && !cl->changed)
        r = compact_wrote(c, kb_fs_unlink(c->fs, path));
    if (r == 0)
        *ret_changed = cl->changed;
out:
    log_index_release(&cl->index);
    (void)kb_free(path);
    return r;
}
