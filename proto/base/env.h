#ifndef KB_ENV_H
#define KB_ENV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/bytes.h"
#include "proto/base/flow.h"

/* The seam: the only door from a broker to the world. broker/server implements it with libevent,
 * threads and Linux; tests/sim with a virtual clock, a lying network and a lying disk.
 *
 * One env belongs to one broker. Every function is called on the state loop and every callback runs
 * there, one at a time, and never from inside the call that asked for it (an answer is always a
 * later event). Exceptions are named: kb_fs_* runs only inside jobs.
 *
 * Nothing here aborts on behalf of the world: failures arrive as negative kb_err results. */

struct kb_env;
struct kb_bucket;
struct kb_histogram;
struct kb_timer;
struct kb_listener;
struct kb_certificate;
struct kb_conn;
struct kb_lookup;
struct kb_tls;
struct kb_fs;
struct kb_fd;

/* ---- time, chance ---------------------------------------------------------------------------- */

/* Monotonic clock that counts suspended time (CLOCK_BOOTTIME); never 0. Read afresh at each call.
 */
uint64_t kb_env_now_ms(struct kb_env *env);
uint64_t kb_env_now_us(struct kb_env *env);
/* Wall clock, ms since 1970; may jump. Only for record timestamps, retention and people. */
int64_t kb_env_wall_ms(struct kb_env *env);
void kb_env_random(struct kb_env *env, void *ret, size_t size);
uint64_t kb_env_random_u64(struct kb_env *env);

/* ---- timers ---------------------------------------------------------------------------------- */

typedef void kb_timer_fn(void *arg);
struct kb_timer *kb_timer_new(struct kb_env *env, kb_timer_fn *fn, void *arg);
/* Fire once, delay_ms from now (0 = soon, after the events already waiting); replaces a former
 * time. */
void kb_timer_arm(struct kb_timer *t, uint64_t delay_ms);
void kb_timer_cancel(struct kb_timer *t);
bool kb_timer_armed(const struct kb_timer *t);
/* Cancels; NULL accepted; returns NULL. Legal inside its own callback. */
struct kb_timer *kb_timer_free(struct kb_timer *t);

/* ---- connections: streams of frames ------------------------------------------------------------
 * A frame is a big-endian int32 size, then that many bytes. A size below 0 or above the limit
 * closes the connection with KB_CLOSE_BAD_FRAME. */

enum kb_close_reason {
    KB_CLOSE_LOCAL,       /* kb_conn_close was called */
    KB_CLOSE_PEER,        /* the other side ended it (FIN) or reset it */
    KB_CLOSE_REFUSED,     /* connect: nobody listens there: that process is not running */
    KB_CLOSE_UNREACHABLE, /* connect: no route */
    KB_CLOSE_TIMEOUT,     /* connect took longer than its limit */
    KB_CLOSE_BAD_FRAME,   /* size out of bounds */
    KB_CLOSE_STALE_RANGE, /* a file range in the output queue was truncated (replication rule 2.10)
                           */
    KB_CLOSE_ERROR,       /* any other failure */
    KB_CLOSE_HANDSHAKE,   /* the TLS handshake failed; the cause has been logged */
    KB_CLOSE_UNRESOLVED,  /* connect: the host name has no address */
    KB_CLOSE_REASON_MAX_
};
const char *kb_close_reason_name(enum kb_close_reason reason);

/* "TLS" or "HTTP" if this size prefix is really the start of that protocol, else NULL. All such
 * sizes exceed 350 MiB. The server refuses them as a connection's first frame under any limit. */
const char *kb_foreign_protocol(uint32_t size_prefix);

struct kb_conn_handler {
    /* An outgoing connection is established. */
    void (*on_open)(struct kb_conn *conn, void *user);
    /* A whole frame, without its size prefix. frame is borrowed: take a reference to keep it. */
    void (*on_frame)(struct kb_conn *conn, void *user, struct kb_block *frame);
    /* Queued output fell to a quarter of the high mark or below, after being above the high mark.
     * May be NULL. */
    void (*on_drain)(struct kb_conn *conn, void *user);
    /* Last call, exactly once; conn is gone when it returns. */
    void (*on_close)(struct kb_conn *conn, void *user, enum kb_close_reason reason);
};

