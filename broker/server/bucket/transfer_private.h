#ifndef SRV_TRANSFER_PRIVATE_H
#define SRV_TRANSFER_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "broker/server/config/bucket_setting.h"
#include "proto/base/bucket.h"

enum { SRV_LIST_ENTRIES_MAX = 1000, SRV_TRANSFER_BUFFER_BYTES = 256 << 10 };

/* A call as a back end sees it, on a bucket thread. The back end may read the call's op, position,
 * size, folders and token. It reaches the chain only through srv_transfer_read,
 * because the loop takes it away from a thread that hangs. */
struct srv_transfer {
    struct kb_bucket_call call;
    char *path; /* the key with the configured prefix */
    size_t prefix_size;
    uint64_t step_bytes; /* fewer do not count as progress */

    pthread_mutex_t local_lock;         /* held while the chain is read */
    atomic_bool abandoned;              /* nobody waits for the result */
    _Atomic uint64_t progress_us;       /* when it started, or last moved step_bytes */
    _Atomic uint64_t *pool_progress_us; /* when any transfer of its pool last did */

    /* The thread's until the transfer is finished. */
    struct kb_bucket_result result;
    char why[KB_BUCKET_WHY_BYTES];
    uint64_t moved_bytes; /* since its last progress */
    size_t slice;         /* where the last read ended, */
    uint64_t slice_start; /* and that slice's position in the object */
    struct kb_bucket_entry *entries;
    size_t entries_capacity;
    char *next;
};

void srv_transfer_init(struct srv_transfer *t, const struct kb_bucket_call *call,
                       const char *prefix);
void srv_transfer_release(struct srv_transfer *t);
/* On the loop: abandons it, waits for a local read, and releases the chain. */
void srv_transfer_detach(struct srv_transfer *t);

/* The rest is for back ends. A function that returns false has set the result. */

/* Always false. */
bool srv_transfer_fail(struct srv_transfer *t, enum kb_bucket_status status, const char *format,
                       ...) __attribute__((format(printf, 3, 4)));
/* Forgets the result, for another attempt. */
void srv_transfer_reset(struct srv_transfer *t);
/* Postpones the timeout. False if the transfer is abandoned. */
bool srv_transfer_progress(struct srv_transfer *t);
/* The same, but only for each step_bytes, so that a transfer that crawls times out. */
bool srv_transfer_moved(struct srv_transfer *t, uint64_t bytes);
/* Exactly these bytes of a put. */
bool srv_transfer_read(struct srv_transfer *t, uint64_t position, void *ret, size_t size);
/* Prepares a get, and returns how many bytes of such an object it takes. */
uint64_t srv_transfer_expect(struct srv_transfer *t, uint64_t object_size);
/* Appends to what a get has received, which must not exceed that number. */
bool srv_transfer_write(struct srv_transfer *t, const void *data, size_t size);
/* Adds an object, or a folder if path ends with '/', to a list. Foreign paths are left out. */
void srv_transfer_add_entry(struct srv_transfer *t, const char *path, uint64_t size,
                            int64_t modified_wall_ms);
void srv_transfer_set_next(struct srv_transfer *t, const char *token);

/* Each thread opens a session of its own, which borrows the arguments. */
struct srv_credentials;
struct srv_backend {
    void *(*open)(const struct srv_bucket_setting *setting, struct srv_credentials *credentials);
    void (*run)(void *session, struct srv_transfer *t);
    void (*close)(void *session);
};
extern const struct srv_backend srv_backend_directory;
extern const struct srv_backend srv_backend_s3;

#endif
