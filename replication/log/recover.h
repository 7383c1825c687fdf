#ifndef LOG_RECOVER_H
#define LOG_RECOVER_H

#include "replication/log/format/cut_limit.h"
#include "replication/log/format/metadata.h"
#include "replication/log/format/names.h"
#include "replication/log/format/offsets.h"
#include "replication/log/format/range.h"
#include "replication/log/log.h"
#include "replication/log/format/scan.h"

/* Recovery and creation of a log's directory, inside jobs. Shares nothing with the loop: inputs are
 * borrowed for the run, outputs owned by this object until taken or released.
 *
 * Files beside the segments: partition.metadata (Kafka's, with a line of ours behind it: from
 * "gaps_below: N" on no offset was ever left out, so that each batch begins where the one before it
 * ends; durable before a compaction or a copy of compacted batches leaves one out. Logs of earlier
 * versions do not say, and anything goes), leader-epoch-checkpoint (Kafka's), and
 * cut-limit, ours (format/cut_limit.h). It is made durable before a truncation or reset touches
 * anything. Kind "cut": durable marks above the offset are void, they were persisted before the
 * cut. Kind "reset": the log was being emptied to begin at the offset; recovery finishes that.
 * leader-epoch-copy, ours: the same as leader-epoch-checkpoint, of a log that offsets were left out
 * of. Its batches may not tell all epochs any more, so that the table cannot be made anew.
 * cut-tail, ours: recovery found something else than zeros behind the last good batch and cut it
 * off. What it was is not known any more, so that the log stays "cut" for every later start, until
 * its owner has seen that nothing committed is missing (log_forget_cut).
 * suspect, ours: damage was met in service (log_suspect). A start reads all segments from the disk,
 * also those it would trust, and removes the file when all are sound. */

/* From this position on, only the time index says that no batch is newer than max_timestamp. */
struct log_age_check {
    bool needed;
    uint64_t position;
};

struct log_segment_facts {
    int64_t base_offset;
    uint64_t size_bytes;
    int64_t max_timestamp; /* -1: none */
    int64_t max_timestamp_offset;
    int64_t first_timestamp; /* newest segment only; -1: none */
    int64_t written_wall_ms; /* see struct log_segment; 0: now */
    struct log_age_check age_check;
};

/* The end of the savepoint from which the newest segment was read. */
struct log_resumption {
    uint64_t position; /* 0: none was used */
    int64_t offset;
    int32_t epoch;
    struct log_age_check age_check;
};

struct log_recovery {
    /* in */
    const char *dir;
    bool clean;
    int64_t durable_mark;
    int64_t start_offset;
    uint64_t index_interval_bytes;
    bool remember_cut;
    bool must_remember;
    bool keep_ranges;
    struct log_producers *producers; /* filled; may be NULL */
    /* out */
    struct log_found found;
    struct log_segment_facts *segments;
    size_t segment_count, segment_capacity;
    struct log_index index; /* of the newest segment */
    struct log_epochs epochs;
    int64_t cut_limit;              /* of the cut-limit file; -1: none */
    int64_t gaps_below;             /* of partition.metadata; INT64_MAX: it does not say */
    struct log_epochs epochs_saved; /* as in the epoch file; none when it is not to be trusted */
    bool cut_noted;                 /* there is a cut-tail file */
    struct log_ranges ranges;
    int64_t unrecorded_below; /* see log_front_in_doubt; 0: nothing is */
    struct log_replay_gaps gaps;
    struct log_resumption resumed;
};
/* 0 and found, or an error of the file calls. */
int log_recovery_run(struct kb_fs *fs, struct log_recovery *rc);
void log_recovery_release(struct log_recovery *rc);

/* An empty log in dir. producers: a snapshot of them at first_offset, or empty. -KB_EEXIST: there
 * are segments with bytes. -KB_ENOSPC leaves no segment. */
int log_create_run(struct kb_fs *fs, const char *dir, int64_t first_offset,
                   const struct kb_uuid *topic_id, uint64_t allocate_bytes,
                   struct kb_view producers);