struct kb_conn_options {
    uint32_t frame_bytes_max; /* larger frames close the connection */
    uint32_t send_high_bytes; /* kb_conn_congested is true above it */
    struct kb_budget *budget; /* frames are charged to it while referenced; reading stops, in all
                                 connections that share it, while it is exhausted; awaited_bytes is
                                 set again and again meanwhile. May be NULL: never stops (control
                                 links, replication rule 9.6). */
    /* Charged for the output, and may stop the input. NULL: a link between brokers, which is served
     * before clients and may bring one frame larger than the whole of `budget`. */
    struct kb_flow *flow;
    bool control; /* small frames, lowest latency. What comes first on an accepted
                     connection says who is there and has at most 64 KB. */
    /* Listeners only; may be NULL. A connection has arrived, but the process has descriptors for
     * no more than conns_max. It is closed unseen, unless the callee closes another one and returns
     * true. arg is that of kb_env_listen. */
    bool (*on_full)(void *arg, size_t conns_max, const char *peer_host);
    /* The configured listener whose TLS settings apply, also to an outgoing connection. Borrowed
     * during the call. NULL = plaintext. */
    const char *listener;
    /* Outgoing only, in place of a listener's settings. Borrowed during the call; may be NULL. */
    const struct kb_tls *tls;
};

/* A new incoming connection: the callee sets a handler at once with kb_conn_set_handler, or closes
 * it. With TLS, the handshake is complete. */
typedef void kb_accept_fn(struct kb_conn *conn, const char *peer_host, uint16_t peer_port,
                          void *arg);
/* 0, -KB_EADDRINUSE, -KB_EPERM, -KB_EUNREACHABLE (no such address) or -KB_EIO. host "" or "0.0.0.0"
 * = all addresses. Port 0 takes a free one. The options apply to every accepted connection. */
int kb_env_listen(struct kb_env *env, const char *host, uint16_t port,
                  const struct kb_conn_options *options, kb_accept_fn *fn, void *arg,
                  struct kb_listener **ret);
uint16_t kb_listener_port(const struct kb_listener *l);
/* Stops accepting; accepted connections live on. NULL accepted; returns NULL. */
struct kb_listener *kb_listener_close(struct kb_listener *l);

/* Start connecting; never fails at once: on_open or on_close follows. timeout_ms bounds resolving
 * and connecting. */
struct kb_conn *kb_env_connect(struct kb_env *env, const char *host, uint16_t port,
                               uint64_t timeout_ms, const struct kb_conn_options *options,
                               const struct kb_conn_handler *handler, void *user);
void kb_conn_set_handler(struct kb_conn *conn, const struct kb_conn_handler *handler, void *user);
/* Queue whole frames, size prefixes included. Takes the slices; *chain is empty afterwards. Legal
 * before on_open. Order is kept. Void after close. */
void kb_conn_send(struct kb_conn *conn, struct kb_chain *chain);
uint64_t kb_conn_queued_bytes(const struct kb_conn *conn);
/* What has come of a frame that is not whole yet, behind its size prefix, and the size which that
 * announced. Empty between frames. The bytes are the connection's, valid in this callback.
 * In on_close with KB_CLOSE_BAD_FRAME, the size is the prefix that was refused. */
struct kb_view kb_conn_partial_frame(const struct kb_conn *conn, uint32_t *ret_size);
/* Queued output is above send_high_bytes. */
bool kb_conn_congested(const struct kb_conn *conn);
/* Stop and resume delivery of frames (one already being delivered excepted). */
void kb_conn_pause(struct kb_conn *conn);
void kb_conn_resume(struct kb_conn *conn);
/* Replace these two options. Only between frames: in the accept callback, in on_frame, or during a
 * pause that began there. */
