#include "broker/server/env.h"

#include <event2/event.h>
#include <openssl/rand.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "broker/server/base/batching.h"
#include "broker/server/base/log_sink.h"
#include "broker/server/base/memory.h"
#include "broker/server/base/thread.h"
#include "broker/server/bucket/bucket.h"
#include "broker/server/certificates.h"
#include "broker/server/disk/disk.h"
#include "broker/server/net/net.h"
#include "broker/server/net/tls_client.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define POOL_KEEP_BYTES ((size_t)4 * 1024 * 1024)
#define STEPS_PER_ROUND 8 /* deliveries at the end of a round, before new events are looked at */
#define ROUND_FOREVER UINT64_MAX
#define UPKEEP_MS 5000
#define FDS_PER_NETWORK_THREAD ((size_t)6)

struct srv_env {
    struct kb_env base;
    struct srv_env_options options;
    struct srv_loop loop;
    struct srv_disk *disk;
    struct srv_net *net;
    struct srv_bucket *bucket;
    struct srv_certificates *certificates;
    struct kb_timer *upkeep_timer;
    uint64_t rounds;
    bool stopping;
};

static struct srv_env *env_of(struct kb_env *ke)
{
    return (struct srv_env *)ke;
}

/* ---- time, chance ---- */

static uint64_t now_us(struct kb_env *ke)
{
    (void)ke;
    return srv_now_us();
}

static int64_t wall_ms(struct kb_env *ke)
{
    return srv_wall_ms();
}

static void random_bytes(struct kb_env *ke, void *ret, size_t size)
{
    uint8_t *p = ret;
    (void)ke;
    while (size > 0) {
        int step = size < 65536 ? (int)size : 65536;
        int r = RAND_bytes(p, step);
        KB_ASSERT(r == 1);
        p += step;
        size -= (size_t)step;
    }
}

static struct kb_timer *timer_new(struct kb_env *ke, kb_timer_fn *fn, void *arg)
{
    return srv_timer_new(&env_of(ke)->loop.timers, ke, fn, arg);
}

/* ---- network ---- */

static const struct srv_transport *
transport_of(struct srv_env *e, const struct kb_conn_options *options, bool outgoing)
{
    if (options->tls != NULL)
        return srv_tls_client_transport(options->tls);
    const struct srv_transport *tls = srv_certificates_transport(e->certificates, options->listener,
                                                                 outgoing);
    return tls != NULL ? tls : e->options.transport;
}

static void conn_certificate(const struct kb_conn *conn, int32_t node_id,
                             struct kb_certificate *ret)
{
    srv_certificates_describe(env_of(conn->env)->certificates, conn, node_id, ret);
}

static bool conn_certificate_names(const struct kb_conn *conn, const char *host)
{
    return srv_certificates_names(env_of(conn->env)->certificates, conn, host);
}

static int64_t certificate_expiry_ms(struct kb_env *ke, const char *listener)
{
    return srv_certificates_expiry_ms(env_of(ke)->certificates, listener);
}

static uint64_t failed_handshakes(struct kb_env *ke)
{
    return srv_net_failed_handshakes(env_of(ke)->net);
}

static int env_listen(struct kb_env *ke, const char *host, uint16_t port,
                      const struct kb_conn_options *options, kb_accept_fn *fn, void *arg,
                      struct kb_listener **ret)
{
    struct srv_env *e = env_of(ke);
    return srv_net_listen(e->net, transport_of(e, options, false), host, port, options, fn, arg,
                          ret);
}

static struct kb_conn *env_connect(struct kb_env *ke, const char *host, uint16_t port,
                                   uint64_t timeout_ms, const struct kb_conn_options *options,
                                   const struct kb_conn_handler *handler, void *user)
{
    struct srv_env *e = env_of(ke);
    return srv_net_connect(e->net, transport_of(e, options, true), host, port, timeout_ms, options,
                           handler, user);
}

static struct kb_lookup *env_lookup(struct kb_env *ke, const char *host, kb_lookup_fn *fn,
                                    void *arg)
{
    return srv_net_lookup(env_of(ke)->net, host, fn, arg);
}

/* ---- disk ---- */

static struct kb_file *file_new(struct kb_env *ke, unsigned disk, const char *path)
{
    return srv_disk_file_new(env_of(ke)->disk, ke, disk, path);
}

static void file_release(struct kb_file *kf)
{
    srv_disk_file_release(env_of(kf->env)->disk, kf);
}

static void file_set_path(struct kb_file *kf, const char *path)
{
    srv_disk_file_set_path(env_of(kf->env)->disk, kf, path);
}

static int64_t read_now(struct kb_env *ke, struct kb_file *file, uint64_t position, void *ret,
                        size_t size)
{
    return srv_disk_read_now(env_of(ke)->disk, file, position, ret, size);
}

