/* Moves the end offsets in a private copy of the index: forward to the last tiered record, and then
 * back to a point in time (rule 17.7). Each broker derives them from the same objects. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/features/restore/private.h"
#include "broker/features/tier/load.h"
#include "proto/base/mutant.h"
#include "proto/cluster/registry.h"
#include "proto/kafka/batch.h"
#include "replication/log/format/head.h"
#include "replication/tier/placeholder.h"

enum {
    SEARCHES_MAX = 16,
    SAMPLED_CHUNKS = 4,  /* from a partition's new end on, in search of earlier timestamps */
    DISORDER_MS = 10000, /* timestamps of concurrent producers differ by less */
};

/* Of one partition. While counting, of a topic: `number` is then its highest partition so far. */
struct search {
    struct node_task task;
    struct restore_ends *all;
    Kvorum__BackupTopic *topic;
    size_t number;
    Kvorum__BackupPartition *p;
    struct tier_name latest;
    char name[TIER_NAME_SIZE]; /* of what is being loaded */
    struct tier_manifest manifest;
    struct tier_footer footer;
    int64_t offset;
    struct {
        bool found, disordered;
        bool transactional;        /* a batch that was read belongs to a transaction */
        int64_t offset, timestamp; /* of the first batch after --until */
        uint64_t earlier;          /* records from there on that are not */
        unsigned chunks;
    } beyond;
    void (*resume)(struct search *s); /* after a load */
};

static void advance(struct node_task *t);

static void end_search(struct search *s)
{
    struct restore_ends *all = s->all;
    (void)node_task_free(s);
    all->searches--;
    advance(&all->task);
}

static void fail(struct search *s, enum kw_error error, const char *why)
{
    s->all->error = error;
    node_task_error(&s->all->task, "Cannot find where %s-%zu ends. %s: %s.", s->topic->name,
                    s->number, s->name, why);
    end_search(s);
}

/* ---- loads ---- */

static void end_at_time(struct search *s);

/* If not, s is gone. Damage beyond the new end does not stop a restore. */
static bool is_loaded(struct search *s, int result)
{
    if (s->beyond.found && node_tier_is_damage(result))
        end_at_time(s);
    else if (result < 0)
        fail(s, result == -KB_EIO ? KW_KAFKA_STORAGE_ERROR : KW_CORRUPT_MESSAGE,
             node_tier_load_why(s->task.node, result));
    return result == 0;
}

static void on_manifest(void *arg, int result, struct tier_manifest *m)
{
    struct search *s = arg;
    if (!is_loaded(s, result))
        return;
    tier_manifest_release(&s->manifest);
    s->manifest = *m;
    s->resume(s);
}

static void load_manifest(struct search *s, const char *name, void (*resume)(struct search *s))
{
    (void)snprintf(s->name, sizeof(s->name), "%s", name);
    s->resume = resume;
    node_tier_load_manifest(&s->task, name, on_manifest, s);
}

static void on_page(void *arg, int result, struct tier_manifest *page)
{
    struct search *s = arg;
    if (!is_loaded(s, result))
        return;
    tier_manifest_expand(&s->manifest, tier_manifest_find(&s->manifest, s->offset), page);
    tier_manifest_release(page);
    s->resume(s);
}

static void on_footer(void *arg, int result, struct tier_footer *f)
{
    struct search *s = arg;
    if (!is_loaded(s, result))
        return;
    tier_footer_release(&s->footer);
    s->footer = *f;
    s->resume(s);
}

/* Of the object at s->offset. If not, a load has begun. */
static bool has_footer(struct search *s)
{
    const struct tier_entry *e = &s->manifest.entries[tier_manifest_find(&s->manifest, s->offset)];
    (void)snprintf(s->name, sizeof(s->name), "%s", tier_entry_label(e));
    if (e->is_page)
        node_tier_load_page(&s->task, e, on_page, s);
    else if (strcmp(e->name, s->footer.name) != 0)
        node_tier_load_footer(&s->task, e, on_footer, s);
    else
        return true;
    return false;
}

/* ---- back to a time ---- */

/* The tiered part may now end inside a transaction that is to be aborted, so it is not inherited.
 */
