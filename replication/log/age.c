/* A time index has no checksum, and a truncated one makes its segment look older. So the batches
 * after its last entry are read before the segment expires, unless recovery has done that. */
#include "replication/log/clean.h"
#include "replication/log/impl.h"

enum { STEP_BYTES = 4 << 20 }; /* a shutdown waits for one step */

struct age_job {
    struct log_job j;
    char *path;
    uint32_t layout;
    struct log_scan scan;
    uint64_t pause_position;
    int64_t max_timestamp, max_timestamp_offset;
};

static void age_release(struct log_work *work)
{
    struct age_job *a = (struct age_job *)work;
    (void)kb_free(a->path);
    (void)kb_free(a);
}

static int note_batch(void *arg, const struct log_head *h, const uint8_t *batch, uint64_t position)
{
    struct age_job *a = arg;
    if (h->max_timestamp > a->max_timestamp) {
        a->max_timestamp = h->max_timestamp;
        a->max_timestamp_offset = h->last_offset;
    }
    return position >= a->pause_position;
}

static int age_run(struct kb_job *job, struct kb_fs *fs)
{
    struct age_job *a = (struct age_job *)LOG_JOB_OF(job);
    struct kb_fd *fd = NULL;
    int r = kb_fs_open(fs, a->path, KB_FS_READ, &fd);
    if (r == 0)
        r = log_scan_run(fs, fd, &a->scan);
    (void)kb_fs_close(fs, fd);
    return r;
}

static void age_finish(struct log *log, struct log_job *j, int result)
{
    const struct age_job *a = (struct age_job *)j;
    log->checking_age = false;
    if (a->layout != log->layout || !log_clean_allowed(log))
        return;
    struct log_segment *s = log->segments[log_segment_find(log, a->scan.segment_base)];
    if (a->max_timestamp > s->max_timestamp) {
        s->max_timestamp = a->max_timestamp;
        s->max_timestamp_offset = a->max_timestamp_offset;
    }
    /* An unreadable batch ends the check, or its segment would never expire. */
    s->age_check = (struct log_age_check){result == 0 && a->scan.stopped != 0, a->scan.position};
    if (s->age_check.needed)
        log_check_age(log, s);
}

void log_check_age(struct log *log, const struct log_segment *s)
{
    if (log->checking_age)
        return;
    struct age_job *a = kb_new(struct age_job);
    a->path = kb_strdup(kb_file_path(s->file));
    a->layout = log->layout;
    a->scan = (struct log_scan){.segment_base = s->base_offset,
                                .position = s->age_check.position,
                                .limit = s->size_bytes,
                                .next_offset = s->base_offset,
                                .stop_offset = INT64_MAX,
                                .epoch = -1,
                                .check_crc = true,
                                .fn = note_batch,
                                .arg = a};
    log_scan_trust(&a->scan);
    a->pause_position = s->age_check.position + STEP_BYTES;
    a->max_timestamp = -1;
    log->checking_age = true;
    log_job_background(log, &a->j, age_run, age_finish, age_release);
}

bool log_is_checking_age(const struct log *log)
{
    return log->checking_age;
}
