#include "broker/features/tier/findings.h"

#include <stdio.h>

#include "broker/node/partition/partition.h"
#include "broker/features/tier/heal_private.h"
#include "broker/features/tier/identity.h"
#include "broker/features/tier/load.h"
#include "coordinator/metadata/backup/backup.h"
#include "proto/cluster/scrub.pb-c.h"

enum { QUEUE_MAX = 4096, UPDATE_CHANGES_MAX = 256, REVIEW_MS = 1000 };

struct tier_findings {
    struct node_task task;
    struct meta_scrub_change *queue;
    size_t count, capacity;
    size_t sent;    /* the first ones, while the update is under way */
    size_t due;     /* the first ones, which the next update takes; 0 until they are chosen */
    uint64_t round; /* of the listing that they wait for */
    uint64_t review_ms, reviewed_index;
};

static struct tier_findings *state_of(struct node *n)
{
    if (tier_of(n)->findings == NULL) {
        n->tier->findings = kb_new(struct tier_findings);
        node_task_init(&n->tier->findings->task, n);
    }
    return n->tier->findings;
}

const struct meta_scrub *node_findings(const struct node *n)
{
    return meta_image_scrub(n->image);
}

/* ---- the queue ---- */

bool node_findings_are_pending(const struct node *n)
{
    const struct tier_findings *s = n->tier != NULL ? n->tier->findings : NULL;
    for (size_t i = 0; s != NULL && i < s->count; i++) {
        if (s->queue[i].operation != META_SCRUB_SET_CURSOR)
            return true;
    }
    return false;
}

static void enqueue(struct node *n, const struct meta_scrub_change *c)
{
    struct tier_findings *s = state_of(n);
    for (size_t i = s->count; i > s->sent; i--) {
        struct meta_scrub_change *last = &s->queue[i - 1];
        if (last->list != c->list || meta_scrub_key_order(&last->entry, &c->entry) != 0)
            continue;
        if (last->operation != c->operation)
            break;
        meta_scrub_merge(&last->entry, &c->entry);
        last->cursor = c->cursor;
        return;
    }
    if (s->count == QUEUE_MAX)
        return;
    kb_array_reserve(s->queue, s->count, s->capacity);
    s->queue[s->count++] = *c;
}

void node_findings_change(struct node *n, enum meta_scrub_operation operation,
                          enum meta_scrub_list list, const struct meta_scrub_entry *e)
{
    enqueue(n, &(struct meta_scrub_change){.operation = operation, .list = list, .entry = *e});
}

void node_findings_set_cursor(struct node *n, const struct meta_scrub_cursor *cursor)
{
    enqueue(n, &(struct meta_scrub_change){.operation = META_SCRUB_SET_CURSOR, .cursor = *cursor});
}

static void on_updated(void *arg, int32_t error, struct kb_view response)
{
    struct node *n = arg;
    struct tier_findings *s = state_of(n);
    bool decided = error == KW_NONE || error == KW_INVALID_REQUEST;
    (void)node_retry_update(n, &s->task.retry, decided);
    if (decided) {
        s->count -= s->sent;
        memmove(s->queue, s->queue + s->sent, s->count * sizeof(*s->queue));
    }
    s->sent = 0;
}

static void send_update(struct node *n, struct tier_findings *s)
{
    struct kb_buf packed[UPDATE_CHANGES_MAX] = {0};
    ProtobufCBinaryData records[UPDATE_CHANGES_MAX];
    Kc__ScrubUpdate update = KC__SCRUB_UPDATE__INIT;
    s->sent = update.n_records = s->due;
    s->due = 0;
    update.records = records;
    for (size_t i = 0; i < update.n_records; i++) {
        meta_scrub_change_pack(&s->queue[i], &packed[i]);
        records[i] = (ProtobufCBinaryData){packed[i].size, packed[i].data};
    }
    node_task_update(&s->task, NODE_UPDATE_SCRUB, &update.base, on_updated, n);
    for (size_t i = 0; i < update.n_records; i++)
        kb_buf_release(&packed[i]);
}