static void read_file(struct kb_env *ke, struct kb_read *r)
{
    srv_disk_read(env_of(ke)->disk, r);
}

static void lane_write(struct kb_env *ke, struct kb_lane lane, struct kb_write *w)
{
    srv_disk_lane_write(env_of(ke)->disk, lane, w);
}

static void lane_job(struct kb_env *ke, struct kb_lane lane, struct kb_job *job)
{
    srv_disk_lane_job(env_of(ke)->disk, lane, job);
}

static void lane_hurry(struct kb_env *ke, struct kb_lane lane, struct kb_job *job)
{
    srv_disk_lane_hurry(env_of(ke)->disk, lane, job);
}

static void env_job(struct kb_env *ke, struct kb_job *job)
{
    srv_disk_job(env_of(ke)->disk, job);
}

static uint64_t lane_stall_ms(struct kb_env *ke, struct kb_lane lane)
{
    return srv_disk_lane_stall_ms(env_of(ke)->disk, lane);
}

static void lane_sync_times(struct kb_env *ke, struct kb_lane lane, struct kb_histogram *ret)
{
    srv_disk_lane_sync_times(env_of(ke)->disk, lane, ret);
}

/* ---- the end ---- */

static void env_exit(struct kb_env *ke, int status, const char *reason)
{
    struct srv_env *e = env_of(ke);
    if (e->options.exit_fn != NULL) {
        e->options.exit_fn(e->options.exit_arg, status, reason);
        return;
    }
    srv_log_flush();
    _exit(status);
}

static const struct kb_env_ops ops = {
    .now_us = now_us,
    .wall_ms = wall_ms,
    .random = random_bytes,
    .timer_new = timer_new,
    .timer_arm = srv_timer_arm,
    .timer_cancel = srv_timer_cancel,
    .timer_armed = srv_timer_armed,
    .timer_free = srv_timer_free,
    .listen = env_listen,
    .listener_port = srv_listener_port,
    .listener_close = srv_listener_close,
    .connect = env_connect,
    .conn_set_handler = srv_conn_set_handler,
    .conn_send = srv_conn_send,
    .conn_queued_bytes = srv_conn_queued_bytes,
    .conn_partial_frame = srv_conn_partial_frame,
    .conn_congested = srv_conn_congested,
    .conn_pause = srv_conn_pause,
    .conn_resume = srv_conn_resume,
    .conn_set_limits = srv_conn_set_limits,
    .conn_make_link = srv_conn_make_link,
    .conn_make_client = srv_conn_make_client,
    .conn_close = srv_conn_close,
    .conn_reset = srv_conn_reset,
    .lookup = env_lookup,
    .lookup_cancel = srv_net_lookup_cancel,
    .tls_new = srv_tls_client_new,
    .tls_fingerprint = srv_tls_client_fingerprint,
    .tls_free = srv_tls_client_free,
    .conn_certificate = conn_certificate,
    .conn_certificate_names = conn_certificate_names,
    .certificate_expiry_ms = certificate_expiry_ms,
    .failed_handshakes = failed_handshakes,
    .file_release = file_release,
    .file_new = file_new,
    .file_set_path = file_set_path,
    .lane_write = lane_write,
    .lane_job = lane_job,
    .lane_hurry = lane_hurry,
    .job = env_job,
    .lane_stall_ms = lane_stall_ms,
    .lane_sync_times = lane_sync_times,
    .read_now = read_now,
    .read = read_file,
    .thread_groups = srv_thread_groups,
    .exit = env_exit,
};

/* ---- set up and tear down ---- */

static unsigned count_disks(const struct srv_config *c)
{
    unsigned count = 1;
    for (size_t i = 0; i < c->log_dirs_count && !c->controller_only; i++)
        count += strcmp(c->log_dirs[i], c->log_dir) != 0;
    return count;
}

static size_t descriptors_max(void)
{
    struct rlimit limit = {.rlim_cur = 1024};
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    return limit.rlim_cur < 1048576 ? (size_t)limit.rlim_cur : 1048576;
}

static size_t bucket_descriptors(const struct srv_env_options *o)
{
    return o->bucket != NULL ? MIN(descriptors_max() / 5, SRV_BUCKET_DESCRIPTORS) : 0;
}

/* Shares of the descriptor limit: half for files, network threads and the bucket, the rest for
 * clients but for a reserve that peers, listeners and the process itself need. */
