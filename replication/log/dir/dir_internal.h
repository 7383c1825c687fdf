#ifndef LOG_DIR_INTERNAL_H
#define LOG_DIR_INTERNAL_H

#include "proto/base/queue.h"
#include <uthash.h>

#include "replication/log/dir/dir.h"
#include "replication/log/dir/dir_text.h"
#include "replication/log/format/metadata.h"
#include "replication/log/format/offsets.h"

/* Inside of the data directory, shared by the files of this folder. */

#define DIR_FILE_LOCK ".lock"
#define DIR_FILE_META "meta.properties"
#define DIR_FILE_STATE "kvorum.state"
#define DIR_FILE_MARKER ".kafka_cleanshutdown"
#define DIR_SUFFIX_STRAY "-stray"
#define DIR_STRAY_HINT                                                                             \
    "kept until you remove it, which you may while the broker runs; it may be the last copy of "   \
    "records"
#define DIR_SUFFIX_DELETE "-delete"
const char *dir_mark_file(enum log_dir_mark mark);
/* dir/name, a new string. */
char *dir_join(const char *dir, const char *name);

bool dir_is_metadata_log(const char *topic);

/* The state of a log's log-offsets (copies.c). */
struct dir_copy {
    /* The change of each checkpoint after which the copy is written; 0: none. */
    uint64_t due[LOG_DIR_MARK_COUNT_];
    /* The copy's change number in the queue; 0: not in the queue. */
    uint64_t queued;
    uint64_t gone; /* by this change no write for a former log is under way */
    bool exists, unsynced;
    TAILQ_ENTRY(log_dir_log) link;
};

struct log_dir_log {
    char *name; /* "topic-partition", the key */
    char *topic;
    char *path;
    int32_t partition;
    int64_t marks[LOG_DIR_MARK_COUNT_];
    uint64_t gone[LOG_DIR_MARK_COUNT_]; /* by this change no mark of a former log is left */
    struct dir_copy copy;
    UT_hash_handle hh;
};

/* What the start job works on: inputs, then all it found. Shares nothing with the loop. */
struct dir_start_log {
    char *topic;
    int32_t partition;
    struct kb_uuid topic_id;
    struct log_offsets copy;
    int copy_result;   /* 0, -KB_ENOENT or -KB_ECORRUPT */
    bool bad_metadata; /* partition.metadata is to be rebuilt */
    bool has_gaps;     /* or may have */
};
enum dir_checkpoint_state { DIR_CHECKPOINT_ABSENT, DIR_CHECKPOINT_GOOD, DIR_CHECKPOINT_LOST };
struct dir_start_checkpoint {
    enum dir_checkpoint_state state;
    int64_t sequence; /* the highest that it is known to have had */
};
struct dir_start_mark {
    enum log_dir_mark mark;
    char *topic;
    int32_t partition;
    int64_t offset;
};
struct dir_start_trash {
    char *name;
    uint64_t size_bytes;
    int32_t last_epoch;
};
struct dir_start {
    char *path;
    char *cluster_id; /* configured; may be NULL */
    int32_t node_id;
    uint64_t reserve_bytes;
    size_t journal_file_bytes;
    struct kb_uuid new_directory_id; /* used when there is none yet */

    struct dir_meta meta;
    struct dir_state state;
    struct log_volume_check space;
    bool fresh, clean, has_journal;
    bool ignores_case;
    bool repaired; /* meta.properties was damaged and has been written again from its copy */
    int64_t clean_broker_epoch;
    char *reason; /* on failure */
    struct dir_start_log *logs;
    size_t log_count, log_capacity;
    struct dir_start_checkpoint checkpoints[LOG_DIR_MARK_COUNT_];
    struct dir_start_mark *marks;
    size_t mark_count, mark_capacity;
    char **leftovers; /* names of deleted logs */
    size_t leftover_count, leftover_capacity;
    char **strays; /* paths of logs that were set aside */
    size_t stray_count, stray_capacity;
    struct dir_start_trash *trash;
    size_t trash_count, trash_capacity;
};
int dir_start_run(struct dir_start *s, struct kb_fs *fs);
void dir_start_release(struct dir_start *s);
/* Set s->reason unless it is set. Returns error. */
int dir_start_fail(struct dir_start *s, int error, const char *what);
/* kb_fs_read_all of a file in the directory. */
int dir_start_read(struct dir_start *s, struct kb_fs *fs, const char *name, size_t size_max,
                   struct kb_buf *ret);
enum { DIR_SMALL_FILE_MAX = 4096 };

/* 0 if the directory is Kvorum's, unused or missing; else an error and s->reason. Only reads. */
int dir_inspect_owner(struct dir_start *s, struct kb_fs *fs);
/* Fill logs, leftovers and strays, and check all format versions. Needs s->state. Only reads. */
int dir_inspect_contents(struct dir_start *s, struct kb_fs *fs);

/* Steps of the start in crosscheck.c, in this order. The first fills a log whose topic and
 * partition are set, and only reads. The others need s->meta. */
int dir_identify_log(struct dir_start *s, struct kb_fs *fs, const char *path,
                     struct dir_start_log *log);
int dir_mend_metadata(struct dir_start *s, struct kb_fs *fs);
int dir_load_checkpoints(struct dir_start *s, struct kb_fs *fs);
bool dir_metadata_contradicts(const struct log_metadata *m, const struct log_offsets *copy);
/* Keeps the safe one of each two values. */
void dir_marks_merge(int64_t marks[LOG_DIR_MARK_COUNT_], const struct log_offsets *copy);

/* Remove the broker's files from a log's directory, then the directory if it is empty, or the
 * symbolic link that stands for it. Nothing is synced. -KB_ENOENT: it does not exist. */
int dir_log_remove(struct kb_fs *fs, const char *path);
/* The same for a log that still has its name. Its topic id goes first, durably, so that what a
 * crash leaves cannot pass for a whole log if the replica is assigned again. */
int dir_log_remove_in_place(struct kb_fs *fs, const char *path);

/* Read the file `set-aside` in a log's directory. Also -KB_ENOENT and -KB_ECORRUPT. */
int dir_aside_load(struct kb_fs *fs, const char *path, struct dir_aside *ret);

/* Of the files in a log's directory; for people, so what cannot be looked at counts as nothing. */
uint64_t dir_log_bytes(struct kb_fs *fs, const char *path);

#endif
