#include "broker/features/tier/scan.h"

#include "broker/node/base/state.h"
#include "replication/tier/placeholder.h"

enum { PIECE_BYTES = 4 << 20 };

struct node_tier_scan {
    struct node_task task;
    struct kb_budget *budget;
    struct tier_manifest manifest; /* what remains; a page is expanded when the scan reaches it */
    int64_t offset;
    struct tier_footer footer; /* of the first entry, unless it ends at or below offset */
    struct tier_run run;       /* being loaded */
    node_tier_scan_fn *fn;     /* NULL between calls */
    void *arg;
};

static void step(struct node_task *t);

static void finish(struct node_tier_scan *s, int result, const struct node_tier_piece *piece)
{
    node_tier_scan_fn *fn = s->fn;
    s->fn = NULL;
    fn(s->arg, result, piece);
}

/* Returns whether the load has succeeded. If not, s may be gone. */
static bool load_ended(struct node_tier_scan *s, int result)
{
    if (result < 0)
        finish(s, result, NULL);
    return result == 0;
}

static void on_page(void *arg, int result, struct tier_manifest *page)
{
    struct node_tier_scan *s = arg;
    if (!load_ended(s, result))
        return;
    tier_manifest_expand(&s->manifest, 0, page);
    tier_manifest_release(page);
    step(&s->task);
}

static void on_footer(void *arg, int result, struct tier_footer *f)
{
    struct node_tier_scan *s = arg;
    if (!load_ended(s, result))
        return;
    tier_footer_release(&s->footer);
    s->footer = *f;
    step(&s->task);
}

static void on_chunks(void *arg, int result, struct kb_block *block)
{
    struct node_tier_scan *s = arg;
    struct node_tier_piece piece = {.block = block,
                                    .from_offset = s->offset,
                                    .next_offset = s->run.end_offset,
                                    .footer = &s->footer};
    if (!load_ended(s, result))
        return;
    if (block != NULL) {
        struct tier_selection selected = tier_batches_select(kb_view_of(block->data, block->size),
                                                             s->offset, INT64_MAX, SIZE_MAX, true);
        piece.position = selected.position;
        piece.size = selected.size;
    }
    s->offset = piece.next_offset;
    finish(s, 0, &piece);
}

static void step(struct node_task *t)
{
    struct node_tier_scan *s = (struct node_tier_scan *)t;
    tier_manifest_truncate_start(&s->manifest, s->offset);
    if (s->manifest.count == 0) {
        finish(s, NODE_TIER_SCAN_END, NULL);
    } else if (s->manifest.entries[0].is_page) {
        node_tier_load_page(&s->task, &s->manifest.entries[0], on_page, s);
    } else if (s->footer.end_offset <= s->offset) {
        node_tier_load_footer(&s->task, &s->manifest.entries[0], on_footer, s);
    } else {
        s->run = tier_footer_run(&s->footer, s->offset, INT64_MAX, PIECE_BYTES);
        if (s->run.count == 0)
            on_chunks(s, 0, NULL);
        else
            node_tier_load_chunks(&s->task, &s->footer, s->run.first, s->run.count, s->budget,
                                  on_chunks, s);
    }
}

static void release(struct node_task *t)
{
    struct node_tier_scan *s = (struct node_tier_scan *)t;
    tier_footer_release(&s->footer);
    tier_manifest_release(&s->manifest);
}

struct node_tier_scan *node_tier_scan_new(struct node_task *parent, const struct tier_manifest *m,
                                          int64_t offset, struct kb_budget *budget)
{
    struct node_tier_scan *s = kb_new(struct node_tier_scan);
    node_task_start(&s->task, parent, release);
    s->budget = budget;
    tier_manifest_copy(m, &s->manifest);
    tier_manifest_truncate_start(&s->manifest, offset);
    s->offset = m->count > 0 && offset < m->entries[0].start_offset ? m->entries[0].start_offset
                                                                    : offset;
    return s;
}

void node_tier_scan_next(struct node_tier_scan *s, node_tier_scan_fn *fn, void *arg)
{
    KB_ASSERT(s->fn == NULL);
    s->fn = fn;
    s->arg = arg;
    node_task_after(&s->task, 0, step);
}

const char *node_tier_scan_name(const struct node_tier_scan *s)
{
    return s->manifest.count > 0 ? tier_entry_label(&s->manifest.entries[0]) : "";
}