static bool is_absence(const struct meta_scrub_change *c)
{
    return c->operation == META_SCRUB_ADD && c->list == META_SCRUB_FINDINGS && !c->entry.corrupt;
}

/* An object is missing only if the folder's marker was still there afterwards (rule 15.14). */
static bool confirm_absences(struct node *n, struct tier_findings *s)
{
    if (s->due == 0) {
        s->due = s->count < UPDATE_CHANGES_MAX ? s->count : UPDATE_CHANGES_MAX;
        s->round = 0;
    }
    for (size_t i = 0; i < s->due; i++) {
        if (is_absence(&s->queue[i]))
            return tier_folder_still_matches(n, &s->round);
    }
    return true;
}

/* What a broker with the wrong bucket misses there is no finding. */
static void drop_absences(struct tier_findings *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++) {
        if (!is_absence(&s->queue[i]))
            s->queue[kept++] = s->queue[i];
    }
    s->due = 0;
    s->count = kept;
}

static void flush(struct node *n, struct tier_findings *s)
{
    const char *why = NULL;
    int checked = node_tier_bucket_check(n, &why);
    if (checked == -KB_EIO)
        drop_absences(s);
    if (checked >= 0 && confirm_absences(n, s))
        send_update(n, s);
}

/* ---- what readers report ---- */

struct tier_entry node_finding_entry(const char *name, int64_t start_offset, int64_t end_offset)
{
    struct tier_entry e = {.start_offset = start_offset, .end_offset = end_offset};
    (void)snprintf(e.name, sizeof(e.name), "%s", name);
    return e;
}

struct meta_scrub_entry tier_finding_for(const struct node_referrer *by, const struct tier_entry *e)
{
    struct meta_scrub_entry f = {.topic_id = by->topic_id,
                                 .partition = by->partition,
                                 .start_offset = e->start_offset,
                                 .end_offset = e->end_offset,
                                 .first_backup = by->backup,
                                 .last_backup = by->backup};
    _Static_assert(sizeof(f.name) == sizeof(e->name), "a finding holds any name");
    memcpy(f.name, e->name, sizeof(f.name));
    return f;
}

const struct meta_scrub_entry *node_finding_of(const struct node *n, const struct node_referrer *by,
                                               const struct tier_entry *e)
{
    const struct meta_scrub_entry key = tier_finding_for(by, e);
    return meta_scrub_find(node_findings(n), META_SCRUB_FINDINGS, &key);
}

/* A large loss must leave room for the findings that lead to a repair. */
static bool has_room(struct node *n, const struct node_referrer *by, const struct tier_entry *e)
{
    const struct node_partition *p = node_partition_find(n, &by->topic_id, by->partition);
    size_t count = node_findings(n)->lists[META_SCRUB_FINDINGS].count + state_of(n)->count;
    if (count < META_FINDINGS_MAX / 2)
        return true;
    if (by->kind == NODE_REFERRER_BACKUP)
        return by->backup != 0 && !node_findings_are_pending(n) &&
               meta_backup_damage(n->image, by->backup) == 0;
    return strstr(e->name, ".object") == NULL ||
           (node_partition_is_open(p) && e->end_offset > node_partition_local_start(p));
}

static void add(struct node *n, const struct node_referrer *by, const struct tier_entry *e,
                int result)
{
    struct meta_scrub_entry f = tier_finding_for(by, e);
    struct tier_name name;
    f.corrupt = result == -KB_ECORRUPT;
    if (by->kind == NODE_REFERRER_TIER ||
        (tier_name_parse(e->name, &name) == 0 && name.area == TIER_AREA_TIER))
        f.tier = META_FINDING_SUSPECTED;
    kb_log_rate_warn(&tier_of(n)->rate, node_now(n), "tier",
                     "event=object_damaged object=%s start=%lld end=%lld reason=%s", e->name,
                     (long long)e->start_offset, (long long)e->end_offset,
                     f.corrupt ? "corrupt" : "missing");
    if (has_room(n, by, e))
        node_findings_change(n, META_SCRUB_ADD, META_SCRUB_FINDINGS, &f);
}

