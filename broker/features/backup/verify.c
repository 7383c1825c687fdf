#include "broker/features/backup/verify.h"

#include "broker/features/backup/private.h"
#include "replication/tier/pins.h"
#include "replication/tier/placeholder.h"

enum { STEP_MS = 2000, PROBLEMS_MAX = 100, RECORD_MS = 2000 };

struct node_backup_verify {
    struct node_task task;
    struct backup_index *index;
    struct node_backup_verify_options options;
    bool is_own;
    node_backup_verify_fn *fn;
    void *arg;
    uint64_t deadline_ms;
    bool moved;                  /* a step may end only then */
    struct meta_backup_key file; /* the file that the first step is checking */
    Kvorum__BackupCursor at;
    /* The tiered manifest is checked before the partition's whole manifest. */
    bool in_tiered_manifest;
    struct node_tier_attempts attempts;
    struct node_check *check;
    Kvorum__BackupVerifyStep step;
    Kvorum__BackupVerifyStep__Problem *problems[PROBLEMS_MAX];
};

static void release(struct node_task *t)
{
    struct node_backup_verify *v = (struct node_backup_verify *)t;
    (void)backup_index_unref(v->index);
}

/* The operator's next command should show what this one has found. */
static void respond(struct node_task *t)
{
    struct node_backup_verify *v = (struct node_backup_verify *)t;
    bool is_recorded = !node_findings_are_pending(v->task.node) &&
                       meta_findings_are_compared(v->task.node->image);
    if (!is_recorded && v->options.checked == NULL && node_now(v->task.node) < v->deadline_ms) {
        node_task_after(&v->task, NODE_TICK_MS, respond);
        return;
    }
    node_task_complete(&v->task);
    v->fn(v->arg, &v->step, NULL);
    (void)node_task_free(v);
}

static void end_step(struct node_backup_verify *v, bool last)
{
    v->at.has_topic = v->at.has_partition = v->at.has_offset = true;
    v->step.has_objects = v->step.has_data_bytes = true;
    v->step.next = last ? NULL : &v->at;
    v->step.problems = v->problems;
    v->deadline_ms = node_now(v->task.node) + RECORD_MS;
    node_task_after(&v->task, 0, respond);
}

static void bucket_failed(struct node_backup_verify *v)
{
    if (v->moved) {
        end_step(v, false);
        return;
    }
    node_task_complete(&v->task);
    v->fn(v->arg, NULL, node_tier_load_why(v->task.node, -KB_EIO));
    (void)node_task_free(v);
}

static Kvorum__BackupVerifyStep__Problem *add_problem(struct node_backup_verify *v,
                                                      const char *object, int result)
{
    Kvorum__BackupVerifyStep__Problem *p = kb_arena_new(&v->task.arena,
                                                        Kvorum__BackupVerifyStep__Problem);
    KB_ASSERT(v->step.n_problems < PROBLEMS_MAX);
    kvorum__backup_verify_step__problem__init(p);
    p->object = kb_arena_printf(&v->task.arena, "%s", object);
    p->reason = kb_arena_printf(&v->task.arena, "%s", node_tier_load_why(v->task.node, result));
    v->problems[v->step.n_problems++] = p;
    return p;
}

static void add_partition_problem(struct node_backup_verify *v, const struct node_check_step *step)
{
    Kvorum__BackupVerifyStep__Problem *p = add_problem(v, tier_entry_label(step->entry),
                                                       step->result);
    p->topic = v->index->contents->topics[v->at.topic]->name;
    KC_SET(p, partition, (int32_t)v->at.partition);
    KC_SET(p, start_offset, step->entry->start_offset);
    KC_SET(p, end_offset, step->entry->end_offset);
}

/* ---- partitions ---- */

static void advance(struct node_backup_verify *v);
static void check_partition(struct node_backup_verify *v, bool tiered_manifest);

static const Kvorum__BackupPartition *partition_at(const struct node_backup_verify *v)
{
    return v->index->contents->topics[v->at.topic]->partitions[v->at.partition];
}

static bool is_over(const struct node_backup_verify *v)
{
    return v->moved &&
           (node_now(v->task.node) >= v->deadline_ms || v->step.n_problems + 2 >= PROBLEMS_MAX);
}

static void next_partition(struct node_backup_verify *v)
{
    bool in_topic = v->at.partition < v->index->contents->topics[v->at.topic]->n_partitions;
    v->at.topic += !in_topic;
    v->at.partition = in_topic ? v->at.partition + 1 : 0;
    v->at.offset = 0;
    v->moved = true;
}

static void on_step(void *arg, const struct node_check_step *step)
{
    struct node_backup_verify *v = arg;
    if (step->result == -KB_EIO) {
        bucket_failed(v);
        return;
    }
    if (step->entry != NULL && v->options.checked != NULL)
        v->options.checked(v->arg, step);
    if (step->entry != NULL && step->result < 0)
        add_partition_problem(v, step);
    if (v->in_tiered_manifest) {
        check_partition(v, false);
        return;
    }
    bool moved = step->offset > v->at.offset;
    v->moved |= moved;
    v->at.offset = step->offset;
    v->step.data_bytes += step->data_bytes;
    v->step.objects += step->object_ended;
    if (step->entry == NULL || step->offset >= partition_at(v)->end_offset) {
        next_partition(v);
        advance(v);
    } else if (moved && is_over(v)) {
        end_step(v, false);
    } else {
        node_check_next(v->check);
    }
}

