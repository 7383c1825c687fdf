#include "broker/server/disk/disk.h"

#include <errno.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "broker/server/disk/lane_private.h"
#include "broker/server/disk/worker_private.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "broker/server/disk/fs_private.h"

/* What one directory has for itself. A thread that hangs on its disk holds no lock of another. */
struct device {
    struct srv_completions completions;
    struct srv_files files;
    struct srv_lane lanes[KB_LANE_COUNT_];
    struct srv_workers jobs;
    struct srv_workers readers; /* also close descriptors, which may wait for the disk */
};

struct srv_disk {
    struct srv_disk_options options;
    struct srv_mailbox *mailbox;
    struct device *devices; /* options.disks of them */
    struct srv_workers cpu; /* the CPU workers' jobs count as jobs of disk 0 */
    bool halted;
};

static struct device *device_of(struct srv_disk *d, unsigned disk)
{
    KB_ASSERT(disk < d->options.disks);
    return &d->devices[disk];
}

/* Initializes all of it, also after a thread has failed to start. */
static int device_init(struct device *v, const struct srv_disk *d)
{
    static const char *const names[KB_LANE_COUNT_] = {"kv-raft", "kv-data", "kv-files"};
    int r = 0;
    v->completions.mailbox = d->mailbox;
    srv_files_init(&v->files, d->options.open_files_max / d->options.disks);
    for (int i = 0; i < KB_LANE_COUNT_; i++) {
        int started = srv_lane_init(&v->lanes[i], names[i],
                                    i == KB_LANE_DATA ? d->options.append_threads : 1, &v->files,
                                    &v->completions);
        r = r < 0 ? r : started;
    }
    int r2 = srv_workers_init(&v->jobs, "kv-job", d->options.job_threads, &v->files,
                              &v->completions);
    int r3 = srv_workers_init(&v->readers, "kv-read", d->options.reader_threads, &v->files,
                              &v->completions);
    return r < 0 ? r : r2 < 0 ? r2 : r3;
}

int srv_disk_new(const struct srv_disk_options *options, struct srv_mailbox *mailbox,
                 struct srv_disk **ret)
{
    KB_ASSERT(options->disks > 0);
    KB_ASSERT(options->disks <= KB_DISKS_MAX);
    struct srv_disk *d = kb_new(struct srv_disk);
    int r = 0;
    d->options = *options;
    d->mailbox = mailbox;
    d->devices = kb_new_array(struct device, options->disks);
    for (unsigned i = 0; i < options->disks; i++) {
        int started = device_init(&d->devices[i], d);
        r = r < 0 ? r : started;
    }
    int started = srv_workers_init(&d->cpu, "kv-cpu", options->cpu_threads, NULL,
                                   &d->devices[0].completions);
    r = r < 0 ? r : started;
    if (r < 0) {
        (void)srv_disk_free(d);
        return r;
    }
    *ret = d;
    return 0;
}

void srv_disk_halt(struct srv_disk *d)
{
    if (d->halted)
        return;
    d->halted = true;
    for (struct device *v = d->devices; v < d->devices + d->options.disks; v++) {
        for (int i = 0; i < KB_LANE_COUNT_; i++)
            srv_lane_stop(&v->lanes[i]);
        srv_workers_stop(&v->jobs);
        srv_workers_stop(&v->readers);
    }
    srv_workers_stop(&d->cpu);
    srv_mailbox_drain(d->mailbox, srv_completion_discard);
}

struct srv_disk *srv_disk_free(struct srv_disk *d)
{
    if (d == NULL)
        return NULL;
    srv_disk_halt(d);
    for (struct device *v = d->devices; v < d->devices + d->options.disks; v++) {
        for (int i = 0; i < KB_LANE_COUNT_; i++)
            srv_lane_release(&v->lanes[i]);
        srv_workers_release(&v->jobs);
        srv_workers_release(&v->readers);
        srv_files_release(&v->files);
    }
    srv_workers_release(&d->cpu);
    (void)kb_free(d->devices);
    return kb_free(d);
}

/* ---- files and reads ---- */

struct kb_file *srv_disk_file_new(struct srv_disk *d, struct kb_env *env, unsigned disk,
                                  const char *path)
{
    struct kb_file *file = &srv_file_new(&device_of(d, disk)->files, env, path)->base;
    file->disk = disk;
    return file;
}

void srv_disk_file_release(struct srv_disk *d, struct kb_file *file)
{
    struct device *v = device_of(d, file->disk);
    srv_workers_close_fd(&v->readers, srv_file_free((struct srv_file *)file));
}

void srv_disk_file_set_path(struct srv_disk *d, struct kb_file *file, const char *path)
{
    struct device *v = device_of(d, file->disk);
    srv_workers_close_fd(&v->readers, srv_file_set_path((struct srv_file *)file, path));
}

char *srv_disk_file_path(struct kb_file *file)
{
    struct srv_files *files = ((struct srv_file *)file)->files;
    (void)pthread_mutex_lock(&files->lock);
    char *path = kb_strdup(file->path);
    (void)pthread_mutex_unlock(&files->lock);
    return path;
}

struct srv_open *srv_disk_try_pin(struct kb_file *file, int *ret_fd)
{
    struct srv_open *pin = srv_file_try_pin((struct srv_file *)file);
    if (pin != NULL)
        *ret_fd = pin->fd;
    return pin;
}

void srv_disk_unpin(struct srv_disk *d, const struct kb_file *file, struct srv_open *pin)
{
    struct device *v = device_of(d, file->disk);
    srv_workers_close_fd(&v->readers, srv_file_unpin(&v->files, pin));
}

