/* A consumer that catches up gets long ranges whose headers nobody needs to read. An index entry
 * near the end of the range says where a batch begins (LIMITS.md). */
#include "replication/log/ranges.h"
#include "replication/log/read_parts.h"

enum {
    BUSY_MS =
        1000, /* readers of other segments do not displace an index that was used this lately */
    IDLE_MS = 10000,
};

struct load {
    struct log_job j;
    char *dir;
    int64_t base_offset;
    uint64_t size_bytes;
    struct log_index index;
};

static int load_run(struct kb_job *job, struct kb_fs *fs)
{
    struct load *l = (struct load *)LOG_JOB_OF(job);
    return log_index_load(fs, l->dir, l->base_offset, l->size_bytes, &l->index);
}

/* After a failure the index stays empty, and reads walk. */
static void load_finish(struct log *log, struct log_job *j, int result)
{
    struct log_index *loaded = &((struct load *)j)->index;
    log->skip.loading = false;
    log->skip.index.offsets = loaded->offsets;
    log->skip.index.offset_count = loaded->offset_count;
    loaded->offsets = NULL;
}

static void load_release(struct log_work *work)
{
    log_index_release(&((struct load *)work)->index);
    (void)kb_free(((struct load *)work)->dir);
    (void)kb_free(work);
}

const struct log_index *log_skip_index(struct log *log, size_t segment)
{
    const struct log_segment *s = log->segments[segment];
    const uint64_t now_ms = kb_env_now_ms(log->env);
    if (s->may_have_empty || log_has_ranges(log))
        return NULL;
    if (segment + 1 == log->segment_count)
        return log->index_valid ? &log->index : NULL;
    if (log->skip.used_ms != 0 && log->skip.serial == s->serial) {
        log->skip.used_ms = now_ms;
        return &log->skip.index;
    }
    if (log->skip.loading ||
        (log->skip.used_ms != 0 && !log->skip.passed && now_ms < log->skip.used_ms + BUSY_MS) ||
        !log_is_open(log))
        return NULL;
    log_index_release(&log->skip.index);
    log->skip = (struct log_skip){.serial = s->serial, .used_ms = now_ms, .loading = true};
    struct load *l = kb_new(struct load);
    l->dir = kb_strdup(log->dir);
    l->base_offset = s->base_offset;
    l->size_bytes = s->size_bytes;
    log_job_background(log, &l->j, load_run, load_finish, load_release);
    return NULL;
}

void log_skip_expire(struct log *log)
{
    if (log->skip.used_ms == 0 || log->skip.loading ||
        kb_env_now_ms(log->env) < log->skip.used_ms + IDLE_MS)
        return;
    log_index_release(&log->skip.index);
    log->skip.used_ms = 0;
}

int log_heads_skip(struct heads *hs, const struct want *w, struct range *g)
{
    const struct log_index_entry *entries = hs->index->offsets;
    size_t low = 0; /* the entries below low begin within the limit, and end below the bound */
    for (size_t high = hs->index->offset_count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (entries[middle].position <= g->position + w->max_bytes &&
            hs->segment_base + entries[middle].relative_offset < w->bound)
            low = middle + 1;
        else
            high = middle;
    }
    /* After a gap, the entry's batch does not say where the one before it ends. */
    if (low == 0 || entries[low - 1].position <= g->position + g->size ||
        g->first_offset < hs->log->gaps_below)
        return 0;
    struct log_head h;
    int r = log_heads_at(hs, entries[low - 1].position, &h);
    if (r == 0 && h.last_offset == hs->segment_base + entries[low - 1].relative_offset &&
        h.base_offset >= g->next_offset) {
        g->size = entries[low - 1].position - g->position;
        g->next_offset = h.base_offset;
        hs->skipped_pages = true;
    }
    return r == -KB_ECORRUPT ? 0 : r; /* an index file may be corrupt */
}
