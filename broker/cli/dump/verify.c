/* Finds the logs in a directory, and checks each one's files against each other. */
#include "broker/cli/dump/verify.h"

#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "proto/base/scoped.h"
#include "replication/log/dir/dir_text.h"
#include "replication/log/format/metadata.h"
#include "replication/log/format/names.h"
#include "replication/log/format/offsets.h"
#include "replication/log/format/scan.h"

enum {
    DEPTH_MAX = 3, /* backup/node1/data/orders-0; it also ends a loop of symbolic links */
};

/* The entries of a directory, in the order of their names. */
struct listing {
    const char *path;
    struct dirent **entries;
    int count;
};

void cli_verify_problem(struct cli_verify *v, const char *path, const char *format, ...)
{
    struct cli_dump d = {.args = v->args, .path = path};
    va_list list;
    va_start(list, format);
    json_t *what = json_vsprintf(format, list);
    va_end(list);
    cli_dump_problem_with(&d, 0, what, NULL);
    v->problems++;
}

bool cli_verify_read(struct cli_verify *v, const char *directory, const char *name,
                     struct kb_buf *ret)
{
    char *path = kb_asprintf("%s/%s", directory, name);
    struct cli_dump d = {.args = v->args, .path = path};
    bool done = false;
    if (cli_dump_open(&d))
        done = cli_dump_read_all(&d, DIR_TEXT_BYTES_MAX, ret);
    else if (errno != ENOENT)
        cli_dump_problem(&d, 0, "the file cannot be opened: %s", strerror(errno));
    cli_dump_close(&d);
    v->problems += d.problems;
    (void)kb_free(path);
    return done;
}

static bool ends_with(const char *name, const char *suffix)
{
    size_t size = strlen(name);
    return size >= strlen(suffix) && strcmp(name + size - strlen(suffix), suffix) == 0;
}

static bool lists(const struct listing *l, const char *suffix)
{
    for (int i = 0; i < l->count; i++) {
        if (ends_with(l->entries[i]->d_name, suffix))
            return true;
    }
    return false;
}

/* The base offset of the first segment from entry `from` on; -1 if there is none. */
static int64_t next_segment(const struct listing *l, int from)
{
    int64_t base = -1;
    for (int i = from;
         i < l->count && !log_segment_name_parse(l->entries[i]->d_name, ".log", &base); i++)
        continue;
    return base;
}

static struct log_journal_reach reach_of(const struct cli_verify *v, const struct listing *l)
{
    struct log_journal_reach reach = log_journal_reach_of(cli_data_dir_spans_rolls(v->data));
    for (int i = 0; i < l->count; i++)
        log_journal_reach_note(&reach, l->entries[i]->d_name);
    return reach;
}

/* ---- one log ---- */

static int64_t load_gaps_below(struct cli_verify *v, const char *path)
{
    KB_SCOPED_BUF text = {0};
    struct log_metadata metadata = {.gaps_below = INT64_MAX};
    if (cli_verify_read(v, path, LOG_FILE_METADATA, &text) &&
        log_metadata_parse(kb_view_of(text.data, text.size), &metadata) < 0)
        cli_verify_problem(v, path, LOG_FILE_METADATA " is corrupt");
    return metadata.gaps_below;
}

/* The offset from which the log must have its segments, or INT64_MAX. */
static int64_t load_first_segment(struct cli_verify *v, const char *path)
{
    KB_SCOPED_BUF text = {0};
    struct log_offsets offsets = {.first_segment = INT64_MAX};
    /* A power loss may leave it incomplete. */
    if (cli_verify_read(v, path, LOG_FILE_OFFSETS, &text) &&
        log_offsets_parse(kb_view_of(text.data, text.size), &offsets) < 0 &&
        cli_data_dir_is_clean(v->data))
        cli_verify_problem(v, path, LOG_FILE_OFFSETS " is corrupt");
    return offsets.start > offsets.first_segment ? offsets.start : offsets.first_segment;
}