static void cut(struct search *s, int64_t offset)
{
    Kvorum__BackupPartition *p = s->p;
    int64_t span = p->end_offset - p->start_offset;
    int64_t kept = offset > p->start_offset ? offset - p->start_offset : 0;
    restore_check_compaction(s->all, s->topic, s->number, &s->manifest, offset,
                             s->beyond.transactional);
    p->end_offset = p->start_offset + kept;
    p->records = p->records < (uint64_t)kept ? p->records : (uint64_t)kept;
    p->data_bytes = (uint64_t)((double)p->data_bytes * (double)kept / (double)span);
    if (p->end_offset < p->saved_end && !KB_MUTANT("restore-inherits-past-its-end")) {
        p->has_tiered_end = false;
        p->tiered_manifest = NULL;
    } else if (p->data_bytes < p->tiered_bytes) {
        p->data_bytes = p->tiered_bytes;
    }
    if (kept == 0)
        p->manifest = p->later_manifest = NULL;
    end_search(s);
}

static void end_at_time(struct search *s)
{
    if (s->beyond.earlier > 0 && !KB_MUTANT("restore-hides-earlier-records"))
        restore_note(s->all->index, s->beyond.disordered, "until",
                     "%s-%zu ends at offset %" PRId64 ", where a batch has a timestamp after "
                     "--until. That leaves out about %" PRIu64 " or more records with earlier "
                     "timestamps. To get them, restore this backup without --until.",
                     s->topic->name, s->number, s->beyond.offset, s->beyond.earlier);
    if (s->beyond.found)
        cut(s, s->beyond.offset);
    else
        end_search(s);
}

static void count_earlier(struct search *s, int64_t count, int64_t timestamp)
{
    if (!s->beyond.found || timestamp < 0 || timestamp > s->all->options.until_ms)
        return;
    s->beyond.earlier += (uint64_t)count;
    s->beyond.disordered |= s->beyond.timestamp - timestamp > DISORDER_MS;
}

static void take_batch(struct search *s, const struct log_head *h)
{
    bool is_later = h->max_timestamp > s->all->options.until_ms;
    s->beyond.transactional |= (h->attributes & KW_BATCH_TRANSACTIONAL) != 0;
    if (is_later && !s->beyond.found) {
        s->beyond.found = true;
        s->beyond.offset = h->base_offset;
        s->beyond.timestamp = h->max_timestamp;
    }
    if ((h->attributes & KW_BATCH_CONTROL) != 0 || h->record_count == 0)
        return;
    if (!is_later)
        count_earlier(s, h->record_count, h->max_timestamp);
    else if ((h->attributes & (KW_BATCH_APPEND_TIME | KW_BATCH_HORIZON)) == 0)
        count_earlier(s, h->record_count - 1, h->base_timestamp);
}

static void find_time(struct search *s);

static void on_chunk(void *arg, int result, struct kb_block *block)
{
    struct search *s = arg;
    struct log_head h = {0};
    if (!is_loaded(s, result))
        return;
    for (size_t at = 0; log_head_parse(block->data + at, block->size - at, &h); at += h.size) {
        if (h.last_offset >= s->offset)
            take_batch(s, &h);
    }
    (void)kb_block_unref(block);
    s->offset = h.last_offset + 1;
    s->beyond.chunks += s->beyond.found;
    find_time(s);
}

/* Whether an object or chunk has to be read. */
static bool is_unclear(const struct search *s, int64_t max_timestamp)
{
    return max_timestamp > s->all->options.until_ms && s->beyond.chunks < SAMPLED_CHUNKS;
}

static void pass(struct search *s, int64_t end_offset, int64_t max_timestamp)
{
    count_earlier(s, end_offset - s->offset, max_timestamp);
    s->offset = end_offset;
}

/* Passes the rest of the footer's chunks. If not, a load has begun. */
static bool passes_chunks(struct search *s)
{
    for (size_t k = tier_footer_find(&s->footer, s->offset); k < s->footer.chunk_count; k++) {
        const struct tier_chunk *c = &s->footer.chunks[k];
        if (is_unclear(s, c->max_timestamp)) {
            node_tier_load_chunks(&s->task, &s->footer, k, 1, &s->task.node->flow.reads, on_chunk,
                                  s);
            return false;
        }
        pass(s, c->end_offset, c->max_timestamp);
    }
    return true;
}

static void find_time(struct search *s)
{
    for (size_t i = tier_manifest_find(&s->manifest, s->offset); i < s->manifest.count; i++) {
        const struct tier_entry *e = &s->manifest.entries[i];
        if ((is_unclear(s, e->max_timestamp) || strcmp(e->name, s->footer.name) == 0) &&
            (!has_footer(s) || !passes_chunks(s)))
            return;
        pass(s, e->end_offset, e->max_timestamp);
    }
    if (s->offset == s->p->saved_end && s->p->later_manifest != NULL)
        load_manifest(s, s->p->later_manifest, find_time);
    else if (is_loaded(s, s->offset == s->p->end_offset ? 0 : -KB_ECORRUPT))
        end_at_time(s);
}

