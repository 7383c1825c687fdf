/* Checks the checkpoints, partition.metadata and log-offsets against each other at a start, and
 * chooses a safe value where one of them fails (OFFSETS.md). */
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/dir/copies.h"
#include "replication/log/dir/dir_private.h"
#include "replication/log/format/names.h"
#include "replication/log/format/text.h"

static bool is_disk_error(int r)
{
    return r < 0 && r != -KB_ENOENT && r != -KB_ECORRUPT;
}

static const char *reason_of(int error)
{
    return error == -KB_ENOENT ? "it is missing" : "it is corrupt";
}

/* ---- partition.metadata ---- */

bool dir_metadata_contradicts(const struct log_metadata *m, const struct log_offsets *copy)
{
    return !kb_uuid_equal(&m->topic_id, &copy->topic_id) ||
           (m->gaps_below < copy->gaps_below && copy->gaps_below != INT64_MAX);
}

int dir_identify_log(struct dir_start *s, struct kb_fs *fs, const char *path,
                     struct dir_start_log *log)
{
    struct log_metadata m;
    int r = log_metadata_load(fs, path, &m);
    if (is_disk_error(r)) /* without its id it would become a stray */
        return dir_start_fail(s, r, "a log's partition.metadata cannot be read");
    log->copy_result = log_offsets_load(fs, path, &log->copy);
    if (is_disk_error(log->copy_result))
        return dir_start_fail(s, log->copy_result, "a log's log-offsets cannot be read");
    bool has_copy = log->copy_result == 0;
    if (has_copy && (log->copy.partition != log->partition ||
                     (m.verified && !kb_uuid_equal(&m.topic_id, &log->copy.topic_id)))) {
        s->reason = kb_asprintf(
            "%s/" LOG_FILE_OFFSETS " is of another partition than its directory or "
            "%s/" LOG_FILE_METADATA ". Nothing was changed. Move aside the file or directory that "
            "does not belong here. The broker rebuilds either file from the other.",
            path, path);
        return -KB_EEXIST;
    }
    log->topic_id = has_copy ? log->copy.topic_id : m.topic_id;
    log->bad_metadata = has_copy && (r < 0 || dir_metadata_contradicts(&m, &log->copy));
    log->has_gaps = m.gaps_below > 0;
    if (log->bad_metadata || r == -KB_ECORRUPT)
        log_text_ignored(path, LOG_FILE_METADATA,
                         r < 0 ? reason_of(r) : "it contradicts " LOG_FILE_OFFSETS,
                         has_copy ? "rebuilding it from " LOG_FILE_OFFSETS
                                  : "the log becomes stray unless its topic id is intact");
    return 0;
}

/* `gaps_below` stays unknown, because its copy may lag. If kvorum.state has no copy of
 * meta.properties, an earlier version may have left offsets out of any log without saying so. */
int dir_mend_metadata(struct dir_start *s, struct kb_fs *fs)
{
    int r = 0;
    for (size_t i = 0; i < s->log_count && r == 0; i++) {
        const struct dir_start_log *log = &s->logs[i];
        struct log_metadata m;
        char *path = kb_asprintf("%s/%s-%d", s->path, log->topic, log->partition);
        if (log->bad_metadata ||
            (s->state.meta.node_id < 0 && log_metadata_load(fs, path, &m) == 0 &&
             m.gaps_below != INT64_MAX))
            r = log_metadata_save(fs, path, &log->topic_id, INT64_MAX);
        (void)kb_free(path);
    }
    return r < 0 ? dir_start_fail(s, r, "partition.metadata cannot be written") : 0;
}

/* ---- checkpoints ---- */

static bool has_own_copy(const struct dir_start *s, const struct dir_start_log *log)
{
    return log->copy_result == 0 && kb_uuid_equal(&log->copy.directory_id, &s->meta.directory_id);
}

