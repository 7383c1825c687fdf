#ifndef LOG_COPY_H
#define LOG_COPY_H

#include "replication/log/dir/dir.h"
#include "replication/log/log.h"

/* Copies the files of a log into another data directory while the log is in use (rule 9.14).
 *
 * The copy proceeds in passes, each of which adds what has changed. Every piece is synced, read
 * back from the disk and compared. A pass over the closed log makes the copy complete. Until it is
 * installed it has the name of a deleted log, so a start removes what a crash has left.
 *
 * Owned by the state loop. It runs one job at a time, and each job touches only one of the disks.
 */
struct log_copy;

enum log_copy_state {
    LOG_COPY_BEHIND,
    LOG_COPY_CAUGHT_UP, /* little is left, so the log may be closed */
    LOG_COPY_COMPLETE,
    LOG_COPY_INSTALLED, /* the copy durably has the log's name and checkpoints */
};

struct log_copy_status {
    enum log_copy_state state;
    bool busy; /* of the functions below, only log_copy_status is legal */
    int error; /* final; -KB_ECORRUPT: the copy differs from the log */
    bool error_in_target;
    /* With -KB_ENOSPC: the target's remaining space is reserved for records (9.17). */
    bool yielded;
    uint64_t size_bytes; /* of the copied segments */
    uint64_t io_bytes;   /* all that it has written */
};

/* wake is called whenever the copy stops being busy, and must not call into it. target outlives the
 * copy. */
struct log_copy *log_copy_new(const struct log *log, struct log_dir *target, unsigned target_disk,
                              const char *topic, int32_t partition, void (*wake)(void *arg),
                              void *arg);
struct log_copy_status log_copy_status(const struct log_copy *c);
/* Starts the next piece, of at most max_bytes, unless the log is rearranging its files. It is the
 * same log in every call, either open or closed without an error. */
void log_copy_step(struct log_copy *c, const struct log *log, size_t max_bytes);
/* No other log has its name in the target. */
bool log_copy_can_install(const struct log_copy *c);
/* Gives a complete copy the marks of the original, and then its name. */
void log_copy_install(struct log_copy *c, const struct log_dir_log *original);
/* The handle of an installed copy, for log_open. The files are the caller's from then on. */
struct log_dir_log *log_copy_take(struct log_copy *c);
/* Removes the files in the background, unless they were taken. If they had the log's name, fn runs
 * when that is free. */
void log_copy_discard(struct log_copy *c, log_dir_done_fn *fn, void *arg);
/* Touches no file. Legal while busy only if the env delivers no more events. Returns NULL. */
struct log_copy *log_copy_free(struct log_copy *c);

#endif