static void fill_options(struct srv_env_options *o, const struct srv_env_options *given)
{
    if (given != NULL)
        *o = *given;
    size_t fds = descriptors_max();
    size_t reserve = fds / 8 < 4096 ? fds / 8 : 4096;
    if (o->pool_keep_bytes == 0)
        o->pool_keep_bytes = POOL_KEEP_BYTES;
    if (o->network_threads * FDS_PER_NETWORK_THREAD > reserve)
        o->network_threads = (unsigned)(reserve / FDS_PER_NETWORK_THREAD);
    if (o->open_files_max == 0)
        o->open_files_max = (fds / 2 < 16384 ? fds / 2 : 16384) - bucket_descriptors(o) -
                            o->network_threads * FDS_PER_NETWORK_THREAD;
    if (o->conns_max == 0)
        o->conns_max = fds - (fds / 2 < 16384 ? fds / 2 : 16384) - reserve;
    if (o->controls_max == 0)
        o->controls_max = reserve / 2;
    if (o->disks == 0)
        o->disks = o->config != NULL ? count_disks(o->config) : 1;
    if (o->reader_threads == 0)
        o->reader_threads = 2;
    if (o->job_threads == 0)
        o->job_threads = 2;
    if (o->transport == NULL)
        o->transport = &srv_transport_plaintext;
}

/* A handshake usually holds 100 KB, and a hostile client can make it 250 KB. */
static struct srv_handshake_limits handshake_limits(const struct srv_config *c)
{
    enum { MEMORY_PER_SLOT_BYTES = 2 << 20, SLOTS_MAX = 512 };
    int64_t slots = srv_config_int(c, "kvorum.memory.max.bytes") / MEMORY_PER_SLOT_BYTES;
    return (struct srv_handshake_limits){
        .slots = slots < SLOTS_MAX ? (size_t)slots : SLOTS_MAX,
        .per_address_max = (size_t)srv_config_int(c, "kvorum.ssl.handshakes.per.ip.max"),
        .timeout_ms = (uint64_t)srv_config_int(c, "kvorum.ssl.handshake.timeout.ms"),
    };
}

static void upkeep(void *arg)
{
    struct srv_env *e = arg;
    srv_memory_trim();
    srv_threads_sample(srv_now_us());
    kb_timer_arm(e->upkeep_timer, UPKEEP_MS);
}

int srv_env_new(const struct srv_env_options *options, struct srv_env **ret)
{
    (void)signal(SIGPIPE, SIG_IGN);
    struct srv_env *e = kb_new(struct srv_env);
    e->base.ops = &ops;
    fill_options(&e->options, options);
    e->base.cpu_threads = e->options.cpu_threads;
    e->base.handover_bytes = (size_t)32 << 10;
    struct srv_disk_options disk = {.disks = e->options.disks,
                                    .open_files_max = e->options.open_files_max,
                                    .reader_threads = e->options.reader_threads,
                                    .job_threads = e->options.job_threads,
                                    .cpu_threads = kb_cpu_jobs_max(&e->base),
                                    .append_threads = e->options.cpu_threads,
                                    .never_read_now = e->options.never_read_now};
    struct srv_net_options net = {.pool_keep_bytes = e->options.pool_keep_bytes,
                                  .conns_max = e->options.conns_max,
                                  .controls_max = e->options.controls_max};
    int r = srv_loop_init(&e->loop);
    if (r < 0)
        goto fail;
    r = srv_disk_new(&disk, &e->loop.mailbox, &e->disk);
    if (r < 0) {
        srv_loop_release(&e->loop);
        goto fail;
    }
    if (e->options.config != NULL) {
        e->certificates = srv_certificates_new(&e->base, e->options.config);
        net.handshakes = handshake_limits(e->options.config);
        net.handshakes.threads = e->options.network_threads;
    }
    e->net = srv_net_new(&net, &e->base, &e->loop, e->disk);
    if (e->options.bucket != NULL) {
        e->bucket = srv_bucket_new(e->options.bucket, &e->base, &e->loop.mailbox,
                                   bucket_descriptors(&e->options));
        e->base.bucket = srv_bucket_base(e->bucket);
    }
    e->upkeep_timer = timer_new(&e->base, upkeep, e);
    upkeep(e);
    r = srv_net_start_threads(e->net, e->options.network_threads);
    if (r < 0) {
        (void)srv_env_free(e);
        return r;
    }
    *ret = e;
    return 0;
fail:
    (void)srv_bucket_setting_free(e->options.bucket);
    (void)kb_free(e);
    return r;
}

bool srv_env_may_hang(struct srv_env *e)
{
    return !srv_disk_idle(e->disk, 1);
}

void srv_env_halt(struct srv_env *e)
{
    srv_bucket_halt(e->bucket);
    srv_disk_halt(e->disk);
    srv_net_halt(e->net);
}

