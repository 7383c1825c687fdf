/* Changes the directory of a stopped node. The record comes first and bars a start, each later step
 * sees from the files whether it is due, and the last one lifts the bar. The old metadata log is
 * only renamed. */
#include "broker/node/quorum/recovery_private.h"
#include "replication/log/dir/origin.h"
#include "replication/log/format/names.h"
#include "replication/log/recover.h"

struct writer {
    struct kb_fs *fs;
    const char *root;
    const struct recovery_change *change;
    char *record_path;
    char *log_path;
    char *old_path;
};

/* Takes path and bytes. */
static int replace(const struct writer *w, char *path, struct kb_buf *bytes)
{
    int r = kb_fs_replace(w->fs, path, bytes->data, bytes->size);
    kb_buf_release(bytes);
    (void)kb_free(path);
    return r;
}

static int write_record(const struct writer *w, enum quorum_recovery_state state)
{
    struct kb_buf text = {0};
    struct quorum_recovery_record record = w->change->record;
    record.state = state;
    quorum_recovery_format(&record, &text);
    return replace(w, kb_strdup(w->record_path), &text);
}

/* 1, 0 or an error. */
static int exists(const struct writer *w, const char *path)
{
    struct kb_fs_stat st;
    int r = kb_fs_stat(w->fs, path, &st);
    return r < 0 ? r : st.type != KB_FS_NONE;
}

/* Afterwards the old log is a stray log, and nothing is in its place. */
static int set_log_aside(const struct writer *w)
{
    int r = exists(w, w->old_path);
    if (r == 1)
        r = log_dir_offline_remove_log(w->fs, w->log_path); /* an interrupted run's new log */
    else if (r == 0 && (r = exists(w, w->log_path)) == 1)
        r = kb_fs_rename(w->fs, w->log_path, w->old_path);
    return r < 0 ? r : kb_fs_sync_dir(w->fs, w->root);
}

/* The old log may have been moved here since the node last ran. The start then asks the new one for
 * the same proof (rule 9.16). */
static int inherit_origin(const struct writer *w)
{
    struct log_origin origin;
    struct dir_meta own;
    struct kb_buf text = {0};
    char *why = NULL;
    int r = log_origin_load(w->fs, w->old_path, &origin);
    if (r < 0 || origin.broker_epoch == 0)
        return r;
    r = log_dir_offline_identify(w->fs, w->root, &own, &why);
    (void)kb_free(why);
    if (r < 0 || kb_uuid_equal(&origin.directory_id, &own.directory_id))
        return r;
    origin.directory_id = own.directory_id;
    origin.end_offset = 0;
    log_origin_format(&origin, &text);
    return replace(w, kb_asprintf("%s/" LOG_FILE_ORIGIN, w->log_path), &text);
}

/* The segment comes last, because a node without one does not vote (rule 5.5). */
static int write_new_log(const struct writer *w)
{
    const struct recovery_change *c = w->change;
    struct raft_hard_state hard = {
        .term = c->position.term, .vote = {.id = RAFT_NOBODY}, .commit_index = c->position.index};
    struct kb_buf vote = {0};
    char *snapshot = quorum_snapshot_path(w->log_path, c->position);
    int r = kb_fs_mkdirs(w->fs, w->log_path);
    if (r == 0) {
        quorum_vote_format(&hard, &vote);
        r = replace(w, kb_asprintf("%s/" QUORUM_VOTE_FILE, w->log_path), &vote);
    }
    if (r == 0)
        r = kb_fs_replace(w->fs, snapshot, c->snapshot.data, c->snapshot.size);
    if (r == 0)
        r = inherit_origin(w);
    if (r == 0)
        r = log_create_run(w->fs, w->log_path, (int64_t)c->position.index + 1, &QUORUM_TOPIC_ID, 0,
                           kb_view_of(NULL, 0));
    (void)kb_free(snapshot);
    return r;
}

static int change_history(const struct writer *w)
{
    bool recovers = w->change->action == NODE_RECOVER;
    int r = write_record(w, recovers ? QUORUM_RECOVERING : QUORUM_REJOINING);
    if (r == 0)
        r = set_log_aside(w);
    if (r == 0 && recovers)
        r = write_new_log(w);
    return r < 0 ? r : write_record(w, recovers ? QUORUM_RECOVERED : QUORUM_REJOINED);
}

static int restore_log(const struct writer *w)
{
    int r = exists(w, w->old_path);
    if (r <= 0)
        return r;
    r = write_record(w, QUORUM_UNDOING);
    if (r == 0)
        r = log_dir_offline_remove_log(w->fs, w->log_path);
    if (r == 0)
        r = kb_fs_sync_dir(w->fs, w->root);
    if (r == 0)
        r = kb_fs_rename(w->fs, w->old_path, w->log_path);
    return r < 0 ? r : kb_fs_sync_dir(w->fs, w->root);
}

static int undo(const struct writer *w)
{
    int r = w->change->restores_log ? restore_log(w) : 0;
    if (r == 0)
        r = kb_fs_unlink(w->fs, w->record_path);
    return r < 0 ? r : kb_fs_sync_dir(w->fs, w->root);
}

int recovery_write(struct kb_fs *fs, const char *root, const struct recovery_change *change)
{
    struct writer w = {
        .fs = fs,
        .root = root,
        .change = change,
        .record_path = kb_asprintf("%s/" QUORUM_RECOVERY_FILE, root),
        .log_path = kb_asprintf("%s/" RECOVERY_LOG_NAME, root),
        .old_path = log_dir_offline_stray_path(root, RECOVERY_LOG_NAME, change->record.new_id),
    };
    int (*steps)(const struct writer *) = change->action == NODE_RECOVERY_UNDO ? undo
                                                                               : change_history;
    int r = steps(&w);
    if (r == -KB_ENOSPC && log_dir_offline_release_reserve(fs, root) == 0)
        r = steps(&w);
    (void)kb_free(w.record_path);
    (void)kb_free(w.log_path);
    (void)kb_free(w.old_path);
    return r;
}