static int64_t sequence_reached(const struct dir_start *s, enum log_dir_mark mark)
{
    int64_t reached = 0;
    for (size_t i = 0; i < s->log_count; i++)
        if (has_own_copy(s, &s->logs[i]) && s->logs[i].copy.sequences[mark] > reached)
            reached = s->logs[i].copy.sequences[mark];
    return reached;
}

/* Why a well-formed checkpoint cannot be used, or NULL. */
static const char *objection(const struct dir_start *s, enum log_dir_mark mark,
                             const struct dir_checkpoint_label *label, int64_t reached)
{
    if (label->sequence == 0)
        return reached > 0 ? "its checksum is missing" : NULL;
    if (!kb_uuid_equal(&label->directory_id, &s->meta.directory_id))
        return "it belongs to another log directory";
    if (!kb_view_equal(label->file, kb_view_str(dir_mark_file(mark))))
        return "it is another kind of checkpoint";
    if (label->sequence < reached && !KB_MUTANT("old-checkpoint-believed"))
        return "it is an older version";
    return NULL;
}

struct mark_walk {
    struct dir_start *start;
    enum log_dir_mark mark;
};

static void take_mark(void *arg, const char *topic, size_t topic_size, int32_t partition,
                      int64_t offset)
{
    struct mark_walk *w = arg;
    struct dir_start *s = w->start;
    kb_array_reserve(s->marks, s->mark_count, s->mark_capacity);
    s->marks[s->mark_count++] = (struct dir_start_mark){
        .mark = w->mark,
        .topic = kb_strndup(topic, topic_size),
        .partition = partition,
        .offset = offset,
    };
}

static int load_checkpoint(struct dir_start *s, struct kb_fs *fs, enum log_dir_mark mark)
{
    struct dir_start_checkpoint *c = &s->checkpoints[mark];
    struct dir_checkpoint_label label = {0};
    struct kb_buf text = {0};
    c->sequence = sequence_reached(s, mark);
    int r = dir_start_read(s, fs, dir_mark_file(mark), DIR_TEXT_BYTES_MAX, &text);
    if (r == -KB_ECRASHED || (r == -KB_ENOENT && c->sequence == 0))
        return r == -KB_ENOENT ? 0 : r;
    if (r == 0)
        r = dir_checkpoint_verify(kb_view_of(text.data, text.size), &label);
    const char *reason = r < 0 ? reason_of(r) : objection(s, mark, &label, c->sequence);
    c->state = reason != NULL ? DIR_CHECKPOINT_LOST : DIR_CHECKPOINT_GOOD;
    if (reason != NULL) {
        log_text_ignored(s->path, dir_mark_file(mark), reason, "rebuilding it from the logs");
    } else {
        c->sequence = label.sequence;
        (void)dir_checkpoint_parse(kb_view_of(text.data, text.size), take_mark,
                                   &(struct mark_walk){s, mark});
    }
    kb_buf_release(&text);
    return 0;
}

int dir_load_checkpoints(struct dir_start *s, struct kb_fs *fs)
{
    int r = 0;
    for (int m = 0; m < LOG_DIR_MARK_COUNT_ && r == 0; m++)
        r = load_checkpoint(s, fs, (enum log_dir_mark)m);
    return r;
}

/* ---- each log's offsets ---- */

/* A low cleaner offset and a high purge offset only cost work. Each start offset was a deletion. */
void dir_marks_merge(int64_t marks[LOG_DIR_MARK_COUNT_], const struct log_offsets *copy)
{
    if (KB_MUTANT("offsets-stay-behind"))
        return;
    if (copy->start > marks[LOG_DIR_START])
        marks[LOG_DIR_START] = copy->start;
    if (marks[LOG_DIR_CLEANER] < 0 || copy->cleaner < marks[LOG_DIR_CLEANER])
        marks[LOG_DIR_CLEANER] = copy->cleaner;
    if (copy->purged > marks[LOG_DIR_PURGED])
        marks[LOG_DIR_PURGED] = copy->purged;
}