struct srv_env *srv_env_free(struct srv_env *e)
{
    if (e == NULL)
        return NULL;
    srv_env_halt(e);
    e->bucket = srv_bucket_free(e->bucket);
    e->net = srv_net_free(e->net);
    e->disk = srv_disk_free(e->disk);
    e->certificates = srv_certificates_free(e->certificates);
    e->upkeep_timer = kb_timer_free(e->upkeep_timer);
    srv_loop_release(&e->loop);
    return kb_free(e);
}

struct kb_env *srv_env_base(struct srv_env *e)
{
    return &e->base;
}

struct srv_certificates *srv_env_certificates(struct srv_env *e)
{
    return e->certificates;
}

struct srv_mailbox *srv_env_mailbox(struct srv_env *e)
{
    return &e->loop.mailbox;
}

struct event_base *srv_env_loop(struct srv_env *e)
{
    return e->loop.events;
}

struct resolving {
    srv_env_resolved_fn *fn;
    void *arg;
};

static void on_resolved(void *arg, int result, const struct srv_addresses *addresses)
{
    struct resolving *r = arg;
    (void)addresses;
    r->fn(r->arg, result);
    (void)kb_free(r);
}

void srv_env_resolve(struct srv_env *e, const char *host, srv_env_resolved_fn *fn, void *arg)
{
    struct resolving *r = kb_new(struct resolving);
    *r = (struct resolving){fn, arg};
    (void)srv_resolve(srv_net_resolver(e->net), host, on_resolved, r);
}

/* ---- rounds ---- */

/* Deliver what the callbacks of this round left to do. True when there may be more. */
static bool finish_round(struct srv_env *e)
{
    bool moved = true;
    srv_net_receive(e->net);
    bool soon = srv_timers_run_soon(&e->loop.timers);
    e->rounds++;
    srv_disk_submit(e->disk); /* the disk starts before the sending does */
    srv_loop_slice_reset(&e->loop);
    for (int i = 0; i < STEPS_PER_ROUND && moved && !srv_loop_slice_over(&e->loop); i++)
        moved = srv_net_step(e->net);
    srv_loop_slice_reset(&e->loop); /* the events that follow have one of their own */
    srv_disk_submit(e->disk);
    return srv_net_end_round(e->net, moved || soon || !TAILQ_EMPTY(&e->loop.timers.soon));
}

static void round_nothing(void *arg)
{
    (void)arg;
}

void srv_env_round(struct srv_env *e, uint64_t wait_ms)
{
    bool may_wait = !finish_round(e) && wait_ms != 0 && !e->stopping;
    struct kb_timer *limit = NULL;
    if (may_wait && wait_ms != ROUND_FOREVER) {
        limit = timer_new(&e->base, round_nothing, NULL);
        kb_timer_arm(limit, wait_ms);
    }
    srv_loop_run_once(&e->loop, may_wait);
    (void)kb_timer_free(limit);
    (void)finish_round(e);
}

static void *run(void *arg)
{
    struct srv_env *e = arg;
    struct srv_batching batching = {0};
    while (!e->stopping) {
        /* A callback in it may stop the loop as well: then nothing may be waited for. */
        bool more = finish_round(e) || e->stopping;
        if (srv_batching_update(&batching, srv_net_frames(e->net), srv_now_us()))
            srv_threads_set_batching(batching.on);
        srv_loop_run_once(&e->loop, !more);
    }
    (void)finish_round(e);
    e->stopping = false;
    return NULL;
}

void srv_env_run(struct srv_env *e)
{
    srv_thread_run_state(run, e);
}

void srv_env_stop(struct srv_env *e)
{
    e->stopping = true;
}

int srv_env_quiesce(struct srv_env *e, uint64_t limit_ms)
{
    uint64_t end_us = srv_now_us() + limit_ms * 1000;
    while (!srv_disk_idle(e->disk, 0)) {
        uint64_t now = srv_now_us();
        if (now >= end_us)
            return -KB_ETIMEDOUT;
        srv_env_round(e, (end_us - now) / 1000 + 1);
    }
    return 0;
}

void srv_env_stats(struct srv_env *e, struct srv_env_stats *ret)
{
    struct srv_net_stats net = srv_net_stats(e->net);
    *ret = (struct srv_env_stats){
        .connections = net.connections,
        .reading_stopped = net.reading_stopped,
        .bytes_read = net.bytes_read,
        .bytes_sent = net.bytes_sent,
        .cold_reads = net.cold_reads,
        .sendfile_bytes = net.sendfile_bytes,
        .open_files = srv_disk_open_files(e->disk),
        .rounds = e->rounds,
    };
    for (int i = 0; i < KB_LANE_COUNT_; i++)
        srv_disk_lane_stats(e->disk, kb_lane_of(0, (enum kb_lane_kind)i), &ret->lane_writes[i],
                            &ret->lane_syncs[i]);
}
