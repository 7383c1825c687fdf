#include "broker/features/tier/load.h"

#include "proto/base/crc32c.h"

enum { ATTEMPTS_MAX = 3, USUAL_FOOTER_BYTES = 16 << 10 };

enum load_kind { LOAD_MANIFEST, LOAD_PAGE, LOAD_FOOTER, LOAD_ENTRY, LOAD_CHUNKS };

struct node_tier_load {
    struct node_task task;
    enum load_kind kind;
    bool for_client;
    struct tier_entry entry; /* only the name, unless it loads a page or a footer */
    uint64_t position;
    uint32_t size_bytes;
    struct tier_chunk *chunks;
    size_t chunk_count;
    struct kb_budget *budget;
    struct node_tier_attempts attempts;
    union {
        node_tier_manifest_fn *manifest;
        node_tier_footer_fn *footer;
        node_tier_entry_fn *entry;
        node_tier_chunks_fn *chunks;
    } fn;
    void *arg;
};

union loaded {
    struct tier_manifest manifest;
    struct tier_footer footer;
    struct tier_entry entry;
};

static void release(struct node_task *t)
{
    struct node_tier_load *l = (struct node_tier_load *)t;
    if (l->budget != NULL)
        kb_budget_give(l->budget, l->size_bytes);
    (void)kb_free(l->chunks);
}

static int verify(const struct node_tier_load *l, const struct kb_bucket_result *r,
                  union loaded *ret)
{
    if (r->status != KB_BUCKET_OK)
        return r->status == KB_BUCKET_NOT_FOUND ? -KB_ENOENT : -KB_EIO;
    struct kb_view bytes = kb_view_of(r->block->data, r->block->size);
    switch (l->kind) {
    case LOAD_MANIFEST:
        return tier_manifest_parse(bytes, l->entry.name, &ret->manifest);
    case LOAD_PAGE:
        return tier_page_parse(bytes, &l->entry, &ret->manifest);
    case LOAD_FOOTER:
        return tier_footer_parse(bytes, &l->entry, &ret->footer);
    case LOAD_ENTRY:
        ret->entry = l->entry;
        return tier_footer_describe(bytes, &ret->entry);
    case LOAD_CHUNKS:
        return tier_chunks_verify(l->chunks, l->chunk_count, bytes);
    }
    return -KB_EINVAL;
}

static struct kb_block *keep_block(struct kb_block *block, struct kb_budget *budget)
{
    KB_ASSERT(block->budget == NULL);
    block->budget = budget;
    if (budget != NULL)
        kb_budget_charge(budget, block->capacity);
    return kb_block_ref(block);
}

int node_tier_attempt(struct node *n, struct node_tier_attempts *a,
                      const struct kb_bucket_result *r, int result)
{
    if (result == -KB_ECORRUPT) {
        uint32_t crc = kb_crc32c(0, r->block->data, r->block->size);
        n->counters.corrupt_downloads++;
        a->differ |= a->count > 0 && crc != a->crc;
        a->crc = crc;
        if (++a->count < ATTEMPTS_MAX)
            return -KB_EAGAIN;
        result = a->differ ? -KB_EIO : result;
    }
    *a = (struct node_tier_attempts){0};
    return result;
}

bool node_tier_is_damage(int result)
{
    return result == -KB_ENOENT || result == -KB_ECORRUPT;
}

static void select_last_bytes(struct node_tier_load *l, size_t size)
{
    l->size_bytes = (uint32_t)size;
    l->position = l->entry.size_bytes > size ? l->entry.size_bytes - size : 0;
}

/* Extends the range if it has only a part of the footer. */
static bool needs_more(struct node_tier_load *l, const struct kb_bucket_result *r)
{
    if (l->kind != LOAD_ENTRY || r->status != KB_BUCKET_OK || l->position == 0)
        return false;
    size_t size = tier_footer_size(kb_view_of(r->block->data, r->block->size));
    if (size <= l->size_bytes)
        return false;
    select_last_bytes(l, size);
    return true;
}

static void request(struct node_tier_load *l);

static void on_got(void *arg, const struct kb_bucket_result *r)
{
    struct node_tier_load *l = arg;
    union loaded loaded = {0};
    int result = needs_more(l, r)
                     ? -KB_EAGAIN
                     : node_tier_attempt(l->task.node, &l->attempts, r, verify(l, r, &loaded));
    if (result == -KB_EAGAIN) {
        request(l);
        return;
    }
    const struct node_tier_load done = *l;
    (void)node_task_free(l);
    if (done.kind == LOAD_CHUNKS)
        done.fn.chunks(done.arg, result, result == 0 ? keep_block(r->block, done.budget) : NULL);
    else if (done.kind == LOAD_ENTRY)
        done.fn.entry(done.arg, result, result == 0 ? &loaded.entry : NULL);
    else if (done.kind == LOAD_FOOTER)
        done.fn.footer(done.arg, result, result == 0 ? &loaded.footer : NULL);
    else
        done.fn.manifest(done.arg, result, result == 0 ? &loaded.manifest : NULL);
}