static enum node_check_depth depth_of(void *arg, const struct tier_entry *object)
{
    const struct node_backup_verify *v = arg;
    return v->options.depth != NULL ? v->options.depth(v->arg, object) : NODE_CHECK_BYTES;
}

static void check_partition(struct node_backup_verify *v, bool tiered_manifest)
{
    const Kvorum__BackupPartition *p = partition_at(v);
    const struct tier_entry manifest =
        tiered_manifest ? node_finding_entry(p->tiered_manifest, p->start_offset, p->tiered_end)
                        : node_finding_entry(p->manifest, p->start_offset, p->end_offset);
    struct node_check_options options = {
        .by = {.kind = v->is_own ? NODE_REFERRER_BACKUP : NODE_REFERRER_FOREIGN,
               .partition = (int32_t)v->at.partition,
               .backup = v->file.id.sequence},
        .manifest = &manifest,
        .from = v->at.offset,
        .to = p->end_offset,
        .resumes = true,
        .pace = v->options.pace,
        .depth = depth_of,
        .fn = on_step,
        .arg = v};
    memcpy(options.by.topic_id.bytes, v->index->contents->topics[v->at.topic]->topic_id.data,
           sizeof(options.by.topic_id.bytes));
    v->in_tiered_manifest = tiered_manifest;
    (void)node_task_free(v->check);
    v->check = node_check_start(&v->task, &options);
}

static void advance(struct node_backup_verify *v)
{
    const Kvorum__BackupIndex *index = v->index->contents;
    while (v->at.topic < index->n_topics &&
           (v->at.partition >= index->topics[v->at.topic]->n_partitions ||
            partition_at(v)->manifest == NULL))
        next_partition(v);
    if (v->at.topic >= index->n_topics || is_over(v)) {
        end_step(v, v->at.topic >= index->n_topics);
        return;
    }
    const Kvorum__BackupPartition *p = partition_at(v);
    check_partition(v, v->at.offset == 0 && p->has_tiered_end &&
                           strcmp(p->tiered_manifest, p->manifest) != 0);
}

/* ---- the backup's own files ---- */

static void check_file(struct node_backup_verify *v);

static int parse_file(struct node_backup_verify *v, struct kb_view bytes, const char *name)
{
    Kvorum__BackupSummary *summary = NULL;
    Kvorum__BackupIndex *index = NULL;
    struct tier_pins pins = {0};
    struct kb_arena arena;
    int result = 0;
    kb_arena_init(&arena, backup_index_memory_bytes(v->task.node));
    if (v->file.file == META_BACKUP_SUMMARY)
        result = backup_summary_parse(bytes, v->file.id, &arena, &summary);
    else if (v->file.file == META_BACKUP_INDEX)
        result = backup_index_parse(bytes, &v->file, &arena, &index);
    else
        result = tier_pins_merge(&pins, bytes, name);
    if (summary != NULL && v->is_own)
        backup_damage_note_summary(v->task.node, &v->file, summary->damaged > 0);
    tier_pins_release(&pins);
    kb_arena_release(&arena);
    return result;
}

static void on_file(void *arg, const struct kb_bucket_result *r)
{
    struct node_backup_verify *v = arg;
    char name[META_BACKUP_KEY_SIZE];
    int result = backup_get_result(r);
    meta_backup_key_format(&v->file, name);
    if (result == 0)
        result = parse_file(v, kb_view_of(r->block->data, r->block->size), name);
    result = node_tier_attempt(v->task.node, &v->attempts, r, result);
    if (result == -KB_EIO) {
        bucket_failed(v);
        return;
    }
    if (result == -KB_EAGAIN) {
        check_file(v);
        return;
    }
    node_findings_note_file(v->task.node, &v->file, result);
    if (result < 0)
        (void)add_problem(v, name, result);
    if (v->file.file++ == META_BACKUP_PINS)
        advance(v);
    else
        check_file(v);
}

/* The loaded index may come from the cache, and its summary from the image. */
static void check_file(struct node_backup_verify *v)
{
    char name[META_BACKUP_KEY_SIZE];
    meta_backup_key_format(&v->file, name);
    node_check_pace_charge(v->task.node, v->options.pace, 1);
    node_task_get(&v->task, name, 0, BACKUP_INDEX_BYTES_MAX, on_file, v);
}

struct node_backup_verify *node_backup_verify(struct node_task *parent, struct backup_index *index,
                                              const Kvorum__BackupCursor *from,
                                              const struct node_backup_verify_options *options,
                                              node_backup_verify_fn *fn, void *arg)
{
    const Kvorum__BackupSummary *s = index->contents->summary;
    struct node_backup_verify *v = kb_new(struct node_backup_verify);
    *v = (struct node_backup_verify){
        .index = backup_index_ref(index),
        .fn = fn,
        .arg = arg,
        .options = options != NULL ? *options
                                   : (struct node_backup_verify_options){.step_ms = STEP_MS},
        .is_own = !s->foreign && !s->former,
        .file = {{s->bootstrap_id, s->sequence}, s->attempt, META_BACKUP_SUMMARY},
        .at = KVORUM__BACKUP_CURSOR__INIT,
        .step = KVORUM__BACKUP_VERIFY_STEP__INIT};
    v->deadline_ms = node_now(parent->node) + v->options.step_ms;
    v->at.topic = from->topic;
    v->at.partition = from->partition;
    v->at.offset = from->offset;
    node_task_start(&v->task, parent, release);
    if (from->topic == 0 && from->partition == 0 && from->offset == 0)
        check_file(v);
    else
        advance(v);
    return v;
}
