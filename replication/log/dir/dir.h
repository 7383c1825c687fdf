#ifndef LOG_DIR_H
#define LOG_DIR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/env.h"
#include "proto/base/uuid.h"
#include "replication/log/journal/journal.h"
#include "replication/log/format/volume.h"

/* A data directory (one entry of log.dirs): its lock, identity and clean marker, the offsets each
 * log persists (checkpoints), and its list of logs. Owned by the state loop.
 *
 *   .lock                              locked while the broker lives (8.1)
 *   meta.properties                    version, cluster.id (absent: blank), node.id, directory.id
 *   .kafka_cleanshutdown               {"version":0,"brokerEpoch":N}: written last (8.5)
 *   kvorum.state                       broker epoch (8.4), boot id, creations index (8.2), CRC
 *   replication-offset-checkpoint      high watermarks           \  Kafka's text format:
 *   recovery-point-offset-checkpoint   durable marks F            | version 0, count,
 *   log-start-offset-checkpoint        log start offsets          | "topic partition offset"
 *   cleaner-offset-checkpoint          first dirty offsets       /
 *   kvorum.purged-offset-checkpoint    purge offsets, in the same format
 *   kvorum.journal, kvorum.journal.N   recent appends (journal/README.md)
 *   kvorum.directories                 of a node with several (broker/node/base/roster.h)
 *   kvorum.reserve                     space kept for a full disk
 *   <topic>-<partition>/               a log
 *   <topic>-<partition>.<hex>-stray/   set aside: never deleted by us (8.5)
 *   <topic>-<partition>.<id>-trash/    of a deleted topic that can be restored (trash.h)
 *   <topic>-<partition>.<hex>-delete/  deleted; removed at the next start if a crash left it
 *
 * Small files are replaced whole (write, sync, rename, sync of the directory) by jobs of the Raft
 * lane, in the order asked for. A failure is final for the directory: on_failed (rule 9.3). Only a
 * full disk is not: a lazy checkpoint is tried again a second later, who waits gets -KB_ENOSPC. */

struct log_dir;

#define LOG_DIR_RESERVE_BYTES (64u << 20)
/* Written by the quorum. Like kvorum.state, it marks the directory as Kvorum's. */
#define LOG_DIR_FILE_FOUNDING "kvorum.founding"

struct log_dir_options {
    const char *path;                /* made when missing */
    unsigned disk;                   /* env.h */
    int32_t node_id;                 /* must equal meta.properties' */
    const char *cluster_id;          /* configured; NULL: any. Must equal a stored one */
    const char *boot_id;             /* changes when the machine restarts; NULL or "": unknown */
    uint64_t reserve_bytes;          /* 0: no reserve file */
    uint64_t checkpoint_interval_ms; /* 1000 */
    size_t journal_file_bytes;       /* 0: no journal */
    uint64_t journal_interval_ms;    /* between its checkpoints, at most */
    struct log_saturation_group *saturation_group;              /* for the journal; may be NULL */
    void (*on_failed)(void *arg, int result, const char *what); /* a durable write failed */
    void *arg;
};

/* The offsets that one log persists; a handle owned by the directory. */
struct log_dir_log;
enum log_dir_mark {
    LOG_DIR_HIGH_WATERMARK, /* a lower bound for reading, never a point to cut at (3.4) */
    LOG_DIR_DURABLE,        /* F: what is below survived a sync (8.2); a lower bound */
    LOG_DIR_START,          /* log start offset */
    LOG_DIR_CLEANER,        /* first dirty offset of compaction */
    LOG_DIR_PURGED,         /* tombstones and markers below it may be missing */
    LOG_DIR_MARK_COUNT_
};

