/* The local side of a transfer: where its bytes come from and go to, and its result. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/server/base/timer.h"
#include "broker/server/bucket/transfer_private.h"
#include "broker/server/disk/disk.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"

void srv_transfer_init(struct srv_transfer *t, const struct kb_bucket_call *call,
                       const char *prefix)
{
    t->call = *call;
    t->path = kb_asprintf("%s%s", prefix, call->key);
    t->prefix_size = strlen(prefix);
    t->progress_us = srv_now_us();
    (void)pthread_mutex_init(&t->local_lock, NULL);
}

void srv_transfer_reset(struct srv_transfer *t)
{
    (void)kb_block_unref(t->result.block);
    for (size_t i = 0; i < t->result.entries_count; i++)
        (void)kb_free((char *)t->entries[i].key);
    t->next = kb_free(t->next);
    t->result = (struct kb_bucket_result){0};
}

void srv_transfer_release(struct srv_transfer *t)
{
    srv_transfer_reset(t);
    kb_bucket_call_release(&t->call);
    (void)kb_free(t->entries);
    (void)kb_free(t->path);
    (void)pthread_mutex_destroy(&t->local_lock);
}

void srv_transfer_detach(struct srv_transfer *t)
{
    t->abandoned = true;
    (void)pthread_mutex_lock(&t->local_lock);
    kb_chain_release(&t->call.chain);
    (void)pthread_mutex_unlock(&t->local_lock);
}

bool srv_transfer_fail(struct srv_transfer *t, enum kb_bucket_status status, const char *format,
                       ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(t->why, sizeof(t->why), format, args);
    va_end(args);
    /* Parts of it come from the server, and it ends up between quotes in logs. */
    for (char *c = t->why; *c != '\0'; c++) {
        if ((unsigned char)*c < ' ' || *c == 0x7f || *c == '"')
            *c = ' ';
    }
    t->result.status = status;
    t->result.why = t->why;
    return false;
}

bool srv_transfer_progress(struct srv_transfer *t)
{
    if (t->abandoned)
        return srv_transfer_fail(t, KB_BUCKET_TIMEOUT, "the call was abandoned");
    *t->pool_progress_us = t->progress_us = srv_now_us();
    return true;
}

bool srv_transfer_moved(struct srv_transfer *t, uint64_t bytes)
{
    t->moved_bytes += bytes;
    if (t->moved_bytes < t->step_bytes && !t->abandoned)
        return true;
    t->moved_bytes = 0;
    return srv_transfer_progress(t);
}

/* ---- puts ---- */

static int read_chain(struct srv_transfer *t, uint64_t position, uint8_t *to, size_t size)
{
    if (position < t->slice_start) {
        t->slice = 0;
        t->slice_start = 0;
    }
    while (size > 0) {
        KB_ASSERT(t->slice < t->call.chain.count);
        const struct kb_slice *s = &t->call.chain.slices[t->slice];
        uint64_t skip = position - t->slice_start;
        if (skip >= s->size) {
            t->slice_start += s->size;
            t->slice++;
            continue;
        }
        size_t step = s->size - skip < size ? (size_t)(s->size - skip) : size;
        int r = 0;
        if (s->block != NULL)
            memcpy(to, s->block->data + s->position + skip, step);
        else
            r = srv_disk_file_read(s->file, s->position + skip, to, step);
        if (r < 0)
            return r;
        to += step;
        position += step;
        size -= step;
    }
    return 0;
}

bool srv_transfer_read(struct srv_transfer *t, uint64_t position, void *ret, size_t size)
{
    (void)pthread_mutex_lock(&t->local_lock);
    int r = t->abandoned ? 0 : read_chain(t, position, ret, size);
    (void)pthread_mutex_unlock(&t->local_lock);
    if (r == 0)
        return srv_transfer_moved(t, size);
    t->result.local_error = r;
    return srv_transfer_fail(t, KB_BUCKET_LOCAL, "cannot read a local file: %s", kb_err_text(r));
}

/* ---- gets ---- */

uint64_t srv_transfer_expect(struct srv_transfer *t, uint64_t object_size)
{
    uint64_t rest = object_size > t->call.position ? object_size - t->call.position : 0;
    uint64_t size = rest < t->call.size ? rest : t->call.size;
    KB_ASSERT(t->result.block == NULL);
    t->result.object_size = object_size;
    t->result.block = kb_block_new(size);
    return size;
}

bool srv_transfer_write(struct srv_transfer *t, const void *data, size_t size)
{
    struct kb_block *b = t->result.block;
    KB_ASSERT(size <= b->capacity - b->size);
    memcpy(b->data + b->size, data, size);
    t->result.size = b->size += (uint32_t)size;
    return srv_transfer_moved(t, size);
}

/* ---- lists ---- */

void srv_transfer_add_entry(struct srv_transfer *t, const char *path, uint64_t size,
                            int64_t modified_wall_ms)
{
    if (strncmp(path, t->path, strlen(t->path)) != 0)
        return;
    const char *key = path + t->prefix_size;
    size_t length = strlen(key);
    bool folder = t->call.folders && strcmp(path, t->path) != 0 && key[length - 1] == '/';
    char *name = kb_strndup(key, length - folder);
    if (kb_bucket_key_valid(name)) {
        kb_array_reserve(t->entries, t->result.entries_count, t->entries_capacity);
        t->entries[t->result.entries_count++] = (struct kb_bucket_entry){kb_strdup(key), size,
                                                                         modified_wall_ms};
        t->result.entries = t->entries;
    }
    (void)kb_free(name);
}

void srv_transfer_set_next(struct srv_transfer *t, const char *token)
{
    (void)kb_free(t->next);
    t->result.next = t->next = kb_strdup(token);
}
