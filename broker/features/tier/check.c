#include "broker/features/tier/check.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/node/base/state.h"
#include "broker/features/tier/scan.h"
#include "broker/features/tier/task_private.h"
#include "proto/base/quote.h"
#include "replication/tier/pins.h"

enum { LISTED_TEXT_BYTES = KB_BUCKET_KEY_BYTES_MAX + 32 };

struct node_check {
    struct node_task task;
    struct node_check_options options; /* without the manifest and the entries */
    bool loaded;
    struct tier_manifest manifest, page;
    struct tier_entry entry; /* being checked */
    int64_t offset;
    char folder[TIER_NAME_SIZE]; /* the folder whose contents are in `listed` */
    struct tier_pins listed;     /* names with their sizes */
    struct node_tier_scan *scan;
};

void node_check_pace_charge(struct node *n, struct node_check_pace *pace, unsigned requests)
{
    uint64_t now_us = kb_env_now_us(n->env);
    if (pace != NULL)
        pace->next_us = (pace->next_us > now_us ? pace->next_us : now_us) +
                        requests * pace->request_us;
}

static void charge(struct node_check *c, unsigned requests)
{
    node_check_pace_charge(c->task.node, c->options.pace, requests);
}

/* c may be gone afterwards. */
static void end_step(struct node_check *c, struct node_check_step step)
{
    const struct tier_entry entry = c->entry;
    if (step.object_ended || (step.result < 0 && step.result != -KB_EIO)) {
        c->offset = entry.end_offset;
        c->scan = node_task_free(c->scan);
    }
    if (step.result == -KB_EIO)
        kb_log_rate_warn(&tier_of(c->task.node)->rate, node_now(c->task.node), "tier",
                         "event=object_unreadable object=%s reason=%s", entry.name,
                         KB_QUOTE(node_tier_load_why(c->task.node, step.result)));
    charge(c, step.result == -KB_ECORRUPT ? 2 : 0); /* the repeated downloads */
    step.entry = &entry;
    step.offset = c->offset;
    c->options.fn(c->options.arg, &step);
}

/* ---- objects ---- */

static void on_piece(void *arg, int result, const struct node_tier_piece *piece)
{
    struct node_check *c = arg;
    struct node_check_step step = {.result = result};
    bool saw_start = c->options.resumes || c->options.from <= c->entry.start_offset;
    KB_ASSERT(result != NODE_TIER_SCAN_END);
    if (result == 0) {
        (void)kb_block_unref(piece->block);
        c->offset = piece->next_offset;
        step.data_bytes = piece->size;
        step.object_ended = c->offset >= c->entry.end_offset;
    }
    if (result < 0 || (step.object_ended && saw_start))
        node_findings_note(c->task.node, &c->options.by, &c->entry, result);
    end_step(c, step);
}

static void read_piece(struct node_check *c)
{
    charge(c, c->scan == NULL ? 2 : 1);
    if (c->scan == NULL)
        c->scan = node_tier_scan_new(&c->task,
                                     &(struct tier_manifest){.entries = &c->entry, .count = 1},
                                     c->offset, &c->task.node->flow.reads);
    node_tier_scan_next(c->scan, on_piece, c);
}

static const char *listed_text(const char *name, uint64_t size, char ret[LISTED_TEXT_BYTES])
{
    (void)snprintf(ret, LISTED_TEXT_BYTES, "%s %" PRIu64, name, size);
    return ret;
}

/* A listing may lag or fail, so only a download makes a finding. */
static void look_up(struct node_check *c)
{
    char text[LISTED_TEXT_BYTES];
    if (tier_pins_hold(&c->listed, listed_text(c->entry.name, c->entry.size_bytes, text)))
        end_step(c, (struct node_check_step){.object_ended = true});
    else
        read_piece(c);
}

static void list(struct node_check *c, const char *token);

