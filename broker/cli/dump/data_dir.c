/* The files of a data directory that say what its logs must contain. */
#include <stdlib.h>
#include <unistd.h>

#include "broker/cli/dump/verify.h"
#include "proto/base/scoped.h"
#include "replication/log/dir/dir_text.h"
#include "replication/log/format/names.h"
#include "replication/log/journal/entry.h"

struct cli_data_dir {
    char *path;
    bool clean;
    json_t *recovery_points; /* from directory names to offsets */
    json_t *log_starts;
    uint64_t journal_id;
    bool spans_rolls;
    struct kb_buf journal[LOG_JOURNAL_FILES_MAX];
    struct log_journal_entry *entries; /* by name, then position; they borrow from journal */
    size_t entries_count, entries_capacity;
};

static void report_corrupt(struct cli_verify *v, const struct cli_data_dir *d, const char *name,
                           const char *what)
{
    char *path = kb_asprintf("%s/%s", d->path, name);
    cli_verify_problem(v, path, "%s", what);
    (void)kb_free(path);
}

/* ---- checkpoints and identity ---- */

static void take_offset(void *arg, const char *topic, size_t topic_size, int32_t partition,
                        int64_t offset)
{
    char *name = kb_asprintf("%.*s-%d", (int)topic_size, topic, partition);
    (void)json_object_set_new(arg, name, json_integer(offset));
    (void)kb_free(name);
}

static json_t *load_checkpoint(struct cli_verify *v, const struct cli_data_dir *d, const char *name)
{
    json_t *offsets = json_object();
    KB_SCOPED_BUF text = {0};
    if (cli_verify_read(v, d->path, name, &text) &&
        dir_checkpoint_parse(kb_view_of(text.data, text.size), take_offset, offsets) < 0)
        report_corrupt(v, d, name, "the checkpoint is corrupt");
    return offsets;
}

static void check_identity(struct cli_verify *v, const struct cli_data_dir *d)
{
    struct kb_buf state_text = {0}, meta_text = {0};
    struct dir_state state;
    struct dir_meta meta;
    bool has_state = cli_verify_read(v, d->path, "kvorum.state", &state_text);
    bool has_meta = cli_verify_read(v, d->path, "meta.properties", &meta_text);
    if (has_state && dir_state_parse(kb_view_of(state_text.data, state_text.size), &state) < 0)
        report_corrupt(v, d, "kvorum.state", "the file is corrupt, or of a later release");
    else if (has_state && state.meta.node_id >= 0 &&
             (!has_meta || dir_meta_parse(kb_view_of(meta_text.data, meta_text.size), &meta) < 0 ||
              meta.node_id != state.meta.node_id ||
              !kb_uuid_equal(&meta.directory_id, &state.meta.directory_id)))
        report_corrupt(v, d, "meta.properties", "the file is missing or corrupt");
    kb_buf_release(&state_text);
    kb_buf_release(&meta_text);
}

/* ---- the journal ---- */

static int compare_names(struct kb_view a, struct kb_view b)
{
    return a.size != b.size ? (a.size > b.size) - (a.size < b.size)
                            : memcmp(a.data, b.data, a.size);
}

static int by_place(const void *a, const void *b)
{
    const struct log_journal_entry *x = a, *y = b;
    int r = compare_names(x->name, y->name);
    return r != 0 ? r : (x->position > y->position) - (x->position < y->position);
}

static void load_entries(struct cli_verify *v, struct cli_data_dir *d,
                         struct log_journal_point start)
{
    uint64_t end = start.sequence;
    for (size_t i = 0; i < LOG_JOURNAL_FILES_MAX; i++) {
        char name[32];
        struct log_journal_entry e;
        (void)snprintf(name, sizeof(name), LOG_JOURNAL_FILE ".%zu", i);
        if (!cli_verify_read(v, d->path, name, &d->journal[i]))
            continue;
        struct log_journal_reader reader = {kb_view_of(d->journal[i].data, d->journal[i].size),
                                            start, 0};
        while (log_journal_read(&reader, &e)) {
            kb_array_reserve(d->entries, d->entries_count, d->entries_capacity);
            d->entries[d->entries_count++] = e;
        }
        end = reader.next.sequence > end ? reader.next.sequence : end;
    }
    if (d->entries_count != end - start.sequence)
        report_corrupt(v, d, LOG_JOURNAL_FILE,
                       "journal entries are missing, so any log may lack its latest records");
    if (d->entries_count > 0)
        qsort(d->entries, d->entries_count, sizeof(d->entries[0]), by_place);
}

static void load_journal(struct cli_verify *v, struct cli_data_dir *d)
{
    struct log_journal_point start = {0};
    KB_SCOPED_BUF bytes = {0};
    bool exists = cli_verify_read(v, d->path, LOG_JOURNAL_FILE, &bytes);
    if (exists && log_journal_point_parse(kb_view_of(bytes.data, bytes.size), &start))
        load_entries(v, d, start);
    else if (exists)
        report_corrupt(v, d, LOG_JOURNAL_FILE,
                       "the file is corrupt, so any log may lack its latest records");
    d->journal_id = start.id;
    d->spans_rolls = bytes.size == LOG_JOURNAL_START_BYTES;
}

