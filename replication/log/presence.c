#include "replication/log/presence.h"

#include "replication/log/impl.h"

struct check {
    struct log_job j;
    char *path;
    int64_t base_offset;
};

static int check_run(struct kb_job *job, struct kb_fs *fs)
{
    struct kb_fs_stat st;
    int r = kb_fs_stat(fs, ((struct check *)LOG_JOB_OF(job))->path, &st);
    return r == 0 && st.type == KB_FS_NONE ? -KB_ENOENT : 0;
}

static void check_finish(struct log *log, struct log_job *j, int result)
{
    log->lacks_segment = result == -KB_ENOENT;
    log->lacking_base_offset = ((struct check *)j)->base_offset;
}

static void check_release(struct log_work *work)
{
    (void)kb_free(((struct check *)work)->path);
    (void)kb_free(work);
}

void log_presence_check(struct log *log)
{
    KB_ASSERT(log_is_open(log));
    struct check *c = kb_new(struct check);
    c->base_offset = log_active(log)->base_offset;
    for (size_t i = 0; log->lacks_segment && i < log->segment_count; i++) {
        if (log->segments[i]->base_offset == log->lacking_base_offset)
            c->base_offset = log->lacking_base_offset;
    }
    c->path = log_segment_path(log->dir, c->base_offset, ".log");
    log_job_lane_unawaited(log, &c->j, check_run, check_finish, check_release);
}

bool log_segment_is_missing(const struct log *log)
{
    return log->lacks_segment;
}