void node_findings_note(struct node *n, const struct node_referrer *by, const struct tier_entry *e,
                        int result)
{
    const struct meta_scrub_entry *known = node_finding_of(n, by, e);
    if (by->kind == NODE_REFERRER_FOREIGN)
        return;
    if (result == 0 && known != NULL) {
        kb_log_info("tier", "event=object_intact object=%s", e->name);
        node_findings_change(n, META_SCRUB_REMOVE, META_SCRUB_FINDINGS, known);
    } else if (node_tier_is_damage(result) &&
               (known == NULL ||
                (by->kind == NODE_REFERRER_TIER && known->tier == META_FINDING_REPLACED))) {
        add(n, by, e, result);
    }
}

void node_findings_note_manifest(struct node *n, const struct node_referrer *by, const char *name,
                                 int result)
{
    const struct meta_tier *tier = meta_scrub_tier(n->image, &by->topic_id, by->partition);
    if (tier == NULL || strcmp(tier->manifest, name) != 0)
        return;
    const struct tier_entry e = node_finding_entry(name, tier->start_offset, tier->end_offset);
    node_findings_note(n, by, &e, result);
}

void node_findings_note_file(struct node *n, const struct meta_backup_key *key, int result)
{
    const struct node_referrer by = {.kind = NODE_REFERRER_BACKUP, .backup = key->id.sequence};
    struct tier_entry e = {0};
    meta_backup_key_format(key, e.name);
    if (key->id.bootstrap_id == meta_bucket_folder(n->image))
        node_findings_note(n, &by, &e, result);
}

void tier_own_folder(const struct node *n, const struct node_referrer *by, char ret[TIER_NAME_SIZE])
{
    tier_name_prefix(&(struct tier_name){.bootstrap_id = meta_bucket_folder(n->image),
                                         .area = TIER_AREA_TIER,
                                         .topic_id = by->topic_id,
                                         .partition = by->partition},
                     TIER_NAME_PARTITION, ret);
}

void node_findings_note_folders(struct node *n, const struct node_referrer *by,
                                const struct tier_manifest *m)
{
    const struct meta_tier *tier = meta_scrub_tier(n->image, &by->topic_id, by->partition);
    char folder[TIER_NAME_SIZE];
    struct tier_name name;
    if (by->kind != NODE_REFERRER_TIER || tier == NULL)
        return;
    tier_own_folder(n, by, folder);
    for (size_t i = m->count; i > 0; i--) {
        const struct tier_entry *e = &m->entries[i - 1];
        if (strncmp(e->name, folder, strlen(folder)) == 0 || tier_name_parse(e->name, &name) < 0 ||
            e->end_offset <= tier->start_offset || e->end_offset > tier->end_offset)
            continue;
        struct meta_scrub_entry f = tier_finding_for(by, e);
        tier_name_prefix(&name, TIER_NAME_PARTITION, f.name);
        const struct meta_scrub_entry *known = meta_scrub_find(node_findings(n), META_SCRUB_FOLDERS,
                                                               &f);
        if (known == NULL || known->end_offset < f.end_offset)
            node_findings_change(n, META_SCRUB_ADD, META_SCRUB_FOLDERS, &f);
    }
}

/* ---- the clock ---- */

void tier_findings_tick(struct node *n, uint64_t now_ms)
{
    struct tier_findings *s = state_of(n);
    if (s->count > 0 && node_task_is_ready(&s->task))
        flush(n, s);
    if (now_ms < s->review_ms && s->reviewed_index == meta_image_last_index(n->image))
        return;
    s->review_ms = now_ms + REVIEW_MS;
    s->reviewed_index = meta_image_last_index(n->image);
    tier_findings_show(n, meta_bucket_broker(n->image) == n->config.node_id);
}

void tier_findings_free(struct node *n)
{
    struct tier_findings *s = n->tier->findings;
    if (s == NULL)
        return;
    node_task_release(&s->task);
    (void)kb_free(s->queue);
    n->tier->findings = kb_free(s);
}
