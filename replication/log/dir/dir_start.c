#include <string.h>

#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"
#include "replication/log/dir/dir_internal.h"
#include "replication/log/dir/dir_state.h"
#include "replication/log/dir/offline.h"
#include "replication/log/format/names.h"
#include "replication/log/format/text.h"
#include "replication/log/journal/check.h"
#include "replication/log/journal/replay.h"

/* The start of a data directory, as one job. Each step leaves a state from which the next start
 * goes on, so a crash anywhere between is harmless. */

const char *dir_mark_file(enum log_dir_mark mark)
{
    static const char *const names[LOG_DIR_MARK_COUNT_] = {
        [LOG_DIR_HIGH_WATERMARK] = "replication-offset-checkpoint",
        [LOG_DIR_DURABLE] = "recovery-point-offset-checkpoint",
        [LOG_DIR_START] = "log-start-offset-checkpoint",
        [LOG_DIR_CLEANER] = "cleaner-offset-checkpoint",
        [LOG_DIR_PURGED] = "kvorum.purged-offset-checkpoint",
    };
    return names[mark];
}

char *dir_join(const char *dir, const char *name)
{
    return kb_asprintf("%s/%s", dir, name);
}

int dir_start_read(struct dir_start *s, struct kb_fs *fs, const char *name, size_t size_max,
                   struct kb_buf *ret)
{
    char *path = dir_join(s->path, name);
    int r = kb_fs_read_all(fs, path, size_max, ret);
    (void)kb_free(path);
    return r;
}

int dir_start_fail(struct dir_start *s, int error, const char *what)
{
    if (s->reason == NULL)
        s->reason = kb_asprintf("%s: %s (%s)", s->path, what, kb_err_text(error));
    return error;
}

/* For a step that syncs a directory. */
static int fail_sync(struct dir_start *s, int error, const char *what)
{
    if (error == -KB_EUNSUPPORTED)
        what = "the file system cannot sync a directory (fsync), so new files would not survive a "
               "power loss; put log.dirs on a local file system such as ext4 or XFS";
    return dir_start_fail(s, error, what);
}

/* ---- steps ---- */

static int lock(struct dir_start *s, struct kb_fs *fs)
{
    int r = kb_fs_mkdirs(fs, s->path);
    if (r < 0)
        return fail_sync(s, r, "the data directory cannot be created");
    char *path = dir_join(s->path, DIR_FILE_LOCK);
    r = kb_fs_lock(fs, path);
    (void)kb_free(path);
    if (r == -KB_EBUSY)
        return dir_start_fail(s, r, "another broker uses this data directory");
    return r < 0 ? dir_start_fail(s, r, "the data directory cannot be locked") : 0;
}

/* Looks for the lock file by another spelling, which needs no space and changes nothing. */
static int probe_case(struct dir_start *s, struct kb_fs *fs)
{
    struct kb_fs_stat st;
    char *path = dir_join(s->path, ".LOCK");
    int r = kb_fs_stat(fs, path, &st);
    (void)kb_free(path);
    if (r < 0)
        return dir_start_fail(s, r, "the data directory cannot be read");
    s->ignores_case = st.type != KB_FS_NONE;
    if (s->ignores_case)
        kb_log_info("dir", "event=volume_ignores_case dir=%s", KB_QUOTE(s->path));
    return 0;
}

