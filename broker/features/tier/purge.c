#include "broker/features/tier/purge.h"

#include "broker/features/tier/folder.h"

struct deletion {
    struct purge *purge;
    const char *key; /* NULL: the slot is free */
    bool sent;
};

struct purge {
    struct node_task task; /* the task's scratch arena holds the page */
    struct node_task *parent;
    struct node_purge_options options;
    struct node_purge_result result;
    struct page {
        const char **keys;
        size_t count, next;
        const char *token; /* of the next page */
        bool is_last;
        struct node_folder_claim claim;
    } page;
    struct deletion deletions[NODE_PURGE_DELETES_MAX];
};

static void advance(struct node_task *t);

static void finish(struct purge *p)
{
    node_task_complete(&p->task);
    p->options.done(p->parent, &p->result);
    (void)node_task_free(p);
}

/* p may be gone afterwards. */
static void fail(struct purge *p, const char *key, const char *why)
{
    if (p->options.retry_policy != NULL) {
        (void)node_retry_failed(p->task.node, &p->parent->retry, p->options.retry_policy, "%s",
                                why);
        return;
    }
    p->result.key = key;
    p->result.why = why;
    finish(p);
}

static void on_deleted(void *arg, const struct kb_bucket_result *r)
{
    struct deletion *d = arg;
    struct purge *p = d->purge;
    d->sent = false;
    if (r->status != KB_BUCKET_OK) {
        fail(p, d->key, r->why);
        return;
    }
    d->key = NULL;
    if (p->options.deleted != NULL)
        ++*p->options.deleted;
    /* A bucket that throttles fails only some requests, and the others must not end the pause. */
    uint64_t due_ms = p->parent->retry.due_ms;
    node_retry_reset(p->task.node, &p->parent->retry);
    p->parent->retry.due_ms = due_ms;
    advance(&p->task);
}

static void on_listed(void *arg, const struct kb_bucket_result *r)
{
    struct purge *p = arg;
    struct kb_arena *arena = &p->task.scratch;
    if (r->status != KB_BUCKET_OK) {
        fail(p, p->options.prefix, r->why);
        return;
    }
    kb_arena_reset(arena);
    p->page = (struct page){.token = r->next != NULL ? kb_arena_printf(arena, "%s", r->next) : NULL,
                            .is_last = r->next == NULL};
    for (size_t i = 0; i < r->entries_count; i++) {
        const char *key = r->entries[i].key;
        if (strncmp(key, p->options.prefix, strlen(p->options.prefix)) == 0)
            *NODE_PUSH(arena, p->page.keys, p->page.count) = kb_arena_printf(arena, "%s", key);
    }
    p->result.listed += r->entries_count;
    node_retry_reset(p->task.node, &p->parent->retry);
    advance(&p->task);
}

/* Skips the keys that are kept. NULL if the page has nothing to delete now. */
static const char *next_garbage(struct purge *p)
{
    for (struct page *page = &p->page; page->next < page->count && !p->result.stopped;
         page->next++) {
        enum node_purge_verdict verdict = p->options.judge(p->parent, page->keys[page->next]);
        p->result.stopped = verdict == NODE_PURGE_STOP;
        if (verdict != NODE_PURGE_KEEP)
            return verdict == NODE_PURGE_DELETE ? page->keys[page->next] : NULL;
    }
    return NULL;
}

static void advance(struct node_task *t)
{
    struct purge *p = (struct purge *)t;
    size_t slots = p->options.parallel ? NODE_PURGE_DELETES_MAX : 1;
    if (!node_retry_is_due(t->node, &p->parent->retry))
        return;
    for (struct deletion *d = p->deletions; d < p->deletions + slots; d++) {
        const char *key = d->key != NULL ? d->key : next_garbage(p);
        const char *why = NULL;
        if (key == NULL || d->sent)
            continue;
        int r = p->options.claims ? node_folder_claim(t->node, &p->page.claim, &why) : 0;
        if (r == -KB_EIO)
            fail(p, key, why);
        if (r < 0)
            return;
        p->page.next += d->key == NULL;
        *d = (struct deletion){p, key, true};
        node_task_delete(t, key, on_deleted, d);
    }
    if (!node_task_is_idle(t) || (p->page.next < p->page.count && !p->result.stopped))
        return;
    if (p->page.is_last || p->result.stopped)
        finish(p);
    else
        node_task_list(t, p->options.prefix, false, p->page.token, on_listed, p);
}

void node_purge(struct node_task *parent, const struct node_purge_options *options)
{
    struct purge *p = kb_new(struct purge);
    *p = (struct purge){.parent = parent, .options = *options};
    node_task_start(&p->task, parent, NULL);
    p->options.prefix = kb_arena_printf(&p->task.arena, "%s", options->prefix);
    node_task_poll(&p->task, advance);
    advance(&p->task);
}
