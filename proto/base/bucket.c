/* What all buckets share: arguments, keys, stale ranges and counters. */
#include "proto/base/bucket.h"

#include <stdio.h>

#include "proto/base/assert.h"

const char *kb_bucket_status_name(enum kb_bucket_status status)
{
    static const char *const names[KB_BUCKET_STATUS_MAX_] = {
        [KB_BUCKET_OK] = "ok",
        [KB_BUCKET_NOT_FOUND] = "not_found",
        [KB_BUCKET_DENIED] = "denied",
        [KB_BUCKET_MISSING] = "missing",
        [KB_BUCKET_UNREACHABLE] = "unreachable",
        [KB_BUCKET_TIMEOUT] = "timeout",
        [KB_BUCKET_FAILED] = "failed",
        [KB_BUCKET_STALE] = "stale",
        [KB_BUCKET_LOCAL] = "local",
    };
    return (unsigned)status < KB_BUCKET_STATUS_MAX_ ? names[status] : "?";
}

const char *kb_bucket_op_name(enum kb_bucket_op op)
{
    static const char *const names[KB_BUCKET_OP_MAX_] = {"put", "get", "list", "delete"};
    return (unsigned)op < KB_BUCKET_OP_MAX_ ? names[op] : "?";
}

const char *kb_bucket_name(const struct kb_env *env)
{
    return env->bucket != NULL ? env->bucket->name : NULL;
}

const struct kb_bucket_stats *kb_bucket_stats(const struct kb_env *env)
{
    return env->bucket != NULL ? &env->bucket->stats : NULL;
}

/* ---- keys ---- */

static bool is_key_prefix(const char *text)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                  "0123456789-_.=+/";
    size_t size = strspn(text, allowed);
    return text[size] == '\0' && size <= KB_BUCKET_KEY_BYTES_MAX && text[0] != '/' &&
           text[0] != '.' && strstr(text, "//") == NULL && strstr(text, "/.") == NULL;
}

bool kb_bucket_key_valid(const char *key)
{
    return key[0] != '\0' && key[strlen(key) - 1] != '/' && is_key_prefix(key);
}

/* ---- calls ---- */

static struct kb_bucket_call *start(struct kb_env *env, const char *key,
                                    struct kb_bucket_call *call)
{
    KB_ASSERT(env->bucket != NULL);
    KB_ASSERT(call->fn != NULL);
    call->bucket = env->bucket;
    call->key = kb_strdup(key);
    call->key_valid = call->op == KB_BUCKET_LIST ? is_key_prefix(key) : kb_bucket_key_valid(key);
    return env->bucket->ops->start(call);
}

struct kb_bucket_call *kb_bucket_put(struct kb_env *env, const char *key, struct kb_chain *chain,
                                     kb_bucket_fn *fn, void *arg)
{
    struct kb_bucket_call call = {
        .op = KB_BUCKET_PUT, .chain = *chain, .size = chain->size, .fn = fn, .arg = arg};
    *chain = (struct kb_chain){0};
    return start(env, key, &call);
}

struct kb_bucket_call *kb_bucket_get(struct kb_env *env, const char *key, uint64_t position,
                                     uint32_t size, kb_bucket_fn *fn, void *arg)
{
    KB_ASSERT(size > 0);
    struct kb_bucket_call call = {
        .op = KB_BUCKET_GET, .position = position, .size = size, .fn = fn, .arg = arg};
    return start(env, key, &call);
}

struct kb_bucket_call *kb_bucket_get_for_client(struct kb_env *env, const char *key,
                                                uint64_t position, uint32_t size, kb_bucket_fn *fn,
                                                void *arg)
{
    KB_ASSERT(size > 0);
    struct kb_bucket_call call = {
        .op = KB_BUCKET_GET, .position = position, .size = size, .fn = fn, .arg = arg};
    call.for_client = true;
    return start(env, key, &call);
}

struct kb_bucket_call *kb_bucket_list(struct kb_env *env, const char *prefix, bool folders,
                                      const char *token, kb_bucket_fn *fn, void *arg)
{
    struct kb_bucket_call call = {.op = KB_BUCKET_LIST,
                                  .folders = folders,
                                  .token = token != NULL ? kb_strdup(token) : NULL,
                                  .fn = fn,
                                  .arg = arg};
    return start(env, prefix, &call);
}

struct kb_bucket_call *kb_bucket_delete(struct kb_env *env, const char *key, kb_bucket_fn *fn,
                                        void *arg)
{
    struct kb_bucket_call call = {.op = KB_BUCKET_DELETE, .fn = fn, .arg = arg};
    return start(env, key, &call);
}

struct kb_bucket_call *kb_bucket_cancel(struct kb_bucket_call *call)
{
    if (call == NULL)
        return NULL;
    KB_ASSERT(call->fn != NULL);
    call->fn = NULL;
    call->bucket->ops->cancel(call);
    return NULL;
}

/* ---- for worlds ---- */

bool kb_bucket_call_stale(const struct kb_bucket_call *call)
{
    for (size_t i = 0; i < call->chain.count; i++) {
        const struct kb_slice *s = &call->chain.slices[i];
        if (s->file != NULL && kb_file_generation(s->file) != s->file_generation)
            return true;
    }
    return false;
}

static void count(struct kb_bucket_stats *s, enum kb_bucket_op op, const struct kb_bucket_result *r)
{
    s->calls[op]++;
    if (r->status == KB_BUCKET_STALE || r->status == KB_BUCKET_LOCAL)
        return;
    bool failed = r->status != KB_BUCKET_OK && r->status != KB_BUCKET_NOT_FOUND;
    s->failures[op] += failed;
    s->last[op].status = failed ? r->status : KB_BUCKET_OK;
    (void)snprintf(s->last[op].why, sizeof(s->last[op].why), "%s", failed ? r->why : "");
    if (op == KB_BUCKET_PUT)
        s->put_bytes += r->size;
    else
        s->got_bytes += r->size;
}

void kb_bucket_call_finish(struct kb_bucket_call *call, const struct kb_bucket_result *result)
{
    kb_bucket_fn *fn = call->fn;
    struct kb_bucket_result r = *result;
    if (fn == NULL)
        return;
    call->fn = NULL;
    if (kb_bucket_call_stale(call))
        r = (struct kb_bucket_result){.status = KB_BUCKET_STALE,
                                      .why = "a local file was truncated during its upload"};
    else if (r.status != KB_BUCKET_OK)
        r = (struct kb_bucket_result){
            .status = r.status, .why = r.why, .local_error = r.local_error};
    else
        r.why = "";
    count(&call->bucket->stats, call->op, &r);
    fn(call->arg, &r);
}

void kb_bucket_call_release(struct kb_bucket_call *call)
{
    call->key = kb_free(call->key);
    call->token = kb_free(call->token);
    kb_chain_release(&call->chain);
}
