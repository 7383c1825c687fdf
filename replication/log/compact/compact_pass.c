/* The steps of a compaction: first the keys, then one group of segments at a time. */
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/compact/compact_internal.h"

/* The temporary file space per record: for both sorts, and one more merge of each. */
enum { SPILL_BYTES_PER_RECORD = 64 };

struct log_compact_pass {
    struct compact compact;
    struct compact_cleaner *cleaner; /* NULL until the keys are read */
    size_t next;                     /* the first segment of the next group */
};

struct log_compact_pass *log_compact_pass_new(const struct log_compact_input *in,
                                              struct log_compact_result *result)
{
    struct log_compact_pass *pass = kb_new(struct log_compact_pass);
    *result = (struct log_compact_result){.first_dirty = in->first_dirty, .damaged_from = -1};
    pass->compact = (struct compact){.in = in, .result = result, .may_spill = true};
    return pass;
}

static void forget_keys(struct log_compact_pass *pass)
{
    compact_keys_release(&pass->compact);
    pass->compact.aborted = kb_free(pass->compact.aborted);
    if (pass->cleaner != NULL)
        pass->cleaner = compact_cleaner_free(pass->cleaner);
}

struct log_compact_pass *log_compact_pass_free(struct log_compact_pass *pass)
{
    if (pass != NULL)
        forget_keys(pass);
    return kb_free(pass);
}

/* ---- groups ---- */

static bool has_group(const struct log_compact_pass *pass)
{
    const struct compact *c = &pass->compact;
    return pass->cleaner != NULL && c->map_end > c->in->first_dirty &&
           pass->next < c->in->segment_count &&
           c->in->segments[pass->next].base_offset < c->map_end;
}

/* Chooses the next segments that are merged into one: as many as the segment size allows, and as
 * long as their offsets relative to the first base offset fit into an index entry. */
static struct log_compact_group next_group(const struct log_compact_pass *pass)
{
    const struct log_compact_input *in = pass->compact.in;
    struct log_compact_group g = {.first = pass->next,
                                  .count = 1,
                                  .base_offset = in->segments[pass->next].base_offset,
                                  .old_bytes = in->segments[pass->next].size_bytes,
                                  .max_timestamp = -1,
                                  .max_timestamp_offset = -1};
    for (size_t i = g.first + 1;
         i < in->segment_count && in->segments[i].base_offset < pass->compact.map_end &&
         g.old_bytes + in->segments[i].size_bytes <= in->config.segment_bytes &&
         compact_segment_end(in, i) - g.base_offset <= INT32_MAX;
         i++) {
        g.old_bytes += in->segments[i].size_bytes;
        g.count++;
    }
    return g;
}

uint64_t log_compact_next_bytes(const struct log_compact_pass *pass)
{
    return has_group(pass) ? next_group(pass).old_bytes : 0;
}

uint64_t log_compact_temporary_bytes(const struct log_compact_pass *pass)
{
    const struct log_compact_input *in = pass->compact.in;
    if (pass->cleaner != NULL)
        return pass->compact.result->bytes_spilled + log_compact_next_bytes(pass);
    uint64_t dirty = (uint64_t)(in->end_offset - in->first_dirty);
    uint64_t all = (uint64_t)(in->end_offset - in->segments[0].base_offset);
    if (dirty <= in->config.map_bytes / (2 * sizeof(struct compact_slot)))
        return 0;
    return (all < UINT32_MAX ? all : UINT32_MAX) * SPILL_BYTES_PER_RECORD;
}

bool log_compact_skip_to(struct log_compact_pass *pass, int64_t base_offset)
{
    const struct log_compact_input *in = pass->compact.in;
    for (; pass->next < in->segment_count && in->segments[pass->next].base_offset < base_offset;
         pass->next++) {
        pass->compact.skipped_below = compact_segment_end(in, pass->next);
        if (pass->cleaner == NULL || pass->compact.skipped_below > base_offset)
            return false;
    }
    return true;
}