static void on_listed(void *arg, const struct kb_bucket_result *r)
{
    struct node_check *c = arg;
    char text[LISTED_TEXT_BYTES];
    if (r->status != KB_BUCKET_OK) {
        c->folder[0] = '\0';
        read_piece(c);
        return;
    }
    for (size_t i = 0; i < r->entries_count; i++)
        tier_pins_add(&c->listed, listed_text(r->entries[i].key, r->entries[i].size, text));
    if (r->next != NULL) {
        list(c, r->next);
        return;
    }
    tier_pins_sort(&c->listed);
    look_up(c);
}

static void list(struct node_check *c, const char *token)
{
    charge(c, 1);
    node_task_list(&c->task, c->folder, false, token, on_listed, c);
}

static void check_object(struct node_check *c)
{
    const struct node_check_options *o = &c->options;
    enum node_check_depth depth = o->depth != NULL ? o->depth(o->arg, &c->entry) : NODE_CHECK_BYTES;
    struct tier_name name;
    if (depth == NODE_CHECK_NOTHING) {
        end_step(c, (struct node_check_step){.object_ended = true});
    } else if (depth == NODE_CHECK_BYTES || tier_name_parse(c->entry.name, &name) < 0 ||
               node_finding_of(c->task.node, &o->by, &c->entry) != NULL) {
        read_piece(c);
    } else if (c->folder[0] != '\0' && strncmp(c->entry.name, c->folder, strlen(c->folder)) == 0) {
        look_up(c);
    } else {
        tier_name_prefix(&name, TIER_NAME_PARTITION, c->folder);
        tier_pins_release(&c->listed);
        list(c, NULL);
    }
}

/* ---- manifests and pages ---- */

static void on_loaded(void *arg, int result, struct tier_manifest *m)
{
    struct node_check *c = arg;
    struct tier_manifest *to = c->loaded ? &c->page : &c->manifest;
    c->loaded |= result != -KB_EIO;
    tier_manifest_release(to);
    if (result == 0) {
        const struct tier_entry total = tier_manifest_total(m);
        *to = *m;
        if (total.start_offset > c->entry.start_offset || total.end_offset < c->entry.end_offset)
            result = -KB_ECORRUPT;
        node_findings_note_folders(c->task.node, &c->options.by, to);
    }
    node_findings_note(c->task.node, &c->options.by, &c->entry, result);
    end_step(c, (struct node_check_step){.result = result});
}

static void step(struct node_task *t)
{
    struct node_check *c = (struct node_check *)t;
    bool in_page = tier_manifest_find(&c->page, c->offset) < c->page.count;
    const struct tier_manifest *m = in_page ? &c->page : &c->manifest;
    size_t at = tier_manifest_find(m, c->offset);
    if (!c->loaded) {
        charge(c, 1);
        node_tier_load_manifest(&c->task, c->entry.name, on_loaded, c);
        return;
    }
    if (at == m->count || c->offset >= c->options.to) {
        c->options.fn(c->options.arg, &(struct node_check_step){.offset = c->offset});
        return;
    }
    c->entry = m->entries[at];
    if (c->entry.is_page) {
        charge(c, 1);
        node_tier_load_page(&c->task, &c->entry, on_loaded, c);
    } else if (c->scan != NULL) {
        read_piece(c);
    } else {
        check_object(c);
    }
}

static void release(struct node_task *t)
{
    struct node_check *c = (struct node_check *)t;
    tier_manifest_release(&c->manifest);
    tier_manifest_release(&c->page);
    tier_pins_release(&c->listed);
}

struct node_check *node_check_start(struct node_task *parent,
                                    const struct node_check_options *options)
{
    struct node_check *c = kb_new(struct node_check);
    node_task_start(&c->task, parent, release);
    c->options = *options;
    c->options.manifest = NULL;
    c->options.entries = NULL;
    c->offset = options->from;
    c->loaded = options->manifest == NULL;
    if (c->loaded)
        tier_manifest_copy(options->entries, &c->manifest);
    else
        c->entry = *options->manifest;
    node_check_next(c);
    return c;
}

void node_check_next(struct node_check *c)
{
    uint64_t now_us = kb_env_now_us(c->task.node->env);
    uint64_t next_us = c->options.pace != NULL ? c->options.pace->next_us : 0;
    node_task_after(&c->task, next_us > now_us ? (next_us - now_us) / 1000 : 0, step);
}