/* Rule 8.5: whatever happens from here on, this life is not clean until it says so itself. */
static int take_marker(struct dir_start *s, struct kb_fs *fs)
{
    struct kb_buf text = {0};
    s->clean_broker_epoch = -1;
    int r = dir_start_read(s, fs, DIR_FILE_MARKER, DIR_SMALL_FILE_MAX, &text);
    if (r == -KB_ENOENT)
        return 0;
    if (r < 0)
        return dir_start_fail(s, r, "the clean shutdown marker cannot be read");
    int parsed = dir_marker_parse(kb_view_of(text.data, text.size), &s->clean_broker_epoch);
    kb_buf_release(&text);
    char *path = dir_join(s->path, DIR_FILE_MARKER);
    r = kb_fs_unlink(fs, path);
    (void)kb_free(path);
    if (r == 0)
        r = kb_fs_sync_dir(fs, s->path);
    if (r < 0)
        return fail_sync(s, r, "the clean shutdown marker cannot be removed");
    /* A corrupt marker proves nothing, nor does an earlier incarnation's. One that was stopped
     * before it registered has epoch 0. */
    bool outdated = s->clean_broker_epoch > 0 && s->clean_broker_epoch < s->state.broker_epoch &&
                    !KB_MUTANT("clean-marker-epoch-ignored");
    s->clean = parsed == 0 && !outdated;
    if (!s->clean)
        kb_log_warn("dir", "event=clean_marker_ignored file=%s/" DIR_FILE_MARKER, s->path);
    return 0;
}

/* Rule 8.1 for names: what a life that was killed made or renamed here is seen by this one, which
 * builds on it, and was perhaps never synced: a power cut would take it away again. The directory's
 * own name likewise. */
static int sync_names(struct dir_start *s, struct kb_fs *fs)
{
    int r = 0;
    if (s->clean) /* take_marker has */
        return 0;
    char *parent = kb_strdup(s->path);
    char *slash = strrchr(parent, '/');
    if (slash != NULL)
        slash[slash == parent] = '\0';
    r = kb_fs_sync_dir(fs, s->path);
    if (r == 0) {
        r = kb_fs_sync_dir(fs, slash != NULL ? parent : ".");
        if (r == -KB_EUNSUPPORTED) /* another file system, on which the data directory is mounted */
            r = 0;
    }
    if (r == -KB_EPERM) /* a parent this user may not read was not written by it either */
        r = 0;
    (void)kb_free(parent);
    return r < 0 ? fail_sync(s, r, "the data directory cannot be synced") : 0;
}

static int replace_text(struct dir_start *s, struct kb_fs *fs, const char *name,
                        struct kb_buf *text)
{
    char *path = dir_join(s->path, name);
    int r = kb_fs_replace(fs, path, text->data, text->size);
    kb_buf_release(text);
    (void)kb_free(path);
    return r;
}

/* meta.properties comes last: with it, a missing kvorum.state is damage. */
static int format(struct dir_start *s, struct kb_fs *fs)
{
    struct kb_buf text = {0};
    s->fresh = true;
    s->meta = (struct dir_meta){
        .directory_id = s->new_directory_id, .node_id = s->node_id, .version = LOG_DIR_V1};
    s->state = (struct dir_state){.broker_epoch = -1, .meta = s->meta};
    dir_state_format(&s->state, &text);
    int r = replace_text(s, fs, DIR_FILE_STATE, &text);
    if (r == 0) {
        text = (struct kb_buf){0};
        dir_meta_format(&s->meta, &text);
        r = replace_text(s, fs, DIR_FILE_META, &text);
    }
    return r < 0 ? fail_sync(s, r, "the data directory cannot be formatted") : 0;
}

/* meta.properties has no checksum; kvorum.state has, and a copy of it. Row 42: what contradicts the
 * copy is damage, and the copy tells what it was. */
static int repair_meta(struct dir_start *s, struct kb_fs *fs)
{
    struct kb_buf text = {0};
    s->meta = s->state.meta;
    dir_meta_format(&s->meta, &text);
    int r = replace_text(s, fs, DIR_FILE_META, &text);
    return r < 0 ? dir_start_fail(s, r, "meta.properties cannot be repaired") : 0;
}

/* The copy in kvorum.state is written first. So a cluster id or a version that only the copy has is
 * an interrupted write, and not a contradiction. */