void kb_conn_set_limits(struct kb_conn *conn, uint32_t frame_bytes_max, struct kb_budget *budget);
/* An accepted connection has turned out to come from another node: no budget holds it back any
 * more. Only in on_frame, before anything has been sent. */
void kb_conn_make_link(struct kb_conn *conn, uint32_t frame_bytes_max, uint32_t send_high_bytes);
/* The reverse, at the same moment: a client has connected to the listener for nodes. Takes the
 * limits, the budget and the flow from options. */
void kb_conn_make_client(struct kb_conn *conn, const struct kb_conn_options *options);
/* Drop queued output and close; on_close(KB_CLOSE_LOCAL) follows as an event. */
void kb_conn_close(struct kb_conn *conn);
/* The same for kb_flow_tick. */
void kb_conn_evict(struct kb_flow_account *output);
/* Send what is queued, then close. */
void kb_conn_close_after_send(struct kb_conn *conn);
/* As kb_conn_close, but the other side sees a reset instead of the end of the stream. */
void kb_conn_reset(struct kb_conn *conn);

/* Look up the addresses of a host. fn gets them as numeric hosts, valid during the call; none if
 * the name does not resolve. The handle is valid until fn is called or the lookup is cancelled. */
typedef void kb_lookup_fn(void *arg, const char *const *addresses, size_t count);
struct kb_lookup *kb_env_lookup(struct kb_env *env, const char *host, kb_lookup_fn *fn, void *arg);
/* NULL accepted; returns NULL. */
struct kb_lookup *kb_lookup_cancel(struct kb_lookup *l);

/* The name in the client's certificate after ssl.principal.mapping.rules, without "User:" and
 * without control characters. NULL if there is none. Valid until on_close returns. */
const char *kb_conn_principal(const struct kb_conn *conn);
/* On the listener for nodes: the other side's certificate is valid only for a client, so it must
 * not be admitted as a node. */
bool kb_conn_is_client_only(const struct kb_conn *conn);
/* The certificate of the other side, which claims to be this node (proto/base/certificate.h). Call
 * these two once a frame has arrived. */
void kb_conn_certificate(const struct kb_conn *conn, int32_t node_id, struct kb_certificate *ret);
/* Whether it is valid for host. False without a certificate, or if host is NULL. */
bool kb_conn_certificate_names(const struct kb_conn *conn, const char *host);
/* When the certificate chain of this listener expires, in ms since 1970. 0 without TLS. */
int64_t kb_env_certificate_expiry_ms(struct kb_env *env, const char *listener);
/* The TLS handshakes of accepted connections that have failed since the start. */
uint64_t kb_env_failed_handshakes(struct kb_env *env);

/* Why the TLS handshake failed, in on_close with KB_CLOSE_HANDSHAKE. NULL if it is unknown. */
const char *kb_conn_failure(const struct kb_conn *conn);

/* A TLS client's settings, as Kafka's ssl.* keys. get returns NULL for a key that is not set. */
struct kb_tls_settings {
    const char *(*get)(const void *arg, const char *key);
    const void *arg;
};
/* These two read the stores, so they run only inside jobs. On failure, the first returns NULL and a
 * new string without secrets. The fingerprint changes when the contents of a store do. */
struct kb_tls *kb_tls_new(struct kb_env *env, const struct kb_tls_settings *s, char **ret_why);
uint64_t kb_tls_fingerprint(struct kb_env *env, const struct kb_tls_settings *s);
/* Connections that use it live on. NULL accepted; returns NULL. */
struct kb_tls *kb_tls_free(struct kb_tls *tls);

/* ---- files: handles, ordered writes, reads -----------------------------------------------------
 * Paths are absolute or relative to the broker's working directory. A kb_file names one file; the
 * world opens and closes descriptors as it likes.
 *
 * A *disk* is the number of one of the node's directories; the metadata directory has 0. Each disk
 * has its own lanes, background workers and readers, so one that hangs holds up no other. Each lane
 * works in order and waits for no other. */

enum { KB_DISKS_MAX = 33 }; /* 32 log directories and the metadata directory */