static void check_file(struct cli_verify *v, const char *directory, const char *name,
                       const struct cli_dump_context *context)
{
    char *path = kb_asprintf("%s/%s", directory, name);
    struct cli_dump d = {.args = v->args, .path = path, .context = context, .terse = true};
    if (cli_dump_file(&d) != CLI_OK)
        v->problems += d.problems > 0 ? d.problems : 1;
    v->files++;
    v->records += d.records;
    (void)kb_free(path);
}

static void check_files(struct cli_verify *v, const struct listing *l, const char *log,
                        const struct cli_dump_context *shared)
{
    /* While compaction swaps segments, their names do not bound each other. */
    bool swapping = lists(l, ".swap");
    bool clean = cli_data_dir_is_clean(v->data);
    const struct log_journal_reach reach = reach_of(v, l);
    int64_t journaled = cli_data_dir_journaled_segment(v, v->data, log, &reach);
    size_t count = 0;
    /* A segment that exists only in the journal has no file, so only the checksums of its entries
     * are checked. */
    if (journaled >= 0)
        (void)kb_free(cli_data_dir_patches(v, v->data, log, journaled, &count));
    for (int i = 0; i < l->count; i++) {
        const char *name = l->entries[i]->d_name;
        struct cli_dump_context c = *shared;
        struct cli_dump_patch *patches = NULL;
        int64_t base = -1;
        if (!log_segment_name_parse(name, ".log", &base)) {
            /* After a crash, a start rebuilds the newest indexes, and those of an unfinished roll.
             */
            bool stale = !clean &&
                         (log_segment_name_parse(name, ".index", &base) ||
                          log_segment_name_parse(name, ".timeindex", &base)) &&
                         (base == reach.newest || swapping ||
                          (base == reach.previous && reach.snapshot < reach.newest));
            if (cli_dump_knows(name) && !ends_with(name, ".log") && !stale)
                check_file(v, l->path, name, NULL);
            continue;
        }
        if (log_journal_reaches(&reach, base))
            c.patches = patches = cli_data_dir_patches(v, v->data, log, base, &c.patches_count);
        if (base == reach.newest && journaled >= 0) {
            c.end_offset = journaled;
        } else if (base == reach.newest) {
            c.open = !clean;
        } else if (swapping) {
            c.synced = 0;
        } else {
            c.end_offset = next_segment(l, i + 1);
        }
        check_file(v, l->path, name, &c);
        (void)kb_free(patches);
    }
}

/* `log` is the directory's name in v->data. */
static void check_log(struct cli_verify *v, const struct listing *l, const char *log)
{
    struct log_epochs epochs = {0};
    KB_SCOPED_BUF text = {0};
    struct cli_dump_context c = {
        .gaps_below = load_gaps_below(v, l->path), .end_offset = -1, .epochs = &epochs};
    /* During a truncation or reset, the checkpoints may describe the log as it was before. */
    bool truncating = lists(l, LOG_FILE_CUT_LIMIT);
    int64_t synced = truncating ? -1 : cli_data_dir_recovery_point(v->data, log);
    int64_t start = truncating ? -1 : cli_data_dir_log_start(v->data, log);
    int64_t first = next_segment(l, 0);
    c.synced = synced > 0 ? synced : 0;
    if (cli_verify_read(v, l->path, LOG_FILE_EPOCHS, &text))
        (void)log_epochs_parse(text.data, text.size, &epochs); /* check_files reports an error */
    if (first < 0 && synced > 0)
        cli_verify_problem(v, l->path, "all segments are missing");
    int64_t owed = load_first_segment(v, l->path);
    if (first > owed && first > start)
        cli_verify_problem(v, l->path,
                           "the segments for offsets %" PRId64 " to %" PRId64 " are missing", owed,
                           first - 1);
    /* The checkpoint may lag behind retention, even after a clean shutdown. */
    if (owed == INT64_MAX && start >= 0 && first > start && cli_data_dir_is_clean(v->data))
        cli_error("warning: \"%s\" has no segments for offsets %" PRId64 " to %" PRId64
                  ". Either retention has deleted them, or the copy lacks them",
                  l->path, start, first - 1);
    if (strcmp(log, "__cluster_metadata-0") == 0 && (first > 1 || start > 1) &&
        !lists(l, ".checkpoint"))
        cli_verify_problem(v, l->path, "the metadata snapshot is missing");
    check_files(v, l, log, &c);
    v->logs++;
    log_epochs_release(&epochs);
}