static bool meta_contradicts(const struct dir_meta *m, const struct dir_meta *copy)
{
    if (KB_MUTANT("meta-copy-ignored"))
        return false;
    return m->node_id != copy->node_id || !kb_uuid_equal(&m->directory_id, &copy->directory_id) ||
           m->version > copy->version ||
           (copy->cluster_id[0] != '\0' && strcmp(m->cluster_id, copy->cluster_id) != 0);
}

/* No damage: a crash came between the two writes of log_dir_set_cluster_id. */
static bool lacks_only_cluster_id(const struct dir_meta *m, const struct dir_meta *copy)
{
    struct dir_meta completed = *m;
    memcpy(completed.cluster_id, copy->cluster_id, sizeof(completed.cluster_id));
    return m->cluster_id[0] == '\0' && !meta_contradicts(&completed, copy);
}

static int check_meta(struct dir_start *s)
{
    if (s->meta.node_id != s->node_id) {
        s->reason = kb_asprintf("%s belongs to node %d, but node.id is %d. Refusing to start so "
                                "that no data is mixed. Use that id, or this node's own data "
                                "directory.",
                                s->path, s->meta.node_id, s->node_id);
        return -KB_EFOREIGN;
    }
    if (s->meta.cluster_id[0] != '\0' && s->cluster_id != NULL && s->cluster_id[0] != '\0' &&
        strcmp(s->meta.cluster_id, s->cluster_id) != 0) {
        s->reason = kb_asprintf("%s belongs to cluster %s, but cluster.id (CLUSTER_ID) is %s. "
                                "Refusing to start so that no data is mixed. Use the old id, or an "
                                "empty data directory.",
                                s->path, s->meta.cluster_id, s->cluster_id);
        return -KB_EFOREIGN;
    }
    return 0;
}

/* Rule 11.1: the directory id is made and synced before anybody hears of it. */
static int load_meta(struct dir_start *s, struct kb_fs *fs)
{
    bool copy = s->state.meta.node_id >= 0;
    int r = dir_meta_load(fs, s->path, &s->meta);
    if (r == -KB_ENOENT && s->log_count == 0)
        return format(s, fs);
    /* dir_inspect_contents has refused a newer version, so any other one is corruption. */
    if (copy && (r == -KB_ENOENT || r == -KB_ECORRUPT || r == -KB_ETOOBIG ||
                 r == -KB_EUNSUPPORTED || (r == 0 && meta_contradicts(&s->meta, &s->state.meta)))) {
        s->repaired = r < 0 || !lacks_only_cluster_id(&s->meta, &s->state.meta);
        r = repair_meta(s, fs);
    }
    if (s->reason != NULL)
        return r;
    if (r == -KB_ENOENT)
        return dir_start_fail(s, -KB_ECORRUPT,
                              "there are logs but no meta.properties: restore that file, or move "
                              "the directory aside to copy the replicas from other brokers");
    if (r == -KB_EUNSUPPORTED)
        return dir_start_fail(s, r, "meta.properties has a version other than 1 to 3");
    if (r == -KB_ECORRUPT)
        return dir_start_fail(s, r, "meta.properties is corrupt");
    return r < 0 ? dir_start_fail(s, r, "meta.properties cannot be read") : check_meta(s);
}

static int load_state(struct dir_start *s, struct kb_fs *fs, struct dir_state_found *ret)
{
    int r = dir_state_load(fs, s->path, ret);
    if (r < 0)
        return dir_start_fail(s, r, "kvorum.state cannot be read");
    s->state = ret->state;
    return 0;
}

/* Only the operator knows what else was put back. */
static int check_state(struct dir_start *s, const struct dir_state_found *f)
{
    if (f->lost || f->copy_corrupt)
        kb_log_error("dir", "event=state_corrupt file=%s/%s", s->path,
                     f->lost ? DIR_FILE_STATE : DIR_FILE_STATE_COPY);
    if (!f->outdated)
        return 0;
    s->reason = kb_asprintf("%s/" DIR_FILE_STATE " is older than " DIR_FILE_STATE_COPY ". Nothing "
                            "was changed. If only that file was put back, remove it. If the logs "
                            "were put back too, remove " DIR_FILE_STATE_COPY ".",
                            s->path);
    return -KB_EINVAL;
}