/* ---- steps ---- */

static int read_keys(struct log_compact_pass *pass)
{
    struct compact *c = &pass->compact;
    c->map_end = c->in->end_offset;
    int r = compact_wrote(c, compact_clear_cleaned(c->fs, c->in->dir));
    if (r == 0)
        r = compact_keys_find(c);
    if (r < 0)
        return r;
    if (c->map_end > c->in->first_dirty)
        c->result->first_dirty = c->map_end;
    c->result->groups = kb_new_array(struct log_compact_group, c->in->segment_count);
    pass->cleaner = compact_cleaner_new(c);
    return LOG_COMPACT_MORE;
}

static int clean_group(struct log_compact_pass *pass, enum kc_space_class class)
{
    struct compact *c = &pass->compact;
    struct log_compact_group g = next_group(pass);
    bool changed = false;
    int r = class != KC_SPACE_CLEANUP
                ? log_volume_admit(c->fs, &c->in->limits, class, kc_rewrite_room(g.old_bytes))
                : 0;
    if (r < 0)
        return r == -KB_ENOSPC ? LOG_COMPACT_TIGHT : r;
    r = compact_clean_group(pass->cleaner, &g, &changed);
    if (r == 0 && changed)
        r = compact_wrote(c, kb_fs_sync_dir(c->fs, c->in->dir));
    if (r < 0)
        return r;
    pass->next += g.count;
    if (!changed)
        return LOG_COMPACT_MORE;
    c->result->groups[c->result->group_count++] = g;
    return LOG_COMPACT_SWAP;
}

/* Whether a pass that found no space for its temporary sort files can start again with only the
 * keys that fit into the map. That needs less space, and may free some. */
static bool can_restart_without_spill(const struct log_compact_pass *pass)
{
    const struct compact *c = &pass->compact;
    return c->spilled && !c->result->disk_failed && c->result->group_count == 0 &&
           c->skipped_below == 0;
}

static int restart_without_spill(struct log_compact_pass *pass)
{
    struct compact *c = &pass->compact;
    forget_keys(pass);
    if (c->result->disk_failed)
        return -KB_EIO;
    log_compact_result_release(c->result);
    *c->result = (struct log_compact_result){.first_dirty = c->in->first_dirty, .damaged_from = -1};
    *pass = (struct log_compact_pass){.compact = {.fs = c->fs, .in = c->in, .result = c->result}};
    return read_keys(pass);
}

int log_compact_step(struct kb_fs *fs, struct log_compact_pass *pass, enum kc_space_class class)
{
    struct compact *c = &pass->compact;
    int r = LOG_COMPACT_DONE;
    c->fs = fs;
    if (pass->cleaner == NULL)
        r = read_keys(pass);
    else if (has_group(pass))
        r = clean_group(pass, class);
    if (r == -KB_ENOSPC && can_restart_without_spill(pass))
        r = restart_without_spill(pass);
    if (r < 0 || r == LOG_COMPACT_DONE || c->result->disk_failed)
        compact_keys_release(c);
    if (r >= 0 && c->result->disk_failed)
        r = -KB_EIO;
    if (r < 0 && r != -KB_ECRASHED)
        (void)compact_wrote(c, compact_clear_cleaned(fs, c->in->dir));
    compact_keys_close(c);
    c->fs = NULL;
    return r;
}

int log_compact_cancel(struct kb_fs *fs, struct log_compact_pass *pass)
{
    struct compact *c = &pass->compact;
    const struct log_compact_result *result = c->result;
    int r = 0;
    c->fs = fs;
    compact_keys_release(c);
    c->fs = NULL;
    if (result->group_count > 0)
        r = log_compact_abandon(fs, c->in->dir,
                                result->groups[result->group_count - 1].base_offset);
    return compact_wrote(c, r);
}
