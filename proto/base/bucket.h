#ifndef KB_BUCKET_H
#define KB_BUCKET_H

#include "proto/base/env.h"

/* The object store of an env: S3, a directory, or the simulator's. The rules of env.h apply: calls
 * are made on the loop, and the callback comes later, exactly once, unless the call is cancelled or
 * the process ends. Arguments are copied. Calls run in no order, and reads never wait for writes.
 *
 * A call is retried a few times after a passing fault, and times out if it stalls or crawls. After
 * a failure, a cancellation or a crash, a put or a delete may still take effect, even much later.
 * An object appears whole or not at all, but a get may return corrupt bytes.
 *
 * A key is a relative path of letters, digits and "-_.=+". No part of it is empty or starts with a
 * dot, and no key is also the folder of another. The configured key prefix is added and removed
 * here. A call with an invalid key fails with KB_BUCKET_FAILED. */

enum { KB_BUCKET_KEY_BYTES_MAX = 700, KB_BUCKET_WHY_BYTES = 512 };

enum kb_bucket_status {
    KB_BUCKET_OK,
    KB_BUCKET_NOT_FOUND,   /* of a get: the bucket exists, and the object does not */
    KB_BUCKET_DENIED,      /* credentials are missing or wrong, or lack a permission */
    KB_BUCKET_MISSING,     /* the bucket does not exist, or its directory is not mounted */
    KB_BUCKET_UNREACHABLE, /* no connection */
    KB_BUCKET_TIMEOUT,
    KB_BUCKET_FAILED, /* any other failure of the bucket */
    KB_BUCKET_STALE,  /* of a put: a file changed (kb_file_bump); the object may hold wrong bytes */
    KB_BUCKET_LOCAL,  /* of a put: a local file could not be read */
    KB_BUCKET_STATUS_MAX_
};
/* One word for logs and metrics, such as "not_found". */
const char *kb_bucket_status_name(enum kb_bucket_status status);

struct kb_bucket_entry {
    const char *key; /* the whole key; that of a folder ends with '/' */
    uint64_t size;
    int64_t modified_wall_ms; /* by the bucket's clock; 0 for a folder */
};

/* Everything in it is valid during the callback only. */
struct kb_bucket_result {
    enum kb_bucket_status status;
    const char *why; /* cause and remedy for the operator, without secrets; "" on success */
    int local_error; /* with KB_BUCKET_LOCAL: a negative kb_err, such as -KB_EIO */

    uint64_t size;          /* bytes put or got; a get is short only at the end of the object */
    uint64_t object_size;   /* of a get whose size is above 0 */
    struct kb_block *block; /* of a successful kb_bucket_get; take a reference to keep it */

    const struct kb_bucket_entry *entries; /* of a list */
    size_t entries_count;
    const char *next; /* the token of the next page, also after an empty one; NULL at the end */
};
typedef void kb_bucket_fn(void *arg, const struct kb_bucket_result *result);

/* Valid until its callback starts or it is cancelled. */
struct kb_bucket_call;

/* For people, such as "s3://name/prefix". NULL if the env has no bucket; the calls below are then
 * illegal. */
const char *kb_bucket_name(const struct kb_env *env);

/* Stores an object durably, replacing any other of that key. Takes the slices; *chain is empty
 * afterwards. File ranges are read off the loop through a small buffer, perhaps several times. */
struct kb_bucket_call *kb_bucket_put(struct kb_env *env, const char *key, struct kb_chain *chain,
                                     kb_bucket_fn *fn, void *arg);
/* Reads up to size bytes (above 0) into a new block that is as large as what arrives. The block is
 * charged to no budget, so the caller accounts for it. */
struct kb_bucket_call *kb_bucket_get(struct kb_env *env, const char *key, uint64_t position,
                                     uint32_t size, kb_bucket_fn *fn, void *arg);
/* The same for what a client has asked for. No other kind of call waits for these. */
struct kb_bucket_call *kb_bucket_get_for_client(struct kb_env *env, const char *key,
                                                uint64_t position, uint32_t size, kb_bucket_fn *fn,
                                                void *arg);
/* One page of at most 1,000 keys that start with prefix, in no promised order. token is NULL or the
 * previous page's `next`. With folders, keys with a '/' after the prefix are merged into one entry
 * per folder, and a folder may turn out empty. Deleting between pages is allowed. Objects with
 * invalid keys are left out. */
struct kb_bucket_call *kb_bucket_list(struct kb_env *env, const char *prefix, bool folders,
                                      const char *token, kb_bucket_fn *fn, void *arg);
/* Succeeds also if the object does not exist. */
struct kb_bucket_call *kb_bucket_delete(struct kb_env *env, const char *key, kb_bucket_fn *fn,
                                        void *arg);
/* No callback follows. Also legal after the env has halted. NULL accepted; returns NULL. */
struct kb_bucket_call *kb_bucket_cancel(struct kb_bucket_call *call);

bool kb_bucket_key_valid(const char *key);

enum kb_bucket_op {
    KB_BUCKET_PUT,
    KB_BUCKET_GET,
    KB_BUCKET_LIST,
    KB_BUCKET_DELETE,
    KB_BUCKET_OP_MAX_
};
const char *kb_bucket_op_name(enum kb_bucket_op op);

/* Finished calls since the process started. Failures are those of the bucket itself, so they leave
 * out NOT_FOUND, STALE and LOCAL. */
struct kb_bucket_stats {
    uint64_t calls[KB_BUCKET_OP_MAX_];
    uint64_t failures[KB_BUCKET_OP_MAX_];
    uint64_t put_bytes;
    uint64_t got_bytes;
    struct kb_bucket_outcome {
        enum kb_bucket_status status; /* KB_BUCKET_OK or a failure */
        char why[KB_BUCKET_WHY_BYTES];
    } last[KB_BUCKET_OP_MAX_];
};
/* NULL without a bucket. */
const struct kb_bucket_stats *kb_bucket_stats(const struct kb_env *env);

/* ---- what a world implements ---- */

/* A world embeds this as the first member of its call. */
struct kb_bucket_call {
    struct kb_bucket *bucket;
    enum kb_bucket_op op;
    char *key; /* or the prefix of a list */
    bool key_valid;
    struct kb_chain chain;
    uint64_t position;
    uint64_t size;
    bool for_client;
    bool folders;
    char *token;
    kb_bucket_fn *fn; /* NULL once it has been called or cancelled */
    void *arg;
};
struct kb_bucket_ops {
    /* Moves *call into a call of its own, and returns that. */
    struct kb_bucket_call *(*start)(const struct kb_bucket_call *call);
    void (*cancel)(struct kb_bucket_call *call);
};
struct kb_bucket {
    const struct kb_bucket_ops *ops;
    const char *name;
    struct kb_bucket_stats stats;
};
/* Whether a file of the call's chain has changed since its range was made. */
bool kb_bucket_call_stale(const struct kb_bucket_call *call);
/* Counts the result and runs the callback, unless the call is cancelled or already finished. */
void kb_bucket_call_finish(struct kb_bucket_call *call, const struct kb_bucket_result *result);
/* Frees what the call holds, but not the call. May be repeated. */
void kb_bucket_call_release(struct kb_bucket_call *call);

#endif
