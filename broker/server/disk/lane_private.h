#ifndef SRV_LANE_PRIVATE_H
#define SRV_LANE_PRIVATE_H

#include <pthread.h>

#include "broker/server/disk/file_private.h"
#include "broker/server/disk/completion_private.h"
#include "broker/server/disk/direct_private.h"
#include "broker/server/disk/parallel_private.h"
#include "broker/server/disk/sync.h"
#include "proto/base/env.h"
#include "proto/base/histogram.h"

/* One ordered lane of writes and barrier jobs with its own thread. The loop stages requests and
 * hands them over once per round; the thread takes all that waits, writes (adjacent writes of one
 * file become one pwritev; at most 16 MB and what exceeds it), reports written, syncs each dirty
 * file once, reports durable. Rounds grow by themselves while a sync runs. */
struct srv_lane_entry {
    void *request; /* kb_write or kb_job */
    uint64_t since_us;
    bool is_job;
    bool awaited; /* a write, or a job that says so: its age is a stall */
    bool hurried;
};
struct srv_lane_queue {
    struct srv_lane_entry *entries;
    size_t count;
    size_t capacity;
};
struct srv_lane {
    struct srv_files *files;
    struct srv_completions *completions;
    struct srv_lane_queue staged; /* the loop's */
    pthread_mutex_t lock;
    pthread_cond_t filled;
    struct srv_lane_queue inbox;  /* under lock */
    struct srv_lane_queue active; /* the thread's; replaced and cleared under lock */
    size_t active_done;           /* under lock: entries before this one are finished */
    uint64_t progress_us;         /* under lock: when that last moved */
    uint64_t ahead_us;            /* under lock: oldest awaited of `ahead`; 0 none */
    uint64_t gather_bytes;        /* under lock: what is still to come */
    bool has_hurried;             /* under lock: a waiting job may be */
    unsigned hurried_in_a_row;    /* the thread's */
    bool stopping;                /* under lock */
    bool started;
    pthread_t thread;
    uint64_t n_writes; /* under lock */
    struct kb_histogram syncs;
    struct srv_lane_item *items; /* the thread's, with what follows */
    size_t items_capacity;
    struct srv_direct direct;
    struct srv_lane_dirty *dirty;
    size_t dirty_capacity;
    struct srv_sync_file *sync_files;
    size_t sync_files_capacity;
    struct srv_parallel *parallel;
    unsigned threads_max;
    struct srv_lane_vector {
        struct iovec *iov;
        size_t capacity;
    } vectors[SRV_PARALLEL_THREADS_MAX];
    struct srv_post *posts;
    size_t posts_count, posts_capacity;
    uint64_t gather_us; /* the next round may wait so long for gather_bytes */
    struct kb_job **ahead;
    size_t ahead_capacity;
};

/* Up to threads_max threads write the files of a large round. 0 or negative; release either way. */
int srv_lane_init(struct srv_lane *l, const char *name, unsigned threads_max,
                  struct srv_files *files, struct srv_completions *completions);
/* Finish what was handed over and end the thread. */
void srv_lane_stop(struct srv_lane *l);
void srv_lane_release(struct srv_lane *l);
/* Loop: queue a request; it starts with the next srv_lane_submit. */
void srv_lane_stage(struct srv_lane *l, void *request, bool is_job);
void srv_lane_submit(struct srv_lane *l);
/* Loop: implements kb_lane_hurry, for a lane that has only jobs. */
void srv_lane_hurry(struct srv_lane *l, const struct kb_job *job);
/* How long the oldest write or awaited job has been waiting without anything in this lane coming to
 * an end. */
uint64_t srv_lane_stall_ms(struct srv_lane *l);
void srv_lane_figures(struct srv_lane *l, uint64_t *ret_writes, uint64_t *ret_syncs);
void srv_lane_sync_times(struct srv_lane *l, struct kb_histogram *ret);

#endif