enum kb_lane_kind {
    KB_LANE_RAFT,  /* the metadata log, and a directory's small files */
    KB_LANE_DATA,  /* appends to partitions */
    KB_LANE_FILES, /* all other changes to their files, which must not delay those appends */
    KB_LANE_COUNT_
};
struct kb_lane {
    unsigned disk;
    enum kb_lane_kind kind;
};
static inline struct kb_lane kb_lane_of(unsigned disk, enum kb_lane_kind kind)
{
    return (struct kb_lane){disk, kind};
}

/* One reference; opens nothing. The disk's readers read it, and only its lanes may write it. */
struct kb_file *kb_file_new(struct kb_env *env, unsigned disk, const char *path);
struct kb_file *kb_file_ref(struct kb_file *f);
struct kb_file *kb_file_unref(struct kb_file *f); /* NULL accepted; returns NULL */
const char *kb_file_path(const struct kb_file *f);
/* The file was renamed (by a job); later use goes to the new path. */
void kb_file_set_path(struct kb_file *f, const char *path);
/* Bytes below the current end are about to be cut or replaced: ranges queued for sending that were
 * made before this call close their connection instead (replication rule 2.10). */
void kb_file_bump(struct kb_file *f);
uint32_t kb_file_generation(const struct kb_file *f);

/* A write, in lane order. The caller owns the request and keeps it until the last callback. A
 * lane's worker takes all that waits, writes, reports written, syncs each dirty file once, reports
 * durable. */
struct kb_write {
    /* Set by the caller. The file must exist. Slices must be blocks, not file ranges; the lane
     * holds the references in `chain` until the write is done and releases them then. */
    struct kb_file *file;
    uint64_t position;
    struct kb_chain chain;
    bool sync; /* false: on_durable is not called and nothing is synced for this write */
    /* With sync, for a journal: may bypass the page cache. It starts a file or continues the lane's
     * previous direct write. Up to 4 KiB after it may be zeroed, on_written must be NULL, and the
     * file is used for nothing else. */
    bool direct;
    /* result 0 or negative. on_written may be NULL. After a failed write on_durable is called with
     * the same error when sync is set; later writes to that file in the lane fail with -KB_EIO too.
     */
    void (*on_written)(struct kb_write *w, int result);
    void (*on_durable)(struct kb_write *w, int result);
    /* Private to the world. */
    struct kb_write *next_;
    struct kb_env *env_;
    void *private_[2];
};
void kb_lane_write(struct kb_env *env, struct kb_lane lane, struct kb_write *w);

/* A job: a function with the synchronous file calls, which shares nothing with the loop while it
 * runs: its inputs and results live in the struct around it. */
struct kb_job {
    int (*run)(struct kb_job *job, struct kb_fs *fs); /* off the loop */
    void (*done)(struct kb_job *job, int result);     /* on the loop, with what run returned */
    bool any_order;    /* in a lane: before or after its other requests, as suits it */
    bool awaited;      /* in a lane: writes are held back for it, so it can stall as they do */
    bool housekeeping; /* no append waits for it, so it may be slowed while clients write */
    bool computes_;
    unsigned disk_;
    struct kb_job *next_;
    struct kb_env *env_;
    void *private_[2];
};
/* Run in lane order, unless any_order: after all writes queued before (which are synced first if
 * they asked for it), before all queued later. */
void kb_lane_job(struct kb_env *env, struct kb_lane lane, struct kb_job *job);
/* Let a job that waits in the disk's KB_LANE_FILES pass those that are not hurried. Hurried jobs
 * keep their order, and cannot starve the others. Does nothing if the job has begun. */
void kb_lane_hurry(struct kb_env *env, struct kb_job *job);
/* Run on a background worker of this disk, in no order with anything. For long work (compaction,
 * recovery scans). */
