#ifndef SRV_FS_PRIVATE_H
#define SRV_FS_PRIVATE_H

#include "proto/base/env.h"

struct srv_files;

/* kb_fs over POSIX. Any number of jobs may use their own at the same time; they share the broker's
 * list of locked files, which has a mutex. */
struct srv_fs {
    struct kb_fs fs;
    struct srv_files *files;
    uint64_t working_since_us; /* since the last pause; 0 unless the job is housekeeping */
};
void srv_fs_init(struct srv_fs *fs, struct srv_files *files);

/* Call once for each job, before a thread can take it. */
void srv_fs_job_queued(struct srv_files *files, const struct kb_job *job);
/* Run the job on the calling thread and return its result. */
int srv_fs_job_run(struct srv_files *files, struct kb_job *job);

#endif