static void use_copy(struct log_dir *dir, const struct dir_start *s,
                     const struct dir_start_log *found, struct log_dir_log *log)
{
    const struct log_offsets *copy = &found->copy;
    bool own = has_own_copy(s, found);
    int64_t marks[LOG_DIR_MARK_COUNT_];
    memcpy(marks, log->marks, sizeof(marks));
    dir_marks_merge(marks, copy);
    /* The directory's checkpoint wins, because it is not older than the log's own copy, and a reset
     * can lower the start offset. */
    if (own && log->marks[LOG_DIR_START] >= 0)
        marks[LOG_DIR_START] = log->marks[LOG_DIR_START];
    bool stale = copy->start != marks[LOG_DIR_START] || copy->purged != marks[LOG_DIR_PURGED] ||
                 copy->cleaner < log->marks[LOG_DIR_CLEANER];
    if (stale && s->clean)
        log_text_ignored(log->path, LOG_FILE_OFFSETS, "it is older than the checkpoints",
                         "writing it again");
    log->copy.exists = true;
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        log_dir_mark_set(dir, log, (enum log_dir_mark)m, marks[m]);
    if (stale || !own || copy->cleaner != marks[LOG_DIR_CLEANER])
        dir_copy_enqueue(dir, log);
}

static void do_without_copy(struct log_dir *dir, const struct dir_start *s,
                            const struct dir_start_log *found, struct log_dir_log *log)
{
    enum dir_checkpoint_state purged = s->checkpoints[LOG_DIR_PURGED].state;
    bool corrupt = found->copy_result == -KB_ECORRUPT;
    bool listed = false; /* otherwise it may have come from another directory */
    bool used = false;
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++) {
        listed = listed || log->marks[m] >= 0;
        used = used || log->marks[m] > 0;
    }
    if (corrupt || (used && s->clean && dir->copies.enabled))
        log_text_ignored(log->path, LOG_FILE_OFFSETS, reason_of(found->copy_result),
                         "rebuilding it from the checkpoints");
    bool unknown = !listed || purged == DIR_CHECKPOINT_LOST ||
                   (corrupt && purged == DIR_CHECKPOINT_ABSENT);
    if (unknown && found->has_gaps && !KB_MUTANT("unknown-purge-is-zero"))
        log_dir_mark_set(dir, log, LOG_DIR_PURGED, LOG_DIR_PURGED_UNKNOWN);
    else if (used || corrupt)
        dir_copy_enqueue(dir, log);
}

void dir_take_marks(struct log_dir *dir, const struct dir_start *s)
{
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++) {
        const struct dir_start_checkpoint *c = &s->checkpoints[m];
        dir->checkpoints[m].sequence = c->sequence;
        if (c->state == DIR_CHECKPOINT_LOST)
            dir_mark_gone(dir, m);
        else if (c->state == DIR_CHECKPOINT_GOOD && c->sequence == 0)
            dir->checkpoints[m].changed++; /* an earlier release's file gets its checksum */
    }
    for (size_t i = 0; i < s->mark_count; i++) {
        const struct dir_start_mark *m = &s->marks[i];
        struct log_dir_log *log = log_dir_log_find(dir, m->topic, m->partition);
        if (log != NULL)
            log->marks[m->mark] = m->offset;
        else
            dir_mark_gone(dir, m->mark);
    }
    for (size_t i = 0; i < s->log_count; i++)
        dir->copies.enabled = dir->copies.enabled || s->logs[i].copy_result == 0;
    for (size_t i = 0; i < s->log_count; i++) {
        const struct dir_start_log *found = &s->logs[i];
        struct log_dir_log *log = log_dir_log_find(dir, found->topic, found->partition);
        if (dir_is_metadata_log(found->topic))
            continue;
        if (found->copy_result == 0)
            use_copy(dir, s, found, log);
        else
            do_without_copy(dir, s, found, log);
    }
}