void kb_disk_job(struct kb_env *env, unsigned disk, struct kb_job *job);
/* The same on disk 0, for work that touches no log directory. */
void kb_env_job(struct kb_env *env, struct kb_job *job);
/* Run on a thread that only computes, so no disk can delay it. The job must not use its fs. */
void kb_cpu_job(struct kb_env *env, struct kb_job *job);
/* How many of those jobs can run at once: at least 3, so that short ones can pass long ones. */
unsigned kb_cpu_jobs_max(const struct kb_env *env);
/* Age in ms of the lane's oldest unfinished write, sync or awaited job; 0 when there is none
 * (replication rule 9.4). KB_LANE_DATA includes KB_LANE_FILES, where appends wait for rolls. */
uint64_t kb_lane_stall_ms(struct kb_env *env, struct kb_lane lane);
/* How long the lane's sync rounds took. Empty if the env does not measure them. */
void kb_lane_sync_times(struct kb_env *env, struct kb_lane lane, struct kb_histogram *ret);

/* Read what is resident, without waiting. Bytes read (short only at the end of the file),
 * -KB_EAGAIN when it would wait for the disk, or another error. The one file call allowed on the
 * loop. */
int64_t kb_env_read_now(struct kb_env *env, struct kb_file *file, uint64_t position, void *ret,
                        size_t size);
/* Read by a reader thread. The caller owns the request until done runs. */
struct kb_read {
    struct kb_file *file;
    uint64_t position;
    void *buffer;
    size_t size;
    /* May be NULL. Runs on the reader's thread before `done`, unless the read has failed. */
    void (*inspect)(struct kb_read *r, size_t size);
    void (*done)(struct kb_read *r, int64_t result); /* bytes read or negative */
    struct kb_read *next_;
    struct kb_env *env_;
    void *private_[2];
};
void kb_env_read(struct kb_env *env, struct kb_read *r);

/* The CPU time of the threads that have one job. */
struct kb_thread_group {
    const char *name; /* static */
    uint32_t threads;
    uint64_t busy_us;         /* of all, since the start */
    uint32_t busiest_percent; /* of a core, used by the busiest thread in the last seconds */
};
enum { KB_THREAD_GROUPS_MAX = 16 };
/* Returns how many groups it has filled in: 0 if the env does not measure them. */
size_t kb_env_thread_groups(struct kb_env *env, struct kb_thread_group ret[KB_THREAD_GROUPS_MAX]);

/* The broker cannot go on (a failed sync, replication rule 9.3; a broken identity). The reason has
 * been logged. The world stops the process with this exit status, without running anything else. */
void kb_env_exit(struct kb_env *env, int status, const char *reason);

/* ---- synchronous file calls, only inside jobs -------------------------------------------------
 */

enum kb_fs_flags {
    KB_FS_READ = 0,
    KB_FS_WRITE = 1,     /* read and write */
    KB_FS_CREATE = 2,    /* with KB_FS_WRITE; existing files are opened */
    KB_FS_EXCLUSIVE = 4, /* with KB_FS_CREATE: -KB_EEXIST when it is there */
    KB_FS_TRUNCATE = 8,
};
/* 0 or -KB_ENOENT, -KB_EEXIST, -KB_ENOSPC, -KB_EPERM, -KB_EIO. */
int kb_fs_open(struct kb_fs *fs, const char *path, int flags, struct kb_fd **ret);
/* NULL accepted; returns NULL. Does not sync. */
struct kb_fd *kb_fs_close(struct kb_fs *fs, struct kb_fd *fd);
/* Bytes read; less than size only at the end of the file. Negative on failure. */
int64_t kb_fs_pread(struct kb_fs *fs, struct kb_fd *fd, void *ret, size_t size, uint64_t position);
/* All of it, or a negative error with an unknown part written. */
int kb_fs_pwrite(struct kb_fs *fs, struct kb_fd *fd, const void *data, size_t size,
                 uint64_t position);
int kb_fs_truncate(struct kb_fs *fs, struct kb_fd *fd, uint64_t size);
/* Reserve space without changing the size (FALLOC_FL_KEEP_SIZE). 0, -KB_ENOSPC, or
 * -KB_EUNSUPPORTED where the file system cannot. */
