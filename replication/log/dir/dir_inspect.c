/* The read-only part of a start: whose directory is this, which logs does it hold, and can this
 * build read them? A refusal here leaves every byte as it was. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"
#include "replication/log/dir/dir_version.h"
#include "replication/log/dir/origin.h"
#include "replication/log/format/epochs.h"
#include "replication/log/format/names.h"

static bool starts_with(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool ends_with(const char *name, const char *suffix)
{
    size_t a = strlen(name);
    size_t b = strlen(suffix);
    return a > b && strcmp(name + a - b, suffix) == 0;
}

/* A new string that is safe on a terminal and between quotes in a log line. */
static char *printable(const char *name)
{
    char *text = kb_strdup(name);
    for (char *c = text; *c != '\0'; c++)
        if (*c < ' ' || *c > '~' || *c == '"')
            *c = '?';
    return text;
}

/* ---- the owner ---- */

/* Segments and checkpoints are the data of a broker. Other files, such as a script's notes, are
 * never read or removed. */
static bool is_log_file(const char *name)
{
    return strspn(name, "0123456789") == strlen("00000000000000000000") ||
           ends_with(name, "-checkpoint") || ends_with(name, ".checkpoint");
}

/* What file systems, storage appliances and operators put on a volume that holds no data yet. */
static bool is_neutral(const char *name, enum kb_fs_type type)
{
    static const char *const names[] = {"lost+found",   "System Volume Information",
                                        "$RECYCLE.BIN", "@eaDir",
                                        "#recycle",     "#snapshot",
                                        "~snapshot"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    if (name[0] == '.')
        return true;
    return type == KB_FS_FILE && (starts_with(name, "kvorum") || !is_log_file(name));
}

static int reject_entry(void *arg, const char *name, enum kb_fs_type type)
{
    return -KB_EEXIST;
}

/* Docker copies an image's empty mount points into a new volume: one that is mounted on
 * /var/lib/kafka starts with an empty "data" in it. */
static bool is_mount_placeholder(struct kb_fs *fs, const char *parent, const char *name)
{
    if (strcmp(name, "data") != 0 && strcmp(name, "kafka-logs") != 0 &&
        strcmp(name, "kraft-combined-logs") != 0)
        return false;
    char *path = dir_join(parent, name);
    bool empty = kb_fs_list(fs, path, reject_entry, NULL) == 0;
    (void)kb_free(path);
    return empty;
}

/* An operator has moved it to a new disk (rule 9.16). */
static bool is_moved_metadata_log(struct kb_fs *fs, const char *parent, const char *name)
{
    struct log_origin origin = {0};
    if (strcmp(name, "__cluster_metadata-0") != 0)
        return false;
    char *path = dir_join(parent, name);
    (void)log_origin_load(fs, path, &origin);
    (void)kb_free(path);
    return !kb_uuid_is_zero(&origin.directory_id);
}

struct owner {
    struct kb_fs *fs;
    const char *path;
    bool kvorum, kafka;
    char *foreign; /* the first entry that is not neutral */
};

static int owner_entry(void *arg, const char *name, enum kb_fs_type type)
{
    struct owner *o = arg;
    /* Not kvorum.reserve: the first release left one in the Kafka directories it was started on. */
    if (strcmp(name, DIR_FILE_STATE) == 0 || strcmp(name, LOG_DIR_FILE_FOUNDING) == 0)
        o->kvorum = true;
    else if (strcmp(name, DIR_FILE_META) == 0 || strcmp(name, DIR_FILE_MARKER) == 0 ||
             strcmp(name, dir_mark_file(LOG_DIR_DURABLE)) == 0)
        o->kafka = true;
    else if (o->foreign == NULL && !is_neutral(name, type) &&
             !is_mount_placeholder(o->fs, o->path, name) &&
             !is_moved_metadata_log(o->fs, o->path, name))
        o->foreign = printable(name);
    return 0;
}

/* For a directory that lost kvorum.state. Kafka's meta.properties always has a date in it. */
static bool meta_is_ours(struct dir_start *s, struct kb_fs *fs)
{
    struct kb_buf text = {0};
    struct kb_buf ours = {0};
    struct dir_meta meta;
    bool same = dir_start_read(s, fs, DIR_FILE_META, DIR_SMALL_FILE_MAX, &text) == 0 &&
                dir_meta_parse(kb_view_of(text.data, text.size), &meta) == 0;
    if (same) {
        dir_meta_format(&meta, &ours);
        /* The last line, DIR_META_KAFKA_VERSION, is optional. */
        if (meta.version > LOG_DIR_V1 && text.size < ours.size)
            ours.size -= strlen(DIR_META_KAFKA_VERSION);
        same = kb_view_equal(kb_view_of(text.data, text.size), kb_view_of(ours.data, ours.size));
    }
    kb_buf_release(&text);
    kb_buf_release(&ours);
    return same;
}

int dir_inspect_owner(struct dir_start *s, struct kb_fs *fs)
{
    struct owner o = {.fs = fs, .path = s->path};
    int r = kb_fs_list(fs, s->path, owner_entry, &o);
    if (r == -KB_ENOENT || o.kvorum || (o.kafka && meta_is_ours(s, fs))) {
        r = 0;
    } else if (r < 0) {
        r = dir_start_fail(s, r, "the data directory cannot be listed");
    } else if (o.kafka) {
        s->reason = kb_asprintf(
            "%s is a data directory of Apache Kafka: it has Kafka's meta.properties or checkpoints "
            "and no kvorum.state. Kvorum cannot use it and has changed nothing. Set log.dirs to an "
            "empty directory (it needs no formatting), and copy topics over with a client.",
            s->path);
        r = -KB_EEXIST;
    } else if (o.foreign != NULL) {
        s->reason = kb_asprintf(
            "%s is not a Kvorum data directory and is not empty: it contains \"%s\". Nothing was "
            "changed. Set log.dirs to an empty directory or to a new subdirectory.",
            s->path, o.foreign);
        r = -KB_EEXIST;
    }
    (void)kb_free(o.foreign);
    return r;
}

/* ---- format versions ---- */

static int read_version(struct kb_fs *fs, const char *path, const struct dir_format *f)
{
    uint8_t head[DIR_VERSION_HEAD_BYTES];
    struct kb_fd *fd = NULL;
    if (kb_fs_open(fs, path, KB_FS_READ, &fd) < 0)
        return -1;
    int64_t size = kb_fs_pread(fs, fd, head, sizeof(head), 0);
    (void)kb_fs_close(fs, fd);
    return size < 0 ? -1 : dir_format_version(f, kb_view_of(head, (size_t)size));
}

static bool is_bit_flip(const struct dir_start *s, struct kb_fs *fs, const char *path,
                        const struct dir_format *f, int version)
{
    /* meta.properties has no checksum. It is compared with the copy in kvorum.state, whose version
     * rises together with its own. */
    if (strcmp(f->name, DIR_FILE_META) == 0)
        return s->state.meta.node_id >= 0 &&
               dir_format_is_one_bit_off(f, version, (int)s->state.meta.version);
    struct kb_buf bytes = {0};
    bool flipped = kb_fs_read_all(fs, path, DIR_TEXT_BYTES_MAX, &bytes) == 0 &&
                   !dir_format_is_newer(f, kb_view_of(bytes.data, bytes.size));
    kb_buf_release(&bytes);
    return flipped;
}

struct walk {
    struct dir_start *start;
    struct kb_fs *fs;
    const char *path;
    size_t ours, foreign; /* entries of a partition's directory */
};

/* A file that cannot be read passes: the code that needs it reports the error. */
static int check_version(const struct walk *w, const char *name)
{
    const struct dir_format *f = dir_format_find(name);
    if (f == NULL)
        return 0;
    char *path = dir_join(w->path, name);
    int version = read_version(w->fs, path, f);
    bool newer = version > f->version && !is_bit_flip(w->start, w->fs, path, f, version);
    if (newer)
        w->start->reason =
            kb_asprintf("%s has format version %d, but this build reads only version %d. Nothing "
                        "was changed. Start the newer Kvorum release that wrote it. If none ever "
                        "ran here, the file is corrupt: set its version back to %d.",
                        path, version, f->version, f->version);
    (void)kb_free(path);
    return newer ? -KB_EUNSUPPORTED : 0;
}

/* ---- the logs ---- */

static int foreign_directory(struct dir_start *s, const char *name)
{
    char *text = printable(name);
    /* The first release erases every such directory, so it would not survive a rollback. */
    bool reserved = ends_with(name, DIR_SUFFIX_DELETE);
    if (reserved)
        s->reason = kb_asprintf(
            "%s/%s was not created by Kvorum, but names that end in -delete are reserved for "
            "deleted partitions. Nothing was changed. Rename it, or move it out of log.dirs.",
            s->path, text);
    else
        kb_log_warn("dir", "event=foreign_directory dir=\"%s/%s\" action=ignored", s->path, text);
    (void)kb_free(text);
    return reserved ? -KB_EEXIST : 0;
}

static int log_entry(void *arg, const char *name, enum kb_fs_type type)
{
    struct walk *w = arg;
    if (type != KB_FS_FILE || !log_file_is_ours(name)) {
        w->foreign++;
        return 0;
    }
    w->ours++;
    return check_version(w, name);
}

static int inspect_log(struct dir_start *s, struct kb_fs *fs, const char *name, size_t topic_size,
                       int32_t partition)
{
    char *path = dir_join(s->path, name);
    struct walk w = {.start = s, .fs = fs, .path = path};
    int r = kb_fs_list(fs, path, log_entry, &w);
    (void)kb_free(path);
    if (r < 0)
        return r;
    if (w.ours == 0 && w.foreign > 0) /* "backup-2024" only looks like a partition */
        return foreign_directory(s, name);
    kb_array_reserve(s->logs, s->log_count, s->log_capacity);
    struct dir_start_log *log = &s->logs[s->log_count++];
    *log = (struct dir_start_log){.topic = kb_strndup(name, topic_size), .partition = partition};
    path = dir_join(s->path, name);
    r = dir_identify_log(s, fs, path, log);
    (void)kb_free(path);
    return r;
}

static void add_leftover(struct dir_start *s, const char *name)
{
    kb_array_reserve(s->leftovers, s->leftover_count, s->leftover_capacity);
    s->leftovers[s->leftover_count++] = kb_strdup(name);
}

/* -1 if it is unknown. */
static int32_t read_last_epoch(struct kb_fs *fs, const char *dir)
{
    struct kb_buf text = {0};
    struct log_epochs epochs = {0};
    char *path = dir_join(dir, LOG_FILE_EPOCHS);
    bool intact = kb_fs_read_all(fs, path, DIR_TEXT_BYTES_MAX, &text) == 0 &&
                  log_epochs_parse(text.data, text.size, &epochs) == 0;
    int32_t last = intact ? log_epochs_last(&epochs) : -1;
    log_epochs_release(&epochs);
    kb_buf_release(&text);
    (void)kb_free(path);
    return last;
}

static int note_fragment(void *arg, const char *name, enum kb_fs_type type)
{
    bool *ret = arg;
    *ret = (*ret || ends_with(name, ".log")) && strcmp(name, LOG_FILE_SET_ASIDE) != 0;
    return 0;
}

/* Listings and erasures both come to set-aside after the segments. So segments without it are no
 * remains of an erasure: someone has moved them here. */
static bool is_fragment(struct kb_fs *fs, const char *path)
{
    bool found = false;
    return kb_fs_list(fs, path, note_fragment, &found) == 0 && found;
}

/* Without partition.metadata and log-offsets it may be partly erased. */
static int inspect_trash(struct dir_start *s, struct kb_fs *fs, const char *name)
{
    struct kb_fs_stat st;
    char *path = dir_join(s->path, name);
    char *file = dir_join(path, LOG_FILE_METADATA);
    int r = kb_fs_stat(fs, file, &st);
    struct log_offsets copy;
    if (r == 0 && st.type == KB_FS_NONE && log_offsets_load(fs, path, &copy) == -KB_ENOENT) {
        if (is_fragment(fs, path))
            r = foreign_directory(s, name);
        else
            add_leftover(s, name);
    } else if (r == 0) {
        kb_array_reserve(s->trash, s->trash_count, s->trash_capacity);
        s->trash[s->trash_count++] = (struct dir_start_trash){
            kb_strdup(name), dir_log_bytes(fs, path), read_last_epoch(fs, path)};
    }
    (void)kb_free(file);
    (void)kb_free(path);
    return r;
}

static int root_entry(void *arg, const char *name, enum kb_fs_type type)
{
    const struct walk *w = arg;
    struct dir_start *s = w->start;
    size_t topic_size = 0;
    int32_t partition = -1;
    struct kb_uuid topic_id;
    s->has_journal = s->has_journal || starts_with(name, LOG_JOURNAL_FILE);
    if (type != KB_FS_DIR)
        return check_version(w, name);
    if (dir_log_name_parse(name, &topic_size, &partition))
        return inspect_log(s, w->fs, name, topic_size, partition);
    if (dir_trash_name_parse(name, &topic_id, &partition))
        return inspect_trash(s, w->fs, name);
    if (dir_log_name_is_aside(name, DIR_SUFFIX_DELETE)) {
        add_leftover(s, name);
    } else if (dir_log_name_is_aside(name, DIR_SUFFIX_STRAY)) {
        kb_array_reserve(s->strays, s->stray_count, s->stray_capacity);
        s->strays[s->stray_count++] = dir_join(s->path, name);
    } else if (!is_neutral(name, type) && !is_mount_placeholder(w->fs, s->path, name)) {
        return foreign_directory(s, name);
    }
    return 0;
}

static int compare_logs(const void *a, const void *b)
{
    const struct dir_start_log *x = a;
    const struct dir_start_log *y = b;
    int order = memcmp(x->topic_id.bytes, y->topic_id.bytes, sizeof(x->topic_id.bytes));
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

/* Logs are found by topic id, so the broker could serve, trim or delete an operator's copy.
 * Only the metadata log is found by name. */
static int refuse_copies(struct dir_start *s)
{
    static const struct kb_uuid metadata = {.bytes = {[15] = 1}};
    int r = 0;
    if (s->log_count < 2)
        return 0;
    struct dir_start_log *sorted = kb_memdup(s->logs, s->log_count * sizeof(*sorted));
    qsort(sorted, s->log_count, sizeof(*sorted), compare_logs);
    for (size_t i = 1; i < s->log_count && r == 0; i++) {
        const struct dir_start_log *a = &sorted[i - 1];
        const struct dir_start_log *b = &sorted[i];
        if (compare_logs(a, b) != 0 || kb_uuid_is_zero(&a->topic_id) ||
            kb_uuid_equal(&a->topic_id, &metadata))
            continue;
        s->reason = kb_asprintf("%s: %s-%d and %s-%d hold the same partition. Nothing was changed. "
                                "Move the copy out of log.dirs.",
                                s->path, a->topic, a->partition, b->topic, b->partition);
        r = -KB_EEXIST;
    }
    (void)kb_free(sorted);
    return r;
}

int dir_inspect_contents(struct dir_start *s, struct kb_fs *fs)
{
    struct walk w = {.start = s, .fs = fs, .path = s->path};
    int r = kb_fs_list(fs, s->path, root_entry, &w);
    return r < 0 ? dir_start_fail(s, r, "the data directory cannot be listed") : refuse_copies(s);
}