static int check_journal(struct dir_start *s, struct kb_fs *fs)
{
    char *finding = log_journal_check(fs, s->path, s->journal_file_bytes);
    if (finding == NULL)
        return 0;
    s->reason = kb_asprintf("%s. Nothing was changed. Put the file back. If it is lost, move all "
                            "files " LOG_JOURNAL_FILE "* aside; after a power loss, this directory "
                            "then lacks its newest records.",
                            finding);
    (void)kb_free(finding);
    return -KB_EINVAL;
}

/* A missing file does not prove that the entry was being erased, so its records are kept. */
static int release_incomplete_trash(struct dir_start *s, struct kb_fs *fs, const char *path,
                                    size_t index)
{
    const char *name = s->leftovers[index];
    char *log = kb_strndup(name, (size_t)(strrchr(name, '.') - name));
    char *to = log_dir_offline_stray_path(s->path, log,
                                          kb_get_be64(s->new_directory_id.bytes) + index);
    int r = kb_fs_rename(fs, path, to);
    if (r == 0)
        log_text_ignored(path, LOG_FILE_METADATA, "it is missing",
                         "keeping the rest as a stray log");
    (void)kb_free(to);
    (void)kb_free(log);
    return r == -KB_ENOSPC ? 0 : r;
}

static int sweep(struct dir_start *s, struct kb_fs *fs)
{
    for (size_t i = 0; i < s->leftover_count; i++) {
        char *path = dir_join(s->path, s->leftovers[i]);
        bool deleted = dir_log_name_is_aside(s->leftovers[i], DIR_SUFFIX_DELETE) ||
                       dir_log_bytes(fs, path) == 0;
        int r = deleted ? dir_log_remove(fs, path) : release_incomplete_trash(s, fs, path, i);
        (void)kb_free(path);
        if (r < 0)
            return dir_start_fail(s, r, "a deleted log cannot be removed");
    }
    return 0;
}

/* ---- logs that were set aside ---- */

struct size_walk {
    struct kb_fs *fs;
    const char *path;
    uint64_t size_bytes;
};

static int add_file(void *arg, const char *name, enum kb_fs_type type)
{
    struct size_walk *w = arg;
    struct kb_fs_stat st;
    char *path = dir_join(w->path, name);
    if (type == KB_FS_FILE && kb_fs_stat(w->fs, path, &st) == 0)
        w->size_bytes += st.size;
    (void)kb_free(path);
    return 0;
}

uint64_t dir_log_bytes(struct kb_fs *fs, const char *path)
{
    struct size_walk w = {.fs = fs, .path = path};
    (void)kb_fs_list(fs, path, add_file, &w);
    return w.size_bytes;
}

static void tell_strays(const struct dir_start *s, struct kb_fs *fs)
{
    uint64_t size_bytes = 0;
    for (size_t i = 0; i < s->stray_count; i++)
        size_bytes += dir_log_bytes(fs, s->strays[i]);
    if (s->stray_count != 0)
        kb_log_warn("dir",
                    "event=logs_aside dirs=%s/*" DIR_SUFFIX_STRAY
                    " count=%zu bytes=%llu hint=\"%s\"",
                    s->path, s->stray_count, (unsigned long long)size_bytes, DIR_STRAY_HINT);
}

/* ---- the reserve ---- */

/* A full disk is a state, not a failure (9.3). */
static int check_space(struct dir_start *s, struct kb_fs *fs, bool may_restore)
{
    const struct log_volume_limits limits = {s->path, s->reserve_bytes};
    s->space = (struct log_volume_check){.was_full = true, .may_restore = may_restore};
    int r = may_restore ? 0 : log_volume_refill(fs, &limits);
    if (r == 0)
        r = log_volume_check(fs, &limits, &s->space);
    return r < 0 ? dir_start_fail(s, r, "the reserve file cannot be created") : 0;
}