int kb_fs_allocate(struct kb_fs *fs, struct kb_fd *fd, uint64_t position, uint64_t size);
/* Data and size of a file opened with KB_FS_WRITE. */
int kb_fs_sync(struct kb_fs *fs, struct kb_fd *fd);
/* Write the file's dirty pages and wait for them, so that a later sync is short. It makes nothing
 * durable. An error counts as a failed sync, because the next sync does not report it again. */
int kb_fs_write_back(struct kb_fs *fs, struct kb_fd *fd);
/* Forget cached pages, so that later reads come from the disk (rule 8.1). Best effort. */
void kb_fs_drop_cache(struct kb_fs *fs, struct kb_fd *fd);
int64_t kb_fs_size(struct kb_fs *fs, struct kb_fd *fd);

enum kb_fs_type { KB_FS_NONE, KB_FS_FILE, KB_FS_DIR };
struct kb_fs_stat {
    enum kb_fs_type type; /* KB_FS_NONE: not there */
    uint64_t size;
    uint64_t allocated_bytes; /* of a file on its volume, with what is reserved after its end */
    int64_t modified_wall_ms;
};
int kb_fs_stat(struct kb_fs *fs, const char *path, struct kb_fs_stat *ret);
int kb_fs_rename(struct kb_fs *fs, const char *from, const char *to); /* replaces */
/* A second name for a file; both are equal from then on. -KB_EEXIST when `to` is there,
 * -KB_EUNSUPPORTED where the file system cannot. */
int kb_fs_link(struct kb_fs *fs, const char *from, const char *to);
int kb_fs_unlink(struct kb_fs *fs, const char *path); /* a file */
int kb_fs_mkdir(struct kb_fs *fs, const char *path);  /* one level; -KB_EEXIST */
int kb_fs_rmdir(struct kb_fs *fs, const char *path);
/* Make creations, renames and removals in this directory durable. Never -KB_ENOSPC, which would be
 * waited for: a failed sync is final (rule 9.3), so that is -KB_EIO. */
int kb_fs_sync_dir(struct kb_fs *fs, const char *path);
/* kb_fs_sync or kb_fs_sync_dir of all these, which are on one volume; the first error. For hundreds
 * it may sync the whole volume instead, so no append may wait for it. */
struct kb_fs_path {
    char *path;
    enum kb_fs_type type;
};
int kb_fs_sync_all(struct kb_fs *fs, const struct kb_fs_path *paths, size_t count);
/* Call fn for each entry, "." and ".." left out, in name order; a non-zero answer stops and is
 * returned. */
typedef int kb_fs_list_fn(void *arg, const char *name, enum kb_fs_type type);
int kb_fs_list(struct kb_fs *fs, const char *path, kb_fs_list_fn *fn, void *arg);
/* Lock a directory by its lock file (made when missing). The lock belongs to this broker until
 * kb_fs_unlock, or until the broker ends in any way: a crash frees it. Locking what this broker
 * holds already is fine. 0, -KB_EBUSY when another broker or process holds it, or a file error. */
int kb_fs_lock(struct kb_fs *fs, const char *path);
/* Free a lock that this broker holds; nothing happens when it holds none. The file stays. */
void kb_fs_unlock(struct kb_fs *fs, const char *path);
/* Bytes an unprivileged process may still write on the volume of path. */
int kb_fs_free_bytes(struct kb_fs *fs, const char *path, uint64_t *ret);
struct kb_fs_volume {
    char *path;           /* the given one, made absolute; the caller frees it */
    uint64_t id;          /* paths with the same id share their free space; 0 = unknown */
    uint64_t total_bytes; /* these two are at most INT64_MAX */
    uint64_t free_bytes;
    uint64_t total_inodes, free_inodes; /* both 0 if the file system does not count them */
};
int kb_fs_volume(struct kb_fs *fs, const char *path, struct kb_fs_volume *ret);
/* Make the space of removed files count as free now. Btrfs otherwise takes up to 30 s. Best effort;
 * it may sync the whole volume, so no append may wait for it. */