static void go_back(struct search *s)
{
    int64_t known_end = restore_baseline_end(s->all, s->topic, s->number);
    s->offset = known_end > s->p->start_offset ? known_end : s->p->start_offset;
    /* A record with an early timestamp may have a later schema. */
    bool stays_whole = s->all->options.topic == NULL &&
                       strcmp(s->topic->name, KC_REGISTRY_TOPIC) == 0;
    if (!stays_whole && s->all->options.until_ms > 0 && s->offset < s->p->end_offset &&
        s->p->max_timestamp > s->all->options.until_ms)
        load_manifest(s, restore_manifest_at(s->p, s->offset), find_time);
    else
        end_search(s);
}

/* ---- forward ---- */

static void extend(struct search *s, const struct tier_entry *total)
{
    Kvorum__BackupPartition *p = s->p;
    for (size_t i = tier_manifest_find(&s->manifest, p->end_offset); i < s->manifest.count; i++)
        p->data_bytes += s->manifest.entries[i].data_bytes;
    p->records += (uint64_t)(total->end_offset - p->end_offset);
    p->end_offset = total->end_offset;
    p->later_manifest = backup_index_alloc(s->all->index, TIER_NAME_SIZE);
    tier_name_format(&s->latest, p->later_manifest);
    if (total->max_timestamp > p->max_timestamp)
        p->max_timestamp = total->max_timestamp;
    if (s->latest.leader_epoch > p->leader_epoch)
        p->leader_epoch = s->latest.leader_epoch;
    go_back(s);
}

/* Logs with the same leader epoch at an offset are equal up to there (rule 1.1). */
static void join(struct search *s)
{
    Kvorum__BackupPartition *p = s->p;
    const struct tier_entry total = tier_manifest_total(&s->manifest);
    bool overlaps = p->manifest != NULL && total.start_offset < p->end_offset;
    s->offset = p->end_offset - 1;
    if (total.end_offset <= p->end_offset) {
        go_back(s);
        return;
    }
    if (overlaps && !has_footer(s))
        return;
    if (p->manifest == NULL && total.start_offset > p->end_offset)
        p->start_offset = p->end_offset = p->saved_end = total.start_offset;
    if ((total.start_offset > p->end_offset && !KB_MUTANT("restore-rolls-over-gap")) ||
        (overlaps && log_epochs_at(&s->footer.epochs, s->offset) != p->last_epoch))
        fail(s, KW_POLICY_VIOLATION,
             "it does not continue the backup, because records have been deleted or lost since. "
             "Restore this topic without --roll-forward, and then the rest with --skip-existing");
    else
        extend(s, &total);
}

void restore_find_last_manifest(const struct kb_bucket_result *r, struct tier_name *last)
{
    struct tier_name name;
    for (size_t i = 0; i < r->entries_count; i++) {
        if (tier_name_parse(r->entries[i].key, &name) == 0 && name.kind == TIER_KIND_MANIFEST &&
            tier_name_order(&name, last) > 0)
            *last = name;
    }
}

static void on_listed(void *arg, const struct kb_bucket_result *r)
{
    struct search *s = arg;
    char text[TIER_NAME_SIZE];
    restore_find_last_manifest(r, &s->latest);
    tier_name_format(&s->latest, text);
    if (r->status != KB_BUCKET_OK)
        fail(s, KW_KAFKA_STORAGE_ERROR, r->why);
    else if (r->next != NULL)
        node_task_list(&s->task, s->name, false, r->next, on_listed, s);
    else if (s->latest.kind == TIER_KIND_MANIFEST)
        load_manifest(s, text, join);
    else
        go_back(s);
}

static void on_partitions_listed(void *arg, const struct kb_bucket_result *r)
{
    struct search *s = arg;
    size_t prefix = strlen(s->name);
    for (size_t i = 0; i < r->entries_count; i++) {
        char *end = NULL;
        if (strncmp(r->entries[i].key, s->name, prefix) != 0)
            continue;
        size_t number = strtoul(r->entries[i].key + prefix, &end, 10);
        if (*end == '/' && number > s->number && number < META_PARTITIONS_MAX)
            s->number = number;
    }
    if (r->status != KB_BUCKET_OK) {
        fail(s, KW_KAFKA_STORAGE_ERROR, r->why);
    } else if (r->next != NULL) {
        node_task_list(&s->task, s->name, true, r->next, on_partitions_listed, s);
    } else {
        restore_add_partitions(s->all->index, s->topic, s->number + 1);
        end_search(s);
    }
}

