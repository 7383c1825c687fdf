/* Copies what a job needs to scan segments, because jobs share nothing with the loop. */
#include <stdlib.h>

#include "replication/log/ranges_impl.h"

void log_view_release(struct log_view *v)
{
    for (size_t i = 0; i < v->segment_count; i++)
        free(v->segments[i].path);
    free(v->segments);
    free(v->dir);
    log_epochs_release(&v->epochs);
    log_ranges_release(&v->ranges);
    *v = (struct log_view){0};
}

void log_view_take(const struct log *log, size_t first, size_t count, struct log_view *ret)
{
    KB_ASSERT(first + count <= log->segment_count);
    log_view_release(ret);
    *ret = (struct log_view){
        .dir = kb_strdup(log->dir),
        .segments = kb_new_array(struct log_segment_view, count),
        .segment_count = count,
        .gaps_below = log->gaps_below,
        .index_interval_bytes = log->config.index_interval_bytes,
        .generation = log->generation,
        .layout = log->layout,
    };
    log_epochs_copy(&ret->epochs, &log->epochs);
    log_ranges_copy(&ret->ranges, &log->corrupt.ranges);
    for (size_t i = first; i < first + count; i++) {
        const struct log_segment *s = log->segments[i];
        bool active = i + 1 == log->segment_count;
        ret->segments[i - first] = (struct log_segment_view){
            .path = kb_strdup(kb_file_path(s->file)),
            .base_offset = s->base_offset,
            .end_offset = active ? log->written : log->segments[i + 1]->base_offset,
            .size_bytes = s->size_bytes,
            .serial = s->serial,
        };
    }
}

bool log_view_is_current(const struct log *log, const struct log_view *v, size_t i,
                         size_t *ret_index)
{
    *ret_index = log_segment_find(log, v->segments[i].base_offset);
    return v->generation == log->generation &&
           log->segments[*ret_index]->serial == v->segments[i].serial;
}

void log_view_prepare(const struct log_view *v, size_t i, struct log_scan *s,
                      struct log_crossing *c)
{
    const struct log_segment_view *segment = &v->segments[i];
    *s = (struct log_scan){
        .segment_base = segment->base_offset,
        .limit = segment->size_bytes,
        .next_offset = segment->base_offset,
        .stop_offset = INT64_MAX,
        .epoch = -1,
        .check_crc = true,
        .gaps_below = v->gaps_below,
        .end_offset = segment->end_offset,
        .known = &v->epochs,
        .known_below = INT64_MAX,
        .fn = s->fn,
        .arg = s->arg,
    };
    *c = (struct log_crossing){
        .known = &v->ranges, .earlier = &v->ranges, .end_offset = segment->end_offset};
}

int log_view_scan(struct kb_fs *fs, const struct log_view *v, size_t i, struct log_scan *s,
                  struct log_crossing *c)
{
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, v->segments[i].path, KB_FS_READ, &fd);
    if (r == 0)
        r = log_scan_across(fs, fd, s, c);
    (void)kb_fs_close(fs, fd);
    return r;
}