static void request(struct node_tier_load *l)
{
    if (l->for_client)
        node_task_get_for_client(&l->task, l->entry.name, l->position, l->size_bytes, on_got, l);
    else
        node_task_get(&l->task, l->entry.name, l->position, l->size_bytes, on_got, l);
}

static struct node_tier_load *load_new(struct node_task *parent, enum load_kind kind,
                                       const char *name, void *arg)
{
    struct node_tier_load *l = kb_new(struct node_tier_load);
    node_task_start(&l->task, parent, release);
    l->kind = kind;
    l->for_client = parent == node_root_task(parent->node);
    l->arg = arg;
    /* A longer name is no manifest's, and the empty one fails in the bucket. */
    if (strlen(name) < TIER_NAME_SIZE)
        memcpy(l->entry.name, name, strlen(name) + 1);
    return l;
}

struct node_tier_load *node_tier_load_manifest(struct node_task *parent, const char *name,
                                               node_tier_manifest_fn *fn, void *arg)
{
    struct node_tier_load *l = load_new(parent, LOAD_MANIFEST, name, arg);
    l->size_bytes = TIER_MANIFEST_BYTES_MAX;
    l->fn.manifest = fn;
    request(l);
    return l;
}

struct node_tier_load *node_tier_load_page(struct node_task *parent, const struct tier_entry *page,
                                           node_tier_manifest_fn *fn, void *arg)
{
    struct node_tier_load *l = load_new(parent, LOAD_PAGE, page->name, arg);
    KB_ASSERT(page->is_page);
    l->entry = *page;
    l->size_bytes = (uint32_t)page->size_bytes;
    l->fn.manifest = fn;
    request(l);
    return l;
}

struct node_tier_load *node_tier_load_footer(struct node_task *parent,
                                             const struct tier_entry *object,
                                             node_tier_footer_fn *fn, void *arg)
{
    struct node_tier_load *l = load_new(parent, LOAD_FOOTER, object->name, arg);
    KB_ASSERT(!object->is_page);
    l->entry = *object;
    l->position = object->data_bytes;
    l->size_bytes = (uint32_t)(object->size_bytes - object->data_bytes);
    l->fn.footer = fn;
    request(l);
    return l;
}

struct node_tier_load *node_tier_load_entry(struct node_task *parent,
                                            const struct tier_entry *object, node_tier_entry_fn *fn,
                                            void *arg)
{
    struct node_tier_load *l = load_new(parent, LOAD_ENTRY, object->name, arg);
    l->entry = *object;
    l->fn.entry = fn;
    select_last_bytes(l, USUAL_FOOTER_BYTES);
    request(l);
    return l;
}

struct node_tier_load *node_tier_load_chunks(struct node_task *parent, const struct tier_footer *f,
                                             size_t first, size_t count, struct kb_budget *budget,
                                             node_tier_chunks_fn *fn, void *arg)
{
    struct node_tier_load *l = load_new(parent, LOAD_CHUNKS, f->name, arg);
    KB_ASSERT(count > 0);
    KB_ASSERT(first + count <= f->chunk_count);
    const struct tier_chunk *last = &f->chunks[first + count - 1];
    l->position = f->chunks[first].position;
    KB_ASSERT(last->position + last->size_bytes - l->position <= UINT32_MAX);
    l->size_bytes = (uint32_t)(last->position + last->size_bytes - l->position);
    l->chunks = kb_memdup(&f->chunks[first], count * sizeof(*l->chunks));
    l->chunk_count = count;
    l->budget = budget;
    l->fn.chunks = fn;
    if (budget != NULL)
        kb_budget_charge(budget, l->size_bytes);
    request(l);
    return l;
}

const char *node_tier_load_why(const struct node *n, int result)
{
    const struct kb_bucket_outcome *last = &kb_bucket_stats(n->env)->last[KB_BUCKET_GET];
    switch (result) {
    case -KB_ENOENT:
        return "the bucket does not have it";
    case -KB_ECORRUPT:
        return "it is corrupt";
    case -KB_EUNSUPPORTED:
        return "a later release wrote it. Upgrade this broker";
    default:
        return last->status != KB_BUCKET_OK ? last->why : "a request to the bucket failed";
    }
}