static void begin_search(struct node_task *t)
{
    struct search *s = (struct search *)t;
    KC_SET(s->p, saved_end, s->p->end_offset);
    s->latest = (struct tier_name){.bootstrap_id = s->all->index->contents->summary->bootstrap_id,
                                   .area = TIER_AREA_TIER,
                                   .partition = (int32_t)s->number};
    (void)kc_uuid_get(true, &s->topic->topic_id, &s->latest.topic_id);
    tier_name_prefix(&s->latest, s->all->counting ? TIER_NAME_TOPIC : TIER_NAME_PARTITION, s->name);
    if (s->all->counting)
        node_task_list(t, s->name, true, NULL, on_partitions_listed, s);
    else if (s->all->options.roll_forward && !s->p->missing)
        node_task_list(t, s->name, false, NULL, on_listed, s);
    else
        go_back(s);
}

/* ---- all partitions ---- */

static void release_search(struct node_task *t)
{
    struct search *s = (struct search *)t;
    tier_manifest_release(&s->manifest);
    tier_footer_release(&s->footer);
}

bool restore_includes(const struct restore_ends *all, const Kvorum__BackupTopic *t)
{
    const struct meta_topic *here = meta_image_topic(all->task.node->image, t->name);
    return restore_selects(&all->options, t) &&
           (!all->options.skip_existing || here == NULL || meta_topic_awaits_backup(here));
}

static void finish(struct restore_ends *all)
{
    struct backup_index *index = all->error == KW_NONE ? backup_index_ref(all->index) : NULL;
    if (index != NULL && all->options.until_ms > 0 && all->baseline != index) {
        restore_supply_deleted(all);
        if ((all->options.topic == NULL || all->options.groups) &&
            !KB_MUTANT("restore-keeps-later-offsets"))
            restore_rewind_groups(all);
    }
    node_task_complete(&all->task);
    all->fn(all->arg, all->error, all->task.error, index);
    (void)node_task_free(all);
}

static void advance(struct node_task *t)
{
    struct restore_ends *all = (struct restore_ends *)t;
    const Kvorum__BackupIndex *index = all->index->contents;
    while (all->error == KW_NONE && all->searches < SEARCHES_MAX &&
           all->next_topic < index->n_topics) {
        Kvorum__BackupTopic *topic = index->topics[all->next_topic];
        size_t number = all->next_partition++;
        if (number == (all->counting ? 1 : topic->n_partitions) || !restore_includes(all, topic)) {
            all->next_topic++;
            all->next_partition = 0;
            continue;
        }
        struct search *s = kb_new(struct search);
        *s = (struct search){
            .all = all, .topic = topic, .number = number, .p = topic->partitions[number]};
        node_task_start(&s->task, t, release_search);
        node_task_after(&s->task, 0, begin_search);
        all->searches++;
    }
    if (all->error != KW_NONE || (all->searches == 0 && !all->counting)) {
        finish(all);
    } else if (all->searches == 0) {
        all->counting = false;
        all->next_topic = 0;
        node_task_after(t, 0, advance);
    }
}

static void release(struct node_task *t)
{
    (void)backup_index_unref(((struct restore_ends *)t)->index);
    (void)backup_index_unref(((struct restore_ends *)t)->baseline);
}

void restore_move_ends(struct node_task *parent, struct backup_index *index,
                       const struct meta_restore_options *o, node_backup_load_fn *fn, void *arg)
{
    if (o->until_ms <= 0 && !o->roll_forward) {
        fn(arg, KW_NONE, NULL, index);
        return;
    }
    struct restore_ends *all = kb_new(struct restore_ends);
    *all = (struct restore_ends){
        .options = *o, .fn = fn, .arg = arg, .index = backup_index_copy(index)};
    node_task_start(&all->task, parent, release);
    all->counting = o->roll_forward;
    all->options.topic = o->topic != NULL ? kb_arena_printf(&all->task.arena, "%s", o->topic)
                                          : NULL;
    (void)backup_index_unref(index);
    if (o->until_ms > 0)
        restore_find_baseline(all);
    if (o->roll_forward)
        restore_find_newer(all);
    node_task_then(&all->task, advance);
}

const char *restore_manifest_at(const Kvorum__BackupPartition *p, int64_t offset)
{
    return p->later_manifest != NULL && (offset >= p->saved_end || p->manifest == NULL)
               ? p->later_manifest
               : p->manifest;
}