/* The log's entries below this sequence number are void. */
static uint64_t load_fence(struct cli_verify *v, const struct cli_data_dir *d, const char *log)
{
    struct log_journal_point fence = {0};
    KB_SCOPED_BUF bytes = {0};
    char *name = kb_asprintf("%s/" LOG_FILE_JOURNAL_FENCE, log);
    if (cli_verify_read(v, d->path, name, &bytes) &&
        !log_journal_point_parse(kb_view_of(bytes.data, bytes.size), &fence)) {
        report_corrupt(v, d, name,
                       "the file is corrupt, so the log's journal entries are unusable");
        fence = (struct log_journal_point){d->journal_id, UINT64_MAX};
    }
    (void)kb_free(name);
    return fence.id == d->journal_id ? fence.sequence : 0;
}

static size_t first_entry(const struct cli_data_dir *d, struct kb_view name)
{
    size_t low = 0, high = d->entries_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_names(d->entries[middle].name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The selection of journal entries must match that of replication/log/journal/replay.c. */
struct cli_dump_patch *cli_data_dir_patches(struct cli_verify *v, const struct cli_data_dir *d,
                                            const char *name, int64_t base_offset,
                                            size_t *ret_count)
{
    struct kb_view key = kb_view_of(name, strlen(name));
    struct cli_dump_patch *patches = NULL;
    size_t count = 0, capacity = 0, first = first_entry(d, key);
    uint64_t fence = 0;
    for (size_t i = first; i < d->entries_count && compare_names(d->entries[i].name, key) == 0;
         i++) {
        const struct log_journal_entry *e = &d->entries[i];
        if (i == first)
            fence = load_fence(v, d, name);
        if (e->point.sequence < fence || e->base_offset != base_offset)
            continue;
        if (!e->intact) {
            char *what = kb_asprintf("the journal's entry for position %u of %s/%020" PRId64
                                     ".log is corrupt",
                                     e->position, name, base_offset);
            report_corrupt(v, d, LOG_JOURNAL_FILE, what);
            (void)kb_free(what);
            continue;
        }
        kb_array_reserve(patches, count, capacity);
        patches[count++] = (struct cli_dump_patch){e->position, e->data};
    }
    *ret_count = count;
    return patches;
}

bool cli_data_dir_spans_rolls(const struct cli_data_dir *d)
{
    return d->spans_rolls;
}

int64_t cli_data_dir_journaled_segment(struct cli_verify *v, const struct cli_data_dir *d,
                                       const char *name, const struct log_journal_reach *reach)
{
    struct kb_view key = kb_view_str(name);
    for (size_t i = first_entry(d, key);
         i < d->entries_count && compare_names(d->entries[i].name, key) == 0; i++) {
        const struct log_journal_entry *e = &d->entries[i];
        if (e->position == 0 && e->base_offset > reach->newest &&
            log_journal_reaches(reach, e->base_offset) &&
            e->point.sequence >= load_fence(v, d, name))
            return e->base_offset;
    }
    return -1;
}

/* ---- the directory ---- */

static bool has_entry(const struct cli_data_dir *d, const char *name)
{
    char *path = kb_asprintf("%s/%s", d->path, name);
    bool found = access(path, F_OK) == 0;
    (void)kb_free(path);
    return found;
}

struct cli_data_dir *cli_data_dir_load(struct cli_verify *v, const char *path)
{
    struct cli_data_dir *d = kb_new(struct cli_data_dir);
    d->path = kb_strdup(path);
    d->clean = has_entry(d, ".kafka_cleanshutdown");
    d->recovery_points = load_checkpoint(v, d, "recovery-point-offset-checkpoint");
    d->log_starts = load_checkpoint(v, d, "log-start-offset-checkpoint");
    json_decref(load_checkpoint(v, d, "replication-offset-checkpoint"));
    json_decref(load_checkpoint(v, d, "cleaner-offset-checkpoint"));
    json_decref(load_checkpoint(v, d, "kvorum.purged-offset-checkpoint"));
    check_identity(v, d);
    load_journal(v, d);
    return d;
}

struct cli_data_dir *cli_data_dir_free(struct cli_data_dir *d)
{
    if (d == NULL)
        return NULL;
    for (size_t i = 0; i < LOG_JOURNAL_FILES_MAX; i++)
        kb_buf_release(&d->journal[i]);
    json_decref(d->recovery_points);
    json_decref(d->log_starts);
    (void)kb_free(d->entries);
    (void)kb_free(d->path);
    return kb_free(d);
}

const char *cli_data_dir_path(const struct cli_data_dir *d)
{
    return d->path;
}

bool cli_data_dir_is_clean(const struct cli_data_dir *d)
{
    return d->clean;
}

static int64_t offset_in(const json_t *checkpoint, const char *name)
{
    const json_t *offset = json_object_get(checkpoint, name);
    return offset != NULL ? json_integer_value(offset) : -1;
}

int64_t cli_data_dir_recovery_point(const struct cli_data_dir *d, const char *name)
{
    return offset_in(d->recovery_points, name);
}

int64_t cli_data_dir_log_start(const struct cli_data_dir *d, const char *name)
{
    return offset_in(d->log_starts, name);
}

/* After a crash, the checkpoint may still list a log that was just deleted. */
void cli_data_dir_check_complete(struct cli_verify *v, const struct cli_data_dir *d)
{
    const char *name = NULL;
    const json_t *offset = NULL;
    if (!d->clean)
        return;
    json_object_foreach(d->recovery_points, name, offset)
    {
        if (!has_entry(d, name))
            report_corrupt(v, d, name, "the partition's directory is missing");
    }
}