/* ---- the journal ---- */

static int replay_journal(struct dir_start *s, struct kb_fs *fs)
{
    char **names = kb_new_array(char *, s->log_count);
    size_t count = 0;
    for (size_t i = 0; i < s->log_count; i++)
        if (!dir_is_metadata_log(s->logs[i].topic)) /* the metadata log has no journal entries */
            names[count++] = kb_asprintf("%s-%d", s->logs[i].topic, s->logs[i].partition);
    int r = log_journal_replay(fs, s->path, names, count);
    if (r == -KB_ENOSPC) { /* a power loss can undo the space reservations of segments */
        char *reserve = dir_join(s->path, LOG_FILE_RESERVE);
        if (kb_fs_unlink(fs, reserve) == 0)
            r = log_journal_replay(fs, s->path, names, count);
        (void)kb_free(reserve);
    }
    while (count > 0)
        (void)kb_free(names[--count]);
    (void)kb_free(names);
    return r < 0 ? dir_start_fail(s, r,
                                  "the journal cannot be replayed; it holds acknowledged records, "
                                  "so keep it and free space or repair the disk")
                 : 0;
}

/* ---- all of it ---- */

int dir_start_run(struct dir_start *s, struct kb_fs *fs)
{
    struct dir_state_found found = {0};
    int r = dir_inspect_owner(s, fs); /* before the lock, which creates a file */
    if (r == 0)
        r = lock(s, fs);
    if (r == 0)
        r = probe_case(s, fs);
    if (r == 0)
        r = load_state(s, fs, &found);
    if (r == 0)
        r = dir_inspect_contents(s, fs);
    if (r == 0)
        r = check_state(s, &found);
    if (r == 0 && s->has_journal && found.copy_current)
        r = check_journal(s, fs);
    if (r == 0) /* early: they may be why the rest finds no space */
        tell_strays(s, fs);
    if (r == 0)
        r = load_meta(s, fs);
    if (r == 0) /* a refused start leaves what it refused as it was */
        r = take_marker(s, fs);
    if (r == 0) /* a copy-on-write file system needs space even to overwrite */
        r = check_space(s, fs, false);
    if (r == 0)
        r = sync_names(s, fs);
    if (r == 0)
        r = dir_mend_metadata(s, fs);
    if (r == 0)
        r = dir_load_checkpoints(s, fs);
    if (r == 0)
        r = sweep(s, fs);
    if (r == 0 && s->has_journal)
        r = replay_journal(s, fs);
    if (r == 0)
        r = check_space(s, fs, true);
    if (r < 0 && r != -KB_EBUSY) {
        char *path = dir_join(s->path, DIR_FILE_LOCK);
        kb_fs_unlock(fs, path);
        (void)kb_free(path);
    }
    return r;
}

void dir_start_release(struct dir_start *s)
{
    for (size_t i = 0; i < s->log_count; i++)
        (void)kb_free(s->logs[i].topic);
    for (size_t i = 0; i < s->mark_count; i++)
        (void)kb_free(s->marks[i].topic);
    for (size_t i = 0; i < s->leftover_count; i++)
        (void)kb_free(s->leftovers[i]);
    for (size_t i = 0; i < s->stray_count; i++)
        (void)kb_free(s->strays[i]);
    for (size_t i = 0; i < s->trash_count; i++)
        (void)kb_free(s->trash[i].name);
    (void)kb_free(s->trash);
    (void)kb_free(s->strays);
    (void)kb_free(s->logs);
    (void)kb_free(s->marks);
    (void)kb_free(s->leftovers);
    (void)kb_free(s->path);
    (void)kb_free(s->cluster_id);
    (void)kb_free(s->reason);
}
