#ifndef SRV_DISK_H
#define SRV_DISK_H

#include "broker/server/base/mailbox.h"
#include "proto/base/env.h"

/* Files, write lanes, jobs and reads, with the contracts of proto/base/env.h. Functions are called
 * on the loop unless they say otherwise, and there only srv_disk_halt and srv_disk_free wait for
 * the disk. */
struct srv_disk;

struct srv_disk_options {
    unsigned disks;          /* at least 1 */
    size_t open_files_max;   /* the disks get equal parts */
    unsigned reader_threads; /* of each disk, like job_threads */
    unsigned job_threads;
    unsigned cpu_threads;    /* of all disks together, for kb_cpu_job */
    unsigned append_threads; /* of each disk, at most; 0 counts as 1 */
    bool never_read_now;     /* act as on a file system without RWF_NOWAIT */
};

/* Starts the threads. The mailbox is borrowed. 0 or negative. */
int srv_disk_new(const struct srv_disk_options *options, struct srv_mailbox *mailbox,
                 struct srv_disk **ret);
/* Lets the threads finish their requests, ends them and empties the mailbox without callbacks. */
void srv_disk_halt(struct srv_disk *d);
/* Halts first. Accepts NULL; returns NULL. */
struct srv_disk *srv_disk_free(struct srv_disk *d);

struct kb_file *srv_disk_file_new(struct srv_disk *d, struct kb_env *env, unsigned disk,
                                  const char *path);
void srv_disk_file_release(struct srv_disk *d, struct kb_file *file);
void srv_disk_file_set_path(struct srv_disk *d, struct kb_file *file, const char *path);

/* A copy that the caller frees. This function, srv_disk_read_now and the pins may be used on any
 * thread while the loop holds a reference. */
char *srv_disk_file_path(struct kb_file *file);
/* Bytes read (fewer at the end of the file), -KB_EAGAIN if it would wait, or another error. */
int64_t srv_disk_read_now(struct srv_disk *d, struct kb_file *file, uint64_t position, void *ret,
                          size_t size);
/* Reads on a reader thread. With a NULL buffer it only loads the range into the page cache. */
void srv_disk_read(struct srv_disk *d, struct kb_read *r);
/* May wait for the disk, so it is for other threads, while the loop holds a reference. 0 or a
 * negative error; a read beyond the end of the file is -KB_EIO. */
int srv_disk_file_read(struct kb_file *file, uint64_t position, void *ret, size_t size);
/* Keeps the file's descriptor open until srv_disk_unpin. NULL if it is not open; a read opens it.
 */
struct srv_open *srv_disk_try_pin(struct kb_file *file, int *ret_fd);
void srv_disk_unpin(struct srv_disk *d, const struct kb_file *file, struct srv_open *pin);

/* Requests for a lane start at the next srv_disk_submit, so those of one round share a sync. */
void srv_disk_lane_write(struct srv_disk *d, struct kb_lane lane, struct kb_write *w);
void srv_disk_lane_job(struct srv_disk *d, struct kb_lane lane, struct kb_job *job);
void srv_disk_lane_hurry(struct srv_disk *d, struct kb_lane lane, const struct kb_job *job);
void srv_disk_submit(struct srv_disk *d);
uint64_t srv_disk_lane_stall_ms(struct srv_disk *d, struct kb_lane lane);
void srv_disk_lane_sync_times(struct srv_disk *d, struct kb_lane lane, struct kb_histogram *ret);
void srv_disk_job(struct srv_disk *d, struct kb_job *job);

/* Whether every write, job and read of the disks from this one on has had its last callback. */
bool srv_disk_idle(const struct srv_disk *d, unsigned first_disk);
size_t srv_disk_open_files(struct srv_disk *d);
void srv_disk_lane_stats(struct srv_disk *d, struct kb_lane lane, uint64_t *ret_writes,
                         uint64_t *ret_syncs);

/* Closes the metadata directory to other users, if an older release created it. May block. */
void srv_disk_protect_metadata(const char *log_dir);

#endif
