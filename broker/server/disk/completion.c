#include "broker/server/disk/completion_private.h"

#include "proto/base/assert.h"
#include "proto/base/env.h"
#include "proto/base/err.h"
#include "proto/base/log.h"

static void count_finished(struct srv_completions *completions)
{
    KB_ASSERT(completions->outstanding > 0);
    completions->outstanding--;
}

void srv_complete_read(void *completions, void *request, int64_t result)
{
    struct kb_read *r = request;
    struct kb_file *file = r->file;
    count_finished(completions);
    r->done(r, result);
    (void)kb_file_unref(file);
}

void srv_complete_written(void *completions, void *request, int64_t result)
{
    struct kb_write *w = request;
    kb_chain_release(&w->chain);
    if (w->on_written != NULL)
        w->on_written(w, (int)result);
}

void srv_complete_unsynced(void *completions, void *request, int64_t result)
{
    struct kb_write *w = request;
    struct kb_file *file = w->file;
    count_finished(completions);
    if (result < 0 && w->on_written == NULL)
        kb_log_error("server", "event=write_failed file=%s error=%s", kb_file_path(file),
                     kb_err_name((int)result));
    srv_complete_written(completions, w, result);
    (void)kb_file_unref(file);
}

void srv_complete_durable(void *completions, void *request, int64_t result)
{
    struct kb_write *w = request;
    struct kb_file *file = w->file;
    count_finished(completions);
    kb_chain_release(&w->chain); /* a direct write still has it */
    w->on_durable(w, (int)result);
    (void)kb_file_unref(file);
}

void srv_complete_job(void *completions, void *request, int64_t result)
{
    struct kb_job *job = request;
    count_finished(completions);
    job->done(job, (int)result);
}

void srv_completion_discard(const struct srv_post *post)
{
    if (post->fn == srv_complete_read) {
        (void)kb_file_unref(((struct kb_read *)post->ptr)->file);
    } else if (post->fn == srv_complete_written) {
        kb_chain_release(&((struct kb_write *)post->ptr)->chain);
    } else if (post->fn == srv_complete_unsynced || post->fn == srv_complete_durable) {
        struct kb_write *w = post->ptr;
        kb_chain_release(&w->chain);
        (void)kb_file_unref(w->file);
    }
}