/* Linux 5.9 and 5.10 may answer a read that would wait with 0 (readv(2), BUGS). */
static bool is_end_of_file(int fd, uint64_t position)
{
    struct stat st;
    return fstat(fd, &st) == 0 && position >= (uint64_t)st.st_size;
}

int64_t srv_disk_read_now(struct srv_disk *d, struct kb_file *file, uint64_t position, void *ret,
                          size_t size)
{
    struct srv_open *o = srv_file_try_pin((struct srv_file *)file);
    int64_t result = 0;
    if (o == NULL)
        return -KB_EAGAIN; /* opening may wait for the disk: a reader does it */
    if (d->options.never_read_now)
        result = -KB_EAGAIN;
    while (result >= 0 && (size_t)result < size) {
        struct iovec iov = {(uint8_t *)ret + result, size - (size_t)result};
        ssize_t n = preadv2(o->fd, &iov, 1, (off_t)(position + (uint64_t)result), RWF_NOWAIT);
        if (n == 0) {
            result = is_end_of_file(o->fd, position + (uint64_t)result) ? result : -KB_EAGAIN;
            break;
        }
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0) {
            /* A file system without non-waiting reads is read by a reader thread, too. */
            bool wait = errno == EAGAIN || errno == EOPNOTSUPP || errno == ENOSYS;
            result = wait ? -KB_EAGAIN : kb_err_from_errno(errno);
            break;
        }
        result += n;
    }
    srv_disk_unpin(d, file, o);
    return result;
}

void srv_disk_read(struct srv_disk *d, struct kb_read *r)
{
    struct device *v = device_of(d, r->file->disk);
    v->completions.outstanding++;
    (void)kb_file_ref(r->file);
    srv_workers_read(&v->readers, r);
}

int srv_disk_file_read(struct kb_file *file, uint64_t position, void *ret, size_t size)
{
    struct srv_file *f = (struct srv_file *)file;
    struct srv_open *o = NULL;
    int r = srv_file_pin(f, &o);
    if (r < 0)
        return r;
    for (size_t done = 0; r == 0 && done < size;) {
        ssize_t n = pread(o->fd, (uint8_t *)ret + done, size - done, (off_t)(position + done));
        if (n > 0)
            done += (size_t)n;
        else if (n == 0 || errno != EINTR)
            r = n == 0 ? -KB_EIO : kb_err_from_errno(errno);
    }
    int fd = srv_file_unpin(f->files, o);
    if (fd >= 0)
        (void)close(fd);
    return r;
}

/* ---- lanes and jobs ---- */

static struct srv_lane *lane_of(struct srv_disk *d, struct kb_lane lane)
{
    KB_ASSERT((unsigned)lane.kind < KB_LANE_COUNT_);
    return &device_of(d, lane.disk)->lanes[lane.kind];
}

void srv_disk_lane_write(struct srv_disk *d, struct kb_lane lane, struct kb_write *w)
{
    device_of(d, lane.disk)->completions.outstanding++;
    (void)kb_file_ref(w->file);
    srv_lane_stage(lane_of(d, lane), w, false);
}

void srv_disk_lane_job(struct srv_disk *d, struct kb_lane lane, struct kb_job *job)
{
    struct device *v = device_of(d, lane.disk);
    v->completions.outstanding++;
    srv_fs_job_queued(&v->files, job);
    srv_lane_stage(lane_of(d, lane), job, true);
}

void srv_disk_lane_hurry(struct srv_disk *d, struct kb_lane lane, const struct kb_job *job)
{
    srv_lane_hurry(lane_of(d, lane), job);
}

void srv_disk_submit(struct srv_disk *d)
{
    for (struct device *v = d->devices; v < d->devices + d->options.disks; v++) {
        const struct srv_lane_queue *appends = &v->lanes[KB_LANE_DATA].staged;
        if (appends->count > 0)
            v->files.pace.append_us = appends->entries[0].since_us;
        for (int i = 0; i < KB_LANE_COUNT_; i++)
            srv_lane_submit(&v->lanes[i]);
    }
}

uint64_t srv_disk_lane_stall_ms(struct srv_disk *d, struct kb_lane lane)
{
    return srv_lane_stall_ms(lane_of(d, lane));
}

void srv_disk_lane_sync_times(struct srv_disk *d, struct kb_lane lane, struct kb_histogram *ret)
{
    srv_lane_sync_times(lane_of(d, lane), ret);
}

void srv_disk_job(struct srv_disk *d, struct kb_job *job)
{
    struct device *v = device_of(d, job->disk_);
    v->completions.outstanding++;
    if (!job->computes_)
        srv_fs_job_queued(&v->files, job);
    srv_workers_job(job->computes_ ? &d->cpu : &v->jobs, job);
}

bool srv_disk_idle(const struct srv_disk *d, unsigned first_disk)
{
    for (unsigned i = first_disk; i < d->options.disks; i++) {
        if (d->devices[i].completions.outstanding > 0)
            return false;
    }
    return true;
}

size_t srv_disk_open_files(struct srv_disk *d)
{
    size_t count = 0;
    for (unsigned i = 0; i < d->options.disks; i++)
        count += srv_files_open_count(&d->devices[i].files);
    return count;
}

void srv_disk_lane_stats(struct srv_disk *d, struct kb_lane lane, uint64_t *ret_writes,
                         uint64_t *ret_syncs)
{
    srv_lane_figures(lane_of(d, lane), ret_writes, ret_syncs);
}