void kb_fs_reclaim(struct kb_fs *fs, const char *path);
uint64_t kb_fs_now_ms(struct kb_fs *fs);

/* Helpers over the calls above (env.c). */
/* Replace path's content so that after a crash it is the old or the new, never a mix: path.tmp,
 * sync, rename, sync of the directory. */
int kb_fs_replace(struct kb_fs *fs, const char *path, const void *data, size_t size);
/* The whole file; -KB_ETOOBIG above size_max. Caller releases *ret. */
int kb_fs_read_all(struct kb_fs *fs, const char *path, size_t size_max, struct kb_buf *ret);
/* mkdir -p, each new level's parent synced. */
int kb_fs_mkdirs(struct kb_fs *fs, const char *path);

/* ---- what a world implements -------------------------------------------------------------------
 * Each struct begins with a pointer to its world's table; the functions above dispatch through it.
 * A world embeds these as its first member. */

struct kb_fs_ops {
    int (*open)(struct kb_fs *, const char *path, int flags, struct kb_fd **ret);
    void (*close)(struct kb_fs *, struct kb_fd *);
    int64_t (*pread)(struct kb_fs *, struct kb_fd *, void *ret, size_t size, uint64_t position);
    int (*pwrite)(struct kb_fs *, struct kb_fd *, const void *, size_t size, uint64_t position);
    int (*truncate)(struct kb_fs *, struct kb_fd *, uint64_t size);
    int (*allocate)(struct kb_fs *, struct kb_fd *, uint64_t position, uint64_t size);
    int (*sync)(struct kb_fs *, struct kb_fd *);
    int (*write_back)(struct kb_fs *, struct kb_fd *);
    void (*drop_cache)(struct kb_fs *, struct kb_fd *);
    int64_t (*size)(struct kb_fs *, struct kb_fd *);
    int (*stat)(struct kb_fs *, const char *path, struct kb_fs_stat *ret);
    int (*rename)(struct kb_fs *, const char *from, const char *to);
    int (*link)(struct kb_fs *, const char *from, const char *to);
    int (*unlink)(struct kb_fs *, const char *path);
    int (*mkdir)(struct kb_fs *, const char *path);
    int (*rmdir)(struct kb_fs *, const char *path);
    int (*sync_dir)(struct kb_fs *, const char *path);
    /* NULL or -KB_EUNSUPPORTED: they are synced one by one. */
    int (*sync_all)(const struct kb_fs_path *paths, size_t count);
    int (*list)(struct kb_fs *, const char *path, kb_fs_list_fn *fn, void *arg);
    int (*lock)(struct kb_fs *, const char *path);
    void (*unlock)(struct kb_fs *, const char *path);
    int (*free_bytes)(struct kb_fs *, const char *path, uint64_t *ret);
    int (*volume)(struct kb_fs *, const char *path, struct kb_fs_volume *ret);
    void (*reclaim)(const char *path); /* NULL: freed space counts at once */
    uint64_t (*now_ms)(struct kb_fs *);
};
struct kb_fs {
    const struct kb_fs_ops *ops;
};

