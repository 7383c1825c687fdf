#ifndef LOG_JOURNAL_H
#define LOG_JOURNAL_H

#include "proto/base/env.h"
#include "replication/log/journal/entry.h"

/* Makes small appends to any number of logs durable with one sync (README.md). One per data
 * directory, owned by the state loop. A log is identified by `dir`, the path of its directory. */
struct log_journal;

/* Shared by the journals of one broker. Zero is the initial state. */
struct log_saturation_group {
    uint64_t until_us; /* one of their disks counts as saturated until then */
};

struct log_journal_options {
    const char *root; /* the data directory; borrowed */
    unsigned disk;
    size_t file_bytes;                  /* at most LOG_JOURNAL_FILE_BYTES */
    uint64_t interval_ms;               /* a checkpoint starts at most this long after an entry */
    struct log_saturation_group *group; /* outlives the journal; may be NULL */
    void (*on_failed)(void *arg, int result); /* background work failed; final */
    void (*on_closed)(void *arg);
    void *arg;
};
/* Touches no file and takes no entry until log_journal_enable. */
struct log_journal *log_journal_new(struct kb_env *env, const struct log_journal_options *options);
void log_journal_enable(struct log_journal *j);
/* From kvorum.version 9: earlier releases would not remove the copies. j may be NULL. */
void log_journal_copy_fences(struct log_journal *j);
/* Lets appends go on while a roll syncs. Releases before 0.8.0 would not replay all entries of such
 * appends, so the directory's version must keep those releases from opening it. j may be NULL. */
void log_journal_overlap_rolls(struct log_journal *j);
bool log_journal_overlaps_rolls(const struct log_journal *j);
/* Call when all logs are closed. Checkpoints and removes the journal, or leaves it for the next
 * start after a failure. True: done. False: on_closed follows. May be called again. */
bool log_journal_close(struct log_journal *j);
/* Legal once closed, or when the env delivers no more events. Accepts NULL; returns NULL. */
struct log_journal *log_journal_free(struct log_journal *j);

/* One log's appends that wait for a sync. Zero is the initial state. */
struct log_backlog {
    uint64_t bytes;
    uint64_t large_us; /* when it was last large enough to pay for a sync of its own; 0 = never */
};
/* Call for each append that is synced in either way, when it is queued and when it has ended.
 * The first returns false if the log should sync its segment, so that it writes each byte once. */
bool log_journal_queued(struct log_journal *j, struct log_backlog *b, uint64_t size,
                        uint64_t now_us);
void log_journal_synced(struct log_journal *j, struct log_backlog *b, uint64_t size,
                        uint64_t queued_us);

/* Of the appends that those two were told of, since the start. j may be NULL. */
struct log_append_totals {
    uint64_t appends, bytes, wait_us; /* sums over the appends that have ended */
    uint64_t waiting;
};
struct log_append_totals log_journal_totals(const struct log_journal *j);

enum { LOG_JOURNAL_ENTRY_SLICES = 3 }; /* header, data and trailer */
/* Prepares an entry for `write`, which has one slice and appends to the log's active segment. All
 * earlier writes to that segment must have been journaled or have asked for a sync.
 * *ret is zeroed, except that its empty chain may borrow that many slices.
 * True: *ret lacks only its callback and holds a reference to its file. Queue `write` and then *ret
 * on KB_LANE_DATA, and call log_journal_committed when *ret ends.
 * False: the write is large or the journal has no room, and the caller syncs the segment. */
bool log_journal_add(struct log_journal *j, const char *dir, int64_t base_offset,
                     const struct kb_write *write, struct kb_write *ret);
void log_journal_committed(struct log_journal *j, int result);
/* A log has failed, so a later sync of it proves nothing. Keeps all entries for the next start. */
void log_journal_freeze(struct log_journal *j);
/* The disk is full. Takes no entries for a while: copy-on-write file systems need space for them.
 */
void log_journal_pause(struct log_journal *j);

/* What a job needs to make a log independent of its entries. All zero if it has none. */
struct log_journal_debt {
    char *segment; /* the path that the latest entry was for; the holder frees it */
    struct log_journal_point fence;
    bool with_copy;
    int *sync_error;
};
/* The log must have no write in progress. j may be NULL. */
struct log_journal_debt log_journal_debt(struct log_journal *j, const char *dir);
/* Only the fence, for entries whose segments are synced. `sequence` is that of an earlier debt, and
 * no fence of the log may be higher. j may be NULL. */
struct log_journal_debt log_journal_debt_below(const struct log_journal *j, uint64_t sequence);
/* The following functions sync a segment and record a failure, so that no checkpoint passes it.
 * Call them only in a job on KB_LANE_FILES. */
int log_journal_segment_sync(struct kb_fs *fs, struct log_journal *j, const char *path);
int log_journal_debt_sync(struct kb_fs *fs, const struct log_journal_debt *debt);
/* Voids the entries, before the positions that they name get other contents. In any job. */
int log_journal_debt_fence(struct kb_fs *fs, const struct log_journal_debt *debt, const char *dir);

#endif