struct log_dir_found_log {
    const char *topic; /* "__cluster_metadata" for the Raft log */
    int32_t partition;
    struct kb_uuid topic_id; /* partition.metadata; zero when missing or unreadable */
    struct log_dir_log *log; /* the handle, with the marks found */
};
/* What a start found. Borrowed from the directory; valid until the callback returns. */
struct log_dir_found {
    struct kb_uuid directory_id;
    bool fresh;                 /* formatted by this start */
    const char *cluster_id;     /* NULL: blank (11.1) */
    bool clean;                 /* the clean marker was there (and is durably gone now) */
    int64_t clean_broker_epoch; /* in the marker; -1: none or not readable */
    int64_t broker_epoch;       /* the newest written (8.4); -1: none, or the record is damaged */
    bool same_boot;             /* the machine has not restarted since the last life */
    /* 8.2: a missing log counts as whole and empty if assigned after this Raft index; a damaged
     * record gives INT64_MAX, so that nothing missing is taken for empty. */
    uint64_t creations_index;
    const struct log_dir_found_log *logs;
    size_t log_count;
    bool reserve_missing; /* there was no space for the reserve file */
};
typedef void log_dir_open_fn(void *arg, struct log_dir *dir, int result, const char *reason,
                             const struct log_dir_found *found);
/* Lock, remove the clean marker durably, read or make the identity, read checkpoints, list the logs
 * and remove what deletions left behind: one job. Then fn, once. result 0 with found, or negative
 * with a sentence for people in reason (dir is dead then: free it, also from inside fn):
 *   -KB_EBUSY    another broker holds the lock
 *   -KB_EFOREIGN node id or cluster id differ from the configured ones
 *   -KB_EINVAL   kvorum.state is older than its copy, or the journal is incomplete
 *   -KB_ECORRUPT meta.properties is damaged, or missing beside logs
 *   -KB_EEXIST   the directory is another program's, or holds a folder that must be moved out
 *   -KB_EUNSUPPORTED a file in it, or in one of its logs, has a newer format */
struct log_dir *log_dir_open(struct kb_env *env, const struct log_dir_options *options,
                             log_dir_open_fn *fn, void *arg);
/* Free everything now; waiting callbacks never run. NULL accepted; returns NULL. Legal when nothing
 * is under way (inside or after the callback of a failed open or of log_dir_close), or when the env
 * delivers no events any more (crash). */
struct log_dir *log_dir_free(struct log_dir *dir);

/* Its disk is given up: as after a failure, but without on_failed. Touches no file. What is under
 * way may still end, so it cannot be freed yet. */
void log_dir_abandon(struct log_dir *dir);
/* After a failure, a log that was to leave may still lie under its old name. */
bool log_dir_has_failed(const struct log_dir *dir);
/* In a job: a small write and a sync that change nothing of value in a locked directory. */
int log_dir_probe(struct kb_fs *fs, const char *root);

/* ---- logs and their marks ---- */

/* The handle of a log, made when unknown (all marks -1: unset). Its directory is not touched. */
struct log_dir_log *log_dir_log_add(struct log_dir *dir, const char *topic, int32_t partition);
struct log_dir_log *log_dir_log_find(struct log_dir *dir, const char *topic, int32_t partition);
/* Another log is to be made there: all marks are unset. */
void log_dir_log_renew(struct log_dir *dir, struct log_dir_log *log);
/* Forget it: gone from the next checkpoints. The handle dies. NULL accepted; returns NULL. */
struct log_dir_log *log_dir_log_remove(struct log_dir *dir, struct log_dir_log *log);
/* root/topic-partition; owned by the handle. */
const char *log_dir_log_path(const struct log_dir_log *log);
/* -1 when unset. */
int64_t log_dir_mark_get(const struct log_dir_log *log, enum log_dir_mark mark);
/* Remember; persisted by the next checkpoint. A mark may fall. Cheap: meant for every append.
 * F must not stand above the log's end after a crash: whoever truncates below F lowers it first and
 * flushes (or never sets F above the high watermark). A high watermark that is lowered (2.7) is
 * flushed before the first byte goes. */
void log_dir_mark_set(struct log_dir *dir, struct log_dir_log *log, enum log_dir_mark mark,
                      int64_t offset);

typedef void log_dir_done_fn(void *arg, int result);
/* Call fn when all marks of this kind, as they are now, are durable (DeleteRecords, lowered marks).
 * Calls that wait for the disk share one write. */
void log_dir_mark_flush(struct log_dir *dir, enum log_dir_mark mark, log_dir_done_fn *fn,
                        void *arg);
/* No file has a mark of a log that was here before log_dir_log_renew: this one would take it for
 * its own after a crash. False: some may have, and fn follows when one more file was written: ask
 * again. */
bool log_dir_marks_gone(struct log_dir *dir, const struct log_dir_log *log, log_dir_done_fn *fn,
                        void *arg);