struct kb_env_ops {
    uint64_t (*now_us)(struct kb_env *);
    int64_t (*wall_ms)(struct kb_env *);
    void (*random)(struct kb_env *, void *ret, size_t size);
    struct kb_timer *(*timer_new)(struct kb_env *, kb_timer_fn *fn, void *arg);
    void (*timer_arm)(struct kb_timer *, uint64_t delay_ms);
    void (*timer_cancel)(struct kb_timer *);
    bool (*timer_armed)(const struct kb_timer *);
    void (*timer_free)(struct kb_timer *);
    int (*listen)(struct kb_env *, const char *host, uint16_t port, const struct kb_conn_options *,
                  kb_accept_fn *fn, void *arg, struct kb_listener **ret);
    uint16_t (*listener_port)(const struct kb_listener *);
    void (*listener_close)(struct kb_listener *);
    struct kb_conn *(*connect)(struct kb_env *, const char *host, uint16_t port,
                               uint64_t timeout_ms, const struct kb_conn_options *,
                               const struct kb_conn_handler *, void *user);
    void (*conn_set_handler)(struct kb_conn *, const struct kb_conn_handler *, void *user);
    void (*conn_send)(struct kb_conn *, struct kb_chain *chain);
    uint64_t (*conn_queued_bytes)(const struct kb_conn *);
    struct kb_view (*conn_partial_frame)(const struct kb_conn *, uint32_t *);
    bool (*conn_congested)(const struct kb_conn *);
    void (*conn_pause)(struct kb_conn *);
    void (*conn_resume)(struct kb_conn *);
    void (*conn_set_limits)(struct kb_conn *, uint32_t frame_bytes_max, struct kb_budget *);
    void (*conn_make_link)(struct kb_conn *, uint32_t frame_bytes_max, uint32_t send_high_bytes);
    void (*conn_make_client)(struct kb_conn *, const struct kb_conn_options *);
    void (*conn_close)(struct kb_conn *, bool after_send);
    void (*conn_reset)(struct kb_conn *);
    struct kb_lookup *(*lookup)(struct kb_env *, const char *host, kb_lookup_fn *fn, void *arg);
    void (*lookup_cancel)(struct kb_lookup *);
    /* These seven are NULL in an environment without TLS. */
    struct kb_tls *(*tls_new)(struct kb_env *, const struct kb_tls_settings *, char **ret_why);
    uint64_t (*tls_fingerprint)(const struct kb_tls_settings *);
    void (*tls_free)(struct kb_tls *);
    void (*conn_certificate)(const struct kb_conn *, int32_t node_id, struct kb_certificate *);
    bool (*conn_certificate_names)(const struct kb_conn *, const char *host);
    int64_t (*certificate_expiry_ms)(struct kb_env *, const char *listener);
    uint64_t (*failed_handshakes)(struct kb_env *);
    void (*file_release)(struct kb_file *); /* last reference gone: close descriptors, free */
    struct kb_file *(*file_new)(struct kb_env *, unsigned disk, const char *path);
    void (*file_set_path)(struct kb_file *, const char *path);
    void (*lane_write)(struct kb_env *, struct kb_lane lane, struct kb_write *w);
    void (*lane_job)(struct kb_env *, struct kb_lane lane, struct kb_job *job);
    void (*lane_hurry)(struct kb_env *, struct kb_lane lane, struct kb_job *job);
    void (*job)(struct kb_env *, struct kb_job *job);
    uint64_t (*lane_stall_ms)(struct kb_env *, struct kb_lane lane);
    void (*lane_sync_times)(struct kb_env *, struct kb_lane, struct kb_histogram *); /* optional */
    int64_t (*read_now)(struct kb_env *, struct kb_file *, uint64_t position, void *ret, size_t);
    void (*read)(struct kb_env *, struct kb_read *r);
    size_t (*thread_groups)(struct kb_thread_group *ret); /* optional */
    void (*exit)(struct kb_env *, int status, const char *reason);
};
struct kb_env {
    const struct kb_env_ops *ops;
    struct kb_bucket *bucket; /* object storage (bucket.h); NULL = none */
    unsigned cpu_threads;     /* 0: cores are scarce, so short work costs least on the loop */
    size_t handover_bytes;    /* a kb_cpu_job costs the loop as much as reading this many bytes */
};
struct kb_timer {
    struct kb_env *env;
};
struct kb_listener {
    struct kb_env *env;
};
struct kb_lookup {
    struct kb_env *env;
};
struct kb_tls {
    struct kb_env *env;
};
struct kb_conn {
    struct kb_env *env;
    const char *principal;
    const char *failure;
    bool client_only;
    bool bulk; /* Set by the node if the connection carries records between brokers. */
    struct kb_flow_account output;
};
struct kb_file {
    struct kb_env *env;
    char *path; /* owned */
    unsigned disk;
    uint32_t refs;
    uint32_t generation;
};

#endif