/* ---- directories ---- */

static void use_data_dir(struct cli_verify *v, const char *path)
{
    if (v->data != NULL && strcmp(cli_data_dir_path(v->data), path) == 0)
        return;
    (void)cli_data_dir_free(v->data);
    v->data = cli_data_dir_load(v, path);
}

/* A partition's directory may be a symbolic link, so its data directory is found by name. */
static void check_log_in_parent(struct cli_verify *v, const struct listing *l)
{
    bool relative = ends_with(l->path, ".") || ends_with(l->path, "./");
    char *real = relative ? realpath(l->path, NULL) : NULL;
    char *parent = kb_strdup(real != NULL ? real : l->path);
    char *name = kb_strdup(parent);
    use_data_dir(v, dirname(parent));
    check_log(v, l, basename(name));
    (void)kb_free(name);
    (void)kb_free(parent);
    free(real);
}

static int is_wanted(const struct dirent *e)
{
    return e->d_name[0] != '.' && strcmp(e->d_name, "lost+found") != 0 &&
           !dir_log_name_is_aside(e->d_name, "-delete");
}

static void check_tree(struct cli_verify *v, const char *path, int depth);

static void check_children(struct cli_verify *v, const struct listing *l, int depth)
{
    if (lists(l, "meta.properties") || lists(l, "kvorum.state")) {
        use_data_dir(v, l->path);
        cli_data_dir_check_complete(v, v->data);
    }
    for (int i = 0; i < l->count && depth < DEPTH_MAX; i++) {
        char *child = kb_asprintf("%s/%s", l->path, l->entries[i]->d_name);
        struct stat st;
        if (stat(child, &st) < 0)
            cli_verify_problem(v, child, "it cannot be opened: %s", strerror(errno));
        else if (S_ISDIR(st.st_mode))
            check_tree(v, child, depth + 1);
        (void)kb_free(child);
    }
}

static void check_tree(struct cli_verify *v, const char *path, int depth)
{
    struct listing l = {.path = path};
    l.count = scandir(path, &l.entries, is_wanted, alphasort);
    if (l.count < 0)
        cli_verify_problem(v, path, "the directory cannot be read: %s", strerror(errno));
    else if (next_segment(&l, 0) >= 0 || lists(&l, LOG_FILE_METADATA))
        check_log_in_parent(v, &l);
    else
        check_children(v, &l, depth);
    for (int i = 0; i < l.count; i++)
        free(l.entries[i]);
    free((void *)l.entries);
}

int cli_verify_directory(struct cli_verify *v, const char *path)
{
    uint64_t logs = v->logs, problems = v->problems;
    char *trimmed = kb_strdup(path);
    for (size_t end = strlen(trimmed); end > 1 && trimmed[end - 1] == '/'; end--)
        trimmed[end - 1] = '\0';
    check_tree(v, trimmed, 0);
    (void)kb_free(trimmed);
    if (v->problems > problems)
        return CLI_FAILED;
    if (v->logs > logs || ends_with(path, "lost+found"))
        return CLI_OK;
    cli_error("\"%s\" holds no log. Name a data directory or a partition's directory", path);
    return CLI_NOT_FOUND;
}

void cli_verify_finish(struct cli_verify *v)
{
    v->data = cli_data_dir_free(v->data);
    if (v->logs > 0) {
        struct cli_args all = *v->args;
        all.log.verify = false;
        struct cli_dump d = {.args = &all};
        cli_dump_emit(&d, json_pack("{s:s, s:I, s:I, s:I, s:I}", "type", "total", "logs",
                                    (json_int_t)v->logs, "files", (json_int_t)v->files, "records",
                                    (json_int_t)v->records, "problems", (json_int_t)v->problems));
    }
}