/* Pieces that truncation shares. */
struct log_bases {
    int64_t *bases; /* ascending */
    size_t count, capacity;
};
void log_bases_release(struct log_bases *b);
/* Files of this suffix in the log's directory. */
int log_bases_list(struct kb_fs *fs, const char *dir, const char *suffix, struct log_bases *ret);
/* Remove segments with base > offset (-1: all), newest first, with their indexes and snapshots;
 * each removal durable before the next, so that a crash leaves a log without a hole. */
int log_segments_unlink_above(struct kb_fs *fs, const char *dir, int64_t offset);
/* A missing file is not an error. */
int log_segment_unlink_file(struct kb_fs *fs, const char *dir, int64_t base, const char *suffix);
/* A new empty segment file, synced; the directory is not. */
int log_segment_create(struct kb_fs *fs, const char *dir, int64_t base_offset,
                       uint64_t allocate_bytes);
int log_segment_create_unsynced(struct kb_fs *fs, const char *dir, int64_t base_offset,
                                uint64_t allocate_bytes);
/* The newest segment ends in a corrupt range, whose end only a successor's name can record: save
 * its index and create that successor, durably. -KB_ENOSPC leaves none. */
int log_segment_close_at(struct kb_fs *fs, const char *dir, const struct log_rebuild *b);
/* Of a segment that holds records. Never -KB_ENOSPC, which would be waited for: the pages that
 * found no space are given up, and the next sync succeeds without them (rule 9.3). */
int log_segment_sync(struct kb_fs *fs, struct kb_fd *fd);
/* The epoch file, and its copy if there is one. */
int log_epochs_save(struct kb_fs *fs, const char *dir, const struct log_epochs *e);
/* The copy: before the first offset is left out. */
int log_epochs_copy_save(struct kb_fs *fs, const char *dir, const struct log_epochs *e);
int log_cut_tail_save(struct kb_fs *fs, const char *dir);
/* A full disk is none of its errors: then the next start will not know. */
int log_suspect_save(struct kb_fs *fs, const char *dir);
/* Empty the log; producers: a snapshot of them at start_offset, or empty. */
int log_reset_run(struct kb_fs *fs, const char *dir, int64_t start_offset,
                  struct kb_view producers);
/* What a "reset" cut-limit asks for: the rest of a log_reset_run that was cut short. */
int log_reset_finish(struct kb_fs *fs, const char *dir, int64_t start_offset);
/* Whether the segments show that compaction has removed the marker of an entry. It reads near each
 * marker below gaps_below. Bytes that are corrupt or unreadable show nothing. */
bool log_markers_any_purged(struct kb_fs *fs, const char *dir, const struct log_aborted *index,
                            int64_t gaps_below);
/* Load the newest good snapshot at or below offset_max into p, else reset p to floor. *ret_offset:
 * from where batches must follow. Also loads the aborted transactions below that offset. */
int log_snapshot_load(struct kb_fs *fs, const char *dir, int64_t offset_max, int64_t floor,
                      int64_t gaps_below, struct log_producers *p, int64_t *ret_offset);
/* The same for a snapshot in memory, into rc->producers. False: they must be loaded again. */
bool log_snapshot_adopt(struct kb_fs *fs, const struct log_recovery *rc, int64_t floor,
                        int64_t offset, const struct kb_buf *bytes);
/* If the savepoint is of this segment and ends at or below b's stop offset, moves b to its end. */
bool log_rebuild_resume(struct kb_fs *fs, const char *dir, struct log_rebuild *b);
/* Removes a savepoint whose last batch the newest segment lacks. Once that batch is fetched again,
 * the file would claim that it is durable. */
int log_savepoint_remove_stale(struct kb_fs *fs, const char *dir, int64_t newest_base);
/* If the savepoint agrees with the newest segment and rc->epochs, this sets rc->resumed, rc->index
 * and rc->producers from it. False: the producers must be loaded again. */
bool log_recovery_resume(struct kb_fs *fs, struct log_recovery *rc, const struct log_bases *bases);
/* The index of aborted transactions; does nothing without bytes. */
int log_aborted_save(struct kb_fs *fs, const char *dir, const struct kb_buf *bytes);
int log_snapshot_save(struct kb_fs *fs, const char *dir, int64_t offset, struct kb_view bytes);
/* A snapshot of producers at a later end would be taken for good once the log has grown again. */
int log_snapshots_unlink_above(struct kb_fs *fs, const char *dir, int64_t offset);

#endif