/* Whoever waits with this arg, for a flush or another operation, is not told any more. */
void log_dir_forget(struct log_dir *dir, const void *arg);
/* Do what time asks for: a lazy checkpoint of what changed, each second. Call it from time to time;
 * returns the monotonic ms when it wants to be called again (UINT64_MAX: nothing waits). */
uint64_t log_dir_due(struct log_dir *dir, uint64_t now_ms);

/* ---- identity, epochs ---- */

/* Durable, then fn. */
void log_dir_set_cluster_id(struct log_dir *dir, const char *cluster_id, log_dir_done_fn *fn,
                            void *arg);
/* Before the broker asks to be unfenced (8.4), after its registration was handled. The boot id is
 * stored with it: not earlier, or a start that dies before registering would hide a power cut. */
void log_dir_set_broker_epoch(struct log_dir *dir, int64_t epoch, log_dir_done_fn *fn, void *arg);
/* Logs assigned up to this Raft index exist durably: before the first of them counts as durable. */
void log_dir_set_creations(struct log_dir *dir, uint64_t raft_index, log_dir_done_fn *fn,
                           void *arg);
/* Replace a small file of our own in the directory, durably, in order with the rest. Copies. */
void log_dir_write_file(struct log_dir *dir, const char *name, const void *data, size_t size,
                        log_dir_done_fn *fn, void *arg);
/* Remove such a file, if it is there. Not synced. */
void log_dir_remove_file(struct log_dir *dir, const char *name);

/* ---- the journal ---- */

/* For log_options; owned by the directory. NULL if it is configured without one. */
struct log_journal *log_dir_journal(struct log_dir *dir);

/* The version of meta.properties and kvorum.state. A release refuses a version that it does not
 * know before it writes anything, whereas it learns the feature level only after its recovery. */
enum log_dir_version {
    LOG_DIR_V1 = 1,
    LOG_DIR_V2, /* there may be a journal; the first release refuses it */
    LOG_DIR_V3, /* the journal may span a roll; releases before 0.9.0 refuse it */
    LOG_DIR_V4, /* the formats of level 13; releases before 0.10.0 refuse it */
    LOG_DIR_V5, /* the formats of level 14; releases before 0.11.0 refuse it */
    LOG_DIR_VERSION_LATEST = LOG_DIR_V5,
};
/* Raises the version for good, and allows each format once its version is durable. Call it
 * periodically once no rollback is possible: it retries after a full disk. */
void log_dir_raise_version(struct log_dir *dir, enum log_dir_version version);

/* ---- space ---- */

/* Give the reserve back to the volume (the Raft side met ENOSPC). 0 to fn also when it was gone. */
void log_dir_reserve_release(struct log_dir *dir, log_dir_done_fn *fn, void *arg);
/* Call it every tick. It measures the volume when that is due, and releases or restores the
 * reserve. */
void log_dir_space_tick(struct log_dir *dir, uint64_t now_ms);
/* For log_options; owned by the directory. */
struct log_volume *log_dir_volume(struct log_dir *dir);
bool log_dir_reserve_present(const struct log_dir *dir);

/* ---- logs leave ---- */

/* Rename a closed log's directory aside: unknown topic id, kept for people (8.5). When fn runs the
 * handle is dead and its path free for a new log; but with -KB_ENOSPC all is as it was: ask again.
 */
void log_dir_set_aside(struct log_dir *dir, struct log_dir_log *log, log_dir_done_fn *fn,
                       void *arg);
/* Rename a closed log's directory to -delete, durably, then fn; its files go in the background.
 * Where a full disk refuses that, fn runs when they are gone. */
void log_dir_delete(struct log_dir *dir, struct log_dir_log *log, log_dir_done_fn *fn, void *arg);
/* One of both is under way: a log that was made there now would be renamed in its place. */
bool log_dir_is_leaving(const struct log_dir *dir, const char *topic, int32_t partition);

/* ---- stop ---- */

/* All logs are closed and synced: write the last checkpoints, then the clean marker with this
 * broker epoch (-1: none, this life was not clean), free the lock, then fn. Only log_dir_free may
 * follow. */
void log_dir_close(struct log_dir *dir, int64_t broker_epoch, log_dir_done_fn *fn, void *arg);

#endif
